//! Tests that API server failures never remove known objects.

use std::time::Duration;

use mcdns_crds::StandingKind;
use mcdns_model::{ClusterName, ObjectKey, ResourceKind};
use mcdns_sources::kubernetes::{KindReport, Progress, Report};
use serde_json::json;
use support::api_server::Fault;
use tokio::time::Instant;

use crate::harness::{Federation, Observer, SYSTEM, service};

/// The kinds that mcdns writes and the test host serves.
const WATCHED: [StandingKind; 6] = [
    StandingKind::ServiceRecordStatus,
    StandingKind::IngressRecordStatus,
    StandingKind::Endpoint,
    StandingKind::ClusterStatus,
    StandingKind::DomainAnnotations,
    StandingKind::DomainStatus,
];

fn web(cluster: &str) -> ObjectKey {
    ObjectKey::member(&ClusterName::from(cluster), ResourceKind::Service, "shop", "web")
}

fn key(name: &str) -> ObjectKey {
    ObjectKey::member(&ClusterName::from("us"), ResourceKind::Service, "shop", name)
}

#[tokio::test(start_paused = true)]
async fn failed_streaming_lists_remove_nothing_and_recover() {
    removes_nothing(true).await;
}

#[tokio::test(start_paused = true)]
async fn failed_paginated_lists_remove_nothing_and_recover() {
    removes_nothing(false).await;
}

async fn removes_nothing(streaming: bool) {
    let faults = [
        Fault::Status(401),
        Fault::Status(403),
        Fault::Status(404),
        Fault::Status(410),
        Fault::Status(500),
        Fault::Busy(1),
        Fault::Garbage,
        Fault::Half,
        Fault::Cut,
    ];
    for fault in faults {
        let federation = Federation::new(&["us"]);
        let member = federation.member("us");
        member.set_streaming(streaming);
        for number in 0..20 {
            member.put(service(&format!("web-{number}"), "192.0.2.1"));
        }
        let mut observer = federation.observe();
        observer.next().await;
        let known = observer.objects.len();
        member.fail("/services", fault.clone());
        // Everything has to be listed again, which fails.
        member.delete("services", "shop", "web-0");
        member.put(service("new", "192.0.2.1"));
        member.compact();
        let before = member.requests("/services");
        member.cut_watches();
        while member.requests("/services") < before + 2 {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        // The deletion may have been reported before the connection was cut; nothing else may be.
        while let Ok(batch) = observer.batches.try_recv() {
            let gone: Vec<_> = batch.observations.iter().filter(|one| one.object.is_none()).collect();
            assert!(gone.iter().all(|one| one.key == key("web-0")), "{fault:?}: {gone:?}");
        }
        member.clear_faults();
        observer.objects.insert(key("web-0"), observer.objects[&key("web-1")].clone());
        let lists = || member.requests("sendInitialEvents=true") + member.requests("limit=500");
        let at = lists();
        observer
            .report("it is watched again", |report| {
                let Some(us) = report.members.get("us") else { return false };
                let kind = &us.kinds[0];
                kind.error.is_none() && kind.synced && kind.lists >= 2 && lists() >= at
            })
            .await;
        assert!(observer.gone.iter().all(|gone| *gone == key("web-0")), "{fault:?}: {:?}", observer.gone);
        assert!(observer.objects.len() >= known - 1);
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_watch_is_healthy() {
    let federation = Federation::new(&["us"]);
    let member = federation.member("us");
    member.put(service("web", "192.0.2.1"));
    let mut observer = federation.observe();
    observer.next().await;
    // The server sends one bookmark, then nothing for an hour.
    member.bookmark();
    tokio::time::sleep(Duration::from_hours(1)).await;
    let errors =
        |report: &Report| report.members[&ClusterName::from("us")].kinds.iter().map(|kind| kind.errors).sum::<u64>();
    observer.report("no watch failed", |report| errors(report) == 0).await;

    member.fail("/services", Fault::Status(500));
    member.cut_watches();
    let fails =
        |report: &Report| report.members[&ClusterName::from("us")].kinds.iter().any(|kind| kind.error.is_some());
    observer.report("a watch fails", fails).await;
    member.clear_faults();
    observer.report("the reopened watch is healthy", |report| !fails(report)).await;
}

#[tokio::test(start_paused = true)]
async fn the_header_retry_after_delays_the_next_request() {
    let federation = Federation::new(&["us"]);
    let member = federation.member("us");
    let mut observer = federation.observe();
    observer.next().await;
    member.fail("/services", Fault::RetryAfter(32));
    let before = member.requests("/services");
    member.cut_watches();
    let is_busy = |kind: &KindReport| kind.error.as_ref().is_some_and(|error| error.reason == "Busy");
    observer.report("a kind is refused", |report| report.members["us"].kinds.iter().any(is_busy)).await;
    let refused = member.requests("/services");
    tokio::time::sleep(Duration::from_secs(31)).await;
    assert_eq!([refused, member.requests("/services")], [before + 1; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_kind_whose_watches_never_start_is_listed_again_and_names_the_proxy() {
    let federation = Federation::new(&["us"]);
    let member = federation.member("us");
    let mut observer = federation.observe();
    observer.next().await;
    member.fail("watch=true", Fault::Hang);
    member.cut_watches();
    // A long watch is late after 10 s, and the short one that follows after up to 35 s.
    tokio::time::sleep(Duration::from_secs(35)).await;
    let names_proxy = |kind: &KindReport| kind.error.as_ref().is_some_and(|error| error.message.contains("a proxy"));
    observer.report("the error names the proxy", |report| report.members["us"].kinds.iter().any(names_proxy)).await;
    member.put(service("web", "192.0.2.1"));
    let changed = Instant::now();
    // Lists are up to 35 s apart, which is longer than the observer waits.
    tokio::time::sleep(Duration::from_secs(10)).await;
    while !observer.objects.contains_key(&web("us")) {
        observer.next().await;
    }
    assert!(changed.elapsed() < Duration::from_mins(1));
    assert!(observer.handle.reports().borrow().members["us"].kinds.iter().any(names_proxy));
}

#[tokio::test(start_paused = true)]
async fn a_server_restored_from_a_backup_is_relisted() {
    let federation = Federation::new(&["us"]);
    let member = federation.member("us");
    member.put(service("web", "192.0.2.1"));
    member.put(service("web", "192.0.2.2"));
    let mut observer = federation.observe();
    observer.next().await;
    member.reset_versions();
    member.put(service("web", "192.0.2.3"));
    member.cut_watches();
    observer
        .until("the restored state", |observer| format!("{:?}", observer.objects[&web("us")]).contains("192.0.2.3"))
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_new_replica_seeds_an_unreadable_member_from_record_statuses() {
    const DNS: &str = "multiclusterdns.kubefed.io/v1alpha1";
    for fault in [Fault::Status(401), Fault::Status(404), Fault::Hang] {
        let federation = Federation::new(&["eu", "us"]);
        let us = federation.member("us");
        let metadata = json!({"name": "example", "namespace": SYSTEM});
        federation
            .host
            .put(json!({"apiVersion": DNS, "kind": "Domain", "metadata": metadata, "domain": "example.com"}));
        let status = json!({"dns": [{"cluster": "eu", "loadBalancer": {}},
            {"cluster": "us", "loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}]});
        for kind in ["ServiceDNSRecord", "IngressDNSRecord"] {
            federation
                .host
                .put(json!({"apiVersion": DNS, "kind": kind, "metadata": {"name": "web", "namespace": "shop"},
                "spec": {"domainRef": "example", "hosts": ["www.example.com"]}, "status": status}));
        }
        us.fail("/", fault.clone());
        let mut observer = federation.observe();
        let first = observer.next().await;
        let names = ["web.shop.example.svc.example.com", "www.example.com"];
        for name in names {
            assert_eq!(observer.addresses(name), ["192.0.2.1"], "{fault:?}");
        }
        assert!(first.progress.unread.contains("us"), "{fault:?}: it is waited for");
        if fault == Fault::Status(401) {
            // Once the member is listed, its real objects replace those reconstructed from the record statuses.
            us.clear_faults();
            us.put(service("other", "192.0.2.9"));
            observer.until("it was read", |observer| observer.progress.unread.is_empty()).await;
            assert!(names.iter().all(|name| observer.addresses(name).is_empty()));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn statuses_listed_later_also_seed_an_unreadable_member() {
    const DNS: &str = "multiclusterdns.kubefed.io/v1alpha1";
    let federation = Federation::new(&["us"]);
    let metadata = json!({"name": "example", "namespace": SYSTEM});
    federation.host.put(json!({"apiVersion": DNS, "kind": "Domain", "metadata": metadata, "domain": "example.com"}));
    let status = json!({"dns": [{"cluster": "us", "loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}]});
    for kind in ["ServiceDNSRecord", "IngressDNSRecord"] {
        federation.host.put(json!({"apiVersion": DNS, "kind": kind, "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"domainRef": "example", "hosts": ["www.example.com"]}, "status": status}));
    }
    federation.member("us").fail("/", Fault::Status(500));
    federation.host.fail("/ingressdnsrecords", Fault::Status(500));
    let mut observer = federation.observe();
    observer.next().await;
    assert_eq!(observer.addresses("web.shop.example.svc.example.com"), ["192.0.2.1"]);
    federation.host.clear_faults();
    observer
        .until("the other kind is answered", |observer| observer.addresses("www.example.com") == ["192.0.2.1"])
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_hanging_member_does_not_block_others() {
    let federation = Federation::new(&["eu", "us"]);
    federation.member("eu").put(service("web", "192.0.2.1"));
    federation.member("us").put(service("web", "192.0.2.1"));
    federation.member("eu").fail("/", Fault::Hang);
    let began = Instant::now();
    let mut observer = federation.observe();
    observer.next().await;
    assert!(began.elapsed() >= Duration::from_secs(5), "the first batch waits for the hanging member");
    assert!(observer.has(&web("us")) && !observer.has(&web("eu")));
    federation.member("us").put(service("web", "192.0.2.7"));
    observer
        .until("a change elsewhere", |observer| format!("{:?}", observer.objects[&web("us")]).contains("192.0.2.7"))
        .await;
}

#[tokio::test(start_paused = true)]
async fn an_unavailable_host_keeps_recovered_objects() {
    let federation = Federation::new(&["us"]);
    federation.member("us").put(service("web", "192.0.2.1"));
    let mut observer = federation.observe();
    observer.next().await;
    let known: Vec<_> = observer.objects.clone().into_iter().collect();
    drop(observer);
    federation.host.fail("/", Fault::Status(500));
    let mut observer = federation.observe_with_state(known);
    let first = observer.next().await;
    assert!(first.first && first.observations.is_empty(), "{first:?}");
    assert!(!first.progress.host && first.progress.stands.iter().all(|kind| !WATCHED.contains(kind)), "{first:?}");
    federation.host.clear_faults();
    loop {
        let progress = observer.next().await.progress;
        if progress.whole {
            assert!(progress.unread.is_empty(), "recovered members are not awaited: {progress:?}");
            assert!(WATCHED.iter().all(|kind| progress.stands.contains(kind)), "{progress:?}");
            break;
        }
    }
    federation.member("us").put(service("web", "192.0.2.2"));
    observer
        .until("the member is read", |observer| format!("{:?}", observer.objects[&web("us")]).contains("192.0.2.2"))
        .await;
    assert!(observer.gone.is_empty(), "{:?}", observer.gone);
    assert_eq!(observer.first_batches, 1);
}

#[tokio::test(start_paused = true)]
async fn a_member_is_reported_as_unread_until_it_is_listed() {
    for fault in [Fault::Hang, Fault::Status(401)] {
        let federation = Federation::new(&["eu", "us"]);
        federation.member("us").put(service("web", "192.0.2.1"));
        federation.member("us").fail("/", fault.clone());
        let mut observer = federation.observe();
        let first = observer.next().await;
        assert!(first.progress.host);
        assert_eq!(first.progress.unread, [ClusterName::from("us")].into(), "{fault:?}");
        federation.member("us").clear_faults();
        federation.member("us").cut_watches();
        while !observer.next().await.progress.unread.is_empty() {}
        assert!(observer.has(&web("us")), "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn without_saved_state_the_first_batch_waits_for_the_host() {
    for (fault, reason) in [(Fault::Status(500), "Status"), (Fault::Status(401), "Unauthorized")] {
        let federation = Federation::new(&[]);
        federation.host.fail("/apis/core.kubefed.io", fault);
        let mut observer = federation.observe();
        observer
            .report("the error is reported", |report| {
                report.host.kinds.iter().any(|kind| kind.error.as_ref().is_some_and(|error| error.reason == reason))
            })
            .await;
        assert_eq!(observer.first_batches, 0);
        federation.host.clear_faults();
        assert!(observer.next().await.first);
    }
}

#[tokio::test(start_paused = true)]
async fn no_name_is_denied_before_the_required_host_kinds_are_listed() {
    for plural in ["domains", "kubefedclusters", "servicednsrecords"] {
        for fault in [Fault::Status(403), Fault::Status(404)] {
            let federation = Federation::new(&["us"]);
            federation.host.fail(&format!("/{plural}"), fault.clone());
            let mut observer = federation.observe();
            observer
                .report("the other kinds are read", |report| {
                    let others = report.host.kinds.iter().filter(|kind| !kind.path.is_empty()).count();
                    others + 1 == report.host.kinds.len()
                })
                .await;
            if plural == "domains" && fault == Fault::Status(404) {
                observer
                    .until("an answer, since a host without Domains has no names", |observer| {
                        observer.first_batches == 1
                    })
                    .await;
            } else {
                assert_eq!(observer.first_batches, 0, "{plural}, {fault:?}");
            }
            assert!(!observer.progress.host, "{plural}, {fault:?}");
            federation.host.clear_faults();
            // Recovery is checked only for 403, because a kind that returned 404 is retried only after a long pause.
            if fault == Fault::Status(403) {
                observer.until("all is read", |observer| observer.progress.host && observer.progress.whole).await;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_optional_kind_blocks_only_dependent_progress() {
    let cases = [
        ("federatedservices", Fault::Status(404), (true, true, true)),
        ("federatedservices", Fault::Status(403), (false, true, false)),
        ("federatedservices", Fault::Status(500), (false, true, false)),
        ("ingressdnsrecords", Fault::Status(403), (true, false, false)),
        ("dnsendpoints", Fault::Status(500), (true, false, false)),
    ];
    let views: Vec<_> = cases
        .iter()
        .map(|(plural, fault, _)| {
            let federation = Federation::new(&["us"]);
            federation.member("us").put(service("web", "192.0.2.1"));
            federation.host.fail(&format!("/{plural}"), fault.clone());
            let observer = federation.observe();
            (federation, observer)
        })
        .collect();
    for ((plural, fault, known), (federation, mut observer)) in cases.into_iter().zip(views) {
        observer.next().await;
        assert!(observer.has(&web("us")), "{plural}, {fault:?}");
        let Progress { host, names, whole, .. } = observer.progress.clone();
        assert_eq!((host, names, whole), known, "{plural}, {fault:?}");
        federation.host.clear_faults();
        observer.until("all is read", |observer| observer.progress.host && observer.progress.whole).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_forbidden_kind_gives_a_finding_and_blocks_no_other_kind() {
    let federation = Federation::new(&["us"]);
    let member = federation.member("us");
    member.put(service("web", "192.0.2.1"));
    member.fail("/ingresses", Fault::Status(403));
    let mut observer = federation.observe();
    observer.next().await;
    assert!(observer.has(&web("us")));
    let report = observer.report("a finding", |report| !report.findings.is_empty()).await;
    let finding = &report.findings[0];
    let cluster = format!("KubeFedCluster {SYSTEM}/us");
    assert_eq!(finding.object.as_ref(), Some(&cluster));
    assert!(finding.message.starts_with("Ingress objects"), "{}", finding.message);
    assert!(finding.message.contains("get, list and watch"), "{}", finding.message);
    let unreadable = |observer: &Observer| observer.cluster("us").expect("it is known").unreadable.clone();
    observer.until("the kind is marked unreadable", |observer| !unreadable(observer).is_empty()).await;
    let ingresses = &unreadable(&observer)[&ResourceKind::Ingress];
    assert_eq!((&*ingresses.reason, &*ingresses.message), ("Forbidden", &*finding.message));
    member.clear_faults();
    observer.until("the kind is readable again", |observer| unreadable(observer).is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_is_observed_once_the_missing_permission_is_granted() {
    let federation = Federation::new(&["us"]);
    let member = federation.member("us");
    member.put(service("web", "192.0.2.1"));
    member.fail("/endpointslices", Fault::Status(403));
    let mut observer = federation.observe();
    observer.next().await;
    let observed = ObjectKey::observed_member(&"us".into());
    assert!(!observer.has(&observed));
    member.clear_faults();
    observer.until("it is observed", |observer| observer.has(&observed)).await;
}

#[tokio::test(start_paused = true)]
async fn a_missing_secret_is_reported_with_advice() {
    let federation = Federation::new(&["us"]);
    federation.host.delete("secrets", SYSTEM, "us-token");
    let mut observer = federation.observe();
    let first = observer.next().await;
    assert!(first.progress.unread.is_empty(), "a member without a client is not awaited");
    let verdict = observer.verdicts[&ClusterName::from("us")].clone();
    assert_eq!(verdict.ready.reason, "Misconfigured");
    assert!(verdict.ready.message.contains("join the cluster again"), "{}", verdict.ready.message);
    federation.secret("us", "first");
    observer
        .until("it is ready", |observer| observer.verdicts[&ClusterName::from("us")].ready.reason == "ClusterReady")
        .await;
}

#[tokio::test(start_paused = true)]
async fn slices_replace_seeded_endpoints_without_a_gap_or_a_hold() {
    const DNS: &str = "multiclusterdns.kubefed.io/v1alpha1";
    let federation = Federation::new(&["us"]);
    let us = federation.member("us");
    let metadata = json!({"name": "example", "namespace": SYSTEM});
    federation.host.put(json!({"apiVersion": DNS, "kind": "Domain", "metadata": metadata, "domain": "example.com"}));
    let status = json!({"dns": [{"cluster": "us", "loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}]});
    for name in (0..12).map(|number| format!("web-{number}")) {
        let labels = json!({"kubefed.io/managed": "true", "kubernetes.io/service-name": name});
        let metadata = json!({"name": name, "namespace": "shop", "labels": labels});
        federation.host.put(json!({"apiVersion": DNS, "kind": "ServiceDNSRecord", "metadata": metadata,
            "spec": {"domainRef": "example"}, "status": status}));
        us.put(service(&name, "192.0.2.1"));
        us.put(json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata,
            "addressType": "IPv4", "endpoints": [{"addresses": ["10.0.0.1"]}]}));
    }
    us.fail("/endpointslices", Fault::Status(403));
    let mut observer = federation.observe();
    observer.next().await;
    us.clear_faults();
    observer
        .until("it was read", |observer| {
            assert_eq!(observer.addresses("web-0.shop.example.svc.example.com"), ["192.0.2.1"]);
            observer.progress.unread.is_empty()
        })
        .await;
    assert!(observer.engine.guard().held_members().is_empty());
}

#[tokio::test(start_paused = true)]
async fn recovered_placements_are_deleted_if_kubefed_was_uninstalled() {
    let federation = Federation::new(&["us"]);
    federation.host.put(json!({"apiVersion": "types.kubefed.io/v1beta1", "kind": "FederatedService",
        "metadata": {"name": "web", "namespace": "shop"}, "spec": {"placement": {"clusters": []}}}));
    let placement = ObjectKey::host(ResourceKind::ServicePlacement, "shop", "web");
    let mut observer = federation.observe();
    observer.next().await;

    federation.host.fail("/", Fault::Status(404));
    let mut observer = federation.observe_with_state(observer.objects.into_iter().collect());
    observer.next().await;
    assert!(observer.has(&placement), "404 for every kind deletes nothing");
    federation.host.clear_faults();
    federation.host.fail("/federatedservices", Fault::Status(404));
    observer.until("it is gone", |observer| !observer.has(&placement)).await;
}
