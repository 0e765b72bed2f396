//! A signed zone's key changes only by a rollover or a command.
//!
//! Three writing replicas and a host-only server run the real [`Keeper`] against one host. They are interleaved, and may
//! crash, before and after every request.

use std::{cell::RefCell, rc::Rc};

use futures::future::LocalBoxFuture;
use mcdns_model::collections::SortedSet;
use proptest::{collection::vec, prelude::*, sample::Index};

use super::{
    super::keys::ParentView,
    Keeper, KeyId, Keys, Marker,
    world::{Access, Machine, apex, finish, poll, unrelated_keys},
};

const SERVERS: usize = 4;
const MAX_TTL: u32 = 60;

/// The worst that happens in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    /// Servers crash, lose their state and cannot reach the host. They converge without help.
    Outages,
    /// The Secret is lost or replaced, and an operator runs commands.
    SecretLost,
    /// The marker is lost or forbidden too. A server without state can then be misled, but none discards a key.
    MarkerLost,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operation {
    Refresh,
    Rollover,
    /// A step of the leader, which sees whether the parent has switched.
    Advance(bool),
    NewKey,
    Adopt,
}

#[derive(Debug, Clone)]
enum Event {
    /// A server starts this operation unless it is busy, and continues for some steps.
    Run(usize, Operation, usize),
    Crash(usize),
    StartWithoutState(usize),
    Access(usize, Access),
    Clock(i64),
    DeleteSecret,
    DamageSecret,
    UnrelatedSecret,
    RestoreSecret(Index),
    DeleteMarker,
}

struct Server {
    keeper: Rc<Keeper<Machine>>,
    task: Option<(Operation, LocalBoxFuture<'static, ()>)>,
}

struct Simulation {
    severity: Severity,
    servers: Vec<Server>,
    now: u64,
    /// Whether a key was ever in use. A first key that is lost before then is simply created again.
    is_signed: bool,
    /// All keys that were ever in use, or stored by a rollover or a command.
    legitimate: SortedSet<KeyId>,
    /// The keys that a rollover or a command has replaced.
    replaced: Rc<RefCell<SortedSet<KeyId>>>,
}

fn event(severity: Severity) -> impl Strategy<Value = Event> {
    let from = |least, weight| if severity >= least { weight } else { 0 };
    let server = || 0..SERVERS;
    let operation = prop_oneof![
        10 => Just(Operation::Refresh),
        3 => Just(Operation::Rollover),
        12 => prop::bool::weighted(0.9).prop_map(Operation::Advance),
        from(Severity::SecretLost, 1) => prop_oneof![Just(Operation::NewKey), Just(Operation::Adopt)],
    ];
    let access = prop_oneof![
        8 => Just(Access::Full),
        2 => Just(Access::Unreachable),
        1 => Just(Access::Forbidden),
        from(Severity::MarkerLost, 2) => Just(Access::MarkerForbidden),
    ];
    let steps = prop_oneof![1..4_usize, 4..30_usize];
    let secret = prop_oneof![
        6 => Just(Event::DeleteSecret),
        1 => Just(Event::DamageSecret),
        2 => Just(Event::UnrelatedSecret),
        2 => any::<Index>().prop_map(Event::RestoreSecret),
    ];
    prop_oneof![
        60 => (server(), operation, steps).prop_map(|(server, operation, steps)| Event::Run(server, operation, steps)),
        5 => server().prop_map(Event::Crash),
        4 => server().prop_map(Event::StartWithoutState),
        8 => (server(), access).prop_map(|(server, access)| Event::Access(server, access)),
        14 => (-1800..7200_i64).prop_map(Event::Clock),
        from(Severity::SecretLost, 4) => secret,
        from(Severity::MarkerLost, 2) => Just(Event::DeleteMarker),
    ]
}

fn ids(text: Option<&String>) -> Vec<KeyId> {
    text.and_then(|text| Keys::parse(text, &apex()).ok()).map_or_default(|keys| keys.ids())
}

impl Server {
    fn start(machine: &Machine) -> Self {
        Self { keeper: Rc::new(machine.start()), task: None }
    }

    fn keys(&self) -> Vec<KeyId> {
        self.keeper.in_use().map_or_default(|keys| keys.ids())
    }
}

impl Simulation {
    /// After an upgrade, the host has a Secret without a marker.
    fn new(severity: Severity, is_upgrade: bool) -> Self {
        let first = Machine::default();
        if is_upgrade {
            first.host.borrow_mut().set_secret(Some(unrelated_keys().to_text()));
        }
        let servers = (0..SERVERS).map(|index| Server::start(&first.sibling(index == SERVERS - 1))).collect();
        let legitimate = ids(first.host.borrow().secret.as_ref()).into_iter().collect();
        Self { severity, servers, now: 1_800_000_000, is_signed: is_upgrade, legitimate, replaced: Rc::default() }
    }

    fn apply(&mut self, event: &Event) {
        let host = Rc::clone(&self.servers[0].keeper.store.host);
        // Until a replica has written the marker, nothing tells a lost Secret from a new zone.
        let set_secret = |text| {
            if host.borrow().marker.is_some() || self.severity == Severity::MarkerLost {
                host.borrow_mut().set_secret(text);
            }
        };
        match *event {
            Event::Run(server, operation, steps) => self.run(server, operation, steps),
            Event::Crash(server) => {
                let restarted = Server::start(&self.servers[server].keeper.store);
                assert_eq!(restarted.keys(), self.servers[server].keys(), "the copy has the keys in use");
                self.servers[server] = restarted;
            }
            Event::StartWithoutState(server) => {
                self.servers[server].keeper.store.copy.take();
                self.servers[server] = Server::start(&self.servers[server].keeper.store);
            }
            Event::Access(server, access) => self.servers[server].keeper.store.access.set(access),
            Event::Clock(seconds) => self.now = self.now.saturating_add_signed(seconds),
            Event::DeleteSecret => set_secret(None),
            Event::DamageSecret => set_secret(Some("{".to_owned())),
            Event::UnrelatedSecret => set_secret(Some(unrelated_keys().to_text())),
            Event::RestoreSecret(index) => {
                let backups = host.borrow().backups.clone();
                set_secret((!backups.is_empty()).then(|| index.get(&backups).clone()));
            }
            Event::DeleteMarker => host.borrow_mut().marker = None,
        }
    }

    fn run(&mut self, server: usize, operation: Operation, steps: usize) {
        if self.servers[server].task.is_none() {
            self.servers[server].task = Some((operation, self.task(server, operation)));
        }
        for _ in 0..steps {
            let Some((operation, mut task)) = self.servers[server].task.take() else { return };
            let host = Rc::clone(&self.servers[server].keeper.store.host);
            let (before, versions) = (self.servers[server].keys(), host.borrow().backups.len());
            let marker = host.borrow().marker.clone();
            if poll(task.as_mut()).is_pending() {
                self.servers[server].task = Some((operation, task));
            }
            let host = host.borrow();
            let marker = host.marker.as_deref().filter(|_| host.marker != marker).map(Marker::parse);
            self.note_written(operation, ids(host.backups.get(versions)), marker.unwrap_or_default().current.into());
            self.check(server, operation, &before);
        }
    }

    fn task(&self, server: usize, operation: Operation) -> LocalBoxFuture<'static, ()> {
        let (keeper, replaced, now) = (Rc::clone(&self.servers[server].keeper), Rc::clone(&self.replaced), self.now);
        Box::pin(async move {
            match operation {
                Operation::Rollover => drop(keeper.start_rollover(MAX_TTL, now).await),
                Operation::NewKey => drop(keeper.new_key(now).await),
                Operation::Adopt => drop(keeper.adopt().await),
                Operation::Advance(has_switched) if !keeper.store.is_host_only => {
                    let Ok(current) = keeper.refresh(now).await else { return };
                    let next = current.keys.advance(Some(ParentView { has_switched, ttl: MAX_TTL }), MAX_TTL, now);
                    if next.key != current.keys.key {
                        replaced.borrow_mut().insert(current.keys.key.id.clone());
                    }
                    if next != current.keys {
                        let _ = keeper.save(&current, next, now).await;
                    }
                }
                Operation::Refresh | Operation::Advance(_) => drop(keeper.refresh(now).await),
            }
        })
    }

    /// Notes what an operation has just written to the Secret and the marker.
    fn note_written(&mut self, operation: Operation, secret: Vec<KeyId>, marker: Vec<KeyId>) {
        let written = [secret.clone(), marker].concat();
        match operation {
            Operation::Rollover => self.legitimate.extend(secret.into_iter().skip(1)),
            Operation::NewKey | Operation::Adopt if !written.is_empty() => {
                self.replaced.borrow_mut().extend(self.legitimate.iter().filter(|key| !written.contains(key)).cloned());
                self.legitimate.extend(written);
            }
            _ => {}
        }
    }

    fn check(&mut self, server: usize, operation: Operation, before: &[KeyId]) {
        let after = self.servers[server].keys();
        if !self.is_signed || self.severity == Severity::MarkerLost {
            self.legitimate.extend(after.clone());
        }
        self.is_signed |= !after.is_empty();
        assert!(
            after.iter().all(|key| self.legitimate.contains(key)),
            "server {server} uses a key that no rollover or command has introduced"
        );
        assert!(
            operation == Operation::Adopt
                || before.iter().all(|key| after.contains(key) || self.replaced.borrow().contains(key)),
            "server {server} has discarded a key that no rollover or command has replaced"
        );
    }

    /// Ends all faults. After a loss, an operator follows the manual.
    fn converge(&mut self) {
        for server in 0..SERVERS {
            self.apply(&Event::Access(server, Access::Full));
            self.apply(&Event::Crash(server));
        }
        let is_well = |this: &mut Self, server| {
            this.run(server, Operation::Refresh, usize::MAX);
            finish(this.servers[server].keeper.refresh(this.now)).is_ok()
        };
        if self.severity > Severity::Outages {
            if !is_well(self, 0) {
                self.apply(&Event::DeleteSecret);
                self.run(0, Operation::NewKey, usize::MAX);
            }
            for server in 1..SERVERS {
                if !is_well(self, server) {
                    self.run(server, Operation::Adopt, usize::MAX);
                }
            }
        }
        for server in 0..SERVERS {
            assert!(is_well(self, server), "server {server} does not recover");
            assert_eq!(self.servers[server].keys(), self.servers[0].keys());
        }
    }
}

pub(super) fn config(full_cases: u32) -> ProptestConfig {
    ProptestConfig { cases: scale::cases(full_cases), failure_persistence: None, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(config(300))]
    #[test]
    fn a_key_changes_only_by_a_rollover_or_a_command(
        (severity, events) in prop_oneof![
            1 => Just(Severity::Outages), 2 => Just(Severity::SecretLost), 1 => Just(Severity::MarkerLost),
        ].prop_flat_map(|severity| (Just(severity), vec(event(severity), 0..200))),
        is_upgrade in prop::bool::weighted(0.3),
    ) {
        let mut simulation = Simulation::new(severity, is_upgrade);
        for event in &events {
            simulation.apply(event);
        }
        simulation.converge();
    }
}
