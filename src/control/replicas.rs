//! Finds the replicas of mcdns in a cluster, and reaches their admin ports through its API server.

use std::{pin::pin, time::Duration};

use futures::future::{Either, select};
use k8s_openapi::api::{authentication::v1::SelfSubjectReview, core};
use kube::{Api, Client, api::PostParams, client::UpgradeConnectionError};
use mcdns_crds::resources::{LEASES, PODS, Resource};
use mcdns_model::{
    check::{HasHelp, Help, OneLine},
    collections::StableSort as _,
    help,
};
use serde::{Deserialize as _, de::DeserializeOwned};
use serde_json::Value;
use tokio::{io::DuplexStream, time::timeout};

use crate::{
    join::Failure,
    lease::Lease,
    objects::{List, view},
    pods::Pod,
};

/// Selects the Pods of the chart, whatever the release is called.
const SELECTOR: &str = "app.kubernetes.io/part-of=mcdns";
/// The name of the container port.
const PORT: &str = "admin";
/// Timeout of each request to the API server.
const TIMEOUT: Duration = Duration::from_secs(10);
const BUFFER: usize = 64 << 10;
const PROXY_HELP: &str = "networkPolicy.adminFrom must admit the API server, and admin.authenticate must not be `all`";

/// A running Pod of mcdns.
#[derive(Clone)]
pub struct Replica {
    client: Client,
    namespace: String,
    /// The name of the Pod.
    pub name: String,
    port: u16,
}

/// Why no replica can be reached.
#[derive(Debug, thiserror::Error)]
pub enum ReplicaError {
    /// The API server denies permission.
    #[error("cannot {action}: {cause}")]
    Api {
        /// The failed action.
        action: String,
        /// Why it failed.
        cause: String,
    },
    /// The request has failed for another reason.
    #[error("cannot {action}: {cause}")]
    Failed {
        /// The failed action.
        action: String,
        /// Why it failed.
        cause: String,
        /// What to do about this cause.
        helps: Vec<Help>,
    },
    /// No Pod matches.
    #[error("no running Pod has the label {SELECTOR} and a port named {PORT}")]
    NotFound,
}

impl HasHelp for ReplicaError {
    fn helps(&self) -> Vec<Help> {
        match self {
            Self::Api { .. } => vec![help!(
                "this needs list on pods, and get and create on pods/portforward, in the namespace of mcdns; to read \
                 only, the chart's viewer role is enough"
            )],
            Self::Failed { helps, .. } => {
                [helps.clone(), vec!["to ask a server directly, name it with --admin ADDR:PORT".into()]].concat()
            }
            Self::NotFound => {
                vec!["choose the host cluster with --context, or name a server with --admin ADDR:PORT".into()]
            }
        }
    }
}

/// Lists the replicas in the system namespace, or else in any: the holder of `lease` first, then those that are ready.
/// Pods that are being deleted come last, because after a rollout they still have the old settings.
pub async fn find(client: &Client, namespace: &str, lease: &str) -> Result<Vec<Replica>, ReplicaError> {
    let is_replica = |pod: &Pod| pod.is_running() && admin_port(pod).is_some();
    let mut pods = list_own(client, namespace, PODS, is_replica).await?;
    if pods.is_empty() {
        return Err(ReplicaError::NotFound);
    }
    // The Lease only decides the order, so ignore a failure to read it.
    let path = format!("{}/{lease}", LEASES.path(Some(namespace)));
    let lease: Lease = view(&get(client, "read the Lease", &path).await.unwrap_or_default());
    let leader = lease.spec.holder_identity.rsplit_once('_').map(|(pod, _)| pod);
    pods.stable_sort_by_key(|pod| (pod.is_being_deleted(), Some(pod.name()) != leader, !pod.is_ready()));
    Ok(pods.iter().filter_map(|pod| Replica::of(client, pod)).collect())
}

/// Lists the objects of mcdns in the first scope that has any: `namespace`, all namespaces, or the context's namespace.
pub(crate) async fn list_own<T: DeserializeOwned>(
    client: &Client,
    namespace: &str,
    resource: Resource,
    is_wanted: fn(&T) -> bool,
) -> Result<Vec<T>, ReplicaError> {
    let mut forbidden = None;
    let mut is_listed = false;
    for namespace in [Some(namespace), None, Some(client.default_namespace())] {
        let description =
            namespace.map_or_else(|| "other namespaces".to_owned(), |name| format!("namespace {}", OneLine(name)));
        let path = format!("{}?labelSelector={}", resource.path(namespace), SELECTOR.replace('=', "%3D"));
        match get(client, &format!("list the {} of mcdns in {description}", resource.plural), &path).await {
            Ok(list) => {
                let found: Vec<T> = items(&list).into_iter().filter(is_wanted).collect();
                if !found.is_empty() || namespace.is_none() {
                    return Ok(found);
                }
                is_listed = true;
            }
            Err(error @ ReplicaError::Api { .. }) => forbidden = forbidden.or(Some(error)),
            Err(error) => return Err(error),
        }
    }
    forbidden.filter(|_| !is_listed).map_or(Ok(Vec::new()), Err)
}

/// Reads a path of the API server; null if it does not exist.
pub(crate) async fn get(client: &Client, action: &str, path: &str) -> Result<Value, ReplicaError> {
    let read = async {
        match client.request(http::Request::get(path).body(Vec::new()).map_err(kube::Error::HttpError)?).await {
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(Value::Null),
            other => other,
        }
    };
    request(action.to_owned(), read).await
}

impl Replica {
    /// Returns `None` for a Pod without an admin port.
    pub(crate) fn of(client: &Client, pod: &Pod) -> Option<Self> {
        let namespace = pod.metadata.namespace.clone()?;
        let name = pod.metadata.name.clone()?;
        Some(Self { client: client.clone(), namespace, name, port: admin_port(pod)? })
    }

    /// Returns the client and the path at which the API server proxies the admin port; `None` if that is forbidden.
    pub async fn proxy(&self) -> Result<Option<(Client, String)>, ReplicaError> {
        let Self { client, namespace, name, port } = self;
        let action = format!("reach Pod {} through the API server", OneLine(name));
        // If the admin port uses TLS, it answers plain HTTP with 403, so try both schemes.
        for scheme in ["http", "https"] {
            let path = format!("/api/v1/namespaces/{namespace}/pods/{scheme}:{name}:{port}/proxy");
            match get(client, &action, &format!("{path}/api/v1/publishers")).await {
                Ok(_) => return Ok(Some((client.clone(), path))),
                Err(ReplicaError::Failed { action, cause, .. }) => {
                    return Err(ReplicaError::Failed { action, cause, helps: vec![PROXY_HELP.into()] });
                }
                Err(_) => {}
            }
        }
        Ok(None)
    }

    /// Asks the API server who the user of the kubeconfig is; `None` if it does not say.
    pub async fn user_name(&self) -> Option<String> {
        let reviews = Api::<SelfSubjectReview>::all(self.client.clone());
        let review = timeout(TIMEOUT, reviews.create(&PostParams::default(), &SelfSubjectReview::default())).await;
        review.ok()?.ok()?.status?.user_info?.username
    }

    /// Opens a connection to the admin port by port forwarding. The replica sees a loopback client.
    pub async fn connect(&self) -> Result<DuplexStream, ReplicaError> {
        let action = format!("forward a port of Pod {}", OneLine(&self.name));
        let pods = Api::<core::v1::Pod>::namespaced(self.client.clone(), &self.namespace);
        let mut forwarder = request(action.clone(), pods.portforward(&self.name, &[self.port])).await?;
        let channels = forwarder.take_stream(self.port).zip(forwarder.take_error(self.port));
        let (mut forwarded, error) =
            channels.ok_or(ReplicaError::Failed { action, cause: "no stream".to_owned(), helps: Vec::new() })?;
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

fn admin_port(pod: &Pod) -> Option<u16> {
    let mut ports = pod.spec.containers.iter().flat_map(|container| &container.ports);
    ports.find(|port| port.name == PORT).map(|port| port.container_port)
}

/// Returns the items of a list that was read with [`get`], without those that are malformed.
pub(crate) fn items<T: DeserializeOwned>(list: &Value) -> Vec<T> {
    let items = List::<Value>::deserialize(list).map_or_default(|list| list.items);
    items.iter().filter_map(|item| T::deserialize(item).ok()).collect()
}

async fn request<T>(action: String, request: impl Future<Output = kube::Result<T>>) -> Result<T, ReplicaError> {
    let failure = match timeout(TIMEOUT, request).await {
        Ok(Ok(result)) => return Ok(result),
        Ok(Err(error)) => Failure(error),
        Err(_) => Failure(kube::Error::Service(format!("no answer within {TIMEOUT:?}").into())),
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
        ReplicaError::Failed { action, cause, helps: failure.helps() }
    })
}
