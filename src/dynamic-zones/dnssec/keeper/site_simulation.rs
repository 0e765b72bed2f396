//! Linked sites end with the same keys, and every site signs with the key of the parent's DS.
//!
//! Each site has a host, and a leader, another replica and a host-only server that run the real [`Keeper`]. Offers arrive
//! at any time or never.

mod mistakes;

use std::{rc::Rc, sync::Arc};

use futures::future::LocalBoxFuture;
use mcdns_model::{
    collections::SortedMap,
    site::{
        SiteName,
        records::{KeyHistory, KeyState},
    },
};
use proptest::{collection::vec, prelude::*, sample::Index};

use super::{
    Keeper, KeyId, Keys, Marker, Offer, ParentView, Peers,
    simulation::config,
    world::{Machine, apex, finish, poll, unrelated_keys},
};
use crate::{
    ActionError, Phase,
    sites::{Membership, SiteView},
    store::StoreError,
};

const SITES: usize = 3;
const REPLICAS: usize = 3;
const MAX_TTL: u32 = 60;

struct Replica {
    keeper: Rc<Keeper<Machine>>,
    task: Option<LocalBoxFuture<'static, ()>>,
}

struct Site {
    replicas: Vec<Replica>,
    /// The site that this one takes for the coordinator.
    coordinator: usize,
    servers: SortedMap<SiteName, Option<KeyState>>,
    histories: SortedMap<SiteName, Arc<KeyHistory>>,
    inbox: SortedMap<SiteName, Offer>,
    sent: SortedMap<SiteName, Option<Offer>>,
    /// What the site is while it has no Sites.
    unlinked: Option<Membership>,
    /// Its Pods run no keeper.
    omits_dnssec: bool,
}

struct World {
    sites: Vec<Site>,
    now: u64,
    /// The key of the parent's DS.
    ds: KeyId,
}

fn name(site: usize) -> SiteName {
    site.to_string().into()
}

impl Replica {
    fn start(machine: &Machine) -> Self {
        Self { keeper: Rc::new(machine.start()), task: None }
    }
}

impl Site {
    fn new(own: usize) -> Self {
        let first = Machine::default();
        Self {
            replicas: (0..REPLICAS).map(|index| Replica::start(&first.sibling(index == REPLICAS - 1))).collect(),
            coordinator: 0,
            servers: (0..SITES).filter(|site| *site != own).map(|site| (name(site), Some(KeyState::Held))).collect(),
            histories: SortedMap::new(),
            inbox: SortedMap::new(),
            sent: SortedMap::new(),
            unlinked: None,
            omits_dnssec: false,
        }
    }

    fn shares_keys(&self) -> bool {
        self.unlinked.is_none() && !self.omits_dnssec
    }

    /// Runs alone, which creates a key.
    fn create_key(&self, now: u64) -> KeyId {
        finish(self.replicas[0].keeper.refresh(now)).expect("a first key").keys.key.id
    }

    fn set_secret(&self, text: Option<String>) {
        self.replicas[0].keeper.store.host.borrow_mut().set_secret(text);
    }

    fn replace_pods(&mut self) {
        self.sent.clear();
        for replica in &mut self.replicas {
            replica.keeper.store.copy.take();
            *replica = Replica::start(&replica.keeper.store);
        }
    }
}

impl World {
    fn unsigned() -> Self {
        Self { sites: (0..SITES).map(Site::new).collect(), now: 1000, ds: KeyId::default() }
    }

    /// The other sites have joined the first, which had a key.
    fn signed() -> Self {
        let mut this = Self::unsigned();
        this.ds = this.sites[0].create_key(10);
        let keys = this.converge(SITES);
        assert!(keys.all().map(|key| &key.id).eq([&this.ds]), "linking changes no key");
        this
    }

    /// Returns a keeper with what its site knows now. Its previous operation is cut short.
    fn keeper(&mut self, own: usize, replica: usize) -> Rc<Keeper<Machine>> {
        let Site { replicas, coordinator, servers, histories, inbox, sent, unlinked, .. } = &mut self.sites[own];
        let Replica { keeper, task } = &mut replicas[replica];
        *task = None;
        if let Some(membership) = unlinked.clone() {
            keeper.set_peers(Peers { view: SiteView { membership, ..SiteView::default() }, ..Peers::default() });
            return Rc::clone(keeper);
        }
        let membership =
            if *coordinator == own { Membership::Coordinator } else { Membership::Follower(Some(name(*coordinator))) };
        let (servers, histories, leads) = (servers.clone(), histories.clone(), replica == 0);
        let view = SiteView { membership, leads, has_read_links: true, servers, histories, ..SiteView::default() };
        let (offers, sent) = if keeper.store.is_host_only { Default::default() } else { (inbox.clone(), sent.clone()) };
        keeper.set_peers(Peers { view, offers, sent });
        Rc::clone(keeper)
    }

    fn refresh(&mut self, site: usize, replica: usize) -> Result<Keys, StoreError> {
        finish(self.keeper(site, replica).refresh(self.now)).map(|current| current.keys)
    }

    /// A site reads what it has written to another.
    fn read_back(&mut self, from: usize, to: usize) {
        let sent = self.sites[to].inbox.get(&name(from)).cloned();
        self.sites[from].sent.insert(name(to), sent);
    }

    /// A leader writes its report and its offer to other sites.
    fn deliver(&mut self, from: usize, targets: impl IntoIterator<Item = usize>) {
        if !self.sites[from].shares_keys() {
            return;
        }
        let keeper = self.keeper(from, 0);
        let result = finish(keeper.refresh(self.now));
        let state = keeper.key_state(&result);
        let history = result.as_ref().ok().and_then(|current| Some((name(from), Arc::new(current.history()?))));
        let text = result.ok().and_then(|current| Some(current.offer()?.to_text()));
        let offer = text.map(|text| (name(from), Offer::parse(&text, &apex()).expect("what was written")));
        for to in targets.into_iter().filter(|to| *to != from) {
            self.sites[to].servers.insert(name(from), state);
            self.sites[to].histories.extend(history.clone());
            let inbox = &mut self.sites[to].inbox;
            let newer = offer.clone().filter(|(site, offer)| inbox.get(site).is_none_or(|sent| offer.supersedes(sent)));
            inbox.extend(newer);
            self.read_back(from, to);
        }
    }

    fn exchange(&mut self, count: usize) {
        for from in 0..count {
            self.deliver(from, 0..count);
        }
    }

    /// Returns the keys that all replicas of the first `count` sites end with.
    #[track_caller]
    fn converge(&mut self, count: usize) -> Keys {
        let mut results = Vec::new();
        for _ in 0..6 {
            self.exchange(count);
            let next: Vec<_> = (0..count * REPLICAS).map(|at| self.refresh(at / REPLICAS, at % REPLICAS)).collect();
            if std::mem::replace(&mut results, next) == results {
                break;
            }
        }
        assert!(results.iter().all(|result| *result == results[0]), "the sites differ: {results:#?}");
        results.remove(0).expect("keys")
    }

    /// The periodic step of a replica, which at the coordinator's leader advances a rollover.
    fn step(&mut self, site: usize, replica: usize) -> LocalBoxFuture<'static, ()> {
        let advances = replica == 0 && self.sites[site].coordinator == site && self.sites[site].shares_keys();
        let (keeper, now, ds) = (self.keeper(site, replica), self.now, self.ds.clone());
        Box::pin(async move {
            let Ok(current) = keeper.refresh(now).await else { return };
            let parent = ParentView { has_switched: current.keys.ids().get(1) == Some(&ds), ttl: MAX_TTL };
            let next = keeper.next_step(&current.keys, Some(parent), MAX_TTL, now);
            if advances && next != current.keys {
                let _ = keeper.save(&current, next, now).await;
            }
        })
    }

    fn phase_after(&mut self, site: usize, seconds: u64) -> Option<Phase> {
        self.now += seconds;
        finish(self.step(site, 0));
        self.refresh(site, 0).expect("keys").rollover.map(|rollover| rollover.phase)
    }

    /// Completes a rollover at the coordinator, which it starts unless there is one.
    fn roll(&mut self, site: usize) {
        let _ = finish(self.keeper(site, 0).start_rollover(MAX_TTL, self.now));
        self.ds = self.converge(SITES).ids().remove(1);
        assert!((0..5).any(|_| self.phase_after(site, 1000).is_none()), "the rollover does not end");
        let keys = self.converge(SITES);
        assert!(keys.all().map(|key| &key.id).eq([&self.ds]));
    }
}

#[test]
fn only_the_coordinator_creates_a_key_and_only_if_no_server_has_one() {
    for membership in [Membership::Unknown, Membership::Joining] {
        let keeper = Machine::default().start();
        keeper.set_peers(Peers { view: SiteView { membership, ..SiteView::default() }, ..Peers::default() });
        assert!(!keeper.peers().are_asked(), "the Sites have not been read");
        assert!(finish(keeper.refresh(0)).is_err() && finish(keeper.new_key(0)).is_err());
        let host = keeper.store.host.borrow();
        assert!(host.secret.is_none() && host.marker.is_none());
    }
    let mut world = World::unsigned();
    world.exchange(SITES - 1);
    assert_eq!(world.refresh(0, 0), Err(StoreError::Awaited("site 2 may have the keys".to_owned())));
    let keys = world.converge(SITES);
    assert_eq!(keys.all().count(), 1);
    world.sites[0] = Site::new(0);
    assert_eq!(world.converge(SITES), keys);
}

#[test]
fn a_rollover_waits_for_every_server_and_continues_at_a_new_coordinator() {
    let mut world = World::signed();
    assert!(finish(world.keeper(1, 0).start_rollover(MAX_TTL, 0)).is_err());
    finish(world.keeper(0, 1).start_rollover(MAX_TTL, 0)).expect("a rollover");
    world.converge(SITES - 1);
    assert_eq!([9000, 9000].map(|seconds| world.phase_after(0, seconds)), [Some(Phase::Publishing); 2]);
    world.converge(SITES);
    // Caches have answers without the new key from the site that got it last.
    let phases = [9000, 120, 1].map(|seconds| world.phase_after(0, seconds));
    assert_eq!(phases, [Phase::Publishing, Phase::Publishing, Phase::AwaitingDs].map(Some));
    let keys = world.converge(SITES);
    for site in &mut world.sites {
        site.coordinator = 1;
    }
    world.roll(1);
    assert_eq!(world.ds, keys.ids()[1]);
}

#[test]
fn different_keys_all_sign_until_a_rollover() {
    let mut world = World::signed();
    world.sites[0] = Site::new(0);
    let other = world.sites[0].create_key(20);
    let keys = world.converge(SITES);
    assert!(keys.all().filter(|key| keys.wants_ds(key)).map(|key| &key.id).eq([&world.ds, &other]));
    world.roll(0);
}

#[test]
fn a_site_from_an_old_backup_revives_no_key() {
    let mut world = World::signed();
    let backup = world.converge(SITES).to_text();
    world.roll(0);
    world.roll(0);
    let keys = world.converge(SITES);
    world.sites[0] = Site::new(0);
    world.sites[0].set_secret(Some(backup));
    assert_eq!(world.converge(SITES), keys);
}

/// Restores the host of site 1 to before a change of the keys. Only the reports of the others are current.
fn restored_after(change: impl FnOnce(&mut World)) -> (World, Keys) {
    let mut world = World::signed();
    let host = Rc::clone(&world.sites[1].replicas[0].keeper.store.host);
    let (secret, marker) = (host.borrow().secret.clone(), host.borrow().marker.clone());
    let inbox = world.sites[1].inbox.clone();
    change(&mut world);
    let keys = world.converge(SITES);
    world.sites[1].set_secret(secret);
    (host.borrow_mut().marker, world.sites[1].inbox) = (marker, inbox);
    (world, keys)
}

#[test]
fn a_running_host_only_server_ignores_a_restored_key() {
    let (mut world, keys) = restored_after(|world| world.roll(0));
    assert_eq!(world.refresh(1, REPLICAS - 1), Ok(keys));
}

#[test]
fn no_replica_signs_with_a_key_that_another_site_has_replaced() {
    let changes: [fn(&mut World); 3] = [
        |world| world.roll(0),
        |world| {
            finish(world.keeper(0, 0).start_rollover(MAX_TTL, 0)).expect("a rollover");
            world.converge(SITES);
            assert!((0..2).any(|_| world.phase_after(0, 1000) == Some(Phase::AwaitingDs)));
        },
        |world| {
            world.sites[0].set_secret(Some(unrelated_keys().to_text()));
            finish(world.keeper(0, 0).adopt()).expect("adopted");
        },
    ];
    for (change, adopts) in changes.into_iter().flat_map(|change| [(change, false), (change, true)]) {
        let (mut world, keys) = restored_after(change);
        world.sites[1].replace_pods();
        for (replica, has_state) in (0..REPLICAS).flat_map(|replica| [(replica, false), (replica, true)]) {
            let keeper = world.keeper(1, replica);
            keeper.store.copy.replace(keeper.store.host.borrow().secret.clone().filter(|_| has_state));
            assert!(matches!(world.refresh(1, replica), Err(StoreError::Outdated(_))));
            assert_eq!(keeper.signing_keys(), None);
        }
        let expected = if adopts {
            finish(world.keeper(1, 0).adopt()).expect("adopted");
            world.refresh(1, 0).expect("the stored keys")
        } else {
            keys
        };
        assert_eq!(world.converge(SITES), expected);
        assert_eq!(world.keeper(1, REPLICAS - 1).signing_keys(), Some(expected));
    }
}

#[test]
fn a_restored_site_has_the_current_key_before_any_other_site_writes() {
    let (mut world, keys) = restored_after(|world| world.roll(0));
    world.sites[1].replace_pods();
    // The leader tries to write the old key.
    world.deliver(1, [2]);
    assert!(!world.keeper(1, 1).peers().are_asked());
    assert_eq!(world.refresh(1, 1), Ok(keys));
    world.read_back(1, 0);
    assert!(world.keeper(1, 1).peers().are_asked());
}

#[test]
fn an_unrelated_or_retired_key_spreads_only_by_a_command() {
    let mut world = World::signed();
    let (first, unrelated) = (world.converge(SITES), unrelated_keys());
    world.sites[1].set_secret(Some(unrelated.to_text()));
    world.exchange(SITES);
    assert!(matches!(world.refresh(1, 0), Err(StoreError::Lost(_))));
    assert_eq!(world.refresh(0, 0).as_ref(), Ok(&first));
    for keys in [unrelated, first] {
        world.sites[1].set_secret(Some(keys.to_text()));
        finish(world.keeper(1, 0).adopt()).expect("adopted");
        assert_eq!(world.converge(SITES), keys);
    }
}

#[test]
fn a_new_key_is_refused_until_all_sites_have_lost_the_old_one() {
    let mut world = World::signed();
    for site in 0..SITES {
        world.sites[site].set_secret(None);
        world.sites[site].inbox.clear();
        world.sites[site].replace_pods();
        assert!(matches!(finish(world.keeper(site, 0).new_key(0)), Err(ActionError::Refused(..))));
    }
    world.exchange(SITES);
    finish(world.keeper(0, 0).new_key(0)).expect("a new key");
    let keys = world.converge(SITES);
    assert!(!keys.has(&world.ds));
}

#[derive(Debug, Clone)]
enum Event {
    /// A replica starts a step, or a rollover, unless it is busy. It then continues for some requests.
    Run(usize, bool, usize),
    Deliver(usize),
    Exchange,
    ReplacePods,
    /// The parent reads the CDS of the site.
    ReadCds,
    /// The site takes this one for the coordinator, whatever the others do.
    Coordinator(usize),
    DeleteSecret,
    RestoreSecret(Index),
    DeleteMarker,
    /// The site is installed again and linked; without `site.join`, it has created a key by then.
    Rebuild(bool),
}

fn event() -> impl Strategy<Value = Event> {
    let run = (prop_oneof![Just(0), 0..REPLICAS], prop::bool::weighted(0.2), 1..40_usize);
    prop_oneof![
        50 => run.prop_map(|(replica, rolls, steps)| Event::Run(replica, rolls, steps)),
        8 => (0..SITES).prop_map(Event::Deliver),
        8 => Just(Event::Exchange),
        3 => Just(Event::ReplacePods),
        12 => Just(Event::ReadCds),
        3 => (0..SITES).prop_map(Event::Coordinator),
        2 => Just(Event::DeleteSecret),
        2 => any::<Index>().prop_map(Event::RestoreSecret),
        1 => Just(Event::DeleteMarker),
        1 => any::<bool>().prop_map(Event::Rebuild),
    ]
}

impl World {
    fn apply(&mut self, site: usize, event: &Event) {
        let host = Rc::clone(&self.sites[site].replicas[0].keeper.store.host);
        self.now += 50;
        match *event {
            Event::Run(replica, rolls, steps) => {
                let mut task = match self.sites[site].replicas[replica].task.take() {
                    Some(task) => task,
                    None if rolls => {
                        let (keeper, now) = (self.keeper(site, replica), self.now);
                        Box::pin(async move { drop(keeper.start_rollover(MAX_TTL, now).await) })
                    }
                    None => self.step(site, replica),
                };
                if (0..steps).all(|_| poll(task.as_mut()).is_pending()) {
                    self.sites[site].replicas[replica].task = Some(task);
                }
            }
            Event::Deliver(to) => self.deliver(site, [to]),
            Event::Exchange => self.exchange(SITES),
            Event::ReplacePods => self.sites[site].replace_pods(),
            Event::ReadCds => {
                // A parent accepts only a CDS that the key of its DS has signed, and none that goes back.
                let keys = self.sites[site].replicas[0].keeper.in_use();
                if let Some(keys) = keys.filter(|keys| keys.wants_new_ds() && keys.key.id == self.ds) {
                    self.ds = keys.ids().remove(1);
                    self.assert_all_sites_validate();
                }
            }
            Event::Coordinator(coordinator) => self.sites[site].coordinator = coordinator,
            Event::DeleteSecret => self.sites[site].set_secret(None),
            Event::RestoreSecret(index) => {
                let backup = index.get(&host.borrow().backups).clone();
                self.sites[site].set_secret(Some(backup));
            }
            Event::DeleteMarker => host.borrow_mut().marker = None,
            Event::Rebuild(joins) => {
                self.sites[site] = Site::new(site);
                if !joins {
                    self.sites[site].create_key(self.now);
                }
                self.exchange(SITES);
                self.exchange(SITES);
            }
        }
        let marker = host.borrow().marker.as_deref().map_or_default(Marker::parse);
        assert!(!marker.retired.contains(&self.ds), "site {site} has retired the key of the DS");
    }

    fn assert_all_sites_validate(&mut self) {
        for site in 0..SITES {
            if !self.sites[site].shares_keys() {
                continue;
            }
            let keys = self.refresh(site, 1).expect("keys");
            assert!(keys.has(&self.ds), "site {site} lacks the key of the DS");
        }
    }
}

proptest! {
    #![proptest_config(config(60))]
    #[test]
    fn all_sites_keep_the_key_of_the_ds_and_converge(events in vec((prop_oneof![Just(0), 0..SITES], event()), 0..200)) {
        let mut world = World::signed();
        for (site, event) in &events {
            world.apply(*site, event);
        }
        world.assert_all_sites_validate();
        for site in &mut world.sites {
            site.coordinator = 1;
        }
        let keys = world.converge(SITES);
        prop_assert!(keys.has(&world.ds));
        world.roll(1);
    }
}
