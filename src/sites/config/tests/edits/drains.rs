//! Edits of a Drain that add names without a match.

use mcdns_model::traffic::Drain;

use super::*;

/// Builds a Drain from its cluster, and words such as `to:tokyo`, `namespace:shop` and `record:web`.
fn drain(words: &str) -> Resource {
    let cluster = words.split(' ').next().expect("a cluster");
    let mut spec = Drain::new(cluster.into());
    for (field, name) in words.split(' ').filter_map(|word| word.split_once(':')) {
        match field {
            "to" => spec.to = Some(name.into()),
            "namespace" => spec.namespaces.push(name.into()),
            _ => spec.records.push(name.into()),
        }
    }
    Resource::Drain(spec.into(), None)
}

fn drain_key() -> ObjectKey {
    ObjectKey::host(ResourceKind::Drain, "fed", "move")
}

impl Replica {
    fn draining(words: &str) -> Self {
        let mut this = Self::starting();
        this.sync();
        this.apply_drain(1, drain(words));
        this
    }

    fn apply_drain(&mut self, generation: i64, drain: Resource) {
        let object = Object { uid: Some("first".into()), object_generation: Some(generation), ..Object::new(drain) };
        self.observe(Observation { key: drain_key(), object: Some(object.into()) });
    }

    #[track_caller]
    fn assert_drains(&self, words: &str, refusals: usize) {
        let in_force = self.engine.facts().traffic_object(&drain_key()).expect("a Drain");
        assert_eq!(in_force.resource, drain(words), "{words}");
        assert_eq!(self.sites.edits.findings().filter_map(Finding::refused_key).count(), refusals, "{words}");
    }
}

const TYPOS: [(&str, &str, &str); 7] = [
    ("ohio", "ohoi", "spec.cluster"),
    ("ohio", "ohio to:tokio", "spec.to"),
    ("ohio to:tokyo", "ohio to:tokio", "spec.to"),
    ("ohio", "ohio record:wbe", "spec.records"),
    ("ohio record:web", "ohio record:wbe", "spec.records"),
    ("ohio record:web record:deleted", "ohio record:wbe", "spec.records"),
    ("ohio namespace:shop record:web", "ohio namespace:shpo record:web", "spec.namespaces"),
];

#[test]
fn a_typo_changes_neither_the_drain_nor_the_report() {
    let statement = |replica: &Replica| replica.sites.config.statement(&Key::Object(drain_key())).expect("a copy");
    for (before, after, field) in TYPOS {
        let mut replica = Replica::draining(before);
        let reported = statement(&replica);
        replica.apply_drain(2, drain(after));
        replica.assert_drains(before, 1);
        assert_eq!(statement(&replica), reported);
        let text = replica.sites.edits.findings().next().expect("a refusal").to_string();
        assert!(text.contains(field) && text.contains("the edit returns traffic to ohio"), "{text}");
        replica.apply_drain(3, drain("tokyo"));
        replica.assert_drains("tokyo", 0);
    }
}

#[test]
fn a_wider_drain_with_a_typo_is_refused() {
    let mut replica = Replica::draining("ohio namespace:shop");
    replica.apply_drain(2, drain("ohio namespace:shop namespace:blgo"));
    replica.assert_drains("ohio namespace:shop", 1);
}

#[test]
fn other_edits_apply() {
    for (before, after) in [
        ("ohio", "tokyo"),
        ("ohoi", "ohio"),
        ("ohoi", "oiho"),
        ("ohio", "ohio to:tokyo"),
        ("ohio", "ohio record:web"),
        ("ohio record:wbe", "ohio record:bew"),
        ("ohio record:web record:deleted", "ohio record:deleted"),
    ] {
        let mut replica = Replica::draining(before);
        replica.apply_drain(2, drain(after));
        replica.assert_drains(after, 0);
    }
}

#[test]
fn a_refused_edit_applies_once_its_name_matches() {
    let mut replica = Replica::draining("ohio record:web");
    replica.apply_drain(2, drain("paris record:api"));
    replica.add_cluster("paris", "eu");
    replica.assert_drains("ohio record:web", 1);
    replica.add_record("api");
    replica.assert_drains("paris record:api", 0);
}

#[test]
fn a_new_replica_follows_the_status() {
    for (before, after, _) in TYPOS {
        let mut edit = drain(after);
        let spec = drain(before).into_traffic_spec().expect("a Drain");
        edit.set_last_valid(Some(LastValidSpec { spec, generation: Some(1), invalid_generation: None }));
        let mut replica = Replica::starting();
        replica.apply_drain(2, edit);
        replica.assert_drains(before, 1);
        replica.sync();
        replica.assert_drains(before, 1);
    }
}
