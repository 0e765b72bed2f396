//! `mcdns findings`: the findings of a running server.

use anyhow::Result;
use http::Method;
use mcdns_admin::{Page, internal::ReportedFinding};
use mcdns_model::check::{Diagnostic, Finding};

use super::{Outcome, admin_port::SHORT_TIMEOUT, server_choice::ServerChoice};
use crate::{args, output::Output, settings::Settings};

/// The largest page that the API allows.
const PAGE_SIZE: usize = 1000;

/// Prints the findings of one replica, in the formats of `mcdns check`.
pub(super) fn findings(arguments: &args::Findings, settings: &Settings, output: Output) -> Result<Outcome> {
    let choice = ServerChoice { admin: arguments.admin.as_deref(), host: &arguments.host, settings, output };
    let port = choice.cluster_first()?;
    let (mut reported, mut next) = (Vec::new(), Some(0_usize));
    while let Some(offset) = next {
        let query = [
            ("severity", arguments.severity.clone()),
            ("offset", Some(offset.to_string())),
            ("limit", Some(PAGE_SIZE.to_string())),
        ];
        let page: Page<ReportedFinding> = port.request(Method::GET, "findings", &query, SHORT_TIMEOUT)?;
        reported.extend(page.items);
        next = page.next_offset.filter(|next| *next > offset);
    }
    let findings: Vec<Finding> = reported.iter().map(|one| Diagnostic::from(one.clone()).finding).collect();
    match arguments.output {
        args::Output::Json => output.print(&(serde_json::to_string_pretty(&reported)? + "\n"))?,
        args::Output::Text if findings.is_empty() => {
            let filter = arguments.severity.as_ref().map(|severity| format!(" of severity {severity}"));
            output.say(&format!("no findings{} at {}", filter.unwrap_or_default(), port.describe()));
        }
        args::Output::Text => {
            let flags = choice.flags(Some(&port));
            let complete =
                |one: &Finding| Finding { help: one.help.as_ref().map(|help| flags.complete(help)), ..one.clone() };
            output.print(&findings.iter().map(|one| output.finding(&complete(one)) + "\n").collect::<String>())?;
        }
    }
    Ok(Outcome::of(&findings))
}
