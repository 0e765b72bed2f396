//! Empty non-terminals that do not hide a wildcard.
//!
//! By RFC 4592, `_acme-challenge.foo.example.com` makes `foo.example.com` exist, so `*.example.com` stops answering for
//! it. A certificate request must not take its own name down, so lookups treat such *transparent* names as absent.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_model::collections::CollectBTree as _;

use super::{AuthoritativeZone, QueryName, Snapshot, node::Node};

/// The transparent names of a zone, each as its labels below the apex.
pub(super) type Transparent = BTreeSet<Box<[u8]>>;

impl Snapshot {
    /// Keeps wildcards answering for the names that exist only because `leaves` are below them. Call it after every
    /// change of the zone. This is not part of the zone's content, so the snapshot's version number does not change.
    pub fn see_through(&mut self, apex: &OwnerName, leaves: &BTreeSet<OwnerName>) {
        let Some(zone) = self.authoritative(apex) else { return };
        let transparent = Some(zone.transparent_above(leaves)).filter(|keys| !keys.is_empty()).map(Arc::new);
        if transparent != zone.transparent
            && let Some(zone) = self.zone_mut(apex)
        {
            zone.transparent = transparent;
        }
    }
}

impl AuthoritativeZone {
    #[inline]
    pub(super) fn is_transparent(&self, node: Node<'_>) -> bool {
        self.transparent.as_ref().is_some_and(|keys| keys.contains(node.key()))
    }

    fn transparent_above(&self, leaves: &BTreeSet<OwnerName>) -> Transparent {
        // Each name with the number of its children that lead only to leaves. Children sort after their parent.
        let mut open: BTreeMap<OwnerName, u32> = leaves.iter().map(|leaf| (leaf.clone(), 0)).collect_btree();
        let mut empty = Vec::new();
        while let Some((name, children)) = open.pop_last() {
            let node = name.strip_suffix(self.apex()).filter(|key| !key.is_empty()).and_then(|key| self.node(key));
            let Some(node) = node.filter(|node| node.children() == children) else { continue };
            let is_empty = node.entry().is_none();
            if let Some(parent) = name.parent().filter(|_| is_empty || leaves.contains(&name)) {
                *open.entry(parent).or_default() += 1;
                empty.extend(is_empty.then(|| (name, Box::from(node.key()))));
            }
        }
        if empty.is_empty() {
            return Transparent::new();
        }
        // A name that no wildcard covers must keep existing, or resolvers would not look below it (RFC 8020).
        let mut without = self.clone();
        let mut asked = QueryName::new();
        without.transparent = Some(Arc::new(empty.iter().map(|(_, key)| Box::clone(key)).collect_btree()));
        empty.retain(|(name, _)| {
            let apex = name.label_count() - self.apex().label_count();
            asked.read(name.as_wire()).is_some() && without.wildcard_above(&asked, apex).is_some()
        });
        empty.into_iter().map(|(_, key)| key).collect_btree()
    }
}
