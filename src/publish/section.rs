//! How a provider reads its settings: each key by itself, so that all that is wrong is told at once, with its key.

use mcdns_model::check::suggestion;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// How much of what one section of a provider leads to is reached by another one too. Two entries with one manager would
/// delete each other's records there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overlap {
    /// Nothing: another system, or other zones of it.
    Nothing,
    /// Perhaps some zones; only the system knows.
    Perhaps,
    /// All.
    All,
}

/// Reads the section of a provider, in which every key can be missing; `help` has each key with what would be right.
///
/// Beside it are the faults as `KEY: what is wrong; help: what would be right`. A key with a fault is read as if it were
/// missing, so that what depends on it can be looked at too.
pub fn read_section<T: DeserializeOwned + Default>(section: &Value, help: &[(&str, &str)]) -> (T, Vec<String>) {
    let (mut good, mut faults) = (Map::new(), Vec::new());
    for (key, value) in section.as_object().into_iter().flatten() {
        let alone = Map::from_iter([(key.clone(), value.clone())]);
        match (help.iter().find(|(known, _)| known == key), serde_json::from_value::<T>(alone.into())) {
            (None, _) => {
                let meant = suggestion(key, help.iter().map(|(known, _)| *known), "settings");
                faults.push(format!("{key}: is not a known setting; help: {meant}"));
            }
            (Some((_, right)), Err(error)) => faults.push(format!("{key}: {error}; help: write {right}")),
            (Some(_), Ok(_)) => _ = good.insert(key.clone(), value.clone()),
        }
    }
    let section = serde_json::from_value(good.into()).unwrap_or_else(|error| {
        // One key may stand there under two names.
        faults.push(error.to_string());
        T::default()
    });
    (section, faults)
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use serde_json::json;

    use super::*;

    #[derive(Debug, Default, PartialEq, Eq, Deserialize)]
    #[serde(rename_all = "camelCase", default)]
    struct Keys {
        zone_type: String,
        batch: u8,
    }

    #[test]
    fn all_that_is_wrong_is_told_with_its_key() {
        let section = json!({"batch": 256, "tls": true, "zonetype": "x", "zoneType": "y"});
        let (read, faults) = read_section::<Keys>(&section, &[("zoneType", "a word"), ("batch", "1 to 255")]);
        assert_eq!(read, Keys { zone_type: "y".to_owned(), batch: 0 });
        assert_eq!(
            faults,
            [
                "batch: invalid value: integer `256`, expected u8; help: write 1 to 255",
                "tls: is not a known setting; help: known settings: zoneType, batch",
                "zonetype: is not a known setting; help: did you mean `zoneType`?",
            ]
        );
    }
}
