//! Tests of watching a directory, on the real file system. Each waits for an expected change. To show that a change is
//! not reported, a test waits for a later change.
//!
//! The *quiet period* is how long a file must stay missing or empty before that takes effect.

use std::{
    fs,
    io::Write as _,
    os::unix::fs::symlink,
    time::{Duration, Instant},
};

use mcdns_model::{ObjectKey, Resource, ResourceKind};
use tokio::sync::mpsc::{self, Receiver, error::TryRecvError};

use super::{Directory, FileBatch, Follower, Options, Tree, changes, domain, finding_texts, open, service};

/// Generous enough for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(20);

struct Fixture {
    tree: Tree,
    batches: Receiver<FileBatch>,
    follower: Follower,
}

impl Fixture {
    /// Opens the tree, and follows it.
    fn start(tree: Tree) -> Self {
        Self::with(tree, Options { rescan: Duration::from_hours(1), ..Options::default() })
    }

    fn with(tree: Tree, options: Options) -> Self {
        let (directory, _) = open(tree.root(), options).expect("a directory");
        Self::follow(tree, directory)
    }

    fn follow(tree: Tree, directory: Directory) -> Self {
        let (sender, batches) = mpsc::channel(64);
        let follower = directory.follow(sender).expect("a thread");
        let mut fixture = Self { tree, batches, follower };
        // Watches are set before the first scan, so after this file is reported no change can be missed.
        fixture.tree.write("host/zz-started.yaml", &domain("started", "started.example"));
        fixture.until("started", |batch| changes(batch).contains(&"+Domain fed/started".to_owned()));
        fixture
    }

    fn try_next(&mut self, timeout: Duration) -> Option<FileBatch> {
        let deadline = Instant::now() + timeout;
        loop {
            match self.batches.try_recv() {
                Ok(batch) => return Some(batch),
                Err(TryRecvError::Empty) if Instant::now() < deadline => {
                    std::thread::sleep(Duration::from_micros(200));
                }
                Err(_) => return None,
            }
        }
    }

    fn next(&mut self) -> FileBatch {
        self.try_next(TIMEOUT).expect("a batch")
    }

    fn until(&mut self, what: &str, found: impl Fn(&FileBatch) -> bool) -> FileBatch {
        let deadline = Instant::now() + TIMEOUT;
        let mut seen = Vec::new();
        while let Some(batch) = self.try_next(deadline.saturating_duration_since(Instant::now())) {
            if found(&batch) {
                return batch;
            }
            seen.push(changes(&batch));
        }
        unreachable!("no batch with {what}, but {seen:?}")
    }

    /// Replaces a file by rename.
    fn replace(&self, path: &str, text: &str) {
        self.tree.write(".new", text);
        fs::rename(self.tree.path(".new"), self.tree.path(path)).expect("a rename");
    }
}

fn zone(batch: &FileBatch, name: &str) -> Option<String> {
    let key = ObjectKey::host(ResourceKind::Domain, "fed", name);
    let seen = batch.observations.iter().find(|observation| observation.key == key)?;
    match &seen.object.as_ref()?.resource {
        Resource::Domain(domain) => Some(domain.domain.clone()),
        _ => None,
    }
}

/// Options that delay deletions long enough for a test on a busy machine to restore the file.
fn long_quiet_period() -> Options {
    Options { quiet: Duration::from_secs(3), rescan: Duration::from_hours(1), ..Options::default() }
}

fn tree() -> Tree {
    let tree = Tree::new();
    tree.write("host/a.yaml", &domain("one", "old.example"));
    tree.write("members/c1/web.yaml", &service("web", "192.0.2.1"));
    tree
}

#[test]
fn a_file_replaced_by_rename_is_read_immediately() {
    let mut fixture = Fixture::start(tree());
    let mut times = Vec::new();
    for round in 0..20 {
        let wanted = format!("new{round}.example");
        fixture.tree.write(".new", &domain("one", &wanted));
        let start = Instant::now();
        fs::rename(fixture.tree.path(".new"), fixture.tree.path("host/a.yaml")).expect("a rename");
        let batch = fixture.next();
        times.push(start.elapsed());
        assert_eq!((changes(&batch), zone(&batch, "one")), (vec!["+Domain fed/one".to_owned()], Some(wanted)));
    }
    times.sort_unstable();
    // This takes 3 ms on an idle machine.
    assert!(times[10] < Duration::from_millis(50), "{times:?}");
}

#[test]
fn a_file_written_in_place_is_read_when_closed() {
    let mut fixture = Fixture::start(tree());
    let mut file = fs::File::create(fixture.tree.path("host/a.yaml")).expect("a file");
    let text = domain("one", "first.example") + "---\n" + &domain("two", "two.example");
    // The first half is a valid object by itself, which must never be seen alone.
    for part in [&text[..text.len() / 2], &text[text.len() / 2..]] {
        file.write_all(part.as_bytes()).expect("a write");
        file.sync_all().expect("a sync");
        // Keep the file open for longer than the quiet period. Only the changes of another file may be reported.
        for round in 0..4 {
            fixture.replace("host/b.yaml", &domain("other", &format!("other{round}.example")));
            assert_eq!(changes(&fixture.next()), ["+Domain fed/other"]);
            std::thread::sleep(Duration::from_millis(350));
        }
    }
    drop(file);
    let batch = fixture.next();
    assert_eq!(changes(&batch), ["+Domain fed/one", "+Domain fed/two"]);
    assert_eq!(zone(&batch, "one").as_deref(), Some("first.example"));
}

#[test]
fn many_quick_writes_end_with_the_last_one() {
    let mut fixture = Fixture::start(tree());
    // Consecutive versions have the same size, and often the same modification time.
    for round in 0..200 {
        fixture.tree.write("host/a.yaml", &domain("one", &format!("a{round:03}.example")));
    }
    fixture.until("the last one", |batch| zone(batch, "one").as_deref() == Some("a199.example"));
}

#[test]
fn a_deletion_applies_after_the_quiet_period_unless_the_file_returns() {
    let mut fixture = Fixture::with(tree(), long_quiet_period());
    fs::remove_file(fixture.tree.path("host/a.yaml")).expect("a file");
    std::thread::sleep(Duration::from_millis(300));
    fixture.tree.write("host/a.yaml", &domain("one", "old.example"));
    fs::rename(fixture.tree.path("members/c1/web.yaml"), fixture.tree.path("members/c1/web")).expect("a rename");
    std::thread::sleep(Duration::from_millis(300));
    fs::rename(fixture.tree.path("members/c1/web"), fixture.tree.path("members/c1/web.yaml")).expect("a rename");
    let start = Instant::now();
    fs::remove_file(fixture.tree.path("members/c1/web.yaml")).expect("a file");
    assert_eq!(changes(&fixture.next()), ["-Service shop/web in c1"]);
    assert!(start.elapsed() >= Duration::from_millis(2950), "{:?}", start.elapsed());
}

#[test]
fn an_emptied_file_is_reported_after_the_quiet_period_and_keeps_its_objects() {
    let mut fixture = Fixture::with(tree(), long_quiet_period());
    fixture.tree.write("host/a.yaml", "");
    std::thread::sleep(Duration::from_millis(400));
    fixture.tree.write("host/a.yaml", &domain("one", "old.example"));
    let start = Instant::now();
    fixture.tree.write("host/a.yaml", "");
    let batch = fixture.next();
    assert!(start.elapsed() >= Duration::from_millis(2950), "{:?}", start.elapsed());
    assert_eq!((changes(&batch), batch.complete), (Vec::new(), false));
    assert!(finding_texts(&batch, &fixture.tree)[0].contains("error[syntax]: the file is empty"), "{batch:?}");
    fixture.tree.write("host/a.yaml", "apiVersion: v1\nitems: []\nkind: List\n");
    let batch = fixture.next();
    assert_eq!((changes(&batch), batch.complete), (vec!["-Domain fed/one".to_owned()], true));
}

#[test]
fn a_syntax_error_is_reported_until_fixed() {
    let mut fixture = Fixture::start(tree());
    fixture.replace("host/a.yaml", "kind: [\n");
    let batch = fixture.next();
    assert_eq!((changes(&batch), batch.complete), (Vec::new(), false));
    assert!(finding_texts(&batch, &fixture.tree)[0].contains("error[syntax]: "), "{batch:?}");
    fixture.replace("host/a.yaml", &domain("one", "new.example"));
    let batch = fixture.next();
    assert_eq!((changes(&batch), batch.complete), (vec!["+Domain fed/one".to_owned()], true));
    assert!(batch.findings.is_empty());
}

#[test]
fn a_config_map_update_is_read_immediately() {
    let tree = tree();
    tree.write("host/mounted/..2024_1/web.yaml", &domain("two", "first.example"));
    symlink("..2024_1", tree.path("host/mounted/..data")).expect("a link");
    symlink("..data/web.yaml", tree.path("host/mounted/web.yaml")).expect("a link");
    let mut fixture = Fixture::start(tree);
    for round in 2..5 {
        let (old, new) = (format!("host/mounted/..2024_{}", round - 1), format!("..2024_{round}"));
        let wanted = format!("round{round}.example");
        fixture.tree.write(&format!("host/mounted/{new}/web.yaml"), &domain("two", &wanted));
        symlink(&new, fixture.tree.path("host/mounted/..data_tmp")).expect("a link");
        fs::rename(fixture.tree.path("host/mounted/..data_tmp"), fixture.tree.path("host/mounted/..data"))
            .expect("a rename");
        fs::remove_dir_all(fixture.tree.path(&old)).expect("a directory");
        let batch = fixture.next();
        assert_eq!((changes(&batch), zone(&batch, "two")), (vec!["+Domain fed/two".to_owned()], Some(wanted)));
        assert!(batch.complete, "{batch:?}");
    }
    // A file behind a link is followed too.
    fixture.tree.write("host/mounted/..2024_4/web.yaml", &domain("two", "behind.example"));
    let batch = fixture.next();
    assert_eq!(zone(&batch, "two").as_deref(), Some("behind.example"));
}

#[test]
fn new_dirs_are_followed_nested_and_moved_in() {
    let mut fixture = Fixture::start(tree());
    fixture.tree.write("members/c2/very/deep/web.yaml", &service("web", "192.0.2.2"));
    fixture.until("a new service", |batch| changes(batch).contains(&"+Service shop/web in c2".to_owned()));
    fixture.replace("members/c2/very/deep/api.yaml", &service("api", "192.0.2.2"));
    fixture.until("one in the new directory", |batch| changes(batch) == ["+Service shop/api in c2"]);

    fixture.tree.write(".c3/deep/web.yaml", &service("web", "192.0.2.3"));
    fs::rename(fixture.tree.path(".c3"), fixture.tree.path("members/c3")).expect("a rename");
    assert_eq!(changes(&fixture.next()), ["+member c3", "+Service shop/web in c3"]);
    fixture.replace("members/c3/deep/api.yaml", &service("api", "192.0.2.3"));
    assert_eq!(changes(&fixture.next()), ["+Service shop/api in c3"]);

    fs::rename(fixture.tree.path("members/c3"), fixture.tree.path(".c3")).expect("a rename");
    assert_eq!(changes(&fixture.next()), ["-member c3", "-Service shop/api in c3", "-Service shop/web in c3"]);
    fs::rename(fixture.tree.path(".c3"), fixture.tree.path("members/c3")).expect("a rename");
    fixture.until("the directory again", |batch| changes(batch).contains(&"+Service shop/web in c3".to_owned()));
    fixture.replace("members/c3/deep/web.yaml", &service("web", "192.0.2.33"));
    assert_eq!(changes(&fixture.next()), ["+Service shop/web in c3"]);
}

#[test]
fn a_quickly_recreated_dir_deletes_nothing() {
    let mut fixture = Fixture::start(tree());
    for _ in 0..3 {
        fs::remove_dir_all(fixture.tree.path("members")).expect("a directory");
        fixture.tree.write("members/c1/web.yaml", &service("web", "192.0.2.1"));
    }
    std::thread::sleep(Duration::from_millis(1500));
    // The recreated directory must be watched too.
    fixture.replace("members/c1/web.yaml", &service("web", "192.0.2.5"));
    assert_eq!(changes(&fixture.next()), ["+Service shop/web in c1"]);
}

#[test]
fn a_missing_directory_keeps_its_objects_and_is_watched_when_it_returns() {
    let mut fixture = Fixture::start(tree());
    fs::remove_dir_all(fixture.tree.root()).expect("a directory");
    let batch = fixture.next();
    assert_eq!((changes(&batch), batch.lost, batch.complete), (Vec::new(), true, false));
    assert!(batch.findings[0].message.ends_with("; the last known state stays"), "{batch:?}");

    let again = self::tree();
    fs::rename(again.root(), fixture.tree.root()).expect("a rename");
    // The new directory lacks the fixture's `zz-started.yaml`, whose object is deleted after the quiet period.
    let batch = fixture.next();
    assert_eq!((changes(&batch), batch.lost, batch.complete), (Vec::new(), false, true));
    assert_eq!(changes(&fixture.next()), ["-Domain fed/started"]);
    fixture.replace("host/a.yaml", &domain("one", "new.example"));
    assert_eq!(changes(&fixture.next()), ["+Domain fed/one"]);
}

#[test]
fn an_emptied_directory_is_reported_as_lost() {
    let mut fixture = Fixture::start(tree());
    fs::remove_dir_all(fixture.tree.path("host")).expect("a directory");
    fs::remove_dir_all(fixture.tree.path("members")).expect("a directory");
    let batch = fixture.next();
    assert_eq!((changes(&batch), batch.lost), (Vec::new(), true));
}

#[test]
fn a_directory_created_later_is_read_in_full() {
    let tree = Tree::new();
    tree.write("host/a.yaml", &domain("one", "one.example"));
    let away = tree.root().with_file_name("away");
    fs::rename(tree.root(), &away).expect("a rename");
    let mut directory = Directory::new(tree.root(), Options::default());
    assert!(directory.load().is_err());
    let (sender, batches) = mpsc::channel(8);
    let follower = directory.follow(sender).expect("a thread");
    let mut fixture = Fixture { tree, batches, follower };
    let batch = fixture.next();
    assert_eq!((changes(&batch), batch.lost), (Vec::new(), true));
    fs::rename(&away, fixture.tree.root()).expect("a rename");
    let batch = fixture.next();
    assert_eq!((changes(&batch), batch.lost, batch.complete), (vec!["+Domain fed/one".to_owned()], false, true));
}

#[test]
fn without_notifications_files_are_polled() {
    let options = Options { notifications: false, ..Options::default() };
    let mut fixture = Fixture::with(tree(), options);
    fixture.replace("host/a.yaml", &domain("one", "new.example"));
    assert_eq!(changes(&fixture.next()), ["+Domain fed/one"]);
    fs::remove_file(fixture.tree.path("host/a.yaml")).expect("a file");
    assert_eq!(changes(&fixture.next()), ["-Domain fed/one"]);
}

#[test]
fn a_rescan_finds_changes_without_a_notification() {
    let tree = tree();
    let elsewhere = tree.root().with_file_name("elsewhere.yaml");
    fs::write(&elsewhere, domain("two", "old.example")).expect("a file");
    // A write through a hard link in an unwatched directory causes no notification.
    fs::hard_link(&elsewhere, tree.path("host/two.yaml")).expect("a link");
    let mut fixture = Fixture::with(tree, Options { rescan: Duration::from_millis(200), ..Options::default() });
    fs::create_dir(fixture.tree.root().with_file_name("sub")).expect("a directory");
    let moved = fixture.tree.root().with_file_name("sub").join("moved.yaml");
    fs::rename(&elsewhere, &moved).expect("a rename");
    fs::write(&moved, domain("two", "new.example")).expect("a write");
    fixture.until("the change", |batch| zone(batch, "two").as_deref() == Some("new.example"));
}

#[test]
fn new_hard_links_and_symlinks_are_read() {
    let mut fixture = Fixture::start(tree());
    let elsewhere = fixture.tree.root().with_file_name("elsewhere.yaml");
    fs::write(&elsewhere, domain("two", "two.example")).expect("a file");
    fs::hard_link(&elsewhere, fixture.tree.path("host/two.yaml")).expect("a link");
    assert_eq!(changes(&fixture.next()), ["+Domain fed/two"]);
    symlink(&elsewhere, fixture.tree.path("host/0.yaml")).expect("a link");
    let batch = fixture.next();
    assert_eq!((changes(&batch), batch.findings.len()), (vec!["+Domain fed/two".to_owned()], 1));
}

#[test]
fn a_dropped_follower_ends() {
    let Fixture { batches, follower, tree: _tree } = Fixture::start(tree());
    drop(follower);
    let deadline = Instant::now() + TIMEOUT;
    while !batches.is_closed() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(1));
    }
    assert!(batches.is_closed() || batches.sender_strong_count() == 0);
}

#[test]
fn a_wrong_extension_is_reported_until_the_file_is_renamed() {
    let mut fixture = Fixture::start(tree());
    fixture.tree.write("host/b.yaml.txt", &domain("two", "two.example"));
    fixture.until("a finding", |batch| batch.findings.len() == 1);
    fs::rename(fixture.tree.path("host/b.yaml.txt"), fixture.tree.path("host/b.yaml")).expect("a rename");
    fixture.until("no finding", |batch| batch.findings.is_empty());
}
