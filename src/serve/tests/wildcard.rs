//! A server on `0.0.0.0` or `[::]` answers from the queried address.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use crate::{
    fixtures::wildcard::server,
    support::{query, show, update},
};

/// Queries `queried` from the address `from`. The socket is connected, so it accepts answers only from its peer.
fn exchange(queried: SocketAddr, from: IpAddr, request: &[u8]) -> Vec<u8> {
    let socket = UdpSocket::bind((from, 0)).expect("a socket");
    socket.connect(queried).expect("connected");
    socket.set_read_timeout(Some(Duration::from_secs(20))).expect("a timeout");
    socket.send(request).expect("sent");
    let mut reply = [0; 512];
    let length = socket.recv(&mut reply).expect("an answer from the queried address");
    reply[..length].to_vec()
}

fn resolve(queried: SocketAddr, from: IpAddr) -> String {
    show(&exchange(queried, from, &query("www.example.com", "A")))
}

#[test]
fn an_update_is_answered_from_the_queried_address_and_counted_once() {
    let ((server, port), (request, check)) = (server(Ipv4Addr::UNSPECIFIED.into()), update::request());
    check(&exchange((Ipv4Addr::new(127, 0, 0, 2), port).into(), Ipv4Addr::LOCALHOST.into(), &request));
    let totals = server.counters().sum().udp;
    assert_eq!((totals.queries, totals.dropped, totals.rcodes[7]), (1, 0, 1));
}

#[test]
fn every_ipv4_address_answers_for_itself() {
    let (server, port) = server(Ipv4Addr::UNSPECIFIED.into());
    for last in [1, 2, 3, 254] {
        let queried = SocketAddr::from((Ipv4Addr::new(127, 0, 0, last), port));
        // By default, the answer to this client would come from 127.0.0.1.
        let answer = resolve(queried, Ipv4Addr::LOCALHOST.into());
        assert_eq!(answer, "NOERROR aa\nanswer www.example.com. 180 A 192.0.2.1", "{queried}");
    }
    assert_eq!(server.counters().sum().udp.unsent, 0);
}

/// Addresses other than `::1` are tried if the machine has any.
#[test]
fn every_ipv6_address_answers_for_itself() {
    let (server, port) = server(Ipv6Addr::UNSPECIFIED.into());
    let candidates = ["::1", "2001:db8::1", "2001:db8::2"];
    let addresses = candidates.map(|text| text.parse::<Ipv6Addr>().expect("an address"));
    let local = addresses.into_iter().filter(|&address| UdpSocket::bind((address, 0)).is_ok());
    let local: Vec<Ipv6Addr> = local.collect();
    for &queried in &local {
        for &from in &local {
            assert!(resolve((queried, port).into(), from.into()).starts_with("NOERROR aa"), "{queried} from {from}");
        }
    }
    assert_eq!(server.counters().sum().udp.queries, (local.len() * local.len()) as u64);
    assert_eq!(server.counters().sum().udp.unsent, 0);
}
