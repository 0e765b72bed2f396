//! Tests that answering and counting a UDP query allocates no memory.
//!
//! In the test zones, `NAME climb` makes each region or availability zone name of `NAME` that has no records a CNAME to
//! the next wider name.

use mcdns_model::traffic::Selection;
use mcdns_serve::{Answer, CookieSecrets, Counters, Policy, Responder, SnapshotStore, Transport};

use crate::{
    steering::{NEAREST, STICKY, WEIGHTED, clients, steer, steer_by_cluster, steer_by_rule},
    support::{client, name, query, snapshot, with_edns},
};

#[test]
fn a_udp_query_allocates_nothing() {
    let zone = "
        @ NS ns1
        @ MX 1 www
        ns1 A 192.0.2.53
        www A 192.0.2.1
        www A 192.0.2.2
        web.shop climb
        child NS ns.child
        ns.child A 192.0.2.9
        *.wild CNAME web.shop.us-a.us
        moved DNAME wild
    ";
    let mut snapshot = snapshot(&[("example.com", zone)]).with_clients(clients());
    snapshot.mark_generated(&name("example.com"), []);
    let pools = "ohio 3 10.0.0.1 10.0.0.2, tokyo 1 10.0.0.3 10.0.0.4, tokyo-2 1 10.0.0.4 10.0.0.5, gov 1 10.0.0.1";
    let few = Selection { max_addresses: 2.try_into().ok(), ..NEAREST };
    for (owner, selection) in [("weighted", WEIGHTED), ("sticky", STICKY), ("*.near", few)] {
        steer(&mut snapshot, owner, selection, &[(40, pools), (60, pools)]);
    }
    steer_by_cluster(&mut snapshot, "by-cluster", None, "weighted");
    let own = mcdns_model::traffic::RuleAnswer::Pools { answers: "sticky", leaving_percent: 50 };
    steer_by_rule(&mut snapshot, "by-rule", &[("198.51.100.0/24", own)], "weighted");
    let store = SnapshotStore::new(snapshot);
    let mut responder = Responder::default();
    let cookies = CookieSecrets { current: [7; 16], other: Some([8; 16]) };
    let policy = Policy { nsid: Some((*b"here").into()), cookies: Some(cookies), ..Policy::default() };
    let client = client(Transport::Udp);
    let questions = [
        ("www.example.com", "A"),
        ("www.example.com", "AAAA"),
        ("nothing.example.com", "A"),
        ("web.shop.us-a.us.example.com", "A"),
        ("x.wild.example.com", "A"),
        ("x.moved.example.com", "A"),
        ("a.child.example.com", "A"),
        ("example.com", "MX"),
        ("example.com", "SOA"),
        ("example.net", "A"),
        ("weighted.example.com", "A"),
        ("weighted.example.com", "AAAA"),
        ("sticky.example.com", "A"),
        ("by-cluster.example.com", "A"),
        ("by-rule.example.com", "A"),
        ("x.near.example.com", "A"),
    ];
    // NSID, client subnet, cookie.
    let options = [0, 3, 0, 0, 0, 8, 0, 7, 0, 1, 24, 0, 198, 51, 100, 0, 10, 0, 8, 1, 2, 3, 4, 5, 6, 7, 8];
    let with = |options: &[u8]| {
        questions.map(|(qname, record_type)| with_edns(query(qname, record_type), 1232, 0, 0, options))
    };
    let private_subnet = [0, 8, 0, 7, 0, 1, 24, 0, 100, 64, 1];
    let requests = [with(&[]), with(&options), with(&options[4..15]), with(&private_subnet)].concat();
    let cells = Counters::default().add_thread(Transport::Udp);
    // The first load of a thread allocates its reader slot, and the first answer of a zone allocates the
    // table that counts zones.
    let mut snapshots = store.reader();
    let received = cells.received();
    cells.answered(received, &client, &[], &responder.respond(snapshots.load(), &policy, &requests[0], &client));
    let mut answered = 0;
    let counted = allocation_counter::measure(|| {
        // About one query in 64 is sampled for latency, so this many queries cover that code too.
        for request in requests.iter().cycle().take(1_000) {
            let received = cells.received();
            let answer = responder.respond(snapshots.load(), &policy, request, &client);
            cells.answered(received, &client, request, &answer);
            answered += usize::from(matches!(answer, Answer::Message(_)));
        }
    });
    assert_eq!(answered, 1_000);
    assert_eq!(counted.count_total, 0, "{counted:?}");
    let control = allocation_counter::measure(|| drop(Responder::default()));
    assert!(control.count_total > 0, "the allocation counter works");
}
