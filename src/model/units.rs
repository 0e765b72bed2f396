//! Durations and sizes as they are written in settings, and times as people read them.

use std::{fmt, str::FromStr, time::Duration};

use serde::Deserialize;
use thiserror::Error;

use crate::Timestamp;

const MILLISECONDS: [(&str, u64); 5] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1000), ("ms", 1)];
const BYTES: [(&str, u64); 4] = [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("", 1)];
/// The suffixes of Kubernetes quantities, which are read but not printed.
const QUANTITIES: [(&str, u64); 8] = [
    ("Ki", 1 << 10),
    ("Mi", 1 << 20),
    ("Gi", 1 << 30),
    ("Ti", 1 << 40),
    ("k", 1_000),
    ("M", 1_000_000),
    ("G", 1_000_000_000),
    ("T", 1_000_000_000_000),
];

/// A duration written as integers with units (`500ms`, `1h30m`, `7d`) or as a number of seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Literal")]
pub struct TimeSpan(pub Duration);

/// A size written as a number of bytes, `KiB`, `MiB` or `GiB`, or as a Kubernetes quantity (`8Mi`, `1.5Gi`, `500M`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Literal")]
pub struct ByteSize(pub u64);

/// The text is malformed, or its value overflows.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("`{text}` is not a valid {quantity}")]
pub struct UnitError {
    text: String,
    quantity: &'static str,
}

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

/// Parses the YAML 1.1 spellings of true and false, such as `on` and `no`, ignoring case.
pub fn parse_switch(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "on" | "yes" | "y" => Some(true),
        "false" | "off" | "no" | "n" => Some(false),
        _ => None,
    }
}

/// Splits a leading integer from the text.
fn split_number(text: &str) -> Option<(u64, &str)> {
    let (digits, rest) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    Some((digits.parse().ok()?, rest))
}

fn scale(number: u64, unit: &str, units: &[(&str, u64)]) -> Option<u64> {
    number.checked_mul(units.iter().find(|(name, _)| *name == unit)?.1)
}

fn milliseconds(mut text: &str) -> Option<u64> {
    if let (seconds, "") = split_number(text)? {
        return seconds.checked_mul(1000);
    }
    let mut total = 0_u64;
    while !text.is_empty() {
        let (number, rest) = split_number(text)?;
        let (unit, rest) = rest.split_at(rest.bytes().take_while(u8::is_ascii_alphabetic).count());
        total = total.checked_add(scale(number, unit, &MILLISECONDS)?)?;
        text = rest;
    }
    Some(total)
}

/// Parses a size. A fraction needs a unit, and is rounded up to whole bytes as in Kubernetes.
fn bytes(text: &str) -> Option<u64> {
    let factor = |unit: &str| scale(1, unit.trim(), &BYTES).or_else(|| scale(1, unit.trim(), &QUANTITIES));
    let (whole, rest) = split_number(text)?;
    let Some(digits) = rest.strip_prefix('.') else { return whole.checked_mul(factor(rest)?) };
    let (fraction, unit) = split_number(digits)?;
    let factor = factor(unit).filter(|factor| *factor > 1)?;
    let divisor = 10_u128.checked_pow(u32::try_from(digits.len() - unit.len()).ok()?)?;
    let part = (u128::from(fraction) * u128::from(factor)).div_ceil(divisor);
    whole.checked_mul(factor)?.checked_add(part.try_into().ok()?)
}

impl FromStr for TimeSpan {
    type Err = UnitError;

    fn from_str(text: &str) -> Result<Self, UnitError> {
        let time = milliseconds(text.strip_prefix('+').unwrap_or(text)).map(Duration::from_millis);
        time.map(Self).ok_or_else(|| UnitError { text: text.to_owned(), quantity: "duration" })
    }
}

impl FromStr for ByteSize {
    type Err = UnitError;

    fn from_str(text: &str) -> Result<Self, UnitError> {
        bytes(text).map(Self).ok_or_else(|| UnitError { text: text.to_owned(), quantity: "size" })
    }
}

impl fmt::Display for TimeSpan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = self.0.as_millis();
        if rest == 0 {
            return f.write_str("0s");
        }
        for (unit, factor) in MILLISECONDS {
            let factor = u128::from(factor);
            if rest >= factor {
                write!(f, "{}{unit}", rest / factor)?;
                rest %= factor;
            }
        }
        Ok(())
    }
}

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match BYTES.iter().find(|(_, factor)| self.0 > 0 && self.0.is_multiple_of(*factor)) {
            Some((unit, factor)) => write!(f, "{}{unit}", self.0 / factor),
            None => f.write_str("0"),
        }
    }
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "is neither text nor a whole number")]
enum Literal {
    Number(i64),
    Text(String),
}

impl Literal {
    fn parse<T: FromStr>(self) -> Result<T, T::Err> {
        match self {
            Self::Number(number) => number.to_string().parse(),
            Self::Text(text) => text.parse(),
        }
    }
}

impl TryFrom<Literal> for TimeSpan {
    type Error = UnitError;

    fn try_from(literal: Literal) -> Result<Self, UnitError> {
        literal.parse()
    }
}

impl TryFrom<Literal> for ByteSize {
    type Error = UnitError;

    fn try_from(literal: Literal) -> Result<Self, UnitError> {
        literal.parse()
    }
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
