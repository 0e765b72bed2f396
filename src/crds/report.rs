//! The kind `SiteReport` of the group `mcdns.io/v1alpha1`.
//!
//! A site writes a *report* about its clusters for the servers that cannot read them. A report can be too large for one
//! object, so it is stored as an *index* and several pieces, called *shards*. Each of them is a `SiteReport`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::resources::REPORTS;

pub use crate::traffic::API_VERSION;

/// The kind.
pub const KIND: &str = REPORTS.kind;
/// The name of the resource in paths and roles.
pub const PLURAL: &str = REPORTS.plural;

/// `spec` of a `SiteReport`, which is the index of a report or one of its shards.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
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

impl SiteReportSpec {
    /// Reads the `spec` of an object. A malformed one gives an empty spec, which counts as damaged.
    pub fn parse(spec: Value) -> Self {
        serde_json::from_value(spec).unwrap_or_default()
    }
}

/// Returns the path of the reports in a namespace.
pub fn path(namespace: &str) -> String {
    REPORTS.path(Some(namespace))
}
