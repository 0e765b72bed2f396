//! Property 2. Each version of the policy has a higher TTL than the one before, so an answer shows which is in force.

use std::collections::BTreeMap;

use mcdns_dns::Ttl;
use mcdns_model::{
    Object, Resource,
    site::{CopyMode, Statement, StatementKey, config},
    traffic::{FailoverPolicy, Policy},
};

use crate::{
    linked_sites::{
        failback::network::{Network, Pod},
        world::policy_key,
    },
    site::reported_statement,
};

/// Makes the name of a cluster match nothing.
const TYPO: char = 'x';

pub(super) struct Versions {
    copies: CopyMode,
    /// `spec.failover` of every version that was written.
    written: BTreeMap<Ttl, FailoverPolicy>,
    /// The newest accepted version that each Pod, or a predecessor with its state directory, has read from its host.
    seen: BTreeMap<Pod, Ttl>,
}

/// Misspells the cluster of the first tier.
pub(super) fn misspell(failover: &mut FailoverPolicy) {
    let cluster = &mut failover.tiers[0].clusters[0];
    *cluster = format!("{cluster}{TYPO}").into();
}

pub(super) fn correct(failover: &mut FailoverPolicy) {
    let cluster = &mut failover.tiers[0].clusters[0];
    *cluster = cluster.trim_end_matches(TYPO).into();
}

fn is_misspelt(failover: &FailoverPolicy) -> bool {
    failover.tiers[0].clusters[0].ends_with(TYPO)
}

/// Returns the policy in a site's host cluster.
pub(super) fn copy_at(network: &Network, site: usize) -> &Policy {
    policy_of(&network.world.hosts[site].objects[&policy_key()])
}

fn policy_of(object: &Object) -> &Policy {
    let Resource::TrafficPolicy(policy) = &object.resource else { panic!("{object:?} is no policy") };
    policy
}

fn version_of(policy: &Policy) -> Ttl {
    policy.ttl.unwrap()
}

/// Returns the version in the report of `author` that the host cluster of `site` stores.
fn reported_version(network: &Network, site: usize, author: usize) -> Option<Ttl> {
    let key = StatementKey::Config(config::Key::Object(policy_key()));
    let statement = reported_statement(&network.world.hosts[site].reports[author], &key)?;
    let Statement::Config(config::Statement::Object(statement)) = &*statement else { return None };
    Some(version_of(policy_of(&statement.copy.as_ref()?.content.object)))
}

impl Versions {
    pub(super) fn new(network: &Network, copies: CopyMode) -> Self {
        let written = [(version_of(&network.policy), network.policy.failover.clone())].into();
        Self { copies, written, seen: BTreeMap::new() }
    }

    /// Makes a policy the next version.
    pub(super) fn add(&mut self, policy: Policy) -> Policy {
        let version = self.written.keys().next_back().unwrap() + 1;
        self.written.insert(version, policy.failover.clone());
        Policy { ttl: Some(version), ..policy }
    }

    pub(super) fn failover(&self, version: Ttl) -> &FailoverPolicy {
        &self.written[&version]
    }

    /// Notes that a Pod has read its site's copy. A starting Pod may not have checked the copy yet.
    pub(super) fn note_turn(&mut self, network: &Network, pod: Pod) {
        let copy = copy_at(network, pod.0);
        if network.replicas[&pod].is_ready() && !is_misspelt(&copy.failover) {
            self.seen.insert(pod, version_of(copy));
        }
    }

    pub(super) fn forget(&mut self, pod: Pod) {
        self.seen.remove(&pod);
    }

    /// For each site that a refused edit could affect, returns the newest version in its status and its reports.
    pub(super) fn newest_stored(&self, network: &Network) -> BTreeMap<usize, Ttl> {
        let mut newest = BTreeMap::new();
        for site in 0..network.sites {
            let authors = match self.copies {
                CopyMode::Own => vec![site],
                CopyMode::Newest => (0..network.sites).collect(),
            };
            if authors.iter().any(|&author| is_misspelt(&copy_at(network, author).failover)) {
                let in_status = version_of(policy_of(&network.world.hosts[site].last_valid[&policy_key()]));
                let reported = authors.into_iter().filter_map(|author| reported_version(network, site, author));
                newest.insert(site, reported.fold(in_status, Ttl::max));
            }
        }
        newest
    }

    /// Checks the version in a Pod's answer while an edit is refused.
    pub(super) fn check(&self, pod: Pod, answered: Ttl, stored: Ttl) {
        assert!(!is_misspelt(self.failover(answered)), "{pod:?} answers with the misspelt version {answered}");
        assert!(answered >= stored, "{pod:?} answers with version {answered}, but can read {stored}");
        let seen = self.seen.get(&pod).copied().unwrap_or_default();
        assert!(answered >= seen, "{pod:?} answers with version {answered}, but has seen {seen}");
    }
}
