//! Metrics of the DNS server.

use mcdns_model::collections::SortedMap;
use mcdns_serve::{
    Counters, LATENCY_BOUNDS, PoolTotals, RCODES, SIZE_BOUNDS, TapTotals, Totals, Transport, TransportTotals,
    ZoneOutcome, ZoneTotals, rcode_name,
};
use mcdns_zone::Snapshot;

use super::families::{Buckets, Families};

/// Label for zones and pools without counters of their own; no zone or cluster can have such a name.
const OTHERS: &str = "(other)";

/// Appends the families of the server.
pub(super) fn collect(counters: &Counters, snapshot: &Snapshot, families: &mut Families) {
    let totals = counters.sum();
    for transport in Transport::ALL {
        let of = totals.transport(transport);
        // Transports that nobody listens on would be rows of zeros.
        if matches!(transport, Transport::Udp | Transport::Tcp) || of.queries + of.connections > 0 {
            collect_transport(transport.name(), of, families);
        }
    }
    collect_zones(&totals, snapshot, families);
    collect_pools(counters.pools(), families);
    collect_taps(counters.taps().totals(), families);
}

#[expect(clippy::cast_precision_loss, reason = "the format has no other numbers")]
fn collect_transport(transport: &str, totals: &TransportTotals, families: &mut Families) {
    let label = ("transport", transport);
    for (name, help, total) in [
        ("mcdns_dns_queries_total", "Messages received", totals.queries),
        ("mcdns_dns_dropped_total", "Messages not answered", totals.dropped),
        ("mcdns_dns_truncated_total", "Answers with TC set", totals.truncated),
        ("mcdns_dns_transfers_total", "Answers in several messages, that is, zone transfers", totals.transfers),
        ("mcdns_dns_answered_bytes_total", "Octets of all answers except zone transfers", totals.octets),
        ("mcdns_dns_unsent_total", "Answers that could not be sent", totals.unsent),
        ("mcdns_dns_panics_total", "Queries lost to a panic", totals.panics),
        ("mcdns_dns_connections_total", "Connections accepted", totals.connections),
        (
            "mcdns_dns_connections_refused_total",
            "Connections closed because the limit was reached",
            totals.connections_refused,
        ),
    ] {
        families.counter(name, help).value(&[label], total);
    }
    let mut answers = families.counter("mcdns_dns_answers_total", "Answers by RCODE");
    for (rcode, total) in (0..).zip(totals.rcodes).filter(|(_, total)| *total > 0) {
        let name = if usize::from(rcode) == RCODES - 1 { "other".into() } else { rcode_name(rcode) };
        answers.value(&[label, ("rcode", &name)], total);
    }
    let mut by_type = families.counter("mcdns_dns_answers_by_type_total", "Answers by query type");
    for (record_type, total) in totals.types().filter(|(_, total)| *total > 0) {
        by_type.value(&[label, ("type", &record_type)], total);
    }
    let bounds = SIZE_BOUNDS.map(|bound| bound as f64);
    let sizes = Buckets { bounds: &bounds, counts: &totals.sizes, sum: totals.sized_octets as f64 };
    let help = "Answer sizes, sampled from about one query in 64";
    families.histogram("mcdns_dns_answer_bytes", help).buckets(&[label], sizes);
    let seconds = |nanoseconds: u64| nanoseconds as f64 / 1e9;
    let bounds = LATENCY_BOUNDS.map(seconds);
    let times = Buckets { bounds: &bounds, counts: &totals.latencies, sum: seconds(totals.latency_nanoseconds) };
    let help = "Time from query to answer, sampled from about one query in 64";
    families.histogram("mcdns_dns_answer_seconds", help).buckets(&[label], times);
}

fn collect_zones(totals: &Totals, snapshot: &Snapshot, families: &mut Families) {
    let help = "Answers by zone and outcome";
    let mut family = families.counter("mcdns_dns_zone_answers_total", help);
    // The names of zones that are no longer served are not known.
    let apexes: SortedMap<u64, String> = snapshot.zones().map(|zone| (zone.tag(), zone.apex().to_string())).collect();
    let mut put = |zone: &str, totals: &ZoneTotals, with_zeros: bool| {
        for (outcome, total) in ZoneOutcome::ALL.into_iter().zip(*totals) {
            if total > 0 || with_zeros {
                family.value(&[("zone", zone), ("outcome", outcome.name())], total);
            }
        }
    };
    for (tag, of_zone) in &totals.zones {
        if let Some(apex) = apexes.get(tag) {
            put(apex, of_zone, false);
        }
    }
    put(OTHERS, &totals.other_zones, true);
}

fn collect_pools(mut totals: PoolTotals, families: &mut Families) {
    if totals.by_pool.is_empty() {
        return;
    }
    let help = "Steered answers by the cluster, external target or set identifier that they were chosen from";
    let mut family = families.counter("mcdns_dns_steered_answers_total", help);
    // A set identifier can be any text, including this label.
    *totals.by_pool.entry(OTHERS.into()).or_default() += totals.others;
    for (pool, total) in &totals.by_pool {
        family.value(&[("pool", pool)], *total);
    }
}

fn collect_taps(totals: TapTotals, families: &mut Families) {
    let TapTotals { logged, log_dropped, tapped, tap_dropped, tap_connected } = totals;
    for (name, help, total) in [
        ("mcdns_query_log_queries_total", "Queries written to the query log", logged),
        ("mcdns_query_log_dropped_total", "Queries dropped by the query log", log_dropped),
        ("mcdns_dnstap_queries_total", "Queries sent to the dnstap receiver", tapped),
        ("mcdns_dnstap_dropped_total", "Queries not delivered to the dnstap receiver", tap_dropped),
    ] {
        families.counter(name, help).value(&[], total);
    }
    if let Some(connected) = tap_connected {
        let help = "1 while a dnstap receiver is connected";
        families.gauge("mcdns_dnstap_connected", help).value(&[], connected.into());
    }
}

#[cfg(test)]
mod tests {
    use mcdns_dns::{OwnerName, RecordType, Rrset, Serial, Soa};
    use mcdns_model::traffic::{AnswerPool, Selection, Stage, SteeredName};
    use mcdns_serve::{Answer, Client, Policy, Reply, Responder};
    use mcdns_zone::{Patch, ZonePatch};
    use prometheus::TextEncoder;

    use super::*;

    fn snapshot(apex: &OwnerName) -> Snapshot {
        let soa = Soa {
            primary: apex.clone(),
            contact: apex.clone(),
            serial: Serial(1),
            refresh: 3600,
            retry: 600,
            expire: 604_800,
            negative_ttl: 30,
            ttl: 3600,
        };
        let zone = ZonePatch { soa: Some(soa), ..ZonePatch::default() };
        let patch = Patch { zones: [(apex.clone(), zone)].into(), ..Patch::default() };
        Snapshot::default().apply(&patch).expect("a good patch")
    }

    #[test]
    fn steered_answers_are_counted_for_a_bounded_number_of_pools() {
        let apex = OwnerName::parse("example.com").expect("a name");
        let (mut snapshot, counters) = (snapshot(&apex), Counters::default());
        let pool = |number| {
            let rrsets = vec![Rrset::new(RecordType::A, 60, vec![[192, 0, 2, 1].into()])];
            AnswerPool { name: format!("c{number}").into(), locations: Vec::new(), weight: 1, rrsets }
        };
        let stages = vec![Stage { percent: 100, pools: (0..1_000).map(pool).collect() }];
        let steered = SteeredName::new(Selection::default(), stages);
        snapshot.steering_mut().set(apex.clone(), Some(steered.into()));
        let query = [&[0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0], apex.as_wire(), &[0, 1, 0, 1]].concat();
        let client = Client { address: ([192, 0, 2, 1], 5353).into(), transport: Transport::Udp };
        for _ in 0..2 {
            Responder::default().with_counters(&counters).respond(&snapshot, &Policy::default(), &query, &client);
        }
        let mut families = Families::default();
        collect(&counters, &snapshot, &mut families);
        let text =
            TextEncoder::new().encode_to_string(&families.gathered().collect::<Vec<_>>()).expect("an exposition");
        let series: Vec<_> =
            text.lines().filter_map(|line| line.strip_prefix("mcdns_dns_steered_answers_total")).collect();
        assert_eq!(series.len(), 257);
        assert!(series.contains(&"{pool=\"c0\"} 2") && series.contains(&"{pool=\"(other)\"} 1488"), "{series:?}");
    }

    #[test]
    fn a_zone_is_named_as_long_as_it_is_served_and_transports_are_shown_once_they_are_used() {
        let apex = OwnerName::parse("example.com").expect("a name");
        let snapshot = snapshot(&apex);
        let zone = snapshot.zone(&apex).expect("the zone");
        let mut counters = Counters::default();
        let cells = counters.add_thread(Transport::Tls);
        let client = Client { address: ([192, 0, 2, 1], 5353).into(), transport: Transport::Tls };
        for zone in [zone.tag(), 12_345] {
            let octets = &[0, 1, 0x84, 3, 0, 1, 0, 0, 0, 0, 0, 0];
            let reply = Reply { record_type: RecordType::AAAA, zone, ..Reply::new(octets, 3) };
            cells.answered(cells.received(), &client, &[], &Answer::Message(reply));
        }
        let mut families = Families::default();
        collect(&counters, &snapshot, &mut families);
        let text =
            TextEncoder::new().encode_to_string(&families.gathered().collect::<Vec<_>>()).expect("an exposition");
        let shown = |line: &str| text.lines().any(|shown| shown == line);
        for line in [
            "mcdns_dns_queries_total{transport=\"dot\"} 2",
            "mcdns_dns_queries_total{transport=\"udp\"} 0",
            "mcdns_dns_answers_total{transport=\"dot\",rcode=\"NXDOMAIN\"} 2",
            "mcdns_dns_answers_by_type_total{transport=\"dot\",type=\"AAAA\"} 2",
            "mcdns_dns_answered_bytes_total{transport=\"dot\"} 24",
            "mcdns_dns_zone_answers_total{zone=\"example.com\",outcome=\"nxdomain\"} 1",
            "mcdns_dns_zone_answers_total{zone=\"(other)\",outcome=\"nxdomain\"} 0",
        ] {
            assert!(shown(line), "{line} is not in {text}");
        }
        assert!(!text.contains("doq") && !text.contains("12345") && !text.contains("mcdns_dnstap_connected"), "{text}");
    }
}
