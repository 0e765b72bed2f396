//! TCP with pipelining, slow and stalled clients, and connection limits.

use std::{
    io::{self, Read as _, Write as _},
    net::{Shutdown, TcpStream},
    time::{Duration, Instant},
};

use mcdns_serve::ListenerOptions;

use crate::support::{
    show,
    tcp::{WAIT, connect, framed, is_answered, read, server},
};

/// RFC 7766 section 6.2.1.1: a client may send many queries before it reads an answer.
#[test]
fn five_thousand_pipelined_queries_are_answered_in_order() {
    let server = server(ListenerOptions::default());
    let mut stream = connect(&server);
    let mut sender = stream.try_clone().expect("a clone");
    let writer = std::thread::spawn(move || {
        let all: Vec<u8> = (0..5_000).flat_map(|id| framed("www.example.com", "A", id)).collect();
        sender.write_all(&all).expect("sent");
        sender.shutdown(Shutdown::Write).expect("closed");
    });
    for id in 0..5_000_u16 {
        assert_eq!(read(&mut stream).expect("an answer")[..2], id.to_be_bytes());
    }
    assert_eq!(stream.read(&mut [0]).expect("the end"), 0);
    writer.join().expect("no panic");
}

#[test]
fn a_client_that_does_not_read_blocks_no_other_and_is_disconnected() {
    let server = server(ListenerOptions { idle: Duration::from_secs(2), ..ListenerOptions::default() });
    let mut stalled = connect(&server);
    let requests: Vec<u8> = (0..100).flat_map(|id| framed("big.example.com", "TXT", id)).collect();
    let start = Instant::now();
    let mut other = connect(&server);
    let cut_off = loop {
        stalled.set_write_timeout(Some(Duration::from_millis(200))).expect("a timeout");
        match stalled.write(&requests) {
            Ok(_) => {}
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut) => {}
            Err(_) => break true,
        }
        if !is_answered(&mut other) {
            other = connect(&server);
            assert!(is_answered(&mut other), "others are served meanwhile");
        }
        if start.elapsed() > WAIT {
            break false;
        }
    };
    assert!(cut_off, "the client was not cut off");
}

#[test]
fn slow_senders_do_not_block_other_clients() {
    let server = server(ListenerOptions::default());
    let request = framed("www.example.com", "A", 1);
    let mut slow: Vec<TcpStream> = (0..50).map(|_| connect(&server)).collect();
    let mut quick = connect(&server);
    for octet in &request {
        for stream in &mut slow {
            stream.write_all(&[*octet]).expect("sent");
        }
        assert!(is_answered(&mut quick));
    }
    for stream in &mut slow {
        assert!(show(&read(stream).expect("an answer")).ends_with("192.0.2.1"));
    }
}

#[test]
fn the_longest_idle_connection_is_evicted_at_the_limit() {
    let server = server(ListenerOptions { connections: 3, ..ListenerOptions::default() });
    let mut kept: Vec<TcpStream> = (0..3).map(|_| connect(&server)).collect();
    for index in [1, 0, 2] {
        assert!(is_answered(&mut kept[index]));
    }
    let mut fourth = connect(&server);
    assert!(is_answered(&mut fourth));
    assert_eq!(kept[1].read(&mut [0]).expect("the end"), 0);
    assert!(is_answered(&mut kept[0]) && is_answered(&mut kept[2]) && is_answered(&mut fourth));
}

#[test]
fn a_client_past_its_own_limit_is_refused_and_counted() {
    let server = server(ListenerOptions { connections_per_client: 2, ..ListenerOptions::default() });
    let mut taken = [connect(&server), connect(&server)];
    assert!(taken.iter_mut().all(is_answered));
    let mut third = connect(&server);
    assert!(!is_answered(&mut third));
    assert!(taken.iter_mut().all(is_answered));
    let [first, mut second] = taken;
    drop(first);
    let freed = Instant::now();
    while !is_answered(&mut connect(&server)) {
        assert!(freed.elapsed() < WAIT, "the slot was not released");
    }
    assert!(is_answered(&mut second));
    assert!(server.counters().sum().tcp.connections_refused >= 1);
}

#[test]
fn shutdown_finishes_open_queries_and_closes_idle_connections() {
    let server = server(ListenerOptions::default());
    let mut idle = connect(&server);
    assert!(is_answered(&mut idle));
    let mut active = connect(&server);
    assert!(is_answered(&mut active));
    let request = framed("www.example.com", "A", 3);
    active.write_all(&request[..10]).expect("sent");
    // One thread serves both connections, so this round trip lets it read the partial query before the shutdown.
    assert!(is_answered(&mut idle));
    let stopping = std::thread::spawn(move || server.stop_within(WAIT));
    assert_eq!(idle.read(&mut [0]).expect("the end"), 0);
    active.write_all(&request[10..]).expect("sent");
    assert!(show(&read(&mut active).expect("an answer")).ends_with("192.0.2.1"));
    assert_eq!(active.read(&mut [0]).expect("the end"), 0);
    stopping.join().expect("stopped long before the time is over");
}
