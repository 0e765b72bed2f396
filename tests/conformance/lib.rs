//! Tests a name server for conformance with the RFCs, using only DNS messages over the network.
//!
//! ```text
//!   cases/rfcNNNN.txt ──► script ──► client ──► server ──► reply ──► compare ──► report
//!   (RFC quotation, query,           (UDP, TCP, TSIG)      (text)    (expected against actual)
//!    expected response)
//! ```
//!
//! Every case quotes the RFC text that requires its behaviour. All servers load the same zone files (`zones/`) and get
//! the same queries. The reference servers (NSD, Knot and BIND) validate the cases: a wrong case fails against them.
//!
//! If a reference server is known to deviate, the case names it and gives the reason. That server must then deviate, so
//! an outdated `deviates` line fails too. If all reference servers deviate, the case explains why mcdns differs from
//! them. mcdns may deviate only from a SHOULD, and the case must give the reason.
//!
//! This crate uses none of mcdns's code to encode or parse messages, so that mcdns is not tested against itself.

pub mod client;
pub mod compare;
pub mod controls;
pub mod draft;
pub mod name;
pub mod own;
pub mod reply;
pub mod script;
pub mod secondaries;
pub mod tsig;
pub mod zones;

mod question;
mod rdata;
mod words;

use std::{fmt, net::SocketAddr};

use anyhow::Context;

pub use script::{Case, Who};

/// A server under test.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// The implementation, which selects the `deviates` lines that apply.
    pub who: Who,
    /// The server's UDP and TCP address.
    pub address: SocketAddr,
    /// True if the known deviations were observed with this version of the server. With another version, a case that
    /// lists a deviation passes whether or not the server deviates.
    pub notes_hold: bool,
}

/// The results of a run.
#[derive(Debug, Default)]
pub struct Report {
    /// The number of cases that passed, including those with a known deviation.
    pub passed: usize,
    /// The failed cases, each with the expected and the actual response in presentation format.
    pub failures: Vec<Failure>,
}

/// A failed case.
#[derive(Debug)]
pub struct Failure {
    /// The file and line of the case, such as `rfc1035.txt:12`.
    pub place: String,
    /// Title of the case.
    pub title: String,
    /// A description of the expected and the actual response.
    pub story: String,
}

/// Returns all cases, in file order.
///
/// # Errors
/// Fails if a case cannot be parsed. The error names the file and line.
pub fn cases() -> anyhow::Result<Vec<Case>> {
    let mut all = Vec::new();
    for (file, text) in words::FILES {
        all.extend(script::read(file, text).with_context(|| format!("tests/conformance/cases/{file}"))?);
    }
    Ok(all)
}

/// Runs the cases against a server, one at a time.
pub fn run(target: &Target, cases: &[Case]) -> Report {
    let mut report = Report::default();
    for case in cases {
        let fault = client::run(target, case);
        let failure = match (fault, case.deviation(target.who)) {
            (Some(_), Some(_)) | (None, None) => None,
            (None, Some(_)) if !target.notes_hold => None,
            (Some(story), None) => Some(story),
            (None, Some(reason)) => {
                Some(format!("the case says that {} deviates ({reason}), but it does not\n", target.who))
            }
        };
        match failure {
            None => report.passed += 1,
            Some(story) => report.failures.push(Failure { place: case.place(), title: case.title.clone(), story }),
        }
    }
    report
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for failure in &self.failures {
            writeln!(f, "--- {}: {}", failure.place, failure.title)?;
            writeln!(f, "{}", failure.story)?;
        }
        write!(f, "{} cases as expected, {} not", self.passed, self.failures.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_case_can_be_read_and_has_its_sentence() {
        let cases = cases().expect("cases that can be read");
        assert!(cases.len() > 150, "{}", cases.len());
        for case in &cases {
            assert!(case.quotation.starts_with("RFC "), "{}: {}", case.place(), case.quotation);
        }
    }

    #[test]
    fn no_two_cases_of_a_file_have_one_title() {
        let mut seen = std::collections::BTreeSet::new();
        for case in cases().expect("cases that can be read") {
            assert!(seen.insert((case.file, case.title.clone())), "{}: {}", case.place(), case.title);
        }
    }
}
