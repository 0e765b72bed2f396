//! Tests of the `mcdns` binary, started as a user starts it.

mod against_nsd;
mod answers;
mod compatibility;
mod conformance;
mod delegation;
mod demo;
mod encrypted;
mod examples_run;
mod exit_codes;
mod goldens;
mod handover;
mod manual;
mod master_files;
mod members;
mod program;
mod publishing;
mod reload;
mod resolver;
mod restart;
mod secondaries;
mod skydns;
mod sources;
mod transfers;
