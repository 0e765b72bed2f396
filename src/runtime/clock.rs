//! Detects steps of the wall clock, by comparing it with the monotonic clock.

use std::time::{Duration, Instant};

use mcdns_model::Timestamp;

/// The smallest clock step that is reported, in milliseconds. Smaller steps are harmless, because drain schedules have
/// a margin of one second.
const MIN_STEP: u64 = 500;
/// The two clocks are read again if the thread was interrupted for longer than this.
const MAX_READ_TIME: Duration = Duration::from_millis(50);

/// Both clocks at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ClockReading {
    pub(crate) wall: Timestamp,
    monotonic: Instant,
}

impl ClockReading {
    pub(crate) fn now() -> Self {
        loop {
            let (monotonic, wall) = (Instant::now(), crate::now());
            if monotonic.elapsed() <= MAX_READ_TIME {
                return Self { wall, monotonic };
            }
        }
    }

    /// Returns by how many milliseconds the wall clock has stepped since an earlier reading, if it has.
    pub(crate) fn step_since(self, earlier: Self) -> Option<i64> {
        let elapsed = i64::try_from(self.monotonic.duration_since(earlier.monotonic).as_millis()).ok()?;
        let step = self.wall.0.saturating_sub(earlier.wall.0).saturating_sub(elapsed);
        (step.unsigned_abs() >= MIN_STEP).then_some(step)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elapsed_time_is_not_a_step() {
        let earlier = ClockReading { wall: Timestamp(0), monotonic: Instant::now() };
        let monotonic = earlier.monotonic + Duration::from_secs(10);
        let step = |wall| ClockReading { wall: Timestamp(wall), monotonic }.step_since(earlier);
        assert_eq!([10_020, 70_000, 4000].map(step), [None, Some(60_000), Some(-6000)]);
    }
}
