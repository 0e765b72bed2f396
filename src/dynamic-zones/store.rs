//! Reads and writes one document of a zone: its dynamic records or its DNSSEC keys.
//!
//! With a host cluster, the document is a Kubernetes object. Without one, it is a file. A local *copy* lets the server
//! keep answering if the document cannot be read. A *marker* is stored apart from the document and proves that it has
//! existed, so that a lost document is not mistaken for a new zone. The state directory has a *main file* and a *second
//! file* for each document, with these roles:
//!
//! | | With a host | Without |
//! |---|---|---|
//! | Document | A `ConfigMap` or a Secret | The main file |
//! | Copy | The main file; the second file proves that it exists | The second file (dynamic records only) |
//! | Marker | An entry in the `ConfigMap` of all zones | The second file |
//!
//! At a linked site, each addition and deletion of a dynamic record has a version, so that sites can merge their
//! updates. These *record versions* are stored beside the records.

use std::{
    collections::BTreeSet,
    fmt::{self, Write as _},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use data_encoding::BASE64;
use futures::FutureExt as _;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::{
    Api, ResourceExt as _,
    api::{ApiResource, DynamicObject},
};
use mcdns_config::Settings;
use mcdns_control::named::NamedObject;
use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{ErrorWithHelp, Finding, Reason},
    collections::CollectBTree as _,
    command, help,
};
use mcdns_runtime::{Change, Input, RuntimeHandle, SourceEvent, SourceId, SourceStatus, error_chain};
use mcdns_state::StateDirectory;
use serde_json::json;
use thiserror::Error;
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use crate::{
    key_parts::{self, LINKED_FILE, LINKED_KEY},
    lock, seal,
    sites::SiteView,
};

/// The time limit of one request to the host.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The pause after a failure.
pub(crate) const RETRY: Duration = Duration::from_secs(1);
/// How often a document is read again if it is only a file.
const FILE_PERIOD: Duration = Duration::from_mins(1);
/// How often a copy that cannot be written is tried again.
const COPY_RETRY: Duration = Duration::from_secs(5);
/// How long the finding about a failed dynamic update lasts, unless a later update succeeds. The failed write is not
/// retried, so without a limit the finding could stay forever.
const FAILURE_PERIOD: Duration = Duration::from_mins(10);
/// How often the write of a marker is tried while other zones change the same object.
const MARKER_ATTEMPTS: usize = 10;
/// The entry of the `ConfigMap` with the record versions of a linked site.
pub(crate) const VERSIONS_KEY: &str = "versions.v1";
/// Part of the name of the file with the local copy of those versions.
const VERSIONS_FILE: &str = "versions";
/// The entry of the `ConfigMap` with records that are kept for an operator to check, but not served.
///
/// They were found without record versions, and no other server has them. They may be new, but they may also come from
/// a backup and have been deleted before the sites were linked.
pub(crate) const SET_ASIDE_KEY: &str = "set-aside.v1.zone";
/// The annotation with the Unix time of the last update, on a `ConfigMap` without record versions. It shows whether the
/// contents predate the site's link, and so may come from a backup.
const UPDATED: &str = "mcdns.io/updated";
/// How many bytes of data a `ConfigMap` holds.
const MAX_DATA: usize = 1 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Document {
    Records,
    Keys,
}

/// Why a document cannot be read or written.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(crate) enum StoreError {
    #[error("another replica has changed it")]
    Conflict,
    #[error("{0}")]
    Unavailable(String),
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    Damaged(String),
    /// The keys are missing, or are not those of the zone.
    #[error("{} ({})", .0.message, .0.help.as_str())]
    Lost(ErrorWithHelp),
    /// The site never had keys, and must get them from another.
    #[error("it does not exist yet: {0}")]
    Awaited(String),
    /// Another site has replaced the keys, and the new one has not arrived.
    #[error("{} ({})", .0.message, .0.help.as_str())]
    Outdated(ErrorWithHelp),
    /// The records are missing, and their deletion is held. The field is the checksum to pass to `mcdns release`.
    #[error("it was deleted or emptied")]
    Held(String),
    /// The document is in use, but its marker cannot be read or written.
    #[error("{0}")]
    Unmarked(Box<Self>),
}

/// Access to one document, its marker and its local copy. The simulation of several replicas has its own
/// implementation.
pub(crate) trait Storage: fmt::Display {
    /// False for a host-only server.
    fn may_write(&self) -> bool;

    async fn read(&self) -> Result<Stored, StoreError>;

    /// Replaces the document, provided that it is still as it was read in `before`.
    async fn write(&self, before: &Stored, text: &str) -> Result<(), StoreError>;

    /// `None` only if there is no marker.
    async fn read_marker(&self) -> Result<Option<String>, StoreError>;

    /// Replaces the marker if it is still `before`.
    async fn write_marker(&self, before: Option<&str>, text: &str) -> Result<(), StoreError>;

    /// The last valid document at this server; `None` only if it never had one.
    fn read_copy(&self) -> Result<Option<String>, StoreError>;

    /// Saves a valid document as the local copy. After a failure the next call tries again.
    fn write_copy(&self, text: &str);
}

pub(crate) struct Store {
    pub(crate) apex: OwnerName,
    pub(crate) runtime: RuntimeHandle,
    /// The name of the object in the host.
    pub(crate) name: String,
    pub(crate) source: SourceId,
    /// `None` if the server cannot be part of a linked site.
    sites: Option<watch::Receiver<SiteView>>,
    may_write: bool,
    document: Document,
    host: Option<Host>,
    /// The state directory to use until the runtime provides one.
    first_state: Option<Arc<StateDirectory>>,
    /// What the copy in the state directory is known to contain.
    copied: Mutex<Option<String>>,
    /// What the copy of the record versions is known to contain.
    copied_versions: Mutex<String>,
    problem: Mutex<Option<StoreError>>,
    failed_writes: Mutex<FailedWrites>,
}

/// Failures that leave the document readable.
#[derive(Default)]
struct FailedWrites {
    update: Option<(StoreError, Instant)>,
    copy: Option<StoreError>,
    /// The finding about these failures as of the last [`Store::note`].
    finding: Option<Finding>,
}

struct Host {
    document: NamedObject<DynamicObject>,
    markers: NamedObject<ConfigMap>,
}

/// A document as it was read.
#[derive(Clone)]
pub(crate) struct Stored {
    /// `None` if it does not exist, and an error if it exists without usable text.
    text: Result<Option<String>, StoreError>,
    object: Option<DynamicObject>,
    pub(crate) version: String,
}

impl Stored {
    pub(crate) fn new(text: Result<Option<String>, StoreError>, version: String) -> Self {
        Self { text, object: None, version }
    }

    pub(crate) fn text(&self) -> Result<Option<&str>, StoreError> {
        self.text.as_ref().map(Option::as_deref).map_err(Clone::clone)
    }

    /// The record versions; empty at a site that was never linked.
    pub(crate) fn versions(&self) -> &str {
        self.object.as_ref().and_then(|object| object.data["data"][VERSIONS_KEY].as_str()).unwrap_or_default()
    }

    /// The Unix time of the last update that was stored without record versions, if that is known.
    pub(crate) fn updated(&self) -> Option<u64> {
        self.object.as_ref().and_then(|object| object.annotations().get(UPDATED)?.parse().ok())
    }

    /// The lines of [`SET_ASIDE_KEY`].
    pub(crate) fn set_aside(&self) -> impl Iterator<Item = &str> {
        let text = self.object.as_ref().and_then(|object| object.data["data"][SET_ASIDE_KEY].as_str());
        text.unwrap_or_default().lines().filter(|line| !line.trim().is_empty())
    }

    /// Returns this document with the lines of `text` added to [`SET_ASIDE_KEY`]. The next write stores them.
    pub(crate) fn with_set_aside(&self, text: &str) -> Self {
        let lines: BTreeSet<_> = self.set_aside().chain(text.lines()).collect_btree();
        let mut this = self.clone();
        if let Some(object) = &mut this.object {
            object.data["data"][SET_ASIDE_KEY] =
                lines.into_iter().flat_map(|line| [line, "\n"]).collect::<String>().into();
        }
        this
    }

    /// The UID of the object in the host.
    pub(crate) fn uid(&self) -> Option<&str> {
        self.object.as_ref()?.metadata.uid.as_deref()
    }
}

impl StoreError {
    pub(crate) fn unmarked(self) -> Self {
        Self::Unmarked(Box::new(self))
    }

    /// Prefixes the message with the place of the error, such as a file name. Use it if the error is not in the
    /// document itself.
    fn at(self, place: impl fmt::Display) -> Self {
        match self {
            Self::Unavailable(why) => Self::Unavailable(format!("{place}: {why}")),
            Self::Refused(why) => Self::Refused(format!("{place}: {why}")),
            Self::Damaged(why) => Self::Damaged(format!("{place}: {why}")),
            other => other,
        }
    }

    fn diagnose(&self, message: &str) -> Finding {
        let (reason, help) = match self {
            Self::Refused(_) => (
                Reason::ZoneStoreRefused,
                "let mcdns create that kind in the system namespace, and list, watch and update this one".into(),
            ),
            Self::Lost(lost) => (Reason::ZoneStoreDamaged, lost.help.clone()),
            Self::Damaged(_) => (
                Reason::ZoneStoreDamaged,
                "correct it, or restore it from a backup; mcdns does not overwrite it".into(),
            ),
            Self::Unavailable(_) | Self::Conflict => {
                (Reason::ZoneStoreUnavailable, "mcdns keeps trying; check the host, or else the volume".into())
            }
            Self::Outdated(outdated) => {
                (Reason::KeysAwaited, help!("check the sites with {}; {}", command!("mcdns sites"), &outdated.help))
            }
            Self::Awaited(_) => (
                Reason::KeysAwaited,
                help!("check with {} that all servers are linked, report, and sign the zone", command!("mcdns sites")),
            ),
            Self::Held(checksum) => {
                let help = help!("restore it, or delete the records with {}", command!("mcdns release {}", checksum));
                return Finding::new(Reason::DeletionHeld, message).help(help);
            }
            Self::Unmarked(cause) => return cause.diagnose(message),
        };
        Finding::new(reason, message).help(help)
    }
}

impl Document {
    /// Part of the names of its object and its main file.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Records => "records",
            Self::Keys => "dnssec",
        }
    }

    /// Part of the name of its second file.
    fn second_name(self) -> &'static str {
        match self {
            Self::Records => "dynamic",
            Self::Keys => "signed",
        }
    }

    /// The text of the second file when its only purpose is to record that the main file exists.
    fn note(self) -> &'static str {
        match self {
            Self::Records => "This zone has dynamic records.\n",
            Self::Keys => "This zone has DNSSEC keys.\n",
        }
    }

    /// The key of the document in the object's `data`. A new format must use a new key.
    fn data_key(self) -> &'static str {
        match self {
            Self::Records => "records.v1.zone",
            Self::Keys => "keys.v1.json",
        }
    }

    fn resource(self) -> ApiResource {
        match self {
            Self::Records => ApiResource::erase::<ConfigMap>(&()),
            Self::Keys => ApiResource::erase::<Secret>(&()),
        }
    }
}

impl Store {
    pub(crate) fn new(
        document: Document,
        apex: &OwnerName,
        settings: &Settings,
        host: Option<&kube::Client>,
        state: Option<Arc<StateDirectory>>,
        sites: Option<watch::Receiver<SiteView>>,
        runtime: &RuntimeHandle,
    ) -> Self {
        let prefix = &settings.kubernetes.lease_name.value;
        let namespace = &settings.system_namespace.value;
        let name = object_name(prefix, document, apex);
        let host = host.map(|client| Host {
            document: NamedObject {
                api: Api::namespaced_with(client.clone(), namespace, &document.resource()),
                name: name.clone(),
            },
            markers: markers_in(client, settings),
        });
        Self {
            apex: apex.clone(),
            runtime: runtime.clone(),
            may_write: !settings.kubernetes.host_only.value,
            // The zones are fixed for the life of the process.
            source: SourceId(format!("{} of {apex}", document.name()).leak()),
            name,
            document,
            host,
            first_state: state,
            sites,
            copied: Mutex::default(),
            copied_versions: Mutex::default(),
            problem: Mutex::default(),
            failed_writes: Mutex::default(),
        }
    }

    pub(crate) fn has_host(&self) -> bool {
        self.host.is_some()
    }

    pub(crate) fn may_link(&self) -> bool {
        self.sites.is_some()
    }

    pub(crate) fn site_views(&self) -> watch::Receiver<SiteView> {
        self.sites.clone().unwrap_or_else(|| watch::channel(SiteView::default()).1)
    }

    pub(crate) fn site_view(&self) -> SiteView {
        self.sites.as_ref().map_or_default(|sites| sites.borrow().clone())
    }

    fn state(&self) -> Option<Arc<StateDirectory>> {
        self.runtime.status().state.or_else(|| self.first_state.clone())
    }

    fn path(&self, kind: &str) -> String {
        self.state().map_or_default(|state| state.document_path(kind, &self.apex).display().to_string())
    }

    /// The file with the copy.
    pub(crate) fn copy_path(&self) -> String {
        self.path(if self.has_host() { self.document.name() } else { self.document.second_name() })
    }

    fn read_file(&self, kind: &str) -> Result<Option<String>, StoreError> {
        let text = self.state().map(|state| state.read_document(kind, &self.apex)).transpose();
        text.map(Option::flatten).map_err(|error| StoreError::Damaged(error.to_string()))
    }

    fn write_file(&self, kind: &str, text: &str) -> Result<(), StoreError> {
        let written = self.state().map(|state| state.write_document(kind, &self.apex, text)).transpose();
        written.map(drop).map_err(|error| StoreError::Unavailable(error.to_string()))
    }

    fn has_second_file(&self) -> bool {
        self.state().is_some_and(|state| state.document_path(self.document.second_name(), &self.apex).exists())
    }

    fn read_main_file(&self) -> Result<Option<String>, StoreError> {
        match (self.read_file(self.document.name())?, self.document) {
            // Only older releases, which have no second file, write empty files.
            (Some(file), Document::Records) if file.trim().is_empty() && self.has_second_file() => Ok(None),
            (Some(file), Document::Records) => seal::verify(&file).map(|text| Some(text.to_owned())),
            (Some(file), Document::Keys) => {
                let text = self.read_file(LINKED_FILE).and_then(|linked| key_parts::join(file, linked.as_deref()));
                text.map(Some).map_err(|error| error.at(self.path(LINKED_FILE)))
            }
            (None, _) => Ok(None),
        }
    }

    fn write_main_file(&self, text: &str) -> Result<(), StoreError> {
        match self.document {
            Document::Records => self.write_file(self.document.name(), &seal::add(text)),
            Document::Keys => {
                let (main, linked) = key_parts::split(text);
                if linked.is_some() || self.read_file(LINKED_FILE) != Ok(None) {
                    self.write_file(LINKED_FILE, linked.as_deref().unwrap_or("{}\n"))?;
                }
                self.write_file(self.document.name(), &main)
            }
        }
    }

    fn write_copy_files(&self, text: &str) -> Result<(), StoreError> {
        let main = self.document.name();
        let second = self.document.second_name();
        if self.has_host() {
            self.write_main_file(text)?;
            if !self.has_second_file() || lock(&self.copied).is_none() {
                self.write_file(second, self.document.note())?;
            }
        } else if self.document == Document::Records {
            // A file from an older release or an editor gets its checksum.
            if self.read_file(main)?.is_some_and(|file| !seal::is_present(&file)) {
                self.write_main_file(text)?;
            }
            self.write_file(second, &seal::add(text))?;
        }
        Ok(())
    }

    /// The record versions that were copied together with the records in `text`.
    pub(crate) fn read_copied_versions(&self, text: &str) -> Option<String> {
        let file = self.read_file(VERSIONS_FILE).ok()??;
        seal::versions_of(text, &file).map(str::to_owned)
    }

    /// Saves the versions of the records in `text` to the state directory. After a failure the next call tries again.
    pub(crate) fn copy_versions(&self, text: &str, versions: &str) {
        let file = format!("{}\n{versions}", seal::checksum(text));
        if *lock(&self.copied_versions) != file {
            match self.write_file(VERSIONS_FILE, &seal::add(&file)) {
                Ok(()) => *lock(&self.copied_versions) = file,
                Err(error) => {
                    *lock(&self.copied) = None;
                    lock(&self.failed_writes).copy = Some(error.at(self.path(VERSIONS_FILE)));
                }
            }
        }
    }

    /// Like [`Storage::write`], but also stores the `versions` of the records. A site without versions stores the time
    /// of the update instead.
    pub(crate) async fn write_with_versions(
        &self,
        before: &Stored,
        text: &str,
        versions: &str,
        updated: Option<u64>,
    ) -> Result<(), StoreError> {
        let Some(host) = &self.host else { return self.write_main_file(text) };
        let new = || DynamicObject::new(&self.name, &self.document.resource()).data(json!({}));
        let mut object = before.object.clone().unwrap_or_else(new);
        if let Some(updated) = updated {
            object.annotations_mut().insert(UPDATED.to_owned(), updated.to_string());
        } else if let Some(annotations) = &mut object.metadata.annotations {
            annotations.remove(UPDATED);
        }
        let key = self.document.data_key();
        let data = &mut object.data["data"];
        let set_aside = data[SET_ASIDE_KEY].as_str().map_or(0, str::len);
        match self.document {
            Document::Records if !versions.is_empty() && text.len() + versions.len() + set_aside > MAX_DATA => {
                return Err(StoreError::Unavailable(format!(
                    "it is full, because {VERSIONS_KEY} keeps each deletion until all server sites have stored it \
                     (bring back or unlink a server that {} shows as silent)",
                    command!("mcdns sites")
                )));
            }
            Document::Records => {
                data[key] = text.into();
                if !versions.is_empty() {
                    data[VERSIONS_KEY] = versions.into();
                }
            }
            Document::Keys => {
                let (main, linked) = key_parts::split(text);
                data[key] = BASE64.encode(main.as_bytes()).into();
                if let Some(linked) = linked {
                    data[LINKED_KEY] = BASE64.encode(linked.as_bytes()).into();
                } else if let Some(data) = data.as_object_mut() {
                    data.remove(LINKED_KEY);
                }
            }
        }
        request(host.document.write(object)).await
    }

    fn text_of(&self, object: &DynamicObject) -> Result<String, StoreError> {
        let key = self.document.data_key();
        let data = &object.data["data"];
        let text = data[key].as_str().ok_or_else(|| StoreError::Damaged(format!("it has no {key}")))?;
        if self.document == Document::Records {
            return Ok(text.to_owned());
        }
        let decode = |key: &str, text: &str| {
            let octets =
                BASE64.decode(text.as_bytes()).map_err(|_| StoreError::Damaged(format!("its {key} is not text")))?;
            let text = mcdns_model::text::decode(&octets);
            text.map(String::from)
                .map_err(|error| StoreError::Damaged(format!("its {key} is not text: {error}; {}", error.help())))
        };
        let linked = data[LINKED_KEY].as_str().map(|text| decode(LINKED_KEY, text)).transpose()?;
        key_parts::join(decode(key, text)?, linked.as_deref()).map_err(|error| error.at(LINKED_KEY))
    }

    /// Waits until the document may differ from `seen`, or until a failed read or write is worth repeating.
    pub(crate) async fn changed(&self, seen: Option<&Stored>) {
        let has_failed = lock(&self.failed_writes).finding.is_some();
        let change = async {
            match (&self.host, seen) {
                (Some(host), Some(seen)) if host.document.changed(&seen.version).await => {}
                (None, Some(_)) => sleep(FILE_PERIOD).await,
                _ => sleep(RETRY).await,
            }
        };
        tokio::select! {
            () = Box::pin(change) => {}
            () = sleep(COPY_RETRY), if has_failed => {}
        }
    }

    /// Hands a change to the runtime; true once it is served.
    pub(crate) async fn serve(&self, change: Change) -> bool {
        let input = Input::Source(SourceEvent::new(self.source, vec![change], None));
        self.runtime.execute(input, |commit, _| !commit.failed).await.unwrap_or(false)
    }

    /// Records the outcome of the last attempt to read or use the document. Returns true if that outcome or the finding
    /// about failed writes has changed.
    pub(crate) fn note(&self, problem: Option<StoreError>) -> bool {
        let has_changed = self.review_writes();
        let mut known = lock(&self.problem);
        std::mem::replace(&mut *known, problem) != *known || has_changed
    }

    /// Keeps the outcome of storing updates for the next [`Store::note`].
    pub(crate) fn note_write(&self, result: &Result<(), StoreError>) {
        let error = result.clone().err().filter(|error| *error != StoreError::Conflict);
        lock(&self.failed_writes).update = error.map(|error| (error, Instant::now()));
    }

    /// Recomputes the finding about failed writes; true if it has changed.
    fn review_writes(&self) -> bool {
        let mut failed = lock(&self.failed_writes);
        let finding = match (&failed.update, &failed.copy) {
            (Some((error, at)), _) if at.elapsed() < FAILURE_PERIOD => {
                Some(error.diagnose(&format!("{self} cannot be written: {error}; the last update has failed")))
            }
            (_, Some(error)) => {
                let effect = if self.has_host() { "a restart needs the host" } else { "updates may fail" };
                let finding = error.diagnose(&format!("{} cannot be written: {error}; {effect}", self.copy_path()));
                Some(finding.help("make the state directory writable, and check its free space"))
            }
            _ => None,
        };
        std::mem::replace(&mut failed.finding, finding) != failed.finding
    }

    /// The checksum of the hold, if the last attempt has found one.
    pub(crate) fn hold(&self) -> Option<String> {
        if let Some(StoreError::Held(checksum)) = &*lock(&self.problem) { Some(checksum.clone()) } else { None }
    }

    pub(crate) fn problem(&self) -> Option<String> {
        lock(&self.problem).as_ref().map(|error| format!("{self}: {error}"))
    }

    /// Returns the status for the last outcome. `meanwhile` is the part of the message that says what is served while
    /// the problem lasts.
    pub(crate) fn status(&self, meanwhile: &str) -> SourceStatus {
        let Some(error) = lock(&self.problem).clone() else {
            let finding = lock(&self.failed_writes).finding.clone();
            return SourceStatus::with_findings(finding.map(Finding::mark_stale));
        };
        let is_in_use = matches!(error, StoreError::Unmarked(_));
        let meanwhile = if is_in_use { "it is in use, but a new replica might not notice its loss" } else { meanwhile };
        let cause = match &error {
            StoreError::Lost(cause) | StoreError::Outdated(cause) => cause.message.clone(),
            _ => error.to_string(),
        };
        let mut finding = error.diagnose(&format!("{self}: {cause}; {meanwhile}"));
        // A hold has its own line in the output of `/readyz`.
        finding.is_stale = !matches!(error, StoreError::Held(_));
        SourceStatus::with_findings([finding])
    }
}

impl Storage for Store {
    fn may_write(&self) -> bool {
        self.may_write
    }

    async fn read(&self) -> Result<Stored, StoreError> {
        let Some(host) = &self.host else { return Ok(Stored::new(self.read_main_file(), String::new())) };
        let (object, version) = request(host.document.read()).await?;
        Ok(Stored { text: object.as_ref().map(|object| self.text_of(object)).transpose(), object, version })
    }

    async fn write(&self, before: &Stored, text: &str) -> Result<(), StoreError> {
        self.write_with_versions(before, text, "", None).await
    }

    async fn read_marker(&self) -> Result<Option<String>, StoreError> {
        let kind = self.document.second_name();
        let Some(host) = &self.host else {
            // A file that cannot be read still proves that the document has existed.
            return Ok(self.read_file(kind).unwrap_or(Some(String::new())));
        };
        Ok(host.read_markers().await?.data.and_then(|mut markers| markers.remove(&self.name)))
    }

    async fn write_marker(&self, before: Option<&str>, text: &str) -> Result<(), StoreError> {
        let kind = self.document.second_name();
        let Some(host) = &self.host else { return self.write_file(kind, text).map_err(|why| why.at(self.path(kind))) };
        for _ in 0..MARKER_ATTEMPTS {
            let mut markers = host.read_markers().await?;
            match markers.data.get_or_insert_default().insert(self.name.clone(), text.to_owned()) {
                Some(found) if found == text => return Ok(()),
                found if found.as_deref() != before => break,
                _ => {}
            }
            match request(host.markers.write(markers)).await {
                Err(StoreError::Conflict) => back_off().await,
                result => return result.map_err(|error| host.at_markers(error)),
            }
        }
        Err(StoreError::Conflict)
    }

    fn read_copy(&self) -> Result<Option<String>, StoreError> {
        let lost = || Err(StoreError::Damaged("it is missing or incomplete".to_owned()));
        match (self.has_host(), self.document) {
            (true, _) => match self.read_main_file()? {
                None if self.has_second_file() => lost(),
                text => Ok(text),
            },
            (false, Document::Records) => match self.read_file(self.document.second_name())? {
                Some(file) if seal::is_present(&file) => seal::verify(&file).map(|text| Some(text.to_owned())),
                Some(_) => lost(),
                None => Ok(None),
            },
            (false, Document::Keys) => Ok(None),
        }
    }

    fn write_copy(&self, text: &str) {
        if lock(&self.copied).as_deref() != Some(text) {
            let result = self.write_copy_files(text);
            *lock(&self.copied) = result.is_ok().then(|| text.to_owned());
            lock(&self.failed_writes).copy = result.err();
        }
    }
}

impl Host {
    async fn read_markers(&self) -> Result<ConfigMap, StoreError> {
        let (markers, _) = request(self.markers.read()).await.map_err(|error| self.at_markers(error))?;
        Ok(markers.unwrap_or_default())
    }

    fn at_markers(&self, error: StoreError) -> StoreError {
        error.at(format_args!("its marker in ConfigMap {}", self.markers.name))
    }
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.first_state {
            Some(state) if !self.has_host() => state.document_path(self.document.name(), &self.apex).display().fmt(f),
            _ => write!(f, "{} {}", self.document.resource().kind, self.name),
        }
    }
}

/// Prints only the name, because the cached copy may contain private keys.
impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The `ConfigMap` with the markers of all zones.
pub(crate) fn markers_in(host: &kube::Client, settings: &Settings) -> NamedObject<ConfigMap> {
    let api = Api::namespaced(host.clone(), &settings.system_namespace.value);
    NamedObject { api, name: format!("{}-zones", settings.kubernetes.lease_name.value) }
}

/// Waits for a random moment, so that two writers do not keep colliding.
pub(crate) async fn back_off() {
    sleep(Duration::from_millis(getrandom::u64().unwrap_or_default() % 20)).await;
}

/// Runs a request to an API server with a timeout, and classifies its error. The request is boxed, because its future
/// is large and would otherwise be part of every caller's future.
pub(crate) fn request<T>(
    request: impl Future<Output = kube::Result<T>>,
) -> impl Future<Output = Result<T, StoreError>> {
    Box::pin(timeout(TIMEOUT, request)).map(|result| match result {
        Ok(result) => result.map_err(classify),
        Err(_) => Err(StoreError::Unavailable("the host does not answer".into())),
    })
}

fn classify(error: kube::Error) -> StoreError {
    match error {
        kube::Error::Api(status) if status.code == 409 => StoreError::Conflict,
        kube::Error::Api(status) if status.code == 403 => StoreError::Refused(status.message),
        kube::Error::Api(status) => StoreError::Unavailable(status.message),
        // The error of a parser may quote the response.
        kube::Error::SerdeError(_) => StoreError::Unavailable("the response of the host cannot be read".into()),
        error => StoreError::Unavailable(error_chain(&error)),
    }
}

/// Returns the name of a document's Kubernetes object. Characters that Kubernetes does not allow, such as `_`, become
/// `x` and their hexadecimal code.
pub(crate) fn object_name(prefix: &str, document: Document, apex: &OwnerName) -> String {
    let mut name = format!("{prefix}-{}-", document.name());
    for octet in apex.to_string().bytes() {
        if octet.is_ascii_alphanumeric() || matches!(octet, b'-' | b'.') {
            name.push(octet.into());
        } else {
            // Writing to a string cannot fail.
            let _ = write!(name, "x{octet:02x}");
        }
    }
    name
}
