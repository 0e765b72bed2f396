//! Collects the gaps of the sources, the engine and the linked sites, and applies what they forbid.
//!
//! A *gap* is data that the server has not read yet. A gap can forbid actions that treat missing data as absent, such
//! as denying a name with NXDOMAIN or deleting a published record. The *catalog* builds the snapshots that queries are
//! answered from.

use mcdns_engine::{FailbackRole, HolderRole, Staged};
use mcdns_model::{ClusterName, Scope, Timestamp, report::UnknownList, site::SiteName};
use mcdns_serve::Condition;

use super::{Commit, State};
use crate::{
    InitialSync, Status,
    gaps::{Action, Gap, Permissions, Readiness},
};

/// The wait for the first address after startup. It is cached, because computing it may visit all records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AddressWait {
    /// The engine is not waiting, but the sources have not been read completely.
    Syncing,
    /// Names wait for addresses, and no name has one.
    Waiting,
    /// The sources have led to an address, or none is expected.
    Over,
}

impl State {
    /// Whether the server has read enough for an action.
    pub fn may(&self, action: Action) -> bool {
        Permissions::of(self.gaps()).allows(action)
    }

    /// Why the server is not ready although it has zones, if so.
    pub fn unready_reason(&self) -> Option<&'static str> {
        match Permissions::of(self.gaps()).readiness {
            Readiness::Unready(reason) => Some(reason),
            Readiness::Ready | Readiness::AwaitsAddresses => None,
        }
    }

    /// Whether a gap other than [`Gap::Signing`] keeps the server unready.
    pub fn is_unready_apart_from_signing(&self) -> bool {
        let others = self.gaps().filter(|gap| !matches!(gap, Gap::Signing { .. }));
        matches!(Permissions::of(others).readiness, Readiness::Unready(_))
    }

    /// Whether this server may overwrite the report in which its site shares its names.
    ///
    /// It may not while its settings seem to have lost `dnssec` by accident, because they may have lost sources too,
    /// and the report would then lack their names.
    pub fn may_report(&self) -> bool {
        !self.gaps().any(|gap| matches!(gap, Gap::Signing { may_report: false, .. }))
    }

    /// The parts of sources that may have names, but were never read.
    pub fn unread(&self) -> impl Iterator<Item = &str> {
        self.gaps().filter_map(Gap::unread_part)
    }

    /// Whether any kind of object in a member is stale or unread at the site that reads it: `site`, or else this site.
    pub(crate) fn is_outdated(&self, member: &ClusterName, site: Option<&SiteName>) -> bool {
        let scope = Scope::Member(member.clone());
        let Some(site) = site else { return self.reports.is_outdated(&scope) };
        let report = self.sites.roster.peers().get(site).and_then(|peer| peer.report.as_ref());
        report.is_some_and(|report| crate::reports::has_outdated_list(report, &scope))
    }

    /// True while health check results may be from before startup, so that nothing may be published.
    pub fn awaits_probes(&self) -> bool {
        self.has_gap(&Gap::Probes)
    }

    /// Readiness and counts.
    pub fn status(&self, now: Timestamp) -> Status {
        Status {
            condition: self.condition(),
            knows_zones: self.knows_zones(),
            waits_for_addresses: self.has_no_address(),
            stale: self.stale_lines(now),
            holds: self.holds(),
            findings: self.sources.counts.clone(),
            records: self.records,
            state: self.journal.state.clone(),
        }
    }

    /// How current the answers are.
    pub(super) fn condition(&self) -> Condition {
        if !self.knows_zones() && self.catalog.store().load().zones().len() == 0 {
            Condition::NotReady
        } else if self.is_incomplete() {
            Condition::Incomplete
        } else if self.sources.by_id.values().any(|status| status.lost) {
            Condition::Stale
        } else {
            Condition::Ready
        }
    }

    fn knows_zones(&self) -> bool {
        self.sources.sync().is_some_and(|sync| sync.zones)
    }

    /// True while there may be names that have not been read.
    pub fn is_incomplete(&self) -> bool {
        self.catalog.is_incomplete()
    }

    /// Everything that the server does not know. The cost does not grow with the number of names.
    pub(crate) fn gaps(&self) -> impl Iterator<Item = &Gap> {
        let roster = &self.sites.roster;
        let own = [
            roster.awaits_link().then_some(&Gap::Link),
            (self.awaits_servers && roster.is_linked()).then_some(&Gap::ServerReport),
            (self.has_read_links() && self.sites.records.awaits_keys(roster)).then_some(&Gap::Keys),
            self.is_incomplete().then_some(&Gap::InitialSync),
            (!self.role.may_publish).then_some(&Gap::WriteGate),
            self.has_no_address().then_some(&Gap::Addresses),
            self.is_new.then_some(&Gap::SavedState),
            self.unknown_list.as_ref(),
            self.rejected_token.as_ref(),
            self.lost_objects.as_ref(),
        ];
        let of_sources = self.sources.by_id.values().flat_map(|status| &status.gaps);
        of_sources.chain(own.into_iter().flatten()).chain(self.startup.gaps())
    }

    /// Runs a change that may open or close gaps, and serves a new snapshot if that affects denials.
    pub(super) fn change_gaps(&mut self, change: impl FnOnce(&mut Self)) {
        let could_deny = self.may(Action::Deny);
        change(self);
        let permissions = self.restrict_catalog();
        let may_deny = permissions.allows(Action::Deny);
        self.catalog.set_incomplete_zones(&mut self.engine, permissions.incomplete_zones);
        if may_deny != could_deny {
            self.catalog.serve(&mut self.engine);
        }
    }

    /// Sets whether the catalog's next snapshot may deny names, and returns the permissions that it applied. Transfers
    /// stop immediately, but resume only at the end of the step, when a complete snapshot is served.
    pub(super) fn restrict_catalog(&mut self) -> Permissions {
        let permissions = Permissions::of(self.gaps());
        self.catalog.set_has_unknown_names(!permissions.allows(Action::Deny));
        if !permissions.allows(Action::Transfer) {
            self.catalog.hold_local_transfers(true);
        }
        permissions
    }

    /// Reads the gaps of the engine after it has computed an update, and before that is served.
    pub(super) fn update_engine_gaps(&mut self, now: Timestamp) {
        if self.addresses != AddressWait::Over {
            self.addresses =
                if self.engine.inspect().waits_for_addresses() { AddressWait::Waiting } else { AddressWait::Syncing };
        }
        let lacks_sites = self.sites.roster.awaits_link() || self.sites.lacks_statements();
        let list = self.engine.facts().unknown_lists().next().or(lacks_sites.then_some(&UnknownList::OtherSites));
        let gap = list.map(|list| Gap::List(list.to_string()));
        let token = self.sites.roster.servers().any(|(_, peer)| peer.needs_tokens()).then_some(Gap::Token);
        let describe = |server| Gap::Upstream(format!("this site's earlier objects (see the holds of site {server})"));
        self.lost_objects = self.sites.facts.holding_server().map(describe);
        if gap != self.unknown_list || token != self.rejected_token {
            (self.unknown_list, self.rejected_token) = (gap, token);
            self.restrict_catalog();
            self.schedule_review(now);
        }
    }

    /// Ends the waits of the startup that are over.
    pub(super) fn advance_startup(&mut self, now: Timestamp) {
        let sync = self.sources.sync().unwrap_or(InitialSync { zones: true, names: true });
        let has_zones = self.catalog.store().load().zones().len() > 0;
        // A server that reads only the host cluster does not defer to other sites. It cannot read them, and its purpose
        // is to keep answering while the host is down.
        self.startup.has_other_servers = !self.reports.is_host_only() && self.sites.roster.servers().next().is_some();
        self.startup.lags = self.has_read_links() && self.has_gap(&Gap::Sites);
        if self.startup.is_starting {
            self.startup.may_have_old_reports = self.sites.roster.may_have_old_reports();
            self.startup.may_need_pins = self.engine.traffic().manual_policies().next().is_some();
        }
        self.change_gaps(|Self { startup, engine, .. }| {
            if startup.is_starting {
                startup.check_lookups(engine.inspect().unread_host_names().map(|name| &**name));
            }
            startup.update(
                sync,
                has_zones,
                || engine.traffic().probe_results().any(|(_, result)| result.is_none()),
                now,
            );
        });
    }

    /// Tells the engine whether it may decide who owns a name that several workloads claim. That depends on leadership,
    /// and on whether all workloads have been read.
    pub(super) fn update_holder_role(&mut self, now: Timestamp, commit: &mut Commit) {
        let permissions = Permissions::of(self.gaps());
        let is_complete = permissions.allows(Action::Deny)
            && permissions.allows(Action::AddTargets)
            && self.sources.sync().is_none_or(|sync| sync.names)
            && !self.engine.guard().awaits_restore();
        let role = match (is_complete, self.role.leads) {
            (false, _) => HolderRole::Incomplete,
            (true, false) => HolderRole::Follower,
            (true, true) => HolderRole::Leader,
        };
        if self.holder_role.replace(role) != Some(role) {
            self.stage_and_compute(Staged::HolderRole(role), now, commit);
            self.journal.update_memory(&self.engine);
        }
    }

    /// Tells the engine whether this replica is starting, leads, follows or is cut off, which decides whether it uses
    /// its own failback delays and pins or the leader's.
    pub(super) fn update_failback_role(&mut self, now: Timestamp, commit: &mut Commit) {
        let is_starting = [Gap::Startup, Gap::Link, Gap::ServerReport].iter().any(|gap| self.has_gap(gap));
        let role = if is_starting {
            FailbackRole::Starting
        } else if self.role.leads {
            FailbackRole::Leader
        } else if self.follows && !self.sources.by_id.values().any(|status| status.lost) {
            FailbackRole::Follower
        } else {
            FailbackRole::Isolated
        };
        commit.sites |= self.sites.set_starting(is_starting);
        self.stage_and_compute(Staged::FailbackRole(role, now), now, commit);
    }

    pub(super) fn has_no_address(&self) -> bool {
        self.addresses == AddressWait::Waiting && self.catalog.external_zones().is_empty()
    }

    /// Whether the server has this gap.
    pub fn has_gap(&self, gap: &Gap) -> bool {
        self.gaps().any(|other| other == gap)
    }
}
