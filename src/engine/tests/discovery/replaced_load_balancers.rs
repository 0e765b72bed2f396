//! Tests the replacement of a load balancer by another whose host name does not resolve yet.

use builders::files::{Files, slice};
use mcdns_dns::OwnerName;
use rstest::rstest;

use super::{
    hops::{INGRESS, SERVICE, federation},
    routers::{HOST, octets},
    views::{at, resolve},
};

const OLD: &str = "old.lb.test";
const NEW: &str = "new.lb.test";

fn put(files: &mut Files, member: &str, objects: &str, target: &str) {
    files.put(
        &format!("members/{member}/objects.yaml"),
        &objects.replace("ip: 192.0.2.1", &format!("hostname: '{target}'")),
    );
}

/// Whether publishers leave the name unchanged, and queries for it fail instead of being denied.
fn is_unsettled(files: &Files, name: &str) -> bool {
    let name = OwnerName::parse(name).expect("a name");
    files.engine.default_view().unresolved_names().contains(&name)
}

#[rstest]
fn another_cluster_takes_over_after_the_grace_period(#[values(SERVICE, INGRESS)] objects: &str) {
    let mut files = federation(objects, &[]);
    files.put("members/ohio/objects.yaml", &objects.replace("{ip: 192.0.2.1}", ""));
    put(&mut files, "ohio", objects, NEW);
    resolve(&mut files, NEW, &[]);
    files.wait(files.engine.facts().options().health.grace_seconds - 1);
    assert_eq!((&*octets(&files), files.engine.next_deadline()), ("1 2", Some(files.now.plus_seconds(1))));
    files.wait(1);
    assert_eq!((&*octets(&files), is_unsettled(&files, HOST)), ("2", false));
    resolve(&mut files, NEW, &["192.0.2.3"]);
    assert_eq!((&*octets(&files), &*files.findings()), ("2 3", ""));
}

#[rstest]
#[case::the_new_one_resolves(NEW, &["192.0.2.3"], "3")]
#[case::the_old_one_is_deleted(OLD, &[], "")]
fn the_last_load_balancer_stays_until(#[case] host: &str, #[case] addresses: &[&str], #[case] expected: &str) {
    let mut files = federation(INGRESS, &[]);
    resolve(&mut files, OLD, &["192.0.2.9"]);
    for (member, target) in [("ohio", OLD), ("paris", OLD), ("ohio", NEW), ("paris", NEW)] {
        put(&mut files, member, INGRESS, target);
    }
    resolve(&mut files, NEW, &[]);
    files.wait(3600);
    assert_eq!((&*octets(&files), files.engine.next_deadline()), ("9", None));
    assert_eq!(files.engine.inspect().host_names().map(|host| &**host).collect::<Vec<_>>(), [NEW, OLD]);
    resolve(&mut files, host, addresses);
    assert_eq!((&*octets(&files), is_unsettled(&files, HOST)), (expected, expected.is_empty()));
    assert_eq!(files.engine.inspect().host_names().count(), 1);
}

#[test]
fn each_view_keeps_its_own_addresses_and_no_restart_deletes_the_name() {
    let mut files = federation(INGRESS, &["internal", "public"]);
    put(&mut files, "paris", INGRESS, "10.0.0.2");
    put(&mut files, "ohio", INGRESS, NEW);
    resolve(&mut files, NEW, &[]);
    files.wait(3600);
    assert_eq!(at(&files, HOST), ["10.0.0.2", "192.0.2.1"]);
    let views: Vec<_> = files.engine.views().iter().map(|view| mcdns_model::view::View::clone(view)).collect();
    files.restart_with_memory(&views);
    resolve(&mut files, NEW, &[]);
    assert_eq!(at(&files, HOST), ["10.0.0.2", "192.0.2.1"]);
    files.restart(&views);
    resolve(&mut files, NEW, &[]);
    assert_eq!(at(&files, HOST), ["10.0.0.2", "unsettled"]);
}

#[test]
fn a_service_that_stops_being_a_load_balancer_is_removed_at_once() {
    let mut files = federation(SERVICE, &[]);
    files
        .put("members/ohio/objects.yaml", &SERVICE.replace("{ip: 192.0.2.1}", "").replace("LoadBalancer", "ClusterIP"));
    assert_eq!(octets(&files), "2");
}

#[rstest]
fn a_service_record_keeps_its_addresses_with_or_without_a_policy(#[values(false, true)] has_policy: bool) {
    let (mut files, name) = (Files::new(&[]), "web.shop.galactic.svc.example.com");
    let record = "{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: ServiceDNSRecord,
        metadata: {name: web, namespace: shop}, spec: {domainRef: galactic}}";
    let policy = "{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {name: web, namespace: shop},
        spec: {targetRefs: [{kind: ServiceDNSRecord, name: web}]}}";
    let service = SERVICE.replace("namespace: shop", "namespace: shop, labels: {kubefed.io/managed: 'true'}");
    files.put("host/record.yaml", record);
    if has_policy {
        files.put("host/policy.yaml", policy);
    }
    files.put("members/ohio/slice.yaml", &slice("web", true).replace("mcdns.io/publish", "kubefed.io/managed"));
    resolve(&mut files, NEW, &[]);
    for target in ["192.0.2.1", NEW, ""] {
        put(&mut files, "ohio", &service, target);
        assert_eq!(files.addresses(name), ["192.0.2.1"], "{target}");
    }
    files.wait(3600);
    put(&mut files, "ohio", &service, NEW);
    assert_eq!((files.addresses(name).len(), is_unsettled(&files, name)), (0, true));
}
