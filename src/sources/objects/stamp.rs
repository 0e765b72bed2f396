//! Parses the annotation `mcdns.io/version` into a `Stamp`: a version number and a content hash. Linked sites compare
//! stamps to decide whose copy of a shared object is the newest.

use std::sync::Arc;

use mcdns_model::{
    Timestamp,
    collections::SortedMap,
    site::config::{Sharing, Stamp},
};
use serde::{Deserialize, de::IgnoredAny};

use super::{field::Node, wire};

/// Returns the stamp of an object and the time of its last edit. An invalid annotation counts as missing, so the site's
/// leader replaces it.
pub(super) fn annotated(meta: &wire::Meta<'_>, metadata: Node<'_>) -> Option<Arc<Sharing>> {
    let stamp: Stamp = serde_json::from_str(meta.annotations.as_ref()?.stamp.as_ref()?).ok()?;
    // Reject a version near `i64::MAX`, because no later edit could get a higher number.
    (stamp.next_version() < i64::MAX)
        .then(|| Arc::new(Sharing { stamp: Some(stamp), edited: last_edit(metadata), ..Sharing::default() }))
}

/// Returns the time of the latest write to anything but the metadata and the status, from `managedFields`.
fn last_edit(metadata: Node<'_>) -> Option<Timestamp> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Metadata {
        managed_fields: Vec<Manager>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Manager {
        time: String,
        #[allow(clippy::zero_sized_map_values, reason = "a JSON object of which only the keys matter")]
        fields_v1: SortedMap<String, IgnoredAny>,
    }
    let managers = metadata.read::<Metadata>("metadata").ok()?.managed_fields.into_iter();
    let of_spec = managers.filter(|one| one.fields_v1.keys().any(|field| field != "f:metadata" && field != "f:status"));
    of_spec.filter_map(|one| one.time.parse::<jiff::Timestamp>().ok()).map(|at| Timestamp(at.as_millisecond())).max()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn read(annotation: &Value) -> Option<Arc<Sharing>> {
        let text = json!({"annotations": {"mcdns.io/version": annotation}, "managedFields": [
            {"time": "1970-01-01T00:00:01Z", "fieldsV1": {"f:spec": {}}},
            {"time": "1970-01-01T00:00:02Z", "fieldsV1": {"f:metadata": {}, "f:domain": {}}},
            {"time": "1970-01-01T00:00:03Z", "fieldsV1": {"f:metadata": {}, "f:status": {}}},
        ]});
        let text = text.to_string();
        annotated(&serde_json::from_str(&text).expect("metadata"), Node(&text))
    }

    #[test]
    fn only_a_write_of_the_spec_dates_an_edit() {
        let sharing = read(&json!(r#"{"hash":"a","version":5,"lostTo":{"site":"ohio","version":7}}"#)).unwrap();
        assert_eq!(sharing.stamp.as_ref().map(Stamp::next_version), Some(8));
        assert_eq!(sharing.edited, Some(Timestamp(2000)));
    }

    #[test]
    fn an_invalid_stamp_counts_as_missing() {
        let unbeatable = json!({"hash": "a", "version": i64::MAX}).to_string();
        for annotation in [json!(""), json!("v2"), json!(2), json!(null), json!("{}"), json!(unbeatable)] {
            assert_eq!(read(&annotation), None, "{annotation}");
        }
    }
}
