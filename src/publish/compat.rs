//! The released items that have successors.

#![allow(deprecated, reason = "this module implements the released interface")]

use std::{collections::BTreeSet, path::PathBuf};

use mcdns_dns::OwnerName;
use mcdns_engine::{EmptyLevels, Engine, compat::Update};
use mcdns_model::compat::Diagnostic;
use mcdns_plan::{ManagerId, WantedName};
use serde::Deserialize;

use crate::{
    Limitation, NamesToPublish, Publishing, RoutedName,
    ownership::{OwnershipSettings, TxtRegistry},
};

/// The names that an engine without views wants published, with empty levels treated as given.
#[derive(Debug, Clone, Copy)]
pub struct EngineView<'e>(pub &'e Engine, pub EmptyLevels);

impl EngineView<'_> {
    /// All names of a zone; `None` if there is no such zone.
    pub fn all(self, apex: &OwnerName) -> Option<Vec<WantedName>> {
        NamesToPublish(&self.0.in_view(None)?, self.1).all(apex)
    }

    /// Those of `owners` that exist; `None` if there is no such zone.
    pub fn some(self, apex: &OwnerName, owners: &BTreeSet<OwnerName>) -> Option<Vec<WantedName>> {
        NamesToPublish(&self.0.in_view(None)?, self.1).some(apex, owners)
    }

    /// The given names, or all, with their routed sets; `None` if there is no such zone.
    pub fn routed(self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        NamesToPublish(&self.0.in_view(None)?, self.1).routed(apex, owners)
    }
}

impl Publishing {
    /// Like [`Publishing::note_update`].
    pub fn observed(&self, engine: &Engine, update: &Update) {
        self.note_update(engine, &update.into());
    }
}

impl Limitation {
    /// Like [`Limitation::diagnostic`].
    pub fn finding(&self) -> Diagnostic {
        (&self.diagnostic()).into()
    }
}

/// `ownership` in the section of a provider, with at most one prefix.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct TxtSettings {
    /// `--txt-prefix` of external-dns: marks with this prefix are read too.
    pub prefix: String,
    /// `--txt-suffix`.
    pub suffix: String,
    /// `--txt-wildcard-replacement`.
    pub wildcard_replacement: String,
    /// Also write marks with `prefix`, `suffix` and `wildcard_replacement`, instead of our own form.
    pub write: bool,
    /// Owners whose records count as ours: those of an external-dns that this program replaces.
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
