//! What other releases rely on: the order of the kinds, their names in stored keys and reports, and checksums.

use std::collections::BTreeSet;

use super::*;
use crate::{discovery::SourceKind, hold::object_checksums};

/// One line for each kind of release 0.1.5, in their order. Never edit a line.
const RELEASED: &str = include_str!("released_kinds.txt");

fn released_kinds() -> impl Iterator<Item = ResourceKind> {
    ResourceKind::ALL
        .iter()
        .copied()
        .filter(|kind| RELEASED.lines().any(|line| line.starts_with(&format!("{kind:?} |"))))
}

fn describe(kind: ResourceKind) -> String {
    let predicates = [
        ("attached", kind.is_attached()),
        ("companion", kind.is_companion()),
        ("discovered", kind.is_discovered()),
        ("names", kind.asks_for_names()),
    ];
    let predicates: Vec<_> = predicates.iter().filter(|(_, holds)| *holds).map(|(name, _)| *name).collect();
    let stored = serde_json::json!(ObjectKey::host(kind, "shop", "web"));
    format!(
        "{kind:?} | {} | {} | {} {} | {:?} | {:?}",
        kind.as_str(),
        predicates.join(" "),
        stored["kind"],
        stored["name"],
        kind.reported_name(),
        kind.inputs()
    )
}

#[test]
fn released_kinds_keep_their_order_and_their_facts() {
    assert_eq!(released_kinds().map(describe).collect::<Vec<_>>(), RELEASED.lines().collect::<Vec<_>>());
}

#[test]
fn a_hold_of_every_released_kind_keeps_its_checksum() {
    let keys: BTreeSet<_> = released_kinds().map(|kind| ObjectKey::host(kind, "shop", "web")).collect();
    assert_eq!(object_checksums(&keys).next().unwrap(), "16f02d9d55081185");
}

#[test]
fn every_kind_survives_its_stored_key() {
    for kind in ResourceKind::ALL {
        let key = ObjectKey::host(*kind, "shop", "web");
        assert_eq!(serde_json::from_value::<ObjectKey>(serde_json::json!(key)).unwrap(), key);
    }
}

#[test]
fn no_released_field_of_a_report_gains_a_kind() {
    use ResourceKind as Kind;
    let released: [(_, &[_]); 4] = [
        (ReportField::Clusters, &[Kind::KarmadaCluster, Kind::ArgoCluster, Kind::FlomeshCluster]),
        (
            ReportField::Objects,
            &[
                Kind::DiscoveredService,
                Kind::DiscoveredIngress,
                Kind::HttpRoute,
                Kind::GrpcRoute,
                Kind::TlsRoute,
                Kind::ServiceExport,
                Kind::KarmadaBinding,
                Kind::FlomeshExport,
                Kind::FlomeshImport,
                Kind::FlomeshPolicy,
                Kind::NacosService,
            ],
        ),
        (ReportField::Routes, &[Kind::VirtualService, Kind::OpenShiftRoute, Kind::IngressRoute]),
        (ReportField::Backends, &[Kind::Service, Kind::Ingress]),
    ];
    for (field, kinds) in released {
        let found: Vec<_> = Kind::ALL.iter().copied().filter(|kind| kind.report_field() == Some(field)).collect();
        assert_eq!(
            found, kinds,
            "an older site would reject the whole report, and withdraw its clusters; give the new kind a new ReportField"
        );
    }
}

#[test]
fn the_released_constants_list_every_source() {
    let mut sources: Vec<_> = ResourceKind::routes().map(|(_, route)| route.source).collect();
    sources.dedup();
    assert_eq!(sources, SourceKind::ROUTES, "update SourceKind::ROUTES");
    for source in SourceKind::ALL.iter().filter(|source| **source != SourceKind::KubeFed) {
        assert!(SourceKind::OPTIONAL.contains(source), "add {source:?} to SourceKind::OPTIONAL");
    }
}
