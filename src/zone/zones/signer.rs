//! Online DNSSEC signing: the interface to a zone's keys, and how their DNSKEY, CDS, CDNSKEY and DS records enter the
//! served zones.

use std::{collections::BTreeMap, fmt, sync::Arc};

use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl};

use super::{AuthoritativeZone, Entry, Patch, Snapshot};

/// The signers of zones, by apex.
pub type Signers = BTreeMap<OwnerName, Arc<dyn ZoneSigner>>;

/// The keys of one zone at one moment.
pub trait ZoneSigner: fmt::Debug + Send + Sync {
    /// Identifies the signer. Two signers have different values if their signatures are not interchangeable.
    fn identity(&self) -> u64;

    /// The upper limit of TTLs in signed answers.
    fn max_ttl(&self) -> Ttl;

    /// The DNSKEY, CDS and CDNSKEY RRsets. Empty if the keys could not be read.
    fn apex_rrsets(&self) -> &[Rrset];

    /// Returns the RDATA of one RRSIG for each key, or `None` without keys. `owner` and `data` are in canonical form
    /// and order (RFC 4034 section 6). The signatures are valid from well before `now` (Unix time) for at least a day
    /// plus `ttl`.
    fn sign(&self, owner: &[u8], record_type: RecordType, ttl: Ttl, data: &[&[u8]], now: u64)
    -> Option<Vec<Box<[u8]>>>;
}

impl AuthoritativeZone {
    /// Its signer, if it is signed online. That takes precedence over stored signatures.
    #[inline]
    pub fn signer(&self) -> Option<&dyn ZoneSigner> {
        self.signer.as_deref()
    }
}

impl Snapshot {
    /// False if no zone is signed, online or in its master file. It may stay true after the last one was removed.
    #[inline]
    pub fn has_signed_zones(&self) -> bool {
        self.has_signed_zones
    }

    /// The signers of all zones that are signed online, including zones that are not served yet.
    pub fn signers(&self) -> &Signers {
        &self.signers
    }

    /// The same snapshot with these zones signed online. Each gets its keys at the apex, and a DS in its parent if that
    /// is served here, delegates it and is signed online too.
    #[must_use]
    pub fn with_signers(mut self, signers: &Arc<Signers>) -> Self {
        let mut patch = Patch::default();
        let mut set = |apex: &OwnerName, name: &OwnerName, entry: Entry| {
            patch.zones.entry(apex.clone()).or_default().names.insert(name.clone(), Some(entry));
        };
        for (apex, signer) in signers.iter() {
            let Some(zone) = self.authoritative(apex) else { continue };
            set(apex, apex, with_keys(zone.entry(apex).unwrap_or_default(), signer.apex_rrsets()));
            let mut above = std::iter::successors(apex.parent(), OwnerName::parent);
            if let Some(parent) = above.find_map(|name| self.authoritative(&name))
                && let Some(mut delegation) = parent.entry(apex).filter(|_| signers.contains_key(parent.apex()))
                && find(&delegation.rrsets, RecordType::NS).is_some()
                && find(&delegation.rrsets, RecordType::DS).is_none()
                && let Some(wanted) = find(signer.apex_rrsets(), RecordType::CDS)
            {
                delegation.rrsets.push(Rrset::new(RecordType::DS, wanted.ttl, wanted.data().to_vec()));
                set(parent.apex(), apex, delegation);
            }
        }
        // The patch is refused only if a DNSKEY RRset exceeds a whole message. Validation then fails for lack of keys.
        let _ = self.update(&patch);
        for (apex, signer) in signers.iter() {
            if let Some(zone) = self.zone_mut(apex) {
                zone.signer = Some(Arc::clone(signer));
            }
        }
        self.has_signed_zones |= !signers.is_empty();
        self.signers = Arc::clone(signers);
        self
    }
}

/// Adds the signer's RRsets to those of the apex, replacing any of the same type. Static DNSKEY records stay, so that
/// the keys of another operator can be published during a move (RFC 8901).
fn with_keys(mut entry: Entry, keys: &[Rrset]) -> Entry {
    for rrset in keys {
        let replaced = entry.rrsets.extract_if(.., |other| other.record_type == rrset.record_type).next();
        let kept = replaced.iter().filter(|other| other.record_type == RecordType::DNSKEY).flat_map(Rrset::data);
        entry.rrsets.push(Rrset::new(rrset.record_type, rrset.ttl, kept.chain(rrset.data()).cloned().collect()));
    }
    entry
}

fn find(rrsets: &[Rrset], record_type: RecordType) -> Option<&Rrset> {
    rrsets.iter().find(|rrset| rrset.record_type == record_type)
}
