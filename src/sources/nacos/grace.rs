//! A grace period for instances that must register again after Nacos restarts.
//!
//! A restarted server learns its instances gradually, so an instance that is missing after a reconnection may still
//! exist. An instance that was reported on this connection and is then missing was deregistered or disabled.

use std::{collections::BTreeSet, net::IpAddr, time::Duration};

use mcdns_model::{
    collections::{CollectBTree as _, SortedMap},
    discovery::NacosInstance,
};

/// The instance addresses that Nacos has not reported since the reconnection, each with the start of its grace period.
///
/// Times are measured as total time connected, so grace periods pause during an outage. A further reconnection does not
/// restart them.
#[derive(Default)]
pub(super) struct Unconfirmed(SortedMap<IpAddr, Duration>);

impl Unconfirmed {
    /// Starts the grace period of the instances in use.
    pub(super) fn reconnect(&mut self, last: &[NacosInstance], now: Duration) {
        for instance in last {
            self.0.entry(instance.address).or_insert(now);
        }
    }

    /// Whether a grace period has ended.
    pub(super) fn is_due(&self, now: Duration, grace: Duration) -> bool {
        self.0.values().any(|since| now.saturating_sub(*since) >= grace)
    }

    /// Ends the grace period of the instances that Nacos has `reported`. Returns the previously known instances
    /// (`last`) that are still missing and within their grace period.
    pub(super) fn keep(
        &mut self,
        last: &[NacosInstance],
        reported: &[NacosInstance],
        now: Duration,
        grace: Duration,
    ) -> Vec<NacosInstance> {
        let reported: BTreeSet<_> = reported.iter().map(|instance| instance.address).collect_btree();
        self.0.retain(|address, since| !reported.contains(address) && now.saturating_sub(*since) < grace);
        last.iter().filter(|instance| self.0.contains_key(&instance.address)).cloned().collect()
    }
}
