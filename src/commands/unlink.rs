//! `mcdns unlink`.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use futures::future::join_all;
use mcdns_control::{
    copies,
    join::{MemberEndpoint, Planned},
    link::{Host, Site, SiteObjects, removal},
};
use mcdns_model::{
    ResourceKind,
    site::{SiteRole, config::SiteCopy},
};
use mcdns_sites::{Sites, config::sole_copies};
use tokio::time::{Instant, sleep, timeout};

use super::{
    Outcome,
    link::{Contexts, PAUSE, next_term},
    live, small_runtime,
};
use crate::{
    args::link::Unlink,
    output::{Output, Paint},
    settings::Settings,
};

/// How long a host may take to answer before it counts as unreachable.
const REACH_TIMEOUT: Duration = Duration::from_secs(10);

/// A site whose host answers.
struct Reached {
    name: String,
    host: Host,
    objects: SiteObjects,
}

/// One run of the command.
struct Unlinking<'a> {
    arguments: &'a Unlink,
    settings: &'a Settings,
    output: Output,
    contexts: Contexts,
}

/// Unlinks a site, or prints what would be done.
pub(super) fn unlink(arguments: &Unlink, settings: &Settings, output: Output) -> Result<Outcome> {
    let contexts = Contexts::read(&arguments.hosts, settings)?;
    small_runtime()?.block_on(Unlinking { arguments, settings, output, contexts }.run())
}

impl Unlinking<'_> {
    async fn run(&self) -> Result<Outcome> {
        let (name, system) = (&self.arguments.site, &self.contexts.namespace);
        let start = self.contexts.host(self.arguments.context.as_deref(), "--context")?;
        let known = start.sites().await.context("--context must name a site that is reachable")?;
        let is_server = known.get(name).is_some_and(Site::is_server);
        ensure!(
            !is_server || known.values().filter(|site| site.is_server()).count() > 1,
            "{name} is the last server\n  help: it works alone while it stays linked; to remove it, uninstall it"
        );
        let (mut remaining, unreached) = self.reach_all(start, known).await?;
        let leaving = remaining.iter().position(|site| site.name == *name).map(|index| remaining.remove(index));
        if is_server || remaining.iter().any(|site| site.objects.get(name).is_some_and(Site::is_server)) {
            self.hand_over(&remaining).await?;
        }

        let objects = removal(system, name);
        let mut has_deleted = false;
        if let Some(leaving) = &leaving {
            has_deleted |= self.delete(leaving, &objects).await?;
        }
        // The site of --context comes last, so that the same command can be repeated.
        for site in remaining.iter().rev() {
            has_deleted |= self.delete(site, &objects).await?;
        }
        if let Some(leaving) = &leaving {
            for other in leaving.objects.keys().filter(|other| *other != name) {
                has_deleted |= self.delete(leaving, &removal(system, other)).await?;
            }
        }

        for (site, error) in &unreached {
            let cause = error.root_cause();
            self.warn(&format!(
                "{site} was not reached, and keeps its side of the link: {cause}\n  help: when it is reachable, run \
                 `mcdns unlink {name} --context CONTEXT` with its context"
            ));
        }
        if !has_deleted {
            self.output.say(&format!("{name} is not linked; `mcdns sites` lists the sites"));
        } else if !self.arguments.dry_run {
            self.output.say(&format!("{name} is unlinked"));
        }
        Ok(if unreached.keys().all(|site| site == name) { Outcome::Fine } else { Outcome::Findings })
    }

    /// Returns the sites that may have objects of the link, with `start` first, and why the others do not answer.
    async fn reach_all(
        &self,
        start: Host,
        known: SiteObjects,
    ) -> Result<(Vec<Reached>, BTreeMap<String, anyhow::Error>)> {
        let name = &self.arguments.site;
        let is_agent = known.get(name).is_some_and(|site| !site.is_server());
        let identity = start.identity().await?;
        let own = match known.iter().find(|(_, site)| site.identity() == Some(identity.as_str())) {
            Some((own, _)) => own.clone(),
            // The host is not linked, or was restored into another cluster.
            None => start.site_name().await?,
        };
        let (mut reached, mut unreached) = (vec![Reached { name: own, host: start, objects: known }], BTreeMap::new());
        // An agent knows no other agent, so the second round asks the servers.
        for _ in 0..2 {
            let listed = reached.iter().flat_map(|site| site.objects.clone());
            let mut wanted: SiteObjects =
                listed.filter(|(other, site)| !is_agent || site.is_server() || other == name).collect();
            wanted.retain(|other, _| !unreached.contains_key(other) && reached.iter().all(|site| site.name != *other));
            let results = join_all(wanted.iter().map(|(other, site)| self.reach(other, site))).await;
            for (other, result) in wanted.into_keys().zip(results) {
                match result {
                    Ok(site) => reached.push(site),
                    Err(error) => drop(unreached.insert(other, error)),
                }
            }
        }
        Ok((reached, unreached))
    }

    /// Finds the context of a site by its name or URL, and verifies that it leads to the linked cluster.
    async fn reach(&self, name: &str, site: &Site) -> Result<Reached> {
        let kubeconfig = &self.contexts.kubeconfig;
        let has_url = |context| {
            MemberEndpoint::of(kubeconfig, context)
                .is_ok_and(|(found, _)| site.linked_url() == Some(found.url.as_str()))
        };
        let mut result = Err(anyhow!("the kubeconfig has no context for it"));
        for context in kubeconfig.contexts.iter().map(|context| context.name.as_str()) {
            if result.is_err() && (context == name || site.context() == Some(context) || has_url(context)) {
                let attempt = async {
                    let host = self.contexts.host(Some(context), "--context")?;
                    let identity = host.identity().await?;
                    ensure!(site.identity() == Some(identity.as_str()), "context {context} is another cluster");
                    Ok(Reached { name: name.to_owned(), objects: host.sites().await?, host })
                };
                result =
                    timeout(REACH_TIMEOUT, attempt).await.unwrap_or_else(|_| Err(anyhow!("it did not answer in time")));
            }
        }
        result
    }

    /// Moves the configuration and the coordinator role of the leaving server to a remaining one.
    async fn hand_over(&self, remaining: &[Reached]) -> Result<()> {
        let name = &self.arguments.site;
        let is_server = |site: &&Reached| site.objects.get(&site.name).is_some_and(Site::is_server);
        let servers: Vec<_> = remaining.iter().filter(is_server).collect();
        if servers.is_empty() {
            return self.unless_forced("no other server is reachable; name one with --context");
        }
        let Some(heir) = servers.iter().find(|server| server.objects.contains_key(name)) else { return Ok(()) };
        let sites = self.read(heir).await?;
        self.copy_configuration(heir, &sites).await?;

        // The term is also renewed for a coordinator that stays, because only the leaving site may have stored it.
        let staying = sites.roster.coordinator().map(|site| &**site).filter(|site| *site != name.as_str());
        let coordinator = staying.unwrap_or(&heir.name);
        if !self.arguments.dry_run {
            let term = next_term(&heir.objects, &sites.roster);
            for server in servers.iter().filter(|server| server.objects.contains_key(coordinator)) {
                server.host.set_coordinator(coordinator, term).await?;
            }
        }
        if staying.is_none() {
            self.output.say(&format!("{coordinator} becomes the coordinator"));
        }
        Ok(())
    }

    async fn copy_configuration(&self, heir: &Reached, sites: &Sites) -> Result<()> {
        let (name, target) = (self.arguments.site.as_str(), &heir.name);
        let has_report = sites.roster.peers().get(name).is_some_and(|peer| peer.report.is_some());
        if !has_report && heir.objects[name].has_reported() {
            return self.unless_forced(&format!("{target} cannot read the report of {name}; see `mcdns sites`"));
        }
        let mut copied = Vec::new();
        for copy in only_at(name, sites) {
            let key = &copy.content.key;
            let result = if self.arguments.dry_run {
                copies::manifest(&copy).map(drop)
            } else {
                copies::store(heir.host.client.clone(), &copy).await
            };
            match result {
                Err(reason) => self.unless_forced(&format!("{key} cannot be copied to {target}: {reason}"))?,
                Ok(()) if self.arguments.dry_run => self.output.print(&format!("{target}\tcopy\t{key}\n"))?,
                Ok(()) => {
                    self.output.say(&format!("copied {key} to {target}"));
                    copied.push(key.clone());
                }
            }
        }
        let deadline = Instant::now() + self.arguments.timeout;
        while !copied.is_empty() {
            sleep(PAUSE).await;
            let pending = only_at(name, &self.read(heir).await?);
            copied.retain(|key| pending.iter().any(|copy| copy.content.key == *key));
            if let Some(key) = copied.first().filter(|_| Instant::now() >= deadline) {
                return self.unless_forced(&format!("{target} has not reported {key}; check that its Pods run"));
            }
        }
        Ok(())
    }

    async fn read(&self, server: &Reached) -> Result<Sites> {
        Ok(Box::pin(live::sites_at(&server.host.client, &server.host.namespace, self.settings)).await?.1)
    }

    /// Deletes those of the objects that a site has, and returns whether it had any.
    async fn delete(&self, site: &Reached, objects: &[Planned]) -> Result<bool> {
        let mut had_any = false;
        for object in objects {
            if !self.arguments.dry_run {
                had_any |= site.host.delete(object).await?;
            } else if site.host.has(object).await? {
                self.output.print(&format!("{}\tdelete\t{object}\n", site.name))?;
                had_any = true;
            }
        }
        Ok(had_any)
    }

    /// Fails with a problem that would lose configuration, or with --force only warns of it.
    fn unless_forced(&self, problem: &str) -> Result<()> {
        if !self.arguments.force {
            let name = &self.arguments.site;
            bail!("{problem}\n  help: {name} stays linked; --force unlinks it and loses what only that site has");
        }
        self.warn(problem);
        Ok(())
    }

    fn warn(&self, text: &str) {
        self.output.say(&format!("{}: {text}", self.output.paint(Paint::Odd, "warning")));
    }
}

/// Returns the configuration in force that no other server has.
fn only_at(name: &str, sites: &Sites) -> Vec<SiteCopy> {
    let roster = &sites.roster;
    let servers = roster.peers().iter().filter(|(_, peer)| peer.link.role == SiteRole::Server);
    let reports =
        servers.map(|(site, peer)| (site, peer.report.as_ref())).chain([(roster.name(), roster.own_report())]);
    let reports = reports.filter_map(|(site, report)| Some((site.clone(), report?.clone()))).collect();
    let mut copies = sole_copies(name, &reports);
    copies.retain(|copy| {
        copy.content.key.kind != ResourceKind::Drain || !sites.operations.is_removed(&copy.content.key.name)
    });
    copies
}
