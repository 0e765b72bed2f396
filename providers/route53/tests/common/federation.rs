//! A real engine with one record, its clusters and its policy. Nothing is probed: tests report the verdicts.

use std::{
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard},
};

use mcdns_core::{
    discovery::{DiscoveryOptions, SourceKind, WorkloadKind, WorkloadRef},
    model::{
        ClusterFact, Condition, ConditionStatus, DomainFact, Endpoint, EndpointsFact, Extension, ExtensionKind, Fact,
        HostAddressesFact, IngressRecordFact, Kind, LoadBalancerItem, NamespacedName, Object, ObjectKey, Observation,
        Origin, RecordKind, Scope, ServiceRecordFact, Timestamp,
    },
    records::{EmptyLevels, Engine, Options, TrafficOptions, Update},
    traffic::{AddressVerdict, Failover, HealthCheck, ProbeResult, Protocol, TargetRef, Tier, TrafficPolicy, Weights},
};
use mcdns_publish::{EngineSource, WithEngine};
use serde_json::json;

use super::APEX;

/// The global name of the service record, as Route 53 spells it.
pub(crate) const GLOBAL: &str = "web.shop.fed.svc.example.com.";
/// Load balancers with public addresses; the second is dual-stack.
pub(crate) const OHIO_LB: &str = "a.us-east-2.elb.amazonaws.com";
pub(crate) const TOKYO_LB: &str = "b.elb.ap-northeast-1.amazonaws.com";
/// Alias targets that tell Route 53 nothing about their backends.
pub(crate) const WITHOUT_HEALTH: [&str; 3] =
    ["a.execute-api.us-east-2.amazonaws.com", "a.us-east-2.vpce.amazonaws.com", "a.awsglobalaccelerator.com"];
const SYSTEM: &str = "kube-federation-system";

pub(crate) struct Federation {
    engine: Arc<Mutex<Engine>>,
    kind: RecordKind,
}

fn present(key: ObjectKey, fact: Fact) -> Observation {
    Observation { key, object: Some(Arc::new(Object::new(fact))) }
}

impl Federation {
    /// A service record in clusters written as `name region target...; ...`.
    pub(crate) fn service(clusters: &str) -> Self {
        Self::service_with(clusters, false)
    }

    pub(crate) fn service_with(clusters: &str, allow_without_endpoints: bool) -> Self {
        let fact =
            ServiceRecordFact { domain_ref: "fed".into(), allow_without_endpoints, ..ServiceRecordFact::default() };
        Self::new(RecordKind::Service, Kind::ServiceRecord, Fact::ServiceRecord(fact), clusters)
    }

    /// An ingress record with these hosts.
    pub(crate) fn ingress(hosts: &[&str], clusters: &str) -> Self {
        let fact = IngressRecordFact { hosts: hosts.iter().map(|&host| host.to_owned()).collect(), ttl: 60 };
        Self::new(RecordKind::Ingress, Kind::IngressRecord, Fact::IngressRecord(fact), clusters)
    }

    /// The same names from a labelled Ingress with one host and one address in each cluster, without a record object.
    pub(crate) fn discovered(host: &str, clusters: &str) -> Self {
        let federation = Self::ingress(&[], clusters);
        let mut observations =
            vec![Observation { key: ObjectKey::host(Kind::IngressRecord, "shop", "web"), object: None }];
        for words in clusters.split(';').map(|cluster| cluster.split_whitespace().collect::<Vec<_>>()) {
            let fact = json!({"Ingress": {"is_labelled": true, "hosts": [host], "load_balancer": [{"ip": words[2]}]}});
            let fact: Extension = serde_json::from_value(fact).expect("a fact");
            let key = ExtensionKind::Ingress.key(Scope::Member(words[0].into()), "shop", "web");
            observations.push(present(key, fact.to_fact()));
        }
        federation.observe(&observations);
        federation
    }

    fn new(kind: RecordKind, object: Kind, record: Fact, clusters: &str) -> Self {
        let options = TrafficOptions { awaits_publishers: true, ..TrafficOptions::default() };
        let engine = Engine::new(Options::default()).with_traffic_options(options);
        let engine =
            engine.with_discovery(DiscoveryOptions { sources: [SourceKind::Labels].into(), ..Default::default() });
        let federation = Self { engine: Arc::new(Mutex::new(engine)), kind };
        let resolved = |host, addresses: &[&str]| {
            let addresses = addresses.iter().map(|text| text.parse().expect("an address")).collect();
            present(
                ObjectKey::host_addresses(host),
                Fact::HostAddresses(HostAddressesFact { addresses, ttl: Some(60) }),
            )
        };
        let domain = Fact::Domain(DomainFact { domain: APEX.to_owned(), ..DomainFact::default() });
        federation.observe(&[
            present(ObjectKey::host(Kind::Domain, SYSTEM, "fed"), domain),
            present(ObjectKey::host(object, "shop", "web"), record),
            resolved(OHIO_LB, &["52.9.0.1"]),
            resolved(TOKYO_LB, &["52.9.0.2", "2600:1f14::9"]),
        ]);
        federation.observe(&WITHOUT_HEALTH.map(|host| resolved(host, &["52.9.0.3"])));
        federation.set_clusters(clusters);
        federation
    }

    pub(crate) fn engine(&self) -> MutexGuard<'_, Engine> {
        self.engine.lock().expect("an engine")
    }

    pub(crate) fn shared(&self) -> WithEngine {
        let engine = self.engine.clone();
        Arc::new(move |ask| ask(&engine.lock().expect("an engine")))
    }

    /// The names without empty levels.
    pub(crate) fn source(&self) -> EngineSource {
        EngineSource::new(self.shared(), EmptyLevels::Omit)
    }

    fn observe(&self, observations: &[Observation]) -> Update {
        self.engine().observe(observations, Some(Timestamp(0)))
    }

    /// Adds or replaces clusters.
    pub(crate) fn set_clusters(&self, clusters: &str) {
        let mut observations = Vec::new();
        for cluster in clusters.split(';') {
            let words: Vec<&str> = cluster.split_whitespace().collect();
            let (name, ready) =
                (words[0].into(), Condition { status: ConditionStatus::True, since: None, reason: None });
            let fact = ClusterFact {
                ready: Some(ready),
                region: Some(words[1].into()),
                availability_zones: vec![format!("{}a", words[1]).into()],
                ..ClusterFact::default()
            };
            let item = |text: &&str| match text.parse::<IpAddr>() {
                Ok(_) => LoadBalancerItem { ip: Some((*text).into()), hostname: None },
                Err(_) => LoadBalancerItem { ip: None, hostname: Some((*text).into()) },
            };
            let kind = if self.kind == RecordKind::Service { Kind::Service } else { Kind::Ingress };
            observations.extend([
                present(ObjectKey::host(Kind::Cluster, SYSTEM, words[0]), Fact::Cluster(fact)),
                present(ObjectKey::observed_member(&name), Fact::Member),
                present(
                    ObjectKey::member(&name, kind, "shop", "web"),
                    Fact::LoadBalancer(words[2..].iter().map(item).collect()),
                ),
                slice(words[0], 1),
            ]);
            // An Ingress would keep its addresses for the grace period.
            if kind == Kind::Ingress && words.len() == 2 {
                observations.push(Observation { key: ObjectKey::member(&name, kind, "shop", "web"), object: None });
            }
        }
        self.observe(&observations);
    }

    pub(crate) fn set_ready(&self, cluster: &str, endpoints: u8) {
        self.observe(&[slice(cluster, endpoints)]);
    }

    /// Sets or removes the policy, as a file would.
    pub(crate) fn set_policy(&self, policy: Option<TrafficPolicy>) -> Update {
        let object = policy.map(|policy| {
            let kind = if self.kind == RecordKind::Service { WorkloadKind::Service } else { WorkloadKind::Ingress };
            let workload = WorkloadRef { kind, name: NamespacedName::new("shop", "web") };
            let policy = TrafficPolicy { target_refs: vec![TargetRef::to(&workload.record(None))], ..policy };
            let origin = Some(Origin { file: "policy.yaml".into(), line: 1 });
            Arc::new(Object { origin, ..Object::new(Extension::TrafficPolicy(Arc::new(policy)).to_fact()) })
        });
        self.observe(&[Observation { key: ExtensionKind::TrafficPolicy.host_key("shop", "web"), object }])
    }

    /// Makes these addresses fail mcdns's own check, and all others pass.
    pub(crate) fn fail(&self, failing: &[&str]) -> Update {
        let mut engine = self.engine();
        let result = |address: IpAddr| {
            let fails = failing.contains(&&*address.to_string());
            ProbeResult::new(if fails { AddressVerdict::Failing } else { AddressVerdict::Passing })
        };
        let results = engine.probes().map(|(key, _)| (key.clone(), result(key.address))).collect();
        engine.observe_probes(results, Some(Timestamp(0)))
    }
}

fn slice(cluster: &str, ready: u8) -> Observation {
    let endpoints = (0..ready).map(|last| Endpoint { address: Some([10, 0, 0, last].into()), ready: true });
    let fact = EndpointsFact { service: "web".into(), endpoints: endpoints.collect() };
    present(ObjectKey::member(&cluster.into(), Kind::EndpointSlice, "shop", "web-1"), Fact::Endpoints(fact))
}

/// A policy from words: `check`, `near`, `tiers=a+b/c`, `weights=a:80+b:20`.
pub(crate) fn policy(words: &str) -> TrafficPolicy {
    let mut policy = TrafficPolicy::default();
    for word in words.split_whitespace() {
        match word.split_once('=').unwrap_or((word, "")) {
            ("check", _) => policy.health_check = Some(Arc::new(HealthCheck::new(Protocol::Http, 80))),
            ("near", _) => policy.proximity = true,
            ("tiers", tiers) => {
                let tier =
                    |names: &str| Tier { clusters: names.split('+').map(Into::into).collect(), ..Tier::default() };
                policy.failover = Failover { tiers: tiers.split('/').map(tier).collect(), ..Failover::default() };
            }
            (key, weights) => {
                assert_eq!(key, "weights");
                let pairs = weights.split('+').map(|pair| pair.split_once(':').expect("name:weight"));
                let weights = pairs.map(|(name, weight)| (name.into(), weight.parse().expect("a weight")));
                policy.weights = Some(Weights::Static(weights.collect()));
            }
        }
    }
    policy
}
