//! Stores and executes *orders*: requests to cordon or uncordon a cluster, or to end a drain, at a linked site.
//!
//! An order is stored as an annotation of the requesting site's own Site object, and reaches the other sites in the
//! report that this site sends them. The leader of the site that has the KubeFedCluster or the Drain then changes that
//! object.

use std::{collections::BTreeMap, time::Duration};

use kube::Client;
use mcdns_crds::{
    resources::{CLUSTERS, DRAINS, Resource, SITES},
    site::{Role, SiteSpec},
};
use mcdns_engine::CORDON_ANNOTATION;
use mcdns_model::{
    check::{HasHelp, OneLine, causes},
    collections::CollectBTree as _,
    site::operations::Order,
};
use mcdns_runtime::{Commit, RuntimeHandle, SourceId, State, Subscriber};
use mcdns_sites::operations::Task;
use serde::Serialize;
use serde_json::json;
use tokio::{sync::watch, task::JoinSet, time::sleep};

use crate::{
    ApiError,
    cordon::NO_REASON,
    host::{ApiPath, Host},
    named::Problem,
    objects::{List, Object},
};

/// Timeout of one request.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The pause before tasks that are still due are repeated.
const RETRY: Duration = Duration::from_secs(2);

/// The system namespace of a host, where orders are written.
#[derive(Clone)]
pub struct OrderStore {
    host: Host,
    namespace: String,
}

/// Whether a host is a linked site.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Linkage {
    /// The caller may not list the Site objects.
    Unknown,
    /// The host has no Site object for itself.
    Unlinked,
    /// The host is an agent site, which only reports its clusters.
    Agent,
    /// The host is the server site (one that is not an agent) with this name.
    Server(String),
}

/// Why a request about orders failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot {action} in the host cluster: {}", causes(.error))]
pub struct OrderError {
    action: String,
    error: ApiError,
}

impl HasHelp for OrderError {}

/// The subscriber that carries out orders while this replica leads.
#[derive(Debug)]
pub struct Executor {
    tasks: watch::Sender<Vec<Task>>,
    _worker: JoinSet<()>,
}

impl OrderStore {
    /// `namespace` is the system namespace.
    pub fn new(client: &Client, namespace: &str) -> Self {
        Self { host: Host::new(client.clone()), namespace: namespace.to_owned() }
    }

    /// Determines the host's role from its Sites. The Sites of other servers have a `secretRef`, so a server's Site
    /// without one is the host's own. If only agents lack one, the host is an agent.
    pub async fn linkage(&self) -> Result<Linkage, OrderError> {
        let list = self.host.read::<List<Object<SiteSpec>>>(ApiPath::object(SITES, &self.namespace, ""), TIMEOUT).await;
        let sites = match list {
            Ok(list) => list.items,
            Err(ApiError::NotFound | ApiError::KindMissing { .. }) => Vec::new(),
            // A 403 that does not come from RBAC, such as a proxy's, is classified as `Invalid`.
            Err(ApiError::Forbidden { .. } | ApiError::Invalid { .. }) => return Ok(Linkage::Unknown),
            Err(error) => return Err(OrderError { action: "list the Sites".to_owned(), error }),
        };
        let own = sites.iter().filter(|site| site.spec.secret_ref.is_none());
        Ok(match own.min_by_key(|site| site.spec.role == Role::Agent) {
            None => Linkage::Unlinked,
            Some(site) if site.spec.role == Role::Agent => Linkage::Agent,
            Some(site) => Linkage::Server(site.name().to_owned()),
        })
    }

    /// Adds orders to the host's own Site.
    pub async fn submit(&self, site: &str, orders: &[Order]) -> Result<(), OrderError> {
        let annotations: BTreeMap<_, _> = orders.iter().map(Order::annotation).collect_btree();
        if annotations.is_empty() {
            return Ok(());
        }
        self.annotate(SITES, site, annotations).await
    }

    /// Deletes a Drain, unless it has been replaced.
    pub async fn delete_drain(&self, name: &str, uid: &str) -> Result<(), OrderError> {
        let api_path = ApiPath::object(DRAINS, &self.namespace, name);
        let attempt = || async move {
            let object: Object = self.host.read(api_path, TIMEOUT).await?;
            if object.uid() == uid {
                self.host.delete(api_path, uid, object.resource_version(), TIMEOUT).await?;
            }
            Ok(())
        };
        match crate::drain::retry_conflicts(attempt).await {
            Ok(()) | Err(ApiError::NotFound) => Ok(()),
            Err(error) => Err(OrderError { action: format!("delete Drain {}", OneLine(name)), error }),
        }
    }

    async fn annotate(&self, resource: Resource, name: &str, annotations: impl Serialize) -> Result<(), OrderError> {
        let patch = json!({"metadata": {"annotations": annotations}});
        let patched = self.host.merge(ApiPath::object(resource, &self.namespace, name), &patch, TIMEOUT).await;
        let action = format!("patch {}.{}/{}", resource.plural, resource.group, OneLine(name));
        patched.map(drop).map_err(|error| OrderError { action, error })
    }

    async fn execute(&self, task: &Task) -> Result<(), OrderError> {
        match task {
            Task::Annotate(cluster, reason) => {
                let value = reason.as_deref().map(|reason| if reason.is_empty() { NO_REASON } else { reason });
                self.annotate(CLUSTERS, cluster, json!({CORDON_ANNOTATION: value})).await
            }
            Task::DeleteDrain(name, uid) => self.delete_drain(name, uid).await,
            Task::ClearOrder(site, key) => self.annotate(SITES, site, json!({key: null})).await,
        }
    }
}

impl Executor {
    /// Starts an executor, which is idle until there is an order.
    pub fn start(store: OrderStore, runtime: RuntimeHandle) -> Self {
        let ((tasks, mut due), mut worker) = (watch::channel(Vec::<Task>::new()), JoinSet::new());
        worker.spawn(async move {
            let mut problem = Problem::new(SourceId("orders"));
            loop {
                let (tasks, mut failure) = (due.borrow_and_update().clone(), None);
                for task in &tasks {
                    if due.borrow().contains(task) {
                        failure = store.execute(task).await.err().or(failure);
                    }
                }
                problem.set(&runtime, failure.map(|error| format!("{error}; the order is in force meanwhile")));
                tokio::select! {
                    changed = due.changed() => if changed.is_err() { return },
                    () = sleep(RETRY), if !tasks.is_empty() => {}
                }
            }
        });
        Self { tasks, _worker: worker }
    }
}

impl Subscriber for Executor {
    fn commit(&mut self, _: &Commit, state: &State) {
        let due = if state.is_paused() { &[] } else { state.sites().operations.tasks() };
        if *self.tasks.borrow() != due {
            self.tasks.send_replace(due.to_vec());
        }
    }
}
