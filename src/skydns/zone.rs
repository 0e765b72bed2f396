//! A DNS zone whose answers come from SkyDNS keys.

use std::sync::Arc;

use mcdns_dns::{NameError, OwnerName, Serial, Soa};
use mcdns_zone::{Elsewhere, OtherQuestion, OtherZone, Records, Verdict};

use crate::{answer, store::Keys};

/// Values that CoreDNS uses in every SOA.
const SOA_TTL: u32 = 30;
const REFRESH: u32 = 7200;
const RETRY: u32 = 1800;
const EXPIRE: u32 = 86_400;

/// Limits in seconds for a TTL that is taken from the remaining time of a key's etcd lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaseLimits {
    /// Shorter times are raised to this.
    pub least: u32,
    /// Longer times are lowered to this.
    pub greatest: u32,
}

/// An immutable snapshot of a zone. Clones share the keys.
#[derive(Debug, Clone)]
pub struct SkyDnsZone {
    names: Arc<Names>,
    soa: Soa,
    /// `None` until the keys have been read from etcd.
    keys: Option<Keys>,
    limits: LeaseLimits,
}

/// The apex and the special names derived from it.
#[derive(Debug)]
pub(crate) struct Names {
    pub(crate) apex: OwnerName,
    /// By CoreDNS convention, the addresses of the apex are stored under `apex.dns.ZONE`, and those of the name servers
    /// under `ns.dns.ZONE`.
    pub(crate) apex_dns: OwnerName,
    pub(crate) ns_dns: OwnerName,
    hostmaster: OwnerName,
}

impl Default for LeaseLimits {
    /// CoreDNS' `min-lease-ttl` and `max-lease-ttl`.
    fn default() -> Self {
        Self { least: 30, greatest: 86_400 }
    }
}

impl SkyDnsZone {
    /// A zone that is answered from these keys, which other zones may share.
    ///
    /// # Errors
    ///
    /// If the apex is too long for `apex.dns` to fit in front of it.
    pub fn new(apex: &OwnerName, keys: Keys, serial: Serial, limits: LeaseLimits) -> Result<Self, NameError> {
        Ok(Self::unread(apex, serial, limits)?.with_keys(keys, serial))
    }

    /// A zone whose keys have not been read yet: every answer is SERVFAIL. Errors as in [`SkyDnsZone::new`].
    pub fn unread(apex: &OwnerName, serial: Serial, limits: LeaseLimits) -> Result<Self, NameError> {
        let dns = apex.child(b"dns")?;
        let names = Names {
            apex: apex.clone(),
            apex_dns: dns.child(b"apex")?,
            ns_dns: dns.child(b"ns")?,
            hostmaster: apex.child(b"hostmaster")?,
        };
        let soa = Soa {
            primary: names.ns_dns.clone(),
            contact: names.hostmaster.clone(),
            serial,
            refresh: REFRESH,
            retry: RETRY,
            expire: EXPIRE,
            negative_ttl: SOA_TTL,
            ttl: SOA_TTL,
        };
        Ok(Self { names: Arc::new(names), soa, keys: None, limits })
    }

    /// The same zone with other keys and another serial.
    #[must_use]
    pub fn with_keys(&self, keys: Keys, serial: Serial) -> Self {
        let soa = Soa { serial, ..self.soa.clone() };
        Self { names: Arc::clone(&self.names), soa, keys: Some(keys), limits: self.limits }
    }

    /// Returns the keys of the zone; `None` if they have not been read from etcd yet.
    pub fn keys(&self) -> Option<&Keys> {
        self.keys.as_ref()
    }

    pub(crate) fn names(&self) -> &Names {
        &self.names
    }

    pub(crate) fn limits(&self) -> LeaseLimits {
        self.limits
    }
}

impl OtherZone for SkyDnsZone {
    fn apex(&self) -> &OwnerName {
        &self.names.apex
    }

    fn soa(&self) -> &Soa {
        &self.soa
    }

    fn answer(&self, question: &OtherQuestion<'_>, elsewhere: &mut dyn Elsewhere, records: &mut Records) -> Verdict {
        match &self.keys {
            Some(keys) => answer::answer(self, keys, question, elsewhere, records),
            None => Verdict::Failure,
        }
    }
}
