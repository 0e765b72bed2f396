//! Information about the server itself, in class CH (RFC 4892 section 2; `version.bind` is BIND's).
//!
//! Off unless the settings provide an answer. As in NSD, only TXT and ANY are answered, and all other names are
//! REFUSED.

use mcdns_dns::RecordType;

use super::{Answer, Reply, Responder, slow_path::Request};
use crate::{
    edns::{self, ReplyOptions},
    message::Message,
    rcode::{NOERROR, REFUSED},
    request::Parts,
};

impl Responder {
    /// Answers a question of class CH.
    pub(super) fn chaos(
        &mut self,
        request: &Request<'_>,
        parts: &Parts<'_>,
        mut options: ReplyOptions<'_>,
    ) -> Answer<'_> {
        let policy = request.policy;
        let text = match self.name.as_wire() {
            b"\x07version\x04bind\x00" | b"\x07version\x06server\x00" => policy.version.as_deref(),
            b"\x02id\x06server\x00" | b"\x08hostname\x04bind\x00" => policy.identity.as_deref(),
            _ => None,
        };
        let (Some(text), Some(query_type @ (RecordType::TXT | RecordType::ANY))) =
            (text, parts.question.map(|question| question.record_type))
        else {
            options.error = Some(edns::PROHIBITED);
            return self.respond_empty(request, parts, REFUSED, &options);
        };
        let limit = self.limit_of(request, parts);
        let needed = options.needed();
        let question = parts.question.as_ref();
        let mut message = Message::start_with(&mut self.out, request.octets, question, limit, parts.edns, needed);
        message.authoritative = true;
        message.truncated = !message.put_chaos_text(text);
        let truncated = message.truncated;
        let length = message.finish_with(request.octets, NOERROR, self.options.udp_payload, limit, &options);
        let octets = &self.out[..length];
        let trusted = request.is_trusted(&options);
        Answer::Message(Reply { truncated, trusted, record_type: query_type, ..Reply::new(octets, NOERROR) })
    }
}
