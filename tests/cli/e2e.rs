//! Tests of the binary beside large programs that need no cluster.

mod browser;
mod console;
mod external_dns;
mod program;
