//! Finds the replicas of mcdns in a cluster, and reaches their admin ports through its API server.

use std::{pin::pin, time::Duration};

use futures::future::{Either, select};
use k8s_openapi::api::{coordination::v1::Lease, core::v1::Pod};
use kube::{
    Api, Client,
    api::{ApiResource, DynamicObject, ListParams},
    client::UpgradeConnectionError,
};
use mcdns_model::check::OneLine;
use serde_json::Value;
use tokio::{io::DuplexStream, time::timeout};

use crate::join::Failure;

/// Selects the Pods of the chart, whatever the release is called.
const SELECTOR: &str = "app.kubernetes.io/part-of=mcdns";
/// The name of the container port.
const PORT: &str = "admin";
/// Time limit of each request to the API server.
const LIMIT: Duration = Duration::from_secs(10);
const BUFFER: usize = 64 << 10;

/// A running Pod of mcdns.
#[derive(Clone)]
pub struct Replica {
    pods: Api<Pod>,
    /// The name of the Pod.
    pub name: String,
    port: u16,
}

/// Why no replica can be reached.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReplicaError {
    /// The API server denies permission.
    #[error(
        "cannot {action}: {cause}\n  help: this needs list on pods, and get and create on pods/portforward, in the \
         namespace of mcdns"
    )]
    Api {
        /// What was tried.
        action: String,
        /// Why it failed.
        cause: String,
    },
    /// The request has failed for another reason.
    #[error("cannot {action}: {cause}{help}\n  help: to ask a server directly, name it with --admin ADDR:PORT")]
    #[non_exhaustive]
    Failed {
        /// What was tried.
        action: String,
        /// Why it failed.
        cause: String,
        /// A help line for this cause, or nothing.
        help: &'static str,
    },
    /// No Pod matches.
    #[error(
        "no running Pod has the label {SELECTOR} and a port named {PORT}\n  help: choose the host cluster with --context, \
         or name a server with --admin ADDR:PORT"
    )]
    NotFound,
}

/// Lists the replicas in the system namespace, or else in any: the holder of `lease` first, then those that are ready.
pub async fn find(client: &Client, namespace: &str, lease: &str) -> Result<Vec<Replica>, ReplicaError> {
    let params = ListParams::default().labels(SELECTOR);
    // The parser of the typed `Pod` is large, and slow to compile.
    let resource = ApiResource::erase::<Pod>(&());
    let namespaced =
        |resource: &ApiResource| Api::<DynamicObject>::namespaced_with(client.clone(), namespace, resource);
    let is_replica = |pod: &DynamicObject| pod.data["status"]["phase"] == "Running" && admin_port(pod).is_some();
    let mut pods = Vec::new();
    for (api, place) in [
        (namespaced(&resource), format!("namespace {}", OneLine(namespace))),
        (Api::all_with(client.clone(), &resource), "other namespaces".to_owned()),
    ] {
        pods = request(format!("list the Pods of mcdns in {place}"), api.list(&params)).await?.items;
        pods.retain(is_replica);
        if !pods.is_empty() {
            break;
        }
    }
    if pods.is_empty() {
        return Err(ReplicaError::NotFound);
    }
    // Any replica will do for a caller who may not read the Lease.
    let lease = timeout(LIMIT, namespaced(&ApiResource::erase::<Lease>(&())).get(lease)).await;
    let holder = lease
        .ok()
        .and_then(|lease| lease.ok()?.data["spec"]["holderIdentity"].as_str().map(str::to_owned))
        .unwrap_or_default();
    let leader = holder.rsplit_once('_').map(|(name, _)| name);
    pods.sort_by_key(|pod| {
        let mut conditions = items(&pod.data["status"]["conditions"]);
        (
            pod.metadata.name.as_deref() != leader,
            !conditions.any(|one| one["type"] == "Ready" && one["status"] == "True"),
        )
    });
    let replica = |pod: DynamicObject| {
        let port = admin_port(&pod)?;
        Some(Replica {
            pods: Api::namespaced(client.clone(), &pod.metadata.namespace?),
            name: pod.metadata.name?,
            port,
        })
    };
    Ok(pods.into_iter().filter_map(replica).collect())
}

impl Replica {
    /// Opens one connection to the admin port. It arrives there from loopback.
    pub async fn connect(&self) -> Result<DuplexStream, ReplicaError> {
        let action = format!("forward a port of Pod {}", OneLine(&self.name));
        let mut forwarder = request(action.clone(), self.pods.portforward(&self.name, &[self.port])).await?;
        let channels = forwarder.take_stream(self.port).zip(forwarder.take_error(self.port));
        let (mut forwarded, error) =
            channels.ok_or(ReplicaError::Failed { action, cause: "no stream".to_owned(), help: "" })?;
        let (near, mut far) = tokio::io::duplex(BUFFER);
        let pod = self.name.clone();
        // The kubelet reports a refused connection on a channel of its own, and leaves the stream open.
        tokio::spawn(async move {
            let copy = pin!(tokio::io::copy_bidirectional(&mut far, &mut forwarded));
            match select(copy, pin!(error)).await {
                Either::Right((Some(error), _)) => tracing::warn!(pod, error, "the port forward has failed"),
                Either::Right((None, copy)) => drop(copy.await),
                Either::Left(_) => {}
            }
            forwarder.abort();
        });
        Ok(near)
    }
}

fn admin_port(pod: &DynamicObject) -> Option<u16> {
    let mut ports = items(&pod.data["spec"]["containers"]).flat_map(|container| items(&container["ports"]));
    ports.find(|port| port["name"] == PORT)?["containerPort"].as_u64()?.try_into().ok()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

async fn request<T>(action: String, request: impl Future<Output = kube::Result<T>>) -> Result<T, ReplicaError> {
    let failure = match timeout(LIMIT, request).await {
        Ok(Ok(result)) => return Ok(result),
        Ok(Err(error)) => Failure(error),
        Err(_) => Failure(kube::Error::Service(format!("no answer within {LIMIT:?}").into())),
    };
    let is_forbidden = match &failure.0 {
        kube::Error::Api(status) => status.code == 403,
        kube::Error::UpgradeConnection(UpgradeConnectionError::ProtocolSwitch(status)) => status.as_u16() == 403,
        _ => false,
    };
    let cause = OneLine(&failure.to_string()).to_string();
    Err(if is_forbidden {
        ReplicaError::Api { action, cause }
    } else {
        ReplicaError::Failed { action, cause, help: failure.help() }
    })
}
