//! A test harness of three linked servers that exchange real site reports. Each has one cluster with the same Service.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use mcdns_engine::{Options, TrafficOptions};
use mcdns_model::{
    ClusterFact, InventoryReport, Object, ObjectKey, Observation, RESTORE_LABEL, Resource, ResourceKind, Restored,
    Scope, Timestamp,
    collections::SortedMap,
    discovery::targets,
    member::HealthOptions,
    report::{ListId, ListState, Lists},
    site::{
        Contact, Link, SiteOptions, SiteRole,
        operations::{self, Order, Sighting},
    },
    traffic::Drain,
};
use mcdns_runtime::{Change, Input, Setup};
use mcdns_sites::{
    SiteEvent,
    operations::{Event, Evidence, Task},
    report::Objects,
};

use crate::site::{self, Server, system};

pub(super) const NAMES: [&str; 3] = ["ohio", "paris", "tokyo"];

pub(super) struct Network {
    pub(super) sites: [Site; 3],
    /// The sites that exchange no report with any other.
    pub(super) cut_off: BTreeSet<usize>,
}

pub(super) struct Site {
    index: usize,
    pub(super) server: Server,
    /// The objects in the site's host and member clusters.
    pub(super) objects: SortedMap<ObjectKey, Arc<Object>>,
    /// The annotations of the site's own Site object, in which commands store cordon and undrain requests.
    pub(super) annotations: BTreeMap<String, String>,
    pub(super) report: Objects,
    /// Whether mcdns may write the cordon annotation. False simulates `admin.hostActions: false`.
    pub(super) may_annotate: bool,
    roles: [SiteRole; 3],
    edits: i64,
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

fn start(name: &str, role: SiteRole, awaits_publishers: bool, now: Timestamp) -> Server {
    let setup = Setup {
        engine: mcdns_engine::Setup {
            options: Options {
                health: HealthOptions { grace_seconds: 86_400, ..HealthOptions::default() },
                ..Options::default()
            },
            traffic: TrafficOptions { awaits_publishers, ..TrafficOptions::default() },
            ..site::setup().engine
        },
        site: SiteOptions { name: name.into(), role, ..SiteOptions::default() },
        replicated: false,
        ..site::setup()
    };
    Server::start(setup, now)
}

impl Site {
    fn new(index: usize, roles: [SiteRole; 3], awaits_publishers: bool) -> Self {
        let name = NAMES[index];
        let mut this = Self {
            index,
            server: start(name, roles[index], awaits_publishers, Timestamp(1_000_000_000)),
            objects: SortedMap::new(),
            annotations: BTreeMap::new(),
            report: Objects::new(),
            edits: 0,
            may_annotate: true,
            roles,
        };
        this.sync(vec![links(&[], roles)]);
        this.annotate(false);
        this.put(&ObjectKey::observed_member(&name.into()), Resource::Member);
        let web = site::service(name, "shop", "web", targets([format!("192.0.2.{}", index + 1)]));
        for Observation { key, object } in [site::domain()].into_iter().chain(web) {
            this.put(&key, object.unwrap().resource.clone());
        }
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
        self.server.send(changes);
        self.server.set_role(true, true);
    }

    pub(super) fn change(&mut self, change: Change) {
        self.server.send(vec![change]);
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
        self.server.send(seen.into_iter().chain([objects]).collect());
    }

    pub(super) fn put(&mut self, key: &ObjectKey, resource: Resource) {
        self.edits += 1;
        let uid = Some(format!("{}-{}", self.index, self.edits).into());
        let object = match self.objects.get(key) {
            Some(old) => Object { object_generation: Some(self.edits), ..old.with_resource(resource) },
            None => Object { uid, created: Some(self.server.now), object_generation: Some(1), ..Object::new(resource) },
        };
        let is_cordoned = |object: &Object| matches!(&object.resource, Resource::Cluster(fact) if fact.cordoned);
        let edits_cordon = self.objects.get(key).is_some_and(|old| is_cordoned(old) != is_cordoned(&object));
        let evidence = if edits_cordon { Evidence::Watched } else { Evidence::Found };
        self.deliver(key, Some(object.into()), evidence, None);
    }

    /// Creates or edits its KubeFedCluster.
    pub(super) fn edit_cluster(&mut self, edit: impl FnOnce(&mut ClusterFact)) {
        let key = system(ResourceKind::Cluster, NAMES[self.index]);
        let mut fact = match self.objects.get(&key).map(|object| &object.resource) {
            Some(Resource::Cluster(fact)) => fact.clone(),
            _ => site::ready_cluster().into(),
        };
        edit(&mut fact);
        self.put(&key, Resource::Cluster(fact));
    }

    pub(super) fn annotate(&mut self, cordoned: bool) {
        self.edit_cluster(|fact| fact.cordoned = cordoned);
    }

    /// Creates an object again from a backup, as Velero does.
    pub(super) fn recreate(&mut self, key: &ObjectKey, backup: &Object) {
        let mut object = Object { uid: Some("restored".into()), created: Some(self.server.now), ..backup.clone() };
        if let Resource::Cluster(fact) = &mut object.resource {
            fact.labels.insert(RESTORE_LABEL.to_owned(), self.server.now.0.to_string());
        }
        self.store(key, Some(object.into()));
    }

    pub(super) fn submit(&mut self, orders: &[Order]) {
        self.annotations.extend(orders.iter().map(Order::annotation));
        self.handle(Event::Orders(operations::orders(&self.annotations)));
    }

    pub(super) fn cordon(&mut self, cluster: &str, cordoned: bool) {
        self.submit(&[self.server.state.sites().operations.cordon_order(
            cluster,
            cordoned.then_some(""),
            self.server.now,
        )]);
    }

    /// Creates or edits the Drain `d`.
    pub(super) fn drain(&mut self, cluster: &str, seconds: u64) {
        let key = system(ResourceKind::Drain, "d");
        if self.server.state.sites().operations.stale_copy("d").is_some() {
            self.store(&key, None);
        }
        self.put(
            &key,
            Resource::Drain(Drain { over: Duration::from_secs(seconds), ..Drain::new(cluster.into()) }.into(), None),
        );
    }

    pub(super) fn undrain(&mut self) {
        self.submit(&self.server.state.sites().operations.removal_orders("d", self.server.now));
    }

    /// Performs the leader's writes to the host cluster: version annotations (stamps), cordons, Drain deletions and the
    /// site report. Returns whether any of the last three were written.
    fn write(&mut self) -> bool {
        self.server.process(Input::Tick);
        let stamps = self.server.state.sites().config.due_stamps();
        for (key, object) in
            stamps.map(|(key, _, stamp)| (key.clone(), self.objects[key].with_stamp(stamp.clone()))).collect::<Vec<_>>()
        {
            self.store(&key, Some(object.into()));
        }
        let mut tasks = self.server.state.sites().operations.tasks().to_vec();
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
        self.server.write_report(&mut self.report, Duration::ZERO) || !tasks.is_empty()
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
                    Contact::Silent(self.sites[reader].server.now)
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
            if self.receives_from(reader, author) {
                changes.extend(self.sites[reader].server.read_report(name, &objects));
            }
        }
        changes
    }

    /// Replaces the process of a site by one without state.
    pub(super) fn restart(&mut self, index: usize) {
        let roles = self.sites[index].roles;
        self.sites[index].server = start(NAMES[index], roles[index], false, self.sites[index].server.now);
        let changes = [links(&[0, 1, 2], roles)].into_iter().chain(self.new_reports(index)).collect();
        self.sites[index].sync(changes);
        self.sites[index].submit(&[]);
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
        site.objects = backup;
        site.server = start(NAMES[index], site.roles[index], false, site.server.now);
        let report = site.server.read_report(NAMES[index], report);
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
        self.sites.iter_mut().for_each(|site| site.server.now = site.server.now.plus_seconds(seconds));
        self.settle();
    }
}
