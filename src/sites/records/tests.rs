//! Sites that accept updates, exchange reports, and are restored.

use std::collections::BTreeMap;

use mcdns_dns::Rrset;
use mcdns_model::{Timestamp, site::records::Entry};
use proptest::{collection::vec, prelude::*, sample::Index};

use super::{ledger::KEPT_DELETIONS, *};

const SITES: usize = 3;
const EPOCH: u64 = 100;

fn apex() -> OwnerName {
    "example.com".parse().expect("a name")
}

/// Reads `LABEL TTL TYPE DATA`.
fn content(line: &str) -> Content {
    let words: Vec<_> = line.splitn(4, ' ').collect();
    let record_type = words[2].parse().expect("a type");
    let data = parse_rdata_text(record_type, words[3], &apex()).expect("data");
    Content {
        name: format!("{}.example.com", words[0]).parse().expect("a name"),
        rrset: Rrset::new(record_type, words[1].parse().expect("a TTL"), vec![data]),
    }
}

fn ledger(lines: &[&str]) -> Ledger {
    let contents = lines.iter().map(|line| content(line));
    let entries =
        contents.map(|content| (content.id(), Entry { content: Some(Arc::new(content)), ..Entry::default() }));
    Ledger { entries: entries.collect(), ..Ledger::default() }
}

fn unversioned(lines: &[&str]) -> Document {
    Document { records: Arc::new(ledger(lines).records()), ..Document::default() }
}

#[derive(Default)]
struct Site {
    link: Option<OwnLink>,
    last_write: LastWrite,
    /// The last random number.
    random: u64,
    shared: SharedRecords,
    document: Document,
    backups: Vec<Document>,
    served: Arc<DynamicRecords>,
    report: SortedMap<Key, Statement>,
    /// The keys of all statements that it has ever made.
    reported_keys: SortedSet<Key>,
}

impl Site {
    fn resolve(&mut self) {
        for (_, records) in self.shared.merge(self.link) {
            self.served = records;
        }
        for key in self.shared.take_changed() {
            set(&mut self.report, key.clone(), self.shared.statement(&key));
            self.reported_keys.insert(key);
        }
        assert!(self.shared.keys().eq(self.report.keys().cloned()));
    }

    fn store(&mut self, document: Document) {
        assert_eq!(document.versions.to_string().parse::<Versions>().as_ref(), Ok(&*document.versions));
        self.backups.push(std::mem::replace(&mut self.document, document.clone()));
        self.shared.handle(Event::Stored(apex(), document));
        self.resolve();
    }

    fn merged(&self) -> Ledger {
        Ledger::new(&self.document, self.link).merge(&self.shared.peer_ledgers(&apex()))
    }

    /// Adds a record, replacing those that conflict with it, or deletes it.
    fn update(&mut self, line: &str, adds: bool, now: i64) {
        let content = content(line);
        let (mut wanted, id) = (self.merged(), content.id());
        let named = (content.rrset.record_type == RecordType::TXT).then_some(id);
        wanted
            .entries
            .insert(id, Entry { version: u64::MAX, content: adds.then(|| Arc::new(content)), ..Entry::default() });
        let wanted = wanted.merge(&[]).records();
        self.write(Some(&wanted), named, now);
        assert!(!adds || *self.served == wanted, "a site serves what it has accepted");
        assert_eq!(self.serves(line), adds);
    }

    /// Deletes so many other values that all earlier deletions may be forgotten.
    fn delete_many(&mut self, now: i64) {
        self.write(None, (0..).take(KEPT_DELETIONS + 10), now);
        self.write(None, [], now);
    }

    /// Stores the merged ledger, after replacing its contents with `records` if they are given.
    fn write(&mut self, records: Option<&DynamicRecords>, named: impl IntoIterator<Item = EntryId>, now: i64) {
        let mut merged = self.merged();
        self.random += 1;
        merged.update(records.unwrap_or(&merged.records()), named, Timestamp(now), &mut self.last_write, self.random);
        self.store(merged.document(self.link));
    }

    /// Starts from a backup, without the reports of the others.
    fn restore(&mut self, backup: Document) {
        *self =
            Self { link: self.link, random: self.random, reported_keys: self.reported_keys.clone(), ..Self::default() };
        self.store(backup);
    }

    fn serves(&self, line: &str) -> bool {
        let served = Document { records: Arc::clone(&self.served), ..Document::default() };
        Ledger::new(&served, self.link).entries.contains_key(&content(line).id())
    }
}

struct World([Site; SITES]);

impl World {
    /// The first site has these records from before the link.
    fn new(lines: &[&str]) -> Self {
        let mut sites =
            [1, 2, 3].map(|id| Site { link: Some(OwnLink { id, epoch: EPOCH }), random: id << 32, ..Site::default() });
        for (site, lines) in sites.iter_mut().zip([lines, &[], &[]]) {
            site.store(unversioned(lines));
        }
        Self(sites)
    }

    fn deliver(&mut self, from: usize, to: usize) {
        let Ok([sender, receiver]) = self.0.get_disjoint_mut([from, to]) else { return };
        for key in &sender.reported_keys {
            receiver.shared.receive(&from.to_string().into(), key, sender.report.get(key));
        }
        receiver.resolve();
    }

    /// Stores the merged ledger, as the leader does. Returns whether the document has changed.
    fn persist(&mut self, site: usize) -> bool {
        let before = self.0[site].document.clone();
        self.0[site].write(None, [], 0);
        before != self.0[site].document
    }

    /// Exchanges reports among the first `count` sites until none of them writes.
    fn settle(&mut self, count: usize) {
        let is_idle = (0..6).any(|_| {
            let mut writes = false;
            for to in 0..count {
                for from in 0..count {
                    self.deliver(from, to);
                }
                writes |= self.persist(to);
            }
            !writes
        });
        assert!(is_idle, "the sites keep writing");
        assert!(self.0[..count].iter().all(|site| site.served == self.0[0].document.records));
    }

    #[track_caller]
    fn assert_settles_at(&mut self, lines: &[&str]) {
        self.settle(SITES);
        assert_eq!(*self.0[0].served, ledger(lines).records());
    }
}

#[test]
fn the_id_of_an_entry_is_stable() {
    assert_eq!(
        ["a 60 TXT one", "a 60 A 192.0.2.1"].map(|line| content(line).id()),
        [0xa262_15de_e079_1bd8, 0x7907_5861_6a23_ae23]
    );
}

#[test]
fn txt_values_merge_and_any_site_can_delete_them_despite_clock_skew() {
    let mut world = World::new(&["old 60 A 192.0.2.1"]);
    world.0[0].update("a 60 TXT one", true, 1000);
    world.0[1].update("a 90 TXT two", true, 1001);
    world.assert_settles_at(&["old 60 A 192.0.2.1", "a 90 TXT one", "a 90 TXT two"]);
    world.0[2].update("a 0 TXT one", false, 5);
    world.assert_settles_at(&["old 60 A 192.0.2.1", "a 90 TXT two"]);
}

#[test]
fn the_newer_of_two_conflicting_changes_wins_and_the_other_never_returns() {
    let large = |letter: &str| format!("a 60 TXT {}", vec![letter.repeat(250); 130].join(" "));
    for (older, newer) in [
        ("a 60 A 192.0.2.1", "a 60 A 192.0.2.2"),
        ("a 60 CNAME b", "a 60 TXT one"),
        ("a 60 TXT one", "a 60 CNAME b"),
        (large("x").as_str(), large("y").as_str()),
    ] {
        let mut world = World::new(&[]);
        world.0[0].update(older, true, 1);
        world.0[1].update(newer, true, 2);
        world.assert_settles_at(&[newer]);
        world.0[1].update(newer, false, 3);
        world.assert_settles_at(&[]);
    }
}

#[test]
fn a_restore_changes_nothing_and_an_edit_applies_everywhere() {
    let mut world = World::new(&["a 60 TXT one"]);
    let backup = world.0[0].document.clone();
    world.0[0].update("a 60 TXT one", false, 1);
    world.0[0].update("a 60 TXT two", true, 2);
    world.settle(SITES);
    for restored in [backup.clone(), Document::default()] {
        world.0[0].store(restored);
        world.assert_settles_at(&["a 60 TXT two"]);
    }
    let edited = Document { records: backup.records, ..world.0[1].document.clone() };
    world.0[1].store(edited);
    world.assert_settles_at(&["a 60 TXT one"]);
}

#[test]
fn records_are_served_before_they_are_stored_and_outlive_the_link() {
    let mut world = World::new(&["a 60 TXT one"]);
    world.deliver(0, 1);
    assert!(world.0[1].serves("a 60 TXT one") && world.0[1].report.keys().eq([&Key::Progress(apex())]));
    world.persist(1);
    world.0[0].report.clear();
    world.deliver(0, 1);
    let site = &mut world.0[1];
    assert!(site.serves("a 60 TXT one") && site.shared.merge(None).is_empty());
    assert_eq!(site.shared.keys().count(), 0);
}

#[test]
fn an_old_deletion_is_kept_until_the_last_server_has_it() {
    let mut world = World::new(&[]);
    world.settle(SITES);
    world.0[2].update("a 60 TXT one", true, 1);
    world.0[0].update("a 60 TXT one", false, 2);
    world.0[0].delete_many(3);
    world.settle(SITES - 1);
    assert_eq!(world.0[0].document.versions.entries.len(), KEPT_DELETIONS + 11);
    world.assert_settles_at(&[]);
    assert!(world.0.iter().all(|site| site.document.versions.entries.len() == KEPT_DELETIONS));
}

#[test]
fn a_restore_revives_no_record_whose_deletion_is_forgotten() {
    let deleted = ["a 60 TXT unlinked", "a 60 TXT first", "b 60 A 192.0.2.1"];
    for restored in [0, 1] {
        let mut world = World::new(&deleted[..1]);
        let unlinked = world.0[restored].document.clone();
        world.0[0].update(deleted[1], true, 10);
        world.0[1].update(deleted[2], true, 10);
        world.settle(2);
        let backup = world.0[restored].document.clone();
        world.0[restored].update("c 60 TXT kept", true, 20);
        for line in deleted {
            world.0[0].update(line, false, 30);
        }
        world.0[0].delete_many(40);
        world.settle(2);
        assert!(!world.0[0].report.contains_key(&Key::Entry(apex(), content(deleted[1]).id())));
        for backup in [backup, unlinked] {
            world.0[restored].restore(backup);
            world.0[restored].update("c 60 TXT new", true, 50);
            world.deliver(restored, 1 - restored);
            world.deliver(1 - restored, restored);
            let expected = ledger(&["c 60 TXT kept", "c 60 TXT new"]).records();
            assert!(world.0[..2].iter().all(|site| *site.served == expected));
            world.settle(2);
            assert_eq!(*world.0[0].served, expected);
        }
    }
}

#[test]
fn an_old_record_that_a_site_has_not_seen_does_not_count_as_deleted() {
    let lines = ["a 60 TXT backup", "a 60 TXT later", "a 60 TXT isolated", "a 60 TXT edited"];
    let mut world = World::new(&[]);
    world.0[0].update(lines[0], true, 10);
    world.0[2].update(lines[3], false, 10);
    world.settle(SITES);
    let backup = world.0[0].document.clone();
    world.0[0].update(lines[1], true, 20);
    world.settle(SITES);
    world.0[2].update(lines[2], true, 1);
    world.0[0].restore(backup);
    world.0[0].delete_many(30);
    world.assert_settles_at(&lines[..3]);
    let edited = Document { records: Arc::new(ledger(&lines).records()), ..world.0[1].document.clone() };
    world.0[1].store(edited);
    world.assert_settles_at(&lines);
}

#[test]
fn a_record_lost_in_a_restore_returns_from_a_disconnected_site() {
    for restarts in [true, false] {
        let lines = ["a 60 TXT backup", "a 60 TXT later"];
        let mut world = World::new(&[]);
        world.0[0].update(lines[0], true, 10);
        let backup = world.0[0].document.clone();
        world.0[0].update(lines[1], true, 20);
        world.deliver(0, 2);
        world.persist(2);
        assert_eq!(world.0[2].document.versions.progress.seen.len(), 1, "a process keeps its origin");
        if restarts {
            world.0[0].restore(backup);
        } else {
            world.0[0].store(backup);
        }
        world.0[0].delete_many(30);
        world.settle(2);
        assert_eq!(world.0[1].document.versions.progress.horizon, 30);
        world.assert_settles_at(&lines);
    }
}

#[test]
fn a_backup_from_before_the_link_revives_and_loses_nothing() {
    for lines in [&["a 60 TXT both", "a 60 TXT later"][..], &[]] {
        let mut world = World::new(lines);
        world.settle(SITES);
        world.0[0]
            .restore(Document { updated: Some(EPOCH - 1), ..unversioned(&["a 60 TXT both", "b 60 A 192.0.2.1"]) });
        for _ in 0..2 {
            world.deliver(0, 1);
            assert!(!world.0[1].serves("b 60 A 192.0.2.1"));
            world.0[0].update("c 60 TXT new", true, 1);
        }
        world.deliver(1, 0);
        let omitted = world.0[0].merged().omitted(&world.0[0].document.records);
        assert_eq!(omitted.len(), if lines.is_empty() { 2 } else { 1 });
        world.assert_settles_at(&[lines, &["c 60 TXT new"]].concat());
    }
}

#[test]
fn records_of_formerly_standalone_sites_are_merged() {
    let lines = ["a 60 TXT first", "a 60 TXT second", "a 60 TXT rebuilt"];
    let mut world = World::new(&lines[..1]);
    world.0[1].store(unversioned(&lines[1..2]));
    world.assert_settles_at(&lines[..2]);
    world.0[0].restore(Document { updated: Some(EPOCH + 1), ..unversioned(&lines[2..]) });
    world.assert_settles_at(&lines);
}

#[test]
fn imported_and_edited_records_stay_deleted_after_many_more_deletions() {
    let lines: Vec<_> = (0..5010).map(|number| format!("a{number} 60 TXT x")).collect();
    let many = unversioned(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    for is_edit in [false, true] {
        let mut world = World::new(&[]);
        let site = &mut world.0[0];
        if is_edit {
            site.write(None, [], 1);
        }
        site.store(Document { versions: Arc::clone(&site.document.versions), ..many.clone() });
        site.write(None, [], 2);
        let backup = if is_edit { site.document.clone() } else { many.clone() };
        site.write(Some(&DynamicRecords::new()), [], 3);
        site.write(None, [], 4);
        assert_eq!(site.document.versions.entries.len(), if is_edit { KEPT_DELETIONS } else { lines.len() });
        world.0[1].restore(backup);
        world.deliver(0, 1);
        assert!(world.0[1].served.is_empty());
    }
}

#[test]
fn an_acknowledgement_causes_no_write() {
    let mut world = World::new(&[]);
    world.settle(SITES);
    world.0[0].update("a 60 TXT one", true, 1);
    world.deliver(0, 1);
    assert!(world.persist(1));
    world.deliver(1, 0);
    assert!(!world.persist(0));
}

#[test]
fn an_invalid_record_gets_a_finding_and_affects_no_other() {
    let mut world = World::new(&["a 60 TXT one"]);
    let valid = content("b 60 A 192.0.2.1");
    for content in [
        content("b 60 NS ns"),
        content("b 4294967295 A 192.0.2.1"),
        Content { name: OwnerName::root(), ..valid.clone() },
        Content { rrset: Rrset::new(RecordType::A, 60, vec![[1].into()]), ..valid.clone() },
        Content { rrset: Rrset::new(RecordType::A, 60, Vec::new()), ..valid },
    ] {
        let key = Key::Entry(apex(), content.id());
        let statement =
            Statement::Entry(Entry { version: 1, origin: 1, imported: false, content: Some(Arc::new(content)) });
        world.0[0].shared.receive(&"other".into(), &key, Some(&statement));
    }
    let progress = Statement::Progress(Progress { seen: [(1, 1)].into(), ..Progress::default() });
    world.0[0].shared.receive(&"other".into(), &Key::Progress(apex()), Some(&progress));
    world.assert_settles_at(&["a 60 TXT one"]);
    assert!(world.0[0].document.versions.progress.seen.is_empty(), "an ignored record does not count as seen");
    assert_eq!(world.0[0].shared.findings().len(), 5);
    assert_eq!("+1 2\r\n\n3 4\n".parse::<Versions>(), Err(3));
}

#[test]
fn an_unlinked_site_reports_no_records() {
    let mut shared = SharedRecords::default();
    shared.handle(Event::Opened(apex(), unversioned(&["a 60 TXT one"])));
    shared.handle(Event::Keys(apex(), Some(KeyState::Held)));
    assert!(shared.merge(None).is_empty() && shared.take_changed().is_empty() && shared.keys().count() == 0);
    assert_eq!((shared.merge(Some(OwnLink { id: 1, epoch: EPOCH })).len(), shared.take_changed().len()), (0, 3));
}

#[derive(Debug, Clone)]
enum Step {
    /// Adds or deletes a TXT value with a TTL, at a site whose clock is right.
    Challenge(u8, u8, bool),
    /// Changes another name at any time.
    Other(&'static str, bool, i64),
    ReceiveReport(usize),
    Persist,
    /// Goes back to a backup, after all changes have reached the others.
    Restore(Index),
}

fn step() -> impl Strategy<Value = Step> {
    let other =
        prop::sample::select(vec!["b 1 A 192.0.2.1", "b 1 A 192.0.2.2", "b 1 CNAME c", "b 1 TXT x", "b 2 TXT y"]);
    prop_oneof![
        5 => (0..3_u8, 0..3_u8, any::<bool>()).prop_map(|(value, ttl, adds)| Step::Challenge(value, ttl, adds)),
        5 => (other, any::<bool>(), 0..9_i64).prop_map(|(line, adds, now)| Step::Other(line, adds, now)),
        6 => (0..SITES).prop_map(Step::ReceiveReport),
        3 => Just(Step::Persist),
        1 => any::<Index>().prop_map(Step::Restore),
    ]
}

fn config() -> ProptestConfig {
    ProptestConfig { cases: scale::cases(256), failure_persistence: None, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(config())]
    #[test]
    fn all_sites_end_with_the_newest_statement_about_each_value(steps in vec((0..SITES, step()), 0..50)) {
        let (mut world, mut newest) = (World::new(&[]), BTreeMap::new());
        for ((site, step), now) in steps.into_iter().zip((1000..).step_by(1000)) {
            match step {
                Step::Challenge(value, ttl, adds) => {
                    world.0[site].update(&format!("a {ttl} TXT {value}"), adds, now);
                    newest.insert(format!("a 0 TXT {value}"), adds);
                }
                Step::Other(line, adds, now) => world.0[site].update(line, adds, now),
                Step::ReceiveReport(from) => world.deliver(from, site),
                Step::Persist => _ = world.persist(site),
                Step::Restore(index) => {
                    world.settle(SITES);
                    let backup = index.get(&world.0[site].backups).clone();
                    world.0[site].restore(backup);
                }
            }
        }
        world.settle(SITES);
        for (line, is_present) in newest {
            prop_assert_eq!(world.0[0].serves(&line), is_present);
        }
    }
}
