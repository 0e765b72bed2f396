//! The part of the state machine that follows linked sites.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    Timestamp,
    report::{ListId, SiteReport},
    site::SiteRole,
};
use mcdns_sites::{SiteEvent, Sites};

use super::{Commit, State, report};
use crate::{Published, internal::LINKED_SITES};

impl State {
    /// What this replica knows of all sites.
    #[doc(hidden)]
    pub fn sites(&self) -> &Sites {
        &self.sites
    }

    /// Whether the links have been read since the start. Until then, a report would present saved state as current.
    #[doc(hidden)]
    pub fn has_read_links(&self) -> bool {
        self.sites.roster.is_known() && !self.startup.awaits_links
    }

    /// The argument for [`mcdns_report::Planner::set_dates`].
    #[doc(hidden)]
    pub fn report_dates(&self) -> BTreeMap<ListId, u64> {
        self.reports.dates()
    }

    /// Takes a version of the own report from the host, or a copy from another server.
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

    /// Serves what has changed in the own lists and at other sites.
    pub(super) fn resolve_sites(&mut self, now: Timestamp, commit: &mut Commit) {
        let (is_substituted, mut observations) = (self.substitute(), Vec::new());
        if self.sites.resolve(&mut self.engine, &mut observations, now) || is_substituted {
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

    /// Runs the engine until it agrees with the sites.
    pub(super) fn settle_sites(&mut self, now: Timestamp, commit: &mut Commit) {
        for _ in 0..Sites::MAX_ROUNDS {
            if !self.sites.needs_round(&self.engine, self.role.leads && self.role.may_publish, now) {
                break;
            }
            self.resolve_sites(now, commit);
        }
        let roster = &self.sites.roster;
        // Another server may have the policy of any name. A server that has been ready stays so while it is linked.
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

    /// Applies the serials in the own report.
    pub(super) fn see_reported_serials(&mut self, now: Timestamp, commit: &mut Commit) {
        for (domain, generation) in self.sites.status.take_serials() {
            let published = generation.map(|(serial, digest)| Published { serial, digest });
            report(self.catalog.see_reported(&mut self.engine, &domain, published, now), commit);
        }
    }

    /// Puts the verdicts and serials of a commit that have no object in the host into the own report.
    pub(super) fn report_statuses(&mut self, commit: &mut Commit) {
        let writes = self.sites.roster.is_server() && self.role.leads && self.role.may_publish && !self.awaits_servers;
        let (status, engine) = (&mut self.sites.status, &self.engine);
        status.review(engine, &commit.traffic.policies, writes);
        commit.serials.retain(|(domain, due)| !status.publish_serial(engine, domain, due.serial, due.digest));
        commit.statements.extend(self.sites.take_changed());
    }

    /// True while another server may have policies that this process has never known. Published names only lose targets.
    #[doc(hidden)]
    pub fn lacks_configuration(&self) -> bool {
        self.site_unready_reason().is_some() || self.unread().any(|part| part == LINKED_SITES)
    }

    /// Why the links keep this server from being ready, if they do.
    pub(super) fn site_unready_reason(&self) -> Option<&'static str> {
        if self.sites.roster.awaits_link() {
            return Some("this site has site.join and is not linked; run `mcdns link`");
        }
        (self.awaits_servers && self.sites.roster.is_linked()).then_some("the report of another server site is missing")
    }
}
