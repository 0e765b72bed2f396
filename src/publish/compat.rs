//! Public APIs of earlier versions, which are kept for compatibility. They call their replacements.

#![allow(deprecated, reason = "this module implements the released interface")]

use std::collections::BTreeSet;

use mcdns_dns::OwnerName;
use mcdns_engine::{EmptyLevels, Engine, compat::Update};
use mcdns_model::compat::Diagnostic;
use mcdns_plan::WantedName;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{Limitation, NamesToPublish, Publishing, RoutedName, SettingError, levels::OmittedLevels, parse_section};

/// The names to publish from an engine without views. [`EmptyLevels`] says how to publish regional and availability
/// zone names without addresses.
#[derive(Debug, Clone, Copy)]
pub struct EngineView<'e>(pub &'e Engine, pub EmptyLevels);

impl EngineView<'_> {
    /// All names of a zone; `None` if there is no such zone.
    pub fn all(self, apex: &OwnerName) -> Option<Vec<WantedName>> {
        NamesToPublish(&self.0.in_view(None)?, self.1, OmittedLevels::NONE).all(apex)
    }

    /// The names in `owners` that exist; `None` if there is no such zone.
    pub fn some(self, apex: &OwnerName, owners: &BTreeSet<OwnerName>) -> Option<Vec<WantedName>> {
        NamesToPublish(&self.0.in_view(None)?, self.1, OmittedLevels::NONE).some(apex, owners)
    }

    /// The given names, or all, with their record sets that have routing properties, such as weights; `None` if there
    /// is no such zone.
    pub fn routed(self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        NamesToPublish(&self.0.in_view(None)?, self.1, OmittedLevels::NONE).routed(apex, owners)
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

/// Like [`parse_section`], with the errors as text.
pub fn read_section<T: DeserializeOwned + Default>(section: &Value, help: &[(&str, &str)]) -> (T, Vec<String>) {
    let (section, errors) = parse_section(section, help);
    (section, SettingError::texts(errors))
}
