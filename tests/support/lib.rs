//! Shared code for tests and benchmarks: generated federations and zones, fake Kubernetes and provider APIs, and
//! runners for real servers. The common harness is [`process`], [`etcd`] and [`proxy`].
//!
//! Generated input is deterministic: the same arguments give the same bytes on every machine, so measurements are
//! comparable and failures can be replayed.

pub mod api_server;
pub mod cloudflare;
pub mod countries;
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
pub mod webhook;
pub mod zone;

pub use ports::free_address;

/// An environment variable that turns off the self-check of `mcdns run`, which would send queries to the system
/// resolver and to name servers. Older releases ignore it. A test may turn the self-check on (`selfCheck.interval`)
/// only in its own network namespace.
pub const NO_SELF_CHECK: (&str, &str) = ("DEFAULT_MCDNS_SELF_CHECK_INTERVAL", "0s");
