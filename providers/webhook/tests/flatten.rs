//! Tests `flattenFallbacks`: a region or availability zone name without addresses copies those of its fallback.

use std::sync::Arc;

use battery::Wishes;
use mcdns_dns::OwnerName;
use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, ManagerId, PlanOptions};
use mcdns_publish::{PublishedZone, Scope, Step};
use rstest::rstest;
use serde_json::json;
use support::webhook::{Behaviour, FakeProvider, Fault};

/// The global name, a region, and an availability zone.
const LEVELS: [&str; 3] = ["web.shop.f.svc", "web.shop.f.svc.us", "web.shop.f.svc.us1.us"];
const ONE: &str = "192.0.2.1";
const TWO: &str = "192.0.2.2 2001:db8::2";

/// The addresses of each name in `LEVELS`. A name without addresses falls back to the name before it.
type State = [&'static str; 3];

fn apex() -> OwnerName {
    "example.com".parse().expect("a name")
}

fn start(provider: &FakeProvider, flattens: bool) -> PublishedZone {
    let manager: ManagerId = "prod".parse().expect("an ID");
    let mut section = json!({"url": provider.url()});
    if !flattens {
        section["flattenFallbacks"] = json!(false);
    }
    let publisher = mcdns_webhook::open("other", &[apex()], &manager, &section).expect("a publisher");
    let leads = Arc::new(tokio::sync::watch::channel(true).1);
    PublishedZone::new(publisher, manager, apex(), PlanOptions::default(), GuardOptions::default(), leads)
}

fn desired(state: State) -> Wishes {
    let mut lines = Vec::new();
    for (index, (level, addresses)) in LEVELS.into_iter().zip(state).enumerate() {
        let kind = |address: &str| if address.contains(':') { "AAAA" } else { "A" };
        lines.extend(addresses.split_whitespace().map(|address| format!("{level} 60 {} {address}", kind(address))));
        lines.extend(addresses.is_empty().then(|| format!("{level} 60 CNAME {}.example.com.", LEVELS[index - 1])));
    }
    Wishes::of(&apex(), &lines.iter().map(String::as_str).collect::<Vec<_>>()).expect("records")
}

/// Plans only the levels that differ, as a running server does.
async fn change(zone: &mut PublishedZone, from: State, to: State) -> Step {
    let changed = (0..3).filter(|index| from[*index] != to[*index]);
    let names = changed.map(|index| format!("{}.example.com", LEVELS[index]).parse().expect("a name"));
    zone.converge(&desired(to), Scope::Names(names.collect()), Timestamp(0)).await
}

fn answers(provider: &FakeProvider) -> [String; 3] {
    LEVELS.map(|level| {
        let (name, store) = (format!("{level}.example.com"), provider.store());
        let here = store.iter().filter(|one| one["dnsName"] == *name && one["recordType"] != "TXT");
        let targets = here.filter_map(|one| one["targets"].as_array()).flatten();
        targets.filter_map(serde_json::Value::as_str).collect::<Vec<_>>().join(" ")
    })
}

fn resolved(state: State) -> State {
    [0, 1, 2].map(|index| *state[..=index].iter().rfind(|one| !one.is_empty()).expect("a global name"))
}

#[rstest]
#[tokio::test]
async fn no_transition_writes_a_cname(#[values(false, true)] adjusts: bool) {
    let provider = FakeProvider::start(Behaviour { adjusts, ..Behaviour::default() }).await;
    let states = [[ONE; 3], [TWO, ONE, ""], [ONE, "", ""], [TWO, "", ""], [TWO, "", ONE], [ONE, TWO, ""]];
    let (mut zone, mut last) = (start(&provider, true), states[0]);
    for state in states.iter().flat_map(|from| states.iter().flat_map(|to| [*from, *to])) {
        let step = change(&mut zone, last, state).await;
        assert!(step.error.is_none() && step.again.is_empty(), "{last:?} to {state:?}: {step:?}");
        assert_eq!(answers(&provider), resolved(state), "{last:?} to {state:?}");
        assert_eq!(start(&provider, true).preview(&desired(state), Timestamp(0)).await.expect("a plan").changes, []);
        last = state;
    }
    assert!(!json!(provider.log()).to_string().contains("CNAME"));
    zone.converge(&Wishes::default(), Scope::Zone, Timestamp(0)).await;
    assert!(provider.store().is_empty(), "{:?}", provider.store());
}

#[rstest]
#[tokio::test]
async fn a_copy_catches_up_after_any_failed_call(#[values(Fault::Fails, Fault::Crash, Fault::Throttled)] fault: Fault) {
    let (from, to) = ([TWO, "", ""], [ONE, "", ""]);
    for call in 0..8 {
        let provider = FakeProvider::start(Behaviour::default()).await;
        let mut zone = start(&provider, true);
        change(&mut zone, from, from).await;
        provider.fail(call, fault);
        let mut step = change(&mut zone, from, to).await;
        // After HTTP 429, the publishing loop assumes that nothing was written. Its first retry only discovers that
        // earlier calls of the batch took effect, so a second retry is needed.
        for _ in 0..=usize::from(fault == Fault::Throttled) {
            step = zone.converge(&desired(to), Scope::Names(step.again), Timestamp(0)).await;
            assert_eq!(step.error, None, "call {call}");
        }
        assert_eq!(answers(&provider), [ONE; 3], "call {call}");
    }
}

#[tokio::test]
async fn a_refused_copy_blocks_no_other_name() {
    let (provider, from, to) = (FakeProvider::start(Behaviour::default()).await, [TWO, "", ""], [ONE, "", ""]);
    let mut zone = start(&provider, true);
    change(&mut zone, from, from).await;
    provider.set_refused("web.shop.f.svc.us.example.com", true);
    let step = change(&mut zone, from, to).await;
    assert_eq!(answers(&provider), [ONE, TWO, ONE]);
    assert!(!zone.holds(&desired(to), &step.again).await, "a drain waits for the copy");
}

#[tokio::test]
async fn an_existing_cname_stays_until_its_level_regains_an_address() {
    let (provider, state) = (FakeProvider::start(Behaviour::default()).await, [ONE, "", ""]);
    change(&mut start(&provider, false), state, state).await;
    let [_, region, availability_zone] = answers(&provider);
    let mut zone = start(&provider, true);
    assert_eq!(zone.converge(&desired(state), Scope::Zone, Timestamp(0)).await.done, 0);

    change(&mut zone, state, [TWO, "", ""]).await;
    assert_eq!(answers(&provider), [TWO, &region, &availability_zone]);
    change(&mut zone, [TWO, "", ""], [TWO, ONE, ""]).await;
    assert_eq!(answers(&provider), [TWO, ONE, &availability_zone]);
    change(&mut zone, [TWO, ONE, ""], [TWO, "", ""]).await;
    assert_eq!(answers(&provider), [TWO, TWO, &availability_zone]);
}

#[tokio::test]
async fn turning_the_setting_off_replaces_copies_with_cnames() {
    let (provider, state) = (FakeProvider::start(Behaviour::default()).await, [ONE, "", ""]);
    change(&mut start(&provider, true), state, state).await;
    assert_eq!(answers(&provider), [ONE; 3]);
    change(&mut start(&provider, false), state, state).await;
    assert_eq!(answers(&provider), [ONE, "web.shop.f.svc.example.com", "web.shop.f.svc.us.example.com"]);
    assert!(!json!(provider.store()).to_string().contains("mcdns-fallback"));
}

#[rstest]
#[tokio::test]
async fn a_level_with_a_record_of_another_writer_still_fails_over(#[values(false, true)] flattens: bool) {
    let provider = FakeProvider::start(Behaviour::default()).await;
    let foreign = json!({"dnsName": "web.shop.f.svc.us.example.com", "recordType": "TXT", "targets": ["\"theirs\""]});
    provider.put(foreign.clone());
    let (mut zone, mut last) = (start(&provider, flattens), [ONE; 3]);
    for state in [last, [TWO, "", ""], [ONE, "", ""], [TWO; 3]] {
        change(&mut zone, last, state).await;
        let levels = 2 + usize::from(flattens);
        assert_eq!(answers(&provider)[..levels], resolved(state)[..levels]);
        assert_eq!(zone.last_plan().skipped.len(), usize::from(state[1].is_empty()));
        last = state;
    }
    assert!(provider.store().contains(&foreign));
}

#[tokio::test]
async fn the_listings_around_a_write_show_changes_by_others() {
    let provider = FakeProvider::start(Behaviour::default()).await;
    let mut zone = start(&provider, true);
    let (publisher, apex) = (zone.publisher().clone(), apex());
    let mut drift = publisher.changes(&apex).expect("a stream");
    change(&mut zone, [ONE; 3], [ONE; 3]).await;
    provider.put(json!({"dnsName": "web.shop.f.svc.us.example.com", "recordType": "A", "targets": ["192.0.2.9"]}));
    change(&mut zone, [ONE; 3], [TWO, ONE, ONE]).await;
    let event = tokio::time::timeout(std::time::Duration::from_mins(1), futures::StreamExt::next(&mut drift)).await;
    assert_eq!(event, Ok(Some(Ok(mcdns_publish::Drift::Zone))));
}
