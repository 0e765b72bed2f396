//! Installation and upgrade with Helm 3, Helm 4 and Kustomize.

use std::{path::PathBuf, process::Command};

use e2e::{
    World,
    api::{Kind, kinds},
    manifests,
    objects::SYSTEM,
    programs,
    server::ADMINISTRATOR,
};
use mcdns_crds::crd::{VERSION, VERSION_ANNOTATION};
use serde_json::{Value, json};

const DEPLOYMENT: Kind = Kind { group: "apis/apps/v1", plural: "deployments", namespaced: true };
const STATEFUL_SET: Kind = Kind { group: "apis/apps/v1", plural: "statefulsets", namespaced: true };

#[test]
fn beside_kubefed_no_crd_changes_until_the_advised_command_is_run() {
    let world = World::empty(0);
    let host = world.host();
    host.namespace(SYSTEM);
    for crd in manifests::read("tests/e2e/kubefed/dns.yaml") {
        host.create(kinds::DEFINITION, &crd);
        manifests::until_served(host, &crd);
    }
    let crds = || -> Vec<_> {
        let crds = host.list(kinds::DEFINITION).expect("CRDs");
        crds.iter()
            .map(|crd| (crd["spec"].clone(), crd["metadata"]["annotations"][VERSION_ANNOTATION].clone()))
            .collect()
    };
    let of_kubefed = crds();
    let mut notes = String::new();
    for helm in Helm::both(&world) {
        notes = helm.run("install", &["--values", "deploy/chart/examples/beside-kubefed.yaml"]);
        helm.run("uninstall", &[]);
        assert_eq!(crds(), of_kubefed, "{}", helm.program.display());
    }
    kubectl(&world, "apply --server-side --kustomize deploy/kustomize/overlays/beside-kubefed");
    host.read(DEPLOYMENT, &format!("{SYSTEM}/mcdns")).expect("it is installed");
    kubectl(&world, "delete --kustomize deploy/kustomize/overlays/beside-kubefed");
    assert_eq!(crds(), of_kubefed);

    let versions = || crds().into_iter().map(|(_, version)| version).collect::<Vec<_>>();
    let current = vec![json!(VERSION.to_string()); 9];
    let advice = notes.lines().rev().find_map(|line| line.trim().strip_prefix("kubectl ")).expect("a command");
    kubectl(&world, advice);
    assert_eq!(versions(), current);

    // Without KubeFed, the chart creates the CRDs.
    for helm in Helm::both(&world) {
        kubectl(&world, "delete --filename deploy/crds");
        helm.run("install", &[]);
        helm.run("uninstall", &[]);
        assert_eq!(versions(), current, "{}", helm.program.display());
    }
}

#[test]
fn an_upgrade_that_changes_ports_keeps_every_transport() {
    let world = World::with_members(0);
    let [three, four] = Helm::both(&world);
    for (installer, upgrader) in [(&three, &three), (&four, &four), (&three, &four)] {
        change_ports(&world, installer, upgrader);
    }
}

#[test]
fn what_kubernetes_fixes_is_changed_by_the_ways_round_of_the_manual() {
    let world = World::with_members(0);
    for helm in Helm::both(&world) {
        change_immutable_fields(&world, &helm);
    }
}

#[test]
fn the_kind_of_state_changes_only_while_the_former_workload_is_kept() {
    let world = World::with_members(0);
    for helm in Helm::both(&world) {
        helm.run("install", &["--skip-crds"]);
        for (state, former) in [("state.kind=persistent", "deployment"), ("state.kind=emptyDir", "statefulset")] {
            let former = format!("{former} upgraded --namespace default");
            let keep = format!("annotate {former} helm.sh/resource-policy=keep");
            helm.refuses(&["--set", state], &keep);
            kubectl(&world, &keep);
            let notes = helm.run("upgrade", &["--set", state]);
            assert!(notes.contains(&format!("kubectl delete {former}")), "{notes}");
            for kind in [DEPLOYMENT, STATEFUL_SET] {
                world.host().read(kind, "default/upgraded").expect("both workloads exist");
            }
            kubectl(&world, &format!("delete {former}"));
        }
        helm.run("uninstall", &[]);
    }
}

/// A merge could leave both sources in the volume, which the API server refuses.
#[test]
fn the_settings_move_between_the_config_map_the_annotation_and_a_secret() {
    let world = World::with_members(0);
    for helm in Helm::both(&world) {
        for (value, source) in [
            ("settingsInAnnotation=false", "configMap"),
            ("settingsInAnnotation=true", "downwardAPI"),
            ("settingsInAnnotation=false", "configMap"),
            ("settings.serve.keys[0].name=a,settings.serve.keys[0].secret=c2VjcmV0", "secret"),
            ("settingsInAnnotation=true", "downwardAPI"),
        ] {
            helm.run("upgrade", &["--install", "--skip-crds", "--set", value]);
            let deployment = world.host().read(DEPLOYMENT, "default/upgraded").expect("it is installed");
            assert!(deployment["spec"]["template"]["spec"]["volumes"][0][source].is_object(), "{deployment}");
        }
        helm.run("uninstall", &[]);
    }
}

#[test]
fn a_missing_namespace_is_reported_with_the_value_that_names_it() {
    let world = World::with_members(0);
    for helm in Helm::both(&world) {
        for (value, advice) in [
            ("systemNamespace=missing", "or set systemNamespace=default"),
            ("settings.sources.argocd.namespace=missing", "or set settings.sources.argocd.namespace"),
        ] {
            helm.refuses(&["--install", "--skip-crds", "--set", value], advice);
        }
        helm.run("install", &["--skip-crds", "--set", "systemNamespace=default"]);
        helm.run("uninstall", &[]);
    }
}

/// A client-side upgrade merges ports by number, so it would silently lose one of two with the same number.
fn change_ports(world: &World, installer: &Helm, helm: &Helm) {
    installer.run("install", &["--skip-crds"]);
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

    helm.run("upgrade", &["--set", "encrypted.secretName=mcdns-tls"]);
    assert_eq!(of_pod(), ["admin 8080", "dns-tcp 5300", "dns-udp 5300", "doh 8443", "doq 8531", "dot 8530"]);

    // Where the same number has to be there twice, the manual advises replacing the objects.
    helm.run("upgrade", &[&["--set", "encrypted.secretName=mcdns-tls,ports.dns=53"], helm.replace].concat());
    assert_eq!(of_pod(), ["admin 8080", "dns-tcp 53", "dns-udp 53", "doh 8443", "doq 8531", "dot 8530"]);
    let of_service = ports(kinds::SERVICE, "/spec/ports", "port");
    assert_eq!(of_service, ["dns-tcp 53", "dns-udp 53", "doh 443", "doq 853", "dot 853"]);
    helm.run("upgrade", &["--set", "encrypted.secretName=mcdns-tls,ports.dns=53,replicas=3"]);
    helm.run("uninstall", &[]);
}

/// The ways round of the manual's table of what cannot be changed in place.
fn change_immutable_fields(world: &World, helm: &Helm) {
    helm.run("install", &["--skip-crds", "--set", "state.kind=persistent"]);

    let class = "state.kind=persistent,service.loadBalancerClass=example.com/balancer";
    helm.refuses(&["--set", class], "may not change once set");
    helm.run("upgrade", &["--set", "state.kind=persistent,service.type=ClusterIP"]);
    helm.run("upgrade", &["--set", class]);
    let service = world.host().read(kinds::SERVICE, "default/upgraded").expect("it is installed");
    assert_eq!(service["spec"]["loadBalancerClass"], "example.com/balancer");

    let larger = format!("{class},state.size=2Gi");
    // The rest of the message differs between versions of Kubernetes.
    helm.refuses(&["--set", &larger], r#"StatefulSet.apps "upgraded" is invalid"#);
    kubectl(world, "delete statefulset upgraded --cascade=orphan --namespace default --wait=false");
    // What the garbage collector does once it has orphaned the pods; there is none here.
    world.host().patch(STATEFUL_SET, "default/upgraded", "", &json!({"metadata": {"finalizers": null}}));
    helm.run("upgrade", &["--set", &larger]);
    let set = world.host().read(STATEFUL_SET, "default/upgraded").expect("it is made anew");
    let size = "/spec/volumeClaimTemplates/0/spec/resources/requests/storage";
    assert_eq!(set.pointer(size), Some(&Value::from("2Gi")));
    helm.run("uninstall", &[]);
}

/// Runs kubectl against the host, in the top of the repository.
#[track_caller]
pub(crate) fn kubectl(world: &World, arguments: &str) -> String {
    let mut kubectl = Command::new(programs::kubectl());
    kubectl.current_dir(programs::repository()).env("KUBECONFIG", world.kubeconfig("host", ADMINISTRATOR));
    programs::output(kubectl.args(arguments.split(' ')).arg("--cache-dir").arg(world.folder("cache")))
}

/// One major version of Helm. It manages a release beside the one that every world has.
struct Helm {
    program: PathBuf,
    kubeconfig: PathBuf,
    /// The flags that make an upgrade replace objects.
    replace: &'static [&'static str],
}

impl Helm {
    fn both(world: &World) -> [Self; 2] {
        let helm = |program, replace| Self { program, replace, kubeconfig: world.kubeconfig("host", ADMINISTRATOR) };
        [helm(programs::helm(), &["--force"]), helm(tools::HELM_4.path(), &["--server-side=false", "--force-replace"])]
    }

    #[track_caller]
    fn run(&self, command: &str, more: &[&str]) -> String {
        programs::output(&mut self.command(command, more))
    }

    /// Asserts that an upgrade fails with these words.
    #[track_caller]
    fn refuses(&self, more: &[&str], words: &str) {
        let output = self.command("upgrade", more).output().expect("a program that starts");
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(words), "{error}");
    }

    fn command(&self, command: &str, more: &[&str]) -> Command {
        let mut helm = Command::new(&self.program);
        helm.current_dir(programs::repository());
        helm.args([command, "upgraded", "--namespace", "default", "--kubeconfig"]).arg(&self.kubeconfig);
        if command != "uninstall" {
            helm.args(["deploy/chart", "--set", "fullnameOverride=upgraded"]);
        }
        helm.args(more);
        helm
    }
}
