//! A provider may limit the number of record sets in a zone. This module computes how much of that quota is used, and
//! reports it with the zone's negative caching TTL.

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{
    check::{Finding, Reason, Severity},
    collections::StableSort as _,
};
use mcdns_plan::Change;
use serde::Serialize;

use crate::publisher::Publisher;

/// The share of the quota from which a zone gets a warning.
const WARNING_PERCENT: usize = 80;

/// The quota usage and negative caching TTL of one zone at one publisher.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ZoneUsage {
    /// The name of the publisher.
    pub publisher: String,
    /// The apex.
    pub zone: OwnerName,
    #[serde(skip_serializing_if = "Option::is_none")]
    record_sets: Option<RecordSets>,
    #[serde(skip_serializing_if = "Option::is_none")]
    negative_ttl: Option<Ttl>,
    /// The names whose change does not fit into the zone even by itself, in order.
    #[serde(skip)]
    over_quota: Vec<OwnerName>,
}

#[derive(Debug, Clone, Copy, Serialize)]
struct RecordSets {
    current: usize,
    planned: usize,
    quota: usize,
}

/// The net number of record sets that a change adds, counting the TXT record that marks each set as mcdns's.
fn growth(change: &Change) -> isize {
    let before = change.before().map_or(0, |before| before.group.sets().len() + before.marks.len());
    change.after().map_or(0, |after| 2 * after.sets().len()).cast_signed() - before.cast_signed()
}

impl ZoneUsage {
    /// The usage after these changes; `None` if the zone is unread or the provider reports neither value.
    pub fn of<'a>(
        publisher: &dyn Publisher,
        zone: &OwnerName,
        changes: impl Iterator<Item = &'a Change>,
    ) -> Option<Self> {
        let limits = publisher.limits(zone);
        let mut over_quota = Vec::new();
        let record_sets = limits.record_sets.map(|(current, quota)| {
            let mut planned = current.cast_signed();
            for change in changes {
                let growth = growth(change);
                planned += growth;
                // If a zone is already above its configured quota, the provider must have granted it a higher one.
                if current <= quota && current.saturating_add_signed(growth) > quota {
                    over_quota.push(change.owner().clone());
                }
            }
            RecordSets { current, planned: usize::try_from(planned).unwrap_or(0), quota }
        });
        over_quota.stable_sort();
        let usage = Self {
            publisher: publisher.name().to_owned(),
            zone: zone.clone(),
            record_sets,
            negative_ttl: limits.negative_ttl,
            over_quota,
        };
        (usage.record_sets.is_some() || usage.negative_ttl.is_some()).then_some(usage)
    }

    /// The names that are not published because the zone is full.
    pub fn names_over_quota(&self) -> &[OwnerName] {
        &self.over_quota
    }

    /// Describes the usage on one line.
    pub fn summary(&self) -> String {
        let record_sets = self.record_sets.map(|RecordSets { current, planned, quota }| {
            let pending =
                if current == planned { String::new() } else { format!(" after the changes ({current} now)") };
            format!("{planned} of {quota} record sets{pending}")
        });
        let denials = self.negative_ttl.map(|ttl| format!("denials are cached for {ttl} s"));
        record_sets.into_iter().chain(denials).collect::<Vec<_>>().join(", ")
    }

    /// A warning if the zone is nearly full, or an error if the changes do not fit.
    pub fn finding(&self) -> Option<Finding> {
        let RecordSets { current, planned, quota } = self.record_sets?;
        // The message has a percentage instead of a count, so that it does not change with every added name.
        let percent = (planned * 100).checked_div(quota).filter(|percent| *percent >= WARNING_PERCENT)?;
        let help = "have AWS raise the quota, and set quotas.recordSets; or, if the publisher has other `levels` than \
                    global, remove those";
        let (severity, problem, help) = if current > quota {
            let help = "set quotas.recordSets to the quota that AWS has granted";
            (Severity::Warning, "already has more than the configured quota".to_owned(), help)
        } else if planned > quota {
            (Severity::Error, format!("cannot hold all names: it needs {} more than its quota", planned - quota), help)
        } else {
            (Severity::Warning, format!("needs {percent}% of its quota"), help)
        };
        let message = format!("{} at {}: the hosted zone {problem} of {quota} record sets", self.zone, self.publisher);
        Some(Finding::new(Reason::RecordSetQuota, message).with_severity(severity).help(help))
    }
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    #[rstest]
    #[case::below(2, 7999, None)]
    #[case::shrinking(9000, 7999, None)]
    #[case::nearly_full(2, 8000, Some(Severity::Warning))]
    #[case::full(2, 10_000, Some(Severity::Warning))]
    #[case::too_many(10_000, 10_001, Some(Severity::Error))]
    #[case::raised_by_aws(12_000, 12_002, Some(Severity::Warning))]
    fn the_severity_follows_the_planned_size(
        #[case] current: usize,
        #[case] planned: usize,
        #[case] expected: Option<Severity>,
    ) {
        let (zone, record_sets) = (OwnerName::root(), Some(RecordSets { current, planned, quota: 10_000 }));
        let usage =
            ZoneUsage { publisher: "aws".to_owned(), zone, record_sets, negative_ttl: None, over_quota: Vec::new() };
        assert_eq!(usage.finding().map(|finding| finding.severity), expected);
    }
}
