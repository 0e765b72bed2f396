//! Turns the reports and heartbeats in the API servers of all server sites into one view of each other site.
//!
//! ```text
//!   server A: copies and Leases ─┐                 ┌─ the newest acceptable report (copies.rs)
//!   server B: copies and Leases ─┴─► per author ───┴─ heard, leaderless or silent (liveness.rs)
//! ```

mod copies;
mod liveness;
mod own;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use mcdns_model::{
    Timestamp,
    report::SiteReport,
    site::{Links, SiteName},
};
use mcdns_report::{Objects, Version};

use crate::SiteEvent;
use copies::Copies;
use liveness::{Liveness, Moment};
use own::OwnReport;
pub use own::Seen;

/// The time between two renewals of a site's Lease by one replica.
pub const HEARTBEAT_PERIOD: Duration = Duration::from_secs(10);
/// The time without a renewal after which a site is silent.
pub const SILENCE: Duration = Duration::from_secs(30);
/// A replica that sees no renewal for this long, not even its own, must assume that its watches are cut off.
pub const ISOLATION: Duration = Duration::from_secs(15);

/// The contents of a site's Lease at one server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Heartbeat {
    /// The epoch of the link.
    pub epoch: u64,
    /// When a replica last renewed it, by that replica's clock.
    pub renewed: Timestamp,
    /// The sequence number that a leader last confirmed as current, and when.
    pub reported: Option<(u64, Timestamp)>,
    /// When the API server stored it, by that server's clock.
    pub stored: Option<Timestamp>,
    /// What the site has of that server's report.
    pub seen: Seen,
}

/// What one replica has read of the other sites. `elapsed` is always from a monotonic clock.
#[derive(Debug, Default)]
pub struct Collector {
    /// The name and epoch of the own site, if it is linked.
    own: Option<(SiteName, u64)>,
    own_report: OwnReport,
    /// The copies from the state directory, until the links are known.
    saved: BTreeMap<SiteName, Objects>,
    authors: BTreeMap<SiteName, (Copies, Liveness)>,
    /// The last heartbeat by server and author, including the own site.
    heartbeats: BTreeMap<(SiteName, SiteName), Heartbeat>,
    /// When any of them last changed.
    changed_at: Option<Duration>,
}

impl Collector {
    /// Continues from the saved reports of other sites.
    pub fn new(saved: BTreeMap<SiteName, Objects>) -> Self {
        Self { saved, ..Self::default() }
    }

    /// Sets which sites exist. The copies and heartbeats of a new or relinked site must be set afterwards.
    pub fn set_links(&mut self, own: &str, links: &Links) {
        self.own = links.get_key_value(own).map(|(name, link)| (name.clone(), link.epoch));
        let (mut before, mut saved) = (std::mem::take(&mut self.authors), std::mem::take(&mut self.saved));
        for (name, link) in links.iter().filter(|(name, _)| ***name != *own && links.contains_key(own)) {
            let known = before.remove(name).filter(|(copies, _)| copies.epoch() == link.epoch);
            let new = || (Copies::new(name, link, saved.remove(name).unwrap_or_default()), Liveness::default());
            let mut author = known.unwrap_or_else(new);
            author.0.set_link(link, links);
            self.authors.insert(name.clone(), author);
        }
        self.heartbeats.retain(|(server, author), _| links.contains_key(server) && links.contains_key(author));
    }

    /// Sets the objects that `server` has of an author's report, whose index has this `name` there.
    pub fn set_copy(&mut self, server: &SiteName, author: &SiteName, objects: &Objects, name: &str) {
        if let Some((copies, _)) = self.authors.get_mut(author) {
            copies.set(server, objects, name);
        }
    }

    /// Notes a version of the own report from the host or the state directory.
    pub fn note_own_report(&mut self, report: &SiteReport) {
        self.own_report.note(report);
    }

    /// Takes what another server has of the own report when it is first reached. Returns the event for the runtime.
    pub fn set_own_copy(&mut self, server: &SiteName, copy: Option<Arc<SiteReport>>) -> Option<SiteEvent> {
        self.own_report.read_at.insert(server.clone());
        let (own, epoch) = self.own.clone()?;
        let report = copy.filter(|copy| copy.site.as_ref().is_some_and(|header| header.epoch == epoch))?;
        self.own_report.note(&report);
        Some(SiteEvent::Report(own, Version { report, objects: Vec::new() }))
    }

    /// Returns a running server that may have later entries of the own site than this replica has read since its start.
    /// Call it once the host and the servers have been tried, after a poll.
    pub fn server_ahead(&mut self) -> Option<SiteName> {
        let own = self.own.as_ref().filter(|_| !self.own_report.is_confirmed).map(|(name, _)| name);
        let ahead = self.authors.iter().find(|(name, (copies, liveness))| {
            let heartbeat = own.and_then(|own| self.heartbeats.get(&(own.clone(), SiteName::clone(name))));
            heartbeat.is_some_and(|one| one.epoch == copies.epoch() && self.own_report.may_lag(name, one.seen))
                && copies.is_of_server()
                && !liveness.is_silent()
        });
        self.own_report.is_confirmed = ahead.is_none();
        ahead.map(|(name, _)| name.clone())
    }

    /// Sets the Lease that `server` has of an author, who may be the own site.
    pub fn set_heartbeat(
        &mut self,
        server: &SiteName,
        author: &SiteName,
        heartbeat: Heartbeat,
        now: Timestamp,
        elapsed: Duration,
    ) {
        let moment = Moment::new(now, elapsed);
        if self.heartbeats.insert((server.clone(), author.clone()), heartbeat) != Some(heartbeat) {
            if self.is_isolated(elapsed) {
                self.authors.values_mut().for_each(|(_, liveness)| liveness.extend(moment));
            }
            self.changed_at = Some(elapsed);
        }
        if let Some((_, liveness)) = self.authors.get_mut(author).filter(|one| one.0.epoch() == heartbeat.epoch) {
            liveness.observe(server, heartbeat, moment);
        }
    }

    /// Returns what has changed. Call it after any input, and once a second.
    pub fn poll(&mut self, now: Timestamp, elapsed: Duration) -> Vec<SiteEvent> {
        let (mut events, is_isolated) = (Vec::new(), self.is_isolated(elapsed));
        for (name, (copies, liveness)) in &mut self.authors {
            copies.choose(&mut events);
            if !is_isolated && let Some(contact) = liveness.update(copies.sequence(), Moment::new(now, elapsed)) {
                events.push(SiteEvent::Contact(name.clone(), contact));
            }
        }
        events
    }

    /// Notes that the status of a Site calls it ready. Its Lease may then look old only because of a wrong clock or an
    /// outage of the API server, so a new replica waits for one renewal before it disagrees.
    pub fn vouch_for(&mut self, author: &str) {
        if let Some((_, liveness)) = self.authors.get_mut(author) {
            liveness.is_vouched_for = true;
        }
    }

    /// Whether such a wait goes on after the last poll.
    pub fn is_in_doubt(&self, elapsed: Duration) -> bool {
        self.authors.values().any(|(_, liveness)| liveness.is_in_doubt(elapsed))
    }

    fn is_isolated(&self, elapsed: Duration) -> bool {
        self.changed_at.is_none_or(|at| elapsed > at + ISOLATION)
    }
}
