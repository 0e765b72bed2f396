//! Tests which backends decide the readiness of each Ingress host.

use builders::files::{Files, answers, slice};
use rstest::rstest;

use super::{
    hops::{INGRESS, annotate, federation, set_ready},
    routers::{HOST, octets},
};

const ORIGIN: &str = "origin.example.com";
const TO_CANARY: &str = r#"{"type": "forward", "forwardConfig": {"targetGroups": [{"serviceName": "canary"}]}}"#;
const TO_ARN: &str = r#"{"type": "forward", "targetGroupARN": "arn:aws:group"}"#;

/// Returns the Ingress with an AWS Load Balancer Controller action annotation that is named like its backend, and with
/// this backend port name.
fn with_action(action: &str, port: &str) -> String {
    annotate(INGRESS, "web", &format!("alb.ingress.kubernetes.io/actions.web: '{action}'"))
        .replace("{name: web}", &format!("{{name: web, port: {{name: {port}}}}}"))
}

fn put_policy(files: &mut Files, kind: &str, fields: &str) {
    let policy = format!(
        "{{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {{name: web, namespace: shop}},
          spec: {{targetRefs: [{{kind: {kind}, name: web}}], {fields}}}}}"
    );
    files.put("host/policy.yaml", &policy);
}

#[rstest]
#[case::forward(TO_CANARY, "use-annotation", "1", "")]
#[case::unused(TO_CANARY, "http", "2", "")]
#[case::list(r#"[{"ForwardConfig": {"ServerGroups": [{"ServiceName": "canary"}]}}]"#, "use-annotation", "1", "")]
#[case::redirect(r#"{"type": "redirect", "redirectConfig": {"host": "forward.test"}}"#, "use-annotation", "1 2", "")]
#[case::truncated(r#"{"type": "#, "use-annotation", "1 2", "actions.web]: is not a valid action")]
#[case::no_weight(
    r#"{"forwardConfig": {"targetGroups": []}}"#,
    "use-annotation",
    "1 2",
    "no target group has a weight"
)]
#[case::weight(
    r#"{"forwardConfig": {"targetGroups": [{"weight": "1"}]}}"#,
    "use-annotation",
    "1 2",
    "weight must be a whole"
)]
fn an_action_replaces_the_service_of_its_name(
    #[case] action: &str,
    #[case] port: &str,
    #[case] answer: &str,
    #[case] finding: &str,
) {
    let mut files = federation(&with_action(action, port), &[]);
    set_ready(&mut files, "ohio", "web", false);
    set_ready(&mut files, "paris", "canary", false);
    let findings = files.findings();
    assert_eq!(octets(&files), answer, "{findings}");
    assert!(findings.contains(finding) && findings.is_empty() == finding.is_empty(), "{findings}");
}

#[test]
fn a_redirect_to_https_does_not_hide_the_default_backend() {
    let ingress = with_action(r#"{"type": "redirect", "redirectConfig": {"protocol": "HTTPS"}}"#, "use-annotation");
    let mut files = federation(&ingress.replace("spec: {", "spec: {defaultBackend: {service: {name: canary}}, "), &[]);
    set_ready(&mut files, "ohio", "canary", false);
    assert_eq!(octets(&files), "2");
}

#[test]
fn all_backends_count_only_if_no_ingress_has_a_rule_for_the_name() {
    let web = INGRESS.replace("spec: {", &format!("spec: {{tls: [{{hosts: [{HOST}, {ORIGIN}]}}], "));
    let other = web.replace("name: web", "name: canary").replace("host: www", "host: other");
    let mut files = federation(&format!("{web}\n---{other}"), &[]);
    for (service, expected) in [("web", ["2", "1 2"]), ("canary", ["2", "2"])] {
        set_ready(&mut files, "ohio", service, false);
        assert_eq!([HOST, ORIGIN].map(|name| answers(&files, name, 1)), expected);
        assert_eq!(files.findings().contains("cannot fail over from ohio"), service == "web");
    }
    assert_eq!(files.findings(), "");
}

#[rstest]
fn an_http_check_clears_the_finding_about_failover(#[values(&[], &["inside", "outside"])] views: &[&str]) {
    let mut files = federation(&with_action(TO_ARN, "use-annotation"), views);
    for (protocol, count) in [("TCP", 1), ("HTTP", 0)] {
        put_policy(&mut files, "Ingress", &format!("healthCheck: {{protocol: {protocol}, port: 80}}"));
        assert_eq!(
            files.findings().matches("cannot fail over from ohio, paris").count(),
            count,
            "{}",
            files.findings()
        );
    }
}

#[test]
fn an_ingress_record_weighs_the_services_of_actions_at_all_its_hosts() {
    let (mut files, label) = (Files::new(&[]), "kubefed.io/managed");
    let ingress =
        with_action(TO_CANARY, "use-annotation").replace("shop", &format!("shop, labels: {{{label}: 'true'}}"));
    for (member, address, pods) in
        [("ohio", "192.0.2.1", "10.0.0.1"), ("paris", "192.0.2.2", "10.0.0.1, 10.0.0.2, 10.0.0.3")]
    {
        let slice = slice("canary", true).replace("mcdns.io/publish", label).replace("10.0.0.1", pods);
        files.put(
            &format!("members/{member}/all.yaml"),
            &format!("{slice}\n---{ingress}").replace("192.0.2.1", address),
        );
    }
    files.put(
        "host/record.yaml",
        "{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: IngressDNSRecord,
          metadata: {name: web, namespace: shop}, spec: {hosts: [www.example.com, origin.example.com]}}",
    );
    put_policy(&mut files, "IngressDNSRecord", "weights: {from: ReadyEndpoints}");
    assert_eq!([HOST, ORIGIN].map(|name| answers(&files, name, 1)), ["1: 25%, 2: 75%"; 2], "{}", files.findings());
}
