//! The released methods of [`State`], and the released forms of its inputs and commits.

use std::sync::Arc;

use mcdns_dns::Serial;
use mcdns_engine::Options;
use mcdns_model::{Observation, RecordId, RecordKey, ResourceKind, check::FindingCode, compat::HostWord};
use mcdns_runtime::{
    Change, Commit, InitialSync, Input, Overlay, Published, Role, Setup, SourceEvent, SourceId, SourceStatus, State,
    internal,
};
use mcdns_serve::Condition;
use mcdns_state::{HistoryLimits, StateDirectory};

use crate::{SOURCE, START, federation, nth};

#[test]
fn the_state_takes_and_returns_released_types() {
    let directory = tempfile::tempdir().unwrap();
    let open = || {
        let (state, recovered, _) = StateDirectory::open(directory.path(), HistoryLimits::default()).unwrap();
        Some((Arc::new(state), recovered))
    };
    let event = |source, change, lost| {
        let status =
            SourceStatus { sync: Some(InitialSync { zones: true, names: true }), lost, ..SourceStatus::default() };
        SourceEvent::new(source, vec![change], (source == SOURCE).then_some(status))
    };
    let upper = SourceId("upper");
    let objects = federation().observations().map(|one| (&one).into()).collect();
    let setup = Setup {
        options: Some(Options::default()),
        state: open(),
        events: vec![event(SOURCE, Change::Objects(objects, Some(HostWord::default())), false)],
        overlay: Some(Overlay::new(upper, &[], &[])),
        ..Setup::default()
    };
    let (mut state, commit) = State::start(setup, Arc::default(), START);
    assert!(commit.initial);
    state.release().unwrap();
    state.resume(open());
    state.step(Input::Role(Role { leads: true, may_publish: true }), START);
    assert!(state.role().leads);

    let record = nth(ResourceKind::ServiceRecord, 0);
    let key = RecordKey::from(&RecordId::of(&record.key).unwrap());
    let record = Observation::from(&record);
    let mut send = |source, observation| {
        let commit = state.step(Input::Source(event(source, Change::Objects(vec![observation], None), false)), START);
        (commit, state.findings().iter().any(|finding| finding.code == FindingCode::DuplicateObject))
    };
    let deletion = Observation { object: None, ..record.clone() };
    assert!(send(upper, record).1, "both sources have the record");
    send(SOURCE, deletion.clone());
    let (commit, _) = send(upper, deletion.clone());
    assert_eq!((&commit.updates[0].accepted, &commit.updates[0].records), (&vec![deletion], &[key].into()));

    state.step(Input::Source(event(SOURCE, Change::Serials(Vec::new()), true)), START);
    assert_eq!(state.status(START).condition, Condition::Stale);
}

#[test]
fn serials_pass_through_released_commits_and_events() {
    let domain = "galactic".to_owned();
    let published = Published { serial: Serial(7), digest: 9 };
    let commit = internal::Commit { serials: vec![(domain.clone(), published.into())], ..internal::Commit::default() };
    assert_eq!(Commit::from(&commit).serials, [(domain.clone(), published)]);
    let event = SourceEvent::new(SOURCE, vec![Change::Serials(vec![(domain.clone(), Some(published))])], None);
    let event = internal::SourceEvent::from(event);
    let [internal::Change::Serials(seen)] = &event.changes[..] else { panic!("{:?}", event.changes) };
    assert_eq!(*seen, [(domain, Some(published.into()))]);
}
