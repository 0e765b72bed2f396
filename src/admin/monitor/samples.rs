//! The query rate and the shares of the regions over the last hour, for the charts of the overview.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use mcdns_engine::{Engine, ServedView};
use mcdns_model::{Timestamp, collections::SortedMap};
use mcdns_runtime::now;
use mcdns_serve::{Counters, Transport};
use tokio::time::{Instant, sleep};

use crate::Admin;

/// How far back the charts reach.
pub(crate) const SPAN_SECONDS: i64 = 3600;
/// The time over which a query rate is averaged.
pub(crate) const INTERVAL: Duration = Duration::from_secs(5);
/// A change of a share by fewer percentage points is not recorded.
const MIN_CHANGE: f64 = 0.5;

/// The percentage of the answers that each region gets.
pub(crate) type Shares = SortedMap<Arc<str>, f64>;

/// All lists are sorted by time.
#[derive(Debug, Clone, Default)]
pub(crate) struct Samples {
    /// The queries per second in the interval that ends at each time.
    pub(crate) rates: VecDeque<(Timestamp, f64)>,
    /// For each view, the shares from each time on. Without views, the only key is `None`.
    pub(crate) shares: SortedMap<Option<String>, VecDeque<(Timestamp, Shares)>>,
}

impl Samples {
    pub(super) fn add_shares(&mut self, engine: &Engine, now: Timestamp) {
        for view in engine.served() {
            let shares = shares_by_region(&view);
            let samples = self.shares.entry(crate::views::name_of(&view)).or_default();
            if samples.back().is_none_or(|(_, last)| differ(last, &shares)) {
                samples.push_back((now, shares));
            }
            forget_old(samples, now);
        }
    }
}

/// Reads the counters that the DNS server keeps anyway, so that the chart costs a query nothing.
pub(crate) async fn measure_rates(admin: Arc<Admin>, counters: Counters) {
    let total = || {
        let totals = counters.sum();
        Transport::ALL.into_iter().map(|transport| totals.transport(transport).queries).sum::<u64>()
    };
    let mut before = total();
    loop {
        let started = Instant::now();
        sleep(INTERVAL).await;
        let after = total();
        #[expect(clippy::cast_precision_loss, reason = "the count is far below 2^53")]
        let rate = after.saturating_sub(before) as f64 / started.elapsed().as_secs_f64();
        before = after;
        let rates = &mut admin.monitor().samples.rates;
        rates.push_back((now(), rate));
        forget_old(rates, now());
    }
}

#[expect(clippy::cast_precision_loss, reason = "the sums are far below 2^53")]
fn shares_by_region(view: &ServedView<'_>) -> Shares {
    let clusters: SortedMap<_, _> = view.facts().cluster_states().collect();
    let parts = view.parts_by_pool();
    let total = parts.values().sum::<u64>().max(1);
    let mut shares = Shares::new();
    for (pool, parts) in parts {
        let region =
            clusters.get(pool).map_or("External targets", |one| one.locality.region.as_deref().unwrap_or("No region"));
        *shares.entry(region.into()).or_default() += parts as f64 * 100.0 / total as f64;
    }
    shares
}

fn differ(one: &Shares, other: &Shares) -> bool {
    !one.keys().eq(other.keys())
        || one.values().zip(other.values()).any(|(one, other)| (one - other).abs() >= MIN_CHANGE)
}

/// Keeps the last sample from before the hour, because a chart begins with its value.
fn forget_old<T>(samples: &mut VecDeque<(Timestamp, T)>, now: Timestamp) {
    while samples.get(1).is_some_and(|(at, _)| *at < now.plus_seconds(-SPAN_SECONDS)) {
        samples.pop_front();
    }
}
