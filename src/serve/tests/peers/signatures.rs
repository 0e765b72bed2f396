//! Signed requests (RFC 8945) from dig and kdig.

use std::{
    io::{Read as _, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use mcdns_serve::{
    Algorithm, Clock, Listener, ListenerOptions, PolicyStore, Responder, Server, SnapshotStore, Transport, TsigError,
};
use rstest::rstest;
use support::process::{run, tool};

use crate::{
    fixtures::signatures::{NOW, policy, zone},
    support::{client, query, reply, respond},
};

/// The secret of every key in base 64.
const SECRET_TEXT: &str = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";
const ANY_PORT: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// A server with all keys that uses the system clock.
fn server() -> Server {
    let store = Arc::new(SnapshotStore::new(zone()));
    Server::bind(&[Listener::plain(ANY_PORT)], 1, &store, &PolicyStore::new(policy())).expect("a free port")
}

fn resolve(program: &str, address: SocketAddr, key: &str, more: &[&str]) -> String {
    let (server, port) = (format!("@{}", address.ip()), address.port().to_string());
    let output = run(tool(program).args(["-y", key, &server, "-p", &port, "+norec"]).args(more));
    output.stdout + &output.stderr
}

/// Given an algorithm such as `hmac-sha256-128`, dig truncates the MAC but sends the name `hmac-sha256`.
#[rstest]
#[case("dig", &["hmac-sha1", "hmac-sha224", "hmac-sha256", "hmac-sha256-128", "hmac-sha384", "hmac-sha384-192", "hmac-sha512", "hmac-sha512-256"])]
#[case("kdig", &["hmac-sha1", "hmac-sha224", "hmac-sha256", "hmac-sha384", "hmac-sha512"])]
fn signatures_interoperate_with_dig_and_kdig(#[case] program: &str, #[case] algorithms: &[&str]) {
    let server = server();
    let address = server.addresses()[0];
    let has_error = |text: &str| text.contains("verif") || text.contains("failed");
    for algorithm in algorithms {
        for transport in [&[][..], &["+tcp"]] {
            let key = format!("{algorithm}:{algorithm}:{SECRET_TEXT}");
            let text = resolve(program, address, &key, &[transport, &["www.example.com", "A"]].concat());
            assert!(text.contains("192.0.2.1") && text.contains("NOERROR") && !has_error(&text), "{text}");
            assert!(text.contains("TSIG"), "{text}");
            // Over UDP, this large answer is truncated before the client retries over TCP. Both signatures must be
            // valid.
            let text = resolve(program, address, &key, &[transport, &["big.example.com", "TXT"]].concat());
            assert!(text.contains("text-number-099") && !has_error(&text), "{text}");
        }
    }
    assert_eq!(TsigError::ALL.map(|error| server.vitals().tsig_failures().totals().of(error)), [0; 5]);

    let wrong = "d3Jvbmcgd3Jvbmcgd3Jvbmc=";
    let text = resolve(program, address, &format!("hmac-sha256:hmac-sha256:{wrong}"), &["www.example.com", "A"]);
    assert!(text.contains("BADSIG") && !text.contains("192.0.2.1"), "{text}");
    let text = resolve(program, address, &format!("hmac-sha256:nobody:{SECRET_TEXT}"), &["www.example.com", "A"]);
    assert!(text.contains("BADKEY") && !text.contains("192.0.2.1"), "{text}");
    let totals = server.vitals().tsig_failures().totals();
    // The clients may retry, so the counts can exceed 1.
    assert!(totals.of(TsigError::BadSignature) >= 1 && totals.of(TsigError::BadKey) >= 1);
}

#[test]
fn dig_gets_badtrunc_for_a_short_mac() {
    let server = server();
    let address = server.addresses()[0];
    let question = ["www.example.com", "A"];
    let text = resolve("dig", address, &format!("hmac-sha256-160:cut:{SECRET_TEXT}"), &question);
    assert!(text.contains("192.0.2.1") && !text.contains("WARNING"), "{text}");
    for key in ["hmac-sha256-152:cut", "hmac-sha256-248:hmac-sha256"] {
        let text = resolve("dig", address, &format!("{key}:{SECRET_TEXT}"), &question);
        assert!(text.contains("NOTAUTH") && text.contains("BADTRUNC"), "{text}");
    }
}

/// A UDP server whose clock is in the past. It stops on drop.
struct SkewedServer(SocketAddr, Arc<AtomicBool>, Option<thread::JoinHandle<()>>);

impl SkewedServer {
    fn start() -> Self {
        let socket = UdpSocket::bind(ANY_PORT).expect("a socket");
        socket.set_read_timeout(Some(Duration::from_millis(100))).expect("a timeout");
        let (address, stop) = (socket.local_addr().expect("an address"), Arc::<AtomicBool>::default());
        let stopped = Arc::clone(&stop);
        let thread = thread::spawn(move || {
            let (zone, policy) = (zone(), policy());
            let mut responder = Responder::with_clock(ListenerOptions::default(), Clock::new(|| NOW));
            let mut request = [0; 4096];
            while !stopped.load(Ordering::Relaxed) {
                let Ok((length, from)) = socket.recv_from(&mut request) else { continue };
                let answer = responder.respond(&zone, &policy, &request[..length], &client(Transport::Udp));
                socket.send_to(reply(answer).expect("an answer").octets, from).expect("sent");
            }
        });
        Self(address, stop, Some(thread))
    }
}

impl Drop for SkewedServer {
    fn drop(&mut self) {
        self.1.store(true, Ordering::Relaxed);
        self.2.take().map(thread::JoinHandle::join);
    }
}

#[rstest]
#[case("dig")]
#[case("kdig")]
fn clock_skew_gets_badtime(#[case] program: &str) {
    let skewed = SkewedServer::start();
    let key = format!("hmac-sha256:hmac-sha256:{SECRET_TEXT}");
    let text = resolve(program, skewed.0, &key, &["+notcp", "www.example.com", "A"]);
    // dig prints RCODE and error, kdig the error.
    assert!(text.contains("NOTAUTH") || program == "kdig", "{text}");
    assert!(text.contains("BADTIME") && !text.contains("BADSIG") && !text.contains("192.0.2.1"), "{text}");
}

/// A transfer of three messages, each signed: RFC 8945 section 5.3.1.
#[rstest]
#[case("dig")]
#[case("kdig")]
fn dig_and_kdig_verify_a_signed_transfer(#[case] program: &str) {
    for algorithm in [Algorithm::HmacSha1, Algorithm::HmacSha256, Algorithm::HmacSha512] {
        let listener = TcpListener::bind(ANY_PORT).expect("a port");
        let address = listener.local_addr().expect("an address");
        let thread = thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a client");
            let mut length = [0; 2];
            stream.read_exact(&mut length).expect("a length");
            let mut request = vec![0; usize::from(u16::from_be_bytes(length))];
            stream.read_exact(&mut request).expect("a request");
            let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
            let mut signer = policy().keys.verify(&request, now).expect("good").expect("signed");
            for record_type in ["SOA", "A", "SOA"] {
                let qname = if record_type == "A" { "www.example.com" } else { "example.com" };
                let mut message = respond(&zone(), &query(qname, record_type), Transport::Tcp).expect("an answer");
                message[..2].copy_from_slice(&request[..2]);
                // The question is that of the transfer.
                let question_end = 12 + qname.len() + 2 + 4;
                message.splice(question_end - 4..question_end - 2, [0, 252]);
                if record_type == "A" {
                    message.drain(12..question_end);
                    message[5] = 0;
                    message.splice(12..14, *b"\x03www\x07example\x03com\x00");
                }
                signer.sign(&mut message, now);
                let length = u16::try_from(message.len()).expect("short").to_be_bytes();
                stream.write_all(&[&length, &message[..]].concat()).expect("sent");
            }
        });
        let key = format!("{algorithm}:{algorithm}:{SECRET_TEXT}");
        let text = resolve(program, address, &key, &["example.com", "AXFR"]);
        thread.join().expect("no panic");
        assert!(text.contains("192.0.2.1") && text.matches("SOA").count() >= 2, "{text}");
        assert!(!text.contains("verif") && !text.contains("failed"), "{text}");
    }
}

#[test]
fn dig_reports_an_unsigned_answer() {
    // A control for the tests above: an unsigned answer is not accepted.
    let listener = UdpSocket::bind(ANY_PORT).expect("a socket");
    let address = listener.local_addr().expect("an address");
    let thread = thread::spawn(move || {
        let mut request = [0; 512];
        let (_, from) = listener.recv_from(&mut request).expect("a request");
        let mut answer = respond(&zone(), &query("www.example.com", "A"), Transport::Udp).expect("an answer");
        answer[..2].copy_from_slice(&request[..2]);
        listener.send_to(&answer, from).expect("sent");
    });
    let key = format!("hmac-sha256:hmac-sha256:{SECRET_TEXT}");
    let text = resolve("dig", address, &key, &["+notcp", "+tries=1", "+time=5", "www.example.com", "A"]);
    thread.join().expect("no panic");
    assert!(text.contains("Couldn't verify signature"), "{text}");
}
