//! Serves length-prefixed messages over TCP and TLS (RFC 1035 section 4.2.2, RFC 7766).
//!
//! ```text
//!   stream ──► shared buffer ──► full messages ───► answers ──► shared buffer ──► stream
//!                   │                    │                           │
//!                   └─► `input`:         └─► `transfers`: one        └─► `output`: answers that the client
//!                       an incomplete        message at a time,          has not read; reading pauses
//!                       message              when all else is sent       until they are sent
//! ```
//!
//! All messages that came in are answered before anything is written, in order and in one write. Queries that arrive
//! while a transfer is running are answered between its messages (RFC 7766 sections 6.2.1.1 and 7). An update is
//! answered before the next message is looked at, so that message sees its effect. A connection with nothing in
//! progress keeps no buffer.
//!
//! Limits: a connection may be inactive for `idle`, and receiving a message or sending an answer may take as long; only
//! complete messages count as activity. After `lifetime`, a connection only finishes the requests in progress. It
//! buffers at most [`WRITE_BATCH`] octets plus one answer of output, and one read plus one message of input; both count
//! against the [memory budget](super::memory).

use std::{
    collections::VecDeque,
    io,
    pin::{Pin, pin},
    rc::Rc,
    task::{Context, Poll, ready},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    task::yield_now,
    time::{Instant, Sleep, sleep_until},
};

use super::{
    dispatcher::{Dispatcher, Messages, Outcome, frame},
    memory::{ConnectionBudget, OverBudget, Reservation},
    slots::{CloseReason, Slot},
};
use crate::{
    client::{Client, TransferPath},
    udp::Handler,
    update::PendingUpdate,
};

/// Octets that are read at a time: some 400 queries, whose answers still fit [`WRITE_BATCH`].
pub(crate) const READ_SIZE: usize = 16 * 1024;
/// Octets of answers that are buffered before they are written.
const WRITE_BATCH: usize = 64 * 1024;
/// Room before the data that is read, for the start of a message that arrived earlier; enough for nearly every query.
pub(crate) const HEADROOM: usize = 512;
/// Transfers that one connection may have in progress; while there are this many, nothing more is read.
const TRANSFERS: usize = 8;
/// Writes and reads of one connection before others get their turn.
const TURNS: u32 = 16;
/// The most reads that a draining connection makes before it closes.
const DRAIN_READS: u32 = 8;

/// Serves one connection until the client closes its side or times out, or the connection is evicted. Errors affect
/// only this connection.
pub(crate) async fn serve<S, H>(
    stream: S,
    client: Client,
    transfer_path: TransferPath,
    dispatcher: &Dispatcher<H>,
    budget: &Rc<ConnectionBudget>,
    slot: &Slot,
) -> io::Result<()>
where
    S: AsyncRead + AsyncWrite + Unpin,
    H: Handler,
{
    FramedConnection::new(stream, client, transfer_path, dispatcher, budget, slot).run().await
}

/// The phase of a connection.
///
/// ```text
///   Open ──► Draining ──► Closing
///     └─────────────────────▲   the client closed its side
/// ```
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Open,
    /// Queries that have arrived are still answered, for at most `reads` reads. At shutdown, so is a message that is
    /// still in transit. `reason` is `None` if the connection's lifetime has expired.
    Draining {
        reads: u32,
        reason: Option<CloseReason>,
    },
    /// Reading has stopped; pending answers are still sent.
    Closing,
}

struct FramedConnection<'a, S, H> {
    stream: S,
    client: Client,
    dispatcher: &'a Dispatcher<H>,
    slot: &'a Slot,
    /// Unanswered input: the start of a message, or more if answers had to wait.
    input: Vec<u8>,
    input_reservation: Reservation,
    output: PendingOutput,
    /// True if the stream may be holding back something that was written.
    unflushed: bool,
    transfer_path: TransferPath,
    transfers: VecDeque<Box<dyn Messages>>,
    update: Option<Box<PendingUpdate>>,
    phase: Phase,
    /// True once a message has been answered.
    has_answered: bool,
    /// The busy state last reported to the connection table, which uses it to choose connections to evict; `None` if
    /// there has been activity since.
    reported_busy: Option<bool>,
    /// When a complete message last arrived, or the client last read something.
    last_activity: Instant,
    end: Instant,
}

impl<'a, S: AsyncRead + AsyncWrite + Unpin, H: Handler> FramedConnection<'a, S, H> {
    fn new(
        stream: S,
        client: Client,
        transfer_path: TransferPath,
        dispatcher: &'a Dispatcher<H>,
        budget: &Rc<ConnectionBudget>,
        slot: &'a Slot,
    ) -> Self {
        let now = Instant::now();
        Self {
            stream,
            client,
            dispatcher,
            slot,
            input: Vec::new(),
            input_reservation: budget.reservation(),
            output: PendingOutput { octets: Vec::new(), taken: 0, reserved: budget.reservation() },
            unflushed: false,
            transfer_path,
            transfers: VecDeque::new(),
            update: None,
            phase: Phase::Open,
            has_answered: false,
            reported_busy: None,
            last_activity: now,
            end: now + dispatcher.options.lifetime,
        }
    }

    async fn run(mut self) -> io::Result<()> {
        let mut timer = pin!(sleep_until(self.deadline()));
        std::future::poll_fn(|context| self.poll(context, timer.as_mut())).await
    }

    fn poll(&mut self, context: &mut Context<'_>, mut timer: Pin<&mut Sleep>) -> Poll<io::Result<()>> {
        if !matches!(self.phase, Phase::Draining { reason: Some(_), .. })
            && let Poll::Ready(reason) = self.slot.poll_close_request(context)
        {
            if reason == CloseReason::Evicted && (self.is_busy() || self.phase == Phase::Closing) {
                // An evicted connection with work in progress is waiting for a client that does not read, so close it
                // at once.
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            if self.phase == Phase::Open {
                self.phase = Phase::Draining { reads: DRAIN_READS, reason: Some(reason) };
            }
        }
        loop {
            if let Poll::Ready(result) = self.poll_turns(context) {
                return Poll::Ready(result);
            }
            let busy = self.is_busy();
            if self.reported_busy != Some(busy) {
                self.reported_busy = Some(busy);
                self.slot.touch(busy);
            }
            // The timer is reset only when it fires, which avoids a reset per message.
            ready!(timer.as_mut().poll(context));
            self.check_timeouts()?;
            timer.as_mut().reset(self.deadline());
        }
    }

    /// Reads, answers and writes until there is nothing to do, or it is the turn of others.
    fn poll_turns(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        for _ in 0..TURNS {
            ready!(self.poll_send(context))?;
            if self.update.is_some() {
                ready!(self.poll_update(context))?;
                continue;
            }
            let had_backlog = self.answer_buffered(context)?;
            let mut progressed = had_backlog;
            if !progressed && self.may_read() {
                progressed = self.poll_receive(context)?.is_ready();
            }
            if self.output.octets.is_empty() {
                progressed |= self.continue_transfer(context)?;
            }
            // This client has pipelined more queries than one write can answer. Each answer may need an expensive
            // DNSSEC signature, so yield to other connections now.
            if had_backlog {
                break;
            }
            if !progressed {
                if self.phase != Phase::Closing || !self.transfers.is_empty() {
                    return Poll::Pending;
                }
                // The rest of the input is an incomplete message.
                return Pin::new(&mut self.stream).poll_shutdown(context);
            }
        }
        // Unlike a direct wake-up, this lets the runtime poll the other sockets first.
        let _ = pin!(yield_now()).poll(context);
        Poll::Pending
    }

    /// Writes the waiting output. Ready once there is none.
    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.output.octets.is_empty() {
            let taken = ready!(Pin::new(&mut self.stream).poll_write(context, self.output.left()))?;
            self.output.take(taken)?;
            self.unflushed = true;
            self.record_activity();
        }
        if self.unflushed {
            ready!(Pin::new(&mut self.stream).poll_flush(context))?;
            self.unflushed = false;
        }
        Poll::Ready(Ok(()))
    }

    /// Writes the answer to the update in progress. The output must be empty before.
    fn poll_update(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut output = Vec::new();
        if let Some(update) = &mut self.update {
            frame(ready!(update.poll_answer(context, &self.dispatcher.cells)), &mut output);
        }
        self.update = None;
        self.record_activity();
        Poll::Ready(self.write(&output, context))
    }

    fn may_read(&mut self) -> bool {
        if self.transfers.len() >= TRANSFERS || !self.output.octets.is_empty() {
            return false;
        }
        match &mut self.phase {
            Phase::Open => true,
            Phase::Draining { reads: 0, .. } => {
                self.phase = Phase::Closing;
                false
            }
            Phase::Draining { reads, .. } => {
                *reads -= 1;
                true
            }
            Phase::Closing => false,
        }
    }

    /// Reads once and answers the complete messages.
    fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut buffer = self.dispatcher.input.borrow_mut();
        let (front, unfilled) = buffer.split_at_mut(HEADROOM);
        let mut unfilled = ReadBuf::new(unfilled);
        let Poll::Ready(read) = Pin::new(&mut self.stream).poll_read(context, &mut unfilled) else {
            if let Phase::Draining { reason, .. } = self.phase {
                // A query of a new connection may still be on its way when the server stops.
                let expects_query =
                    reason == Some(CloseReason::Shutdown) && (!self.has_answered || !self.input.is_empty());
                if !expects_query {
                    self.phase = Phase::Closing;
                }
            }
            return Poll::Pending;
        };
        read?;
        let length = unfilled.filled().len();
        if length == 0 {
            self.phase = Phase::Closing;
            return Poll::Ready(Ok(()));
        }
        let buffered = self.input.len();
        if buffered > front.len() {
            self.input_reservation.resize_input(buffered + length)?;
            self.input.extend_from_slice(unfilled.filled());
            drop(buffer);
            self.answer_buffered(context)?;
            return Poll::Ready(Ok(()));
        }
        let start = HEADROOM - buffered;
        buffer[start..HEADROOM].copy_from_slice(&self.input);
        let received = &buffer[start..HEADROOM + length];
        let done = self.answer(received, context)?;
        if done == received.len() {
            // Idle connections keep no buffer.
            self.input = Vec::new();
        } else {
            self.input.clear();
            self.input.extend_from_slice(&received[done..]);
        }
        self.input_reservation.resize_input(self.input.len())?;
        Poll::Ready(Ok(()))
    }

    /// Answers the complete messages of the kept input; true if there were any.
    fn answer_buffered(&mut self, context: &mut Context<'_>) -> io::Result<bool> {
        if self.transfers.len() >= TRANSFERS || first_message(&self.input).is_none() {
            return Ok(false);
        }
        let mut input = std::mem::take(&mut self.input);
        let done = self.answer(&input, context)?;
        if done < input.len() {
            input.drain(..done);
            input.shrink_to(HEADROOM.max(input.len()));
            self.input = input;
        }
        self.input_reservation.resize_input(self.input.len())?;
        Ok(true)
    }

    /// Answers the complete messages at the start of `input` and writes the answers; returns how many octets are done.
    fn answer(&mut self, input: &[u8], context: &mut Context<'_>) -> io::Result<usize> {
        let mut output = self.dispatcher.output.borrow_mut();
        output.clear();
        let mut done = 0;
        while let Some(message) = first_message(&input[done..]) {
            if output.len() >= WRITE_BATCH || self.transfers.len() >= TRANSFERS {
                break;
            }
            done += 2 + message.len();
            match self.dispatcher.answer(&self.client, message, self.transfer_path, &mut output) {
                Outcome::Answered => {}
                Outcome::Transfer(transfer) => self.transfers.push_back(transfer),
                Outcome::Update(update) => {
                    self.update = Some(update);
                    break;
                }
                Outcome::Silence | Outcome::Panicked => {
                    // Stop reading from a client that sends something other than queries.
                    self.phase = Phase::Closing;
                    done = input.len();
                    break;
                }
            }
        }
        if done > 0 {
            self.record_activity();
            self.has_answered = true;
        }
        self.write(&output, context)?;
        if output.capacity() > 2 * WRITE_BATCH {
            output.clear();
            output.shrink_to(WRITE_BATCH);
        }
        Ok(done)
    }

    /// Gathers messages of the first transfer and writes them; false if there is no transfer.
    fn continue_transfer(&mut self, context: &mut Context<'_>) -> io::Result<bool> {
        let Some(transfer) = self.transfers.front_mut() else { return Ok(false) };
        let mut output = self.dispatcher.output.borrow_mut();
        output.clear();
        let mut message = Vec::new();
        while output.len() < WRITE_BATCH {
            let next = self.dispatcher.next_message(&self.client, &mut **transfer, &mut message, &mut output);
            match next {
                Ok(true) => {}
                Ok(false) => {
                    self.transfers.pop_front();
                    break;
                }
                // Close the connection, so that the client does not treat the partial transfer as complete.
                Err(_) => return Err(io::ErrorKind::Other.into()),
            }
        }
        self.record_activity();
        self.write(&output, context)?;
        Ok(true)
    }

    /// Writes what the stream accepts at once and keeps the rest. The output must be empty before.
    fn write(&mut self, mut octets: &[u8], context: &mut Context<'_>) -> io::Result<()> {
        while !octets.is_empty() {
            match Pin::new(&mut self.stream).poll_write(context, octets) {
                Poll::Ready(Ok(0)) => return Err(io::ErrorKind::WriteZero.into()),
                Poll::Ready(taken) => {
                    octets = &octets[taken?..];
                    self.unflushed = true;
                }
                Poll::Pending => return self.output.keep(octets),
            }
        }
        Ok(())
    }

    /// Enforces the idle timeout and the maximum lifetime.
    fn check_timeouts(&mut self) -> io::Result<()> {
        let now = Instant::now();
        if now >= self.end && self.phase == Phase::Open {
            self.phase = Phase::Draining { reads: DRAIN_READS, reason: None };
        }
        if now < self.last_activity + self.dispatcher.options.idle {
            return Ok(());
        }
        // A connection that is already closing, or is blocked on its client, gets no more time.
        if self.phase == Phase::Closing || self.is_busy() || self.unflushed {
            return Err(io::ErrorKind::TimedOut.into());
        }
        self.phase = Phase::Closing;
        self.last_activity = now;
        Ok(())
    }

    fn is_busy(&self) -> bool {
        !self.output.octets.is_empty() || !self.transfers.is_empty() || self.update.is_some()
    }

    /// Restarts the idle timeout.
    fn record_activity(&mut self) {
        self.last_activity = Instant::now();
        self.reported_busy = None;
    }

    fn deadline(&self) -> Instant {
        let idle = self.last_activity + self.dispatcher.options.idle;
        if self.phase == Phase::Open { idle.min(self.end) } else { idle }
    }
}

/// Octets that the client has not read yet.
struct PendingOutput {
    octets: Vec<u8>,
    taken: usize,
    reserved: Reservation,
}

impl PendingOutput {
    fn left(&self) -> &[u8] {
        &self.octets[self.taken..]
    }

    fn keep(&mut self, octets: &[u8]) -> io::Result<()> {
        self.reserved.resize_output(self.octets.len() + octets.len())?;
        self.octets.extend_from_slice(octets);
        Ok(())
    }

    fn take(&mut self, taken: usize) -> io::Result<()> {
        if taken == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        self.taken += taken;
        if self.taken == self.octets.len() {
            (self.octets, self.taken) = (Vec::new(), 0);
            self.reserved.resize_output(0)?;
        }
        Ok(())
    }
}

impl From<OverBudget> for io::Error {
    fn from(error: OverBudget) -> Self {
        Self::new(io::ErrorKind::QuotaExceeded, error)
    }
}

/// The message that `input` starts with, if it is complete.
#[inline]
pub(crate) fn first_message(input: &[u8]) -> Option<&[u8]> {
    let length = usize::from(u16::from_be_bytes([*input.first()?, *input.get(1)?]));
    input.get(2..2 + length)
}

#[cfg(test)]
mod tests;
