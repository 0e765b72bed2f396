//! Answers from zones that compute their records for each query ([`OtherZone`]), such as SkyDNS zones.
//!
//! Such a zone writes its answer to a buffer, which is then copied to the message, with TC if the answer section does
//! not fit. The zone follows aliases into other zones itself, through [`Elsewhere`], so its answer ends the CNAME
//! chain.
//!
//! A zone with stored records is an `AuthoritativeZone`. It can share its apex with a computed zone, which then answers
//! for the names that are not stored.

use std::net::IpAddr;

use mcdns_dns::{RecordType, Ttl};
use mcdns_zone::{
    AuthoritativeZone, Chosen, Elsewhere, Negative, OtherQuestion, OtherZone, Outcome, Part, QueryName, RecordRef,
    Records, Requester, Snapshot, Verdict, Window, Zone,
};

use super::{
    Scratch,
    chain::{Chain, MAX_CHAIN, Step},
    steered::Steering,
};
use crate::{
    message::{Owner, Section},
    rcode::{NOERROR, NXDOMAIN, SERVFAIL},
    request::HEADER,
    wire::MAX_NAME,
};

/// How many computed zones an answer may pass through. This stops alias loops between such zones. CoreDNS has a similar
/// limit of ten.
const MAX_DEPTH: usize = 8;

impl Chain<'_, '_> {
    /// Writes the answer of a computed zone for the name, which is in the message at `offset`.
    #[cold]
    #[inline(never)]
    pub(super) fn step_computed(
        &mut self,
        zone: &dyn OtherZone,
        apex: usize,
        offset: usize,
        record_type: RecordType,
    ) -> Step {
        if let Some(step) = zone.views().and_then(|views| self.step_own_view(views, apex, offset, record_type)) {
            return step;
        }
        if offset == HEADER {
            self.zone = tag(self.snapshot, zone);
            self.message.authoritative = true;
        }
        let verdict = self.query_computed(zone, record_type);
        let rcode = match verdict {
            Verdict::Positive => return self.put_records(offset),
            Verdict::NoData => NOERROR,
            Verdict::NxDomain => NXDOMAIN,
            Verdict::Failure => SERVFAIL,
        };
        let soa = zone.soa();
        let data = soa.data();
        let ttl: Ttl = soa.ttl.min(soa.negative_ttl);
        let record = RecordRef { owner: zone.apex().as_wire(), record_type: RecordType::SOA, ttl, data: &data };
        let owner = Owner::within(offset, self.name, apex);
        if self.message.put_record(Section::Authority, &record, owner) { Step::Done(rcode) } else { Step::Full }
    }

    /// Like [`Chain::step_computed`], for a name that the authoritative zone at the same apex does not have. `None` if
    /// the computed zone does not have the name either.
    #[cold]
    #[inline(never)]
    pub(super) fn step_fallback(
        &mut self,
        other: &dyn OtherZone,
        zone: &AuthoritativeZone,
        apex: usize,
        offset: usize,
        record_type: RecordType,
    ) -> Option<Step> {
        // The SOA belongs to the authoritative zone, and exists only at the apex.
        let query_type = if record_type == RecordType::SOA { RecordType::ANY } else { record_type };
        match self.query_computed(other, query_type) {
            Verdict::NxDomain => None,
            Verdict::Positive => Some(self.put_records(offset)),
            verdict => {
                let owner = Owner::within(offset, self.name, apex);
                let rcode = if verdict == Verdict::NoData { NOERROR } else { SERVFAIL };
                let put = self.message.put(Section::Authority, zone.negative_soa_record(), owner);
                Some(put.map_or(Step::Full, |_| Step::Done(rcode)))
            }
        }
    }

    /// True if an address query for a name without addresses must fail, because the computed zone at the same apex may
    /// still load some.
    #[cold]
    pub(super) fn awaits_addresses(
        &self,
        other: &dyn OtherZone,
        zone: &AuthoritativeZone,
        apex: usize,
        record_type: RecordType,
    ) -> bool {
        matches!(record_type, RecordType::A | RecordType::AAAA)
            && zone.addresses(self.name, apex).next().is_none()
            && other.awaits_addresses(self.name)
    }

    fn query_computed(&mut self, zone: &dyn OtherZone, record_type: RecordType) -> Verdict {
        let source = self.source_address();
        let Self { name, scratch: Scratch { records, clock, steering, .. }, snapshot, message, requester, .. } = self;
        records.start(message.room());
        let now = clock.now();
        let question = OtherQuestion { name, record_type, part: Part::Answer, now };
        zone.answer(
            &question,
            &mut AliasResolver { snapshot, steering, requester: *requester, source, now, depth: 0 },
            records,
        )
    }

    /// Copies all records into the message. Additional records that do not fit are left out: the client can ask for
    /// them.
    fn put_records(&mut self, offset: usize) -> Step {
        let Self { name, scratch: Scratch { records, .. }, message, source, .. } = self;
        let known = Owner::within(offset, name, 0);
        // Rate limiting counts all answers for the same name together.
        *source = name.as_wire().iter().fold(1, |sum: usize, &octet| sum.wrapping_mul(31) ^ usize::from(octet));
        for (index, record) in records.iter(Part::Answer).enumerate() {
            if !records.is_repeated(Part::Answer, index, &record)
                && !message.put_record(Section::Answer, &record, known)
            {
                return Step::Full;
            }
        }
        if records.is_truncated() {
            return Step::Full;
        }
        for (index, record) in records.iter(Part::Additional).enumerate() {
            if !records.is_repeated(Part::Additional, index, &record) {
                let _ = message.put_record(Section::Additional, &record, known);
            }
        }
        Step::Done(NOERROR)
    }
}

/// Resolves alias targets in all served zones on behalf of a computed zone.
struct AliasResolver<'a> {
    snapshot: &'a Snapshot,
    steering: &'a mut Steering,
    requester: Requester<'a>,
    source: IpAddr,
    now: u64,
    depth: usize,
}

impl Elsewhere for AliasResolver<'_> {
    fn look_up(&mut self, name: &[u8], record_type: RecordType, part: Part, records: &mut Records) -> bool {
        let mut next = QueryName::new();
        if next.read(name).is_none() {
            return true;
        }
        for _ in 0..MAX_CHAIN {
            if !records.step() {
                break;
            }
            let snapshot = self.snapshot;
            let target = match snapshot.find_zone(&next, record_type) {
                None => None,
                Some((Zone::Other(zone), _)) => self.query(&**zone, &next, record_type, part, records),
                Some((Zone::Authoritative(zone), apex))
                    if let Some(steered) = snapshot.steering().lookup(zone, &next, apex, record_type) =>
                {
                    let choose = if part == Part::Answer { Steering::answer } else { Steering::additional };
                    match choose(self.steering, snapshot, steered, record_type, self.requester) {
                        Chosen::Addresses(window) => push_window(window, &next, part, records),
                        Chosen::Alias(rrset) => push(&Outcome::Alias(rrset), &next, part, records)
                            .filter(|_| !matches!(record_type, RecordType::CNAME | RecordType::ANY)),
                        Chosen::NoData => None,
                    }
                }
                Some((Zone::Authoritative(zone), apex)) => match zone
                    .seen_from(snapshot.clients(), self.source, &next, apex)
                    .map_or(Outcome::Negative(Negative::NoData), |view| view.lookup(&next, apex, record_type))
                {
                    Outcome::Negative(Negative::NxDomain) => match snapshot.other_zone(zone.apex()) {
                        Some(other) => self.query(&**other, &next, record_type, part, records),
                        None => None,
                    },
                    Outcome::Answer(rrset)
                        if snapshot.rotates_addresses() && zone.rotates_answer(rrset, &next, apex) =>
                    {
                        push_window(self.steering.chooser.rotate(rrset), &next, part, records)
                    }
                    outcome => push(&outcome, &next, part, records),
                },
            };
            if target.is_none_or(|target| next.read(&target).is_none()) {
                break;
            }
        }
        true
    }
}

impl AliasResolver<'_> {
    /// Queries a computed zone, which follows aliases itself.
    fn query(
        &mut self,
        zone: &dyn OtherZone,
        name: &QueryName,
        record_type: RecordType,
        part: Part,
        records: &mut Records,
    ) -> Option<Vec<u8>> {
        if self.depth < MAX_DEPTH {
            self.depth += 1;
            zone.answer(&OtherQuestion { name, record_type, part, now: self.now }, self, records);
            self.depth -= 1;
        }
        None
    }
}

/// Appends the answer of an authoritative zone for `name`, and returns the name that an alias leads to.
fn push(outcome: &Outcome<'_>, name: &QueryName, part: Part, records: &mut Records) -> Option<Vec<u8>> {
    let (ttl, target) = match outcome {
        Outcome::Answer(rrset) => {
            for (_, data) in rrset.data() {
                records.push(part, name.as_wire(), rrset.record_type(), rrset.ttl(), |out| out.extend_from_slice(data));
            }
            return None;
        }
        Outcome::Alias(rrset) => (rrset.ttl(), rrset.data().next()?.1.to_vec()),
        Outcome::Climb(climb) => {
            let mut target = vec![0; MAX_NAME];
            let length = climb.write_target(name, &mut target)?;
            target.truncate(length);
            (climb.ttl, target)
        }
        Outcome::Redirect { owner, dname } => {
            let (_, new) = dname.data().next()?;
            records.push(part, name.suffix(*owner), RecordType::DNAME, dname.ttl(), |out| out.extend_from_slice(new));
            let target = [&name.as_wire()[..name.start(*owner)], new].concat();
            (dname.ttl(), target)
        }
        Outcome::Referral { .. } | Outcome::Negative(_) => return None,
    };
    if target.len() > MAX_NAME {
        return None;
    }
    records.push(part, name.as_wire(), RecordType::CNAME, ttl, |out| out.extend_from_slice(&target));
    Some(target)
}

/// Like [`push`], for addresses, which lead to no other name.
fn push_window(window: Window<'_>, name: &QueryName, part: Part, records: &mut Records) -> Option<Vec<u8>> {
    window.rrsets().find_map(|rrset| push(&Outcome::Answer(rrset), name, part, records))
}

/// The hash that identifies the zone in counters. A computed and an authoritative zone at the same apex share it.
fn tag(snapshot: &Snapshot, zone: &dyn OtherZone) -> u64 {
    snapshot.zone(zone.apex()).map_or(0, Zone::tag)
}
