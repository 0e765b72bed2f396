//! Times as Kubernetes writes them, RFC 3339 in UTC.

use mcdns_model::Timestamp;

/// `Time`, in whole seconds. A time out of range becomes the epoch.
pub(crate) fn of(at: Timestamp) -> String {
    // Rounding would give times that have not come yet.
    let at = jiff::Timestamp::from_second(at.0.div_euclid(1000));
    format!("{:.0}", at.unwrap_or(jiff::Timestamp::UNIX_EPOCH))
}

/// `Time` now.
pub(crate) fn now() -> String {
    of(Timestamp(jiff::Timestamp::now().as_millisecond()))
}

/// `MicroTime` now: six digits, always.
pub(crate) fn precisely_now() -> String {
    format!("{:.6}", jiff::Timestamp::now())
}
