//! dnstap, read by `fstrm_capture` and `dnstap-read`.

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use mcdns_serve::{Dnstap, DnstapOutput};
use support::process::{Process, run, tool};

use crate::fixtures::taps::{TIMEOUT, dnstap, exceed_rate_limit, server, tcp, udp, wait_for};

/// Captures what is sent to `socket` into `file`, which is complete after SIGTERM.
fn capture(socket: &Path, file: &Path) -> Process {
    Process::start(tool("fstrm_capture").args(["-t", "protobuf:dnstap.Dnstap", "-u"]).arg(socket).arg("-w").arg(file))
}

/// The output of BIND's `dnstap-read` for a file.
fn read(arguments: &[&str], file: &Path) -> String {
    run(tool("dnstap-read").args(arguments).arg(file)).expect_code(0).stdout
}

#[test]
fn a_receiver_captures_queries_and_responses() {
    let directory = tempfile::tempdir().expect("a directory");
    let (socket, file) = (directory.path().join("tap.sock"), directory.path().join("capture"));
    let server = server();
    let counters = server.counters().clone();
    // Nobody is listening yet: serving continues.
    counters.taps().set(None, Some(&dnstap(DnstapOutput::Socket(socket.clone())))).expect("set");
    udp(&server, "early.example.com", "A");
    wait_for("dropped", &counters, |totals| totals.tap_dropped > 0 && totals.tap_connected == Some(false));

    let mut receiver = capture(&socket, &file);
    wait_for("connected", &counters, |totals| totals.tap_connected == Some(true));
    let client = udp(&server, "www.example.com", "A");
    tcp(&server, "nothing.example.com", "AAAA");
    wait_for("written", &counters, |totals| totals.tapped == 2);
    // Ends the stream, and waits until the receiver has all of it.
    server.stop();
    assert!(receiver.stop().success());

    let text = read(&[], &file);
    let lines: Vec<Vec<&str>> = text.lines().map(|line| line.split_whitespace().collect()).collect();
    let kinds: Vec<&str> = lines.iter().map(|line| line[2]).collect();
    assert_eq!(kinds, ["AQ", "AR", "AQ", "AR"], "{text}");
    assert!(text.lines().all(|line| line.contains(" 127.0.0.1:")) && lines[0][3] == client.to_string(), "{text}");
    assert!(lines[0].contains(&"UDP") && lines[2].contains(&"TCP"), "{text}");
    assert!(lines[1].contains(&"www.example.com/IN/A") && lines[3].contains(&"nothing.example.com/IN/AAAA"), "{text}");

    let yaml = read(&["-y"], &file).split_whitespace().collect::<Vec<_>>().join(" ");
    for expected in [
        "identity: ns1.example.com",
        "version: mcdns 1",
        "type: AUTH_QUERY",
        "type: AUTH_RESPONSE",
        &format!("query_port: {}", client.port()),
        "socket_family: INET",
        "www.example.com. 180 IN A 192.0.2.1",
        "status: NXDOMAIN",
    ] {
        assert!(yaml.contains(expected), "{expected} is not in {yaml}");
    }
}

#[test]
fn a_receiver_that_comes_back_is_served_again() {
    let directory = tempfile::tempdir().expect("a directory");
    let socket = directory.path().join("tap.sock");
    let server = server();
    let counters = server.counters();
    let first = capture(&socket, &directory.path().join("first"));
    counters.taps().set(None, Some(&dnstap(DnstapOutput::Socket(socket.clone())))).expect("set");
    wait_for("connected", counters, |totals| totals.tap_connected == Some(true));
    udp(&server, "www.example.com", "A");
    wait_for("written", counters, |totals| totals.tapped == 1);
    drop(first);
    // Nothing is sent, and yet the loss of the receiver is noticed.
    wait_for("lost", counters, |totals| totals.tap_connected == Some(false));
    udp(&server, "www.example.com", "A");
    wait_for("dropped", counters, |totals| totals.tap_dropped > 0);

    fs::remove_file(&socket).expect("a killed receiver leaves its socket");
    let file = directory.path().join("second");
    let mut second = capture(&socket, &file);
    wait_for("connected again", counters, |totals| totals.tap_connected == Some(true));
    udp(&server, "www.example.com", "NS");
    wait_for("written again", counters, |totals| totals.tapped == 2);
    server.stop();
    assert!(second.stop().success());
    let text = read(&[], &file);
    assert!(text.contains("www.example.com/IN/NS") && !text.contains("www.example.com/IN/A"), "{text}");
}

#[test]
fn a_dnstap_file_is_readable_and_is_reopened_after_rotation() {
    let directory = tempfile::tempdir().expect("a directory");
    let (path, renamed) = (directory.path().join("tap"), directory.path().join("tap.1"));
    let server = server();
    let counters = server.counters().clone();
    let settings = Dnstap { queries: false, ..dnstap(DnstapOutput::File(path.clone())) };
    counters.taps().set(None, Some(&settings)).expect("the file is opened");
    udp(&server, "www.example.com", "A");
    wait_for("written", &counters, |totals| totals.tapped == 1);
    fs::rename(&path, &renamed).expect("renamed");
    counters.taps().reopen();
    let deadline = Instant::now() + TIMEOUT;
    while !path.exists() {
        assert!(Instant::now() < deadline, "no new file");
        std::thread::sleep(Duration::from_millis(5));
    }
    udp(&server, "other.example.com", "A");
    wait_for("written", &counters, |totals| totals.tapped == 2);
    server.stop();

    let [before, after] = [&renamed, &path].map(|file| read(&[], file));
    assert!(before.contains(" AR ") && before.contains("www.example.com/IN/A") && before.lines().count() == 1);
    assert!(after.contains("other.example.com/IN/A") && after.lines().count() == 1, "{after}");
    // At startup, an existing file is kept with the suffix `.old`.
    let again = crate::fixtures::taps::server();
    again.counters().taps().set(None, Some(&settings)).expect("the file is opened");
    again.stop();
    assert_eq!(read(&[], &directory.path().join("tap.old")), after);
    assert_eq!(read(&[], &path), "");
}

#[test]
fn dnstap_has_no_response_for_a_query_that_rate_limiting_dropped() {
    for slip in [1, 0] {
        let directory = tempfile::tempdir().expect("a directory");
        let tap = directory.path().join("tap");
        let limited = exceed_rate_limit(slip, &directory.path().join("queries"), &tap);
        assert!(limited > 0);
        let copied = read(&[], &tap);
        let answers = copied.lines().filter(|line| line.contains(" AR ")).count();
        assert_eq!(answers, if slip == 0 { 50 - limited } else { 50 }, "{copied}");
    }
}
