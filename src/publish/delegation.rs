//! The NS records and glue that mcdns writes into a parent zone at a provider, for each zone in the publisher's
//! `delegate` setting.
//!
//! The task of the parent zone plans each delegation, together with that zone's other changes. A *cut* is the name at
//! which a child zone is delegated.

mod plan;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl, rdata_address};
use mcdns_engine::ServedView;
use mcdns_model::view::is_private;
use mcdns_plan::{CurrentName, CurrentZone};
use tokio::sync::watch;

pub(crate) use self::plan::Planner;
use crate::{Destination, Publisher, ownership::TxtRegistry};

/// The desired NS records and glue in the parent of a served zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delegation {
    /// The TTL of the NS records.
    pub ttl: Ttl,
    /// The name servers, with the A and AAAA records of those inside the zone.
    pub servers: BTreeMap<OwnerName, Vec<Rrset>>,
    /// Why this data may be incomplete or outdated. If set, the parent's records are not changed.
    pub incomplete_reason: Option<String>,
}

/// The zone cuts that a publisher manages in one parent zone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Cuts {
    pub(crate) zones: Vec<OwnerName>,
    /// True if the parent is not in the publisher's `zones` setting, so that mcdns writes only the delegations there.
    pub(crate) delegations_only: bool,
    /// The child zones that are known to have no names published in the parent. Any other child zone may still be
    /// answered from the parent, so the parent's task must also publish that zone's changes.
    pub(crate) unpublished: watch::Sender<BTreeSet<OwnerName>>,
}

impl Delegation {
    /// The delegation of a zone; `None` if mcdns does not serve the zone. `unread` names a source that has not been
    /// read yet, and may have more addresses for the name servers.
    pub fn of(view: &ServedView<'_>, zone: &OwnerName, unread: Option<&str>) -> Option<Self> {
        let apex = view.wanted_name(zone, zone)?;
        let rrset = apex.rrset(RecordType::NS)?;
        let (mut servers, mut incomplete_reason) = (BTreeMap::new(), None);
        for server in rrset.data().iter().filter_map(|data| OwnerName::from_wire(data).ok()) {
            let mut glue = Vec::new();
            if server.is_at_or_below(zone)
                && let Some(wanted) = view.wanted_name(zone, &server)
            {
                let unread = unread.filter(|_| wanted.record.is_some());
                incomplete_reason = incomplete_reason
                    .or(wanted.unsettled)
                    .or(unread.map(|part| format!("{part} could not be read yet")));
                glue.extend(wanted.rrsets.iter().filter_map(|rrset| usable_glue(view, rrset)));
            }
            servers.insert(server, glue);
        }
        Some(Self { ttl: rrset.ttl, servers, incomplete_reason })
    }

    /// The line that `mcdns explain` prints if `name` is the apex of the delegated zone or one of its name servers.
    pub fn hint(view: &ServedView<'_>, publisher: &str, zone: &OwnerName, name: &OwnerName) -> Option<String> {
        let Self { servers, .. } = Self::of(view, zone, None)?;
        let list = servers.keys().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        (name == zone || servers.contains_key(name))
            .then(|| format!("publisher {publisher} delegates {zone} to {list}"))
    }
}

impl Cuts {
    pub(crate) fn of(destination: &Destination, apex: &OwnerName) -> Self {
        let zones = delegated_by(&*destination.publisher).iter();
        let zones = zones.filter(|zone| parent(zone, &destination.zones) == *apex).cloned().collect();
        Self { zones, delegations_only: !destination.zones.contains(apex), ..Self::default() }
    }

    /// The zones whose names the parent may still answer for.
    pub(crate) fn maybe_published(&self) -> impl Iterator<Item = &OwnerName> {
        self.zones.iter().filter(|zone| !self.unpublished.borrow().contains(*zone))
    }

    /// The cut at or above a name.
    pub(crate) fn above(&self, name: &OwnerName) -> Option<&OwnerName> {
        self.zones.iter().find(|zone| name.is_at_or_below(zone))
    }
}

/// Whether a name has NS records.
pub(crate) fn is_cut(current: &CurrentZone, name: &OwnerName) -> bool {
    current
        .names
        .get(name)
        .into_iter()
        .flat_map(CurrentName::all_sets)
        .any(|(set, _)| set.record_type == RecordType::NS)
}

/// Filters a name server's RRset for use as glue. Loopback and private addresses are dropped unless the settings or the
/// view allow them, because the parent's clients could not reach them.
fn usable_glue(served: &ServedView<'_>, rrset: &Rrset) -> Option<Rrset> {
    let is_usable = |address: IpAddr| {
        (!address.to_canonical().is_loopback() || served.traffic().options().limits.allow_loopback)
            && (!is_private(address.to_canonical()) || served.view().is_none_or(|view| view.has_address(address)))
    };
    let address = |data: &[u8]| rdata_address(rrset.record_type, data);
    let data: Vec<_> = rrset.data().iter().filter(|data| address(data).is_some_and(is_usable)).cloned().collect();
    (!data.is_empty()).then(|| Rrset::new(rrset.record_type, rrset.ttl, data))
}

/// The zones that a publisher delegates.
pub fn delegated_by(publisher: &dyn Publisher) -> &[OwnerName] {
    publisher.registry().map_or(&[], TxtRegistry::delegated)
}

/// The apex under which a delegation is written: the closest published zone above it, or else the next name above.
pub fn parent(zone: &OwnerName, published: &[OwnerName]) -> OwnerName {
    let closest = published.iter().filter(|apex| zone.is_below(apex)).max_by_key(|apex| apex.label_count());
    closest.cloned().or_else(|| zone.parent()).unwrap_or_else(OwnerName::root)
}

/// The zones that a publisher publishes, then the other parents of its delegations.
pub fn written_zones(destination: &Destination) -> Vec<OwnerName> {
    let mut apexes = destination.zones.clone();
    for zone in delegated_by(&*destination.publisher) {
        let parent = parent(zone, &destination.zones);
        if !apexes.contains(&parent) {
            apexes.push(parent);
        }
    }
    apexes
}
