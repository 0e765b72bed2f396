//! `mcdns link` and `mcdns coordinator`.

use std::{collections::BTreeSet, fmt::Write as _, time::Duration};

use anyhow::{Result, bail, ensure};
use kube::config::Kubeconfig;
use mcdns_control::{
    join::MemberEndpoint,
    link::{self, Host, Installation, LinkOptions, Plan, Site, SiteObjects, Step},
};
use mcdns_crds::site::inbox;
use mcdns_model::{
    check::{OneLine, with_help},
    collections::StableSort as _,
    command, help,
};
use mcdns_sites::Roster;
use tokio::time::{Instant, sleep};

use super::{Outcome, agent_limits, deleted_sites::sites_in_force, kube_clients, live, single_thread_runtime};
use crate::{
    args::link::{Coordinator, Link, SiteHosts},
    output::{Output, Paint},
    settings::Settings,
};

/// The interval between two checks while a command waits for a site.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// `link` warns about a token that expires within this time, because an outage of that length would prevent its
/// renewal.
const SHORT_TOKEN_LIFE: Duration = Duration::from_hours(7 * 24);

/// The operator's access to the hosts of all sites.
pub(super) struct Contexts {
    pub(super) kubeconfig: Kubeconfig,
    pub(super) namespace: String,
}

impl Contexts {
    pub(super) fn read(flags: &SiteHosts, settings: &Settings) -> Result<Self> {
        Ok(Self {
            kubeconfig: kube_clients::kubeconfig(flags.kubeconfig.as_deref(), "")?,
            namespace: kube_clients::namespace(flags.kubefed_namespace.as_deref(), settings),
        })
    }

    /// Returns the host of a context, by default the current one. Error messages tell the user to set it with `flag`.
    pub(super) fn host(&self, context: Option<&str>, flag: &str) -> Result<Host> {
        let context = kube_clients::context(&self.kubeconfig, context, flag)?;
        let client = kube_clients::client(&self.kubeconfig, context)?;
        Ok(Host { context: context.to_owned(), client, namespace: self.namespace.clone() })
    }
}

/// Links sites, or prints what would be written.
pub(super) fn link(arguments: &Link, settings: &Settings, output: Output) -> Result<Outcome> {
    ensure!(
        arguments.clusters.is_none() || arguments.agent.len() == 1,
        with_help("--clusters would let each agent report the clusters of the others", "link one agent at a time")
    );
    let contexts = Contexts::read(&arguments.hosts, settings)?;
    let as_warning = |text: &str| format!("{}: {text}", output.paint(Paint::Odd, "warning"));
    single_thread_runtime()?.block_on(async {
        let mut hosts = Vec::new();
        let mut endpoints = Vec::new();
        for context in
            arguments.servers.iter().chain(arguments.context.iter().filter(|one| !arguments.servers.contains(one)))
        {
            let (endpoint, warnings) = MemberEndpoint::for_kind(&contexts.kubeconfig, context, "Site")?;
            for warning in &warnings {
                output.say(&as_warning(warning));
            }
            hosts.push(contexts.host(Some(context), "CONTEXT")?);
            endpoints.push(endpoint);
        }
        for context in &arguments.agent {
            hosts.push(contexts.host(Some(context), "--agent")?);
        }
        let mut sites = Vec::new();
        for (index, host) in hosts.iter().enumerate() {
            let mut installation = host.installation(endpoints.get(index).cloned()).await?;
            installation.sites = sites_in_force(host, settings).await?;
            sites.push(installation);
        }
        let options = LinkOptions {
            clusters: arguments.clusters.clone(),
            namespaces: arguments.namespaces.clone(),
            all_namespaces: arguments.all_namespaces,
            replace: arguments.replace,
        };
        let plan = link::plan(&contexts.namespace, &sites, &options, unix_time())?;
        for agent in &plan.skipped_agents {
            let message = format!("{agent} reports only to the earlier servers");
            output.advise(&as_warning(&message), "link again, and name it with --agent");
        }
        let mut withdrawals = BTreeSet::new();
        for (host, site) in hosts.iter().zip(&sites) {
            if plan.sites[&site.name].is_server() {
                withdrawals.extend(agent_limits::withdrawals(host, site, &plan, settings).await?);
            } else {
                for warning in agent_limits::unknown_names(host, site, &options).await? {
                    output.say(&as_warning(&warning));
                }
            }
        }
        for withdrawal in &withdrawals {
            output.say(&as_warning(withdrawal));
        }
        ensure!(
            withdrawals.is_empty() || arguments.withdraw,
            with_help(
                "nothing was changed, because answers could lose addresses",
                "--clusters and --namespaces replace the earlier lists, so name all that should stay; if the loss is \
                 intended, add --withdraw"
            )
        );
        if arguments.dry_run {
            output.print(&describe(&plan, &sites, &contexts.namespace, arguments.output.is_some())?)?;
            return Ok(Outcome::Fine);
        }
        let progress = output.progress("linking");
        let result = async {
            let expires =
                link::apply(&hosts, &sites, &plan, arguments.non_expiring_token, &|step| progress.set_message(step))
                    .await?;
            progress.set_message("waiting for the first reports");
            await_reports(&hosts, &sites, arguments.timeout).await.map(|missing| (expires, missing))
        }
        .await;
        progress.finish_and_clear();
        let (expires, missing) = result?;
        if let Some(expires) = expires.filter(|end| *end < jiff::Timestamp::now() + SHORT_TOKEN_LIFE) {
            let message = format!(
                "a token expires at {expires}; mcdns renews it, but after an outage of that length you must link again"
            );
            output.advise(&as_warning(&message), "--non-expiring-token avoids that");
        }
        for site in &sites {
            output.say(&format!("{} is linked as {}", site.name, role(&plan.sites[&site.name])));
        }
        if missing.is_empty() {
            return Ok(Outcome::Fine);
        }
        let warnings: Vec<_> = missing.iter().map(|problem| as_warning(&OneLine(problem).to_string())).collect();
        let help = help!(
            "check that the Pods run and reach spec.apiEndpoint of each Site; they keep trying, and {} shows the \
             result",
            command!("mcdns sites")
        );
        output.advise(&warnings.join("\n"), help);
        Ok(Outcome::Findings)
    })
}

/// Waits until each server has the first report, with clusters and configuration, of each other site. Describes the
/// reports that are still missing after the timeout.
async fn await_reports(hosts: &[Host], sites: &[Installation], timeout: Duration) -> Result<Vec<String>> {
    let deadline = Instant::now() + timeout;
    let mut missing = Vec::new();
    while Instant::now() < deadline {
        missing = link::missing_reports(hosts, sites).await?;
        if missing.is_empty() {
            break;
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(missing)
}

fn role(site: &Site) -> String {
    if site.is_server() {
        return "a server".to_owned();
    }
    let namespaces = site.spec.namespaces.as_ref().map_or_else(|| "all".to_owned(), |names| names.join(", "));
    format!("an agent (clusters: {}; namespaces: {namespaces})", site.spec.clusters.join(", "))
}

/// Renders one line per step, or the objects grouped by the site that gets them.
fn describe(plan: &Plan, sites: &[Installation], namespace: &str, as_yaml: bool) -> Result<String> {
    let mut text = String::new();
    let mut steps = plan.steps.clone();
    if as_yaml {
        steps.stable_sort_by_key(|(index, _)| *index);
    }
    for (index, step) in steps {
        let site = &sites[index].name;
        let (verb, what) = match step {
            Step::Apply(object) if as_yaml => {
                // The site is also named in a label, because tools that split the output by cluster drop comments.
                let mut value = object.value();
                value["metadata"]["labels"]["mcdns.io/apply-at"] = site.as_str().into();
                for (key, mark) in mcdns_crds::NO_PRUNE {
                    value["metadata"]["annotations"][key] = mark.into();
                }
                write!(text, "---\n# {site}: {object}\n{}", serde_saphyr::to_string(&value)?)?;
                continue;
            }
            Step::Apply(object) => ("apply", object.to_string()),
            Step::Delete(object) => ("delete", object.to_string()),
            Step::Token(server) => ("apply", format!("Secret {namespace}/{}", inbox(&sites[server].name))),
        };
        if as_yaml {
            writeln!(text, "# {site}: `mcdns link` will {verb} {what}")?;
        } else {
            writeln!(text, "{site}\t{verb}\t{what}")?;
        }
    }
    Ok(text)
}

/// Makes a linked server the coordinator.
pub(super) fn coordinator(arguments: &Coordinator, settings: &Settings, output: Output) -> Result<Outcome> {
    let contexts = Contexts::read(&arguments.hosts, settings)?;
    let name = &arguments.site;
    single_thread_runtime()?.block_on(async {
        let host = contexts.host(arguments.context.as_deref(), "--context")?;
        let objects = sites_in_force(&host, settings).await?;
        if !objects.values().any(|site| site.is_server() && site.spec.secret_ref.is_none()) {
            bail!(with_help(format!("context {} is not a linked server", host.context), "name one with --context"));
        }
        let servers: Vec<_> = objects.iter().filter(|(_, site)| site.is_server()).map(|(name, _)| &**name).collect();
        if !servers.contains(&name.as_str()) {
            bail!(with_help(
                format!("{name} is not a linked server"),
                format!("the servers are {}", servers.join(", "))
            ));
        }
        let (_, sites) = live::sites_at(&host.client, &host.namespace, settings).await?;
        host.restore(&objects).await?;
        host.set_coordinator(name, next_term(&objects, &sites.roster)).await?;
        output.say(&format!("{name} is the coordinator; servers that are cut off learn that when they return"));
        Ok(Outcome::Fine)
    })
}

/// Returns the term for a new coordinator, which is above all known ones. The site with the highest term is the
/// coordinator.
///
/// The term is at least the current Unix time, so that the later change wins if the coordinator is changed on both
/// sides of a partition.
pub(super) fn next_term(objects: &SiteObjects, roster: &Roster) -> u64 {
    let reported = roster.highest_term().map(|(term, _)| term);
    let terms = objects.values().map(|site| site.spec.coordinator_term).chain(reported);
    terms.map(|term| term.saturating_add(1)).fold(unix_time(), u64::max)
}

fn unix_time() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_second()).unwrap_or(1)
}
