//! Compatibility wrappers that keep the previous release's API for parsing Kubernetes manifests.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_api::traffic::DrainSpec;
use mcdns_model::{
    check::Finding,
    collections::StableSort as _,
    compat::{Diagnostic, Object, ObjectKey, Observation, convert, released_object},
    traffic::Drain,
};

use crate::{
    internal,
    objects::{Context, FileContent, FileObjects, Format, ResourceType, SyntaxError, read_file},
};

/// The parsed content of a manifest file.
#[derive(Debug, Default)]
pub struct Content {
    /// The objects, sorted by key, each once.
    pub objects: Vec<(ObjectKey, Arc<Object>)>,
    /// Findings about invalid objects.
    pub findings: Vec<Finding>,
    /// Objects whose previous version, if any, should stay: invalid ones, which are left out, and those that lack
    /// records because a field is misspelt.
    pub wrong: BTreeSet<ObjectKey>,
    /// Whether some invalid object could not be identified.
    pub has_nameless: bool,
    /// Objects of unsupported kinds, counted by `apiVersion/kind`.
    pub ignored: BTreeMap<String, u64>,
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
    let file = read_file(text, format, context, &[], None).map_err(|refusal| refusal.error)?;
    let FileContent::Objects(FileObjects { objects, invalid, has_nameless, ignored }, diagnostics) = file else {
        return Ok(Default::default());
    };
    let mut objects: Vec<_> = objects.iter().map(released_object).collect();
    objects.stable_sort_by(|one, other| one.0.cmp(&other.0));
    Ok((
        Content { objects, findings: Vec::new(), wrong: convert(&invalid), has_nameless, ignored },
        convert(&diagnostics),
    ))
}

/// Reads one object that the host has listed, as a watch does: with its status, and ignoring unknown fields.
pub fn read_listed(text: &str, resource: &ResourceType) -> Result<(Vec<Observation>, Vec<Diagnostic>), String> {
    let (observations, diagnostics) = internal::read_listed(text, resource)?;
    Ok((convert(&observations), convert(&diagnostics)))
}

/// Validates the spec of a Drain and fills in its defaults, as for an object that is read.
pub fn validate_drain(spec: &DrainSpec) -> Result<Drain, Box<Finding>> {
    internal::validate_drain(spec).map_err(|diagnostic| Box::new(diagnostic.finding))
}
