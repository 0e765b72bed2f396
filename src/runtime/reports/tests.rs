//! Tests the dates of saved lists. The simulations in `tests/` cover the choice between local data and the report.

use std::time::Duration;

use mcdns_model::{ObjectKey, Timestamp};
use mcdns_sites::report::{COPY_NAME, Objects, Planner, Reader};

use super::*;

#[test]
fn saved_state_from_before_a_link_is_not_reported_as_new_after_it() {
    let list = ListId { scope: Scope::Member("tokyo".into()), kind: ResourceKind::DiscoveredService };
    let mut objects = Objects::new();
    let mut write = |reports: &mut Reports, state, now| {
        reports.set_lists(SourceId("kubernetes"), Lists { states: [(list.clone(), state)].into(), ..Lists::default() });
        reports.resolve(&Engine::new(mcdns_engine::Setup::default()));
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

#[test]
fn a_removed_member_is_forgotten_unless_it_is_still_watched() {
    let list = |name: &str| ListId { scope: Scope::Member(name.into()), kind: ResourceKind::DiscoveredService };
    let lists = |names: &[&str]| Lists {
        states: names.iter().map(|name| (list(name), ListState::Current)).collect_btree(),
        ..Lists::default()
    };
    let deletion = |name| Observation { key: ObjectKey::host(ResourceKind::Cluster, "system", name), object: None };
    let mut reports = Reports::default();
    reports.set_lists(SourceId("kubernetes"), lists(&["held", "removed", "watched"]));
    reports.set_lists(SourceId("kubernetes"), lists(&["watched"]));
    reports.forget_removed(&["removed", "watched"].map(deletion));
    let expected = ["held", "watched"].map(list);
    assert!(reports.read.iter().eq(&expected), "{:?}", reports.read);
    assert!(reports.changed_at.keys().eq(expected.iter().map(|list| &list.scope)), "{:?}", reports.changed_at);
}
