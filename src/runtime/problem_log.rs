//! Logs when each problem begins and ends. Only root causes are logged as warnings, once for each severity. A problem
//! that several names of a workload share is logged once.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use mcdns_model::{
    check::{Finding, Reason, Severity},
    collections::{SortedMap, SortedSet},
};

use crate::{
    Commit, RuntimeHandle, SourceId, State, Subscriber,
    problems::{Identity, Problem, ProblemList},
};

/// The grace period before a problem is logged as a warning, for problems that are normal during startup or a first
/// read.
const SETTLE_TIME: Duration = Duration::from_secs(30);

/// Logs each finding as a warning, or at info level if that is its severity.
pub fn log_findings(findings: &[Finding]) {
    for finding in findings {
        log("new finding", finding.severity != Severity::Info, finding, None);
    }
}

fn log(event: &str, is_warning: bool, diagnostic: &Finding, problem: Option<&Problem>) {
    let object = problem.map_or_else(|| diagnostic.object.clone(), Problem::shown_object);
    let finding = Finding { help: None, object, ..diagnostic.clone() };
    macro_rules! emit {
        ($level:ident) => {
            tracing::$level!(
                finding = %finding,
                code = diagnostic.code.as_str(),
                reason = problem.map(|one| one.reason.as_str()),
                severity = %diagnostic.severity,
                subject = diagnostic.object,
                namespace = problem.and_then(Problem::namespace),
                help = diagnostic.help.as_deref(),
                "{event}"
            )
        };
    }
    if is_warning { emit!(warn) } else { emit!(info) }
}

/// The subscriber that logs the list of problems.
pub struct ProblemLog {
    runtime: RuntimeHandle,
    logs_initial: bool,
    started: Instant,
    list: Arc<ProblemList>,
    /// When each problem began, and the worst severity that it has had a warning for.
    open: SortedMap<Identity, (Instant, Severity)>,
}

impl ProblemLog {
    /// Creates the subscriber. With `logs_initial` false, the problems found at startup are not logged, because the
    /// caller prints them.
    pub fn new(runtime: RuntimeHandle, logs_initial: bool) -> Self {
        Self { runtime, logs_initial, started: Instant::now(), list: Arc::default(), open: SortedMap::new() }
    }

    /// Whether the problem is only the moment for which every server is unready after its start. In a terminal, logging
    /// that as an error would alarm the user.
    fn is_part_of_startup(&self, problem: &Problem) -> bool {
        problem.reason == Reason::ServerNotReady && !self.logs_initial && self.started.elapsed() < SETTLE_TIME
    }

    /// Returns whether the problem should be logged as a warning now, and if so records that it was.
    fn take_warning(&mut self, problem: &Problem, now: Instant) -> bool {
        if problem.severity == Severity::Info {
            return false;
        }
        let (since, warned) = self.open.entry(problem.identity()).or_insert((now, Severity::Info));
        let is_settled = match problem.reason {
            // Every new installation has these until it is set up.
            Reason::NoMembers | Reason::NoZones => false,
            Reason::SourceStale
            | Reason::MemberOutdated
            | Reason::MemberUnread
            | Reason::NamesUnknown
            | Reason::ZoneNotCompared
            | Reason::AddressPending => now >= *since + SETTLE_TIME,
            _ => problem.place.is_some() || now >= self.started + SETTLE_TIME,
        };
        let is_due = is_settled && problem.parent.is_none() && problem.severity < *warned;
        if is_due {
            *warned = problem.severity;
        }
        is_due
    }
}

impl Subscriber for ProblemLog {
    fn commit(&mut self, commit: &Commit, _: &State) {
        let list = self.runtime.problems();
        if Arc::ptr_eq(&list, &self.list) {
            return;
        }
        // The end of `PublishersNotStarted` is not logged, because the publishers log their own start.
        for problem in commit.ended_problems.iter().filter(|one| one.reason != Reason::PublishersNotStarted) {
            let has_warned = self.open.remove(&problem.identity()).is_some_and(|(_, warned)| warned != Severity::Info);
            if (self.is_part_of_startup(problem) || problem.is_repeat()) && !has_warned {
                continue;
            }
            let finding = Finding { help: None, ..problem.diagnostic.clone() };
            log("finding ended", false, &finding, Some(problem));
        }
        let new: SortedSet<_> = commit.new_problems.iter().map(|one| &one.diagnostic).collect();
        // The code that loads the settings logs their findings.
        for problem in list.iter().filter(|one| one.source != SourceId::SETTINGS && !one.is_repeat()) {
            let is_new = new.contains(&problem.diagnostic) && !self.is_part_of_startup(problem);
            let is_warning = self.take_warning(problem, Instant::now());
            if (is_new || is_warning) && (self.logs_initial || !commit.initial) {
                log(if is_new { "new finding" } else { "finding persists" }, is_warning, problem, Some(problem));
            }
        }
        self.list = list;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::problems::Topic;

    #[test]
    fn a_cause_gets_one_warning_once_the_start_has_settled() {
        for (reason, parent, expected) in [
            (Reason::ClusterNotReady, None, [false, true, false]),
            (Reason::SourceStale, None, [false, false, true]),
            (Reason::WatchFailing, Some(0), [false; 3]),
        ] {
            let diagnostic = Finding::new(reason, "");
            let problem = Problem { check: Topic::Members, parent, ..Problem::new(SourceId::ENGINE, diagnostic) };
            let mut log = ProblemLog::new(RuntimeHandle::new().0, true);
            let times = [10, 30, 40].map(|seconds| log.started + Duration::from_secs(seconds));
            assert_eq!(times.map(|now| log.take_warning(&problem, now)), expected, "{reason:?}");
        }
    }
}
