//! The HTTP listener of the external-dns webhook, the admin port and the port for peer replicas.
//!
//! The webhook and the admin port trust loopback clients, so the listener refuses cross-site browser requests
//! ([`browser`]). All ports share the process's file descriptors with DNS, so connections are limited in number and
//! duration. At the limit, a new connection evicts an old one: waiting for a free slot would let idle clients lock out
//! the kubelet's probes.

pub mod browser;
#[cfg(test)]
mod tests;
mod tokens;

use std::{
    future::pending,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    sync::Arc,
    time::Duration,
};

use axum::{
    Extension, Router,
    body::Body,
    extract::{ConnectInfo, Request},
    middleware::{self, Next},
    response::{IntoResponse as _, Response},
};
use futures::{StreamExt as _, stream};
use http::header;
use http_body_util::BodyExt as _;
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::{ServerConfig, crypto::ring, server::ResolvesServerCert};
use tokio::{
    io::{self, AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    sync::watch,
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, sleep_until, timeout},
};
use tokio_rustls::TlsAcceptor;
use tower::ServiceExt as _;

pub use tokens::Tokens;

/// Maximum connections per listener. Event streams are excluded; their handler must limit them.
pub(crate) const MAX_CONNECTIONS: usize = 32;
/// Time limit for a header, and so for an idle connection, as in external-dns' own server.
const HEADER_LIMIT: Duration = Duration::from_secs(5);
/// Time limit for sending a body or reading a response. external-dns gives up after 15 s.
const TRANSFER_LIMIT: Duration = Duration::from_secs(30);
/// How long the rest of a refused request is discarded. Closing earlier would reset the connection and lose the
/// response.
const LINGER: Duration = Duration::from_secs(2);
/// Pause after a connection could not be accepted (for lack of file descriptors).
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The first octet of a TLS connection (RFC 8446 section 5.1), which no HTTP request starts with.
const TLS_HANDSHAKE: u8 = 22;

/// Since when a connection has been waiting for its client; `None` while a complete request is being handled.
type WaitingSince = Option<Instant>;

#[derive(Clone, Copy)]
struct Activity {
    waiting: WaitingSince,
    is_event_stream: bool,
}

struct Connection {
    peer: IpAddr,
    activity: watch::Receiver<Activity>,
    task: AbortHandle,
}

/// The transport of a request, available as a request extension.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    /// Without TLS at a loopback address, which is open to DNS rebinding.
    Loopback,
    /// Without TLS at another address.
    Plain,
    /// Over TLS. A certificate rules out DNS rebinding.
    Tls,
}

/// The address that a client has connected to, available as a request extension.
#[derive(Debug, Clone, Copy)]
pub struct Destination(pub IpAddr);

/// A connection of any transport.
pub trait Stream: AsyncRead + AsyncWrite + Send {}

impl<S: AsyncRead + AsyncWrite + Send> Stream for S {}

/// Serves `router` until the future is dropped. Handlers can extract [`ConnectInfo<SocketAddr>`].
pub async fn serve(listener: TcpListener, router: Router) {
    accept(listener, router.layer(middleware::from_fn(refuse_browsers)), |stream| async { Some(plain(stream)) }).await;
}

/// Like [`serve`], over the TLS streams that `handshake` makes.
pub async fn serve_wrapped<S, F>(listener: TcpListener, router: Router, handshake: impl Fn(TcpStream) -> F)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    F: Future<Output = io::Result<S>> + Send + 'static,
{
    accept(listener, router.layer(middleware::from_fn(refuse_browsers)), move |stream| {
        let handshake = handshake(stream);
        async { Some((Box::pin(handshake.await.ok()?) as Pin<Box<dyn Stream>>, Arrival::Tls)) }
    })
    .await;
}

/// Like [`serve`], for a router that has pages and therefore makes the checks of [`browser`] itself. With a
/// certificate, the port accepts TLS as well as plain HTTP, so that adding a certificate breaks no probe or scrape.
#[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
pub async fn serve_site(
    listener: TcpListener,
    router: Router,
    certificate: Option<Arc<dyn ResolvesServerCert>>,
) -> io::Result<()> {
    let builder = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(io::Error::other)?.with_no_client_auth();
    let acceptor = certificate.map(|certificate| TlsAcceptor::from(Arc::new(builder.with_cert_resolver(certificate))));
    accept(listener, router, |stream| {
        let acceptor = acceptor.clone();
        async move {
            let mut first = [0];
            match acceptor {
                Some(acceptor) if stream.peek(&mut first).await.is_ok() && first == [TLS_HANDSHAKE] => {
                    Some((Box::pin(acceptor.accept(stream).await.ok()?) as Pin<Box<dyn Stream>>, Arrival::Tls))
                }
                _ => Some(plain(stream)),
            }
        }
    })
    .await;
    Ok(())
}

fn plain(stream: TcpStream) -> (Pin<Box<dyn Stream>>, Arrival) {
    // A dual-stack socket reports IPv4 addresses as IPv6.
    let is_loopback = stream.local_addr().is_ok_and(|local| local.ip().to_canonical().is_loopback());
    (Box::pin(stream), if is_loopback { Arrival::Loopback } else { Arrival::Plain })
}

async fn refuse_browsers(
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    Extension(arrival): Extension<Arrival>,
    request: Request,
    next: Next,
) -> Response {
    match browser::check(request.method(), request.headers(), arrival == Arrival::Loopback) {
        Ok(()) => next.run(request).await,
        Err((status, why)) => {
            tracing::warn!(%peer, status = status.as_u16(), why, "an HTTP request was refused");
            (status, format!("{why}\n")).into_response()
        }
    }
}

/// Runs the accept loop. `open` turns a TCP connection into the stream that carries HTTP.
async fn accept<F>(listener: TcpListener, router: Router, open: impl Fn(TcpStream) -> F)
where
    F: Future<Output = Option<(Pin<Box<dyn Stream>>, Arrival)>> + Send + 'static,
{
    let (mut tasks, mut connections, mut is_failing) = (JoinSet::new(), Vec::<Connection>::new(), false);
    loop {
        let (stream, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                if !std::mem::replace(&mut is_failing, true) {
                    tracing::warn!(%error, "an HTTP connection could not be accepted");
                }
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        is_failing = false;
        let Ok(local) = stream.local_addr() else { continue };
        while tasks.try_join_next().is_some() {}
        connections.retain(|connection| !connection.task.is_finished());
        let is_counted = |index: &usize| !connections[*index].activity.borrow().is_event_stream;
        let counted: Vec<usize> = (0..connections.len()).filter(is_counted).collect();
        if counted.len() >= MAX_CONNECTIONS {
            let state = |index: &usize| (connections[*index].peer, connections[*index].activity.borrow().waiting);
            let states: Vec<_> = counted.iter().map(state).collect();
            connections.remove(counted[eviction_candidate(&states)]).task.abort();
        }
        let (sender, activity) = watch::channel(Activity { waiting: Some(Instant::now()), is_event_stream: false });
        let task = tasks.spawn(serve_connection(open(stream), peer, Destination(local.ip()), router.clone(), sender));
        connections.push(Connection { peer: peer.ip(), activity, task });
        // During a flood, this lets each connection read its request before it can be evicted.
        tokio::task::yield_now().await;
    }
}

/// Returns the index of the connection to evict: the longest-waiting connection of the peer that has the most.
fn eviction_candidate(connections: &[(IpAddr, WaitingSince)]) -> usize {
    let rank = |index: &usize| {
        let (peer, waiting) = connections[*index];
        (connections.iter().filter(|(other, _)| *other != peer).count(), waiting.is_none(), waiting)
    };
    (0..connections.len()).min_by_key(rank).unwrap_or_default()
}

async fn serve_connection(
    opening: impl Future<Output = Option<(Pin<Box<dyn Stream>>, Arrival)>>,
    peer: SocketAddr,
    destination: Destination,
    router: Router,
    activity: watch::Sender<Activity>,
) {
    let Ok(Some((mut stream, arrival))) = timeout(HEADER_LIMIT, opening).await else { return };
    let service = service_fn(|mut request: Request<Incoming>| {
        let (router, activity) = (router.clone(), activity.clone());
        request.extensions_mut().insert(ConnectInfo(peer));
        request.extensions_mut().insert(destination);
        request.extensions_mut().insert(arrival);
        async move {
            set_waiting(&activity, true);
            let receiving = RequestBodyGuard(activity.clone());
            let request = request.map(|body| {
                Body::new(body.map_frame(move |frame| {
                    let _owned_by_the_body = &receiving;
                    frame
                }))
            });
            let response = router.oneshot(request).await;
            set_waiting(&activity, true);
            response.map(|response| track_event_stream(response, activity))
        }
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEADER_LIMIT);
    let is_complete = tokio::select! {
        served = builder.serve_connection(TokioIo::new(&mut stream), service) => served.is_ok(),
        () = overdue(activity.subscribe()) => false,
    };
    if is_complete {
        let _ = timeout(LINGER, io::copy(&mut stream, &mut io::sink())).await;
    }
}

fn set_waiting(activity: &watch::Sender<Activity>, is_waiting: bool) {
    // Notifies only on a change. Each poll of an event stream calls this function, and a notification causes another
    // poll, which would be a busy loop.
    let since = is_waiting.then(Instant::now);
    activity.send_if_modified(|activity| std::mem::replace(&mut activity.waiting, since) != since);
}

/// Exempts a response with server-sent events from the connection limit. Such a stream has no end, so the transfer time
/// limit applies to each event instead.
fn track_event_stream(response: Response, activity: watch::Sender<Activity>) -> Response {
    if response.headers().get(header::CONTENT_TYPE).is_none_or(|value| value != "text/event-stream") {
        return response;
    }
    activity.send_modify(|activity| activity.is_event_stream = true);
    let streaming = EventStreamGuard(activity);
    response.map(|body| {
        let mut events = body.into_data_stream();
        Body::from_stream(stream::poll_fn(move |context| {
            let EventStreamGuard(activity) = &streaming;
            let event = events.poll_next_unpin(context);
            set_waiting(activity, event.is_ready());
            event
        }))
    })
}

/// Makes a connection count toward the limit again when its event stream ends.
struct EventStreamGuard(watch::Sender<Activity>);

impl Drop for EventStreamGuard {
    fn drop(&mut self) {
        self.0.send_replace(Activity { waiting: Some(Instant::now()), is_event_stream: false });
    }
}

/// Ends the wait for the client when the handler has read or discarded the body.
struct RequestBodyGuard(watch::Sender<Activity>);

impl Drop for RequestBodyGuard {
    fn drop(&mut self) {
        set_waiting(&self.0, false);
    }
}

/// Completes when the client exceeds the transfer time limit.
async fn overdue(mut activity: watch::Receiver<Activity>) {
    loop {
        let since = activity.borrow_and_update().waiting;
        let limit = async {
            match since {
                Some(since) => sleep_until(since + TRANSFER_LIMIT).await,
                None => pending().await,
            }
        };
        tokio::select! {
            biased;
            Ok(()) = activity.changed() => {}
            () = limit => return,
        }
    }
}
