use proptest::prelude::*;
use rstest::rstest;

use super::*;
use crate::connection::Pass;

/// The ticks in a second.
const SECOND: u64 = 4;

#[derive(Clone, Copy, PartialEq)]
enum Reply {
    Accept,
    /// It accepts connections, but no Pod answers.
    ProxyOnly,
    Refuse,
    Drop,
    NoRoute,
}

/// The rounds, and a network that delivers their attempts.
struct Network {
    rounds: Rounds,
    start: Instant,
    /// The outcomes that are still to come, each with its tick.
    in_flight: Vec<(u64, Attempt, Outcome)>,
    states: SortedMap<CheckTarget, TargetState>,
    /// Each time that a target has stopped or recovered, with the tick.
    changes: Vec<(u64, CheckTarget, bool)>,
    attempts: usize,
}

fn target(member: u8, host: u8) -> CheckTarget {
    CheckTarget { member: format!("m{member}").into(), socket: ([10, member, 0, host], 443).into() }
}

impl Network {
    /// Members with this many targets each, of which none has been tried.
    fn new(sizes: &[u8]) -> Self {
        let mut rounds = Rounds::new();
        for (member, size) in (0..).zip(sizes) {
            (0..*size).for_each(|host| rounds.watch(&target(member, host), Some(Watch::Connect)));
        }
        let (in_flight, changes) = (Vec::new(), Vec::new());
        Self { rounds, start: Instant::now(), in_flight, states: SortedMap::new(), changes, attempts: 0 }
    }

    /// Like `new`, after all have accepted connections, and `offset` further ticks.
    fn healthy(sizes: &[u8], offset: u64) -> Self {
        let mut network = Self::new(sizes);
        network.run(60 * SECOND + offset, |_| Reply::Accept);
        assert!(network.states.values().all(TargetState::accepts));
        network
    }

    /// Returns the changes in this time, each with the ticks until it.
    fn run(&mut self, ticks: u64, mut reply: impl FnMut(&CheckTarget) -> Reply) -> Vec<(u64, CheckTarget, bool)> {
        self.attempts = 0;
        for elapsed in 1..=ticks {
            for attempt in self.rounds.tick() {
                let (delay, outcome) = match reply(&attempt.target) {
                    Reply::ProxyOnly if attempt.asks => (0, Err(Failure::HttpStatus(503))),
                    Reply::Accept | Reply::ProxyOnly => (0, Ok(Pass::Plain)),
                    Reply::Refuse => (0, Err(Failure::Remote("connection refused"))),
                    Reply::Drop => (SECOND, Err(Failure::TIMEOUT)),
                    Reply::NoRoute => (0, Err(Failure::Local("no route"))),
                };
                self.attempts += 1;
                self.in_flight.push((self.rounds.tick + delay, attempt, outcome));
            }
            let tick = self.rounds.tick;
            let now = self.start + self.rounds.period() * u32::try_from(tick).unwrap();
            for (_, attempt, outcome) in self.in_flight.extract_if(.., |(end, ..)| *end == tick) {
                self.rounds.record(&attempt, outcome, now);
            }
            for (target, state) in self.rounds.take_changes() {
                let is_stopped = state.is_stopped();
                if self.states.insert(target.clone(), state).unwrap_or_default().is_stopped() != is_stopped {
                    self.changes.push((elapsed, target, is_stopped));
                }
            }
        }
        std::mem::take(&mut self.changes)
    }
}

fn only(member: &str, reply: Reply) -> impl Fn(&CheckTarget) -> Reply {
    move |target| if *target.member == *member { reply } else { Reply::Accept }
}

#[rstest]
fn a_lost_member_stops_in_the_stated_time_and_recovers(
    #[values(&[1][..], &[1, 1], &[2, 1], &[20, 20, 3])] sizes: &[u8],
    #[values(Reply::Drop, Reply::Refuse)] reply: Reply,
) {
    let limit =
        u64::try_from(CheckPolicy::of_default_check().detection_time().as_millis().div_ceil(1000)).unwrap() * SECOND;
    for offset in 0..8 {
        let mut network = Network::healthy(sizes, offset);
        let stops = network.run(60 * SECOND, only("m0", reply));
        assert_eq!(stops.len(), usize::from(sizes[0]));
        assert!(
            stops.iter().all(|(ticks, _, is_stopped)| *is_stopped && (3 * SECOND..=limit).contains(ticks)),
            "{stops:?}"
        );
        assert_eq!(network.run(4 * SECOND, |_| Reply::Accept).len(), stops.len());
    }
}

#[test]
fn one_target_among_twenty_stops_within_fifteen_seconds() {
    for host in 0..20 {
        let dead = target(0, host);
        let reply = |one: &CheckTarget| if *one == dead { Reply::Drop } else { Reply::Accept };
        let stops = Network::healthy(&[20, 1], 0).run(15 * SECOND, reply);
        assert!(matches!(&stops[..], [(_, one, true)] if *one == dead), "{stops:?}");
    }
}

#[rstest]
fn a_target_that_was_never_reached_says_nothing(#[values(Reply::Drop, Reply::Refuse, Reply::NoRoute)] reply: Reply) {
    let mut network = Network::new(&[3, 1]);
    assert_eq!(network.run(600 * SECOND, only("m0", reply)), []);
    assert_eq!(network.states[&target(0, 0)], TargetState::Unknown);
}

#[rstest]
#[case::a_gap_of_two_seconds(Reply::Drop, 2 * SECOND)]
#[case::refusals_for_three_seconds(Reply::Refuse, 3 * SECOND)]
#[case::a_missing_route(Reply::NoRoute, 600 * SECOND)]
fn nothing_stops_in(#[case] reply: Reply, #[case] ticks: u64) {
    for offset in 0..8 {
        let mut network = Network::healthy(&[2, 1], offset);
        for _ in 0..3 {
            assert_eq!(network.run(ticks, only("m0", reply)), []);
            assert_eq!(network.run(5 * SECOND, |_| Reply::Accept), []);
        }
    }
}

/// A load balancer keeps sending every second connection to a Pod that is gone, and at times finds no Pod for two seconds.
#[rstest]
fn a_rolling_update_of_a_proxy_stops_nothing(#[values(Reply::Drop, Reply::Refuse)] failure: Reply) {
    for offset in 0..8 {
        let mut network = Network::healthy(&[1, 1], offset);
        let mut replies = [failure, Reply::Accept].into_iter().cycle();
        for _ in 0..10 {
            let half =
                |target: &CheckTarget| if *target.member == *"m0" { replies.next().unwrap() } else { Reply::Accept };
            assert_eq!(network.run(10 * SECOND, half), []);
            assert_eq!(network.run(2 * SECOND, only("m0", failure)), []);
        }
    }
}

#[rstest]
#[case(1, 1)]
#[case(20, 2)]
#[case(200, 2)]
fn the_traffic_of_a_member_does_not_grow_with_its_targets(#[case] targets: u8, #[case] per_second: usize) {
    let mut network = Network::healthy(&[targets], 0);
    network.run(100 * SECOND, |_| Reply::Accept);
    assert_eq!(network.attempts, 100 * per_second);
    network.run(3 * SECOND, |_| Reply::Drop);
    assert!(network.attempts <= 12 * (MAX_SUSPECTS + 3), "{}", network.attempts);
}

#[test]
fn an_address_that_two_members_have_is_not_checked() {
    let mut network = Network::healthy(&[1, 1], 0);
    let twin = CheckTarget { member: "own".into(), ..target(0, 0) };
    network.rounds.watch(&twin, Some(Watch::Skip));
    assert_eq!(network.run(60 * SECOND, only("m0", Reply::Drop)), []);
    assert_eq!((&network.states[&target(0, 0)], network.attempts), (&TargetState::Unknown, 60));
    network.rounds.watch(&twin, None);
    network.run(SECOND, |_| Reply::Accept);
    assert_eq!(network.states[&target(0, 0)], TargetState::Accepting);
}

#[test]
fn only_an_answer_proves_life() {
    let mut network = Network::healthy(&[1], 0);
    let mut state_after = |watch, reply| {
        network.rounds.watch(&target(0, 0), Some(watch));
        network.run(6 * SECOND, |_| reply);
        network.states[&target(0, 0)].clone()
    };
    assert_eq!(state_after(Watch::Ask, Reply::ProxyOnly), TargetState::Accepting);
    assert_eq!(state_after(Watch::Ask, Reply::Accept), TargetState::Answering);
    assert_eq!(state_after(Watch::Ask, Reply::ProxyOnly), TargetState::Accepting);
    assert_eq!(state_after(Watch::Ask, Reply::Accept), TargetState::Answering);
    assert_eq!(state_after(Watch::Connect, Reply::Accept), TargetState::Accepting);
}

#[test]
fn a_new_server_has_a_proof_after_its_first_attempt() {
    let mut network = Network::new(&[1]);
    network.rounds.watch(&target(0, 0), Some(Watch::Ask));
    network.run(1, |_| Reply::Accept);
    assert_eq!(network.states[&target(0, 0)], TargetState::Answering);
}

#[test]
fn a_server_knows_that_it_ignores_failures() {
    let mut network = Network::healthy(&[1, 1], 0);
    let mut is_cut_off_after = |seconds, reply| {
        network.run(seconds * SECOND, |_| reply);
        network.rounds.is_cut_off()
    };
    assert!(!is_cut_off_after(3, Reply::Drop));
    assert!(is_cut_off_after(4, Reply::Drop));
    assert!(!is_cut_off_after(2, Reply::Accept));
    for member in [0, 1] {
        network.rounds.watch(&target(member, 0), Some(Watch::Skip));
    }
    network.run(60 * SECOND, |_| Reply::Drop);
    assert!(!network.rounds.is_cut_off());
}

#[test]
fn a_member_that_is_no_longer_checked_is_no_reason_for_self_blame() {
    let mut network = Network::healthy(&[1, 1], 0);
    network.rounds.watch(&target(1, 0), Some(Watch::Skip));
    assert_eq!(network.run(6 * SECOND, |_| Reply::Drop).len(), 1);
}

#[test]
fn a_flapping_target_is_held_down() {
    let mut network = Network::healthy(&[1, 1], 0);
    let mut until_recovery = || {
        assert_eq!(network.run(6 * SECOND, only("m0", Reply::Refuse)).len(), 1);
        network.run(60 * SECOND, |_| Reply::Accept)[0].0
    };
    let times = [(); 4].map(|()| until_recovery());
    assert!(times[0] <= 3 * SECOND && times[3] >= 15 * SECOND, "{times:?}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(32)))]

    /// A connection needs two packets, so 10 % packet loss fails 19 % of the attempts.
    #[test]
    fn packet_loss_stops_nothing(sizes in prop::collection::vec(1..6_u8, 1..4), losses in prop::collection::vec(prop::bool::weighted(0.19), 2000)) {
        let mut losses = losses.iter().cycle();
        let mut network = Network::healthy(&sizes, 0);
        let reply = |_: &CheckTarget| if *losses.next().unwrap() { Reply::Drop } else { Reply::Accept };
        prop_assert_eq!(network.run(300 * SECOND, reply), []);
    }

    #[test]
    fn a_server_that_loses_everyone_changes_nothing(
        sizes in prop::collection::vec(1..6_u8, 2..5),
        offset in 0..8_u64,
        ticks in 1..200_u64,
        is_refused: bool,
        head_start in 0..=2 * SECOND,
    ) {
        let reply = if is_refused { Reply::Refuse } else { Reply::Drop };
        let mut network = Network::healthy(&sizes, offset);
        prop_assert_eq!(network.run(10 * SECOND + ticks, |_| reply), []);
        prop_assert_eq!(network.run(head_start, only("m0", reply)), []);
        prop_assert_eq!(network.run(10 * SECOND, |_| Reply::Accept), []);
    }
}
