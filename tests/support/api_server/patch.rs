//! PATCH support for the fake Kubernetes API server: merge patches, field ownership in server-side apply, and pruning.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

/// The path of a field from the root of its object.
type Field = Vec<String>;

/// The fields that each field manager owns in one object. The key is the manager's name, and whether it wrote to the
/// `status` subresource.
pub(super) type Owners = BTreeMap<(String, bool), BTreeSet<Field>>;

/// The parameters of a PATCH request.
#[derive(Clone, Copy)]
pub(super) struct PatchOptions<'a> {
    pub(super) manager: &'a str,
    pub(super) is_status: bool,
    pub(super) is_apply: bool,
    pub(super) is_dry_run: bool,
}

/// Removes the fields that the manager no longer applies, unless another manager applied them too. Lists are atomic.
pub(super) fn release_fields(object: &mut Value, owners: &mut Owners, patch: &Value, options: PatchOptions<'_>) {
    let before = owners.insert((options.manager.to_owned(), options.is_status), fields(patch));
    for field in before.unwrap_or_default() {
        if !owners.values().any(|owned| owned.contains(&field)) {
            remove(object, &field);
        }
    }
}

/// The path of the first field that has one of these names.
pub(super) fn find_field(object: &Value, names: &BTreeSet<String>) -> Option<String> {
    fields(object).iter().find_map(|field| {
        let position = field.iter().position(|part| names.contains(part))?;
        Some(format!(".{}", field[..=position].join(".")))
    })
}

fn fields(object: &Value) -> BTreeSet<Field> {
    let mut fields = BTreeSet::new();
    leaves(object, &mut Vec::new(), &mut fields);
    fields
}

fn leaves(value: &Value, path: &mut Field, fields: &mut BTreeSet<Field>) {
    match value {
        Value::Object(map) if !map.is_empty() => {
            for (key, value) in map {
                path.push(key.clone());
                leaves(value, path, fields);
                path.pop();
            }
        }
        _ => {
            fields.insert(path.clone());
        }
    }
}

fn remove(value: &mut Value, field: &[String]) {
    let Some((last, parents)) = field.split_last() else { return };
    let mut at = value;
    for key in parents {
        let Some(next) = at.get_mut(key) else { return };
        at = next;
    }
    if let Some(map) = at.as_object_mut() {
        map.remove(last);
    }
}

/// Removes a field at every depth.
pub(super) fn prune(value: &mut Value, field: &str) {
    match value {
        Value::Object(map) => {
            map.remove(field);
            map.values_mut().for_each(|value| prune(value, field));
        }
        Value::Array(items) => items.iter_mut().for_each(|value| prune(value, field)),
        _ => {}
    }
}

/// Applies a JSON merge patch (RFC 7386).
pub(super) fn merge(target: &mut Value, patch: &Value) {
    let Value::Object(fields) = patch else {
        *target = patch.clone();
        return;
    };
    if !target.is_object() {
        *target = Value::Object(Map::new());
    }
    let Some(target) = target.as_object_mut() else { return };
    for (name, value) in fields {
        if value.is_null() {
            target.remove(name);
        } else {
            merge(target.entry(name.clone()).or_insert(Value::Null), value);
        }
    }
}

/// Updates `managedFields` with the top-level fields and the annotations of a patch.
pub(super) fn record_manager(object: &mut Value, patch: &Value, manager: &str, status: bool) {
    let fields = if status {
        json!({"f:status": {}})
    } else {
        let mut fields = Map::new();
        for name in patch.as_object().into_iter().flat_map(Map::keys) {
            fields.insert(format!("f:{name}"), json!({}));
        }
        let annotations = patch["metadata"]["annotations"].as_object();
        for name in annotations.into_iter().flat_map(Map::keys) {
            fields["f:metadata"][format!("f:{name}")] = json!({});
        }
        Value::Object(fields)
    };
    let mut entries = object["metadata"]["managedFields"].as_array().cloned().unwrap_or_default();
    entries.retain(|entry| entry["manager"] != manager || (entry["subresource"] == "status") != status);
    let mut entry = json!({"manager": manager, "operation": "Update", "time": "2026-01-01T00:00:00Z",
        "fieldsType": "FieldsV1", "fieldsV1": fields});
    if status {
        entry["subresource"] = json!("status");
    }
    entries.push(entry);
    object["metadata"]["managedFields"] = Value::Array(entries);
}
