//! Adds timeline entries for the records that a publisher has restored after another writer changed them.

use mcdns_model::Timestamp;
use mcdns_publish::ZoneReport;

use super::Recorder;
use crate::timeline::{
    Timeline,
    entry::{Entry, EntryKind},
};

impl Recorder {
    /// Adds one entry for each zone with new repairs.
    pub(super) fn record_repairs(&mut self, timeline: &mut Timeline, reports: Vec<ZoneReport>, now: Timestamp) {
        for ZoneReport { publisher, zone, repairs, .. } in reports {
            let Some(name) = repairs.last else { continue };
            let recorded = self.repairs.insert((publisher.clone(), zone), repairs.count).unwrap_or_default();
            let summary = match repairs.count.saturating_sub(recorded) {
                0 => continue,
                1 => format!("{name} was restored at {publisher}"),
                count => format!("{name} and {} more were restored at {publisher}", count - 1),
            };
            let cause = "another writer had changed the records".to_owned();
            self.add(timeline, Entry { summary, cause, ..Entry::new(EntryKind::Repair, now) });
        }
    }
}
