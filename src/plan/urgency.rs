//! Ranks the changes for a DNS provider by urgency, and estimates how long they take under its rate limit.
//!
//! A service has names at three *levels*: global, per region and per availability zone. Removing a failed target is
//! most urgent at the widest level.

use std::{collections::BTreeSet, time::Duration};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::collections::{CollectBTree as _, SortedMap, SortedSet};

use super::{Change, Content, Group, type_family};

/// The harm of delaying a change, greatest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// Takes a target out of a service's global name, or out of a name without levels, such as the host name of an
    /// Ingress.
    Global,
    /// Takes a target out of the name of a region.
    Region,
    /// Takes a target out of the name of an availability zone.
    AvailabilityZone,
    /// Everything else.
    Routine,
}

/// A provider's token bucket for changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateLimit {
    /// Tokens in a full bucket.
    pub capacity: u32,
    /// Tokens added each second.
    pub per_second: u32,
}

impl Urgency {
    /// Most urgent first.
    pub const ALL: [Self; 4] = [Self::Global, Self::Region, Self::AvailabilityZone, Self::Routine];
}

impl RateLimit {
    /// The number of tokens that changes of this urgency must leave in the bucket. Routine changes leave 90% for a
    /// failover. They still proceed at the full refill rate, and lose only most of the initial burst.
    pub fn reserve(self, urgency: Urgency) -> u32 {
        if urgency == Urgency::Routine { self.capacity - self.capacity.div_ceil(10) } else { 0 }
    }

    /// The time in which the bucket gains this many tokens.
    pub fn refill_time(self, tokens: u64) -> Duration {
        Duration::from_secs(tokens) / self.per_second.max(1)
    }

    /// When the last change of each urgency is sent, given the cost of each change and a full bucket.
    pub fn estimate(self, work: impl IntoIterator<Item = (Urgency, u32)>) -> SortedMap<Urgency, Duration> {
        let mut costs = SortedMap::<Urgency, u64>::new();
        for (urgency, cost) in work {
            *costs.entry(urgency).or_default() += u64::from(cost);
        }
        let mut total = 0;
        let times = costs.into_iter().map(|(urgency, cost)| {
            total += cost;
            (urgency, self.refill_time(total.saturating_sub((self.capacity - self.reserve(urgency)).into())))
        });
        times.collect()
    }
}

/// The urgency of each change of a zone. Any target that a name loses is assumed to be failing.
pub fn urgencies(apex: &OwnerName, changes: &[Change]) -> Vec<Urgency> {
    let deleted: BTreeSet<_> =
        changes.iter().filter(|change| change.after().is_none()).map(Change::owner).collect_btree();
    let urgency = |change: &Change| {
        let before = active_targets(&change.before()?.group);
        let after = change.after().map_or_default(active_targets);
        let mut lost = before.difference(&after);
        let Some((urgency, global)) = level(apex, change.owner()) else {
            // Deleting the entire name is not urgent, because that sends no client to a better address.
            return change.after().and(lost.next()).map(|_| Urgency::Global);
        };
        let is_level_above = |target: &[u8]| OwnerName::from_wire(target).is_ok_and(|name| name.is_below(apex));
        (!deleted.contains(&global) && lost.any(|target| !is_level_above(target))).then_some(urgency)
    };
    changes.iter().map(|change| urgency(change).unwrap_or(Urgency::Routine)).collect()
}

/// For a name `SERVICE.NAMESPACE.DOMAIN.svc.[AVAILABILITY-ZONE.]REGION.APEX`, returns the urgency of its level and the
/// service's global name. Returns `None` for any other name.
pub fn level(apex: &OwnerName, owner: &OwnerName) -> Option<(Urgency, OwnerName)> {
    let labels: Vec<_> = owner.labels().take(owner.label_count().checked_sub(apex.label_count())?).collect();
    let (urgency, below) = match labels[..] {
        [.., b"svc"] => return None,
        [_, _, _, .., b"svc", _] => (Urgency::Region, 1),
        [_, _, _, .., b"svc", _, _] => (Urgency::AvailabilityZone, 2),
        _ => return None,
    };
    Some((urgency, labels.iter().rev().skip(below).try_fold(apex.clone(), |name, label| name.child(label)).ok()?))
}

/// The addresses and host names of a group in wire format, except those with weight 0 beside a higher weight.
pub fn active_targets(group: &Group) -> SortedSet<&[u8]> {
    let has_positive_weight = group.sets().iter().any(|set| set.weight().is_some_and(|weight| weight != "0"));
    let mut targets = SortedSet::new();
    for set in group.sets().iter().filter(|set| type_family(set.record_type) == RecordType::A) {
        match &set.content {
            _ if has_positive_weight && set.weight() == Some("0") => {}
            Content::Alias(host) => targets.extend([host.as_wire()]),
            Content::Data(data) => targets.extend(data.iter().map(|one| &**one)),
        }
    }
    targets
}

#[cfg(test)]
mod tests {
    use mcdns_dns::parse_rdata_text;
    use rstest::rstest;

    use super::*;
    use crate::{CurrentName, Ownership, RecordSet};

    fn apex() -> OwnerName {
        "test".parse().expect("a name")
    }

    fn change(owner: &str, before: &str, after: &str) -> Change {
        let group = |text: &str| {
            let (record_type, data) = text.split_once(' ')?;
            let record_type = record_type.parse().expect("a type");
            let data = data.split(' ').map(|one| parse_rdata_text(record_type, one, &apex()).expect("RDATA"));
            Some(Group::new(format!("{owner}.test").parse().expect("a name"), [RecordSet::data(record_type, 60, data)]))
        };
        let (before, reason) = (CurrentName::new(group(before).expect("records"), Ownership::Ours), String::new());
        match group(after) {
            Some(after) => Change::Replace { before, after, reason },
            None => Change::Delete { before, reason },
        }
    }

    #[rstest]
    #[case("www", "AAAA ::1 ::2", "AAAA ::1", Urgency::Global)]
    #[case("www", "AAAA ::1", "AAAA ::1 ::2", Urgency::Routine)]
    #[case("www", "TXT a", "TXT b", Urgency::Routine)]
    #[case("a.b.c.svc", "CNAME one.example.", "CNAME two.example.", Urgency::Global)]
    #[case("a.b.c.svc.us", "A 192.0.2.1", "CNAME a.b.c.svc.test.", Urgency::Region)]
    #[case("a.b.c.svc.us", "CNAME a.b.c.svc.test.", "A 192.0.2.1", Urgency::Routine)]
    #[case("a.b.c.svc.us-1.us", "A 192.0.2.1", "", Urgency::AvailabilityZone)]
    fn only_a_lost_target_is_urgent(
        #[case] owner: &str,
        #[case] before: &str,
        #[case] after: &str,
        #[case] expected: Urgency,
    ) {
        assert_eq!(urgencies(&apex(), &[change(owner, before, after)]), [expected]);
    }

    #[test]
    fn deleting_a_service_is_routine() {
        let changes = ["a.b.c.svc", "a.b.c.svc.us"].map(|owner| change(owner, "A 192.0.2.1", ""));
        assert_eq!(urgencies(&apex(), &changes), [Urgency::Routine; 2]);
    }

    #[test]
    fn routine_work_waits_for_urgent_work_and_the_reserve() {
        let limit = RateLimit { capacity: 1500, per_second: 100 };
        let times = limit.estimate([(Urgency::Routine, 50), (Urgency::Global, 2000)]);
        assert_eq!(times.values().map(Duration::as_secs).collect::<Vec<_>>(), [5, 19]);
    }
}
