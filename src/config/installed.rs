//! Parses the settings file of an mcdns installation in Kubernetes, for CLI commands that run outside the cluster.
//! Validation is limited, because the certificates and other files that the settings name exist only in the Pods.

use std::{ffi::OsString, sync::Arc};

use mcdns_model::{discovery::DiscoveryOptions, site::SiteRole};

use super::{
    Flags, SYSTEM_NAMESPACE, Settings, SettingsError, discovery, field, kubernetes, layers::Layers, site, tree::Node,
};

/// Reads the discovery options from the text of a settings file. `name` is the file name for error messages.
///
/// # Errors
///
/// The text is not YAML, or `sources.discovery.from` is invalid. Other settings are not checked.
pub fn discovery_options_in(text: &str, name: &str) -> Result<DiscoveryOptions, SettingsError> {
    let name: Arc<str> = name.into();
    let root = Node::parse(text, &name).map_err(|finding| SettingsError::new(vec![*finding]))?;
    let (document, locations, mut findings) = field::locate(&name, Some(&root));
    let mut layers = Layers::new(name, locations, []);
    let options = discovery::read(&mut layers, &document.sources).options();
    let list = layers.path(&document.sources.discovery.from).to_owned();
    findings.append(&mut layers.findings);
    findings.retain(|finding| finding.field.as_ref().is_some_and(|field| field.starts_with(&list)));
    if findings.is_empty() { Ok(options) } else { Err(SettingsError::new(findings)) }
}

impl Settings {
    /// Whether the settings come from a file.
    pub fn has_file(&self) -> bool {
        self.source.file.is_some()
    }

    /// Parses an installation's settings file; `name` is the file name to show as the origin of values. The values are
    /// not validated, because the files that they refer to exist only in the Pods, and the chart hides secrets.
    pub fn installed(
        text: &str,
        name: &str,
        environment: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Result<Self, SettingsError> {
        let name: Arc<str> = name.into();
        let root = Node::parse(text, &name).map_err(|finding| SettingsError::new(vec![*finding]))?;
        let (document, locations, _) = field::locate(&name, Some(&root));
        let mut layers = Layers::new(name, locations, environment);
        let settings = Self::read(&mut layers, &document, &Flags::default());
        layers.rows.iter_mut().for_each(|row| row.value = mcdns_model::redact::urls(&row.value));
        Ok(Self { rows: layers.rows, ..settings })
    }

    /// Returns a copy of these settings in which those that affect DNS answers come from `text`, an installation's
    /// settings file. Environment variables still override them, and master files are dropped. Returns `None` if the
    /// text is not YAML.
    ///
    /// Do not open publishers from the copy, because the files that they need exist only in the Pods.
    pub fn with_installed(&self, text: &str) -> Option<Self> {
        let installed = Self::installed(text, "settings.yaml", self.source.environment.iter().cloned()).ok()?;
        let Self {
            grace,
            advertise,
            listen,
            mut zones,
            signing,
            empty_levels,
            status_entries,
            allow_loopback_targets,
            probes,
            dns_endpoint_groups,
            views,
            discovery_ttl,
            member_selector,
            publish,
            ..
        } = installed;
        for zone in &mut zones {
            zone.file = None;
        }
        Some(Self {
            grace,
            advertise,
            listen,
            zones,
            signing,
            member_selector,
            empty_levels,
            status_entries,
            allow_loopback_targets,
            probes,
            dns_endpoint_groups,
            publish,
            views,
            discovery_ttl,
            ..self.clone()
        })
    }
}

/// The settings of a site that `mcdns link` needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InstalledSite {
    /// `site.name`.
    pub name: Option<String>,
    /// Whether `site.role` is `agent`.
    pub is_agent: bool,
    /// `site.join`.
    pub joins: bool,
    /// `sources.kubernetes.systemNamespace`.
    pub system_namespace: String,
    /// `sources.kubernetes.lease.name`.
    pub lease: String,
}

/// Reads the site's name, role and Lease from the text of a settings file. Other settings are not checked.
pub fn installed_site(text: &str, name: &str) -> Result<InstalledSite, SettingsError> {
    let name: Arc<str> = name.into();
    let root = Node::parse(text, &name).map_err(|finding| SettingsError::new(vec![*finding]))?;
    let (document, locations, _) = field::locate(&name, Some(&root));
    let mut layers = Layers::new(name, locations, []);
    let (site, host) = (site::read(&mut layers, &document.site, &document.sources), &document.sources.kubernetes);
    if !layers.findings.is_empty() {
        return Err(SettingsError::new(layers.findings));
    }
    Ok(InstalledSite {
        name: site.name.value,
        is_agent: site.role.value == SiteRole::Agent,
        joins: site.join.value,
        system_namespace: layers.value(&host.system_namespace, SYSTEM_NAMESPACE.to_owned()).value,
        lease: kubernetes::read(&mut layers, host, &Flags::default()).lease_name.value,
    })
}
