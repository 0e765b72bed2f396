//! Views in commands, the API and the console.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use serde_json::{Value, json};

use crate::{
    program::{Finished, Program, Scratch, edit, replace, run, text, until_equal},
    traffic::{item, parsed},
};

const APP: &str = "app.example.com";
const INTERNAL: &str = "10.0.0.1 10.0.1.1 fd00::1";
const PUBLIC: &str = "203.0.113.1";
const SETTINGS: &str = "version: 1
sources: {discovery: {from: annotations}}
serve:
  views:
    - {name: internal, clients: [10.0.0.0/8], addresses: [private]}
    - {name: public, clients: [public], addresses: [public]}
publish: {manager: prod, to: [{name: vpc, zones: [example.com], view: internal, memory: {}}]}
";

/// `app` is internal in Ohio and Paris, and public only in Ohio. `vault` is internal in Paris.
struct Fixture(Scratch);

impl Fixture {
    fn new() -> Self {
        let scratch = Scratch::new();
        let members = scratch.copy_of("deploy/demo/sources/annotations").join("members");
        for (file, name, host, addresses) in [
            ("ohio/web.yaml", "inside", APP, "10.0.0.1"),
            ("ohio/db.yaml", "outside", APP, PUBLIC),
            ("paris/web.yaml", "inside", APP, "10.0.1.1 fd00::1"),
            ("paris/vault.yaml", "vault", "vault.example.com", "10.0.1.2"),
        ] {
            let ingress: Vec<_> = addresses.split(' ').map(|ip| json!({"ip": ip})).collect();
            let service = json!({
                "apiVersion": "v1", "kind": "Service", "spec": {"type": "LoadBalancer"},
                "metadata": {"name": name, "namespace": "shop", "annotations": {"external-dns.kubernetes.io/hostname": host}},
                "status": {"loadBalancer": {"ingress": ingress}},
            });
            let endpoints = json!({
                "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
                "metadata": {"name": name, "namespace": "shop", "labels": {"kubernetes.io/service-name": name}},
                "endpoints": [{"addresses": ["10.9.0.1"]}],
            });
            replace(&members.join(file), &format!("---\n{service}\n---\n{endpoints}\n"));
        }
        replace(&scratch.path("settings.yaml"), SETTINGS);
        Self(scratch)
    }

    fn command(&self, line: &str, source: &str) -> Finished {
        let settings = self.0.path("settings.yaml");
        run(&line.split(' ').chain([source, "--settings", text(&settings)]).collect::<Vec<_>>())
    }

    fn directory(&self) -> String {
        text(&self.0.path("federation")).to_owned()
    }

    /// Returns a server, and the flag that selects it.
    fn start(&self) -> (Program, String) {
        let program = Program::run_with(&[&self.directory(), "--settings", text(&self.0.path("settings.yaml"))]);
        let flag = format!("--admin={}", program.admin);
        (program, flag)
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn columns(list: &Value, fields: [&str; 2]) -> Value {
    items(list).map(|one| json!(fields.map(|field| &one[field]))).collect()
}

/// The addresses in each view of an explanation.
fn addresses(explained: &Value) -> Value {
    let of_view = |view: &Value| {
        let records = items(&view["answers"]).flat_map(|answer| items(&answer["records"]));
        let data: Vec<_> = records.filter_map(|record| record.as_str()?.rsplit(' ').next()).collect();
        (view["view"].as_str().unwrap().to_owned(), data.join(" "))
    };
    items(&explained["otherViews"]).chain([explained]).map(of_view).collect()
}

#[track_caller]
fn assert_says(finished: &Finished, part: &str) {
    assert!(finished.summary().contains(part), "{part}: {}", finished.summary());
}

#[test]
fn explain_shows_every_view_or_the_selected_one() {
    let fixture = Fixture::new();
    let (_program, admin) = fixture.start();
    for source in [fixture.directory(), admin] {
        let explain = |flags: &str| fixture.command(&format!("explain {APP} {flags}"), &source);
        for (flags, expected) in [
            ("-o json", json!({"internal": INTERNAL, "public": PUBLIC})),
            ("-o json --view internal", json!({"internal": INTERNAL})),
            ("-o json --client ::ffff:10.1.2.3", json!({"internal": INTERNAL})),
            ("-o json --client 10.1.2.3 --view public", json!({"public": PUBLIC})),
        ] {
            assert_eq!(addresses(&parsed(&explain(flags))), expected, "{source} {flags}");
        }
        assert_says(&explain("--view publik").expect_code(2), "did you mean `public`?");
        assert_says(&explain("--client 192.168.0.1").expect_code(2), "REFUSED");
        let vault = fixture.command("explain vault.example.com", &source).stdout;
        let (internal, public) = vault.split_once("== View public ==").unwrap();
        assert!(internal.starts_with("== View internal ==") && internal.contains("IN A 10.0.1.2"), "{vault}");
        assert!(public.contains("A NXDOMAIN") && public.contains("has no address in view public"), "{vault}");
    }
}

#[test]
fn records_prints_one_view_and_check_finds_no_conflict() {
    let fixture = Fixture::new();
    let command = |line: &str| fixture.command(line, &fixture.directory());
    assert_eq!(parsed(&command("check -o json")), json!([]));
    assert_says(&command("check --view public").expect_code(2), "--delegation");
    for format in ["zone", "json"] {
        for (flag, view, own, other) in
            [("", "public", PUBLIC, "10.0."), (" --view internal", "internal", "10.0.1.2", PUBLIC)]
        {
            let printed = command(&format!("records -o {format}{flag}")).expect_code(0);
            assert_says(&printed, &format!("of view {view}"));
            assert!(printed.stdout.contains(own) && !printed.stdout.contains(other), "{}", printed.stdout);
        }
    }
    replace(&fixture.0.path("settings.yaml"), SETTINGS.split_once("serve:").unwrap().0);
    assert_says(&command("check").expect_code(1), "name-taken");
    assert_says(&command("records --view public").expect_code(2), "no serve.views");
}

#[test]
fn a_loss_in_one_view_is_reported() {
    let fixture = Fixture::new();
    let (program, admin) = fixture.start();
    let assert_public = |simulation: Value, outcome: &str| {
        assert_eq!(
            columns(&simulation["names"], ["view", "outcome"]),
            json!([["internal", "Moved"], ["public", outcome]])
        );
    };
    for source in [&fixture.directory(), &admin] {
        let failure = fixture.command("simulate --fail-region us-east-2 -o json", source).expect_code(1);
        assert_says(&failure, "1 would have no healthy target (view public)");
        assert_public(parsed(&failure), "NoHealthyTarget");
    }
    assert_public(parsed(&fixture.command("drain ohio --dry-run -o json", &admin)), "Kept");
    assert_public(program.api("GET simulate?action=cordon&cluster=ohio"), "NoHealthyTarget");

    assert_eq!(program.api("GET overview")["attention"], json!([]));
    assert_says(&fixture.command("cordon ohio", &admin), "affected views: public\n");
    let status = fixture.command("status --view internal", &admin).expect_code(1);
    assert_says(&status, "the table shows view internal");
    assert_says(&fixture.command("names --state down", &admin), "Service shop/outside (app.example.com)\tpublic\n");
    assert_says(&status, "Service shop/outside (app.example.com): every cluster with a usable target is cordoned");
    let history = parsed(&fixture.command(&format!("explain {APP} --history -o json"), &admin));
    assert_eq!((items(&history).count(), &history[0]["after"]), (2, &json!([])));
    assert!(history[0]["reason"].as_str().unwrap().ends_with("(view public)"), "{history}");
}

#[test]
fn the_objects_of_a_host_are_computed_in_each_view() {
    let (fixture, server, runtime) = (Fixture::new(), crate::drains::host(), tokio::runtime::Runtime::new().unwrap());
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "host",
        "clusters": [{"name": "host", "cluster": {"server": format!("http://{}", listener.local_addr().unwrap())}}],
        "users": [{"name": "me", "user": {}}],
        "contexts": [{"name": "host", "context": {"cluster": "host", "user": "me"}}],
    });
    replace(&fixture.0.path("kubeconfig"), &kubeconfig.to_string());
    runtime.spawn(mcdns_sources::listener::serve(listener, server.router()));
    edit(&fixture.0.path("settings.yaml"), "[private]", "[198.51.100.0/24]");
    let command = |line| fixture.command(line, &format!("--kubeconfig={}", text(&fixture.0.path("kubeconfig"))));

    let explained = parsed(&command("explain web.shop.galactic.svc.example.com -o json"));
    assert_eq!(addresses(&explained), json!({"internal": "198.51.100.31", "public": "192.0.2.11"}));
    assert_says(&command("simulate --fail-cluster tokyo-1"), "no healthy target (view internal)");
    assert_says(&command("drain tokyo-1 --dry-run"), "would not (view internal)");
    assert_says(&command("cordon tokyo-1"), "affected views: internal\n");
}

#[test]
fn the_api_and_the_console_show_each_view() {
    let fixture = Fixture::new();
    let (program, _) = fixture.start();
    let names = |query: &str| columns(&program.api(&format!("GET names?q=shop{query}"))["items"], ["name", "view"]);
    assert_eq!(names(""), json!([[APP, "public"]]));
    assert_eq!(names("&view=internal"), json!([[APP, "internal"], ["vault.example.com", "internal"]]));
    assert_eq!(item(&program.api("GET clusters"), "name", "ohio")["share"], 100.0);
    let detail = |query: &str| program.api(&format!("GET names/{APP}?{query}"));
    assert_eq!(addresses(&detail("client=10.1.2.3")), json!({"internal": INTERNAL}));
    until_equal("the publisher", &json!("vpc"), || detail("view=internal")["publishers"][0]["publisher"].take());
    assert_eq!(detail("view=public")["publishers"], json!([]));
    for route in ["overview?", "clusters?", "names?", "names/a?", "explain?name=a&"] {
        let (code, error) = program.api_with(&format!("GET {route}view=other"), "");
        assert_eq!((code, &error["parameter"]), (422, &json!("view")), "{route}");
    }

    assert!(program.page("/").1.contains(concat!(
        r#"<td data-head="Clients">10.0.0.0/8</td><td data-head="Addresses">private</td>"#,
        r#"<td data-head="Publishers"><a href="/ui/publishers">vpc</a></td>"#,
    )));
    let page = program.page(&format!("/ui/name?name={APP}")).1;
    let (internal, public) = page.split_once("Answer in view public").unwrap();
    assert!(internal.contains("IN AAAA fd00::1") && !internal.contains(PUBLIC), "{internal}");
    assert!(public.contains("IN A 203.0.113.1") && !public.contains("IN AAAA"), "{public}");
    assert!(program.page("/ui/names?view=internal").1.contains("name=vault.example.com&amp;view=internal"));
    assert!(program.page("/ui/what-if?cluster=ohio").1.contains("view public"));

    edit(&fixture.0.path("federation/members/paris/vault.yaml"), "10.0.1.2", "203.0.113.3");
    until_equal("the moved name", &json!([[APP, "internal"]]), || names("&view=internal"));
    assert_eq!(names(""), json!([[APP, "public"], ["vault.example.com", "public"]]));
}
