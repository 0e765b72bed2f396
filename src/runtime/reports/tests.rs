//! Tests two replicas and a host-only server that share a site report, while members become unreachable, replicas lose
//! their state, the leader changes and the report is deleted.

mod linked;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_engine::Options;
use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, DomainFact, Inventory, InventoryReport, NodeFact, ObjectKey, Observation,
    Resource, ResourceKind, Scope, Timestamp,
    discovery::{DiscoveryOptions, SYSTEM_NAMESPACE, ServiceFact, ServiceType, SliceFact, SourceKind, targets},
    health::Health,
    report::{ListId, ListState, Lists},
};
use mcdns_report::{Objects, Planner, Reader};
use proptest::{collection::vec, prelude::*};

use crate::{
    InitialSync, Role, SourceId, State,
    internal::{Change, Input, Setup, SourceEvent, SourceStatus},
};

const MEMBERS: [&str; 2] = ["ohio", "tokyo"];
const HOST_ONLY: usize = 2;
const NOW: Timestamp = Timestamp(1_000_000);

struct Replica {
    state: State,
    reader: Reader,
    is_host_only: bool,
    reaches: [bool; 2],
    /// The last octet of the address that it has read in each member.
    read: [Option<u8>; 2],
}

/// Each member has one Service, named after it.
struct Site {
    replicas: Vec<Replica>,
    leader: usize,
    addresses: [u8; 2],
    host: Objects,
}

#[derive(Debug, Clone)]
enum Step {
    Change(usize),
    Reach(usize, usize, bool),
    Restart(usize),
    Lead(usize),
    Write,
    Watch(usize),
    DeleteReport,
}

fn service(member: &str, address: u8) -> [Observation; 2] {
    let key = |kind| ObjectKey::member(&member.into(), kind, "shop", member);
    let load_balancer = targets([format!("192.0.2.{address}")]);
    let service =
        ServiceFact { is_labelled: true, kind: ServiceType::LoadBalancer, load_balancer, ..Default::default() };
    let slice = SliceFact { service: member.into(), ready: 1, total: 1, ..SliceFact::default() };
    [
        Observation::new(key(ResourceKind::DiscoveredService), Resource::Service(service.into())),
        Observation::new(key(ResourceKind::DiscoveredSlice), Resource::Slice(slice.into())),
    ]
}

fn host_objects() -> Vec<Observation> {
    let host = |kind, name, resource| Observation::new(ObjectKey::host(kind, SYSTEM_NAMESPACE, name), resource);
    let ready = Some(Condition { status: ConditionStatus::True, since: None, reason: None });
    let cluster = Resource::Cluster(ClusterFact { ready, ..ClusterFact::default() }.into());
    let domain = Resource::Domain(DomainFact { domain: "example.com".to_owned(), ..DomainFact::default() }.into());
    let clusters = MEMBERS.map(|name| host(ResourceKind::Cluster, name, cluster.clone()));
    clusters.into_iter().chain([host(ResourceKind::Domain, "galactic", domain)]).collect()
}

impl Replica {
    fn new(is_host_only: bool, reaches: [bool; 2]) -> Self {
        let sources = [SourceKind::Labels].into();
        let discovery = DiscoveryOptions { sources, domain: "galactic".into(), ..DiscoveryOptions::default() };
        let events = vec![event(Vec::new(), false)];
        let setup =
            Setup { options: Some(Options::default()), discovery, events, replicated: true, ..Setup::default() };
        let state = State::from_setup(setup, Arc::default(), NOW).0;
        Self { state, reader: Reader::new("mcdns"), is_host_only, reaches, read: [None; 2] }
    }

    fn start(is_host_only: bool, reaches: [bool; 2], host: &Objects, addresses: [u8; 2]) -> Self {
        let mut this = Self::new(is_host_only, reaches);
        this.sync(Some(host), addresses, host_objects());
        this
    }

    /// Reads the members that it reaches, and the report if `host` is given.
    fn sync(&mut self, host: Option<&Objects>, addresses: [u8; 2], mut observations: Vec<Observation>) {
        let mut states = BTreeMap::new();
        for (index, member) in MEMBERS.into_iter().enumerate() {
            let reaches = self.reaches[index] && !self.is_host_only;
            if reaches && self.read[index].replace(addresses[index]) != Some(addresses[index]) {
                observations.extend(service(member, addresses[index]));
            }
            let behind = if self.read[index].is_some() { ListState::Stale } else { ListState::Unread };
            let list = ListId { scope: Scope::Member(member.into()), kind: ResourceKind::DiscoveredService };
            states.insert(list, if reaches { ListState::Current } else { behind });
        }
        let report = host.and_then(|host| self.reader.read(host).ok()?).map(Change::Report);
        let lists = Change::Lists(Lists { states, is_host_only: self.is_host_only });
        let objects = Change::Objects(observations, Some(InventoryReport::default()));
        let commit =
            self.state.process(Input::Source(event(report.into_iter().chain([lists, objects]).collect(), true)), NOW);
        assert!(!commit.failed);
    }

    fn address(&self, member: &str) -> Option<u8> {
        let name = OwnerName::parse(&format!("{member}.shop.galactic.svc.example.com")).unwrap();
        let entry = self.state.engine().snapshot().zone(&OwnerName::parse("example.com").unwrap())?.entry(&name)?;
        entry.rrsets.iter().find(|rrset| rrset.record_type == RecordType::A).map(|rrset| rrset.data()[0][3])
    }
}

fn event(changes: Vec<Change>, is_synced: bool) -> SourceEvent {
    let sync = Some(InitialSync { zones: is_synced, names: is_synced });
    SourceEvent::new(SourceId("kubernetes"), changes, Some(SourceStatus { sync, ..SourceStatus::default() }))
}

impl Site {
    fn new() -> Self {
        let (addresses, host) = ([1, 1], Objects::new());
        let replicas = (0..3).map(|index| Replica::start(index == HOST_ONLY, [true; 2], &host, addresses)).collect();
        Self { replicas, leader: 0, addresses, host }
    }

    fn step(&mut self, step: &Step) {
        match *step {
            Step::Change(member) => self.addresses[member] += 1,
            Step::Reach(replica, member, reaches) => self.replicas[replica].reaches[member] = reaches,
            Step::Restart(index) => {
                let reaches = self.replicas[index].reaches;
                self.replicas[index] = Replica::start(index == HOST_ONLY, reaches, &self.host, self.addresses);
            }
            Step::Lead(replica) => {
                // A replica has seen the last report of its predecessor before the Lease passes to it.
                self.replicas[replica].sync(Some(&self.host), self.addresses, Vec::new());
                self.leader = replica;
            }
            Step::Write => self.write(),
            Step::Watch(replica) => self.replicas[replica].sync(Some(&self.host), self.addresses, Vec::new()),
            Step::DeleteReport => self.host.clear(),
        }
        for (index, replica) in self.replicas.iter_mut().enumerate() {
            replica.state.process(Input::Role(Role { leads: index == self.leader, may_publish: true }), NOW);
            replica.sync(None, self.addresses, Vec::new());
        }
    }

    fn write(&mut self) {
        // Sequence numbers follow the clock, which advances with every version.
        let clock = self.replicas.iter().map(|replica| replica.state.report_sequence()).max().unwrap() + 1;
        let state = &self.replicas[self.leader].state;
        let (engine, mut planner) = (state.engine(), Planner::resume("mcdns", &self.host, state.report_sequence()));
        planner.set_lists(engine.discovery_domain().clone(), state.lists().clone());
        planner.set_clusters(engine.report_clusters());
        for key in engine.exporters() {
            planner.set(key.clone(), engine.report_entry(&key));
        }
        self.host.extend(planner.plan(Timestamp(clock.try_into().unwrap()), Duration::ZERO).unwrap());
    }

    fn settle(&mut self) {
        for step in [Step::Watch(self.leader), Step::Write, Step::Watch(0), Step::Watch(1), Step::Watch(HOST_ONLY)] {
            self.step(&step);
        }
    }

    fn answers(&self, member: usize) -> Vec<Option<u8>> {
        self.replicas.iter().map(|replica| replica.address(MEMBERS[member])).collect()
    }
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => (0..2_usize).prop_map(Step::Change),
        4 => (0..2_usize, 0..2_usize, any::<bool>()).prop_map(|(replica, member, is)| Step::Reach(replica, member, is)),
        2 => (0..3_usize).prop_map(Step::Restart),
        1 => (0..2_usize).prop_map(Step::Lead),
        3 => Just(Step::Write),
        4 => (0..3_usize).prop_map(Step::Watch),
        1 => Just(Step::DeleteReport),
    ]
}

#[test]
fn a_replica_keeps_newer_local_data_until_the_report_has_a_later_change() {
    let mut site = Site::new();
    site.settle();
    // The host is down, so nothing is written.
    site.step(&Step::Change(0));
    site.step(&Step::Reach(1, 0, false));
    assert_eq!(site.answers(0), [Some(2), Some(2), Some(1)]);
    site.step(&Step::Change(0));
    site.settle();
    assert_eq!(site.answers(0), [Some(3); 3]);
}

/// Sends a replica these objects, the report and the list state of an inventory, but no member lists.
fn with_inventory(replica: &mut Replica, list: (Inventory, ListState), objects: Vec<Observation>, host: &Objects) {
    let states = [(ListId { scope: Scope::Host, kind: list.0.kind() }, list.1)].into();
    let report = replica.reader.read(host).ok().flatten().map(Change::Report);
    let changes = [Change::Lists(Lists { states, is_host_only: false }), Change::Objects(objects, None)];
    replica.state.process(Input::Source(event(report.into_iter().chain(changes).collect(), true)), NOW);
}

/// Returns the entry of `ohio` in an inventory.
fn entry(inventory: Inventory, status: ConditionStatus) -> Observation {
    let ready = Some(Condition { status, since: None, reason: None });
    let fact = ClusterFact { ready, inventory: Some(inventory), ..ClusterFact::default() };
    Observation::new(ObjectKey::host(ResourceKind::Cluster, SYSTEM_NAMESPACE, "ohio"), Resource::Cluster(fact.into()))
}

/// Returns a site whose report has `ohio` as a Ready cluster of an inventory.
fn site_with(inventory: Inventory) -> Site {
    let mut site = Site::new();
    let states = [(ListId { scope: Scope::Host, kind: inventory.kind() }, ListState::Current)].into();
    let changes = vec![
        Change::Lists(Lists { states, is_host_only: false }),
        Change::Objects(vec![entry(inventory, ConditionStatus::True)], None),
    ];
    site.replicas[0].state.process(Input::Source(SourceEvent::new(SourceId("inventory"), changes, None)), NOW);
    site.write();
    site
}

#[test]
fn an_inventory_that_cannot_be_listed_comes_from_the_report_with_its_members() {
    let site = site_with(Inventory::Karmada);
    let mut new = Replica::new(false, [false; 2]);
    let domain = host_objects().split_off(MEMBERS.len());
    with_inventory(&mut new, (Inventory::Karmada, ListState::Unread), domain, &Objects::new());
    assert_eq!((new.address("ohio"), new.state.unread().next()), (None, Some("Karmada Cluster objects")));
    with_inventory(&mut new, (Inventory::Karmada, ListState::Unread), Vec::new(), &site.host);
    assert_eq!((new.address("ohio"), new.state.unread().next()), (Some(1), None));
}

#[test]
fn a_replica_keeps_probing_the_clusters_of_a_stale_inventory() {
    let site = site_with(Inventory::ArgoCd);
    let mut replica = Replica::new(false, [false; 2]);
    with_inventory(&mut replica, (Inventory::ArgoCd, ListState::Current), host_objects(), &Objects::new());
    let down = vec![entry(Inventory::ArgoCd, ConditionStatus::False)];
    with_inventory(&mut replica, (Inventory::ArgoCd, ListState::Stale), down, &site.host);
    let (name, state) = replica.state.engine().cluster_states().next().unwrap();
    assert_eq!((&**name, state.health), ("ohio", Health::NotReady));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

    #[test]
    fn no_server_denies_a_name_that_it_has_not_read_and_all_converge(steps in vec(step(), 0..40)) {
        let mut site = Site::new();
        for step in &steps {
            site.step(step);
            for (replica, member) in site.replicas.iter().flat_map(|replica| MEMBERS.map(|member| (replica, member))) {
                prop_assert!(replica.address(member).is_some() || replica.state.unread().next().is_some());
            }
        }
        // It is enough that the leader reads the members.
        for member in 0..2 {
            site.step(&Step::Reach(site.leader, member, true));
        }
        site.settle();
        for member in 0..2 {
            prop_assert_eq!(site.answers(member), [Some(site.addresses[member]); 3]);
        }
    }
}

#[test]
fn only_a_node_in_a_new_availability_zone_causes_a_review() {
    let mut state = Replica::start(false, [true; 2], &Objects::new(), [1, 1]).state;
    let mut now = NOW;
    for (name, label, is_new) in [("n1", "a", true), ("n2", "a", false), ("n3", "b", true)] {
        let key = |kind| ObjectKey::member(&"ohio".into(), kind, "", name);
        let node = NodeFact { region: Some("us".into()), availability_zone: Some(label.into()) };
        let objects = vec![
            Observation::new(key(ResourceKind::Node), Resource::Node(node)),
            Observation::new(key(ResourceKind::NodeNetworks), Resource::NodeNetworks(Vec::new())),
        ];
        state
            .process(Input::Source(event(vec![Change::Objects(objects, Some(InventoryReport::default()))], true)), now);
        now = now.plus_seconds(10);
        assert_eq!(state.process(Input::Tick, now).review, is_new, "{name}");
    }
}
