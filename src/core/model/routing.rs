//! Routing properties of DNSEndpoint entries, and how they are stored.
//!
//! [`ForeignRrset`] is part of the released API and of format version 1, so it cannot gain a field. Instead, an entry
//! with routing properties is followed by a marker entry that holds them. Only this module knows the marker.

use std::{collections::BTreeMap, iter};

use super::ForeignRrset;

/// Identifies a marker. [`pack_endpoints`] keeps real entries from having this TTL.
const MARKER_TTL: i64 = i64::MIN;
const MARKER_TYPE: &str = "routing properties";

/// `setIdentifier` and `providerSpecific` of one DNSEndpoint entry, as written.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Routing {
    /// Distinguishes entries with the same name and type; empty if unset.
    pub set_identifier: String,
    /// Provider-specific properties by name, such as `aws/weight` and `alias`.
    pub properties: BTreeMap<String, String>,
}

impl Routing {
    /// The property that asks for an alias instead of a CNAME; see [`Routing::is_alias_value`].
    pub const ALIAS: &str = "alias";
    /// The property with the weight of a weighted set.
    pub const WEIGHT: &str = "aws/weight";
    /// The property with the role of a failover set: `PRIMARY` or `SECONDARY`.
    pub const FAILOVER: &str = "aws/failover";

    /// Whether this value of [`Routing::ALIAS`] asks for an alias: `true` for both families, or `A` or `AAAA` for one.
    pub fn is_alias_value(value: &str) -> bool {
        matches!(value, "true" | "A" | "AAAA")
    }

    /// Whether the entry asks for an alias.
    pub fn is_alias(&self) -> bool {
        self.properties.get(Self::ALIAS).is_some_and(|value| Self::is_alias_value(value))
    }

    /// True for a plain entry.
    pub fn is_empty(&self) -> bool {
        self.set_identifier.is_empty() && self.properties.is_empty()
    }

    fn marker(self) -> Option<ForeignRrset> {
        (!self.is_empty()).then(|| ForeignRrset {
            owner: self.set_identifier,
            record_type: MARKER_TYPE.to_owned(),
            targets: self.properties.into_iter().flat_map(<[String; 2]>::from).collect(),
            ttl: MARKER_TTL,
        })
    }

    fn from_marker(marker: &ForeignRrset) -> Self {
        let properties = marker.targets.chunks_exact(2).map(|pair| (pair[0].clone(), pair[1].clone()));
        Self { set_identifier: marker.owner.clone(), properties: properties.collect() }
    }
}

/// Converts entries to the contents of [`Fact::ForeignRrsets`](super::Fact::ForeignRrsets).
pub fn pack_endpoints(entries: impl IntoIterator<Item = (ForeignRrset, Routing)>) -> Vec<ForeignRrset> {
    let pack = |(rrset, routing): (ForeignRrset, Routing)| {
        // Every TTL below 1 means "unset", so this changes nothing.
        let ttl = rrset.ttl.max(MARKER_TTL + 1);
        iter::once(ForeignRrset { ttl, ..rrset }).chain(routing.marker())
    };
    entries.into_iter().flat_map(pack).collect()
}

/// The inverse of [`pack_endpoints`]. Read the contents of a fact only through this function.
pub fn unpack_endpoints(packed: &[ForeignRrset]) -> impl Iterator<Item = (&ForeignRrset, Routing)> {
    let mut entries = packed.iter().peekable();
    iter::from_fn(move || {
        let rrset = entries.next()?;
        let marker = entries.next_if(|next| next.ttl == MARKER_TTL && next.record_type == MARKER_TYPE);
        Some((rrset, marker.map(Routing::from_marker).unwrap_or_default()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_survive_packing_and_cannot_pose_as_markers() {
        let plain = ForeignRrset { owner: "a.example.com".into(), record_type: "A".into(), ..ForeignRrset::default() };
        let blue = Routing { set_identifier: "blue".into(), properties: [("aws/weight".into(), "0".into())].into() };
        let forged = blue.clone().marker().unwrap();
        let entries = [(plain.clone(), blue.clone()), (plain, Routing::default()), (forged, Routing::default())];
        let packed = pack_endpoints(entries);
        let routing: Vec<Routing> = unpack_endpoints(&packed).map(|(_, routing)| routing).collect();
        assert_eq!(routing, [blue, Routing::default(), Routing::default()]);
    }
}
