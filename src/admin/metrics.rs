//! Metrics, in the exposition format of Prometheus.
//!
//! Infrequent events are counted here. Other components, above all the hot path, have counters of their own that are
//! read when metrics are requested; they register a function with [`Metrics::add`]. Labels are bounded: transport,
//! zone, RCODE, severity. Never owner names or error texts.

use mcdns_runtime::Status;
use mcdns_zone::Snapshot;
use prometheus::{Histogram, HistogramOpts, IntCounter, IntGauge, Registry, Result, TextEncoder};

use crate::Families;

/// Histogram buckets for the time from reading a change to serving it, in seconds.
const UPDATE_SECONDS: &[f64] = &[0.000_1, 0.000_3, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0];

/// Appends the metrics of a component.
type Collect = Box<dyn Fn(&mut Families) + Send + Sync>;

/// All metrics of this program.
pub struct Metrics {
    registry: Registry,
    updates: IntCounter,
    changed_names: IntCounter,
    update_seconds: Histogram,
    generation: IntGauge,
    zones: IntGauge,
    records: IntGauge,
    stale_sources: IntGauge,
    state_problems: IntGauge,
    state_waiting: IntGauge,
    components: Vec<Collect>,
}

impl Metrics {
    pub(super) fn new() -> Result<Self> {
        let registry = Registry::new();
        let counter = |name: &str, help: &str| -> Result<IntCounter> {
            let counter = IntCounter::new(name, help)?;
            registry.register(Box::new(counter.clone()))?;
            Ok(counter)
        };
        let gauge = |name: &str, help: &str| -> Result<IntGauge> {
            let gauge = IntGauge::new(name, help)?;
            registry.register(Box::new(gauge.clone()))?;
            Ok(gauge)
        };
        let updates = counter("mcdns_updates_total", "Batches of observations processed")?;
        let changed_names = counter("mcdns_changed_names_total", "Names whose entry changed")?;
        let options = HistogramOpts::new("mcdns_update_seconds", "Time from reading a change to answering by it");
        let update_seconds = Histogram::with_opts(options.buckets(UPDATE_SECONDS.to_vec()))?;
        registry.register(Box::new(update_seconds.clone()))?;
        let generation = gauge("mcdns_generation", "Generation of the snapshot that is served")?;
        let zones = gauge("mcdns_zones", "Zones that are served")?;
        let records = gauge("mcdns_records", "Record objects and discovered records that are known")?;
        let stale_sources = gauge("mcdns_stale_sources", "Sources whose last known state is used")?;
        let state_problems = gauge("mcdns_state_problems", "Problems of the state directory")?;
        let state_waiting = gauge("mcdns_state_waiting", "Changes that are not on disk yet")?;
        Ok(Self {
            registry,
            updates,
            changed_names,
            update_seconds,
            generation,
            zones,
            records,
            stale_sources,
            state_problems,
            state_waiting,
            components: Vec::new(),
        })
    }

    /// Registers `collect`, which is called whenever metrics are requested.
    pub fn add(&mut self, collect: impl Fn(&mut Families) + Send + Sync + 'static) {
        self.components.push(Box::new(collect));
    }

    /// Counts one processed batch.
    pub(crate) fn updated(&self, seconds: f64, changed_names: usize) {
        self.updates.inc();
        self.changed_names.inc_by(changed_names as u64);
        self.update_seconds.observe(seconds);
    }

    pub(super) fn exposition(&self, snapshot: &Snapshot, status: &Status) -> Result<String> {
        let number = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        self.generation.set(i64::try_from(snapshot.generation().0).unwrap_or(i64::MAX));
        self.zones.set(number(snapshot.zones().count()));
        self.stale_sources.set(number(status.stale.len()));
        self.records.set(number(status.records));
        if let Some(state) = status.state.as_ref().map(|state| state.status()) {
            self.state_problems.set(number(state.problems.len()));
            self.state_waiting.set(number(state.waiting));
        }
        let mut families = Families::default();
        for collect in &self.components {
            collect(&mut families);
        }
        let all: Vec<_> = self.registry.gather().into_iter().chain(families.gathered()).collect();
        TextEncoder::new().encode_to_string(&all)
    }
}
