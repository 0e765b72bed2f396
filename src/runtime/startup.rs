//! Delays readiness and publishing after startup, until saved data has been refreshed.
//!
//! The objects and health check results in a state directory, or in a host cluster that has just recovered, may be
//! arbitrarily old. The server answers from them immediately, which is better than no answer. Until it has refreshed
//! them, it is not ready, does not publish, and answers SERVFAIL instead of NXDOMAIN. Readiness and publishing have
//! timeouts, because a source or a target may never respond. A server that is linked with other servers has no timeout
//! for its host: it can afford to stay unready, because those servers answer meanwhile, and with newer data. It also
//! waits briefly for their *reports*, the data that they share.

use std::collections::BTreeSet;

use mcdns_model::Timestamp;

use crate::{InitialSync, gaps::Gap};

/// Milliseconds that readiness waits for the sources, if there is a state directory to answer from.
const SOURCES_LIMIT: i64 = 5000;
/// Replaces [`SOURCES_LIMIT`] at a linked site, which must read the other sites too.
const SITES_LIMIT: i64 = 20_000;
/// Milliseconds that readiness and publishers wait for the first results of probes.
const PROBES_LIMIT: i64 = 15_000;
/// Milliseconds that readiness waits for the first look-ups of host names, once the Domains have been read.
const LOOKUPS_LIMIT: i64 = 10_000;
/// Milliseconds that readiness and publishers wait for the current reports of other servers, once the host has been
/// read. Those reports may have cordons, drains and failback delays. A server that is reachable needs far less time.
const REPORTS_LIMIT: i64 = 5000;
/// Replaces `REPORTS_LIMIT` if the reports may have pins. A server that misses a pin sends traffic back to the former
/// primary, and a report that arrives later cannot undo that.
const PINS_LIMIT: i64 = 30_000;

/// The conditions that a starting server waits for. The default waits for nothing.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the waits are independent")]
pub(crate) struct Startup {
    /// The time of the last update.
    now: Option<Timestamp>,
    /// The deadlines for the sources, the probes, the look-ups, the reports and the pins; `None` once the wait is over.
    sources: Option<Timestamp>,
    probes: Option<Timestamp>,
    lookups: Option<Timestamp>,
    reports: Option<Timestamp>,
    pins: Option<Timestamp>,
    /// The sources have not been read, and may have names that were created while the server was down.
    awaits_names: bool,
    /// The Domains and other definitions of zones have not been read yet. When they are, the wait for probes restarts.
    awaits_zones: bool,
    awaits_probes: bool,
    awaits_reports: bool,
    /// The host names whose first look-up has failed; `None` without a resolver, and after startup.
    unanswered: Option<BTreeSet<String>>,
    /// The first look-up of a host name without saved addresses has not ended.
    awaits_lookups: bool,
    /// The Site objects come from the state directory, and have not been read from the host yet.
    pub(crate) awaits_links: bool,
    /// Other server sites can answer instead.
    pub(crate) has_other_servers: bool,
    /// The Site objects have been read, but this site's own data is outdated: another server has a version of this
    /// site's report that is newer than those in the saved state and in the host cluster.
    pub(crate) lags: bool,
    /// The report of another server is not known to be current.
    pub(crate) may_have_old_reports: bool,
    /// A policy has `failback: Manual`.
    pub(crate) may_need_pins: bool,
    pub(crate) is_starting: bool,
}

impl Startup {
    pub(crate) fn new(now: Timestamp) -> Self {
        let after = |limit| Some(Timestamp(now.0 + limit));
        Self {
            now: Some(now),
            sources: after(SOURCES_LIMIT),
            probes: after(PROBES_LIMIT),
            awaits_names: true,
            awaits_zones: true,
            awaits_probes: true,
            is_starting: true,
            ..Self::default()
        }
    }

    /// Prolongs the wait for the sources, because the saved state is that of a linked site.
    pub(crate) fn await_sites(&mut self, now: Timestamp) {
        self.sources = self.sources.map(|_| Timestamp(now.0 + SITES_LIMIT));
        self.awaits_links = true;
    }

    /// Notes host names that are no longer worth waiting for.
    pub(crate) fn note_unanswered(&mut self, names: Vec<String>) {
        if self.is_starting {
            self.unanswered.get_or_insert_default().extend(names);
        }
    }

    /// Checks whether any of the host names without addresses still awaits its first look-up.
    pub(crate) fn check_lookups<'a>(&mut self, mut unread: impl Iterator<Item = &'a str>) {
        self.awaits_lookups = self.unanswered.as_ref().is_some_and(|failed| unread.any(|name| !failed.contains(name)));
    }

    /// Ends the waits that are over. `has_zones` says whether there is anything to answer from.
    pub(crate) fn update(
        &mut self,
        sync: InitialSync,
        has_zones: bool,
        has_pending_probes: impl FnOnce() -> bool,
        now: Timestamp,
    ) {
        // A backward step of the clock must not extend the deadlines.
        let set_back = self.now.replace(now).map_or(0, |before| (before.0 - now.0).max(0));
        for end in [&mut self.sources, &mut self.probes, &mut self.lookups, &mut self.reports, &mut self.pins] {
            *end = end.map(|end| Timestamp(end.0 - set_back)).filter(|end| now < *end);
        }
        if self.awaits_links || self.awaits_zones {
            self.reports = Some(Timestamp(now.0 + REPORTS_LIMIT));
            self.pins = Some(Timestamp(now.0 + PINS_LIMIT));
        }
        if sync.zones && std::mem::take(&mut self.awaits_zones) {
            (self.sources, self.probes) = (None, Some(Timestamp(now.0 + PROBES_LIMIT)));
            self.lookups = Some(Timestamp(now.0 + LOOKUPS_LIMIT));
        }
        self.awaits_lookups &= self.lookups.is_some();
        self.awaits_probes = self.probes.is_some() && has_pending_probes();
        if sync.names {
            self.awaits_names = false;
            self.probes.take_if(|_| !self.awaits_probes);
        }
        let awaits_host = self.lags || self.has_other_servers && (self.awaits_links || self.awaits_zones);
        let may_wait = self.is_starting && !self.awaits_zones && self.reports_deadline().is_some();
        self.awaits_reports = may_wait && self.may_have_old_reports;
        let awaits_sources = self.sources.is_some() || !(has_zones || sync.zones);
        let awaits_targets = self.awaits_probes || self.awaits_lookups;
        self.is_starting &= awaits_host || awaits_sources || awaits_targets || self.awaits_reports;
        if !self.is_starting {
            self.unanswered = None;
            self.lookups = None;
            self.awaits_lookups = false;
        }
    }

    fn reports_deadline(&self) -> Option<Timestamp> {
        if self.may_need_pins { self.pins } else { self.reports }
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let reports = if self.awaits_reports { self.reports_deadline() } else { None };
        [self.sources, self.probes, self.lookups, reports].into_iter().flatten().min()
    }

    /// The data that is still missing. Each `Gap` forbids some actions, such as publishing. [`Gap::Startup`] never
    /// returns once it has ended, so a ready server stays ready.
    pub(crate) fn gaps(&self) -> impl Iterator<Item = &Gap> {
        let gaps = [
            self.awaits_names.then_some(&Gap::Resync),
            self.awaits_probes.then_some(&Gap::Probes),
            self.awaits_reports.then_some(&Gap::CurrentReports),
            self.awaits_lookups.then_some(&Gap::Lookups),
            self.is_starting.then_some(&Gap::Startup),
        ];
        gaps.into_iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gaps::{Action, Permissions, Readiness};

    const UNREAD: InitialSync = InitialSync { zones: false, names: false };
    const READ: InitialSync = InitialSync { zones: true, names: true };

    /// Returns whether the server is ready, may publish and may deny names.
    fn at(startup: &mut Startup, seconds: i64, sync: InitialSync, is_pending: bool) -> [bool; 3] {
        startup.update(sync, true, || is_pending, Timestamp(seconds * 1000));
        let permissions = Permissions::of(startup.gaps());
        [
            permissions.readiness == Readiness::Ready,
            permissions.allows(Action::Publish),
            permissions.allows(Action::Deny),
        ]
    }

    #[test]
    fn a_start_waits_once_for_the_sources_and_the_probes() {
        let mut startup = Startup::new(Timestamp(0));
        assert_eq!(at(&mut startup, 0, UNREAD, false), [false, true, false]);
        assert_eq!(at(&mut startup, 1, READ, true), [false, false, true]);
        assert_eq!(at(&mut startup, 2, READ, false), [true; 3]);
        assert_eq!((at(&mut startup, 3, READ, true), startup.next_deadline()), ([true; 3], None));
    }

    #[test]
    fn a_start_waits_for_first_look_ups_but_only_for_a_limited_time() {
        for (fails_at, ready_at) in [(4, 4), (60, 10)] {
            let mut startup = Startup::new(Timestamp(0));
            startup.note_unanswered(Vec::new());
            for seconds in 0..20 {
                if seconds == fails_at {
                    startup.note_unanswered(vec!["lb.example".to_owned()]);
                }
                startup.check_lookups(["lb.example"].into_iter());
                assert_eq!(at(&mut startup, seconds, READ, false), [seconds >= ready_at, true, true], "{seconds}");
            }
        }
    }

    #[test]
    fn a_late_host_delays_publishing_again_but_not_readiness() {
        let mut startup = Startup::new(Timestamp(0));
        assert_eq!(at(&mut startup, 5, UNREAD, false), [true, true, false]);
        assert_eq!(at(&mut startup, 90, UNREAD, false), [true, true, false]);
        assert_eq!(at(&mut startup, 100, READ, true), [true, false, true]);
    }

    #[test]
    fn saved_state_makes_a_linked_site_ready_only_if_it_is_the_only_server() {
        for has_other_servers in [false, true] {
            let mut startup = Startup { has_other_servers, ..Startup::new(Timestamp(0)) };
            startup.await_sites(Timestamp(0));
            assert!(!at(&mut startup, 19, UNREAD, false)[0]);
            assert_eq!(at(&mut startup, 3600, UNREAD, false)[0], !has_other_servers);
            assert_eq!(at(&mut startup, 3601, READ, false)[0], !has_other_servers);
            startup.awaits_links = false;
            assert!(at(&mut startup, 3602, READ, false)[0]);
        }
    }

    #[test]
    fn a_site_waits_for_current_reports_but_only_for_a_limited_time() {
        for (may_need_pins, report_at, ready_at) in
            [(false, 102, 102), (false, 200, 105), (true, 110, 110), (true, 200, 130)]
        {
            let mut startup = Startup { has_other_servers: true, may_need_pins, ..Startup::new(Timestamp(0)) };
            at(&mut startup, 0, UNREAD, false);
            for seconds in 100..140 {
                startup.may_have_old_reports = seconds < report_at;
                let is_over = seconds >= ready_at;
                assert_eq!(at(&mut startup, seconds, READ, false), [is_over, is_over, true], "{seconds}");
            }
        }
    }

    #[test]
    fn a_probe_without_a_result_is_awaited_for_a_limited_time_whatever_the_clock_does() {
        let mut startup = Startup::new(Timestamp(0));
        for seconds in [0, 10, -3600, -3596] {
            assert_eq!(at(&mut startup, seconds, READ, true), [false, false, true]);
        }
        assert_eq!(at(&mut startup, -3595, READ, true), [true; 3]);
    }
}
