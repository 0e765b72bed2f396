//! Each Kubernetes watch and each health probe of a member runs as its own task. The aggregator merges their messages,
//! in order of arrival, into batches of changes for the runtime.
//!
//! ```text
//!   watches, probes, Secrets ──► inbox ──► aggregator ──► pending (latest per object) ──► KubernetesBatch
//! ```
//!
//! A *list* is the objects of one kind in one cluster. If a replica cannot read a list, it uses the *site report*
//! instead: the leader's summary of the members, stored in the host's SiteReport objects. An *inventory entry* is the
//! object that registers a member, such as a KubeFedCluster.
//!
//! The aggregator only connects these parts:
//!
//! | Part | Owns |
//! |---|---|
//! | [`Host`] | the watches of the host cluster |
//! | [`MemberInventory`] | which members exist, and how each is reached |
//! | [`Members`] | the connections and watches of the members |
//! | [`HealthStatus`] | who writes the status of KubeFedClusters, and what mcdns would write |
//! | [`InitialSync`] | which lists are still awaited |
//! | [`Pending`] | what has changed since the last batch |
//! | [`Reporter`] | the state of all watches, and their findings |
//!
//! The inbox is fair, so a busy member cannot starve the others. While the receiver takes no batch, the aggregator
//! keeps only the latest state of each object. Memory is therefore bounded by the number of objects.

mod discovery;
mod health_status;
mod host;
mod inbox;
mod initial_sync;
mod inventory;
mod lists;
mod members;
mod pending;
mod removal;
mod reporting;
mod setup;

use std::{sync::Arc, time::Duration};

use mcdns_model::{
    ClusterName, Observation, ResourceKind, Timestamp,
    check::Finding,
    member::ProbeOutcome,
    report::{Lists, TRAFFIC_CONDITION},
};
use mcdns_sites::report::{Unusable, Version};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, MissedTickBehavior},
};

pub(super) use self::inbox::{Changes, Message, Sender, SenderId, WatchId};
pub(crate) use self::removal::{Removal, Removals};
use self::{
    health_status::HealthStatus,
    host::Host,
    initial_sync::InitialSync,
    inventory::{InventoryChanges, MemberInventory},
    members::Members,
    pending::Pending,
    reporting::{Reporter, Watched},
};
use super::{KubernetesBatch, Report, member_spec::MemberSpec, now};

/// Maximum number of messages processed between two attempts to send a batch.
const MAX_MESSAGES_PER_TURN: usize = 512;
/// Pause after a batch with observations. Each batch has a fixed cost, and a thousand changes per second are common.
const BATCH_PAUSE: Duration = Duration::from_millis(8);
/// How often the state of the watches is published, and health conditions are checked for expiry.
const TICK: Duration = Duration::from_secs(1);

/// Turns messages into batches, and into a `Report` on the state of the watches.
pub(super) struct Aggregator {
    host: Host,
    inventory: MemberInventory,
    members: Members,
    health: HealthStatus,
    sync: InitialSync,
    pending: Pending,
    reporter: Reporter,
    messages: mpsc::Receiver<Message>,
}

impl Aggregator {
    /// Returns a sender for messages that do not come from a watch.
    pub(super) fn sender(&self) -> Sender {
        self.members.sender()
    }

    pub(super) fn reports(&self) -> watch::Receiver<Arc<Report>> {
        self.reporter.reports()
    }

    pub(super) fn diagnostics(&self) -> watch::Receiver<Vec<Finding>> {
        self.reporter.diagnostics()
    }

    /// Returns the state of each list for which the site report can substitute.
    pub(super) fn lists(&self) -> Lists {
        lists::states(&self.host, &self.inventory, &self.members, self.sync.has_recovered())
    }

    /// Sends batches until the receiver is dropped.
    pub(super) async fn run<T>(mut self, batches: mpsc::Sender<T>, convert: fn(KubernetesBatch) -> T) {
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            self.pending.has_progress |= self.sync.update_discovery(&self.host, &self.members);
            let is_due = self.is_batch_due();
            tokio::select! {
                message = self.messages.recv() => {
                    let Some(message) = message else { return };
                    self.handle(message);
                    self.handle_queued();
                }
                permit = batches.reserve(), if is_due => {
                    let Ok(permit) = permit else { return };
                    // Updates the state of the watches first, so that the receiver of the first batch can see which
                    // lists the batch lacks.
                    if !self.sync.has_sent() {
                        self.publish_report();
                    }
                    let batch = self.batch();
                    let has_observations = !batch.observations.is_empty();
                    permit.send(convert(batch));
                    if has_observations {
                        // Messages queue up meanwhile, because waking for each costs more than processing it.
                        tokio::time::sleep(BATCH_PAUSE).await;
                        self.handle_queued();
                    }
                }
                _ = tick.tick() => {
                    if batches.is_closed() {
                        return;
                    }
                    self.members.drop_removed();
                    for name in self.members.with_expired_status() {
                        self.update_cluster(&name);
                    }
                    self.pending.has_progress |= self.changed_lists().is_some();
                    self.publish_report();
                }
            }
        }
    }

    fn is_batch_due(&self) -> bool {
        if self.sync.is_waiting() {
            self.sync.may_end_wait(&self.host, &self.members)
        } else {
            !self.pending.is_empty()
        }
    }

    fn batch(&mut self) -> KubernetesBatch {
        self.health.withdraw_verdicts(&mut self.pending);
        if self.sync.has_host() {
            self.members.seed_from_status(&mut self.pending);
        }
        let is_first = !self.sync.has_sent();
        // Looking for changed list states visits every member, so it is skipped for a batch that has only object
        // changes.
        let lists = if is_first || self.pending.may_change_lists() { self.changed_lists() } else { None };
        if let Some((watch, lists)) = self.host.site_report.as_mut().zip(lists.as_ref()) {
            watch.sent = Some(lists.clone());
        }
        self.sync.note_batch();
        KubernetesBatch {
            lists,
            progress: self.sync.progress(&self.host, &self.members),
            has_host: self.sync.has_host(),
            removals: self.members.removals(&self.pending.inventory.unwatched),
            ..std::mem::take(&mut self.pending).into_batch(is_first)
        }
    }

    /// Returns the lists if they differ from those last sent.
    fn changed_lists(&self) -> Option<Lists> {
        let sent = &self.host.site_report.as_ref()?.sent;
        Some(self.lists()).filter(|lists| Some(lists) != sent.as_ref())
    }

    fn publish_report(&mut self) {
        let watched = Watched {
            host: &self.host,
            inventory: &self.inventory,
            members: &self.members,
            health: &self.health,
            has_sent: self.sync.has_sent(),
        };
        for (name, unreadable) in self.reporter.publish(watched, &mut self.pending) {
            if let Some(member) = self.members.get_mut(&name) {
                member.unreadable = Some(unreadable);
            }
            self.update_cluster(&name);
        }
    }

    /// Processes queued messages without waiting.
    fn handle_queued(&mut self) {
        for _ in 0..MAX_MESSAGES_PER_TURN {
            let Ok(message) = self.messages.try_recv() else { break };
            self.handle(message);
        }
    }

    fn handle(&mut self, message: Message) {
        match message {
            Message::Changes(from, changes) => self.apply_changes(&from, changes),
            Message::Report(result) => self.apply_report(result),
            Message::Settled(from) | Message::Missing(from) if matches!(from.watch, Some(WatchId::Report)) => {
                self.host.site_report.iter_mut().for_each(|watch| watch.is_settled = true);
            }
            Message::Settled(from) => self.watch_settled(&from),
            Message::Missing(from) => self.kind_missing(&from),
            Message::RenewHealth(done) => self.members.renew_health(done, &mut self.pending),
            Message::HealthRenewed(from) => {
                let name = self.members.sender_of(&from).map(|(name, _)| name);
                self.members.end_renewal(name.as_ref(), &mut self.pending);
            }
            Message::Secrets(names) => self.members.secrets_changed(&names),
            Message::SettingsChecked(from, why) => {
                let Some((name, member)) = self.members.sender_of(&from) else { return };
                if let Some(outcome) = member.set_misconfigured(&name, why) {
                    self.apply_probe(&name, outcome, now());
                }
            }
            Message::Identified(from, uid) => {
                let Some((name, _)) = self.members.sender_of(&from) else { return };
                self.inventory.set_uid(&name, uid);
                self.sync_members();
            }
            Message::Identity(from, uid) => {
                let Some((name, member)) = self.members.sender_of(&from) else { return };
                member.identity = Some(uid.as_str().into());
                self.update_cluster(&name);
                self.inventory.set_uid(&name, uid);
                self.sync_members();
            }
            Message::Suspect(name) => {
                if let Some(member) = self.members.get_mut(&name)
                    && self.health.is_decided_by_probes(member)
                {
                    member.suspect();
                }
            }
            Message::Probed(from, outcome, at) => {
                let Some((name, member)) = self.members.sender_of(&from) else { return };
                let outcome = member.client_error().cloned().map(ProbeOutcome::Misconfigured).or(outcome);
                if let Some(outcome) = outcome {
                    self.apply_probe(&name, outcome, at);
                }
            }
        }
    }

    fn apply_changes(&mut self, from: &SenderId, changes: Changes) {
        if from.member.is_none() {
            self.apply_host_changes(changes);
            return;
        }
        // The message may come from a member that has since been removed.
        let Some((name, member)) = self.members.sender_of(from) else { return };
        self.pending.since.get_or_insert_with(Instant::now);
        let has_moved = member.update_nodes(&changes.observations);
        self.pending.observe(changes.observations);
        if has_moved {
            self.health.update_verdict(&name, member, &mut self.pending);
        }
    }

    fn apply_host_changes(&mut self, changes: Changes) {
        let Changes {
            mut observations,
            standings,
            clusters,
            sightings,
            status_writers,
            localities,
            status_objects,
            without_crd,
        } = changes;
        self.pending.since.get_or_insert_with(Instant::now);
        self.pending.inventory.without_crd.extend(without_crd.into_iter().map(|key| self.inventory.key_in_engine(key)));
        self.members.add_status_objects(status_objects);
        let entries: Vec<_> = observations.extract_if(.., |one| self.inventory.is_entry(&one.key)).collect();
        for Observation { key, object } in entries {
            self.inventory.set_entry(key, object);
        }
        self.pending.observe(observations);

        let mut conditions = standings.iter().flat_map(|one| &one.standing).flat_map(|one| &one.kept.conditions);
        self.host.cluster.awaits_traffic |=
            !self.sync.has_recovered() && conditions.any(|one| one.kind == TRAFFIC_CONDITION);
        if let Some(watch) = &mut self.host.site_report {
            watch.detect_workloads(&standings);
            self.pending.sightings.extend(sightings);
        }
        self.pending.standings.extend(standings.into_iter().map(|change| (change.key, change.standing)));
        self.health.set_writers(status_writers);
        self.inventory.set_specs(clusters);
        self.sync_members();
        for (cluster, location) in localities {
            if self.inventory.set_location(&cluster, location) {
                self.update_cluster(&cluster);
            }
        }
    }

    fn apply_report(&mut self, result: Result<Option<Version>, Unusable>) {
        let Some(watch) = &mut self.host.site_report else { return };
        // A replica without saved state must wait for TrafficPolicies and Drains if any exist. A Domain's status
        // normally shows that, but a linked site may have no Domain, so the report is checked too.
        let is_starting_empty = !self.sync.has_sent() && !self.sync.has_recovered();
        let awaits_traffic =
            is_starting_empty && matches!(&result, Ok(Some(version)) if lists::has_traffic_objects(&version.report));
        watch.apply(result, &mut self.pending);
        if awaits_traffic {
            self.host.cluster.await_traffic();
            self.sync.recheck_host(&self.host);
        }
    }

    /// Handles a watch whose initial list has completed or failed.
    fn watch_settled(&mut self, from: &SenderId) {
        self.pending.has_progress = true;
        let Some(index) = from.index() else { return };
        if from.member.is_some() {
            self.members.watch_settled(from, index, &mut self.pending);
            return;
        }
        let Some(watched) = self.host.cluster.watches.get_mut(index) else { return };
        watched.settle();
        if watched.kind == ResourceKind::Cluster && watched.stats.is_synced() {
            // Reports as unwatched the clusters whose objects are still remembered but whose inventory entry is gone,
            // for example because it was deleted while mcdns was not running.
            let unlisted = self.members.retained_names().filter(|name| self.inventory.chosen(name).is_none());
            self.pending.inventory.unwatched.extend(unlisted.cloned());
        }
        self.host.cluster.accept_absences(None);
        self.sync.check_host(&self.host);
    }

    /// Handles a watch whose kind the API server does not serve.
    fn kind_missing(&mut self, from: &SenderId) {
        if from.member.is_some() {
            self.members.kind_missing(from, &mut self.pending);
            return;
        }
        self.pending.has_progress |= self.host.cluster.accept_absences(from.index());
        self.sync.check_host(&self.host);
        if let Some(index) = from.index() {
            self.host.delete_objects_of_missing_kind(index, &mut self.pending);
        }
    }

    /// Starts, updates and stops members after their inventory entries have changed.
    fn sync_members(&mut self) {
        let InventoryChanges { removed, updated } = self.inventory.refresh(&mut self.pending);
        for name in removed {
            self.remove_member(&name);
        }
        for (name, spec) in updated {
            if let Some(spec) = spec
                && !self.inventory.is_host_only()
            {
                self.apply_spec(&name, &spec);
            }
            self.update_cluster(&name);
        }
    }

    fn apply_spec(&mut self, name: &ClusterName, spec: &MemberSpec) {
        if self.members.get(name).is_some_and(|member| !member.settings().is_compatible_with(&spec.settings)) {
            self.remove_member(name);
        }
        self.members.start_or_update(name, spec, self.inventory.fact(name), &mut self.pending);
        if let Some(member) = self.members.get_mut(name) {
            self.health.record_probe_time(name, member, spec.probed);
        }
    }

    fn remove_member(&mut self, name: &ClusterName) {
        self.health.forget(name, &mut self.pending);
        self.members.remove(name, &mut self.pending);
    }

    fn apply_probe(&mut self, name: &ClusterName, outcome: ProbeOutcome, at: Timestamp) {
        let Some(member) = self.members.get_mut(name) else { return };
        member.apply_probe(name, outcome, at);
        self.health.update_verdict(name, member, &mut self.pending);
        self.update_cluster(name);
    }

    /// Queues the cluster with what this replica has observed of it, if that has changed.
    fn update_cluster(&mut self, name: &ClusterName) {
        let member = self.members.get_mut(name);
        self.inventory.emit(name, &mut self.pending, |fact| {
            if let Some(member) = member {
                member.add_evidence(fact);
            }
        });
    }
}
