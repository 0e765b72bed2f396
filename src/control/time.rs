//! Times as Kubernetes writes them, RFC 3339 in UTC.

use mcdns_model::Timestamp;

/// `Time`, in whole seconds. A time out of range becomes the epoch.
pub(crate) fn of(at: Timestamp) -> String {
    // Truncate, because rounding could give a time in the future.
    let at = jiff::Timestamp::from_second(at.0.div_euclid(1000));
    format!("{:.0}", at.unwrap_or(jiff::Timestamp::UNIX_EPOCH))
}

/// The current time as a `Time`.
pub(crate) fn now() -> String {
    of(Timestamp(jiff::Timestamp::now().as_millisecond()))
}

/// The current time as a `MicroTime`, always with six fractional digits.
pub(crate) fn now_micros() -> String {
    format!("{:.6}", jiff::Timestamp::now())
}
