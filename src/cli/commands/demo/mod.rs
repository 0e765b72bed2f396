//! `mcdns demo`: serves a temporary copy of the built-in federation, with one service that has real backends.

mod backends;

use std::{fs, io, net::SocketAddr, path::Path};

use anyhow::{Context as _, Result};

use self::backends::Backend;
use super::Outcome;
use crate::{
    output::Output,
    settings::{Flags, Settings},
};

macro_rules! embed {
    ($($path:literal,)*) => {
        &[$(($path, include_str!(concat!("../../../../deploy/demo/two-regions/", $path)))),*]
    };
}

/// Path and content of each file. A test compares the list with the directory.
const FILES: &[(&str, &str)] = embed![
    "host/clusters.yaml",
    "host/domain.yaml",
    "host/shop.yaml",
    "hosts",
    "members/ohio-1/checkout.yaml",
    "members/ohio-1/nodes.yaml",
    "members/ohio-1/storefront.yaml",
    "members/ohio-1/web.yaml",
    "members/ohio-2/nodes.yaml",
    "members/ohio-2/web.yaml",
    "members/tokyo-1/nodes.yaml",
    "members/tokyo-1/storefront.yaml",
    "members/tokyo-1/web.yaml",
];

/// The name of the service with backends.
const HELLO: &str = "hello.example.com";
/// Probes stay on loopback, even if the user gives a record with documentation addresses a health check.
const VARIABLES: [(&str, &str); 4] = [
    ("MCDNS_SOURCES_DISCOVERY_FROM", "labels"),
    ("MCDNS_SOURCES_DISCOVERY_DOMAIN", "galactic"),
    ("MCDNS_ALLOW_LOOPBACK_TARGETS", "true"),
    ("MCDNS_PROBES_ALLOWED_NETWORKS", "127.0.0.0/8,::1/128"),
];

/// Serves the demo until a signal arrives, then removes its directory.
pub(super) fn run(flags: Flags, output: Output) -> Result<Outcome> {
    let help = "cannot write the demo federation; set TMPDIR to a writable directory";
    let directory = tempfile::Builder::new().prefix("mcdns-demo-").tempdir().context(help)?;
    write_files(directory.path()).context(help)?;
    let backends = backends::start(&directory.path().join("backends")).context("cannot start the demo's backends")?;
    write_hello(directory.path(), &backends).context(help)?;
    for (cluster, address) in backends::CLUSTERS.iter().zip(["192.0.2.80", "198.51.100.80"]) {
        let text = include_str!("labelled.yaml").replace("$ADDRESS", address);
        fs::write(directory.path().join(format!("members/{cluster}/api.yaml")), text).context(help)?;
    }
    let flags = Flags { directory: Some(directory.path().to_owned()), ..flags };
    let settings = Settings::resolve(None, VARIABLES.map(|(name, value)| (name.into(), value.into())), &flags)?;
    let redirects = backends.each_ref().map(|backend| (backend.published, backend.address));
    super::run::run(&settings, output, &redirects, |dns, admin| next_steps(directory.path(), &backends, dns, admin))
}

fn write_files(directory: &Path) -> io::Result<()> {
    FILES.iter().try_for_each(|(name, text)| {
        let file = directory.join(name);
        fs::create_dir_all(file.parent().unwrap_or(directory))?;
        fs::write(file, text)
    })
}

/// Writes the objects of the service that has the backends as its load balancers.
fn write_hello(directory: &Path, backends: &[Backend; 2]) -> io::Result<()> {
    let fill = |template: &str, Backend { published, .. }: &Backend| {
        template.replace("$PORT", &published.port().to_string()).replace("$ADDRESS", &published.ip().to_string())
    };
    for (cluster, backend) in backends::CLUSTERS.iter().zip(backends) {
        fs::write(
            directory.join(format!("members/{cluster}/hello.yaml")),
            fill(include_str!("service.yaml"), backend),
        )?;
    }
    fs::write(directory.join("host/hello.yaml"), fill(include_str!("record.yaml"), &backends[0]))
}

/// Commands to try after the first queries, ready to paste into another terminal.
fn next_steps(
    directory: &Path,
    backends: &[Backend; 2],
    dns: Option<SocketAddr>,
    admin: Option<SocketAddr>,
) -> Vec<String> {
    let program = quote(&std::env::current_exe().unwrap_or_else(|_| "mcdns".into()));
    let source = admin.map_or_else(|| quote(directory), |admin| format!("--admin '{admin}'"));
    let endpoints = quote(&directory.join("members/tokyo-1/web.yaml"));
    let [ohio, tokyo] = backends;
    let marker = quote(&backends[0].marker);
    let server = dns.map_or_else(String::new, |dns| format!("@{} -p {} ", dns.ip(), dns.port()));
    let note = if ohio.address == ohio.published {
        String::new()
    } else {
        format!(", which stand in for {} and {}", ohio.published.ip(), tokyo.published.ip())
    };
    let mut lines = vec![
        format!(
            "{HELLO} has HTTP backends in Ohio (http://{}) and Tokyo (http://{}){note}:",
            ohio.address, tokyo.address
        ),
        format!("  dig {server}+short {HELLO} A"),
        "stop the backend in Ohio, wait 2 s and repeat the query; then start it again:".to_owned(),
        format!("  rm {marker}"),
        format!("  touch {marker}"),
        "a client rule sends the network 203.0.113.0/24 to Tokyo:".to_owned(),
        format!("  dig {server}+short {HELLO} A +subnet=203.0.113.0/24"),
        "take the service web down in Tokyo, then repeat the first queries:".to_owned(),
        format!("  perl -pi -e 's/ready: true/ready: false/' {endpoints}"),
        "see why an answer changed:".to_owned(),
        format!("  {program} explain web.shop.galactic.svc.ap-northeast-1.example.com {source}"),
        "see the names that the label mcdns.io/publish gives to a Service:".to_owned(),
        format!("  {program} explain service/api -n shop {source}"),
    ];
    if let Some(admin) = admin {
        lines.push(format!("watch it in the console at http://{admin}/, or in a terminal:"));
        lines.push(format!("  {program} status {source}"));
    }
    lines.push(format!("Ctrl-C stops the demo and removes {}", directory.display()));
    lines
}

/// Quotes a path for a POSIX shell.
fn quote(path: &Path) -> String {
    format!("'{}'", path.to_string_lossy().replace('\'', r"'\''"))
}
