//! Tests that need root. The module name puts them in the step `node`, which has it.

#[path = "root.rs"]
mod node;
mod support;
