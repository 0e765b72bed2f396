//! The conditions of alerts, and their form in a Prometheus rule file.
//!
//! A "problem" is a series of the metric `mcdns_problem`. A rule "covers" the problems that it reports, and catch-all
//! rules report the rest.

use serde_json::{Value, json};

use super::RUNBOOK;

/// An alert that needs an operator's action. The runbook has a section with its name.
pub(super) struct Alert {
    pub(super) name: &'static str,
    /// What is wrong. The rendered summary puts the affected object before this text.
    pub(super) summary: &'static str,
    /// The operator's first step.
    pub(super) description: &'static str,
    pub(super) rules: Vec<Rule>,
}

/// One condition of an alert. It is a warning unless it is made [critical](Rule::critical).
pub(super) struct Rule {
    /// The query. `$site` expands to the scrape labels that all replicas share, and `$pod` to those of one replica.
    expression: String,
    wait: &'static str,
    severity: &'static str,
    scope: &'static str,
    /// Templates for the alert labels `subject` and `reason`; `None` if the query result already has the label.
    subject: Option<&'static str>,
    reason: Option<&'static str>,
    /// Matchers for the series of `mcdns_problem` that this rule reports.
    covered: Option<&'static str>,
}

impl Rule {
    fn new(wait: &'static str, expression: String) -> Self {
        Self {
            expression,
            wait,
            severity: "warning",
            scope: "installation",
            subject: None,
            reason: None,
            covered: None,
        }
    }

    /// Fires for each problem of the installation that has these label matchers.
    pub(super) fn problems(wait: &'static str, matchers: &'static str) -> Self {
        Self::each_problem(wait, &problem(matchers)).covers(matchers)
    }

    /// Fires for each problem of this severity that none of `alerts` covers, so that a new reason is never silent.
    pub(super) fn other_problems(wait: &'static str, severity: &str, alerts: &[Alert]) -> Self {
        let own = format!("severity='{severity}'");
        let covered = alerts.iter().flat_map(|alert| &alert.rules).filter_map(|rule| rule.covered);
        let covered = covered.filter(|matchers| matchers.contains(&own) || !matchers.contains("severity="));
        let series: Vec<String> = [problem(&own)].into_iter().chain(covered.map(problem)).collect();
        Self::each_problem(wait, &series.join(" unless "))
    }

    fn each_problem(wait: &'static str, series: &str) -> Self {
        Self::new(wait, format!("max by ($site, check, subject, reason) ({series})"))
    }

    /// Fires for each workload in `series`. Alertmanager routes by the label `namespace`, so that label is set to the
    /// workload's namespace instead of that of the scraped Pod. The Prometheus Operator's `enforcedNamespaceLabel`
    /// overwrites it again, so the alert also keeps `workload_namespace`.
    pub(super) fn workloads(wait: &'static str, series: &str) -> Self {
        let series = format!("label_replace({series}, 'namespace', '$1', 'workload_namespace', '(.*)')");
        let labels = "job, namespace, workload_namespace, workload_kind, workload, reason";
        Self {
            scope: "namespace",
            subject: Some("{{ $labels.workload_kind }} {{ $labels.namespace }}/{{ $labels.workload }}"),
            ..Self::new(wait, format!("max by ({labels}) ({series})"))
        }
    }

    /// Fires for each result of an expression.
    pub(super) fn metric(wait: &'static str, subject: &'static str, reason: &'static str, expression: &str) -> Self {
        Self { subject: Some(subject), ..Self::new(wait, expression.to_owned()) }.reason(reason)
    }

    pub(super) fn reason(self, reason: &'static str) -> Self {
        Self { reason: Some(reason), ..self }
    }

    pub(super) fn critical(self) -> Self {
        Self { severity: "critical", ..self }
    }

    /// Declares that this rule reports the problems with these label matchers, so that the catch-all rules skip them.
    pub(super) fn covers(self, matchers: &'static str) -> Self {
        Self { covered: Some(matchers), ..self }
    }

    /// Suppresses the rule while the site has a problem with these label matchers, which has a more specific alert.
    pub(super) fn unless(self, matchers: &str) -> Self {
        Self { expression: format!("{} unless on ($site) {}", self.expression, problem(matchers)), ..self }
    }

    /// The expression in Prometheus's syntax. `$covered` becomes the problems that the rule covers.
    pub(super) fn expression(&self) -> String {
        let expression = self.expression.replace("$covered", &self.covered.map_or_default(problem));
        expression.replace("$pod", "$site, instance, pod").replace("$site", "job, namespace")
    }

    pub(super) fn render(&self, alert: &Alert) -> Value {
        let mut labels = json!({"severity": self.severity, "scope": self.scope});
        // Prometheus does not let annotations read the labels that a rule adds, so the summary repeats their templates.
        let [subject, reason] = [("subject", self.subject), ("reason", self.reason)].map(|(label, template)| {
            let Some(template) = template else { return ["{{ $labels.", label, " }}"].concat() };
            labels[label] = json!(template);
            template.to_owned()
        });
        json!({"alert": alert.name, "expr": self.expression(), "for": self.wait, "labels": labels, "annotations": {
            "summary": format!("{subject}: {} ({reason})", alert.summary),
            "description": alert.description,
            "runbook_url": format!("{RUNBOOK}#{}", alert.name.to_lowercase()),
        }})
    }
}

fn problem(matchers: &str) -> String {
    format!("mcdns_problem{{{matchers}}}")
}
