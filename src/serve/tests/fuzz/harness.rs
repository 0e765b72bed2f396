//! Passes a fuzzed request to a responder, and checks the answer or zone transfer that results.

use mcdns_serve::{Answer, Client, Reply, Responder, Transfer};

use crate::fuzz::{
    exchange::Exchange,
    fixture::{Fixture, NOW},
    invariants, strict,
};

/// A transfer that reaches this many messages is considered endless.
const MESSAGES: usize = 200;

/// Answers the request, and checks the invariants of the response.
pub(crate) fn respond<'r>(
    fixture: &Fixture,
    responders: &'r mut [Responder],
    exchange: &Exchange,
) -> Option<Reply<'r>> {
    let served = &fixture.snapshots[exchange.snapshot];
    let address =
        if exchange.ipv6 { ([0x2001, 0xdb8, 0, 0, 0, 0, 0, 7], 53).into() } else { ([192, 0, 2, 7], 53).into() };
    let client = Client { address, transport: exchange.transport };
    let policy = &fixture.policies[exchange.policy];
    match responders[exchange.listener].respond(&served.snapshot, policy, &exchange.request, &client) {
        Answer::Silence => {
            assert!(invariants::expects_no_answer(&exchange.request), "a query got no answer");
            None
        }
        Answer::Message(reply) => {
            assert!(!invariants::expects_no_answer(&exchange.request), "a message that is not a query was answered");
            invariants::check(exchange, &fixture.listeners[exchange.listener], &served.apexes, &reply);
            Some(reply)
        }
        Answer::Transfer(mut transfer) => {
            check_transfer(exchange, &mut transfer);
            None
        }
    }
}

/// Checks that every message of a transfer parses, and that the first and last records are SOA records.
fn check_transfer(exchange: &Exchange, transfer: &mut Transfer) {
    assert!(exchange.transport != mcdns_serve::Transport::Udp && exchange.transport != mcdns_serve::Transport::Https);
    let mut message = Vec::new();
    let (mut first, mut last, mut messages) = (None, 0, 0);
    while transfer.next_message(&mut message) {
        assert!(message.len() <= 65_535);
        assert_eq!(message[..2], exchange.request[..2]);
        let read = strict::read(&message).expect("a well-formed message");
        if !invariants::has_subnet_without_family(&message, &read) {
            hickory_proto::op::Message::from_vec(&message).expect("a message that hickory-proto reads");
        }
        // The server ignores a TSIG record that the header counts do not include.
        if let (0, Some(check)) = (messages, &exchange.check)
            && invariants::is_signed(&exchange.request)
        {
            assert_eq!(check.check(&message, NOW), Ok(()), "the signature of the first message");
        }
        let types: Vec<u16> = read.answers.iter().map(|record| record.record_type).collect();
        first = first.or(types.first().copied());
        last = *types.last().expect("no message is empty");
        messages += 1;
        assert!(messages < MESSAGES, "no end");
    }
    assert_eq!((first, last), (Some(6), 6));
}
