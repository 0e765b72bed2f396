//! Signs RRsets with the keys of a zone (RFC 4034 section 3.1.8.1).

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use hickory_proto::{
    dnssec::{
        DigestType, SigningKey, TBS,
        rdata::{DNSKEY, DS, SigInput},
    },
    rr::{Name, SerialNumber},
    serialize::binary::BinEncodable,
};
use mcdns_dns::{OwnerName, RecordType, Rrset, SIGNATURE_ROOM, Ttl, encoded_record_length};
use mcdns_model::collections::StableSort as _;
use mcdns_zone::ZoneSigner;

use super::keys::{Key, Keys};

/// How long before its creation a signature becomes valid, in seconds, because validators' clocks may be wrong.
const BACKDATING: u64 = 86_400;
/// How long after its creation a signature expires, in seconds.
const VALIDITY: u64 = 3 * 86_400;
/// The TTL of DNSKEY, CDS and CDNSKEY, unless `maxTtl` is lower.
const KEY_TTL: Ttl = 3600;
/// An RRset above this size gets only the signatures that fit into [`SIGNATURE_ROOM`], which are at least two.
const LARGE_RRSET: usize = 48 << 10;

static IDENTITIES: AtomicU64 = AtomicU64::new(0);

/// The keys of a zone, ready for use. Without any, it signs nothing.
#[derive(Debug)]
pub(super) struct Signer {
    pub(super) keys: Vec<LoadedKey>,
    /// The indexes of the keys, in the order in which a large RRset needs their signatures.
    priorities: Vec<usize>,
    apex: Name,
    apex_rrsets: Vec<Rrset>,
    max_ttl: Ttl,
    identity: u64,
    signatures: Arc<AtomicU64>,
}

pub(super) struct LoadedKey {
    private: Box<dyn SigningKey>,
    pub(super) dnskey: DNSKEY,
    pub(super) ds: DS,
}

impl LoadedKey {
    fn new(key: &Key, apex: &Name) -> Option<Self> {
        let private = key.load()?;
        let public = private.to_public_key().ok()?;
        Some(Self {
            dnskey: DNSKEY::from_key(&public),
            ds: DS::from_key(&public, apex, DigestType::SHA256).ok()?,
            private,
        })
    }
}

impl fmt::Debug for LoadedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoadedKey").field("ds", &self.ds).finish_non_exhaustive()
    }
}

impl Signer {
    /// A signer without keys. `signatures` counts the signatures that it makes.
    pub(super) fn empty(apex: &OwnerName, max_ttl: Ttl, signatures: Arc<AtomicU64>) -> Self {
        // Every owner name is a valid name.
        let apex = Name::from_labels(apex.labels()).unwrap_or_default();
        let identity = IDENTITIES.fetch_add(1, Ordering::Relaxed);
        Self { keys: Vec::new(), priorities: Vec::new(), apex, apex_rrsets: Vec::new(), max_ttl, identity, signatures }
    }

    /// `None` if a key is invalid, which [`Keys::parse`] rules out.
    pub(super) fn with_keys(self, keys: &Keys) -> Option<Self> {
        let loaded: Vec<_> = keys.all().map(|key| LoadedKey::new(key, &self.apex)).collect::<Option<_>>()?;
        let wanted = || keys.all().zip(&loaded).filter(|(key, _)| keys.wants_ds(key)).map(|(_, loaded)| loaded);
        let ttl = KEY_TTL.min(self.max_ttl);
        let apex_rrsets = vec![
            Rrset::new(RecordType::DNSKEY, ttl, loaded.iter().map(|key| encode(&key.dnskey)).collect()),
            Rrset::new(RecordType::CDS, ttl, wanted().map(|key| encode(&key.ds)).collect()),
            Rrset::new(RecordType::CDNSKEY, ttl, wanted().map(|key| encode(&key.dnskey)).collect()),
        ];
        // Every algorithm must sign (RFC 4035 section 2.2).
        let first = usize::from(keys.wants_new_ds());
        let second = loaded.iter().position(|key| key.ds.algorithm() != loaded[first].ds.algorithm());
        let mut priorities: Vec<_> = (0..loaded.len()).collect();
        priorities.stable_sort_by_key(|index| (*index != first, Some(*index) != second));
        Some(Self { keys: loaded, priorities, apex_rrsets, ..self })
    }

    pub(super) fn apex(&self) -> &Name {
        &self.apex
    }
}

/// Returns the wire format of RDATA. Encoding cannot fail, because keys and digests always fit into a message.
pub(super) fn encode(data: &impl BinEncodable) -> Box<[u8]> {
    data.to_bytes().unwrap_or_default().into()
}

impl ZoneSigner for Signer {
    fn identity(&self) -> u64 {
        self.identity
    }

    fn max_ttl(&self) -> Ttl {
        self.max_ttl
    }

    fn apex_rrsets(&self) -> &[Rrset] {
        &self.apex_rrsets
    }

    fn sign(
        &self,
        owner: &[u8],
        record_type: RecordType,
        ttl: Ttl,
        data: &[&[u8]],
        now: u64,
    ) -> Option<Vec<Box<[u8]>>> {
        if self.keys.is_empty() {
            return None;
        }
        let name = OwnerName::from_wire(owner).ok()?;
        let num_labels = u8::try_from(name.label_count() - usize::from(name.is_wildcard())).ok()?;
        let mut records = Vec::new();
        for data in data {
            let length = u16::try_from(data.len()).ok()?.to_be_bytes();
            records.extend([owner, &record_type.0.to_be_bytes(), &[0, 1], &ttl.to_be_bytes(), &length, data].concat());
        }
        let time = |seconds: u64| SerialNumber::new(u32::try_from(seconds % (1 << 32)).unwrap_or_default());
        let sign = |key: &LoadedKey| -> Option<Box<[u8]>> {
            let head = encode(&SigInput {
                type_covered: record_type.0.into(),
                algorithm: key.ds.algorithm(),
                num_labels,
                original_ttl: ttl,
                sig_expiration: time(now + VALIDITY),
                sig_inception: time(now.saturating_sub(BACKDATING)),
                key_tag: key.ds.key_tag(),
                signer_name: self.apex.clone(),
            });
            let signature = key.private.sign(&TBS::from(&[&head[..], &records].concat()[..])).ok()?;
            self.signatures.fetch_add(1, Ordering::Relaxed);
            Some([&head[..], &signature].concat().into())
        };
        if data.iter().map(|data| encoded_record_length(data)).sum::<usize>() <= LARGE_RRSET {
            return self.keys.iter().map(sign).collect();
        }
        let mut signatures: Vec<Box<[u8]>> =
            self.priorities.iter().map(|index| sign(&self.keys[*index])).collect::<Option<_>>()?;
        signatures.truncate(SIGNATURE_ROOM / encoded_record_length(signatures.first()?));
        Some(signatures)
    }
}

#[cfg(test)]
mod tests {
    use mcdns_config::KeyType::{EcdsaP256, Ed25519};
    use mcdns_dns::{RECORD_HEAD, max_rrset_octets};

    use super::*;

    #[test]
    fn the_signatures_of_many_keys_fit_beside_the_largest_rrset_and_cover_both_algorithms() {
        let key = |algorithm| Key::generate(algorithm, 0).expect("a key");
        for (zone, count) in [("example.com".to_owned(), 6), (vec!["a".repeat(62); 4].join("."), 2)] {
            let apex: OwnerName = zone.parse().expect("a name");
            let mut keys = Keys::new(apex.clone(), key(Ed25519));
            keys.additional = [Ed25519; 6].into_iter().chain([EcdsaP256]).map(key).collect();
            let signer = Signer::empty(&apex, 60, Arc::default()).with_keys(&keys).expect("valid keys");
            let sign = |size| signer.sign(apex.as_wire(), RecordType::TXT, 60, &[&vec![0; size]], 0).expect("keys");
            assert_eq!(sign(1).len(), 8);
            let signatures = sign(max_rrset_octets(apex.as_wire()) - SIGNATURE_ROOM - RECORD_HEAD);
            assert!(signatures.iter().map(|one| encoded_record_length(one)).sum::<usize>() <= SIGNATURE_ROOM);
            assert_eq!((signatures.len(), signatures[0][2], signatures[1][2]), (count, 15, 13));
        }
    }
}
