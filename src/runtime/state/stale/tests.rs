//! Tests that the `stale` lines and the list of problems agree.

use std::sync::Arc;

use mcdns_model::{
    Timestamp,
    check::{Cause, Finding, Reason},
};

use crate::{Input, Setup, SourceEvent, SourceId, SourceStatus, State};

const NOW: Timestamp = Timestamp(1_000_000);
const SOURCE: SourceId = SourceId("test");

fn state_with(status: SourceStatus) -> State {
    let events = vec![SourceEvent::new(SOURCE, Vec::new(), Some(status))];
    let setup = Setup { has_federation: true, events, ..Setup::default() };
    State::from_setup(setup, Arc::default(), NOW).0
}

/// The headlines of the problems of the source.
fn problems(state: &State) -> Vec<String> {
    let list = state.problems(NOW);
    list.iter().filter(|problem| problem.source == SOURCE).map(|problem| problem.headline()).collect()
}

#[test]
fn a_stale_diagnostic_is_one_line_and_one_problem() {
    let of_member = Finding::stale("is unreachable").about("member ohio").caused_by(Cause::Cluster("ohio".into()));
    let mut state = state_with(SourceStatus::with_findings([
        Finding::stale("the host is unreachable"),
        of_member,
        Finding::new(Reason::ZoneStoreDamaged, "the records are damaged").mark_stale(),
        Finding::new(Reason::ZoneStoreDamaged, "the copy is damaged"),
    ]));
    assert_eq!(
        state.status(NOW).stale,
        ["the host is unreachable", "member ohio: is unreachable", "the records are damaged"]
    );
    assert_eq!(
        problems(&state),
        ["member ohio: is unreachable", "the records are damaged", "the copy is damaged", "the host is unreachable"]
    );

    state.process(Input::Source(SourceEvent::new(SOURCE, Vec::new(), Some(SourceStatus::default()))), NOW);
    assert_eq!(state.status(NOW).stale, [""; 0]);
    assert_eq!(problems(&state), [""; 0]);
}

#[test]
fn staleness_alone_is_no_finding_about_the_input() {
    let state = state_with(SourceStatus::with_findings([Finding::stale("the host is unreachable")]));
    assert_eq!(state.source_diagnostics().count(), 0);
    assert_eq!(state.status(NOW).findings, state_with(SourceStatus::default()).status(NOW).findings);
}
