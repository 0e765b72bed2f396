//! The state of `run`, and how each event changes it.

use std::{
    collections::BTreeSet,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use anyhow::Result;
use mcdns_control::Leadership;
use mcdns_core::{
    check::Finding,
    dns::OwnerName,
    model::{HostWord, Observation, Timestamp},
    records::{Options, Update},
};
use mcdns_publish::WithEngine;
use mcdns_serve::{Condition, Server};
use mcdns_sources::{directory::Batch, kubernetes, resolver::Wanted};
use mcdns_state::StateDirectory;
use tokio::sync::watch;
use tracing::field::Empty;

use super::{
    change_log::ChangeLog,
    host::Host,
    publishing::Publishers,
    skydns::SkyDns,
    sources::Report,
    webhook::{Kept, Webhook},
};
use crate::{
    admin::{Admin, Sources, publish_metrics::collect_publishers},
    commands::{
        options_with,
        refusals::refused,
        reload::Reload,
        state::{self, TAKE_BACK, Wish},
        zone_files::{Watched, ZoneFiles},
    },
    faults,
    federation::{Federation, now},
    settings::Settings,
    telemetry,
};

/// The options of the settings. While it is not known which Domains exist, no zone is served for the settings alone: it
/// would deny the names of the federation, and secondaries would take it.
pub(super) fn options(settings: &Settings, files: &ZoneFiles, awaits_domains: bool) -> Options {
    let mut options = options_with(settings, files);
    for zone in &mut options.zones {
        zone.is_lost |= awaits_domains;
    }
    options
}

/// Time from a change to the next search for findings: it goes through all records, so not after every change.
const TELL: Duration = Duration::from_secs(2);

/// Everything that runs.
pub(super) struct Running {
    pub(super) federation: Arc<Mutex<Federation>>,
    pub(super) admin: Arc<Admin>,
    pub(super) settings: Settings,
    /// Findings of the files, and whether the directory is lost.
    pub(super) directory: Batch,
    pub(super) hosts: Batch,
    /// The host cluster, where Kubernetes is observed.
    pub(super) host: Option<Host>,
    /// SkyDNS keys in etcd, if queries are answered from them.
    pub(super) skydns: Option<SkyDns>,
    /// The webhook for external-dns, if it is enabled.
    pub(super) webhook: Option<Webhook>,
    /// Publishers of the records to other systems.
    pub(super) publishers: Publishers,
    pub(super) master_files: ZoneFiles,
    pub(super) zone_files: Watched,
    pub(super) reload: Reload,
    /// True until it is known which Domains the host has.
    pub(super) awaits_domains: bool,
    /// True until there was something to answer of the host, if its load balancers have host names.
    pub(super) awaits_addresses: bool,
    pub(super) change_log: ChangeLog,
    /// Findings of the computation that were reported, and when to look for more.
    pub(super) told: BTreeSet<Finding>,
    pub(super) tell_at: Option<Instant>,
    /// Findings of the watches that were reported.
    pub(super) told_of_host: BTreeSet<Finding>,
    /// Zones that were last reported as astray; see [`Federation::astray`].
    pub(super) astray: Vec<OwnerName>,
    /// Host names that the resolver looks up.
    pub(super) wanted: watch::Sender<Wanted>,
    /// A successor has the state directory, so that nothing may be observed.
    pub(super) paused: bool,
    /// When to try to reopen the state directory; none if it was never released.
    pub(super) take_back_at: Option<Instant>,
}

impl Running {
    pub(super) fn federation(&self) -> MutexGuard<'_, Federation> {
        self.federation.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn take(&mut self, observations: &[Observation]) -> Result<()> {
        self.take_with(observations, None, None)
    }

    /// Processes observations, with the host's own word if their source tells it apart, and the time when the first of
    /// them was read, if it is known.
    fn take_with(
        &mut self,
        observations: &[Observation],
        word: Option<&HostWord>,
        since: Option<Instant>,
    ) -> Result<()> {
        let span =
            tracing::debug_span!("observe", observations = observations.len(), names = Empty, reason = Empty).entered();
        let started = Instant::now();
        let update = match word {
            Some(word) => self.federation().observe_with(observations, word)?,
            None => self.federation().observe(observations)?,
        };
        let elapsed = started.elapsed();
        self.admin.metrics().updated(since.unwrap_or(started).elapsed().as_secs_f64(), update.changes.len());
        self.change_log.add(&update, elapsed);
        if !span.is_disabled() && !update.changes.is_empty() {
            span.record("names", update.changes.len()).record("reason", update.reason());
        }
        // Held observations cause no change, but must be reported all the same.
        if !observations.is_empty() {
            self.tell_at.get_or_insert(Instant::now() + TELL);
        }
        self.pass_on(&update);
        self.start_publishers();
        Ok(())
    }

    /// Tells everybody who follows the engine what has changed in it.
    fn pass_on(&mut self, update: &Update) {
        if !update.changes.is_empty() {
            self.tell_at.get_or_insert(Instant::now() + TELL);
        }
        if update.host_names_changed {
            self.tell_resolver();
        }
        if let Some(host) = &self.host {
            host.touch(update, &self.federation());
        }
    }

    /// Starts the publishers once what they need is known.
    fn start_publishers(&mut self) {
        if !self.publishers.wait() || self.host.as_ref().is_some_and(|host| !host.is_open_for_zones()) {
            return;
        }
        let federation = Arc::clone(&self.federation);
        let with_engine: WithEngine = Arc::new(move |ask| {
            ask(federation.lock().unwrap_or_else(PoisonError::into_inner).engine());
        });
        // A server that only reads the host writes nowhere.
        let lease = self.host.as_ref().map(|host| host.leadership().unwrap_or_else(never_leads));
        let mut federation = self.federation.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(publishing) = self.publishers.start(federation.engine(), &with_engine, lease) else { return };
        federation.set_publishing(Arc::clone(&publishing));
        drop(federation);
        self.admin.set_publishing(Some(Arc::clone(&publishing)));
        self.admin.metrics().add(move |families| collect_publishers(&publishing.reports(), families));
        tracing::info!("publishers started");
    }

    /// Reports the state of published zones on records, on Domains, and as findings.
    fn look_at_publishers(&mut self) {
        let federation = self.federation.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(records) = self.publishers.look(federation.engine(), &self.settings.system_namespace.value) else {
            return;
        };
        drop(federation);
        if let Some(host) = &self.host {
            host.touch_statuses(records);
        }
        self.tell_sources();
        self.tell_at.get_or_insert(Instant::now() + TELL);
    }

    /// Processes what a source reports.
    pub(super) fn take_report(&mut self, report: Report) -> Result<()> {
        match report {
            Report::Directory(batch) => self.take_directory(batch),
            Report::Kubernetes(batch) => self.take_kubernetes(batch),
            Report::Hosts(batch) => self.take_hosts(batch),
            Report::Resolved(observations) => {
                let taken = self.take(&observations);
                if self.awaits_addresses {
                    self.tell_sources();
                }
                taken
            }
        }
    }

    /// Processes a batch from the host cluster and the members.
    fn take_kubernetes(&mut self, batch: kubernetes::Batch) -> Result<()> {
        let taken = faults::survive(|| self.take_with(&batch.observations, Some(&batch.word), batch.since));
        // Whatever became of the observations, the rest of the batch comes only once.
        let Some(host) = &mut self.host else { return taken };
        let first = batch.first;
        if batch.progress.host && !host.gate().has_listed() {
            self.tell_at.get_or_insert(Instant::now() + TELL);
        }
        let published = host.take(batch);
        let knows_names = host.knows_names();
        if !published.is_empty() {
            self.federation().see_published(published)?;
        }
        let is_complete = knows_names && self.federation().is_incomplete();
        if is_complete {
            self.federation().set_incomplete(false);
        }
        if first || is_complete {
            self.tell_sources();
        }
        self.look_at_gate();
        self.start_publishers();
        self.write_serials();
        taken.and(self.serve_own_zones())
    }

    /// Serves the zones of the settings once it is known which of them have a Domain.
    fn serve_own_zones(&mut self) -> Result<()> {
        if !self.awaits_domains || !self.host.as_ref().is_some_and(Host::knows_zones) {
            return Ok(());
        }
        self.awaits_domains = false;
        let options = options(&self.settings, &self.master_files, false);
        // Usually all zones are those of Domains; then everything would be computed again for nothing.
        if !options.zones.is_empty() {
            let update = self.federation().set_options(options)?;
            self.pass_on(&update);
        }
        self.tell_sources();
        Ok(())
    }

    /// Once enough has been read, starts everything that waited for it.
    fn look_at_gate(&mut self) {
        let Some(host) = self.host.as_mut().filter(|host| !host.is_open()) else { return };
        if host.gate().look(Instant::now()) {
            let federation = self.federation.lock().unwrap_or_else(PoisonError::into_inner);
            host.touch_statuses(federation.engine().record_keys().cloned());
        }
    }

    /// Processes what external-dns published, and confirms once it is served.
    pub(super) fn take_kept(&mut self, kept: Kept) -> Result<()> {
        for part in &kept.parts {
            self.take(part)?;
        }
        // Whoever waited may have given up.
        let _ = kept.done.send(());
        Ok(())
    }

    /// Processes a change of SkyDNS keys, or of the state of their source.
    pub(super) fn take_skydns(&mut self) {
        if let Some(skydns) = &mut self.skydns {
            let zones = skydns.zones();
            skydns.tell();
            self.federation().set_other_zones(zones);
        }
        self.tell_sources();
    }

    /// Waits until there is a reason for [`Running::look_at_host`].
    pub(super) async fn host_changed(host: &mut Option<Host>) {
        match host {
            Some(host) => host.changed().await,
            None => std::future::pending().await,
        }
    }

    /// Has due serials written if this replica writes.
    fn write_serials(&mut self) {
        if let Some(host) = self.host_to_publish_to() {
            host.publish(self.federation().to_publish());
        }
    }

    /// The host if whole zones may be published to secondaries now. Without a resolver, they would be almost empty.
    fn host_to_publish_to(&self) -> Option<&Host> {
        let host = self.host.as_ref().filter(|host| host.leads() && host.is_open_for_zones());
        host.filter(|_| !self.has_no_address())
    }

    /// True if nothing could be answered since the start, because no resolver answers for any load balancer.
    fn has_no_address(&self) -> bool {
        self.awaits_addresses && self.skydns.is_none() && self.federation().engine().waits_for_addresses()
    }

    /// Processes a change in the reports of the watches or in the leadership.
    pub(super) fn look_at_host(&mut self) -> Result<()> {
        if let Some(host) = &mut self.host {
            let begins = host.begins_to_lead();
            let findings: BTreeSet<Finding> = host.findings().into_iter().collect();
            let new: Vec<&Finding> = findings.difference(&self.told_of_host).collect();
            telemetry::tell(new.iter().copied());
            if begins {
                // Another replica reported these before, or none did.
                host.tell(self.told.iter().chain(&findings));
            } else {
                host.tell(new);
            }
            // Their statuses say so, or no longer.
            host.touch_statuses(findings.symmetric_difference(&self.told_of_host).filter_map(refused));
            if findings != self.told_of_host {
                self.tell_at.get_or_insert(Instant::now() + TELL);
            }
            self.told_of_host = findings;
        }
        self.tell_sources();
        self.write_serials();
        self.serve_own_zones()
    }

    /// Releases what only one process may have, or takes it back.
    pub(super) fn make_way(&mut self, wish: Wish) {
        match wish {
            Wish::Release(done) => {
                self.paused = true;
                self.publishers.set_alone(false);
                let released = self.federation().release().map_err(|error| format!("{error:#}"));
                tracing::info!("handing over to a new process; watches paused");
                // The successor may be gone; then a request to resume follows.
                let _ = done.send(released);
            }
            Wish::Resume => {
                self.paused = false;
                self.publishers.set_alone(true);
                self.take_back_at = self.settings.state_dir.value.as_ref().map(|_| Instant::now());
                self.take_back();
                tracing::warn!("handover failed; watches resumed");
            }
        }
    }

    /// Reopens the state directory after a successor failed, which may take a moment to end.
    fn take_back(&mut self) {
        let (Some(path), Some(at)) = (&self.settings.state_dir.value, self.take_back_at) else { return };
        if at > Instant::now() {
            return;
        }
        self.take_back_at = match StateDirectory::open(path, self.settings.history.value) {
            Ok((state, recovered, _)) => {
                self.federation().take_back(Arc::new(state), recovered);
                self.keep_master_files();
                tracing::info!("state directory reopened");
                None
            }
            Err(error) => {
                let error = format!("{:#}", anyhow::Error::from(error));
                tracing::debug!(error, "the state directory cannot be reopened yet");
                Some(Instant::now() + TAKE_BACK)
            }
        };
    }

    /// Does what is due by time: ends of grace periods, changed master files, new findings.
    pub(super) fn tick(&mut self) -> Result<()> {
        if self.paused {
            return Ok(());
        }
        self.take_back();
        if self.zone_files.until_look().is_some_and(|wait| wait.is_zero()) {
            let changed = self.zone_files.changed(false);
            if !changed.is_empty() {
                self.reload(Some(&changed))?;
            }
        }
        if self.tell_at.is_some_and(|at| at <= Instant::now()) {
            self.tell_at = None;
            self.change_log.flush();
            let of_publishers = self.publishers.findings().to_vec();
            let findings: BTreeSet<Finding> = self.federation().findings().into_iter().chain(of_publishers).collect();
            let new: Vec<&Finding> = findings.difference(&self.told).collect();
            telemetry::tell(new.iter().copied());
            let federation = Arc::clone(&self.federation);
            if let Some(host) = &mut self.host {
                host.tell(new);
                host.tell_conditions(&federation.lock().unwrap_or_else(PoisonError::into_inner));
            }
            self.told = findings;
        }
        if self.until_deadline().is_zero() {
            self.take(&[])?;
        }
        self.look_at_gate();
        self.start_publishers();
        self.look_at_publishers();
        self.write_serials();
        if self.federation().astray() != self.astray {
            self.tell_sources();
        }
        Ok(())
    }

    fn take_directory(&mut self, batch: Batch) -> Result<()> {
        telemetry::tell(batch.findings.iter().filter(|finding| !self.directory.findings.contains(finding)));
        self.take(&batch.observations)?;
        self.directory = Batch { observations: Vec::new(), ..batch };
        self.tell_sources();
        Ok(())
    }

    fn take_hosts(&mut self, batch: Batch) -> Result<()> {
        self.take(&batch.observations)?;
        self.hosts = Batch { observations: Vec::new(), ..batch };
        self.tell_sources();
        Ok(())
    }

    /// On SIGHUP, reloads the settings and then their master files.
    pub(super) fn hang_up(&mut self, server: &Server) -> Result<()> {
        if let Some(settings) = self.reload.read(server) {
            self.zone_files = watched(&settings);
            self.settings = settings;
        }
        self.reload(None)
    }

    /// Reloads the master files of the settings, all or only `changed`.
    fn reload(&mut self, changed: Option<&[PathBuf]>) -> Result<()> {
        let before: BTreeSet<Finding> = self.master_files.findings().cloned().collect();
        let state = self.federation().state().cloned();
        self.master_files.read(self.settings.zone_files(), changed, state.as_deref());
        self.keep_master_files();
        self.zone_files.note_all(&self.master_files);
        telemetry::tell(self.master_files.findings().filter(|finding| !before.contains(finding)));
        let options = options(&self.settings, &self.master_files, self.awaits_domains);
        let update = self.federation().set_options(options)?;
        let findings = self.master_files.findings().count();
        tracing::info!(names = update.changes.len(), findings, "master files reloaded");
        self.pass_on(&update);
        self.tell_sources();
        Ok(())
    }

    /// Updates readiness, with its list of stale sources, and the findings of the admin port.
    pub(super) fn tell_sources(&mut self) {
        let has_zones = self.federation().store().load().zones().len() > 0;
        let host_lost = self.host.as_ref().is_some_and(Host::is_lost);
        // A host cluster without a Domain is fully loaded: queries are then for zones that this server does not have.
        let knows_zones = self.host.as_ref().is_some_and(Host::knows_zones);
        let is_loaded = has_zones || knows_zones;
        let is_incomplete = self.federation().is_incomplete();
        self.reload.set_condition(match (is_loaded, self.directory.lost || host_lost) {
            (false, _) => Condition::NotReady,
            _ if is_incomplete => Condition::Incomplete,
            (true, true) => Condition::Stale,
            (true, false) => Condition::Ready,
        });
        let mut stale = Vec::new();
        if self.directory.lost {
            stale.push("the federation directory cannot be read; serving its last known state".to_owned());
        } else if !self.directory.complete {
            stale.push(
                "some files of the federation directory cannot be read; their last good objects, if any, stay in use"
                    .to_owned(),
            );
        }
        if self.hosts.lost {
            stale.push("the hosts file cannot be read; its last good addresses stay in use".to_owned());
        }
        let mut of_host = Vec::new();
        if is_incomplete && is_loaded {
            stale.push(
                "initial sync of the host cluster is incomplete; queries for unknown names fail until it completes"
                    .to_owned(),
            );
        }
        if let Some(host) = &self.host {
            stale.extend(host.stale());
            of_host = host.findings();
        }
        let mut of_keys = Vec::new();
        if let Some(skydns) = &self.skydns {
            stale.extend(skydns.stale());
            of_keys = skydns.findings();
        }
        let of_webhook = self.webhook.as_ref().map(Webhook::findings).unwrap_or_default();
        let astray = self.federation().astray();
        stale.extend(astray.iter().map(|apex| {
            format!(
                "{apex}: secondaries do not get the latest generation here, because this replica never had its \
                 content; do all replicas use the same settings, hosts file and resolvers?"
            )
        }));
        self.astray = astray;
        let settings = self.reload.findings();
        let of_files: Vec<Finding> = self.master_files.findings().cloned().collect();
        let all = [
            &self.directory.findings[..],
            &self.hosts.findings,
            &of_files,
            settings,
            &of_host,
            &of_keys,
            &of_webhook,
            self.publishers.findings(),
        ];
        let findings = all.into_iter().flatten().cloned().collect();
        // A Pod that never answered anything must not take the place of one that does.
        let waits_for_addresses = self.has_no_address();
        let knows_names = self.host.as_ref().is_some_and(Host::knows_names);
        self.awaits_addresses &= waits_for_addresses || !knows_names;
        self.admin.set_sources(Sources { knows_zones, waits_for_addresses, stale, findings });
    }

    pub(super) fn tell_resolver(&self) {
        let names: BTreeSet<String> = self.federation().engine().host_names().map(ToString::to_string).collect();
        self.wanted.send_if_modified(|wanted| {
            let changed = **wanted != names;
            if changed {
                *wanted = Arc::new(names);
            }
            changed
        });
    }

    /// How long until [`Running::tick`] has something to do.
    pub(super) fn until_next(&mut self) -> Duration {
        if self.paused {
            return TELL;
        }
        let tell = self.tell_at.map(|at| at.saturating_duration_since(Instant::now()));
        let take_back = self.take_back_at.map(|at| at.saturating_duration_since(Instant::now()));
        let publish = self.host_to_publish_to().and_then(|_| self.federation().publication_due());
        let publish = publish.map(until);
        let open = self.host.as_mut().and_then(|host| host.gate().until_next(Instant::now()));
        let astray = self.federation().next_astray().map(until);
        let (files, publishers) = (self.zone_files.until_look(), self.publishers.until_next());
        let others = [tell, take_back, publish, open, astray, files, publishers];
        others.into_iter().flatten().fold(self.until_deadline(), Duration::min)
    }

    /// How long until the engine has to compute again.
    fn until_deadline(&self) -> Duration {
        let federation = self.federation();
        if federation.engine().is_set_back(now()) {
            return Duration::ZERO;
        }
        // Without a grace period there is nothing to wait for; a day is as good as for ever.
        federation.engine().next_deadline().map_or(Duration::from_hours(24), until)
    }

    /// Copies changed zones of master files into the state directory.
    pub(super) fn keep_master_files(&mut self) {
        let state = self.federation().state().cloned();
        if let Some(state) = state {
            self.master_files.write(&state);
        }
    }

    pub(super) fn finish(mut self) {
        self.keep_master_files();
        let state = self.federation().state().cloned();
        if let Some(state) = state {
            state::close(&state);
        }
    }
}

/// How long until a time of the model; nothing where it is past.
fn until(time: Timestamp) -> Duration {
    Duration::from_millis(u64::try_from(time.0 - now().0).unwrap_or_default())
}

/// A leadership that is never held.
fn never_leads() -> watch::Receiver<Leadership> {
    watch::channel(Leadership::Follower { holder: None }).1
}

/// The master files of the settings.
pub(super) fn watched(settings: &Settings) -> Watched {
    Watched::new(settings.zone_files().map(|(_, file)| file.to_owned()))
}
