//! mcdns against real API servers: what starts them, breaks them, and looks at what comes of it.
//!
//! ```text
//!   World ── one etcd, an API server for the host and one for each member, with RBAC, TLS and an authority of their own
//!     │        ApiServer: stop, kill, suspend, resume, start again     Proxy: garbage, silence, cuts, 429, 410
//!     ├── Api    reads and writes objects as an administrator, status subresources included
//!     ├── Mcdns  `mcdns run` with a kubeconfig that has the permissions of the chart and no others
//!     └── Asker  asks 100 times a second and wants the right answer every time
//! ```
//!
//! A scenario takes a [`World`] to itself. One that is left in order goes back to a pool, emptied, for API servers take
//! longer to start than most scenarios take to play. Nothing outlives the process that runs the tests, however it ends:
//! see [`support::watchdog`]. Tests wait for conditions with [`wait_for`].
//!
//! Unless a scenario starts [`controllers`], nobody makes EndpointSlices. Nobody collects garbage or finishes deleting a
//! namespace, and scenarios write the status of load balancers themselves. Only the clusters of [`node`] run Pods.

#![allow(clippy::panic, clippy::missing_panics_doc, reason = "a test fails by a panic")]
#![allow(clippy::print_stderr, reason = "a test that fails says what it saw, where its runner collects it")]

pub mod acme;
pub mod api;
pub mod argo_cd;
pub mod asker;
pub mod authority;
pub mod backend;
pub mod bind_resolver;
pub mod client;
pub mod collector;
pub mod controllers;
pub mod destinations;
pub mod dns;
pub mod dnssec;
pub mod karmada;
pub mod kubelet;
pub mod load_balancer;
pub mod manifests;
pub mod mcdns;
pub mod mcs;
pub mod network;
pub mod node;
pub mod nsupdate;
pub mod objects;
pub mod peers;
pub mod postgres;
pub mod programs;
pub mod prometheus;
pub mod providers;
pub mod recorder;
pub mod server;
pub mod sites;
pub mod traefik;
pub mod unbound;
pub mod world;

pub use api::Api;
pub use asker::Asker;
pub use mcdns::Mcdns;
pub use support::{
    process::{TIMEOUT as PATIENCE, wait_for},
    proxy::{Fault, Proxy},
};
pub use world::World;

/// Looks at something again and again until it is as expected.
#[track_caller]
pub fn until_equal<T: PartialEq + std::fmt::Debug>(what: &str, expected: &T, mut probe: impl FnMut() -> T) {
    wait_for(what, || {
        let found = probe();
        if found == *expected { Ok(()) } else { Err(format!("expected {expected:#?}\nfound    {found:#?}")) }
    });
}

/// Whether outages and the configurable timers of mcdns are shortened, as in `cargo xtask e2e` but not in `--all`.
pub fn has_short_timers() -> bool {
    std::env::var_os("MCDNS_E2E_SHORT_TIMERS").is_some()
}

/// Sum of a metric over all label sets that have `labels` in them, from the text format of Prometheus; none where there
/// is none.
pub fn sum_of_metric(text: &str, name: &str, labels: &str) -> Option<f64> {
    let lines = text.lines().filter(|line| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(['{', ' '])));
    let values: Vec<f64> = lines
        .filter(|line| line.contains(labels))
        .filter_map(|line| line.rsplit_once(' ').and_then(|(_, value)| value.parse().ok()))
        .collect();
    (!values.is_empty()).then(|| values.iter().sum())
}
