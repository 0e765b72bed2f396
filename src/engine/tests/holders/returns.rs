//! A name comes back to its holder within an hour, and stays with it while its object has an error.

use std::sync::Arc;

use builders::{dns_endpoint, domain, domain_for};
use mcdns_dns::OwnerName;
use mcdns_engine::{HolderRole, PeerInputs, Remote, RemoteChanges, Staged};
use mcdns_model::{Object, Observation, Resource, Timestamp, view::parse_annotation};
use rstest::rstest;

use super::{
    Kind::{self, Alias, Record, Route, Service},
    WWW, claim, owner, stored, unstarted, with_base, withdraw,
};
use crate::{federation::Federation, generators};

const START: Timestamp = Timestamp(1_800_000_000_000);

fn started(views: &[&str], objects: Vec<Observation>) -> Federation {
    let mut server = Federation { now: Some(START), ..unstarted(views) };
    server.load(with_base(objects));
    server.engine.stage(Staged::HolderRole(HolderRole::Leader));
    server
}

/// Team 1 has the name, and an older object of team 2 waits.
fn contested(holder: Kind, rival: Kind) -> Federation {
    let mut server = started(&[], claim(holder, 1, 20));
    server.load(claim(rival, 2, 10));
    server
}

/// Team 1 has just left the name to team 2.
fn pruned() -> Federation {
    let mut server = contested(Service, Service);
    server.load(withdraw(Service, 1));
    server
}

fn wait(server: &mut Federation, seconds: i64) {
    server.now = server.now.map(|now| now.plus_seconds(seconds));
    server.load(Vec::new());
}

fn ttl(server: &Federation) -> u32 {
    let line = server.served().into_iter().find(|line| line.starts_with(WWW)).expect("an answer");
    line.split(' ').nth(1).and_then(|ttl| ttl.parse().ok()).expect("a TTL")
}

fn hints(server: &Federation) -> String {
    server
        .engine
        .inspect()
        .explain(&OwnerName::parse(WWW).expect("a name"))
        .hints
        .iter()
        .map(|hint| &**hint)
        .collect::<Vec<_>>()
        .join("\n")
}

fn receive_report(server: &mut Federation, other: &Federation) {
    server.engine.stage(Staged::Peers(PeerInputs {
        remote: Some(RemoteChanges {
            state: Remote { names: vec![other.engine.name_memory().clone()], ..Remote::default() },
            entries: Vec::new(),
        }),
        ..PeerInputs::default()
    }));
    server.load(Vec::new());
}

#[rstest]
fn a_name_comes_back_within_the_hour(
    #[values(Record, Service, Route, Alias)] holder: Kind,
    #[values(Record, Service, Route, Alias)] rival: Kind,
) {
    let mut server = contested(holder, rival);
    let usual_ttl = ttl(&server);
    server.load(withdraw(holder, 1));
    assert_eq!((owner(&server), ttl(&server)), (Some(2), 30));
    assert!(hints(&server).contains("namespace team1 gets www.example.com back"), "{}", hints(&server));
    wait(&mut server, 3599);
    server.load(claim(holder, 1, 30));
    assert_eq!((owner(&server), ttl(&server)), (Some(1), usual_ttl));
    wait(&mut server, 7200);
    assert_eq!((owner(&server), server.engine.name_memory().former_holders.is_empty()), (Some(1), true));
}

#[test]
fn a_handover_is_final_after_the_hour() {
    let mut server = pruned();
    assert_eq!(server.engine.next_deadline(), Some(START.plus_seconds(3600)));
    wait(&mut server, 3600);
    assert_eq!((ttl(&server), server.engine.next_deadline()), (60, None));
    server.load(claim(Service, 1, 0));
    assert_eq!(owner(&server), Some(2));
}

#[test]
fn a_name_that_nobody_waited_for_does_not_come_back() {
    let mut server = started(&[], claim(Service, 1, 20));
    server.load([withdraw(Service, 1), claim(Service, 2, 30)].concat());
    assert_eq!(ttl(&server), 60);
    server.load(claim(Service, 1, 10));
    assert_eq!(owner(&server), Some(2));
}

#[test]
fn the_interim_namespace_earns_no_right() {
    let mut server = pruned();
    server.load(claim(Service, 3, 40));
    server.load(withdraw(Service, 2));
    server.load(claim(Service, 2, 10));
    assert_eq!(owner(&server), Some(3));
    server.load(claim(Service, 1, 50));
    assert_eq!(owner(&server), Some(1));
}

#[test]
fn a_namespace_that_is_not_admitted_gets_nothing_back() {
    let mut server = pruned();
    server.engine.stage(Staged::DeletionGuard(generators::no_guard()));
    server.load(vec![domain_for("team2")]);
    assert_eq!(ttl(&server), 60);
    server.load([vec![domain("galactic", "example.com")], claim(Service, 1, 0)].concat());
    assert_eq!(owner(&server), Some(2));
}

#[rstest]
fn the_right_reaches_a_server_that_missed_the_prune(#[values("memory", "leader", "site")] source: &str) {
    let (first, mut server) = (pruned(), Federation { now: Some(START), ..unstarted(&[]) });
    match source {
        "memory" => {
            server.engine.remember(serde_json::from_value(serde_json::json!(first.engine.memory())).expect("JSON"));
        }
        "leader" => {
            server.engine.stage(Staged::Holds(stored(&first)));
        }
        _ => receive_report(&mut server, &first),
    }
    server.load(with_base(claim(Service, 2, 10)));
    server.engine.stage(Staged::HolderRole(HolderRole::Follower));
    assert_eq!(ttl(&server), 30);
    server.load(claim(Service, 1, 30));
    assert_eq!(owner(&server), Some(1));
}

#[test]
fn a_server_that_was_down_during_the_prune_starts_the_hour_itself() {
    let mut server = Federation { now: Some(START), ..unstarted(&[]) };
    server.engine.stage(Staged::Holds(stored(&contested(Service, Service))));
    server.load(with_base(claim(Service, 2, 10)));
    server.engine.stage(Staged::HolderRole(HolderRole::Leader));
    wait(&mut server, 1);
    server.load(claim(Service, 1, 30));
    assert_eq!(owner(&server), Some(1));
}

#[test]
fn a_late_report_does_not_undo_a_return_at_the_last_moment() {
    let mut sites = [pruned(), pruned()];
    for site in &mut sites {
        site.load(claim(Service, 3, 5));
        wait(site, 3599);
    }
    let [fast, slow] = &mut sites;
    fast.load(claim(Service, 1, 30));
    wait(fast, 10);
    receive_report(fast, slow);
    assert_eq!(owner(fast), Some(1));
    wait(slow, 10);
    receive_report(slow, fast);
    slow.load(claim(Service, 1, 30));
    assert_eq!(owner(slow), Some(1));
}

fn edited(mut objects: Vec<Observation>, edit: impl FnOnce(&mut Object)) -> Vec<Observation> {
    edit(Arc::make_mut(objects[0].object.as_mut().expect("an object")));
    objects
}

fn in_view(view: &str, objects: Vec<Observation>) -> Vec<Observation> {
    edited(objects, |object| object.views = Some(parse_annotation(view)))
}

fn has_answer(server: &Federation, view: &str) -> bool {
    let snapshot = server.engine.in_view(Some(view)).expect("a view").snapshot();
    snapshot.zones().any(|zone| zone.entry(&OwnerName::parse(WWW).expect("a name")).is_some())
}

#[rstest]
fn a_misspelt_view_gives_no_name_away(
    #[values(Record, Service, Route, Alias)] holder: Kind,
    #[values(Service, Alias)] rival: Kind,
    #[values(true, false)] rival_comes_first: bool,
) {
    let mut server = started(&["inside", "outside"], in_view("outside", claim(holder, 1, 20)));
    let mut changes = [claim(rival, 2, 10), in_view("outsied", claim(holder, 1, 20))];
    if !rival_comes_first {
        changes.reverse();
    }
    for change in changes {
        server.load(change);
    }
    wait(&mut server, 7200);
    assert_eq!([has_answer(&server, "inside"), has_answer(&server, "outside")], [true, false]);
    assert!(server.report().contains("namespace team1, whose object for it has an error"), "{}", server.report());

    server.load(in_view("outside", claim(holder, 1, 20)));
    let holder_outside =
        |server: &Federation| server.engine.name_memory().holders.in_view("outside").into_values().next();
    assert_eq!((has_answer(&server, "outside"), holder_outside(&server)), (true, Some("team1".into())));
    server.load(in_view("outsied", claim(holder, 1, 20)));
    server.load(withdraw(holder, 1));
    assert_eq!((has_answer(&server, "outside"), holder_outside(&server)), (true, None));
}

#[rstest]
#[case::ttl(Record, edited(claim(Record, 1, 20), |object| {
    let Resource::IngressRecord(record) = &mut object.resource else { panic!("a record") };
    record.ttl = -1;
}))]
#[case::entry(Alias, vec![dns_endpoint("team1", "alias", &[format!("{WWW} CNAME 4000000000 lb.team1")])])]
fn an_invalid_object_keeps_its_name(#[case] kind: Kind, #[case] invalid: Vec<Observation>) {
    let mut server = contested(kind, Service);
    server.load(invalid.clone());
    assert_eq!(owner(&server), None);
    assert!(hints(&server).contains("keeps www.example.com for its namespace, but has an error"), "{}", hints(&server));

    let mut restarted = Federation { now: Some(START), ..unstarted(&[]) };
    restarted.engine.stage(Staged::Holds(stored(&server)));
    restarted.load(with_base([invalid.clone(), claim(Service, 2, 10)].concat()));
    assert_eq!(owner(&restarted), None);

    let mut never_held = started(&[], claim(Service, 2, 30));
    never_held.load(invalid);
    assert_eq!(owner(&never_held), Some(2));
}
