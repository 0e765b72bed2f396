//! Serves this server's results to its peers.

use std::{
    io,
    net::{SocketAddr, TcpListener},
    time::{Duration, Instant},
};

use axum::{
    Json, Router,
    extract::State,
    response::{IntoResponse as _, Response},
    routing::get,
};
use http::{HeaderMap, StatusCode, header};
use mcdns_model::check::Reason;
use mcdns_sources::listener::serve_wrapped;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;

use super::{Context, PATH, warning};
use crate::{Error, lock};

/// How long the previous process may keep the address while it hands over to this one. After that, the failure to bind
/// becomes a finding.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(10);
const BIND_PAUSE: Duration = Duration::from_millis(50);

pub(super) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = TcpListener::bind(address)?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// Serves on `socket`, or on `address` as soon as that is free.
pub(super) async fn serve(address: SocketAddr, mut socket: Option<TcpListener>, context: Context) {
    let started = Instant::now();
    let socket = loop {
        match socket.take().map_or_else(|| bind(address), Ok).and_then(tokio::net::TcpListener::from_std) {
            Ok(socket) => break socket,
            Err(error) if started.elapsed() > HANDOVER_TIMEOUT => {
                let help = "peers do not get this server's votes; free the address, or choose another";
                let finding = warning(Reason::PeerListenerFailed, Error::Listen(address, error).to_string()).help(help);
                context.shared.set_finding("listener", Some(finding));
            }
            Err(_) => {}
        }
        sleep(BIND_PAUSE).await;
    };
    context.shared.set_finding("listener", None);
    tracing::info!(address = %socket.local_addr().unwrap_or(address), "listening for peers");
    let router = Router::new().route(PATH, get(report)).with_state(context.clone());
    let handshake = move |stream| {
        let config = context.credentials.borrow().server.clone();
        async move { TlsAcceptor::from(config.ok_or(io::ErrorKind::NotFound)?).accept(stream).await }
    };
    serve_wrapped(socket, router, handshake).await;
}

async fn report(State(context): State<Context>, headers: HeaderMap) -> Response {
    if !headers.get(header::AUTHORIZATION).is_some_and(|offered| context.credentials.borrow().accepts(offered)) {
        let why = "send a token of probes.tokenFile as `Authorization: Bearer TOKEN`\n";
        return (StatusCode::UNAUTHORIZED, [(header::WWW_AUTHENTICATE, "Bearer")], why).into_response();
    }
    let report = lock(&context.shared.table).report(Instant::now());
    Json(report).into_response()
}
