//! The public items of `mcdns_probe`.

use mcdns_config::Settings;
use mcdns_core::traffic::{AddressVerdict, Protocol};
use mcdns_probe::{Error, ProbeSource, Prober, ProtocolStatistics, Statistics};
use mcdns_runtime::{Source, SourceId, Subscriber};
use std::collections::BTreeMap;
use std::fmt::{Debug, Display};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use crate::is;

const _: [f64; 8] = mcdns_probe::DURATION_BOUNDS;

fn match_error(this: &Error) { match this {
    Error::NoRoots => {}
    Error::File { key, path, problem } => { is::<&'static str>(key); is::<PathBuf>(path); is::<String>(problem); }
    Error::Listen(a0, a1) => { is::<SocketAddr>(a0); is::<std::io::Error>(a1); }
    Error::Thread(a0) => { is::<std::io::Error>(a0); }
} }
implements!(Error: Debug + Display + std::error::Error + Send + Sync);

const _: SourceId = ProbeSource::ID;
const _: fn(&ProbeSource) -> Statistics = ProbeSource::statistics;
implements!(ProbeSource: Clone + Send + Source + Sync);

const _: fn(&Settings) -> Result<(Prober, ProbeSource), Error> = Prober::open;
implements!(Prober: Send + Subscriber + Sync);

fn construct_protocol_statistics(passed: u64, failed: u64, local_errors: u64, durations: [u64; 9], total: Duration) -> ProtocolStatistics { ProtocolStatistics { passed, failed, local_errors, durations, total } }
implements!(ProtocolStatistics: Clone + Copy + Debug + Default + Send + Sync);

fn construct_statistics(protocols: BTreeMap<Protocol, ProtocolStatistics>, targets: BTreeMap<AddressVerdict, u64>, held_down: u64, peers: BTreeMap<String, bool>) -> Statistics { Statistics { protocols, targets, held_down, peers } }
implements!(Statistics: Clone + Debug + Default + Send + Sync);
