//! Parses the annotation `mcdns.io/ttl`.

use std::num::NonZeroU32;

use mcdns_dns::Ttl;
use mcdns_model::{
    ResourceKind,
    check::{Reason, shorten},
    discovery::TTL_ANNOTATION,
    units::TimeSpan,
};

use super::{field::FieldError, wire};

/// The largest TTL (RFC 2181 section 8).
pub(super) const MAX_TTL: Ttl = 2_147_483_647;

/// Returns the TTL that an object sets for its names. An invalid or misplaced annotation is ignored with a warning.
pub(super) fn annotated(
    kind: ResourceKind,
    meta: &wire::Meta<'_>,
    warnings: &mut Vec<FieldError>,
) -> Option<NonZeroU32> {
    use ResourceKind as Kind;
    let is_label = meta.labels.as_ref().is_some_and(|labels| labels.value(TTL_ANNOTATION).is_some());
    // Warn if the annotation was written as a label. EndpointSlices are exempt, because they inherit the labels of
    // their Service.
    if is_label && kind.is_discovered() && kind.reported_name().is_some() {
        warnings.push(FieldError::mislabelled(TTL_ANNOTATION));
    }
    let text = meta.annotations.as_ref()?.ttl.as_deref()?;
    let field = format!("metadata.annotations[{TTL_ANNOTATION}]");
    let ignored = |help| FieldError::new(Reason::IgnoredAnnotation, &field, "has no effect on this kind").help(help);
    let warning = match kind {
        _ if kind.asks_for_names() => {
            let time = text.trim().parse().ok().map(|TimeSpan(time)| time).filter(|time| time.subsec_nanos() == 0);
            let ttl = time.and_then(|time| time.as_secs().try_into().ok()).filter(|ttl| (1..=MAX_TTL).contains(ttl));
            if let Some(ttl) = ttl {
                return NonZeroU32::new(ttl);
            }
            let message = format!("`{}` is not a valid TTL, and is ignored", shorten(text));
            let help = format!("write 1 to {MAX_TTL} seconds, or a duration such as 1m30s");
            FieldError::new(Reason::InvalidAnnotation, &field, message).help(help)
        }
        Kind::Gateway | Kind::ListenerSet | Kind::IstioGateway => ignored("move it to the routes"),
        Kind::ServiceRecord | Kind::IngressRecord => ignored("set spec.recordTTL instead"),
        Kind::TrafficPolicy => ignored("set spec.ttl instead"),
        _ => return None,
    };
    warnings.push(warning);
    None
}
