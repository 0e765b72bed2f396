//! Tests Flomesh (ErieCanal) imports that list a cluster which another site reads.

use mcdns_model::discovery::{FlomeshFact, FlomeshTarget, SliceFact};

use super::*;
use crate::site::deleted;

fn gateway(site: usize) -> Observation {
    let fact = FlomeshFact::Gateway { host: Some(format!("192.0.2.{}", site + 1).into()), is_managed: true };
    Observation::new(ObjectKey::host(ResourceKind::FlomeshGateway, "", NAMES[site]), Resource::Flomesh(fact.into()))
}

fn export(site: usize, ready: usize) -> Vec<Observation> {
    let key = |kind| ObjectKey::member(&NAMES[site].into(), kind, "shop", "mesh");
    let fact = FlomeshFact::Export { rejection: None, path: None };
    let slice = SliceFact { service: "mesh".into(), ready, total: 1, ..SliceFact::default() };
    vec![
        Observation::new(key(ResourceKind::FlomeshExport), Resource::Flomesh(fact.into())),
        Observation::new(key(ResourceKind::DiscoveredSlice), Resource::Slice(slice.into())),
    ]
}

fn set_lists(world: &mut World, site: usize, state: ListState) {
    for kind in [ResourceKind::FlomeshExport, ResourceKind::FlomeshImport] {
        world.sites[site].lists.states.insert(ListId { scope: Scope::Member(NAMES[site].into()), kind }, state);
    }
    world.observe(site, Vec::new());
}

/// Ohio exports `mesh`, and has an import that lists the cluster of another site.
fn importing_from(site: usize) -> World {
    let mut world = World::new();
    set_lists(&mut world, OHIO, ListState::Current);
    let import = FlomeshFact::Import([(NAMES[site].into(), FlomeshTarget::default())].into());
    let key = ObjectKey::member(&NAMES[OHIO].into(), ResourceKind::FlomeshImport, "shop", "mesh");
    world.observe(OHIO, vec![gateway(OHIO), gateway(site), Observation::new(key, Resource::Flomesh(import.into()))]);
    world.observe(OHIO, export(OHIO, 1));
    world
}

#[track_caller]
fn assert_mesh(world: &mut World, expected: &[u8]) {
    world.settle();
    assert_eq!([OHIO, TOKYO].map(|site| world.sites[site].server.last_octets(&name("mesh"))), [expected; 2]);
}

#[test]
fn an_import_counts_only_until_the_exports_of_its_cluster_are_read() {
    let mut world = importing_from(TOKYO);
    world.observe(TOKYO, vec![gateway(TOKYO)]);
    for state in [ListState::Unread, ListState::Stale] {
        set_lists(&mut world, TOKYO, state);
        assert_mesh(&mut world, &[1, 2]);
        assert!(world.sites[OHIO].server.has_finding(Reason::ExportsUnread));
    }
    set_lists(&mut world, TOKYO, ListState::Current);
    assert_eq!(world.sites[TOKYO].server.last_octets(&name("mesh")), [1], "Ohio still reports the import");
    assert_mesh(&mut world, &[1]);
    assert!(!world.sites[OHIO].server.has_finding(Reason::ExportsUnread));
    world.observe(TOKYO, export(TOKYO, 1));
    assert_mesh(&mut world, &[1, 2]);
    world.observe(TOKYO, deleted(export(TOKYO, 1)));
    assert_mesh(&mut world, &[1]);

    // The member is lost, and then the site's Pod too.
    set_lists(&mut world, TOKYO, ListState::Stale);
    assert_mesh(&mut world, &[1]);
    world.sites[TOKYO].lists.states.values_mut().for_each(|state| *state = ListState::Unread);
    world.restart(TOKYO, |key| key.scope == Scope::Host);
    assert_mesh(&mut world, &[1]);
}

#[test]
fn an_import_counts_if_the_reading_site_lacks_the_gateway() {
    let mut world = importing_from(TOKYO);
    set_lists(&mut world, TOKYO, ListState::Current);
    world.observe(TOKYO, export(TOKYO, 0));
    assert_mesh(&mut world, &[1, 2]);
    world.observe(TOKYO, vec![gateway(TOKYO)]);
    assert_mesh(&mut world, &[1]);
}

#[test]
fn an_agent_with_some_namespaces_overrides_an_import_only_with_an_export() {
    let mut world = importing_from(AGENT);
    set_lists(&mut world, AGENT, ListState::Current);
    world.observe(AGENT, vec![gateway(AGENT)]);
    assert_mesh(&mut world, &[1, 3]);
    world.observe(AGENT, export(AGENT, 0));
    assert_mesh(&mut world, &[1]);
}
