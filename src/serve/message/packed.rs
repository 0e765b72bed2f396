//! Compressed names in RDATA (RFC 1035 section 4.1.4), for referrals and for answers that do not fit otherwise.
//!
//! An answer is copied as it is stored, because nothing is cheaper and most answers fit. An answer that does not fit is
//! *packed*: it is written again from the start, and names in the data of NS, MX, PTR and SOA records then end in a
//! pointer to an earlier copy of the same labels. Only types of RFC 1035 allow that (RFC 3597 section 4). CNAME is left
//! out: its target is read from the message as the next name of the chain.

use mcdns_dns::RecordType;
use mcdns_zone::EncodedRrset;

use super::{Message, Owner, Section, pointer_to};
use crate::{
    request::HEADER,
    wire::{MAX_POINTER_OFFSET, RECORD_HEAD},
};

/// The most pointer targets that a name is compared with, so that the cost is not quadratic in the RRset size.
const MAX_TARGETS: usize = 32;
/// The two highest bits of an octet that begins a pointer.
const POINTER: u8 = 0xc0;

impl Message<'_> {
    /// Removes all records, to write them again with compressed names. The question ends at `question_end`.
    pub(crate) fn pack(&mut self, question_end: usize) {
        self.keep_question(question_end);
        self.truncated = false;
        self.packed = self.limit();
        self.limit = 0;
    }

    /// Like [`Message::put`], but compresses names in RDATA even if the message is not packed.
    pub(crate) fn put_compressed(
        &mut self,
        section: Section,
        rrset: EncodedRrset<'_>,
        owner: Owner<'_>,
    ) -> Option<usize> {
        if owner.at > MAX_POINTER_OFFSET {
            return self.put_far(section, rrset, owner);
        }
        self.compress_up_to(self.limit(), section, rrset, owner.at)
    }

    /// Appends a whole RRset whose owner is at `owner`; `None`, with nothing written, if it does not fit or the message
    /// is not packed.
    #[cold]
    #[inline(never)]
    pub(super) fn put_packed(&mut self, section: Section, rrset: EncodedRrset<'_>, owner: usize) -> Option<usize> {
        self.compress_up_to(self.packed, section, rrset, owner)
    }

    fn compress_up_to(
        &mut self,
        limit: usize,
        section: Section,
        rrset: EncodedRrset<'_>,
        owner: usize,
    ) -> Option<usize> {
        let start = self.at;
        let mut packer = Packer { out: self.out.get_mut(..limit)?, at: start, offsets: [0; MAX_TARGETS], known: 0 };
        // If a CNAME was followed, the owner lies after the question, so its labels are further pointer targets.
        if packer.add_name_targets(HEADER) < owner {
            packer.add_name_targets(owner);
        }
        let (front, names) = match rrset.record_type() {
            RecordType::NS | RecordType::PTR => (0, 1),
            RecordType::MX => (2, 1),
            RecordType::SOA => (0, 2),
            _ => (0, 0),
        };
        for (offset, data) in rrset.data() {
            packer.put(&pointer_to(owner))?;
            packer.put(&rrset.octets()[offset - RECORD_HEAD..offset])?;
            let data_at = packer.at;
            let (fixed, mut rest) = data.split_at_checked(front)?;
            packer.put(fixed)?;
            for _ in 0..names {
                rest = packer.put_name(rest)?;
            }
            packer.put(rest)?;
            let length = u16::try_from(packer.at - data_at).ok()?;
            packer.out[data_at - 2..data_at].copy_from_slice(&length.to_be_bytes());
        }
        self.at = packer.at;
        self.counts += section.count(rrset.records());
        Some(start)
    }

    /// The offset of the RDATA of the record at `start`, and that of the next record.
    pub(crate) fn record_at(&self, start: usize) -> (usize, usize) {
        let octets = self.octets();
        let mut at = start;
        while octets[at] != 0 && octets[at] < POINTER {
            at += 1 + usize::from(octets[at]);
        }
        let data = at + if octets[at] == 0 { 1 } else { 2 } + RECORD_HEAD;
        (data, data + usize::from(u16::from_be_bytes([octets[data - 2], octets[data - 1]])))
    }
}

/// The message up to its limit, and the labels that pointers can refer to.
struct Packer<'o> {
    out: &'o mut [u8],
    at: usize,
    offsets: [u16; MAX_TARGETS],
    /// The number of valid entries in `offsets`.
    known: usize,
}

impl Packer<'_> {
    fn put(&mut self, octets: &[u8]) -> Option<()> {
        self.out.get_mut(self.at..self.at + octets.len())?.copy_from_slice(octets);
        self.at += octets.len();
        Some(())
    }

    /// Writes the name that `data` begins with, and returns the rest.
    fn put_name<'d>(&mut self, data: &'d [u8]) -> Option<&'d [u8]> {
        let mut end = 0;
        while *data.get(end)? != 0 {
            end += 1 + usize::from(data[end]);
        }
        let (name, rest) = data.split_at(end + 1);
        let mut label = 0;
        while label < end {
            let known = self.offsets[..self.known].iter().find(|&&offset| self.has(offset.into(), &name[label..]));
            if let Some(&offset) = known {
                self.put(&pointer_to(offset.into()))?;
                return Some(rest);
            }
            self.add_target(self.at);
            let next = label + 1 + usize::from(name[label]);
            self.put(&name[label..next])?;
            label = next;
        }
        self.put(&[0])?;
        Some(rest)
    }

    /// Adds the labels of the name at `at` as pointer targets. Stops at the root label or a pointer, and returns that
    /// offset.
    fn add_name_targets(&mut self, mut at: usize) -> usize {
        while let Some(&length) = self.out.get(at).filter(|length| (1..POINTER).contains(*length)) {
            self.add_target(at);
            at += 1 + usize::from(length);
        }
        at
    }

    fn add_target(&mut self, at: usize) {
        if let (true, Some(offset), Ok(at)) =
            (at <= MAX_POINTER_OFFSET, self.offsets.get_mut(self.known), u16::try_from(at))
        {
            *offset = at;
            self.known += 1;
        }
    }

    /// True if `name` is at offset `at`. The comparison is case-sensitive, because names in RDATA keep their case.
    fn has(&self, mut at: usize, mut name: &[u8]) -> bool {
        // A target may be in the name that is being written. The buffer beyond it holds stale data.
        let written = &self.out[..self.at];
        while let Some(&length) = written.get(at) {
            if length >= POINTER {
                // This server wrote the pointer, so it points backwards.
                at = usize::from(u16::from_be_bytes([length & !POINTER, written[at + 1]]));
                continue;
            }
            let end = at + 1 + usize::from(length);
            match written.get(at..end).and_then(|label| name.strip_prefix(label)) {
                Some(rest) if length > 0 => (at, name) = (end, rest),
                found => return found.is_some(),
            }
        }
        false
    }
}
