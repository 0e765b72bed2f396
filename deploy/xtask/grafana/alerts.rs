//! The Prometheus alerts. Conditions that need the same action from an operator share one alert.
//!
//! NXDOMAIN answers, REFUSED answers and rate limiting have no alerts, because their normal level depends on the
//! clients.
//!
//! The placeholders `$site`, `$pod` and `$covered` in expressions are expanded in `rule.rs`.

use anyhow::Context;
use serde_json::{Value, json};

use super::{
    MetricLabels, check_expression,
    rule::{Alert, Rule},
};

const JOB: &str = "job {{ $labels.job }}";
const REPLICA: &str = "replica {{ or $labels.pod $labels.instance }}";
const ZONE: &str = "zone {{ $labels.zone }}";
const PUBLISHER: &str = "{{ $labels.zone }} at {{ $labels.publisher }}";
const DRAIN: &str = "a Drain in phase {{ $labels.phase }}";

const PUBLISHER_ERRORS: &str = "check=~'publish.*',severity='error',reason!='publish-held'";
const SIGNING_ERRORS: &str = "check='signing',severity='error',reason!~'delegation-.*|signatures-expired'";
const DRAIN_PROBLEMS: &str = "check='names',subject=~'Drain .*'";

/// The workloads that have failed over more than three times in half an hour.
const FLAPPING: &str = "count_over_time((mcdns_workload_problem{reason='failed-over'} \
    unless mcdns_workload_problem{reason='failed-over'} offset 1m)[30m:1m]) > 3";

pub(super) fn all() -> Vec<Alert> {
    let mut alerts: Vec<Alert> =
        [workloads(), servers(), clusters(), publishers(), zones()].into_iter().flatten().collect();
    alerts.extend(remaining(&alerts));
    alerts
}

/// A rule file, which is also the `spec` of a `PrometheusRule`.
pub(super) fn rules(families: &MetricLabels) -> anyhow::Result<Value> {
    let mut rules = Vec::new();
    for alert in all() {
        for rule in &alert.rules {
            check_expression(&rule.expression(), families).with_context(|| format!("alert {}", alert.name))?;
            rules.push(rule.render(&alert));
        }
    }
    Ok(json!({"groups": [{"name": "mcdns", "rules": rules}]}))
}

fn workloads() -> Vec<Alert> {
    vec![
        Alert {
            name: "McdnsWorkloadFailing",
            summary: "it is down, or mcdns refuses it",
            description: "Run `mcdns status -n {{$labels.namespace}}`.",
            rules: vec![Rule::workloads("2m", "mcdns_workload_problem{severity='error'}")],
        },
        Alert {
            name: "McdnsWorkloadDegraded",
            summary: "it is not served as intended",
            description: "Run `mcdns status -n {{$labels.namespace}}`.",
            rules: vec![
                Rule::workloads("15m", "mcdns_workload_problem{severity='warning',reason!='failed-over'}"),
                Rule::workloads("2m", &format!("mcdns_workload_problem{{reason='failed-over'}} unless {FLAPPING}"))
                    .reason("failed-over"),
                Rule::workloads("0m", FLAPPING).reason("flapping"),
            ],
        },
    ]
}

fn servers() -> Vec<Alert> {
    vec![
        Alert {
            name: "McdnsAbsent",
            summary: "no replica is scraped",
            description: "Run `mcdns status`. If it is ok, check the ServiceMonitor and the NetworkPolicy.",
            rules: vec![Rule::metric("5m", "mcdns", "absent", "absent(mcdns_zones)").critical()],
        },
        Alert {
            name: "McdnsReplicaUnhealthy",
            summary: "it is down or impaired",
            description: "Run `mcdns status`, and check the Pod, its volume and its node.",
            rules: vec![
                Rule::metric("10m", REPLICA, "down", "max by ($pod) (up) == 0 and on ($site) mcdns_zones"),
                Rule::metric("10m", JOB, "server-not-ready", "max by ($site) ($covered and on ($pod) mcdns_zones > 0)")
                    .covers("reason='server-not-ready'")
                    .unless(SIGNING_ERRORS)
                    .critical(),
                Rule::metric(
                    "10m",
                    REPLICA,
                    "zones-missing",
                    "max by ($pod) (mcdns_zones) < on ($site) group_left () max by ($site) (mcdns_zones)",
                )
                .critical(),
                Rule::metric("10m", REPLICA, "state-directory", "max by ($pod) (mcdns_state_problems or $covered) > 0")
                    .covers("reason=~'state-.*'"),
                Rule::metric(
                    "15m",
                    REPLICA,
                    "slow-updates",
                    "histogram_quantile(0.99, sum by ($pod, le) (rate(mcdns_update_seconds_bucket[10m]))) > 1",
                ),
                Rule::metric("5m", REPLICA, "answers-unsent", "sum by ($pod) (rate(mcdns_dns_unsent_total[5m])) > 1"),
                Rule::metric(
                    "15m",
                    JOB,
                    "probes-impossible",
                    "sum by ($site) (rate(mcdns_probes_total{result='local_error'}[5m])) > 0",
                ),
            ],
        },
        Alert {
            name: "McdnsFault",
            summary: "a bug in mcdns ended a query or a task",
            description: "Save the log of the Pod for a bug report, then delete the Pod.",
            rules: vec![
                Rule::metric(
                    "0m",
                    REPLICA,
                    "internal-error",
                    "max by ($pod) (increase(mcdns_dns_panics_total[1h]) > 0 or mcdns_dns_lost_threads > 0 or \
                     increase(mcdns_faults_total[1h]) > 0 or $covered)",
                )
                .covers("reason='internal-error'")
                .critical(),
            ],
        },
        Alert {
            name: "McdnsServerFailures",
            summary: "more than 1% of the answers are SERVFAIL",
            description: "Run `mcdns status`, and `mcdns explain NAME` for a name that fails.",
            rules: vec![
                Rule::metric(
                    "5m",
                    JOB,
                    "servfail",
                    "sum by ($site) (rate(mcdns_dns_answers_total{rcode='SERVFAIL'}[5m])) > 0.01 * sum by ($site) \
                     (rate(mcdns_dns_queries_total[5m]))",
                )
                .critical(),
            ],
        },
    ]
}

fn clusters() -> Vec<Alert> {
    vec![
        Alert {
            name: "McdnsMemberDown",
            summary: "the member is down or cannot be read",
            description: "Run `mcdns status`. Repair the member. If you cordon it, uncordon it later.",
            rules: vec![Rule::problems("5m", "check='members',severity='error'").critical()],
        },
        Alert {
            name: "McdnsMemberTokenExpiring",
            summary: "its token was not renewed",
            description: "Restore access to the member, or run `mcdns join {{$labels.cluster}}` again.",
            rules: vec![
                Rule::metric(
                    "15m",
                    "cluster {{ $labels.cluster }}",
                    "token-expiring",
                    "max by ($site, cluster) (mcdns_member_token_expiry_timestamp_seconds) - time() < clamp_max(max \
                     by ($site, cluster) (mcdns_member_token_lifetime_seconds) / 2, 7 * 86400)",
                )
                .covers("reason='token-renewal-failed'"),
            ],
        },
        Alert {
            name: "McdnsDrainStuck",
            summary: "it cannot finish as written",
            description: "Do not stop the cluster. Run `kubectl describe drains --all-namespaces`.",
            rules: vec![
                Rule::problems("10m", DRAIN_PROBLEMS),
                Rule::metric(
                    "10m",
                    DRAIN,
                    "stopped",
                    "max by ($site, phase) (mcdns_drains{phase=~'NotStarted|Paused|Blocked'}) > 0",
                )
                .unless(DRAIN_PROBLEMS),
                Rule::metric("30m", DRAIN, "waiting", "max by ($site, phase) (mcdns_drains{phase='Waiting'}) > 0"),
            ],
        },
        Alert {
            name: "McdnsSiteDown",
            summary: "it is silent, has no leader or has never reported",
            description: "Run `mcdns sites` here, and `mcdns status` at that site.",
            rules: vec![
                Rule::metric(
                    "2m",
                    "Site {{ $labels.site }}",
                    "site-down",
                    "max by ($site, site, role) (mcdns_site_up) == 0 or on ($site, site) max by ($site, site) \
                     (label_replace($covered, 'site', '$1', 'subject', '.*[ /](.*)'))",
                )
                .covers("reason=~'site-(silent|token-rejected|report-missing)'")
                .critical(),
            ],
        },
        Alert {
            name: "McdnsLinkImpaired",
            summary: "a link fails, or the sites differ",
            description: "Run `mcdns status` and `mcdns sites` at each site.",
            rules: vec![
                Rule::problems(
                    "15m",
                    "check='links',severity='warning',reason!~'site-(silent|token-rejected|report-missing)'",
                ),
                Rule::metric(
                    "5m",
                    "peer {{ $labels.peer }}",
                    "peer-unreadable",
                    "min by ($site, peer) (mcdns_probe_peer_up) == 0",
                )
                .covers("reason='peer-unreadable'"),
                Rule::metric(
                    "0m",
                    PUBLISHER,
                    "lease-flapping",
                    "max by ($site, publisher, zone) (changes(mcdns_site_publishing[30m])) > 5",
                ),
            ],
        },
    ]
}

fn publishers() -> Vec<Alert> {
    vec![
        Alert {
            name: "McdnsWriterBehind",
            summary: "statuses and DNSEndpoints are out of date",
            description: "Check the host's API server, and read the Events of the Lease `mcdns`.",
            rules: vec![
                Rule::metric("2m", JOB, "no-leader", "max by ($site) (mcdns_leader) == 0"),
                Rule::metric("5m", JOB, "backlog", "max by ($site) (mcdns_writer_oldest_seconds) > 120"),
                Rule::metric("5m", JOB, "other-writer", "max by ($site) (mcdns_writer_stopped) > 0"),
            ],
        },
        Alert {
            name: "McdnsPublishHeld",
            summary: "a mass deletion waits for confirmation",
            description: "Run `mcdns plan`. Undo the change, or release it with its checksum.",
            rules: vec![
                Rule::metric(
                    "0m",
                    PUBLISHER,
                    "publish-held",
                    "max by ($site, publisher, zone) (mcdns_publish_held unless mcdns_publish_held == \
                     mcdns_publish_held_by_namespace) > 0",
                )
                .covers("reason='publish-held'")
                .critical(),
                Rule::metric(
                    "0m",
                    PUBLISHER,
                    "namespace-held",
                    "max by ($site, publisher, zone) (mcdns_publish_held_by_namespace) > 0",
                ),
            ],
        },
        Alert {
            name: "McdnsPublisherFailing",
            summary: "changes and failovers do not reach the provider",
            description: "Run `mcdns status` for the error, and `mcdns plan` for the pending changes.",
            rules: vec![
                Rule::problems("5m", PUBLISHER_ERRORS).critical(),
                Rule::metric(
                    "5m",
                    PUBLISHER,
                    "no-site-publishes",
                    "max by ($site, publisher, zone) (mcdns_site_publishing) == 0",
                )
                .unless(PUBLISHER_ERRORS)
                .critical(),
            ],
        },
        Alert {
            name: "McdnsSecondariesUninformed",
            summary: "secondaries do not acknowledge notifications",
            description: "The log names them; `mcdns lookup APEX SOA --server ADDR` shows their serial.",
            rules: vec![Rule::metric(
                "0m",
                JOB,
                "notify-failed",
                "max by ($site) (increase(mcdns_notify_failed_total[30m])) > 3",
            )],
        },
    ]
}

fn zones() -> Vec<Alert> {
    vec![
        Alert {
            name: "McdnsDelegationWrong",
            summary: "the parent zone, the name servers and the DNS Service do not match",
            description: "Run `mcdns status`, and `mcdns check --delegation ZONE` from outside the cluster.",
            rules: vec![
                Rule::problems(
                    "2m",
                    "reason=~'delegation-.*|dns-service-.*|name-server',check!~'publish.*',severity='error'",
                )
                .critical(),
                Rule::problems("15m", "reason=~'delegation-.*|dns-service-.*|name-server',severity='warning'")
                    .unless("reason=~'site-silent|dns-service-.*',severity='error'"),
                Rule::metric(
                    "3d",
                    ZONE,
                    "rollover-awaiting-ds",
                    "max by ($site, zone) (mcdns_dnssec_rollover_phase{phase='AwaitingDs'}) > 0",
                ),
            ],
        },
        Alert {
            name: "McdnsSigningFailing",
            summary: "its keys, stored records or signatures are unusable, or soon will be",
            description: "Run `mcdns status` and `mcdns dnssec status`. Do not create a new key.",
            rules: vec![
                Rule::problems("2m", SIGNING_ERRORS).critical(),
                Rule::metric("2m", ZONE, "no-keys", "min by ($site, zone) (mcdns_dnssec_keys) == 0")
                    .unless(SIGNING_ERRORS)
                    .critical(),
                Rule::metric(
                    "15m",
                    ZONE,
                    "signatures-expiring",
                    "min by ($site, zone) (mcdns_dnssec_signature_expiry_timestamp_seconds) - time() < 3 * 86400",
                )
                .covers("reason='signatures-expired'")
                .critical(),
            ],
        },
        Alert {
            name: "McdnsDynamicUpdatesFailing",
            summary: "changes from clients are refused, or soon will be",
            description: "Run `mcdns status`. The log gives the reason for each refusal.",
            rules: vec![
                Rule::metric(
                    "0m",
                    ZONE,
                    "servfail",
                    "sum by ($site, zone) (increase(mcdns_dynamic_updates_total{rcode='SERVFAIL'}[30m])) > 3",
                ),
                Rule::metric(
                    "15m",
                    ZONE,
                    "near-limit",
                    "max by ($site, zone) (mcdns_dynamic_records_bytes / mcdns_dynamic_records_limit_bytes) > 0.8",
                ),
                Rule::metric(
                    "15m",
                    "the webhook",
                    "webhook-{{ $labels.outcome }}",
                    "sum by ($site, outcome) (increase(mcdns_webhook_calls_total{outcome=~'failed|full|held'}[10m])) \
                     > 0",
                ),
            ],
        },
    ]
}

fn remaining(specific: &[Alert]) -> Vec<Alert> {
    let description = "Run `mcdns status --scope installation`.";
    // A failover that ends between two scrapes never shows as a workload problem, so this rule counts failbacks.
    let flapping = format!(
        "max by ($site) (increase(mcdns_traffic_transitions_total{{kind='failback'}}[30m])) \
         > 3 * clamp_min(max by ($site) (mcdns_traffic_policies), 1) unless on ($site) {FLAPPING}"
    );
    vec![
        Alert {
            name: "McdnsVerdictError",
            summary: "the installation has an error",
            description,
            rules: vec![
                Rule::other_problems("10m", "error", specific).critical(),
                Rule::metric("2m", JOB, "no-zones", "max by ($site) (mcdns_zones) == 0").critical(),
            ],
        },
        Alert {
            name: "McdnsVerdictWarning",
            summary: "the installation has a warning",
            description,
            rules: vec![
                Rule::other_problems("15m", "warning", specific).unless("reason='no-zones'"),
                Rule::metric("15m", JOB, "problems-omitted", "max by ($site) (mcdns_problems_omitted) > 0"),
                Rule::metric("5m", JOB, "flapping", &flapping),
            ],
        },
    ]
}
