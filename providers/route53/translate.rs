//! Translates the desired records of a DNS name into Route 53 record sets. Targets that are AWS load balancers become
//! aliases instead of resolved addresses, so that Route 53 follows their address changes itself.
//!
//! | targets in use at a name | becomes |
//! |---|---|
//! | one AWS host name | ALIAS, A and AAAA |
//! | several AWS host names | an ALIAS set per cluster and host name, weighted to give clusters equal shares |
//! | addresses, or any host name outside AWS | A and AAAA as resolved |
//! | one host name, with `preferCname` | CNAME, but not at the apex |
//!
//! A single alias has both address families: an AAAA alias to a load balancer without IPv6 gives no records, and needs
//! no change if the load balancer gets IPv6 later. Among weighted sets, such an alias would answer its share of queries
//! with nothing, so it is left out if another load balancer has that family. A CNAME to a host name that AWS knows
//! becomes an ALIAS as well; at the apex it must.

use std::{collections::BTreeSet, net::IpAddr};

use mcdns_aws::Partition;
use mcdns_dns::{OwnerName, RecordType, Rrset, rdata_target};
use mcdns_model::{
    collections::{CollectBTree as _, SortedMap, SortedSet},
    steering::Target,
};
use mcdns_plan::{Content, Group, RecordSet, Unpublishable, WantedName, type_family};
use mcdns_publish::{RoutedName, Translation, ownership::TxtRegistry};

use crate::{
    alias::{is_cloudfront, zone_of},
    batch::{Limits, Size},
    checks::Checks,
    nested,
    properties::{Origin, UnlistedLocations},
    settings::Settings,
    wire::{EVALUATE, HEALTH_CHECK, TARGET_ZONE, WEIGHT, encode},
    zones::HostedZone,
};

/// The maximum number of sets of one name and type (AWS, "Quotas").
pub(crate) const MAX_SETS: usize = 100;
/// The maximum number of records of one set (AWS, "Quotas").
pub(crate) const MAX_RECORDS: usize = 400;
/// The maximum number of characters of one TXT value (AWS, "Supported DNS record types").
const MAX_VALUE: usize = 4000;
/// Longest identifier of a set (API reference, `ResourceRecordSet`).
pub(crate) const MAX_IDENTIFIER: usize = 128;
/// The total weight of a cluster, which its load balancers share. 120 is below Route 53's maximum of 255, and divides
/// evenly by most small numbers.
pub(crate) const CLUSTER_WEIGHT: usize = 120;

/// The settings and zone state that a translation depends on.
#[derive(Clone, Copy)]
pub(crate) struct Translator<'a> {
    pub settings: &'a Settings,
    pub registry: &'a TxtRegistry,
    pub limits: Limits,
    pub partition: Partition,
    /// `None` until the zone has been read.
    pub zone: Option<&'a HostedZone>,
    /// `None` until the zone has been read.
    pub checks: Option<&'a Checks>,
    /// `None` until the zone has been read.
    pub unlisted_locations: Option<&'a UnlistedLocations>,
    /// [`RoutedName::idle_targets`] of the name that is translated.
    pub idle_targets: &'a BTreeSet<Target>,
}

impl Translator<'_> {
    /// Translates a name.
    ///
    /// # Errors
    ///
    /// Route 53 cannot hold it, or could not replace it in one request.
    pub(crate) fn translate(&self, name: &RoutedName) -> Result<Translation, Unpublishable> {
        self.translate_with(name, self.native(name).sets)
    }

    /// Like [`Translator::translate`], given the address sets that express the name's policy or annotations, if any.
    pub(crate) fn translate_with(
        &self,
        name: &RoutedName,
        address_sets: Option<Vec<RecordSet>>,
    ) -> Result<Translation, Unpublishable> {
        let (wanted, mut ignored) = (name.unrouted(), Vec::new());
        if nested::base_name(&wanted.owner).is_some() {
            return refused("names that start with _mcdns- and a number are reserved for nested routing".to_owned());
        }
        let mut sets = self.routed(name, Origin::Entries, &mut ignored)?;
        let instead = address_sets.or_else(|| self.addresses(&wanted, sets.is_empty()));
        let kept =
            wanted.rrsets.iter().filter(|one| instead.is_none() || type_family(one.record_type) != RecordType::A);
        sets.extend(kept.map(RecordSet::of_rrset));
        let group = Group::new(wanted.owner.clone(), sets.into_iter().chain(instead.into_iter().flatten()));
        if wanted.is_apex() && group.sets_of(RecordType::CNAME).next().is_some() {
            return refused("Route 53 does not allow a CNAME at the apex of a zone".to_owned());
        }
        self.check_size(&wanted.apex, &group)?;
        Ok(Translation { group, ignored })
    }

    /// Refuses a name's record sets if one request could not replace them all.
    pub(crate) fn check_size(&self, apex: &OwnerName, group: &Group) -> Result<(), Unpublishable> {
        let groups = nested::unfold(group).map_err(Unpublishable::new)?;
        // Reject a name that is too long to have an ownership record.
        let marks = groups.iter().map(|group| self.registry.marks(apex, group)).collect::<Result<Vec<_>, _>>()?;
        let marks = marks.iter().flatten().map(|mark| (&mark.owner, &mark.set));
        let sets = groups.iter().flat_map(|group| group.sets().iter().map(|set| (group.owner(), set)));
        let mut size = Vec::new();
        for (owner, set) in sets.chain(marks) {
            let raw = encode(owner, set).map_err(Unpublishable::new)?;
            let records = raw.resource_records();
            if records.len() > MAX_RECORDS {
                return refused(format!(
                    "it has {} records of type {}, but at most {MAX_RECORDS} are possible",
                    records.len(),
                    set.record_type
                ));
            }
            if let Some(long) = records.iter().map(|record| record.value.len()).find(|&length| length > MAX_VALUE) {
                return refused(format!("a value has {long} characters, but at most {MAX_VALUE} are possible"));
            }
            size.push(Size::of(&raw));
        }
        let size: Size = size.into_iter().sum();
        // Half of a request for the old records, half for the new ones.
        if !size.fits(Limits { records: self.limits.records / 2, characters: self.limits.characters / 2 }) {
            let Size { records, characters } = size;
            return refused(format!("it has {records} records with {characters} characters, too many for one change"));
        }
        Ok(())
    }

    /// The aliases, or with `preferCname` the CNAME, to publish instead of a name's address records or CNAME; `None` to
    /// publish those unchanged. `is_unrouted` says that the name has no sets with routing properties, which would rule
    /// out a CNAME.
    pub(crate) fn addresses(&self, wanted: &WantedName, is_unrouted: bool) -> Option<Vec<RecordSet>> {
        if !self.settings.prefer_cname {
            return self.alias_sets(wanted, |host| self.alias_zone(host).map(str::to_owned));
        }
        let hosts = hosts(wanted)?;
        let (_, host) = hosts.first()?;
        let is_only_host = hosts.iter().all(|(_, other)| other == host);
        let alone = is_unrouted && wanted.rrsets.iter().all(|rrset| is_address(rrset.record_type));
        let cname = RecordSet::data(RecordType::CNAME, wanted.ttl, [host.as_wire().into()]);
        (is_only_host && alone && !wanted.is_apex()).then(|| vec![cname])
    }

    /// The aliases to all targets of a name; `None` unless `hosted_zone` knows the hosted zone of each.
    pub(crate) fn alias_sets(
        &self,
        wanted: &WantedName,
        hosted_zone: impl Fn(&OwnerName) -> Option<String>,
    ) -> Option<Vec<RecordSet>> {
        let hosts = hosts(wanted)?;
        let distinct: BTreeSet<&OwnerName> = hosts.iter().map(|(_, host)| host).collect_btree();
        let aliases: SortedMap<&OwnerName, RecordSet> = distinct
            .into_iter()
            .map(|host| Some((host, self.alias(&wanted.owner, host, &hosted_zone(host)?))))
            .collect::<Option<_>>()?;
        if let [alias] = aliases.values().collect::<Vec<_>>()[..] {
            return Some(
                [RecordType::A, RecordType::AAAA].map(|record_type| RecordSet { record_type, ..alias.clone() }).into(),
            );
        }
        let of_cluster = |cluster: &str| hosts.iter().filter(|(other, _)| other == cluster).count();
        let identify = |(cluster, host): &(String, OwnerName)| identifier(cluster, host, of_cluster(cluster) == 1);
        if hosts.len() > MAX_SETS || hosts.iter().map(identify).collect_btree::<BTreeSet<_>>().len() < hosts.len() {
            return None;
        }
        let mut sets = Vec::new();
        for record_type in [RecordType::A, RecordType::AAAA] {
            let with_family = hosts_with(wanted, record_type);
            let used: Vec<_> =
                hosts.iter().filter(|(_, host)| with_family.is_empty() || with_family.contains(host)).collect();
            for &target in &used {
                let (cluster, host) = target;
                let weight = CLUSTER_WEIGHT / used.iter().filter(|(other, _)| other == cluster).count();
                let mut set = RecordSet { record_type, identifier: Some(identify(target)), ..aliases[host].clone() };
                set.properties.insert(WEIGHT.to_owned(), weight.max(1).to_string());
                if let Some(check) = self.settings.health_checks.get(cluster) {
                    set.properties.insert(HEALTH_CHECK.to_owned(), check.clone());
                }
                sets.push(set);
            }
        }
        Some(sets)
    }

    /// False for `CloudFront` in a private hosted zone (API reference, `AliasTarget`).
    pub(crate) fn allows_alias(&self, host: &OwnerName) -> bool {
        !(self.zone.is_some_and(|zone| zone.private) && is_cloudfront(host))
    }

    /// The hosted zone of a host name that AWS knows, if an alias to it is possible.
    pub(crate) fn alias_zone(&self, host: &OwnerName) -> Option<&str> {
        zone_of(host, self.partition, &self.settings.alias_zones).filter(|_| self.allows_alias(host))
    }

    /// The ID of the hosted zone that is written to, if `host` is in it.
    pub(crate) fn own_zone_of(&self, host: &OwnerName) -> Option<&str> {
        self.zone.filter(|zone| host.is_at_or_below(&zone.name)).map(|zone| zone.id.as_str())
    }

    /// An alias of type A.
    pub(crate) fn alias(&self, owner: &OwnerName, host: &OwnerName, zone: &str) -> RecordSet {
        let may_idle = self.idle_targets.iter().any(|target| host_name(target).as_ref() == Some(host));
        let evaluate = self.settings.evaluates(owner).unwrap_or(!may_idle) && !is_cloudfront(host);
        let properties = [(TARGET_ZONE, zone.to_owned()), (EVALUATE, evaluate.to_string())];
        RecordSet {
            record_type: RecordType::A,
            identifier: None,
            ttl: None,
            content: Content::Alias(host.clone()),
            properties: properties.map(|(name, value)| (name.to_owned(), value)).into(),
        }
    }
}

/// The host names that resolve to an address of this type.
fn hosts_with(wanted: &WantedName, record_type: RecordType) -> BTreeSet<OwnerName> {
    let is_of_type = |address: &IpAddr| address.is_ipv4() == (record_type == RecordType::A);
    let targets = wanted.targets.iter().filter(|one| one.addresses.iter().any(is_of_type));
    targets.filter_map(|one| host_name(&one.target)).collect_btree()
}

pub(crate) fn host_name(target: &Target) -> Option<OwnerName> {
    match target {
        Target::HostName(host) => OwnerName::parse(host).ok(),
        Target::Address(_) => None,
    }
}

/// The host names behind all addresses of a name, each once and with its cluster; `None` if some address has no host
/// name.
pub(crate) fn hosts(wanted: &WantedName) -> Option<SortedSet<(String, OwnerName)>> {
    if let Some(cname) = wanted.rrset(RecordType::CNAME) {
        let target = rdata_target(RecordType::CNAME, cname.data().first()?)?;
        return Some([(String::new(), target)].into());
    }
    if !has_only_targets(wanted) {
        return None;
    }
    wanted.targets.iter().map(|one| Some((one.cluster.to_string(), host_name(&one.target)?))).collect()
}

/// True if the name has addresses, and all belong to its load balancer targets. Only then can sets built from the
/// targets replace the address records without losing an address.
pub(crate) fn has_only_targets(wanted: &WantedName) -> bool {
    let known: BTreeSet<IpAddr> = wanted.targets.iter().flat_map(|one| one.addresses.iter().copied()).collect_btree();
    let mut data = wanted.rrsets.iter().filter(|rrset| is_address(rrset.record_type)).flat_map(Rrset::data).peekable();
    data.peek().is_some() && data.all(|data| address(data).is_some_and(|address| known.contains(&address)))
}

/// The set identifier: the cluster's name, followed by the host name if the cluster has several.
fn identifier(cluster: &str, host: &OwnerName, alone: bool) -> String {
    let text = if alone { cluster.to_owned() } else { format!("{cluster}/{host}") };
    if text.len() <= MAX_IDENTIFIER {
        return text;
    }
    // The host names of load balancers differ in their first label, so the common end is cut off.
    let end = (0..=MAX_IDENTIFIER).rev().find(|&end| text.is_char_boundary(end)).unwrap_or_default();
    text[..end].to_owned()
}

fn address(data: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(data).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(data).map(IpAddr::from)).ok()
}

fn is_address(record_type: RecordType) -> bool {
    matches!(record_type, RecordType::A | RecordType::AAAA)
}

fn refused<T>(message: String) -> Result<T, Unpublishable> {
    Err(Unpublishable::new(message))
}

#[cfg(test)]
mod tests;
