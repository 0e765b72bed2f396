//! A proxy in front of a real API server, which counts writes and the bytes of site reports.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

use anyhow::Context;
use axum::serve::Listener;
use e2e::{World, api::RUNTIME};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// A running proxy. It offers only HTTP/1.1, so all bytes of a connection belong to its latest request.
pub(super) struct Meter {
    pub(super) url: String,
    traffic: Arc<Mutex<Traffic>>,
    task: JoinHandle<()>,
}

/// The traffic that has passed through a [`Meter`].
#[derive(Default)]
pub(super) struct Traffic {
    /// The paths of writes, each with the time of its response. Leases, cluster statuses and Events are left out.
    pub(super) writes: Vec<(String, Instant)>,
    /// The HTTP bytes for SiteReports: in requests, and in responses and watches.
    pub(super) report_bytes: [usize; 2],
}

impl Meter {
    pub(super) fn start(world: &World) -> anyhow::Result<Self> {
        let server = SocketAddr::from((Ipv4Addr::LOCALHOST, world.port(0).context("no host")?));
        let tls = (world.identity().server_settings().into(), world.authority().client().into());
        let mut listener = RUNTIME.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)))?;
        let (url, traffic) = (format!("https://{}", listener.local_addr()?), Arc::default());
        let shared = Arc::clone(&traffic);
        let task = RUNTIME.spawn(async move {
            loop {
                let (client, _) = Listener::accept(&mut listener).await;
                tokio::spawn(relay(client, server, Clone::clone(&tls), Arc::clone(&shared)));
            }
        });
        Ok(Self { url, traffic, task })
    }

    pub(super) fn traffic(&self) -> MutexGuard<'_, Traffic> {
        lock(&self.traffic)
    }

    /// Returns the traffic so far, and resets the counts.
    pub(super) fn take(&self) -> Traffic {
        std::mem::take(&mut self.traffic())
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn lock(traffic: &Mutex<Traffic>) -> MutexGuard<'_, Traffic> {
    traffic.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn relay(
    client: TcpStream,
    address: SocketAddr,
    (acceptor, connector): (TlsAcceptor, TlsConnector),
    traffic: Arc<Mutex<Traffic>>,
) -> io::Result<()> {
    let server = TcpStream::connect(address).await?;
    client.set_nodelay(true).and(server.set_nodelay(true))?;
    let mut client = acceptor.accept(client).await?;
    let mut server = connector.connect(address.ip().into(), server).await?;
    let (mut request, mut response, mut is_report, mut write) = (vec![0; 1 << 16], vec![0; 1 << 16], false, None);
    loop {
        let (direction, length) = tokio::select! {
            length = client.read(&mut request) => {
                let length @ 1.. = length? else { return server.shutdown().await };
                if let Some((method, path)) = request_line(&request[..length]) {
                    let is_ignored = ["/leases", "/kubefedclusters", "/events"].iter().any(|kind| path.contains(kind));
                    write = (method != "GET" && !is_ignored).then(|| path.to_owned());
                    is_report = path.contains("/sitereports");
                }
                server.write_all(&request[..length]).await?;
                server.flush().await?;
                (0, length)
            }
            length = server.read(&mut response) => {
                let length @ 1.. = length? else { return client.shutdown().await };
                lock(&traffic).writes.extend(write.take().map(|path| (path, Instant::now())));
                client.write_all(&response[..length]).await?;
                client.flush().await?;
                (1, length)
            }
        };
        if is_report {
            lock(&traffic).report_bytes[direction] += length;
        }
    }
}

/// The method and the path, if these bytes start a request.
fn request_line(bytes: &[u8]) -> Option<(&str, &str)> {
    let line = str::from_utf8(bytes.split(|&byte| byte == b'\r').next()?).ok()?;
    let (method, target) = line.strip_suffix(" HTTP/1.1")?.split_once(' ')?;
    Some((method, target.split('?').next()?))
}
