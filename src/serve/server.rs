//! Starts and stops the server's listeners and threads.
//!
//! During a restart, a running process (the *predecessor*) can hand its sockets over to a new process (the
//! *successor*).
//!
//! A *snapshot* is an immutable version of all served zones. *Streams* are all transports except plain UDP: TCP, TLS,
//! HTTPS and QUIC.

use std::{
    fmt::Write as _,
    net::{SocketAddr, UdpSocket},
    sync::{
        Arc, Weak,
        atomic::{AtomicUsize, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use arc_swap::{ArcSwap, Cache};
use tokio::{runtime, sync::watch};

use crate::{
    client::{Client, TransferPath, Transport},
    counters::Counters,
    handover::{Inherited, Offer},
    listener::Listener,
    notify::{Notifications, Notifier},
    policy::{Policy, PolicyStore},
    ports::{Port, Ports},
    rate_limit::{RateLimit, RateLimitTotals, RateLimiter},
    respond::{Answer, Responder},
    sockets::BindError,
    store::{SnapshotReader, SnapshotStore},
    streams::{self, CertificateError, Certificates, StreamListener},
    tsig::TsigFailures,
    udp::{self, Handler, Phase, Worker},
    update::{PendingUpdate, UdpUpdates},
};

/// Default time for work in progress when the server stops.
const GRACE: Duration = Duration::from_secs(5);

/// A DNS server on UDP and over streams. It stops when it is dropped.
#[derive(Debug)]
pub struct Server {
    addresses: Vec<SocketAddr>,
    counters: Counters,
    vitals: Vitals,
    notifier: Option<Notifier>,
    updates: Option<UdpUpdates>,
    certificates: Certificates,
    phase: Arc<Phase>,
    /// Set when streams have to end: the time that remains for work in progress.
    stop_streams: watch::Sender<Option<Duration>>,
    threads: Vec<JoinHandle<()>>,
    /// Duplicates of all sockets, for a successor; closed when the server ends.
    offer: Arc<Offer>,
}

/// Statistics of rate limiting, TSIG, NOTIFY and thread failures. Clones share the values, which stay readable after
/// the server has stopped.
#[derive(Debug, Clone, Default)]
pub struct Vitals {
    limiter: Arc<RateLimiter>,
    tsig_failures: Arc<TsigFailures>,
    notifications: Arc<Notifications>,
    lost: Arc<AtomicUsize>,
}

/// Name prefixes of the threads that answer queries.
const QUERY_THREAD_PREFIXES: [&str; 2] = ["udp-", "streams-"];

/// True for the name of a thread that answers queries. Such a thread survives a panic, and counts it.
pub fn is_answering_thread(name: &str) -> bool {
    QUERY_THREAD_PREFIXES.iter().any(|kind| name.starts_with(kind))
}

impl Server {
    /// Listens on `listeners` and starts to answer from the snapshot in `store` under `policy`, with `workers` threads
    /// for UDP on each address and as many for all streams (at least one).
    pub fn bind(
        listeners: &[Listener],
        workers: usize,
        store: &Arc<SnapshotStore>,
        policy: &PolicyStore,
    ) -> Result<Self, BindError> {
        Self::bind_inheriting(listeners, workers, store, policy, &mut Inherited::default())
    }

    /// Like [`Server::bind`], with the sockets of a predecessor where `listeners` has their addresses; the others stay
    /// in `inherited` and are closed with it.
    pub fn bind_inheriting(
        listeners: &[Listener],
        workers: usize,
        store: &Arc<SnapshotStore>,
        policy: &PolicyStore,
        inherited: &mut Inherited,
    ) -> Result<Self, BindError> {
        Ports::open(listeners, workers, inherited)?.start(store, policy, inherited)
    }

    /// The addresses that the server listens on; port 0 is replaced by the port that was chosen.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// The counts so far, readable even after the server has ended. They also give access to the query log and dnstap.
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// Statistics of rate limiting, TSIG, NOTIFY and thread failures.
    pub fn vitals(&self) -> &Vitals {
        &self.vitals
    }

    /// Rereads all certificates without interrupting open connections. A certificate whose new files are invalid stays
    /// as it was, and the error is returned.
    pub fn reload_certificates(&self) -> Vec<CertificateError> {
        self.certificates.reload()
    }

    /// Rereads the certificates whose files have changed since they were last read; cheap enough to call every few
    /// seconds. An error is returned once for each change.
    pub fn reload_changed_certificates(&self) -> Vec<CertificateError> {
        self.certificates.reload_changed()
    }

    /// Stops all threads and closes all sockets. Queries that the kernel has delivered are answered, for a second at
    /// most, connections that it has accepted are served, and transfers have a few seconds to finish.
    pub fn stop(self) {
        self.stop_within(GRACE);
    }

    /// Like [`Server::stop`], but gives open connections `grace` to finish their requests.
    pub fn stop_within(mut self, grace: Duration) {
        self.phase.drain();
        self.end_threads(grace);
    }

    /// Stops all threads without emptying the sockets, which a successor now reads.
    pub fn retire(mut self) {
        self.phase.retire();
        self.end_threads(GRACE);
    }

    /// All sockets that a successor can take over.
    pub(crate) fn offer(&self) -> Weak<Offer> {
        Arc::downgrade(&self.offer)
    }

    pub(crate) fn phase(&self) -> Arc<Phase> {
        Arc::clone(&self.phase)
    }

    fn spawn_udp(&mut self, socket: UdpSocket, handler: impl Handler) -> Result<(), BindError> {
        if handler.accepts_updates() && self.updates.is_none() {
            let cells = self.counters.add_thread(Transport::Udp);
            self.updates = Some(UdpUpdates::start(cells).map_err(BindError::Thread)?);
        }
        let cells = self.counters.add_thread(Transport::Udp);
        let (limiter, phase) = (Arc::clone(&self.vitals.limiter), Arc::clone(&self.phase));
        let worker = Worker { handler, cells, limiter, phase, updates: self.updates.clone() };
        self.spawn("udp", move || udp::serve(&socket, worker))
    }

    fn spawn_streams<H: Handler>(
        &mut self,
        listeners: Vec<StreamListener<H>>,
        stop: watch::Receiver<Option<Duration>>,
    ) -> Result<(), BindError> {
        let runtime = runtime::Builder::new_current_thread().enable_all().build().map_err(BindError::Thread)?;
        let phase = Arc::clone(&self.phase);
        self.spawn("streams", move || runtime.block_on(streams::serve(listeners, stop, &phase)))
    }

    /// `kind` is one of [`QUERY_THREAD_PREFIXES`].
    fn spawn(&mut self, kind: &str, run: impl FnOnce() + Send + 'static) -> Result<(), BindError> {
        let mut name = String::from(kind);
        let _ = write!(name, "-{}", self.threads.len());
        let guard = ThreadGuard { phase: Arc::clone(&self.phase), lost: Arc::clone(&self.vitals.lost) };
        let run = move || {
            let _guard = guard;
            run();
        };
        self.threads.push(thread::Builder::new().name(name).spawn(run).map_err(BindError::Thread)?);
        Ok(())
    }

    fn end_threads(&mut self, grace: Duration) {
        drop(self.notifier.take());
        // Drop the duplicate descriptors, so that each listener closes when its last thread has drained it.
        self.offer = Arc::default();
        // A grace period that was already set stays.
        self.stop_streams.send_if_modified(|stop| stop.is_none() && stop.replace(grace).is_none());
        for thread in self.threads.drain(..) {
            // The thread has already reported its panic.
            let _ = thread.join();
        }
        self.counters.taps().close();
    }
}

impl Vitals {
    /// Counts of rate limiting. Dropped answers count as no answer ([`TransportTotals::dropped`]); those sent without
    /// records (slipped) count as truncated.
    ///
    /// [`TransportTotals::dropped`]: crate::TransportTotals::dropped
    pub fn rate_limited(&self) -> RateLimitTotals {
        self.limiter.totals()
    }

    /// Number of threads that exited unexpectedly; above 0, some queries may get no answer.
    pub fn lost_threads(&self) -> usize {
        self.lost.load(Ordering::Relaxed)
    }

    /// Signed requests that were refused.
    pub fn tsig_failures(&self) -> &TsigFailures {
        &self.tsig_failures
    }

    /// Counts of the notifications sent to secondaries.
    pub fn notifications(&self) -> &Notifications {
        &self.notifications
    }
}

impl Ports {
    /// Starts to answer from the snapshot in `store` under `policy`. `inherited` must be what the ports were opened
    /// with.
    pub fn start(
        self,
        store: &Arc<SnapshotStore>,
        policy: &PolicyStore,
        inherited: &mut Inherited,
    ) -> Result<Server, BindError> {
        let (vitals, counters) = (Vitals::default(), Counters::default());
        let mut server = self.start_with(vitals.clone(), counters.clone(), inherited, |listener| SnapshotHandler {
            store: Arc::clone(store),
            snapshots: store.reader(),
            policy: Cache::new(policy.shared()),
            responder: Responder::new(listener.options.clone())
                .with_counters(&counters)
                .with_limiter(&vitals.limiter, policy.shared())
                .with_transfers(Arc::clone(store.transfers()))
                .with_updates(store.updates().cloned())
                .with_tsig_failures(Arc::clone(&vitals.tsig_failures)),
            rate_limit: listener.options.rate_limit,
        })?;
        let counts = Arc::clone(&vitals.notifications);
        server.notifier = Some(Notifier::start(store, policy, counts).map_err(BindError::Thread)?);
        Ok(server)
    }

    fn start_with<H: Handler>(
        self,
        vitals: Vitals,
        counters: Counters,
        inherited: &mut Inherited,
        handler: impl Fn(&Listener) -> H,
    ) -> Result<Server, BindError> {
        let Self { mut opened, workers, certificates, offer } = self;
        let (stop_streams, stopped) = watch::channel(None);
        let mut server = Server {
            addresses: opened.iter().map(|port| port.sockets.address).collect(),
            counters,
            vitals,
            notifier: None,
            updates: None,
            certificates,
            phase: Arc::default(),
            stop_streams,
            threads: Vec::new(),
            offer: Arc::new(offer),
        };
        inherited.share_with(&server.phase);
        for port in &mut opened {
            for socket in port.sockets.udp.drain(..) {
                server.spawn_udp(socket, handler(&port.listener))?;
            }
        }
        for _ in 0..workers {
            let mut on_thread = Vec::new();
            for Port { listener, setup, sockets } in &mut opened {
                let cells = server.counters.add_thread(setup.transport());
                let socket = sockets.for_one_thread().map_err(BindError::Thread)?;
                on_thread.push(StreamListener { socket, setup: setup.clone(), handler: handler(listener), cells });
            }
            server.spawn_streams(on_thread, stopped.clone())?;
        }
        Ok(server)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if self.phase.is_serving() {
            self.phase.drain();
        }
        self.end_threads(Duration::ZERO);
    }
}

/// Reports a thread that ends while it should be serving, by a panic or otherwise.
struct ThreadGuard {
    phase: Arc<Phase>,
    lost: Arc<AtomicUsize>,
}

impl Drop for ThreadGuard {
    fn drop(&mut self) {
        if self.phase.is_serving() {
            self.lost.fetch_add(1, Ordering::Relaxed);
            let name = thread::current().name().unwrap_or_default().to_owned();
            tracing::error!(thread = name, panicking = thread::panicking(), "a server thread ended unexpectedly");
        }
    }
}

/// Answers from the current snapshot.
struct SnapshotHandler {
    store: Arc<SnapshotStore>,
    snapshots: SnapshotReader,
    policy: Cache<Arc<ArcSwap<Policy>>, Arc<Policy>>,
    responder: Responder,
    /// False if this listener is not rate limited.
    rate_limit: bool,
}

impl Handler for SnapshotHandler {
    #[inline]
    fn handle(&mut self, request: &[u8], client: &Client) -> Answer<'_> {
        // Stream tasks can be suspended for a long time, so they must not cache a snapshot.
        let loaded;
        let snapshot = if client.transport == Transport::Udp {
            self.snapshots.load()
        } else {
            loaded = self.store.load();
            &loaded
        };
        self.responder.respond(snapshot, self.policy.load(), request, client)
    }

    fn prefetch<'r>(&mut self, requests: impl Iterator<Item = &'r [u8]>) {
        self.responder.prefetch(self.snapshots.load(), requests);
    }

    fn set_transfer_path(&mut self, path: TransferPath) {
        self.responder.set_transfer_path(path);
    }

    fn accepts_updates(&self) -> bool {
        self.store.updates().is_some()
    }

    fn take_update(&mut self) -> Option<Box<PendingUpdate>> {
        self.responder.take_update()
    }

    fn on_idle(&mut self) {
        self.snapshots.release();
    }

    #[inline]
    fn rate_limit(&mut self) -> Option<RateLimit> {
        if self.rate_limit { self.policy.load().rate_limit } else { None }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::{self, Read as _, Write as _},
        net::{Ipv4Addr, TcpStream},
        sync::{Mutex, mpsc},
    };

    use super::*;
    use crate::respond::Reply;

    /// Echoes the request. `boom` panics; `wait` blocks until the test drops the sender of the `blocker` channel.
    struct FaultyHandler {
        answer: Vec<u8>,
        blocker: Arc<Mutex<mpsc::Receiver<()>>>,
    }

    impl Handler for FaultyHandler {
        fn handle(&mut self, request: &[u8], _: &Client) -> Answer<'_> {
            if request == b"boom" {
                // Unwinds without printing a panic message.
                std::panic::resume_unwind(Box::new("deliberate panic"));
            }
            if request == b"wait" {
                let _ = self.blocker.lock().expect("one at a time").recv();
            }
            self.answer = request.to_vec();
            Answer::Message(Reply::new(&self.answer, 0))
        }
    }

    /// A server with one worker, the sender whose drop unblocks its handler, and a client with a time limit.
    fn faulty_server() -> (Server, mpsc::Sender<()>, UdpSocket) {
        let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let ports = Ports::open(&[Listener::plain(any)], 1, &mut Inherited::default()).expect("a free port");
        let (unblock, server) = start_faulty(ports);
        let socket = UdpSocket::bind(any).expect("a socket");
        socket.connect(server.addresses()[0]).expect("connected");
        socket.set_read_timeout(Some(Duration::from_secs(20))).expect("a timeout");
        (server, unblock, socket)
    }

    fn start_faulty(ports: Ports) -> (mpsc::Sender<()>, Server) {
        let (unblock, blocker) = mpsc::channel();
        let blocker = Arc::new(Mutex::new(blocker));
        let handler = |_: &Listener| FaultyHandler { answer: Vec::new(), blocker: Arc::clone(&blocker) };
        let server = ports.start_with(Vitals::default(), Counters::default(), &mut Inherited::default(), handler);
        (unblock, server.expect("threads"))
    }

    fn receive(socket: &UdpSocket) -> io::Result<Vec<u8>> {
        let mut reply = [0; 64];
        socket.recv(&mut reply).map(|length| reply[..length].to_vec())
    }

    #[test]
    fn a_panic_under_load_loses_no_other_datagram() {
        let (server, _blocker, socket) = faulty_server();
        let good = (0..2_000_u32).filter(|number| number % 10 != 0);
        for number in 0..2_000_u32 {
            let request = if number % 10 == 0 { b"boom".to_vec() } else { format!("query {number}").into_bytes() };
            socket.send(&request).expect("sent");
            // Sent in portions that fit into a receive buffer of the kernel's default size.
            if number % 100 == 99 {
                for number in good.clone().filter(|other| other / 100 == number / 100) {
                    assert_eq!(receive(&socket).expect("an answer"), format!("query {number}").into_bytes());
                }
            }
        }
        let counters = server.counters().clone();
        assert_eq!(server.vitals().lost_threads(), 0);
        server.stop();
        assert_eq!((counters.sum().udp.queries, counters.sum().udp.panics), (2_000, 200));
    }

    #[test]
    fn queued_datagrams_are_answered_before_a_stop() {
        let (server, blocker, socket) = faulty_server();
        socket.send(b"wait").expect("sent");
        for number in 0..100 {
            socket.send(format!("query {number}").as_bytes()).expect("sent");
        }
        let phase = server.phase();
        let stopping = thread::spawn(move || server.stop());
        while phase.is_serving() {
            thread::yield_now();
        }
        drop(blocker);
        assert_eq!(receive(&socket).expect("an answer"), b"wait");
        for number in 0..100 {
            assert_eq!(receive(&socket).expect("an answer"), format!("query {number}").as_bytes());
        }
        stopping.join().expect("stopped");
        // Later queries are refused at once.
        socket.send(b"late").expect("sent");
        assert_eq!(receive(&socket).expect_err("the port is closed").kind(), io::ErrorKind::ConnectionRefused);
    }

    /// Stops the server while connections with queries wait in the accept backlog of a blocked thread.
    fn stop_with_backlog(server: Server, blocker: mpsc::Sender<()>) -> (Vec<TcpStream>, JoinHandle<()>) {
        let connect = |message: &[u8]| {
            let mut stream = TcpStream::connect(server.addresses()[0]).expect("a connection");
            stream.set_read_timeout(Some(Duration::from_secs(20))).expect("a timeout");
            stream.write_all(message).expect("sent");
            stream
        };
        let mut busy = connect(b"\x00\x04held\x00\x04wait");
        let counters = server.counters().clone();
        while counters.sum().tcp.queries < 2 {
            thread::yield_now();
        }
        let waiting = (0..30).map(|_| connect(b"\x00\x04late")).collect();
        // Signal the stop here, as `stop` does, so that it is visible before the thread is unblocked.
        server.phase().drain();
        server.stop_streams.send_replace(Some(GRACE));
        let stopping = thread::spawn(move || server.stop());
        drop(blocker);
        busy.read_exact(&mut [0; 12]).expect("both answers");
        (waiting, stopping)
    }

    #[test]
    fn the_accept_backlog_is_served_before_a_stop() {
        let (server, blocker, _) = faulty_server();
        let address = server.addresses()[0];
        let (waiting, stopping) = stop_with_backlog(server, blocker);
        for mut stream in waiting {
            let mut all = Vec::new();
            stream.read_to_end(&mut all).expect("an answer and an end");
            assert_eq!(all, b"\x00\x04late");
        }
        stopping.join().expect("stopped");
        assert_eq!(
            TcpStream::connect(address).expect_err("the port is closed").kind(),
            io::ErrorKind::ConnectionRefused
        );
    }

    #[test]
    fn connections_that_a_successor_may_accept_are_left_to_it() {
        let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let ports = Ports::open(&[Listener::plain(any)], 1, &mut Inherited::default()).expect("a free port");
        let successor = ports.opened[0].sockets.tcp.as_ref().expect("a listener").try_clone().expect("a descriptor");
        let (blocker, server) = start_faulty(ports);
        server.phase().share();
        let (waiting, stopping) = stop_with_backlog(server, blocker);
        stopping.join().expect("stopped");
        for _ in waiting {
            successor.accept().expect("a connection that nobody has accepted");
        }
    }

    #[test]
    fn a_thread_that_ends_by_itself_is_reported() {
        let (mut server, _blocker, _) = faulty_server();
        server.spawn("udp", || ()).expect("a thread");
        server.threads.pop().expect("that thread").join().expect("ended");
        assert_eq!(server.vitals().lost_threads(), 1);
        let vitals = server.vitals().clone();
        server.stop();
        assert_eq!(vitals.lost_threads(), 1, "a regular stop loses no thread");
    }

    #[test]
    fn a_panic_loses_only_the_query_that_caused_it() {
        let (server, _blocker, socket) = faulty_server();
        let address = server.addresses()[0];
        for request in ["boom", "boom", "good"] {
            socket.send(request.as_bytes()).expect("sent");
        }
        assert_eq!(receive(&socket).expect("an answer"), b"good");

        let exchange = |request: &[u8]| {
            let mut stream = TcpStream::connect(address).expect("a connection");
            stream.write_all(request).expect("sent");
            stream.shutdown(std::net::Shutdown::Write).expect("closed");
            let mut all = Vec::new();
            // A connection reset counts as a close.
            let _ = stream.read_to_end(&mut all);
            all
        };
        assert_eq!(exchange(b"\x00\x04boom"), b"");
        assert_eq!(exchange(b"\x00\x04good"), b"\x00\x04good");

        let counters = server.counters().clone();
        server.stop();
        assert_eq!((counters.sum().udp.panics, counters.sum().tcp.panics), (2, 1));
    }
}
