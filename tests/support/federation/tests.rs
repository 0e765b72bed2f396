//! Tests that a generated federation has the size that its `Shape` specifies, both as files and as engine input.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_engine::{Engine, Setup};
use mcdns_model::{Resource, ResourceKind, Scope};
use serde_json::Value;

use super::*;

/// A small shape that still has several files of records, and several availability zones per region.
const SMALL: Shape =
    Shape { clusters: 12, regions: 4, availability_zones: 3, records: 1200, clusters_per_record: 3, endpoints: 7777 };

fn small() -> Federation {
    Federation::new(SMALL).expect("a valid shape")
}

#[test]
fn object_counts_match_the_shape() {
    let mut count: BTreeMap<ResourceKind, usize> = BTreeMap::new();
    let mut addresses = BTreeSet::new();
    let mut keys = BTreeSet::new();
    for observation in small().observations() {
        *count.entry(observation.key.kind).or_default() += 1;
        assert!(keys.insert(observation.key.clone()), "{:?} is there twice", observation.key);
        let object = observation.object.expect("not a deletion");
        assert!(object.resource.fits(observation.key.kind));
        if let Resource::Endpoints(fact) = &object.resource {
            addresses.extend(fact.endpoints.iter().filter(|endpoint| endpoint.ready).filter_map(|one| one.address));
        }
    }
    assert_eq!(addresses.len(), 7777);
    let expected = [
        (ResourceKind::Domain, 1),
        (ResourceKind::Cluster, 12),
        (ResourceKind::ServiceRecord, 1200),
        (ResourceKind::Member, 12),
        (ResourceKind::Service, 3600),
        (ResourceKind::EndpointSlice, 3600),
    ];
    assert_eq!(count, BTreeMap::from(expected));
}

#[test]
fn a_record_has_a_name_for_each_of_its_regions_and_availability_zones() {
    let federation = small();
    let mut engine = Engine::new(Setup::default());
    let observations: Vec<_> = federation.observations().collect();
    assert_eq!(engine.step(&observations, None).refused, []);
    let name = federation.global_name(7).parse().expect("it is a name");
    let zone =
        engine.default_view().snapshot().zone(&APEX.parse().expect("the apex is a name")).expect("the zone is served");
    let with_addresses = zone
        .entries()
        .filter(|(owner, entry)| owner.to_string().starts_with("service-00007.") && !entry.rrsets.is_empty())
        .count();
    assert_eq!(with_addresses, 1 + 3 + 3);
    assert_eq!(zone.entry(&name).map(|entry| entry.rrsets.len()), Some(1));
    assert_eq!(federation.addresses(7).len(), 3);
}

#[test]
fn only_losing_the_last_ready_endpoint_changes_answers() {
    let federation = small();
    let mut engine = Engine::new(Setup::default());
    let observations: Vec<_> = federation.observations().collect();
    assert_eq!(engine.step(&observations, None).refused, []);
    let one_left = engine.step(&[federation.slice(3, 1, 1)], None);
    assert!(one_left.patch.is_empty(), "one ready endpoint is enough");
    let none_left = engine.step(&[federation.slice(3, 1, 0)], None);
    assert!(!none_left.patch.is_empty(), "a cluster without ready endpoints has no targets");
}

#[test]
fn files_and_observations_have_the_same_objects() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let federation = small();
    let octets = federation.write(directory.path()).expect("it is written");
    let mut found = BTreeSet::new();
    let mut read = 0;
    let mut directories = vec![directory.path().to_owned()];
    while let Some(next) = directories.pop() {
        for entry in std::fs::read_dir(next).expect("a directory") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                directories.push(path);
                continue;
            }
            let text = std::fs::read_to_string(&path).expect("a file");
            read += text.len() as u64;
            let list: Value = serde_json::from_str(&text).expect("JSON");
            for item in list["items"].as_array().expect("a List") {
                let relative = path.strip_prefix(directory.path()).expect("it is inside");
                let scope_name = if relative.starts_with("host") {
                    String::new()
                } else {
                    relative.iter().nth(1).expect("a member").to_string_lossy().into_owned()
                };
                let metadata = |field: &str| item["metadata"][field].as_str().unwrap_or_default().to_owned();
                let kind = item["kind"].as_str().unwrap_or_default().to_owned();
                found.insert((scope_name, kind, metadata("namespace"), metadata("name")));
            }
        }
    }
    assert_eq!(read, octets);
    let observed: BTreeSet<_> = federation
        .observations()
        .filter(|observation| observation.key.kind != ResourceKind::Member)
        .map(|observation| {
            let scope_name = match &observation.key.scope {
                Scope::Member(cluster) => cluster.to_string(),
                _ => String::new(),
            };
            let key = &observation.key;
            (scope_name, key.kind.as_str().to_owned(), key.namespace.to_string(), key.name.to_string())
        })
        .collect();
    assert_eq!(found, observed);
}

#[test]
fn an_invalid_shape_reports_the_field_and_value() {
    let error = Federation::new(Shape { clusters_per_record: 13, ..SMALL }).expect_err("there are 12 clusters");
    assert_eq!(error.to_string(), "`clusters_per_record` is 13; the maximum is 12");
    let error = Federation::new(Shape { regions: 0, ..SMALL }).expect_err("there must be a region");
    assert_eq!(error.to_string(), "`regions` is 0; a federation has at least one");
}

#[test]
fn large_shapes_spread_each_record_over_four_regions() {
    for shape in [Shape::LARGE, Shape::LARGE.tenth()] {
        let federation = Federation::new(shape).expect("a valid shape");
        let regions: BTreeSet<_> = federation.shards(1234).map(|shard| shard.cluster.region.clone()).collect();
        assert_eq!(regions.len(), 4, "the clusters of a record are in different regions");
    }
}
