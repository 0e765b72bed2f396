//! Finds the loops and the overlong chains among *own targets*, the load balancer host names that mcdns itself serves.
//! Each search visits a target once, however many others lead to it.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::collections::{SortedMap, SortedSet};

/// The most own targets in a chain. An answer follows as many CNAMEs.
pub(super) const MAX_CHAIN: usize = 16;

type Host = Arc<str>;

/// Why mcdns asks the resolver for a target that it defines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Unfollowed {
    /// The target leads back to itself.
    Loop,
    /// The target begins a chain of more than [`MAX_CHAIN`].
    LongChain,
}

/// The own targets, and the host names that each leads to directly.
pub(super) struct TargetGraph<'a> {
    next: &'a SortedMap<Host, BTreeSet<Host>>,
    previous: SortedMap<&'a Host, Vec<&'a Host>>,
}

impl<'a> TargetGraph<'a> {
    pub(super) fn new(next: &'a SortedMap<Host, BTreeSet<Host>>) -> Self {
        let mut previous = SortedMap::<_, Vec<_>>::new();
        for (target, hosts) in next {
            for host in hosts {
                previous.entry(host).or_default().push(target);
            }
        }
        Self { next, previous }
    }

    /// Returns the host names that a target leads to, whether or not mcdns defines them.
    pub(super) fn destinations(&self) -> impl Iterator<Item = &'a Host> {
        self.previous.keys().copied()
    }

    /// Returns `hosts`, and the targets that lead to one of them.
    pub(super) fn leading_to(&self, hosts: impl Iterator<Item = &'a Host>) -> SortedSet<&'a Host> {
        let mut seen = SortedSet::new();
        for host in hosts {
            self.visit_backwards(host, &mut seen);
        }
        seen
    }

    /// Returns the targets that are not followed.
    pub(super) fn unfollowed(&self) -> SortedMap<&'a Host, Unfollowed> {
        let order = self.postorder();
        let mut unfollowed = SortedMap::new();
        // Kosaraju's algorithm: in this order, each search finds one strongly connected component.
        let mut seen = SortedSet::new();
        for &target in order.iter().rev() {
            let component = self.visit_backwards(target, &mut seen);
            if component.len() > 1 || self.next_of(target).any(|host| host == target) {
                unfollowed.extend(component.into_iter().map(|member| (member, Unfollowed::Loop)));
            }
        }
        // A chain ends at a loop.
        let mut lengths = SortedMap::<&Host, usize>::new();
        for target in order {
            if unfollowed.contains_key(&target) {
                continue;
            }
            let longest = self.next_of(target).filter_map(|host| lengths.get(&host)).max();
            let length = longest.map_or(1, |longest| longest + 1);
            lengths.insert(target, length);
            if length > MAX_CHAIN {
                unfollowed.insert(target, Unfollowed::LongChain);
            }
        }
        unfollowed
    }

    /// Returns the own targets that a target leads to directly.
    fn next_of(&self, target: &Host) -> impl Iterator<Item = &'a Host> + use<'a> {
        let next = self.next;
        next.get(target).into_iter().flatten().filter(move |host| next.contains_key(*host))
    }

    /// Returns all targets. Except in a loop, each comes after those that it leads to.
    fn postorder(&self) -> Vec<&'a Host> {
        let mut order = Vec::with_capacity(self.next.len());
        let mut seen = SortedSet::new();
        let mut path = Vec::new();
        for start in self.next.keys() {
            if seen.insert(start) {
                path.push((start, self.next_of(start)));
            }
            while let Some((target, hosts)) = path.last_mut() {
                if let Some(host) = hosts.find(|host| seen.insert(*host)) {
                    path.push((host, self.next_of(host)));
                } else {
                    order.push(*target);
                    path.pop();
                }
            }
        }
        order
    }

    /// Adds `start` and the targets that lead to it to `seen`, and returns those that are new.
    fn visit_backwards(&self, start: &'a Host, seen: &mut SortedSet<&'a Host>) -> Vec<&'a Host> {
        let mut found = Vec::new();
        let mut pending = vec![start];
        while let Some(host) = pending.pop() {
            if seen.insert(host) {
                found.push(host);
                pending.extend(self.previous.get(&host).into_iter().flatten().copied());
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    /// Each word of `paths` lists targets of one letter, of which each leads to the next.
    #[rstest]
    #[case::diamond("abd acd", "", "")]
    #[case::own_target("abb", "b", "")]
    #[case::between_loops("aba bcd ded", "abde", "")]
    #[case::nested_loops("abca bdb ce", "abcd", "")]
    #[case::longest_chain("abcdefghijklmnop", "", "")]
    #[case::long_chain("abcdefghijklmnopqr ar", "", "ab")]
    #[case::chain_into_loop("abcdefghijklmnopqrq", "qr", "")]
    fn loops_and_long_chains_are_not_followed(#[case] paths: &str, #[case] loops: &str, #[case] long: &str) {
        let mut next = SortedMap::<Host, BTreeSet<Host>>::new();
        for path in paths.split(' ') {
            let targets: Vec<Host> = path.chars().map(|letter| letter.to_string().into()).collect();
            for (index, target) in targets.iter().enumerate() {
                next.entry(target.clone()).or_default().extend(targets.get(index + 1).cloned());
            }
        }
        let unfollowed = TargetGraph::new(&next).unfollowed();
        let letters = |wanted| -> String {
            unfollowed.iter().filter(|(_, why)| **why == wanted).map(|(target, _)| &***target).collect()
        };
        assert_eq!(letters(Unfollowed::Loop), loops);
        assert_eq!(letters(Unfollowed::LongChain), long);
    }
}
