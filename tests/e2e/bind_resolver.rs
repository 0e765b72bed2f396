//! BIND as a resolver that follows delegations from the test's own root server.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr},
};

use support::{
    free_address,
    process::{Process, logged},
    watchdog::Scratch,
};
use tools::process::command;

use crate::{network::Network, server::tail, wait_for};

/// A running resolver.
#[derive(Debug)]
pub struct BindResolver {
    /// Where it answers.
    pub address: SocketAddr,
    _process: Process,
    _scratch: Scratch,
}

impl BindResolver {
    /// Starts it with the root server `ns.` at port 53 of `root`. It would follow a delegation to any address, so it
    /// needs a [`Network`], which has no route out.
    #[track_caller]
    pub fn start(_network: &Network, root: Ipv4Addr) -> Self {
        let scratch = Scratch::new("bind-resolver");
        let address = free_address();
        let settings = format!(
            r#"options {{
  pid-file none; session-keyfile none; listen-on port {port} {{ 127.0.0.1; }}; query-source address 127.0.0.1;
  recursion yes; dnssec-validation no; empty-zones-enable no;
}};
controls {{ }};
zone "." {{ type hint; file "root.hints"; }};
"#,
            port = address.port(),
        );
        fs::write(scratch.file("named.conf"), settings).expect("a file");
        fs::write(scratch.file("root.hints"), format!(". 300 NS ns.\nns. 300 A {root}\n")).expect("a file");
        let mut named = command(scratch.path(), "named", &["-4", "-g", "-n", "1", "-c", "named.conf"]);
        let process = Process::spawn_group(logged(&mut named, &scratch.file("log")));
        wait_for("BIND has started", || match tail(&scratch.file("log")) {
            log if log.lines().any(|line| line.ends_with(" running")) => Ok(()),
            log => Err(log),
        });
        Self { address, _process: process, _scratch: scratch }
    }
}
