//! The kind `SiteReport` of the group `mcdns.io/v1alpha1`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The kind.
pub const KIND: &str = "SiteReport";

/// `spec` of a `SiteReport`, which is the index of a report or one of its shards.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct SiteReportSpec {
    /// The contents, as JSON that is compressed with gzip and encoded in Base64.
    pub data: String,
    /// The format of `data`.
    pub format: i64,
    /// The version of the report in which this object was written.
    pub sequence: i64,
    /// Describes the contents.
    pub summary: String,
}

/// Returns the path of the reports in a namespace.
pub fn path(namespace: &str) -> String {
    format!("/apis/{}/namespaces/{namespace}/sitereports", crate::traffic::API_VERSION)
}
