//! Regions as network namespaces, with nftables between them.
//!
//! ```text
//!   region 1, 127.1.0.0/16 ── veth ──┐
//!   region 2, 127.2.0.0/16 ── veth ──┼── router, 127.0.0.1: the test, resolvers and DNS providers
//!   region 3, 127.3.0.0/16 ── veth ──┘
//! ```
//!
//! The router is itself a new namespace without a way out, so the machine's own network is never changed. All addresses
//! are loopback addresses, routed with `route_localnet`. A fixture therefore works unchanged without the namespaces.

use std::{
    env,
    fs::{self, File},
    net::{IpAddr, Ipv4Addr},
    os::fd::AsFd,
    panic::resume_unwind,
    path::{Path, PathBuf},
    process::Command,
    sync::{LazyLock, OnceLock},
    thread,
};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use support::{
    process::{Process, installed, logged},
    watchdog::Scratch,
};

use crate::{api::RUNTIME, programs, wait_for};

/// Tells the process in the router which namespace it has left.
const PARENT: &str = "MCDNS_E2E_PARENT_NETWORK";

/// Frees 127.0.0.0/8 for routing, in a new namespace.
const PREPARE: &str = "
    ip link set lo up
    ip address del 127.0.0.1/8 dev lo
    echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet";

/// The namespaces of the regions, from number 1. Only set in the router.
static REGIONS: OnceLock<Vec<File>> = OnceLock::new();

/// The router. Only [`isolated`] creates one.
#[derive(Debug)]
pub struct Network(());

/// The address of a region's API server and mcdns.
pub fn machine(region: u8) -> Ipv4Addr {
    Ipv4Addr::new(127, region, 0, 1)
}

/// One of a region's load balancer addresses.
pub fn load_balancer(region: u8, host: u8) -> Ipv4Addr {
    Ipv4Addr::new(127, region, 1, host)
}

/// Runs `action` in the region that has `address`, if any. Sockets and processes that it creates stay there.
pub fn at<T: Send>(address: impl Into<IpAddr>, action: impl FnOnce() -> T + Send) -> T {
    let IpAddr::V4(address) = address.into() else { return action() };
    match usize::from(address.octets()[1]).checked_sub(1).and_then(|index| REGIONS.get()?.get(index)) {
        Some(namespace) => inside(namespace, action),
        None => action(),
    }
}

/// Runs the calling test again as a process in a new router with this many regions, and there calls `test`.
///
/// Tools cannot be installed from there.
pub fn isolated(regions: u8, test: impl FnOnce(&Network)) {
    if let Some(parent) = env::var_os(PARENT) {
        assert_ne!(namespace_of("self"), Path::new(&parent), "the test is not in a namespace of its own");
        assert_eq!(shell("ip -oneline link show up"), "", "the namespace is in use");
        return test(&Network::create(regions));
    }
    let (thread, scratch) = (thread::current(), Scratch::new("isolated"));
    let mut command = Command::new(installed("unshare"));
    command.args(["--map-root-user", "--net"]).arg(env::current_exe().expect("a program"));
    command.args(["--exact", thread.name().expect("the name of the test"), "--nocapture", "--color=never"]);
    let mut process = Process::spawn_group(logged(command.env(PARENT, namespace_of("self")), &scratch.file("log")));
    let status = process.child().wait().expect("a child");
    let log = fs::read_to_string(scratch.file("log")).expect("a log");
    // The prefix keeps the inner summary from being counted as another test.
    for line in log.lines() {
        eprintln!("| {line}");
    }
    assert!(status.success() && log.contains(" 1 passed"), "the test failed in its namespace ({status})");
}

#[allow(clippy::unused_self, reason = "a `Network` proves that this process is in the router")]
impl Network {
    /// Silently drops the packets from regions that match one of these nftables expressions, and no others.
    pub fn drop_packets(&self, matches: &[String]) {
        let rules: Vec<String> = matches.iter().map(|expression| format!("{expression} counter drop;")).collect();
        let chain = format!("chain cuts {{ type filter hook prerouting priority 0; {} }}", rules.concat());
        shell(&format!("nft 'add table ip test; delete table ip test; table ip test {{ {chain}; }}'"));
    }

    /// The number of packets that the current rules have dropped.
    pub fn dropped(&self) -> u64 {
        let table = shell("nft list table ip test");
        table.split("counter packets ").filter_map(|rest| rest.split(' ').next()?.parse::<u64>().ok()).sum()
    }

    /// Cuts a whole region off.
    pub fn disconnect(&self, region: u8) {
        self.drop_packets(&["saddr", "daddr"].map(|field| format!("ip {field} 127.{region}.0.0/16")));
    }

    /// Cuts the machine of each of these regions off from the other machines. Load balancers stay reachable.
    pub fn partition(&self, regions: &[u8]) {
        let rules = |&region: &u8| {
            [("saddr", "daddr"), ("daddr", "saddr")].map(|(own, other)| {
                format!("ip {own} {} ip {other} != 127.0.0.1 ip {other} & 0.0.255.255 == 0.0.0.1", machine(region))
            })
        };
        self.drop_packets(&regions.iter().flat_map(rules).collect::<Vec<_>>());
    }

    /// Lets all packets pass again.
    pub fn heal(&self) {
        self.drop_packets(&[]);
    }

    fn create(regions: u8) -> Self {
        // Threads inherit their namespace, and these belong in the router.
        LazyLock::force(&RUNTIME);
        shell(&format!(
            "{PREPARE}
            ip address add 127.0.0.1/32 dev lo scope global
            echo 1 > /proc/sys/net/ipv4/ip_forward"
        ));
        REGIONS.set((1..=regions).map(create_region).collect()).expect("one network in a process");
        Self(())
    }
}

/// The namespace lasts as long as the returned file is open.
fn create_region(number: u8) -> File {
    let holder = Process::spawn_group(Command::new(installed("unshare")).args(["--net", "sleep", "infinity"]));
    let process = holder.id().to_string();
    wait_for("a new namespace", || (namespace_of(&process) != namespace_of("self")).then_some(()).ok_or("not yet"));
    let namespace = File::open(format!("/proc/{process}/ns/net")).expect("a namespace");
    let (machine, balancers) = (machine(number), load_balancer(number, 0));
    shell(&format!(
        "ip link add region{number} type veth peer name eth0 netns {process}
        ip address add 127.{number}.0.254/24 dev region{number} scope global
        ip link set region{number} up
        ip route add {balancers}/24 via {machine}"
    ));
    let script = format!(
        "{PREPARE}
        ip address add {machine}/24 dev eth0 scope global
        ip link set eth0 up
        ip route add local {balancers}/24 dev eth0
        ip route add 127.0.0.0/8 via 127.{number}.0.254"
    );
    inside(&namespace, || shell(&script));
    namespace
}

/// Runs `action` on a thread in a network namespace.
pub(crate) fn inside<T: Send>(namespace: &File, action: impl FnOnce() -> T + Send) -> T {
    let moved = || {
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network)).expect("a namespace of ours");
        action()
    };
    thread::scope(|scope| scope.spawn(moved).join()).unwrap_or_else(|panic| resume_unwind(panic))
}

fn namespace_of(process: &str) -> PathBuf {
    fs::read_link(format!("/proc/{process}/ns/net")).expect("a network namespace")
}

#[track_caller]
pub(crate) fn shell(script: &str) -> String {
    programs::output(&mut tools::process::command(Path::new("/"), "sh", &["-ec", script]))
}
