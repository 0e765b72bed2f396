//! Manages the keys of a zone that is signed online.
//!
//! The [`keeper`] decides which keys are used; only the leader advances a rollover. Among linked sites, only the
//! coordinator's leader does. Without keys, the zone fails for validating resolvers.

mod exchange;
mod keeper;
mod keys;
mod marker;
mod omitted;
mod parent;
mod peers;
mod signer;
mod status;

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::FutureExt as _;
use mcdns_config::DnssecSettings;
use mcdns_control::sites::Servers;
use mcdns_model::{
    check::{Finding, Reason, Severity},
    command, help,
    site::records::{KeyHistory, KeyState},
};
use mcdns_runtime::{Change, Setup, SourceEvent, SourceStatus, changed};
use mcdns_sites::{SiteEvent, records::Event};
use thiserror::Error;
use tokio::sync::Notify;

pub use keys::Phase;
pub(crate) use omitted::OmittedSigning;
pub use status::{DnssecStatus, KeyStatus, RolloverStatus};

use crate::{
    ActionError, lock, now,
    sites::Membership,
    store::{Storage as _, Store, StoreError},
};
use exchange::Exchange;
use keeper::{Current, Keeper};
use keys::Keys;
use signer::Signer;

/// The longest time between two checks of a rollover, in seconds.
const ROLLOVER_PERIOD: u32 = 60;

/// A zone that is signed online.
#[derive(Debug)]
pub struct SignedZone {
    keeper: Keeper<Store>,
    exchange: Exchange,
    /// This field and the next two have the values that were last reported to the runtime.
    key_state: Mutex<Option<KeyState>>,
    history: Mutex<Option<KeyHistory>>,
    site_findings: Mutex<Vec<Finding>>,
    /// Since the start, the keys have been compared with what the other servers report about theirs, and with the
    /// copies of this site's keys that they store.
    is_compared: AtomicBool,
    settings: DnssecSettings,
    /// The keys that the runtime has.
    loaded: Mutex<Option<(Keys, Arc<Signer>)>>,
    signatures: Arc<AtomicU64>,
    parent_problem: Mutex<Option<String>>,
    /// Held during each operation of the keeper.
    turn: tokio::sync::Mutex<()>,
    wake: Notify,
}

/// Why a rollover does not start.
#[derive(Debug, Error)]
pub enum RolloverError {
    /// There are two keys already.
    #[error("a rollover is already in progress")]
    InProgress,
    /// The replica writes nothing.
    #[error("this replica is host-only, and cannot change keys")]
    ReadOnly,
    /// The keys cannot be read or written.
    #[error("{0}")]
    Store(String),
}

impl SignedZone {
    pub(crate) fn open(store: Store, settings: DnssecSettings, setup: &mut Setup) -> Self {
        let (site_findings, loaded, signatures, parent_problem, turn, wake) = Default::default();
        let apex = store.apex.clone();
        let keeper = Keeper::open(store, apex.clone(), settings.algorithm);
        let exchange = Exchange::new(&apex);
        let key_state = Mutex::new(Some(KeyState::Held));
        let this = Self {
            keeper,
            exchange,
            key_state,
            history: Mutex::default(),
            site_findings,
            is_compared: AtomicBool::new(false),
            settings,
            loaded,
            signatures,
            parent_problem,
            turn,
            wake,
        };
        // Files are read without waiting, so that the first answer is signed.
        if !this.store().has_host()
            && let Some(result) = this.keeper.refresh(now()).now_or_never()
        {
            this.note(&result);
        }
        let signer = this.load().unwrap_or_else(|| Arc::new(this.empty_signer()));
        let events = [Event::Keys(apex.clone(), *lock(&this.key_state)), Event::KeysCompared(apex.clone(), false)];
        let events = events.into_iter().filter_map(|event| this.site_change(event));
        let changes = std::iter::once(Change::Signer(apex, signer)).chain(events).collect();
        setup.events.push(SourceEvent::new(this.store().source, changes, Some(this.source_status())));
        this
    }

    /// The name of the Secret with the keys.
    pub fn secret_name(&self) -> &str {
        &self.store().name
    }

    /// The number of signatures made so far.
    pub fn signatures(&self) -> u64 {
        self.signatures.load(Ordering::Relaxed)
    }

    /// False while the keys cannot be read or written, are lost, or conflict with those in use.
    pub fn is_readable(&self) -> bool {
        self.store().problem().is_none()
    }

    /// Fails at a site that leaves rollovers to the coordinator.
    pub fn require_coordinator(&self) -> Result<(), ActionError> {
        match self.store().site_view().membership {
            // The Site objects are unread. If that is because the host is down, the rollover itself reports it.
            Membership::Unknown => Ok(()),
            known => known.coordinates("starts rollovers").map_err(|why| ActionError::not_coordinator(&why)),
        }
    }

    /// Adds a new key. The leader takes the further steps when they are due.
    pub async fn start_rollover(&self) -> Result<(), RolloverError> {
        self.command(self.keeper.start_rollover(self.settings.max_ttl, now())).await
    }

    /// Replaces lost keys with a new one. The zone fails validation until the parent has its DS.
    pub async fn new_key(&self) -> Result<(), ActionError> {
        self.command(self.keeper.new_key(now())).await
    }

    /// Ends a conflict in favour of the stored keys or, if none are stored, the keys that this server uses.
    pub async fn adopt(&self) -> Result<(), ActionError> {
        self.command(self.keeper.adopt()).await
    }

    async fn command<E>(&self, operation: impl Future<Output = Result<(), E>>) -> Result<(), E> {
        let _turn = self.turn.lock().await;
        self.update_peers();
        let result = operation.await;
        if result.is_ok() {
            self.report(&self.keeper.refresh(now()).await).await;
        }
        self.wake.notify_one();
        result
    }

    /// Exchanges the keys with the other server sites. A host-only replica does not take part, and reads the keys that
    /// its own site has stored.
    pub(crate) async fn share(self: Arc<Self>, host: kube::Client, servers: Servers) {
        if self.store().may_write() {
            self.exchange.run(host, servers, self.store().site_views()).await;
        }
    }

    pub(crate) async fn run(self: Arc<Self>) {
        let mut sites = self.store().site_views();
        while self.store().runtime.is_running() {
            let turn = self.turn.lock().await;
            sites.mark_unchanged();
            self.update_peers();
            let result = self.step().await;
            self.report(&result).await;
            drop(turn);
            let seen = result.ok().filter(|current| current.unmarked.is_none()).map(|current| current.stored);
            let is_rolling = self.loaded().is_some_and(|(keys, _)| keys.rollover.is_some());
            let period = Duration::from_secs((self.settings.max_ttl / 2).clamp(1, ROLLOVER_PERIOD).into());
            tokio::select! {
                () = self.store().changed(seen.as_ref()) => {}
                () = self.wake.notified() => {}
                () = self.exchange.news.notified() => {}
                () = changed(&mut sites) => {}
                () = tokio::time::sleep(period), if is_rolling => {}
            }
        }
    }

    fn update_peers(&self) {
        self.keeper.set_peers(self.exchange.peers(self.store().site_view()));
    }

    /// Reads the keys, and advances a rollover.
    async fn step(&self) -> Result<Current, StoreError> {
        let result = self.keeper.refresh(now()).await;
        if result.is_ok() {
            self.serve().await;
        }
        // A host-only replica cannot ask the other servers, so it compares its keys only with their reports.
        let peers = self.keeper.peers();
        if (peers.are_asked() || !self.store().may_write() && peers.view.has_read_links)
            && !matches!(result, Err(StoreError::Conflict | StoreError::Unavailable(_)))
            && self.keeper.signing_keys().is_some()
            && !self.is_compared.swap(true, Ordering::Relaxed)
        {
            self.send_site_event(Event::KeysCompared(self.store().apex.clone(), true)).await;
        }
        let current = result?;
        *lock(&self.parent_problem) = match self.loaded().filter(|_| current.keys.rollover.is_some()) {
            Some((_, signer)) if self.leads().await => {
                let parent = parent::ask(&signer, &self.settings.parent_servers).await;
                let next =
                    self.keeper.next_step(&current.keys, parent.as_ref().ok().copied(), self.settings.max_ttl, now());
                if next != current.keys {
                    self.keeper.save(&current, next, now()).await?;
                }
                parent.err()
            }
            _ => None,
        };
        Ok(current)
    }

    async fn leads(&self) -> bool {
        let has_host = self.store().has_host();
        let leads = self.store().runtime.view(move |state| !state.is_paused() && (state.role().leads || !has_host));
        let coordinates = matches!(self.keeper.peers().view.membership, Membership::Alone | Membership::Coordinator);
        coordinates && self.store().may_write() && leads.await.unwrap_or(false)
    }

    /// Hands the outcome of reading the stored keys, and the keys in use, to the runtime and the other sites.
    async fn report(&self, result: &Result<Current, StoreError>) {
        let findings = self.site_findings();
        let before = std::mem::replace(&mut *lock(&self.site_findings), findings.clone());
        let has_changed = self.note(result) || before != findings;
        if self.serve().await || has_changed {
            self.store().runtime.report_status(self.store().source, self.source_status());
        }
        self.exchange.offer(result.as_ref().ok().filter(|_| self.store().site_view().leads).and_then(Current::offer));
        let state = self.keeper.key_state(result);
        let before = std::mem::replace(&mut *lock(&self.key_state), state);
        if before != state {
            self.send_site_event(Event::Keys(self.store().apex.clone(), state)).await;
        }
        let history = result.as_ref().ok().and_then(Current::history);
        if let Some(history) = history.filter(|new| lock(&self.history).replace(new.clone()).as_ref() != Some(new)) {
            self.send_site_event(Event::KeyHistory(self.store().apex.clone(), Arc::new(history))).await;
        }
    }

    async fn send_site_event(&self, event: Event) {
        if let Some(change) = self.site_change(event) {
            self.store().serve(change).await;
        }
    }

    fn site_change(&self, event: Event) -> Option<Change> {
        self.store().may_link().then_some(Change::Site(SiteEvent::Records(event)))
    }

    /// Records the outcome of reading the stored keys. Returns true if the status has changed.
    fn note(&self, result: &Result<Current, StoreError>) -> bool {
        match result {
            Ok(current) => self.store().note(current.unmarked.clone().map(StoreError::unmarked)),
            Err(StoreError::Conflict) => false,
            Err(error) => self.store().note(Some(error.clone())),
        }
    }

    /// Signs with the keys of the keeper; true if they have changed.
    async fn serve(&self) -> bool {
        let Some(signer) = self.load() else { return false };
        self.store().serve(Change::Signer(self.store().apex.clone(), signer)).await;
        let DnssecStatus { zone, summary, ds, .. } = self.status();
        tracing::info!(zone, state = summary, ds, "DNSSEC keys changed");
        true
    }

    /// Returns a signer for the keys of the keeper, if they have changed.
    fn load(&self) -> Option<Arc<Signer>> {
        let Some(keys) = self.keeper.signing_keys() else {
            return lock(&self.loaded).take().map(|_| Arc::new(self.empty_signer()));
        };
        if self.loaded().is_some_and(|(known, _)| known == keys) {
            return None;
        }
        let signer = Arc::new(self.empty_signer().with_keys(&keys)?);
        *lock(&self.loaded) = Some((keys, Arc::clone(&signer)));
        Some(signer)
    }

    fn store(&self) -> &Store {
        &self.keeper.store
    }

    fn loaded(&self) -> Option<(Keys, Arc<Signer>)> {
        lock(&self.loaded).clone()
    }

    fn empty_signer(&self) -> Signer {
        Signer::empty(&self.store().apex, self.settings.max_ttl, Arc::clone(&self.signatures))
    }

    fn source_status(&self) -> SourceStatus {
        let mut status = self.store().status(match self.loaded() {
            Some(_) => "the keys that were read last stay in use",
            None => "queries that ask for signatures get SERVFAIL",
        });
        status.findings.extend(self.site_findings());
        status
    }

    fn site_findings(&self) -> Vec<Finding> {
        let mut findings = self.exchange.findings();
        if self.keeper.in_use().is_some_and(|keys| keys.rollover.is_none() && !keys.additional.is_empty()) {
            let message = format!("{}: linked sites had different keys, so all of them sign", self.store());
            let help = help!("replace them with one: {}", command!("mcdns dnssec rollover {}", self.store().apex));
            findings.push(Finding::new(Reason::KeysUnited, message).with_severity(Severity::Warning).help(help));
        }
        findings
    }
}
