//! Connects the state machine with `mcdns_sites`: passes events to it, serves its results and saves its state.
//!
//! Each site shares its clusters and configuration in a *report*. A *round* is one merge of these reports, followed by
//! one step of the engine. The *roster* is the list of linked sites. A *statement* is a keyed entry that a server
//! shares in its report, such as a configuration object or a drain.

use std::sync::Arc;

use mcdns_engine::Engine;
use mcdns_model::{
    Timestamp,
    collections::SortedMap,
    report::{ListId, SiteReport},
    site::SiteRole,
};
use mcdns_sites::{SiteEvent, Sites};

use super::{Commit, State, report};
use crate::site_rounds::{self, SitesAndEngine};

impl SitesAndEngine for State {
    fn sites_and_engine(&mut self) -> (&mut Sites, &Engine) {
        (&mut self.sites, &self.engine)
    }
}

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
        let (is_substituted, mut observations) = (self.substitute(), Vec::new());
        if site_rounds::prepare_step(&mut self.sites, &mut self.engine, &mut observations, now) || is_substituted {
            self.compute(now, commit, |engine| engine.load(&observations, Some(now)));
        }
    }

    /// Serves the dynamic records that have changed at any site.
    pub(super) fn resolve_records(&mut self, now: Timestamp, commit: &mut Commit) {
        for (apex, records) in self.sites.records.resolve(&self.sites.roster) {
            self.compute(now, commit, |engine| engine.replace_dynamic_records(&apex, &records));
            self.schedule_review(now);
        }
    }

    /// Runs rounds until no work is left, then updates readiness, the saved roster and this site's statements.
    pub(super) fn settle_sites(&mut self, now: Timestamp, commit: &mut Commit) {
        let leads = self.role.leads && self.role.may_publish;
        if site_rounds::settle(self, leads, now, |state| state.resolve_sites(now, commit)) {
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
