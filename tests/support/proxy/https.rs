//! Proxies HTTPS to a Kubernetes API server. The proxy terminates TLS only during a fault.

use std::{
    io,
    net::SocketAddr,
    sync::{Arc, atomic::Ordering},
};

use hyper::StatusCode;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::TcpStream,
};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::{Fault, Proxy, State, connect};

impl Proxy {
    /// Starts a proxy that supports every [`Fault`]. Clients must trust the certificate of `acceptor`.
    pub fn https(server: SocketAddr, acceptor: TlsAcceptor, connector: TlsConnector) -> Self {
        let proxy = Self::start(move |client, state| relay(client, server, state, acceptor.clone(), connector.clone()));
        Self { scheme: "https", ..proxy }
    }
}

async fn relay(
    mut client: TcpStream,
    server: SocketAddr,
    state: Arc<State>,
    acceptor: TlsAcceptor,
    connector: TlsConnector,
) -> io::Result<()> {
    let fault = *state.fault.borrow();
    if fault == Fault::None {
        return copy_bidirectional(&mut client, &mut connect(server).await?).await.map(drop);
    }
    let mut client = acceptor.accept(client).await?;
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(client.read_u8().await?.into());
        }
        let is_watch = head.lines().next().is_some_and(|line| line.contains("watch=true") || line.contains("watch=1"));
        let (code, kind, body) = match fault {
            Fault::Status(code) => (code, "application/json", status_body(code)),
            Fault::Nonsense => (200, "text/html", "<html><title>Sign in to the network</title></html>".to_owned()),
            Fault::WatchesGone if is_watch => (410, "application/json", status_body(410)),
            _ => {
                let mut server = connector.connect(server.ip().into(), connect(server).await?).await?;
                server.write_all(head.replacen("\r\n", "\r\nconnection: close\r\n", 1).as_bytes()).await?;
                let _ = copy_bidirectional(&mut client, &mut server).await;
                return client.shutdown().await;
            }
        };
        state.hits.fetch_add(1, Ordering::Relaxed);
        let status = StatusCode::from_u16(code).expect("a status code");
        let headers = format!("content-type: {kind}\r\nretry-after: 1\r\ncontent-length: {}", body.len());
        client.write_all(format!("HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}").as_bytes()).await?;
    }
}

/// The `Status` object that an API server returns with this code.
fn status_body(code: u16) -> String {
    let (reason, message) = match code {
        429 => ("TooManyRequests", "too many requests, please try again later"),
        410 => ("Expired", "too old resource version"),
        _ => ("InternalError", "an error on the server"),
    };
    json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "message": message,
        "reason": reason, "code": code})
    .to_string()
}
