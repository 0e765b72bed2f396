//! How long the failover of a small team takes while another namespace is large, busy or broken.
//!
//! Each row has two new linked sites on real API servers. It times the small team alone, and then beside the neighbour.

pub(crate) mod lookups;
mod memory;
mod team;
mod work;

use std::path::Path;

use crate::{Setup, report::Report};

/// The seconds that the small team's failover took.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Times {
    /// The median without the neighbour.
    alone: f64,
    /// The slowest time while the neighbour is active.
    beside: f64,
}

/// A description of the neighbour's activity, the seconds that it may add to a failover, and the function that measures
/// it. The function's second argument divides all sizes.
type Row = (&'static str, f64, fn(&Path, usize) -> anyhow::Result<Times>);

const ROWS: [Row; 7] = [
    ("has 12,000 hanging probes", 1.0, work::hanging_probes),
    ("creates and edits an Ingress of 5,000 hosts on 150 addresses", 1.0, work::large_ingress),
    ("creates and edits a Service of 10,000 hosts and 300 targets", 1.0, work::large_service),
    ("creates 500 policies at each site", 1.0, work::many_policies),
    ("fails over 2,500 hosts in Route 53", 2.0, work::mass_failover),
    ("has 120 names that Route 53 refuses", 2.0, work::refused_names),
    ("has 1,000 targets whose lookups get no reply", 1.0, lookups::measure_in_namespace),
];

/// Measures each row with each build. A row that fails does not stop the others.
pub(crate) fn measure(setup: &Setup, report: &mut Report) {
    let is_chosen = |what: &str| setup.selects(what);
    let divisor = if setup.small { 20 } else { 1 };
    for (what, allowance, measure) in ROWS.into_iter().filter(|(what, ..)| is_chosen(what)) {
        let what = format!("a neighbour {what}");
        report.attempt(&what, |report| {
            let times = measure(&setup.mcdns, divisor)?;
            let wanted = format!("at most {allowance} s more than alone");
            report.at_most(&what, &wanted, allowance, times.beside - times.alone, times.describe());
            Ok(())
        });
        for program in &setup.beside {
            let what = format!("{what}, with {}", program.display());
            report.attempt(&what, |report| {
                report.information(&what, measure(program, divisor)?.describe());
                Ok(())
            });
        }
    }
    if is_chosen(memory::WHAT) {
        report.attempt(memory::WHAT, |report| memory::measure(setup, divisor, report));
    }
}

impl Times {
    fn describe(self) -> String {
        let Self { alone, beside } = self;
        if beside >= team::DEADLINE.as_secs_f64() {
            return format!("none within {beside:.0} s; alone {alone:.2} s");
        }
        format!("{beside:.2} s; alone {alone:.2} s")
    }
}
