//! Reads one Service, Ingress or route on demand, whether or not a watch selects it. The admin API uses this to explain
//! why an object has no DNS name.

use std::{path::PathBuf, sync::Arc, time::Duration};

use kube::Client;
use mcdns_model::{
    ClusterName, WorkloadRef,
    collections::CollectBTree as _,
    discovery::{DiscoveryOptions, SourceKind},
};
use serde_json::Value;

use crate::{
    directory::{file, walk},
    kubernetes::{
        Handle,
        error::ApiError,
        request::{self, ResponseFormat},
        resource::escape,
    },
    objects::{self, ResourceType, discovery_resources},
};

const TIME_LIMIT: Duration = Duration::from_secs(3);
const SIZE_LIMIT: u64 = 4 << 20;

/// An object, `None` if it does not exist, or why that is unknown.
type Found = Result<Option<Value>, String>;

/// Where the objects of members can be read.
#[derive(Clone, Default)]
pub struct MemberObjects {
    /// The federation directory.
    pub directory: Option<PathBuf>,
    /// The watches, whose clients are used.
    pub kubernetes: Option<Arc<Handle>>,
}

impl MemberObjects {
    /// Reads an object in one member.
    pub async fn get(&self, cluster: &ClusterName, workload: &WorkloadRef) -> Found {
        if let Some(client) = self.kubernetes.as_ref().and_then(|handle| handle.member_client(cluster)) {
            return get_object(client, workload.clone()).await;
        }
        let (member_path, workload) = (format!("members/{cluster}"), workload.clone());
        let root = self
            .directory
            .clone()
            .filter(|root| root.join(&member_path).is_dir())
            .ok_or("the cluster is not read directly")?;
        let search = move || {
            let found = walk::walk(&root, &member_path);
            let mut result =
                found.inaccessible.keys().next().map_or(Ok(None), |path| Err(format!("{path} cannot be read")));
            let versions: Vec<_> = resource_type(&workload).iter().flat_map(|one| one.api_versions).collect();
            for path in found.files.keys() {
                let name = &workload.name;
                let Some(all) =
                    file::read(&root.join(path)).ok().and_then(|bytes| objects::raw_objects(&bytes, &name.name))
                else {
                    result = Err(format!("{path} cannot be read"));
                    continue;
                };
                let is_wanted = |one: &Value| {
                    one["kind"] == workload.kind.as_str()
                        && versions.iter().any(|version| one["apiVersion"] == **version)
                        && one["metadata"]["name"] == *name.name
                        && one["metadata"]["namespace"].as_str().unwrap_or("default") == &*name.namespace
                };
                if let Some(object) = all.into_iter().find(is_wanted) {
                    return Ok(Some(object));
                }
            }
            result
        };
        tokio::task::spawn_blocking(search).await.map_err(|error| error.to_string())?
    }
}

/// Reads an object from an API server, trying each API version of its kind in turn.
pub async fn get_object(client: Client, workload: WorkloadRef) -> Found {
    let resource = resource_type(&workload).ok_or("mcdns does not read this kind")?;
    let paths: Vec<_> = resource.paths(Some(&escape(&workload.name.namespace))).collect();
    for (index, collection) in paths.into_iter().enumerate() {
        let path = format!("{collection}/{}", escape(&workload.name.name));
        match request::get_body(&client, &path, ResponseFormat::Objects, TIME_LIMIT, SIZE_LIMIT).await {
            Ok(text) => return serde_json::from_slice(&text).map_err(|error| error.to_string()),
            Err(ApiError::NotFound) => {}
            // An older API version may be in an API group that the RBAC roles do not cover, so its 403 is treated like
            // a 404.
            Err(ApiError::Forbidden(_)) if index > 0 => {}
            Err(failure) => return Err(failure.message()),
        }
    }
    Ok(None)
}

fn resource_type(workload: &WorkloadRef) -> Option<&'static ResourceType> {
    let options =
        DiscoveryOptions { sources: SourceKind::ROUTES.iter().copied().collect_btree(), ..DiscoveryOptions::default() };
    discovery_resources(&options)
        .into_iter()
        .map(|one| one.resource)
        .find(|one| one.kind_name() == workload.kind.as_str())
}
