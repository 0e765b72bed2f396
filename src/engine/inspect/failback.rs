//! Findings about manual failback, where a pin keeps a workload on the tier that it failed over to until an operator
//! ends the pin.

use std::collections::BTreeSet;

use mcdns_model::{
    ClusterName, NamespacedName, RecordId,
    check::{Diagnostic, Reason, Severity},
    collections::CollectBTree as _,
    traffic::{
        Failback, Policy,
        failback::{Pin, PinEffect, PinStatus},
    },
};

use super::Inspector;

impl Inspector<'_> {
    /// Returns `status.pins` of a policy.
    pub(super) fn pins_of(&self, name: &NamespacedName, policy: &Policy) -> Vec<PinStatus> {
        let workloads: BTreeSet<RecordId> = policy.records().collect_btree();
        let governed = workloads.iter().filter(|workload| self.traffic.governing_policy(workload) == Some(name));
        let states = governed.filter_map(|workload| self.traffic.failbacks().of(workload));
        states.flat_map(|state| state.statuses.iter().cloned()).collect()
    }

    /// Returns one finding for each pin of a policy that has not ended.
    pub(super) fn pin_findings(&self, name: &NamespacedName, policy: &Policy) -> Vec<Diagnostic> {
        if policy.failover.failback != Failback::Manual {
            return Vec::new();
        }
        self.pins_of(name, policy).iter().filter_map(|status| self.pin_finding(name, status)).collect()
    }

    fn pin_finding(&self, policy: &NamespacedName, status: &PinStatus) -> Option<Diagnostic> {
        let PinStatus { workload, pin, effect, .. } = status;
        let command = self.failback_command(policy, pin);
        let pools = list(&pin.pools);
        let pinned = describe_pin(pin);
        if let Some(dispute) = self.dispute(status) {
            let message = format!("{dispute}; {workload} {pinned}");
            let help = format!(
                "if the earlier tier has the current data, {command}; if {pools} has, move its tier to the front of \
                 spec.failover.tiers"
            );
            return Some(Diagnostic::new(Reason::PinDisputed, message).with_severity(Severity::Error).help(help));
        }
        match effect {
            PinEffect::Active => {
                let message = format!("the failback is waiting: {workload} {pinned}");
                let help = format!(
                    "when the preferred tier has the current data, {command}; to keep {pools} as the primary, move its \
                     tier to the front of spec.failover.tiers"
                );
                Some(Diagnostic::new(Reason::FailbackWaiting, message).with_severity(Severity::Warning).help(help))
            }
            PinEffect::Void => {
                let message = format!("{workload} {pinned}, which is the first tier now");
                let help = format!("the pin applies again if the tiers are reordered; to end it, {command}");
                Some(Diagnostic::new(Reason::PinVoid, message).with_severity(Severity::Info).help(help))
            }
            PinEffect::Refused | PinEffect::Ended => None,
        }
    }

    /// Whether linked sites disagree about the pin of a record's workload.
    pub fn has_disputed_pin(&self, record: &RecordId) -> bool {
        let state = self.traffic.failbacks().of(&record.without_host());
        state.is_some_and(|state| state.statuses.iter().any(|status| self.dispute(status).is_some()))
    }

    /// Says which sites disagree about a pin, if any.
    fn dispute(&self, PinStatus { workload, pin, effect, .. }: &PinStatus) -> Option<String> {
        let failbacks = self.traffic.failbacks();
        let own = &failbacks.sites().own;
        let (pinned, refusing) = match effect {
            PinEffect::Active => {
                let mut reports = failbacks.current_reports(workload);
                (own, reports.find(|(_, report)| report.refused.as_ref() == Some(&pin.id))?.0)
            }
            PinEffect::Refused => {
                let mut reports = failbacks.foreign_reports(workload);
                (reports.find(|(_, report)| report.pin.as_ref() == Some(pin))?.0, own)
            }
            PinEffect::Void | PinEffect::Ended => return None,
        };
        Some(format!("site {refusing} has kept serving an earlier tier, and site {pinned} has not"))
    }

    fn failback_command(&self, policy: &NamespacedName, pin: &Pin) -> String {
        if self.facts.policy_object(policy).is_some_and(|object| object.origin.is_some()) {
            format!("write `resume: {}` in spec.failover", pin.id)
        } else {
            format!("run `mcdns failback {} -n {}`", policy.name, policy.namespace)
        }
    }

    /// Warns of the linked sites whose version of mcdns ignores the policy's manual failback or its client rules. A
    /// policy cannot have both, so one finding is enough.
    pub(super) fn outdated_site_finding(&self, name: &NamespacedName, policy: &Policy) -> Option<Diagnostic> {
        let sites = &self.traffic.failbacks().sites().outdated;
        if sites.is_empty() || self.facts.policy_object(name)?.origin.is_some() {
            return None;
        }
        let (field, effect) = if policy.failover.failback == Failback::Manual {
            ("spec.failover.failback", "fails back by itself")
        } else if !policy.client_rules.is_empty() {
            ("spec.clientRules", "gives every client all pools")
        } else {
            return None;
        };
        let message = format!("site {} runs a release without this field, and {effect}", list(sites));
        let finding = Diagnostic::new(Reason::FieldUnknownAtSite, message).field(field);
        Some(finding.with_severity(Severity::Warning).help("upgrade mcdns and its CRDs at every site"))
    }
}

/// Returns the phrase that follows the name of a pinned workload in a message.
pub(super) fn describe_pin(pin: &Pin) -> String {
    format!("failed over at {}, and pin {} keeps it on {}", pin.since.to_utc(), pin.id, list(&pin.pools))
}

pub(super) fn list(names: &BTreeSet<ClusterName>) -> String {
    names.iter().map(AsRef::as_ref).collect::<Vec<&str>>().join(", ")
}
