//! `mcdns findings`: the findings of a running server.

use anyhow::Result;
use mcdns_admin::ReportedFinding;
use mcdns_model::check::Finding;

use super::{Outcome, server_choice::ServerChoice};
use crate::{args, output::Output, settings::Settings};

/// Prints the findings of one replica, in the formats of `mcdns check`.
pub(super) fn findings(arguments: &args::Findings, settings: &Settings, output: Output) -> Result<Outcome> {
    let choice = ServerChoice { admin: arguments.admin.as_deref(), host: &arguments.host, settings, output };
    let mut port = choice.cluster_first()?;
    if arguments.output.notation().is_none() {
        port = choice.with_flags(port);
    }
    let query = [("severity", arguments.severity.clone()), ("namespace", arguments.namespace.clone())];
    let reported: Vec<ReportedFinding> = port.request_all("findings", &query)?;
    let shown = reported.iter().filter(|one| !one.repeated);
    let findings: Vec<Finding> = shown.map(|one| Finding::from(one.clone())).collect();
    match arguments.output.notation() {
        Some(notation) => output.print_data(notation, &reported)?,
        None if findings.is_empty() => {
            let filter = arguments.severity.as_ref().map(|severity| format!(" of severity {severity}"));
            let namespace = arguments.namespace.as_ref().map(|namespace| format!(" in namespace {namespace}"));
            let filters = filter.unwrap_or_default() + &namespace.unwrap_or_default();
            output.say(&format!("no findings{filters} at {}", port.describe()));
        }
        None => output.print(&findings.iter().map(|one| output.finding(one) + "\n").collect::<String>())?,
    }
    Ok(Outcome::of(&findings))
}
