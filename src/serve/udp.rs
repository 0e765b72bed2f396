//! The loop of a UDP worker thread, which serves one socket.
//!
//! ```text
//!   serving ──drain──► draining: answer the queued datagrams, accept no more ──► end
//!      └─────retire──► end at once: another process reads the same socket
//! ```
//!
//! The thread receives the queued datagrams, answers them and sends the answers together; it never waits to fill a
//! batch. This saves system calls, which are expensive with page-table isolation. It wakes up a few times a second to
//! see whether it has to stop.

mod batch;
mod datagram;
#[cfg(linux)]
mod mmsg;

use std::{
    net::{SocketAddr, UdpSocket},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
    time::{Duration, Instant},
};

use nix::{
    errno::Errno,
    sys::socket::{SockaddrIn, SockaddrIn6},
};

use self::{
    batch::{Answers, Requests},
    datagram::{Address, Route},
};
use crate::{
    client::{Client, TransferPath, Transport},
    counters::Cells,
    rate_limit::{RateLimit, RateLimiter, Slipped, Verdict},
    respond::Answer,
    sockets,
    update::{PendingUpdate, UdpUpdates},
};

/// How long a thread waits for a datagram before it checks whether it has to stop.
pub(crate) const WAIT: Duration = Duration::from_millis(200);
/// How long a stopping thread continues with the queued datagrams: a full receive buffer of 4 MiB holds some
/// 5,000 queries, which take less than a tenth of this.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
/// The smallest batch for which prefetching is worth reading each name twice.
const MIN_PREFETCH_BATCH: usize = 4;
/// Pause after a socket error that does not concern a single datagram.
const PAUSE: Duration = Duration::from_millis(10);

/// Answers requests.
pub(crate) trait Handler: Send + 'static {
    /// The answer to a request.
    fn handle(&mut self, request: &[u8], client: &Client) -> Answer<'_>;

    /// Loads the data that these requests will read into the processor's cache.
    fn prefetch<'r>(&mut self, _requests: impl Iterator<Item = &'r [u8]>) {}

    /// Describes the connection that the next requests come from. By default, it does not restrict transfers.
    fn set_transfer_path(&mut self, _path: TransferPath) {}

    /// True if a request can be an update.
    fn accepts_updates(&self) -> bool {
        false
    }

    /// After [`Answer::Silence`]: takes the pending update, if the request was an update.
    fn take_update(&mut self) -> Option<Box<PendingUpdate>> {
        None
    }

    /// Called when no request has arrived for a while, to release cached state.
    fn on_idle(&mut self) {}

    /// The rate limit of answers over UDP, if there is one.
    #[inline]
    fn rate_limit(&mut self) -> Option<RateLimit> {
        None
    }
}

/// The lifecycle state of a server. All its threads notice a change within [`WAIT`].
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
    /// Answer the queued datagrams, then end.
    pub(crate) fn drain(&self) {
        self.now.store(DRAINING, Ordering::Relaxed);
    }

    /// End at once, because another process reads the sockets.
    pub(crate) fn retire(&self) {
        self.now.store(RETIRED, Ordering::Relaxed);
    }

    /// From now on another process may read the sockets too, so a shutdown must not make them refuse datagrams.
    pub(crate) fn share(&self) {
        self.shared.store(true, Ordering::Relaxed);
    }

    /// Marks the sockets as no longer shared with another process.
    pub(crate) fn own(&self) {
        self.shared.store(false, Ordering::Relaxed);
    }

    /// True if another process continues with the sockets, or may do so.
    pub(crate) fn shares_sockets(&self) -> bool {
        self.get() == RETIRED || self.shared.load(Ordering::Relaxed)
    }

    /// False once shutdown has begun.
    pub(crate) fn is_serving(&self) -> bool {
        self.get() == SERVING
    }

    #[inline]
    fn get(&self) -> u8 {
        self.now.load(Ordering::Relaxed)
    }
}

/// The state of one UDP worker thread.
#[derive(Debug)]
pub(crate) struct Worker<H> {
    pub(crate) handler: H,
    pub(crate) cells: Arc<Cells>,
    pub(crate) limiter: Arc<RateLimiter>,
    pub(crate) phase: Arc<Phase>,
    pub(crate) updates: Option<UdpUpdates>,
}

/// Answers requests until the phase changes. A panic loses only the request that caused it.
pub(crate) fn serve<H: Handler>(socket: &UdpSocket, mut worker: Worker<H>) {
    match socket.local_addr() {
        Ok(SocketAddr::V4(_)) => worker.run::<SockaddrIn>(socket),
        Ok(SocketAddr::V6(_)) => worker.run::<SockaddrIn6>(socket),
        Err(error) => tracing::error!(%error, "cannot read the address of a UDP socket"),
    }
}

impl<H: Handler> Worker<H> {
    fn run<A: Address>(&mut self, socket: &UdpSocket) {
        let (mut requests, mut answers) = (Requests::<A>::new(socket), Answers::new(socket));
        let mut deadline = None;
        loop {
            let wait = match self.phase.get() {
                SERVING => true,
                DRAINING if Instant::now() < *deadline.get_or_insert_with(|| self.start_draining(socket)) => false,
                _ => return,
            };
            match requests.receive(wait) {
                Ok(()) => self.answer_batch(&requests, &mut answers),
                Err(Errno::EAGAIN) if !wait => return,
                Err(Errno::EAGAIN) => self.handler.on_idle(),
                Err(Errno::EINTR) => {}
                Err(error) => {
                    tracing::warn!(%error, "cannot receive from a UDP socket");
                    std::thread::sleep(PAUSE);
                }
            }
        }
    }

    /// Returns when to stop at the latest.
    fn start_draining(&self, socket: &UdpSocket) -> Instant {
        if !self.phase.shared.load(Ordering::Relaxed) {
            sockets::refuse_new_datagrams(socket);
        }
        Instant::now() + DRAIN_TIMEOUT
    }

    /// Answers the whole batch even if shutdown begins meanwhile, because these datagrams have already left the socket.
    fn answer_batch<A: Address>(&mut self, requests: &Requests<'_, A>, answers: &mut Answers<'_, A>) {
        if requests.iter().len() >= MIN_PREFETCH_BATCH {
            let _ =
                catch_unwind(AssertUnwindSafe(|| self.handler.prefetch(requests.iter().map(|(request, _)| request))));
        }
        for (request, route) in requests.iter() {
            if catch_unwind(AssertUnwindSafe(|| self.answer(request, route, answers))).is_err() {
                self.cells.count_panic();
                tracing::error!(transport = "udp", "a query caused a panic and was lost");
            }
        }
        for _ in 0..answers.send() {
            self.cells.count_unsent();
        }
    }

    #[inline]
    fn answer<A: Address>(&mut self, request: &[u8], route: &Route<A>, answers: &mut Answers<'_, A>) {
        let received = self.cells.received();
        let client = Client { address: route.to.into(), transport: Transport::Udp };
        let limit = self.handler.rate_limit();
        let answer = self.handler.handle(request, &client);
        // There are no transfers over UDP.
        let Answer::Message(reply) = &answer else {
            return match (self.handler.take_update(), &self.updates) {
                (Some(update), Some(updates)) => updates.answer_later(update, answers.send_later(*route)),
                _ => self.cells.answered(received, &client, request, &Answer::Silence),
            };
        };
        match limit.map_or(Verdict::Send, |limit| self.limiter.decide(limit, client.address.ip(), reply)) {
            Verdict::Send => {
                self.cells.answered(received, &client, request, &answer);
                answers.push(reply.octets, route);
            }
            Verdict::Drop => self.cells.limited(received, &client, request, &Answer::Silence),
            Verdict::Slip => {
                let slipped = Slipped::new(request, reply.octets);
                let sent = crate::Reply { octets: slipped.octets(), truncated: true, ..*reply };
                self.cells.limited(received, &client, request, &Answer::Message(sent));
                answers.push(slipped.octets(), route);
            }
        }
    }
}
