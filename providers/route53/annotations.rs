//! Translates the record sets that objects ask for with `set-identifier` and a routing annotation, such as
//! `aws-weight`. They take the path of a DNSEndpoint's entries (see `routing`), in the shape that external-dns gives
//! them.
//!
//! | targets of a set | becomes |
//! |---|---|
//! | one AWS host name, or one host name with `alias` | ALIAS, A and AAAA |
//! | one other host name, or one host name with `preferCname` | CNAME |
//! | addresses, or several host names | A and AAAA as resolved |
//!
//! A CNAME cannot coexist with other records, so either all sets of a name are CNAMEs or none is. Beside a CDN, an AWS
//! host name therefore becomes a CNAME too. Route 53 allows neither a CNAME nor an alias with multivalue routing.

use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl};
use mcdns_engine::{AnnotatedSet, NameAnnotations};
use mcdns_model::{
    Routing,
    check::shorten,
    collections::SortedSet,
    discovery::{RoutingKind, SetClients, weight_of_set},
    steering::ClusterTarget,
    traffic::Outage,
};
use mcdns_plan::{RecordSet, RoutedSet, Unpublishable, type_family};
use mcdns_publish::{RoutedName, Translation, address_rrsets};

use crate::{
    policy::{has_only_pools, is_monitored},
    properties::Origin,
    translate::{Translator, host_name},
};

impl Translator<'_> {
    /// Translates a name that has provider annotations.
    pub(crate) fn annotated(
        &self,
        name: &RoutedName,
        annotations: &NameAnnotations,
        has_foreign_records: bool,
    ) -> Result<Translation, Unpublishable> {
        if !name.wanted.rrsets.iter().any(|rrset| type_family(rrset.record_type) == RecordType::A) {
            return self.translate(name);
        }
        // The policy of such a name does not steer it, and Route 53 does not run its check.
        let name = &RoutedName { policy: None, ..name.clone() };
        let is_named_target = name.wanted.rrset(RecordType::CNAME).is_some();
        if annotations.sets.is_empty() {
            return self.adjusted(name, &annotations.adjustments);
        }
        if is_named_target || has_only_pools(name) {
            let annotations = self.without_unsafe_standbys(name, annotations, has_foreign_records);
            return self.with_sets(name, &annotations, has_foreign_records);
        }
        let mut translation = self.translate(name)?;
        let why = "the routing annotations have no effect, because the name also has addresses of another source";
        translation.ignored.push(why.to_owned());
        Ok(translation)
    }

    /// Removes each last standby that is down and that Route 53 would not check, or that cannot be published beside the
    /// sets before it, such as a second `SECONDARY`.
    fn without_unsafe_standbys(
        &self,
        name: &RoutedName,
        annotations: &NameAnnotations,
        has_foreign_records: bool,
    ) -> NameAnnotations {
        let mut kept = annotations.clone();
        let standbys: Vec<_> = kept.sets.extract_if(.., |set| set.outage.is_some()).collect();
        for standby in standbys {
            let identifier = Some(standby.routing.set_identifier.clone());
            let needs_check = standby.outage == Some(Outage::Down);
            kept.sets.push(standby);
            let is_safe = self.with_sets(name, &kept, has_foreign_records).is_ok_and(|translation| {
                let mut own = translation.group.sets().iter().filter(|set| set.identifier == identifier);
                own.any(|set| !needs_check || is_monitored(set))
            });
            if !is_safe {
                kept.sets.pop();
            }
        }
        kept
    }

    fn with_sets(
        &self,
        name: &RoutedName,
        annotations: &NameAnnotations,
        has_foreign_records: bool,
    ) -> Result<Translation, Unpublishable> {
        let sets = &annotations.sets;
        check_identifiers(sets)?;
        let is_alone = !has_foreign_records
            && !name.wanted.is_apex()
            && name.routed.is_empty()
            && name.wanted.rrsets.iter().all(|rrset| type_family(rrset.record_type) == RecordType::A);
        let can_be_cname = |set: &AnnotatedSet| !set.routing.is_alias() && only_host(set).is_some();
        let uses_cnames = is_alone && sets.iter().all(can_be_cname) && sets.iter().any(|set| self.prefers_cname(set));
        let routed: Vec<_> = sets.iter().flat_map(|set| self.entries(set, uses_cnames, name.wanted.ttl)).collect();
        // These sets need addresses, and their named target has none.
        if routed.is_empty() {
            return self.translate(name);
        }
        let entries = RoutedName { routed, ..name.wanted.clone().into() };
        // Like external-dns, drop the properties that do not apply, such as `aws-evaluate-target-health` on a CNAME.
        let mut translated = self.routed(&entries, Origin::Annotations, &mut Vec::new())?;
        withhold_dead_ipv6(&mut translated, sets);
        if annotations.withholds_ipv6 || sets.iter().any(|set| set.outage.is_some()) {
            withhold_standby_ipv6(&mut translated, sets);
        }
        self.translate_with(name, Some(translated))
    }

    /// Whether external-dns would publish a set without `alias` as a CNAME.
    fn prefers_cname(&self, set: &AnnotatedSet) -> bool {
        let is_cname = |host: OwnerName| self.settings.prefer_cname || self.alias_zone(&host).is_none();
        only_host(set).is_some_and(is_cname)
    }

    /// Converts a set to the entries that a DNSEndpoint would have for it.
    fn entries(&self, set: &AnnotatedSet, uses_cnames: bool, ttl: Ttl) -> Vec<RoutedSet> {
        let mut routing = set.routing.clone();
        let is_usable = |host: &OwnerName| uses_cnames || set.routing.is_alias() || self.alias_zone(host).is_some();
        let rrsets = match only_host(set).filter(is_usable) {
            Some(host) => {
                routing.properties.entry(Routing::ALIAS.to_owned()).or_insert_with(|| (!uses_cnames).to_string());
                vec![Rrset::new(RecordType::CNAME, ttl, vec![host.as_wire().into()])]
            }
            None => address_rrsets(&set.targets, ttl),
        };
        let entry = |rrset: Rrset| RoutedSet { record_type: rrset.record_type, rrset, routing: routing.clone() };
        rrsets.into_iter().map(entry).collect()
    }
}

/// Removes the AAAA records of a set that is down, if Route 53 would give them to the clients of a healthy set without
/// IPv6.
fn withhold_dead_ipv6(translated: &mut Vec<RecordSet>, sets: &[AnnotatedSet]) {
    let is_ipv6_of = |one: &RecordSet, set: &AnnotatedSet| {
        one.record_type == RecordType::AAAA && one.identifier.as_ref() == Some(&set.routing.set_identifier)
    };
    for dead in sets.iter().filter(|set| !set.is_healthy) {
        let clients = SetClients::of(&dead.routing.properties);
        let mut covered =
            sets.iter().filter(|set| set.is_healthy && clients.includes(SetClients::of(&set.routing.properties)));
        if covered.any(|set| !translated.iter().any(|one| is_ipv6_of(one, set))) {
            translated.retain(|one| !is_ipv6_of(one, dead));
        }
    }
}

/// Removes the AAAA records if only standbys have any. An alias of a preferred set has the type AAAA too, and so keeps
/// the clients from the standbys until Route 53 fails over.
fn withhold_standby_ipv6(translated: &mut Vec<RecordSet>, sets: &[AnnotatedSet]) {
    let standbys = sets.iter().filter(|set| weight_of_set(&set.routing) == Ok(Some(0)));
    let standbys: SortedSet<_> = standbys.map(|set| &set.routing.set_identifier).collect();
    let mut ipv6 = translated.iter().filter(|set| set.record_type == RecordType::AAAA);
    if ipv6.all(|set| set.identifier.as_ref().is_some_and(|identifier| standbys.contains(&identifier))) {
        translated.retain(|set| set.record_type != RecordType::AAAA);
    }
}

/// Returns the host name that a set can point to as an alias or a CNAME.
fn only_host(set: &AnnotatedSet) -> Option<OwnerName> {
    let first = &set.targets.first()?.target;
    let is_multivalue = RoutingKind::of(&set.routing.properties) == Some(RoutingKind::Multivalue);
    let is_other = |one: &ClusterTarget| one.target != *first;
    if is_multivalue || set.targets.iter().any(is_other) { None } else { host_name(first) }
}

/// Refuses an identifier that several sets have. Objects with equal annotations are one set, so theirs differ.
fn check_identifiers(sets: &[AnnotatedSet]) -> Result<(), Unpublishable> {
    let mut seen = SortedSet::new();
    let mut identifiers = sets.iter().map(|set| &set.routing.set_identifier);
    match identifiers.find(|identifier| !seen.insert(*identifier)) {
        Some(identifier) => Err(Unpublishable::new(format!(
            "objects with the set-identifier `{}` have different annotations; give each its own identifier",
            shorten(identifier)
        ))),
        None => Ok(()),
    }
}
