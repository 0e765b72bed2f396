//! Tests of the external-dns webhook server with an in-memory store.

use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_model::{EndpointEntry, EndpointFamily, EndpointId, ForeignRrset, NamespacedName};
use rstest::rstest;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

use super::{
    KeepError, MAX_BODY, MAX_NAMES, Options, RecordStore, Report, StoredNames,
    limits::MAX_ENDPOINTS,
    object_name, owner_of, run,
    wire::{Changes, MEDIA_TYPE},
};

#[derive(Default)]
struct InMemory {
    names: Mutex<StoredNames>,
    failure: Mutex<Option<KeepError>>,
}

impl RecordStore for InMemory {
    fn names(&self) -> Result<StoredNames, KeepError> {
        match self.failure.lock().expect("a lock").clone() {
            Some(unread @ KeepError::NotHere(_)) => Err(unread),
            _ => Ok(self.names.lock().expect("a lock").clone()),
        }
    }

    fn write(&self, changed: StoredNames) -> BoxFuture<'_, Result<(), KeepError>> {
        Box::pin(async move {
            if let Some(failure) = self.failure.lock().expect("a lock").clone() {
                return Err(failure);
            }
            let mut names = self.names.lock().expect("a lock");
            names.extend(changed);
            names.retain(|_, rrsets| !rrsets.is_empty());
            Ok(())
        })
    }
}

struct Fixture {
    address: std::net::SocketAddr,
    store: Arc<InMemory>,
    report: Report,
}

impl Fixture {
    async fn new() -> Self {
        Self::with(false).await
    }

    async fn with(may_empty: bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let (store, report) = (Arc::new(InMemory::default()), Report::default());
        let options = Options { zones: vec![name("example.net"), name("example.org")], may_empty };
        tokio::spawn(run(listener, options, store.clone(), report.clone()));
        Self { address, store, report }
    }

    /// Sends a request, and returns the status, content type and body of the response.
    async fn send(&self, method: &str, path: &str, body: &str) -> (u16, String, String) {
        let length = body.len();
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
        );
        self.raw(request.as_bytes()).await
    }

    async fn raw(&self, request: &[u8]) -> (u16, String, String) {
        let mut stream = TcpStream::connect(self.address).await.expect("a connection");
        stream.write_all(request).await.expect("sent");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("an answer");
        let (head, body) = answer.split_once("\r\n\r\n").expect("a header");
        let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).expect("a status");
        let lines = head.lines().filter_map(|line| line.split_once(": "));
        let mut kinds = lines.filter(|(key, _)| key.eq_ignore_ascii_case("content-type"));
        (status, kinds.next().map_or_default(|(_, value)| value.to_owned()), body.to_owned())
    }

    async fn apply(&self, changes: Value) -> (u16, String) {
        let (status, _, body) = self.send("POST", "/records", &changes.to_string()).await;
        (status, body)
    }

    async fn records(&self) -> Value {
        let (status, kind, body) = self.send("GET", "/records", "").await;
        assert_eq!((status, kind.as_str()), (200, MEDIA_TYPE));
        serde_json::from_str(&body).expect("JSON")
    }

    async fn adjust(&self, endpoints: Value) -> Value {
        let (status, kind, body) = self.send("POST", "/adjustendpoints", &endpoints.to_string()).await;
        assert_eq!((status, kind.as_str()), (200, MEDIA_TYPE), "{body}");
        serde_json::from_str(&body).expect("JSON")
    }
}

fn name(text: &str) -> OwnerName {
    OwnerName::parse(text).expect("a name")
}

fn a(owner: &str, address: &str) -> Value {
    json!({"dnsName": owner, "recordType": "A", "recordTTL": 60, "targets": [address]})
}

#[tokio::test]
async fn negotiation_returns_the_zones() {
    let fixture = Fixture::new().await;
    let (status, kind, body) = fixture.send("GET", "/", "").await;
    assert_eq!((status, kind.as_str()), (200, MEDIA_TYPE));
    assert_eq!(body, r#"{"include":["example.net","example.org"]}"#);
    assert_eq!(fixture.records().await, json!([]));
    assert_eq!(fixture.send("GET", "/healthz", "").await.0, 200);
}

#[tokio::test]
async fn records_are_created_updated_and_deleted() {
    let fixture = Fixture::new().await;
    let ownership = json!({"dnsName": "a-www.example.net", "recordType": "TXT",
        "targets": ["\"heritage=external-dns,external-dns/owner=me\""], "labels": {"ownedRecord": "www.example.net"}});
    let www = a("www.example.net", "192.0.2.1");
    assert_eq!(fixture.apply(json!({"create": [www, ownership]})).await, (204, String::new()));
    let mut stored = ownership.clone();
    stored.as_object_mut().expect("an object").remove("labels");
    assert_eq!(fixture.records().await, json!([stored, www]));
    let other = a("www.example.net", "192.0.2.2");
    assert_eq!(fixture.apply(json!({"updateOld": [www], "updateNew": [other]})).await.0, 204);
    assert_eq!(fixture.records().await, json!([stored, other]));
    // A change of type comes as a deletion and a creation.
    let alias = json!({"dnsName": "www.example.net", "recordType": "CNAME", "targets": ["x.example.com"]});
    assert_eq!(fixture.apply(json!({"create": [alias], "delete": [other]})).await.0, 204);
    assert_eq!(fixture.records().await, json!([stored, alias]));
    assert_eq!(fixture.apply(json!({"delete": [alias, ownership]})).await.0, 204);
    assert_eq!(fixture.records().await, json!([]));
}

#[tokio::test]
async fn requests_are_idempotent() {
    let fixture = Fixture::new().await;
    let call = json!({"create": [a("www.example.net", "192.0.2.1")], "delete": [a("gone.example.net", "192.0.2.9")]});
    assert_eq!(fixture.apply(call.clone()).await.0, 204);
    assert_eq!(fixture.apply(call).await.0, 204);
    assert_eq!(fixture.records().await, json!([a("www.example.net", "192.0.2.1")]));
    assert_eq!(fixture.report.counts().get(&("apply", "nothing")), Some(&1));
}

#[tokio::test]
async fn an_invalid_endpoint_is_named_and_nothing_changes() {
    let fixture = Fixture::new().await;
    let call = json!({"create": [
        a("www.example.net", "192.0.2.1"), a("bad.example.net", "2001:db8::1"), a("www.example.com", "192.0.2.1"),
    ]});
    let (status, message) = fixture.apply(call).await;
    assert_eq!(status, 400);
    assert!(message.contains("create[1] bad.example.net A: target `2001:db8::1`"), "{message}");
    assert!(
        message.contains("create[2] www.example.com A: is in none of the zones example.net, example.org"),
        "{message}"
    );
    assert!(!message.contains("create[0]"), "{message}");
    assert_eq!(fixture.records().await, json!([]));
}

#[tokio::test]
async fn an_apex_ownership_record_is_stored_although_outside_the_zone() {
    let fixture = Fixture::new().await;
    let ownership = |label: &str| {
        json!({"dnsName": "a-example.net", "recordType": "TXT", "targets": ["\"heritage=external-dns\""],
            "labels": {"ownedRecord": label}})
    };
    assert_eq!(
        fixture.apply(json!({"create": [ownership("example.com")]})).await.0,
        400,
        "the owned record is outside the zones"
    );
    assert_eq!(
        fixture.apply(json!({"create": [a("example.net", "192.0.2.1"), ownership("example.net")]})).await.0,
        204
    );
    assert_eq!(fixture.records().await.as_array().map(Vec::len), Some(2));
    assert_eq!(fixture.apply(json!({"delete": [ownership("example.net")]})).await.0, 204);
    assert_eq!(fixture.records().await, json!([a("example.net", "192.0.2.1")]));
}

#[rstest]
#[case::cname_at_apex(json!({"create": [{"dnsName": "example.net", "recordType": "CNAME", "targets": ["x.example.org"]}]}), "apex")]
#[case::two_targets(json!({"create": [{"dnsName": "c.example.net", "recordType": "CNAME", "targets": ["x.example.org", "y.example.org"]}]}), "several targets")]
#[case::delegation(json!({"create": [{"dnsName": "c.example.net", "recordType": "NS", "targets": ["x.example.org"]}]}), "NS cannot come")]
#[case::no_targets(json!({"create": [{"dnsName": "c.example.net", "recordType": "A"}]}), "no targets")]
#[case::no_name(json!({"create": [{"recordType": "A", "targets": ["192.0.2.1"]}]}), "a label is empty")]
#[case::no_type(json!({"create": [{"dnsName": "c.example.net", "targets": ["192.0.2.1"]}]}), "recordType")]
#[case::no_pairs(json!({"updateNew": [a("c.example.net", "192.0.2.1")]}), "do not pair")]
#[case::no_list(json!({"create": 7}), "create")]
#[case::no_object(json!([]), "")]
#[tokio::test]
async fn invalid_changes_are_rejected(#[case] call: Value, #[case] message: &str) {
    let fixture = Fixture::new().await;
    let (status, body) = fixture.apply(call).await;
    assert_eq!(status, 400, "{body}");
    assert!(body.contains(message), "{body}");
    assert_eq!(fixture.records().await, json!([]));
}

fn alias(owner: &str) -> Value {
    json!({"dnsName": owner, "recordType": "CNAME", "targets": ["x.example.com"]})
}

/// Returns the TXT record by which external-dns marks `record` as its own, in two forms: as sent and as stored.
fn ownership(owner: &str, record: &str) -> [Value; 2] {
    let stored =
        json!({"dnsName": owner, "recordType": "TXT", "targets": ["\"heritage=external-dns,external-dns/owner=me\""]});
    let mut sent = stored.clone();
    sent["labels"] = json!({"ownedRecord": record});
    [sent, stored]
}

impl Fixture {
    fn findings(&self) -> Vec<String> {
        self.report.findings().borrow().iter().map(ToString::to_string).collect()
    }
}

#[tokio::test]
async fn a_type_change_without_a_deletion_skips_only_that_name() {
    let fixture = Fixture::new().await;
    let www = a("www.example.net", "192.0.2.1");
    let [sent, stored] = ownership("a-www.example.net", "www.example.net");
    assert_eq!(fixture.apply(json!({"create": [www, sent]})).await.0, 204);
    // With `--policy=upsert-only`, external-dns creates the CNAME without deleting the A record.
    let [new, _] = ownership("cname-www.example.net", "www.example.net");
    let call = json!({"create": [alias("www.example.net"), new, a("other.example.net", "192.0.2.2")]});
    for _ in 0..2 {
        assert_eq!(fixture.apply(call.clone()).await, (204, String::new()));
        assert_eq!(fixture.records().await, json!([stored, a("other.example.net", "192.0.2.2"), www]));
        let findings = fixture.findings().join("\n");
        assert!(findings.contains("endpoints of external-dns: www.example.net"), "{findings}");
        assert!(
            findings.contains("a CNAME must be the only record of its name, and there would be A beside it"),
            "{findings}"
        );
        fixture.adjust(json!([])).await;
        assert_eq!(fixture.findings().join("\n"), findings, "the finding lasts for one more interval");
    }
    fixture.adjust(json!([])).await;
    assert_eq!(fixture.findings(), [""; 0], "external-dns no longer sends the change");
    assert_eq!(fixture.report.counts().get(&("apply", "partly")), Some(&2));
}

#[tokio::test]
async fn a_cname_that_conflicts_with_another_record_is_skipped() {
    let fixture = Fixture::new().await;
    let [sent, stored] = ownership("www.example.net", "elsewhere.example.net");
    assert_eq!(fixture.apply(json!({"create": [sent]})).await.0, 204);
    let call = json!({"create": [alias("www.example.net"), a("other.example.net", "192.0.2.2")]});
    assert_eq!(fixture.apply(call).await.0, 204);
    assert_eq!(fixture.records().await, json!([a("other.example.net", "192.0.2.2"), stored]));
    assert!(fixture.findings().join("\n").contains("there would be TXT beside it"), "{:?}", fixture.findings());
}

#[tokio::test]
async fn duplicate_endpoints_do_not_block_other_changes() {
    let fixture = Fixture::new().await;
    // One ownership record for both types of a name, as external-dns wrote it before 0.16.
    let [sent, stored] = ownership("x-m.example.net", "m.example.net");
    let mut other = sent.clone();
    other["targets"] = json!(["\"heritage=external-dns,external-dns/owner=me,external-dns/resource=crd/x/m\""]);
    let m = [a("m.example.net", "192.0.2.1"), a("m.example.net", "192.0.2.1")];
    let c = [a("c.example.net", "192.0.2.1"), a("c.example.net", "192.0.2.2")];
    let call = json!({"create": [m[0], m[1], sent, other, sent, c[0], c[1]]});
    assert_eq!(fixture.apply(call).await, (204, String::new()));
    assert_eq!(fixture.records().await, json!([m[0], stored]), "the address of `c` is ambiguous");
    assert!(fixture.findings().join("\n").contains("another A already exists there"), "{:?}", fixture.findings());
}

#[tokio::test]
async fn a_record_with_an_invalid_ownership_name_is_skipped() {
    let fixture = Fixture::new().await;
    let long = format!("{}.example.net", "n".repeat(62));
    let [sent, _] = ownership(&format!("a-{long}"), &long);
    let call = json!({"create": [a(&long, "192.0.2.1"), sent, a("other.example.net", "192.0.2.2")]});
    assert_eq!(fixture.apply(call).await.0, 204);
    assert_eq!(fixture.records().await, json!([a("other.example.net", "192.0.2.2")]));
    assert!(fixture.findings().join("\n").contains("its ownership record `a-nnn"), "{:?}", fixture.findings());
}

#[tokio::test]
async fn a_create_based_on_stale_state_changes_nothing() {
    let fixture = Fixture::new().await;
    fixture.apply(json!({"create": [a("www.example.net", "192.0.2.1")]})).await;
    // The conflicting create is skipped with status 204: a 4xx would make external-dns exit, and a 5xx would delay its
    // other changes. It rereads the records before its next request.
    let [sent, _] = ownership("a-www.example.net", "www.example.net");
    assert_eq!(fixture.apply(json!({"create": [a("www.example.net", "192.0.2.2"), sent]})).await.0, 204);
    assert_eq!(fixture.records().await, json!([a("www.example.net", "192.0.2.1")]));
    assert!(fixture.findings().join("\n").contains("another A already exists there"), "{:?}", fixture.findings());
}

#[tokio::test]
async fn adjusted_endpoints_equal_the_stored_records() {
    let fixture = Fixture::new().await;
    let wanted = json!([
        {"dnsName": "WWW.Example.NET.", "recordType": "AAAA", "targets": ["2001:DB8:0::1"], "recordTTL": 60,
         "labels": {"resource": "crd/ns/web"}, "providerSpecific": [{"name": "aws/weight", "value": "10"}]},
        {"dnsName": "c.example.net", "recordType": "CNAME", "targets": ["Other.Example.com."], "recordTTL": -1},
        {"dnsName": "w.example.net", "recordType": "A", "targets": ["192.0.2.1"], "setIdentifier": "one"},
        {"dnsName": "w.example.net", "recordType": "A", "targets": ["192.0.2.2"], "setIdentifier": "two"},
        {"dnsName": "m.example.net", "recordType": "MX", "targets": ["10 Mail.example.net."]},
        {"dnsName": "_s._tcp.example.net", "recordType": "SRV", "targets": ["0 0 443 h.example.net."]},
        {"dnsName": "t.example.net", "recordType": "TXT", "targets": ["v=spf1 -all"]},
        {"dnsName": "*.example.net", "recordType": "A", "targets": ["192.0.2.3"]},
        {"dnsName": "elsewhere.example.com", "recordType": "A", "targets": ["192.0.2.3"]},
        {"dnsName": "bad.example.net", "recordType": "A", "targets": ["lb.example.com"]},
        {"dnsName": "worse.example.net", "recordType": "A", "targets": "x"},
        null,
    ]);
    let adjusted = fixture.adjust(wanted).await;
    let mut plain = adjusted.clone();
    let list = plain.as_array_mut().expect("a list");
    for one in list.iter_mut() {
        one.as_object_mut().expect("an object").remove("labels");
    }
    assert_eq!(fixture.apply(json!({"create": adjusted})).await, (204, String::new()));
    let mut stored = fixture.records().await;
    let by_name = |list: &mut Value| {
        list.as_array_mut().expect("a list").sort_by_key(|one| one["dnsName"].to_string());
    };
    by_name(&mut stored);
    by_name(&mut plain);
    assert_eq!(stored, plain);
    assert_eq!(fixture.adjust(stored.clone()).await.as_array().map(Vec::len), stored.as_array().map(Vec::len));
    let findings: Vec<String> = {
        fixture.adjust(json!([{"dnsName": "bad.example.net", "recordType": "A", "targets": ["x"]}])).await;
        fixture.report.findings().borrow().iter().map(ToString::to_string).collect()
    };
    assert!(
        matches!(&findings[..], [one] if one.contains("bad.example.net A") && one.contains("address")),
        "{findings:?}"
    );
}

fn routed(mut endpoint: Value, set: &str, property: &str, value: &str) -> Value {
    endpoint["setIdentifier"] = set.into();
    endpoint["providerSpecific"] = json!([{"name": property, "value": value}]);
    endpoint
}

#[tokio::test]
async fn sets_of_one_name_keep_their_properties_and_change_separately() {
    let fixture = Fixture::new().await;
    let set = |set, address, weight| routed(a("www.example.net", address), set, "aws/weight", weight);
    let ownership_records = |set, weight| {
        ownership("a-www.example.net", "www.example.net").map(|one| routed(one, set, "aws/weight", weight))
    };
    let (blue, green) = (set("blue", "192.0.2.1", "100"), set("green", "192.0.2.2", "0"));
    let ([blue_sent, blue_kept], [green_sent, green_kept]) =
        (ownership_records("blue", "100"), ownership_records("green", "0"));
    assert_eq!(fixture.adjust(json!([green, blue])).await, json!([blue, green]));
    assert_eq!(fixture.apply(json!({"create": [green, blue, green_sent, blue_sent]})).await.0, 204);
    assert_eq!(fixture.records().await, json!([blue_kept, green_kept, blue, green]));
    let heavier = set("green", "192.0.2.2", "50");
    let call = json!({"updateOld": [green], "updateNew": [heavier], "delete": [blue, blue_sent]});
    assert_eq!(fixture.apply(call).await.0, 204);
    assert_eq!(fixture.records().await, json!([green_kept, heavier]));
    assert_eq!(fixture.findings(), [""; 0]);
}

#[tokio::test]
async fn aliases_keep_their_type_and_may_share_the_apex() {
    let fixture = Fixture::new().await;
    let apex = routed(alias("example.net"), "one", "alias", "true");
    let mail = json!({"dnsName": "example.net", "recordType": "MX", "targets": ["10 mail.example.net"]});
    let www = routed(a("www.example.net", "lb.example.com"), "one", "alias", "true");
    let all = json!([apex, mail, www]);
    assert_eq!(fixture.adjust(all.clone()).await, all);
    assert_eq!(fixture.apply(json!({"create": all})).await.0, 204);
    assert_eq!(fixture.records().await, all);
}

#[tokio::test]
async fn endpoints_are_merged_only_into_a_valid_rrset() {
    let fixture = Fixture::new().await;
    let mut other = alias("c.example.net");
    other["targets"] = json!(["y.example.com"]);
    let sent = json!([alias("c.example.net"), other, a("m.example.net", "192.0.2.2"), a("m.example.net", "192.0.2.1")]);
    let adjusted = fixture.adjust(sent).await;
    assert_eq!((&adjusted[0], &adjusted[1]["targets"]), (&alias("c.example.net"), &json!(["192.0.2.1", "192.0.2.2"])));
    assert!(fixture.findings().join("\n").contains("only the first"), "{:?}", fixture.findings());
}

#[tokio::test]
async fn a_unicode_name_is_deleted_as_it_was_created() {
    let fixture = Fixture::new().await;
    let endpoint = a("bücher.example.net", "192.0.2.1");
    assert_eq!(fixture.apply(json!({"create": [endpoint]})).await.0, 204);
    assert_eq!(fixture.records().await, json!([a("xn--bcher-kva.example.net", "192.0.2.1")]));
    assert_eq!(fixture.apply(json!({"delete": [endpoint]})).await.0, 204);
    assert_eq!(fixture.records().await, json!([]));
}

#[tokio::test]
async fn requests_and_names_beyond_a_limit_change_nothing() {
    let fixture = Fixture::new().await;
    let empty = vec!["{}"; MAX_ENDPOINTS + 1].join(",");
    for (path, body) in [("/adjustendpoints", format!("[{empty}]")), ("/records", format!(r#"{{"create":[{empty}]}}"#))]
    {
        let (status, _, message) = fixture.send("POST", path, &body).await;
        assert!(status == 507 && message.contains("more than 100000 endpoints"), "{status} {message}");
    }
    let many: Vec<String> = (0..=MAX_NAMES).map(|number| format!(r#"{{"dnsName":"n{number}.example.net"}}"#)).collect();
    let (status, _, message) = fixture.send("POST", "/records", &format!(r#"{{"create":[{}]}}"#, many.join(","))).await;
    assert!(status == 507 && message.contains("no more than 50000 names"), "{status} {message}");
    let large = routed(a("www.example.net", "192.0.2.1"), "one", "note", &"x".repeat(300_000));
    assert_eq!(fixture.apply(json!({"create": [large]})).await.0, 204);
    assert!(fixture.findings().join("\n").contains("one name can have no more than"), "{:?}", fixture.findings());
    assert_eq!(fixture.records().await, json!([]));
}

#[tokio::test]
async fn bodies_in_transit_share_one_budget() {
    let fixture = Fixture::new().await;
    let mut request = format!("POST /records HTTP/1.1\r\nContent-Length: {MAX_BODY}\r\n\r\n").into_bytes();
    request.extend(vec![b' '; MAX_BODY - 1]);
    let mut answers = Vec::new();
    for _ in 0..3 {
        let (mut reader, mut writer) = TcpStream::connect(fixture.address).await.expect("a connection").into_split();
        // The refused connection may be closed before all is sent.
        let _ = writer.write_all(&request).await;
        answers.push(Box::pin(async move { (reader.read_u8().await.ok(), writer) }));
    }
    futures::future::select_all(answers).await;
    assert_eq!(fixture.report.counts().get(&("apply", "full")).map(|count| *count > 0), Some(true));
}

#[tokio::test]
async fn deleting_all_names_is_held_unless_allowed() {
    for may_empty in [false, true] {
        let fixture = Fixture::with(may_empty).await;
        let all: Vec<Value> = (0..12).map(|index| a(&format!("n{index}.example.net"), "192.0.2.1")).collect();
        assert_eq!(fixture.apply(json!({"create": all})).await.0, 204);
        let (status, message) = fixture.apply(json!({"delete": all})).await;
        if may_empty {
            assert_eq!(status, 204);
            assert_eq!(fixture.records().await, json!([]));
        } else {
            assert_eq!(status, 503);
            assert!(message.contains("all 12 names would disappear at once"), "{message}");
            assert_eq!(fixture.records().await.as_array().map(Vec::len), Some(12));
            assert_eq!(fixture.apply(json!({"delete": all[1..]})).await.0, 204, "a partial deletion is allowed");
        }
    }
}

#[rstest]
#[case::not_here(KeepError::NotHere("another replica writes".into()), 503)]
#[case::failed(KeepError::Failed("the API server is not reached".into()), 500)]
#[tokio::test]
async fn store_errors_are_returned_to_the_client(#[case] failure: KeepError, #[case] expected: u16) {
    let fixture = Fixture::new().await;
    *fixture.store.failure.lock().expect("a lock") = Some(failure.clone());
    let (status, message) = fixture.apply(json!({"create": [a("www.example.net", "192.0.2.1")]})).await;
    assert_eq!((status, message), (expected, format!("{failure}\n")));
}

#[tokio::test]
async fn invalid_bodies_methods_and_paths_are_rejected() {
    let fixture = Fixture::new().await;
    let head = "POST /records HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 33554433\r\n\r\n";
    assert_eq!(fixture.raw(head.as_bytes()).await.0, 413);
    let head = "POST /records HTTP/1.1\r\nHost: x\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n";
    let (status, _, message) = fixture.raw(format!("{head}no length\r\n").as_bytes()).await;
    assert!(
        status == 503 && message.contains("the connection broke off while the body was being sent"),
        "{status} {message}"
    );
    assert_eq!(fixture.send("POST", "/records", "no JSON").await.0, 400);
    assert_eq!(fixture.send("POST", "/adjustendpoints", "{}").await.0, 400);
    assert_eq!(fixture.send("DELETE", "/records", "").await.0, 405);
    assert_eq!(fixture.send("GET", "/applychanges", "").await.0, 404);
}

#[test]
fn change_keys_are_case_insensitive_and_null_is_empty() {
    let text = r#"{"Create":[{"dnsName":"foo"}],"UpdateOld":[{"dnsName":"bar"}],"updateNew":[{"dnsName":"baz"}],"Delete":[{"dnsName":"qux"}]}"#;
    let changes = Changes::read(text.as_bytes()).expect("changes");
    let names = [changes.create, changes.update_old, changes.update_new, changes.delete];
    let names: Vec<String> = names.into_iter().flatten().map(|one| one.dns_name).collect();
    assert_eq!(names, ["foo", "bar", "baz", "qux"]);
    let nothing = r#"{"Create":null,"UpdateOld":null,"UpdateNew":null,"Delete":null,"later":1}"#;
    assert_eq!(Changes::read(nothing.as_bytes()), Ok(Changes::default()));
    let nulls = r#"{"create":[null,{"dnsName":"x","targets":null,"labels":null,"recordTTL":null}]}"#;
    assert_eq!(Changes::read(nulls.as_bytes()).expect("changes").create.len(), 1);
}

#[test]
fn object_names_are_valid_and_map_back_to_the_owner() {
    let long = format!("{}.{}.{}.{}.net", "a".repeat(63), "b".repeat(63), "c".repeat(63), "d".repeat(50));
    let mut seen = std::collections::BTreeSet::new();
    for text in
        ["www.example.net", "*.example.net", "_owner-a.www.example.net", "www-example.net", "example.net", &long]
    {
        let owner = name(text);
        let object = object_name(&owner);
        assert!(object.len() <= 253 && seen.insert(object.clone()), "{object}");
        let fits = |octet: u8| octet.is_ascii_lowercase() || octet.is_ascii_digit() || octet == b'-';
        assert!(object.bytes().all(fits), "{object}");
        let key = id("system", &object, EndpointFamily::KubeFed);
        assert_eq!(owner_of(&key, &entries(text), "system"), Some(owner.clone()));
        assert_eq!(owner_of(&key, &entries(text), "elsewhere"), None);
        assert_eq!(owner_of(&id("", text, EndpointFamily::Webhook), &[], "system"), Some(owner));
    }
    let foreign = id("system", "webhook-mine", EndpointFamily::KubeFed);
    assert_eq!(owner_of(&foreign, &entries("www.example.net"), "system"), None);
}

fn id(namespace: &str, name: &str, family: EndpointFamily) -> EndpointId {
    EndpointId { name: NamespacedName::new(namespace, name), family }
}

fn entries(owner: &str) -> [EndpointEntry; 1] {
    [ForeignRrset { owner: owner.to_owned(), ..ForeignRrset::default() }.into()]
}
