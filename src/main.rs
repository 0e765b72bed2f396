//! The program `mcdns`, also found by kubectl as a plugin when it is called `kubectl-mcdns`.

use std::process::ExitCode;

use clap::Parser as _;
use mcdns::CommandLine;

/// Keeps about a quarter less memory than that of glibc after 10,000 records were read by many threads. Its settings are in
/// `allocator/options.c`.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    CommandLine::parse().execute()
}
