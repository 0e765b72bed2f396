//! The input and result types of the object parsers, and their shared helpers.

use std::sync::Arc;

use mcdns_model::{LoadBalancerItem, Resource, Timestamp, check::shorten};

use super::{
    field::{FieldError, Node},
    wire,
};

/// A parser's result; `None` for a valid object without relevant content.
pub(super) type Parsed = Result<Option<Resource>, FieldError>;

/// An object to parse, from a file or an API server.
pub(super) struct Input<'a> {
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) meta: &'a wire::Meta<'a>,
    pub(super) body: Node<'a>,
    /// A custom annotation prefix to read instead of the standard prefixes of external-dns.
    pub(super) annotation_prefix: Option<&'a str>,
    /// Collects invalid fields that can be ignored.
    pub(super) warnings: &'a mut Vec<FieldError>,
}

impl<'a> Input<'a> {
    /// Returns the value of a label.
    pub(super) fn label(&self, key: &str) -> Option<&'a str> {
        self.meta.labels.as_ref()?.value(key)
    }
}

/// Parses a time; an invalid one is reported and counts as missing.
pub(super) fn time(text: Option<&wire::Text<'_>>, field: &str, warnings: &mut Vec<FieldError>) -> Option<Timestamp> {
    let text = text?.as_str();
    if let Ok(time) = text.parse::<jiff::Timestamp>() {
        return Some(Timestamp(time.as_millisecond()));
    }
    warnings.push(
        FieldError::invalid(field, format!("\"{}\" is not a valid time, and counts as missing", shorten(text)))
            .help("write it as in RFC 3339, for example 2021-01-25T12:00:00Z"),
    );
    None
}

/// Converts `status.loadBalancer.ingress`.
pub(super) fn load_balancer(status: Option<wire::LoadBalancedStatus<'_>>) -> Vec<LoadBalancerItem> {
    let items = status.and_then(|status| status.load_balancer).and_then(|balancer| balancer.ingress);
    let item = |item: wire::LoadBalancerItem<'_>| LoadBalancerItem {
        ip: item.ip.as_ref().and_then(optional_text),
        hostname: item.hostname.as_ref().and_then(optional_text),
    };
    let mut items: Vec<_> = items.unwrap_or_default().into_iter().map(item).collect();
    items.shrink_to_fit();
    items
}

/// A text, or `None` if it is empty.
pub(super) fn optional_text(text: &wire::Text<'_>) -> Option<Arc<str>> {
    (!text.as_str().is_empty()).then(|| text.as_str().into())
}
