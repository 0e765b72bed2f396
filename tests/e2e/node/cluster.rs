//! A running cluster.

use std::{collections::BTreeMap, path::PathBuf, process::Command, thread};

use serde_json::{Value, json};
use support::{process::installed, watchdog::Scratch};

use super::{Location, Terminal, poll, sandbox::Sandbox};
use crate::{authority::Authority, network, programs};

/// Stands in for nginx, and exits on SIGTERM as nginx does.
const WEB_SERVER: &str = "trap exit TERM; echo ok > index.html; /busybox httpd -f & wait";

/// A cluster with the images of mcdns, `busybox:local` and `nginx`. Dropping it kills all its processes.
pub struct Cluster {
    /// Its name and addresses.
    pub location: Location,
    /// A shell whose only context is this cluster.
    pub terminal: Terminal,
    authority: Authority,
    sandbox: Sandbox,
    folder: Scratch,
}

impl Cluster {
    /// Must be called in the router.
    pub(super) fn start(location: Location, daemons: &[PathBuf]) -> Self {
        let (folder, authority) = (Scratch::new(location.name), Authority::new(location.name));
        location.write_configuration(&folder, &authority);
        let terminal = Terminal::with_kubeconfigs([location.kubeconfig(&authority, location.name)]);
        let cluster = Self { location, terminal, authority, sandbox: Sandbox::start(folder.path(), daemons), folder };
        cluster.connect();
        cluster.boot();
        cluster
    }

    /// Gives the Services `mcdns` and `web` and the Ingress `storefront` their addresses, as a cloud provider would.
    /// kube-proxy then carries the traffic of the Services.
    pub fn provision_load_balancers(&self) {
        for object in self.terminal.list("services,ingresses --all-namespaces") {
            let (resource, address) = match object["metadata"]["name"].as_str() {
                Some("mcdns") => ("service/mcdns", self.location.dns),
                Some("web") => ("service/web", self.location.web),
                Some("storefront") => ("ingress/storefront", self.location.ingress),
                _ => continue,
            };
            self.set_address(object["metadata"]["namespace"].as_str().expect("a namespace"), resource, address);
        }
    }

    /// Gives another Service a load balancer. Must be called in the router.
    pub fn add_load_balancer(&self, namespace: &str, service: &str, address: &str) {
        network::shell(&format!("ip route add {address} via {}", self.location.address()));
        self.set_address(namespace, &format!("service/{service}"), address);
    }

    /// Runs a script as the node's root, which sees only the node's processes and network.
    #[track_caller]
    pub fn on_node(&self, script: &str) {
        programs::output(&mut self.sandbox.shell(script));
    }

    /// Deploys CoreDNS as the cluster's DNS server, with an additional server block.
    pub fn deploy_coredns(&self, server_block: &str) {
        self.import_program("coredns:local", &tools::COREDNS.path(), &["-conf", "/etc/coredns/Corefile"]);
        self.terminal.save("Corefile", &format!(".:53 {{\n    kubernetes cluster.local\n}}\n{server_block}"));
        self.terminal.run("kubectl -n kube-system create configmap coredns --from-file Corefile");
        self.terminal.apply(include_str!("manifests/coredns.yaml"));
    }

    /// Kills the first container of a Pod, as the OOM killer would.
    pub fn kill_container(&self, pod: &Value) {
        let id = pod["status"]["containerStatuses"][0]["containerID"].as_str().expect("a container");
        programs::output(
            &mut self.ctr(&format!("tasks kill --signal KILL {}", id.trim_start_matches("containerd://"))),
        );
    }

    pub(super) fn kubeconfig(&self, context: &str) -> String {
        self.location.kubeconfig(&self.authority, context)
    }

    pub(super) fn ctr(&self, arguments: &str) -> Command {
        self.sandbox.shell(&format!("ctr --namespace k8s.io {arguments}"))
    }

    fn set_address(&self, namespace: &str, resource: &str, address: &str) {
        let patch = json!({"status": {"loadBalancer": {"ingress": [{"ip": address}]}}});
        self.terminal.run(&format!("kubectl -n {namespace} patch {resource} --subresource status -p '{patch}'"));
    }

    fn connect(&self) {
        let Location { name, dns, web, .. } = self.location;
        let (init, node, pods) = (self.sandbox.init, self.location.address(), self.location.pods());
        let gateway = self.location.gateway();
        network::shell(&format!(
            "ip link add {name} up type veth peer name eth0 netns {init}
            ip address add {gateway}/24 dev {name}
            for target in {pods} {dns} {web}; do ip route add $target via {node}; done"
        ));
    }

    fn boot(&self) {
        programs::output(&mut self.sandbox.shell(&self.location.render(include_str!("config/prepare.sh"))));
        self.spawn(&["etcd", "containerd", "kube-apiserver"]);
        poll("containerd runs", || programs::try_output(&mut self.ctr("version")));
        let busybox = installed("busybox");
        self.import_program("busybox:local", &busybox, &["sleep", "infinity"]);
        self.import_program("nginx:latest", &busybox, &["sh", "-c", WEB_SERVER]);
        self.import_mcdns("current.tar", env!("CARGO_PKG_VERSION"));

        self.terminal.until_success("kubectl get --raw /readyz");
        self.terminal.apply(include_str!("manifests/pull-policy.yaml"));
        self.terminal.apply(include_str!("manifests/volumes.yaml"));
        self.spawn(&["kube-controller-manager", "kube-scheduler", "kubelet"]);
        self.terminal.until_success(&format!("kubectl wait node/{} --for condition=Ready", self.location.name));
        self.spawn(&["kube-proxy"]);
        poll("kube-proxy has written its rules", || {
            programs::try_output(&mut self.sandbox.shell("nft list table ip kube-proxy | grep default/kubernetes"))
        });
        self.terminal.until_success("kubectl get serviceaccount default");
    }

    fn spawn(&self, daemons: &[&str]) {
        let arguments: BTreeMap<String, String> =
            serde_saphyr::from_str(&self.location.render(include_str!("config/daemons.yaml"))).expect("valid YAML");
        for &daemon in daemons {
            let script = format!("setsid --fork {daemon} {} > /var/log/{daemon}.log 2>&1", arguments[daemon]);
            programs::output(&mut self.sandbox.shell(&script));
        }
    }
}

impl Drop for Cluster {
    /// Saves the logs of the daemons and the Pods if the test has failed.
    fn drop(&mut self) {
        if thread::panicking() {
            let saved = super::images::artifact("logs").join(self.folder.path().file_name().unwrap_or_default());
            let (Ok(report) | Err(report)) = self.terminal.try_run(&format!(
                "mkdir -p '{saved}'
                cp -R '{logs}/.' '{saved}'
                kubectl get events --all-namespaces > '{saved}/events'
                kubectl get pods --all-namespaces -o wide",
                saved = saved.display(),
                logs = self.folder.file("log").display(),
            ));
            eprintln!("The logs of {} are in {}\n{report}", self.location.name, saved.display());
        }
    }
}
