//! Tests the alert rules with `promtool test rules`. Every rule needs at least one entry in [`CASES`].

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context, ensure};
use serde_json::{Value, json};

use super::{RULES_FILE, alerts};
use crate::{
    generate::yaml,
    process::{command, find, run, target},
};

/// Minimum length of the input. Samples are taken and rules are evaluated once a minute.
const MINUTES: u32 = 45;

/// A selector without the `job` label, its healthy values and its failing values.
///
/// Values use promtool's notation, and the last term is repeated: `1` is a constant, `0+60` a counter that grows by one
/// per second, `0 0 1` a step in minute 2, and `_` an absent series.
type Series = (&'static str, &'static str, &'static str);

/// An alert, the first minute in which the failing values make it fire, and its input.
type Case = (&'static str, u32, &'static [Series]);

/// A rate needs two samples, so an alert on a counter fires one minute after its `for`.
const CASES: &[Case] = &[
    ("McdnsAbsent", 5, &[("mcdns_zones", "0", "_")]),
    ("McdnsVerdictError", 10, &[("mcdns_verdict{check='names'}", "1", "2")]),
    ("McdnsLinkImpaired", 15, &[("mcdns_verdict{check='links'}", "0", "1")]),
    ("McdnsNoZones", 2, &[("mcdns_zones{pod='a'}", "1", "0"), ("mcdns_zones{pod='b'}", "0", "0")]),
    ("McdnsReplicasDisagree", 10, &[("mcdns_zones{pod='a'}", "2", "2"), ("mcdns_zones{pod='b'}", "2", "1")]),
    ("McdnsStaleSource", 5, &[("mcdns_stale_sources", "0", "1")]),
    (
        "McdnsErrors",
        15,
        &[("mcdns_findings{severity='error'}", "0", "1"), ("mcdns_findings{severity='warning'}", "3", "0")],
    ),
    ("McdnsStateProblem", 10, &[("mcdns_state_problems", "0", "1")]),
    (
        "McdnsWebhookRefusing",
        16,
        &[
            ("mcdns_webhook_calls_total{outcome='failed'}", "4", "0+1"),
            ("mcdns_webhook_calls_total{outcome='ok'}", "0+1", "0+1"),
        ],
    ),
    ("McdnsWebhookRefusing", 16, &[("mcdns_webhook_calls_total{outcome='full'}", "4", "0+1")]),
    ("McdnsWebhookRefusing", 16, &[("mcdns_webhook_calls_total{outcome='held'}", "4", "0+1")]),
    (
        "McdnsSlowUpdates",
        16,
        &[
            ("mcdns_update_seconds_bucket{le='1'}", "0+995", "0+980"),
            ("mcdns_update_seconds_bucket{le='5'}", "0+1000", "0+1000"),
            ("mcdns_update_seconds_bucket{le='+Inf'}", "0+1000", "0+1000"),
        ],
    ),
    (
        "McdnsServerFailures",
        6,
        &[
            ("mcdns_dns_queries_total", "0+1000", "0+1000"),
            ("mcdns_dns_answers_total{rcode='SERVFAIL'}", "0+9", "0+11"),
            ("mcdns_dns_answers_total{rcode='NOERROR'}", "0+991", "0+989"),
        ],
    ),
    ("McdnsAnswersUnsent", 6, &[("mcdns_dns_unsent_total", "0+50", "0+600")]),
    ("McdnsFault", 2, &[("mcdns_dns_panics_total{transport='udp'}", "1", "0 0 1")]),
    ("McdnsFault", 2, &[("mcdns_dns_lost_threads", "0", "0 0 1")]),
    ("McdnsFault", 2, &[("mcdns_faults_total", "1", "0 0 1")]),
    ("McdnsSecondariesUninformed", 4, &[("mcdns_notify_failed_total", "0 0 2", "0+1")]),
    ("McdnsNoWriter", 2, &[("mcdns_leader{pod='a'}", "1", "0"), ("mcdns_leader{pod='b'}", "0", "0")]),
    ("McdnsWriterBehind", 5, &[("mcdns_writer_oldest_seconds", "120", "121")]),
    ("McdnsPublishHeld", 2, &[("mcdns_publish_held{publisher='aws',zone='example.com'}", "0", "0 0 1")]),
    ("McdnsPublisherFailing", 10, &[("mcdns_publish_failing{publisher='aws',zone='example.com'}", "0", "1")]),
    (
        "McdnsMemberUnread",
        10,
        &[
            ("mcdns_source_synced{cluster='c1',kind='Service'}", "1", "1"),
            ("mcdns_source_synced{cluster='c1',kind='Node'}", "1", "0"),
        ],
    ),
    // The clock starts at 0. A token for one day alerts in its last 12 hours, and one for a year in its last week.
    (
        "McdnsMemberTokenExpiring",
        15,
        &[
            ("mcdns_member_token_expiry_timestamp_seconds{cluster='c1'}", "50000", "43000"),
            ("mcdns_member_token_lifetime_seconds{cluster='c1'}", "86400", "86400"),
        ],
    ),
    (
        "McdnsMemberTokenExpiring",
        15,
        &[
            ("mcdns_member_token_expiry_timestamp_seconds{cluster='c1'}", "610000", "600000"),
            ("mcdns_member_token_lifetime_seconds{cluster='c1'}", "31536000", "31536000"),
        ],
    ),
    ("McdnsSomebodyElseWrites", 5, &[("mcdns_writer_stopped", "0", "1")]),
    (
        "McdnsFailedOpen",
        1,
        &[
            ("mcdns_traffic_records{state='failed_open'}", "0", "1"),
            ("mcdns_traffic_records{state='failed_over'}", "1", "0"),
        ],
    ),
    (
        "McdnsFailedOver",
        2,
        &[
            ("mcdns_traffic_records{state='failed_over'}", "0", "1"),
            ("mcdns_traffic_records{state='healthy'}", "1", "0"),
        ],
    ),
    (
        "McdnsFailoverFlapping",
        7,
        &[
            ("mcdns_traffic_transitions_total{kind='failback'}", "0 0 4", "0+1"),
            ("mcdns_traffic_transitions_total{kind='failover'}", "0+1", "0+1"),
            ("mcdns_traffic_policies", "2", "2"),
        ],
    ),
    // One failback is not flapping, even if the last policy is deleted afterwards.
    (
        "McdnsFailoverFlapping",
        4,
        &[
            ("mcdns_traffic_transitions_total{kind='failback'}", "0 0 1", "0+1"),
            ("mcdns_traffic_policies", "1 1 1 0", "1"),
        ],
    ),
    (
        "McdnsTargetsFailing",
        15,
        &[("mcdns_probe_targets{verdict='failing'}", "0", "1"), ("mcdns_probe_targets{verdict='passing'}", "2", "1")],
    ),
    (
        "McdnsProbesImpossible",
        16,
        &[
            ("mcdns_probes_total{result='local_error'}", "4", "0+1"),
            ("mcdns_probes_total{result='failed'}", "0+6", "0"),
        ],
    ),
    (
        "McdnsPeerUnreachable",
        5,
        &[
            ("mcdns_probe_peer_up{pod='a',peer='tokyo'}", "1", "1"),
            ("mcdns_probe_peer_up{pod='b',peer='tokyo'}", "1", "0"),
        ],
    ),
    (
        "McdnsDrainStuck",
        10,
        &[("mcdns_drains{phase='NotStarted'}", "0", "1"), ("mcdns_drains{phase='Moving'}", "1", "0")],
    ),
    ("McdnsDrainStuck", 10, &[("mcdns_drains{phase='Paused'}", "0", "1")]),
    ("McdnsDrainStuck", 10, &[("mcdns_drains{phase='Blocked'}", "0", "1")]),
    (
        "McdnsDrainWaiting",
        30,
        &[("mcdns_drains{phase='Waiting'}", "0", "1"), ("mcdns_drains{phase='Moving'}", "1", "0")],
    ),
    (
        "McdnsSiteDown",
        2,
        &[("mcdns_site_up{pod='a',site='ohio'}", "1", "0"), ("mcdns_site_up{pod='b',site='ohio'}", "0", "0")],
    ),
    ("McdnsSiteReportRefused", 5, &[("mcdns_site_report_refused{site='ohio'}", "0", "1")]),
    ("McdnsSiteCopiesDiffer", 30, &[("mcdns_site_config_diverged{site='ohio'}", "0", "1")]),
    ("McdnsSiteSettingsDiffer", 30, &[("mcdns_site_differences{site='ohio'}", "0", "1")]),
    ("McdnsSiteConfigConflict", 15, &[("mcdns_site_config_conflicts{site='ohio'}", "0", "1")]),
    (
        "McdnsSiteNoPublisher",
        5,
        &[("mcdns_site_publishing{site='ohio'}", "1", "0"), ("mcdns_site_publishing{site='tokyo'}", "0", "0")],
    ),
    ("McdnsSiteLeaseFlapping", 6, &[("mcdns_site_publishing{site='ohio'}", "1 0 1", "1 0 1 0 1 0 1")]),
    ("McdnsDnssecNoKeys", 2, &[("mcdns_dnssec_keys{pod='a'}", "2", "1"), ("mcdns_dnssec_keys{pod='b'}", "1", "0")]),
    (
        "McdnsZoneStoreUnreadable",
        5,
        &[("mcdns_zone_store_up{document='keys'}", "1", "1"), ("mcdns_zone_store_up{document='records'}", "1", "0")],
    ),
    (
        "McdnsDynamicUpdatesFailing",
        4,
        &[
            ("mcdns_dynamic_updates_total{rcode='SERVFAIL'}", "0 0 2", "0+1"),
            ("mcdns_dynamic_updates_total{rcode='REFUSED'}", "0+1", "0"),
        ],
    ),
    (
        "McdnsDynamicRecordsNearLimit",
        15,
        &[
            ("mcdns_dynamic_records_bytes{zone='example.com'}", "419000", "420000"),
            ("mcdns_dynamic_records_limit_bytes{zone='example.com'}", "524288", "524288"),
        ],
    ),
    (
        "McdnsRolloverAwaitingDs",
        3 * 24 * 60,
        &[
            ("mcdns_dnssec_rollover_phase{phase='AwaitingDs'}", "0", "1"),
            ("mcdns_dnssec_rollover_phase{phase='Publishing'}", "1", "0"),
        ],
    ),
    // One replica that has not loaded the new file is enough.
    (
        "McdnsSignaturesExpiring",
        15,
        &[
            ("mcdns_dnssec_signature_expiry_timestamp_seconds{pod='a'}", "263000", "259000"),
            ("mcdns_dnssec_signature_expiry_timestamp_seconds{pod='b'}", "263000", "900000"),
        ],
    ),
];

/// Runs all cases against the generated rules. The test file stays in the target directory for inspection.
pub(crate) fn test_alerts(top: &Path) -> anyhow::Result<()> {
    check_coverage(alerts::names(), CASES)?;
    if find("promtool").is_none() {
        tools::debian::provide(top)?;
    }
    let tests: Vec<Value> = CASES.iter().flat_map(test_groups).collect();
    let text =
        yaml::write(&json!({"rule_files": [top.join(RULES_FILE)], "evaluation_interval": "1m", "tests": tests}))?;
    let folder = Path::new(&target(top)?).join("tmp");
    let file = folder.join("alert-tests.yaml");
    fs::create_dir_all(&folder)
        .and_then(|()| fs::write(&file, text))
        .with_context(|| format!("cannot write {}", file.display()))?;
    run(command(top, "promtool", &["test", "rules"]).arg(file))
}

/// Fails unless the rules and the cases name the same alerts.
fn check_coverage<'a>(rules: impl IntoIterator<Item = &'a str>, cases: &[Case]) -> anyhow::Result<()> {
    let rules: BTreeSet<&str> = rules.into_iter().collect();
    let tested: BTreeSet<&str> = cases.iter().map(|(alert, ..)| *alert).collect();
    let (untested, unknown) = (&rules - &tested, &tested - &rules);
    ensure!(untested.is_empty(), "alerts without a test case in {}: {untested:?}", file!());
    ensure!(unknown.is_empty(), "test cases of unknown alerts in {}: {unknown:?}", file!());
    Ok(())
}

/// With healthy input the alert is never even pending. With failing input it fires in the given minute, and no earlier.
fn test_groups(&(alert, fires_at, series): &Case) -> [Value; 2] {
    let expect = |state: &str, minute: u32, count: u32| {
        let alerts = format!("ALERTS{{alertname='{alert}',alertstate=~'{state}'}}");
        json!({
            "expr": format!("count(count_over_time({alerts}[1d])) or vector(0)"),
            "eval_time": format!("{minute}m"),
            "exp_samples": [{"labels": "{}", "value": count}],
        })
    };
    let healthy: Vec<Value> = series.iter().map(|(selector, values, _)| input(selector, values, MINUTES)).collect();
    let minutes = MINUTES.max(fires_at);
    let failing: Vec<Value> = series.iter().map(|(selector, _, values)| input(selector, values, minutes)).collect();
    [
        ("healthy", healthy, vec![expect("pending|firing", MINUTES, 0)]),
        ("failing", failing, vec![expect("firing", fires_at.saturating_sub(1), 0), expect("firing", fires_at, 1)]),
    ]
    .map(|(kind, input, checks)| {
        json!({"name": format!("{alert}, {kind}"), "interval": "1m", "input_series": input, "promql_expr_test": checks})
    })
}

fn input(selector: &str, values: &str, minutes: u32) -> Value {
    let (metric, labels) = selector.split_once('{').unwrap_or((selector, "}"));
    json!({"series": format!("{metric}{{job='mcdns',{labels}"), "values": format!("{values}x{minutes}")})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_without_a_case_and_a_case_without_a_rule_are_rejected() {
        let cases: &[Case] = &[("Tested", 1, &[])];
        assert!(check_coverage(["Tested"], cases).is_ok());
        assert!(check_coverage(["Tested", "New"], cases).unwrap_err().to_string().contains("New"));
        assert!(check_coverage([], cases).unwrap_err().to_string().contains("Tested"));
    }
}
