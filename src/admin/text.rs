//! Phrases for times, places and counts, which the console and the commands share.

use std::collections::BTreeSet;

use mcdns_model::{ClusterName, Timestamp};

fn utc(at: Timestamp) -> jiff::Timestamp {
    jiff::Timestamp::from_millisecond(at.0).unwrap_or_default()
}

/// Formats a time as `10:02:11 UTC`, with the date if it is not on the same day as `now`.
pub fn clock_time(at: Timestamp, now: Timestamp) -> String {
    const DAY_MILLIS: i64 = 86_400_000;
    let is_today = at.0.div_euclid(DAY_MILLIS) == now.0.div_euclid(DAY_MILLIS);
    if is_today { utc(at).strftime("%H:%M:%S UTC").to_string() } else { full_time(at) }
}

/// Formats a time as `2027-01-01 10:02:11 UTC`.
pub fn full_time(at: Timestamp) -> String {
    utc(at).strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

/// Names one or two clusters, and counts more, as in `4 clusters of us-east-2`.
pub(crate) fn place(clusters: &BTreeSet<ClusterName>, region: Option<&str>) -> String {
    match (clusters.len(), region) {
        (0..=2, _) => clusters.iter().cloned().collect::<Vec<_>>().join(" and "),
        (count, Some(region)) => format!("{count} clusters of {region}"),
        (count, None) => format!("{count} clusters"),
    }
}

/// Chooses between the singular and the plural form of a verb.
pub(crate) fn verb(count: usize, [singular, plural]: [&str; 2]) -> &str {
    if count == 1 { singular } else { plural }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_on_another_day_has_its_date() {
        let at = Timestamp(1_798_797_731_000);
        assert_eq!(clock_time(at, at.plus_seconds(3600)), "10:02:11 UTC");
        assert_eq!(clock_time(at, at.plus_seconds(14 * 3600)), "2027-01-01 10:02:11 UTC");
    }
}
