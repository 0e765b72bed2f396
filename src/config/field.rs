//! Deserializes the YAML tree into the types of [`crate::schema`](mod@crate::schema).
//!
//! Unlike an ordinary deserializer, this one never fails. It records unknown keys and nodes of the wrong kind, and it
//! visits absent keys too, because a variable or flag may set them. Values are parsed later, by
//! [`crate::layers::Layers`].

use std::{borrow::Cow, cell::RefCell, collections::BTreeMap, ops::Deref, sync::Arc};

use mcdns_model::check::{Finding, FindingCode, suggestion};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{
    Deserialize, Deserializer,
    de::{
        IntoDeserializer, Visitor,
        value::{Error, MapDeserializer, SeqDeserializer},
    },
};
use serde_json::Value;

use crate::{
    schema::Document,
    tree::{Content, Node},
};

/// A key or list item of the settings, whether or not the file has it. Holds the index of its [`Location`], and `T`: a
/// marker for the format of a scalar, or the child fields.
#[derive(Deserialize)]
pub(crate) struct Field<T>(pub(crate) usize, T);

impl<T> Deref for Field<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.1
    }
}

/// A list of mappings.
pub(crate) type List<T> = Vec<Field<T>>;

/// Mappings under names that the user chooses.
pub(crate) type Named<T> = BTreeMap<String, Field<T>>;

/// A list of scalars. A single scalar counts as a list of one.
#[derive(Deserialize)]
pub(crate) struct Values<T>(List<T>);

/// Like [`Values`], but an item may also be the mapping `T`.
#[derive(Deserialize)]
pub(crate) struct Entries<T>(List<T>);

impl<T> Values<T> {
    pub(crate) fn items(&self) -> &[Field<T>] {
        &self.0
    }
}

impl<T> Entries<T> {
    pub(crate) fn items(&self) -> &[Field<T>] {
        &self.0
    }
}

/// A mapping with arbitrary keys.
#[derive(Deserialize, JsonSchema)]
#[schemars(extend("type" = "object"))]
pub(crate) struct Mapping;

/// Where a [`Field`] is in the file.
#[derive(Clone)]
pub(crate) struct Location<'a> {
    pub(crate) path: String,
    pub(crate) node: Option<&'a Node>,
    /// Line and column; those of the enclosing mapping if the key has no value.
    pub(crate) position: (u32, u32),
}

/// Returns all fields, their locations, and the structural errors of the file.
pub(crate) fn locate<'a>(
    file: &Arc<str>,
    root: Option<&'a Node>,
) -> (Field<Document>, Vec<Location<'a>>, Vec<Finding>) {
    let walk = Walk { file: file.clone(), locations: RefCell::default(), findings: RefCell::default() };
    let cursor = walk.add(String::new(), root, root.map_or((0, 0), Node::position));
    let document = Field::deserialize(cursor).expect("the cursor supplies every field, whatever the file contains");
    (document, walk.locations.into_inner(), walk.findings.into_inner())
}

struct Walk<'a> {
    file: Arc<str>,
    locations: RefCell<Vec<Location<'a>>>,
    findings: RefCell<Vec<Finding>>,
}

impl<'a> Walk<'a> {
    fn add(&self, path: String, node: Option<&'a Node>, position: (u32, u32)) -> Cursor<'_, 'a> {
        let mut locations = self.locations.borrow_mut();
        locations.push(Location { path, node, position });
        let content = node.map_or(&Content::Nothing, |node| &node.content);
        Cursor { walk: self, index: locations.len() - 1, content, wrapper: None }
    }

    fn report(&self, path: String, (line, column): (u32, u32), message: &str, help: String) {
        let finding = Finding::new(FindingCode::RefusedSetting, message).at(&self.file, line, column).help(help);
        self.findings.borrow_mut().push(if path.is_empty() { finding } else { finding.field(path) });
    }
}

/// The deserializer of one field.
#[derive(Clone, Copy)]
struct Cursor<'w, 'a> {
    walk: &'w Walk<'a>,
    index: usize,
    content: &'a Content,
    /// The type name, if the field is inside [`Values`] or [`Entries`]. Those accept a scalar instead of a list or
    /// mapping.
    wrapper: Option<&'static str>,
}

impl<'a> Cursor<'_, 'a> {
    fn location(self) -> Location<'a> {
        self.walk.locations.borrow()[self.index].clone()
    }

    /// Reports a node of the wrong kind. Null is valid everywhere.
    fn mismatch(self, expected: &str) {
        if *self.content != Content::Nothing {
            let Location { path, position, .. } = self.location();
            self.walk.report(path, position, &format!("is {}", self.content.kind()), format!("write {expected}"));
        }
    }
}

impl IntoDeserializer<'_> for Cursor<'_, '_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for Cursor<'_, '_> {
    type Error = Error;

    /// Deserializes a [`Field`]. The same cursor supplies both elements: the location index, and then the content.
    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, _: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(SeqDeserializer::new([self, self].into_iter()))
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u64(self.index as u64)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, name: &str, visitor: V) -> Result<V::Value, Error> {
        match (name == "Mapping", self.content) {
            (true, Content::Map(_)) | (false, Content::Scalar(_)) => {}
            (true, _) => self.mismatch("a mapping"),
            (false, _) => self.mismatch("a single value"),
        }
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(Self { wrapper: Some(name), ..self })
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let path = self.location().path;
        let mut items = Vec::new();
        match self.content {
            Content::List(nodes) => items.extend(nodes.iter().enumerate().map(|(index, node)| Self {
                wrapper: self.wrapper,
                ..self.walk.add(format!("{path}[{index}]"), Some(node), node.position())
            })),
            Content::Scalar(_) if self.wrapper.is_some() => items.push(self),
            _ => self.mismatch(if self.wrapper == Some("Values") { "a list of values" } else { "a list" }),
        }
        visitor.visit_seq(SeqDeserializer::new(items.into_iter()))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let path = self.location().path;
        let mut children = Vec::new();
        match self.content {
            Content::Map(entries) => children.extend(entries.iter().map(|(key, node)| {
                (key.text.as_str(), self.walk.add(format!("{path}.{}", key.text), Some(node), (key.line, key.column)))
            })),
            _ => self.mismatch("a mapping"),
        }
        visitor.visit_map(MapDeserializer::new(children.into_iter()))
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, keys: &[&str], visitor: V) -> Result<V::Value, Error> {
        let Location { path, node, position } = self.location();
        let path_of = |key: &str| if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") };
        match self.content {
            Content::Map(entries) => {
                for (key, _) in entries.iter().filter(|(key, _)| !keys.contains(&key.text.as_str())) {
                    let help = suggestion(&key.text, keys.iter().copied(), "settings");
                    self.walk.report(path_of(&key.text), (key.line, key.column), "is not a known setting", help);
                }
            }
            Content::Scalar(_) if self.wrapper.is_some() => {}
            _ => self.mismatch(&format!("a mapping with some of the keys {}", keys.join(", "))),
        }
        let children = keys.iter().map(|&key| {
            let child = node.and_then(|node| node.child(key));
            let position = child.filter(|child| child.content != Content::Nothing).map_or(position, Node::position);
            (key, self.walk.add(path_of(key), child, position))
        });
        visitor.visit_map(MapDeserializer::new(children.collect::<Vec<_>>().into_iter()))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit tuple enum identifier
        ignored_any
    }
}

/// Adds an alternative to a schema's `type` or `enum`, if it has that keyword.
fn widen(mut schema: Schema, keyword: &str, alternative: Value) -> Schema {
    match schema.get_mut(keyword) {
        Some(Value::Array(alternatives)) => alternatives.push(alternative),
        Some(single) => *single = vec![single.take(), alternative].into(),
        None => {}
    }
    schema
}

/// Implements [`JsonSchema`] for a wrapper by transforming the schema of its content.
macro_rules! wrapper_schema {
    ($name:ident, $content:ty, $transform:expr) => {
        impl<T: JsonSchema> JsonSchema for $name<T> {
            fn inline_schema() -> bool {
                true
            }
            fn schema_name() -> Cow<'static, str> {
                format!("{}{}", stringify!($name), T::schema_name()).into()
            }
            fn json_schema(generator: &mut SchemaGenerator) -> Schema {
                $transform(<$content>::json_schema(generator))
            }
        }
    };
}

wrapper_schema!(Field, T, |mut schema: Schema| {
    schema.remove("required");
    widen(widen(schema, "type", "null".into()), "enum", Value::Null)
});
wrapper_schema!(Values, Field<T>, |item: Schema| json_schema!({"anyOf": [item, {"type": "array", "items": item}]}));
wrapper_schema!(Entries, Field<T>, |item| {
    json_schema!({"type": ["array", "string"], "items": widen(item, "type", "string".into())})
});
