//! Updates a name while some member clusters have not been read.
//!
//! Only its [known targets](super::WantedSource::known_targets) are replaced. Its other published addresses may belong
//! to the unread members, so they stay.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use mcdns_dns::{OwnerName, RecordType, Rrset};
use mcdns_model::steering::Target;
use mcdns_plan::{Content, CurrentZone, Desired, Group, Ownership, RecordSet, WantedName, type_family};

use super::PublishedZone;
use crate::RoutedName;

const REASON: &str = "the addresses of unread members stay";

impl PublishedZone {
    /// Adds the published addresses of unread members to those `names` that have known targets.
    ///
    /// Sets with a routing policy cannot be rebuilt without reading all members, so they only lose targets. Their
    /// records are returned instead.
    pub(super) fn keep_unread_addresses(
        &self,
        names: &mut Vec<RoutedName>,
        known: &BTreeMap<OwnerName, BTreeSet<Target>>,
        current: &CurrentZone,
    ) -> BTreeMap<OwnerName, Desired> {
        let partly_known = names.extract_if(.., |name| known.contains_key(&name.wanted.owner));
        let mut partly_known: BTreeMap<_, _> = partly_known.map(|name| (name.wanted.owner.clone(), name)).collect();
        let mut routed = BTreeMap::new();
        for (owner, known) in known {
            let Some(published) = current.names.get(owner).filter(|one| one.ownership == Ownership::Ours) else {
                continue;
            };
            let unread = self.without_targets(&published.group, known).filtered(|set| self.leads_to_target(set));
            // A name with nothing left, such as an omitted level, is handled like any other deletion.
            if unread.is_empty() && !partly_known.contains_key(owner) {
                continue;
            }
            let name = partly_known.entry(owner.clone()).or_insert_with(|| self.placeholder(owner));
            if name.wanted.unsettled.is_none() {
                continue;
            }
            if unread.is_empty() {
                // Without replacements the name stays unsettled, because failing addresses are better than NXDOMAIN.
                let has_addresses = name.wanted.rrsets.iter().any(|one| type_family(one.record_type) == RecordType::A);
                name.wanted.unsettled.take_if(|_| has_addresses);
            } else if let Some(unread) = unread.sets().iter().map(plain_addresses).collect::<Option<Vec<_>>>() {
                merge_addresses(&mut name.wanted, unread);
            } else {
                let group = self.without_targets(&published.group, &(known - &healthy_targets(name)));
                if group != published.group {
                    routed.insert(owner.clone(), Desired::Group { group, reason: REASON.to_owned() });
                }
            }
        }
        names.extend(partly_known.into_values());
        routed
    }

    /// Returns an empty, unsettled name, for one that no known workload asks for any longer.
    fn placeholder(&self, owner: &OwnerName) -> RoutedName {
        RoutedName::from(WantedName {
            owner: owner.clone(),
            apex: self.apex.clone(),
            rrsets: Vec::new(),
            targets: Vec::new(),
            ttl: 0,
            record: None,
            reason: "removed from the members that are read".to_owned(),
            unsettled: Some("the name may come from a member that could not be read yet".to_owned()),
            infrastructure: None,
        })
    }

    /// Whether a set sends clients to a load balancer. False for other record types, and for a CNAME within the zone,
    /// such as the fallback of an empty level.
    pub(super) fn leads_to_target(&self, set: &RecordSet) -> bool {
        let is_in_zone = |data: &[u8]| OwnerName::from_wire(data).is_ok_and(|name| name.is_at_or_below(&self.apex));
        match (set.record_type, &set.content) {
            (RecordType::CNAME, Content::Data(data)) => !data.iter().all(|data| is_in_zone(data)),
            (record_type, _) => type_family(record_type) == RecordType::A,
        }
    }

    pub(super) fn without_targets(&self, group: &Group, targets: &BTreeSet<Target>) -> Group {
        let targets: BTreeSet<Vec<u8>> = targets.iter().filter_map(target_rdata).collect();
        self.filter_targets(group, |target| !targets.contains(target))
    }

    /// The group with only those addresses and host names, in wire format, for which `keep` is true.
    pub(super) fn filter_targets(&self, group: &Group, keep: impl Fn(&[u8]) -> bool) -> Group {
        let mut sets = group.sets().to_vec();
        sets.retain_mut(|set| match &mut set.content {
            _ if type_family(set.record_type) != RecordType::A => true,
            Content::Alias(host) => keep(host.as_wire()),
            Content::Data(data) => {
                data.retain(|one| keep(one));
                !data.is_empty()
            }
        });
        self.publisher.without_dangling_sets(Group::new(group.owner().clone(), sets))
    }
}

/// A target as the RDATA of an A, AAAA or CNAME record.
pub(super) fn target_rdata(target: &Target) -> Option<Vec<u8>> {
    match target {
        Target::Address(IpAddr::V4(address)) => Some(address.octets().to_vec()),
        Target::Address(IpAddr::V6(address)) => Some(address.octets().to_vec()),
        Target::HostName(host) => Some(OwnerName::parse(host).ok()?.as_wire().to_vec()),
    }
}

/// Returns the RRset of a set that has addresses and no routing.
pub(super) fn plain_addresses(set: &RecordSet) -> Option<Rrset> {
    let (Content::Data(data), ttl) = (&set.content, set.ttl?) else { return None };
    let is_plain = set.identifier.is_none() && set.record_type != RecordType::CNAME;
    is_plain.then(|| Rrset::new(set.record_type, ttl, data.iter().cloned().collect::<Vec<_>>()))
}

/// Adds addresses to a name, in place of any CNAME, and marks the name as settled.
pub(super) fn merge_addresses(wanted: &mut WantedName, addresses: Vec<Rrset>) {
    wanted.rrsets.retain(|rrset| rrset.record_type != RecordType::CNAME);
    for other in addresses {
        match wanted.rrsets.iter_mut().find(|rrset| rrset.record_type == other.record_type) {
            Some(own) => *own = Rrset::new(own.record_type, own.ttl, [own.data(), other.data()].concat()),
            None => wanted.rrsets.push(other),
        }
    }
    wanted.rrsets.sort_by_key(|rrset| rrset.record_type);
    (wanted.reason, wanted.unsettled) = (format!("{}; {REASON}", wanted.reason), None);
}

/// The targets that sets with a routing policy may keep: the active ones and the healthy standbys.
pub(super) fn healthy_targets(name: &RoutedName) -> BTreeSet<Target> {
    let standbys = name.policy.iter().flat_map(|policy| &policy.healthy).flat_map(|pool| &pool.targets);
    let all = name.wanted.targets.iter().chain(standbys);
    all.flat_map(|one| one.addresses.iter().copied().map(Target::Address).chain([one.target.clone()])).collect()
}
