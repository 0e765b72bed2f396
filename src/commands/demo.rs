//! `mcdns demo`: serves a temporary copy of the built-in federation.

use std::{fs, io, net::SocketAddr, path::Path};

use anyhow::{Context as _, Result};

use super::Outcome;
use crate::{
    output::Output,
    settings::{Flags, Settings},
};

macro_rules! embed {
    ($($path:literal,)*) => {
        &[$(($path, include_str!(concat!("../../deploy/demo/two-regions/", $path)))),*]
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

/// Serves the demo until a signal arrives, then removes its directory.
pub(super) fn run(flags: Flags, output: Output) -> Result<Outcome> {
    let help = "cannot write the demo federation; set TMPDIR to a writable directory";
    let directory = tempfile::Builder::new().prefix("mcdns-demo-").tempdir().context(help)?;
    write_files(directory.path()).context(help)?;
    let settings = Settings::resolve(None, [], &Flags { directory: Some(directory.path().to_owned()), ..flags })?;
    super::run::run(&settings, output, |_, admin| next_steps(directory.path(), admin))
}

fn write_files(directory: &Path) -> io::Result<()> {
    FILES.iter().try_for_each(|(name, text)| {
        let file = directory.join(name);
        fs::create_dir_all(file.parent().unwrap_or(directory))?;
        fs::write(file, text)
    })
}

/// Commands to try after the first queries, ready to paste into another terminal.
fn next_steps(directory: &Path, admin: Option<SocketAddr>) -> Vec<String> {
    let program = quote(&std::env::current_exe().unwrap_or_else(|_| "mcdns".into()));
    let source = admin.map_or_else(|| quote(directory), |admin| format!("--admin '{admin}'"));
    let endpoints = quote(&directory.join("members/tokyo-1/web.yaml"));
    vec![
        "take the service down in Tokyo, then repeat the queries:".to_owned(),
        format!("  perl -pi -e 's/ready: true/ready: false/' {endpoints}"),
        "see why an answer changed:".to_owned(),
        format!("  {program} explain web.shop.galactic.svc.ap-northeast-1.example.com {source}"),
        format!("Ctrl-C stops the demo and removes {}", directory.display()),
    ]
}

/// Quotes a path for a POSIX shell.
fn quote(path: &Path) -> String {
    format!("'{}'", path.to_string_lossy().replace('\'', r"'\''"))
}
