use builders::{domain, gone};
use mcdns_dns::Serial;
use mcdns_engine::{Input, Options, Setup, StaticZone, ZoneOptions};
use mcdns_model::{Observation, zone_serial::PublishedSerial};
use mcdns_state::HistoryLimits;
use mcdns_zone::{assembly, master};

use super::*;

/// Options with one static zone: the SOA with this serial, and these records.
fn options(serial: u32, records: &[&str]) -> Options {
    let apex: OwnerName = "example.com".parse().expect("a name");
    let text = format!(
        "@ 3600 IN SOA ns1 hostmaster {serial} 3600 600 604800 30\n@ 3600 IN NS ns1\nns1 3600 IN A 192.0.2.1\n{}\n",
        records.join("\n")
    );
    let (records, _) = master::read(&text, &"zone".into(), &apex, &mut |_, _| Err(String::new()));
    let contents = assembly::assemble(&apex, records).0.expect("a zone");
    let names = contents.names().map(|(owner, entry)| (owner, entry.rrsets)).collect();
    let static_zone = Some(Arc::new(StaticZone { names, soa: contents.soa }));
    Options { zones: vec![ZoneOptions { static_zone, ..ZoneOptions::new(apex) }], ..Options::default() }
}

const NOW: Timestamp = Timestamp(1_800_000_000_000);

struct Server {
    engine: Engine,
    catalog: Catalog,
}

impl Server {
    fn new(options: Options) -> Self {
        Self {
            engine: Engine::new(Setup { options, ..Setup::default() }),
            catalog: Catalog::new(Arc::default(), false),
        }
    }

    fn open(state: &std::path::Path) -> Self {
        let (state, mut recovered, _) = StateDirectory::recover(state, HistoryLimits::default()).unwrap();
        let mut server = Self::new(options(1, &["a 60 IN A 192.0.2.10"]));
        server.catalog.recover_from(Arc::new(state), &mut recovered);
        server
    }

    fn observe(&mut self, observations: &[Observation]) {
        self.commit(|engine| engine.step(observations, Some(NOW)));
    }

    fn replace_options(&mut self, options: Options) {
        self.commit(|engine| engine.step(Input::Options(options), Some(NOW)));
    }

    fn commit(&mut self, change: impl FnOnce(&mut Engine) -> Update) {
        let lag = self.catalog.lags(&self.engine);
        let mut update = change(&mut self.engine);
        self.catalog.commit_update(&mut self.engine, &mut update, lag, NOW).unwrap();
    }
}

/// As much as is done of a change when an error ends it before it is served.
fn fail_with(server: &mut Server, options: Options) {
    let update = server.engine.step(Input::Options(options), Some(NOW));
    server.catalog.digests.record(&update);
}

/// Owner names and types that go and come from one serial to another, by difference.
fn differences(server: &Server, from: u32, to: u32) -> Vec<[Vec<String>; 2]> {
    let apex = "example.com".parse().expect("a name");
    let chain = server.catalog.store.transfers().between(&apex, Serial(from), Serial(to)).unwrap_or_default();
    let told = |list: &[(OwnerName, mcdns_dns::Rrset)]| {
        list.iter().map(|(owner, rrset)| format!("{owner} {}", rrset.record_type)).collect()
    };
    chain.iter().map(|difference| [told(&difference.removed), told(&difference.added)]).collect()
}

#[test]
fn after_a_change_that_failed_the_next_difference_has_both() {
    let folder = tempfile::tempdir().expect("a folder");
    let state = folder.path().join("state");
    let mut server = Server::open(&state);
    server.observe(&[]);
    fail_with(&mut server, options(2, &["b 60 IN A 192.0.2.11"]));
    let both = options(3, &["b 60 IN A 192.0.2.11", "c 60 IN A 192.0.2.12"]);
    server.replace_options(both.clone());
    let told = [vec!["a.example.com A".to_owned()], vec!["b.example.com A".to_owned(), "c.example.com A".to_owned()]];
    assert_eq!(differences(&server, 1, 3), std::slice::from_ref(&told));

    // The one after that is as small as its change.
    let mut more = vec!["b 60 IN A 192.0.2.11", "c 60 IN A 192.0.2.12"];
    more.push("d 60 IN A 192.0.2.13");
    server.replace_options(options(4, &more));
    let last = [Vec::new(), vec!["d.example.com A".to_owned()]];
    assert_eq!(differences(&server, 1, 4), [told.clone(), last.clone()]);

    // So it stands in the state directory.
    server.catalog.state.take().unwrap().shutdown().expect("written");
    let mut again = Server::open(&state);
    again.engine = Engine::new(Setup { options: options(4, &more), ..Setup::default() });
    again.observe(&[]);
    assert_eq!(differences(&again, 1, 4), [told, last]);
}

#[test]
fn a_change_that_failed_counts_with_the_next_observation_even_if_that_brings_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut server = Server::open(&folder.path().join("state"));
    server.observe(&[]);
    fail_with(&mut server, options(2, &[]));
    server.observe(&[]);
    assert_eq!(differences(&server, 1, 2), [[vec!["a.example.com A".to_owned()], Vec::new()]]);
    let gone = Options { zones: Vec::new(), ..Options::default() };
    fail_with(&mut server, gone);
    server.observe(&[]);
    assert_eq!(server.catalog.store.load().zones().len(), 0);
    assert!(differences(&server, 1, 2).is_empty(), "of a zone that is gone");
}

#[test]
fn a_zone_of_a_master_file_that_gets_a_domain_counts_on_from_its_serial() {
    let mut server = Server::new(options(2_100_000_000, &[]));
    server.observe(&[]);
    let apex: OwnerName = "example.com".parse().expect("a name");
    let serial = |server: &Server| server.engine.default_view().snapshot().zone(&apex).expect("a zone").soa().serial;
    assert_eq!(serial(&server), Serial(2_100_000_000));
    server.add_domain();
    for record in ["a 60 IN A 192.0.2.10", "b 60 IN A 192.0.2.11"] {
        let before = serial(&server);
        server.replace_options(options(2_100_000_000, &[record]));
        assert!(serial(&server) > before, "{record}");
    }
}

#[test]
fn a_serial_never_falls_when_updates_are_turned_on_and_off() {
    const DATE: u32 = 2_027_010_100;
    let (folder, apex) = (tempfile::tempdir().expect("a folder"), OwnerName::parse("example.com").expect("a name"));
    let unix = unix_seconds(NOW);
    // The file's serial and records, whether updates are on, the served serial, and the number of findings.
    for (file, record, has_updates, expected, findings) in [
        (1, "", false, 1, 0),
        (1, "", true, unix, 0),
        (1, "", false, unix, 1),
        (2, "a 60 TXT x", false, unix + 1, 1),
        (DATE, "", false, DATE, 0),
        (DATE, "", true, DATE + 1, 0),
        (DATE + 1, "b 60 TXT x", false, DATE + 2, 1),
        (DATE + 3, "", false, DATE + 3, 0),
    ] {
        let mut server = Server::open(&folder.path().join("state"));
        let dynamic = has_updates.then(|| (apex.clone(), Arc::default()));
        server.engine = Engine::new(Setup {
            options: options(file, &[record]),
            dynamic_records: dynamic.into_iter().collect(),
            ..Setup::default()
        });
        server.observe(&[]);
        let serial = server.engine.default_view().snapshot().zone(&apex).expect("a zone").soa().serial.0;
        assert_eq!((serial, server.catalog.serial_findings(&server.engine).len()), (expected, findings), "{file}");
        server.catalog.state.take().unwrap().shutdown().expect("written");
    }
}

#[test]
fn a_serial_never_falls_when_a_master_file_loses_its_domain() {
    let apex = OwnerName::parse("example.com").expect("a name");
    let serial = |server: &Server| server.engine.default_view().snapshot().zone(&apex).expect("a zone").soa().serial;
    for replicated in [false, true] {
        let mut server = Server { catalog: Catalog::new(Arc::default(), replicated), ..Server::new(options(1, &[])) };
        server.add_domain();
        let before = serial(&server);
        server.observe(&[gone(domain("d", "example.com").key)]);
        assert!(serial(&server) >= before);
        assert_eq!(server.catalog.serial_findings(&server.engine).len(), 1);
        server.replace_options(options(2, &["a 60 TXT x"]));
        assert!(serial(&server) > before);
    }
}

/// The zone before and after the same change at two names, chosen so that its weak digest stays the same.
fn colliding_versions() -> [Options; 2] {
    let apex = OwnerName::parse("example.com").expect("a name");
    let weak_digest = |options: &Options| {
        let mut server = Server::new(options.clone());
        server.observe(&[]);
        server.catalog.digest(&server.engine, &apex).expect("a zone").weak
    };
    let versions = |index| {
        [10, 11].map(|last| options(1, &[&format!("a 60 A 192.0.2.{last}"), &format!("n{index} 60 A 192.0.2.{last}")]))
    };
    (0..200).map(versions).find(|[old, new]| weak_digest(old) == weak_digest(new)).expect("a collision")
}

impl Server {
    fn add_domain(&mut self) {
        self.observe(&[domain("d", "example.com")]);
    }

    fn serial(&self) -> u32 {
        let apex = OwnerName::parse("example.com").expect("a name");
        self.engine.default_view().snapshot().zone(&apex).expect("a zone").soa().serial.0
    }

    fn see(&mut self, annotations: &[(String, PublishedSerial)]) {
        let seen = annotations.iter().map(|(domain, published)| (domain.clone(), Some(*published)));
        self.catalog.see_annotations(&mut self.engine, seen.collect(), NOW).unwrap();
    }
}

#[test]
fn a_lagging_replica_takes_a_new_serial_only_with_the_new_records() {
    let [old, new] = colliding_versions();
    let [mut leader, mut follower] = [(); 2].map(|()| {
        let mut server = Server { catalog: Catalog::new(Arc::default(), true), ..Server::new(old.clone()) };
        server.add_domain();
        server
    });
    let annotations = leader.catalog.take_due_annotations(&leader.engine, NOW);
    leader.see(&annotations);
    follower.see(&annotations);
    let first = leader.serial();

    leader.replace_options(new.clone());
    let annotations = leader.catalog.take_due_annotations(&leader.engine, NOW.plus_seconds(1));
    leader.see(&annotations);
    follower.see(&annotations);
    assert_eq!((leader.serial(), follower.serial()), (first + 1, first));

    follower.replace_options(new);
    assert_eq!(follower.serial(), first + 1);
    assert_eq!(differences(&follower, first, first + 1)[0][1].len(), 2, "both names have a new address");
}

#[test]
fn the_same_change_at_two_names_during_a_restart_raises_the_serial_and_ends_the_history() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = |options: &Options| {
        let mut server = Server {
            engine: Engine::new(Setup { options: options.clone(), ..Setup::default() }),
            ..Server::open(&folder.path().join("state"))
        };
        server.add_domain();
        server
    };
    let stop = |mut server: Server| server.catalog.state.take().unwrap().shutdown().expect("written");
    let [old, new] = colliding_versions();
    let mut server = start(&options(1, &[]));
    let first = server.serial();
    server.replace_options(old.clone());
    stop(server);

    let server = start(&old);
    assert_eq!((server.serial(), differences(&server, first, first + 1).len()), (first + 1, 1));
    stop(server);

    let server = start(&new);
    assert_eq!(server.serial(), first + 2);
    assert!(differences(&server, first + 1, first + 2).is_empty(), "secondaries need the whole zone");
}

#[test]
fn a_released_update_is_committed() {
    let Server { mut engine, mut catalog } = Server::new(options(1, &["a 60 IN A 192.0.2.10"]));
    let mut update = engine.step(Input::Tick, Some(NOW));
    catalog.commit_update(&mut engine, &mut update, false, NOW).unwrap();
    let snapshot = catalog.store().load();
    let zone = snapshot.zone(&"example.com".parse().unwrap()).expect("the zone is served");
    assert!(zone.entry(&"a.example.com".parse().unwrap()).is_some());
    assert!(!update.patch.is_empty(), "the caller gets the update back");
}
