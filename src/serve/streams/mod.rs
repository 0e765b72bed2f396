//! Accepts and serves connections of the stream transports: TCP, TLS, HTTPS and QUIC.
//!
//! ```text
//!   StreamSetup, once per listener: protocol, certificate, limits over all threads
//!        │
//!        ▼ for each thread
//!   StreamListener ──► accept ──► slots ───► task per connection ──┬─ framed: TCP, TLS
//!                                 (limits)                         ├─ https
//!                                                                  └─ quic: a task per stream
//!                                                                        └──► dispatcher: answer, count
//! ```
//!
//! Each thread has one runtime for all its connections; a connection stays on the thread that accepted it. Nothing here
//! computes for long: answers are available at once, and transfers are made one message at a time. Each handshake has
//! its own task and time limit, so one that stalls delays nobody.

mod certificates;
mod dispatcher;
mod framed;
mod https;
mod memory;
mod quic;
mod records;
mod slots;
mod tls;
mod tls_records;

use std::{
    io,
    net::{SocketAddr, TcpListener as StdListener, UdpSocket},
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use quinn::Endpoint;
use rustix::io::Errno;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    sync::{oneshot, watch},
    task::{JoinHandle, LocalSet, spawn_local},
    time::{Instant, sleep, timeout},
};
use tokio_rustls::TlsAcceptor;

pub use certificates::CertificateError;

use self::{
    certificates::LiveCertificate,
    dispatcher::Dispatcher,
    memory::{ConnectionBudget, MemoryBudget},
    slots::{CloseReason, ConnectionTable, Limits, Slot},
    tls_records::BufferedTcp,
};
use crate::{
    client::{Client, TransferPath, Transport},
    counters::Cells,
    listener::{CertificateFiles, Listener, Service},
    policy::ListenerOptions,
    sockets::BACKLOG,
    udp::{Handler, Phase},
};

/// Pause if no connection can be accepted and no idle one can be closed to make room.
const PAUSE: Duration = Duration::from_millis(50);
/// Pause after evicting a connection, which closes within this time.
const SHORT_PAUSE: Duration = Duration::from_millis(1);
/// Minimum interval between log lines about connections that cannot be accepted, so that a flood of them does not flood
/// the log.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// How long a handshake may still take when the server stops: a few round trips, and one lost segment, which is resent
/// after a second (RFC 6298 section 2.1).
const HANDSHAKE_GRACE: Duration = Duration::from_secs(3);

/// The certificates of all listeners of a server; listeners that name the same files share one.
#[derive(Debug, Default)]
pub(crate) struct Certificates(Vec<Arc<LiveCertificate>>);

impl Certificates {
    /// Rereads all files. A certificate whose new files are invalid stays as it was.
    pub(crate) fn reload(&self) -> Vec<CertificateError> {
        self.0.iter().filter_map(|certificate| certificate.reload().err()).collect()
    }

    /// Rereads the certificates whose files have changed since they were last read.
    pub(crate) fn reload_changed(&self) -> Vec<CertificateError> {
        let changed = self.0.iter().filter(|certificate| certificate.is_changed());
        changed.filter_map(|certificate| certificate.reload().err()).collect()
    }

    fn open(&mut self, files: &CertificateFiles) -> Result<Arc<LiveCertificate>, CertificateError> {
        if let Some(known) = self.0.iter().find(|known| known.files() == files) {
            return Ok(Arc::clone(known));
        }
        let certificate = LiveCertificate::open(files)?;
        self.0.push(Arc::clone(&certificate));
        Ok(certificate)
    }
}

/// Why a listener cannot be set up.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SetupError {
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    /// The library rejects the TLS or QUIC settings, which indicates a bug in this crate.
    #[error("TLS cannot be set up: {0}")]
    Protocol(String),
}

/// The state of one listener that all threads share.
#[derive(Clone)]
pub(crate) struct StreamSetup {
    protocol: Protocol,
    limits: Arc<Limits>,
    options: ListenerOptions,
}

#[derive(Clone)]
enum Protocol {
    Tcp,
    Tls(TlsAcceptor),
    Https(TlsAcceptor, Arc<str>),
    Quic(Box<quic::Setup>),
}

impl StreamSetup {
    /// Prepares a listener; reads its certificate.
    pub(crate) fn new(listener: &Listener, certificates: &mut Certificates) -> Result<Self, SetupError> {
        let refused = |error: &dyn std::error::Error| SetupError::Protocol(error.to_string());
        let protocol = match &listener.service {
            Service::Plain => Protocol::Tcp,
            Service::Tls(files) => {
                Protocol::Tls(tls::acceptor(certificates.open(files)?, &[tls::DOT]).map_err(|error| refused(&error))?)
            }
            Service::Https { certificate, path } => {
                let acceptor = tls::acceptor(certificates.open(certificate)?, &[https::HTTP_2, https::HTTP_1]);
                Protocol::Https(acceptor.map_err(|error| refused(&error))?, path.as_str().into())
            }
            Service::Quic(files) => {
                let setup = quic::Setup::new(certificates.open(files)?, &listener.options);
                Protocol::Quic(Box::new(setup.map_err(|error| refused(&error))?))
            }
        };
        let options = listener.options.clone();
        Ok(Self { protocol, limits: Arc::new(Limits::new(&options)), options })
    }

    /// The transport of its requests.
    pub(crate) fn transport(&self) -> Transport {
        match self.protocol {
            Protocol::Tcp => Transport::Tcp,
            Protocol::Tls(_) => Transport::Tls,
            Protocol::Https(..) => Transport::Https,
            Protocol::Quic(_) => Transport::Quic,
        }
    }
}

/// What a listener listens on: QUIC needs a datagram socket of its own for each thread.
#[derive(Debug)]
pub(crate) enum StreamSocket {
    Connections(StdListener),
    Datagrams(UdpSocket),
}

/// One listener on one thread.
pub(crate) struct StreamListener<H> {
    pub(crate) socket: StreamSocket,
    pub(crate) setup: StreamSetup,
    pub(crate) handler: H,
    /// The counters of this thread and transport.
    pub(crate) cells: Arc<Cells>,
}

/// Serves the listeners on this thread until `stop` delivers a grace period. Connections then drain, and are closed
/// when that period expires. The accept backlog is served too, unless `phase` shows that another process shares the
/// listeners.
pub(crate) async fn serve<H: Handler>(
    listeners: Vec<StreamListener<H>>,
    mut stop: watch::Receiver<Option<Duration>>,
    phase: &Phase,
) {
    let local = LocalSet::new();
    let until_stop = async {
        let mut open: Vec<ActiveListener> = listeners.into_iter().filter_map(StreamListener::open).collect();
        // An error means that the server is gone, which also means stop.
        let grace = stop.wait_for(Option::is_some).await.map_or(None, |grace| *grace).unwrap_or_default();
        let owns_sockets = !phase.shares_sockets();
        for listener in &mut open {
            listener.stop(owns_sockets).await;
        }
        let all_empty = async {
            for listener in &open {
                listener.table.empty().await;
            }
        };
        // Whatever is not done by then is cut off.
        let _ = timeout(grace, all_empty).await;
        for endpoint in open.iter().filter_map(|listener| listener.endpoint.as_ref()) {
            quic::close(endpoint).await;
        }
    };
    local.run_until(until_stop).await;
}

/// A listener that is being served.
struct ActiveListener {
    table: Rc<ConnectionTable>,
    accepting: JoinHandle<()>,
    /// Stops the accept loop. The value is true if the accept backlog is to be served.
    end: Option<oneshot::Sender<bool>>,
    endpoint: Option<Endpoint>,
}

impl ActiveListener {
    /// Stops accepting, after the backlog if `with_backlog` is set, and drains all connections. The listener is closed
    /// once this returns.
    async fn stop(&mut self, with_backlog: bool) {
        self.table.shut_down();
        if let Some(endpoint) = &self.endpoint {
            quic::refuse_new(endpoint);
        }
        if let Some(end) = self.end.take()
            && end.send(with_backlog).is_ok()
        {
            // An error means that the accept task panicked, which has already been logged.
            let _ = (&mut self.accepting).await;
        }
    }
}

impl<H: Handler> StreamListener<H> {
    fn open(self) -> Option<ActiveListener> {
        let Self { socket, setup: StreamSetup { protocol, limits, options }, handler, cells } = self;
        let table = ConnectionTable::new(limits);
        let dispatcher = Rc::new(Dispatcher::new(handler, cells, options, framed::HEADROOM + framed::READ_SIZE));
        let opened = match (socket, protocol) {
            (StreamSocket::Datagrams(socket), Protocol::Quic(setup)) => setup.open(socket).map(|endpoint| {
                let accepting = spawn_local(quic::accept(endpoint.clone(), dispatcher, Rc::clone(&table)));
                ActiveListener { table, accepting, end: None, endpoint: Some(endpoint) }
            }),
            (StreamSocket::Connections(listener), protocol) => TcpListener::from_std(listener).map(|listener| {
                let (end, ended) = oneshot::channel();
                let acceptor =
                    Acceptor { protocol, dispatcher, table: Rc::clone(&table), listener_budget: Rc::default() };
                let accepting = spawn_local(acceptor.run(listener, ended));
                ActiveListener { table, accepting, end: Some(end), endpoint: None }
            }),
            (StreamSocket::Datagrams(_), _) => Err(io::ErrorKind::InvalidInput.into()),
        };
        opened.inspect_err(|error| tracing::error!(%error, "cannot wait for connections")).ok()
    }
}

/// Accepts the connections of one listener on one thread.
struct Acceptor<H> {
    protocol: Protocol,
    dispatcher: Rc<Dispatcher<H>>,
    table: Rc<ConnectionTable>,
    listener_budget: Rc<MemoryBudget>,
}

impl<H: Handler> Acceptor<H> {
    /// Accepts connections until `end` fires, and then the backlog if its value is true.
    async fn run(self, listener: TcpListener, end: oneshot::Receiver<bool>) {
        let with_backlog = tokio::select! {
            // `end` first, so that nothing is accepted that another process may want.
            biased;
            // The sender is dropped only when the thread exits.
            with_backlog = end => with_backlog.unwrap_or(false),
            () = self.accept(&listener) => false,
        };
        if with_backlog && let Ok(listener) = listener.into_std() {
            self.accept_backlog(&listener);
        }
    }

    async fn accept(&self, listener: &TcpListener) {
        let mut logged: Option<Instant> = None;
        loop {
            match listener.accept().await {
                Ok((stream, address)) => self.admit(stream, address),
                Err(error) => {
                    if logged.is_none_or(|logged| logged.elapsed() >= LOG_EVERY) {
                        logged = Some(Instant::now());
                        tracing::warn!(%error, "cannot accept a connection");
                    }
                    // If this process is out of descriptors, evicting a connection helps at once. Other errors, such as
                    // a system-wide shortage, need a longer pause.
                    let is_process_limit = error.raw_os_error() == Some(Errno::MFILE.raw_os_error());
                    let pause = if self.table.evict_one() && is_process_limit { SHORT_PAUSE } else { PAUSE };
                    sleep(pause).await;
                }
            }
        }
    }

    /// Accepts the backlog at shutdown, because those clients are already connected and sending queries. Calls the
    /// kernel directly, which may have connections that the runtime has not seen.
    fn accept_backlog(&self, listener: &StdListener) {
        for _ in 0..BACKLOG {
            match listener.accept() {
                Ok((stream, address)) => {
                    if let Ok(stream) = stream.set_nonblocking(true).and_then(|()| TcpStream::from_std(stream)) {
                        self.admit(stream, address);
                    }
                }
                // Errors of a single connection (accept(2)).
                Err(error) if matches!(error.kind(), io::ErrorKind::Interrupted | io::ErrorKind::ConnectionAborted) => {
                }
                Err(error) => {
                    if error.kind() != io::ErrorKind::WouldBlock {
                        tracing::warn!(%error, "connections waiting to be accepted were lost");
                    }
                    return;
                }
            }
        }
    }

    /// Serves a connection, if the connection limits allow it.
    fn admit(&self, stream: TcpStream, address: SocketAddr) {
        let slot = self.table.acquire(address.ip());
        self.dispatcher.cells.count_connection(slot.is_some());
        let Some(slot) = slot else { return };
        // Answers are already buffered here, and must not be delayed (RFC 7766 section 8 wants them in few segments).
        if stream.set_nodelay(true).is_err() {
            return;
        }
        let (dispatcher, budget) = (Rc::clone(&self.dispatcher), ConnectionBudget::new(&self.listener_budget));
        match &self.protocol {
            Protocol::Tcp => {
                let client = Client { address, transport: Transport::Tcp };
                let path = TransferPath { is_permitted: true, is_local: is_local(&stream, address) };
                // A broken connection concerns the client only, here and below.
                spawn_local(async move { framed::serve(stream, client, path, &dispatcher, &budget, &slot).await });
            }
            Protocol::Tls(acceptor) => {
                let client = Client { address, transport: Transport::Tls };
                spawn_local(serve_tls(stream, acceptor.clone(), client, dispatcher, budget, slot));
            }
            Protocol::Https(acceptor, path) => {
                let client = Client { address, transport: Transport::Https };
                spawn_local(serve_https(stream, acceptor.clone(), client, dispatcher, Arc::clone(path), budget, slot));
            }
            // QUIC has no connections to accept here.
            Protocol::Quic(_) => {}
        }
    }
}

/// Whether both addresses of a connection are loopback. Only a client on loopback costs a system call.
fn is_local(stream: &TcpStream, peer: SocketAddr) -> bool {
    let is_loopback = |address: SocketAddr| address.ip().to_canonical().is_loopback();
    is_loopback(peer) && stream.local_addr().is_ok_and(is_loopback)
}

async fn serve_tls<H: Handler>(
    stream: TcpStream,
    acceptor: TlsAcceptor,
    client: Client,
    dispatcher: Rc<Dispatcher<H>>,
    budget: Rc<ConnectionBudget>,
    slot: Slot,
) {
    let is_local = is_local(&stream, client.address);
    if let Some(stream) = run_handshake(stream, &acceptor, dispatcher.options.idle, &slot).await {
        let path = TransferPath { is_permitted: tls::may_transfer(&stream), is_local };
        let _ = framed::serve(stream, client, path, &dispatcher, &budget, &slot).await;
    }
}

async fn serve_https<H: Handler>(
    stream: TcpStream,
    acceptor: TlsAcceptor,
    client: Client,
    dispatcher: Rc<Dispatcher<H>>,
    path: Arc<str>,
    budget: Rc<ConnectionBudget>,
    slot: Slot,
) {
    if let Some(mut stream) = run_handshake(BufferedTcp::new(stream), &acceptor, dispatcher.options.idle, &slot).await {
        stream.get_mut().0.start_buffering();
        https::serve(stream, client, &path, &dispatcher, &budget, &slot).await;
    }
}

/// Runs the TLS handshake unless the connection is evicted. At shutdown, it gets [`HANDSHAKE_GRACE`] to finish. On
/// failure, the client has received a TLS alert.
async fn run_handshake<S: AsyncRead + AsyncWrite + Unpin>(
    stream: S,
    acceptor: &TlsAcceptor,
    idle: Duration,
    slot: &Slot,
) -> Option<tokio_rustls::server::TlsStream<S>> {
    let close_requested = async {
        if std::future::poll_fn(|context| slot.poll_close_request(context)).await == CloseReason::Shutdown {
            sleep(HANDSHAKE_GRACE).await;
        }
    };
    tokio::select! {
        stream = tls::run_handshake(acceptor, stream, idle) => {
            stream.inspect_err(|error| tracing::debug!(%error, "a TLS handshake failed")).ok()
        }
        () = close_requested => None,
    }
}
