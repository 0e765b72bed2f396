//! Collects the checklist of `mcdns status`. The command itself checks the Pods, CRDs, leader and local cordons in the
//! host cluster, and gets the other checks from a server's *overview* (`/api/v1/overview`).

use anyhow::Result;
use http::Method;
use mcdns_admin::{ClusterSummary, overview::Overview};
use mcdns_control::{installation, replicas::ReplicaError};
use mcdns_model::{
    check::checklist::{Check, HEALTHY_CONDITION, INSTALLATION_CONDITION, Verdict},
    command, help,
};
use mcdns_runtime::Topic;

use crate::commands::{
    admin_port::{AdminPort, SHORT_TIMEOUT, is_unavailable, unready_reason},
    kube_clients,
    server_choice::ServerChoice,
    single_thread_runtime, sites,
};

/// The name of the check that shows the leader's verdict on the namespaces, when the queried replica is not the leader.
const LEADER_NAMESPACES: &str = "namespaces at the leader";

/// The flags that limit what the command shows.
#[derive(Clone, Copy)]
pub(super) struct Filter<'a> {
    pub(super) view: Option<&'a str>,
    pub(super) scope: Option<&'a str>,
    pub(super) namespace: Option<&'a str>,
    /// Whether long lists are shown in full.
    pub(super) shows_all: bool,
}

/// The checklist, and the server that contributed to it.
pub(super) struct Report {
    pub(super) checks: Vec<Check>,
    /// An error if no server could be asked.
    pub(super) server: Result<(AdminPort, Overview)>,
    /// Whether mcdns is installed in the host cluster. If so, the command never falls back to a local server.
    is_installed: bool,
    /// Whether the Pods are fine, but no replica has answered.
    pub(super) is_server_unreachable: bool,
    /// Why the current context could not be used.
    pub(super) skipped: Option<anyhow::Error>,
}

/// Returns the checks that `filter` selects. The overview's verdicts include the checks of the host cluster.
pub(super) fn gather(choice: ServerChoice<'_>, filter: Filter<'_>) -> Result<Report> {
    let mut report = find(choice, filter)?;
    let Ok((_, overview)) = &mut report.server else { return Ok(report) };
    let verdicts = &mut overview.verdicts;
    for check in &report.checks {
        let verdict =
            if check.name == LEADER_NAMESPACES { &mut verdicts.namespaces } else { &mut verdicts.installation };
        *verdict = check.verdict.max(*verdict);
    }
    report.checks.retain(|check| {
        let scope = if check.name == LEADER_NAMESPACES { "namespaces" } else { "installation" };
        filter.namespace.is_none() && filter.scope.is_none_or(|wanted| wanted == scope)
    });
    report.checks.append(&mut overview.checks);
    Ok(report)
}

/// Finds a server and queries it. The server's own checks stay in its overview, and are not yet in `checks`.
fn find(choice: ServerChoice<'_>, filter: Filter<'_>) -> Result<Report> {
    let local = |port| {
        let (port, overview) = ask(port, choice, filter)?;
        let mut checks = Vec::new();
        // Inside a Pod, the local server may be a follower, which knows nothing about the publishers.
        if !overview.leader && choice.admin.is_none() && std::env::var_os("KUBERNETES_SERVICE_HOST").is_some() {
            checks.extend(leader(choice).unwrap_or_default());
        }
        Ok(Report {
            checks,
            server: Ok((port, overview)),
            is_installed: false,
            is_server_unreachable: false,
            skipped: None,
        })
    };
    if choice.prefers_cluster() {
        return match in_cluster(choice, filter) {
            Ok(report) if report.is_installed => Ok(report),
            other => match choice.local() {
                Some(port) => Ok(Report { skipped: other.and_then(|report| report.server).err(), ..local(port)? }),
                None => other,
            },
        };
    }
    let port =
        if choice.admin.is_some() { AdminPort::at(choice.admin, choice.settings) } else { choice.checked_local() };
    match port.and_then(local) {
        Err(error) if choice.has_cluster() && is_unavailable(&error) => {
            in_cluster(choice, filter).ok().filter(|report| report.is_installed).ok_or(error)
        }
        other => other,
    }
}

fn in_cluster(choice: ServerChoice<'_>, filter: Filter<'_>) -> Result<Report> {
    let ServerChoice { host, settings, .. } = choice;
    let namespace = kube_clients::namespace(host.kubefed_namespace.as_deref(), settings);
    let (pods, crds) = single_thread_runtime()?.block_on(async {
        let client = kube_clients::host(host, settings, "; or name a server with --admin ADDR:PORT").await?;
        anyhow::Ok((
            installation::check_pods(&client, &namespace, unready_reason).await?,
            installation::check_crds(&client).await,
        ))
    })?;
    let is_installed = pods.is_some();
    let pods = pods.unwrap_or_else(|| {
        let mut check = Check::new("Pods", "");
        let help = "install the chart, or choose the host cluster with --context";
        check.add(Verdict::Error, "mcdns has no Pod or workload in the namespaces that you can list", help);
        check
    });
    let has_pods = pods.verdict != Verdict::Error;
    let mut checks = vec![crds, pods];
    let mut server = match AdminPort::in_cluster(host, settings).and_then(|port| ask(port, choice, filter)) {
        Err(error) if !is_unavailable(&error) => return Err(error),
        server => server,
    };
    if server.as_ref().map_or(has_pods, |(_, overview)| !overview.leader) {
        checks.extend(leader(choice).unwrap_or_default());
    }
    let flags = choice.flags(None);
    for check in &mut checks {
        check.add_flags(&flags);
    }
    let mut is_server_unreachable = false;
    if let Ok((_, overview)) = &mut server {
        checks.extend(local_cordons(choice));
        if let Some(links) =
            overview.checks.iter_mut().find(|check| check.name == Topic::Links.name() && !overview.sites.is_empty())
        {
            for message in sites::one_way_links(&sites::at_host(host, settings).unwrap_or_default(), &overview.sites) {
                links.add(Verdict::Warning, message, sites::one_way_help());
            }
            overview.verdicts.installation = overview.verdicts.installation.max(links.verdict);
        }
    } else if has_pods
        && server.as_ref().is_err_and(|error| matches!(error.downcast_ref(), Some(ReplicaError::NotFound)))
    {
        checks.push(Check::new("agent", "the Pods have no admin port; a server site checks their reports"));
    } else if has_pods {
        is_server_unreachable = true;
        let mut check = Check::new("server", "");
        check.add(
            Verdict::Error,
            "no replica can be asked, so the other checks are missing",
            "see the error on standard error",
        );
        checks.push(check);
    }
    Ok(Report { checks, server, is_installed, is_server_unreachable, skipped: None })
}

/// Returns a check with a warning for each cordon or uncordon that applies to a single replica, if there are any.
fn local_cordons(choice: ServerChoice<'_>) -> Option<Check> {
    let flags = choice.flags(None);
    let mut check = Check::new("local cordons", "");
    for port in AdminPort::of_all_replicas(choice.host, choice.settings).ok()? {
        // The check of the Pods reports a replica that is down.
        let clusters = port.clusters().unwrap_or_default();
        for ClusterSummary { name, cordoned, .. } in clusters.iter().filter(|cluster| cluster.cordon_overridden) {
            let cordon = command!("mcdns cordon {}", name);
            let uncordon = command!("mcdns uncordon {}", name);
            let (request, apply, end) =
                if *cordoned { ("cordon", cordon, uncordon) } else { ("uncordon", uncordon, cordon) };
            let message =
                format!("{} has a local {request} of {name}, which overrides the annotation", port.describe());
            let help = help!("run {} to apply it to all replicas, or {} to end it", apply, end);
            check.add(Verdict::Warning, message, help.with_flags(&flags));
        }
    }
    (check.verdict != Verdict::Ok).then_some(check)
}

fn leader(ServerChoice { host, settings, .. }: ServerChoice<'_>) -> Option<Vec<Check>> {
    let namespace = kube_clients::namespace(host.kubefed_namespace.as_deref(), settings);
    single_thread_runtime().ok()?.block_on(async {
        let client = kube_clients::host(host, settings, "").await.ok()?;
        let own = installation::check_leader(&client, &namespace, INSTALLATION_CONDITION).await?;
        let mut all = installation::check_leader(&client, &namespace, HEALTHY_CONDITION).await?;
        if all.verdict <= own.verdict {
            return Some(vec![own]);
        }
        LEADER_NAMESPACES.clone_into(&mut all.name);
        Some(vec![own, all])
    })
}

fn ask(port: AdminPort, choice: ServerChoice<'_>, filter: Filter<'_>) -> Result<(AdminPort, Overview)> {
    let query = [
        ("view", filter.view),
        ("scope", filter.scope),
        ("namespace", filter.namespace),
        ("all", filter.shows_all.then_some("true")),
    ];
    let port = choice.with_flags(port);
    let overview: Overview = port.request(
        Method::GET,
        "overview",
        &query.map(|(key, value)| (key, value.map(str::to_owned))),
        SHORT_TIMEOUT,
    )?;
    Ok((port, overview))
}
