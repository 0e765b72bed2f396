//! Delegates authentication and authorization for the admin API to the host cluster. Also writes the cordons and Drains
//! that callers request.

use std::time::Duration;

use kube::Client;
use mcdns_crds::resources::{
    ACCESS_REVIEWS, CLUSTERS, DOMAINS, DRAINS, OWN_ACCESS_REVIEWS, Resource, SECRETS, SERVICE_RECORDS, TOKEN_REVIEWS,
};
use mcdns_model::{
    site::operations::{Order, Subject},
    traffic::Drain,
};
use serde_json::{Value, json};

use crate::{
    ApiError, cordon,
    drain::{self, DrainError, StoredDrain},
    host::{ApiPath, Host, parse},
    join::ControlError,
    objects::{Object, ReviewStatus, User},
    orders::OrderStore,
};

/// Timeout of one TokenReview or SubjectAccessReview.
const TIMEOUT: Duration = Duration::from_secs(4);

/// The host cluster, used with the credentials of this replica on behalf of a caller.
#[derive(Clone)]
pub struct Delegate {
    client: Client,
    namespace: String,
    /// False with the setting `hostOnly`, where the replica only reads.
    pub may_write: bool,
}

/// What a caller wants to do. Each needs the rights that the same change with kubectl needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Permission {
    /// Read anything.
    Read,
    /// Cordon or uncordon this cluster.
    Cordon(String),
    /// Start or change a drain.
    Drain,
    /// Remove a drain.
    Undrain,
    /// Release a held mass deletion, or apply a publisher's plan.
    Release,
    /// Roll over the DNSSEC keys in this Secret.
    Rollover(String),
}

/// The host's verdict on a caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Review {
    /// The token is invalid or expired.
    Unauthenticated,
    /// The user lacks a right.
    Denied {
        /// The user's name.
        user: String,
        /// The right, such as `patch domains.multiclusterdns.kubefed.io in namespace fed`.
        right: String,
    },
    /// This user has the permission.
    Allowed(String),
}

impl Delegate {
    /// `namespace` is the system namespace.
    pub fn new(client: Client, namespace: String, may_write: bool) -> Self {
        Self { client, namespace, may_write }
    }

    /// Authenticates a token by TokenReview, and authorizes its user by SubjectAccessReview.
    pub async fn review(&self, token: &str, permission: &Permission) -> Result<Review, ApiError> {
        let status = self.create(TOKEN_REVIEWS, json!({"token": token})).await?;
        let User { username, uid, groups, extra } = status.user;
        let Some(name) = username.filter(|_| status.authenticated) else {
            return Ok(Review::Unauthenticated);
        };
        let system = &*self.namespace;
        let (verbs, Resource { group, plural, .. }, namespace, object): (&[&str], _, _, _) = match permission {
            Permission::Read => (&["list"], SERVICE_RECORDS, "", ""),
            Permission::Cordon(cluster) => (&["patch"], CLUSTERS, system, &**cluster),
            Permission::Drain => (&["create", "update"], DRAINS, system, ""),
            Permission::Undrain => (&["delete"], DRAINS, system, ""),
            Permission::Release => (&["patch"], DOMAINS, system, ""),
            Permission::Rollover(secret) => (&["update"], SECRETS, system, &**secret),
        };
        for verb in verbs {
            let spec = json!({
                "user": name, "uid": uid, "groups": groups, "extra": extra,
                "resourceAttributes":
                    {"verb": verb, "group": group, "resource": plural, "namespace": namespace, "name": object},
            });
            if !self.create(ACCESS_REVIEWS, spec).await?.allowed {
                let scope =
                    if namespace.is_empty() { "all namespaces".to_owned() } else { format!("namespace {system}") };
                let resource = format!("{plural}.{group}");
                let right = format!("{verb} {} in {scope}", resource.trim_end_matches('.'));
                return Ok(Review::Denied { user: name, right });
            }
        }
        Ok(Review::Allowed(name))
    }

    /// Sets the cordon annotation with a reason, which may be empty, or removes it.
    pub async fn cordon(&self, cluster: &str, reason: Option<&str>) -> Result<(), ControlError> {
        cordon::set(&self.client, &self.namespace, cluster, reason).await.map(drop)
    }

    /// Creates or changes a Drain.
    pub async fn drain(&self, name: &str, spec: &Drain) -> Result<StoredDrain, DrainError> {
        drain::apply(&self.client, &self.namespace, name, spec).await
    }

    /// Lists the Drains directly from the API server, because the replica's watch may lag.
    pub async fn drains(&self) -> Result<Vec<StoredDrain>, DrainError> {
        drain::list(&self.client, &self.namespace).await
    }

    /// Deletes a Drain.
    pub async fn undrain(&self, name: &str) -> Result<(), DrainError> {
        drain::delete(&self.client, &self.namespace, name).await.map(drop)
    }

    /// Returns the store for *orders*: requests to cordon a cluster, or to end a drain, at a linked site.
    pub fn orders(&self) -> OrderStore {
        OrderStore::new(&self.client, &self.namespace)
    }

    /// Fails unless this replica has the RBAC permissions to perform the ordered actions in its own host.
    ///
    /// The chart value `admin.hostActions: false` withholds these permissions. Writing an order does not need them, so
    /// without this check a caller could bypass that value.
    pub async fn check_orders(&self, orders: &[Order]) -> Result<(), ApiError> {
        for (is_cordon, verb, Resource { group, plural, .. }) in [(true, "patch", CLUSTERS), (false, "delete", DRAINS)]
        {
            let attributes = json!({"verb": verb, "group": group, "resource": plural, "namespace": self.namespace});
            let spec = json!({"resourceAttributes": attributes});
            if orders.iter().any(|order| matches!(order.subject, Subject::Cordon(_)) == is_cordon)
                && !self.create(OWN_ACCESS_REVIEWS, spec).await?.allowed
            {
                let rule = format!("{{apiGroups: [{group}], resources: [{plural}], verbs: [{verb}]}}");
                return Err(ApiError::Forbidden { rule, namespace: self.namespace.clone() });
            }
        }
        Ok(())
    }

    /// Creates a TokenReview or an access review, and returns its status.
    async fn create(&self, resource: Resource, spec: Value) -> Result<ReviewStatus, ApiError> {
        let review = json!({"apiVersion": resource.api_version, "kind": resource.kind, "spec": spec});
        let created =
            Host::new(self.client.clone()).create(ApiPath::object(resource, "", ""), &review, TIMEOUT).await?;
        Ok(parse::<Object<Value, ReviewStatus>>(created)?.status)
    }
}
