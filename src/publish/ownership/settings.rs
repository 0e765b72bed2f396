//! Settings of the TXT records that say which writer owns each record set. They are the same for every provider that
//! uses such records.

use std::path::PathBuf;

use mcdns_plan::ManagerId;
use serde::Deserialize;

use super::{Naming, Seal, TxtRegistry};
use crate::SettingError;

/// `ownership` in the section of a provider.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct OwnershipSettings {
    /// `--txt-prefix` of external-dns: ownership records with these prefixes are read too.
    pub prefix: Vec<String>,
    /// `--txt-suffix`.
    pub suffix: String,
    /// `--txt-wildcard-replacement`.
    pub wildcard_replacement: String,
    /// Also write ownership records with the first `prefix`, `suffix` and `wildcard_replacement`, instead of the
    /// default format.
    pub write: bool,
    /// Owners whose records are taken over: those of an external-dns that this replica replaces.
    pub former_owners: Vec<String>,
    /// File with the key of encrypted values: 32 characters, or base64 of 32 octets.
    pub key_file: Option<PathBuf>,
    /// Write values encrypted.
    pub encrypt: bool,
}

impl OwnershipSettings {
    /// Builds the registry for these settings.
    pub fn to_registry(&self, manager: ManagerId) -> Result<TxtRegistry, SettingError> {
        let mut registry = TxtRegistry::new(manager);
        let prefixes = self.prefix.iter().map(String::as_str).chain(self.prefix.is_empty().then_some(""));
        for (index, prefix) in prefixes.enumerate() {
            let naming = Naming::new(prefix, &self.suffix, Some(&self.wildcard_replacement)).map_err(|error| {
                SettingError::new("suffix", error.to_string()).with_help("set either prefix or suffix")
            })?;
            if self.write && index == 0 {
                registry = registry.writing(naming);
            } else if Naming::new("", "", None).as_ref() != Ok(&naming) {
                registry = registry.reading(naming);
            }
        }
        for owner in &self.former_owners {
            registry = registry.formerly(owner);
        }
        match &self.key_file {
            Some(file) => {
                let refused = |why: String| {
                    SettingError::new("keyFile", format!("{}: {why}", file.display()))
                        .with_help("name a file with the key")
                };
                let text = std::fs::read_to_string(file).map_err(|error| refused(error.to_string()))?;
                let seal = Seal::parse(text.trim_end()).map_err(|error| refused(error.to_string()))?;
                Ok(registry.sealed(seal, self.encrypt))
            }
            None if self.encrypt => Err(SettingError::new("encrypt", "there is no key").with_help("add keyFile")),
            None => Ok(registry),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use mcdns_dns::OwnerName;
    use mcdns_plan::Group;

    use super::*;

    fn registry(settings: &OwnershipSettings) -> Result<TxtRegistry, String> {
        settings.to_registry("prod".parse().expect("a manager")).map_err(|error| error.to_string())
    }

    fn txt_name(settings: &OwnershipSettings) -> String {
        let name = |text| OwnerName::parse(text).expect("a name");
        let set = mcdns_plan::RecordSet::data(mcdns_dns::RecordType::A, 60, [vec![192, 0, 2, 1].into()]);
        let group = Group::new(name("*.www.example.com"), [set]);
        let marks = registry(settings).expect("a registry").marks(&name("example.com"), &group).expect("marks");
        marks[0].owner.to_string()
    }

    #[test]
    fn a_custom_format_is_written_only_with_write() {
        let custom = OwnershipSettings {
            prefix: vec!["txt.".to_owned()],
            wildcard_replacement: "any".to_owned(),
            ..OwnershipSettings::default()
        };
        assert_eq!(txt_name(&OwnershipSettings::default()), "_owner-a._wildcard.www.example.com");
        assert_eq!(txt_name(&custom), "_owner-a._wildcard.www.example.com");
        assert_eq!(txt_name(&OwnershipSettings { write: true, ..custom }), "txt.a-any.www.example.com");
    }

    #[test]
    fn invalid_settings_name_their_key() {
        let error_of = |settings: OwnershipSettings| registry(&settings).map(|_| ()).expect_err("refused");
        let both =
            OwnershipSettings { prefix: vec!["a".to_owned()], suffix: "b".to_owned(), ..OwnershipSettings::default() };
        assert!(error_of(both).starts_with("suffix: "));
        assert!(error_of(OwnershipSettings { encrypt: true, ..OwnershipSettings::default() }).starts_with("encrypt: "));
        let missing =
            OwnershipSettings { key_file: Some(Path::new("no/such/file").into()), ..OwnershipSettings::default() };
        assert!(error_of(missing).starts_with("keyFile: no/such/file: "));
    }
}
