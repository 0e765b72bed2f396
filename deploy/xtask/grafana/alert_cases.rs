//! Tests the alert rules with `promtool test rules`. Every rule needs at least one entry in [`CASES`].

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context, ensure};
use serde_json::{Value, json};

use super::{RULES_FILE, alerts};
use crate::{
    generate::yaml,
    process::{command, find, run, target},
};

/// Length of the input, which has a sample each minute.
const MINUTES: u32 = 45;

/// A selector without the `job` label, its healthy values and its failing values.
///
/// Values use promtool's notation, and the last term is repeated: `1` is a constant, `0+60` a counter that grows by one
/// per second, `0 0 1` a step in minute 2, and `_` an absent series.
type Series = (&'static str, &'static str, &'static str);

/// A test case: the alert's name, the minute in which the failing values must first fire it, and the input series.
type Case = (&'static str, u32, &'static [Series]);

/// All test cases. A rate needs two samples, so an alert on a counter fires one minute later than its `for` duration.
const CASES: &[Case] = &[
    ("McdnsWorkloadFailing", 2, &[("mcdns_workload_problem{reason='all-checks-failing',severity='error'}", "_", "1")]),
    ("McdnsWorkloadDegraded", 2, &[("mcdns_workload_problem{reason='failed-over',severity='warning'}", "_", "1")]),
    ("McdnsWorkloadDegraded", 15, &[("mcdns_workload_problem{reason='check-failing',severity='warning'}", "_", "1")]),
    (
        "McdnsWorkloadDegraded",
        6,
        &[
            (
                "mcdns_workload_problem{reason='failed-over',severity='warning'}",
                "_",
                "1 stale 1 stale 1 stale 1 stale _",
            ),
            ("mcdns_traffic_transitions_total{kind='failback'}", "0", "0 1 1 2 2 3 4"),
            ("mcdns_traffic_policies", "1", "1"),
        ],
    ),
    (
        "McdnsReplicaUnhealthy",
        10,
        &[("up{pod='b'}", "1", "0"), ("up{namespace='other'}", "0", "0"), ("mcdns_zones{pod='a'}", "1", "1")],
    ),
    (
        "McdnsReplicaUnhealthy",
        10,
        &[
            ("mcdns_problem{check='server',reason='state-damaged',severity='error'}", "_", "1"),
            ("mcdns_state_problems", "0", "1"),
        ],
    ),
    (
        "McdnsMemberDown",
        5,
        &[
            ("mcdns_problem{check='members',reason='member-unread',severity='error',pod='a'}", "_", "1"),
            ("mcdns_problem{check='members',reason='member-unread',severity='error',pod='b'}", "_", "1"),
        ],
    ),
    (
        "McdnsDrainStuck",
        10,
        &[
            ("mcdns_problem{check='names',reason='drain-blocked',severity='warning',subject='Drain a/b'}", "_", "1"),
            ("mcdns_drains{phase='Blocked'}", "0", "1"),
        ],
    ),
    (
        "McdnsSiteDown",
        2,
        &[
            ("mcdns_problem{check='links',reason='site-silent',severity='warning',subject='Site ohio'}", "_", "1"),
            ("mcdns_site_up{site='ohio',role='server'}", "1", "0"),
        ],
    ),
    ("McdnsSiteDown", 2, &[("mcdns_problem{check='links',reason='site-report-missing',severity='error'}", "_", "1")]),
    (
        "McdnsLinkImpaired",
        15,
        &[("mcdns_problem{check='links',reason='site-settings-differ',severity='warning'}", "_", "1")],
    ),
    (
        "McdnsPublisherFailing",
        5,
        &[
            ("mcdns_problem{check='publisher aws',reason='publisher-failing',severity='error'}", "_", "1"),
            ("mcdns_site_publishing{site='ohio'}", "1", "0"),
        ],
    ),
    (
        "McdnsDelegationWrong",
        2,
        &[("mcdns_problem{check='signing',reason='delegation-ds',severity='error'}", "_", "1")],
    ),
    (
        "McdnsDelegationWrong",
        15,
        &[("mcdns_problem{check='name servers',reason='delegation-lame',severity='warning'}", "_", "1")],
    ),
    (
        "McdnsSigningFailing",
        2,
        &[
            ("mcdns_problem{check='signing',reason='zone-store-damaged',severity='error'}", "_", "1"),
            ("mcdns_dnssec_keys", "1", "0"),
        ],
    ),
    (
        "McdnsVerdictError",
        10,
        &[("mcdns_problem{check='links',reason='site-report-refused',severity='error'}", "_", "1")],
    ),
    (
        "McdnsVerdictError",
        10,
        &[("mcdns_problem{check='names',reason='most-names-failing',severity='error'}", "_", "1")],
    ),
    (
        "McdnsVerdictWarning",
        15,
        &[("mcdns_problem{check='server',reason='source-stale',severity='warning'}", "_", "1")],
    ),
    ("McdnsVerdictWarning", 15, &[("mcdns_problems_omitted{scope='namespaces'}", "0", "1")]),
    (
        "McdnsReplicaUnhealthy",
        10,
        &[("mcdns_problem{reason='server-not-ready',severity='error'}", "_", "1"), ("mcdns_zones", "1", "1")],
    ),
    (
        "McdnsVerdictError",
        2,
        &[("mcdns_problem{reason='server-not-ready',severity='error'}", "_", "1"), ("mcdns_zones", "1", "0")],
    ),
    ("McdnsAbsent", 5, &[("mcdns_zones", "1", "_")]),
    ("McdnsVerdictError", 2, &[("mcdns_zones{pod='a'}", "1", "0"), ("mcdns_zones{pod='b'}", "0", "0")]),
    ("McdnsReplicaUnhealthy", 10, &[("mcdns_zones{pod='a'}", "2", "2"), ("mcdns_zones{pod='b'}", "2", "1")]),
    ("McdnsReplicaUnhealthy", 10, &[("mcdns_state_problems", "0", "1")]),
    (
        "McdnsDynamicUpdatesFailing",
        16,
        &[
            ("mcdns_webhook_calls_total{outcome='failed'}", "4", "0+1"),
            ("mcdns_webhook_calls_total{outcome='ok'}", "0+1", "0+1"),
        ],
    ),
    ("McdnsDynamicUpdatesFailing", 16, &[("mcdns_webhook_calls_total{outcome='full'}", "4", "0+1")]),
    ("McdnsDynamicUpdatesFailing", 16, &[("mcdns_webhook_calls_total{outcome='held'}", "4", "0+1")]),
    (
        "McdnsReplicaUnhealthy",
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
    ("McdnsReplicaUnhealthy", 6, &[("mcdns_dns_unsent_total", "0+50", "0+600")]),
    ("McdnsFault", 2, &[("mcdns_dns_panics_total{transport='udp'}", "1", "0 0 1")]),
    ("McdnsFault", 2, &[("mcdns_dns_lost_threads", "0", "0 0 1")]),
    ("McdnsFault", 2, &[("mcdns_faults_total", "1", "0 0 1")]),
    ("McdnsSecondariesUninformed", 4, &[("mcdns_notify_failed_total", "0 0 2", "0+1")]),
    ("McdnsWriterBehind", 2, &[("mcdns_leader{pod='a'}", "1", "0"), ("mcdns_leader{pod='b'}", "0", "0")]),
    ("McdnsWriterBehind", 5, &[("mcdns_writer_oldest_seconds", "120", "121")]),
    ("McdnsPublishHeld", 2, &[("mcdns_publish_held{publisher='aws',zone='example.com'}", "0", "0 0 1")]),
    (
        "McdnsPublishHeld",
        2,
        &[
            ("mcdns_publish_held{publisher='aws',zone='example.com'}", "0", "0 0 1"),
            ("mcdns_publish_held_by_namespace{publisher='aws',zone='example.com'}", "0", "0 0 1"),
        ],
    ),
    // promtool's clock starts at Unix time 0. A one-day token alerts in its last 12 hours, and a one-year token in its
    // last week.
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
    ("McdnsWriterBehind", 5, &[("mcdns_writer_stopped", "0", "1")]),
    (
        "McdnsVerdictWarning",
        12,
        &[
            ("mcdns_traffic_transitions_total{kind='failback'}", "0 0 4", "0+1"),
            ("mcdns_traffic_transitions_total{kind='failover'}", "0+1", "0+1"),
            ("mcdns_traffic_policies", "2", "2"),
        ],
    ),
    // One failback is not flapping, even if the last policy is deleted afterwards.
    (
        "McdnsVerdictWarning",
        9,
        &[
            ("mcdns_traffic_transitions_total{kind='failback'}", "0 0 1", "0+1"),
            ("mcdns_traffic_policies", "1 1 1 0", "1"),
        ],
    ),
    (
        "McdnsReplicaUnhealthy",
        16,
        &[
            ("mcdns_probes_total{result='local_error'}", "4", "0+1"),
            ("mcdns_probes_total{result='failed'}", "0+6", "0"),
        ],
    ),
    (
        "McdnsLinkImpaired",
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
    ("McdnsDrainStuck", 30, &[("mcdns_drains{phase='Waiting'}", "0", "1"), ("mcdns_drains{phase='Moving'}", "1", "0")]),
    (
        "McdnsSiteDown",
        2,
        &[("mcdns_site_up{pod='a',site='ohio'}", "1", "0"), ("mcdns_site_up{pod='b',site='ohio'}", "0", "0")],
    ),
    (
        "McdnsPublisherFailing",
        5,
        &[("mcdns_site_publishing{site='ohio'}", "1", "0"), ("mcdns_site_publishing{site='tokyo'}", "0", "0")],
    ),
    ("McdnsLinkImpaired", 6, &[("mcdns_site_publishing{site='ohio'}", "1 0 1", "1 0 1 0 1 0 1")]),
    ("McdnsSigningFailing", 2, &[("mcdns_dnssec_keys{pod='a'}", "2", "1"), ("mcdns_dnssec_keys{pod='b'}", "1", "0")]),
    (
        "McdnsDynamicUpdatesFailing",
        4,
        &[
            ("mcdns_dynamic_updates_total{rcode='SERVFAIL'}", "0 0 2", "0+1"),
            ("mcdns_dynamic_updates_total{rcode='REFUSED'}", "0+1", "0"),
        ],
    ),
    (
        "McdnsDynamicUpdatesFailing",
        15,
        &[
            ("mcdns_dynamic_records_bytes{zone='example.com'}", "419000", "420000"),
            ("mcdns_dynamic_records_limit_bytes{zone='example.com'}", "524288", "524288"),
        ],
    ),
    (
        "McdnsDelegationWrong",
        3 * 24 * 60,
        &[
            ("mcdns_dnssec_rollover_phase{phase='AwaitingDs'}", "0", "1"),
            ("mcdns_dnssec_rollover_phase{phase='Publishing'}", "1", "0"),
        ],
    ),
    // The alert fires even if only one replica still serves a master file with expiring signatures.
    (
        "McdnsSigningFailing",
        15,
        &[
            ("mcdns_dnssec_signature_expiry_timestamp_seconds{pod='a'}", "263000", "259000"),
            ("mcdns_dnssec_signature_expiry_timestamp_seconds{pod='b'}", "263000", "900000"),
        ],
    ),
];

/// Runs all cases against the generated rules. The test files stay in the target directory for inspection.
pub(crate) fn test_alerts(workspace_root: &Path) -> anyhow::Result<()> {
    check_coverage(alerts::all().iter().map(|alert| alert.name), CASES)?;
    if find("promtool").is_none() {
        tools::debian::provide(workspace_root)?;
    }
    let directory = Path::new(&target(workspace_root)?).join("tmp/alert-tests");
    let write = |name: &str, content: Value| {
        let (file, text) = (directory.join(format!("{name}.yaml")), yaml::write(&content)?);
        fs::create_dir_all(&directory)
            .and_then(|()| fs::write(&file, text))
            .with_context(|| format!("cannot write {}", file.display()))?;
        anyhow::Ok(file)
    };
    // Evaluating all rules every simulated minute would be slow. The complete rule file is therefore evaluated every
    // five minutes, and exact timing is tested with one alert's rules at a time.
    let tests: Value = CASES.iter().map(single_alert_test).chain([team_labels_test()]).collect();
    let mut files = vec![write(
        "all",
        json!({"rule_files": [workspace_root.join(RULES_FILE)], "evaluation_interval": "5m", "tests": tests}),
    )?];
    for alert in alerts::all() {
        let rules: Value = alert.rules.iter().map(|rule| rule.render(&alert)).collect();
        let rules = write(&format!("{}-rules", alert.name), json!({"groups": [{"name": "mcdns", "rules": rules}]}))?;
        let tests: Value = CASES.iter().filter(|case| case.0 == alert.name).flat_map(timing_tests).collect();
        files.push(write(alert.name, json!({"rule_files": [rules], "evaluation_interval": "1m", "tests": tests}))?);
    }
    run(command(workspace_root, "promtool", &["test", "rules"]).args(files))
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
fn timing_tests(&(alert, fires_at, series): &Case) -> [Value; 2] {
    let healthy = series.iter().map(|(selector, values, _)| input(selector, values, MINUTES));
    let failing = series.iter().map(|(selector, _, values)| input(selector, values, fires_at));
    let firing = format!("alertname='{alert}',alertstate='firing'");
    [
        test_group(healthy, &format!("alertname='{alert}'"), &[(MINUTES, 0)]),
        test_group(failing, &firing, &[(fires_at.saturating_sub(1), 0), (fires_at, 1)]),
    ]
}

/// Tests that the failing input fires no second alert when all rules are loaded. `McdnsAbsent` is ignored, because most
/// inputs omit `mcdns_zones` and so fire it.
fn single_alert_test(&(alert, fires_at, series): &Case) -> Value {
    let failing = series.iter().map(|(selector, _, values)| input(selector, values, MINUTES));
    // promtool identifies a failed test only by its query, so the query names the alert.
    let firing = format!("alertname!='McdnsAbsent',alertstate='firing',case!='{alert}'");
    test_group(failing, &firing, &[(MINUTES, (alert != "McdnsAbsent" && fires_at <= MINUTES).into())])
}

/// Tests that an alert for a team has the workload's namespace in both labels by which it can be routed.
fn team_labels_test() -> Value {
    let problem = "mcdns_workload_problem{namespace='dns',workload_namespace='shop',severity='error'}";
    let routed = "alertstate='firing',namespace='shop',workload_namespace='shop'";
    test_group([input(problem, "1", MINUTES)].into_iter(), routed, &[(MINUTES, 1)])
}

/// Builds a promtool test group. Each entry of `counts` is a minute, and the number of alerts with these label matchers
/// that must have existed by then.
fn test_group(input: impl Iterator<Item = Value>, matchers: &str, counts: &[(u32, u32)]) -> Value {
    let checks = counts.iter().map(|(minute, count)| {
        json!({
            "expr": format!("count(count_over_time(ALERTS{{{matchers}}}[1d])) or vector(0)"),
            "eval_time": format!("{minute}m"),
            "exp_samples": [{"labels": "{}", "value": count}],
        })
    });
    json!({"interval": "1m", "input_series": input.collect::<Value>(), "promql_expr_test": checks.collect::<Value>()})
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
