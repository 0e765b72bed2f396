//! Foreign RRsets, which others want published: DNSEndpoints that mcdns did not write.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{
    DEFAULT_TTL, Engine,
    engine::Context,
    wire::{NameMap, address_rrsets},
};
use crate::{
    check::{Diagnostic, Finding, FindingCode},
    dns::{OwnerName, RecordType, Rrset, Ttl, parse_rdata_text, parse_txt},
    model::{Fact, ForeignRrset, Kind, NamespacedName, Object, ObjectKey, RecordKey},
};

/// What one foreign DNSEndpoint gives, by owner name.
pub(super) type ForeignNames = BTreeMap<OwnerName, Vec<Rrset>>;

impl Context<'_> {
    /// Reads what a DNSEndpoint gives, with findings for what cannot be served.
    pub(super) fn foreign_names(&self, key: &NamespacedName, object: &Object) -> (ForeignNames, Vec<Diagnostic>) {
        let (mut names, mut findings) = (ForeignNames::new(), Vec::new());
        let Fact::ForeignRrsets(rrsets) = &object.fact else { return (names, findings) };
        let about = ObjectKey::host(Kind::ForeignRrsets, &key.namespace, &key.name);
        let mut wrong = |index: usize, why: String| {
            let finding = Finding::new(FindingCode::ForeignRrset, why).with_subject(&about);
            findings.push(finding.field(format!("spec.endpoints[{index}]")).at_origin(object.origin.as_ref()));
        };
        let mut aliases: BTreeMap<OwnerName, usize> = BTreeMap::new();
        for (index, written) in rrsets.iter().enumerate() {
            let read = usable_part(written, |owner| self.zones.by_apex(owner).is_some());
            let read = read.map(|(owner, rrset, unusable)| {
                for why in unusable {
                    wrong(index, format!("{why}; it is omitted from {owner}"));
                }
                (owner, rrset)
            });
            match read {
                Ok((owner, rrset)) if rrset.record_type == RecordType::CNAME => {
                    let known = names.entry(owner.clone()).or_default();
                    let other = known.iter().find(|other| other.record_type == RecordType::CNAME);
                    match other.map(|other| other.data() == rrset.data()) {
                        Some(true) => {}
                        Some(false) => wrong(index, format!("{owner} is already a CNAME to something else")),
                        None => {
                            known.push(rrset);
                            aliases.insert(owner, index);
                        }
                    }
                }
                Ok((owner, rrset)) => add(names.entry(owner).or_default(), rrset),
                Err(why) => wrong(index, why),
            }
        }
        for (owner, rrsets) in &mut names {
            // A or AAAA beats CNAME at one name, and a CNAME stands alone.
            if let Some(index) = aliases.get(owner).filter(|_| rrsets.len() > 1) {
                rrsets.retain(|rrset| rrset.record_type != RecordType::CNAME);
                wrong(*index, format!("{owner} has other records, and a CNAME cannot coexist with other data"));
            }
        }
        (names, findings)
    }
}

impl Engine {
    /// Foreign RRsets as observed, by object: those of [`ObjectKey::foreign`] and of DNSEndpoints.
    pub fn foreign_objects(&self) -> impl Iterator<Item = (&NamespacedName, &[ForeignRrset])> {
        self.model.foreign.iter().filter_map(|(key, object)| match &object.fact {
            Fact::ForeignRrsets(rrsets) => Some((key, &rrsets[..])),
            _ => None,
        })
    }
}

/// Reads one RRset as external-dns writes it (its CRD and its webhook have the same form). `is_apex` says whether a
/// name is the apex of a zone.
///
/// # Errors
///
/// Why the RRset cannot be served, as text for people.
pub fn foreign_rrset(
    written: &ForeignRrset,
    is_apex: impl Fn(&OwnerName) -> bool,
) -> Result<(OwnerName, Rrset), String> {
    match usable_part(written, is_apex)? {
        (owner, rrset, unusable) if unusable.is_empty() => Ok((owner, rrset)),
        (_, _, unusable) => Err(unusable.join("; ")),
    }
}

/// The same with the targets that can be served, if there are any, and why the others cannot.
fn usable_part(
    written: &ForeignRrset,
    is_apex: impl Fn(&OwnerName) -> bool,
) -> Result<(OwnerName, Rrset, Vec<String>), String> {
    let plain = written.owner.strip_suffix('.').unwrap_or(&written.owner);
    let owner = OwnerName::parse(plain).map_err(|error| format!("dnsName `{}`: {error}", written.owner))?;
    let record_type: RecordType = written.record_type.parse().map_err(|error| format!("recordType {error}"))?;
    // Not above 0 means unset.
    let ttl = match Ttl::try_from(written.ttl.max(0)) {
        Ok(0) => DEFAULT_TTL,
        Ok(ttl) if ttl <= i32::MAX.cast_unsigned() => ttl,
        _ => return Err(format!("recordTTL {} is above 2147483647", written.ttl)),
    };
    if let Some(why) = refused(record_type) {
        return Err(format!("recordType {record_type} cannot come from a DNSEndpoint: {why}"));
    }
    if record_type == RecordType::CNAME && is_apex(&owner) {
        return Err("CNAME cannot be set at the apex of a zone from a DNSEndpoint".to_owned());
    }
    if written.targets.is_empty() {
        return Err(format!("{owner} {record_type} has no targets"));
    }
    let (mut data, mut unusable) = (Vec::new(), Vec::new());
    for target in &written.targets {
        match rdata(record_type, target) {
            Ok(one) => data.push(one),
            Err(why) => unusable.push(why),
        }
    }
    if data.is_empty() {
        return Err(unusable.join("; "));
    }
    let rrset = Rrset::new(record_type, ttl, data);
    if record_type == RecordType::CNAME && rrset.data().len() > 1 {
        return Err(format!("{owner} CNAME has several targets"));
    }
    Ok((owner, rrset, unusable))
}

/// Why RRsets of this type are not accepted from others; none if they are. Records at one name must not hide the names
/// below it, which may belong to somebody else.
fn refused(record_type: RecordType) -> Option<&'static str> {
    match record_type {
        RecordType::NS | RecordType::DS => Some("delegate with a Domain or in static records"),
        RecordType::DNAME => Some("it would hide all names below it"),
        RecordType::SOA => Some("the zone has its own"),
        // SIG, KEY, NXT, RRSIG, NSEC, DNSKEY, NSEC3, NSEC3PARAM, CDS, CDNSKEY, ZONEMD.
        RecordType(24 | 25 | 30 | 46..=48 | 50 | 51 | 59 | 60 | 63) => Some("the zone is not signed"),
        _ if record_type.is_meta() => Some("it is not a data type"),
        _ => None,
    }
}

/// Merges sets of one type; the first TTL stays.
pub(super) fn add(rrsets: &mut Vec<Rrset>, rrset: Rrset) {
    match rrsets.iter_mut().find(|other| other.record_type == rrset.record_type) {
        Some(other) => {
            let data = other.data().iter().chain(rrset.data()).cloned().collect();
            *other = Rrset::new(other.record_type, other.ttl, data);
        }
        None => rrsets.push(rrset),
    }
}

fn rdata(record_type: RecordType, target: &str) -> Result<Box<[u8]>, String> {
    if matches!(record_type, RecordType::A | RecordType::AAAA) {
        let address = target.parse().map_err(|_| format!("target `{target}` is not an IP address"))?;
        let rrsets = address_rrsets([&address], 0);
        let fitting = rrsets.iter().find(|rrset| rrset.record_type == record_type);
        let fitting = fitting.ok_or_else(|| format!("target `{target}` belongs to the other address family"))?;
        return Ok(fitting.data()[0].clone());
    }
    // external-dns writes the whole text as one target, in quotes or without any.
    let data = if record_type == RecordType::TXT && !target.starts_with('"') {
        parse_txt(target)
    } else {
        parse_rdata_text(record_type, target, &OwnerName::root())
    };
    data.map_err(|error| format!("target `{target}`: {error}"))
}

/// All foreign names, who gives them, and the RRsets that result.
///
/// As in external-dns, several DNSEndpoints may contribute to one name: RRsets with the same type and TTL are merged,
/// and different types coexist. If they contradict each other (two TTLs of one type, a CNAME and anything else), the
/// oldest DNSEndpoint wins.
#[derive(Debug, Default)]
pub(super) struct Foreign {
    objects: BTreeMap<NamespacedName, (ForeignNames, Vec<Diagnostic>)>,
    by_name: NameMap<Vec<Rrset>>,
    givers: NameMap<BTreeSet<NamespacedName>>,
    /// RRsets that had to give way, of names that several give.
    losers: NameMap<Vec<Loser>>,
}

/// An RRset of a DNSEndpoint that gave way to an older one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Loser {
    /// The DNSEndpoint that has it.
    pub(super) giver: NamespacedName,
    /// Its type.
    pub(super) record_type: RecordType,
    /// The older DNSEndpoint.
    pub(super) holder: NamespacedName,
    /// Why both cannot be served.
    pub(super) why: &'static str,
}

impl Foreign {
    /// Replaces what a DNSEndpoint gives; returns the names that may have changed.
    pub(super) fn update(
        &mut self,
        key: &NamespacedName,
        now: Option<(ForeignNames, Vec<Diagnostic>)>,
        created: impl Fn(&NamespacedName) -> Option<i64>,
    ) -> Vec<OwnerName> {
        let before = self.objects.remove(key);
        if let Some(now) = now {
            self.objects.insert(key.clone(), now);
        }
        let after = self.objects.get(key);
        let names = [before.as_ref(), after].into_iter().flatten().flat_map(|(names, _)| names.keys().cloned());
        let names: Vec<OwnerName> = names.collect();
        for name in &names {
            let givers = self.givers.entry(name.clone()).or_default();
            if after.is_some_and(|(names, _)| names.contains_key(name)) {
                givers.insert(key.clone());
            } else {
                givers.remove(key);
            }
            let mut sorted: Vec<&NamespacedName> = givers.iter().collect();
            sorted.sort_by_key(|key| (created(key).unwrap_or(i64::MAX), *key));
            let given =
                |key| self.objects.get(key).and_then(|(names, _)| names.get(name)).map(|rrsets| (key, &rrsets[..]));
            let (rrsets, losers) = unite(sorted.into_iter().filter_map(given));
            if rrsets.is_empty() {
                self.by_name.remove(name);
                self.givers.remove(name);
            } else {
                self.by_name.insert(name.clone(), rrsets);
            }
            if losers.is_empty() {
                self.losers.remove(name);
            } else {
                self.losers.insert(name.clone(), losers);
            }
        }
        names
    }

    pub(super) fn by_name(&self) -> &NameMap<Vec<Rrset>> {
        &self.by_name
    }

    /// The DNSEndpoints that a name's RRsets come from, as text for people; none if it has no foreign RRsets.
    pub(super) fn owners(&self, name: &OwnerName) -> Option<String> {
        let has_any = |giver: &&NamespacedName| {
            let given = self.objects.get(giver).and_then(|(names, _)| names.get(name)).map_or(0, Vec::len);
            let losers = self.losers.get(name).into_iter().flatten();
            given > losers.filter(|loser| loser.giver == **giver).count()
        };
        let key = |giver: &NamespacedName| ObjectKey::host(Kind::ForeignRrsets, &giver.namespace, &giver.name);
        let owners = self.givers.get(name)?.iter().filter(has_any);
        Some(owners.map(|giver| key(giver).to_string()).collect::<Vec<_>>().join(", "))
    }

    /// Every name with the DNSEndpoints that give it, and what of theirs gave way, in no particular order.
    pub(super) fn givers(&self) -> impl Iterator<Item = (&OwnerName, &BTreeSet<NamespacedName>, &[Loser])> {
        self.givers.iter().map(|(name, givers)| (name, givers, self.losers.get(name).map_or(&[][..], Vec::as_slice)))
    }

    pub(super) fn findings(&self) -> impl Iterator<Item = &Diagnostic> {
        self.objects.values().flat_map(|(_, findings)| findings)
    }

    /// Keys of all foreign DNSEndpoints.
    pub(super) fn keys(&self) -> Vec<NamespacedName> {
        self.objects.keys().cloned().collect()
    }

    /// Known DNSEndpoints that belong to the record of this name, in any API group: they stop being foreign when the
    /// record appears.
    pub(super) fn of_record(model: &BTreeMap<NamespacedName, Arc<Object>>, record: &RecordKey) -> Vec<NamespacedName> {
        let (name, plain) = (&record.name, record.endpoint_name());
        let marked = format!("{plain}@");
        let named = |text: &str| NamespacedName::new(&name.namespace, text);
        let in_groups = model.range(named(&marked)..).map(|(key, _)| key);
        let in_groups = in_groups.take_while(|key| key.namespace == name.namespace && key.name.starts_with(&marked));
        let first = model.get_key_value(&named(&plain)).map(|(key, _)| key);
        first.into_iter().chain(in_groups).cloned().collect()
    }
}

/// Merges the RRsets of DNSEndpoints, given oldest first; also returns what gave way.
fn unite<'a>(given: impl Iterator<Item = (&'a NamespacedName, &'a [Rrset])>) -> (Vec<Rrset>, Vec<Loser>) {
    let (mut united, mut losers): (Vec<Rrset>, Vec<Loser>) = Default::default();
    let mut holders: BTreeMap<RecordType, &NamespacedName> = BTreeMap::new();
    for (giver, rrsets) in given {
        for rrset in rrsets {
            let record_type = rrset.record_type;
            let is_alias = |record_type| record_type == RecordType::CNAME;
            let other = united.iter().find_map(|other| {
                let why = if is_alias(other.record_type) != is_alias(record_type) {
                    "a CNAME cannot coexist with other data"
                } else if other.record_type != record_type {
                    return None;
                } else if other.ttl != rrset.ttl {
                    "records of one type must have the same TTL (RFC 2181 section 5.2)"
                } else if is_alias(record_type) && other.data() != rrset.data() {
                    "a name can have only one CNAME"
                } else {
                    return None;
                };
                Some((other.record_type, why))
            });
            if let Some((&holder, why)) = other.and_then(|(other, why)| Some((holders.get(&other)?, why))) {
                losers.push(Loser { giver: giver.clone(), record_type, holder: holder.clone(), why });
            } else {
                holders.entry(record_type).or_insert(giver);
                add(&mut united, rrset.clone());
            }
        }
    }
    (united, losers)
}
