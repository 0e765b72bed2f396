//! The serials and verdicts of Domains and policies that exist only at other sites.
//!
//! Replicas normally agree on both through the object. Without one, the leader states them in the site's report. Like
//! every replica, it acts on them once its watch has returned that report.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::Arc,
};

use mcdns_dns::Serial;
use mcdns_engine::Engine;
use mcdns_model::{
    NamespacedName, ObjectKey, ResourceKind,
    site::config::{Key, Statement, Verdicts},
    traffic::{PolicyStatus, RecordHealth},
};

/// The statements that a site makes for its own replicas.
#[derive(Debug, Default)]
pub struct ReportedStatus {
    /// What the own report says.
    reported: BTreeMap<Key, Statement>,
    /// What it should say, while this replica writes it.
    stated: Option<BTreeMap<Key, Statement>>,
    changed: BTreeSet<Key>,
    /// What the engine and the catalog have not got yet.
    new_verdicts: BTreeMap<NamespacedName, Option<PolicyStatus>>,
    new_serials: BTreeMap<Arc<str>, Option<(Serial, u128)>>,
}

impl ReportedStatus {
    /// Takes the serials and digests that have changed in the report, by Domain name.
    pub fn take_serials(&mut self) -> BTreeMap<Arc<str>, Option<(Serial, u128)>> {
        take(&mut self.new_serials)
    }

    /// States a new serial. Returns false if the Domain is in the host, and must be annotated instead.
    pub fn publish_serial(&mut self, engine: &Engine, domain: &str, serial: Serial, digest: u128) -> bool {
        let (key, is_remote) = (Key::Serial(domain.into()), engine.is_remote_object(&domain_key(engine, domain)));
        // The report is about to give this serial to earlier content.
        if matches!(self.current().get(&key), Some(Statement::Serial(stated, _)) if serial <= *stated) {
            return true;
        }
        self.state(key, is_remote.then(|| Statement::Serial(serial, format!("{digest:032x}"))));
        is_remote
    }

    /// States the verdicts of the `changed` policies if this replica `writes`, and those of all when it begins to.
    pub fn review(&mut self, engine: &Engine, changed: &BTreeSet<NamespacedName>, writes: bool) {
        if !writes {
            self.stated = None;
            return;
        }
        let mut policies = changed.clone();
        if self.stated.is_none() {
            self.stated = Some(self.reported.clone());
            self.changed.extend(self.reported.keys().cloned());
            let reported = self.reported.keys().filter_map(|key| match key {
                Key::Verdicts(name) => Some(name),
                _ => None,
            });
            policies.extend(reported.chain(engine.policy_names()).cloned());
        }
        for name in policies {
            let key = Key::Verdicts(name.clone());
            // A new local copy takes over once it has a status.
            let awaits_status =
                self.current().contains_key(&key) && engine.host_resource(ResourceKind::PolicyStatus, &name).is_none();
            let object = engine.policy_object(&name).filter(|object| object.is_remote() || awaits_status);
            let status = object.and_then(|_| engine.policy_health(&name)).filter(|status| !status.is_empty());
            let verdicts = status.map(|PolicyStatus { records, views }| {
                Arc::new(Verdicts { records: records.into_iter().map(|one| (one.record, one.view)).collect(), views })
            });
            self.state(key, verdicts.map(Statement::Verdicts));
        }
        let domains = self.current().keys().map_while(|key| match key {
            Key::Serial(domain) => Some(domain),
            _ => None,
        });
        let gone: Vec<_> = domains.filter(|domain| engine.apex_of(domain).is_none()).cloned().collect();
        for domain in gone {
            self.state(Key::Serial(domain), None);
        }
    }

    /// Notes a changed statement in the own report.
    pub(crate) fn receive(&mut self, key: &Key, statement: Option<&Statement>) {
        match (key, statement) {
            (Key::Serial(domain), Some(Statement::Serial(serial, digest))) => {
                // A damaged digest fits no content, so the leader states the next serial.
                let digest = u128::from_str_radix(digest, 16).unwrap_or_default();
                self.new_serials.insert(domain.clone(), Some((*serial, digest)));
                // This may be the last write of the previous leader.
                if matches!(self.current().get(key), Some(Statement::Serial(stated, _)) if stated < serial) {
                    self.state(key.clone(), statement.cloned());
                }
            }
            (Key::Serial(domain), None) => _ = self.new_serials.insert(domain.clone(), None),
            (Key::Verdicts(name), Some(Statement::Verdicts(verdicts))) => {
                let Verdicts { records, views } = Verdicts::clone(verdicts);
                let records = records.into_iter().map(|(record, view)| RecordHealth { record, view }).collect();
                self.new_verdicts.insert(name.clone(), Some(PolicyStatus { records, views }));
            }
            (Key::Verdicts(name), None) => _ = self.new_verdicts.insert(name.clone(), None),
            _ => return,
        }
        super::set(&mut self.reported, key, statement.cloned());
    }

    /// Gives the engine the changed verdicts. Returns whether it needs a step.
    pub(crate) fn resolve(&mut self, engine: &mut Engine) -> bool {
        let is_needed = !self.new_verdicts.is_empty();
        for (name, status) in take(&mut self.new_verdicts) {
            engine.set_reported_status(name, status);
        }
        is_needed
    }

    pub(crate) fn take_changed(&mut self) -> BTreeSet<Key> {
        take(&mut self.changed)
    }

    /// The statements for the next report.
    pub(crate) fn current(&self) -> &BTreeMap<Key, Statement> {
        self.stated.as_ref().unwrap_or(&self.reported)
    }

    fn state(&mut self, key: Key, statement: Option<Statement>) {
        let Some(stated) = &mut self.stated else { return };
        if super::set(stated, &key, statement) {
            self.changed.insert(key);
        }
    }
}

fn domain_key(engine: &Engine, domain: &str) -> ObjectKey {
    ObjectKey::host(ResourceKind::Domain, &engine.options().system_namespace, domain)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use mcdns_model::{RecordId, RecordKind, Timestamp, site, traffic::HealthView};
    use mcdns_report::{Objects, Planner, Reader};
    use serde_json::json;

    use super::*;

    #[test]
    fn the_tiers_of_views_pass_through_a_report_without_changing_the_form_of_its_statements() {
        let name = NamespacedName::new("shop", "web");
        let (key, record) = (Key::Verdicts(name.clone()), RecordId::object(RecordKind::Service, name.clone()));
        let mut health = RecordHealth { record: record.clone(), view: HealthView::default() };
        health.view.tiers.recovering.insert(0, Timestamp(7));
        let views = BTreeMap::from([("internal".into(), vec![health]), ("public".into(), Vec::new())]);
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
