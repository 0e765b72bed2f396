//! Finds the records for which linked sites serve different failover tiers.
//!
//! Each site decides from its own health checks, so a firewall that blocks the probes of one site splits the traffic.
//! Each leader reports the records that have failed over from their first tier, and compares them with those of the
//! other servers.

use std::time::Duration;

use mcdns_engine::Engine;
use mcdns_model::{
    RecordId,
    check::{Finding, Reason, Severity},
    collections::SortedMap,
    command, help,
    site::{ActiveTiers, Contact, ServedTiers, SiteName},
};

use crate::{Roster, digests::stable_hash};

/// A report lists at most this many records, those with the lowest keys. The limit must be the same in all releases.
const MAX_RECORDS: usize = 256;

/// Returns the tiers for this site's report.
pub fn served(engine: &Engine) -> ServedTiers {
    let inspector = engine.inspect();
    let moved = inspector.active_tiers().filter(|(.., tiers)| *tiers != ActiveTiers::default());
    let all: ServedTiers = moved.map(|(view, record, tiers)| (key(view, record), tiers)).collect();
    all.into_iter().take(MAX_RECORDS).collect()
}

fn key(view: &str, record: &RecordId) -> String {
    format!("{:08x}", stable_hash(format!("{view}/{record}").as_bytes()))
}

/// For each other server, the time at which each record began to differ from this site.
#[derive(Debug, Default)]
pub struct Differences(SortedMap<SiteName, SortedMap<String, Duration>>);

impl Differences {
    /// Compares `own` with the current reports at the monotonic time `now`. Returns a finding for each site at which a
    /// record has differed for `delay`.
    pub fn update(
        &mut self,
        roster: &Roster,
        engine: &Engine,
        own: &ServedTiers,
        now: Duration,
        delay: Duration,
    ) -> Vec<Finding> {
        let mut before = std::mem::take(&mut self.0);
        let mut findings = Vec::new();
        for (site, peer) in roster.servers().filter(|(_, peer)| peer.contact == Contact::Heard) {
            let Some(theirs) = peer.header().and_then(|header| header.tiers.as_ref()) else { continue };
            let since = differing(own, theirs, &before.remove(site).unwrap_or_default(), now);
            let is_due = |key: &String| since.get(key).is_some_and(|start| *start + delay <= now);
            if since.keys().any(is_due) {
                findings.extend(finding(engine, site, theirs, is_due));
            }
            self.0.insert(site.clone(), since);
        }
        findings
    }
}

/// Returns the keys whose tiers differ, each with the time at which the difference began. A list with [`MAX_RECORDS`]
/// entries may be truncated, so keys after its last one are not compared.
fn differing(
    own: &ServedTiers,
    theirs: &ServedTiers,
    before: &SortedMap<String, Duration>,
    now: Duration,
) -> SortedMap<String, Duration> {
    let end = [own, theirs].into_iter().filter_map(|list| list.keys().nth(MAX_RECORDS - 1)).min();
    let known = own.keys().chain(theirs.keys()).filter(|key| end.is_none_or(|end| *key <= end));
    let keys = known.filter(|key| own.get(*key) != theirs.get(*key));
    keys.map(|key| (key.clone(), before.get(key).copied().unwrap_or(now))).collect()
}

fn finding(engine: &Engine, site: &str, theirs: &ServedTiers, is_due: impl Fn(&String) -> bool) -> Option<Finding> {
    let inspector = engine.inspect();
    let due = inspector.active_tiers().filter(|(view, record, _)| is_due(&key(view, record)));
    // Skip records whose pin the sites disagree about. They have their own finding, and the hint about a firewall would
    // be wrong.
    let mut records = due.filter(|(_, record, _)| !inspector.has_disputed_pin(record));
    let (view, record, own) = records.next()?;
    let theirs = theirs.get(&key(view, record)).copied().unwrap_or_default();
    let (own, theirs) = own.into_iter().zip(theirs).find(|(own, theirs)| own != theirs)?;
    let more = if records.any(|(_, other, _)| other != record) { "; other workloads differ too" } else { "" };
    let message = format!("site {site} serves {} of {record}, but this site serves {}{more}", show(theirs), show(own));
    let name = inspector.claimed_names(record).first().map_or_else(|| "NAME".to_owned(), ToString::to_string);
    let help = help!(
        "compare {} at both sites; a firewall may block the health checks of one",
        command!("mcdns explain {}", name)
    );
    Some(
        Finding::new(Reason::SiteTiersDiffer, message)
            .about(format!("Site {site}"))
            .with_severity(Severity::Warning)
            .help(help),
    )
}

fn show((first, last): (usize, usize)) -> String {
    let [first, last] = [first, last].map(|index| index.saturating_add(1));
    if first == last { format!("tier {first}") } else { format!("tiers {first} to {last}") }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn failed_over(records: std::ops::Range<usize>) -> ServedTiers {
        records.map(|number| (format!("{number:08x}"), [(1, 1); 2])).collect()
    }

    #[test]
    fn each_record_has_its_own_timer_which_agreement_resets() {
        let mut since = SortedMap::new();
        for (second, theirs, expected) in [(1, 0..2, &[1][..]), (2, 1..2, &[2, 1]), (3, 0..1, &[]), (4, 0..2, &[4])] {
            since = differing(&failed_over(0..1), &failed_over(theirs), &since, Duration::from_secs(second));
            assert_eq!(since.values().map(Duration::as_secs).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn a_record_beyond_a_full_list_does_not_differ() {
        let (own, theirs) = (failed_over(0..MAX_RECORDS), failed_over(1..MAX_RECORDS + 9));
        let since = differing(&own, &theirs, &SortedMap::new(), Duration::ZERO);
        assert_eq!(since.keys().collect::<Vec<_>>(), ["00000000"]);
    }
}
