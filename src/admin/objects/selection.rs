//! Says why no source selects an object.

use std::collections::BTreeMap;

use mcdns_config::Settings;
use mcdns_model::{
    LabelSelector, ResourceKind, WorkloadKind, WorkloadRef,
    check::{nearest, shorten},
    collections::CollectBTree as _,
    command,
    discovery::{DiscoveryOptions, HOSTNAME_ANNOTATION, PUBLISH_LABEL, SourceKind},
};
use mcdns_sources::MemberObjects;
use serde_json::Value;

const NO_NAME: &str = "it gives no name; see its findings and its annotations";

/// The settings that select objects, and access to the objects in the members.
#[derive(Clone, Default)]
pub struct Selection {
    /// Reads the objects.
    pub members: MemberObjects,
    /// Whether every Service with a load balancer counts as labelled, as in `mcdns try`.
    pub needs_no_label: bool,
    discovery: DiscoveryOptions,
    member_selector: LabelSelector,
}

impl Selection {
    /// Reads objects only in the federation directory, if there is one.
    pub fn new(settings: &Settings) -> Self {
        Self {
            members: MemberObjects { directory: settings.directory.value.clone(), kubernetes: None },
            needs_no_label: false,
            discovery: settings.discovery_options(),
            member_selector: settings.member_selector.value.clone(),
        }
    }

    /// For a kind of route whose source is not enabled, returns a message that says so.
    pub(super) fn disabled_route_source(&self, kind: WorkloadKind) -> Option<String> {
        // If no member can be read, the settings are probably not those of the installation, and prove nothing.
        let is_known = self.members.directory.is_some() || self.members.kubernetes.is_some();
        if !is_known {
            return None;
        }
        self.disabled(route_source(kind)?)
    }

    /// Explains why an existing object is not selected. `has_record` is true if a record object has the same name.
    pub(super) fn why_not(&self, cluster: &str, workload: &WorkloadRef, metadata: &Value, has_record: bool) -> String {
        let labels = texts(&metadata["labels"]);
        let annotations = texts(&metadata["annotations"]);
        let by_selector = |source| {
            let is_selected = self.discovery.selector.matches(&labels);
            self.disabled(source).unwrap_or_else(|| {
                if is_selected { NO_NAME } else { "its labels do not match sources.discovery.selector" }.to_owned()
            })
        };
        if let Some(key) = labels.keys().find(|key| !metadata["labels"][key].is_string()) {
            return format!("the value of the label `{}` needs quotes", shorten(key));
        }
        if !metadata["deletionTimestamp"].is_null() {
            return "it is being deleted".to_owned();
        }
        if let Some(source) = route_source(workload.kind) {
            return by_selector(source);
        }
        if self.needs_no_label {
            let is_service = workload.kind == WorkloadKind::Service;
            return if is_service { "only Services of the type LoadBalancer get names" } else { NO_NAME }.to_owned();
        }
        let is_similar = |key: &&String| {
            let key = key.to_ascii_lowercase();
            nearest(&key, [PUBLISH_LABEL]).is_some()
                || key == "publish"
                || key.contains("mcdns") && key.contains("publish")
        };
        let cause = match labels.get(PUBLISH_LABEL) {
            Some(value) if value == "true" => {
                return self.disabled(SourceKind::Labels).unwrap_or_else(|| NO_NAME.to_owned());
            }
            Some(value) => format!("the label {PUBLISH_LABEL} is `{}`, not `true`", shorten(value)),
            None if let Some(key) = labels.keys().find(is_similar) => {
                format!("the label `{}` is misspelt", shorten(key))
            }
            None if let Some(key) = annotations.keys().find(|key| is_similar(key) && key.contains("publish")) => {
                format!("`{}` is an annotation, but must be a label", shorten(key))
            }
            None if has_record && !self.member_selector.matches(&labels) => {
                return "its labels do not match memberSelector (by default kubefed.io/managed=true)".to_owned();
            }
            None if has_record => return NO_NAME.to_owned(),
            None if annotations.keys().any(|key| is_external_dns_hostname(key)) => {
                return by_selector(SourceKind::Annotations);
            }
            None => format!("it has no label {PUBLISH_LABEL}"),
        };
        let kind = workload.kind.as_str().to_ascii_lowercase();
        let name = &workload.name;
        let command = command!(
            "kubectl --context {} -n {} label --overwrite {} {} {}=true",
            cluster,
            name.namespace,
            kind,
            name.name,
            PUBLISH_LABEL
        );
        let source = self.disabled(SourceKind::Labels).map_or_default(|why| format!("; also, {why}"));
        format!("{cause}; run {command}{source}")
    }

    fn disabled(&self, source: SourceKind) -> Option<String> {
        (!self.discovery.has(source)).then(|| format!("sources.discovery.from does not list {}", source.as_str()))
    }
}

fn is_external_dns_hostname(key: &str) -> bool {
    key.contains("dns") && key.ends_with("hostname") && key != HOSTNAME_ANNOTATION
}

fn route_source(kind: WorkloadKind) -> Option<SourceKind> {
    let (_, route) = ResourceKind::routes().find(|(other, _)| other.workload_kind() == Some(kind))?;
    Some(route.source)
}

/// Converts labels or annotations to strings. In a file, a value may be an unquoted number or boolean.
fn texts(map: &Value) -> BTreeMap<String, String> {
    let entries = map.as_object().into_iter().flatten();
    entries
        .map(|(key, value)| (key.clone(), value.as_str().map_or_else(|| value.to_string(), str::to_owned)))
        .collect_btree()
}
