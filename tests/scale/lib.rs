//! The switch that sets how many cases a test runs, and how large they are.
//!
//! A test states its full numbers. The environment variable `TEST_SCALE` is the percentage of them to run. It is small
//! by default, so that `cargo test` is quick without optimisation. `cargo xtask test --only full-scale` sets it to 100.
//!
//! The name does not start with `MCDNS_`, because tests start the program, which rejects unknown settings.

use std::env;

const VARIABLE: &str = "TEST_SCALE";
const DEFAULT_PERCENT: u32 = 10;
const FULL_PERCENT: u32 = 100;

/// How many random cases to run, for a test that has `full` cases at full scale. It is rounded up.
pub fn cases(full: u32) -> u32 {
    scaled(full, percent())
}

/// The size of a test's input: `full` at full scale and above, and otherwise `small`.
pub fn size<T>(small: T, full: T) -> T {
    if is_full() { full } else { small }
}

/// Whether to run the part of a test that has no smaller form.
pub fn is_full() -> bool {
    percent() >= FULL_PERCENT
}

/// The cases to run of an exhaustive list, such as every offset in a file. They always include the first.
pub fn sample<T>(all: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    let percent = percent();
    (0..).zip(all).filter(move |(index, _)| is_sampled(*index, percent)).map(|(_, case)| case)
}

fn is_sampled(index: u32, percent: u32) -> bool {
    // The factor makes the gaps uneven. Every tenth case would miss whole columns of a table of combinations.
    index % FULL_PERCENT * 61 % FULL_PERCENT < percent
}

fn scaled(full: u32, percent: u32) -> u32 {
    full.saturating_mul(percent).div_ceil(FULL_PERCENT)
}

fn percent() -> u32 {
    env::var_os(VARIABLE).map_or(DEFAULT_PERCENT, |text| parse(&text.to_string_lossy()))
}

fn parse(text: &str) -> u32 {
    let percent = text.parse().unwrap_or(0);
    assert!(percent > 0, "{VARIABLE} is {text:?}; set it to a whole percentage above 0, such as {FULL_PERCENT}");
    percent
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    #[test]
    fn every_scale_runs_at_least_one_case() {
        assert_eq!([1, 10, 100, 1_000].map(|percent| scaled(48, percent)), [1, 5, 48, 480]);
    }

    #[test]
    fn a_sample_has_the_first_case_and_its_share_of_the_others() {
        for (percent, expected) in [(1, 3), (10, 30), (100, 300), (1_000, 300)] {
            assert!(is_sampled(0, percent));
            assert_eq!((0..300).filter(|index| is_sampled(*index, percent)).count(), expected);
        }
    }

    #[test]
    fn a_scale_that_would_run_no_case_is_refused() {
        assert_eq!(parse("250"), 250);
        for text in ["0", "", "full", "0.5", "-1"] {
            assert!(catch_unwind(|| parse(text)).is_err(), "{text}");
        }
    }
}
