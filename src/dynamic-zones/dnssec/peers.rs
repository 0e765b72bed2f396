//! Tracks which DNSSEC keys of a zone the other server sites have.
//!
//! Each site writes an *offer* to the others: its keys, and its *marker*, which lists the current and the retired keys.
//! An *adoption* is an operator's command that has put a retired key back in use.

use mcdns_dns::OwnerName;
use mcdns_model::{collections::SortedMap, site::SiteName};
use serde::{Deserialize, Serialize};

use super::{
    keys::{Keys, from_json},
    marker::Marker,
};
use crate::{
    sites::{Membership, SiteView},
    store::StoreError,
};

/// The keys and the marker that a site has stored, in the form that it writes to the other servers. An offer that
/// contains the new key also acknowledges a rollover.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Offer {
    pub(super) keys: Keys,
    pub(super) marker: Marker,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Peers {
    pub(super) view: SiteView,
    pub(super) offers: SortedMap<SiteName, Offer>,
    /// This site's offer as stored at each server that has been asked; `None` if the server has none or the request
    /// failed. After this site's host is restored, these offers may be newer than the keys in the host.
    pub(super) sent: SortedMap<SiteName, Option<Offer>>,
}

impl Offer {
    pub(super) fn parse(text: &str, apex: &OwnerName) -> Result<Self, StoreError> {
        let Self { keys, marker } = from_json(text)?;
        Ok(Self { keys: keys.checked(apex)?, marker })
    }

    /// True if replacing `other` loses no key, retirement or adoption.
    pub(super) fn supersedes(&self, other: &Self) -> bool {
        let mut marker = self.marker.clone();
        marker.learn(&other.marker);
        marker == self.marker && other.keys.all().all(|key| self.keys.has(&key.id) || marker.retired.contains(&key.id))
    }

    pub(super) fn to_text(&self) -> String {
        serde_json::json!(self).to_string()
    }
}

impl Peers {
    /// The offers of the other servers, and this site's offers that are stored at those servers.
    pub(super) fn all_offers(&self) -> impl Iterator<Item = &Offer> {
        self.offers.values().chain(self.sent.values().flatten())
    }

    /// True if every other server has been asked for its copy of this site's offer.
    pub(super) fn are_asked(&self) -> bool {
        self.view.has_read_links && self.view.servers.keys().all(|site| self.sent.contains_key(site))
    }

    /// The servers that have not stored the rollover of `keys`.
    pub(super) fn lagging(&self, keys: &Keys) -> Vec<&str> {
        let lags = |site: &&SiteName| self.offers.get(*site).is_none_or(|offer| offer.keys.ids() != keys.ids());
        self.view.servers.keys().filter(lags).map(|site| &**site).collect()
    }

    /// True if there are other servers, and the keys of all are known.
    pub(super) fn are_complete(&self) -> bool {
        !self.view.servers.is_empty() && self.view.servers.keys().all(|site| self.offers.contains_key(site))
    }

    /// The coordinator's keys, if this replica copies the state of their rollover. Only the leader of a site does that,
    /// so that replicas cannot undo each other's writes.
    pub(super) fn followed(&self) -> Option<&Keys> {
        match &self.view.membership {
            Membership::Follower(Some(site)) if self.view.leads => Some(&self.offers.get(site)?.keys),
            _ => None,
        }
    }

    /// Sets `linked` in a marker, and adds the retirements and adoptions that the other servers know.
    pub(super) fn inform(&self, marker: &mut Marker) {
        marker.linked = true;
        for offer in self.all_offers() {
            marker.learn(&offer.marker);
        }
        for history in self.view.histories.values() {
            let retired = history.retired.clone();
            let adopted = history.adopted.clone();
            marker.learn(&Marker { retired, adopted, ..Marker::default() });
        }
    }
}
