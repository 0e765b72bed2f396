//! Three application teams share the zone, and one at a time does its ordinary work. Meanwhile the Pods of mcdns are
//! replaced, with and without state. After every turn of a site, these hold for its answers and for the provider:
//!
//! 1. **Denial.** No name is denied or deleted. Only a primary without IPv6 leaves the AAAA answer empty.
//! 2. **Ownership.** The answers of the other teams do not change, and no name has an address of another team.
//! 3. **Standby.** For IPv4 and IPv6 separately, a standby gets no traffic while its primary is at least as healthy.
//!
//! Frozen answers would pass these, so every change must also lead to [`Team::expected_answer`] everywhere.
//!
//! A *pool* is a team's Service in one cluster. Its *class* ranks its health, from healthy to having no Pods.

mod host;
mod sharing;
mod team;

use std::{
    collections::{BTreeSet, VecDeque},
    net::IpAddr,
    time::Duration,
};

use mcdns_dns::OwnerName;
use proptest::{collection::vec, option, prelude::*, sample::select};
use team::{BLOG, Claim, Family, Mistake, Pool, REPLICAS, SHOP, Team, WIKI, origin};

use super::{
    Federation, ROUND, SETTLE,
    world::{AGENT, SITES, World},
};
use crate::{site::published_family, views};

/// Enough rounds for an edit to be versioned, reported to the other sites and published.
const PROPAGATION: u64 = 3;

#[derive(Debug, Clone, Copy)]
enum Tier {
    Primary,
    Standby,
}

#[derive(Debug, Clone, Copy)]
enum Action {
    RollOut(Tier),
    Recreate(Tier),
    /// Lasts until the next rollout.
    ScaleToZero(Tier),
    /// A new host name does not resolve at first.
    ReplaceLoadBalancer(Tier),
    /// Creates the primary in another cluster, and then deletes the old one.
    Move,
    /// The acting team claims the host name of the team with this index, and drops its earlier claim. With its own
    /// index, it only drops the earlier claim.
    Claim(usize, Claim),
    /// Makes a mistake, and later corrects it.
    Mistake(Mistake),
}

/// A site that gets a new Pod, and whether that has the state directory.
type Restart = (usize, bool);

/// A team, its action, and the restart before each of the next rounds.
fn step() -> impl Strategy<Value = (usize, Action, Vec<Option<Restart>>)> {
    let tier = || select(&[Tier::Primary, Tier::Primary, Tier::Standby]);
    let claim = (SHOP..=BLOG, select(&[Claim::Annotation, Claim::Record]));
    let mistake = select(&[
        Mistake::MisspellTier,
        Mistake::DeletePolicies,
        Mistake::WrongPort,
        Mistake::BlockIpv6Probes,
        Mistake::OmitIpv6,
    ]);
    let action = prop_oneof![
        1 => tier().prop_map(Action::RollOut),
        1 => tier().prop_map(Action::Recreate),
        2 => tier().prop_map(Action::ScaleToZero),
        2 => tier().prop_map(Action::ReplaceLoadBalancer),
        1 => Just(Action::Move),
        3 => claim.prop_map(|(owner, claim)| Action::Claim(owner, claim)),
        3 => mistake.prop_map(Action::Mistake),
    ];
    (SHOP..=BLOG, action, vec(option::weighted(0.4, (0..SITES.len(), any::<bool>())), 0..9))
}

struct Run {
    sites: Federation,
    teams: [Team; 3],
    /// The teams before the change that is propagating.
    before: [Team; 3],
    /// The team that acts; `None` until the names are first served.
    actor: Option<usize>,
    restarts: VecDeque<Option<Restart>>,
    /// The sites that have lost their state during the current action.
    stateless: BTreeSet<usize>,
}

impl Run {
    fn new(has_views: bool) -> Self {
        let (mut world, teams) = (World::for_teams(has_views), [SHOP, WIKI, BLOG].map(Team::new));
        for team in &teams {
            team.apply(&mut world);
        }
        let sites = Federation::linked(world);
        let (actor, restarts, stateless) = Default::default();
        let mut this = Self { sites, before: teams.clone(), teams, actor, restarts, stateless };
        this.settle();
        this
    }

    #[allow(clippy::print_stderr, reason = "it explains a failure")]
    fn act(&mut self, actor: usize, action: Action, restarts: &[Option<Restart>]) {
        eprintln!("{:?} team {actor}: {action:?} {restarts:?}", self.sites.world.elapsed);
        (self.actor, self.restarts) = (Some(actor), restarts.iter().copied().collect());
        self.stateless.clear();
        let ([primary, destination], standby) = (self.teams[actor].primaries(), self.teams[actor].standby());
        let site = |tier| standby.filter(|_| matches!(tier, Tier::Standby)).unwrap_or(primary);
        match action {
            Action::RollOut(tier) => self.scale(site(tier), &[(1, REPLICAS + 1), (2, REPLICAS), (REPLICAS, REPLICAS)]),
            Action::Recreate(tier) => self.scale(site(tier), &[(0, 0), (0, REPLICAS), (REPLICAS, REPLICAS)]),
            Action::ScaleToZero(tier) => self.scale(site(tier), &[(0, 0)]),
            Action::ReplaceLoadBalancer(tier) => {
                self.change(|team| team.pools.get_mut(&site(tier)).unwrap().assigned += 1);
                self.settle();
                self.change(|team| team.pools.get_mut(&site(tier)).unwrap().resolved += 1);
            }
            Action::Move => {
                let pool = Pool::new(0, self.sites.world.now(destination));
                self.change(|team| team.pools.extend([(destination, pool)]));
                self.scale(destination, &[(REPLICAS, REPLICAS)]);
                self.change(|team| team.pools.retain(|site, _| *site != primary));
            }
            Action::Claim(owner, claim) => self.change(|team| team.claim = (owner != actor).then_some((owner, claim))),
            Action::Mistake(mistake) => {
                // Until a site has stored the held deletion, only its running Pod and its state directory know the
                // deleted policies. Skip restarts without state during that time.
                if mistake == Mistake::DeletePolicies {
                    let keeps_state =
                        |(site, has_state): &Restart| *has_state && self.sites.directories[*site].is_some();
                    for (_, restart) in (0..PROPAGATION).zip(&mut self.restarts) {
                        *restart = restart.filter(keeps_state);
                    }
                }
                self.change(|team| team.mistake = Some(mistake));
                self.settle();
                self.change(|team| team.mistake = None);
            }
        }
        for server in 0..AGENT {
            assert_eq!(self.sites.check_views(server), self.sites.world.has_views);
        }
    }

    /// Applies each `(ready, total)` endpoint count to the pool, and waits for the answers to converge after each.
    fn scale(&mut self, site: usize, steps: &[(usize, usize)]) {
        for counts in steps {
            self.change(|team| {
                let pool = team.pools.get_mut(&site).unwrap();
                (pool.ready, pool.total) = *counts;
            });
        }
    }

    fn change(&mut self, edit: impl FnOnce(&mut Team)) {
        let team = &mut self.teams[self.actor.unwrap()];
        edit(team);
        team.apply(&mut self.sites.world);
        self.settle();
    }

    /// Runs until a change has propagated, and all answers are correct.
    fn settle(&mut self) {
        for round in 1.. {
            if let Some((site, has_state)) = self.restarts.pop_front().flatten() {
                self.stateless.extend((!has_state || self.sites.directories[site].is_none()).then_some(site));
                self.sites.start(site, has_state);
            }
            self.sites.world.elapsed += Duration::from_secs(ROUND);
            let mut wrong = Vec::new();
            for site in 0..SITES.len() {
                self.sites.turn(site, false);
                if site != AGENT {
                    wrong.extend([Some(site), None].into_iter().flat_map(|server| self.check(server)));
                }
            }
            if round >= PROPAGATION && wrong.is_empty() {
                break;
            }
            assert!(round < SETTLE / ROUND, "convergence: {wrong:#?} with {:?}", self.teams);
        }
        self.sites.check_new_pod_in_turn(if self.teams[BLOG].is_unresolved() { &["blog"] } else { &[] });
        self.before = self.teams.clone();
    }

    /// Checks the answers of a server, or else of the provider. Returns those that are not correct yet.
    fn check(&self, server: Option<usize>) -> Vec<String> {
        let (location, time) = (server.map_or("the provider", |site| SITES[site]), self.sites.world.elapsed);
        if let Some(reason) = server.and_then(|site| self.sites.state(site).unready_reason()) {
            return vec![format!("{location} is not ready: {reason}")];
        }
        let is_stateless = server.or_else(|| self.sites.holder()).is_some_and(|site| self.stateless.contains(&site));
        let mut wrong = Vec::new();
        for (number, family) in (SHOP..=BLOG).flat_map(|number| [(number, Family::V4), (number, Family::V6)]) {
            let [former, expected] = [&self.before, &self.teams].map(|teams| teams[number].expected_answer(family));
            let first = self.teams[number].first_answer(&self.before[number], family);
            for name in self.teams[number].names() {
                let answer = self.sites.answer(server, &name, family);
                // A server that has never seen the previous load balancer can only answer SERVFAIL.
                if answer.is_none() && is_stateless && self.teams[number].is_unresolved() {
                    continue;
                }
                let seen = || format!("at {time:?}, {location} has {answer:?} for {name}, not {expected:?}");
                wrong.extend((answer.as_ref() != Some(&expected)).then(seen));
                let Some(actor) = self.actor else { continue };
                let may_be_empty = former.is_empty() || expected.is_empty();
                let Some(answer) = answer.as_ref().filter(|answer| may_be_empty || !answer.is_empty()) else {
                    panic!("denial: {}", seen())
                };

                // A Pod that starts without state just as a second team claims a name does not know the owner until the
                // other sites' reports arrive. Skip that name.
                let claim = self.teams[actor].claim.filter(|claim| self.before[actor].claim != Some(*claim));
                if is_stateless && claim.is_some_and(|(owner, _)| name == self.teams[owner].names()[1]) {
                    continue;
                }
                let is_own = answer.iter().all(|address| origin(*address).1 == number);
                assert!(is_own && (number == actor || *answer == former), "ownership: {}", seen());

                let standby = self.teams[number].standby();
                let has_standby = |answer: &BTreeSet<_>| answer.iter().any(|one| Some(origin(*one).0) == standby);
                let is_due = [&former, &first, &expected].into_iter().any(has_standby);
                assert!(is_due || !has_standby(answer), "standby: {}", seen());
            }
        }
        wrong
    }
}

impl Federation {
    /// Links all sites, and starts them with state directories.
    fn linked(mut world: World) -> Self {
        (0..SITES.len()).for_each(|site| world.link(site));
        let mut sites = Self::stopped(world);
        (0..SITES.len()).for_each(|site| sites.start(site, true));
        sites
    }

    /// The answer of a server, or else of the provider; `None` for SERVFAIL.
    fn answer(&self, server: Option<usize>, name: &OwnerName, family: Family) -> Option<BTreeSet<IpAddr>> {
        let is_ipv6 = family == Family::V6;
        let Some(site) = server else { return Some(published_family(&self.provider, name, is_ipv6)) };
        self.server(site).query_family(name, is_ipv6)
    }
}

/// After a change has propagated, replaces the Pod of every server without state.
const NEW_PODS: [Option<Restart>; 6] = [None, None, None, Some((0, false)), Some((1, false)), Some((2, false))];

#[test]
fn a_name_outlives_its_pods() {
    let mut run = Run::new(false);
    run.act(BLOG, Action::Recreate(Tier::Primary), &NEW_PODS);
    run.act(WIKI, Action::ScaleToZero(Tier::Standby), &[]);
    run.act(WIKI, Action::Recreate(Tier::Primary), &[]);
}

#[test]
fn a_name_outlives_its_load_balancer() {
    Run::new(false).act(BLOG, Action::ReplaceLoadBalancer(Tier::Primary), &NEW_PODS);
}

#[test]
fn neither_an_older_service_nor_a_record_object_takes_a_name() {
    let mut run = Run::new(false);
    run.act(SHOP, Action::Claim(BLOG, Claim::Annotation), &[]);
    run.act(WIKI, Action::Claim(BLOG, Claim::Record), &[]);
    run.act(BLOG, Action::Recreate(Tier::Primary), &NEW_PODS);
}

#[test]
fn a_team_that_moves_keeps_a_contested_name() {
    let mut run = Run::new(false);
    run.act(WIKI, Action::Claim(BLOG, Claim::Annotation), &[]);
    run.act(BLOG, Action::Move, &NEW_PODS);
}

#[test]
fn a_pod_that_missed_the_start_of_a_name_conflict_learns_the_owner() {
    Run::new(false).act(SHOP, Action::Claim(BLOG, Claim::Annotation), &[Some((0, false)), Some((1, false))]);
}

fn mistake_in_both_policies(mistake: Mistake) {
    let mut run = Run::new(false);
    for team in [SHOP, WIKI] {
        run.act(team, Action::Mistake(mistake), &NEW_PODS);
    }
}

#[test]
fn a_wrong_health_check_moves_no_traffic() {
    mistake_in_both_policies(Mistake::WrongPort);
}

#[test]
fn a_misspelt_tier_moves_no_traffic() {
    mistake_in_both_policies(Mistake::MisspellTier);
}

#[test]
fn a_primary_without_ipv6_moves_no_traffic() {
    mistake_in_both_policies(Mistake::OmitIpv6);
}

#[test]
fn deleted_policies_move_no_traffic() {
    mistake_in_both_policies(Mistake::DeletePolicies);
}

proptest! {
    #![proptest_config(crate::config(2, 60))]

    #[test]
    fn ordinary_work_costs_no_team_its_name((has_views, steps) in views::runs(step, 12)) {
        let mut run = Run::new(has_views);
        for (team, action, restarts) in steps {
            run.act(team, action, &restarts);
        }
    }
}
