//! cert-manager and Pebble, with the Issuer of docs/guides/dynamic-updates.md.

use std::{fs, net::Ipv4Addr};

use data_encoding::BASE64;
use e2e::{
    acme::Pebble,
    api::{Kind, kinds},
    load_balancer::LoadBalancer,
    mcdns::request,
    objects::SYSTEM,
    programs,
    unbound::Unbound,
    wait_for,
};
use serde_json::{Value, json};
use support::process::installed;

use super::{isolated, platform::Platform, pods::LOAD_BALANCER};
use crate::tutorials::blocks;

const CERTIFICATE: Kind = Kind { group: "apis/cert-manager.io/v1", plural: "certificates", namespaced: true };
const CHALLENGE: Kind = Kind { group: "apis/acme.cert-manager.io/v1", plural: "challenges", namespaced: true };
const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";

#[test]
fn cert_manager_gets_a_wildcard_certificate_from_a_signed_zone_with_two_replicas() {
    isolated(|| {
        let platform = Platform::start(&["host"]);
        let host = platform.world.host();
        let page =
            fs::read_to_string(programs::repository().join("docs/guides/dynamic-updates.md")).expect("the guide");
        let anchor = install_signed_zone(&platform);

        let replicas = platform.pods.addresses();
        let service = LoadBalancer::start(LOAD_BALANCER, replicas[0].0);
        let unbound = Unbound::validating(&anchor, &[("example.com", &[(LOAD_BALANCER, 53).into()])]);
        let _resolver = LoadBalancer::start(Ipv4Addr::LOCALHOST, unbound.address);
        let pebble = Pebble::start(unbound.address);
        start_cert_manager(&platform, &pebble);

        host.namespace("shop");
        platform.run(blocks(&page, "sh")[0]);
        let issuer = blocks(&page, "yaml").into_iter().find(|block| block.contains(LETS_ENCRYPT)).expect("the Issuer");
        platform.write("issuer.yaml", &issuer.replace(LETS_ENCRYPT, &pebble.directory));
        platform.run("kubectl apply --filename issuer.yaml");
        let certificate = json!({"apiVersion": "cert-manager.io/v1", "kind": "Certificate",
            "metadata": {"name": "wildcard", "namespace": "shop"},
            "spec": {"secretName": "wildcard", "dnsNames": ["*.example.com"], "issuerRef": {"name": "letsencrypt"}}});
        host.create(CERTIFICATE, &certificate);

        let mut turns = replicas.iter().cycle();
        let chain = wait_for("the certificate is issued", || {
            service.forward_to(turns.next().expect("a replica").0);
            let secret = host.read(kinds::SECRET, "shop/wildcard").unwrap_or_default();
            let chain = secret["data"]["tls.crt"].as_str().map(str::to_owned);
            chain.ok_or_else(|| format!("{:?}", host.list(CHALLENGE)))
        });
        platform.write("chain.pem", &String::from_utf8_lossy(&BASE64.decode(chain.as_bytes()).expect("Base64")));
        let described = platform.run("openssl x509 -in chain.pem -noout -issuer -ext subjectAltName");
        assert!(described.contains("Pebble") && described.contains("DNS:*.example.com"), "{described}");
        platform.pods.until_answer("_acme-challenge.example.com TXT", &[]);
    });
}

/// Returns the DS record of the zone.
fn install_signed_zone(platform: &Platform) -> String {
    platform.write("values.yaml", &platform.guide.values);
    platform.run(&format!(
        "openssl rand -base64 32 | tr -d '\\n' > acme.secret
        kubectl create namespace {SYSTEM}
        kubectl --namespace {SYSTEM} create secret generic mcdns-update-keys --from-file=acme=acme.secret
        helm install mcdns $MCDNS/deploy/chart --namespace {SYSTEM} --wait --values values.yaml \\
            --values $MCDNS/deploy/chart/examples/public-zone.yaml --set 'advertise={{{LOAD_BALANCER}}}'"
    ));
    wait_for("both replicas sign the zone", || {
        if platform.pods.answer("example.com DNSKEY")?.is_empty() {
            return Err("there is no DNSKEY".to_owned());
        }
        let (_, page) = request(platform.pods.addresses()[0].1, "GET", "/api/v1/dnssec", None)?;
        let zones: Value = serde_json::from_str(&page).expect("JSON");
        zones[0]["ds"].as_str().map(str::to_owned).ok_or(page)
    })
}

fn start_cert_manager(platform: &Platform, pebble: &Pebble) {
    let program = tools::ARGO_CD.path().with_file_name("cert-manager");
    platform.install_crds(&program.with_file_name("../crds"), "*cert-manager*.yaml");
    // cert-manager asks the zone's name servers directly, and finds their addresses with the system's resolver.
    let script = r#"echo 'nameserver 127.0.0.1' > resolv.conf; mount --bind resolv.conf /etc/resolv.conf; exec "$@""#;
    let mut command = platform.controller(&installed("unshare"));
    command.env("SSL_CERT_FILE", &pebble.authority).args(["--mount", "sh", "-ec", script, "sh"]);
    platform.spawn("cert-manager", command.arg(program).arg(&platform.kubeconfig).arg("127.0.0.1:53"));
}
