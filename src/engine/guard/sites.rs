//! The deletion guard's side of linked sites. The sites share objects of their hosts, such as Domains and policies, so
//! they must also agree on whether the deletion of such an object is held or final.
//!
//! A deletion *settles* while the guard waits for further deletions, in order to judge them together.

use std::{collections::BTreeSet, mem::take, sync::Arc};

use mcdns_model::{
    EndpointId, Object, ObjectKey, ResourceKind, Scope,
    collections::{CollectBTree as _, SortedSet},
};

use super::{Guard, GuardReader, HoldReason, Holds, ObjectGroup, filter::Deletions, group_of, rule::DraftModel};

impl Guard {
    /// Sets the deletions that wait for another site's decision. Deletions that are already settling here continue.
    pub(crate) fn postpone_deletions(&mut self, keys: BTreeSet<ObjectKey>) {
        self.holds.transient.settling_elsewhere = keys;
    }

    /// Tells the next update which deletions are final at other sites, and which are held there.
    pub(crate) fn follow_deletions(&mut self, confirmed: BTreeSet<ObjectKey>, held: BTreeSet<ObjectKey>) {
        self.holds.transient.confirmed = confirmed;
        self.holds.transient.held_elsewhere = held;
    }

    /// Releases the holds with these checksums in the next update.
    pub(crate) fn adopt_releases(&mut self, checksums: BTreeSet<String>) {
        self.holds.released.extend(checksums);
    }
}

impl<'a> GuardReader<'a> {
    /// Returns an object of the host, unless it is deleted and only the guard keeps it in effect.
    pub fn existing_object(&self, key: &ObjectKey) -> Option<&'a Arc<Object>> {
        let object = self.facts.model().host_object(key)?;
        let is_deleted = self.holds.contains(key) || self.holds.transient.deferred.contains_key(key);
        if is_deleted { None } else { Some(object) }
    }

    /// Returns the existing objects for which [`ObjectKey::is_shared`] is true.
    pub fn shared_objects(self) -> impl Iterator<Item = (ObjectKey, &'a Arc<Object>)> + use<'a> {
        use ResourceKind as Kind;
        let model = self.facts.model();
        let domains = model.domains.keys().map(|name| (Kind::Domain, name));
        let services =
            model.services.keys().flat_map(|name| [(Kind::ServiceRecord, name), (Kind::ServicePlacement, name)]);
        let ingresses =
            model.ingresses.keys().flat_map(|name| [(Kind::IngressRecord, name), (Kind::IngressPlacement, name)]);
        let traffic = [Kind::TrafficPolicy, Kind::Drain]
            .into_iter()
            .flat_map(move |kind| model.objects_of_kind(kind, &Scope::Host).map(move |(name, _)| (kind, name)));
        let keys = domains.chain(services).chain(ingresses).chain(traffic);
        keys.map(|(kind, name)| kind.key(Scope::Host, name))
            .chain(model.foreign.keys().map(EndpointId::key))
            .filter(move |key| key.is_shared(&self.facts.options().system_namespace))
            .filter_map(move |key| self.existing_object(&key).map(|object| (key, object)))
    }

    /// Whether this version of an object comes from a backup.
    pub fn is_restored(&self, key: &ObjectKey, object: &Object) -> bool {
        self.holds.transient.restored.contains(key, object)
    }

    /// Returns the checksums of the holds that were released.
    pub fn released_checksums(&self) -> &'a BTreeSet<String> {
        &self.holds.released
    }

    /// Whether a deletion in the host waits or is held.
    pub fn has_pending_deletions(&self) -> bool {
        self.holds.held.keys().any(|(scope, _)| *scope == Scope::Host)
            || self.holds.transient.series.values().any(|series| !series.keys.is_empty())
            || !self.holds.transient.postponed.is_empty()
    }

    /// Returns the deleted objects of the host that wait or are held.
    pub fn pending_deletions(&self) -> impl Iterator<Item = &'a ObjectKey> + use<'a> {
        let holds = self.holds;
        let attached = holds.transient.deferred.keys().filter(move |key| key.kind.is_traffic() && !holds.contains(key));
        holds.of_host().chain(self.settling_deletions()).chain(&holds.transient.postponed).chain(attached)
    }

    /// Returns the deleted objects of the host that wait for further deletions.
    pub fn settling_deletions(&self) -> impl Iterator<Item = &'a ObjectKey> + use<'a> {
        self.holds.transient.series.values().flat_map(|series| &series.keys)
    }
}

impl Holds {
    /// Applies the decisions of other sites to the deletions that are new, settling or held.
    pub(super) fn follow_sites(&mut self, deletions: &mut Deletions, draft: &mut DraftModel<'_>) {
        let mut confirmed = take(&mut self.transient.confirmed);
        let mut held = take(&mut self.transient.held_elsewhere);
        confirmed.retain(|key| !self.restores.covers(key));
        held.retain(|key| !self.restores.covers(key) && self.transient.thresholds.min_objects > 0);
        for group in confirmed.iter().chain(&held).map(group_of).collect::<SortedSet<ObjectGroup>>() {
            let new = deletions.entry(group.clone()).or_default();
            draft.remove(new.extract_if(.., |key| confirmed.contains(key)));
            let mut to_hold: BTreeSet<_> = new.extract_if(.., |key| held.contains(key)).collect_btree();
            if let Some(series) = self.transient.series.get_mut(&group) {
                let finalized: Vec<_> = series.keys.extract_if(.., |key| confirmed.contains(key)).collect();
                series.removed += finalized.len();
                draft.remove(finalized);
                to_hold.extend(series.keys.extract_if(.., |key| held.contains(key)));
            }
            if let Some(hold) = self.held.get_mut(&group).filter(|hold| !hold.keys.is_disjoint(&confirmed)) {
                let ended = hold.keys_mut().extract_if(.., |key| confirmed.contains(key)).collect_btree();
                let reason = hold.reason;
                // The rest of the hold gets the checksum that it has at the other sites. Replicas may still list the
                // old checksum.
                self.transient.ended.insert(hold.checksum.clone());
                self.hold(&group, BTreeSet::new(), reason);
                self.remove_with_statuses(&group, ended, draft);
            }
            if !to_hold.is_empty() {
                let reason = self.hold_reason(&group, &to_hold, 0, draft).unwrap_or(HoldReason::Many);
                self.hold(&group, to_hold, reason).until = None;
            }
        }
        deletions.retain(|_, keys| !keys.is_empty());
    }
}
