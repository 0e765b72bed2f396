//! Reads and watches a hosts(5) file, which provides the addresses of load balancers that have a host name.
//!
//! The file replaces the system's resolvers in tests and where there is no network. Each line has one address and its
//! names, and `#` starts a comment; the lines of one name are combined; names are normalised (lower case, no trailing
//! dot). An invalid line or name is left out with a finding. Addresses from a hosts file have no TTL.
//!
//! Changes take effect as in a federation directory: at once after a rename, on close after an in-place write, and
//! after one second if the file is emptied. If it is missing or unreadable, the last known state stays, with a finding.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::{
        Arc,
        mpsc::{self, Receiver, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    HostAddressesFact, Object, ObjectKey, Observation, Origin, Resource, ResourceKind,
    check::{Finding, LimitedFindings, Reason, shorten},
    collections::{SortedMap, StableSort as _},
    text::decode,
};
use tokio::sync::mpsc::Sender;

use crate::directory::{
    FileBatch, FileEvent, Follower, PathState, Pending, WatchMessage, Watches, file, reason, steps,
};

/// How long the file must stay empty before that takes effect.
const EMPTY_DELAY: Duration = Duration::from_secs(1);
/// How often the file is checked without a notification.
const RESCAN: Duration = Duration::from_secs(30);
/// How often the file is checked if the system provides no notifications, and while the file cannot be read.
const POLL: Duration = Duration::from_secs(1);

/// The addresses of each name, and the line on which it first appears.
pub(crate) type Addresses = BTreeMap<String, (BTreeSet<IpAddr>, u32)>;

/// Parses the text of a hosts file; `file` is its path for findings.
pub(crate) fn parse_entries(text: &str, file: &Arc<str>) -> (Addresses, Vec<Finding>) {
    let (mut names, mut findings) = (Addresses::new(), LimitedFindings::default());
    for (line, number) in text.lines().zip(1_u32..) {
        let line = line.split('#').next().unwrap_or_default();
        let mut report = |message: String, column: usize, help: &str| {
            let column = u32::try_from(column + 1).unwrap_or(0);
            findings.push(Finding::new(Reason::InvalidHostsEntry, message).at(file, number, column).help(help));
        };
        let column_of = |field: &str| field.as_ptr() as usize - line.as_ptr() as usize;
        let mut fields = line.split_ascii_whitespace();
        let Some(address) = fields.next() else { continue };
        let Ok(ip) = address.parse::<IpAddr>() else {
            let message = format!("`{}` is not an IP address; the line is left out", shorten(address));
            report(message, column_of(address), "write an address, then its names");
            continue;
        };
        let mut named = false;
        for field in fields {
            named = true;
            match OwnerName::parse_host(field, false) {
                Ok(name) => {
                    let known = names.entry(name.to_string()).or_insert_with(|| (BTreeSet::new(), number));
                    known.0.insert(ip);
                }
                Err(error) => {
                    let message = format!("`{}` is not a valid host name, and is left out: {error}", shorten(field));
                    report(message, column_of(field), "write letters, digits, hyphens and dots");
                }
            }
        }
        if !named {
            report("an address without a name".to_owned(), column_of(address), "add its names, or remove the line");
        }
    }
    (names, findings.finish())
}

/// A hosts file and its last known content.
#[derive(Debug)]
pub struct HostsFile {
    path: PathBuf,
    display_path: Arc<str>,
    objects: SortedMap<ObjectKey, Arc<Object>>,
    findings: Vec<Finding>,
    /// The current read error.
    unreadable: Option<Finding>,
    scanned: bool,
}

impl HostsFile {
    /// A file that has not been read yet.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        let path = path.into();
        let display_path = path.to_string_lossy().into();
        Self { path, display_path, objects: SortedMap::new(), findings: Vec::new(), unreadable: None, scanned: false }
    }

    /// Adds saved objects before the first [`HostsFile::load`]. Objects of other kinds are ignored.
    pub fn recover(&mut self, objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) {
        self.objects.extend(objects.into_iter().filter(|(key, _)| key.kind == ResourceKind::HostAddresses));
    }

    /// Reads the file. The first batch has all names, and the deletions since [`HostsFile::recover`].
    pub fn load(&mut self) -> io::Result<FileBatch> {
        let text = read(&self.path)?;
        let observations = self.apply(&text);
        Ok(self.batch(observations.unwrap_or_default()))
    }

    /// Follows the file on a thread of its own until the [`Follower`] is dropped or the receiver is gone.
    pub fn follow(self, sender: Sender<FileBatch>) -> io::Result<Follower> {
        let (stop, notifications) = mpsc::channel();
        let watches = if Watches::SUPPORTED { Watches::start(stop.clone()).ok() } else { None };
        let mut watcher = HostsWatcher { hosts: self, pending: Pending::new(EMPTY_DELAY), watches, steps: Vec::new() };
        Follower::spawn("hosts", stop, move || watcher.run(&notifications, &sender))
    }

    /// Applies new file content. Returns the changes, or `None` if both objects and findings are unchanged.
    fn apply(&mut self, text: &str) -> Option<Vec<Observation>> {
        let (names, findings) = parse_entries(text, &self.display_path);
        let mut before = std::mem::take(&mut self.objects);
        let mut observations = Vec::new();
        for (name, (addresses, line)) in names {
            let key = ObjectKey::host_addresses(&name);
            let fact = HostAddressesFact { addresses: addresses.into_iter().collect(), ttl: None };
            let origin = Some(Origin { file: self.display_path.clone(), line });
            let object = Object { origin, ..Object::new(Resource::HostAddresses(fact)) };
            let object = match before.remove(&key) {
                Some(same) if *same == object => {
                    if !self.scanned {
                        observations.push(Observation { key: key.clone(), object: Some(same.clone()) });
                    }
                    same
                }
                _ => {
                    let object = Arc::new(object);
                    observations.push(Observation { key: key.clone(), object: Some(object.clone()) });
                    object
                }
            };
            self.objects.insert(key, object);
        }
        observations.extend(before.into_keys().map(|key| Observation { key, object: None }));
        observations.stable_sort_by(|one, other| one.key.cmp(&other.key));
        let recovered = self.unreadable.take().is_some();
        let other_findings = std::mem::replace(&mut self.findings, findings) != self.findings;
        let first = !std::mem::replace(&mut self.scanned, true);
        (first || recovered || other_findings || !observations.is_empty()).then_some(observations)
    }

    /// Records a read error. Returns whether it differs from the previous error.
    fn set_unreadable(&mut self, error: &io::Error) -> bool {
        let finding =
            Finding::new(Reason::HostsFileUnreadable, format!("{}; the last known state stays", reason(error)))
                .at(&self.display_path, 0, 0)
                .help("restore the file; an empty one means that no name has addresses");
        self.unreadable.replace(finding.clone()) != Some(finding)
    }

    fn batch(&self, observations: Vec<Observation>) -> FileBatch {
        let mut findings = self.findings.clone();
        findings.extend(self.unreadable.clone());
        findings.sort_unstable();
        let lost = self.unreadable.is_some();
        FileBatch {
            observations,
            findings,
            ignored: BTreeMap::new(),
            complete: self.scanned && !lost,
            lost,
            unread: Vec::new(),
        }
    }
}

struct HostsWatcher {
    hosts: HostsFile,
    pending: Pending,
    watches: Option<Watches>,
    /// The directory entries that resolving the path traverses, including symbolic links.
    steps: Vec<(PathBuf, std::ffi::OsString)>,
}

/// The key of the hosts file in `HostsWatcher::pending`, which tracks no other file.
const FILE: &str = "file";

impl HostsWatcher {
    fn run(&mut self, notifications: &Receiver<WatchMessage>, sender: &Sender<FileBatch>) {
        let mut next_check = Instant::now();
        loop {
            let now = Instant::now();
            let is_notified = !self.pending.take_due().is_empty();
            let gone = !self.pending.take_gone(now).is_empty();
            if is_notified || gone || now >= next_check {
                self.rewatch();
                let batch = self.check(is_notified, gone, now);
                if let Some(batch) = batch
                    && sender.blocking_send(batch).is_err()
                {
                    return;
                }
                let slow = self.watches.is_some() && self.hosts.unreadable.is_none();
                next_check = now + if slow { RESCAN } else { POLL };
            }
            if sender.is_closed() {
                return;
            }
            let due = self.pending.next().map_or(next_check, |due| due.min(next_check));
            match notifications.recv_timeout(due.saturating_duration_since(Instant::now())) {
                Ok(WatchMessage::Stop) | Err(RecvTimeoutError::Disconnected) => return,
                Ok(notification) => self.handle(notification, &mut next_check),
                Err(RecvTimeoutError::Timeout) => {}
            }
            while let Ok(notification) = notifications.try_recv() {
                if matches!(notification, WatchMessage::Stop) {
                    return;
                }
                self.handle(notification, &mut next_check);
            }
        }
    }

    fn handle(&mut self, notification: WatchMessage, next_check: &mut Instant) {
        let now = Instant::now();
        let (path, event) = match notification {
            WatchMessage::Event(path, event) => (path, event),
            WatchMessage::Overflow => {
                self.pending.forget_writers();
                *next_check = now;
                return;
            }
            WatchMessage::Error(reason) => {
                tracing::warn!(file = &*self.hosts.display_path, reason, "no notifications of changed files");
                self.watches = None;
                return;
            }
            WatchMessage::Stop => return,
        };
        let is_relevant = self.steps.iter().any(|(directory, name)| path == directory.join(name));
        if !is_relevant {
            return;
        }
        let state = match event {
            FileEvent::Closed | FileEvent::MovedTo | FileEvent::Permissions => PathState::Written,
            FileEvent::Created => {
                let linked = fs::symlink_metadata(&path).is_ok_and(|metadata| {
                    metadata.is_symlink() || std::os::unix::fs::MetadataExt::nlink(&metadata) > 1
                });
                if linked { PathState::Written } else { PathState::Changing }
            }
            FileEvent::Changing => PathState::Changing,
            FileEvent::Gone => PathState::Gone,
        };
        self.pending.record(FILE, state, now);
    }

    /// Reads the file; returns a batch if anything has changed.
    fn check(&mut self, is_notified: bool, is_delay_over: bool, now: Instant) -> Option<FileBatch> {
        if !is_notified && (self.pending.is_being_written(FILE) || self.pending.is_gone(FILE)) {
            return None;
        }
        match read(&self.hosts.path) {
            Ok(text) if text.is_empty() && !is_delay_over && self.hosts.scanned && !self.hosts.objects.is_empty() => {
                self.pending.record(FILE, PathState::Gone, now);
                None
            }
            Ok(text) => self.hosts.apply(&text).map(|observations| self.hosts.batch(observations)),
            Err(error)
                if error.kind() == io::ErrorKind::NotFound && !is_delay_over && self.hosts.unreadable.is_none() =>
            {
                self.pending.record(FILE, PathState::Gone, now);
                None
            }
            Err(error) => self.hosts.set_unreadable(&error).then(|| self.hosts.batch(Vec::new())),
        }
    }

    /// Watches the directories that resolving the path currently traverses.
    fn rewatch(&mut self) {
        let path = std::path::absolute(&self.hosts.path).unwrap_or_else(|_| self.hosts.path.clone());
        let directory = path.parent().and_then(|parent| fs::canonicalize(parent).ok());
        let (Some(directory), Some(name), Some(watches)) = (directory, path.file_name(), &mut self.watches) else {
            return;
        };
        let now = steps(&directory, name);
        let results: Result<Vec<()>, String> = now.iter().map(|(directory, _)| watches.add(directory)).collect();
        for (directory, _) in std::mem::replace(&mut self.steps, now) {
            watches.remove(&directory);
        }
        if let Err(reason) = results {
            tracing::warn!(file = &*self.hosts.display_path, reason, "no notifications of changed files");
            self.watches = None;
        }
    }
}

/// Reads the file. A decoding failure is an error, so that the file is not mistaken for empty.
fn read(path: &Path) -> io::Result<String> {
    let octets = file::read_argument(path)?;
    Ok(decode(&octets)?.into_owned())
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    fn parsed(text: &[u8]) -> (Vec<String>, Vec<String>) {
        let (names, findings) = parse_entries(&decode(text).expect("text"), &"hosts".into());
        let name =
            |(name, (addresses, line)): (&String, &(BTreeSet<IpAddr>, u32))| format!("{line} {name} {addresses:?}");
        (names.iter().map(name).collect(), findings.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn lines_are_merged_by_lower_case_name() {
        let text = b"# load balancers\n\
            192.0.2.2\ta.elb.example   A.ELB.example. b.elb.example # both\n\
            \r\n\
            192.0.2.1 A.elb.example\n\
            2001:db8::1 a.elb.example\r\n\
            192.0.2.1 a.elb.example";
        assert_eq!(
            parsed(text),
            (
                vec![
                    "2 a.elb.example {192.0.2.1, 192.0.2.2, 2001:db8::1}".to_owned(),
                    "2 b.elb.example {192.0.2.2}".to_owned()
                ],
                Vec::new()
            )
        );
    }

    #[test]
    fn a_byte_order_mark_is_ignored() {
        let text = "\u{feff}192.0.2.1 a.example\n";
        assert_eq!(parsed(text.as_bytes()), (vec!["1 a.example {192.0.2.1}".to_owned()], Vec::new()));
    }

    #[test]
    fn utf_16_is_read_and_a_pipe_or_truncated_file_is_unreadable() {
        let wide: Vec<u8> = "\u{feff}192.0.2.1 bücher.example\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(parsed(&wide), (vec!["1 xn--bcher-kva.example {192.0.2.1}".to_owned()], Vec::new()));
        let directory = tempfile::tempdir().expect("a directory");
        let (cut, pipe) = (directory.path().join("cut"), directory.path().join("pipe"));
        fs::write(&cut, &wide[..wide.len() - 1]).expect("a file");
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).expect("a named pipe");
        let error = |path: &Path| HostsFile::new(path).load().expect_err("unreadable").to_string();
        assert!(error(&cut).ends_with("save the file as UTF-8"), "{}", error(&cut));
        assert_eq!(error(&pipe), "it is not a regular file");
        assert!(HostsFile::new("/dev/null").load().is_ok());
    }

    #[test]
    fn a_file_that_would_be_misread_is_unreadable() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        for octets in [&b"192.0.2.1 \xff\n"[..], b"#\0\n\0", b"\xff\xfe\0\0", b"# comment\r192.0.2.1 a.example\r"] {
            fs::write(&file, octets).expect("written");
            let error = HostsFile::new(file.path()).load().expect_err("unreadable").to_string();
            assert!(error.contains("save the file as UTF-8"), "{error}");
        }
    }

    #[test]
    fn invalid_entries_are_skipped_and_reported_with_their_position() {
        let (names, findings) =
            parsed(b"192.0.2.300 a.example\n192.0.2.1\n  192.0.2.1 ok.example under_score.example\n");
        assert_eq!(names, ["3 ok.example {192.0.2.1}"]);
        assert_eq!(
            findings,
            [
                "hosts:1:1: error[syntax]: `192.0.2.300` is not an IP address; the line is left out\n  help: write an \
                 address, then its names",
                "hosts:2:1: error[syntax]: an address without a name\n  help: add its names, or remove the line",
                "hosts:3:24: error[syntax]: `under_score.example` is not a valid host name, and is left out: the label \
                 `under_score` may only have letters, digits and hyphens, with no hyphen at its ends\n  help: write \
                 letters, digits, hyphens and dots",
            ]
        );
    }

    fn changes(batch: &FileBatch) -> Vec<String> {
        let state = |observation: &Observation| if observation.object.is_some() { '+' } else { '-' };
        batch.observations.iter().map(|observation| format!("{}{}", state(observation), observation.key.name)).collect()
    }

    #[test]
    fn names_deleted_during_a_restart_are_reported() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("hosts");
        fs::write(&path, "192.0.2.1 a.example b.example\n").expect("a file");
        let mut hosts = HostsFile::new(&path);
        let batch = hosts.load().expect("a file");
        assert_eq!(changes(&batch), ["+a.example", "+b.example"]);
        assert_eq!(changes(&hosts.load().expect("a scan")), Vec::<String>::new());
        fs::write(&path, "192.0.2.1 a.example\n192.0.2.3 c.example\n").expect("a file");
        let mut again = HostsFile::new(&path);
        again.recover(batch.observations.into_iter().filter_map(|seen| Some((seen.key, seen.object?))));
        assert_eq!(changes(&again.load().expect("a scan")), ["+a.example", "-b.example", "+c.example"]);
    }

    #[test]
    fn changes_are_detected_and_a_missing_file_removes_no_name() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("hosts");
        fs::write(&path, "192.0.2.1 a.example\n").expect("a file");
        let mut hosts = HostsFile::new(&path);
        hosts.load().expect("a file");
        let (sender, mut batches) = mpsc::channel(8);
        let _follower = hosts.follow(sender).expect("a thread");
        let mut next = move || {
            let deadline = Instant::now() + Duration::from_secs(20);
            loop {
                match batches.try_recv() {
                    Ok(batch) => return batch,
                    Err(_) => assert!(Instant::now() < deadline, "no batch"),
                }
                std::thread::sleep(Duration::from_millis(1));
            }
        };
        // The watcher thread may still be starting. Then its first read sees this write; otherwise a notification does.
        fs::write(&path, "192.0.2.1 a.example b.example\n").expect("a file");
        assert_eq!(changes(&next()), ["+b.example"]);
        let new = directory.path().join("new");
        fs::write(&new, "192.0.2.9 a.example b.example\n").expect("a file");
        fs::rename(&new, &path).expect("a rename");
        assert_eq!(changes(&next()), ["+a.example", "+b.example"]);
        fs::remove_file(&path).expect("a file");
        let batch = next();
        assert_eq!((changes(&batch), batch.lost, batch.findings.len()), (Vec::new(), true, 1));
        fs::write(&path, "192.0.2.9 a.example b.example\n").expect("a file");
        let batch = next();
        assert_eq!((changes(&batch), batch.lost, batch.findings.len()), (Vec::new(), false, 0));
        fs::write(&path, "").expect("a file");
        assert_eq!(changes(&next()), ["-a.example", "-b.example"]);
    }
}
