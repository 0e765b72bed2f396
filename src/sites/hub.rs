//! Routes events to the parts of this crate, and runs the parts around each step of the engine.

use std::{collections::BTreeMap, mem::take, ops::Range, sync::Arc};

use mcdns_engine::{Engine, Update};
use mcdns_model::{
    Observation, Resource, ResourceKind, Timestamp,
    check::Diagnostic,
    report::SiteReport,
    site::{Contact, Links, SiteHeader, SiteName, SiteOptions, SiteRole, Statement, StatementKey, config},
};
use mcdns_report::{COPY_NAME, Objects, Reader, Version};

use crate::{
    Digests, Roster, SavedRoster,
    config::{ReportedStatus, SharedConfig},
    facts::{self, Facts},
    findings,
    operations::{self, Operations},
    records::{self, SharedRecords},
    statements::Received,
};

/// An input about sites.
#[derive(Debug, Clone)]
pub enum SiteEvent {
    /// The name of the own site, for a process whose settings have none.
    Name(SiteName),
    /// All Sites in the host.
    Links(Links),
    /// An admitted report of another site. It ends a refusal.
    Report(SiteName, Version),
    /// Why the newest report of a site is refused.
    Refused(SiteName, String),
    /// A site is heard again, or no longer.
    Contact(SiteName, Contact),
    /// The host was restored, and has lost the changes of this period.
    RolledBack(Range<Timestamp>),
    /// An input about cordons, drains or publishers.
    Operations(operations::Event),
    /// An input about dynamic records or keys.
    Records(records::Event),
}

/// Everything that one replica knows of all sites.
#[derive(Debug, Default)]
pub struct Sites {
    /// The links and the reports.
    pub roster: Roster,
    /// The clusters of other sites.
    pub facts: Facts,
    /// The copies of configuration objects.
    pub config: SharedConfig,
    /// The serials and verdicts of the objects that have no copy in this host.
    pub status: ReportedStatus,
    /// Cordons and drains.
    pub operations: Operations,
    /// Dynamic records.
    pub records: SharedRecords,
    /// What the publishing leases record of each server's configuration.
    pub digests: Digests,
    received: BTreeMap<SiteName, Received>,
    /// The roster or the own lists have changed since the last [`Sites::resolve`].
    is_dirty: bool,
    /// The site was linked at that time.
    was_linked: bool,
    /// See [`SiteHeader::is_complete`].
    is_complete: bool,
}

impl Sites {
    /// The most rounds of [`Sites::resolve`] and [`Sites::needs_round`] for one input. They normally settle in three.
    pub const MAX_ROUNDS: usize = 8;

    /// A site whose links are not known yet.
    pub fn new(options: SiteOptions) -> Self {
        let mut this = Self::default();
        this.roster.options = options;
        this
    }

    /// Adds the other sites to an engine that has loaded the `local` objects, for commands.
    pub fn load(
        options: SiteOptions,
        events: Vec<SiteEvent>,
        own_report: Option<&Arc<SiteReport>>,
        mut local: Vec<Observation>,
        engine: &mut Engine,
        now: Timestamp,
    ) -> Self {
        let mut this = Self::new(options);
        this.roster.own_report = own_report.cloned();
        for event in events {
            this.handle(event);
        }
        let namespace = &engine.options().system_namespace;
        local
            .retain(|one| one.key.is_shared(namespace) && one.object.as_ref().is_some_and(|one| one.stamp().is_some()));
        // A copy that has lost was never in force, so its removal is no deletion.
        let guard = engine.deletion_guard();
        engine.set_deletion_guard(mcdns_engine::DeletionGuard { min_objects: 0, ..guard });
        for _ in 0..Self::MAX_ROUNDS {
            if this.resolve(engine, &mut local, now) {
                let update = engine.load(&take(&mut local), Some(now));
                this.review(engine, &update);
            }
            if !this.needs_round(engine, false, now) {
                break;
            }
        }
        engine.set_deletion_guard(guard);
        this
    }

    /// Continues from a state directory.
    pub fn recover(
        &mut self,
        SavedRoster { name, links, contacts }: SavedRoster,
        reports: &BTreeMap<SiteName, Objects>,
    ) {
        if links.is_empty() {
            return;
        }
        if self.roster.name().is_empty() {
            self.handle(SiteEvent::Name(name));
        }
        self.handle(SiteEvent::Links(links));
        for (site, contact) in contacts {
            let version = reports.get(&site).and_then(|objects| Reader::new(COPY_NAME).read(objects).ok()?);
            self.handle(SiteEvent::Contact(site.clone(), contact));
            if let Some(version) = version {
                self.handle(SiteEvent::Report(site, version));
            }
        }
    }

    /// Takes an event. It reaches the engine with the next [`Sites::resolve`].
    pub fn handle(&mut self, event: SiteEvent) {
        match event {
            SiteEvent::Operations(event) => return self.operations.handle(event),
            SiteEvent::Records(event) => return self.records.handle(event),
            SiteEvent::RolledBack(period) => self.config.note_rollback(&period),
            SiteEvent::Name(name) => self.roster.options.name = name,
            SiteEvent::Links(links) => {
                let was_server = self.roster.is_server();
                self.roster.set_links(links);
                if self.roster.is_server() != was_server {
                    self.digests.clear(self.roster.name());
                    self.digest_own(&self.statement_keys().collect::<Vec<_>>());
                }
                for site in self.received.keys().chain([self.roster.name()]).cloned().collect::<Vec<_>>() {
                    self.follow_statements(&site);
                }
            }
            SiteEvent::Report(site, version) => {
                self.roster.peers.entry(site.clone()).and_modify(|peer| peer.accept(version.report));
                self.follow_statements(&site);
            }
            SiteEvent::Refused(site, why) => {
                self.roster.peers.entry(site).and_modify(|peer| peer.refusal = Some(why));
            }
            SiteEvent::Contact(site, contact) => {
                self.roster.peers.entry(site).and_modify(|peer| peer.contact = contact);
            }
        }
        self.follow_unlinks();
        self.is_dirty = true;
    }

    /// Takes a version of the own report, from which a replica learns what its leaders have stated.
    pub fn set_own_report(&mut self, report: Arc<SiteReport>) {
        self.roster.own_report = Some(report);
        self.follow_statements(&self.roster.name().clone());
        self.follow_unlinks();
        self.invalidate();
    }

    /// Notes that the state of the own lists may have changed.
    pub fn invalidate(&mut self) {
        self.is_dirty |= self.roster.is_linked();
    }

    /// Notes whether the host has been listed, and whether this replica leads. Returns true if the header changes.
    pub fn set_progress(&mut self, is_synced: bool, leads: bool) -> bool {
        self.operations.set_progress(is_synced, leads);
        self.config.set_progress(is_synced, leads);
        std::mem::replace(&mut self.is_complete, is_synced) != is_synced && self.roster.is_linked()
    }

    /// Prepares a step of the engine, and turns the local `observations` into those for that step. Returns whether the
    /// step is needed.
    pub fn resolve(&mut self, engine: &mut Engine, observations: &mut Vec<Observation>, now: Timestamp) -> bool {
        let (roster, is_dirty) = (&self.roster, take(&mut self.is_dirty));
        self.operations.observe_drains(&engine.options().system_namespace, observations);
        self.config.observe(roster, engine, observations, now);
        if is_dirty || self.config.is_due() {
            observations.extend(self.config.resolve(roster, engine, now));
        }
        let mut is_needed = self.status.resolve(engine) || !observations.is_empty();
        if std::mem::replace(&mut self.was_linked, roster.is_linked()) || self.was_linked {
            let has_news = is_dirty || self.facts.is_due(now);
            if has_news {
                self.facts.resolve(roster, engine, now);
                is_needed = true;
            }
            if has_news
                || self.operations.awaits_clusters()
                || observations.iter().any(|one| one.key.kind == ResourceKind::Cluster)
            {
                self.operations.observe_clusters(roster, &self.facts, engine, observations, now);
            }
            is_needed |= self.operations.resolve(roster, &self.config, engine);
        }
        is_needed
    }

    /// Takes the result of any step of the engine.
    pub fn review(&mut self, engine: &Engine, update: &Update) {
        if self.roster.is_linked() {
            self.config.review(engine, update);
            self.facts.review(&self.roster, engine, update);
        }
    }

    /// Advances cordons and drains, and returns whether [`Sites::resolve`] has more to do.
    pub fn needs_round(&mut self, engine: &Engine, leads: bool, now: Timestamp) -> bool {
        let roster = &self.roster;
        roster.is_linked() && (self.operations.review(roster, engine, leads, now) || self.facts.is_due(now))
            || self.config.is_due()
    }

    /// The header of the own report; `None` without a link.
    pub fn header(&self, engine: &Engine) -> Option<SiteHeader> {
        let epoch = self.roster.own_link()?.epoch;
        let SiteOptions { name, settings, publishers, registries, .. } = self.roster.options().clone();
        let region = engine.own_readings().values().find_map(|reading| match &reading.object.resource {
            Resource::Cluster(fact) if fact.is_host => fact.region.clone(),
            _ => None,
        });
        Some(SiteHeader {
            name,
            epoch,
            settings,
            publishers,
            registries,
            region,
            name_servers: facts::name_servers(&self.roster, engine),
            coordinator: self.roster.highest_term().map(|(term, site)| (term, site.clone())),
            newest_links: self.roster.newest_links(),
            unlinked: self.roster.unlinked.clone(),
            is_complete: self.is_complete,
            cordons: self.operations.cordon_edits().clone(),
            releases: engine.release_count(),
            deletion_guard: (engine.deletion_guard().min_objects, engine.deletion_guard().percent),
        })
    }

    /// The keys that may have an own statement.
    pub fn statement_keys(&self) -> impl Iterator<Item = StatementKey> {
        (self.facts.keys().map(StatementKey::Fact))
            .chain(self.config.keys().chain(self.status.current().keys().cloned()).map(StatementKey::Config))
            .chain(self.operations.keys().map(StatementKey::Operation))
            .chain(self.records.keys().map(StatementKey::Record))
    }

    /// Takes the keys of the own statements that may have changed.
    pub fn take_changed(&mut self) -> impl Iterator<Item = StatementKey> {
        let changed: Vec<_> = (self.facts.take_changed().into_iter().map(StatementKey::Fact))
            .chain(self.config.take_changed().into_iter().chain(self.status.take_changed()).map(StatementKey::Config))
            .chain(self.operations.take_changed().into_iter().map(StatementKey::Operation))
            .chain(self.records.take_changed().into_iter().map(StatementKey::Record))
            .collect();
        self.digest_own(&changed);
        changed.into_iter()
    }

    fn digest_own(&mut self, keys: &[StatementKey]) {
        for key in keys {
            let statement = self.statement(key);
            self.digests.set(self.roster.name(), key, statement.as_deref());
        }
    }

    /// An own statement. Only a linked server has any.
    pub fn statement(&self, key: &StatementKey) -> Option<Arc<Statement>> {
        let statement = match key {
            _ if !self.roster.is_server() => return None,
            StatementKey::Fact(key) => Statement::Fact(self.facts.statement(key)?),
            StatementKey::Config(key) => {
                Statement::Config(self.config.statement(key).or_else(|| self.status.current().get(key).cloned())?)
            }
            StatementKey::Operation(key) => Statement::Operation(self.operations.statement(key)?),
            StatementKey::Record(key) => Statement::Record(self.records.statement(key)?),
        };
        Some(Arc::new(statement))
    }

    /// All findings about sites.
    pub fn findings(&self) -> Vec<Diagnostic> {
        let roster = &self.roster;
        [findings::of(roster), self.facts.findings(), self.config.findings(), self.records.findings()].concat()
    }

    /// Whether another server has objects that no report of it has had since this process began.
    pub fn lacks_statements(&self) -> bool {
        self.received.iter().any(|(site, received)| !received.was_complete && site != self.roster.name())
    }

    fn follow_unlinks(&mut self) {
        for site in self.roster.remove_unlinked() {
            self.follow_statements(&site);
        }
    }

    fn receive_config(&mut self, site: &SiteName, key: &config::Key, statement: Option<&config::Statement>) {
        self.config.receive(site, key, statement);
        if site == self.roster.name() {
            self.status.receive(key, statement);
        }
    }

    /// Gives the parts the changed statements of a site. Those of a relinked peer stay until its next report.
    fn follow_statements(&mut self, site: &SiteName) {
        let is_own = site == self.roster.name();
        let report = match self.roster.peers.get(site).filter(|peer| peer.link.role == SiteRole::Server) {
            Some(peer) if peer.report.is_none() => return,
            Some(peer) => peer.report.as_ref(),
            None => self.roster.own_report().filter(|_| is_own),
        };
        let changes = match report.filter(|_| self.roster.is_server()) {
            Some(report) => self.received.entry(site.clone()).or_default().replace(report),
            None => self.received.remove(site).unwrap_or_default().replace(&SiteReport::default()),
        };
        self.facts.removals.follow(site, is_own, &changes);
        for (key, statement) in &changes {
            use StatementKey as Key;
            if !is_own {
                self.digests.set(site, key, statement.as_deref());
            }
            match (key, statement.as_deref()) {
                (Key::Fact(key), Some(Statement::Fact(one))) => self.facts.receive(site, key, Some(one)),
                (Key::Fact(key), None) => self.facts.receive(site, key, None),
                (Key::Config(key), Some(Statement::Config(one))) => self.receive_config(site, key, Some(one)),
                (Key::Config(key), None) => self.receive_config(site, key, None),
                (Key::Operation(key), Some(Statement::Operation(one))) => self.operations.receive(site, key, Some(one)),
                (Key::Operation(key), None) => self.operations.receive(site, key, None),
                // The own records come from the host.
                (Key::Record(key), Some(Statement::Record(one))) if !is_own => {
                    self.records.receive(site, key, Some(one));
                }
                (Key::Record(key), None) if !is_own => self.records.receive(site, key, None),
                _ => {}
            }
        }
    }
}
