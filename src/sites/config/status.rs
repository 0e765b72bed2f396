//! Stores SOA serials and health check results (*verdicts*) for Domains and policies that exist only at other sites.
//!
//! The leader normally writes these values to the object, where the other replicas read them. If the host has no such
//! object, it writes them to the site's report instead. Every replica, including the leader, applies a value only after
//! its watch has returned that report. Each value is one *statement*, a keyed item of the report.

use std::{collections::BTreeSet, mem::take, sync::Arc};

use mcdns_engine::Engine;
use mcdns_model::{
    NamespacedName, ObjectKey, ResourceKind,
    collections::{SortedMap, SortedSet},
    site::config::{Key, Statement, Verdicts},
    traffic::{PolicyStatus, RecordHealth},
    zone_serial::PublishedSerial,
};

/// The serials and verdicts that a site's leader shares with its own replicas.
#[derive(Debug, Default)]
pub struct ReportedStatus {
    /// The values in this site's report.
    reported: SortedMap<Key, Statement>,
    /// The values for the next report, or `None` if this replica does not write it.
    desired: Option<SortedMap<Key, Statement>>,
    changed: SortedSet<Key>,
    /// Changes that the engine has not received yet.
    new_verdicts: SortedMap<NamespacedName, Option<PolicyStatus>>,
    /// Changes that the catalog, which assigns serials to the served zones, has not received yet.
    new_serials: SortedMap<Arc<str>, Option<PublishedSerial>>,
}

impl ReportedStatus {
    /// Returns the serials that have changed in the report since the last call, by Domain name.
    pub fn take_serials(&mut self) -> SortedMap<Arc<str>, Option<PublishedSerial>> {
        take(&mut self.new_serials)
    }

    /// Adds a new serial to the report. Returns false if the Domain is in the host, and must be annotated instead.
    pub fn publish_serial(&mut self, engine: &Engine, domain: &str, published: PublishedSerial) -> bool {
        let PublishedSerial { serial, digest, strong_digest } = published;
        let key = Key::Serial(domain.into());
        let is_remote = engine.facts().is_remote_object(&domain_key(engine, domain));
        // A pending report already assigns this serial to earlier content, and a serial must not be reused.
        if matches!(self.current().get(&key), Some(Statement::Serial(desired, ..)) if serial <= *desired) {
            return true;
        }
        self.set_desired(key, is_remote.then(|| Statement::Serial(serial, digest.to_string(), strong_digest)));
        is_remote
    }

    /// If this replica `writes` the report, updates the verdicts of the `changed` policies. A new writer updates them
    /// all.
    pub fn review(&mut self, engine: &Engine, changed: &BTreeSet<NamespacedName>, writes: bool) {
        if !writes {
            self.desired = None;
            return;
        }
        let mut policies = changed.clone();
        if self.desired.is_none() {
            self.desired = Some(self.reported.clone());
            self.changed.extend(self.reported.keys().cloned());
            let reported = self.reported.keys().filter_map(|key| match key {
                Key::Verdicts(name) => Some(name),
                _ => None,
            });
            policies.extend(reported.chain(engine.traffic().policy_names()).cloned());
        }
        for name in policies {
            let key = Key::Verdicts(name.clone());
            // After a local copy is created, the report keeps the verdicts until that copy has a status.
            let awaits_status = self.current().contains_key(&key)
                && engine.facts().host_resource(ResourceKind::PolicyStatus, &name).is_none();
            let object = engine.facts().policy_object(&name).filter(|object| object.is_remote() || awaits_status);
            let status = object.and_then(|_| engine.inspect().policy_health(&name)).filter(|status| !status.is_empty());
            // Omit the pins: the report has them in a separate failback statement for each workload.
            let verdicts = status.map(|PolicyStatus { records, views, .. }| {
                Arc::new(Verdicts {
                    records: records.into_iter().map(|health| (health.record, health.view)).collect(),
                    views,
                })
            });
            self.set_desired(key, verdicts.map(Statement::Verdicts));
        }
        let domains = self.current().keys().map_while(|key| match key {
            Key::Serial(domain) => Some(domain),
            _ => None,
        });
        let gone: Vec<_> = domains.filter(|domain| engine.inspect().apex_of(domain).is_none()).cloned().collect();
        for domain in gone {
            self.set_desired(Key::Serial(domain), None);
        }
    }

    /// Records a changed statement in this site's report.
    pub(crate) fn receive(&mut self, key: &Key, statement: Option<&Statement>) {
        match (key, statement) {
            (Key::Serial(domain), Some(Statement::Serial(serial, digest, strong_digest))) => {
                // A damaged digest matches no content, so the leader assigns the next serial.
                let digest = digest.parse().unwrap_or_default();
                let published = PublishedSerial { serial: *serial, digest, strong_digest: *strong_digest };
                self.new_serials.insert(domain.clone(), Some(published));
                // This may be the last write of the previous leader.
                if matches!(self.current().get(key), Some(Statement::Serial(desired, ..)) if desired < serial) {
                    self.set_desired(key.clone(), statement.cloned());
                }
            }
            (Key::Serial(domain), None) => _ = self.new_serials.insert(domain.clone(), None),
            (Key::Verdicts(name), Some(Statement::Verdicts(verdicts))) => {
                let Verdicts { records, views } = Verdicts::clone(verdicts);
                let records = records.into_iter().map(|(record, view)| RecordHealth { record, view }).collect();
                self.new_verdicts.insert(name.clone(), Some(PolicyStatus { records, views, pins: Vec::new() }));
            }
            (Key::Verdicts(name), None) => _ = self.new_verdicts.insert(name.clone(), None),
            _ => return,
        }
        super::set(&mut self.reported, key, statement.cloned());
    }

    /// Returns the policy statuses that have changed in the report since the last call.
    pub(crate) fn take_policy_statuses(&mut self) -> SortedMap<NamespacedName, Option<PolicyStatus>> {
        take(&mut self.new_verdicts)
    }

    pub(crate) fn take_changed(&mut self) -> SortedSet<Key> {
        take(&mut self.changed)
    }

    /// The statements for the next report.
    pub(crate) fn current(&self) -> &SortedMap<Key, Statement> {
        self.desired.as_ref().unwrap_or(&self.reported)
    }

    fn set_desired(&mut self, key: Key, statement: Option<Statement>) {
        let Some(desired) = &mut self.desired else { return };
        if super::set(desired, &key, statement) {
            self.changed.insert(key);
        }
    }
}

fn domain_key(engine: &Engine, domain: &str) -> ObjectKey {
    ObjectKey::host(ResourceKind::Domain, &engine.facts().options().system_namespace, domain)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use crate::report::{Objects, Planner, Reader};
    use mcdns_model::{RecordId, RecordKind, Timestamp, site, traffic::HealthView};
    use serde_json::json;

    use super::*;

    #[test]
    fn the_tiers_of_views_pass_through_a_report_without_changing_the_form_of_its_statements() {
        let name = NamespacedName::new("shop", "web");
        let (key, record) = (Key::Verdicts(name.clone()), RecordId::object(RecordKind::Service, name.clone()));
        let mut health = RecordHealth { record: record.clone(), view: HealthView::default() };
        health.view.tiers.recovering.insert(0, Timestamp(7));
        let views = SortedMap::from([("internal".into(), vec![health]), ("public".into(), Vec::new())]);
        let records = vec![(record, HealthView::default())];
        let statement = Statement::Verdicts(Verdicts { records: records.clone(), views: views.clone() }.into());
        assert_eq!(json!(statement), json!({"verdicts": records}));

        let (mut planner, mut reader) = (Planner::resume("r", &Objects::new(), 0), Reader::new("r"));
        planner.set_statement(site::StatementKey::Config(key.clone()), Some(site::Statement::Config(statement).into()));
        reader.read(&planner.plan(Timestamp(0), Duration::ZERO).unwrap().into_iter().collect()).unwrap();
        let read = reader.latest().unwrap().statements.iter().find_map(|shard| shard.values().next()).unwrap();
        let site::Statement::Config(read) = &**read else { panic!("{read:?}") };
        let mut status = ReportedStatus::default();
        status.receive(&key, Some(read));
        assert_eq!(status.new_verdicts[&name].as_ref().unwrap().views, views);
    }
}
