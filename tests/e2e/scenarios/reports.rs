//! Servers and commands that take discovered names from the site's report.

use e2e::{
    Api, World,
    api::kinds,
    manifests::Manifests,
    mcdns::{FINDINGS, Mcdns, Wanted, command_with_code},
    objects::{SYSTEM, domain, service, slice, traffic_policy},
    until_equal,
};
use serde_json::{Value, json};

use crate::common::{FIRST, GLOBAL, ONE, SECOND, TWO};

/// A name that only the primary has.
const ONLY_FIRST: &str = "api.test.galactic.svc.example.com";
const NOWHERE: &str = "nothing.test.galactic.svc.example.com";

/// Creates a labelled Service with a ready endpoint.
pub(crate) fn deploy(api: &Api, name: &str, address: &str) {
    api.namespace(name.split_once('/').expect("a namespace").0);
    for (kind, mut object) in
        [(kinds::SERVICE, service(name)), (kinds::ENDPOINT_SLICE, slice(name, &["10.0.0.1"], true))]
    {
        object["metadata"]["labels"]["mcdns.io/publish"] = json!("true");
        api.apply(kind, &object);
    }
    api.balance(kinds::SERVICE, name, &[address]);
}

fn start(world: &World) -> Mcdns {
    let settings = json!({"sources": {"discovery": {"domain": "galactic", "from": ["labels"]},
        "kubernetes": {"health": {"grace": "1h"}}}});
    Wanted::new(world).settings(&settings).start()
}

/// `c1` is the primary and `c2` the standby. Returns a leader whose report a host-only server has read.
fn reported() -> (World, Mcdns, Mcdns) {
    let world = World::joined(2);
    world.host().namespace("test");
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    let policy = json!({"targetRefs": [{"kind": "Service", "name": "nginx"}],
        "failover": {"tiers": [{"clusters": ["c1"]}, {"clusters": ["c2"]}]}});
    world.host().create(kinds::TRAFFIC_POLICY, &traffic_policy("test/nginx", &policy));
    deploy(world.api(1), "test/nginx", ONE);
    deploy(world.api(1), "test/api", ONE);
    deploy(world.api(2), "test/nginx", TWO);
    let leader = start(&world);

    Manifests::of_chart_with(&["hostReader.create=true"]).install(world.host());
    let kubeconfig = world.kubeconfig("host", &world.host().token(&format!("{SYSTEM}/mcdns-reader"), 3600));
    let edge = Wanted::new(&world).kubeconfig(&kubeconfig).argument("--host-only").start();
    for (name, address) in [(GLOBAL, ONE), (FIRST, ONE), (SECOND, TWO), (ONLY_FIRST, ONE)] {
        edge.until_data(name, &[address]);
    }
    world.until_endpoints(&endpoint(), &ENDPOINTS);
    (world, leader, edge)
}

fn endpoint() -> String {
    format!("{SYSTEM}/mcdns.service.test.nginx")
}

const ENDPOINTS: [&str; 5] = [
    "nginx.test.galactic.svc.example.com 60 A 192.0.2.1",
    "nginx.test.galactic.svc.r1.example.com 60 A 192.0.2.1",
    "nginx.test.galactic.svc.r2.example.com 60 A 192.0.2.2",
    "nginx.test.galactic.svc.z1.r1.example.com 60 A 192.0.2.1",
    "nginx.test.galactic.svc.z2.r2.example.com 60 A 192.0.2.2",
];

/// Waits until a leader writes DNSEndpoints, by way of a new Service in the standby.
fn until_writing(world: &World, name: &str) {
    deploy(world.api(2), &format!("test/{name}"), TWO);
    let endpoint = format!("{SYSTEM}/mcdns.service.test.{name}");
    until_equal(&endpoint, &true, || world.host().read(kinds::DNS_ENDPOINT, &endpoint).is_ok());
}

#[test]
fn a_host_only_server_steers_labelled_services_and_keeps_them_without_the_host() {
    let (mut world, _leader, mut edge) = reported();
    edge.until_code(NOWHERE, "NXDOMAIN");
    world.api(1).patch(kinds::ENDPOINT_SLICE, "test/nginx-1", "", &json!({"endpoints": []}));
    edge.until_data(GLOBAL, &[TWO]);

    // The leader notices that the report is gone, and readers accept the new one.
    world.host().clear(kinds::SITE_REPORT).expect("the reports are deleted");
    world.api(2).balance(kinds::SERVICE, "test/nginx", &["192.0.2.12"]);
    edge.until_data(GLOBAL, &["192.0.2.12"]);
    edge.until_page(FINDINGS, |_, page| !page.contains("SiteReport"));

    let kubeconfig = world.kubeconfig("host", &world.host().token(&format!("{SYSTEM}/mcdns-reader"), 3600));
    let (code, output, errors) =
        command_with_code(&["clusters", "-o", "json", "--kubeconfig", &kubeconfig.to_string_lossy()]);
    assert_eq!(code, Some(0), "{errors}");
    let rows: Value = serde_json::from_str(&output).expect("JSON");
    assert_eq!([&rows[0]["records"], &rows[1]["records"]], [1, 1], "{output}");

    edge.stop();
    world.host_server().kill();
    edge.revive();
    edge.until_data(GLOBAL, &["192.0.2.12"]);
    edge.until_data(ONLY_FIRST, &[ONE]);
    world.host_server().revive();
}

#[test]
fn a_replica_without_state_neither_denies_nor_fails_over_a_silent_member() {
    let (mut world, mut leader, edge) = reported();
    leader.stop();
    world.member(1).suspend();

    let mut new = start(&world);
    new.until_ready();
    for name in [GLOBAL, ONLY_FIRST] {
        assert_eq!(new.ask(name).expect("an answer").data, [ONE], "{name}");
    }
    new.until_code(NOWHERE, "NXDOMAIN");
    until_writing(&world, "second");
    assert_eq!(world.endpoints(&endpoint()), ENDPOINTS);
    new.stop();

    // Without a report, the names of the member are unknown rather than absent.
    world.host().clear(kinds::SITE_REPORT).expect("the reports are deleted");
    world.member(1).kill();
    let mut new = start(&world);
    new.until_page("/readyz", |_, page| page.contains("in member c1: neither read nor reported"));
    for name in [GLOBAL, ONLY_FIRST, NOWHERE] {
        assert_eq!(new.ask(name).expect("an answer").code, "SERVFAIL", "{name}");
    }
    until_writing(&world, "third");
    assert_eq!(world.endpoints(&endpoint()), ENDPOINTS);
    edge.until_data("third.test.galactic.svc.example.com", &[TWO]);
    assert_eq!(edge.ask(ONLY_FIRST).expect("an answer").data, [ONE], "the last good entries stay");

    world.member(1).revive();
    new.until_data(ONLY_FIRST, &[ONE]);
    new.until_code(NOWHERE, "NXDOMAIN");
}

#[test]
fn without_the_rights_for_the_report_a_replica_serves_what_it_reads_and_denies_nothing_else() {
    let mut world = World::joined(2);
    Manifests::of_chart_with(&["report.enabled=false"]).install(world.host());
    let account = world.host().token(&world.chart().account(), 3600);
    let account = Api::new(&world.host_server().url(), world.authority().der(), &account);
    until_equal("the rights are gone", &Some(403), || {
        account.try_request(&http::Method::GET, &mcdns_crds::report::path(SYSTEM), None).err().map(|error| error.code)
    });
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    deploy(world.api(1), "test/api", ONE);
    let mut mcdns = start(&world);
    mcdns.until_data(ONLY_FIRST, &[ONE]);
    mcdns.until_code(NOWHERE, "NXDOMAIN");
    mcdns.until_page(FINDINGS, |_, page| page.contains("SiteReport"));
    until_writing(&world, "second");

    // The watch and the writer each try again, without a new line in the log.
    let lines = || {
        let log = std::fs::read_to_string(mcdns.folder().join("log")).expect("a log");
        log.lines().filter(|line| line.to_lowercase().contains("sitereport")).map(str::to_owned).collect::<Vec<_>>()
    };
    let refusals = || {
        let metrics = world.host().metrics().expect("metrics");
        e2e::sum_of_metric(&metrics, "authorization_attempts_total", "no-opinion").unwrap_or_default()
    };
    let before = refusals();
    until_equal("the report is asked for again", &true, || refusals() >= before + 3.0);
    assert!(lines().len() <= 2, "{:#?}", lines());
    assert_eq!(mcdns.metric("mcdns_stale_sources", ""), Some(0.0), "{:?}", mcdns.page("/readyz"));
    assert_eq!(world.host().list(kinds::SITE_REPORT), Ok(Vec::new()));
    mcdns.stop();

    world.member(1).kill();
    let mut new = start(&world);
    new.until_ready();
    new.until_data("second.test.galactic.svc.example.com", &[TWO]);
    assert_eq!(new.ask(ONLY_FIRST).expect("an answer").code, "SERVFAIL");
}
