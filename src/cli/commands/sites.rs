//! `mcdns sites`, and whether a host is linked.

use anyhow::{Result, bail};
use http::Method;
use kube::Client;
use mcdns_admin::internal::SiteSummary;
use mcdns_control::orders::{Linkage, OrderStore};
use mcdns_model::check::OneLine;
use mcdns_runtime::now;
use mcdns_sources::internal::read_report;

use super::{
    Outcome,
    admin_port::{AdminPort, SHORT_TIMEOUT},
    kube_clients, live, single_thread_runtime,
};
use crate::{args, output::Output, settings::Settings};

const GRANT_HELP: &str = "grant list on sites.mcdns.io in the system namespace";

/// Finds out whether a host is linked, for a command that changes it. Roles that predate Sites lack the right to list
/// them, so that is an error only if the site's report shows a link.
pub(super) async fn linkage(client: &Client, namespace: &str, settings: &Settings, output: Output) -> Result<Linkage> {
    let linkage = OrderStore::new(client, namespace).linkage().await?;
    if linkage == Linkage::Unknown {
        match read_report(client, namespace, &settings.kubernetes.lease_name.value).await {
            Ok(Some(report)) if report.site.is_some() => {
                bail!("this site is linked, but the host does not let you list its Sites\n  help: {GRANT_HELP}")
            }
            Ok(Some(_)) => return Ok(Linkage::Unlinked),
            _ => output.say(&format!(
                "warning: cannot tell whether this site is linked, so only its own objects change\n  help: {GRANT_HELP}"
            )),
        }
    }
    Ok(linkage)
}

/// Lists the linked sites, from the objects of the host or as one server sees them.
pub(super) fn sites(arguments: &args::Sites, settings: &Settings, output: Output) -> Result<Outcome> {
    let has_host = live::is_preferred(&arguments.host, settings) || live::is_configured(settings);
    let sites: Vec<SiteSummary> = if has_host && arguments.admin.is_none() {
        single_thread_runtime()?.block_on(at_host(&arguments.host, settings))?
    } else {
        AdminPort::at(arguments.admin.as_deref(), settings)?.request(Method::GET, "sites", &[], SHORT_TIMEOUT)?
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

async fn at_host(host: &args::Host, settings: &Settings) -> Result<Vec<SiteSummary>> {
    let namespace = kube_clients::namespace(host.kubefed_namespace.as_deref(), settings);
    let client = kube_clients::host(host, settings, "; or name a server with --admin ADDR:PORT").await?;
    if OrderStore::new(&client, &namespace).linkage().await? == Linkage::Unknown {
        bail!("the host does not let you list its Sites\n  help: {GRANT_HELP}");
    }
    Ok(SiteSummary::all(&live::sites_at(&client, &namespace, settings).await?.1))
}
