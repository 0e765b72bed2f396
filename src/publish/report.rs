//! The status of a zone at a publisher, for the admin API's `/plan`, status conditions and metrics.
//!
//! A *record* with a condition is a record object or a discovered workload, not a DNS record.

use std::collections::BTreeSet;

use mcdns_dns::OwnerName;
use mcdns_model::{
    Timestamp,
    check::{Finding, FindingCode, Reason},
    collections::CollectBTree as _,
    command, help,
};
use mcdns_plan::{Change, HeldChanges, SkipReason, Skipped};
use serde::Serialize;

use crate::{
    config::ZoneConfig,
    scheduler::{Scheduler, ZoneState},
};

/// The state of a zone at a publisher.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ZoneReport {
    /// Name of the publisher.
    pub publisher: String,
    /// Apex of the zone.
    pub zone: OwnerName,
    /// Whether this replica publishes the zone.
    pub leading: bool,
    /// Whether the provider is known to have all desired records. False if any name is skipped, held, or refused by the
    /// provider.
    pub in_sync: bool,
    /// Number of names waiting to be compared.
    pub pending: usize,
    /// Those of the pending names whose deletion is delayed on purpose.
    #[serde(skip)]
    pub delayed: Vec<OwnerName>,
    /// Number of names published by mcdns.
    pub published: usize,
    /// Names refused by the provider.
    pub quarantined: Vec<QuarantineReport>,
    /// Changes that are held until an operator releases them.
    pub held: Vec<HeldChanges>,
    /// Names left unchanged.
    pub skipped: Vec<Skipped>,
    /// Names whose records another writer has changed, and that the next comparison will repair.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub drifted: Vec<OwnerName>,
    /// Such names that were repaired since startup.
    #[serde(skip)]
    pub repairs: Repairs,
    /// The last error, until a call succeeds again.
    pub last_error: Option<String>,
    /// The kind of that error; see [`PublishError::kind`](crate::PublishError::kind).
    pub last_error_kind: Option<&'static str>,
    /// Changes made since startup.
    pub changes: u64,
    /// Calls to apply changes since startup.
    pub calls: u64,
    /// Comparisons of the entire zone since startup.
    pub comparisons: u64,
}

/// The repairs of records that another writer had changed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Repairs {
    /// The number of repaired names.
    pub count: usize,
    /// The name that was repaired last.
    pub last: Option<OwnerName>,
}

impl Repairs {
    pub(crate) fn add(&mut self, mut names: Vec<OwnerName>) {
        self.count += names.len();
        self.last = names.pop();
    }
}

/// One name that was refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct QuarantineReport {
    /// The name.
    pub owner: OwnerName,
    /// The provider's error message.
    pub words: String,
    /// Number of refusals.
    pub attempts: u32,
    /// Milliseconds until it is tried again.
    pub retry_in: i64,
}

/// The condition `Published.<publisher>` of a record, or of a Domain.
///
/// The condition of a record concerns only its own names. A publisher that cannot be reached is reported on the Domain,
/// so that an outage costs one status update and not one for each record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PublishedCondition {
    /// `True`, `False`, or `Unknown` while nothing was read.
    pub status: &'static str,
    /// The reason, in CamelCase.
    pub reason: &'static str,
    /// A human-readable message; empty if there is no problem.
    pub message: String,
}

impl PublishedCondition {
    pub(crate) fn dry_run(message: String) -> Self {
        Self { status: "Unknown", reason: "DryRun", message }
    }
}

/// The numbers of names that a dry run would change or hold.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Unsent {
    /// The names to create.
    pub create: usize,
    pub(crate) replace: usize,
    pub(crate) delete: usize,
    pub(crate) held: usize,
}

impl Unsent {
    /// Counts the changes of a dry run.
    pub(crate) fn of(state: ZoneState<'_>, scheduler: &Scheduler) -> Self {
        let mut unsent = Self::default();
        if state.zone.is_dry_run {
            unsent.held = state.last_plan.held_names().count();
            for change in scheduler.queue().changes() {
                match (change.before(), change.after()) {
                    (None, _) => unsent.create += 1,
                    (_, None) => unsent.delete += 1,
                    _ => unsent.replace += 1,
                }
            }
        }
        unsent
    }
}

impl ZoneReport {
    /// The report of a zone that has not been read yet.
    pub(crate) fn new(zone: &ZoneConfig) -> Self {
        Self {
            publisher: zone.publisher.name().to_owned(),
            zone: zone.apex.clone(),
            leading: false,
            in_sync: false,
            pending: 0,
            delayed: Vec::new(),
            published: 0,
            quarantined: Vec::new(),
            held: Vec::new(),
            skipped: Vec::new(),
            drifted: Vec::new(),
            repairs: Repairs::default(),
            last_error: None,
            last_error_kind: None,
            changes: 0,
            calls: 0,
            comparisons: 0,
        }
    }

    /// Resets the report when this replica starts or stops publishing, because only the current leader reports held
    /// changes and errors. The counters are kept.
    pub(crate) fn reset_for_term(&mut self, zone: &ZoneConfig, leading: bool) {
        let Self { changes, calls, comparisons, .. } = *self;
        let repairs = std::mem::take(&mut self.repairs);
        *self = Self { leading, repairs, changes, calls, comparisons, ..Self::new(zone) };
    }

    /// Updates the report with the current state of the zone.
    pub(crate) fn refresh(&mut self, state: ZoneState<'_>, scheduler: &Scheduler, pending: usize, now: Timestamp) {
        let ZoneState { zone, cache, quarantine, last_plan: plan } = state;
        self.pending = pending + scheduler.queued(state);
        self.published = cache.published();
        // A dry run reports no held changes, because releasing them would have no effect.
        self.held = if zone.is_dry_run { Vec::new() } else { plan.held.clone() };
        self.skipped.clone_from(&plan.skipped);
        self.skipped.extend(blocked_changes(state, scheduler));
        let quarantine = quarantine.refused().iter().map(|(owner, one)| QuarantineReport {
            owner: owner.clone(),
            words: one.words.clone(),
            attempts: one.attempts,
            retry_in: (one.until.0 - now.0).max(0),
        });
        self.quarantined = quarantine.collect();
        let is_unplanned = |owner: &&OwnerName| !scheduler.queue().is_queued(owner) && !zone.is_dry_run;
        self.drifted = cache.drifted().iter().filter(is_unplanned).cloned().collect();
        let nothing_left = Unsent::of(state, scheduler) == Unsent::default()
            && self.held.is_empty()
            && self.skipped.is_empty()
            && self.drifted.is_empty()
            && self.quarantined.is_empty();
        self.in_sync = cache.current().is_some() && self.pending == 0 && nothing_left && self.last_error.is_none();
    }

    /// The condition of a record with these names in the zone: `True` unless one of them is known to be left out.
    pub fn condition<'a>(&self, names: impl IntoIterator<Item = &'a OwnerName>) -> PublishedCondition {
        let condition = |status, reason, message| PublishedCondition { status, reason, message };
        for name in names {
            if let Some(one) = self.quarantined.iter().find(|one| one.owner == *name) {
                return condition("False", "Refused", format!("{name}: {}", one.words));
            }
            let held = |held: &&HeldChanges| held.changes.iter().any(|change| change.owner() == name);
            if let Some(held) = self.held.iter().find(held) {
                let message = format!("{name}: {}; to release: mcdns.io/release: {}", held.summary(), held.checksum);
                return condition("False", "Held", message);
            }
            if let Some(skipped) = self.skipped.iter().find(|skipped| skipped.owner == *name) {
                let reason = match &skipped.why {
                    SkipReason::NotOurs(_) => "NotOurs",
                    SkipReason::Policy(_) => "Policy",
                    SkipReason::Unpublishable(_) | SkipReason::Occluded(_) => "Unpublishable",
                    SkipReason::Unsettled(_) => "Unsettled",
                    SkipReason::Unreadable(_) => "Unreadable",
                    SkipReason::Quarantined(_) => "Refused",
                };
                return condition("False", reason, format!("{name}: {}", skipped.why));
            }
        }
        condition("True", "Published", String::new())
    }

    /// The last error as a finding, with its remedy.
    pub fn failure(&self) -> Option<Finding> {
        let error = self.last_error.as_deref()?;
        let (cause, remedy) = match self.last_error_kind {
            Some("denied") => {
                (", because access is", "check the publisher's credentials, and allow them to read and change the zone")
            }
            Some("no-zone") => (", because the provider has", "the publisher's settings must select an existing zone"),
            Some("throttled") => (", because requests are", "if this persists, have the provider raise its rate limit"),
            Some("conflict") => (", because records were", "if this persists, stop the other writer"),
            Some("unavailable") => (", because the provider is", "check that the provider works and is reachable"),
            _ => (":", "check that the provider works and is reachable"),
        };
        // The error begins with its kind, such as `denied: `, which completes the cause.
        let message = format!("{} cannot be published to {}{cause} {error}", self.zone, self.publisher);
        // The records of a deleted zone are gone.
        let records = if self.last_error_kind == Some("no-zone") { "" } else { "existing records stay, and " };
        let help = format!("{remedy}; {records}mcdns retries");
        Some(Finding::new(FindingCode::PublisherFailing, message).help(help))
    }

    /// The records that another writer has changed, as a finding.
    pub fn drift(&self) -> Option<Finding> {
        let (first, others) = self.drifted.split_first()?;
        let more = if others.is_empty() { String::new() } else { format!(" (and {} more)", others.len()) };
        let message = format!("{} at {}: another writer has changed {first}{more}", self.zone, self.publisher);
        let help = help!(
            "mcdns undoes that within about ten minutes, as {} shows; to keep the change, make it in the objects that \
             the name comes from",
            command!("mcdns plan")
        );
        Some(Finding::new(Reason::RecordsDrifted, message).help(help))
    }

    /// The condition of the Domain of the zone.
    pub fn zone_condition(&self) -> PublishedCondition {
        let condition = |status, reason, message| PublishedCondition { status, reason, message };
        if let Some(held) = self.held.first() {
            let more = if self.held.len() > 1 { format!(" (and {} more)", self.held.len() - 1) } else { String::new() };
            let message = format!("{}{more}; to release: mcdns.io/release: {}", held.summary(), held.checksum);
            return condition("False", "Held", message);
        }
        if let Some(words) = &self.last_error {
            return condition("False", "PublisherFailing", words.clone());
        }
        if !self.leading || self.comparisons == 0 {
            return condition("Unknown", "NotComparedYet", String::new());
        }
        let left = self.troubled().len();
        if left > 0 {
            let first = self.troubled().into_iter().next().map_or_default(ToString::to_string);
            return condition("False", "NamesLeftOut", format!("names not published: {left}, including {first}"));
        }
        condition("True", "Published", String::new())
    }

    /// The condition of a zone that is delegated from this one.
    pub fn delegation_condition(&self, zone: &OwnerName) -> PublishedCondition {
        if self.last_error.is_some() || !self.leading || self.comparisons == 0 {
            return self.zone_condition();
        }
        self.condition([zone].into_iter().chain(self.troubled().into_iter().filter(|name| name.is_below(zone))))
    }

    /// The names that are held, refused or skipped. Those that the publisher's `policy` skips on purpose are left out.
    pub fn troubled(&self) -> BTreeSet<&OwnerName> {
        let held = self.held.iter().flat_map(|held| &held.changes).map(Change::owner);
        let skipped = self.skipped.iter().filter(|one| !matches!(one.why, SkipReason::Policy(_)));
        let quarantined = self.quarantined.iter().map(|one| &one.owner);
        held.chain(skipped.map(|one| &one.owner)).chain(quarantined).collect_btree()
    }
}

/// Reports queued changes as skipped if they depend on another name's change that cannot be sent now.
fn blocked_changes(state: ZoneState<'_>, scheduler: &Scheduler) -> impl Iterator<Item = Skipped> {
    let (is_idle, queue) = (scheduler.queued(state) == 0, scheduler.queue());
    queue.blocked().filter(move |(_, blocker)| is_idle || !queue.is_queued(blocker)).map(|(owner, blocker)| Skipped {
        owner: owner.clone(),
        why: SkipReason::Unsettled(format!(
            "{blocker} has to change first, or {} would lead nowhere",
            if state.zone.cuts.above(owner).is_some() { "the delegation" } else { "a CNAME or alias" }
        )),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{Parts, create};

    #[test]
    fn the_help_for_a_missing_zone_assumes_neither_that_it_exists_nor_that_it_does_not() {
        let (parts, _) = Parts::with_queue([create("a")]);
        let mut report = ZoneReport::new(&parts.zone);
        report.last_error = Some("no zone example.com".to_owned());
        report.last_error_kind = Some("no-zone");
        let help = report.failure().and_then(|one| one.help);
        assert_eq!(help.as_deref(), Some("the publisher's settings must select an existing zone; mcdns retries"));
    }

    #[test]
    fn unsent_changes_put_a_zone_out_of_sync_but_are_not_pending_in_a_dry_run() {
        for (changes, is_dry_run, expected) in
            [(None, false, (true, 0)), (Some(create("a")), false, (false, 1)), (Some(create("a")), true, (false, 0))]
        {
            let (mut parts, scheduler) = Parts::with_queue(changes);
            parts.zone.is_dry_run = is_dry_run;
            let mut report = ZoneReport::new(&parts.zone);
            report.refresh(parts.state(), &scheduler, 0, Timestamp(0));
            assert_eq!((report.in_sync, report.pending), expected);
        }
    }
}
