//! Answers and counts the DNS messages of TCP, TLS, HTTPS and QUIC connections.
//!
//! Each transport extracts messages in its own way, and passes them to a `Dispatcher`. All connections of one listener
//! on one thread share that dispatcher and its buffers.

use std::{
    cell::RefCell,
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use crate::{
    client::{Client, TransferPath},
    counters::Cells,
    policy::ListenerOptions,
    respond::Answer,
    transfer::Transfer,
    udp::Handler,
    update::PendingUpdate,
};

/// Passes requests to the handler of one listener on one thread. Connections share its buffers and never hold them
/// across an await, so an idle connection needs no buffer.
pub(crate) struct Dispatcher<H> {
    handler: RefCell<H>,
    pub(crate) cells: Arc<Cells>,
    pub(crate) options: ListenerOptions,
    /// The read buffer.
    pub(crate) input: RefCell<Box<[u8]>>,
    /// Answers that are buffered into one write.
    pub(crate) output: RefCell<Vec<u8>>,
}

/// The result of handling a message.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// The answer was appended to the output.
    Answered,
    /// The answer has many messages.
    Transfer(Box<dyn Messages>),
    /// The answer comes later.
    Update(Box<PendingUpdate>),
    /// No answer, deliberately.
    Silence,
    /// Answering panicked, and there is no answer.
    Panicked,
}

/// An answer of several messages, which are generated on demand.
pub(crate) trait Messages: fmt::Debug {
    /// Replaces `message` by the next message, without a length prefix; false after the last.
    fn next_message(&mut self, message: &mut Vec<u8>) -> bool;
}

impl Messages for Transfer {
    fn next_message(&mut self, message: &mut Vec<u8>) -> bool {
        Transfer::next_message(self, message)
    }
}

impl<H: Handler> Dispatcher<H> {
    /// `input` is how many octets are read at a time.
    pub(crate) fn new(handler: H, cells: Arc<Cells>, options: ListenerOptions, input: usize) -> Self {
        let input = RefCell::new(vec![0; input].into_boxed_slice());
        Self { handler: RefCell::new(handler), cells, options, input, output: RefCell::default() }
    }

    /// Appends the answer to one message, with its length in front (RFC 1035 section 4.2.2), to `output`. All messages
    /// of streams are counted here, and nowhere else.
    #[inline]
    pub(crate) fn answer(&self, client: &Client, message: &[u8], path: TransferPath, output: &mut Vec<u8>) -> Outcome {
        let received = self.cells.received();
        let start = output.len();
        let handled = catch_unwind(AssertUnwindSafe(|| {
            let mut handler = self.handler.borrow_mut();
            handler.set_transfer_path(path);
            let answer = handler.handle(message, client);
            if matches!(answer, Answer::Silence) {
                let Some(update) = handler.take_update() else {
                    self.cells.answered(received, client, message, &Answer::Silence);
                    return Outcome::Silence;
                };
                return Outcome::Update(update);
            }
            self.cells.answered(received, client, message, &answer);
            match answer {
                Answer::Message(reply) => frame(reply.octets, output),
                Answer::Transfer(transfer) => Outcome::Transfer(transfer),
                Answer::Silence => Outcome::Silence,
            }
        }));
        handled.unwrap_or_else(|_| {
            output.truncate(start);
            self.report_panic(client);
            Outcome::Panicked
        })
    }

    /// Like [`Dispatcher::answer`], but waits for the answer to an update.
    pub(crate) async fn answer_fully(
        &self,
        client: &Client,
        message: &[u8],
        path: TransferPath,
        output: &mut Vec<u8>,
    ) -> Outcome {
        match self.answer(client, message, path, output) {
            Outcome::Update(mut update) => frame(update.wait(&self.cells).await, output),
            outcome => outcome,
        }
    }

    /// Appends the next message of a transfer with its length in front; false after the last. An error if it cannot be
    /// made.
    pub(crate) fn next_message(
        &self,
        client: &Client,
        transfer: &mut dyn Messages,
        message: &mut Vec<u8>,
        output: &mut Vec<u8>,
    ) -> Result<bool, TransferAborted> {
        let Ok(more) = catch_unwind(AssertUnwindSafe(|| transfer.next_message(message))) else {
            self.report_panic(client);
            return Err(TransferAborted);
        };
        if !more {
            return Ok(false);
        }
        match frame(message, output) {
            Outcome::Answered => Ok(true),
            _ => Err(TransferAborted),
        }
    }

    #[cold]
    fn report_panic(&self, client: &Client) {
        self.cells.count_panic();
        tracing::error!(transport = client.transport.name(), "a query caused a panic and was lost");
    }
}

/// A transfer failed midway. The client must not treat it as complete.
#[derive(Debug)]
pub(crate) struct TransferAborted;

#[inline]
pub(super) fn frame(message: &[u8], output: &mut Vec<u8>) -> Outcome {
    let Ok(length) = u16::try_from(message.len()) else { return Outcome::Silence };
    output.extend_from_slice(&length.to_be_bytes());
    output.extend_from_slice(message);
    Outcome::Answered
}
