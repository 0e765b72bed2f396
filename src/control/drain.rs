//! Creates, reads and deletes Drains in the host, for commands. The leader executes them.

use std::time::Duration;

use kube::Client;
use mcdns_crds::{Condition, Metadata, policy::LastValid, resources::DRAINS};
use mcdns_model::{
    check::{HasHelp, Help, OneLine, causes},
    traffic::{Drain, DrainStatus},
};
use serde_json::json;

use crate::{
    ApiError,
    host::{ApiPath, Host, parse},
    installation::apply_crds_help,
    objects::{Conditions, List, Object, view},
    traffic::wire,
};

/// Timeout of one request.
const TIMEOUT: Duration = Duration::from_secs(15);
/// Attempts at a change that conflicts with the leader's writes of the status.
const ATTEMPTS: u32 = 5;

/// A Drain as stored in the host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredDrain {
    /// The name of the object.
    pub name: String,
    /// The spec in force, or why there is none. After a refused edit, that is the last valid one.
    pub spec: Result<Drain, String>,
    /// Its *schedule*, the phase and times in its status; `None` until the leader has started it.
    pub status: Option<DrainStatus>,
    /// Whether the schedule follows from the current spec.
    pub is_current: bool,
    /// Its conditions, which may be about an earlier spec.
    pub conditions: Vec<Condition>,
    /// The GitOps tool that applies it.
    pub synced_by: Option<&'static str>,
    generation: Option<i64>,
    is_refused: bool,
}

/// Why a request about Drains failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot {action} in the host cluster: {}", causes(.error))]
pub struct DrainError {
    action: String,
    error: ApiError,
}

/// Returns all Drains of a namespace.
pub async fn list(host: &Client, namespace: &str) -> Result<Vec<StoredDrain>, DrainError> {
    let list = Host::new(host.clone()).read(ApiPath::object(DRAINS, namespace, ""), TIMEOUT).await;
    let drains = list.map(|list: List<Object>| list.items.iter().map(StoredDrain::of).collect());
    drains.map_err(|error| DrainError { action: format!("list the Drains of {}", OneLine(namespace)), error })
}

/// Returns a Drain; `None` if there is none of this name.
pub async fn get(host: &Client, namespace: &str, name: &str) -> Result<Option<StoredDrain>, DrainError> {
    let api_path = ApiPath::object(DRAINS, namespace, name);
    let object =
        find(&Host::new(host.clone()), api_path).await.map_err(|error| DrainError::new("read", api_path, error))?;
    Ok(object.as_ref().map(StoredDrain::of))
}

/// Creates a Drain, or replaces its spec and keeps its schedule. Returns the result.
pub async fn apply(host: &Client, namespace: &str, name: &str, drain: &Drain) -> Result<StoredDrain, DrainError> {
    let (host, api_path) = (&Host::new(host.clone()), ApiPath::object(DRAINS, namespace, name));
    let spec = &wire::drain_spec(drain);
    let attempt = || async move {
        if let Some(mut object) = find(host, api_path).await? {
            object.spec = spec.clone();
            return parse(host.replace(api_path, &json!(object), TIMEOUT).await?);
        }
        let metadata = Metadata::named(namespace, name);
        let object = json!({"apiVersion": DRAINS.api_version, "kind": DRAINS.kind, "metadata": metadata, "spec": spec});
        parse(host.create(api_path, &object, TIMEOUT).await?)
    };
    let object = retry_conflicts(attempt).await.map_err(|error| DrainError::new("write", api_path, error))?;
    Ok(StoredDrain::of(&object))
}

/// Deletes a Drain, which returns traffic to the cluster. Returns false if it did not exist.
pub async fn delete(host: &Client, namespace: &str, name: &str) -> Result<bool, DrainError> {
    let (host, api_path) = (&Host::new(host.clone()), ApiPath::object(DRAINS, namespace, name));
    let attempt = || async move {
        let Some(object) = find(host, api_path).await? else { return Ok(false) };
        match host.delete(api_path, object.uid(), object.resource_version(), TIMEOUT).await {
            Err(ApiError::NotFound) => Ok(false),
            deleted => deleted.map(|_| true),
        }
    };
    retry_conflicts(attempt).await.map_err(|error| DrainError::new("delete", api_path, error))
}

async fn find(host: &Host, api_path: ApiPath<'_>) -> Result<Option<Object>, ApiError> {
    match host.read::<Object>(api_path, TIMEOUT).await {
        Ok(object) if object.metadata.name.is_some() => Ok(Some(object)),
        Ok(_) => Err(ApiError::Garbage { message: "an object without metadata".to_owned() }),
        Err(ApiError::NotFound) => Ok(None),
        Err(error) => Err(error),
    }
}

pub(crate) async fn retry_conflicts<T, F: Future<Output = Result<T, ApiError>>>(
    attempt: impl Fn() -> F,
) -> Result<T, ApiError> {
    for _ in 1..ATTEMPTS {
        match attempt().await {
            Err(ApiError::Conflict { .. }) => {}
            result => return result,
        }
    }
    attempt().await
}

impl StoredDrain {
    fn of(object: &Object) -> Self {
        let generation = object.metadata.generation;
        let status = wire::stored_schedule(&object.status);
        let last_valid = LastValid::in_force(&object.status, generation);
        let spec = last_valid.as_ref().map_or(&object.spec, |(version, _)| &version.spec);
        Self {
            name: object.name().to_owned(),
            spec: wire::stored_drain_spec(spec),
            is_refused: last_valid.is_some(),
            is_current: status.as_ref().is_some_and(|status| Some(status.observed_generation) == generation),
            status,
            conditions: view::<Conditions>(&object.status).conditions,
            synced_by: gitops_tool(object),
            generation,
        }
    }

    /// Returns the condition of this type, unless it is about an earlier spec.
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        // A condition that reports an invalid spec has no `observedGeneration`. Such a condition is current for as long
        // as the spec is invalid.
        let is_current = |one: &&Condition| {
            one.observed_generation
                .map_or(self.is_refused || self.spec.is_err(), |generation| Some(generation) == self.generation)
        };
        self.conditions.iter().find(|one| one.kind == kind).filter(is_current)
    }
}

/// Returns the GitOps tool among the field managers of an object.
fn gitops_tool(object: &Object) -> Option<&'static str> {
    object.metadata.managed_fields.iter().flatten().find_map(|entry| match entry.manager.as_deref()? {
        "argocd-controller" => Some("Argo CD"),
        "kustomize-controller" | "helm-controller" => Some("Flux"),
        _ => None,
    })
}

impl DrainError {
    fn new(verb: &str, api_path: ApiPath<'_>, error: ApiError) -> Self {
        Self { action: format!("{verb} Drain {}/{}", OneLine(api_path.namespace), OneLine(api_path.name)), error }
    }

    /// Whether the host lacks the CRD.
    pub fn is_not_installed(&self) -> bool {
        matches!(self.error, ApiError::KindMissing { .. })
    }

    /// Whether the same request may succeed later without anybody's action.
    pub fn is_transient(&self) -> bool {
        use ApiError::{Conflict, Server, Throttled, TimedOut, Unreachable};
        matches!(self.error, Conflict { .. } | Server { .. } | Throttled { .. } | TimedOut { .. } | Unreachable(_))
    }
}

impl HasHelp for DrainError {
    fn helps(&self) -> Vec<Help> {
        let help = match self.error {
            ApiError::KindMissing { .. } => apply_crds_help(),
            ApiError::Forbidden { .. } => {
                "managing drains needs get, list, create, update and delete on drains.mcdns.io in the system namespace"
                    .into()
            }
            ApiError::NotFound => "name the namespace that mcdns is installed in with --kubefed-namespace".into(),
            _ => return Vec::new(),
        };
        vec![help]
    }
}
