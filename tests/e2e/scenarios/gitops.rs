//! Checks what kubectl and our checks for Argo CD conclude from the statuses of mcdns. `gitops_tools` runs the real tools.

use std::fs;

use e2e::{
    Api, Mcdns, World,
    api::{Kind, kinds},
    argo_cd, manifests,
    mcdns::{FINDINGS, command},
    objects::{SYSTEM, domain, ingress_record, service, service_record, traffic_policy},
    programs,
    server::ADMINISTRATOR,
    sites::Sites,
    wait_for,
};
use serde_json::{Value, json};
use support::watchdog::Scratch;

use crate::{
    common::{GLOBAL, ONE, TWO, galactic},
    first_name::permissions,
    install::kubectl,
    site_configuration::{NAME, WEB, apply, until_printed, until_ttl},
    traffic::{self, backends, replica},
    tutorials::{Shell, blocks, provision_service, start_pod},
};

const POLICY: &str = "test/nginx";

/// The code blocks of docs/guides/gitops.md.
pub(crate) struct Guide {
    pub(crate) prepare: String,
    pub(crate) values: String,
    pub(crate) argo_cd: String,
    pub(crate) flux: String,
    pub(crate) add_member: String,
    cluster: String,
    pub(crate) wait: String,
    pub(crate) rollback: String,
    site_values: String,
    link: String,
}

impl Guide {
    pub(crate) fn read() -> Self {
        let page = fs::read_to_string(programs::repository().join("docs/guides/gitops.md")).expect("the guide");
        let owned = |language| blocks(&page, language).into_iter().map(str::to_owned).collect::<Vec<_>>();
        let [values, cluster, site_values] = owned("yaml").try_into().expect("three files");
        let [prepare, argo_cd, flux, account, secret, wait, rollback, link] =
            owned("sh").try_into().expect("eight scripts");
        Self {
            prepare,
            values,
            argo_cd,
            flux,
            add_member: account + &secret,
            cluster,
            wait,
            rollback,
            site_values,
            link,
        }
    }

    /// Returns the KubeFedCluster of the member, for an API server on loopback.
    pub(crate) fn cluster_at(&self, port: u16) -> String {
        self.cluster.replace("ohio-1.example.com:6443", &format!("127.0.0.1:{port}"))
    }
}

/// Waits until Argo CD's check gives this status, and a message with these words.
#[track_caller]
fn until_health(api: &Api, kind: Kind, name: &str, status: &str, words: &str) {
    wait_for(&format!("{} {name} is {status}: {words}", kind.plural), || {
        let object = api.read(kind, name).expect("an object");
        let health = argo_cd::health(&object);
        if health.starts_with(status) && health.contains(words) { Ok(()) } else { Err(health) }
    });
}

fn tiers(clusters: &[&str]) -> Value {
    json!({"failover": {"tiers": clusters.iter().map(|cluster| json!({"clusters": [cluster]})).collect::<Value>()}})
}

#[test]
fn the_guide_installs_mcdns_and_a_member_from_manifests() {
    let guide = Guide::read();
    let mut world = World::empty(1);
    let kubeconfig = world.kubeconfig("c1", ADMINISTRATOR);
    let _controller = world.member(1).start_token_controller(&kubeconfig);
    let host = world.host();
    let member = world.api(1);
    host.node("node-1", "us-west-2", "us-west-2a");
    member.node("node-1", "us-east-2", "us-east-2a");
    let shell = Shell::new(&world, &[("host", 0), ("ohio-1", 1)]);
    let run = |script: &str| shell.run(&format!("MCDNS=$PWD\n{script}"));

    run(&format!(
        "helm install mcdns deploy/chart -n {SYSTEM} --create-namespace --values - <<'END'\n{}END",
        guide.values
    ));
    let zone = format!("{SYSTEM}/galactic");
    until_health(host, kinds::DOMAIN, &zone, "Progressing", "waiting for mcdns");
    let mut mcdns = start_pod(&world, &[]);
    until_health(host, kinds::DOMAIN, &zone, "Healthy", "example.com is served");
    run(&guide.add_member);
    host.create(kinds::CLUSTER, &manifests::parse(&guide.cluster_at(world.port(1).expect("a member")))[0]);

    // The policy is ready before its Service exists.
    host.namespace("shop");
    let spec = json!({"targetRefs": [{"kind": "Service", "name": "web"}], "ttl": 7});
    host.create(kinds::TRAFFIC_POLICY, &traffic_policy(WEB, &spec));
    run(&guide.wait);
    until_health(host, kinds::TRAFFIC_POLICY, WEB, "Healthy", "no enabled source has found");

    let mut application = service(WEB);
    application["metadata"]["labels"] = json!({"mcdns.io/publish": "true"});
    member.namespace("shop");
    member.apply(kinds::SERVICE, &application);
    provision_service(member, ONE, true);
    mcdns.until_data(NAME, &[ONE]);
    assert_eq!(mcdns.ask(NAME).expect("an answer").ttl, Some(7));
    mcdns.until_page(FINDINGS, |code, findings| code == 200 && !findings.contains("ohio-1"));
}

#[test]
fn the_member_manifest_grants_what_join_grants() {
    let kubeconfig = programs::repository().join("tests/kubeconfigs/eksctl.yaml");
    let kubeconfig = kubeconfig.to_str().expect("a path");
    let granted =
        |objects: &[Value]| permissions(objects.iter().find(|one| one["kind"] == "ClusterRole").expect("a role"));
    let (succeeded, printed, log) = command(&[
        "join",
        "silent",
        "--dry-run",
        "-o",
        "yaml",
        "--sources=labels,annotations",
        "--kubeconfig",
        kubeconfig,
    ]);
    assert!(succeeded, "{log}");
    assert_eq!(granted(&manifests::read("deploy/gitops/member.yaml")), granted(&manifests::parse(&printed)));
}

#[test]
fn a_policy_is_healthy_while_its_generation_is_in_force() {
    let world = World::joined(2);
    let [mut one, mut two] = backends();
    let host = world.host();
    let until = |name, status, words| until_health(host, kinds::TRAFFIC_POLICY, name, status, words);
    let edit = |spec: Value| host.patch(kinds::TRAFFIC_POLICY, POLICY, "", &json!({"spec": spec}));
    host.namespace("test");
    host.create(kinds::DOMAIN, &domain("galactic", "example.com"));
    world.api(1).serve(POLICY, &[traffic::ONE]);
    world.api(2).serve(POLICY, &[traffic::TWO]);
    let mut spec = tiers(&["c1", "c2"]);
    spec["healthCheck"] = json!({"protocol": "TCP", "port": one.address.port(), "interval": "500ms"});
    host.create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &spec));
    until(POLICY, "Progressing", "waiting for mcdns");

    // Policies of the same second are ranked by name.
    let target = json!({"targetRefs": [{"kind": "ServiceDNSRecord", "name": "nginx"}]});
    host.create(kinds::TRAFFIC_POLICY, &traffic_policy("test/rival", &target));
    let mut mcdns = replica(&world).start();
    until(POLICY, "Healthy", "there is no");
    until("test/rival", "Healthy", "there is no");
    host.create(kinds::SERVICE_RECORD, &service_record(POLICY, "galactic", &json!({})));
    until("test/rival", "Degraded", "governed by TrafficPolicy test/nginx");
    mcdns.until_data(GLOBAL, &[traffic::ONE]);

    edit(tiers(&["cl", "c2"]));
    until(POLICY, "Degraded", "the edit drops c1");
    kubectl(&world, "wait trafficpolicy/nginx --namespace test --for condition=Ready=False");
    edit(tiers(&["c2", "c1"]));
    kubectl(&world, "wait trafficpolicy/nginx --namespace test --for condition=Ready");
    assert_eq!(world.status(kinds::TRAFFIC_POLICY, POLICY)["observedGeneration"], 3);

    one.stop();
    two.stop();
    world.until_condition(kinds::TRAFFIC_POLICY, POLICY, "Healthy", "False", "FailedOpen");
    until(POLICY, "Healthy", "in force");

    host.delete(kinds::TRAFFIC_POLICY, POLICY);
    until("test/rival", "Healthy", "in force");
    let invalid = json!({"externalTargets": [{"name": "vm", "addresses": ["192.0.2.90", "192.0.2.90"]}]});
    host.create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &invalid));
    until(POLICY, "Degraded", "spec.externalTargets");

    mcdns.stop();
    host.patch(kinds::TRAFFIC_POLICY, "test/rival", "", &json!({"spec": {"ttl": 9}}));
    until("test/rival", "Progressing", "waiting for mcdns");
}

#[test]
fn a_drain_is_healthy_from_its_start() {
    let world = galactic();
    let host = world.host();
    let name = format!("{SYSTEM}/move");
    let until = |status, words| until_health(host, kinds::DRAIN, &name, status, words);
    let edit = |spec: Value| host.patch(kinds::DRAIN, &name, "", &json!({"spec": spec}));
    host.patch(kinds::SERVICE_RECORD, POLICY, "", &json!({"spec": {"recordTTL": 1}}));
    let drain = json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "Drain",
        "metadata": {"name": "move", "namespace": SYSTEM}, "spec": {"cluster": "c3", "over": "1h"}});
    host.create(kinds::DRAIN, &drain);
    until("Progressing", "waiting for mcdns");
    let mcdns = Mcdns::start(&world);
    until("Degraded", "there is no cluster c3");

    edit(json!({"cluster": "c1"}));
    kubectl(&world, &format!("wait drain/move --namespace {SYSTEM} --for condition=Ready"));
    until("Healthy", "has moved");
    edit(json!({"over": "0s"}));
    until("Healthy", "c1 receives no more traffic");
    edit(json!({"over": "20d20d"}));
    until("Degraded", "spec.over");
    let health = argo_cd::health(&host.read(kinds::DRAIN, &name).expect("the Drain"));
    assert_eq!(health.matches("last valid version").count(), 1, "{health}");
    world.until_condition(kinds::DRAIN, &name, "Drained", "True", "Drained");
    mcdns.until_data(GLOBAL, &[TWO]);
}

#[test]
fn records_and_domains_are_degraded_by_mistakes_but_not_by_missing_addresses() {
    let world = galactic();
    let host = world.host();
    until_health(host, kinds::SERVICE_RECORD, POLICY, "Progressing", "waiting for mcdns");
    let _mcdns = Mcdns::start(&world);
    until_health(host, kinds::SERVICE_RECORD, POLICY, "Healthy", "2 addresses");
    host.create(kinds::SERVICE_RECORD, &service_record("test/absent", "galactic", &json!({})));
    world.until_condition(kinds::SERVICE_RECORD, "test/absent", "Ready", "False", "NoTargets");
    until_health(host, kinds::SERVICE_RECORD, "test/absent", "Healthy", "");
    host.patch(kinds::SERVICE_RECORD, "test/absent", "", &json!({"spec": {"domainRef": "galactix"}}));
    until_health(host, kinds::SERVICE_RECORD, "test/absent", "Degraded", "galactix");

    for (name, status) in [("test/first", "Healthy"), ("test/second", "Degraded")] {
        world.api(1).ingress(name, "www.example.com", &[ONE]);
        host.create(kinds::INGRESS_RECORD, &ingress_record(name, &["www.example.com"], 30));
        until_health(host, kinds::INGRESS_RECORD, name, status, "");
    }

    let zone = format!("{SYSTEM}/galactic");
    host.patch(kinds::DOMAIN, &zone, "", &json!({"nameServer": "ns.example.net"}));
    until_health(host, kinds::DOMAIN, &zone, "Healthy", "is served");
    host.patch(kinds::DOMAIN, &zone, "", &json!({"domain": "exmaple.com"}));
    until_health(host, kinds::DOMAIN, &zone, "Degraded", "mcdns release");
    world.until_condition(kinds::DOMAIN, &zone, "Ready", "True", "Served");
    host.patch(kinds::DOMAIN, &zone, "", &json!({"domain": "example.com"}));
    until_health(host, kinds::DOMAIN, &zone, "Healthy", "example.com is served");
    let mut misplaced = domain("other", "example.org");
    misplaced["metadata"]["namespace"] = json!("test");
    host.create(kinds::DOMAIN, &misplaced);
    until_health(host, kinds::DOMAIN, "test/other", "Degraded", SYSTEM);
}

#[test]
fn only_the_domain_of_an_agent_is_healthy_without_a_status() {
    for (role, expected) in [("agent", "Healthy"), ("server", "Progressing")] {
        let values = json!({"domain": {"name": "galactic", "zone": "example.com"}, "hostMember": {"name": "factory"},
            "site": {"role": role}});
        let chart = manifests::Manifests::of_values(&values);
        let health = argo_cd::health(chart.objects().iter().find(|one| one["kind"] == "Domain").expect("a Domain"));
        assert!(health.starts_with(expected), "{role}: {health}");
    }
}

#[test]
fn the_guide_links_sites_whose_own_copies_stay_healthy_during_a_rollout() {
    let Guide { site_values, link, .. } = Guide::read();
    let mut sites = Sites::install(&["ohio", "tokyo"], &[], &manifests::parse(&site_values)[0]);
    let home = Scratch::new("reader");
    let shell = Shell::with_kubeconfig(home.path().to_owned(), sites.kubeconfig());
    shell.run(&format!("cd\nexport MCDNS_ALLOW_LOOPBACK_TARGETS=true\n{link}"));
    for name in ["ohio", "tokyo"] {
        sites[name].mcdns.until_ready();
    }
    let [ohio, tokyo] = ["ohio", "tokyo"].map(|name| &sites[name]);
    ohio.deploy(WEB, &ohio.address(1));
    apply(ohio, 11);
    until_ttl(&sites, 11);
    apply(tokyo, 22);
    let status = format!("status --admin {}", ohio.mcdns.admin);
    until_printed(&sites, &status, "TrafficPolicy shop/web: site ohio uses its own copy");
    for site in [ohio, tokyo] {
        until_health(site.api(), kinds::TRAFFIC_POLICY, WEB, "Healthy", "in force");
    }
}

#[test]
fn a_superseded_copy_is_degraded_until_it_is_synced() {
    let sites = Sites::linked(&["ohio", "tokyo"], &[], &json!({}));
    let [ohio, tokyo] = ["ohio", "tokyo"].map(|name| &sites[name]);
    ohio.deploy(WEB, &ohio.address(1));
    apply(ohio, 11);
    until_ttl(&sites, 11);
    apply(tokyo, 22);
    until_health(tokyo.api(), kinds::TRAFFIC_POLICY, WEB, "Healthy", "in force");
    until_health(ohio.api(), kinds::TRAFFIC_POLICY, WEB, "Degraded", "superseded");
    until_health(ohio.api(), kinds::INGRESS_RECORD, WEB, "Degraded", "superseded");
    apply(ohio, 22);
    for site in [ohio, tokyo] {
        until_health(site.api(), kinds::TRAFFIC_POLICY, WEB, "Healthy", "in force");
        until_health(site.api(), kinds::INGRESS_RECORD, WEB, "Healthy", "");
    }
}
