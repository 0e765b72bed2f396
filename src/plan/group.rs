//! The record sets of one owner name, in the form in which a provider stores them.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl, display_rdata, folded_rdata, rdata_target};
use mcdns_model::{
    Routing,
    collections::{CollectBTree as _, SortedMap, StableSort as _},
};
use serde::{Serialize, Serializer, ser::SerializeStruct};

/// All record sets of one name, which change atomically.
///
/// The form is canonical: sets are unique, and sorted by type, then identifier.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Group {
    owner: OwnerName,
    sets: Vec<RecordSet>,
}

/// The records of one name, type and set identifier.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordSet {
    /// Type.
    pub record_type: RecordType,
    /// Distinguishes sets with the same name and type if the provider supports that; none for a plain set.
    pub identifier: Option<String>,
    /// TTL in seconds; none for an alias, or if the provider chooses it.
    pub ttl: Option<Ttl>,
    /// The records, or an alias target.
    pub content: Content,
    /// Provider-specific properties, named as in external-dns (`aws/weight`).
    pub properties: BTreeMap<String, String>,
}

/// The records of a set.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Content {
    /// RDATA in wire format, names uncompressed and in lower case, so that spellings (case, trailing dots, quotes,
    /// IPv6) cannot differ.
    Data(BTreeSet<Box<[u8]>>),
    /// The provider answers with the addresses of another name.
    Alias(OwnerName),
}

/// The property of an alias that has Route 53's `EvaluateTargetHealth`.
pub(super) const EVALUATE_TARGET_HEALTH: &str = "aws/evaluate-target-health";

pub(super) const ADDRESS_TYPES: [RecordType; 3] = [RecordType::A, RecordType::AAAA, RecordType::CNAME];

/// Returns A for the address family (A, AAAA and CNAME), and any other type unchanged.
pub fn type_family(record_type: RecordType) -> RecordType {
    if ADDRESS_TYPES.contains(&record_type) { RecordType::A } else { record_type }
}

/// Formats a set as `60 A 192.0.2.1 192.0.2.2`, with its TTL and its identifier if it has any.
pub(super) fn describe(set: &RecordSet) -> String {
    let ttl = set.ttl.map_or(String::new(), |ttl| format!("{ttl} "));
    let identifier = set.identifier.as_ref().map_or(String::new(), |identifier| format!(" [{identifier}]"));
    format!("{ttl}{}{identifier} {}", set.record_type, set.values().join(" "))
}

impl Content {
    /// Returns an empty placeholder for existing records that cannot be parsed, so that the name's other types can
    /// still be planned. Returns `None` for address types and TXT (which may record ownership): the caller must then
    /// treat the entire name as unreadable.
    pub fn unparsed(record_type: RecordType) -> Option<Self> {
        let is_needed = type_family(record_type) == RecordType::A || record_type == RecordType::TXT;
        (!is_needed).then(|| Self::Data(BTreeSet::new()))
    }
}

impl Group {
    /// Sorts the sets into a group. Sets with the same type and identifier are merged: their records are combined, and
    /// the first set supplies the TTL and properties.
    pub fn new(owner: OwnerName, sets: impl IntoIterator<Item = RecordSet>) -> Self {
        let mut by_key: SortedMap<(RecordType, Option<String>), RecordSet> = SortedMap::new();
        for mut set in sets {
            // Only PTR data preserves the case of names, but many providers do not, so it is lowercased here.
            if let (RecordType::PTR, Content::Data(data)) = (set.record_type, &mut set.content) {
                *data = data.iter().map(|one| folded_rdata(set.record_type, one).into()).collect_btree();
            }
            match by_key.get_mut(&(set.record_type, set.identifier.clone())) {
                Some(known) => {
                    if let (Content::Data(known), Content::Data(more)) = (&mut known.content, set.content) {
                        known.extend(more);
                    }
                }
                None => {
                    by_key.insert((set.record_type, set.identifier.clone()), set);
                }
            }
        }
        Self { owner, sets: by_key.into_values().collect() }
    }

    /// A group with one plain set for each RRset.
    pub fn of_rrsets<'a>(owner: OwnerName, rrsets: impl IntoIterator<Item = &'a Rrset>) -> Self {
        Self::new(owner, rrsets.into_iter().map(RecordSet::of_rrset))
    }

    /// The name.
    pub fn owner(&self) -> &OwnerName {
        &self.owner
    }

    /// The sets, sorted by type, then identifier.
    pub fn sets(&self) -> &[RecordSet] {
        &self.sets
    }

    /// True if the name has no records.
    pub fn is_empty(&self) -> bool {
        self.sets.is_empty()
    }

    /// The set of this type and identifier.
    pub fn set(&self, record_type: RecordType, identifier: Option<&str>) -> Option<&RecordSet> {
        self.sets.iter().find(|set| set.record_type == record_type && set.identifier.as_deref() == identifier)
    }

    /// Sets of this type.
    pub fn sets_of(&self, record_type: RecordType) -> impl Iterator<Item = &RecordSet> {
        self.sets.iter().filter(move |set| set.record_type == record_type)
    }

    /// The group with only the sets for which `keep` returns true.
    #[must_use]
    pub fn filtered(&self, keep: impl Fn(&RecordSet) -> bool) -> Self {
        Self { owner: self.owner.clone(), sets: self.sets.iter().filter(|set| keep(set)).cloned().collect() }
    }

    /// True if the name has A, AAAA or alias records.
    pub fn has_address(&self) -> bool {
        self.sets.iter().any(|set| {
            matches!(set.content, Content::Alias(_)) || matches!(set.record_type, RecordType::A | RecordType::AAAA)
        })
    }

    /// The target of the name's CNAME, if any.
    pub fn cname(&self) -> Option<OwnerName> {
        let set = self.sets_of(RecordType::CNAME).next()?;
        match &set.content {
            Content::Data(data) => rdata_target(RecordType::CNAME, data.first()?),
            Content::Alias(target) => Some(target.clone()),
        }
    }
}

impl RecordSet {
    /// A plain set.
    pub fn of_rrset(rrset: &Rrset) -> Self {
        Self::data(rrset.record_type, rrset.ttl, rrset.data().iter().cloned())
    }

    /// A plain set of RDATA in wire format.
    pub fn data(record_type: RecordType, ttl: Ttl, data: impl IntoIterator<Item = Box<[u8]>>) -> Self {
        Self {
            record_type,
            identifier: None,
            ttl: Some(ttl),
            content: Content::Data(data.into_iter().collect_btree()),
            properties: BTreeMap::new(),
        }
    }

    /// Whether a provider's `stored` set is this set. An unset TTL matches any, because the provider then chooses one.
    pub fn is_stored_as(&self, stored: &Self) -> bool {
        let Self { record_type, identifier, ttl, content, properties } = self;
        *record_type == stored.record_type
            && *identifier == stored.identifier
            && (ttl.is_none() || *ttl == stored.ttl)
            && *content == stored.content
            && *properties == stored.properties
    }

    /// The weight of a weighted set, as written.
    pub fn weight(&self) -> Option<&str> {
        self.properties.get(Routing::WEIGHT).map(String::as_str)
    }

    /// The properties, without those that only describe an alias.
    pub fn routing_properties(&self) -> impl Iterator<Item = (&String, &String)> {
        let alias_properties = ["alias", EVALUATE_TARGET_HEALTH, "aws/target-hosted-zone"];
        self.properties.iter().filter(move |(name, _)| !alias_properties.contains(&name.as_str()))
    }

    /// The values in presentation format, sorted as text; an alias is `ALIAS target.`.
    pub fn values(&self) -> Vec<String> {
        match &self.content {
            Content::Data(data) => {
                let mut values: Vec<String> = data.iter().map(|data| display_rdata(self.record_type, data)).collect();
                values.stable_sort();
                values
            }
            Content::Alias(target) => vec![format!("ALIAS {}", target.fqdn())],
        }
    }
}

impl Serialize for RecordSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut out = serializer.serialize_struct("RecordSet", 5)?;
        out.serialize_field("type", &self.record_type)?;
        match &self.identifier {
            Some(identifier) => out.serialize_field("identifier", identifier)?,
            None => out.skip_field("identifier")?,
        }
        match self.ttl {
            Some(ttl) => out.serialize_field("ttl", &ttl)?,
            None => out.skip_field("ttl")?,
        }
        out.serialize_field("values", &self.values())?;
        if self.properties.is_empty() {
            out.skip_field("properties")?;
        } else {
            out.serialize_field("properties", &self.properties)?;
        }
        out.end()
    }
}
