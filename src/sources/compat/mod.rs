//! The public types and functions of the previous release, kept for compatibility. Each wraps its internal replacement.

#![allow(deprecated, reason = "it converts the released types of other crates")]

pub(crate) mod files;
pub(crate) mod inputs;
pub(crate) mod kubernetes;
pub(crate) mod objects;
pub(crate) mod webhook;

use std::sync::Arc;

pub(crate) use mcdns_model::compat::Kind;
use mcdns_model::{
    ResourceKind,
    check::{self, Finding},
    collections::StableSort as _,
    compat::{Object, ObjectKey, Observation, convert, object_successor},
};

use crate::internal;

/// Converts a kind to the previous release's enum. Unlike `Kind::from`, this is `const`, so the `RESOURCES` table can
/// use it.
pub(crate) const fn released_kind(kind: ResourceKind) -> Kind {
    match kind {
        ResourceKind::Domain => Kind::Domain,
        ResourceKind::Cluster => Kind::Cluster,
        ResourceKind::ServiceRecord => Kind::ServiceRecord,
        ResourceKind::IngressRecord => Kind::IngressRecord,
        ResourceKind::ServicePlacement => Kind::ServicePlacement,
        ResourceKind::IngressPlacement => Kind::IngressPlacement,
        ResourceKind::ServiceStatus => Kind::ServiceStatus,
        ResourceKind::Service => Kind::Service,
        ResourceKind::EndpointSlice => Kind::EndpointSlice,
        ResourceKind::Endpoints => Kind::Endpoints,
        ResourceKind::Ingress => Kind::Ingress,
        ResourceKind::Node => Kind::Node,
        _ => Kind::ForeignRrsets,
    }
}

fn to_internal_objects(objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) -> internal::RecoveredObjects {
    objects.into_iter().map(|object| object_successor(&object)).collect()
}

/// Converts observations to the previous release's type, and sorts them again because its keys have a different order.
fn sorted(observations: &[mcdns_model::Observation]) -> Vec<Observation> {
    let mut released: Vec<Observation> = convert(observations);
    released.stable_sort_by(|one, other| one.key.cmp(&other.key));
    released
}

fn findings(diagnostics: Vec<check::Diagnostic>) -> Vec<Finding> {
    diagnostics.into_iter().map(Finding::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_row_has_the_released_form_of_its_kind() {
        for row in crate::objects::RESOURCES {
            assert_eq!(row.kind, Kind::from(row.resource_kind));
        }
    }
}
