//! A server in a comparison: its process, and its CPU time per query in each round.

use std::net::SocketAddr;

use anyhow::Context;

use super::load::Load;
use crate::{
    process::Server,
    report::{Report, progress},
    statistics::{median, median_and_range},
};

/// The minimum number of responses for a meaningful measurement.
const FEWEST: f64 = 100.0;

/// A server and its CPU time per query in each round.
#[derive(Debug)]
pub(crate) struct Contender {
    pub(crate) name: &'static str,
    pub(crate) server: Server,
    /// Microseconds of CPU time per query.
    pub(crate) costs: Vec<f64>,
}

impl Contender {
    pub(crate) fn new(name: &'static str, server: Server) -> Self {
        Self { name, server, costs: Vec::new() }
    }

    /// Runs the load generator `ask`, and records the CPU time per query of all the server's processes.
    pub(crate) fn measure(
        &mut self,
        round: u32,
        ask: impl FnOnce(SocketAddr) -> anyhow::Result<Load>,
    ) -> anyhow::Result<()> {
        self.measure_time(round, Server::processor_time, ask)
    }

    /// Like [`Self::measure`], but reads the CPU time from `clock`.
    pub(crate) fn measure_time(
        &mut self,
        round: u32,
        clock: impl Fn(&Server) -> anyhow::Result<f64>,
        ask: impl FnOnce(SocketAddr) -> anyhow::Result<Load>,
    ) -> anyhow::Result<()> {
        let before = clock(&self.server)?;
        let load = ask(self.server.address).with_context(|| format!("{} in round {round}", self.name))?;
        let used = clock(&self.server)? - before;
        if load.completed < FEWEST || load.lost > load.completed / 100.0 {
            anyhow::bail!("{} answered {} questions and lost {}", self.name, load.completed, load.lost);
        }
        let cost = used * 1e6 / load.completed;
        progress(format_args!(
            "round {round}: {:<8} {cost:6.2} µs, {:7.0} queries a second, {} lost",
            self.name, load.rate, load.lost
        ));
        self.costs.push(cost);
        Ok(())
    }
}

/// Returns the median of the per-round ratios.
pub(crate) fn ratio(ours: &[f64], theirs: impl Iterator<Item = f64>) -> anyhow::Result<f64> {
    let ratios: Vec<f64> = ours.iter().zip(theirs).map(|(ours, theirs)| ours / theirs).collect();
    median(&ratios).context("no round was measured")
}

/// Reports the per-round ratios, against a target if there is one.
pub(crate) fn report_ratio(report: &mut Report, what: String, ours: &[f64], theirs: &[f64], limit: Option<f64>) {
    let ratios: Vec<f64> = ours.iter().zip(theirs).map(|(ours, theirs)| ours / theirs).collect();
    let measured = format!("{} times", median_and_range(&ratios));
    match limit.zip(median(&ratios)) {
        Some((limit, ratio)) => report.at_most(what, &format!("at most {limit:.2} times"), limit, ratio, measured),
        None => report.information(what, measured),
    }
}

/// Returns the lowest value of each round across several series.
pub(crate) fn best(of: &[&[f64]]) -> Vec<f64> {
    let rounds = of.iter().map(|figures| figures.len()).min().unwrap_or_default();
    (0..rounds).map(|round| of.iter().map(|figures| figures[round]).fold(f64::INFINITY, f64::min)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_best_is_chosen_in_each_round_and_the_median_of_ratios_counts() {
        let theirs = best(&[&[4.0, 9.0, 4.0], &[8.0, 2.0, 4.0, 1.0]]);
        assert!(theirs.iter().zip([4.0, 2.0, 4.0]).all(|(one, other)| (one - other).abs() < 1e-9), "{theirs:?}");
        let ratio = ratio(&[2.0, 2.0, 3.0], theirs.into_iter()).expect("three rounds");
        assert!((ratio - 0.75).abs() < 1e-9, "{ratio}");
        assert!(best(&[]).is_empty());
    }
}
