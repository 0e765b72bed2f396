//! Reads back the records of an answer, so that DNSSEC signatures can be added to it.

use std::ops::Range;

use mcdns_dns::{RecordType, Ttl};

use super::{Message, ONE_QUESTION, Section, pointer_to};
use crate::{
    request::{CLASS_IN, number},
    wire::{MAX_POINTER_OFFSET, RECORD_HEAD},
};

/// A record in a message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Written {
    /// The offset of its owner.
    pub(crate) start: usize,
    /// The offset of its RDATA.
    data: usize,
    pub(crate) end: usize,
    pub(crate) record_type: RecordType,
    pub(crate) ttl: Ttl,
}

impl Written {
    fn owner(self) -> Range<usize> {
        self.start..self.data - RECORD_HEAD
    }
}

impl Message<'_> {
    /// The number of records in a section.
    pub(crate) fn count(&self, section: Section) -> u16 {
        let [.., high, low] = (self.counts >> section as u32).to_be_bytes();
        u16::from_be_bytes([high, low])
    }

    /// The record at an offset.
    pub(crate) fn written(&self, start: usize) -> Written {
        let (data, end) = self.record_at(start);
        let head = &self.out[data - RECORD_HEAD..data];
        let ttl = u32::from_be_bytes([head[4], head[5], head[6], head[7]]);
        Written { start, data, end, record_type: RecordType(number(head, 0)), ttl }
    }

    /// Removes everything from `end` on. That leaves all answer records, and these many authority records.
    pub(crate) fn cut(&mut self, end: usize, authorities: u16) {
        self.counts =
            ONE_QUESTION + Section::Answer.count(self.count(Section::Answer)) + Section::Authority.count(authorities);
        self.at = end;
    }

    /// Restores additional records that [`Message::cut`] removed. Their compression pointers must still be valid.
    pub(crate) fn put_back(&mut self, records: &[u8], count: u16) -> bool {
        let end = self.at + records.len();
        if end > self.limit() {
            return false;
        }
        self.out[self.at..end].copy_from_slice(records);
        self.at = end;
        self.counts += Section::Additional.count(count);
        true
    }

    pub(crate) fn set_ttl(&mut self, record: Written, ttl: Ttl) {
        self.out[record.data - 6..record.data - 2].copy_from_slice(&ttl.to_be_bytes());
    }

    /// Appends an RRSIG with the owner of `covered`; false, with nothing written, if it does not fit.
    pub(crate) fn put_signature(&mut self, section: Section, covered: Written, ttl: Ttl, data: &[u8]) -> bool {
        let owner = covered.owner();
        let takes_pointer = owner.len() > 2 && owner.start <= MAX_POINTER_OFFSET;
        let head = self.at + if takes_pointer { 2 } else { owner.len() };
        let end = head + RECORD_HEAD + data.len();
        let (true, Ok(length)) = (end <= self.limit(), u16::try_from(data.len())) else { return false };
        if takes_pointer {
            self.out[self.at..head].copy_from_slice(&pointer_to(owner.start));
        } else {
            self.out.copy_within(owner, self.at);
        }
        let record = &mut self.out[head..end];
        record[..2].copy_from_slice(&RecordType::RRSIG.0.to_be_bytes());
        record[2..4].copy_from_slice(&CLASS_IN.to_be_bytes());
        record[4..8].copy_from_slice(&ttl.to_be_bytes());
        record[8..RECORD_HEAD].copy_from_slice(&length.to_be_bytes());
        record[RECORD_HEAD..].copy_from_slice(data);
        self.at = end;
        self.counts += section.count(1);
        true
    }

    /// True if two records have the same owner.
    pub(crate) fn share_owner(&self, one: Written, other: Written) -> bool {
        self.out[one.owner()] == self.out[other.owner()] || self.name_at(one.start).eq(self.name_at(other.start))
    }

    /// The octets of the name at an offset, without compression and in lower case.
    pub(crate) fn name_at(&self, at: usize) -> impl Iterator<Item = u8> {
        let octets = self.octets();
        // We wrote the pointers, so each leads to an earlier label.
        let resolve = |mut at: usize| {
            while octets[at] >= 0xc0 {
                at = usize::from(number(octets, at)) & MAX_POINTER_OFFSET;
            }
            &octets[at..]
        };
        let next =
            move |rest: &&[u8]| (rest[0] != 0).then(|| resolve(octets.len() - rest.len() + 1 + usize::from(rest[0])));
        let labels = std::iter::successors(Some(resolve(at)), next);
        labels.flat_map(|rest| &rest[..=usize::from(rest[0])]).map(u8::to_ascii_lowercase)
    }

    /// Appends the RDATA of a record in canonical form (RFC 4034 section 6.2). Only types whose names may be compressed
    /// or in mixed case need converting.
    pub(crate) fn canonical_data(&self, record: Written, out: &mut Vec<u8>) {
        let (front, names) = match record.record_type {
            RecordType::NS | RecordType::CNAME | RecordType::PTR | RecordType::DNAME => (0, 1),
            RecordType::MX => (2, 1),
            RecordType::SRV => (6, 1),
            RecordType::SOA => (0, 2),
            _ => (0, 0),
        };
        let mut at = record.data + front;
        out.extend_from_slice(&self.out[record.data..at]);
        for _ in 0..names {
            out.extend(self.name_at(at));
            at = crate::request::skip_name(self.octets(), at).unwrap_or(record.end);
        }
        out.extend_from_slice(&self.out[at..record.end]);
    }
}
