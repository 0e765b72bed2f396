//! Split-horizon DNS: the source address selects one of the views in `serve.views`.

use std::{net::SocketAddr, sync::Arc};

use mcdns_model::view::View;
use mcdns_serve::{Client, Policy, Responder, Transport};
use mcdns_zone::Snapshot;

use crate::{
    steering::{WEIGHTED, steer},
    support::{query, reply, show, snapshot, with_edns},
};

/// An NSID option, and a client subnet in the internal view.
const OPTIONS: [u8; 15] = [0, 3, 0, 0, 0, 8, 0, 7, 0, 1, 24, 0, 10, 1, 0];

/// The internal and the public snapshot, and both as views.
fn snapshots() -> [Snapshot; 3] {
    let [internal, public] = [("10.0.0.1", "db A 10.0.0.2"), ("192.0.2.1", "")].map(|(address, more)| {
        let zone = format!("www A {address}\nalias CNAME db\n@ MX 1 db\n@ MX 2 www\n{more}");
        let mut snapshot = snapshot(&[("example.com", &zone)]);
        steer(&mut snapshot, "steered", WEIGHTED, &[(100, &format!("ohio 1 {address}"))]);
        snapshot
    });
    let view = |name: &str, clients: [&str; 2], snapshot: &Snapshot| {
        let clients = Some(clients.map(|range| range.parse().expect("a range")).into());
        (Arc::new(View { name: name.into(), clients, addresses: None }), snapshot.clone())
    };
    let views =
        [view("internal", ["10.1.0.0/16", "fd00::/8"], &internal), view("public", ["public", "10.0.0.0/8"], &public)];
    [internal, public, Snapshot::of_views(views)]
}

/// Queries without EDNS, with only a client subnet, and with several options. The responder has a code path for each
/// form.
fn requests() -> Vec<Vec<u8>> {
    let queries = [("www.", "A"), ("db.", "A"), ("db.", "TXT"), ("alias.", "A"), ("steered.", "A"), ("", "MX")]
        .map(|(label, record_type)| query(&format!("{label}example.com"), record_type));
    let with = |options: &[u8]| queries.clone().map(|query| with_edns(query, 1232, 0, 0, options));
    [queries.clone(), with(&OPTIONS[4..]), with(&OPTIONS)].concat()
}

fn from(source: &str, transport: Transport) -> Client {
    Client { address: SocketAddr::new(source.parse().expect("an address"), 5353), transport }
}

#[test]
fn a_client_is_answered_as_if_only_its_view_existed() {
    let ([internal, public, split], mut responder) = (snapshots(), Responder::default());
    for (sources, view) in [
        (["10.1.0.1", "::ffff:10.1.0.1", "fd00::1"], Some(&internal)),
        (["10.2.0.1", "203.0.113.1", "2001:db8::1"], Some(&public)),
        (["192.168.0.1", "127.0.0.1", "::1"], None),
    ] {
        for transport in [Transport::Udp, Transport::Tcp, Transport::Tls, Transport::Https, Transport::Quic] {
            for (request, source) in requests().iter().flat_map(|request| sources.map(|source| (request, source))) {
                let mut resolve = |snapshot: &Snapshot| {
                    let answer = responder.respond(snapshot, &Policy::default(), request, &from(source, transport));
                    show(reply(answer).expect("an answer").octets)
                };
                let answer = resolve(&split);
                assert_eq!(answer, view.map_or_else(|| "REFUSED".to_owned(), resolve), "{source} {transport:?}");
            }
        }
    }
}

#[test]
fn selecting_a_view_allocates_nothing() {
    let ([.., split], requests) = (snapshots(), requests());
    let (mut responder, policy) = (Responder::default(), Policy::default());
    let clients = ["10.1.0.1", "2001:db8::1", "127.0.0.1"].map(|source| from(source, Transport::Udp));
    let counted = allocation_counter::measure(|| {
        for (request, client) in requests.iter().flat_map(|request| clients.iter().map(move |one| (request, one))) {
            assert!(reply(responder.respond(&split, &policy, request, client)).is_some());
        }
    });
    assert_eq!(counted.count_total, 0, "{counted:?}");
}
