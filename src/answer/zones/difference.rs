//! What changed from one version (*generation*) of a zone to another, record by record, as incremental transfers send
//! it (RFC 1995).
//!
//! A region or availability zone name of a Service (a *level name*) that has no records of its own *climbs*: it answers
//! with a CNAME to the level above. These CNAMEs are not stored, but transfers must send them.
//!
//! Only the names in the `ZonePatch` that led to the new generation are compared, and their level names if they start
//! or stop climbing. So the cost is proportional to the change. Both generations are compared in full only if the
//! levels of the whole zone change, or if a delegation or a DNAME hides or reveals level names.

use std::collections::BTreeSet;

use mcdns_dns::{OwnerName, Rrset, Soa};

use super::{
    expansion::Shown,
    node::{CUT, DNAME, Node},
    patch::ZonePatch,
    zone::AuthoritativeZone,
};

/// Type, class, TTL and RDLENGTH of a record.
const RECORD_HEAD: usize = 10;
/// Octets of an SOA without its names.
const SOA: usize = RECORD_HEAD + 20;

/// The difference between two serials of a zone. Records that both have are in neither list; a record with another TTL
/// is in both. Each list is sorted by owner name and type, and its RRsets hold only the records concerned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneDifference {
    /// The zone.
    pub apex: OwnerName,
    /// SOA before.
    pub from: Soa,
    /// SOA after.
    pub to: Soa,
    /// Removed records, without the SOA.
    pub removed: Vec<(OwnerName, Rrset)>,
    /// Added records, without the SOA.
    pub added: Vec<(OwnerName, Rrset)>,
}

impl ZoneDifference {
    /// The difference between any two generations of one zone. The cost grows with the number of names in both.
    pub fn between(old: &AuthoritativeZone, new: &AuthoritativeZone) -> Self {
        let mut difference = Self::none(old, new);
        old.for_each_shown(|key, before| {
            let after = new.shown_at(key);
            if !before.is_same(&after) {
                difference.compare(old, new, key, before, after);
            }
        });
        new.for_each_shown(|key, after| {
            if matches!(old.shown_at(key), Shown::Nothing) {
                difference.compare(old, new, key, Shown::Nothing, after);
            }
        });
        difference.sort();
        difference
    }

    /// The difference between `old` and `new`, where `new` is `old` with only `patch` applied. The cost is usually
    /// proportional to the size of the patch.
    pub fn of_patch(old: &AuthoritativeZone, new: &AuthoritativeZone, patch: &ZonePatch) -> Self {
        if old.levels() != new.levels() && (old.has_empty_levels() || new.has_empty_levels()) {
            return Self::between(old, new);
        }
        let with_levels = old.has_empty_levels() || new.has_empty_levels();
        let mut touched: BTreeSet<Box<[u8]>> = BTreeSet::new();
        for name in patch.names.keys() {
            let Some(key) = name.strip_suffix(old.apex()) else { continue };
            touched.insert(key.into());
            let before = old.node(key);
            let after = new.node(key);
            let hiding = |node: Option<Node<'_>>| node.map_or(0, |node| node.flags() & (CUT | DNAME));
            if with_levels && hiding(before) != hiding(after) {
                return Self::between(old, new);
            }
            let climb = |node: Option<Node<'_>>| node.and_then(Node::climb);
            if climb(before) != climb(after) {
                for zone in [old, new] {
                    zone.levels_of(key, |level| _ = touched.insert(level.into()));
                }
            }
        }
        let mut difference = Self::none(old, new);
        for key in &touched {
            let before = old.shown_at(key);
            let after = new.shown_at(key);
            if !before.is_same(&after) {
                difference.compare(old, new, key, before, after);
            }
        }
        difference.sort();
        difference
    }

    /// Drops the records. They are not needed if the serial has not increased, because such a difference is never sent.
    #[must_use]
    pub fn without_records(self) -> Self {
        Self { removed: Vec::new(), added: Vec::new(), ..self }
    }

    /// True if no record but the SOA differs.
    pub fn is_empty(&self) -> bool {
        self.removed.is_empty() && self.added.is_empty()
    }

    /// Upper limit of its size when sent, in octets: owner names count uncompressed.
    pub fn octets(&self) -> usize {
        let soa =
            |soa: &Soa| self.apex.as_wire().len() + SOA + soa.primary.as_wire().len() + soa.contact.as_wire().len();
        let records = self.removed.iter().chain(&self.added).map(|(owner, rrset)| {
            let head = owner.as_wire().len() + RECORD_HEAD;
            rrset.data().iter().map(|data| head + data.len()).sum::<usize>()
        });
        soa(&self.from) + soa(&self.to) + records.sum::<usize>()
    }

    fn none(old: &AuthoritativeZone, new: &AuthoritativeZone) -> Self {
        let from = old.soa().clone();
        let to = new.soa().clone();
        Self { apex: new.apex().clone(), from, to, removed: Vec::new(), added: Vec::new() }
    }

    fn compare(
        &mut self,
        old: &AuthoritativeZone,
        new: &AuthoritativeZone,
        key: &[u8],
        before: Shown<'_>,
        after: Shown<'_>,
    ) {
        let Some(owner) = new.owner(key) else { return };
        let before = before.to_rrsets(old);
        let after = after.to_rrsets(new);
        let lacks = |these: &[Rrset], those: &[Rrset], out: &mut Vec<(OwnerName, Rrset)>| {
            for rrset in these {
                let same = |other: &&Rrset| other.record_type == rrset.record_type && other.ttl == rrset.ttl;
                let there = those.iter().find(same).map_or(&[][..], Rrset::data);
                let data: Vec<_> =
                    rrset.data().iter().filter(|data| there.binary_search(data).is_err()).cloned().collect();
                if !data.is_empty() {
                    let new = Rrset::new(rrset.record_type, rrset.ttl, data);
                    // The host names of one Ingress or route usually get the same change. A recent equal RRset is
                    // therefore cloned, which shares its data and saves memory.
                    let recent = out.iter().rev().take(8).map(|(_, other)| other).find(|other| **other == new).cloned();
                    out.push((owner.clone(), recent.unwrap_or(new)));
                }
            }
        };
        lacks(&before, &after, &mut self.removed);
        lacks(&after, &before, &mut self.added);
    }

    fn sort(&mut self) {
        for list in [&mut self.removed, &mut self.added] {
            list.sort_by(|(a, first), (b, second)| (a, first.record_type).cmp(&(b, second.record_type)));
        }
    }
}
