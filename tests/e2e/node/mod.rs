//! One-node Kubernetes clusters with a real kubelet, containerd and kube-proxy.
//!
//! ```text
//!   ohio,  node 10.200.1.2, Pods 10.1.0.0/24 ── veth ──┐
//!   tokyo, node 10.200.2.2, Pods 10.2.0.0/24 ── veth ──┴── router: the test and its commands
//! ```
//!
//! The router is a new network namespace without a route out, so load balancers can have the addresses that the manual
//! shows. Resource limits and network policies are not enforced.

mod cluster;
pub mod images;
pub mod load;
mod location;
mod sandbox;
mod terminal;

use std::{fmt::Display, fs::File, thread, time::Duration};

pub use cluster::Cluster;
pub use location::{DUBLIN, Location, OHIO, TOKYO};
pub use terminal::Terminal;

use crate::{network, programs, wait_for};

/// Starts a cluster at each location, and calls `test` on a thread in their router.
pub fn with_clusters<const N: usize, T: Send>(
    locations: [Location; N],
    test: impl FnOnce([Cluster; N]) -> T + Send,
) -> T {
    // Nothing can be installed from inside the router.
    let daemons = &tools::node::provide(&programs::repository()).expect("the programs of a node");
    for tool in [tools::KUBECTL, tools::HELM] {
        tool.path();
    }
    let holder = sandbox::hold_namespace("--net");
    let router = File::open(format!("/proc/{}/ns/net", holder.id())).expect("a namespace");
    network::inside(&router, || {
        // Packets for a cluster that is gone are dropped silently, as in a real outage.
        network::shell("ip link set lo up; ip route add blackhole default; echo 1 > /proc/sys/net/ipv4/ip_forward");
        test(thread::scope(|scope| {
            let starting = locations.map(|location| scope.spawn(move || Cluster::start(location, daemons)));
            starting.map(|thread| thread.join().expect("a cluster"))
        }))
    })
}

/// Like [`wait_for`], with longer pauses, for a probe that starts a program.
#[track_caller]
pub fn poll<T, E: Display>(what: &str, mut probe: impl FnMut() -> Result<T, E>) -> T {
    wait_for(what, || probe().inspect_err(|_| thread::sleep(Duration::from_secs(1))))
}
