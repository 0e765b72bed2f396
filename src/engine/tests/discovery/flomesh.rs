//! Tests the discovery source `flomesh`, which reads the multi-cluster objects of Flomesh (FSM and ErieCanal).

use builders::files::{Files, answers, clients, slice};
use mcdns_dns::OwnerName;
use mcdns_model::discovery::SourceKind;
use rstest::rstest;

use super::view_annotation::{VIEWS, annotated, views_with};

const GLOBAL: &str = "web.shop.galactic.svc.example.com";
const ERIECANAL: &str = "flomesh.io";
const FSM: &str = "multicluster.flomesh.io";
const VALID: &str = "{type: Valid, status: 'True'}";
const PATH_TAKEN: &str =
    r#"{type: Valid, status: 'False', message: 'The path "/" has been defined in Ingress shop/svcexp-ing-api'}"#;
const CONFLICT: &str = "{type: Conflict, status: 'True',
    message: 'ServiceExport shop/web conflicts, [us/us2/default/c2] Failed get Service shop/web: connection refused'}";

fn cluster(group: &str, name: &str, spec: &str, managed: &str) -> String {
    format!(
        "{{apiVersion: {group}/v1alpha1, kind: Cluster, metadata: {{name: {name}}},
          spec: {{{spec}, kubeconfig: 'token: top-secret'}},
          status: {{conditions: [{{type: Managed, status: '{managed}'}}]}}}}"
    )
}

fn object(group: &str, kind: &str, rest: &str) -> String {
    format!("{{apiVersion: {group}/v1alpha1, kind: {kind}, metadata: {{name: web, namespace: shop}}, {rest}}}")
}

fn export(group: &str, path: &str, conditions: &str) -> String {
    let rules = format!("[{{portNumber: 8080, path: '{path}', pathType: Prefix}}]");
    object(group, "ServiceExport", &format!("spec: {{rules: {rules}}}, status: {{conditions: [{conditions}]}}"))
}

fn import(group: &str, targets: &[(&str, &str)]) -> String {
    let endpoint = |(cluster, host): &(&str, &str)| {
        format!(
            "{{clusterKey: us/us1/default/{cluster}, target: {{host: '{host}', ip: 192.0.2.99, port: 80, path: /}}}}"
        )
    };
    let endpoints = targets.iter().map(endpoint).collect::<Vec<_>>().join(", ");
    object(
        group,
        "ServiceImport",
        &format!("spec: {{type: ClusterSetIP, ports: [{{port: 8080, endpoints: [{endpoints}]}}]}}"),
    )
}

fn put_policy(files: &mut Files, member: &str, balancing: &str, targets: &str) {
    let targets = targets.replace("key: ", "clusterKey: us/us1/default/");
    let spec = format!("spec: {{lbType: {balancing}, targets: [{targets}]}}");
    files.put(&format!("members/{member}/policy.yaml"), &object(FSM, "GlobalTrafficPolicy", &spec));
}

/// The clusters `c1` to `c3` with the gateways 192.0.2.1 to 192.0.2.3. The service runs in `c1` and `c3`, and
/// each cluster has an import that lists the other exporters.
fn three_clusters() -> Files {
    let mut files = Files::new(&[SourceKind::Flomesh]);
    for number in 1..=3 {
        let spec = format!("region: us, zone: us{number}, gatewayHost: 192.0.2.{number}");
        files.put(&format!("host/c{number}.yaml"), &cluster(FSM, &format!("c{number}"), &spec, "True"));
    }
    for member in ["c1", "c3"] {
        files.put(&format!("members/{member}/export.yaml"), &export(FSM, "/", VALID));
        files.put(&format!("members/{member}/slice.yaml"), &slice("web", true));
    }
    let exporters = [("c1", "192.0.2.1"), ("c3", "192.0.2.3")];
    for (member, others) in [("c1", &exporters[1..]), ("c2", &exporters[..]), ("c3", &exporters[..1])] {
        files.put(&format!("members/{member}/import.yaml"), &import(FSM, others));
    }
    files
}

#[track_caller]
fn assert_finding(files: &Files, text: &str) {
    assert!(files.findings().contains(text), "{}", files.findings());
}

#[rstest]
fn an_export_needs_a_managed_cluster_a_valid_condition_and_a_ready_endpoint(#[values(ERIECANAL, FSM)] group: &str) {
    let mut files = Files::new(&[SourceKind::Flomesh]);
    files.put("members/ohio/export.yaml", &export(group, "/", VALID));
    files.put("members/ohio/slice.yaml", &slice("web", true));
    assert_finding(&files, "the Cluster ohio does not exist in the host");
    let gateway = "region: asia, gatewayHost: 192.0.2.1";
    files.put("host/gateway.yaml", &cluster(group, "ohio", gateway, "False"));
    assert_finding(&files, "the Cluster ohio is not managed");
    assert!(files.addresses(GLOBAL).is_empty());

    files.put("host/gateway.yaml", &cluster(group, "ohio", gateway, "True"));
    assert_eq!(files.findings(), "");
    assert_eq!(files.addresses("web.shop.galactic.svc.us1.us.example.com"), ["192.0.2.1"], "the KubeFedCluster wins");
    files.put("members/ohio/export.yaml", &export(group, "/web", VALID));
    assert_finding(&files, "at the path /web, which DNS cannot convey");
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1"]);
    files.put("members/ohio/slice.yaml", &slice("web", false));
    assert_eq!((&*files.addresses(GLOBAL).concat(), files.is_idle()), ("192.0.2.1", true));

    files.put("members/ohio/slice.yaml", &slice("web", true));
    for (conditions, finding) in [
        ("", "Valid is not True"),
        (
            "{type: Valid, status: 'False', message: Service shop/web not found}",
            "Valid is not True (Service shop/web not found)",
        ),
        (PATH_TAKEN, "has been defined in Ingress"),
        (&format!("{PATH_TAKEN}, {CONFLICT}"), "Valid is not True"),
    ] {
        files.put("members/ohio/export.yaml", &export(group, "/", conditions));
        assert!(files.addresses(GLOBAL).is_empty(), "{conditions}");
        assert_finding(&files, finding);
    }
}

#[rstest]
fn an_import_substitutes_for_unread_exports(#[values(ERIECANAL, FSM)] group: &str) {
    let mut files = Files::new(&[SourceKind::Flomesh]);
    files.put("host/c1.yaml", &cluster(group, "c1", "region: asia, zone: asia1, gatewayHost: 192.0.2.1", "True"));
    files.put("host/c2.yaml", &cluster(group, "c2", "region: default, zone: default, gatewayHost: 192.0.2.2", "True"));
    files.put("host/local.yaml", &cluster(group, "local", "isInCluster: true", "True"));
    files.put("members/ohio/import.yaml", &import(group, &[("c1", "192.0.2.1"), ("c2", ""), ("c9", "192.0.2.9")]));
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1", "192.0.2.99"]);
    assert_eq!(files.addresses("web.shop.galactic.svc.asia1.asia.example.com"), ["192.0.2.1"]);
    assert!(files.addresses("web.shop.galactic.svc.default.example.com").is_empty());
    assert_finding(&files, "the Cluster c9 does not exist");
    assert_eq!(
        files.engine.facts().cluster_states().map(|(name, _)| &**name).collect::<Vec<_>>(),
        ["c1", "c2", "ohio", "paris"]
    );

    files.put("members/c1/export.yaml", &export(group, "/", VALID));
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.99"], "c1 has no ready endpoint");
}

#[test]
fn imports_that_outlast_an_export_do_not_keep_its_cluster() {
    let mut files = three_clusters();
    for file in ["slice", "export"] {
        files.remove(&format!("members/c1/{file}.yaml"));
        assert_eq!(files.addresses(GLOBAL), ["192.0.2.3"]);
    }
    files.restart(&[]);
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.3"]);
    files.remove("members/c3/export.yaml");
    assert!(files.addresses(GLOBAL).is_empty());
    assert_eq!(files.findings(), "");
}

#[test]
fn a_valid_export_with_a_conflict_is_published_with_a_warning() {
    let mut files = three_clusters();
    files.put("members/c1/export.yaml", &export(FSM, "/", &format!("{VALID}, {CONFLICT}")));
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1", "192.0.2.3"]);
    assert_finding(&files, "warning[wrong-object]");
    assert_finding(&files, "the export is used although its condition Conflict is True");
    files.put("members/c1/slice.yaml", &slice("web", false));
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.3"]);
}

#[test]
fn unread_clusters_get_a_warning_until_the_exporters_are_read() {
    let mut files = Files::new(&[SourceKind::Flomesh]);
    for name in ["c1", "c2", "c3"] {
        let spec = "region: us, zone: us1, gatewayHost: 192.0.2.1";
        files.put(&format!("host/{name}.yaml"), &cluster(ERIECANAL, name, spec, "True"));
    }
    assert_finding(&files, "warning[cluster-unobserved]");
    assert_finding(&files, "mcdns join c1");
    files.put("members/c2/import.yaml", &import(ERIECANAL, &[("c1", "192.0.2.1")]));
    assert_finding(&files, "c1: its exports are known only from ServiceImports, so they cannot fail over");
    files.put("members/c1/slice.yaml", &slice("other", true));
    assert!(files.addresses(GLOBAL).is_empty());
    assert_eq!(files.findings(), "");
}

#[test]
fn the_kubeconfig_of_a_cluster_is_not_kept_or_shown() {
    let mut files = three_clusters();
    files.put("host/c2.yaml", &cluster(FSM, "c2", "gatewayHost: [192.0.2.2]", "True"));
    assert_finding(&files, "spec.gatewayHost");
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1", "192.0.2.3"]);
    assert!(!format!("{} {:?}", files.findings(), files.engine).contains("top-secret"));
}

#[rstest]
#[case("c2", "Locality", "{key: c1}", "no data", "no data")]
#[case("c1", "Locality", "", "1", "no data")]
#[case("c2", "ActiveActive", "", "1: 50%, 3: 50%", "3")]
#[case("c2", "ActiveActive", "{key: c1, weight: 0}, {key: c3, weight: 300}", "1: 25%, 3: 75%", "3")]
#[case("c2", "ActiveActive", "{key: c1}", "1", "no data")]
#[case("c1", "ActiveActive", "{key: c3, weight: 25}", "1: 80%, 3: 20%", "3")]
#[case("c1", "FailOver", "{key: c3}", "1", "3")]
#[case("c1", "FailOver", "{key: c2}", "1", "no data")]
#[case("c2", "FailOver", "{key: c3, weight: 1}, {key: c1, weight: 9}", "1 3", "3")]
fn a_policy_routes_the_clients_of_its_cluster_only(
    #[case] member: &str,
    #[case] balancing: &str,
    #[case] targets: &str,
    #[case] expected: &str,
    #[case] without_c1: &str,
) {
    let (mut files, network) = (three_clusters(), member[1..].parse().expect("a number"));
    put_policy(&mut files, member, balancing, targets);
    assert_eq!(answers(&files, GLOBAL, network), expected);
    assert_eq!([3, 9].map(|other| answers(&files, GLOBAL, other)), ["1 3", "1 3"]);
    assert_eq!(answers(&files, "web.shop.galactic.svc.us.example.com", network), "1 3");
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1", "192.0.2.3"]);
    assert_eq!(files.findings(), "");

    files.put("members/c1/slice.yaml", &slice("web", false));
    assert_eq!(answers(&files, GLOBAL, network), without_c1);
    files.remove(&format!("members/{member}/policy.yaml"));
    assert_eq!(answers(&files, GLOBAL, network), "3");
    assert!(files.engine.default_view().snapshot().steering().is_empty());
}

#[test]
fn drains_and_traffic_policies_take_precedence_and_explain_says_what_applies() {
    let mut files = three_clusters();
    put_policy(&mut files, "c2", "FailOver", "{key: c1}, {key: c8}");
    assert_finding(&files, "there is no cluster c8");
    let explain = |files: &Files, client: &str| {
        let name = OwnerName::parse(GLOBAL).expect("a name");
        files
            .engine
            .inspect()
            .for_client(&clients(files), client.parse().ok())
            .explain_traffic(&name)
            .expect("traffic")
            .steps
    };
    let (source, steps) = ("GlobalTrafficPolicy shop/web in c2 (FailOver)", explain(&files, "10.2.0.1"));
    assert_eq!(steps[0].summary, format!("{source} applies to this client"));
    assert_eq!(steps[1].removed["c3"], "the policy of the client's cluster does not list it");
    assert_eq!(explain(&files, "10.3.0.1")[0].summary, format!("only clients in its cluster follow {source}"));

    files.put(
        "host/drain.yaml",
        "{apiVersion: mcdns.io/v1alpha1, kind: Drain, metadata: {name: c1, namespace: kube-federation-system},
          spec: {cluster: c1}}",
    );
    assert_eq!(answers(&files, GLOBAL, 2), "1");
    (0..4).for_each(|_| files.wait(600));
    assert_eq!(answers(&files, GLOBAL, 2), "3");
    files.remove("host/drain.yaml");
    assert_eq!(answers(&files, GLOBAL, 2), "1");

    files.put(
        "host/policy.yaml",
        "{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {name: web, namespace: shop},
          spec: {targetRefs: [{kind: Service, name: web}], failover: {tiers: [{clusters: [c3]}]}}}",
    );
    assert_eq!(answers(&files, GLOBAL, 2), "3");
    assert_eq!(explain(&files, "10.2.0.1")[0].summary, format!("the TrafficPolicy takes precedence over {source}"));
}

#[rstest]
#[case("Failover", "{key: c3}", "spec.lbType")]
#[case("FailOver", "", "spec.targets")]
#[case("ActiveActive", "{key: c3, weight: -1}", "spec.targets[0].weight")]
fn an_invalid_policy_leaves_the_previous_one(#[case] balancing: &str, #[case] targets: &str, #[case] field: &str) {
    let mut files = three_clusters();
    put_policy(&mut files, "c2", "FailOver", "{key: c1}");
    put_policy(&mut files, "c2", balancing, targets);
    assert_finding(&files, field);
    assert_eq!(answers(&files, GLOBAL, 2), "1");
}

#[test]
fn an_import_does_not_expose_a_service_outside_its_views() {
    let mut files = Files::with_views(&[SourceKind::Flomesh], &VIEWS);
    files.put(
        "host/unread.yaml",
        "{apiVersion: core.kubefed.io/v1beta1, kind: KubeFedCluster,
          metadata: {name: unread, namespace: kube-federation-system},
          status: {conditions: [{type: Ready, status: 'True'}]}}",
    );
    let of_unread = import(FSM, &[("unread", "192.0.2.1")]);
    for name in ["ohio", "unread", "c1"] {
        files.put(
            &format!("host/gateway-{name}.yaml"),
            &cluster(FSM, name, "region: us, gatewayHost: 192.0.2.1", "True"),
        );
    }
    let of_member = import(FSM, &[("ohio", "192.0.2.1")]);
    files.put("members/ohio/slice.yaml", &slice("web", true));
    for (objects, expected) in [
        (format!("{}\n---\n{of_member}", annotated(&export(FSM, "/", VALID), "internal")), &VIEWS[..1]),
        (of_member.clone(), &[]),
        (annotated(&of_member, "public"), &[]),
        (of_unread.clone(), &[]),
        (annotated(&of_unread, "public"), &VIEWS[1..]),
        (import(FSM, &[("c1", "192.0.2.1")]), &VIEWS),
    ] {
        files.put("members/ohio/web.yaml", &objects);
        assert_eq!(views_with(&files, GLOBAL), expected, "{objects}: {}", files.findings());
    }
}
