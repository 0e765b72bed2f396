//! Tests providers that send malformed, empty or oversized responses, hang, or refuse changes.

use std::{sync::Arc, time::Duration};

use battery::{Wishes, stored_form, wish};
use mcdns_dns::OwnerName;
use mcdns_plan::{Change, Group, PlanOptions};
use mcdns_publish::{Batch, Leadership, Outcome, PublishError, PublishedZone, Publisher, Scope};
use rstest::rstest;
use serde_json::{Value, json};
use support::webhook::{Behaviour, FakeProvider, Fault, MEDIA_TYPE};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
    sync::watch,
};

fn apex() -> OwnerName {
    OwnerName::parse("example.com").expect("a name")
}

pub(crate) fn publisher(section: &Value) -> Arc<dyn Publisher> {
    let manager = "prod".parse().expect("a manager");
    mcdns_webhook::open("other", &[apex()], &manager, section).expect("a publisher")
}

fn leads() -> Arc<dyn Leadership> {
    let (sender, receiver) = watch::channel(true);
    // Leak the sender, so that leadership never ends.
    std::mem::forget(sender);
    Arc::new(receiver)
}

fn batch(lines: &[&str]) -> Batch {
    let create = |line: &&str| {
        let wanted = wish(&apex(), line).expect("a valid record");
        Change::Create { after: Group::of_rrsets(wanted.owner, &wanted.rrsets), reason: String::new() }
    };
    let changes = lines.iter().map(create).collect();
    Batch { apex: apex(), manager: "prod".parse().expect("a manager"), changes, leadership: leads() }
}

#[tokio::test]
async fn an_ignored_change_is_not_done_and_leaves_no_record_unowned() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    let (publisher, manager) = (publisher(&json!({"url": provider.url()})), "prod".parse().expect("a manager"));
    let (guard, now) = (mcdns_plan::GuardOptions::default(), mcdns_model::Timestamp(0));
    let mut zone = PublishedZone::new(publisher, manager, apex(), PlanOptions::default(), guard, leads());
    for lines in [&["www 60 A 192.0.2.1"][..], &["www 60 A 192.0.2.2"], &[]] {
        let desired = Wishes::of(&apex(), lines).expect("valid records");
        for (ignored, done) in [("A", 0), ("", 1)] {
            provider.ignore_type(ignored);
            let step = zone.converge(&desired, Scope::Zone, now).await;
            assert_eq!((step.done, step.again.len()), (done, 1 - done), "{lines:?}: {step:?}");
        }
    }
    assert!(provider.store().is_empty());
}

/// Starts a server that responds to every request with these octets, and then hangs or closes the connection.
async fn canned_server(response: Vec<u8>, closes: bool) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let response = response.clone();
            tokio::spawn(async move {
                let mut request = [0; 4096];
                let _ = stream.read(&mut request).await;
                let _ = stream.write_all(&response).await;
                if !closes {
                    std::future::pending::<()>().await;
                }
            });
        }
    });
    url
}

fn http(status: &str, content_type: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!("HTTP/1.1 {status}\r\nContent-Type: {content_type}\r\nContent-Length: {length}\r\n\r\n{body}").into_bytes()
}

#[rstest]
#[case::no_http(b"220 mail.example.com ESMTP\r\n".to_vec(), "garbage", "GET http://127.0.0.1")]
#[case::nothing(Vec::new(), "unavailable", "connection closed")]
#[case::a_page(http("200 OK", "text/html", "<html>"), "garbage", "speaks `text/html`")]
#[case::other_version(http("200 OK", "application/external.dns.webhook+json;version=2", "{}"), "garbage", "version=2")]
#[case::a_space(http("200 OK", "application/external.dns.webhook+json; version=1", "{}"), "garbage", "; version=1`")]
#[case::no_filter(http("200 OK", MEDIA_TYPE, "[]"), "garbage", "negotiation")]
#[case::denied(http("403 Forbidden", "text/plain", "not for you"), "denied", "not for you")]
#[case::missing(http("404 Not Found", "text/plain", "no such thing"), "garbage", "404 Not Found: no such thing")]
#[case::broken(http("500 Internal Server Error", "text/plain", "boom"), "unavailable", "boom")]
#[case::moved(http("302 Found", "text/plain", ""), "garbage", "302 Found")]
// `{}` is a valid domain filter, but not a list of records.
#[case::no_list(http("200 OK", MEDIA_TYPE, "{}"), "garbage", "the records")]
#[tokio::test]
async fn protocol_errors_are_classified_and_quote_the_response(
    #[case] response: Vec<u8>,
    #[case] kind: &str,
    #[case] message: &str,
) {
    let publisher = publisher(&json!({"url": canned_server(response, true).await}));
    let error = publisher.read(&apex()).await.expect_err("an error");
    assert_eq!(error.kind(), kind, "{error}");
    assert!(error.to_string().contains(message), "{error}");
    let error = publisher.apply(&batch(&["www 60 A 192.0.2.1"])).await.expect_err("an error");
    assert_eq!(error.kind(), kind, "{error}");
}

#[rstest]
#[case::no_answer(Vec::new())]
#[case::half_a_header(b"HTTP/1.1 200 OK\r\nContent-".to_vec())]
#[case::half_a_body(format!("HTTP/1.1 200 OK\r\nContent-Type: {MEDIA_TYPE}\r\nContent-Length: 9\r\n\r\n{{").into_bytes())]
#[tokio::test]
async fn a_hanging_provider_times_out(#[case] response: Vec<u8>) {
    let publisher = publisher(&json!({"url": canned_server(response, false).await, "timeout": 1}));
    let read = tokio::time::timeout(Duration::from_secs(30), publisher.read(&apex())).await.expect("it gives up");
    let error = read.expect_err("an error");
    assert!(error.to_string().contains("no answer within 1 s"), "{error}");
}

#[tokio::test]
async fn an_unreachable_provider_is_unavailable() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    drop(listener);
    let error = publisher(&json!({"url": url})).read(&apex()).await.expect_err("an error");
    assert!(matches!(&error, PublishError::Unavailable { words: message } if message.contains("refused")), "{error}");
}

#[tokio::test]
async fn an_oversized_response_is_rejected() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    provider.put(json!({"dnsName": "big.example.com", "recordType": "TXT", "targets": ["x".repeat(3000)]}));
    let error = publisher(&json!({"url": provider.url(), "maxBody": 2000})).read(&apex()).await.expect_err("an error");
    assert!(
        matches!(&error, PublishError::Garbage { words: message } if message.contains("more than 2000 octets")),
        "{error}"
    );
    assert!(publisher(&json!({"url": provider.url(), "maxBody": 9000})).read(&apex()).await.is_ok());
}

#[tokio::test]
async fn provider_errors_are_shortened_to_one_line() {
    let response = http("400 Bad Request", "text/plain", &format!("first\nsecond\u{7}{}", "x".repeat(9000)));
    let publisher = publisher(&json!({"url": canned_server(response, true).await}));
    let message = publisher.read(&apex()).await.expect_err("an error").to_string();
    assert!(message.chars().count() < 500 && !message.contains(char::is_control), "{message}");
}

#[tokio::test]
async fn names_outside_the_domain_filter_are_not_sent() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    provider.set_filter(json!({"include": ["sub.example.com"]}));
    let publisher = publisher(&json!({"url": provider.url()}));
    assert_eq!(publisher.zones().await, Ok(vec![apex()]));
    let name = |line| stored_form(&*publisher, &wish(&apex(), line).expect("a valid record"));
    assert!(name("www.sub 60 A 192.0.2.1").is_ok());
    let why = name("www 60 A 192.0.2.1").expect_err("it is outside");
    assert!(why.why.contains("it accepts sub.example.com"), "{why}");
    let why = name("sub 60 A 192.0.2.1");
    assert!(why.is_ok(), "its ownership record is below it: {why:?}");
}

#[tokio::test]
async fn a_zone_is_missing_until_the_domain_filter_includes_it() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    provider.set_filter(json!({"include": ["example.net"]}));
    let publisher = publisher(&json!({"url": provider.url()}));
    let error = publisher.read(&apex()).await.expect_err("an error");
    assert!(
        matches!(&error, PublishError::NoZone { words: message, .. } if message.contains("example.net")),
        "{error}"
    );
    assert_eq!(publisher.zones().await, Ok(Vec::new()));
    publisher.read(&apex()).await.expect_err("an error");
    provider.set_filter(json!({"include": ["example.com"]}));
    publisher.read(&apex()).await.expect("a zone");
}

#[tokio::test]
async fn an_invalid_endpoint_blocks_no_other_name() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    provider.put(json!({"dnsName": "odd.example.com", "recordType": "A", "targets": ["not an address"]}));
    let zone = publisher(&json!({"url": provider.url()})).read(&apex()).await.expect("a zone");
    let odd: Vec<String> = zone.unreadable.keys().map(ToString::to_string).collect();
    assert_eq!(odd, ["odd.example.com"]);
    let report = publisher(&json!({"url": provider.url()}))
        .apply(&batch(&["odd 60 AAAA 2001:db8::1", "www 60 A 192.0.2.1"]))
        .await
        .expect("a report");
    let outcomes: Vec<bool> = report.outcomes.values().map(|outcome| matches!(outcome, Outcome::Done(_))).collect();
    assert_eq!(outcomes, [false, true], "{report:?}");
}

#[tokio::test]
async fn a_partly_applied_call_is_completed() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    let publisher = publisher(&json!({"url": provider.url()}));
    let desired = Wishes::of(&apex(), &["a 60 A 192.0.2.1", "b 60 A 192.0.2.2", "c 60 CNAME x.example.net."]);
    let desired = desired.expect("valid records");
    let mut zone = zone(publisher);
    // The write is the fifth call, after the negotiation, a read, the adjustment and another read.
    provider.fail(4, Fault::Half);
    for second in 0..5 {
        zone.converge(&desired, Scope::Zone, mcdns_model::Timestamp(second)).await;
    }
    let step = zone.converge(&desired, Scope::Zone, mcdns_model::Timestamp(9)).await;
    assert!(step.error.is_none() && step.calls == 0, "{step:?}");
    assert_eq!(provider.store().len(), 6, "three records and their ownership records");
}

#[tokio::test]
async fn repeated_500_responses_are_bisected_to_the_refused_name() {
    let provider = FakeProvider::start(Behaviour { hides_errors: true, ..Behaviour::default() }).await;
    provider.set_refused("n3.example.com", true);
    let lines: Vec<String> = (0..8).map(|index| format!("n{index} 60 A 192.0.2.{index}")).collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let desired = Wishes::of(&apex(), &lines).expect("valid records");
    let mut zone = zone(publisher(&json!({"url": provider.url()})));
    for second in 0..2 {
        let step = zone.converge(&desired, Scope::Zone, mcdns_model::Timestamp(second)).await;
        assert!(matches!(step.error, Some(PublishError::Unavailable { .. })), "the error may be transient: {step:?}");
        assert!(provider.store().is_empty());
    }
    let step = zone.converge(&desired, Scope::Zone, mcdns_model::Timestamp(3)).await;
    assert_eq!(step.done, 7, "{step:?}");
    let quarantined: Vec<String> = zone.quarantine().keys().map(ToString::to_string).collect();
    assert_eq!(quarantined, ["n3.example.com"]);
}

#[tokio::test]
async fn a_long_backend_outage_quarantines_no_name() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    let lines: Vec<String> = (0..200).map(|index| format!("n{index} 60 A 192.0.2.{index}")).collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let desired = Wishes::of(&apex(), &lines).expect("valid records");
    let mut zone = zone(publisher(&json!({"url": provider.url()})));
    provider.set_unavailable(true);
    for second in 0..4 {
        let before = provider.calls();
        let step = zone.converge(&desired, Scope::Zone, mcdns_model::Timestamp(second)).await;
        assert!(matches!(step.error, Some(PublishError::Unavailable { .. })), "{step:?}");
        assert!(zone.quarantine().is_empty(), "{:?}", zone.quarantine());
        let calls = provider.calls() - before;
        assert!(calls < 300, "too many calls: {calls}");
    }
    provider.set_unavailable(false);
    let step = zone.converge(&desired, Scope::Zone, mcdns_model::Timestamp(9)).await;
    assert!(step.error.is_none() && step.done == 200, "{step:?}");
    assert!(zone.quarantine().is_empty());
    // The success has reset the failure count, so the next HTTP 500 counts as transient again.
    provider.set_unavailable(true);
    let desired = Wishes::of(&apex(), &["n0 60 A 192.0.2.99", "n1 60 A 192.0.2.98"]).expect("valid records");
    let before = provider.calls();
    let step = zone
        .converge(&desired, Scope::Names([owner_name("n0"), owner_name("n1")].into()), mcdns_model::Timestamp(10))
        .await;
    assert!(matches!(step.error, Some(PublishError::Unavailable { .. })), "{step:?}");
    assert!(provider.calls() - before < 6, "the batch is not bisected");
}

#[tokio::test]
async fn a_refused_change_is_retried_alone_and_blocks_no_other() {
    let provider = FakeProvider::start(Behaviour { hides_errors: true, ..Behaviour::default() }).await;
    provider.set_refused("n1.example.com", true);
    let publisher = publisher(&json!({"url": provider.url()}));
    let both = batch(&["n0 60 A 192.0.2.1", "n1 60 A 192.0.2.2"]);
    for _ in 0..2 {
        assert_eq!(publisher.apply(&both).await.expect_err("an error").kind(), "unavailable");
    }
    let outcomes = publisher.apply(&both).await.expect("a report").outcomes;
    let outcomes: Vec<bool> = outcomes.values().map(|outcome| matches!(outcome, Outcome::Done(_))).collect();
    assert_eq!(outcomes, [true, false]);
    let later = batch(&["n1 60 A 192.0.2.2", "n2 60 A 192.0.2.3"]);
    let outcomes = publisher.apply(&later).await.expect("a report").outcomes;
    assert!(matches!(outcomes[&owner_name("n1")], Outcome::Refused(_)), "{outcomes:?}");
    assert!(matches!(outcomes[&owner_name("n2")], Outcome::Done(_)), "{outcomes:?}");
    provider.set_refused("n1.example.com", false);
    let outcomes = publisher.apply(&batch(&["n1 60 A 192.0.2.2"])).await.expect("a report").outcomes;
    assert!(matches!(outcomes[&owner_name("n1")], Outcome::Done(_)), "{outcomes:?}");
}

fn owner_name(label: &str) -> OwnerName {
    OwnerName::parse(&format!("{label}.example.com")).expect("a name")
}

#[tokio::test]
async fn replaced_records_are_sent_as_the_provider_listed_them() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    // A non-canonical address, and an ownership record in an older format.
    provider.put(json!({
        "dnsName": "www.example.com", "recordType": "AAAA", "recordTTL": 60, "targets": ["2001:DB8:0::1"],
    }));
    let mark = "\"heritage=external-dns,external-dns/owner=prod,external-dns/resource=crd/dns/web\"";
    provider.put(json!({"dnsName": "aaaa-www.example.com", "recordType": "TXT", "targets": [mark]}));
    let desired = Wishes::of(&apex(), &["www 60 AAAA 2001:db8::2"]).expect("valid records");
    let mut zone = zone(publisher(&json!({"url": provider.url()})));
    let step = zone.converge(&desired, Scope::Zone, mcdns_model::Timestamp(0)).await;
    assert_eq!(step.done, 1, "{step:?}");
    let [change, removal] = &provider.log()[..] else { panic!("{:?}", provider.log()) };
    assert_eq!(change["updateOld"][0]["targets"], json!(["2001:DB8:0::1"]));
    assert_eq!(removal["updateOld"][0]["targets"], json!(["2001:db8::2", "2001:DB8:0::1"]));
    assert_eq!(removal["updateNew"][0]["targets"], json!(["2001:db8::2"]));
    assert_eq!(change["delete"][0]["targets"], json!([mark]));
    assert_eq!(change["create"][0]["dnsName"], "_owner-aaaa.www.example.com");
}

/// Publishes `www` with these records, and returns the targets that the provider stores afterwards.
pub(crate) async fn publish_www(zone: &mut PublishedZone, provider: &FakeProvider, records: &[&str]) -> Vec<String> {
    let lines: Vec<_> = records.iter().map(|record| format!("www 60 {record}")).collect();
    let desired = Wishes::of(&apex(), &lines.iter().map(String::as_str).collect::<Vec<_>>()).expect("valid records");
    zone.converge(&desired, Scope::Zone, mcdns_model::Timestamp(0)).await;
    let sets = provider.store().into_iter().filter(|one| one["dnsName"] == "www.example.com");
    sets.flat_map(|one| serde_json::from_value::<Vec<String>>(one["targets"].clone()).expect("targets")).collect()
}

#[rstest]
#[case::same_family("A 192.0.2.2")]
#[case::other_family("AAAA 2001:db8::2")]
#[tokio::test]
async fn old_addresses_are_removed_only_after_the_new_ones_exist(#[case] new: &str) {
    let (provider, address) =
        (FakeProvider::start(Behaviour::default()).await, new.split(' ').nth(1).expect("an address"));
    let start = || zone(publisher(&json!({"url": provider.url()})));
    publish_www(&mut start(), &provider, &["A 192.0.2.1"]).await;
    provider.set_refused(address, true);
    assert_eq!(publish_www(&mut start(), &provider, &[new]).await, ["192.0.2.1"]);
    provider.set_refused(address, false);
    assert_eq!(publish_www(&mut start(), &provider, &[new]).await, [address]);
    assert_eq!(provider.store().len(), 2, "one record and its ownership record");

    let [_, addition, _] = &provider.log()[..] else { panic!("{:?}", provider.log()) };
    let mentions_old = |key: &str| addition[key].to_string().contains("192.0.2.1");
    assert!(addition["delete"].is_null() && mentions_old("updateOld") == mentions_old("updateNew"), "{addition}");
}

#[rstest]
#[tokio::test]
async fn a_lone_failover_is_quarantined_only_if_the_provider_can_write(#[values(false, true)] is_unavailable: bool) {
    let provider = FakeProvider::start(Behaviour { hides_errors: true, ..Behaviour::default() }).await;
    let mut zone = zone(publisher(&json!({"url": provider.url()})));
    publish_www(&mut zone, &provider, &["A 192.0.2.1"]).await;
    let before = provider.store();
    provider.set_refused("192.0.2.2", !is_unavailable);
    provider.set_unavailable(is_unavailable);
    for _ in 0..5 {
        publish_www(&mut zone, &provider, &["A 192.0.2.2"]).await;
    }
    assert_eq!(zone.quarantine().contains_key(&owner_name("www")), !is_unavailable);
    assert_eq!(provider.store(), before);
}

#[rstest]
#[tokio::test]
async fn addresses_are_replaced_at_a_provider_that_lists_or_stores_single_records(
    #[values(false, true)] truncates: bool,
) {
    let provider = FakeProvider::start(Behaviour::default()).await;
    provider.set_splits(true);
    provider.set_truncates(truncates);
    let mut zone = zone(publisher(&json!({"url": provider.url()})));
    for address in ["192.0.2.1", "192.0.2.2", "192.0.2.1"] {
        assert_eq!(publish_www(&mut zone, &provider, &[&format!("A {address}")]).await, [address]);
    }
}

#[tokio::test]
async fn an_invalid_owned_record_is_replaced_in_one_call() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    let start = || zone(publisher(&json!({"url": provider.url()})));
    publish_www(&mut start(), &provider, &["MX 10 mail.example.net."]).await;
    provider.put(json!({"dnsName": "www.example.com", "recordType": "MX", "recordTTL": 60, "targets": ["damaged"]}));
    assert_eq!(publish_www(&mut start(), &provider, &["MX 10 mail.example.net."]).await, ["10 mail.example.net"]);
}

pub(crate) fn zone(publisher: Arc<dyn Publisher>) -> PublishedZone {
    let manager = "prod".parse().expect("a manager");
    let guard = mcdns_plan::GuardOptions { percent: 100, ..Default::default() };
    PublishedZone::new(publisher, manager, apex(), PlanOptions::default(), guard, leads())
}
