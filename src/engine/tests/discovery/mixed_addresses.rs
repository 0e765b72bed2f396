//! Tests one object that has a public load balancer in one cluster and an internal one in another.

use builders::files::{Files, slice};
use mcdns_model::{check::Severity, discovery::SourceKind, view::View};
use proptest::{collection::vec, prelude::*, sample::select};
use rstest::rstest;

use super::{
    hops::SERVICE,
    sharing::both_families,
    views::{at, in_view, put, put_host, put_policy, resolve, views},
};

const HOST: &str = "www.example.com";
const GLOBAL: &str = "web.shop.galactic.svc.example.com";

fn federation(kind: &str, in_ohio: &str, in_paris: &str) -> Files {
    let mut files = Files::new(&[SourceKind::Labels, SourceKind::Annotations]);
    put(&mut files, &format!("ohio/{kind}/shop/web"), in_ohio, "");
    put(&mut files, &format!("paris/{kind}/shop/web"), in_paris, "");
    files
}

fn warnings(files: &Files) -> Vec<String> {
    let all = files.engine.inspect().diagnose().into_iter();
    all.filter(|one| one.reason.as_str() == "mixed-addresses").map(|one| one.message).collect()
}

fn warning(name: &str, public: &str, private: &str) -> String {
    format!("{name} has public addresses in {public} and private ones in {private}")
}

fn left_out(clusters: &str) -> String {
    format!("{HOST} is public, and does not get the private addresses of this object in {clusters}")
}

#[rstest]
fn a_host_leaves_the_private_address_out(#[values("Service", "Ingress")] kind: &str) {
    let mut files = federation(kind, "192.0.2.1", "10.0.0.2");
    assert_eq!(files.addresses(HOST), ["192.0.2.1"]);
    assert!(warnings(&files).contains(&left_out("paris")), "{}", files.findings());
    assert!(files.findings().contains("warning[wrong-object]"), "{}", files.findings());
    let explanation = format!("{:?}", files.engine.inspect().explain(&HOST.parse().unwrap()));
    assert!(explanation.contains("leaves out the private addresses in cluster paris"), "{explanation}");
    put(&mut files, &format!("paris/{kind}/shop/web"), "192.0.2.2", "");
    assert_eq!(files.addresses(HOST), ["192.0.2.1", "192.0.2.2"]);
    assert_eq!(warnings(&files), [""; 0]);
}

#[test]
fn the_names_of_a_service_keep_both_and_are_warned() {
    let files = federation("Service", "192.0.2.1", "10.0.0.2");
    assert_eq!(files.addresses(GLOBAL), ["10.0.0.2", "192.0.2.1"]);
    assert!(warnings(&files).contains(&warning(GLOBAL, "ohio", "paris")), "{}", files.findings());
}

#[rstest]
#[case::all_private("10.0.0.1", "10.0.0.2", "10.0.0.1 10.0.0.2", None)]
#[case::internal_with_global_ipv6("10.0.0.1 2001:db8::1", "10.0.0.2", "10.0.0.1 10.0.0.2 2001:db8::1", None)]
#[case::internal_with_global_ipv6_beside_public(
    "192.0.2.1",
    "10.0.0.2 2001:db8::2",
    "192.0.2.1",
    Some(left_out("paris"))
)]
#[case::ipv6("2001:db8::1", "fd00::2", "2001:db8::1", Some(left_out("paris")))]
#[case::private_ipv4_beside_ipv6(
    "2001:db8::1",
    "10.0.0.2",
    "10.0.0.2 2001:db8::1",
    Some(warning(HOST, "ohio", "paris"))
)]
#[case::both_private_beside_ipv6("2001:db8::1", "10.0.0.2 fd00::2", "2001:db8::1", Some(left_out("paris")))]
#[case::private_ipv6_beside_ipv4("192.0.2.1", "fd00::2", "192.0.2.1", Some(left_out("paris")))]
#[case::in_one_cluster("192.0.2.1 10.0.0.1", "192.0.2.2", "192.0.2.1 192.0.2.2", Some(left_out("ohio")))]
fn both_families_count(#[case] ohio: &str, #[case] paris: &str, #[case] answer: &str, #[case] message: Option<String>) {
    let files = federation("Ingress", ohio, paris);
    assert_eq!(both_families(&files), answer);
    assert_eq!(warnings(&files), Vec::from_iter(message));
}

fn severities(files: &Files) -> Vec<Severity> {
    let mut all: Vec<_> = files.engine.inspect().problems().iter().map(|one| one.severity).collect();
    all.sort();
    all
}

#[test]
fn one_load_balancer_with_both_kinds_gets_advice_that_applies() {
    let mut files = federation("Service", "192.0.2.1 2001:db8::1 10.0.0.1", "192.0.2.2 10.0.0.2");
    assert_eq!(both_families(&files), "192.0.2.1 192.0.2.2 2001:db8::1");
    // Only the names below `svc` have both kinds.
    assert_eq!(severities(&files), [Severity::Warning, Severity::Info], "{}", files.findings());
    assert!(files.findings().contains("one load balancer lists both kinds"), "{}", files.findings());
    assert!(!files.findings().contains("wrong load balancer"), "{}", files.findings());
    files.restart(&views()[1..]);
    assert_eq!(severities(&files), []);
}

#[rstest]
#[case::beside_an_address("web.tail1234.ts.net 100.101.1.1", Severity::Info)]
#[case::alone("web.tail1234.ts.net", Severity::Error)]
fn an_unresolved_host_name_is_an_error_only_if_no_address_is_left(
    #[case] status: &str,
    #[case] worst: Severity,
    #[values(false, true)] has_views: bool,
) {
    let mut files = federation("Service", status, "100.101.1.2");
    if has_views {
        files.restart(&views());
    }
    resolve(&mut files, "web.tail1234.ts.net", &[]);
    assert_eq!(severities(&files).first(), Some(&worst), "{}", files.findings());
    let explanation = format!("{:?}", files.engine.inspect().explain(&HOST.parse().unwrap()));
    assert_eq!(explanation.contains("HostNameUnresolved"), worst == Severity::Error, "{explanation}");
}

#[test]
fn a_host_name_counts_once_it_is_resolved() {
    let mut files = federation("Ingress", "192.0.2.1", "lb.example.net");
    assert_eq!(warnings(&files), [""; 0]);
    resolve(&mut files, "lb.example.net", &["10.0.0.2"]);
    assert_eq!(files.addresses(HOST), ["192.0.2.1"]);
    assert_eq!(warnings(&files), [left_out("paris")]);
    resolve(&mut files, "lb.example.net", &["192.0.2.2"]);
    assert_eq!(files.addresses(HOST), ["192.0.2.1", "192.0.2.2"]);
}

#[test]
fn the_pods_of_a_headless_service_do_not_make_a_host_public() {
    let mut files = Files::new(&[SourceKind::Annotations]);
    let service = SERVICE.replace("type: LoadBalancer", "clusterIP: None, selector: {app: web}");
    for (member, address) in [("ohio", "192.0.2.1"), ("paris", "10.0.0.2")] {
        let pods = slice("web", true).replace("10.0.0.1", address);
        let pods = pods.replace("mcdns.io/publish: 'true'", "service.kubernetes.io/headless: ''");
        let pods = pods.replace("conditions:", "targetRef: {kind: Pod, name: web-0}, conditions:");
        files.put(&format!("members/{member}/web.yaml"), &format!("{service}\n---\n{pods}"));
    }
    assert_eq!(files.addresses(HOST), ["10.0.0.2", "192.0.2.1"], "{}", files.findings());
}

#[test]
fn a_private_standby_is_reported_before_the_failover() {
    let mut files = federation("Service", "192.0.2.1", "10.0.0.2");
    put_policy(&mut files, "failover: {tiers: [{clusters: [ohio]}]}");
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1"]);
    assert!(warnings(&files).contains(&warning(GLOBAL, "ohio", "paris")), "{}", files.findings());
}

#[test]
fn a_private_primary_is_not_reported_as_missing() {
    let mut files = federation("Service", "192.0.2.1", "10.0.0.2");
    put_policy(&mut files, "failover: {tiers: [{clusters: [paris]}]}");
    assert_eq!(files.addresses(HOST), ["192.0.2.1"]);
    let problems = format!("{:?}", files.engine.inspect().problems());
    assert!(problems.contains("leaves out the private addresses in paris"), "{problems}");
}

#[test]
fn an_external_target_is_the_choice_of_the_user() {
    let mut files = federation("Service", "10.0.0.1", "10.0.0.2");
    put_policy(&mut files, "externalTargets: [{name: legacy, addresses: [192.0.2.9]}]");
    assert!(files.addresses(GLOBAL).contains(&"192.0.2.9".to_owned()), "{}", files.findings());
    assert_eq!(warnings(&files), [""; 0]);
}

#[test]
fn a_drain_removes_the_wrong_load_balancer_from_the_names_of_a_service() {
    let mut files = federation("Service", "192.0.2.1", "10.0.0.2");
    put_host(&mut files, "mcdns.io", "Drain", "", "cluster: paris, over: 0s");
    files.wait(3600);
    assert_eq!(files.addresses(GLOBAL), ["192.0.2.1"], "{}", files.findings());
}

#[rstest]
#[case::everything_for_everybody(None, None, "192.0.2.1", true)]
#[case::public_clients(Some("10.0.0.0/8 192.0.2.0/24"), None, "192.0.2.1", true)]
#[case::private_clients(Some("10.0.0.0/8"), None, "10.0.0.2 192.0.2.1", false)]
#[case::public_addresses(None, Some("public"), "192.0.2.1", false)]
#[case::private_addresses(None, Some("private"), "10.0.0.2", false)]
#[case::both_are_listed(None, Some("private public"), "10.0.0.2 192.0.2.1", false)]
fn a_view_decides(
    #[case] clients: Option<&str>,
    #[case] addresses: Option<&str>,
    #[case] answer: &str,
    #[case] is_warned: bool,
) {
    let ranges = |text: &str| text.split(' ').map(|range| range.parse().expect("a range")).collect();
    let mut files = federation("Ingress", "192.0.2.1", "10.0.0.2");
    files.restart(&[View { name: "only".into(), clients: clients.map(ranges), addresses: addresses.map(ranges) }]);
    assert_eq!(in_view(&files, "only", HOST), answer);
    assert_eq!(warnings(&files).len(), usize::from(is_warned), "{}", files.findings());
}

#[test]
fn a_view_with_all_addresses_keeps_both_kinds_beside_a_public_view() {
    let mut files = federation("Ingress", "192.0.2.1", "10.0.0.2");
    let [internal, public] = views();
    files.restart(&[View { addresses: None, ..internal }, public]);
    assert_eq!(at(&files, HOST), ["10.0.0.2 192.0.2.1", "192.0.2.1"]);
    assert_eq!(warnings(&files), [""; 0]);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: scale::cases(16), failure_persistence: None, ..ProptestConfig::default()
    })]

    /// Replaces load balancers in place, cluster by cluster.
    #[test]
    fn a_private_address_never_joins_a_public_one(
        kind in select(&["Service", "Ingress"][..]),
        moves in vec((0..2_usize, any::<bool>()), 1..6),
    ) {
        let mut addresses = ["192.0.2.21".to_owned(), "192.0.2.22".to_owned()];
        let mut without_views = federation(kind, &addresses[0], &addresses[1]);
        let mut with_views = federation(kind, &addresses[0], &addresses[1]);
        with_views.restart(&views());
        for (step, (cluster, is_private)) in moves.into_iter().enumerate() {
            addresses[cluster] = format!("{}.{}", if is_private { "10.0.0" } else { "192.0.2" }, 10 + step);
            let path = format!("{}/{kind}/shop/web", ["ohio", "paris"][cluster]);
            put(&mut without_views, &path, &addresses[cluster], "");
            put(&mut with_views, &path, &addresses[cluster], "");

            let mut public: Vec<_> = addresses.iter().filter(|one| one.starts_with("192.")).cloned().collect();
            public.sort();
            let mut expected = if public.is_empty() { addresses.to_vec() } else { public.clone() };
            expected.sort();
            prop_assert_eq!(without_views.addresses(HOST), expected);
            prop_assert_eq!(!warnings(&without_views).is_empty(), public.len() == 1);
            prop_assert_eq!(&at(&with_views, HOST)[1], &public.join(" "));
            prop_assert_eq!(warnings(&with_views), [""; 0]);
        }
    }
}
