//! Which policy governs a record, and what is wrong with each policy.

use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::Ttl;
use mcdns_model::{
    NamespacedName, Object, ObjectKey, RecordId, Resource, ResourceKind, Scope, Timestamp, WorkloadRef,
    check::{Diagnostic, Reason, Severity},
    traffic::{Family, HealthView, Policy, PolicyStatus, RecordHealth},
};

use super::{
    summarize,
    track::{RecordHealthState, Tracked},
};
use crate::records::{
    Engine, RecordCondition,
    compute::{Computed, Wanted},
    engine::Context,
    status::condition,
};
use crate::small::SmallSet;

/// The highest TTL that suits a health check, in seconds.
const MAX_CHECKED_TTL: Ttl = 60;

/// Sorts the oldest policy first, and one without a creation time last.
type Rank = (bool, Option<Timestamp>, NamespacedName);

/// [`Engine::unread_workloads`], listed only if a target is missing.
type Unread = OnceCell<BTreeSet<RecordId>>;

/// The policies by [`Policy::records`], whether or not those exist.
#[derive(Debug, Default)]
pub(super) struct Policies {
    by_record: BTreeMap<RecordId, SmallSet<Rank>>,
    indexed: BTreeMap<NamespacedName, (Rank, Arc<Policy>)>,
    /// See [`Engine::set_reported_status`].
    reported: BTreeMap<NamespacedName, PolicyStatus>,
}

/// The policy that governs a record.
pub(super) struct Governing<'a> {
    pub(super) name: &'a NamespacedName,
    pub(super) policy: &'a Policy,
    /// False for a file, and for an object at another site until the site's report has its status.
    pub(super) has_status: bool,
    /// The leader's view of the record.
    pub(super) published: Option<&'a HealthView>,
}

/// What the leader writes in the status of a TrafficPolicy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyReport {
    /// The spec in force.
    pub policy: Arc<Policy>,
    /// Its object, for the generation, the UID and the origin.
    pub object: Arc<Object>,
    /// This server's views of the records that it governs.
    pub status: PolicyStatus,
    /// Accepted, Conflict, Degraded and Healthy.
    pub conditions: Vec<RecordCondition>,
}

impl Policies {
    /// Returns the policies that refer to a record, the governing one first.
    pub(super) fn of(&self, record: &RecordId) -> impl Iterator<Item = &NamespacedName> + use<'_> {
        let workload =
            record.workload().filter(|_| !self.by_record.is_empty()).map(|one| RecordId::of_workload(&one, None));
        self.by_record.get(workload.as_ref().unwrap_or(record)).into_iter().flatten().map(|(.., name)| name)
    }

    /// Whether any policy has an external target of this name.
    pub(super) fn has_external_target(&self, name: &str) -> bool {
        self.indexed.values().flat_map(|(_, policy)| &policy.spec.external_targets).any(|target| *target.name == *name)
    }
}

impl<'a> Context<'a> {
    pub(super) fn governing(&self, record: &RecordId) -> Option<Governing<'a>> {
        let name = self.traffic.policies.of(record).next()?;
        let (object, policy) = self.policy_object(name)?;
        let status = match self.model.resource(ResourceKind::PolicyStatus, &Scope::Host, name) {
            Some((_, Resource::PolicyStatus(status))) if !object.is_remote() => Some(status),
            _ => self.traffic.policies.reported.get(name),
        };
        let has_status = object.origin.is_none() && (status.is_some() || !object.is_remote());
        let published = status.filter(|_| has_status).and_then(|status| {
            let in_view = self.model.view.as_ref().and_then(|view| status.views.get(&view.name));
            let records = in_view.unwrap_or(&status.records);
            // The leader writes the records in order, but nothing enforces that.
            let sorted = records.binary_search_by(|one| one.record.cmp(record)).ok();
            let index = sorted.or_else(|| records.iter().position(|one| one.record == *record));
            index.map(|index| &records[index].view)
        });
        // An older CRD drops the views. The union's tiers are then only the starting point of this server's own.
        let lacks_view =
            status.zip(self.model.view.as_ref()).is_some_and(|(all, view)| !all.views.contains_key(&view.name));
        Some(Governing { name, policy, has_status: has_status && !lacks_view, published })
    }

    /// Returns `spec.ttl` of the policy that governs a record.
    pub(in crate::records) fn policy_ttl(&self, computed: &Computed) -> Option<Ttl> {
        self.policy_object(computed.traffic.as_ref()?.source.as_ref()?)?.1.ttl
    }

    fn policy_object(&self, name: &NamespacedName) -> Option<(&'a Arc<Object>, &'a Arc<Policy>)> {
        match self.model.resource(ResourceKind::TrafficPolicy, &Scope::Host, name)? {
            (object, Resource::TrafficPolicy(policy)) => Some((object, policy)),
            _ => None,
        }
    }
}

impl Engine {
    /// Returns the names of all policies.
    pub fn policy_names(&self) -> impl Iterator<Item = &NamespacedName> {
        self.traffic.policies.indexed.keys()
    }

    /// Whether a TrafficPolicy or a Drain comes from the host rather than from a file or another site.
    pub fn host_manages_traffic(&self) -> bool {
        let of_kind = |kind| self.model.objects_of_kind(kind, &Scope::Host);
        of_kind(ResourceKind::TrafficPolicy)
            .chain(of_kind(ResourceKind::Drain))
            .any(|(_, one)| one.origin.is_none() && !one.is_remote())
    }

    /// Sets the status of a policy that has none in the host, from the site's report. It applies with the next update.
    pub fn set_reported_status(&mut self, name: NamespacedName, status: Option<PolicyStatus>) {
        self.traffic.note_changed(&ResourceKind::PolicyStatus.key(Scope::Host, &name));
        self.traffic.policies.reported.remove(&name);
        self.traffic.policies.reported.extend(status.map(|status| (name, status)));
    }

    /// Returns the policy that governs a record.
    pub fn governing_policy(&self, record: &RecordId) -> Option<&NamespacedName> {
        self.traffic.policies.of(record).next()
    }

    /// Returns the spec in force of a policy.
    pub fn policy(&self, name: &NamespacedName) -> Option<&Arc<Policy>> {
        Some(self.context().policy_object(name)?.1)
    }

    /// Returns [`PolicyReport::object`] without computing the status.
    pub fn policy_object(&self, name: &NamespacedName) -> Option<&Arc<Object>> {
        Some(self.context().policy_object(name)?.0)
    }

    /// Returns [`PolicyReport::status`] without computing the conditions.
    pub fn policy_health(&self, name: &NamespacedName) -> Option<PolicyStatus> {
        self.policy(name)?;
        let health = |engine: &Self| -> Vec<RecordHealth> {
            let tracked = engine.governed_by(name).into_iter();
            tracked.map(|(key, one)| RecordHealth { record: key.clone(), view: one.view.clone() }).collect()
        };
        let views = self.views().iter().zip(self.view_engines());
        let views = views.map(|(view, engine)| (view.name.clone(), health(&engine))).collect();
        Some(PolicyStatus { records: health(self), views })
    }

    /// Returns the existing records that a policy governs.
    pub fn records_governed_by(&self, name: &NamespacedName) -> BTreeSet<RecordId> {
        let targets = self.policy(name).into_iter().flat_map(|policy| &policy.targets);
        let records = targets.flat_map(|target| self.records_of_target(target));
        records.filter(|key| self.governing_policy(key) == Some(name)).collect()
    }

    /// Returns the existing records that a target of a policy refers to.
    fn records_of_target(&self, target: &RecordId) -> Vec<RecordId> {
        let records = Policy::selected_by(target).flat_map(|key| self.model.records_of(&key));
        records.filter(|key| self.records.contains_key(key)).collect()
    }

    fn governed_by(&self, name: &NamespacedName) -> BTreeMap<&RecordId, &Tracked> {
        self.records_governed_by(name).iter().filter_map(|key| self.traffic.layer.tracked.get_key_value(key)).collect()
    }

    /// Returns the status of a policy; `None` if there is no valid version of it.
    pub fn report_policy(&self, name: &NamespacedName) -> Option<PolicyReport> {
        let (object, policy) = self.context().policy_object(name)?;
        let tracked = self.governed_by(name);
        let findings = self.findings_of_policy(name, policy, &Unread::new());
        let summary = |is_conflict: bool| {
            let matching = findings.iter().filter(|(reason, _)| (*reason == CONFLICT) == is_conflict);
            matching.clone().next().map(|(reason, _)| (*reason, summarize(matching.map(|(_, finding)| finding))))
        };
        let unless = |kind, problem: Option<(&'static str, String)>, reason, message: &str| match problem {
            Some((reason, message)) => condition(kind, true, reason, message),
            None => condition(kind, false, reason, message.to_owned()),
        };
        let engines: Vec<_> = self.view_engines().collect();
        let mut all: Vec<_> = tracked.iter().map(|(key, one)| (self, *key, *one)).collect();
        for engine in &engines {
            let own = engine.governed_by(name).into_iter();
            let worse = own.filter(|(key, one)| tracked.get(key).is_none_or(|union| one.health() < union.health()));
            all.extend(worse.map(|(key, one)| (&**engine, key, one)));
        }
        let health = all.into_iter().filter_map(|(engine, key, tracked)| {
            let (state, view) = (tracked.health(), &tracked.view);
            let (reason, message) = match state {
                RecordHealthState::FailedOpen => {
                    let address = Family::address_noun(tracked.failed_family);
                    ("FailedOpen", format!("no {address} passes, so checks and tiers are ignored"))
                }
                RecordHealthState::FailedOver => {
                    let pools: Vec<&str> = view.active_pools.iter().map(|pool| &**pool).collect();
                    ("FailedOver", format!("traffic goes to {}", pools.join(", ")))
                }
                RecordHealthState::TargetsFailing => (
                    "TargetsFailing",
                    format!("{} of {} addresses fail", tracked.failing_addresses(), view.addresses.len()),
                ),
                RecordHealthState::Healthy => return None,
            };
            Some((state, reason, engine.with_view_name(format!("{key}: {message}"))))
        });
        let health: BTreeSet<_> = health.collect();
        let messages: Vec<&str> = health.iter().map(|(.., message)| &**message).collect();
        let conditions = vec![
            condition("Accepted", true, "Accepted", "the policy is valid".to_owned()),
            unless("Conflict", summary(true), "NoConflict", "no older policy refers to its records"),
            unless("Degraded", summary(false), "Complete", "every field is in effect"),
            match (health.first(), tracked.is_empty()) {
                (Some((_, reason, _)), _) => condition("Healthy", false, reason, messages.join("; ")),
                (None, true) => condition("Healthy", false, "NoRecords", "it governs no record".to_owned()),
                (None, false)
                    if let Some(why) = self.context().describe_unknown()
                        && tracked
                            .iter()
                            .any(|(key, one)| key.workload().is_some() && one.view.active_pools.is_empty()) =>
                {
                    condition("Healthy", false, "PoolsUnknown", why)
                }
                (None, false) => condition("Healthy", true, "Healthy", "no address fails its check".to_owned()),
            },
        ];
        Some(PolicyReport {
            policy: policy.clone(),
            object: object.clone(),
            status: self.policy_health(name)?,
            conditions,
        })
    }

    /// Brings the index up to date with these policies in the model, and returns the records that they concern.
    pub(super) fn index_policies(&mut self, names: BTreeSet<NamespacedName>) -> Vec<RecordId> {
        let old = names.iter().filter_map(|name| Some(&self.traffic.policies.indexed.get(name)?.1));
        let concerned = old.chain(names.iter().filter_map(|name| self.policy(name))).flat_map(|one| one.records());
        let winners: BTreeMap<_, _> =
            concerned.map(|key| (key.clone(), self.governing_policy(&key).cloned())).collect();
        for name in names {
            self.index_policy(&name);
            self.traffic.changes.policies.insert(name);
        }
        for (record, winner) in &winners {
            // The other policies of a record only name the one that governs it.
            if self.governing_policy(record) != winner.as_ref() {
                self.traffic.changes.policies.extend(self.traffic.policies.of(record).cloned());
            }
        }
        winners.keys().flat_map(|record| self.model.records_of(record)).collect()
    }

    fn index_policy(&mut self, name: &NamespacedName) {
        let now = self.context().policy_object(name);
        let now =
            now.map(|(object, policy)| ((object.created.is_none(), object.created, name.clone()), policy.clone()));
        let Policies { by_record, indexed, .. } = &mut *self.traffic.policies;
        if let Some((rank, policy)) = indexed.remove(name) {
            for record in policy.records() {
                if by_record.get_mut(&record).is_some_and(|ranks| ranks.remove(&rank) && ranks.is_empty()) {
                    by_record.remove(&record);
                }
            }
        }
        if let Some((rank, policy)) = now {
            for record in policy.records() {
                by_record.entry(record).or_default().insert(rank.clone());
            }
            indexed.insert(name.clone(), (rank, policy));
        }
    }

    /// Returns the findings about all policies.
    pub(in crate::records) fn policy_findings(&self) -> Vec<Diagnostic> {
        let (mut findings, unread) = (Vec::new(), Unread::new());
        for name in self.policy_names() {
            let Some((object, policy)) = self.context().policy_object(name) else { continue };
            let subject = ObjectKey::host(ResourceKind::TrafficPolicy, &name.namespace, &name.name);
            let own = self.findings_of_policy(name, policy, &unread).into_iter().map(|(_, finding)| finding);
            let own = own.chain(self.ttl_finding(name, policy));
            findings.extend(own.map(|finding| finding.at_origin(object.origin.as_ref()).with_subject(&subject)));
        }
        findings
    }

    /// Warns if clients would cache an address for long after it has failed its check. Every field of the policy is in
    /// effect then, so no condition reports this.
    fn ttl_finding(&self, name: &NamespacedName, policy: &Policy) -> Option<Diagnostic> {
        policy.spec.health_check.as_ref()?;
        let ttl_of = |record: &RecordId| {
            self.records.get(record)?.wanted.iter().find_map(|(_, wanted)| match wanted {
                Wanted::Addresses(rrsets) => rrsets.first().map(|rrset| rrset.ttl),
                _ => None,
            })
        };
        let records = self.records_governed_by(name).into_iter();
        let (ttl, record) = records.filter_map(|record| Some((ttl_of(&record)?, record))).max()?;
        (ttl > MAX_CHECKED_TTL).then(|| {
            let message =
                format!("clients keep an address of {record} for up to {ttl} s after it fails its health check");
            let finding = Diagnostic::new(Reason::TtlDefeatsCheck, message).with_severity(Severity::Warning);
            finding.field("spec.ttl").help(format!("set it to {MAX_CHECKED_TTL} or less; 10 suits most checks"))
        })
    }

    /// Returns the findings about one target of a policy, each with the reason of its condition.
    fn findings_of_target(
        &self,
        name: &NamespacedName,
        target: &RecordId,
        field: &str,
        unread: &Unread,
    ) -> Vec<(&'static str, Diagnostic)> {
        let warning =
            |reason: Reason, message: String| Diagnostic::new(reason, message).with_severity(Severity::Warning);
        let (mut findings, records) = (Vec::new(), self.records_of_target(target));
        let list_unread = || self.unread_workloads().map(|one| RecordId::of_workload(&one, None)).collect();
        if let Some(key) =
            Some(target).filter(|key| records.is_empty() && !unread.get_or_init(list_unread).contains(*key))
        {
            let (message, help) = if key.workload().is_some() {
                let help = "the policy must be in the workload's namespace, and the workload selected by a source";
                (format!("no enabled source has found {key}"), help.to_owned())
            } else {
                let workload = WorkloadRef { kind: key.workload_kind(), name: key.name.clone() };
                let help = if self.records_of_target(&RecordId::of_workload(&workload, None)).is_empty() {
                    "name a record in the policy's own namespace".to_owned()
                } else {
                    format!("to cover the discovered {workload}, write `kind: {}`", workload.kind.as_str())
                };
                (format!("there is no {key}"), help)
            };
            findings.push(("TargetNotFound", warning(Reason::PolicyTargetMissing, message).field(field).help(help)));
        }
        for (record, state) in records.iter().filter_map(|key| self.records.get_key_value(key)) {
            if let Some(winner) = self.governing_policy(record).filter(|winner| *winner != name) {
                let message = format!("{record} is governed by TrafficPolicy {winner}");
                let finding = Diagnostic::new(Reason::PolicyConflict, message).field(field);
                findings.push((CONFLICT, finding.help("the oldest policy wins; remove the record from one of them")));
                continue;
            }
            // Sharing a host is no conflict, so nothing else would report this.
            let engines: Vec<_> = self.served().filter(|engine| engine.is_present(record)).collect();
            let claim = state.claims.first().filter(|_| state.rules.shares_names);
            let mut owners = engines.iter().filter_map(|engine| engine.owner_of(&claim?.name));
            if let Some(owner) = owners.find(|owner| self.governing_policy(owner) != Some(name)) {
                let message = format!("the policy has no effect on {record}, because its name belongs to {owner}");
                let finding = warning(Reason::PolicyShadowed, message).field(field);
                findings.push(("NameTaken", finding.help("attach the policy to the object that has the name")));
            }
            let mut shared = engines.iter().filter_map(|engine| engine.model.shared_host_of(record));
            let foreign = shared.find(|shared| shared.namespace != name.namespace);
            let has_external = self.policy(name).is_some_and(|policy| !policy.spec.external_targets.is_empty());
            if let Some(owner) = foreign.filter(|_| has_external).map(|shared| &shared.namespace) {
                let message = format!("has no effect on {record}, because only namespace {owner} may add addresses");
                let finding = warning(Reason::PolicyShadowed, message).field("spec.externalTargets");
                let help = format!("exclude the older object in {owner} from discovery, or create the policy there");
                findings.push(("NameTaken", finding.help(help)));
            }
            for (target, reason) in state.traffic.iter().flat_map(|traffic| &traffic.refused) {
                let finding = warning(Reason::ProbeForbidden, format!("{target} of {record} is not probed: {reason}"));
                let help = "the address stays in the answers unchecked; change it, the port or the settings";
                findings.push(("ProbeForbidden", finding.field("spec.healthCheck").help(help)));
            }
        }
        findings
    }

    /// Returns the findings about a policy, each with the reason of its condition.
    fn findings_of_policy(
        &self,
        name: &NamespacedName,
        policy: &Policy,
        unread: &Unread,
    ) -> Vec<(&'static str, Diagnostic)> {
        let (targets, policy) = (policy.targets.iter().enumerate(), &policy.spec);
        let mut findings: Vec<_> = targets
            .flat_map(|(index, target)| {
                self.findings_of_target(name, target, &format!("spec.targetRefs[{index}]"), unread)
            })
            .collect();
        findings.extend(self.unmatched_references(name, policy));
        for (index, target) in policy.external_targets.iter().enumerate() {
            let field = |field: &str| format!("spec.externalTargets[{index}].{field}");
            if self.clusters.states.contains_key(&target.name) {
                let message = format!("{} is the name of a cluster, so the external target is ignored", target.name);
                let finding = Diagnostic::new(Reason::ExternalTargetShadowed, message).field(field("name"));
                findings.push(("TargetLeftOut", finding.help("choose another name")));
            }
            for address in target.addresses.iter().filter(|one| self.context().loopback().usable(**one).is_none()) {
                let message = format!("{address} is a loopback, unspecified or multicast address");
                let finding = Diagnostic::new(Reason::UnusableTarget, message).field(field("addresses"));
                findings.push(("TargetLeftOut", finding.help("use an address that clients can reach")));
            }
        }
        findings
    }
}

/// The reason of the condition Conflict.
const CONFLICT: &str = "RecordTaken";
