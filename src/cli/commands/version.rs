//! `mcdns version`: prints the versions of this program and of a running server.

use anyhow::Result;
use mcdns_model::check::OneLine;
use serde::Serialize;

use super::{Outcome, server_choice::ServerChoice};
use crate::{args, output::Output, settings::Settings};

#[derive(Serialize)]
struct Versions {
    client: Build,
    #[serde(skip_serializing_if = "Option::is_none")]
    server: Option<Build>,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
struct Build {
    version: String,
    commit: String,
}

/// Prints the version of this program, and that of the server that `mcdns status` would ask.
pub(super) fn version(arguments: &args::Version, settings: &Settings, output: Output) -> Result<Outcome> {
    let choice = ServerChoice::of(&arguments.server, settings, output);
    let metrics = (!arguments.client).then(|| choice.cluster_first()?.metrics());
    let server = match metrics {
        None => None,
        Some(Ok(metrics)) => Some(Build::in_metrics(&metrics)),
        Some(Err(error)) if choice.has_flags() => return Err(error),
        Some(Err(error)) => {
            output.say(&format!("note: no server can be asked: {error}"));
            None
        }
    };
    let client = Build { version: env!("CARGO_PKG_VERSION").to_owned(), commit: env!("SOURCE_COMMIT").to_owned() };
    let versions = Versions { client, server };
    let text = if let Some(notation) = arguments.output.notation() {
        notation.format(&versions)?
    } else {
        let server = versions.server.map(|server| server.line("server"));
        versions.client.line("client") + &server.unwrap_or_default()
    };
    output.print(&text)?;
    Ok(Outcome::Fine)
}

impl Build {
    /// Reads the metric `mcdns_build_info`, which servers of earlier releases have too.
    fn in_metrics(metrics: &str) -> Self {
        let labels = metrics.lines().find_map(|line| line.strip_prefix("mcdns_build_info{")).unwrap_or_default();
        let label = |name: &str| {
            let value = labels.split_once(&format!("{name}=\"")).and_then(|(_, rest)| rest.split('"').next());
            value.unwrap_or("unknown").to_owned()
        };
        Self { version: label("version"), commit: label("commit") }
    }

    fn line(&self, role: &str) -> String {
        format!("{role}: {} ({})\n", OneLine(&self.version), OneLine(&self.commit))
    }
}
