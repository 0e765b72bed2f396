//! `mcdns unlink`: removes a site from its link. If the site is a server, its configuration and its coordinator role
//! first move to another server.
//!
//! Each host has a Site object for every site that it is linked with, and the *epoch* in that object identifies one
//! link. Sites exchange their configuration in *reports* (SiteReports), so the last report of the leaving site provides
//! its configuration even if the site is unreachable.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use futures::future::join_all;
use mcdns_control::{
    copies,
    join::{MemberEndpoint, Planned},
    link::{Host, Site, SiteObjects, has_unlinked, removal},
};
use mcdns_model::{
    ResourceKind,
    check::{Help, suggestion, with_help},
    collections::{CollectBTree as _, SortedMap, StableSort as _},
    command, help,
    report::SiteReport,
    site::{
        SiteName, Statement, StatementKey,
        config::{self, SiteCopy},
    },
};
use mcdns_sites::{
    Sites,
    config::{sole_copies, sole_tombstones},
};
use tokio::time::{Instant, sleep, timeout};

use super::{
    Outcome,
    deleted_sites::{own_header, sites_in_force},
    link::{Contexts, POLL_INTERVAL, next_term},
    live, single_thread_runtime,
};
use crate::{
    args::link::Unlink,
    output::{Output, Paint},
    settings::Settings,
};

/// How long a host may take to answer before it counts as unreachable.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// A site whose host answers.
struct ConnectedSite {
    name: String,
    host: Host,
    objects: SiteObjects,
}

impl ConnectedSite {
    /// Its own Site, if it is a linked server.
    fn as_server(&self) -> Option<&Site> {
        self.objects.get(&self.name).filter(|site| site.is_server())
    }
}

/// One run of the command.
struct UnlinkCommand<'a> {
    arguments: &'a Unlink,
    settings: &'a Settings,
    output: Output,
    contexts: Contexts,
}

/// Unlinks a site, or prints what would be done.
pub(super) fn unlink(arguments: &Unlink, settings: &Settings, output: Output) -> Result<Outcome> {
    let contexts = Contexts::read(&arguments.hosts, settings)?;
    single_thread_runtime()?.block_on(UnlinkCommand { arguments, settings, output, contexts }.run())
}

impl UnlinkCommand<'_> {
    async fn run(&self) -> Result<Outcome> {
        let name = &self.arguments.site;
        let system = &self.contexts.namespace;
        let start = self.contexts.host(self.arguments.context.as_deref(), "--context")?;
        let known =
            sites_in_force(&start, self.settings).await.context("--context must name a site that is reachable")?;
        let is_server =
            known.get(name).is_some_and(|site| site.is_server() && !has_unlinked(&known, name, site.spec.epoch));
        ensure!(
            !is_server || known.values().filter(|site| site.is_server()).count() > 1,
            with_help(
                format!("{name} is the last server"),
                "it works alone while it stays linked; to remove it, uninstall it"
            )
        );
        let (mut remaining, unreached) = self.connect_all(start, known).await?;
        if !self.arguments.dry_run {
            for site in &remaining {
                site.host.restore(&site.objects).await?;
            }
        }
        let leaving = remaining.iter().position(|site| site.name == *name).map(|index| remaining.remove(index));
        let is_server = is_server || remaining.iter().any(|site| site.objects.get(name).is_some_and(Site::is_server));
        if is_server {
            self.hand_over(&remaining, &unreached).await?;
        }

        self.record_unlink(&remaining, leaving.as_ref()).await?;
        let objects = removal(system, name);
        let mut has_deleted = false;
        if let Some(leaving) = &leaving {
            let keeps_site = !self.end_own_link(leaving).await?;
            has_deleted |= self.delete(leaving, &objects[usize::from(keeps_site)..]).await? || keeps_site;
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

        let is_recorded = self.arguments.force && remaining.iter().any(|site| site.as_server().is_some());
        if !has_deleted && !is_recorded && leaving.is_none() {
            self.ensure_was_unlinked(&remaining).await?;
        }
        for (site, error) in &unreached {
            let cause = error.root_cause();
            self.warn_with_help(
                &format!("{site} was not reached, and keeps its side of the link: {cause}"),
                help!(
                    "when it is reachable, run {} with its context",
                    command!("mcdns unlink {} --no-copy --context CONTEXT", name)
                ),
            );
        }
        match (has_deleted, self.arguments.dry_run) {
            (true, true) => {}
            (true, false) => self.output.say(&format!("{name} is unlinked")),
            (false, false) if is_recorded => {
                self.output.say(&format!("{name} has no Site, and is recorded as unlinked"));
            }
            (false, _) => self.output.say(&format!("{name} is not linked; there is nothing to delete")),
        }
        if is_server && !self.arguments.dry_run {
            self.warn_with_help(
                &format!(
                    "{name} keeps its DNSSEC keys and provider credentials; with site.join, its Pods become unready \
                     and get no more queries once they see the unlink"
                ),
                "check that it is no longer in the delegation, and uninstall it; if you no longer control it, replace \
                 those secrets",
            );
        }
        Ok(if unreached.keys().all(|site| site == name) { Outcome::Fine } else { Outcome::Findings })
    }

    /// Tells the leaving site that it is unlinked, and returns whether its own Site may be deleted. That Site must stay
    /// while the site's report has links, because a new Pod would otherwise assume that the Sites were deleted by
    /// mistake, and keep the links.
    async fn end_own_link(&self, ConnectedSite { name, host, objects }: &ConnectedSite) -> Result<bool> {
        if self.arguments.dry_run {
            return Ok(true);
        }
        let Some(own) = objects.get(name) else { return Ok(true) };
        host.note_unlink(own, name, own.spec.epoch).await?;
        let deadline = Instant::now() + self.arguments.timeout;
        while !own_header(host, self.settings).await.is_ok_and(|header| header.is_none_or(|one| one.links.is_empty())) {
            if Instant::now() >= deadline {
                self.warn_with_help(
                    &format!(
                        "no Pod of {name} has confirmed the unlink, so its own Site stays there, marked as unlinked"
                    ),
                    "delete that Site after the Pods have run, or together with the SiteReports",
                );
                return Ok(false);
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(true)
    }

    /// Checks a name that has no Site. Fails unless a server has recorded that this site was unlinked.
    async fn ensure_was_unlinked(&self, reached: &[ConnectedSite]) -> Result<()> {
        let name = self.arguments.site.as_str();
        let servers: Vec<_> = reached.iter().filter(|site| site.as_server().is_some()).collect();
        ensure!(
            !servers.is_empty(),
            with_help(format!("there is no Site {name}, and no linked server was reached"), "name one with --context")
        );
        if reached.iter().filter_map(ConnectedSite::as_server).flat_map(Site::unlinked).any(|(other, _)| other == name)
        {
            return Ok(());
        }
        // Reports also have the links that were ended at other servers.
        let reports = newest_reports(&self.read(&servers).await?);
        let known: BTreeSet<_> =
            reached.iter().flat_map(|site| site.objects.keys()).map(String::as_str).collect_btree();
        ensure!(
            reports.values().filter_map(|report| report.site.as_ref()).any(|header| header.unlinked.contains_key(name)),
            with_help(
                format!("there is no Site {name}; {}", suggestion(name, known, "sites")),
                "if a restore has lost that Site, --force records the site as unlinked"
            )
        );
        Ok(())
    }

    /// Records the leaving site's epoch as unlinked at the remaining sites. Deleting a Site alone does not end a link.
    async fn record_unlink(&self, remaining: &[ConnectedSite], leaving: Option<&ConnectedSite>) -> Result<()> {
        if self.arguments.dry_run {
            return Ok(());
        }
        let copies = remaining.iter().chain(leaving).filter_map(|site| site.objects.get(&self.arguments.site));
        // An epoch is the Unix time at which the site was linked.
        let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        let epoch = copies.map(|site| site.spec.epoch).max().or(self.arguments.force.then_some(now));
        let Some(epoch) = epoch else { return Ok(()) };
        for (site, own) in remaining.iter().filter_map(|site| Some((site, site.objects.get(&site.name)?))) {
            site.host.note_unlink(own, &self.arguments.site, epoch).await?;
        }
        Ok(())
    }

    /// Connects to the sites that may have objects of the link. Returns the reachable ones, with `start` first, and an
    /// error for each of the others.
    async fn connect_all(
        &self,
        start: Host,
        known: SiteObjects,
    ) -> Result<(Vec<ConnectedSite>, SortedMap<String, anyhow::Error>)> {
        let name = &self.arguments.site;
        let is_agent = known.get(name).is_some_and(|site| !site.is_server());
        let identity = start.identity().await?;
        let own = match known.iter().find(|(_, site)| site.identity() == Some(identity.as_str())) {
            Some((own, _)) => own.clone(),
            // The host is not linked, or was restored into another cluster.
            None => start.site_name().await?,
        };
        let mut reached = vec![ConnectedSite { name: own, host: start, objects: known }];
        let mut unreached = SortedMap::new();
        // An agent knows no other agent, so the second round asks the servers.
        for _ in 0..2 {
            let listed = reached.iter().flat_map(|site| site.objects.clone());
            let mut wanted: SiteObjects =
                listed.filter(|(other, site)| !is_agent || site.is_server() || other == name).collect();
            wanted.retain(|other, _| !unreached.contains_key(other) && reached.iter().all(|site| site.name != *other));
            let results = join_all(wanted.iter().map(|(other, site)| self.connect(other, site))).await;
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
    async fn connect(&self, name: &str, site: &Site) -> Result<ConnectedSite> {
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
                    Ok(ConnectedSite {
                        name: name.to_owned(),
                        objects: sites_in_force(&host, self.settings).await?,
                        host,
                    })
                };
                result = timeout(CONNECT_TIMEOUT, attempt)
                    .await
                    .unwrap_or_else(|_| Err(anyhow!("it did not answer in time")));
            }
        }
        result
    }

    /// Moves the configuration and the coordinator role of the leaving server to a remaining one.
    async fn hand_over(&self, remaining: &[ConnectedSite], unreached: &SortedMap<String, anyhow::Error>) -> Result<()> {
        let name = &self.arguments.site;
        let servers: Vec<_> = remaining.iter().filter(|site| site.as_server().is_some()).collect();
        if servers.is_empty() && !self.arguments.no_copy {
            return self.fail_unless_forced("no other server is reachable; name one with --context");
        }
        // A server that missed an earlier run still has the site's last report. Copying that again would undo deletions.
        let has_ended = |link: &Site| servers.iter().any(|one| has_unlinked(&one.objects, name, link.spec.epoch));
        let mut linked = servers.clone();
        linked.retain(|server| server.objects.get(name).is_some_and(|link| !has_ended(link)));
        let Some(successor) = linked.first() else { return Ok(()) };
        let states = self.read(&linked).await?;
        if !self.arguments.no_copy {
            let is_server = |other: &str| servers.iter().any(|one| one.objects.get(other).is_some_and(Site::is_server));
            if let Some((other, error)) = unreached.iter().find(|(other, _)| *other != name && is_server(other)) {
                let cause = error.root_cause();
                self.fail_unless_forced(&format!(
                    "{other} was not reached, and may have a newer report of {name}: {cause}"
                ))?;
            }
            self.copy_configuration(&linked, &states).await?;
        }
        let sites = &states[0];

        // The site with the highest term number is the coordinator. A coordinator that stays gets a new term too,
        // because its current one may be stored only at the leaving site.
        let staying = sites.roster.coordinator().map(|site| &**site).filter(|site| *site != name.as_str());
        let coordinator = staying.unwrap_or(&successor.name);
        if !self.arguments.dry_run {
            let term = next_term(&successor.objects, &sites.roster);
            for server in servers.iter().filter(|server| server.objects.contains_key(coordinator)) {
                server.host.set_coordinator(coordinator, term).await?;
            }
        }
        if staying.is_none() {
            self.output.say(&format!("{coordinator} becomes the coordinator"));
        }
        Ok(())
    }

    /// Copies the configuration that only the leaving site has to the first of `servers`. `states` has each server's
    /// data about the linked sites.
    async fn copy_configuration(&self, servers: &[&ConnectedSite], states: &[Sites]) -> Result<()> {
        let name = self.arguments.site.as_str();
        let successor = servers[0];
        let target = &successor.name;
        let is_known = match newest_reports(states).get(name) {
            Some(report) => report.site.as_ref().is_some_and(|header| header.is_complete),
            None => !servers.iter().any(|server| server.objects[name].has_reported()),
        };
        if !is_known {
            self.fail_unless_forced(&help!(
                "no server has a complete report of {name}; see {}",
                command!("mcdns sites")
            ))?;
        }
        let mut copied = Vec::new();
        for copy in configuration_only_at(name, states) {
            let key = &copy.content.key;
            let result = if overwrites_edit(&copy, &states[0]) {
                Err("that site has not reported its own version yet; check that its Pods run".to_owned())
            } else if self.arguments.dry_run {
                copies::manifest(&copy).map(drop)
            } else {
                copies::store(successor.host.client.clone(), &copy).await
            };
            match result {
                Err(reason) => self.fail_unless_forced(&format!("{key} cannot be copied to {target}: {reason}"))?,
                Ok(()) if self.arguments.dry_run => self.output.print(&format!("{target}\tcopy\t{key}\n"))?,
                Ok(()) => {
                    self.output.say(&format!("copied {key} to {target}"));
                    copied.push(key.clone());
                }
            }
        }
        // A tombstone in a report says that a copy of a Drain has been superseded, and without it that copy would apply
        // again. Running servers adopt tombstones automatically, so wait for those too.
        let mut tombstones = sole_tombstones(name, &newest_reports(states));
        let deadline = Instant::now() + self.arguments.timeout;
        while !self.arguments.dry_run && copied.len() + tombstones.len() > 0 {
            sleep(POLL_INTERVAL).await;
            let states = self.read(servers).await?;
            let pending = configuration_only_at(name, &states);
            copied.retain(|key| pending.iter().any(|copy| copy.content.key == *key));
            tombstones = sole_tombstones(name, &newest_reports(&states));
            if let Some(key) = copied.first().or(tombstones.first())
                && Instant::now() >= deadline
            {
                return self.fail_unless_forced(&format!("{target} has not reported {key}; check that its Pods run"));
            }
        }
        Ok(())
    }

    async fn read(&self, servers: &[&ConnectedSite]) -> Result<Vec<Sites>> {
        let mut states = Vec::new();
        for ConnectedSite { host, .. } in servers {
            states.push(Box::pin(live::sites_at(&host.client, &host.namespace, self.settings)).await?.1);
        }
        Ok(states)
    }

    /// Deletes the objects from a site, and returns whether any of them existed.
    async fn delete(&self, site: &ConnectedSite, objects: &[Planned]) -> Result<bool> {
        let mut had_any = false;
        for object in objects {
            if !self.arguments.dry_run {
                had_any |= site.host.delete(object).await?;
            } else if object.kind() == "Site" && site.objects.contains_key(object.name())
                || site.host.has(object).await?
            {
                self.output.print(&format!("{}\tdelete\t{object}\n", site.name))?;
                had_any = true;
            }
        }
        Ok(had_any)
    }

    /// Fails with a problem that would lose configuration, or with --force only warns of it.
    fn fail_unless_forced(&self, problem: &str) -> Result<()> {
        if !self.arguments.force {
            let name = &self.arguments.site;
            bail!(with_help(
                problem,
                format!("{name} stays linked; --force unlinks it and loses what only that site has")
            ));
        }
        self.warn(problem);
        Ok(())
    }

    fn warn(&self, text: &str) {
        self.output.say(&self.warning(text));
    }

    fn warn_with_help(&self, text: &str, help: impl Into<Help>) {
        self.output.advise(&self.warning(text), help);
    }

    fn warning(&self, text: &str) -> String {
        format!("{}: {text}", self.output.paint(Paint::Odd, "warning"))
    }
}

/// Returns the newest report of each server that any of the hosts has, as a replica would use it.
fn newest_reports(states: &[Sites]) -> SortedMap<SiteName, Arc<SiteReport>> {
    let mut reports = Vec::new();
    for Sites { roster, .. } in states {
        reports.extend(roster.servers().filter_map(|(site, peer)| Some((site.clone(), peer.report.clone()?))));
        reports.extend(roster.own_report().map(|report| (roster.name().clone(), report.clone())));
    }
    reports.stable_sort_by_key(|(_, report)| (report.site.as_ref().map(|header| header.epoch), report.sequence));
    let mut newest = SortedMap::new();
    newest.extend(reports);
    newest
}

/// Returns the configuration objects in effect that only the site `name` has.
fn configuration_only_at(name: &str, states: &[Sites]) -> Vec<SiteCopy> {
    let mut copies = sole_copies(name, &newest_reports(states));
    copies.retain(|copy| {
        let key = &copy.content.key;
        key.kind != ResourceKind::Drain || !states.iter().any(|sites| sites.operations.is_removed(&key.name))
    });
    copies
}

/// Whether a host has an edit of the object that it has not reported yet, and that may be newer than `copy`.
fn overwrites_edit(copy: &SiteCopy, host: &Sites) -> bool {
    let key = StatementKey::Config(config::Key::Object(copy.content.key.clone()));
    let hash = |statement: &Arc<Statement>| match &**statement {
        Statement::Config(config::Statement::Object(object)) => Some(object.copy.as_ref()?.stamp.hash.clone()),
        _ => None,
    };
    let reported = host.roster.own_report().and_then(|report| report.statement(&key));
    let local = host.statement(&key).as_ref().and_then(hash);
    local.is_some_and(|local| local != copy.stamp.hash && Some(local) != reported.and_then(hash))
}
