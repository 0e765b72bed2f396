//! Determines the health of a record's addresses and tiers at this server.
//!
//! A *verdict* says whether an address passes its health check. An address that has flapped between passing and failing
//! is *held down*: it counts as failing for a while, even if it passes.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    slice,
    sync::Arc,
    time::Duration,
};

use mcdns_model::{
    Timestamp,
    collections::{CollectBTree as _, SortedMap},
    traffic::{AddressVerdict, CheckPolicy, ClientRule, Decider, HealthView, Pool, Probe, after},
};

use super::{Evaluator, audience::Audience, evaluate::Rules};

/// The health of a record at this server.
#[derive(Default)]
pub(super) struct OwnHealth {
    /// The current verdicts, with the tiers of the previous evaluation.
    view: HealthView,
    /// See [`Evaluator::kept_failing`].
    pub(super) kept_failing: SortedMap<IpAddr, Timestamp>,
    /// The addresses that await their first probe, and have no earlier verdict.
    pub(super) unprobed: BTreeSet<IpAddr>,
    /// The addresses that fail only because they have flapped.
    held_down: Vec<IpAddr>,
    /// The record's health as the leader has written it to the policy's status.
    pub(super) published: Option<HealthView>,
}

/// Returns the probes that a check asks for, including those that the settings forbid.
pub(crate) fn probes_of(check: Option<&Arc<CheckPolicy>>, pools: &[Pool]) -> BTreeSet<Probe> {
    let Some(check) = check else { return BTreeSet::new() };
    let addresses = pools.iter().filter(|pool| pool.is_probed()).flat_map(Pool::addresses);
    addresses.map(|address| Probe { address, check: Arc::clone(check) }).collect_btree()
}

impl Evaluator<'_> {
    /// Computes this server's verdicts from the previous ones. A record without a policy has none.
    pub(super) fn own_health(&self, rules: &Rules<'_>, decider: Decider<'_>) -> OwnHealth {
        let Some(governing) = &rules.governing else { return OwnHealth::default() };
        let pools = decider.pools;
        let published = governing.published_view(pools);
        let tracked = self.layer.tracked.get(rules.key).map(|tracked| &tracked.health);
        let mut view = tracked.or(published.as_ref()).cloned().unwrap_or_default();
        let kept_failing = self.kept_failing(rules);
        let mut verdicts = BTreeMap::new();
        let mut held_down = Vec::new();
        let mut unprobed = BTreeSet::new();
        for probe in probes_of(rules.check.as_ref(), pools) {
            let is_kept = kept_failing.contains_key(&probe.address);
            let is_forbidden = self.traffic.options.limits.refusal(probe.socket_address()).is_some();
            let verdict = if is_forbidden {
                AddressVerdict::Unknown
            } else if is_kept {
                AddressVerdict::Failing
            } else {
                self.verdict(&probe, &view, published.as_ref())
            };
            if !is_forbidden && !verdict.is_decided() && self.traffic.probes.result(&probe).is_none() {
                unprobed.insert(probe.address);
            }
            verdicts.insert(probe.address, verdict);
            if is_kept || self.traffic.probes.is_held_down(&probe) {
                held_down.push(probe.address);
            }
        }
        self.await_others(rules, &mut verdicts, &view);
        view.addresses = verdicts;
        view.lift_hold_downs(decider, &held_down);
        OwnHealth { view, kept_failing, unprobed, held_down, published }
    }

    /// Returns for each pool whether any of its addresses passes the policy's check; `None` unless all fail, or a pass proves life.
    pub(super) fn passing_pools(&self, rules: &Rules<'_>, pools: &[&mut Pool]) -> Vec<Option<bool>> {
        let probes: Vec<_> = pools.iter().map(|pool| probes_of(rules.check.as_ref(), slice::from_ref(pool))).collect();
        let results = probes
            .iter()
            .flatten()
            .filter_map(|probe| Some((probe.address, self.traffic.probes.result(probe)?.verdict)));
        let mut verdicts = results.collect_btree();
        if let Some(tracked) = self.layer.tracked.get(rules.key) {
            self.await_others(rules, &mut verdicts, &tracked.health);
        }
        let passes = |probes: &BTreeSet<Probe>| {
            let has = |probe: &Probe, verdict| verdicts.get(&probe.address) == Some(&verdict);
            if probes.iter().any(|probe| has(probe, AddressVerdict::Passing)) {
                return rules.check.as_ref()?.proves_life().then_some(true);
            }
            let all_fail = !probes.is_empty() && probes.iter().all(|probe| has(probe, AddressVerdict::Failing));
            all_fail.then_some(false)
        };
        probes.iter().map(passes).collect()
    }

    /// Keeps the `previous` verdicts while all addresses may be failing together, or returning together. Each has its own
    /// timer, so the order in which they reach a threshold means nothing.
    fn await_others(&self, rules: &Rules<'_>, verdicts: &mut BTreeMap<IpAddr, AddressVerdict>, previous: &HealthView) {
        use AddressVerdict::{Failing, Passing};
        let Some(check) = &rules.check else { return };
        let is_in_doubt =
            |address| self.traffic.probes.in_doubt().contains(&Probe { address, check: Arc::clone(check) });
        let with =
            |wanted| verdicts.iter().filter(move |(_, verdict)| **verdict == wanted).map(|(address, _)| *address);
        let had_passing = previous.addresses.values().any(|verdict| *verdict == Passing);
        let (waits, kept) = if had_passing {
            (with(Passing).next().is_some() && with(Passing).all(is_in_doubt), Passing)
        } else {
            (with(Failing).any(is_in_doubt), Failing)
        };
        if !waits {
            return;
        }
        for (address, verdict) in verdicts {
            if verdict.is_decided() && previous.verdict(*address) == kept {
                *verdict = kept;
            }
        }
    }

    /// Computes the active tiers among the pools of an audience. Also returns when its next failback delay ends.
    pub(super) fn advance_tiers(
        &self,
        rules: &Rules<'_>,
        audience: Audience<'_>,
        decider: Decider<'_>,
        whole: &OwnHealth,
    ) -> (HealthView, Option<Timestamp>) {
        if rules.governing.is_none() {
            return (HealthView::default(), None);
        }
        let rule = if let Audience::Rule(rule, _) = audience { Some(rule) } else { None };
        let name = rule.map(|rule| &*rule.name);
        let published = whole.published.as_ref().map(|view| view.within(name, decider.pools));
        let mut view = whole.view.within(name, decider.pools);
        // The clients of a rule without `whenDown: Stay` can fall back to another rule, so its hold-downs remain.
        if rule.is_some_and(ClientRule::is_strict) {
            view.lift_hold_downs(decider, &whole.held_down);
        }
        let shared = |family| self.shared_tiers(rules, name, decider.pools, published.as_ref(), family);
        let next_failback = view.advance_tiers(decider, shared, self.time_of_delays());
        (view, next_failback)
    }

    /// Returns the time to compare failback delays with. Without a clock, every finite delay counts as expired.
    fn time_of_delays(&self) -> Timestamp {
        self.facts.now().unwrap_or(Timestamp(i64::MAX))
    }

    /// Returns the result of a probe. Until there is one, the address keeps its previous verdict, or else takes the
    /// leader's.
    fn verdict(&self, probe: &Probe, previous: &HealthView, published: Option<&HealthView>) -> AddressVerdict {
        if let Some(result) = self.traffic.probes.result(probe) {
            return result.verdict;
        }
        let own = previous.verdict(probe.address);
        match published.map(|view| view.verdict(probe.address)) {
            Some(of_leader) if !own.is_decided() && of_leader.is_decided() => of_leader,
            _ => own,
        }
    }

    /// An edit of `retryInterval` can move a failing address to another policy's probe, which has not failed yet.
    /// Returns such addresses, each with the time by which that probe would fail. They are held down until then.
    fn kept_failing(&self, rules: &Rules<'_>) -> SortedMap<IpAddr, Timestamp> {
        let (Some(tracked), Some(check), Some(now)) =
            (self.layer.tracked.get(rules.key), &rules.check, self.facts.now())
        else {
            return SortedMap::new();
        };
        let mut kept = tracked.kept_failing.clone();
        if tracked.retry_interval != check.retry_interval {
            let failing = tracked.health.addresses.iter().filter(|(_, verdict)| **verdict == AddressVerdict::Failing);
            // Allow one more second for the votes of peers.
            let end = after(now, check.detection_time().saturating_add(Duration::from_secs(1)));
            kept.extend(failing.map(|(address, _)| (*address, end)));
        }
        kept.retain(|address, end| {
            let result = self.traffic.probes.result(&Probe { address: *address, check: Arc::clone(check) });
            now < *end && result.is_some_and(|result| result.verdict != AddressVerdict::Failing)
        });
        kept
    }
}
