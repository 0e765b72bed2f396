//! How fuzz targets run: briefly and with the same input each time in `cargo test`, and for as long as wanted, with
//! new input, in `cargo xtask fuzz`.
//!
//! bolero alone cannot do the first: of the inputs of a run, `BOLERO_RANDOM_SEED` chooses one, and chance the others. A
//! test that fails once in a thousand runs says nothing about the change that it failed on.

use std::{
    env,
    fmt::Debug,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
};

use bolero::{
    ValueGenerator,
    generator::bolero_generator::driver::{Options, Rng},
};
use rand_xoshiro::{Xoroshiro128PlusPlus, rand_core::SeedableRng as _};

pub use bolero;
pub use scale;

/// Calls `$test` with a reference to each of `$count` values of `$generator`: the same ones for the same seed.
///
/// `$count` is the number at full scale. Under `cargo xtask fuzz`, bolero chooses the values, and their number.
#[macro_export]
macro_rules! check {
    ($count:expr, $generator:expr, $test:expr $(,)?) => {
        if $crate::is_driven() {
            $crate::bolero::check!().with_generator($generator).for_each($test);
        } else {
            $crate::run_briefly($crate::scale::cases($count).into(), &$generator, $test);
        }
    };
}

/// True if bolero is asked for its targets, or for a number of runs.
#[must_use]
pub fn is_driven() -> bool {
    ["CARGO_BOLERO_SELECT", "BOLERO_RANDOM_ITERATIONS"].iter().any(|name| env::var_os(name).is_some())
}

/// Calls `test` with values that depend only on `PROPTEST_RNG_SEED`. A value for which it panics is printed.
pub fn run_briefly<G>(count: u64, generator: &G, mut test: impl FnMut(&G::Output))
where
    G: ValueGenerator,
    G::Output: Debug,
{
    let seed: u64 = env::var("PROPTEST_RNG_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(0);
    for number in 0..count {
        let random = Xoroshiro128PlusPlus::seed_from_u64(seed.rotate_left(32) ^ number);
        let Some(value) = generator.generate(&mut Rng::new(random, &Options::default())) else { continue };
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| test(&value))) {
            eprintln!("value {number} of {count}: {value:#?}");
            resume_unwind(panic);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use bolero::produce;

    use super::*;

    fn values() -> Vec<(u8, Vec<u32>)> {
        let seen = RefCell::new(Vec::new());
        run_briefly(100, &produce::<(u8, Vec<u32>)>(), |value| seen.borrow_mut().push(value.clone()));
        seen.into_inner()
    }

    #[test]
    fn values_differ_from_each_other_and_not_from_run_to_run() {
        let first = values();
        assert_eq!(first.len(), 100);
        assert_eq!(first, values());
        let different: std::collections::BTreeSet<_> = first.iter().collect();
        assert!(different.len() > 90, "{different:?}");
    }

    #[test]
    fn a_panic_is_passed_on() {
        let ended = catch_unwind(|| run_briefly(100, &produce::<u8>(), |value| assert!(*value < 100, "{value}")));
        assert!(ended.is_err());
    }
}
