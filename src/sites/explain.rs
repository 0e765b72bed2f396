//! Adds hints about linked sites to `mcdns explain`.
//!
//! A name can be missing because one site's copy of an object has lost to another site's, or because an agent may not
//! report a workload. The engine sees neither. This module decides which of these causes may concern a name.

use std::iter::successors;

use mcdns_dns::OwnerName;
use mcdns_engine::{Explanation, Inspector};
use mcdns_model::{ObjectKey, RecordId, Resource, collections::StableSort as _, help, site::SiteRole};

use crate::{Sites, agent_limits};

/// The most agents that one explanation names.
const MAX_AGENTS: usize = 3;

impl Sites {
    /// Adds hints to an explanation of the engine.
    pub fn explain(&self, inspector: &Inspector<'_>, mut explanation: Explanation) -> Explanation {
        let record = if explanation.record.is_some() {
            name_and_wildcards(&explanation.name).find_map(|owner| inspector.owner_of(&owner))
        } else {
            None
        };
        for (key, conflict) in self.config.conflicts() {
            let spec = self.config.spec_at(key, &conflict.site);
            if spec.is_some_and(|spec| may_affect(key, spec, &explanation, record.as_ref())) {
                let kind = key.kind.as_str();
                let name = key.namespaced_name();
                explanation.hints.push(help!("{kind} {name}: {conflict}; {}", conflict.remedy()));
            }
        }
        if let Some(policy) = record.as_ref().and_then(|record| inspector.traffic().governing_policy(record)) {
            let refused =
                self.edits.findings().filter(|one| one.key().is_some_and(|key| key.namespaced_name() == *policy));
            explanation.add_hints(
                refused
                    .map(|one| help!("an edit of TrafficPolicy {policy} is refused: {}", one.summary_with_commands())),
            );
        }
        if record.is_some() || explanation.zone.as_ref().is_some_and(|apex| *apex != explanation.name) {
            explanation.add_hints(self.limit_hints(&explanation.name, record.as_ref()));
        }
        explanation
    }

    /// Returns hints for the agents whose limits may exclude addresses of the name, most likely first.
    fn limit_hints(&self, name: &OwnerName, record: Option<&RecordId>) -> Vec<String> {
        let matches_namespace =
            |namespace: &str| record.map_or(has_label(name, namespace), |record| *record.name.namespace == *namespace);
        let mut agents = Vec::new();
        for (site, peer) in self.roster.peers().iter().filter(|(_, peer)| peer.link.role == SiteRole::Agent) {
            let is_permitted = peer
                .link
                .namespaces
                .as_ref()
                .is_none_or(|all| all.iter().any(|namespace| matches_namespace(namespace)));
            let is_matched = peer.unmatched_limits().is_empty();
            // A name that no record owns may also be in a cluster that the Site does not list.
            if !is_permitted || !is_matched || record.is_none() {
                agents.push((is_matched, is_permitted, agent_limits::describe(site, &peer.link)));
            }
        }
        agents.stable_sort();
        let more = (agents.len() > MAX_AGENTS).then(|| "`mcdns sites` shows the limits of further agents".to_owned());
        agents
            .iter()
            .take(MAX_AGENTS)
            .map(|(.., text)| format!("{text}; {}", agent_limits::remedy().as_str()))
            .chain(more)
            .collect()
    }
}

/// Returns a name, and then the wildcards that may answer for it.
fn name_and_wildcards(name: &OwnerName) -> impl Iterator<Item = OwnerName> {
    let wildcards = successors(name.parent(), OwnerName::parent).filter_map(|parent| parent.child(b"*").ok());
    [name.clone()].into_iter().chain(wildcards)
}

fn has_label(name: &OwnerName, label: &str) -> bool {
    name.labels().any(|other| other.eq_ignore_ascii_case(label.as_bytes()))
}

/// Whether a superseded spec could change the answer if it applied. `record` is the current owner of the name.
fn may_affect(key: &ObjectKey, spec: &Resource, explanation: &Explanation, record: Option<&RecordId>) -> bool {
    let name = &explanation.name;
    let is_owner =
        |text: &str| OwnerName::parse(text).is_ok_and(|owner| name_and_wildcards(name).any(|other| other == owner));
    let matches_object = |object: &str| {
        record.is_some_and(|record| record.name.namespace == key.namespace && *record.name.name == *object)
            || has_label(name, object) && has_label(name, &key.namespace)
    };
    match spec {
        Resource::TrafficPolicy(policy) => policy.targets.iter().any(|target| matches_object(&target.name.name)),
        Resource::ServiceRecord(spec) => {
            let has_prefix = name.to_string().starts_with(&format!("{}.", spec.dns_prefix.to_lowercase()));
            matches_object(&key.name) || matches_object(&spec.external_name) || has_prefix
        }
        Resource::IngressRecord(spec) => spec.hosts.iter().any(|host| is_owner(host)),
        Resource::DnsEndpoint(entries) => entries.iter().any(|entry| is_owner(&entry.rrset.owner)),
        Resource::Domain(domain) => OwnerName::parse(&domain.domain).is_ok_and(|apex| name.is_at_or_below(&apex)),
        Resource::Drain(drain, _) => {
            explanation.record.iter().flat_map(|record| &record.clusters).any(|row| *row.cluster == *drain.cluster)
        }
        _ => matches_object(&key.name),
    }
}
