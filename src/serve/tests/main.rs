//! Tests of the public API of the DNS server.

mod allocations;
mod answers;
mod edns;
mod encrypted;
mod fixtures;
mod fuzz;
mod handover;
mod handover_processes;
mod large_rrsets;
mod notify;
mod privileges;
mod quic;
mod random;
#[cfg(target_os = "linux")] // Other systems have only one IPv4 loopback address.
mod rate_limit;
mod record_types;
mod service_bindings;
mod signatures;
mod skydns;
mod sockets;
mod split_horizon;
mod steering;
mod streams;
mod support;
mod taps;
mod transfers;
mod views;
#[cfg(target_os = "linux")] // Other systems have no 127.0.0.2.
mod wildcard;
