//! Looks up a query name and follows its CNAME and DNAME chain (RFC 1034 section 4.3.2).
//!
//! ```text
//!   name ──► zone ──► outcome ──┬─► RRset, referral or negative: done
//!     ▲                         │
//!     └──── alias: next name ───┘   (at most 16 of them)
//! ```
//!
//! A chain of aliases is answered in full, across all served zones (the *snapshot*), with the RCODE of its end (RFC
//! 6604 section 3). The target of an alias is always in the message in full, so that it can be read from there and be
//! the owner of what follows.
//!
//! In this module, `offset` is the position of the current name in the message, and `apex` is the index of the label at
//! which the zone's apex starts in that name. A *packed* message is being rewritten with compressed RDATA, because it
//! did not fit.

use mcdns_dns::RecordType;
use mcdns_zone::{AuthoritativeZone, EncodedRrset, Negative, Outcome, QueryName, Requester, Snapshot, Zone};

use super::Scratch;
use crate::{
    message::{Message, Owner, Section},
    rcode::{NOERROR, NXDOMAIN, REFUSED, SERVFAIL, YXDOMAIN},
    request::HEADER,
    wire::MAX_NAME,
};

/// Octets of a compression pointer.
const POINTER: usize = 2;
/// How many preceding records are checked for the same target, to avoid duplicates in the additional section.
const DUPLICATE_WINDOW: usize = 16;
/// Aliases that one answer follows. Resolvers give up after about as many.
pub(super) const MAX_CHAIN: usize = 16;

/// An answer in progress.
pub(super) struct Chain<'c, 'm> {
    pub(super) snapshot: &'c Snapshot,
    /// The name that is being looked up.
    pub(super) name: &'c mut QueryName,
    pub(super) scratch: &'c mut Scratch,
    pub(super) message: &'c mut Message<'m>,
    pub(super) requester: Requester<'c>,
    /// The hash that identifies the query name's zone in counters; 0 until the zone is found.
    pub(super) zone: u64,
    /// Identifies the answering RRset for rate limiting; see [`Reply::source`](super::Reply::source).
    pub(super) source: usize,
}

/// The result of looking up one name of the chain.
pub(super) enum Step {
    /// The answer is complete.
    Done(u16),
    /// Continue with the name at this offset of the message.
    Next(usize),
    /// No room is left.
    Full,
}

impl Chain<'_, '_> {
    /// Looks up the name, follows its aliases and returns the RCODE. Returns REFUSED, with nothing written, if no zone
    /// has the name.
    #[inline]
    pub(super) fn follow(&mut self, record_type: RecordType) -> u16 {
        // Offset of each name of the chain in the message; a message has fewer than 65,536 octets.
        let mut offsets = [0_u16; MAX_CHAIN];
        let mut offset = HEADER;
        for link in 0..MAX_CHAIN {
            let step = match self.snapshot.find_zone(self.name, record_type) {
                Some((Zone::Authoritative(zone), apex)) => self.step(zone, apex, offset, record_type),
                Some((Zone::Other(zone), apex)) => self.step_computed(&**zone, apex, offset, record_type),
                // The chain leads to a zone of another server; the client continues from there.
                None => return if link == 0 { REFUSED } else { NOERROR },
            };
            match step {
                Step::Done(rcode) => return rcode,
                Step::Full => {
                    self.message.truncated = true;
                    return NOERROR;
                }
                Step::Next(next) => {
                    offsets[link] = u16::try_from(offset).unwrap_or(u16::MAX);
                    if link + 1 == MAX_CHAIN || !self.read_next(next) || self.is_visited(&offsets[..=link]) {
                        return NOERROR;
                    }
                    offset = next;
                }
            }
        }
        NOERROR
    }

    /// Writes the whole answer again, with compressed names in RDATA, because it did not fit. The question ends at
    /// `question_end`.
    pub(super) fn follow_packed(&mut self, question_end: usize, record_type: RecordType) -> u16 {
        self.message.pack(question_end);
        self.read_next(HEADER);
        self.follow(record_type)
    }

    /// Writes the answer of `zone` for the name, which is in the message at `offset`.
    #[inline]
    fn step(&mut self, zone: &AuthoritativeZone, apex: usize, offset: usize, record_type: RecordType) -> Step {
        if self.snapshot.steering().may_have(self.name)
            && let Some(step) = self.step_steered(zone, apex, offset, record_type)
        {
            return step;
        }
        match zone.find_answer(self.name, apex, record_type) {
            Ok(rrset) => {
                if offset == HEADER {
                    self.zone = zone.tag();
                    self.message.authoritative = true;
                }
                if zone.rotates(rrset, self.name) && self.snapshot.rotates_addresses() {
                    return self.answer_rotated(rrset, offset);
                }
                self.answer(rrset, offset)
            }
            Err(miss) if miss.needs_view() => self.step_cluster_view(zone, apex, offset, record_type),
            Err(miss) => {
                if self.snapshot.steering().has_wildcards()
                    && let Some(step) = self.step_steered(zone, apex, offset, record_type)
                {
                    return step;
                }
                let outcome = zone.lookup_behind(self.name, apex, record_type, miss);
                self.step_by(&outcome, zone, apex, offset, record_type)
            }
        }
    }

    /// Writes the RRset that was asked for.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "nearly every query takes this path; the other caller is not inlined")]
    fn answer(&mut self, rrset: EncodedRrset<'_>, offset: usize) -> Step {
        self.record_source(rrset);
        let start = if offset == HEADER {
            self.message.put_direct(Section::Answer, rrset)
        } else {
            self.message.put(Section::Answer, rrset, Owner::within(offset, self.name, 0))
        };
        let Some(start) = start else { return self.answer_packed(rrset, offset) };
        if let Some(skip) = name_offset(rrset.record_type()) {
            self.add_additional(rrset, start, skip, offset);
        }
        Step::Done(NOERROR)
    }

    /// Writes an answer that does not fit as it is stored, if the message is packed. This is a tail call, so that plain
    /// answers need not save registers for it.
    #[cold]
    #[inline(never)]
    fn answer_packed(&mut self, rrset: EncodedRrset<'_>, offset: usize) -> Step {
        let start = self.message.put(Section::Answer, rrset, Owner::within(offset, self.name, 0));
        let Some(start) = start else { return Step::Full };
        if let Some(skip) = name_offset(rrset.record_type()) {
            self.add_additional(rrset, start, skip, offset);
        }
        Step::Done(NOERROR)
    }

    /// Writes any result of a zone lookup. Not inlined, so that simple answers need not save the registers that it
    /// uses.
    #[inline(never)]
    pub(super) fn step_by(
        &mut self,
        outcome: &Outcome<'_>,
        zone: &AuthoritativeZone,
        apex: usize,
        offset: usize,
        record_type: RecordType,
    ) -> Step {
        if offset == HEADER {
            self.zone = zone.tag();
            // AA refers to the first name (RFC 1034 section 6.2.7, RFC 2181 section 10.1.1).
            self.message.authoritative = !matches!(outcome, Outcome::Referral { .. });
        }
        match *outcome {
            Outcome::Answer(rrset)
                if self.snapshot.rotates_addresses() && zone.rotates_answer(rrset, self.name, apex) =>
            {
                self.answer_rotated(rrset, offset)
            }
            Outcome::Answer(rrset) => self.answer(rrset, offset),
            Outcome::Alias(rrset) => {
                self.record_source(rrset);
                put_stored_alias(self.message, rrset, Owner::within(offset, self.name, 0))
            }
            Outcome::Climb(ref climb) => {
                let Self { name, message, .. } = self;
                let owner = Owner::within(offset, name, 0);
                let target = message.put_alias(climb.ttl, owner, |out| climb.write_target(name, out));
                after_alias(target, record_type)
            }
            Outcome::Redirect { owner, dname } => {
                self.record_source(dname);
                self.redirect(offset, owner, dname, record_type)
            }
            Outcome::Referral { cut, servers } => {
                self.record_source(servers);
                self.refer(zone, apex, offset, cut, servers)
            }
            Outcome::Negative(negative) => {
                let other = self.snapshot.other_zone(zone.apex());
                let rcode = match negative {
                    Negative::NoData => match other {
                        Some(other) if self.awaits_addresses(&**other, zone, apex, record_type) => SERVFAIL,
                        _ => NOERROR,
                    },
                    Negative::NxDomain => {
                        if let Some(other) = other
                            && let Some(step) = self.step_fallback(&**other, zone, apex, offset, record_type)
                        {
                            return step;
                        }
                        NXDOMAIN
                    }
                };
                let owner = Owner::within(offset, self.name, apex);
                let put = self.message.put(Section::Authority, zone.negative_soa_record(), owner);
                put.map_or(Step::Full, |_| Step::Done(rcode))
            }
        }
    }

    /// Records which RRset answers, for rate limiting.
    #[inline]
    pub(super) fn record_source(&mut self, rrset: EncodedRrset<'_>) {
        self.source = rrset.identity();
    }

    /// Writes a DNAME and the CNAME that follows from it (RFC 6672 section 3.1).
    #[cold]
    fn redirect(&mut self, offset: usize, label: usize, dname: EncodedRrset<'_>, record_type: RecordType) -> Step {
        let Self { name, message, .. } = self;
        let start = name.start(label);
        let owner = Owner::within(offset, name, label);
        // A chain may meet the same DNAME more than once, but no message contains a record twice (RFC 2181 section 5).
        let is_repeated = offset != HEADER && has_dname(message.octets(), &name.as_wire()[start..], dname);
        if !is_repeated && message.put(Section::Answer, dname, owner).is_none() {
            return Step::Full;
        }
        let Some((_, target)) = dname.data().next() else { return Step::Done(NOERROR) };
        // A DNAME that leads below itself makes names longer and longer. Stop after applying it once, as NSD does.
        if is_repeated && is_at_or_below(target, &name.as_wire()[start..]) {
            return Step::Done(NOERROR);
        }
        let front = &name.as_wire()[..start];
        if front.len() + target.len() > MAX_NAME {
            return Step::Done(YXDOMAIN);
        }
        let owner = Owner::within(offset, name, 0);
        let target = message.put_alias(dname.ttl(), owner, |out| {
            out.get_mut(..front.len())?.copy_from_slice(front);
            out.get_mut(front.len()..front.len() + target.len())?.copy_from_slice(target);
            Some(front.len() + target.len())
        });
        after_alias(target, record_type)
    }

    /// Writes a referral: the name servers of the zone below, and those of their addresses that we know.
    #[cold]
    fn refer(
        &mut self,
        zone: &AuthoritativeZone,
        apex: usize,
        offset: usize,
        cut: usize,
        servers: EncodedRrset<'_>,
    ) -> Step {
        let Self { name, scratch: Scratch { extra, .. }, message, .. } = self;
        let owner = Owner::within(offset, name, cut);
        let Some(start) = message.put_compressed(Section::Authority, servers, owner) else { return Step::Full };
        // RFC 4035 section 3.1.4: to clients that understand it, "the name server MUST return … the DS RRset".
        if message.wants_dnssec()
            && let Some(signers) = zone.delegation_signers(name, apex, cut)
            && message.put(Section::Authority, signers, owner).is_none()
        {
            return Step::Full;
        }
        // RFC 9471 section 3.1: "When a name server generates a referral response, it MUST include all available glue
        // records for in-domain name servers in the additional section or MUST set TC=1". Other glue is added only as
        // far as it fits.
        for in_domain in [true, false] {
            let mut next = start;
            for (_, server) in servers.data() {
                let (offset, record_end) = message.record_at(next);
                next = record_end;
                let below = |ancestor: &[u8]| is_at_or_below(server, ancestor);
                if !below(name.suffix(apex)) || below(name.suffix(cut)) != in_domain || extra.read(server).is_none() {
                    continue;
                }
                let server_apex = extra.labels() - (name.labels() - apex);
                for addresses in zone.addresses(extra, server_apex) {
                    let owner = Owner::within(offset, extra, 0);
                    if message.put(Section::Additional, addresses, owner).is_none() && in_domain {
                        return Step::Full;
                    }
                }
            }
        }
        Step::Done(NOERROR)
    }

    /// Fills the additional section for the targets in an RRset, as far as space allows: addresses (RFC 1034 section
    /// 4.3.2 step 6) and service bindings (RFC 9460 section 4.1). The RRset starts at `start`, and its owner is at
    /// `offset`.
    #[cold]
    fn add_additional(&mut self, rrset: EncodedRrset<'_>, start: usize, skip: usize, offset: usize) {
        match rrset.record_type() {
            RecordType::SVCB | RecordType::HTTPS => self.add_bindings(rrset, start, offset),
            _ => self.add_all_addresses(rrset, start, skip),
        }
    }

    /// Adds addresses of the names that follow `skip` octets of RDATA, in the records that start at `next`.
    fn add_all_addresses(&mut self, rrset: EncodedRrset<'_>, mut next: usize, skip: usize) {
        for (index, (_, data)) in rrset.data().enumerate() {
            let (offset, record_end) = self.message.record_at(next);
            next = record_end;
            let Some(target) = data.get(skip..) else { continue };
            if self.scratch.extra.read(target).is_some() && !is_repeated(rrset, index, skip, target) {
                self.add_addresses(offset + skip);
            }
        }
    }

    /// RFC 9460 section 4.1: servers "SHOULD return A, AAAA, and SVCB records in the Additional section for any
    /// `TargetNames` that are in the zone". A target of `.` is the owner itself in `ServiceMode` (section 2.5.2) and
    /// means no service in `AliasMode` (section 2.5.1). One alias is followed.
    fn add_bindings(&mut self, rrset: EncodedRrset<'_>, mut next: usize, offset: usize) {
        for (index, (_, data)) in rrset.data().enumerate() {
            let (data_at, record_end) = self.message.record_at(next);
            next = record_end;
            let Some((priority, target)) = data.split_at_checked(2) else { continue };
            let is_alias = priority == [0, 0];
            if target.first() == Some(&0) {
                if !is_alias && !is_repeated(rrset, index, 2, &target[..1]) {
                    self.scratch.extra.clone_from(self.name);
                    self.add_addresses(offset);
                }
                continue;
            }
            // The target is followed by parameters.
            let Some(length) = self.scratch.extra.read(target) else { continue };
            if is_repeated(rrset, index, 2, &target[..length]) {
                continue;
            }
            if is_alias {
                self.add_alias_target(rrset.record_type(), data_at + 2);
            } else {
                self.add_addresses(data_at + 2);
            }
        }
    }

    /// Adds the service bindings of the name in `extra`, which is at `offset`, and the addresses that belong to them.
    fn add_alias_target(&mut self, record_type: RecordType, offset: usize) {
        let snapshot = self.snapshot;
        let Some((Zone::Authoritative(zone), apex)) = snapshot.find_zone(&self.scratch.extra, record_type) else {
            return;
        };
        let outcome = zone.lookup(&self.scratch.extra, apex, record_type);
        let bindings = if let Outcome::Answer(bindings) = outcome { Some(bindings) } else { None };
        let owner = Owner::within(offset, &self.scratch.extra, 0);
        let start = bindings.and_then(|bindings| self.message.put(Section::Additional, bindings, owner));
        self.add_addresses(offset);
        let (Some(bindings), Some(mut next)) = (bindings, start) else { return };
        for (index, (_, data)) in bindings.data().enumerate() {
            let (data_at, record_end) = self.message.record_at(next);
            next = record_end;
            let Some(target) = data.get(2..).filter(|target| target.first() != Some(&0)) else { continue };
            if let Some(length) = self.scratch.extra.read(target)
                && !is_repeated(bindings, index, 2, &target[..length])
            {
                self.add_addresses(data_at + 2);
            }
        }
    }

    /// Adds the addresses of the name in `extra`, which is in the message at `offset`.
    fn add_addresses(&mut self, offset: usize) {
        let Some((Zone::Authoritative(zone), apex)) = self.snapshot.find_zone(&self.scratch.extra, RecordType::A)
        else {
            return;
        };
        if self.add_steered(zone, apex, offset) {
            return;
        }
        let Some(zone) = zone.seen_from(self.snapshot.clients(), self.source_address(), &self.scratch.extra, apex)
        else {
            return;
        };
        let owner = Owner::within(offset, &self.scratch.extra, 0);
        let mut is_known = false;
        for addresses in zone.addresses(&self.scratch.extra, apex) {
            is_known = true;
            // Addresses that do not fit are omitted: the client can query them.
            let _ = self.message.put(Section::Additional, addresses, owner);
        }
        if is_known {
            return;
        }
        for record_type in [RecordType::A, RecordType::AAAA] {
            // The name has no addresses of its own, but may match a wildcard.
            if let Outcome::Answer(addresses) = zone.lookup(&self.scratch.extra, apex, record_type) {
                let _ = self.message.put(Section::Additional, addresses, owner);
            }
        }
    }

    /// Makes the name at this offset of the message the next of the chain.
    fn read_next(&mut self, offset: usize) -> bool {
        self.name.read(&self.message.octets()[offset..]).is_some()
    }

    /// True if the name already occurred in the chain.
    fn is_visited(&self, offsets: &[u16]) -> bool {
        let wire = self.name.as_wire();
        let at = |&offset: &u16| self.message.octets().get(usize::from(offset)..usize::from(offset) + wire.len());
        offsets.iter().filter_map(at).any(|earlier| earlier.eq_ignore_ascii_case(wire))
    }
}

/// True if this DNAME of `owner` is in the answer written so far. Its record has a pointer to a name of the chain,
/// which is in the message in full; one beyond the reach of pointers is not found.
#[cold]
fn has_dname(octets: &[u8], owner: &[u8], dname: EncodedRrset<'_>) -> bool {
    let Some(record) = dname.octets().get(POINTER..) else { return false };
    octets.windows(record.len()).enumerate().filter(|&(_, window)| window == record).any(|(at, _)| {
        let pointer = at.checked_sub(POINTER).and_then(|start| octets[start..at].try_into().ok());
        let offset = usize::from(pointer.map_or(0, u16::from_be_bytes) & 0x3fff);
        octets.get(offset..offset + owner.len()).is_some_and(|name| name.eq_ignore_ascii_case(owner))
    })
}

/// Writes a CNAME, and continues with its target.
#[inline]
pub(super) fn put_stored_alias(message: &mut Message<'_>, rrset: EncodedRrset<'_>, owner: Owner<'_>) -> Step {
    let start = message.put(Section::Answer, rrset, owner);
    let data = rrset.octets().len() - rrset.data().next().map_or(0, |(data_at, _)| data_at);
    // The CNAME was written last, and its target is at its end.
    start.map_or(Step::Full, |_| Step::Next(message.octets().len() - data))
}

/// An alias ends the chain if the query type is CNAME or ANY.
fn after_alias(target: Option<usize>, record_type: RecordType) -> Step {
    match target {
        None => Step::Full,
        Some(_) if matches!(record_type, RecordType::CNAME | RecordType::ANY) => Step::Done(NOERROR),
        Some(target) => Step::Next(target),
    }
}

/// Octets before the name in the RDATA of types whose names get their addresses added.
#[inline]
fn name_offset(record_type: RecordType) -> Option<usize> {
    match record_type {
        RecordType::NS => Some(0),
        RecordType::MX | RecordType::SVCB | RecordType::HTTPS => Some(2),
        RecordType::SRV => Some(6),
        _ => None,
    }
}

/// True if one of the preceding records names `target` too. Only a few are checked, to avoid quadratic cost for large
/// RRsets.
fn is_repeated(rrset: EncodedRrset<'_>, index: usize, skip: usize, target: &[u8]) -> bool {
    let first = index.saturating_sub(DUPLICATE_WINDOW);
    rrset.data().skip(first).take(index - first).any(|(_, data)| {
        data.get(skip..skip + target.len()).is_some_and(|earlier| earlier.eq_ignore_ascii_case(target))
    })
}

/// Compares names in wire format, the second in lower case.
fn is_at_or_below(name: &[u8], ancestor: &[u8]) -> bool {
    let mut rest = name;
    while rest.len() >= ancestor.len() {
        if rest.eq_ignore_ascii_case(ancestor) {
            return true;
        }
        match rest.first() {
            Some(&length) if length > 0 => rest = rest.get(1 + usize::from(length)..).unwrap_or_default(),
            _ => return false,
        }
    }
    false
}
