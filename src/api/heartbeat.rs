//! The annotations of the Lease by which a site shows the servers that it is alive.

/// The epoch of the link.
pub const EPOCH: &str = "mcdns.io/epoch";
/// The version of the report that a leader last confirmed as current.
pub const REPORT_SEQUENCE: &str = "mcdns.io/report-sequence";
/// When the leader did so, RFC 3339.
pub const REPORT_TIME: &str = "mcdns.io/report-time";
/// The version of the receiving server's report that the writer of the Lease uses.
pub const SEEN_SEQUENCE: &str = "mcdns.io/seen-sequence";
/// `true` if the writer keeps later entries of that server than those in that version.
pub const KEEPS_ENTRIES: &str = "mcdns.io/keeps-entries";
