//! A workload without a target gets its one true reason, in the same words from every command.

use std::{fs, path::PathBuf};

use crate::{
    outage::until_prints,
    program::{Program, Scratch, run, text},
};

const HOST: &str = "
apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: Domain
metadata: {name: fed, namespace: kube-federation-system}
domain: example.com
nameServer: ns.example.net
---
apiVersion: core.kubefed.io/v1beta1
kind: KubeFedCluster
metadata: {name: ohio, namespace: kube-federation-system}
status: {conditions: [{type: Ready, status: 'True'}], region: us-east-2, zones: [us-east-2a]}
";

const RECORD: &str = "
---
apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: ServiceDNSRecord
metadata: {name: web, namespace: shop}
spec: {domainRef: fed}
";

const EXPORT: &str = "
---
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceExport
metadata: {name: web, namespace: shop}
";

const LABELLED: &str = "labels: {mcdns.io/publish: 'true'}";
const WAITS: &str = "the load balancer has no address yet";

struct Federation {
    _scratch: Scratch,
    directory: PathBuf,
    settings: PathBuf,
}

impl Federation {
    fn new(settings: &str, more_in_host: &str, in_ohio: &str) -> Self {
        let scratch = Scratch::new();
        let directory = scratch.path("federation");
        fs::create_dir_all(directory.join("host")).expect("a directory");
        fs::create_dir_all(directory.join("members/ohio")).expect("a directory");
        fs::write(directory.join("host/all.yaml"), format!("{HOST}{more_in_host}")).expect("a file");
        fs::write(directory.join("members/ohio/all.yaml"), in_ohio).expect("a file");
        let file = scratch.path("settings.yaml");
        fs::write(&file, format!("version: 1\n{settings}\n")).expect("a file");
        Self { _scratch: scratch, directory, settings: file }
    }

    fn discovering(in_ohio: &str) -> Self {
        Self::new("sources: {discovery: {domain: fed, from: [labels, annotations, serviceExports]}}", "", in_ohio)
    }

    fn arguments(&self) -> [&str; 3] {
        [text(&self.directory), "--settings", text(&self.settings)]
    }

    fn output_of(&self, command: &[&str]) -> String {
        run(&[command, &self.arguments()].concat()).stdout
    }
}

fn service(metadata: &str, spec: &str) -> String {
    format!("apiVersion: v1\nkind: Service\nmetadata: {{name: web, namespace: shop, {metadata}}}\nspec: {{{spec}}}\n")
}

#[test]
fn a_service_without_a_load_balancer_has_only_the_warning_about_its_type() {
    for objects in [service("", "type: ClusterIP, clusterIP: 10.96.0.20") + EXPORT, service(LABELLED, "type: NodePort")]
    {
        let federation = Federation::discovering(&objects);
        let checked = federation.output_of(&["check"]);
        assert_eq!(checked.matches("[no-targets]").count(), 1, "{checked}");
        for output in [checked, federation.output_of(&["explain", "service/shop/web"])] {
            assert!(output.contains("spec.type") && !output.contains("load balancer has"), "{output}");
        }
    }
}

#[test]
fn only_a_service_of_the_type_load_balancer_waits_for_an_address() {
    let checked = |objects: &str| Federation::discovering(objects).output_of(&["check"]);
    let pending = checked(&service(LABELLED, "type: LoadBalancer"));
    assert!(pending.contains(WAITS), "{pending}");
    let annotated = "annotations: {external-dns.alpha.kubernetes.io/hostname: db.example.com}";
    let headless = checked(&service(annotated, "clusterIP: None"));
    assert!(headless.contains("[no-targets]") && !headless.contains(WAITS), "{headless}");
}

#[test]
fn a_record_object_names_the_type_that_its_service_needs() {
    let selected = service("labels: {kubefed.io/managed: 'true'}", "type: ClusterIP");
    let checked = Federation::new("", RECORD, &selected).output_of(&["check"]);
    assert!(
        checked.contains("or the object has no load balancer") && checked.contains("the type LoadBalancer"),
        "{checked}"
    );
}

#[test]
fn a_record_object_without_a_selected_service_names_the_label_and_its_command() {
    for (settings, label) in
        [("", "kubefed.io/managed=true"), ("memberSelector: {matchLabels: {dns: global}}", "dns=global")]
    {
        let federation = Federation::new(settings, RECORD, &service("", "type: LoadBalancer"));
        let reason = format!("no cluster has the Service with the label {label}");
        let checked = federation.output_of(&["check"]);
        let command = format!("`kubectl --context ohio -n shop label --overwrite service web {label}`");
        assert!(checked.contains(&reason) && checked.contains(&command), "{checked}");
        assert!(checked.contains("the name of its Service; if that is shop/web, label it"), "{checked}");
        let program = Program::run_with(&federation.arguments());
        until_prints(&program, "status", &format!("{reason} since"));
    }
}
