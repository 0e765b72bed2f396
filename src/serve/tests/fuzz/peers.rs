//! The module `fuzz` of the `peers` binary: the target that needs dnspython.

#![allow(dead_code, reason = "the generators are shared with the other targets")]

use crate::support;

mod checked;
mod exchange;
mod foreign;
mod laws;
mod strict;
mod words;
mod world;
