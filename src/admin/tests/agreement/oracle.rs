//! Judges what the server says by its DNS answers, and by the events that the test has caused.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    net::{IpAddr, Ipv4Addr},
};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_engine::{SimulatedName, SimulatedOutcome, WorkloadState};
use mcdns_model::Timestamp;
use mcdns_runtime::Input;

use super::{
    answers::{Percents, Resolver, Sample},
    model::{Action, CLUSTERS, Event, Spec, Workload},
    server::{START, Server},
};
use crate::{
    EntryKind,
    names::{self, PoolSummary},
    timeline::TimelineQuery,
};

const OFFICE_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 1, 2, 3);
pub(super) const OFFICE_CLIENT: IpAddr = IpAddr::V4(OFFICE_ADDRESS);
/// Longer than a grace period, a drain and a failback delay together.
const SETTLING_SECONDS: i64 = 600;

type Verdict<T = ()> = Result<T, String>;

/// The instances that clients get at a name after any CNAME, by client and type.
type Targets = BTreeSet<(Option<IpAddr>, RecordType, usize)>;

/// Pools that have left or returned, as the Service and the cluster of each.
type Moves = BTreeSet<(EntryKind, String, String)>;

/// What the oracle remembers of a workload.
#[derive(Debug, Clone, Default)]
struct Seen {
    /// The instances at its main name.
    served: BTreeSet<usize>,
    is_down: bool,
    /// The instances that a fault has removed, and that have been neither back nor a healthy standby since.
    left: BTreeSet<usize>,
    /// Those for which that is unknown, such as after a restart.
    may_have_left: BTreeSet<usize>,
}

pub(super) struct Judge {
    pub server: Server,
    resolver: Resolver,
    seen: Vec<Seen>,
    /// The targets of each name of each workload after the last event.
    targets: Vec<BTreeMap<OwnerName, Targets>>,
    /// Each move that the timeline has had, with its entry.
    listed: BTreeSet<(u64, String, String)>,
    /// Until when each cluster may have a timer running.
    busy_until: [Timestamp; CLUSTERS.len()],
    /// The instances whose failing check the server has been told of.
    failing: BTreeSet<(usize, usize)>,
}

impl Judge {
    pub(super) fn start(workloads: Vec<Workload>) -> Verdict<Self> {
        let mut judge = Self {
            seen: vec![Seen::default(); workloads.len()],
            server: Server::start(workloads),
            resolver: Resolver::default(),
            targets: Vec::new(),
            listed: BTreeSet::new(),
            busy_until: [START; CLUSTERS.len()],
            failing: BTreeSet::new(),
        };
        judge.check_start()?;
        judge.wait(2)?;
        judge.targets = judge.check_all_names()?;
        Ok(judge)
    }

    /// Causes an event, and returns the first disagreement.
    pub(super) fn pass(&mut self, event: Event) -> Verdict {
        match event {
            Event::Ready(workload, instance, is_ready) => {
                let input = self.server.set_ready(workload, instance, is_ready);
                self.change(self.server.workloads[workload].instances[instance].cluster, input)?;
            }
            Event::Passes(workload, instance, passes) => {
                self.server.workloads[workload].instances[instance].passes = passes;
                self.change(self.server.workloads[workload].instances[instance].cluster, Input::Tick)?;
            }
            Event::ClusterReady(cluster, is_ready) => {
                let input = self.server.set_cluster_ready(cluster, is_ready);
                self.change(cluster, input)?;
            }
            Event::Act(action, cluster) => {
                let input = self.server.act(action, cluster);
                self.change(cluster, input)?;
            }
            Event::Preview(action, cluster) => return self.check_preview(action, cluster),
            Event::Wait(seconds) => self.wait(seconds)?,
            Event::Restart(keeps_state) => {
                self.server.restart(keeps_state);
                self.listed.clear();
                self.note_probes();
                self.check_start()?;
                self.wait(2)?;
            }
        }
        let concerned = match event {
            Event::Ready(workload, ..) | Event::Passes(workload, ..) => workload..workload + 1,
            _ => 0..self.seen.len(),
        };
        for number in concerned {
            self.targets[number] = self.check_names(number)?;
        }
        Ok(())
    }

    fn change(&mut self, cluster: usize, input: Input) -> Verdict {
        // A blocked drain goes on as soon as it has a destination.
        for (index, until) in self.busy_until.iter_mut().enumerate() {
            if index == cluster || self.server.clusters[index].has_drain {
                *until = self.server.now.plus_seconds(SETTLING_SECONDS);
            }
        }
        self.step(input)
    }

    fn wait(&mut self, seconds: i64) -> Verdict {
        let end = self.server.now.plus_seconds(seconds);
        while let Some(deadline) = self.server.state().next_deadline(self.server.now).filter(|at| *at <= end) {
            self.server.now = deadline.max(self.server.now);
            self.step(Input::Tick)?;
        }
        self.server.now = end;
        Ok(())
    }

    /// Processes an input and the probes that it causes, and checks the health and the timeline after each.
    fn step(&mut self, input: Input) -> Verdict {
        self.server.process(input);
        self.check_step()?;
        if let Some(probes) = self.server.probes() {
            self.server.process(probes);
            self.note_probes();
            self.check_step()?;
        }
        Ok(())
    }

    fn note_probes(&mut self) {
        self.failing.clear();
        for (number, workload) in self.server.workloads.iter().enumerate().filter(|(_, other)| other.spec().has_check) {
            let failing = (0..workload.instances.len()).filter(|index| !workload.instances[*index].passes);
            self.failing.extend(failing.map(|index| (number, index)));
        }
    }
}

/// The health of workloads, and the timeline.
impl Judge {
    fn check_start(&mut self) -> Verdict {
        self.new_moves();
        for number in 0..self.seen.len() {
            let (served, is_down) = self.check_health(number)?;
            let unserved = (0..self.server.workloads[number].instances.len()).filter(|index| !served.contains(index));
            self.seen[number] = Seen { may_have_left: unserved.collect(), served, is_down, left: BTreeSet::new() };
        }
        Ok(())
    }

    fn check_step(&mut self) -> Verdict {
        let mut expected = Moves::new();
        let mut allowed = Moves::new();
        for number in 0..self.seen.len() {
            let (served, is_down) = self.check_health(number)?;
            let mut seen = self.seen[number].clone();
            let workload = &self.server.workloads[number];
            for (index, instance) in workload.instances.iter().enumerate() {
                let cluster = self.server.clusters[instance.cluster];
                let is_faulty = self.is_faulty(number, index);
                let mut expect = |kind, is_certain: bool| {
                    let moves = if is_certain { &mut expected } else { &mut allowed };
                    if !is_down && !seen.is_down {
                        moves.insert((kind, workload.service(index), CLUSTERS[instance.cluster].0.to_owned()));
                    }
                };
                match (seen.served.contains(&index), served.contains(&index)) {
                    (true, false) if is_faulty && !cluster.is_cordoned => {
                        // The answers do not show whether the fault has removed it, or a drain or a better pool.
                        let is_displaced = served.iter().any(|other| workload.rank(*other) < workload.rank(index));
                        let is_certain = !cluster.has_drain && !is_displaced;
                        expect(EntryKind::Failover, is_certain);
                        if is_certain { &mut seen.left } else { &mut seen.may_have_left }.insert(index);
                    }
                    (false, true) => {
                        let has_left = seen.left.remove(&index);
                        if seen.may_have_left.remove(&index) || has_left {
                            expect(EntryKind::Failback, has_left);
                        }
                    }
                    (false, false) if !is_faulty && !cluster.is_cordoned && !cluster.has_drain => {
                        let is_better = |other: &usize| workload.rank(*other) < workload.rank(index);
                        let has_drain =
                            |other: &usize| self.server.clusters[workload.instances[*other].cluster].has_drain;
                        if served.iter().any(is_better) {
                            let had_left = seen.left.remove(&index) | seen.may_have_left.remove(&index);
                            // A better pool that is being drained, or has only one address family back, may need it.
                            if had_left && served.iter().any(|other| has_drain(other) || !is_better(other)) {
                                seen.may_have_left.insert(index);
                            }
                        }
                    }
                    _ => {}
                }
            }
            self.seen[number] = Seen { served, is_down, ..seen };
        }
        let moves = self.new_moves();
        if !moves.is_superset(&expected) || !(&moves - &expected).is_subset(&allowed) {
            return Err(format!("TIMELINE has {moves:?} instead of {expected:?}"));
        }
        Ok(())
    }

    /// Returns the failovers and failbacks that the timeline has gained.
    fn new_moves(&mut self) -> Moves {
        let mut moves = Moves::new();
        for (cluster, ..) in &CLUSTERS[..3] {
            let query = TimelineQuery { cluster: Some((*cluster).to_owned()), ..TimelineQuery::default() };
            let items = self.server.timeline(&query).into_iter();
            for item in items.filter(|item| matches!(item.kind, EntryKind::Failover | EntryKind::Failback)) {
                for workload in item.workloads {
                    let service = workload.split(['/', ' ']).nth(2).unwrap().to_owned();
                    if self.listed.insert((item.id, service.clone(), (*cluster).to_owned())) {
                        moves.insert((item.kind, service, (*cluster).to_owned()));
                    }
                }
            }
        }
        moves
    }

    fn is_faulty(&self, number: usize, index: usize) -> bool {
        let instance = &self.server.workloads[number].instances[index];
        !self.is_alive(number, index) || self.server.clusters[instance.cluster].unready_since.is_some()
    }

    /// A passing check shows that an instance works although its cluster is unready.
    fn is_alive(&self, number: usize, index: usize) -> bool {
        let workload = &self.server.workloads[number];
        let instance = &workload.instances[index];
        let is_known = workload.spec().has_check || self.server.clusters[instance.cluster].unready_since.is_none();
        instance.is_ready && is_known && !self.failing.contains(&(number, index))
    }

    /// Checks the state of a workload. Returns the instances at its main name, and whether it is down.
    fn check_health(&mut self, number: usize) -> Verdict<(BTreeSet<usize>, bool)> {
        let workload = &self.server.workloads[number];
        let (name, _) = &workload.names()[0];
        let engine = self.server.state().engine().inspect();
        let record = engine.owner_of(name).unwrap();
        let usage = engine.summary_of(&record).unwrap().usage;
        let pools = names::global_pools(usage.pools_by_set());
        let instance = |pool: &PoolSummary| instance_of(workload, &pool.name, pool.set.as_deref());
        let claimed: BTreeSet<_> = pools.iter().filter(|pool| pool.is_served()).map(instance).collect();
        let with_ipv4: BTreeSet<_> = pools.iter().filter(|pool| pool.share > 0.0).map(instance).collect();
        let snapshot = self.server.store.load();
        let mut served = BTreeSet::new();
        for (record_type, expected) in [(RecordType::A, &with_ipv4), (RecordType::AAAA, &claimed)] {
            let agrees = |sample: &Sample| &served | &sample.instances() == *expected;
            let sample = self.resolver.sample(&snapshot, (name, record_type), None, agrees);
            served.extend(
                sample.map_err(|sample| format!("USED: {name} has {expected:?}, but not {sample:?}"))?.instances(),
            );
        }

        let clusters = &self.server.clusters;
        let cluster = |index: usize| clusters[workload.instances[index].cluster];
        let all = || 0..workload.instances.len();
        // A drain hides no outage of its cluster.
        let is_taken_out = |index: usize| {
            let is_drained = cluster(index).has_drain && cluster(index).unready_since.is_none();
            cluster(index).is_cordoned || is_drained && !served.contains(&index)
        };
        let is_passed_over = |index: usize| served.iter().any(|other| workload.rank(index) < workload.rank(*other));
        let has_failed_over =
            all().any(|index| is_passed_over(index) && !cluster(index).is_cordoned && !cluster(index).has_drain);
        let expected: &[WorkloadState] = if served.iter().any(|index| self.is_alive(number, *index)) {
            if has_failed_over || all().any(|index| !is_taken_out(index) && self.is_faulty(number, index)) {
                &[WorkloadState::Reduced]
            } else if all().any(|index| cluster(index).is_cordoned || cluster(index).has_drain) {
                // A cordon or a drain is no fault, but it can move the traffic to a standby or leave a rule empty.
                let has_standbys = workload.spec().rule.is_some() || all().any(is_passed_over);
                if has_standbys { &[WorkloadState::Healthy, WorkloadState::Reduced] } else { &[WorkloadState::Healthy] }
            } else {
                &[WorkloadState::Healthy]
            }
        } else if !served.is_empty() && all().any(|index| self.is_alive(number, index) && !cluster(index).is_cordoned) {
            // A cluster in its grace period may still work.
            &[WorkloadState::Reduced]
        } else {
            &[WorkloadState::Down]
        };
        let state = self.server.admin.monitor().health.records[&record].state;
        let mut probes = self.server.state().engine().traffic().probe_results();
        let awaits_probe = probes.any(|(_, result)| result.is_none());
        if !expected.contains(&state) && !awaits_probe {
            return Err(format!("HEALTH: {name} is {state:?} instead of {expected:?}, and answers {served:?}"));
        }
        Ok((served, matches!(state, WorkloadState::Down | WorkloadState::Unknown)))
    }
}

/// Shares, used pools and previews.
impl Judge {
    fn check_all_names(&mut self) -> Verdict<Vec<BTreeMap<OwnerName, Targets>>> {
        (0..self.seen.len()).map(|number| self.check_names(number)).collect()
    }

    /// Checks what `names` and `explain` say about every name of a workload. Returns the targets of each.
    fn check_names(&mut self, number: usize) -> Verdict<BTreeMap<OwnerName, Targets>> {
        let names = self.server.workloads[number].names();
        let Spec { has_affinity, rule, .. } = self.server.workloads[number].spec();
        let mut targets: Vec<Targets> = Vec::new();
        for (name, above) in &names {
            let of_others = self.check_name(number, name, None)?;
            // Only affinity makes a region or availability zone name depend on the client.
            let depends_on_client = above.is_none() || has_affinity;
            let mut of_office =
                depends_on_client.then(|| self.check_name(number, name, Some(OFFICE_CLIENT))).transpose()?;
            // With affinity, one subnet does not show all targets of the clients of a rule.
            if has_affinity && rule.is_some() && above.is_none() {
                let snapshot = self.server.store.load();
                for (record_type, sample) in of_office.iter_mut().flatten() {
                    *sample = self.resolver.sample_subnets(&snapshot, (name, *record_type), OFFICE_ADDRESS);
                }
            }
            let mut own = Targets::new();
            for (client, samples) in
                [(None, &of_others), (Some(OFFICE_CLIENT), of_office.as_ref().unwrap_or(&of_others))]
            {
                for (record_type, sample) in samples {
                    own.extend(sample.instances().into_iter().map(|index| (client, *record_type, index)));
                    let inherited = above.iter().filter(|_| sample.has_cname).flat_map(|above| &targets[*above]);
                    own.extend(inherited.filter(|target| (target.0, target.1) == (client, *record_type)));
                }
            }
            targets.push(own);
        }
        Ok(names.into_iter().map(|(name, _)| name).zip(targets).collect())
    }

    fn check_name(
        &mut self,
        number: usize,
        name: &OwnerName,
        client: Option<IpAddr>,
    ) -> Verdict<[(RecordType, Sample); 2]> {
        let workload = &self.server.workloads[number];
        let state = self.server.state();
        let engine = state.engine().inspect().for_client(state.clients(), client);
        let instance = |pool: &str, set: &Option<String>| instance_of(workload, pool, set.as_deref());
        let routing = engine.routing(name).unwrap();
        let traffic = engine.explain_traffic(name);
        let usage = engine.summary_of(&engine.owner_of(name).unwrap()).unwrap().usage;
        let listed = names::global_pools(usage.pools_by_set());
        let is_main = *name == workload.names()[0].0;
        let snapshot = self.server.store.load();
        let mut check = |record_type: RecordType| {
            let of_type = |share: f64, ipv6: Option<f64>| {
                if record_type == RecordType::A { share } else { ipv6.unwrap_or(share) }
            };
            let splits = routing.detailed_shares().iter();
            let mut shares: Vec<Percents> = vec![
                splits.map(|pool| (instance(&pool.pool, &pool.set), of_type(pool.actual, pool.actual_ipv6))).collect(),
            ];
            if is_main && client.is_none() {
                let pools = listed.iter();
                shares.push(
                    pools.map(|pool| (instance(&pool.name, &pool.set), of_type(pool.share, pool.ipv6_share))).collect(),
                );
            }
            let answers: Option<Percents> = traffic.as_ref().map(|traffic| {
                let pools = traffic.detailed_pools().iter();
                let pools = pools.filter_map(|pool| Some((pool, *pool.shares.get(&record_type.to_string())?)));
                pools.map(|(pool, percent)| (instance(&pool.name, &pool.set), percent)).collect()
            });
            let falls_back = !is_main && routing.shares.iter().map(|pool| pool.actual).sum::<f64>() < 99.9;
            let agrees = |sample: &Sample| {
                // A name without IPv6 has only the shares of IPv4.
                let lacks_type = record_type == RecordType::AAAA && sample.instances().is_empty();
                (lacks_type || shares.iter().all(|claimed| sample.has_traffic(claimed)))
                    && answers.iter().all(|claimed| sample.has_answers(claimed))
                    && sample.has_cname == falls_back
            };
            let sample = self.resolver.sample(&snapshot, (name, record_type), client, agrees);
            sample.map(|sample| (record_type, sample)).map_err(|sample| {
                format!(
                    "SHARES of {name} {record_type} for {client:?} are {shares:?} and {answers:?}, but not {sample:?}"
                )
            })
        };
        let samples = [check(RecordType::A)?, check(RecordType::AAAA)?];
        let answering = samples.iter().flat_map(|(_, sample)| sample.instances());
        let answering: BTreeSet<_> = answering.map(|index| CLUSTERS[workload.instances[index].cluster].0).collect();
        let clusters = engine.explain_brief(name).record.unwrap().clusters;
        let used: BTreeSet<_> = clusters.iter().filter(|row| row.used).map(|row| row.cluster.as_str()).collect();
        if used != answering {
            return Err(format!("USED: {name} has {used:?} for {client:?}, but answers {answering:?}"));
        }
        for row in clusters.iter().filter(|row| row.used && !row.reason.contains("health check")) {
            let index = instance_of(workload, &row.cluster, None);
            if workload.instances[index].is_ready && self.failing.contains(&(number, index)) {
                return Err(format!(
                    "USED: {name} does not say that the check of {} fails: {}",
                    row.cluster, row.reason
                ));
            }
        }
        Ok(samples)
    }

    fn check_preview(&mut self, action: Action, cluster: usize) -> Verdict {
        let mut others = self.busy_until.iter().enumerate().filter(|(index, _)| *index != cluster);
        let has_other_timer = others.any(|(_, until)| *until > self.server.now);
        let before: BTreeMap<_, _> = take(&mut self.targets).into_iter().flatten().collect();
        let preview = self.server.preview(action, cluster);
        let input = self.server.act(action, cluster);
        self.change(cluster, input)?;
        self.wait(SETTLING_SECONDS)?;
        self.targets = self.check_all_names()?;
        let changed = self.targets.iter().flatten().filter(|(name, after)| before[*name] != **after);
        let changed: BTreeSet<_> = changed.map(|(name, _)| name).collect();
        let mut listed =
            preview.names.iter().filter(|row| row.outcome == SimulatedOutcome::Moved || row.before != row.after);
        let counted = SimulatedName::count(listed.clone());
        let agrees = counted == changed.len() && listed.all(|row| changed.contains(&row.name));
        if !agrees && !has_other_timer {
            let changed: Vec<_> = changed.iter().map(ToString::to_string).collect();
            let rows: Vec<_> = preview.names.iter().map(|row| (row.title(), &row.before, &row.after)).collect();
            return Err(format!("PREVIEW counts {counted} in {rows:?}, but {changed:?} changed"));
        }
        Ok(())
    }
}

/// Returns the index of the instance behind a pool.
fn instance_of(workload: &Workload, cluster: &str, set: Option<&str>) -> usize {
    let mut all = 0..workload.instances.len();
    let is_pool = |index: &usize| {
        CLUSTERS[workload.instances[*index].cluster].0 == cluster && set.is_none_or(|set| workload.set(*index) == set)
    };
    all.find(is_pool).unwrap_or(usize::MAX)
}
