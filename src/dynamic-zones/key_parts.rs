//! Splits the JSON document with a zone's DNSSEC keys in two, so that older mcdns releases can still read it.
//!
//! Releases that predate linked sites refuse a key document with unknown fields. The fields that only linked sites use
//! are therefore stored separately.
//!
//! After a downgrade, such a release ignores those fields. It signs with the key that `mcdns dnssec ds` prints and with
//! the other key of a rollover, and its rollovers wait for no other site.

use serde_json::{Map, Value};

use crate::store::StoreError;

/// The entry of the Secret that holds the fields of linked sites.
pub(crate) const LINKED_KEY: &str = "linked.v1.json";
/// Part of the name of the file that holds those fields in the state directory.
pub(crate) const LINKED_FILE: &str = "linked";
const LINKED_FIELDS: [&str; 2] = ["additional", "suspended"];

/// Returns the part that every release reads, and the rest if there is any.
pub(crate) fn split(text: &str) -> (String, Option<String>) {
    let mut main = parse(text).unwrap_or_default();
    let linked: Map<_, _> = LINKED_FIELDS.into_iter().filter_map(|field| main.remove_entry(field)).collect();
    if linked.is_empty() { (text.to_owned(), None) } else { (write(main), Some(write(linked))) }
}

/// Undoes [`split`]. An invalid `main` stays as it is, so that its error names the right line.
pub(crate) fn join(main: String, linked: Option<&str>) -> Result<String, StoreError> {
    let (Some(linked), Some(mut fields)) = (linked, parse(&main)) else { return Ok(main) };
    match parse(linked).filter(|linked| linked.keys().all(|field| LINKED_FIELDS.contains(&field.as_str()))) {
        Some(linked) if linked.is_empty() => Ok(main),
        Some(linked) => {
            fields.extend(linked);
            Ok(write(fields))
        }
        None => Err(StoreError::Damaged("this is not a key file of mcdns".to_owned())),
    }
}

fn parse(text: &str) -> Option<Map<String, Value>> {
    serde_json::from_str(text).ok()
}

fn write(fields: Map<String, Value>) -> String {
    format!("{:#}\n", Value::Object(fields))
}
