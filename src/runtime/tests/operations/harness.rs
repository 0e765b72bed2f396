//! A test harness of three linked servers that exchange real site reports. Each has one cluster with the same Service.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use mcdns_engine::{Options, TrafficOptions};
use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, DomainFact, InventoryReport, Object, ObjectKey, Observation,
    RESTORE_LABEL, Resource, ResourceKind, Restored, Scope, Timestamp,
    collections::SortedMap,
    discovery::{DiscoveryOptions, SYSTEM_NAMESPACE, ServiceFact, ServiceType, SliceFact, SourceKind, targets},
    report::{ListId, ListState, Lists},
    site::{
        Contact, Link, SiteOptions, SiteRole,
        operations::{self, Order, Sighting},
    },
    traffic::Drain,
};
use mcdns_report::{Objects, Planner, Reader};
use mcdns_runtime::{
    InitialSync, Role, SourceId, State,
    internal::{Change, Input, Setup, SourceEvent, SourceStatus},
};
use mcdns_sites::{
    SiteEvent,
    operations::{Event, Evidence, Task},
};

pub(super) const NAMES: [&str; 3] = ["ohio", "paris", "tokyo"];

pub(super) struct Network {
    pub(super) sites: [Site; 3],
    /// The sites that exchange no report with any other.
    pub(super) cut_off: BTreeSet<usize>,
}

pub(super) struct Site {
    index: usize,
    pub(super) state: State,
    pub(super) now: Timestamp,
    /// The objects in the site's host and member clusters.
    pub(super) objects: SortedMap<ObjectKey, Arc<Object>>,
    /// The annotations of the site's own Site object, in which commands store cordon and undrain requests.
    pub(super) annotations: BTreeMap<String, String>,
    pub(super) report: Objects,
    /// Whether mcdns may write the cordon annotation. False simulates `admin.hostActions: false`.
    pub(super) may_annotate: bool,
    roles: [SiteRole; 3],
    planner: Planner,
    readers: [Reader; 3],
    edits: i64,
}

pub(super) fn system(kind: ResourceKind, name: &str) -> ObjectKey {
    ObjectKey::host(kind, SYSTEM_NAMESPACE, name)
}

fn event(changes: Vec<Change>, is_synced: bool) -> SourceEvent {
    let sync = Some(InitialSync { zones: is_synced, names: is_synced });
    SourceEvent::new(SourceId("kubernetes"), changes, Some(SourceStatus { sync, ..SourceStatus::default() }))
}

fn links(sites: &[usize], roles: [SiteRole; 3]) -> Change {
    let link = |site: usize| Link {
        role: roles[site],
        clusters: [NAMES[site].into()].into(),
        epoch: 1,
        coordinator_term: (site == 0).into(),
        ..Link::default()
    };
    Change::Site(SiteEvent::Links(sites.iter().map(|site| (NAMES[*site].into(), link(*site))).collect()))
}

/// The event that the Kubernetes source sends for a cluster. The generation simulates the resource version, and the
/// label `written` simulates the managed fields.
fn sighting(key: &ObjectKey, object: &Object, evidence: Evidence) -> Option<Change> {
    let Resource::Cluster(fact) = &object.resource else { return None };
    let seen = Sighting {
        created: object.created,
        revision: object.object_generation?.unsigned_abs(),
        restore: fact.labels.get(RESTORE_LABEL).cloned(),
        cordoned: fact.cordoned,
        written: fact.labels.get("written").and_then(|time| time.parse().ok()),
    };
    let key = fact.entry_key(&key.name).unwrap_or_else(|| key.clone());
    Some(Change::Site(SiteEvent::Operations(Event::Sightings([(key, Some((seen, evidence)))].into()))))
}

fn new_state(name: &str, role: SiteRole, awaits_publishers: bool, now: Timestamp) -> State {
    let sources = [SourceKind::Labels].into();
    let setup = Setup {
        options: Some(Options { grace_seconds: 86_400, ..Options::default() }),
        traffic: TrafficOptions { awaits_publishers, ..TrafficOptions::default() },
        discovery: DiscoveryOptions { sources, domain: "galactic".into(), ..DiscoveryOptions::default() },
        site: SiteOptions { name: name.into(), role, ..SiteOptions::default() },
        events: vec![event(Vec::new(), false)],
        ..Setup::default()
    };
    State::from_setup(setup, Arc::default(), now).0
}

impl Site {
    fn new(index: usize, roles: [SiteRole; 3], awaits_publishers: bool) -> Self {
        let (name, now) = (NAMES[index], Timestamp(1_000_000_000));
        let mut this = Self {
            index,
            state: new_state(name, roles[index], awaits_publishers, now),
            now,
            objects: SortedMap::new(),
            annotations: BTreeMap::new(),
            report: Objects::new(),
            planner: Planner::resume("report", &Objects::new(), 0),
            readers: NAMES.map(|_| Reader::new("report")),
            edits: 0,
            may_annotate: true,
            roles,
        };
        this.sync(vec![links(&[], roles)]);
        let domain = DomainFact { domain: "example.com".to_owned(), ..DomainFact::default() };
        this.put(&system(ResourceKind::Domain, "galactic"), Resource::Domain(domain.into()));
        this.annotate(false);
        let load_balancer = targets(Some(format!("192.0.2.{}", index + 1)));
        let service =
            ServiceFact { is_labelled: true, kind: ServiceType::LoadBalancer, load_balancer, ..Default::default() };
        let slice = SliceFact { service: "web".into(), ready: 1, total: 1, ..SliceFact::default() };
        let web = |kind| ObjectKey::member(&name.into(), kind, "shop", "web");
        this.put(&ObjectKey::observed_member(&name.into()), Resource::Member);
        this.put(&web(ResourceKind::DiscoveredService), Resource::Service(service.into()));
        this.put(&web(ResourceKind::DiscoveredSlice), Resource::Slice(slice.into()));
        this
    }

    /// Delivers the first batch of a process, and makes it the leader.
    fn sync(&mut self, mut changes: Vec<Change>) {
        let kinds = [ResourceKind::DiscoveredService, ResourceKind::Service, ResourceKind::Ingress];
        let states =
            kinds.map(|kind| (ListId { scope: Scope::Member(NAMES[self.index].into()), kind }, ListState::Current));
        let objects = self.objects.clone().into_iter().map(|(key, object)| Observation { key, object: Some(object) });
        changes.push(Change::Lists(Lists { states: states.into(), ..Lists::default() }));
        changes.extend(self.objects.iter().filter_map(|(key, object)| sighting(key, object, Evidence::Found)));
        changes.push(Change::Objects(objects.collect(), Some(InventoryReport::default())));
        self.process(Input::Source(event(changes, true)));
        self.process(Input::Role(Role { leads: true, may_publish: true }));
    }

    fn process(&mut self, input: Input) {
        let commit = self.state.process(input, self.now);
        assert!(!commit.failed);
        for key in commit.statements {
            self.planner.set_statement(key.clone(), self.state.sites().statement(&key));
        }
    }

    pub(super) fn change(&mut self, change: Change) {
        self.process(Input::Source(event(vec![change], true)));
    }

    pub(super) fn handle(&mut self, event: Event) {
        self.change(Change::Site(SiteEvent::Operations(event)));
    }

    /// Replaces an object as a relist would, without a watch event.
    pub(super) fn store(&mut self, key: &ObjectKey, object: Option<Arc<Object>>) {
        self.deliver(key, object, Evidence::Found, None);
    }

    pub(super) fn deliver(
        &mut self,
        key: &ObjectKey,
        object: Option<Arc<Object>>,
        evidence: Evidence,
        notice: Option<Restored>,
    ) {
        self.objects.remove(key);
        self.objects.extend(object.clone().map(|object| (key.clone(), object)));
        let seen = object.as_ref().and_then(|object| sighting(key, object, evidence));
        let observations = [Observation { key: key.clone(), object }].into_iter().chain(notice.map(Into::into));
        let objects = Change::Objects(observations.collect(), Some(InventoryReport::default()));
        self.process(Input::Source(event(seen.into_iter().chain([objects]).collect(), true)));
    }

    pub(super) fn put(&mut self, key: &ObjectKey, resource: Resource) {
        self.edits += 1;
        let uid = Some(format!("{}-{}", self.index, self.edits).into());
        let object = match self.objects.get(key) {
            Some(old) => Object { object_generation: Some(self.edits), ..old.with_resource(resource) },
            None => Object { uid, created: Some(self.now), object_generation: Some(1), ..Object::new(resource) },
        };
        let evidence = if self.objects.contains_key(key) { Evidence::Watched } else { Evidence::Found };
        self.deliver(key, Some(object.into()), evidence, None);
    }

    /// Creates or edits its KubeFedCluster.
    pub(super) fn edit_cluster(&mut self, edit: impl FnOnce(&mut ClusterFact)) {
        let key = system(ResourceKind::Cluster, NAMES[self.index]);
        let ready = Some(Condition { status: ConditionStatus::True, since: Some(Timestamp(0)), reason: None });
        let mut fact = match self.objects.get(&key).map(|object| &object.resource) {
            Some(Resource::Cluster(fact)) => fact.clone(),
            _ => ClusterFact { ready, ..ClusterFact::default() }.into(),
        };
        edit(&mut fact);
        self.put(&key, Resource::Cluster(fact));
    }

    pub(super) fn annotate(&mut self, cordoned: bool) {
        self.edit_cluster(|fact| fact.cordoned = cordoned);
    }

    /// Creates an object again from a backup, as Velero does.
    pub(super) fn recreate(&mut self, key: &ObjectKey, backup: &Object) {
        let mut object = Object { uid: Some("restored".into()), created: Some(self.now), ..backup.clone() };
        if let Resource::Cluster(fact) = &mut object.resource {
            fact.labels.insert(RESTORE_LABEL.to_owned(), self.now.0.to_string());
        }
        self.store(key, Some(object.into()));
    }

    pub(super) fn submit(&mut self, orders: &[Order]) {
        self.annotations.extend(orders.iter().map(Order::annotation));
        self.handle(Event::Orders(operations::orders(&self.annotations)));
    }

    pub(super) fn cordon(&mut self, cluster: &str, cordoned: bool) {
        self.submit(&[self.state.sites().operations.cordon_order(cluster, cordoned.then_some(""), self.now)]);
    }

    /// Creates or edits the Drain `d`.
    pub(super) fn drain(&mut self, cluster: &str, seconds: u64) {
        let key = system(ResourceKind::Drain, "d");
        if self.state.sites().operations.stale_copy("d").is_some() {
            self.store(&key, None);
        }
        self.put(
            &key,
            Resource::Drain(Drain { over: Duration::from_secs(seconds), ..Drain::new(cluster.into()) }.into()),
        );
    }

    pub(super) fn undrain(&mut self) {
        self.submit(&self.state.sites().operations.removal_orders("d", self.now));
    }

    /// Performs the leader's writes to the host cluster: version annotations (stamps), cordons, Drain deletions and the
    /// site report. Returns whether any of the last three were written.
    fn write(&mut self) -> bool {
        self.process(Input::Tick);
        let stamps = self.state.sites().config.due_stamps();
        for (key, object) in
            stamps.map(|(key, _, stamp)| (key.clone(), self.objects[key].with_stamp(stamp.clone()))).collect::<Vec<_>>()
        {
            self.store(&key, Some(object.into()));
        }
        let mut tasks = self.state.sites().operations.tasks().to_vec();
        tasks.retain(|task| self.may_annotate || !matches!(task, Task::Annotate(..)));
        for task in &tasks {
            match task {
                Task::Annotate(_, reason) => self.annotate(reason.is_some()),
                Task::DeleteDrain(name, _) => self.store(&system(ResourceKind::Drain, name), None),
                Task::ClearOrder(_, key) => {
                    self.annotations.remove(key);
                    self.submit(&[]);
                }
            }
        }
        let engine = self.state.engine();
        self.planner.set_header(self.state.sites().header(engine));
        self.planner.set_lists(engine.discovery_domain().clone(), self.state.lists().clone());
        self.planner.set_clusters(engine.report_clusters());
        for key in engine.exporters() {
            self.planner.set(key.clone(), engine.report_entry(&key));
        }
        let objects = self.planner.plan(self.now, Duration::ZERO).unwrap();
        let has_written = !objects.is_empty() || !tasks.is_empty();
        self.report.extend(objects);
        has_written
    }
}

impl Network {
    pub(super) fn unlinked(awaits_publishers: bool) -> Self {
        Self::with_roles([SiteRole::Server; 3], awaits_publishers)
    }

    pub(super) fn with_roles(roles: [SiteRole; 3], awaits_publishers: bool) -> Self {
        Self { sites: [0, 1, 2].map(|index| Site::new(index, roles, awaits_publishers)), cut_off: BTreeSet::new() }
    }

    pub(super) fn linked(awaits_publishers: bool) -> Self {
        let mut this = Self::unlinked(awaits_publishers);
        this.link(&[0, 1, 2]);
        this
    }

    /// Makes these sites the only linked ones.
    pub(super) fn link(&mut self, sites: &[usize]) {
        for site in sites {
            let site = &mut self.sites[*site];
            site.change(links(sites, site.roles));
        }
        self.settle();
    }

    fn receives_from(&self, reader: usize, author: usize) -> bool {
        reader == author
            || self.sites[reader].roles[reader] == SiteRole::Server
                && !self.cut_off.contains(&reader)
                && !self.cut_off.contains(&author)
    }

    /// Disconnects exactly these sites, and simulates the heartbeat timeout that marks them as silent.
    pub(super) fn silence(&mut self, sites: &[usize]) {
        self.cut_off = sites.iter().copied().collect();
        for reader in 0..3 {
            for author in (0..3).filter(|author| *author != reader) {
                let contact = if self.receives_from(reader, author) {
                    Contact::Heard
                } else {
                    Contact::Silent(self.sites[reader].now)
                };
                self.sites[reader].change(Change::Site(SiteEvent::Contact(NAMES[author].into(), contact)));
            }
        }
        self.settle();
    }

    fn new_reports(&mut self, reader: usize) -> Vec<Change> {
        let mut changes = Vec::new();
        for (author, name) in NAMES.into_iter().enumerate() {
            let objects = self.sites[author].report.clone();
            if self.receives_from(reader, author)
                && let Ok(Some(version)) = self.sites[reader].readers[author].read(&objects)
            {
                changes.push(if author == reader {
                    Change::Report(version)
                } else {
                    Change::Site(SiteEvent::Report(name.into(), version))
                });
            }
        }
        changes
    }

    /// Replaces the process of a site by one without state.
    pub(super) fn restart(&mut self, index: usize) {
        self.sites[index].readers = NAMES.map(|_| Reader::new("report"));
        let changes = [links(&[0, 1, 2], self.sites[index].roles)].into_iter().chain(self.new_reports(index)).collect();
        let site = &mut self.sites[index];
        site.state = new_state(NAMES[index], site.roles[index], false, site.now);
        site.planner = Planner::resume("report", &site.report, 0);
        site.sync(changes);
        site.submit(&[]);
    }

    /// Starts a site from a backup of its objects and report, and delivers its first report before it has read
    /// another's.
    pub(super) fn restore_before_contact(
        &mut self,
        index: usize,
        backup: SortedMap<ObjectKey, Arc<Object>>,
        report: &Objects,
    ) {
        let site = &mut self.sites[index];
        (site.objects, site.state) = (backup, new_state(NAMES[index], site.roles[index], false, site.now));
        (site.planner, site.readers) =
            (Planner::resume("report", &site.report, 0), NAMES.map(|_| Reader::new("report")));
        let report = site.readers[index].read(report).ok().flatten().map(Change::Report);
        site.sync([links(&[0, 1, 2], site.roles)].into_iter().chain(report).collect());
        site.write();
        for other in (0..3).filter(|other| *other != index) {
            for change in self.new_reports(other) {
                self.sites[other].change(change);
            }
        }
    }

    /// Exchanges reports until no site writes.
    pub(super) fn settle(&mut self) {
        for _ in 0..30 {
            let mut is_busy = false;
            for index in 0..3 {
                for change in self.new_reports(index) {
                    self.sites[index].change(change);
                }
                is_busy |= self.sites[index].write();
            }
            if !is_busy {
                return;
            }
        }
        panic!("the sites keep writing");
    }

    pub(super) fn advance(&mut self, seconds: i64) {
        self.settle();
        self.sites.iter_mut().for_each(|site| site.now = site.now.plus_seconds(seconds));
        self.settle();
    }
}
