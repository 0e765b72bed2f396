//! The level names of a service, and sets that contain them without storing each one.
//!
//! A service has a DNS name at three *levels*: global, region and availability zone. For example,
//! `web.shop.prod.svc.example.com` has the region name `web.shop.prod.svc.eu.example.com`.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_zone::Levels;

/// Names of the levels of one service record. Names that would be too long are left out.
pub(crate) struct LevelNames<'a> {
    /// `first.namespace.domain-ref.svc` in wire format, without the root label.
    pub(crate) prefix: &'a [u8],
    pub(crate) apex: &'a OwnerName,
}

impl LevelNames<'_> {
    pub(crate) fn region(&self, region: &str) -> Option<OwnerName> {
        self.apex.child(region.as_bytes()).ok()?.prepend_wire(self.prefix).ok()
    }

    pub(crate) fn availability_zone(&self, label: &str, region: &str) -> Option<OwnerName> {
        let below = self.apex.child(region.as_bytes()).ok()?.child(label.as_bytes()).ok()?;
        below.prepend_wire(self.prefix).ok()
    }

    /// Returns each region and availability-zone name, paired with the name one level above.
    pub(crate) fn all(&self, levels: &Levels, global: &OwnerName) -> Vec<(OwnerName, OwnerName)> {
        let mut names = Vec::new();
        for (region, availability_zones) in &levels.regions {
            let Some(regional) = self.region(region) else { continue };
            for label in availability_zones {
                names.extend(self.availability_zone(label, region).map(|name| (name, regional.clone())));
            }
            names.push((regional, global.clone()));
        }
        names
    }

    /// The level names that do not fit into 255 octets, as text.
    pub(crate) fn too_long(&self, levels: &Levels) -> Vec<String> {
        let mut names = Vec::new();
        let room = 255 - self.prefix.len() - self.apex.as_wire().len();
        let text = |levels: &str| {
            let prefix: Vec<u8> = self.prefix.iter().copied().chain([0]).collect();
            OwnerName::from_wire(&prefix).map_or_default(|prefix| format!("{prefix}.{levels}.{}", self.apex))
        };
        for (region, availability_zones) in &levels.regions {
            if region.len() + 1 > room {
                names.push(text(region));
            }
            let longest = availability_zones.iter().filter(|label| label.len() + region.len() + 2 > room);
            names.extend(longest.map(|label| text(&format!("{label}.{region}"))));
        }
        names
    }
}

/// A set of names in which all region and availability-zone names of a service take one entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NameSet {
    names: BTreeSet<OwnerName>,
    has_wildcards: bool,
    groups: Vec<LevelGroup>,
}

/// The level names of some services in one zone.
#[derive(Debug, Clone, PartialEq, Eq)]
struct LevelGroup {
    apex: OwnerName,
    levels: Arc<Levels>,
    /// The [`LevelNames::prefix`] of each service.
    prefixes: BTreeSet<Box<[u8]>>,
}

impl NameSet {
    /// Whether nothing has been added.
    pub fn is_empty(&self) -> bool {
        self.names.is_empty() && self.groups.is_empty()
    }

    /// Whether any name is a wildcard.
    pub fn has_wildcards(&self) -> bool {
        self.has_wildcards
    }

    /// Whether a name is in the set. A wildcard matches only itself.
    pub fn contains(&self, name: &OwnerName) -> bool {
        self.names.contains(name) || self.groups.iter().any(|group| group.contains(name))
    }

    /// Returns all names in no particular order, and some perhaps twice.
    pub(crate) fn expand(&self) -> impl Iterator<Item = OwnerName> {
        let levels = self.groups.iter().flat_map(|LevelGroup { apex, levels, prefixes }| {
            prefixes.iter().flat_map(move |prefix| LevelNames { prefix, apex }.all(levels, apex))
        });
        self.names.iter().cloned().chain(levels.map(|(name, _)| name))
    }

    pub(crate) fn insert_levels(&mut self, service: &LevelNames<'_>, levels: &Arc<Levels>) {
        let apex = service.apex;
        let prefix = Box::from(service.prefix);
        if let Some(group) = self.groups.iter_mut().find(|group| group.apex == *apex && group.levels == *levels) {
            group.prefixes.insert(prefix);
        } else {
            self.groups.push(LevelGroup { apex: apex.clone(), levels: Arc::clone(levels), prefixes: [prefix].into() });
        }
    }

    pub(crate) fn insert_all(&mut self, other: &Self) {
        self.extend(other.names.iter().cloned());
        for LevelGroup { apex, levels, prefixes } in &other.groups {
            for prefix in prefixes {
                self.insert_levels(&LevelNames { prefix, apex }, levels);
            }
        }
    }
}

impl Extend<OwnerName> for NameSet {
    fn extend<I: IntoIterator<Item = OwnerName>>(&mut self, names: I) {
        for name in names {
            self.has_wildcards |= name.is_wildcard();
            self.names.insert(name);
        }
    }
}

impl FromIterator<OwnerName> for NameSet {
    fn from_iter<I: IntoIterator<Item = OwnerName>>(names: I) -> Self {
        let mut set = Self::default();
        set.extend(names);
        set
    }
}

impl LevelGroup {
    fn contains(&self, name: &OwnerName) -> bool {
        let Some((front, region)) = name.strip_suffix(&self.apex).and_then(split_last_label) else { return false };
        let Some(availability_zones) = self.levels.regions.get(region) else { return false };
        self.prefixes.contains(front)
            || split_last_label(front)
                .is_some_and(|(prefix, label)| availability_zones.contains(label) && self.prefixes.contains(prefix))
    }
}

/// Splits the last label from labels in wire format.
fn split_last_label(labels: &[u8]) -> Option<(&[u8], &str)> {
    let starts = std::iter::successors(Some(0), |&at: &usize| Some(at + 1 + usize::from(*labels.get(at)?)));
    let last = starts.take_while(|at| *at < labels.len()).last()?;
    Some((&labels[..last], str::from_utf8(&labels[last + 1..]).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_contains_exactly_the_names_that_it_expands_to() {
        let (apex, mut all) = (OwnerName::parse("example.com").unwrap(), NameSet::default());
        for (prefix, region) in [(&b"\x01a"[..], "eu"), (b"\x01a\x02eu", "eu"), (b"\x01a", "us")] {
            let levels = Arc::new(Levels { regions: [(region.into(), ["z".into()].into())].into() });
            let mut one = NameSet::default();
            one.insert_levels(&LevelNames { prefix, apex: &apex }, &levels);
            all.insert_all(&one);
        }
        let (expanded, mut names): (BTreeSet<_>, _) = (all.expand().collect(), vec![apex]);
        assert_eq!(expanded.len(), 6);
        while let Some(name) = names.pop() {
            assert_eq!(all.contains(&name), expanded.contains(&name), "{name}");
            if name.label_count() < 7 {
                names.extend(["a", "eu", "us", "z"].map(|label| name.child(label.as_bytes()).unwrap()));
            }
        }
    }
}
