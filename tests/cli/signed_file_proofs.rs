//! The answers from signed master files validate, and have the proofs that Knot sends.

use std::collections::BTreeSet;

use conformance::{
    client,
    secondaries::{Duty, Kind, Secondary},
};
use rstest::rstest;
use support::free_address;

use crate::program::{
    dig::Dig,
    dnssec::{
        Security::{Insecure, Secure},
        Unbound, as_delv_shows, delv, field, rrset_types, unsigned_rrsets,
    },
    signed_file::{APEX, Fixture, NSEC, NSEC3, OPT_OUT, Source, absolute},
    site::transfer,
    until_equal,
};

/// A relative name with a type, the RCODE, the types of the answer, and whether opt-out leaves it secure.
const CASES: &[(&str, &str, &str, bool)] = &[
    ("@ SOA", "NOERROR", "SOA", true),
    ("@ DNSKEY", "NOERROR", "DNSKEY", true),
    ("@ MX", "NOERROR", "MX", true),
    ("@ A", "NOERROR", "", true),
    ("MaIl A", "NOERROR", "A", true),
    ("mail AAAA", "NOERROR", "AAAA", true),
    ("mail TXT", "NOERROR", "", true),
    ("mail DS", "NOERROR", "", true),
    ("upper TXT", "NOERROR", "TXT", true),
    ("upper MX", "NOERROR", "MX", true),
    ("upper A", "NOERROR", "", true),
    ("pointer PTR", "NOERROR", "PTR", true),
    ("_sip._tcp SRV", "NOERROR", "SRV", true),
    ("secure HTTPS", "NOERROR", "HTTPS", true),
    ("secure NAPTR", "NOERROR", "NAPTR", true),
    ("big TXT", "NOERROR", "TXT", true),
    ("www.new ANY", "NOERROR", "A", true),
    ("a.b.wild TXT", "NOERROR", "TXT", false),
    ("z.wild A", "NOERROR", "", false),
    ("*.wild TXT", "NOERROR", "TXT", true),
    ("*.wild A", "NOERROR", "", true),
    ("own.wild TXT", "NOERROR", "", true),
    ("a.own.wild TXT", "NXDOMAIN", "", false),
    ("a.walias A", "NOERROR", "CNAME A", false),
    ("b.walias TXT", "NOERROR", "CNAME", false),
    ("a.wlost A", "NXDOMAIN", "CNAME", false),
    ("z.went A", "NOERROR", "", false),
    ("to-wild TXT", "NOERROR", "CNAME TXT", false),
    ("alias A", "NOERROR", "CNAME A", true),
    ("alias TXT", "NOERROR", "CNAME", true),
    ("dangling A", "NXDOMAIN", "CNAME", false),
    ("www.old A", "NOERROR", "DNAME CNAME A", true),
    ("missing.old A", "NXDOMAIN", "DNAME CNAME", false),
    ("empty.ent A", "NOERROR", "", true),
    ("ent A", "NOERROR", "", true),
    ("a.empty.ent A", "NXDOMAIN", "", false),
    ("0 A", "NXDOMAIN", "", false),
    ("a.b.missing A", "NXDOMAIN", "", false),
    ("opeo A", "NXDOMAIN", "", false),
    ("zzz A", "NXDOMAIN", "", false),
    ("far DS", "NOERROR", "DS", true),
    ("open DS", "NOERROR", "", false),
    ("deep.only.cuts DS", "NOERROR", "", false),
    ("only.cuts A", "NOERROR", "", false),
    ("a.only.cuts A", "NXDOMAIN", "", false),
];

/// Queries that only the comparison with another server covers.
const UNRESOLVED: &[&str] =
    &["www.far A", "www.open A", "open NS", "ns1.open A", "a.deep.only.cuts A", "mail NSEC", "@ NSEC3PARAM"];

#[rstest]
fn answers_validate(
    #[values(Source::Argument, Source::Setting)] source: Source,
    #[values(NSEC, NSEC3, OPT_OUT)] flags: &[&str],
) {
    let Fixture { program, signer, .. } = &Fixture::start(source, flags);
    // The delegated zones get stubs too, so that Unbound never follows their glue.
    let zones = [APEX, "far.signed.example", "open.signed.example", "deep.only.cuts.signed.example"];
    let unbound = Unbound::start(&signer.ds, &zones.map(|apex| (apex, program.server)));
    let mut failures = Vec::new();
    for &(query, rcode, types, is_always_secure) in CASES {
        let query = absolute(query);
        let is_enough = |security| security == Secure || security == Insecure && flags == OPT_OUT && !is_always_secure;
        match unbound.resolve(&query) {
            Ok((security, reply))
                if is_enough(security) && reply.status == rcode && rrset_types(&reply.answer) == types => {}
            other => failures.push(format!("Unbound, {query}: {:?}", other.map(|(_, reply)| reply.text))),
        }
        match delv(program.server, &signer.ds, &query) {
            Ok((security, answer)) if is_enough(security) && rrset_types(&answer) == as_delv_shows(types) => {}
            other => failures.push(format!("delv, {query}: {other:?}")),
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[rstest]
fn proofs_and_referrals_are_those_of_a_secondary(#[values(NSEC, NSEC3, OPT_OUT)] flags: &[&str]) {
    let Fixture { program, .. } = &Fixture::start(Source::Argument, flags);
    let address = free_address();
    let _knot = Secondary::start(Kind::Knot, Duty { apex: APEX, primary: program.server, address }).expect("Knot");
    until_equal("Knot has the zone", &Some(1), || client::serial(address, APEX).ok());
    let queries = CASES.iter().map(|case| case.0).chain(UNRESOLVED.iter().copied());
    let mut queries: Vec<_> = queries.map(absolute).collect();
    let hashed = transfer(program.server, APEX, "AXFR").into_iter().find(|record| field(record, 3) == "NSEC3");
    queries.extend(
        hashed.iter().flat_map(|record| ["A", "NSEC3", "ANY"].map(|kind| format!("{} {kind}", field(record, 0)))),
    );

    let mut failures = Vec::new();
    // Knot omits the NSEC record that shows the empty wildcard (RFC 4035 section 3.1.3.4).
    for query in queries.iter().filter(|query| flags != NSEC || !query.starts_with("z.went.")) {
        let [ours, theirs] = [program.server, address].map(|server| {
            let Dig { status, answer, authority, .. } = Dig::ask(server, &format!("{query} +dnssec +nocrypto"));
            let sorted = |records: Vec<String>| records.iter().map(|one| one.to_lowercase()).collect::<BTreeSet<_>>();
            (status, sorted(answer), sorted(authority))
        });
        if ours != theirs {
            failures.push(format!("{query}\nmcdns: {ours:#?}\nKnot: {theirs:#?}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));

    let expected = ["deep.only.cuts NS", "far NS", "missing.old CNAME", "open NS", "www.old CNAME"];
    let expected = expected.map(|rrset| absolute(rrset).replace(' ', ". "));
    assert_eq!(unsigned_rrsets(program.server, &queries.iter().map(String::as_str).collect::<Vec<_>>()), expected);
}
