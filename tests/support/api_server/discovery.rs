//! The discovery endpoints (`/api`, `/apis`) of the fake Kubernetes API server, derived from the resources it serves.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::store::{Resource, Store};

const CLUSTER_SCOPED: [&str; 4] = ["Namespace", "Node", "ClusterRole", "ClusterRoleBinding"];

pub(super) fn document(store: &Store, path: &str) -> Option<Value> {
    let resources = store.collections.values().map(|collection| &collection.resource);
    match path {
        "/api" => Some(json!({"versions": ["v1"], "serverAddressByClientCIDRs": []})),
        "/apis" => {
            let mut groups = BTreeMap::<_, Vec<_>>::new();
            let versions: BTreeSet<_> = resources.filter_map(|one| one.api_version.split_once('/')).collect();
            for (group, version) in versions {
                let entry = json!({"groupVersion": format!("{group}/{version}"), "version": version});
                groups.entry(group).or_default().push(entry);
            }
            let groups = groups.iter().map(|(name, versions)| json!({"name": name, "versions": versions}));
            Some(json!({"groups": groups.collect::<Value>()}))
        }
        _ => {
            let mut served = resources.filter(|one| one.prefix() == path).peekable();
            let version = served.peek()?.api_version;
            Some(json!({"groupVersion": version, "resources": served.map(describe).collect::<Value>()}))
        }
    }
}

fn describe(Resource { kind, plural, .. }: &Resource) -> Value {
    let namespaced = !CLUSTER_SCOPED.contains(kind);
    json!({"name": plural, "singularName": "", "namespaced": namespaced, "kind": kind, "verbs": ["list"]})
}
