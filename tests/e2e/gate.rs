//! A TCP relay that delays certain requests for as long as a test wants.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::watch,
    task::JoinHandle,
};

use crate::api::RUNTIME;

/// A relay in front of a server without TLS.
#[derive(Debug)]
pub struct Gate {
    /// Where it listens.
    pub address: SocketAddr,
    state: watch::Sender<State>,
    listener: JoinHandle<()>,
}

/// The progress of the delayed request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    /// Everything passes.
    Open,
    /// Requests with this text will be held.
    Awaiting(String),
    /// The connection of such a request is blocked, as are those of its retries. Others pass.
    Holding(String),
    /// The server has sent something on that connection since the release.
    Answered,
}

impl Gate {
    /// Starts an open gate.
    pub fn start(server: SocketAddr) -> Self {
        let listener = RUNTIME.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).expect("a port");
        let (address, state) = (listener.local_addr().expect("an address"), watch::Sender::new(State::Open));
        let shared = state.clone();
        let listener = RUNTIME.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, server, shared.clone()));
            }
        });
        Self { address, state, listener }
    }

    /// Holds the requests that contain `text`.
    pub fn hold(&self, text: &str) {
        self.state.send_replace(State::Awaiting(text.to_owned()));
    }

    /// Delivers the held requests.
    pub fn release(&self) {
        self.state.send_replace(State::Open);
    }

    /// The current state.
    pub fn state(&self) -> State {
        self.state.borrow().clone()
    }
}

impl Drop for Gate {
    fn drop(&mut self) {
        self.listener.abort();
    }
}

async fn relay(mut client: TcpStream, server: SocketAddr, state: watch::Sender<State>) -> io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (mut request, mut response, mut was_held) = (vec![0; 1 << 16], vec![0; 1 << 16], false);
    loop {
        tokio::select! {
            length = client.read(&mut request) => {
                let length @ 1.. = length? else { return Ok(()) };
                let text = String::from_utf8_lossy(&request[..length]);
                let current = state.borrow().clone();
                if let State::Awaiting(part) | State::Holding(part) = current && text.contains(&part) {
                    state.send_replace(State::Holding(part));
                    was_held = state.subscribe().wait_for(|state| !matches!(state, State::Holding(_))).await.is_ok();
                }
                server.write_all(&request[..length]).await?;
            }
            length = server.read(&mut response) => {
                let length @ 1.. = length? else { return Ok(()) };
                if std::mem::take(&mut was_held) {
                    state.send_replace(State::Answered);
                }
                client.write_all(&response[..length]).await?;
            }
        }
    }
}
