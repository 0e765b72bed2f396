//! The records of a master file in packed form.
//!
//! A zone with a million names has too many records to allocate each one. All are dropped once the zone is built.

use std::sync::Arc;

use mcdns_dns::{NameRef, RecordType, Ttl};

/// Records in the order in which they were read. At most 4 GiB of names and data.
#[derive(Debug, Clone, Default)]
pub struct Records {
    /// Owner names and RDATA. Consecutive records with the same owner share one copy of the name.
    octets: Vec<u8>,
    heads: Vec<Head>,
    /// The file of each run of records; at most two runs for each `$INCLUDE`.
    files: Vec<Arc<str>>,
    /// The numbers of the records whose target is written with several labels and no final dot, in order.
    relative_targets: Vec<usize>,
}

/// One record, and its place in the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Record<'a> {
    /// Owner name, absolute.
    pub owner: NameRef<'a>,
    /// TTL in seconds, written or inherited.
    pub ttl: Ttl,
    /// RR type; never a meta type.
    pub record_type: RecordType,
    /// RDATA in wire format without compression.
    pub rdata: &'a [u8],
    /// Line of its first word, from 1.
    pub line: u32,
    /// Column of its first word in characters, from 1.
    pub column: u32,
    /// The file, as the caller or the loader named it.
    pub file: &'a Arc<str>,
}

/// The records exceed the limits of the packed form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TooMany;

#[derive(Debug, Clone, Copy)]
struct Head {
    owner: u32,
    data: u32,
    ttl: Ttl,
    line: u32,
    data_length: u16,
    record_type: RecordType,
    /// 65,535 also means any greater column.
    column: u16,
    file: u16,
    owner_length: u8,
}

impl Records {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.heads.len()
    }

    /// True if there are none.
    pub fn is_empty(&self) -> bool {
        self.heads.is_empty()
    }

    /// The record with this number; records count from 0.
    ///
    /// # Panics
    ///
    /// Panics if `number` is not below [`Records::len`].
    pub fn at(&self, number: usize) -> Record<'_> {
        let head = &self.heads[number];
        Record {
            owner: self.owner(head),
            ttl: head.ttl,
            record_type: head.record_type,
            rdata: &self.octets[head.data as usize..][..usize::from(head.data_length)],
            line: head.line,
            column: head.column.into(),
            file: &self.files[usize::from(head.file)],
        }
    }

    /// All records, in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = Record<'_>> + ExactSizeIterator {
        (0..self.len()).map(|number| self.at(number))
    }

    /// The type of a record, for scans that need nothing else.
    pub(crate) fn record_type(&self, number: usize) -> RecordType {
        self.heads[number].record_type
    }

    /// The offset of a record's owner name in the buffer. Consecutive records with the same owner have the same offset.
    pub(crate) fn owner_place(&self, number: usize) -> u32 {
        self.heads[number].owner
    }

    /// Returns `length` octets of the buffer from the offset `place`; see [`Records::owner_place`].
    pub(crate) fn octets(&self, place: u32, length: u8) -> &[u8] {
        &self.octets[place as usize..][..usize::from(length)]
    }

    /// Whether the target of a record is written with several labels and no final dot.
    pub(crate) fn has_relative_target(&self, number: usize) -> bool {
        self.relative_targets.binary_search(&number).is_ok()
    }

    pub(super) fn mark_next_target_relative(&mut self) {
        self.relative_targets.push(self.len());
    }

    pub(super) fn push(&mut self, record: Record<'_>) -> Result<(), TooMany> {
        if !self.files.last().is_some_and(|file| Arc::ptr_eq(file, record.file)) {
            self.files.push(Arc::clone(record.file));
        }
        let file = self.files.len() - 1;
        let (owner, owner_length) = match self.heads.last() {
            Some(last) if self.owner(last) == record.owner => (last.owner, last.owner_length),
            _ => {
                let wire = record.owner.as_wire();
                let place = self.place()?;
                self.octets.extend_from_slice(wire);
                (place, u8::try_from(wire.len()).map_err(|_| TooMany)?)
            }
        };
        let data = self.place()?;
        self.octets.extend_from_slice(record.rdata);
        u32::try_from(self.heads.len()).map_err(|_| TooMany)?;
        self.heads.push(Head {
            owner,
            data,
            ttl: record.ttl,
            line: record.line,
            data_length: u16::try_from(record.rdata.len()).map_err(|_| TooMany)?,
            record_type: record.record_type,
            column: u16::try_from(record.column).unwrap_or(u16::MAX),
            file: u16::try_from(file).map_err(|_| TooMany)?,
            owner_length,
        });
        Ok(())
    }

    fn owner(&self, head: &Head) -> NameRef<'_> {
        NameRef::from_normal_wire(self.octets(head.owner, head.owner_length))
    }

    fn place(&self) -> Result<u32, TooMany> {
        u32::try_from(self.octets.len()).map_err(|_| TooMany)
    }
}
