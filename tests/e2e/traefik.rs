//! Traefik as the Gateway and Ingress controller of a member. It writes their status and carries no traffic.

use std::{path::PathBuf, process::Command};

use serde_json::{Value, json};
use support::free_address;

use crate::{
    Api, World,
    api::{Kind, Refused, kinds},
    keeper::Kept,
    manifests::until_served,
    server::{ADMINISTRATOR, logged, tail},
    wait_for,
};

const GROUP: &str = "gateway.networking.k8s.io";

/// The kinds that Traefik watches, with their plurals.
const KINDS: [(&str, &str); 7] = [
    ("GatewayClass", "gatewayclasses"),
    ("Gateway", "gateways"),
    ("HTTPRoute", "httproutes"),
    ("GRPCRoute", "grpcroutes"),
    ("TLSRoute", "tlsroutes"),
    ("ReferenceGrant", "referencegrants"),
    ("BackendTLSPolicy", "backendtlspolicies"),
];

/// A Traefik with the Gateway `infra/edge`, whose HTTP and TLS listeners admit `*.example.com` from all namespaces.
pub struct Traefik {
    command: Command,
    process: Kept,
    log: PathBuf,
}

/// Returns where the objects of a kind of the Gateway API are.
#[track_caller]
pub fn gateway_kind(name: &str) -> Kind {
    let (_, plural) = KINDS.into_iter().find(|(kind, _)| *kind == name).expect("a kind of the Gateway API");
    Kind { group: "apis/gateway.networking.k8s.io/v1", plural, namespaced: name != "GatewayClass" }
}

/// Creates or updates an object of the Gateway API. The CRDs have no defaults, so `spec` must be complete.
#[track_caller]
pub fn apply_gateway_object(api: &Api, kind: &str, name: &str, spec: &Value) {
    let metadata = match name.split_once('/') {
        Some((namespace, name)) => json!({"namespace": namespace, "name": name}),
        None => json!({"name": name}),
    };
    let object = json!({"apiVersion": format!("{GROUP}/v1"), "kind": kind, "metadata": metadata, "spec": spec});
    api.apply(gateway_kind(kind), &object);
}

impl Traefik {
    /// Installs the Gateway API in a member, and starts a Traefik that reports `address`.
    #[track_caller]
    pub fn start(world: &World, member: usize, address: &str) -> Self {
        let api = world.api(member);
        let definitions = KINDS.map(|(kind, _)| api.apply(kinds::DEFINITION, &definition(kind)));
        for definition in &definitions {
            until_served(api, definition);
        }
        let (http, tls) = (free_address(), free_address());
        let allowed = json!({"namespaces": {"from": "All"}});
        let listeners = json!([
            {"name": "http", "protocol": "HTTP", "port": http.port(), "hostname": "*.example.com",
                "allowedRoutes": allowed},
            {"name": "tls", "protocol": "TLS", "port": tls.port(), "hostname": "*.example.com",
                "allowedRoutes": allowed, "tls": {"mode": "Passthrough"}},
        ]);
        api.namespace("infra");
        apply_gateway_object(
            api,
            "GatewayClass",
            "traefik",
            &json!({"controllerName": "traefik.io/gateway-controller"}),
        );
        apply_gateway_object(
            api,
            "Gateway",
            "infra/edge",
            &json!({"gatewayClassName": "traefik", "listeners": listeners}),
        );
        let mut command = Command::new(tools::TRAEFIK.path());
        command.env_clear().env("KUBECONFIG", world.kubeconfig(&format!("c{member}"), ADMINISTRATOR));
        command.args(["--global.checknewversion=false", "--global.sendanonymoususage=false", "--log.level=INFO"]);
        command.arg(format!("--entrypoints.http.address={http}")).arg(format!("--entrypoints.tls.address={tls}"));
        command.arg(format!("--providers.kubernetesgateway.statusaddress.ip={address}"));
        command.arg(format!("--providers.kubernetesingress.ingressendpoint.ip={address}"));
        let log = world.folder("traefik").join("log");
        let process = Kept::start(logged(&mut command, &log));
        Self { command, process, log }
    }

    /// Ends it at once, so that the status of later edits lags.
    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// Starts it again.
    pub fn revive(&mut self) {
        self.process = Kept::start(&mut self.command);
    }

    /// Ends it and removes the Gateway API from its member.
    #[track_caller]
    pub fn uninstall(mut self, api: &Api) {
        self.kill();
        let names = KINDS.map(|(_, plural)| format!("{plural}.{GROUP}"));
        for name in &names {
            api.delete(kinds::DEFINITION, name);
        }
        for name in &names {
            wait_for(&format!("{name} is gone"), || match api.read(kinds::DEFINITION, name) {
                Err(Refused { code: 404, .. }) => Ok(()),
                other => Err(format!("{other:?}")),
            });
        }
    }
}

impl Drop for Traefik {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- the log of Traefik\n{}", tail(&self.log));
        }
    }
}

/// Returns a CRD that accepts any content.
fn definition(kind: &str) -> Value {
    let Kind { plural, namespaced, .. } = gateway_kind(kind);
    let version = |name: &str| {
        json!({"name": name, "served": true, "storage": name == "v1", "subresources": {"status": {}},
            "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}})
    };
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{GROUP}"),
            "annotations": {"api-approved.kubernetes.io": "unapproved, for tests"}},
        "spec": {"group": GROUP, "scope": if namespaced { "Namespaced" } else { "Cluster" },
            "names": {"kind": kind, "plural": plural}, "versions": [version("v1"), version("v1beta1")]}})
}
