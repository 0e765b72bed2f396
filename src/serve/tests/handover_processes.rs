//! Tests the hand-over of listening sockets between real processes. The test binary re-executes itself to run each
//! server.
//!
//! `PATIENCE` is the default timeout for each step of the hand-over.

use std::{
    env,
    io::{Read as _, Write as _},
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    process::{Command, Stdio},
    sync::{Arc, RwLock},
};

use mcdns_serve::{HandOver, Inherited, Listener, PATIENCE, PolicyStore, Server, SnapshotStore};
use support::process::Process;

use crate::support::{query, snapshot, traffic::Traffic};

/// The variable with the hand-over socket's path. If it is set, the process runs as a server.
const PATH: &str = "MCDNS_TEST_HAND_OVER";
/// The variable with the server's listening address.
const LISTEN: &str = "MCDNS_TEST_LISTEN";

/// Exit code of a server that was taken over.
const TAKEN: i32 = 7;

/// A starting child process briefly holds a copy of every descriptor. A test that expects a closed socket to be gone at
/// once takes this lock for reading.
pub(crate) static SPAWNING: RwLock<()> = RwLock::new(());

/// Serves until it is taken over, or its input ends.
fn serve(path: &Path) -> i32 {
    let listen: SocketAddr = env::var(LISTEN).expect("an address").parse().expect("an address");
    let mut inherited = Inherited::receive(path).expect("no error").unwrap_or_default();
    inherited.take().expect("released");
    let store = Arc::new(SnapshotStore::new(snapshot(&[("example.com", "www A 192.0.2.1")])));
    let policy = PolicyStore::default();
    let server = Server::bind_inheriting(&[Listener::plain(listen)], 2, &store, &policy, &mut inherited);
    let server = server.expect("a port");
    inherited.ready().expect("the old one stops");
    let hand_over = HandOver::listen(path, &server, (), PATIENCE).expect("a socket");
    // Report the address on standard error, because the test harness uses standard output.
    writeln!(std::io::stderr(), "{}", server.addresses()[0]).expect("written");

    let mut taken = hand_over.taken();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().expect("a runtime");
    runtime.block_on(async {
        let end_of_input = tokio::task::spawn_blocking(|| std::io::stdin().read_to_end(&mut Vec::new()));
        tokio::select! {
            _ = taken.wait_for(|taken| *taken) => {}
            _ = end_of_input => {}
        }
    });
    runtime.shutdown_background();
    drop(hand_over);
    if *taken.borrow() {
        server.retire();
        return TAKEN;
    }
    server.stop();
    0
}

#[test]
fn no_query_is_lost_from_process_to_process() {
    if let Some(path) = env::var_os(PATH) {
        #[allow(clippy::disallowed_methods, reason = "the child reports to the test by its exit code")]
        std::process::exit(serve(path.as_ref()));
    }
    let _exclusive = SPAWNING.write();
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("hand-over.sock");
    let (mut old, address) = start(&path, (Ipv4Addr::LOCALHOST, 0).into());
    let traffic = Traffic::start(address, &query("www.example.com", "A"));
    traffic.wait_for(200);
    // Several times, so that inherited sockets are inherited again.
    for _ in 0..3 {
        let (new, same) = start(&path, address);
        assert_eq!(same, address);
        assert_eq!(old.wait().code(), Some(TAKEN), "it was taken over");
        traffic.wait_for(200);
        old = new;
    }
    let [udp, tcp] = traffic.finish();
    assert_eq!((udp.0, tcp.0), (udp.1, tcp.1), "as many answers as queries");
    drop(old.child().stdin.take());
    assert_eq!(old.wait().code(), Some(0));
    assert!(!path.exists());
}

/// A server process that answers.
fn start(path: &Path, listen: SocketAddr) -> (Process, SocketAddr) {
    let mut command = Command::new(env::current_exe().expect("a path"));
    command.args(["--exact", "handover_processes::no_query_is_lost_from_process_to_process"]);
    let mut server = Process::start(command.env(PATH, path).env(LISTEN, listen.to_string()).stdin(Stdio::piped()));
    let address = server.wait_until("the server prints its address", |server| {
        server.stderr().strip_suffix('\n').unwrap_or_default().parse::<SocketAddr>()
    });
    (server, address)
}
