//! Mass deletions are held until objects return or an operator releases them.

mod discovered;
mod replicas;
mod restore;
mod rule;

use std::{collections::BTreeSet, sync::Arc};

use mcdns_core::{
    check::FindingCode,
    model::{
        ClusterFact, ClusterName, ConditionStatus, DomainFact, EndpointsFact, Fact, HostWord, Kind, ObjectKey,
        Observation, Timestamp,
    },
};

use crate::records::federation::{
    Federation, SYSTEM, backends, cluster, cluster_at, domain, gone, host_object, ingress_record, items, member,
    member_object, node, slice,
};

/// A federation with `count` ingress records, each with an Ingress in c1.
fn federation(count: usize) -> (Federation, Vec<Observation>) {
    let ingresses: Vec<Observation> = (0..count)
        .map(|index| {
            let fact = Fact::LoadBalancer(items(&[&format!("10.0.0.{index}")]));
            member_object("c1", Kind::Ingress, &format!("web{index}"), fact)
        })
        .collect();
    let mut federation = Federation::default();
    federation.observe(vec![
        domain("galactic", "example.com"),
        cluster_at("c1", "us/us1", ConditionStatus::True),
        member("c1"),
    ]);
    federation.observe(ingresses.clone());
    let records = (0..count).map(|index| ingress_record(&format!("web{index}"), &[&format!("web{index}.example.com")]));
    federation.observe(records.collect());
    (federation, ingresses)
}

fn all_gone(observations: &[Observation]) -> Vec<Observation> {
    observations.iter().map(|observation| gone(observation.key.clone())).collect()
}

/// The record, created so many seconds after 1970.
fn at(mut record: Observation, seconds: i64) -> Observation {
    Arc::make_mut(record.object.as_mut().expect("it is there")).created = Some(Timestamp(seconds * 1000));
    record
}

fn released(checksum: &str) -> Observation {
    let mut observation = cluster_at("c1", "us/us1", ConditionStatus::True);
    let fact = match observation.object.take().map(|object| object.fact.clone()) {
        Some(Fact::Cluster(fact)) => ClusterFact { release: Some(checksum.to_owned()), ..fact },
        _ => ClusterFact::default(),
    };
    cluster("c1", fact)
}

fn released_by_domain(checksum: &str) -> Observation {
    let release = Some(checksum.to_owned());
    let fact = DomainFact { domain: "example.com".to_owned(), release, ..DomainFact::default() };
    host_object(Kind::Domain, SYSTEM, "galactic", Fact::Domain(fact))
}

fn checksum(federation: &Federation) -> String {
    let finding = federation.engine.findings().into_iter().find(|finding| finding.code == FindingCode::Held);
    let help = finding.and_then(|finding| finding.help).expect("a held loss says how to release it");
    help.split("mcdns.io/release=").nth(1).and_then(|rest| rest.split(' ').next()).expect("a checksum").to_owned()
}

#[test]
fn nine_may_go_at_once_and_ten_are_held() {
    let (mut nine, ingresses) = federation(9);
    nine.observe(all_gone(&ingresses));
    assert_eq!(nine.served().len(), 0);
    let (mut ten, ingresses) = federation(10);
    let update = ten.observe(all_gone(&ingresses));
    assert_eq!((ten.served().len(), update.accepted.len()), (10, 0));
    assert!(ten.findings().contains(&"held".to_owned()));
}

#[test]
fn a_record_that_is_only_held_is_explained_as_such() {
    let (mut federation, _) = federation(10);
    let name = "web3.example.com".parse().expect("a name");
    let conditions = |federation: &Federation| federation.engine.explain(&name).record.expect("a record").conditions;
    assert!(!conditions(&federation).iter().any(|one| one.starts_with("Held=")));
    federation.observe((0..10).map(|index| gone(ingress_record(&format!("web{index}"), &[]).key)).collect());
    let held = conditions(&federation).into_iter().find(|one| one.starts_with("Held=True")).expect("a condition");
    assert!(held.contains("vanished at once") && held.contains("mcdns.io/release="), "{held}");
}

#[test]
fn objects_that_come_back_end_the_hold() {
    let (mut federation, ingresses) = federation(10);
    federation.observe(all_gone(&ingresses));
    federation.observe(vec![ingresses[3].clone()]);
    assert_eq!(federation.served(), ["web3.example.com 180 A 10.0.0.3"]);
    assert!(!federation.findings().contains(&"held".to_owned()));
}

#[test]
fn the_others_wait_while_objects_come_back_one_by_one() {
    let (mut federation, ingresses) = federation(12);
    let at = |seconds: i64| Some(Timestamp(seconds * 1000));
    federation.now = at(100);
    federation.observe(all_gone(&ingresses));
    for (now, back) in [(200, 3), (259, 4), (318, 5)] {
        federation.now = at(now);
        federation.observe(vec![ingresses[back].clone()]);
        assert_eq!(federation.served().len(), 12, "{now}");
        assert_eq!(federation.engine.next_deadline(), at(now + 60));
    }
    // Those that are back are lost again: nothing is left, as before.
    federation.observe(all_gone(&ingresses[3..6]));
    assert_eq!((federation.served().len(), federation.engine.next_deadline()), (12, None));
    federation.observe(vec![ingresses[7].clone()]);
    federation.now = at(378);
    federation.observe(Vec::new());
    assert_eq!(federation.served(), ["web7.example.com 180 A 10.0.0.7"]);
    assert_eq!((federation.findings().contains(&"held".to_owned()), federation.engine.next_deadline()), (false, None));
}

#[test]
fn a_new_object_takes_nothing_away_but_a_new_node_replaces_the_last_one() {
    let (mut federation, ingresses) = federation(12);
    federation.observe(vec![node("c1", "n1", "us", "us1")]);
    federation.observe([all_gone(&ingresses), vec![gone(node("c1", "n1", "us", "us1").key)]].concat());
    let new = member_object("c1", Kind::Ingress, "new", Fact::LoadBalancer(items(&["10.0.0.99"])));
    federation.observe(vec![new]);
    assert_eq!(federation.served().len(), 12);
    let update = federation.observe(vec![node("c1", "n2", "us", "us2")]);
    assert_eq!(update.accepted.len(), 2, "one Node comes, and the other goes");
}

/// As in a cluster that is built anew: its EndpointSlices have other names.
#[test]
fn new_endpoint_slices_replace_held_ones() {
    let mut federation = federation(0).0;
    let slice = |name: &str| slice("c1", name, &[true]);
    let slices: Vec<Observation> = (0..12).map(|index| slice(&format!("nginx-{index}"))).collect();
    federation.observe(slices.clone());
    let at = |seconds: i64| Some(Timestamp(seconds * 1000));
    federation.now = at(100);
    assert_eq!(federation.observe(all_gone(&slices)).accepted.len(), 0);
    assert_eq!(federation.observe(vec![slice("nginx-new")]).accepted.len(), 1);
    // What becomes of the new one says nothing of the old ones.
    federation.now = at(130);
    federation.observe(vec![self::slice("c1", "nginx-new", &[false])]);
    federation.now = at(160);
    assert_eq!(federation.observe(Vec::new()).accepted.len(), 12);
    assert!(!federation.findings().contains(&"held".to_owned()));
}

#[test]
fn the_endpoint_slice_of_another_service_replaces_none() {
    let mut federation = federation(0).0;
    let slices: Vec<Observation> = (0..12).map(|index| slice("c1", &format!("nginx-{index}"), &[true])).collect();
    federation.observe(slices.clone());
    federation.now = Some(Timestamp(0));
    federation.observe(all_gone(&slices));
    let probe = EndpointsFact { service: "probe".into(), ..backends(&[true]) };
    federation.observe(vec![member_object("c1", Kind::EndpointSlice, "probe-1", Fact::Endpoints(probe))]);
    federation.now = Some(Timestamp(3_600_000));
    assert_eq!(federation.observe(Vec::new()).accepted.len(), 0);
    assert!(federation.findings().contains(&"held".to_owned()));
}

#[test]
fn a_cluster_that_was_cordoned_here_stays_so_while_its_deletion_is_held() {
    let (mut federation, _) = federation(12);
    federation.now = Some(Timestamp(0));
    federation.engine.ask_cordon(&"c1".into(), true, federation.now);
    assert_eq!(federation.served().len(), 0);
    federation.observe(vec![gone(cluster_at("c1", "us/us1", ConditionStatus::True).key)]);
    assert!(federation.findings().contains(&"held".to_owned()));
    assert_eq!(federation.served().len(), 0);
}

#[test]
fn a_restart_is_no_return() {
    let (mut before, ingresses) = federation(12);
    before.now = Some(Timestamp(1000));
    before.observe(all_gone(&ingresses));
    before.observe(vec![ingresses[3].clone()]);
    let mut known =
        vec![domain("galactic", "example.com"), cluster_at("c1", "us/us1", ConditionStatus::True), member("c1")];
    known.extend((0..12).map(|index| ingress_record(&format!("web{index}"), &[&format!("web{index}.example.com")])));
    known.extend(ingresses.clone());
    let mut after = Federation { now: before.now, ..Federation::default() };
    after.engine.remember(before.engine.memory());
    after.observe(known);
    // The source tells everything, and what has gone since it was last asked.
    after.observe([vec![ingresses[3].clone()], all_gone(&ingresses[..3]), all_gone(&ingresses[4..])].concat());
    assert_eq!(after.served().len(), 12);
    assert_eq!(after.engine.next_deadline(), Some(Timestamp(61_000)));
}

/// A test that makes and deletes one record after another loses nothing.
#[test]
fn objects_that_were_never_there_together_are_no_loss() {
    let mut federation = Federation::default();
    for index in 0..30 {
        federation.now = Some(Timestamp(1000 * index));
        let record = ingress_record(&format!("web{index}"), &["web.example.com"]);
        let key = record.key.clone();
        federation.observe(vec![record]);
        federation.observe(vec![gone(key)]);
    }
    assert_eq!(
        (federation.engine.record_keys().count(), federation.findings().contains(&"held".to_owned())),
        (0, false)
    );
}

#[test]
fn a_member_is_believed_when_it_deletes_one_object_after_another() {
    let (mut federation, ingresses) = federation(12);
    federation.now = Some(Timestamp(1000));
    for ingress in all_gone(&ingresses) {
        federation.observe(vec![ingress]);
    }
    assert_eq!(federation.served(), Vec::<String>::new());
}

/// What one object carries for many others.
#[test]
fn the_last_domain_cluster_member_and_node_stay_while_ten_objects_depend_on_them() {
    let node = node("c1", "n1", "us", "us1");
    let carriers = [
        domain("galactic", "example.com").key,
        cluster_at("c1", "us/us1", ConditionStatus::True).key,
        member("c1").key,
        node.key.clone(),
    ];
    for key in carriers {
        for (count, stays) in [(9, false), (10, true)] {
            let (mut federation, ingresses) = federation(count);
            federation.observe(vec![node.clone()]);
            let update = federation.observe(vec![gone(key.clone())]);
            assert_eq!(update.accepted.is_empty(), stays, "{key} with {count}");
            assert_eq!(federation.findings().contains(&"held".to_owned()), stays, "{key} with {count}");
            if !stays {
                continue;
            }
            // Whichever kind a source tells first: nothing goes.
            federation.observe(all_gone(&ingresses));
            assert_eq!(federation.served().len(), 10, "{key}");
        }
    }
}

#[test]
fn what_was_held_for_others_goes_with_them() {
    let (mut federation, _) = federation(10);
    federation.observe(vec![gone(domain("galactic", "example.com").key)]);
    assert_eq!(federation.served().len(), 10);
    let record = |index: usize| ingress_record(&format!("web{index}"), &[]).key;
    let update = federation.observe(vec![gone(record(1))]);
    assert_eq!(update.accepted.len(), 2, "a record and the Domain");
    assert_eq!((federation.served(), federation.engine.next_deadline()), (Vec::new(), None));
}

#[test]
fn where_no_domain_is_left_a_cluster_speaks_for_the_host() {
    let (mut federation, _) = federation(10);
    federation.observe(vec![gone(domain("galactic", "example.com").key)]);
    let help = federation.engine.findings().into_iter().find_map(|finding| finding.help).expect("a held loss");
    assert!(help.starts_with("if that is intended: kubectl annotate kubefedcluster c1 "), "{help}");
    assert!(federation.engine.held_members()["c1"].message.contains("Domain"));
    let checksum = checksum(&federation);
    federation.observe(vec![released(&checksum)]);
    assert_eq!(federation.served(), Vec::<String>::new());
}

#[test]
fn the_annotation_releases_once() {
    let (mut federation, ingresses) = federation(10);
    federation.observe(all_gone(&ingresses));
    let first = checksum(&federation);
    federation.observe(vec![released("0000000000000000")]);
    assert_eq!(federation.served().len(), 10);
    federation.observe(vec![released(&first)]);
    assert_eq!(federation.served().len(), 0);
    // The same loss again, with the annotation still there, is held under another checksum.
    federation.observe(ingresses.clone());
    federation.observe(all_gone(&ingresses));
    federation.observe(vec![released(&first)]);
    assert_eq!(federation.served().len(), 10);
    assert_ne!(checksum(&federation), first);
}

#[test]
fn a_record_that_came_back_has_its_name_before_one_that_is_only_held() {
    let mut federation = Federation::default();
    let (app, rival) = (ingress_record("app", &["app.example.com"]), ingress_record("rival", &["app.example.com"]));
    let others: Vec<Observation> =
        (0..12).map(|index| ingress_record(&format!("r{index}"), &[&format!("r{index}.example.com")])).collect();
    let load_balancer = Fact::LoadBalancer(items(&["192.0.2.1"]));
    federation.observe(vec![
        domain("galactic", "example.com"),
        cluster_at("c1", "us/us1", ConditionStatus::True),
        member("c1"),
        member_object("c1", Kind::Ingress, "app", load_balancer),
    ]);
    federation.observe([vec![at(app.clone(), 1), at(rival, 2)], others.clone()].concat());
    let served = federation.served();
    assert_eq!(served.len(), 1);
    let all =
        [vec![gone(app.key.clone()), gone(ObjectKey { name: "rival".into(), ..app.key.clone() })], all_gone(&others)];
    federation.observe(all.concat());
    assert_eq!(federation.served(), served, "it is held");
    federation.observe(vec![at(app, 9)]);
    assert_eq!(federation.served(), served, "the younger one is only held");
}

#[test]
fn a_record_that_is_back_as_it_was_ranks_as_before() {
    let mut federation = Federation::default();
    let records: Vec<Observation> =
        (0..12).map(|index| at(ingress_record(&format!("r{index}"), &[&format!("r{index}.example.com")]), 1)).collect();
    let mut observations = vec![
        domain("galactic", "example.com"),
        cluster_at("c1", "us/us1", ConditionStatus::True),
        member("c1"),
        member_object("c1", Kind::Ingress, "r0", Fact::LoadBalancer(items(&["192.0.2.1"]))),
        member_object("c1", Kind::Ingress, "young", Fact::LoadBalancer(items(&["192.0.2.2"]))),
    ];
    observations.extend(records.clone());
    federation.observe(observations);
    let served = federation.served();
    federation.observe(all_gone(&records));
    // Everything is computed again while they are held.
    federation.observe(vec![domain("other", "example.org")]);
    federation.observe(records);
    federation.observe(vec![at(ingress_record("young", &["r0.example.com"]), 5)]);
    assert_eq!(federation.served(), served, "the older one has the name");
}

#[test]
fn records_that_go_by_a_release_are_told() {
    let mut federation = Federation::default();
    federation.observe(vec![domain("galactic", "example.com")]);
    let records: Vec<Observation> =
        (0..12).map(|index| ingress_record(&format!("r{index}"), &[&format!("r{index}.example.com")])).collect();
    federation.observe(records.clone());
    federation.observe(all_gone(&records));
    let release = released_by_domain(&checksum(&federation));
    // Nothing else will say that they are gone: in the host they have been for long.
    assert_eq!(federation.engine.observe(&[release], None).records.len(), 12);
}

/// Twelve clusters, each with a load balancer for the record of its name.
fn twelve_clusters() -> (Federation, BTreeSet<ClusterName>) {
    let mut federation = Federation::default();
    let names: BTreeSet<ClusterName> = (10..22).map(|index| format!("c{index}").into()).collect();
    federation.observe(vec![domain("galactic", "example.com")]);
    for (index, name) in names.iter().enumerate() {
        let fact = Fact::LoadBalancer(items(&[&format!("10.0.0.{index}")]));
        federation.observe(vec![
            cluster_at(name, "us/us1", ConditionStatus::True),
            member(name),
            node(name, "n1", "us", "us1"),
            member_object(name, Kind::Ingress, name, fact),
            ingress_record(name, &[&format!("{name}.example.com")]),
        ]);
    }
    assert_eq!(federation.served().len(), 12);
    (federation, names)
}

fn key_of(cluster: &str) -> ObjectKey {
    ObjectKey::host(Kind::Cluster, SYSTEM, cluster)
}

/// KubeFedClusters are gone, and their members are watched no more.
fn leave(federation: &mut Federation, names: &BTreeSet<ClusterName>) {
    let observations: Vec<Observation> = names.iter().map(|name| gone(key_of(name))).collect();
    let word = HostWord { heard: names.clone(), left: names.clone() };
    federation.engine.observe_with(&observations, &word, None);
}

#[test]
fn what_is_in_clusters_stays_while_the_loss_of_all_of_them_is_held() {
    let (mut federation, names) = twelve_clusters();
    leave(&mut federation, &names);
    assert_eq!(federation.served().len(), 12);
    assert!(federation.findings().contains(&"held".to_owned()));
    // Over a restart too.
    let memory = serde_json::to_string(&federation.engine.memory()).expect("JSON");
    federation.engine.remember(serde_json::from_str(&memory).expect("what was written"));
    // Those that are back keep what they have until it is read; the others are really gone, with everything.
    federation.observe(vec![cluster_at("c13", "us/us1", ConditionStatus::True)]);
    assert_eq!(federation.served(), ["c13.example.com 180 A 10.0.0.3"]);
    assert!(!federation.findings().contains(&"held".to_owned()));
    federation.observe(vec![cluster_at("c14", "us/us1", ConditionStatus::True), member("c14")]);
    assert_eq!(federation.served(), ["c13.example.com 180 A 10.0.0.3"], "c14 is a new cluster");
}

/// As when the CRD of KubeFedClusters is deleted: one after another.
#[test]
fn clusters_that_leave_one_after_another_are_held_when_none_is_left() {
    let (mut federation, names) = twelve_clusters();
    let at = |seconds: i64| Some(Timestamp(seconds * 1000));
    for (seconds, name) in (100..).zip(&names) {
        federation.now = at(seconds);
        let word = HostWord { heard: [name.clone()].into(), left: [name.clone()].into() };
        federation.engine.observe_with(&[gone(key_of(name))], &word, federation.now);
        assert_eq!(federation.served().len(), 12, "{name}");
        assert_eq!(federation.findings().contains(&"held".to_owned()), seconds == 111, "{name}");
    }
    federation.now = at(1000);
    federation.observe(Vec::new());
    assert_eq!((federation.served().len(), federation.engine.next_deadline()), (12, None));
    let release = checksum(&federation);
    federation.observe(vec![released_by_domain(&release)]);
    assert_eq!(federation.served().len(), 0);
}

#[test]
fn a_cluster_that_leaves_alone_is_gone_after_a_moment_and_a_cordoned_one_at_once() {
    let (mut federation, _) = twelve_clusters();
    let at = |seconds: i64| Some(Timestamp(seconds * 1000));
    federation.now = at(100);
    let cordoned = ClusterFact { cordoned: true, ..ClusterFact::default() };
    federation.observe(vec![cluster("c11", cordoned), gone(key_of("c10"))]);
    assert_eq!((federation.served().len(), federation.engine.next_deadline()), (11, at(110)));
    federation.observe(vec![gone(key_of("c11"))]);
    assert_eq!(federation.engine.clusters().count(), 11);
    // One that comes back in time loses nothing, and the others do not wait longer for that.
    federation.observe(vec![gone(key_of("c12"))]);
    federation.observe(vec![cluster_at("c12", "us/us1", ConditionStatus::True)]);
    federation.now = at(110);
    federation.observe(Vec::new());
    assert_eq!((federation.served().len(), federation.engine.next_deadline()), (10, None));
}

/// As when a checkout replaces the files of a cluster.
#[test]
fn what_went_with_a_cluster_that_is_back_is_gone_after_a_while() {
    let (mut federation, _) = twelve_clusters();
    let at = |seconds: i64| Some(Timestamp(seconds * 1000));
    federation.now = at(100);
    let ingress = gone(ObjectKey::member(&"c10".into(), Kind::Ingress, "test", "c10"));
    federation.observe(vec![gone(key_of("c10"))]);
    federation.observe(vec![ingress]);
    federation.now = at(105);
    federation.observe(vec![cluster_at("c10", "us/us1", ConditionStatus::True)]);
    assert_eq!((federation.served().len(), federation.engine.next_deadline()), (12, at(165)));
    federation.now = at(165);
    federation.observe(Vec::new());
    assert_eq!((federation.served().len(), federation.engine.next_deadline()), (11, None));
}

#[test]
fn a_cluster_that_left_during_a_restart_is_not_counted() {
    let (_, names) = twelve_clusters();
    let mut after = Federation { now: Some(Timestamp(200_000)), ..Federation::default() };
    // As version 1 of the state directory has a KubeFedCluster that is settling.
    let hold = serde_json::json!({"scope": "Host", "kind": "Cluster", "keys": [key_of("c10")],
        "checksum": "3ab34f48d1f5b96e", "until": 110_000, "reason": "leaving"});
    let memory = serde_json::json!({"first_unready": {}, "holds": {"held": [hold], "used": [], "left": ["c10"]}});
    after.engine.remember(serde_json::from_value(memory).expect("version 1"));
    let mut known = vec![domain("galactic", "example.com")];
    for name in &names {
        known.extend([
            cluster_at(name, "us/us1", ConditionStatus::True),
            member(name),
            member_object(name, Kind::Ingress, name, Fact::LoadBalancer(items(&["10.0.0.1"]))),
            ingress_record(name, &[&format!("{name}.example.com")]),
        ]);
    }
    after.observe(known);
    assert_eq!(after.served().len(), 11);
    leave(&mut after, &names.into_iter().skip(1).collect());
    assert_eq!(after.served().len(), 11, "the loss of all that are left is held");
}

#[test]
fn what_is_in_clusters_goes_when_their_loss_is_released() {
    let (mut federation, names) = twelve_clusters();
    leave(&mut federation, &names);
    let release = checksum(&federation);
    let update = federation.observe(vec![released_by_domain(&release)]);
    assert_eq!(federation.served().len(), 0);
    let told = update.accepted.iter().filter(|one| one.object.is_none()).count();
    assert_eq!(told, 4 * 12, "KubeFedCluster, member, Node and Ingress of each");
    federation.observe(
        names.iter().flat_map(|name| [cluster_at(name, "us/us1", ConditionStatus::True), member(name)]).collect(),
    );
    assert_eq!(federation.served().len(), 0);
}

#[test]
fn a_source_that_says_what_is_gone_in_lost_clusters_takes_nothing_away_either() {
    let (mut federation, names) = twelve_clusters();
    let everything = names.iter().flat_map(|name| {
        let ingress = ObjectKey::member(name, Kind::Ingress, "test", name);
        [gone(key_of(name)), gone(ObjectKey::observed_member(name)), gone(ingress)]
    });
    federation.observe(everything.collect());
    assert_eq!(federation.served().len(), 12);
    let held = federation.findings().iter().filter(|code| *code == "held").count();
    assert_eq!(held, 1, "what is in the clusters is not released by itself");
}

#[test]
fn nothing_is_held_of_a_cluster_that_is_gone() {
    for watched in [true, false] {
        let (mut federation, ingresses) = federation(12);
        federation.observe(vec![cluster_at("c2", "eu/eu1", ConditionStatus::True)]);
        let c1 = BTreeSet::from([ClusterName::from("c1")]);
        if watched {
            leave(&mut federation, &c1);
        } else {
            let mut everything = all_gone(&ingresses);
            everything.extend([gone(key_of("c1")), gone(ObjectKey::observed_member(&"c1".into()))]);
            federation.observe(everything);
        }
        assert!(!federation.findings().contains(&"held".to_owned()));
        // A cluster of the same name, built anew and still empty.
        federation.observe(vec![cluster_at("c1", "us/us1", ConditionStatus::True), member("c1")]);
        assert_eq!(federation.served(), Vec::<String>::new());
    }
}

#[test]
fn what_is_held_of_a_cluster_goes_with_it() {
    let (mut federation, ingresses) = federation(12);
    federation.observe(vec![cluster_at("c2", "eu/eu1", ConditionStatus::True)]);
    federation.observe(all_gone(&ingresses));
    assert_eq!(federation.served().len(), 12);
    federation.observe(vec![gone(key_of("c1"))]);
    assert!(!federation.findings().contains(&"held".to_owned()));
    federation.observe(vec![cluster_at("c1", "us/us1", ConditionStatus::True), member("c1")]);
    assert_eq!(federation.served(), Vec::<String>::new());
}
