//! The real controller manager of a member, and the Pods that it makes EndpointSlices from.

use std::process::Command;

use serde_json::json;
use support::process::{Process, logged};

use crate::{Api, World, api::Kind, server::ADMINISTRATOR};

/// Pods.
pub const POD: Kind = Kind { group: "api/v1", plural: "pods", namespaced: true };

impl World {
    /// Runs the EndpointSlice controller in the member with this number, for as long as the result lives.
    #[track_caller]
    pub fn start_controllers(&self, number: usize) -> Process {
        let mut command = Command::new(tools::KUBE_CONTROLLER_MANAGER.path());
        command.env_clear().args(["--controllers=endpointslice", "--leader-elect=false", "--secure-port=0"]);
        command.arg("--kubeconfig").arg(self.kubeconfig(&format!("c{number}"), ADMINISTRATOR));
        Process::spawn_group(logged(&mut command, &self.folder("controllers").join("log")))
    }
}

impl Api {
    /// Creates or updates a running Pod `namespace/name` with the label `app`, on the Node `node-1`, which must exist.
    /// There is no kubelet, so this also writes its status.
    #[track_caller]
    pub fn pod(&self, name: &str, app: &str, address: &str, is_ready: bool) {
        let (namespace, short) = name.split_once('/').expect("a name with its namespace");
        self.apply(
            POD,
            &json!({"apiVersion": "v1", "kind": "Pod",
                "metadata": {"name": short, "namespace": namespace, "labels": {"app": app}},
                "spec": {"nodeName": "node-1", "containers": [{"name": "app", "image": "registry.example/app"}]}}),
        );
        let status = json!({"phase": "Running", "podIP": address, "podIPs": [{"ip": address}],
            "conditions": [{"type": "Ready", "status": if is_ready { "True" } else { "False" }}]});
        self.patch(POD, name, "status", &json!({"status": status}));
    }
}
