//! Public methods of earlier mcdns versions, kept for compatibility.
//!
//! Each calls the replacement that its comment names, and differs only in taking or returning the earlier types. mcdns
//! itself uses the replacements.

use std::sync::Arc;

use mcdns_config::Settings;
use mcdns_model::{
    Timestamp,
    check::Finding,
    collections::SortedMap,
    compat::{Diagnostic, Object, ObjectKey, convert, object_successor},
};
use mcdns_serve::SnapshotStore;

use super::{Commit, Components, Input, OpenState, Setup, SourceStatus, Subscriber, output::Released};
use crate::{Inbox, Overlay, Runtime, RuntimeHandle, Sockets, SourceId, StartError, State};

impl State {
    /// Like [`State::from_setup`].
    pub fn start(setup: Setup, store: Arc<SnapshotStore>, now: Timestamp) -> (Self, Commit) {
        let (state, commit) = Self::from_setup(setup.into(), store, now);
        (state, (&commit).into())
    }

    /// Like [`State::process`].
    pub fn step(&mut self, input: Input, now: Timestamp) -> Commit {
        (&self.process(input.into(), now)).into()
    }

    /// Like [`State::reattach`].
    pub fn resume(&mut self, reopened: Option<OpenState>) {
        self.reattach(reopened.map(|(state, recovered)| (state, recovered.into())));
    }

    /// Like [`State::diagnostics`].
    pub fn findings(&self) -> Vec<Finding> {
        self.diagnostics().into_iter().map(Finding::from).collect()
    }

    /// Like [`State::diagnostics_of`].
    pub fn findings_of(&self, source: SourceId) -> &[Diagnostic] {
        self.released_findings().get(&source).map_or(&[], Vec::as_slice)
    }

    /// Like [`State::source_diagnostics`].
    pub fn source_findings(&self) -> impl Iterator<Item = &Diagnostic> {
        self.released_findings().iter().filter(|(source, _)| **source != SourceId::ENGINE).flat_map(|(_, all)| all)
    }

    fn released_findings(&self) -> &SortedMap<SourceId, Vec<Diagnostic>> {
        let all = || self.sources.by_id.iter().map(|(source, status)| (*source, convert(&status.findings))).collect();
        self.sources.released_findings.get_or_init(all)
    }
}

impl RuntimeHandle {
    /// Like [`RuntimeHandle::submit`].
    pub fn send(&self, input: Input) {
        self.submit(input.into());
    }

    /// Like [`RuntimeHandle::report_status`].
    pub fn report(&self, component: SourceId, status: SourceStatus) {
        self.report_status(component, status.into());
    }

    /// Like [`RuntimeHandle::execute`].
    pub async fn command<T: Send + 'static>(
        &self,
        input: Input,
        read: impl FnOnce(&Commit, &State) -> T + Send + 'static,
    ) -> Option<T> {
        self.execute(input.into(), |commit, state| read(&commit.into(), state)).await
    }
}

impl Runtime {
    /// Like [`Runtime::launch`].
    pub fn start(
        settings: &Settings,
        sockets: Sockets,
        components: Components,
        inbox: Inbox,
        set_log_level: fn(&str) -> Result<(), String>,
    ) -> Result<Self, StartError> {
        Self::launch(settings, sockets, components.into(), inbox, set_log_level)
    }

    /// Like [`Runtime::add_subscriber`].
    pub fn subscribe(&mut self, subscriber: impl Subscriber + 'static) {
        self.add_subscriber(Released::<dyn Subscriber>(Box::new(subscriber)));
    }
}

impl Overlay {
    /// Like [`Overlay::between`].
    pub fn new(source: SourceId, upper: &[(ObjectKey, Arc<Object>)], lower: &[(ObjectKey, Arc<Object>)]) -> Self {
        let [upper, lower] = [upper, lower].map(|objects| objects.iter().map(object_successor).collect::<Vec<_>>());
        Self::between(source, &upper, &lower)
    }
}
