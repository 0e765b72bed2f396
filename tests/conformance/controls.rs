//! Runs the reference servers (NSD, Knot and BIND) with the test zones. Each has its own directory and a free loopback
//! port.

use std::{fmt::Write as _, fs, path::Path};

use anyhow::{Context, bail};
use support::{
    free_address,
    process::{Process, run, tool},
};
use tempfile::TempDir;

use crate::{
    Target, Who, client,
    tsig::KEYS,
    zones::{self, Transfer, ZONES},
};

/// The name server identifier (NSID, RFC 5001) of every server.
pub const NSID: &str = "conformance";
/// The 16-octet secret for generating server cookies (RFC 9018).
pub const COOKIE_SECRET: &str = "000102030405060708090a0b0c0d0e0f";

/// A running reference server. Dropping this value stops it.
#[derive(Debug)]
pub struct Control {
    _process: Process,
    /// The server's implementation and address.
    pub target: Target,
    /// The directory for all files that the server writes.
    _folder: TempDir,
}

impl Control {
    /// Starts a server and waits until it has loaded every zone.
    ///
    /// # Errors
    /// Fails if a file cannot be written, or if `who` is mcdns.
    ///
    /// # Panics
    /// Panics if the program is missing or does not start.
    pub fn start(who: Who) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir().context("no temporary folder")?;
        zones::write(folder.path())?;
        let address = free_address();
        let (program, version_flag, noted, settings, arguments): (_, _, _, _, &[&str]) = match who {
            Who::Nsd => ("nsd", "-v", "version 4.6.", nsd(folder.path(), address.port())?, &["-d", "-c"]),
            Who::Knot => ("knotd", "-V", "version 3.2.", knot(folder.path(), address.port())?, &["-c"]),
            Who::Bind => ("named", "-v", "BIND 9.18.", bind(folder.path(), address.port())?, &["-g", "-n", "1", "-c"]),
            Who::Mcdns => bail!("mcdns is no control of itself"),
        };
        let notes_hold = run(tool(program).arg(version_flag)).summary().contains(noted);
        let file = folder.path().join("settings");
        fs::write(&file, settings)?;
        let mut process = Process::start(tool(program).args(arguments).arg(&file).current_dir(folder.path()));
        for zone in ZONES {
            process.wait_until(&format!("{who} knows {}", zone.apex), |_| client::knows(address, zone.apex));
        }
        Ok(Self { _process: process, target: Target { who, address, notes_hold }, _folder: folder })
    }
}

fn nsd(folder: &Path, port: u16) -> anyhow::Result<String> {
    let home = folder.display();
    let mut text = format!(
        "server:\n  ip-address: 127.0.0.1@{port}\n  server-count: 1\n  username: \"\"\n  rrl-ratelimit: 0\n  \
         zonesdir: \"{home}\"\n  database: \"\"\n  pidfile: \"{home}/pid\"\n  xfrdfile: \"{home}/xfrd.state\"\n  \
         xfrdir: \"{home}\"\n  zonelistfile: \"{home}/zone.list\"\n  minimal-responses: yes\n  \
         ipv4-edns-size: 1232\n  nsid: \"ascii_{NSID}\"\n  answer-cookie: yes\n  cookie-secret: \"{COOKIE_SECRET}\"\n  \
         refuse-any: yes\nremote-control:\n  control-enable: no\n"
    );
    for key in KEYS {
        let (name, algorithm, secret) = (key.name.trim_end_matches('.'), key.algorithm, key.secret);
        write!(text, "key:\n  name: \"{name}\"\n  algorithm: {algorithm}\n  secret: \"{secret}\"\n")?;
    }
    for zone in ZONES {
        write!(text, "zone:\n  name: \"{}\"\n  zonefile: \"{}\"\n", zone.apex, zone.file())?;
        match zone.transfer {
            Transfer::Everybody => text.push_str("  provide-xfr: 127.0.0.0/8 NOKEY\n"),
            Transfer::Keys => {
                for key in KEYS {
                    writeln!(text, "  provide-xfr: 127.0.0.0/8 {}", key.name.trim_end_matches('.'))?;
                }
            }
            Transfer::Nobody => {}
        }
    }
    Ok(text)
}

fn knot(folder: &Path, port: u16) -> anyhow::Result<String> {
    let home = folder.display();
    let mut text = format!(
        "server:\n  listen: 127.0.0.1@{port}\n  rundir: \"{home}\"\n  identity: \"\"\n  version: \"\"\n  nsid: \"{NSID}\"\n  udp-workers: 1\n  \
         tcp-workers: 1\n  background-workers: 1\n  udp-max-payload: 1232\n  edns-client-subnet: on\n\
         database:\n  storage: \"{home}/db\"\n\
         log:\n  - target: stderr\n    any: warning\n\
         mod-cookies:\n  - id: default\n    secret: 0x{COOKIE_SECRET}\n\
         key:\n"
    );
    for key in KEYS {
        writeln!(text, "  - id: {}\n    algorithm: {}\n    secret: {}", key.name, key.algorithm, key.secret)?;
    }
    let ids: Vec<&str> = KEYS.iter().map(|key| key.name).collect();
    write!(
        text,
        "acl:\n  - id: everybody\n    address: 127.0.0.0/8\n    action: transfer\n  - id: keys\n    key: [{}]\n    \
         action: transfer\n\
         template:\n  - id: default\n    storage: \"{home}\"\n    journal-content: none\n    semantic-checks: off\n    \
         zonefile-sync: -1\n    global-module: mod-cookies/default\nzone:\n",
        ids.join(", ")
    )?;
    for zone in ZONES {
        writeln!(text, "  - domain: {}.\n    file: {}", zone.apex, zone.file())?;
        match zone.transfer {
            Transfer::Everybody => text.push_str("    acl: everybody\n"),
            Transfer::Keys => text.push_str("    acl: keys\n"),
            Transfer::Nobody => {}
        }
    }
    Ok(text)
}

fn bind(folder: &Path, port: u16) -> anyhow::Result<String> {
    let home = folder.display();
    let mut text = format!(
        "options {{\n  directory \"{home}\";\n  pid-file none;\n  session-keyfile none;\n  \
         listen-on port {port} {{ 127.0.0.1; }};\n  listen-on-v6 {{ none; }};\n  recursion no;\n  \
         minimal-responses no-auth;\n  minimal-any yes;\n  max-udp-size 1232;\n  edns-udp-size 1232;\n  \
         server-id \"{NSID}\";\n  version none;\n  hostname none;\n  notify no;\n  check-names primary ignore;\n  \
         check-integrity no;\n  allow-transfer {{ none; }};\n  allow-update {{ none; }};\n  answer-cookie yes;\n  \
         cookie-algorithm siphash24;\n  cookie-secret \"{COOKIE_SECRET}\";\n  dnssec-validation no;\n  \
         empty-zones-enable no;\n  max-records-per-type 0;\n  tcp-idle-timeout 50;\n}};\ncontrols {{ }};\n"
    );
    let mut keys = String::new();
    for key in KEYS {
        let (name, algorithm, secret) = (key.name, key.algorithm, key.secret);
        writeln!(text, "key \"{name}\" {{ algorithm {algorithm}; secret \"{secret}\"; }};")?;
        write!(keys, "key \"{name}\"; ")?;
    }
    for zone in ZONES {
        let allowed = match zone.transfer {
            Transfer::Everybody => "127.0.0.0/8;",
            Transfer::Keys => keys.as_str(),
            Transfer::Nobody => "none;",
        };
        writeln!(
            text,
            "zone \"{}\" {{ type primary; file \"{}\"; allow-transfer {{ {allowed} }}; }};",
            zone.apex,
            zone.file()
        )?;
    }
    Ok(text)
}
