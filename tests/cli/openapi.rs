//! Responses of `/api/v1` match the OpenAPI document.

use std::{collections::BTreeSet, fs};

use serde_json::json;

use crate::program::{Program, Scratch, endpoints, eventually, finish, replace, site::Site, text, tool, until_equal};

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
        (&program, "get /timeline", "cluster=ohio-1&since=1h"),
        (&program, "get /names/{name}", ""),
        (&program, "delete /clusters/{cluster}/cordon", ""),
        (&program, "get /holds", ""),
        (&program, "get /findings", ""),
        (&program, "get /findings", "exact=true"),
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
    cases.push(json!([schema, [mcdns_admin::SiteSummary::default()]]));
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
