//! What Helm makes of an installation that is there already.

use std::{path::Path, process::Command};

use e2e::{
    World,
    api::{Kind, kinds},
    programs,
    server::ADMINISTRATOR,
};
use serde_json::{Value, json};

const DEPLOYMENT: Kind = Kind { group: "apis/apps/v1", plural: "deployments", namespaced: true };
const STATEFUL_SET: Kind = Kind { group: "apis/apps/v1", plural: "statefulsets", namespaced: true };

/// Helm 3 merges ports by number, so of two with the same one it would lose one without a word.
#[test]
fn an_upgrade_that_changes_ports_keeps_every_transport() {
    let world = World::with_members(0);
    let kubeconfig = world.kubeconfig("host", ADMINISTRATOR);
    let told = helm(&kubeconfig, "install", &["--skip-crds"]);
    // The shell ends a text at a line that is this and nothing else.
    assert!(told.contains("<<EOF\n") && told.contains("\nEOF\n"), "{told}");
    let ports = |kind: Kind, list: &str, number: &str| -> Vec<String> {
        let object = world.host().read(kind, "default/upgraded").expect("it is installed");
        let ports = object.pointer(list).and_then(Value::as_array).expect("ports");
        let mut ports: Vec<String> = ports
            .iter()
            .map(|port| format!("{} {}", port["name"].as_str().unwrap_or_default(), port[number]))
            .collect();
        ports.sort_unstable();
        ports
    };
    let of_pod = || ports(DEPLOYMENT, "/spec/template/spec/containers/0/ports", "containerPort");
    assert_eq!(of_pod(), ["admin 8080", "dns-tcp 5300", "dns-udp 5300"]);

    helm(&kubeconfig, "upgrade", &["--set", "encrypted.secretName=mcdns-tls"]);
    assert_eq!(of_pod(), ["admin 8080", "dns-tcp 5300", "dns-udp 5300", "doh 8443", "doq 8531", "dot 8530"]);

    // Where the same number has to be there twice, `--force` helps, as the manual says.
    helm(&kubeconfig, "upgrade", &["--set", "encrypted.secretName=mcdns-tls,ports.dns=53", "--force"]);
    assert_eq!(of_pod(), ["admin 8080", "dns-tcp 53", "dns-udp 53", "doh 8443", "doq 8531", "dot 8530"]);
    let of_service = ports(kinds::SERVICE, "/spec/ports", "port");
    assert_eq!(of_service, ["dns-tcp 53", "dns-udp 53", "doh 443", "doq 853", "dot 853"]);
    helm(&kubeconfig, "uninstall", &[]);
}

/// The ways round of the manual's table of what cannot be changed in place.
#[test]
fn what_kubernetes_fixes_is_changed_by_the_ways_round_of_the_manual() {
    let world = World::with_members(0);
    let kubeconfig = world.kubeconfig("host", ADMINISTRATOR);
    helm(&kubeconfig, "install", &["--skip-crds", "--set", "state.kind=persistent"]);

    let class = "state.kind=persistent,service.loadBalancerClass=example.com/balancer";
    refused(&kubeconfig, &["--set", class], "may not change once set");
    helm(&kubeconfig, "upgrade", &["--set", "state.kind=persistent,service.type=ClusterIP"]);
    helm(&kubeconfig, "upgrade", &["--set", class]);
    let service = world.host().read(kinds::SERVICE, "default/upgraded").expect("it is installed");
    assert_eq!(service["spec"]["loadBalancerClass"], "example.com/balancer");

    let larger = format!("{class},state.size=2Gi");
    refused(&kubeconfig, &["--set", &larger], "updates to statefulset spec");
    let mut kubectl = Command::new(programs::kubectl());
    kubectl.args(["delete", "statefulset", "upgraded", "--cascade=orphan", "--namespace", "default", "--kubeconfig"]);
    programs::output(kubectl.arg(&kubeconfig).arg("--wait=false"));
    // What the garbage collector does once it has orphaned the pods; there is none here.
    world.host().patch(STATEFUL_SET, "default/upgraded", "", &json!({"metadata": {"finalizers": null}}));
    helm(&kubeconfig, "upgrade", &["--set", &larger]);
    let set = world.host().read(STATEFUL_SET, "default/upgraded").expect("it is made anew");
    let size = "/spec/volumeClaimTemplates/0/spec/resources/requests/storage";
    assert_eq!(set.pointer(size), Some(&Value::from("2Gi")));
    helm(&kubeconfig, "uninstall", &[]);
}

/// Runs a command of Helm on a release beside the one that every world has.
#[track_caller]
fn helm(kubeconfig: &Path, command: &str, more: &[&str]) -> String {
    programs::output(&mut helm_command(kubeconfig, command, more))
}

/// Upgrades in vain; the message has these words.
#[track_caller]
fn refused(kubeconfig: &Path, more: &[&str], words: &str) {
    let output = helm_command(kubeconfig, "upgrade", more).output().expect("a program that starts");
    let told = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && told.contains(words), "{told}");
}

fn helm_command(kubeconfig: &Path, command: &str, more: &[&str]) -> Command {
    let mut helm = Command::new(programs::helm());
    helm.args([command, "upgraded", "--namespace", "default", "--kubeconfig"]).arg(kubeconfig);
    if command != "uninstall" {
        helm.arg(programs::repository().join("deploy/chart")).args(["--set", "fullnameOverride=upgraded"]);
    }
    helm.args(more);
    helm
}
