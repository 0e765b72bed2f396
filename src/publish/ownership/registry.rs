//! The TXT registry: determines the owner of each record set in a zone, and plans changes to the ownership records
//! ([`Mark`]).
//!
//! Several writers may share a zone, so each stores its ID in a TXT *ownership record* beside each of its record sets.
//! The *manager* is this installation's ID. A *former owner* is a previous writer, such as external-dns, whose records
//! it is configured to take over.
//!
//! In the code, a *mark* is an ownership record, and *sealed* means encrypted. The *new format* of external-dns has the
//! record type in the TXT record's name (`a-www`); the *old format* does not (`www`).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{OnceLock, PoisonError, RwLock},
};

use mcdns_dns::{OwnerName, RecordType, Ttl};
use mcdns_model::{
    Routing,
    collections::{CollectBTree as _, SortedMap, SortedSet},
};
use mcdns_plan::{Content, CurrentName, CurrentZone, Group, ManagerId, Mark, Ownership, RecordSet, Unpublishable};
use sha2::{Digest, Sha256};

use super::{
    encryption::{Seal, looks_encrypted},
    naming::{Naming, ownable_types},
    text::{labels_text, parse_labels},
};
use crate::records::name_servers;

/// TTL of ownership records in seconds: they are rarely queried.
const MARK_TTL: Ttl = 300;
/// Longest character-string (RFC 1035 section 3.3); external-dns reads only the first.
const MAX_STRING: usize = 255;
/// The key in an ownership record's value that holds the owned name, if the TXT record's own name cannot contain it.
const NAME_LABEL: &str = "mcdns-name";
/// The key in an ownership record's value that holds the delegated zone, for NS records and glue.
const DELEGATION_LABEL: &str = "mcdns-delegation";

/// Reads and writes TXT ownership records in the configured formats.
#[derive(Debug)]
pub struct TxtRegistry {
    manager: ManagerId,
    writing: Naming,
    /// Formats that are read in addition to the one that is written.
    reading: Vec<Naming>,
    seal: Option<Seal>,
    write_encrypted: bool,
    /// Former owner IDs, whose records this manager takes over.
    former: BTreeSet<String>,
    delegated: OnceLock<Vec<OwnerName>>,
    /// The present and former name servers of the delegated zones. Only their addresses are glue.
    name_servers: RwLock<BTreeSet<OwnerName>>,
}

/// The changes to the ownership records of a name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MarkStep {
    /// To write: new, or different from the stored ones.
    pub write: Vec<Mark>,
    /// Stored and up to date.
    pub keep: Vec<Mark>,
    /// Stored and no longer desired; delete them by their stored value.
    pub remove: Vec<Mark>,
}

/// The possible names of ownership records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MarkPlaces {
    /// The names in the format that is written.
    pub written: BTreeSet<OwnerName>,
    /// The names in the formats that are only read.
    pub others: BTreeSet<OwnerName>,
}

/// An ownership record with its parsed value.
struct ParsedMark {
    mark: Mark,
    /// `None` if it cannot be decrypted.
    labels: Option<BTreeMap<String, String>>,
    sealed: bool,
    /// Whether the TXT set also has other values, such as SPF. It then counts as an ordinary record too, and is never
    /// removed.
    shared: bool,
}

impl ParsedMark {
    fn cut(&self) -> Option<OwnerName> {
        OwnerName::parse(self.labels.as_ref()?.get(DELEGATION_LABEL)?).ok()
    }
}

type MarkKey = (OwnerName, Option<String>);

impl TxtRegistry {
    /// Writes ownership records in the default format; reads the plain format of external-dns as well.
    pub fn new(manager: ManagerId) -> Self {
        let plain = Naming::new("", "", None).ok();
        let reading = plain.into_iter().collect();
        let writing = Naming::own_label();
        Self {
            manager,
            writing,
            reading,
            seal: None,
            write_encrypted: false,
            former: BTreeSet::new(),
            delegated: OnceLock::new(),
            name_servers: RwLock::default(),
        }
    }

    /// The owner ID that this registry writes.
    pub fn manager(&self) -> &ManagerId {
        &self.manager
    }

    /// Writes this format instead. Ownership records in the previous format are still read, and rewritten.
    #[must_use]
    pub fn writing(mut self, naming: Naming) -> Self {
        let before = std::mem::replace(&mut self.writing, naming);
        self.reading.insert(0, before);
        self
    }

    /// Reads this format too.
    #[must_use]
    pub fn reading(mut self, naming: Naming) -> Self {
        self.reading.insert(0, naming);
        self
    }

    /// Reads ownership records encrypted with this key; with `write`, writes encrypted ones.
    #[must_use]
    pub(crate) fn sealed(self, seal: Seal, write: bool) -> Self {
        Self { seal: Some(seal), write_encrypted: write, ..self }
    }

    /// Takes over the records of a former owner, and rewrites their ownership records.
    #[must_use]
    pub fn formerly(mut self, owner: &str) -> Self {
        self.former.insert(owner.to_owned());
        self
    }

    /// Sets the zones whose delegations are managed; only the first call counts. The ownership records of their NS
    /// records and glue are stored above the zone cut. If a zone is later removed from this list, its ownership records
    /// count as another owner's, so the delegation is not deleted.
    pub fn delegate(&self, zones: &[OwnerName]) {
        self.delegated.get_or_init(|| zones.to_vec());
    }

    pub(crate) fn delegated(&self) -> &[OwnerName] {
        self.delegated.get().map_or(&[], Vec::as_slice)
    }

    pub(crate) fn add_name_servers(&self, names: impl IntoIterator<Item = OwnerName>) {
        self.name_servers.write().unwrap_or_else(PoisonError::into_inner).extend(names);
    }

    pub(crate) fn is_name_server(&self, name: &OwnerName) -> bool {
        self.name_servers.read().unwrap_or_else(PoisonError::into_inner).contains(name)
    }

    /// The zone with the ownership of each name, from all its record sets.
    pub fn read(&self, apex: &OwnerName, sets: impl IntoIterator<Item = (OwnerName, RecordSet)>) -> CurrentZone {
        let mut marks: SortedMap<MarkKey, ParsedMark> = SortedMap::new();
        let mut records: BTreeMap<OwnerName, Vec<RecordSet>> = BTreeMap::new();
        let mut maybe_encrypted: SortedMap<MarkKey, ParsedMark> = SortedMap::new();
        for (owner, set) in sets {
            let key = (owner.clone(), set.identifier.clone());
            match self.parse_mark(&owner, &set) {
                Some(found) if found.labels.is_some() => {
                    if found.shared {
                        records.entry(owner).or_default().push(set);
                    }
                    marks.insert(key, found);
                }
                found => {
                    if let Some(found) = found {
                        maybe_encrypted.insert(key, found);
                    }
                    records.entry(owner).or_default().push(set);
                }
            }
        }
        // A text that cannot be decrypted counts as an ownership record only if it belongs to an existing record.
        let unreadable: SortedSet<MarkKey> = records
            .iter()
            .flat_map(|(owner, sets)| sets.iter().map(move |set| (owner, set)))
            .flat_map(|(owner, set)| self.candidates(apex, owner, set, false))
            .filter(|key| maybe_encrypted.contains_key(key))
            .collect();
        for key in unreadable {
            if let (Some(found), Some(sets)) = (maybe_encrypted.remove(&key), records.get_mut(&key.0)) {
                sets.retain(|set| *set != found.mark.set);
                marks.insert(key, found);
            }
        }
        records.retain(|_, sets| !sets.is_empty());
        for cut in self.delegated() {
            self.add_name_servers(name_servers(records.get(cut).into_iter().flatten()));
            let marked = marks.values().filter(|found| found.cut().as_ref() == Some(cut));
            let marked = marked.filter_map(|found| OwnerName::parse(found.labels.as_ref()?.get(NAME_LABEL)?).ok());
            self.add_name_servers(marked.filter(|name| name != cut));
        }
        self.match_marks(apex, records, &marks)
    }

    /// The ownership records that a name's new sets (`after`) need, and which of the stored ones to keep or delete.
    ///
    /// # Errors
    ///
    /// An ownership record is not possible in the zone; a record is never written without one.
    pub fn step(
        &self,
        apex: &OwnerName,
        before: Option<&CurrentName>,
        after: Option<&Group>,
    ) -> Result<MarkStep, Unpublishable> {
        let mut step = MarkStep::default();
        let mut stored: Vec<Mark> = before.map_or_default(|before| before.marks.clone());
        for mark in after.map(|after| self.marks(apex, after)).transpose()?.unwrap_or_default() {
            let has_same_key = |other: &Mark| other.owner == mark.owner && other.set.identifier == mark.set.identifier;
            match stored.iter().position(has_same_key).map(|at| stored.remove(at)) {
                Some(known) if self.is_current(&known, &mark) => step.keep.push(known),
                // The new ownership record replaces any stored one with the same name and set identifier.
                _ => step.write.push(mark),
            }
        }
        // A former owner's sets that this change does not take over keep their ownership records.
        let waiting = before.into_iter().flat_map(|before| {
            let sets = before.beside.iter().filter(|beside| before.former_owner(&beside.ownership).is_some());
            sets.flat_map(|beside| {
                [false, true].map(|old| self.candidates(apex, before.group.owner(), &beside.set, old))
            })
        });
        let waiting: SortedSet<MarkKey> = waiting.flatten().collect();
        let is_waiting = |mark: &mut Mark| waiting.contains(&(mark.owner.clone(), mark.set.identifier.clone()));
        step.keep.extend(stored.extract_if(.., is_waiting));
        step.remove = stored;
        Ok(step)
    }

    /// All names that may have an ownership record for these sets. Read them too to determine the owner of a name.
    pub fn mark_places(&self, apex: &OwnerName, owner: &OwnerName, sets: &[RecordSet]) -> MarkPlaces {
        let mut candidates = MarkPlaces::default();
        for set in sets {
            candidates.written.extend(self.mark(apex, owner, set).ok().map(|mark| mark.owner));
            for old in [false, true] {
                candidates
                    .others
                    .extend(self.candidates(apex, owner, set, old).into_iter().map(|(mark_name, _)| mark_name));
            }
        }
        candidates.others.retain(|mark_name| !candidates.written.contains(mark_name));
        candidates
    }

    /// The ownership record names for all record types at a name, in the format that is written. Use them to find
    /// orphans.
    pub fn written_places(&self, apex: &OwnerName, owner: &OwnerName) -> BTreeSet<OwnerName> {
        let of_type = |record_type: RecordType| {
            mark_name(&self.writing, apex, owner, record_type).or_else(|| hashed_mark_name(apex, owner, record_type))
        };
        let above_cut = |record_type| Some(mark_name_above_cut(self.delegated(), owner, record_type)?.1);
        ownable_types().filter_map(of_type).chain(ownable_types().filter_map(above_cut)).collect_btree()
    }

    /// The ownership records of a group as they would be written now.
    pub fn marks(&self, apex: &OwnerName, group: &Group) -> Result<Vec<Mark>, Unpublishable> {
        group.sets().iter().map(|set| self.mark(apex, group.owner(), set)).collect()
    }

    fn mark(&self, apex: &OwnerName, owner: &OwnerName, set: &RecordSet) -> Result<Mark, Unpublishable> {
        if !ownable_types().any(|ownable| ownable == set.record_type) {
            let message = format!("type {} cannot have ownership records", set.record_type);
            return Err(Unpublishable::new(message));
        }
        let mut labels = BTreeMap::from([("owner".to_owned(), self.manager.to_string())]);
        let mut preferred = mark_name(&self.writing, apex, owner, set.record_type);
        if let Some((cut, mark_name)) = mark_name_above_cut(self.delegated(), owner, set.record_type)
            && if set.record_type == RecordType::NS { owner == cut } else { self.is_name_server(owner) }
        {
            labels.insert(NAME_LABEL.to_owned(), owner.to_string());
            labels.insert(DELEGATION_LABEL.to_owned(), cut.to_string());
            preferred = Some(mark_name);
        } else if preferred.is_none() {
            labels.insert(NAME_LABEL.to_owned(), owner.to_string());
            preferred = hashed_mark_name(apex, owner, set.record_type);
        }
        let mark_name = preferred.ok_or_else(|| Unpublishable::new("there is no room for its ownership record"))?;
        let mut text = labels_text(&labels);
        if let (Some(seal), true) = (&self.seal, self.write_encrypted) {
            text = seal.seal(&text).map_err(|error| Unpublishable::new(error.to_string()))?;
        }
        let mut mark = RecordSet::data(RecordType::TXT, MARK_TTL, [character_strings(&text)]);
        // If a provider holds several sets for a name, the ownership record has the same routing properties as its set.
        mark.identifier.clone_from(&set.identifier);
        if set.identifier.is_some() {
            mark.properties =
                set.routing_properties().map(|(name, value)| (name.clone(), value.clone())).collect_btree();
        }
        // Properties under `mcdns/` describe resources of the owned set, so the ownership record does not copy them.
        mark.properties.retain(|name, _| !name.starts_with("mcdns/"));
        // Use weighted instead of failover routing for the TXT set. Route 53 requires a health check for a primary TXT
        // set, and the owned alias may have none.
        if mark.properties.remove(Routing::FAILOVER).is_some() {
            mark.properties.remove("aws/health-check-id");
            mark.properties.insert(Routing::WEIGHT.to_owned(), "1".to_owned());
        }
        Ok(Mark { owner: mark_name, set: mark })
    }

    /// True if a stored ownership record has the content of the new one.
    fn is_current(&self, stored: &Mark, now: &Mark) -> bool {
        let found = self.parse_mark(&stored.owner, &stored.set);
        // Without an identifier, properties do not matter: a provider may add some to every record.
        let properties = now.set.identifier.is_none() || stored.set.properties == now.set.properties;
        properties
            && found.is_some_and(|found| {
                let owner = found.labels.as_ref().and_then(|labels| labels.get("owner"));
                owner.is_some_and(|owner| owner == self.manager.as_str()) && found.sealed == self.write_encrypted
            })
    }

    /// Parses a set as an ownership record; `None` if it is an ordinary set.
    fn parse_mark(&self, owner: &OwnerName, set: &RecordSet) -> Option<ParsedMark> {
        let Content::Data(data) = &set.content else { return None };
        if set.record_type != RecordType::TXT {
            return None;
        }
        let mark = || Mark { owner: owner.clone(), set: set.clone() };
        let texts: Vec<String> = data.iter().map(|data| joined_strings(data)).collect();
        let open = |text: &String| {
            let opened = self.seal.as_ref().and_then(|seal| seal.open(text)).and_then(|text| parse_labels(&text));
            opened.map(|labels| (labels, true)).or_else(|| Some((parse_labels(text)?, false)))
        };
        let mut parsed: Vec<_> = texts.iter().filter_map(open).collect();
        if !parsed.is_empty() {
            let shared = parsed.len() < texts.len();
            let (labels, sealed) = parsed.swap_remove(0);
            return Some(ParsedMark { mark: mark(), labels: Some(labels), sealed, shared });
        }
        let sealed = matches!(&texts[..], [text] if looks_encrypted(text));
        sealed.then(|| ParsedMark { mark: mark(), labels: None, sealed: true, shared: false })
    }

    /// The possible keys of a set's ownership record, with the written format first. `old` selects the format without a
    /// type.
    fn candidates(&self, apex: &OwnerName, owner: &OwnerName, set: &RecordSet, old: bool) -> Vec<MarkKey> {
        let mut names: Vec<OwnerName> = Vec::new();
        let namings = || std::iter::once(&self.writing).chain(&self.reading);
        let text = owner.to_string();
        if old {
            // The format without a type predates support for other types, so it does not cover records of those types.
            if matches!(set.record_type, RecordType::A | RecordType::CNAME) {
                names.extend(namings().filter_map(|naming| OwnerName::parse(&naming.encode_old(&text)).ok()));
            }
        } else {
            for naming in namings() {
                names.extend(OwnerName::parse(&naming.encode(&text, set.record_type)).ok());
            }
            names.extend(hashed_mark_name(apex, owner, set.record_type));
            if matches!(set.content, Content::Alias(_)) && set.record_type == RecordType::A {
                // Older versions of external-dns named the ownership record of an alias like that of a CNAME.
                for naming in namings() {
                    names.extend(OwnerName::parse(&naming.encode(&text, RecordType::CNAME)).ok());
                }
            }
        }
        names.into_iter().map(|name| (name, set.identifier.clone())).collect()
    }

    /// Matches ownership records to sets. An orphaned ownership record becomes a name without sets.
    fn match_marks(
        &self,
        apex: &OwnerName,
        records: BTreeMap<OwnerName, Vec<RecordSet>>,
        marks: &SortedMap<MarkKey, ParsedMark>,
    ) -> CurrentZone {
        // An ownership record that matches in the new format does not count in the old one, so the new format is tried
        // for all sets first.
        let mut used: SortedMap<MarkKey, usize> = SortedMap::new();
        let mut owned: SortedMap<(OwnerName, usize), Vec<(MarkKey, bool)>> = SortedMap::new();
        let cuts = Vec::from_iter(marks.values().filter_map(ParsedMark::cut).collect_btree::<BTreeSet<_>>());
        for old in [false, true] {
            for (owner, sets) in &records {
                for (index, set) in sets.iter().enumerate() {
                    let above = cuts.chunks(1).filter_map(|cut| mark_name_above_cut(cut, owner, set.record_type));
                    let above = above.map(|(_, mark_name)| ((mark_name, set.identifier.clone()), false));
                    let mut here: Vec<_> = above.filter(|(key, _)| !old && marks.contains_key(key)).collect();
                    for (rank, key) in self.candidates(apex, owner, set, old).into_iter().enumerate() {
                        let is_taken = || {
                            let is_used = old && used.contains_key(&key);
                            is_used
                                || !old
                                    && self.belongs_to_prefixed_name(
                                        apex,
                                        owner,
                                        set.record_type,
                                        &key,
                                        &records,
                                        marks,
                                    )
                        };
                        if marks.contains_key(&key) && !is_taken() {
                            here.push((key, old || rank > 0));
                        }
                    }
                    owned.entry((owner.clone(), index)).or_default().extend(here);
                }
            }
            for (key, _) in owned.values().flatten() {
                *used.entry(key.clone()).or_default() += 1;
            }
        }
        let mut zone = CurrentZone::default();
        for (owner, sets) in records {
            let keys: Vec<&[(MarkKey, bool)]> = (0..sets.len())
                .map(|index| owned.get(&(owner.clone(), index)).map_or(&[][..], Vec::as_slice))
                .collect();
            let mut ownerships: Vec<Ownership> = keys.iter().map(|keys| self.ownership(keys, marks)).collect();
            let own: Vec<usize> = (0..sets.len()).filter(|&index| ownerships[index] == Ownership::Ours).collect();
            let former_of = |index: usize| {
                let owner = marks.get(&keys[index].first()?.0)?.labels.as_ref()?.get("owner")?;
                (owner != self.manager.as_str()).then(|| owner.clone())
            };
            let former = own.iter().find_map(|&index| former_of(index));
            // If a name has sets of both this manager and a former owner, the former owner's sets count as foreign
            // until they are taken over.
            if let Some(former) = former.as_ref().filter(|_| own.iter().any(|&index| former_of(index).is_none())) {
                for &index in own.iter().filter(|&&index| former_of(index).is_some()) {
                    ownerships[index] = Ownership::Foreign(former.clone());
                }
            }
            let mut current_name =
                CurrentName { former, ..CurrentName::of_sets(owner.clone(), sets.into_iter().zip(ownerships)) };
            let mut found: SortedMap<&MarkKey, &ParsedMark> = SortedMap::new();
            for &index in &own {
                // Another owner's record in the old format may exist too, and must not be removed.
                let here = keys[index].iter().filter_map(|(key, _)| Some((key, marks.get(key)?)));
                found.extend(here.filter(|(_, found)| self.is_owned(found) && !found.shared));
            }
            current_name.marks = found.values().map(|found| found.mark.clone()).collect();
            current_name.legacy = (!own.is_empty()).then(|| self.legacy(apex, &current_name)).flatten();
            zone.names.insert(owner, current_name);
        }
        for (key, found) in marks {
            if !used.contains_key(key) {
                self.add_orphan(apex, found, &mut zone);
                self.protect_similar_names(apex, found, &mut zone);
            }
        }
        zone
    }

    /// True if the ownership record `a-team` belongs to the name `a-team` and not to an A record at `team`.
    /// external-dns wrote both formats with the same text for a while, and the older format of one name is the newer
    /// format of another.
    fn belongs_to_prefixed_name(
        &self,
        apex: &OwnerName,
        owner: &OwnerName,
        record_type: RecordType,
        key: &MarkKey,
        records: &BTreeMap<OwnerName, Vec<RecordSet>>,
        marks: &SortedMap<MarkKey, ParsedMark>,
    ) -> bool {
        let kind = record_type.to_string().to_lowercase();
        let Ok(prefixed) = OwnerName::parse(&format!("{kind}-{owner}")) else { return false };
        let labels = marks.get(key).map(|found| &found.labels);
        let has_same_labels = |own: &MarkKey| own != key && marks.get(own).map(|found| &found.labels) == labels;
        records.get(&prefixed).into_iter().flatten().any(|set| {
            self.candidates(apex, &prefixed, set, true).contains(key)
                && self.candidates(apex, &prefixed, set, false).iter().any(has_same_labels)
        })
    }

    fn ownership(&self, keys: &[(MarkKey, bool)], marks: &SortedMap<MarkKey, ParsedMark>) -> Ownership {
        let Some(found) = keys.first().and_then(|(key, _)| marks.get(key)) else { return Ownership::Unowned };
        match &found.labels {
            Some(_) if self.is_owned(found) => Ownership::Ours,
            Some(labels) if let Some((owner, cut)) = labels.get("owner").zip(found.cut()) => {
                Ownership::Foreign(format!("{owner}, through `delegate: [{cut}]`"))
            }
            Some(labels) => Ownership::Foreign(labels.get("owner").cloned().unwrap_or_default()),
            None => Ownership::Foreign(format!("an ownership record at {} that cannot be decrypted", found.mark.owner)),
        }
    }

    fn is_owned(&self, found: &ParsedMark) -> bool {
        let owner = found.labels.as_ref().and_then(|labels| labels.get("owner"));
        owner.is_some_and(|owner| owner == self.manager.as_str() || self.former.contains(owner))
            && found.cut().is_none_or(|cut| self.delegated().contains(&cut))
    }

    /// The owner that an ownership record names, if it is in `formerOwners`.
    fn former_owner<'a>(&self, found: &'a ParsedMark) -> Option<&'a String> {
        found.labels.as_ref()?.get("owner").filter(|owner| self.is_owned(found) && *owner != self.manager.as_str())
    }

    /// Why the ownership records of a name should be rewritten.
    fn legacy(&self, apex: &OwnerName, current_name: &CurrentName) -> Option<String> {
        let step = self.step(apex, Some(current_name), Some(&current_name.group)).ok()?;
        if let Some(mark) = step.write.first() {
            let known = current_name.marks.iter().any(|known| known.owner == mark.owner);
            let why = if known { "another owner or form of it" } else { "it is missing in the current form" };
            return Some(format!("{}: {why}", mark.owner));
        }
        step.remove.first().map(|mark| format!("{} is left from an older form", mark.owner))
    }

    /// Adds an ownership record whose record set no longer exists to the zone.
    fn add_orphan(&self, apex: &OwnerName, found: &ParsedMark, zone: &mut CurrentZone) {
        let Some(labels) = &found.labels else { return };
        let own = self.is_owned(found);
        // The ownership record of a deleted delegation reserves no name.
        if own && found.shared || !own && found.cut().is_some() {
            return;
        }
        let labelled = labels.get(NAME_LABEL).map(|name| (name.clone(), None));
        let text = found.mark.owner.to_string();
        let namings = std::iter::once(&self.writing).chain(&self.reading);
        let decoded = labelled.or_else(|| namings.into_iter().find_map(|naming| naming.decode(&text)));
        let Some((name, record_type)) = decoded else { return };
        let Some(name) = OwnerName::parse(&name).ok().filter(|name| name.is_at_or_below(apex)) else { return };
        let former = self.former_owner(found).cloned();
        match zone.names.get_mut(&name) {
            Some(current_name) if own && current_name.ownership == Ownership::Ours => {
                current_name.marks.push(found.mark.clone());
                if current_name.group.is_empty() && former.is_some() {
                    current_name.former = former;
                }
                let reason = || format!("{} is left over", found.mark.owner);
                current_name.legacy.get_or_insert_with(reason);
            }
            // Only other writers' records remain at the name, and this manager may recreate its own. The old format is
            // excluded, because it does not identify the record type.
            Some(current_name) if own && record_type.is_some() => {
                *current_name = CurrentName { marks: vec![found.mark.clone()], former, ..current_name.of_mark_alone() };
            }
            Some(_) => {}
            None => {
                let owner = labels.get("owner").cloned().unwrap_or_default();
                let ownership = if own { Ownership::Ours } else { Ownership::Foreign(owner) };
                let mut current_name =
                    CurrentName { former, ..CurrentName::new(Group::new(name.clone(), []), ownership) };
                current_name.marks.push(found.mark.clone());
                zone.names.insert(name, current_name);
            }
        }
    }

    /// Handles another owner's unmatched ownership record, which may use a prefix or suffix that is not configured.
    /// Unowned records with a similar name are attributed to that owner.
    fn protect_similar_names(&self, apex: &OwnerName, found: &ParsedMark, zone: &mut CurrentZone) {
        let is_former = self.former_owner(found).is_some();
        let Some(labels) =
            found.labels.as_ref().filter(|_| (is_former || !self.is_owned(found)) && found.cut().is_none())
        else {
            return;
        };
        let owner_id = labels.get("owner").map_or("", String::as_str);
        let help = if is_former { "; set ownership.prefix or suffix to match it" } else { "" };
        let foreign =
            Ownership::Foreign(format!("{owner_id}, judging by the ownership record at {}{help}", found.mark.owner));
        for name in similar_names(&found.mark.owner, apex) {
            let Some(current_name) = zone.names.get_mut(&name) else { continue };
            let beside = current_name.beside.iter_mut().map(|beside| &mut beside.ownership);
            for ownership in beside.chain([&mut current_name.ownership]).filter(|one| **one == Ownership::Unowned) {
                *ownership = foreign.clone();
            }
        }
    }
}

/// Names that an ownership record with an unknown prefix or suffix may belong to: every part of a label between
/// hyphens, with the labels above it, and the wildcard there, which external-dns may write as any word.
fn similar_names(mark: &OwnerName, apex: &OwnerName) -> Vec<OwnerName> {
    let (text, mut names) = (mark.to_string(), Vec::new());
    let mut rest = &*text;
    while let Some((label, above)) = rest.split_once('.') {
        if !OwnerName::parse(above).is_ok_and(|above| above.is_at_or_below(apex)) {
            break;
        }
        let words: Vec<&str> = label.split('-').collect();
        for from in 0..words.len() {
            let runs = (from + 1..=words.len()).map(|to| words[from..to].join("-"));
            names.extend(runs.filter_map(|run| OwnerName::parse(&format!("{run}.{above}")).ok()));
        }
        names.extend(OwnerName::parse(&format!("*.{above}")));
        rest = above;
    }
    names
}

/// The ownership record's name, if it is valid and in the zone.
fn mark_name(naming: &Naming, apex: &OwnerName, owner: &OwnerName, record_type: RecordType) -> Option<OwnerName> {
    let mark_name = OwnerName::parse(&naming.encode(&owner.to_string(), record_type)).ok()?;
    mark_name.is_below(apex).then_some(mark_name)
}

/// For possible NS records or glue, returns their zone cut and an ownership record name that the cut does not hide.
fn mark_name_above_cut<'a>(
    cuts: &'a [OwnerName],
    owner: &OwnerName,
    record_type: RecordType,
) -> Option<(&'a OwnerName, OwnerName)> {
    let is_referral = matches!(record_type, RecordType::NS | RecordType::A | RecordType::AAAA);
    let cut = cuts.iter().find(|cut| is_referral && owner.is_at_or_below(cut))?;
    Some((cut, hashed_mark_name(&cut.parent()?, owner, record_type)?))
}

/// The name of the ownership record if the usual one is too long. 64 bits of SHA-256 avoid collisions within a zone.
fn hashed_mark_name(apex: &OwnerName, owner: &OwnerName, record_type: RecordType) -> Option<OwnerName> {
    let digest = Sha256::digest(owner.as_wire());
    let hash = digest[..8].iter().fold(String::new(), |text, octet| format!("{text}{octet:02x}"));
    apex.child(format!("_owner-{}-{hash}", record_type.to_string().to_lowercase()).as_bytes()).ok()
}

/// TXT RDATA of a text, cut into character-strings.
#[expect(clippy::cast_possible_truncation, reason = "chunks have at most 255 octets")]
fn character_strings(text: &str) -> Box<[u8]> {
    let chunks = text.as_bytes().chunks(MAX_STRING);
    chunks.flat_map(|chunk| std::iter::once(chunk.len() as u8).chain(chunk.iter().copied())).collect()
}

/// The text of TXT RDATA, without invalid parts.
fn joined_strings(data: &[u8]) -> String {
    let (mut text, mut rest) = (Vec::new(), data);
    while let Some((&length, tail)) = rest.split_first() {
        let (string, tail) = tail.split_at(usize::from(length).min(tail.len()));
        text.extend_from_slice(string);
        rest = tail;
    }
    String::from_utf8(text).unwrap_or_default()
}

#[cfg(test)]
mod tests;
