//! The checks of the publishers.

use std::collections::BTreeMap;

use mcdns_model::check::checklist::{Check, Verdict};
use mcdns_plan::SkipReason;
use mcdns_publish::{Publishing, ZoneReport, limits::zone_without_domain};

use crate::{State, plural};

/// A queue that takes more seconds than this is no longer routine.
const LONG_BACKLOG: u64 = 10;
const RUN_PLAN: &str = "run `mcdns plan`";

/// Returns one check for each publisher.
pub(super) fn checks(publishing: &Publishing, state: &State) -> Vec<Check> {
    let (mut checks, snapshot) = (BTreeMap::new(), state.catalog.store().load());
    for (report, (name, apex, backlog)) in publishing.reports().iter().zip(publishing.backlogs()) {
        let Some(handle) = publishing.handle(name, apex) else { continue };
        let check = checks.entry(name).or_insert_with(|| Check::new(format!("publisher {name}"), ""));
        if snapshot.zone(apex).is_none()
            && publishing.publishers().any(|(one, zone)| one.name() == name && zone == apex)
        {
            check.add_finding(&zone_without_domain(name, apex));
        }
        if let Some(failure) = report.failure() {
            check.add_finding(&failure);
        }
        let summary = match handle.dry_run_condition().or_else(|| handle.standby_condition()) {
            Some(condition) => condition.message,
            None if !report.leading && !state.role().leads => {
                "not checked, because only the leader publishes".to_owned()
            }
            None => {
                add_differences(check, report, backlog);
                format!("{} published", plural(report.published, "name"))
            }
        };
        let usage = publishing.usage(name, apex).map(|usage| format!(", {}", usage.summary())).unwrap_or_default();
        let separator = if check.summary.is_empty() { "" } else { "; " };
        check.summary = format!("{}{separator}{apex}: {summary}{usage}", check.summary);
    }
    checks.into_values().collect()
}

fn add_differences(check: &mut Check, report: &ZoneReport, backlog: u64) {
    let apex = &report.zone;
    if report.last_error.is_none() && (!report.leading || report.comparisons == 0) {
        check.add(Verdict::Error, format!("{apex} has not been compared yet"), "run `mcdns status --wait`");
    }
    for held in &report.held {
        let message = format!("{} to {apex} held: {}", plural(held.changes.len(), "change"), held.why);
        check.add(
            Verdict::Error,
            message,
            format!("{RUN_PLAN}; if that is intended, run `mcdns release {}`", held.checksum),
        );
    }
    let left_out = report.troubled();
    if let Some(first) = left_out.first().filter(|_| report.held.is_empty()) {
        let is_failing = report.published == 0 || !report.quarantined.is_empty();
        let message =
            format!("{} not published, such as {}", plural(left_out.len(), "name"), report.condition([*first]).message);
        check.add(if is_failing { Verdict::Error } else { Verdict::Warning }, message, RUN_PLAN);
    }
    // Such a name does not follow its service, and may lead to a cluster that is down.
    if let Some(one) = report.skipped.iter().find(|one| matches!(one.why, SkipReason::Policy(_))) {
        check.add(Verdict::Warning, format!("{} is out of date: {}", one.owner, one.why), RUN_PLAN);
    }
    if backlog > LONG_BACKLOG {
        check.add(Verdict::Warning, format!("the queued changes of {apex} take {backlog} s"), RUN_PLAN);
    }
}
