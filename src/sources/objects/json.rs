//! Splits a JSON file into objects, and finds their line numbers.
//!
//! No tree is built: the text is cut into objects, which are then parsed directly into the types of `wire.rs`. This
//! makes it possible to read 150 MB in seconds.

use serde::{Deserialize, de::IgnoredAny};
use serde_json::value::RawValue;

use super::SyntaxError;

/// The top-level values of a file, one after another.
pub(super) fn documents(text: &str) -> Result<Vec<&str>, SyntaxError> {
    let values = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>();
    values.map(|value| value.map(RawValue::get).map_err(|error| syntax_error(text, &error))).collect()
}

fn syntax_error(text: &str, error: &serde_json::Error) -> SyntaxError {
    let line_start: usize = text.split_inclusive('\n').take(error.line().saturating_sub(1)).map(str::len).sum();
    let read = text.get(..line_start + error.column()).unwrap_or_default();
    // `serde_json` does not mention a trailing comma when it reads raw values, so detect that case here.
    let follows_comma = read.strip_suffix(['}', ']']).is_some_and(|before| before.trim_end().ends_with(','));
    let message = error.to_string();
    let message = if follows_comma && error.is_syntax() {
        "JSON allows no comma before a closing bracket"
    } else {
        message.rsplit_once(" at line ").map_or(&*message, |(message, _)| message)
    };
    SyntaxError { line: saturate(error.line()), column: saturate(error.column()), message: message.to_owned() }
}

/// A fast path for kubectl output: returns the items if the file is exactly one valid List. This takes one pass over
/// the text instead of four.
pub(super) fn plain_list(text: &str) -> Option<Vec<&str>> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase", deny_unknown_fields)]
    struct List<'a> {
        api_version: &'a str,
        kind: &'a str,
        #[serde(rename = "metadata")]
        _metadata: Option<IgnoredAny>,
        #[serde(borrow)]
        items: Vec<&'a RawValue>,
    }
    let List { api_version, kind, items, .. } = serde_json::from_str(text).ok()?;
    // Check for `{`, because serde would also accept an array as the struct.
    let is_list = (api_version, kind) == ("v1", "List") && text.trim_start().starts_with('{');
    is_list.then(|| items.into_iter().map(RawValue::get).collect())
}

/// The elements of a list; `None` if `text` is not a list.
pub(super) fn elements(text: &str) -> Option<Vec<&str>> {
    let elements: Vec<&RawValue> = serde_json::from_str(text).ok()?;
    Some(elements.into_iter().map(RawValue::get).collect())
}

/// The parts that identify an object.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Parts<'a> {
    #[serde(borrow)]
    pub(super) api_version: Option<&'a RawValue>,
    #[serde(borrow)]
    pub(super) kind: Option<&'a RawValue>,
    #[serde(borrow)]
    pub(super) metadata: Option<&'a RawValue>,
    #[serde(borrow)]
    pub(super) items: Option<&'a RawValue>,
}

/// Counts lines of a text from front to back, so that all objects of a file cost one pass.
pub(super) struct Lines<'a> {
    text: &'a str,
    at: usize,
    line: u32,
    /// For text that was converted from YAML: offsets and their lines in the file.
    converted: &'a [(usize, u32)],
}

impl<'a> Lines<'a> {
    /// Starts at the first line.
    pub(super) fn new(text: &'a str, converted: &'a [(usize, u32)]) -> Self {
        Self { text, at: 0, line: 1, converted }
    }

    /// Returns the line, from 1, on which `part` starts. Parts must be slices of the text, passed in order.
    pub(super) fn line_of(&mut self, part: &str) -> u32 {
        let offset = (part.as_ptr() as usize).wrapping_sub(self.text.as_ptr() as usize);
        if let Some((_, line)) = self.converted[..self.converted.partition_point(|(at, _)| *at <= offset)].last() {
            return *line;
        }
        if let Some(between) = self.text.as_bytes().get(self.at..offset) {
            let newlines = super::newlines(between);
            self.line = self.line.saturating_add(saturate(newlines));
            self.at = offset;
        }
        self.line
    }
}

/// A line or column number, capped at `u32::MAX`.
fn saturate(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trailing_comma_is_named() {
        let names_comma = |text| documents(text).is_err_and(|error| error.message.contains("no comma"));
        for text in ["[1,]", "{\"ü\": 1, }", "{}\r\n{\"a\": [1,\r\n  ]}"] {
            assert!(names_comma(text), "{text}");
        }
        for text in ["[1,", "[\",]", "{\"a\": 1, b}", "{\"a\": }", "[ü]"] {
            assert!(!names_comma(text), "{text}");
        }
    }
}
