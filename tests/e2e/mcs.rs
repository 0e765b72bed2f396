//! Objects of the MCS API, and the settings with which CoreDNS serves them.

use std::{fs, net::SocketAddr, path::Path};

use serde_json::{Value, json};

use crate::{
    Api,
    api::{Kind, kinds},
    wait_for,
};

const GROUP: &str = "multicluster.x-k8s.io";
/// The version that objects are written in, because every test installs it.
const VERSION: &str = "apis/multicluster.x-k8s.io/v1alpha1";
/// `ServiceExport`.
pub const EXPORT: Kind = Kind { group: VERSION, plural: "serviceexports", namespaced: true };
/// `ServiceImport`.
pub const IMPORT: Kind = Kind { group: VERSION, plural: "serviceimports", namespaced: true };

/// Installs minimal CRDs with these versions, which must include `v1alpha1`.
#[track_caller]
pub fn install(api: &Api, versions: &[&str]) {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let version = |name| json!({"name": name, "served": true, "storage": name == versions[0], "schema": schema});
    for (resource, kind) in [(EXPORT, "ServiceExport"), (IMPORT, "ServiceImport")] {
        let spec = json!({"group": GROUP, "scope": "Namespaced", "names": {"kind": kind, "plural": resource.plural},
            "versions": versions.iter().copied().map(version).collect::<Vec<_>>()});
        let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("{}.{GROUP}", resource.plural)}, "spec": spec});
        api.apply(kinds::DEFINITION, &definition);
        wait_for("the CRD is served", || api.list(resource));
    }
}

/// Removes the CRDs and their objects.
#[track_caller]
pub fn uninstall(api: &Api) {
    for resource in [EXPORT, IMPORT] {
        let name = format!("{}.{GROUP}", resource.plural);
        api.delete(kinds::DEFINITION, &name);
        wait_for("the CRD is gone", || api.read(kinds::DEFINITION, &name).err().ok_or("it exists"));
    }
}

/// A `ServiceExport` in the namespace `shop`.
pub fn export(name: &str) -> Value {
    json!({"apiVersion": format!("{GROUP}/v1alpha1"), "kind": "ServiceExport",
        "metadata": {"name": name, "namespace": "shop"}})
}

/// A `ServiceImport` in the namespace `shop`, with the ports `http` and `dns`. It is headless without addresses.
pub fn import(name: &str, addresses: &[&str]) -> Value {
    let kind = if addresses.is_empty() { "Headless" } else { "ClusterSetIP" };
    json!({"apiVersion": format!("{GROUP}/v1alpha1"), "kind": "ServiceImport",
        "metadata": {"name": name, "namespace": "shop"}, "spec": {"type": kind, "ips": addresses, "ports": ports()}})
}

/// The EndpointSlice that an import has from a cluster, for one address family and the port `http`.
pub fn slice(import: &str, cluster: &str, family: &str, endpoints: &Value) -> Value {
    let labels = json!({"multicluster.kubernetes.io/service-name": import,
        "multicluster.kubernetes.io/source-cluster": cluster});
    let name = format!("{import}-{cluster}-{}", family.to_lowercase());
    json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": family,
        "metadata": {"name": name, "namespace": "shop", "labels": labels}, "endpoints": endpoints,
        "ports": [ports()[0]]})
}

fn ports() -> Value {
    json!([{"name": "http", "protocol": "TCP", "port": 80}, {"name": "dns", "protocol": "UDP", "port": 53}])
}

/// Writes a Corefile beside the kubeconfig, and returns the arguments with which CoreDNS serves `clusterset.local`.
#[track_caller]
pub fn coredns_arguments(kubeconfig: &Path, listen: SocketAddr) -> Vec<String> {
    let corefile = kubeconfig.with_file_name("Corefile");
    let text = format!(
        "clusterset.local:{} {{\n  bind {}\n  kubernetes clusterset.local {{\n    kubeconfig {}\n    \
         multicluster clusterset.local\n  }}\n}}\n",
        listen.port(),
        listen.ip(),
        kubeconfig.display()
    );
    fs::write(&corefile, text).expect("a file that can be written");
    vec!["-conf".to_owned(), corefile.display().to_string()]
}
