//! Load tests that measure the memory of their own process, and so cannot share it with other tests.

mod support;

use std::{
    net::TcpStream,
    time::{Duration, Instant},
};

use mcdns_serve::ListenerOptions;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use support::tcp::{connect, is_answered, server};

/// Memory of this program in octets.
fn resident() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").expect("a status");
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("a line");
    line.split_whitespace().nth(1).expect("a number").parse::<usize>().expect("a number") * 1024
}

/// Opens fewer connections if the descriptor limit requires it; both ends are in this process.
#[test]
fn ten_thousand_idle_connections_are_cheap() {
    let limit = getrlimit(Resource::Nofile);
    let wanted = Rlimit { current: limit.maximum, maximum: limit.maximum };
    setrlimit(Resource::Nofile, wanted).expect("up to its maximum");
    // Leave some descriptors for the test program itself.
    let files = limit.maximum.map_or(30_000, |most| usize::try_from(most).unwrap_or(30_000));
    let count = (files.saturating_sub(200) / 2).min(10_000);
    assert!(count >= 400, "the limit of open files is too low for any server");
    let idle = Duration::from_mins(5);
    let (connections, connections_per_client) = (count + 10, count + 10);
    let options = ListenerOptions { connections, connections_per_client, idle, ..ListenerOptions::default() };
    let server = server(options);
    // Warm up with one query, so that the measurement excludes buffers that are allocated only once.
    assert!(is_answered(&mut connect(&server)));
    let before = resident();
    let mut connections: Vec<TcpStream> = Vec::with_capacity(count);
    for _ in 0..count {
        connections.push(connect(&server));
        let last = connections.len() - 1;
        if last.is_multiple_of(10) {
            assert!(is_answered(&mut connections[last]));
        }
    }
    for stream in &mut connections {
        assert!(is_answered(stream));
    }
    let each = resident().saturating_sub(before) / count;
    assert!(each < 3_000, "{each} octets for each of {count} connections");
    let start = Instant::now();
    assert!(is_answered(&mut connect(&server)));
    assert!(start.elapsed() < Duration::from_secs(5));
    assert_eq!(server.counters().sum().tcp.connections_refused, 0);
}
