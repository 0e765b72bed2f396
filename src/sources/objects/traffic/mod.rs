//! Parsers for TrafficPolicy and Drain. They validate everything that does not depend on other objects.

mod check;
mod client_rules;
mod drain;
mod policy;
pub(super) mod status;
#[cfg(test)]
mod tests;

use std::{fmt::Display, ops::RangeInclusive, time::Duration};

use mcdns_config::parse;
use mcdns_model::check::{Reason, shorten, suggestion};
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use self::drain::validate_drain;
pub(super) use self::{drain::drain, policy::policy};
use super::{
    field::{FieldError, Node, push_segment},
    parser::Input,
    wire,
};

/// Most entries in a list of a spec.
const MAX_ENTRIES: usize = 1_000;

/// The fields that hold durations.
const DURATIONS: [&str; 6] = [
    "spec.healthCheck.interval",
    "spec.healthCheck.retryInterval",
    "spec.healthCheck.timeout",
    "spec.healthCheck.maxStale",
    "spec.failover.failbackDelay",
    "spec.over",
];

/// Deserializes `spec`, after normalising it as an API server would.
fn read_spec<Spec: DeserializeOwned>(input: &mut Input<'_>) -> Result<Spec, FieldError> {
    let object: wire::WithSpec<Value> = input.body.read("")?;
    let mut spec = object.spec.ok_or_else(|| FieldError::missing("spec"))?;
    if !spec.is_object() {
        return Err(FieldError::invalid("spec", "must be a map of fields"));
    }
    normalize("spec", &mut spec, input.warnings);
    Node(&spec.to_string()).read("spec")
}

/// Removes fields that are `null`, turns `60.0` into `60`, and turns a duration without a unit into text, so that its
/// error asks for the unit.
fn normalize(path: &str, value: &mut Value, warnings: &mut Vec<FieldError>) {
    match value {
        Value::Object(fields) => fields.retain(|key, value| {
            let mut path = path.to_owned();
            push_segment(&mut path, &shorten(key));
            normalize(&path, value, warnings);
            if value.is_null() && warnings.len() < MAX_ENTRIES {
                let help = if path == "spec.proximity" { "write `proximity: {}`" } else { "add a value, or remove it" };
                warnings.push(
                    FieldError::new(Reason::IneffectiveField, path, "has no value, and counts as absent").help(help),
                );
            }
            !value.is_null()
        }),
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                normalize(&format!("{path}[{index}]"), item, warnings);
            }
        }
        Value::Number(number) if DURATIONS.contains(&path) => *value = number.to_string().into(),
        Value::Number(number) if number.is_f64() => {
            if let Some(whole) = number.as_f64().and_then(|number| number.to_string().parse::<i64>().ok()) {
                *value = whole.into();
            }
        }
        _ => {}
    }
}

/// Parses an enumerated field by looking `text` up in `known`.
fn one_of<T: Copy>(field: &str, text: &str, known: &[(&str, T)]) -> Result<T, FieldError> {
    known.iter().find(|(word, _)| *word == text).map(|(_, meaning)| *meaning).ok_or_else(|| {
        let help = suggestion(&shorten(text), known.iter().map(|(word, _)| *word), "values");
        FieldError::invalid(field, format!("`{}` is not a known value", shorten(text))).help(help)
    })
}

fn number<T>(field: &str, value: i64, range: RangeInclusive<T>) -> Result<T, FieldError>
where
    T: TryFrom<i64> + PartialOrd + Display,
{
    T::try_from(value).ok().filter(|value| range.contains(value)).ok_or_else(|| {
        let help = format!("write a number from {} to {}", range.start(), range.end());
        FieldError::invalid(field, format!("{value} is out of range")).help(help)
    })
}

fn duration(field: &str, text: Option<&str>, range: RangeInclusive<Duration>) -> Result<Option<Duration>, FieldError> {
    let Some(text) = text else { return Ok(None) };
    let time =
        parse::duration(&shorten(text)).map_err(|error| FieldError::invalid(field, error.message).help(error.help))?;
    if range.contains(&time) {
        return Ok(Some(time));
    }
    let [shortest, longest] = [range.start(), range.end()].map(|limit| parse::show_duration(*limit));
    let help = format!("write a duration from {shortest} to {longest}");
    Err(FieldError::invalid(field, format!("`{text}` is out of range")).help(help))
}

fn check_length(field: &str, length: usize) -> Result<(), FieldError> {
    if length <= MAX_ENTRIES {
        return Ok(());
    }
    Err(FieldError::invalid(field, format!("has {length} entries")).help(format!("write at most {MAX_ENTRIES}")))
}

/// Converts each entry of a list. `convert` also gets the path of the entry.
fn each<Entry, T>(
    field: &str,
    entries: &[Entry],
    mut convert: impl FnMut(&str, &Entry) -> Result<T, FieldError>,
) -> Result<Vec<T>, FieldError> {
    check_length(field, entries.len())?;
    entries.iter().enumerate().map(|(index, entry)| convert(&format!("{field}[{index}]"), entry)).collect()
}

/// Refuses a list in which a value appears twice.
fn check_unique<T: Ord>(field: &str, values: impl IntoIterator<Item = T>) -> Result<(), FieldError> {
    let mut seen = std::collections::BTreeMap::new();
    for (index, value) in values.into_iter().enumerate() {
        if let Some(first) = seen.insert(value, index) {
            let error = FieldError::invalid(format!("{field}[{index}]"), format!("repeats {field}[{first}]"));
            return Err(error.help("keep one of them"));
        }
    }
    Ok(())
}
