//! Signed requests (RFC 8945).

use std::{
    io::Write,
    sync::{Arc, Mutex},
};

use hickory_proto::op::Message;
use mcdns_serve::{
    Algorithm, AnswerCheck, AnswerError, Clock, Key, KeyRing, ListenerOptions, Policy, Responder, Transport, TsigError,
    TsigFailures,
};
use proptest::{
    collection::vec,
    prelude::*,
    sample::{Index, select},
};
use rstest::rstest;

use crate::{
    fixtures::signatures::{NOW, SECRET, policy, zone},
    support::{client, name, query, reply, respond, show, with_edns},
};

fn key(text: &str, algorithm: Algorithm) -> Arc<Key> {
    Arc::new(Key::new(name(text), algorithm, SECRET))
}

/// Answers a request with the server's clock set to `NOW`.
fn at_now(request: &[u8], transport: Transport) -> Vec<u8> {
    let mut responder = Responder::with_clock(ListenerOptions::default(), Clock::new(|| NOW));
    reply(responder.respond(&zone(), &policy(), request, &client(transport))).expect("an answer").octets.to_vec()
}

fn signed(mut request: Vec<u8>, key: &Arc<Key>, now: u64) -> (Vec<u8>, AnswerCheck) {
    let check = AnswerCheck::sign(key, &mut request, now);
    (request, check)
}

/// RCODE, TC, and the records by section.
fn shape(message: &[u8]) -> (u8, bool, [u8; 4]) {
    (message[3] & 15, message[2] & 2 != 0, [message[5], message[7], message[9], message[11]])
}

#[rstest]
#[case(query("www.example.com", "A"))]
#[case(with_edns(query("www.example.com", "A"), 1232, 0, 0, &[]))]
#[case(query("nothing.example.com", "A"))]
#[case(query("www.example.net", "A"))]
#[case(query("www.example.com", "AXFR"))]
#[case(with_edns(query("www.example.com", "A"), 1232, 1, 0, &[]))]
#[case(with_edns(with_edns(query("www.example.com", "A"), 1232, 0, 0, &[]), 1232, 0, 0, &[]))]
fn a_signed_request_gets_the_answer_of_an_unsigned_one_and_a_signature(#[case] request: Vec<u8>) {
    for transport in Transport::ALL {
        let (signed_request, check) = signed(request.clone(), &key("hmac-sha256", Algorithm::HmacSha256), NOW);
        let answer = at_now(&signed_request, transport);
        assert_eq!(check.check(&answer, NOW), Ok(()));
        let mut plain = at_now(&request, transport);
        plain[11] += 1;
        // If answers are padded, the signature follows the padding.
        if transport.is_encrypted() {
            assert_eq!(plain[..12], answer[..12]);
        } else {
            assert_eq!(plain, answer[..plain.len()], "{}", show(&answer));
        }
    }
}

/// RFC 8945 section 5.3: "If addition of the TSIG record will cause the message to be truncated, the server MUST alter
/// the response so that a TSIG can be included. This response contains only the question and a TSIG record, has the TC
/// bit set, and has an RCODE of 0 (NOERROR)."
#[test]
fn an_answer_that_leaves_no_room_for_its_signature_is_truncated_to_the_question() {
    let key = key("hmac-sha512", Algorithm::HmacSha512);
    for (request, additional) in [
        (query("alias.example.com", "TXT"), 1),
        (query("big.example.com", "TXT"), 1),
        (with_edns(query("big.example.com", "TXT"), 1232, 0, 0, &[]), 2),
    ] {
        let (signed_request, check) = signed(request, &key, NOW);
        let answer = at_now(&signed_request, Transport::Udp);
        assert_eq!(shape(&answer), (0, true, [1, 0, 0, additional]));
        assert_eq!(check.check(&answer, NOW), Ok(()));
        let answer = at_now(&signed_request, Transport::Tcp);
        assert!(!shape(&answer).1 && shape(&answer).2[1] >= 100);
        assert_eq!(check.check(&answer, NOW), Ok(()));
    }
    // This answer fits into 512 octets only without a signature.
    let request = query("middle.example.com", "TXT");
    assert_eq!(shape(&at_now(&request, Transport::Udp)), (0, false, [1, 2, 0, 0]));
    let (signed_request, check) = signed(request, &key, NOW);
    let answer = at_now(&signed_request, Transport::Udp);
    assert_eq!((shape(&answer), check.check(&answer, NOW)), ((0, true, [1, 0, 0, 1]), Ok(())));
    // With a very long query name and key name, not even the question fits next to the signature.
    let labels = ["a", "b", "c"].map(|letter| letter.repeat(63)).join(".");
    let request = query(&format!("{labels}.example.com"), "A");
    let answer = at_now(&request, Transport::Udp);
    assert_eq!(shape(&answer), (0, false, [1, 1, 0, 0]));
    let long = Arc::new(Key::new(name(&format!("{labels}.key")), Algorithm::HmacSha512, SECRET));
    let (signed_request, check) = signed(request, &long, NOW);
    let policy = Policy { keys: KeyRing::new([(*long).clone()]), ..Policy::default() };
    let mut responder = Responder::with_clock(ListenerOptions::default(), Clock::new(|| NOW));
    let answer =
        reply(responder.respond(&zone(), &policy, &signed_request, &client(Transport::Udp))).expect("an answer");
    assert!(answer.octets.len() <= 512 && answer.truncated);
    assert_eq!(shape(answer.octets), (0, true, [0, 0, 0, 1]));
    assert_eq!(check.check(answer.octets, NOW), Ok(()));
}

#[test]
fn signature_errors_are_reported_and_counted() {
    let failures = Arc::<TsigFailures>::default();
    let (zone, policy) = (zone(), policy());
    let responder = Responder::with_clock(ListenerOptions::default(), Clock::new(|| NOW));
    let mut responder = responder.with_tsig_failures(Arc::clone(&failures));
    let plain = query("www.example.com", "A");
    let sha256 = key("hmac-sha256", Algorithm::HmacSha256);
    let short = Arc::new((*sha256).clone().with_mac_length(16).expect("a good length"));
    let damage = |(mut request, check): (Vec<u8>, AnswerCheck), at: usize| {
        let at = if at == 0 { request.len() - 7 } else { at };
        request[at] ^= 1;
        (request, check)
    };
    let twice = |(request, check): (Vec<u8>, AnswerCheck)| {
        let mut request = [&request[..], &request[plain.len()..]].concat();
        request[11] += 1;
        (request, check)
    };
    let refused = |code| Err(AnswerError::Refused(code));
    // Each case has the query, the time of the check, the RCODE, the result of the check and the counted error. The
    // signature of BADTIME covers the client's own time.
    for ((request, check), now, rcode, expected, error) in [
        (signed(plain.clone(), &key("unknown", Algorithm::HmacSha256), NOW), NOW, 9, refused(17), TsigError::BadKey),
        (signed(plain.clone(), &key("hmac-sha256", Algorithm::HmacSha1), NOW), NOW, 9, refused(17), TsigError::BadKey),
        (damage(signed(plain.clone(), &sha256, NOW), 0), NOW, 9, refused(16), TsigError::BadSignature),
        (damage(signed(plain.clone(), &sha256, NOW), 13), NOW, 9, refused(16), TsigError::BadSignature),
        (signed(plain.clone(), &sha256, NOW - 301), NOW - 301, 9, refused(18), TsigError::BadTime),
        (signed(plain.clone(), &sha256, NOW + 301), NOW + 301, 9, refused(18), TsigError::BadTime),
        (signed(plain.clone(), &short, NOW), NOW, 9, refused(22), TsigError::BadTruncation),
        (
            damage(signed(plain.clone(), &sha256, NOW), plain.len() + 16),
            NOW,
            1,
            Err(AnswerError::Unsigned),
            TsigError::Malformed,
        ),
    ] {
        let before = failures.totals().of(error);
        let answer = reply(responder.respond(&zone, &policy, &request, &client(Transport::Udp))).expect("an answer");
        assert_eq!((answer.rcode, shape(answer.octets).0), (u16::from(rcode), rcode), "{error}");
        assert_eq!(shape(answer.octets).2[1], 0, "an unverified client gets no records");
        assert_eq!(check.check(answer.octets, now), expected, "{error}");
        assert_eq!(failures.totals().of(error), before + 1, "{error}");
    }
    // A duplicate or misplaced TSIG record is rejected before any key is looked up: RFC 8945 section 5.1.
    let (request, check) = twice(signed(plain.clone(), &sha256, NOW));
    let answer = reply(responder.respond(&zone, &policy, &request, &client(Transport::Udp))).expect("an answer");
    assert_eq!(shape(answer.octets), (1, false, [1, 0, 0, 0]));
    assert_eq!(check.check(answer.octets, NOW), Err(AnswerError::Unsigned));
    for count in [7, 9] {
        let (mut request, _) = signed(plain.clone(), &sha256, NOW);
        (request[count], request[11]) = (1, 0);
        let answer = reply(responder.respond(&zone, &policy, &request, &client(Transport::Udp))).expect("an answer");
        assert_eq!(shape(answer.octets), (1, false, [1, 0, 0, 0]), "TSIG in another section");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

    /// Whatever is wrong with a signed query, its answer keeps to the limit and can be read.
    #[test]
    fn damaged_signed_queries_cause_no_panic(
        algorithm in select(&Algorithm::ALL[..]),
        label in 1_usize..64,
        has_edns in any::<bool>(),
        damage in vec((any::<Index>(), any::<u8>()), 0..4),
        rest in vec(any::<u8>(), 0..3),
    ) {
        let qname = format!("{}.{}.example.com", "x".repeat(label), "y".repeat(label));
        let plain = query(&qname, "A");
        let plain = if has_edns { with_edns(plain, 1232, 0, 0, &[]) } else { plain };
        let (mut request, check) = signed(plain, &key(algorithm.name(), algorithm), NOW);
        for (at, octet) in &damage {
            let at = at.index(request.len());
            request[at] = *octet;
        }
        request.extend(&rest);
        if request[2] & 0x80 == 0 {
            let answer = at_now(&request, Transport::Udp);
            prop_assert!(answer.len() <= if has_edns { 1232 } else { 512 }, "{}", answer.len());
            let message = Message::from_vec(&answer);
            prop_assert!(message.is_ok(), "{:?}", message);
            prop_assert!(check.check(&answer, NOW).is_ok() || !damage.is_empty() || !rest.is_empty());
        }
    }
}

/// Captures log output.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, octets: &[u8]) -> std::io::Result<usize> {
        self.0.lock().expect("no panic").write(octets)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_refused_signature_is_logged_with_client_and_key_a_few_times_a_second_and_without_secrets() {
    let log = Log::default();
    let writer = log.clone();
    let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone()).finish();
    let key = key("hmac-sha256", Algorithm::HmacSha256);
    let wrong = Arc::new(Key::new(name("hmac-sha256"), Algorithm::HmacSha256, &b"some other secret"[..]));
    let plain = || query("www.example.com", "A");
    tracing::subscriber::with_default(subscriber, || {
        let (zone, policy) = (zone(), policy());
        let mut responder = Responder::with_clock(ListenerOptions::default(), Clock::new(|| NOW));
        let requests = [signed(plain(), &wrong, NOW).0, signed(plain(), &key, NOW - 1000).0];
        for request in requests.iter().cycle().take(1000) {
            let _ = responder.respond(&zone, &policy, request, &client(Transport::Udp));
        }
    });
    let text = String::from_utf8(log.0.lock().expect("no panic").clone()).expect("text");
    let lines: Vec<_> = text.lines().collect();
    assert_eq!(lines.len(), 5, "{text}");
    for (line, error) in lines.iter().zip(["BADSIG", "BADTIME"].into_iter().cycle()) {
        let message = "WARN mcdns_serve::tsig::failures: a signed request was refused client=192.0.2.200:5353 \
                       key=hmac-sha256 error=";
        let off = if error == "BADTIME" { " clock_off=1000" } else { "" };
        assert!(line.ends_with(&format!("{message}\"{error}\"{off} suppressed=0")), "{line}");
    }
}

#[test]
fn an_unsigned_request_is_answered_as_before_where_there_are_keys() {
    let request = query("www.example.com", "A");
    assert_eq!(at_now(&request, Transport::Udp), respond(&zone(), &request, Transport::Udp).expect("an answer"));
}
