//! Traffic management: the cost and the shares of steered answers, the time to fail over, and probing at scale.

mod answers;
mod countries;
pub(crate) mod dnssec;
mod failover;
mod peers;
mod probes;

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::Context;
use e2e::objects::{self, SYSTEM};
use serde_json::{Value, json};
use support::{free_address, zone::APEX};

pub(crate) use self::peers::weighted_peers;
use crate::{Setup, directory::run_arguments, process::Server, question::Asker, report::Report};

/// The clusters of every record. Each is alone in a region of the same name.
const CLUSTERS: [&str; 2] = ["east", "west"];
const NAMESPACE: &str = "namespace-1";
/// When to give up waiting for an answer.
const DEADLINE: Duration = Duration::from_mins(2);

/// A federation directory whose records are in both clusters.
#[derive(Debug)]
struct Federation {
    folder: tempfile::TempDir,
}

/// Measures steered answers. A part that fails does not stop the others.
pub(crate) fn measure(setup: &Setup, report: &mut Report) {
    let records = if setup.small { 200 } else { 5_000 };
    for bind in [Ipv4Addr::LOCALHOST, Ipv4Addr::UNSPECIFIED] {
        report.attempt("weighted answers", |report| answers::measure_weighted(setup, records, bind, report));
    }
    report.attempt("proximity answers", |report| answers::measure_proximity(setup, records, report));
}

/// Measures client rules.
pub(crate) fn measure_countries(setup: &Setup, report: &mut Report) {
    let records = if setup.small { 200 } else { 5_000 };
    report.attempt("answers by country", |report| countries::measure_answers(setup, records, report));
    report.attempt("failover with client rules", |report| countries::measure_failover(setup, records, report));
}

/// Measures health checks.
pub(crate) fn measure_probes(setup: &Setup, report: &mut Report) {
    let records = if setup.small { 200 } else { 5_000 };
    for vantage_points in [&["alone"][..], &["ohio", "tokyo", "paris"]] {
        for retry in [None, Some("300ms")] {
            report.attempt("failover", |report| failover::measure(setup, vantage_points, retry, report));
        }
    }
    report.attempt("probes", |report| probes::measure(setup, records, report));
}

impl Federation {
    /// Writes `records` records, each with its own TrafficPolicy of this spec.
    fn new(records: u16, policy: &Value) -> anyhow::Result<Self> {
        let federation = Self { folder: tempfile::tempdir().context("no temporary folder")? };
        let names: Vec<String> = (0..records).map(|record| format!("{NAMESPACE}/service-{record}")).collect();
        let mut host = vec![objects::domain("galactic", APEX)];
        for (index, cluster) in (0..).zip(CLUSTERS) {
            let member = (0..).zip(&names).flat_map(|(record, name)| {
                let mut service = objects::service(name);
                service["status"]["loadBalancer"] = objects::load_balancer(&[&address(record, index).to_string()]);
                [service, objects::slice(name, &["192.0.2.80"], true)]
            });
            federation.write(&format!("members/{cluster}"), &member.collect::<Vec<_>>())?;
        }
        for name in &names {
            host.extend([objects::service_record(name, "galactic", &json!({})), objects::traffic_policy(name, policy)]);
        }
        federation.write("host", &host)?;
        federation.write_clusters(None)?;
        Ok(federation)
    }

    /// Writes the clusters, of which one may be cordoned.
    fn write_clusters(&self, cordoned: Option<&str>) -> anyhow::Result<()> {
        let cluster = |name: &str| {
            let annotations = json!({mcdns_engine::CORDON_ANNOTATION: (cordoned == Some(name)).to_string()});
            json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
                "metadata": {"name": name, "namespace": SYSTEM, "annotations": annotations},
                "spec": {"apiEndpoint": format!("https://{name}.example.net"), "secretRef": {"name": name}},
                "status": {"conditions": [{"type": "Ready", "status": "True"}], "region": name}})
        };
        self.write("host/clusters", &CLUSTERS.map(cluster))
    }

    fn folder(&self) -> &Path {
        self.folder.path()
    }

    fn directory(&self) -> PathBuf {
        self.folder().join("federation")
    }

    fn write(&self, place: &str, objects: &[Value]) -> anyhow::Result<()> {
        let folder = self.directory().join(place);
        fs::create_dir_all(&folder)?;
        for (number, items) in objects.chunks(500).enumerate() {
            let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
            fs::write(folder.join(format!("{number}.json")), list.to_string())?;
        }
        Ok(())
    }

    /// Returns the arguments of `mcdns run` with these settings.
    fn arguments(&self, listen: SocketAddr, more: &Value) -> anyhow::Result<Vec<String>> {
        let mut settings = json!({"version": 1, "allowLoopbackTargets": true});
        objects::merge(&mut settings, more);
        let file = self.folder().join(format!("settings-{}.yaml", listen.port()));
        fs::write(&file, settings.to_string())?;
        let mut arguments = run_arguments(&self.directory(), listen, &file.with_extension("state"));
        arguments.extend(["--settings".to_owned(), file.display().to_string()]);
        Ok(arguments)
    }

    /// Starts mcdns on any core, and waits until the first record has both addresses.
    fn run(&self, setup: &Setup, settings: &Value) -> anyhow::Result<Server> {
        let listen = free_address();
        let log = self.folder().join(format!("{}.log", listen.port()));
        let mut server = Server::start(&setup.mcdns, &self.arguments(listen, settings)?, listen, None, &log)?;
        let (both, pause) = ([address(0, 0), address(0, 1)], Duration::from_millis(20));
        let answered = asker(&server)?.until(&name(0), &both, Instant::now(), DEADLINE, pause);
        server.check(&log)?;
        answered.map(|_| server)
    }
}

/// The global name of a record.
fn name(record: u16) -> String {
    format!("service-{record}.{NAMESPACE}.galactic.svc.{APEX}")
}

/// The load balancer of a record in a cluster.
fn address(record: u16, cluster: u8) -> Ipv4Addr {
    let [high, low] = record.to_be_bytes();
    Ipv4Addr::new(127, 1 + cluster, high, low)
}

fn asker(server: &Server) -> anyhow::Result<Asker> {
    Asker::new(server.address, Duration::from_secs(1))
}
