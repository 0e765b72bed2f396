//! Events in members, the role for teams, objects that no watch selects, and commands that need the installed settings.

use std::fs;

use e2e::{
    Mcdns, World,
    api::kinds,
    mcdns::{Wanted, command_with_code},
    objects::{SYSTEM, domain, service, service_record},
    programs,
    server::ADMINISTRATOR,
    until_equal,
};
use http::Method;
use serde_json::json;

use crate::{
    admin::{assert_contains, run},
    common::{GLOBAL, ONE, TWO, galactic},
    tutorials::{Shell, blocks},
};

#[test]
fn a_member_gets_events_only_with_the_flag_of_join() {
    let world = World::empty(2);
    world.chart().install(world.host());
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    world.host().namespace("test");
    world.host().create(kinds::SERVICE_RECORD, &service_record("test/nginx", "galactic", &json!({})));
    for (number, address) in [(1, ONE), (2, TWO)] {
        world.api(number).namespace("test");
        world.api(number).node("node-1", "r1", "z1");
        world.api(number).serve("test/nginx", &[address]);
    }
    let urls = [0, 1, 2].map(|number| format!("https://127.0.0.1:{}", world.port(number).expect("a port")));
    let kubeconfig = world.kubeconfig_for(&[
        ("host", &urls[0], ADMINISTRATOR),
        ("c1", &urls[1], ADMINISTRATOR),
        ("c2", &urls[2], ADMINISTRATOR),
    ]);
    assert_contains(&run(2, &kubeconfig, "join c1 --context c2").1, &["has no KubeFedCluster"]);
    // A later join without the flag keeps the right.
    for line in ["join c1 --events", "join c1", "join c2 --events", "join c2 --events=false"] {
        run(0, &kubeconfig, line);
    }
    let mut mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);

    let mut unselected = service("test/other");
    unselected["metadata"]["labels"] = json!({"mcdns.io/publish": "yes"});
    world.api(1).apply(kinds::SERVICE, &unselected);
    mcdns.until_page("/api/v1/object?kind=svc&namespace=test&name=other", |_, page| {
        page.contains("is `yes`") && page.contains("no such object")
    });

    let has_event = |number| {
        let service = world.api(number).read(kinds::SERVICE, "test/nginx").expect("a Service");
        let uid = service["metadata"]["uid"].as_str().expect("a UID");
        let path = format!("/api/v1/events?fieldSelector=type=Warning,involvedObject.uid={uid}");
        world.api(number).request(&Method::GET, &path, None)["items"][0].is_object()
    };
    for number in [1, 2] {
        world.api(number).slice("test/nginx", &["192.0.2.80"], false);
    }
    until_equal("only c1 has an Event", &[true, false], || [1, 2].map(has_event));
    world.until_condition(kinds::DOMAIN, &format!("{SYSTEM}/galactic"), "Healthy", "False", "Error");
    let domain = world.status(kinds::DOMAIN, &format!("{SYSTEM}/galactic"));
    let mut conditions = domain["conditions"].as_array().into_iter().flatten();
    assert!(conditions.any(|one| one["type"] == "InstallationHealthy" && one["reason"] != "Error"), "{domain}");
}

#[test]
fn the_team_role_allows_policies_only_in_its_namespace() {
    let page = fs::read_to_string(programs::repository().join("docs/guides/teams.md")).expect("the page");
    let world = World::empty(0);
    world.chart().install(world.host());
    world.host().namespace("shop");
    let shell = Shell::new(&world, &[("host", 0)]);
    shell.run(blocks(&page, "sh").last().expect("a RoleBinding"));

    let kubectl = "kubectl --as developer --as-group shop-developers";
    let can = |request: &str| shell.run(&format!("{kubectl} auth can-i {request} || true")).trim() == "yes";
    until_equal("the binding applies", &true, || can("list events -n shop"));
    shell.run(&format!("{kubectl} apply -f - <<END\n{}END", blocks(&page, "yaml")[0]));
    shell.run(&format!("{kubectl} -n shop describe trafficpolicy web"));
    shell.run(&format!("{kubectl} -n shop delete trafficpolicy web"));
    for request in [
        "create trafficpolicies -n default",
        "update trafficpolicies --subresource status -n shop",
        "create dnsendpoints.multiclusterdns.kubefed.io -n shop",
    ] {
        assert!(!can(request), "{request}");
    }
}

#[test]
fn commands_that_compute_from_the_host_use_the_installed_settings() {
    let (world, settings) = (galactic(), json!({"version": 1, "allowLoopbackTargets": true}));
    world.api(2).balance(kinds::SERVICE, "test/nginx", &["127.0.0.2"]);
    let _mcdns = Wanted::new(&world).settings(&settings).start();
    until_equal("the status has the target", &true, || {
        world.status(kinds::SERVICE_RECORD, "test/nginx").to_string().contains("\"127.0.0.2\"")
    });
    let path = format!("/api/v1/namespaces/{SYSTEM}/configmaps");
    let map = json!({"metadata": {"name": "a-settings", "labels": {"app.kubernetes.io/part-of": "mcdns"}},
        "data": {"settings.yaml": settings.to_string()}});
    world.host().request(&Method::POST, &path, Some(&map));
    let (_, records, notes) =
        command_with_code(&["records", "--kubeconfig", &world.kubeconfig("host", ADMINISTRATOR).to_string_lossy()]);
    world.host().request(&Method::DELETE, &format!("{path}/a-settings"), None);
    assert!(records.contains("127.0.0.2") && notes.contains("the installed settings"), "{records}{notes}");
}
