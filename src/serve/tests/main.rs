//! Tests of the public API of the DNS server.

mod allocations;
mod answers;
mod edns;
mod encrypted;
mod followers;
mod foreign;
mod fuzz;
mod large_rrsets;
mod notify;
mod quic;
mod random;
mod rate_limit;
mod record_types;
mod service_bindings;
mod signatures;
mod skydns;
mod split_horizon;
mod steering;
mod streams;
mod support;
mod taps;
mod transfers;
mod views;
mod wildcard;
