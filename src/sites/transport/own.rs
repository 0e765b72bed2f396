//! Finds out whether a starting replica has read an outdated version of its own site's report, as in a restored host.
//!
//! A replica reads the copy at every server that it reaches. The other servers, which are all of them for a host-only
//! server, state in their Leases what they have.

use std::collections::BTreeSet;

use mcdns_model::{report::SiteReport, site::SiteName};
use mcdns_report::has_kept_entries;

/// What the writer of a Lease has of the report of the server that stores the Lease.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Seen {
    /// The version in use; 0 if there is none.
    pub sequence: u64,
    /// It keeps later entries than those in that version.
    pub keeps_entries: bool,
}

/// What a replica has read of its own site's report.
#[derive(Debug, Default)]
pub(super) struct OwnReport {
    sequence: u64,
    /// The last version that has changed a cluster with repeated lists.
    repeats_since: u64,
    /// The servers whose copy has been read.
    pub(super) read_at: BTreeSet<SiteName>,
    /// No server was ahead at some time since the start. From then on, the replica follows all versions.
    pub(super) is_confirmed: bool,
}

impl Seen {
    /// Describes the report in use.
    pub fn of(report: &SiteReport) -> Self {
        Self { sequence: report.sequence, keeps_entries: has_kept_entries(report) }
    }
}

impl OwnReport {
    pub(super) fn note(&mut self, report: &SiteReport) {
        if report.sequence >= self.sequence {
            let repeating = report.scopes.values().filter(|scope| !scope.repeated.is_empty());
            self.repeats_since = repeating.map(|scope| scope.sequence).max().unwrap_or_default();
            self.sequence = report.sequence;
        }
    }

    /// Whether a server has later entries, or has yet to compare the repeated lists with its own.
    pub(super) fn may_lag(&self, server: &SiteName, seen: Seen) -> bool {
        let is_compared = (self.repeats_since..=self.sequence).contains(&seen.sequence);
        seen.sequence > 0 && !self.read_at.contains(server) && (seen.keeps_entries || !is_compared)
    }
}
