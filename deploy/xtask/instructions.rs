//! Instructions that the answer path spends on a query, counted by callgrind and held against the number on file.
//!
//! Unlike times, they hardly differ from machine to machine and from run to run, so that a change which makes every
//! query dearer is seen where it is made. The kernel's are not among them. The program `hot_path` is run with two
//! numbers of queries, and the difference divided, so that building the zone does not count.

use std::{fs, path::Path, thread};

use anyhow::{Context, anyhow, bail};

use crate::{
    console::say,
    process::{cargo, command, output, run, target},
};

/// The number on file.
const ON_FILE: &str = "tests/bench/instructions.txt";
/// Services in the zone; they have 7,000 names.
const SERVICES: u64 = 1_000;
/// Queries of the short run and of the long one. All 20,000 questions of `hot_path` are asked in between.
const QUERIES: [u64; 2] = [10_000, 250_000];
/// Pairs of runs that are averaged. Each process has random hash seeds, which move its count by up to 1 %.
const SAMPLES: u32 = 5;
/// A rise above this share fails (and a fall below it asks for a new number on file).
const TOLERANCE: f64 = 0.03;
/// The other cases of `hot_path`, each with the most instructions that it may take. The target for steered
/// answers is 1,400; `affinity` and `geoip` miss it, and their ceilings are 3 % above their counts.
const CEILINGS: [(&str, f64); 5] =
    [("beside", 1_070.0), ("weighted", 1_400.0), ("affinity", 1_500.0), ("proximity", 1_400.0), ("geoip", 1_600.0)];

/// The case `views` may take this many times the instructions of a plain query.
const VIEWS_FACTOR: f64 = 1.15;

/// Counts, and fails if there are clearly more than on file; `update` writes the new number instead.
pub(crate) fn check(top: &Path, update: bool) -> anyhow::Result<()> {
    let counted = counted(top)?;
    let mut exceeded = Vec::new();
    for (case, ceiling) in CEILINGS.into_iter().chain([("views", counted * VIEWS_FACTOR)]) {
        let counted = counted_for(top, case)?;
        say(format_args!("{counted:.0} instructions per query in the case `{case}`, at most {ceiling:.0}"));
        exceeded.extend((counted > ceiling).then_some(case));
    }
    if !exceeded.is_empty() {
        bail!("too many instructions in these cases: {}; a plain query takes {counted:.0}", exceeded.join(", "));
    }
    let file = top.join(ON_FILE);
    if update {
        fs::write(&file, format!("{counted:.0}\n"))?;
        say(format_args!("{counted:.0} instructions per query, written to {ON_FILE}"));
        return Ok(());
    }
    let text = fs::read_to_string(&file).with_context(|| format!("{ON_FILE} cannot be read"))?;
    let known: f64 = text.trim().parse().with_context(|| format!("{ON_FILE} holds no number"))?;
    say(format_args!("{counted:.0} instructions per query, {known:.0} on file"));
    if counted > known * (1.0 + TOLERANCE) {
        bail!(
            "the answer path got dearer: {counted:.0} instructions per query, and {known:.0} on file; if that is what \
             it has to cost, write it down with `cargo xtask instructions --update`"
        );
    }
    if counted < known * (1.0 - TOLERANCE) {
        say(format_args!("that is less: keep it so with `cargo xtask instructions --update`"));
    }
    Ok(())
}

/// Instructions per plain query.
pub(crate) fn counted(top: &Path) -> anyhow::Result<f64> {
    run(&mut cargo(top, &["build", "--release", "--package", "hot-path"]))?;
    counted_for(top, "plain")
}

/// Mean instructions per query in one case of `hot_path`, which must have been built.
fn counted_for(top: &Path, case: &str) -> anyhow::Result<f64> {
    let program = Path::new(&target(top)?).join("release/hot_path");
    let sample = || {
        let [short, long] = QUERIES.map(|queries| count(top, &program, queries, case));
        Ok(per_query(short?, long?))
    };
    let total: anyhow::Result<f64> = thread::scope(|scope| {
        let runs: Vec<_> = (0..SAMPLES).map(|_| scope.spawn(sample)).collect();
        runs.into_iter().map(|run| run.join().map_err(|_| anyhow!("a sample panicked"))?).sum()
    });
    Ok(total? / f64::from(SAMPLES))
}

/// Instructions of one whole run.
fn count(top: &Path, program: &Path, queries: u64, case: &str) -> anyhow::Result<u64> {
    let program = program.to_string_lossy();
    let (services, queries) = (SERVICES.to_string(), queries.to_string());
    let script = "valgrind --tool=callgrind --callgrind-out-file=/dev/null \"$@\" 2>&1";
    let text = output(&mut command(top, "sh", &["-c", script, "sh", &program, &services, &queries, case]))?;
    collected(&text).with_context(|| format!("callgrind says nothing of instructions: {text}"))
}

/// The number behind `Collected :`.
fn collected(text: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.split_once("Collected :"))?;
    line.1.trim().parse().ok()
}

#[expect(clippy::cast_precision_loss, reason = "counts of instructions are far below what a double holds exactly")]
fn per_query(short: u64, long: u64) -> f64 {
    long.saturating_sub(short) as f64 / (QUERIES[1] - QUERIES[0]) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_callgrind_counted_is_read() {
        let text = "==7== Events    : Ir\n==7== Collected : 123456\n==7== \n==7== I   refs:      123,456\n";
        assert_eq!(collected(text), Some(123_456));
        assert_eq!(collected("valgrind: cannot"), None);
    }

    #[test]
    fn what_the_start_costs_does_not_count() {
        let [short, long] = QUERIES.map(|queries| 5_000_000 + 1_000 * queries);
        let difference = (per_query(short, long) - 1_000.0).abs();
        assert!(difference < 1e-9, "{difference}");
    }
}
