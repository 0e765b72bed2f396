//! The `webhook` settings, which let external-dns write records into mcdns through its webhook provider protocol.

use std::net::SocketAddr;

use mcdns_dns::OwnerName;
use mcdns_model::check::{Finding, FindingCode};

use super::{
    layers::{Layers, Setting},
    schema,
};

/// `webhook`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebhookSettings {
    /// `listen`: address that external-dns connects to; closed if there are no zones.
    pub listen: Setting<SocketAddr>,
    /// `zones`: apexes that external-dns writes into.
    pub zones: Setting<Vec<OwnerName>>,
    /// `emptying`: whether one call may delete every record.
    pub may_empty: Setting<bool>,
}

/// Reads everything under `webhook`.
pub(super) fn read(layers: &mut Layers<'_>, section: &schema::Webhook, warnings: &mut Vec<Finding>) -> WebhookSettings {
    let settings = WebhookSettings {
        listen: layers.value(&section.listen, SocketAddr::from(([127, 0, 0, 1], 8889))),
        zones: layers.values(&section.zones, Vec::new(), None),
        may_empty: layers.value(&section.emptying, false),
    };
    if settings.zones.value.is_empty() && settings.listen.is_set() {
        let help = "name the zones that external-dns writes into: zones: [example.net]";
        layers.refuse_from(&section.zones, &settings.listen.origin, "is missing, but listen is set", help);
    }
    if !settings.zones.value.is_empty() && !settings.listen.value.ip().is_loopback() {
        let message = format!(
            "{} is not a loopback address, and whoever can reach it can change the zones",
            settings.listen.value
        );
        let finding = Finding::new(FindingCode::RefusedSetting, message).field(layers.path(&section.listen));
        let finding = finding.help("the protocol has no passwords; run external-dns in the same pod");
        warnings.push(Finding { severity: mcdns_model::check::Severity::Warning, ..finding });
    }
    settings
}

impl WebhookSettings {
    /// True if there are zones, so that the webhook listens.
    pub fn is_on(&self) -> bool {
        !self.zones.value.is_empty()
    }
}
