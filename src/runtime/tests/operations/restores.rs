//! Tests restores from backup of cordon annotations and deleted Drains.

use std::sync::Arc;

use mcdns_model::{Inventory, Object, ObjectKey, RESTORE_LABEL, Resource, ResourceKind, Restored, site::SiteRole};
use mcdns_sites::{
    operations::{Event, Evidence},
    report::Objects,
};

use super::{Network, OHIO, PARIS, Site, TOKYO, system};

fn entry() -> ObjectKey {
    system(ResourceKind::Cluster, "paris")
}

fn drain() -> ObjectKey {
    system(ResourceKind::Drain, "d")
}

/// Networks in which mcdns cannot annotate the cluster paris: without permission, at an agent, and in Karmada.
fn read_only() -> [Network; 3] {
    [(SiteRole::Server, None), (SiteRole::Agent, None), (SiteRole::Server, Some(Inventory::Karmada))].map(
        |(role, inventory)| {
            let mut network = Network::with_roles([SiteRole::Server, role, SiteRole::Server], false);
            network.sites[PARIS].may_annotate = false;
            network.sites[PARIS].edit_cluster(|fact| fact.inventory = inventory);
            network.restart(PARIS);
            network.link(&[OHIO, PARIS, TOKYO]);
            network
        },
    )
}

fn changed(entry: &Object, cordoned: bool, revision: i64) -> Arc<Object> {
    let mut entry = Object { object_generation: Some(revision), ..entry.clone() };
    if let Resource::Cluster(fact) = &mut entry.resource {
        fact.cordoned = cordoned;
    }
    entry.into()
}

impl Network {
    #[track_caller]
    fn assert_cordoned(&self, cordoned: bool) {
        for site in self.sites.iter().filter(|site| site.server.state.sites().roster.is_server()) {
            assert_eq!(site.server.state.engine().facts().cluster_states().any(|(_, state)| state.cordoned), cordoned);
        }
    }

    #[track_caller]
    fn settle_as(&mut self, cordoned: bool) {
        self.advance(10);
        self.assert_cordoned(cordoned);
    }

    #[track_caller]
    fn edit(&mut self, cordoned: bool) -> Arc<Object> {
        self.sites[PARIS].annotate(cordoned);
        self.settle_as(cordoned);
        self.sites[PARIS].objects[&entry()].clone()
    }

    /// Sites remember a limited number of deleted Drains, as tombstones. Adds enough new tombstones to evict all
    /// earlier ones that no report needs.
    fn forget_removals(&mut self) {
        self.sites[TOKYO].add_tombstones(200);
        self.advance(10);
    }
}

impl Site {
    /// Creates the Drain again from a backup, with mcdns's version annotation, as Velero or `kubectl create` does.
    fn import_drain(&mut self, backup: &Object, by_velero: bool) {
        let (uid, created): (Option<Arc<str>>, _) = (Some(self.server.now.0.to_string().into()), Some(self.server.now));
        let notice = by_velero.then(|| Restored { key: drain(), uid: uid.clone(), created, restore: "nightly".into() });
        self.deliver(&drain(), Some(Object { uid, created, ..backup.clone() }.into()), Evidence::Found, notice);
    }
}

#[test]
fn a_restore_changes_no_cordon_where_nothing_can_be_written() {
    for mut network in read_only() {
        for (cordoned, by_velero) in [(true, false), (false, false), (true, true), (false, true)] {
            let backup = network.edit(!cordoned);
            network.edit(cordoned);
            if by_velero {
                network.sites[PARIS].recreate(&entry(), &backup);
            } else {
                network.sites[PARIS].store(&entry(), Some(backup));
            }
            network.assert_cordoned(cordoned);
            network.settle();
            (0..3).for_each(|site| network.restart(site));
            network.settle_as(cordoned);
            network.edit(cordoned);
        }
    }
}

#[test]
fn a_site_that_is_restored_without_state_changes_no_cordon() {
    for mut network in read_only() {
        for (cordoned, has_report) in [(true, true), (false, true), (true, false), (false, false)] {
            let backup = network.edit(!cordoned);
            let (mut objects, mut report) = (network.sites[PARIS].objects.clone(), Objects::new());
            if has_report {
                report.clone_from(&network.sites[PARIS].report);
                // A status update raises the resource version before mcdns starts.
                objects.insert(entry(), changed(&backup, !cordoned, 1000));
            }
            network.edit(cordoned);
            network.restore_before_contact(PARIS, objects, &report);
            assert_eq!(
                network.sites[TOKYO].server.state.engine().facts().cluster_states().any(|(_, state)| state.cordoned),
                cordoned
            );
            network.settle_as(cordoned);
            network.edit(cordoned);
        }
    }
}

#[test]
fn an_older_report_shows_a_restore_that_has_raised_the_resource_version() {
    for is_report_first in [false, true] {
        let mut network = Network::linked(false);
        let backup = network.edit(false);
        let mut event =
            Some(Event::RolledBack(network.sites[PARIS].server.state.sites().operations.cordon_edits().clone()));
        network.edit(true);
        let paris = &mut network.sites[PARIS];
        if let Some(event) = event.take_if(|_| is_report_first) {
            paris.handle(event);
        }
        paris.store(&entry(), Some(changed(&backup, false, 1000)));
        if let Some(event) = event {
            paris.handle(event);
        }
        network.settle_as(true);
        network.edit(false);
    }
}

#[test]
fn managed_fields_show_a_restored_cordon_that_has_a_raised_resource_version() {
    for mut network in read_only() {
        let first = network.edit(false);
        let steps = [(true, 50, true), (false, 10, false), (true, 50, false), (false, 10, false), (true, 51, true)];
        for ((cordoned, written, expected), revision) in steps.into_iter().zip(100..) {
            let mut object = changed(&first, cordoned, revision);
            if let Resource::Cluster(fact) = &mut Arc::make_mut(&mut object).resource {
                fact.labels.insert("written".to_owned(), written.to_string());
            }
            network.sites[PARIS].deliver(&entry(), Some(object), Evidence::Found, None);
            network.settle_as(expected);
        }
    }
}

#[test]
fn a_watched_edit_counts_although_it_brings_back_an_earlier_object() {
    let mut network = Network::linked(false);
    let manifests = [network.edit(false), network.edit(true)];
    for cordoned in [false, true, false] {
        network.sites[PARIS].deliver(&entry(), Some(manifests[usize::from(cordoned)].clone()), Evidence::Watched, None);
        network.settle_as(cordoned);
    }
}

#[test]
fn an_edit_counts_that_arrives_in_one_batch_with_the_correction_of_a_restore() {
    for mut network in read_only() {
        for (cordoned, revision) in [(true, 1000), (false, 2000)] {
            let backup = network.edit(!cordoned);
            network.edit(cordoned);
            network.sites[PARIS].recreate(&entry(), &backup);
            network.settle_as(cordoned);

            // A batch has only the last of the two changes, which equals the restored annotation.
            let edited = changed(&network.sites[PARIS].objects[&entry()], !cordoned, revision);
            network.sites[PARIS].deliver(&entry(), Some(edited), Evidence::Watched, None);
            network.settle_as(!cordoned);
        }
    }
}

#[test]
fn an_edit_counts_that_was_made_while_the_site_was_stopped() {
    for mut network in read_only() {
        let last = network.edit(true);
        for (revision, cordoned, has_report) in [(100, false, true), (101, true, false), (102, false, false)] {
            let mut objects = network.sites[PARIS].objects.clone();
            objects.insert(entry(), changed(&last, cordoned, revision));
            let report = if has_report { network.sites[PARIS].report.clone() } else { Objects::new() };
            network.restore_before_contact(PARIS, objects, &report);
            network.settle_as(cordoned);
        }
    }
}

#[test]
fn a_cordon_counts_that_was_added_to_a_restored_entry() {
    let mut network = Network::linked(false);
    let backup = network.edit(true);
    network.edit(false);
    let mut object = Object { created: Some(network.sites[PARIS].server.now), ..Object::clone(&backup) };
    if let Resource::Cluster(fact) = &mut object.resource {
        fact.labels.insert(RESTORE_LABEL.to_owned(), "nightly".to_owned());
    }
    network.sites[PARIS].deliver(&entry(), Some(object.into()), Evidence::AfterRestore, None);
    network.settle_as(true);
}

#[test]
fn a_command_makes_a_restored_annotation_count() {
    for mut network in read_only() {
        let backup = network.edit(true);
        network.edit(false);
        network.sites[PARIS].recreate(&entry(), &backup);
        network.settle_as(false);
        network.sites[TOKYO].cordon("paris", true);
        network.settle_as(true);
        network.edit(false);
    }
}

#[test]
fn a_deleted_drain_stays_deleted_however_many_removals_follow() {
    for (how, by_velero) in
        ["undrain", "kubectl", "while stopped"].into_iter().flat_map(|how| [(how, false), (how, true)])
    {
        let mut network = Network::with_ohio_drained();
        let backup = network.sites[OHIO].objects[&drain()].clone();
        match how {
            "undrain" => network.sites[TOKYO].undrain(),
            "kubectl" => network.sites[OHIO].store(&drain(), None),
            _ => {
                network.sites[OHIO].objects.remove(&drain());
                network.restart(OHIO);
            }
        }
        network.wait();
        network.forget_removals();
        // Only the other servers still have the tombstone.
        network.restore_before_contact(OHIO, network.sites[OHIO].objects.clone(), &Objects::new());
        network.settle();
        if by_velero {
            network.sites[OHIO].import_drain(&backup, true);
        } else {
            network.sites[OHIO].store(&drain(), Some(backup));
        }
        assert_eq!(network.phases(), [None; 3], "{how} {by_velero}");
        network.wait();
        assert!(!network.sites[OHIO].objects.contains_key(&drain()), "{how} {by_velero}");
        network.sites[OHIO].drain("ohio", 100);
        network.wait();
        assert_eq!(network.address_counts(), [2; 3], "{how} {by_velero}");
    }
}

#[test]
fn a_deleted_drain_can_be_created_from_an_export_and_then_be_restored() {
    let mut network = Network::with_ohio_drained();
    let export = network.sites[OHIO].objects[&drain()].clone();
    network.sites[OHIO].store(&drain(), None);
    network.wait();
    for by_velero in [false, true] {
        network.sites[OHIO].import_drain(&export, by_velero);
        network.wait();
        assert_eq!(network.address_counts(), [2; 3]);
    }
}

#[test]
fn a_drain_that_was_lost_with_its_host_returns() {
    let mut network = Network::with_ohio_drained();
    let backup = network.sites[OHIO].objects.remove(&drain()).unwrap();
    network.restore_before_contact(OHIO, network.sites[OHIO].objects.clone(), &Objects::new());
    network.wait();
    network.sites[OHIO].import_drain(&backup, true);
    network.wait();
    assert_eq!(network.address_counts(), [2; 3]);
}
