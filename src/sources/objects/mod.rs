//! Kubernetes objects in files, as facts.
//!
//! ```text
//!   text ──► documents ──► objects of Lists ──► what is it? ──► metadata ──► slim type ──► Fact
//!            (syntax:       (each with its       (unknown:       (label,
//!             whole file)    line)                counted)        deleted)
//! ```
//!
//! A text that is not valid YAML or JSON is refused as a whole ([`SyntaxError`]): nobody knows what its objects would
//! have been. Every other error concerns a single object, which is left out with a [`Finding`] that names file, line,
//! object, field and what would be right; its key is reported, so that a caller can keep the last good state. Fields that
//! are not used are not checked.

mod builtin;
mod facts;
mod field;
mod json;
mod kinds;
mod kubefed;
mod one;
mod unknown;
mod wire;
mod yaml;

#[cfg(test)]
mod tests;

pub(crate) use kinds::{Location, Role};
pub use kinds::{RESOURCES, ResourceType};
pub(crate) use one::{Namespaces, One, read_one};

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::Arc,
};

use mcdns_core::{
    check::{Diagnostic, Finding, FindingCode, Severity, shorten},
    model::{
        ClusterName, Fact, LabelOperator, LabelRequirement, LabelSelector, NamespacedName, Object, ObjectKey,
        ObjectRef, Origin, Scope,
    },
};
use serde_json::{Value, value::RawValue};
use thiserror::Error;

use self::{
    field::{FieldError, Node},
    kinds::{Recognised, recognise},
    unknown::unknown_fields,
};

/// Deepest nesting of Lists.
const MAX_LISTS: usize = 8;

/// The format of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// One or many documents.
    Yaml,
    /// One or many values, one after another.
    Json,
}

/// Why a whole text is refused. Retrying helps only after the text has changed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{message}")]
pub struct SyntaxError {
    /// From 1; 0 where it is not known.
    pub line: u32,
    /// From 1; 0 where it is not known.
    pub column: u32,
    /// One sentence without a full stop.
    pub message: String,
}

/// The origin of a text, and which of its objects are read.
#[derive(Debug, Clone, Copy)]
pub struct Context<'a> {
    /// Path for findings and origins.
    pub file: &'a Arc<str>,
    /// The cluster that the objects belong to.
    pub scope: &'a Scope,
    /// Selects the objects of members that are read (Nodes always are).
    pub selector: &'a LabelSelector,
}

/// The content of a text.
#[derive(Debug, Default)]
pub struct Content {
    /// The objects, sorted by key, each once.
    pub objects: Vec<(ObjectKey, Arc<Object>)>,
    /// Findings about invalid objects.
    pub findings: Vec<Finding>,
    /// Objects that are left out because they are invalid.
    pub wrong: BTreeSet<ObjectKey>,
    /// True if something is so wrong that nobody knows which object it is.
    pub has_nameless: bool,
    /// Objects of unsupported kinds, counted by `apiVersion/kind`.
    pub ignored: BTreeMap<String, u64>,
}

/// The label that KubeFed puts on every object it writes to a member.
pub fn managed_selector() -> LabelSelector {
    LabelSelector {
        requirements: vec![LabelRequirement {
            key: "kubefed.io/managed".to_owned(),
            operator: LabelOperator::In,
            values: vec!["true".to_owned()],
        }],
    }
}

/// Reads all objects of a text.
pub fn read(text: &[u8], format: Format, context: &Context<'_>) -> Result<Content, SyntaxError> {
    let (content, diagnostics) = read_with_diagnostics(text, format, context)?;
    Ok(Content { findings: diagnostics.into_iter().map(Finding::from).collect(), ..content })
}

/// Like [`read`], but returns the findings as diagnostics and leaves [`Content::findings`] empty.
pub fn read_with_diagnostics(
    text: &[u8],
    format: Format,
    context: &Context<'_>,
) -> Result<(Content, Vec<Diagnostic>), SyntaxError> {
    let text = std::str::from_utf8(text).map_err(|error| not_utf8(text, error.valid_up_to()))?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut reader =
        Reader { context, content: Content::default(), diagnostics: Vec::new(), namespaces: HashSet::new() };
    match format {
        Format::Json => {
            let mut lines = json::Lines::new(text);
            for document in json::documents(text)? {
                reader.json(document, &mut lines, None, 0);
            }
        }
        Format::Yaml => {
            for document in yaml::documents(text)? {
                reader.yaml(document.line, &document.value, document.items.as_deref(), None, 0);
            }
        }
    }
    Ok(reader.finish())
}

/// True if an object with these labels is selected.
fn selects<'a>(selector: &LabelSelector, label: impl Fn(&str) -> Option<&'a str>) -> bool {
    selector.requirements.iter().all(|requirement| {
        let value = label(&requirement.key);
        let listed = || value.is_some_and(|value| requirement.values.iter().any(|listed| listed == value));
        match requirement.operator {
            LabelOperator::In => listed(),
            LabelOperator::NotIn => !listed(),
            LabelOperator::Exists => value.is_some(),
            LabelOperator::DoesNotExist => value.is_none(),
        }
    })
}

/// True for an object that is ignored because it is being deleted.
fn is_leaving(resource: &ResourceType, meta: &wire::Meta<'_>) -> bool {
    meta.deletion_timestamp.is_some() && !resource.read_while_terminating
}

/// Counts newlines.
#[expect(
    clippy::naive_bytecount,
    reason = "the compiler makes vector code of it; a crate for more speed is not earned"
)]
fn newlines(text: &[u8]) -> usize {
    text.iter().filter(|octet| **octet == b'\n').count()
}

fn not_utf8(text: &[u8], valid: usize) -> SyntaxError {
    let before = &text[..valid];
    let line_start = before.iter().rposition(|octet| *octet == b'\n').map_or(0, |at| at + 1);
    let small = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    SyntaxError {
        line: small(1 + newlines(before)),
        column: small(1 + valid - line_start),
        message: "the text is not UTF-8".to_owned(),
    }
}

/// The type of an element of a typed list (`ServiceList`) that does not state its own.
#[derive(Clone, Copy)]
struct Inherited<'a> {
    api_version: &'a str,
    kind: &'a str,
}

/// The parts that identify an object.
struct Parts<'a> {
    api_version: Option<Node<'a>>,
    kind: Option<Node<'a>>,
    metadata: Option<Node<'a>>,
}

struct Reader<'c> {
    context: &'c Context<'c>,
    content: Content,
    diagnostics: Vec<Diagnostic>,
    /// Namespaces are few and repeated in every object, so they are shared.
    namespaces: HashSet<Arc<str>>,
}

impl Reader<'_> {
    /// Reads one JSON value: an object, or a List of them.
    fn json(&mut self, text: &str, lines: &mut json::Lines<'_>, inherited: Option<Inherited<'_>>, depth: usize) {
        let line = lines.line_of(text);
        if text == "null" {
            return;
        }
        if !text.starts_with('{') {
            return self.wrong("object", line, no_object());
        }
        let raw: json::Parts<'_> = match Node::Json(text).read("") {
            Ok(parts) => parts,
            Err(error) => return self.wrong("object", line, error),
        };
        let parts = Parts { api_version: part(raw.api_version), kind: part(raw.kind), metadata: part(raw.metadata) };
        let Some((api_version, kind)) = self.identity(&parts, inherited, line) else { return };
        if let Some(element) = kind.strip_suffix("List").filter(|_| raw.items.is_some() || kind == "List") {
            let items = raw.items.map_or("[]", RawValue::get);
            let elements = if items == "null" { Some(Vec::new()) } else { json::elements(items) };
            let Some(elements) = elements.filter(|_| depth < MAX_LISTS) else {
                return self.wrong(&kind, line, not_a_list(depth));
            };
            let inherited = (!element.is_empty()).then_some(Inherited { api_version: &api_version, kind: element });
            for element in elements {
                self.json(element, lines, inherited, depth + 1);
            }
            return;
        }
        self.object(&api_version, &kind, parts.metadata, Node::Json(text), line);
    }

    /// Reads one YAML document, or an element of a List.
    fn yaml(
        &mut self,
        line: u32,
        value: &Value,
        items: Option<&[(u32, Value)]>,
        inherited: Option<Inherited<'_>>,
        depth: usize,
    ) {
        let Value::Object(map) = value else {
            return self.wrong("object", line, no_object());
        };
        let node = |key: &str| map.get(key).filter(|value| !value.is_null()).map(Node::Yaml);
        let parts = Parts { api_version: node("apiVersion"), kind: node("kind"), metadata: node("metadata") };
        let Some((api_version, kind)) = self.identity(&parts, inherited, line) else { return };
        let inner = map.get("items");
        let has_items = items.is_some() || inner.is_some();
        if let Some(element) = kind.strip_suffix("List").filter(|_| has_items || kind == "List") {
            let inherited = (!element.is_empty()).then_some(Inherited { api_version: &api_version, kind: element });
            match (items, inner) {
                _ if depth >= MAX_LISTS => self.wrong(&kind, line, not_a_list(depth)),
                (Some(items), _) => {
                    for (line, item) in items {
                        self.yaml(*line, item, None, inherited, depth + 1);
                    }
                }
                // Nested Lists are rare, so their elements share the line of the outer element.
                (None, Some(Value::Array(items))) => {
                    for item in items {
                        self.yaml(line, item, None, inherited, depth + 1);
                    }
                }
                (None, None | Some(Value::Null)) => {}
                (None, Some(_)) => self.wrong(&kind, line, not_a_list(depth)),
            }
            return;
        }
        self.object(&api_version, &kind, parts.metadata, Node::Yaml(value), line);
    }

    /// `apiVersion` and `kind`; `None` after a finding.
    fn identity(&mut self, parts: &Parts<'_>, inherited: Option<Inherited<'_>>, line: u32) -> Option<(String, String)> {
        let part = |node: Option<Node<'_>>, field: &str, inherited: Option<&str>| match node {
            Some(node) => node.read::<wire::Text<'_>>(field).map(|text| text.as_str().to_owned()),
            None => inherited.map(str::to_owned).ok_or_else(|| FieldError::missing(field)),
        };
        let kind = part(parts.kind, "kind", inherited.map(|inherited| inherited.kind));
        let api_version = part(parts.api_version, "apiVersion", inherited.map(|inherited| inherited.api_version));
        match (api_version, kind) {
            (Ok(api_version), Ok(kind)) => Some((api_version, kind)),
            (Err(error), Ok(kind)) => {
                self.wrong(&shorten(&kind), line, error);
                None
            }
            (_, Err(error)) => {
                let help = "every object needs apiVersion and kind; files without objects do not belong here";
                self.wrong("object", line, if error.message == "is missing" { error.help(help) } else { error });
                None
            }
        }
    }

    /// Reads one object that is not a List.
    fn object(&mut self, api_version: &str, kind: &str, metadata: Option<Node<'_>>, body: Node<'_>, line: u32) {
        // Of an object that is left out anyway, its name is enough.
        let readable_meta =
            || metadata.and_then(|node| node.read::<wire::Meta<'_>>("metadata").ok()).unwrap_or_default();
        let known = match recognise(api_version, kind) {
            Recognised::Known(known) => known,
            Recognised::OtherVersion(known, readable) => {
                let meta = readable_meta();
                if self.belongs(known) && self.counts(known, &meta) {
                    let key = self.key(known, &meta);
                    let message = format!("version {} is not supported", shorten(api_version));
                    let finding = Finding::new(FindingCode::UnknownVersion, message)
                        .at(self.context.file, line, 0)
                        .field("apiVersion")
                        .help(format!("write one of: {readable}"))
                        .with_subject(&key);
                    self.diagnostics.push(finding);
                    self.content.wrong.insert(key);
                }
                return;
            }
            Recognised::Misspelt(meant) => {
                let meta = readable_meta();
                let name = [&meta.namespace, &meta.name].map(|part| part.as_ref().map(wire::Text::as_str));
                let name: Vec<&str> = name.into_iter().flatten().collect();
                let error = FieldError::about("kind", format!("there is no such kind in {}", shorten(api_version)));
                let finding = self.finding(line, error.help(meant));
                self.diagnostics.push(match name[..] {
                    [namespace, name] => finding.with_subject(ObjectRef::UnknownKind {
                        kind: shorten(kind).into(),
                        name: NamespacedName::new(namespace, name),
                    }),
                    _ => finding.about(format!("{} {}", shorten(kind), name.concat())).into(),
                });
                self.content.has_nameless = true;
                return;
            }
            Recognised::Unknown => {
                let name = format!("{}/{}", shorten(api_version), shorten(kind));
                *self.content.ignored.entry(name).or_default() += 1;
                return;
            }
        };
        let meta: wire::Meta<'_> = match metadata.map(|node| node.read("metadata")).transpose() {
            Ok(meta) => meta.unwrap_or_default(),
            Err(error) => return self.wrong(kind, line, error),
        };
        if !self.counts(known, &meta) {
            return;
        }
        if !self.belongs(known) {
            return self.misplaced(known, &meta, line);
        }
        let key = self.key(known, &meta);
        if key.name.is_empty() {
            return self.wrong(kind, line, FieldError::missing("metadata.name"));
        }
        let mut minor = Vec::new();
        let created = facts::time(meta.creation_timestamp.as_ref(), "metadata.creationTimestamp", &mut minor);
        match known.parse(&key.name, &meta, body, &mut minor) {
            Err(error) => {
                let finding = self.finding(line, error).with_subject(&key);
                self.diagnostics.push(finding);
                // What is missing may be there under a misspelt name.
                self.warn(&key, line, unknown_fields(known.fields, body));
                self.content.wrong.insert(key);
            }
            Ok(None) => {}
            Ok(Some(fact)) => {
                minor.extend(unknown_fields(known.fields, body));
                self.warn(&key, line, minor);
                self.insert(key, fact, created, &meta, line);
            }
        }
    }

    /// Tells what is wrong about an object and costs no more than itself.
    fn warn(&mut self, key: &ObjectKey, line: u32, errors: Vec<FieldError>) {
        for error in errors {
            let finding = self.finding(line, error);
            self.diagnostics.push(Finding { severity: Severity::Warning, ..finding }.with_subject(key));
        }
    }

    fn insert(
        &mut self,
        key: ObjectKey,
        fact: Fact,
        created: Option<mcdns_core::model::Timestamp>,
        meta: &wire::Meta<'_>,
        line: u32,
    ) {
        let object = Object {
            fact,
            created,
            object_generation: meta.generation,
            uid: meta.uid.as_ref().map(|uid| uid.as_str().into()),
            origin: Some(Origin { file: self.context.file.clone(), line }),
        };
        self.content.objects.push((key, Arc::new(object)));
    }

    /// Sorts the objects; of several with the same key, the first stays.
    fn finish(mut self) -> (Content, Vec<Diagnostic>) {
        let objects = &mut self.content.objects;
        objects.sort_by(|one, other| one.0.cmp(&other.0));
        let mut unique: Vec<(ObjectKey, Arc<Object>)> = Vec::with_capacity(objects.len());
        for (key, object) in objects.drain(..) {
            match unique.last() {
                Some((last, first)) if *last == key => {
                    self.diagnostics.extend(duplicate(&key, &object, first));
                }
                _ => unique.push((key, object)),
            }
        }
        self.content.objects = unique;
        (self.content, self.diagnostics)
    }

    /// True for an object that takes effect: not being deleted, and selected if its kind requires that.
    fn counts(&self, known: &ResourceType, meta: &wire::Meta<'_>) -> bool {
        let label = |key: &str| meta.labels.as_ref()?.value(key);
        let needs_label = known.location == Location::Member;
        !is_leaving(known, meta) && (!needs_label || selects(self.context.selector, label))
    }

    fn belongs(&self, known: &ResourceType) -> bool {
        known.is_in_host() == matches!(self.context.scope, Scope::Host)
    }

    fn misplaced(&mut self, known: &ResourceType, meta: &wire::Meta<'_>, line: u32) {
        let key = self.key(known, meta);
        let (message, help) = if known.is_in_host() {
            ("is an object of the host cluster, not of a member", "move it to a file under host/")
        } else {
            ("is an object of a member, not of the host cluster", "move it to a file under members/<cluster>/")
        };
        let finding =
            Finding::new(FindingCode::Misplaced, message).at(self.context.file, line, 0).help(help).with_subject(key);
        self.diagnostics.push(finding);
    }

    fn key(&mut self, known: &ResourceType, meta: &wire::Meta<'_>) -> ObjectKey {
        let kind = known.kind;
        let name = meta.name.as_ref().map_or("", wire::Text::as_str);
        let namespace = meta.namespace.as_ref().map_or("", wire::Text::as_str);
        let namespace = match (known.location, namespace) {
            (Location::MemberClusterScoped, _) => "",
            (_, "") => "default",
            (_, namespace) => namespace,
        };
        let shared = self.namespaces.get(namespace).cloned().unwrap_or_else(|| Arc::from(namespace));
        self.namespaces.insert(shared.clone());
        let namespace = shared;
        if let Some(family) = known.family.filter(|_| !name.is_empty()) {
            return ObjectKey { scope: self.context.scope.clone(), ..ObjectKey::foreign(&namespace, name, family) };
        }
        ObjectKey { scope: self.context.scope.clone(), kind, namespace, name: name.into() }
    }

    /// Notes what is so wrong that it has no key.
    fn wrong(&mut self, object: &str, line: u32, error: FieldError) {
        let finding = self.finding(line, error).about(object);
        self.diagnostics.push(finding.into());
        self.content.has_nameless = true;
    }

    fn finding(&self, line: u32, error: FieldError) -> Finding {
        let mut finding = Finding::new(FindingCode::WrongObject, error.message).at(self.context.file, line, 0);
        finding.field = Some(error.field).filter(|field| !field.is_empty());
        finding.help = error.help;
        finding
    }
}

/// The finding about `loser`, which has the same key as `winner` but comes after it.
pub(crate) fn duplicate(key: &ObjectKey, loser: &Object, winner: &Object) -> Option<Diagnostic> {
    let (loser, winner) = (loser.origin.as_ref()?, winner.origin.as_ref()?);
    let message = format!("is also in {}:{}, which takes precedence", winner.file, winner.line);
    let finding = Finding::new(FindingCode::DuplicateObject, message);
    Some(finding.at(&loser.file, loser.line, 0).help("keep one of them").with_subject(key))
}

/// Scope of the member `cluster`.
pub(crate) fn member_scope(cluster: &str) -> Scope {
    Scope::Member(ClusterName::from(cluster))
}

/// A part of a JSON object; `None` if it is `null`.
fn part(raw: Option<&RawValue>) -> Option<Node<'_>> {
    raw.map(RawValue::get).filter(|text| *text != "null").map(Node::Json)
}

fn no_object() -> FieldError {
    FieldError::about("", "is not a Kubernetes object").help("write a map with apiVersion, kind and metadata")
}

fn not_a_list(depth: usize) -> FieldError {
    if depth >= MAX_LISTS {
        FieldError::about("items", format!("Lists are nested more than {MAX_LISTS} deep"))
    } else {
        FieldError::about("items", "must be a list").help("write a list of objects")
    }
}
