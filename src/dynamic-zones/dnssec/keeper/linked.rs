//! Selects the keys of a site that is or was linked: the union of the keys of all servers, except the keys that a
//! marker lists as retired.
//!
//! A site's *marker* is stored apart from its DNSSEC keys, and lists the current and the retired ones. A key that is
//! only removed from the stored keys would come back from another server. A key is therefore listed as retired in the
//! marker before it is removed.

use mcdns_model::{check::with_help, command, help, site::records::KeyState};

use super::{Current, Keeper, Key, KeyId, Keys, Marker, MarkerText, parse_marker};
use crate::{
    ActionError, lock,
    sites::Membership,
    store::{Storage, StoreError, Stored},
};

impl<S: Storage> Keeper<S> {
    /// Whether this site uses the union of all servers' keys. The marker is checked too, because a replica may not have
    /// read the Site objects yet, and because the union still applies after an unlink.
    pub(super) fn unites(&self, marker: &Marker) -> bool {
        marker.linked
            || self.peers().view.membership.is_linked()
            || self.in_use().is_some_and(|own| !own.additional.is_empty())
    }

    /// Stores and uses the union of all keys. `None` if they must be read again.
    pub(super) async fn unite(
        &self,
        text: &MarkerText,
        stored: Stored,
        found: Option<Keys>,
        now: u64,
    ) -> Result<Option<Current>, StoreError> {
        let marker = parse_marker(text);
        let peers = self.peers();
        let own = self.own_keys().ok().flatten();
        let others: Vec<_> = peers.all_offers().map(|offer| &offer.keys).chain(&own).collect();
        if found.is_none() && (others.is_empty() || !self.store.may_write()) {
            return self.supply(text, &stored, now).await.map(|()| None);
        }
        let mut next = match &found {
            // Before the site was linked, the stored keys could be one rollover step ahead of the marker. Bring the
            // marker up to date.
            Some(found) if !marker.linked && found.additional.is_empty() && marker.admits(&found.ids()) => {
                marker.with_current(&found.ids())
            }
            _ => marker.clone(),
        };
        peers.inform(&mut next);
        let is_known = |Key { id, .. }: &Key| {
            next.current.listed().contains(id) || next.retired.contains(id) || others.iter().any(|keys| keys.has(id))
        };
        let is_related = next.current.known().is_none() || found.as_ref().is_none_or(|found| found.all().any(is_known));
        let candidates: Vec<_> = peers.followed().into_iter().chain(&found).chain(others).collect();
        // Each current key in the marker must be present or retired, unless the keys of all other servers are known. In
        // that case a missing key never reached another server, so the parent cannot have its DS.
        let is_complete = |keys: &Keys| {
            peers.are_complete() || next.current.listed().iter().all(|id| keys.has(id) || next.retired.contains(id))
        };
        let united = Keys::unite(&candidates, &next.retired).filter(|keys| is_related && is_complete(keys));
        if united.is_none() || united != found {
            // A retirement between the two reads would look like a loss.
            if self.read_marker().await? != *text {
                return Ok(None);
            }
        }
        united.as_ref().or(found.as_ref()).map_or(Ok(()), |keys| self.require_current(keys))?;
        let Some(keys) = united else {
            return Err(match found {
                Some(found) if found.ids() == marker.current.listed() => StoreError::Lost(with_help(
                    "another site has retired its keys, and no others are left",
                    help!(
                        "choose the keys of one site by running {} there",
                        command!("mcdns dnssec adopt {}", self.apex)
                    ),
                )),
                Some(found) => self.conflict(&found.ids(), "the zone has", marker.current.listed()),
                None => self.lost(),
            });
        };
        if found.as_ref() != Some(&keys) && self.store.may_write() {
            if let Ok(text) = text
                && next != marker
            {
                self.store.write_marker(text.as_deref(), &next.to_text()).await?;
            }
            return self.store.write(&stored, &keys.to_text()).await.map(|()| None);
        }
        let next = Marker { creating: false, current: keys.ids().into(), ..next };
        self.mark_and_take(text, next, stored, keys).await.map(Some)
    }

    /// The keys in use, unless another site has replaced them. Validators would reject their signatures.
    pub(in crate::dnssec) fn signing_keys(&self) -> Option<Keys> {
        self.in_use().filter(|keys| self.require_current(keys).is_ok())
    }

    /// Fails if another server reports a successor of all these keys. It never fails while the marker is unread,
    /// because that server's report may then be the outdated one.
    pub(super) fn require_current(&self, keys: &Keys) -> Result<(), StoreError> {
        let Some(mut marker) = lock(&self.marker).clone() else { return Ok(()) };
        let peers = self.peers();
        peers.inform(&mut marker);
        for (site, history) in &peers.view.histories {
            let is_replaced = |key: &Key| marker.retired.contains(&key.id) || history.retiring.contains(&key.id);
            if !marker.retired.contains(&history.wanted) && keys.all().all(is_replaced) {
                let tag = history.wanted.tag;
                return Err(StoreError::Outdated(with_help(
                    format!("site {site} has replaced its keys with key {tag}, which has not arrived"),
                    help!(
                        "if that key is lost, keep the stored ones with {}",
                        command!("mcdns dnssec adopt {}", self.apex)
                    ),
                )));
            }
        }
        Ok(())
    }

    /// At a linked site, marks as retired the keys that `next`, the next step of a rollover, removes.
    pub(super) async fn retire(&self, current: &Current, next: &Keys) -> Result<(), StoreError> {
        let removed: Vec<KeyId> = current.keys.all().map(|key| key.id.clone()).filter(|id| !next.has(id)).collect();
        if !current.marker.linked || removed.is_empty() {
            return Ok(());
        }
        let text = self.store.read_marker().await?;
        let marker = text.as_deref().map(Marker::parse).filter(|marker| *marker == current.marker);
        let mut marker = marker.ok_or(StoreError::Conflict)?;
        marker.retired.extend(removed);
        self.store.write_marker(text.as_deref(), &marker.to_text()).await
    }

    /// Fails unless this site is the coordinator, and no other server has ever had a key.
    pub(super) fn may_create_first_key(&self) -> Result<(), StoreError> {
        let view = self.peers().view;
        if view.membership == Membership::Unknown {
            // Every start passes through this state. `Conflict` causes a retry without a finding.
            return Err(StoreError::Conflict);
        }
        view.membership.coordinates("creates keys").map_err(StoreError::Awaited)?;
        match view.servers.iter().find(|(_, state)| **state == Some(KeyState::Held)) {
            Some((site, _)) => Err(StoreError::Awaited(format!("site {site} may have the keys"))),
            None if view.servers.values().any(Option::is_some) => Err(self.lost()),
            None => Ok(()),
        }
    }

    /// Fails unless this site is the coordinator, and the other servers have lost the keys too.
    pub(super) fn may_replace_keys(&self, marker: &Marker) -> Result<(), ActionError> {
        let peers = self.peers();
        peers.view.membership.coordinates("creates keys").map_err(|why| ActionError::not_coordinator(&why))?;
        for (site, state) in &peers.view.servers {
            let mut offered = peers.offers.get(site).into_iter().flat_map(|offer| offer.keys.all());
            if *state == Some(KeyState::Held) || offered.any(|key| !marker.retired.contains(&key.id)) {
                return Err(ActionError::refused(
                    format!("site {site} may still have the keys"),
                    format!("delete {}, and that site restores them; if the site is gone, unlink it", self.store),
                ));
            }
        }
        Ok(())
    }

    /// What this site tells the other sites about its keys, given the `result` of reading them.
    pub(in crate::dnssec) fn key_state(&self, result: &Result<Current, StoreError>) -> Option<KeyState> {
        match result {
            Err(StoreError::Awaited(_)) => None,
            Err(StoreError::Lost(_) | StoreError::Damaged(_)) if self.in_use().is_none() => Some(KeyState::Lost),
            _ => Some(KeyState::Held),
        }
    }
}
