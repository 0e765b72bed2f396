//! AWS limits the rate of API calls and record changes per account with token buckets, and the number of record sets
//! per hosted zone. The setting `quotas` tells mcdns these limits.
//!
//! The defaults are from the Route 53 Developer Guide, "Throttling for Amazon Route 53 API requests".

use mcdns_plan::RateLimit;
use mcdns_publish::SettingError;
use serde::{Deserialize, Deserializer, de::Error as _};
use serde_json::Value;

/// The largest value allowed for `burst` and `perSecond`.
const MAX: f64 = 1_000_000.0;
/// The part of the burst of record changes that is reserved for publishing leases, the records that say which linked
/// site may write to a zone. A renewal takes two changes, so this covers ten zones at once.
const LEASE_RESERVE: u32 = 20;

/// What a bucket of calls counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Requests,
    CreateCheck,
    DeleteCheck,
}

/// The capacity and refill of a bucket.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Quota {
    pub burst: u32,
    pub per_second: f64,
}

/// The quotas that the user has configured. AWS's defaults apply to the rest.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default, expecting = "a mapping")]
pub(crate) struct Quotas {
    requests: Override,
    changes: Override,
    create_health_check: Override,
    delete_health_check: Override,
    record_sets: Option<Value>,
}

#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "a mapping of burst and perSecond")]
struct Override {
    burst: Option<u32>,
    #[serde(default, deserialize_with = "rate")]
    per_second: Option<f64>,
}

/// Accepts a string too, because the settings parser passes fractions as strings.
fn rate<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<f64>, D::Error> {
    let Some(value) = Option::<Value>::deserialize(deserializer)? else { return Ok(None) };
    let rate = value.as_f64().or_else(|| value.as_str()?.parse().ok());
    rate.map(Some).ok_or_else(|| D::Error::custom(format!("perSecond: {value} is not a number")))
}

/// A positive whole number, with or without quotes.
fn count(value: &Value) -> Option<usize> {
    usize::deserialize(value).ok().or_else(|| value.as_str()?.parse().ok()).filter(|count| *count > 0)
}

impl Quotas {
    /// The effective quota for each [`Kind`], in order. If `requestsPerSecond` exceeds AWS's default request quota, the
    /// account's quota is assumed to have been raised to match.
    pub(crate) fn resolve(&self, requests_per_second: Option<u32>) -> [Quota; 3] {
        let requests = requests_per_second.unwrap_or_default();
        [
            (self.requests, requests.max(50), f64::from(requests.max(10))),
            (self.create_health_check, 50, 0.5),
            (self.delete_health_check, 15, 3.0),
        ]
        .map(|(set, burst, rate)| Quota {
            burst: set.burst.unwrap_or(burst),
            per_second: set.per_second.unwrap_or(rate),
        })
    }

    /// The maximum number of record sets in a hosted zone. Querying it from AWS would need another permission.
    pub(crate) fn record_sets(&self) -> usize {
        self.record_sets.as_ref().and_then(count).unwrap_or(10_000)
    }

    /// The rate limit on record changes for the publishing loop: the account's quota, less the reserve for leases.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range is validated")]
    pub(crate) fn changes(&self) -> RateLimit {
        let (burst, per_second) = (self.changes.burst.unwrap_or(1500), self.changes.per_second.unwrap_or(100.0));
        RateLimit { capacity: burst - LEASE_RESERVE.min(burst / 10), per_second: per_second as u32 }
    }

    /// An error for each figure that is out of range.
    pub(crate) fn errors(&self) -> Vec<SettingError> {
        let mut errors = Vec::new();
        if let Some(value) = self.record_sets.as_ref().filter(|value| count(value).is_none()) {
            let problem = if value.is_i64() { "is out of range" } else { "is not a positive whole number" };
            errors.push(
                SettingError::new("quotas.recordSets", format!("{value} {problem}"))
                    .with_help("write the hosted zone's quota, such as 10000"),
            );
        }
        // The minimum rates leave capacity for more than lease renewals.
        for (bucket, set, min_rate) in [
            ("requests", self.requests, 1.0),
            ("changes", self.changes, 10.0),
            ("createHealthCheck", self.create_health_check, 0.01),
            ("deleteHealthCheck", self.delete_health_check, 0.01),
        ] {
            for (key, value, min) in [("burst", set.burst.map(f64::from), 1.0), ("perSecond", set.per_second, min_rate)]
            {
                if let Some(value) = value.filter(|value| !(min..=MAX).contains(value)) {
                    let help = format!("write a number from {min} to {MAX}");
                    errors.push(
                        SettingError::new(format!("quotas.{bucket}.{key}"), format!("{value} is out of range"))
                            .with_help(help),
                    );
                }
            }
        }
        errors
    }
}
