//! Iterates over the records of a transfer in order.

use std::sync::Arc;

use mcdns_dns::{OwnerName, RecordType, Rrset, Soa, Ttl, record_ttl};
use mcdns_zone::{AuthoritativeZone, ZoneCursor, ZoneDifference};

use crate::request::CLASS_IN;

/// Length of the owner pointer of a stored record.
const POINTER: usize = 2;

/// The records of a transfer that have not been sent yet.
#[derive(Debug)]
pub(super) struct Records {
    zone: Arc<AuthoritativeZone>,
    /// `None` for the whole zone.
    differences: Option<Vec<Arc<ZoneDifference>>>,
    position: Position,
}

/// The position of the next record.
#[derive(Debug)]
enum Position {
    FirstSoa,
    /// The whole zone.
    Zone(ZoneCursor),
    /// A position in an IXFR, as four indices: the difference between two serials, its part (0 to 3: old SOA, removed
    /// records, new SOA, added records), the RRset in that part, and the record in that RRset.
    Difference(usize, u8, usize, usize),
    LastSoa,
    End,
}

impl Records {
    pub(super) fn new(zone: Arc<AuthoritativeZone>, differences: Option<Vec<Arc<ZoneDifference>>>) -> Self {
        Self { zone, differences, position: Position::FirstSoa }
    }

    pub(super) fn zone(&self) -> &AuthoritativeZone {
        &self.zone
    }

    /// Calls `take` for one record after the other, with the owner's labels below the apex, and the record's fields
    /// from TYPE through RDATA. If it returns false, the next call begins with that record. True once all were taken.
    pub(super) fn each(&mut self, mut take: impl FnMut(&[u8], &[u8]) -> bool) -> bool {
        let Self { zone, differences, position } = self;
        let soa = &zone.soa_record().octets()[POINTER..];
        let mut record = Vec::new();
        loop {
            match position {
                Position::FirstSoa => {
                    if !take(&[], soa) {
                        return false;
                    }
                    *position = match differences {
                        None => Position::Zone(ZoneCursor::default()),
                        Some(_) => Position::Difference(0, 0, 0, 0),
                    };
                }
                Position::Zone(cursor) => {
                    if !zone.walk(cursor, |record| take(record.labels, record.octets)) {
                        return false;
                    }
                    *position = Position::LastSoa;
                }
                Position::Difference(number, part, rrset, at) => {
                    let Some(difference) = differences.as_ref().and_then(|all| all.get(*number)) else {
                        *position = Position::LastSoa;
                        continue;
                    };
                    let taken = match part {
                        0 => take_soa(&difference.from, &mut record, &mut take),
                        1 => take_list(&difference.removed, zone.apex(), (rrset, at), &mut record, &mut take),
                        2 => take_soa(&difference.to, &mut record, &mut take),
                        _ => take_list(&difference.added, zone.apex(), (rrset, at), &mut record, &mut take),
                    };
                    if !taken {
                        return false;
                    }
                    (*rrset, *at) = (0, 0);
                    (*number, *part) = if *part == 3 { (*number + 1, 0) } else { (*number, *part + 1) };
                }
                Position::LastSoa => {
                    if !take(&[], soa) {
                        return false;
                    }
                    *position = Position::End;
                }
                Position::End => return true,
            }
        }
    }
}

fn take_soa(soa: &Soa, record: &mut Vec<u8>, take: &mut impl FnMut(&[u8], &[u8]) -> bool) -> bool {
    write(record, RecordType::SOA, soa.ttl, &soa.data());
    take(&[], record)
}

/// Passes the records of `list` to `take`, starting at RRset `first` and record `at`, and advances both indices.
fn take_list(
    list: &[(OwnerName, Rrset)],
    apex: &OwnerName,
    (first, at): (&mut usize, &mut usize),
    record: &mut Vec<u8>,
    take: &mut impl FnMut(&[u8], &[u8]) -> bool,
) -> bool {
    while let Some((owner, rrset)) = list.get(*first) {
        let labels = owner.strip_suffix(apex).unwrap_or_default();
        while let Some(data) = rrset.data().get(*at) {
            write(record, rrset.record_type, rrset.ttl, data);
            if !take(labels, record) {
                return false;
            }
            *at += 1;
        }
        *first += 1;
        *at = 0;
    }
    true
}

fn write(record: &mut Vec<u8>, record_type: RecordType, ttl: Ttl, data: &[u8]) {
    record.clear();
    record.extend_from_slice(&record_type.0.to_be_bytes());
    record.extend_from_slice(&CLASS_IN.to_be_bytes());
    record.extend_from_slice(&record_ttl(record_type, ttl, data).to_be_bytes());
    record.extend_from_slice(&u16::try_from(data.len()).unwrap_or(u16::MAX).to_be_bytes());
    record.extend_from_slice(data);
}
