//! Conditions for the statuses of Domains and KubeFedClusters.
//!
//! A Domain is *Ready* when its zone is served under its own name: it is neither outside the system namespace, nor
//! without a usable `domain`, nor behind an older Domain of the same apex. It is *Held* while a bulk loss of objects in
//! the host is held (`hold/`): an annotation on any Domain of the system namespace releases that, so every Domain has
//! the condition. The KubeFedCluster has it for losses in a member.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    NamespacedName, Object, ObjectKey, Resource, ResourceKind,
    check::{Diagnostic, FindingCode},
};

use super::Inspector;
use crate::condition::RecordCondition;

impl<'a> Inspector<'a> {
    /// Conditions of every known Domain: `Ready`, and `Held` if a loss in the host is held.
    pub fn domain_statuses(&self) -> BTreeMap<NamespacedName, (&'a Arc<Object>, Vec<RecordCondition>)> {
        let wrong: BTreeMap<&ObjectKey, &Diagnostic> =
            self.layer.zones().findings.iter().filter_map(|one| domain_fault(one)).collect();
        let mut conditions = BTreeMap::new();
        for (key, object) in &self.layer.model().domains {
            let Resource::Domain(fact) = &object.resource else { continue };
            let about = ObjectKey::host(ResourceKind::Domain, &key.namespace, &key.name);
            let mut own = vec![ready(&fact.domain, wrong.get(&about).copied())];
            if key.namespace == self.facts.options().system_namespace {
                own.extend(self.guard.domain_condition(&about));
            }
            conditions.insert(key.clone(), (object, own));
        }
        conditions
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
