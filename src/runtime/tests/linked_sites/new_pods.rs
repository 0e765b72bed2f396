//! A new Pod without state answers with the same addresses as the leader of its site, once changes have propagated.
//! Remembered state that decides an answer must therefore be shared, or be one of these exceptions:
//!
//! 1. **Unready.** The Pod or the leader is not ready, so it gets no queries.
//! 2. **Replaced load balancer.** Until the host name of a new load balancer resolves, only a server that has seen the
//!    previous one has addresses. The others answer SERVFAIL.
//! 3. **Lost report.** The leader has read a version of a report that no API server within reach still has, because of
//!    a restore, a partition or an outage.
//!
//! The simulations of teams check this too, after each change. Invariant 1 of `failback` covers delays and pins.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::{AGENT, Federation, ROUND, SITES, step};
use crate::{
    site::{Desired, Server},
    views,
};

impl Federation {
    /// Checks a new Pod at one of the sites, which must all be healthy. The time decides which. Exception 2 applies
    /// to the names of the `unresolved` namespaces.
    pub(super) fn check_new_pod_in_turn(&self, unresolved: &[&str]) {
        let site = usize::try_from(self.world.elapsed.as_secs() / (3 * ROUND)).unwrap() % AGENT;
        let mut pod = self.new_pod(site);
        pod.read(&self.world, false);
        assert_eq!(pod.server.state.unready_reason(), None);
        self.compare_with_leader(site, &pod.server, unresolved);
    }

    /// Exception 3.
    fn knows_lost_report(&self, site: usize) -> bool {
        SITES.into_iter().enumerate().any(|(author, service)| {
            let newest = self.newest_copy(author, site);
            self.query(site, service).into_iter().flatten().any(|address| Some(address) > newest)
        })
    }

    fn compare_with_leader(&self, site: usize, pod: &Server, unresolved: &[&str]) {
        let leader = self.server(site);
        let zones = [leader, pod].map(|server| Desired::of(&server.state));
        let names: BTreeSet<_> = zones.iter().flat_map(Desired::names).map(|name| &name.owner).collect();
        for (name, is_ipv6) in names.into_iter().flat_map(|name| [(name, false), (name, true)]) {
            let answer = pod.query_family(name, is_ipv6);
            if answer.is_none() && name.to_string().split('.').any(|label| unresolved.contains(&label)) {
                continue;
            }
            assert_eq!(answer, leader.query_family(name, is_ipv6), "{name} at a new Pod in {}", SITES[site]);
        }
    }
}

proptest! {
    #![proptest_config(crate::config(6, 60))]

    #[test]
    fn a_new_pod_without_state_answers_as_its_peers_do((has_views, steps) in views::runs(step, 12)) {
        let mut sites = Federation::with_views(has_views);
        sites.run(&steps);
        sites.wait(3 * ROUND);
        let running = (0..AGENT).filter(|site| sites.runs(*site));
        let mut pods: Vec<_> = running.map(|site| (site, sites.new_pod(site))).collect();
        for _ in 0..8 {
            sites.wait(ROUND);
            for (site, pod) in &mut pods {
                // Let both read at the same moment.
                sites.turn(*site, false);
                pod.read(&sites.world, false);
                let are_ready = pod.server.state.unready_reason().or(sites.state(*site).unready_reason()).is_none();
                if are_ready && !sites.knows_lost_report(*site) {
                    sites.compare_with_leader(*site, &pod.server, &[]);
                }
            }
        }
    }
}
