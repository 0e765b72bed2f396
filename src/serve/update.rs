//! Queues dynamic updates (RFC 2136) from the listeners, and returns their response codes to the clients.
//!
//! The listener has verified the signature, and signs the answer. No thread that answers queries waits for an update.

use std::{
    collections::BTreeMap,
    pin::Pin,
    sync::{Arc, mpsc as blocking},
    task::{Context, Poll},
    thread,
    time::Instant,
};

use mcdns_dns::{OwnerName, RecordType};
use tokio::sync::{mpsc, oneshot};

use crate::{
    client::Client,
    clock::Clock,
    counters::Cells,
    rcode::SERVFAIL,
    respond::{Answer, Reply},
    tsig::Signer,
};

/// Updates of one zone that may wait. Further ones get SERVFAIL.
const QUEUE_CAPACITY: usize = 256;

/// A correctly signed update.
#[derive(Debug)]
pub struct UpdateRequest {
    /// The whole message.
    pub message: Vec<u8>,
    /// The name of the key that signed it.
    pub key: OwnerName,
    /// The sender.
    pub client: Client,
    /// When it arrived.
    pub received: Instant,
    /// The channel for the update's RCODE, from 0 to 15. If it is dropped, the client gets SERVFAIL.
    pub respond: oneshot::Sender<u8>,
}

/// The zones that accept updates, each with its queue.
#[derive(Debug, Clone, Default)]
pub struct UpdateQueue {
    zones: Arc<BTreeMap<OwnerName, mpsc::Sender<UpdateRequest>>>,
}

/// An update whose response code is not known yet.
#[derive(Debug)]
pub(crate) struct PendingUpdate {
    /// The answer, without RCODE and signature.
    pub(crate) reply: Vec<u8>,
    pub(crate) signer: Signer,
    pub(crate) clock: Clock,
    pub(crate) rcode: oneshot::Receiver<u8>,
}

/// Sends an answer over UDP; false if that fails.
pub(crate) type SendAnswer = Box<dyn FnOnce(&[u8]) -> bool + Send>;

/// The thread that answers updates over UDP. It exits when the last clone of this handle is dropped.
#[derive(Debug, Clone)]
pub(crate) struct UdpUpdates(blocking::Sender<(Box<PendingUpdate>, SendAnswer)>);

impl UpdateQueue {
    /// Accepts updates for a zone, and returns the receiver of its queue.
    pub fn add_zone(&mut self, apex: OwnerName) -> mpsc::Receiver<UpdateRequest> {
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        Arc::make_mut(&mut self.zones).insert(apex, sender);
        receiver
    }

    pub(crate) fn accepts(&self, apex: &OwnerName) -> bool {
        self.zones.contains_key(apex)
    }

    /// Returns `None` if too many updates wait.
    pub(crate) fn submit(
        &self,
        apex: &OwnerName,
        key: &OwnerName,
        message: &[u8],
        client: &Client,
    ) -> Option<oneshot::Receiver<u8>> {
        let (respond, rcode) = oneshot::channel();
        let (message, key, received) = (message.to_vec(), key.clone(), Instant::now());
        let request = UpdateRequest { message, key, client: *client, received, respond };
        self.zones.get(apex)?.try_send(request).ok().map(|()| rcode)
    }
}

impl PendingUpdate {
    /// Returns the signed answer once there is one, and counts it. Do not poll it after that.
    pub(crate) fn poll_answer(&mut self, context: &mut Context<'_>, cells: &Cells) -> Poll<&[u8]> {
        Pin::new(&mut self.rcode).poll(context).map(|rcode| self.answer(rcode.ok(), cells))
    }

    /// Like [`PendingUpdate::poll_answer`], but waits.
    pub(crate) async fn wait(&mut self, cells: &Cells) -> &[u8] {
        let rcode = (&mut self.rcode).await;
        self.answer(rcode.ok(), cells)
    }

    fn answer(&mut self, rcode: Option<u8>, cells: &Cells) -> &[u8] {
        let rcode = rcode.map_or(SERVFAIL, u16::from) & 0x0f;
        self.reply[3] |= rcode.to_be_bytes()[1];
        self.signer.sign(&mut self.reply, self.clock.now());
        let reply = Reply { record_type: RecordType::SOA, trusted: true, ..Reply::new(&self.reply, rcode) };
        cells.count_answer(&Answer::Message(reply));
        &self.reply
    }
}

impl UdpUpdates {
    pub(crate) fn start(cells: Arc<Cells>) -> std::io::Result<Self> {
        let (sender, updates) = blocking::channel::<(Box<PendingUpdate>, SendAnswer)>();
        let runtime = tokio::runtime::Builder::new_current_thread().build()?;
        thread::Builder::new().name("updates".to_owned()).spawn(move || {
            for (mut update, send) in updates {
                if !send(runtime.block_on(update.wait(&cells))) {
                    cells.count_unsent();
                }
            }
        })?;
        Ok(Self(sender))
    }

    pub(crate) fn answer_later(&self, update: Box<PendingUpdate>, send: SendAnswer) {
        // The thread outlives all senders.
        let _ = self.0.send((update, send));
    }
}
