//! `site`: the name and role of this installation among linked sites.

use std::collections::BTreeSet;

use mcdns_model::site::{SiteOptions, SiteRole};

use super::{
    Settings,
    layers::{Layers, Setting},
    parse::Misfit,
    schema,
};

/// The longest name with which `mcdns-site-NAME` is a valid namespace.
const LONGEST_NAME: usize = 52;

/// `site`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SiteSettings {
    /// `name`; an installation without one cannot be linked.
    pub name: Setting<Option<String>>,
    /// `role`.
    pub role: Setting<SiteRole>,
    /// `join`: whether the site waits for a link.
    pub join: Setting<bool>,
}

impl Settings {
    /// Whether this process only reports to other sites.
    pub fn is_agent(&self) -> bool {
        self.site.role.value == SiteRole::Agent
    }

    /// What this site tells the others about its settings. It is no interface.
    #[doc(hidden)]
    pub fn site_options(&self) -> SiteOptions {
        let discovery = &self.discovery;
        let filters = (&discovery.domain.value, &discovery.selector.value, &self.member_selector.value);
        let sources = discovery.from.value.iter().map(|source| source.as_str().to_owned());
        let mut topics = vec![("discovery", digest(sources.chain([format!("{filters:?}")])))];
        if !self.is_agent() {
            // Paths, secondaries and parent servers may differ between sites without changing an answer.
            let zones = self.zones.iter().filter(|zone| zone.shapes_records()).flat_map(|zone| {
                let servers = zone.name_servers.iter().map(move |server| format!("{} {server:?}", zone.apex));
                servers.chain([format!("{} {} {:?}", zone.apex, zone.file.is_some(), zone.soa)])
            });
            let signing =
                self.signing.iter().map(|(apex, zone)| format!("{apex} {} {}", zone.algorithm.as_str(), zone.max_ttl));
            let updates =
                self.updates.iter().flat_map(|(apex, all)| all.iter().map(move |grant| format!("{apex} {grant:?}")));
            let answers = (&self.empty_levels.value, self.grace.value, self.allow_loopback_targets.value);
            topics.extend([
                ("zones", digest(zones)),
                ("signing", digest(signing)),
                ("updates", digest(updates)),
                ("answers", digest([format!("{answers:?}")])),
            ]);
        }
        SiteOptions {
            name: self.site.name.value.as_deref().unwrap_or_default().into(),
            role: self.site.role.value,
            join: self.site.join.value,
            settings: topics.into_iter().map(|(topic, digest)| (topic.to_owned(), digest)).collect(),
            publishers: self.publish.value.to.iter().map(|destination| destination.name.clone()).collect(),
        }
    }
}

/// Returns the FNV-1a hash of a set of lines.
fn digest(lines: impl IntoIterator<Item = String>) -> String {
    let lines: BTreeSet<String> = lines.into_iter().collect();
    let bytes = lines.iter().flat_map(|line| line.bytes().chain([0]));
    let hash =
        bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3));
    format!("{hash:016x}")
}

pub(super) fn name(text: &str) -> Result<String, Misfit> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if (1..=LONGEST_NAME).contains(&text.len()) && text.bytes().all(is_allowed) && text.trim_matches('-') == text {
        return Ok(text.to_owned());
    }
    let help = format!("write at most {LONGEST_NAME} lower-case letters, digits and inner hyphens, such as ohio");
    Err(Misfit::new(format!("`{text}` is not a valid site name"), help))
}

pub(super) fn read(layers: &mut Layers<'_>, section: &schema::Site) -> SiteSettings {
    let errors = layers.findings.len();
    let site = SiteSettings {
        name: layers.optional(&section.name, None),
        role: layers.value(&section.role, SiteRole::Server),
        join: layers.value(&section.join, false),
    };
    if site.name.value.is_none() && layers.findings.len() == errors {
        let (message, help) = ("needs site.name", "give the site a name, such as `name: tokyo`");
        if site.role.value == SiteRole::Agent {
            layers.refuse_from(&section.role, &site.role.origin, message, help);
        } else if site.join.value {
            layers.refuse_from(&section.join, &site.join.origin, message, help);
        }
    }
    site
}

/// Refuses settings that contradict the role of the site.
pub(super) fn check(layers: &mut Layers<'_>, section: &schema::Site, settings: &Settings) {
    let (site, kubernetes) = (&settings.site, &settings.kubernetes);
    let has_no_host = kubernetes.enabled.value == Some(false);
    if site.join.value && has_no_host {
        let help = "remove site.join or sources.kubernetes.enabled";
        layers.refuse_from(&section.join, &site.join.origin, "a site without a host cluster cannot be linked", help);
    }
    for (is_set, setting) in [
        (has_no_host, "sources.kubernetes.enabled: false"),
        (kubernetes.host_only.value, "sources.kubernetes.hostOnly"),
        (!settings.publish.value.to.is_empty(), "publish.to"),
        (!settings.webhook.zones.value.is_empty(), "webhook.zones"),
    ] {
        if is_set && settings.is_agent() {
            let message = format!("an agent only reports its clusters, and cannot run with `{setting}`");
            layers.refuse_from(
                &section.role,
                &site.role.origin,
                &message,
                "remove that setting, or use the role server",
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use crate::{
        Flags, Settings,
        tests::{refused, resolve_beside},
    };

    fn settings(text: &str) -> Settings {
        resolve_beside(&[], &format!("version: 1\n{text}\n"), &[], &Flags::default()).unwrap()
    }

    #[rstest]
    #[case("site: {name: us.east}", "not a valid site name")]
    #[case("site: {name: ohio-}", "not a valid site name")]
    #[case(&format!("site: {{name: {}}}", "a".repeat(53)), "at most 52")]
    #[case("site: {join: true}", "needs site.name")]
    #[case("site: {role: agent}", "needs site.name")]
    #[case("site: {name: a, join: true}\nsources: {kubernetes: {enabled: false}}", "without a host cluster")]
    #[case("site: {name: a, role: agent}\nsources: {kubernetes: {hostOnly: true}}", "hostOnly")]
    fn invalid_sites_are_refused(#[case] text: &str, #[case] expected: &str) {
        let error = refused(&format!("version: 1\n{text}\n"));
        assert!(error.contains(expected), "{error}");
    }

    #[rstest]
    #[case("site: {name: a, join: true}\nserve: {advertise: [192.0.2.1]}", None)]
    #[case("serve: {zones: [{apex: example.com, transfer: {allow: [192.0.2.1]}}]}", None)]
    #[case("serve: {zones: [{apex: example.com, soa: {negativeTtl: 5}}]}", Some("zones"))]
    #[case("serve: {zones: [{apex: example.com, dnssec: {enabled: true}}]}", Some("signing"))]
    #[case("sources: {discovery: {from: [annotations]}}", Some("discovery"))]
    #[case("emptyLevels: omit", Some("answers"))]
    fn only_settings_that_change_answers_differ(#[case] text: &str, #[case] expected: Option<&str>) {
        let (default, changed) = (settings("").site_options().settings, settings(text).site_options().settings);
        let topics: Vec<_> = default.keys().filter(|topic| default[*topic] != changed[*topic]).collect();
        assert_eq!(topics, expected.as_slice());
    }

    #[test]
    fn the_order_of_sources_is_no_difference() {
        let options = |from| settings(&format!("sources: {{discovery: {{from: [{from}]}}}}")).site_options();
        assert_eq!(options("annotations, gatewayRoutes"), options("gatewayRoutes, annotations"));
    }

    #[test]
    fn a_reload_keeps_the_site() {
        let (running, mut new) = (settings("site: {name: a}"), settings("site: {name: b}"));
        assert_eq!(new.keep_fixed(&running)[0].path, "site.name");
        assert_eq!(new.site, running.site);
    }
}
