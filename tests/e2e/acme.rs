//! A certificate from the ACME server Pebble, requested by lego with dynamic updates.

use std::{
    fs,
    net::{SocketAddr, TcpStream},
    process::Command,
};

use serde_json::json;
use support::{
    free_address,
    process::{Process, installed, logged},
    watchdog::Scratch,
};

use crate::{authority::Authority, nsupdate, programs, wait_for};

/// Returns a certificate for `name` in PEM. `server` needs [`nsupdate::settings`], and is the only one asked.
pub fn certificate(server: SocketAddr, name: &str) -> Result<String, String> {
    let (scratch, address, server) = (Scratch::new("acme"), free_address(), server.to_string());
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
    pebble.args(["-dnsserver", &server, "-config"]).arg(write("pebble.json", settings.to_string()));
    let _pebble = Process::spawn_group(logged(&mut pebble, &scratch.file("log")));
    wait_for("Pebble listens", || TcpStream::connect(address));

    let mut lego = Command::new(installed("lego"));
    lego.env_clear().env("LEGO_CA_CERTIFICATES", write("ca.crt", authority.pem())).envs([
        ("RFC2136_NAMESERVER", server.as_str()),
        ("RFC2136_TSIG_ALGORITHM", "hmac-sha256."),
        ("RFC2136_TSIG_KEY", nsupdate::KEY),
        ("RFC2136_TSIG_SECRET", nsupdate::SECRET),
        ("RFC2136_POLLING_INTERVAL", "0"),
    ]);
    lego.args(["--server", &format!("https://{address}/dir"), "--path"]).arg(scratch.path());
    lego.args(["--accept-tos", "--email", "admin@example.com", "--dns", "rfc2136", "--domains", name]);
    // Without these, lego asks the resolvers of the system, and the name servers of the zone on port 53.
    programs::try_output(lego.args(["--dns.resolvers", &server, "--dns.disable-cp", "run"]))?;
    fs::read_to_string(scratch.file(&format!("certificates/{name}.crt"))).map_err(|error| error.to_string())
}
