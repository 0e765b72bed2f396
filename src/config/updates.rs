//! The setting `serve.zones[].update`: which TSIG keys may change which records by dynamic update (RFC 2136).

use std::{collections::BTreeSet, fmt};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::endpoint::why_not_updatable;

use super::{
    field::Field,
    layers::{Layers, join},
    parse::ParseError,
    schema,
    transfer::key_reference,
};

const EXAMPLE: &str = "write {key: acme, names: [\"_acme-challenge.*\"], types: [TXT]}";

/// The right of one key to change these types at these names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    /// The name of a TSIG key.
    pub key: OwnerName,
    /// The names that the key may change.
    pub names: Vec<NamePattern>,
    /// The types that the key may change. ANY means all updatable types.
    pub types: Vec<RecordType>,
}

/// A full name in which the label `*` stands for one or more labels.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamePattern(pub OwnerName);

impl Grant {
    /// Whether one of the grant's patterns matches the name.
    pub fn covers(&self, name: &OwnerName) -> bool {
        self.names.iter().any(|pattern| pattern.matches(name))
    }

    /// True if it allows a change of this RRset.
    pub fn allows(&self, name: &OwnerName, record_type: RecordType) -> bool {
        let has_type = self.types.iter().any(|&granted| granted == record_type || granted == RecordType::ANY);
        has_type && why_not_updatable(record_type).is_none() && self.covers(name)
    }
}

impl NamePattern {
    fn matches(&self, name: &OwnerName) -> bool {
        let labels: Vec<_> = name.labels().collect();
        // A `*` can match several labels, so this tracks every position in the name at which the pattern so far can
        // end, in ascending order.
        let mut ends = vec![0];
        for wanted in self.0.labels() {
            ends = match ends.first() {
                Some(first) if wanted == b"*" => (first + 1..=labels.len()).collect(),
                _ => ends.into_iter().filter(|&end| labels.get(end) == Some(&wanted)).map(|end| end + 1).collect(),
            };
        }
        ends.contains(&labels.len())
    }

    /// False if no name of the zone can match.
    fn can_match_in(&self, apex: &OwnerName) -> bool {
        let mut suffixes = std::iter::successors(Some(self.0.clone()), OwnerName::parent);
        let tail = suffixes.find(|suffix| suffix.labels().all(|label| label != b"*"));
        tail.is_some_and(|tail| tail.is_at_or_below(apex) || tail != self.0 && apex.is_at_or_below(&tail))
    }
}

impl fmt::Display for NamePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

pub(super) fn pattern(text: &str) -> Result<NamePattern, ParseError> {
    let help = "write a name such as _acme-challenge.* or *.dyn.example.com";
    let name =
        OwnerName::parse(text).map_err(|error| ParseError::new(format!("`{text}` is not a name: {error}"), help))?;
    if name.labels().any(|label| label.len() > 1 && label.contains(&b'*')) {
        return Err(ParseError::new(
            format!("`{text}` has * as part of a label, but it stands for whole labels"),
            help,
        ));
    }
    Ok(NamePattern(name))
}

pub(super) fn record_type(text: &str) -> Result<RecordType, ParseError> {
    let unknown = |_| ParseError::new(format!("`{text}` is not a record type"), "write a type such as TXT, or ANY");
    let record_type: RecordType = text.parse().map_err(unknown)?;
    match why_not_updatable(record_type).filter(|_| record_type != RecordType::ANY) {
        Some(why) => Err(ParseError::new(format!("updates cannot set {record_type}: {why}"), "remove the type")),
        None => Ok(record_type),
    }
}

pub(super) fn read(
    layers: &mut Layers<'_>,
    zone: &schema::Zone,
    apex: &OwnerName,
    keys: &BTreeSet<OwnerName>,
) -> Vec<Grant> {
    let grants: Vec<_> = zone.update.iter().filter_map(|entry| read_grant(layers, entry, apex, keys)).collect();
    if layers.has(&zone.update) {
        let show = |Grant { key, names, types }: &Grant| {
            format!("{key}: ({}) at ({})", join(types, ToString::to_string), join(names, ToString::to_string))
        };
        layers.row(&zone.update, join(&grants, show));
    }
    grants
}

fn read_grant(
    layers: &mut Layers<'_>,
    entry: &Field<schema::Grant>,
    apex: &OwnerName,
    keys: &BTreeSet<OwnerName>,
) -> Option<Grant> {
    let in_zone = |text: &str| {
        let help = format!("write the full name, such as {}.{apex}", text.trim_end_matches('.'));
        let outside = || ParseError::new(format!("`{text}` matches no name in {apex}"), help);
        Some(pattern(text)?).filter(|pattern| pattern.can_match_in(apex)).ok_or_else(outside)
    };
    let errors = layers.findings.len();
    let key = layers.parse_with(&entry.key, |text| key_reference(text, keys));
    let names = layers.parse_list(&entry.names, in_zone).unwrap_or_default();
    let types = layers.parse_list(&entry.types, record_type).unwrap_or_default();
    let missing = [("key", key.is_none()), ("names", names.is_empty()), ("types", types.is_empty())];
    if let Some((part, _)) = missing.into_iter().find(|(_, is_missing)| *is_missing)
        && layers.findings.len() == errors
        && (layers.is_mapping(entry) || !layers.has(entry))
    {
        layers.refuse(entry, &format!("has no {part}"), EXAMPLE);
    }
    Some(Grant { key: key?, names, types })
}
