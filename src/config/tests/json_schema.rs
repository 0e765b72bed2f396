//! The JSON Schema accepts the documented example and rejects typical mistakes.

use regex::Regex;
use rstest::rstest;
use serde_json::Value;

/// Validates the keywords that the schema uses, and panics on any other.
fn validates(schema: &Value, value: &Value) -> bool {
    let has_type = |name: &Value| match value {
        Value::Null => name == "null",
        Value::Bool(_) => name == "boolean",
        Value::Number(number) => name == "number" || name == "integer" && !number.is_f64(),
        Value::String(_) => name == "string",
        Value::Array(_) => name == "array",
        Value::Object(_) => name == "object",
    };
    schema.as_object().expect("a schema").iter().all(|(keyword, rule)| {
        let mut rules = rule.as_array().into_iter().flatten();
        let mut entries = value.as_object().into_iter().flatten();
        match keyword.as_str() {
            "$schema" | "title" | "description" => true,
            "type" => has_type(rule) || rules.any(has_type),
            "enum" => rules.any(|allowed| allowed == value),
            "anyOf" => rules.any(|schema| validates(schema, value)),
            "required" => rules.all(|key| value.get(key.as_str().expect("a key")).is_some()),
            "items" => value.as_array().into_iter().flatten().all(|item| validates(rule, item)),
            "properties" => entries.all(|(key, value)| rule.get(key).is_none_or(|schema| validates(schema, value))),
            "additionalProperties" if rule == false => entries.all(|(key, _)| schema["properties"].get(key).is_some()),
            "additionalProperties" => entries.all(|(_, value)| validates(rule, value)),
            "minimum" => !value.is_number() || value.as_f64() >= rule.as_f64(),
            "pattern" => value
                .as_str()
                .is_none_or(|text| Regex::new(rule.as_str().expect("text")).expect("a pattern").is_match(text)),
            other => panic!("unexpected keyword {other}"),
        }
    })
}

#[test]
fn the_documented_example_is_valid() {
    let example = include_str!("../../../docs/reference/settings-example.yaml");
    assert!(validates(&crate::schema(&[]), &serde_saphyr::from_str(example).expect("YAML")));
}

#[rstest]
#[case("serve: {listen: '127.0.0.1:53', advertise: 192.0.2.1, version: 9.20}", true)]
#[case("sources: {kubernetes: null}\nlog: {level: null}", true)]
#[case("publish: {to: [{etcd: {lease: 5m}}, {memory: {}}]}", true)]
#[case("publish: {to: [{etcd: {leese: 5m}}]}", false)]
#[case("serve: {listen: [{adress: '127.0.0.1:53'}]}", false)]
#[case("serve: {zones: example.com}", false)]
#[case("sources: {kubernetes: {health: {grace: 60}}}", false)]
#[case("history: {disk: 1.5Gi, memory: 8Mi}", true)]
#[case("history: {disk: 16MB}", false)]
#[case("log: {level: loud}", false)]
#[case("clients: {regions: {lima: {latitude: -12.05, longitude: -77}}}", true)]
#[case("clients: {regions: {lima: {lat: -12.05}}}", false)]
fn short_forms_are_valid_and_mistakes_are_not(#[case] text: &str, #[case] valid: bool) {
    let schema = crate::schema(&[("etcd", &[("lease", "a duration")])]);
    assert_eq!(validates(&schema, &serde_saphyr::from_str(&format!("version: 1\n{text}")).expect("YAML")), valid);
}
