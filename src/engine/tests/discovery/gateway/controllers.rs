//! Tests the statuses that real Gateway controllers write, from the cases in `controllers.yaml`.

use serde_json::{Value, json};

use super::{GATEWAY, ROUTE, assert_finding, object, published, with_gateway};

#[test]
fn every_form_of_status_is_understood() {
    let cases: Vec<Value> = serde_saphyr::from_str(include_str!("controllers.yaml")).expect("valid");
    assert!(!cases.is_empty());
    let listeners = "listeners: [{name: a, port: 80, protocol: HTTP, hostname: a.example.com},
                                 {name: b, port: 81, protocol: HTTP, hostname: b.example.com}]";
    for case in cases {
        let mut status =
            json!({"addresses": [{"value": "192.0.2.1"}], "conditions": [{"type": "Programmed", "status": "True"}]});
        for (field, value) in case["gateway"].as_object().into_iter().flatten() {
            status[field] = value.clone();
        }
        let mut files = with_gateway("");
        files.put(
            GATEWAY,
            &object("Gateway", "edge", listeners, "").replace("status: {}", &format!("status: {status}")),
        );
        let (spec, status) = (format!("parentRefs: {}", case["spec"]), format!("parents: {}", case["parents"]));
        files.put(ROUTE, &object("HTTPRoute", "web", &spec, &status));
        files.wait(60);
        assert_eq!(published(&files), case["published"], "{}\n{}", case["form"], files.findings());
        assert_finding(&files, case["finding"].as_str().unwrap_or_default());
    }
}
