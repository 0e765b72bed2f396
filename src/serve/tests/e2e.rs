//! Tests that need root. The module name assigns them to the end-to-end step `node`, which runs as root.

#[path = "root.rs"]
mod node;
mod support;
