use std::collections::BTreeMap;

use proptest::{collection::vec, prelude::*};

use super::*;
use crate::{
    NamespacedName, RecordKind,
    traffic::{CheckPolicy, Protocol},
};

/// The time of each case, in seconds.
const NOW: i64 = 1000;

fn time(seconds: &str) -> Timestamp {
    Timestamp(seconds.parse::<i64>().unwrap() * 1000)
}

/// Parses `900`, a pin to tier 1 that was made at that second and has it as its ID; `900x` has ended, and a
/// person has made `900p`.
fn pin(text: &str) -> Pin {
    let id = text.trim_end_matches(['x', 'p']);
    Pin {
        created: time(id),
        id: id.into(),
        is_ended: text.contains('x'),
        by_person: text.contains('p'),
        since: time(id),
        pools: ["b".into()].into(),
        tier: 1,
    }
}

/// Parses `0@500`: tier 0 since second 500.
fn served(text: &str) -> Option<ServedSince> {
    let (tier, since) = text.split_once('@')?;
    Some(ServedSince { tier: tier.parse().unwrap(), since: time(since) })
}

/// Advances the state by one step.
///
/// `facts` has these words for the previous state: `taken=PIN`, `proposed=PIN`, `served=TIER@SINCE`,
/// `refused=PIN`, `unpinned=TIER@SINCE` and `orphaned=SINCE`. The others are inputs.
fn advance(role: PinRole, facts: &str) -> PinState {
    let values: BTreeMap<_, _> =
        facts.split_whitespace().map(|word| word.split_once('=').unwrap_or((word, ""))).collect();
    let get = |key| values.get(key).copied();
    let before = PinState {
        taken: get("taken").map(pin),
        proposed: get("proposed").map(pin),
        refused: get("refused").map(pin),
        served: get("served").and_then(served),
        unpinned: get("unpinned").and_then(served),
        orphaned_since: get("orphaned").map(time),
        ..PinState::default()
    };
    let mut policy = Policy::default();
    if get("automatic").is_none() {
        policy.failover.failback = Failback::Manual;
    }
    policy.health_check = get("slow-check")
        .map(|_| CheckPolicy { interval: Duration::from_secs(10), ..CheckPolicy::new(Protocol::Tcp, 80) }.into());
    let serving_tier = get("serves").map(|tier| tier.parse().unwrap());
    let failover = serving_tier.filter(|tier| *tier > 0).map(|tier| Failover {
        tier,
        pools: ["b".into()].into(),
        is_contradicted: get("contradicted").is_some(),
    });
    let requested = get("pin").map(|seconds| PinRequest { time: time(seconds), cluster: "b".into() });
    let inputs = PinInputs {
        workload: &RecordId::object(RecordKind::Service, NamespacedName::new("shop", "db")),
        policy: get("deleted").is_none().then_some(&policy),
        may_be_manual_elsewhere: get("manual-elsewhere").is_some(),
        resumed: &get("resume").into_iter().map(Into::into).collect(),
        requested: requested.as_ref(),
        role,
        stored: None,
        foreign: None,
        served_by_site: get("site").and_then(served),
        serving_tier,
        failover: failover.as_ref(),
        tier_of: &|pin| if get("reordered").is_some() && pin.created < Timestamp(NOW * 1000) { 0 } else { pin.tier },
        now: Timestamp(NOW * 1000),
    };
    let (stored, foreign) = (get("stored").map(pin), get("foreign").map(pin));
    PinInputs { stored: stored.as_ref(), foreign: foreign.as_ref(), ..inputs }.advance(&before)
}

/// Describes the pins of a state, and its deadline.
fn describe(state: &PinState) -> String {
    let pins = [
        ("taken", &state.taken),
        ("proposed", &state.proposed),
        ("awaited", &state.awaited),
        ("refused", &state.refused),
    ];
    let pins = pins.into_iter().filter_map(|(name, pin)| {
        let pin = pin.as_ref()?;
        let mark = if pin.by_person { "p" } else { "" };
        Some(format!("{name}={}{mark}{}", pin.created.0 / 1000, if pin.is_ended { "x" } else { "" }))
    });
    let deadline = state.deadline.map(|at| format!("deadline={}", at.0 / 1000));
    pins.chain(deadline).collect::<Vec<_>>().join(" ")
}

#[test]
fn each_situation_has_its_pins() {
    use PinRole::{Alone, Follower, Leader, Starting};
    for (situation, role, facts, expected) in [
        ("nothing has failed", Leader, "serves=0", ""),
        ("a failover begins", Leader, "serves=1", "deadline=1030"),
        ("it has lasted 30 s", Leader, "serves=1 unpinned=1@970", "proposed=1000"),
        ("with a slow check", Leader, "serves=1 unpinned=1@970 slow-check", "deadline=1032"),
        ("with a policy in a file", Alone, "serves=1 unpinned=1@970", "taken=1000"),
        ("at a follower", Follower, "serves=1 unpinned=1@970", ""),
        ("while another site serves the primary", Leader, "serves=1 unpinned=1@970 contradicted", ""),
        ("but the standby fails too", Leader, "unpinned=1@970", ""),
        ("but a third tier has just taken over", Leader, "serves=2 unpinned=1@970", "deadline=1030"),
        ("with an automatic failback", Leader, "serves=1 unpinned=1@970 automatic", ""),
        ("the pin is read back", Leader, "serves=1 proposed=999 stored=999", "taken=999"),
        ("the leader loses its lease before", Follower, "serves=1 proposed=999 unpinned=1@900", ""),
        ("a follower reads it", Follower, "serves=0 served=0@1 stored=999", "taken=999"),
        ("the standby fails", Leader, "taken=900", "taken=900"),
        ("a third tier has served for 30 s", Leader, "serves=2 taken=900 unpinned=2@970", "taken=900 proposed=1000"),
        ("reordered tiers fail over", Leader, "serves=1 taken=900 reordered unpinned=1@970", "taken=900 proposed=1000"),
        ("a person resumes", Follower, "taken=900 resume=900", "taken=900x"),
        ("an old ID is applied again", Leader, "taken=900 resume=500", "taken=900"),
        ("GitOps removes the ID", Leader, "taken=900x stored=900", "taken=900x"),
        ("the primary is still down", Leader, "serves=1 taken=900 resume=900", "taken=900x deadline=1030"),
        ("the failback becomes automatic", Leader, "taken=900 automatic", "taken=900x"),
        ("a follower may have an old policy", Follower, "stored=900 automatic", "taken=900"),
        ("another site has resumed", Follower, "taken=900 foreign=900x", "taken=900x"),
        ("an old report has the pin", Leader, "taken=900x foreign=900", "taken=900x"),
        ("an old report has an earlier one", Leader, "taken=900x foreign=500", "taken=900x"),
        ("an earlier pin has ended", Leader, "taken=900 foreign=500x", "taken=900"),
        ("two sites have pinned", Leader, "serves=1 taken=900 foreign=901", "taken=901"),
        ("a lost site returns", Starting, "serves=0 foreign=900", "awaited=900"),
        ("and is ready", Leader, "serves=0 foreign=900", "taken=900"),
        ("a partition heals", Leader, "serves=0 served=0@1 foreign=900", "refused=900"),
        ("the primary failed during it", Leader, "serves=0 served=0@950 foreign=900", "taken=900"),
        ("the reports have crossed", Leader, "serves=0 served=0@895 foreign=900", "taken=900"),
        ("a Pod starts in the dispute", Starting, "site=0@1 foreign=900", "refused=900"),
        ("and becomes the leader", Leader, "serves=0 site=0@1 foreign=900", "refused=900"),
        ("the primary fails in it", Leader, "served=0@1 foreign=900", "taken=900"),
        ("a person resumes in it", Leader, "serves=0 served=0@1 foreign=900 resume=900", "taken=900x"),
        ("a person pins", Follower, "serves=0 served=0@1 pin=990", "taken=990p"),
        ("in a dispute", Leader, "serves=0 served=0@1 foreign=900 pin=990", "taken=990p"),
        ("at another site", Leader, "serves=0 served=0@1 foreign=990p", "taken=990p"),
        ("an older site repeats that pin", Leader, "taken=990p foreign=990", "taken=990p"),
        ("and ends it", Leader, "taken=990p foreign=990x", "taken=990x"),
        ("an old field is applied again", Leader, "taken=900x pin=500", "taken=900x"),
        ("the field has an automatic failback", Leader, "pin=990 automatic", ""),
        ("only another site is manual", Leader, "foreign=990p automatic manual-elsewhere", "taken=990p"),
        ("and a follower reads its pin", Follower, "foreign=990p automatic manual-elsewhere", "awaited=990p"),
        ("and that site is silent", Leader, "taken=990p automatic manual-elsewhere", "taken=990p"),
        ("and a person resumes here", Leader, "taken=990p resume=990 automatic manual-elsewhere", "taken=990px"),
        ("and a failover has pinned there", Leader, "foreign=900 automatic manual-elsewhere", ""),
        ("or here, earlier", Leader, "taken=900 automatic manual-elsewhere", "taken=900x"),
        ("no site is manual any more", Leader, "taken=990p foreign=990p automatic", "taken=990px"),
        ("a site returns while the policy is pruned", Starting, "foreign=900 deleted", "taken=900 deadline=4600"),
        ("it is pruned in a dispute", Leader, "foreign=900 refused=900 deleted", "refused=900 deadline=4600"),
        ("the policy is pruned", Leader, "taken=900 deleted", "taken=900 deadline=4600"),
        ("and stays away", Leader, "taken=900 stored=900 foreign=900 deleted orphaned=-2600", ""),
    ] {
        assert_eq!(describe(&advance(role, facts)), expected, "{situation}");
    }
}

#[test]
fn a_new_pin_is_later_than_one_from_a_clock_that_is_ahead_and_has_a_plain_id() {
    let new = advance(PinRole::Leader, "serves=1 taken=5000x unpinned=1@970").proposed.unwrap();
    assert_eq!((new.created, new.since), (Timestamp(5_000_001), time("970")));
    assert!(new.id.len() == 6 && new.id.starts_with(char::is_alphabetic), "{}", new.id);
}

#[test]
fn a_pin_follows_its_pools_and_keeps_its_tier_without_them() {
    let present = |tier| SortedMap::from([("b".into(), tier)]);
    assert_eq!(pin("1").tier_among(&present(0), |_| Some(2)), 0);
    assert_eq!(pin("1").tier_among(&SortedMap::new(), |_| Some(2)), 2);
    assert_eq!(pin("1").tier_among(&SortedMap::new(), |_| None), 1);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

    #[test]
    fn the_order_of_reports_does_not_matter(
        reports in vec((1..5_u8, any::<bool>()), 1..8).prop_flat_map(|all| (Just(all.clone()), Just(all).prop_shuffle())),
    ) {
        let learn = |reports: Vec<(u8, bool)>| {
            let mut taken = String::new();
            for (created, is_ended) in reports {
                let foreign = format!("foreign={created}{}", if is_ended { "x" } else { "" });
                taken = describe(&advance(PinRole::Leader, &format!("{taken} {foreign}")));
            }
            taken
        };
        prop_assert_eq!(learn(reports.0), learn(reports.1));
    }
}
