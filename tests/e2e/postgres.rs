//! Debian's Postgres behind a load balancer address of a [region](crate::network).

use std::{net::Ipv4Addr, path::PathBuf, process::Command};

use support::{
    process::{Process, Signal, logged, tool},
    watchdog::Scratch,
};

use crate::{
    network::{self, Network},
    programs,
    server::tail,
    wait_for,
};

/// One database server. It trusts all loopback clients.
#[derive(Debug)]
pub struct Postgres {
    /// The address of its load balancer.
    pub address: Ipv4Addr,
    process: Option<Process>,
    scratch: Scratch,
}

/// The directory of the Postgres programs. Installs them if they are missing.
#[track_caller]
pub fn directory() -> PathBuf {
    tools::debian::provide_postgresql(&programs::repository()).expect("PostgreSQL")
}

/// Runs one statement on a new connection to an address or a socket directory.
pub fn query(host: &str, statement: &str) -> Result<String, String> {
    let connection = format!("host={host} user=postgres connect_timeout=2 tcp_user_timeout=2000 keepalives_idle=1");
    let mut psql = Command::new(directory().join("psql"));
    psql.env_clear().args(["--no-psqlrc", "--tuples-only", "--command", statement, &connection]);
    Ok(programs::try_output(&mut psql)?.trim().to_owned())
}

impl Postgres {
    /// A stopped server without data. Its fixed port and its firewall rules need an isolated network.
    pub fn new(_network: &Network, address: Ipv4Addr) -> Self {
        Self { address, process: None, scratch: Scratch::new("pg") }
    }

    /// Creates the data directory of a primary.
    #[track_caller]
    pub fn initialise(&self) {
        self.run("initdb --no-sync --auth trust --username postgres --wal-segsize 1");
        self.run(r#"echo 'host all,replication all 127.0.0.0/8 trust' >> "$PGDATA/pg_hba.conf""#);
    }

    /// Runs a shell command as in the server's Pod.
    #[track_caller]
    pub fn run(&self, line: &str) {
        let mut command = self.command("sh");
        network::at(self.address, || programs::output(command.args(["-ec", line])));
    }

    /// Starts the server, and waits until it answers.
    #[track_caller]
    pub fn start(&mut self) {
        let log = self.scratch.file("log");
        let mut command = self.command("postgres");
        command.args(["-F", "-h", &self.address.to_string(), "-k"]).arg(self.scratch.path());
        self.process = Some(network::at(self.address, || Process::spawn_group(logged(&mut command, &log))));
        wait_for("PostgreSQL answers", || self.query("SELECT 1").map_err(|error| error + &tail(&log)));
    }

    /// Shuts down cleanly, which sends all writes to the standby.
    pub fn stop(&mut self) {
        self.end(Signal::INT);
    }

    /// Exits without a checkpoint, so that the next start is a crash recovery.
    pub fn crash(&mut self) {
        self.end(Signal::QUIT);
    }

    /// Runs a statement over the Unix socket, which no network fault affects.
    pub fn query(&self, statement: &str) -> Result<String, String> {
        query(&self.scratch.path().to_string_lossy(), statement)
    }

    /// Sets whether the load balancer has an endpoint. Without one, it refuses clients and probes.
    pub fn set_reachable(&self, is_reachable: bool) {
        let verdict = if is_reachable { "accept" } else { "reject with tcp reset" };
        let chain = format!("chain input {{ type filter hook input priority 0; tcp dport 5432 {verdict}; }}");
        let script = format!("nft 'add table ip pg; delete table ip pg; table ip pg {{ {chain}; }}'");
        network::at(self.address, || network::shell(&script));
    }

    fn end(&mut self, signal: Signal) {
        if let Some(mut process) = self.process.take() {
            process.signal(signal);
            process.wait();
        }
    }

    /// The test is root in its user namespace, and Postgres needs an unprivileged user.
    fn command(&self, program: &str) -> Command {
        let mut command = tool("unshare");
        command.args(["--map-user=65534", "--map-group=65534", program]).current_dir(self.scratch.path());
        command.env_clear().env("PATH", format!("{}:/usr/bin:/bin", directory().display()));
        command.env("PGDATA", self.scratch.file("data")).env("PGUSER", "postgres");
        command
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // SIGKILL would leave its shared memory behind.
        self.crash();
    }
}
