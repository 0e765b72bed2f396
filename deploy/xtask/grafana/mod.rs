//! Generates the Grafana dashboard and the alert rules, and checks that their metrics exist.
//!
//! Expressions are checked against the manual's table of metrics. A test of the root package compares that table with a
//! running server.
//!
//! To add a panel or an alert, edit `panels` or `alerts` and run `cargo xtask generate`.
//! An alert also needs a test case in `alert_cases::CASES`, and a section in the runbook.

mod alert_cases;
mod alerts;
mod dashboard;
mod panels;
mod rule;

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context, ensure};

use crate::generate::{BANNER, GeneratedFile, yaml};

pub(crate) use alert_cases::test_alerts;

/// The generated Prometheus rules.
const RULES_FILE: &str = "deploy/grafana/alerts.yaml";

/// The page with a section for each alert.
const RUNBOOK: &str = "docs/guides/alerts.md";

/// The page with the table of metrics.
const MANUAL: &str = "docs/reference/metrics.md";

/// The labels of each metric.
type MetricLabels = BTreeMap<String, Vec<String>>;

/// Generates the dashboard and the rules, both as standalone files and for the chart.
pub(crate) fn generate(workspace_root: &Path) -> anyhow::Result<Vec<GeneratedFile>> {
    let manual = fs::read_to_string(workspace_root.join(MANUAL)).with_context(|| format!("cannot read {MANUAL}"))?;
    let families = families(&manual)?;
    let dashboard = dashboard::json(&families)?;
    let rules = alerts::rules(&families)?;
    let alerts = format!("{BANNER}{}", yaml::write(&rules)?);
    Ok(vec![
        GeneratedFile::new("deploy/grafana/mcdns.json", dashboard.clone()),
        GeneratedFile::new("deploy/chart/files/mcdns.json", dashboard),
        GeneratedFile::new(RULES_FILE, alerts),
        // No banner: the chart embeds this file in the middle of a PrometheusRule.
        GeneratedFile::new("deploy/chart/files/alerts.yaml", yaml::write(&rules)?),
    ])
}

/// Parses the manual's rows `| name | labels | help |`.
fn families(manual: &str) -> anyhow::Result<MetricLabels> {
    let rows = manual.lines().filter(|line| line.starts_with("| `mcdns_"));
    let family = |row: &str| {
        let cells: Vec<&str> = row.trim_matches('|').split('|').map(str::trim).collect();
        let [name, labels, _] = cells[..] else { return None };
        let labels = labels.split(',').map(|label| label.trim().trim_matches('`').to_owned());
        let labels = labels.filter(|label| !label.is_empty()).collect();
        Some((name.trim_matches('`').to_owned(), labels))
    };
    let families: Option<MetricLabels> = rows.map(family).collect();
    let families = families.with_context(|| format!("a row of metrics in {MANUAL} does not have three cells"))?;
    ensure!(!families.is_empty(), "{MANUAL} has no metrics");
    Ok(families)
}

/// Names of metrics in an expression, as families: a histogram's series count as the histogram.
fn metric_names(expression: &str) -> Vec<String> {
    let words = expression.split(|letter: char| !(letter.is_ascii_alphanumeric() || letter == '_'));
    let series = words.filter(|word| word.starts_with("mcdns_"));
    series
        .map(|name| {
            ["_bucket", "_sum", "_count"].iter().find_map(|end| name.strip_suffix(end)).unwrap_or(name).to_owned()
        })
        .collect()
}

/// Fails if the expression uses an unknown metric, or an unknown label in `by (…)`.
fn check_expression(expression: &str, families: &MetricLabels) -> anyhow::Result<()> {
    let names = metric_names(expression);
    ensure!(!names.is_empty(), "`{expression}` names no metric");
    let mut labels = vec!["le", "job", "instance", "pod", "namespace"];
    for name in &names {
        let family = families.get(name).with_context(|| format!("`{expression}`: there is no metric {name}"))?;
        labels.extend(family.iter().map(String::as_str));
    }
    for list in expression.split("by (").skip(1).filter_map(|rest| rest.split(')').next()) {
        for label in list.split(',').map(str::trim) {
            ensure!(labels.contains(&label), "`{expression}`: no metric in it has the label {label}");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &str = "| `mcdns_dns_queries_total` | `transport` | messages that came in |\n\
        | `mcdns_up_seconds` | | histogram: since when |\n\
        | `mcdns_answers_total` | `transport`, `rcode` | answers by `RCODE` |\n";

    #[test]
    fn the_table_of_the_manual_is_read() {
        let families = families(TABLE).expect("a table");
        assert_eq!(families["mcdns_answers_total"], ["transport", "rcode"]);
        assert!(families["mcdns_up_seconds"].is_empty());
        assert!(super::families("| `mcdns_x` | broken |").is_err());
    }

    #[test]
    fn unknown_metrics_and_labels_are_rejected() {
        let families = families(TABLE).expect("a table");
        assert!(check_expression("sum by (transport) (rate(mcdns_dns_queries_total[5m]))", &families).is_ok());
        assert!(
            check_expression("histogram_quantile(0.9, sum by (le) (rate(mcdns_up_seconds_bucket[5m])))", &families)
                .is_ok()
        );
        assert!(check_expression("rate(mcdns_dns_querys_total[5m])", &families).is_err());
        assert!(check_expression("sum by (zone) (mcdns_dns_queries_total)", &families).is_err());
        assert!(check_expression("up", &families).is_err());
    }

    #[test]
    fn the_dashboard_opens_with_the_verdicts_and_collapses_the_details() {
        let generated = generate(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")).expect("a dashboard");
        let dashboard: serde_json::Value = serde_json::from_str(&generated[0].text).expect("JSON");
        let panels = dashboard["panels"].as_array().expect("panels");
        assert_eq!(metric_names(&panels[0].to_string()), ["mcdns_scope_verdict"]);
        assert!(panels.iter().filter(|panel| panel["collapsed"] != true).count() <= 15);
        let all = panels.iter().flat_map(|one| [one].into_iter().chain(one["panels"].as_array().into_iter().flatten()));
        assert!(all.zip(1..).all(|(panel, id)| panel["id"] == id), "each panel has an ID of its own");
    }
}
