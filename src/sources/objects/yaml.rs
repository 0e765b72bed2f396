//! Converts YAML to JSON, and records the line number of each object.
//!
//! Kubernetes converts YAML to JSON without knowing any types, and only then reads fields: an unquoted `true` is a
//! boolean even if a string belongs there, and the API server refuses it. The same is done here, so that exactly what
//! `kubectl apply` accepts is accepted. What a plain scalar means is therefore decided as its library does (`resolve`
//! in sigs.k8s.io/yaml/goyaml.v2): `no` is a boolean and `010` is 8, but `1234e567`, which no number can hold, is a
//! string, and `kubectl get` prints it without quotes.
//!
//! No tree is built, so the memory needed is about the size of the text plus what anchors and aliases copy.

use std::{borrow::Cow, collections::HashMap, fmt::Write as _, ops::Range};

use granit_parser::{Event, Marker, Options, Parser, ScalarStyle, Span, StrInput, Tag};
use mcdns_model::{check::shorten, collections::SortedMap};
use serde_json::{Value, value::RawValue};

use super::{FileError, SyntaxError};

/// Deepest nesting of lists and maps; the schemas in Kubernetes' own definitions need about 30.
const MAX_DEPTH: usize = 100;
/// Limits alias expansion, against "billion laughs" input. Anchors and aliases may copy this many octets, plus
/// [`COPIES_PER_OCTET`] for each octet of the file, up to [`MAX_COPIES`].
const FREE_COPIES: usize = 1 << 20;
const COPIES_PER_OCTET: usize = 20;
const MAX_COPIES: usize = 32 << 20;

/// A YAML file as JSON.
#[derive(Debug, Default)]
pub(super) struct Converted {
    /// One value for each document.
    pub(super) json: String,
    /// The offset in `json` and the line in the file of each document, and of each element of its `items`; sorted.
    pub(super) lines: Vec<(usize, u32)>,
}

/// Converts all documents of a file.
pub(super) fn convert(text: &str) -> Result<Converted, FileError> {
    let mut options = Options::default();
    options.set_emit_comments(false);
    let mut converter = Converter {
        parser: Parser::new_from_str_with_options(text, options),
        out: Converted::default(),
        anchors: HashMap::new(),
        copies: 0,
        max_copies: MAX_COPIES.min(FREE_COPIES.saturating_add(text.len().saturating_mul(COPIES_PER_OCTET))),
    };
    loop {
        match converter.next()? {
            (Event::StreamEnd { .. }, _) => return Ok(converter.out),
            (Event::StreamStart { .. } | Event::DocumentStart { .. } | Event::DocumentEnd { .. }, _) => {}
            (event, span) => {
                converter.record_line(&span.start);
                converter.value(event, &span.start, 0, false)?;
                converter.out.json.push('\n');
            }
        }
    }
}

/// Writes JSON for the events of a parser.
struct Converter<'t> {
    parser: Parser<'t, StrInput<'t>>,
    out: Converted,
    /// The JSON of each anchored value.
    anchors: HashMap<usize, String>,
    /// Octets copied for anchors and aliases so far.
    copies: usize,
    max_copies: usize,
}

impl<'t> Converter<'t> {
    fn next(&mut self) -> Result<(Event<'t>, Span), FileError> {
        match self.parser.next_event() {
            Some(Ok(next)) => Ok(next),
            Some(Err(error)) => Err(error_at(error.marker(), error.info())),
            // The parser returns `None` only after the end of the stream.
            None => Err(error_at(&Span::default().start, "the file ends too early")),
        }
    }

    /// Writes the value that begins with `event`. `is_items` is true for the `items` of a Kubernetes List.
    fn value(&mut self, event: Event<'t>, start: &Marker, depth: usize, is_items: bool) -> Result<(), FileError> {
        if depth > MAX_DEPTH {
            return Err(error_at(start, format!("lists and maps are nested more than {MAX_DEPTH} deep")));
        }
        let from = self.out.json.len();
        let anchor = match event {
            Event::Alias { anchor_id: anchor, .. } => {
                let json =
                    self.anchors.get(&anchor).ok_or_else(|| error_at(start, "an alias within its own anchor"))?;
                self.out.json.push_str(json);
                return self.count_copy(from, start);
            }
            Event::Scalar { value, style, anchor_id: anchor, tag, .. } => {
                self.write(&scalar(value, style, tag.as_deref()));
                anchor
            }
            Event::SequenceStart { anchor_id: anchor, .. } => self.list(depth, is_items).map(|()| anchor)?,
            Event::MappingStart { anchor_id: anchor, .. } => self.map(depth).map(|()| anchor)?,
            _ => return Err(error_at(start, "a value is missing")),
        };
        if anchor != 0 {
            self.count_copy(from, start)?;
            self.anchors.insert(anchor, self.out.json[from..].to_owned());
        }
        Ok(())
    }

    /// Writes the rest of a list.
    fn list(&mut self, depth: usize, is_items: bool) -> Result<(), FileError> {
        self.out.json.push('[');
        loop {
            let (event, span) = self.next()?;
            if matches!(event, Event::SequenceEnd { .. }) {
                self.close(']');
                return Ok(());
            }
            if is_items {
                self.record_line(&span.start);
            }
            self.value(event, &span.start, depth + 1, false)?;
            self.out.json.push(',');
        }
    }

    /// Writes the rest of a map.
    fn map(&mut self, depth: usize) -> Result<(), FileError> {
        self.out.json.push('{');
        let mut values = SortedMap::<String, Range<usize>>::new();
        let mut merged = Vec::new();
        loop {
            let (event, Span { start: key_start, .. }) = self.next()?;
            let is_merge = matches!(&event, Event::Scalar { value, style: ScalarStyle::Plain { .. }, tag: None, .. } if value == "<<");
            let key = match event {
                Event::MappingEnd { .. } => break,
                Event::Scalar { value, anchor_id: 0, .. } => value.into_owned(),
                event => match serde_json::from_str(&self.detached(event, &key_start, depth)?) {
                    Ok(Value::String(key)) => key,
                    Ok(key @ (Value::Number(_) | Value::Bool(_))) => key.to_string(),
                    _ => return Err(error_at(&key_start, "a key must be text")),
                },
            };
            let (event, Span { start, .. }) = self.next()?;
            if is_merge {
                merged.push((start, self.detached(event, &start, depth)?));
            } else if let Some(first) = values.get(&key) {
                // The key is repeated. kubectl takes the last value, which can silently drop an object or a list item,
                // so accept only an identical value below the top level.
                if depth == 0 || self.detached(event, &start, depth)? != self.out.json[first.clone()] {
                    return Err(duplicate(&key_start, &key, depth));
                }
            } else {
                let from = self.key(&key);
                self.value(event, &start, depth + 1, depth == 0 && key == "items")?;
                values.insert(key, from..self.out.json.len());
                self.out.json.push(',');
            }
        }
        // The map's own keys take precedence, then those of earlier merged maps.
        for (start, json) in merged {
            let maps: Result<Vec<SortedMap<String, &RawValue>>, _> = if json.starts_with('[') {
                serde_json::from_str(&json)
            } else {
                serde_json::from_str(&json).map(|map| vec![map])
            };
            for (key, value) in maps.map_err(|_| error_at(&start, "`<<` can only merge maps"))?.into_iter().flatten() {
                values.entry(key).or_insert_with_key(|key| {
                    let from = self.key(key);
                    self.out.json.extend([value.get(), ","]);
                    from..from + value.get().len()
                });
            }
        }
        self.close('}');
        Ok(())
    }

    /// Returns the JSON of a value inside a map at `depth`, without writing it.
    fn detached(&mut self, event: Event<'t>, start: &Marker, depth: usize) -> Result<String, FileError> {
        let from = self.out.json.len();
        self.value(event, start, depth + 1, false)?;
        Ok(self.out.json.split_off(from))
    }

    /// Writes a key, and returns the offset of its value.
    fn key(&mut self, key: &str) -> usize {
        self.write(&key.into());
        self.out.json.push(':');
        self.out.json.len()
    }

    fn write(&mut self, scalar: &Value) {
        // Writing to a string does not fail.
        let _ = write!(self.out.json, "{scalar}");
    }

    fn close(&mut self, bracket: char) {
        if self.out.json.ends_with(',') {
            self.out.json.pop();
        }
        self.out.json.push(bracket);
    }

    fn record_line(&mut self, start: &Marker) {
        self.out.lines.push((self.out.json.len(), line(start)));
    }

    /// Counts the output since the offset `from` against the limit on alias expansion.
    fn count_copy(&mut self, from: usize, start: &Marker) -> Result<(), FileError> {
        self.copies += self.out.json.len() - from;
        if self.copies <= self.max_copies {
            return Ok(());
        }
        let message =
            format!("anchors and aliases copy more than the {} octets allowed for this file", self.max_copies);
        Err(FileError { help: "use fewer aliases", ..error_at(start, message) })
    }
}

fn scalar(text: Cow<'_, str>, style: ScalarStyle, tag: Option<&Tag>) -> Value {
    let is_text = tag.is_some_and(|tag| tag.suffix() == "str" || (tag.handle().is_empty() && tag.suffix() == "!"));
    let is_typed = tag.is_some_and(|tag| ["int", "float", "bool", "null"].contains(&tag.suffix()));
    if is_text || !matches!(style, ScalarStyle::Plain { .. }) && !is_typed {
        return Value::String(text.into_owned());
    }
    match &*text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "y" | "Y" | "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => Value::Bool(true),
        "n" | "N" | "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => Value::Bool(false),
        _ => number(&text).unwrap_or_else(|| Value::String(text.into_owned())),
    }
}

/// Parses a plain scalar as a number, if JSON can represent it.
fn number(text: &str) -> Option<Value> {
    if !text.starts_with(|first: char| first.is_ascii_digit() || matches!(first, '+' | '-' | '.')) {
        return None;
    }
    let has_separators = text.contains('_') && !text.starts_with('.');
    let text: Cow<'_, str> = if has_separators { text.replace('_', "").into() } else { text.into() };
    if let Some(integer) = integer(&text) {
        return Some(integer);
    }
    let is_decimal = text.bytes().all(|octet| octet.is_ascii_digit() || b"+-.eE".contains(&octet));
    // Rust parses words such as `inf` as numbers, but Kubernetes does not.
    let number = text.parse::<f64>().ok().filter(|number| is_decimal && number.is_finite())?;
    Some(number.into())
}

/// Parses an integer in Go's syntax: `42`, `0x2a`, `0o52`, `052`, `0b101010`.
fn integer(text: &str) -> Option<Value> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (radix, digits) = match digits.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &digits[2..]),
        [b'0', b'o' | b'O', ..] => (8, &digits[2..]),
        [b'0', b'b' | b'B', ..] => (2, &digits[2..]),
        [b'0', _, ..] => (8, digits.strip_prefix('0')?),
        _ => (10, digits),
    };
    // `from_str_radix` would accept a second sign.
    if digits.starts_with('+') {
        return None;
    }
    let number = u64::from_str_radix(digits, radix).ok()?;
    match text.as_bytes() {
        [b'-', ..] => 0_i64.checked_sub_unsigned(number).map(Value::from),
        [b'+', ..] => i64::try_from(number).ok().map(Value::from),
        _ => Some(number.into()),
    }
}

fn duplicate(marker: &Marker, key: &str, depth: usize) -> FileError {
    let help = if depth == 0 {
        "put a line with `---` between two objects, or keep only one of the keys"
    } else {
        "keep one of them, or start the next list item with `-`"
    };
    FileError { help, ..error_at(marker, format!("the key `{key}` appears twice")) }
}

fn error_at(marker: &Marker, message: impl AsRef<str>) -> FileError {
    let column = u32::try_from(marker.col() + 1).unwrap_or(u32::MAX);
    SyntaxError { line: line(marker), column, message: shorten(message.as_ref()) }.into()
}

/// Returns the line of a marker, from 1 and at most `u32::MAX`.
fn line(marker: &Marker) -> u32 {
    u32::try_from(marker.line()).unwrap_or(u32::MAX)
}
