//! What `mcdns plan` plans and skips.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    process::Command,
    thread,
};

use rstest::rstest;
use serde_json::{Value, json};
use support::route53::{RecordSet, Route53, Routing};

use crate::program::{FINDINGS, Program, Scratch, finish, mcdns, replace, text, until_equal, until_page_has};

const LOAD_BALANCER: &str = "a-1.us-east-2.elb.amazonaws.com";

/// A federation directory for `example.com`, and an empty hosted zone.
struct Fixture {
    scratch: Scratch,
    service: Route53,
    zone: String,
}

impl Fixture {
    fn new(endpoints: &Value) -> Self {
        let (scratch, service) = (Scratch::new(), Route53::start());
        let zone = service.create_zone("example.com", false, &[]);
        fs::create_dir_all(scratch.path("federation/host")).expect("created");
        fs::write(scratch.path("federation/hosts"), "").expect("written");
        let domain = json!({
            "apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "Domain", "domain": "example.com",
            "metadata": {"name": "fed", "namespace": "kube-federation-system"},
        });
        fs::write(scratch.path("federation/host/domain.json"), domain.to_string()).expect("written");
        let fixture = Self { scratch, service, zone };
        fixture.publish_to("route53", &json!({"endpoint": fixture.service.endpoint(), "requestsPerSecond": 1000}));
        fixture.set(endpoints);
        fixture
    }

    fn publish_to(&self, provider: &str, section: &Value) {
        let to = json!({"name": "target", "zones": ["example.com"], provider: section});
        let settings = json!({"version": 1, "publish": {"manager": "prod", "to": [to]}});
        fs::write(self.scratch.path("settings.yaml"), settings.to_string()).expect("written");
    }

    fn set(&self, endpoints: &Value) {
        let object = json!({
            "apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint",
            "metadata": {"name": "records", "namespace": "shop"}, "spec": {"endpoints": endpoints},
        });
        replace(&self.scratch.path("federation/host/records.json"), &object.to_string());
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let (federation, settings) = (self.scratch.path("federation"), self.scratch.path("settings.yaml"));
        let mut command = mcdns(&[arguments, &[text(&federation), "--settings", text(&settings)]].concat());
        command.envs([("AWS_ACCESS_KEY_ID", "AKIAEXAMPLE"), ("AWS_SECRET_ACCESS_KEY", "secret")]);
        command
    }

    fn run(&self) -> Program {
        Program::spawn(&mut self.command(&["run", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"]))
    }
}

fn entry(name: &str, record_type: &str, target: &str) -> Value {
    json!({"dnsName": name, "recordType": record_type, "targets": [target]})
}

fn routed(mut entry: Value, identifier: &str, property: &str, value: &str) -> Value {
    entry["setIdentifier"] = identifier.into();
    entry["providerSpecific"] = json!([{"name": property, "value": value}]);
    entry
}

fn blue_green(weights: [&str; 2]) -> Value {
    json!([
        routed(entry("app.example.com", "A", "192.0.2.1"), "blue", "aws/weight", weights[0]),
        routed(entry("app.example.com", "A", "192.0.2.2"), "green", "aws/weight", weights[1]),
    ])
}

#[test]
fn aliases_and_caa_are_planned_for_route_53() {
    let fixture = Fixture::new(&json!([
        entry("example.com", "CNAME", LOAD_BALANCER),
        entry("example.com", "CAA", "0 issue \"ca.example.net\""),
        routed(entry("www.example.com", "A", LOAD_BALANCER), "", "alias", "true"),
    ]));
    let plan = finish(&mut fixture.command(&["plan"])).expect_code(0).stdout;
    assert_eq!(plan.matches(&format!("+ A ALIAS {LOAD_BALANCER}.")).count(), 2, "{plan}");
    assert!(plan.contains("CAA 0 issue") && !plan.contains("skipped"), "{plan}");
}

#[test]
fn a_change_of_weights_alone_reaches_route_53() {
    let fixture = Fixture::new(&blue_green(["100", "0"]));
    let _program = fixture.run();
    let weights = || {
        let records = fixture.service.records(&fixture.zone).into_iter();
        records.filter(|set| set.kind == "A").filter_map(|set| set.routing).collect::<Vec<_>>()
    };
    for (written, expected) in [(["100", "0"], [100, 0]), (["90", "10"], [90, 10]), (["50", "50"], [50, 50])] {
        fixture.set(&blue_green(written));
        until_equal("the weights are published", &expected.map(Routing::Weight).to_vec(), weights);
    }
}

#[test]
fn a_plan_reports_an_edit_by_hand_and_the_history_lists_its_repair() {
    let fixture = Fixture::new(&json!([entry("www.example.com", "A", "192.0.2.1")]));
    let program = fixture.run();
    let addresses = || {
        let records = fixture.service.records(&fixture.zone).into_iter();
        records.filter(|set| set.name == "www.example.com.").flat_map(|set| set.values).collect::<Vec<_>>()
    };
    until_equal("the name is published", &vec!["192.0.2.1".to_owned()], addresses);
    fixture.service.put_foreign(&fixture.zone, RecordSet::new("www.example.com", "A", 60, &["192.0.2.9"]));
    until_page_has(&program, "/api/v1/plan", "192.0.2.9");
    until_page_has(&program, FINDINGS, "another writer has changed www.example.com");
    assert_eq!(addresses(), ["192.0.2.9"]);

    fixture.set(&json!([entry("www.example.com", "A", "192.0.2.2")]));
    until_page_has(&program, "/api/v1/timeline", "www.example.com was restored at target");
    assert_eq!(addresses(), ["192.0.2.2"]);
    until_equal("the finding ends", &false, || program.page(FINDINGS).1.contains("records-drifted"));
}

#[test]
fn a_provider_without_routing_reports_what_it_ignores() {
    let fixture = Fixture::new(&blue_green(["100", "0"]));
    fixture.publish_to("memory", &json!({}));
    let plan = finish(&mut fixture.command(&["plan"])).expect_code(1).stdout;
    assert!(plan.contains(" A 192.0.2.1\n") && plan.contains("aws/weight, setIdentifier; plain records"), "{plan}");
}

#[rstest]
fn every_format_lists_skipped_names_and_findings_as_plain_text(#[values("text", "json", "markdown")] format: &str) {
    let fixture = Fixture::new(&json!([
        entry("www.example.com", "A", "192.0.2.1"),
        entry("www.example.com", "HINFO", "pc linux"),
        entry("bad.example.com", "A", "<img src=x>\u{1b}[2J"),
    ]));
    let plan = finish(&mut fixture.command(&["plan", "--output", format])).expect_code(1).stdout;
    for part in ["192.0.2.1", "type HINFO is not supported", "foreign-rrset", "is not an IP address"] {
        assert!(plan.contains(part), "{part}: {plan}");
    }
    assert!(!plan.contains('\u{1b}') && (format != "markdown" || !plan.contains("<img")), "{plan}");
}

#[test]
fn a_zone_without_a_domain_is_reported() {
    let fixture = Fixture::new(&json!([]));
    fs::remove_file(fixture.scratch.path("federation/host/domain.json")).expect("removed");
    let plan = finish(&mut fixture.command(&["plan"])).expect_code(1).stdout;
    assert!(plan.contains("no Domain defines this zone"), "{plan}");
}

#[test]
fn the_server_reports_occluded_names_and_answers_a_bare_get() {
    let fixture =
        Fixture::new(&json!([entry("a.sub.example.com", "A", "192.0.2.1"), entry("b.example.com", "A", "x")]));
    fixture.service.put_foreign(&fixture.zone, RecordSet::new("sub.example.com", "NS", 60, &["ns.example.net."]));
    let program = fixture.run();
    until_equal("the finding appears", &true, || program.page(FINDINGS).1.contains("\"zone-occluded\""));
    let (status, body) = program.page("/api/v1/plan");
    assert!(status == 200 && body.contains("skipped a.sub.example.com.") && body.contains("foreign-rrset"), "{body}");
    assert!(program.page("/api/v1/plan?to=other").1.contains("there is no publisher other"));
}

#[rstest]
#[case::https("https", "HTTPS_PROXY", "", Some("CONNECT"))]
#[case::http("http", "http_proxy", "example.org,", Some("GET"))]
#[case::excluded("http", "HTTP_PROXY", "example.org, 127.0.0.0/8,", None)]
fn route_53_is_reached_through_the_proxy(
    #[case] scheme: &str,
    #[case] variable: &str,
    #[case] no_proxy: &str,
    #[case] method: Option<&str>,
) {
    let fixture = Fixture::new(&json!([]));
    let server = fixture.service.endpoint().replace("http://", "");
    fixture.publish_to("route53", &json!({"endpoint": format!("{scheme}://me:hunter2@{server}")}));
    let proxy = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://me:hunter2@{}", proxy.local_addr().expect("an address"));
    let (sender, requests) = std::sync::mpsc::channel();
    thread::spawn(move || {
        for mut stream in proxy.incoming().flatten() {
            let head = BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let _ = sender.send(head.collect::<Vec<_>>().join("\n"));
            let _ = stream.write_all(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n");
        }
    });
    let finished = finish(fixture.command(&["plan", "-o", "json"]).envs([(variable, &*url), ("NO_PROXY", no_proxy)]));
    assert!(!finished.summary().contains("hunter2"), "{}", finished.summary());
    let request = requests.try_recv().unwrap_or_default();
    assert_eq!(request.split_whitespace().next(), method, "{}", finished.summary());
    assert_eq!(fixture.service.log().is_empty(), method.is_some());
    if method.is_some() {
        assert!(request.contains(&server) && request.contains("Basic bWU6aHVudGVyMg=="), "{request}");
        assert!(finished.expect_code(1).stdout.contains("\"failed\""));
    }
}
