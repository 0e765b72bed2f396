//! Selects the clusters and objects that the engine takes from the reports of other sites.
//!
//! A site's report has one *entry* for each of its clusters, and for each object there that affects names. It says for
//! each *list*, all objects of one kind in one cluster, whether it is current, stale or unread. Servers also add
//! *statements*, keyed values with their own decisions, such as the entries whose deletion they hold.
//!
//! Several sites may read the same cluster, and a report may be stale or may have lost entries. This module selects one
//! site for each cluster, guards against mass deletions, and tells the engine which lists are unknown.
//!
//! | File | Decides |
//! |---|---|
//! | `admission.rs` | whether an agent's report is within its limits |
//! | `entries.rs` | which entries of one site are in effect or held |
//! | `loss_evidence.rs` | whether a missing entry was deleted or lost |
//! | `own_losses.rs` | whether another server holds entries that this site has forgotten |
//! | `config_deletions.rs` | whether a missing configuration object was deleted or lost |
//! | `cluster_selection.rs` | which site's data is used for each cluster |
//! | `registries.rs` | which sites read the same Nacos group |
//! | `claim_ages.rs` | how old an agent's claim to a name is |
//! | `name_servers.rs` | the addresses of `ns1` and of each `ns-SITE` |

mod admission;
mod claim_ages;
mod cluster_selection;
mod config_deletions;
mod entries;
pub(crate) mod host_targets;
mod loss_evidence;
mod name_servers;
mod own_losses;
mod registries;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use mcdns_engine::{Engine, OwnReading, PeerInputs, Remote, RemoteChanges, RemoteEntry, Update};
use mcdns_model::{
    ClusterName, ObjectKey, ResourceKind, Scope, Timestamp,
    check::{Finding, Reason},
    collections::{SortedMap, SortedSet},
    command, help,
    hold::{for_namespace, only_namespace},
    holders::NameMemory,
    report::{Entry, ListId, ListState, UnknownList},
    site::{
        SiteName, SiteRole,
        facts::{Key, Registry, Statement},
    },
};

pub(crate) use self::admission::near_limit;
pub use self::{admission::admit, name_servers::own_name_servers};
use self::{claim_ages::ClaimAges, config_deletions::ConfigDeletions, entries::SiteEntries};
use crate::{Roster, digests::stable_hash};

/// The clusters and entries that this server has from the reports of other sites.
#[derive(Debug, Default)]
pub struct Facts {
    sites: SortedMap<SiteName, SiteEntries>,
    claims: ClaimAges,
    pub(crate) config_deletions: ConfigDeletions,
    /// The checksums of the holds that were released or have ended at any server.
    released: BTreeSet<String>,
    /// Changed statements about held entries, and about the entries that a site had before it was rebuilt, with their
    /// authors, for the next [`Facts::resolve`].
    incoming: Vec<(SiteName, Key, Option<Statement>)>,
    /// The selected site for each cluster whose data comes from another site.
    selected_sites: SortedMap<ClusterName, SiteName>,
    host_lists: HostLists,
    /// This site's clusters at the last [`Facts::resolve`], to detect a change.
    own_readings: BTreeMap<ClusterName, OwnReading>,
    /// This site's name server addresses at the last [`Facts::resolve`].
    own_addresses: Vec<IpAddr>,
    /// See [`Facts::holding_server`].
    holding_server: Option<SiteName>,
    findings: Vec<Finding>,
    changed: SortedSet<Key>,
    /// Whether the site is linked as a server.
    is_server: bool,
    is_dirty: bool,
}

/// Which sites have current data of the kinds that belong to no member, such as Karmada bindings and Nacos services.
#[derive(Debug, Default, PartialEq, Eq)]
struct HostLists {
    /// Each kind, with each site whose list of it is current.
    sites: SortedSet<(ResourceKind, SiteName)>,
    /// The clusters of the servers among those sites. The addresses that another site's stale list gives for these
    /// clusters are ignored.
    clusters: SortedSet<(ResourceKind, ClusterName)>,
    /// The stale Nacos groups of each site that are ignored because a server has current data for them.
    displaced: SortedMap<SiteName, Vec<Registry>>,
}

impl Facts {
    /// Records a changed statement in the report of a server, which may be this site.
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

    /// Applies the newest reports, and adds the resulting clusters, entries and deletions to `changes`.
    pub(crate) fn resolve(&mut self, roster: &Roster, engine: &Engine, now: Timestamp, changes: &mut PeerInputs) {
        self.is_dirty = false;
        self.config_deletions.resolve(roster, engine, changes);
        let is_server = roster.is_server();
        if !std::mem::replace(&mut self.is_server, is_server) && !is_server {
            return;
        }
        let mut keys = self.apply_reports(roster, engine, changes, now);
        self.own_readings = engine.facts().own_readings();
        self.own_addresses.clone_from(&engine.facts().options().advertise);
        let (mut remote, findings) = cluster_selection::select_clusters(roster, &self.own_readings, &self.sites);
        let selected_sites: SortedMap<_, _> =
            remote.clusters.iter().map(|(name, cluster)| (name.clone(), cluster.site.clone())).collect();
        for (cluster, site) in self.selected_sites.iter().chain(&selected_sites) {
            let has_changed_site = self.selected_sites.get(cluster) != selected_sites.get(cluster);
            if has_changed_site && let Some(entries) = self.sites.get(site) {
                keys.extend(entries.keys_in(Scope::Member(cluster.clone())).cloned());
            }
        }
        let host_lists = self.current_host_lists(roster, engine);
        if host_lists != self.host_lists {
            keys.extend(self.sites.values().flat_map(|entries| entries.keys_in(Scope::Host)).cloned());
        }
        self.selected_sites = selected_sites;
        self.host_lists = host_lists;
        self.findings = findings;
        self.holding_server = own_losses::holding_server(roster, &self.released).cloned();
        if is_server {
            self.findings.extend(registries::findings(roster));
            self.add_site_state(roster, engine, &mut remote);
        }
        let entries = keys.into_iter().filter(|key| key.kind != ResourceKind::Cluster);
        let entries = entries.map(|key| (key.clone(), self.entries_of(&key))).collect();
        changes.remote = Some(RemoteChanges { state: remote, entries });
    }

    /// Returns a server that may keep entries of this site in effect which this site has forgotten, as after a rebuild.
    pub fn holding_server(&self) -> Option<&SiteName> {
        self.holding_server.as_ref()
    }

    /// Returns the site whose data is used for a cluster, unless that is this site.
    pub(crate) fn selected_site(&self, cluster: &str) -> Option<&SiteName> {
        self.selected_sites.get(cluster)
    }

    /// Records the deletions, releases and cluster changes of an engine step. They may require another
    /// [`Facts::resolve`].
    pub(crate) fn review(&mut self, roster: &Roster, engine: &Engine, update: &Update) {
        if roster.is_server() {
            self.config_deletions.review(engine, update);
        }
        let checksums = self.sites.values().filter_map(SiteEntries::checksum);
        let released: Vec<String> =
            checksums.filter(|checksum| engine.guard().is_released(checksum)).map(str::to_owned).collect();
        for checksum in &released {
            self.release(checksum);
        }
        if update.all_records && self.is_server {
            self.is_dirty |= self.own_addresses != engine.facts().options().advertise
                || self.own_readings != engine.facts().own_readings();
        }
    }

    /// Whether [`Facts::resolve`] must run even if the links and reports are unchanged.
    pub(crate) fn is_due(&self, now: Timestamp) -> bool {
        self.is_dirty || self.config_deletions.is_due || self.next_deadline().is_some_and(|at| at <= now)
    }

    /// The next time at which held entries expire.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.sites.values().filter_map(SiteEntries::deadline).min()
    }

    /// Returns the keys of this site's statements that may have changed since the last call.
    pub fn take_changed(&mut self) -> SortedSet<Key> {
        self.changed.append(&mut self.config_deletions.changed);
        std::mem::take(&mut self.changed)
    }

    /// Returns all keys for which this site may have a statement.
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

    /// Returns a statement for this site's report.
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
            Key::Removals => self.config_deletions.final_statement(),
            Key::Holds => self.config_deletions.holds_statement(),
            Key::Settling => self.config_deletions.settling_statement(),
        }
    }

    /// Returns the findings about clusters that sites name inconsistently, and about holds.
    pub fn findings(&self, system_namespace: &str) -> Vec<Finding> {
        let holds = self.sites.iter().filter_map(|(site, entries)| {
            let hold = entries.hold(site)?;
            let help = help!(
                "if that is intended, at any server site that shows this: {}",
                command!("mcdns release {}", hold.checksum)
            );
            let finding = Finding::new(Reason::ReportLossHeld, hold.message).about(format!("Site {site}"));
            Some(for_namespace(finding.help(help), only_namespace(&hold.keys, system_namespace)))
        });
        self.findings.iter().cloned().chain(holds).collect()
    }

    fn release(&mut self, checksum: &str) {
        if self.released.insert(checksum.to_owned()) {
            self.changed.insert(Key::Released(checksum.to_owned()));
            self.is_dirty = true;
        }
    }

    /// Applies the newest report of each linked site, and returns the keys of the entries that have changed.
    fn apply_reports(
        &mut self,
        roster: &Roster,
        engine: &Engine,
        pending: &PeerInputs,
        now: Timestamp,
    ) -> BTreeSet<ObjectKey> {
        for (site, peer) in roster.peers() {
            self.sites.entry(site.clone()).or_insert_with(|| SiteEntries::new(&peer.link));
        }
        for (author, key, statement) in self.incoming.drain(..) {
            let (Key::Held(site, _) | Key::Forgotten(site, _)) = &key else { continue };
            let Some(entries) = self.sites.get_mut(site) else { continue };
            entries.has_new_evidence |= matches!(key, Key::Forgotten(..));
            match (&key, statement) {
                // After an outage, a server may hold more than is necessary. Other sites must not copy its hold.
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
            let peer = if self.is_server { roster.peers().get(site) } else { None };
            let had_report = entries.has_report();
            let is_released =
                |checksum: &str| self.released.contains(checksum) || pending.is_released(engine, checksum);
            let changes = entries.update(site, roster, engine.guard().deletion_guard().threshold(), is_released, now);
            if changes.forgotten {
                self.changed.extend(forgotten_keys(site, entries));
            }
            // Report an expired hold as released, so that a server that returns later does not start it again.
            if entries.checksum().is_none()
                && let Some(ended) = changes.ended
            {
                self.changed.insert(Key::Released(ended.clone()));
                self.released.insert(ended);
            }
            keys.extend(changes.held.iter().cloned());
            self.changed.extend(changes.held.into_iter().map(|key| Key::Held(site.clone(), key)));
            for (key, before) in changes.entries {
                let after = if entries.is_agent() { entries.get(&key) } else { None };
                self.claims.replace(site, &key, before.as_ref(), after, now);
                keys.insert(key);
            }
            if peer.is_none() || had_report != entries.has_report() {
                self.claims.mark_all_changed(site);
            }
            peer.is_some()
        });
        self.claims.take_changes(&mut keys, &mut self.changed);
        keys
    }

    /// Adds to `remote` the unknown lists, the holds, the ignored Nacos groups, the namespaces that own contested
    /// names, and the name servers.
    fn add_site_state(&self, roster: &Roster, engine: &Engine, remote: &mut Remote) {
        remote.unknown.extend(roster.missing_links().next().map(|_| UnknownList::OtherSites));
        remote.unknown.extend(roster.unreported().next().map(|_| UnknownList::OtherSites));
        for (site, entries) in &self.sites {
            let is_relevant = |list: &&ListId| match &list.scope {
                Scope::Member(cluster) => self.selected_sites.get(cluster) == Some(site),
                // An agent's unknown list that belongs to no cluster must not cause SERVFAIL, because there is no
                // cluster that an operator could cordon to end the failures.
                Scope::Host | Scope::World => !entries.is_agent(),
            };
            remote.unknown.extend(entries.unknown_lists().filter(is_relevant).cloned().map(UnknownList::One));
            remote.holds.extend(entries.hold(site));
        }
        remote.displaced_registries = self.host_lists.displaced.get(roster.name()).cloned().unwrap_or_default();
        let headers = roster.servers().filter_map(|(_, peer)| peer.header());
        let names = headers.map(|header| NameMemory {
            holders: header.holders.clone(),
            former_holders: header.former_holders.clone().unwrap_or_default(),
            mixed_hosts: header.mixed_hosts.clone(),
        });
        remote.names = names.collect();
        remote.host_targets = host_targets::believed(roster);
        remote.servers = name_servers::of_all_sites(roster, engine);
    }

    fn current_host_lists(&self, roster: &Roster, engine: &Engine) -> HostLists {
        let mut lists = HostLists::default();
        let own = engine.facts().own_lists().iter().take_while(|(list, _)| list.scope == Scope::Host);
        for (list, _) in own.filter(|(_, state)| **state == ListState::Current) {
            lists.sites.insert((list.kind, roster.name().clone()));
            lists.clusters.extend(self.own_readings.keys().map(|cluster| (list.kind, cluster.clone())));
        }
        for (site, peer) in roster.peers().iter().filter(|(_, peer)| cluster_selection::is_reporting(peer)) {
            let Some(report) = &peer.report else { continue };
            let of_host = report.lists().take_while(|(list, _)| list.scope == Scope::Host);
            for (list, _) in of_host.filter(|(_, state)| *state == ListState::Current) {
                lists.sites.insert((list.kind, site.clone()));
                if peer.link.role == SiteRole::Server {
                    lists.clusters.extend(report.clusters().map(|(cluster, _)| (list.kind, cluster.clone())));
                }
            }
        }
        lists.displaced =
            registries::displaced(roster, |site| lists.sites.contains(&(ResourceKind::NacosService, site.clone())));
        lists
    }

    /// Returns the entries to use for a key: the selected site's for an object in a member, and otherwise those of all
    /// sites.
    fn entries_of(&self, key: &ObjectKey) -> Vec<RemoteEntry> {
        let entry_at = |(site, entries): (&SiteName, &SiteEntries)| {
            if self.host_lists.displaced.get(site).is_some_and(|all| all.iter().any(|registry| registry.contains(key)))
            {
                return None;
            }
            let mut entry = Arc::clone(entries.get(key)?);
            if let Scope::Member(member) = &key.scope
                && entries.is_held(key)
            {
                Arc::make_mut(&mut entry).mark_held(member);
            }
            let is_stale = key.scope == Scope::Host && !self.host_lists.sites.contains(&(key.kind, site.clone()));
            if is_stale && let Entry::Exporter(exporter) = Arc::make_mut(&mut entry) {
                let covered = &self.host_lists.clusters;
                exporter.exports.retain(|(_, export)| !covered.contains(&(key.kind, export.cluster.clone())));
            }
            let ages = if entries.is_agent() { self.claims.ages(site, &entry) } else { Vec::new() };
            Some(RemoteEntry { site: site.clone(), entry, ages, is_stale })
        };
        let Scope::Member(cluster) = &key.scope else { return self.sites.iter().filter_map(entry_at).collect() };
        let selected_site = self.selected_sites.get(cluster).and_then(|site| self.sites.get_key_value(site));
        selected_site.and_then(entry_at).into_iter().collect()
    }
}

fn forgotten_keys(site: &SiteName, entries: &SiteEntries) -> impl Iterator<Item = Key> {
    entries.forgotten.keys().map(|part| Key::Forgotten(site.clone(), *part))
}

/// Hashes a key or a UID, so that a report can list many of them.
fn hash(value: &impl serde::Serialize) -> u32 {
    stable_hash(&serde_json::to_vec(value).unwrap_or_default())
}
