//! Parses the annotation `mcdns.io/view`.

use mcdns_model::{
    ResourceKind,
    check::Reason,
    view::{VIEW_ANNOTATION, ViewNames, parse_annotation},
};

use super::{field::FieldError, wire};

/// Returns the split-horizon views that an object is limited to. The engine checks later that those views exist.
pub(super) fn annotated(
    kind: ResourceKind,
    meta: &wire::Meta<'_>,
    warnings: &mut Vec<FieldError>,
) -> Option<ViewNames> {
    use ResourceKind as Kind;
    let applies =
        kind.asks_for_names() || matches!(kind, Kind::ServiceRecord | Kind::IngressRecord | Kind::DnsEndpoint(_));
    if applies && meta.labels.as_ref().is_some_and(|labels| labels.value(VIEW_ANNOTATION).is_some()) {
        warnings.push(FieldError::mislabelled(VIEW_ANNOTATION));
    }
    let text = meta.annotations.as_ref()?.view.as_deref()?;
    let help = match kind {
        _ if applies || kind.is_for_records() || kind == Kind::IstioService => return Some(parse_annotation(text)),
        Kind::Gateway | Kind::ListenerSet | Kind::IstioGateway => "move it to the routes",
        Kind::Domain
        | Kind::Cluster
        | Kind::Namespace
        | Kind::TrafficPolicy
        | Kind::Drain
        | Kind::ServicePlacement
        | Kind::IngressPlacement => "move it to the objects that ask for the names",
        Kind::ServiceImport => "select imported addresses with `serve.views[].addresses`",
        _ => return None,
    };
    let field = format!("metadata.annotations[{VIEW_ANNOTATION}]");
    warnings.push(FieldError::new(Reason::IgnoredAnnotation, field, "has no effect on this kind").help(help));
    None
}
