//! Unbound and `delv` accept every kind of answer from a zone that is signed online.

use std::collections::BTreeSet;

use rstest::rstest;

use crate::program::{
    dnssec::{
        OfflineSigner,
        Security::{self, Secure},
        Unbound, as_delv_shows, delv, field, rrset_types,
    },
    signed_online::{CASES, Case, DELEGATED, Fixture},
    site::APEX,
};

/// Queries for missing names of 253 to 255 octets, whose successor needs special rules (RFC 4471).
fn long_queries() -> Vec<String> {
    let tail = format!("{0}.{0}.{0}.{APEX} A", "n".repeat(63));
    let first = ["a".repeat(47), "a".repeat(48), "a".repeat(49), r"\255".repeat(49), r"\@".repeat(49)];
    first.map(|label| format!("{label}.{tail}")).to_vec()
}

/// Runs all cases, so that one failure does not hide the others.
#[track_caller]
fn check(cases: &[Case], validate: impl Fn(&str) -> Result<(Security, Vec<String>), String>) {
    let long = long_queries();
    let mut failures = Vec::new();
    let long = long.iter().map(|query| (query.as_str(), Secure, ""));
    for (query, security, types) in cases.iter().copied().chain(long) {
        let found = validate(query).map(|(security, answer)| (security, rrset_types(&answer)));
        if ![types.to_owned(), as_delv_shows(types)].into_iter().any(|types| found == Ok((security, types))) {
            failures.push(format!("{query}: expected {security:?} {types:?}, found {found:?}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[rstest]
fn unbound_validates_every_kind_of_answer(#[values("ecdsa-p256", "ed25519")] algorithm: &str) {
    let fixture = Fixture::start(algorithm);
    assert_eq!(field(&fixture.anchor, 4), if algorithm == "ed25519" { "15" } else { "13" });
    let unbound = fixture.unbound();
    check(&[CASES, DELEGATED].concat(), |query| {
        unbound.resolve(query).map(|(security, reply)| (security, reply.answer))
    });
    assert_eq!(unbound.secure_data("big.example.com TXT").len(), 200);
}

#[rstest]
fn delv_validates_every_kind_of_answer(#[values("ecdsa-p256", "ed25519")] algorithm: &str) {
    let fixture = Fixture::start(algorithm);
    let unbound = fixture.unbound();
    check(&[CASES, DELEGATED].concat(), |query| {
        // delv does not follow referrals.
        let is_delegated = DELEGATED.iter().any(|case| case.0 == query);
        delv(if is_delegated { unbound.address } else { fixture.program.server }, &fixture.anchor, query)
    });
}

#[test]
fn validators_reject_the_zone_under_another_trust_anchor() {
    let (fixture, anchor) = (Fixture::start("ecdsa-p256"), OfflineSigner::new(APEX).ds);
    assert!(Unbound::start(&anchor, &fixture.stubs()).resolve("mail.example.com A").is_err());
    assert!(delv(fixture.program.server, &anchor, "mail.example.com A").is_err());
}

#[test]
fn a_cached_denial_hides_no_record_that_exists() {
    let fixture = Fixture::start("ecdsa-p256");
    fixture.program.update("update add split.example.com. 60 TXT dynamic");
    let unbound = fixture.unbound();
    let cases = [CASES, DELEGATED, &[("split.example.com TXT", Secure, "TXT")]].concat();
    // The cache gets the NSEC records of every name, of its parent and of a missing neighbour first.
    let names: BTreeSet<_> = cases.iter().map(|case| field(case.0, 0)).collect();
    let parents = names.iter().filter_map(|name| Some(name.split_once('.')?.1)).filter(|name| name.ends_with(APEX));
    for name in names.iter().copied().chain(parents).collect::<BTreeSet<_>>() {
        unbound.resolve(&format!("{name} SSHFP")).expect(name);
    }
    for query in ["*.wild", "*.shop", "*.split", "*", "maik", "far", "open"].map(|name| format!("{name}.{APEX} DS")) {
        unbound.resolve(&query).expect(&query);
    }
    check(&cases, |query| unbound.resolve(query).map(|(security, reply)| (security, reply.answer)));
}
