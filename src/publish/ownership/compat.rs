//! The settings of ownership TXT records in the form of earlier versions, which is kept for compatibility.

#![allow(deprecated, reason = "this module implements the released interface")]

use std::path::PathBuf;

use mcdns_plan::ManagerId;
use serde::Deserialize;

use super::{OwnershipSettings, TxtRegistry};

/// `ownership` in the section of a provider, with at most one prefix.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct TxtSettings {
    /// `--txt-prefix` of external-dns: ownership records with this prefix are read too.
    pub prefix: String,
    /// `--txt-suffix`.
    pub suffix: String,
    /// `--txt-wildcard-replacement`.
    pub wildcard_replacement: String,
    /// Also write ownership records with `prefix`, `suffix` and `wildcard_replacement`, instead of the default format.
    pub write: bool,
    /// Owners whose records are taken over: those of an external-dns that this replica replaces.
    pub former_owners: Vec<String>,
    /// File with the key of encrypted values: 32 characters, or base64 of 32 octets.
    pub key_file: Option<PathBuf>,
    /// Write values encrypted.
    pub encrypt: bool,
}

impl TxtSettings {
    /// Like [`OwnershipSettings::registry`].
    pub fn registry(&self, manager: ManagerId) -> Result<TxtRegistry, String> {
        let Self { prefix, suffix, wildcard_replacement, write, former_owners, key_file, encrypt } = self.clone();
        OwnershipSettings {
            prefix: vec![prefix],
            suffix,
            wildcard_replacement,
            write,
            former_owners,
            key_file,
            encrypt,
        }
        .registry(manager)
    }
}

impl OwnershipSettings {
    /// Like [`OwnershipSettings::to_registry`], with the error as text.
    pub fn registry(&self, manager: ManagerId) -> Result<TxtRegistry, String> {
        self.to_registry(manager).map_err(|error| error.to_string())
    }
}
