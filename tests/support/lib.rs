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

/// Environment variables that turn off what `mcdns run` would send to other machines: the self-check, which queries the
/// system resolver and name servers, and the default check, which connects to the addresses in load balancer statuses. Older
/// releases ignore them. A test may turn either on (`selfCheck.interval`, `probes.defaultCheck`) only in its own network
/// namespace.
pub const NO_OUTSIDE_TRAFFIC: [(&str, &str); 2] =
    [("DEFAULT_MCDNS_SELF_CHECK_INTERVAL", "0s"), ("DEFAULT_MCDNS_PROBES_DEFAULT_CHECK", "false")];
