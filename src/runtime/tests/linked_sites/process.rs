//! One server of a simulated site: the real state machine, transport, report and lease, with simulated I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::FutureExt as _;
use mcdns_memory::{Memory, Store};
use mcdns_model::{
    HostAddressesFact, InventoryReport, Object, ObjectKey, Observation, Resource, ResourceKind, Scope,
    collections::SortedMap,
    discovery::SourceKind,
    report::{ListId, ListState, Lists},
    site::{Contact, Links, SiteOptions},
};
use mcdns_publish::lease::ZoneLease;
use mcdns_runtime::{Change, Gap, Input, OpenState, Setup, saved_report, saved_sites, site_view};
use mcdns_sites::{
    LinkMemory, SiteEvent,
    report::{COPY_NAME, Encoded, Objects, Version},
    transport::{Collector, Heartbeat, ReceivedVersion},
};
use tokio::sync::watch;

use super::world::{AGENT, Host, SITES, Values, World, cluster_key, epoch, role};
use crate::{
    site::{Desired, Server, apex, decode, discovery, event, manager, published_zone, setup},
    views,
};

pub(super) struct Process {
    site: usize,
    pub(super) server: Server,
    pub(super) is_host_only: bool,
    /// Whether the state directory contains the member's objects.
    is_saved: bool,
    discovers: bool,
    collector: Collector,
    link_memory: LinkMemory,
    /// The servers that reject the token.
    rejecting: BTreeSet<usize>,
    /// Versions of this site's report, buffered until startup ends.
    own_versions: Vec<Version>,
    /// Events that are buffered until startup ends.
    events: Vec<SiteEvent>,
    /// The servers whose copy of this site's report has been read.
    reached: BTreeSet<usize>,
    lists: Lists,
    version: Option<Encoded>,
    /// `links`, `objects` and `copies` cache what the watches have delivered. `copies` is keyed by server and author.
    links: Option<Links>,
    objects: SortedMap<ObjectKey, Arc<Object>>,
    /// The objects in the state directory, until the first list shows which of them are gone.
    saved_keys: Vec<ObjectKey>,
    resolved: SortedMap<ObjectKey, Arc<Object>>,
    copies: BTreeMap<(usize, usize), Objects>,
    memory: Arc<Memory>,
    leads: watch::Sender<bool>,
    lease: ZoneLease,
    /// While the process is stopped, the rest of its write to the provider.
    pub(super) paused: Option<Box<dyn FnOnce()>>,
}

impl Process {
    pub(super) fn start(site: usize, state: Option<OpenState>, world: &World, provider: &Store) -> Self {
        let member = ObjectKey::observed_member(&SITES[site].into());
        let is_saved = state.iter().flat_map(|(_, saved)| &saved.objects).any(|(key, _)| *key == member);
        let (saved_links, saved_copies) = saved_sites(state.as_ref());
        let mut link_memory = LinkMemory::new(saved_links);
        let mut collector = Collector::new(saved_copies);
        if let Some(saved) = decode(&saved_report(state.as_ref())) {
            link_memory.note_report(&saved.report);
            collector.note_own_report(&saved.report);
        }
        let sources: &[_] =
            if world.simulates_teams { &[SourceKind::Annotations, SourceKind::GatewayRoutes] } else { &[] };
        let saved_keys = state.iter().flat_map(|(_, saved)| &saved.objects).map(|(key, _)| key.clone());
        let saved_keys = saved_keys.collect();
        let Values { join, domain, copies } = world.values[site];
        let setup = Setup {
            engine: mcdns_engine::Setup {
                discovery: domain.map_or_default(|name| discovery(name, sources)),
                views: views::settings(world.has_views),
                traffic: mcdns_engine::TrafficOptions { has_default_check: true, ..Default::default() },
                ..mcdns_engine::Setup::default()
            },
            site: SiteOptions { name: SITES[site].into(), role: role(site), join, copies, ..SiteOptions::default() },
            events: vec![event(Vec::new(), false, true)],
            state,
            renews_state: true,
            ..setup()
        };
        let leads = watch::Sender::new(true);
        let memory = Arc::new(Memory::new("memory", manager(), provider.clone()));
        let lease = ZoneLease::new(memory.clone(), apex(), Arc::new(leads.subscribe()));
        Self {
            site,
            server: Server::start(setup, world.now(site)),
            is_host_only: false,
            is_saved,
            discovers: domain.is_some(),
            collector,
            link_memory,
            rejecting: BTreeSet::new(),
            own_versions: Vec::new(),
            events: Vec::new(),
            reached: BTreeSet::new(),
            lists: Lists::default(),
            version: None,
            links: None,
            objects: SortedMap::new(),
            saved_keys,
            resolved: SortedMap::new(),
            copies: BTreeMap::new(),
            memory,
            leads,
            lease,
            paused: None,
        }
    }

    /// Delivers what the watches and the probes find, and gives the process its role.
    pub(super) fn read(&mut self, world: &World, leads: bool) {
        if self.watch(world) {
            let site = self.site;
            self.server.probe(|probe| world.passes(probe));
            self.server.run_default_check(|member| world.accepts(site, member));
            self.server.set_role(leads, true);
        }
    }

    /// Delivers what the watches find. Returns false while they still withhold it.
    pub(super) fn watch(&mut self, world: &World) -> bool {
        let site = self.site;
        self.server.now = world.now(site);
        if let Some(own) = self.server.read_own_report(&world.hosts[site].reports[site]) {
            self.link_memory.note_report(&own.report);
            self.collector.note_own_report(&own.report);
            self.own_versions.push(own);
        }
        let events = self.read_sites(world);
        self.events.extend(events);
        if !self.server.state.has_read_links() && self.collector.awaits_renewal(world.elapsed) {
            self.server.process(Input::Tick);
            return false;
        }
        self.server.read_holds(&world.hosts[site].holds, self.is_host_only);
        let mut changes: Vec<_> = self.events.drain(..).map(Change::Site).collect();
        changes.extend(self.own_versions.drain(..).map(Change::Report));
        changes.extend(self.read_objects(world));
        let mut event = event(changes, true, world.down_hosts.contains(&site));
        event.status.as_mut().unwrap().gaps.extend(self.collector.server_ahead().map(|_| Gap::Sites));
        self.server.process(Input::Source(event));
        self.resolve(world);
        true
    }

    fn read_objects(&mut self, world: &World) -> Vec<Change> {
        let member_fault = if self.is_host_only { Some(&false) } else { world.unreadable_members.get(&self.site) };
        let reads = |kind: ResourceKind| member_fault.is_none_or(|is_partial| *is_partial && kind.is_for_records());
        let mut objects = world.objects(self.site);
        let existing: BTreeSet<_> = objects.iter().map(|one| one.key.clone()).collect();
        let member = Scope::Member(SITES[self.site].into());
        let (host, cluster) = (&world.hosts[self.site].objects, cluster_key(self.site));
        let (has_member, mut inventory) = (host.contains_key(&cluster), InventoryReport::default());
        let watches = |kind: ResourceKind| has_member && (self.discovers || !kind.is_discovered());
        objects.retain(|one| one.key.scope == Scope::Host || watches(one.key.kind) && reads(one.key.kind));
        self.objects.retain(|key, _| key.scope == Scope::Host || has_member);
        let is_gone = |key: &ObjectKey| {
            let may_be_deleted = world.simulates_teams || key.kind.is_discovered();
            let is_listed = key.scope == Scope::Host || may_be_deleted && key.scope == member;
            is_listed && !existing.contains(key) || key.kind.is_discovered() && !self.discovers
        };
        let gone = self.objects.remove_if(|key, _| is_gone(key)).map(|(key, _)| key);
        let gone: Vec<_> = gone.chain(self.saved_keys.drain(..).filter(is_gone)).collect();
        if let Some(kind) = world.hosts[self.site].deleted_crd {
            inventory.without_crd.extend(gone.iter().filter(|key| key.kind == kind).cloned());
        }
        inventory.unwatched.extend(gone.contains(&cluster).then_some(cluster.name));
        objects.retain(|one| self.objects.insert(one.key.clone(), one.object.clone().unwrap()) != one.object);
        objects.extend(gone.into_iter().map(|key| Observation { key, object: None }));
        let mut kinds = vec![ResourceKind::DiscoveredService, ResourceKind::Service, ResourceKind::Ingress];
        if world.simulates_teams {
            kinds.extend([ResourceKind::DiscoveredIngress, ResourceKind::HttpRoute]);
        }
        let states = kinds.into_iter().map(|kind| {
            let list = ListId { scope: member.clone(), kind };
            let is_known = self.is_saved || self.lists.states.get(&list).is_some_and(|one| *one != ListState::Unread);
            let unreadable = if is_known { ListState::Stale } else { ListState::Unread };
            (list, if reads(kind) { ListState::Current } else { unreadable })
        });
        self.lists =
            Lists { states: states.filter(|(list, _)| watches(list.kind)).collect(), is_host_only: self.is_host_only };
        let objects = (!objects.is_empty()).then(|| Change::Objects(objects, Some(inventory)));
        [Change::Lists(self.lists.clone())].into_iter().chain(objects).collect()
    }

    fn read_sites(&mut self, world: &World) -> Vec<SiteEvent> {
        let links = &self.link_memory.complete(SITES[self.site], world.hosts[self.site].sites());
        let (now, mut events) = (world.now(self.site), Vec::new());
        let before = self.links.replace(links.clone());
        if before.as_ref() != Some(links) {
            self.collector.set_links(SITES[self.site], links);
            for name in world.hosts[self.site].ready.iter().filter(|_| before.is_none()) {
                self.collector.note_ready_status(name);
            }
            self.copies.clear();
            events.push(SiteEvent::Links(links.clone()));
        }
        let rejecting = (0..AGENT).filter(|server| world.is_rejected(self.site, *server)).collect();
        for server in std::mem::replace(&mut self.rejecting, rejecting).symmetric_difference(&self.rejecting) {
            events.push(SiteEvent::TokenRejected(SITES[*server].into(), self.rejecting.contains(server)));
        }
        for server in self.servers(world) {
            let (host, at) = (&world.hosts[server], SITES[server].into());
            if server != self.site && self.reached.insert(server) {
                let copy = decode(&host.reports[self.site]);
                events.extend(self.collector.set_own_copy(&at, copy.map(|copy| copy.report)));
            }
            for (author, name) in SITES.into_iter().enumerate().filter(|_| self.site != AGENT) {
                let copy = &host.reports[author];
                if self.copies.insert((server, author), copy.clone()).as_ref() != Some(copy) {
                    self.collector.set_copy(&at, &name.into(), copy, COPY_NAME);
                }
                if let Some(heartbeat) = host.heartbeats[author] {
                    self.collector.set_heartbeat(&at, &name.into(), heartbeat, now, world.elapsed);
                }
            }
        }
        events.extend(self.collector.poll(now, world.elapsed));
        events
    }

    /// The servers within reach whose links are in effect.
    fn servers(&self, world: &World) -> Vec<usize> {
        let is_linked = |server: &usize| self.links.as_ref().is_some_and(|links| links.contains_key(SITES[*server]));
        let servers = world.servers_of(self.site).into_iter().filter(is_linked);
        servers.filter(|server| !self.is_host_only || *server == self.site).collect()
    }

    /// Resolves the host names that the engine needs, and deletes the results for all others.
    fn resolve(&mut self, world: &World) {
        let look_up = |host: &Arc<str>| {
            let addresses = world.host_names.get(&**host).cloned().unwrap_or_default();
            let resource = Resource::HostAddresses(HostAddressesFact { addresses, ttl: None });
            (ObjectKey::host_addresses(host), Arc::new(Object::new(resource)))
        };
        let results = self.server.state.engine().inspect().host_names().map(look_up).collect();
        let before = std::mem::replace(&mut self.resolved, results);
        if before != self.resolved {
            let keys: BTreeSet<_> = before.keys().chain(self.resolved.keys()).cloned().collect();
            let objects = keys.into_iter().map(|key| Observation { object: self.resolved.get(&key).cloned(), key });
            let changes = vec![Change::Objects(objects.collect(), None)];
            self.server.send_from("resolver", changes);
        }
    }

    /// Writes to the site's host cluster: held deletions, the version annotations (stamps) of shared configuration
    /// objects, statuses and the site report.
    pub(super) fn write_host(&mut self, world: &mut World) {
        let host = &mut world.hosts[self.site];
        self.server.write_holds(&mut host.holds);
        let sites = self.server.state.sites();
        for (key, _, stamp) in sites.config.due_stamps() {
            host.objects.entry(key.clone()).and_modify(|object| *object = object.with_stamp(stamp.clone()).into());
        }
        if world.status_delays.get(&self.site).is_none_or(|end| *end <= world.elapsed) {
            self.write_policy_statuses(host);
        }
        for (name, peer) in sites.roster.peers().iter().filter(|(name, _)| !host.deleted_sites.contains(*name)) {
            host.links.entry(name.clone()).and_modify(|link| link.has_reported |= peer.report.is_some());
        }
        let ready =
            sites.roster.peers().iter().filter(|(_, one)| one.report.is_some() && one.contact == Contact::Heard);
        host.ready = ready.map(|(name, _)| name.clone()).collect();
        let report = &mut host.reports[self.site];
        if report.is_empty() {
            self.server.reset_writer();
        }
        if self.server.write_report(report, world.elapsed) {
            self.version = Encoded::read(report, COPY_NAME).ok();
            host.unlinking_site.take_if(|_| !self.server.state.sites().roster.is_linked());
        }
    }

    fn write_policy_statuses(&self, host: &mut Host) {
        let engine = self.server.state.engine();
        let sites = self.server.state.sites();
        let policies = host.objects.keys().filter(|key| key.kind == ResourceKind::TrafficPolicy);
        for policy in policies.cloned().collect::<Vec<_>>() {
            let in_force = engine.facts().policy_object(&policy.namespaced_name()).filter(|one| !one.is_remote());
            let accepted = sites.config.superseded(&policy).map(|(local, _)| local).or(in_force);
            host.last_valid.extend(accepted.map(|object| (policy.clone(), object.clone())));
            let Some(status) = engine.inspect().policy_health(&policy.namespaced_name()) else { continue };
            let key = ObjectKey { kind: ResourceKind::PolicyStatus, ..policy };
            host.objects.insert(key, Object::new(Resource::PolicyStatus(status.into())).into());
        }
    }

    /// Writes the report and the heartbeat to every server within reach.
    pub(super) fn deliver(&mut self, world: &mut World) {
        let (site, renewed) = (self.site, world.now(self.site));
        let Some((version, epoch)) = self.version.clone().zip(epoch(self.links.as_ref().unwrap(), site)) else {
            return;
        };
        for server in self.servers(world) {
            let (stored, reported) = (Some(world.now(server)), Some((version.sequence(), renewed)));
            let peer = self.server.state.sites().roster.peers().get(SITES[server]);
            let seen = peer.and_then(|peer| peer.report.as_deref()).map(ReceivedVersion::of);
            let host = &mut world.hosts[server];
            if host.reports[site].is_empty()
                || host.heartbeats[site].and_then(|last| last.reported).is_none_or(|(at, _)| at != version.sequence())
            {
                if let Some(report) = version.merged_with_copy(&host.reports[site]) {
                    let changes = vec![Change::Report(Version { report, objects: Vec::new() })];
                    self.server.send_from("site-writer", changes);
                    continue;
                }
                match version.plan_copy(&host.reports[site]) {
                    Ok(writes) => host.reports[site].extend(writes),
                    Err(sequence) => {
                        self.server.copied = self.server.copied.max(sequence);
                        self.server.reset_writer();
                    }
                }
            }
            host.heartbeats[site] = Some(Heartbeat { epoch, renewed, reported, stored, seen });
        }
    }

    /// Does the writes of a follower: adds to the shared holds, and renews the heartbeats without confirming a report.
    pub(super) fn write_as_follower(&mut self, world: &mut World) {
        self.version = None;
        if !world.down_hosts.contains(&self.site) {
            self.server.write_holds(&mut world.hosts[self.site].holds);
        }
        let renewed = world.now(self.site);
        for server in self.servers(world) {
            let stored = Some(world.now(server));
            if let Some(heartbeat) = &mut world.hosts[server].heartbeats[self.site] {
                *heartbeat = Heartbeat { renewed, stored, ..*heartbeat };
            }
        }
    }

    /// Renews or acquires the publishing lease, and publishes. With `pauses`, the process freezes between its last
    /// leadership check and the write.
    pub(super) fn publish(&mut self, world: &World, pauses: bool) {
        self.lease.set_view(Arc::new(site_view(&self.server.state)));
        self.lease.tick(world.elapsed).now_or_never().unwrap();
        if !self.lease.status().is_held {
            return;
        }
        let mut zone = published_zone(self.memory.clone(), &self.leads).leased(self.lease.clone());
        let desired = Desired::of(&self.server.state);
        let now = world.now(self.site);
        let pause = pauses.then(|| self.memory.pause());
        let mut write = Box::pin(async move { zone.converge(&desired, mcdns_publish::Scope::Zone, now).await });
        if (&mut write).now_or_never().is_none() {
            self.paused = Some(Box::new(move || {
                drop(pause.unwrap());
                write.now_or_never().unwrap();
            }));
        }
    }
}
