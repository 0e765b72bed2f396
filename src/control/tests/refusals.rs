//! A rejected write in one namespace or kind does not delay other writes.

use std::time::Duration;

use serde_json::{Value, json};
use support::api_server::Fault;

use crate::fixture::{Fixture, endpoint_path};

fn forbidden(message: &str) -> Fault {
    let status: Value = json!({"kind": "Status", "code": 403, "reason": "Forbidden", "message": message});
    Fault::Response(403, status)
}

fn missing_in(namespace: &str) -> Fault {
    forbidden(&format!(
        "dnsendpoints.multiclusterdns.kubefed.io \"service-web\" is forbidden: User \"x\" cannot create resource \
         \"dnsendpoints\" in API group \"multiclusterdns.kubefed.io\" in the namespace \"{namespace}\""
    ))
}

#[tokio::test(start_paused = true)]
async fn an_exhausted_quota_is_reported_in_its_namespace_and_blocks_no_other() {
    let fixture = Fixture::new();
    let quota = "dnsendpoints.multiclusterdns.kubefed.io \"service-web\" is forbidden: exceeded quota: few, requested: \
                 count/dnsendpoints.multiclusterdns.kubefed.io=1, used: 9, limited: 9";
    fixture.server.fail("/namespaces/shop/dnsendpoints/", forbidden(quota));
    fixture.want("web", "192.0.2.1", false);
    let event = fixture.until_event("WriteRefused").await;
    assert_eq!(
        (&event["regarding"]["kind"], &event["regarding"]["namespace"]),
        (&json!("DNSEndpoint"), &json!("shop"))
    );
    assert!(event["note"].as_str().expect("a note").contains("exceeded quota: few"), "{event}");
    let start = tokio::time::Instant::now();
    fixture.want("office/web", "192.0.2.1", false);
    fixture.until_written("office/web", "192.0.2.1").await;
    assert!(start.elapsed() < Duration::from_secs(2), "{:?}", start.elapsed());
    assert!(fixture.writer.report().borrow().problems.is_empty(), "a quota is not a permission problem");
    fixture.server.clear_faults();
    fixture.until_written("web", "192.0.2.1").await;
}

#[tokio::test(start_paused = true)]
async fn a_permission_that_is_missing_in_one_namespace_stops_no_other() {
    let fixture = Fixture::new();
    fixture.server.fail("/namespaces/shop/dnsendpoints/", missing_in("shop"));
    fixture.want("web", "192.0.2.1", false);
    fixture.until_event("PermissionMissing").await;
    let start = tokio::time::Instant::now();
    fixture.want("office/web", "192.0.2.1", false);
    fixture.until_written("office/web", "192.0.2.1").await;
    assert!(start.elapsed() < Duration::from_secs(2), "{:?}", start.elapsed());
    fixture.idle(Duration::from_secs(2)).await;
    assert!(fixture.writer.report().borrow().problems["dnsendpoint"].ends_with("(namespace shop)"));
    fixture.server.clear_faults();
    fixture.until_written("web", "192.0.2.1").await;
    fixture.idle(Duration::from_secs(2)).await;
    assert!(fixture.writer.report().borrow().problems.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_permission_missing_everywhere_is_retried_slowly_in_every_namespace() {
    let fixture = Fixture::new();
    let namespaces: Vec<String> = (0..100).map(|number| format!("n{number}")).collect();
    for namespace in &namespaces {
        fixture.server.fail(&format!("/namespaces/{namespace}/dnsendpoints/"), missing_in(namespace));
        fixture.want(&format!("{namespace}/web"), "192.0.2.1", false);
    }
    fixture.idle(Duration::from_mins(1)).await;
    let before = fixture.server.writes_to("/dnsendpoints/").len();
    fixture.idle(Duration::from_mins(2)).await;
    let requests = fixture.server.writes_to("/dnsendpoints/").split_off(before);
    assert!(requests.len() <= 300, "{} requests in two minutes", requests.len());
    for namespace in &namespaces {
        let path = endpoint_path(&format!("{namespace}/web"));
        assert!(requests.iter().any(|one| one.path == path), "{namespace}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rejected_status_delays_its_dnsendpoint_only_briefly() {
    let fixture = Fixture::new();
    let refused = json!({"kind": "Status", "code": 422, "reason": "Invalid", "message": "status is not welcome"});
    fixture.server.fail("/servicednsrecords/", Fault::Response(422, refused));
    fixture.want("web", "192.0.2.1", false);
    fixture.until_event("WriteRefused").await;
    fixture.want("web", "192.0.2.2", false);
    fixture.idle(Duration::from_secs(6)).await;
    let endpoint = fixture.server.get(&endpoint_path("web")).expect("it is written");
    assert_eq!(endpoint["spec"]["endpoints"][0]["targets"], json!(["192.0.2.2"]));
}

#[tokio::test(start_paused = true)]
async fn a_webhook_that_hangs_for_many_objects_of_one_namespace_stops_no_other() {
    let fixture = Fixture::new();
    fixture.server.fail("/namespaces/shop/dnsendpoints/", Fault::Hang);
    for number in 0..30 {
        fixture.want(&format!("web-{number}"), "192.0.2.1", false);
    }
    fixture.idle(Duration::from_mins(10)).await;
    for target in ["192.0.2.1", "192.0.2.2", "192.0.2.3"] {
        let start = tokio::time::Instant::now();
        fixture.want("office/web", target, false);
        fixture.until_written("office/web", target).await;
        assert!(start.elapsed() < Duration::from_secs(20), "{:?}", start.elapsed());
        fixture.idle(Duration::from_secs(30)).await;
    }
}
