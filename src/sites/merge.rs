//! The entry point of the crate: passes each event to the module that handles it, and runs the modules in order.
//!
//! Linked sites exchange *reports*. A report has a header, *entries* about the objects in its site's clusters, and
//! *statements*: keyed values that servers share, such as a configuration object or a cordon.
//!
//! The runtime gives events to [`Sites::handle`]. It calls [`Sites::resolve`] before a step of the engine and
//! [`Sites::review`] after it, and repeats both while [`Sites::needs_round`] is true. Each repetition is a *round*. The
//! leader then writes the statements that [`Sites::take_changed`] names to this site's report.

use std::{collections::BTreeSet, mem::take, sync::Arc};

use mcdns_engine::{Engine, PeerInputs, Update};
use mcdns_model::{
    Observation, Resource, ResourceKind, Timestamp,
    check::Finding,
    collections::SortedMap,
    holders::NameHolders,
    report::SiteReport,
    site::{
        Contact, CopyMode, Links, ServedTiers, SiteHeader, SiteName, SiteOptions, SiteRole, Statement, StatementKey,
        config,
    },
};

use crate::{
    Digests, Roster, SavedRoster, SharedFailbacks,
    config::{ReportedStatus, SharedConfig, TrafficEdits},
    facts::{self, Facts},
    failback::only_failbacks,
    findings,
    operations::{self, Operations},
    records::{self, SharedRecords},
    report::{COPY_NAME, Objects, Reader, Version},
    statements::ReceivedStatements,
};

/// A change that concerns linked sites.
#[derive(Debug, Clone)]
pub enum SiteEvent {
    /// The name with which this site is linked. The settings may omit or misspell it.
    Name(SiteName),
    /// The links that currently apply; see [`LinkMemory`](crate::LinkMemory).
    Links(Links),
    /// A report of another site that has passed validation. It clears an earlier [`SiteEvent::Refused`].
    Report(SiteName, Version),
    /// The newest report of a site was refused, for this reason.
    Refused(SiteName, String),
    /// The heartbeats of a site have stopped or resumed.
    Contact(SiteName, Contact),
    /// The heartbeat of a site has been overdue since this time, or has arrived (`None`). This precedes
    /// [`Contact::Silent`], and affects only the site's members whose check has turned from passing to failing.
    Overdue(SiteName, Option<Timestamp>),
    /// Whether a leader of this site has recently confirmed the report that this replica has read.
    Running(bool),
    /// Whether the API server of another site rejects this site's token.
    TokenRejected(SiteName, bool),
    /// The results of the leader's periodic check of the name servers.
    NameServers {
        /// See [`SiteHeader::is_name_server_broken`].
        is_broken: bool,
        /// See [`SiteHeader::unreached_name_servers`].
        unreached: BTreeSet<SiteName>,
    },
    /// The value for [`SiteHeader::tiers`], from the leader's periodic check of its own site.
    Tiers(Option<ServedTiers>),
    /// An input about cordons, drains or publishers.
    Operations(operations::Event),
    /// An input about dynamic records or keys.
    Records(records::Event),
}

/// One replica's state of all linked sites.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Sites {
    /// The links and the reports.
    pub roster: Roster,
    /// The clusters of other sites.
    pub facts: Facts,
    /// The refused edits of policies.
    pub edits: TrafficEdits,
    /// The copies of configuration objects.
    pub config: SharedConfig,
    /// The SOA serials and health verdicts of objects that have no copy in this host.
    pub status: ReportedStatus,
    /// Failback delays and pins.
    pub failbacks: SharedFailbacks,
    /// Cordons and drains.
    pub operations: Operations,
    /// Dynamic records.
    pub records: SharedRecords,
    /// The digests of each server's configuration, for publishing leases.
    pub digests: Digests,
    /// The statements last read from each server, including this one.
    received: SortedMap<SiteName, ReceivedStatements>,
    /// The links, a report, or which objects this site can read have changed since the last [`Sites::resolve`].
    is_dirty: bool,
    /// This site was linked at the last [`Sites::resolve`].
    was_linked: bool,
    /// See [`SiteHeader::is_complete`].
    is_complete: bool,
    /// See [`SiteHeader::is_starting`].
    is_starting: bool,
    convergence: Convergence,
    self_check: SelfCheck,
}

/// The results of the leader's self-check that go into the header.
#[derive(Debug, Default)]
struct SelfCheck {
    is_name_server_broken: bool,
    unreached_name_servers: BTreeSet<SiteName>,
    tiers: Option<ServedTiers>,
}

/// Whether the rounds of [`Sites::resolve`] and engine steps reach a stable result.
#[derive(Debug, Default)]
struct Convergence {
    /// The latest input did not converge: work remained after its last round.
    has_work_left: bool,
    /// The number of inputs that did not converge since the process started.
    unconverged_inputs: u64,
}

impl Sites {
    /// Creates the state of a site that has not read its links yet.
    pub fn new(options: SiteOptions) -> Self {
        let mut this = Self::default();
        this.roster.options = options;
        this
    }

    /// Restores the links and reports that were saved in the state directory.
    pub fn recover(
        &mut self,
        SavedRoster { name, links, contacts }: SavedRoster,
        reports: &SortedMap<SiteName, Objects>,
    ) {
        if links.is_empty() {
            return;
        }
        self.handle(SiteEvent::Name(name));
        self.handle(SiteEvent::Links(links));
        for (site, contact) in contacts {
            let version = reports.get(&site).and_then(|objects| Reader::new(COPY_NAME).read(objects).ok()?);
            self.roster.peers.entry(site.clone()).and_modify(|peer| peer.recover_contact(contact));
            if let Some(version) = version {
                self.handle(SiteEvent::Report(site, version));
            }
        }
    }

    /// Records an event. The next [`Sites::resolve`] returns its effect on the engine.
    pub fn handle(&mut self, event: SiteEvent) {
        match event {
            SiteEvent::Operations(event) => return self.operations.handle(event),
            SiteEvent::Records(event) => return self.records.handle(event),
            SiteEvent::NameServers { is_broken, unreached } => {
                self.self_check.is_name_server_broken = is_broken;
                self.self_check.unreached_name_servers = unreached;
            }
            SiteEvent::Tiers(tiers) => self.self_check.tiers = tiers,
            SiteEvent::Name(name) => self.roster.options.name = name,
            SiteEvent::Links(links) => {
                let was_server = self.roster.is_server();
                self.roster.set_links(links);
                if self.roster.is_server() != was_server {
                    self.digests.clear(self.roster.name());
                    self.update_own_digests(&self.statement_keys().collect::<Vec<_>>());
                }
                for site in self.received.keys().chain([self.roster.name()]).cloned().collect::<Vec<_>>() {
                    self.dispatch_statements(&site);
                }
            }
            SiteEvent::Report(site, version) => {
                self.roster.peers.entry(site.clone()).and_modify(|peer| peer.accept(version.report));
                self.dispatch_statements(&site);
            }
            SiteEvent::Refused(site, why) => {
                self.roster.peers.entry(site).and_modify(|peer| peer.refusal = Some(why));
            }
            SiteEvent::TokenRejected(site, is_rejected) => {
                self.roster.peers.entry(site).and_modify(|peer| peer.rejects_token = is_rejected);
            }
            SiteEvent::Contact(site, contact) => {
                self.roster.peers.entry(site).and_modify(|peer| peer.set_contact(contact));
            }
            SiteEvent::Overdue(site, since) => {
                self.roster.peers.entry(site).and_modify(|peer| peer.overdue_since = since);
            }
            SiteEvent::Running(is_running) => self.roster.is_running = is_running,
        }
        self.apply_unlinks();
        self.is_dirty = true;
    }

    /// Records a version of this site's report. Followers and new Pods learn the leader's statements this way.
    pub fn set_own_report(&mut self, report: Arc<SiteReport>) {
        self.roster.own_report = Some(report);
        self.dispatch_statements(&self.roster.name().clone());
        self.apply_unlinks();
        self.invalidate();
    }

    /// Requests a new merge, because this site's data about some kind of object in some cluster may have become
    /// current, stale or unread.
    pub fn invalidate(&mut self) {
        self.is_dirty |= self.roster.is_linked();
    }

    /// Records whether the initial sync of the host is complete, and whether this replica is the leader. Returns true
    /// if that changes the report's header.
    pub fn set_progress(&mut self, is_synced: bool, leads: bool) -> bool {
        self.operations.set_progress(is_synced, leads);
        self.config.set_progress(is_synced, leads);
        std::mem::replace(&mut self.is_complete, is_synced) != is_synced && self.roster.is_linked()
    }

    /// Records whether this replica is still starting. Returns true if that changes the report's header.
    pub fn set_starting(&mut self, is_starting: bool) -> bool {
        std::mem::replace(&mut self.is_starting, is_starting) != is_starting && self.roster.is_linked()
    }

    /// Merges new local `observations` with the reports of all sites, so that each configuration object is the copy that
    /// applies. Returns the other inputs for the engine's next step.
    pub fn resolve(&mut self, engine: &Engine, observations: &mut Vec<Observation>, now: Timestamp) -> PeerInputs {
        let roster = &self.roster;
        let is_dirty = take(&mut self.is_dirty);
        self.operations.observe_drains(&engine.facts().options().system_namespace, observations);
        self.edits.filter(roster, engine, observations);
        self.config.observe(roster, engine, observations, now);
        let mut changes = PeerInputs::default();
        if is_dirty || self.config.is_due() {
            observations.extend(self.config.resolve(roster, engine, now, &mut changes));
        }
        changes.policy_statuses = self.status.take_policy_statuses();
        if is_dirty || self.failbacks.is_due() {
            self.failbacks.resolve(roster, &mut changes);
        }

        // The first call after an unlink still runs, to remove what the other sites contributed.
        let was_linked = std::mem::replace(&mut self.was_linked, roster.is_linked());
        if !was_linked && !roster.is_linked() {
            return changes;
        }
        let facts_are_due = is_dirty || self.facts.is_due(now);
        if facts_are_due {
            self.facts.resolve(roster, engine, now, &mut changes);
        }
        if facts_are_due
            || self.operations.has_annotation_changes()
            || observations.iter().any(|observation| observation.key.kind == ResourceKind::Cluster)
        {
            self.operations.observe_clusters(roster, &self.facts, engine, observations, now);
        }
        self.operations.resolve(roster, &self.config, engine, &mut changes);
        changes
    }

    /// Returns the other sites' clusters and entries after [`Sites::recover`]. Configuration needs no merge at that
    /// point, because the state directory has the copies that applied.
    pub fn resolve_recovered(&mut self, engine: &Engine, now: Timestamp) -> PeerInputs {
        let mut changes = PeerInputs::default();
        self.facts.resolve(&self.roster, engine, now, &mut changes);
        self.failbacks.resolve(&self.roster, &mut changes);
        changes
    }

    /// Updates holds and statements from the result of a step. Call it after every step of the engine.
    pub fn review(&mut self, engine: &Engine, update: &Update) {
        if self.roster.is_linked() {
            self.config.review(engine, update);
            self.facts.review(&self.roster, engine, update);
        }
    }

    /// Advances cordons and drains, and returns whether [`Sites::resolve`] has more to do.
    pub fn needs_round(&mut self, engine: &Engine, leads: bool, now: Timestamp) -> bool {
        self.config.expire_fallbacks(now);
        let roster = &self.roster;
        let has_all_sites = roster.is_known() && !roster.awaits_link() && !self.lacks_statements();
        let has_edits = self.edits.review(roster, engine, self.is_complete && has_all_sites);
        roster.is_linked() && (self.operations.review(roster, engine, leads, now) || self.facts.is_due(now))
            || self.config.is_due()
            || has_edits
    }

    /// Records whether the rounds for one input converged, that is, ended with no work left. Returns true if that
    /// changes the findings.
    pub fn record_convergence(&mut self, has_converged: bool) -> bool {
        let has_work_left = !has_converged;
        self.convergence.unconverged_inputs += u64::from(has_work_left);
        std::mem::replace(&mut self.convergence.has_work_left, has_work_left) != has_work_left
    }

    /// The number of inputs since the process started that still had work left after the last round.
    pub fn unconverged_inputs(&self) -> u64 {
        self.convergence.unconverged_inputs
    }

    /// Returns the header for this site's report, or `None` if the site is not linked.
    pub fn header(&self, engine: &Engine) -> Option<SiteHeader> {
        let epoch = self.roster.own_link()?.epoch;
        let SiteOptions { name, settings, publishers, registries, .. } = self.roster.options().clone();
        let region = engine.facts().own_readings().values().find_map(|reading| match &reading.object.resource {
            Resource::Cluster(fact) if fact.is_host => fact.region.clone(),
            _ => None,
        });
        let names = engine.name_memory();
        Some(SiteHeader {
            name,
            epoch,
            prefers_own_copies: self.roster.options().copies == CopyMode::Own,
            settings,
            publishers,
            registries,
            region,
            name_servers: facts::own_name_servers(&self.roster, engine),
            coordinator: self.roster.highest_term().map(|(term, site)| (term, site.clone())),
            links: self.roster.links().map(|(name, link)| (name.clone(), link.clone())).collect(),
            newest_links: self.roster.newest_links(),
            unlinked: self.roster.unlinked.clone(),
            is_complete: self.is_complete,
            cordons: self.operations.cordon_edits().clone(),
            holders: if self.roster.is_server() { names.holders.clone() } else { NameHolders::default() },
            former_holders: self.roster.is_server().then(|| names.former_holders.clone()),
            mixed_hosts: names.mixed_hosts.clone(),
            is_name_server_broken: self.self_check.is_name_server_broken,
            unreached_name_servers: self.self_check.unreached_name_servers.clone(),
            tiers: self.self_check.tiers.clone(),
            host_targets: facts::host_targets::found(&self.roster, engine),
            is_starting: self.is_starting,
            releases: engine.guard().release_count(),
            deletion_guard: (engine.guard().deletion_guard().min_objects, engine.guard().deletion_guard().percent),
        })
    }

    /// Returns all keys for which this site may have a statement.
    pub fn statement_keys(&self) -> impl Iterator<Item = StatementKey> {
        (self.facts.keys().map(StatementKey::Fact))
            .chain(self.config.keys().chain(self.status.current().keys().cloned()).map(StatementKey::Config))
            .chain(self.operations.keys().map(StatementKey::Operation))
            .chain(self.records.keys().map(StatementKey::Record))
            .chain(self.failbacks.keys().map(StatementKey::Failback))
    }

    /// Returns the keys of this site's statements that may have changed since the last call.
    pub fn take_changed(&mut self) -> impl Iterator<Item = StatementKey> {
        let changed: Vec<_> = (self.facts.take_changed().into_iter().map(StatementKey::Fact))
            .chain(self.config.take_changed().into_iter().chain(self.status.take_changed()).map(StatementKey::Config))
            .chain(self.operations.take_changed().into_iter().map(StatementKey::Operation))
            .chain(self.records.take_changed().into_iter().map(StatementKey::Record))
            .chain(self.failbacks.take_changed().into_iter().map(StatementKey::Failback))
            .collect();
        self.update_own_digests(&changed);
        changed.into_iter()
    }

    fn update_own_digests(&mut self, keys: &[StatementKey]) {
        for key in keys {
            let statement = self.statement(key);
            self.digests.set(self.roster.name(), key, statement.as_deref());
        }
    }

    /// Returns a statement for this site's report. An agent makes none, and a site without links states only its pins.
    pub fn statement(&self, key: &StatementKey) -> Option<Arc<Statement>> {
        let statement = match key {
            StatementKey::Failback(workload) if !self.roster.is_linked() => {
                Statement::Failback(self.failbacks.pin_statement(workload)?)
            }
            _ if !self.roster.is_server() => return None,
            StatementKey::Fact(key) => Statement::Fact(self.facts.statement(key)?),
            StatementKey::Config(key) => {
                Statement::Config(self.config.statement(key).or_else(|| self.status.current().get(key).cloned())?)
            }
            StatementKey::Operation(key) => Statement::Operation(self.operations.statement(key)?),
            StatementKey::Record(key) => Statement::Record(self.records.statement(key)?),
            StatementKey::Failback(workload) => Statement::Failback(self.failbacks.statement(workload)?),
        };
        Some(Arc::new(statement))
    }

    /// All findings about sites.
    pub fn findings(&self, system_namespace: &str) -> Vec<Finding> {
        let roster = &self.roster;
        let mut all = [
            findings::about_links(roster),
            self.facts.findings(system_namespace),
            self.config.findings(),
            self.records.findings(),
        ]
        .concat();
        all.extend(findings::about_withheld(roster));
        all.extend(self.edits.findings().cloned());
        if self.convergence.has_work_left {
            all.push(findings::not_converged(roster.name()));
        }
        all
    }

    /// Whether some other server has sent only incomplete reports since this process started. That server may have
    /// objects that this one does not know.
    pub fn lacks_statements(&self) -> bool {
        self.received.iter().any(|(site, received)| !received.was_complete && site != self.roster.name())
    }

    /// Drops the peers that any server reports as unlinked, together with their statements.
    fn apply_unlinks(&mut self) {
        for site in self.roster.remove_unlinked() {
            self.dispatch_statements(&site);
        }
    }

    fn receive_config(&mut self, site: &SiteName, key: &config::Key, statement: Option<&config::Statement>) {
        self.config.receive(site, key, statement);
        if site == self.roster.name() {
            self.status.receive(key, statement);
        }
    }

    /// Passes each changed statement of a site to the module that handles it. If a peer was linked again, its old
    /// statements stay until its next report arrives.
    fn dispatch_statements(&mut self, site: &SiteName) {
        let is_own = site == self.roster.name();
        let report = match self.roster.peers.get(site).filter(|peer| peer.link.role == SiteRole::Server) {
            Some(peer) if peer.report.is_none() => return,
            Some(peer) => peer.report.as_ref(),
            None if is_own => self.roster.own_report(),
            None => None,
        };
        let changes = match (report, &self.roster.own_report) {
            (Some(report), _) if self.roster.is_server() => {
                self.received.entry(site.clone()).or_default().replace(report)
            }
            // Without links only pins apply. The report may have other statements from the time before an unlink.
            (_, Some(own)) if is_own && !self.roster.is_linked() => {
                self.received.entry(site.clone()).or_default().replace(&only_failbacks(own))
            }
            _ => self.received.remove(site).unwrap_or_default().replace(&SiteReport::default()),
        };
        self.facts.config_deletions.receive(site, is_own, &changes);
        for (key, statement) in &changes {
            use StatementKey as Key;
            if !is_own {
                self.digests.set(site, key, statement.as_deref());
            }
            match (key, statement.as_deref()) {
                (Key::Fact(key), Some(Statement::Fact(statement))) => self.facts.receive(site, key, Some(statement)),
                (Key::Fact(key), None) => self.facts.receive(site, key, None),
                (Key::Config(key), Some(Statement::Config(statement))) => {
                    self.receive_config(site, key, Some(statement));
                }
                (Key::Config(key), None) => self.receive_config(site, key, None),
                (Key::Operation(key), Some(Statement::Operation(statement))) => {
                    self.operations.receive(site, key, Some(statement));
                }
                (Key::Operation(key), None) => self.operations.receive(site, key, None),
                // This site reads its own dynamic records from the host, so it ignores them in its report.
                (Key::Record(key), Some(Statement::Record(statement))) if !is_own => {
                    self.records.receive(site, key, Some(statement));
                }
                (Key::Record(key), None) if !is_own => self.records.receive(site, key, None),
                (Key::Failback(workload), Some(Statement::Failback(report))) => {
                    self.failbacks.receive(site, workload, Some(report));
                }
                (Key::Failback(workload), None) => self.failbacks.receive(site, workload, None),
                _ => {}
            }
        }
    }
}
