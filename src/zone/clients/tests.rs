use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use ipnet::IpNet;
use mcdns_model::traffic::Location;
use proptest::prelude::*;

use super::{ranges::Ranges, *};

fn location(cluster: &str, region: &str, labels: &[&str]) -> Location {
    let availability_zones = labels.iter().map(|&label| label.into()).collect();
    Location { cluster: cluster.into(), region: Some(region.into()), availability_zones }
}

fn network(cidr: &str, cluster: Option<&str>, region: Option<&str>) -> ClientNetwork {
    let (cluster, region) = (cluster.map(Into::into), region.map(Into::into));
    ClientNetwork { cidr: cidr.parse().unwrap(), cluster, region, availability_zone: None }
}

fn map() -> ClientMap {
    let member = |location: Location, networks: &[(&str, &str)]| {
        let networks = networks.iter().map(|(cidr, label)| (cidr.parse().unwrap(), Some((*label).into())));
        (location.cluster.clone(), Member { location, networks: networks.collect() })
    };
    let ohio = [("10.1.0.7/32", "b"), ("10.244.0.0/24", "a"), ("10.244.9.0/24", "a"), ("10.3.0.0/24", "a")];
    let members = BTreeMap::from([
        member(location("ohio", "us-east-2", &["a", "b"]), &ohio),
        member(location("tokyo", "ap-northeast-1", &["a"]), &[("10.244.0.0/23", "a"), ("fd00:1::/64", "a")]),
    ]);
    let networks = vec![
        network("10.0.0.0/8", None, Some("berlin")),
        network("10.2.0.0/16", Some("ohio"), None),
        network("10.3.0.0/24", Some("tokyo"), None),
    ];
    let regions = [("berlin".into(), Coordinates { latitude: 52.5, longitude: 13.4 })].into();
    let mut geoip = GeoTableBuilder::default();
    geoip.push("8.0.0.0/6".parse().unwrap(), Coordinates { latitude: 34.69, longitude: 135.5 });
    let options = ClientOptions { networks, regions, ..ClientOptions::default() };
    ClientMap::new(&options, &members, Some(Arc::new(geoip.finish())))
}

#[test]
fn clients_are_located_by_the_longest_unambiguous_prefix_and_then_by_the_database() {
    let map = map();
    let berlin = "region berlin (from 10.0.0.0/8 in clients.networks)";
    for (address, expected) in [
        ("10.9.9.9", berlin),
        ("10.2.0.1", "cluster ohio, availability zone a or b, region us-east-2 (from 10.2.0.0/16 in clients.networks)"),
        ("10.1.0.7", "cluster ohio, availability zone b, region us-east-2 (from 10.1.0.7/32 of a Node)"),
        ("10.244.9.1", "cluster ohio, availability zone a, region us-east-2 (from 10.244.9.0/24 of a Node)"),
        ("10.244.0.1", berlin),
        ("10.244.1.1", berlin),
        (
            "10.3.0.1",
            "cluster tokyo, availability zone a, region ap-northeast-1 (from 10.3.0.0/24 in clients.networks)",
        ),
        ("fd00:1::1", "cluster tokyo, availability zone a, region ap-northeast-1 (from fd00:1::/64 of a Node)"),
        ("11.0.0.1", "latitude 34.7, longitude 135.5 (from clients.geoipDatabase)"),
        ("12.0.0.1", ""),
    ] {
        assert_eq!(map.describe(address.parse().unwrap()).unwrap_or_default(), expected, "{address}");
    }
    assert_eq!(map.locate("11.0.0.1".parse().unwrap()).prefix, 8, "10.0.0.0/8 is cut out of the database's range");
}

#[test]
fn pools_are_ordered_by_cluster_availability_zone_region_and_distance() {
    let map = map();
    let position = map.locate("10.1.0.7".parse().unwrap());
    let pools = [
        location("ohio", "us-east-2", &["a"]),
        location("ohio-b", "us-east-2", &["b", "c"]),
        location("ohio-a", "us-east-2", &["a"]),
        location("virginia", "us-east-1", &["b"]),
        location("berlin", "berlin", &[]),
        location("moon", "moon", &["b"]),
    ];
    let found = pools.map(|pool| position.proximity(&[HashedLocation::of(&pool)]));
    assert!(found.is_sorted());
    let words = found.map(|proximity| proximity.to_string());
    assert_eq!(words[..4], ["same cluster", "same availability zone", "same region", "485 km away"]);
    assert_eq!(words[5], "distance unknown");
}

#[test]
fn a_large_table_finds_ranges_that_span_its_index() {
    let network = |number: u32| IpNet::new(Ipv4Addr::from(number << 19).into(), 14 + u8::from(number % 2 == 1) * 4);
    let mut ranges = Ranges::default();
    (0..8192).for_each(|number| ranges.push(network(number).unwrap(), number));
    ranges.finish();
    for number in 0..8192 {
        let network = network(number).unwrap();
        let expected = (Some(number as usize), network.prefix_len());
        assert_eq!([network.network(), network.broadcast()].map(|address| ranges.find(address)), [expected; 2]);
        assert_eq!(ranges.find(Ipv4Addr::from(number << 19 | 1 << 18).into()), (None, 14));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

    /// Networks lie in the first and the last 256 addresses, where a bound can overflow.
    #[test]
    fn ranges_give_the_longest_prefix_and_the_widest_uniform_scope(
        is_high: bool,
        networks in prop::collection::btree_map((any::<u8>(), 24..=32_u8), 0..3_u32, 0..12),
    ) {
        let address = |low: u8| IpAddr::from(Ipv4Addr::from(if is_high { !0xff } else { 0 } | u32::from(low)));
        let networks = networks.iter().map(|((low, prefix), value)| {
            let network = IpNet::new(address(*low), *prefix).unwrap().trunc();
            ((network.addr(), *prefix), (network, *value))
        });
        let networks: BTreeMap<_, _> = networks.collect();
        let mut ranges = Ranges::default();
        for (network, value) in networks.values() {
            ranges.push(*network, *value);
        }
        ranges.finish();
        let value = |low| networks.values().rfind(|one| one.0.contains(&address(low))).map(|one| one.1 as usize);
        let values: Vec<_> = (0..=255).map(value).collect();
        for low in 0..=255_u8 {
            let (found, prefix) = ranges.find(address(low));
            prop_assert_eq!(found, values[usize::from(low)]);
            let is_uniform = |prefix: u8| {
                let size = 1_usize << (32 - prefix.max(24));
                values[usize::from(low) / size * size..][..size].iter().all(|value| *value == found)
                    && (prefix >= 24 || found.is_none())
            };
            prop_assert!(is_uniform(prefix) && (prefix == 1 || !is_uniform(prefix - 1)), "{low}/{prefix}");
        }
    }
}

#[test]
fn the_regions_of_different_clouds_are_compared() {
    let networks = vec![network("10.0.0.0/8", None, Some("eu-west-2"))];
    let map = ClientMap::new(&ClientOptions { networks, ..ClientOptions::default() }, &BTreeMap::new(), None);
    let london = map.locate([10, 0, 0, 1].into());
    let by_distance = ["uksouth", "europe-west1", "westeurope", "us-east-2", "us-central1", "japaneast", "unknown"];
    let distances = by_distance.map(|region| london.proximity(&[HashedLocation::of(&location("c", region, &[]))]));
    assert!(distances.is_sorted_by(|near, far| near < far), "{distances:?}");
    assert_eq!(regions::built_in().collect::<BTreeMap<_, _>>().len(), regions::built_in().count());
}
