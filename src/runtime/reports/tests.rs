//! Tests the dates of saved lists. The simulations in `tests/` cover the choice between local data and the report.

use std::time::Duration;

use mcdns_engine::Options;
use mcdns_model::Timestamp;
use mcdns_report::{COPY_NAME, Objects, Planner, Reader};

use super::*;

#[test]
fn saved_state_from_before_a_link_is_not_reported_as_new_after_it() {
    let list = ListId { scope: Scope::Member("tokyo".into()), kind: ResourceKind::DiscoveredService };
    let mut objects = Objects::new();
    let mut write = |reports: &mut Reports, state, now| {
        reports.set_lists(SourceId("kubernetes"), Lists { states: [(list.clone(), state)].into(), ..Lists::default() });
        reports.resolve(&Engine::new(Options::default()));
        let mut planner = Planner::resume(COPY_NAME, &objects, 0);
        planner.set_lists("galactic".into(), reports.states().clone());
        planner.set_list_versions(reports.dates());
        objects.extend(planner.plan(Timestamp(now), Duration::ZERO).unwrap());
        Reader::new(COPY_NAME).read(&objects).unwrap().unwrap().report
    };
    let first = write(&mut Reports::default(), ListState::Current, 1_000_000);
    let mut reports = Reports::default();
    reports.recover(SavedLists { sequence: first.sequence, behind: Vec::new() });
    reports.set_report(first, false);
    let second = write(&mut reports, ListState::Stale, 9_000_000);
    reports.set_report(second, true);
    reports.set_link(Some(&Link::default()));
    assert!(reports.dates()[&list] < 2_000_000);
}
