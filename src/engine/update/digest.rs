//! Digests of zone content, which show whether a zone has changed across a restart, or differs between replicas.
//!
//! Each *entry* (the RRsets of one name) is hashed by itself and the hashes are added up, so that a change costs one
//! subtraction and one addition, whatever the size of the zone. The hashes must be the same in every build. They need
//! not be cryptographic, because nobody gains anything by making two zones collide.
//!
//! The weak digest adds up FNV-1a hashes. A change near the end of an entry moves such a hash by one of very few
//! amounts, so two changes can cancel out. The strong digest passes each hash through `SipHash` first.

use mcdns_dns::{OwnerName, Soa};
use mcdns_model::{collections::SortedMap, zone_serial::ZoneDigest};
use mcdns_zone::{AuthoritativeZone, Entry, Levels, Snapshot};
use siphasher::sip128::SipHasher13;

use super::{NameChange, Update};

/// Digests of all zones served, kept up to date by each [`Update`].
#[derive(Debug, Clone, Default)]
pub struct ZoneDigests {
    entries: SortedMap<OwnerName, ZoneDigest>,
}

impl ZoneDigests {
    /// Applies what an update changed.
    pub fn record(&mut self, update: &Update) {
        for part in update.views.iter().chain([update]) {
            // An entry that moves to another view must change the sum.
            let factor = part.view.as_ref().map_or(1, |name| {
                let mut hash = Fnv::default();
                hash.add(name.as_bytes());
                hash.0 | 1
            });
            for NameChange { apex, owner, before, after } in &part.changes {
                let sum = self.entries.entry(apex.clone()).or_default();
                if let Some(before) = before {
                    add(sum, entry_hash(owner, before), factor.wrapping_neg());
                }
                if let Some(after) = after {
                    add(sum, entry_hash(owner, after), factor);
                }
            }
        }
        // The changes include the names of a removed zone, so its sum must be removed after they are applied.
        for apex in &update.patch.removed_zones {
            self.entries.remove(apex);
        }
    }

    /// Digest of everything in the zone but the serial; none if it is not in the snapshot.
    pub fn of(&self, apex: &OwnerName, snapshot: &Snapshot) -> Option<u128> {
        self.both_of(apex, snapshot, []).map(|digest| digest.weak)
    }

    /// Like [`ZoneDigests::of`], with the strong digest too. Both also cover the `extra` hashes.
    pub fn both_of(
        &self,
        apex: &OwnerName,
        snapshot: &Snapshot,
        extra: impl IntoIterator<Item = u128>,
    ) -> Option<ZoneDigest> {
        let zone = snapshot.zone(apex)?;
        let mut sum = self.entries.get(apex).copied().unwrap_or_default();
        for hash in extra.into_iter().chain([head_hash(zone.soa(), zone.levels())]) {
            add(&mut sum, hash, 1);
        }
        Some(sum)
    }
}

/// Digest of everything in one zone but the serial. The cost grows with the number of names.
pub fn zone_digest(zone: &AuthoritativeZone) -> u128 {
    let entries = zone.entries().map(|(owner, entry)| entry_hash(&owner, &entry));
    entries.fold(head_hash(zone.soa(), zone.levels()), u128::wrapping_add)
}

/// Like [`zone_digest`], with the strong digest too.
pub fn both_zone_digests(zone: &AuthoritativeZone) -> ZoneDigest {
    let mut sum = ZoneDigest::default();
    add(&mut sum, head_hash(zone.soa(), zone.levels()), 1);
    for (owner, entry) in zone.entries() {
        add(&mut sum, entry_hash(&owner, &entry), 1);
    }
    sum
}

/// Adds a multiple of a hash to both sums.
fn add(sum: &mut ZoneDigest, hash: u128, factor: u128) {
    let mixed = SipHasher13::new().hash(&hash.to_be_bytes()).as_u128();
    sum.weak = sum.weak.wrapping_add(hash.wrapping_mul(factor));
    sum.strong = sum.strong.wrapping_add(mixed.wrapping_mul(factor));
}

/// Hashes what a zone has besides its entries: the SOA without its serial, and the levels. Digests are stored, so the
/// hashed text must not change.
fn head_hash(soa: &Soa, levels: &Levels) -> u128 {
    let Soa { primary, contact, serial: _, refresh, retry, expire, negative_ttl, ttl } = soa;
    let regions = levels.regions.iter().map(|(region, availability_zones)| {
        let quoted: Vec<_> = availability_zones.iter().map(|label| format!("\"{label}\"")).collect();
        format!("\"{region}\": {{{}}}", quoted.join(", "))
    });
    let text = format!(
        "Soa {{ primary: {}, contact: {}, serial: Serial(0), refresh: {refresh}, retry: {retry}, expire: {expire}, \
         negative_ttl: {negative_ttl}, ttl: {ttl} }}Levels {{ regions: {{{}}} }}",
        primary.fqdn(),
        contact.fqdn(),
        regions.collect::<Vec<_>>().join(", "),
    );
    let mut hash = Fnv::default();
    hash.add(text.as_bytes());
    hash.0
}

fn entry_hash(owner: &OwnerName, entry: &Entry) -> u128 {
    let mut hash = Fnv::default();
    hash.add(owner.as_wire());
    hash.add(&entry.climb.map_or([0; 5], |ttl| {
        let [a, b, c, d] = ttl.to_be_bytes();
        [1, a, b, c, d]
    }));
    for rrset in &entry.rrsets {
        hash.add(&rrset.record_type.0.to_be_bytes());
        hash.add(&rrset.ttl.to_be_bytes());
        for data in rrset.data() {
            hash.add(&(data.len() as u64).to_be_bytes());
            hash.add(data);
        }
    }
    hash.0
}

/// FNV-1a, 128 bits (draft-eastlake-fnv).
struct Fnv(u128);

impl Default for Fnv {
    fn default() -> Self {
        Self(0x6c62_272e_07bb_0142_62b8_2175_6295_c58d)
    }
}

impl Fnv {
    fn add(&mut self, octets: &[u8]) {
        for &octet in octets {
            self.0 = (self.0 ^ u128::from(octet)).wrapping_mul(0x0100_0000_0000_0000_0000_013b);
        }
    }
}

#[cfg(test)]
mod tests {
    use mcdns_dns::{RecordType, Rrset, Serial};

    use super::*;

    fn change(owner: &str, before: Option<u8>, after: Option<u8>) -> NameChange {
        let entry = |octet| Entry::fixed(vec![Rrset::new(RecordType::A, 60, vec![Box::new([10, 0, 0, octet])])]);
        NameChange {
            apex: OwnerName::parse("test").expect("a name"),
            owner: OwnerName::parse(owner).expect("a name"),
            before: before.map(entry),
            after: after.map(entry),
        }
    }

    fn digest(changes: &[NameChange]) -> ZoneDigest {
        let mut digests = ZoneDigests::default();
        for one in changes {
            digests.record(&Update { changes: vec![one.clone()], ..Update::default() });
        }
        digests.entries.into_values().next().expect("one zone")
    }

    #[test]
    fn the_hash_of_the_soa_and_the_levels_is_the_stored_one() {
        let [primary, contact] = ["ns.test", "admin.test"].map(|name| OwnerName::parse(name).expect("a name"));
        let soa = Soa { primary, contact, serial: Serial(7), refresh: 1, retry: 2, expire: 3, negative_ttl: 4, ttl: 5 };
        let levels =
            Levels { regions: [("eu".into(), [].into()), ("us".into(), ["a".into(), "b".into()].into())].into() };
        assert_eq!(head_hash(&soa, &levels), 0x3ac3_db2e_9c8e_cac2_0022_0d87_1971_6477);
    }

    #[test]
    fn digest_depends_only_on_the_final_content() {
        let straight = digest(&[change("a.test", None, Some(1)), change("b.test", None, Some(2))]);
        let detour = digest(&[
            change("b.test", None, Some(9)),
            change("a.test", None, Some(1)),
            change("b.test", Some(9), Some(2)),
        ]);
        assert_eq!(straight, detour);
        assert_ne!(straight, digest(&[change("a.test", None, Some(2)), change("b.test", None, Some(1))]));
    }

    #[test]
    fn the_same_change_at_two_names_always_changes_the_strong_digest() {
        let mut weak_collisions = 0;
        for index in 0..200 {
            let other = format!("n{index}.test");
            let with = |octet| digest(&[change("a.test", None, Some(octet)), change(&other, None, Some(octet))]);
            assert_ne!(with(1).strong, with(2).strong, "{other}");
            weak_collisions += usize::from(with(1).weak == with(2).weak);
        }
        assert!(weak_collisions > 0, "the test must include changes that cancel out in the weak digest");
    }

    #[test]
    fn removing_a_zone_removes_its_digest() {
        let mut digests = ZoneDigests::default();
        digests.record(&Update { changes: vec![change("a.test", None, Some(1))], ..Update::default() });
        let mut update = Update { changes: vec![change("a.test", Some(1), None)], ..Update::default() };
        update.patch.removed_zones.insert(OwnerName::parse("test").expect("a name"));
        digests.record(&update);
        assert!(digests.entries.is_empty());
    }
}
