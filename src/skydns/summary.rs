//! Summarises a subtree of SkyDNS keys: which record types its services (the values) provide, and which values of the
//! `group` field they have.
//!
//! The answer for a name covers all keys below it, but a query may need few of them: an MX query need not visit 100,000
//! address keys. Each node of the store therefore has a summary, which lets a lookup skip irrelevant subtrees.

use crate::store::{Host, HostType, ParsedService};

/// A bit set of the kinds of data that services hold.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Kinds(u8);

/// A summary of several services, as look-ups need it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Summary {
    pub(crate) kinds: Kinds,
    pub(crate) groups: Groups,
    /// 65,535 minus the number of slashes in the shortest key. Summaries are combined by taking the maximum, so the
    /// default of 0 has no effect.
    inverted_depth: u16,
}

/// The groups of several services.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Groups {
    /// There is no service.
    #[default]
    Empty,
    /// All are in the group with this hash, or in no group ([`GROUPLESS`]).
    One(u64),
    /// They are in several groups, or only some are in a group.
    Several,
}

/// The hash for services without a group.
pub(crate) const GROUPLESS: u64 = 0;
/// FNV-1a for 64 bits (draft-eastlake-fnv section 5).
const BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const PRIME: u64 = 0x0000_0100_0000_01b3;

impl Kinds {
    /// Nothing.
    pub(crate) const NONE: Self = Self(0);
    /// An IPv4 address.
    pub(crate) const V4: Self = Self(1);
    /// An IPv6 address.
    pub(crate) const V6: Self = Self(2);
    /// A name, without text.
    pub(crate) const ALIAS: Self = Self(4);
    /// A text, without an address.
    pub(crate) const TEXT: Self = Self(8);
    /// A mail exchanger with a valid target.
    pub(crate) const MAIL: Self = Self(16);
    /// Any host at all.
    pub(crate) const HOST: Self = Self(32);
    /// A value that is not a valid service.
    pub(crate) const UNREADABLE: Self = Self(64);

    pub(crate) fn of(entry: Option<&ParsedService>) -> Self {
        let Some(entry) = entry else { return Self::UNREADABLE };
        let host = if entry.host == Host::Empty { Self::NONE } else { Self::HOST };
        let (data_kind, is_target) = match (entry.host_type(), &entry.host) {
            (HostType::A, _) => (Self::V4, true),
            (HostType::Aaaa, _) => (Self::V6, true),
            (HostType::Cname, Host::Name(_)) => (Self::ALIAS, true),
            // A host that is not a valid name yields no record.
            (HostType::Cname, _) => (Self::NONE, false),
            (HostType::Txt, _) => (Self::TEXT, false),
        };
        host.and(data_kind).and(if entry.mail && is_target { Self::MAIL } else { Self::NONE })
    }

    /// The union of both.
    pub(crate) const fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// True if they have a kind in common.
    pub(crate) const fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

impl Groups {
    /// True if a service may be in a group other than `hash`.
    pub(crate) fn has_another(self, hash: u64) -> bool {
        match self {
            Self::Empty => false,
            Self::One(other) => other != hash && other != GROUPLESS,
            Self::Several => true,
        }
    }
}

impl Summary {
    pub(crate) fn of(entry: Option<&ParsedService>) -> Self {
        let kinds = Kinds::of(entry);
        let Some(entry) = entry else { return Self { kinds, ..Self::default() } };
        let inverted_depth = u16::MAX - u16::try_from(entry.depth).unwrap_or(u16::MAX);
        Self { kinds, groups: Groups::One(group_hash(&entry.group)), inverted_depth }
    }

    pub(crate) fn join(self, other: Self) -> Self {
        let groups = match (self.groups, other.groups) {
            (Groups::Empty, groups) | (groups, Groups::Empty) => groups,
            (one, other) if one == other => one,
            _ => Groups::Several,
        };
        Self {
            kinds: self.kinds.and(other.kinds),
            groups,
            inverted_depth: self.inverted_depth.max(other.inverted_depth),
        }
    }

    /// The smallest number of slashes in any key; at most 65,535.
    pub(crate) fn least_depth(self) -> usize {
        usize::from(u16::MAX - self.inverted_depth)
    }
}

/// Hashes a group name; 0 if it is empty.
pub(crate) fn group_hash(group: &str) -> u64 {
    if group.is_empty() {
        return GROUPLESS;
    }
    group.bytes().fold(BASIS, |hash, octet| (hash ^ u64::from(octet)).wrapping_mul(PRIME)).max(1)
}
