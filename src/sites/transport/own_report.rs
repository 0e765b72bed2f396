//! Detects that a starting replica has read an outdated version of its own site's report.
//!
//! A site stores the *report* of its clusters, with one *entry* per object, in its host and at every linked server.
//! After a restore, the host has an old report while other servers have a newer one. The replica reads the copy at each
//! server that it can reach. The remaining servers tell it in their heartbeats which version they have received. A
//! host-only server reaches no other server, and relies on those heartbeats alone.

use std::collections::BTreeSet;

use mcdns_model::{report::SiteReport, site::SiteName};

use crate::report::has_kept_entries;

/// The version of a server's report that another site has received. That site writes it to its heartbeat Lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReceivedVersion {
    /// The sequence number of the version in use.
    pub sequence: u64,
    /// The site also keeps entries from another version, because they are newer than those in this one.
    pub keeps_entries: bool,
}

/// What a replica has read of its own site's report.
#[derive(Debug, Default)]
pub(super) struct OwnReport {
    /// The highest sequence number that was read.
    pub(super) sequence: u64,
    /// If a site cannot read some objects, its report repeats their entries from an earlier version. This is the
    /// sequence number of the last version that changed the data of a cluster with such entries.
    repeats_since: u64,
    /// The servers whose copy has been read.
    pub(super) servers_read: BTreeSet<SiteName>,
    /// At some point since the start, no server was ahead. The replica sees all later versions, so the check ends.
    pub(super) is_confirmed: bool,
}

impl ReceivedVersion {
    /// Describes the report in use.
    pub fn of(report: &SiteReport) -> Self {
        Self { sequence: report.sequence, keeps_entries: has_kept_entries(report) }
    }
}

impl OwnReport {
    pub(super) fn observe(&mut self, report: &SiteReport) {
        if report.sequence >= self.sequence {
            let repeating = report.scopes.values().filter(|scope| !scope.repeated.is_empty());
            self.repeats_since = repeating.map(|scope| scope.sequence).max().unwrap_or_default();
            self.sequence = report.sequence;
        }
    }

    /// Whether a server whose copy is unread may have newer entries than this replica. That is so if its heartbeat sets
    /// `keeps_entries`, or if its version is before `repeats_since` or after `sequence`.
    pub(super) fn may_be_behind(&self, server: &SiteName, seen: ReceivedVersion) -> bool {
        let is_compared = (self.repeats_since..=self.sequence).contains(&seen.sequence);
        !self.servers_read.contains(server) && (seen.keeps_entries || !is_compared)
    }
}
