//! Tests that a flood of queries cannot exhaust the time or the cache for DNSSEC signing.
//!
//! Time is simulated: it advances only when a signature is computed or a test sets it.

use std::{cell::Cell, time::Duration};

use mcdns_dns::{Rrset, Serial, Soa};
use mcdns_zone::{Entry, Patch, ZonePatch};
use rstest::rstest;

use super::*;
use crate::{Answer, Client, CookieSecrets, PolicyStore, RateLimit, rate_limit::Verdict};

const NAMES: u16 = 200;
const A: RecordType = RecordType::A;
const AAAA: RecordType = RecordType::AAAA;

thread_local! {
    static NOW: Cell<Instant> = Cell::new(Instant::now());
    static SIGNATURES: Cell<u32> = const { Cell::new(0) };
}

/// A signer that advances the test clock by this duration for each signature.
#[derive(Debug)]
struct SlowSigner(Duration);

impl ZoneSigner for SlowSigner {
    fn identity(&self) -> u64 {
        0
    }

    fn max_ttl(&self) -> Ttl {
        60
    }

    fn apex_rrsets(&self) -> &[Rrset] {
        &[]
    }

    fn sign(&self, _: &[u8], _: RecordType, _: Ttl, _: &[&[u8]], _: u64) -> Option<Vec<Box<[u8]>>> {
        NOW.set(NOW.get() + self.0);
        SIGNATURES.set(SIGNATURES.get() + 1);
        Some(vec![Box::new([0; 100])])
    }
}

struct Fixture {
    snapshot: Snapshot,
    responder: Responder,
    policy: Policy,
    limiter: Arc<RateLimiter>,
    client: Client,
    /// The EDNS options of each query.
    options: Vec<u8>,
}

fn name(relative: &str) -> OwnerName {
    format!("{relative}.test").parse().expect("a name")
}

impl Fixture {
    fn new(microseconds_per_signature: u64, policy: Policy) -> Self {
        let apex: OwnerName = "test".parse().expect("a name");
        let entry =
            |kind, data: &[u8]| Some(Entry { rrsets: vec![Rrset::new(kind, 60, vec![data.into()])], climb: None });
        let hosts = (0..NAMES).map(|number| name(&format!("host{number}"))).chain([name("*.wild")]);
        let aliases = [
            (name("*.alias"), entry(RecordType::CNAME, name("host0").as_wire())),
            (name("moved"), entry(RecordType::DNAME, apex.as_wire())),
            (name("child"), entry(RecordType::NS, name("host0").as_wire())),
        ];
        let names = hosts.map(|host| (host, entry(A, &[192, 0, 2, 1]))).chain(aliases).collect();
        let (primary, contact, serial) = (name("ns"), name("admin"), Serial(1));
        let soa = Soa { primary, contact, serial, refresh: 60, retry: 60, expire: 60, negative_ttl: 60, ttl: 60 };
        let zones = [(apex.clone(), ZonePatch { soa: Some(soa), levels: None, names })].into();
        let signer: Arc<dyn ZoneSigner> = Arc::new(SlowSigner(Duration::from_micros(microseconds_per_signature)));
        let snapshot = Snapshot::default().apply(&Patch { zones, ..Patch::default() }).expect("a zone");
        let (snapshot, limiter) = (snapshot.with_signers(&Arc::new([(apex, signer)].into())), Arc::default());
        let mut responder = Responder::default().with_limiter(&limiter, PolicyStore::new(policy.clone()).shared());
        responder.scratch.signing.timer = || NOW.get();
        let client = Client { address: ([192, 0, 2, 9], 53).into(), transport: Transport::Udp };
        SIGNATURES.set(0);
        Self { snapshot, responder, policy, limiter, client, options: Vec::new() }
    }

    /// The answer to a query with the DO bit, unless it is truncated or rate limited.
    fn resolve(&mut self, relative: &str, kind: RecordType) -> Option<Vec<u8>> {
        let header = [0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 1];
        let opt = [0, 0, 41, 4, 0, 0, 0, 0x80, 0, 0, u8::try_from(self.options.len()).expect("short options")];
        let query = [&header, name(relative).as_wire(), &kind.0.to_be_bytes(), &[0, 1], &opt, &self.options].concat();
        let Answer::Message(reply) = self.responder.respond(&self.snapshot, &self.policy, &query, &self.client) else {
            panic!("no answer");
        };
        assert_eq!(reply.rcode, NOERROR);
        let passes = |limit| self.limiter.decide(limit, self.client.address.ip(), &reply) == Verdict::Send;
        (self.policy.rate_limit.is_none_or(passes) && !reply.truncated).then(|| reply.octets.to_vec())
    }
}

#[rstest]
#[case::missing_names(|n| (format!("r{n}"), A))]
#[case::wildcard(|n| (format!("r{n}.wild"), A))]
#[case::wildcard_denials(|n| (format!("r{n}.wild"), AAAA))]
#[case::wildcard_alias(|n| (format!("r{n}.alias"), A))]
#[case::redirection(|n| (format!("r{n}.moved"), A))]
#[case::delegation(|n| (format!("r{n}.child"), A))]
#[case::nsec_queries(|n| (format!("r{n}"), RecordType::NSEC))]
#[case::random_types(|n| ("host0".to_owned(), RecordType(256 + n)))]
fn existing_names_are_signed_during_a_flood(
    #[case] flood: fn(u16) -> (String, RecordType),
    #[values(25, 200)] cost: u64,
) {
    let (mut server, start) = (Fixture::new(cost, Policy::default()), NOW.get());
    for number in 0..NAMES * 50 {
        let arrival = start + Duration::from_secs(number.into()) / 40_000;
        NOW.set(NOW.get().max(arrival));
        // A socket buffer of Linux's default size holds about 500 queries.
        assert!(NOW.get() - arrival < Duration::from_secs(500) / 40_000, "query {number} waits too long");
        let (name, kind) = flood(number);
        server.resolve(&name, kind);
        if number % 50 == 0 {
            let kind = if number % 100 == 0 { A } else { AAAA };
            assert!(server.resolve(&format!("host{}", number / 50), kind).is_some(), "after {number} queries");
        }
    }
}

#[test]
fn a_spent_budget_truncates_only_new_signatures_of_its_class_over_udp() {
    let mut server = Fixture::new(100, Policy::default());
    let complete = (0..1000).filter_map(|number| server.resolve(&format!("r{number}"), A)).count();
    // The budget allows a burst of 10 ms (100 signatures), plus an eighth of the time that passes during the burst.
    assert_eq!(complete, 115);
    assert!(server.resolve("r0", A).is_some() && server.resolve("new", A).is_none());
    assert!(server.resolve("new.wild", A).is_some() && server.resolve("new.wild", AAAA).is_some());
    server.client.transport = Transport::Tcp;
    assert!(server.resolve("new", A).is_some());
    server.client.transport = Transport::Udp;
    NOW.set(NOW.get() + Duration::from_millis(1));
    assert!(server.resolve("later", A).is_some());
}

#[test]
fn a_pause_during_a_signature_does_not_spend_the_budget() {
    let mut server = Fixture::new(1_000_000, Policy::default());
    assert!(server.resolve("one", A).is_some() && server.resolve("two", A).is_some());
}

#[test]
fn random_names_do_not_evict_the_signatures_of_existing_ones() {
    let mut server = Fixture::new(0, Policy::default());
    server.responder.scratch.signing.classes.iter_mut().for_each(|(cache, _)| *cache = SignatureCache::new(4096));
    server.resolve("host0", A);
    server.resolve("host0", AAAA);
    for number in 0..100 {
        for (parent, kind) in [("host1", A), ("wild", A), ("wild", AAAA)] {
            assert!(server.resolve(&format!("r{number}.{parent}"), kind).is_some());
        }
    }
    SIGNATURES.set(0);
    assert!(server.resolve("host0", A).is_some() && server.resolve("host0", AAAA).is_some());
    assert_eq!(SIGNATURES.get(), 0);
}

#[rstest]
fn rate_limited_answers_are_not_signed_and_do_not_limit_existing_names(#[values("host1", "wild")] parent: &str) {
    let rate_limit = Some(RateLimit { responses_per_second: 2, ..RateLimit::default() });
    let mut server = Fixture::new(
        0,
        Policy { rate_limit, cookies: Some(CookieSecrets { current: [1; 16], other: None }), ..Policy::default() },
    );
    assert!(server.resolve("host0", AAAA).is_some());
    SIGNATURES.set(0);
    let sent = (0..1000).filter_map(|number| server.resolve(&format!("r{number}.{parent}"), A)).count();
    assert!(sent < 100 && SIGNATURES.get() < 100, "{sent} answers, {} signatures", SIGNATURES.get());
    server.options = [&[0, 10, 0, 8][..], &[7; 8]].concat();
    let denial = server.resolve("host2", AAAA).expect("the denial of a type is counted separately");
    // A valid server cookie exempts the client.
    server.options = denial[denial.len() - 28..].to_vec();
    assert!(server.resolve(&format!("cookie.{parent}"), A).is_some());
    server.options.clear();
    server.client.address = ([198, 51, 100, 1], 53).into();
    assert!(server.resolve(&format!("elsewhere.{parent}"), A).is_some());
}
