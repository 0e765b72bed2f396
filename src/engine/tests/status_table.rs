//! Statuses and conditions of records.

use std::sync::Arc;

use builders::{
    SYSTEM, backends, base_objects, cluster, cluster_at, domain, endpoints, gone, host_object, ingress, ingress_record,
    items, member, member_object, node, placement, service, service_alone, service_record, slice,
};
use mcdns_engine::{Options, Staged, StatusEntries};
use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, DomainFact, EndpointsFact, NamespacedName, Observation, Origin,
    PlacementFact, RecordId, RecordKind, Resource, ResourceKind, ServiceRecordFact, Timestamp, Unreadable,
};
use rstest::rstest;

use crate::federation::{Federation, lines};

const TWO: &str = "c1 us/us1: -; c2 eu/eu1: -";

fn allowing() -> ServiceRecordFact {
    ServiceRecordFact { allow_without_endpoints: true, ..ServiceRecordFact::default() }
}

#[rstest]
#[case::s1_no_service_anywhere(vec![], false, "c1 us/us1: ; c2 eu/eu1: ")]
#[case::s2_a_load_balancer_and_a_ready_endpoint(
    service("c1", &["10.20.30.1"]), false, "c1 us/us1: 10.20.30.1; c2 eu/eu1: "
)]
#[case::s3_only_endpoints_that_are_not_ready(
    vec![service_alone("c1", &["10.20.30.1"]), endpoints("c1", &[false])], false, "c1 us/us1: ; c2 eu/eu1: "
)]
#[case::s4_the_same_allowed(
    vec![service_alone("c1", &["10.20.30.1"]), endpoints("c1", &[false])], true,
    "c1 us/us1: 10.20.30.1; c2 eu/eu1: "
)]
#[case::s5_no_endpoints_object(vec![service_alone("c1", &["10.20.30.1"])], false, "c1 us/us1: ; c2 eu/eu1: ")]
#[case::s5_the_same_allowed(
    vec![service_alone("c1", &["10.20.30.1"])], true, "c1 us/us1: 10.20.30.1; c2 eu/eu1: "
)]
#[case::s6_endpoints_without_a_service(vec![endpoints("c1", &[true])], false, "c1 us/us1: ; c2 eu/eu1: ")]
#[case::s8_items_are_sorted_by_ip_then_host_name(
    service("c1", &["b.lb", "10.0.0.2", "10.0.0.1"]), false, "c1 us/us1: b.lb, 10.0.0.1, 10.0.0.2; c2 eu/eu1: "
)]
#[case::s9_no_load_balancer_status(service("c1", &[]), false, "c1 us/us1: ; c2 eu/eu1: ")]
#[case::s16_a_ready_address_in_the_second_slice(
    vec![service_alone("c1", &["10.20.30.1"]), slice("c1", "a", &[false]), slice("c1", "b", &[false, true])], false,
    "c1 us/us1: 10.20.30.1; c2 eu/eu1: "
)]
#[case::one_slice_makes_the_endpoints_object_count_for_nothing(
    vec![service_alone("c1", &["10.20.30.1"]), slice("c1", "a", &[false]), endpoints("c1", &[true])], false,
    "c1 us/us1: ; c2 eu/eu1: "
)]
#[case::an_endpoints_object_alone_is_enough(
    vec![service_alone("c1", &["10.20.30.1"]), endpoints("c1", &[true])], false,
    "c1 us/us1: 10.20.30.1; c2 eu/eu1: "
)]
#[case::an_item_listed_twice(
    service("c1", &["10.0.0.1", "10.0.0.1", ""]), false, "c1 us/us1: 10.0.0.1; c2 eu/eu1: "
)]
fn status_of_a_service_record(#[case] observed: Vec<Observation>, #[case] allow: bool, #[case] expected: &str) {
    let spec = if allow { allowing() } else { ServiceRecordFact::default() };
    let mut federation = Federation::of(TWO).service_record(spec);
    federation.load(observed);
    assert_eq!(federation.status(RecordKind::Service), status_lines("example.com", expected));
}

#[rstest]
#[case::no_service(vec![], "the object is missing, or its labels do not match memberSelector")]
#[case::no_endpoints_in_one(
    vec![service_alone("c1", &["10.0.0.1"])], "no endpoint is ready, because there are no endpoints, or no EndpointSlice matches memberSelector; the object is missing, or its labels do not match memberSelector"
)]
#[case::none_is_ready_in_either(
    vec![
        service_alone("c1", &["10.0.0.1"]), endpoints("c1", &[false]),
        service_alone("c2", &["10.0.0.2"]), endpoints("c2", &[false, false]),
    ],
    "no endpoint is ready"
)]
#[case::placed_nowhere(vec![placement(Some(&[]))], "the placement selects no cluster")]
fn a_record_without_targets_says_why(#[case] observed: Vec<Observation>, #[case] why: &str) {
    let mut federation = Federation::of(TWO).service_record(ServiceRecordFact::default());
    federation.load(observed);
    let message = federation.message(RecordKind::Service, "Ready");
    assert_eq!(message, format!("no cluster has a usable target: {why}"));
}

fn status_lines(domain: &str, clusters: &str) -> Vec<String> {
    let clusters = clusters.split("; ").filter(|text| !text.is_empty()).map(ToOwned::to_owned);
    std::iter::once(domain.to_owned()).chain(clusters).collect()
}

// Changed: the entry of an unready cluster stays, with an empty load balancer.
#[rstest]
#[case::s10_false(Some(ConditionStatus::False))]
#[case::s10_unknown(Some(ConditionStatus::Unknown))]
#[case::s10_absent(None)]
fn s10_an_unready_cluster_keeps_its_entry(#[case] status: Option<ConditionStatus>) {
    let mut federation =
        Federation::of("c1 us/us1: 10.20.30.1; c2 eu/eu1: 10.20.30.2").service_record(ServiceRecordFact::default());
    let fact = ClusterFact {
        ready: status.map(|status| Condition { status, since: None, reason: None }),
        region: Some("eu".into()),
        availability_zones: vec!["eu1".into()],
        ..ClusterFact::default()
    };
    federation.load(vec![cluster("c2", fact)]);
    assert_eq!(
        federation.status(RecordKind::Service),
        status_lines("example.com", "c1 us/us1: 10.20.30.1; c2 eu/eu1: ")
    );
    assert_eq!(
        federation.endpoints(RecordKind::Service),
        lines(
            "P.eu.example.com 60 CNAME P.example.com
             P.eu1.eu.example.com 60 CNAME P.eu.example.com
             P.example.com 60 A 10.20.30.1
             P.us.example.com 60 A 10.20.30.1
             P.us1.us.example.com 60 A 10.20.30.1"
        )
    );
    let conditions = federation.conditions(RecordKind::Service);
    assert_eq!(conditions, "Accepted:Accepted !Conflict:NoConflict Degraded:ClusterUnready Ready:Published");
}

// Changed: only the levels that cannot be named are missing, and only for that cluster.
#[test]
fn s11_a_cluster_without_a_region_has_the_global_level_alone() {
    let federation =
        Federation::of("c1 us/us1: 10.20.30.1; c2 /: 10.20.30.2").service_record(ServiceRecordFact::default());
    assert_eq!(
        federation.endpoints(RecordKind::Service),
        lines(
            "P.example.com 60 A 10.20.30.1 10.20.30.2
             P.us.example.com 60 A 10.20.30.1
             P.us1.us.example.com 60 A 10.20.30.1"
        )
    );
    assert_eq!(
        federation.message(RecordKind::Service, "Degraded"),
        "cluster c2: no region, so only the global level is published"
    );
}

// Changed: as S11.
#[test]
fn s12_a_cluster_without_availability_zones_has_global_and_region() {
    let federation =
        Federation::of("c1 us/us1: 10.20.30.1; c2 eu/: 10.20.30.2").service_record(ServiceRecordFact::default());
    assert_eq!(
        federation.endpoints(RecordKind::Service),
        lines(
            "P.eu.example.com 60 A 10.20.30.2
             P.example.com 60 A 10.20.30.1 10.20.30.2
             P.us.example.com 60 A 10.20.30.1
             P.us1.us.example.com 60 A 10.20.30.1"
        )
    );
    assert!(federation.conditions(RecordKind::Service).contains("Degraded:LocalityMissing"));
}

// Changed: a condition says so.
#[test]
fn s13_a_missing_domain_is_reported_and_its_names_are_removed() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1").service_record(ServiceRecordFact::default());
    assert!(!federation.served().is_empty());
    federation.engine.stage(Staged::DeletionGuard(crate::generators::no_guard()));
    federation.load(vec![gone(domain("galactic", "example.com").key)]);
    assert_eq!(federation.status(RecordKind::Service), status_lines("no domain", "c1 us/us1: 10.20.30.1"));
    let conditions = federation.conditions(RecordKind::Service);
    assert_eq!(conditions, "!Accepted:DomainMissing !Conflict:NoConflict Degraded:DomainMissing !Ready:NotAccepted");
    assert_eq!((federation.endpoints(RecordKind::Service).len(), federation.served().len()), (0, 0));
    assert_eq!(federation.findings(), ["domain-missing"]);
}

#[test]
fn s14_a_changed_domain_moves_all_names() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1").service_record(ServiceRecordFact::default());
    federation.engine.stage(Staged::DeletionGuard(crate::generators::no_guard()));
    federation.load(vec![domain("galactic", "example.net")]);
    assert_eq!(federation.status(RecordKind::Service), status_lines("example.net", "c1 us/us1: 10.20.30.1"));
    assert_eq!(federation.served().iter().filter(|line| line.contains("example.com")).count(), 0);
    assert_eq!(federation.served().len(), 3);
}

#[test]
fn s15_no_clusters_at_all() {
    let federation = Federation::of("").service_record(ServiceRecordFact::default());
    assert_eq!(federation.status(RecordKind::Service), ["example.com"]);
    assert!(federation.conditions(RecordKind::Service).ends_with("!Ready:NoTargets"));
}

#[test]
fn a_ttl_out_of_range_keeps_the_domain_in_the_status() {
    let spec = ServiceRecordFact { ttl: -1, ..ServiceRecordFact::default() };
    let federation = Federation::of("c1 us/us1: 10.20.30.1").service_record(spec);
    assert_eq!(federation.status(RecordKind::Service), status_lines("example.com", "c1 us/us1: 10.20.30.1"));
    assert!(federation.conditions(RecordKind::Service).starts_with("!Accepted:TtlOutOfRange"));
}

#[test]
fn placement_empties_the_clusters_outside_it() {
    let mut federation =
        Federation::of("c1 us/us1: 10.20.30.1; c2 eu/eu1: 10.20.30.2").service_record(ServiceRecordFact::default());
    federation.load(vec![placement(Some(&["c1"]))]);
    let only_c1 = status_lines("example.com", "c1 us/us1: 10.20.30.1; c2 eu/eu1: ");
    assert_eq!(federation.status(RecordKind::Service), only_c1);
    federation.load(vec![placement(None)]);
    assert_eq!(federation.status(RecordKind::Service), status_lines("example.com", "c1 us/us1: ; c2 eu/eu1: "));
}

#[test]
fn a_status_in_the_host_stands_in_for_an_unobserved_member() {
    let mut federation = Federation::default();
    let reported = Resource::ServiceStatus(vec![("c1".into(), items(&["10.20.30.1"]))]);
    federation.load(vec![
        domain("galactic", "example.com"),
        cluster_at("c1", "us/us1", ConditionStatus::True),
        service_record("test", "nginx", ServiceRecordFact::default()),
    ]);
    let conditions = federation.conditions(RecordKind::Service);
    assert_eq!(conditions, "Accepted:Accepted !Conflict:NoConflict Degraded:ClusterUnobserved !Ready:NoTargets");
    assert!(federation.findings().contains(&"cluster-unobserved".to_owned()));
    federation.load(vec![host_object(ResourceKind::ServiceStatus, "test", "nginx", reported)]);
    assert_eq!(federation.status(RecordKind::Service), status_lines("example.com", "c1 us/us1: 10.20.30.1"));
    assert!(federation.findings().is_empty(), "{:?}", federation.findings());
    // The status applies only to that Service, and only to the clusters that it lists.
    federation.load(vec![ingress_record("nginx", &["www.example.com"])]);
    assert!(federation.conditions(RecordKind::Ingress).contains("Degraded:ClusterUnobserved"));
    assert!(federation.findings().contains(&"cluster-unobserved".to_owned()));
    federation.load(vec![gone(ingress_record("nginx", &[]).key)]);
    federation.load(vec![cluster_at("c2", "eu/eu1", ConditionStatus::True)]);
    assert!(federation.conditions(RecordKind::Service).contains("Degraded:ClusterUnobserved"));
    federation.load(vec![gone(cluster_at("c2", "eu/eu1", ConditionStatus::True).key)]);
    // Once the member is read, its objects replace the status, even if it has none.
    federation.load(vec![member("c1")]);
    assert_eq!(federation.status(RecordKind::Service), status_lines("example.com", "c1 us/us1: "));
}

#[test]
fn a_member_that_cannot_be_read_has_one_finding_with_a_next_step_that_fits_its_source() {
    let mut federation = Federation::default();
    let mut cluster = cluster_at("c1", "/", ConditionStatus::True);
    federation.load(vec![cluster.clone()]);
    let findings = federation.engine.inspect().diagnose();
    assert_eq!(federation.findings(), ["cluster-unobserved"], "its nodes cannot have labels that nobody can read");
    assert!(findings[0].help.as_deref().is_some_and(|help| help.contains("mcdns findings")), "{findings:?}");
    // The same from a file.
    Arc::make_mut(cluster.object.as_mut().expect("it is there")).origin =
        Some(Origin { file: "host/c1.yaml".into(), line: 1 });
    federation.load(vec![cluster]);
    let findings = federation.engine.inspect().diagnose();
    let help: Vec<&str> = findings.iter().filter_map(|finding| finding.help.as_deref()).collect();
    assert!(help[0].starts_with("add members/c1/"), "{help:?}");
    assert_eq!(help.len(), 2, "{help:?}");
}

#[test]
fn the_status_of_an_ingress_record_stands_in_where_no_member_is_seen() {
    let mut federation = Federation::default();
    let reported = |address| Resource::ServiceStatus(vec![("c1".into(), items(&[address]))]);
    federation.load(vec![
        domain("galactic", "example.com"),
        cluster_at("c1", "us/us1", ConditionStatus::True),
        ingress_record("nginx", &["www.example.com"]),
        host_object(ResourceKind::IngressStatus, "test", "nginx", reported("10.20.30.1")),
    ]);
    assert!(federation.served().contains(&"www.example.com 30 A 10.20.30.1".to_owned()), "{:?}", federation.served());
    assert!(federation.findings().is_empty(), "{:?}", federation.findings());
    // The record follows a change and a deletion of the status.
    federation.load(vec![host_object(ResourceKind::IngressStatus, "test", "nginx", reported("10.20.30.2"))]);
    assert!(federation.served().contains(&"www.example.com 30 A 10.20.30.2".to_owned()));
    federation.load(vec![gone(host_object(ResourceKind::IngressStatus, "test", "nginx", reported("10.20.30.2")).key)]);
    assert!(!federation.served().iter().any(|line| line.starts_with("www.")));
}

#[test]
fn grace_keeps_targets_for_a_while_and_says_when_to_ask_again() {
    let mut federation = Federation { now: Some(Timestamp(1_000_000)), ..Federation::default() };
    federation.load(base_objects("c1 us/us1: 10.20.30.1; c2 eu/eu1: 10.20.30.2"));
    federation.load(vec![service_record("test", "nginx", ServiceRecordFact::default())]);
    federation.load(vec![cluster_at("c2", "eu/eu1", ConditionStatus::False)]);
    // The first deadline ends the round of probes in which other members may follow.
    federation.now = federation.engine.next_deadline();
    assert!(federation.load(Vec::new()).changes.is_empty());
    assert_eq!(federation.engine.next_deadline(), Some(Timestamp(1_060_000)));
    assert!(federation.message(RecordKind::Service, "Degraded").contains("kept during the grace period"));
    assert!(federation.served().contains(&lines("P.example.com 30 A 10.20.30.1 10.20.30.2")[0]));
    federation.now = Some(Timestamp(1_060_000));
    let update = federation.load(Vec::new());
    assert_eq!(update.reason(), "c2 stayed unready for the grace period");
    assert_eq!(update.changes.len(), 3, "the global name, and region and availability zone that climb now");
    assert!(federation.served().contains(&lines("P.eu.example.com 30 CNAME P.example.com.")[0]));
    federation.now = federation.engine.next_deadline();
    assert!(federation.load(Vec::new()).changes.is_empty());
    assert_eq!(federation.engine.next_deadline(), Some(Timestamp(1_000_000).plus_seconds(86_400)), "Route 53 loses it");
}

#[test]
fn all_down_means_all_up_and_ends_when_one_is_back() {
    let mut federation =
        Federation::of("c1 !us/us1: 10.20.30.1; c2 !eu/eu1: 10.20.30.2").service_record(ServiceRecordFact::default());
    assert_eq!(
        federation.status(RecordKind::Service),
        status_lines("example.com", "c1 us/us1: 10.20.30.1; c2 eu/eu1: 10.20.30.2")
    );
    assert!(federation.findings().contains(&"all-down".to_owned()));
    federation.load(vec![cluster_at("c1", "us/us1", ConditionStatus::True)]);
    assert_eq!(
        federation.status(RecordKind::Service),
        status_lines("example.com", "c1 us/us1: 10.20.30.1; c2 eu/eu1: ")
    );
}

#[test]
fn labels_of_nodes_decide_the_locality_at_once() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1").service_record(ServiceRecordFact::default());
    federation.load(vec![node("c1", "n1", "EU", "eu1")]);
    assert_eq!(federation.status(RecordKind::Service), status_lines("example.com", "c1 EU/eu1: 10.20.30.1"));
    assert_eq!(
        federation.endpoints(RecordKind::Service),
        lines(
            "P.eu.example.com 60 A 10.20.30.1
             P.eu1.eu.example.com 60 A 10.20.30.1
             P.example.com 60 A 10.20.30.1"
        )
    );
}

#[test]
fn ingress_records_follow_the_same_rules_without_the_endpoint_gate() {
    let mut federation = Federation::of("c1 us/us1: -; c2 !eu/eu1: -").ingress_record(&["foo.example.com"], 0);
    federation.load(vec![ingress("c1", &["10.20.30.1"]), ingress("c2", &["10.20.30.2"])]);
    assert_eq!(federation.status(RecordKind::Ingress), ["no domain", "c1 /: 10.20.30.1", "c2 /: "]);
    let fact = PlacementFact { clusters: Some(vec!["c2".into()]), selector: None };
    let placement = Resource::Placement(fact);
    federation.load(vec![host_object(ResourceKind::IngressPlacement, "test", "nginx", placement)]);
    assert_eq!(federation.status(RecordKind::Ingress), ["no domain", "c1 /: ", "c2 /: 10.20.30.2"]);
}

#[test]
fn entries_can_be_limited_to_clusters_with_targets() {
    let options = Options { status_entries: StatusEntries::WithTargets, ..Options::default() };
    let mut federation = Federation::with(options);
    federation.load(base_objects("c1 us/us1: 10.20.30.1; c2 eu/eu1: -"));
    let federation = federation.service_record(ServiceRecordFact::default());
    assert_eq!(federation.status(RecordKind::Service), status_lines("example.com", "c1 us/us1: 10.20.30.1"));
}

#[test]
fn a_slice_that_moves_to_another_service_leaves_the_first() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1").service_record(ServiceRecordFact::default());
    let other = EndpointsFact { service: "other".into(), ..backends(&[true]) };
    federation.load(vec![member_object("c1", ResourceKind::EndpointSlice, "nginx-1", Resource::Endpoints(other))]);
    assert_eq!(federation.status(RecordKind::Service), status_lines("example.com", "c1 us/us1: "));
}

#[test]
fn objects_outside_the_system_namespace_do_not_count() {
    let mut federation = Federation::default();
    let fact = DomainFact { domain: "example.com".to_owned(), ..DomainFact::default() };
    federation.load(vec![
        host_object(ResourceKind::Domain, "default", "galactic", Resource::Domain(fact.into())),
        host_object(ResourceKind::Cluster, "default", "c1", Resource::Cluster(ClusterFact::default().into())),
        service_record("test", "nginx", ServiceRecordFact::default()),
    ]);
    assert_eq!(federation.findings(), ["domain-namespace", "misplaced", "domain-missing"]);
    assert_eq!(federation.engine.default_view().snapshot().zones().count(), 0);
    let key = RecordId::object(RecordKind::Service, NamespacedName::new("test", "nginx"));
    let status = federation.engine.inspect().status_of(&key).expect("the record is there");
    assert_eq!(status.clusters.len(), 0, "{SYSTEM} is where clusters count");
}

#[test]
fn an_unreachable_cluster_keeps_its_locality() {
    let mut federation =
        Federation::of("c1 us/us1: 10.20.30.1; c2 eu/eu1: 10.20.30.2").service_record(ServiceRecordFact::default());
    // All that KubeFed writes then: no Ready, no region and no zones.
    let offline = Condition { status: ConditionStatus::True, since: None, reason: None };
    let lost = cluster("c2", ClusterFact { offline: Some(offline), ..ClusterFact::default() });
    let climbs = lines(
        "P.eu.example.com 30 CNAME P.example.com.
         P.eu1.eu.example.com 30 CNAME P.eu.example.com.",
    );
    let climb = |federation: &Federation| climbs.iter().all(|line| federation.served().contains(line));
    federation.load(vec![lost.clone()]);
    assert!(climb(&federation), "{:?}", federation.served());
    let mut after = Federation::default();
    after.engine.remember(federation.engine.memory());
    let mut known = base_objects("c1 us/us1: 10.20.30.1; c2 eu/eu1: 10.20.30.2");
    known.extend([lost, service_record("test", "nginx", ServiceRecordFact::default())]);
    after.load(known);
    assert!(climb(&after), "{:?}", after.served());
    // Once it is Ready, its current status applies again.
    federation.load(vec![cluster_at("c2", "/", ConditionStatus::True)]);
    assert!(!climb(&federation), "{:?}", federation.served());
}

#[test]
fn what_cannot_be_read_in_a_cluster_degrades_the_records_that_need_it() {
    let mut federation =
        Federation::of("c1 us/us1: 10.20.30.1; c2 eu/eu1: 10.20.30.2").service_record(ServiceRecordFact::default());
    let before = federation.served();
    let mut make_unreadable = |kind| {
        let mut c2 = cluster_at("c2", "eu/eu1", ConditionStatus::True);
        if let Some(Resource::Cluster(fact)) = c2.object.as_mut().map(|object| &mut Arc::make_mut(object).resource) {
            let why = Unreadable { reason: "Forbidden".into(), message: "it is forbidden".into() };
            fact.unreadable.insert(kind, why);
        }
        let update = federation.engine.step(&[c2], None);
        assert!(update.all_records, "{kind:?}: their statuses are looked at");
        let name = "nginx.test.galactic.svc.example.com".parse().expect("a name");
        let record = federation.engine.inspect().explain(&name).record.expect("the name has a record");
        (federation.message(RecordKind::Service, "Degraded"), record.clusters[1].reason.clone())
    };
    let fine = ("every cluster is included at all its levels".to_owned(), "the cluster is Ready".to_owned());
    assert_eq!(make_unreadable(ResourceKind::Ingress), fine, "no service needs it");
    let unread = "EndpointSlice objects cannot be read, so their cached state may be stale";
    let expected = (format!("cluster c2: {unread}"), format!("the cluster is Ready; {unread}"));
    assert_eq!(make_unreadable(ResourceKind::EndpointSlice), expected);
    assert!(federation.conditions(RecordKind::Service).contains(" Degraded:ClusterUnreadable "));
    assert_eq!(federation.served(), before);
}
