//! Chooses the nodes whose addresses are published for a `NodePort` Service with annotations of external-dns.

use std::sync::Arc;

use mcdns_model::{
    LoadBalancerItem, NamespacedName, Resource, ResourceKind,
    check::{Finding, Reason, Severity},
    collections::SortedSet,
    discovery::{AnnotatedService, Annotations, NodeAddresses, targets},
};

use crate::adapters::view::View;

/// Which addresses of a node are published.
#[derive(Clone, Copy)]
pub(super) enum Access {
    Public,
    Private,
}

/// The nodes that a `NodePort` Service publishes.
pub(super) struct PublishedNodes {
    pub(super) addresses: Vec<LoadBalancerItem>,
    /// Whether these nodes only stand in to keep the name in existence. The cluster then counts as not ready, so any
    /// ready cluster is preferred.
    pub(super) is_fallback: bool,
}

/// Returns the available nodes that accept the traffic of a `NodePort` Service. If none of them has a suitable address,
/// other nodes stand in, so that a restart of Pods or nodes deletes no name.
pub(super) fn of_node_port(view: &mut View<'_>, details: &AnnotatedService) -> PublishedNodes {
    let facts = view.all(ResourceKind::NodeAddresses, &view.key.scope);
    let all: Vec<_> = facts.into_iter().filter_map(|(_, fact)| as_node(fact)).collect();
    let access = choose_access(view, &details.annotations, &all);
    let accepting = if details.is_local { nodes_with_pods(view) } else { all.clone() };
    // If all nodes are unready, they have probably only lost contact with the control plane.
    let serving = prefer(accepting.clone(), is_available);
    let has_address = |node: &&NodeAddresses| !access.addresses(node).is_empty();
    let is_fallback = !serving.iter().any(has_address);
    let mut candidates: Vec<_> = accepting.into_iter().filter(has_address).collect();
    if candidates.is_empty() {
        candidates = all.into_iter().filter(has_address).collect();
    }
    if is_fallback && !serving.is_empty() && !candidates.is_empty() {
        report_fallback(view, &details.annotations, access);
    }
    let chosen = prefer(prefer(candidates, is_available), |node| !node.is_excluded);
    PublishedNodes { addresses: targets(chosen.into_iter().flat_map(|node| access.addresses(node))), is_fallback }
}

/// Returns the kind of address that the annotation `access` selects. The default is public if any node has an external
/// address. All nodes count, so that the kind does not change when a node is cordoned or a Pod moves.
fn choose_access(view: &mut View<'_>, annotations: &Annotations, all: &[&NodeAddresses]) -> Access {
    let has_external = all.iter().any(|node| !node.external.is_empty());
    let access = view.choice(annotations, "access", [("public", Access::Public), ("private", Access::Private)]);
    if matches!(access, Some(Access::Public)) && !has_external && !all.is_empty() {
        let finding = Finding::new(Reason::NoExternalAddress, "access is public, but no node has an ExternalIP");
        view.report(finding.field("metadata.annotations").help("remove the annotation, or annotate a target"));
    }
    access.unwrap_or(if has_external { Access::Public } else { Access::Private })
}

/// Returns the nodes of the Service's ready Pods, or else those of its unready ones.
fn nodes_with_pods<'a>(view: &mut View<'a>) -> Vec<&'a NodeAddresses> {
    let slices = prefer(view.slices(&view.key.scope, &view.name()), |slice| slice.ready > 0);
    let names: SortedSet<_> = slices.into_iter().flat_map(|slice| &slice.nodes).collect();
    names.into_iter().filter_map(|name| node(view, name)).collect()
}

fn report_fallback(view: &mut View<'_>, annotations: &Annotations, access: Access) {
    let (kind, other) = match access {
        Access::Public => ("ExternalIP", "private"),
        Access::Private => ("InternalIP", "public"),
    };
    let message = format!(
        "no available node that accepts the Service's traffic has an {kind}, so the cluster counts as not ready"
    );
    let help = format!(
        "check the nodes that have one, and with externalTrafficPolicy Local run a Pod there; to publish the {other} \
         addresses instead, annotate {}access with {other}",
        annotations.prefix_of("hostname")
    );
    let finding = Finding::new(Reason::NoExternalAddress, message).with_severity(Severity::Warning);
    view.report(finding.field("metadata.annotations").help(help));
}

/// Keeps the preferred items, or all if none is preferred.
fn prefer<T>(mut items: Vec<&T>, is_preferred: impl Fn(&T) -> bool) -> Vec<&T> {
    if items.iter().any(|item| is_preferred(item)) {
        items.retain(|item| is_preferred(item));
    }
    items
}

fn is_available(node: &NodeAddresses) -> bool {
    !node.is_unavailable
}

impl Access {
    pub(super) fn addresses(self, node: &NodeAddresses) -> &[Arc<str>] {
        match self {
            Self::Public => &node.external,
            Self::Private => &node.internal,
        }
    }
}

/// Reads a node in the cluster of the Service.
pub(super) fn node<'a>(view: &mut View<'a>, name: &str) -> Option<&'a NodeAddresses> {
    as_node(view.get(ResourceKind::NodeAddresses, &view.key.scope, &NamespacedName::new("", name))?)
}

fn as_node(fact: &Resource) -> Option<&NodeAddresses> {
    if let Resource::NodeAddresses(node) = fact { Some(node) } else { None }
}
