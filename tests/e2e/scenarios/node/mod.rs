//! The image and the chart on clusters with a real kubelet. `cargo xtask test --only node` runs these tests.
//!
//! No query may be lost during a rollout, an eviction, an upgrade or a rollback. If kube-proxy deletes a UDP flow during
//! a query, the answer comes from the Pod's address; the tests count these answers but do not fail.
//!
//! The clusters have only IPv4 and no real load balancers. `BusyBox` stands in for nginx.

mod availability;
mod installation;
mod manual;
mod rollout;
mod teams;

use std::fs;

use e2e::{
    node::{Cluster, images::REPOSITORY, poll},
    programs,
};
use serde_json::{Value, json};

const NAME: &str = "web.shop.galactic.svc.example.com";
const PUBLISH: &str = "kubectl -n shop label service web mcdns.io/publish=true";

fn read(page: &str) -> String {
    fs::read_to_string(programs::repository().join(page)).expect("the page")
}

/// Runs a web server behind the load balancer of the Service `shop/web`.
fn deploy_web(cluster: &Cluster) {
    cluster.terminal.run(
        "kubectl create namespace shop
        kubectl -n shop create deployment web --image nginx
        kubectl -n shop expose deployment web --type LoadBalancer --port 80",
    );
    cluster.provision_load_balancers();
}

/// Publishes `shop/web`, makes `namespace` the default, and writes a `values.yaml` with the host as the only member.
fn prepare_host(cluster: &Cluster, namespace: &str) {
    deploy_web(cluster);
    cluster.terminal.run(PUBLISH);
    cluster.terminal.run(&format!(
        "kubectl create namespace {namespace}
        kubectl config set-context --current --namespace {namespace}"
    ));
    let values = json!({
        "image": {"repository": REPOSITORY},
        "domain": {"name": "galactic", "zone": "example.com"},
        "hostMember": {"name": "host"},
    });
    cluster.terminal.save("values.yaml", &values.to_string());
}

fn server_pods(cluster: &Cluster) -> Vec<Value> {
    cluster.terminal.list("pods --all-namespaces --selector app.kubernetes.io/name=mcdns")
}

/// Waits until mcdns has two ready Pods and no others, and returns them.
#[track_caller]
fn until_two_replicas(cluster: &Cluster) -> Vec<Value> {
    poll("mcdns has exactly two Pods, both ready", || {
        let pods = server_pods(cluster);
        let is_ready = |pod: &Value| container(pod)["ready"] == true && pod["metadata"]["deletionTimestamp"].is_null();
        let ready: Vec<bool> = pods.iter().map(is_ready).collect();
        if ready == [true, true] { Ok(pods) } else { Err(format!("ready: {ready:?}")) }
    })
}

/// Waits until both replicas and their load balancer answer [`NAME`] with these addresses.
#[track_caller]
fn until_served(cluster: &Cluster, addresses: &[&str]) {
    let pods = until_two_replicas(cluster);
    for server in pods.iter().map(dig_target).chain([format!("@{}", cluster.location.dns)]) {
        cluster.terminal.until_output(&format!("dig {server} +short +tries=1 +time=2 {NAME}"), &addresses.join(" "));
    }
}

/// The arguments with which `dig` or `delv` asks one Pod.
fn dig_target(pod: &Value) -> String {
    format!("@{} -p 5300", pod["status"]["podIP"])
}

fn container(pod: &Value) -> &Value {
    &pod["status"]["containerStatuses"][0]
}

fn name_of(pod: &Value) -> &str {
    pod["metadata"]["name"].as_str().expect("a name")
}
