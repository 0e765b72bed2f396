//! One replica with a real API server as its host, and simulated members.

use std::{
    collections::BTreeSet,
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, ensure};
use e2e::{World, api::kinds, mcdns::request, objects::SYSTEM, sum_of_metric};
use serde_json::{Value, json};
use support::api_server::ApiServer;

use super::{
    federation::{START, Served, Started, WRITING},
    meter::Meter,
};
use crate::question::Asker;

/// Longer than the delay of the review that follows a change.
const QUIET: Duration = Duration::from_secs(3);
/// A replica that uses less than this share of a core is idle.
const IDLE: f64 = 0.15;

/// A real API server with the chart's CRDs and permissions.
pub(super) struct Host {
    /// A kubeconfig for the chart's ServiceAccount that connects through `meter`.
    pub(super) kubeconfig: PathBuf,
    pub(super) meter: Meter,
    pub(super) world: World,
}

impl Host {
    pub(super) fn start() -> anyhow::Result<Self> {
        let world = World::empty(0);
        world.chart().install(world.host());
        let (meter, token) = (Meter::start(&world)?, world.host().token(&world.chart().account(), 24 * 3600));
        Ok(Self { kubeconfig: world.kubeconfig_for(&[("host", &meter.url, &token)]), meter, world })
    }

    /// Copies the objects of the simulated host, and gives each member a Node.
    fn fill(&self, served: &Served) -> anyhow::Result<()> {
        let (api, mut namespaces) = (self.world.host(), BTreeSet::new());
        for (path, mut object) in served.host.objects() {
            let text = |field: &str| object["metadata"][field].as_str().unwrap_or_default().to_owned();
            let (namespace, name) = (text("namespace"), text("name"));
            if namespaces.insert(namespace.clone()) {
                api.namespace(&namespace);
            }
            let mut known = [kinds::DOMAIN, kinds::SECRET, kinds::CLUSTER, kinds::SERVICE_RECORD].into_iter();
            let kind = known.find(|kind| path.contains(kind.plural)).with_context(|| format!("cannot copy {path}"))?;
            object["metadata"] = json!({"namespace": namespace, "name": name});
            api.create(kind, &object);
            if kind == kinds::CLUSTER {
                let status = &object["status"];
                api.patch(kind, &format!("{SYSTEM}/{name}"), "status", &json!({"status": status}));
                let labels = json!({"topology.kubernetes.io/region": status["region"],
                    "topology.kubernetes.io/zone": status["zones"][0]});
                served.members[&name].put(node("first", &labels));
            }
        }
        Ok(())
    }
}

/// A replica that has finished its initial writes, with its API servers.
pub(super) struct Leader {
    pub(super) program: PathBuf,
    pub(super) started: Started,
    pub(super) served: Served,
    pub(super) host: Host,
}

impl Leader {
    /// Starts `program` in a new host. The members answer only after `delay`.
    pub(super) fn start(program: &Path, served: Served, delay: Duration) -> anyhow::Result<Self> {
        let host = Host::start()?;
        host.fill(&served)?;
        fs::copy(&host.kubeconfig, &served.kubeconfig)?;
        served.delay_members(delay);
        let leader = Self { program: program.to_owned(), started: served.start(program)?, served, host };
        leader.until_idle()?;
        let written = leader.host.meter.take().writes.iter().filter(|one| one.0.contains("/dnsendpoints")).count();
        ensure!(written >= leader.served.federation.shape().records as usize, "only {written} DNSEndpoints");
        Ok(leader)
    }

    /// Replaces the replica with one that has no state, as a new Pod does.
    pub(super) fn replace(&mut self) -> anyhow::Result<()> {
        self.started.server.stop();
        self.started = self.served.start(&self.program)?;
        self.until_idle().map(drop)
    }

    /// Waits until the replica leads, and neither writes nor computes. Returns its CPU seconds during the wait.
    pub(super) fn until_idle(&self) -> anyhow::Result<f64> {
        let (server, writes) = (&self.started.server, || self.host.meter.traffic().writes.len());
        let (start, first) = (Instant::now(), server.processor_time()?);
        loop {
            let (written, before) = (writes(), server.processor_time()?);
            thread::sleep(QUIET);
            let after = server.processor_time()?;
            if writes() == written && after - before < IDLE * QUIET.as_secs_f64() {
                let (_, text) = request(self.started.admin, "GET", "/metrics", None).map_err(anyhow::Error::msg)?;
                let has = |metric| sum_of_metric(&text, metric, "").is_some_and(|value| value > 0.0);
                if has("mcdns_leader") && !has("mcdns_writer_waiting") {
                    return Ok(after - first);
                }
            }
            ensure!(start.elapsed() < WRITING, "still busy after {WRITING:?} and {} writes", writes());
        }
    }

    /// Waits until a name has these addresses.
    pub(super) fn until_answered(&self, name: &str, addresses: &[Ipv4Addr]) -> anyhow::Result<()> {
        let mut asker = Asker::new(self.started.address, Duration::from_millis(100))?;
        asker.until(name, addresses, Instant::now(), START, Duration::from_millis(10)).map(drop)
    }

    /// A member by its number, which wraps around.
    pub(super) fn member(&self, number: u32) -> &ApiServer {
        &self.served.members[&format!("cluster-{:03}", number % self.served.federation.shape().clusters)]
    }

    /// Adds a Node to a member's availability zone.
    pub(super) fn add_node(&self, member: u32, name: &str) -> anyhow::Result<()> {
        let first = self.member(member).object("nodes", "", "first").context("the member has no Node")?;
        self.member(member).put(node(name, &first["metadata"]["labels"]));
        Ok(())
    }
}

fn node(name: &str, labels: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}})
}
