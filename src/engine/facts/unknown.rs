//! Tracks the *unknown lists*: resource lists, such as the Services of one member, that may contain published names,
//! and that this server has neither read nor found in a site report.

use mcdns_model::{
    RecordId,
    check::{Finding, Reason, Severity},
    command, help,
    report::UnknownList,
};

use super::Facts;

/// The properties of the unknown lists that a record without a policy depends on. If several lists arrive late, the
/// summary usually changes only with the last one, so records are not recomputed for each list.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct UnknownSummary {
    affects_workloads: bool,
    affects_record_objects: bool,
    are_withdrawn: bool,
}

impl UnknownSummary {
    /// What [`Facts::may_lack_targets`] returned when the summary was made.
    pub(crate) fn affects(self, record: &RecordId) -> bool {
        self.affects_record_objects || self.affects_workloads && record.workload().is_some()
    }
}

impl Facts {
    /// Returns the unknown lists. Those of a cordoned cluster do not count, because it is in no answer.
    pub fn unknown_lists(&self) -> impl Iterator<Item = &UnknownList> {
        self.model.reported.all_unknown().filter(|list| {
            list.member().is_none_or(|cluster| self.clusters.states.get(cluster).is_some_and(|state| !state.cordoned))
        })
    }

    /// Whether an unknown list may have targets of a record.
    pub(crate) fn may_lack_targets(&self, record: &RecordId) -> bool {
        self.unknown_lists().any(|list| list.is_for_records() || record.workload().is_some())
    }

    /// Says which lists are unknown, if any are.
    pub(crate) fn describe_unknown(&self) -> Option<String> {
        let mut lists = self.unknown_lists();
        let first = lists.next()?;
        let more = if lists.next().is_some() { " and others" } else { "" };
        Some(format!("{first}{more} have not been read"))
    }

    /// Whether all unknown lists are those of members that are unready beyond their grace period.
    pub(crate) fn are_unknown_withdrawn(&self) -> bool {
        let is_withdrawn = |name| self.clusters.states.get(name).is_some_and(|one| one.phase.is_withdrawn());
        self.unknown_lists().all(|list| list.member().is_some_and(is_withdrawn))
    }

    pub(crate) fn unknown_summary(&self) -> UnknownSummary {
        UnknownSummary {
            affects_workloads: self.unknown_lists().next().is_some(),
            affects_record_objects: self.unknown_lists().any(UnknownList::is_for_records),
            are_withdrawn: self.are_unknown_withdrawn(),
        }
    }

    /// Returns the finding about unknown lists, if there are any.
    pub(crate) fn unknown_finding(&self) -> Option<Finding> {
        let message = format!(
            "{}, so queries for unknown names fail, and unknown addresses stay published",
            self.describe_unknown()?
        );
        let help = if self.unknown_lists().next() == Some(&UnknownList::OtherSites) {
            help!("{} shows which reports are missing; restore those sites, or unlink them", command!("mcdns sites"))
        } else {
            "restore access, or cordon or remove the member; the SiteReport CRD and its permissions let a new \
             replica continue from what the leader has read"
                .into()
        };
        Some(Finding::new(Reason::NamesUnknown, message).help(help).with_severity(Severity::Warning))
    }
}
