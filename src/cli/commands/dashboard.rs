//! `mcdns dashboard`: opens the console of a replica, through a port forward.

use std::{
    net::{Ipv4Addr, SocketAddr},
    process::{Command, Stdio},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use mcdns_control::replicas::Replica;
use mcdns_model::check::{OneLine, with_help};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    signal::unix::{SignalKind, signal},
    sync::Mutex,
};

use super::{Outcome, admin_port::reachable_replica, kube_clients, server_choice::ServerChoice, single_thread_runtime};
use crate::{args::Dashboard, output::Output, settings::Settings};

/// A fixed port, so that users can share links.
const DEFAULT_PORT: u16 = 8484;
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The replica that connections go to, and how to find another.
struct Forwarder {
    client: kube::Client,
    namespace: String,
    lease: String,
    replica: Mutex<Option<Replica>>,
    output: Output,
}

/// Opens the console. For a cluster, this forwards connections until a signal arrives.
pub(super) fn dashboard(arguments: &Dashboard, settings: &Settings, output: Output) -> Result<Outcome> {
    if arguments.listen.is_none() {
        let port = ServerChoice { admin: arguments.admin.as_deref(), host: &arguments.host, settings, output }
            .cluster_first()?;
        if !port.is_in_cluster() {
            port.check()?;
            return open_console(&port.describe(), arguments, output).map(|()| Outcome::Fine);
        }
    }
    ensure!(
        arguments.listen.is_none_or(|address| address.ip().is_loopback()),
        with_help(
            "--listen must be a loopback address, because whoever reaches it may cordon and drain",
            "write 127.0.0.1:PORT"
        )
    );
    single_thread_runtime()?.block_on(async {
        let forwarder = Arc::new(Forwarder {
            client: kube_clients::host(&arguments.host, settings, "; or name a server with --admin ADDR:PORT").await?,
            namespace: kube_clients::namespace(arguments.host.kubefed_namespace.as_deref(), settings),
            lease: settings.kubernetes.lease_name.value.clone(),
            replica: Mutex::default(),
            output,
        });
        forwarder.replica().await?;
        let listener = bind(arguments.listen).await?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        open_console(&format!("http://{}/", listener.local_addr()?), arguments, output)?;
        loop {
            tokio::select! {
                _ = interrupt.recv() => return Ok(Outcome::Fine),
                _ = terminate.recv() => return Ok(Outcome::Fine),
                accepted = listener.accept() => match accepted {
                    Ok((browser, _)) => drop(tokio::spawn(forwarder.clone().forward(browser))),
                    Err(_) => tokio::time::sleep(ACCEPT_RETRY_DELAY).await,
                },
            }
        }
    })
}

async fn bind(address: Option<SocketAddr>) -> Result<TcpListener> {
    let defaults = [DEFAULT_PORT, 0].map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    let candidates = if address.is_some() { address.as_slice() } else { &defaults };
    TcpListener::bind(candidates).await.context(with_help("cannot listen", "choose another address with --listen"))
}

fn open_console(url: &str, arguments: &Dashboard, output: Output) -> Result<()> {
    output.print(&format!("{url}\n"))?;
    if !arguments.no_browser {
        let mut opener = Command::new(if cfg!(target_os = "macos") { "open" } else { "xdg-open" });
        if opener.arg(url).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().is_err() {
            output.say("no browser can be started; open the address yourself");
        }
    }
    Ok(())
}

impl Forwarder {
    async fn replica(&self) -> Result<Replica> {
        let mut current = self.replica.lock().await;
        if let Some(replica) = &*current {
            return Ok(replica.clone());
        }
        let replica = reachable_replica(&self.client, &self.namespace, &self.lease).await?;
        self.output.say(&format!("forwarding to Pod {}; Ctrl-C ends this", OneLine(&replica.name)));
        Ok(current.insert(replica).clone())
    }

    /// Forwards one connection. After a failure the console reconnects, and a replica is chosen again.
    async fn forward(self: Arc<Self>, mut browser: TcpStream) {
        match async { anyhow::Ok(super::pod_proxy::connect(&self.replica().await?).await?) }.await {
            Ok(mut pod) => drop(copy_bidirectional(&mut browser, &mut pod).await),
            Err(error) => {
                if self.replica.lock().await.take().is_some() {
                    self.output.error(&error);
                }
            }
        }
    }
}
