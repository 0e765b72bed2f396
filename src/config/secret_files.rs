//! Rereads the files with TSIG and cookie secrets, without applying edits of the settings file.

use std::{fmt, fs, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::check::Finding;
use mcdns_serve::Key;

use crate::{
    Settings, SettingsError, field, keys,
    layers::Layers,
    tree::{Content, Node},
};

/// `serve.keys` and `serve.cookies` as they were when the settings were accepted.
#[derive(Clone, Default)]
pub(super) struct SecretSections {
    file: Arc<str>,
    root: Option<Node>,
    /// The name of each entry of `serve.keys`, in file order. Keys are matched by name, because a library caller may
    /// have reordered or edited [`Settings::keys`].
    key_names: Vec<OwnerName>,
}

impl SecretSections {
    pub(super) fn new(file: Arc<str>, mut root: Option<Node>, keys: &[Key]) -> Self {
        if let Some(Node { content: Content::Map(sections), .. }) = &mut root {
            sections.retain_mut(|(key, section)| match (key.text.as_str(), &mut section.content) {
                ("serve", Content::Map(entries)) => {
                    entries.retain(|(key, _)| matches!(key.text.as_str(), "keys" | "cookies"));
                    true
                }
                _ => false,
            });
        }
        Self { file, root, key_names: keys.iter().map(|key| key.name().clone()).collect() }
    }
}

/// Omits the content, which may include secrets.
impl fmt::Debug for SecretSections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecretSections").finish_non_exhaustive()
    }
}

impl Settings {
    /// Rereads each `secretFile`. Returns whether a secret has changed, and a finding for each unusable file, whose
    /// previous secret stays in use. Inline secrets and those from pipes or devices are left as they are.
    pub fn reread_secrets(&mut self) -> (bool, Vec<Finding>) {
        let SecretSections { file, root, key_names } = &self.secret_sections;
        let (document, locations, _) = field::locate(file, root.as_ref());
        let mut layers = Layers::new(Arc::clone(file), locations, self.source.environment.iter().cloned());
        let mut changed = false;
        for (entry, name) in document.serve.keys.iter().zip(key_names) {
            if layers.text(&entry.secret_file).is_none_or(is_special_file) {
                continue;
            }
            let Some(current) = self.keys.iter_mut().find(|key| key.name() == name) else { continue };
            let Some(key) = keys::read(&mut layers, std::slice::from_ref(entry)).valid.pop() else { continue };
            if key.name() == current.name() {
                changed |= key != *current;
                *current = key;
            } else {
                // A renamed key is rejected, because update permissions and transfer rules refer to the old name.
                let message = format!("now has the key `{}` instead of `{}`", key.name(), current.name());
                layers.refuse(&entry.secret_file, &message, "keep the name, or add the new key to serve.keys");
            }
        }
        if let Some((_, secrets)) = layers.parse_unless(&document.serve.cookies.secret_file, is_special_file) {
            changed |= self.server.cookie_secrets.as_ref() != Some(&secrets);
            self.server.cookie_secrets = Some(secrets);
        }
        (changed, SettingsError::new(layers.findings).findings)
    }
}

/// Whether a path is a pipe, socket or device, which could block the reader. A missing file or a directory does not
/// count, because reading it fails at once and should give a finding.
fn is_special_file(path: &str) -> bool {
    fs::metadata(path).is_ok_and(|metadata| !metadata.is_file() && !metadata.is_dir())
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, thread, time::Duration};

    use mcdns_serve::Algorithm;
    use tempfile::TempDir;

    use super::*;
    use crate::Flags;

    /// Settings with an inline key, a key in the file `key`, and this section `serve.cookies`.
    fn settings(cookies: &str) -> (TempDir, Settings) {
        let directory = tempfile::tempdir().unwrap();
        let path = |name| directory.path().join(name);
        let keys = "[{name: inline, secret: b2xk}, {name: file, secretFile: 'DIR/key'}]";
        let text = format!("version: 1\nserve:\n  keys: {keys}\n  cookies: {cookies}\n");
        fs::write(path("settings.yaml"), text.replace("DIR", directory.path().to_str().unwrap())).unwrap();
        fs::write(path("key"), "b2xk").unwrap();
        fs::write(path("cookies"), "ab".repeat(16)).unwrap();
        let settings = Settings::resolve(Some(&path("settings.yaml")), [], &Flags::default()).unwrap();
        (directory, settings)
    }

    #[test]
    fn edits_of_inline_secrets_survive_a_reread() {
        let (directory, mut settings) = settings("{secret: 'abababababababababababababababab'}");
        settings.keys[0] = Key::new("inline".parse().unwrap(), Algorithm::HmacSha256, b"edited".to_vec());
        settings.keys.reverse();
        settings.server.cookie_secrets = None;
        fs::write(directory.path().join("key"), "bmV3").unwrap();
        assert_eq!(settings.reread_secrets(), (true, Vec::new()));
        assert_eq!(settings.keys[0].secret(), b"new");
        assert_eq!(settings.keys[1].secret(), b"edited");
        assert!(settings.server.cookie_secrets.is_none());
    }

    #[test]
    fn missing_files_are_reported_and_named_pipes_are_not_opened() {
        let (directory, mut settings) = settings("{secretFile: 'DIR/cookies'}");
        let files = ["key", "cookies"].map(|name| directory.path().join(name));
        fs::write(&files[1], "cd".repeat(16)).unwrap();
        assert_eq!(settings.reread_secrets(), (true, Vec::new()));

        files.iter().try_for_each(fs::remove_file).unwrap();
        let (changed, findings) = settings.reread_secrets();
        assert_eq!((changed, findings.len()), (false, 2));

        for file in &files {
            nix::unistd::mkfifo(file, nix::sys::stat::Mode::S_IRWXU).expect("a named pipe");
        }
        let (sender, result) = mpsc::channel();
        thread::spawn(move || sender.send(settings.reread_secrets()));
        assert_eq!(result.recv_timeout(Duration::from_mins(1)), Ok((false, Vec::new())));
    }
}
