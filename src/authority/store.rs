//! One document of a zone: an object in the host with a copy in the state directory, or only that file.

use std::{
    fmt::{self, Write as _},
    sync::{Arc, Mutex},
    time::Duration,
};

use data_encoding::BASE64;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::{
    Api,
    api::{ApiResource, DynamicObject},
};
use mcdns_config::Settings;
use mcdns_control::named::NamedObject;
use mcdns_dns::OwnerName;
use mcdns_model::check::{Diagnostic, Reason};
use mcdns_runtime::{
    RuntimeHandle, SourceId, error_chain,
    internal::{Change, Input, SourceEvent, SourceStatus},
};
use mcdns_state::StateDirectory;
use serde_json::json;
use thiserror::Error;
use tokio::time::{sleep, timeout};

use crate::lock;

/// The time limit of one request to the host.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The pause after a failure.
const RETRY: Duration = Duration::from_secs(1);
/// How often a document is read again if it is only a file.
const FILE_PERIOD: Duration = Duration::from_mins(1);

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
}

pub(crate) struct Store {
    pub(crate) apex: OwnerName,
    pub(crate) runtime: RuntimeHandle,
    /// False for a host-only replica.
    pub(crate) may_write: bool,
    /// The name of the object in the host.
    pub(crate) name: String,
    pub(crate) source: SourceId,
    document: Document,
    host: Option<NamedObject<DynamicObject>>,
    /// The state directory until the runtime has it.
    first_state: Option<Arc<StateDirectory>>,
    /// What the copy in the state directory is known to contain.
    copied: Mutex<Option<String>>,
    problem: Mutex<Option<StoreError>>,
}

/// A document as it was read.
#[derive(Default)]
pub(crate) struct Stored {
    /// `None` if it does not exist.
    pub(crate) text: Option<String>,
    object: Option<DynamicObject>,
    version: String,
}

impl Document {
    /// Part of the names of its object and its file.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Records => "records",
            Self::Keys => "dnssec",
        }
    }

    /// The entry of the object's `data`. Another format needs another key.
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
        runtime: &RuntimeHandle,
    ) -> Self {
        let name = object_name(&settings.kubernetes.lease_name.value, document, apex);
        let host = host.map(|client| NamedObject {
            api: Api::namespaced_with(client.clone(), &settings.system_namespace.value, &document.resource()),
            name: name.clone(),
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
            copied: Mutex::default(),
            problem: Mutex::default(),
        }
    }

    pub(crate) fn has_host(&self) -> bool {
        self.host.is_some()
    }

    pub(crate) fn state(&self) -> Option<Arc<StateDirectory>> {
        self.runtime.status().state.or_else(|| self.first_state.clone())
    }

    /// Reads the file in the state directory.
    pub(crate) fn read_file(&self) -> Result<Option<String>, StoreError> {
        let text = self.state().map(|state| state.read_document(self.document.name(), &self.apex)).transpose();
        text.map(Option::flatten).map_err(|error| StoreError::Damaged(error.to_string()))
    }

    pub(crate) fn write_file(&self, text: &str) -> Result<(), StoreError> {
        let written =
            self.state().map(|state| state.write_document(self.document.name(), &self.apex, text)).transpose();
        written.map(drop).map_err(|error| StoreError::Unavailable(error.to_string()))
    }

    /// Copies a valid document of the host to the state directory. After a failure the next call tries again.
    pub(crate) fn copy(&self, text: &str) {
        let mut copied = lock(&self.copied);
        if self.has_host() && copied.as_deref() != Some(text) {
            match self.write_file(text) {
                Ok(()) => *copied = Some(text.to_owned()),
                Err(error) => tracing::warn!(%error, object = %self, "cannot keep a copy in the state directory"),
            }
        }
    }

    pub(crate) async fn read(&self) -> Result<Stored, StoreError> {
        let Some(host) = &self.host else { return Ok(Stored { text: self.read_file()?, ..Stored::default() }) };
        let (object, version) = request(host.read()).await?;
        let text = object.as_ref().map(|object| self.text_of(object)).transpose()?;
        Ok(Stored { text, object, version })
    }

    fn text_of(&self, object: &DynamicObject) -> Result<String, StoreError> {
        let key = self.document.data_key();
        let text = object.data["data"][key].as_str().ok_or_else(|| StoreError::Damaged(format!("it has no {key}")))?;
        match self.document {
            Document::Records => Some(text.to_owned()),
            Document::Keys => BASE64.decode(text.as_bytes()).ok().and_then(|octets| String::from_utf8(octets).ok()),
        }
        .ok_or_else(|| StoreError::Damaged(format!("its {key} is not text")))
    }

    /// Replaces exactly the version that was read.
    pub(crate) async fn write(&self, before: &Stored, text: &str) -> Result<(), StoreError> {
        let Some(host) = &self.host else { return self.write_file(text) };
        let new = || DynamicObject::new(&self.name, &self.document.resource()).data(json!({}));
        let mut object = before.object.clone().unwrap_or_else(new);
        object.data["data"][self.document.data_key()] = match self.document {
            Document::Records => text.into(),
            Document::Keys => BASE64.encode(text.as_bytes()).into(),
        };
        request(host.write(object)).await
    }

    /// Waits until the document may differ from `seen`, or until a failed read is worth repeating.
    pub(crate) async fn changed(&self, seen: Option<&Stored>) {
        match (&self.host, seen) {
            (Some(host), Some(seen)) if host.changed(&seen.version).await => {}
            (None, Some(_)) => sleep(FILE_PERIOD).await,
            _ => sleep(RETRY).await,
        }
    }

    /// Hands a change to the runtime; true once it is served.
    pub(crate) async fn serve(&self, change: Change) -> bool {
        let input = Input::Source(SourceEvent::new(self.source, vec![change], None));
        self.runtime.execute(input, |commit, _| !commit.failed).await.unwrap_or(false)
    }

    /// Notes the outcome of the last attempt; true if it differs from the one before.
    pub(crate) fn note(&self, problem: Option<&StoreError>) -> bool {
        let mut known = lock(&self.problem);
        let is_news = known.as_ref() != problem;
        *known = problem.cloned();
        is_news
    }

    pub(crate) fn problem(&self) -> Option<String> {
        lock(&self.problem).as_ref().map(|error| format!("{self}: {error}"))
    }

    /// The status for the last outcome. `meanwhile` says what is served.
    pub(crate) fn status(&self, meanwhile: &str) -> SourceStatus {
        let Some(error) = lock(&self.problem).clone() else { return SourceStatus::default() };
        let message = format!("{self}: {error}; {meanwhile}");
        let (reason, help) = match error {
            StoreError::Refused(_) => (
                Reason::ZoneStoreRefused,
                "let mcdns create that kind in the system namespace, and list, watch and update this one",
            ),
            StoreError::Damaged(_) => {
                (Reason::ZoneStoreDamaged, "correct it, or restore it from a backup; mcdns does not overwrite it")
            }
            StoreError::Unavailable(_) | StoreError::Conflict => {
                (Reason::ZoneStoreUnavailable, "mcdns keeps trying; check the host, or else the volume")
            }
        };
        let finding = Diagnostic::new(reason, &*message).help(help);
        SourceStatus { stale: vec![message], ..SourceStatus::with_findings([finding]) }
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

/// The copy may contain private keys.
impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

async fn request<T>(request: impl Future<Output = kube::Result<T>>) -> Result<T, StoreError> {
    let result =
        timeout(TIMEOUT, request).await.map_err(|_| StoreError::Unavailable("the host does not answer".into()))?;
    result.map_err(|error| match error {
        kube::Error::Api(status) if status.code == 409 => StoreError::Conflict,
        kube::Error::Api(status) if status.code == 403 => StoreError::Refused(status.message),
        kube::Error::Api(status) => StoreError::Unavailable(status.message),
        // The error of a parser may quote the response.
        kube::Error::SerdeError(_) => StoreError::Unavailable("the response of the host cannot be read".into()),
        error => StoreError::Unavailable(error_chain(&error)),
    })
}

/// Characters that Kubernetes does not allow, such as `_`, become `x` and their hexadecimal code.
fn object_name(prefix: &str, document: Document, apex: &OwnerName) -> String {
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
