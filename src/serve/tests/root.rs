//! Drops root privileges. That affects the whole process permanently, so this binary has a single test.

use std::{
    fs,
    net::{Ipv4Addr, UdpSocket},
    sync::Arc,
    time::Duration,
};

use mcdns_serve::{Listener, PolicyStore, PrivilegeError, Server, SnapshotStore, drop_privileges};

use crate::support::{query, show, snapshot};

/// The ID of `nobody` on most systems; a number needs no entry in the user database.
const NOBODY: &str = "65534";

#[test]
fn dropping_root_affects_all_threads_and_the_server_keeps_answering() {
    assert!(rustix::process::geteuid().is_root(), "this test must run as root");
    let store = Arc::new(SnapshotStore::new(snapshot(&[("example.com", "www A 192.0.2.1")])));
    let listeners = [Listener::plain((Ipv4Addr::LOCALHOST, 0).into())];
    let server = Server::bind(&listeners, 2, &store, &PolicyStore::default()).expect("a free port");
    let before = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).expect("a socket");
    drop_privileges(NOBODY, None).expect("privileges are dropped");

    let mut threads = 0;
    for thread in fs::read_dir("/proc/self/task").expect("threads") {
        let status = fs::read_to_string(thread.expect("a thread").path().join("status")).expect("its status");
        let line = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).expect("a line").trim();
        for name in ["Uid:", "Gid:"] {
            assert_eq!(line(name).split_whitespace().collect::<Vec<_>>(), [NOBODY; 4], "{name}");
        }
        assert_eq!(line("Groups:"), NOBODY);
        assert_eq!(line("CapEff:").trim_start_matches('0'), "", "no capability is left");
        threads += 1;
    }
    assert!(threads >= 5, "the workers and this one");
    // The second call changes nothing.
    drop_privileges(NOBODY, None).expect("already that user");

    before.set_read_timeout(Some(Duration::from_secs(20))).expect("a timeout");
    before.send_to(&query("www.example.com", "A"), server.addresses()[0]).expect("sent");
    let mut reply = [0; 512];
    let length = before.recv(&mut reply).expect("an answer");
    assert!(show(&reply[..length]).ends_with("192.0.2.1"));
    assert_user_cannot_change();
}

fn assert_user_cannot_change() {
    let error = drop_privileges("1", None).expect_err("refused");
    assert!(matches!(error, PrivilegeError::NotRoot { .. }), "{error}");
    assert!(error.to_string().contains("start it as root or as"), "{error}");
}
