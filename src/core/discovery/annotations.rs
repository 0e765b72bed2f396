//! The annotations of external-dns.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{SourceKind, normal_host, targets, view::View};
use crate::{
    check::{Finding, FindingCode, Severity, nearest, shorten},
    model::LoadBalancerItem,
    units::TimeSpan,
};

/// The prefix since external-dns 0.22, and the one before it.
const PREFIXES: [&str; 2] = ["external-dns.kubernetes.io/", "external-dns.alpha.kubernetes.io/"];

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

/// The annotations of an object that have a prefix of external-dns, as written.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Annotations(pub BTreeMap<String, String>);

impl Annotations {
    /// Returns a key without its prefix; `None` if it is not a key of external-dns.
    pub fn short_key(key: &str) -> Option<&str> {
        PREFIXES.iter().find_map(|prefix| key.strip_prefix(prefix))
    }

    /// Returns the full key and the value that apply. The newer prefix wins.
    fn entry(&self, key: &str) -> Option<(&str, &str)> {
        let under = |prefix| self.0.iter().find(|(full, _)| full.strip_prefix(prefix) == Some(key));
        PREFIXES.into_iter().find_map(under).map(|(full, value)| (full.as_str(), value.trim()))
    }

    /// Returns the items of a comma-separated list.
    fn list(&self, key: &str) -> impl Iterator<Item = &str> {
        let value = self.entry(key).map_or("", |(_, value)| value);
        value.split(',').map(str::trim).filter(|item| !item.is_empty())
    }

    /// Whether the object is meant for another DNS controller.
    pub(super) fn is_excluded(&self) -> bool {
        self.entry("controller").is_some_and(|(_, value)| value != "dns-controller")
    }

    /// Returns the names under `hostname` or `internal-hostname`.
    pub(super) fn hosts(&self, key: &str) -> BTreeSet<String> {
        self.list(key).map(normal_host).collect()
    }

    /// Returns the targets that replace the discovered ones.
    pub(super) fn targets(&self) -> Option<Vec<LoadBalancerItem>> {
        Some(targets(self.list("target"))).filter(|targets| !targets.is_empty())
    }

    /// Returns the TTL in seconds, or 0 for the default.
    pub(super) fn ttl(&self, view: &mut View<'_>) -> i64 {
        let Some((key, value)) = self.entry("ttl") else { return 0 };
        let seconds = value.parse().ok().and_then(|TimeSpan(time)| i32::try_from(time.as_secs()).ok());
        if seconds.is_none() {
            let message = format!("`{}` is not a valid TTL, so the default is used", shorten(value));
            view.report(warning(key, message).help("write 1 to 2147483647 seconds, or a duration such as 1m30s"));
        }
        seconds.map_or(0, i64::from)
    }

    /// Returns the meaning of a value that must be one of two words.
    pub(super) fn choice<T: Copy>(&self, view: &mut View<'_>, key: &str, choices: [(&str, T); 2]) -> Option<T> {
        let (key, value) = self.entry(key)?;
        let found = choices.iter().find(|(word, _)| word.eq_ignore_ascii_case(value));
        if found.is_none() {
            let message = format!("`{}` is not a known value, and is ignored", shorten(value));
            view.report(warning(key, message).help(format!("write {} or {}", choices[0].0, choices[1].0)));
        }
        found.map(|(_, meaning)| *meaning)
    }

    /// Returns whether the hosts in the spec apply, and the annotated hosts that apply. `key` chooses between them.
    pub(super) fn host_sources(&self, view: &mut View<'_>, key: &str) -> (bool, BTreeSet<String>) {
        let choices = [("defined-hosts-only", (true, false)), ("annotation-only", (false, true))];
        let (uses_spec, uses_annotation) = self.choice(view, key, choices).unwrap_or((true, true));
        (uses_spec, if uses_annotation { self.hosts("hostname") } else { BTreeSet::new() })
    }

    /// Reports the annotations that have no effect.
    pub(super) fn report_ignored(&self, view: &mut View<'_>) {
        for (full, value) in &self.0 {
            let Some(key) = Self::short_key(full) else { continue };
            let Some((winner, winning_value)) = self.entry(key) else { continue };
            if winner != full {
                if winning_value != value.trim() {
                    let message = format!("is ignored, because {winner} has a different value");
                    view.report(warning(full, message).help("remove it, or give both the same value"));
                }
            } else if !KEYS.contains(&key) {
                let help = match nearest(key, KEYS.into_iter().filter(|known| known.len().abs_diff(key.len()) < 3)) {
                    Some(meant) => format!("did you mean `{meant}`?"),
                    None => "provider settings are not read; use a TrafficPolicy for weights and failover".to_owned(),
                };
                view.report(warning(full, "is not supported, and is ignored".to_owned()).help(help));
            }
        }
    }
}

impl View<'_> {
    /// Whether the source `annotations` reads a Service or an Ingress with these labels and annotations.
    pub(super) fn reads_annotations(&self, labels: &BTreeMap<String, String>, annotations: &Annotations) -> bool {
        self.options.has(SourceKind::Annotations) && self.options.selector.matches(labels) && !annotations.is_excluded()
    }
}

fn warning(key: &str, message: String) -> Finding {
    let finding = Finding::new(FindingCode::WrongObject, message).field(format!("metadata.annotations[{key}]"));
    Finding { severity: Severity::Warning, ..finding }
}
