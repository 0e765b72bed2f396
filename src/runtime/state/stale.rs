//! Reports which data of the server is out of date. The list of problems and the `stale` lines of `/readyz` are both
//! made from these diagnostics and from those of the sources.

#[cfg(test)]
mod tests;

use mcdns_model::{Timestamp, check::Finding};
use mcdns_serve::Condition;

use super::State;
use crate::gaps::Gap;

impl State {
    /// Returns one line for each diagnostic that leaves data out of date.
    pub(super) fn stale_lines(&self, now: Timestamp) -> Vec<String> {
        let unread = self.unread_data();
        let diverged = self.diverged_zones(now);
        let all = unread.iter().chain(self.sources.stale()).chain(&diverged);
        all.map(Finding::headline).collect()
    }

    /// Reports the unread data because of which the server answers SERVFAIL instead of NXDOMAIN for unknown names.
    pub(crate) fn unread_data(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        if self.condition() == Condition::Incomplete {
            findings.push(Finding::stale(
                "initial sync of the host cluster is incomplete; queries for unknown names fail until it completes",
            ));
        }
        if let Some(Gap::List(lists)) = &self.unknown_list {
            let message = format!("{lists}: neither read nor reported; queries for unknown names fail");
            findings.push(Finding::stale(message));
        }
        if self.has_gap(&Gap::Resync) && !self.is_incomplete() {
            let message = "the sources have not been read since the start; queries for unknown names fail";
            findings.push(Finding::stale(message));
        }
        findings
    }

    /// Reports the zones whose content differs from what the leader has published.
    pub(crate) fn diverged_zones(&self, now: Timestamp) -> Vec<Finding> {
        // A replica that lacks names is expected to differ from the leader.
        if self.gaps().any(|gap| matches!(gap, Gap::File(_) | Gap::Sites | Gap::List(_))) {
            return Vec::new();
        }
        let findings = self.catalog.diverged(now).map(|apex| {
            Finding::stale(format!(
                "{apex}: secondaries do not get the latest generation here, because this replica never had its \
                 content; do all replicas use the same settings, hosts file and resolvers?"
            ))
        });
        findings.collect()
    }
}
