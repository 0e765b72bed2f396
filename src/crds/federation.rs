//! Groups `core.kubefed.io` and `types.kubefed.io`: what the host says about members and placement.

use std::{borrow::Cow, collections::BTreeMap};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::meta::Metadata;

/// A member cluster as the host knows it (`core.kubefed.io/v1beta1`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KubeFedCluster {
    /// `core.kubefed.io/v1beta1` or `v1alpha1`.
    pub api_version: Cow<'static, str>,
    /// `KubeFedCluster`.
    pub kind: Cow<'static, str>,
    /// The name is the cluster's name; labels are what placement selects by.
    #[serde(default)]
    pub metadata: Metadata,
    /// How to reach the cluster.
    #[serde(default)]
    pub spec: ClusterSpec,
    /// What is known about the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<ClusterStatus>,
}

/// `spec` of a [`KubeFedCluster`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSpec {
    /// URL or `host[:port]` of the API server.
    #[serde(default)]
    pub api_endpoint: String,
    /// Certificates of the API server's authority: PEM in base64.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ca_bundle: String,
    /// Checks of the API server's certificate that are skipped: `*`, `SubjectName` or `ValidityPeriod`.
    #[serde(default, rename = "disabledTLSValidations", skip_serializing_if = "Vec::is_empty")]
    pub disabled_tls_validations: Vec<String>,
    /// Secret with the token for the API server.
    #[serde(default)]
    pub secret_ref: SecretReference,
}

/// Returns false if the authority of a URL (`host[:port]`, RFC 3986 section 3.2) has an invalid port, as in
/// `host:99999`. URL parsers accept such an address, and clients then use the default port, where another server may
/// listen.
pub fn has_valid_port(authority: &str) -> bool {
    let host_and_port = authority.rsplit('@').next().unwrap_or_default();
    // The colons in an IPv6 address stand in brackets.
    let after_address = host_and_port.rsplit(']').next().unwrap_or_default();
    after_address.split_once(':').is_none_or(|(_, port)| {
        port.bytes().all(|byte| byte.is_ascii_digit()) && port.parse::<u16>().is_ok_and(|port| port > 0)
    })
}

/// `spec.secretRef` of a [`KubeFedCluster`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretReference {
    /// Name of a Secret in the namespace of the cluster.
    #[serde(default)]
    pub name: String,
}

/// `status` of a [`KubeFedCluster`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterStatus {
    /// `Ready` and `Offline`.
    #[serde(default)]
    pub conditions: Vec<ClusterCondition>,
    /// Region, from node labels or set by hand.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Availability zones, from node labels or set by hand.
    #[serde(default, rename = "zones", skip_serializing_if = "Vec::is_empty")]
    pub availability_zones: Vec<String>,
}

/// A condition of a [`KubeFedCluster`], with KubeFed's time of the last probe.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterCondition {
    /// RFC 3339.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_probe_time: Option<String>,
    /// RFC 3339.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_transition_time: Option<String>,
    /// Explanation for people.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Reason for programs, one word in CamelCase.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// `True`, `False` or `Unknown`.
    pub status: String,
    /// `Ready` or `Offline`.
    #[serde(rename = "type")]
    pub kind: String,
}

/// Kubernetes label selector; all of its requirements must hold.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LabelSelector {
    /// Requirements with an operator.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub match_expressions: Vec<LabelSelectorRequirement>,
    /// Labels with exactly these values.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub match_labels: BTreeMap<String, String>,
}

/// One requirement of a [`LabelSelector`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LabelSelectorRequirement {
    /// Label key.
    pub key: String,
    /// `In`, `NotIn`, `Exists` or `DoesNotExist`.
    pub operator: String,
    /// Values for `In` and `NotIn`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<String>,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_cluster_as_kubefed_writes_it_survives_a_round_trip() {
        let written = json!({
            "apiVersion": "core.kubefed.io/v1beta1",
            "kind": "KubeFedCluster",
            "metadata": {"name": "c1", "namespace": "kube-federation-system", "labels": {"tier": "edge"}},
            "spec": {"apiEndpoint": "https://10.0.0.1:6443", "caBundle": "LS0t", "secretRef": {"name": "c1-token"}},
            "status": {
                "conditions": [{"type": "Ready", "status": "True", "reason": "ClusterReady",
                    "message": "/healthz responded with ok", "lastProbeTime": "2021-01-25T00:00:00Z",
                    "lastTransitionTime": "2021-01-24T00:00:00Z"}],
                "region": "us",
                "zones": ["us1", "us2"]
            }
        });
        let cluster: KubeFedCluster = serde_json::from_value(written.clone()).expect("as KubeFed writes it");
        assert_eq!(serde_json::to_value(&cluster).expect("plain data"), written);
    }
}
