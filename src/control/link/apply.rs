//! Carries out the steps of `mcdns link` in the sites' host clusters, and checks that their reports arrive.
//!
//! Each site sends its report to every other *server* site. An *agent* site only sends, and receives no reports.

use jiff::Timestamp;

use super::{Host, Installation, LinkError, Plan, Site, Step, tokens::SiteToken};

/// Carries out a plan. Returns the earliest expiry time of the sites' tokens.
///
/// `hosts` and `sites` must be in the order that was used for planning. If `non_expiring` is `None`, tokens are
/// non-expiring only if an earlier link has already issued such a token.
pub async fn apply(
    hosts: &[Host],
    sites: &[Installation],
    plan: &Plan,
    mut non_expiring: Option<bool>,
    progress: &dyn Fn(String),
) -> Result<Option<Timestamp>, LinkError> {
    let token = |holder: usize, server: usize| SiteToken {
        holder: (&hosts[holder], &sites[holder].name),
        server: (&hosts[server], &sites[server].name),
    };
    // A server identifies a report's author by the namespace that the report is in. So before any write, check that no
    // unrelated namespace or other cluster-scoped object has a name that the link needs.
    for (index, step) in &plan.steps {
        match step {
            Step::Apply(object) if object.namespace().is_none() => hosts[*index].check_available(object).await?,
            Step::Token(at) if non_expiring.is_none() => {
                non_expiring = token(*index, *at).is_non_expiring().await?.then_some(true);
            }
            _ => {}
        }
    }
    for (host, site) in hosts.iter().zip(sites) {
        host.restore(&site.sites).await?;
        if !site.is_server() {
            record_unlinks(host, site, plan).await?;
        }
    }
    let mut expiries = Vec::new();
    for (index, step) in &plan.steps {
        let (host, name) = (&hosts[*index], &sites[*index].name);
        match step {
            Step::Apply(object) => {
                progress(format!("{object} in {name}"));
                host.apply(object).await?;
            }
            Step::Delete(object) => {
                host.delete(object).await?;
            }
            Step::Token(at) => {
                let expires = token(*index, *at).ensure(non_expiring == Some(true)).await?;
                expiries.extend(expires.parse::<Timestamp>().ok());
            }
        }
    }
    Ok(expiries.into_iter().min())
}

/// Records in an agent's host which servers the plan removes. Agents read no reports, so they cannot find out
/// otherwise.
async fn record_unlinks(host: &Host, agent: &Installation, plan: &Plan) -> Result<(), LinkError> {
    for (name, site) in agent.sites.iter().filter(|(name, _)| !plan.sites.contains_key(*name)) {
        if let Some(own) = host.sites().await?.get(&agent.name) {
            host.note_unlink(own, name, site.spec.epoch).await?;
        }
    }
    Ok(())
}

/// Describes each report that a server has not accepted yet, with the reasons that both ends give.
pub async fn missing_reports(hosts: &[Host], sites: &[Installation]) -> Result<Vec<String>, LinkError> {
    let objects = futures::future::try_join_all(hosts.iter().map(Host::sites)).await?;
    let mut missing = Vec::new();
    for (server, at_server) in sites.iter().zip(&objects).filter(|(site, _)| site.is_server()) {
        for (author, at_author) in sites.iter().zip(&objects).filter(|(site, _)| site.name != server.name) {
            if at_server.get(&author.name).is_some_and(Site::has_reported) {
                continue;
            }
            let mut parts = vec![format!("{} has no report of {}", server.name, author.name)];
            for (site, kind) in [(at_author.get(&server.name), "Delivered"), (at_server.get(&author.name), "Ready")] {
                let conditions = site.into_iter().flat_map(|site| &site.status.conditions);
                let failed = conditions.filter(|condition| condition.kind == kind && condition.status == "False");
                parts.extend(failed.map(|condition| condition.message.clone()));
            }
            missing.push(parts.join("; "));
        }
    }
    Ok(missing)
}
