//! Exports the current problems as metrics. Only problems that need an alert get a series, so that one outage alerts
//! each owner (the operators, or a namespace's team) once.

use std::collections::BTreeSet;

use mcdns_model::{
    ObjectRef,
    check::{Cause, Severity},
    collections::{SortedMap, SortedSet, StableSort as _},
    turns::in_turns,
};
use mcdns_runtime::{Audience, Problem, ProblemList, Topic};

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

    let mut installation = SortedSet::new();
    let mut workloads = SortedMap::new();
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
    let selected = select(&installation, |((severity, reason), ..)| (*reason, *severity), MAX_INSTALLATION_SERIES);
    for ((severity, reason), check, subject) in selected {
        family.value(
            &[("check", check), ("reason", reason), ("subject", subject), ("severity", &severity.to_string())],
            1,
        );
    }
    let selected = select(&workloads, |([namespace, ..], (severity, _))| (*namespace, *severity), MAX_WORKLOAD_SERIES);
    let mut family =
        families.gauge("mcdns_workload_problem", "The worst problem of each workload; at most 500, errors first");
    for (&[namespace, kind, name], &(severity, reason)) in selected {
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

/// Selects up to `limit` problems. `describe` returns the group of a problem, such as its namespace, and its severity.
///
/// The worst problem of each group comes first, so that no group silences another. Further errors follow, and then
/// further warnings, with the groups taking turns.
fn select<'a, T>(
    problems: impl IntoIterator<Item = T>,
    describe: impl Fn(&T) -> (&'a str, Severity),
    limit: usize,
) -> Vec<T> {
    let mut problems: Vec<T> = problems.into_iter().collect();
    problems.stable_sort_by_key(|problem| describe(problem).1);
    if problems.len() <= limit {
        return problems;
    }
    let mut seen = BTreeSet::new();
    let (worst, rest): (Vec<T>, Vec<T>) = problems.into_iter().partition(|one| seen.insert(describe(one).0));
    let mut rest: Vec<T> = in_turns(rest, |problem| describe(problem).0.into()).collect();
    rest.stable_sort_by_key(|problem| describe(problem).1);
    worst.into_iter().chain(rest).take(limit).collect()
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

/// Returns the value of the label `subject`. It contains no part of the message, so that the label stays bounded.
fn subject(problem: &Problem) -> String {
    match (&problem.check, &problem.dns_name, &problem.object, &problem.cause) {
        (Topic::Publisher(publisher), Some(zone), ..) => format!("{zone} at {publisher}"),
        (_, _, Some(object), _) => object.clone(),
        (.., Some(Cause::Site(site))) => format!("Site {site}"),
        (check, ..) => problem.place.as_ref().map_or_else(|| check.name(), |place| place.file.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_errors_of_one_namespace_leave_a_series_for_every_other() {
        let previews = std::iter::repeat_n(("ci", Severity::Error), 600);
        let others = [("shop", Severity::Warning), ("shop", Severity::Warning), ("web", Severity::Error)];
        let selected = select(previews.chain(others).chain([others[2]]), |problem| *problem, 500);
        let count = |namespace| selected.iter().filter(|(other, _)| *other == namespace).count();
        assert_eq!(["ci", "shop", "web"].map(count), [497, 1, 2]);
    }
}
