//! The build script of crates that have separate code for Linux and for other systems.
//!
//! It defines `cfg(linux)`. The feature `portable` turns that off, so that Linux can compile the other code too.

#![allow(clippy::print_stdout, reason = "Cargo reads the output of a build script")]

use std::env;

#[expect(clippy::print_stdout, reason = "Cargo reads the output of a build script")]
fn main() {
    println!("cargo::rerun-if-changed=../platform.rs");
    println!("cargo::rustc-check-cfg=cfg(linux)");
    if env::var("CARGO_CFG_TARGET_OS").is_ok_and(|os| os == "linux") && env::var_os("CARGO_FEATURE_PORTABLE").is_none()
    {
        println!("cargo::rustc-cfg=linux");
    }
}
