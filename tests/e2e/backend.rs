//! An HTTP server on a loopback address, standing in for the load balancer of a cluster.

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
};

use crate::{api::RUNTIME, network, wait_for};

/// A backend. It stops when dropped.
#[derive(Debug)]
pub struct Backend {
    /// Where it listens.
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
    listener: Option<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct State {
    hangs: bool,
    refused_agents: Vec<String>,
    refusals: usize,
    answers: Vec<Instant>,
}

impl Backend {
    /// Starts a backend that answers every request with status 200.
    #[track_caller]
    pub fn start(address: SocketAddr) -> Self {
        assert!(address.ip().is_loopback(), "{address} is not a loopback address");
        let mut backend = Self { address, state: Arc::default(), listener: None };
        backend.revive();
        backend
    }

    /// Listens again after [`Backend::stop`].
    #[track_caller]
    pub fn revive(&mut self) {
        let bind = || RUNTIME.block_on(TcpListener::bind(self.address));
        let listener = wait_for("the backend listens", || network::at(self.address.ip(), bind));
        let state = self.state.clone();
        self.listener = Some(RUNTIME.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, state.clone()));
            }
        }));
    }

    /// Closes the port, so that connections are refused.
    pub fn stop(&mut self) {
        if let Some(listener) = self.listener.take() {
            listener.abort();
            let _ = RUNTIME.block_on(listener);
        }
    }

    /// Accepts connections from now on, but never answers.
    pub fn hang(&self) {
        lock(&self.state).hangs = true;
    }

    /// Drops the probes of these vantage points, and of no others. A probe names its vantage point in `User-Agent`.
    pub fn refuse(&self, vantage_points: &[&str]) {
        lock(&self.state).refused_agents = vantage_points.iter().map(|name| format!("({name})")).collect();
    }

    /// The number of probes that it has dropped.
    pub fn refusals(&self) -> usize {
        lock(&self.state).refusals
    }

    /// The time of each request that it has answered.
    pub fn answers(&self) -> Vec<Instant> {
        lock(&self.state).answers.clone()
    }
}

impl Drop for Backend {
    fn drop(&mut self) {
        self.stop();
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn serve(stream: TcpStream, state: Arc<Mutex<State>>) -> std::io::Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while !head.ends_with("\r\n\r\n") || lock(&state).hangs {
        if stream.read_line(&mut head).await? == 0 {
            return Ok(());
        }
    }
    {
        let mut state = lock(&state);
        if state.refused_agents.iter().any(|agent| head.contains(agent)) {
            state.refusals += 1;
            return Ok(());
        }
        state.answers.push(Instant::now());
    }
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n").await
}
