//! Deserializes parts of an object, with user-facing errors that name the field.

use mcdns_model::{
    check::{Finding, Help, Reason, shorten},
    help,
};
use serde::Deserialize;
use serde_path_to_error::{Path, Segment};

/// A field that has the wrong type, is missing, or has an invalid value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FieldError {
    pub(super) reason: Reason,
    /// Path from the object (`spec.recordTTL`); empty for the object itself.
    pub(super) field: String,
    /// One sentence without a full stop.
    pub(super) message: String,
    /// How to fix the field.
    pub(super) help: Option<Help>,
}

/// A part of an object, as valid JSON.
#[derive(Debug, Clone, Copy)]
pub(super) struct Node<'a>(pub(super) &'a str);

impl<'a> Node<'a> {
    /// Reads the part as a `T`. `path` is its position in the object.
    pub(super) fn read<T: Deserialize<'a>>(self, path: &str) -> Result<T, FieldError> {
        let mut deserializer = serde_json::Deserializer::from_str(self.0);
        serde_path_to_error::deserialize(&mut deserializer).map_err(|error| FieldError::from_serde(path, &error))
    }

    /// Like [`Node::read`], but faster: the field path is tracked only in a second pass, after an error. This doubles
    /// the generated code for `T`, so use it only for kinds with thousands of objects.
    pub(super) fn read_fast<T: Deserialize<'a>>(self, path: &str) -> Result<T, FieldError> {
        serde_json::from_str(self.0).or_else(|_| self.read(path))
    }
}

impl FieldError {
    pub(super) fn new(reason: Reason, field: impl Into<String>, message: impl Into<String>) -> Self {
        Self { reason, field: field.into(), message: message.into(), help: None }
    }

    /// A field with the wrong type or an invalid value.
    pub(super) fn invalid(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self::new(Reason::InvalidField, field, message)
    }

    /// A required field that is missing.
    pub(super) fn missing(field: impl Into<String>) -> Self {
        let field = field.into();
        let help = Some(help!("add `{field}`"));
        Self { reason: Reason::MissingField, field, message: "is missing".to_owned(), help }
    }

    /// A label that has the key of an annotation.
    pub(super) fn mislabelled(key: &str) -> Self {
        Self::new(Reason::IneffectiveField, format!("metadata.labels[{key}]"), "has no effect")
            .help("move it under `annotations`")
    }

    /// Adds advice on how to fix the field.
    pub(super) fn help(mut self, help: impl Into<Help>) -> Self {
        self.help = Some(help.into());
        self
    }

    fn from_serde(prefix: &str, error: &serde_path_to_error::Error<serde_json::Error>) -> Self {
        let mut field = prefix.to_owned();
        push_path(&mut field, error.path());
        let text = error.inner().to_string();
        let text = text.rsplit_once(" at line ").map_or(&*text, |(message, _)| message);
        if let Some(name) = text.strip_prefix("missing field `").and_then(|rest| rest.strip_suffix('`')) {
            push_segment(&mut field, name);
            return Self::missing(field);
        }
        if let Some(name) = text.strip_prefix("duplicate field `").and_then(|rest| rest.strip_suffix('`')) {
            push_segment(&mut field, name);
            return Self::invalid(field, "appears twice").help("keep one of them");
        }
        if text.starts_with("invalid length ") && text.contains("expected struct ") {
            return Self::invalid(field, "must be a map of fields, not a list");
        }
        for start in ["invalid type: ", "invalid value: "] {
            let parts = text.strip_prefix(start).and_then(|rest| rest.rsplit_once(", expected "));
            if let Some((found, wanted)) = parts {
                let wanted = describe_type(wanted);
                let message = format!("must be {wanted}, not {}", shorten(found));
                return Self { help: correction(found, wanted).map(Into::into), ..Self::invalid(field, message) };
            }
        }
        Self::invalid(field, shorten(text))
    }
}

impl From<FieldError> for Finding {
    fn from(FieldError { reason, field, message, help }: FieldError) -> Self {
        let mut diagnostic = Self::new(reason, message);
        diagnostic.field = Some(field).filter(|field| !field.is_empty());
        diagnostic.help = help;
        diagnostic
    }
}

/// Appends a path in YAML notation; a key with dots is put in brackets.
fn push_path(field: &mut String, path: &Path) {
    for segment in path {
        match segment {
            Segment::Seq { index } => {
                field.push('[');
                field.push_str(&index.to_string());
                field.push(']');
            }
            Segment::Map { key } => push_segment(field, key),
            Segment::Enum { .. } | Segment::Unknown => {}
        }
    }
}

pub(super) fn push_segment(field: &mut String, key: &str) {
    if key.contains('.') {
        field.push('[');
        field.push_str(key);
        field.push(']');
        return;
    }
    if !field.is_empty() {
        field.push('.');
    }
    field.push_str(key);
}

/// Translates serde's type names into plain English.
fn describe_type(wanted: &str) -> &str {
    match wanted {
        "i64" | "u64" | "i32" | "u32" => "a whole number",
        "a sequence" => "a list",
        _ if wanted.starts_with("struct ") => "a map of fields",
        other => other,
    }
}

/// How to correct the value, if that can be guessed.
fn correction(found: &str, wanted: &str) -> Option<String> {
    match wanted {
        // The help omits the value, because YAML has already turned `no` into `false` and `010` into `8`.
        "a string" if found.contains('`') => Some("put it in quotes".to_owned()),
        "a string" if !found.starts_with("map") && !found.starts_with("sequence") => Some("write a string".to_owned()),
        "a whole number" | "a boolean" if found.starts_with("string ") => {
            let text = found.strip_prefix("string \"")?.strip_suffix('"')?;
            let fits = text.parse::<i64>().is_ok() || matches!(text, "true" | "false");
            Some(if fits { format!("write {text} without quotes") } else { format!("write {wanted}") })
        }
        "a whole number" => Some("write a whole number".to_owned()),
        _ => None,
    }
}
