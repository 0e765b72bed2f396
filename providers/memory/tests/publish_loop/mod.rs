//! The task behind a zone, over the publisher in memory. Time stands still and jumps to the next timer.

#![allow(clippy::panic, reason = "a test says what it waited for")]

mod world;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use mcdns_core::{
    dns::Rrset,
    plan::{GuardOptions, PlanOptions, RecordSet},
    records::ChangedNames,
};
use mcdns_memory::{Fault, Memory, Store};
use mcdns_publish::{PublishError, PublishedZone, Reviewed, Timing, ZoneHandle, ZoneReport, battery::wish, start};
use tokio::sync::{Semaphore, broadcast, watch};

use world::{System, World, apex, name};

struct Setup {
    store: Store,
    system: Arc<System>,
    world: Arc<World>,
    leading: watch::Sender<bool>,
    handle: ZoneHandle,
}

impl Setup {
    fn new(lines: &[&str]) -> Self {
        Self::on(Store::new([apex()]), lines)
    }

    fn on(store: Store, lines: &[&str]) -> Self {
        let (leading, leads) = watch::channel(true);
        let manager: mcdns_core::plan::ManagerId = "prod".parse().expect("a manager");
        let system = Arc::new(System {
            memory: Memory::new("memory", manager.clone(), store.clone()),
            reading_takes: Mutex::default(),
            writing_takes: Mutex::default(),
            drift: broadcast::Sender::new(64),
        });
        let (options, guard) = (PlanOptions::default(), GuardOptions::default());
        let zone = PublishedZone::new(system.clone(), manager, apex(), options, guard, Arc::new(leads));
        let world = Arc::new(World::default());
        world.wish(lines);
        let handle = start(zone, world.clone(), Arc::new(Semaphore::new(1)), Timing::default());
        Self { store, system, world, leading, handle }
    }

    fn want(&self, lines: &[&str], changed: &[&str]) {
        self.world.wish(lines);
        self.handle.changed(&names(changed));
    }

    /// Waits until the report says so.
    async fn until(&self, what: &str, fits: impl FnMut(&ZoneReport) -> bool) -> ZoneReport {
        let mut report = self.handle.report();
        let found = tokio::time::timeout(Duration::from_hours(24), report.wait_for(fits)).await;
        match found {
            Ok(Ok(report)) => report.clone(),
            _ => panic!("never {what}: {:#?}", self.handle.report().borrow()),
        }
    }

    /// Somebody else may have changed these; returns when they were looked at.
    async fn drift(&self, labels: &[&str]) {
        let before = self.store.calls();
        for label in labels {
            self.system.drift.send(name(&format!("{label}.example.com"))).expect("the task listens");
        }
        while self.store.calls() < before + labels.len() {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    fn addresses(&self) -> BTreeMap<String, Vec<String>> {
        let sets = self.store.sets(&apex());
        let plain = |sets: Vec<RecordSet>| sets.iter().flat_map(RecordSet::values).collect();
        let ours = sets.into_iter().filter(|(owner, _)| !owner.to_string().starts_with("_owner"));
        ours.map(|(owner, sets)| (owner.to_string(), plain(sets))).collect()
    }
}

fn names(labels: &[&str]) -> ChangedNames {
    names_for(labels, &"the test".into())
}

fn names_for(labels: &[&str], cause: &Arc<str>) -> ChangedNames {
    let names = labels.iter().map(|label| (name(&format!("{label}.example.com")), cause.clone())).collect();
    ChangedNames { whole_zone: false, names }
}

fn ten(from: usize) -> Vec<String> {
    (from..10).map(|index| format!("n{index} 60 A 10.0.0.{index}")).collect()
}

fn lines(lines: &[String]) -> Vec<&str> {
    lines.iter().map(String::as_str).collect()
}

#[tokio::test(start_paused = true)]
async fn a_changed_name_is_published_at_once_and_with_one_call() {
    let setup = Setup::new(&["www 60 A 192.0.2.1", "b 60 A 192.0.2.2"]);
    setup.until("in sync", |report| report.in_sync).await;
    let (calls, before) = (setup.store.calls(), tokio::time::Instant::now());
    setup.want(&["www 60 A 192.0.2.9", "b 60 A 192.0.2.2"], &["www"]);
    setup.until("changed", |report| report.changes == 3).await;
    assert_eq!(setup.addresses()["www.example.com"], ["192.0.2.9"]);
    assert_eq!(setup.store.calls() - calls, 1, "no reading before it");
    assert_eq!(tokio::time::Instant::now(), before, "nothing was waited for");
}

#[tokio::test(start_paused = true)]
async fn a_restart_with_nothing_changed_makes_no_writes() {
    let first = Setup::new(&["www 60 A 192.0.2.1"]);
    first.until("in sync", |report| report.in_sync).await;
    let writes = first.store.writes();
    let second = Setup::on(first.store.clone(), &["www 60 A 192.0.2.1"]);
    let report = second.until("in sync", |report| report.in_sync).await;
    assert_eq!((second.store.writes(), report.calls), (writes, 0));
}

#[tokio::test(start_paused = true)]
async fn drift_is_repaired_by_the_comparison_within_eleven_minutes() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    setup.store.take(&apex(), &name("www.example.com"));
    let before = tokio::time::Instant::now();
    setup.until("repaired", |report| report.changes == 2).await;
    assert_eq!(setup.addresses()["www.example.com"], ["192.0.2.1"]);
    assert!(before.elapsed() <= Duration::from_mins(11), "{:?}", before.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_write_that_lands_after_its_timeout_is_soon_undone() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    setup.store.fail(0, Fault::unavailable());
    setup.want(&["www 60 A 192.0.2.2"], &["www"]);
    setup.until("failing", |report| report.last_error.is_some()).await;
    setup.want(&["www 60 A 192.0.2.1"], &["www"]);
    setup.until("in sync", |report| report.in_sync).await;

    let (late, began) = (wish(&apex(), "www 60 A 192.0.2.2").expect("a record"), tokio::time::Instant::now());
    setup.store.put(&apex(), late.owner, RecordSet::of_rrset(&late.rrsets[0]));
    setup.until("repaired", |report| report.changes == 2).await;
    assert_eq!(setup.addresses()["www.example.com"], ["192.0.2.1"]);
    assert!(began.elapsed() <= Duration::from_secs(11), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_lie_of_the_system_is_found_by_the_comparison() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    setup.store.fail(0, Fault::Lie);
    setup.want(&["www 60 A 192.0.2.2"], &["www"]);
    setup.until("told", |report| report.changes == 2).await;
    assert_eq!(setup.addresses()["www.example.com"], ["192.0.2.1"]);
    setup.until("repaired", |report| report.changes == 3).await;
    assert_eq!(setup.addresses()["www.example.com"], ["192.0.2.2"]);
}

#[tokio::test(start_paused = true)]
async fn errors_end_nothing_and_what_was_wanted_comes_when_they_pass() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    let denied = PublishError::Denied { words: "ExpiredToken".to_owned() };
    let garbage = PublishError::Garbage { words: "<html>".to_owned() };
    for (call, fault) in
        [Fault::throttled(), Fault::Fails(denied), Fault::Fails(garbage), Fault::Crash].into_iter().enumerate()
    {
        setup.store.fail(call, fault);
    }
    setup.want(&["www 60 A 192.0.2.2"], &["www"]);
    let report = setup.until("failing", |report| report.last_error.is_some()).await;
    assert_eq!(report.last_error_kind, Some("throttled"));
    let condition = report.zone_condition();
    assert_eq!((condition.status, condition.reason), ("False", "PublisherFailing"));
    assert_eq!(report.condition([&name("www.example.com")]).status, "True", "records tell of their own names alone");
    let report = setup.until("in sync again", |report| report.in_sync).await;
    assert_eq!(setup.addresses()["www.example.com"], ["192.0.2.2"]);
    assert_eq!(report.zone_condition().status, "True");
}

#[tokio::test(start_paused = true)]
async fn a_refused_name_is_quarantined_and_tried_again_after_a_minute_then_two() {
    let setup = Setup::new(&[]);
    setup.until("in sync", |report| report.in_sync).await;
    let culprit = name("bad.example.com");
    setup.store.poison(&culprit, Some("InvalidInput"));
    setup.want(&["bad 60 A 192.0.2.1", "good 60 A 192.0.2.2"], &["bad", "good"]);
    let report = setup.until("quarantined", |report| report.quarantined.len() == 1).await;
    assert_eq!(setup.addresses().keys().collect::<Vec<_>>(), ["good.example.com"]);
    let condition = report.condition([&culprit]);
    assert_eq!((condition.status, condition.reason), ("False", "Refused"));
    assert!(condition.message.contains("InvalidInput"), "the system's own words: {}", condition.message);
    let before = tokio::time::Instant::now();
    setup.until("tried again", |report| report.quarantined.iter().any(|one| one.attempts == 2)).await;
    assert_eq!(before.elapsed().as_secs(), 60);
    setup.store.poison(&culprit, None);
    setup.until("in sync", |report| report.in_sync).await;
    assert_eq!(before.elapsed().as_secs(), 180);
}

#[tokio::test(start_paused = true)]
async fn a_refused_change_that_is_not_wanted_any_more_leaves_nothing_to_be_tried_again() {
    let foreign: Rrset = wish(&apex(), "new 60 A 203.0.113.1").expect("a wish").rrsets.remove(0);
    let put = |setup: &Setup| setup.store.put(&apex(), name("new.example.com"), RecordSet::of_rrset(&foreign));
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    for label in ["www", "new"] {
        setup.store.poison(&name(&format!("{label}.example.com")), Some("InvalidInput"));
    }
    setup.want(&["www 60 A 192.0.2.2", "new 60 A 192.0.2.3"], &["www", "new"]);
    setup.until("quarantined", |report| report.quarantined.len() == 2).await;
    // What stood there is wanted again, and somebody else takes the other name.
    setup.want(&["www 60 A 192.0.2.1", "new 60 A 192.0.2.3"], &["www"]);
    put(&setup);
    setup.until("let go", |report| report.quarantined.len() == 1).await;
    let (mut report, mut told) = (setup.handle.report(), 0);
    let hour = tokio::time::sleep(Duration::from_hours(1));
    tokio::pin!(hour);
    loop {
        tokio::select! {
            () = &mut hour => break,
            changed = report.changed() => {
                changed.expect("the task runs");
                told += 1;
                assert!(told < 1000, "{:#?}", report.borrow());
            }
        }
    }
    assert!(report.borrow().quarantined.is_empty(), "{:#?}", report.borrow());
}

#[tokio::test(start_paused = true)]
async fn without_the_lock_nothing_is_written_and_with_it_the_zone_is_read_first() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    setup.leading.send_replace(false);
    setup.until("not leading", |report| !report.leading).await;
    let calls = setup.store.calls();
    setup.want(&["www 60 A 192.0.2.2"], &["www"]);
    // Somebody else writes meanwhile.
    setup.store.take(&apex(), &name("www.example.com"));
    tokio::time::sleep(Duration::from_hours(2)).await;
    assert_eq!(setup.store.calls(), calls);
    setup.leading.send_replace(true);
    setup.until("in sync", |report| report.leading && report.in_sync).await;
    assert_eq!(setup.addresses()["www.example.com"], ["192.0.2.2"]);
}

#[tokio::test(start_paused = true)]
async fn a_big_loss_is_held_until_its_checksum_is_given() {
    let all = ten(0);
    let setup = Setup::new(&lines(&all));
    setup.until("in sync", |report| report.in_sync).await;
    let rest = ten(5);
    let wanted = [&lines(&rest)[..], &["new 60 A 192.0.2.1"]].concat();
    setup.want(&wanted, &["n0", "n1", "n2", "n3", "n4", "new"]);
    let report = setup.until("held", |report| !report.held.is_empty()).await;
    assert_eq!(report.held[0].changes.len(), 5);
    assert_eq!(report.condition([&name("n0.example.com")]).reason, "Held");
    assert!(setup.addresses().contains_key("new.example.com"), "the rest goes on");
    assert!(setup.addresses().contains_key("n0.example.com"));
    setup.handle.release("0123456789abcdef");
    setup.handle.release(&report.held[0].checksum);
    setup.until("in sync", |report| report.in_sync).await;
    assert_eq!(setup.addresses().len(), 6);
}

#[tokio::test(start_paused = true)]
async fn what_is_held_is_told_by_who_writes_and_nobody_else() {
    let setup = Setup::new(&lines(&ten(0)));
    setup.until("in sync", |report| report.in_sync).await;
    setup.want(&lines(&ten(5)), &["n0", "n1", "n2", "n3", "n4"]);
    let held = setup.until("held", |report| !report.held.is_empty()).await;
    setup.leading.send_replace(false);
    let report = setup.until("not leading", |report| !report.leading).await;
    assert!(report.held.is_empty() && !report.in_sync, "{report:?}");
    assert_eq!(report.changes, held.changes, "what it did stays");
    setup.leading.send_replace(true);
    let again = setup.until("held again", |report| !report.held.is_empty()).await;
    assert_eq!(again.held[0].checksum, held.held[0].checksum);
}

#[tokio::test(start_paused = true)]
async fn a_loss_that_goes_on_while_the_zone_is_compared_is_counted_as_one() {
    let all = ten(0);
    let setup = Setup::new(&lines(&all));
    setup.until("in sync", |report| report.in_sync).await;
    // Four of ten are too many, so the whole zone is looked at; until then two more go, which alone would pass.
    let (handle, rest) = (setup.handle.clone(), ten(6));
    *setup.world.late.lock().expect("whole") = Some(Box::new(move |world| {
        world.wish(&lines(&rest));
        handle.changed(&names(&["n4", "n5"]));
    }));
    let rest = ten(4);
    setup.want(&lines(&rest), &["n0", "n1", "n2", "n3"]);
    let report = setup.until("held", |report| !report.held.is_empty() && report.pending == 0).await;
    assert_eq!(report.held.iter().map(|held| held.changes.len()).collect::<Vec<_>>(), [6]);
    assert_eq!(setup.addresses().len(), 10);
}

#[tokio::test(start_paused = true)]
async fn what_is_lost_while_something_is_held_is_held_with_it() {
    let all = ten(0);
    let setup = Setup::new(&lines(&all));
    setup.until("in sync", |report| report.in_sync).await;
    let rest = ten(4);
    setup.want(&lines(&rest), &["n0", "n1", "n2", "n3"]);
    let first = setup.until("held", |report| !report.held.is_empty()).await.held[0].checksum.clone();
    let rest = ten(6);
    setup.want(&[&lines(&rest)[..], &["new 60 A 192.0.2.1"]].concat(), &["n4", "n5", "new"]);
    let report = setup.until("held too", |report| report.held[0].changes.len() == 6).await;
    assert_ne!(report.held[0].checksum, first);
    assert_eq!(setup.addresses().len(), 11, "the rest goes on");
    // One of them comes back, so another is to be released.
    let rest = ten(5);
    setup.want(&[&lines(&rest)[..], &["new 60 A 192.0.2.1"]].concat(), &["n5"]);
    let report = setup.until("held with less", |report| report.held[0].changes.len() == 5).await;
    setup.handle.release(&report.held[0].checksum);
    setup.until("in sync", |report| report.in_sync).await;
    assert_eq!(setup.addresses().len(), 6);
}

#[tokio::test(start_paused = true)]
async fn a_source_that_knows_no_zone_any_more_deletes_nothing() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    *setup.world.wishes.lock().expect("whole") = None;
    setup.handle.changed(&ChangedNames { whole_zone: true, ..ChangedNames::default() });
    setup.until("held", |report| !report.held.is_empty()).await;
    assert_eq!(setup.addresses().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn exactly_what_was_reviewed_is_applied() {
    let all = ten(0);
    let setup = Setup::new(&lines(&all));
    setup.until("in sync", |report| report.in_sync).await;
    let rest = ten(5);
    setup.world.wish(&lines(&rest));
    let plan = setup.handle.preview().await.expect("a plan");
    assert_eq!((plan.changes.len(), plan.held.len()), (0, 1));
    let checksum = plan.held[0].checksum.clone();
    assert!(matches!(setup.handle.apply_reviewed(&checksum, false).await, Reviewed::Outdated), "held without force");
    assert!(matches!(setup.handle.apply_reviewed("ffff", true).await, Reviewed::Outdated));
    assert_eq!(setup.addresses().len(), 10);
    assert!(matches!(setup.handle.apply_reviewed(&checksum, true).await, Reviewed::Applied(step) if step.done == 5));
    assert_eq!(setup.addresses().len(), 5);
    // It has passed once: what comes back and is lost again is held, and the same checksum releases it no second time.
    setup.want(&lines(&all), &["n0", "n1", "n2", "n3", "n4"]);
    setup.until("back", |report| report.changes == 20).await;
    setup.want(&lines(&rest), &["n0", "n1", "n2", "n3", "n4"]);
    let report = setup.until("held", |report| !report.held.is_empty()).await;
    assert_eq!(report.held[0].checksum, checksum);
    setup.handle.release(&checksum);
    let compared = report.comparisons;
    setup.until("compared", |report| report.comparisons > compared).await;
    assert_eq!(setup.addresses().len(), 10);
    setup.leading.send_replace(false);
    setup.until("not leading", |report| !report.leading).await;
    let failed = setup.handle.apply_reviewed(&checksum, true).await;
    assert!(matches!(failed, Reviewed::Failed(PublishError::NotLeader)));
}

#[tokio::test(start_paused = true)]
async fn what_somebody_else_holds_is_told_on_the_name_alone() {
    let store = Store::new([apex()]);
    let foreign: Rrset = wish(&apex(), "www 60 A 203.0.113.1").expect("a wish").rrsets.remove(0);
    store.put(&apex(), name("www.example.com"), RecordSet::of_rrset(&foreign));
    let setup = Setup::on(store, &["www 60 A 192.0.2.1", "b 60 A 192.0.2.2"]);
    let report = setup.until("compared", |report| report.comparisons == 1 && report.changes == 1).await;
    assert_eq!(report.condition([&name("www.example.com")]).reason, "NotOurs");
    assert_eq!(report.condition([&name("b.example.com")]).status, "True");
}

#[tokio::test(start_paused = true)]
async fn what_is_held_for_one_cause_stays_held_when_its_names_are_looked_at_for_another() {
    let all = ten(0);
    let setup = Setup::new(&lines(&all));
    setup.until("in sync", |report| report.in_sync).await;
    let rest = ten(4);
    setup.want(&lines(&rest), &["n0", "n1", "n2", "n3"]);
    setup.until("held", |report| !report.held.is_empty()).await;
    // Three of ten would pass.
    setup.drift(&["n0"]).await;
    assert_eq!(setup.addresses().len(), 10);
    let calls = setup.store.calls();
    setup.handle.changed(&names_for(&["n1"], &"another".into()));
    setup.want(&[&lines(&rest)[..], &["new 60 A 192.0.2.1"]].concat(), &["new"]);
    let report = setup.until("published", |report| report.changes == 11).await;
    assert_eq!(setup.store.calls(), calls + 1);
    assert_eq!(report.held.iter().map(|held| held.changes.len()).collect::<Vec<_>>(), [4]);
    assert_eq!(setup.addresses().len(), 11);
}

#[tokio::test(start_paused = true)]
async fn a_follower_keeps_nothing_of_what_changes() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    setup.leading.send_replace(false);
    setup.until("not leading", |report| !report.leading).await;
    let cause: Arc<str> = "the test".into();
    setup.handle.changed(&names_for(&["www", "a", "b"], &cause));
    assert_eq!(Arc::strong_count(&cause), 4);
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(Arc::strong_count(&cause), 1);
}

#[tokio::test(start_paused = true)]
async fn what_is_left_of_a_reviewed_plan_is_done_without_a_comparison() {
    let setup = Setup::new(&[]);
    setup.until("in sync", |report| report.in_sync).await;
    setup.world.wish(&["a 60 A 192.0.2.1", "b 60 A 192.0.2.2"]);
    let plan = setup.handle.preview().await.expect("a plan");
    // The zone is read before anything is applied.
    setup.store.fail(1, Fault::Half);
    let Reviewed::Applied(step) = setup.handle.apply_reviewed(&plan.checksum, false).await else { panic!("refused") };
    assert_eq!((step.done, step.again.len()), (1, 1));
    let report = setup.until("done", |report| report.changes == 2).await;
    assert_eq!(report.comparisons, 1);
}

#[tokio::test(start_paused = true)]
async fn a_name_that_changes_while_the_zone_is_read_does_not_wait_for_it() {
    let setup = Setup::new(&["www 60 A 192.0.2.1", "b 60 A 192.0.2.2"]);
    setup.until("in sync", |report| report.in_sync).await;
    *setup.system.reading_takes.lock().expect("whole") = Duration::from_secs(17);
    let began = tokio::time::Instant::now();
    setup.handle.compare();
    tokio::time::sleep(Duration::from_secs(1)).await;
    setup.want(&["www 60 A 192.0.2.9", "new 60 A 192.0.2.3"], &["www", "b", "new"]);
    let report = setup.until("changed", |report| report.changes == 5).await;
    assert_eq!((began.elapsed().as_secs(), report.comparisons), (1, 1));
    // What was listed before is not taken for what stands there.
    let report = setup.until("compared", |report| report.in_sync && report.comparisons == 2).await;
    assert_eq!((began.elapsed().as_secs(), report.changes, report.calls), (17, 5, 3));
    let told = setup.addresses();
    assert_eq!(told.into_values().flatten().collect::<Vec<_>>(), ["192.0.2.3", "192.0.2.9"]);
}

#[tokio::test(start_paused = true)]
async fn a_plan_that_is_asked_for_holds_up_no_change() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    *setup.system.reading_takes.lock().expect("whole") = Duration::from_secs(17);
    let (began, handle) = (tokio::time::Instant::now(), setup.handle.clone());
    let plan = tokio::spawn(async move { handle.preview().await });
    tokio::time::sleep(Duration::from_secs(1)).await;
    setup.want(&["www 60 A 192.0.2.9"], &["www"]);
    setup.until("changed", |report| report.changes == 2).await;
    assert_eq!(began.elapsed().as_secs(), 1);
    // What was changed meanwhile is not planned again.
    let plan = plan.await.expect("no panic").expect("a plan");
    assert_eq!((began.elapsed().as_secs(), plan.changes.len()), (17, 0));
}

#[tokio::test(start_paused = true)]
async fn what_others_change_while_the_zone_is_read_is_repaired_before_and_after() {
    let all = ten(0);
    let setup = Setup::new(&lines(&all));
    setup.until("in sync", |report| report.in_sync).await;
    *setup.system.reading_takes.lock().expect("whole") = Duration::from_secs(17);
    setup.handle.compare();
    tokio::time::sleep(Duration::from_secs(1)).await;
    setup.store.take(&apex(), &name("n3.example.com"));
    setup.drift(&["n3"]).await;
    let report = setup.until("repaired", |report| report.changes == 11).await;
    assert_eq!(report.comparisons, 1);
    let report = setup.until("compared", |report| report.comparisons == 2).await;
    assert_eq!((report.changes, setup.addresses().len()), (11, 10));
    // Too many to be read one by one are left to a reading of the zone, and others do not wait for it.
    let calls = setup.store.calls();
    setup.store.fail(0, Fault::unavailable());
    setup.want(&[&["n5 60 A 192.0.2.5"], &lines(&all)[..5], &lines(&all)[6..]].concat(), &["n5"]);
    setup.until("failing", |report| report.last_error.is_some()).await;
    for index in 0..40 {
        setup.system.drift.send(name(&format!("x{index}.example.com"))).expect("the task listens");
    }
    setup
        .want(&[&["n5 60 A 192.0.2.5", "new 60 A 192.0.2.1"], &lines(&all)[..5], &lines(&all)[6..]].concat(), &["new"]);
    let report = setup.until("published", |report| report.changes == 12).await;
    assert_eq!((report.comparisons, setup.addresses().contains_key("new.example.com")), (2, true));
    let report = setup.until("compared", |report| report.in_sync && report.comparisons == 3).await;
    assert_eq!((report.changes, setup.store.calls() - calls), (13, 4));
}

#[tokio::test(start_paused = true)]
async fn a_change_that_comes_to_nothing_without_a_word_is_tried_ever_less_often_and_told() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    let ignored = name("new.example.com");
    setup.store.ignore(&ignored, true);
    let began = tokio::time::Instant::now();
    let calls = setup.store.calls();
    setup.want(&["www 60 A 192.0.2.1", "new 60 A 192.0.2.2"], &["new"]);
    let report = setup.until("told", |report| report.quarantined.len() == 1).await;
    assert_eq!(began.elapsed().as_secs(), 1 + 2 + 4 + 8);
    // Five tries, and a reading before each but the first.
    assert_eq!(setup.store.calls() - calls, 9);
    let condition = report.condition([&ignored]);
    assert_eq!((condition.status, condition.reason), ("False", "Refused"));
    assert!(condition.message.contains("without giving a reason: the comparison did not hold"), "{condition:?}");
    let report = setup.until("tried again", |report| report.quarantined.iter().any(|one| one.attempts == 2)).await;
    assert_eq!((began.elapsed().as_secs(), setup.store.calls() - calls), (75, 11));
    assert_eq!(report.pending, 0);
    setup.store.ignore(&ignored, false);
    setup.until("in sync", |report| report.in_sync).await;
    assert_eq!(began.elapsed().as_secs(), 75 + 120);
}

#[tokio::test(start_paused = true)]
async fn a_release_that_came_while_nobody_wrote_counts_for_the_first_comparison_alone() {
    let (all, rest) = (ten(0), ten(5));
    let setup = Setup::new(&lines(&all));
    setup.until("in sync", |report| report.in_sync).await;
    setup.want(&lines(&rest), &["n0", "n1", "n2", "n3", "n4"]);
    let report = setup.until("held", |report| !report.held.is_empty()).await;
    let checksum = report.held[0].checksum.clone();
    setup.leading.send_replace(false);
    setup.until("not leading", |report| !report.leading).await;
    setup.handle.offer(Some(&checksum));
    setup.leading.send_replace(true);
    setup.until("in sync", |report| report.in_sync).await;
    assert_eq!(setup.addresses().len(), 5);
    setup.leading.send_replace(false);
    setup.until("not leading", |report| !report.leading).await;

    // Nobody took it away, and the next program does not know that it was used.
    let next = Setup::on(setup.store.clone(), &lines(&all));
    next.handle.offer(Some(&checksum));
    next.until("in sync", |report| report.in_sync).await;
    next.want(&lines(&rest), &["n0", "n1", "n2", "n3", "n4"]);
    next.until("held", |report| report.held.iter().any(|held| held.checksum == checksum)).await;
    tokio::time::sleep(Duration::from_hours(1)).await;
    assert_eq!(next.addresses().len(), 10);
    next.handle.offer(None);
    next.handle.offer(Some("ffff"));
    tokio::time::sleep(Duration::from_mins(1)).await;
    next.handle.offer(Some(&checksum));
    next.until("in sync", |report| report.in_sync).await;
    assert_eq!(next.addresses().len(), 5);
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_source_changes_names_but_deletes_none() {
    let setup = Setup::new(&["www 60 A 192.0.2.1", "b 60 A 192.0.2.2"]);
    setup.until("in sync", |report| report.in_sync).await;
    *setup.world.incomplete.lock().expect("whole") = Some("ohio is unread".to_owned());
    setup.want(&["www 60 A 192.0.2.9"], &["www", "b"]);
    let report = setup.until("changed", |report| report.changes == 3).await;
    assert_eq!(report.skipped[0].why.to_string(), "the existing records stay for now: ohio is unread");
    assert_eq!(setup.addresses()["www.example.com"], ["192.0.2.9"]);
    assert_eq!(setup.addresses()["b.example.com"], ["192.0.2.2"]);
    *setup.world.incomplete.lock().expect("whole") = None;
    setup.handle.compare();
    setup.until("deleted", |report| report.changes == 4).await;
    assert!(!setup.addresses().contains_key("b.example.com"));
}

#[tokio::test(start_paused = true)]
async fn a_failover_overtakes_the_search_for_refused_names() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    *setup.system.writing_takes.lock().expect("whole") = Duration::from_millis(100);
    let labels: Vec<_> = (0..100).map(|index| format!("n{index}")).collect();
    let refused: Vec<_> = labels.iter().map(|label| format!("{label} 60 A 192.0.2.9")).collect();
    for label in &labels {
        setup.store.poison(&name(&format!("{label}.example.com")), Some("REFUSED"));
    }
    setup.want(&[&lines(&refused)[..], &["www 60 A 192.0.2.1"]].concat(), &lines(&labels));
    for host in 2..5 {
        tokio::time::sleep(Duration::from_secs(2)).await;
        let calls = setup.store.calls();
        setup.want(&[&lines(&refused)[..], &[&format!("www 60 A 192.0.2.{host}")]].concat(), &["www"]);
        setup.until("failed over", |report| report.changes == host).await;
        assert!(setup.store.calls() - calls <= 5, "{} calls", setup.store.calls() - calls);
    }
    let report = setup.until("all found", |report| report.quarantined.len() == 100).await;
    assert_eq!(report.last_error, None);
}

#[tokio::test(start_paused = true)]
async fn only_a_failover_shortens_the_backoff() {
    for (addresses, seconds) in [("192.0.2.2", 1 + 2 + 5 * 3), ("192.0.2.1 / 192.0.2.2", 127)] {
        let setup = Setup::new(&["www 60 A 192.0.2.1"]);
        setup.until("in sync", |report| report.in_sync).await;
        let throttled = Fault::Fails(PublishError::Throttled { after: None, words: String::new() });
        (0..7).for_each(|call| setup.store.fail(call, throttled.clone()));
        let began = tokio::time::Instant::now();
        setup.want(&[&format!("www 60 A {addresses}")], &["www"]);
        setup.until("published", |report| report.changes == 2).await;
        assert_eq!(began.elapsed().as_secs(), seconds);
    }
}

#[tokio::test(start_paused = true)]
async fn the_deletions_of_a_dynamic_update_are_not_held() {
    let setup = Setup::new(&lines(&ten(0)));
    setup.until("in sync", |report| report.in_sync).await;
    setup.world.wish(&lines(&ten(5)));
    let cause = mcdns_core::records::Causes::dynamic_update(&apex());
    setup.handle.changed(&names_for(&["n0", "n1", "n2", "n3", "n4"], &cause.into()));
    assert_eq!(setup.until("deleted", |report| report.changes == 15).await.published, 5);
}

#[tokio::test(start_paused = true)]
async fn drift_that_a_preview_has_read_is_repaired_at_once() {
    let setup = Setup::new(&["www 60 A 192.0.2.1"]);
    setup.until("in sync", |report| report.in_sync).await;
    setup.store.take(&apex(), &name("www.example.com"));
    let began = tokio::time::Instant::now();
    setup.handle.preview().await.expect("a plan");
    setup.until("repaired", |report| report.changes == 2).await;
    assert_eq!(began.elapsed(), Duration::ZERO);
}
