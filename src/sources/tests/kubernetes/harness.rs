//! The test harness: in-process API servers for a host and its members, and an observer of the batches.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use mcdns_crds::{Standing, StandingKey};
use mcdns_dns::{RecordType, display_rdata};
use mcdns_engine::{Engine, Input, Setup};
use mcdns_model::{
    ClusterFact, ClusterName, Object, ObjectKey, Observation, Resource, ResourceKind, Timestamp,
    collections::SortedMap,
    discovery::DiscoveryOptions,
    member::{Evidence, Health, HealthMode, HealthOptions, Verdict},
};
use mcdns_sources::{
    KubernetesBatch,
    kubernetes::{Handle, Kubernetes, Options, Progress, Report},
    objects::managed_selector,
};
use mcdns_zone::Zone;
use serde_json::{Value, json};
use support::api_server::ApiServer;
use tokio::sync::mpsc;

/// Namespace of KubeFedClusters.
pub(crate) const SYSTEM: &str = "kube-federation-system";
/// The time limit of every wait. Waits take milliseconds, except on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Clusters in this process.
pub(crate) struct Federation {
    pub(crate) host: ApiServer,
    pub(crate) members: Arc<Mutex<BTreeMap<String, ApiServer>>>,
    pub(crate) options: Options,
    pub(crate) discovery: DiscoveryOptions,
}

impl Federation {
    /// A host with these members, each with its KubeFedCluster and Secret.
    pub(crate) fn new(members: &[&str]) -> Self {
        let federation = Self {
            host: ApiServer::host(),
            members: Arc::default(),
            discovery: DiscoveryOptions::default(),
            options: Options {
                system_namespace: SYSTEM.to_owned(),
                selector: managed_selector(),
                health: HealthOptions { mode: HealthMode::Own, ..HealthOptions::default() },
                host_only: false,
                endpoint_groups: vec!["multiclusterdns.kubefed.io".to_owned()],
            },
        };
        for name in members {
            federation.join(name);
        }
        federation
    }

    /// Adds a member.
    pub(crate) fn join(&self, name: &str) -> ApiServer {
        let server = ApiServer::member();
        self.members.lock().expect("no panic").insert(name.to_owned(), server.clone());
        self.secret(name, "first");
        self.host.put(cluster(name));
        server
    }

    /// The server of a member.
    pub(crate) fn member(&self, name: &str) -> ApiServer {
        self.members.lock().expect("no panic")[name].clone()
    }

    /// Writes the Secret of a member.
    pub(crate) fn secret(&self, name: &str, token: &str) {
        // The base64 encodings of "first" and "second".
        let encoded = match token {
            "first" => "Zmlyc3Q=",
            _ => "c2Vjb25k",
        };
        self.host.put(json!({"apiVersion": "v1", "kind": "Secret", "type": "Opaque",
            "metadata": {"name": format!("{name}-token"), "namespace": SYSTEM}, "data": {"token": encoded}}));
    }

    /// Returns a source for these clusters that has not started yet.
    pub(crate) fn kubernetes(&self) -> Kubernetes {
        let members = Arc::clone(&self.members);
        let connect = move |name: &ClusterName| members.lock().expect("no panic").get(&**name).map(ApiServer::client);
        Kubernetes::new(self.host.client(), self.options.clone())
            .with_connect(Arc::new(connect))
            .with_discovery(self.discovery.clone())
    }

    /// Starts observing.
    pub(crate) fn observe(&self) -> Observer {
        self.observe_with_state(Vec::new())
    }

    /// Starts observing with objects recovered from an earlier run.
    pub(crate) fn observe_with_state(&self, known: Vec<(ObjectKey, Arc<Object>)>) -> Observer {
        let mut kubernetes = self.kubernetes();
        kubernetes.recover(known.clone());
        let (sender, batches) = mpsc::channel(1);
        let handle = kubernetes.start(sender);
        let mut engine = Engine::new(Setup { discovery: self.discovery.clone(), ..Setup::default() });
        let observe = |(key, object): &(ObjectKey, Arc<Object>)| Observation {
            key: key.clone(),
            object: Some(Arc::clone(object)),
        };
        engine.step(&known.iter().map(observe).collect::<Vec<_>>(), None);
        Observer {
            engine,
            handle,
            batches,
            clock: None,
            objects: known.into_iter().collect(),
            standings: BTreeMap::new(),
            verdicts: BTreeMap::new(),
            verdicts_seen: 0,
            gone: Vec::new(),
            first_batches: 0,
            progress: Progress::default(),
        }
    }
}

/// Running watches, and the state accumulated from their batches. `standings` has the current state of the fields that
/// mcdns writes, and `verdicts` the health status to write for each member.
pub(crate) struct Observer {
    pub(crate) handle: Handle,
    /// The engine that receives the batches.
    pub(crate) engine: Engine,
    /// The time passed to the engine. With `None`, the engine applies no delays.
    pub(crate) clock: Option<Timestamp>,
    pub(crate) batches: mpsc::Receiver<KubernetesBatch>,
    pub(crate) objects: SortedMap<ObjectKey, Arc<Object>>,
    pub(crate) standings: BTreeMap<StandingKey, Standing>,
    pub(crate) verdicts: BTreeMap<ClusterName, Verdict>,
    pub(crate) verdicts_seen: usize,
    /// Every object that was ever reported as gone.
    pub(crate) gone: Vec<ObjectKey>,
    pub(crate) first_batches: usize,
    /// The sync progress as of the last batch.
    pub(crate) progress: Progress,
}

impl Observer {
    /// Receives and applies the next batch.
    pub(crate) async fn next(&mut self) -> KubernetesBatch {
        let batch = tokio::time::timeout(TIMEOUT, self.batches.recv()).await;
        let batch = batch.expect("a batch in time").expect("the aggregator is running");
        let accepted =
            self.engine.step(Input::Objects(&batch.observations, Some(&batch.inventory)), self.clock).accepted;
        for observation in &accepted {
            if let Some(object) = &observation.object {
                self.objects.insert(observation.key.clone(), Arc::clone(object));
            } else {
                self.gone.push(observation.key.clone());
                self.objects.remove(&observation.key);
            }
        }
        for change in &batch.standings {
            match &change.standing {
                Some(standing) => self.standings.insert(change.key.clone(), standing.clone()),
                None => self.standings.remove(&change.key),
            };
        }
        self.verdicts_seen += batch.verdicts.len();
        for (name, verdict) in &batch.verdicts {
            match verdict {
                Some(verdict) => self.verdicts.insert(Arc::clone(name), verdict.clone()),
                None => self.verdicts.remove(name),
            };
        }
        self.first_batches += usize::from(batch.first);
        self.progress = batch.progress.clone();
        batch
    }

    /// Applies batches until the condition holds.
    pub(crate) async fn until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) {
        let wait = async {
            while !holds(self) {
                self.next().await;
            }
        };
        assert!(tokio::time::timeout(TIMEOUT, wait).await.is_ok(), "timed out waiting for: {what}");
    }

    /// Applies batches until a report meets the condition.
    pub(crate) async fn report(&mut self, what: &str, holds: impl Fn(&Report) -> bool) -> Arc<Report> {
        let mut reports = self.handle.reports();
        let wait = async {
            loop {
                let report = Arc::clone(&reports.borrow_and_update());
                if holds(&report) {
                    return report;
                }
                tokio::select! {
                    changed = reports.changed() => changed.expect("the aggregator is running"),
                    _ = self.next() => {}
                }
            }
        };
        let found = tokio::time::timeout(TIMEOUT, wait).await;
        assert!(found.is_ok(), "timed out waiting for: {what}");
        found.expect("it was found")
    }

    /// The addresses of a name.
    pub(crate) fn addresses(&self, name: &str) -> Vec<String> {
        let zones = self.engine.default_view().snapshot().zones().flat_map(Zone::expanded);
        let here = zones.filter(|(owner, _)| owner.to_string() == name).flat_map(|(_, rrsets)| rrsets);
        let mut addresses: Vec<String> = here
            .filter(|rrset| rrset.record_type == RecordType::A)
            .flat_map(|rrset| rrset.data().iter().map(|data| display_rdata(RecordType::A, data)).collect::<Vec<_>>())
            .collect();
        addresses.sort();
        addresses
    }

    /// Returns the parsed KubeFedCluster of a member.
    pub(crate) fn cluster(&self, name: &str) -> Option<&ClusterFact> {
        match &self.objects.get(&ObjectKey::host(ResourceKind::Cluster, SYSTEM, name))?.resource {
            Resource::Cluster(cluster) => Some(cluster),
            _ => None,
        }
    }

    /// Returns the health that the KubeFedCluster of a member reports.
    pub(crate) fn health(&self, name: &str) -> Option<Health> {
        Some(Evidence::of(self.cluster(name)?).health())
    }

    /// True if this object is known.
    pub(crate) fn has(&self, key: &ObjectKey) -> bool {
        self.objects.contains_key(key)
    }
}

/// A KubeFedCluster.
pub(crate) fn cluster(name: &str) -> Value {
    json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
        "metadata": {"name": name, "namespace": SYSTEM},
        "spec": {"apiEndpoint": format!("https://{name}.example:6443"), "secretRef": {"name": format!("{name}-token")}}})
}

/// A Service with a load balancer, as KubeFed writes it to a member.
pub(crate) fn service(name: &str, address: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Service",
        "metadata": {"name": name, "namespace": "shop", "labels": {"kubefed.io/managed": "true"}},
        "status": {"loadBalancer": {"ingress": [{"ip": address}]}}})
}
