//! Tests cordons and drains across linked sites.

mod harness;
mod restores;

use mcdns_model::{
    Resource, ResourceKind,
    site::{
        Contact,
        operations::{Delivery, Order, Publication, Subject},
    },
    traffic::{DrainPhase, DrainStatus},
};
use mcdns_runtime::Change;
use mcdns_sites::{SiteEvent, operations::Event};
use proptest::prelude::*;

use self::harness::{NAMES, Network, Site};
use crate::site::{apex, global_name, system};

const OHIO: usize = 0;
const PARIS: usize = 1;
const TOKYO: usize = 2;

impl Site {
    fn address_count(&self) -> usize {
        self.server.last_octets(&global_name("web")).len()
    }

    fn status(&self) -> Option<DrainStatus> {
        self.server.state.engine().inspect().report_drain("d", Some(self.server.now))?.status
    }

    fn add_tombstones(&mut self, count: i64) {
        let orders = (1..=count).map(|number| {
            let subject = Subject::Removal(number.to_string().into());
            Order { subject, version: self.server.now.0 + number, reason: None, is_applied: false }
        });
        self.handle(Event::Orders(orders.map(|order| (order.annotation().0, order)).collect()));
        self.submit(&[]);
    }

    fn phase(&self) -> Option<DrainPhase> {
        self.status().map(|status| status.phase)
    }

    fn message(&self) -> String {
        self.server.state.engine().inspect().report_drain("d", None).unwrap().conditions[1].message.clone()
    }

    /// Tells this site which site holds the publishing lease. If `fixed_ttl` is set, this site has also published the
    /// drain's current phase.
    fn publish(&mut self, holder: usize, fixed_ttl: Option<u32>) {
        let (publisher, holder) = ("aws".to_owned(), Some(NAMES[holder].into()));
        self.handle(Event::Publications(vec![Publication {
            publisher: publisher.clone(),
            zone: apex(),
            holder,
            has_lease: true,
        }]));
        let checkpoint = self.server.state.engine().traffic().drain_checkpoints().next().unwrap();
        self.handle(Event::Deliveries(checkpoint, vec![Delivery { publisher, zone: apex(), fixed_ttl }]));
    }
}

impl Network {
    fn address_counts(&self) -> [usize; 3] {
        self.sites.each_ref().map(Site::address_count)
    }

    fn phases(&self) -> [Option<DrainPhase>; 3] {
        self.sites.each_ref().map(Site::phase)
    }

    /// Advances time past the drain's duration and all TTLs.
    fn wait(&mut self) {
        self.advance(1000);
        self.advance(1000);
    }

    fn with_ohio_drained() -> Self {
        let mut network = Self::linked(false);
        network.sites[OHIO].drain("ohio", 100);
        network.wait();
        assert_eq!((network.phases(), network.address_counts()), ([Some(DrainPhase::Drained); 3], [2; 3]));
        network
    }
}

#[test]
fn a_cordon_from_another_site_becomes_the_annotation_which_then_decides() {
    let mut network = Network::linked(false);
    network.sites[TOKYO].cordon("ohio", true);
    assert_eq!(network.address_counts(), [3, 3, 2]);
    network.settle();
    assert_eq!(network.address_counts(), [2; 3]);
    assert_eq!(network.sites[OHIO].server.state.engine().facts().own_cordon_annotation("ohio"), Some(true));
    assert!(network.sites[TOKYO].annotations.is_empty());
    network.sites[OHIO].annotate(false);
    network.settle();
    assert_eq!(network.address_counts(), [3; 3]);
}

#[test]
fn a_survivor_with_a_slow_clock_undoes_the_cordon_of_a_lost_site() {
    let mut network = Network::linked(false);
    network.sites[OHIO].server.now.0 += 3_600_000;
    network.sites[OHIO].cordon("ohio", true);
    network.settle();
    network.silence(&[OHIO]);
    network.sites[TOKYO].cordon("ohio", false);
    network.settle();
    let is_cordoned =
        |site: &Site| site.server.state.engine().facts().cluster_states().any(|(_, state)| state.cordoned);
    assert_eq!(network.sites.each_ref().map(is_cordoned), [true, false, false]);

    // The uncordon stays in effect after the site that issued it is lost.
    network.silence(&[TOKYO]);
    network.link(&[OHIO, PARIS]);
    assert_eq!(network.sites[OHIO].server.state.engine().facts().own_cordon_annotation("ohio"), Some(false));
}

#[test]
fn a_survivor_finishes_a_drain_once_the_lost_site_is_silent() {
    let mut network = Network::linked(false);
    network.sites[OHIO].drain("ohio", 100);
    network.settle();
    let start = network.sites[OHIO].status().unwrap().start;
    network.silence(&[OHIO]);
    network.wait();
    assert_eq!(
        network.sites[TOKYO].status().map(|status| (status.phase, status.start)),
        Some((DrainPhase::Drained, start))
    );
}

#[test]
fn drained_waits_for_a_server_until_it_is_silent() {
    let mut network = Network::linked(false);
    network.sites[TOKYO].drain("tokyo", 100);
    network.settle();
    network.cut_off.insert(PARIS);
    network.wait();
    assert_eq!(network.sites[TOKYO].message(), "waiting for site paris");
    let tokyo = &mut network.sites[TOKYO];
    tokyo.change(Change::Site(SiteEvent::Contact("paris".into(), Contact::Leaderless(tokyo.server.now))));
    assert!(tokyo.message().starts_with("waiting for site paris (it answers but has no leader"));
    network.silence(&[PARIS]);
    assert_eq!(network.sites[TOKYO].phase(), Some(DrainPhase::Waiting));
    network.wait();
    assert_eq!(network.sites[TOKYO].phase(), Some(DrainPhase::Drained));
    assert!(network.sites[TOKYO].message().ends_with("may answer with it if they still run: paris"));
}

#[test]
fn a_restore_neither_revives_nor_ends_a_cordon() {
    let key = system(ResourceKind::Cluster, "ohio");
    for case in 0..8 {
        let [cordoned, by_command, has_new_uid] = [1, 2, 4].map(|bit| case & bit != 0);
        let (mut network, counts) = (Network::linked(false), [3 - usize::from(cordoned); 3]);
        let [backup, _] = [!cordoned, cordoned].map(|cordoned| {
            if by_command {
                network.sites[TOKYO].cordon("ohio", cordoned);
            } else {
                network.sites[OHIO].annotate(cordoned);
            }
            network.advance(10);
            network.sites[OHIO].objects[&key].clone()
        });
        if has_new_uid {
            network.sites[OHIO].recreate(&key, &backup);
        } else {
            network.sites[OHIO].store(&key, Some(backup));
        }
        assert_eq!(network.address_counts(), counts, "{case}");
        network.restart(OHIO);
        network.settle();
        assert_eq!(network.address_counts(), counts, "{case}");
        assert_eq!(
            network.sites[OHIO].server.state.engine().facts().own_cordon_annotation("ohio"),
            Some(cordoned),
            "{case}"
        );
        network.sites[OHIO].annotate(!cordoned);
        network.settle();
        assert_eq!(network.address_counts(), [2 + usize::from(cordoned); 3], "{case}");
    }
}

#[test]
fn a_cluster_that_joins_again_is_not_cordoned() {
    let mut network = Network::linked(false);
    network.sites[OHIO].annotate(true);
    network.advance(10);
    network.sites[OHIO].store(&system(ResourceKind::Cluster, "ohio"), None);
    network.sites[OHIO].annotate(false);
    network.settle();
    assert!(network.sites[TOKYO].server.state.engine().facts().cluster_states().all(|(_, state)| !state.cordoned));
}

#[test]
fn a_removed_drain_stays_removed_if_an_earlier_spec_returns_with_a_new_uid() {
    let (mut network, key) = (Network::with_ohio_drained(), system(ResourceKind::Drain, "d"));
    let backup = network.sites[OHIO].objects[&key].clone();
    network.sites[OHIO].drain("ohio", 200);
    network.advance(10);
    network.sites[TOKYO].undrain();
    network.advance(10);
    network.sites[OHIO].recreate(&key, &backup);
    assert_eq!(network.phases(), [None; 3]);
    network.settle();
    assert!(!network.sites[OHIO].objects.contains_key(&key));
    network.sites[OHIO].drain("ohio", 100);
    network.settle();
    assert_eq!(network.phases(), [Some(DrainPhase::LoweringTtl); 3]);
}

#[test]
fn a_drain_that_is_restored_without_status_stays_complete() {
    let (mut network, key) = (Network::with_ohio_drained(), system(ResourceKind::Drain, "d"));
    let backup = network.sites[OHIO].objects[&key].clone();
    network.sites[OHIO].recreate(&key, &backup);
    network.settle();
    assert_eq!(network.phases(), [Some(DrainPhase::Drained); 3]);
}

#[test]
fn drained_waits_for_whichever_site_publishes() {
    let mut network = Network::linked(true);
    network.sites[OHIO].drain("ohio", 100);
    network.wait();
    network.sites.iter_mut().for_each(|site| site.publish(PARIS, None));
    network.silence(&[PARIS]);
    network.sites[TOKYO].publish(TOKYO, Some(60));
    network.wait();
    // Ohio still sees paris as the lease holder, so tokyo may have written to a different provider.
    assert_eq!(network.sites[OHIO].message(), "waiting for publisher aws");
    network.sites[OHIO].publish(TOKYO, None);
    network.settle();
    assert_eq!(
        network.sites[OHIO].status().unwrap().answer_expiry,
        Some(network.sites[OHIO].server.now.plus_seconds(61))
    );
}

#[test]
fn a_removed_drain_stays_removed_when_its_site_returns_or_is_restored() {
    let (mut network, key) = (Network::with_ohio_drained(), system(ResourceKind::Drain, "d"));
    let backup = network.sites[OHIO].objects.clone();
    network.silence(&[OHIO]);
    network.sites[TOKYO].undrain();
    network.settle();
    assert_eq!(network.phases()[1..], [None; 2]);
    network.silence(&[]);
    assert!(!network.sites[OHIO].objects.contains_key(&key));

    network.sites[OHIO].objects = backup;
    network.restart(OHIO);
    assert_eq!(network.address_counts(), [3; 3]);
    network.settle();
    assert!(!network.sites[OHIO].objects.contains_key(&key));
}

#[test]
fn a_new_drain_does_not_inherit_the_schedule_of_a_lost_site() {
    let mut network = Network::with_ohio_drained();
    network.silence(&[OHIO]);
    network.sites[TOKYO].undrain();
    network.sites[TOKYO].drain("ohio", 100);
    network.settle();
    network.silence(&[]);
    assert_eq!(network.phases(), [Some(DrainPhase::LoweringTtl); 3]);
}

#[test]
fn an_edit_at_another_site_keeps_the_cluster_out_and_waits_again() {
    let mut network = Network::with_ohio_drained();
    network.sites[TOKYO].drain("ohio", 200);
    assert_eq!(network.sites[TOKYO].phase(), Some(DrainPhase::Waiting));
    network.settle();
    assert_eq!((network.phases(), network.address_counts()), ([Some(DrainPhase::Waiting); 3], [2; 3]));
    assert_eq!(network.sites[TOKYO].status().unwrap().observed_generation, 1);
    network.sites[TOKYO].drain("paris", 200);
    network.settle();
    assert_eq!(network.phases(), [Some(DrainPhase::LoweringTtl); 3]);
}

#[test]
fn a_drain_stays_complete_through_restarts_a_partition_and_an_unlink() {
    let mut network = Network::with_ohio_drained();
    (0..3).for_each(|site| network.restart(site));
    assert_eq!(network.phases(), [Some(DrainPhase::Drained); 3]);
    network.silence(&[OHIO]);
    network.advance(100_000);
    assert_eq!(network.sites[OHIO].phase(), Some(DrainPhase::Blocked));
    network.silence(&[]);
    assert_eq!(network.address_counts(), [2; 3]);
    network.wait();

    network.cut_off.insert(OHIO);
    network.sites[TOKYO].drain("ohio", 100);
    network.link(&[PARIS, TOKYO]);
    assert_eq!(network.phases()[1..], [Some(DrainPhase::Drained); 2]);
}

#[test]
fn linking_keeps_the_schedule_that_a_host_has() {
    let status = DrainStatus { observed_generation: 1, ..Network::with_ohio_drained().sites[OHIO].status().unwrap() };
    let mut network = Network::unlinked(false);
    network.sites.iter_mut().for_each(|site| site.server.now.0 += 9_000_000);
    network.sites.iter_mut().for_each(|site| site.drain("ohio", 100));
    network.sites[TOKYO].put(&system(ResourceKind::DrainStatus, "d"), Resource::DrainStatus(status.clone().into()));
    network.link(&[OHIO, PARIS, TOKYO]);
    assert!(network.sites.iter().all(|site| site.status().unwrap().start == status.start));
    assert_eq!(network.address_counts(), [2; 3]);
}

#[test]
fn old_tombstones_are_dropped_only_when_no_report_needs_them() {
    let mut network = Network::with_ohio_drained();
    network.silence(&[OHIO]);
    network.sites[TOKYO].undrain();
    network.sites[TOKYO].add_tombstones(210);
    network.settle();
    let count = |site: &Site| site.server.state.sites().operations.keys().count();
    assert_eq!((count(&network.sites[PARIS]), network.sites[PARIS].phase()), (202, None));
    network.silence(&[]);
    assert_eq!((network.sites.each_ref().map(count), network.phases()), ([200; 3], [None; 3]));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(12)))]

    #[test]
    fn all_sites_agree_after_any_actions_and_partitions(steps in prop::collection::vec((0..10_u8, 0..3_usize), 1..16)) {
        let (mut network, mut is_cordoned) = (Network::linked(false), false);
        let (key, mut backups) = (system(ResourceKind::Cluster, "paris"), Vec::new());
        for (step, site) in steps {
            backups.push(network.sites[PARIS].objects[&key].clone());
            match step {
                0 | 1 => {
                    is_cordoned = step == 0;
                    network.sites[site].cordon("paris", is_cordoned);
                }
                2 | 3 => network.sites[site].drain("ohio", u64::from(step) * 50),
                4 => network.sites[site].undrain(),
                5 => network.silence(&[site]),
                6 => network.silence(&[]),
                7 => network.sites[PARIS].store(&key, Some(backups[backups.len() * site / 3].clone())),
                8 => network.sites[PARIS].recreate(&key, &backups[backups.len() * site / 3]),
                _ => network.restart(site),
            }
            network.advance(70);
        }
        network.silence(&[]);
        network.wait();
        let phase = network.sites[OHIO].server.state.engine().traffic().drain_names().next().map(|_| DrainPhase::Drained);
        prop_assert_eq!(network.phases(), [phase; 3]);
        prop_assert_eq!(network.address_counts(), [3 - usize::from(is_cordoned) - usize::from(phase.is_some()); 3]);
    }
}
