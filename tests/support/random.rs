//! Repeatable pseudorandom numbers.

/// The seed of this test run: `PROPTEST_RNG_SEED`, or 0 without it.
pub fn seed() -> u64 {
    std::env::var("PROPTEST_RNG_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(0)
}

/// `SplitMix64` (Steele, Lea, Flood: Fast Splittable Pseudorandom Number Generators, 2014): small, and good enough to
/// generate test input.
#[derive(Debug, Clone)]
pub struct Rng(u64);

impl Rng {
    /// The sequence that starts from the [`seed`] of this test run.
    pub fn from_env() -> Self {
        Self(seed())
    }

    /// A fixed sequence, for the input of benchmarks.
    pub fn from_seed(seed: u64) -> Self {
        Self(seed)
    }

    /// The next number below `end`, which must not be 0. The modulo bias is negligible for small ranges.
    pub fn below(&mut self, end: usize) -> usize {
        let end = end as u64;
        usize::try_from(self.next() % end).unwrap_or(0)
    }

    /// A random element of `from`, which must not be empty.
    pub fn choose<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        &from[self.below(from.len())]
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sequence_matches_the_reference_implementation() {
        // First outputs of the reference implementation for the seed 1234567.
        let mut rng = Rng::from_seed(1_234_567);
        assert_eq!([rng.next(), rng.next()], [6_457_827_717_110_365_317, 3_203_168_211_198_807_973]);
    }
}
