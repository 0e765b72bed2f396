//! Merges what linked sites report about an object with what this site has derived from the object itself.
//!
//! Each site's report has one *entry* for each object that contributes to records. The entry of a discovered object
//! lists its *exports*: the addresses and endpoint counts that it contributes to each record and pool. Several sites
//! can report the same object, for example if both read its cluster. This site's data is *displaced* if another site's
//! is used instead.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    ClusterName, Object, ObjectKey,
    collections::StableSort as _,
    report::{Entry, Exporter, ListId, ListState},
    site::SiteName,
};

use super::{Discovery, Output, reported::reported};
use crate::store::{Model, RemoteEntry, Touched};

impl Discovery {
    /// Replaces what other sites report about an object.
    pub(crate) fn set_remote(&mut self, key: ObjectKey, entries: Vec<RemoteEntry>) {
        let before = self.remote.get(&key).map_or(&[][..], Vec::as_slice);
        if *before == *entries {
            return;
        }
        let Some(RemoteEntry { site, .. }) = entries.first().or(before.first()) else { return };
        self.remote_change.get_or_insert_with(|| format!("the report of site {site} changed"));
        if entries.is_empty() {
            self.remote.remove(&key);
        } else {
            self.remote.insert(key.clone(), entries);
        }
        self.mark_stale(key);
    }

    /// Makes the next update process an object and its entries again.
    pub(crate) fn mark_stale(&mut self, key: ObjectKey) {
        if key.kind.is_for_records() {
            self.stale_backends.insert(key);
        } else {
            self.stale.insert(key.clone(), key);
        }
    }

    /// Whether another site reports an object.
    pub(crate) fn is_remote(&self, key: &ObjectKey) -> bool {
        self.remote.contains_key(key)
    }

    /// Returns the other site that reports an export of an object in a pool.
    pub(crate) fn site_of(&self, key: &ObjectKey, pool: &ClusterName) -> Option<&SiteName> {
        let has_pool = |one: &&RemoteEntry| {
            let Entry::Exporter(exporter) = &*one.entry else { return false };
            exporter.exports.iter().any(|(_, export)| export.cluster == *pool)
        };
        self.remote.get(key)?.iter().find(has_pool).map(|one| &one.site)
    }

    /// Stores the changed entries of members, and of the Services and Ingresses that record objects use, in the model.
    ///
    /// Returns their keys, each with the record or cluster to recompute. Another site's entry takes precedence over a
    /// *substitute*: the entry in this site's own report, which a server uses while it has not read the object itself.
    pub(crate) fn refresh_backends(&mut self, model: &mut Model) -> Vec<(ObjectKey, Touched)> {
        let mut all = Vec::new();
        for key in &std::mem::take(&mut self.stale_backends) {
            let remote = self.remote.get(key).and_then(|entries| entries.first()).map(|one| &one.entry);
            let substitute = if model.reported.is_displaced(key) { None } else { self.substitutes.get(key) };
            let entry = remote.or(substitute);
            all.extend(model.set_reported(key, entry.map(|entry| &**entry)).map(|touched| (key.clone(), touched)));
            self.changed_exporters.insert(key.clone());
        }
        all
    }

    /// Whether the exports of an object in the model are not just this site's.
    pub(super) fn is_merged(&self, key: &ObjectKey, model: &Model) -> bool {
        self.is_remote(key) || model.reported.is_displaced(key)
    }

    /// Combines this site's result for an object with the entries of other sites. Each pool is taken from one site
    /// only. Current entries take precedence over those that may be out of date; among equally current entries, this
    /// site's comes first.
    pub(super) fn merge(
        &mut self,
        key: &ObjectKey,
        own: Option<(Arc<Object>, Output)>,
        model: &Model,
    ) -> Option<(Arc<Object>, Output)> {
        if self.unmerged.remove(key).is_some() {
            self.changed_exporters.insert(key.clone());
        }
        if !self.is_merged(key, model) {
            return own;
        }
        let (object, mut output) = own.unwrap_or_else(|| (reported(None), Output::default()));
        let own = Exporter {
            created: object.created,
            exports: std::mem::take(&mut output.exports),
            client_policies: std::mem::take(&mut output.client_policies),
        };
        let is_empty = own.exports.is_empty() && own.client_policies.is_empty();
        let mut layers: Vec<(bool, &Exporter, Option<&RemoteEntry>)> = Vec::new();
        if !is_empty && !model.reported.is_displaced(key) {
            let state = model.reported.states.get(&ListId::of(key));
            layers.push((state.is_some_and(|state| *state != ListState::Current), &own, None));
        }
        for one in self.remote.get(key).into_iter().flatten() {
            if let Entry::Exporter(exporter) = &*one.entry {
                layers.push((one.is_stale, exporter, Some(one)));
            }
        }
        layers.stable_sort_by_key(|(is_stale, ..)| *is_stale);
        let mut taken = BTreeSet::new();
        for (_, exporter, remote) in layers {
            for (index, (record, export)) in exporter.exports.iter().enumerate() {
                if !taken.contains(&export.cluster) {
                    let created = remote.map(|remote| remote.ages.get(index).copied().or(exporter.created));
                    output.objects.push(created.map_or_else(|| Arc::clone(&object), reported));
                    output.exports.push((record.clone(), export.clone()));
                }
            }
            taken.extend(exporter.exports.iter().map(|(_, export)| export.cluster.clone()));
            output.client_policies.extend(exporter.client_policies.iter().cloned());
        }
        if !is_empty && object.origin.is_none() {
            self.unmerged.insert(key.clone(), Arc::new(Entry::Exporter(own)));
            self.changed_exporters.insert(key.clone());
        }
        Some((object, output))
    }
}
