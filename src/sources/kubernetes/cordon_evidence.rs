//! Tracks the annotation `mcdns.io/cordon`, which takes a cluster out of DNS answers, on *inventory entries*: the
//! objects that register members, such as KubeFedClusters.
//!
//! Linked sites must distinguish an operator's edit from an old value that a restored backup brings back. So each
//! observed state (a `Sighting`) is reported with how it was learned (its `Evidence`).

use mcdns_model::{Object, ObjectKey, RESTORE_LABEL, Resource, collections::SortedMap, site::operations::Sighting};
use mcdns_sites::operations::Evidence;
use serde_json::Value;

/// The last reported state of the inventory entries of one watch.
#[derive(Debug, Default)]
pub(super) struct CordonTracker {
    seen: SortedMap<ObjectKey, Sighting>,
}

impl CordonTracker {
    /// Resets the state when a list begins, because changes may have been missed.
    pub(super) fn begin_list(&mut self) {
        self.seen.clear();
    }

    pub(super) fn forget(&mut self, key: &ObjectKey) {
        self.seen.remove(key);
    }

    /// Records an inventory entry. Returns its cordon state and the evidence, if the entry is new or its cordon has
    /// changed.
    pub(super) fn observe(
        &mut self,
        key: &ObjectKey,
        object: &Object,
        version: &str,
        text: &str,
    ) -> Option<(Sighting, Evidence)> {
        let Resource::Cluster(fact) = &object.resource else { return None };
        let before = self.seen.get_mut(key);
        let restore = fact.labels.get(RESTORE_LABEL).cloned();
        // Velero can restore over an existing object. If the restore label has changed, the entry is treated as new
        // rather than edited.
        let before = before.filter(|before| restore.is_none() || restore == before.restore);
        if !fact.cordoned && before.as_ref().is_some_and(|before| !before.cordoned) {
            return None;
        }
        let metadata = &serde_json::from_str::<Value>(text).unwrap_or_default()["metadata"];
        let mut seen = Sighting {
            created: object.created,
            revision: version.parse().unwrap_or_default(),
            restore,
            written: last_write(metadata, fact.cordoned),
            cordoned: fact.cordoned,
        };
        let evidence = match before {
            Some(before) => {
                // A field manager's timestamp also advances when its other fields change, so only a changed cordon
                // value counts as an edit.
                before.written = before.written.max(seen.written);
                seen.written = before.written;
                (before.cordoned != seen.cordoned).then_some(Evidence::Watched)?
            }
            // A restored object's managed fields are never newer than its creation time. A later write of the
            // annotation is therefore an edit after the restore.
            None if seen.restore.is_some() && last_write(metadata, true) > time(&metadata["creationTimestamp"]) => {
                Evidence::AfterRestore
            }
            None => Evidence::Found,
        };
        self.seen.insert(key.clone(), seen.clone());
        Some((seen, evidence))
    }
}

/// Returns the latest write time among the field managers; with `of_cordon`, only those of the cordon annotation.
fn last_write(metadata: &Value, of_cordon: bool) -> Option<i64> {
    let has_cordon = |one: &Value| one["fieldsV1"]["f:metadata"]["f:annotations"]["f:mcdns.io/cordon"].is_object();
    let managers = metadata["managedFields"].as_array()?.iter().filter(|one| !of_cordon || has_cordon(one));
    let editors = managers.filter(|one| !one["manager"].as_str().is_some_and(|name| name.starts_with("velero")));
    editors.filter_map(|one| time(&one["time"])).max()
}

fn time(value: &Value) -> Option<i64> {
    value.as_str()?.parse().ok().map(jiff::Timestamp::as_second)
}

#[cfg(test)]
mod tests {
    use mcdns_model::{ClusterFact, ResourceKind};
    use serde_json::json;

    use super::*;

    fn observe(cordons: &mut CordonTracker, cordoned: bool, restore: Option<&str>, text: &str) -> Option<Evidence> {
        let labels = restore.map(|name| (RESTORE_LABEL.to_owned(), name.to_owned())).into_iter().collect();
        let object = Object::new(Resource::Cluster(ClusterFact { labels, cordoned, ..ClusterFact::default() }.into()));
        Some(cordons.observe(&ObjectKey::host(ResourceKind::Cluster, "system", "c1"), &object, "7", text)?.1)
    }

    #[test]
    fn a_change_is_watched_unless_a_list_or_a_new_restore_brings_it() {
        let mut cordons = CordonTracker::default();
        for (cordoned, restore, expected) in [
            (false, None, Some(Evidence::Found)),
            (false, None, None),
            (true, None, Some(Evidence::Watched)),
            (false, Some("monday"), Some(Evidence::Found)),
            (true, Some("monday"), Some(Evidence::Watched)),
            (false, None, Some(Evidence::Watched)),
        ] {
            assert_eq!(observe(&mut cordons, cordoned, restore, ""), expected);
        }
        cordons.begin_list();
        assert_eq!(observe(&mut cordons, true, None, ""), Some(Evidence::Found));
    }

    #[test]
    fn managed_fields_show_a_cordon_after_a_restore() {
        for (manager, year, expected) in [
            ("kubectl", 2021, Evidence::AfterRestore),
            ("kubectl", 2019, Evidence::Found),
            ("velero-server", 2021, Evidence::Found),
        ] {
            let fields = json!({"f:metadata": {"f:annotations": {"f:mcdns.io/cordon": {}}}});
            let text = json!({"metadata": {"creationTimestamp": "2020-01-01T00:00:00Z", "managedFields": [
                {"manager": manager, "time": format!("{year}-01-01T00:00:00Z"), "fieldsV1": fields},
                {"manager": "mcdns", "time": "2022-01-01T00:00:00Z", "fieldsV1": {"f:status": {}}},
            ]}});
            assert_eq!(observe(&mut CordonTracker::default(), true, Some("monday"), &text.to_string()), Some(expected));
        }
    }
}
