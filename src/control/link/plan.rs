//! Plans `mcdns link` without any I/O: which objects to write in each site's host cluster, and in which order.
//!
//! A *server* site receives the reports of all other sites, and an *agent* site only sends its own. A site gets an
//! *epoch* when it is linked: a number above that of every earlier link. The server with the highest `coordinatorTerm`
//! is the coordinator.

use mcdns_crds::site::{FIRST_SERVER_ANNOTATION, ReportReference, Role, SecretReference, SiteSpec, inbox};
use mcdns_model::{collections::StableSort as _, command, help};

use super::{
    CONTEXT_ANNOTATION, IDENTITY_ANNOTATION, LinkError, Site, SiteObjects, has_unlinked,
    objects::{Account, Objects},
    refuse, removal,
};
use crate::join::{MemberEndpoint, Planned, objects::JOINED_SERVER_ANNOTATION};

/// The installation in one host.
#[derive(Debug, Clone, Default)]
pub struct Installation {
    /// `site.name`.
    pub name: String,
    pub(super) context: String,
    /// The UID of `kube-system`.
    pub(super) identity: String,
    /// How other sites reach the host; `None` for an agent.
    pub(super) endpoint: Option<MemberEndpoint>,
    /// The setting `site.join`: the server was installed to join existing sites.
    pub(super) joins: bool,
    /// The name of the leader's Lease.
    pub(super) lease: String,
    pub(super) pods: Account,
    /// The names of the KubeFedClusters.
    pub clusters: Vec<String>,
    /// The Sites in the host.
    pub sites: SiteObjects,
}

impl Installation {
    pub(super) fn is_server(&self) -> bool {
        self.endpoint.is_some()
    }

    fn role(&self) -> Role {
        if self.is_server() { Role::Server } else { Role::Agent }
    }

    fn knows(&self, other: &Self) -> bool {
        self.sites.contains_key(&other.name)
    }

    /// Whether the site was unlinked while it was unreachable, so that its Sites are outdated.
    fn missed_its_unlink(&self, all: &[Self]) -> bool {
        let mut servers = all.iter().filter(|other| other.is_server() && other.name != self.name);
        self.knows(self)
            && servers.clone().any(|server| self.knows(server) && server.knows(server))
            && !servers.any(|server| server.knows(self))
    }
}

/// The flags of `mcdns link`. If `clusters` or `namespaces` is `None`, a linked agent keeps its current list.
#[derive(Debug, Clone, Default)]
pub struct LinkOptions {
    /// The clusters that the named agents may report.
    pub clusters: Option<Vec<String>>,
    /// The namespaces that the named agents may report.
    pub namespaces: Option<Vec<String>>,
    /// Whether the named agents may report all namespaces again.
    pub all_namespaces: bool,
    /// Whether a new cluster may replace the linked site with the same name.
    pub replace: bool,
}

/// One change in a host.
#[derive(Debug, Clone, PartialEq)]
pub enum Step {
    /// Creates or updates an object.
    Apply(Planned),
    /// Deletes an object, if it exists.
    Delete(Planned),
    /// Stores a token for the server with this index, unless the stored one is valid.
    Token(usize),
}

/// What a link does.
#[derive(Debug, Clone, PartialEq)]
pub struct Plan {
    /// The Sites after the link, without the fields for connecting to their API servers.
    pub sites: SiteObjects,
    /// The steps, each with the index of its installation.
    pub steps: Vec<(usize, Step)>,
    /// Linked agents that the command line omits, and that therefore get no token for a new server.
    pub skipped_agents: Vec<String>,
}

/// Plans the link of these installations. `now` is the Unix time in seconds.
pub fn plan(system: &str, all: &[Installation], options: &LinkOptions, now: u64) -> Result<Plan, LinkError> {
    let known = known_sites(all);
    check(all, &known, options)?;
    let sites = wanted_sites(system, all, &known, options, now)?;
    let servers = || all.iter().enumerate().filter(|(_, site)| site.is_server());
    let mut steps = Vec::new();
    for (index, host) in all.iter().enumerate() {
        let outdated = host.sites.keys().filter(|name| !sites.contains_key(*name));
        // Delete the Site last, so that a repeated command still finds the other objects after an interruption.
        let objects = outdated.flat_map(|name| removal(system, name).into_iter().rev());
        steps.extend(objects.map(|object| (index, Step::Delete(object))));
    }
    for (index, site) in all.iter().enumerate() {
        let (objects, role) = (Objects { system, name: &site.name }, site.role());
        steps.extend(objects.rights(role, &site.pods).into_iter().map(|object| (index, Step::Apply(object))));
        for (at, server) in servers().filter(|(at, _)| *at != index) {
            if server.sites.get(&site.name).is_some_and(|old| is_replaced(old, site)) {
                // The site's cluster was rebuilt. Deleting its ServiceAccount revokes the old cluster's tokens.
                steps.push((at, Step::Delete(objects.account())));
            }
            steps.extend(objects.inbox(role, &server.pods).into_iter().map(|object| (at, Step::Apply(object))));
            steps.push((index, Step::Token(at)));
        }
    }
    let mut own = Vec::new();
    for (index, host) in all.iter().enumerate() {
        for (name, site) in &sites {
            let objects = Objects { system, name };
            if *name == host.name {
                own.push((std::cmp::Reverse(site.spec.coordinator_term), index, objects.site(site)));
            } else if let Some(endpoint) =
                all.iter().find(|one| one.name == *name).and_then(|one| one.endpoint.as_ref())
            {
                let site = with_connection(name, site, endpoint, host.sites.get(name));
                steps.push((index, Step::Apply(objects.site(&site))));
            } else if host.is_server() {
                steps.push((index, Step::Apply(objects.site(site))));
            }
        }
    }
    own.stable_sort_by_key(|(term, index, _)| (*term, *index));
    steps.extend(own.into_iter().map(|(_, index, object)| (index, Step::Apply(object))));
    let is_skipped = |name: &&String| {
        all.iter().all(|site| site.name != **name) && servers().any(|(_, server)| !server.sites.contains_key(*name))
    };
    Ok(Plan { skipped_agents: sites.keys().filter(is_skipped).cloned().collect(), sites, steps })
}

/// Merges the Site objects of all servers. If copies differ, the highest epoch wins, then the highest
/// `coordinatorTerm`, then the server that comes first in `all`.
fn known_sites(all: &[Installation]) -> SiteObjects {
    let rank = |site: &Site| (site.spec.epoch, site.spec.coordinator_term);
    let mut known = SiteObjects::new();
    for server in all.iter().filter(|site| site.is_server() && !site.missed_its_unlink(all)) {
        for (name, site) in &server.sites {
            let has_ended = all.iter().any(|one| one.is_server() && has_unlinked(&one.sites, name, site.spec.epoch));
            if !has_ended && known.get(name).is_none_or(|other| rank(site) > rank(other)) {
                known.insert(name.clone(), site.clone());
            }
        }
    }
    known
}

fn is_replaced(old: &Site, new: &Installation) -> bool {
    old.identity().is_some_and(|identity| identity != new.identity)
}

fn check(all: &[Installation], known: &SiteObjects, options: &LinkOptions) -> Result<(), LinkError> {
    if all.len() < 2 {
        return refuse("a link needs two sites", "name the context of another server, or of an agent with --agent");
    }
    for (index, site) in all.iter().enumerate() {
        let Installation { name, context, identity, .. } = site;
        if let Some(other) = all[..index].iter().find(|other| other.name == *name) {
            let problem = format!("the contexts {} and {context} both have the site {name}", other.context);
            return refuse(problem, "name each cluster once, and install each with its own site.name");
        }
        let is_renamed = |(old, found): &(&String, &Site)| *old != name && found.identity() == Some(identity.as_str());
        if let Some((old, _)) = known.iter().find(is_renamed) {
            let problem = format!("context {context} is linked as {old}, but its site.name is {name}");
            return refuse(problem, help!("restore the name, or first run {}", command!("mcdns unlink {}", old)));
        }
        match known.get(name) {
            Some(old) if old.spec.role != site.role() => {
                return refuse(
                    format!("{name} is linked in another role"),
                    help!("first run {}", command!("mcdns unlink {}", name)),
                );
            }
            Some(old) if is_replaced(old, site) && !options.replace => {
                let problem = format!("the linked site {name} is another cluster than that of context {context}");
                return refuse(problem, "choose another site.name, or use --replace if the cluster was rebuilt");
            }
            _ => {}
        }
        // The command must name all linked servers. If an agent knows none of the named linked servers, check against
        // its own Sites, so that it is not moved to unrelated servers by mistake.
        let has_known_server =
            all.iter().any(|server| server.is_server() && server.knows(server) && site.knows(server));
        let linked = if site.is_server() || has_known_server { known } else { &site.sites };
        let is_left_out =
            |(name, found): &(&String, &Site)| found.is_server() && all.iter().all(|one| one.name != **name);
        if let Some((server, _)) = linked.iter().find(is_left_out) {
            let help =
                help!("name the contexts of all servers; if it is gone, run {}", command!("mcdns unlink {}", server));
            return refuse(format!("the linked server {server} is not named"), help);
        }
    }
    let first: Vec<_> = all.iter().filter(|site| site.is_server() && !site.joins).map(|site| &*site.name).collect();
    if first.len() > 1 {
        let problem =
            format!("{} were installed without site.join, so each acts as the first site", first.join(" and "));
        return refuse(problem, "upgrade all but the original server with --set site.join=true");
    }
    Ok(())
}

fn wanted_sites(
    system: &str,
    all: &[Installation],
    known: &SiteObjects,
    options: &LinkOptions,
    now: u64,
) -> Result<SiteObjects, LinkError> {
    // A new epoch must exceed all earlier epochs, including those of unlinked sites. The publishing lease, which
    // selects the site that writes to a provider, relies on that order.
    let earlier = all.iter().filter(|site| site.is_server()).flat_map(|server| server.sites.values());
    let earlier = earlier.flat_map(|site| site.unlinked().map(|(_, epoch)| epoch).chain([site.spec.epoch]));
    let mut next_epoch = earlier.map(|epoch| epoch.saturating_add(1)).fold(now, u64::max);
    let has_coordinator = known.values().any(|site| site.spec.coordinator_term > 0);
    let servers = || all.iter().filter(|site| site.is_server());
    // The first server's name server is called `ns1`, which must not change. So keep an earlier choice, else take the
    // server without `site.join`. Only an initial link falls back to the order on the command line.
    let first = servers()
        .find(|site| known.get(&site.name).is_some_and(Site::is_first))
        .or_else(|| servers().find(|site| !site.joins))
        .or_else(|| servers().next().filter(|_| !has_coordinator));
    let is_first = |site: &Installation| first.is_some_and(|first| first.name == site.name);
    let mut sites = known.clone();
    for site in sites.values_mut() {
        site.metadata.annotations.retain(|key, _| key == IDENTITY_ANNOTATION || key == CONTEXT_ANNOTATION);
    }
    // A new server waits for the sites with lower epochs. Assign the first server's epoch first, so that all others
    // wait for it.
    let mut ordered: Vec<_> = all.iter().collect();
    ordered.stable_sort_by_key(|site| (!site.is_server(), !is_first(site)));
    for installation in ordered {
        let name = &installation.name;
        let site = sites.entry(name.clone()).or_default();
        if site.context().is_none() || is_replaced(site, installation) {
            site.metadata.annotations.insert(CONTEXT_ANNOTATION.to_owned(), installation.context.clone());
        }
        site.metadata.annotations.insert(IDENTITY_ANNOTATION.to_owned(), installation.identity.clone());
        if is_first(installation) {
            site.metadata.annotations.insert(FIRST_SERVER_ANNOTATION.to_owned(), "true".to_owned());
        }
        let old = std::mem::take(&mut site.spec);
        let spec = &mut site.spec;
        (spec.role, spec.namespace, spec.epoch) = (installation.role(), inbox(name), old.epoch);
        let is_new = !known.contains_key(name);
        if is_new {
            spec.epoch = next_epoch;
            next_epoch += 1;
        }
        if installation.is_server() {
            spec.coordinator_term = old.coordinator_term.max(u64::from(!has_coordinator && is_first(installation)));
            spec.report_ref = Some(ReportReference { name: installation.lease.clone(), namespace: system.to_owned() });
            continue;
        }
        let default = if is_new { &installation.clusters } else { &old.clusters };
        spec.clusters.clone_from(options.clusters.as_ref().unwrap_or(default));
        spec.namespaces = options.namespaces.clone().or(old.namespaces).filter(|_| !options.all_namespaces);
        if spec.clusters.is_empty() {
            let help = "install it with hostMember.name, or name its clusters with --clusters";
            return refuse(format!("the agent {name} has no cluster to report"), help);
        }
    }
    Ok(sites)
}

/// Returns the kubeconfig's proxy. If that is on the operator's machine, the Site keeps any other proxy that it has.
fn proxy_url<'a>(endpoint: &'a MemberEndpoint, existing: Option<&'a Site>) -> Option<&'a str> {
    let of_kubeconfig = endpoint.proxy.as_deref()?;
    let of_site = existing.map(|old| old.spec.proxy_url.as_str());
    endpoint.stored_proxy().or(of_site.filter(|url| *url != of_kubeconfig))
}

/// Adds a server's connection settings. Keeps the existing settings if the operator has edited `apiEndpoint`.
fn with_connection(name: &str, site: &Site, endpoint: &MemberEndpoint, existing: Option<&Site>) -> Site {
    let mut site = site.clone();
    let is_edited =
        |old: &&Site| old.identity() == site.identity() && old.linked_url() != Some(old.spec.api_endpoint.as_str());
    let (url, connection) = match existing.filter(|old| !old.spec.api_endpoint.is_empty()).filter(is_edited) {
        Some(old) => (old.linked_url().unwrap_or(&endpoint.url), old.spec.clone()),
        None => (
            endpoint.url.as_str(),
            SiteSpec {
                api_endpoint: endpoint.url.clone(),
                ca_bundle: endpoint.ca_bundle().unwrap_or_default(),
                disabled_tls_validations: endpoint.insecure.then(|| "*".to_owned()).into_iter().collect(),
                proxy_url: proxy_url(endpoint, existing).unwrap_or_default().to_owned(),
                ..SiteSpec::default()
            },
        ),
    };
    site.metadata.annotations.insert(JOINED_SERVER_ANNOTATION.to_owned(), url.to_owned());
    let SiteSpec { api_endpoint, ca_bundle, disabled_tls_validations, proxy_url, .. } = connection;
    let secret_ref = Some(SecretReference { name: inbox(name) });
    site.spec = SiteSpec { api_endpoint, ca_bundle, disabled_tls_validations, proxy_url, secret_ref, ..site.spec };
    site
}
