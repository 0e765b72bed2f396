//! Which sites are linked, and the last report of each.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    report::SiteReport,
    site::{Contact, Link, Links, SiteHeader, SiteName, SiteOptions, SiteRole},
};
use serde::{Deserialize, Serialize};

/// The own site and its peers.
#[derive(Debug, Default)]
pub struct Roster {
    pub(crate) options: SiteOptions,
    is_known: bool,
    own_link: Option<Link>,
    pub(crate) own_report: Option<Arc<SiteReport>>,
    pub(crate) peers: BTreeMap<SiteName, Peer>,
    /// See [`SiteHeader::unlinked`].
    pub(crate) unlinked: BTreeMap<SiteName, u64>,
    /// Those of them that still have a Site in this host.
    pub(crate) ignored: BTreeMap<SiteName, u64>,
}

/// Another site.
#[derive(Debug, Clone, Default)]
pub struct Peer {
    /// What its Site says.
    pub link: Link,
    /// Its newest accepted report.
    pub report: Option<Arc<SiteReport>>,
    /// Whether it is heard.
    pub contact: Contact,
    /// Why a newer report is refused.
    pub refusal: Option<String>,
}

/// The note in the state directory of a linked site. The reports have notes of their own.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedRoster {
    /// The own site.
    pub name: SiteName,
    /// All links.
    pub links: Links,
    /// The contact with each peer.
    pub contacts: BTreeMap<SiteName, Contact>,
}

impl Peer {
    /// The header of its report.
    pub fn header(&self) -> Option<&SiteHeader> {
        self.report.as_ref()?.site.as_ref()
    }

    /// Takes a report of its epoch, unless a newer one is known.
    pub(crate) fn accept(&mut self, report: Arc<SiteReport>) {
        if is_of(&self.link, &report) && self.report.as_ref().is_none_or(|known| known.sequence <= report.sequence) {
            (self.report, self.refusal) = (Some(report), None);
        }
    }
}

impl Roster {
    /// The settings of the own site.
    pub fn options(&self) -> &SiteOptions {
        &self.options
    }

    /// The name of the own site.
    pub fn name(&self) -> &SiteName {
        &self.options.name
    }

    /// Whether the links have been read or recovered.
    pub fn is_known(&self) -> bool {
        self.is_known
    }

    /// What the own Site says.
    pub fn own_link(&self) -> Option<&Link> {
        self.own_link.as_ref()
    }

    /// Whether the own Site exists.
    pub fn is_linked(&self) -> bool {
        self.own_link.is_some()
    }

    /// Whether the site is linked as a server.
    pub fn is_server(&self) -> bool {
        self.own_link().is_some_and(|link| link.role == SiteRole::Server)
    }

    /// Whether the site must stay inactive for want of a link.
    pub fn awaits_link(&self) -> bool {
        self.options.join && !self.is_linked()
    }

    /// The last report of the own site since it was linked.
    pub fn own_report(&self) -> Option<&Arc<SiteReport>> {
        let link = self.own_link()?;
        self.own_report.as_ref().filter(|report| is_of(link, report))
    }

    /// The other sites; none without a link.
    pub fn peers(&self) -> &BTreeMap<SiteName, Peer> {
        &self.peers
    }

    /// The other servers.
    pub fn servers(&self) -> impl Iterator<Item = (&SiteName, &Peer)> {
        self.peers.iter().filter(|(_, peer)| peer.link.role == SiteRole::Server)
    }

    /// The coordinator. This host may lack its Site.
    pub fn coordinator(&self) -> Option<&SiteName> {
        self.highest_term().map(|(_, name)| name)
    }

    /// Whether this site is the coordinator, or needs none.
    pub fn is_coordinator(&self) -> bool {
        if self.is_linked() { self.coordinator() == Some(self.name()) } else { !self.options.join }
    }

    /// The sites that may have published names, and whose reports this server lacks.
    ///
    /// A site counts from its first accepted report. Those that were linked before this one count at once.
    pub fn unreported(&self) -> impl Iterator<Item = (&SiteName, &Peer)> {
        self.peers.iter().filter(|(name, peer)| {
            let is_earlier =
                |own: &Link| peer.link.epoch < own.epoch || self.has_joined() && self.coordinator() == Some(*name);
            peer.report.is_none()
                && self.is_server()
                && (peer.link.has_reported || self.own_link().is_some_and(is_earlier))
        })
    }

    /// The sites that another server has linked and that have no Site in this host, as after a restore.
    pub fn missing_links(&self) -> impl Iterator<Item = (&SiteName, SiteRole)> {
        let stated = self.servers().filter_map(|(_, peer)| peer.header()).flat_map(|header| &header.newest_links);
        stated.filter_map(|(site, role, epoch)| {
            let known = self.peers.get(site).map(|peer| &peer.link.epoch).max(self.unlinked.get(site));
            (site != self.name() && known < Some(epoch)).then_some((site, *role))
        })
    }

    /// The highest epoch among the ended links that this host has had a Site for.
    pub fn unlinked_epoch(&self) -> u64 {
        let own = self.own_link.iter().flat_map(|link| link.unlinked.values());
        own.chain(self.ignored.values()).copied().max().unwrap_or_default()
    }

    /// The topics in which the settings of a server differ from the own ones. Reports are compared, because commands and
    /// host-only servers have other settings than their site.
    pub fn differences<'a>(&'a self, peer: &'a Peer) -> impl Iterator<Item = &'a str> {
        let own = self.own_header().filter(|_| peer.link.role == SiteRole::Server);
        own.zip(peer.header()).into_iter().flat_map(|(own, other)| {
            own.settings.iter().filter_map(|(topic, digest)| (other.settings.get(topic)? != digest).then_some(&**topic))
        })
    }

    /// What a restart needs; `None` without a link.
    pub fn to_save(&self) -> Option<SavedRoster> {
        let own = (self.name().clone(), self.own_link.clone()?);
        let links = self.peers.iter().map(|(name, peer)| (name.clone(), peer.link.clone())).chain([own]).collect();
        let contacts = self.peers.iter().map(|(name, peer)| (name.clone(), peer.contact)).collect();
        Some(SavedRoster { name: self.name().clone(), links, contacts })
    }

    /// The highest term in any server's Site or report, with its coordinator.
    pub fn highest_term(&self) -> Option<(u64, &SiteName)> {
        let own = self.own_link().filter(|_| self.is_server()).map(|link| (link.coordinator_term, self.name()));
        let linked = self.servers().map(|(name, peer)| (peer.link.coordinator_term, name)).chain(own);
        let headers = self.servers().filter_map(|(_, peer)| peer.header()).chain(self.own_header());
        let reported = headers.filter_map(|header| header.coordinator.as_ref()).map(|(term, name)| (*term, name));
        linked.chain(reported).filter(|(term, _)| *term > 0).max()
    }

    pub(crate) fn set_links(&mut self, mut links: Links) {
        (self.is_known, self.own_link) = (true, links.remove(self.name()));
        self.ignored.clear();
        if !self.is_linked() {
            self.unlinked.clear();
        }
        let mut before = std::mem::take(&mut self.peers);
        for (name, link) in links.into_iter().filter(|_| self.own_link.is_some()) {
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

    /// Removes and returns the peers that were unlinked while this host was lost, or after its backup was taken.
    pub(crate) fn remove_unlinked(&mut self) -> Vec<SiteName> {
        // An interrupted command leaves its note beside the Site.
        let own = self.own_link.iter().flat_map(|link| &link.unlinked);
        let own = own.filter(|(site, epoch)| self.peers.get(*site).is_none_or(|peer| peer.link.epoch != **epoch));
        let headers = self.servers().filter_map(|(_, peer)| peer.header()).chain(self.own_header());
        let stated = headers.flat_map(|header| &header.unlinked).chain(own);
        let news = stated.filter(|(site, epoch)| self.unlinked.get(*site) < Some(*epoch));
        let mut news: Vec<_> = news.map(|(site, epoch)| (site.clone(), *epoch)).collect();
        news.sort();
        self.unlinked.extend(news);
        let ended = self.peers.extract_if(.., |site, peer| self.unlinked.get(site) >= Some(&peer.link.epoch));
        let ended: Vec<_> = ended.map(|(site, peer)| (site, peer.link.epoch)).collect();
        self.ignored.extend(ended.clone());
        ended.into_iter().map(|(site, _)| site).collect()
    }

    /// Whether the site has `site.join`, which commands and host-only servers know only from its report.
    pub(crate) fn has_joined(&self) -> bool {
        self.options.join || self.own_header().is_some_and(|header| header.name_servers.has_joined)
    }

    pub(crate) fn own_header(&self) -> Option<&SiteHeader> {
        self.own_report()?.site.as_ref()
    }
}

fn is_of(link: &Link, report: &SiteReport) -> bool {
    report.site.as_ref().is_some_and(|header| header.epoch == link.epoch)
}
