//! Unbound as the caching resolver in front of mcdns.

use std::{fmt::Write as _, fs, net::SocketAddr, process::Command};

use support::{
    free_address,
    process::{Process, installed, logged},
    watchdog::Scratch,
};

use crate::{server::tail, wait_for};

/// A resolver for the given zones. It refuses all other names.
#[derive(Debug)]
pub struct Unbound {
    /// Where it answers.
    pub address: SocketAddr,
    _process: Process,
    scratch: Scratch,
}

impl Unbound {
    /// Starts it with these authoritative servers.
    #[track_caller]
    pub fn start(apex: &str, servers: &[SocketAddr]) -> Self {
        Self::start_with(&[(apex, servers)], "module-config: \"iterator\"")
    }

    /// Starts a validating resolver for these zones and their servers. The DS record `anchor` is its trust anchor.
    #[track_caller]
    pub fn validating(anchor: &str, zones: &[(&str, &[SocketAddr])]) -> Self {
        Self::start_with(zones, &format!("module-config: \"validator iterator\"\n  trust-anchor: \"{anchor}\""))
    }

    #[track_caller]
    fn start_with(zones: &[(&str, &[SocketAddr])], options: &str) -> Self {
        let (scratch, address) = (Scratch::new("unbound"), free_address());
        // The clusters of `node` are the only servers that are not on loopback. Their router has no route out.
        let source = if zones[0].1[0].ip().is_loopback() { "127.0.0.1" } else { "0.0.0.0" };
        let mut settings = format!(
            r#"server:
  interface: 127.0.0.1
  port: {port}
  outgoing-interface: {source}
  do-ip6: no
  do-not-query-localhost: no
  username: ""
  chroot: ""
  pidfile: ""
  directory: "{folder}"
  use-syslog: no
  log-servfail: yes
  val-log-level: 2
  trust-anchor-signaling: no
  {options}
  local-zone: "." refuse
"#,
            port = address.port(),
            folder = scratch.path().display(),
        );
        for (apex, _) in zones {
            let _ = writeln!(settings, "  local-zone: \"{apex}\" transparent");
        }
        // A stub zone for the root replaces the built-in root hints.
        for (apex, servers) in zones.iter().chain([&(".", zones[0].1)]) {
            let _ = writeln!(settings, "stub-zone:\n  name: \"{apex}\"");
            for server in *servers {
                let _ = writeln!(settings, "  stub-addr: {}@{}", server.ip(), server.port());
            }
        }
        let file = scratch.file("unbound.conf");
        fs::write(&file, settings).expect("a file that can be written");
        let mut command = Command::new(installed("unbound"));
        let process = Process::spawn_group(logged(command.args(["-d", "-c"]).arg(file), &scratch.file("log")));
        let unbound = Self { address, _process: process, scratch };
        wait_for("Unbound has started", || match unbound.log() {
            log if log.contains("start of service") => Ok(()),
            log => Err(log),
        });
        unbound
    }

    fn log(&self) -> String {
        tail(&self.scratch.file("log"))
    }
}

impl Drop for Unbound {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- the log of Unbound\n{}", self.log());
        }
    }
}
