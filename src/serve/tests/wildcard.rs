//! A server on `0.0.0.0` or `[::]` answers from the address that was asked.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use crate::{
    fixtures::wildcard::server,
    support::{query, show, update},
};

/// Asks from an address chosen by the system; a connected socket accepts answers only from its peer.
fn exchange(asked: SocketAddr, from: IpAddr, request: &[u8]) -> Vec<u8> {
    let socket = UdpSocket::bind((from, 0)).expect("a socket");
    socket.connect(asked).expect("connected");
    socket.set_read_timeout(Some(Duration::from_secs(20))).expect("a timeout");
    socket.send(request).expect("sent");
    let mut reply = [0; 512];
    let length = socket.recv(&mut reply).expect("an answer from the address that was asked");
    reply[..length].to_vec()
}

fn ask(asked: SocketAddr, from: IpAddr) -> String {
    show(&exchange(asked, from, &query("www.example.com", "A")))
}

#[test]
fn an_update_is_answered_from_the_address_that_was_asked_and_counted_once() {
    let ((server, port), (request, check)) = (server(Ipv4Addr::UNSPECIFIED.into()), update::request());
    check(&exchange((Ipv4Addr::new(127, 0, 0, 2), port).into(), Ipv4Addr::LOCALHOST.into(), &request));
    let totals = server.counters().sum().udp;
    assert_eq!((totals.queries, totals.dropped, totals.rcodes[7]), (1, 0, 1));
}

#[test]
fn every_ipv4_address_answers_for_itself() {
    let (server, port) = server(Ipv4Addr::UNSPECIFIED.into());
    for last in [1, 2, 3, 254] {
        let asked = SocketAddr::from((Ipv4Addr::new(127, 0, 0, last), port));
        // By default, the answer to this client would come from 127.0.0.1.
        let answer = ask(asked, Ipv4Addr::LOCALHOST.into());
        assert_eq!(answer, "NOERROR aa\nanswer www.example.com. 180 A 192.0.2.1", "{asked}");
    }
    assert_eq!(server.counters().sum().udp.unsent, 0);
}

/// Addresses other than `::1` are tried if the machine has any.
#[test]
fn every_ipv6_address_answers_for_itself() {
    let (server, port) = server(Ipv6Addr::UNSPECIFIED.into());
    let candidates = ["::1", "2001:db8::1", "2001:db8::2"];
    let addresses = candidates.map(|text| text.parse::<Ipv6Addr>().expect("an address"));
    let ours = addresses.into_iter().filter(|&address| UdpSocket::bind((address, 0)).is_ok());
    let ours: Vec<Ipv6Addr> = ours.collect();
    for &asked in &ours {
        for &from in &ours {
            assert!(ask((asked, port).into(), from.into()).starts_with("NOERROR aa"), "{asked} from {from}");
        }
    }
    assert_eq!(server.counters().sum().udp.queries, (ours.len() * ours.len()) as u64);
    assert_eq!(server.counters().sum().udp.unsent, 0);
}
