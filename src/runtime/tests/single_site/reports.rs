//! Tests two replicas and a host-only server that share a site report, while members become unreachable, replicas lose
//! their state, the leader changes and the report is deleted.

use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, Inventory, InventoryReport, NodeFact, ObjectKey, Observation, Resource,
    ResourceKind, Scope, Timestamp,
    member::Health,
    report::{ListId, ListState, Lists},
};
use mcdns_runtime::{Change, Input};
use mcdns_sites::report::Objects;
use proptest::{collection::vec, prelude::*};

use super::{
    HOST_ONLY,
    replica::{Faults, Replica},
    set,
    world::{World, name_of},
};
use crate::site::{self, Server};

const NOW: Timestamp = Timestamp(1_000_000);
/// For each member, the Service that no other has.
const OWN_SERVICE: [usize; 2] = [2, 3];

/// A site whose replicas read the report only in a step of their own.
struct Site {
    world: World,
    replicas: [Replica; 3],
    faults: [Faults; 3],
    leader: usize,
    /// The last octet of the address in each member.
    addresses: [u8; 2],
    now: Timestamp,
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

fn address(server: &Server, member: usize) -> Option<u8> {
    server.last_octets(&name_of(OWN_SERVICE[member])).pop()
}

impl Site {
    fn new() -> Self {
        let replicas = [0, 1, 2].map(|index| Replica::start(None, index == HOST_ONLY, false, NOW));
        let faults = Default::default();
        let mut this = Self { world: World::default(), replicas, faults, leader: 0, addresses: [0; 2], now: NOW };
        (0..2).for_each(|member| this.change(member));
        (0..3).for_each(|index| this.watch(index, true));
        this
    }

    fn change(&mut self, member: usize) {
        self.addresses[member] += 1;
        self.world.services.insert((OWN_SERVICE[member], member), [192, 0, 2, self.addresses[member]].into());
    }

    fn watch(&mut self, index: usize, reads_report: bool) {
        self.faults[index].is_report_forbidden = !reads_report;
        self.replicas[index].server.now = self.now;
        self.replicas[index].watch(&self.world, &self.faults[index]);
    }

    fn step(&mut self, step: &Step) {
        // Sequence numbers follow the clock.
        self.now.0 += 1;
        match *step {
            Step::Change(member) => self.change(member),
            Step::Reach(index, member, reaches) => set(&mut self.faults[index].silent_members, member, !reaches),
            Step::Restart(index) => {
                self.replicas[index] = Replica::start(None, index == HOST_ONLY, false, self.now);
                self.watch(index, true);
            }
            Step::Lead(index) => {
                // A replica has seen the last report of its predecessor before the Lease passes to it.
                self.watch(index, true);
                self.leader = index;
            }
            Step::Write => self.replicas[self.leader].write_report(&mut self.world, usize::MAX),
            Step::Watch(index) => self.watch(index, true),
            Step::DeleteReport => self.world.report.clear(),
        }
        for index in 0..3 {
            self.replicas[index].set_leads(index == self.leader);
            self.watch(index, false);
        }
    }

    fn settle(&mut self) {
        for step in [Step::Watch(self.leader), Step::Write, Step::Watch(0), Step::Watch(1), Step::Watch(HOST_ONLY)] {
            self.step(&step);
        }
    }

    fn answers(&self, member: usize) -> Vec<Option<u8>> {
        self.replicas.iter().map(|replica| address(&replica.server, member)).collect()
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
fn with_inventory(replica: &mut Server, list: (Inventory, ListState), objects: Vec<Observation>, host: &Objects) {
    let states = [(ListId { scope: Scope::Host, kind: list.0.kind() }, list.1)].into();
    let report = replica.read_own_report(host).map(Change::Report);
    let changes = [Change::Lists(Lists { states, is_host_only: false }), Change::Objects(objects, None)];
    replica.send(report.into_iter().chain(changes).collect());
}

/// Returns the entry of `ohio` in an inventory.
fn entry(inventory: Inventory, status: ConditionStatus) -> Observation {
    let ready = Some(Condition { status, since: None, reason: None });
    let fact = ClusterFact { ready, inventory: Some(inventory), ..ClusterFact::default() };
    Observation::new(site::system(ResourceKind::Cluster, "ohio"), Resource::Cluster(fact.into()))
}

/// Returns a site whose report has `ohio` as a Ready cluster of an inventory.
fn site_with(inventory: Inventory) -> Site {
    let mut site = Site::new();
    let states = [(ListId { scope: Scope::Host, kind: inventory.kind() }, ListState::Current)].into();
    let changes = vec![
        Change::Lists(Lists { states, is_host_only: false }),
        Change::Objects(vec![entry(inventory, ConditionStatus::True)], None),
    ];
    site.replicas[0].server.send_from("inventory", changes);
    site.replicas[0].write_report(&mut site.world, usize::MAX);
    site
}

#[test]
fn an_inventory_that_cannot_be_listed_comes_from_the_report_with_its_members() {
    let site = site_with(Inventory::Karmada);
    let mut new = Server::start(site::setup(), NOW);
    let domain = vec![site::domain()];
    with_inventory(&mut new, (Inventory::Karmada, ListState::Unread), domain, &Objects::new());
    assert_eq!((address(&new, 0), new.state.unread().next()), (None, Some("Karmada Cluster objects")));
    with_inventory(&mut new, (Inventory::Karmada, ListState::Unread), Vec::new(), &site.world.report);
    assert_eq!((address(&new, 0), new.state.unread().next()), (Some(1), None));
}

#[test]
fn a_replica_keeps_probing_the_clusters_of_a_stale_inventory() {
    let site = site_with(Inventory::ArgoCd);
    let mut replica = Server::start(site::setup(), NOW);
    with_inventory(
        &mut replica,
        (Inventory::ArgoCd, ListState::Current),
        site.world.objects_in_host(),
        &Objects::new(),
    );
    let down = vec![entry(Inventory::ArgoCd, ConditionStatus::False)];
    with_inventory(&mut replica, (Inventory::ArgoCd, ListState::Stale), down, &site.world.report);
    let (name, state) = replica.state.engine().facts().cluster_states().next().unwrap();
    assert_eq!((&**name, state.health), ("ohio", Health::NotReady));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

    #[test]
    fn no_server_denies_a_name_that_it_has_not_read_and_all_converge(steps in vec(step(), 0..40)) {
        let mut site = Site::new();
        for step in &steps {
            site.step(step);
            for (server, member) in site.replicas.iter().flat_map(|replica| [0, 1].map(|member| (&replica.server, member))) {
                prop_assert!(address(server, member).is_some() || server.state.unread().next().is_some());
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
    let [Replica { mut server, .. }, ..] = Site::new().replicas;
    for (name, label, is_new) in [("n1", "a", true), ("n2", "a", false), ("n3", "b", true)] {
        let key = |kind| ObjectKey::member(&"ohio".into(), kind, "", name);
        let node = NodeFact { region: Some("us".into()), availability_zone: Some(label.into()) };
        let objects = vec![
            Observation::new(key(ResourceKind::Node), Resource::Node(node)),
            Observation::new(key(ResourceKind::NodeNetworks), Resource::NodeNetworks(Vec::new())),
        ];
        server.send(vec![Change::Objects(objects, Some(InventoryReport::default()))]);
        server.now = server.now.plus_seconds(10);
        assert_eq!(server.process(Input::Tick).review, is_new, "{name}");
    }
}
