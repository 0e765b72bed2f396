//! One server of the simulated site: the real state machine, responder, report and publishing code, with simulated
//! watches and probes.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
    path::Path,
    sync::Arc,
    time::Duration,
};

use futures::FutureExt as _;
use hickory_proto::{
    op::{Message, Query, ResponseCode},
    rr::{Name, RecordType},
};
use mcdns_dns::OwnerName;
use mcdns_engine::{EmptyLevels, Options};
use mcdns_memory::{Memory, Store};
use mcdns_model::{
    InventoryReport, NamespacedName, Object, ObjectKey, ResourceKind, Scope, Timestamp,
    collections::SortedMap,
    discovery::{DiscoveryOptions, SourceKind},
    report::{ListId, ListState, Lists},
    steering::Target,
    traffic::{AddressVerdict, ProbeFlags, ProbeResult},
};
use mcdns_plan::{GuardOptions, ManagerId, PlanOptions, WantedName};
use mcdns_publish::{NamesToPublish, OmittedLevels, PublishedZone, WantedSource};
use mcdns_report::{Planner, Reader};
use mcdns_runtime::{
    InitialSync, Role, SourceId, State,
    internal::{Change, Input, Setup, SourceEvent, SourceStatus, saved_report},
};
use mcdns_serve::{Answer, Client, Condition, ListenerOptions, Policy, Responder, SnapshotStore, Transport};
use mcdns_state::{HistoryLimits, StateDirectory};
use tokio::sync::watch;

use super::world::{Addresses, MEMBERS, SERVICES, World, apex, name_of, record_of};
use crate::views;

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
    pub(super) state: State,
    pub(super) store: Arc<SnapshotStore>,
    reader: Reader,
    is_host_only: bool,
    /// The objects as last given to the engine.
    known: SortedMap<ObjectKey, Arc<Object>>,
    read_members: BTreeSet<usize>,
    pub(super) has_read_host: bool,
    pub(super) has_probed: bool,
    pub(super) was_ready: Cell<bool>,
    pub(super) now: Timestamp,
}

pub(crate) fn event(changes: Vec<Change>, is_synced: bool, lost: bool) -> SourceEvent {
    let sync = Some(InitialSync { zones: is_synced, names: is_synced });
    SourceEvent::new(SourceId("kubernetes"), changes, Some(SourceStatus { sync, lost, ..SourceStatus::default() }))
}

impl Replica {
    pub(super) fn start(directory: Option<&Path>, is_host_only: bool, has_views: bool, now: Timestamp) -> Self {
        let state = directory.map(|path| {
            let (state, recovered, _) = StateDirectory::recover(path, HistoryLimits::default()).unwrap();
            (Arc::new(state), recovered)
        });
        let known: SortedMap<_, _> = state.iter().flat_map(|(_, recovered)| recovered.objects.clone()).collect();
        let is_saved = |member: &usize| known.contains_key(&ObjectKey::observed_member(&MEMBERS[*member].into()));
        let (read_members, mut reader) = ((0..MEMBERS.len()).filter(is_saved).collect(), Reader::new("mcdns"));
        let report = reader.read(&saved_report(state.as_ref())).ok().flatten().map(Change::Report);
        let lists = Change::Lists(Lists { is_host_only, ..Lists::default() });
        let sources = [SourceKind::Labels].into();
        let setup = Setup {
            options: Some(Options::default()),
            discovery: DiscoveryOptions { sources, domain: "galactic".into(), ..DiscoveryOptions::default() },
            events: vec![event(report.into_iter().chain([lists]).collect(), false, true)],
            state,
            replicated: true,
            renews_state: true,
            views: views::settings(has_views),
            ..Setup::default()
        };
        let store = Arc::<SnapshotStore>::default();
        let state = State::from_setup(setup, store.clone(), now).0;
        Self {
            state,
            store,
            reader,
            is_host_only,
            known,
            read_members,
            has_read_host: false,
            has_probed: false,
            was_ready: Cell::default(),
            now,
        }
    }

    pub(super) fn process(&mut self, input: Input) {
        let commit = self.state.process(input, self.now);
        assert!(!commit.failed);
        assert!(self.state.next_deadline(self.now).is_none_or(|at| at > self.now), "the loop would spin");
        if let Some(input) = views::written_serials(&self.state, &commit) {
            self.process(input);
        }
    }

    /// Delivers the objects that this server's watches can read. Members are read only after the host cluster, which
    /// lists them.
    pub(super) fn watch(&mut self, world: &World, faults: &Faults) {
        let reads_host = !world.is_host_down && !faults.has_stale_watch;
        self.has_read_host |= reads_host;
        if !self.has_read_host {
            return self.process(Input::Tick);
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
        let report = (reads_host && !faults.is_report_forbidden).then(|| self.reader.read(&world.report).ok()?);
        let changes = report.flatten().map(Change::Report).into_iter().chain([
            Change::Lists(Lists { states, is_host_only: self.is_host_only }),
            Change::Objects(observations, Some(InventoryReport::default())),
        ]);
        self.process(Input::Source(event(changes.collect(), true, world.is_host_down)));
    }

    pub(super) fn probe(&mut self, world: &World) {
        let verdict = |address| if world.passes(address) { AddressVerdict::Passing } else { AddressVerdict::Failing };
        let results = self
            .state
            .engine()
            .probe_results()
            .map(|(probe, _)| (probe.clone(), ProbeResult::new(verdict(probe.address))));
        let changes = vec![Change::Probes(results.collect(), ProbeFlags::default())];
        self.has_probed = true;
        self.process(Input::Source(SourceEvent::new(SourceId("probes"), changes, None)));
    }

    pub(super) fn set_leads(&mut self, leads: bool) {
        let role = Role { leads, may_publish: self.has_read_host && !self.state.awaits_probes() };
        if role != self.state.role() {
            self.process(Input::Role(role));
        }
    }

    pub(super) fn is_ready(&self) -> bool {
        self.state.unready_reason().is_none() && self.state.status(self.now).condition != Condition::NotReady
    }

    /// Queries the global name of a Service; `None` for SERVFAIL.
    pub(super) fn query(&self, responder: &mut Responder, service: usize) -> Option<Addresses> {
        query(&self.store, responder, &name_of(service))
    }

    /// Writes a version of the report, or only its first `limit` objects.
    pub(super) fn write_report(&self, world: &mut World, limit: usize) {
        let (state, engine) = (&self.state, self.state.engine());
        let mut planner = Planner::resume("mcdns", &world.report, state.report_sequence());
        planner.set_lists(engine.discovery_domain().clone(), state.lists().clone());
        planner.set_clusters(engine.report_clusters());
        for key in engine.exporters() {
            planner.set(key.clone(), engine.report_entry(&key));
        }
        world.report.extend(planner.plan(self.now, Duration::ZERO).unwrap().into_iter().take(limit));
    }

    /// Writes the status of the policy, and the DNSEndpoints by the rules of the controller.
    pub(super) fn write_host(&self, world: &mut World) {
        let engine = views::publisher_engine(&self.state, views::INTERNAL);
        world.policy_status = self.state.engine().policy_health(&NamespacedName::new("shop", "web"));
        for service in 0..SERVICES.len() {
            let record = record_of(service);
            let name = record.workload().unwrap().endpoint_name();
            let wanted = engine.endpoints_of(&record);
            let is_partial =
                engine.awaits_resolver(&record) || wanted.is_none() && self.state.unread().next().is_some();
            let rrsets = match world.endpoints.remove(&service).filter(|_| is_partial) {
                Some(published) if engine.amends_endpoint(&name) => Some(engine.amend_endpoint(&name, &published)),
                published => published.or(wanted),
            };
            world.endpoints.extend(rrsets.map(|rrsets| (service, rrsets)));
        }
    }

    pub(super) fn publish(&self, provider: &Store) {
        let manager: ManagerId = "simulation".parse().unwrap();
        let publisher = Arc::new(Memory::new("memory", manager.clone(), provider.clone()));
        // Disable the deletion guard, which would hide wrong deletions from the assertions.
        let (guard, leads) = (GuardOptions { percent: 100, ..GuardOptions::default() }, watch::channel(true));
        let mut zone = PublishedZone::new(publisher, manager, apex(), PlanOptions::default(), guard, Arc::new(leads.1));
        let source = Desired::of(&self.state);
        let step = zone.converge(&source, mcdns_publish::Scope::Zone, self.now).now_or_never().unwrap();
        assert!(step.error.is_none(), "{step:?}");
    }
}

/// Queries the addresses of a name; `None` for SERVFAIL.
pub(crate) fn query(store: &SnapshotStore, responder: &mut Responder, name: &OwnerName) -> Option<Addresses> {
    query_family(store, responder, name, false).map(only_ipv4)
}

pub(crate) fn only_ipv4(addresses: BTreeSet<IpAddr>) -> Addresses {
    addresses.into_iter().filter_map(|address| if let IpAddr::V4(one) = address { Some(one) } else { None }).collect()
}

/// Like [`query`], for either address family.
pub(crate) fn query_family(
    store: &SnapshotStore,
    responder: &mut Responder,
    name: &OwnerName,
    is_ipv6: bool,
) -> Option<BTreeSet<IpAddr>> {
    let (mut request, record_type) = (Message::query(), if is_ipv6 { RecordType::AAAA } else { RecordType::A });
    request.add_query(Query::query(Name::from_ascii(name.fqdn()).unwrap(), record_type));
    let client = Client { address: (Ipv4Addr::LOCALHOST, 53).into(), transport: Transport::Udp };
    let (snapshot, request) = (store.load(), request.to_vec().unwrap());
    let Answer::Message(reply) = responder.respond(&snapshot, &Policy::default(), &request, &client) else {
        panic!("a query gets one message")
    };
    let reply = Message::from_vec(reply.octets).unwrap();
    let addresses = reply.answers.iter().filter_map(|record| record.data.ip_addr());
    (reply.metadata.response_code != ResponseCode::ServFail).then(|| addresses.collect())
}

pub(crate) fn responder() -> Responder {
    Responder::new(ListenerOptions::default())
}

/// The names of the zone, why some may be missing, and their known targets.
pub(crate) struct Desired(Option<Vec<WantedName>>, Option<String>, BTreeMap<OwnerName, BTreeSet<Target>>);

impl Desired {
    pub(crate) fn of(state: &State) -> Self {
        Self::in_view(state, views::INTERNAL)
    }

    pub(crate) fn names(&self) -> &[WantedName] {
        self.0.as_deref().unwrap_or_default()
    }

    pub(crate) fn in_view(state: &State, view: &str) -> Self {
        let engine = views::publisher_engine(state, view);
        let names = NamesToPublish(&engine, EmptyLevels::Omit, OmittedLevels::NONE).all(&apex());
        Self(names, state.unread().next().map(str::to_owned), engine.known_targets(None))
    }
}

impl WantedSource for Desired {
    fn wanted_names(&self, _: &OwnerName) -> Option<Vec<WantedName>> {
        self.0.clone()
    }

    fn wanted_name(&self, _: &OwnerName, owner: &OwnerName) -> Option<Option<WantedName>> {
        Some(self.0.as_ref()?.iter().find(|name| name.owner == *owner).cloned())
    }

    fn known_targets(&self, _: Option<&BTreeSet<OwnerName>>) -> BTreeMap<OwnerName, BTreeSet<Target>> {
        self.2.clone()
    }

    fn incomplete(&self) -> Option<String> {
        self.1.clone()
    }
}
