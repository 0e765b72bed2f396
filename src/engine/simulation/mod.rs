//! Simulates a failure, a drain or a cordon: applies it to a copy of the engine, and compares the answers before and
//! after. The copy shares the objects of the original.

mod detection;
mod result;
mod scenario;
mod survival;

use std::{collections::BTreeSet, iter::repeat, net::IpAddr, sync::Arc, time::Duration};

use mcdns_dns::Ttl;
use mcdns_model::{
    ClusterFact, ClusterName, Condition, ConditionStatus, ObjectKey, Observation, RecordId, Resource, ResourceKind,
    Scope,
    check::suggestion,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    health::Health,
    level_label,
    traffic::{AddressVerdict, Drain, Family, ProbeResult},
};

pub use self::{
    detection::ReadinessTimes,
    result::{
        Detection, MemberChecks, PublishingEstimate, SimulatedCheck, SimulatedName, SimulatedOutcome, Simulation,
        UncheckedWarning, UnknownLocation,
    },
    scenario::Scenario,
    survival::{PublisherSurvival, Survival},
};
use self::{
    detection::{Detected, Detector},
    result::whole_seconds,
};
use crate::{
    engine::Engine,
    inspect::Inspector,
    report::{AnsweringPools, Clients, Clusters, RecordAnswers, WorkloadReport},
    traffic::DrainScope,
};

/// A copy of an engine's inputs. It has no clock, so every grace period and delay counts as over.
#[derive(Debug)]
pub struct Simulator(Engine);

/// What happens to the pools, which decides how soon answers change.
#[derive(Clone, Copy)]
enum PoolEvent<'a> {
    Failure(&'a Detector),
    Drain(&'a Drain),
    /// An action that takes effect at once.
    Action,
}

/// The addresses of all records by the name and region of their pool, each with whether that pool is up.
type PoolAddresses = SortedMap<(ClusterName, Option<String>), Vec<(IpAddr, bool)>>;

/// The answers of all records, by record and view name.
type AnswersByRecord = SortedMap<(RecordId, Option<String>), RecordAnswers>;

impl Simulator {
    /// Copies the objects, options, cordons, drains and results of health checks. Nothing is computed until the copy is
    /// used.
    pub fn new(engine: &Engine) -> Self {
        Self(engine.copy_for_simulation(None))
    }

    /// Returns the copied engine, with the changes that [`Simulator::apply`] has made.
    pub fn engine(&self) -> &Engine {
        &self.0
    }

    /// Fails clusters, external targets and whole regions: the clusters are unready, and all their addresses fail
    /// their checks. Other addresses pass, except those of clusters that are down already.
    fn simulate_failure(
        &mut self,
        clusters: &[String],
        regions: &[String],
        times: &ReadinessTimes,
        inspect: &mut dyn FnMut(&Engine),
    ) -> Result<Simulation, UnknownLocation> {
        self.0.load(&[], None);
        let mut pools = PoolAddresses::new();
        for (_, _, report) in reports(&self.0) {
            for (pool, verdict) in report.verdicts() {
                // The verdicts of checks override readiness.
                let is_ready =
                    self.0.facts().cluster_state(&pool.name).is_none_or(|state| state.health == Health::Ready);
                let is_up = verdict == AddressVerdict::Passing || is_ready && verdict != AddressVerdict::Failing;
                let key = (pool.name.clone(), pool.location.region.as_deref().map(str::to_owned));
                pools.entry(key).or_default().extend(pool.addresses().into_iter().zip(repeat(is_up)));
            }
        }
        let failed = self.select(&pools, clusters, regions)?;
        let failing = |failed: &BTreeSet<ClusterName>| -> BTreeSet<IpAddr> {
            let all = pools.iter().flat_map(|((pool, _), addresses)| repeat(pool).zip(addresses));
            all.filter(|(pool, (_, is_up))| !is_up || failed.contains(*pool))
                .map(|(_, (address, _))| *address)
                .collect_btree()
        };
        self.set_failing(&failing(&BTreeSet::new()));
        inspect(&self.0);
        let before = self.answers();
        let detector = Detector::new(&self.0, &failed, times);

        let unready =
            self.0.facts().cluster_states().filter(|(name, _)| failed.contains(*name)).map(|(name, state)| {
                let ready = Some(Condition { status: ConditionStatus::False, since: None, reason: None });
                let fact = Resource::Cluster(ClusterFact { ready, ..state.fact().clone() }.into());
                let namespace = self.0.facts().options().system_namespace.clone();
                Observation {
                    key: ObjectKey { scope: Scope::Host, kind: ResourceKind::Cluster, namespace, name: name.clone() },
                    object: Some(Arc::new(state.object.with_resource(fact))),
                }
            });
        let unready: Vec<_> = unready.collect();
        self.0.simulate_failed_checks(&failed);
        self.0.load(&unready, None);
        self.set_failing(&failing(&failed));
        let is_lost =
            |after: &AnsweringPools| !after.iter().any(|((pool, _), is_healthy)| *is_healthy && !failed.contains(pool));
        let simulation = self.compare(&before, &failed, PoolEvent::Failure(&detector), is_lost);
        let unchecked = before.values().flat_map(|record| {
            record.names.values().flat_map(pools_in).filter(|pool| !record.checked.contains_key(*pool))
        });
        let member_checks = detector.member_checks(&unchecked.collect_btree());
        Ok(Simulation { failed_host: detector.failed_host, member_checks, ..simulation })
    }

    /// Completes a drain. It replaces any drain of the same name.
    fn complete_drain(&mut self, name: &Arc<str>, drain: &Drain, inspect: &mut dyn FnMut(&Engine)) -> Simulation {
        self.remove_drain(name);
        inspect(&self.0);
        let before = self.answers();
        self.0.set_local_drain(name, Some(drain.clone()), None);
        self.compare(&before, &[drain.cluster.clone()].into(), PoolEvent::Drain(drain), AnsweringPools::is_empty)
    }

    /// Removes drains of a cluster.
    fn undrain(&mut self, cluster: &ClusterName, names: &[Arc<str>], inspect: &mut dyn FnMut(&Engine)) -> Simulation {
        self.0.load(&[], None);
        inspect(&self.0);
        let before = self.answers();
        for name in names {
            self.remove_drain(name);
        }
        self.compare_after_return(&before, cluster)
    }

    /// Cordons or uncordons a cluster.
    fn cordon(&mut self, cluster: &ClusterName, cordoned: bool, inspect: &mut dyn FnMut(&Engine)) -> Simulation {
        self.0.load(&[], None);
        inspect(&self.0);
        let before = self.answers();
        self.0.request_cordon(cluster, cordoned, None);
        if cordoned {
            let is_lost = |after: &AnsweringPools| !after.values().any(|is_healthy| *is_healthy);
            return self.compare(&before, &[cluster.clone()].into(), PoolEvent::Action, is_lost);
        }
        self.compare_after_return(&before, cluster)
    }

    /// Lists the names whose pools have changed since a cluster has returned.
    fn compare_after_return(&self, before: &AnswersByRecord, cluster: &ClusterName) -> Simulation {
        let changed = self.compare(before, &BTreeSet::new(), PoolEvent::Action, AnsweringPools::is_empty);
        Simulation { pools: [cluster.clone()].into(), ..changed }
    }

    fn remove_drain(&mut self, name: &Arc<str>) {
        let key = ObjectKey::host(ResourceKind::Drain, &self.0.facts().options().system_namespace, name);
        self.0.load(&[Observation { key, object: None }], None);
        self.0.set_local_drain(name, None, None);
    }

    /// Gives every probe a result, which takes precedence over what a leader has published.
    fn set_failing(&mut self, failing: &BTreeSet<IpAddr>) {
        let verdict =
            |address| if failing.contains(address) { AddressVerdict::Failing } else { AddressVerdict::Passing };
        let results = self
            .0
            .traffic()
            .probe_results()
            .map(|(probe, _)| (probe.clone(), ProbeResult::new(verdict(&probe.address))));
        let results = results.collect();
        self.0.apply_probes(results, &BTreeSet::new(), None);
    }

    /// Returns the clusters and external targets with these names or in these regions.
    fn select(
        &self,
        pools: &PoolAddresses,
        names: &[String],
        regions: &[String],
    ) -> Result<BTreeSet<ClusterName>, UnknownLocation> {
        let clusters = self.0.facts().cluster_states().map(|(name, state)| (name, state.locality.region.as_deref()));
        let pools = pools.keys().map(|(name, region)| (name, region.as_deref()));
        let known: SortedSet<(&ClusterName, Option<&str>)> = clusters.chain(pools).collect();
        let unknown = |kind, name: &str, known: BTreeSet<&str>| UnknownLocation {
            kind,
            name: name.to_owned(),
            help: suggestion(name, known, &format!("{kind}s")),
        };
        let mut selected = BTreeSet::new();
        for name in names {
            let all = || known.iter().map(|(name, _)| *name);
            let found = all().find(|other| other.as_ref() == name.as_str());
            selected.insert(
                found.ok_or_else(|| unknown("cluster", name, all().map(|one| &**one).collect_btree()))?.clone(),
            );
        }
        for region in regions {
            let label = level_label(region);
            let inside = known.iter().filter(|(_, other)| other.is_some() && *other == label.as_deref());
            if inside.clone().next().is_none() {
                return Err(unknown("region", region, known.iter().filter_map(|(_, region)| *region).collect_btree()));
            }
            selected.extend(inside.map(|(name, _)| ClusterName::clone(name)));
        }
        Ok(selected)
    }

    /// Returns this server's answers at every name that a record owns and has a pool for.
    fn answers(&self) -> AnswersByRecord {
        self.answers_after(&BTreeSet::new())
    }

    /// Like [`Simulator::answers`], but also finds the addresses of the `removed` pools that other pools still serve.
    fn answers_after(&self, removed: &BTreeSet<ClusterName>) -> AnswersByRecord {
        let answers = reports(&self.0).map(|(view, key, report)| {
            let name = view.view().map(|view| view.name.to_string());
            ((key.clone(), name), report.answers(key, view.layer, self.0.traffic().options(), removed))
        });
        answers.collect()
    }

    /// Lists the names whose pools have changed, or still include one of `pools`.
    fn compare(
        &self,
        before: &AnswersByRecord,
        pools: &BTreeSet<ClusterName>,
        cause: PoolEvent<'_>,
        is_lost: impl Fn(&AnsweringPools) -> bool,
    ) -> Simulation {
        let scope = if let PoolEvent::Drain(drain) = cause { Some(DrainScope::new(drain)) } else { None };
        let is_covered = |key: &RecordId, members: &[RecordId]| {
            scope.as_ref().is_none_or(|scope| members.iter().chain([key]).any(|member| scope.covers(member)))
        };
        let mut all = self.answers_after(pools);
        let mut names = Vec::new();
        let covered = || before.iter().filter(|((key, _), record)| is_covered(key, &record.members));
        let in_pools =
            covered().filter(|(_, record)| record.names.values().flat_map(pools_in).any(|pool| pools.contains(pool)));
        let longest_ttl = in_pools.map(|(_, record)| record.ttl).max().unwrap_or(0);
        for ((key, record), (audience, before)) in covered().flat_map(|one| repeat(one).zip(&one.1.names)) {
            let after = all.get_mut(key).and_then(|record| record.names.remove(audience)).unwrap_or_default();
            if before.is_empty() && after.is_empty() {
                continue;
            }
            let is_kept = pools_in(&after).any(|pool| pools.contains(pool));
            let lost = Family::ALL.into_iter().find(|family| {
                let own = after.iter().filter(|((_, other), _)| other == family);
                let own = own.map(|(pool, is_healthy)| (pool.clone(), *is_healthy)).collect();
                is_lost(&own) && before.keys().any(|(pool, other)| other == family && pools.contains(pool))
            });
            let outcome = match (is_lost(&after) || lost.is_some(), is_kept) {
                (_, false) if after == *before => continue,
                (true, _) | (_, true) if record.is_idle && !matches!(cause, PoolEvent::Action) => continue,
                (true, _) => SimulatedOutcome::NoHealthyTarget,
                (_, true) => SimulatedOutcome::Kept,
                _ => SimulatedOutcome::Moved,
            };
            let (name, clients) = audience;
            // The name's own row covers the locations that move. A location blocks a drain at every linked site, also
            // at one that does not publish.
            let is_listed = record.goes_to_route53 || matches!(cause, PoolEvent::Drain(_));
            if matches!(clients, Clients::InLocation(_)) && (outcome == SimulatedOutcome::Moved || !is_listed) {
                continue;
            }
            let seconds = |ttl: Ttl| Duration::from_secs(ttl.into());
            let detected = if let PoolEvent::Failure(detector) = cause {
                let failed = pools_in(before).chain(pools_in(&after)).filter(|pool| pools.contains(*pool));
                detector.detect(&failed.collect::<Vec<_>>(), &record.checked)
            } else {
                Detected::default()
            };
            let time = match cause {
                PoolEvent::Failure(_) => detected.time.and_then(|time| time.checked_add(seconds(record.ttl))),
                PoolEvent::Drain(drain) => {
                    // Before a drain moves traffic, answers with the longest previous TTL must expire.
                    let lowering = if longest_ttl > drain.ttl { longest_ttl } else { 0 };
                    drain.over.checked_add(seconds(lowering) + seconds(record.ttl.min(drain.ttl)))
                }
                PoolEvent::Action => Some(seconds(record.ttl)),
            };
            let time = if outcome == SimulatedOutcome::Moved { time } else { None };
            // An address family is named only if the other one still has a healthy target.
            let lost_family = if is_lost(&after) { None } else { lost };
            let remaining = all.get(key).into_iter().flat_map(|record| &record.remaining);
            let remaining = remaining.filter(|one| pools_in(&after).any(|pool| *pool == one.pool));
            names.push(SimulatedName {
                name: name.clone(),
                client_rule: if let Clients::OfRule(rule) = clients { Some(rule.to_string()) } else { None },
                location: if let Clients::InLocation(location) = clients { Some(location.clone()) } else { None },
                view: key.1.clone(),
                record: key.0.to_string(),
                before: pools_in(before).cloned().collect_btree(),
                after: pools_in(&after).cloned().collect_btree(),
                outcome,
                remaining_addresses: remaining.map(|one| one.address.clone()).collect_btree(),
                lost_type: lost_family.map(|family| family.record_type().to_string()),
                ttl: Some(record.ttl),
                detection: detected.detection,
                member_check: detected.member_check,
                move_seconds: time.map(whole_seconds),
            });
        }
        names.sort_by_cached_key(|one| (one.view.clone(), one.record.clone(), one.name.label_count()));
        all.retain(|(key, _), record| is_covered(key, &record.members));
        let remaining_addresses = all.values().flat_map(|record| &record.remaining).cloned().collect_btree();
        let unresolved = all.into_values().flat_map(|record| record.unresolved);
        let unresolved = unresolved.filter(|(cluster, _)| pools.contains(cluster)).map(|(_, host)| host);
        let unread = self
            .0
            .facts()
            .unread_workloads()
            .filter(|workload| is_covered(&RecordId::of_workload(workload, None), &[]));
        Simulation {
            pools: pools.clone(),
            names,
            remaining_addresses,
            unresolved_hosts: unresolved.collect_btree(),
            unread_workloads: unread.map(|workload| workload.to_string()).collect(),
            unknown_lists: self.0.facts().unknown_lists().map(ToString::to_string).collect(),
            failed_host: None,
            member_checks: MemberChecks::default(),
            sites: None,
            estimates: Vec::new(),
        }
    }
}

/// Returns the report of every record in every view.
fn reports(engine: &Engine) -> impl Iterator<Item = (Inspector<'_>, &RecordId, WorkloadReport)> {
    engine.inspect().served().flat_map(|view| {
        view.record_ids().filter_map(move |key| Some((view, key, view.report(key, Clusters::WithObjects)?)))
    })
}

fn pools_in(answers: &AnsweringPools) -> impl Iterator<Item = &ClusterName> {
    answers.keys().map(|(pool, _)| pool)
}
