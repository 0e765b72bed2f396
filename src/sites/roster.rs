//! The list of linked sites, with the newest accepted report of each.
//!
//! Each linked site sends the servers a *report* of its clusters and configuration. A *link* is the contents of a Site
//! object, and a *peer* here is any other linked site.
//!
//! The Site objects in the host define the links, but a restored host may have missed a link or an unlink. This module
//! compares them with the reports of the other servers. It decides which sites are peers, which reports are missing,
//! and which site is the coordinator.
//!
//! A link has an *epoch*, a number that increases when its site is linked anew. A report counts only if it has the
//! current epoch, so a site that is linked anew may restart its sequence numbers.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    Timestamp,
    collections::{SortedMap, StableSort as _},
    report::SiteReport,
    site::{Contact, Link, Links, SiteHeader, SiteName, SiteOptions, SiteRole},
};
use serde::{Deserialize, Serialize};

/// This site and the sites that it is linked with.
#[derive(Debug, Default)]
pub struct Roster {
    pub(crate) options: SiteOptions,
    is_known: bool,
    own_link: Option<Link>,
    pub(crate) own_report: Option<Arc<SiteReport>>,
    /// See [`SiteEvent::Running`](crate::SiteEvent::Running).
    pub(crate) is_running: bool,
    pub(crate) peers: SortedMap<SiteName, Peer>,
    /// See [`SiteHeader::unlinked`].
    pub(crate) unlinked: BTreeMap<SiteName, u64>,
    /// The unlinked sites that still have a Site object in this host, with their epochs.
    pub(crate) ignored: BTreeMap<SiteName, u64>,
}

/// Another linked site.
#[derive(Debug, Clone, Default)]
pub struct Peer {
    /// The contents of its Site object.
    pub link: Link,
    /// Its newest accepted report.
    pub report: Option<Arc<SiteReport>>,
    /// Whether its heartbeats arrive.
    pub contact: Contact,
    /// See [`SiteEvent::Overdue`](crate::SiteEvent::Overdue).
    pub(crate) overdue_since: Option<Timestamp>,
    /// This replica need not wait for a newer report of the site. Either the site's report has been current at some
    /// time since this process started, or the state directory shows that the site had already stopped sending
    /// heartbeats or had no leader.
    is_accounted_for: bool,
    /// The reason why a newer report was refused, if one was.
    pub refusal: Option<String>,
    /// Its API server rejects this site's token.
    pub rejects_token: bool,
}

/// The roster as it is saved in the state directory. Reports are saved separately.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedRoster {
    /// The name of this site.
    pub name: SiteName,
    /// All links.
    pub links: Links,
    /// The heartbeat state of each peer.
    pub contacts: SortedMap<SiteName, Contact>,
}

impl Peer {
    /// The header of its report.
    pub fn header(&self) -> Option<&SiteHeader> {
        self.report.as_ref()?.site.as_ref()
    }

    /// Whether the peer's API server is up but rejects this site's token, and no current report of the peer arrives.
    /// The peer may then have names that this site lacks.
    pub fn needs_tokens(&self) -> bool {
        self.rejects_token && self.contact != Contact::Heard
    }

    /// Whether its report is current.
    pub(crate) fn is_in_contact(&self) -> bool {
        self.contact == Contact::Heard && self.is_accounted_for
    }

    pub(crate) fn set_contact(&mut self, contact: Contact) {
        self.contact = contact;
        self.is_accounted_for |= contact == Contact::Heard;
    }

    /// Sets the contact from the state directory.
    pub(crate) fn recover_contact(&mut self, contact: Contact) {
        self.contact = contact;
        self.is_accounted_for = contact != Contact::Heard;
    }

    /// Stores a report, unless it belongs to another epoch or is older than the stored one.
    pub(crate) fn accept(&mut self, report: Arc<SiteReport>) {
        if has_epoch_of(&self.link, &report)
            && self.report.as_ref().is_none_or(|known| known.sequence <= report.sequence)
        {
            self.report = Some(report);
            self.refusal = None;
        }
    }
}

impl Roster {
    /// The settings of this site.
    pub fn options(&self) -> &SiteOptions {
        &self.options
    }

    /// The name of this site.
    pub fn name(&self) -> &SiteName {
        &self.options.name
    }

    /// Whether the links have been read from the host or the state directory.
    pub fn is_known(&self) -> bool {
        self.is_known
    }

    /// The contents of this site's Site object.
    pub fn own_link(&self) -> Option<&Link> {
        self.own_link.as_ref()
    }

    /// Whether this site is linked.
    pub fn is_linked(&self) -> bool {
        self.own_link.is_some()
    }

    /// Whether the site is linked as a server.
    pub fn is_server(&self) -> bool {
        self.own_link().is_some_and(|link| link.role == SiteRole::Server)
    }

    /// Whether this site has `site.join` and is not linked yet. It must stay inactive until then.
    pub fn awaits_link(&self) -> bool {
        self.options.join && !self.is_linked()
    }

    /// This site's newest report, if it was written under the current link.
    pub fn own_report(&self) -> Option<&Arc<SiteReport>> {
        let link = self.own_link()?;
        self.own_report.as_ref().filter(|report| has_epoch_of(link, report))
    }

    /// The other sites. The map is empty if this site is not linked.
    pub fn peers(&self) -> &SortedMap<SiteName, Peer> {
        &self.peers
    }

    /// The other servers.
    pub fn servers(&self) -> impl Iterator<Item = (&SiteName, &Peer)> {
        self.peers.iter().filter(|(_, peer)| peer.link.role == SiteRole::Server)
    }

    /// The name of the coordinator. After a restore, this host may have no Site object for it.
    pub fn coordinator(&self) -> Option<&SiteName> {
        self.highest_term().map(|(_, name)| name)
    }

    /// Whether this site is the coordinator. A standalone site coordinates itself.
    pub fn is_coordinator(&self) -> bool {
        if self.is_linked() { self.coordinator() == Some(self.name()) } else { !self.options.join }
    }

    /// The sites that may have published names, and whose reports this server lacks.
    ///
    /// A newly linked site is included only after its first accepted report, so that linking it causes no SERVFAIL. A
    /// site that was linked before this one is included from the start.
    pub fn unreported(&self) -> impl Iterator<Item = (&SiteName, &Peer)> {
        self.peers.iter().filter(|(name, peer)| {
            let is_earlier =
                |own: &Link| peer.link.epoch < own.epoch || self.has_joined() && self.coordinator() == Some(*name);
            peer.report.is_none()
                && self.is_server()
                && (peer.link.has_reported || self.own_link().is_some_and(is_earlier))
        })
    }

    /// Whether another server may have changed its report while this whole site was down. This is false while this site
    /// has a running leader that has finished starting, because a new replica can then rely on that leader's report.
    pub fn may_have_old_reports(&self) -> bool {
        let has_ready_leader = self.is_running && self.own_header().is_some_and(|header| !header.is_starting);
        !has_ready_leader && self.servers().any(|(_, peer)| !peer.is_accounted_for)
    }

    /// The sites that another server has linked and that have no Site in this host, as after a restore.
    pub fn missing_links(&self) -> impl Iterator<Item = (&SiteName, SiteRole)> {
        let reported = self.servers().filter_map(|(_, peer)| peer.header()).flat_map(|header| &header.newest_links);
        reported.filter_map(|(site, role, epoch)| {
            let known = self.peers.get(site).map(|peer| &peer.link.epoch).max(self.unlinked.get(site));
            (site != self.name() && known < Some(epoch)).then_some((site, *role))
        })
    }

    /// The highest epoch of any unlinked site that had a Site object in this host.
    pub fn unlinked_epoch(&self) -> u64 {
        let own = self.own_link.iter().flat_map(|link| link.unlinked.values());
        own.chain(self.ignored.values()).copied().max().unwrap_or_default()
    }

    /// The groups of settings in which another server differs from this site. It compares the two reports, because a
    /// command or a host-only server does not run with the settings of its site.
    pub fn differences<'a>(&'a self, peer: &'a Peer) -> impl Iterator<Item = &'a str> {
        let own = if peer.link.role == SiteRole::Server { self.own_header() } else { None };
        own.zip(peer.header()).into_iter().flat_map(|(own, other)| {
            (own.settings.iter())
                .filter_map(|(topic, digest)| (other.settings.get(topic)? != digest).then_some(&**topic))
                .chain((own.prefers_own_copies != other.prefers_own_copies).then_some("site.copies"))
        })
    }

    /// Returns the form for the state directory, or `None` if the site is not linked.
    pub fn to_save(&self) -> Option<SavedRoster> {
        self.own_link()?;
        let links = self.links().map(|(name, link)| (name.clone(), link.clone())).collect();
        let contacts = self.peers.iter().map(|(name, peer)| (name.clone(), peer.contact)).collect();
        Some(SavedRoster { name: self.name().clone(), links, contacts })
    }

    /// The highest coordinator term in any server's Site object or report, and the site that has it. Each newly chosen
    /// coordinator gets a higher term.
    pub fn highest_term(&self) -> Option<(u64, &SiteName)> {
        let own = self
            .own_link()
            .filter(|link| link.role == SiteRole::Server)
            .map(|link| (link.coordinator_term, self.name()));
        let linked = self.servers().map(|(name, peer)| (peer.link.coordinator_term, name)).chain(own);
        let headers = self.servers().filter_map(|(_, peer)| peer.header()).chain(self.own_header());
        let reported = headers.filter_map(|header| header.coordinator.as_ref()).map(|(term, name)| (*term, name));
        linked.chain(reported).filter(|(term, _)| *term > 0).max()
    }

    /// The links that currently apply, including this site's own link.
    pub(crate) fn links(&self) -> impl Iterator<Item = (&SiteName, &Link)> {
        self.peers.iter().map(|(name, peer)| (name, &peer.link)).chain(self.own_link().map(|link| (self.name(), link)))
    }

    /// Replaces the links. A peer keeps its report only if its epoch and role are unchanged.
    pub(crate) fn set_links(&mut self, mut links: Links) {
        self.is_known = true;
        self.own_link = links.remove(self.name());
        self.ignored.clear();
        if !self.is_linked() {
            self.unlinked.clear();
            self.peers.clear();
            return;
        }
        let mut before = std::mem::take(&mut self.peers);
        for (name, link) in links {
            let known =
                before.remove(&name).filter(|peer| (peer.link.epoch, peer.link.role) == (link.epoch, link.role));
            self.peers.insert(name, Peer { link, ..known.unwrap_or_default() });
        }
    }

    /// See [`SiteHeader::newest_links`].
    pub(crate) fn newest_links(&self) -> Vec<(SiteName, SiteRole, u64)> {
        let newest = |role| {
            let peers = self.peers.iter().filter(|(_, peer)| peer.link.role == role && peer.report.is_some());
            peers.max_by_key(|(_, peer)| peer.link.epoch).map(|(site, peer)| (site.clone(), role, peer.link.epoch))
        };
        [SiteRole::Server, SiteRole::Agent].into_iter().filter_map(newest).collect()
    }

    /// Removes and returns the peers that were unlinked while this host was down, or after its backup was taken.
    pub(crate) fn remove_unlinked(&mut self) -> Vec<SiteName> {
        // An interrupted `mcdns unlink` has recorded the unlink but not deleted the Site. That link still applies.
        let own = self.own_link.iter().flat_map(|link| &link.unlinked);
        let own = own.filter(|(site, epoch)| self.peers.get(*site).is_none_or(|peer| peer.link.epoch != **epoch));
        let headers = self.servers().filter_map(|(_, peer)| peer.header()).chain(self.own_header());
        let reported = headers.flat_map(|header| &header.unlinked).chain(own);
        let new_unlinks = reported.filter(|(site, epoch)| self.unlinked.get(*site) < Some(*epoch));
        let mut new_unlinks: Vec<_> = new_unlinks.map(|(site, epoch)| (site.clone(), *epoch)).collect();
        new_unlinks.stable_sort();
        self.unlinked.extend(new_unlinks);
        let ended = self.peers.remove_if(|site, peer| self.unlinked.get(site) >= Some(&peer.link.epoch));
        let ended: Vec<_> = ended.map(|(site, peer)| (site, peer.link.epoch)).collect();
        self.ignored.extend(ended.clone());
        ended.into_iter().map(|(site, _)| site).collect()
    }

    /// Whether the site has `site.join`. Commands and host-only servers learn this from the site's report.
    pub(crate) fn has_joined(&self) -> bool {
        self.options.join || self.own_header().is_some_and(|header| header.name_servers.has_joined)
    }

    pub(crate) fn own_header(&self) -> Option<&SiteHeader> {
        self.own_report()?.site.as_ref()
    }
}

fn has_epoch_of(link: &Link, report: &SiteReport) -> bool {
    report.site.as_ref().is_some_and(|header| header.epoch == link.epoch)
}
