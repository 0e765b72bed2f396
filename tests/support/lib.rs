//! Input for tests and benchmarks: federations and zones of any size, API servers to serve them, a Route 53 to publish
//! them to, and external-dns with endpoints. The shared harness is [`process`], [`etcd`] and [`proxy`].
//!
//! Nothing here comes from chance: equal arguments give equal bytes on every machine, so that two measurements, or a
//! failure and its replay, are about the same thing.

#![allow(deprecated, reason = "the tests cover the released interface too")]

pub mod api_server;
pub mod cloudflare;
pub mod etcd;
pub mod external_dns;
pub mod federation;
pub mod moto;
mod ports;
pub mod primary;
pub mod process;
pub mod proxy;
pub mod random;
pub mod route53;
pub mod watchdog;
pub mod zone;

pub use ports::free_address;

/// The variable that keeps `mcdns run` from querying the system resolver and the addresses of name servers. Older
/// releases ignore it. A test may set `selfCheck.interval` only in a network namespace of its own.
pub const NO_SELF_CHECK: (&str, &str) = ("DEFAULT_MCDNS_SELF_CHECK_INTERVAL", "0s");
