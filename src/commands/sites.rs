//! `mcdns sites`.

use anyhow::{Result, bail};
use http::Method;
use mcdns_admin::internal::SiteSummary;
use mcdns_model::check::OneLine;
use mcdns_runtime::now;

use super::{
    Outcome,
    admin_port::{AdminPort, QUICK},
    live,
};
use crate::{args, output::Output, settings::Settings};

/// Lists the linked sites, from the objects of the host or as one server sees them.
pub(super) fn sites(arguments: &args::Sites, settings: &Settings, output: Output) -> Result<Outcome> {
    let has_host = live::is_preferred(&arguments.host, settings) || live::is_configured(settings);
    let sites: Vec<SiteSummary> = if has_host && arguments.admin.is_none() {
        SiteSummary::all(&live::load_sites(&arguments.host, settings, output)?.1)
    } else {
        AdminPort::at(arguments.admin.as_deref(), settings)?.ask(Method::GET, "sites", &[], QUICK)?
    };
    if sites.iter().any(|site| site.local && site.role == "agent") {
        bail!("this site is an agent, which receives no reports\n  help: name a server site with --context");
    }
    match arguments.output {
        args::Output::Json => output.print(&(serde_json::to_string_pretty(&sites)? + "\n"))?,
        args::Output::Text if sites.is_empty() => output.say("this site is not linked; see `mcdns link --help`"),
        args::Output::Text => {
            let row = |site: &SiteSummary| site.cells(now()).map(|cell| OneLine(&cell).to_string()).to_vec();
            let (headings, rows) = (SiteSummary::COLUMNS.map(str::to_uppercase), sites.iter().map(row));
            output.print(&output.table(&headings.each_ref().map(String::as_str), &rows.collect::<Vec<_>>()))?;
        }
    }
    for (_, problem) in sites.iter().filter_map(SiteSummary::problem) {
        output.say(&format!("warning: {}", OneLine(&problem)));
    }
    Ok(Outcome::Fine)
}
