//! One UDP socket, served by one thread.
//!
//! ```text
//!   serving ──drain──► draining: answer what the kernel has delivered, accept no more ──► end
//!      └─────retire──► end at once: another process reads the same socket
//! ```
//!
//! Datagrams are received and answered one by one: batches (recvmmsg) were measured, and gain nothing when answers are
//! this cheap. The thread wakes up a few times a second to see whether it has to stop. A socket that is bound to a
//! wildcard answers from the address that was asked ([`crate::packet_info`]); all others have only one.

use std::{
    net::{SocketAddr, UdpSocket},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
    time::{Duration, Instant},
};

use rustix::{
    io::Errno,
    net::{RecvFlags, SendFlags, recvfrom, sendto},
};

use crate::{
    client::{Client, Transport},
    counters::{Cells, Received},
    packet_info::Wildcard,
    rate_limit::{RateLimit, RateLimiter, Slipped, Verdict},
    respond::Answer,
    sockets,
    update::{PendingUpdate, SendAnswer, UdpUpdates},
};

/// How long a thread waits for a datagram before it checks whether it has to stop.
pub(crate) const WAIT: Duration = Duration::from_millis(200);
/// How long a stopping thread continues with what the kernel has delivered: a full receive buffer of 4 MiB holds some
/// 5,000 queries, which take less than a tenth of this.
const DRAIN: Duration = Duration::from_secs(1);
/// Pause after a socket error that does not concern a single datagram.
const PAUSE: Duration = Duration::from_millis(10);
/// Longest request that is read in full; queries are far shorter.
const LONGEST: usize = 4096;

/// Answers requests.
pub(crate) trait Handler: Send + 'static {
    /// The answer to a request.
    fn handle(&mut self, request: &[u8], client: &Client) -> Answer<'_>;

    /// Sets whether zone transfers are allowed over the connection that the next requests come from; they are by
    /// default.
    fn permit_transfers(&mut self, _permitted: bool) {}

    /// True if a request can be an update.
    fn accepts_updates(&self) -> bool {
        false
    }

    /// After silence: the update that the request was, which is answered later.
    fn take_update(&mut self) -> Option<Box<PendingUpdate>> {
        None
    }

    /// Called when nothing has come for a while: releases what is kept only for the next request.
    fn rest(&mut self) {}

    /// The rate limit of answers over UDP, if there is one.
    #[inline]
    fn rate_limit(&mut self) -> Option<RateLimit> {
        None
    }
}

/// Tells the threads of a server what to do; all of them notice a change within [`WAIT`].
#[derive(Debug, Default)]
pub(crate) struct Phase {
    now: AtomicU8,
    /// Another process also has the sockets.
    shared: AtomicBool,
}

const SERVING: u8 = 0;
const DRAINING: u8 = 1;
const RETIRED: u8 = 2;

impl Phase {
    /// Answer what the kernel has delivered, then end.
    pub(crate) fn drain(&self) {
        self.now.store(DRAINING, Ordering::Relaxed);
    }

    /// End at once, because another process reads the sockets.
    pub(crate) fn retire(&self) {
        self.now.store(RETIRED, Ordering::Relaxed);
    }

    /// From now on another process may read the sockets too, so they must stay as they are.
    pub(crate) fn share(&self) {
        self.shared.store(true, Ordering::Relaxed);
    }

    /// The other process no longer uses them.
    pub(crate) fn own(&self) {
        self.shared.store(false, Ordering::Relaxed);
    }

    /// True if another process continues with the sockets, or may do so.
    pub(crate) fn leaves_sockets(&self) -> bool {
        self.get() == RETIRED || self.shared.load(Ordering::Relaxed)
    }

    /// False once the threads were told to end.
    pub(crate) fn is_serving(&self) -> bool {
        self.get() == SERVING
    }

    #[inline]
    fn get(&self) -> u8 {
        self.now.load(Ordering::Relaxed)
    }
}

/// What the thread of a socket works with.
#[derive(Debug)]
pub(crate) struct Worker<H> {
    pub(crate) handler: H,
    pub(crate) cells: Arc<Cells>,
    pub(crate) limiter: Arc<RateLimiter>,
    pub(crate) phase: Arc<Phase>,
    pub(crate) updates: Option<UdpUpdates>,
}

/// How datagrams are received and sent.
pub(crate) trait Exchange {
    /// Where an answer has to go.
    type Route;

    /// The socket.
    fn socket(&self) -> &UdpSocket;

    /// Receives a datagram: its length, its source and the way back. `None` if its source is not an internet address,
    /// which never happens on these sockets.
    fn receive(&mut self, request: &mut [u8], wait: bool) -> Result<Option<(usize, SocketAddr, Self::Route)>, Errno>;

    /// Sends an answer.
    fn send(&mut self, answer: &[u8], route: &Self::Route) -> Result<(), Errno>;

    /// Returns a function that sends an answer from another thread.
    fn send_later(&self, route: Self::Route) -> SendAnswer;
}

/// A socket that is bound to one address.
struct Plain<'s>(&'s UdpSocket);

/// Answers what comes in until the phase changes. A panic costs the request that caused it.
pub(crate) fn serve<H: Handler>(socket: &UdpSocket, mut worker: Worker<H>) {
    match Wildcard::new(socket) {
        Some(mut exchange) => worker.run(&mut exchange),
        None => worker.run(&mut Plain(socket)),
    }
}

impl<H: Handler> Worker<H> {
    fn run(&mut self, exchange: &mut impl Exchange) {
        let mut request = [0; LONGEST];
        let mut deadline = None;
        loop {
            let wait = match self.phase.get() {
                SERVING => true,
                DRAINING => {
                    let deadline = *deadline.get_or_insert_with(|| {
                        if !self.phase.shared.load(Ordering::Relaxed) {
                            sockets::let_no_more_in(exchange.socket());
                        }
                        Instant::now() + DRAIN
                    });
                    if Instant::now() >= deadline {
                        return;
                    }
                    false
                }
                _ => return,
            };
            match catch_unwind(AssertUnwindSafe(|| self.answer_all(exchange, &mut request, wait))) {
                Ok(End::Empty) => return,
                Ok(End::Phase) => {}
                Err(_) => {
                    self.cells.count_panic();
                    tracing::error!(transport = "udp", "a query caused a panic and was lost");
                }
            }
        }
    }

    /// Answers until the phase changes or, with `wait` false, until the socket is empty.
    fn answer_all(&mut self, exchange: &mut impl Exchange, request: &mut [u8; LONGEST], wait: bool) -> End {
        let phase = if wait { SERVING } else { DRAINING };
        while self.phase.get() == phase {
            let (length, address, route) = match exchange.receive(request, wait) {
                Ok(Some(received)) => received,
                Err(Errno::AGAIN) if !wait => return End::Empty,
                Err(Errno::AGAIN) => {
                    self.handler.rest();
                    continue;
                }
                Ok(None) | Err(Errno::INTR) => continue,
                Err(error) => {
                    tracing::warn!(%error, "cannot receive from a UDP socket");
                    std::thread::sleep(PAUSE);
                    continue;
                }
            };
            let received = self.cells.received();
            let client = Client { address, transport: Transport::Udp };
            let limit = self.handler.rate_limit();
            let answer = self.handler.handle(&request[..length], &client);
            if let (Some(limit), Answer::Message(reply)) = (limit, &answer) {
                match self.limiter.judge(limit, address.ip(), reply) {
                    Verdict::Send => {}
                    Verdict::Drop => {
                        self.cells.limited(received, &client, &request[..length], &Answer::Silence);
                        continue;
                    }
                    Verdict::Slip => {
                        let slipped = Slipped::new(&request[..length], reply.octets);
                        let sent = crate::Reply { octets: slipped.octets(), truncated: true, ..*reply };
                        self.cells.limited(received, &client, &request[..length], &Answer::Message(sent));
                        if exchange.send(slipped.octets(), &route).is_err() {
                            self.cells.count_unsent();
                        }
                        continue;
                    }
                }
            }
            if matches!(answer, Answer::Silence) {
                self.pass_over(exchange, route, received, &client, &request[..length]);
                continue;
            }
            self.cells.answered(received, &client, &request[..length], &answer);
            match answer {
                Answer::Message(reply) => {
                    if exchange.send(reply.octets, &route).is_err() {
                        self.cells.count_unsent();
                    }
                }
                Answer::Silence => {}
                // Never happens over UDP. A branch of its own, so that other answers need no destructor.
                Answer::Transfer(transfer) => drop(transfer),
            }
        }
        End::Phase
    }

    /// Handles a request that has no answer now.
    #[cold]
    #[inline(never)]
    fn pass_over<E: Exchange>(
        &mut self,
        exchange: &E,
        route: E::Route,
        received: Received,
        client: &Client,
        request: &[u8],
    ) {
        match (self.handler.take_update(), &self.updates) {
            (Some(update), Some(updates)) => updates.answer_later(update, exchange.send_later(route)),
            _ => self.cells.answered(received, client, request, &Answer::Silence),
        }
    }
}

/// Why a thread stopped answering.
enum End {
    /// The phase has changed.
    Phase,
    /// The socket is empty.
    Empty,
}

impl Exchange for Plain<'_> {
    type Route = SocketAddr;

    fn socket(&self) -> &UdpSocket {
        self.0
    }

    #[inline]
    fn receive(&mut self, request: &mut [u8], wait: bool) -> Result<Option<(usize, SocketAddr, SocketAddr)>, Errno> {
        let flags = if wait { RecvFlags::empty() } else { RecvFlags::DONTWAIT };
        let (length, _, from) = recvfrom(self.0, request, flags)?;
        let from = from.and_then(|from| SocketAddr::try_from(from).ok());
        Ok(from.map(|from| (length, from, from)))
    }

    #[inline]
    fn send(&mut self, answer: &[u8], to: &SocketAddr) -> Result<(), Errno> {
        sendto(self.0, answer, SendFlags::empty(), to).map(|_| ())
    }

    fn send_later(&self, to: SocketAddr) -> SendAnswer {
        let socket = self.0.try_clone();
        Box::new(move |answer| socket.is_ok_and(|socket| socket.send_to(answer, to).is_ok()))
    }
}
