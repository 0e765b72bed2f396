//! The list of problems as metrics. Only problems that need an alert have series, so that each owner hears of an
//! outage once.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_model::{
    ObjectRef,
    check::{Cause, Severity},
};
use mcdns_runtime::internal::{Audience, Problem, ProblemList, Topic};

use crate::Families;

const MAX_INSTALLATION_SERIES: usize = 100;
const MAX_WORKLOAD_SERIES: usize = 500;

/// Appends the families.
pub(crate) fn collect(list: &ProblemList, families: &mut Families) {
    let mut family = families.gauge("mcdns_findings", "Current findings, by severity");
    for severity in [Severity::Error, Severity::Info, Severity::Warning] {
        let count = list.iter().filter(|one| one.severity == severity).count();
        family.value(&[("severity", &severity.to_string())], count as u64);
    }
    let mut family = families.gauge("mcdns_verdict", "The verdict of each check: 0 ok, 1 warning, 2 error");
    for (check, verdict) in list.check_verdicts(&Audience::All) {
        family.value(&[("check", &check)], verdict as u64);
    }
    let verdicts = list.verdicts();
    families
        .gauge("mcdns_scope_verdict", "The verdict of the installation, and that of all namespaces")
        .value(&[("scope", "installation")], verdicts.installation as u64)
        .value(&[("scope", "namespaces")], verdicts.namespaces as u64);

    let (mut installation, mut workloads) = (BTreeSet::new(), BTreeMap::new());
    for problem in list.iter().filter(|one| one.needs_alert()) {
        let rank = (problem.severity, problem.reason.as_str());
        if let Some(workload) = workload(problem) {
            let worst = workloads.entry(workload).or_insert(rank);
            *worst = rank.min(*worst);
        } else {
            installation.insert((rank, problem.check.name(), subject(problem)));
        }
    }
    let mut family = families.gauge("mcdns_problem", "Problems of the installation; at most 100, errors first");
    for ((severity, reason), check, subject) in installation.iter().take(MAX_INSTALLATION_SERIES) {
        family.value(
            &[("check", check), ("reason", reason), ("subject", subject), ("severity", &severity.to_string())],
            1,
        );
    }
    let mut workloads: Vec<_> = workloads.into_iter().collect();
    workloads.sort_by_key(|(_, (severity, _))| *severity);
    let mut family =
        families.gauge("mcdns_workload_problem", "The worst problem of each workload; at most 500, errors first");
    for &([namespace, kind, name], (severity, reason)) in workloads.iter().take(MAX_WORKLOAD_SERIES) {
        let severity = severity.to_string();
        let labels = [
            ("workload_namespace", namespace),
            ("workload_kind", kind),
            ("workload", name),
            ("reason", reason),
            ("severity", &severity),
        ];
        family.value(&labels, 1);
    }
    families
        .gauge("mcdns_problems_omitted", "Problems beyond the limits on series")
        .value(&[("scope", "installation")], installation.len().saturating_sub(MAX_INSTALLATION_SERIES) as u64)
        .value(&[("scope", "namespaces")], workloads.len().saturating_sub(MAX_WORKLOAD_SERIES) as u64);
}

/// The namespace, kind and name of the object, for a problem of a namespace.
fn workload(problem: &Problem) -> Option<[&str; 3]> {
    let subject = problem.subject.as_ref()?;
    let kind = match subject {
        ObjectRef::Record(record) => record.kind_name(),
        ObjectRef::UnknownKind { kind, .. } => kind,
        _ => subject.key()?.kind.as_str(),
    };
    Some([problem.namespace()?, kind, subject.name()?.1])
}

/// Names what a problem is about, without any part of its message.
fn subject(problem: &Problem) -> String {
    match (&problem.check, &problem.dns_name, &problem.object, &problem.cause) {
        (Topic::Publisher(publisher), Some(zone), ..) => format!("{zone} at {publisher}"),
        (_, _, Some(object), _) => object.clone(),
        (.., Some(Cause::Site(site))) => format!("Site {site}"),
        (check, ..) => problem.place.as_ref().map_or_else(|| check.name(), |place| place.file.to_string()),
    }
}
