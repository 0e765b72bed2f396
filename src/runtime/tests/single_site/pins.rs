//! Tests that a site without links keeps its pins in its report, for Pods that start while the policy is missing.

use std::time::Duration;

use mcdns_model::{
    InventoryReport, ObjectKey, Observation, Resource, ResourceKind, Scope, Timestamp,
    report::{ListId, ListState, Lists},
    site::Links,
    traffic::{Failback, FailoverPolicy, Policy, Tier, failback::PinRequest},
};
use mcdns_runtime::{Change, Input};
use mcdns_sites::SiteEvent;

use super::world::{MEMBERS, PRIMARY, STANDBY, WEB, World, member_of, name_of, record_of};
use crate::site::{self, Server};

const NOW: Timestamp = Timestamp(1_000_000);

/// One installation with one Pod.
struct Installation {
    world: World,
    pod: Server,
}

fn request() -> PinRequest {
    PinRequest { time: NOW, cluster: MEMBERS[STANDBY].into() }
}

fn manual() -> FailoverPolicy {
    let tiers = MEMBERS.map(|name| Tier { clusters: vec![name.into()], ..Tier::default() });
    FailoverPolicy { tiers: tiers.to_vec(), failback: Failback::Manual, ..FailoverPolicy::default() }
}

impl Installation {
    fn new() -> Self {
        let mut this = Self { world: World::default(), pod: Server::start(site::setup(), NOW) };
        this.world.assign((WEB, PRIMARY));
        this.world.assign((WEB, STANDBY));
        this.replace_pod();
        this
    }

    /// Starts a Pod without state, while the host has no policy.
    fn replace_pod(&mut self) {
        self.pod = Server::start(site::setup(), self.pod.now.plus_seconds(1));
        let mut objects = self.world.objects_in_host();
        objects.retain(|one| !matches!(one.key.kind, ResourceKind::TrafficPolicy | ResourceKind::PolicyStatus));
        let mut lists = Lists::default();
        for (member, name) in MEMBERS.into_iter().enumerate() {
            objects.push(Observation::new(ObjectKey::observed_member(&name.into()), Resource::Member));
            objects.extend(self.world.objects_in(member));
            let list = ListId { scope: Scope::Member(name.into()), kind: ResourceKind::DiscoveredService };
            lists.states.insert(list, ListState::Current);
        }
        let mut changes = vec![Change::Site(SiteEvent::Links(Links::new()))];
        changes.extend(self.pod.read_own_report(&self.world.report).map(Change::Report));
        changes.extend([Change::Lists(lists), Change::Objects(objects, Some(InventoryReport::default()))]);
        self.pod.send(changes);
        self.pod.set_role(true, true);
        self.exchange_report();
    }

    /// Applies or deletes the policy.
    fn set_policy(&mut self, failover: Option<FailoverPolicy>) {
        let key = ObjectKey::host(ResourceKind::TrafficPolicy, "shop", "web");
        let observation = match failover {
            Some(failover) => {
                let policy = Policy { targets: vec![record_of(WEB)], failover, ..Policy::default() };
                Observation::new(key, Resource::TrafficPolicy(policy.into()))
            }
            None => Observation { key, object: None },
        };
        self.pod.send(vec![Change::Objects(vec![observation], Some(InventoryReport::default()))]);
        self.exchange_report();
    }

    fn exchange_report(&mut self) {
        self.pod.write_report(&mut self.world.report, Duration::ZERO);
        let version = self.pod.read_own_report(&self.world.report);
        self.pod.send(version.map(Change::Report).into_iter().collect());
    }

    /// The members in the answer.
    fn answer(&self) -> Vec<usize> {
        self.pod.query(&name_of(WEB)).expect("an answer").into_iter().map(member_of).collect()
    }

    fn statement_count(&self) -> usize {
        let version = site::decode(&self.world.report).expect("a report");
        version.report.statements.iter().map(|shard| shard.len()).sum()
    }
}

#[test]
fn a_pin_outlasts_a_pruned_policy_and_new_pods_until_it_is_ended() {
    let mut site = Installation::new();
    site.set_policy(Some(FailoverPolicy { pin: Some(request()), ..manual() }));
    site.set_policy(None);
    for _ in 0..2 {
        site.replace_pod();
        assert_eq!(site.answer(), [STANDBY]);
    }
    site.set_policy(Some(manual()));
    assert_eq!(site.answer(), [STANDBY]);

    site.set_policy(Some(FailoverPolicy { resume: [request().id()].into(), ..manual() }));
    assert_eq!(site.answer(), [PRIMARY]);
    site.set_policy(None);
    site.replace_pod();
    site.set_policy(Some(manual()));
    assert_eq!(site.answer(), [PRIMARY]);
}

#[test]
fn the_report_has_a_pin_until_an_hour_after_its_policy_is_deleted() {
    let mut site = Installation::new();
    site.set_policy(Some(manual()));
    assert_eq!(site.statement_count(), 0);
    site.set_policy(Some(FailoverPolicy { pin: Some(request()), ..manual() }));
    site.set_policy(None);
    // The deletion guard of the old Pod would keep the policy.
    site.replace_pod();
    assert_eq!(site.statement_count(), 1);

    site.pod.now = site.pod.now.plus_seconds(3600);
    site.pod.process(Input::Tick);
    site.exchange_report();
    assert_eq!(site.statement_count(), 0);
    site.replace_pod();
    assert_eq!(site.answer(), [PRIMARY, STANDBY]);
}
