//! Response rate limiting, as NSD and BIND do it.
//!
//! An attacker who forges a victim's address in UDP queries makes the server send answers to the victim. Such a flood
//! causes many answers of one kind for one network, while the genuine queries of a resolver in that network are mostly
//! of other kinds. So answers are counted by network and kind:
//!
//! ```text
//!   prefix of the address + kind ──► keyed hash ──► line of 8 buckets ──► rate ──► send, slip (TC) or drop
//! ```
//!
//! The kind is the RRset that answers (a wildcard's, whatever the name; for a referral, the delegation's name servers),
//! or the zone, separately for NXDOMAIN, NODATA and errors. These are NSD's classes and what BIND calls the imputed
//! name. The rate decays as in NSD: by half each second, so that it settles at twice the number of answers per second,
//! and a sudden flood is stopped within its first second.
//!
//! Invariants: only UDP is limited; clients with a valid server cookie or signature are exempt (RFC 7873 section 5.1:
//! their address is not forged). The table has a fixed size and is shared by all threads; it takes no lock and
//! allocates nothing, and a bucket is a single word that is changed atomically. The hash has a random key, so that an
//! attacker cannot target another client's bucket. The bucket with the lowest rate is evicted, so that a flood from
//! changing addresses does not erase the state of another flood. A slipped answer is no longer than the query.
//!
//! To *slip* an answer is to send it with TC set and without records, so that a real client retries over TCP.

use std::{
    array,
    hash::{BuildHasher as _, RandomState},
    net::IpAddr,
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use mcdns_dns::RecordType;

use crate::{
    request::{HEADER, number, skip_name},
    respond::Reply,
    wire::{OPT, RECORD_HEAD, TC},
};

/// Lines of the table, a power of two: 131,072 buckets in 1 MiB. NSD has 1,000,000 of 24 octets by default, but gives
/// up a bucket whenever another network or kind needs it.
const LINES: usize = 1 << 14;
/// Buckets of a line, which is one cache line.
const WAYS: usize = 8;
/// Attempts to update a bucket that other threads change at the same time, before the answer goes uncounted.
const TRIES: usize = 64;
/// Minimum interval between log lines, in seconds: a flood of queries must not become a flood of log lines.
const LOG_EVERY: u64 = 10;
/// Longest answer that slips, in octets: header, question and a short OPT record.
const MAX_SLIP_LENGTH: usize = 512;

/// How many answers a client network gets; applies to UDP only.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateLimit {
    /// Answers of one kind to one client network per second; 0 means no limit, and values above 65,535 count as 65,535.
    pub responses_per_second: u32,
    /// One in this many answers above the limit is sent with TC set and no records, so that real clients retry over
    /// TCP; 0 drops all of them, 1 none.
    pub slip: u32,
    /// Prefix length that makes one client network of IPv4 addresses.
    pub ipv4_prefix: u8,
    /// Prefix length that makes one client network of IPv6 addresses.
    pub ipv6_prefix: u8,
}

impl Default for RateLimit {
    /// NSD's defaults (`rrl-ratelimit`, `rrl-slip`, `rrl-ipv4-prefix-length`), but /56 for IPv6 as in BIND: a provider
    /// gives each customer about that many addresses.
    fn default() -> Self {
        Self { responses_per_second: 200, slip: 2, ipv4_prefix: 24, ipv6_prefix: 56 }
    }
}

impl RateLimit {
    fn allows(self, rate: u64) -> bool {
        // A bucket's rate settles at twice the answers per second, so the limit is doubled too. It is capped below the
        // largest rate that a bucket can store, so that it can always be exceeded.
        rate < (u64::from(self.responses_per_second) * 2).min(MAX_COUNT - 1)
    }

    fn exempts(self, reply: &Reply<'_>) -> bool {
        reply.trusted || self.responses_per_second == 0
    }
}

/// Counts of rate limiting since the start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RateLimitTotals {
    /// Answers above the limit: the sum of `slipped` and `dropped`.
    pub limited: u64,
    /// Answers that were sent with TC set and without records.
    pub slipped: u64,
    /// Answers that were not sent.
    pub dropped: u64,
}

/// The table of one server.
#[derive(Debug)]
pub(crate) struct RateLimiter {
    seed: RandomState,
    start: Instant,
    /// Allocated when the first answer is counted.
    lines: OnceLock<Box<[Line]>>,
    slipped: AtomicU64,
    dropped: AtomicU64,
    /// The second in which a line was last logged.
    logged: AtomicU64,
}

/// What to do with an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Send,
    Slip,
    Drop,
}

/// An answer with TC set and without records.
#[derive(Debug)]
pub(crate) struct Slipped {
    octets: [u8; MAX_SLIP_LENGTH],
    length: usize,
}

/// A cache line of buckets, within which eviction happens.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Line([AtomicU64; WAYS]);

/// A bucket, as the word that holds it: tag (20 bits), second (10), rate (17), counter (17).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Bucket {
    tag: u64,
    second: u64,
    rate: u64,
    counter: u64,
}

const TAG_BITS: u32 = 20;
const SECOND_BITS: u32 = 10;
const COUNT_BITS: u32 = 17;
/// Largest rate and counter. A rate is twice the number of answers per second.
const MAX_COUNT: u64 = (1 << COUNT_BITS) - 1;
/// After this many seconds nothing is left of a rate (as in NSD).
const DECAY_SECONDS: u64 = 16;

impl Default for RateLimiter {
    fn default() -> Self {
        Self::new()
    }
}

impl RateLimiter {
    pub(crate) fn new() -> Self {
        Self {
            seed: RandomState::new(),
            start: Instant::now(),
            lines: OnceLock::new(),
            slipped: AtomicU64::new(0),
            dropped: AtomicU64::new(0),
            logged: AtomicU64::new(0),
        }
    }

    pub(crate) fn totals(&self) -> RateLimitTotals {
        let (slipped, dropped) = (self.slipped.load(Ordering::Relaxed), self.dropped.load(Ordering::Relaxed));
        RateLimitTotals { limited: slipped + dropped, slipped, dropped }
    }

    /// Counts an answer and decides what to do with it.
    #[cold]
    pub(crate) fn decide(&self, limit: RateLimit, client: IpAddr, reply: &Reply<'_>) -> Verdict {
        self.decide_at(self.start.elapsed().as_secs(), limit, client, reply)
    }

    /// True if [`RateLimiter::decide`] would not send this answer now. It counts nothing.
    pub(crate) fn is_limiting(&self, limit: RateLimit, client: IpAddr, reply: &Reply<'_>) -> bool {
        if limit.exempts(reply) {
            return false;
        }
        let (line, tag) = self.line(self.seed.hash_one((network(client, limit), Kind::of(reply))));
        let matching =
            line.iter().map(|word| Bucket::unpack(word.load(Ordering::Relaxed))).find(|bucket| bucket.tag == tag);
        matching.is_some_and(|bucket| !limit.allows(bucket.counted(self.start.elapsed().as_secs()).projected_rate()))
    }

    fn decide_at(&self, now: u64, limit: RateLimit, client: IpAddr, reply: &Reply<'_>) -> Verdict {
        if limit.exempts(reply) {
            return Verdict::Send;
        }
        let network = network(client, limit);
        let kind = Kind::of(reply);
        let rate = self.count(self.seed.hash_one((network, kind)), now);
        if limit.allows(rate) {
            return Verdict::Send;
        }
        self.log(now, network, kind);
        let turn = self.slipped.load(Ordering::Relaxed) + self.dropped.load(Ordering::Relaxed);
        // Random, as in NSD, so that an attacker cannot control which answers slip.
        let slips = match u64::from(limit.slip) {
            0 => false,
            slip => self.seed.hash_one(turn).is_multiple_of(slip),
        };
        let (counter, verdict) = if slips { (&self.slipped, Verdict::Slip) } else { (&self.dropped, Verdict::Drop) };
        counter.fetch_add(1, Ordering::Relaxed);
        verdict
    }

    /// The line and the tag of the bucket with this hash.
    #[inline]
    fn line(&self, hash: u64) -> (&[AtomicU64; WAYS], u64) {
        let lines = self.lines.get_or_init(|| (0..LINES).map(|_| Line::default()).collect());
        // The lowest bits of the hash choose the line, the highest are the tag.
        let line = &lines[usize::try_from(hash % LINES as u64).unwrap_or(0)].0;
        (line, hash >> (u64::BITS - TAG_BITS))
    }

    /// Counts one answer in the bucket of this hash, and returns the rate of the bucket.
    fn count(&self, hash: u64, now: u64) -> u64 {
        let (line, tag) = self.line(hash);
        for _ in 0..TRIES {
            let words: [u64; WAYS] = array::from_fn(|way| line[way].load(Ordering::Relaxed));
            let matching = (0..WAYS).find(|&way| words[way] != 0 && Bucket::unpack(words[way]).tag == tag);
            // The bucket with the lowest rate is evicted.
            let quietest = || (0..WAYS).min_by_key(|&way| Bucket::unpack(words[way]).at(now).projected_rate());
            let Some(way) = matching.or_else(quietest) else { return 0 };
            let bucket = match matching {
                Some(way) => Bucket::unpack(words[way]).counted(now),
                None => Bucket { tag, second: now, rate: 0, counter: 1 },
            };
            let change = line[way].compare_exchange(words[way], bucket.pack(), Ordering::Relaxed, Ordering::Relaxed);
            if change.is_ok() {
                return bucket.projected_rate();
            }
        }
        0
    }

    fn log(&self, now: u64, (address, prefix): (IpAddr, u8), kind: Kind) {
        // Counted from 1, so that 0 means "never".
        let (now, last) = (now + 1, self.logged.load(Ordering::Relaxed));
        if (last == 0 || now.saturating_sub(last) >= LOG_EVERY)
            && self.logged.compare_exchange(last, now, Ordering::Relaxed, Ordering::Relaxed).is_ok()
        {
            tracing::warn!(%address, prefix, kind = kind.name(), "answers to this network are rate limited");
        }
    }
}

impl Slipped {
    /// The answer that is sent in place of `reply`: TC set, no records except OPT, no longer than the request.
    #[cold]
    pub(crate) fn new(request: &[u8], reply: &[u8]) -> Self {
        let mut octets = [0; MAX_SLIP_LENGTH];
        let end = question_end(reply).unwrap_or(HEADER);
        octets[..end].copy_from_slice(&reply[..end]);
        octets[2] |= TC;
        octets[6..HEADER].fill(0);
        let mut length = end;
        // RFC 6891 section 6.1.1: "If an OPT record is present in a received request, compliant responders MUST
        // include an OPT record in their respective responses."
        if let Some(opt) = find_opt(reply, end) {
            let options_fit = end + opt.len() <= request.len().min(MAX_SLIP_LENGTH);
            let taken = if options_fit { opt } else { &opt[..OPT] };
            length += taken.len();
            octets[end..length].copy_from_slice(taken);
            if !options_fit {
                octets[length - 2..length].fill(0);
            }
            octets[HEADER - 1] = 1;
        }
        Self { octets, length }
    }

    pub(crate) fn octets(&self) -> &[u8] {
        &self.octets[..self.length]
    }
}

impl Bucket {
    fn unpack(word: u64) -> Self {
        let field = |shift: u32, bits: u32| word >> shift & ((1 << bits) - 1);
        Self {
            tag: field(SECOND_BITS + 2 * COUNT_BITS, TAG_BITS),
            second: field(2 * COUNT_BITS, SECOND_BITS),
            rate: field(COUNT_BITS, COUNT_BITS),
            counter: field(0, COUNT_BITS),
        }
    }

    fn pack(self) -> u64 {
        let second = self.second % (1 << SECOND_BITS);
        self.tag << (SECOND_BITS + 2 * COUNT_BITS)
            | second << (2 * COUNT_BITS)
            | self.rate.min(MAX_COUNT) << COUNT_BITS
            | self.counter.min(MAX_COUNT)
    }

    /// Returns the bucket with its rate decayed to the second `now`. Seconds are stored modulo 1,024, so a bucket that
    /// is exactly that old does not decay. This affects only the same client network and kind.
    fn at(self, now: u64) -> Self {
        match now.wrapping_sub(self.second) % (1 << SECOND_BITS) {
            0 => self,
            // Each second halves the rate and adds that second's count. The skipped seconds had no answers.
            passed @ 1..DECAY_SECONDS => {
                Self { second: now, rate: (self.rate >> passed) + (self.counter >> (passed - 1)), counter: 0, ..self }
            }
            _ => Self { second: now, rate: 0, counter: 0, ..self },
        }
    }

    /// The bucket with one more answer.
    fn counted(self, now: u64) -> Self {
        let before = self.at(now);
        Self { counter: before.counter + 1, ..before }
    }

    /// The rate, or the value that it is rising to if that is higher.
    fn projected_rate(self) -> u64 {
        if self.counter > self.rate / 2 { self.counter + self.rate / 2 } else { self.rate }
    }
}

/// The kind of an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Kind {
    /// Data or a referral, by RRset.
    Data(usize),
    /// The answer to a question of type ANY, by RRset.
    Any(usize),
    /// Counted by zone.
    NoData(u64),
    NxDomain(u64),
    Error(u64),
}

impl Kind {
    fn of(reply: &Reply<'_>) -> Self {
        match reply.rcode {
            0 if reply.source > Reply::MISSING_NAME => match reply.record_type {
                RecordType::ANY => Self::Any(reply.source),
                _ => Self::Data(reply.source),
            },
            0 if reply.source == 0 => Self::NoData(reply.zone),
            0 | 3 => Self::NxDomain(reply.zone),
            _ => Self::Error(reply.zone),
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Data(_) => "data",
            Self::Any(_) => "any",
            Self::NoData(_) => "nodata",
            Self::NxDomain(_) => "nxdomain",
            Self::Error(_) => "error",
        }
    }
}

/// The network that a client belongs to.
fn network(client: IpAddr, limit: RateLimit) -> (IpAddr, u8) {
    match client.to_canonical() {
        IpAddr::V4(address) => {
            let mask = u32::MAX.checked_shl(32_u32.saturating_sub(limit.ipv4_prefix.into())).unwrap_or(0);
            (IpAddr::V4((address.to_bits() & mask).into()), limit.ipv4_prefix)
        }
        IpAddr::V6(address) => {
            let mask = u128::MAX.checked_shl(128_u32.saturating_sub(limit.ipv6_prefix.into())).unwrap_or(0);
            (IpAddr::V6((address.to_bits() & mask).into()), limit.ipv6_prefix)
        }
    }
}

/// End of the question of one of our answers; `None` if it has no question.
fn question_end(reply: &[u8]) -> Option<usize> {
    (number(reply, 4) == 1).then(|| Some(skip_name(reply, HEADER)? + 4).filter(|&end| end <= reply.len()))?
}

/// The OPT record of one of our answers, whose records start at `at`.
fn find_opt(reply: &[u8], mut at: usize) -> Option<&[u8]> {
    for _ in 0..u32::from(number(reply, 6)) + u32::from(number(reply, 8)) + u32::from(number(reply, 10)) {
        let head = skip_name(reply, at)?;
        let fixed = reply.get(head..head + RECORD_HEAD)?;
        let end = head + RECORD_HEAD + usize::from(number(fixed, 8));
        let record = reply.get(at..end)?;
        if number(fixed, 0) == RecordType::OPT.0 {
            return Some(record);
        }
        at = end;
    }
    None
}

#[cfg(test)]
mod tests;
