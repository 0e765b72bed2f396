//! The control plane: from what API servers say to what is answered.
//!
//! ```text
//!   real:      etcd ── 5 API servers ── mcdns          how long a change takes, with everything that is real
//!   served:    this program ── TLS ── mcdns            what mcdns itself needs, with API servers that cost it nothing
//!   growth:    the same, with more and more members    what one more member costs
//!   leader:    a real host, simulated members          memory and writes, for `discovery`, `writes` and `churn`
//! ```
//!
//! mcdns is a process of its own in each, so that its time and memory are its own.

mod agents;
mod cases;
pub(crate) mod churn;
pub(crate) mod discovery;
mod federation;
mod growth;
mod leader;
pub(crate) mod member_checks;
mod meter;
mod real;
mod served;
pub(crate) mod site_report;
pub(crate) mod sites;
pub(crate) mod trial;
pub(crate) mod updates;
pub(crate) mod writes;

use crate::{Setup, report::Report};

/// Measures each part; one that cannot be measured stops no other.
pub(crate) fn measure(setup: &Setup, report: &mut Report) {
    report.attempt("API write to changed answer", |report| real::measure(setup, report));
    report.attempt("start, change and rest of the control plane", |report| served::measure(setup, report));
    report.attempt("more members", |report| growth::measure(setup, report));
}
