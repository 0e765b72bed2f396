//! `mcdns link`, `unlink` and `coordinator`, and docs/guides/region-loss.md with its values, policy and commands.

use std::{fs, net::SocketAddr};

use e2e::{
    api::kinds,
    backend::Backend,
    dnssec::assert_delv_validates,
    manifests::parse,
    mcdns::request,
    objects::{SYSTEM, merge},
    programs,
    recorder::Recorder,
    sites::Sites,
    until_equal,
};
use serde_json::{Value, json};
use support::free_address;

use crate::{traffic_guides::Guide, tutorials::verdict_is_ok};

const NAME: &str = "web.shop.galactic.svc.example.com";
const MISSING: &str = "missing.example.com";

#[test]
fn two_installations_and_one_link_survive_the_loss_of_the_first_region() {
    let page = fs::read_to_string(programs::repository().join("docs/guides/region-loss.md")).expect("the guide");
    let Guide { documents, commands } = Guide::parse(&page);
    let [values, policy] = &documents[..] else { panic!("not followed: {documents:#?}") };
    let commands: Vec<&str> = commands.iter().map(|line| line.trim_start_matches("mcdns ")).collect();
    let [first, second, link, list, simulate, lookup, print_ds, coordinator, unlink, status] = commands[..] else {
        panic!("not followed: {commands:#?}")
    };
    let mut sites = Sites::install_each(&[release(first, values), release(second, values)]);
    let [ohio, tokyo] = ["ohio", "tokyo"].map(|name| sites[name].address(1));
    let port = free_address().port();
    let [mut ohio_backend, _tokyo_backend] = [("ohio", &ohio), ("tokyo", &tokyo)].map(|(name, address)| {
        sites[name].deploy("shop/web", address);
        Backend::start(SocketAddr::new(address.parse().expect("an address"), port))
    });
    for name in ["ohio", "tokyo"] {
        sites[name].mcdns.until_page("/readyz", |code, body| code == 503 && body.contains("site.join"));
    }
    sites.run(link);
    sites["ohio"].mcdns.until_ready();
    assert_eq!(coordinators(&sites, "tokyo"), ["ohio"]);
    // There is no Pod to forward a port to.
    let ds = sites.run(&print_ds.replace("--context ohio", &format!("--admin {}", sites["ohio"].mcdns.admin)));
    let assert_serves = |site: &e2e::sites::Site, addresses: &[&str]| {
        site.mcdns.until_data(NAME, addresses);
        site.mcdns.until_code(MISSING, "NXDOMAIN");
        assert_delv_validates(site.mcdns.server, ds.trim(), &[NAME, MISSING]);
    };

    assert!(sites.run(list).contains("ohio"));
    sites["tokyo"].mcdns.until_ready();
    sites.servers().for_each(|site| assert_serves(site, &[&ohio, &tokyo]));
    let before = link_state(&sites);
    sites.run(link);
    assert_eq!(link_state(&sites), before);

    let mut policy = policy.clone();
    policy["spec"]["healthCheck"]["protocol"] = "HTTP".into();
    policy["spec"]["healthCheck"]["port"] = port.into();
    sites["ohio"].api().apply(kinds::TRAFFIC_POLICY, &policy);
    sites.servers().for_each(|site| assert_serves(site, &[&ohio]));
    assert!(sites.run(&simulate.replace("us-east-2", "r1")).contains(NAME));
    let (lookup, _) = lookup.split_once(" --server").expect("servers");
    let [one, two] = ["ohio", "tokyo"].map(|name| sites[name].mcdns.server);
    assert!(sites.run(&format!("{lookup} --server {one} --server {two}")).contains(&ohio));
    let until_ok = |sites: &Sites, name: &str| {
        let status = status.replace("--context tokyo", &format!("--admin {}", sites[name].mcdns.admin));
        e2e::wait_for("the verdict ok", || verdict_is_ok(sites.run(&status)));
    };
    until_ok(&sites, "ohio");
    until_ok(&sites, "tokyo");

    // Tokyo lacks the namespace of this object.
    sites["ohio"].api().namespace("blog");
    sites["ohio"].api().apply(kinds::TRAFFIC_POLICY, &e2e::objects::traffic_policy("blog/web", &json!({"ttl": 5})));
    until_equal("Tokyo knows the policy", &true, || sites.run(&format!("{unlink} --dry-run")).contains("blog/web"));

    let recorder = Recorder::start(&sites["tokyo"].mcdns, &[NAME]);
    sites["ohio"].kill();
    ohio_backend.stop();
    assert_serves(&sites["tokyo"], &[&tokyo]);
    sites.run(coordinator);
    assert_eq!(coordinators(&sites, "tokyo"), ["tokyo"]);
    assert_refused(&sites, unlink, "blog/web cannot be copied to tokyo: the namespace blog is missing");
    sites["tokyo"].api().namespace("blog");
    sites.run(unlink);
    let copy = sites["tokyo"].api().read(kinds::TRAFFIC_POLICY, "shop/web").expect("a copy");
    assert_eq!(copy["spec"]["failover"]["tiers"], policy["spec"]["failover"]["tiers"]);
    assert_refused(&sites, "unlink tokyo --context tokyo", "the last server");
    assert_serves(&sites["tokyo"], &[&tokyo]);
    let mut without_ohio = policy.clone();
    without_ohio["spec"]["failover"]["tiers"] = json!([{"clusters": ["tokyo"]}]);
    sites["tokyo"].api().patch(kinds::TRAFFIC_POLICY, "shop/web", "", &without_ohio);
    sites["tokyo"].api().delete(kinds::TRAFFIC_POLICY, "blog/web");
    until_ok(&sites, "tokyo");
    sites["tokyo"].api().patch(kinds::TRAFFIC_POLICY, "shop/web", "", &policy);

    // Ohio returns with its side of the old link, and is linked anew.
    sites["ohio"].revive();
    ohio_backend.revive();
    sites["tokyo"].api().finish_namespaces().expect("the old inbox is gone");
    sites.run(link);
    sites.servers().for_each(|site| assert_serves(site, &[&ohio]));
    assert_eq!(coordinators(&sites, "ohio"), ["tokyo"]);
    recorder.finish().assert_never_denied(NAME);

    assert_says(
        &sites,
        "unlink tokyo --context tokyo",
        "keeps its DNSSEC keys and provider credentials; with site.join",
    );
    assert_says(&sites, "unlink tokyo --context tokyo", "nothing to delete");
    assert_eq!(coordinators(&sites, "ohio"), ["ohio"]);
    assert_eq!(sites["tokyo"].api().list(kinds::SITE).expect("Sites").len(), 0);
}

#[test]
fn an_agent_is_linked_from_printed_objects_limited_and_unlinked() {
    const LINK: &str = "link ohio --agent factory";
    let sites = Sites::install(&["ohio"], &["factory"], &json!({"admin": {"hostActions": false}}));
    let (ohio, factory) = (&sites["ohio"], &sites["factory"]);
    factory.deploy("shop/web", &factory.address(1));
    assert_refused(&sites, "link ohio factory", "installed as an agent");
    ohio.api().namespace("mcdns-site-factory");
    assert_refused(&sites, LINK, "does not belong to this link");

    for object in parse(&sites.run(&format!("{LINK} --namespaces blog --dry-run -o yaml"))) {
        assert_ne!(object["kind"], "Secret");
        let annotations = &object["metadata"]["annotations"];
        assert_eq!(annotations["argocd.argoproj.io/sync-options"], "Prune=false,Delete=false");
        assert_eq!(annotations["kustomize.toolkit.fluxcd.io/prune"], "disabled");
        let site = &sites[object["metadata"]["labels"]["mcdns.io/apply-at"].as_str().expect("a site")];
        match object["kind"].as_str() {
            Some("Site") => drop(site.api().apply(kinds::SITE, &object)),
            Some("Namespace") => drop(site.api().apply(kinds::NAMESPACE, &object)),
            _ => {}
        }
    }
    sites.run(LINK);
    let site = ohio.api().read(kinds::SITE, &format!("{SYSTEM}/factory")).expect("a Site");
    assert_eq!(site["metadata"]["generation"], 1);
    ohio.mcdns.until_code(NAME, "NXDOMAIN");
    sites.run(&format!("{LINK} --all-namespaces"));
    ohio.mcdns.until_data(NAME, &[&factory.address(1)]);
    for (limit, expected) in [
        ("--namespaces shpo", "withdraw its addresses in the namespace shop"),
        ("--namespaces shpo --dry-run", "did you mean `shop`?"),
        ("--clusters factroy", "withdraw the cluster factory"),
    ] {
        assert_refused(&sites, &format!("{LINK} {limit}"), expected);
    }
    assert_says(&sites, &format!("{LINK} --namespaces shop,blog"), "has no namespace blog");
    assert_says(&sites, &format!("{LINK} --namespaces shpo --withdraw"), "withdraw its addresses");
    ohio.mcdns.until_code(NAME, "NXDOMAIN");
    until_equal("the limit", &true, || sites.run("sites --context ohio").contains("nothing in namespace shpo"));
    assert!(sites.run(&format!("explain {NAME} --context ohio")).contains("spec.namespaces [shpo]"));
    sites.run(&format!("{LINK} --namespaces shop"));
    ohio.mcdns.until_data(NAME, &[&factory.address(1)]);
    assert_refused(&sites, "unlink factroy", "there is no Site factroy; did you mean `factory`?");
    assert_refused(&sites, "coordinator factory", "not a linked server");
    for cluster in ["ohio", "factory"] {
        let path = format!("/api/v1/clusters/{cluster}/cordon");
        let (code, body) = request(ohio.mcdns.admin, "POST", &path, None).expect("a response");
        assert!(code == 502 && body.contains("kubefedclusters"), "{code} {body}");
    }

    // Without any Site, the agent still reports and keeps its limits.
    sites.all().iter().for_each(|site| site.api().clear(kinds::SITE).expect("deleted Sites"));
    ohio.mcdns.until_log_has("site factory stays linked");
    factory.deploy("shop/web", &factory.address(2));
    ohio.mcdns.until_data(NAME, &[&factory.address(2)]);
    assert_says(&sites, LINK, "namespaces: shop");
    assert_refused(&sites, "join twin --cluster-context ohio --host-cluster-context ohio", "a member for this cluster");

    sites.run("unlink factory");
    ohio.mcdns.until_code(NAME, "NXDOMAIN");
    assert_eq!(factory.api().list(kinds::SITE).expect("Sites").len(), 0);
    assert!(factory.api().read(kinds::SECRET, &format!("{SYSTEM}/mcdns-site-ohio")).is_err());
    assert_eq!(sites.run("unlink factory --dry-run"), "");
    assert_says(&sites, "unlink factory", "nothing to delete");

    // A restore has lost the Site of this one.
    sites.run("unlink depot --force --dry-run");
    assert_refused(&sites, "unlink depot", "--force");
    assert_refused(&sites, "unlink depot --force --context factory", "no linked server was reached");
    assert_says(&sites, "unlink depot --force", "recorded as unlinked");
    assert_says(&sites, "unlink depot", "nothing to delete");
}

#[test]
fn repeating_an_unlink_neither_overwrites_an_edit_nor_restores_a_deleted_policy() {
    const UNLINK: &str = "unlink tokyo --context paris";
    let mut sites = Sites::linked(&["ohio", "tokyo", "paris"], &[], &json!({}));
    sites["tokyo"].api().apply(kinds::TRAFFIC_POLICY, &e2e::objects::traffic_policy("shop/web", &json!({"ttl": 5})));
    until_equal("the policy is reported", &true, || sites.run(&format!("{UNLINK} --dry-run")).contains("shop/web"));
    assert!(!sites.run(&format!("{UNLINK} --dry-run --no-copy")).contains("shop/web"));

    sites["paris"].mcdns.kill();
    sites["paris"].api().apply(kinds::TRAFFIC_POLICY, &e2e::objects::traffic_policy("shop/web", &json!({"ttl": 6})));
    assert_refused(&sites, UNLINK, "has not reported its own version");
    sites["paris"].api().delete(kinds::TRAFFIC_POLICY, "shop/web");

    sites["paris"].server.kill();
    assert_refused(&sites, "unlink tokyo --context ohio", "may have a newer report of tokyo");
    assert_eq!(sites["ohio"].api().list(kinds::SITE).expect("Sites").len(), 3);
    assert_refused(&sites, "unlink tokyo --context ohio --force", "paris was not reached, and keeps its side");
    sites["ohio"].api().read(kinds::TRAFFIC_POLICY, "shop/web").expect("a copy");
    sites["ohio"].api().delete(kinds::TRAFFIC_POLICY, "shop/web");

    sites["paris"].server.revive();
    sites.run(UNLINK);
    for name in ["ohio", "paris"] {
        assert_eq!(sites[name].api().list(kinds::TRAFFIC_POLICY).expect("policies").len(), 0, "{name}");
        assert_eq!(sites[name].api().list(kinds::SITE).expect("Sites").len(), 2, "{name}");
    }
}

/// Returns the context and the values of a `helm install` command.
fn release<'a>(command: &'a str, file: &Value) -> (&'a str, Value) {
    let flag = |name: &str| command.split(' ').skip_while(|word| *word != name).nth(1).expect("the flag");
    let mut values = file.clone();
    for (path, text) in flag("--set").split(',').filter_map(|pair| pair.split_once('=')) {
        let value = text.parse::<bool>().map_or_else(|_| json!(text), Value::from);
        merge(&mut values, &path.rsplit('.').fold(value, |inner, key| json!({key: inner})));
    }
    (flag("--kube-context"), values)
}

/// Returns the generations of all Sites, and the tokens for them.
fn link_state(sites: &Sites) -> Vec<(Value, Option<Value>)> {
    let mut state = Vec::new();
    for host in sites.all() {
        for name in sites.all().iter().map(|site| &site.name) {
            let site = host.api().read(kinds::SITE, &format!("{SYSTEM}/{name}")).expect("a Site");
            let secret = host.api().read(kinds::SECRET, &format!("{SYSTEM}/mcdns-site-{name}")).ok();
            state.push((site["metadata"]["generation"].clone(), secret));
        }
    }
    state
}

fn coordinators(sites: &Sites, context: &str) -> Vec<Value> {
    let rows: Vec<Value> =
        serde_json::from_str(&sites.run(&format!("sites -o json --context {context}"))).expect("JSON");
    rows.iter().filter(|row| row["coordinator"] == true).map(|row| row["name"].clone()).collect()
}

#[track_caller]
fn assert_refused(sites: &Sites, command: &str, expected: &str) {
    let error = sites.try_run(command).expect_err(command);
    assert!(error.contains(expected), "{error}");
}

#[track_caller]
fn assert_says(sites: &Sites, command: &str, expected: &str) {
    let output = sites.command(command).output().expect(command);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && said.contains(expected), "{said}");
}
