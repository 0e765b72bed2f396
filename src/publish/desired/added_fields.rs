//! Publishes names whose TrafficPolicy uses fields that publishers cannot see.
//!
//! For compatibility, publishers receive a policy's spec in the form of an earlier version. An *added field* is a newer
//! one that this form lacks, such as `spec.failover.failback`.
//!
//! A provider that fails over by itself would ignore such a field. So the provider gets only the pools that mcdns has
//! chosen, and the publisher is asked which effects of the field are then lost. The exception is a [`ClientRouter`],
//! which gets the client rules beside the spec.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_engine::RoutedRule;
use mcdns_model::{
    NamespacedName,
    check::Severity,
    collections::{CollectBTree as _, SortedMap},
    traffic::AddedField,
};
use mcdns_plan::{CurrentName, Group, Omission, Ownership};

use crate::{ClientRouter, Publisher, RoutedName, RulesAtName, Translation, Unpublishable, WantedSource};

/// The added fields of the policies of some names, for one publisher.
pub(super) struct AddedFields<'a> {
    publisher: &'a dyn Publisher,
    by_policy: SortedMap<NamespacedName, Vec<AddedField>>,
    /// Empty unless the publisher is a [`ClientRouter`].
    client_rules: SortedMap<OwnerName, Vec<RoutedRule>>,
}

/// A name in a publisher's form.
pub(super) struct Translated {
    /// `None` if no record can be published.
    pub(super) translation: Option<Translation>,
    pub(super) omissions: Vec<Omission>,
    /// What the publisher leaves out of the name's policy.
    pub(super) limitations: Vec<(String, Severity)>,
}

impl<'a> AddedFields<'a> {
    pub(super) fn fetch(publisher: &'a dyn Publisher, source: &dyn WantedSource, names: &[RoutedName]) -> Self {
        let policies: BTreeSet<_> =
            names.iter().filter_map(|name| Some(name.policy.as_ref()?.source.clone())).collect_btree();
        let by_policy = if policies.is_empty() { SortedMap::new() } else { source.added_fields(policies) };
        let mut fields = Self { publisher, by_policy, client_rules: SortedMap::new() };
        let with_rules = names.iter().filter(|name| fields.router_of(name).is_some());
        let with_rules: BTreeSet<_> = with_rules.map(|name| name.wanted.owner.clone()).collect_btree();
        if !with_rules.is_empty() {
            fields.client_rules = source.client_rules(with_rules);
        }
        fields
    }

    /// Translates a name. `existing` is what the provider has there.
    pub(super) fn translate(&self, name: &mut RoutedName, existing: Option<&CurrentName>) -> Translated {
        if let Some(router) = self.router_of(name) {
            return self.translate_with_rules(router, name, existing);
        }
        let mut messages = self.restrict(name);
        let translate = |part: &RoutedName| self.publisher.translate_routed(part);
        let (translation, omissions) =
            if name.is_empty() { (None, Vec::new()) } else { name.largest_part(existing, translate) };
        if name.policy.is_some() {
            messages.extend(self.publisher.limitations(name));
        }
        let limitations = messages.into_iter().map(|message| (message, Severity::Warning)).collect();
        Translated { translation, omissions, limitations }
    }

    fn translate_with_rules(
        &self,
        router: &dyn ClientRouter,
        name: &RoutedName,
        existing: Option<&CurrentName>,
    ) -> Translated {
        let published: Option<&Group> = existing.filter(|one| one.ownership == Ownership::Ours).map(|one| &one.group);
        let rules = self.client_rules.get(&name.wanted.owner).map(|rules| RulesAtName { rules, published });
        let (translation, omissions) = name.largest_part(existing, |part| match rules {
            Some(rules) => router.translate_with_rules(part, rules),
            // The policy has just changed, which triggers another plan. The published addresses stay until then.
            None if part.policy.is_some() => Err(Unpublishable("its policy changed while it was read".to_owned())),
            None => self.publisher.translate_routed(part),
        });
        Translated {
            translation,
            omissions,
            limitations: rules.map(|rules| router.limitations_with_rules(name, rules)).unwrap_or_default(),
        }
    }

    /// Returns the added fields at a name. They do not apply at region and availability-zone names.
    fn of(&self, name: &RoutedName) -> &[AddedField] {
        let policy = name.policy.as_ref().filter(|policy| !policy.is_level);
        policy.and_then(|policy| self.by_policy.get(&policy.source)).map_or(&[], Vec::as_slice)
    }

    /// Returns the publisher's router if it can express all added fields at a name.
    fn router_of(&self, name: &RoutedName) -> Option<&'a dyn ClientRouter> {
        if self.of(name) == [AddedField::ClientRules] { self.publisher.client_router() } else { None }
    }

    /// Reduces the policy of a name to its active pools if it has added fields. Returns the publisher's limitations for
    /// those fields.
    fn restrict(&self, name: &mut RoutedName) -> Vec<String> {
        let fields = self.of(name);
        if !fields.is_empty()
            && let Some(policy) = &mut name.policy
        {
            let policy = Arc::make_mut(policy);
            policy.check = None;
            policy.healthy.clone_from(&policy.active);
            policy.candidates.clone_from(&policy.active);
        }
        fields.iter().filter_map(|field| self.publisher.added_field_limitation(*field)).collect()
    }
}
