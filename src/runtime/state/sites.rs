//! Connects the state machine with `mcdns_sites`: passes events to it, serves its results and saves its state.
//!
//! Each site shares its clusters and configuration in a *report*. A *round* is one merge of these reports, followed by
//! one step of the engine. Rounds repeat, because the two depend on each other: the merge selects a Drain, the engine
//! applies it, and only then can the merge advance its schedule.
//!
//! The *roster* is the list of linked sites. A *statement* is a keyed entry that a server
//! shares in its report, such as a configuration object or a drain.

use std::sync::Arc;

use mcdns_engine::{Input as EngineInput, Staged};
use mcdns_model::{
    Observation, Timestamp,
    collections::SortedMap,
    report::{ListId, SiteReport},
    site::SiteRole,
};
use mcdns_sites::{SiteEvent, Sites};

use super::{Commit, State, report};

/// The limit of rounds for one input, so that a bug cannot block the event loop. Three are normally enough.
const MAX_ROUNDS: usize = 8;

impl State {
    /// This replica's state of all linked sites.
    pub fn sites(&self) -> &Sites {
        &self.sites
    }

    /// Whether the Site objects have been read since startup. Until then, a report would present saved state as
    /// current.
    pub fn has_read_links(&self) -> bool {
        self.sites.roster.is_known() && !self.startup.awaits_links
    }

    /// For each kind of object in each cluster that has not been read since startup, the report sequence number from
    /// which its data dates. The report writer passes it to [`mcdns_sites::report::Planner::set_list_versions`].
    pub(crate) fn report_dates(&self) -> SortedMap<ListId, u64> {
        self.reports.dates()
    }

    /// Records a version of this site's report. It comes from another server if `is_copy`, and otherwise from the host.
    pub(super) fn set_own_report(
        &mut self,
        version: Arc<SiteReport>,
        is_copy: bool,
        now: Timestamp,
        commit: &mut Commit,
    ) {
        let report = self.reports.merge(version, is_copy);
        self.sites.set_own_report(Arc::clone(&report));
        if self.sites.roster.is_linked() {
            commit.sites = true;
            self.schedule_review(now);
        }
        self.reports.set_report(report, self.role.leads);
    }

    pub(super) fn handle_site_event(&mut self, event: SiteEvent, now: Timestamp, commit: &mut Commit) {
        if let SiteEvent::Report(site, version) = &event {
            if site == self.sites.roster.name() {
                return self.set_own_report(Arc::clone(&version.report), true, now, commit);
            }
            self.journal.record_site_report(site, version);
        }
        let changes_links = matches!(event, SiteEvent::Links(_));
        if !matches!(event, SiteEvent::Operations(_) | SiteEvent::Records(_)) {
            commit.sites = true;
            self.schedule_review(now);
        }
        self.sites.handle(event);
        if changes_links {
            self.startup.awaits_links = false;
            self.reports.set_link(self.sites.roster.own_link());
            self.journal.forget_site_reports(&self.sites.roster);
        }
    }

    /// Runs one round, which serves the changes at other sites, and those in the data that this replica takes from its
    /// own site's report.
    pub(super) fn resolve_sites(&mut self, now: Timestamp, commit: &mut Commit) {
        let mut observations = Vec::new();
        if self.stage_reports(&mut observations, now) || !observations.is_empty() {
            self.compute(EngineInput::from(&observations), now, commit);
        }
    }

    /// Stages what this site's report and the linked sites add to local `observations`, and replaces those with the
    /// merged ones. Returns whether the staged data needs a step.
    pub(super) fn stage_reports(&mut self, observations: &mut Vec<Observation>, now: Timestamp) -> bool {
        let is_substituted = self.substitute();
        let peers = self.sites.resolve(&self.engine, observations, now);
        self.engine.stage(Staged::Peers(peers)) || is_substituted
    }

    /// Calls `run_round` until no work is left, or up to the limit. Work that remains is counted, gets a finding, and
    /// continues with the next input. Returns true if that finding has appeared or ended.
    fn repeat_rounds(&mut self, now: Timestamp, mut run_round: impl FnMut(&mut Self)) -> bool {
        let leads = self.role.leads && self.role.may_publish;
        let mut rounds = 0;
        loop {
            let has_converged = !self.sites.needs_round(&self.engine, leads, now);
            if has_converged || rounds == MAX_ROUNDS {
                return self.sites.record_convergence(has_converged);
            }
            run_round(self);
            rounds += 1;
        }
    }

    /// Serves the dynamic records that have changed at any site.
    pub(super) fn resolve_records(&mut self, now: Timestamp, commit: &mut Commit) {
        for (apex, records) in self.sites.records.resolve(&self.sites.roster) {
            self.compute(EngineInput::DynamicRecords(apex, records), now, commit);
            self.schedule_review(now);
        }
    }

    /// Runs rounds until no work is left, then updates readiness, the saved roster and this site's statements.
    pub(super) fn settle_sites(&mut self, now: Timestamp, commit: &mut Commit) {
        if self.repeat_rounds(now, |state| state.resolve_sites(now, commit)) {
            self.schedule_review(now);
        }
        let roster = &self.sites.roster;
        // Readiness waits for the report of every other server, because any of them may define a policy for any name.
        // Once the wait has ended, it does not restart while the site stays linked.
        let lacks_server = || {
            roster.unreported().any(|(_, peer)| peer.link.role == SiteRole::Server)
                || roster.missing_links().any(|(_, role)| role == SiteRole::Server)
        };
        self.awaits_servers = roster.awaits_link() || self.awaits_servers && (!roster.is_known() || lacks_server());
        if commit.sites {
            self.journal.record_roster(roster);
        }
        commit.statements.extend(self.sites.take_changed());
        if !commit.statements.is_empty() {
            self.schedule_review(now);
        }
    }

    /// Applies the SOA serials that the leader has written to this site's report.
    pub(super) fn see_reported_serials(&mut self, now: Timestamp, commit: &mut Commit) {
        for (domain, published) in self.sites.status.take_serials() {
            report(self.catalog.see_reported(&mut self.engine, &domain, published, now), commit);
        }
    }

    /// Stores health check results and SOA serials in this site's report if their TrafficPolicy or Domain exists only
    /// at another site, and so has no local object to store them in. Also updates the statements about failbacks.
    pub(super) fn report_statuses(&mut self, commit: &mut Commit) {
        let writes = self.sites.roster.is_server() && self.role.leads && self.role.may_publish && !self.awaits_servers;
        let (status, engine) = (&mut self.sites.status, &self.engine);
        status.review(engine, &commit.traffic.policies, writes);
        commit.serials.retain(|(domain, due)| !status.publish_serial(engine, domain, *due));
        self.sites.failbacks.review(engine, &commit.traffic.failbacks);
        commit.statements.extend(self.sites.take_changed());
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::{
        check::Reason,
        site::{Link, SiteOptions},
    };
    use mcdns_sites::operations::Event;

    use super::*;
    use crate::{Role, Setup};

    const NOW: Timestamp = Timestamp(0);

    #[test]
    fn work_beyond_the_limit_is_counted_and_has_a_finding_until_it_is_done() {
        let site = SiteOptions { name: "ohio".into(), ..SiteOptions::default() };
        let (mut state, mut commit) = State::from_setup(Setup { site, ..Setup::default() }, Arc::default(), NOW);
        state.sites.handle(SiteEvent::Links([("ohio".into(), Link::default())].into()));
        state.role = Role { leads: true, may_publish: true };
        state.resolve_sites(NOW, &mut commit);
        state.settle_sites(NOW, &mut commit);
        let add_work = |sites: &mut Sites| sites.handle(SiteEvent::Operations(Event::Publications(Vec::new())));
        for (needed, count, has_finding, findings_change) in
            [(MAX_ROUNDS, 0, false, false), (MAX_ROUNDS + 1, 1, true, true), (100, 2, true, false), (1, 2, false, true)]
        {
            let mut rounds = 0;
            add_work(&mut state.sites);
            let has_changed = state.repeat_rounds(NOW, |state| {
                state.resolve_sites(NOW, &mut commit);
                rounds += 1;
                if rounds < needed {
                    add_work(&mut state.sites);
                }
            });
            assert_eq!(rounds, needed.min(MAX_ROUNDS));
            assert_eq!((state.sites.unconverged_inputs(), has_changed), (count, findings_change));
            assert_eq!(
                state.sites.findings("").iter().any(|finding| finding.reason == Reason::SitesUnsettled),
                has_finding
            );
        }
    }
}
