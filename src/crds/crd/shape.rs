//! Turns the schema of a Rust type into a structural one, which API servers require (no references, one type for each
//! field).
//!
//! Three things are dropped from the schema of a Rust type: defaults (an API server would write them into objects),
//! titles, and the nullability of optional fields (KubeFed's are not nullable, except for `status.region`, which
//! `limits.rs` marks).

use schemars::{JsonSchema, generate::SchemaSettings};
use serde_json::{Map, Value};

/// `properties` with `spec` and `status` of these types.
pub(super) fn spec_and_status<Spec: JsonSchema, Status: JsonSchema>() -> Value {
    let mut properties = Map::new();
    properties.insert("spec".to_owned(), of::<Spec>("Desired state."));
    properties.insert("status".to_owned(), of::<Status>("Observed state, written by mcdns."));
    Value::Object(properties)
}

/// `properties` with only a `spec` of this type.
pub(super) fn spec<Spec: JsonSchema>(description: &str) -> Value {
    serde_json::json!({"spec": of::<Spec>(description)})
}

/// `properties` of two types whose fields are top-level.
pub(super) fn top_level<Object: JsonSchema, More: JsonSchema>() -> Value {
    let properties = [of::<Object>(""), of::<More>("")].map(|schema| schema["properties"].as_object().cloned());
    Value::Object(properties.into_iter().flatten().flatten().collect())
}

fn of<Type: JsonSchema>(description: &str) -> Value {
    let settings = SchemaSettings::draft07().with(|settings| {
        settings.meta_schema = None;
        settings.inline_subschemas = true;
        settings.transforms.clear();
    });
    let mut schema = settings.into_generator().into_root_schema_for::<Type>().to_value();
    make_structural(&mut schema);
    if !description.is_empty() {
        schema["description"] = description.into();
    }
    schema
}

fn make_structural(schema: &mut Value) {
    let Some(members) = schema.as_object_mut() else { return };
    for unwanted in ["default", "title", "required", "minimum", "maximum"] {
        members.remove(unwanted);
    }
    if let Some(Value::Array(types)) = members.get_mut("type") {
        types.retain(|one| one != "null");
        if let [one] = &mut types[..] {
            let one = one.take();
            members.insert("type".to_owned(), one);
        }
    }
    if let Some(Value::String(description)) = members.get_mut("description") {
        // Links and line ends mean something to rustdoc only.
        *description = description.replace("[`", "`").replace("`]", "`").replace('\n', " ");
    }
    if let Some(Value::Object(properties)) = members.get_mut("properties") {
        properties.values_mut().for_each(make_structural);
    }
    for inner in ["items", "additionalProperties"] {
        if let Some(inner) = members.get_mut(inner) {
            make_structural(inner);
        }
    }
}
