//! Tests the publishing lease: which linked site holds it, and what a holder with outdated data may publish.
//!
//! Each site sends the others numbered *reports* of its clusters and configuration. The lease lists the report numbers
//! that were published, so a new holder can detect that its copy of a report is older. *Server* sites can hold the
//! lease, while *agents* only send reports.

use std::{net::IpAddr, sync::Arc, time::Duration};

use battery::{TestSite, Wishes};
use futures::FutureExt as _;
use mcdns_dns::OwnerName;
use mcdns_engine::ChangedNames;
use mcdns_memory::{Fault, Memory, Store};
use mcdns_model::{
    Timestamp,
    steering::{ClusterTarget, Target},
};
use mcdns_plan::{GuardOptions, ManagerId, PlanOptions, RecordSet};
use mcdns_publish::{
    Cause, PublishError, PublishedZone, Scope, Timing, ZoneHandle, ZoneReport,
    lease::{Gap, LeaseRecord, LinkedSite, record_name, to_txt},
    start,
};
use tokio::{
    sync::{Semaphore, watch},
    time::{sleep, timeout},
};

fn apex() -> OwnerName {
    "example.com".parse().expect("a name")
}

fn manager() -> ManagerId {
    "prod".parse().expect("a manager")
}

fn name(label: &str) -> OwnerName {
    apex().child(label.as_bytes()).expect("a name")
}

fn lease_name() -> OwnerName {
    record_name(&manager(), &apex()).expect("a name")
}

fn lease(store: &Store) -> LeaseRecord {
    store.lease(&manager(), &apex()).expect("a lease")
}

fn site(store: &Store, name: &str, servers: &[&str]) -> TestSite {
    TestSite::new(Arc::new(Memory::new("memory", manager(), store.clone())), manager(), apex(), name, servers)
}

/// Linked sites, of which the first has the lease.
async fn linked<const N: usize>(names: [&str; N]) -> (Store, [TestSite; N]) {
    let store = Store::new([apex()]);
    let mut sites = names.map(|name| site(&store, name, &names));
    assert_eq!(holders(&store, &mut sites, 3).await, names[0]);
    (store, sites)
}

/// Runs these sites, and returns the successive holders.
async fn holders(store: &Store, sites: &mut [TestSite], seconds: u32) -> String {
    let mut holders = Vec::new();
    for _ in 0..seconds {
        for site in &mut *sites {
            site.run(1).await;
            holders.extend(store.lease(&manager(), &apex()).map(|lease| lease.holder));
        }
    }
    holders.dedup();
    holders.join(" ")
}

fn peer<'a>(site: &'a mut TestSite, name: &str) -> &'a mut LinkedSite {
    site.view.sites.get_mut(name).expect("a linked site")
}

fn set_reachable(site: &mut TestSite, names: &str) {
    site.view.sites.iter_mut().for_each(|(name, peer)| peer.is_heard = names.contains(&**name));
}

/// Addresses that end in 9 belong to cluster `b`, and all others to `a`.
fn desired(lines: &[&str]) -> Wishes {
    let mut desired = Wishes::of(&apex(), lines).expect("records");
    for wanted in desired.0.values_mut() {
        for text in wanted.rrsets.iter().flat_map(|rrset| RecordSet::of_rrset(rrset).values()) {
            let address: IpAddr = text.parse().expect("an address");
            let cluster = if text.ends_with('9') { "b" } else { "a" }.into();
            wanted.targets.push(ClusterTarget {
                cluster,
                target: Target::Address(address),
                addresses: [address].into(),
            });
        }
    }
    desired
}

fn published(store: &Store, label: &str) -> String {
    let sets = store.sets(&apex()).remove(&name(label)).unwrap_or_default();
    sets.iter().flat_map(RecordSet::values).collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn an_unlinked_site_writes_no_lease_and_a_joining_site_writes_nothing() {
    let (store, www) = (Store::new([apex()]), desired(&["www 60 A 192.0.2.1"]));
    let mut joining = site(&store, "b", &[]);
    joining.view.is_active = false;
    assert!(!joining.run(100).await);
    assert_eq!((joining.publish(&www).await.error, store.calls()), (Some(PublishError::NotLeader), 0));
    let mut alone = site(&store, "a", &[]);
    assert!(alone.run(500).await);
    assert_eq!((alone.publish(&www).await.done, store.calls()), (1, 4));
    let forged = format!("{} 60 TXT x", lease_name()).replace(".example.com", "");
    alone.publish(&Wishes::of(&apex(), &[&forged]).expect("records")).await;
    assert_eq!((alone.zone.last_plan().skipped.len(), store.sets(&apex()).len()), (1, 0));
}

#[tokio::test]
async fn the_first_lease_waits_until_the_coordinator_knows_of_the_link() {
    let mut b = site(&Store::new([apex()]), "b", &["a", "b"]);
    peer(&mut b, "a").sequence = 0;
    assert!(!b.run(100).await);
    peer(&mut b, "a").sequence = 1;
    assert!(b.run(5).await);
}

#[tokio::test]
async fn a_lost_holder_is_replaced_once_whenever_it_is_lost() {
    for seconds in 100..110 {
        let (store, mut sites) = linked(["a", "b", "c"]).await;
        assert_eq!(holders(&store, &mut sites, seconds).await, "a");
        assert_eq!(holders(&store, &mut sites[1..], 20).await, "a");
        assert_eq!(holders(&store, &mut sites[1..], 16).await, "a b");
        assert_eq!(holders(&store, &mut sites, 100).await, "b");
        assert!(site(&store, "b", &["a", "b", "c"]).run(1).await, "a new leader of the holder does not wait");
    }
}

#[tokio::test]
async fn a_new_holder_waits_for_its_probes_but_not_for_ever() {
    let (_, [_, mut b]) = linked(["a", "b"]).await;
    b.run(25).await;
    b.view.awaits_probes = true;
    assert_eq!((b.run(14).await, b.run(7).await), (false, true));
}

#[tokio::test]
async fn a_partition_moves_the_lease_once_even_if_it_heals_unevenly() {
    let (store, mut sites) = linked(["a", "b", "c"]).await;
    sites.iter_mut().zip(["a", "bc", "bc"]).for_each(|(site, names)| set_reachable(site, names));
    assert_eq!(holders(&store, &mut sites, 100).await, "a b");
    for site in 0..3 {
        set_reachable(&mut sites[site], "abc");
        assert_eq!(holders(&store, &mut sites, 40).await, "b");
    }
}

#[tokio::test]
async fn an_unlinked_holder_is_deposed_and_stays_out_until_it_is_linked_again() {
    for has_restarted in [false, true] {
        let (store, mut sites) = linked(["a", "b"]).await;
        sites[1].view.sites.remove("a");
        if has_restarted {
            sites[1] = site(&store, "b", &["b"]);
            set_reachable(&mut sites[0], "a");
        }
        assert_eq!(holders(&store, &mut sites, 40).await, "a b");
        assert!(!sites[0].run(100).await && sites[0].lease.status().is_excluded);
        peer(&mut sites[0], "a").epoch = 2;
        assert!(sites[0].run(5).await);
    }
}

#[tokio::test]
async fn a_holder_that_loses_all_its_links_locks_nobody_out() {
    let (store, [mut a, mut b]) = linked(["a", "b"]).await;
    a.view.sites.remove("b");
    a.run(9).await;
    a.view.sites.clear();
    assert!(!a.run(100).await && b.run(40).await);
    store.take(&apex(), &lease_name());
    assert_eq!((a.run(25).await, a.run(15).await), (false, true), "a holder has time to restore the lease");
}

#[tokio::test]
async fn a_lease_that_is_missing_damaged_or_older_keeps_its_reports() {
    let (store, mut sites) = linked(["a", "b"]).await;
    let old = store.sets(&apex())[&lease_name()][0].clone();
    peer(&mut sites[0], "a").sequence = 5;
    for damage in [None, Some(old), Some(to_txt(b"\xff"))] {
        holders(&store, &mut sites, 20).await;
        let counter = lease(&store).counter;
        match damage {
            Some(set) => store.put(&apex(), lease_name(), set),
            None => store.take(&apex(), &lease_name()),
        }
        assert!(sites[1].run(45).await);
        assert!(lease(&store).counter > counter && lease(&store).reports["a"].1 == 5, "{:?}", lease(&store));
    }
}

#[tokio::test]
async fn a_paused_batch_fails_whether_or_not_its_writer_was_linked() {
    for servers in [&["a", "b"][..], &[]] {
        let (store, www) = (Store::new([apex()]), desired(&["www 60 A 192.0.2.1"]));
        let memory = Arc::new(Memory::new("memory", manager(), store.clone()));
        let mut a = TestSite::new(memory.clone(), manager(), apex(), "a", servers);
        a.run(1).await;
        let (pause, mut write) = (memory.pause(), Box::pin(a.publish(&www)));
        assert!((&mut write).now_or_never().is_none() && store.calls() > 1);
        assert!(site(&store, "b", &["a", "b"]).run(35).await);
        drop(pause);
        assert_eq!((write.await.error, store.writes()), (Some(PublishError::NotLeader), 0));
    }
}

#[tokio::test]
async fn a_plan_is_not_continued_after_the_lease_was_lost_and_regained() {
    let (_, [mut a, mut b]) = linked(["a", "b"]).await;
    a.publish(&Wishes::default()).await;
    let leadership = a.zone.leadership().clone();
    assert!(leadership.holds() && b.run(40).await && a.run(50).await);
    assert_eq!(leadership.fence().expect("a fence").renew(None).await, Err(PublishError::NotLeader));
}

#[tokio::test]
async fn an_older_report_withdraws_addresses_but_adds_and_empties_nothing() {
    // The newer data comes from a server's report, from an agent's report, or was published but never reported.
    for (holder, is_reported) in [("a", true), ("c", true), ("a", false)] {
        let (store, [mut first, mut b]) = linked([holder, "b"]).await;
        for site in [&mut first, &mut b] {
            let agent = LinkedSite { epoch: 1, sequence: 1, clusters: vec!["a".into()], ..LinkedSite::default() };
            site.view.sites.entry("a".into()).or_insert(agent);
        }
        let newer = ["moved 60 A 192.0.2.2", "new 60 A 192.0.2.2", "www 60 A 192.0.2.2 / 192.0.2.3"];
        first.publish(&desired(&newer)).await;
        if is_reported {
            peer(&mut first, "a").sequence = 2;
            first.run(20).await;
        }
        set_reachable(&mut b, "b");
        b.run(200).await;
        let older = [
            "own 60 A 192.0.2.9",
            "gone 60 A 192.0.2.1",
            "moved 60 A 192.0.2.1",
            "www 60 A 192.0.2.1 / 192.0.2.3 / 192.0.2.9",
            "www 60 AAAA 2001:db8::1",
        ];
        b.publish(&desired(&older)).await;
        let all = || ["own", "gone", "moved", "new", "www"].map(|label| published(&store, label));
        assert_eq!(all(), ["192.0.2.9", "", "192.0.2.2", "192.0.2.2", "192.0.2.3 192.0.2.9"]);
        b.publish(&desired(&older[1..])).await;
        assert_eq!(published(&store, "own"), "");
        if is_reported {
            peer(&mut b, "a").sequence = 2;
        } else {
            set_reachable(&mut b, "ab");
            b.run(60).await;
        }
        b.publish(&desired(&older)).await;
        assert_eq!(all()[1..4], ["192.0.2.1", "192.0.2.1", ""]);
    }
}

#[tokio::test]
async fn an_older_configuration_replaces_only_records_that_have_changed_here() {
    let (store, [mut a, mut b, mut c]) = linked(["a", "b", "c"]).await;
    let records = |lines: &[&str]| Wishes::of(&apex(), lines).expect("records");
    peer(&mut a, "a").config = (7, 0, 0);
    a.publish(&records(&["edited 60 A 192.0.2.2", "own 60 A 192.0.2.8"])).await;
    let older = records(&["edited 60 A 192.0.2.1", "deleted 60 A 192.0.2.1", "own 60 A 192.0.2.9"]);
    let all = || ["edited", "deleted", "own"].map(|label| published(&store, label));
    for site in [&mut b, &mut c] {
        set_reachable(site, "bc");
        assert!(site.run(100).await);
        site.zone.record_changed([(name("own"), Cause::Event("edited".into()))].into());
        site.publish(&older).await;
        assert_eq!(all(), ["192.0.2.2", "", "192.0.2.9"]);
    }
    peer(&mut c, "a").sequence = 2;
    c.publish(&older).await;
    assert_eq!(all(), ["192.0.2.1", "192.0.2.1", "192.0.2.9"]);
}

#[tokio::test]
async fn entries_copied_from_an_earlier_report_count_as_outdated() {
    let (store, [mut a]) = linked(["a"]).await;
    a.publish(&desired(&["www 60 A 192.0.2.2", "new 60 A 192.0.2.2"])).await;
    let restored = desired(&["www 60 A 192.0.2.1", "other 60 A 192.0.2.9"]);
    let all = || ["www", "new", "other"].map(|label| published(&store, label));
    let own = peer(&mut a, "a");
    (own.sequence, own.repeated) = (9, ["a".into()].into());
    own.skipped.push(1..9);
    a.publish(&restored).await;
    assert_eq!(all(), ["192.0.2.2", "192.0.2.2", "192.0.2.9"]);
    peer(&mut a, "a").repeated.clear();
    a.publish(&restored).await;
    assert_eq!(all(), ["192.0.2.1", "", "192.0.2.9"]);
}

#[tokio::test]
async fn a_change_from_a_report_that_arrives_outdated_is_not_published() {
    let (store, [mut a, mut b]) = linked(["a", "b"]).await;
    let www = |host: u8| Wishes::of(&apex(), &[&format!("www 60 A 192.0.2.{host}")]).expect("records");
    for (site, version) in [(&mut a, 3_u8), (&mut b, 2)] {
        assert!(site.run(40).await);
        let report = peer(site, "a");
        (report.sequence, report.config.0) = (version.into(), version.into());
        site.zone.record_changed([(name("www"), Cause::Event("edited".into()))].into());
        site.publish(&www(version)).await;
        assert_eq!(published(&store, "www"), "192.0.2.3");
    }
}

#[tokio::test]
async fn a_missing_edit_keeps_the_last_addresses_of_each_family_unless_it_was_a_dynamic_update() {
    for (config, expected) in [
        ((7, 0, 0), ["192.0.2.1", "192.0.2.9 2001:db8::1", ""]),
        ((0, 0, 7), ["192.0.2.9", "192.0.2.9 2001:db8::9", "192.0.2.9"]),
    ] {
        let (store, [mut a, mut b]) = linked(["a", "b"]).await;
        peer(&mut a, "a").config = config;
        a.publish(&desired(&["www 60 A 192.0.2.1", "dual 60 A 192.0.2.1 / 192.0.2.9", "dual 60 AAAA 2001:db8::1"]))
            .await;
        b.run(40).await;
        let older = ["www 60 A 192.0.2.9", "dual 60 A 192.0.2.9", "dual 60 AAAA 2001:db8::9", "gone 60 A 192.0.2.9"];
        b.publish(&desired(&older)).await;
        assert_eq!(["www", "dual", "gone"].map(|label| published(&store, label)), expected);
    }
}

#[tokio::test]
async fn a_site_without_a_report_holds_the_lease_only_if_no_other_can() {
    let (store, mut sites) = linked(["a", "b", "c"]).await;
    sites[1].view.lacks_report = true;
    assert_eq!(holders(&store, &mut sites[1..], 100).await, "a c");
    assert_eq!(holders(&store, &mut sites[1..2], 100).await, "c b");
    assert_eq!(holders(&store, &mut sites[1..], 200).await, "b c");
}

#[tokio::test]
async fn an_older_report_is_noticed_among_many_agents() {
    for is_older in [false, true] {
        let (store, mut sites) = linked(["a", "b", "c"]).await;
        for site in &mut sites {
            let agent = |sequence| LinkedSite { epoch: 1, sequence, is_heard: sequence != 5, ..LinkedSite::default() };
            site.view.sites.extend((1..=200).map(|number| (format!("agent-{number}").into(), agent(number))));
        }
        peer(&mut sites[0], "agent-5").sequence += u64::from(is_older);
        sites[0].run(10).await;
        for site in &mut sites[1..] {
            assert!(site.run(45).await && lease(&store).reports.len() < 20);
            assert_eq!(site.lease.status().behind, is_older.then(|| "agent-5".into()).into_iter().collect());
        }
        peer(&mut sites[2], "agent-5").is_heard = true;
        assert!(sites[2].run(1).await && sites[2].lease.status().behind.is_empty());
    }
}

#[tokio::test]
async fn a_site_that_was_restored_to_before_a_link_keeps_its_records_and_yields() {
    for (is_server, has_restarted) in [(true, true), (true, false), (false, true)] {
        let (store, mut sites) = linked(["a", "b"]).await;
        for site in &mut sites {
            site.view.sites.insert("c".into(), LinkedSite { is_server, epoch: 2, ..LinkedSite::default() });
        }
        sites[0].publish(&desired(&["new 60 A 192.0.2.3", "www 60 A 192.0.2.1 / 192.0.2.3"])).await;
        sites[0].view.sites.remove("c");
        if has_restarted {
            sites[0] = site(&store, "a", &["a", "b"]);
        }
        assert_eq!((sites[0].run(38).await, sites[0].run(30).await), (!has_restarted, true));
        let (www, all) = (desired(&["www 60 A 192.0.2.1"]), || ["new", "www"].map(|label| published(&store, label)));
        sites[0].zone.record_changed([(name("new"), Cause::Event("its Site is gone".into()))].into());
        sites[0].publish(&www).await;
        assert_eq!(all(), ["192.0.2.3", "192.0.2.1 192.0.2.3"]);
        assert_eq!((sites[0].lease.status().gap, lease(&store).sites.contains_key("c")), (Some(Gap::Link), is_server));
        assert_eq!(holders(&store, &mut sites, 200).await, "a b");

        sites[0].view.unlinked_epoch = 2;
        sites[0].run(40).await;
        sites[0].publish(&www).await;
        assert_eq!((all().concat().as_str(), lease(&store).sites.len()), ("192.0.2.1", 2));
    }
}

fn spawn(site: TestSite, line: &str) -> ZoneHandle {
    site.lease.set_view(Arc::new(site.view));
    start(site.zone, Arc::new(desired(&[line])), Arc::new(Semaphore::new(1)), Timing::default())
}

async fn until(handle: &ZoneHandle, condition: impl FnMut(&ZoneReport) -> bool) {
    let is_reached = timeout(Duration::from_mins(5), handle.report().wait_for(condition)).await.is_ok();
    assert!(is_reached, "{:?}", *handle.report().borrow());
}

#[tokio::test(start_paused = true)]
async fn only_the_task_of_the_holder_publishes_and_confirms() {
    let store = Store::new([apex()]);
    let a = spawn(site(&store, "a", &["a", "b"]), "old 60 A 192.0.2.9");
    let b = spawn(site(&store, "b", &["a", "b"]), "www 60 A 192.0.2.9");
    a.in_force([name("old")].into()).await;
    assert!(timeout(Duration::from_mins(2), b.in_force([name("www")].into())).await.is_err());
    assert!(a.report().borrow().comparisons <= 6 && !b.report().borrow().leading);
    drop(a);
    until(&b, |report| report.in_sync).await;
    assert_eq!([published(&store, "old"), published(&store, "www")], ["", "192.0.2.9"]);
    store.put(&apex(), lease_name(), to_txt(b"replaced"));
    assert!(timeout(Duration::from_secs(20), b.in_force([name("www")].into())).await.is_err());
    (0..3).for_each(|call| store.fail(call, Fault::unavailable()));
    until(&b, |report| !report.leading && report.last_error_kind == Some("unavailable")).await;
    until(&b, |report| report.in_sync).await;
}

#[tokio::test(start_paused = true)]
async fn an_outage_that_only_the_lease_meets_causes_a_comparison() {
    let store = Store::new([apex()]);
    let a = spawn(site(&store, "a", &["a", "b"]), "www 60 A 192.0.2.9");
    // A new holder compares often. After an hour, the next comparison is at least nine minutes after the last.
    sleep(Duration::from_hours(1)).await;
    let compared = a.report().borrow().comparisons;
    a.report().wait_for(|report| report.comparisons > compared).await.expect("the task runs");
    store.take(&apex(), &name("www"));
    store.fail(0, Fault::unavailable());
    until(&a, |report| report.changes == 2).await;
    assert_eq!(published(&store, "www"), "192.0.2.9");
}

#[tokio::test(start_paused = true)]
async fn a_deletion_before_the_takeover_is_published_despite_an_older_report() {
    let (store, [mut a, _]) = linked(["a", "b"]).await;
    peer(&mut a, "a").sequence = 2;
    a.publish(&desired(&["own 60 A 192.0.2.9", "new 60 A 192.0.2.1"])).await;
    let b = site(&store, "b", &["a", "b"]);
    let (lease, b) = (b.lease.clone(), spawn(b, "www 60 A 192.0.2.9"));
    sleep(Duration::from_secs(10)).await;
    b.changed(&ChangedNames { whole_zone: false, names: [(name("own"), "deleted".into())].into() });
    until(&b, |report| report.changes > 0).await;
    assert_eq!([published(&store, "own"), published(&store, "new")], ["", "192.0.2.1"]);
    a.view.name = "b".into();
    peer(&mut a, "a").sequence = 3;
    lease.set_view(Arc::new(a.view));
    until(&b, |report| report.in_sync).await;
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_renews_but_cannot_publish_is_replaced() {
    let store = Store::new([apex()]);
    let mut a = site(&store, "a", &["a", "b"]);
    a.zone = site(&Store::new([]), "a", &[]).zone.leased(a.lease.clone());
    let (a, b) = (spawn(a, "www 60 A 192.0.2.9"), spawn(site(&store, "b", &["a", "b"]), "www 60 A 192.0.2.9"));
    until(&a, |report| report.leading && report.last_error.is_some()).await;
    until(&b, |report| report.in_sync).await;
    sleep(Duration::from_mins(20)).await;
    assert_eq!(&*lease(&store).holder, "b");
}

#[tokio::test(start_paused = true)]
async fn a_new_holder_soon_undoes_a_delayed_unconditional_write() {
    for delay in [1, 25, 100] {
        let store = Store::new([apex()]);
        let holder = spawn(site(&store, "a", &["a", "b"]), "www 60 A 192.0.2.9");
        until(&holder, |report| report.in_sync).await;
        sleep(Duration::from_secs(delay)).await;
        let (memory, leads) =
            (Arc::new(Memory::new("memory", manager(), store.clone())), Arc::new(watch::channel(true).1));
        let mut late =
            PublishedZone::new(memory, manager(), apex(), PlanOptions::default(), GuardOptions::default(), leads);
        assert_eq!(late.converge(&desired(&["www 60 A 192.0.2.1"]), Scope::Zone, Timestamp(0)).await.done, 1);
        sleep(Duration::from_secs(delay + 11)).await;
        assert_eq!(published(&store, "www"), "192.0.2.9");
    }
}
