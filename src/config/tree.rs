//! YAML as a tree in which every node knows its line and column.
//!
//! Reading into plain structs would stop at the first fault; the tree lets the reader report all of them. What a scalar
//! means is for the setting to say: the version `1.10` is not the number 1.1, and the zone `no` is not false.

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

/// Most keys, values, lists and mappings in a file, counting each use of an alias.
const NODE_LIMIT: usize = 250_000;

/// A node of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Node {
    /// From 1.
    pub(super) line: u32,
    /// From 1.
    pub(super) column: u32,
    pub(super) content: Content,
    /// Where the file has it, in octets, if it is what YAML takes for a number or a truth value: not in quotes.
    bare: Option<Range<usize>>,
}

/// What a node holds.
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
    /// Reads the text of a settings file; an empty one is an empty mapping.
    pub(super) fn parse(text: &str, file: &Arc<str>) -> Result<Self, Box<Finding>> {
        // The budget counts expanded aliases, so their number needs no limit of its own.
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
                let (line, column) = error.location().map_or((0, 0), place_of);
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
                // The place is printed before the message already, and advice on how to change the parser helps no
                // user.
                let ends = [" at line ", ", set DuplicateKeyPolicy", "\n"].map(|end| message.find(end));
                if let Some(end) = ends.into_iter().flatten().min() {
                    message.truncate(end);
                }
                let finding = Finding::new(FindingCode::Syntax, message).at(file, line, column);
                Err(Box::new(Finding { help: paste_hint(text), ..finding }))
            }
        }
    }

    /// What a mapping holds under a key; none for anything else.
    pub(super) fn child(&self, key: &str) -> Option<&Self> {
        match &self.content {
            Content::Map(entries) => entries.iter().find(|(known, _)| known.text == key).map(|(_, node)| node),
            _ => None,
        }
    }

    /// The items of a list; none for anything else.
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

    /// True for what YAML takes for a number or a truth value.
    pub(super) fn is_bare(&self) -> bool {
        self.bare.is_some()
    }

    /// Gives bare scalars the text that they have in the file.
    fn restore(&mut self, file: &str) {
        match &mut self.content {
            Content::Nothing => {}
            Content::Scalar(text) => {
                let written = self.bare.clone().and_then(|place| file.get(place));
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
        let spanned = Spanned::<Read>::deserialize(deserializer)?;
        let (line, column) = place_of(spanned.referenced);
        let Read { content, is_bare } = spanned.value;
        let span = spanned.defined.span();
        let octets = |number: Option<u64>| number.and_then(|number| usize::try_from(number).ok()).unwrap_or_default();
        let (start, length) = (octets(span.byte_offset()), octets(span.byte_len()));
        Ok(Self { line, column, content, bare: is_bare.then(|| start..start + length) })
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let spanned = Spanned::<String>::deserialize(deserializer)?;
        let (line, column) = place_of(spanned.referenced);
        Ok(Self { line, column, text: spanned.value })
    }
}

/// Content as the reader of YAML understands it.
struct Read {
    content: Content,
    is_bare: bool,
}

impl Read {
    fn bare(value: &impl ToString) -> Self {
        Self { content: Content::Scalar(value.to_string()), is_bare: true }
    }
}

impl From<Content> for Read {
    fn from(content: Content) -> Self {
        Self { content, is_bare: false }
    }
}

impl<'de> Deserialize<'de> for Read {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ReadVisitor)
    }
}

struct ReadVisitor;

impl<'de> Visitor<'de> for ReadVisitor {
    type Value = Read;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("YAML")
    }

    fn visit_unit<E: de::Error>(self) -> Result<Read, E> {
        Ok(Content::Nothing.into())
    }

    fn visit_none<E: de::Error>(self) -> Result<Read, E> {
        Ok(Content::Nothing.into())
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Read, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Read, E> {
        Ok(Read::bare(&value))
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<Read, E> {
        Ok(Read::bare(&value))
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<Read, E> {
        Ok(Read::bare(&value))
    }

    fn visit_i128<E: de::Error>(self, value: i128) -> Result<Read, E> {
        Ok(Read::bare(&value))
    }

    fn visit_u128<E: de::Error>(self, value: u128) -> Result<Read, E> {
        Ok(Read::bare(&value))
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<Read, E> {
        Ok(Read::bare(&value))
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<Read, E> {
        Ok(Content::Scalar(value.to_owned()).into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Read, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = sequence.next_element()? {
            items.push(item);
        }
        Ok(Content::List(items).into())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Read, A::Error> {
        let mut entries = Vec::new();
        while let Some(entry) = map.next_entry()? {
            entries.push(entry);
        }
        Ok(Content::Map(entries).into())
    }
}

/// Names what copying from a web page leaves behind, which the parser reports obscurely.
fn paste_hint(text: &str) -> Option<String> {
    text.lines().zip(1..).find_map(|(line, number): (_, usize)| {
        if line.starts_with("```") {
            return Some(format!("remove the Markdown fence in line {number}"));
        }
        let code = line.split('#').next().unwrap_or_default();
        code.contains('\u{a0}').then(|| format!("replace the no-break space (U+00A0) in line {number} with a space"))
    })
}

fn place_of(location: serde_saphyr::Location) -> (u32, u32) {
    let bounded = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
    (bounded(location.line()), bounded(location.column()))
}
