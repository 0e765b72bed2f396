//! Conditions for the statuses of Domains and KubeFedClusters.
//!
//! A Domain is *Ready* when its zone is served under its own name: it is neither outside the system namespace, nor
//! without a usable `domain`, nor behind an older Domain of the same apex. It is *Held* while a bulk loss of objects in
//! the host is held (`hold/`): an annotation on any Domain of the system namespace releases that, so every Domain has
//! the condition. The KubeFedCluster has it for losses in a member.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    DomainFact, DomainRules, NamespacedName, Object, ObjectKey, Observation, RecordId, Resource, ResourceKind, Scope,
    check::{Diagnostic, FindingCode},
};

use super::{engine::Engine, status::RecordCondition};
use crate::store::Model;

impl Engine {
    /// Conditions of every known Domain: `Ready`, and `Held` if a loss in the host is held.
    pub fn domain_statuses(&self) -> BTreeMap<NamespacedName, (&Arc<Object>, Vec<RecordCondition>)> {
        let wrong: BTreeMap<&ObjectKey, &Diagnostic> =
            self.zones.findings.iter().filter_map(|one| domain_fault(one)).collect();
        let mut conditions = BTreeMap::new();
        for (key, object) in &self.model.domains {
            let Resource::Domain(fact) = &object.resource else { continue };
            let about = ObjectKey::host(ResourceKind::Domain, &key.namespace, &key.name);
            let mut own = vec![ready(&fact.domain, wrong.get(&about).copied())];
            if key.namespace == self.options.system_namespace {
                own.extend(self.holds.domain_condition(&about, &self.model));
            }
            conditions.insert(key.clone(), (object, own));
        }
        conditions
    }

    /// True if the record is gone from the host and only stays in force because its loss is held.
    pub fn is_record_held(&self, key: &RecordId) -> bool {
        key.object_key().is_some_and(|key| self.holds.contains(&key))
    }

    /// Every record for which [`Engine::is_record_held`] is true, except those that are still settling.
    pub fn held_record_ids(&self) -> BTreeSet<RecordId> {
        self.holds.of_host().filter_map(RecordId::of).collect()
    }

    /// Records whose rank among rivals has changed although they have not: they are back, or were just put on hold.
    pub(super) fn returned(&mut self, accepted: &[Observation]) -> Vec<RecordId> {
        let mut changed = self.holds.take_newly_held();
        let back = accepted.iter().filter(|one| one.object.is_some() && one.key.scope == Scope::Host);
        let records = back.filter_map(|one| RecordId::of(&one.key));
        let is_behind = |key: &RecordId| self.records.get(key).is_some_and(|state| state.claimant.is_held());
        changed.extend(records.filter(|key| is_behind(key) && !self.is_record_held(key)));
        changed
    }
}

/// Lets each Domain keep its zone when its `domain` becomes invalid: a typo must not cost every name of the zone. The
/// same goes for its rules.
pub(super) fn keep_zones(observations: &mut [Observation], model: &Model) {
    let is_valid = |domain: &str| OwnerName::parse_host(domain, false).is_ok();
    for observation in observations {
        let Some(object) = &observation.object else { continue };
        if let Some((_, Resource::DomainRules(before))) = model.resource_at(&observation.key)
            && (before.invalid.is_none() || before.is_previous)
            && let Resource::DomainRules(new) = &object.resource
            && new.invalid.is_some()
            && !new.is_previous
        {
            let rules = DomainRules { invalid: new.invalid.clone(), is_previous: true, ..DomainRules::clone(before) };
            let fact = Resource::DomainRules(rules.into());
            observation.object = Some(Arc::new(object.with_resource(fact)));
            continue;
        }
        let Resource::Domain(fact) = &object.resource else { continue };
        let before = model.host_object(&observation.key).map(|before| &before.resource);
        if let Some(Resource::Domain(before)) = before
            && let domain = &before.domain
            && is_valid(domain)
            && !is_valid(&fact.domain)
        {
            let refused = Some(fact.domain.clone());
            let fact =
                Resource::Domain(DomainFact { domain: domain.clone(), refused, ..DomainFact::clone(fact) }.into());
            observation.object = Some(Arc::new(object.with_resource(fact)));
        }
    }
}

/// The Domain that a finding keeps from being served under its own name, or with its own rules.
fn domain_fault(finding: &Diagnostic) -> Option<(&ObjectKey, &Diagnostic)> {
    let counts = matches!(
        finding.code,
        FindingCode::DomainNamespace | FindingCode::DomainName | FindingCode::DomainShared | FindingCode::WrongObject
    );
    finding.key().filter(|_| counts).map(|key| (key, finding))
}

fn ready(domain: &str, wrong: Option<&Diagnostic>) -> RecordCondition {
    let (reason, message) = match wrong {
        None => ("Served", format!("the zone {domain} is served")),
        Some(finding) => {
            let reason = match finding.code {
                FindingCode::DomainNamespace => "DomainNamespace",
                FindingCode::DomainName => "DomainName",
                FindingCode::WrongObject => "RulesInvalid",
                _ => "DomainShared",
            };
            let field = finding.field.as_ref().filter(|_| finding.code == FindingCode::WrongObject);
            let field = field.map_or_else(String::new, |field| format!("{field}: "));
            let help = finding.help.as_ref().map_or_else(String::new, |help| format!("; {help}"));
            (reason, format!("{field}{}{help}", finding.message))
        }
    };
    // The names of a younger Domain with the same apex, or of one with invalid rules, are served all the same.
    let served =
        wrong.is_none_or(|finding| matches!(finding.code, FindingCode::DomainShared | FindingCode::WrongObject));
    RecordCondition { condition_type: "Ready", status: served, reason, message }
}
