//! The location of each client address.
//!
//! Lookups also return the length of a prefix whose addresses all have the same result. It becomes the *scope* of an
//! answer to a query with EDNS Client Subnet (RFC 7871), so a shorter prefix lets a resolver use the answer for more
//! clients.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use hashbrown::HashMap;
use ipnet::IpNet;
use mcdns_model::{
    ClusterName,
    collections::CollectBTree as _,
    traffic::{ClientRules, Location},
};

use super::{
    Area, ClientNetwork, ClientOptions, GeoTable, HashedLocation, Proximity, countries::MergedTables, geography::Point,
    ranges::Ranges, regions::built_in, stable_hash,
};

/// Locates clients: by the longest prefix among the known networks, otherwise by the geolocation database.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ClientMap {
    /// Indices into `places`.
    ranges: Ranges,
    places: Vec<Place>,
    /// The networks behind `ranges`, for explanations.
    networks: Vec<IpNet>,
    geoip: Option<Arc<GeoTable>>,
    merged_countries: MergedTables,
    /// The position of each region, by the hash of the region's name.
    regions: HashMap<u64, Point, foldhash::fast::RandomState>,
}

/// A cluster, as a place where clients can be.
#[derive(Debug, Clone, Default)]
pub struct Member {
    /// Where it is.
    pub location: Location,
    /// The addresses and pod networks of its Nodes, each with the Node's availability zone.
    pub networks: Vec<(IpNet, Option<Box<str>>)>,
}

/// A location that networks are in.
#[derive(Debug, Clone, PartialEq)]
struct Place {
    location: Location,
    is_configured: bool,
    hashed: HashedLocation,
    point: Option<Point>,
}

/// What is known about one client.
#[derive(Debug, Clone, Copy)]
pub struct Position<'a> {
    pub(super) map: &'a ClientMap,
    pub(super) location: Option<&'a HashedLocation>,
    pub(super) point: Option<Point>,
    /// The length of the prefix whose addresses all have this position.
    pub(crate) prefix: u8,
}

impl ClientMap {
    /// Builds the map. Networks that overlap between members are left out. A network in the settings overrides the same
    /// network of a member.
    pub fn new(options: &ClientOptions, members: &BTreeMap<ClusterName, Member>, geoip: Option<Arc<GeoTable>>) -> Self {
        let regions = built_in().chain(options.regions.iter().map(|(name, at)| (&**name, *at)));
        let regions = regions.map(|(name, at)| (stable_hash(name), Point::at(at))).collect();
        let mut map = Self { geoip, regions, ..Self::default() };
        let learned = unambiguous_networks(members).map(|network| (network, false));
        let configured = options.networks.iter().rev().map(|network| (network.clone(), true));
        let networks: BTreeMap<_, _> = learned.chain(configured).map(|one| (order(one.0.cidr), one)).collect_btree();
        let mut indices = BTreeMap::new();
        for (network, is_configured) in networks.values() {
            let key = (&network.cluster, &network.region, &network.availability_zone, is_configured);
            let next = u32::try_from(indices.len()).unwrap_or(u32::MAX);
            let index = *indices.entry(key).or_insert_with(|| {
                let location = location_of(network, members);
                let hashed = HashedLocation::of(&location);
                let point = hashed.region.and_then(|region| map.point_of(region));
                map.places.push(Place { location, is_configured: *is_configured, hashed, point });
                next
            });
            map.ranges.push(network.cidr, index);
            map.networks.push(network.cidr);
        }
        map.ranges.finish();
        map
    }

    /// Merges the countries that get the same answer under the rules of these policies, which widens the scopes.
    #[must_use]
    pub fn with_rules<'a>(mut self, policies: impl IntoIterator<Item = &'a ClientRules>) -> Self {
        if let Some(geoip) = &self.geoip {
            self.merged_countries = geoip.countries.merged_for(policies);
        }
        self
    }

    /// Returns the country or continent of a client, according to the geolocation database.
    pub fn area_of(&self, address: IpAddr) -> Option<Area> {
        Area::all().nth(self.geoip.as_ref()?.countries.ranges.find(address.to_canonical()).0?)
    }

    /// Looks up the client's area for the list of client rules with this digest. Areas that match the same rules
    /// may be merged, so the returned index can be that of another such area.
    ///
    /// Also returns the length of a prefix whose addresses all have that result.
    #[inline]
    pub(super) fn area_group(&self, digest: u64, address: IpAddr) -> (Option<usize>, u8) {
        let Some(geoip) = &self.geoip else { return (None, 0) };
        self.merged_countries.get(&digest).map_or(&geoip.countries.ranges, AsRef::as_ref).find(address)
    }

    /// Returns whether a known network or the database has an address, and the length of a prefix whose addresses all
    /// have that result.
    pub(crate) fn knows(&self, address: IpAddr) -> (bool, u8) {
        let position = self.locate(address);
        let (area, prefix) = self.geoip.as_ref().map_or((None, 0), |geoip| geoip.countries.ranges.find(address));
        (position.is_known() || area.is_some(), prefix.max(position.prefix))
    }

    /// Whether the region is built in or in `clients.regions`.
    pub fn has_coordinates(&self, region: &str) -> bool {
        self.regions.contains_key(&stable_hash(region))
    }

    /// Says where a client is and how that is known; `None` for an unknown client.
    pub fn describe(&self, address: IpAddr) -> Option<String> {
        let Some(index) = self.ranges.find(address).0 else {
            return Some(format!("{} (from clients.geoipDatabase)", self.locate(address).point?));
        };
        let Place { location, is_configured, .. } = &self.places[index];
        let network = self.networks.iter().rfind(|network| network.contains(&address))?;
        let labels = location.availability_zones.iter().map(|label| &**label).collect::<Vec<_>>().join(" or ");
        let region = location.region.as_deref().unwrap_or_default();
        let parts = [("cluster", &*location.cluster), ("availability zone", &labels), ("region", region)];
        let parts = parts.iter().filter(|(_, name)| !name.is_empty()).map(|(kind, name)| format!("{kind} {name}"));
        let source = if *is_configured { "in clients.networks" } else { "of a Node" };
        Some(format!("{} (from {network} {source})", parts.collect::<Vec<_>>().join(", ")))
    }

    /// Returns the cluster of a client, and the length of the prefix whose addresses all have that result.
    #[inline]
    pub fn cluster_of(&self, address: IpAddr) -> (Option<&ClusterName>, u8) {
        let (index, prefix) = self.ranges.find(address);
        (index.map(|index| &self.places[index].location.cluster).filter(|cluster| !cluster.is_empty()), prefix)
    }

    /// Finds the position of a client.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    pub fn locate(&self, address: IpAddr) -> Position<'_> {
        let (index, prefix) = self.ranges.find(address);
        if let Some(place) = index.map(|index| &self.places[index]) {
            return Position { map: self, location: Some(&place.hashed), point: place.point, prefix };
        }
        let (point, located) = match &self.geoip {
            Some(geoip) => geoip.find(address),
            None => (None, 0),
        };
        Position { map: self, location: None, point, prefix: prefix.max(located) }
    }

    #[inline]
    pub(super) fn point_of(&self, region: u64) -> Option<Point> {
        self.regions.get(&region).copied()
    }
}

impl Position<'_> {
    #[inline]
    pub(crate) fn is_known(&self) -> bool {
        self.location.is_some() || self.point.is_some()
    }

    /// Returns the proximity of the nearest of a pool's locations.
    #[inline]
    pub fn proximity(&self, locations: &[HashedLocation]) -> Proximity {
        let of = |location: &HashedLocation| {
            let distance = || Some(Proximity::between(self.point?, self.map.point_of(location.region?)?));
            self.location.and_then(|own| own.shared_with(location)).or_else(distance).unwrap_or(Proximity::UNKNOWN)
        };
        locations.iter().fold(Proximity::UNKNOWN, |nearest, location| nearest.min(of(location)))
    }
}

/// Sorts networks by address, with each one before those inside it.
pub(super) fn order(network: IpNet) -> (IpAddr, u8) {
    (network.network(), network.prefix_len())
}

/// Returns the location of a network. Fields that the network does not set are taken from its cluster.
fn location_of(network: &ClientNetwork, members: &BTreeMap<ClusterName, Member>) -> Location {
    let member = network.cluster.as_ref().and_then(|cluster| members.get(cluster));
    let mut location = member.map_or_default(|member| member.location.clone());
    location.cluster = network.cluster.clone().unwrap_or_default();
    if network.region.is_some() && network.region != location.region {
        location.region.clone_from(&network.region);
        location.availability_zones.clear();
    }
    if let Some(label) = &network.availability_zone {
        location.availability_zones = [label.clone()].into();
    }
    location
}

/// Returns the networks of members, except those that overlap a network of another member.
fn unambiguous_networks(members: &BTreeMap<ClusterName, Member>) -> impl Iterator<Item = ClientNetwork> {
    let all = members.iter().flat_map(|(name, member)| member.networks.iter().map(move |(cidr, at)| (*cidr, name, at)));
    let mut all: Vec<_> = all.collect();
    all.sort_by_key(|(cidr, ..)| order(*cidr));
    all.dedup_by_key(|(cidr, name, _)| (order(*cidr), *name));
    let mut is_ambiguous = vec![false; all.len()];
    let mut enclosing: Vec<usize> = Vec::new();
    for (index, (cidr, name, _)) in all.iter().enumerate() {
        enclosing.retain(|outer| all[*outer].0.contains(cidr));
        for outer in enclosing.iter().filter(|outer| all[**outer].1 != *name) {
            is_ambiguous[*outer] = true;
            is_ambiguous[index] = true;
        }
        enclosing.push(index);
    }
    all.into_iter().zip(is_ambiguous).filter(|(_, is_ambiguous)| !is_ambiguous).map(|((cidr, name, at), _)| {
        ClientNetwork { cidr: cidr.trunc(), cluster: Some(name.clone()), region: None, availability_zone: at.clone() }
    })
}
