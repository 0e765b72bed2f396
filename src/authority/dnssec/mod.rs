//! The keys of a zone that is signed online.
//!
//! The first replica that finds no keys anywhere creates them; only the leader advances a rollover. Keys that cannot be
//! read are never replaced: the last ones stay in use, and without any the zone fails for validating resolvers.

mod keys;
mod parent;
mod signer;
mod status;

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use mcdns_config::DnssecSettings;
use mcdns_runtime::internal::{Change, Setup, SourceEvent, SourceStatus};
use thiserror::Error;
use tokio::sync::Notify;

pub use keys::Phase;
pub use status::{DnssecStatus, KeyStatus, RolloverStatus};

use crate::{
    lock,
    store::{Store, StoreError, Stored},
};
use keys::{Key, Keys};
use signer::Signer;

/// The kind of the file which records that the zone has had keys.
const MARKER: &str = "signed";
/// The longest time between two looks at a rollover, in seconds.
const ROLLOVER_PERIOD: u32 = 60;

/// A zone that is signed online.
#[derive(Debug)]
pub struct SignedZone {
    store: Store,
    settings: DnssecSettings,
    /// The keys in use.
    loaded: Mutex<Option<(Keys, Arc<Signer>)>>,
    signatures: Arc<AtomicU64>,
    parent_problem: Mutex<Option<String>>,
    /// Held from a read of the keys to their write, because a file has no compare-and-swap.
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
        let (loaded, signatures, parent_problem, turn, wake) = Default::default();
        let this = Self { store, settings, loaded, signatures, parent_problem, turn, wake };
        let signer = this.first_keys().and_then(|keys| keys.map(|keys| this.load(keys)).transpose());
        this.store.note(signer.as_ref().err().filter(|_| !this.store.has_host()));
        let signer = signer.ok().flatten().unwrap_or_else(|| Arc::new(this.empty_signer()));
        let changes = vec![Change::Signer(this.store.apex.clone(), signer)];
        setup.events.push(SourceEvent::new(this.store.source, changes, Some(this.source_status())));
        this
    }

    /// The name of the Secret with the keys.
    pub fn secret_name(&self) -> &str {
        &self.store.name
    }

    /// The number of signatures made so far.
    pub fn signatures(&self) -> u64 {
        self.signatures.load(Ordering::Relaxed)
    }

    /// False while the keys cannot be read or written.
    pub fn is_readable(&self) -> bool {
        self.store.problem().is_none()
    }

    /// Adds a new key. The leader takes the further steps when they are due.
    pub async fn start_rollover(&self) -> Result<(), RolloverError> {
        let failed = |error: StoreError| RolloverError::Store(format!("{}: {error}", self.store));
        if !self.store.may_write {
            return Err(RolloverError::ReadOnly);
        }
        let _turn = self.turn.lock().await;
        let (stored, keys) = self.refresh().await.map_err(failed)?;
        if keys.rollover.is_some() {
            return Err(RolloverError::InProgress);
        }
        let rolling = loop {
            let key = Key::generate(self.settings.algorithm, now()).map_err(failed)?;
            let rolling = keys.with_rollover(key, self.settings.max_ttl, now());
            // People and some validators tell keys apart by their tags.
            let signer = self.empty_signer().with_keys(&rolling).map_err(failed)?;
            if signer.keys[0].ds.key_tag() != signer.keys[1].ds.key_tag() {
                break rolling;
            }
        };
        self.save(&stored, rolling).await.map_err(failed)?;
        self.wake.notify_one();
        Ok(())
    }

    pub(crate) async fn run(self: Arc<Self>) {
        while self.store.runtime.is_running() {
            let result = self.step().await;
            if !matches!(result, Err(StoreError::Conflict)) && self.store.note(result.as_ref().err()) {
                self.store.runtime.report_status(self.store.source, self.source_status());
            }
            let is_rolling = self.loaded().is_some_and(|(keys, _)| keys.rollover.is_some());
            let period = Duration::from_secs((self.settings.max_ttl / 2).clamp(1, ROLLOVER_PERIOD).into());
            tokio::select! {
                () = self.store.changed(result.as_ref().ok()) => {}
                () = self.wake.notified() => {}
                () = tokio::time::sleep(period), if is_rolling => {}
            }
        }
    }

    /// Reads the keys, and advances a rollover.
    async fn step(&self) -> Result<Stored, StoreError> {
        let _turn = self.turn.lock().await;
        let (stored, keys) = self.refresh().await?;
        *lock(&self.parent_problem) = match self.loaded().filter(|_| keys.rollover.is_some()) {
            Some((_, signer)) if self.leads().await => {
                let parent = parent::ask(&signer, &self.settings.parent_servers).await;
                let next = keys.advance(parent.as_ref().ok().copied(), self.settings.max_ttl, now());
                if next != keys {
                    self.save(&stored, next).await?;
                }
                parent.err()
            }
            _ => None,
        };
        Ok(stored)
    }

    async fn leads(&self) -> bool {
        let has_host = self.store.has_host();
        let leads = self.store.runtime.view(move |state| !state.is_paused() && (state.role().leads || !has_host));
        self.store.may_write && leads.await.unwrap_or(false)
    }

    /// Reads the keys and signs with them. If the document is missing, it is written first.
    async fn refresh(&self) -> Result<(Stored, Keys), StoreError> {
        let mut stored = self.store.read().await?;
        if stored.text.is_none() && self.store.may_write {
            let keys = match self.loaded() {
                Some((keys, _)) => {
                    tracing::warn!(object = %self.store, "the keys are missing, and are restored from those in use");
                    keys
                }
                None => self.local_keys()?.map_or_else(|| self.new_keys(), Ok)?,
            };
            match self.store.write(&stored, &keys.to_text()).await {
                Ok(()) | Err(StoreError::Conflict) => stored = self.store.read().await?,
                Err(error) => return Err(error),
            }
        }
        let missing =
            || StoreError::Unavailable("it does not exist, and a host-only replica cannot create it".to_owned());
        let keys = Keys::parse(stored.text.as_deref().ok_or_else(missing)?, &self.store.apex)?;
        self.adopt(keys.clone()).await?;
        Ok((stored, keys))
    }

    async fn save(&self, before: &Stored, keys: Keys) -> Result<(), StoreError> {
        self.store.write(before, &keys.to_text()).await?;
        self.adopt(keys).await
    }

    async fn adopt(&self, keys: Keys) -> Result<(), StoreError> {
        let text = keys.to_text();
        if self.loaded().is_none_or(|(known, _)| known != keys) {
            let signer = self.load(keys)?;
            self.store.serve(Change::Signer(self.store.apex.clone(), signer)).await;
            let DnssecStatus { zone, summary, ds, .. } = self.status();
            tracing::info!(zone, state = summary, ds, "DNSSEC keys changed");
        }
        self.store.copy(&text);
        Ok(())
    }

    fn load(&self, keys: Keys) -> Result<Arc<Signer>, StoreError> {
        let signer = Arc::new(self.empty_signer().with_keys(&keys)?);
        *lock(&self.loaded) = Some((keys, Arc::clone(&signer)));
        Ok(signer)
    }

    /// The keys to start with. Without a host they are created at once, so that the first answer is signed.
    fn first_keys(&self) -> Result<Option<Keys>, StoreError> {
        let mut keys = self.local_keys()?;
        if let (false, Some(state)) = (self.store.has_host(), self.store.state()) {
            if keys.is_none() {
                self.store.write_file(&keys.insert(self.new_keys()?).to_text())?;
            }
            let marked = state.write_document(MARKER, &self.store.apex, "This zone has DNSSEC keys.\n");
            marked.unwrap_or_else(
                |error| tracing::warn!(%error, "cannot note in the state directory that there are keys"),
            );
        }
        Ok(keys)
    }

    /// The keys in the state directory; `None` only if there never were any.
    fn local_keys(&self) -> Result<Option<Keys>, StoreError> {
        let (apex, text) = (&self.store.apex, self.store.read_file());
        let keys = text.and_then(|text| text.map(|text| Keys::parse(&text, apex)).transpose());
        let marker = self.store.state().map(|state| state.document_path(MARKER, apex)).filter(|path| path.exists());
        match (keys, marker) {
            (Ok(None), Some(marker)) => Err(StoreError::Damaged(format!(
                "it is missing, although the zone had keys (to start over with a new key, delete {})",
                marker.display()
            ))),
            (Err(error), _) if self.store.has_host() => Err(StoreError::Damaged(format!(
                "it is missing, and its copy in the state directory is damaged: {error}"
            ))),
            (keys, _) => keys,
        }
    }

    fn new_keys(&self) -> Result<Keys, StoreError> {
        Ok(Keys::new(self.store.apex.clone(), Key::generate(self.settings.algorithm, now())?))
    }

    fn loaded(&self) -> Option<(Keys, Arc<Signer>)> {
        lock(&self.loaded).clone()
    }

    fn empty_signer(&self) -> Signer {
        Signer::empty(&self.store.apex, self.settings.max_ttl, Arc::clone(&self.signatures))
    }

    fn source_status(&self) -> SourceStatus {
        self.store.status(match self.loaded() {
            Some(_) => "the keys that were read last stay in use",
            None => "queries that ask for signatures get SERVFAIL",
        })
    }
}

fn now() -> u64 {
    u64::try_from(mcdns_runtime::now().0 / 1000).unwrap_or_default()
}
