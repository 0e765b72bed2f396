//! The annotations of discovered objects.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{normal_host, targets};
use crate::{LoadBalancerItem, collections::CollectBTree as _};

/// The annotation that sets the TTL of the names that an object gives.
pub const TTL_ANNOTATION: &str = "mcdns.io/ttl";

/// The annotation that gives a labelled Service host names besides its global, region and availability-zone names.
pub const HOSTNAME_ANNOTATION: &str = "mcdns.io/hostname";

/// The field of [`HOSTNAME_ANNOTATION`], for findings.
pub const HOSTNAME_FIELD: &str = "metadata.annotations[mcdns.io/hostname]";

/// The annotation that publishes an Ingress or a route although its Services have no ready endpoint.
pub const UNREADY_ANNOTATION: &str = "mcdns.io/allow-without-endpoints";

/// The annotation prefix of external-dns 0.22 and later, followed by that of earlier versions.
const PREFIXES: [&str; 2] = ["external-dns.kubernetes.io/", "external-dns.alpha.kubernetes.io/"];

/// The external-dns annotations of an object, as written. Their keys have a standard prefix of external-dns, or else
/// the custom prefix from the settings.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Annotations(pub BTreeMap<String, String>);

impl Annotations {
    /// Returns a key without its prefix; `None` if it is not a key of external-dns.
    pub fn short_key(key: &str) -> Option<&str> {
        PREFIXES.iter().find_map(|prefix| key.strip_prefix(prefix))
    }

    /// Returns the full key and the value that apply. The newer prefix wins.
    pub fn entry(&self, key: &str) -> Option<(&str, &str)> {
        let under = |prefix| self.0.iter().find(|(full, _)| full.strip_prefix(prefix) == Some(key));
        let custom = || self.0.iter().find(|(full, _)| full.split_once('/').is_some_and(|(_, short)| short == key));
        PREFIXES.into_iter().find_map(under).or_else(custom).map(|(full, value)| (full.as_str(), value.trim()))
    }

    /// Returns the prefix under which a key is written, so that advice can use the same one.
    pub fn prefix_of(&self, key: &str) -> &str {
        self.entry(key).and_then(|(full, _)| full.strip_suffix(key)).unwrap_or_default()
    }

    /// Returns the value that applies, or an empty one.
    fn value(&self, key: &str) -> &str {
        self.entry(key).map_or("", |(_, value)| value)
    }

    /// Whether the object is meant for another DNS controller.
    pub fn is_excluded(&self) -> bool {
        self.entry("controller").is_some_and(|(_, value)| value != "dns-controller")
    }

    /// Returns the names under `hostname` or `internal-hostname`.
    pub fn hosts(&self, key: &str) -> BTreeSet<String> {
        host_list(self.value(key))
    }

    /// Returns the targets that replace the discovered ones.
    pub fn targets(&self) -> Option<Vec<LoadBalancerItem>> {
        Some(targets(items(self.value("target")))).filter(|targets| !targets.is_empty())
    }
}

/// Returns the normalised hosts in the value of an annotation.
pub fn host_list(value: &str) -> BTreeSet<String> {
    items(value).map(normal_host).collect_btree()
}

/// Returns the items of a comma-separated list.
fn items(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|item| !item.is_empty())
}
