//! Desired records with routing properties, for the tests of providers.
//!
//! A *routed set* is a record set with a set identifier or routing properties, such as a weight.

use std::collections::BTreeSet;

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::{Routing, collections::SortedMap};
use mcdns_plan::RoutedSet;

use super::{Wishes, wish};
use mcdns_publish::{RoutedName, WantedSource};

/// Desired names and their routed sets.
#[derive(Debug, Clone, Default)]
pub struct RoutedRecords {
    plain: Wishes,
    routed: SortedMap<OwnerName, Vec<RoutedSet>>,
}

impl RoutedRecords {
    /// Reads lines as [`wish`] does. A routed set ends in `; [identifier] [property=value]...`. A routed set of type A
    /// whose data is an absolute host name is an alias.
    ///
    /// # Errors
    ///
    /// A line is not valid.
    pub fn of(apex: &OwnerName, lines: &[&str]) -> Result<Self, String> {
        let mut records = Self::default();
        for line in lines {
            let Some((record, words)) = line.split_once(';') else {
                records.plain.add(wish(apex, line)?);
                continue;
            };
            let is_alias = record.contains(" A ") && record.ends_with('.');
            let mut wanted = wish(apex, &if is_alias { record.replace(" A ", " CNAME ") } else { record.to_owned() })?;
            let mut routing = Routing::default();
            for word in words.split_whitespace() {
                match word.split_once('=') {
                    Some((name, value)) => _ = routing.properties.insert(name.to_owned(), value.to_owned()),
                    None => word.clone_into(&mut routing.set_identifier),
                }
            }
            let rrset = wanted.rrsets[0].clone();
            if wanted.is_apex() && rrset.record_type == RecordType::CNAME {
                wanted.rrsets.clear();
            }
            let record_type = if is_alias { RecordType::A } else { rrset.record_type };
            records.routed.entry(wanted.owner.clone()).or_default().push(RoutedSet { rrset, record_type, routing });
            records.plain.add(wanted);
        }
        Ok(records)
    }
}

impl WantedSource for RoutedRecords {
    fn names(&self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        let mut names = self.plain.names(apex, owners)?;
        for name in &mut names {
            name.routed = self.routed.get(&name.wanted.owner).cloned().unwrap_or_default();
        }
        Some(names)
    }
}
