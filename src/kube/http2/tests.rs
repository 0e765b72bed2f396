//! Clients against a TLS server with endless responses, whose connections can be dropped silently.

use std::{convert::Infallible, future::pending};

use axum::{Router, body::Body as ServerBody, routing::get};
use futures::{AsyncBufRead, AsyncReadExt as _, StreamExt as _, future::join_all, stream};
use http::Version;
use hyper::service::{Service as _, service_fn};
use hyper_util::{rt::TokioIo, server::conn::auto, service::TowerToHyperService};
use kube::{Client, Config};
use rstest::rstest;
use rustls::{ServerConfig, crypto::ring};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::watch,
    time::timeout,
};
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::{OwnConnection, client_with, tls::DisabledChecks};

const PATIENCE: Duration = Duration::from_mins(1);
/// The server's limit of streams.
const LIMIT: u32 = 10;

/// What happens to the connections that are open.
#[derive(Clone, Copy)]
enum Fault {
    Silence,
    GoAway,
}

struct Server {
    client: Client,
    connections: Arc<AtomicUsize>,
    faults: watch::Sender<Option<Fault>>,
    /// The octets that endless responses have produced.
    produced: watch::Sender<usize>,
}

impl Server {
    #[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
    async fn start(protocol: &str) -> Self {
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = identity.signing_key.serialize_der().try_into().unwrap();
        let builder = ServerConfig::builder_with_provider(ring::default_provider().into())
            .with_safe_default_protocol_versions()
            .expect("TLS versions")
            .with_no_client_auth();
        let mut tls = builder.with_single_cert(vec![identity.cert.der().clone()], key).unwrap();
        tls.alpn_protocols = vec![protocol.into()];
        let acceptor = TlsAcceptor::from(Arc::new(tls));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut config = Config::new(format!("https://{}", listener.local_addr().unwrap()).parse().unwrap());
        config.root_cert = Some(vec![identity.cert.der().to_vec()]);
        let server = Self {
            client: client_with(config, DisabledChecks::default()).unwrap(),
            connections: Arc::default(),
            faults: watch::Sender::new(None),
            produced: watch::Sender::new(0),
        };
        let connections = Arc::clone(&server.connections);
        let faults = server.faults.clone();
        let produced = server.produced.clone();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                connections.fetch_add(1, Ordering::Relaxed);
                tokio::spawn(serve(socket, acceptor.clone(), faults.subscribe(), produced.clone()));
            }
        });
        server
    }

    /// Returns when the connections have the fault.
    async fn cause(&self, fault: Fault) {
        self.faults.send_replace(Some(fault));
        self.faults.closed().await;
    }

    fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    async fn open(&self, path: &str) -> impl AsyncBufRead + Unpin + use<> {
        let response = self.client.request_stream(Request::get(path).body(Vec::new()).unwrap());
        Box::pin(timeout(PATIENCE, response).await.unwrap().unwrap())
    }

    /// Returns the HTTP version of a complete exchange.
    async fn exchange(&self, request: http::request::Builder) -> String {
        let response = self.client.request_text(request.body(Vec::new()).unwrap());
        timeout(PATIENCE, response).await.unwrap().unwrap()
    }
}

async fn serve(
    socket: TcpStream,
    acceptor: TlsAcceptor,
    mut faults: watch::Receiver<Option<Fault>>,
    produced: watch::Sender<usize>,
) {
    let Ok(socket) = acceptor.accept(socket).await else { return };
    let quiet = || async { ServerBody::from_stream(stream::pending::<Result<Bytes, Infallible>>()) };
    let endless = async move || {
        let chunks =
            stream::repeat(vec![0_u8; 8192]).inspect(move |chunk| produced.send_modify(|sum| *sum += chunk.len()));
        ServerBody::from_stream(chunks.map(Ok::<_, Infallible>))
    };
    let version = |version: Version| async move { format!("{version:?}") };
    let router = Router::new().route("/quiet", get(quiet)).route("/endless", get(endless)).fallback(version);
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http2().max_concurrent_streams(LIMIT);
    let router = TowerToHyperService::new(router);
    let service = service_fn(move |request: Request<Incoming>| {
        let is_refused = request.uri().path() == "/refused" && request.version() == Version::HTTP_2;
        let response = router.call(request);
        async move {
            if is_refused {
                return Err(h2::Error::from(h2::Reason::REFUSED_STREAM));
            }
            let Ok(response) = response.await;
            Ok(response)
        }
    });
    let connection = builder.serve_connection(TokioIo::new(socket), service);
    let mut connection = std::pin::pin!(connection);
    tokio::select! {
        _ = &mut connection => return,
        _ = faults.changed() => {}
    }
    let fault = *faults.borrow();
    drop(faults);
    if matches!(fault, Some(Fault::GoAway)) {
        connection.as_mut().graceful_shutdown();
        connection.await.ok();
    } else {
        pending::<()>().await;
    }
}

#[tokio::test]
async fn watches_share_one_connection_and_a_probe_has_another() {
    let server = Server::start("h2").await;
    let _watches = join_all((0..8).map(|_| server.open("/quiet"))).await;
    assert_eq!(server.exchange(Request::get("/")).await, "HTTP/2.0");
    assert_eq!(server.exchange(Request::get("/")).await, "HTTP/2.0");
    assert_eq!(server.connections(), 1);
    assert_eq!(server.exchange(Request::get("/").extension(OwnConnection)).await, "HTTP/1.1");
    assert_eq!(server.connections(), 2);
}

#[tokio::test]
async fn an_upgrade_uses_http1() {
    let server = Server::start("h2").await;
    assert_eq!(server.exchange(Request::get("/").header("upgrade", "websocket")).await, "HTTP/1.1");
}

#[tokio::test]
async fn a_server_without_http2_gets_http1() {
    let server = Server::start("http/1.1").await;
    let _watches = join_all((0..3).map(|_| server.open("/quiet"))).await;
    assert_eq!(server.exchange(Request::get("/")).await, "HTTP/1.1");
}

#[tokio::test]
async fn watches_beyond_the_limit_of_the_server_get_further_connections() {
    let server = Server::start("h2").await;
    let mut watches = Vec::new();
    for _ in 0..3 * LIMIT {
        watches.push(server.open("/quiet").await);
    }
    assert_eq!(server.connections(), 3);
}

#[rstest]
#[tokio::test]
async fn unread_watches_do_not_block_another(#[values("h2", "http/1.1")] protocol: &str) {
    let server = Server::start(protocol).await;
    let _unread = join_all((1..LIMIT).map(|_| server.open("/endless"))).await;
    // The server sends to all streams in turn, so the others are full long before this much has arrived.
    let mut received = vec![0; 8 * STREAM_WINDOW as usize];
    let mut watch = server.open("/endless").await;
    timeout(PATIENCE, watch.read_exact(&mut received)).await.unwrap().unwrap();
}

/// A smaller window makes a list from a distant member wait for many more round trips.
#[tokio::test]
async fn a_server_can_send_four_mebibytes_without_waiting_for_the_client() {
    let server = Server::start("h2").await;
    let _unread = server.open("/endless").await;
    let mut produced = server.produced.subscribe();
    timeout(PATIENCE, produced.wait_for(|sum| *sum >= 4 << 20)).await.unwrap().unwrap();
}

#[tokio::test]
async fn a_ping_ends_the_watches_of_a_dropped_connection() {
    let server = Server::start("h2").await;
    let mut watch = server.open("/quiet").await;
    server.cause(Fault::Silence).await;
    tokio::time::pause();
    let limit = Duration::from_secs(46);
    assert!(timeout(limit, watch.read(&mut [0])).await.unwrap().is_err());
    tokio::time::resume();
    assert_eq!(server.exchange(Request::get("/")).await, "HTTP/2.0");
}

#[tokio::test]
async fn the_request_after_an_abandoned_one_has_a_new_connection() {
    let server = Server::start("h2").await;
    let _other = server.open("/quiet").await;
    let abandoned = server.open("/quiet").await;
    server.cause(Fault::Silence).await;
    drop(abandoned);
    assert_eq!(server.exchange(Request::get("/")).await, "HTTP/2.0");
    assert_eq!(server.connections(), 2);
}

#[tokio::test]
async fn writes_succeed_while_the_server_sends_its_clients_away() {
    let server = Server::start("h2").await;
    let _watch = server.open("/quiet").await;
    server.cause(Fault::GoAway).await;
    while server.connections() == 1 {
        assert!(server.exchange(Request::post("/")).await.starts_with("HTTP/"));
    }
    assert_eq!(server.exchange(Request::post("/")).await, "HTTP/2.0");
}

#[tokio::test]
async fn a_request_that_every_shared_connection_refuses_is_answered_on_its_own() {
    let server = Server::start("h2").await;
    let versions = join_all((0..8).map(|_| server.exchange(Request::post("/refused")))).await;
    assert_eq!(versions, ["HTTP/1.1"; 8]);
}

#[tokio::test]
async fn concurrent_requests_share_a_failed_attempt_to_connect() {
    let attempts = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&attempts);
    let connector = Connector::new(tower::service_fn(move |_: Uri| {
        counter.fetch_add(1, Ordering::Relaxed);
        async {
            tokio::task::yield_now().await;
            Err::<Box<dyn Socket>, BoxError>("no route".into())
        }
    }));
    let pool = Pool::new(connector, Uri::from_static("https://127.0.0.1"));
    for result in join_all((0..8).map(|_| pool.open_stream())).await {
        assert_eq!(result.err().unwrap().to_string(), "no route");
    }
    assert_eq!(attempts.load(Ordering::Relaxed), 1);
    assert!(pool.open_stream().await.is_err());
    assert_eq!(attempts.load(Ordering::Relaxed), 2);
}
