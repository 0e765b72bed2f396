//! Lists the clusters that are registered in Karmada, Argo CD or Flomesh (the *inventories*) once, for CLI commands.

use std::{sync::Arc, time::Duration};

use kube::Client;
use mcdns_model::{
    Inventories, Object, ObjectKey, ObjectRef, Observation, Resource, ResourceKind,
    check::{Finding, Reason},
    collections::StableSort as _,
    discovery::DiscoveryOptions,
};

use super::{
    error::ApiError,
    request::{self, ResponseFormat},
    resource::{self, Subscription, escape},
    wire,
};
use crate::objects::{ResourceType, api_object::read_listed, discovery_resources};

/// Time limit for a list.
const LIST_TIMEOUT: Duration = Duration::from_secs(10);
/// Largest list, in octets.
const MAX_LIST: u64 = 128 << 20;

/// Lists the clusters that are registered in Karmada, Argo CD or Flomesh, where enabled, and adds them to
/// `observations`. Each cluster is marked as read. A failed list gives a finding.
pub(super) async fn add_inventories(
    host: &Client,
    karmada: &Client,
    options: &DiscoveryOptions,
    observations: &mut Vec<Observation>,
) -> Vec<Finding> {
    let namespace = &options.inventories.system_namespace;
    let is_inventory = |row: &ResourceType| row.resource_kind.inventory().is_some();
    let mut resources = resource::of_discovery(&discovery_resources(options), namespace, is_inventory);
    if resources.is_empty() {
        return Vec::new();
    }
    resource::limit_argocd(&mut resources, options.inventories.argocd_namespace.as_deref());
    let mut findings = Vec::new();
    for subscription in &resources {
        let row = subscription.0;
        if let Err(failure) =
            list(if row.is_in_karmada() { karmada } else { host }, subscription, observations, &mut findings).await
        {
            let finding =
                Finding::new(Reason::InventoryUnreadable, format!("{}; its clusters are left out", failure.message()));
            let subject = if row.is_in_karmada() { ObjectRef::KarmadaResource } else { ObjectRef::HostResource };
            findings.push(finding.with_subject(subject(row.resource_name().into())));
        }
    }
    let mut inventories = Inventories::new(namespace);
    observations.stable_sort_by(|one, other| one.key.cmp(&other.key));
    *observations = inventories.merge(std::mem::take(observations));
    let clusters = observations.iter().filter(|one| one.key.kind == ResourceKind::Cluster);
    let members: Vec<_> = clusters.map(|one| ObjectKey::observed_member(&one.key.name)).collect();
    let observed = Some(Arc::new(Object::new(Resource::Member)));
    observations.extend(members.into_iter().map(|key| Observation { key, object: observed.clone() }));
    findings.extend_from_slice(inventories.findings());
    findings
}

/// Lists a resource in the first version that the server has.
async fn list(
    client: &Client,
    (row, resource): &Subscription,
    observations: &mut Vec<Observation>,
    findings: &mut Vec<Finding>,
) -> Result<(), ApiError> {
    for path in &resource.paths {
        let path = format!("{path}?labelSelector={}", escape(&resource.labels));
        let text = match request::get_body(client, &path, ResponseFormat::Objects, LIST_TIMEOUT, MAX_LIST).await {
            Err(ApiError::NotFound) => continue,
            text => text?,
        };
        for item in wire::page(&text)?.items {
            let (objects, problems) = read_listed(item, row).map_err(ApiError::Malformed)?;
            observations.extend(objects);
            findings.extend(problems);
        }
        return Ok(());
    }
    Err(ApiError::NotFound)
}
