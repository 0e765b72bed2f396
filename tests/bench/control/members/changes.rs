//! Changes the readiness of EndpointSlices at a steady rate, and times the changes until the answers reflect them.

use std::{
    collections::VecDeque,
    thread,
    time::{Duration, Instant},
};

use anyhow::ensure;

use super::fleet::Slice;
use crate::{
    control::federation::{PAUSE, START},
    question::Asker,
};

/// One change in this many is timed, so that the queries take little CPU time.
const SAMPLE: u32 = 5;
/// The pause between two queries for a change is its age divided by this, which bounds the error of its time.
const PRECISION: u32 = 20;

/// A change that the answers do not reflect yet.
struct Pending<'a, 'fleet> {
    slice: &'a mut Slice<'fleet>,
    changed: Instant,
    next_query: Instant,
}

/// Makes `rate` changes a second for `seconds`, however far behind mcdns is. Returns the milliseconds until each timed
/// change was answered.
pub(super) fn time(slices: &mut [Slice<'_>], asker: &mut Asker, rate: u32, seconds: u32) -> anyhow::Result<Vec<f64>> {
    let total = rate * seconds;
    // A cluster that recovers for the second time is held down, and that wait would count as a delay.
    ensure!(usize::try_from(total)? <= 2 * slices.len(), "{total} changes would make some of the slices flap");
    let start = Instant::now();
    let mut idle: VecDeque<_> = slices.iter_mut().collect();
    let mut pending = VecDeque::new();
    let mut times = Vec::new();
    let mut made = 0;
    while made < total || !pending.is_empty() {
        while made < total
            && start.elapsed() >= Duration::from_secs(1) * made / rate
            && let Some(slice) = idle.pop_front()
        {
            let changed = Instant::now();
            slice.toggle();
            made += 1;
            if made % SAMPLE == 0 {
                pending.push_back(Pending { slice, changed, next_query: changed });
            } else {
                idle.push_back(slice);
            }
        }
        thread::sleep(PAUSE);
        for mut change in std::mem::take(&mut pending) {
            if Instant::now() >= change.next_query {
                let is_answered = is_answered(change.slice, asker)?;
                let age = change.changed.elapsed();
                if is_answered {
                    times.push(age.as_secs_f64() * 1e3);
                    idle.push_back(change.slice);
                    continue;
                }
                ensure!(age < START, "a change of {} is not answered after {START:?}", change.slice.global_name());
                change.next_query = Instant::now() + age / PRECISION;
            }
            pending.push_back(change);
        }
    }
    Ok(times)
}

/// Changes these slices at once, and waits until the answers reflect all of them.
pub(super) fn change_all(mut slices: Vec<&mut Slice<'_>>, asker: &mut Asker) -> anyhow::Result<()> {
    let start = Instant::now();
    for slice in &mut slices {
        slice.toggle();
    }
    for slice in slices {
        while !is_answered(slice, asker)? {
            ensure!(start.elapsed() < START, "a change of {} is not answered after {START:?}", slice.global_name());
            thread::sleep(20 * PAUSE);
        }
    }
    Ok(())
}

fn is_answered(slice: &Slice<'_>, asker: &mut Asker) -> anyhow::Result<bool> {
    Ok(asker.addresses(slice.global_name())?.is_some_and(|addresses| slice.is_reflected_in(&addresses)))
}
