//! Conditions for the statuses of Domains.
//!
//! A Domain is *Ready* if it is in the system namespace and has a valid `domain`. It is *Held* while the deletion guard
//! holds a mass deletion in the host. An annotation on any Domain of the system namespace releases that hold, so each
//! of them has the condition. Holds in a member appear on its KubeFedCluster instead.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    NamespacedName, Object, ObjectKey, Resource, ResourceKind,
    check::{Finding, FindingCode},
    collections::SortedMap,
};

use super::Inspector;
use crate::condition::RecordCondition;

impl<'a> Inspector<'a> {
    /// Returns the conditions of every known Domain: `Ready`, and those of the deletion guard.
    pub fn domain_statuses(&self) -> BTreeMap<NamespacedName, (&'a Arc<Object>, Vec<RecordCondition>)> {
        let faults: SortedMap<&ObjectKey, &Finding> =
            self.layer.zones().findings.iter().filter_map(|one| domain_fault(one)).collect();
        let mut conditions = BTreeMap::new();
        for (key, object) in &self.layer.model().domains {
            let Resource::Domain(fact) = &object.resource else { continue };
            let subject = ObjectKey::host(ResourceKind::Domain, &key.namespace, &key.name);
            let mut own = vec![ready(&fact.domain, faults.get(&subject).copied())];
            if key.namespace == self.facts.options().system_namespace {
                own.extend(self.guard.domain_conditions(&subject));
            }
            conditions.insert(key.clone(), (object, own));
        }
        conditions
    }
}

/// Returns a finding with the key of its Domain, if it belongs in that Domain's `Ready` condition.
fn domain_fault(finding: &Finding) -> Option<(&ObjectKey, &Finding)> {
    let is_relevant = matches!(
        finding.code,
        FindingCode::DomainNamespace | FindingCode::DomainName | FindingCode::DomainShared | FindingCode::WrongObject
    );
    if is_relevant { Some((finding.key()?, finding)) } else { None }
}

fn ready(domain: &str, fault: Option<&Finding>) -> RecordCondition {
    let (reason, message) = match fault {
        None => ("Served", format!("the zone {domain} is served")),
        Some(finding) => {
            let reason = match finding.code {
                FindingCode::DomainNamespace => "DomainNamespace",
                FindingCode::DomainName => "DomainName",
                FindingCode::WrongObject => "RulesInvalid",
                _ => "DomainShared",
            };
            let field = if finding.code == FindingCode::WrongObject { finding.field.as_ref() } else { None };
            let field = field.map_or_else(String::new, |field| format!("{field}: "));
            let help = finding.help.as_deref().map_or_else(String::new, |help| format!("; {help}"));
            (reason, format!("{field}{}{help}", finding.message))
        }
    };
    // A Domain's names are still served if an older Domain has the same apex, or if its rules are invalid.
    let served =
        fault.is_none_or(|finding| matches!(finding.code, FindingCode::DomainShared | FindingCode::WrongObject));
    RecordCondition { condition_type: "Ready", status: served, reason, message }
}
