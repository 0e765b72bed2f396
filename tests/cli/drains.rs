//! `mcdns drain` and `mcdns undrain`, at an admin port and in a host cluster.

use std::{fs, path::Path};

use serde_json::{Value, json};
use support::api_server::{ApiServer, Fault};

use crate::{
    program::{Finished, Program, Scratch, edit, eventually, replace, repository, request, run, text},
    traffic::{item, outcome, parsed},
};

const DEMO: &str = "deploy/demo/two-regions";
const WEB: &str = "web.shop.galactic.svc.example.com";
const CHECKOUT: &str = "checkout.shop.galactic.svc.example.com";
const SYSTEM: &str = "kube-federation-system";

/// A copy of the demo with TTLs that a test can wait out.
fn federation(scratch: &Scratch) -> std::path::PathBuf {
    let federation = scratch.copy_of(DEMO);
    let records = federation.join("host/shop.yaml");
    edit(&records, "recordTTL: 60", "recordTTL: 1");
    edit(&records, "recordTTL: 30", "recordTTL: 1");
    edit(&records, "  domainRef: galactic\n---", "  domainRef: galactic\n  recordTTL: 1\n---");
    federation
}

#[track_caller]
fn at(program: &Program, line: &str) -> Finished {
    run(&[&line.split(' ').collect::<Vec<_>>()[..], &["--admin", &program.admin.to_string()]].concat())
}

fn drains(program: &Program) -> Vec<Value> {
    serde_json::from_str(&program.page("/api/v1/drains").1).expect("JSON")
}

#[track_caller]
fn assert_says(finished: &Finished, part: &str) {
    assert!(finished.stderr.contains(part), "{part}\n{}", finished.summary());
}

#[test]
fn a_drain_at_the_admin_port_survives_a_restart() {
    let scratch = Scratch::new();
    let (federation, state) = (federation(&scratch), scratch.path("state"));
    let program = Program::run_with_state(&federation, &state);
    assert_says(&at(&program, "drain tokyo-1 --over 2s").expect_code(0), "created drain tokyo-1 (tokyo-1, over 2s)");
    program.kill();

    let program = Program::run_with_state(&federation, &state);
    let waited = at(&program, "drain tokyo-1 --wait -o json").expect_code(0);
    assert_says(&waited, "exists already");
    assert_says(&waited, "Drained: tokyo-1 receives no more traffic");
    assert_eq!(parsed(&waited)["drain"]["percent"], 100);
    assert_eq!(program.data(WEB), ["192.0.2.11", "192.0.2.12", "192.0.2.21"]);
    let explained = parsed(&at(&program, &format!("explain {WEB} -o json")));
    assert_eq!(item(&explained["traffic"]["steps"], "step", "drain")["removed"], json!({"tokyo-1": "it is drained"}));
    eventually("the drain is counted", || {
        let metrics = program.page("/metrics").1;
        if metrics.contains("mcdns_drains{phase=\"Drained\"} 1\n") { Ok(()) } else { Err(metrics) }
    });

    assert_says(&at(&program, "undrain tokyo-1").expect_code(0), "removed drain tokyo-1");
    program.kill();
    let program = Program::run_with_state(&federation, &state);
    assert_eq!(program.data(WEB).len(), 4);
    assert_says(&at(&program, "undrain tokyo-1").expect_code(0), "tokyo-1 has no drain");
}

#[test]
fn commands_and_the_console_name_a_target_that_leads_to_the_drained_cluster() {
    const TARGET: &str = "b2e1web-2222.elb.us-east-2.amazonaws.test";
    let scratch = Scratch::new();
    let federation = federation(&scratch);
    edit(&federation.join("hosts"), "192.0.2.21", "198.51.100.31");
    let program = Program::run(&federation);
    let warning = format!("{TARGET} (ServiceDNSRecord shop/web in ohio-2)");
    let preview = at(&program, "drain tokyo-1 --dry-run").expect_code(0);
    assert!(preview.stdout.contains(&format!("moves, but keeps {TARGET}")), "{}", preview.summary());
    assert_says(&preview, &warning);
    assert_says(&at(&program, "drain tokyo-1 --over 0s --wait").expect_code(0), &warning);
    for path in ["/", "/ui/cluster?name=tokyo-1", "/ui/what-if?action=drain&cluster=tokyo-1"] {
        let page = program.page(path).1;
        assert!(page.contains(&warning) && !page.contains("no more traffic"), "{path}: {page}");
    }
}

#[test]
fn a_dry_run_and_a_wait_name_what_keeps_the_cluster() {
    let scratch = Scratch::new();
    let program = Program::run(&federation(&scratch));
    let preview = parsed(&at(&program, "drain ohio-1 --dry-run -o json").expect_code(0));
    assert_eq!(outcome(&preview, WEB), json!(["Moved", ["ohio-2", "tokyo-1"]]));
    assert_eq!(outcome(&preview, CHECKOUT), json!(["Kept", ["ohio-1"]]));
    assert_eq!((drains(&program).len(), program.data(WEB).len()), (0, 4));

    assert_says(&at(&program, "drain ohio-1 --over 0s").expect_code(0), "a restart ends the drain");
    program.until_data(WEB, &["192.0.2.21", "198.51.100.31"]);
    let waited = at(&program, "drain ohio-1 --wait --timeout 1s").expect_code(1);
    assert_says(&waited, &format!("Blocked: these names have no healthy pool to move to, and keep ohio-1: {CHECKOUT}"));
    assert_says(&waited, "timed out");
    assert_says(&at(&program, "drain ohio-1 --wait").expect_code(1), "is blocked, and continues");
    assert_eq!(program.data(CHECKOUT), ["192.0.2.41"]);
}

#[test]
fn drains_with_different_scopes_coexist() {
    let program = Program::run(Path::new(DEMO));
    at(&program, "drain ohio-1 --record shop/web --to ohio-2").expect_code(0);
    at(&program, "drain ohio-1 --record storefront --record checkout").expect_code(0);
    assert_says(&at(&program, "drain ohio-1 --record checkout --record storefront").expect_code(0), "exists already");
    let updated = at(&program, "drain ohio-1 --record shop/web --over 1h").expect_code(0);
    assert_says(&updated, "(ohio-1 to ohio-2, records shop/web, over 1h)");
    assert_eq!(drains(&program).len(), 2);
    assert!(program.dig(WEB).answer[0].contains(" 5 IN A "), "the TTL is lowered first");

    assert_says(&at(&program, "undrain ohio-1 --namespace shop").expect_code(0), "no drain with this scope");
    let removed = parsed(&at(&program, "undrain ohio-1 --record shop/web -o json").expect_code(0));
    assert_eq!(removed["removed"][0]["records"], json!(["shop/web"]));
    assert_eq!(removed["remaining"][0]["records"], json!(["checkout", "storefront"]));
    at(&program, "undrain ohio-1").expect_code(0);
    assert_eq!(drains(&program).len(), 0);
}

#[test]
fn mistakes_are_refused_and_start_nothing() {
    let program = Program::run(Path::new(DEMO));
    for (line, expected) in [
        ("drain ohio1", "did you mean `ohio-1`?"),
        ("drain ohio-1 --to tokyo", "there is no cluster tokyo"),
        ("drain ohio-1 --to ohio-1", "name another cluster"),
        ("drain ohio-1 --record wbe", "wbe matches no record"),
        ("drain ohio-1 --namespace shops --dry-run", "shops matches no record"),
        ("drain ohio-1 --namespace=", "it is empty"),
        ("drain ohio-1 --namespace ,", "spec.namespaces"),
        ("drain ohio-1 --ttl 0", "spec.ttl"),
        ("drain ohio-1 --over soon", "not a valid duration"),
    ] {
        assert_says(&at(&program, line).expect_code(2), expected);
    }
    assert_eq!(drains(&program).len(), 0);
}

#[test]
fn a_drain_from_a_file_is_shown_and_left_to_its_file() {
    let scratch = Scratch::new();
    let federation = federation(&scratch);
    let drain = format!(
        "apiVersion: mcdns.io/v1alpha1\nkind: Drain\nmetadata: {{name: upgrade, namespace: {SYSTEM}}}\n\
         spec: {{cluster: tokyo-1}}\n"
    );
    replace(&federation.join("host/drain.yaml"), &drain);
    let table = run(&["clusters", text(&federation)]).expect_code(0).stdout;
    assert!(table.contains("\tREASON\tDRAINS\n") && table.ends_with("\tupgrade: Drained 100%\n"), "{table}");

    let program = Program::run(&federation);
    assert_says(&at(&program, "drain tokyo-1").expect_code(0), "drain upgrade (tokyo-1, over 10m) exists already");
    assert_says(&at(&program, "drain tokyo-1 --over 1s").expect_code(2), "host/drain.yaml:1; edit or delete it there");
    assert_says(&at(&program, "undrain tokyo-1").expect_code(1), "host/drain.yaml:1; edit or delete it there");
    assert_eq!(drains(&program)[0]["source"]["kind"], "file");
}

/// A host with the demo's clusters and one record, whose policy's status claims that all addresses pass.
pub(crate) fn host() -> ApiServer {
    let server = ApiServer::host();
    for file in ["host/clusters.yaml", "host/domain.yaml"] {
        let objects =
            serde_saphyr::from_multiple(&fs::read_to_string(repository().join(DEMO).join(file)).expect("a file"));
        objects.expect("YAML").into_iter().for_each(|object| server.put(object));
    }
    let entry = |cluster, ip| json!({"cluster": cluster, "loadBalancer": {"ingress": [{"ip": ip}]}});
    server.put(json!({
        "apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "ServiceDNSRecord",
        "metadata": {"name": "web", "namespace": "shop"}, "spec": {"domainRef": "galactic"},
        "status": {"dns": [entry("ohio-1", "192.0.2.11"), entry("tokyo-1", "198.51.100.31")]},
    }));
    server.put(json!({
        "apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy", "metadata": {"name": "web", "namespace": "shop"},
        "spec": {
            "targetRefs": [{"kind": "ServiceDNSRecord", "name": "web"}],
            "healthCheck": {"protocol": "TCP", "port": 443},
            "failover": {"tiers": [{"clusters": ["ohio-1"]}]},
        },
        "status": {"records": [{"kind": "ServiceDNSRecord", "name": "web", "addresses": [
            {"address": "192.0.2.11", "verdict": "Passing"}, {"address": "198.51.100.31", "verdict": "Passing"},
        ]}]},
    }));
    server
}

#[test]
fn in_a_host_cluster_the_commands_use_its_objects() {
    let (server, runtime) = (host(), tokio::runtime::Runtime::new().unwrap());
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let scratch = Scratch::new();
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "host",
        "clusters": [{"name": "host", "cluster": {"server": format!("http://{}", listener.local_addr().unwrap())}}],
        "users": [{"name": "me", "user": {}}],
        "contexts": [{"name": "host", "context": {"cluster": "host", "user": "me"}}],
    });
    let file = scratch.path("kubeconfig");
    fs::write(&file, kubeconfig.to_string()).unwrap();
    runtime.spawn(mcdns_sources::listener::serve(listener, server.router()));
    let in_host =
        |line: &str| run(&[&line.split(' ').collect::<Vec<_>>()[..], &["--kubeconfig", text(&file)]].concat());

    let explained = parsed(&in_host(&format!("explain {WEB} -o json")));
    assert_eq!(item(&explained["traffic"]["pools"], "name", "ohio-1")["addresses"][0]["verdict"], "Passing");
    for line in ["simulate --fail-cluster ohio-1 -o json", "drain ohio-1 --dry-run -o json"] {
        assert_eq!(outcome(&parsed(&in_host(line).expect_code(0)), WEB), json!(["Moved", ["tokyo-1"]]), "{line}");
    }
    assert_says(&in_host("drain ohio1").expect_code(2), "did you mean `ohio-1`?");
    assert_eq!(server.count("drains"), 0);

    // A role that predates Sites keeps working, but does not take the site for unlinked.
    server.fail("/sites", Fault::Status(403));
    assert_says(&in_host("undrain ohio-1").expect_code(0), "cannot tell whether this site is linked");
    assert_says(&in_host("sites").expect_code(2), "does not let you list its Sites");
    server.clear_faults();
    assert_says(&in_host("sites").expect_code(0), "this site is not linked");

    assert_says(&in_host("drain ohio-1 --to tokyo-1 --over 90s").expect_code(0), "created drain ohio-1");
    let waited = in_host("drain ohio-1 --wait --timeout 0s").expect_code(1);
    assert_says(&waited, "exists already");
    assert_says(&waited, "NotStarted: waiting for the leader");
    let spec = &server.object("drains", SYSTEM, "ohio-1").unwrap()["spec"];
    assert_eq!([&spec["cluster"], &spec["to"], &spec["over"]], ["ohio-1", "tokyo-1", "1m30s"]);
    assert_says(&in_host("undrain ohio-1").expect_code(0), "removed drain ohio-1");
    assert_eq!(server.count("drains"), 0);
}

#[test]
fn an_empty_or_unknown_parameter_never_widens_an_action() {
    let scratch = Scratch::new();
    let program = Program::run(&federation(&scratch));
    let send = |line: &str, body| request(program.admin, line, "", body).0;
    let empty = "POST clusters/tokyo-1/drain?namespaces=shop&records=&scope=replica";
    assert_eq!(program.api_with(empty, "").1["parameter"], "records");
    let route = "/api/v1/clusters/tokyo-1/drain";
    assert_eq!(send(&format!("POST {route}?namespaces=shop&scope=replica"), ""), 200);
    for method in ["POST", "DELETE"] {
        for query in ["records=", "records", "namespaces=", "namespaces=&records=&scope=replica", "to=", "record=web"] {
            assert_eq!(send(&format!("{method} {route}?{query}"), ""), 400, "{method} {route}?{query}");
        }
        assert_eq!(send(&format!("{method} {route}"), r#"{"records": "web"}"#), 400, "{method} {route}");
    }
    for line in [
        "DELETE /api/v1/clusters/tokyo-1/drain?to=ohio-1",
        "POST /api/v1/clusters/tokyo-1/drain?dryRun=true",
        "POST /api/v1/clusters/tokyo-1/cordon?dryRun=true",
        "POST /api/v1/clusters/tokyo-1/cordon?scope=host",
        "POST /api/v1/holds/0/release?dryRun=true",
        "POST /api/v1/plan?checksum=0&too=etcd",
        "POST /api/v1/plan?checksum=0&to=",
    ] {
        assert_eq!(send(line, ""), 400, "{line}");
    }
    let scopes: Vec<_> = drains(&program).iter().map(|drain| drain["namespaces"].clone()).collect();
    assert_eq!(scopes, [json!(["shop"])]);
}
