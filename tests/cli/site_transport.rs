//! Sites in this process that exchange their reports through simulated API servers.

use std::{collections::BTreeMap, future::pending, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use mcdns_config::{Flags, Settings};
use mcdns_control::{
    report::{ReportChanges, ReportWriter},
    sites::{SiteObjects, keep_linked},
};
use mcdns_model::{
    ResourceKind, Scope, Timestamp,
    collections::SortedMap,
    report::{ListId, ListState},
    site::SiteHeader,
};
use mcdns_publish::Leadership;
use mcdns_runtime::{Components, Input, Role, RuntimeHandle, State, run_agent};
use mcdns_sites::report::{COPY_NAME, Objects, Planner};
use mcdns_sources::{SiteReader, inputs::KubernetesSource, read_report};
use serde_json::{Value, json};
use support::api_server::{ApiServer, Fault};
use tokio::{sync::watch, task::JoinSet};

const SYSTEM: &str = "kube-federation-system";
const NAMES: [&str; 3] = ["ohio", "paris", "tokyo"];

/// The hosts of three linked servers.
struct Hosts(BTreeMap<&'static str, ApiServer>);

/// A replica without listeners; dropping it is a crash.
struct Replica {
    runtime: RuntimeHandle,
    _tasks: JoinSet<()>,
}

struct Fixed(bool);

impl Leadership for Fixed {
    fn holds(&self) -> bool {
        self.0
    }

    fn until(&self, holds: bool) -> BoxFuture<'_, ()> {
        if holds == self.0 { Box::pin(async {}) } else { Box::pin(pending()) }
    }
}

fn site(name: &str) -> Value {
    json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "Site", "metadata": {"name": name, "namespace": SYSTEM},
        "spec": {"role": "server", "epoch": 1, "namespace": format!("mcdns-site-{name}"),
            "reportRef": {"namespace": SYSTEM, "name": "mcdns"}}})
}

impl Hosts {
    fn linked() -> Self {
        let hosts = NAMES.map(|name| (name, ApiServer::host()));
        let authority = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate").cert.pem();
        for ((own, host), name) in hosts.iter().flat_map(|host| NAMES.map(|name| (host, name))) {
            let mut site = site(name);
            if name != *own {
                site["spec"]["apiEndpoint"] = json!("https://127.0.0.1:1");
                site["spec"]["caBundle"] = json!(data_encoding::BASE64.encode(authority.as_bytes()));
                site["spec"]["secretRef"] = json!({"name": name});
                host.put(json!({"apiVersion": "v1", "kind": "Secret", "metadata": site["metadata"], "data": {"token": "eA=="}}));
            }
            host.put(site);
        }
        Self(hosts.into())
    }

    /// Starts a replica, and returns once it has read its host.
    async fn start(&self, name: &str, leads: bool) -> Replica {
        let file = tempfile::NamedTempFile::with_suffix(".yaml").expect("a file");
        std::fs::write(&file, format!("version: 1\nsite: {{name: {name}}}")).expect("a file");
        let settings = Settings::resolve(Some(file.path()), [], &Flags::default()).expect("valid settings");
        let (host, hosts, (sender, objects)) = (&self.0[name], self.0.clone(), watch::channel(Arc::default()));
        let reader = SiteReader::start(
            host.client(),
            &settings,
            (SortedMap::new(), SortedMap::new()),
            Some(Arc::new(move |name| Some(hosts.get(&**name)?.client()))),
            Box::new(move |own, sites, clients| {
                sender.send_replace(Arc::new(SiteObjects { own: own.clone(), sites, clients }));
            }),
        );
        let ((runtime, inbox), (batches, mut first_batch)) = (RuntimeHandle::new(), watch::channel(()));
        let (mut source, mut first) = KubernetesSource::launch(
            host.client(),
            None,
            &settings,
            Vec::new(),
            Some(&BTreeMap::new()),
            move |batch, _| {
                batches.send_if_modified(|()| batch.is_some());
            },
        );
        source.add_sites(reader, &mut first);
        let (mut components, changes, leadership) =
            (Components::default(), ReportChanges::default(), Arc::new(Fixed(leads)));
        components.setup.has_federation = true;
        components.setup.site = settings.site_options();
        components.add_source((source, first));
        let writer =
            ReportWriter::start(host.client(), &settings, runtime.clone(), leadership.clone(), changes.clone());
        components.subscribers.push(Box::new(writer));
        runtime.submit(Input::Role(Role { leads, may_publish: true }));
        let mut tasks = JoinSet::new();
        tasks.spawn(keep_linked(host.client(), SYSTEM.to_owned(), runtime.clone(), leadership, changes, objects));
        tasks.spawn_local(run_agent(components, inbox, pending()));
        first_batch.changed().await.expect("a running replica");
        Replica { runtime, _tasks: tasks }
    }

    /// Waits until a server has a report of `tokyo` above this sequence number, and returns its index.
    async fn copy_at(&self, server: &str, above: u64) -> Value {
        let (namespace, name) = if server == "tokyo" { (SYSTEM, "mcdns") } else { ("mcdns-site-tokyo", "report") };
        until(async || self.0[server].object("sitereports", namespace, name).filter(|index| sequence(index) > above))
            .await
    }
}

fn sequence(index: &Value) -> u64 {
    index["spec"]["sequence"].as_u64().expect("a number")
}

fn report_of_tokyo(state: &State) -> Option<u64> {
    Some(state.sites().roster.peers().get("tokyo")?.report.as_ref()?.sequence)
}

fn finding(state: &State, reason: &str) -> Option<String> {
    state.source_diagnostics().find(|finding| finding.reason.as_str() == reason).map(|finding| finding.message.clone())
}

async fn until<T>(check: impl AsyncFn() -> Option<T>) -> T {
    loop {
        if let Some(found) = check().await {
            return found;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn scenario(test: impl AsyncFnOnce(Hosts)) {
    let test = tokio::time::timeout(Duration::from_mins(1), Box::pin(test(Hosts::linked())));
    tokio::task::LocalSet::new().run_until(test).await.expect("the test ends");
}

#[tokio::test]
async fn a_replica_follows_a_site_through_any_server_and_a_hanging_one_stops_no_other() {
    scenario(async |hosts| {
        let ohio = hosts.start("ohio", false).await;
        hosts.0["ohio"].fail("/sitereports?&fieldManager", Fault::Hang);
        let _tokyo = hosts.start("tokyo", true).await;
        hosts.copy_at("paris", 0).await;
        until(async || ohio.runtime.view(report_of_tokyo).await?).await;
        assert_eq!(hosts.0["ohio"].count("sitereports"), 0);
        let confirmed = |server: &str| {
            let lease = hosts.0[server].object("leases", "mcdns-site-tokyo", "mcdns-heartbeat")?;
            lease["metadata"]["annotations"].get("mcdns.io/report-sequence").cloned()
        };
        until(async || confirmed("paris")).await;
        assert_eq!(confirmed("ohio"), None);
    })
    .await;
}

#[tokio::test]
async fn the_watches_of_other_sites_reports_leave_out_the_own_one() {
    scenario(async |hosts| {
        let _tokyo = hosts.start("tokyo", false).await;
        for (server, namespace) in [("ohio", "mcdns-site-tokyo"), ("tokyo", SYSTEM)] {
            let selector = format!("fieldSelector=metadata.namespace!={namespace}");
            until(async || (hosts.0[server].requests(&selector) > 0).then_some(())).await;
        }
    })
    .await;
}

#[tokio::test]
async fn the_first_objects_of_a_host_come_with_the_reports_that_only_other_servers_have() {
    scenario(async |hosts| {
        let tokyo = hosts.start("tokyo", true).await;
        hosts.copy_at("tokyo", 0).await;
        drop(tokyo);
        hosts.0["ohio"].delete("sitereports", "mcdns-site-tokyo", "report");
        hosts.0["paris"].fail("/", Fault::Status(401));
        let ohio = hosts.start("ohio", true).await;
        assert!(ohio.runtime.view(report_of_tokyo).await.flatten().is_some());
        let why = until(async || ohio.runtime.view(|state| finding(state, "site-unreachable")).await?).await;
        assert!(why.contains("site paris") && why.contains("`mcdns link CONTEXT...`"), "{why}");
        let status = |name| hosts.0["ohio"].object("sites", SYSTEM, name).expect("a Site")["status"].take();
        until(async || status("tokyo")["firstReportTime"].is_string().then_some(())).await;
        assert_eq!(status("paris")["conditions"][0]["reason"], "AwaitingReport");
    })
    .await;
}

#[tokio::test]
async fn a_restored_site_continues_above_its_copies_also_at_a_server_that_returns_later() {
    scenario(async |hosts| {
        let tokyo = hosts.start("tokyo", true).await;
        let copies = [
            ("ohio", hosts.copy_at("ohio", 0).await, 1_u64 << 50),
            ("paris", hosts.copy_at("paris", 0).await, 1 << 51),
        ];
        drop(tokyo);
        for (server, mut index, sequence) in copies {
            index["spec"]["sequence"] = json!(sequence);
            hosts.0[server].put(index);
        }
        hosts.0["paris"].fail("/", Fault::Status(401));
        let follower = hosts.start("tokyo", false).await;
        assert_eq!(follower.runtime.view(State::report_sequence).await, Some(1 << 50));
        let _leader = hosts.start("tokyo", true).await;
        hosts.copy_at("ohio", 1 << 50).await;
        hosts.0["paris"].clear_faults();
        for server in NAMES {
            hosts.copy_at(server, 1 << 51).await;
        }
    })
    .await;
}

#[tokio::test]
async fn unreadable_sites_are_unknown_only_to_a_site_that_was_linked() {
    scenario(async |hosts| {
        let tokyo = hosts.start("tokyo", true).await;
        hosts.copy_at("tokyo", 0).await;
        drop(tokyo);
        for (name, was_linked) in [("tokyo", true), ("ohio", false)] {
            hosts.0[name].fail("/sites?", Fault::Status(403));
            let replica = hosts.start(name, false).await;
            let view = |state: &State| {
                [
                    !state.sites().roster.is_known(),
                    state.unread().count() > 0,
                    finding(state, "site-unreachable").is_some(),
                ]
            };
            assert_eq!(replica.runtime.view(view).await, Some([was_linked; 3]), "{name}");
        }
        assert_eq!(hosts.0["ohio"].object("leases", SYSTEM, "mcdns-heartbeat"), None);
    })
    .await;
}

#[tokio::test]
async fn an_invalid_or_deleted_site_stays_linked_and_an_unlinked_one_is_no_longer_watched() {
    scenario(async |hosts| {
        let (ohio, mut invalid) = (hosts.start("ohio", false).await, site("tokyo"));
        invalid["spec"]["role"] = json!("observer");
        hosts.0["ohio"].put(invalid);
        let why = until(async || ohio.runtime.view(|state| finding(state, "site-invalid")).await?).await;
        assert!(why.contains("role"), "{why}");
        assert_eq!(ohio.runtime.view(|state| state.sites().roster.peers().len()).await, Some(2));
        hosts.0["ohio"].delete("sites", SYSTEM, "tokyo");
        let is_kept = |state: &State| state.sites().roster.peers()["tokyo"].link.is_deleted.then_some(());
        until(async || ohio.runtime.view(is_kept).await?).await;
        assert!(hosts.0["tokyo"].running_watches() > 0);
        let mut own = site("ohio");
        own["metadata"]["annotations"] = json!({"mcdns.io/unlinked": "tokyo=1"});
        hosts.0["ohio"].put(own);
        until(async || (hosts.0["tokyo"].running_watches() == 0).then_some(())).await;
    })
    .await;
}

#[tokio::test]
async fn a_new_replica_without_sites_reads_the_other_servers_before_its_first_objects() {
    scenario(async |hosts| {
        for name in ["ohio", "tokyo"] {
            let _leader = hosts.start(name, true).await;
            until(async || hosts.0[name].object("sitereports", SYSTEM, "mcdns")).await;
        }
        hosts.0["ohio"].delete("sitereports", "mcdns-site-tokyo", "report");
        for name in NAMES {
            hosts.0["ohio"].delete("sites", SYSTEM, name);
        }
        let ohio = hosts.start("ohio", false).await;
        assert!(ohio.runtime.view(report_of_tokyo).await.flatten().is_some());
    })
    .await;
}

#[tokio::test]
async fn a_watch_of_heartbeats_resumes_without_the_right_to_list_other_leases() {
    scenario(async |hosts| {
        let (_ohio, tokyo) = (hosts.start("ohio", false).await, &hosts.0["tokyo"]);
        tokyo.fail("/leases?limit", Fault::Status(403));
        let before = tokyo.requests("mcdns-heartbeat&watch");
        tokyo.cut_watches();
        until(async || (tokyo.requests("mcdns-heartbeat&watch") > before).then_some(())).await;
    })
    .await;
}

#[tokio::test]
async fn a_site_learns_of_an_unreachable_member_from_its_copy_at_a_server_that_returns_later() {
    scenario(async |hosts| {
        let list = ListId { scope: Scope::Member("c1".into()), kind: ResourceKind::Service };
        let mut planner = Planner::resume(COPY_NAME, &Objects::new(), 0);
        planner.set_header(Some(SiteHeader { name: "tokyo".into(), epoch: 1, ..SiteHeader::default() }));
        planner.set_lists("".into(), [(list.clone(), ListState::Current)]);
        for (name, spec) in planner.plan(Timestamp(5), Duration::ZERO).expect("a small report") {
            hosts.0["ohio"].put(json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "SiteReport", "spec": spec,
                "metadata": {"name": name, "namespace": "mcdns-site-tokyo"}}));
        }
        hosts.0["tokyo"].put(json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
            "metadata": {"name": "c1", "namespace": SYSTEM},
            "spec": {"apiEndpoint": "https://127.0.0.1:1", "secretRef": {"name": "missing"}}}));
        hosts.0["ohio"].fail("/", Fault::Status(401));
        let _tokyo = hosts.start("tokyo", true).await;
        let knows_list = async |server: &str| {
            hosts.copy_at(server, 5).await;
            let report = read_report(&hosts.0[server].client(), "mcdns-site-tokyo", COPY_NAME).await;
            report.expect("an intact copy").expect("a copy").knows(&list)
        };
        assert!(!knows_list("paris").await);
        hosts.0["ohio"].clear_faults();
        assert!(knows_list("ohio").await);
    })
    .await;
}

#[tokio::test]
async fn a_follower_at_a_restored_host_is_unready_until_it_reads_the_copy_that_a_lease_announces() {
    scenario(async |hosts| {
        let tokyo = hosts.start("tokyo", true).await;
        let mut index = hosts.copy_at("ohio", 0).await;
        drop(tokyo);
        index["spec"]["sequence"] = json!(1_u64 << 50);
        hosts.0["ohio"].put(index);
        let _ohio = hosts.start("ohio", false).await;
        let mut lease = until(async || {
            let lease = hosts.0["tokyo"].object("leases", "mcdns-site-ohio", "mcdns-heartbeat");
            lease.filter(|lease| lease["metadata"]["annotations"]["mcdns.io/seen-sequence"].is_string())
        })
        .await;
        // The simulated API server dates a renewal by a fixed clock, which would make the site silent.
        lease["metadata"]["managedFields"] = json!([]);
        hosts.0["tokyo"].put(lease);
        hosts.0["ohio"].fail("/mcdns-site-tokyo/", Fault::Status(401));
        let follower = hosts.start("tokyo", false).await;
        let why = follower.runtime.view(State::unready_reason).await.flatten().expect("a reason");
        assert!(why.contains("latest report"), "{why}");
        hosts.0["ohio"].clear_faults();
        until(async || follower.runtime.view(State::unready_reason).await?.is_none().then_some(())).await;
        assert_eq!(follower.runtime.view(State::report_sequence).await, Some(1 << 50));
    })
    .await;
}
