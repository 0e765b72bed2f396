//! Parses a provider's section of the settings. Each key is parsed separately, so that all errors are reported
//! together.

use std::fmt;

use mcdns_model::{check::suggestion, units::parse_switch};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use serde_path_to_error::Segment;

/// Whether two publishers write to the same zones. With the same owner ID (`publish.manager`), they would delete each
/// other's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overlap {
    /// They use different providers or different zones.
    Nothing,
    /// They may share zones; the settings alone do not show it.
    Perhaps,
    /// They share all zones.
    All,
}

/// An error in the settings of a provider. As text, it is `KEY: message; help: advice`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingError {
    /// The path within the provider's section, such as `ownership.suffix`; empty for the whole section.
    pub key: String,
    /// What is wrong.
    pub message: String,
    /// How to fix it.
    pub help: Option<String>,
}

impl SettingError {
    /// An error without advice.
    pub fn new(key: impl Into<String>, message: impl Into<String>) -> Self {
        Self { key: key.into(), message: message.into(), help: None }
    }

    /// Adds advice.
    #[must_use]
    pub fn with_help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }

    /// Prefixes the key with `parent`, so that `suffix` becomes `ownership.suffix`.
    #[must_use]
    pub fn within(self, parent: &str) -> Self {
        Self { key: format!("{parent}.{}", self.key), ..self }
    }

    /// Converts errors to text.
    pub fn texts(errors: Vec<Self>) -> Vec<String> {
        errors.into_iter().map(|error| error.to_string()).collect()
    }
}

impl fmt::Display for SettingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.key.is_empty() {
            write!(f, "{}: ", self.key)?;
        }
        f.write_str(&self.message)?;
        self.help.iter().try_for_each(|help| write!(f, "; help: {help}"))
    }
}

impl std::error::Error for SettingError {}

/// Parses a provider's section, in which every key is optional. `help` lists each key with a description of its valid
/// values.
///
/// A key with an error is read as if it were missing, so that the keys that depend on it can be checked too.
pub fn parse_section<T: DeserializeOwned + Default>(section: &Value, help: &[(&str, &str)]) -> (T, Vec<SettingError>) {
    let (mut valid, mut errors) = (Map::new(), Vec::new());
    for (key, value) in section.as_object().into_iter().flatten() {
        let Some((_, expected)) = help.iter().find(|(known, _)| known == key) else {
            let hint = suggestion(key, help.iter().map(|(known, _)| *known), "settings");
            errors.push(SettingError::new(key, "is not a known setting").with_help(hint));
            continue;
        };
        match coerce(Map::from_iter([(key.clone(), value.clone())]).into(), &|value| {
            serde_path_to_error::deserialize::<_, T>(value).err()
        }) {
            Ok(mut single) => _ = valid.insert(key.clone(), single[key].take()),
            Err(error) => errors.push(
                SettingError::new(error.path().to_string(), error.inner().to_string())
                    .with_help(format!("write {expected}")),
            ),
        }
    }
    let section = serde_json::from_value(valid.into()).unwrap_or_else(|error| {
        // A key may be set twice, under both its name and a serde alias.
        errors.push(SettingError::new("", error.to_string()));
        T::default()
    });
    (section, errors)
}

type PathError = serde_path_to_error::Error<serde_json::Error>;

/// Converts scalars to the types that `check` expects, because the meaning of a setting does not depend on its quotes.
fn coerce(mut value: Value, check: &dyn Fn(Value) -> Option<PathError>) -> Result<Value, PathError> {
    while let Some(error) = check(value.clone()) {
        let path = error.path().to_string();
        let replaced = |index: usize| {
            let mut value = value.clone();
            let scalar = error.path().iter().try_fold(&mut value, |inner, segment| match segment {
                Segment::Map { key } => inner.get_mut(key),
                Segment::Seq { index } => inner.get_mut(*index),
                _ => None,
            })?;
            *scalar = interpretations(scalar).into_iter().nth(index)?;
            Some(value)
        };
        let is_solved = |value: &Value| {
            check(value.clone()).is_none_or(|next| {
                next.path()
                    .to_string()
                    .strip_prefix(&path)
                    .is_none_or(|rest| !rest.is_empty() && !rest.starts_with(['.', '[']))
            })
        };
        value = (0..).map_while(replaced).find(is_solved).ok_or(error)?;
    }
    Ok(value)
}

/// The interpretations of a scalar as a boolean, a number, a string and a comma-separated list.
fn interpretations(value: &Value) -> Vec<Value> {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        _ => return Vec::new(),
    };
    let (switch, number) = (parse_switch(&text).map(Value::from), text.parse::<i64>().ok().map(Value::from));
    switch.into_iter().chain(number).chain([text.clone().into(), text.split(',').map(str::trim).collect()]).collect()
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use serde_json::json;

    use super::parse_section;

    #[derive(Debug, Default, PartialEq, Eq, Deserialize)]
    #[serde(rename_all = "camelCase", default)]
    struct Keys {
        zone_type: String,
        batch: u8,
        ownership: crate::ownership::OwnershipSettings,
    }

    fn read_keys(section: &serde_json::Value, help: &[(&str, &str)]) -> (Keys, Vec<String>) {
        let (keys, errors) = parse_section(section, help);
        (keys, errors.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn quotes_and_case_do_not_matter_and_a_nested_error_has_its_key() {
        let read = |section| read_keys(&section, &[("batch", "a number"), ("ownership", "a mapping")]);
        let loose =
            read(json!({"batch": "30", "ownership": {"write": "TRUE", "prefix": "a-, b-", "formerOwners": [7, 8]}}));
        let strict = read(
            json!({"batch": 30, "ownership": {"write": true, "prefix": ["a-", "b-"], "formerOwners": ["7", "8"]}}),
        );
        assert_eq!(loose, (strict.0, Vec::new()));
        let (_, errors) = read(json!({"ownership": {"write": "maybe"}}));
        assert!(errors[0].starts_with("ownership.write: ") && errors[0].contains("expected a boolean"), "{errors:?}");
    }

    #[test]
    fn all_errors_are_reported_with_their_keys() {
        let section = json!({"batch": 256, "tls": true, "zonetype": "x", "zoneType": "y"});
        let (read, errors) = read_keys(&section, &[("zoneType", "a word"), ("batch", "1 to 255")]);
        assert_eq!(read, Keys { zone_type: "y".to_owned(), ..Keys::default() });
        assert_eq!(
            errors,
            [
                "batch: invalid value: integer `256`, expected u8; help: write 1 to 255",
                "tls: is not a known setting; help: known settings: zoneType, batch",
                "zonetype: is not a known setting; help: did you mean `zoneType`?",
            ]
        );
    }
}
