//! Tests that the `stale` lines and the list of problems agree.

use std::sync::Arc;

use mcdns_engine::Options;
use mcdns_model::{
    Timestamp,
    check::{Cause, Diagnostic, FindingCode, Reason},
    compat,
};

use crate::{
    SourceId, State,
    internal::{Input, Setup, SourceEvent, SourceStatus},
};

const NOW: Timestamp = Timestamp(1_000_000);
const SOURCE: SourceId = SourceId("test");

fn state_with(status: SourceStatus) -> State {
    let events = vec![SourceEvent::new(SOURCE, Vec::new(), Some(status))];
    let setup = Setup { options: Some(Options::default()), events, ..Setup::default() };
    State::from_setup(setup, Arc::default(), NOW).0
}

/// The headlines of the problems of the source.
fn problems(state: &State) -> Vec<String> {
    let list = state.problems(NOW);
    list.iter().filter(|problem| problem.source == SOURCE).map(|problem| problem.headline()).collect()
}

#[test]
fn a_stale_diagnostic_is_one_line_and_one_problem() {
    let of_member = Diagnostic::stale("is unreachable").about("member ohio").caused_by(Cause::Cluster("ohio".into()));
    let mut state = state_with(SourceStatus::with_findings([
        Diagnostic::stale("the host is unreachable"),
        of_member,
        Diagnostic::new(Reason::ZoneStoreDamaged, "the records are damaged").mark_stale(),
        Diagnostic::new(Reason::ZoneStoreDamaged, "the copy is damaged"),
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
    let state = state_with(SourceStatus::with_findings([Diagnostic::stale("the host is unreachable")]));
    assert_eq!(state.source_diagnostics().count(), 0);
    assert_eq!(state.status(NOW).findings, state_with(SourceStatus::default()).status(NOW).findings);
}

#[test]
fn a_released_status_keeps_its_lines_and_findings() {
    let finding = |message| compat::Diagnostic::from(&Diagnostic::new(FindingCode::ZoneStore, message));
    let released = crate::SourceStatus {
        stale: ["first", "both", "last"].map(str::to_owned).into(),
        findings: vec![finding("only a finding"), finding("both")],
        ..crate::SourceStatus::default()
    };
    let status = SourceStatus::from(released.clone());
    assert_eq!(crate::SourceStatus::from(status.clone()), released);
    let state = state_with(status);
    assert_eq!(state.status(NOW).stale, released.stale);
    assert_eq!(problems(&state), ["only a finding", "both", "first", "last"]);
}
