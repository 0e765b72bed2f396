//! The annotations of the heartbeat Lease, which a site renews at each server to show that it is alive.
//!
//! Each site also writes a *report* about its clusters to the servers, and each version of that report has a sequence
//! number. These annotations say which versions are current and in use.

/// The epoch of the site's link, a number that increases when the site is linked anew.
pub const EPOCH: &str = "mcdns.io/epoch";
/// The version of the report that a leader last confirmed as current.
pub const REPORT_SEQUENCE: &str = "mcdns.io/report-sequence";
/// When the leader confirmed that version, in RFC 3339 format.
pub const REPORT_TIME: &str = "mcdns.io/report-time";
/// The version of the receiving server's report that the writer of the Lease uses.
pub const SEEN_SEQUENCE: &str = "mcdns.io/seen-sequence";
/// `true` if the writer of the Lease also uses data from another version of that server's report, because that data is
/// newer than what the version in [`SEEN_SEQUENCE`] has.
pub const KEEPS_ENTRIES: &str = "mcdns.io/keeps-entries";
