//! Writing the records of a transfer into messages, with compressed names (RFC 1035 section 4.1.4).
//!
//! Every message begins with the question, so the apex is always at offset 12, and each owner takes at most its own
//! labels and a pointer. Names written earlier in the same message are pointed to; they are remembered in a table with
//! one slot per hash, so that a record costs the same in a zone of any size.

use mcdns_dns::RecordType;

use crate::{request::HEADER, wire::MAX_POINTER_OFFSET};

/// Most names that are remembered in one message; a power of two. A message of 16 KB has about as many records.
const SLOTS: usize = 512;
/// Length of type, class and TTL, which precede RDLENGTH.
const FIXED: usize = 8;
/// The multiplier of Fibonacci hashing: 2⁶⁴ divided by the golden ratio.
const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

/// The compression table of the message that is being written.
#[derive(Debug)]
pub(super) struct Names {
    apex: Box<[u8]>,
    slots: Vec<Slot>,
    /// The labels written so far, one name after the other.
    text: Vec<u8>,
    /// Number of the current message; slots of earlier ones are free.
    message: u32,
}

#[derive(Debug, Clone, Copy, Default)]
struct Slot {
    message: u32,
    /// Offset in the message.
    at: u16,
    /// Where its labels start in `text`.
    start: u32,
    length: u8,
}

impl Names {
    /// A table for messages whose question name is `apex`, in wire format.
    pub(super) fn new(apex: &[u8]) -> Self {
        Self { apex: apex.into(), slots: vec![Slot::default(); SLOTS], text: Vec::new(), message: 1 }
    }

    /// Starts a new message.
    pub(super) fn clear(&mut self) {
        self.text.clear();
        self.message += 1;
    }

    /// Appends a record: `labels` precede the apex, and `record` holds the fields from TYPE through RDATA. False, with
    /// nothing appended, if `out` would become longer than `limit`; then the message is complete.
    pub(super) fn put(&mut self, out: &mut Vec<u8>, limit: usize, labels: &[u8], record: &[u8]) -> bool {
        let start = out.len();
        self.put_name(out, labels);
        match self.target(record) {
            Some(target) => {
                out.extend_from_slice(&record[..FIXED + 2]);
                let data = out.len();
                self.put_name(out, target);
                let length = u16::try_from(out.len() - data).unwrap_or(u16::MAX);
                out[data - 2..data].copy_from_slice(&length.to_be_bytes());
            }
            None => out.extend_from_slice(record),
        }
        if out.len() > limit {
            out.truncate(start);
            return false;
        }
        true
    }

    /// The labels below the apex of a name in RDATA that belongs to the zone and may be compressed (RFC 3597 section
    /// 4).
    fn target<'r>(&self, record: &'r [u8]) -> Option<&'r [u8]> {
        let record_type = RecordType(u16::from_be_bytes([record[0], record[1]]));
        if !matches!(record_type, RecordType::NS | RecordType::CNAME | RecordType::PTR) {
            return None;
        }
        let labels = record[FIXED + 2..].strip_suffix(&*self.apex)?;
        let mut at = 0;
        while at < labels.len() {
            at += 1 + usize::from(labels[at]);
        }
        (at == labels.len()).then_some(labels)
    }

    fn put_name(&mut self, out: &mut Vec<u8>, labels: &[u8]) {
        let text = self.text.len();
        let mut at = 0;
        let mut target = HEADER;
        while at < labels.len() {
            let rest = &labels[at..];
            let slot = &mut self.slots[slot_of(rest)];
            if slot.message == self.message
                && self.text.get(slot.start as usize..slot.start as usize + usize::from(slot.length)) == Some(rest)
            {
                target = usize::from(slot.at);
                break;
            }
            let here = out.len() + at;
            if let (true, Ok(here), Ok(start), Ok(length)) =
                (here <= MAX_POINTER_OFFSET, u16::try_from(here), u32::try_from(text + at), u8::try_from(rest.len()))
            {
                *slot = Slot { message: self.message, at: here, start, length };
            }
            at += 1 + usize::from(labels[at]);
        }
        if at > 0 {
            // Store the full name, including a suffix that a pointer replaces, because the new slots refer to that
            // suffix too.
            self.text.extend_from_slice(labels);
        }
        out.extend_from_slice(&labels[..at]);
        out.extend_from_slice(&(0xc000 | u16::try_from(target).unwrap_or(0)).to_be_bytes());
    }
}

/// The slot of a name. Names that collide are merely not compressed.
fn slot_of(labels: &[u8]) -> usize {
    let mut hash = labels.len() as u64;
    for chunk in labels.chunks(8) {
        let mut word = [0; 8];
        word[..chunk.len()].copy_from_slice(chunk);
        hash = (hash ^ u64::from_le_bytes(word)).wrapping_mul(MULTIPLIER);
        hash ^= hash >> 32;
    }
    (hash.wrapping_mul(MULTIPLIER) >> 32) as usize & (SLOTS - 1)
}
