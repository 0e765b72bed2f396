//! Serves an API server over TLS on a loopback port, and counts its connections.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use axum::{Router, serve::Listener};
use hyper::server::conn::{http1, http2};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    service::TowerToHyperService,
};
use kube::Config;
use tokio::{
    net::{TcpListener, TcpStream},
    task::{JoinHandle, JoinSet},
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{ServerConfig, crypto::ring, pki_types::PrivateKeyDer},
};

use super::ApiServer;

const HTTP_1: &[u8] = b"http/1.1";
const HTTP_2: &[u8] = b"h2";

/// The protocols that a server offers by ALPN. A client that names none gets HTTP/1.1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocols {
    /// HTTP/1.1 alone, like some proxies.
    Http1,
    /// HTTP/2 and HTTP/1.1, like a real API server.
    Http2AndHttp1,
}

/// A server on a loopback port. Dropping it closes the port and all connections.
#[derive(Debug)]
pub struct TlsServer {
    address: SocketAddr,
    counts: Arc<Counts>,
    task: JoinHandle<()>,
}

#[derive(Debug, Default)]
struct Counts {
    accepted: AtomicUsize,
    open: AtomicUsize,
    http2: AtomicUsize,
}

impl ApiServer {
    /// Serves this API server with a new self-signed certificate. Also returns the configuration of a client that
    /// trusts it. Needs a Tokio runtime.
    #[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
    pub fn serve_tls(&self, protocols: Protocols) -> (TlsServer, Config) {
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
        let certificate = identity.cert.der();
        let key = PrivateKeyDer::Pkcs8(identity.signing_key.serialize_der().into());
        let settings = ServerConfig::builder_with_provider(ring::default_provider().into())
            .with_safe_default_protocol_versions()
            .expect("TLS versions")
            .with_no_client_auth()
            .with_single_cert(vec![certificate.clone()], key);
        let server = TlsServer::start(self.router(), &settings.expect("a certificate with its key"), protocols);
        let mut config = Config::new(format!("https://{}", server.address()).parse().expect("a URL"));
        config.root_cert = Some(vec![certificate.to_vec()]);
        (server, config)
    }
}

impl TlsServer {
    /// Serves `router` on a new port, in the current Tokio runtime.
    pub fn start(router: Router, settings: &ServerConfig, protocols: Protocols) -> Self {
        let mut settings = settings.clone();
        settings.alpn_protocols = match protocols {
            Protocols::Http1 => vec![HTTP_1.to_vec()],
            Protocols::Http2AndHttp1 => vec![HTTP_2.to_vec(), HTTP_1.to_vec()],
        };
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        listener.set_nonblocking(true).expect("a non-blocking socket");
        let address = listener.local_addr().expect("an address");
        let listener = TcpListener::from_std(listener).expect("a listener");
        let counts = Arc::default();
        let task = tokio::spawn(accept(listener, Arc::new(settings).into(), router, Arc::clone(&counts)));
        Self { address, counts, task }
    }

    /// The address that it listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The number of connections that are open now.
    pub fn open_connections(&self) -> usize {
        self.counts.open.load(Ordering::Relaxed)
    }

    /// The number of connections so far, including closed ones.
    pub fn accepted_connections(&self) -> usize {
        self.counts.accepted.load(Ordering::Relaxed)
    }

    /// How many of the connections so far have negotiated HTTP/2.
    pub fn http2_connections(&self) -> usize {
        self.counts.http2.load(Ordering::Relaxed)
    }
}

impl Drop for TlsServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Gives each connection its own task, so that a slow handshake delays no other.
async fn accept(mut listener: TcpListener, acceptor: TlsAcceptor, router: Router, counts: Arc<Counts>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            (stream, _) = Listener::accept(&mut listener) => {
                counts.accepted.fetch_add(1, Ordering::Relaxed);
                connections.spawn(serve(stream, acceptor.clone(), router.clone(), Arc::clone(&counts)));
            }
            Some(_) = connections.join_next() => {}
        }
        counts.open.store(connections.len(), Ordering::Relaxed);
    }
}

/// Serves one connection until it ends. Errors are ignored, because a client may disconnect at any time.
async fn serve(stream: TcpStream, acceptor: TlsAcceptor, router: Router, counts: Arc<Counts>) {
    // Like a real API server, send each event without waiting for the previous one to be acknowledged.
    let _ = stream.set_nodelay(true);
    let Ok(stream) = acceptor.accept(stream).await else { return };
    let service = TowerToHyperService::new(router);
    if stream.get_ref().1.alpn_protocol() == Some(HTTP_2) {
        counts.http2.fetch_add(1, Ordering::Relaxed);
        let connection = http2::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(stream), service);
        let _ = connection.await;
    } else {
        let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
    }
}
