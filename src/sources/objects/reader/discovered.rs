//! Parses objects in files for the discovery sources, and warns of `mcdns.io/publish` labels that have no effect.

use mcdns_model::{
    ResourceKind,
    check::{Reason, shorten},
    discovery::PUBLISH_LABEL,
};

use super::{Reader, readable_meta};
use crate::objects::{
    DiscoveryResource, Location, ResourceType,
    api_object::misplaced_publish_label,
    field::{FieldError, Node},
    kinds::Recognised,
    shapes::{self, Shape},
};

impl Reader<'_> {
    /// Parses an object once for each enabled discovery resource type that matches its group and kind, and reports any
    /// errors. Returns false if discovery does not handle the object. `recognised` is the result of looking the kind up
    /// in `RESOURCES`, the table of kinds outside discovery.
    pub(super) fn discovered(
        &mut self,
        api_version: &str,
        kind: &str,
        recognised: &Recognised,
        metadata: Option<Node<'_>>,
        body: Node<'_>,
        line: u32,
    ) -> bool {
        let builtin = match recognised {
            Recognised::Known(row) | Recognised::OtherVersion(row, _) => Some(*row),
            Recognised::Misspelt(_) | Recognised::Unknown => None,
        };
        let api_version = if api_version == "/v1" { "v1" } else { api_version };
        let group = builtin.map_or(api_version, |row| row.api_versions[0]);
        let rows = self.discovery.iter().filter(|one| one.resource.kind_name().eq_ignore_ascii_case(kind));
        let mut rows: Vec<&DiscoveryResource> = rows.filter(|one| is_in_group_of(one.resource, group)).collect();
        if rows.iter().any(|one| self.is_in_scope(one.resource)) {
            rows.retain(|one| self.is_in_scope(one.resource));
        } else {
            // Namespaces and Nodes also exist in the host cluster, so discovery does not report them as misplaced
            // there.
            rows.retain(|one| one.resource.location != Location::MemberClusterScoped);
        }
        if let Some(row) = builtin.filter(|row| {
            matches!(row.resource_kind, ResourceKind::Service | ResourceKind::Ingress) && self.is_in_scope(row)
        }) {
            self.check_publish_label(row, !rows.is_empty(), metadata, line);
        }
        if rows.is_empty() || matches!(recognised, Recognised::Misspelt(_)) {
            return false;
        }
        // If an object of a kind in `RESOURCES` is in the wrong directory, return false so that the caller reports it
        // too.
        let mut is_handled = builtin.is_none();
        for DiscoveryResource { resource, selector } in rows {
            is_handled |= self.is_in_scope(resource);
            if resource.kind_name() != kind {
                let hint = format!("did you mean `{}`?", resource.kind_name());
                self.misspelt(api_version, kind, hint, &readable_meta(metadata), line);
            } else if resource.api_versions.contains(&api_version) {
                let shape = match resource.shape {
                    Shape::Any => builtin.map_or(shapes::FOREIGN, |row| row.shape),
                    shape => shape,
                };
                self.read_supported(resource, selector, shape, metadata, body, line);
            } else {
                let readable = resource.api_versions.join(", ");
                self.report_version(resource, selector, api_version, &readable, &readable_meta(metadata), line);
            }
        }
        is_handled
    }

    /// Warns if a Service or an Ingress mentions [`PUBLISH_LABEL`] to no effect. `is_read` is true if discovery reads
    /// its kind.
    fn check_publish_label(&mut self, row: &ResourceType, is_read: bool, metadata: Option<Node<'_>>, line: u32) {
        if !metadata.is_some_and(|node| node.0.contains(PUBLISH_LABEL)) {
            return;
        }
        let meta = readable_meta(metadata);
        let field = format!("metadata.labels[{PUBLISH_LABEL}]");
        let error = match meta.labels.as_ref().and_then(|labels| labels.value(PUBLISH_LABEL)) {
            Some("true") if !is_read => {
                FieldError::new(Reason::IneffectiveField, field, "has no effect, because the source `labels` is off")
                    .help("add `labels` to `sources.discovery.from`, and set `sources.discovery.domain`")
            }
            Some("true" | "false") => return,
            Some(value) => {
                FieldError::new(Reason::IneffectiveField, field, format!("`{}` has no effect", shorten(value)))
                    .help("did you mean `true`?")
            }
            None => {
                let Some(error) = misplaced_publish_label(&meta) else { return };
                error.help("move it under `labels`")
            }
        };
        let key = self.key(row, &meta);
        self.warn(&key, line, vec![error]);
    }
}

/// Whether a resource type has a version in the API group of `api_version`.
fn is_in_group_of(row: &ResourceType, api_version: &str) -> bool {
    let group = api_version.split_once('/').map(|(group, _)| group);
    row.api_versions.iter().any(|version| version.split_once('/').map(|(group, _)| group) == group)
}
