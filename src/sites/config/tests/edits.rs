//! Edits of a policy that name unknown clusters and regions.

use mcdns_model::{
    ClusterFact,
    site::{Link, SiteOptions},
    traffic::{ExternalTarget, Policy, Tier, Weights},
};

use super::*;
use crate::{SiteEvent, Sites};

/// Builds a policy from words such as `tier:ohio`, `region:us`, `weight:ohio` and `external:vm`.
fn policy(words: &str) -> Policy {
    let (mut spec, mut weights) = (Policy::default(), BTreeMap::new());
    for (field, name) in words.split(' ').filter_map(|word| word.split_once(':')) {
        match field {
            "tier" => spec.failover.tiers.push(Tier { clusters: vec![name.into()], ..Tier::default() }),
            "region" => spec.failover.tiers.push(Tier { regions: vec![name.into()], ..Tier::default() }),
            "weight" => weights.extend([(name.into(), 1)]),
            _ => spec.external_targets.push(ExternalTarget { name: name.into(), ..ExternalTarget::default() }),
        }
    }
    spec.weights = (!weights.is_empty()).then_some(Weights::Static(weights));
    spec
}

fn policy_key() -> ObjectKey {
    ObjectKey::host(ResourceKind::TrafficPolicy, "shop", "web")
}

/// A server whose site is linked.
struct Replica {
    sites: Sites,
    engine: Engine,
}

impl Replica {
    fn starting() -> Self {
        let options = SiteOptions { name: "ohio".into(), ..SiteOptions::default() };
        let links = SiteEvent::Links([("ohio".into(), Link::default())].into());
        Self { sites: Sites::from_events(options, None, vec![links]), engine: engine() }
    }

    fn with(words: &str) -> Self {
        let mut this = Self::starting();
        this.sync();
        this.apply("first", 1, policy(words));
        this
    }

    fn sync(&mut self) {
        self.add_cluster("ohio", "us");
        self.sites.set_progress(true, true);
        self.add_cluster("tokyo", "jp");
    }

    fn observe(&mut self, observation: Observation) {
        let (mut local, now) = (vec![observation], Timestamp(1000));
        assert!((0..4).any(|_| {
            let changes = self.sites.resolve(&self.engine, take(&mut local), now);
            let update = self.engine.load(&changes.observations, None);
            self.sites.review(&self.engine, &update);
            !self.sites.needs_round(&self.engine, true, now)
        }));
    }

    fn add_cluster(&mut self, name: &str, region: &str) {
        let cluster = Resource::Cluster(ClusterFact { region: Some(region.into()), ..ClusterFact::default() }.into());
        self.observe(Observation::new(ObjectKey::host(ResourceKind::Cluster, "fed", name), cluster));
    }

    fn apply(&mut self, uid: &str, generation: i64, policy: Policy) {
        let object = Object::new(Resource::TrafficPolicy(policy.into()));
        let object = Object { uid: Some(uid.into()), object_generation: Some(generation), ..object };
        self.observe(Observation { key: policy_key(), object: Some(object.into()) });
    }

    fn statement(&self) -> Option<Statement> {
        self.sites.config.statement(&Key::Object(policy_key()))
    }

    #[track_caller]
    fn assert_in_force(&self, words: &str, refusals: usize) {
        assert_eq!(self.engine.facts().policy(&policy_key().namespaced_name()), Some(&policy(words).into()), "{words}");
        assert_eq!(self.sites.edits.findings().filter_map(Diagnostic::refused_key).count(), refusals, "{words}");
    }
}

#[test]
fn a_typo_changes_neither_the_policy_nor_the_report() {
    for (before, after) in [
        ("weight:ohio weight:tokyo", "weight:ohoi weight:tokyo"),
        ("tier:ohio tier:tokyo", "tier:ohoi tier:tokyo"),
        ("tier:ohio weight:ohio", "tier:ohio weight:ohoi"),
        ("tier:ohio", "weight:ohoi"),
        ("region:US", "region:su"),
        ("region:us", "tier:us"),
        ("tier:vm external:vm", "tier:mv external:vm"),
    ] {
        let mut replica = Replica::with(before);
        let statement = replica.statement().expect("a copy");
        for generation in [2, 3] {
            replica.apply("first", generation, policy(after));
            replica.assert_in_force(before, 1);
            assert_eq!(replica.statement().as_ref(), Some(&statement));
        }
        replica.apply("first", 4, policy("tier:tokyo"));
        replica.assert_in_force("tier:tokyo", 0);
    }
}

#[test]
fn other_edits_apply() {
    for (before, after) in [
        ("tier:ohio", "tier:paris tier:ohio"),
        ("tier:ohio tier:paris", "tier:paris"),
        ("tier:rome", "tier:paris"),
        ("weight:ohio", "weight:*"),
        ("region:us", "region:US region:eu"),
        ("tier:ohio", "tier:vm external:vm"),
    ] {
        let mut replica = Replica::with(before);
        replica.apply("first", 2, policy(after));
        replica.assert_in_force(after, 0);
    }
}

#[test]
fn a_refused_edit_applies_with_a_new_version_once_its_cluster_exists() {
    for after in ["tier:paris", "region:eu"] {
        let mut replica = Replica::with("tier:ohio");
        let version = |replica: &Replica| replica.sites.config.due_stamp(&policy_key()).expect("a stamp").1.version;
        let before = version(&replica);
        replica.apply("first", 2, policy(after));
        replica.add_cluster("paris", "eu");
        replica.assert_in_force(after, 0);
        assert!(version(&replica) > before);
    }
}

#[test]
fn a_refused_edit_ends_with_its_object() {
    let mut replica = Replica::with("tier:ohio");
    replica.apply("first", 2, policy("tier:rome"));
    replica.apply("second", 1, policy("tier:rome tier:tokyo"));
    replica.assert_in_force("tier:rome tier:tokyo", 0);
    replica.apply("second", 2, policy("tier:paris"));
    replica.observe(Observation { key: policy_key(), object: None });
    replica.add_cluster("paris", "eu");
    assert_eq!((replica.statement(), replica.sites.edits.findings().count()), (None, 0));
}

#[test]
fn a_new_replica_follows_the_status_until_it_has_read_the_clusters() {
    for (before, after, result, refusals) in [
        ("tier:ohio", "tier:ohoi", "tier:ohio", 1),
        ("tier:ohio", "tier:tokyo", "tier:tokyo", 0),
        ("tier:rome", "tier:paris", "tier:paris", 0),
    ] {
        let mut replica = Replica::starting();
        replica.apply("first", 2, policy(after).with_last_valid(policy(before).into(), Some(1)));
        replica.assert_in_force(before, 1);
        replica.sync();
        replica.assert_in_force(result, refusals);
    }
}

#[test]
fn a_replica_accepts_what_the_leader_has_accepted() {
    let mut replica = Replica::with("tier:ohio");
    replica.apply("first", 3, policy("tier:paris").with_last_valid(policy("tier:paris").into(), Some(3)));
    replica.assert_in_force("tier:paris", 0);
}
