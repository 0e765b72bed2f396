//! Inputs of the engine that take effect at once, such as an operator's commands and the results of probes. The inputs
//! in `staged.rs` wait for the next update instead.
//!
//! An *observation* says that one object was created, changed or deleted. Replicas and operators identify a hold by its
//! checksum.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::{OwnerName, Soa};
use mcdns_model::{
    ClusterName, InventoryReport, Timestamp,
    collections::SortedSet,
    traffic::{Confirmation, Drain, DrainStatus, Probe, ProbeFlags, ProbeResult},
};
use mcdns_zone::{Patch, PatchError};

use super::{Engine, check_inputs::CheckInput};
use crate::{
    guard::SharedHolds,
    layer::AffectedNames,
    options::{DynamicRecords, Options},
    traffic::{DrainCheckpoint, TrafficChanges},
    update::{Causes, Update},
};

impl Engine {
    /// Replaces the options, for instance when a master file has changed. Everything is recomputed.
    pub fn replace_options(&mut self, options: Options, now: Option<Timestamp>) -> Update {
        self.set_clock(now);
        self.facts.replace_options(options);
        self.checks.note_clusters(&self.facts);
        self.rebuild();
        Update { all_records: true, ..self.patch(AffectedNames::All) }
    }

    /// Replaces the dynamic records of a zone.
    pub fn replace_dynamic_records(&mut self, apex: &OwnerName, records: &Arc<DynamicRecords>) -> Update {
        let mut names = self.layers.replace_dynamic_records(&self.facts, &self.traffic, apex, records);
        // A workload may have one of the updated names as its target, and must then be recomputed.
        let users = self.recompute(&SortedSet::new(), &[]);
        names.extend(users.names);
        Update {
            records: users.records,
            causes: Causes::of_dynamic_update(apex),
            asked: Some(Causes::dynamic_update(apex)),
            ..self.patch(AffectedNames::Names(names))
        }
    }

    /// Sets the SOA of a zone, both in the snapshots and in `patch`, the patch that produced those snapshots.
    ///
    /// # Errors
    ///
    /// There is no such zone.
    pub fn set_serial(&mut self, patch: &mut Patch, apex: &OwnerName, soa: Soa) -> Result<(), PatchError> {
        self.layers.set_soa(apex, &soa)?;
        if let Some(zone) = patch.zones.get_mut(apex) {
            zone.soa = Some(soa);
        }
        Ok(())
    }

    /// Removes the objects of the hold with this checksum. Returns `None` if there is no such hold.
    pub fn release(&mut self, checksum: &str, now: Option<Timestamp>) -> Option<Update> {
        self.guard().holds().iter().find(|hold| hold.checksum == checksum)?;
        self.guard.adopt_releases([checksum.to_owned()].into());
        Some(self.apply(&[], &InventoryReport::default(), now))
    }

    /// Adopts the holds and releases of other replicas. Call it after the first objects of the host are observed.
    pub fn adopt_shared_holds(&mut self, shared: SharedHolds, now: Option<Timestamp>) -> Update {
        self.adopt_holds_with_next_batch(shared);
        self.apply(&[], &InventoryReport::default(), now)
    }

    /// Cordons or uncordons a cluster at this server, until the opposite request or a change of its cordon annotation.
    pub fn request_cordon(&mut self, cluster: &ClusterName, cordoned: bool, now: Option<Timestamp>) -> Update {
        self.facts.request_cordon(cluster, cordoned);
        let what = if cordoned { "cordon" } else { "uncordon" };
        Update { asked: Some(format!("{what} of {cluster} at the admin port")), ..self.update_clusters(now) }
    }

    /// Applies the results of probes, and ignores those that no record uses. `held_down` has the probes that fail only
    /// because they have flapped between passing and failing.
    pub fn apply_probes(
        &mut self,
        results: Vec<(Probe, ProbeResult)>,
        held_down: &BTreeSet<Probe>,
        now: Option<Timestamp>,
    ) -> Update {
        let mut flags = ProbeFlags::default();
        flags.held_down.clone_from(held_down);
        self.apply_flagged_probes(results, &flags, now)
    }

    /// Like [`Engine::apply_probes`], but `flags` also says which probes were redirected to HTTPS.
    pub fn apply_flagged_probes(
        &mut self,
        results: Vec<(Probe, ProbeResult)>,
        flags: &ProbeFlags,
        now: Option<Timestamp>,
    ) -> Update {
        self.facts.advance_clock(now);
        let concerns_members = results.iter().any(|(probe, _)| self.traffic.probes().is_for_member(probe));
        self.checks.note(results.iter().map(|(probe, _)| CheckInput::Probe(probe.clone())));
        let (touched, reason) = self.traffic.apply_probes(results, flags);
        let update = if concerns_members {
            let has_new_hosts = self.review_checks();
            self.facts.stage(touched);
            let update = self.load(&[], self.facts.now());
            Update { host_names_changed: update.host_names_changed || has_new_hosts, ..update }
        } else {
            self.update(&touched, &[])
        };
        Update { asked: Some(reason), causes: Causes::all("health checks"), ..update }
    }

    /// Starts, changes or ends (`None`) a drain at this server only.
    pub fn set_local_drain(&mut self, name: &Arc<str>, drain: Option<Drain>, now: Option<Timestamp>) -> Update {
        self.facts.advance_clock(now);
        let reason = format!("{} {name} at the admin port", if drain.is_some() { "drain" } else { "undrain" });
        self.traffic.set_local_drain(name, drain);
        self.update_drains(reason)
    }

    /// Like [`Engine::set_local_drain`] in a simulation, for a drain that has reached `status`.
    pub(crate) fn simulate_drain(&mut self, name: &Arc<str>, drain: &Drain, status: Option<DrainStatus>) {
        if let Some(status) = status {
            self.traffic.resume_drain(name, drain, status);
        }
        self.set_local_drain(name, Some(drain.clone()), None);
    }

    /// Lets a drain continue, because the publishers have written the records of the phase that `checkpoint` names. An
    /// outdated checkpoint is ignored.
    pub fn confirm_checkpoint(
        &mut self,
        checkpoint: &DrainCheckpoint,
        confirmation: Confirmation,
        now: Timestamp,
    ) -> Update {
        self.facts.advance_clock(Some(now));
        self.traffic.confirm_checkpoint(checkpoint, confirmation, self.facts.now().unwrap_or(now));
        self.update_drains(format!("drain {} has advanced", checkpoint.name))
    }

    /// Takes the changes to probes, policies and drains since the last call.
    pub fn take_traffic_update(&mut self) -> TrafficChanges {
        self.traffic.take_changes()
    }

    fn update_clusters(&mut self, now: Option<Timestamp>) -> Update {
        self.set_clock(now);
        let (clusters, _) = self.refresh_clusters();
        let causes = Causes::of_clusters(&clusters);
        Update { all_records: true, only_statuses: true, causes, ..self.update(&SortedSet::new(), &clusters) }
    }

    fn update_drains(&mut self, reason: String) -> Update {
        Update { asked: Some(reason), causes: Causes::all("drains"), ..self.update(&SortedSet::new(), &[]) }
    }
}
