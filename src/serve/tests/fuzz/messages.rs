//! Fuzzes the responder with single requests, and checks the invariants of each answer.

use std::panic::AssertUnwindSafe;

use bolero::produce;
use fuzzing::check;

use crate::fuzz::{exchange::Exchange, fixture::Fixture, harness::respond, strict};

#[test]
fn every_answer_satisfies_the_invariants() {
    let fixture = Fixture::new();
    let (responders, others) = (fixture.responders(), fixture.responders());
    let mut all = AssertUnwindSafe((fixture, responders, others));
    check!(20_000, produce::<Exchange>(), |exchange| {
        let (fixture, responders, others) = &mut *all;
        let reply = respond(fixture, responders, exchange);
        // Earlier answers leave no trace: a responder that has answered other requests gives the same answer.
        if exchange.request.last().is_some_and(|octet| octet % 16 == 1) {
            let answered = reply.map(|reply| reply.octets.to_vec());
            let again = respond(fixture, others, exchange).map(|reply| reply.octets.to_vec());
            assert_eq!(answered, again);
        }
    });
}

#[test]
fn arbitrary_octets_cause_no_panic() {
    let fixture = Fixture::new();
    let responders = fixture.responders();
    let mut all = AssertUnwindSafe((fixture, responders));
    check!(5_000, produce::<Vec<u8>>().with().len(0..4096_usize), |octets| {
        let (fixture, responders) = &mut *all;
        let (choice, request) = octets.split_first().unwrap_or((&0, octets));
        let transport = mcdns_serve::Transport::ALL[usize::from(*choice) % 5];
        let request = request.to_vec();
        let policy = usize::from(choice >> 4) % fixture.policies.len();
        let exchange = Exchange { request, transport, snapshot: 0, listener: 0, policy, ipv6: false, check: None };
        respond(fixture, responders, &exchange);
    });
}

#[test]
fn the_strict_reader_is_strict() {
    let good =
        b"\0\x01\x84\0\0\x01\0\x01\0\0\0\0\x01a\0\0\x01\0\x01\xc0\x0c\0\x01\0\x01\0\0\0\x3c\0\x04\x01\x02\x03\x04";
    assert_eq!(strict::read(good).map(|read| read.answers.len()), Ok(1));
    let changed = |at: usize, octet: u8| {
        let mut message = good.to_vec();
        message[at] = octet;
        strict::read(&message).err()
    };
    assert_eq!(changed(5, 2), Some("more than one question"));
    assert_eq!(changed(7, 0), Some("something after the last record"));
    assert_eq!(changed(20, 19), Some("a pointer that does not lead back"));
    assert_eq!(changed(20, 0), Some("a pointer that does not lead back"));
    assert_eq!(changed(22, 28), Some("AAAA has sixteen octets"));
    assert_eq!(changed(22, 41), Some("OPT or TSIG where they do not belong"));
    assert_eq!(changed(30, 3), Some("A has four octets"));
    assert_eq!(changed(30, 5), Some("data beyond the message"));
    assert_eq!(changed(12, 64), Some("a label of an unknown kind"));
}
