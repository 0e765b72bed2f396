//! The statuses of all sources, and the summary of the whole server.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_engine::HoldSummary;
use mcdns_model::{
    check::{Finding, Severity},
    collections::{SortedMap, SortedSet},
};
use mcdns_serve::Condition;
use mcdns_state::StateDirectory;

use crate::{Commit, InitialSync, SourceId, SourceStatus};

/// A summary as of the last input that the runtime processed, which can be read without waiting for the engine.
#[derive(Debug, Clone, Default)]
pub struct Status {
    /// How current the answers are.
    pub condition: Condition,
    /// True if it is known that no other zones exist, so that serving none is correct too.
    pub knows_zones: bool,
    /// True while no resolver has answered for any load balancer, and nothing else has addresses.
    pub waits_for_addresses: bool,
    /// One line for each thing that is out of date.
    pub stale: Vec<String>,
    /// Held deletions of objects and of SkyDNS keys.
    pub holds: Vec<HoldSummary>,
    /// The number of findings by severity. The engine's findings are counted up to two seconds after a change.
    pub findings: BTreeMap<Severity, usize>,
    /// The number of records, updated up to two seconds after a change.
    pub records: usize,
    /// The state directory, while this process has one.
    pub state: Option<Arc<StateDirectory>>,
}

#[derive(Debug, Default)]
pub(crate) struct SourceStatuses {
    /// The statuses, without the findings that [report only staleness](Finding::reports_only_staleness).
    pub(crate) by_id: SortedMap<SourceId, SourceStatus>,
    /// The findings that leave data out of date. They are read after every input, so they are indexed here.
    stale: SortedMap<SourceId, Vec<Finding>>,
    pub(crate) counts: BTreeMap<Severity, usize>,
}

impl SourceStatuses {
    /// Replaces a status, and adds the new findings and the affected records to `commit`. Returns true if the findings
    /// changed.
    pub(crate) fn set(&mut self, source: SourceId, mut status: SourceStatus, commit: &mut Commit) -> bool {
        let stale = status.findings.iter().filter(|finding| finding.is_stale);
        self.stale.insert(source, stale.cloned().collect());
        status.findings.retain(|finding| !finding.reports_only_staleness());
        let slot = self.by_id.entry(source).or_default();
        let before = std::mem::replace(slot, status).findings;
        if before == slot.findings {
            return false;
        }
        let (before, after): (SortedSet<_>, SortedSet<_>) = (before.iter().collect(), slot.findings.iter().collect());
        commit.new_findings.extend(after.difference(&before).map(|&finding| (source, finding.clone())));
        commit.statuses.extend(after.symmetric_difference(&before).filter_map(|finding| finding.refused_record()));
        self.counts.clear();
        for finding in self.by_id.values().flat_map(|status| &status.findings) {
            *self.counts.entry(finding.severity).or_default() += 1;
        }
        true
    }

    /// The initial sync progress that all sources have reached; `None` if no source reports any.
    pub(crate) fn sync(&self) -> Option<InitialSync> {
        let all = self.by_id.values().filter_map(|status| status.sync);
        all.reduce(|one, other| InitialSync { zones: one.zones && other.zones, names: one.names && other.names })
    }

    pub(crate) fn findings(&self, source: SourceId) -> &[Finding] {
        self.by_id.get(&source).map_or(&[], |status| &status.findings)
    }

    /// Everything that a source has reported: its findings about the input, and then those that report only staleness.
    pub(crate) fn problems(&self, source: SourceId) -> impl Iterator<Item = &Finding> {
        let stale = self.stale.get(&source).into_iter().flatten();
        self.findings(source).iter().chain(stale.filter(|finding| finding.reports_only_staleness()))
    }

    /// The findings of all sources that leave data out of date.
    pub(crate) fn stale(&self) -> impl Iterator<Item = &Finding> {
        self.stale.values().flatten()
    }
}
