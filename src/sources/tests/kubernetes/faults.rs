//! Whatever fails, nothing that is known is lost.

use std::time::Duration;

use mcdns_api::StandingKind;
use mcdns_core::model::{ClusterName, Kind, ObjectKey};
use mcdns_sources::kubernetes::{Progress, Report};
use serde_json::json;
use support::api_server::Fault;
use tokio::time::Instant;

use crate::world::{SYSTEM, View, World, service};

/// What is written of objects that the tests' host has.
const WATCHED: [StandingKind; 6] = [
    StandingKind::ServiceRecordStatus,
    StandingKind::IngressRecordStatus,
    StandingKind::Endpoint,
    StandingKind::ClusterStatus,
    StandingKind::DomainAnnotations,
    StandingKind::DomainStatus,
];

fn web(cluster: &str) -> ObjectKey {
    ObjectKey::member(&ClusterName::from(cluster), Kind::Service, "shop", "web")
}

fn key(name: &str) -> ObjectKey {
    ObjectKey::member(&ClusterName::from("us"), Kind::Service, "shop", name)
}

#[tokio::test(start_paused = true)]
async fn a_fault_of_any_kind_removes_nothing_and_the_truth_comes_afterwards() {
    removes_nothing(true).await;
}

#[tokio::test(start_paused = true)]
async fn nor_does_it_where_lists_come_in_pages() {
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
        let world = World::new(&["us"]);
        let member = world.member("us");
        member.set_streaming(streaming);
        for number in 0..20 {
            member.put(service(&format!("web-{number}"), "192.0.2.1"));
        }
        let mut view = world.observe();
        view.next().await;
        let known = view.objects.len();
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
        while let Ok(batch) = view.batches.try_recv() {
            let gone: Vec<_> = batch.observations.iter().filter(|one| one.object.is_none()).collect();
            assert!(gone.iter().all(|one| one.key == key("web-0")), "{fault:?}: {gone:?}");
        }
        member.mend();
        view.objects.insert(key("web-0"), view.objects[&key("web-1")].clone());
        let lists = || member.requests("sendInitialEvents=true") + member.requests("limit=500");
        let at = lists();
        view.report("it is watched again", |report| {
            let Some(us) = report.members.get("us") else { return false };
            let kind = &us.kinds[0];
            kind.error.is_none() && kind.synced && kind.lists >= 2 && lists() >= at
        })
        .await;
        assert!(view.gone.iter().all(|gone| *gone == key("web-0")), "{fault:?}: {:?}", view.gone);
        assert!(view.objects.len() >= known - 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_kind_of_which_there_is_no_news_is_in_order() {
    let world = World::new(&["us"]);
    let member = world.member("us");
    member.put(service("web", "192.0.2.1"));
    let mut view = world.observe();
    view.next().await;
    // This server has sent a bookmark once, and has nothing to say for an hour.
    member.bookmark();
    tokio::time::sleep(Duration::from_hours(1)).await;
    let errors =
        |report: &Report| report.members[&ClusterName::from("us")].kinds.iter().map(|kind| kind.errors).sum::<u64>();
    view.report("no watch failed", |report| errors(report) == 0).await;

    member.fail("/services", Fault::Status(500));
    member.cut_watches();
    let fails =
        |report: &Report| report.members[&ClusterName::from("us")].kinds.iter().any(|kind| kind.error.is_some());
    view.report("one fails", fails).await;
    member.mend();
    view.report("it is open again, and that is enough", |report| !fails(report)).await;
}

#[tokio::test(start_paused = true)]
async fn a_server_that_went_back_to_a_backup_is_listed_again() {
    let world = World::new(&["us"]);
    let member = world.member("us");
    member.put(service("web", "192.0.2.1"));
    member.put(service("web", "192.0.2.2"));
    let mut view = world.observe();
    view.next().await;
    member.reset_versions();
    member.put(service("web", "192.0.2.3"));
    member.cut_watches();
    view.until("what stands now", |view| format!("{:?}", view.objects[&web("us")]).contains("192.0.2.3")).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_a_new_replica_cannot_read_has_what_the_statuses_of_records_say() {
    const DNS: &str = "multiclusterdns.kubefed.io/v1alpha1";
    for fault in [Fault::Status(401), Fault::Status(404), Fault::Hang] {
        let world = World::new(&["eu", "us"]);
        let us = world.member("us");
        let place = json!({"name": "example", "namespace": SYSTEM});
        world.host.put(json!({"apiVersion": DNS, "kind": "Domain", "metadata": place, "domain": "example.com"}));
        let status = json!({"dns": [{"cluster": "eu", "loadBalancer": {}},
            {"cluster": "us", "loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}]});
        for kind in ["ServiceDNSRecord", "IngressDNSRecord"] {
            world.host.put(json!({"apiVersion": DNS, "kind": kind, "metadata": {"name": "web", "namespace": "shop"},
                "spec": {"domainRef": "example", "hosts": ["www.example.com"]}, "status": status}));
        }
        us.fail("/", fault.clone());
        let mut view = world.observe();
        let first = view.next().await;
        let names = ["web.shop.example.svc.example.com", "www.example.com"];
        for name in names {
            assert_eq!(view.addresses(name), ["192.0.2.1"], "{fault:?}");
        }
        assert!(first.progress.unread.contains("us"), "{fault:?}: it is waited for");
        if fault == Fault::Status(401) {
            // What it really has counts as soon as that is known.
            us.mend();
            us.put(service("other", "192.0.2.9"));
            view.until("it was read", |view| view.progress.unread.is_empty()).await;
            assert!(names.iter().all(|name| view.addresses(name).is_empty()));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn statuses_that_are_read_later_count_too_for_a_member_that_cannot_be_read() {
    const DNS: &str = "multiclusterdns.kubefed.io/v1alpha1";
    let world = World::new(&["us"]);
    let place = json!({"name": "example", "namespace": SYSTEM});
    world.host.put(json!({"apiVersion": DNS, "kind": "Domain", "metadata": place, "domain": "example.com"}));
    let status = json!({"dns": [{"cluster": "us", "loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}]});
    for kind in ["ServiceDNSRecord", "IngressDNSRecord"] {
        world.host.put(json!({"apiVersion": DNS, "kind": kind, "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"domainRef": "example", "hosts": ["www.example.com"]}, "status": status}));
    }
    world.member("us").fail("/", Fault::Status(500));
    world.host.fail("/ingressdnsrecords", Fault::Status(500));
    let mut view = world.observe();
    view.next().await;
    assert_eq!(view.addresses("web.shop.example.svc.example.com"), ["192.0.2.1"]);
    world.host.mend();
    view.until("the other kind is answered", |view| view.addresses("www.example.com") == ["192.0.2.1"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_hangs_delays_nobody() {
    let world = World::new(&["eu", "us"]);
    world.member("eu").put(service("web", "192.0.2.1"));
    world.member("us").put(service("web", "192.0.2.1"));
    world.member("eu").fail("/", Fault::Hang);
    let began = Instant::now();
    let mut view = world.observe();
    view.next().await;
    assert!(began.elapsed() >= Duration::from_secs(5), "the hanging one is waited for so long");
    assert!(view.has(&web("us")) && !view.has(&web("eu")));
    world.member("us").put(service("web", "192.0.2.7"));
    view.until("a change elsewhere", |view| format!("{:?}", view.objects[&web("us")]).contains("192.0.2.7")).await;
}

#[tokio::test(start_paused = true)]
async fn a_host_that_is_away_leaves_everything_known_in_force() {
    let world = World::new(&["us"]);
    world.member("us").put(service("web", "192.0.2.1"));
    let mut view = world.observe();
    view.next().await;
    let known: Vec<_> = view.objects.clone().into_iter().collect();
    drop(view);
    world.host.fail("/", Fault::Status(500));
    let mut view = world.observe_after(known);
    let first = view.next().await;
    assert!(first.first && first.observations.is_empty(), "{first:?}");
    assert!(!first.progress.host && first.progress.stands.iter().all(|kind| !WATCHED.contains(kind)), "{first:?}");
    world.host.mend();
    loop {
        let progress = view.next().await.progress;
        if progress.whole {
            assert!(progress.unread.is_empty(), "what was known from before need not be waited for: {progress:?}");
            assert!(WATCHED.iter().all(|kind| progress.stands.contains(kind)), "{progress:?}");
            break;
        }
    }
    world.member("us").put(service("web", "192.0.2.2"));
    view.until("the member is read", |view| format!("{:?}", view.objects[&web("us")]).contains("192.0.2.2")).await;
    assert!(view.gone.is_empty(), "{:?}", view.gone);
    assert_eq!(view.firsts, 1);
}

#[tokio::test(start_paused = true)]
async fn a_member_that_could_not_be_read_is_named_until_it_was() {
    for fault in [Fault::Hang, Fault::Status(401)] {
        let world = World::new(&["eu", "us"]);
        world.member("us").put(service("web", "192.0.2.1"));
        world.member("us").fail("/", fault.clone());
        let mut view = world.observe();
        let first = view.next().await;
        assert!(first.progress.host);
        assert_eq!(first.progress.unread, [ClusterName::from("us")].into(), "{fault:?}");
        world.member("us").mend();
        world.member("us").cut_watches();
        while !view.next().await.progress.unread.is_empty() {}
        assert!(view.has(&web("us")), "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_told_before_a_host_was_read_that_nothing_is_known_of() {
    for (fault, reason) in [(Fault::Status(500), "Status"), (Fault::Status(401), "Unauthorized")] {
        let world = World::new(&[]);
        world.host.fail("/apis/core.kubefed.io", fault);
        let mut view = world.observe();
        view.report("the fault is told", |report| {
            report.host.kinds.iter().any(|kind| kind.error.as_ref().is_some_and(|error| error.reason == reason))
        })
        .await;
        assert_eq!(view.firsts, 0);
        world.host.mend();
        assert!(view.next().await.first);
    }
}

#[tokio::test(start_paused = true)]
async fn no_name_is_denied_before_the_host_was_read_as_far_as_all_names_depend_on_it() {
    for plural in ["domains", "kubefedclusters", "servicednsrecords"] {
        for fault in [Fault::Status(403), Fault::Status(404)] {
            let world = World::new(&["us"]);
            world.host.fail(&format!("/{plural}"), fault.clone());
            let mut view = world.observe();
            view.report("the other kinds are read", |report| {
                let others = report.host.kinds.iter().filter(|kind| !kind.path.is_empty()).count();
                others + 1 == report.host.kinds.len()
            })
            .await;
            if plural == "domains" && fault == Fault::Status(404) {
                view.until("an answer, since a host without Domains has no names", |view| view.firsts == 1).await;
            } else {
                assert_eq!(view.firsts, 0, "{plural}, {fault:?}");
            }
            assert!(!view.progress.host, "{plural}, {fault:?}");
            world.host.mend();
            // A kind that is not there is not asked for again soon.
            if fault == Fault::Status(403) {
                view.until("all is read", |view| view.progress.host && view.progress.whole).await;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn one_kind_of_the_host_that_cannot_be_read_delays_answers_a_little_and_what_depends_on_it_until_it_was() {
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
            let world = World::new(&["us"]);
            world.member("us").put(service("web", "192.0.2.1"));
            world.host.fail(&format!("/{plural}"), fault.clone());
            let view = world.observe();
            (world, view)
        })
        .collect();
    for ((plural, fault, known), (world, mut view)) in cases.into_iter().zip(views) {
        view.next().await;
        assert!(view.has(&web("us")), "{plural}, {fault:?}");
        let Progress { host, names, whole, .. } = view.progress.clone();
        assert_eq!((host, names, whole), known, "{plural}, {fault:?}");
        world.host.mend();
        view.until("all is read", |view| view.progress.host && view.progress.whole).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_kind_that_is_forbidden_is_a_finding_and_holds_up_nothing_else() {
    let world = World::new(&["us"]);
    let member = world.member("us");
    member.put(service("web", "192.0.2.1"));
    member.fail("/ingresses", Fault::Status(403));
    let mut view = world.observe();
    view.next().await;
    assert!(view.has(&web("us")));
    let report = view.report("a finding", |report| !report.findings.is_empty()).await;
    let finding = &report.findings[0];
    let cluster = format!("KubeFedCluster {SYSTEM}/us");
    assert_eq!(finding.object.as_ref(), Some(&cluster));
    assert!(finding.message.starts_with("Ingress objects"), "{}", finding.message);
    assert!(finding.message.contains("get, list and watch"), "{}", finding.message);
    let unreadable = |view: &View| view.cluster("us").expect("it is known").unreadable.clone();
    view.until("the KubeFedCluster says so", |view| !unreadable(view).is_empty()).await;
    let ingresses = &unreadable(&view)[&Kind::Ingress];
    assert_eq!((&*ingresses.reason, &*ingresses.message), ("Forbidden", &*finding.message));
    member.mend();
    view.until("it says nothing any more", |view| unreadable(view).is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_counts_as_observed_as_soon_as_what_was_forbidden_is_allowed() {
    let world = World::new(&["us"]);
    let member = world.member("us");
    member.put(service("web", "192.0.2.1"));
    member.fail("/endpointslices", Fault::Status(403));
    let mut view = world.observe();
    view.next().await;
    let observed = ObjectKey::observed_member(&"us".into());
    assert!(!view.has(&observed));
    member.mend();
    view.until("it is observed", |view| view.has(&observed)).await;
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_is_missing_is_told_with_the_next_step() {
    let world = World::new(&["us"]);
    world.host.delete("secrets", SYSTEM, "us-token");
    let mut view = world.observe();
    let first = view.next().await;
    assert!(first.progress.unread.is_empty(), "nobody waits for a member that cannot be asked");
    let verdict = view.verdicts[&ClusterName::from("us")].clone();
    assert_eq!(verdict.ready.reason, "Misconfigured");
    assert!(verdict.ready.message.contains("mcdns join"), "{}", verdict.ready.message);
    world.secret("us", "first");
    view.until("it is ready", |view| view.verdicts[&ClusterName::from("us")].ready.reason == "ClusterReady").await;
}

#[tokio::test(start_paused = true)]
async fn what_statuses_say_of_a_member_gives_way_to_its_slices_without_a_gap_or_a_hold() {
    const DNS: &str = "multiclusterdns.kubefed.io/v1alpha1";
    let world = World::new(&["us"]);
    let us = world.member("us");
    let place = json!({"name": "example", "namespace": SYSTEM});
    world.host.put(json!({"apiVersion": DNS, "kind": "Domain", "metadata": place, "domain": "example.com"}));
    let status = json!({"dns": [{"cluster": "us", "loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}]});
    for name in (0..12).map(|number| format!("web-{number}")) {
        let labels = json!({"kubefed.io/managed": "true", "kubernetes.io/service-name": name});
        let metadata = json!({"name": name, "namespace": "shop", "labels": labels});
        world.host.put(json!({"apiVersion": DNS, "kind": "ServiceDNSRecord", "metadata": metadata,
            "spec": {"domainRef": "example"}, "status": status}));
        us.put(service(&name, "192.0.2.1"));
        us.put(json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata,
            "addressType": "IPv4", "endpoints": [{"addresses": ["10.0.0.1"]}]}));
    }
    us.fail("/endpointslices", Fault::Status(403));
    let mut view = world.observe();
    view.next().await;
    us.mend();
    view.until("it was read", |view| {
        assert_eq!(view.addresses("web-0.shop.example.svc.example.com"), ["192.0.2.1"]);
        view.progress.unread.is_empty()
    })
    .await;
    assert!(view.engine.held_members().is_empty());
}

#[tokio::test(start_paused = true)]
async fn placements_from_before_go_when_kubefed_was_uninstalled_meanwhile() {
    let world = World::new(&["us"]);
    world.host.put(json!({"apiVersion": "types.kubefed.io/v1beta1", "kind": "FederatedService",
        "metadata": {"name": "web", "namespace": "shop"}, "spec": {"placement": {"clusters": []}}}));
    let placement = ObjectKey::host(Kind::ServicePlacement, "shop", "web");
    let mut view = world.observe();
    view.next().await;

    world.host.fail("/", Fault::Status(404));
    let mut view = world.observe_after(view.objects.into_iter().collect());
    view.next().await;
    assert!(view.has(&placement), "a server that has nothing at all is not believed");
    world.host.mend();
    world.host.fail("/federatedservices", Fault::Status(404));
    view.until("it is gone", |view| !view.has(&placement)).await;
}
