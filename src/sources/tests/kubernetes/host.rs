//! Tests the watches of the host cluster: input objects, and the current state of the fields that mcdns writes (their
//! *standings*).

use mcdns_crds::{StandingKey, StandingKind, standing::digest};
use mcdns_engine::Input;
use mcdns_model::{ClusterName, EndpointFamily, LoadBalancerItem, ObjectKey, Resource, ResourceKind, member::Health};
use mcdns_sources::kubernetes::Report;
use serde_json::{Value, json};
use support::api_server::{ApiServer, Fault, host_resources};

use crate::harness::{Federation, SYSTEM, cluster};

const DNS: &str = "multiclusterdns.kubefed.io/v1alpha1";

fn record(kind: &str, status: &Value) -> Value {
    json!({"apiVersion": DNS, "kind": kind, "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"domainRef": "example", "hosts": ["web.example.com"]}, "status": status})
}

fn dns_endpoint(name: &str, owned: bool) -> Value {
    let owner = json!([{"apiVersion": DNS, "kind": "ServiceDNSRecord", "name": "web", "uid": "u", "controller": true}]);
    json!({"apiVersion": DNS, "kind": "DNSEndpoint", "metadata": {"name": name, "namespace": "shop",
        "ownerReferences": if owned { owner } else { json!([]) }},
        "spec": {"endpoints": [{"dnsName": "a.example.com", "recordType": "A", "targets": ["192.0.2.1"]}]}})
}

fn standing(kind: StandingKind, name: &str) -> StandingKey {
    StandingKey { kind, namespace: "shop".to_owned(), name: name.to_owned() }
}

#[tokio::test(start_paused = true)]
async fn written_fields_are_reported_as_digests() {
    let federation = Federation::new(&[]);
    let status = json!({"dns": [], "domain": "example.com"});
    federation.host.put(record("ServiceDNSRecord", &status));
    federation.host.put(dns_endpoint("service-web", true));
    federation.host.put(dns_endpoint("mail", false));
    let mut observer = federation.observe();
    observer.next().await;
    let of_record = &observer.standings[&standing(StandingKind::ServiceRecordStatus, "web")];
    assert_eq!(of_record.digest, digest(&status));
    let of_endpoint = &observer.standings[&standing(StandingKind::Endpoint, "service-web")];
    assert_eq!(of_endpoint.owners[0].name, "web");
    assert!(!observer.standings.contains_key(&standing(StandingKind::Endpoint, "mail")));
    // A generated DNSEndpoint is not an input, but a user's DNSEndpoint is.
    assert!(!observer.has(&ObjectKey::host(ResourceKind::DnsEndpoint(EndpointFamily::KubeFed), "shop", "service-web")));
    assert!(observer.has(&ObjectKey::host(ResourceKind::DnsEndpoint(EndpointFamily::KubeFed), "shop", "mail")));
    // A status change causes no observation of the record.
    federation.host.put(record("ServiceDNSRecord", &json!({"dns": [], "domain": "other"})));
    let batch = observer.next().await;
    assert!(batch.observations.is_empty(), "{:?}", batch.observations);
    assert_eq!(batch.standings.len(), 1);
    federation.host.delete("dnsendpoints", "shop", "service-web");
    observer
        .until("it is gone", |observer| {
            !observer.standings.contains_key(&standing(StandingKind::Endpoint, "service-web"))
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn deletions_found_by_a_relist_are_reported_to_the_writer() {
    let federation = Federation::new(&[]);
    federation.host.put(dns_endpoint("service-web", true));
    let mut observer = federation.observe();
    observer.next().await;
    federation.host.delete("dnsendpoints", "shop", "service-web");
    federation.host.compact();
    federation.host.cut_watches();
    observer.until("it is gone", |observer| observer.standings.is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_missing_crd_gives_a_finding_until_it_is_installed() {
    let mut federation = Federation::new(&[]);
    federation.host = ApiServer::new(host_resources().into_iter().filter(|one| one.plural != "domains").collect());
    let mut observer = federation.observe();
    observer.next().await;
    let report = observer.report("a finding", |report| !report.findings.is_empty()).await;
    assert_eq!(report.findings[0].object.as_deref(), Some("Domain in the host"));
    assert!(report.findings[0].help.as_deref().is_some_and(|help| help.contains("CRDs")));
    let domains = host_resources().into_iter().find(|one| one.plural == "domains").expect("it is there");
    federation.host.add_resource(domains);
    federation
        .host
        .put(json!({"apiVersion": DNS, "kind": "Domain", "metadata": {"name": "example", "namespace": SYSTEM},
        "domain": "example.com"}));
    observer
        .until("it is noticed", |observer| observer.has(&ObjectKey::host(ResourceKind::Domain, SYSTEM, "example")))
        .await;
    observer.report("no finding", |report| report.findings.is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_host_only_server_uses_record_statuses() {
    let mut federation = Federation::new(&[]);
    federation.options.host_only = true;
    federation.host.put(cluster("us"));
    let status = json!({"dns": [{"cluster": "us", "region": "us", "zones": ["us1"],
        "loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}]});
    federation.host.put(record("ServiceDNSRecord", &status));
    federation.host.put(record("IngressDNSRecord", &status));
    let mut observer = federation.observe();
    observer.next().await;
    let item = LoadBalancerItem { ip: Some("192.0.2.1".into()), hostname: None };
    let expected = Resource::ServiceStatus(vec![("us".into(), vec![item])]);
    for kind in [ResourceKind::ServiceStatus, ResourceKind::IngressStatus] {
        assert_eq!(observer.objects[&ObjectKey::host(kind, "shop", "web")].resource, expected);
    }
    let Resource::Cluster(fact) = &observer.objects[&ObjectKey::host(ResourceKind::Cluster, SYSTEM, "us")].resource
    else {
        panic!("it is a cluster");
    };
    assert_eq!((fact.region.as_deref(), fact.availability_zones.as_slice()), (Some("us"), &["us1".into()][..]));
    assert_eq!(federation.host.requests("/secrets"), 0, "no member is contacted, so no Secret is read");
    federation.host.delete("servicednsrecords", "shop", "web");
    observer
        .until("status and record are gone", |observer| {
            [ResourceKind::ServiceStatus, ResourceKind::ServiceRecord]
                .iter()
                .all(|kind| !observer.has(&ObjectKey::host(*kind, "shop", "web")))
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn secrets_are_watched_by_name_and_read_one_by_one() {
    let federation = Federation::new(&["us"]);
    let mut observer = federation.observe();
    observer.next().await;
    // One read creates the client. The first watch event may cause another, because the Secret may have changed since.
    let read = federation.host.requests(&format!("/namespaces/{SYSTEM}/secrets/us-token"));
    assert!((1..=2).contains(&read), "{read}");
    assert!(federation.host.writes().is_empty(), "a source writes nothing");
    let secret_objects =
        observer.objects.keys().filter(|key| key.kind == ResourceKind::Member && key.name.contains("token")).count();
    assert_eq!(secret_objects, 0);
}

#[tokio::test(start_paused = true)]
async fn a_local_cordon_outlasts_probes_and_the_recovery_of_the_host() {
    let mut federation = Federation::new(&["us"]);
    federation.options.health.period = std::time::Duration::from_millis(50);
    let mut observer = federation.observe();
    observer.next().await;
    let us = ObjectKey::host(ResourceKind::Cluster, SYSTEM, "us");
    observer.until("the cluster is known", |observer| observer.has(&us)).await;
    observer
        .report("its probe has ended", |report| {
            report.members.values().all(|member| member.health.as_ref().is_some_and(|health| health.outcome.is_some()))
        })
        .await;
    while observer.batches.try_recv().is_ok() {}
    let c = ClusterName::from("us");
    observer.engine.step(Input::Cordon(c.clone(), true), None);
    federation.host.fail("/", Fault::Status(503));
    federation.host.cut_watches();
    observer
        .report("the host is unavailable", |report| report.host.kinds.iter().all(|kind| kind.error.is_some()))
        .await;
    // The member fails its probes, which is reported as an observation of its KubeFedCluster.
    federation.member("us").set_readyz(Some((500, "no")));
    observer.until("the member is not Ready", |observer| observer.health("us") == Some(Health::NotReady)).await;
    assert!(observer.engine.facts().asked_cordons().contains_key(&c), "a probe does not end the cordon");
    observer.objects.clear();
    federation.host.clear_faults();
    observer
        .report("it is back", |report| {
            federation.host.bookmark();
            report.host.kinds.iter().all(|kind| kind.error.is_none())
        })
        .await;
    assert!(observer.engine.facts().asked_cordons().contains_key(&c), "nor does the host's return");
    assert!(
        observer.objects.keys().all(|key| *key == us),
        "nothing else is repeated: {:?}",
        observer.objects.keys().collect::<Vec<_>>()
    );
}

#[tokio::test(start_paused = true)]
async fn listing_one_api_group_deletes_no_dnsendpoint_of_another() {
    let mut federation = Federation::new(&[]);
    federation.options.endpoint_groups.push("externaldns.k8s.io".to_owned());
    let endpoint = |group: &str, name: &str| {
        json!({"apiVersion": format!("{group}/v1alpha1"), "kind": "DNSEndpoint",
            "metadata": {"name": name, "namespace": "shop"}, "spec": {"endpoints": [
                {"dnsName": "mail.example.com", "recordType": "A", "recordTTL": 60, "targets": ["192.0.2.1"]}]}})
    };
    federation.host.put(endpoint("externaldns.k8s.io", "mail"));
    let mail = ObjectKey::host(ResourceKind::DnsEndpoint(EndpointFamily::ExternalDns), "shop", "mail");
    let mut observer = federation.observe();
    observer.until("it is read", |observer| observer.has(&mail)).await;
    let known = observer.objects.clone().into_iter().collect();
    drop(observer);

    // The other group is listed later.
    federation.host.fail("multiclusterdns.kubefed.io/v1alpha1/dnsendpoints", Fault::Status(500));
    let mut observer = federation.observe_with_state(known);
    let is_listed = |name: &'static str| {
        move |report: &Report| report.host.kinds.iter().any(|kind| kind.name == name && kind.synced)
    };
    observer.report("its group is listed", is_listed("DNSEndpoint.externaldns.k8s.io")).await;
    federation.host.clear_faults();
    observer.report("the other group is listed", is_listed("DNSEndpoint")).await;
    // This event arrives after all changes from the list.
    federation.host.put(endpoint("multiclusterdns.kubefed.io", "web"));
    observer
        .until("it is read", |observer| {
            observer.has(&ObjectKey::host(ResourceKind::DnsEndpoint(EndpointFamily::KubeFed), "shop", "web"))
        })
        .await;
    assert!(observer.has(&mail) && observer.gone.is_empty(), "{:?}", observer.gone);
}
