//! Runs BIND, Knot or PowerDNS as a primary that accepts TSIG-signed updates and transfers. It listens on loopback and
//! contacts no other server.

#![allow(clippy::missing_panics_doc, reason = "tests fail by panicking")]

use std::{
    fmt::Write as _,
    fs,
    net::{SocketAddr, TcpStream},
    path::Path,
    process::Command,
};

use serde_json::{Value, json};
use tempfile::TempDir;
use tools::process::{command, output};

use crate::process::{Process, logged, wait_for};

/// The name of the key, whose algorithm is `hmac-sha256`.
pub const KEY_NAME: &str = "publisher";
/// Its secret.
pub const SECRET: &[u8] = b"0123456789abcdef0123456789abcdef";
/// The secret in base64.
pub const SECRET_BASE64: &str = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";
/// Its entry in `serve.keys`, as JSON or YAML.
pub const KEY_SETTINGS: &str = r#"{"name": "publisher", "secret": "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="}"#;
/// BIND also accepts this key, which has the same secret.
pub const SECOND_KEY: &str = "second";
/// BIND refuses updates at and below this label under each apex.
pub const FORBIDDEN: &str = "forbidden";

const HEAD: &str = "$TTL 300\n@ SOA ns hostmaster 1 3600 600 86400 30\n@ NS ns\nns A 127.0.0.1\n";

/// The implementation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// BIND 9.
    Bind,
    /// Knot DNS.
    Knot,
    /// PowerDNS with its `gsqlite3` backend.
    PowerDns,
}

/// How a server differs from the default.
#[derive(Debug, Clone, Copy, Default)]
pub struct Options {
    /// An address on loopback or in the test's own network namespace; by default a free one.
    pub address: Option<SocketAddr>,
    /// The server signs its zones.
    pub signed: bool,
    /// BIND and Knot allow no update.
    pub read_only: bool,
    /// BIND has a view with its own copy of the zones for [`SECOND_KEY`].
    pub views: bool,
}

/// A running server, which ends when it is dropped.
#[derive(Debug)]
pub struct Primary {
    /// Where it listens.
    pub address: SocketAddr,
    command: Command,
    process: Process,
    directory: TempDir,
}

impl Primary {
    /// Starts a server for these apexes. Each zone has an SOA, the name server `ns` and the given master file lines.
    pub fn start(kind: Kind, zones: &[(&str, &str)]) -> Self {
        Self::start_with(kind, zones, Options::default())
    }

    /// Like [`Primary::start`].
    pub fn start_with(kind: Kind, zones: &[(&str, &str)], options: Options) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let (home, address) = (directory.path(), options.address.unwrap_or_else(crate::free_address));
        for (apex, lines) in zones {
            fs::write(home.join(format!("{apex}.zone")), format!("{HEAD}{lines}\n")).expect("written");
        }
        let apexes: Vec<&str> = zones.iter().map(|(apex, _)| *apex).collect();
        let mut command = match kind {
            Kind::Bind => bind(home, address, &apexes, options),
            Kind::Knot => knot(home, address, &apexes, options),
            Kind::PowerDns => powerdns(home, address, &apexes, options),
        };
        let process = Process::spawn(logged(&mut command, &home.join("log")));
        let mut primary = Self { address, command, process, directory };
        // BIND and Knot have signed a zone once it has an NSEC record. PowerDNS signs online, so its SOA is enough.
        let kind = if options.signed && kind != Kind::PowerDns { "NSEC" } else { "SOA" };
        let queries: Vec<&str> = apexes.iter().flat_map(|apex| [*apex, kind]).collect();
        wait_for("the server has its zones", || {
            assert_eq!(primary.process.ended(), None, "{}", primary.log());
            let is_ready = TcpStream::connect(address).is_ok() && primary.dig(&queries).len() >= apexes.len();
            if is_ready { Ok(()) } else { Err(primary.log()) }
        });
        primary
    }

    /// Kills the server.
    pub fn stop(&mut self) {
        self.process.kill();
    }

    /// Starts a stopped server with its files, and does not wait for it.
    pub fn restart(&mut self) {
        self.process = Process::spawn(&mut self.command);
    }

    /// The `rfc2136` section of a publisher.
    pub fn section(&self) -> Value {
        json!({"server": self.address.to_string(), "key": KEY_NAME})
    }

    /// Sends these nsupdate commands as one update.
    pub fn update(&self, apex: &str, lines: &str) {
        let (ip, port, script) =
            (self.address.ip(), self.address.port(), tempfile::NamedTempFile::new().expect("a file"));
        fs::write(&script, format!("server {ip} {port}\nzone {apex}\n{}\nsend\n", lines.trim())).expect("written");
        output(command(self.directory.path(), "nsupdate", &["-v", "-y", &key(KEY_NAME)]).arg(script.path()))
            .expect("updated");
    }

    /// The zone without its SOA, as sorted lines `name. ttl TYPE data`.
    pub fn records(&self, apex: &str) -> Vec<String> {
        self.records_for(KEY_NAME, apex)
    }

    /// Like [`Primary::records`], in the view of a key.
    pub fn records_for(&self, key_name: &str, apex: &str) -> Vec<String> {
        let mut records = self.dig(&["-y", &key(key_name), apex, "AXFR"]);
        assert!(!records.is_empty(), "no transfer of {apex}: {}", self.log());
        records.retain(|record| record.split(' ').nth(2) != Some("SOA"));
        records.sort();
        records
    }

    /// The sorted data of one RRset, even below a zone cut.
    pub fn data(&self, apex: &str, name: &str, record_type: &str) -> Vec<String> {
        let (name, record_type) = (format!("{}. ", name.trim_end_matches('.')), format!("{record_type} "));
        let data =
            |line: &String| Some(line.strip_prefix(&name)?.split_once(' ')?.1.strip_prefix(&record_type)?.to_owned());
        self.records(apex).iter().filter_map(data).collect()
    }

    /// The serial of a zone, which rises with every update that changes it.
    pub fn serial(&self, apex: &str) -> u32 {
        self.dig(&[apex, "SOA"]).first().and_then(|soa| soa.split(' ').nth(5)?.parse().ok()).expect("a serial")
    }

    /// The server's log so far.
    pub fn log(&self) -> String {
        fs::read_to_string(self.directory.path().join("log")).unwrap_or_default()
    }

    fn dig(&self, queries: &[&str]) -> Vec<String> {
        let (server, port) = (format!("@{}", self.address.ip()), self.address.port().to_string());
        let options = ["-r", &server, "-p", &port, "+tcp", "+norecurse", "+noall", "+answer", "+noclass", "+nosplit"];
        let text = output(command(self.directory.path(), "dig", &options).args(queries)).unwrap_or_default();
        let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with(';'));
        lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
    }
}

fn key(name: &str) -> String {
    format!("hmac-sha256:{name}:{SECRET_BASE64}")
}

fn bind(home: &Path, address: SocketAddr, apexes: &[&str], options: Options) -> Command {
    let (ip, port) = (address.ip(), address.port());
    let (used, unused) = if ip.is_ipv4() { ("", "-v6") } else { ("-v6", "") };
    let mut text = format!(
        "options {{ pid-file none; session-keyfile none; listen-on{used} port {port} {{ {ip}; }};\n\
         listen-on{unused} {{ none; }}; recursion no; notify no; dnssec-validation no; empty-zones-enable no;\n\
         check-names primary ignore; check-integrity no; allow-transfer {{ key {KEY_NAME}; key {SECOND_KEY}; }}; }};\n\
         controls {{ }};\nkey {KEY_NAME} {{ algorithm hmac-sha256; secret \"{SECRET_BASE64}\"; }};\n\
         key {SECOND_KEY} {{ algorithm hmac-sha256; secret \"{SECRET_BASE64}\"; }};\n"
    );
    let mut zones = String::new();
    for apex in apexes {
        let policy =
            format!("update-policy {{ deny {KEY_NAME} subdomain {FORBIDDEN}.{apex} ANY; grant * zonesub ANY; }};");
        let policy = if options.read_only { "" } else { &policy };
        let signing = if options.signed { "dnssec-policy default;" } else { "" };
        let _ = writeln!(zones, "zone \"{apex}\" {{ type primary; file \"{apex}.zone\"; {policy} {signing} }};");
    }
    if options.views {
        for apex in apexes {
            fs::copy(home.join(format!("{apex}.zone")), home.join(format!("{apex}.second"))).expect("copied");
        }
        let second = zones.replace(".zone\"", ".second\"");
        zones = format!("view second {{ match-clients {{ key {SECOND_KEY}; }}; {second} }}; view first {{ {zones} }};");
    }
    text.push_str(&zones);
    fs::write(home.join("named.conf"), text).expect("written");
    command(home, "named", &["-g", "-n", "1", "-c", "named.conf"])
}

fn knot(home: &Path, address: SocketAddr, apexes: &[&str], options: Options) -> Command {
    let (ip, port, directory, signed) = (address.ip(), address.port(), home.display(), options.signed);
    let actions = if options.read_only { "transfer" } else { "[transfer, update]" };
    let mut text = format!(
        "server:\n  listen: {ip}@{port}\n  rundir: {directory}\n  udp-workers: 1\n  tcp-workers: 1\n  \
         background-workers: 1\n\
         database:\n  storage: {directory}\n\
         log:\n  - target: stderr\n    any: info\n\
         key:\n  - id: {KEY_NAME}\n    algorithm: hmac-sha256\n    secret: {SECRET_BASE64}\n\
         acl:\n  - id: publisher\n    key: {KEY_NAME}\n    action: {actions}\n\
         template:\n  - id: default\n    storage: {directory}\n    zonefile-sync: -1\n    acl: publisher\n    \
         dnssec-signing: {signed}\n\
         zone:\n"
    );
    for apex in apexes {
        let _ = writeln!(text, "  - domain: {apex}");
    }
    fs::write(home.join("knot.conf"), text).expect("written");
    command(home, "knotd", &["-c", "knot.conf"])
}

fn powerdns(home: &Path, address: SocketAddr, apexes: &[&str], options: Options) -> Command {
    let directory = home.display();
    let text = format!(
        "launch=gsqlite3\ngsqlite3-database={directory}/database\ngsqlite3-dnssec=yes\nlocal-address={address}\n\
         socket-dir={directory}\ndnsupdate=yes\nallow-axfr-ips=\nsecurity-poll-suffix=\n"
    );
    fs::write(home.join("pdns.conf"), text).expect("written");
    let schema = ".read /usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql";
    output(&mut command(home, "sqlite3", &["database", schema])).expect("a database");
    let util =
        |line: String| output(command(home, "pdnsutil", &["--config-dir=."]).args(line.split(' '))).expect("done");
    util(format!("import-tsig-key {KEY_NAME} hmac-sha256 {SECRET_BASE64}"));
    for apex in apexes {
        util(format!("load-zone {apex} {apex}.zone"));
        util(format!("set-meta {apex} TSIG-ALLOW-AXFR {KEY_NAME}"));
        util(format!("set-meta {apex} TSIG-ALLOW-DNSUPDATE {KEY_NAME}"));
        if options.signed {
            util(format!("secure-zone {apex}"));
            util(format!("rectify-zone {apex}"));
        }
    }
    command(home, "pdns_server", &["--config-dir=."])
}
