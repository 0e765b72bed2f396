//! DNS over dedicated QUIC connections (RFC 9250): one stream for each query.
//!
//! ```text
//!   socket ──► Endpoint ──► Incoming ──► handshake ──► connection ──► stream: query, FIN
//!                           refuse,      each in a     100 at a       ◄── answer, or the messages of a
//!                           retry        task of its   time                transfer, FIN
//!                                        own
//! ```
//!
//! Each thread has an endpoint with a socket of its own; the kernel assigns clients to sockets by address, so clients
//! whose address changes must reconnect. If many connections are open, a client has to prove its address first (RFC
//! 9000 section 8.1.2). There is no 0-RTT: its data can be replayed (RFC 9250 section 4.5 allows it for queries only),
//! and it would save clients with a session only one round trip. The number of queries on a connection is not limited.
//!
//! Violations of RFC 9250 section 4.3.3 close the connection with `DOQ_PROTOCOL_ERROR`: a message ID that is not 0, an
//! octet too few or too many, the TCP keepalive option, a message that is not a query. A query that we cannot answer
//! through a fault of our own resets its stream with `DOQ_INTERNAL_ERROR`.
//!
//! Incoming queries and unacknowledged answers count against the [memory budget](super::memory). If it is exhausted,
//! the connection is closed with `DOQ_EXCESSIVE_LOAD`.

use std::{
    cell::{Cell, RefCell},
    io,
    net::UdpSocket,
    pin::pin,
    rc::Rc,
    sync::Arc,
    task::Poll,
    time::Duration,
};

use quinn::{
    Connection, Endpoint, EndpointConfig, IdleTimeout, Incoming, RecvStream, SendStream, ServerConfig, TokioRuntime,
    TransportConfig, VarInt,
    crypto::rustls::{NoInitialCipherSuite, QuicServerConfig},
};
use rustls::version::TLS13;
use thiserror::Error;
use tokio::{
    sync::Notify,
    task::spawn_local,
    time::{Instant, sleep_until, timeout},
};

use super::{
    certificates::{LiveCertificate, provider},
    dispatcher::{Dispatcher, Outcome},
    framed::first_message,
    memory::{ConnectionBudget, MemoryBudget, OverBudget, Reservation},
    records::has_keepalive,
    slots::{ConnectionTable, Slot},
    tls::HANDSHAKE_TIMEOUT,
};
use crate::{
    client::{Client, TransferPath, Transport},
    policy::ListenerOptions,
    udp::Handler,
};

/// ALPN of DNS over QUIC (RFC 9250 section 4.1).
pub(crate) const DOQ: &[u8] = b"doq";
/// Error codes (RFC 9250 section 4.3).
const DOQ_NO_ERROR: VarInt = VarInt::from_u32(0);
const DOQ_INTERNAL_ERROR: VarInt = VarInt::from_u32(1);
const DOQ_PROTOCOL_ERROR: VarInt = VarInt::from_u32(2);
const DOQ_EXCESSIVE_LOAD: VarInt = VarInt::from_u32(4);
/// Concurrent queries on one connection, the customary number of HTTP/2.
const STREAMS: u32 = 100;
/// Longest query including its length prefix, in octets.
const MAX_MESSAGE: usize = 2 + 65_535;
/// Octets that may come in on one stream, enough for any query, and on a connection.
const STREAM_WINDOW: u32 = 65_537;
const CONNECTION_WINDOW: u32 = 4 * 65_537;
/// Octets that QUIC buffers for a connection until they have arrived; more has to wait.
const SEND_WINDOW: usize = 512 * 1024;
/// Octets buffered for one write of a transfer.
const WRITE_BATCH: usize = 64 * 1024;
/// Number of handshakes in progress on one thread beyond which clients must prove their addresses.
const HANDSHAKES: usize = 64;

/// Why a QUIC listener could not be set up.
#[derive(Debug, Error)]
pub(crate) enum SetupError {
    #[error(transparent)]
    Tls(#[from] rustls::Error),
    #[error(transparent)]
    Suite(#[from] NoInitialCipherSuite),
    #[error("the idle time is too long")]
    Idle,
}

/// State that all endpoints of a listener share, so that each accepts the tokens and resets of the others.
#[derive(Debug, Clone)]
pub(crate) struct Setup {
    endpoint: EndpointConfig,
    server: ServerConfig,
}

impl Setup {
    pub(crate) fn new(certificate: Arc<LiveCertificate>, options: &ListenerOptions) -> Result<Self, SetupError> {
        let mut config = rustls::ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])?
            .with_no_client_auth()
            .with_cert_resolver(certificate);
        config.alpn_protocols = vec![DOQ.to_vec()];
        config.ticketer = rustls::crypto::ring::Ticketer::new()?;
        config.send_tls13_tickets = 1;
        let mut transport = TransportConfig::default();
        transport
            .max_concurrent_bidi_streams(STREAMS.into())
            .max_concurrent_uni_streams(VarInt::from_u32(0))
            .stream_receive_window(STREAM_WINDOW.into())
            .receive_window(CONNECTION_WINDOW.into())
            .send_window(SEND_WINDOW as u64)
            .datagram_receive_buffer_size(None)
            .max_idle_timeout(Some(IdleTimeout::try_from(options.idle).map_err(|_| SetupError::Idle)?));
        let mut server = ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(config)?));
        server.transport_config(Arc::new(transport)).migration(false);
        Ok(Self { endpoint: EndpointConfig::default(), server })
    }

    /// An endpoint on this socket; must be called inside a runtime.
    pub(crate) fn open(&self, socket: UdpSocket) -> io::Result<Endpoint> {
        Endpoint::new(self.endpoint.clone(), Some(self.server.clone()), socket, Arc::new(TokioRuntime))
    }
}

/// Accepts connections until the endpoint is closed.
pub(crate) async fn accept<H: Handler>(endpoint: Endpoint, dispatcher: Rc<Dispatcher<H>>, table: Rc<ConnectionTable>) {
    let handshakes = Rc::new(Cell::new(0));
    let listener_budget = Rc::default();
    while let Some(incoming) = endpoint.accept().await {
        let under_load = table.is_under_load() || handshakes.get() >= HANDSHAKES;
        if under_load && !incoming.remote_address_validated() && incoming.may_retry() {
            // An error would mean that a retry is not allowed, which was checked before.
            let _ = incoming.retry();
            continue;
        }
        let Some(slot) = table.acquire(incoming.remote_address().ip()) else {
            dispatcher.cells.count_connection(false);
            incoming.refuse();
            continue;
        };
        dispatcher.cells.count_connection(true);
        let (dispatcher, handshake) = (Rc::clone(&dispatcher), Handshake::begin(&handshakes));
        let listener_budget = Rc::clone(&listener_budget);
        spawn_local(async move {
            if let Some(connection) = run_handshake(incoming, &slot, dispatcher.options.idle).await {
                drop(handshake);
                serve(&connection, &dispatcher, &listener_budget, &slot).await;
            }
        });
    }
}

/// A handshake in progress.
struct Handshake(Rc<Cell<usize>>);

impl Handshake {
    fn begin(all: &Rc<Cell<usize>>) -> Self {
        all.set(all.get() + 1);
        Self(Rc::clone(all))
    }
}

impl Drop for Handshake {
    fn drop(&mut self) {
        self.0.set(self.0.get() - 1);
    }
}

/// Runs the handshake, unless it times out or the connection is evicted.
async fn run_handshake(incoming: Incoming, slot: &Slot, idle: Duration) -> Option<Connection> {
    let connecting = incoming.accept().ok()?;
    let close_requested = std::future::poll_fn(|context| slot.poll_close_request(context));
    tokio::select! {
        connection = timeout(HANDSHAKE_TIMEOUT.min(idle), connecting) => connection.ok()?.ok(),
        _ = close_requested => None,
    }
}

/// State that the streams of one connection share.
struct Shared {
    client: Client,
    streams: Cell<usize>,
    last_activity: Cell<Instant>,
    /// Notified when a stream is done.
    ended: Notify,
    budget: Rc<ConnectionBudget>,
    transfers: Cell<usize>,
    /// Memory for the send window of running transfers. Counted separately, so that it does not block other answers.
    window: RefCell<Reservation>,
}

/// Answers the streams of a connection until it is closed, from either side.
async fn serve<H: Handler>(
    connection: &Connection,
    dispatcher: &Rc<Dispatcher<H>>,
    listener_budget: &Rc<MemoryBudget>,
    slot: &Slot,
) {
    let client = Client { address: connection.remote_address(), transport: Transport::Quic };
    let now = Instant::now();
    let shared = Rc::new(Shared {
        client,
        streams: Cell::new(0),
        last_activity: Cell::new(now),
        ended: Notify::new(),
        budget: ConnectionBudget::new(listener_budget),
        transfers: Cell::new(0),
        window: RefCell::new(ConnectionBudget::new(listener_budget).reservation()),
    });
    let (idle, end) = (dispatcher.options.idle, now + dispatcher.options.lifetime);
    // Clients that keep a connection alive by PING frames still count as idle.
    let deadline = || (shared.last_activity.get() + idle).min(end);
    let mut timer = pin!(sleep_until(deadline()));
    loop {
        let mut accept = pin!(connection.accept_bi());
        let next = std::future::poll_fn(|context| {
            if slot.poll_close_request(context).is_ready() {
                return Poll::Ready(None);
            }
            if let Poll::Ready(stream) = accept.as_mut().poll(context) {
                return Poll::Ready(Some(stream));
            }
            while timer.as_mut().poll(context).is_ready() {
                let now = Instant::now();
                if now >= end || now >= deadline() && shared.streams.get() == 0 {
                    return Poll::Ready(None);
                }
                timer.as_mut().reset(if shared.streams.get() > 0 { end.min(now + idle) } else { deadline() });
            }
            Poll::Pending
        });
        match next.await {
            Some(Ok((send, receive))) => {
                let guard = Stream::begin(&shared);
                slot.touch(false);
                spawn_local(answer(send, receive, connection.clone(), Rc::clone(dispatcher), guard));
            }
            Some(Err(_)) => return,
            None => break,
        }
    }
    // Wait for the open streams; a stalled stream has its own timeout.
    while shared.streams.get() > 0 {
        tokio::select! {
            () = shared.ended.notified() => {}
            _ = connection.closed() => return,
        }
    }
    connection.close(DOQ_NO_ERROR, &[]);
}

/// A stream in progress.
struct Stream(Rc<Shared>);

impl Stream {
    fn begin(shared: &Rc<Shared>) -> Self {
        shared.streams.set(shared.streams.get() + 1);
        shared.last_activity.set(Instant::now());
        Self(Rc::clone(shared))
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.0.streams.set(self.0.streams.get() - 1);
        self.0.last_activity.set(Instant::now());
        self.0.ended.notify_one();
    }
}

/// A transfer in progress.
struct TransferGuard<'a>(&'a Shared);

impl<'a> TransferGuard<'a> {
    fn begin(shared: &'a Shared) -> Result<Self, OverBudget> {
        shared.window.borrow_mut().resize_output(SEND_WINDOW)?;
        shared.transfers.set(shared.transfers.get() + 1);
        Ok(Self(shared))
    }
}

impl Drop for TransferGuard<'_> {
    fn drop(&mut self) {
        self.0.transfers.set(self.0.transfers.get() - 1);
        if self.0.transfers.get() == 0 {
            // Shrinking cannot fail.
            let _ = self.0.window.borrow_mut().resize_output(0);
        }
    }
}

/// Why a stream failed.
enum StreamError {
    /// The client broke the rules of the protocol.
    Protocol,
    /// An internal server error.
    Internal,
    /// The client no longer wants the answer, or is too slow.
    Cancelled,
    /// The memory budget is exhausted.
    OverBudget,
}

impl From<OverBudget> for StreamError {
    fn from(_: OverBudget) -> Self {
        Self::OverBudget
    }
}

async fn answer<H: Handler>(
    mut send: SendStream,
    receive: RecvStream,
    connection: Connection,
    dispatcher: Rc<Dispatcher<H>>,
    stream: Stream,
) {
    let mut reserved = stream.0.budget.reservation();
    match exchange(&mut send, receive, &dispatcher, &stream.0, &mut reserved).await {
        Ok(()) => {
            // Wait until the client acknowledges the answer. Until then, it counts against the memory budget and keeps
            // the connection open.
            if timeout(dispatcher.options.idle, send.stopped()).await.is_err() {
                let _ = send.reset(DOQ_NO_ERROR);
            }
        }
        Err(StreamError::Protocol) => connection.close(DOQ_PROTOCOL_ERROR, &[]),
        Err(StreamError::OverBudget) => connection.close(DOQ_EXCESSIVE_LOAD, &[]),
        Err(StreamError::Internal) => _ = send.reset(DOQ_INTERNAL_ERROR),
        Err(StreamError::Cancelled) => _ = send.reset(DOQ_NO_ERROR),
    }
}

async fn exchange<H: Handler>(
    send: &mut SendStream,
    mut receive: RecvStream,
    dispatcher: &Dispatcher<H>,
    shared: &Shared,
    reserved: &mut Reservation,
) -> Result<(), StreamError> {
    let idle = dispatcher.options.idle;
    let Ok(request) = timeout(idle, read(&mut receive, reserved)).await else { return Err(StreamError::Cancelled) };
    let request = request?;
    let message = first_message(&request).filter(|message| message.len() + 2 == request.len());
    let Some(message @ [0, 0, ..]) = message else { return Err(StreamError::Protocol) };
    if has_keepalive(message) {
        return Err(StreamError::Protocol);
    }
    reserved.wait_writable(idle).await?;
    let mut output = Vec::new();
    match dispatcher.answer_fully(&shared.client, message, TransferPath::UNRESTRICTED, &mut output).await {
        Outcome::Answered => {
            reserved.resize_output(output.len())?;
            write(send, &output, idle).await?;
        }
        Outcome::Silence => return Err(StreamError::Protocol),
        Outcome::Panicked | Outcome::Update(_) => return Err(StreamError::Internal),
        Outcome::Transfer(mut transfer) => {
            let _transfer_guard = TransferGuard::begin(shared)?;
            let mut message = Vec::new();
            let mut more = true;
            while more {
                output.clear();
                reserved.resize_output(0)?;
                reserved.wait_writable(idle).await?;
                while more && output.len() < WRITE_BATCH {
                    let next = dispatcher.next_message(&shared.client, &mut *transfer, &mut message, &mut output);
                    more = next.map_err(|_| StreamError::Internal)?;
                }
                reserved.resize_output(output.len())?;
                write(send, &output, idle).await?;
                shared.last_activity.set(Instant::now());
                // Other tasks get their turn.
                tokio::task::yield_now().await;
            }
        }
    }
    send.finish().map_err(|_| StreamError::Cancelled)
}

/// Reads to the end. RFC 9250 section 4.2: "Servers MAY defer processing of a query until the STREAM FIN has been
/// indicated". Chunks are accepted out of order, because QUIC would otherwise buffer the data after a gap outside the
/// memory budget.
async fn read(receive: &mut RecvStream, reserved: &mut Reservation) -> Result<Vec<u8>, StreamError> {
    let mut request = Vec::new();
    while let Some(chunk) = receive.read_chunk(MAX_MESSAGE, false).await.map_err(|_| StreamError::Cancelled)? {
        let start = usize::try_from(chunk.offset).unwrap_or(MAX_MESSAGE);
        let end = start.saturating_add(chunk.bytes.len());
        if end > MAX_MESSAGE {
            return Err(StreamError::Protocol);
        }
        if end > request.len() {
            request.resize(end, 0);
            reserved.resize_input(request.capacity())?;
        }
        request[start..end].copy_from_slice(&chunk.bytes);
    }
    Ok(request)
}

async fn write(send: &mut SendStream, octets: &[u8], limit: Duration) -> Result<(), StreamError> {
    match timeout(limit, send.write_all(octets)).await {
        Ok(Ok(())) => Ok(()),
        _ => Err(StreamError::Cancelled),
    }
}

/// Stops accepting new connections.
pub(crate) fn refuse_new(endpoint: &Endpoint) {
    endpoint.set_server_config(None);
}

/// Closes the remaining connections.
pub(crate) async fn close(endpoint: &Endpoint) {
    endpoint.close(DOQ_NO_ERROR, &[]);
    // About two round trips; clients that are gone are not waited for.
    let _ = timeout(Duration::from_millis(200), endpoint.wait_idle()).await;
}
