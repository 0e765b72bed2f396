//! Writes answers that vary from query to query: those of steered names, and round-robin address RRsets.
//!
//! A name is *steered* if a traffic policy chooses its answer for each query, for example by weight or proximity. The
//! policy chooses among *pools*, such as the addresses of each cluster. A *window* is a run of consecutive records of
//! an address RRset, which may wrap around to its start.

use std::sync::Arc;

use mcdns_dns::RecordType;
use mcdns_zone::{AuthoritativeZone, Chooser, Chosen, EncodedRrset, Negative, Outcome, Requester, Snapshot, Steered};

use super::{
    Scratch,
    chain::{Chain, Step, put_stored_alias},
};
use crate::{
    counters::PoolCells,
    message::{Owner, Section},
    rcode::{NOERROR, SERVFAIL},
    request::HEADER,
};

/// One responder's state for choosing answers.
#[derive(Debug, Default)]
pub(super) struct Steering {
    pub(super) chooser: Chooser,
    pub(super) pools: Arc<PoolCells>,
}

impl Steering {
    /// Chooses the RRset for an answer section, and increments the counter of each chosen pool.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    pub(super) fn answer<'a>(
        &'a mut self,
        snapshot: &Snapshot,
        steered: Steered<'a>,
        record_type: RecordType,
        requester: Requester<'_>,
    ) -> Chosen<'a> {
        self.chooser.choose(snapshot, steered, record_type, requester, |pool| self.pools.count(pool))
    }

    /// Chooses addresses for an additional section. Resolvers cache those for all clients, whatever the client subnet
    /// scope (RFC 7871 section 7.3.1), so a name that depends on the client gets none.
    pub(super) fn additional<'a>(
        &'a mut self,
        snapshot: &Snapshot,
        steered: Steered<'a>,
        record_type: RecordType,
        requester: Requester<'_>,
    ) -> Chosen<'a> {
        if steered.depends_on_client() {
            return Chosen::NoData;
        }
        self.chooser.choose(snapshot, steered, record_type, requester, |_| ())
    }
}

impl Chain<'_, '_> {
    /// Writes the answer for a steered name; `None` if steering does not apply and the zone's stored records answer.
    #[inline(never)]
    pub(super) fn step_steered(
        &mut self,
        zone: &AuthoritativeZone,
        apex: usize,
        offset: usize,
        record_type: RecordType,
    ) -> Option<Step> {
        let steered = self.snapshot.steering().lookup(zone, self.name, apex, record_type)?;
        if offset == HEADER {
            self.zone = zone.tag();
            self.message.authoritative = true;
        }
        let owner = Owner::within(offset, self.name, 0);
        let step = match self.scratch.steering.answer(self.snapshot, steered, record_type, self.requester) {
            Chosen::Addresses(window) if offset == HEADER && self.message.put_window_direct(window) => done(true),
            Chosen::Addresses(window) => done(self.message.put_window(Section::Answer, window, owner)),
            Chosen::Alias(rrset) if matches!(record_type, RecordType::CNAME | RecordType::ANY) => {
                done(self.message.put(Section::Answer, rrset, owner).is_some())
            }
            Chosen::Alias(rrset) => put_stored_alias(self.message, rrset, owner),
            Chosen::NoData => return Some(self.deny_steered(steered, zone, apex, offset, record_type)),
        };
        self.source = steered.identity(record_type);
        Some(step)
    }

    /// Writes the answer for a steered name that has no records of the type for this client.
    #[cold]
    fn deny_steered(
        &mut self,
        steered: Steered<'_>,
        zone: &AuthoritativeZone,
        apex: usize,
        offset: usize,
        record_type: RecordType,
    ) -> Step {
        let is_for_this_client = steered.denies_by_client(record_type);
        if is_for_this_client && self.scratch.steering.chooser.lacks_unread_pools() {
            return Step::Done(SERVFAIL);
        }
        let start = self.message.octets().len();
        let step = self.step_by(&Outcome::Negative(Negative::NoData), zone, apex, offset, record_type);
        if is_for_this_client && matches!(step, Step::Done(_)) {
            let soa = self.message.written(start);
            self.message.set_ttl(soa, 0);
        }
        step
    }

    /// Adds the addresses of the target name in `scratch.extra`, which is in the message at `offset`. False if it is
    /// not steered.
    pub(super) fn add_steered(&mut self, zone: &AuthoritativeZone, apex: usize, offset: usize) -> bool {
        let Scratch { extra, steering, .. } = self.scratch;
        let Some(steered) = self.snapshot.steering().lookup(zone, extra, apex, RecordType::A) else { return false };
        for record_type in [RecordType::A, RecordType::AAAA] {
            if let Chosen::Addresses(window) = steering.additional(self.snapshot, steered, record_type, self.requester)
            {
                self.message.put_window(Section::Additional, window, Owner::within(offset, extra, 0));
            }
        }
        true
    }

    /// Writes an address RRset of a zone in rotated order, so that the first address varies between answers.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "most answers take this path, and a call would add a third to its cost")]
    pub(super) fn answer_rotated(&mut self, rrset: EncodedRrset<'_>, offset: usize) -> Step {
        self.record_source(rrset);
        if offset == HEADER && self.message.put_window_direct(self.scratch.steering.chooser.rotate(rrset)) {
            return Step::Done(NOERROR);
        }
        self.answer_rotated_anywhere(rrset, offset)
    }

    /// The slow path of [`Chain::answer_rotated`], for an alias target or a message with compressed RDATA.
    #[inline(never)]
    fn answer_rotated_anywhere(&mut self, rrset: EncodedRrset<'_>, offset: usize) -> Step {
        let rotated = self.scratch.steering.chooser.rotate(rrset);
        done(self.message.put_window(Section::Answer, rotated, Owner::within(offset, self.name, 0)))
    }
}

#[inline]
fn done(fits: bool) -> Step {
    if fits { Step::Done(NOERROR) } else { Step::Full }
}
