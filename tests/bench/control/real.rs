//! Measures the time from a write to a member's API server until the DNS answer changes, with real API servers.
//!
//! The timer starts before the request is sent, so the result includes the API server and its etcd. The report also
//! shows the time after the API server acknowledged the write, and a breakdown of the API server's time from its own
//! metrics. If the machine has an in-memory file system, etcd stores its data there, because disk speed is not the
//! subject of this benchmark.
//!
//! The change is the most common one in a cluster: an endpoint of a Service becomes unready and then ready again. It is
//! written in the same way as by the EndpointSlice controller. Each change waits until mcdns has finished its writes to
//! the host for the previous one. Five API servers share the machine with everything else, so queued writes would
//! distort the latency of a single change.

use std::{
    fmt,
    net::Ipv4Addr,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, ensure};
use e2e::{
    World,
    api::kinds,
    mcdns::Wanted,
    objects::{domain, service, service_record, slice},
    sum_of_metric,
};
use serde_json::{Value, json};

use crate::{
    Setup,
    question::Asker,
    report::{Report, progress},
    statistics::{median, quantile},
};

const RECORDS: u32 = 10_000;
const MEMBERS: usize = 4;
/// The number of namespaces that the records are spread over.
const NAMESPACES: u32 = 20;
/// The number of concurrent requests while the objects are created.
const WRITERS: u32 = 16;
/// The number of Services whose endpoint becomes unready and then ready again. Both changes are timed.
const CHANGES: u32 = 300;
/// The step between changed records. It is a prime, so that the changes are spread over all records.
const STRIDE: u32 = 7919;
/// The timeout for one change.
const DEADLINE: Duration = Duration::from_secs(10);
/// The timeout for the start, including the first write of all statuses.
const START: Duration = Duration::from_mins(10);
/// The pause between two queries. It is far below the measured latency, but leaves CPU time to the API servers.
const PAUSE: Duration = Duration::from_micros(250);
/// The pause between an answer and the next change, in which mcdns writes the status and the DNSEndpoint.
const REST: Duration = Duration::from_millis(100);

/// Creates all objects, starts mcdns, and makes one endpoint at a time unready and then ready again.
pub(super) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let world = World::joined(MEMBERS);
    let started = Instant::now();
    fill(&world);
    progress(format_args!("{RECORDS} records with their services written in {:.0} s", started.elapsed().as_secs_f64()));

    let mcdns = Wanted::new(&world).program(&setup.mcdns).start();
    let mut asker = Asker::new(mcdns.server, Duration::from_millis(100))?;
    let started = Instant::now();
    for record in [0, RECORDS - 1] {
        asker.until(&question(record), &[address(record)], started, START, PAUSE)?;
    }
    // Wait for the initial writes, which are not part of the cost of a change.
    loop {
        let made = world.host().list(kinds::DNS_ENDPOINT).map_or(0, |made| made.len());
        if made >= RECORDS as usize {
            break;
        }
        ensure!(started.elapsed() < START, "only {made} DNSEndpoints after {} s", START.as_secs());
        thread::sleep(Duration::from_secs(1));
    }
    progress(format_args!("statuses and DNSEndpoints written in {:.0} s", started.elapsed().as_secs_f64()));

    // Open the connections now, because a real controller is connected long before its first change.
    for number in 1..=MEMBERS {
        world.api(number).is_ready().map_err(|refused| anyhow::anyhow!("member {number}: {refused}"))?;
    }
    let before = Spent::in_members(&world)?;
    let (mut all, mut theirs, mut ours) = (Vec::new(), Vec::new(), Vec::new());
    for change in 1..=CHANGES {
        let record = change * STRIDE % RECORDS;
        for ready in [false, true] {
            let api = world.api(member(record)).clone();
            let start = Instant::now();
            let written = thread::spawn(move || {
                api.replace(kinds::ENDPOINT_SLICE, &endpoints(record, ready));
                start.elapsed()
            });
            let wanted: &[_] = if ready { &[address(record)] } else { &[] };
            let took = asker.until(&question(record), wanted, start, DEADLINE, PAUSE)?;
            let written = written.join().map_err(|_| anyhow::anyhow!("a write failed"))?;
            all.push(took.as_secs_f64() * 1e3);
            theirs.push(written.as_secs_f64() * 1e3);
            ours.push(took.saturating_sub(written).as_secs_f64() * 1e3);
            thread::sleep(REST);
        }
    }
    let what = format!("API write in a member to changed answer, {RECORDS} records, {MEMBERS} members");
    for (share, wanted, limit) in [("median", "at most 5 ms", 5.0), ("99th percentile", "at most 25 ms", 25.0)] {
        let of = |times: &[f64]| if limit < 10.0 { median(times) } else { quantile(times, 0.99) };
        let (value, ours) = (of(&all).context("nothing was measured")?, of(&ours).unwrap_or_default());
        let measured = format!("{value:.1} ms, {ours:.1} ms of it after the API server's own answer");
        report.at_most(format!("{what}, {share}"), wanted, limit, value, measured);
    }
    let acknowledged = median(&theirs).context("nothing was measured")?;
    let spent = Spent::in_members(&world)?.since(&before);
    ensure!(spent.requests > 0.0, "the API servers have counted no request");
    report.information(
        "the API server's own answer to such a write",
        format!("{acknowledged:.1} ms at the median; by its metrics {spent}"),
    );
    Ok(())
}

/// The API servers' own metrics for EndpointSlice updates. Only this benchmark updates EndpointSlices.
#[derive(Debug, Clone, Copy, Default)]
struct Spent {
    /// The number of requests.
    requests: f64,
    /// The total seconds from receiving the request headers to the response.
    in_all: f64,
    /// The part of those seconds that was spent in etcd.
    in_etcd: f64,
}

impl Spent {
    fn in_members(world: &World) -> anyhow::Result<Self> {
        let mut spent = Self::default();
        for number in 1..=MEMBERS {
            let text = world.api(number).metrics().map_err(|refused| anyhow::anyhow!("member {number}: {refused}"))?;
            let sum = |name, labels| sum_of_metric(&text, name, labels).unwrap_or_default();
            let replaced = r#"resource="endpointslices",scope="resource",subresource="",verb="PUT""#;
            spent.requests += sum("apiserver_request_duration_seconds_count", replaced);
            spent.in_all += sum("apiserver_request_duration_seconds_sum", replaced);
            spent.in_etcd +=
                sum("etcd_request_duration_seconds_sum", r#"operation="update",resource="endpointslices""#);
        }
        Ok(spent)
    }

    fn since(self, before: &Self) -> Self {
        Self {
            requests: self.requests - before.requests,
            in_all: self.in_all - before.in_all,
            in_etcd: self.in_etcd - before.in_etcd,
        }
    }
}

impl fmt::Display for Spent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let of = |seconds: f64| seconds / self.requests * 1e3;
        write!(f, "{:.1} ms on average, {:.1} ms of it in etcd", of(self.in_all), of(self.in_etcd))
    }
}

/// Creates a Domain and the record objects in the host, and a Service for each record object in one member.
fn fill(world: &World) {
    let host = world.host();
    host.create(kinds::DOMAIN, &domain("galactic", "example.com"));
    for namespace in 0..NAMESPACES {
        host.namespace(&format!("space-{namespace}"));
        (1..=MEMBERS).for_each(|number| world.api(number).namespace(&format!("space-{namespace}")));
    }
    thread::scope(|scope| {
        for writer in 0..WRITERS {
            scope.spawn(move || {
                for record in (writer..RECORDS).step_by(WRITERS as usize) {
                    let (name, api) = (name(record), world.api(member(record)));
                    api.create(kinds::SERVICE, &service(&name));
                    api.create(kinds::ENDPOINT_SLICE, &endpoints(record, true));
                    api.balance(kinds::SERVICE, &name, &[&address(record).to_string()]);
                    host.create(kinds::SERVICE_RECORD, &service_record(&name, "galactic", &json!({})));
                }
            });
        }
    });
}

/// Returns the `namespace/name` of a record object and its Service.
fn name(record: u32) -> String {
    format!("space-{}/service-{record:05}", record % NAMESPACES)
}

fn question(record: u32) -> String {
    format!("service-{record:05}.space-{}.galactic.svc.example.com", record % NAMESPACES)
}

fn member(record: u32) -> usize {
    record as usize % MEMBERS + 1
}

/// Returns the EndpointSlice of a record's Service, with one endpoint.
fn endpoints(record: u32, ready: bool) -> Value {
    slice(&name(record), &["192.0.2.80"], ready)
}

/// Returns the address of a record's load balancer, from the shared address space, which is not routed (RFC 6598).
fn address(record: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(100, 64, 0, 0).to_bits() + record)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_change_touches_a_record_of_its_own_in_the_next_member() {
        let records: Vec<u32> = (1..=CHANGES).map(|change| change * STRIDE % RECORDS).collect();
        assert_eq!(records.iter().collect::<BTreeSet<_>>().len(), CHANGES as usize);
        assert!(records.windows(2).all(|two| member(two[0]) != member(two[1])));
    }
}
