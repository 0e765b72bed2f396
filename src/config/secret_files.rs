//! Rereads the files with TSIG and cookie secrets, without applying edits of the settings file.

use std::{fmt, sync::Arc};

use mcdns_model::check::Finding;

use crate::{
    Settings, SettingsError, field, keys,
    layers::Layers,
    server,
    tree::{Content, Node},
};

/// `serve.keys` and `serve.cookies` as they were when the settings were accepted.
#[derive(Clone, Default)]
pub(super) struct SecretSections {
    file: Arc<str>,
    root: Option<Node>,
}

impl SecretSections {
    pub(super) fn new(file: Arc<str>, mut root: Option<Node>) -> Self {
        if let Some(Node { content: Content::Map(sections), .. }) = &mut root {
            sections.retain_mut(|(key, section)| match (key.text.as_str(), &mut section.content) {
                ("serve", Content::Map(entries)) => {
                    entries.retain(|(key, _)| matches!(key.text.as_str(), "keys" | "cookies"));
                    true
                }
                _ => false,
            });
        }
        Self { file, root }
    }
}

/// The sections can contain secrets.
impl fmt::Debug for SecretSections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecretSections").finish_non_exhaustive()
    }
}

impl Settings {
    /// Rereads each `secretFile`. Returns whether a secret has changed, and a finding for each unusable file, whose
    /// previous secret stays in use.
    #[doc(hidden)]
    pub fn reread_secrets(&mut self) -> (bool, Vec<Finding>) {
        let SecretSections { file, root } = &self.secret_sections;
        let (document, locations, _) = field::locate(file, root.as_ref());
        let mut layers = Layers::new(Arc::clone(file), locations, self.source.environment.iter().cloned());
        let mut changed = false;
        for (entry, current) in document.serve.keys.iter().zip(&mut self.keys) {
            let Some(key) = keys::read(&mut layers, std::slice::from_ref(entry)).whole.pop() else { continue };
            if key.name() == current.name() {
                changed |= key != *current;
                *current = key;
            } else {
                // Grants and transfer rules refer to the name.
                let message = format!("now has the key `{}` instead of `{}`", key.name(), current.name());
                layers.refuse(&entry.secret_file, &message, "keep the name, or add the new key to serve.keys");
            }
        }
        if let Some(secrets) = server::read_cookie_secrets(&mut layers, &document.serve.cookies) {
            changed |= self.server.cookie_secrets.as_ref() != Some(&secrets);
            self.server.cookie_secrets = Some(secrets);
        }
        (changed, SettingsError::new(layers.findings).findings)
    }
}
