//! Combines what a replica reads from the API servers of all server sites.
//!
//! Each site writes its *report*, the data that it shares, and its heartbeat Lease to every server, so a replica sees
//! several copies of both. For each author, [`Collector`] decides which report to use and whether the site is running.
//!
//! ```text
//!   server A: copies and Leases ─┐                 ┌─ the newest acceptable report (copies.rs)
//!   server B: copies and Leases ─┴─► per author ───┴─ heard, leaderless or silent (liveness.rs)
//! ```

mod copies;
mod liveness;
mod own_report;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use mcdns_model::{
    Timestamp,
    collections::SortedMap,
    report::SiteReport,
    site::{Contact, Links, SiteName},
};

use crate::{
    SiteEvent,
    report::{Objects, Version},
};
use copies::ReportCopies;
use liveness::{Clocks, Liveness};
use own_report::OwnReport;
pub use own_report::ReceivedVersion;

/// The interval at which each replica renews its site's heartbeat Lease.
pub const HEARTBEAT_PERIOD: Duration = Duration::from_secs(10);
/// A replica that sees no renewal for this long, not even its own, must assume that its watches are cut off.
pub const ISOLATION: Duration = Duration::from_secs(15);

/// The contents of a site's heartbeat Lease at one server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Heartbeat {
    /// The site's epoch, a number that increases when it is linked anew.
    pub epoch: u64,
    /// When a replica last renewed it, by that replica's clock.
    pub renewed: Timestamp,
    /// The sequence number that a leader last confirmed as current, and when.
    pub reported: Option<(u64, Timestamp)>,
    /// When the API server stored it, by that server's clock.
    pub stored: Option<Timestamp>,
    /// The version of that server's report that the site has received, if any.
    pub seen: Option<ReceivedVersion>,
}

/// The reports and heartbeats that one replica has read. Every argument `elapsed` comes from a monotonic clock.
#[derive(Debug, Default)]
pub struct Collector {
    /// The name and epoch of this site, if it is linked.
    own: Option<(SiteName, u64)>,
    own_report: OwnReport,
    /// The heartbeats of this site, which any of its replicas may have written.
    own_liveness: Liveness,
    /// The last [`SiteEvent::Running`].
    is_running: bool,
    /// The copies from the state directory, until the links are known.
    saved: SortedMap<SiteName, Objects>,
    authors: SortedMap<SiteName, (ReportCopies, Liveness)>,
    /// The last heartbeat by server and author, including those of this site.
    heartbeats: SortedMap<(SiteName, SiteName), Heartbeat>,
    /// When any heartbeat last changed.
    changed_at: Option<Duration>,
}

impl Collector {
    /// Starts with the reports of other sites from the state directory.
    pub fn new(saved: SortedMap<SiteName, Objects>) -> Self {
        Self { saved, ..Self::default() }
    }

    /// Sets which sites exist. The copies and heartbeats of a new or relinked site must be set afterwards.
    pub fn set_links(&mut self, own: &str, links: &Links) {
        self.own = links.get_key_value(own).map(|(name, link)| (name.clone(), link.epoch));
        let mut before = std::mem::take(&mut self.authors);
        let mut saved = std::mem::take(&mut self.saved);
        for (name, link) in links.iter().filter(|(name, _)| ***name != *own && links.contains_key(own)) {
            let known = before.remove(name).filter(|(copies, _)| copies.epoch() == link.epoch);
            let new = || (ReportCopies::new(name, link, saved.remove(name).unwrap_or_default()), Liveness::default());
            let mut author = known.unwrap_or_else(new);
            author.0.set_link(link, links);
            self.authors.insert(name.clone(), author);
        }
        self.heartbeats.retain(|(server, author), _| links.contains_key(server) && links.contains_key(author));
    }

    /// Records the copy of an author's report at `server`. `name` is the name of the SiteReport object there that lists
    /// the other objects of the copy.
    pub fn set_copy(&mut self, server: &SiteName, author: &SiteName, objects: &Objects, name: &str) {
        if let Some((copies, _)) = self.authors.get_mut(author) {
            copies.set(server, objects, name);
        }
    }

    /// Records a version of this site's report from the host or the state directory.
    pub fn note_own_report(&mut self, report: &SiteReport) {
        self.own_report.observe(report);
    }

    /// Records another server's copy of this site's report, on first contact. Returns the event for the runtime, if the
    /// copy belongs to the current link.
    pub fn set_own_copy(&mut self, server: &SiteName, copy: Option<Arc<SiteReport>>) -> Option<SiteEvent> {
        self.own_report.servers_read.insert(server.clone());
        let (own, epoch) = self.own.clone()?;
        let report = copy.filter(|copy| copy.site.as_ref().is_some_and(|header| header.epoch == epoch))?;
        self.own_report.observe(&report);
        Some(SiteEvent::Report(own, Version { report, objects: Vec::new() }))
    }

    /// Returns a running server that may have newer data in its copy of this site's report than this replica has read.
    /// Call it after [`Collector::poll`], once the host and all servers have been tried.
    pub fn server_ahead(&mut self) -> Option<SiteName> {
        let own = if self.own_report.is_confirmed { None } else { self.own.as_ref().map(|(name, _)| name) };
        let ahead = self.authors.iter().find(|(name, (copies, liveness))| {
            let heartbeat = own.and_then(|own| self.heartbeats.get(&(own.clone(), SiteName::clone(name))));
            let seen =
                heartbeat.filter(|heartbeat| heartbeat.epoch == copies.epoch()).and_then(|heartbeat| heartbeat.seen);
            seen.is_some_and(|seen| self.own_report.may_be_behind(name, seen))
                && copies.author_is_server()
                && !liveness.is_silent()
        });
        self.own_report.is_confirmed = ahead.is_none();
        ahead.map(|(name, _)| name.clone())
    }

    /// Records the heartbeat Lease of an author at `server`. The author may be this site.
    pub fn set_heartbeat(
        &mut self,
        server: &SiteName,
        author: &SiteName,
        heartbeat: Heartbeat,
        now: Timestamp,
        elapsed: Duration,
    ) {
        let moment = Clocks::new(now, elapsed);
        if self.heartbeats.insert((server.clone(), author.clone()), heartbeat) != Some(heartbeat) {
            if self.is_isolated(elapsed) {
                self.authors.values_mut().for_each(|(_, liveness)| liveness.restart_timeouts(moment));
            }
            self.changed_at = Some(elapsed);
        }
        if let Some((_, liveness)) = self.authors.get_mut(author).filter(|author| author.0.epoch() == heartbeat.epoch) {
            liveness.observe(server, heartbeat, moment);
        }
        if self.own.as_ref().is_some_and(|(name, epoch)| name == author && *epoch == heartbeat.epoch) {
            self.own_liveness.observe(server, heartbeat, moment);
        }
    }

    /// Returns what has changed. Call it after any input, and once a second.
    pub fn poll(&mut self, now: Timestamp, elapsed: Duration) -> Vec<SiteEvent> {
        let mut events = Vec::new();
        let is_isolated = self.is_isolated(elapsed);
        for (name, (copies, liveness)) in &mut self.authors {
            copies.select_newest(&mut events);
            if !is_isolated && let Some(contact) = liveness.update(copies.sequence(), Clocks::new(now, elapsed)) {
                events.push(SiteEvent::Contact(name.clone(), contact));
            }
            // Isolation is no obstacle here: the event has an effect only if a member's check confirms the outage.
            if liveness.update_overdue(Clocks::new(now, elapsed)) {
                events.push(SiteEvent::Overdue(name.clone(), liveness.overdue_since));
            }
        }
        let own_contact = self.own_liveness.update(Some(self.own_report.sequence), Clocks::new(now, elapsed));
        let is_running = own_contact.map_or(self.is_running, |contact| contact == Contact::Heard);
        if std::mem::replace(&mut self.is_running, is_running) != is_running {
            events.push(SiteEvent::Running(is_running));
        }
        events
    }

    /// Records that a Site object has the status Ready. Its Lease may look expired merely because of a wrong clock or
    /// an API server outage, so a new replica waits for one renewal before it declares the site silent.
    pub fn note_ready_status(&mut self, author: &str) {
        if let Some((_, liveness)) = self.authors.get_mut(author) {
            liveness.has_ready_status = true;
        }
    }

    /// Whether the last poll left any site undecided; see [`Collector::note_ready_status`].
    pub fn awaits_renewal(&self, elapsed: Duration) -> bool {
        self.authors.values().any(|(_, liveness)| liveness.awaits_renewal(elapsed))
    }

    /// Whether no heartbeat has changed for [`ISOLATION`]. This replica's own watches have then probably failed, so it
    /// declares no site silent.
    fn is_isolated(&self, elapsed: Duration) -> bool {
        self.changed_at.is_none_or(|at| elapsed > at + ISOLATION)
    }
}
