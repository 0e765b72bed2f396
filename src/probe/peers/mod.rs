//! The exchange of probe results with peers. Each server polls its peers for their results; no server can push results
//! to another.

mod credentials;
mod listener;
mod poller;

use std::{
    io,
    net::{SocketAddr, TcpListener},
    sync::Arc,
    time::Duration,
};

use mcdns_config::{ProbeSettings, Settings};
use mcdns_model::check::{Finding, Reason, Severity};
use tokio::{
    sync::watch,
    task::{JoinSet, spawn_blocking},
    time::timeout,
};

use credentials::Credentials;

use crate::{Error, Shared};

/// The URL path at which a server offers its [`Report`](crate::table::Report).
pub(crate) const PATH: &str = "/v1/probes";
/// Time between two readings of the token and certificate files.
const REREAD: Duration = Duration::from_secs(10);

/// An exchange that has not started yet.
pub(crate) struct Exchange {
    settings: Arc<ProbeSettings>,
    shared: Arc<Shared>,
    credentials: Credentials,
    /// The listener's address and its socket. The socket is `None` if the previous process still holds the address.
    listener: Option<(SocketAddr, Option<TcpListener>)>,
}

/// What the tasks of the exchange share.
#[derive(Clone)]
struct Context {
    shared: Arc<Shared>,
    credentials: watch::Receiver<Credentials>,
}

impl Exchange {
    /// Returns `None` if there are neither peers nor a listener.
    pub(crate) fn open(settings: &Settings, shared: &Arc<Shared>) -> Result<Option<Self>, Error> {
        let probes = &settings.probes;
        let may_take_over = settings.server.handover.value.is_some();
        let Some(credentials) = Self::credentials(probes)? else { return Ok(None) };
        let bind = |address| match listener::bind(address) {
            Ok(socket) => Ok((address, Some(socket))),
            Err(error) if may_take_over && error.kind() == io::ErrorKind::AddrInUse => Ok((address, None)),
            Err(error) => Err(Error::Listen(address, error)),
        };
        let listener = probes.listen.value.map(mcdns_config::bindable_address).map(bind).transpose()?;
        Ok(Some(Self { settings: Arc::new(probes.clone()), shared: shared.clone(), credentials, listener }))
    }

    pub(crate) fn check_files(probes: &ProbeSettings) -> Result<(), Error> {
        Self::credentials(probes).map(drop)
    }

    fn credentials(probes: &ProbeSettings) -> Result<Option<Credentials>, Error> {
        let is_used = !probes.peers.value.is_empty() || probes.listen.value.is_some();
        is_used.then(|| Credentials::read(probes)).transpose()
    }

    #[cfg(test)]
    pub(crate) fn address(&self) -> SocketAddr {
        self.listener.as_ref().and_then(|(_, socket)| socket.as_ref()?.local_addr().ok()).expect("an open listener")
    }

    pub(crate) fn start(self, tasks: &mut JoinSet<()>) {
        let (sender, credentials) = watch::channel(self.credentials);
        let context = Context { shared: self.shared.clone(), credentials };
        if let Some((address, socket)) = self.listener {
            tasks.spawn(listener::serve(address, socket, context.clone()));
        }
        if !self.settings.peers.value.is_empty() {
            tasks.spawn(poller::expire(self.shared.clone()));
        }
        for peer in &self.settings.peers.value {
            tasks.spawn(poller::follow(peer.clone(), context.clone()));
        }
        tasks.spawn(reread(self.settings, self.shared, sender));
    }
}

/// Keeps the credentials current. If a file is unusable, the previous credentials stay.
async fn reread(settings: Arc<ProbeSettings>, shared: Arc<Shared>, credentials: watch::Sender<Credentials>) {
    loop {
        let _ = timeout(REREAD, shared.reload.notified()).await;
        let settings = settings.clone();
        let Ok(read) = spawn_blocking(move || Credentials::read(&settings)).await else { continue };
        let error = read.map(|read| credentials.send_replace(read)).err();
        let help = "the previous token and certificates stay in use until this is fixed";
        shared.set_finding(
            "files",
            error.map(|error| warning(Reason::PeerCredentialsUnreadable, error.to_string()).help(help)),
        );
    }
}

fn warning(reason: Reason, message: String) -> Finding {
    Finding::new(reason, message).with_severity(Severity::Warning)
}
