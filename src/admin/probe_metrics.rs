//! Metrics of health checks and peers. Label values come from fixed sets and from the settings.

use mcdns_model::traffic::{AddressVerdict, Protocol};
use mcdns_probe::{DURATION_BOUNDS, Statistics};

use super::families::{Buckets, Families};

/// Appends the prober's counts.
pub fn collect_probes(statistics: &Statistics, families: &mut Families) {
    for protocol in [Protocol::Tcp, Protocol::Http, Protocol::Https, Protocol::Grpc] {
        let totals = statistics.protocols.get(&protocol).copied().unwrap_or_default();
        let protocol = protocol.to_string();
        let mut probes = families.counter("mcdns_probes_total", "Health check attempts, by result");
        for (result, count) in
            [("passed", totals.passed), ("failed", totals.failed), ("local_error", totals.local_errors)]
        {
            probes.value(&[("protocol", &protocol), ("result", result)], count);
        }
        let buckets = Buckets { bounds: &DURATION_BOUNDS, counts: &totals.durations, sum: totals.total.as_secs_f64() };
        let mut durations = families.histogram("mcdns_probe_seconds", "Duration of health check attempts");
        durations.buckets(&[("protocol", &protocol)], buckets);
    }
    let mut targets = families.gauge("mcdns_probe_targets", "Probed targets, by their verdict after the quorum");
    for (label, verdict) in [
        ("passing", AddressVerdict::Passing),
        ("failing", AddressVerdict::Failing),
        ("pending", AddressVerdict::Pending),
        ("unknown", AddressVerdict::Unknown),
    ] {
        targets.value(&[("verdict", label)], statistics.targets.get(&verdict).copied().unwrap_or_default());
    }
    let help = "Flapping targets that pass their check but are held down";
    families.gauge("mcdns_probe_held_down", help).value(&[], statistics.held_down);
    let mut peers = families.gauge("mcdns_probe_peer_up", "Whether a peer's probe results can be read");
    for (peer, is_up) in &statistics.peers {
        peers.value(&[("peer", peer)], u64::from(*is_up));
    }
}
