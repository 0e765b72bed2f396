//! The fields of a TrafficPolicy that some releases lack.
//!
//! A *schema* counts the releases that have added fields since 660c9e76, which has none. Linked sites compare it.

use super::{Failback, Policy};

/// A field that was added after release 660c9e76.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "`declaration` has the path of each")]
pub enum AddedField {
    Failback,
    Resume,
    ClientRules,
    Pin,
}

impl AddedField {
    /// All fields, from the oldest.
    pub const ALL: &[Self] = &[Self::Failback, Self::Resume, Self::ClientRules, Self::Pin];

    /// Its path, the schema that introduced it, and whether its effect differs between queries.
    const fn declaration(self) -> (&'static str, u32, bool) {
        match self {
            Self::Failback => ("spec.failover.failback", 1, false),
            Self::Resume => ("spec.failover.resume", 1, false),
            Self::ClientRules => ("spec.clientRules", 1, true),
            Self::Pin => ("spec.failover.pin", 2, false),
        }
    }

    /// Its path, such as `spec.failover.failback`.
    pub fn path(self) -> &'static str {
        self.declaration().0
    }

    /// Whether a release with this schema has the field.
    pub fn is_in(self, schema: Option<u32>) -> bool {
        schema >= Some(self.declaration().1)
    }

    /// Whether plain records cannot follow it.
    pub(crate) fn varies_by_query(self) -> bool {
        self.declaration().2
    }

    /// Returns a description if this field has no effect where only plain DNS records can be published.
    pub fn static_limitation(self) -> Option<String> {
        self.varies_by_query().then(|| plain_records_limitation(self.path()))
    }
}

impl Policy {
    /// The schema of this release.
    pub const SCHEMA: u32 = AddedField::ALL[AddedField::ALL.len() - 1].declaration().1;

    /// Returns the added fields that are set and route traffic. Publishers are asked whether they can express them.
    pub fn added_fields(&self) -> Vec<AddedField> {
        let routes = |field: &AddedField| match field {
            AddedField::Failback => self.failover.failback == Failback::Manual,
            AddedField::ClientRules => !self.client_rules.is_empty(),
            AddedField::Resume | AddedField::Pin => false,
        };
        AddedField::ALL.iter().copied().filter(routes).collect()
    }
}

pub(super) fn plain_records_limitation(paths: &str) -> String {
    format!("{paths}: plain records list all active pools")
}
