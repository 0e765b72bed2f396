//! Server settings that affect how requests are answered.
//!
//! A [`Policy`] is replaced as a whole when settings are reread ([`PolicyStore`]); [`ListenerOptions`] belong to the
//! listener that a request came to and last as long as it does.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use mcdns_dns::OwnerName;

use crate::{access::AccessList, edns::CookieSecrets, notify::Secondary, rate_limit::RateLimit, tsig::KeyRing};

/// Largest UDP answer, in octets, that passes every path without fragmentation (DNS flag day 2020).
pub const UDP_PAYLOAD: u16 = 1232;

/// Default limit of connections per client address: a quarter of those of a listener. A resolver needs a handful, but
/// behind address translation a whole site is one client, and so is a Kubernetes node that hides its clients
/// (`externalTrafficPolicy: Cluster`). The limit need not be small: idle connections make room for new ones, and the
/// memory of all connections has its own limit; it only keeps a single address from taking all connection slots.
const CONNECTIONS_PER_CLIENT: usize = 2_500;

/// Server-wide settings that affect how requests are answered.
#[derive(Debug, Clone, Default)]
pub struct Policy {
    /// Answer to NSID (RFC 5001); if `None`, the option is not answered.
    pub nsid: Option<Box<[u8]>>,
    /// Answer to `version.bind` and `version.server`, CH TXT; if `None`, REFUSED.
    pub version: Option<Box<str>>,
    /// Answer to `id.server` and `hostname.bind`, CH TXT (RFC 4892); if `None`, REFUSED.
    pub identity: Option<Box<str>>,
    /// Secrets of server cookies (RFC 7873); if `None`, the option is ignored.
    pub cookies: Option<CookieSecrets>,
    /// Response rate limiting; `None` turns it off.
    pub rate_limit: Option<RateLimit>,
    /// TSIG keys by name.
    pub keys: KeyRing,
    /// Transfer settings by apex.
    pub zones: BTreeMap<OwnerName, ZonePolicy>,
    /// Transfer settings of all other zones.
    pub other_zones: ZonePolicy,
    /// How reliable answers are.
    pub condition: Condition,
}

/// How reliable the answers of this program are; reported to clients by extended errors (RFC 8914).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Condition {
    /// All data is loaded and current.
    #[default]
    Ready,
    /// Not everything has been loaded yet: names outside all zones get SERVFAIL with "Not Ready" (section 4.15) instead
    /// of REFUSED.
    NotReady,
    /// All zones are known, but some may lack names. Queries that fail for that reason also get "Not Ready".
    Incomplete,
    /// Sources have been out of contact for too long: answers carry "Stale Answer" (section 4.4) or "Stale NXDOMAIN
    /// Answer" (section 4.20).
    Stale,
}

/// Transfer settings of a zone.
#[derive(Debug, Clone, Default)]
pub struct ZonePolicy {
    /// Who may transfer the zone (AXFR, IXFR).
    pub transfer: AccessList,
    /// Who is notified of changes (RFC 1996).
    pub notify: Vec<Secondary>,
}

/// Options that may differ from listener to listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenerOptions {
    /// Largest UDP answer, in octets, which our OPT records also announce; from 512 to 4096.
    pub udp_payload: u16,
    /// If false, this listener refuses all zone transfers.
    pub transfers: bool,
    /// If false, answers of this listener are not rate limited.
    pub rate_limit: bool,
    /// Connections that may be open at a time.
    pub connections: usize,
    /// Connections that one client address may have open at a time.
    pub connections_per_client: usize,
    /// How long a connection may be silent (RFC 7766 section 6.2.3); also announced by the TCP keepalive option (RFC
    /// 7828).
    pub idle: Duration,
    /// How long a connection may live; a transfer in progress is finished.
    pub lifetime: Duration,
}

/// Holds the current policy; clones share it.
#[derive(Debug, Clone, Default)]
pub struct PolicyStore {
    current: Arc<ArcSwap<Policy>>,
}

impl Policy {
    /// The transfer settings of a zone.
    pub fn zone(&self, apex: &OwnerName) -> &ZonePolicy {
        self.zones.get(apex).unwrap_or(&self.other_zones)
    }
}

impl Default for ListenerOptions {
    fn default() -> Self {
        Self {
            udp_payload: UDP_PAYLOAD,
            transfers: true,
            rate_limit: true,
            connections: 10_000,
            connections_per_client: CONNECTIONS_PER_CLIENT,
            idle: Duration::from_secs(10),
            lifetime: Duration::from_hours(1),
        }
    }
}

impl PolicyStore {
    /// Starts with this policy.
    pub fn new(policy: Policy) -> Self {
        Self { current: Arc::new(ArcSwap::from_pointee(policy)) }
    }

    /// The current policy, for readers that cache it.
    pub(crate) fn shared(&self) -> Arc<ArcSwap<Policy>> {
        Arc::clone(&self.current)
    }

    /// The current policy.
    pub fn load(&self) -> Arc<Policy> {
        self.current.load_full()
    }

    /// Replaces the policy for all subsequent requests.
    pub fn store(&self, policy: Policy) {
        self.current.store(Arc::new(policy));
    }
}
