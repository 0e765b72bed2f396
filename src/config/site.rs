//! `site`: the name and role of this installation among linked sites.

use mcdns_model::{
    collections::CollectBTree as _,
    discovery::NacosFact,
    site::{CopyMode, SiteOptions, SiteRole, facts::Registry},
};

use super::{
    Settings, digests,
    layers::{Layers, SITE_VARIABLE, Setting},
    parse::ParseError,
    schema,
};

/// The longest name with which `mcdns-site-NAME` is a valid namespace.
const LONGEST_NAME: usize = 52;

/// `site`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SiteSettings {
    /// `name`; an installation without one cannot be linked.
    pub name: Setting<Option<String>>,
    /// `role`.
    pub role: Setting<SiteRole>,
    /// `join`: whether the site creates no keys, publishes nothing and stays unready until it is linked to another
    /// site.
    pub join: Setting<bool>,
    /// `copies`: if linked sites have different versions of a configuration object, whether this site uses the newest
    /// version or its own.
    pub copies: Setting<CopyMode>,
    /// The `id` of each entry of `sources.nacos`.
    pub(super) nacos_ids: Vec<Option<String>>,
}

impl Settings {
    /// Whether this site is an agent, which reports its clusters to other sites and serves no DNS.
    pub fn is_agent(&self) -> bool {
        self.site.role.value == SiteRole::Agent
    }

    /// The settings that this site reports to linked sites.
    pub fn site_options(&self) -> SiteOptions {
        let registries = self.discovery.nacos.iter().enumerate().map(|(index, entry)| Registry {
            namespace: entry.target_namespace.as_str().into(),
            prefix: NacosFact::new(&entry.namespace, &entry.group, "", Vec::new()).id,
            id: self.site.nacos_ids.get(index).cloned().flatten(),
        });
        SiteOptions {
            registries: registries.collect(),
            name: self.site.name.value.as_deref().unwrap_or_default().into(),
            role: self.site.role.value,
            join: self.site.join.value,
            copies: self.site.copies.value,
            settings: digests::of(self),
            publishers: self
                .publish
                .value
                .to
                .iter()
                .filter(|destination| !destination.is_dry_run)
                .map(|destination| destination.name.clone())
                .collect_btree(),
        }
    }
}

pub(super) fn name(text: &str) -> Result<String, ParseError> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if (1..=LONGEST_NAME).contains(&text.len()) && text.bytes().all(is_allowed) && text.trim_matches('-') == text {
        return Ok(text.to_owned());
    }
    let help = format!("write at most {LONGEST_NAME} lower-case letters, digits and inner hyphens, such as ohio");
    Err(ParseError::new(format!("`{text}` is not a valid site name"), help))
}

pub(super) fn read(layers: &mut Layers<'_>, section: &schema::Site, sources: &schema::Sources) -> SiteSettings {
    let nacos_ids = sources.nacos.iter().map(|entry| layers.file_value(&entry.id)).collect();
    let errors = layers.findings.len();
    let site = SiteSettings {
        name: layers.optional_or_variable(&section.name, SITE_VARIABLE),
        role: layers.value(&section.role, SiteRole::Server),
        join: layers.value(&section.join, false),
        copies: layers.value(&section.copies, CopyMode::Newest),
        nacos_ids,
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
        tests::{refused, resolve_with_files},
    };

    fn settings(text: &str) -> Settings {
        resolve_with_files(&[], &format!("version: 1\n{text}\n"), &[], &Flags::default()).unwrap()
    }

    #[rstest]
    #[case("site: {name: us.east}", "not a valid site name")]
    #[case("site: {name: ohio-}", "not a valid site name")]
    #[case(&format!("site: {{name: {}}}", "a".repeat(53)), "at most 52")]
    #[case("site: {copies: mine}", "newest")]
    #[case("site: {join: true}", "needs site.name")]
    #[case("site: {role: agent}", "needs site.name")]
    #[case("site: {name: a, join: true}\nsources: {kubernetes: {enabled: false}}", "without a host cluster")]
    #[case("site: {name: a, role: agent}\nsources: {kubernetes: {hostOnly: true}}", "hostOnly")]
    fn invalid_sites_are_refused(#[case] text: &str, #[case] expected: &str) {
        let error = refused(&format!("version: 1\n{text}\n"));
        assert!(error.contains(expected), "{error}");
    }

    #[test]
    fn a_variable_gives_the_default_name() {
        let name = |text, default| {
            let settings = resolve_with_files(&[], text, &[("DEFAULT_MCDNS_SITE_NAME", default)], &Flags::default());
            settings.map(|settings| settings.site.name.value.unwrap())
        };
        assert_eq!(name("version: 1", "a").unwrap(), "a");
        assert_eq!(name("version: 1\nsite: {name: b}", "a").unwrap(), "b");
        assert!(name("version: 1", "us.east").unwrap_err().contains("DEFAULT_MCDNS_SITE_NAME"));
    }

    #[test]
    fn the_id_of_a_nacos_is_reported_and_needs_a_restart() {
        let with = |id| settings(&format!("sources: {{discovery: {{domain: a}}, nacos: [{{servers: 'a:1'{id}}}]}}"));
        let (running, mut new) = (with(", id: main"), with(""));
        assert_eq!(new.site_options().registries[0].id, None);
        assert_eq!(new.keep_fixed(&running)[0].path, "sources.nacos");
        assert_eq!(new.site_options().registries[0].id.as_deref(), Some("main"));
    }

    #[test]
    fn a_reload_keeps_the_site() {
        let (running, mut new) = (settings("site: {name: a}"), settings("site: {name: b}"));
        assert_eq!(new.keep_fixed(&running)[0].path, "site.name");
        assert_eq!(new.site, running.site);
    }
}
