//! `webhook`: lets external-dns publish records here.

use std::net::SocketAddr;

use mcdns_core::{
    check::{Finding, FindingCode},
    dns::OwnerName,
};

use super::{
    Fixed, keep,
    layers::{Layers, Setting},
    parse::{self, Misfit},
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

const EMPTYING: [(&str, bool); 2] = [("hold", false), ("allow", true)];

/// Reads everything under `webhook`.
pub(super) fn read(layers: &mut Layers<'_>, warnings: &mut Vec<Finding>) -> WebhookSettings {
    let listen = layers.value(
        "webhook.listen",
        None,
        SocketAddr::from(([127, 0, 0, 1], 8889)),
        parse::socket_address,
        ToString::to_string,
    );
    let zones = layers.values(
        "webhook.zones",
        None,
        Vec::new(),
        parse::apex,
        |layers, file, node, path| Some(layers.parse_node(file, node, path, parse::apex)?.value),
        ToString::to_string,
    );
    let may_empty = layers.value(
        "webhook.emptying",
        None,
        false,
        |text| parse::word(text, &EMPTYING),
        |value| super::word_of(*value, &EMPTYING),
    );
    let settings = WebhookSettings { listen, zones, may_empty };
    if settings.zones.value.is_empty() && settings.listen.origin != super::Origin::Default {
        let help = "name the zones that external-dns writes into: zones: [example.net]";
        layers.refuse("webhook.zones", &settings.listen.origin, Misfit::new("is missing, but listen is set", help));
    }
    if !settings.zones.value.is_empty() && !settings.listen.value.ip().is_loopback() {
        let message = format!(
            "{} is not a loopback address, and whoever can reach it can change the zones",
            settings.listen.value
        );
        let finding = Finding::new(FindingCode::RefusedSetting, message).field("webhook.listen");
        let finding = finding.help("the protocol has no passwords; run external-dns in the same pod");
        warnings.push(Finding { severity: mcdns_core::check::Severity::Warning, ..finding });
    }
    settings
}

impl WebhookSettings {
    /// True if there are zones, so that the webhook listens.
    pub fn is_on(&self) -> bool {
        !self.zones.value.is_empty()
    }

    /// Resets everything to the values of `running`, and adds what differed to `changed`.
    pub(super) fn keep(&mut self, running: &Self, changed: &mut Vec<Fixed>) {
        keep(changed, "webhook.listen", &mut self.listen, &running.listen);
        keep(changed, "webhook.zones", &mut self.zones, &running.zones);
        keep(changed, "webhook.emptying", &mut self.may_empty, &running.may_empty);
    }
}
