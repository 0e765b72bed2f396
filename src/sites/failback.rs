//! Shares failback delays and pins between linked sites, so that they agree on when a workload returns to its tier.
//!
//! For each workload, a server puts its running delays and its pins into one *statement*, a keyed item of the report
//! that it sends to the other sites. This module passes these statements between the engine and the reports. The rules
//! for failback are in the engine.
//!
//! A site without links states only its pins, so that a new Pod knows them while their policy is missing.

use std::{collections::BTreeSet, mem::take, sync::Arc};

use mcdns_engine::{Engine, PeerInputs, SiteContacts};
use mcdns_model::{
    RecordId,
    collections::SortedMap,
    report::SiteReport,
    site::{SiteName, StatementKey, Statements},
    traffic::failback::FailbackReport,
};

use crate::Roster;

/// This site's failback statements, and the statements from reports that the engine has not received yet.
#[derive(Debug, Default)]
pub struct SharedFailbacks {
    own: SortedMap<RecordId, Arc<FailbackReport>>,
    changed: BTreeSet<RecordId>,
    received: Vec<(SiteName, RecordId, Option<Arc<FailbackReport>>)>,
}

impl SharedFailbacks {
    /// Copies the statements about these workloads from the engine.
    pub fn review(&mut self, engine: &Engine, workloads: &BTreeSet<RecordId>) {
        for workload in workloads {
            self.own.remove(workload);
            self.own
                .extend(engine.traffic().failback_report(workload).map(|report| (workload.clone(), report.clone())));
            self.changed.insert(workload.clone());
        }
    }

    /// Records a changed statement in the report of a server, which may be this site.
    pub(crate) fn receive(&mut self, site: &SiteName, workload: &RecordId, report: Option<&Arc<FailbackReport>>) {
        self.received.push((site.clone(), workload.clone(), report.cloned()));
    }

    /// Whether the engine lacks a received statement.
    pub(crate) fn is_due(&self) -> bool {
        !self.received.is_empty()
    }

    /// Adds the received statements and the set of sites with current reports to `changes`.
    pub(crate) fn resolve(&mut self, roster: &Roster, changes: &mut PeerInputs) {
        changes.failbacks = take(&mut self.received);
        let mut contacts =
            SiteContacts { own: roster.name().clone(), is_running: roster.is_running, ..SiteContacts::default() };
        for (site, peer) in roster.servers() {
            let publishers = peer.header().map(|header| header.publishers.clone());
            contacts.servers.insert(site.clone(), publishers.unwrap_or_default());
            contacts.has_unread_server |= peer.header().is_none_or(|header| !header.is_complete);
            let Some(header) = peer.header() else { continue };
            if peer.is_in_contact() && header.is_complete {
                contacts.in_contact.insert(site.clone());
            }
        }
        changes.contacts = Some(contacts);
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = RecordId> {
        self.own.keys().cloned()
    }

    pub(crate) fn statement(&self, workload: &RecordId) -> Option<Arc<FailbackReport>> {
        self.own.get(workload).cloned()
    }

    /// Returns the statement of a site without links; `None` if the workload has no pin.
    pub(crate) fn pin_statement(&self, workload: &RecordId) -> Option<Arc<FailbackReport>> {
        let pin = self.own.get(workload)?.pin.clone()?;
        Some(Arc::new(FailbackReport { pin: Some(pin), ..FailbackReport::default() }))
    }

    pub(crate) fn take_changed(&mut self) -> BTreeSet<RecordId> {
        take(&mut self.changed)
    }
}

/// Returns a report that has only the failback statements of `report`.
pub(crate) fn only_failbacks(report: &SiteReport) -> SiteReport {
    let statements = report.statements.iter().flat_map(|shard| shard.iter());
    let failbacks = statements.filter(|(key, _)| matches!(key, StatementKey::Failback(_)));
    let shard: Statements = failbacks.map(|(key, statement)| (key.clone(), Arc::clone(statement))).collect();
    SiteReport { statements: vec![Arc::new(shard)], ..SiteReport::default() }
}
