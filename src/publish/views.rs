//! The split-horizon view that each publisher reads, and the levels (regional or availability zone names) that it
//! omits.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_engine::{Engine, ServedView};
use mcdns_model::collections::{CollectBTree as _, SortedMap};
use serde::Serialize;

use crate::levels::OmittedLevels;

/// The `view` and `levels` of each entry of `publish.to`, by the name of the entry.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(transparent)]
pub struct PublisherViews {
    views: Arc<BTreeMap<String, String>>,
    #[serde(skip)]
    omitted: Arc<SortedMap<String, OmittedLevels>>,
}

impl PublisherViews {
    /// Sets the levels that each publisher omits.
    #[must_use]
    pub fn omitting(self, omitted: SortedMap<String, OmittedLevels>) -> Self {
        Self { omitted: Arc::new(omitted), ..self }
    }

    /// Returns the levels that a publisher omits.
    pub fn omitted(&self, publisher: &str) -> &OmittedLevels {
        self.omitted.get(publisher).unwrap_or(OmittedLevels::NONE)
    }

    /// Whether no publisher has a view.
    pub fn is_empty(&self) -> bool {
        self.views.is_empty()
    }

    /// Returns the name of a publisher's view.
    pub fn of(&self, publisher: &str) -> Option<&str> {
        self.views.get(publisher).map(String::as_str)
    }

    /// Returns the view that a publisher reads. A publisher that names none of the configured views gets `None`.
    pub fn engine<'e>(&self, engine: &'e Engine, publisher: &str) -> Option<ServedView<'e>> {
        engine.in_view(self.of(publisher))
    }

    /// Whether `served` is the view that a publisher reads.
    pub fn reads(&self, served: &ServedView<'_>, publisher: &str) -> bool {
        self.of(publisher) == served.view().map(|view| &*view.name)
    }
}

impl FromIterator<(String, String)> for PublisherViews {
    fn from_iter<T: IntoIterator<Item = (String, String)>>(views: T) -> Self {
        Self { views: Arc::new(views.into_iter().collect_btree()), omitted: Arc::default() }
    }
}

#[cfg(test)]
mod tests {
    use mcdns_engine::Setup;
    use mcdns_model::view::View;

    use super::*;

    #[test]
    fn no_publisher_reads_the_union_of_views() {
        let view = View { name: "public".into(), clients: None, addresses: None };
        let engine = Engine::new(Setup { views: vec![view], ..Setup::default() });
        let views = PublisherViews::from_iter([("a".into(), "public".into()), ("b".into(), "other".into())]);
        assert_eq!(["a", "b", "c"].map(|publisher| views.engine(&engine, publisher).is_some()), [true, false, false]);
    }
}
