//! Reduces the addresses of a workload's name for a provider that cannot store them all.
//!
//! Each cluster keeps addresses of each family in every pool and set, so that routing and failover still work. Records
//! that a person has written are never reduced.

use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

use mcdns_dns::{Rrset, rdata_address};
use mcdns_model::{
    collections::{CollectBTree as _, SortedMap},
    steering::{ClusterTarget, spread},
};

use crate::RoutedName;

/// Returns the name with only `limit` addresses; `None` if it has no more than that, or is not a workload's.
pub(crate) fn with_fewer_addresses(name: &RoutedName, limit: usize) -> Option<RoutedName> {
    if name.wanted.targets.is_empty() {
        return None;
    }
    let mut name = name.clone();
    let groups = address_groups(&mut name);
    if groups.iter().flatten().collect_btree::<BTreeSet<_>>().len() <= limit {
        return None;
    }
    let kept = spread(groups, limit);
    for targets in target_lists(&mut name) {
        targets.retain_mut(|target| {
            target.addresses.retain(|address| kept.contains(address));
            !target.addresses.is_empty()
        });
    }
    for rrset in &mut name.wanted.rrsets {
        let data = rrset.data().iter();
        let data =
            data.filter(|data| rdata_address(rrset.record_type, data).is_none_or(|address| kept.contains(&address)));
        *rrset = Rrset::new(rrset.record_type, rrset.ttl, data.cloned().collect());
    }
    name.wanted.rrsets.retain(|rrset| !rrset.data().is_empty());
    Some(name)
}

/// The addresses of each cluster and family in each list of targets.
fn address_groups(name: &mut RoutedName) -> Vec<Vec<IpAddr>> {
    let mut groups = Vec::new();
    for targets in target_lists(name) {
        let mut by_cluster = SortedMap::<_, Vec<IpAddr>>::new();
        for target in targets.iter() {
            for address in &target.addresses {
                by_cluster.entry((&target.cluster, address.is_ipv4())).or_default().push(*address);
            }
        }
        groups.extend(by_cluster.into_values());
    }
    // The RRsets also have the published addresses of unread members, which are not among the targets.
    let known: BTreeSet<IpAddr> = groups.iter().flatten().copied().collect_btree();
    for rrset in &name.wanted.rrsets {
        let addresses = rrset.data().iter().filter_map(|data| rdata_address(rrset.record_type, data));
        groups.push(addresses.filter(|address| !known.contains(address)).collect());
    }
    groups
}

/// The targets of the plain records, of each pool and of each annotated set.
fn target_lists(name: &mut RoutedName) -> Vec<&mut Vec<ClusterTarget>> {
    let mut lists = vec![&mut name.wanted.targets];
    if let Some(policy) = name.policy.as_mut().map(Arc::make_mut) {
        let of_rules =
            policy.rules.iter_mut().flat_map(|rule| [&mut rule.active, &mut rule.healthy, &mut rule.candidates]);
        let pools = [&mut policy.active, &mut policy.healthy, &mut policy.candidates].into_iter().chain(of_rules);
        lists.extend(pools.flatten().map(|pool| &mut pool.targets));
    }
    if let Some(annotations) = name.annotations.as_mut().map(Arc::make_mut) {
        lists.extend(annotations.sets.iter_mut().chain(&mut annotations.fallback).map(|set| &mut set.targets));
    }
    lists
}
