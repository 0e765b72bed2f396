//! Adds timeline entries when pins and disputes begin and end.

use mcdns_engine::CurrentPin;
use mcdns_model::{Timestamp, collections::SortedMap, traffic::failback::PinEffect};

use super::{Recorder, installation::following};
use crate::timeline::{
    Timeline,
    entry::{Entry, EntryKind},
    unresolved::Condition,
};

impl Recorder {
    pub(super) fn record_pins(&mut self, timeline: &mut Timeline, current: &[CurrentPin<'_>], now: Timestamp) {
        let taken = current.iter().filter(|one| one.effect != Some(PinEffect::Refused));
        let pins = taken.map(|one| pin_entry(one, now)).collect();
        self.record_condition(timeline, Condition::Pin, pins, |begun| Entry {
            summary: format!("the pin of {} ended", begun.subject),
            ..following(begun, EntryKind::PinEnded, now)
        });
        let disputes = current.iter().filter_map(|one| dispute_entry(one, now)).collect();
        self.record_condition(timeline, Condition::Dispute, disputes, |begun| Entry {
            summary: format!("no site in contact disputes the pin of {} any more", begun.subject),
            ..following(begun, EntryKind::DisputeEnded, now)
        });
    }

    /// Adds the `current` entries that say something new, and ends the condition of all other subjects.
    fn record_condition(
        &mut self,
        timeline: &mut Timeline,
        condition: Condition,
        current: Vec<Entry>,
        end: impl Fn(&Entry) -> Entry,
    ) {
        let current: SortedMap<_, _> = current.into_iter().map(|entry| (entry.subject.clone(), entry)).collect();
        for begun in self.ended(condition, |subject| current.contains_key(subject)) {
            self.add(timeline, end(&begun));
        }
        for (subject, entry) in current {
            if self.unresolved.conditions.get(&(condition, subject)).is_none_or(|last| last.summary != entry.summary) {
                self.add(timeline, entry);
            }
        }
    }
}

fn pin_entry(current: &CurrentPin<'_>, now: Timestamp) -> Entry {
    let CurrentPin { workload, pin, effect, .. } = current;
    let pools: Vec<&str> = pin.pools.iter().map(AsRef::as_ref).collect();
    let remark = match effect {
        Some(PinEffect::Void) => ", which is the first tier now",
        Some(_) => "",
        None => ", although its policy is missing",
    };
    Entry {
        summary: format!("pin {} keeps {} on {}{remark}", pin.id, workload.name, pools.join(", ")),
        cause: if pin.by_person { "a person made the pin" } else { "a failover made the pin" }.to_owned(),
        ..entry_about(current, EntryKind::Pin, now)
    }
}

fn dispute_entry(current: &CurrentPin<'_>, now: Timestamp) -> Option<Entry> {
    Some(Entry {
        cause: current.dispute.clone()?,
        summary: format!("the sites disagree about pin {} of {}", current.pin.id, current.workload.name),
        ..entry_about(current, EntryKind::Dispute, now)
    })
}

fn entry_about(&CurrentPin { workload, pin, .. }: &CurrentPin<'_>, kind: EntryKind, now: Timestamp) -> Entry {
    Entry {
        subject: workload.to_string(),
        clusters: pin.pools.clone(),
        namespaces: [workload.name.namespace.clone()].into(),
        records: vec![(workload.clone(), pin.pools.iter().cloned().collect())],
        ..Entry::new(kind, now)
    }
}
