//! One server of the simulated site: the real state machine, responder, report and publishing code, with simulated
//! watches and probes.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::FutureExt as _;
use mcdns_memory::{Memory, Store};
use mcdns_model::{
    InventoryReport, NamespacedName, Object, ObjectKey, ResourceKind, Scope, Timestamp,
    collections::SortedMap,
    report::{ListId, ListState, Lists},
};
use mcdns_runtime::{Change, Input, OpenState, Setup};
use mcdns_serve::Condition;
use tokio::sync::watch;

use super::world::{MEMBERS, SERVICES, World, record_of};
use crate::{
    site::{self, Desired, Server, event, manager, published_zone},
    views,
};

/// The faults injected into a server. They persist across restarts.
#[derive(Debug, Clone, Default)]
pub(super) struct Faults {
    pub(super) silent_members: BTreeSet<usize>,
    /// The watches of the host deliver nothing, and show no error.
    pub(super) has_stale_watch: bool,
    pub(super) is_report_forbidden: bool,
    /// The error of its clock, in milliseconds.
    pub(super) clock_offset: i64,
}

pub(super) struct Replica {
    pub(super) server: Server,
    is_host_only: bool,
    /// The objects as last given to the engine.
    known: SortedMap<ObjectKey, Arc<Object>>,
    read_members: BTreeSet<usize>,
    pub(super) has_read_host: bool,
    pub(super) has_probed: bool,
    pub(super) was_ready: Cell<bool>,
}

impl Replica {
    pub(super) fn start(state: Option<OpenState>, is_host_only: bool, has_views: bool, now: Timestamp) -> Self {
        let known: SortedMap<_, _> = state.iter().flat_map(|(_, recovered)| recovered.objects.clone()).collect();
        let is_saved = |member: &usize| known.contains_key(&ObjectKey::observed_member(&MEMBERS[*member].into()));
        let read_members = (0..MEMBERS.len()).filter(is_saved).collect();
        let events = vec![event(vec![Change::Lists(Lists { is_host_only, ..Lists::default() })], false, true)];
        let mut setup = Setup { events, state, renews_state: true, ..site::setup() };
        setup.engine.views = views::settings(has_views);
        Self {
            server: Server::start(setup, now),
            is_host_only,
            known,
            read_members,
            has_read_host: false,
            has_probed: false,
            was_ready: Cell::default(),
        }
    }

    /// Delivers the objects that this server's watches can read. Members are read only after the host cluster, which
    /// lists them.
    pub(super) fn watch(&mut self, world: &World, faults: &Faults) {
        let reads_host = !world.is_host_down && !faults.has_stale_watch;
        self.has_read_host |= reads_host;
        if !self.has_read_host {
            self.server.process(Input::Tick);
            return;
        }
        let mut observations = if reads_host { world.objects_in_host() } else { Vec::new() };
        let mut states = BTreeMap::new();
        for (member, name) in MEMBERS.into_iter().enumerate() {
            let state = if !self.is_host_only && !faults.silent_members.contains(&member) {
                self.read_members.insert(member);
                let marker = ObjectKey::observed_member(&name.into());
                observations.push(mcdns_model::Observation::new(marker, mcdns_model::Resource::Member));
                observations.extend(world.objects_in(member));
                ListState::Current
            } else if self.read_members.contains(&member) {
                ListState::Stale
            } else {
                ListState::Unread
            };
            states.insert(ListId { scope: Scope::Member(name.into()), kind: ResourceKind::DiscoveredService }, state);
        }
        observations.retain(|one| match &one.object {
            Some(object) => self.known.insert(one.key.clone(), object.clone()).as_ref() != Some(object),
            None => self.known.remove(&one.key).is_some(),
        });
        let report = (reads_host && !faults.is_report_forbidden).then(|| self.server.read_own_report(&world.report));
        let changes = report.flatten().map(Change::Report).into_iter().chain([
            Change::Lists(Lists { states, is_host_only: self.is_host_only }),
            Change::Objects(observations, Some(InventoryReport::default())),
        ]);
        self.server.process(Input::Source(event(changes.collect(), true, world.is_host_down)));
    }

    pub(super) fn probe(&mut self, world: &World) {
        self.has_probed = true;
        self.server.probe(|probe| world.passes(probe.address));
    }

    pub(super) fn set_leads(&mut self, leads: bool) {
        self.server.set_role(leads, self.has_read_host && !self.server.state.awaits_probes());
    }

    pub(super) fn is_ready(&self) -> bool {
        self.server.state.unready_reason().is_none()
            && self.server.state.status(self.server.now).condition != Condition::NotReady
    }

    /// Writes a version of the report, or only its first `limit` objects.
    pub(super) fn write_report(&mut self, world: &mut World, limit: usize) {
        self.server.reset_writer();
        self.server.write_part_of_report(&mut world.report, Duration::ZERO, limit);
    }

    /// Writes the status of the policy, and the DNSEndpoints by the rules of the controller.
    pub(super) fn write_host(&self, world: &mut World) {
        let engine = views::publisher_engine(&self.server.state, views::INTERNAL);
        world.policy_status = self.server.state.engine().inspect().policy_health(&NamespacedName::new("shop", "web"));
        for service in 0..SERVICES.len() {
            let record = record_of(service);
            let name = record.workload().unwrap().endpoint_name();
            let wanted = engine.endpoints_of(&record);
            let is_partial =
                engine.awaits_resolver(&record) || wanted.is_none() && self.server.state.unread().next().is_some();
            let rrsets = match world.endpoints.remove(&service).filter(|_| is_partial) {
                Some(published) if engine.amends_endpoint(&name) => Some(engine.amend_endpoint(&name, &published)),
                published => published.or(wanted),
            };
            world.endpoints.extend(rrsets.map(|rrsets| (service, rrsets)));
        }
    }

    pub(super) fn publish(&self, provider: &Store) {
        let leads = watch::Sender::new(true);
        let mut zone = published_zone(Arc::new(Memory::new("memory", manager(), provider.clone())), &leads);
        let source = Desired::of(&self.server.state);
        let step = zone.converge(&source, mcdns_publish::Scope::Zone, self.server.now).now_or_never().unwrap();
        assert!(step.error.is_none(), "{step:?}");
    }
}
