//! Makes an API server refuse the unknown fields of a kind, whichever validation the client asks for.
//!
//! By default it prunes them, so mcdns would take a Drain with `record` for `records` as a drain of the whole cluster.
//! Each object of the schema therefore preserves unknown fields, and has a rule that it has only known ones. A rule can
//! count unknown fields but cannot read their names, so its message lists the known ones.

use serde_json::{Value, json};

/// The kinds in which a dropped field moves traffic or lifts a restriction.
pub(super) const REFUSED_IN: [&str; 3] = ["Domain", "Drain", "TrafficPolicy"];

/// Refuses unknown fields in `schema` and below it, except in `metadata` and `status`, which programs write.
pub(super) fn refuse(schema: &mut Value) {
    if let Some(items) = schema.get_mut("items") {
        refuse(items);
    }
    let is_map = schema.get("additionalProperties").is_some();
    if schema["type"] != "object" || is_map {
        return;
    }
    let rule = only_known_fields(schema);
    schema["x-kubernetes-preserve-unknown-fields"] = json!(true);
    match &mut schema["x-kubernetes-validations"] {
        Value::Array(rules) => rules.push(rule),
        absent => *absent = json!([rule]),
    }
    for (name, field) in schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten() {
        if name != "metadata" && name != "status" {
            refuse(field);
        }
    }
}

fn only_known_fields(object: &Value) -> Value {
    let Some(fields) = object["properties"].as_object() else {
        return json!({"rule": "size(dyn(self)) == 0", "message": "has an unknown field; it must be {}"});
    };
    let counts: Vec<String> = fields.iter().map(|(name, field)| count(name, field)).collect();
    let names: Vec<&str> = fields.keys().map(String::as_str).collect();
    json!({
        "rule": format!("size(dyn(self)) == {}", counts.join(" + ")),
        "message": format!("has an unknown field; the known fields are {}", names.join(", ")),
    })
}

/// A CEL expression that is 1 if the field is set, and otherwise 0.
fn count(name: &str, field: &Value) -> String {
    // The type of `self` lacks the fields that have no type.
    let object = if field["type"].is_null() { "dyn(self)" } else { "self" };
    // CEL reserves this word.
    let name = if name == "namespace" { "__namespace__" } else { name };
    format!("(has({object}.{name}) ? 1 : 0)")
}
