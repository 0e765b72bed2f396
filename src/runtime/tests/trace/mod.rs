//! Writes down what a simulated server believes and answers after each step, so that two builds can be compared.
//!
//! If `TEST_TRACES` names a directory, each test appends to a file of its own name there.

use std::{
    env,
    fmt::Write as _,
    fs::OpenOptions,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    io::Write as _,
    path::PathBuf,
    sync::LazyLock,
    thread,
};

use mcdns_engine::zone_digest;
use mcdns_model::{Resource, Timestamp};
use mcdns_runtime::State;

static DIRECTORY: LazyLock<Option<PathBuf>> = LazyLock::new(|| env::var_os("TEST_TRACES").map(PathBuf::from));

/// Appends one line for the step that has just ended.
pub(crate) fn record(state: &State, now: Timestamp) {
    let Some(directory) = &*DIRECTORY else { return };
    let path = directory.join(thread::current().name().unwrap());
    let mut file = OpenOptions::new().create(true).append(true).open(path).unwrap();
    let line = format!("{} {} {} {} {}\n", now.0, members(state), origins(state), zones(state), problems(state));
    file.write_all(line.as_bytes()).unwrap();
}

fn members(state: &State) -> String {
    let facts = state.engine().facts();
    let mut text = String::new();
    for (name, member) in facts.cluster_states() {
        let condition =
            member.conditions.ready.as_ref().map(|ready| (ready.status, ready.since, ready.reason.as_deref()));
        write!(text, "{name}={:?},{:?},{:?},{} ", member.phase, condition, member.site, member.observed).unwrap();
    }
    for (name, reading) in facts.own_readings() {
        let Resource::Cluster(fact) = &reading.object.resource else { continue };
        write!(text, "reports {name}={} ", digest(&format!("{:?} {:?}", fact.ready, fact.offline))).unwrap();
    }
    text
}

fn origins(state: &State) -> String {
    let facts = state.engine().facts();
    let reported: Vec<_> = facts.reported_lists().collect();
    let unknown: Vec<_> = facts.unknown_lists().collect();
    format!("origins={}", digest(&format!("{:?} {reported:?} {unknown:?}", state.lists())))
}

fn zones(state: &State) -> String {
    let mut text = String::new();
    for view in state.engine().served() {
        let snapshot = view.snapshot();
        let zones = snapshot.zones().filter_map(|zone| snapshot.authoritative(zone.apex()));
        let zones: Vec<_> = zones.map(|zone| zone_digest(zone)).collect();
        write!(text, "{zones:?} {:?}", crate::steering(snapshot)).unwrap();
    }
    format!("zones={}", digest(&text))
}

fn problems(state: &State) -> String {
    let gaps = format!("{:?} {:?}", state.unready_reason(), state.unread().collect::<Vec<_>>());
    format!("gaps={} findings={}", digest(&gaps), digest(&format!("{:?}", state.diagnostics())))
}

fn digest(text: &str) -> String {
    format!("{:016x}", BuildHasherDefault::<DefaultHasher>::default().hash_one(text))
}
