//! Several teams ask for one [host](super::host), while the Pods of mcdns are replaced with and without state. No answer
//! is ever a denial, and these hold for all servers and for the provider:
//!
//! 1. **Return.** The holder gets the host back if it claims it within the hour.
//! 2. **Guests.** While the holder has a ready Pod, no guest and no ACME challenge changes an answer.
//! 3. **Moves.** During a move, the answer keeps its clusters, and gains no private address.

use std::{
    collections::{BTreeSet, VecDeque},
    net::IpAddr,
};

use mcdns_model::{Timestamp, view::is_private};
use proptest::{collection::vec, option, prelude::*, sample::select};

use super::{
    super::{
        Federation, ROUND, SETTLE,
        world::{AGENT, SITES, World, name_of},
    },
    NEW_PODS, PROPAGATION, Restart,
    host::{CLUSTERS, HOST, Host, MIN_ENDPOINTS, Requester, origin},
    team::Family,
};
use crate::views;

/// Older than every object of the holder.
const LONG_AGO: Timestamp = Timestamp(1_600_000_000_000);

#[derive(Debug, Clone)]
enum Action {
    /// Deletes the holder's objects, and recreates them after this many rounds.
    Prune(u64),
    /// Sets the ready Pods of the holder in a cluster, unless it would have none left.
    Scale(usize, usize),
    ScaleGuest(usize, usize),
    GuestPolicy(usize),
    /// Starts or ends a challenge in a cluster.
    Challenge(usize),
    /// Moves the holder to the next kind and load balancer. Each cluster is listed twice: first its new object is
    /// created, and then its old one is deleted.
    Move(Vec<usize>),
}

/// What must hold while a change propagates.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Invariant {
    NoDenial,
    SameClusters,
    SameAnswer,
}

fn step() -> impl Strategy<Value = (Action, Vec<Option<Restart>>)> {
    let cluster = || select(&CLUSTERS[..]);
    let action = prop_oneof![
        2 => (1..8_u64).prop_map(Action::Prune),
        2 => (cluster(), 0..=MIN_ENDPOINTS).prop_map(|(site, ready)| Action::Scale(site, ready)),
        2 => (cluster(), 0..=MIN_ENDPOINTS).prop_map(|(site, ready)| Action::ScaleGuest(site, ready)),
        1 => cluster().prop_map(Action::GuestPolicy),
        1 => cluster().prop_map(Action::Challenge),
        2 => Just(CLUSTERS.repeat(2)).prop_shuffle().prop_map(Action::Move),
    ];
    (action, restarts())
}

fn restarts() -> impl Strategy<Value = Vec<Option<Restart>>> {
    vec(option::weighted(0.4, (0..SITES.len(), any::<bool>())), 0..9)
}

struct Run {
    sites: Federation,
    host: Host,
    /// How often the holder has moved.
    moves: u8,
    restarts: VecDeque<Option<Restart>>,
}

impl Run {
    fn new(has_views: bool) -> Self {
        Self::start(has_views, Host::default())
    }

    fn start(has_views: bool, host: Host) -> Self {
        let mut world = World::for_teams(has_views);
        let mut host = Host { ready: [MIN_ENDPOINTS; 4], guest_ready: [MIN_ENDPOINTS; 4], ..host };
        host.objects.extend(CLUSTERS.map(|site| ((site, Requester::Shop(0)), world.now(site))));
        host.apply(&mut world);
        let mut this = Self { sites: Federation::linked(world), host, moves: 0, restarts: VecDeque::new() };
        this.settle(None);
        this.change(Invariant::SameAnswer, |host, now| {
            host.objects.extend(CLUSTERS.map(|site| ((site, Requester::Rival), LONG_AGO)));
            host.objects.extend(CLUSTERS.map(|site| ((site, Requester::Guest), LONG_AGO.plus_seconds(1))));
            // The clients of the simulation use the internal view, where no address is public.
            if !has_views && !host.starts_internal {
                host.objects.extend([0, 1].map(|site| ((site, Requester::Internal), now)));
            }
        });
        this
    }

    #[allow(clippy::print_stderr, reason = "it explains a failure")]
    fn act(&mut self, action: &Action, restarts: &[Option<Restart>]) {
        eprintln!("{:?} {action:?} {restarts:?}", self.sites.world.elapsed);
        self.restarts = restarts.iter().copied().collect();
        match *action {
            Action::Prune(rounds) => {
                let pruned = self.prune();
                for _ in 0..rounds {
                    self.round(Some((Invariant::NoDenial, &BTreeSet::new())));
                }
                self.recreate(&pruned);
            }
            Action::Scale(site, ready) => {
                if ready > 0 || CLUSTERS.iter().any(|other| *other != site && self.host.ready[*other] > 0) {
                    self.change(Invariant::NoDenial, |host, _| host.ready[site] = ready);
                }
            }
            Action::ScaleGuest(site, ready) => {
                self.change(Invariant::SameAnswer, |host, _| host.guest_ready[site] = ready);
            }
            Action::GuestPolicy(site) => self.change(Invariant::SameAnswer, |host, _| host.guest_prefers = Some(site)),
            Action::Challenge(site) => self.change(Invariant::SameAnswer, |host, _| {
                if host.objects.remove(&(site, Requester::Solver)).is_none() {
                    host.objects.insert((site, Requester::Solver), LONG_AGO.plus_seconds(-1));
                }
            }),
            Action::Move(ref order) => self.move_in(order),
        }
        for server in 0..AGENT {
            assert_eq!(self.sites.check_views(server), self.sites.world.has_views);
        }
    }

    fn move_in(&mut self, order: &[usize]) {
        let old = Requester::Shop(self.moves);
        self.moves += 1;
        let new = Requester::Shop(self.moves);
        for &site in order {
            self.change(Invariant::SameClusters, |host, now| {
                let has_new = host.objects.contains_key(&(site, new));
                host.objects.entry((site, new)).or_insert(now);
                if has_new {
                    host.objects.remove(&(site, old));
                }
            });
        }
    }

    /// Deletes the objects of the holder, and returns them.
    fn prune(&mut self) -> Vec<(usize, Requester)> {
        let is_of_holder = |requester| matches!(requester, Requester::Shop(_) | Requester::Internal);
        let pruned = self.host.objects.extract_if(.., |(_, requester), _| is_of_holder(*requester));
        let pruned = pruned.map(|(key, _)| key).collect();
        self.host.apply(&mut self.sites.world);
        pruned
    }

    fn recreate(&mut self, pruned: &[(usize, Requester)]) {
        self.change(Invariant::NoDenial, |host, now| host.objects.extend(pruned.iter().map(|key| (*key, now))));
    }

    fn change(&mut self, invariant: Invariant, edit: impl FnOnce(&mut Host, Timestamp)) {
        let before = self.host.expected_answer();
        edit(&mut self.host, self.sites.world.now(0));
        self.host.apply(&mut self.sites.world);
        self.settle(Some((invariant, &before)));
    }

    /// Runs until a change has propagated, and all answers are correct.
    fn settle(&mut self, invariant: Option<(Invariant, &BTreeSet<(usize, u8)>)>) {
        for round in 1.. {
            let wrong = self.round(invariant);
            if round >= PROPAGATION && wrong.is_empty() {
                break;
            }
            assert!(round < SETTLE / ROUND, "convergence: {wrong:#?} with {:?}", self.host);
        }
        self.sites.check_new_pod_in_turn(&[]);
    }

    /// Gives each site a turn, and asserts the invariant against the answer before the change. Returns the answers
    /// that are not correct yet.
    fn round(&mut self, invariant: Option<(Invariant, &BTreeSet<(usize, u8)>)>) -> Vec<String> {
        if let Some((site, has_state)) = self.restarts.pop_front().flatten() {
            self.sites.start(site, has_state);
        }
        self.sites.world.elapsed += std::time::Duration::from_secs(ROUND);
        let expected = self.host.expected_answer();
        let mut wrong = Vec::new();
        for site in 0..SITES.len() {
            self.sites.turn(site, false);
            for server in [Some(site), None].into_iter().filter(|server| *server != Some(AGENT)) {
                let location = server.map_or("the provider", |site| SITES[site]);
                if let Some(reason) = server.and_then(|site| self.sites.state(site).unready_reason()) {
                    wrong.push(format!("{location} is not ready: {reason}"));
                    continue;
                }
                let addresses = self.sites.answer(server, &name_of(HOST), Family::V4).unwrap_or_default();
                let seen = format!("at {:?}, {location} has {addresses:?}, not {expected:?}", self.sites.world.elapsed);
                if let Some((invariant, before)) = invariant {
                    self.assert(invariant, &addresses, before, &seen);
                }
                if addresses.into_iter().map(origin).collect::<BTreeSet<_>>() != expected {
                    wrong.push(seen);
                }
            }
        }
        wrong
    }

    fn assert(&self, invariant: Invariant, addresses: &BTreeSet<IpAddr>, before: &BTreeSet<(usize, u8)>, seen: &str) {
        let answer: BTreeSet<_> = addresses.iter().copied().map(origin).collect();
        let clusters = |answer: &BTreeSet<(usize, u8)>| answer.iter().map(|(site, _)| *site).collect::<Vec<_>>();
        assert!(!answer.is_empty(), "denial: {seen}");
        match invariant {
            Invariant::NoDenial => {}
            Invariant::SameAnswer => assert_eq!(&answer, before, "guests: {seen}"),
            Invariant::SameClusters => {
                assert_eq!(clusters(&answer), clusters(before), "moves: {seen}");
                let mut new = addresses.iter().copied().filter(|address| !before.contains(&origin(*address)));
                assert!(self.sites.world.has_views || !new.any(is_private), "private: {seen}");
            }
        }
    }
}

#[test]
fn a_pruned_host_returns_after_all_servers_have_lost_their_state() {
    Run::new(false).act(&Action::Prune(8), &NEW_PODS);
}

#[test]
fn a_host_without_its_public_addresses_gets_no_private_one_after_all_servers_have_lost_their_state() {
    let mut run = Run::new(false);
    run.host.has_lost_addresses = true;
    run.host.apply(&mut run.sites.world);
    run.sites.wait(600);
    run.restarts = NEW_PODS.into();
    for _ in 0..NEW_PODS.len() as u64 + 2 * PROPAGATION {
        run.round(None);
        for server in (0..AGENT).map(Some).chain([None]) {
            let addresses = run.sites.answer(server, &name_of(HOST), Family::V4).unwrap_or_default();
            assert!(!addresses.iter().copied().any(is_private), "{server:?} has {addresses:?}");
        }
    }
    run.host.has_lost_addresses = false;
    run.host.apply(&mut run.sites.world);
    run.settle(None);
}

#[test]
fn a_follower_tells_a_new_leader_who_holds_a_host() {
    for has_follower in [true, false] {
        let mut sites = Federation::stopped(World::for_teams(false));
        let mut host = Host { ready: [MIN_ENDPOINTS; 4], ..Host::default() };
        let mut follower = sites.new_pod(0);
        for (requester, created) in [(Requester::Shop(0), sites.world.now(0)), (Requester::Rival, LONG_AGO)] {
            host.objects.insert((0, requester), created);
            host.apply(&mut sites.world);
            follower.read(&sites.world, false);
        }
        if has_follower {
            follower.write_as_follower(&mut sites.world);
        }
        sites.start(0, false);
        sites.wait(ROUND);
        assert_eq!(sites.query(0, HOST) == follower.server.query(&name_of(HOST)), has_follower);
    }
}

#[test]
fn a_handover_is_final_after_an_hour() {
    let mut run = Run::new(false);
    let pruned = run.prune();
    run.settle(Some((Invariant::NoDenial, &BTreeSet::new())));
    run.sites.wait(3600 + 4 * ROUND);
    run.host.is_handed_over = true;
    run.recreate(&pruned);
}

#[test]
fn a_host_moves_through_all_kinds() {
    let mut run = Run::new(false);
    for order in [[0, 0, 1, 1, AGENT, AGENT], [AGENT, 1, 0, 0, 1, AGENT], [1, 0, 1, AGENT, AGENT, 0]] {
        run.act(&Action::Move(order.into()), &[]);
    }
}

#[test]
fn an_internal_host_keeps_its_clusters_during_a_move_after_all_servers_have_lost_their_state() {
    let mut run = Run::start(false, Host { starts_internal: true, ..Host::default() });
    run.act(&Action::Move(vec![1, 1]), &[]);
    run.restarts = NEW_PODS.into();
    let answer = run.host.expected_answer();
    for _ in 0..NEW_PODS.len() as u64 + 2 * PROPAGATION {
        run.round(Some((Invariant::SameAnswer, &answer)));
    }
}

#[test]
fn a_server_that_starts_when_the_first_public_address_appears_learns_that_the_host_is_internal() {
    let mut run = Run::start(false, Host { starts_internal: true, ..Host::default() });
    run.restarts = [Some((0, false))].into();
    run.change(Invariant::NoDenial, |host, now| {
        host.objects.insert((0, Requester::Shop(1)), now);
    });
}

proptest! {
    #![proptest_config(crate::config(2, 60))]

    #[test]
    fn a_host_survives_prunes_guests_challenges_and_moves((has_views, steps) in views::runs(step, 10)) {
        let mut run = Run::new(has_views);
        for (action, restarts) in steps {
            run.act(&action, &restarts);
        }
    }

    #[test]
    fn an_internal_host_keeps_its_clusters_while_it_becomes_public(
        order in Just(CLUSTERS.repeat(2)).prop_shuffle(),
        restarts in restarts(),
    ) {
        let mut run = Run::start(false, Host { starts_internal: true, ..Host::default() });
        // The restarts begin once a server has seen the first public address appear.
        let restarts: Vec<_> = (0..PROPAGATION).map(|_| None).chain(restarts).collect();
        run.act(&Action::Move(order), &restarts);
    }
}
