//! Refuses to join a cluster that is already a member under another name.
//!
//! Both members would supply the same addresses, so a cordon or a drain of one would withdraw nothing.

use kube::{
    Api, ResourceExt,
    api::{DynamicObject, ListParams},
};
use mcdns_crds::resources::CLUSTER_ROLES;

use super::{
    Clients, ControlError, JoinRequest, Place,
    objects::{self, HOST_ANNOTATION, MEMBER_ANNOTATION, cluster_wide},
};
use crate::{cordon, objects::Connection};

/// Fails if an existing KubeFedCluster refers to the joining cluster. `host` is the UID of the host's `kube-system`.
pub(super) async fn refuse_duplicate(clients: &Clients, request: &JoinRequest, host: &str) -> Result<(), ControlError> {
    let clusters = list(cordon::clusters(&clients.host, &request.namespace), &ListParams::default()).await;
    let clusters = clusters.map_err(ControlError::api("list the KubeFedClusters", Place::Host))?;
    if clusters.is_empty() {
        return Ok(());
    }
    let is_host = objects::identity(&clients.member, Place::Member).await? == host;
    // A cluster can have several URLs, so also look in it for a `ClusterRole` that an earlier join created.

    let managed = ListParams::default().labels("app.kubernetes.io/managed-by=mcdns");
    let roles = list(cluster_wide(&clients.member, CLUSTER_ROLES), &managed).await;
    let mut roles = roles.map_err(ControlError::api("list the ClusterRoles", Place::Member))?;
    roles.retain(|role| has_annotation(role, HOST_ANNOTATION, host));
    let is_duplicate = |cluster: &&DynamicObject| {
        let connection = Connection::of(cluster);
        is_host && has_annotation(cluster, "mcdns.io/in-cluster", "true")
            || roles.iter().any(|role| has_annotation(role, MEMBER_ANNOTATION, &cluster.name_any()))
            || connection.api_endpoint == request.endpoint.url && connection.proxy_url == request.endpoint.proxy
    };
    let Some(duplicate) = clusters.iter().find(is_duplicate) else { return Ok(()) };
    Err(ControlError::Exists {
        object: format!("a member for this cluster, KubeFedCluster {}/{},", request.namespace, duplicate.name_any()),
        place: Place::Host,
        ours: true,
        help: "check --cluster-context; to rename the member, join with --error-on-existing=false and then unjoin the \
               old name",
    })
}

async fn list(api: Api<DynamicObject>, params: &ListParams) -> kube::Result<Vec<DynamicObject>> {
    match api.list(params).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(Vec::new()),
        other => other.map(|list| list.items),
    }
}

fn has_annotation(object: &DynamicObject, key: &str, value: &str) -> bool {
    object.annotations().get(key).is_some_and(|found| found == value)
}
