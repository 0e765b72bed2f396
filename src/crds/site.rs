//! The kind `Site` of the group `mcdns.io/v1alpha1`.
//!
//! A Site object describes the *link* to one installation of mcdns. The *epoch* of a link increases when the site is
//! linked anew. Each site writes a *report* about its clusters to the servers, which is stored as an *index* and
//! several pieces, called *shards*.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use crate::{federation::SecretReference, traffic::API_VERSION};
use crate::{meta::Condition, resources::SITES};

/// The kind.
pub const KIND: &str = SITES.kind;
/// The name of the resource in paths and roles.
pub const PLURAL: &str = SITES.plural;
/// The name of the Lease that a site renews at every server.
pub const HEARTBEAT_LEASE: &str = "mcdns-heartbeat";
/// Annotation of a server's own Site: the links that were ended there, as `name=epoch` with commas, newest first.
pub const UNLINKED_ANNOTATION: &str = "mcdns.io/unlinked";
/// Annotation of the Site of the first server, whose name server is called `ns1`. Its value is `true`.
pub const FIRST_SERVER_ANNOTATION: &str = "mcdns.io/first-server";
/// The most shards in the report of a server.
pub const SERVER_SHARDS: usize = 128;
/// The most shards in the report of an agent.
pub const AGENT_SHARDS: usize = 16;

/// Returns the names and epochs in the value of [`UNLINKED_ANNOTATION`].
pub fn unlinked(annotation: &str) -> impl Iterator<Item = (&str, u64)> {
    annotation
        .split(',')
        .filter_map(|entry| entry.split_once('=').and_then(|(name, epoch)| Some((name, epoch.parse().ok()?))))
}

/// What a site runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// The site runs all of mcdns.
    #[default]
    Server,
    /// The site only watches its clusters and sends its report.
    Agent,
}

/// `spec` of a `Site`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct SiteSpec {
    /// For another server: the URL of its API server.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub api_endpoint: String,
    /// Certificates of the API server's authority: PEM in base64.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub ca_bundle: String,
    /// For an agent: the clusters that it may report.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clusters: Vec<String>,
    /// The server with the highest term is the coordinator.
    #[schemars(with = "i64")]
    pub coordinator_term: u64,
    /// Checks of the API server's certificate that are skipped: `*`, `SubjectName` or `ValidityPeriod`.
    #[serde(rename = "disabledTLSValidations", skip_serializing_if = "Vec::is_empty")]
    pub disabled_tls_validations: Vec<String>,
    /// Identifies the link, and is equal at all sites. Reports of another epoch are ignored.
    #[schemars(with = "i64")]
    pub epoch: u64,
    /// The namespace that the site writes to at other servers.
    pub namespace: String,
    /// For an agent: the namespaces that it may report; all if unset.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespaces: Option<Vec<String>>,
    /// Proxy through which the API server is reached.
    #[serde(rename = "proxyURL", skip_serializing_if = "String::is_empty")]
    pub proxy_url: String,
    /// For a server: the index of its report in its own host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report_ref: Option<ReportReference>,
    /// `server` or `agent`.
    #[schemars(with = "String")]
    pub role: Role,
    /// For another server: the Secret with the token for its API server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretReference>,
}

/// `spec.reportRef` of a `Site`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ReportReference {
    /// The name of the index, which is that of the leader's Lease.
    pub name: String,
    /// The system namespace.
    pub namespace: String,
}

/// `status` of a `Site`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct SiteStatus {
    /// `Ready` and `Delivered`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// The epoch that this status describes.
    #[schemars(with = "i64")]
    pub epoch: u64,
    /// When the site's first report was accepted here (RFC 3339). The site counts from then on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_report_time: Option<String>,
}

/// Returns the path of the Sites in a namespace.
pub fn path(namespace: &str) -> String {
    SITES.path(Some(namespace))
}

/// Returns the namespace that a site writes to at other servers.
pub fn inbox(site: &str) -> String {
    format!("mcdns-site-{site}")
}
