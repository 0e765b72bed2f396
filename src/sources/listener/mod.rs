//! The HTTP listener of the webhook, the admin port and the peer exchange.
//!
//! The first two have no authentication, so it refuses what a web page could make a browser send (`browser.rs`). All
//! share the process's file descriptors with DNS, so connections are few and do not last. At the limit, a new connection
//! displaces an old one: waiting for a free slot would let idle clients lock out probes.

mod browser;
#[cfg(test)]
mod tests;

use std::{
    convert::Infallible,
    future::pending,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use axum::{Router, body::Body, extract::ConnectInfo, response::IntoResponse as _};
use http::Request;
use http_body_util::BodyExt as _;
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::{
    io::{self, AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    sync::watch,
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, sleep_until, timeout},
};
use tower::ServiceExt as _;

/// Most connections of one listener.
pub const MAX_CONNECTIONS: usize = 32;
/// Time limit for a header, and so for an idle connection, as in external-dns' own server.
const HEADER_LIMIT: Duration = Duration::from_secs(5);
/// Time limit for sending a body or reading a response. external-dns gives up after 15 s.
const TRANSFER_LIMIT: Duration = Duration::from_secs(30);
/// How long the rest of a refused request is discarded. Closing earlier would reset the connection and lose the response.
const LINGER: Duration = Duration::from_secs(2);
/// Pause after a connection could not be accepted (for lack of file descriptors).
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Since when a connection has been waiting for its client; `None` while a complete request is being handled.
type WaitingSince = Option<Instant>;

struct Connection {
    peer: IpAddr,
    waiting: watch::Receiver<WaitingSince>,
    task: AbortHandle,
}

/// Serves `router` until the future is dropped. Handlers can extract [`ConnectInfo<SocketAddr>`].
pub async fn serve(listener: TcpListener, router: Router) {
    let plain = |stream: TcpStream| async {
        // A dual-stack socket reports IPv4 addresses as IPv6.
        let is_loopback = stream.local_addr().is_ok_and(|local| local.ip().to_canonical().is_loopback());
        Some((stream, is_loopback))
    };
    accept(listener, router, plain).await;
}

/// Like [`serve`], over the TLS streams that `handshake` makes. A certificate rules out DNS rebinding, so any Host header
/// is accepted.
pub async fn serve_wrapped<S, F>(listener: TcpListener, router: Router, handshake: impl Fn(TcpStream) -> F)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    F: Future<Output = io::Result<S>> + Send + 'static,
{
    accept(listener, router, move |stream| {
        let handshake = timeout(HEADER_LIMIT, handshake(stream));
        async { Some((handshake.await.ok()?.ok()?, false)) }
    })
    .await;
}

/// `open` returns the stream to speak HTTP on, and whether it is open to DNS rebinding.
async fn accept<S, F>(listener: TcpListener, router: Router, open: impl Fn(TcpStream) -> F)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    F: Future<Output = Option<(S, bool)>> + Send + 'static,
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
        while tasks.try_join_next().is_some() {}
        connections.retain(|connection| !connection.task.is_finished());
        if connections.len() >= MAX_CONNECTIONS {
            let states: Vec<_> = connections.iter().map(|one| (one.peer, *one.waiting.borrow())).collect();
            connections.remove(displaced(&states)).task.abort();
        }
        let (sender, waiting) = watch::channel(Some(Instant::now()));
        let task = tasks.spawn(serve_connection(open(stream), peer, router.clone(), sender));
        connections.push(Connection { peer: peer.ip(), waiting, task });
        // During a flood, each connection gets to read its request before others displace it.
        tokio::task::yield_now().await;
    }
}

/// The index of the connection to close: one of the peer that has most, and of those the one that has waited longest.
fn displaced(connections: &[(IpAddr, WaitingSince)]) -> usize {
    let rank = |index: &usize| {
        let (peer, waiting) = connections[*index];
        (connections.iter().filter(|(other, _)| *other != peer).count(), waiting.is_none(), waiting)
    };
    (0..connections.len()).min_by_key(rank).unwrap_or_default()
}

async fn serve_connection<S: AsyncRead + AsyncWrite + Unpin>(
    opening: impl Future<Output = Option<(S, bool)>>,
    peer: SocketAddr,
    router: Router,
    waiting: watch::Sender<WaitingSince>,
) {
    let Some((mut stream, is_loopback)) = opening.await else { return };
    let service = service_fn(|mut request: Request<Incoming>| {
        let (router, waiting) = (router.clone(), waiting.clone());
        async move {
            if let Err((status, why)) = browser::check(request.method(), request.headers(), is_loopback) {
                tracing::warn!(%peer, status = status.as_u16(), why, "an HTTP request was refused");
                return Ok::<_, Infallible>((status, format!("{why}\n")).into_response());
            }
            request.extensions_mut().insert(ConnectInfo(peer));
            waiting.send_replace(Some(Instant::now()));
            let receiving = Receiving(waiting.clone());
            let request = request.map(|body| {
                Body::new(body.map_frame(move |frame| {
                    let _owned_by_the_body = &receiving;
                    frame
                }))
            });
            let response = router.oneshot(request).await;
            waiting.send_replace(Some(Instant::now()));
            response
        }
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEADER_LIMIT);
    let is_complete = tokio::select! {
        served = builder.serve_connection(TokioIo::new(&mut stream), service) => served.is_ok(),
        () = overdue(waiting.subscribe()) => false,
    };
    if is_complete {
        let _ = timeout(LINGER, io::copy(&mut stream, &mut io::sink())).await;
    }
}

/// Ends the wait for the client when the handler has read or discarded the body.
struct Receiving(watch::Sender<WaitingSince>);

impl Drop for Receiving {
    fn drop(&mut self) {
        self.0.send_replace(None);
    }
}

/// Completes when the client has been waited for too long.
async fn overdue(mut waiting: watch::Receiver<WaitingSince>) {
    loop {
        let since = *waiting.borrow_and_update();
        let limit = async {
            match since {
                Some(since) => sleep_until(since + TRANSFER_LIMIT).await,
                None => pending().await,
            }
        };
        tokio::select! {
            biased;
            Ok(()) = waiting.changed() => {}
            () = limit => return,
        }
    }
}
