//! The snapshot of all zones at one generation, and how patches are applied to it.
//!
//! A *patch* gives changed names a new *entry*, which has their RRsets, and the *generation* counts the patches. An
//! *authoritative* zone stores its entries. A zone *of another kind*, such as a SkyDNS zone, computes its answers
//! instead.

use std::{collections::BTreeMap, sync::Arc};

use hashbrown::HashTable;
use mcdns_dns::{OwnerName, RecordType, Rrset, Soa, encoded_length, max_rrset_octets, rrset_fits};
use thiserror::Error;

use super::{
    other::{OtherSlot, OtherZone},
    patch::{Entry, Generation, Levels, Patch},
    query_name::{QueryName, name_hash},
    rotation::Rotation,
    signer::Signers,
    split::ViewSnapshots,
    steering::SteeringTable,
    views::Views,
    zone::AuthoritativeZone,
};
use crate::{assembly::ZoneContents, clients::ClientMap};

/// Longest label, in octets (RFC 1035 section 2.3.4).
const MAX_LABEL: usize = 63;
/// Apexes with this many labels or more share one bit of [`ZoneSet::depths`].
const DEEP: usize = 63;

/// All zones that are served, at one [`Generation`]. A clone is cheap and shares everything.
///
/// It starts empty and changes only by [`Patch`]es; applying one to `&self` leaves the snapshot before as it was,
/// and costs in proportion to the patch, not to the zones. Which patches led to a snapshot does not matter: equal
/// content gives equal answers.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    pub(super) generation: Generation,
    zones: Arc<ZoneSet>,
    steering: SteeringTable,
    clients: Arc<ClientMap>,
    /// `serve.rotateAddresses` is off.
    keeps_order: bool,
    pub(super) signers: Arc<Signers>,
    /// See [`Snapshot::has_signed_zones`].
    pub(super) has_signed_zones: bool,
    /// See [`Snapshot::of_views`].
    pub(super) views: Option<ViewSnapshots>,
    pub(super) view_index: usize,
}

/// A zone, by how it finds its answers.
#[derive(Debug, Clone)]
pub enum Zone {
    /// Its names are held here.
    Authoritative(Arc<AuthoritativeZone>),
    /// It has an answer function of its own.
    Other(Arc<dyn OtherZone>),
}

/// Why a patch was refused. None of it was applied; the patch itself is wrong, so do not retry.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PatchError {
    /// A zone cannot answer without an SOA.
    #[error("the zone {apex} is new and has no SOA; a patch that adds a zone must carry one")]
    MissingSoa {
        /// The zone.
        apex: OwnerName,
    },
    /// The name belongs to another zone or to none.
    #[error("the name {name} is not at or below the apex {apex}")]
    OutsideZone {
        /// The zone.
        apex: OwnerName,
        /// The name.
        name: OwnerName,
    },
    /// The SOA has its own place in a patch.
    #[error("the entry of {name} has an SOA; the SOA of a zone belongs beside its names")]
    SoaInEntry {
        /// The name.
        name: OwnerName,
    },
    /// Two RRsets of one type are one RRset (RFC 2181 section 5).
    #[error("the entry of {name} has two RRsets of type {record_type}; they must be one")]
    DuplicateRrset {
        /// The name.
        name: OwnerName,
        /// The type that is there twice.
        record_type: RecordType,
    },
    /// No message could carry the RRset.
    #[error("the {record_type} RRset of {name} takes {octets} octets; at most {} fit into a message", max_rrset_octets(name.as_wire()))]
    RrsetTooLarge {
        /// The name.
        name: OwnerName,
        /// The type.
        record_type: RecordType,
        /// Octets of its records as they are sent.
        octets: usize,
    },
    /// The apex has `Entry::climb`, which gives a global name `P.apex` fallback CNAMEs such as `P.region.apex`. For the
    /// apex, those would be the names of the regions themselves, which belong to the whole zone.
    #[error("the apex {apex} cannot climb: its levels would be the regions themselves")]
    ClimbAtApex {
        /// The zone.
        apex: OwnerName,
    },
    /// A region or an availability zone that is not a valid label.
    #[error("`{label}` is not a valid level of the zone {apex}: a label has 1 to 63 octets")]
    BadLevel {
        /// The zone.
        apex: OwnerName,
        /// What was given.
        label: Box<str>,
    },
}

/// Zones by apex.
#[derive(Debug, Clone, Default)]
struct ZoneSet {
    by_apex: HashTable<Slot>,
    /// All [`OtherZone`]s. One that shares its apex with an authoritative zone is only here, and not in `by_apex`.
    others: BTreeMap<OwnerName, OtherSlot>,
    /// Bit n is set if some apex has n labels; bit 63 stands for all above as well.
    depths: u64,
}

/// A zone with the hash of its apex, which is compared for every query.
#[derive(Debug, Clone)]
struct Slot {
    hash: u64,
    zone: Zone,
}

impl Snapshot {
    /// How many patches led here.
    pub fn generation(&self) -> Generation {
        self.generation
    }

    /// The names whose answers are chosen for each query. They are not part of any zone's content.
    #[inline]
    pub fn steering(&self) -> &SteeringTable {
        &self.steering
    }

    /// Gives mutable access to the steered names. The generation counts only patches, so it does not change.
    pub fn steering_mut(&mut self) -> &mut SteeringTable {
        &mut self.steering
    }

    /// Where clients are.
    #[inline]
    pub fn clients(&self) -> &Arc<ClientMap> {
        &self.clients
    }

    /// The same snapshot with another client map.
    #[must_use]
    pub fn with_clients(self, clients: Arc<ClientMap>) -> Self {
        Self { clients, ..self }
    }

    /// Whether generated address RRsets rotate, as they do by default.
    #[inline]
    pub fn rotates_addresses(&self) -> bool {
        !self.keeps_order
    }

    /// The same snapshot with rotation on or off.
    #[must_use]
    pub fn with_rotation(self, rotates: bool) -> Self {
        Self { keeps_order: !rotates, ..self }
    }

    /// Marks the addresses of a zone as generated by mcdns, so that their order rotates from answer to answer, except
    /// those at `static_names`.
    pub fn mark_generated<'a>(&mut self, apex: &OwnerName, static_names: impl IntoIterator<Item = &'a OwnerName>) {
        let rotation = Rotation::except(static_names);
        if self.authoritative(apex).is_some_and(|zone| zone.rotation != rotation)
            && let Some(zone) = Arc::make_mut(&mut self.zones).get_mut(apex)
        {
            Arc::make_mut(zone).rotation = rotation;
        }
    }

    /// Sets or removes the versions of a zone for the clients in each cluster, which are distinct from `serve.views`.
    /// They are not part of its content, so the generation does not change.
    pub fn set_views(&mut self, apex: &OwnerName, views: Option<Arc<Views>>) {
        let address = |views: &Option<Arc<Views>>| views.as_ref().map(Arc::as_ptr);
        if self.authoritative(apex).is_some_and(|zone| address(&zone.views) != address(&views))
            && let Some(zone) = Arc::make_mut(&mut self.zones).get_mut(apex)
        {
            let zone = Arc::make_mut(zone);
            zone.cuts.divert(views.is_some());
            zone.views = views;
        }
    }

    pub(super) fn zone_mut(&mut self, apex: &OwnerName) -> Option<&mut AuthoritativeZone> {
        Arc::make_mut(&mut self.zones).get_mut(apex).map(Arc::make_mut)
    }

    /// Returns the next snapshot; this one stays as it is. An empty patch gives the same generation.
    pub fn apply(&self, patch: &Patch) -> Result<Self, PatchError> {
        self.clone().apply_in_place(patch)
    }

    /// Like [`Snapshot::apply`], for a snapshot that nobody else holds, as when loading in several steps: parts that
    /// are not shared are changed in place, so that memory is not needed twice.
    pub fn apply_in_place(mut self, patch: &Patch) -> Result<Self, PatchError> {
        self.update(patch)?;
        Ok(self)
    }

    /// Applies a patch in place; after an error nothing has changed.
    pub fn update(&mut self, patch: &Patch) -> Result<(), PatchError> {
        if patch.is_empty() {
            return Ok(());
        }
        self.check(patch)?;
        let zones = Arc::make_mut(&mut self.zones);
        for apex in &patch.removed_zones {
            zones.remove(apex);
        }
        for (apex, changes) in &patch.zones {
            match (zones.get_mut(apex), &changes.soa) {
                (Some(zone), _) => Arc::make_mut(zone).change(changes),
                (None, Some(soa)) => {
                    let mut zone = AuthoritativeZone::new(apex, soa);
                    zone.change(changes);
                    zones.insert(Arc::new(zone));
                }
                // Checked above.
                (None, None) => {}
            }
            self.has_signed_zones |= zones.get_mut(apex).is_some_and(|zone| zone.is_presigned());
        }
        if !patch.removed_zones.is_empty() {
            zones.note_depths();
        }
        self.generation.0 += 1;
        Ok(())
    }

    /// The next snapshot, in which this zone replaces what was served under its apex: the same as a patch that removes
    /// the zone and adds it again, for a tenth of the time and memory.
    pub fn with_zone(mut self, contents: &ZoneContents) -> Result<Self, PatchError> {
        self.insert(Arc::new(AuthoritativeZone::load(contents)?));
        Ok(self)
    }

    /// Adds this zone, or replaces the one with the same apex. While nobody else holds the snapshot, the cost does not
    /// depend on the number of zones.
    pub fn insert(&mut self, zone: Arc<AuthoritativeZone>) {
        self.has_signed_zones |= zone.is_presigned();
        Arc::make_mut(&mut self.zones).insert(zone);
        self.generation.0 += 1;
    }

    /// Returns the snapshot in which this zone replaces any other [`OtherZone`] with its apex. If an authoritative zone
    /// has the same apex, `zone` answers only for the names that the authoritative zone lacks
    /// ([`Snapshot::other_zone`]). The generation counts only patches, so it does not change.
    #[must_use]
    pub fn with_other(mut self, zone: Arc<dyn OtherZone>) -> Self {
        let zones = Arc::make_mut(&mut self.zones);
        zones.insert_other(OtherSlot::new(zone));
        self
    }

    /// The next snapshot without the zone of another kind that has this apex.
    #[must_use]
    pub fn without_other(mut self, apex: &OwnerName) -> Self {
        if self.zones.others.contains_key(apex) {
            let zones = Arc::make_mut(&mut self.zones);
            zones.remove_other(apex);
            zones.note_depths();
        }
        self
    }

    /// The zone of another kind with this apex, whether or not there is an authoritative zone too.
    pub fn other_zone(&self, apex: &OwnerName) -> Option<&Arc<dyn OtherZone>> {
        self.zones.others.get(apex).map(|slot| &slot.zone)
    }

    /// All zones of other kinds, sorted by apex.
    pub fn other_zones(&self) -> impl ExactSizeIterator<Item = &Arc<dyn OtherZone>> {
        self.zones.others.values().map(|slot| &slot.zone)
    }

    /// The authoritative zone with this apex.
    pub fn authoritative(&self, apex: &OwnerName) -> Option<&Arc<AuthoritativeZone>> {
        self.zone(apex).and_then(Zone::authoritative)
    }

    /// All zones, sorted by apex.
    pub fn zones(&self) -> impl ExactSizeIterator<Item = &Zone> {
        let mut zones: Vec<&Zone> = self.zones.by_apex.iter().map(|slot| &slot.zone).collect();
        zones.sort_by(|a, b| a.apex().cmp(b.apex()));
        zones.into_iter()
    }

    /// The zone with this apex.
    pub fn zone(&self, apex: &OwnerName) -> Option<&Zone> {
        self.zones.get(apex)
    }

    /// The zone that answers for `name`, which is the one with the longest apex at or above it, and the label of `name`
    /// at which that apex starts. A question for DS at an apex goes to the parent zone if that is served too (RFC 4035
    /// section 3.1.4.1).
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    pub fn find_zone(&self, name: &QueryName, record_type: RecordType) -> Option<(&Zone, usize)> {
        let zones = &*self.zones;
        let labels = name.labels();
        // Apexes with up to as many labels as the name. Beyond 62 labels each number is tried.
        let mut depths = zones.depths & (u64::MAX >> 63_usize.saturating_sub(labels));
        let mut deep = labels;
        let mut own = None;
        while let Some(highest) = depths.checked_ilog2() {
            let mut depth = highest as usize;
            if depth < DEEP || deep == DEEP {
                depths &= !(1 << depth);
            } else {
                depth = deep;
                deep -= 1;
            }
            let label = labels - depth;
            let suffix = name.suffix(label);
            if let Some(zone) = zones.find(name.hash(label), suffix) {
                if label > 0 || record_type != RecordType::DS {
                    return Some((zone, label));
                }
                own = Some((zone, label));
            }
        }
        own
    }

    /// Refuses what could not be stored or answered.
    fn check(&self, patch: &Patch) -> Result<(), PatchError> {
        for (apex, changes) in &patch.zones {
            let is_new = self.authoritative(apex).is_none() || patch.removed_zones.contains(apex);
            if is_new && changes.soa.is_none() {
                return Err(PatchError::MissingSoa { apex: apex.clone() });
            }
            if let Some(levels) = &changes.levels {
                check_levels(apex, levels)?;
            }
            for (name, entry) in &changes.names {
                if !name.is_at_or_below(apex) {
                    return Err(PatchError::OutsideZone { apex: apex.clone(), name: name.clone() });
                }
                if let Some(entry) = entry {
                    if name == apex && entry.climb.is_some() {
                        return Err(PatchError::ClimbAtApex { apex: apex.clone() });
                    }
                    check_entry(name, entry)?;
                }
            }
        }
        Ok(())
    }
}

impl Zone {
    /// The name of the zone.
    #[inline]
    pub fn apex(&self) -> &OwnerName {
        match self {
            Self::Authoritative(zone) => zone.apex(),
            Self::Other(zone) => zone.apex(),
        }
    }

    /// The SOA.
    pub fn soa(&self) -> &Soa {
        match self {
            Self::Authoritative(zone) => zone.soa(),
            Self::Other(zone) => zone.soa(),
        }
    }

    /// The zone, if its names are held here.
    pub fn authoritative(&self) -> Option<&Arc<AuthoritativeZone>> {
        match self {
            Self::Authoritative(zone) => Some(zone),
            Self::Other(_) => None,
        }
    }

    /// The regions and availability zones that Services have names for; zones of other kinds have none.
    pub fn levels(&self) -> &Levels {
        static NONE: Levels = Levels { regions: BTreeMap::new() };
        self.authoritative().map_or(&NONE, |zone| zone.levels())
    }

    /// See [`AuthoritativeZone::entry`]; zones of other kinds have no entries.
    pub fn entry(&self, name: &OwnerName) -> Option<Entry> {
        self.authoritative()?.entry(name)
    }

    /// See [`AuthoritativeZone::entries`].
    pub fn entries(&self) -> impl Iterator<Item = (OwnerName, Entry)> {
        self.authoritative().into_iter().flat_map(|zone| zone.entries())
    }

    /// See [`AuthoritativeZone::expanded`].
    pub fn expanded(&self) -> Vec<(OwnerName, Vec<Rrset>)> {
        self.authoritative().map_or_else(Vec::new, |zone| zone.expanded())
    }

    /// See [`AuthoritativeZone::tag`].
    pub fn tag(&self) -> u64 {
        match self {
            Self::Authoritative(zone) => zone.tag(),
            Self::Other(zone) => name_hash(zone.apex().as_wire()) | 1,
        }
    }
}

impl ZoneSet {
    fn get(&self, apex: &OwnerName) -> Option<&Zone> {
        let slot = self.by_apex.find(name_hash(apex.as_wire()), |slot| slot.zone.apex() == apex);
        slot.map(|slot| &slot.zone)
    }

    /// The zone whose apex, in wire format and lower case, is `apex`.
    #[inline]
    fn find(&self, hash: u64, apex: &[u8]) -> Option<&Zone> {
        // The apex is compared after the search, because a comparison inside the loop would make it save registers.
        let slot = self.by_apex.find(hash, |slot| slot.hash == hash)?;
        match &slot.zone {
            Zone::Authoritative(zone) if zone.apex().as_wire() == apex => Some(&slot.zone),
            _ => self.find_another(hash, apex),
        }
    }

    /// `find` for zones of other kinds, and if another apex has the same hash.
    #[cold]
    #[inline(never)]
    fn find_another(&self, hash: u64, apex: &[u8]) -> Option<&Zone> {
        self.by_apex.find(hash, |slot| slot.zone.apex().as_wire() == apex).map(|slot| &slot.zone)
    }

    fn get_mut(&mut self, apex: &OwnerName) -> Option<&mut Arc<AuthoritativeZone>> {
        match &mut self.by_apex.find_mut(name_hash(apex.as_wire()), |slot| slot.zone.apex() == apex)?.zone {
            Zone::Authoritative(zone) => Some(zone),
            Zone::Other(_) => None,
        }
    }

    /// Adds the zone, or replaces the one with the same apex.
    fn insert(&mut self, zone: Arc<AuthoritativeZone>) {
        let hash = zone.apex_hash();
        self.put(Slot { hash, zone: Zone::Authoritative(zone) });
    }

    fn insert_other(&mut self, other: OtherSlot) {
        let apex = other.zone.apex().clone();
        if self.get_mut(&apex).is_none() {
            self.put(Slot { hash: other.hash, zone: Zone::Other(Arc::clone(&other.zone)) });
        }
        self.others.insert(apex, other);
    }

    /// Removes the authoritative zone; one of another kind with the same apex takes over.
    fn remove(&mut self, apex: &OwnerName) {
        if self.get_mut(apex).is_none() {
            return;
        }
        match self.others.get(apex) {
            Some(other) => self.put(Slot { hash: other.hash, zone: Zone::Other(Arc::clone(&other.zone)) }),
            None => self.take(apex),
        }
    }

    fn remove_other(&mut self, apex: &OwnerName) {
        self.others.remove(apex);
        if self.get_mut(apex).is_none() {
            self.take(apex);
        }
    }

    fn put(&mut self, slot: Slot) {
        self.depths |= slot.depth();
        match self.by_apex.find_mut(slot.hash, |other| other.zone.apex() == slot.zone.apex()) {
            Some(place) => *place = slot,
            None => {
                self.by_apex.insert_unique(slot.hash, slot, |slot| slot.hash);
            }
        }
    }

    fn take(&mut self, apex: &OwnerName) {
        if let Ok(found) = self.by_apex.find_entry(name_hash(apex.as_wire()), |slot| slot.zone.apex() == apex) {
            found.remove();
        }
    }

    /// Recomputes `depths` after a removal, because the removed zone may have been the last one at its depth.
    fn note_depths(&mut self) {
        self.depths = self.by_apex.iter().fold(0, |depths, slot| depths | slot.depth());
    }
}

impl Slot {
    /// Its bit of [`ZoneSet::depths`].
    fn depth(&self) -> u64 {
        1 << self.zone.apex().label_count().min(DEEP)
    }
}

fn check_levels(apex: &OwnerName, levels: &Levels) -> Result<(), PatchError> {
    let labels = levels.regions.keys().chain(levels.regions.values().flatten());
    match labels.into_iter().find(|label| label.is_empty() || label.len() > MAX_LABEL) {
        Some(label) => Err(PatchError::BadLevel { apex: apex.clone(), label: label.clone() }),
        None => Ok(()),
    }
}

fn check_entry(name: &OwnerName, entry: &Entry) -> Result<(), PatchError> {
    for (index, rrset) in entry.rrsets.iter().enumerate() {
        let record_type = rrset.record_type;
        if record_type == RecordType::SOA {
            return Err(PatchError::SoaInEntry { name: name.clone() });
        }
        if entry.rrsets[..index].iter().any(|other| other.record_type == record_type) {
            return Err(PatchError::DuplicateRrset { name: name.clone(), record_type });
        }
        if !rrset_fits(name, rrset) {
            return Err(PatchError::RrsetTooLarge { name: name.clone(), record_type, octets: encoded_length(rrset) });
        }
    }
    Ok(())
}
