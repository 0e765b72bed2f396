//! Encodes DNS requests and parses responses.
//!
//! Record data stays in wire format. hickory-proto's `Message` would reject a whole transfer for one foreign record
//! that it cannot parse, and silently truncates an update that is too large.

use std::collections::{BTreeMap, HashMap};

use hickory_proto::{
    ProtoError,
    op::{Header, HeaderCounts, Metadata, Query, ResponseCode},
    rr::{
        self, DNSClass, Name, RData,
        rdata::tsig::{TSIG, TsigError},
    },
    serialize::binary::{BinDecodable as _, BinDecoder, BinEncodable as _},
};
use mcdns_dns::{OwnerName, RecordType, Ttl};
use mcdns_plan::{Content, RecordSet};
use mcdns_publish::ownership::ownable_types;

/// The octets of a record before its data, if its name is a pointer.
pub(crate) const COMPRESSED_HEAD: usize = 12;
const NAPTR: RecordType = RecordType(35);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) owner: OwnerName,
    pub(crate) kind: RecordType,
    class: DNSClass,
    ttl: Ttl,
    data: Box<[u8]>,
}

/// The prerequisite and update sections (RFC 2136 sections 2.4 and 2.5).
#[derive(Debug, Default)]
pub(crate) struct Update {
    prerequisites: Vec<Record>,
    operations: Vec<Record>,
}

#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) header: Header,
    pub(crate) answers: Vec<Record>,
    /// The owner of the SOA record in a negative answer.
    pub(crate) zone: Option<OwnerName>,
    /// The TSIG record and its offset.
    pub(crate) signature: Option<(TSIG, usize)>,
}

impl Record {
    fn empty(owner: &OwnerName, kind: RecordType, class: DNSClass) -> Self {
        Self { owner: owner.clone(), kind, class, ttl: 0, data: Box::default() }
    }

    fn of_set(owner: &OwnerName, set: &RecordSet, ttl: Ttl) -> impl Iterator<Item = Self> {
        data(set).map(move |data| Self { ttl, data: data.into(), ..Self::empty(owner, set.record_type, DNSClass::IN) })
    }

    /// Parses a record. Compressed names in its data are expanded for SOA and for the types that mcdns publishes.
    fn read(decoder: &mut BinDecoder<'_>) -> Result<Self, ProtoError> {
        let (owner, kind) = (read_name(decoder)?, RecordType(decoder.read_u16()?.unverified()));
        let (class, ttl) = (DNSClass::read(decoder)?, decoder.read_u32()?.unverified());
        let length = usize::from(decoder.read_u16()?.unverified());
        let start = decoder.index();
        let (numbers, strings, names) = match kind {
            _ if length == 0 => (0, 0, 0),
            RecordType::NS | RecordType::CNAME | RecordType::PTR | RecordType::DNAME => (0, 0, 1),
            RecordType::SOA => (0, 0, 2),
            RecordType::MX => (1, 0, 1),
            RecordType::SRV => (3, 0, 1),
            NAPTR => (2, 3, 1),
            _ => (0, 0, 0),
        };
        decoder.read_slice(2 * numbers)?;
        for _ in 0..strings {
            decoder.read_character_data()?;
        }
        let mut data = decoder.slice_from(start)?.to_vec();
        for _ in 0..names {
            data.extend_from_slice(read_name(decoder)?.as_wire());
        }
        let rest = (start + length).checked_sub(decoder.index()).ok_or("a record exceeds its length")?;
        data.extend_from_slice(decoder.read_slice(rest)?.unverified());
        Ok(Self { owner, kind, class, ttl, data: data.into() })
    }
}

impl Update {
    /// Requires exactly these records, or none. For the type ANY, `None` requires that the name has no record at all.
    pub(crate) fn require(&mut self, owner: &OwnerName, kind: RecordType, set: Option<&RecordSet>) {
        match set {
            Some(set) => self.prerequisites.extend(Record::of_set(owner, set, 0)),
            None => self.prerequisites.push(Record::empty(owner, kind, DNSClass::NONE)),
        }
    }

    pub(crate) fn delete(&mut self, owner: &OwnerName, kind: RecordType) {
        self.operations.push(Record::empty(owner, kind, DNSClass::ANY));
    }

    pub(crate) fn add(&mut self, owner: &OwnerName, set: &RecordSet) {
        self.operations.extend(Record::of_set(owner, set, set.ttl.unwrap_or_default()));
    }

    /// An upper bound on the encoded size of both sections, in octets.
    pub(crate) fn size(&self) -> usize {
        self.records().map(|record| record.owner.as_wire().len() + COMPRESSED_HEAD + record.data.len()).sum()
    }

    fn records(&self) -> impl Iterator<Item = &Record> {
        self.prerequisites.iter().chain(&self.operations)
    }

    /// Encodes the message, without TSIG. Queries are encoded this way too, from an empty `Update`.
    pub(crate) fn encode(&self, metadata: Metadata, name: &OwnerName, kind: RecordType) -> Result<Vec<u8>, ProtoError> {
        let (answers, authorities) = (length(&self.prerequisites)?, length(&self.operations)?);
        let counts = HeaderCounts { queries: 1, answers, authorities, additionals: 0 };
        let mut message = Header { metadata, counts }.to_bytes()?;
        message.extend_from_slice(name.as_wire());
        message.extend([kind.0, DNSClass::IN.into()].map(u16::to_be_bytes).as_flattened());
        let mut pointers: HashMap<&OwnerName, [u8; 2]> = HashMap::new();
        for Record { owner, kind, class, ttl, data } in self.records() {
            if let Some(pointer) = pointers.get(owner) {
                message.extend(pointer);
            } else {
                if let Ok(offset @ ..0x4000) = u16::try_from(message.len()) {
                    pointers.insert(owner, (0xc000 | offset).to_be_bytes());
                }
                message.extend_from_slice(owner.as_wire());
            }
            message.extend([kind.0, (*class).into()].map(u16::to_be_bytes).as_flattened());
            message.extend(ttl.to_be_bytes());
            message.extend(length(data)?.to_be_bytes());
            message.extend_from_slice(data);
        }
        Ok(message)
    }
}

impl Response {
    pub(crate) fn parse(message: &[u8]) -> Result<Self, ProtoError> {
        let mut decoder = BinDecoder::new(message);
        let header = Header::read(&mut decoder)?;
        let HeaderCounts { queries, answers, authorities, additionals } = header.counts;
        for _ in 0..queries {
            Query::read(&mut decoder)?;
        }
        let answers = (0..answers).map(|_| Record::read(&mut decoder)).collect::<Result<_, _>>()?;
        let mut zone = None;
        for _ in (0..authorities).chain(1..additionals) {
            let record = Record::read(&mut decoder)?;
            zone = zone.or((record.kind == RecordType::SOA).then_some(record.owner));
        }
        let (offset, mut signature) = (decoder.index(), None);
        if additionals > 0
            && let RData::TSIG(tsig) = rr::Record::read(&mut decoder)?.data
        {
            signature = Some((tsig, offset));
        }
        Ok(Self { header, answers, zone, signature })
    }

    pub(crate) fn code(&self) -> ResponseCode {
        self.header.metadata.response_code
    }

    pub(crate) fn tsig_error(&self) -> Option<TsigError> {
        self.signature.as_ref()?.0.error
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.code() == ResponseCode::NoError
    }

    /// Whether a prerequisite of an update has failed.
    pub(crate) fn is_conflict(&self) -> bool {
        use ResponseCode::{NXDomain, NXRRSet, YXDomain, YXRRSet};
        matches!(self.code(), NXDomain | YXDomain | NXRRSet | YXRRSet)
    }

    pub(crate) fn is_authoritative(&self) -> bool {
        self.header.metadata.authoritative && (self.is_ok() || self.code() == ResponseCode::NXDomain)
    }

    /// An RRset of an authoritative answer.
    pub(crate) fn answer(&self, owner: &OwnerName, kind: RecordType) -> Option<RecordSet> {
        let records = self.answers.iter().filter(|record| record.owner == *owner && record.kind == kind);
        sets(records.cloned()).next().map(|(_, set)| set).filter(|_| self.is_authoritative())
    }
}

/// Groups records into RRsets, omitting SOA, RRSIG, NSEC and NSEC3. A type that mcdns never publishes yields a set
/// without data, because only its presence matters.
pub(crate) fn sets(records: impl IntoIterator<Item = Record>) -> impl Iterator<Item = (OwnerName, RecordSet)> {
    let mut sets = BTreeMap::new();
    for Record { owner, kind, ttl, data, .. } in records {
        if !matches!(kind, RecordType::SOA | RecordType::RRSIG | RecordType::NSEC | RecordType::NSEC3) {
            let (_, all) = sets.entry((owner, kind)).or_insert((ttl, Vec::new()));
            all.extend(ownable_types().any(|one| one == kind).then_some(data));
        }
    }
    sets.into_iter().map(|((owner, kind), (ttl, data))| (owner, RecordSet::data(kind, ttl, data)))
}

/// The lower of an SOA record's TTL and its last field, MINIMUM.
pub(crate) fn negative_ttl(soa: &Record) -> Option<Ttl> {
    Some(soa.ttl.min(Ttl::from_be_bytes(*soa.data.last_chunk()?)))
}

pub(crate) fn data(set: &RecordSet) -> impl Iterator<Item = &[u8]> {
    let data = if let Content::Data(data) = &set.content { Some(data) } else { None };
    data.into_iter().flatten().map(|one| &**one)
}

pub(crate) fn length<T>(items: &[T]) -> Result<u16, ProtoError> {
    u16::try_from(items.len()).map_err(|_| "the update does not fit in one message".into())
}

fn read_name(decoder: &mut BinDecoder<'_>) -> Result<OwnerName, ProtoError> {
    let name = Name::read(decoder)?.iter().rev().try_fold(OwnerName::root(), |name, label| name.child(label));
    name.map_err(|error| error.to_string().into())
}
