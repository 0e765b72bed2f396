//! Tests of the binary beside large programs that need no cluster.

mod browser;
mod console;
mod console_forms;
mod console_updates;
mod external_dns;
mod program;
mod rollover;
mod signed_file_proofs;
mod takeover;
mod update_clients;
mod validators;
