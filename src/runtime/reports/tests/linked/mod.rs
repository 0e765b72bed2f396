//! A test fixture: two servers and an agent, with one replica each, that exchange their reports.

mod alerts;
mod flomesh;
mod merging;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_engine::Options;
use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, DomainFact, Endpoint, EndpointsFact, Object, ObjectKey, Observation,
    Resource, ResourceKind, Scope, ServiceRecordFact, Timestamp,
    check::Reason,
    discovery::{DiscoveryOptions, SYSTEM_NAMESPACE, ServiceFact, ServiceType, SliceFact, SourceKind, targets},
    report::{ListId, ListState, Lists},
    site::{CopyMode, Link, Links, SiteOptions, SiteRole, facts::Registry},
};
use mcdns_report::{Objects, Planner, Reader, Version};
use mcdns_sites::SiteEvent;

use crate::{
    InitialSync, Role, SourceId, State,
    internal::{Change, Input, Setup, SourceEvent, SourceStatus},
};

const NAMES: [&str; 3] = ["ohio", "tokyo", "factory"];
const OHIO: usize = 0;
const TOKYO: usize = 1;
const AGENT: usize = 2;

struct Site {
    state: State,
    planner: Planner,
    lists: Lists,
    /// What a new Pod would read.
    objects: BTreeMap<ObjectKey, Observation>,
    report: Objects,
    readers: [Reader; 3],
}

struct World {
    sites: Vec<Site>,
    links: Links,
    /// A site that receives no reports, as during an outage.
    disconnected: Option<usize>,
    /// The Nacos `id` that each site uses after its next restart.
    nacos: [Option<&'static str>; 3],
    /// The `site.copies` that each site uses after its next restart.
    copies: CopyMode,
    now: Timestamp,
}

fn role(site: usize) -> SiteRole {
    if site == AGENT { SiteRole::Agent } else { SiteRole::Server }
}

fn event(changes: Vec<Change>, is_synced: bool) -> SourceEvent {
    let sync = Some(InitialSync { zones: is_synced, names: is_synced });
    SourceEvent::new(SourceId("kubernetes"), changes, Some(SourceStatus { sync, ..SourceStatus::default() }))
}

fn cluster(name: &str, identity: &str, cordoned: bool) -> Observation {
    let ready = Some(Condition { status: ConditionStatus::True, since: None, reason: None });
    let fact = ClusterFact { ready, identity: Some(identity.into()), cordoned, ..ClusterFact::default() };
    Observation::new(ObjectKey::host(ResourceKind::Cluster, SYSTEM_NAMESPACE, name), Resource::Cluster(fact.into()))
}

/// A discovered Service with a creation time in 1970.
fn service(cluster: &str, namespace: &str, name: &str, address: u8) -> Vec<Observation> {
    let key = |kind| ObjectKey::member(&cluster.into(), kind, namespace, name);
    let load_balancer = targets([format!("192.0.2.{address}")]);
    let fact = ServiceFact { is_labelled: true, kind: ServiceType::LoadBalancer, load_balancer, ..Default::default() };
    let object = Object { created: Some(Timestamp(0)), ..Object::new(Resource::Service(fact.into())) };
    let slice = SliceFact { service: name.into(), ready: 1, total: 1, ..SliceFact::default() };
    vec![
        Observation { key: key(ResourceKind::DiscoveredService), object: Some(object.into()) },
        Observation::new(key(ResourceKind::DiscoveredSlice), Resource::Slice(slice.into())),
    ]
}

/// The Service behind the ServiceDNSRecord `shop/api`.
fn backend(cluster: &str, address: u8, ready: bool) -> Vec<Observation> {
    let key = |kind, name| ObjectKey::member(&cluster.into(), kind, "shop", name);
    let endpoints = EndpointsFact { service: "api".into(), endpoints: [Endpoint { address: None, ready }].into() };
    vec![
        Observation::new(
            key(ResourceKind::Service, "api"),
            Resource::LoadBalancer(targets([format!("192.0.2.{address}")])),
        ),
        Observation::new(key(ResourceKind::EndpointSlice, "api-1"), Resource::Endpoints(endpoints)),
    ]
}

fn deleted(observations: Vec<Observation>) -> Vec<Observation> {
    observations.into_iter().map(|observation| Observation { object: None, ..observation }).collect()
}

fn name(service: &str) -> OwnerName {
    OwnerName::parse(&format!("{service}.shop.galactic.svc.example.com")).unwrap()
}

impl Site {
    fn new(index: usize, report: Objects, nacos: Option<&str>, copies: CopyMode, now: Timestamp) -> Self {
        let sources = [SourceKind::Labels, SourceKind::Nacos, SourceKind::Flomesh].into();
        let advertise = vec![[198, 51, 100, u8::try_from(index).unwrap() + 1].into()];
        let setup = Setup {
            options: Some(Options { advertise, ..Options::default() }),
            discovery: DiscoveryOptions { sources, domain: "galactic".into(), ..DiscoveryOptions::default() },
            site: SiteOptions {
                name: NAMES[index].into(),
                role: role(index),
                join: index != OHIO,
                copies,
                registries: vec![Registry {
                    namespace: "shop".into(),
                    prefix: "public/g/".into(),
                    id: nacos.map(str::to_owned),
                }],
                ..SiteOptions::default()
            },
            events: vec![event(Vec::new(), false)],
            replicated: true,
            ..Setup::default()
        };
        Self {
            state: State::from_setup(setup, Arc::default(), now).0,
            planner: Planner::resume("mcdns", &report, 0),
            lists: Lists::default(),
            objects: BTreeMap::new(),
            report,
            readers: NAMES.map(|_| Reader::new("mcdns")),
        }
    }

    /// Processes an input. Like the real report writer, it updates only the keys that the commit names.
    fn process(&mut self, input: Input, now: Timestamp) {
        let commit = self.state.process(input, now);
        assert!(!commit.failed);
        assert_eq!(self.state.sites().unconverged_inputs(), 0);
        let (engine, sites) = (self.state.engine(), self.state.sites());
        self.planner.set_lists(engine.discovery_domain().clone(), self.state.lists().clone());
        self.planner.set_list_versions(self.state.report_dates());
        self.planner.set_header(sites.header(engine));
        if commit.updates.iter().any(|update| update.all_records) {
            self.planner.set_clusters(engine.report_clusters());
        }
        for key in commit.updates.iter().flat_map(|update| &update.exporters) {
            self.planner.set(key.clone(), engine.report_entry(key));
        }
        for key in &commit.statements {
            self.planner.set_statement(key.clone(), sites.statement(key));
        }
    }
}

impl World {
    /// Creates unlinked sites. Each reads one cluster with the same name as the site. The Services `web` and `api`
    /// there have the address 192.0.2.N, where N is the site's index plus 1.
    fn unlinked() -> Self {
        let now = Timestamp(1_000_000);
        let copies = CopyMode::default();
        let sites = (0..3).map(|index| Site::new(index, Objects::new(), None, copies, now)).collect();
        let mut this = Self { sites, links: Links::new(), disconnected: None, nacos: [None; 3], copies, now };
        let domain = Resource::Domain(DomainFact { domain: "example.com".to_owned(), ..DomainFact::default() }.into());
        let record =
            Resource::ServiceRecord(ServiceRecordFact { domain_ref: "galactic".into(), ..Default::default() }.into());
        let host = vec![
            Observation::new(ObjectKey::host(ResourceKind::Domain, SYSTEM_NAMESPACE, "galactic"), domain),
            Observation::new(ObjectKey::host(ResourceKind::ServiceRecord, "shop", "api"), record),
        ];
        for (site, address) in (0..3).zip(1..) {
            this.start(site, if site == AGENT { Vec::new() } else { host.clone() });
            this.join(site, NAMES[site], NAMES[site], address);
        }
        this
    }

    fn new() -> Self {
        let mut this = Self::unlinked();
        this.link();
        this
    }

    fn link(&mut self) {
        for (site, name) in NAMES.into_iter().enumerate() {
            let mut link = Link {
                role: role(site),
                epoch: 1,
                has_reported: true,
                coordinator_term: u64::from(site == OHIO),
                ..Link::default()
            };
            if site == AGENT {
                (link.clusters, link.namespaces) = ([name.into()].into(), Some(["shop".into()].into()));
            }
            self.links.insert(name.into(), link);
        }
        for site in 0..3 {
            self.send(site, SiteEvent::Links(self.links.clone()));
        }
        self.settle();
    }

    fn start(&mut self, site: usize, objects: Vec<Observation>) {
        let mut changes = vec![Change::Site(SiteEvent::Links(self.links.clone()))];
        changes.extend(self.new_reports(site));
        self.sites[site].process(Input::Source(event(changes, false)), self.now);
        self.observe(site, objects);
        self.sites[site].process(Input::Role(Role { leads: true, may_publish: true }), self.now);
    }

    /// Replaces a site's Pod with one that has no saved state. The new Pod finds only the objects that are `kept`.
    fn restart(&mut self, site: usize, kept: impl Fn(&ObjectKey) -> bool) {
        let new = Site::new(site, self.sites[site].report.clone(), self.nacos[site], self.copies, self.now);
        let old = std::mem::replace(&mut self.sites[site], new);
        self.sites[site].lists = old.lists;
        self.start(site, old.objects.into_values().filter(|observation| kept(&observation.key)).collect());
    }

    fn join(&mut self, site: usize, name: &str, identity: &str, address: u8) {
        self.set_lists(site, name, ListState::Current);
        let member = Observation::new(ObjectKey::observed_member(&name.into()), Resource::Member);
        self.observe(site, vec![cluster(name, identity, false), member]);
        self.set_address(site, name, address);
    }

    fn set_address(&mut self, site: usize, cluster: &str, address: u8) {
        self.observe(site, [service(cluster, "shop", "web", address), backend(cluster, address, true)].concat());
    }

    /// Marks a cluster's objects as current, stale or unread at a site. This takes effect with the next call of
    /// `observe`.
    fn set_lists(&mut self, site: usize, cluster: &str, state: ListState) {
        for kind in [ResourceKind::DiscoveredService, ResourceKind::Service, ResourceKind::Ingress] {
            self.sites[site].lists.states.insert(ListId { scope: Scope::Member(cluster.into()), kind }, state);
        }
    }

    fn observe(&mut self, site: usize, observations: Vec<Observation>) {
        let site = &mut self.sites[site];
        site.objects.extend(observations.iter().map(|observation| (observation.key.clone(), observation.clone())));
        let changes = vec![Change::Lists(site.lists.clone()), Change::Objects(observations, None)];
        site.process(Input::Source(event(changes, true)), self.now);
    }

    fn send(&mut self, site: usize, site_event: SiteEvent) {
        self.sites[site].process(Input::Source(event(vec![Change::Site(site_event)], true)), self.now);
    }

    /// Returns the report versions that a site has not read yet.
    fn new_reports(&mut self, site: usize) -> Vec<Change> {
        let authors = (0..3).filter(|author| *author == site || site != AGENT && !self.links.is_empty());
        let changes = authors.filter(|_| self.disconnected != Some(site)).filter_map(|author| {
            let objects = self.sites[author].report.clone();
            let version = self.sites[site].readers[author].read(&objects).ok()??;
            Some(if author == site {
                Change::Report(version)
            } else {
                Change::Site(SiteEvent::Report(NAMES[author].into(), version))
            })
        });
        changes.collect()
    }

    /// Exchanges reports until none changes.
    fn settle(&mut self) {
        let is_idle = (0..10).any(|_| {
            self.now.0 += 1;
            let mut is_idle = true;
            for site in &mut self.sites {
                let objects = site.planner.plan(self.now, Duration::from_mins(self.now.0.unsigned_abs())).unwrap();
                is_idle &= objects.is_empty();
                site.report.extend(objects);
            }
            for site in 0..3 {
                let new_reports = self.new_reports(site);
                self.sites[site].process(Input::Source(event(new_reports, true)), self.now);
            }
            is_idle
        });
        assert!(is_idle, "the sites keep writing reports");
    }

    fn wait(&mut self, seconds: i64) {
        self.now = self.now.plus_seconds(seconds);
        for site in &mut self.sites {
            site.process(Input::Tick, self.now);
        }
        self.settle();
    }

    fn report(&self, site: usize) -> Version {
        Reader::new("mcdns").read(&self.sites[site].report).unwrap().unwrap()
    }

    /// Returns the last octets of the addresses at a name.
    fn addresses(&self, site: usize, name: &OwnerName) -> Vec<u8> {
        let zone = self.sites[site].state.engine().snapshot().zone(&OwnerName::parse("example.com").unwrap()).unwrap();
        let rrsets = zone.entry(name).map(|entry| entry.rrsets).unwrap_or_default();
        let data = rrsets.iter().filter(|rrset| rrset.record_type == RecordType::A).flat_map(mcdns_dns::Rrset::data);
        data.map(|address| address[3]).collect()
    }

    /// Asserts the addresses of the discovered name and of the record object at some sites.
    #[track_caller]
    fn assert_addresses(&mut self, sites: &[usize], addresses: &[u8]) {
        self.settle();
        for (site, service) in sites.iter().flat_map(|site| [(*site, "web"), (*site, "api")]) {
            assert_eq!(self.addresses(site, &name(service)), addresses, "{service} at {}", NAMES[site]);
        }
    }

    fn has_finding(&self, site: usize, reason: Reason) -> bool {
        self.sites[site].state.diagnostics().iter().any(|finding| finding.reason == reason)
    }
}
