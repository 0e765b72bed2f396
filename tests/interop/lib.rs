//! Foreign programs that tests run beside mcdns: a real etcd, which can be broken, and a real CoreDNS.
//!
//! Everything listens on free ports of the loopback interface, has its files in folders of its own, and ends with the value
//! that started it.

#![allow(clippy::missing_panics_doc, clippy::unwrap_used, clippy::panic, reason = "this is for tests, which fail so")]

mod coredns;
mod etcd;
mod etcd_cluster;
mod gate;
mod query;
mod served;

use std::{
    env,
    path::PathBuf,
    process::Child,
    time::{Duration, Instant},
};

pub use coredns::CoreDns;
pub use etcd::{Etcd, Security};
pub use etcd_cluster::EtcdCluster;
pub use gate::Gate;
pub use query::{Answer, Asked, ask};
pub use served::Served;

/// How long anything may take on a busy machine.
pub const PATIENCE: Duration = Duration::from_mins(2);

/// A program that ends with the value.
#[derive(Debug)]
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        // One that has ended already is as good.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// How many questions a comparison asks: what `MCDNS_INTEROP_QUERIES` says, else so many.
pub fn queries(few: usize) -> usize {
    env::var("MCDNS_INTEROP_QUERIES").ok().and_then(|text| text.parse().ok()).unwrap_or(few)
}

/// Waits until something is there; fails with `what` when that takes too long.
#[track_caller]
fn wait_for<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < end, "waited too long for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// A Debian program, where administrators' programs are looked for too.
#[track_caller]
pub fn installed(name: &str) -> PathBuf {
    let found = tools::process::find(name);
    found.unwrap_or_else(|| panic!("{name} is missing; `cargo xtask interop` installs what the tests need"))
}
