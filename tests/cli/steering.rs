//! Proximity, weighted DNSEndpoints and rotation in a running program.

use std::{collections::BTreeSet, fs, path::PathBuf};

use rustix::process::Signal;

use crate::program::{FINDINGS, Program, Scratch, edit, replace, text, until_equal};

const WEB: &str = "web.shop.galactic.svc.example.com";
const OHIO: [&str; 3] = ["192.0.2.11", "192.0.2.12", "192.0.2.21"];
const TOKYO: [&str; 1] = ["198.51.100.31"];

const PROXIMITY: &str = "\
apiVersion: mcdns.io/v1alpha1
kind: TrafficPolicy
metadata: {name: web, namespace: shop}
spec:
  targetRefs: [{kind: ServiceDNSRecord, name: web}]
  proximity: {}
";

const WEIGHTED: &str = "\
apiVersion: externaldns.k8s.io/v1alpha1
kind: DNSEndpoint
metadata: {name: app, namespace: shop}
spec:
  endpoints:
    - {dnsName: app.example.com, recordType: CNAME, targets: [blue.test], setIdentifier: blue,
       providerSpecific: [{name: aws/weight, value: '1'}]}
    - {dnsName: app.example.com, recordType: CNAME, targets: [green.test], setIdentifier: green,
       providerSpecific: [{name: aws/weight, value: '2'}]}
";

/// The demo with one more object and these settings.
struct Fixture {
    program: Program,
    directory: PathBuf,
    scratch: Scratch,
}

impl Fixture {
    fn new(object: &str, settings: &str) -> Self {
        let scratch = Scratch::new();
        let (directory, file) = (scratch.copy_of("deploy/demo/two-regions"), scratch.path("settings.yaml"));
        fs::write(directory.join("host/more.yaml"), object).expect("written");
        replace(&file, &format!("version: 1\n{settings}\n"));
        Self { program: Program::run_with(&[text(&directory), "--settings", text(&file)]), directory, scratch }
    }

    fn reload(&self, settings: &str) {
        replace(&self.scratch.path("settings.yaml"), &format!("version: 1\n{settings}\n"));
        self.program.signal(Signal::HUP);
    }

    /// How many different answer sections 40 queries get.
    fn variants(&self, name: &str) -> usize {
        let repeated = vec![name; 40].join(" ");
        let output = self.program.dig(&format!("+tcp +keepopen {repeated}")).text;
        let sections = output.split(";; ANSWER SECTION:\n").skip(1).filter_map(|rest| rest.split("\n\n").next());
        sections.collect::<BTreeSet<_>>().len()
    }
}

#[test]
fn clients_are_located_by_settings_and_nodes_which_may_change() {
    let fixture = Fixture::new(PROXIMITY, "clients: {networks: [{cidr: 203.0.113.0/24, region: ap-southeast-1}]}");
    let program = &fixture.program;
    let from = |subnet: &str| format!("{WEB} +subnet={subnet}");
    let reply = program.dig(&from("203.0.113.7/32"));
    assert_eq!(reply.data(), TOKYO);
    assert!(reply.text.contains("CLIENT-SUBNET: 203.0.113.7/32/24"), "{}", reply.text);
    assert_eq!(program.metric("mcdns_dns_steered_answers_total", "pool=\"tokyo-1\""), 1);
    assert_eq!(program.data(&from("10.3.8.0/24")).len(), 4);

    let nodes = fixture.directory.join("members/tokyo-1/nodes.yaml");
    edit(&nodes, "zone: ap-northeast-1c\n", "zone: ap-northeast-1c\nspec: {podCIDR: 10.3.8.0/24}\n");
    program.until_data(&from("10.3.8.0/24"), &TOKYO);

    fixture.reload(
        "clients: {geoipDatabase: settings.yaml, networks: [{cidr: 127.0.0.0/8, cluster: ohoi-1, region: us-west-2}]}",
    );
    program.until_data(WEB, &OHIO);
    for field in ["clients.geoipDatabase", "clients.networks[0].cluster"] {
        until_equal(field, &true, || program.page(FINDINGS).1.contains(field));
    }
}

#[test]
fn addresses_rotate_until_that_is_turned_off_and_weighted_cnames_alternate() {
    let fixture = Fixture::new(WEIGHTED, "");
    assert_eq!((fixture.variants(WEB), fixture.variants("app.example.com")), (4, 2));
    fixture.reload("serve: {rotateAddresses: false}");
    until_equal("the order is fixed", &1, || fixture.variants(WEB));
}
