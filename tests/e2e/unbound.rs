//! Unbound as the caching resolver in front of mcdns.

use std::{fmt::Write as _, fs, net::SocketAddr, process::Command};

use support::free_address;

use crate::{
    keeper::{Kept, Scratch},
    programs,
    server::{logged, tail},
    wait_for,
};

/// A resolver for one zone. It refuses all other names.
#[derive(Debug)]
pub struct Unbound {
    /// Where it answers.
    pub address: SocketAddr,
    _process: Kept,
    scratch: Scratch,
}

impl Unbound {
    /// Starts it with these authoritative servers.
    #[track_caller]
    pub fn start(apex: &str, servers: &[SocketAddr]) -> Self {
        let (scratch, address) = (Scratch::new("unbound"), free_address());
        let mut settings = format!(
            r#"server:
  interface: 127.0.0.1
  port: {port}
  outgoing-interface: 127.0.0.1
  do-ip6: no
  do-not-query-localhost: no
  username: ""
  chroot: ""
  pidfile: ""
  directory: "{folder}"
  use-syslog: no
  log-servfail: yes
  module-config: "iterator"
  local-zone: "." refuse
  local-zone: "{apex}" transparent
stub-zone:
  name: "{apex}"
"#,
            port = address.port(),
            folder = scratch.path().display(),
        );
        for server in servers {
            let _ = writeln!(settings, "  stub-addr: {}@{}", server.ip(), server.port());
        }
        let file = scratch.file("unbound.conf");
        fs::write(&file, settings).expect("a file that can be written");
        let mut command = Command::new(programs::debian("unbound"));
        let process = Kept::start(logged(command.args(["-d", "-c"]).arg(file), &scratch.file("log")));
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
