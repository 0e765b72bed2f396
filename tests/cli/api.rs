//! The routes of `/api/v1`, and the commands that use them.

use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
};

use serde_json::{Value, json};
use support::{
    federation::{Federation, Shape},
    random::Numbers,
};

use crate::program::{
    PATIENCE, Program, Scratch, edit, eventually, finish, replace, run, site::Site, text, tool, until_equal,
};

const DEMO: &str = "deploy/demo/two-regions";
const WEB: &str = "web.shop.galactic.svc.example.com";
const DEMO_COMMAND: [&str; 5] = ["demo", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];

/// Validates `[schema, body]` pairs against the components of an OpenAPI document.
const VALIDATE: &str = "
import json, sys, jsonschema
document, cases = json.load(open(sys.argv[1]))
for schema, body in cases:
    jsonschema.Draft202012Validator({**schema, 'components': document['components']}).validate(body)
";

fn column(list: &Value, field: &str) -> Vec<Value> {
    list.as_array().expect("a list").iter().map(|item| item[field].clone()).collect()
}

fn endpoints(count: usize) -> String {
    let endpoint = |index| {
        json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "DNSEndpoint",
            "metadata": {"name": format!("n{index}"), "namespace": "shop"},
            "spec": {"endpoints": [{"dnsName": format!("n{index}.example.com"), "recordType": "TXT", "targets": ["a"]}]}})
    };
    json!({"apiVersion": "v1", "kind": "List", "items": (0..count).map(endpoint).collect::<Vec<_>>()}).to_string()
}

#[test]
fn every_operation_answers_as_the_openapi_document_says() {
    let scratch = Scratch::new();
    let (federation, settings) = (scratch.copy_of(DEMO), scratch.path("settings.yaml"));
    fs::write(&settings, "version: 1\npublish: {manager: m, to: [{name: p, zones: [example.com], memory: {}}]}")
        .unwrap();
    replace(&federation.join("host/endpoints.json"), &endpoints(13));
    let (program, demo) =
        (Program::run_with(&[text(&federation), "--settings", text(&settings)]), Program::start(&DEMO_COMMAND));
    replace(&federation.join("host/endpoints.json"), &endpoints(1));
    let checksum =
        eventually("a hold", || program.api("GET holds")[0]["checksum"].as_str().map(str::to_owned).ok_or("none"));
    until_equal("the finding", &json!("held"), || program.api("GET findings")["items"][0]["code"].clone());
    assert_eq!(program.api("GET findings")["items"][0]["reason"], "deletion-held");

    let site = Site::new(&[&format!(
        "{{apex: example.com, dnssec: {{enabled: true, parentServers: '{}'}}}}",
        support::free_address()
    )]);
    site.start().stop().expect_code(0);
    fs::remove_file(site.path("state/dnssec-example.com")).unwrap();
    let signing = site.start();

    let document = program.api("GET openapi.json");
    let (mut cases, mut tested) = (Vec::new(), BTreeSet::from(["get /events".to_owned()]));
    for (server, operation, query) in [
        (&demo, "post /clusters/{cluster}/drain", "over=1s&to=ohio-2&namespaces=shop"),
        (&demo, "get /overview", ""),
        (&demo, "get /clusters", ""),
        (&demo, "get /names", "limit=3"),
        (&demo, "get /names/{name}", "client=192.0.2.1"),
        (&demo, "get /object", "kind=Service&namespace=shop&name=api"),
        (&demo, "get /explain", "name=hello.example.com"),
        (&demo, "get /policies", ""),
        (&demo, "get /probes", ""),
        (&demo, "get /drains", ""),
        (&demo, "get /simulate", "region=us-east-2"),
        (&demo, "delete /clusters/{cluster}/drain", ""),
        (&program, "post /clusters/{cluster}/cordon", ""),
        (&program, "get /history", ""),
        (&program, "get /names/{name}", ""),
        (&program, "delete /clusters/{cluster}/cordon", ""),
        (&program, "get /holds", ""),
        (&program, "get /findings", ""),
        (&program, "get /publishers", ""),
        (&program, "get /plan", "output=json"),
        (&program, "post /plan", "checksum=0"),
        (&program, "post /holds/{checksum}/release", ""),
        (&signing, "post /dnssec/{zone}/new-key", ""),
        (&signing, "post /dnssec/{zone}/adopt", ""),
        (&signing, "get /dnssec", ""),
        (&signing, "post /dnssec/{zone}/rollover", ""),
    ] {
        let (method, path) = operation.split_once(' ').unwrap();
        let route = path[1..].replace("{cluster}", "ohio-1").replace("{name}", WEB).replace("{checksum}", &checksum);
        let route = route.replace("{zone}", "example.com");
        let body = server.api(&format!("{} {route}?{query}", method.to_uppercase()));
        assert!(body != json!([]) && body["items"] != json!([]), "{operation} proves nothing: {body}");
        let described = &document["paths"][path][method];
        let parameters = described["parameters"].to_string();
        for (key, _) in query.split('&').filter_map(|pair| pair.split_once('=')) {
            assert!(parameters.contains(&format!("\"name\":\"{key}\"")), "{operation} lacks {key}");
        }
        let schema = &described["responses"]["200"]["content"]["application/json"]["schema"];
        assert!(schema.is_object(), "{operation}");
        cases.push(json!([schema, body]));
        tested.insert(operation.to_owned());
    }
    // Only a linked site has items.
    assert_eq!(demo.api("GET sites"), json!([]));
    let schema = &document["paths"]["/sites"]["get"]["responses"]["200"]["content"]["application/json"]["schema"];
    cases.push(json!([schema, [mcdns_admin::internal::SiteSummary::default()]]));
    tested.insert("get /sites".to_owned());
    let paths = document["paths"].as_object().unwrap().iter();
    let all =
        paths.flat_map(|(path, item)| item.as_object().unwrap().keys().map(move |method| format!("{method} {path}")));
    assert_eq!(tested, all.collect());
    let described = document.to_string();
    for reference in described.split("\"#/components/schemas/").skip(1).map(|rest| rest.split('"').next().unwrap()) {
        assert!(document["components"]["schemas"][reference].is_object(), "{reference} is not defined");
    }
    fs::write(scratch.path("cases.json"), json!([document, cases]).to_string()).unwrap();
    finish(tool("/usr/bin/python3").args(["-c", VALIDATE]).arg(scratch.path("cases.json"))).expect_code(0);
}

#[test]
fn a_wrong_parameter_is_named_and_changes_nothing() {
    let program = Program::run(DEMO.as_ref());
    for (request, status, parameter) in [
        ("GET names?limit=0", 400, "limit"),
        ("GET names?limit=1001", 400, "limit"),
        ("GET names?offset=-1", 400, "offset"),
        ("GET names?state=Fine", 400, "state"),
        ("GET names?serach=web", 400, "serach"),
        ("GET names?q=a&q=b", 400, "q"),
        ("GET names/a..b", 400, "name"),
        ("GET names/a?client=nowhere", 400, "client"),
        ("GET clusters?region=eu", 400, "region"),
        ("GET explain", 400, "name"),
        ("GET explain?name=a&type=NOTYPE", 400, "type"),
        ("GET history?limit=many", 400, "limit"),
        ("GET probes?verdict=up", 400, "verdict"),
        ("GET findings?severity=fatal", 400, "severity"),
        ("GET events?since=1", 400, "since"),
        ("GET simulate", 400, "cluster"),
        ("GET simulate?cluster=ohio-9", 422, "cluster"),
        ("GET simulate?region=mars", 422, "region"),
        ("GET simulate?action=drain&region=us-east-2", 400, "region"),
        ("GET simulate?action=undrain&cluster=ohio-1", 400, "cluster"),
        ("GET simulate?action=cordon&cluster=ohio-9", 404, "cluster"),
        ("POST clusters/ohio-9/cordon", 404, "cluster"),
        ("POST clusters/ohio-1/cordon?scope=host", 400, "scope"),
        ("POST clusters/ohio-1/cordon?reason=upgrade", 400, "reason"),
        ("POST clusters/ohio-9/drain", 422, "cluster"),
        ("POST clusters/ohio-1/drain?to=ohio-1", 422, "to"),
        ("POST clusters/ohio-1/drain?over=soon", 400, "over"),
        ("POST clusters/ohio-1/drain?namespace=shop", 400, "namespace"),
        ("POST clusters/ohio-1/drain?records=shop/web,", 422, "records"),
        ("POST clusters/ohio-1/drain?dryRun=true", 400, "dryRun"),
        ("POST holds/0123/release", 404, "checksum"),
        ("POST plan", 400, "checksum"),
    ] {
        let (code, body) = program.api_with(request, &[]);
        assert_eq!((code, &body["parameter"]), (status, &json!(parameter)), "{request}: {body}");
    }
    let scope_in_body = ["--header", "Content-Type: application/json", "--data", r#"{"namespaces": "shop"}"#];
    for (request, more, status) in [
        ("GET nothing", &[][..], 404),
        ("PUT clusters", &[], 405),
        ("GET names/%ff", &[], 400),
        ("POST clusters/ohio-1/drain", &scope_in_body, 400),
    ] {
        let (code, body) = program.api_with(request, more);
        assert!(code == status && body["error"].is_string(), "{request}: {code} {body}");
    }
    assert_eq!(column(&program.api("GET clusters"), "status"), ["Ready"; 3]);
}

#[test]
fn the_overview_and_a_name_show_what_is_down_and_where_traffic_goes() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = Program::run(&federation);
    let admin = program.admin.to_string();
    let status = run(&["status", "--admin", &admin]).expect_code(0).stdout;
    assert!(status.contains("Verdict: ok") && status.contains("us-east-2\tohio-2\tReady\t1\t0\t8.3%"), "{status}");

    edit(&federation.join("members/tokyo-1/web.yaml"), "ready: true", "ready: false");
    program.until_data(WEB, &["192.0.2.11", "192.0.2.12", "192.0.2.21"]);
    assert_eq!(column(&program.api("GET clusters"), "status"), ["Ready", "Ready", "Degraded"]);
    assert_eq!(column(&program.api("GET names?state=Degraded")["items"], "name"), ["web.example.com", WEB]);
    let routing = &program.api(&format!("GET names/{WEB}"))["routing"];
    assert_eq!(routing["shares"][2], json!({"pool": "tokyo-1", "wanted": 25.0, "actual": 0.0}));
    assert_eq!(
        (&routing["levels"][1]["region"], &routing["levels"][1]["fallsBackTo"]),
        (&json!("ap-northeast-1"), &json!(WEB))
    );

    let checkout = "checkout.shop.galactic.svc.example.com";
    let preview = program.api("GET simulate?action=cordon&cluster=ohio-1");
    assert_eq!(
        (&preview["names"].as_array().unwrap().iter().find(|one| one["name"] == checkout).unwrap()["outcome"]),
        "NoHealthyTarget"
    );
    assert!(column(&preview["names"], "name").contains(&json!(WEB)));
    assert!(program.api("POST clusters/ohio-1/cordon")["emptiedNames"].as_array().unwrap().contains(&json!(checkout)));
    let back = program.api("GET simulate?action=uncordon&cluster=ohio-1");
    assert_eq!(
        back["names"].as_array().unwrap().iter().find(|one| one["name"] == checkout).unwrap()["after"],
        json!(["ohio-1"])
    );
    let status = run(&["status", "--admin", &admin]).expect_code(1).stdout;
    assert!(status.contains("1 name without an address") && status.contains("cluster ohio-1 is cordoned"), "{status}");
    run(&["simulate", "--fail-cluster", "ohio-2", "--admin", &admin]).expect_code(1);
    assert_eq!(
        run(&["dashboard", "--admin", &admin, "--no-browser"]).expect_code(0).stdout,
        format!("http://{admin}/\n")
    );
}

#[test]
fn names_are_searched_and_paged_whatever_their_source() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = Program::run(&federation);
    let found = |query: &str| column(&program.api(&format!("GET names?{query}"))["items"], "name");
    assert_eq!(found("q=STOREFRONT"), ["*.shop.example.com", "www.example.com"]);
    assert_eq!(found("q=galactic+WEB.shop.galactic.svc.example.com."), [WEB]);
    assert_eq!(found("cluster=ohio-2"), ["web.example.com", WEB]);
    for count in [3, 1] {
        replace(&federation.join("host/endpoints.json"), &endpoints(count));
        until_equal("DNSEndpoints are listed", &(6 + count), || found("").len());
    }
    let second = program.api("GET names?limit=3&offset=3");
    assert_eq!((column(&second["items"], "name"), &second["nextOffset"]), (found("")[3..6].to_vec(), &json!(6)));

    let files = Program::serve(&["zones/examples/example.com.zone".as_ref()]);
    assert_eq!(files.api("GET names?q=www")["items"][0]["name"], "www.example.com");
    assert!(files.page("/ui/name?name=example.com").1.contains(" IN NS "));
    assert_eq!(files.page("/").0, 200);
}

#[test]
fn after_any_changes_the_lists_equal_those_of_a_new_server() {
    let scratch = Scratch::new();
    let directory = scratch.path("federation");
    let shape =
        Shape { clusters: 6, regions: 3, availability_zones: 2, records: 450, clusters_per_record: 2, endpoints: 900 };
    Federation::new(shape).unwrap().write(&directory).unwrap();
    let (program, mut random) = (Program::run(&directory), Numbers::from_env());
    let clusters = column(&program.api("GET clusters"), "name");
    let mut cordoned = BTreeSet::new();
    for step in 0..12 {
        let cluster = clusters[random.below(clusters.len())].as_str().unwrap();
        let method = if cordoned.insert(cluster) || !cordoned.remove(cluster) { "POST" } else { "DELETE" };
        program.api(&format!("{method} clusters/{cluster}/cordon"));
        // Ingress records compete for three hosts, and the first by name wins.
        let record = |index| {
            json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "IngressDNSRecord",
                "metadata": {"name": format!("i{index}"), "namespace": "shop"},
                "spec": {"hosts": [format!("h{}.example.com", random.below(3)), format!("step{step}-{index}.example.com")]}})
        };
        let records =
            json!({"apiVersion": "v1", "kind": "List", "items": (0..=step % 4).map(record).collect::<Vec<_>>()});
        replace(&directory.join("host/ingresses.json"), &records.to_string());
        until_equal("the records are read", &json!(step % 4 + 1), || {
            program.api(&format!("GET names?q=step{step}-"))["total"].clone()
        });
    }
    let fresh = Program::run(&directory);
    for cluster in cordoned {
        fresh.api(&format!("POST clusters/{cluster}/cordon"));
    }
    for request in ["GET names?limit=1000", "GET clusters"] {
        until_equal(request, &fresh.api(request), || program.api(request));
    }
}

#[test]
fn the_stream_reports_changed_names_with_their_cause() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = Program::run(&federation);
    let open = || {
        let mut stream = TcpStream::connect(program.admin).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.write_all(b"GET /api/v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
        let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
        assert!(lines.any(|line| line == "event: ready"));
        lines
    };
    let mut streams: Vec<_> = (0..64).map(|_| open()).collect();
    assert_eq!(program.api_with("GET events", &[]).0, 429);
    edit(&federation.join("members/tokyo-1/web.yaml"), "ready: true", "ready: false");
    for lines in &mut streams {
        let line = lines.find(|line| line.contains(WEB)).unwrap();
        let event: Value = serde_json::from_str(line.strip_prefix("data: ").unwrap()).unwrap();
        assert!(event["reason"].as_str().unwrap().contains("tokyo-1"), "{event}");
    }
}
