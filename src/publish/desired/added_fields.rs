//! Policies with fields that are missing from the released spec, which publishers receive.
//!
//! A provider that fails over by itself would ignore such a field. So it gets only the pools that mcdns has chosen, and
//! is asked what that leaves out.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{NamespacedName, traffic::AddedField};

use crate::{Publisher, RoutedName, WantedSource};

/// The added fields of the policies of some names.
pub(super) struct AddedFields(BTreeMap<NamespacedName, Vec<AddedField>>);

impl AddedFields {
    pub(super) fn fetch(source: &dyn WantedSource, names: &[RoutedName]) -> Self {
        let policies: BTreeSet<_> =
            names.iter().filter_map(|name| Some(name.policy.as_ref()?.source.clone())).collect();
        Self(if policies.is_empty() { BTreeMap::new() } else { source.added_fields(policies) })
    }

    /// Reduces the policy of a name to its active pools if it has added fields. Returns the publisher's limitations for
    /// those fields. They do not apply at region and availability-zone names.
    pub(super) fn restrict(&self, publisher: &dyn Publisher, name: &mut RoutedName) -> Vec<String> {
        let Some(policy) = name.policy.as_mut().filter(|policy| !policy.is_level) else { return Vec::new() };
        let Some(fields) = self.0.get(&policy.source) else { return Vec::new() };
        let policy = Arc::make_mut(policy);
        policy.check = None;
        policy.healthy.clone_from(&policy.active);
        policy.candidates.clone_from(&policy.active);
        fields.iter().filter_map(|field| publisher.added_field_limitation(*field)).collect()
    }
}
