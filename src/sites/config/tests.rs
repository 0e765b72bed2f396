//! Tests with three servers and real engines. The fixture simulates the hosts, and delivers the reports.

mod added_fields;
mod drains;
mod edits;
mod failovers;
mod selection;

use std::collections::BTreeMap;

use mcdns_engine::{Input, Options, PeerInputs, Setup, Staged};
use mcdns_model::{
    DomainFact, DomainRules, IngressRecordFact, InvalidRule, Origin, RecordId, Restored, check::Reason,
    site::config::SiteCopy,
};
use proptest::{prelude::RngExt as _, test_runner::TestRunner};

use super::*;

const NAMES: [&str; 3] = ["ohio", "tokyo", "paris"];
const ALL: [usize; 3] = [0, 1, 2];

type Report = SortedMap<Key, Statement>;

struct Server {
    /// The object that the test edits.
    key: ObjectKey,
    links: LinkState,
    host: SortedMap<ObjectKey, Arc<Object>>,
    /// The reports in its host.
    reports: SortedMap<SiteName, Report>,
    saved: BTreeMap<ObjectKey, Observation>,
    config: SharedConfig,
    engine: Engine,
    clock: i64,
    may_stamp: bool,
}

fn engine() -> Engine {
    Engine::new(Setup { options: Options { system_namespace: "fed".into(), ..Options::default() }, ..Setup::default() })
}

fn key(name: &str) -> ObjectKey {
    ObjectKey::host(ResourceKind::IngressRecord, "shop", name)
}

fn record(ttl: i64) -> Resource {
    Resource::IngressRecord(IngressRecordFact { hosts: vec!["web.example.com".to_owned()], ttl })
}

fn domain_key() -> ObjectKey {
    ObjectKey::host(ResourceKind::Domain, "fed", "galactic")
}

fn domain(apex: &str) -> Resource {
    Resource::Domain(DomainFact { domain: apex.to_owned(), ..DomainFact::default() }.into())
}

impl Server {
    fn new(index: usize) -> Self {
        let mut server = Self {
            key: key("web"),
            links: LinkState {
                name: NAMES[index].into(),
                is_server: false,
                has_joined: index > 0,
                unread: Some([].into()),
                precedence: Precedence::default(),
            },
            host: SortedMap::new(),
            reports: SortedMap::new(),
            saved: BTreeMap::new(),
            config: SharedConfig::default(),
            engine: engine(),
            clock: 1_000_000,
            may_stamp: true,
        };
        server.restart(false);
        server
    }

    fn step(&mut self, observations: &[Observation]) {
        let update = self.engine.step(observations, None);
        self.config.review(&self.engine, &update);
        self.saved.extend(update.accepted.into_iter().map(|observation| (observation.key.clone(), observation)));
    }

    fn resolve(&mut self) {
        let mut changes = PeerInputs::default();
        let observations =
            self.config.resolve_with(self.links.clone(), &self.engine, Timestamp(self.clock), &mut changes);
        self.engine.stage(Staged::Peers(changes));
        self.step(&observations);
    }

    fn observe(&mut self, mut observations: Vec<Observation>) {
        self.clock += 1;
        for Observation { key, object } in observations.iter().filter(|observation| observation.restored().is_none()) {
            set(&mut self.host, key, object.clone());
        }
        self.config.merge(self.links.clone(), &self.engine, &mut observations, Timestamp(self.clock));
        self.step(&observations);
    }

    fn edited(&self, key: ObjectKey, resource: Resource) -> Observation {
        let object = match self.host.get(&key) {
            Some(old) => Object { object_generation: Some(self.clock), ..old.with_resource(resource) },
            None => Object {
                uid: Some(format!("{}-{}", self.links.name, self.clock).into()),
                created: Some(Timestamp(self.clock)),
                object_generation: Some(1),
                ..Object::new(resource)
            },
        };
        Observation { key, object: Some(object.into()) }
    }

    fn apply(&mut self, ttl: i64) {
        let spec = if self.key.kind == ResourceKind::Drain { drains::drain(ttl) } else { record(ttl) };
        self.observe(vec![self.edited(self.key.clone(), spec)]);
    }

    fn apply_domain(&mut self, apex: &str, rules: Option<DomainRules>) {
        let object = rules.map(|rules| Object::new(Resource::DomainRules(rules.into())).into());
        let rules = Observation { key: rules_key(&domain_key()).unwrap(), object };
        self.observe(vec![rules, self.edited(domain_key(), domain(apex))]);
    }

    fn delete(&mut self) {
        self.observe(vec![Observation { key: self.key.clone(), object: None }]);
    }

    fn restart(&mut self, has_state: bool) {
        (self.config, self.engine) = (SharedConfig::default(), engine());
        self.saved.retain(|_, observation| has_state && observation.object.is_some());
        let saved = serde_json::to_string(&self.saved.values().collect::<Vec<_>>()).unwrap();
        self.step(&serde_json::from_str::<Vec<Observation>>(&saved).unwrap());
        if !has_state {
            self.config.await_host();
        }
        self.links.precedence.read.retain(|site| self.reports.contains_key(site));
        for (site, report) in &self.reports {
            for (key, statement) in report {
                self.config.receive(site, key, Some(statement));
            }
        }
        self.resolve();
        assert!(has_state || self.ttl().is_none(), "nothing applies before the host is read");
        let keys: BTreeSet<_> = self.host.keys().chain(self.saved.keys()).cloned().collect();
        self.observe(keys.into_iter().map(|key| Observation { object: self.host.get(&key).cloned(), key }).collect());
        self.config.set_progress(true, true);
        self.resolve();
    }

    /// Writes the pending stamp annotations, and returns whether there were any.
    fn stamp(&mut self) -> bool {
        let due = self.config.due_stamps().filter(|_| self.may_stamp).map(|(key, _, stamp)| Observation {
            key: key.clone(),
            object: Some(self.host[key].with_stamp(stamp.clone()).into()),
        });
        let due: Vec<_> = due.collect();
        let has_written = !due.is_empty();
        self.observe(due);
        has_written
    }

    /// Returns this site's report, updating only the keys that are marked as changed.
    fn report(&mut self) -> Report {
        let mut report = self.reports.get(&self.links.name).cloned().unwrap_or_default();
        report.retain(|key, _| self.config.statement(key).is_some());
        for key in self.config.take_changed() {
            let text = serde_json::to_string(&self.config.statement(&key)).unwrap();
            report.extend(serde_json::from_str::<Option<Statement>>(&text).unwrap().map(|statement| (key, statement)));
        }
        assert_eq!(report, self.config.keys().map(|key| (key.clone(), self.config.statement(&key).unwrap())).collect());
        report
    }

    /// Reads a report; true if it has changed.
    fn read(&mut self, site: usize, report: &Report) -> bool {
        let before = self.reports.insert(NAMES[site].into(), report.clone()).unwrap_or_default();
        for key in before.keys().chain(report.keys()).filter(|key| before.get(key) != report.get(key)) {
            self.config.receive(&NAMES[site].into(), key, report.get(key));
        }
        self.links.precedence.read.extend((*self.links.name != *NAMES[site]).then(|| NAMES[site].into()));
        self.resolve();
        before != *report
    }

    fn web(&self) -> Option<&Arc<Object>> {
        self.engine.guard().existing_object(&self.key)
    }

    fn ttl(&self) -> Option<i64> {
        match &self.web()?.resource {
            Resource::IngressRecord(record) => Some(record.ttl),
            Resource::Drain(drain, _) => drain.over.as_secs().try_into().ok(),
            _ => None,
        }
    }

    fn sole_copy(&self, leaving: &str) -> Option<SiteCopy> {
        self.links.precedence.sole_copy(leaving, &self.key, &self.config.objects[&self.key].reported)
    }

    fn conflict(&self) -> Option<(&str, &str)> {
        self.config.superseded(&self.key).map(|(_, conflict)| (conflict.reason(), &*conflict.winner))
    }
}

fn link(servers: &mut [Server; 3]) {
    for server in &mut *servers {
        server.links.is_server = true;
        server.resolve();
    }
    settle(servers, &ALL);
}

fn linked() -> [Server; 3] {
    let mut servers = ALL.map(Server::new);
    link(&mut servers);
    servers
}

/// Lets these servers exchange reports and write stamps until they are idle.
fn settle(servers: &mut [Server; 3], reachable: &[usize]) {
    let is_idle = (0..10).any(|_| {
        let mut has_written = false;
        for &from in reachable {
            has_written |= servers[from].stamp();
            let report = servers[from].report();
            for &to in reachable {
                has_written |= servers[to].read(from, &report);
            }
        }
        !has_written
    });
    assert!(is_idle, "the servers keep writing");
}

/// Applies each TTL at its site, after the previous one has reached all servers.
fn apply_in_order(servers: &mut [Server; 3], edits: &[(usize, i64)]) {
    for &(site, ttl) in edits {
        servers[site].apply(ttl);
        settle(servers, &ALL);
    }
}

/// Sets `site.copies: own` at exactly these sites.
fn prefer_own(servers: &mut [Server; 3], sites: &[usize]) {
    for server in servers {
        server.links.precedence.prefer_own = sites.iter().map(|&site| NAMES[site].into()).collect();
        server.resolve();
    }
}

/// Returns the TTL that all servers agree on.
#[track_caller]
fn agreed_ttl(servers: &mut [Server; 3]) -> Option<i64> {
    settle(servers, &ALL);
    let views =
        servers.each_ref().map(|server| (server.ttl(), server.web().map(|web| web.created), &server.config.conflicts));
    assert!(views.iter().all(|view| *view == views[0]), "{views:#?}");
    servers[0].ttl()
}

#[test]
fn a_site_without_links_keeps_and_writes_nothing() {
    let mut server = Server::new(0);
    server.apply(10);
    assert_eq!(server.web(), server.host.get(&key("web")));
    assert!(server.config.objects.is_empty() && server.config.take_changed().is_empty() && !server.stamp());
}

#[test]
fn the_copy_of_a_joining_site_loses() {
    let mut servers = ALL.map(Server::new);
    servers[0].apply(10);
    servers[1].clock += 5000;
    servers[1].apply(20);
    link(&mut servers);
    assert_eq!(agreed_ttl(&mut servers), Some(10));
    assert_eq!(servers[1].conflict(), Some(("NewerCopy", "ohio")));
    assert_eq!(servers[1].web().unwrap().uid, servers[1].host[&key("web")].uid);
    assert_eq!(servers.each_ref().map(|server| server.web().unwrap().is_remote()), [false, false, true]);
}

#[test]
fn a_change_of_the_views_is_an_edit_without_a_new_generation() {
    let mut servers = linked();
    servers[0].apply(10);
    servers[1].apply(10);
    settle(&mut servers, &ALL);
    servers[0].clock += 1_000_000;
    for (site, annotation) in [(0, "internal"), (1, "vpn"), (1, ""), (0, "public")] {
        let views = (!str::is_empty(annotation)).then(|| mcdns_model::view::parse_annotation(annotation));
        let object = Object { views: views.clone(), ..Object::clone(&servers[site].host[&key("web")]) };
        servers[site].observe(vec![Observation { key: key("web"), object: Some(object.into()) }]);
        settle(&mut servers, &ALL);
        servers[2].restart(true);
        assert!(servers.iter().all(|server| server.web().unwrap().views == views), "{annotation}");
    }
}

#[test]
fn a_later_edit_wins_at_once_despite_clock_skew() {
    let mut servers = linked();
    servers[0].clock += 1_000_000;
    for (site, ttl) in [(0, 10), (1, 20), (0, 30), (1, 40)] {
        servers[site].apply(ttl);
        assert_eq!(servers[site].ttl(), Some(ttl));
        assert_eq!(agreed_ttl(&mut servers), Some(ttl));
    }
}

#[test]
fn a_superseded_copy_applies_again_once_a_restore_makes_the_winner_equal() {
    let mut servers = linked();
    for site in [0, 1] {
        servers[site].apply(11);
        assert_eq!(agreed_ttl(&mut servers), Some(11));
    }
    let backup = (servers[0].host.clone(), servers[0].reports.clone());
    servers[0].apply(22);
    assert_eq!(agreed_ttl(&mut servers), Some(22));
    (servers[0].host, servers[0].reports) = backup;
    servers[0].restart(false);
    assert_eq!(agreed_ttl(&mut servers), Some(11));
    servers[0].delete();
    assert_eq!(agreed_ttl(&mut servers), Some(11));
}

#[test]
fn the_newest_remaining_copy_applies_once_a_restore_undoes_the_winning_edit() {
    for edits_in_backup in [1, 2] {
        let (mut servers, mut backups) = (linked(), Vec::new());
        for (site, ttl) in [(1, 10), (0, 20), (1, 30)] {
            servers[site].apply(ttl);
            assert_eq!(agreed_ttl(&mut servers), Some(ttl));
            backups.push((servers[1].host.clone(), servers[1].reports.clone()));
        }
        (servers[1].host, servers[1].reports) = backups.remove(edits_in_backup - 1);
        servers[1].restart(false);
        assert_eq!(agreed_ttl(&mut servers), Some(20));
        servers[1].delete();
        assert_eq!(agreed_ttl(&mut servers), Some(20));
    }
}

#[test]
fn deleting_an_equal_copy_changes_neither_spec_nor_age() {
    let mut servers = linked();
    servers[0].apply(10);
    let created = servers[0].web().unwrap().created;
    servers[1].clock += 5000;
    servers[1].apply(10);
    settle(&mut servers, &ALL);
    assert_eq!(servers[0].config.findings(), []);
    servers[0].delete();
    settle(&mut servers, &ALL);
    servers[1].restart(false);
    assert_eq!((agreed_ttl(&mut servers), servers[2].web().unwrap().created), (Some(10), created));
    servers[1].delete();
    assert_eq!(agreed_ttl(&mut servers), None);
    assert!(servers.iter().all(|server| server.config.objects.is_empty()));
}

#[test]
fn an_edit_that_is_reverted_before_it_is_stamped_gets_a_new_version() {
    let mut servers = linked();
    servers[0].apply(10);
    settle(&mut servers, &ALL);
    servers[1].apply(20);
    settle(&mut servers, &ALL);
    servers[0].apply(11);
    servers[0].apply(10);
    assert_eq!(agreed_ttl(&mut servers), Some(10));
}

#[test]
fn a_rollback_makes_the_loser_an_equal_copy_again() {
    let mut servers = linked();
    for (site, ttl) in [(0, 10), (1, 20), (1, 10)] {
        servers[site].apply(ttl);
        settle(&mut servers, &ALL);
    }
    servers[1].delete();
    assert_eq!(agreed_ttl(&mut servers), Some(10));
}

#[test]
fn a_restore_does_not_count_as_an_edit() {
    for case in 0..8 {
        let [is_stamped, is_recreated, is_running] = [1, 2, 4].map(|bit| case & bit != 0);
        let mut servers = linked();
        servers[0].apply(10);
        if is_stamped {
            settle(&mut servers, &ALL);
        }
        let mut backup = Object::clone(&servers[0].host[&key("web")]);
        servers[0].apply(20);
        servers[1].apply(20);
        settle(&mut servers, &ALL);
        let (server, mut observations) = (&mut servers[0], Vec::new());
        server.clock += 5000;
        if is_recreated {
            (backup.uid, backup.created) = (Some("new".into()), Some(Timestamp(server.clock)));
            let (uid, created) = (backup.uid.clone(), backup.created);
            observations.push(Restored { key: key("web"), uid, created, restore: "nightly".into() }.into());
        }
        observations.push(Observation { key: key("web"), object: Some(backup.into()) });
        server.config.set_progress(is_running, true);
        server.observe(observations);
        assert_eq!(agreed_ttl(&mut servers), Some(20), "case {case}");
    }
}

#[test]
fn explain_shows_the_superseded_copies_that_concern_a_name() {
    let mut servers = linked();
    servers[2].apply_domain("example.com", None);
    for (site, ttl) in [(0, 10), (1, 20)] {
        servers[site].apply(ttl);
        settle(&mut servers, &ALL);
    }
    for Server { config, engine, .. } in servers {
        let mut sites = crate::Sites::default();
        sites.config = config;
        let hints = |name: &str| {
            sites
                .explain(&engine.inspect(), engine.inspect().explain(&name.parse().unwrap()))
                .hints
                .iter()
                .map(|hint| &**hint)
                .collect::<String>()
        };
        for words in ["IngressDNSRecord shop/web: the copy at site tokyo is in force", "at site ohio, edit or"] {
            assert!(hints("web.example.com").contains(words) && !hints("blog.example.com").contains(words));
        }
    }
}

#[test]
fn only_a_site_without_a_copy_writes_a_record_to_the_system_namespace() {
    let mut servers = linked();
    servers[0].apply_domain("example.com", None);
    for name in ["web".to_owned(), "w".repeat(240)] {
        let object = servers[0].edited(key(&name), record(10));
        servers[0].observe(vec![object]);
        settle(&mut servers, &ALL);
        let id = RecordId::of(&key(&name)).unwrap();
        let written = |site: usize| servers[site].engine.inspect().records_written_to(&id.system_endpoint_name());
        assert_eq!([written(0), written(1)], [Vec::new(), vec![id.clone()]]);
    }
}

#[test]
fn an_edit_during_an_outage_counts_from_when_it_was_made() {
    for (edited, expected) in [(1_500_000, 20), (2_500_000, 11)] {
        let mut servers = linked();
        servers[0].apply(10);
        settle(&mut servers, &ALL);
        servers[1].clock = 2_000_000;
        servers[1].apply(20);
        settle(&mut servers, &ALL[1..]);
        let mut object = servers[0].edited(key("web"), record(11)).object.unwrap();
        Arc::make_mut(Arc::make_mut(&mut object).sharing.as_mut().unwrap()).edited = Some(Timestamp(edited));
        servers[0].host.insert(key("web"), object);
        servers[0].clock = 3_000_000;
        servers[0].restart(true);
        assert_eq!(agreed_ttl(&mut servers), Some(expected));
    }
}

#[test]
fn an_invalid_copy_loses_to_a_valid_one() {
    let mut servers = linked();
    servers[0].apply(10);
    settle(&mut servers, &ALL);
    servers[1].apply(-1);
    assert_eq!((agreed_ttl(&mut servers), servers[1].conflict()), (Some(10), Some(("ValidCopy", "ohio"))));
}

#[test]
fn a_domain_is_shared_with_its_rules_and_survives_an_invalid_edit() {
    let mut servers = linked();
    let rules = DomainRules { reserve_service_names: true, ..DomainRules::default() };
    let invalid = InvalidRule { field: "namespaceRules".to_owned(), message: "is no list".to_owned(), help: None };
    let invalid = DomainRules { invalid: Some(invalid), ..DomainRules::default() };
    for (site, apex, rules, reserves) in [
        (0, "example.com", Some(rules), true),
        (0, "not a name", None, true),
        (0, "example.com", Some(invalid), true),
        (1, "example.com", None, false),
    ] {
        servers[site].apply_domain(apex, rules);
        settle(&mut servers, &ALL);
        for server in &mut servers {
            for has_state in [true, false, true] {
                assert!(server.engine.inspect().apex_of("galactic").is_some());
                let rules = server.engine.guard().existing_object(&rules_key(&domain_key()).unwrap());
                assert_eq!(rules.is_some_and(|object| rules_of(object).unwrap().reserve_service_names), reserves);
                server.restart(has_state);
            }
        }
    }
}

#[test]
fn a_saved_object_stays_while_its_report_is_unread_and_goes_with_its_site() {
    let mut servers = linked();
    servers[0].apply(10);
    settle(&mut servers, &ALL);
    let server = &mut servers[1];
    server.reports.clear();
    for (unread, expected) in [(None, Some(10)), (Some(["ohio".into()].into()), Some(10)), (Some([].into()), None)] {
        (server.links.is_server, server.links.unread) = (unread.is_some(), unread);
        server.restart(true);
        assert_eq!((server.ttl(), server.config.keys().count()), (expected, 0));
    }
}

#[test]
fn a_mass_deletion_is_held_and_one_release_applies_at_all_sites() {
    let mut servers = linked();
    servers[1].apply_domain("example.com", None);
    let keys = || (0..10).map(|number| key(&format!("web-{number}")));
    let records = keys().map(|key| servers[0].edited(key, record(10))).collect();
    servers[0].observe(records);
    settle(&mut servers, &ALL);
    servers[0].observe(keys().map(|key| Observation { key, object: None }).collect());
    settle(&mut servers, &ALL);
    assert_eq!(servers.each_ref().map(|server| server.engine.inspect().record_ids().count()), [10; 3]);
    let checksum = servers[2].engine.guard().holds()[0].checksum.clone();
    servers[2].engine.step(Input::Release(&checksum), None);
    settle(&mut servers, &ALL);
    assert_eq!(servers.each_ref().map(|server| server.engine.inspect().record_ids().count()), [0; 3]);
}

#[test]
fn a_file_applies_only_at_its_server() {
    let mut servers = linked();
    servers[0].apply(10);
    let object = Object { origin: Some(Origin { file: "web.yaml".into(), line: 1 }), ..Object::new(record(20)) };
    servers[1].observe(vec![Observation { key: key("web"), object: Some(object.into()) }]);
    settle(&mut servers, &ALL);
    assert_eq!(servers.each_ref().map(Server::ttl), [Some(10), Some(20), Some(10)]);
}

#[test]
fn a_statement_about_another_object_or_kind_changes_nothing() {
    let mut servers = linked();
    servers[0].apply(10);
    let statement = servers[0].report().into_values().next().unwrap();
    let keys = [key("other"), ObjectKey::host(ResourceKind::Cluster, "fed", "ohio")];
    servers[1].read(0, &keys.map(|key| (Key::Object(key), statement.clone())).into());
    assert!(servers[1].config.objects.is_empty());
}

#[test]
fn the_sole_copy_of_a_leaving_site_replaces_a_loser() {
    let mut servers = linked();
    for (site, ttl) in [(0, 10), (1, 20)] {
        servers[site].apply(ttl);
        settle(&mut servers, &ALL);
    }
    let sole = Server::sole_copy;
    assert_eq!(sole(&servers[0], "ohio"), None);
    let copy = sole(&servers[0], "tokyo").unwrap();
    let object = servers[0].edited(key("web"), record(20)).object.unwrap().with_stamp(copy.stamp);
    servers[0].observe(vec![Observation { key: key("web"), object: Some(object.into()) }]);
    assert!(!servers[0].stamp(), "copying is no change");
    settle(&mut servers, &[0, 2]);
    assert_eq!(sole(&servers[0], "tokyo"), None);
    servers[2].read(1, &Report::new());
    assert_eq!(servers[2].ttl(), Some(20));
}

#[test]
fn all_servers_agree_and_become_idle_after_any_history() {
    let mut rng = TestRunner::default().new_rng();
    let mut random = |limit: u8| rng.random_range(0..limit);
    let rounds = scale::cases(120);
    for round in 1..=rounds {
        let is_drain = round > rounds / 2;
        let mut servers = if is_drain { drains::sharing_a_drain() } else { linked() };
        let mut backups = ALL.map(|_| SortedMap::new());
        // Without deletions and restores, some copy always applies.
        let actions = if round % 2 == 0 { 10 } else { 13 };
        servers[0].apply(1);
        for _ in 0..50 {
            let site = usize::from(random(3));
            let server = &mut servers[site];
            match random(actions) {
                0 | 1 => server.apply(random(3).into()),
                2 | 3 => _ = server.stamp(),
                4 => server.restart(random(2) == 0),
                5 => server.clock += i64::from(random(200)),
                6..10 => {
                    let report = server.report();
                    server.read(site, &report);
                    servers[usize::from(random(3))].read(site, &report);
                }
                10 => server.delete(),
                11 => backups[site].clone_from(&server.host),
                _ => {
                    server.host.clone_from(&backups[site]);
                    server.restart(true);
                }
            }
        }
        let ttl = agreed_ttl(&mut servers);
        assert!(ttl.is_some() || actions > 10, "round {round}");
        assert!(is_drain || ttl.is_some() == servers.iter().any(|server| !server.host.is_empty()), "round {round}");
        for server in &mut servers {
            server.restart(false);
        }
        assert_eq!(agreed_ttl(&mut servers), ttl, "round {round}");
        servers[usize::from(random(3))].apply(99);
        assert_eq!(agreed_ttl(&mut servers), Some(99), "round {round}");
    }
}
