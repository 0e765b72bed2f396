//! The cases that every discovery source must pass, against in-process API servers with a paused clock.
//!
//! Each case runs once for each [`Fixture`]. An unrelated ServiceDNSRecord with targets in both members checks that no
//! fault removes other answers.

mod failover;
mod fixtures;
mod layouts;

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    Object, ObjectKey,
    collections::SortedSet,
    discovery::{ClusterSetOptions, DiscoveryOptions, KarmadaMembers},
};
use rstest::rstest;
use serde_json::json;
use support::api_server::{ApiServer, Fault};

use self::fixtures::{
    ANNOTATED_SERVICE, ANNOTATIONS, CLUSTER_SET, FLOMESH, Fixture, GATEWAY_ROUTES, ISTIO, KARMADA, LABELS, OPENSHIFT,
    SERVICE_EXPORTS, TRAEFIK, UNREADY_BINDING, UNREADY_SLICE,
};
use crate::harness::{Federation, Observer, SYSTEM, service};

const FIRST: &str = "192.0.2.1";
const SECOND: &str = "192.0.2.2";

/// Declares a module with a test for each case and fixture.
macro_rules! run {
    ($module:ident: $($case:ident),+ => $fixtures:tt) => {
        mod $module {
            use super::*;
            $(
                #[rstest]
                #[tokio::test(start_paused = true)]
                async fn $case(#[values $fixtures] fixture: Fixture) {
                    Box::pin(super::$case(Clusters::new(fixture))).await;
                }
            )+
        }
    };
}

run!(every_source: add_change_delete, outage, comes_back_empty, malformed_object, missing_permission, disabled
    => (LABELS, ANNOTATIONS, GATEWAY_ROUTES, SERVICE_EXPORTS, CLUSTER_SET, FLOMESH, KARMADA, ISTIO, OPENSHIFT, TRAEFIK));
// `LABELS` is omitted, because it reads Services, which every cluster serves.
run!(optional_kinds: crd_installed_late, crd_removed
    => (ANNOTATIONS, GATEWAY_ROUTES, SERVICE_EXPORTS, CLUSTER_SET, FLOMESH, KARMADA, ISTIO, OPENSHIFT, TRAEFIK));
run!(load_balancers: no_ready_pod, replaced_load_balancer
    => (LABELS, ANNOTATED_SERVICE, GATEWAY_ROUTES, SERVICE_EXPORTS, FLOMESH, KARMADA, ISTIO, OPENSHIFT, TRAEFIK));

async fn no_ready_pod(clusters: Clusters) {
    let running = clusters.start_with_name().await;
    clusters.server().put_yaml(if clusters.fixture.is_in_host { UNREADY_BINDING } else { UNREADY_SLICE });
    for mut observer in [running, clusters.start().await] {
        until_problem(&mut observer, "no endpoint is ready").await;
        let name = OwnerName::parse(&clusters.name("web")).expect("a name");
        let explanation = format!("{:?}", observer.engine.inspect().explain(&name));
        let is_route = mcdns_model::discovery::SourceKind::ROUTES.contains(&clusters.fixture.source);
        assert!(
            explanation.contains(if is_route { "0 of 2 backend endpoints" } else { "no endpoint is ready (0 of 2)" }),
            "{explanation}"
        );
        clusters.assert_stays(&observer, "web");
    }
}

async fn replaced_load_balancer(clusters: Clusters) {
    let mut observer = clusters.start_with_name().await;
    clusters.put("web", "new.lb.test");
    until_problem(&mut observer, "because new.lb.test does not resolve").await;
    clusters.assert_stays(&observer, "web");
}

async fn add_change_delete(clusters: Clusters) {
    let mut observer = clusters.start().await;
    assert!(
        observer.progress.names && observer.progress.whole && observer.progress.unread.is_empty(),
        "{:?}",
        observer.progress
    );
    for address in [FIRST, SECOND] {
        clusters.put("web", address);
        clusters.until_answer(&mut observer, "web", &[address]).await;
    }
    clusters.assert_nothing_lost(&observer);
    clusters.delete("web");
    clusters.until_answer(&mut observer, "web", &[]).await;
}

async fn outage(clusters: Clusters) {
    let mut observer = clusters.start_with_name().await;
    clusters.go_down(&mut observer).await;
    clusters.assert_stays(&observer, "web");
    clusters.put("web", SECOND);
    clusters.server().clear_faults();
    clusters.until_answer(&mut observer, "web", &[SECOND]).await;
}

async fn comes_back_empty(clusters: Clusters) {
    let names = clusters.put_many();
    let mut observer = clusters.start().await;
    clusters.go_down(&mut observer).await;
    for name in &names {
        clusters.delete(name);
    }
    clusters.server().compact();
    clusters.server().clear_faults();
    until_problem(&mut observer, "in namespace shop, 12 ").await;
    for name in &names {
        clusters.assert_stays(&observer, name);
    }
}

async fn malformed_object(clusters: Clusters) {
    let mut observer = clusters.start_with_name().await;
    let mut object = clusters.server().object(clusters.fixture.resource.plural, "shop", "web").expect("an object");
    object[clusters.fixture.parsed_field] = json!(7);
    clusters.server().put(object);
    until_problem(&mut observer, "the last valid version stays in force").await;
    clusters.put("next", FIRST);
    clusters.until_answer(&mut observer, "next", &[FIRST]).await;
    clusters.assert_stays(&observer, "web");
}

async fn missing_permission(clusters: Clusters) {
    const FINDING: &str = "cannot be read for discovery: not allowed";
    let mut observer = clusters.start_with_name().await;
    let resource = &clusters.fixture.resource;
    clusters.fail(&format!("{}/{}?", resource.api_version, resource.plural), Fault::Status(403));
    until_problem(&mut observer, FINDING).await;
    clusters.assert_stays(&observer, "web");

    // A replica that starts now answers, but does not claim to know all names.
    let mut new = clusters.start().await;
    let is_complete = |observer: &Observer| observer.progress.whole && observer.progress.unread.is_empty();
    assert!(new.progress.names && !is_complete(&new), "{:?}", new.progress);
    until_problem(&mut new, FINDING).await;
    clusters.server().clear_faults();
    new.until("everything is read", is_complete).await;
    clusters.until_answer(&mut new, "web", &[FIRST]).await;
}

async fn disabled(mut clusters: Clusters) {
    clusters.put_many();
    let known = known(&clusters.start_with_name().await);
    clusters.federation.discovery = DiscoveryOptions::default();
    let mut observer = clusters.federation.observe_with_state(known);
    observer.next().await;
    assert!(
        !observer.objects.keys().any(|key| key.kind.is_discovered()),
        "{:?}",
        observer.objects.keys().collect::<Vec<_>>()
    );
    assert!(observer.addresses(&clusters.name("web")).is_empty());
    let report = observer.report("members are watched", |report| report.members.len() == 2).await;
    let watches = report.members.values().chain([&report.host]).flat_map(|cluster| &cluster.kinds);
    assert_eq!(watches.filter(|kind| kind.name.starts_with("discovery/")).count(), 0);
}

async fn crd_installed_late(clusters: Clusters) {
    let resource = &clusters.fixture.resource;
    clusters.server().remove_resource(resource);
    let mut observer = clusters.start().await;
    assert!(
        observer.progress.names && observer.progress.whole && observer.progress.unread.is_empty(),
        "{:?}",
        observer.progress
    );
    let problems = until_problem(&mut observer, &format!("{}.", resource.plural)).await;
    assert!(problems.contains("info[unreadable]") && !problems.contains("error[unreadable]"), "{problems}");
    clusters.server().add_resource(resource.clone());
    clusters.put("web", FIRST);
    clusters.until_answer(&mut observer, "web", &[FIRST]).await;
    clusters.assert_nothing_lost(&observer);
}

async fn crd_removed(clusters: Clusters) {
    let (mut observer, resource) = (clusters.start_with_name().await, &clusters.fixture.resource);
    let finding = format!("no longer serves {}.", resource.plural);
    clusters.server().remove_resource(resource);
    until_problem(&mut observer, &finding).await;
    clusters.assert_stays(&observer, "web");

    let mut restarted = clusters.federation.observe_with_state(known(&observer));
    restarted.clock = observer.clock;
    until_problem(&mut restarted, &finding).await;
    clusters.assert_stays(&restarted, "web");
    clusters.server().add_resource(resource.clone());
    clusters.until_answer(&mut restarted, "web", &[]).await;
}

#[tokio::test(start_paused = true)]
async fn a_start_waits_for_a_silent_member_but_not_for_ever() {
    let clusters = Clusters::new(GATEWAY_ROUTES);
    clusters.put("web", FIRST);
    clusters.server().fail("/httproutes", Fault::Hang);
    let began = tokio::time::Instant::now();
    let mut observer = clusters.start().await;
    assert!(began.elapsed() >= Duration::from_secs(15), "{:?}", began.elapsed());
    assert!(observer.progress.names);
    assert_eq!(observer.progress.unread, ["ohio".into()].into());
    clusters.server().clear_faults();
    clusters.until_answer(&mut observer, "web", &[FIRST]).await;
}

#[tokio::test(start_paused = true)]
async fn each_watch_has_a_name_of_its_own_and_a_disabled_source_makes_no_request() {
    let mut clusters = Clusters::new(LABELS);
    let observer = clusters.start().await;
    let ohio = clusters.server();
    assert_eq!(ohio.requests("mcdns.io/publish=true"), 1, "the backends of an Ingress need no label");
    assert_eq!(ohio.requests("k8s.io/v1alpha") + ohio.requests("gateway.") + ohio.requests("multicluster."), 0);
    drop(observer);
    let all = [ANNOTATIONS, GATEWAY_ROUTES, SERVICE_EXPORTS, CLUSTER_SET, FLOMESH, KARMADA, ISTIO, OPENSHIFT, TRAEFIK];
    clusters.federation.discovery.sources.extend(all.map(|fixture| fixture.source));
    let report = clusters.start().await.report("members are watched", |report| report.members.len() == 2).await;
    for cluster in report.members.values().chain([&report.host]) {
        let names: SortedSet<&String> = cluster.kinds.iter().map(|kind| &kind.name).collect();
        assert_eq!(names.len(), cluster.kinds.len(), "{:?}", cluster.kinds);
    }
}

/// A host with the members `ohio` and `paris`, and one enabled source.
struct Clusters {
    federation: Federation,
    fixture: Fixture,
}

impl Clusters {
    fn new(fixture: Fixture) -> Self {
        let mut federation = Federation::new(&["ohio", "paris"]);
        federation.options.health.period = Duration::from_secs(1);
        let zone = OwnerName::parse("clusterset.local").expect("a name");
        let cluster_set = ClusterSetOptions { zone, cluster: "ohio".into() };
        federation.discovery = DiscoveryOptions {
            sources: [fixture.source].into(),
            domain: "galactic".into(),
            cluster_set: (fixture.source == CLUSTER_SET.source).then_some(cluster_set),
            ..DiscoveryOptions::default()
        };
        federation.discovery.inventories.karmada_members = KarmadaMembers::None;
        let api_version = "multiclusterdns.kubefed.io/v1alpha1";
        federation.host.put(json!({"apiVersion": api_version, "kind": "Domain", "domain": "example.com",
            "nameServer": "192.0.2.53", "metadata": {"name": "galactic", "namespace": SYSTEM}}));
        federation.host.put(json!({"apiVersion": api_version, "kind": "ServiceDNSRecord",
            "metadata": {"name": "other", "namespace": "shop"},
            "spec": {"domainRef": "galactic", "allowServiceWithoutEndpoints": true}}));
        for (member, address) in [("ohio", "198.51.100.1"), ("paris", "198.51.100.2")] {
            federation.member(member).put(service("other", address));
        }
        for server in [federation.host.clone(), federation.member("ohio"), federation.member("paris")] {
            for resource in fixture.other_resources.iter().chain([&fixture.resource]) {
                server.add_resource(resource.clone());
            }
        }
        Self { federation, fixture }
    }

    /// The API server that has the fixture's main objects.
    fn server(&self) -> ApiServer {
        if self.fixture.is_in_host { self.federation.host.clone() } else { self.federation.member("ohio") }
    }

    /// Starts a replica without state, and takes its first batch.
    async fn start(&self) -> Observer {
        let mut observer = self.federation.observe();
        observer.clock = Some(SystemTime::now().into());
        observer.next().await;
        observer
    }

    /// Like [`Self::start`], but first creates the name `web`, and asserts that the first batch contains it.
    async fn start_with_name(&self) -> Observer {
        self.put("web", FIRST);
        let observer = self.start().await;
        self.assert_stays(&observer, "web");
        observer
    }

    /// Writes the objects that give a name this address.
    fn put(&self, name: &str, address: &str) {
        let (host, member) = (self.federation.host.clone(), self.federation.member("ohio"));
        for (server, templates) in [(host, self.fixture.in_host), (member, self.fixture.in_member)] {
            for template in templates {
                server.put_yaml(&template.replace("NAME", name).replace("ADDRESS", address));
            }
        }
    }

    /// Adds so many names that the deletion guard would hold their loss.
    fn put_many(&self) -> Vec<String> {
        (0..12).map(|number| format!("web-{number}")).inspect(|name| self.put(name, FIRST)).collect()
    }

    /// Deletes the main object of a name.
    fn delete(&self, name: &str) {
        assert!(self.server().delete(self.fixture.resource.plural, "shop", name));
    }

    /// Makes the requests that contain `part` fail, including running watches.
    fn fail(&self, part: &str, fault: Fault) {
        self.server().fail(part, fault);
        self.server().cut_watches();
    }

    /// Makes the server fail, and waits until that is reported.
    async fn go_down(&self, observer: &mut Observer) {
        self.fail("", Fault::Status(503));
        until_problem(observer, if self.fixture.is_in_host { "answers 503" } else { "[cluster-unready]" }).await;
    }

    fn name(&self, name: &str) -> String {
        format!("{name}.{}", self.fixture.suffix)
    }

    async fn until_answer(&self, observer: &mut Observer, name: &str, addresses: &[&str]) {
        let name = self.name(name);
        let holds = until(observer, |observer| observer.addresses(&name) == addresses).await;
        assert!(holds, "{name} has {:?}, not {addresses:?}\n{}", observer.addresses(&name), problems(observer));
    }

    #[track_caller]
    fn assert_stays(&self, observer: &Observer, name: &str) {
        assert_eq!(observer.addresses(&self.name(name)), [FIRST], "{}", problems(observer));
        self.assert_nothing_lost(observer);
    }

    #[track_caller]
    fn assert_nothing_lost(&self, observer: &Observer) {
        let other = observer.addresses("other.shop.galactic.svc.example.com");
        assert_eq!(other, ["198.51.100.1", "198.51.100.2"], "{:?}: {}", self.fixture.source, problems(observer));
        assert_eq!(observer.gone, []);
    }
}

/// Returns the objects that a state directory would hold.
fn known(observer: &Observer) -> Vec<(ObjectKey, Arc<Object>)> {
    observer.objects.clone().into_iter().collect()
}

/// Returns all findings, and the host's watch error, if any.
fn problems(observer: &Observer) -> String {
    let findings = observer.handle.findings().into_iter().chain(observer.engine.inspect().diagnose());
    let host = observer.handle.reports().borrow().host.trouble();
    findings.map(|one| one.to_string()).chain(host).collect::<Vec<_>>().join("\n")
}

/// Waits until the problems contain `fragment`, and returns them.
async fn until_problem(observer: &mut Observer, fragment: &str) -> String {
    let holds = until(observer, |observer| problems(observer).contains(fragment)).await;
    assert!(holds, "`{fragment}` is not in:\n{}", problems(observer));
    problems(observer)
}

/// Applies batches until the condition holds; false after two minutes. It polls, because findings change without a
/// batch.
async fn until(observer: &mut Observer, holds: impl Fn(&Observer) -> bool) -> bool {
    let deadline = tokio::time::Instant::now() + Duration::from_mins(2);
    while !holds(observer) && tokio::time::Instant::now() < deadline {
        drop(tokio::time::timeout(Duration::from_millis(500), observer.next()).await);
    }
    holds(observer)
}
