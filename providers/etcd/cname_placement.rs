//! Decides at which keys a CNAME (an alias) must be stored for CoreDNS to find it.
//!
//! Keys form a tree: `www.example.org` has the key `/skydns/org/example/www`, and its addresses are child keys of that
//! key. For a CNAME query, CoreDNS reads only the name's own key. For other queries it reads all keys below that key,
//! and the key itself only if there are none. The `group` field of a value filters out deeper keys, but not direct
//! children. A CNAME at its own key is a direct child of the parent name's key, and would leak into the parent's
//! answers. So a CNAME is stored
//!
//! * at its own key, if the parent name keeps no records in child keys;
//! * in a child key, if its own key is ruled out, or if the keys of descendant names would hide its own key.
//!
//! Adding or removing a name can therefore move the CNAMEs of its ancestors and children.

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::collections::{SortedMap, SortedSet};
use mcdns_plan::{CurrentName, Group, Ownership, RecordSet};
use mcdns_skydns::Prefix;

use crate::wire::Placement;

/// An index of all names in a zone: those of this mcdns installation (*owned*), and those of other writers.
#[derive(Debug, Clone)]
pub(crate) struct NameIndex {
    prefix: Prefix,
    apex: Vec<u8>,
    /// The names, indexed by their etcd key.
    by_key: SortedMap<Vec<u8>, IndexedName>,
    /// The records of other writers. Most names have none.
    foreign_sets: SortedMap<OwnerName, Vec<(RecordSet, Ownership)>>,
}

#[derive(Debug, Clone)]
struct IndexedName {
    /// True if the name keeps records in child keys, or will after the current batch.
    has_child_keys: bool,
    /// The name's owned CNAME, and where it is stored.
    alias: Option<(Group, Placement)>,
}

/// An owned CNAME that has to move to other keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CnameMove {
    pub(crate) group: Group,
    pub(crate) from: Placement,
    pub(crate) to: Placement,
}

impl NameIndex {
    pub(crate) fn new(prefix: &Prefix, apex: &OwnerName) -> Self {
        let key = prefix.key(apex).unwrap_or_default();
        Self { prefix: prefix.clone(), apex: key, by_key: SortedMap::new(), foreign_sets: SortedMap::new() }
    }

    /// Where an alias of this name belongs.
    pub(crate) fn placement(&self, owner: &OwnerName) -> Placement {
        self.prefix.key(owner).map_or(Placement::AT_KEY, |key| self.placement_of(&key))
    }

    /// Where an alias of this name is stored, as far as is known.
    pub(crate) fn stored_placement(&self, owner: &OwnerName) -> Placement {
        let entry = self.prefix.key(owner).and_then(|key| self.by_key.get(&key));
        match entry.and_then(|entry| entry.alias.as_ref()) {
            Some((_, placement)) => *placement,
            None => self.placement(owner),
        }
    }

    /// The records of other writers at this name.
    pub(crate) fn foreign_sets(&self, owner: &OwnerName) -> &[(RecordSet, Ownership)] {
        self.foreign_sets.get(owner).map_or(&[], |sets| sets)
    }

    /// Records the current content of a name, and the placement of its CNAME if that is owned. Returns whether the
    /// CNAMEs of other names are affected.
    pub(crate) fn set_current(
        &mut self,
        owner: &OwnerName,
        current_name: Option<&CurrentName>,
        placement: Placement,
    ) -> bool {
        let all = current_name.map_or_default(|current_name| current_name.all_sets().collect::<Vec<_>>());
        let foreign: Vec<(RecordSet, Ownership)> = all
            .iter()
            .filter(|(_, ownership)| **ownership != Ownership::Ours)
            .map(|(set, ownership)| ((*set).clone(), (*ownership).clone()))
            .collect();
        if foreign.is_empty() {
            self.foreign_sets.remove(owner);
        } else {
            self.foreign_sets.insert(owner.clone(), foreign);
        }
        let alias = current_name
            .filter(|current_name| current_name.ownership == Ownership::Ours)
            .map(|current_name| &current_name.group);
        self.set(owner, all.iter().map(|(set, _)| set.record_type), alias, placement)
    }

    /// Records what a name is about to hold, in addition to records of other writers. True if this affects aliases of
    /// other names.
    pub(crate) fn set_planned(&mut self, owner: &OwnerName, after: Option<&Group>, placement: Placement) -> bool {
        let foreign_sets = self.foreign_sets(owner).iter().map(|(set, _)| set.record_type);
        let owned = after.into_iter().flat_map(Group::sets).map(|set| set.record_type);
        let types: Vec<RecordType> = foreign_sets.chain(owned).collect();
        self.set(owner, types.into_iter(), after, placement)
    }

    fn set(
        &mut self,
        owner: &OwnerName,
        types: impl Iterator<Item = RecordType>,
        owned: Option<&Group>,
        placement: Placement,
    ) -> bool {
        let Some(key) = self.prefix.key(owner) else { return false };
        let is_apex = key == self.apex;
        // The apex stores these types under `dns/`, so they are not directly below its key.
        let elsewhere = |one: &RecordType| matches!(*one, RecordType::A | RecordType::AAAA | RecordType::NS);
        let (mut exists, mut has_child_keys) = (false, false);
        for record_type in types {
            exists = true;
            has_child_keys |= !is_apex || !elsewhere(&record_type);
        }
        let alias = owned.and_then(|group| {
            let set = group.sets_of(RecordType::CNAME).next()?;
            Some((Group::new(owner.clone(), [set.clone()]), placement))
        });
        let entry = exists.then_some(IndexedName { has_child_keys, alias });
        let before = match entry {
            Some(entry) => self.by_key.insert(key.clone(), entry),
            None => self.by_key.remove(&key),
        };
        let was = before.map(|entry| entry.has_child_keys);
        was != self.by_key.get(&key).map(|entry| entry.has_child_keys)
    }

    /// Aliases that have to move because these names were added or removed, each once.
    pub(crate) fn moves<'a>(&self, changed: impl IntoIterator<Item = &'a OwnerName>) -> Vec<CnameMove> {
        let mut near: SortedSet<&[u8]> = SortedSet::new();
        for owner in changed {
            let Some(key) = self.prefix.key(owner) else { continue };
            let below = [&*key, b"/"].concat();
            let names = self.by_key.range(below.clone()..).take_while(|(other, _)| other.starts_with(&below));
            near.extend(names.filter(|(other, _)| !other[below.len()..].contains(&b'/')).map(|(other, _)| &**other));
            let mut above = &key[..];
            while let Some(at) = above.iter().rposition(|octet| *octet == b'/').filter(|at| *at > self.apex.len()) {
                above = &above[..at];
                near.extend(self.by_key.get_key_value(above).map(|(other, _)| &**other));
            }
        }
        let moves = near.into_iter().filter_map(|key| {
            let (group, from) = self.by_key.get(key)?.alias.as_ref()?;
            let to = self.placement_of(key);
            (*from != to).then(|| CnameMove { group: group.clone(), from: *from, to })
        });
        moves.collect()
    }

    fn placement_of(&self, key: &[u8]) -> Placement {
        let above = key.iter().rposition(|octet| *octet == b'/').map(|at| &key[..at]);
        let parent_has_child_keys =
            above.and_then(|above| self.by_key.get(above)).is_some_and(|entry| entry.has_child_keys);
        let below = [key, b"/"].concat();
        let has_below = self.by_key.range(below.clone()..).next().is_some_and(|(next, _)| next.starts_with(&below));
        Placement { at: !parent_has_child_keys, below: parent_has_child_keys || has_below }
    }
}

#[cfg(test)]
mod tests {
    use mcdns_plan::RecordSet;

    use super::*;

    fn name(text: &str) -> OwnerName {
        text.parse().expect("a name")
    }

    fn group(owner: &str, record_type: RecordType) -> Group {
        let data: Box<[u8]> =
            if record_type == RecordType::A { [192, 0, 2, 1].into() } else { name("x.example.net").as_wire().into() };
        Group::new(name(owner), [RecordSet::data(record_type, 60, [data])])
    }

    fn names() -> NameIndex {
        NameIndex::new(&Prefix::default(), &name("example.org"))
    }

    const BOTH: Placement = Placement { at: true, below: true };
    const BELOW: Placement = Placement { at: false, below: true };

    #[test]
    fn a_cname_is_stored_at_its_key_unless_its_parent_has_records() {
        let mut names = names();
        names.set_planned(&name("example.org"), Some(&group("example.org", RecordType::A)), Placement::AT_KEY);
        assert_eq!(names.placement(&name("www.example.org")), Placement::AT_KEY, "the apex keeps addresses elsewhere");
        names.set_planned(&name("up.example.org"), Some(&group("up.example.org", RecordType::A)), Placement::AT_KEY);
        assert_eq!(names.placement(&name("www.up.example.org")), BELOW);
        assert_eq!(names.placement(&name("deep.www.up.example.org")), Placement::AT_KEY);
    }

    #[test]
    fn a_cname_with_descendants_is_also_stored_below_its_key() {
        let mut names = names();
        let alias = group("www.example.org", RecordType::CNAME);
        assert!(names.set_planned(&name("www.example.org"), Some(&alias), Placement::AT_KEY));
        assert_eq!(names.moves([&name("www.example.org")]), []);
        let deep = name("a.b.www.example.org");
        assert!(names.set_planned(&deep, Some(&group("a.b.www.example.org", RecordType::A)), Placement::AT_KEY));
        let moved = CnameMove { group: alias.clone(), from: Placement::AT_KEY, to: BOTH };
        assert_eq!(names.moves([&deep]), [moved]);
        assert!(!names.set_planned(&name("www.example.org"), Some(&alias), BOTH), "the name already existed");
        assert_eq!(names.moves([&deep]), []);
        assert!(names.set_planned(&deep, None, Placement::AT_KEY));
        assert_eq!(names.moves([&deep]), [CnameMove { group: alias, from: BOTH, to: Placement::AT_KEY }]);
    }

    #[test]
    fn a_cname_moves_when_its_parent_is_created() {
        let mut names = names();
        let alias = group("www.up.example.org", RecordType::CNAME);
        names.set_planned(&name("www.up.example.org"), Some(&alias), Placement::AT_KEY);
        let up = name("up.example.org");
        assert!(names.set_planned(&up, Some(&group("up.example.org", RecordType::A)), Placement::AT_KEY));
        assert_eq!(names.moves([&up]), [CnameMove { group: alias, from: Placement::AT_KEY, to: BELOW }]);
    }
}
