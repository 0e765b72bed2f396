//! Decides whether the steering table or the zone answers a query.
//!
//! A name is *steered* if its answer is chosen for each query, for example by weight or by the client's location. The
//! steering table has these names and their ancestors, and takes precedence over the zone's stored records.

use mcdns_dns::RecordType;
use mcdns_model::traffic::Affinity;

use super::{SteeringTable, encoded::EncodedName, table::Node};
use crate::{AuthoritativeZone, Negative, Outcome, QueryName, child_hash};

/// A name whose answer a [`Chooser`](super::Chooser) gives instead of the zone.
#[derive(Debug, Clone, Copy)]
pub struct Steered<'a>(
    /// `None` for an empty non-terminal.
    pub(super) Option<&'a EncodedName>,
);

impl Steered<'_> {
    /// Whether clients may get different answers because of their address.
    pub fn depends_on_client(self) -> bool {
        self.0.is_some_and(|name| name.selection.proximity || name.selection.affinity == Affinity::ClientSubnet)
    }

    /// Whether every answer to this type is an address RRset.
    #[inline]
    pub fn has_addresses(self, record_type: RecordType) -> bool {
        self.0.is_some_and(|name| name.always_has(record_type))
    }

    /// Whether a client rule may deny this type to some clients while others get it. Resolvers may cache a denial for
    /// all their clients, whatever its scope (RFC 7871 section 7.4), so such a denial must have a TTL of 0.
    pub fn denies_by_client(self, record_type: RecordType) -> bool {
        self.0.and_then(EncodedName::by_rule).is_some_and(|by_rule| by_rule.may_have(record_type))
    }

    /// Identifies the name's RRset of this type among all current RRsets, whichever pool answers.
    #[inline]
    pub fn identity(self, record_type: RecordType) -> usize {
        self.0.map_or(0, |name| std::ptr::from_ref(name).addr() + usize::from(record_type == RecordType::AAAA))
    }
}

impl SteeringTable {
    /// Returns what overrides the answer of `zone`, if anything does. The arguments are those of
    /// [`AuthoritativeZone::lookup`].
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    pub fn lookup(
        &self,
        zone: &AuthoritativeZone,
        name: &QueryName,
        apex: usize,
        record_type: RecordType,
    ) -> Option<Steered<'_>> {
        let node = match self.find(name.hash(0), &[], name.as_wire()) {
            Some(node) => node,
            None if self.has_wildcards() => self.wildcard(zone, name, apex)?,
            None => return None,
        };
        let is_steered = match record_type {
            RecordType::A | RecordType::AAAA | RecordType::CNAME | RecordType::ANY if node.answers.is_some() => {
                !zone.is_below_cut(name, apex, record_type)
            }
            _ => overrides(node, &zone.lookup(name, apex, record_type)),
        };
        is_steered.then_some(Steered(node.answers.as_ref()))
    }

    /// True if the name exists here or in `zone`, without the help of a wildcard.
    pub fn name_exists(&self, zone: &AuthoritativeZone, name: &QueryName, apex: usize) -> bool {
        self.find(name.hash(0), &[], name.as_wire()).is_some() || zone.closest_encloser(name, apex, 0) == 0
    }

    /// Returns the steered wildcard below the closest encloser, which may be a name of this table or of the zone
    /// (RFC 4592 section 3.3.1).
    #[inline(never)]
    fn wildcard(&self, zone: &AuthoritativeZone, name: &QueryName, apex: usize) -> Option<&Node> {
        let in_zone = Some(zone.closest_encloser(name, apex, 0)).filter(|label| *label > 0)?;
        let exists = |label: &usize| self.find(name.hash(*label), &[], name.suffix(*label)).is_some();
        let encloser = (1..in_zone).find(exists).unwrap_or(in_zone);
        self.find(child_hash(name.hash(encloser), b"*"), b"\x01*", name.suffix(encloser))
    }
}

/// Whether a steered node replaces the zone's outcome. The zone still answers for its other types, but does not decide
/// whether the name exists or is an alias.
fn overrides(node: &Node, outcome: &Outcome<'_>) -> bool {
    match outcome {
        Outcome::Negative(Negative::NxDomain) => true,
        Outcome::Negative(Negative::NoData) | Outcome::Alias(_) | Outcome::Climb(_) => node.answers.is_some(),
        Outcome::Answer(_) | Outcome::Redirect { .. } | Outcome::Referral { .. } => false,
    }
}
