//! Tests the annotation `mcdns.io/view`, which limits an object's names to some split-horizon views.

use builders::files::{Files, slice};
use mcdns_dns::OwnerName;
use mcdns_model::discovery::SourceKind;
use rstest::rstest;

use super::routers::{ISTIO, OPENSHIFT, TRAEFIK};

const HOST: &str = "www.example.com";
const GLOBAL: &str = "web.shop.galactic.svc.example.com";
const MEMBER: &str = "members/ohio/web.yaml";
const EXPORTED: &str = "
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {externalIPs: [192.0.2.1]}}
---
{apiVersion: multicluster.x-k8s.io/v1alpha1, kind: ServiceExport, metadata: {name: web, namespace: shop}}";
const INGRESS: &str = "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web, namespace: shop},
 spec: {rules: [{host: www.example.com}]}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}";
const ENDPOINT: &str = "{apiVersion: externaldns.k8s.io/v1alpha1, kind: DNSEndpoint, metadata: {name: web},
 spec: {endpoints: [{dnsName: www.example.com, recordType: A, targets: [192.0.2.1]}]}}";
const KARMADA: &str = "
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {type: LoadBalancer}}
---
{apiVersion: work.karmada.io/v1alpha2, kind: ResourceBinding, metadata: {name: web, namespace: shop},
 spec: {resource: {apiVersion: v1, kind: Service, namespace: shop, name: web}, clusters: [{name: ohio}]},
 status: {aggregatedStatus: [{clusterName: ohio, applied: true, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}]}}";

pub(super) const VIEWS: [&str; 2] = ["internal", "public"];

/// Annotates the first object.
pub(super) fn annotated(objects: &str, value: &str) -> String {
    let objects = if objects.contains("annotations") {
        objects.to_owned()
    } else {
        objects.replacen("metadata: {", "metadata: {annotations: {}, ", 1)
    };
    objects.replacen("annotations: {", &format!("annotations: {{mcdns.io/view: {value}, "), 1)
}

pub(super) fn views_with(files: &Files, name: &str) -> Vec<&'static str> {
    let name = OwnerName::parse(name).expect("a name");
    let has_name = |view: &&str| {
        files.engine.in_view(Some(view)).expect("a view").snapshot().zones().any(|zone| zone.entry(&name).is_some())
    };
    VIEWS.into_iter().filter(has_name).collect()
}

#[rstest]
#[case::istio(SourceKind::Istio, MEMBER, ISTIO, HOST)]
#[case::openshift(SourceKind::OpenShiftRoutes, MEMBER, OPENSHIFT, HOST)]
#[case::traefik(SourceKind::Traefik, MEMBER, TRAEFIK, HOST)]
#[case::ingress(SourceKind::Annotations, MEMBER, INGRESS, HOST)]
#[case::export(SourceKind::ServiceExports, MEMBER, EXPORTED, GLOBAL)]
#[case::template(SourceKind::Karmada, "host/web.yaml", KARMADA, GLOBAL)]
#[case::endpoint(SourceKind::Labels, "host/web.yaml", ENDPOINT, HOST)]
fn the_annotation_confines_names(
    #[case] source: SourceKind,
    #[case] path: &str,
    #[case] objects: &str,
    #[case] name: &str,
) {
    let mut files = Files::with_views(&[source], &VIEWS);
    files.put("members/ohio/slice.yaml", &slice("web", true));
    for (value, expected) in
        [("''", &VIEWS[..0]), ("internal", &VIEWS[..1]), ("'public, internal'", &VIEWS), ("[internal]", &[])]
    {
        files.put(path, &annotated(objects, value));
        assert_eq!(views_with(&files, name), expected, "{value}: {}", files.findings());
    }
}

#[test]
fn each_view_gets_the_first_router_that_is_in_it() {
    let mut files = Files::with_views(&[SourceKind::OpenShiftRoutes], &VIEWS);
    files.put("members/ohio/slice.yaml", &slice("web", true));
    let private = "ingress: [{host: www.example.com, routerCanonicalHostname: 10.0.0.9,
        conditions: [{type: Admitted, status: 'True'}]}, ";
    files.put(MEMBER, &OPENSHIFT.replace("ingress: [", private));
    assert_eq!(files.targets(HOST), "10.0.0.9");
    assert_eq!(views_with(&files, HOST), VIEWS);
}

#[test]
fn a_binding_stays_confined_after_its_template_is_deleted() {
    let mut files = Files::with_views(&[SourceKind::Karmada], &VIEWS);
    files.put("host/web.yaml", &annotated(KARMADA, "internal"));
    assert_eq!(views_with(&files, GLOBAL), ["internal"]);
    files.put("host/web.yaml", KARMADA.split_once("---").unwrap().1);
    assert_eq!(views_with(&files, GLOBAL), [""; 0]);
    let views: Vec<_> = files.engine.views().iter().map(|view| (**view).clone()).collect();
    files.restart(&views);
    assert_eq!(views_with(&files, GLOBAL), [""; 0], "after a restart");
}

#[rstest]
#[case("name: edge", "annotations: {mcdns.io/view: internal}", "move it to the routes")]
#[case("name: web", "labels: {mcdns.io/view: internal}", "move it under `annotations`")]
#[case("name: web", "annotations: {mcdns.io/views: internal}", "did you mean `mcdns.io/view`?")]
fn a_misplaced_annotation_is_reported(#[case] object: &str, #[case] added: &str, #[case] fragment: &str) {
    let mut files = Files::new(&[SourceKind::Istio]);
    files.put(MEMBER, &ISTIO.replacen(object, &format!("{object}, {added}"), 1));
    assert!(files.findings().contains(fragment), "{}", files.findings());
}

#[test]
fn a_binding_is_in_no_view_until_its_template_is_known() {
    let mut files = Files::with_views(&[SourceKind::Karmada], &VIEWS);
    files.put("host/web.yaml", KARMADA.split_once("---").expect("two objects").1);
    assert_eq!(views_with(&files, GLOBAL), [""; 0]);
    files.put("host/web.yaml", KARMADA);
    assert_eq!(views_with(&files, GLOBAL), VIEWS);
}
