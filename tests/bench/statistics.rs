//! Medians and quantiles of measurements.

/// Returns the median, or `None` if there are no values. For an even count, it is the upper of the two middle values.
pub(crate) fn median(values: &[f64]) -> Option<f64> {
    quantile(values, 0.5)
}

/// The median with the lowest and the highest value, as text.
pub(crate) fn median_and_range(values: &[f64]) -> String {
    let [middle, lowest, highest] = [0.5, 0.0, 1.0].map(|share| quantile(values, share).unwrap_or(f64::NAN));
    format!("{middle:.2} ({lowest:.2}–{highest:.2})")
}

/// Returns the quantile for `share` (0 to 1), or `None` if there are no values.
pub(crate) fn quantile(values: &[f64], share: f64) -> Option<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        clippy::cast_precision_loss,
        reason = "a position among measurements is small and not negative"
    )]
    let position = (sorted.len() as f64 * share) as usize;
    sorted.get(position).or(sorted.last()).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_does_not_matter() {
        assert_eq!(median(&[3.0, 1.0, 2.0]), Some(2.0));
    }

    #[test]
    fn the_ninety_ninth_of_a_hundred_is_the_largest() {
        let values: Vec<f64> = (0..100).map(f64::from).collect();
        assert_eq!(quantile(&values, 0.99), Some(99.0));
        assert_eq!(quantile(&values, 0.5), Some(50.0));
        assert_eq!(quantile(&[], 0.5), None);
    }
}
