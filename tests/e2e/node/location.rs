//! The addresses of each cluster, and the configuration that follows from them.

use std::fs;

use support::watchdog::Scratch;

use crate::{authority::Authority, server::ADMINISTRATOR};

/// The name and the addresses of a cluster.
#[derive(Debug, Clone, Copy)]
pub struct Location {
    /// The name of the node.
    pub name: &'static str,
    /// The address of the load balancer of the Service `mcdns`.
    pub dns: &'static str,
    /// The address of the load balancer of the Service `web`.
    pub web: &'static str,
    pub(super) ingress: &'static str,
    region: &'static str,
    number: u8,
}

/// The manual's cluster in us-east-2.
pub const OHIO: Location = Location {
    name: "ohio",
    dns: "203.0.113.53",
    web: "192.0.2.11",
    ingress: "192.0.2.12",
    region: "us-east-2",
    number: 1,
};
/// The manual's cluster in ap-northeast-1.
pub const TOKYO: Location = Location {
    name: "tokyo",
    dns: "198.51.100.53",
    web: "198.51.100.11",
    ingress: "198.51.100.12",
    region: "ap-northeast-1",
    number: 2,
};
/// A third cluster, in eu-west-1.
pub const DUBLIN: Location = Location {
    name: "dublin",
    dns: "203.0.113.153",
    web: "203.0.113.11",
    ingress: "203.0.113.12",
    region: "eu-west-1",
    number: 3,
};

impl Location {
    pub(super) fn address(&self) -> String {
        format!("10.200.{}.2", self.number)
    }

    /// The address at which the cluster reaches the test.
    pub fn gateway(&self) -> String {
        format!("10.200.{}.1", self.number)
    }

    pub(super) fn pods(&self) -> String {
        format!("10.{}.0.0/24", self.number)
    }

    /// Fills in the placeholders of a file from `config`.
    pub(super) fn render(&self, template: &str) -> String {
        template
            .replace("${NAME}", self.name)
            .replace("${REGION}", self.region)
            .replace("${ADDRESS}", &self.address())
            .replace("${GATEWAY}", &self.gateway())
            .replace("${PODS}", &self.pods())
    }

    pub(super) fn kubeconfig(&self, authority: &Authority, context: &str) -> String {
        authority.kubeconfig(&[(context, &format!("https://{}:6443", self.address()), ADMINISTRATOR)])
    }

    /// Fills the directory that the node sees at `/mnt`.
    pub(super) fn write_configuration(&self, folder: &Scratch, authority: &Authority) {
        let server = authority.issue("kube-apiserver", &[&self.address(), "10.96.0.1", "kubernetes.default.svc"]);
        fs::create_dir(folder.file("log")).expect("a directory");
        for (name, text) in [
            ("ca.crt", authority.pem()),
            ("tls.crt", server.certificate.pem()),
            ("tls.key", server.key.serialize_pem()),
            ("tokens.csv", format!("{ADMINISTRATOR},admin,admin,system:masters\n")),
            ("kubeconfig", self.kubeconfig(authority, self.name)),
            ("containerd.toml", self.render(include_str!("config/containerd.toml"))),
            ("kubelet.yaml", self.render(include_str!("config/kubelet.yaml"))),
            ("pods.conflist", self.render(include_str!("config/pods.conflist"))),
        ] {
            fs::write(folder.file(name), text).expect("a file");
        }
    }
}
