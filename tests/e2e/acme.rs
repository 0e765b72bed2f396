//! The ACME server Pebble, and a certificate that lego requests from it with dynamic updates.

use std::{
    fs,
    net::{SocketAddr, TcpStream},
    path::PathBuf,
    process::Command,
};

use serde_json::json;
use support::{
    free_address,
    process::{Process, installed, logged},
    watchdog::Scratch,
};

use crate::{authority::Authority, nsupdate, programs, wait_for};

/// A running Pebble.
pub struct Pebble {
    /// The URL of its ACME directory.
    pub directory: String,
    /// The file with the authority of its TLS certificate.
    pub authority: PathBuf,
    _process: Process,
    scratch: Scratch,
}

impl Pebble {
    /// Starts one that checks challenges at this DNS server.
    pub fn start(server: SocketAddr) -> Self {
        let scratch = Scratch::new("acme");
        let address = free_address();
        let write = |name: &str, text: String| {
            fs::write(scratch.file(name), text).expect("a writable file");
            scratch.file(name)
        };
        let authority = Authority::new("Pebble of a test");
        let identity = authority.server();
        let settings = json!({"pebble": {"listenAddress": address,
            "certificate": write("tls.crt", identity.certificate.pem()),
            "privateKey": write("tls.key", identity.key.serialize_pem())}});
        let mut pebble = Command::new(installed("pebble"));
        pebble.env_clear().envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0")]);
        pebble.args(["-dnsserver", &server.to_string(), "-config"]).arg(write("pebble.json", settings.to_string()));
        let process = Process::spawn_group(logged(&mut pebble, &scratch.file("log")));
        wait_for("Pebble listens", || TcpStream::connect(address));
        let authority = write("ca.crt", authority.pem());
        Self { directory: format!("https://{address}/dir"), authority, _process: process, scratch }
    }
}

/// Returns a certificate for `name` in PEM. `server` needs [`nsupdate::settings`], and is the only one asked.
pub fn certificate(server: SocketAddr, name: &str) -> Result<String, String> {
    let pebble = Pebble::start(server);
    let scratch = &pebble.scratch;
    let server = server.to_string();
    let mut lego = Command::new(installed("lego"));
    lego.env_clear().env("LEGO_CA_CERTIFICATES", &pebble.authority).envs([
        ("RFC2136_NAMESERVER", server.as_str()),
        ("RFC2136_TSIG_ALGORITHM", "hmac-sha256."),
        ("RFC2136_TSIG_KEY", nsupdate::KEY),
        ("RFC2136_TSIG_SECRET", nsupdate::SECRET),
        ("RFC2136_POLLING_INTERVAL", "0"),
    ]);
    lego.args(["--server", &pebble.directory, "--path"]).arg(scratch.path());
    lego.args(["--accept-tos", "--email", "admin@example.com", "--dns", "rfc2136", "--domains", name]);
    // Without these, lego asks the resolvers of the system, and the name servers of the zone on port 53.
    programs::try_output(lego.args(["--dns.resolvers", &server, "--dns.disable-cp", "run"]))?;
    fs::read_to_string(scratch.file(&format!("certificates/{name}.crt"))).map_err(|error| error.to_string())
}
