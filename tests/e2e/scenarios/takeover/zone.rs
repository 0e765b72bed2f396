//! A hosted zone that external-dns and mcdns write in turn.

use std::{collections::BTreeSet, path::PathBuf};

use e2e::{Api, server::ApiServer, wait_for};
use serde_json::{Value, json};
use support::{
    external_dns,
    route53::{Action, AliasTarget, RecordSet, Route53, Routing, unlimited_quotas},
};

use super::workloads::HEALTH_CHECKS;

pub(super) const APEX: &str = "example.com";
/// The flags with which external-dns accepts the ownership records of mcdns.
pub(super) const RETURN_FLAGS: &str =
    "--txt-owner-id=prod --txt-prefix=_owner-%{record_type}. --txt-wildcard-replacement=_wildcard";

/// Record sets with all their fields, one on each line.
pub(super) type Sets = BTreeSet<String>;

/// A cluster with its own external-dns, whose owner ID is the cluster's name.
pub(super) struct Cluster {
    pub(super) name: &'static str,
    pub(super) api: Api,
    url: String,
    kubeconfig: PathBuf,
}

/// The only hosted zone of an account.
pub(super) struct Zone {
    route53: Route53,
    id: String,
}

impl Cluster {
    /// `kubeconfig` supplies the administrator's credentials.
    pub(super) fn new(name: &'static str, server: &ApiServer, kubeconfig: PathBuf) -> Self {
        Self { name, api: server.api.clone(), url: server.url(), kubeconfig }
    }
}

impl Zone {
    pub(super) fn empty() -> Self {
        let route53 = Route53::start();
        let id = route53.create_zone(APEX, false, &[]);
        for check in HEALTH_CHECKS {
            route53.add_health_check(check);
        }
        Self { route53, id }
    }

    /// Runs the external-dns of each cluster once.
    #[track_caller]
    pub(super) fn publish_with_external_dns(&self, clusters: &[Cluster]) {
        for cluster in clusters {
            self.run_external_dns(cluster, "sync", &format!("--txt-owner-id={}", cluster.name));
        }
    }

    /// Runs the external-dns of each cluster once, as the guide says for the way back.
    #[track_caller]
    pub(super) fn return_to_external_dns(&self, clusters: &[Cluster]) {
        for cluster in clusters {
            self.run_external_dns(cluster, "upsert-only", RETURN_FLAGS);
        }
    }

    /// Copies the ownership record of each alias of type A to the name at which external-dns 0.21 looks for it.
    pub(super) fn copy_ownership_of_aliases(&self) {
        for alias in self.route53.records(&self.id).iter().filter(|set| set.kind == "A" && set.alias.is_some()) {
            let name = format!("_owner-cname.{}", alias.name);
            self.route53.put_foreign(&self.id, RecordSet { name, ..self.ownership_of(alias) });
        }
    }

    /// Gives the ownership record of each failover set the role and the health check of that set.
    pub(super) fn restore_ownership_of_failover_sets(&self) {
        let is_failover = |set: &RecordSet| matches!(set.routing, Some(Routing::Failover(_)));
        for set in self.route53.records(&self.id).into_iter().filter(is_failover) {
            let weighted = self.ownership_of(&set);
            let restored = RecordSet { routing: set.routing, health_check: set.health_check, ..weighted };
            self.route53.put_foreign(&self.id, restored);
        }
    }

    /// The settings of a publisher that takes over from the external-dns of both clusters.
    pub(super) fn publisher(&self, policy: &str) -> Value {
        json!({"name": "aws", "zones": [APEX], "policy": policy,
            "route53": {"endpoint": self.route53.endpoint(), "region": "us-east-1", "quotas": unlimited_quotas(),
                "ownership": {"formerOwners": ["ohio", "tokyo"]}}})
    }

    /// Returns what clients get.
    pub(super) fn sets(&self) -> Sets {
        self.route53.records(&self.id).iter().filter(|set| is_for_clients(set)).map(|set| self.describe(set)).collect()
    }

    /// Returns the number of batches so far.
    pub(super) fn writes(&self) -> usize {
        self.route53.batches(&self.id).len()
    }

    /// Returns the sets for clients that any batch has created or updated.
    pub(super) fn ever_written(&self) -> Sets {
        let changes = self.route53.batches(&self.id).concat();
        let written = changes.iter().filter(|change| change.action != Action::Delete && is_for_clients(&change.set));
        written.map(|change| self.describe(&change.set)).collect()
    }

    /// Asserts that clients got these sets after each batch but the first `writes`.
    #[track_caller]
    pub(super) fn assert_unchanged_since(&self, writes: usize, expected: &Sets) {
        assert_same(&self.sets(), expected);
        for batch in &self.route53.batches(&self.id)[writes..] {
            let mut sets = expected.clone();
            for change in batch.iter().filter(|change| is_for_clients(&change.set)) {
                match change.action {
                    Action::Delete => sets.remove(&self.describe(&change.set)),
                    Action::Create | Action::Upsert => sets.insert(self.describe(&change.set)),
                };
            }
            assert_same(&sets, expected);
        }
    }

    #[track_caller]
    pub(super) fn until_sets(&self, what: &str, expected: &Sets) {
        wait_for(what, || compare(&self.sets(), expected));
    }

    /// Waits until every ownership record is that of mcdns, except for those of these host names.
    #[track_caller]
    pub(super) fn until_taken_over(&self, except: &[&str]) {
        let is_former = |text: &String| text.contains("external-dns/owner=") && !text.contains("owner=prod");
        wait_for("the takeover", || {
            let mut all = self.route53.records(&self.id);
            all.retain(|set| !except.iter().any(|host| set.name.contains(host)));
            let left: Vec<_> = all.iter().filter(|set| set.values.iter().any(is_former)).map(|set| &set.name).collect();
            if left.is_empty() { Ok(()) } else { Err(format!("{left:#?}")) }
        });
    }

    fn ownership_of(&self, set: &RecordSet) -> RecordSet {
        let name = format!("_owner-{}.{}", set.kind.to_lowercase(), set.name);
        let mut all = self.route53.records(&self.id).into_iter();
        let found = all.find(|other| other.name == name && other.set_identifier == set.set_identifier);
        found.unwrap_or_else(|| panic!("no ownership record for {set:?}"))
    }

    fn describe(&self, set: &RecordSet) -> String {
        let RecordSet { name, kind, set_identifier, routing, ttl, values, health_check, .. } = set;
        let identifier = set_identifier.as_deref().unwrap_or_default();
        // Route 53 treats the name in a CNAME as absolute, with or without the final dot.
        let values: BTreeSet<_> = values.iter().map(|value| value.trim_end_matches('.')).collect();
        let alias = self.final_alias(set);
        format!("{name} {kind} [{identifier}] {routing:?} {ttl:?} {values:?} {alias:?} {health_check:?}")
    }

    /// Follows an alias to another alias in this zone. mcdns skips that step, which clients cannot see.
    fn final_alias(&self, set: &RecordSet) -> Option<AliasTarget> {
        let alias = set.alias.clone()?;
        if alias.zone_id != self.id {
            return Some(alias);
        }
        let mut all = self.route53.records(&self.id).into_iter();
        all.find(|other| other.name == alias.name && other.kind == set.kind)?.alias
    }

    #[track_caller]
    fn run_external_dns(&self, cluster: &Cluster, policy: &str, flags: &str) {
        let mut command = external_dns::command_with_policy(policy);
        command.args(["--source=service", "--source=ingress", "--registry=txt"]).args(flags.split(' '));
        command.arg(format!("--server={}", cluster.url)).arg("--kubeconfig").arg(&cluster.kubeconfig);
        external_dns::with_route53(&mut command, &self.route53.endpoint());
        external_dns::finish(&mut command).expect_success();
    }
}

/// Returns the sets that external-dns writes to an empty zone for the present objects.
#[track_caller]
pub(super) fn sets_of_external_dns(clusters: &[Cluster]) -> Sets {
    let zone = Zone::empty();
    zone.publish_with_external_dns(clusters);
    zone.sets()
}

/// Returns the sets whose identifier does not start with `prefix`.
pub(super) fn without(sets: &Sets, prefix: &str) -> Sets {
    let rest: Sets = sets.iter().filter(|line| !line.contains(&format!(" [{prefix}"))).cloned().collect();
    assert!(rest.len() < sets.len(), "no identifier starts with {prefix}");
    rest
}

#[track_caller]
pub(super) fn assert_same(found: &Sets, expected: &Sets) {
    if let Err(differences) = compare(found, expected) {
        panic!("the sets differ:\n{differences}");
    }
}

fn is_for_clients(set: &RecordSet) -> bool {
    ["A", "AAAA", "CNAME"].contains(&&*set.kind)
}

fn compare(found: &Sets, expected: &Sets) -> Result<(), String> {
    let missing = expected.difference(found).map(|line| format!("missing {line}"));
    let surplus = found.difference(expected).map(|line| format!("surplus {line}"));
    let differences: Vec<String> = missing.chain(surplus).collect();
    if differences.is_empty() { Ok(()) } else { Err(differences.join("\n")) }
}
