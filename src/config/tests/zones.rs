//! Dynamic updates and signing in `serve.zones`.

use mcdns_dns::RecordType;
use mcdns_model::check::FindingCode;
use rstest::rstest;

use crate::{
    KeyType,
    tests::{plain, refused},
};

fn file(serve: &str, zone: &str) -> String {
    let key = "{name: acme, algorithm: hmac-sha256, secret: MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=}";
    format!("version: 1\nserve:\n  keys: [{key}]\n  {serve}\n  zones: [{{apex: example.com, {zone}}}]\n")
}

#[rstest]
#[case("_acme-challenge.*", "_acme-challenge.example.com", true)]
#[case("_acme-challenge.*", "_ACME-challenge.a.b.example.com", true)]
#[case("_acme-challenge.*", "a._acme-challenge.example.com", false)]
#[case("_acme-challenge.*", "_acme-challenge2.example.com", false)]
#[case("*.dyn.example.com", "a.b.dyn.example.com", true)]
#[case("*.dyn.example.com", "dyn.example.com", false)]
#[case("*.dyn.example.com", "a.dyn.example.com.example.com", false)]
#[case("a.*.b.*", "a.b.b.example.com", true)]
#[case("a.*.b.*", "a.b.example.com", false)]
#[case("*", "example.com", true)]
#[case("www.example.com.", "www.example.com", true)]
#[case("www.example.com", "a.www.example.com", false)]
fn a_star_matches_one_or_more_labels(#[case] pattern: &str, #[case] name: &str, #[case] expected: bool) {
    let settings =
        plain(&file("", &format!("update: [{{key: acme, names: '{pattern}', types: txt}}]"))).expect("valid");
    let (grant, name) = (&settings.updates.values().next().expect("a zone")[0], name.parse().expect("a name"));
    assert_eq!(grant.allows(&name, RecordType::TXT), expected);
    assert!(!grant.allows(&name, RecordType::A));
}

#[rstest]
#[case("", "update: [{key: acne, names: '*', types: TXT}]", "did you mean acme?")]
#[case("", "update: [{key: acme, names: www, types: TXT}]", "such as www.example.com")]
#[case("", "update: [{key: acme, names: '*.example.org', types: TXT}]", "matches no name in example.com")]
#[case("", "update: [{key: acme, names: 'a-*', types: TXT}]", "stands for whole labels")]
#[case("", "update: [{key: acme, names: '*', types: NS}]", "updates cannot set NS")]
#[case("", "update: [{key: acme, names: '*', types: TEXT}]", "`TEXT` is not a record type")]
#[case("", "update: [{key: acme, names: '*'}]", "has no types")]
#[case("", "update: [{key: acme, names: [], types: TXT}]", "has no names")]
#[case("", "update: [{names: '*', types: TXT}]", "has no key")]
#[case("", "dnssec: {algorithm: ed25519}", "dnssec.enabled: is missing")]
#[case("", "dnssec: {enabled: true, algorithm: rsa}", "ecdsa-p256")]
#[case("", "dnssec: {enabled: true, maxTtl: 2d}", "from 1s to 1d")]
#[case("", "dnssec: {enabled: true}, transfer: {keys: acme}", "has secondaries")]
#[case("", "dnssec: {enabled: true}, transfer: {allow: 127.0.0.1}", "has secondaries")]
#[case("transfer: {allow: 192.0.2.53}", "dnssec: {enabled: true}", "has secondaries")]
#[case("transfer: {notify: 192.0.2.53}", "dnssec: {enabled: true}, transfer: {allow: []}", "has secondaries")]
fn errors_have_a_location(#[case] serve: &str, #[case] zone: &str, #[case] expected: &str) {
    let error = refused(&file(serve, zone));
    assert!(error.starts_with("settings.yaml:5:") && error.contains(expected), "{error}");
    assert_eq!(error.matches("error[").count(), 1, "{error}");
}

#[test]
fn a_signed_zone_can_opt_out_of_the_default_secondaries() {
    let zone = "dnssec: {enabled: true}, transfer: {allow: [], notify: []}";
    let settings = plain(&file("transfer: {allow: 192.0.2.53, notify: 192.0.2.53}", zone)).expect("valid");
    let dnssec = settings.signing.values().next().expect("a zone");
    assert_eq!((dnssec.algorithm, dnssec.max_ttl), (KeyType::EcdsaP256, 86_400));
}

#[test]
fn publishing_a_signed_zone_is_a_warning() {
    let publish = "publish: {manager: a, to: [{name: copy, zones: [example.com], memory: {}}]}";
    let settings = plain(&format!("{}{publish}\n", file("", "dnssec: {enabled: true}"))).expect("valid");
    assert!(settings.warnings.iter().any(|finding| finding.code == FindingCode::UnsignedCopy));
}

#[test]
fn a_reload_neither_stops_signing_nor_changes_grants() {
    let zone = "dnssec: {enabled: true}, update: [{key: acme, names: '*', types: ANY}]";
    let running = plain(&file("", zone)).expect("valid");
    let mut new = plain(&file("", "dnssec: {enabled: false}")).expect("valid");
    let waiting: Vec<_> = new.keep_fixed(&running).into_iter().map(|fixed| fixed.path).collect();
    assert_eq!(waiting, ["serve.zones[].update", "serve.zones[].dnssec"]);
    assert_eq!((new.signing, new.updates), (running.signing, running.updates));
}
