//! Records the answers of a server, and whether it claimed to be ready for each.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use crate::{Mcdns, dns, mcdns::request};

/// The pause between two rounds of queries.
const PAUSE: Duration = Duration::from_millis(10);

/// A client that keeps asking one server, which may be stopped or starting.
#[derive(Debug)]
pub struct Recorder {
    end: Arc<AtomicBool>,
    thread: Option<JoinHandle<Recording>>,
}

/// The distinct answers: the name, whether `/readyz` had succeeded just before the query, and the answer.
#[derive(Debug, Default)]
pub struct Recording(BTreeSet<(&'static str, bool, String)>);

impl Recorder {
    /// Starts to ask for the addresses of these names.
    pub fn start(mcdns: &Mcdns, names: &[&'static str]) -> Self {
        let (server, admin, names) = (mcdns.server, mcdns.admin, names.to_vec());
        let end = Arc::new(AtomicBool::new(false));
        let has_ended = end.clone();
        let thread = thread::spawn(move || {
            let mut recording = Recording::default();
            loop {
                let is_last = has_ended.load(Ordering::Relaxed);
                if let Ok((status, _)) = request(admin, "GET", "/readyz", None) {
                    for &name in &names {
                        recording.0.extend(dns::ask(server, name).map(|one| (name, status == 200, one.to_string())));
                    }
                }
                if is_last {
                    return recording;
                }
                thread::sleep(PAUSE);
            }
        });
        Self { end, thread: Some(thread) }
    }

    /// Asks once more, and returns all answers.
    pub fn finish(mut self) -> Recording {
        self.end.store(true, Ordering::Relaxed);
        self.thread.take().expect("a thread").join().expect("a recording")
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.end.store(true, Ordering::Relaxed);
    }
}

impl Recording {
    /// Asserts that the ready server answered with exactly these addresses, which are sorted.
    #[track_caller]
    pub fn assert_ready_with(&self, name: &str, addresses: &[&str]) {
        let answers = self.0.iter().filter(|(other, is_ready, _)| *other == name && *is_ready);
        let answers: Vec<&str> = answers.map(|(.., answer)| answer.as_str()).collect();
        assert_eq!(answers, [format!("NOERROR [{}]", addresses.join(" "))], "{name} in {self:#?}");
    }

    /// Asserts that a name was answered, and never with NXDOMAIN or NODATA, even before the server was ready.
    #[track_caller]
    pub fn assert_never_denied(&self, name: &str) {
        let answers: Vec<&String> = self.0.iter().filter(|one| one.0 == name).map(|one| &one.2).collect();
        let is_denial = |answer: &&String| answer.starts_with("NXDOMAIN") || answer.starts_with("NOERROR []");
        assert!(!answers.is_empty() && !answers.iter().any(is_denial), "{name} in {self:#?}");
    }
}
