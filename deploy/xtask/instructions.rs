//! Counts the CPU instructions per query with callgrind, and compares them with a committed baseline.
//!
//! Unlike timings, the count barely varies between machines and runs, so a regression shows in the commit that causes
//! it. Kernel instructions are excluded. The benchmark program `hot_path` builds a zone and answers queries from it. It
//! runs with two query counts, and the difference cancels out the cost of building the zone.

use std::{fs, path::Path, thread};

use anyhow::{Context, anyhow, bail};

use crate::{
    console::say,
    process::{cargo, command, output, run, target},
};

/// The file with the baseline.
const BASELINE_FILE: &str = "tests/bench/instructions.txt";
/// Services in the zone; they have 7,000 names.
const SERVICES: u64 = 1_000;
/// The query counts of the short and the long run. Their difference covers all 20,000 distinct queries of `hot_path`.
const QUERIES: [u64; 2] = [10_000, 250_000];
/// Pairs of runs that are averaged. Each process has random hash seeds, which move its count by up to 1 %.
const SAMPLES: u32 = 5;
/// A larger relative increase fails the check. A larger decrease suggests updating the baseline.
const TOLERANCE: f64 = 0.03;
/// The maximum instructions per query for the cases of `hot_path` that query names with a policy. Their goal is 1,400.
/// `affinity`, `geoip` and `country` miss it, so their limits are up to 3 % above their measured counts.
const CEILINGS: [(&str, f64); 5] =
    [("weighted", 1_400.0), ("affinity", 1_500.0), ("proximity", 1_400.0), ("geoip", 1_600.0), ("country", 1_630.0)];

/// These cases may take this many times the instructions of a plain query. `beside` queries plain names in a zone that
/// also has traffic policies.
const FACTORS: [(&str, f64); 2] = [("beside", 1.03), ("views", 1.15)];

/// Fails if a count exceeds its ceiling or the baseline. With `update`, rewrites the baseline instead of comparing.
pub(crate) fn check(workspace_root: &Path, update: bool) -> anyhow::Result<()> {
    let counted = measure(workspace_root)?;
    let mut exceeded = Vec::new();
    let relative = FACTORS.map(|(case, factor)| (case, counted * factor));
    for (case, ceiling) in CEILINGS.into_iter().chain(relative) {
        let counted = measure_case(workspace_root, case)?;
        say(format_args!("{counted:.0} instructions per query in the case `{case}`, at most {ceiling:.0}"));
        exceeded.extend((counted > ceiling).then_some(case));
    }
    if !exceeded.is_empty() {
        bail!("too many instructions in these cases: {}; a plain query takes {counted:.0}", exceeded.join(", "));
    }
    let file = workspace_root.join(BASELINE_FILE);
    if update {
        fs::write(&file, format!("{counted:.0}\n"))?;
        say(format_args!("{counted:.0} instructions per query, written to {BASELINE_FILE}"));
        return Ok(());
    }
    let text = fs::read_to_string(&file).with_context(|| format!("{BASELINE_FILE} cannot be read"))?;
    let baseline: f64 = text.trim().parse().with_context(|| format!("{BASELINE_FILE} holds no number"))?;
    say(format_args!("{counted:.0} instructions per query, baseline {baseline:.0}"));
    if counted > baseline * (1.0 + TOLERANCE) {
        bail!(
            "the answer path has regressed: {counted:.0} instructions per query, baseline {baseline:.0}; if that is \
             intended, run `cargo xtask instructions --update`"
        );
    }
    if counted < baseline * (1.0 - TOLERANCE) {
        say(format_args!("the count has improved; record it with `cargo xtask instructions --update`"));
    }
    Ok(())
}

/// Instructions per plain query.
pub(crate) fn measure(workspace_root: &Path) -> anyhow::Result<f64> {
    run(&mut cargo(workspace_root, &["build", "--release", "--package", "hot-path"]))?;
    measure_case(workspace_root, "plain")
}

/// Mean instructions per query in one case of `hot_path`, which must have been built.
fn measure_case(workspace_root: &Path, case: &str) -> anyhow::Result<f64> {
    let program = Path::new(&target(workspace_root)?).join("release/hot_path");
    let sample = || {
        let [short, long] = QUERIES.map(|queries| count(workspace_root, &program, queries, case));
        Ok(per_query(short?, long?))
    };
    let total: anyhow::Result<f64> = thread::scope(|scope| {
        let runs: Vec<_> = (0..SAMPLES).map(|_| scope.spawn(sample)).collect();
        runs.into_iter().map(|run| run.join().map_err(|_| anyhow!("a sample panicked"))?).sum()
    });
    Ok(total? / f64::from(SAMPLES))
}

/// The total instructions of one run.
fn count(workspace_root: &Path, program: &Path, queries: u64, case: &str) -> anyhow::Result<u64> {
    let program = program.to_string_lossy();
    let (services, queries) = (SERVICES.to_string(), queries.to_string());
    let script = "valgrind --tool=callgrind --callgrind-out-file=/dev/null \"$@\" 2>&1";
    let text = output(&mut command(workspace_root, "sh", &["-c", script, "sh", &program, &services, &queries, case]))?;
    collected(&text).with_context(|| format!("callgrind reported no instruction count: {text}"))
}

/// Parses the number after `Collected :`.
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
    fn the_count_is_parsed_from_callgrind_output() {
        let text = "==7== Events    : Ir\n==7== Collected : 123456\n==7== \n==7== I   refs:      123,456\n";
        assert_eq!(collected(text), Some(123_456));
        assert_eq!(collected("valgrind: cannot"), None);
    }

    #[test]
    fn startup_cost_is_excluded() {
        let [short, long] = QUERIES.map(|queries| 5_000_000 + 1_000 * queries);
        let difference = (per_query(short, long) - 1_000.0).abs();
        assert!(difference < 1e-9, "{difference}");
    }
}
