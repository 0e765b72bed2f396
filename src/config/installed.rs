//! Reads the settings of an installation elsewhere, whose files are not on this machine.

use std::sync::Arc;

use mcdns_model::discovery::DiscoveryOptions;

use super::{SettingsError, discovery, field, layers::Layers, tree::Node};

/// Returns the options of discovery in the text of a settings file. `name` is its name in findings.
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
