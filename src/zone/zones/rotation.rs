//! Which address RRsets of a zone change their order from answer to answer.

use std::sync::Arc;

use hashbrown::HashSet;
use mcdns_dns::{OwnerName, RecordType};

use super::{AuthoritativeZone, EncodedRrset, QueryName, child_hash, name_hash};

/// The names of a zone whose addresses rotate.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum Rotation {
    /// The zone is a master file.
    #[default]
    None,
    All,
    /// All but the names with these hashes. A collision affects only the order of an answer.
    Except(Arc<HashSet<u64, foldhash::fast::RandomState>>),
}

impl Rotation {
    pub(super) fn except<'a>(names: impl IntoIterator<Item = &'a OwnerName>) -> Self {
        let hashes: HashSet<_, _> = names.into_iter().map(|name| name_hash(name.as_wire())).collect();
        if hashes.is_empty() { Self::All } else { Self::Except(Arc::new(hashes)) }
    }
}

impl AuthoritativeZone {
    /// Whether this RRset, which is stored at `name` itself, rotates.
    #[inline]
    pub fn rotates(&self, rrset: EncodedRrset<'_>, name: &QueryName) -> bool {
        self.rotates_at(rrset, || name.hash(0))
    }

    /// Like [`AuthoritativeZone::rotates`], for an RRset that may come from a wildcard.
    pub fn rotates_answer(&self, rrset: EncodedRrset<'_>, name: &QueryName, apex: usize) -> bool {
        let wildcard = |label| child_hash(name.hash(label), b"*");
        self.rotates_at(rrset, || self.wildcard_above(name, apex).map_or(name.hash(0), wildcard))
    }

    #[inline]
    fn rotates_at(&self, rrset: EncodedRrset<'_>, owner: impl FnOnce() -> u64) -> bool {
        rrset.records() > 1
            && matches!(rrset.record_type(), RecordType::A | RecordType::AAAA)
            && match &self.rotation {
                Rotation::None => false,
                Rotation::All => true,
                Rotation::Except(hashes) => !hashes.contains(&owner()),
            }
    }
}
