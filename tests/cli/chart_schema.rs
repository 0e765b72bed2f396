//! Generates the part of the chart's schema that validates `settings`. `cargo xtask golden --update` rewrites it.
//!
//! It is more lenient than the schema for editors, because Helm must accept everything that the program starts with.

#![allow(clippy::expect_used, reason = "a test may say what it expects")]

use std::{collections::BTreeMap, fs};

use serde_json::{Value, json};

use crate::program::{golden, repository, run};

const FILE: &str = "deploy/chart/values.schema.json";
/// The generated part reaches from this line to the end of the file.
const START: &str = "  \"definitions\": {\n";
/// The sections that the chart does not pass to an agent.
const SERVER_SECTIONS: [&str; 6] = ["admin", "clients", "probes", "publish", "serve", "webhook"];
/// The sections that the chart may fill in if they have any value that Helm calls empty.
const COMPLETED: [&str; 3] = ["settings.site", "settings.sources.discovery", "settings.sources.karmada"];

#[test]
fn the_chart_has_the_schema_of_the_settings() {
    let mut schema = serde_json::from_str(&run(&["settings", "--schema"]).expect_code(0).stdout).expect("JSON");
    let mut definitions = BTreeMap::new();
    convert(&mut schema, "settings", &mut definitions);
    let mut of_agent = definitions["settings"].clone();
    for section in SERVER_SECTIONS {
        of_agent["properties"][section] = json!(true);
    }
    definitions.insert("agentSettings".to_owned(), of_agent);

    let lines = definitions.into_iter().map(|(name, mut schema)| {
        schema.sort_all_objects();
        format!("    \"{name}\": {schema}")
    });
    let text = fs::read_to_string(repository().join(FILE)).expect("the chart's schema");
    let (written, _) = text.split_once(START).expect("definitions");
    golden::matches(FILE, &format!("{written}{START}{}\n  }}\n}}\n", lines.collect::<Vec<_>>().join(",\n")));
}

/// Adapts the schema of one setting to Helm. Each mapping moves to `definitions`, where it gets a line of its own.
fn convert(schema: &mut Value, path: &str, definitions: &mut BTreeMap<String, Value>) {
    let Some(keywords) = schema.as_object_mut() else { return };
    keywords.retain(|keyword, _| !["$schema", "title", "description", "required"].contains(&keyword.as_str()));
    for keyword in ["items", "additionalProperties"] {
        if let Some(inner) = keywords.get_mut(keyword) {
            convert(inner, path, definitions);
        }
    }
    if schema["type"] == json!(["boolean", "string", "null"]) {
        schema["pattern"] = json!("(?i)^(true|false|on|off|yes|no|y|n)$");
    }
    if let Some(choices) = schema["anyOf"][1]["items"]["enum"].as_array() {
        // One string may have several items, separated by commas.
        let choices: Vec<_> = choices.iter().filter_map(Value::as_str).collect();
        let pattern = format!(r"^[\s,]*(({})\s*(,[\s,]*|$))+$", choices.join("|").replace('.', r"\."));
        let item = json!({"type": ["string", "null"], "pattern": pattern});
        *schema = json!({"type": ["array", "string", "null"], "pattern": pattern, "items": item});
    }
    let Some(properties) = schema.get_mut("properties").and_then(Value::as_object_mut) else { return };
    properties.sort_keys();
    for (key, inner) in &mut *properties {
        convert(inner, &format!("{path}.{key}"), definitions);
    }
    // The chart drops an unknown key whose value is null. `else` makes Helm call any other one "not allowed".
    let known = json!({(format!("^({})$", properties.keys().cloned().collect::<Vec<_>>().join("|"))): true});
    let mapping = json!({
        "type": schema["type"],
        "properties": schema["properties"],
        "if": {"patternProperties": known, "additionalProperties": {"type": "null"}},
        "else": {"patternProperties": known, "additionalProperties": false},
    });
    definitions.insert(path.to_owned(), mapping);
    *schema = json!({"$ref": format!("#/definitions/{path}")});
    if COMPLETED.contains(&path) {
        *schema = json!({"if": {"enum": ["", [], false, 0]}, "else": schema});
    }
}
