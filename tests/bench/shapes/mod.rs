//! What the lists that one namespace controls cost the server, and the other namespaces.
//!
//! Each shape runs valid and invalid, at a tenth of its limit and at the limit, in a new server on a directory.

mod objects;
mod trial;

use self::{
    objects::{Input, SHAPES, Shape, Validity},
    trial::Cost,
};
use crate::{Setup, report::Report};

/// How much more ten times the size may cost.
const MAX_GROWTH: f64 = 15.0;
const MAX_ADDED_MEBIBYTES: f64 = 100.0;
const MAX_ADDED_MILLISECONDS: f64 = 50.0;
/// Less CPU time than this cannot be told from the noise.
const MIN_PROCESSOR_SECONDS: f64 = 0.02;

/// Measures each shape. A shape that fails does not stop the others.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let is_chosen = |shape: &&Shape| setup.selects(shape.what);
    let alone = trial::run(&setup.mcdns, &Input::default())?;
    for shape in SHAPES.iter().filter(is_chosen) {
        let size = if setup.small { shape.limit / 10 } else { shape.limit };
        for validity in [Validity::Valid, Validity::Invalid] {
            let what = format!("{size} {}, {}", shape.what, validity.as_str());
            report.attempt(&what, |report| {
                let tenth = trial::run(&setup.mcdns, &(shape.build)(size / 10, validity))?;
                let full = trial::run(&setup.mcdns, &(shape.build)(size, validity))?;
                add_rows(report, &what, &tenth.beyond(&alone), &full.beyond(&alone));
                Ok(())
            });
        }
    }
    Ok(())
}

fn add_rows(report: &mut Report, what: &str, tenth: &Cost, full: &Cost) {
    let growth = full.processor_seconds / tenth.processor_seconds.max(MIN_PROCESSOR_SECONDS);
    report.at_most(
        format!("{what}: CPU time"),
        &format!("at most {MAX_GROWTH} times that of a tenth"),
        MAX_GROWTH,
        growth,
        format!("{growth:.1} times: {:.2} s", full.processor_seconds),
    );
    report.at_most(
        format!("{what}: added peak"),
        &format!("at most {MAX_ADDED_MEBIBYTES} MiB"),
        MAX_ADDED_MEBIBYTES,
        full.peak_mebibytes,
        format!("{:.0} MiB; a tenth {:.0} MiB", full.peak_mebibytes, tenth.peak_mebibytes),
    );
    report.at_most(
        format!("{what}: added delay of another namespace's failover"),
        &format!("at most {MAX_ADDED_MILLISECONDS} ms"),
        MAX_ADDED_MILLISECONDS,
        full.failover_milliseconds,
        format!("{:.0} ms; a tenth {:.0} ms", full.failover_milliseconds, tenth.failover_milliseconds),
    );
    report.information(format!("{what}: added log"), format!("{} bytes; a tenth {}", full.log_bytes, tenth.log_bytes));
}
