//! Traffic policies and drains in the engine.

mod classes;
mod client_rules;
mod cut_off;
mod default_check;
mod drains;
mod failback;
mod families;
mod health;
mod held_pools;
mod holds;
mod ingress_backends;
mod member_checks;
mod policies;
mod problems;
mod properties;
mod replicas;
mod simulated_checks;
mod weights;
mod when_none;

use std::{net::IpAddr, sync::Arc};

use builders::{SYSTEM, base_objects, service_record};
use mcdns_dns::{OwnerName, display_rdata};
use mcdns_engine::{Input, Update};
use mcdns_model::{
    NamespacedName, Object, ObjectKey, Observation, Origin, RecordId, RecordKind, Resource, ResourceKind,
    ServiceRecordFact, Timestamp,
    traffic::{
        AddressVerdict, CheckPolicy, FailoverPolicy, Policy, ProbeFlags, ProbeResult, Protocol, SteeredName, Tier,
        Weights,
    },
};

use crate::federation::{Federation, PREFIX};

/// Two clusters in one region and one in another.
const THREE: &str = "a us/us1: 10.0.0.1; b us/us2: 10.0.0.2; c eu/eu1: 10.0.0.3";

fn record() -> RecordId {
    RecordId::object(RecordKind::Service, NamespacedName::new("test", "nginx"))
}

fn nginx() -> Observation {
    service_record("test", "nginx", ServiceRecordFact::default())
}

fn policy() -> Policy {
    Policy { targets: vec![record()], ..Policy::default() }
}

fn checked() -> Policy {
    Policy { health_check: Some(Arc::new(CheckPolicy::new(Protocol::Http, 80))), ..policy() }
}

/// Tiers from `a b | c`.
fn tiers(text: &str) -> FailoverPolicy {
    let tier = |names: &str| Tier { clusters: names.split_whitespace().map(Into::into).collect(), ..Tier::default() };
    FailoverPolicy { tiers: text.split('|').map(tier).collect(), ..FailoverPolicy::default() }
}

fn weights(weights: &[(&str, u32)]) -> Weights {
    Weights::Static(weights.iter().map(|&(name, weight)| (name.into(), weight)).collect())
}

/// A policy, a drain or a status in the host cluster.
fn in_host(kind: ResourceKind, name: &str, resource: Resource) -> Observation {
    let namespace = if matches!(kind, ResourceKind::Drain | ResourceKind::DrainStatus) { SYSTEM } else { "test" };
    Observation::new(ObjectKey::host(kind, namespace, name), resource)
}

fn in_file(observation: Observation) -> Observation {
    let origin = Some(Origin { file: "host/traffic.yaml".into(), line: 1 });
    let object = observation.object.map(|object| Arc::new(Object { origin, ..Object::clone(&object) }));
    Observation { object, ..observation }
}

fn host_policy(name: &str, policy: Policy) -> Observation {
    in_host(ResourceKind::TrafficPolicy, name, Resource::TrafficPolicy(policy.into()))
}

fn file_policy(policy: Policy) -> Observation {
    in_file(host_policy("web", policy))
}

/// A federation with a clock, the record test/nginx and further objects.
fn federation(clusters: &str, more: Vec<Observation>) -> Federation {
    let mut federation = Federation { now: Some(Timestamp(0)), ..Federation::default() };
    federation.load([base_objects(clusters), vec![nginx()], more].concat());
    federation
}

/// A federation with a policy from a file, in which every address passes.
fn with_policy(clusters: &str, policy: Policy) -> Federation {
    let mut federation = federation(clusters, vec![file_policy(policy)]);
    federation.fail(&[]);
    federation
}

/// The name of test/nginx at a level such as `us1.us`; the global name for an empty one.
fn level(level: &str) -> String {
    format!("{PREFIX}.{level}.example.com").replace("..", ".")
}

impl Federation {
    /// Reports results for all probes: `verdict` returns that of an address, if there is one yet.
    fn probe(&mut self, verdict: impl Fn(IpAddr) -> Option<AddressVerdict>) -> Update {
        let results = self.engine.traffic().probe_results().filter_map(|(probe, _)| {
            let result =
                ProbeResult { reason: "connection refused".to_owned(), ..ProbeResult::new(verdict(probe.address)?) };
            Some((probe.clone(), result))
        });
        let results = results.collect();
        let update = self.engine.step(Input::Probes(results, ProbeFlags::default()), self.now);
        assert_eq!(update.refused, []);
        update
    }

    /// Makes these addresses fail, and all others pass.
    fn fail(&mut self, failing: &[&str]) -> Update {
        let fails = |address: IpAddr| failing.contains(&&*address.to_string());
        self.probe(|address| Some(if fails(address) { AddressVerdict::Failing } else { AddressVerdict::Passing }))
    }

    /// Lets time pass until `seconds` after the start, stopping at each deadline.
    fn wait_until(&mut self, seconds: i64) {
        let end = Timestamp(seconds * 1000);
        while let Some(deadline) = self.engine.next_deadline().filter(|deadline| *deadline <= end) {
            assert!(Some(deadline) > self.now, "a deadline has passed without effect");
            self.now = Some(deadline);
            self.load(Vec::new());
        }
        self.now = Some(end);
    }

    /// The zone's content at a level of test/nginx, with `10.0.0.` left out.
    fn content(&self, at: &str) -> String {
        self.rrsets_at(&level(at)).join(", ").replace("10.0.0.", "").replace(PREFIX, "P")
    }

    /// This server's answers at a level of test/nginx.
    fn answers(&self, at: &str) -> String {
        self.answers_at(&level(at))
    }

    /// `pool*weight=data` for each pool, and `N%: …` for each stage if there are several.
    fn answers_at(&self, name: &str) -> String {
        let name = OwnerName::parse(name).expect("a name");
        let steered = self.engine.default_view().snapshot().steering().get(&name);
        steered.map_or_else(|| "unsteered".to_owned(), |steered| Self::describe(steered))
    }

    fn describe(steered: &SteeredName) -> String {
        let stages = steered.stages.iter().map(|stage| {
            let pools = stage.pools.iter().map(|pool| {
                let data = pool
                    .rrsets
                    .iter()
                    .flat_map(|set| set.data().iter().map(|data| display_rdata(set.record_type, data)));
                let weight = if steered.selection.one_pool { format!("*{}", pool.weight) } else { String::new() };
                format!("{}{weight}={}", pool.name, data.collect::<Vec<_>>().join("+"))
            });
            let share = if steered.stages.len() > 1 { format!("{}%: ", stage.percent) } else { String::new() };
            share + &pools.collect::<Vec<_>>().join(" ")
        });
        stages.collect::<Vec<_>>().join("; ").replace("10.0.0.", "").replace(PREFIX, "P")
    }

    /// `Type:Reason` of the true conditions of a policy in test, and `!Healthy:Reason`.
    fn policy_conditions(&self, name: &str) -> String {
        let report = self.engine.inspect().report_policy(&NamespacedName::new("test", name)).expect("a policy");
        let shown = report.conditions.iter().filter(|one| one.status || one.condition_type == "Healthy");
        let shown =
            shown.map(|one| format!("{}{}:{}", if one.status { "" } else { "!" }, one.condition_type, one.reason));
        shown.skip(1).collect::<Vec<_>>().join(" ")
    }
}
