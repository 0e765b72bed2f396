//! Zones that come with their signatures: which stored records prove an answer (RFC 4035 section 3.1.3, RFC 5155
//! section 7.2).

use std::sync::Arc;

use data_encoding::BASE32_DNSSEC;
use mcdns_dns::{NameRef, OwnerName, RecordType};
use sha1::{Digest as _, Sha1};

use super::{
    AuthoritativeZone, EncodedRrset, QueryName,
    node::{Node, RRSETS},
};

/// What a proof has to show about a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Claim {
    /// The name, or a type at it, does not exist.
    Denial,
    /// The name does not exist itself, so its wildcard answers.
    Wildcard,
}

/// The owners of the NSEC or NSEC3 records of a zone.
#[derive(Debug)]
pub(super) struct DenialChain {
    /// In canonical order, which is the order of the hashes too.
    owners: Vec<OwnerName>,
    /// `None` for NSEC.
    hashing: Option<Hashing>,
    /// When the first signature expires, as Unix time.
    expiry: u32,
}

/// The parameters of NSEC3.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Hashing {
    pub(super) iterations: u16,
    salt: Box<[u8]>,
}

impl DenialChain {
    /// Returns `None` unless the apex has signatures.
    pub(super) fn of(zone: &AuthoritativeZone) -> Option<Arc<Self>> {
        let apex = zone.node(&[])?;
        apex.rrset(RecordType::RRSIG)?;
        let hashing = apex.rrset(RecordType::NSEC3PARAM).and_then(|rrset| hashings(rrset).next());
        // A zone has two chains while its parameters change.
        let is_link = |node: &Node<'_>| match &hashing {
            Some(hashing) => node.rrset(RecordType::NSEC3).into_iter().flat_map(hashings).any(|one| one == *hashing),
            None => node.rrset(RecordType::NSEC).is_some(),
        };
        let nodes = || zone.table.nodes().filter(|node| node.has(RRSETS));
        let mut owners: Vec<_> = nodes().filter(is_link).filter_map(|node| zone.owner(node.key())).collect();
        owners.sort_unstable();
        let signatures = nodes().filter_map(|node| node.rrset(RecordType::RRSIG)).flat_map(|rrset| rrset.data());
        let expiry = signatures.filter_map(|(_, data)| data.get(8..)?.first_chunk().copied()).min();
        Some(Arc::new(Self { owners, hashing, expiry: u32::from_be_bytes(expiry.unwrap_or_default()) }))
    }

    /// Returns the owner of the record that matches (true) or covers (false) a name.
    fn find(&self, apex: &OwnerName, name: &[u8]) -> Option<(&OwnerName, bool)> {
        let hashed = self.hashing.as_ref().and_then(|hashing| apex.child(hashing.label(name).as_bytes()).ok());
        let sought = hashed.as_ref().map_or(NameRef::from_normal_wire(name), OwnerName::view);
        let after = self.owners.partition_point(|owner| owner.view() <= sought);
        // The last record covers the hashes before the first.
        let owner = self.owners[..after].last().or(self.owners.last())?;
        Some((owner, owner.view() == sought))
    }
}

impl Hashing {
    /// Reads the start of NSEC3 or NSEC3PARAM data, and returns the rest too. `None` unless the algorithm is SHA-1.
    pub(super) fn read(data: &[u8]) -> Option<(Self, &[u8])> {
        let &[1, _, high, low, length, ref rest @ ..] = data else { return None };
        let (salt, rest) = rest.split_at_checked(length.into())?;
        Some((Self { iterations: u16::from_be_bytes([high, low]), salt: salt.into() }, rest))
    }

    /// RFC 5155 section 5.
    pub(super) fn label(&self, name: &[u8]) -> String {
        let hash = |input: &[u8]| Sha1::new().chain_update(input).chain_update(&self.salt).finalize();
        BASE32_DNSSEC.encode(&(0..self.iterations).fold(hash(name), |digest, _| hash(&digest)))
    }
}

/// The parameters in NSEC3 or NSEC3PARAM records, which begin alike.
fn hashings(rrset: EncodedRrset<'_>) -> impl Iterator<Item = Hashing> {
    rrset.data().filter_map(|(_, data)| Some(Hashing::read(data)?.0))
}

impl AuthoritativeZone {
    /// True if the zone came with its signatures.
    #[inline]
    pub fn is_presigned(&self) -> bool {
        self.chain.is_some()
    }

    /// When the first of its stored signatures expires, as Unix time.
    pub fn signature_expiry(&self) -> Option<u32> {
        self.chain.as_ref().map(|chain| chain.expiry)
    }

    /// The RDATA of the stored signatures for an RRset at `name`, or at the wildcard that answers for it.
    pub fn signatures(
        &self,
        name: &QueryName,
        apex: usize,
        record_type: RecordType,
    ) -> impl Iterator<Item = &[u8]> + use<'_> {
        let all = self.rrsets_for(name, apex).filter(|rrset| rrset.record_type() == RecordType::RRSIG);
        let all = all.flat_map(|rrset| rrset.data()).map(|(_, data)| data);
        all.filter(move |data| data.starts_with(&record_type.0.to_be_bytes()))
    }

    /// The NSEC or NSEC3 records that prove a claim about `name`; one may occur twice. Empty if the zone is not presigned.
    pub fn proof(
        &self,
        name: &QueryName,
        apex: usize,
        claim: Claim,
    ) -> impl Iterator<Item = (&OwnerName, EncodedRrset<'_>)> + use<'_> {
        self.proof_owners(name, apex, claim).unwrap_or_default().into_iter().flatten().filter_map(|owner| {
            let node = self.node(owner.strip_suffix(self.apex())?)?;
            let kind = if self.chain.as_ref()?.hashing.is_some() { RecordType::NSEC3 } else { RecordType::NSEC };
            Some((owner, node.rrset(kind)?))
        })
    }

    fn proof_owners(&self, name: &QueryName, apex: usize, claim: Claim) -> Option<[Option<&OwnerName>; 3]> {
        let chain = self.chain.as_ref()?;
        let find = |label: usize| chain.find(self.apex(), name.suffix(label));
        let at = |label: usize| find(label).map(|(owner, _)| owner);
        let wildcard = |label: usize| Some(chain.find(self.apex(), &[b"\x01*", name.suffix(label)].concat())?.0);
        let encloser = self.closest_encloser(name, apex, 0);
        let is_absent = encloser > 0 || self.is_hashed_name(name, apex);
        Some(match (&chain.hashing, claim) {
            (None, Claim::Wildcard) => [at(0), None, None],
            (None, Claim::Denial) => [at(0), is_absent.then(|| wildcard(encloser)).flatten(), None],
            (Some(_), Claim::Wildcard) => [at(encloser.checked_sub(1)?), None, None],
            (Some(_), Claim::Denial) => {
                // With opt-out, a name that exists may have no record: the closest provable encloser is above it.
                let (provable, (owner, _)) =
                    (0..=apex).filter_map(|label| Some((label, find(label)?))).find(|(_, (_, matches))| *matches)?;
                let next_closer = provable.checked_sub(1).and_then(at);
                [Some(owner), next_closer, (is_absent && provable > 0).then(|| wildcard(provable)).flatten()]
            }
        })
    }

    /// True if `name` only holds an NSEC3 record, and so counts as absent (RFC 5155 section 7.2.8).
    pub fn is_hashed_name(&self, name: &QueryName, apex: usize) -> bool {
        let has_only = |node: Node<'_>| {
            node.children() == 0
                && node.rrset(RecordType::NSEC3).is_some()
                && node.rrsets().all(|rrset| matches!(rrset.record_type(), RecordType::NSEC3 | RecordType::RRSIG))
        };
        apex == 1 && self.node(name.part(0..apex)).is_some_and(has_only)
    }
}
