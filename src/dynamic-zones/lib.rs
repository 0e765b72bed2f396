//! Stores the state that all replicas share for a zone: its dynamic records (RFC 2136) and its DNSSEC keys.
//!
//! The records and the keys are each stored as one *document*, a `ConfigMap` or a Secret in the host cluster. A copy in
//! the state directory lets a server start while the host is unreachable. Without Kubernetes, that file is the document
//! itself.
//!
//! A separate *marker* records that a document has existed, so that a server can tell a lost document from a new zone.
//!
//! One task per document watches it, and passes its contents to the runtime. Each linked site has its own documents,
//! and merges the other servers' records and keys into them.

mod dnssec;
mod key_parts;
mod seal;
mod sites;
mod store;
mod update;

use std::{collections::BTreeMap, fmt::Display, sync::Arc};

use futures::future::BoxFuture;
use mcdns_config::Settings;
use mcdns_control::sites::Servers;
use mcdns_dns::OwnerName;
use mcdns_runtime::{Components, RuntimeHandle, Setup};
use mcdns_serve::UpdateQueue;
use mcdns_state::StateDirectory;
use thiserror::Error;

pub use dnssec::{DnssecStatus, KeyStatus, Phase, RolloverError, RolloverStatus, SignedZone};
pub use update::DynamicZone;

use dnssec::OmittedSigning;
use mcdns_model::{
    check::{HasHelp, Help},
    command, help,
};
use sites::SiteViews;
use store::{Document, Store, StoreError};

/// The zones that accept updates or are signed online.
#[derive(Debug, Default)]
pub struct Authority {
    /// The zones that accept updates, by apex.
    pub dynamic: BTreeMap<OwnerName, Arc<DynamicZone>>,
    /// The zones that are signed online, by apex.
    pub signed: BTreeMap<OwnerName, Arc<SignedZone>>,
}

/// A zone needs storage, and there is none.
#[derive(Debug, Error)]
#[error("{0} has update or dnssec in serve.zones, but without Kubernetes there is no place for its records or keys")]
pub struct NoStorage(OwnerName);

impl HasHelp for NoStorage {
    fn helps(&self) -> Vec<Help> {
        vec!["set stateDir, or use --state-dir".into()]
    }
}

/// Why a command for lost keys or records has no effect.
#[derive(Debug, Error)]
pub enum ActionError {
    /// The command does not apply to the current state, or to this replica.
    #[error("{0}")]
    Refused(String, Option<Help>),
    /// The keys or records cannot be read or written.
    #[error("{0}")]
    Store(String),
}

impl HasHelp for ActionError {
    fn helps(&self) -> Vec<Help> {
        match self {
            Self::Refused(_, help) => Vec::from_iter(help.clone()),
            Self::Store(_) => Vec::new(),
        }
    }
}

impl ActionError {
    fn refused(why: impl Into<String>, help: impl Into<Help>) -> Self {
        Self::Refused(why.into(), Some(help.into()))
    }

    fn read_only() -> Self {
        Self::refused("this replica is host-only, and writes nothing", "ask a replica that writes")
    }

    fn not_coordinator(why: &str) -> Self {
        Self::refused(why, help!("ask the coordinator, or move that role with {}", command!("mcdns coordinator SITE")))
    }

    fn failed(store: &impl Display, error: &StoreError) -> Self {
        Self::Store(format!("{store}: {error}"))
    }
}

impl Authority {
    /// Opens the zones, and adds the records and keys from the state directory to `components`. Also returns the
    /// background tasks, which end when the runtime stops.
    pub fn add_to(
        settings: &Settings,
        host: Option<&kube::Client>,
        servers: &Servers,
        runtime: &RuntimeHandle,
        components: &mut Components,
    ) -> Result<(Self, Vec<BoxFuture<'static, ()>>), NoStorage> {
        let setup = &mut components.setup;
        let mut views = SiteViews::default();
        let state = setup.state.as_ref().map(|(state, _)| Arc::clone(state));
        let (this, mut tasks) =
            Self::open_zones(settings, host, runtime, state.as_ref(), host.and(Some(&mut views)), setup)?;
        if let Some(host) = host
            && !settings.kubernetes.host_only.value
        {
            tasks.push(Box::pin(OmittedSigning::open(settings, host, setup).run(runtime.clone())));
        }
        if let Some(host) = host
            && !views.is_empty()
        {
            components.subscribers.push(Box::new(views));
            for zone in this.signed.values() {
                tasks.push(Box::pin(Arc::clone(zone).share(host.clone(), servers.clone())));
            }
        }
        Ok((this, tasks))
    }

    fn open_zones(
        settings: &Settings,
        host: Option<&kube::Client>,
        runtime: &RuntimeHandle,
        state: Option<&Arc<StateDirectory>>,
        mut views: Option<&mut SiteViews>,
        setup: &mut Setup,
    ) -> Result<(Self, Vec<BoxFuture<'static, ()>>), NoStorage> {
        let mut store = |document: Document, apex: &OwnerName| {
            let sites = views.as_mut().map(|views| views.add(document, apex));
            match (host, state) {
                (None, None) => Err(NoStorage(apex.clone())),
                _ => Ok(Store::new(document, apex, settings, host, state.cloned(), sites, runtime)),
            }
        };
        let mut this = Self::default();
        let mut queue = UpdateQueue::default();
        let mut tasks: Vec<BoxFuture<'static, ()>> = Vec::new();
        for (apex, grants) in &settings.updates {
            // Without a host, a missing file is always treated as a loss, even if the deletion guard is disabled.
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

/// Returns the Unix time in seconds.
fn now() -> u64 {
    u64::try_from(mcdns_runtime::now().0 / 1000).unwrap_or_default()
}
