//! A headless Service with more Pods than a DNS message or Route 53 has room for.

use rstest::rstest;
use serde_json::{Value, json};
use support::route53::Query;

use crate::{
    estimates::{Fixture, Targets},
    program::{Program, eventually, replace, until_equal},
};

const NAME: &str = "pods.example.com";

/// Gives the Service this many Pods in Ohio, in 10.1.0.0/16, and in Tokyo, in 10.2.0.0/16.
fn scale(fixture: &Fixture, counts: [usize; 2]) {
    for ((network, cluster), count) in [(1, "ohio-1"), (2, "tokyo-1")].into_iter().zip(counts) {
        let service = json!({"apiVersion": "v1", "kind": "Service", "spec": {"clusterIP": "None"},
            "metadata": {"name": "web", "namespace": "shop",
                "annotations": {"external-dns.alpha.kubernetes.io/hostname": NAME}}});
        let pod = |index: usize| json!({"addresses": [format!("10.{network}.{}.{}", index / 250, index % 250 + 1)]});
        let labels = json!({"kubernetes.io/service-name": "web", "service.kubernetes.io/headless": ""});
        let slice = json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": "web", "namespace": "shop", "labels": labels},
            "endpoints": (0..count).map(pod).collect::<Vec<_>>()});
        let list = json!({"apiVersion": "v1", "kind": "List", "items": [service, slice]});
        replace(&fixture.federation.join(format!("members/{cluster}/web.yaml")), &list.to_string());
    }
}

fn start(counts: [usize; 2], policy: Option<Value>) -> (Fixture, Program) {
    let fixture = Fixture::new(0, Targets::Ipv4, None);
    scale(&fixture, counts);
    if let Some(mut spec) = policy {
        spec["targetRefs"] = json!([{"kind": "Service", "name": "web"}]);
        let policy = json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy",
            "metadata": {"name": "web", "namespace": "shop"}, "spec": spec});
        replace(&fixture.federation.join("host/policy.yaml"), &policy.to_string());
    }
    let publish = json!({"manager": "prod", "to": [fixture.route53("aws", json!({"requestsPerSecond": 1000}))]});
    let settings = json!({"version": 1, "publish": publish,
        "sources": {"discovery": {"domain": "galactic", "from": ["annotations"]}}});
    fixture.configure(&settings);
    let program = fixture.start();
    (fixture, program)
}

/// Counts the addresses of Ohio and Tokyo.
fn by_cluster(addresses: &str) -> [usize; 2] {
    ["10.1.", "10.2."].map(|network| addresses.split(' ').filter(|address| address.starts_with(network)).count())
}

fn served(program: &Program) -> [usize; 2] {
    by_cluster(&program.data(&format!("{NAME} A +tcp")).join(" "))
}

/// The answers that Route 53 gives.
fn published(fixture: &Fixture) -> Vec<[usize; 2]> {
    let sets = fixture.service.records(&fixture.zone);
    let answers = Query { kind: "A", ..Query::default() }.answers(&sets, &format!("{NAME}."));
    answers.keys().map(|answer| by_cluster(answer)).collect()
}

/// The messages about missing addresses at the name, all of which must be warnings.
fn warnings(program: &Program) -> String {
    let mut findings = program.findings();
    findings.retain(|finding| finding["reason"] == "rrset-too-large");
    assert!(findings.iter().all(|finding| finding["severity"] == "warning"), "{findings:?}");
    findings.iter().filter_map(|finding| finding["message"].as_str()).filter(|text| text.contains(NAME)).collect()
}

#[test]
fn a_name_keeps_the_addresses_that_fit_from_every_cluster() {
    let (fixture, program) = start([300, 100], None);
    until_equal("all are published", &vec![[300, 100]], || published(&fixture));
    assert_eq!((served(&program), warnings(&program)), ([300, 100], String::new()));

    scale(&fixture, [4100, 100]);
    until_equal("the answer is full", &[3900, 100], || served(&program));
    eventually("both limits are reported", || {
        let warnings = warnings(&program);
        let has_both = warnings.contains("only 4000 of its 4200") && warnings.contains("only 400 of its");
        if has_both { Ok(()) } else { Err(warnings) }
    });
    assert_eq!(published(&fixture), [[300, 100]]);

    scale(&fixture, [0, 1000]);
    until_equal("Route 53 follows a failover", &vec![[0, 400]], || published(&fixture));
    scale(&fixture, [10, 10]);
    until_equal("all are published again", &vec![[10, 10]], || published(&fixture));
    until_equal("nothing is reported", &String::new(), || warnings(&program));
}

#[rstest]
#[case::weights(json!({"weights": {"clusters": {"ohio-1": 9, "tokyo-1": 1}}}), 2100, &[[200, 0], [0, 200]])]
#[case::one_tier(json!({"failover": {"tiers": [{"clusters": ["ohio-1", "tokyo-1"]}]}}), 4000, &[[200, 200]])]
fn a_policy_still_steers_a_large_workload(
    #[case] policy: Value,
    #[case] answered: usize,
    #[case] in_route53: &[[usize; 2]],
) {
    let (fixture, program) = start([2100, 2100], Some(policy));
    until_equal("the answers of Route 53", &in_route53.to_vec(), || published(&fixture));
    assert_eq!(served(&program).iter().sum::<usize>(), answered);
}
