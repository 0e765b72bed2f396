//! Adds signatures and proofs to a finished answer (RFC 4035 section 3.1).
//!
//! The lookup (`Chain`) writes the same records for signed and unsigned zones. This module reads them back, so every
//! kind of answer is signed in the same way, and unsigned zones pay nothing for it. Signatures come from the zone's
//! signer or from its master file. Signed answers have no additional section, except the glue of referrals.
//!
//! Random names need a new signature for every query. So that they cannot crowd out the names that exist, each
//! [`Class`] of RRsets has its own cache and its own share of the thread's time. A UDP answer that needs a new
//! signature is truncated if that share is spent, or if rate limiting would discard it. A client cannot retry after
//! truncation over TCP or another stream, so those answers are always signed; fair scheduling of the connections limits
//! each client instead.

mod budget;
mod cache;
mod compact;
#[cfg(test)]
mod tests;

use std::{net::IpAddr, ops::Range, sync::Arc, time::Instant};

use arc_swap::ArcSwap;
use budget::Budget;
use cache::{SignatureCache, Signatures};
use mcdns_dns::{OwnerName, RecordType, Ttl};
use mcdns_zone::{AuthoritativeZone, Claim, EncodedRrset, QueryName, RecordRef, Snapshot, Zone, ZoneSigner};

use super::{Reply, Responder, Scratch, chain::Chain};
use crate::{
    client::Transport,
    message::{Message, Owner, Section, Written},
    policy::Policy,
    rate_limit::RateLimiter,
    rcode::{FORMERR, NOERROR, NXDOMAIN, SERVFAIL, YXDOMAIN},
    request::{HEADER, Question},
};

/// The class of an RRset, which selects its signature cache and time budget.
#[derive(Debug, Clone, Copy)]
enum Class {
    /// Records or a denial at a name of the zone. Their number is limited, whichever types are asked for.
    Existing,
    /// Records from a wildcard or from SkyDNS keys, which answer for any number of names.
    Synthesized,
    /// The denial of a type at such a name.
    SynthesizedDenial,
    /// The denial of a name.
    Missing,
}

/// For each [`Class`]: the size in bytes of each of its cache's two generations, and N, where signing may take 1/N of
/// the thread's time.
const CLASSES: [(usize, u32); 4] = [(8 << 20, 2), (4 << 20, 8), (1 << 20, 8), (1 << 20, 8)];

/// One responder's caches and buffers for signing.
#[derive(Debug)]
pub(super) struct Signing {
    classes: [(SignatureCache, Budget); CLASSES.len()],
    timer: fn() -> Instant,
    /// Set if the listener is rate limited.
    limiter: Option<(Arc<RateLimiter>, Arc<ArcSwap<Policy>>)>,
    /// True if the time budget or the rate limit denied a signature for the current query. The answer is then
    /// truncated, and rewriting it with more compression would not help.
    pub(super) is_refused: bool,
    /// The records that are yet to be signed, and those of the current RRset.
    unsigned: Vec<Written>,
    rrset: Vec<Written>,
    /// The canonical RDATA of that RRset, and where each record is in it.
    data: Vec<u8>,
    ranges: Vec<Range<usize>>,
    key: Vec<u8>,
}

/// Why an answer is not signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Failure {
    /// The client has to retry over a stream.
    Truncated,
    NoKeys,
}

type Result<T = ()> = std::result::Result<T, Failure>;

/// An answer that is being signed.
struct AnswerSigner<'s, 'm> {
    snapshot: &'s Snapshot,
    message: &'s mut Message<'m>,
    signing: &'s mut Signing,
    /// The owner of the current record.
    owner: &'s mut QueryName,
    /// The NSEC and NSEC3 records for the authority section.
    proofs: Vec<(&'s AuthoritativeZone, &'s OwnerName, EncodedRrset<'s>)>,
    now: u64,
    over_udp: bool,
    client: IpAddr,
    /// The answer as rate limiting will count it, without its octets.
    reply: Reply<'static>,
    /// The last name of the chain does not exist.
    is_missing: bool,
}

impl Default for Signing {
    fn default() -> Self {
        let classes = CLASSES.map(|(bytes, parts)| (SignatureCache::new(bytes), Budget::one_part_in(parts)));
        let (unsigned, rrset, data, ranges, key) = Default::default();
        Self { classes, timer: Instant::now, limiter: None, is_refused: false, unsigned, rrset, data, ranges, key }
    }
}

impl Responder {
    /// Makes no signatures for answers that `limiter` will discard.
    pub(crate) fn with_limiter(mut self, limiter: &Arc<RateLimiter>, policy: Arc<ArcSwap<Policy>>) -> Self {
        self.scratch.signing.limiter = self.options.rate_limit.then(|| (Arc::clone(limiter), policy));
        self
    }
}

impl Chain<'_, '_> {
    /// Signs what [`Chain::follow`] has written, if the client wants that, and returns the final RCODE.
    /// `trusted` is as in [`Reply`].
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "servers without signed zones must pay only one comparison")]
    pub(super) fn secure(&mut self, rcode: u16, question: &Question, transport: Transport, trusted: bool) -> u16 {
        if self.snapshot.has_signed_zones() && self.message.wants_dnssec() {
            return self.secure_answer(rcode, question.record_type, question.end, transport, trusted);
        }
        rcode
    }

    #[cold]
    #[inline(never)]
    fn secure_answer(
        &mut self,
        rcode: u16,
        query_type: RecordType,
        question_end: usize,
        transport: Transport,
        trusted: bool,
    ) -> u16 {
        if self.message.truncated || !matches!(rcode, NOERROR | NXDOMAIN | YXDOMAIN) {
            return rcode;
        }
        let (client, over_udp) = (self.source_address(), transport == Transport::Udp);
        let Self { snapshot, name, scratch: Scratch { extra, signing, clock, .. }, message, zone, source, .. } = self;
        let last = if signing.is_refused { Err(Failure::Truncated) } else { signed_zone(snapshot, name, query_type) };
        let has_alias = message.count(Section::Answer) > 0
            && matches!(message.written(question_end).record_type, RecordType::CNAME | RecordType::DNAME);
        if matches!(last, Ok(None)) && !has_alias {
            return rcode;
        }
        let is_missing = rcode == NXDOMAIN;
        if is_missing {
            *source = Reply::MISSING_NAME;
        }
        let reply =
            Reply { record_type: query_type, zone: *zone, source: *source, trusted, ..Reply::new(&[], NOERROR) };
        let (now, owner, proofs) = (clock.now(), extra, Vec::new());
        let mut answer_signer =
            AnswerSigner { snapshot, message, signing, owner, proofs, now, over_udp, client, reply, is_missing };
        last.and_then(|last| answer_signer.secure(rcode, name, query_type, question_end, last)).unwrap_or_else(
            |failure| {
                message.keep_question(question_end);
                message.truncated = failure == Failure::Truncated;
                message.authoritative &= message.truncated;
                if message.truncated { NOERROR } else { SERVFAIL }
            },
        )
    }
}

/// The zone of a name with the label of its apex, if it is signed.
fn signed_zone<'s>(
    snapshot: &'s Snapshot,
    name: &QueryName,
    record_type: RecordType,
) -> Result<Option<(&'s AuthoritativeZone, usize)>> {
    match snapshot.find_zone(name, record_type) {
        Some((Zone::Authoritative(zone), apex)) if zone.signer().is_some() || zone.is_presigned() => {
            Ok(Some((zone, apex)))
        }
        // The authoritative zone that holds the DNSKEY records of this apex is not served yet.
        Some((Zone::Other(zone), _)) if snapshot.signers().contains_key(zone.apex()) => Err(Failure::NoKeys),
        _ => Ok(None),
    }
}

fn fits(is_written: bool) -> Result {
    if is_written { Ok(()) } else { Err(Failure::Truncated) }
}

impl<'s> AnswerSigner<'s, '_> {
    /// `name` is the last name of the chain, and `last` its zone if that is signed.
    fn secure(
        &mut self,
        mut rcode: u16,
        name: &QueryName,
        query_type: RecordType,
        question_end: usize,
        last: Option<(&'s AuthoritativeZone, usize)>,
    ) -> Result<u16> {
        let end = self.list(question_end, Section::Answer);
        // These two types coexist with a CNAME, so it is not followed for them (RFC 4035 section 2.5).
        if matches!(query_type, RecordType::NSEC | RecordType::RRSIG)
            && let Some(&first) = self.signing.unsigned.first().filter(|one| one.record_type == RecordType::CNAME)
            && let Some((zone, apex)) = self.zone_of(first)?.filter(|(zone, _)| zone.signer().is_some())
        {
            let alias = self.owner.clone();
            self.message.keep_question(question_end);
            let ttl = zone.negative_soa_record().ttl();
            return self.put_nsec(zone, Section::Answer, &alias, apex, vec![RecordType::CNAME], ttl).map(|()| NOERROR);
        }
        let authority = (self.message.count(Section::Authority) > 0).then(|| self.message.written(end).record_type);
        if let (Some(RecordType::NS), true, Some((zone, _))) = (authority, end == question_end, last) {
            return self.secure_referral(zone, end).map(|()| rcode);
        }
        // The owner of an NSEC3 record counts as absent, even for the types that it has (RFC 5155 section 7.2.8).
        if let (Some(first), Some((zone, apex))) = (self.signing.unsigned.first(), last)
            && matches!(first.record_type, RecordType::NSEC3 | RecordType::RRSIG)
            && zone.is_hashed_name(name, apex)
        {
            self.message.keep_question(question_end);
            rcode = self.deny(zone, name, apex, query_type, NXDOMAIN)?;
            return self.put_proofs().map(|()| rcode);
        }
        if last.is_none() && !self.has_signed_record()? {
            return Ok(rcode);
        }
        // Remove everything after the answer section. That includes a referral after a CNAME, which the resolver gets
        // when it queries the target.
        self.message.cut(end, 0);
        self.sign_answers()?;
        if let (Some(RecordType::SOA), Some((zone, apex))) = (authority, last) {
            rcode = self.deny(zone, name, apex, query_type, rcode)?;
        } else if authority == Some(RecordType::SOA) {
            // The CNAME chain ends with a negative answer from an unsigned zone. Return only the aliases; the resolver
            // queries the target itself.
            rcode = NOERROR;
        }
        self.put_proofs().map(|()| rcode)
    }

    /// Lists the records of the section that begins at `at` as unsigned, and returns its end.
    fn list(&mut self, mut at: usize, section: Section) -> usize {
        self.signing.unsigned.clear();
        for _ in 0..self.message.count(section) {
            let record = self.message.written(at);
            self.signing.unsigned.push(record);
            at = record.end;
        }
        at
    }

    fn read_owner(&mut self, at: usize) {
        self.signing.key.clear();
        self.signing.key.extend(self.message.name_at(at));
        self.owner.read(&self.signing.key);
    }

    fn zone_of(&mut self, record: Written) -> Result<Option<(&'s AuthoritativeZone, usize)>> {
        self.read_owner(record.start);
        signed_zone(self.snapshot, self.owner, record.record_type)
    }

    fn has_signed_record(&mut self) -> Result<bool> {
        for index in 0..self.signing.unsigned.len() {
            if self.zone_of(self.signing.unsigned[index])?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Makes the records with the owner and type of `first` the current RRset.
    fn take_rrset(&mut self, first: Written) {
        let Signing { unsigned, rrset, .. } = self.signing;
        let belongs = |one: &mut Written| one.record_type == first.record_type && self.message.share_owner(first, *one);
        rrset.clear();
        rrset.extend(unsigned.extract_if(.., belongs));
    }

    fn sign_answers(&mut self) -> Result {
        let mut has_dname = false;
        while let Some(&first) = self.signing.unsigned.first() {
            self.take_rrset(first);
            has_dname |= first.record_type == RecordType::DNAME;
            let Some((zone, apex)) = self.zone_of(first)? else { continue };
            // The CNAME that follows from a DNAME is not signed (RFC 6672 section 5.3.1).
            let is_synthesized = has_dname && zone.is_redirected(self.owner, apex);
            if first.record_type != RecordType::RRSIG && !is_synthesized {
                self.sign(zone, Section::Answer)?;
            }
        }
        Ok(())
    }

    /// Adds the signature of the DS RRset, or the proof that there is none. The authority section begins at `start`.
    fn secure_referral(&mut self, zone: &'s AuthoritativeZone, start: usize) -> Result {
        let end = self.list(start, Section::Authority);
        let glue = (self.message.octets()[end..].to_vec(), self.message.count(Section::Additional));
        self.message.cut(end, self.message.count(Section::Authority));
        self.read_owner(start);
        if let Some(&first) = self.signing.unsigned.iter().find(|record| record.record_type == RecordType::DS) {
            self.take_rrset(first);
            self.sign(zone, Section::Authority)?;
        } else {
            let cut = self.owner.clone();
            let apex = cut.labels() - zone.apex().label_count();
            if zone.signer().is_some() {
                self.put_nsec(
                    zone,
                    Section::Authority,
                    &cut,
                    apex,
                    vec![RecordType::NS],
                    zone.negative_soa_record().ttl(),
                )?;
            } else {
                self.prove(zone, zone.proof(&cut, apex, Claim::Denial));
                self.put_proofs()?;
            }
        }
        fits(self.message.put_back(&glue.0, glue.1))
    }

    /// Writes the authority section of a negative answer, and returns its RCODE.
    fn deny(
        &mut self,
        zone: &'s AuthoritativeZone,
        name: &QueryName,
        apex: usize,
        query_type: RecordType,
        rcode: u16,
    ) -> Result<u16> {
        if zone.signer().is_none() {
            self.put_rrset(zone, zone.apex(), zone.negative_soa_record())?;
            self.prove(zone, zone.proof(name, apex, Claim::Denial));
            return Ok(if zone.is_hashed_name(name, apex) { NXDOMAIN } else { rcode });
        }
        let types = match (query_type, rcode) {
            // RFC 9824 section 3.5.
            (compact::NXNAME, _) => return Ok(FORMERR),
            (_, NXDOMAIN) => vec![compact::NXNAME],
            _ => compact::types_at(self.snapshot, zone, name, apex, query_type),
        };
        // The NSEC record lists these two types, so it cannot deny them.
        if matches!(query_type, RecordType::NSEC | RecordType::RRSIG) {
            return self
                .put_nsec(zone, Section::Answer, name, apex, types, zone.negative_soa_record().ttl())
                .map(|()| NOERROR);
        }
        let soa = zone.negative_soa_record();
        let steered = self.snapshot.steering().lookup(zone, name, apex, query_type);
        let ttl = if steered.is_some_and(|steered| steered.denies_by_client(query_type)) { 0 } else { soa.ttl() };
        self.put_rrset_with_ttl(zone, zone.apex(), soa, ttl)?;
        self.put_nsec(zone, Section::Authority, name, apex, types, ttl)?;
        Ok(if self.message.confirm_compact_answer() { rcode } else { NOERROR })
    }

    fn prove(&mut self, zone: &'s AuthoritativeZone, proof: impl Iterator<Item = (&'s OwnerName, EncodedRrset<'s>)>) {
        for (owner, rrset) in proof {
            if !self.proofs.iter().any(|&(_, other, known)| other == owner && known == rrset) {
                self.proofs.push((zone, owner, rrset));
            }
        }
    }

    fn put_proofs(&mut self) -> Result {
        std::mem::take(&mut self.proofs)
            .into_iter()
            .try_for_each(|(zone, owner, rrset)| self.put_rrset(zone, owner, rrset))
    }

    /// Writes a stored RRset with its signatures to the authority section.
    fn put_rrset(&mut self, zone: &'s AuthoritativeZone, owner: &OwnerName, rrset: EncodedRrset<'_>) -> Result {
        self.put_rrset_with_ttl(zone, owner, rrset, rrset.ttl())
    }

    fn put_rrset_with_ttl(
        &mut self,
        zone: &'s AuthoritativeZone,
        owner: &OwnerName,
        rrset: EncodedRrset<'_>,
        ttl: Ttl,
    ) -> Result {
        let owner = owner.as_wire();
        let record_type = rrset.record_type();
        self.put(zone, Section::Authority, rrset.data().map(|(_, data)| RecordRef { owner, record_type, ttl, data }))
    }

    fn put_nsec(
        &mut self,
        zone: &'s AuthoritativeZone,
        section: Section,
        name: &QueryName,
        apex: usize,
        types: Vec<RecordType>,
        ttl: Ttl,
    ) -> Result {
        let data = compact::nsec_data(name, apex, types);
        self.put(zone, section, [RecordRef { owner: name.as_wire(), record_type: RecordType::NSEC, ttl, data: &data }])
    }

    /// Writes the records of one RRset, and their signatures.
    fn put<'r>(
        &mut self,
        zone: &'s AuthoritativeZone,
        section: Section,
        records: impl IntoIterator<Item = RecordRef<'r>>,
    ) -> Result {
        let first = self.message.octets().len();
        self.read_owner(HEADER);
        self.signing.rrset.clear();
        for record in records {
            let start = self.message.octets().len();
            fits(self.message.put_record(section, &record, Owner::within(HEADER, self.owner, 0)))?;
            self.signing.rrset.push(self.message.written(start));
        }
        self.read_owner(first);
        self.sign(zone, section)
    }

    /// Writes the signatures of the current RRset.
    fn sign(&mut self, zone: &'s AuthoritativeZone, section: Section) -> Result {
        let Some(&first) = self.signing.rrset.first() else { return Ok(()) };
        if let Some(signer) = zone.signer() {
            let ttl = self.signing.rrset.iter().map(|record| record.ttl).fold(signer.max_ttl(), Ttl::min);
            self.signing.rrset.iter().for_each(|record| self.message.set_ttl(*record, ttl));
            let signatures = self.signatures(signer, self.class(zone, first.record_type), first.record_type, ttl)?;
            return signatures.iter().try_for_each(|data| fits(self.message.put_signature(section, first, ttl, data)));
        }
        let apex = self.owner.labels() - zone.apex().label_count();
        for data in zone.signatures(self.owner, apex, first.record_type) {
            fits(self.message.put_signature(section, first, first.ttl, data))?;
        }
        if matches!(section, Section::Answer) && zone.wildcard_above(self.owner, apex).is_some() {
            self.prove(zone, zone.proof(self.owner, apex, Claim::Wildcard));
        }
        Ok(())
    }

    /// Classifies the current RRset.
    fn class(&self, zone: &AuthoritativeZone, record_type: RecordType) -> Class {
        let apex = self.owner.labels() - zone.apex().label_count();
        let view = zone.seen_from(self.snapshot.clients(), self.client, self.owner, apex).unwrap_or(zone);
        match record_type {
            RecordType::NSEC if self.is_missing => Class::Missing,
            _ if self.snapshot.steering().name_exists(view, self.owner, apex) => Class::Existing,
            RecordType::NSEC => Class::SynthesizedDenial,
            _ => Class::Synthesized,
        }
    }

    /// Signs the current RRset, unless the cache has its signatures. The order of the records does not matter.
    fn signatures(
        &mut self,
        signer: &dyn ZoneSigner,
        class: Class,
        record_type: RecordType,
        ttl: Ttl,
    ) -> Result<Signatures> {
        let Signing { classes, timer, limiter, is_refused, rrset, data, ranges, key, .. } = self.signing;
        data.clear();
        ranges.clear();
        for record in rrset {
            let start = data.len();
            self.message.canonical_data(*record, data);
            ranges.push(start..data.len());
        }
        ranges.sort_unstable_by_key(|range| &data[range.clone()]);
        ranges.dedup_by_key(|range| &data[range.clone()]);
        let sorted = || ranges.iter().map(|range| &data[range.clone()]);
        let owner = self.owner.as_wire();
        key.clear();
        for part in [&signer.identity().to_be_bytes()[..], &record_type.0.to_be_bytes(), &ttl.to_be_bytes(), owner] {
            key.extend_from_slice(part);
        }
        for one in sorted() {
            key.extend_from_slice(&one.len().to_le_bytes()[..2]);
            key.extend_from_slice(one);
        }
        let is_limited = |(limiter, policy): &(Arc<RateLimiter>, Arc<ArcSwap<Policy>>)| {
            policy.load().rate_limit.is_some_and(|limit| limiter.is_limiting(limit, self.client, &self.reply))
        };
        let (cache, budget) = &mut classes[class as usize];
        cache.get(key, self.now, || {
            let start = self.over_udp.then(*timer);
            if start.is_some_and(|start| budget.is_spent(start) || limiter.as_ref().is_some_and(is_limited)) {
                *is_refused = true;
                return Err(Failure::Truncated);
            }
            let signatures = signer.sign(owner, record_type, ttl, &sorted().collect::<Vec<_>>(), self.now);
            if let Some(start) = start {
                budget.charge(start, timer());
            }
            signatures.ok_or(Failure::NoKeys)
        })
    }
}
