//! Gives the engine the clusters and entries of other sites.
//!
//! | File | Job |
//! |---|---|
//! | `admission.rs` | what an agent may report |
//! | `entries.rs` | the entries of one site that are in effect, and the deletion guard |
//! | `witnesses.rs` | whether a missing entry was deleted or lost |
//! | `removals.rs` | the same for configuration objects |
//! | `readers.rs` | whose reading of a cluster counts |
//! | `registries.rs` | which sites read the same Nacos |
//! | `claims.rs` | the age of the claims of agents |
//! | `servers.rs` | the name servers of all sites |

mod admission;
mod claims;
mod entries;
mod readers;
mod registries;
mod removals;
mod servers;
mod witnesses;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use mcdns_engine::{Engine, OwnReading, Remote, RemoteEntry, Update};
use mcdns_model::{
    ClusterName, ObjectKey, ResourceKind, Scope, Timestamp,
    check::{Diagnostic, Reason},
    report::{Entry, ListId, ListState},
    site::{
        SiteName, SiteRole,
        facts::{Key, Registry, Statement},
    },
};

pub use self::{admission::admit, servers::name_servers};
use self::{claims::Claims, entries::Entries, removals::Removals};
use crate::{Roster, digests::stable_hash};

/// What this server has taken from the reports of other sites.
#[derive(Debug, Default)]
pub struct Facts {
    sites: BTreeMap<SiteName, Entries>,
    claims: Claims,
    pub(crate) removals: Removals,
    /// The checksums of the holds that were released or have ended at any server.
    released: BTreeSet<String>,
    /// Changed statements about the losses of reports, by author, until [`Facts::resolve`] picks this site's.
    incoming: Vec<(SiteName, Key, Option<Statement>)>,
    /// The other site whose reading of each cluster counts.
    readers: BTreeMap<ClusterName, SiteName>,
    host_lists: HostLists,
    /// The own clusters and addresses that the last result was based on.
    own: (BTreeMap<ClusterName, OwnReading>, Vec<IpAddr>),
    findings: Vec<Diagnostic>,
    changed: BTreeSet<Key>,
    /// Whether the site is linked as a server.
    is_server: bool,
    is_dirty: bool,
}

/// The current lists of the hosts, such as Karmada's bindings.
#[derive(Debug, Default, PartialEq, Eq)]
struct HostLists {
    sites: BTreeSet<(ResourceKind, SiteName)>,
    /// The clusters of the servers among those sites. A stale list has no say in them.
    clusters: BTreeSet<(ResourceKind, ClusterName)>,
    /// The stale registries of each site that give way to those of such a server.
    displaced: BTreeMap<SiteName, Vec<Registry>>,
}

impl Facts {
    /// Notes a changed statement in the report of a server, which may be this site.
    pub fn receive(&mut self, site: &SiteName, key: &Key, statement: Option<&Statement>) {
        self.is_dirty = true;
        match key {
            Key::Claim(agent, record) => {
                let seen = if let Some(Statement::FirstSeen(seen)) = statement { Some(*seen) } else { None };
                self.claims.receive(site, agent, record, seen);
            }
            Key::Held(..) | Key::Forgotten(..) => self.incoming.push((site.clone(), key.clone(), statement.cloned())),
            Key::Released(checksum) => self.release(checksum),
            Key::Lost(_) | Key::Removals | Key::Holds | Key::Settling => {}
        }
    }

    /// Brings the engine up to date with the roster. That takes effect with the engine's next step.
    pub fn resolve(&mut self, roster: &Roster, engine: &mut Engine, now: Timestamp) {
        self.is_dirty = false;
        self.removals.resolve(roster, engine);
        let is_server = roster.is_server();
        if !std::mem::replace(&mut self.is_server, is_server) && !is_server {
            return;
        }
        let mut keys = self.follow_reports(roster, engine, now);
        self.own = (engine.own_readings(), engine.options().advertise.clone());
        let (mut remote, findings) = readers::choose(roster, &self.own.0, &self.sites);
        let readers: BTreeMap<_, _> =
            remote.clusters.iter().map(|(name, one)| (name.clone(), one.site.clone())).collect();
        for (cluster, site) in self.readers.iter().chain(&readers) {
            if let Some(entries) = self.sites.get(site).filter(|_| self.readers.get(cluster) != readers.get(cluster)) {
                keys.extend(entries.keys_in(Scope::Member(cluster.clone())).cloned());
            }
        }
        let host_lists = self.current_host_lists(roster, engine);
        if host_lists != self.host_lists {
            keys.extend(self.sites.values().flat_map(|entries| entries.keys_in(Scope::Host)).cloned());
        }
        (self.readers, self.host_lists, self.findings) = (readers, host_lists, findings);
        if is_server {
            self.findings.extend(registries::findings(roster));
            self.complete(roster, engine, &mut remote);
        }
        let entries = keys.into_iter().filter(|key| key.kind != ResourceKind::Cluster);
        engine.set_remote(remote, entries.map(|key| (key.clone(), self.entries_of(&key))));
    }

    /// The other site whose reading of a cluster counts.
    pub(crate) fn reader(&self, cluster: &str) -> Option<&SiteName> {
        self.readers.get(cluster)
    }

    /// Notes whether a step of the engine makes [`Facts::resolve`] due.
    pub fn review(&mut self, roster: &Roster, engine: &Engine, update: &Update) {
        if roster.is_server() {
            self.removals.review(engine, update);
        }
        let checksums = self.sites.values().filter_map(Entries::checksum);
        let released: Vec<String> = checksums.filter(|one| engine.is_released(one)).map(str::to_owned).collect();
        for checksum in &released {
            self.release(checksum);
        }
        if update.all_records && self.is_server {
            self.is_dirty |= self.own.1 != engine.options().advertise || self.own.0 != engine.own_readings();
        }
    }

    /// Whether [`Facts::resolve`] may have a new result without a change of the roster.
    pub fn is_due(&self, now: Timestamp) -> bool {
        self.is_dirty || self.removals.is_due || self.next_deadline().is_some_and(|at| at <= now)
    }

    /// When the rest of a hold is removed.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.sites.values().filter_map(Entries::deadline).min()
    }

    /// Takes the keys of the own statements that may have changed.
    pub fn take_changed(&mut self) -> BTreeSet<Key> {
        self.changed.append(&mut self.removals.changed);
        std::mem::take(&mut self.changed)
    }

    /// Returns the keys that may have an own statement.
    pub fn keys(&self) -> impl Iterator<Item = Key> {
        let held = self
            .sites
            .iter()
            .flat_map(|(site, entries)| entries.held_keys().map(move |key| Key::Held(site.clone(), key.clone())));
        held.chain(self.sites.iter().flat_map(|(site, entries)| forgotten_keys(site, entries)))
            .chain([Key::Removals, Key::Holds, Key::Settling])
            .chain(self.claims.keys())
            .chain(self.released.iter().cloned().map(Key::Released))
    }

    /// Returns an own statement.
    pub fn statement(&self, key: &Key) -> Option<Statement> {
        match key {
            Key::Claim(agent, record) => {
                let is_unread = !self.sites.get(agent)?.has_report();
                self.claims.first_seen(agent, record, is_unread).map(Statement::FirstSeen)
            }
            Key::Held(site, key) => self.sites.get(site)?.statement(key),
            Key::Released(checksum) => self.released.contains(checksum).then_some(Statement::Released),
            Key::Lost(_) => None,
            Key::Forgotten(site, part) => self.sites.get(site)?.forgotten.get(part).cloned(),
            Key::Removals => self.removals.removals(),
            Key::Holds => self.removals.holds(),
            Key::Settling => self.removals.settling(),
        }
    }

    /// Returns the findings about clusters that sites name inconsistently, and about holds.
    pub fn findings(&self) -> Vec<Diagnostic> {
        let holds = self.sites.iter().filter_map(|(site, entries)| {
            let hold = entries.hold(site)?;
            let help = format!("if that is intended, at any server site: mcdns release {}", hold.checksum);
            Some(Diagnostic::new(Reason::ReportLossHeld, hold.message).about(format!("Site {site}")).help(help))
        });
        self.findings.iter().cloned().chain(holds).collect()
    }

    fn release(&mut self, checksum: &str) {
        if self.released.insert(checksum.to_owned()) {
            self.changed.insert(Key::Released(checksum.to_owned()));
            self.is_dirty = true;
        }
    }

    /// Applies the reports in the roster, and returns the keys of the entries that have changed.
    fn follow_reports(&mut self, roster: &Roster, engine: &Engine, now: Timestamp) -> BTreeSet<ObjectKey> {
        for (site, peer) in roster.peers() {
            self.sites.entry(site.clone()).or_insert_with(|| Entries::new(&peer.link));
        }
        for (author, key, statement) in self.incoming.drain(..) {
            let (Key::Held(site, _) | Key::Forgotten(site, _)) = &key else { continue };
            let Some(entries) = self.sites.get_mut(site) else { continue };
            entries.has_new_witness |= matches!(key, Key::Forgotten(..));
            match (&key, statement) {
                // A server that was away may hold more than the others, so they do not take over its hold.
                _ if author != *roster.name() => {}
                (Key::Held(_, entry), statement) => entries.receive(entry.clone(), statement, now),
                (Key::Forgotten(_, part), Some(statement)) => {
                    entries.forgotten.entry(*part).or_insert(statement);
                    self.changed.insert(key);
                }
                _ => {}
            }
        }
        let mut keys = BTreeSet::new();
        self.sites.retain(|site, entries| {
            let (peer, had_report) = (roster.peers().get(site).filter(|_| self.is_server), entries.has_report());
            let changes = entries.follow(site, roster, engine, &self.released, now);
            self.changed.extend(forgotten_keys(site, entries).filter(|_| changes.forgotten));
            // A server that was away must not begin a hold that has ended by itself.
            if let Some(ended) = changes.ended.filter(|_| entries.checksum().is_none()) {
                self.changed.insert(Key::Released(ended.clone()));
                self.released.insert(ended);
            }
            self.changed.extend(changes.held.into_iter().map(|key| Key::Held(site.clone(), key)));
            for (key, before) in changes.entries {
                let after = entries.get(&key).filter(|_| entries.is_agent());
                self.claims.replace(site, &key, before.as_ref(), after, now);
                keys.insert(key);
            }
            if peer.is_none() || had_report != entries.has_report() {
                self.claims.touch_all(site);
            }
            peer.is_some()
        });
        self.claims.take_changes(&mut keys, &mut self.changed);
        keys
    }

    /// Adds the unknown lists, the name servers and the holds.
    fn complete(&self, roster: &Roster, engine: &Engine, remote: &mut Remote) {
        remote.unknown.extend(roster.missing_links().next().map(|_| ListId::OTHER_SITES));
        remote.unknown.extend(roster.unreported().next().map(|_| ListId::OTHER_SITES));
        for (site, entries) in &self.sites {
            let counts = |list: &&ListId| match &list.scope {
                Scope::Member(cluster) => self.readers.get(cluster) == Some(site),
                // No cordon could end the effect of such a list.
                Scope::Host | Scope::World => !entries.is_agent(),
            };
            remote.unknown.extend(entries.unknown_lists().filter(counts).cloned());
            remote.holds.extend(entries.hold(site));
        }
        remote.displaced_registries = self.host_lists.displaced.get(roster.name()).cloned().unwrap_or_default();
        remote.servers = servers::of_all_sites(roster, engine);
    }

    fn current_host_lists(&self, roster: &Roster, engine: &Engine) -> HostLists {
        let mut lists = HostLists::default();
        let own = engine.own_lists().iter().take_while(|(list, _)| list.scope == Scope::Host);
        for (list, _) in own.filter(|(_, state)| **state == ListState::Current) {
            lists.sites.insert((list.kind, roster.name().clone()));
            lists.clusters.extend(self.own.0.keys().map(|cluster| (list.kind, cluster.clone())));
        }
        for (site, peer) in roster.peers().iter().filter(|(_, peer)| readers::is_followed(peer)) {
            let Some(report) = &peer.report else { continue };
            let of_host = report.lists().take_while(|(list, _)| list.scope == Scope::Host);
            for (list, _) in of_host.filter(|(_, state)| *state == ListState::Current) {
                lists.sites.insert((list.kind, site.clone()));
                let clusters = report.clusters().filter(|_| peer.link.role == SiteRole::Server);
                lists.clusters.extend(clusters.map(|(cluster, _)| (list.kind, cluster.clone())));
            }
        }
        lists.displaced =
            registries::displaced(roster, |site| lists.sites.contains(&(ResourceKind::NacosService, site.clone())));
        lists
    }

    /// Returns the entries that count for a key: that of its cluster's reader, or for an object in a host, all.
    fn entries_of(&self, key: &ObjectKey) -> Vec<RemoteEntry> {
        let of_site = |(site, entries): (&SiteName, &Entries)| {
            if self.host_lists.displaced.get(site).is_some_and(|all| all.iter().any(|one| one.contains(key))) {
                return None;
            }
            let mut entry = Arc::clone(entries.get(key)?);
            let is_stale = key.scope == Scope::Host && !self.host_lists.sites.contains(&(key.kind, site.clone()));
            if is_stale && let Entry::Exporter(exporter) = Arc::make_mut(&mut entry) {
                let covered = &self.host_lists.clusters;
                exporter.exports.retain(|(_, export)| !covered.contains(&(key.kind, export.cluster.clone())));
            }
            let ages = if entries.is_agent() { self.claims.ages(site, &entry) } else { Vec::new() };
            Some(RemoteEntry { site: site.clone(), entry, ages, is_stale })
        };
        let Scope::Member(cluster) = &key.scope else { return self.sites.iter().filter_map(of_site).collect() };
        let reader = self.readers.get(cluster).and_then(|site| self.sites.get_key_value(site));
        reader.and_then(of_site).into_iter().collect()
    }
}

fn forgotten_keys(site: &SiteName, entries: &Entries) -> impl Iterator<Item = Key> {
    entries.forgotten.keys().map(|part| Key::Forgotten(site.clone(), *part))
}

/// Shortens a key or a UID for a list in a report.
fn hash(value: &impl serde::Serialize) -> u32 {
    stable_hash(&serde_json::to_vec(value).unwrap_or_default())
}
