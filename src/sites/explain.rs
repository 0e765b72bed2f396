//! The causes of an answer that never reach the engine: copies that are not in force, and the limits of agents.

use std::iter::successors;

use mcdns_dns::OwnerName;
use mcdns_engine::{Engine, Explanation};
use mcdns_model::{ObjectKey, RecordId, Resource, site::SiteRole};

use crate::{Sites, limits};

/// The most agents that one explanation names.
const MAX_AGENTS: usize = 3;

impl Sites {
    /// Adds hints to an explanation of the engine.
    pub fn explain(&self, engine: &Engine, mut explanation: Explanation) -> Explanation {
        let record =
            explanation.record.as_ref().and_then(|_| owners(&explanation.name).find_map(|one| engine.owner_of(&one)));
        for (key, conflict) in self.config.conflicts() {
            let spec = self.config.spec_at(key, &conflict.site);
            if spec.is_some_and(|spec| concerns(key, spec, &explanation, record.as_ref())) {
                let (kind, name) = (key.kind.as_str(), key.namespaced_name());
                explanation.hints.push(format!("{kind} {name}: {conflict}; {}", conflict.remedy()));
            }
        }
        if record.is_some() || explanation.zone.as_ref().is_some_and(|apex| *apex != explanation.name) {
            explanation.hints.extend(self.limit_hints(&explanation.name, record.as_ref()));
        }
        explanation
    }

    /// Names the agents that may have addresses for the name and may not report them, the likeliest first.
    fn limit_hints(&self, name: &OwnerName, record: Option<&RecordId>) -> Vec<String> {
        let is_meant =
            |namespace: &str| record.map_or(has_label(name, namespace), |one| *one.name.namespace == *namespace);
        let mut agents = Vec::new();
        for (site, peer) in self.roster.peers().iter().filter(|(_, peer)| peer.link.role == SiteRole::Agent) {
            let is_permitted = peer.link.namespaces.as_ref().is_none_or(|all| all.iter().any(|one| is_meant(one)));
            let is_matched = peer.unmatched_limits().is_empty();
            // A name without a record may also be in a cluster that the Site does not list.
            if !is_permitted || !is_matched || record.is_none() {
                agents.push((is_matched, is_permitted, limits::describe(site, &peer.link)));
            }
        }
        agents.sort();
        let more = (agents.len() > MAX_AGENTS).then(|| "`mcdns sites` shows the limits of further agents".to_owned());
        agents.iter().take(MAX_AGENTS).map(|(.., text)| format!("{text}; {}", limits::REMEDY)).chain(more).collect()
    }
}

/// Returns a name, and then the wildcards that may answer for it.
fn owners(name: &OwnerName) -> impl Iterator<Item = OwnerName> {
    let wildcards = successors(name.parent(), OwnerName::parent).filter_map(|parent| parent.child(b"*").ok());
    [name.clone()].into_iter().chain(wildcards)
}

fn has_label(name: &OwnerName, label: &str) -> bool {
    name.labels().any(|one| one.eq_ignore_ascii_case(label.as_bytes()))
}

/// Whether a spec may change the answer if it were in force. `record` has the name now.
fn concerns(key: &ObjectKey, spec: &Resource, explanation: &Explanation, record: Option<&RecordId>) -> bool {
    let name = &explanation.name;
    let is_owner = |text: &str| OwnerName::parse(text).is_ok_and(|owner| owners(name).any(|one| one == owner));
    let is_called = |object: &str| {
        record.is_some_and(|one| one.name.namespace == key.namespace && *one.name.name == *object)
            || has_label(name, object) && has_label(name, &key.namespace)
    };
    match spec {
        Resource::TrafficPolicy(policy) => policy.targets.iter().any(|target| is_called(&target.name.name)),
        Resource::ServiceRecord(spec) => {
            let has_prefix = name.to_string().starts_with(&format!("{}.", spec.dns_prefix.to_lowercase()));
            is_called(&key.name) || is_called(&spec.external_name) || has_prefix
        }
        Resource::IngressRecord(spec) => spec.hosts.iter().any(|host| is_owner(host)),
        Resource::DnsEndpoint(entries) => entries.iter().any(|entry| is_owner(&entry.rrset.owner)),
        Resource::Domain(domain) => OwnerName::parse(&domain.domain).is_ok_and(|apex| name.is_at_or_below(&apex)),
        Resource::Drain(drain) => {
            explanation.record.iter().flat_map(|record| &record.clusters).any(|one| *one.cluster == *drain.cluster)
        }
        _ => is_called(&key.name),
    }
}
