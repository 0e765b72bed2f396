//! Tests the annotation `mcdns.io/hostname`, which gives a labelled Service names besides its three-level names.

use std::collections::BTreeSet;

use builders::files::{Files, slice};
use mcdns_engine::Staged;
use mcdns_model::{
    NamespacedName, ResourceKind, Scope, WorkloadKind, WorkloadRef,
    check::{Reason, Severity},
    discovery::SourceKind,
    report::{ListId, Shard, SiteReport, Substitution},
};
use rstest::rstest;

use super::{
    annotations::{service, ttl},
    hops::{GATEWAY, INGRESS, annotate, explanation, federation, set_ready},
    own_targets::in_each_view,
    routers::{HOST, TRAEFIK, octets},
    views::put_policy,
};

const GLOBAL: &str = "web.shop.galactic.svc.example.com";
const WEB: &str = "members/ohio/objects.yaml";
const ANNOTATION: &str = "mcdns.io/hostname: www.example.com";

/// The labelled Service `shop/web`, whose load balancer has the address 192.0.2.1.
fn labelled(annotations: &str) -> String {
    let service = service(annotations, "type: LoadBalancer, selector: {app: web}");
    service.replace("annotations:", "labels: {mcdns.io/publish: 'true'}, annotations:")
}

fn in_ohio(sources: &[SourceKind], objects: &str) -> Files {
    let mut files = Files::new(sources);
    files.put("members/ohio/slice.yaml", &slice("web", true));
    files.put(WEB, objects);
    files
}

#[track_caller]
fn assert_finding(files: &Files, expected: &str) {
    assert!(files.findings().contains(expected), "{}", files.findings());
}

#[rstest]
#[case(&[SourceKind::Labels])]
#[case(&[SourceKind::Labels, SourceKind::Annotations])]
fn a_service_gets_each_listed_name_as_well(#[case] sources: &[SourceKind]) {
    let mut files = in_ohio(sources, &labelled("mcdns.io/hostname: 'WWW.example.com., example.com,*.eu.example.com,'"));
    for name in [GLOBAL, HOST, "example.com", "*.eu.example.com"] {
        assert_eq!(files.addresses(name), ["192.0.2.1"], "{name}");
    }
    assert_eq!(files.findings(), "");
    files.put(WEB, &labelled(""));
    assert!(files.addresses(HOST).is_empty());
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1"]);
}

#[test]
fn the_name_follows_the_pods_and_the_policy_of_its_service() {
    let mut files = federation(&labelled(ANNOTATION), &[]);
    assert_eq!(octets(&files), "1 2");
    files.put(
        "host/policy.yaml",
        "{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {name: web, namespace: shop},
          spec: {targetRefs: [{kind: Service, name: web}], failover: {tiers: [{clusters: [paris]}]}}}",
    );
    assert_eq!(octets(&files), "2");
    set_ready(&mut files, "paris", "web", false);
    assert_eq!(octets(&files), "1");
    set_ready(&mut files, "ohio", "web", false);
    assert!(!files.addresses(HOST).is_empty() && files.is_idle(), "{}", files.findings());
}

#[test]
fn the_ttl_and_the_view_of_the_service_apply() {
    let mut files = federation(&labelled(&format!("{ANNOTATION}, mcdns.io/ttl: '7'")), &[]);
    assert_eq!(ttl(&files, HOST), Some(7));
    files = federation(&labelled(ANNOTATION), &["office", "partners"]);
    files.put(WEB, &labelled(&format!("{ANNOTATION}, mcdns.io/view: office")));
    assert_eq!(in_each_view(&files), ["192.0.2.1 192.0.2.2", "192.0.2.2"]);
}

#[test]
fn the_annotations_of_external_dns_apply_only_to_their_own_hosts() {
    let annotations =
        "mcdns.io/hostname: 'www.example.com,both.example.com', new/hostname: both.example.com, new/target: 192.0.2.9";
    let files = federation(&labelled(annotations), &[]);
    assert_eq!(octets(&files), "1 2");
    assert_eq!(files.addresses("both.example.com"), ["192.0.2.9"]);
    let foreign = labelled(&format!("{ANNOTATION}, new/hostname: www.example.org"));
    assert_eq!(in_ohio(&[SourceKind::Labels], &foreign).findings(), "");
}

#[test]
fn another_namespace_cannot_take_the_name() {
    let mut files = in_ohio(&[SourceKind::Labels], &labelled(ANNOTATION));
    files.put("members/paris/other.yaml", &labelled(ANNOTATION).replace("shop", "zoo").replace("2.1", "2.9"));
    assert_eq!(octets(&files), "1");
    assert_finding(&files, "www.example.com belongs to Service shop/web");
}

#[test]
fn one_dnsendpoint_has_the_name_and_the_levels() {
    let files = in_ohio(&[SourceKind::Labels], &labelled(ANNOTATION));
    let workload = WorkloadRef { kind: WorkloadKind::Service, name: NamespacedName::new("shop", "web") };
    let records = files.engine.inspect().records_written_to(&workload.endpoint_name());
    assert_eq!(
        BTreeSet::from_iter(records),
        [
            mcdns_model::RecordId::of_workload(&workload, Some(HOST)),
            mcdns_model::RecordId::of_workload(&workload, None)
        ]
        .into()
    );
}

/// Returns a server that knows the Services only from the report of `reader`.
fn from_report(mut reader: Files) -> Files {
    reader.restart_without_origins();
    let entry = |key| reader.engine.facts().report_entry(&key).map(|entry| (key, entry));
    let shard: Shard = reader.engine.facts().exporters().into_iter().filter_map(entry).collect();
    let report = SiteReport { shards: vec![shard.into()], ..SiteReport::default() }.into();
    let list = |name: &str| ListId { scope: Scope::Member(name.into()), kind: ResourceKind::DiscoveredService };
    let lists = ["ohio", "paris"].map(list).into();
    let mut files = Files::new(&[SourceKind::Labels]);
    files.engine.stage(Staged::Substitution(Substitution { report, lists, ..Substitution::default() }));
    files.wait(0);
    files
}

#[test]
fn the_name_is_taken_from_a_report() {
    assert_eq!(octets(&from_report(federation(&labelled(ANNOTATION), &[]))), "1 2");
    assert_eq!(problems(&from_report(forgotten_in_ohio(&[]))), [(Reason::HostnameMissing, Severity::Info)]);
}

fn forgotten_in_ohio(views: &[&str]) -> Files {
    let mut files = federation(&labelled(ANNOTATION), views);
    files.put(WEB, &labelled(""));
    files
}

fn problems(files: &Files) -> Vec<(Reason, Severity)> {
    files.engine.inspect().problems().iter().map(|one| (one.reason, one.severity)).collect()
}

#[rstest]
#[case::no_selection("ttl: 30", Severity::Info)]
#[case::named_standby("failover: {tiers: [{clusters: [paris]}, {clusters: [ohio]}]}", Severity::Warning)]
#[case::standby_region("failover: {tiers: [{regions: [eu]}, {regions: [us]}]}", Severity::Warning)]
#[case::implied_standby("failover: {tiers: [{clusters: [paris]}]}", Severity::Warning)]
#[case::weighted("weights: {clusters: {paris: 1, '*': 1}}", Severity::Warning)]
#[case::weight_zero("weights: {clusters: {paris: 1, ohio: 0}}", Severity::Info)]
fn a_forgotten_annotation_is_reported_once(
    #[case] policy: &str,
    #[case] severity: Severity,
    #[values(&[][..], &["office", "partners"][..])] views: &[&str],
) {
    let mut files = forgotten_in_ohio(views);
    put_policy(&mut files, policy);
    assert_eq!(problems(&files), [(Reason::HostnameMissing, severity)], "{}", files.findings());
    assert_finding(&files, "metadata.annotations[mcdns.io/hostname]: does not list www.example.com in ohio");
    assert!(explanation(&files).contains("mcdns.io/hostname lacks the name"), "{}", explanation(&files));
    files.put(WEB, &labelled(ANNOTATION));
    assert_eq!(problems(&files), []);
}

#[test]
fn a_failover_names_the_forgotten_annotation() {
    let mut files = forgotten_in_ohio(&[]);
    put_policy(&mut files, "failover: {tiers: [{clusters: [ohio]}]}");
    let problems = format!("{:?}", files.engine.inspect().problems());
    assert!(
        problems.contains("failed over to paris: the annotation mcdns.io/hostname lacks the name in ohio"),
        "{problems}"
    );
}

#[rstest]
#[case::not_labelled(service("", "type: LoadBalancer"))]
#[case::named_for_external_dns(labelled("new/hostname: www.example.com"))]
#[case::private_address(labelled(ANNOTATION).replace("192.0.2.1", "10.0.0.1"))]
fn the_annotation_is_not_blamed_for_other_causes(#[case] in_ohio: String) {
    let mut files = federation(&labelled(ANNOTATION), &[]);
    files.put(WEB, &in_ohio);
    assert!(problems(&files).iter().all(|(reason, _)| *reason != Reason::HostnameMissing), "{}", files.findings());
}

#[rstest]
#[case::no_label(SourceKind::Labels, service(ANNOTATION, ""), "the Service lacks the label mcdns.io/publish=true")]
#[case::beside_a_foreign_host(
    SourceKind::Annotations,
    service(&format!("{ANNOTATION}, new/hostname: www.example.org"), "type: LoadBalancer"),
    "the Service lacks the label"
)]
#[case::source_off(SourceKind::Annotations, labelled(ANNOTATION), "the source `labels` is off")]
fn an_unused_annotation_is_reported_and_explained(
    #[case] source: SourceKind,
    #[case] service: String,
    #[case] why: &str,
) {
    let files = in_ohio(&[source], &service);
    assert!(files.addresses(HOST).is_empty());
    assert_finding(&files, &format!("metadata.annotations[mcdns.io/hostname]: has no effect, because {why}"));
    assert!(explanation(&files).contains(why), "{}", explanation(&files));
}

#[rstest]
#[case::space("a.example.com b.example.com", "a.example.com b.example.com")]
#[case::url("https://a.example.com", "https://a.example.com")]
#[case::inner_wildcard("a.*.example.com", "a.*.example.com")]
#[case::relative("hello", "warning[outside-zones]: Service shop/web (hello)")]
#[case::other_zone("www.example.org", "warning[outside-zones]: Service shop/web (www.example.org)")]
fn a_bad_name_is_reported_and_removes_no_other(#[case] name: &str, #[case] expected: &str) {
    let files = in_ohio(&[SourceKind::Labels], &labelled(&format!("mcdns.io/hostname: '{name},{HOST}'")));
    assert_eq!(octets(&files), "1");
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1"]);
    assert_finding(&files, expected);
    assert_finding(&files, "metadata.annotations[mcdns.io/hostname]: ");
}

#[rstest]
#[case::empty(labelled("mcdns.io/hostname: ' , '"), "annotations[mcdns.io/hostname]: lists no name")]
#[case::label(
    labelled("").replace("labels: {", "labels: {mcdns.io/hostname: a.example.com, "),
    "labels[mcdns.io/hostname]: has no effect\n  help: move it under `annotations`"
)]
#[case::misspelt(labelled("mcdns.io/hostnames: a.example.com"), "Services also take mcdns.io/hostname")]
#[case::ingress(annotate(INGRESS, "web", "mcdns.io/hostname: a.example.com"), "only a Service takes it")]
#[case::route(annotate(GATEWAY, "web", "mcdns.io/hostname: a.example.com"), "only a Service takes it")]
#[case::gateway(annotate(GATEWAY, "edge", "mcdns.io/hostname: a.example.com"), "as hosts of the routes")]
#[case::traefik(
    TRAEFIK.replace("annotations: {", "annotations: {mcdns.io/hostname: a.example.com, "),
    "only a Service takes it"
)]
fn a_misplaced_annotation_gets_one_warning(#[case] objects: String, #[case] expected: &str) {
    let sources = [SourceKind::ROUTES, &[SourceKind::Annotations, SourceKind::Labels]].concat();
    let files = in_ohio(&sources, &objects);
    assert!(files.addresses("a.example.com").is_empty());
    assert_finding(&files, expected);
    assert_eq!(files.findings().matches("warning[").count(), 1, "{}", files.findings());
}

#[test]
fn the_names_count_towards_the_limit_of_a_service() {
    let hosts = |prefix: &str| (0..=10_000).map(|n| format!("{prefix}{n}.example.com")).collect::<Vec<_>>().join(",");
    let mut files = in_ohio(&[SourceKind::Labels], &labelled(ANNOTATION));
    files.put(WEB, &labelled(&format!("mcdns.io/hostname: '{}', new/hostname: '{}'", hosts("a"), hosts("b"))));
    assert_finding(&files, "has 20002 hosts, and the limit is 20000");
    assert_eq!(octets(&files), "1");
}
