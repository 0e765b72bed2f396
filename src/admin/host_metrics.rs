//! Metrics about observing a host cluster and writing to it. Labels are clusters, kinds of objects and outcomes.

use mcdns_control::{Leadership, WriterReport, writer};
use mcdns_model::ClusterName;
use mcdns_sources::kubernetes::{ClusterReport, Report, Validity};

use super::families::{Buckets, Families};

/// Appends the metrics of the watches. `now` is in milliseconds of Unix time.
pub fn collect_sources(report: &Report, now: i64, families: &mut Families) {
    let members = report.members.iter().map(|(name, cluster)| (&**name, cluster));
    for (name, cluster) in std::iter::once(("(host)", &report.host)).chain(members) {
        collect_cluster(name, cluster, now, families);
    }
    families.gauge("mcdns_source_clusters", "Members that are observed").value(&[], count(report.members.len()));
}

/// Appends the expiry of the members' tokens.
pub fn collect_tokens(tokens: &[(ClusterName, Validity)], families: &mut Families) {
    for (cluster, validity) in tokens {
        let mut gauge = |name: &str, help: &str, seconds: i64| {
            families.gauge(name, help).value(&[("cluster", cluster)], u64::try_from(seconds).unwrap_or_default());
        };
        let help = "When the token in a member's Secret expires, in Unix time";
        gauge("mcdns_member_token_expiry_timestamp_seconds", help, validity.expires.as_second());
        gauge("mcdns_member_token_lifetime_seconds", "Lifetime of the token in a member's Secret", validity.lifetime);
    }
}

fn collect_cluster(name: &str, cluster: &ClusterReport, now: i64, families: &mut Families) {
    for kind in &cluster.kinds {
        let labels = [("cluster", name), ("kind", kind.name.as_str())];
        let mut gauge = |name: &str, help: &str, value: u64| _ = families.gauge(name, help).value(&labels, value);
        // A kind that the API server does not have is never listed, and nothing is wrong with that.
        if !kind.missing {
            gauge("mcdns_source_synced", "1 once all objects of a kind have been listed", u64::from(kind.synced));
        }
        gauge("mcdns_source_objects", "Known objects", kind.objects);
        if let Some(heard) = kind.heard {
            let seconds = u64::try_from(now.saturating_sub(heard.0) / 1000).unwrap_or_default();
            gauge("mcdns_source_silence_seconds", "Time since the API server last reported on a kind", seconds);
        }
        let mut counter = |name: &str, help: &str, value: u64| _ = families.counter(name, help).value(&labels, value);
        counter("mcdns_source_events_total", "Object changes received", kind.events);
        counter("mcdns_source_lists_total", "Full lists of all objects", kind.lists);
        counter("mcdns_source_resumes_total", "Watches resumed without a new list", kind.resumes);
        counter("mcdns_source_errors_total", "Lists and watches that failed", kind.errors);
    }
    if let Some(health) = &cluster.health {
        let ready = matches!(health.outcome, Some(mcdns_model::member::ProbeOutcome::Ready));
        let help = "1 while the last health probe of a member succeeded";
        families.gauge("mcdns_member_probe_ok", help).value(&[("cluster", name)], u64::from(ready));
    }
}

/// Appends the metrics of the component that writes objects, statuses and Events to the host.
pub fn collect_writer(report: &WriterReport, families: &mut Families) {
    let leads = matches!(report.leadership, Leadership::Holder { .. });
    families.gauge("mcdns_leader", "1 while this replica holds the lease and writes").value(&[], u64::from(leads));
    let mut waiting = families.gauge("mcdns_writer_waiting", "Objects waiting to be compared or written, by urgency");
    for (class, number) in report.waiting {
        waiting.value(&[("urgency", class)], count(number));
    }
    let oldest = report.oldest.map_or(0, |since| since.elapsed().as_secs());
    families.gauge("mcdns_writer_oldest_seconds", "Age of the oldest waiting object").value(&[], oldest);
    families.gauge("mcdns_writer_in_flight", "Objects that are being written").value(&[], count(report.in_flight));
    let mut writes = families.counter("mcdns_writes_total", "Objects compared or written, by kind and outcome");
    for ((kind, outcome), total) in &report.writes {
        writes.value(&[("kind", kind), ("outcome", outcome)], *total);
    }
    let times = Buckets { bounds: &writer::TIMES, counts: &report.times.counts, sum: report.times.sum };
    families.histogram("mcdns_write_seconds", "Time to compare and write an object").buckets(&[], times);
    let help = "Objects left alone because another client keeps changing them";
    families.gauge("mcdns_writer_stopped", help).value(&[], count(report.stopped.len()));
    let mut events = families.counter("mcdns_events_total", "Kubernetes Events, by outcome");
    let counts = report.events;
    for (outcome, total) in [
        ("written", counts.written),
        ("repeated", counts.repeated),
        ("dropped", counts.dropped),
        ("failed", counts.failed),
    ] {
        events.value(&[("outcome", outcome)], total);
    }
}

fn count(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use mcdns_sources::kubernetes::KindReport;

    use super::*;

    #[test]
    fn a_kind_that_the_api_server_does_not_have_does_not_wait_for_its_list() {
        let kind = |name: &str, missing| KindReport { name: name.to_owned(), missing, ..KindReport::default() };
        let kinds = vec![kind("Domain", false), kind("FederatedService", true)];
        let report = Report { host: ClusterReport { kinds, ..ClusterReport::default() }, ..Report::default() };
        let mut families = Families::default();
        collect_sources(&report, 0, &mut families);
        let synced = families.gathered().find(|family| family.name() == "mcdns_source_synced").expect("a family");
        let kinds: Vec<&str> = synced.get_metric().iter().map(|metric| metric.get_label()[1].value()).collect();
        assert_eq!(kinds, ["Domain"]);
    }
}
