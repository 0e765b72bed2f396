//! Tells the deletion guard which names existed before the current batch of changes.
//!
//! The guard holds a deletion, or an edit of a Domain, that would remove most names. It runs before names are
//! recomputed, and counts the loss with these methods.

use mcdns_dns::OwnerName;
use mcdns_model::{EndpointId, RecordId};

use super::{Layer, record_state::RecordState, zones::DomainInfo};
use crate::{
    facts::Facts,
    guard::{NameLoss, PreviousNames},
    store::DomainVersion,
};

impl PreviousNames for Layer {
    fn has_no_claims(&self, record: &RecordId) -> bool {
        self.records.get(record).is_some_and(|state| state.claims.is_empty())
    }

    fn has_no_names(&self, endpoint: &EndpointId) -> bool {
        self.foreign.has_no_names(endpoint)
    }

    fn target_users(&self, record: &RecordId) -> Vec<&RecordId> {
        let names = self.records.get(record).into_iter().flat_map(RecordState::names);
        names.filter_map(|name| self.target_users.of(&name.to_string())).flatten().collect()
    }

    fn lost_by_edit(&self, old: &DomainVersion, new: &DomainVersion, facts: &Facts) -> NameLoss {
        let zones = &self.scope.zones;
        let system = &facts.options().system_namespace;
        let old = DomainInfo::of(old);
        let new = DomainInfo::of(new);
        let mut loss = NameLoss::default();
        // `namespace` is `None` for objects that the Domain's rules on namespaces do not apply to. `moves` is true for
        // the global, region and availability-zone names of Services in this Domain, which move when its zone changes.
        let mut count = |name: &OwnerName, namespace: Option<&str>, moves: bool| {
            let admits = |domain| namespace.is_none_or(|namespace| zones.admits_alone(domain, namespace, name));
            let mut above = zones.with_domains_above(name).peekable();
            if above.peek().is_some_and(|zone| zone.apex == old.apex) && admits(&old) {
                let is_kept = match name.is_at_or_below(&new.apex) {
                    _ if moves && old.apex != new.apex => false,
                    true => admits(&new),
                    false => above.flat_map(|zone| &zone.domains).any(|other| other.name != old.name),
                };
                loss.add(!is_kept);
            }
        };
        let model = self.scope.model(facts);
        for (key, state) in &self.records {
            let template = model.workload(key).and_then(|workload| workload.claim()?.names.template());
            let moves = template.is_some_and(|template| *template.domain_ref == old.name);
            // The service names of another Domain in the same zone depend on the edited Domain's rules, but not on its
            // zone, so they do not count if the zone changes.
            if template.is_none() || moves || old.apex == new.apex {
                state.claims.iter().for_each(|claim| count(&claim.name, Some(&key.name.namespace), moves));
            }
        }
        for (key, names) in self.foreign.names_by_object() {
            let tenant = Some(&*key.name.namespace).filter(|one| **one != **system && !key.is_from_webhook(system));
            for name in names {
                count(name, tenant, false);
            }
        }
        loss
    }
}
