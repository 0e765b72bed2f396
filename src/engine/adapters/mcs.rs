//! Derives DNS names from the objects of the Multi-Cluster Services (MCS) API.
//!
//! A ServiceExport gives its Service global, region and availability-zone names. A ServiceImport gives records in the
//! zone of `sources.clusterSet`.

mod imported;
mod zone;

use mcdns_model::{check::Reason, discovery::McsFact};

pub(crate) use imported::{Import, Imports};
use mcdns_model::{
    Resource, ResourceKind,
    check::{Finding, shorten},
    discovery::{ServiceType, SourceKind},
};
pub(super) use zone::check_slice;

use super::{builtin, view::View};

pub(super) fn derive(view: &mut View<'_>, fact: &McsFact) {
    match fact {
        McsFact::Export { invalid } => export(view, invalid.as_deref()),
        McsFact::ClusterSetIp { addresses, ports } => zone::cluster_set_ip(view, addresses, ports),
        McsFact::Headless => zone::headless(view),
        McsFact::Slice(slice) => check_slice(view, slice),
        McsFact::Listed => {}
    }
}

fn export(view: &mut View<'_>, invalid: Option<&str>) {
    if !view.options.has(SourceKind::ServiceExports) {
        return;
    }
    let Some(cluster) = view.member() else { return };
    let name = view.name();
    let (why, field, help) = match (invalid, view.get(ResourceKind::DiscoveredService, &view.key.scope, &name)) {
        (Some(reason), _) => (
            format!("the condition Valid is False ({})", shorten(reason)),
            "status.conditions",
            "the condition's message says why the MCS controller refuses the export",
        ),
        (None, Some(Resource::Service(service))) if service.kind != ServiceType::ExternalName => {
            builtin::export_levels(view, SourceKind::ServiceExports, cluster, service);
            return;
        }
        (None, Some(_)) => (
            "the MCS API excludes Services of type ExternalName".to_owned(),
            "metadata.name",
            "use the source `labels` for this Service",
        ),
        (None, None) => (
            format!("the cluster has no Service {name}"),
            "metadata.name",
            "give the ServiceExport the namespace and name of its Service",
        ),
    };
    view.report(Finding::new(Reason::InvalidExport, format!("nothing is exported: {why}")).field(field).help(help));
}
