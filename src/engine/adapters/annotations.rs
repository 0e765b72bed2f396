//! Applies `mcdns.io/ttl` and the annotations of external-dns, and reports those that have no effect.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::Ttl;
use mcdns_model::{
    ResourceKind, Scope, WorkloadKind,
    check::{Diagnostic, Reason, Severity, nearest, shorten},
    discovery::{Annotations, SourceKind},
    units::TimeSpan,
};

use super::view::View;

/// The keys that have an effect.
const KEYS: [&str; 9] = [
    "hostname",
    "internal-hostname",
    "target",
    "ttl",
    "controller",
    "ingress-hostname-source",
    "gateway-hostname-source",
    "access",
    "endpoints-type",
];

impl View<'_> {
    /// Applies `mcdns.io/ttl` to all exports of an adapter. It takes precedence over the annotation of external-dns.
    pub(super) fn apply_ttl(&mut self) {
        let Some(ttl) = self.object.ttl.or_else(|| self.ttl_of_workload()) else { return };
        for (_, export) in &mut self.output.exports {
            export.ttl = ttl.into();
        }
    }

    /// Returns the annotated TTL of the Service or Ingress that a ServiceExport or a binding stands for.
    fn ttl_of_workload(&mut self) -> Option<Ttl> {
        let workload = self.output.exports.first()?.0.workload()?;
        let (kind, scope) = match (self.key.kind, workload.kind) {
            (ResourceKind::ServiceExport | ResourceKind::FlomeshExport, _) => {
                (ResourceKind::DiscoveredService, &self.key.scope)
            }
            (ResourceKind::KarmadaBinding, WorkloadKind::Service) => (ResourceKind::KarmadaService, &Scope::Host),
            (ResourceKind::KarmadaBinding, _) => (ResourceKind::KarmadaIngress, &Scope::Host),
            _ => return None,
        };
        self.get_object(kind, scope, &workload.name)?.ttl
    }

    /// Returns the TTL in seconds, or 0 for the default.
    pub(super) fn ttl(&mut self, annotations: &Annotations) -> i64 {
        let Some((key, value)) = annotations.entry("ttl") else { return 0 };
        let seconds = value.parse().ok().and_then(|TimeSpan(time)| i32::try_from(time.as_secs()).ok());
        if seconds.is_none() {
            let message = format!("`{}` is not a valid TTL, so the default is used", shorten(value));
            self.report(
                warning(Reason::InvalidAnnotation, key, message)
                    .help("write 1 to 2147483647 seconds, or a duration such as 1m30s"),
            );
        }
        seconds.map_or(0, i64::from)
    }

    /// Returns the meaning of a value that must be one of two words.
    pub(super) fn choice<T: Copy>(
        &mut self,
        annotations: &Annotations,
        key: &str,
        choices: [(&str, T); 2],
    ) -> Option<T> {
        let (key, value) = annotations.entry(key)?;
        let found = choices.iter().find(|(word, _)| word.eq_ignore_ascii_case(value));
        if found.is_none() {
            let message = format!("`{}` is not a known value, and is ignored", shorten(value));
            self.report(
                warning(Reason::InvalidAnnotation, key, message)
                    .help(format!("write {} or {}", choices[0].0, choices[1].0)),
            );
        }
        found.map(|(_, meaning)| *meaning)
    }

    /// Returns whether the hosts in the spec apply, and the annotated hosts that apply. `key` chooses between them.
    pub(super) fn host_sources(&mut self, annotations: &Annotations, key: &str) -> (bool, BTreeSet<String>) {
        let choices = [("defined-hosts-only", (true, false)), ("annotation-only", (false, true))];
        let (uses_spec, uses_annotation) = self.choice(annotations, key, choices).unwrap_or((true, true));
        (uses_spec, if uses_annotation { annotations.hosts("hostname") } else { BTreeSet::new() })
    }

    /// Reports the annotations that have no effect.
    pub(super) fn report_ignored(&mut self, annotations: &Annotations) {
        for (full, value) in &annotations.0 {
            let Some(key) = Annotations::short_key(full) else { continue };
            let Some((winner, winning_value)) = annotations.entry(key) else { continue };
            if winner != full {
                if winning_value != value.trim() {
                    let message = format!("is ignored, because {winner} has a different value");
                    self.report(
                        warning(Reason::IgnoredAnnotation, full, message)
                            .help("remove it, or give both the same value"),
                    );
                }
            } else if !KEYS.contains(&key) {
                let help = match nearest(key, KEYS.into_iter().filter(|known| known.len().abs_diff(key.len()) < 3)) {
                    Some(meant) => format!("did you mean `{meant}`?"),
                    None => "provider settings are not read; use a TrafficPolicy for weights and failover".to_owned(),
                };
                self.report(
                    warning(Reason::IgnoredAnnotation, full, "is not supported, and is ignored".to_owned()).help(help),
                );
            }
        }
    }

    /// Whether the source `annotations` reads a Service or an Ingress with these labels and annotations.
    pub(super) fn reads_annotations(&self, labels: &BTreeMap<String, String>, annotations: &Annotations) -> bool {
        self.options.has(SourceKind::Annotations) && self.options.selector.matches(labels) && !annotations.is_excluded()
    }
}

fn warning(reason: Reason, key: &str, message: String) -> Diagnostic {
    let finding = Diagnostic::new(reason, message).field(format!("metadata.annotations[{key}]"));
    finding.with_severity(Severity::Warning)
}
