//! The panel definitions of the dashboard.
//!
//! In an expression, `$sel` expands to the selected `job` and `pod`, and `$rate` to the rate interval. Units have
//! Grafana's names.

/// A row of panels with its heading.
pub(super) struct Row {
    pub(super) title: &'static str,
    pub(super) panels: &'static [Panel],
}

/// A panel.
pub(super) struct Panel {
    pub(super) title: &'static str,
    pub(super) kind: PanelKind,
    pub(super) unit: &'static str,
    /// Expressions with their legends.
    pub(super) queries: &'static [(&'static str, &'static str)],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PanelKind {
    /// A number.
    Stat,
    /// A number that turns red above zero.
    Alarm,
    /// 0, 1 or 2, shown as ok, warning or error.
    Verdict,
    /// Values over time.
    Lines,
    /// A table with the labels of each current series.
    Table,
}

use PanelKind::{Alarm, Lines, Stat, Table, Verdict};

macro_rules! panel {
    ($title:literal, $kind:expr, $unit:literal, $($query:literal => $legend:literal),+ $(,)?) => {
        Panel { title: $title, kind: $kind, unit: $unit, queries: &[$(($query, $legend)),+] }
    };
}

/// The panels that the dashboard opens with.
pub(super) const OVERVIEW: &[Panel] = &[
    panel!("Installation", Verdict, "none",
        "max(mcdns_scope_verdict{$sel,scope='installation'})" => "",
    ),
    panel!("Namespaces", Verdict, "none",
        "max(mcdns_scope_verdict{$sel,scope='namespaces'})" => "",
    ),
    panel!("Replicas", Stat, "none",
        "count(mcdns_build_info{$sel})" => "",
    ),
    panel!("Zones", Stat, "none",
        "min(mcdns_zones{$sel})" => "",
    ),
    panel!("Records", Stat, "none",
        "max(mcdns_records{$sel})" => "",
    ),
    panel!("Problems not listed", Alarm, "none",
        "sum(max by (scope) (mcdns_problems_omitted{$sel}))" => "",
    ),
    panel!("Problems of the installation", Table, "none",
        "max by (job, check, subject, reason, severity) (mcdns_problem{$sel})" => "",
    ),
    panel!("Failing workloads", Table, "none",
        "max by (workload_namespace, workload_kind, workload, reason, severity) (mcdns_workload_problem{$sel})" => "",
    ),
    panel!("Steered answers by cluster", Lines, "reqps",
        "sum by (pool) (rate(mcdns_dns_steered_answers_total{$sel}[$rate]))" => "{{pool}}",
    ),
    panel!("Queries by transport", Lines, "reqps",
        "sum by (transport) (rate(mcdns_dns_queries_total{$sel}[$rate]))" => "{{transport}}",
    ),
    panel!("Answers by RCODE", Lines, "reqps",
        "sum by (rcode) (rate(mcdns_dns_answers_total{$sel}[$rate]))" => "{{rcode}}",
    ),
    panel!("Reachable members", Lines, "none",
        "min by (cluster) (mcdns_member_probe_ok{$sel})" => "{{cluster}}",
    ),
    panel!("Publishers in sync", Lines, "none",
        "max by (publisher, zone) (mcdns_publish_in_sync{$sel} and mcdns_publish_leading{$sel} == 1)" => "{{publisher}} {{zone}}",
    ),
    panel!("Published changes", Lines, "cps",
        "sum by (publisher, zone) (rate(mcdns_publish_changes_total{$sel}[$rate]))" => "{{publisher}} {{zone}}",
    ),
];

/// The collapsed rows below the overview panels.
pub(super) const ROWS: &[Row] = &[
    Row {
        title: "Clusters",
        panels: &[
            panel!("Writer", Stat, "none",
                "sum(mcdns_leader{$sel})" => "",
            ),
            panel!("Silence of watches", Lines, "s",
                "max by (cluster) (mcdns_source_silence_seconds{$sel})" => "{{cluster}}",
            ),
            panel!("Watch events by cluster", Lines, "cps",
                "sum by (cluster) (rate(mcdns_source_events_total{$sel}[$rate]))" => "{{cluster}}",
            ),
            panel!("Failed lists and watches", Lines, "cps",
                "sum by (cluster, kind) (rate(mcdns_source_errors_total{$sel}[$rate]))" => "{{cluster}} {{kind}}",
            ),
            panel!("Writes", Lines, "cps",
                "sum by (kind, outcome) (rate(mcdns_writes_total{$sel}[$rate]))" => "{{kind}} {{outcome}}",
            ),
            panel!("Waiting to be written", Lines, "none",
                "max by (urgency) (mcdns_writer_waiting{$sel})" => "{{urgency}}",
            ),
        ],
    },
    Row {
        title: "Traffic management",
        panels: &[
            panel!("Policies", Stat, "none",
                "max(mcdns_traffic_policies{$sel})" => "",
            ),
            panel!("Records failed over", Alarm, "none",
                "max(mcdns_traffic_records{$sel,state='failed_over'})" => "",
            ),
            panel!("Records failed open", Alarm, "none",
                "max(mcdns_traffic_records{$sel,state='failed_open'})" => "",
            ),
            panel!("Failovers and recoveries", Lines, "none",
                "max by (kind) (increase(mcdns_traffic_transitions_total{$sel}[$rate]))" => "{{kind}}",
            ),
            panel!("Drains", Lines, "none",
                "max by (phase) (mcdns_drains{$sel})" => "{{phase}}",
            ),
            panel!("Probed targets", Lines, "none",
                "max by (verdict) (mcdns_probe_targets{$sel})" => "{{verdict}}",
                "max(mcdns_probe_held_down{$sel})" => "held down",
            ),
            panel!("Health checks", Lines, "cps",
                "sum by (protocol, result) (rate(mcdns_probes_total{$sel}[$rate]))" => "{{protocol}} {{result}}",
            ),
            panel!("Duration of health checks, 99 %", Lines, "s",
                "histogram_quantile(0.99, sum by (protocol, le) (rate(mcdns_probe_seconds_bucket{$sel}[$rate])))" => "{{protocol}}",
            ),
            panel!("Reachable peers", Lines, "none",
                "min by (peer) (mcdns_probe_peer_up{$sel})" => "{{peer}}",
            ),
        ],
    },
    Row {
        title: "Sites",
        panels: &[
            panel!("Sites with a current report", Lines, "none",
                "max by (site) (mcdns_site_up{$sel})" => "{{site}}",
            ),
            panel!("Who publishes", Lines, "none",
                "max by (site, publisher, zone) (mcdns_site_publishing{$sel})" => "{{site}}: {{zone}} to {{publisher}}",
            ),
            panel!("Differences between sites", Lines, "none",
                "max by (site) (mcdns_site_differences{$sel})" => "{{site}}: settings",
                "max by (site) (mcdns_site_config_conflicts{$sel})" => "{{site}}: superseded objects",
                "max by (site) (mcdns_site_config_diverged{$sel})" => "{{site}}: diverged objects",
            ),
        ],
    },
    Row {
        title: "Publishers",
        panels: &[
            panel!("Backlog", Lines, "s",
                "max by (publisher, zone) (mcdns_publish_backlog_seconds{$sel})" => "{{publisher}} {{zone}}",
            ),
            panel!("Held, refused and left out", Lines, "none",
                "max by (publisher, zone) (mcdns_publish_held{$sel})" => "held: {{publisher}} {{zone}}",
                "max by (publisher, zone) (mcdns_publish_quarantined{$sel})" => "refused: {{publisher}} {{zone}}",
                "max by (publisher, zone) (mcdns_publish_skipped{$sel})" => "left out: {{publisher}} {{zone}}",
            ),
        ],
    },
    Row {
        title: "Answers",
        panels: &[
            panel!("Answers by zone", Lines, "reqps",
                "sum by (zone, outcome) (rate(mcdns_dns_zone_answers_total{$sel}[$rate]))" => "{{zone}} {{outcome}}",
            ),
            panel!("Answers by type", Lines, "reqps",
                "sum by (type) (rate(mcdns_dns_answers_by_type_total{$sel}[$rate]))" => "{{type}}",
            ),
            panel!("Time to answer, inside the server", Lines, "s",
                "histogram_quantile(0.5, sum by (le) (rate(mcdns_dns_answer_seconds_bucket{$sel}[$rate])))" => "median",
                "histogram_quantile(0.99, sum by (le) (rate(mcdns_dns_answer_seconds_bucket{$sel}[$rate])))" => "99 %",
            ),
            panel!("Not answered as asked", Lines, "reqps",
                "sum(rate(mcdns_dns_dropped_total{$sel}[$rate]))" => "dropped",
                "sum(rate(mcdns_dns_truncated_total{$sel}[$rate]))" => "truncated",
                "sum(rate(mcdns_dns_unsent_total{$sel}[$rate]))" => "not sent",
                "sum by (action) (rate(mcdns_rate_limited_total{$sel}[$rate]))" => "rate limit: {{action}}",
                "sum(rate(mcdns_dns_panics_total{$sel}[$rate]))" => "lost to a fault",
            ),
            panel!("Octets of answers", Lines, "Bps",
                "sum by (transport) (rate(mcdns_dns_answered_bytes_total{$sel}[$rate]))" => "{{transport}}",
            ),
            panel!("Size of an answer", Lines, "bytes",
                "histogram_quantile(0.5, sum by (le) (rate(mcdns_dns_answer_bytes_bucket{$sel}[$rate])))" => "median",
                "histogram_quantile(0.99, sum by (le) (rate(mcdns_dns_answer_bytes_bucket{$sel}[$rate])))" => "99 %",
            ),
            panel!("Connections", Lines, "cps",
                "sum by (transport) (rate(mcdns_dns_connections_total{$sel}[$rate]))" => "{{transport}}",
                "sum by (transport) (rate(mcdns_dns_connections_refused_total{$sel}[$rate]))" => "{{transport}} refused",
            ),
        ],
    },
    Row {
        title: "From change to answer",
        panels: &[
            panel!("From observations to the snapshot", Lines, "s",
                "histogram_quantile(0.5, sum by (le) (rate(mcdns_update_seconds_bucket{$sel}[$rate])))" => "median",
                "histogram_quantile(0.99, sum by (le) (rate(mcdns_update_seconds_bucket{$sel}[$rate])))" => "99 %",
            ),
            panel!("Changes", Lines, "cps",
                "sum(rate(mcdns_updates_total{$sel}[$rate]))" => "batches of observations",
                "sum(rate(mcdns_changed_names_total{$sel}[$rate]))" => "names",
            ),
            panel!("Findings", Lines, "none",
                "max by (severity) (mcdns_findings{$sel})" => "{{severity}}",
            ),
            panel!("Generation by pod", Lines, "none",
                "max by (pod) (mcdns_generation{$sel})" => "{{pod}}",
            ),
            panel!("Changes that are not on disk", Lines, "none",
                "max by (pod) (mcdns_state_waiting{$sel})" => "{{pod}}",
            ),
        ],
    },
    Row {
        title: "Secondaries",
        panels: &[
            panel!("Transfers", Lines, "cps",
                "sum by (answer) (rate(mcdns_transfers_total{$sel}[$rate]))" => "{{answer}}",
            ),
            panel!("Transfers under way", Lines, "none",
                "sum by (pod) (mcdns_transfers_under_way{$sel})" => "{{pod}}",
            ),
            panel!("Notifications", Lines, "cps",
                "sum(rate(mcdns_notify_sent_total{$sel}[$rate]))" => "sent",
                "sum(rate(mcdns_notify_acknowledged_total{$sel}[$rate]))" => "acknowledged",
                "sum(rate(mcdns_notify_failed_total{$sel}[$rate]))" => "failed",
            ),
            panel!("Refused signatures", Lines, "cps",
                "sum by (error) (rate(mcdns_tsig_failures_total{$sel}[$rate]))" => "{{error}}",
            ),
        ],
    },
    Row {
        title: "Dynamic updates and DNSSEC",
        panels: &[
            panel!("Dynamic updates", Lines, "cps",
                "sum by (zone, rcode) (rate(mcdns_dynamic_updates_total{$sel}[$rate]))" => "{{zone}} {{rcode}}",
            ),
            panel!("Dynamic records, share of the limit", Lines, "percentunit",
                "max by (zone) (mcdns_dynamic_records_bytes{$sel} / mcdns_dynamic_records_limit_bytes{$sel})" => "{{zone}}",
            ),
            panel!("Stored records and keys are readable", Lines, "none",
                "min by (zone, document) (mcdns_zone_store_up{$sel})" => "{{zone}} {{document}}",
            ),
            panel!("Signatures made", Lines, "cps",
                "sum by (zone) (rate(mcdns_dnssec_signatures_total{$sel}[$rate]))" => "{{zone}}",
            ),
            panel!("Keys and rollovers", Lines, "none",
                "min by (zone) (mcdns_dnssec_keys{$sel})" => "{{zone}} keys",
                "max by (zone, phase) (mcdns_dnssec_rollover_phase{$sel}) > 0" => "{{zone}} {{phase}}",
            ),
            panel!("Time until signatures of master files expire", Lines, "s",
                "min by (zone) (mcdns_dnssec_signature_expiry_timestamp_seconds{$sel}) - time()" => "{{zone}}",
            ),
        ],
    },
];
