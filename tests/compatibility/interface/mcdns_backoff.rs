//! The public items of `mcdns_backoff`.

use mcdns_backoff::Backoff;
use std::fmt::Debug;
use std::time::Duration;

fn construct_backoff(first: Duration, max: Duration) -> Backoff { Backoff { first, max } }
const _: fn(Backoff, u32) -> Duration = Backoff::delay;
const _: fn(Backoff, Duration) -> Duration = Backoff::after;
implements!(Backoff: Clone + Copy + Debug + Send + Sync);
