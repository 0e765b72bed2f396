//! Tests of SkyDNS key semantics.

mod cost;
mod vectors;
