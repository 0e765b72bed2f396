//! The annotations of the Lease by which a site shows the servers that it is alive.

/// The epoch of the link.
pub const EPOCH: &str = "mcdns.io/epoch";
/// The version of the report that a leader last confirmed as current.
pub const REPORT_SEQUENCE: &str = "mcdns.io/report-sequence";
/// When the leader did so, RFC 3339.
pub const REPORT_TIME: &str = "mcdns.io/report-time";
