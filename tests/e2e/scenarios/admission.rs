//! Conditions of rejected and unserved objects.

use e2e::{
    World,
    api::kinds,
    mcdns::Wanted,
    objects::{SYSTEM, ingress_record, service_record},
};
use serde_json::json;

use crate::common::{GLOBAL, ONE, galactic};

fn create_endpoint(world: &World, namespace: &str, name: &str, record_type: &str, target: &str) {
    let endpoint = json!({
        "apiVersion": "multiclusterdns.kubefed.io/v1alpha1",
        "kind": "DNSEndpoint",
        "metadata": {"namespace": namespace, "name": namespace},
        "spec": {"endpoints": [{"dnsName": name, "recordType": record_type, "targets": [target]}]},
    });
    world.host().create(kinds::DNS_ENDPOINT, &endpoint);
}

#[test]
fn rejected_and_unserved_objects_show_the_cause() {
    let world = galactic();
    let host = world.host();
    host.patch(kinds::DOMAIN, &format!("{SYSTEM}/galactic"), "", &json!({"allowedNamespaces": ["test"]}));
    host.namespace("stranger");
    create_endpoint(&world, "stranger", "_acme-challenge.example.com", "TXT", "token");
    create_endpoint(&world, "test", GLOBAL, "MX", "10 mail.example.net");
    host.create(kinds::SERVICE_RECORD, &service_record("test/lost", "galatic", &json!({})));
    host.create(kinds::INGRESS_RECORD, &ingress_record("test/typo", &["www.exmaple.com"], 0));
    world.api(1).ingress("test/typo", "www.exmaple.com", &[ONE]);
    world.api(2).balance(kinds::SERVICE, "test/nginx", &["lb.example.net"]);
    let hosts = world.folder("resolver").join("hosts");
    std::fs::write(&hosts, "").expect("an empty hosts file");
    let mcdns = Wanted::new(&world).settings(&json!({"sources": {"hosts": hosts}})).start();

    mcdns.until_data(GLOBAL, &[ONE]);
    mcdns.until_data(&format!("{GLOBAL} MX"), &["10 mail.example.net."]);
    world.until_warning("stranger", &["allowedNamespaces"]);
    mcdns.until_code("_acme-challenge.example.com TXT", "NXDOMAIN");

    world.until_condition(kinds::SERVICE_RECORD, "test/lost", "Degraded", "True", "DomainMissing");
    world.until_condition(kinds::INGRESS_RECORD, "test/typo", "Degraded", "True", "OutsideZones");
    world.until_condition(kinds::INGRESS_RECORD, "test/typo", "Ready", "False", "OutsideZones");
    world.until_warning("typo", &["www.exmaple.com"]);

    world.until_condition(kinds::SERVICE_RECORD, "test/nginx", "Degraded", "True", "HostNameUnresolved");
    let status = world.status(kinds::SERVICE_RECORD, "test/nginx");
    assert_eq!(status["dns"][1]["loadBalancer"]["ingress"], json!([{"hostname": "lb.example.net"}]), "{status}");
}
