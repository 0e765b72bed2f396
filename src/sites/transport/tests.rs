use std::sync::Arc;

use mcdns_model::{
    ClusterFact, Object, ObjectKey, Resource, ResourceKind,
    report::Entry,
    site::{Contact, Link, SiteHeader, SiteRole},
};

use super::*;
use crate::report::{COPY_NAME, Encoded, Planner, Reader};

/// A replica of `ohio`, which is linked with the server `tokyo` and the agent `factory`.
struct Replica {
    collector: Collector,
    /// The state directory.
    saved: Objects,
    /// Seconds since its start, which was at 1000 on the wall clock.
    second: u32,
}

fn links(epoch: u64, clusters: &[&str]) -> Links {
    let server = Link { role: SiteRole::Server, epoch: 1, ..Link::default() };
    let clusters = clusters.iter().map(|name| (*name).into()).collect();
    let agent = Link { role: SiteRole::Agent, epoch, clusters, ..Link::default() };
    [("ohio".into(), server.clone()), ("tokyo".into(), server), ("factory".into(), agent)].into()
}

fn planner(site: &str, epoch: u64) -> Planner {
    let mut planner = Planner::resume(COPY_NAME, &Objects::new(), 0);
    planner.set_header(Some(SiteHeader { name: site.into(), epoch, ..SiteHeader::default() }));
    planner
}

fn set_cluster(planner: &mut Planner, name: &str, region: &str) {
    let fact = ClusterFact { region: Some(region.into()), ..ClusterFact::default() };
    let entry = Entry::Cluster(Arc::new(Object::new(Resource::Cluster(fact.into()))));
    planner.set(ObjectKey::host(ResourceKind::Cluster, "system", name), Some(Arc::new(entry)));
}

fn written(planner: &mut Planner, sequence: i64) -> Objects {
    planner.plan(Timestamp(sequence), Duration::ZERO).unwrap().into_iter().collect()
}

fn report(epoch: u64, sequence: i64, cluster: &str) -> Objects {
    let mut planner = planner("factory", epoch);
    set_cluster(&mut planner, cluster, "eu");
    written(&mut planner, sequence)
}

fn at(second: i64) -> Timestamp {
    Timestamp(second * 1000)
}

/// A renewal by the leader, who confirms version 5.
fn heartbeat(time: Timestamp) -> Heartbeat {
    Heartbeat { epoch: 1, renewed: time, reported: Some((5, time)), stored: None, seen: None }
}

impl Replica {
    fn start(saved: Objects) -> Self {
        let mut collector = Collector::new([("factory".into(), saved.clone())].into());
        collector.set_links("ohio", &links(1, &["c1"]));
        let mut replica = Self { collector, saved, second: 0 };
        replica.poll();
        replica
    }

    fn clocks(&self) -> (Timestamp, Duration) {
        (at(1000 + i64::from(self.second)), Duration::from_secs(self.second.into()))
    }

    /// Polls, and returns the events about `factory` as text.
    fn poll(&mut self) -> Vec<String> {
        let (now, elapsed) = self.clocks();
        let describe = |event| match event {
            SiteEvent::Report(_, version) => {
                self.saved.extend(version.objects);
                Some(format!("report {}", version.report.sequence))
            }
            SiteEvent::Refused(_, reason) => Some(format!("refused: {reason}")),
            SiteEvent::Contact(site, contact) if &*site == "factory" => Some(match contact {
                Contact::Heard => "heard".to_owned(),
                Contact::Leaderless(since) => format!("leaderless {}", since.0 / 1000),
                Contact::Silent(since) => format!("silent {}", since.0 / 1000),
            }),
            _ => None,
        };
        self.collector.poll(now, elapsed).into_iter().filter_map(describe).collect()
    }

    fn read(&mut self, server: &str, objects: &Objects) -> Vec<String> {
        self.collector.set_copy(&server.into(), &"factory".into(), objects, COPY_NAME);
        self.poll()
    }

    fn receive_heartbeat(&mut self, author: &str, heartbeat: Heartbeat) {
        let (now, elapsed) = self.clocks();
        self.collector.set_heartbeat(&"ohio".into(), &author.into(), heartbeat, now, elapsed);
    }

    /// Advances time while `ohio` renews its Lease. `lease` returns the Lease of `factory` at a given time.
    fn run(&mut self, seconds: u32, lease: impl Fn(Timestamp) -> Heartbeat) -> Vec<String> {
        let mut events = Vec::new();
        for _ in 0..seconds {
            if self.second.is_multiple_of(10) {
                let (now, _) = self.clocks();
                self.receive_heartbeat("ohio", heartbeat(now));
                self.receive_heartbeat("factory", lease(now));
            }
            events.extend(self.poll());
            self.second += 1;
        }
        events
    }
}

#[test]
fn the_newest_copy_is_used_even_after_a_restart() {
    let mut replica = Replica::start(Objects::new());
    assert_eq!(replica.read("ohio", &report(1, 5, "c1")), ["report 5"]);
    assert_eq!(replica.read("tokyo", &report(1, 7, "c1")), ["report 7"]);
    assert!(replica.read("ohio", &report(1, 7, "c1")).is_empty());
    assert!(replica.read("tokyo", &Objects::new()).is_empty());
    assert!(Replica::start(replica.saved).read("ohio", &report(1, 6, "c1")).is_empty());
}

#[test]
fn only_a_new_epoch_resets_the_sequence() {
    let mut replica = Replica::start(report(1, 5, "c1"));
    assert!(replica.read("ohio", &report(2, 9, "c1")).is_empty());
    replica.collector.set_links("ohio", &links(2, &["c1"]));
    assert_eq!(replica.read("ohio", &report(2, 3, "c1")), ["report 3"]);

    let copy = |epoch, target| Encoded::read(&report(epoch, 3, "c1"), COPY_NAME).unwrap().plan_copy(&target);
    assert_eq!(copy(1, report(1, 5, "c1")), Err(5));
    assert_eq!(copy(1, report(1, 3, "c2")), Err(3));
    assert!(copy(2, report(1, 5, "c1")).is_ok() && copy(1, report(1, i64::MAX, "c1")).is_ok());
}

#[test]
fn a_refused_copy_changes_nothing_and_a_good_one_ends_the_refusal() {
    let with_shard = |data: String| {
        let mut objects = report(1, 9, "c1");
        objects.get_mut("report.0a").unwrap().data = data;
        objects
    };
    let mut large = planner("factory", 1);
    (0..16_001).for_each(|number| set_cluster(&mut large, &format!("c{number}"), "eu"));
    for (objects, reason) in [
        (with_shard("%".to_owned()), "damaged"),
        (with_shard("A".repeat(1 << 20)), "larger than 768 KiB"),
        (written(&mut large, 9), "more than 16 shards"),
        (written(&mut planner("tokyo", 1), 9), "another site"),
        (report(1, i64::MAX, "c1"), "too high"),
        (report(1, 9, "c2"), "c2"),
    ] {
        let mut replica = Replica::start(report(1, 5, "c1"));
        let events = replica.read("ohio", &objects);
        assert!(
            matches!(&events[..], [event] if event.starts_with("refused") && event.contains(reason)),
            "{reason}: {events:?}"
        );
        assert!(replica.read("ohio", &objects).is_empty());
        assert_eq!(replica.read("ohio", &report(1, 5, "c1")), ["report 5"]);
        assert_eq!(replica.read("ohio", &report(1, 6, "c1")), ["report 6"]);
    }
    let mut replica = Replica::start(Objects::new());
    replica.read("ohio", &with_shard("%".to_owned()));
    assert_eq!(replica.read("tokyo", &report(1, 9, "c1")), ["report 9"]);
}

#[test]
fn a_refused_report_is_accepted_once_its_site_permits_it() {
    let mut replica = Replica::start(Objects::new());
    replica.read("ohio", &report(1, 9, "c2"));
    replica.collector.set_links("ohio", &links(1, &["c2"]));
    assert_eq!(replica.poll(), ["report 9"]);
}

#[test]
fn a_copy_stays_readable_after_interrupted_writes_and_skipped_versions() {
    let (mut planner, mut original) = (planner("factory", 1), Objects::new());
    let mut versions = Vec::new();
    for sequence in 1..=5 {
        set_cluster(&mut planner, "c1", &format!("r{sequence}"));
        original.extend(written(&mut planner, sequence));
        versions.push(Encoded::read(&original, COPY_NAME).unwrap());
    }
    // Each digit in base 3 is the number of writes that one version gets.
    for case in 0..81_usize {
        let mut copy = Objects::from_iter(versions[0].plan_copy(&Objects::new()).unwrap());
        for (version, digit) in versions[1..].iter().zip([1, 3, 9, 27]) {
            let count = case / digit % 3;
            copy.extend(version.plan_copy(&copy).unwrap().into_iter().take(count));
            let read = Reader::new(COPY_NAME).read(&copy).unwrap().unwrap();
            assert_eq!(read.report.sequence == version.sequence(), count == 2);
            assert_eq!(version.plan_copy(&copy).unwrap().len(), 2 - count);
        }
    }
}

#[test]
fn a_site_is_silent_since_the_same_time_for_an_old_replica_and_a_new_one() {
    let mut replica = Replica::start(report(1, 5, "c1"));
    assert_eq!(replica.run(30, |_| heartbeat(at(1000))), ["heard"]);
    assert_eq!(replica.run(60, |_| heartbeat(at(1000))), ["silent 1030"]);
    assert_eq!(replica.run(60, heartbeat), ["heard"]);
    assert_eq!(Replica::start(report(1, 5, "c1")).run(1, |_| heartbeat(at(400))), ["silent 430"]);
}

#[test]
fn clock_skew_does_not_affect_liveness() {
    for skew in [-3_600_000, 3_600_000] {
        let skewed = |now: Timestamp| heartbeat(Timestamp(now.0 + skew));
        let mut replica = Replica::start(report(1, 5, "c1"));
        assert_eq!(replica.run(50, |now| Heartbeat { stored: Some(now), ..skewed(now) }), ["heard"]);
        assert!(replica.run(50, skewed).is_empty());
        assert!(replica.run(30, |_| skewed(at(1090)))[0].starts_with("silent"));
    }
}

#[test]
fn the_backlog_of_a_watch_does_not_revive_a_site() {
    let mut replica = Replica::start(report(1, 5, "c1"));
    assert_eq!(replica.run(200, |_| heartbeat(at(1000))), ["heard", "silent 1030"]);
    for second in [1010, 1020, 1030] {
        replica.receive_heartbeat("factory", heartbeat(at(second)));
        assert!(replica.poll().is_empty());
    }
}

#[test]
fn a_site_is_leaderless_until_its_current_report_is_accepted() {
    let mut replica = Replica::start(report(1, 5, "c1"));
    assert_eq!(replica.run(50, |renewed| Heartbeat { renewed, ..heartbeat(at(1000)) }), ["heard", "leaderless 1030"]);
    assert!(replica.run(50, |now| Heartbeat { reported: Some((6, now)), ..heartbeat(now) }).is_empty());
    assert_eq!(replica.read("ohio", &report(1, 6, "c1")), ["report 6", "heard"]);
    assert_eq!(replica.run(50, |now| Heartbeat { epoch: 2, ..heartbeat(now) }), ["silent 1120"]);
}

#[test]
fn an_isolated_replica_declares_no_site_silent() {
    let mut replica = Replica::start(report(1, 5, "c1"));
    assert_eq!(replica.run(1, heartbeat), ["heard"]);
    replica.second = 500;
    assert!(replica.poll().is_empty());
    assert_eq!(replica.run(40, |_| heartbeat(at(1000))), ["silent 1530"]);
}

#[test]
fn a_new_replica_waits_for_one_renewal_before_it_contradicts_the_status() {
    let start = || {
        let mut replica = Replica::start(report(1, 5, "c1"));
        replica.collector.note_ready_status("factory");
        replica
    };
    for skew in [0, 25_000, 3_600_000] {
        assert_eq!(start().run(60, |now| heartbeat(Timestamp(now.0 - skew))), ["heard"]);
    }
    for (last, contact) in [(1010, "heard"), (400, "silent 430")] {
        let mut replica = start();
        assert!(replica.run(10, |_| heartbeat(at(400))).is_empty());
        assert!(replica.collector.awaits_renewal(replica.clocks().1));
        assert_eq!(replica.run(3, |_| heartbeat(at(last))), [contact]);
        assert!(!replica.collector.awaits_renewal(replica.clocks().1));
    }
}

#[test]
fn a_site_whose_reports_are_refused_is_leaderless() {
    let mut replica = Replica::start(report(1, 5, "c1"));
    assert_eq!(replica.run(10, heartbeat), ["heard"]);
    assert!(replica.read("ohio", &report(1, 9, "c2"))[0].starts_with("refused"));
    assert_eq!(replica.run(50, |now| Heartbeat { reported: Some((9, now)), ..heartbeat(now) }), ["leaderless 1030"]);
}

#[test]
fn a_heartbeat_is_overdue_15_seconds_after_the_last_one_arrived_whatever_its_timestamp() {
    for skew in [0, -3600, 3600] {
        let mut replica = Replica::start(report(1, 5, "c1"));
        let mut changes = Vec::new();
        for second in 0..70 {
            replica.second = second;
            let (now, elapsed) = replica.clocks();
            if [0, 10, 20, 60].contains(&second) {
                replica.receive_heartbeat("factory", heartbeat(now.plus_seconds(skew)));
            }
            for event in replica.collector.poll(now, elapsed) {
                if let SiteEvent::Overdue(_, since) = event {
                    changes.push((second, since));
                }
            }
        }
        assert_eq!(changes, [(35, Some(at(1035))), (60, None)]);
    }
}
