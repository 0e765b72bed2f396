//! Tests the findings about mistakes in the manifest files from which names are discovered.

use builders::files::{Files, slice};
use mcdns_model::discovery::SourceKind;
use rstest::rstest;

const GLOBAL: &str = "web.shop.galactic.svc.example.com";
const FILE: &str = "members/ohio/web.yaml";
/// A Service that both KubeFed and discovery select.
const SERVICE: &str = "{apiVersion: v1, kind: Service, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}},
    metadata: {name: web, namespace: shop, labels: {kubefed.io/managed: 'true', mcdns.io/publish: 'true'}}}";
const ROUTE: &str = "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: web}, spec: {}}";

#[track_caller]
fn assert_reported_once(files: &Files, fragment: &str) {
    assert_eq!(files.findings().matches(fragment).count(), 1, "{}", files.findings());
}

#[rstest]
#[case::invalid("[{ip: 192.0.2.1}]", "none", "the object stays as it was", true)]
#[case::version("apiVersion: v1", "apiVersion: core/v1", "version core/v1 is not supported", true)]
#[case::kind("kind: Service", "kind: service", "did you mean `Service`?", true)]
#[case::name("name: web", "name: web.shop", "cannot be the name of a Service", true)]
#[case::extra_field("kind: Service", "kind: Service, note: x", "note", true)]
#[case::field("loadBalancer", "loadbalancer", "did you mean `loadBalancer`?", false)]
#[case::value("publish: 'true'", "publish: 'True'", "did you mean `true`?", false)]
#[case::key("mcdns.io/publish", "mcdns.io/publsh", "did you mean `mcdns.io/publish`?", false)]
#[case::annotation(", mcdns.io/publish", "}, annotations: {mcdns.io/publish", "move it under `labels`", false)]
fn a_mistake_in_a_service_is_reported_once(
    #[case] right: &str,
    #[case] wrong: &str,
    #[case] fragment: &str,
    #[case] is_answered: bool,
    #[values("kubefed.io/managed", "other")] label: &str,
) {
    let (mut files, service) = (Files::new(&[SourceKind::Labels]), SERVICE.replace("kubefed.io/managed", label));
    files.put("members/ohio/slice.yaml", &slice("web", true));
    files.put(FILE, &service);
    files.put(FILE, &service.replace(right, wrong));
    assert_reported_once(&files, fragment);
    assert_eq!(files.addresses(GLOBAL).len(), usize::from(is_answered));
}

#[rstest]
#[case(SourceKind::Labels, "host/web.yaml", SERVICE.into(), "move it to a file under members/")]
#[case(SourceKind::Labels, FILE, [SERVICE; 2].join("\n---\n"), "takes precedence")]
#[case(SourceKind::ClusterSet, FILE, SERVICE.into(), "the source `labels` is off")]
#[case(SourceKind::GatewayRoutes, "host/web.yaml", ROUTE.into(), "move it to a file under members/")]
#[case(SourceKind::GatewayRoutes, FILE, ROUTE.replace("/v1", "/v9"), "write one of: gateway.networking.k8s.io/v1")]
#[case(SourceKind::GatewayRoutes, FILE, ROUTE.replace("HTTP", "Http"), "did you mean `HTTPRoute`?")]
#[case(SourceKind::GatewayRoutes, FILE, ROUTE.replace("spec", "Spec"), "did you mean `spec`?")]
fn an_object_that_has_no_effect_is_reported_once(
    #[case] source: SourceKind,
    #[case] path: &str,
    #[case] text: String,
    #[case] fragment: &str,
) {
    let mut files = Files::new(&[source]);
    files.put(path, &text);
    assert_reported_once(&files, fragment);
}

#[test]
fn other_kinds_and_disabled_sources_give_no_findings() {
    let mut files = Files::new(&[SourceKind::GatewayRoutes]);
    files.put(FILE, &ROUTE.replace("HTTP", "TCP"));
    files.put(
        "members/ohio/export.yaml",
        "{apiVersion: multicluster.x-k8s.io/v9, kind: ServiceExport, metadata: {name: a}}",
    );
    files.put("host/namespace.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}");
    assert_eq!(files.findings(), "");
}
