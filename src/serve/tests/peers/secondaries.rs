//! BIND, NSD and Knot as secondaries: they are notified, fetch differences, and end up with the same zone.
//!
//! In the test zones, `NAME climb` makes each region or availability zone name of `NAME` that has no records a CNAME to
//! the next wider name.

use std::{
    collections::BTreeSet,
    fs,
    net::SocketAddr,
    process::{Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

use mcdns_dns::{RecordType, Rrset};
use mcdns_serve::{
    AccessList, Algorithm, Key, KeyRing, Listener, Policy, PolicyStore, Secondary, Server, SnapshotStore, ZonePolicy,
};
use mcdns_zone::Entry;
use support::{
    free_address,
    process::{Process, run, tool},
};

use crate::{
    fixtures::transfers::{APEX, publish},
    support::{name, snapshot},
};

const SECRET: &[u8] = b"0123456789abcdef0123456789abcdef";
const SECRET_BASE64: &str = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";
const WAIT: Duration = Duration::from_mins(1);

/// All records of a server's zone by AXFR, as dig prints them.
fn axfr(server: SocketAddr, algorithm: Algorithm) -> BTreeSet<String> {
    let port = server.port().to_string();
    let key = format!("{algorithm}:transfer-key:{SECRET_BASE64}");
    let text =
        run(tool("dig").args(["@127.0.0.1", "-p", &port, "+time=2", "+tries=1", "-y", &key, APEX, "AXFR"])).stdout;
    let records = text.lines().filter(|line| !line.is_empty() && !line.starts_with(';') && !line.contains("TSIG"));
    records.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

fn check_replication(
    algorithm: Algorithm,
    settings: impl FnOnce(&str, u16, u16) -> String,
    command: impl FnOnce(&str) -> Command,
) {
    let dir = tempfile::tempdir().expect("a directory");
    let secondary = free_address();
    let key = Key::new(name("transfer-key"), algorithm, SECRET);
    let notify = vec![Secondary { address: secondary, key: Some(name("transfer-key")), source: None }];
    let other_zones = ZonePolicy { transfer: AccessList::loopback(), notify };
    let policy = PolicyStore::new(Policy { other_zones, keys: KeyRing::new([key]), ..Policy::default() });
    let store =
        Arc::new(SnapshotStore::new(snapshot(&[(APEX, "@ NS ns1\nns1 A 192.0.2.1\nweb A 192.0.2.1\nweb climb")])));
    let names = (0..2_000_u32).map(|number| {
        let rrset = Rrset::new(RecordType::A, 60, vec![number.to_be_bytes().into()]);
        (name(&format!("svc{number}.ns{}.svc.{APEX}", number % 50)), Some(Entry::fixed(vec![rrset])))
    });
    publish(&store, names.collect());
    let listener = [Listener::plain(SocketAddr::from(([127, 0, 0, 1], 0)))];
    let server = Server::bind(&listener, 1, &store, &policy).expect("a free port");
    let primary = server.addresses()[0];

    let path = dir.path().to_str().expect("a path");
    let file = dir.path().join("settings");
    fs::write(&file, settings(path, secondary.port(), primary.port())).expect("written");
    let mut command = command(file.to_str().expect("a path"));
    let _running = Process::spawn_group(command.stdout(Stdio::null()).stderr(Stdio::null()));
    let until_same = || {
        let end = Instant::now() + WAIT;
        loop {
            let (expected, actual) = (axfr(primary, algorithm), axfr(secondary, algorithm));
            if expected == actual && expected.len() > 2_000 {
                return;
            }
            assert!(
                Instant::now() < end,
                "{} records on the primary, {} on the secondary",
                expected.len(),
                actual.len()
            );
            std::thread::sleep(Duration::from_millis(100));
        }
    };
    until_same();
    let transferred = store.transfers().totals();
    for step in 0..100_u32 {
        let names = (0..3).map(|at| {
            let number = (step * 37 + at * 11) % 2_100;
            let rrset = Rrset::new(RecordType::A, 60 + step % 3, vec![(step + at).to_be_bytes().into()]);
            let entry = Entry { rrsets: vec![rrset], climb: (number % 5 == 0).then_some(30) };
            (name(&format!("svc{number}.ns{}.svc.{APEX}", number % 50)), (step % 4 != 3).then_some(entry))
        });
        publish(&store, names.collect());
        std::thread::sleep(Duration::from_millis(20));
    }
    until_same();
    let totals = store.transfers().totals();
    assert!(totals.incremental > transferred.incremental, "by differences: {totals:?}");
    assert!(
        server.vitals().notifications().totals().acknowledged > 0,
        "{:?}",
        server.vitals().notifications().totals()
    );
}

/// BIND's settings use names for truncated algorithms that differ from those on the wire.
#[rstest::rstest]
#[case(Algorithm::HmacSha256)]
#[case(Algorithm::HmacSha256_128)]
#[case(Algorithm::HmacSha384_192)]
#[case(Algorithm::HmacSha512_256)]
fn bind_replicates_by_signed_ixfr(#[case] algorithm: Algorithm) {
    let settings = |dir: &str, port: u16, primary: u16| {
        format!(
            "options {{\n  directory \"{dir}\";\n  pid-file none;\n  session-keyfile none;\n  \
             listen-on port {port} {{ 127.0.0.1; }};\n  listen-on-v6 {{ none; }};\n  recursion no;\n  notify no;\n  \
             dnssec-validation no;\n  empty-zones-enable no;\n  serial-query-rate 1000;\n}};\ncontrols {{ }};\n\
             key transfer-key {{ algorithm {algorithm}; secret \"{SECRET_BASE64}\"; }};\n\
             zone \"{APEX}\" {{\n  type secondary;\n  file \"zone\";\n  \
             primaries {{ 127.0.0.1 port {primary} key transfer-key; }};\n  allow-notify {{ key transfer-key; }};\n  \
             allow-transfer {{ key transfer-key; }};\n  request-ixfr yes;\n}};\n"
        )
    };
    check_replication(algorithm, settings, |file| {
        let mut bind = tool("named");
        bind.args(["-f", "-n", "1", "-c", file]);
        bind
    });
}

#[test]
fn nsd_replicates_by_signed_ixfr() {
    let settings = |dir: &str, port: u16, primary: u16| {
        format!(
            "server:\n  ip-address: 127.0.0.1@{port}\n  username: \"\"\n  server-count: 1\n  zonesdir: \"{dir}\"\n  \
             database: \"\"\n  pidfile: \"{dir}/nsd.pid\"\n  xfrdfile: \"{dir}/xfrd\"\n  xfrdir: \"{dir}\"\n  \
             zonelistfile: \"{dir}/zones\"\n  rrl-ratelimit: 0\nremote-control:\n  control-enable: no\nkey:\n  \
             name: transfer-key\n  algorithm: hmac-sha256\n  secret: \"{SECRET_BASE64}\"\nzone:\n  name: \"{APEX}\"\n  \
             zonefile: \"{dir}/zone\"\n  allow-notify: 127.0.0.1 transfer-key\n  \
             request-xfr: 127.0.0.1@{primary} transfer-key\n  provide-xfr: 127.0.0.1 transfer-key\n"
        )
    };
    check_replication(Algorithm::HmacSha256, settings, |file| {
        let mut nsd = tool("nsd");
        nsd.args(["-d", "-c", file]);
        nsd
    });
}

#[test]
fn knot_replicates_by_signed_ixfr() {
    let settings = |dir: &str, port: u16, primary: u16| {
        format!(
            "server:\n  listen: 127.0.0.1@{port}\n  rundir: \"{dir}\"\n  pidfile: \"{dir}/knot.pid\"\n\
             database:\n  storage: \"{dir}\"\n  journal-db-max-size: 64M\n  timer-db-max-size: 16M\n  \
             kasp-db-max-size: 16M\n  catalog-db-max-size: 16M\n\
             key:\n  - id: transfer-key\n    algorithm: hmac-sha256\n    secret: {SECRET_BASE64}\n\
             remote:\n  - id: primary\n    address: 127.0.0.1@{primary}\n    key: transfer-key\n\
             acl:\n  - id: all\n    address: 127.0.0.1\n    key: transfer-key\n    action: [notify, transfer]\n\
             zone:\n  - domain: {APEX}\n    storage: \"{dir}\"\n    master: primary\n    acl: all\n"
        )
    };
    check_replication(Algorithm::HmacSha256, settings, |file| {
        let mut knot = tool("knotd");
        knot.args(["-c", file]);
        knot
    });
}
