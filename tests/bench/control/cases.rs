//! Runs cases with each build of mcdns.

use std::{panic::resume_unwind, path::Path, thread};

use anyhow::ensure;

use crate::{Setup, report::Report};

/// A scenario whose preparation returns a `T`.
pub(super) struct Case<T> {
    pub(super) name: &'static str,
    /// The number of Services, unless the benchmark names another unit. `--small` divides it by ten.
    pub(super) size: u32,
    pub(super) prepare: fn(&Setup, &Path, u32) -> anyhow::Result<T>,
    pub(super) measure: fn(&mut T, &mut Rows<'_>) -> anyhow::Result<()>,
}

/// The results of one case with one build.
pub(super) struct Rows<'a> {
    report: &'a mut Report,
    title: &'a str,
    has_targets: bool,
}

impl Rows<'_> {
    /// Adds a row. The limit applies only to the build under test.
    pub(super) fn add(&mut self, what: &str, value: f64, unit: &str, limit: Option<f64>) {
        let digits = if value < 100.0 && value.fract() != 0.0 { 2 } else { 0 };
        let (what, measured) = (format!("{}: {what}", self.title), format!("{value:.digits$} {unit}"));
        match limit.filter(|_| self.has_targets) {
            Some(limit) => self.report.at_most(what, &format!("at most {limit} {unit}"), limit, value, measured),
            None => self.report.information(what, measured),
        }
    }
}

/// Prepares all selected cases at once, because they mostly wait for the write rate. Then measures one at a time.
pub(super) fn run<T: Send>(setup: &Setup, cases: &[Case<T>], report: &mut Report) -> anyhow::Result<()> {
    run_with_unit(setup, cases, "Services", report)
}

/// Like [`run`], for cases whose size counts something else.
pub(super) fn run_with_unit<T: Send>(
    setup: &Setup,
    cases: &[Case<T>],
    unit: &str,
    report: &mut Report,
) -> anyhow::Result<()> {
    let is_wanted = |case: &&Case<T>| setup.selects(case.name);
    let prepared: Vec<_> = thread::scope(|scope| {
        let mut threads = Vec::new();
        for case in cases.iter().filter(is_wanted) {
            let size = if setup.small { case.size / 10 } else { case.size };
            for program in [&setup.mcdns].into_iter().chain(&setup.beside) {
                threads.push(((case, size, program), scope.spawn(move || (case.prepare)(setup, program, size))));
            }
        }
        threads.into_iter().map(|(run, thread)| (run, thread.join())).collect()
    });
    ensure!(!prepared.is_empty(), "no shape matches: {:?}", cases.iter().map(|case| case.name).collect::<Vec<_>>());
    for ((case, size, program), result) in prepared {
        let has_targets = *program == setup.mcdns;
        let build = if has_targets { String::new() } else { format!(", {}", program.display()) };
        let title = format!("{}, {size} {unit}{build}", case.name);
        report.attempt(&title, |report| {
            let mut prepared = result.unwrap_or_else(|panic| resume_unwind(panic))?;
            (case.measure)(&mut prepared, &mut Rows { report, title: &title, has_targets })
        });
    }
    Ok(())
}
