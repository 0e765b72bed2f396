//! The fast path for queries whose only EDNS option is a client subnet (RFC 7871).
//!
//! Resolvers send this option so that the answer can depend on the client's location. It matters for *steered* names,
//! whose answer a traffic policy chooses for each query.

use mcdns_zone::{Chosen, Requester, Zone};

use super::{Answer, Chain, Reply, Request, Responder};
use crate::{
    edns::Subnet,
    message::Message,
    rcode::{NOERROR, REFUSED},
    request::{Edns, HEADER, Question, number},
    wire::{DO, OPT},
};

/// Octets of RDLENGTH.
const LENGTH: usize = 2;
/// Code and length in front of an option's data.
const OPTION_HEAD: usize = 4;
/// The offset of SCOPE PREFIX-LENGTH in the option.
const SCOPE: usize = OPTION_HEAD + 3;

impl Responder {
    /// Answers a request whose question has been read, and is followed by more than an empty OPT record.
    #[inline(never)]
    pub(super) fn respond_with_options(&mut self, request: &Request<'_>, question: Question) -> Answer<'_> {
        let Request { snapshot, octets, client, .. } = *request;
        let Some((edns, subnet)) = read_subnet_only(octets, question.end) else { return self.respond_slow(request) };
        // RDLENGTH and the option, which the answer repeats.
        let (echoed, address) = (&octets[question.end + OPT - LENGTH..], subnet.address());
        let limit = self.limit(Some(edns), client.transport) + LENGTH - echoed.len();
        let (payload, record_type) = (self.options.udp_payload, question.record_type);
        let Self { name, scratch, out, .. } = self;
        let requester = address.as_ref().map_or(Requester::Source(&client.address), Requester::Subnet);
        scratch.steering.chooser.start_query(client.address.ip());
        // If the query name itself is steered to addresses, there is no CNAME to follow. Bypassing `Chain` then saves a
        // sixth of the instructions.
        let (rcode, zone, source, end) = if snapshot.steering().may_have(name)
            && let Some((Zone::Authoritative(zone), apex)) = snapshot.find_zone(name, record_type)
            && let Some(steered) = snapshot.steering().lookup(zone, name, apex, record_type)
            && steered.has_addresses(record_type)
            && (edns.flags & DO == 0 || zone.signer().is_none())
        {
            let chosen = scratch.steering.answer(snapshot, steered, record_type, requester);
            let mut message = Message::start(out, octets, question.end, limit, Some(edns));
            message.authoritative = true;
            if !matches!(chosen, Chosen::Addresses(window) if message.put_window_direct(window)) {
                return self.respond_slow(request);
            }
            (NOERROR, zone.tag(), steered.identity(record_type), message.finish(octets, NOERROR, payload))
        } else {
            let mut message = Message::start(out, octets, question.end, limit, Some(edns));
            let mut chain = Chain { snapshot, name, scratch, message: &mut message, requester, zone: 0, source: 0 };
            let rcode = chain.follow(record_type);
            let (rcode, zone, source) =
                (chain.secure(rcode, &question, client.transport, false), chain.zone, chain.source);
            if rcode == REFUSED || message.truncated {
                return self.respond_slow(request);
            }
            (rcode, zone, source, message.finish(octets, rcode, payload))
        };
        let (start, scope) = (end - LENGTH, subnet.scope(self.scratch.steering.chooser.take_scope()));
        let out = &mut self.out[..start + echoed.len()];
        out[start..].copy_from_slice(echoed);
        out[end + SCOPE] = scope;
        Answer::Message(Reply { octets: out, rcode, truncated: false, record_type, zone, source, trusted: false })
    }
}

/// Reads an OPT record of version 0 that ends the request and has a valid client subnet as its only option.
#[inline]
fn read_subnet_only(request: &[u8], question_end: usize) -> Option<(Edns, Subnet<'_>)> {
    let (head, data) = request[question_end..].split_first_chunk::<{ OPT + OPTION_HEAD }>()?;
    let [0, 0, 41, _, _, _, 0, flags, _, 0, options, 0, 8, 0, length] = *head else { return None };
    let is_alone = usize::from(length) == data.len() && usize::from(options) == OPTION_HEAD + data.len();
    if !is_alone || request[10..HEADER] != [0, 1] {
        return None;
    }
    Some((Edns { payload: number(head, 3), version: 0, flags }, Subnet::read(data).ok()?))
}
