//! Simulates an administrator's mistake at one linked site, and its correction. Meanwhile mcdns Pods are replaced, with
//! or without their state directory. The simulation checks these invariants:
//!
//! * **Answers.** No answer of a ready server or of the provider changes, except by [`Mistake::effect`], which removes
//!   at most a minority of the names. Every server must show that effect. With `site.copies: own`, other sites that
//!   have their own copy of the object must stay unchanged.
//! * **Findings.** While the mistake is held or makes sites differ, some server has a finding that names the object.
//! * **Recovery.** After the undo, all answers are right, and no hold or finding remains.
//!
//! The mistakes run in alternating modes of `site.copies`. The simulation of keys in `mcdns-dynamic-zones` covers
//! signatures.

mod mistakes;

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    net::Ipv4Addr,
    panic::catch_unwind,
    time::Duration,
};

use mcdns_model::{ResourceKind, check::Reason, site::CopyMode};
use mistakes::{Mistake, add_hosts, apply_manifests, edit_harmlessly, manifests};

use super::{
    Federation, ROUND, Step, apex,
    world::{AGENT, RECORDS, SITES, Values, World, services},
};

/// The addresses of each Service. A name that is denied has none.
type Answers = BTreeMap<&'static str, BTreeSet<Ipv4Addr>>;

/// Enough seconds for a change to reach every server, and for the servers to store any deletions that they hold back.
const PROPAGATION: u64 = 2 * ROUND;
/// Enough seconds for a site to become silent, and for the publishing lease to move.
const TAKEOVER: u64 = 45;
const UNDO: &str = "after the undo";

#[derive(Debug, Clone, Copy)]
struct Case {
    mistake: Mistake,
    copies: CopyMode,
    /// Where the mistake is made. The first site has the publishing lease.
    site: usize,
    /// Only that site has the configuration objects.
    is_sole: bool,
    has_views: bool,
    /// Whether the Pods of each server keep a state directory.
    has_state: [bool; AGENT],
    /// The servers whose Pods are replaced while the mistake lasts.
    restarts: [bool; AGENT],
}

impl Case {
    /// Derives a test case from the seed. In round 0, every server has the configuration objects, the mistake is made
    /// at the publishing site, and every Pod is replaced.
    fn new(mistake: Mistake, copies: CopyMode, round: u32) -> Self {
        let mut hasher = DefaultHasher::new();
        let mut one_in = |count: u64| {
            (mistake, copies == CopyMode::Own, round, support::random::seed()).hash(&mut hasher);
            hasher.finish().is_multiple_of(count)
        };
        Self {
            mistake,
            copies,
            site: round as usize % AGENT,
            is_sole: round > 0 && one_in(3),
            has_views: one_in(5),
            has_state: [(); AGENT].map(|()| one_in(3)),
            restarts: [(); AGENT].map(|()| round == 0 || one_in(2)),
        }
    }

    fn values(self) -> Values {
        Values { join: true, domain: Some("galactic"), copies: self.copies }
    }

    /// Whether the effect of the mistake applies at a server.
    fn reaches(self, server: usize) -> bool {
        let is_only_copy = self.is_sole || self.mistake == Mistake::DeleteAll(ResourceKind::Cluster);
        server == self.site || self.copies == CopyMode::Newest || is_only_copy
    }

    fn run(self) {
        let mut run = Run::new(self);
        let (findings, published) = (run.findings(), run.sites.provider.sets(&apex()));
        run.make_mistake();
        run.undo_mistake();
        assert_eq!(run.findings(), findings, "recovery: findings remain");
        assert!(!run.is_held() && !run.copies_differ(), "recovery: a hold or a difference remains");
        assert!(run.sites.provider.sets(&apex()).keys().eq(published.keys()), "recovery: the provider has other names");

        // Change all addresses, because servers that had stopped updating their answers would have passed so far.
        run.sites.world.failing = None;
        run.sites.world.moves = [1; 4];
        run.sites.wait(PROPAGATION + ROUND);
        run.sites.check_agreement();
    }
}

struct Run {
    case: Case,
    sites: Federation,
    expected: Answers,
    /// See [`Mistake::effect`].
    changed: Answers,
    /// A kind of finding to ignore, for the test that a missing finding fails the simulation.
    ignored_reason: Option<Reason>,
}

impl Run {
    /// Starts the linked sites. The agent's backends fail their health checks, so that losing a policy visibly changes
    /// answers.
    fn new(case: Case) -> Self {
        let mut world = World::new(case.has_views);
        (world.values, world.has_records, world.failing) = ([case.values(); 4], true, Some(AGENT));
        for site in 0..SITES.len() {
            world.hosts[site].objects.retain(|key, _| key.kind == ResourceKind::Cluster);
            if site == case.site || site != AGENT && !case.is_sole {
                apply_manifests(&mut world, site);
            }
            world.link(site);
        }
        let answer = |service| match SITES.iter().position(|name| *name == service) {
            Some(site) => (service, [world.address(site)].into()),
            None => (service, (0..AGENT).map(|site| world.address(site)).collect()),
        };
        let mut expected: Answers = services().chain(RECORDS.map(|(_, name)| name)).map(answer).collect();
        if case.mistake == Mistake::MisspellRules {
            expected
                .insert(add_hosts(&mut world, case.site), (0..SITES.len()).map(|site| world.address(site)).collect());
        }
        let changed = case.mistake.effect(expected.clone(), &world, case.site, case.is_sole);
        let mut this = Self { case, sites: Federation::stopped(world), expected, changed, ignored_reason: None };
        (0..AGENT).for_each(|server| this.restart(server));
        this.sites.start(AGENT, false);
        this.sites.wait(2 * PROPAGATION);
        while this.expected.iter().any(|(service, expected)| this.sites.published(service) != *expected) {
            assert!(this.sites.world.elapsed.as_secs() < TAKEOVER, "setup: the names are not published");
            this.sites.wait(ROUND);
        }
        this.check_result("setup", false);
        this
    }

    fn restart(&mut self, server: usize) {
        self.sites.start(server, self.case.has_state[server]);
    }

    fn make_mistake(&mut self) {
        let Case { mistake, site, restarts, .. } = self.case;
        if let Mistake::DeleteNewest(kind) = mistake {
            edit_harmlessly(&mut self.sites.world, site, kind);
            self.wait("before the mistake", PROPAGATION);
        }
        mistake.make(&mut self.sites.world, site);
        if mistake == Mistake::Rebuild {
            self.sites.start(site, false);
        }
        self.wait("after the mistake", PROPAGATION);
        if !mistake.affects_links() {
            self.check_findings();
        }
        for (server, is_replaced) in restarts.into_iter().enumerate() {
            if is_replaced || self.sites.world.values[server] != self.case.values() {
                self.restart(server);
                self.wait("after a restart", ROUND);
            }
        }
        self.wait("while the mistake lasts", TAKEOVER);
        self.check_result("answers", true);
        self.check_findings();
        if matches!(mistake, Mistake::MisspellZone | Mistake::MisspellNamespaces | Mistake::MisspellRules) {
            assert!(self.is_held(), "answers: the edit is not held");
        }
        if mistake == Mistake::MisspellSetting {
            assert!(self.findings().iter().any(|text| text.contains("`galatic`")), "findings: none names the typo");
        }
        if mistake == Mistake::ExpireTokens {
            assert_eq!(self.sites.query(site, "newer"), None, "answers: a name that other sites may have is denied");
        }
    }

    fn undo_mistake(&mut self) {
        let Case { mistake, site, .. } = self.case;
        mistake.undo(&mut self.sites.world, site);
        if std::mem::replace(&mut self.sites.world.values[site], self.case.values()) != self.case.values() {
            self.restart(site);
        }
        self.wait(UNDO, if mistake.affects_links() { TAKEOVER } else { 2 * PROPAGATION });
        self.check_result("recovery", false);
        for (server, name) in SITES.into_iter().enumerate().take(AGENT) {
            assert_eq!(self.sites.query(server, "unknown"), Some([].into()), "recovery: {name}");
        }
    }

    /// Checks the answers after every turn of a server.
    fn wait(&mut self, phase: &str, seconds: u64) {
        for _ in 0..seconds / ROUND {
            self.sites.world.elapsed += Duration::from_secs(ROUND);
            for server in 0..AGENT {
                self.sites.turn(server, false);
                self.check_answers(phase, server);
            }
            self.sites.turn(AGENT, false);
        }
    }

    fn check_answers(&self, phase: &str, server: usize) {
        let (name, is_ready) = (SITES[server], self.sites.state(server).unready_reason().is_none());
        for (service, expected) in &self.expected {
            let changed = &self.changed[service];
            if is_ready {
                let answer = self.sites.query(server, service);
                let is_allowed = |answer| answer == expected || self.case.reaches(server) && answer == changed;
                assert!(
                    answer.as_ref().is_some_and(is_allowed),
                    "answers: {phase}, {name} has {answer:?} for {service}"
                );
            }
            if self.sites.holder().is_none_or(|holder| holder == server) {
                let answer = self.sites.published(service);
                // A name that the undo brings back has no health check results yet, so it may briefly include failing
                // addresses.
                let is_new = changed.is_empty() && phase == UNDO && answer.is_superset(expected);
                assert!(
                    [expected, changed].contains(&&answer) || is_new,
                    "answers: {phase}, {name} published {answer:?} for {service}"
                );
            }
        }
    }

    /// Checks that every server is ready and has its final answers, and that the provider matches the site that holds
    /// the publishing lease.
    fn check_result(&self, label: &str, is_mistaken: bool) {
        let (case, holder) = (self.case, self.sites.holder().expect("a site has the lease"));
        for (server, name) in SITES.into_iter().enumerate().take(AGENT) {
            let reason = self.sites.state(server).unready_reason();
            if is_mistaken && (case.mistake, case.site) == (Mistake::Rebuild, server) {
                assert!(reason.is_some(), "{label}: {name} is ready without a link");
                continue;
            }
            assert_eq!(reason, None, "{label}: {name} is not ready");
            self.sites.check_views(server);
            for (service, answer) in if is_mistaken && case.reaches(server) { &self.changed } else { &self.expected } {
                assert_eq!(self.sites.query(server, service).as_ref(), Some(answer), "{label}: {service} at {name}");
                if server == holder {
                    assert_eq!(self.sites.published(service), *answer, "{label}: {service} as published by {name}");
                }
            }
        }
    }

    fn check_findings(&self) {
        if self.is_held() || self.copies_differ() || self.case.mistake.affects_links() {
            let (object, findings) = (self.case.mistake.object(self.case.site), self.findings());
            let is_discovery_off = self.case.mistake == Mistake::UseDefaultValues;
            let names_mistake =
                |text: &String| text.contains(&object) || is_discovery_off && text.contains("discovery is off");
            assert!(findings.iter().any(names_mistake), "findings: no {object} in {findings:?}");
            // The `names` line of `mcdns status` always fails here because of the agent's backends, so require another
            // failing line.
            let mut failing = (0..AGENT).flat_map(|server| self.sites.failing_checks(server));
            assert!(failing.any(|check| check.name != "names"), "findings: the verdict hides the mistake");
        }
    }

    fn findings(&self) -> BTreeSet<String> {
        let all = (0..AGENT).flat_map(|server| self.sites.state(server).diagnostics());
        all.filter(|finding| Some(finding.reason) != self.ignored_reason).map(|finding| finding.to_string()).collect()
    }

    fn is_held(&self) -> bool {
        (0..AGENT).any(|server| !self.sites.state(server).holds().is_empty())
    }

    /// Whether any object differs between two hosts or two servers.
    fn copies_differ(&self) -> bool {
        manifests().keys().any(|key| {
            let stored = self.sites.world.hosts.iter().filter_map(|host| host.objects.get(key));
            let used = (0..AGENT).filter_map(|server| self.sites.state(server).engine().guard().existing_object(key));
            let specs: Vec<_> = stored.chain(used).map(|object| &object.resource).collect();
            specs.iter().any(|spec| *spec != specs[0])
        })
    }
}

/// Runs all cases even after a failure, because the set of failing cases helps to find the cause.
#[allow(clippy::print_stderr, reason = "it explains a failure")]
fn run_all(cases: impl IntoIterator<Item = Case>) {
    let failed = cases.into_iter().filter(|case| catch_unwind(|| case.run()).is_err());
    assert_eq!(failed.inspect(|case| eprintln!("in {case:?}")).count(), 0, "cases have failed");
}

fn simulate(mistakes: &[Mistake]) {
    let rounds = (0..scale::cases(1)).flat_map(|round| (round..).zip(mistakes).map(move |one| (round, one)));
    run_all(rounds.map(|(round, (turn, mistake))| {
        Case::new(*mistake, if turn.is_multiple_of(2) { CopyMode::Newest } else { CopyMode::Own }, round)
    }));
}

#[test]
fn deleted_objects() {
    use ResourceKind::{Cluster, Domain, ServiceRecord, TrafficPolicy};
    simulate(&[Domain, TrafficPolicy, ServiceRecord, Cluster].map(Mistake::DeleteAll));
}

#[test]
fn a_deleted_copy() {
    use ResourceKind::{Domain, TrafficPolicy};
    simulate(&[Mistake::DeleteNewest(Domain), Mistake::DeleteRecord, Mistake::DeleteNewest(TrafficPolicy)]);
}

#[test]
fn deleted_sites() {
    use Mistake::{DeleteSite, DeleteSites};
    simulate(&[DeleteSite(0), DeleteSite(1), DeleteSite(2), DeleteSite(3), DeleteSites]);
}

#[test]
fn deleted_reports() {
    simulate(&[Mistake::DeleteReports]);
}

#[test]
fn misspelt_fields() {
    simulate(&[Mistake::MisspellZone, Mistake::MisspellNamespaces, Mistake::MisspellRules, Mistake::MisspellDomainRef]);
}

#[test]
fn old_versions() {
    simulate(&[Mistake::ApplyOldDomain, Mistake::ApplyOldPolicy]);
}

#[test]
fn reinstalls() {
    simulate(&[Mistake::UseDefaultValues, Mistake::Rebuild, Mistake::MisspellSetting]);
}

#[test]
fn expired_tokens() {
    simulate(&[Mistake::ExpireTokens]);
}

#[test]
fn mistakes_with_the_only_copy() {
    let mistakes = [Mistake::DeleteAll(ResourceKind::Domain), Mistake::MisspellZone, Mistake::DeleteRecord];
    run_all(mistakes.map(|mistake| Case { site: 1, is_sole: true, ..Case::new(mistake, CopyMode::Own, 0) }));
}

#[test]
#[should_panic(expected = "findings: no Site paris")]
fn a_missing_finding_fails_the_simulation() {
    let run = Run::new(Case::new(Mistake::DeleteSite(1), CopyMode::Own, 0));
    Run { ignored_reason: Some(Reason::SiteDeleted), ..run }.make_mistake();
}

/// With `newest`, applying an unchanged copy does not undo the edit of a site that has since been lost.
#[test]
fn only_own_copies_recover_without_the_site_of_the_mistake() {
    for copies in [CopyMode::Newest, CopyMode::Own] {
        let mut run = Run::new(Case::new(Mistake::ApplyOldDomain, copies, 0));
        run.case.mistake.make(&mut run.sites.world, 0);
        run.wait("after the mistake", PROPAGATION);
        run.sites.apply(Step::Lose(0));
        run.case.mistake.undo(&mut run.sites.world, 1);
        run.sites.wait(PROPAGATION);
        assert_eq!(run.sites.query(1, "news").unwrap().is_empty(), copies == CopyMode::Newest);
    }
}
