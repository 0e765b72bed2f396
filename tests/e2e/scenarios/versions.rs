//! Two versions of the program beside each other, as during an upgrade and after a rollback.
//!
//! The other version is the last release, or the file that `cargo xtask e2e --other-version FILE` names. Because the
//! release has to be built, `cargo xtask e2e` without arguments leaves these tests out and says so.

mod linked;
mod providers;

use std::{
    fmt::Debug,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    path::Path,
    thread,
    time::Duration,
};

use e2e::{Mcdns, World, api::kinds, dns, dnssec, mcdns::Wanted, programs, wait_for};
use serde_json::json;

use crate::{
    common::{FIRST, GLOBAL, ONE, SECOND, TWO, galactic},
    replicas::{holder, until_alike},
};

/// Longer than a leader that has something to correct waits.
const QUIET: Duration = Duration::from_secs(5);

#[test]
fn an_upgrade_and_a_rollback_change_nothing_that_is_right() {
    let world = galactic();
    let (old, new) = (programs::other_version(), programs::mcdns());
    let (mut first, mut second) = start(&world, &old, &old);
    both_serve(&first, &second, ONE);
    until_quiet(&world);

    // Each pod is replaced, the leader last; then the way back. State directories are taken over as they are.
    let mut serial = 0;
    for (round, program) in [&new, &old].into_iter().enumerate() {
        let address = format!("192.0.2.{}", 50 + round);
        for replica in [&mut second, &mut first] {
            replica.stop();
            replica.replace(program);
            replica.until_ready();
        }
        both_serve(&first, &second, if round == 0 { ONE } else { "192.0.2.50" });
        until_quiet(&world);
        // They take turns in writing, and agree about what they write.
        world.api(1).balance(kinds::SERVICE, "test/nginx", &[&address]);
        both_serve(&first, &second, &address);
        let zone = dns::transfer(second.server, "example.com").expect("a transfer");
        assert!(dns::serial(&zone) > serial, "{serial} before {zone:#?}");
        serial = dns::serial(&zone);
    }
}

/// Runs one replica of each version, and lets them lead in turn.
#[test]
fn versions_beside_each_other_agree_whoever_leads() {
    let world = galactic();
    // The zones are compared, and their default TTLs may differ.
    world.host().patch(kinds::SERVICE_RECORD, "test/nginx", "", &json!({"spec": {"recordTTL": 60}}));
    let (mut first, mut second) = start(&world, &programs::other_version(), &programs::mcdns());
    for (round, address) in ["192.0.2.61", "192.0.2.62", "192.0.2.63"].into_iter().enumerate() {
        world.api(1).balance(kinds::SERVICE, "test/nginx", &[address]);
        both_serve(&first, &second, address);
        until_quiet(&world);
        // The one that leads goes, and comes back to follow the other.
        let leader = holder(&world).expect("a holder of the lease");
        let leaving = if round % 2 == 0 { &mut first } else { &mut second };
        leaving.stop();
        wait_for("the lease has another holder", || match holder(&world)? {
            now if now != leader && !now.is_empty() => Ok(()),
            now => Err(now),
        });
        leaving.revive();
        leaving.until_ready();
    }
}

/// Starts two replicas, the second once the first has written everything.
#[track_caller]
fn start(world: &World, first: &Path, second: &Path) -> (Mcdns, Mcdns) {
    let first = Wanted::new(world).program(first).start();
    // The versions may write different default TTLs.
    wait_for("the DNSEndpoint is written", || world.host().read(kinds::DNS_ENDPOINT, "test/service-nginx"));
    (first, Wanted::new(world).program(second).start())
}

/// Waits until both answer with this address in the first region, and give the same zone with the same serial.
#[track_caller]
fn both_serve(first: &Mcdns, second: &Mcdns, address: &str) {
    for mcdns in [first, second] {
        mcdns.until_data(GLOBAL, &[address, TWO]);
        mcdns.until_data(FIRST, &[address]);
        mcdns.until_data(SECOND, &[TWO]);
    }
    until_alike(first, second, address);
}

/// Waits until nothing was written for a while, which never comes where two correct each other.
#[track_caller]
fn until_quiet(world: &World) {
    until_unchanged(|| written(world));
}

/// Waits until `versions` returns the same for a while.
#[track_caller]
fn until_unchanged<T: PartialEq + Debug>(versions: impl Fn() -> T) {
    wait_for("nothing is written any more", || {
        let before = versions();
        thread::sleep(QUIET);
        let after = versions();
        if before == after { Ok(()) } else { Err(format!("{before:#?}\n{after:#?}")) }
    });
}

/// Versions of everything that a leader writes, without what it writes because time goes by.
fn written(world: &World) -> Vec<String> {
    let kinds = [kinds::DOMAIN, kinds::SERVICE_RECORD, kinds::DNS_ENDPOINT, kinds::SECRET];
    let objects = kinds.into_iter().flat_map(|kind| world.host().list(kind).expect("a list"));
    objects.map(|object| format!("{} {}", object["metadata"]["uid"], object["metadata"]["resourceVersion"])).collect()
}

/// Fails on NXDOMAIN or NODATA. Returns `None` if the server gives no answer or an error, as it may while it is down or
/// starting.
fn ask_if_serving(server: SocketAddr, name: &str) -> Result<Option<dnssec::Response>, String> {
    let mut buffer = [0; 4096];
    let mut exchange = || {
        // A connected socket fails at once while the server is down, so the first answers after its start are checked.
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.connect(server)?;
        socket.set_read_timeout(Some(Duration::from_secs(1)))?;
        socket.send(&dnssec::query(1, name))?;
        socket.recv(&mut buffer)
    };
    let Ok(length) = exchange() else { return Ok(None) };
    let response = dnssec::read(&buffer[..length], name)?;
    match &*response.answer.code {
        "SERVFAIL" | "REFUSED" => Ok(None),
        "NOERROR" if !response.answer.data.is_empty() => Ok(Some(response)),
        _ => Err(format!("{name} at {server}: {response:?}")),
    }
}
