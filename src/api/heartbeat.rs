//! The annotations of the heartbeat Lease, which a site renews at each server to show that it is alive.

/// The epoch of the link.
pub const EPOCH: &str = "mcdns.io/epoch";
/// The version of the report that a leader last confirmed as current.
pub const REPORT_SEQUENCE: &str = "mcdns.io/report-sequence";
/// When the leader confirmed that version, in RFC 3339 format.
pub const REPORT_TIME: &str = "mcdns.io/report-time";
/// The version of the receiving server's report that the writer of the Lease uses.
pub const SEEN_SEQUENCE: &str = "mcdns.io/seen-sequence";
/// `true` if the writer of the Lease keeps entries of that server that are newer than the version in [`SEEN_SEQUENCE`].
pub const KEEPS_ENTRIES: &str = "mcdns.io/keeps-entries";
