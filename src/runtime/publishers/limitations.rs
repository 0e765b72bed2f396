//! Reports which parts of each TrafficPolicy cannot be expressed in an output: a publisher, zone transfers or
//! DNSEndpoints.

use std::collections::BTreeMap;

use mcdns_engine::Engine;
use mcdns_model::{
    NamespacedName,
    collections::{CollectBTree as _, SortedSet},
};
use mcdns_publish::{Limitation, RatedLimitation};
use mcdns_serve::{AccessRule, PolicyStore, ZonePolicy};

use crate::{Commit, Input, RuntimeHandle, SourceId, SourceStatus, State, Subscriber};

const SOURCE: SourceId = SourceId("policy outputs");

/// The subscriber that reports limitations as findings, and refreshes the affected statuses.
pub(crate) struct LimitationReporter {
    runtime: RuntimeHandle,
    reported: SortedSet<RatedLimitation>,
}

/// Returns one sentence for each part of a policy that a publisher, zone transfers or DNSEndpoints cannot express.
pub fn policy_limitations(
    runtime: &RuntimeHandle,
    engine: &Engine,
    has_dns_endpoints: bool,
    policy: &NamespacedName,
) -> Vec<String> {
    limitations(runtime, engine, has_dns_endpoints, policy).iter().map(|rated| rated.limitation.summary()).collect()
}

fn limitations(
    runtime: &RuntimeHandle,
    engine: &Engine,
    has_dns_endpoints: bool,
    policy: &NamespacedName,
) -> SortedSet<RatedLimitation> {
    let Some(governing) = engine.facts().policy(policy) else { return SortedSet::new() };
    let mut names: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for view in engine.served() {
        for (apex, more) in view.records_governed_by(policy).iter().flat_map(|record| view.names_by_zone(record)) {
            names.entry(apex).or_default().extend(more);
        }
    }
    let mut limitations = runtime.publishing().map_or_default(|publishing| publishing.limitations(&names));
    // A contested name may belong to another record, so drop the limitations of that record's policy.
    limitations.retain(|rated| rated.limitation.policy == *policy);
    let settings = runtime.policy.get().map(PolicyStore::load);
    let is_transferred = settings.is_some_and(|settings| names.keys().any(|apex| has_secondaries(settings.zone(apex))));
    let outputs = [("DNSEndpoints", has_dns_endpoints && !names.is_empty()), ("zone transfers", is_transferred)];
    for (output, _) in outputs.into_iter().filter(|(_, is_used)| *is_used) {
        let limitation = |message| Limitation { policy: policy.clone(), output: output.to_owned(), message };
        limitations.extend(governing.static_limitation().map(limitation).map(RatedLimitation::from));
    }
    limitations
}

/// Whether a zone appears to have secondary servers. Transfers that are allowed only from loopback without a key do not
/// count, because they are for inspection.
fn has_secondaries(zone: &ZonePolicy) -> bool {
    let is_local = |rule: &AccessRule| {
        rule.keys.is_empty()
            && !rule.networks.is_empty()
            && rule.networks.iter().all(|network| network.address.is_loopback())
    };
    !zone.notify.is_empty() || !zone.transfer.rules.iter().all(is_local)
}

impl LimitationReporter {
    pub(crate) fn new(runtime: RuntimeHandle) -> Self {
        Self { runtime, reported: SortedSet::new() }
    }
}

impl Subscriber for LimitationReporter {
    fn commit(&mut self, commit: &Commit, state: &State) {
        if !commit.review {
            return;
        }
        let engine = state.engine();
        // mcdns cannot know whether DNSEndpoints have a consumer, so they get a condition but no finding.
        let settings = self.runtime.policy.get().map(PolicyStore::load);
        let has_outputs = self.runtime.publishing().is_some()
            || settings
                .is_some_and(|settings| engine.inspect().apexes().any(|apex| has_secondaries(settings.zone(apex))));
        let all = engine
            .traffic()
            .policy_names()
            .take_while(|_| has_outputs)
            .flat_map(|policy| limitations(&self.runtime, engine, false, policy));
        let all: SortedSet<RatedLimitation> = all.collect();
        if all == self.reported {
            return;
        }
        let changed = all.symmetric_difference(&self.reported).map(|rated| &rated.limitation.policy);
        let records = changed.filter_map(|name| Some(engine.facts().policy(name)?.records())).flatten();
        self.runtime.submit(Input::Refresh(records.collect_btree()));
        self.runtime.report_status(SOURCE, SourceStatus::with_findings(all.iter().map(RatedLimitation::diagnostic)));
        self.reported = all;
    }
}
