//! YAML as a tree in which every node knows its line and column.
//!
//! Deserializing into plain structs would stop at the first error; the tree allows reporting all of them. Scalars stay
//! text until a setting parses them, so the version `1.10` is not the number 1.1, and the zone `no` is not false.

use std::{fmt, ops::Range, sync::Arc};

use mcdns_model::{
    check::{Finding, FindingCode},
    units::ByteSize,
};
use serde::{
    Deserialize, Deserializer,
    de::{self, MapAccess, SeqAccess, Visitor},
};
use serde_saphyr::Spanned;

use crate::FILE_LIMIT;

/// Maximum number of keys, values, lists and mappings in a file, counting each use of an alias.
const NODE_LIMIT: usize = 250_000;

/// A node of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Node {
    /// From 1.
    pub(super) line: u32,
    /// From 1.
    pub(super) column: u32,
    pub(super) content: Content,
    /// The byte range in the file, for an unquoted scalar that YAML parses as a number or boolean.
    bare: Option<Range<usize>>,
}

/// The value of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Content {
    /// Nothing, or `null`.
    Nothing,
    /// Any scalar, as it was written.
    Scalar(String),
    /// `[…]`.
    List(Vec<Node>),
    /// `{…}`, in the order written.
    Map(Vec<(Key, Node)>),
}

/// A key of a mapping.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Key {
    pub(super) line: u32,
    pub(super) column: u32,
    pub(super) text: String,
}

impl Node {
    /// Parses a settings file. An empty file is an empty mapping.
    pub(super) fn parse(text: &str, file: &Arc<str>) -> Result<Self, Box<Finding>> {
        // The size limits apply after YAML aliases are expanded, so the parser's limit on aliases per anchor is turned
        // off.
        let budget = serde_saphyr::budget! {
            max_total_scalar_bytes: FILE_LIMIT as usize,
            max_nodes: NODE_LIMIT,
            enforce_alias_anchor_ratio: false,
        };
        match serde_saphyr::from_str_with_options::<Option<Self>>(text, serde_saphyr::options! { budget: budget }) {
            Ok(Some(mut node)) => {
                node.restore(text);
                Ok(node)
            }
            Ok(None) => Ok(Self { line: 1, column: 1, content: Content::Map(Vec::new()), bare: None }),
            Err(error) => {
                let (line, column) = error.location().map_or((0, 0), line_and_column);
                let error = error.without_snippet();
                if matches!(error, serde_saphyr::Error::MultipleDocuments { .. }) {
                    let message = "a single file is read as settings, and these are one YAML document";
                    let help = "for the objects of a federation, name their directory";
                    return Err(Box::new(Finding::new(FindingCode::Syntax, message).at(file, line, column).help(help)));
                }
                let mut message = error.to_string();
                if message.contains("budget breached") {
                    let message = "the settings are too large or too deeply nested once their aliases are expanded";
                    let help = format!("stay within {} and {NODE_LIMIT} values", ByteSize(FILE_LIMIT.into()));
                    return Err(Box::new(Finding::new(FindingCode::Syntax, message).at(file, line, column).help(help)));
                }
                // Drop the position, which the finding already has, and advice about the parser's options.
                let ends = [" at line ", ", set DuplicateKeyPolicy", "\n"].map(|end| message.find(end));
                if let Some(end) = ends.into_iter().flatten().min() {
                    message.truncate(end);
                }
                let finding = Finding::new(FindingCode::Syntax, message).at(file, line, column);
                Err(Box::new(Finding { help: paste_hint(text).map(Into::into), ..finding }))
            }
        }
    }

    /// The value of a key, if this node is a mapping.
    pub(super) fn child(&self, key: &str) -> Option<&Self> {
        match &self.content {
            Content::Map(entries) => entries.iter().find(|(known, _)| known.text == key).map(|(_, node)| node),
            _ => None,
        }
    }

    /// The items of a list; empty for any other node.
    pub(super) fn items(&self) -> &[Self] {
        match &self.content {
            Content::List(items) => items,
            _ => &[],
        }
    }

    /// The items of a list; a single value counts as a list of one.
    pub(super) fn values(&self) -> &[Self] {
        match &self.content {
            Content::Scalar(_) => std::slice::from_ref(self),
            _ => self.items(),
        }
    }

    /// Line and column.
    pub(super) fn position(&self) -> (u32, u32) {
        (self.line, self.column)
    }

    /// The text of a scalar.
    pub(super) fn text(&self) -> Option<&str> {
        if let Content::Scalar(text) = &self.content { Some(text) } else { None }
    }

    /// Whether this is an unquoted number or boolean.
    pub(super) fn is_bare(&self) -> bool {
        self.bare.is_some()
    }

    /// Restores the literal text of unquoted numbers and booleans.
    fn restore(&mut self, file: &str) {
        match &mut self.content {
            Content::Nothing => {}
            Content::Scalar(text) => {
                let written = self.bare.clone().and_then(|range| file.get(range));
                if let Some(written) = written.filter(|written| !written.is_empty()) {
                    written.trim_end().clone_into(text);
                }
            }
            Content::List(items) => items.iter_mut().for_each(|item| item.restore(file)),
            Content::Map(entries) => entries.iter_mut().for_each(|(_, node)| node.restore(file)),
        }
    }
}

impl Content {
    /// Its kind, for messages.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::Scalar(_) => "a single value",
            Self::List(_) => "a list",
            Self::Map(_) => "a mapping",
        }
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let spanned = Spanned::<Parsed>::deserialize(deserializer)?;
        let (line, column) = line_and_column(spanned.referenced);
        let Parsed { content, is_bare } = spanned.value;
        let span = spanned.defined.span();
        let octets = |number: Option<u64>| number.and_then(|number| usize::try_from(number).ok()).unwrap_or_default();
        let (start, length) = (octets(span.byte_offset()), octets(span.byte_len()));
        Ok(Self { line, column, content, bare: is_bare.then(|| start..start + length) })
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let spanned = Spanned::<String>::deserialize(deserializer)?;
        let (line, column) = line_and_column(spanned.referenced);
        Ok(Self { line, column, text: spanned.value })
    }
}

/// A node's content as the YAML parser delivers it.
struct Parsed {
    content: Content,
    is_bare: bool,
}

impl Parsed {
    fn bare(value: &impl ToString) -> Self {
        Self { content: Content::Scalar(value.to_string()), is_bare: true }
    }
}

impl From<Content> for Parsed {
    fn from(content: Content) -> Self {
        Self { content, is_bare: false }
    }
}

impl<'de> Deserialize<'de> for Parsed {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ParsedVisitor)
    }
}

struct ParsedVisitor;

impl<'de> Visitor<'de> for ParsedVisitor {
    type Value = Parsed;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("YAML")
    }

    fn visit_unit<E: de::Error>(self) -> Result<Parsed, E> {
        Ok(Content::Nothing.into())
    }

    fn visit_none<E: de::Error>(self) -> Result<Parsed, E> {
        Ok(Content::Nothing.into())
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Parsed, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Parsed, E> {
        Ok(Parsed::bare(&value))
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<Parsed, E> {
        Ok(Parsed::bare(&value))
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<Parsed, E> {
        Ok(Parsed::bare(&value))
    }

    fn visit_i128<E: de::Error>(self, value: i128) -> Result<Parsed, E> {
        Ok(Parsed::bare(&value))
    }

    fn visit_u128<E: de::Error>(self, value: u128) -> Result<Parsed, E> {
        Ok(Parsed::bare(&value))
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<Parsed, E> {
        Ok(Parsed::bare(&value))
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<Parsed, E> {
        Ok(Content::Scalar(value.to_owned()).into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Parsed, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = sequence.next_element()? {
            items.push(item);
        }
        Ok(Content::List(items).into())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Parsed, A::Error> {
        let mut entries = Vec::new();
        while let Some(entry) = map.next_entry()? {
            entries.push(entry);
        }
        Ok(Content::Map(entries).into())
    }
}

/// Detects artefacts of copying from a web page, which the parser reports obscurely.
fn paste_hint(text: &str) -> Option<String> {
    text.lines().zip(1..).find_map(|(line, number): (_, usize)| {
        if line.starts_with("```") {
            return Some(format!("remove the Markdown fence in line {number}"));
        }
        let code = line.split('#').next().unwrap_or_default();
        code.contains('\u{a0}').then(|| format!("replace the no-break space (U+00A0) in line {number} with a space"))
    })
}

fn line_and_column(location: serde_saphyr::Location) -> (u32, u32) {
    let bounded = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
    (bounded(location.line()), bounded(location.column()))
}
