//! Decides which keys a server uses, and when it writes keys. It reads no clock, and does its I/O through [`Storage`].
//!
//! All replicas share a zone's stored DNSSEC keys, which may be deleted or restored from a backup. Signing with other
//! keys than the parent expects breaks validation. A *marker*, stored apart from the keys, therefore lists the current
//! and the retired ones. Keys *follow* from others if they are equal, or if a rollover leads to them.
//!
//! * A first key is created only if the [`Marker`] was read and shows that none was ever used.
//! * Stored keys are used only if they follow from the marker, and from the keys that this server has.
//! * Only a command overwrites stored keys that cannot be used. Until then, the keys in use stay in use.
//! * A [`linked`] site also uses the keys of the other servers.

mod linked;
#[cfg(test)]
mod simulation;
#[cfg(test)]
mod site_simulation;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod world;

use std::sync::Mutex;

use mcdns_config::KeyType;
use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{check::with_help, command, help, site::records::KeyHistory};

use super::{
    RolloverError,
    keys::{Key, KeyId, Keys, ParentView},
    marker::{Marker, follows},
    peers::{Offer, Peers},
};
use crate::{
    ActionError, lock,
    store::{Storage, StoreError, Stored},
};

/// The maximum number of times that one refresh reads the keys: a write, or a race with another replica, needs another
/// read.
const READS: usize = 4;

/// The keys of one zone at one server. Its operations must not overlap.
#[derive(Debug)]
pub(super) struct Keeper<S> {
    pub(super) store: S,
    apex: OwnerName,
    algorithm: KeyType,
    in_use: Mutex<Option<Keys>>,
    /// The marker as it was last read.
    marker: Mutex<Option<Marker>>,
    peers: Mutex<Peers>,
}

/// Stored keys that are in use.
pub(super) struct Current {
    pub(super) stored: Stored,
    pub(super) keys: Keys,
    /// The reason why the marker could not be updated to list these keys, if any.
    pub(super) unmarked: Option<StoreError>,
    marker: Marker,
}

impl Current {
    /// Returns the keys and the marker to send to the other servers; `None` while it is unknown which keys are retired.
    pub(super) fn offer(&self) -> Option<Offer> {
        self.unmarked.is_none().then(|| Offer { keys: self.keys.clone(), marker: self.marker.clone() })
    }

    /// Returns which keys are wanted and which were replaced, for the report that this site sends to linked sites.
    pub(super) fn history(&self) -> Option<KeyHistory> {
        let Offer { keys, marker: Marker { retired, adopted, .. } } = self.offer()?;
        let wanted = keys.all().find(|key| keys.wants_ds(key))?.id.clone();
        let retiring = keys.all().map(|key| key.id.clone()).filter(|id| keys.wants_new_ds() && *id != wanted).collect();
        Some(KeyHistory { wanted, retiring, retired, adopted })
    }
}

/// The text of the marker, or why access to it is refused.
type MarkerText = Result<Option<String>, StoreError>;

impl<S: Storage> Keeper<S> {
    /// Creates a keeper that starts with the keys from the copy in the state directory.
    pub(super) fn open(store: S, apex: OwnerName, algorithm: KeyType) -> Self {
        let this = Self {
            store,
            apex,
            algorithm,
            in_use: Mutex::default(),
            marker: Mutex::default(),
            peers: Mutex::default(),
        };
        // A damaged copy matters only if the stored keys are missing too.
        let _ = this.own_keys();
        this
    }

    pub(super) fn in_use(&self) -> Option<Keys> {
        lock(&self.in_use).clone()
    }

    pub(super) fn peers(&self) -> Peers {
        lock(&self.peers).clone()
    }

    /// Sets what the next operations know about the other sites.
    pub(super) fn set_peers(&self, peers: Peers) {
        *lock(&self.peers) = peers;
    }

    /// Reads the stored keys and uses them. If there are none, restores them or creates the first one.
    pub(super) async fn refresh(&self, now: u64) -> Result<Current, StoreError> {
        for _ in 0..READS {
            // Read the marker first, so that it is never newer than the keys.
            let marker = self.read_marker().await?;
            let stored = self.store.read().await?;
            let result = match self.parse(&stored)? {
                // Keys without a readable marker are from an older release, unless their creation has only just begun,
                // or a starting API server has refused the first request. Reading the marker again rules out both.
                Some(_) if !matches!(marker, Ok(Some(_))) && self.read_marker().await? != marker => continue,
                found if self.unites(&parse_marker(&marker)) => Box::pin(self.unite(&marker, stored, found, now)).await,
                Some(keys) => self.accept(&marker, stored, keys).await,
                None => self.supply(&marker, &stored, now).await.map(|()| None),
            };
            match result {
                Ok(Some(current)) => return Ok(current),
                Ok(None) | Err(StoreError::Conflict) => {}
                Err(error) => return Err(error),
            }
        }
        Err(StoreError::Conflict)
    }

    /// Adds a second key.
    pub(super) async fn start_rollover(&self, max_ttl: Ttl, now: u64) -> Result<(), RolloverError> {
        let failed = |error: StoreError| RolloverError::Store(format!("{}: {error}", self.store));
        if !self.store.may_write() {
            return Err(RolloverError::ReadOnly);
        }
        let current = self.refresh(now).await.map_err(failed)?;
        if current.keys.rollover.is_some() {
            return Err(RolloverError::InProgress);
        }
        let view = self.peers().view;
        view.membership.coordinates("starts rollovers").map_err(RolloverError::Store)?;
        let key = loop {
            let key = Key::generate(self.algorithm, now).map_err(failed)?;
            // People and some validators tell keys apart by their tags.
            if current.keys.all().all(|other| other.id.tag != key.id.tag) {
                break key;
            }
        };
        let next = current.keys.with_rollover(key, max_ttl, now);
        self.save(&current, if view.servers.is_empty() { next } else { next.suspended() }, now).await.map_err(failed)
    }

    /// The keys after the step of their rollover that is due. No wait ends while a server site lacks the new key.
    pub(super) fn next_step(&self, keys: &Keys, parent: Option<ParentView>, max_ttl: Ttl, now: u64) -> Keys {
        if self.peers().lagging(keys).is_empty() {
            keys.advance(parent, max_ttl, now)
        } else {
            // Keep tracking the parent's DS and its TTL. Within a phase, keep the old deadline, or every check would
            // cause a write.
            let mut next = keys.clone().suspended().advance(parent, max_ttl, now).suspended();
            if let (Some(after), Some(before)) = (&mut next.rollover, &keys.rollover)
                && after.phase == before.phase
            {
                after.until = before.until;
            }
            next
        }
    }

    /// Stores the next step of a rollover. Fails unless the marker has the previous step, because other servers could
    /// otherwise not verify the new keys.
    pub(super) async fn save(&self, current: &Current, next: Keys, now: u64) -> Result<(), StoreError> {
        current.unmarked.clone().map_or(Ok(()), Err)?;
        self.retire(current, &next).await?;
        self.store.write(&current.stored, &next.to_text()).await?;
        self.take(next);
        // This updates the marker. If it fails, the next refresh of any replica does that.
        let _ = self.refresh(now).await;
        Ok(())
    }

    /// Replaces lost keys with a new one.
    pub(super) async fn new_key(&self, now: u64) -> Result<(), ActionError> {
        if !self.store.may_write() {
            return Err(ActionError::read_only());
        }
        let failed = |error| ActionError::failed(&self.store, &error);
        match self.refresh(now).await {
            Err(StoreError::Damaged(_) | StoreError::Lost(_)) => {}
            Err(StoreError::Awaited(why)) => return Err(ActionError::Refused(why, None)),
            Err(error) => return Err(failed(error)),
            Ok(_) => {
                let help = help!("{} replaces a key without an outage", command!("mcdns dnssec rollover ZONE"));
                return Err(ActionError::refused("the keys are not lost", help));
            }
        }
        let marker = parse_marker(&Ok(self.store.read_marker().await.map_err(failed)?));
        if self.in_use().is_some_and(|own| marker.admits(&own.ids())) {
            return Err(ActionError::refused(
                "this server still has the keys",
                format!("delete {}, and it restores them", self.store),
            ));
        }
        self.may_replace_keys(&marker)?;
        let stored = self.store.read().await.map_err(failed)?;
        let keys = Keys::new(self.apex.clone(), Key::generate(self.algorithm, now).map_err(failed)?);
        self.store.write(&stored, &keys.to_text()).await.map_err(failed)?;
        self.declare(keys, self.parse(&stored).ok().flatten()).await.map_err(failed)
    }

    /// Declares the stored keys to be the zone's keys. If none are stored, it stores and declares the keys that this
    /// server uses.
    pub(super) async fn adopt(&self) -> Result<(), ActionError> {
        let failed = |error| ActionError::failed(&self.store, &error);
        let marker = parse_marker(&Ok(self.store.read_marker().await.map_err(failed)?));
        let stored = self.store.read().await.map_err(failed)?;
        let keys = match (self.parse(&stored).map_err(failed)?, self.store.may_write()) {
            (Some(keys), true) => keys,
            (Some(keys), false) if !marker.creating && marker.admits(&keys.ids()) => {
                self.take(keys);
                return Ok(());
            }
            (_, false) => return Err(ActionError::read_only()),
            (None, true) => {
                let none =
                    || ActionError::Refused(format!("{} is missing, and this server has no keys", self.store), None);
                let keys = self.in_use().ok_or_else(none)?;
                self.store.write(&stored, &keys.to_text()).await.map_err(failed)?;
                keys
            }
        };
        self.declare(keys, None).await.map_err(failed)
    }

    /// Tells all servers that a command has replaced every other key with `keys`.
    async fn declare(&self, keys: Keys, overwritten: Option<Keys>) -> Result<(), StoreError> {
        let text = self.store.read_marker().await?;
        let mut marker = text.as_deref().map_or_default(Marker::parse);
        if self.unites(&marker) {
            self.peers().inform(&mut marker);
            // This also ends the wait for a key that has not arrived.
            let wanted = self.peers().view.histories.into_values().map(|history| history.wanted.clone());
            marker.retired.extend(wanted.filter(|id| !keys.has(id) && self.require_current(&keys).is_err()));
            marker.adopted.extend(keys.all().map(|key| key.id.clone()).filter(|id| marker.retired.contains(id)));
        }
        marker.retired.extend(self.in_use().iter().chain(&overwritten).flat_map(Keys::all).map(|key| key.id.clone()));
        let mut marker = marker.with_current(&keys.ids());
        marker.retired.retain(|id| !keys.has(id));
        self.store.write_marker(text.as_deref(), &marker.to_text()).await?;
        self.take(keys);
        Ok(())
    }

    /// Uses stored keys unless they conflict with what is known. `None` if they must be read again.
    async fn accept(&self, text: &MarkerText, stored: Stored, found: Keys) -> Result<Option<Current>, StoreError> {
        let marker = parse_marker(text);
        let own = self.own_keys().ok().flatten().map(|own| own.ids());
        let known = marker.current.known().or(own.as_deref());
        let keys = found.without_retired_key(known.unwrap_or_default());
        let ids = keys.ids();
        let next = marker.with_current(&ids);
        // An older release advances a rollover without updating the marker.
        if !marker.admits(&ids) && !own.as_ref().is_some_and(|own| marker.admits(own) && follows(own, &ids)) {
            return Err(self.conflict(&ids, "the zone has", marker.current.listed()));
        }
        let is_replaced = |own: &[KeyId]| {
            marker.current.known().is_some() && own.iter().all(|key| ids.contains(key) || next.retired.contains(key))
        };
        if let Some(own) = own.filter(|own| !follows(own, &ids) && !is_replaced(own)) {
            return Err(self.conflict(&ids, "this server has", &own));
        }
        if keys != found && self.store.may_write() {
            return self.store.write(&stored, &keys.to_text()).await.map(|()| None);
        }
        self.mark_and_take(text, next, stored, keys).await.map(Some)
    }

    /// Replaces the marker with `next`, which names the stored keys, and uses them.
    async fn mark_and_take(
        &self,
        text: &MarkerText,
        next: Marker,
        stored: Stored,
        keys: Keys,
    ) -> Result<Current, StoreError> {
        let marker = parse_marker(text);
        let marked = match text {
            Ok(text) if next != marker && self.store.may_write() => {
                self.store.write_marker(text.as_deref(), &next.to_text()).await
            }
            Ok(_) if marker.creating => Err(StoreError::Unavailable("its first key is being created".to_owned())),
            Ok(_) => Ok(()),
            Err(error) => Err(error.clone()),
        };
        match marked {
            Err(error) if marker.creating || error == StoreError::Conflict => Err(error),
            marked => {
                self.take(keys.clone());
                Ok(Current { stored, keys, unmarked: marked.err(), marker: next })
            }
        }
    }

    /// Handles missing stored keys: restores the keys that this server has, or creates the zone's first key.
    async fn supply(&self, text: &MarkerText, stored: &Stored, now: u64) -> Result<(), StoreError> {
        let marker = parse_marker(text);
        let own = self.own_keys();
        let is_first = matches!(own, Ok(None)) && (text.clone()?.is_none() || marker.creating);
        let own = own.ok().flatten().map(|own| own.without_retired_key(marker.current.listed()));
        let keys = match (own.filter(|own| marker.admits(&own.ids())), self.store.may_write()) {
            (Some(own), true) => {
                tracing::warn!(object = %self.store, "the keys are missing, and are restored from those in use");
                own
            }
            (None, true) if is_first => {
                self.may_create_first_key()?;
                let creating = Marker { creating: true, ..Marker::default() };
                self.store.write_marker(text.clone()?.as_deref(), &creating.to_text()).await?;
                Keys::new(self.apex.clone(), Key::generate(self.algorithm, now)?)
            }
            _ if is_first => {
                let why = "it does not exist, and a host-only replica cannot create it";
                return Err(StoreError::Unavailable(why.to_owned()));
            }
            _ => return Err(self.lost()),
        };
        self.store.write(stored, &keys.to_text()).await
    }

    fn lost(&self) -> StoreError {
        let help = help!(
            "restore it from a backup or from the state directory of another server, or start over with {}",
            command!("mcdns dnssec new-key {}", self.apex)
        );
        StoreError::Lost(with_help("it is missing, although the zone had keys", help))
    }

    fn conflict(&self, stored: &[KeyId], who: &str, expected: &[KeyId]) -> StoreError {
        let tags = |keys: &[KeyId]| keys.iter().map(|key| key.tag.to_string()).collect::<Vec<_>>().join(" and ");
        let message =
            format!("it has key {}, but {who} key {}, and no rollover leads there", tags(stored), tags(expected));
        let help = help!(
            "restore the right keys, or accept the stored ones with {}",
            command!("mcdns dnssec adopt {}", self.apex)
        );
        StoreError::Lost(with_help(message, help))
    }

    /// Reads the marker. A refusal is returned as the inner error: the RBAC roles of older releases do not allow this
    /// read, and that must not stop a server from signing.
    async fn read_marker(&self) -> Result<MarkerText, StoreError> {
        match self.store.read_marker().await {
            Err(error @ (StoreError::Unavailable(_) | StoreError::Conflict)) => Err(error),
            text => {
                *lock(&self.marker) = text.is_ok().then(|| parse_marker(&text));
                Ok(text)
            }
        }
    }

    fn parse(&self, stored: &Stored) -> Result<Option<Keys>, StoreError> {
        stored.text()?.map(|text| Keys::parse(text, &self.apex)).transpose()
    }

    /// The keys in use, or else the keys from the copy in the state directory; `None` only if this server never had
    /// any.
    fn own_keys(&self) -> Result<Option<Keys>, StoreError> {
        let mut in_use = lock(&self.in_use);
        if in_use.is_none() {
            *in_use = self.store.read_copy()?.map(|text| Keys::parse(&text, &self.apex)).transpose()?;
        }
        Ok(in_use.clone())
    }

    /// Makes `keys` the keys in use, and saves them to the state directory.
    fn take(&self, keys: Keys) {
        self.store.write_copy(&keys.to_text());
        *lock(&self.in_use) = Some(keys);
    }
}

fn parse_marker(text: &MarkerText) -> Marker {
    text.iter().flatten().next().map_or_default(|text| Marker::parse(text))
}
