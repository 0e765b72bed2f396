//! Tests that the cost of a namespace's objects grows no faster than their size, and the limits that ensure it.

use builders::files::{Files, slice};
use mcdns_model::{
    check::{Finding, Reason},
    discovery::SourceKind,
};
use rstest::rstest;
use serde_json::{Value, json};

const SHARED_HOST: &str = "www.example.com";
const OHIO: &str = "members/ohio/objects.yaml";
const PARIS: &str = "members/paris/objects.yaml";

fn hosts(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("h{number}.example.com")).collect()
}

fn annotations(pairs: &[(&str, &str)]) -> Value {
    pairs.iter().map(|(key, value)| (format!("external-dns.kubernetes.io/{key}"), *value)).collect()
}

/// A Service with a ready Pod.
fn service(name: &str, address: &str, pairs: &[(&str, &str)]) -> String {
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "spec": {"type": "LoadBalancer"},
        "metadata": {"name": name, "namespace": "shop", "annotations": annotations(pairs)},
        "status": {"loadBalancer": {"ingress": [{"ip": address}]}},
    });
    format!("---\n{service}\n---\n{}\n", slice(name, true))
}

/// An Ingress whose backend is the Service `web`.
fn ingress(name: &str, address: &str, hosts: &[String]) -> String {
    let backend = json!({"service": {"name": "web", "port": {"number": 80}}});
    let path = json!({"path": format!("/{name}"), "pathType": "Prefix", "backend": backend});
    let rules: Vec<_> = hosts.iter().map(|host| json!({"host": host, "http": {"paths": [path]}})).collect();
    let ingress = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "spec": {"rules": rules},
        "metadata": {"name": name, "namespace": "shop"},
        "status": {"loadBalancer": {"ingress": [{"ip": address}]}},
    });
    format!("---\n{ingress}\n")
}

fn federation(files: &[(&str, &str)]) -> Files {
    let mut federation = Files::new(&[SourceKind::Annotations]);
    for (path, text) in files {
        federation.put(path, text);
    }
    federation
}

/// One Service with `count` host names, and as many targets that do not resolve.
fn unresolved_targets(count: usize) -> Files {
    let targets: Vec<_> = (0..count).map(|number| format!("lb{number}.example.net")).collect();
    let pairs = [("hostname", &*hosts(count).join(",")), ("target", &*targets.join(","))];
    federation(&[(OHIO, &service("web", "192.0.2.1", &pairs))])
}

/// One Ingress with `count` host names, and as many policies.
fn rival_policies(count: usize) -> Files {
    let policy = |number| {
        let policy = json!({
            "apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy",
            "metadata": {"name": format!("p{number}"), "namespace": "shop"},
            "spec": {"targetRefs": [{"kind": "Ingress", "name": "web"}], "ttl": 5},
        });
        format!("---\n{policy}\n")
    };
    let policies: String = (0..count).map(policy).collect();
    let objects = ingress("web", "192.0.2.1", &hosts(count)) + &service("web", "192.0.2.9", &[]);
    federation(&[(OHIO, &objects), ("host/policies.yaml", &policies)])
}

/// A Service with a record set of its own. Services with lower numbers take precedence.
fn record_set(number: usize) -> String {
    let name = format!("s{number:04}");
    let address = format!("52.0.{}.{}", number / 256, number % 256);
    service(&name, &address, &[("hostname", SHARED_HOST), ("set-identifier", &name), ("aws-weight", "1")])
}

fn record_sets(count: usize) -> Files {
    federation(&[(OHIO, &(0..count).map(record_set).collect::<String>())])
}

/// Ingresses for one host name behind a private load balancer in each cluster. In Paris, they have no ready Pod.
fn private_ingresses(count: usize) -> Files {
    let objects = |address| {
        let ingresses = (0..count).map(|number| ingress(&format!("i{number}"), address, &[SHARED_HOST.to_owned()]));
        ingresses.collect::<String>() + &service("web", "192.0.2.9", &[])
    };
    federation(&[(OHIO, &objects("10.1.0.1")), (PARIS, &objects("10.2.0.1").replace("ready: true", "ready: false"))])
}

/// The Service of `h0.example.com` has an address, and each further one has the previous host name as its target.
fn chain(count: usize) -> String {
    let hosts = hosts(count);
    let link = |(index, pair): (usize, &[String])| {
        service(&format!("s{}", index + 1), "192.0.2.9", &[("hostname", &pair[1]), ("target", &pair[0])])
    };
    let links: String = hosts.windows(2).enumerate().map(link).collect();
    service("s0", "192.0.2.1", &[("hostname", &hosts[0])]) + &links
}

fn chained_targets(count: usize) -> Files {
    federation(&[(OHIO, &chain(count))])
}

fn with_reason(files: &Files, reason: Reason) -> Vec<Finding> {
    files.engine.inspect().diagnose().into_iter().filter(|finding| finding.reason == reason).collect()
}

/// Asserts that four times the size allocates at most five times as many bytes.
fn assert_linear(build: fn(usize) -> Files, size: usize, work: fn(&mut Files)) {
    let [small, large] = [size, 4 * size].map(|size| {
        let mut files = build(size);
        allocation_counter::measure(|| work(&mut files)).bytes_total
    });
    assert!(small > 0 && large <= 5 * small, "{small} bytes, and then {large}");
}

#[rstest]
#[case::unresolved_targets(unresolved_targets, 25)]
#[case::rival_policies(rival_policies, 25)]
#[case::private_ingresses(private_ingresses, 100)]
fn listing_the_problems_takes_linear_work(#[case] build: fn(usize) -> Files, #[case] size: usize) {
    assert_linear(build, size, |files| assert_ne!(files.engine.inspect().problems(), []));
}

#[rstest]
#[case::record_sets(record_sets, 100)]
#[case::private_ingresses(private_ingresses, 50)]
#[case::chained_targets(chained_targets, 50)]
fn computing_the_names_takes_linear_work(#[case] build: fn(usize) -> Files, #[case] size: usize) {
    assert_linear(build, size, |files| files.restart(&[]));
}

#[test]
fn memory_grows_with_the_sum_of_host_names_and_targets() {
    let [small, large] = [50, 200].map(|size| {
        let mut files = None;
        allocation_counter::measure(|| files = Some(unresolved_targets(size))).bytes_current
    });
    assert!(small > 0 && large <= 5 * small, "{small} bytes, and then {large}");
}

#[test]
fn the_lists_of_policies_and_dns_endpoints_have_capped_findings() {
    let metadata = json!({"name": "web", "namespace": "shop"});
    let clusters: Vec<_> = (0..30).map(|number| format!("c{number}")).collect();
    let policy = json!({
        "apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy", "metadata": metadata,
        "spec": {"targetRefs": [{"kind": "Service", "name": "web"}], "failover": {"tiers": [{"clusters": clusters}]}},
    });
    let entry = |host| json!({"dnsName": host, "recordType": "A", "targets": ["192.0.2"]});
    let endpoint = json!({
        "apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint", "metadata": metadata,
        "spec": {"endpoints": hosts(30).into_iter().map(entry).collect::<Vec<_>>()},
    });
    let files = federation(&[("host/objects.yaml", &format!("---\n{policy}\n---\n{endpoint}\n"))]);
    for reason in [Reason::NoSuchCluster, Reason::InvalidEntry] {
        let findings = with_reason(&files, reason);
        assert_eq!(findings.len(), 20, "{findings:?}");
        assert_eq!(findings.iter().filter(|finding| finding.message.ends_with(": 10")).count(), 1);
    }
}

#[test]
fn an_object_lists_some_findings_of_each_cause_and_counts_the_rest() {
    let findings = unresolved_targets(30).findings();
    let count = |text| findings.matches(text).count();
    assert_eq!(count("lb0.example.net has no usable address; further targets with this problem: 29"), 20, "{findings}");
    assert_eq!(count("[host-name-unresolved]"), 20);
    assert_eq!(count("[no-targets]"), 20);
    assert_eq!(count("further findings of this kind about this object: 10\n"), 2);
}

#[rstest]
#[case::at_the_limit(1, 10_000, None)]
#[case::entries(1, 10_001, Some("has 10001 entries, and the limit is 10000"))]
#[case::pairs(1000, 3001, Some("has 3001000 pairs of a host and an entry, and the limit is 3000000"))]
fn a_status_beyond_its_limit_is_refused(#[case] names: usize, #[case] entries: usize, #[case] error: Option<&str>) {
    let entries: Vec<_> = (0..entries).map(|n| json!({"ip": format!("52.0.{}.{}", n / 250, n % 250 + 1)})).collect();
    let with_entries = |object: String| object.replace(r#"[{"ip":"192.0.2.1"}]"#, &json!(entries).to_string());
    let hosts = hosts(names);
    for object in [service("web", "192.0.2.1", &[("hostname", &hosts.join(","))]), ingress("web", "192.0.2.1", &hosts)]
    {
        let findings = federation(&[(OHIO, &with_entries(object))]).findings();
        assert_eq!(findings.contains("status.loadBalancer.ingress: has"), error.is_some(), "{findings}");
        assert!(findings.contains(error.unwrap_or_default()), "{findings}");
    }
}

#[test]
fn a_dns_endpoint_beyond_its_limit_is_refused() {
    let endpoint = json!({
        "apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint",
        "metadata": {"name": "web", "namespace": "shop"}, "spec": {"endpoints": vec![json!({}); 50_001]},
    });
    let findings = federation(&[("host/endpoint.json", &endpoint.to_string())]).findings();
    assert!(findings.contains("spec.endpoints: has 50001 entries, and the limit is 50000"), "{findings}");
}

#[test]
fn a_losing_policy_has_one_finding_for_all_host_names() {
    assert_eq!(with_reason(&rival_policies(5), Reason::PolicyConflict).len(), 4);
}

#[test]
fn a_name_keeps_its_oldest_hundred_record_sets_and_one_of_each_cluster() {
    let mut files = record_sets(100);
    let served = files.addresses(SHARED_HOST);
    assert_eq!(served.len(), 100);
    assert_eq!(files.findings(), "");

    files.put("members/ohio/more.yaml", &record_set(100));
    assert_eq!(files.addresses(SHARED_HOST), served);
    let findings = files.engine.inspect().problems();
    let [finding] = &findings[..] else { panic!("{findings:?}") };
    assert_eq!(finding.reason, Reason::TooManyRecordSets);
    assert_eq!(finding.object.as_deref(), Some("Service shop/s0100 (www.example.com)"));

    files.put(PARIS, &record_set(101));
    assert_eq!(files.addresses(SHARED_HOST), [served, vec!["52.0.0.101".to_owned()]].concat());

    files.put(OHIO, &(1..100).map(record_set).collect::<String>());
    assert!(files.addresses(SHARED_HOST).contains(&"52.0.0.100".to_owned()));
    assert_eq!(files.findings(), "");
}

#[test]
fn a_chain_is_followed_through_sixteen_targets() {
    let mut files = chained_targets(17);
    assert_eq!(files.addresses("h16.example.com"), ["192.0.2.1"]);
    assert_eq!(files.findings(), "");

    files.put(OHIO, &chain(18).replace("192.0.2.1", "192.0.2.2"));
    assert_eq!(files.addresses("h16.example.com"), ["192.0.2.2"]);
    let findings = with_reason(&files, Reason::TargetChainTooLong);
    let objects: Vec<_> = findings.iter().filter_map(|finding| finding.object.as_deref()).collect();
    assert_eq!(objects, ["Service shop/s17 (h17.example.com)"]);
    let incremental = files.findings();
    files.restart(&[]);
    assert_eq!(files.findings(), incremental);

    files.put(OHIO, &chain(18).replace(r#"target":"h5.example.com"#, r#"target":"192.0.2.3"#));
    assert_eq!(files.addresses("h17.example.com"), ["192.0.2.3"]);
    assert_eq!(files.findings(), "");
}
