//! `mcdns sites`, and a check for other commands of whether a host is linked.
//!
//! Each linked site writes a *report* of its clusters and configuration to the host of every server. A site is *silent*
//! if its reports have stopped arriving.

use anyhow::{Result, bail};
use http::Method;
use kube::Client;
use mcdns_admin::{SiteContact, SiteSummary};
use mcdns_control::orders::{Linkage, OrderStore};
use mcdns_model::{
    check::{Help, OneLine, with_help},
    command, help,
};
use mcdns_runtime::now;
use mcdns_sources::read_report;

use super::{
    Outcome,
    admin_port::{AdminPort, SHORT_TIMEOUT},
    kube_clients, live,
    server_choice::ServerChoice,
    single_thread_runtime,
};
use crate::{args, output::Output, settings::Settings};

const GRANT_HELP: &str = "grant list on sites.mcdns.io in the system namespace";

pub(super) fn one_way_help() -> Help {
    help!("run {} with the context of that site", command!("mcdns status --context CONTEXT"))
}

/// Finds out whether a host is linked, for a command that changes it. RBAC roles from older versions lack the right to
/// list Site objects, so a refusal is an error only if the site's report shows a link.
pub(super) async fn linkage(client: &Client, namespace: &str, settings: &Settings, output: Output) -> Result<Linkage> {
    let linkage = OrderStore::new(client, namespace).linkage().await?;
    if linkage == Linkage::Unknown {
        match read_report(client, namespace, &settings.kubernetes.lease_name.value).await {
            Ok(Some(report)) if report.site.is_some() => {
                bail!(with_help("this site is linked, but the host does not let you list its Sites", GRANT_HELP))
            }
            Ok(Some(_)) => return Ok(Linkage::Unlinked),
            _ => output
                .advise("warning: cannot tell whether this site is linked, so only its own objects change", GRANT_HELP),
        }
    }
    Ok(linkage)
}

/// Lists the linked sites, from the objects of the host or as one server sees them.
pub(super) fn sites(arguments: &args::Sites, settings: &Settings, output: Output) -> Result<Outcome> {
    let sites = read(ServerChoice { admin: arguments.admin.as_deref(), host: &arguments.host, settings, output })?;
    if sites.iter().any(|site| site.local && site.role == "agent") {
        bail!(with_help("this site is an agent, which receives no reports", "name a server site with --context"));
    }
    match arguments.output.notation() {
        Some(notation) => output.print_data(notation, &sites)?,
        None if sites.is_empty() => output.say("this site is not linked; see `mcdns link --help`"),
        None => {
            let row = |site: &SiteSummary| site.cells(now()).map(|cell| OneLine(&cell).to_string()).to_vec();
            let headings = SiteSummary::COLUMNS.map(str::to_uppercase);
            let rows = sites.iter().map(row);
            output.print(&output.table(&headings.each_ref().map(String::as_str), &rows.collect::<Vec<_>>()))?;
        }
    }
    for (_, problem) in sites.iter().filter_map(SiteSummary::problem) {
        output.say(&format!("warning: {}", OneLine(&problem)));
    }
    Ok(Outcome::Fine)
}

fn read(choice: ServerChoice<'_>) -> Result<Vec<SiteSummary>> {
    let ServerChoice { admin, host, settings, output } = choice;
    let ask = |port: AdminPort| port.request::<Vec<SiteSummary>>(Method::GET, "sites", &[], SHORT_TIMEOUT);
    if admin.is_some() || !(live::is_preferred(host, settings) || live::is_configured(settings)) {
        return ask(choice.local_first()?);
    }
    let stored = match at_host(host, settings) {
        Ok(stored) => stored,
        Err(error) => {
            return ask(choice
                .local()
                .inspect(|_| choice.note_skipped(&error))
                .inspect(|port| choice.announce(port))
                .ok_or(error)?);
        }
    };
    choice.announce_host();
    // A replica also reads the hosts of the other servers, so it may have current reports of a site that looks silent
    // in this host.
    if stored.iter().any(|site| site.contact == SiteContact::Silent)
        && let Ok(heard) = AdminPort::in_cluster(host, settings).and_then(ask)
    {
        for message in one_way_links(&stored, &heard) {
            output.advise(&format!("warning: {message}"), one_way_help());
        }
        return Ok(heard);
    }
    Ok(stored)
}

/// Describes the sites whose reports still reach a replica, although they no longer write to its host cluster.
pub(super) fn one_way_links(stored: &[SiteSummary], heard: &[SiteSummary]) -> Vec<String> {
    let is_heard = |name: &str| heard.iter().any(|site| site.name == name && site.contact != SiteContact::Silent);
    let silent = stored.iter().filter(|site| site.contact == SiteContact::Silent && is_heard(&site.name));
    silent
        .map(|site| {
            format!("site {} cannot write to this host, so the link works in one direction only", OneLine(&site.name))
        })
        .collect()
}

/// The sites as the objects in the host show them.
pub(super) fn at_host(host: &args::Host, settings: &Settings) -> Result<Vec<SiteSummary>> {
    single_thread_runtime()?.block_on(read_host(host, settings))
}

async fn read_host(host: &args::Host, settings: &Settings) -> Result<Vec<SiteSummary>> {
    let namespace = kube_clients::namespace(host.kubefed_namespace.as_deref(), settings);
    let client = kube_clients::host(host, settings, "; or name a server with --admin ADDR:PORT").await?;
    if OrderStore::new(&client, &namespace).linkage().await? == Linkage::Unknown {
        bail!(with_help("the host does not let you list its Sites", GRANT_HELP));
    }
    Ok(SiteSummary::all(&live::sites_at(&client, &namespace, settings).await?.1))
}

#[cfg(test)]
mod tests {
    use super::{
        SiteContact::{Heard, Silent},
        *,
    };

    #[test]
    fn a_link_is_one_way_only_if_the_server_hears_a_site_that_is_silent_at_the_host() {
        let site = |contact| [SiteSummary { name: "tokyo".to_owned(), contact, ..SiteSummary::default() }];
        for (stored, heard, warnings) in [(Silent, Heard, 1), (Silent, Silent, 0), (Heard, Heard, 0)] {
            assert_eq!(one_way_links(&site(stored), &site(heard)).len(), warnings);
        }
    }
}
