//! Limits the findings about one object. Its host names and its targets can each number thousands, so a finding for
//! every pair would exhaust the server's memory.

use mcdns_model::{check::Finding, collections::SortedMap};

/// The most findings of one cause that are listed for one object.
pub(crate) const MAX_PER_CAUSE: usize = 20;

/// Lists the first findings of each cause, and only counts the others.
pub(crate) struct FindingCap<C> {
    limit: usize,
    /// What a message calls the counted items, such as `targets with this problem`.
    counted: &'static str,
    listed: Vec<(C, Finding)>,
    tallies: SortedMap<C, Tally>,
}

#[derive(Default)]
struct Tally {
    count: usize,
    /// The index of the cause's last listed finding.
    last: usize,
}

impl<C: Ord + Clone> FindingCap<C> {
    pub(crate) fn new(limit: usize, counted: &'static str) -> Self {
        Self { limit, counted, listed: Vec::new(), tallies: SortedMap::new() }
    }

    /// Counts a finding, and builds it only if it is listed.
    pub(crate) fn add(&mut self, cause: C, build: impl FnOnce() -> Finding) {
        let tally = self.tallies.entry(cause.clone()).or_default();
        tally.count += 1;
        if tally.count <= self.limit {
            tally.last = self.listed.len();
            self.listed.push((cause, build()));
        }
    }

    /// Returns the listed findings in the order in which they were added. The last of each cause counts the others.
    pub(crate) fn finish(mut self) -> impl Iterator<Item = (C, Finding)> {
        for tally in self.tallies.values().filter(|tally| tally.count > self.limit) {
            let (_, last) = &mut self.listed[tally.last];
            last.message = format!("{}; further {}: {}", last.message, self.counted, tally.count - self.limit);
        }
        self.listed.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::check::Reason;

    use super::*;

    #[test]
    fn findings_beyond_the_limit_are_counted_and_never_built() {
        let mut findings = FindingCap::new(2, "items");
        let mut built = 0;
        for (number, cause) in "aabaab".chars().enumerate() {
            findings.add(cause, || {
                built += 1;
                Finding::new(Reason::UnusableTarget, format!("{cause}{number}"))
            });
        }
        let messages: Vec<_> = findings.finish().map(|(_, finding)| finding.message).collect();
        assert_eq!(messages, ["a0", "a1; further items: 2", "b2", "b5"]);
        assert_eq!(built, 4);
    }
}
