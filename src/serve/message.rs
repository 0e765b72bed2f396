//! Writes an answer, RRset by RRset, into a buffer with a limit.
//!
//! Owner names are always compressed, names in RDATA only in referrals and if the answer does not fit otherwise: see
//! [`packed`].
//!
//! A message that is being rewritten with compressed RDATA, because it did not fit, is called *packed*.

mod packed;
mod written;

use mcdns_dns::{RecordType, Ttl};
use mcdns_zone::{EncodedRrset, QueryName, RecordRef, Window};

use crate::{
    edns::ReplyOptions,
    request::{CLASS_IN, Edns, HEADER, Question},
    wire::{AA, CD, CO, DO, MAX_POINTER_OFFSET, OPCODE, OPT, QR, RD, RECORD_HEAD, TC},
};

pub(crate) use written::Written;

/// Longest character string in octets (RFC 1035 section 3.3).
const MAX_STRING: usize = 255;

/// The value of `Message::counts` for one question and no records.
const ONE_QUESTION: u64 = 1 << 48;

/// The record sections of a message. Each discriminant is the bit offset of the section's count in `Message::counts`.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Section {
    Answer = 32,
    Authority = 16,
    Additional = 0,
}

impl Section {
    /// The increment that adds `records` to this section's count. The records fit into 65,535 octets, so no count
    /// overflows into the next.
    #[inline]
    fn count(self, records: u16) -> u64 {
        u64::from(records) << self as u32
    }
}

/// An owner name that occurs uncompressed at offset `at`. A compression pointer refers to it if it is in range.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Owner<'a> {
    /// Its offset in the message.
    pub(crate) at: usize,
    /// The owner is `name` from this label on.
    pub(crate) name: &'a QueryName,
    pub(crate) label: usize,
}

impl<'a> Owner<'a> {
    /// The name from its label `label` on, if the whole name is at `offset`.
    #[inline]
    pub(crate) fn within(offset: usize, name: &'a QueryName, label: usize) -> Self {
        Self { at: offset.saturating_add(name.start(label)), name, label }
    }
}

/// Length limit of a message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limit {
    /// For the whole message, in octets.
    pub(crate) octets: usize,
    /// Octets of the limit that are reserved for a TSIG record.
    pub(crate) reserve: usize,
}

/// An answer being written. It never exceeds its limit, and contains each RRset either in full or not at all.
pub(crate) struct Message<'a> {
    out: &'a mut [u8],
    at: usize,
    /// The maximum length, excluding the space reserved for the OPT record. For a packed message it is 0, which makes
    /// every uncompressed copy of an RRset fail and fall back to compression.
    limit: usize,
    /// The limit of a packed message, otherwise 0.
    packed: usize,
    /// The four counts of the header as one number, the additional section in the lowest bits.
    counts: u64,
    edns: Option<Edns>,
    /// The EDNS flags of the request that the answer repeats.
    echoed: u8,
    pub(crate) authoritative: bool,
    pub(crate) truncated: bool,
}

impl<'a> Message<'a> {
    /// Starts with the header and the question of `request`, `question_end` octets in total.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call keeps the message in memory instead of registers")]
    pub(crate) fn start(
        out: &'a mut [u8],
        request: &[u8],
        question_end: usize,
        limit: usize,
        edns: Option<Edns>,
    ) -> Self {
        out[..question_end].copy_from_slice(&request[..question_end]);
        let limit = limit.min(out.len()) - if edns.is_some() { OPT } else { 0 };
        let (at, counts) = (question_end, ONE_QUESTION);
        Self { out, at, limit, packed: 0, counts, edns, echoed: DO, authoritative: false, truncated: false }
    }

    /// Starts with the header and the question, if there is one. Reserves space for an OPT record with `options` octets
    /// of options, and for a TSIG record.
    pub(crate) fn start_with(
        out: &'a mut [u8],
        request: &[u8],
        question: Option<&Question>,
        limit: Limit,
        edns: Option<Edns>,
        options: usize,
    ) -> Self {
        out[..HEADER].copy_from_slice(&request[..HEADER]);
        let at = question.map_or(HEADER, |question| question.end);
        out[HEADER..at].copy_from_slice(&request[HEADER..at]);
        let reserved = limit.reserve + if edns.is_some() { OPT + options } else { 0 };
        let limit = limit.octets.min(out.len()).saturating_sub(reserved);
        let counts = if question.is_some() { ONE_QUESTION } else { 0 };
        Self { out, at, limit, packed: 0, counts, edns, echoed: DO, authoritative: false, truncated: false }
    }

    /// True if the client accepts DNSSEC records that it did not ask for (RFC 3225).
    pub(crate) fn wants_dnssec(&self) -> bool {
        self.edns.is_some_and(|edns| edns.flags & DO != 0)
    }

    /// True, and confirmed in the answer, if the client accepts NXDOMAIN with a compact denial (RFC 9824 section 5.1).
    pub(crate) fn confirm_compact_answer(&mut self) -> bool {
        self.echoed |= CO;
        self.edns.is_some_and(|edns| edns.flags & CO != 0)
    }

    /// Removes all records, leaving the header and the question, which end at `question_end`.
    pub(crate) fn keep_question(&mut self, question_end: usize) {
        self.at = question_end;
        self.counts &= ONE_QUESTION;
    }

    /// The octets written so far.
    pub(crate) fn octets(&self) -> &[u8] {
        &self.out[..self.at]
    }

    /// Octets left for records.
    pub(crate) fn room(&self) -> usize {
        self.limit().saturating_sub(self.at)
    }

    /// The limit, packed or not.
    fn limit(&self) -> usize {
        self.limit.max(self.packed)
    }

    /// Appends to the answer section records that were encoded for this position and fit.
    pub(crate) fn put_encoded(&mut self, records: &[u8], count: u16) {
        let end = self.at + records.len();
        if end <= self.limit() {
            self.out[self.at..end].copy_from_slice(records);
            self.at = end;
            self.counts += Section::Answer.count(count);
        }
    }

    /// Appends a whole RRset at the name of the question as it is stored; `None`, with nothing written, if that does
    /// not fit. [`Message::put`] does more: any name, and a packed message.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "nearly every answer takes this path, and a call would double its cost")]
    pub(crate) fn put_direct(&mut self, section: Section, rrset: EncodedRrset<'_>) -> Option<usize> {
        let start = self.at;
        let octets = rrset.octets();
        let end = start + octets.len();
        if end > self.limit {
            return None;
        }
        // The owner of a stored record is already a compression pointer to the question, so a plain copy is enough.
        self.out[start..end].copy_from_slice(octets);
        self.at = end;
        self.counts += section.count(rrset.records());
        Some(start)
    }

    /// Like [`Message::put_direct`] for a window in the answer section. A *window* is a run of consecutive records of
    /// an address RRset, which may wrap around to its start.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "as for `put_direct`")]
    pub(crate) fn put_window_direct(&mut self, window: Window<'_>) -> bool {
        let [first, last] = window.parts;
        let end = self.at + (first.len() + last.len());
        if end > self.limit {
            return false;
        }
        let (front, back) = self.out[self.at..end].split_at_mut(first.len());
        self.at = end;
        self.counts += Section::Answer.count(window.records);
        front.copy_from_slice(first);
        if !last.is_empty() {
            back.copy_from_slice(last);
        }
        true
    }

    /// Like [`Message::put`] for addresses; false, with nothing written, if they do not all fit.
    pub(crate) fn put_window(&mut self, section: Section, window: Window<'_>, owner: Owner<'_>) -> bool {
        let before = (self.at, self.counts);
        let fits = window.rrsets().all(|rrset| self.put(section, rrset, owner).is_some());
        if !fits {
            (self.at, self.counts) = before;
        }
        fits
    }

    /// Appends a whole RRset and returns its offset; `None`, with nothing written, if it does not fit.
    #[inline]
    pub(crate) fn put(&mut self, section: Section, rrset: EncodedRrset<'_>, owner: Owner<'_>) -> Option<usize> {
        if owner.at > MAX_POINTER_OFFSET {
            return self.put_far(section, rrset, owner);
        }
        let Some(start) = self.put_direct(section, rrset) else { return self.put_packed(section, rrset, owner.at) };
        if owner.at != HEADER {
            let pointer = pointer_to(owner.at);
            let written = &mut self.out[start..self.at];
            for (data, _) in rrset.data() {
                written[data - RECORD_HEAD - 2..data - RECORD_HEAD].copy_from_slice(&pointer);
            }
        }
        Some(start)
    }

    /// Appends a CNAME whose target the caller writes: `write` gets the remaining room and returns how much of it it
    /// used. Returns the offset of the target; `None` if it does not fit.
    pub(crate) fn put_alias(
        &mut self,
        ttl: Ttl,
        owner: Owner<'_>,
        write: impl FnOnce(&mut [u8]) -> Option<usize>,
    ) -> Option<usize> {
        let head = self.put_owner(self.at, owner)?;
        let data = head + RECORD_HEAD;
        let length = write(self.out.get_mut(data..self.limit())?)?;
        let fixed = &mut self.out[head..data];
        fixed[..2].copy_from_slice(&RecordType::CNAME.0.to_be_bytes());
        fixed[2..4].copy_from_slice(&CLASS_IN.to_be_bytes());
        fixed[4..8].copy_from_slice(&ttl.to_be_bytes());
        fixed[8..].copy_from_slice(&u16::try_from(length).ok()?.to_be_bytes());
        self.at = data + length;
        self.counts += Section::Answer.count(1);
        Some(data)
    }

    /// Appends one record of class IN. Its `owner`, in lower case, is compressed with a pointer to `known` where they
    /// have labels in common. False, with nothing written, if it does not fit.
    pub(crate) fn put_record(&mut self, section: Section, record: &RecordRef<'_>, known: Owner<'_>) -> bool {
        let (front, pointer) = compress(record.owner, known);
        let tail: &[u8] = pointer.as_ref().map_or(&[0], |pointer| &pointer[..]);
        let Ok(length) = u16::try_from(record.data.len()) else { return false };
        let head = self.at + front.len() + tail.len();
        let end = head + RECORD_HEAD + record.data.len();
        if end > self.limit() {
            return false;
        }
        let out = &mut self.out[self.at..end];
        let (owner, rest) = out.split_at_mut(front.len() + tail.len());
        owner[..front.len()].copy_from_slice(front);
        owner[front.len()..].copy_from_slice(tail);
        rest[..2].copy_from_slice(&record.record_type.0.to_be_bytes());
        rest[2..4].copy_from_slice(&CLASS_IN.to_be_bytes());
        rest[4..8].copy_from_slice(&record.ttl.to_be_bytes());
        rest[8..RECORD_HEAD].copy_from_slice(&length.to_be_bytes());
        rest[RECORD_HEAD..].copy_from_slice(record.data);
        self.at = end;
        self.counts += section.count(1);
        true
    }

    /// Appends a TXT record of class CH and TTL 0 at the name of the question; false, with nothing written, if it does
    /// not fit.
    pub(crate) fn put_chaos_text(&mut self, text: &str) -> bool {
        let mut record = vec![0xc0, 12, 0, 16, 0, 3, 0, 0, 0, 0, 0, 0];
        let data = record.len();
        // "One or more <character-string>s" (RFC 1035 section 3.3.14): an empty text is one empty string.
        let nothing = text.is_empty().then_some(&[][..]);
        for part in text.as_bytes().chunks(MAX_STRING).chain(nothing) {
            record.push(u8::try_from(part.len()).unwrap_or(0));
            record.extend_from_slice(part);
        }
        let Ok(length) = u16::try_from(record.len() - data) else { return false };
        record[data - 2..data].copy_from_slice(&length.to_be_bytes());
        let end = self.at + record.len();
        if end > self.limit() {
            return false;
        }
        self.out[self.at..end].copy_from_slice(&record);
        self.at = end;
        self.counts += Section::Answer.count(1);
        true
    }

    /// Completes the header and the OPT record, and returns the length of the message. `payload` is the largest UDP
    /// message that we accept.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call keeps the message in memory instead of registers")]
    pub(crate) fn finish(mut self, request: &[u8], rcode: u16, payload: u16) -> usize {
        if let Some(edns) = self.edns {
            self.put_opt(edns, rcode, payload);
        }
        self.put_header(request, rcode);
        self.at
    }

    /// Like [`Message::finish`], with options in the OPT record, if there is one; the buffer beyond `limit` stays free.
    /// Whether there is a question is read from the header.
    pub(crate) fn finish_with(
        mut self,
        request: &[u8],
        rcode: u16,
        payload: u16,
        limit: Limit,
        options: &ReplyOptions<'_>,
    ) -> usize {
        if let Some(edns) = self.edns {
            self.put_opt(edns, rcode, payload);
            let room = limit.octets.min(self.out.len());
            let length = options.write(&mut self.out[..room], self.at, limit.reserve);
            let [high, low] = length.to_be_bytes();
            (self.out[self.at - 2], self.out[self.at - 1]) = (high, low);
            self.at += usize::from(length);
        }
        self.put_header(request, rcode);
        self.at
    }

    #[inline]
    fn put_opt(&mut self, edns: Edns, rcode: u16, payload: u16) {
        let [high, low] = payload.to_be_bytes();
        // RFC 6891 section 6.1.3: the OPT record holds the upper 8 bits of the 12-bit RCODE.
        let [_, extended] = (rcode >> 4).to_be_bytes();
        let opt = [0, 0, 41, high, low, extended, 0, edns.flags & self.echoed, 0, 0, 0];
        self.out[self.at..self.at + OPT].copy_from_slice(&opt);
        self.at += OPT;
        self.counts += Section::Additional.count(1);
    }

    #[inline]
    fn put_header(&mut self, request: &[u8], rcode: u16) {
        let low = rcode.to_be_bytes()[1];
        let authoritative = if self.authoritative { AA } else { 0 };
        let truncated = if self.truncated { TC } else { 0 };
        let header = &mut self.out[..HEADER];
        header[2] = QR | request[2] & (OPCODE | RD) | authoritative | truncated;
        header[3] = request[3] & CD | low & 0x0f;
        header[4..].copy_from_slice(&self.counts.to_be_bytes());
    }

    /// Like [`Message::put`], for owners beyond the reach of a pointer: each record gets its owner in full.
    #[cold]
    fn put_far(&mut self, section: Section, rrset: EncodedRrset<'_>, owner: Owner<'_>) -> Option<usize> {
        let (start, limit) = (self.at, self.limit());
        let mut at = start;
        for (data_at, data) in rrset.data() {
            let head = self.put_owner(at, owner)?;
            let record = &rrset.octets()[data_at - RECORD_HEAD..data_at + data.len()];
            let end = head + record.len();
            self.out.get_mut(head..end).filter(|_| end <= limit)?.copy_from_slice(record);
            at = end;
        }
        self.at = at;
        self.counts += section.count(rrset.records());
        Some(start)
    }

    /// Writes an owner, as a pointer if one can reach it, and returns where it ends. Does not advance the message.
    fn put_owner(&mut self, at: usize, owner: Owner<'_>) -> Option<usize> {
        let pointer = pointer_to(owner.at);
        let name = if owner.at > MAX_POINTER_OFFSET { owner.name.suffix(owner.label) } else { &pointer };
        let (end, limit) = (at + name.len(), self.limit());
        self.out.get_mut(at..end).filter(|_| end <= limit)?.copy_from_slice(name);
        Some(end)
    }
}

/// The labels of `owner` that have to be written, and the pointer that follows them; `None` if all labels are written.
fn compress<'o>(owner: &'o [u8], known: Owner<'_>) -> (&'o [u8], Option<[u8; 2]>) {
    let labels = known.name.labels();
    let mut left = 0;
    let mut at = 0;
    while owner[at] != 0 {
        left += 1;
        at += 1 + usize::from(owner[at]);
    }
    let end = at;
    at = 0;
    while left > 0 {
        if left <= labels && owner[at..] == *known.name.suffix(labels - left) {
            let offset = known.at.saturating_add(known.name.start(labels - left) - known.name.start(known.label));
            return if offset > MAX_POINTER_OFFSET {
                (&owner[..end], None)
            } else {
                (&owner[..at], Some(pointer_to(offset)))
            };
        }
        left -= 1;
        at += 1 + usize::from(owner[at]);
    }
    (&owner[..end], None)
}

/// Increments the count of additional records in the header of a message.
pub(crate) fn count_additional(message: &mut [u8]) {
    if let Some([high, low]) = message.get_mut(10..HEADER) {
        [*high, *low] = u16::from_be_bytes([*high, *low]).wrapping_add(1).to_be_bytes();
    }
}

/// A compression pointer; `at` must be within its reach.
#[inline]
#[expect(clippy::cast_possible_truncation, reason = "the caller compares with the farthest octet")]
fn pointer_to(at: usize) -> [u8; 2] {
    (0xc000 | (at as u16 & 0x3fff)).to_be_bytes()
}
