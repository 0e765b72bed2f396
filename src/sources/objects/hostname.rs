//! Parses the annotation `mcdns.io/hostname`.

use mcdns_model::{
    ResourceKind,
    check::Reason,
    discovery::{HOSTNAME_ANNOTATION, HOSTNAME_FIELD, host_list},
};

use super::{field::FieldError, parser::Input, wire};

/// Returns the host names that a Service asks for. The engine validates them.
pub(super) fn annotated(input: &mut Input<'_>) -> Box<[String]> {
    let Some(text) = value(input.meta) else { return Box::default() };
    let hosts = host_list(text);
    if hosts.is_empty() {
        let warning = FieldError::new(Reason::IneffectiveField, HOSTNAME_FIELD, "lists no name");
        input.warnings.push(warning.help("write names with commas between them, such as www.example.com,example.com"));
    }
    hosts.into_iter().collect()
}

/// Warns if the annotation is written as a label, or on a kind where it has no effect.
pub(super) fn report_misplaced(kind: ResourceKind, meta: &wire::Meta<'_>, warnings: &mut Vec<FieldError>) {
    use ResourceKind as Kind;
    let is_label = || meta.labels.as_ref().is_some_and(|labels| labels.value(HOSTNAME_ANNOTATION).is_some());
    if kind == Kind::DiscoveredService && is_label() {
        warnings.push(FieldError::mislabelled(HOSTNAME_ANNOTATION));
    }
    if value(meta).is_none() {
        return;
    }
    let help = match kind {
        // Karmada copies the annotations of a template to the Services in the members.
        Kind::DiscoveredService | Kind::KarmadaService => return,
        Kind::ServiceExport | Kind::FlomeshExport | Kind::FlomeshImport | Kind::TrafficPolicy => {
            "move it to the Service, and label that with mcdns.io/publish=true"
        }
        Kind::ServiceRecord => "set spec.dnsPrefix instead",
        Kind::IngressRecord => "set spec.hosts instead",
        Kind::Gateway | Kind::ListenerSet | Kind::IstioGateway => "list the names as hosts of the routes",
        _ if kind.asks_for_names() => "only a Service takes it; list the names as hosts in the spec",
        _ => return,
    };
    warnings.push(FieldError::new(Reason::IgnoredAnnotation, HOSTNAME_FIELD, "has no effect on this kind").help(help));
}

fn value<'a>(meta: &'a wire::Meta<'_>) -> Option<&'a str> {
    meta.annotations.as_ref()?.hostname.as_deref()
}
