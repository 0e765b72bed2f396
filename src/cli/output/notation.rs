//! Writes machine-readable output as JSON or YAML.
//!
//! The YAML is translated from the JSON text, so both have the same data in the same order.

use std::fmt::{self, Write as _};

use anyhow::Result;
use mcdns_model::check::{escape_invisible, is_invisible};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{MapAccess, Visitor},
    ser::Error as _,
};
use serde_json::{Value, value::RawValue};
use serde_saphyr::DoubleQuoted;

/// The syntax of machine-readable output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Notation {
    Json,
    Yaml,
}

impl Notation {
    /// Returns one document, which ends with a line break.
    pub(crate) fn format(self, data: &impl Serialize) -> Result<String> {
        self.translate(&(serde_json::to_string_pretty(data)? + "\n"))
    }

    /// Returns a JSON document in this notation.
    pub(crate) fn translate(self, json: &str) -> Result<String> {
        match self {
            Self::Json => Ok(escape_invisible(json).into_owned()),
            Self::Yaml => Ok(escape_yaml(&serde_saphyr::to_string(&serde_json::from_str::<Node<'_>>(json)?)?)),
        }
    }

    /// What precedes each document in a stream of documents.
    pub(crate) fn separator(self) -> &'static str {
        match self {
            Self::Json => "",
            Self::Yaml => "---\n",
        }
    }
}

/// Escapes invisible characters. A value that has one is in double quotes, where the escape keeps its meaning. A
/// key cannot be quoted on demand, so it shows the escape as text.
fn escape_yaml(yaml: &str) -> String {
    let mut escaped = String::with_capacity(yaml.len());
    for character in yaml.chars() {
        if is_invisible(character) {
            // Writing to a string cannot fail.
            _ = write!(escaped, "\\U{:08x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// A JSON value. Unlike [`Value`], it keeps the order of fields.
#[derive(Deserialize)]
#[serde(transparent)]
struct Node<'a>(#[serde(borrow)] &'a RawValue);

impl Serialize for Node<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = self.0.get();
        if text.starts_with('{') {
            let fields = serde_json::Deserializer::from_str(text).deserialize_map(FieldsVisitor);
            return serializer.collect_map(fields.map_err(S::Error::custom)?);
        }
        if text.starts_with('[') {
            let items: Vec<Node<'_>> = serde_json::from_str(text).map_err(S::Error::custom)?;
            return serializer.collect_seq(items);
        }
        let scalar: Value = serde_json::from_str(text).map_err(S::Error::custom)?;
        if scalar.is_f64() {
            // The parser of `serde_json` may change the last digit.
            return serializer.serialize_f64(text.parse::<f64>().map_err(S::Error::custom)?);
        }
        match scalar {
            Value::String(text) if text.contains(is_invisible) => DoubleQuoted(text).serialize(serializer),
            other => other.serialize(serializer),
        }
    }
}

/// Reads the fields of an object in their order.
struct FieldsVisitor;

impl<'de> Visitor<'de> for FieldsVisitor {
    type Value = Vec<(String, Node<'de>)>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Vec::new();
        while let Some(field) = map.next_entry()? {
            fields.push(field);
        }
        Ok(fields)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn yaml_keeps_the_order_and_the_types_of_json() {
        let json = r#"{"z": "no", "1": ["1e3", "null", null, true, 7], "share": 33.33333333333333, "a": {}}"#;
        let yaml = Notation::Yaml.translate(json).expect("YAML");
        let expected =
            "z: \"no\"\n\"1\":\n- \"1e3\"\n- \"null\"\n- null\n- true\n- 7\nshare: 33.33333333333333\na: {}\n";
        assert_eq!(yaml, expected);
    }

    #[test]
    fn invisible_characters_are_escaped_and_keep_their_value() {
        let data = json!({"value": ["1\u{202e}0", "a\n\u{e0041}"]});
        let [json, yaml] = [Notation::Json, Notation::Yaml].map(|notation| notation.format(&data).expect("a document"));
        assert!(json.is_ascii() && yaml.is_ascii(), "{json}{yaml}");
        assert_eq!(serde_json::from_str::<Value>(&json).expect("JSON"), data);
        assert_eq!(serde_saphyr::from_str::<Value>(&yaml).expect("YAML"), data);
    }

    #[test]
    fn any_text_stays_text_as_a_key_and_as_a_value() {
        let long = "a long line ".repeat(9);
        let parts = [
            "",
            "no",
            "1e3",
            "null",
            "0x1",
            "~",
            " ",
            "\n",
            ": ",
            " #",
            "- ",
            "'",
            "\"",
            "\u{1b}",
            "<<",
            long.as_str(),
        ];
        for first in parts {
            for second in parts {
                let text = format!("{first}{second}");
                let data = json!([{ (text.as_str()): [text], "nested": [{"value": text}] }]);
                let yaml = Notation::Yaml.format(&data).expect("YAML");
                assert_eq!(serde_saphyr::from_str::<Value>(&yaml).expect("valid YAML"), data, "{yaml}");
            }
        }
    }
}
