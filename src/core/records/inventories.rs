//! Adapts the findings about clusters to those that have no KubeFedCluster.

use super::Engine;
use crate::{
    check::{Diagnostic, FindingCode},
    discovery::Inventory,
    model::Kind,
};

impl Engine {
    /// Makes a finding about a cluster name the object that lists it. False if the finding does not apply to it.
    pub(super) fn adapt_to_inventory(&self, diagnostic: &mut Diagnostic) -> bool {
        let key = diagnostic.key().filter(|key| key.kind == Kind::Cluster);
        let key = key.filter(|key| key.namespace == self.options.system_namespace);
        let Some((name, state)) = key.and_then(|key| self.clusters.states.get_key_value(&key.name)) else {
            return true;
        };
        let (fact, finding) = (state.fact(), &mut diagnostic.finding);
        match (finding.code, fact.inventory()) {
            (FindingCode::ClusterUnready, _) if fact.is_under_traffic_control() => {
                "a Remedy of Karmada takes traffic away from the cluster".clone_into(&mut finding.message);
                finding.field = Some("status.remedyActions".to_owned());
                finding.help = Some("the cluster is used again once `TrafficControl` ends".to_owned());
            }
            (_, None) => return true,
            // These inventories supply addresses themselves.
            (FindingCode::ClusterUnobserved, Some(Inventory::Karmada | Inventory::Flomesh)) => return false,
            (FindingCode::ClusterUnready | FindingCode::ClusterUnobserved, Some(Inventory::ArgoCd)) => {
                (finding.field, finding.help) = (None, None);
            }
            (FindingCode::ClusterUnready, _) => finding.help = None,
            (FindingCode::ClusterCordoned, _) if !self.clusters.asked_cordons.contains_key(name) => {
                finding.help = Some("to undo that, remove the annotation".to_owned());
            }
            (FindingCode::LocalityMissing, Some(inventory)) if finding.field.is_some() => {
                let labels = "topology.kubernetes.io/region and topology.kubernetes.io/zone";
                (finding.field, finding.help) = match inventory {
                    Inventory::ArgoCd => (None, Some(format!("label its nodes or its Secret with {labels}"))),
                    _ => (Some("spec".to_owned()), Some("set the region and the availability zone".to_owned())),
                };
            }
            _ => {}
        }
        if let Some(entry) = fact.entry_key(name) {
            *diagnostic = diagnostic.finding.clone().with_subject(entry);
        }
        true
    }
}
