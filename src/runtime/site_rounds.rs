//! Runs the engine together with the merge of linked sites, for servers and for commands.
//!
//! The *merge* combines this site's objects with those that the other sites report. It and the engine depend on each
//! other. For example, the merge selects a Drain, the engine applies it, and only then can the merge advance its
//! schedule. One merge and one step of the engine form a *round*. Rounds repeat while work is left.

use std::mem::take;

use mcdns_engine::{DeletionGuard, Engine};
use mcdns_model::{Observation, ResourceKind, Timestamp};
use mcdns_sites::{DrainSchedules, EngineChanges, PeerDeletions, RemoteChanges, Sites};

/// The limit of rounds in [`settle`], so that a bug cannot block the event loop. Three are normally enough.
const MAX_ROUNDS: usize = 8;

/// The owner of the state that rounds work on.
pub(crate) trait SitesAndEngine {
    fn sites_and_engine(&mut self) -> (&mut Sites, &Engine);
}

/// The state of a CLI command, which computes the names once and serves nothing.
struct CommandState<'a> {
    sites: &'a mut Sites,
    engine: &'a mut Engine,
}

impl SitesAndEngine for CommandState<'_> {
    fn sites_and_engine(&mut self) -> (&mut Sites, &Engine) {
        (self.sites, self.engine)
    }
}

impl CommandState<'_> {
    fn run_round(&mut self, mut observations: Vec<Observation>, now: Timestamp) {
        if prepare_step(self.sites, self.engine, &mut observations, now) {
            let update = self.engine.load(&observations, Some(now));
            self.sites.review(self.engine, &update);
        }
    }
}

/// Adds the other sites to the engine of a command. The engine must already have loaded the `local` objects, except
/// the policies: one that it has counts as accepted.
pub fn load_sites(sites: &mut Sites, engine: &mut Engine, mut local: Vec<Observation>, now: Timestamp) {
    let namespace = &engine.facts().options().system_namespace;
    local.retain(|Observation { key, object }| {
        key.kind == ResourceKind::TrafficPolicy
            || key.is_shared(namespace) && object.as_ref().is_some_and(|object| object.stamp().is_some())
    });
    // The merge may replace local objects with newer copies from other sites. That is not a deletion by a user, so the
    // deletion guard is disabled meanwhile.
    let guard = engine.guard().deletion_guard();
    engine.set_deletion_guard(DeletionGuard { min_objects: 0, ..guard });
    let mut state = CommandState { sites, engine };
    state.run_round(local, now);
    settle(&mut state, false, now, |state| state.run_round(Vec::new(), now));
    engine.set_deletion_guard(guard);
}

/// Calls `run_round` until no work is left, or up to the limit. Work that remains is counted, gets a finding, and
/// continues with the next input. Returns true if that finding has appeared or ended.
pub(crate) fn settle<T: SitesAndEngine>(
    state: &mut T,
    leads: bool,
    now: Timestamp,
    mut run_round: impl FnMut(&mut T),
) -> bool {
    let mut rounds = 0;
    loop {
        let (sites, engine) = state.sites_and_engine();
        let has_converged = !sites.needs_round(engine, leads, now);
        if has_converged || rounds == MAX_ROUNDS {
            return sites.record_convergence(has_converged);
        }
        run_round(state);
        rounds += 1;
    }
}

/// Runs the merge, and replaces the local `observations` with those for the engine's next step. Returns whether that
/// step is needed.
pub(crate) fn prepare_step(
    sites: &mut Sites,
    engine: &mut Engine,
    observations: &mut Vec<Observation>,
    now: Timestamp,
) -> bool {
    let changes = sites.resolve(engine, take(observations), now);
    let Some(merged) = stage(engine, changes) else { return false };
    *observations = merged;
    true
}

/// Gives the engine changes that take effect with its next step. Returns the observations for that step, or `None` if
/// no step is needed.
pub(crate) fn stage(engine: &mut Engine, changes: EngineChanges) -> Option<Vec<Observation>> {
    let EngineChanges {
        observations,
        releases,
        policy_statuses,
        contacts,
        failovers,
        failbacks,
        deletions,
        remote,
        drains,
        cordons,
        forces_step,
    } = changes;
    engine.adopt_releases(releases);
    for (policy, status) in policy_statuses {
        engine.set_reported_status(policy, status);
    }
    let contacts_changed = contacts.is_some_and(|contacts| engine.set_site_contacts(contacts));
    let failovers_changed = failovers.is_some_and(|failovers| engine.set_foreign_failovers(failovers));
    for (site, workload, report) in failbacks {
        engine.set_failback_report(site, &workload, report);
    }
    if let Some(PeerDeletions { confirmed, held, undecided }) = deletions {
        engine.postpone_deletions(undecided);
        engine.follow_deletions(confirmed, held);
    }
    if let Some(RemoteChanges { state, entries }) = remote {
        engine.set_remote(state, entries);
    }
    let drains_changed = match drains {
        Some(DrainSchedules::Shared(drains)) => engine.set_shared_drains(Some(drains)),
        Some(DrainSchedules::Local) => engine.set_shared_drains(None),
        None => false,
    };
    let cordons_changed = cordons.is_some_and(|cordons| engine.set_ordered_cordons(cordons));
    let is_changed = contacts_changed || failovers_changed || drains_changed || cordons_changed;
    (forces_step || is_changed || !observations.is_empty()).then_some(observations)
}

#[cfg(test)]
mod tests {
    use mcdns_engine::Options;
    use mcdns_model::{
        DomainFact, IngressRecordFact, Object, ObjectKey, Resource,
        check::Reason,
        site::{
            Link, SiteOptions,
            config::{Content, Stamp, Winner},
        },
    };
    use mcdns_sites::{SiteEvent, operations::Event};

    use super::*;

    const NOW: Timestamp = Timestamp(0);

    #[test]
    fn work_beyond_the_limit_is_counted_and_has_a_finding_until_it_is_done() {
        let options = SiteOptions { name: "ohio".into(), ..SiteOptions::default() };
        let links = SiteEvent::Links([("ohio".into(), Link::default())].into());
        let (mut sites, mut engine) =
            (Sites::from_events(options, None, vec![links]), Engine::new(mcdns_engine::Setup::default()));
        load_sites(&mut sites, &mut engine, Vec::new(), NOW);
        let mut state = CommandState { sites: &mut sites, engine: &mut engine };
        let add_work = |sites: &mut Sites| sites.handle(SiteEvent::Operations(Event::Publications(Vec::new())));
        for (needed, count, has_finding, findings_change) in
            [(MAX_ROUNDS, 0, false, false), (MAX_ROUNDS + 1, 1, true, true), (100, 2, true, false), (1, 2, false, true)]
        {
            let mut rounds = 0;
            add_work(state.sites);
            let has_changed = settle(&mut state, true, NOW, |state| {
                state.run_round(Vec::new(), NOW);
                rounds += 1;
                if rounds < needed {
                    add_work(state.sites);
                }
            });
            assert_eq!(rounds, needed.min(MAX_ROUNDS));
            assert_eq!((state.sites.unconverged_inputs(), has_changed), (count, findings_change));
            assert_eq!(
                state.sites.findings("").iter().any(|finding| finding.reason == Reason::SitesUnsettled),
                has_finding
            );
        }
    }

    #[test]
    fn a_command_uses_copies_that_an_older_release_has_marked_as_lost() {
        let superseded = |number| {
            let key = ObjectKey::host(ResourceKind::IngressRecord, "shop", &format!("web-{number}"));
            let record = IngressRecordFact { hosts: vec!["web.example.com".to_owned()], ttl: 10 };
            let content = Content { key, object: Object::new(Resource::IngressRecord(record)).into(), rules: None };
            let lost_to = Some(Winner { site: "tokyo".into(), version: 2, ..Winner::default() });
            let object = content.object.with_stamp(Stamp { hash: content.hash(), version: 1, lost_to, schema: None });
            Observation { key: content.key, object: Some(object.into()) }
        };
        let mut local: Vec<_> = (0..10).map(superseded).collect();
        let domain = Resource::Domain(DomainFact { domain: "example.com".to_owned(), ..DomainFact::default() }.into());
        local.push(Observation::new(ObjectKey::host(ResourceKind::Domain, "fed", "galactic"), domain));
        let mut engine = Engine::new(mcdns_engine::Setup {
            options: Options { system_namespace: "fed".into(), ..Options::default() },
            ..mcdns_engine::Setup::default()
        });
        engine.load(&local, Some(NOW));
        let mut sites = Sites::default();
        load_sites(&mut sites, &mut engine, local, NOW);
        assert_eq!((engine.inspect().record_ids().count(), sites.config.findings().len()), (10, 0));
    }
}
