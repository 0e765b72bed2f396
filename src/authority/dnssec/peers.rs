//! What the other server sites have of a zone's keys.

use std::collections::BTreeMap;

use mcdns_dns::OwnerName;
use mcdns_model::site::SiteName;
use serde::{Deserialize, Serialize};

use super::{
    keys::{Keys, from_json},
    marker::Marker,
};
use crate::{
    sites::{Membership, SiteView},
    store::StoreError,
};

/// What a site has stored, as it writes it to the other servers. It is also the acknowledgement for a rollover.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Offer {
    pub(super) keys: Keys,
    pub(super) marker: Marker,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Peers {
    pub(super) view: SiteView,
    pub(super) offers: BTreeMap<SiteName, Offer>,
    /// This site's own offer at each server that has answered or failed to. After a restore, it is newer than the host.
    pub(super) sent: BTreeMap<SiteName, Option<Offer>>,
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
    /// The offers of the other servers, and the own ones that they have.
    pub(super) fn all_offers(&self) -> impl Iterator<Item = &Offer> {
        self.offers.values().chain(self.sent.values().flatten())
    }

    /// True if every other server has been asked for the own offer.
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

    /// The keys whose rollover this replica copies. Only the leader does, so that replicas cannot undo each other's writes.
    pub(super) fn followed(&self) -> Option<&Keys> {
        match &self.view.membership {
            Membership::Follower(Some(site)) if self.view.leads => Some(&self.offers.get(site)?.keys),
            _ => None,
        }
    }

    /// Adds to a marker which keys the others have retired or adopted.
    pub(super) fn inform(&self, marker: &mut Marker) {
        marker.linked = true;
        for offer in self.all_offers() {
            marker.learn(&offer.marker);
        }
        for history in self.view.histories.values() {
            let (retired, adopted) = (history.retired.clone(), history.adopted.clone());
            marker.learn(&Marker { retired, adopted, ..Marker::default() });
        }
    }
}
