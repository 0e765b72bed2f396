//! Tests of the `mcdns` binary with other servers and clients, which `cargo xtask test` installs.

mod against_nsd;
mod api_access;
mod client_rules;
mod compatibility;
mod conformance_controls;
mod delegation;
mod demo_commands;
mod encrypted;
mod host_certificate;
mod manual_output;
mod openapi;
mod output_syntax;
mod parent_zone;
mod probes;
mod program;
mod resolver;
mod rfc2136;
mod secondaries;
mod signed_files;
mod signing;
mod signing_keys;
mod skydns;
mod split_horizon;
mod steering;
mod transfers;
mod updates;

// `cargo test` runs these with the built-in client. Here they use the real `dig`.
mod answers;
mod master_files;
