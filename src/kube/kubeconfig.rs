//! Parses the text of a kubeconfig as Go does: an empty field is unset, and base64 may span lines.

use kube::config::{Kubeconfig, KubeconfigError};
use serde_json::Value;
use serde_saphyr::DuplicateKeyPolicy;

/// Parses a kubeconfig. It reads no file that the text names.
pub fn parse(text: &str) -> Result<Kubeconfig, KubeconfigError> {
    match Kubeconfig::from_yaml(text) {
        Ok(parsed) => Ok(serde_json::to_value(&parsed).ok().and_then(from_tree).unwrap_or(parsed)),
        // `kube` refuses repeated keys and some empty fields. If there is another fault, its error has the line.
        Err(KubeconfigError::Parse(error)) => {
            let options = serde_saphyr::options! { duplicate_keys: DuplicateKeyPolicy::LastWins };
            let parsed = serde_saphyr::from_str_with_options(text, options).ok().and_then(from_tree);
            // The excerpt of the source could show credentials.
            parsed.ok_or_else(|| KubeconfigError::Parse(Box::new(serde::de::Error::custom(error.without_snippet()))))
        }
        Err(other) => Err(other),
    }
}

fn from_tree(mut tree: Value) -> Option<Kubeconfig> {
    normalise("", &mut tree);
    serde_json::from_value(tree).ok()
}

/// Normalises the value of the field `key`.
fn normalise(key: &str, value: &mut Value) {
    match value {
        // An extension is passed on to a plug-in.
        _ if key == "extensions" => {}
        Value::String(text) if key.ends_with("-data") => text.retain(|letter| !letter.is_ascii_whitespace()),
        Value::Array(items) => {
            for item in items {
                normalise(key, item);
            }
        }
        Value::Object(fields) => {
            fields.retain(|key, value| {
                normalise(key, value);
                !value.is_null() && value.as_str() != Some("")
            });
            if let Some(required) = required_field(key) {
                fields.entry(required).or_insert_with(|| "".into());
            }
        }
        _ => {}
    }
}

/// The text field that the objects at `key` must have, even if it is empty.
fn required_field(key: &str) -> Option<&'static str> {
    match key {
        "clusters" | "contexts" | "users" | "auth-provider" => Some("name"),
        "context" => Some("cluster"),
        "env" => Some("value"),
        _ => None,
    }
}
