//! Spans, as the OpenTelemetry Collector takes them.

use e2e::{collector::Collector, mcdns::Wanted};
use rustix::process::Signal;

use crate::{
    common::{GLOBAL, ONE, TWO, galactic},
    publishing::publishing,
};

/// The exporter's own default is five seconds.
fn exporting(wanted: Wanted, collector: &Collector) -> Wanted {
    wanted.settings(&collector.settings()).variable("OTEL_BSP_SCHEDULE_DELAY", "100")
}

#[test]
fn every_step_from_a_member_to_a_publisher_has_a_span() {
    let (world, collector) = (galactic(), Collector::prepare());
    let _process = collector.start();
    let wanted = Wanted::new(&world).settings(&publishing()).variable("OTEL_RESOURCE_ATTRIBUTES", "site=ohio");
    let mcdns = exporting(wanted, &collector).start();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);

    let probe = collector.until_span("probe", |span| span.attributes.contains_key("cluster") && span.error.is_empty());
    assert!(probe.has("service.name", "mcdns") && probe.has("site", "ohio"), "{probe:?}");
    let request = collector
        .until_span("request", |span| span.has("resource", "dnsendpoints") && span.has("name", "service-nginx"));
    let write = collector.until_span("write", |span| span.id == request.parent);
    assert!(write.has("task", "ServiceDNSRecord test/nginx"), "{write:?}");
    // The first replica looks for a Lease in vain.
    collector.until_span("request", |span| span.has("resource", "leases") && !span.error.is_empty());
    for step in ["read", "apply"] {
        let span = collector.until_span(step, |span| span.has("publisher", "tries") && span.has("zone", "example.com"));
        assert_eq!(span.parent, "", "a span that never ends is nobody's parent");
    }
    world.api(1).serve("test/nginx", &["192.0.2.9"]);
    collector.until_span("observe", |span| span.has("reason", "test/nginx") && span.attributes["names"] == "3");
    assert!(!mcdns.log().contains("DEBUG"), "the log keeps its level:\n{}", mcdns.log());
}

#[test]
fn a_collector_that_is_missing_or_hangs_costs_nothing_but_spans() {
    let (world, collector) = (galactic(), Collector::prepare());
    let mut mcdns = exporting(Wanted::new(&world), &collector).start();
    let outages = || mcdns.log().matches("spans are not exported").count();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    mcdns.until_log_has("spans are not exported");

    let process = collector.start();
    mcdns.until_log_has("spans are exported again");
    assert_eq!(outages(), 1);

    process.signal(Signal::STOP);
    world.api(1).serve("test/nginx", &["192.0.2.9"]);
    mcdns.until_data(GLOBAL, &[TWO, "192.0.2.9"]);
    e2e::until_equal("the silence is noticed", &2, outages);
    mcdns.stop();
    assert!(!mcdns.log().contains("panic"), "{}", mcdns.log());
}
