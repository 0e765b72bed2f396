//! Metrics of publishers. Labels are the publishers of the settings and zones.

use mcdns_dns::OwnerName;
use mcdns_publish::ZoneReport;

use super::families::Families;

/// Appends the state of each zone at each publisher.
pub fn collect_publishers(reports: &[ZoneReport], families: &mut Families) {
    for report in reports {
        let zone = report.zone.to_string();
        let labels = [("publisher", report.publisher.as_str()), ("zone", zone.as_str())];
        let mut gauge = |name: &str, help: &str, value: u64| _ = families.gauge(name, help).value(&labels, value);
        let held = report.held.iter().map(|held| held.changes.len()).sum();
        gauge("mcdns_publish_in_sync", "1 while the published zone is as wanted", u64::from(report.in_sync));
        gauge("mcdns_publish_leading", "1 while this replica writes the zone", u64::from(report.leading));
        gauge("mcdns_publish_names", "Names published by mcdns", count(report.published));
        gauge("mcdns_publish_pending", "Names waiting to be compared", count(report.pending));
        gauge("mcdns_publish_held", "Changes that are held until someone confirms them", count(held));
        gauge("mcdns_publish_quarantined", "Names refused by the provider", count(report.quarantined.len()));
        gauge("mcdns_publish_skipped", "Names left unchanged", count(report.skipped.len()));
        gauge("mcdns_publish_failing", "1 while the last call failed", u64::from(report.last_error.is_some()));
        let mut counter = |name: &str, help: &str, value: u64| _ = families.counter(name, help).value(&labels, value);
        counter("mcdns_publish_changes_total", "Changes applied", report.changes);
        counter("mcdns_publish_calls_total", "Calls that change records", report.calls);
        counter("mcdns_publish_comparisons_total", "Comparisons of the whole zone", report.comparisons);
    }
}

/// Appends the backlog of each zone at each publisher.
pub fn collect_backlogs<'a>(
    backlogs: impl IntoIterator<Item = (&'a str, &'a OwnerName, u64)>,
    families: &mut Families,
) {
    for (publisher, zone, seconds) in backlogs {
        families
            .gauge("mcdns_publish_backlog_seconds", "Estimated time to send the queued changes")
            .value(&[("publisher", publisher), ("zone", zone.to_string().as_str())], seconds);
    }
}

/// Appends how many of the held changes are in holds that one namespace has caused.
pub fn collect_team_holds(
    reports: &[ZoneReport],
    is_of_team: impl Fn(&ZoneReport, &str) -> bool,
    families: &mut Families,
) {
    for report in reports {
        let of_teams = report.held.iter().filter(|held| is_of_team(report, &held.checksum));
        let labels = [("publisher", report.publisher.as_str()), ("zone", &report.zone.to_string())];
        families
            .gauge("mcdns_publish_held_by_namespace", "Held changes in holds that a single namespace has caused")
            .value(&labels, count(of_teams.map(|held| held.changes.len()).sum()));
    }
}

fn count(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}
