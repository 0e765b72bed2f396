//! The public items of `mcdns_state`.

use mcdns_core::answer::{AuthoritativeZone, ZoneDifference};
use mcdns_core::dns::{OwnerName, Rrset, Serial};
use mcdns_core::model::{Object, ObjectKey, Observation, Timestamp};
use mcdns_state::{Area, Chain, Change, History, HistoryLimits, Problem, Published, Recovered, Serials, StateDirectory, StateError, StateStatus, StateWarning};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use crate::is;

fn match_area(this: &Area) { match this { Area::Journal | Area::Checkpoint | Area::History | Area::Serials | Area::Differences | Area::Zones => {} } }
implements!(Area: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_chain(differences: Vec<Arc<ZoneDifference>>, digest: u128) -> Chain { Chain { differences, digest } }
implements!(Chain: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_change(at: Timestamp, generation: u64, apex: OwnerName, owner: OwnerName, before: Vec<Rrset>, after: Vec<Rrset>, reason: String) -> Change { Change { at, generation, apex, owner, before, after, reason } }
implements!(Change: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

const _: fn(HistoryLimits) -> History = History::in_memory;
const _: fn(&History, Change) = History::record;
const _: fn(&History, &OwnerName) -> Vec<Arc<Change>> = History::of;
const _: fn(&History, usize) -> Vec<Arc<Change>> = History::latest;
const _: fn(&History) -> usize = History::len;
const _: fn(&History) -> bool = History::is_empty;
implements!(History: Debug + Send + Sync);

fn construct_history_limits(changes: usize, memory: usize, disk: u64) -> HistoryLimits { HistoryLimits { changes, memory, disk } }
implements!(HistoryLimits: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_problem(area: Area, path: PathBuf, reason: String, since: Timestamp) -> Problem { Problem { area, path, reason, since } }
implements!(Problem: Clone + Debug + Display + Eq + PartialEq + Send + Serialize + Sync);

fn construct_published(difference: Arc<ZoneDifference>, digest: u128, begins: bool) -> Published { Published { difference, digest, begins } }
implements!(Published: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_recovered(objects: Vec<(ObjectKey, Arc<Object>)>, notes: BTreeMap<String, Value>, serials: Arc<Serials>, history: Arc<History>, differences: BTreeMap<OwnerName, Chain>) -> Recovered { Recovered { objects, notes, serials, history, differences } }
implements!(Recovered: Debug + Send + Sync);

const _: fn() -> Serials = Serials::in_memory;
const _: fn(&Serials, &OwnerName, u128, u32) -> Serial = Serials::serial_at_start;
fn call_serials_serials_at_start(a0: &Serials, a1: impl IntoIterator<Item = (OwnerName, u128)>, a2: u32) -> Vec<(OwnerName, Serial)> { Serials::serials_at_start(a0, a1, a2) }
const _: fn(&Serials, &OwnerName) -> Option<Serial> = Serials::advance;
const _: fn(&Serials, &Serials) = Serials::go_on;
const _: fn(&Serials, &OwnerName) -> Option<Serial> = Serials::current;
const _: fn(&Serials, &OwnerName, u128) = Serials::note_digest;
implements!(Serials: Debug + Send + Sync);

const _: fn(&StateDirectory, &str, &OwnerName) -> PathBuf = StateDirectory::document_path;
const _: fn(&StateDirectory, &str, &OwnerName) -> std::io::Result<Option<String>> = StateDirectory::read_document;
const _: fn(&StateDirectory, &str, &OwnerName, &str) -> std::io::Result<()> = StateDirectory::write_document;
const _: fn(&Path, HistoryLimits) -> Result<(StateDirectory, Recovered, Vec<StateWarning>), StateError> = StateDirectory::open;
const _: fn(&StateDirectory, &[Observation]) = StateDirectory::record_observations;
const _: fn(&StateDirectory, &[Observation]) -> Result<(), StateError> = StateDirectory::commit_observations;
const _: fn(&StateDirectory, &str, Value) = StateDirectory::record_note;
const _: fn(&StateDirectory, Published) = StateDirectory::record_difference;
const _: fn(&StateDirectory, &AuthoritativeZone, u128) -> bool = StateDirectory::write_zone;
const _: fn(&StateDirectory, &OwnerName) -> Option<(Serial, u128)> = StateDirectory::zone_mark;
const _: fn(&StateDirectory, &OwnerName, &mut Vec<StateWarning>) -> Option<(Arc<AuthoritativeZone>, u128)> = StateDirectory::read_zone;
const _: fn(&StateDirectory) -> Vec<StateWarning> = StateDirectory::warnings;
const _: fn(&StateDirectory) -> StateStatus = StateDirectory::status;
const _: fn(&StateDirectory) -> &Path = StateDirectory::path;
const _: fn(&StateDirectory, Duration) -> Result<(), StateError> = StateDirectory::flush;
const _: fn(&StateDirectory) -> Result<(), StateError> = StateDirectory::shutdown;
implements!(StateDirectory: Debug + Send + Sync);

fn match_state_error(this: &StateError) { match this {
    StateError::Create { path, source } => { is::<PathBuf>(path); is::<std::io::Error>(source); }
    StateError::Locked { path, holder } => { is::<PathBuf>(path); is::<Option<u32>>(holder); }
    StateError::Lock { path, source } => { is::<PathBuf>(path); is::<std::io::Error>(source); }
    StateError::Thread(a0) => { is::<std::io::Error>(a0); }
    StateError::NotWritten { path, reason } => { is::<PathBuf>(path); is::<String>(reason); }
} }
implements!(StateError: Debug + Display + std::error::Error + Send + Sync);

fn construct_state_status(problems: Vec<Problem>, waiting: usize, dropped: u64, journal_length: u64, checkpoint_length: u64, checkpoints: u64, written_at: Option<Timestamp>) -> StateStatus { StateStatus { problems, waiting, dropped, journal_length, checkpoint_length, checkpoints, written_at } }
const _: fn(&StateStatus) -> bool = StateStatus::is_healthy;
implements!(StateStatus: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync);

fn construct_state_warning(file: PathBuf, line: u64, reason: String) -> StateWarning { StateWarning { file, line, reason } }
implements!(StateWarning: Clone + Debug + Display + Eq + PartialEq + Send + Sync);
