//! Loads one snapshot of a host cluster for a command, in the way of a server that reads only the host.

use std::sync::Arc;

use mcdns_engine::{DeletionGuard, Engine, Staged};
use mcdns_model::{
    ObjectKey, Observation, Resource, ResourceKind, Timestamp,
    report::{ListId, ListState, Lists, SiteReport},
    site::SiteOptions,
};
use mcdns_sites::{SiteEvent, Sites};

use super::{Setup, State};
use crate::{Change, Commit, SourceEvent, SourceId, reports::Reports};

/// What a command has read from a host cluster.
#[derive(Debug, Default)]
pub struct HostSnapshot {
    /// The objects of the host, and the objects of members that the statuses of records show.
    pub observations: Vec<Observation>,
    /// The site's own report.
    pub report: Option<Arc<SiteReport>>,
    /// The links, and the reports of the other sites.
    pub site_events: Vec<SiteEvent>,
}

impl State {
    /// Computes the names of a snapshot once. Nothing is served or saved.
    pub fn offline(
        engine: mcdns_engine::Setup,
        site: SiteOptions,
        host: HostSnapshot,
        now: Timestamp,
    ) -> (Engine, Sites) {
        // The merge may replace local objects with newer copies from other sites. That is not a deletion by a user.
        let deletion_guard = DeletionGuard { min_objects: 0, ..DeletionGuard::default() };
        let mut this = Self::new(&mut Setup { engine, deletion_guard, site, ..Setup::default() }, Arc::default(), now);
        this.is_offline = true;
        this.reports = Reports::for_command();

        let HostSnapshot { mut observations, report, site_events } = host;
        let mut commit = Commit { initial: true, ..Commit::default() };
        if let Some(report) = report {
            // These members count as read, because the statuses of records replace their objects.
            let members = report.clusters().map(|(name, _)| ObjectKey::observed_member(name));
            observations.extend(members.map(|key| Observation::new(key, Resource::Member)));
            this.set_own_report(report, false, now, &mut commit);
        }
        let mut changes: Vec<_> = site_events.into_iter().map(Change::Site).collect();
        changes.push(Change::Lists(lists_of_clusters(&observations)));
        changes.push(Change::Objects(observations, None));
        this.apply_event(SourceEvent::new(SourceId("host"), changes, None), now, &mut commit);
        // The merge needs the clusters that the first step has brought.
        this.resolve_sites(now, &mut commit);
        this.settle_sites(now, &mut commit);
        this.engine.stage(Staged::DeletionGuard(DeletionGuard::default()));
        (this.engine, this.sites)
    }
}

/// Returns the lists of clusters that were read directly, such as the KubeFedClusters. All others come from the report.
fn lists_of_clusters(observations: &[Observation]) -> Lists {
    let clusters = observations.iter().filter(|one| one.key.kind == ResourceKind::Cluster);
    let lists = clusters.filter_map(|one| Some(ListId::of_cluster(one.object.as_ref()?)));
    Lists { states: lists.map(|list| (list, ListState::Current)).collect(), is_host_only: true }
}

#[cfg(test)]
mod tests {
    use mcdns_engine::Options;
    use mcdns_model::{
        DomainFact, IngressRecordFact, Object,
        site::config::{Content, Stamp, Winner},
    };

    use super::*;

    const NOW: Timestamp = Timestamp(0);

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
        let options = Options { system_namespace: "fed".into(), ..Options::default() };
        let setup = mcdns_engine::Setup { options, ..mcdns_engine::Setup::default() };
        let host = HostSnapshot { observations: local, ..HostSnapshot::default() };
        let (engine, sites) = State::offline(setup, SiteOptions::default(), host, NOW);
        assert_eq!((engine.inspect().record_ids().count(), sites.config.findings().len()), (10, 0));
    }
}
