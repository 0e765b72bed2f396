//! The fields of a Domain that decide its names.
//!
//! The deletion guard compares these fields before and after an edit. If the edit would remove most names, it keeps the
//! earlier version in effect too.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{DomainRules, NamespacedName, Resource, ResourceKind, Scope, collections::CollectBTree as _};
use serde::{Deserialize, Serialize};

use super::Model;

/// The zone of a Domain at one time, and its rules on which namespaces may have which names.
///
/// Its JSON form is stored with a hold, and is part of the checksum that releases the hold.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct DomainVersion {
    /// The name of the Domain.
    pub(crate) domain: Arc<str>,
    pub(crate) zone: OwnerName,
    pub(crate) name_server: Option<String>,
    pub(crate) allowed_namespaces: Option<Arc<BTreeSet<Arc<str>>>>,
    pub(crate) rules: Arc<DomainRules>,
}

impl Model {
    /// Returns the current version of a Domain; `None` if it does not exist or has no valid zone.
    pub(crate) fn domain_version(&self, name: &NamespacedName) -> Option<DomainVersion> {
        let Resource::Domain(fact) = &self.domains.get(name)?.resource else { return None };
        let rules = match self.resource(ResourceKind::DomainRules, &Scope::Host, name) {
            Some((_, Resource::DomainRules(rules))) => DomainRules::clone(rules),
            _ => DomainRules::default(),
        };
        Some(DomainVersion {
            domain: name.name.clone(),
            zone: OwnerName::parse_host(&fact.domain, false).ok()?,
            name_server: fact.name_server.clone(),
            allowed_namespaces: fact
                .allowed_namespaces
                .as_ref()
                .map(|all| Arc::new(all.iter().cloned().collect_btree())),
            rules: DomainRules { invalid: None, is_previous: false, ..rules }.into(),
        })
    }
}
