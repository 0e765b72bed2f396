//! Certificates, and DNS over TLS.

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use mcdns_serve::{
    Algorithm, AnswerCheck, BindError, CertificateFiles, Key, Listener, ListenerOptions, PolicyStore, Server,
    SnapshotStore,
};
use rustls::pki_types::{CertificateDer, pem::PemObject as _};

use crate::{
    fixtures::encrypted::{ANY_PORT, Fixture, KEY, Protocol, SECRET, listeners, write_certificate},
    support::{name, query, show, update, with_edns},
};

/// Sends a request, and returns the first message of its answer.
fn resolve(stream: &mut (impl Read + Write), request: &[u8]) -> Vec<u8> {
    let length = u16::try_from(request.len()).expect("a short request").to_be_bytes();
    stream.write_all(&[&length, request].concat()).expect("sent");
    let mut length = [0; 2];
    stream.read_exact(&mut length).expect("an answer");
    let mut reply = vec![0; u16::from_be_bytes(length).into()];
    stream.read_exact(&mut reply).expect("an answer");
    reply
}

#[test]
fn certificates_reload_without_a_restart_unless_invalid() {
    let fixture = Fixture::new();
    let shown = |protocol| {
        let mut stream = fixture.connect(protocol, &[]);
        stream.conn.complete_io(&mut stream.sock).expect("a handshake");
        stream.conn.peer_certificates().expect("a certificate")[0].clone()
    };
    let written = || CertificateDer::from_pem_file(fixture.directory.path().join("tls.crt")).expect("a certificate");
    let first = written();
    assert_eq!((shown(Protocol::Tls), shown(Protocol::Https)), (first.clone(), first.clone()));
    assert!(fixture.server.reload_changed_certificates().is_empty());

    fs::write(fixture.directory.path().join("tls.key"), "nothing").expect("written");
    let problems = fixture.server.reload_changed_certificates();
    let [problem] = &problems[..] else { unreachable!("one certificate for all listeners: {problems:?}") };
    assert!(problem.to_string().contains("tls.key has no unencrypted private key"), "{problem}");
    assert_eq!(shown(Protocol::Tls), first);
    assert!(fixture.server.reload_changed_certificates().is_empty(), "an error is reported once");
    assert_eq!(fixture.server.reload_certificates().len(), 1);

    write_certificate(fixture.directory.path(), "ns1.example.com");
    assert!(fixture.server.reload_changed_certificates().is_empty());
    let second = written();
    assert_ne!(first, second);
    assert_eq!((shown(Protocol::Tls), shown(Protocol::Https)), (second.clone(), second));
}

/// RFC 9103 section 7.1 for the refusal, RFC 8945 section 5.3 for its signature, RFC 6891 section 6.1.1 for its OPT
/// record.
#[test]
fn a_transfer_is_refused_without_the_alpn_of_dot_and_the_refusal_is_signed_and_has_edns() {
    let fixture = Fixture::new();
    let key = Arc::new(Key::new(name(KEY), Algorithm::HmacSha256, SECRET));
    let signed_query = |alpn: &[&[u8]], record_type: &str, edns: bool| {
        let plain = query("example.com", record_type);
        let mut request = if edns { with_edns(plain, 1232, 0, 0, &[]) } else { plain };
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
        let check = AnswerCheck::sign(&key, &mut request, now);
        let reply = resolve(&mut fixture.connect(Protocol::Tls, alpn), &request);
        assert_eq!(check.check(&reply, now), Ok(()), "{alpn:?} {record_type}");
        reply
    };
    for (alpn, rcode) in [(&[&b"dot"[..]][..], 0), (&[], 5)] {
        for (edns, additional) in [(false, 1), (true, 2)] {
            let reply = signed_query(alpn, "AXFR", edns);
            assert_eq!((reply[3] & 15, reply[11]), (rcode, additional), "{alpn:?} {edns}");
            // Ordinary queries are answered with or without ALPN.
            assert_eq!(signed_query(alpn, "SOA", edns)[3] & 15, 0);
        }
    }
}

/// RFC 7858 section 3.4 and RFC 8446 section 6.1: a client must be able to distinguish a close from a truncation.
#[test]
fn stalled_handshakes_block_no_client_and_connections_end_with_close_notify() {
    let fixture = Fixture::new();
    let address = fixture.server.addresses()[Protocol::Tls as usize];
    let stalled: Vec<TcpStream> = (0..100)
        .map(|_| {
            let mut stream = TcpStream::connect(address).expect("a connection");
            // The start of a handshake record.
            stream.write_all(&[22, 3, 1, 2, 0, 1]).expect("sent");
            stream
        })
        .collect();
    let mut stream = fixture.connect(Protocol::Tls, &[]);
    assert_eq!(show(&resolve(&mut stream, &query("www.example.com", "A"))).matches("192.0.2.").count(), 2);
    let Fixture { server, .. } = fixture;
    server.stop_within(Duration::from_secs(20));
    // Without a close_notify this is an error.
    assert_eq!(stream.read(&mut [0]).expect("the end"), 0);
    drop(stalled);
}

#[test]
fn a_listener_without_a_good_certificate_does_not_start() {
    let directory = tempfile::tempdir().expect("a directory");
    let files =
        CertificateFiles { certificate: directory.path().join("tls.crt"), key: directory.path().join("tls.key") };
    for service in listeners(&files) {
        let listener = Listener { address: ANY_PORT, service, options: ListenerOptions::default() };
        let store = Arc::new(SnapshotStore::default());
        let Err(error) = Server::bind(&[listener], 1, &store, &PolicyStore::default()) else {
            unreachable!("there is no certificate")
        };
        assert!(matches!(error, BindError::Certificate { .. }), "{error}");
    }
}

#[test]
fn an_update_is_answered_over_tls() {
    let (fixture, (request, check)) = (Fixture::new(), update::request());
    check(&resolve(&mut fixture.connect(Protocol::Tls, &[b"dot"]), &request));
}
