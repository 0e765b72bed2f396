//! Runs the conformance cases against any server that has the test zones. Use it when you work on a case or a server.
//!
//! ```text
//! conformance zones FOLDER                 writes the zone files into FOLDER
//! conformance ask nsd [rfc4592.txt …]      starts a reference server and tests it
//! conformance ask 127.0.0.1:5300           tests a running server
//! ```

use std::{
    io::{self, Write},
    net::SocketAddr,
    path::PathBuf,
    process::ExitCode,
};

use anyhow::bail;
use clap::Parser;
use conformance::{Target, Who, controls::Control, zones};

/// Tests a name server for conformance with the RFCs
#[derive(Debug, Parser)]
enum Command {
    /// Write the zone files that the cases need
    Zones {
        /// The output directory
        folder: PathBuf,
    },
    /// Run the cases against a server
    Ask {
        /// nsd, knot, bind, or the address of a running server, which is expected to behave like mcdns
        server: String,
        /// Case files, such as rfc1035.txt; the default is all of them
        files: Vec<String>,
    },
}

fn main() -> anyhow::Result<ExitCode> {
    let (server, files) = match Command::parse() {
        Command::Zones { folder } => {
            zones::write(&folder)?;
            return Ok(ExitCode::SUCCESS);
        }
        Command::Ask { server, files } => (server, files),
    };
    let mut cases = conformance::cases()?;
    cases.retain(|case| files.is_empty() || files.iter().any(|file| file == case.file));
    if cases.is_empty() {
        bail!("there are no such cases");
    }
    let control = match server.as_str() {
        "nsd" => Some(Control::start(Who::Nsd)?),
        "knot" => Some(Control::start(Who::Knot)?),
        "bind" => Some(Control::start(Who::Bind)?),
        _ => None,
    };
    let target = match &control {
        Some(control) => control.target,
        None => Target { who: Who::Mcdns, address: server.parse::<SocketAddr>()?, notes_hold: true },
    };
    let report = conformance::run(&target, &cases);
    writeln!(io::stdout(), "{report}")?;
    Ok(if report.failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
