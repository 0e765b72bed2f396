//! Finds the SkyDNS services (the JSON values of etcd keys) that answer a query. There are three kinds of lookup:
//!
//! ```text
//!   ordinary:  everything below the name's key; if there is nothing, the key itself
//!   exact:     the key itself (CNAME, PTR)
//!   wildcard:  a label `*` or `any` in the question: everything below the name to its right,
//!              filtered to the keys that match the question label by label
//! ```
//!
//! So the answer for a name includes its subdomains, and the name's own key is ignored if there are keys below it.
//! Services can limit this with their `group` field: only the group of the shortest key answers, together with the
//! services that have no group. For example, if `…/www/1` is in group `a` and `…/www/eu/1` in group `b`, a query for
//! `www` gets only the first.

use std::sync::Arc;

use mcdns_dns::{RecordType, Ttl};
use mcdns_zone::Records;

use crate::{
    key::Path,
    store::{Keys, ParsedService, StoredKey},
    summary::{GROUPLESS, Groups, Kinds, Summary, group_hash},
    tree::Cursor,
    zone::LeaseLimits,
};

/// TTL if neither the service nor a lease sets one.
const DEFAULT_TTL: Ttl = 300;

/// Services that answer for a name, in key order; only those that can have a record of the type in question.
#[derive(Clone)]
pub(crate) struct Services<'a> {
    walk: Walk<'a>,
    wanted: Kinds,
    group_filter: GroupFilter<'a>,
    /// Whether the name has invalid values and no valid service.
    pub(crate) unreadable: bool,
}

/// One of the services of a name.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Service<'a> {
    stored: &'a StoredKey,
    pub(crate) entry: &'a ParsedService,
}

/// Which keys answer for a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LookupScope {
    /// The name's own key and those below it.
    Below,
    /// The name's own key only.
    Exact,
}

/// Which groups answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum GroupFilter<'a> {
    All,
    /// This group, and services without a group.
    Group(&'a str, u64),
}

/// An iterator over the keys of a name.
#[derive(Clone)]
struct Walk<'a> {
    path: Path,
    /// The common prefix of the keys below the name.
    range: Vec<u8>,
    below: Option<Cursor<'a, Arc<[u8]>, Arc<StoredKey>>>,
    exact: Option<&'a StoredKey>,
}

/// The services of a name in wire format, for a question of this type. `None` if the name does not exist, that is, if
/// there is nothing at all, not even of another type.
pub(crate) fn services<'a>(
    keys: &'a Keys,
    name: &[u8],
    record_type: RecordType,
    scope: LookupScope,
    records: &mut Records,
) -> Option<Services<'a>> {
    let (included, wanted) = kinds(record_type);
    let walk = Walk::new(keys, name, scope)?;
    let group_filter = walk.clone().select_group(included, records);
    // Invalid values cause SERVFAIL only if the name has no valid service, even one of another record type.
    let unreadable = group_filter.is_none() && walk.clone().any(Kinds::UNREADABLE, records);
    Some(Services { walk, wanted, group_filter: group_filter.unwrap_or(GroupFilter::All), unreadable })
}

/// The aliases among the services that answer address queries for a name.
pub(crate) fn aliases<'a>(keys: &'a Keys, name: &[u8], records: &mut Records) -> Option<Services<'a>> {
    let services = services(keys, name, RecordType::A, LookupScope::Below, records)?;
    Some(Services { wanted: Kinds::ALIAS, ..services })
}

/// True if the name has anything at or below it.
pub(crate) fn exists(keys: &Keys, name: &[u8]) -> bool {
    Walk::new(keys, name, LookupScope::Below).is_some()
}

impl<'a> Services<'a> {
    /// Returns the next service; `None` after the last, or once the answer is full or the query has visited too many
    /// keys.
    pub(crate) fn next(&mut self, records: &mut Records) -> Option<Service<'a>> {
        let Self { wanted, group_filter, .. } = *self;
        let should_enter = |sum: &Summary| sum.kinds.intersects(wanted) && group_filter.may_be_in(sum.groups);
        loop {
            let stored = self.walk.next(records, should_enter)?;
            let entry = stored.entry.as_ref().filter(|_| stored.kinds().intersects(wanted));
            if let Some(entry) = entry.filter(|entry| group_filter.has(entry)) {
                return Some(Service { stored, entry });
            }
        }
    }
}

impl<'a> Walk<'a> {
    fn new(keys: &'a Keys, name: &[u8], scope: LookupScope) -> Option<Self> {
        let path = keys.prefix().path(name)?;
        let mut range = path.octets.clone();
        range.truncate(path.cut.unwrap_or(range.len()));
        if scope == LookupScope::Below {
            range.push(b'/');
            let below = keys.tree().from(&*range);
            let first = below.clone().next(|_| true);
            if first.is_some_and(|(key, _)| key.starts_with(&range)) {
                return Some(Self { path, range, below: Some(below), exact: None });
            }
            range.pop();
        }
        let exact = keys.tree().get(&*range)?;
        Some(Self { path, range, below: None, exact: Some(exact) })
    }

    /// Returns the next key that matches the path. Each subtree of the store has a summary of its contents, and may be
    /// skipped if `should_enter` returns false for that summary.
    fn next(&mut self, records: &mut Records, should_enter: impl Fn(&Summary) -> bool) -> Option<&'a StoredKey> {
        loop {
            let stored = match (self.exact.take(), &mut self.below) {
                (Some(stored), _) => stored,
                (None, Some(below)) => {
                    let (key, stored) = below.next(&should_enter)?;
                    if !key.starts_with(&self.range) {
                        self.below = None;
                        return None;
                    }
                    stored
                }
                (None, None) => return None,
            };
            if !records.step() {
                return None;
            }
            if self.path.cut.is_none() || self.path.matches(&stored.key) {
                return Some(stored);
            }
        }
    }

    fn any(mut self, kinds: Kinds, records: &mut Records) -> bool {
        while let Some(stored) = self.next(records, |sum| sum.kinds.intersects(kinds)) {
            if stored.kinds().intersects(kinds) {
                return true;
            }
        }
        false
    }

    /// Selects the group that answers. If the `included` service with the shortest key has a group, other groups are
    /// excluded. Returns `None` if there are no services.
    fn select_group(mut self, included: Kinds, records: &mut Records) -> Option<GroupFilter<'a>> {
        let first = loop {
            let stored = self.next(records, |sum| sum.kinds.intersects(included))?;
            if let Some(entry) = stored.entry.as_ref().filter(|_| stored.kinds().intersects(included)) {
                break entry;
            }
        };
        let (mut group, mut hash, mut depth) = (&*first.group, group_hash(&first.group), first.depth);
        // Set if the shortest keys are in different groups, in which case no group is excluded.
        let mut disagree = false;
        loop {
            // A subtree can change the result only if it has a shorter key, or an equally short key of another group.
            let decides = |sum: &Summary| match sum.least_depth().cmp(&depth) {
                std::cmp::Ordering::Less => true,
                std::cmp::Ordering::Equal => !disagree && hash != GROUPLESS && sum.groups.has_another(hash),
                std::cmp::Ordering::Greater => false,
            };
            let Some(stored) = self.next(records, |sum| sum.kinds.intersects(included) && decides(sum)) else { break };
            let Some(entry) = stored.entry.as_ref().filter(|_| stored.kinds().intersects(included)) else { continue };
            if entry.depth < depth {
                // A shorter key without a group ends the search.
                if entry.group.is_empty() {
                    break;
                }
                (group, hash, depth) = (&entry.group, group_hash(&entry.group), entry.depth);
                disagree = false;
            } else if entry.depth == depth && !entry.group.is_empty() && *entry.group != *group {
                disagree = true;
            }
        }
        Some(if group.is_empty() || disagree { GroupFilter::All } else { GroupFilter::Group(group, hash) })
    }
}

impl GroupFilter<'_> {
    fn may_be_in(self, groups: Groups) -> bool {
        match (self, groups) {
            (Self::Group(_, hash), Groups::One(other)) => other == hash || other == GROUPLESS,
            _ => true,
        }
    }

    fn has(self, entry: &ParsedService) -> bool {
        match self {
            Self::All => true,
            Self::Group(group, _) => entry.group.is_empty() || *entry.group == *group,
        }
    }
}

/// Services are classified into kinds by their content, such as an address or text. Returns the kinds that take part in
/// group selection, and the kinds that can yield a record of this type. Services
/// without a host take part only for TXT.
const fn kinds(record_type: RecordType) -> (Kinds, Kinds) {
    match record_type {
        RecordType::A => (Kinds::HOST, Kinds::V4.and(Kinds::ALIAS)),
        RecordType::AAAA => (Kinds::HOST, Kinds::V6.and(Kinds::ALIAS)),
        RecordType::TXT => (Kinds::HOST.and(Kinds::TEXT), Kinds::TEXT.and(Kinds::ALIAS)),
        RecordType::MX => (Kinds::HOST, Kinds::MAIL),
        // The other types need every service with a host: SRV weights are shares of the total, a name server that is
        // not an address must be detected, and CNAME and PTR read only one key.
        _ => (Kinds::HOST, Kinds::HOST),
    }
}

impl Service<'_> {
    /// The smaller of the service's own TTL and the time that its key's etcd lease has left.
    pub(crate) fn ttl(&self, keys: &Keys, limits: LeaseLimits, now: u64) -> Ttl {
        let end = if self.stored.lease == 0 { None } else { keys.lease_end(self.stored.lease) };
        // Ignore an expired lease, because etcd is about to delete its keys.
        let remaining = end.and_then(|end| end.checked_sub(now)).filter(|remaining| *remaining > 0);
        let remaining = remaining
            .map(|remaining| u32::try_from(remaining).unwrap_or(u32::MAX).max(limits.least).min(limits.greatest));
        match (remaining, self.entry.ttl) {
            (None, 0) => DEFAULT_TTL,
            (None, ttl) => ttl,
            (Some(remaining), 0) => remaining,
            (Some(remaining), ttl) => remaining.min(ttl),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::RngExt as _, test_runner::TestRunner};

    use super::*;
    use crate::{key::Prefix, store::Host};

    fn numbers() -> impl Iterator<Item = usize> {
        let mut rng = TestRunner::default().new_rng();
        std::iter::repeat_with(move || rng.random_range(0..1_usize << 20))
    }

    fn name(text: &str) -> mcdns_dns::OwnerName {
        text.parse().expect("a name")
    }

    /// Keys of the services that are found.
    fn found(keys: &Keys, qname: &str, record_type: RecordType) -> Option<(Vec<String>, bool)> {
        let mut records = Records::default();
        let mut services = services(keys, name(qname).as_wire(), record_type, LookupScope::Below, &mut records)?;
        let unreadable = services.unreadable;
        let next = || services.next(&mut records).map(|service| text(&service.stored.key));
        Some((std::iter::from_fn(next).collect(), unreadable))
    }

    fn text(key: &[u8]) -> String {
        String::from_utf8_lossy(key).into_owned()
    }

    /// Reference implementation that works like CoreDNS: it reads the entire range and filters afterwards.
    fn found_by_full_scan(keys: &Keys, qname: &str, record_type: RecordType) -> Option<(Vec<String>, bool)> {
        let path = keys.prefix().path(name(qname).as_wire())?;
        let mut range = path.octets.clone();
        range.truncate(path.cut.unwrap_or(range.len()));
        let own = range.clone();
        range.push(b'/');
        let mut all: Vec<&StoredKey> = Vec::new();
        keys.tree().visit(&mut |key, stored| all.extend(key.starts_with(&range).then_some(&**stored)));
        if all.is_empty() {
            all.push(keys.tree().get(&*own)?);
        }
        all.retain(|stored| path.cut.is_none() || path.matches(&stored.key));
        let is_included = |entry: &ParsedService| {
            entry.host != Host::Empty || record_type == RecordType::TXT && !entry.text.is_empty()
        };
        let is_unreadable = all.iter().any(|stored| stored.entry.is_none());
        let list = all.into_iter().filter_map(|stored| Some((stored, stored.entry.as_ref()?)));
        let mut list: Vec<(&StoredKey, &ParsedService)> = list.filter(|(_, entry)| is_included(entry)).collect();
        let unreadable = is_unreadable && list.is_empty();
        group(&mut list);
        list.retain(|(stored, _)| stored.kinds().intersects(kinds(record_type).1));
        Some((list.iter().map(|(stored, _)| text(&stored.key)).collect(), unreadable))
    }

    /// Removes groups other than that of the shortest key, if it has one.
    fn group(services: &mut Vec<(&StoredKey, &ParsedService)>) {
        let Some((_, first)) = services.first() else { return };
        let (mut group, mut depth) = (&first.group, first.depth);
        // A shorter key without a group ends the scan.
        let mut walked = 0;
        for (_, entry) in services.iter() {
            walked += 1;
            if entry.depth < depth {
                if entry.group.is_empty() {
                    break;
                }
                (group, depth) = (&entry.group, entry.depth);
            }
        }
        let is_other_group = |entry: &ParsedService| !entry.group.is_empty() && entry.group != *group;
        let disagree = services[..walked].iter().any(|(_, entry)| entry.depth == depth && is_other_group(entry));
        if group.is_empty() || disagree {
            return;
        }
        let group = group.clone();
        services.retain(|(_, entry)| entry.group.is_empty() || entry.group == group);
    }

    #[test]
    fn skipping_subtrees_matches_a_full_scan() {
        const VALUES: [&str; 10] = [
            r#""host":"192.0.2.1""#,
            r#""host":"192.0.2.2","mail":true"#,
            r#""host":"2001:db8::1""#,
            r#""host":"www.example.net""#,
            r#""host":"mx.example.net","mail":true"#,
            r#""host":"www.example.net","text":"t""#,
            r#""text":"t""#,
            r#""host":"a..b""#,
            r#""host":"a..b","text":"t","mail":true"#,
            r#""port":1"#,
        ];
        let mut numbers = numbers();
        let mut number = |below: usize| numbers.next().unwrap_or_default() % below;
        for round in 0..scale::cases(60) {
            let mut keys = Keys::new(Prefix::default());
            // Some rounds have few kinds and groups, so that there is much to skip.
            let (values, groups) = (1 + number(VALUES.len()), number(4));
            for revision in 1..=1_500 {
                let labels = if round % 2 == 0 { 40 } else { 5 };
                let mut key = "/skydns/org/example".to_owned();
                for _ in 0..=number(4) {
                    key.push('/');
                    key.push_str(&number(labels).to_string());
                }
                let value = match number(40) {
                    0 => "no service".to_owned(),
                    1 => format!("{{{}}}", VALUES[number(VALUES.len())]),
                    2..10 if groups > 0 => format!(r#"{{{},"group":"g{}"}}"#, VALUES[number(values)], number(groups)),
                    _ => format!("{{{}}}", VALUES[number(values)]),
                };
                if number(5) == 0 {
                    keys.delete(key.as_bytes(), revision);
                } else {
                    // Some values are invalid on purpose.
                    let _ = keys.put(key.as_bytes(), value.as_bytes(), revision, 0);
                }
            }
            let (one, two) = (number(40), number(5));
            for qname in [
                "example.org".to_owned(),
                format!("{one}.example.org"),
                format!("{two}.example.org"),
                format!("{one}.{two}.example.org"),
                format!("{two}.*.example.org"),
                "*.example.org".to_owned(),
                "*.any.example.org".to_owned(),
            ] {
                use RecordType as T;
                for record_type in [T::A, T::AAAA, T::TXT, T::MX, T::SRV, T::NS] {
                    let expected = found_by_full_scan(&keys, &qname, record_type);
                    assert_eq!(found(&keys, &qname, record_type), expected, "{round} {qname} {record_type}");
                }
            }
        }
    }

    /// Stores services, each given as key depth and group, and returns the indexes of those that a lookup finds.
    fn kept(services: &[(usize, &str)]) -> Vec<usize> {
        let mut keys = Keys::new(Prefix::new("p"));
        let mut list = Vec::new();
        for (index, (depth, group)) in services.iter().enumerate() {
            let key = format!("/p/x/{index}") + &"/x".repeat(depth - 1);
            keys.put(key.as_bytes(), format!(r#"{{"host":"192.0.2.1","group":"{group}"}}"#).as_bytes(), 1, 0);
            list.push(key);
        }
        let (found, _) = found(&keys, "x", RecordType::A).unwrap_or_default();
        found.iter().filter_map(|key| list.iter().position(|other| other == key)).collect()
    }

    #[test]
    fn the_shortest_key_selects_the_group() {
        for (services, wanted) in [
            (&[(4, "g1"), (3, "g2")][..], &[1][..]),
            (&[(2, "g1"), (2, "g2")], &[0, 1]),
            (&[(4, "g1"), (5, "g2")], &[0]),
            (&[(4, "g1"), (5, "g2"), (5, "")], &[0, 2]),
            (&[(4, "g1"), (4, ""), (5, "g2")], &[0, 1]),
            (&[(4, "g5"), (4, ""), (5, "g5")], &[0, 1, 2]),
            (&[(4, "g6")], &[0]),
            (&[(4, "")], &[0]),
            (&[], &[]),
        ] {
            assert_eq!(kept(services), wanted, "{services:?}");
        }
    }

    #[test]
    fn ttl_is_the_minimum_of_service_ttl_and_lease() {
        const NOW: u64 = 1_000_000;
        let limits = LeaseLimits::default();
        for (remaining, ttl, wanted) in [
            (None, 0, 300),
            (None, 300, 300),
            (None, 120, 120),
            (Some(120), 600, 120),
            (Some(5), 0, 30),
            (Some(999_999), 0, 86_400),
            (Some(120), 10, 10),
            (Some(0), 0, 300),
            (Some(0), 120, 120),
        ] {
            let mut keys = Keys::new(Prefix::default());
            keys.put(b"/skydns/a", format!(r#"{{"host":"192.0.2.1","ttl":{ttl}}}"#).as_bytes(), 1, 7);
            keys.set_lease(7, remaining.map(|remaining| NOW + remaining));
            let stored = keys.tree().get(&b"/skydns/a"[..]).expect("the key");
            let entry = stored.entry.as_ref().expect("a service");
            assert_eq!(Service { stored, entry }.ttl(&keys, limits, NOW), wanted, "{remaining:?} {ttl}");
        }
    }
}
