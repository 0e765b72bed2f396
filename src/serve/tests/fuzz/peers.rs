//! The module `fuzz` of the `peers` binary: the target that needs dnspython.

#![allow(dead_code, reason = "the generators are shared with the other targets")]

use crate::support;

mod dnspython;
mod exchange;
mod fixture;
mod generators;
mod harness;
mod invariants;
mod strict;
