//! Computes the effect of an external-dns webhook request on the stored records. No I/O.
//!
//! An *ownership record* is the TXT record that external-dns writes for each record that it manages. An *endpoint* is
//! an RRset as external-dns sends it, and an *entry* is its stored form.

use std::collections::HashSet;

use mcdns_dns::{OwnerName, RecordType, display_rdata, to_ascii};
use mcdns_model::{
    EndpointEntry, EndpointFamily, EndpointId, ForeignRrset,
    check::{said, shorten},
    collections::{Entry, SortedMap, SortedSet, StableSort as _},
};
use sha2::{Digest, Sha256};

use super::{
    StoredNames, limits,
    wire::{Changes, Endpoint},
};

/// Prefix of the names of DNSEndpoints in which Kubernetes stores the records.
const PREFIX: &str = "webhook-";
/// Length of the legible part of an object's name; the rest of the 253 characters is for prefix and hash.
const MAX_READABLE: usize = 200;

/// What identifies an entry: its name, its type and its set identifier.
type Key = (OwnerName, String, String);

/// Why a request is refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Refusal {
    /// A message for each endpoint that cannot be served, and for contradictory changes.
    Invalid(Vec<String>),
    /// The stored records would exceed this limit.
    Full(String),
}

/// The effect of a request.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Changed {
    /// New content of the names that change.
    pub(super) names: StoredNames,
    /// Names whose changes are skipped, each with the reason.
    pub(super) skipped: SortedMap<OwnerName, String>,
}

/// Implements `/adjustendpoints`: normalises names and values, and merges endpoints into one RRset for each name, type
/// and set identifier. Also returns the invalid endpoints that are left out, with their errors.
pub(super) fn adjust(
    zones: &[OwnerName],
    endpoints: impl Iterator<Item = Result<Endpoint, String>>,
) -> (Vec<Endpoint>, Vec<(String, String)>) {
    let mut groups: SortedMap<Key, (Endpoint, Vec<String>)> = SortedMap::new();
    let mut invalid = Vec::new();
    let name = |endpoint: &Endpoint| shorten(&format!("{} {}", endpoint.dns_name, endpoint.record_type));
    for (index, endpoint) in endpoints.enumerate() {
        let endpoint = match endpoint {
            Ok(endpoint) => endpoint,
            Err(why) => {
                invalid.push((format!("endpoint {index}"), said(&why)));
                continue;
            }
        };
        match canonical(zones, &endpoint).map(|(key, entry)| (groups.entry(key), entry)) {
            Ok((Entry::Vacant(slot), EndpointEntry { rrset, routing })) => {
                slot.insert((Endpoint::new(rrset, routing).with_labels(endpoint.labels), Vec::new()));
            }
            Ok((Entry::Occupied(slot), EndpointEntry { rrset, .. })) => {
                slot.into_mut().1.extend(rrset.targets);
            }
            // Drop an endpoint outside the served zones without a finding, because external-dns may manage other zones
            // too.
            Err(_) if is_outside_zones(zones, &endpoint) => {}
            Err(why) => invalid.push((name(&endpoint), why)),
        }
    }
    let merge = |(mut first, more): (Endpoint, Vec<String>)| {
        if !more.is_empty() {
            let mut merged = first.clone();
            let mut seen = SortedSet::new();
            merged.targets = first.targets.iter().chain(&more).filter(|one| seen.insert(*one)).cloned().collect();
            // Validate the merged RRset. If it had two CNAME targets, for example, the later `POST /records` would
            // fail.
            match canonical(zones, &merged) {
                Ok((_, entry)) => first.targets = entry.rrset.targets,
                Err(why) => invalid.push((name(&first), format!("only the first of several endpoints is used: {why}"))),
            }
        }
        first
    };
    (groups.into_values().map(merge).collect(), invalid)
}

/// Computes the effect of `POST /records`. A name is skipped, together with its ownership records, if its changes
/// conflict with stored records or its ownership record is invalid. The rest is still applied, because refusing the
/// request would put external-dns in a crash loop.
pub(super) fn change(zones: &[OwnerName], names: &StoredNames, changes: Changes) -> Result<Changed, Refusal> {
    // Check the number of names first, because validating them is expensive.
    let written: HashSet<&str> = changes.create.iter().map(|endpoint| &*endpoint.dns_name).collect();
    limits::check_count(names, written.len()).map_err(Refusal::Full)?;
    drop(written);
    let mut errors = Vec::new();
    if changes.update_old.len() != changes.update_new.len() {
        let (old, new) = (changes.update_old.len(), changes.update_new.len());
        errors.push(format!("{old} endpoints in updateOld do not pair with {new} in updateNew"));
    }
    let mut draft = Draft { stored: names, touched: StoredNames::new(), entries: SortedMap::new() };
    let mut skipped = SkippedNames::default();
    for endpoint in changes.update_old.into_iter().chain(changes.delete) {
        // A record with an invalid name cannot exist, so there is nothing to remove.
        let Some(owner) = parse_name(&endpoint.dns_name) else { continue };
        skipped.ownership.extend(owned_name(zones, &endpoint).map(|owned_name| (owner.clone(), owned_name)));
        draft.entries_with(&owner).remove(&(owner, endpoint.record_type.to_ascii_uppercase(), endpoint.set_identifier));
    }
    let mut seen = SortedSet::new();
    for (list, new) in [("updateNew", changes.update_new), ("create", changes.create)] {
        for (index, endpoint) in new.into_iter().enumerate() {
            let (key, entry) = match (canonical(zones, &endpoint), owned_name(zones, &endpoint)) {
                (Ok(canonical), None) => canonical,
                (Ok((key, entry)), Some(owned_name)) => {
                    skipped.ownership.push((key.0.clone(), owned_name));
                    // Older external-dns versions use one ownership record for all types of a name, and send it once
                    // for each type. The copies differ at most in their `resource` label, so keep the first.
                    if !seen.insert(key.clone()) {
                        continue;
                    }
                    (key, entry)
                }
                // external-dns does not pass ownership records through `/adjustendpoints`, so an invalid one is first
                // seen here.
                (Err(why), Some(owned_name)) => {
                    let name = shorten(&endpoint.dns_name);
                    skipped.skip(owned_name, || format!("its ownership record `{name}` cannot be kept: {why}"));
                    continue;
                }
                (Err(why), None) => {
                    let name = shorten(&format!("{} {}", endpoint.dns_name, endpoint.record_type));
                    errors.push(format!("{list}[{index}] {name}: {why}"));
                    continue;
                }
            };
            match draft.entries_with(&key.0).entry(key) {
                Entry::Vacant(slot) => drop(slot.insert(entry)),
                Entry::Occupied(other) if *other.get() == entry => {}
                // A different record exists, so external-dns has acted on stale data. It rereads the records before its
                // next request.
                Entry::Occupied(other) => {
                    skipped.skip(other.key().0.clone(), || format!("another {} already exists there", other.key().1));
                }
            }
        }
    }
    if !errors.is_empty() {
        return Err(Refusal::Invalid(errors));
    }
    let mut changed = draft.finish();
    changed.retain(|owner, rrsets| names.get(owner).map_or(&[][..], Vec::as_slice) != rrsets.as_slice());
    for (owner, rrsets) in &changed {
        if let Err(why) = check_cname(rrsets).and_then(|()| limits::check_name(rrsets)) {
            skipped.skip(owner.clone(), || why);
        }
    }
    skipped.propagate();
    changed.retain(|owner, _| !skipped.names.contains_key(owner));
    limits::check_total(names, &changed).map_err(Refusal::Full)?;
    Ok(Changed { names: changed, skipped: skipped.names })
}

/// A working copy of the names that a request changes.
struct Draft<'a> {
    stored: &'a StoredNames,
    /// The names copied so far. Their lists stay empty until `finish` fills them from `entries`.
    touched: StoredNames,
    entries: SortedMap<Key, EndpointEntry>,
}

impl Draft<'_> {
    /// Returns the working entries, after copying in the stored entries of `owner` on first use.
    fn entries_with(&mut self, owner: &OwnerName) -> &mut SortedMap<Key, EndpointEntry> {
        if self.touched.insert(owner.clone(), Vec::new()).is_none() {
            for entry in self.stored.get(owner).into_iter().flatten() {
                let key = (owner.clone(), entry.rrset.record_type.clone(), entry.routing.set_identifier.clone());
                self.entries.insert(key, entry.clone());
            }
        }
        &mut self.entries
    }

    fn finish(mut self) -> StoredNames {
        for ((owner, ..), entry) in self.entries {
            self.touched.entry(owner).or_default().push(entry);
        }
        self.touched.values_mut().for_each(Vec::shrink_to_fit);
        self.touched
    }
}

/// Checks that a CNAME is the only type at its name. A CNAME with the `alias` property is exempt, because it is served
/// as address records.
fn check_cname(rrsets: &[EndpointEntry]) -> Result<(), String> {
    let is_cname = |EndpointEntry { rrset, routing }: &EndpointEntry| {
        rrset.record_type == "CNAME" && routing.properties.get("alias").is_none_or(|value| value == "false")
    };
    let types = rrsets.iter().map(|entry| &*entry.rrset.record_type);
    let mut others: Vec<&str> = types.filter(|record_type| *record_type != "CNAME").collect();
    if others.is_empty() || !rrsets.iter().any(is_cname) {
        return Ok(());
    }
    others.dedup();
    Err(format!(
        "a CNAME must be the only record of its name, and there would be {} beside it",
        said(&others.join(", "))
    ))
}

/// Names that a request leaves unchanged.
#[derive(Debug, Default)]
struct SkippedNames {
    names: SortedMap<OwnerName, String>,
    /// For each ownership record in the request: its name, and the name of the record that it refers to.
    ownership: Vec<(OwnerName, OwnerName)>,
}

impl SkippedNames {
    /// Leaves a name unchanged; the first reason is kept.
    fn skip(&mut self, owner: OwnerName, why: impl FnOnce() -> String) {
        self.names.entry(owner).or_insert_with(why);
    }

    /// Skips a record and its ownership record together. Otherwise external-dns would no longer recognise its records.
    fn propagate(&mut self) {
        let mut partners: SortedMap<&OwnerName, Vec<(&OwnerName, bool)>> = SortedMap::new();
        for (txt_name, record) in self.ownership.iter().filter(|_| !self.names.is_empty()) {
            partners.entry(record).or_default().push((txt_name, true));
            partners.entry(txt_name).or_default().push((record, false));
        }
        let mut pending: Vec<OwnerName> = self.names.keys().cloned().collect();
        while let Some(name) = pending.pop() {
            for (partner, is_ownership) in partners.remove(&name).into_iter().flatten() {
                if let Entry::Vacant(slot) = self.names.entry(partner.clone()) {
                    slot.insert(if is_ownership {
                        format!("it is the ownership record of {name}")
                    } else {
                        format!("its ownership record {name} stays unchanged")
                    });
                    pending.push(partner.clone());
                }
            }
        }
    }
}

/// Number of names after a change.
pub(super) fn count_after(names: &StoredNames, changed: &StoredNames) -> usize {
    let gone = changed.iter().filter(|(owner, rrsets)| rrsets.is_empty() && names.contains_key(*owner)).count();
    let new = changed.iter().filter(|(owner, rrsets)| !rrsets.is_empty() && !names.contains_key(*owner)).count();
    names.len() - gone + new
}

/// The stored records of one name in the form that external-dns reads.
pub(super) fn endpoints(rrsets: &[EndpointEntry]) -> impl Iterator<Item = Endpoint> {
    rrsets.iter().map(|entry| Endpoint::new(entry.rrset.clone(), entry.routing.clone()))
}

/// The stored records of one name as `spec.endpoints` of a DNSEndpoint.
pub(crate) fn spec_endpoints(rrsets: &[EndpointEntry]) -> Vec<serde_json::Value> {
    endpoints(rrsets).map(|endpoint| serde_json::json!(endpoint)).collect()
}

/// Name of the DNSEndpoint in which Kubernetes stores an owner name: legible and unique.
pub fn object_name(owner: &OwnerName) -> String {
    let digest = Sha256::digest(owner.as_wire());
    let readable = owner.to_string();
    let readable = readable.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '-' });
    let readable: String = readable.take(MAX_READABLE).collect();
    let hash = digest[..8].iter().fold(String::new(), |text, octet| format!("{text}{octet:02x}"));
    format!("{PREFIX}{}-{hash}", readable.to_ascii_lowercase())
}

/// Returns the DNS name whose records an object stores; `None` if the webhook did not create the object. `namespace` is
/// the namespace of the webhook's DNSEndpoints.
pub(crate) fn owner_of(id: &EndpointId, entries: &[EndpointEntry], namespace: &str) -> Option<OwnerName> {
    let key = &id.name;
    if id.family == EndpointFamily::Webhook {
        return OwnerName::parse(&key.name).ok();
    }
    if id.family != EndpointFamily::KubeFed || *key.namespace != *namespace || !key.name.starts_with(PREFIX) {
        return None;
    }
    let owner = OwnerName::parse(&entries.first()?.rrset.owner).ok()?;
    (*key.name == *object_name(&owner)).then_some(owner)
}

/// Validates an endpoint, and normalises it for storage.
fn canonical(zones: &[OwnerName], endpoint: &Endpoint) -> Result<(Key, EndpointEntry), String> {
    let entry = EndpointEntry::from(ForeignRrset {
        owner: endpoint.dns_name.clone(),
        record_type: endpoint.record_type.to_ascii_uppercase(),
        targets: endpoint.targets.clone(),
        ttl: endpoint.record_ttl,
    });
    limits::check_name(std::slice::from_ref(&entry))?;
    let written = entry.rrset;
    let routing = endpoint.routing();
    let (owner, rrset) = written.parse(&routing, |owner| zones.contains(owner)).map_err(|why| said(&why))?;
    if !zones.iter().any(|apex| owner.is_at_or_below(apex)) && owned_name(zones, endpoint).is_none() {
        let zones: Vec<String> = zones.iter().map(ToString::to_string).collect();
        return Err(format!("is in none of the zones {}", said(&zones.join(", "))));
    }
    // Leave TXT values as written, because external-dns compares ownership records as text.
    let mut targets = written.targets;
    if rrset.record_type != RecordType::TXT {
        targets = rrset.data().iter().map(|data| target(rrset.record_type, data)).collect();
        targets.stable_sort();
    }
    // An A or AAAA endpoint with the `alias` property is parsed as a CNAME, but is stored with its original type.
    let record_type = written.record_type.parse().unwrap_or(rrset.record_type).to_string();
    let rrset = ForeignRrset { owner: owner.to_string(), record_type, targets, ttl: endpoint.record_ttl.max(0) };
    Ok(((owner, rrset.record_type.clone(), routing.set_identifier.clone()), EndpointEntry { rrset, routing }))
}

fn parse_name(text: &str) -> Option<OwnerName> {
    OwnerName::parse(&to_ascii(text.strip_suffix('.').unwrap_or(text))).ok()
}

/// Returns the name in the served zones that an ownership record refers to. The ownership record itself may be outside
/// them (`a-example.net` for the A at the apex). It is then stored for external-dns to read, but never served.
fn owned_name(zones: &[OwnerName], endpoint: &Endpoint) -> Option<OwnerName> {
    let owned = endpoint.labels.get("ownedRecord").filter(|_| endpoint.record_type == "TXT")?;
    let owned = parse_name(owned)?;
    zones.iter().any(|apex| owned.is_at_or_below(apex)).then_some(owned)
}

/// True for a valid name that is in none of the zones.
fn is_outside_zones(zones: &[OwnerName], endpoint: &Endpoint) -> bool {
    parse_name(&endpoint.dns_name).is_some_and(|owner| !zones.iter().any(|apex| owner.is_at_or_below(apex)))
}

/// Formats RDATA as external-dns does: names have a trailing dot only in SRV and NAPTR.
fn target(record_type: RecordType, data: &[u8]) -> String {
    let text = display_rdata(record_type, data);
    let dotted = matches!(record_type, RecordType::SRV) || record_type.to_string() == "NAPTR";
    match text.strip_suffix('.').filter(|text| !dotted && !text.is_empty() && !text.ends_with(' ')) {
        Some(text) => text.to_owned(),
        None => text,
    }
}
