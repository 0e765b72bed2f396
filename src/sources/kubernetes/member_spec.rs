//! Parses the connection settings and the last probe time from a member's inventory entry.
//!
//! An *inventory entry* is the object that registers a member cluster: a KubeFedCluster, a Karmada or Flomesh Cluster,
//! or an Argo CD cluster Secret.

use std::collections::BTreeSet;

use mcdns_model::{
    Inventory, ObjectKey, ResourceKind, Timestamp,
    check::{Help, shorten},
    collections::CollectBTree as _,
    command,
    discovery::KarmadaMembers,
    help,
};
use serde::Deserialize;
use serde_json::Value;

use super::{credentials::ContextRef, error::Server};
use crate::objects::secret_text;

/// What to do if a kubeconfig context cannot be read.
pub(crate) const CONTEXT_ADVICE: &str = "check that `kubectl get services` works with this context";
/// Marks the KubeFedCluster that represents the host itself.
const IN_CLUSTER_ANNOTATION: &str = "mcdns.io/in-cluster";
/// Argo CD's server URL for the cluster that it runs in.
const IN_CLUSTER_SERVER: &str = "https://kubernetes.default.svc";

/// A member as the host describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct MemberSpec {
    /// How to reach it.
    pub(super) settings: ConnectionSettings,
    /// The latest `lastProbeTime` of its conditions.
    pub(super) probed: Option<Timestamp>,
}

/// How a member is reached. It has the form of a KubeFedCluster's `spec`, and holds no credential.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct ConnectionSettings {
    /// URL, or host with or without a port.
    pub(super) api_endpoint: String,
    /// PEM in base64.
    pub(super) ca_bundle: Option<String>,
    /// `*`, `SubjectName` or `ValidityPeriod`.
    #[serde(rename = "disabledTLSValidations")]
    pub(super) disabled_tls_validations: Option<Vec<String>>,
    /// Proxy to connect through.
    #[serde(rename = "proxyURL")]
    pub(super) proxy_url: Option<String>,
    /// The Secret with the credentials.
    pub(super) secret_ref: SecretReference,
    /// The system that registers the member; `None` for KubeFed.
    #[serde(skip)]
    pub(super) inventory: Option<Inventory>,
    #[serde(skip)]
    pub(super) route: Route,
    /// The context of the user's kubeconfig that replaces the address and the Secret. No object can set this.
    #[serde(skip)]
    pub(super) context: Option<ContextRef>,
    /// The only namespaces that may be read; empty for all.
    #[serde(skip)]
    pub(super) namespaces: BTreeSet<String>,
    /// Whether access to cluster-scoped kinds is disallowed.
    #[serde(skip)]
    pub(super) lacks_cluster_scope: bool,
    /// Whether these settings are for the host cluster of a linked site instead of a member.
    #[serde(skip)]
    pub(super) is_site: bool,
}

/// The connection that a member is read over.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) enum Route {
    /// A direct connection, with the credentials in its Secret.
    #[default]
    Direct,
    /// The host's connection, because the member is the host.
    Host,
    /// The cluster proxy of Karmada.
    KarmadaProxy,
    /// mcdns does not connect to the member.
    None,
}

/// `spec.secretRef`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default)]
pub(super) struct SecretReference {
    /// Name of the Secret.
    pub(super) name: String,
    /// Its namespace, unless that is the system namespace.
    #[serde(skip)]
    pub(super) namespace: Option<String>,
    /// The Secret's resource version, if the Secret is itself the inventory entry, as in Argo CD.
    #[serde(skip)]
    pub(super) version: String,
}

impl ConnectionSettings {
    /// Applies `sources.karmada.members`.
    pub(super) fn choose_route(&mut self, members: KarmadaMembers) {
        self.route = match members {
            KarmadaMembers::Direct if self.inventory == Some(Inventory::Karmada) => Route::Direct,
            KarmadaMembers::Proxy if self.inventory == Some(Inventory::Karmada) => Route::KarmadaProxy,
            KarmadaMembers::None if self.inventory == Some(Inventory::Karmada) => Route::None,
            _ => self.route,
        };
    }

    /// Whether the member has a KubeFedCluster, whose status mcdns can write.
    pub(super) fn is_kubefed(&self) -> bool {
        self.inventory.is_none() && self.context.is_none()
    }

    /// Returns the kind of API server, which decides the advice in error messages.
    pub(super) fn server(&self) -> Server {
        if self.context.is_some() { Server::Context } else { Server::Member(self.inventory) }
    }

    /// The address that mcdns connects to, for a message. An address with a user name may have a password too.
    pub(super) fn shown_address(&self) -> Option<String> {
        let is_shown = self.route == Route::Direct && !self.api_endpoint.is_empty() && !self.api_endpoint.contains('@');
        is_shown.then(|| shorten(&self.api_endpoint))
    }

    /// Says how to replace missing or refused credentials.
    pub(super) fn advice(&self) -> Help {
        let text = match self.inventory {
            None if self.context.is_some() => CONTEXT_ADVICE,
            None if self.is_site => return help!("run {} again", command!("mcdns link CONTEXT...")),
            None => "join the cluster again",
            Some(Inventory::ArgoCd) => "check the cluster's Secret in Argo CD, and the rights of its credentials",
            Some(_) if self.route == Route::KarmadaProxy => {
                "check Karmada's aggregated API server and the rights for its cluster proxy \
                 (docs/reference/sources/karmada.md), or set sources.karmada.members"
            }
            Some(_) => "check the Cluster and its Secret in Karmada, or set sources.karmada.members",
        };
        text.into()
    }

    /// Whether a running member can switch from these settings to `other` without restarting its watches.
    pub(super) fn is_compatible_with(&self, other: &Self) -> bool {
        let watches =
            |settings: &Self| (settings.inventory, settings.route == Route::None, settings.lacks_cluster_scope);
        watches(self) == watches(other) && self.namespaces == other.namespaces
    }

    /// Whether an object is within the scope that may be read.
    pub(super) fn covers(&self, key: &ObjectKey) -> bool {
        let is_allowed = match &*key.namespace {
            "" if key.kind == ResourceKind::ImportsListed => true,
            "" => key.kind == ResourceKind::Member || !self.lacks_cluster_scope,
            namespace => self.namespaces.is_empty() || self.namespaces.contains(namespace),
        };
        is_allowed && self.route != Route::None
    }
}

/// Reads an entry; fields of the wrong shape count as missing, which is reported when they are used.
pub(super) fn read(text: &str, inventory: Option<Inventory>) -> Option<MemberSpec> {
    let object: Value = serde_json::from_str(text).ok()?;
    let (metadata, spec) = (&object["metadata"], &object["spec"]);
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (mut settings, mut probed) =
        (ConnectionSettings { inventory, ..ConnectionSettings::deserialize(spec).unwrap_or_default() }, None);
    match inventory {
        None => {
            if metadata["annotations"][IN_CLUSTER_ANNOTATION] == "true" {
                settings.route = Route::Host;
            }
            let conditions = object["status"]["conditions"].as_array().into_iter().flatten();
            let times = conditions.filter_map(|condition| condition["lastProbeTime"].as_str()?.parse().ok());
            probed = times.map(|time: jiff::Timestamp| Timestamp(time.as_millisecond())).max();
        }
        Some(Inventory::Karmada) => {
            settings.secret_ref.namespace = Some(text(&spec["secretRef"]["namespace"]));
            settings.disabled_tls_validations =
                (spec["insecureSkipTLSVerification"] == true).then(|| vec!["*".to_owned()]);
            // mcdns cannot send the headers in `spec.proxyHeader`, so a cluster that needs them is read through
            // Karmada's proxy.
            let has_headers = spec["proxyHeader"].as_object().is_some_and(|headers| !headers.is_empty());
            let is_incomplete = settings.api_endpoint.is_empty() || settings.secret_ref.name.is_empty();
            if spec["syncMode"] == "Pull" || has_headers || is_incomplete {
                settings.route = Route::KarmadaProxy;
            }
        }
        Some(Inventory::ArgoCd) => {
            let key = |key| secret_text(&object, key).unwrap_or_default();
            let (name, namespace) = (text(&metadata["name"]), Some(text(&metadata["namespace"])));
            settings.secret_ref = SecretReference { name, namespace, version: text(&metadata["resourceVersion"]) };
            settings.api_endpoint = key("server");
            if settings.api_endpoint.trim_end_matches('/') == IN_CLUSTER_SERVER {
                settings.route = Route::Host;
            }
            settings.namespaces =
                key("namespaces").split(',').map(|namespace| namespace.trim().to_owned()).collect_btree();
            settings.namespaces.remove("");
            settings.lacks_cluster_scope = !settings.namespaces.is_empty() && key("clusterResources") != "true";
        }
        Some(Inventory::Flomesh) => {
            settings = ConnectionSettings { inventory, route: Route::None, ..ConnectionSettings::default() }
        }
    }
    Some(MemberSpec { settings, probed })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_probe_time_is_used() {
        let text = r#"{"spec": {"apiEndpoint": "https://a", "secretRef": {"name": "s"}, "proxyURL": "http://p:1"},
            "status": {"conditions": [{"type": "Ready", "lastProbeTime": "1970-01-01T00:00:01Z"},
            {"type": "Offline", "lastProbeTime": "1970-01-01T00:00:02Z"}]}}"#;
        let spec = read(text, None).expect("a cluster");
        assert_eq!(spec.probed, Some(Timestamp(2000)));
        assert_eq!(spec.settings.secret_ref.name, "s");
        assert_eq!(spec.settings.proxy_url.as_deref(), Some("http://p:1"));
    }

    #[test]
    fn a_spec_of_the_wrong_shape_counts_as_missing() {
        let spec = read(r#"{"spec": {"apiEndpoint": 7}}"#, None).expect("a cluster");
        assert_eq!(spec.settings, ConnectionSettings::default());
    }
}
