//! A large, broken file can cause findings that take a hundred times its size in memory. This module limits their
//! number.

use std::sync::Arc;

use super::Finding;

/// Most findings that are listed for one file.
const MAX_FINDINGS: usize = 10_000;

/// The findings about one file. Those past the limit are counted in one last finding.
#[derive(Debug, Default)]
pub struct LimitedFindings {
    listed: Vec<Finding>,
    omitted: usize,
    /// The first of the most severe omitted findings.
    worst: Option<Finding>,
}

impl LimitedFindings {
    /// Adds a finding.
    pub fn push(&mut self, finding: Finding) {
        if self.listed.len() < MAX_FINDINGS {
            return self.listed.push(finding);
        }
        self.omitted += 1;
        if self.worst.as_ref().is_none_or(|worst| finding.severity < worst.severity) {
            self.worst = Some(finding);
        }
    }

    /// Returns the findings in the order in which they were added.
    pub fn finish(self) -> Vec<Finding> {
        let summary = self.worst.map(|worst| {
            let file: Arc<str> = worst.place.as_ref().map_or_default(|place| place.file.clone());
            let finding = Finding::new(worst.reason, format!("only the first {MAX_FINDINGS} findings are listed"));
            let help = format!("fix them to see the other {}", self.omitted);
            finding.with_severity(worst.severity).at(&file, 0, 0).help(help)
        });
        self.listed.into_iter().chain(summary).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Finding;
    use crate::check::FindingCode;

    #[test]
    fn an_error_past_the_limit_still_counts() {
        let mut findings = LimitedFindings::default();
        for _ in 0..=MAX_FINDINGS {
            findings.push(Finding::new(FindingCode::ZoneTtl, ""));
        }
        findings.push(Finding::new(FindingCode::ZoneRdata, "").at(&"f".into(), 7, 1));
        let findings: Vec<Finding> = findings.finish();
        let expected =
            "f: error[zone-rdata]: only the first 10000 findings are listed\n  help: fix them to see the other 2";
        assert_eq!(findings[MAX_FINDINGS..].iter().map(ToString::to_string).collect::<Vec<_>>(), [expected]);
    }
}
