//! Checks dynamic updates (RFC 2136) and queues them. They are answered after they have been applied.

use mcdns_dns::{OwnerName, RecordType};

use super::{Answer, Responder, slow_path::Request};
use crate::{
    edns::{self, ReplyOptions},
    rcode::{FORMERR, NOERROR, NOTAUTH, REFUSED, SERVFAIL},
    request::{CLASS_IN, Parts},
    update::{PendingUpdate, UpdateQueue},
};

impl Responder {
    /// Sends signed updates to this queue. [`Responder::respond`] returns [`Answer::Silence`] for them.
    #[must_use]
    pub(crate) fn with_updates(self, updates: Option<UpdateQueue>) -> Self {
        Self { updates, ..self }
    }

    /// Takes the pending update, if the last request was an update.
    pub(crate) fn take_update(&mut self) -> Option<Box<PendingUpdate>> {
        self.pending.take()
    }

    pub(super) fn update(
        &mut self,
        request: &Request<'_>,
        parts: &Parts<'_>,
        mut options: ReplyOptions<'_>,
    ) -> Answer<'_> {
        let (Some(question), Some(queue)) = (parts.question, self.updates.clone()) else { return Answer::Silence };
        let zone = OwnerName::from_wire(self.name.as_wire()).ok().filter(|_| question.class == CLASS_IN);
        let is_served = |apex: &OwnerName| queue.accepts(apex) || request.snapshot.zone(apex).is_some();
        // RFC 2136 section 3.1.
        let (rcode, error) = match (zone.filter(is_served), request.signer) {
            _ if question.record_type != RecordType::SOA => (FORMERR, None),
            (None, _) => (NOTAUTH, Some(edns::NOT_AUTHORITATIVE)),
            (Some(zone), Some(signer)) if queue.accepts(&zone) => {
                match queue.submit(&zone, signer.key().name(), request.octets, request.client) {
                    Some(rcode) => {
                        let Answer::Message(reply) = self.respond_empty(request, parts, NOERROR, &options) else {
                            return Answer::Silence;
                        };
                        let (reply, signer, clock) = (reply.octets.to_vec(), signer.clone(), self.clock.clone());
                        self.pending = Some(Box::new(PendingUpdate { reply, signer, clock, rcode }));
                        return Answer::Silence;
                    }
                    None => (SERVFAIL, Some(edns::NOT_READY)),
                }
            }
            _ => (REFUSED, Some(edns::PROHIBITED)),
        };
        options.error = error;
        self.respond_empty(request, parts, rcode, &options)
    }
}
