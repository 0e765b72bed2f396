//! The routes of `/api/v1`, and the commands that use them.

use std::{
    collections::BTreeSet,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
};

use serde_json::{Value, json};
use support::{
    federation::{Federation, Shape},
    random::Rng,
};

use crate::program::{PATIENCE, Program, Scratch, edit, endpoints, replace, run, until_equal};

const DEMO: &str = "deploy/demo/two-regions";
const WEB: &str = "web.shop.galactic.svc.example.com";

fn column(list: &Value, field: &str) -> Vec<Value> {
    list.as_array().expect("a list").iter().map(|item| item[field].clone()).collect()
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
        ("POST clusters/ohio-1/drain?records=%20", 422, "records"),
        ("POST clusters/ohio-1/drain?dryRun=true", 400, "dryRun"),
        ("POST holds/0123/release", 404, "checksum"),
        ("POST plan", 400, "checksum"),
    ] {
        let (code, body) = program.api_with(request, "");
        assert_eq!((code, &body["parameter"]), (status, &json!(parameter)), "{request}: {body}");
    }
    let scope_in_body = r#"{"namespaces": "shop"}"#;
    for (request, json, status) in [
        ("GET nothing", "", 404),
        ("PUT clusters", "", 405),
        ("GET names/%ff", "", 400),
        ("POST clusters/ohio-1/drain", scope_in_body, 400),
    ] {
        let (code, body) = program.api_with(request, json);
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
    assert!(status.contains("Verdict: ok") && status.contains("us-east-2\tohio-2\tReady\t1\t-\t8.3%"), "{status}");

    edit(&federation.join("members/tokyo-1/web.yaml"), "ready: true", "ready: false");
    program.until_data(WEB, &["192.0.2.11", "192.0.2.12", "192.0.2.21"]);
    until_equal("the clusters", &json!(["Ready", "Ready", "Degraded"]), || {
        json!(column(&program.api("GET clusters"), "status"))
    });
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
    assert!(
        status.contains("shop/checkout: every cluster with a usable target is cordoned")
            && status.contains("cluster ohio-1 is cordoned"),
        "{status}"
    );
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
    let (program, mut random) = (Program::run(&directory), Rng::from_env());
    let clusters = column(&program.api("GET clusters"), "name");
    let mut cordoned = BTreeSet::new();
    for step in 0..scale::size(5, 12) {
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
    assert_eq!(program.api_with("GET events", "").0, 429);
    edit(&federation.join("members/tokyo-1/web.yaml"), "ready: true", "ready: false");
    for lines in &mut streams {
        let line = lines.find(|line| line.contains(WEB)).unwrap();
        let event: Value = serde_json::from_str(line.strip_prefix("data: ").unwrap()).unwrap();
        assert!(event["reason"].as_str().unwrap().contains("tokyo-1"), "{event}");
    }
}
