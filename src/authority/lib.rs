//! What the replicas keep together for a zone: its dynamic records (RFC 2136) and its DNSSEC keys.
//!
//! Each is one document in the host, with a copy in the state directory for starts without the host. Without
//! Kubernetes, that file is the document. A marker outlives each document, so that its loss differs from a new zone.
//! One task for each document follows it, and hands it to the runtime.

#[cfg_attr(clippy, deprecated = "the program uses only the successors")]
mod compat;
mod dnssec;
mod seal;
mod store;
mod update;

use std::{collections::BTreeMap, fmt::Display, sync::Arc};

use futures::future::BoxFuture;
use mcdns_config::Settings;
use mcdns_dns::OwnerName;
use mcdns_runtime::{RuntimeHandle, internal::Setup};
use mcdns_serve::UpdateQueue;
use mcdns_state::StateDirectory;
use thiserror::Error;

pub use dnssec::{DnssecStatus, KeyStatus, Phase, RolloverError, RolloverStatus, SignedZone};
pub use update::DynamicZone;

use store::{Document, Store, StoreError};

/// The zones that accept updates or are signed online.
#[derive(Debug, Default)]
pub struct Authority {
    /// Those that accept updates.
    pub dynamic: BTreeMap<OwnerName, Arc<DynamicZone>>,
    /// Those that are signed online.
    pub signed: BTreeMap<OwnerName, Arc<SignedZone>>,
}

/// A zone needs storage, and there is none.
#[derive(Debug, Error)]
#[error(
    "{0} has update or dnssec in serve.zones, but without Kubernetes there is no place for its records or keys\n  \
     help: set stateDir, or use --state-dir"
)]
pub struct NoStorage(OwnerName);

/// Why a command for lost keys or records has no effect. The text may end with a help line.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ActionError {
    /// It does not apply to the current state, or to this replica.
    #[error("{0}")]
    Refused(String),
    /// The keys or records cannot be read or written.
    #[error("{0}")]
    Store(String),
}

impl ActionError {
    fn read_only() -> Self {
        Self::Refused("this replica is host-only, and writes nothing\n  help: ask a replica that writes".to_owned())
    }

    fn failed(store: &impl Display, error: &StoreError) -> Self {
        Self::Store(format!("{store}: {error}"))
    }
}

impl Authority {
    /// Adds what the state directory has to `setup`. Returns the tasks too, which end when the runtime does.
    pub fn add_to(
        settings: &Settings,
        host: Option<&kube::Client>,
        runtime: &RuntimeHandle,
        setup: &mut Setup,
    ) -> Result<(Self, Vec<BoxFuture<'static, ()>>), NoStorage> {
        let state = setup.state.as_ref().map(|(state, _)| Arc::clone(state));
        Self::open_zones(settings, host, runtime, state.as_ref(), setup)
    }

    fn open_zones(
        settings: &Settings,
        host: Option<&kube::Client>,
        runtime: &RuntimeHandle,
        state: Option<&Arc<StateDirectory>>,
        setup: &mut Setup,
    ) -> Result<(Self, Vec<BoxFuture<'static, ()>>), NoStorage> {
        let store = |document, apex: &OwnerName| match (host, state) {
            (None, None) => Err(NoStorage(apex.clone())),
            _ => Ok(Store::new(document, apex, settings, host, state.cloned(), runtime)),
        };
        let (mut this, mut queue) = (Self::default(), UpdateQueue::default());
        let mut tasks: Vec<BoxFuture<'static, ()>> = Vec::new();
        for (apex, grants) in &settings.updates {
            // A lost file is damage, whatever the settings of the guard are.
            let is_guarded = settings.deletion_guard.min_objects.value > 0 || host.is_none();
            let zone = Arc::new(DynamicZone::open(store(Document::Records, apex)?, grants.clone(), is_guarded, setup));
            tasks.push(Box::pin(Arc::clone(&zone).run(queue.add_zone(apex.clone()))));
            this.dynamic.insert(apex.clone(), zone);
        }
        if !this.dynamic.is_empty() {
            runtime.store().accept_updates(queue);
        }
        for (apex, dnssec) in &settings.signing {
            let zone = Arc::new(SignedZone::open(store(Document::Keys, apex)?, dnssec.clone(), setup));
            tasks.push(Box::pin(Arc::clone(&zone).run()));
            this.signed.insert(apex.clone(), zone);
        }
        Ok((this, tasks))
    }
}

/// Locks a mutex whose contents stay valid after a panic.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
