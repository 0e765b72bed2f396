//! Stores the routing properties of DNSEndpoint entries, such as weights, in a list of [`ForeignRrset`]s.
//!
//! That type has no field for them, and its stored form cannot change. So an entry with routing properties
//! is followed by a *marker*: a pseudo-entry that contains the properties.

use std::iter;

use crate::{ForeignRrset, Routing, collections::CollectBTree as _};

/// Identifies a marker. [`pack_endpoints`] keeps real entries from having this TTL.
const MARKER_TTL: i64 = i64::MIN;
const MARKER_TYPE: &str = "routing properties";

impl Routing {
    fn marker(self) -> Option<ForeignRrset> {
        (!self.is_empty()).then(|| ForeignRrset {
            owner: self.set_identifier,
            record_type: MARKER_TYPE.to_owned(),
            targets: self.properties.into_iter().flat_map(<[String; 2]>::from).collect(),
            ttl: MARKER_TTL,
        })
    }

    fn from_marker(marker: &ForeignRrset) -> Self {
        let properties = marker.targets.as_chunks().0.iter().map(|[name, value]| (name.clone(), value.clone()));
        Self { set_identifier: marker.owner.clone(), properties: properties.collect_btree() }
    }
}

/// Converts entries to the contents of [`Fact::ForeignRrsets`](super::Fact::ForeignRrsets).
pub(crate) fn pack_endpoints(entries: impl IntoIterator<Item = (ForeignRrset, Routing)>) -> Vec<ForeignRrset> {
    let pack = |(rrset, routing): (ForeignRrset, Routing)| {
        // Every TTL below 1 means "unset", so this changes nothing.
        let ttl = rrset.ttl.max(MARKER_TTL + 1);
        iter::once(ForeignRrset { ttl, ..rrset }).chain(routing.marker())
    };
    entries.into_iter().flat_map(pack).collect()
}

/// The inverse of [`pack_endpoints`]. Read the contents of a `Fact::ForeignRrsets` only through this function.
pub(crate) fn unpack_endpoints(packed: &[ForeignRrset]) -> impl Iterator<Item = (&ForeignRrset, Routing)> {
    let mut entries = packed.iter().peekable();
    iter::from_fn(move || {
        let rrset = entries.next()?;
        let marker = entries.next_if(|next| next.ttl == MARKER_TTL && next.record_type == MARKER_TYPE);
        Some((rrset, marker.map_or_default(Routing::from_marker)))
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
