//! DNS over QUIC (RFC 9250), with a client that also breaks the rules.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::{Duration, Instant},
};

use crate::support::{query, show, snapshot, update, with_edns};
use mcdns_serve::{
    CertificateFiles, KeyRing, Listener, ListenerOptions, Policy, PolicyStore, Server, Service, SnapshotStore,
};
use quinn::{
    ClientConfig, Connection, ConnectionError, Endpoint, VarInt,
    crypto::rustls::{HandshakeData, QuicClientConfig},
};
use rustls::{RootCertStore, crypto::ring, version::TLS13};

const ANY_PORT: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const NAME: &str = "ns1.example.com";
const DOQ_NO_ERROR: VarInt = VarInt::from_u32(0);
const DOQ_PROTOCOL_ERROR: VarInt = VarInt::from_u32(2);
/// A timeout that is long enough for a busy machine.
const WAIT: Duration = Duration::from_secs(30);

struct Fixture {
    server: Server,
    client: ClientConfig,
    with_other_alpn: ClientConfig,
    _directory: tempfile::TempDir,
}

#[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
fn serve(options: ListenerOptions) -> Fixture {
    let directory = tempfile::tempdir().expect("a directory");
    let made = rcgen::generate_simple_self_signed([NAME.to_owned()]).expect("a certificate");
    let files =
        CertificateFiles { certificate: directory.path().join("tls.crt"), key: directory.path().join("tls.key") };
    std::fs::write(&files.certificate, made.cert.pem()).expect("written");
    std::fs::write(&files.key, made.signing_key.serialize_pem()).expect("written");
    let listener = Listener { address: ANY_PORT, service: Service::Quic(files), options };
    let store = Arc::new(SnapshotStore::new(snapshot(&[("example.com", "www A 192.0.2.1")])));
    update::accept(&store);
    let policy = PolicyStore::new(Policy { keys: KeyRing::new([update::key()]), ..Policy::default() });
    let server = Server::bind(&[listener], 2, &store, &policy).expect("a free port");
    let client = |alpn: &[u8]| {
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).expect("a root");
        let mut config = rustls::ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_protocol_versions(&[&TLS13])
            .expect("a version")
            .with_root_certificates(roots)
            .with_no_client_auth();
        config.alpn_protocols = vec![alpn.to_vec()];
        ClientConfig::new(Arc::new(QuicClientConfig::try_from(config).expect("a suite")))
    };
    Fixture { server, client: client(b"doq"), with_other_alpn: client(b"h3"), _directory: directory }
}

impl Fixture {
    async fn connect(&self) -> (Endpoint, Connection) {
        let endpoint = Endpoint::client(ANY_PORT).expect("a socket");
        let connecting = endpoint.connect_with(self.client.clone(), self.server.addresses()[0], NAME);
        let connection = connecting.expect("an attempt").await.expect("a connection");
        (endpoint, connection)
    }
}

fn run(future: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async { tokio::time::timeout(WAIT, future).await.expect("in time") });
}

/// A query with message ID 0 and its length in front.
fn framed(qname: &str) -> Vec<u8> {
    let mut request = query(qname, "A");
    request[..2].fill(0);
    with_length(&request)
}

fn with_length(request: &[u8]) -> Vec<u8> {
    [&u16::try_from(request.len()).expect("short").to_be_bytes(), request].concat()
}

/// Sends these octets and FIN on a stream; returns what comes back.
async fn exchange(connection: &Connection, octets: &[u8]) -> Option<Vec<u8>> {
    let (mut send, mut receive) = connection.open_bi().await.ok()?;
    send.write_all(octets).await.ok()?;
    send.finish().ok()?;
    receive.read_to_end(70_000).await.ok()
}

async fn is_answered(connection: &Connection) -> bool {
    let Some(reply) = exchange(connection, &framed("www.example.com")).await else { return false };
    reply[..4] == [0, u8::try_from(reply.len() - 2).expect("short"), 0, 0] && show(&reply[2..]).ends_with("192.0.2.1")
}

async fn close_code(connection: &Connection) -> VarInt {
    match connection.closed().await {
        ConnectionError::ApplicationClosed(closed) => closed.error_code,
        other => unreachable!("{other}"),
    }
}

/// RFC 9250 section 5.5: connections are to be reused; nothing there limits how often.
#[test]
fn one_connection_serves_a_thousand_concurrent_queries() {
    let fixture = serve(ListenerOptions::default());
    run(async {
        let (_endpoint, connection) = fixture.connect().await;
        let data = connection.handshake_data().expect("done").downcast::<HandshakeData>().expect("of rustls");
        assert_eq!(data.protocol.as_deref(), Some(&b"doq"[..]));
        let mut tasks = tokio::task::JoinSet::new();
        for _ in 0..1_000 {
            let connection = connection.clone();
            tasks.spawn(async move { is_answered(&connection).await });
        }
        assert!(tasks.join_all().await.into_iter().all(|answered| answered));
    });
    assert_eq!(fixture.server.counters().sum().quic.queries, 1_000);
}

/// RFC 9250 section 4.3.3.
#[test]
fn a_protocol_violation_closes_the_connection() {
    let fixture = serve(ListenerOptions::default());
    let good = framed("www.example.com");
    let mut with_id = good.clone();
    with_id[3] = 1;
    let mut answer = good.clone();
    answer[4] |= 0x80;
    let keepalive = with_length(&with_edns(good[2..].to_vec(), 1232, 0, 0, &[0, 11, 0, 0]));
    let cases: [(&str, Vec<u8>); 8] = [
        ("message ID 1", with_id),
        ("an answer", answer),
        ("the TCP keepalive option", keepalive),
        ("an octet too few", good[..good.len() - 1].to_vec()),
        ("an octet too many", [&good[..], &[0]].concat()),
        ("two queries", [&good[..], &good].concat()),
        ("nothing", Vec::new()),
        ("more than any message", vec![0; 65_538]),
    ];
    run(async {
        let (_endpoint, bystander) = fixture.connect().await;
        for (name, octets) in cases {
            let (_endpoint, connection) = fixture.connect().await;
            assert!(is_answered(&connection).await, "{name}");
            assert_eq!(exchange(&connection, &octets).await, None, "{name}");
            assert_eq!(close_code(&connection).await, DOQ_PROTOCOL_ERROR, "{name}");
        }
        assert!(is_answered(&bystander).await, "other connections are unaffected");
    });
}

#[test]
fn a_client_without_the_alpn_is_refused() {
    let fixture = serve(ListenerOptions::default());
    run(async {
        let endpoint = Endpoint::client(ANY_PORT).expect("a socket");
        let connecting = endpoint.connect_with(fixture.with_other_alpn.clone(), fixture.server.addresses()[0], NAME);
        let error = connecting.expect("an attempt").await.expect_err("no protocol in common");
        assert!(error.to_string().contains("peer doesn't support any known protocol"), "{error}");
    });
}

#[test]
fn stalled_handshakes_and_streams_block_no_client() {
    let fixture = serve(ListenerOptions::default());
    let address = fixture.server.addresses()[0];
    run(async {
        // A relay that lets only the first datagram of each client through, so that handshakes stall.
        for _ in 0..50 {
            let relay = tokio::net::UdpSocket::bind(ANY_PORT).await.expect("a socket");
            let endpoint = Endpoint::client(ANY_PORT).expect("a socket");
            let to = relay.local_addr().expect("an address");
            let _connecting = endpoint.connect_with(fixture.client.clone(), to, NAME).expect("an attempt");
            let mut first = [0; 2048];
            let length = relay.recv(&mut first).await.expect("the first datagram");
            relay.send_to(&first[..length], address).await.expect("sent");
            relay.recv(&mut first).await.expect("an answer of the server");
        }
        let (_endpoint, connection) = fixture.connect().await;
        let mut stalled = Vec::new();
        for _ in 0..50 {
            let (mut send, receive) = connection.open_bi().await.expect("a stream");
            send.write_all(&framed("www.example.com")[..9]).await.expect("sent");
            stalled.push((send, receive));
        }
        assert!(is_answered(&connection).await);
        for (mut send, mut receive) in stalled {
            send.write_all(&framed("www.example.com")[9..]).await.expect("sent");
            send.finish().expect("open");
            assert!(show(&receive.read_to_end(1000).await.expect("an answer")[2..]).ends_with("192.0.2.1"));
        }
    });
}

#[test]
fn a_stalled_handshake_does_not_keep_the_server_from_stopping() {
    let fixture = serve(ListenerOptions::default());
    let address = fixture.server.addresses()[0];
    run(async {
        let relay = tokio::net::UdpSocket::bind(ANY_PORT).await.expect("a socket");
        let endpoint = Endpoint::client(ANY_PORT).expect("a socket");
        let to = relay.local_addr().expect("an address");
        let _connecting = endpoint.connect_with(fixture.client.clone(), to, NAME).expect("an attempt");
        let mut first = [0; 2048];
        let length = relay.recv(&mut first).await.expect("the first datagram");
        relay.send_to(&first[..length], address).await.expect("sent");
        relay.recv(&mut first).await.expect("an answer of the server");
    });
    let start = Instant::now();
    fixture.server.stop_within(WAIT);
    // Waiting for the stalled handshake to time out would take ten seconds.
    assert!(start.elapsed() < Duration::from_secs(8), "{:?}", start.elapsed());
}

#[test]
fn idle_connections_time_out_despite_pings_and_can_be_evicted() {
    let idle = Duration::from_secs(3);
    let mut fixture = serve(ListenerOptions { idle, ..ListenerOptions::default() });
    let mut transport = quinn::TransportConfig::default();
    transport.keep_alive_interval(Some(Duration::from_millis(100)));
    fixture.client.transport_config(Arc::new(transport));
    run(async {
        let (_endpoint, connection) = fixture.connect().await;
        assert!(is_answered(&connection).await);
        assert_eq!(close_code(&connection).await, DOQ_NO_ERROR);
    });

    let fixture = serve(ListenerOptions { connections: 1, ..ListenerOptions::default() });
    run(async {
        let (_one, first) = fixture.connect().await;
        assert!(is_answered(&first).await);
        // Eviction is per thread, so retry until a client reaches the thread of the first connection.
        loop {
            let endpoint = Endpoint::client(ANY_PORT).expect("a socket");
            let connecting = endpoint.connect_with(fixture.client.clone(), fixture.server.addresses()[0], NAME);
            if let Ok(second) = connecting.expect("an attempt").await {
                assert!(is_answered(&second).await);
                break;
            }
        }
        assert_eq!(close_code(&first).await, DOQ_NO_ERROR);
    });
}

#[test]
fn shutdown_finishes_open_queries_and_closes_without_error() {
    let fixture = serve(ListenerOptions::default());
    run(async {
        let (_one, idle) = fixture.connect().await;
        let (_two, active) = fixture.connect().await;
        assert!(is_answered(&idle).await && is_answered(&active).await);
        let (mut send, mut receive) = active.open_bi().await.expect("a stream");
        send.write_all(&framed("www.example.com")[..9]).await.expect("sent");
        // Streams are accepted in order, so an answer on a later stream proves that the server has accepted the
        // incomplete query.
        assert!(is_answered(&active).await);
        let Fixture { server, .. } = fixture;
        let stopping = std::thread::spawn(move || server.stop_within(WAIT));
        assert_eq!(close_code(&idle).await, DOQ_NO_ERROR);
        send.write_all(&framed("www.example.com")[9..]).await.expect("sent");
        send.finish().expect("open");
        assert!(show(&receive.read_to_end(1000).await.expect("an answer")[2..]).ends_with("192.0.2.1"));
        assert_eq!(close_code(&active).await, DOQ_NO_ERROR);
        tokio::task::spawn_blocking(|| stopping.join().expect("stopped")).await.expect("stopped");
    });
}

#[test]
fn an_update_is_answered() {
    run(async {
        let (fixture, (request, check)) = (serve(ListenerOptions::default()), update::request());
        let (_endpoint, connection) = fixture.connect().await;
        check(&exchange(&connection, &with_length(&request)).await.expect("an answer")[2..]);
    });
}
