//! An API server in the same process: no socket, no TLS, no etcd, and every fault on demand.
//!
//! ```text
//!   kube::Client ──► axum Router ──► Store: collections of objects, each with its history
//!                        ▲ Fault         │
//!                        └── tests ──────┘ put, delete, compact, cut
//! ```
//!
//! It supports discovery, paged lists, watches with bookmarks and `sendInitialEvents`, label and field selectors,
//! metadata-only responses, create, update, merge patch, server-side apply with field ownership, delete with
//! preconditions, and the `status` and `token` subresources. A write that changes nothing gets no new resource version.
//! There is no validation, admission, finalization or authorization.

#![allow(clippy::missing_panics_doc, reason = "a test fails by a panic")]

mod discovery;
mod handler;
mod patch;
mod store;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use axum::{Router, http::Method};
use kube::Client;
use serde_json::{Value, json};
use tokio::sync::watch;

use self::store::Store;
pub use self::store::{Resource, account_resources, host_resources, member_resources};

/// What goes wrong with a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// No answer, ever.
    Hang,
    /// The request takes effect, but gets no response.
    HangAfter,
    /// The request takes effect, and the object is deleted a second before the response arrives.
    DeleteAfter,
    /// This status and body.
    Response(u16, Value),
    /// 429 with these seconds in the `Retry-After` header.
    RetryAfter(u32),
    /// This status, with a `Status` object.
    Status(u16),
    /// 429 with these seconds in the `Status` object.
    Busy(u32),
    /// 200 with something that is no JSON.
    Garbage,
    /// Half of the answer, then the connection breaks.
    Cut,
    /// 200, and an event that tells of this status: what a stream of an API server with an old etcd says.
    Event(u16),
    /// A list that ends in the middle, as if that were all.
    Half,
}

/// A request that the server received.
#[derive(Debug, Clone)]
pub struct LoggedRequest {
    /// The method.
    pub method: Method,
    /// The path, without the query.
    pub path: String,
    /// The body, or null.
    pub body: Value,
    /// The status of the response, even if a fault withheld it.
    pub status: u16,
    /// Method, path and decoded query.
    line: String,
}

/// An API server; clones are the same one.
#[derive(Clone)]
pub struct ApiServer {
    inner: Arc<Inner>,
}

struct Inner {
    store: Mutex<Store>,
    control: Mutex<Control>,
    /// Moves when running watches are to end.
    cut: watch::Sender<u64>,
    /// Moves when running watches get a bookmark.
    bookmarks: watch::Sender<u64>,
    activity: watch::Sender<()>,
}

struct Control {
    /// The text that a request must contain, its fault, and how many more requests fail. The first match applies.
    faults: Vec<(String, Fault, usize)>,
    streaming: bool,
    readyz: Option<(u16, String)>,
    page_size: usize,
    token: Value,
    log: Vec<LoggedRequest>,
}

impl Control {
    fn take_fault(&mut self, line: &str) -> Option<Fault> {
        let (_, fault, left) =
            self.faults.iter_mut().find(|(part, _, left)| *left > 0 && line.contains(part.as_str()))?;
        *left -= 1;
        Some(fault.clone())
    }
}

impl ApiServer {
    /// A server that has these resources, and streams lists.
    pub fn new(resources: Vec<Resource>) -> Self {
        let control = Control {
            faults: Vec::new(),
            streaming: true,
            readyz: Some((200, "ok".to_owned())),
            page_size: usize::MAX,
            token: Value::Null,
            log: Vec::new(),
        };
        let inner = Inner {
            store: Mutex::new(Store::new(resources)),
            control: Mutex::new(control),
            cut: watch::Sender::new(0),
            bookmarks: watch::Sender::new(0),
            activity: watch::Sender::new(()),
        };
        Self { inner: Arc::new(inner) }
    }

    /// A host with the CRDs of mcdns and KubeFed.
    pub fn host() -> Self {
        Self::new(host_resources())
    }

    /// A member of today.
    pub fn member() -> Self {
        Self::new(member_resources())
    }

    /// A client of it.
    pub fn client(&self) -> Client {
        Client::new(self.router(), "default")
    }

    /// The server as a service, for instance behind a listener.
    pub fn router(&self) -> Router {
        handler::router(Arc::clone(&self.inner))
    }

    /// Creates or replaces objects, each told to watches. Name, namespace and version come from the object.
    ///
    /// # Panics
    ///
    /// If the server does not have that kind, or the object has no name.
    pub fn put(&self, object: Value) {
        self.store().put(object).expect("a test puts what the server has");
        self.inner.activity.send_replace(());
    }

    /// Like [`ApiServer::put`], for an object in YAML.
    ///
    /// # Panics
    ///
    /// Also if the text is not YAML.
    pub fn put_yaml(&self, text: &str) {
        self.put(serde_saphyr::from_str(text).expect("a test writes YAML"));
    }

    /// Deletes an object; false if it was not there. `resource` is the plural.
    pub fn delete(&self, resource: &str, namespace: &str, name: &str) -> bool {
        let existed = self.store().delete(resource, namespace, name);
        self.inner.activity.send_replace(());
        existed
    }

    /// An object as it stands.
    pub fn object(&self, resource: &str, namespace: &str, name: &str) -> Option<Value> {
        self.store().object(resource, namespace, name)
    }

    /// The object at a URL path.
    pub fn get(&self, path: &str) -> Option<Value> {
        let (collection, name) = handler::locate(&self.inner, path);
        self.store().get(&collection, &name)
    }

    /// Creates or replaces the object at a URL path, which determines its kind, namespace and name.
    pub fn put_at(&self, path: &str, object: Value) {
        let (collection, name) = handler::locate(&self.inner, path);
        self.store().store(&collection, &name, object).expect("a valid object");
        self.inner.activity.send_replace(());
    }

    /// Changes the object at a URL path, which must exist.
    pub fn edit(&self, path: &str, edit: impl FnOnce(&mut Value)) {
        let mut object = self.get(path).expect("an object to edit");
        edit(&mut object);
        self.put_at(path, object);
    }

    /// Deletes the object at a URL path, which must exist.
    pub fn delete_at(&self, path: &str) {
        let (collection, name) = handler::locate(&self.inner, path);
        self.store().remove(&collection, &name, &Value::Null).expect("an object to delete");
        self.inner.activity.send_replace(());
    }

    /// Every object by its URL path.
    pub fn objects(&self) -> BTreeMap<String, Value> {
        self.store().objects()
    }

    /// Drops fields of this name from every later write, as a CRD's schema does.
    pub fn prune(&self, field: &str) {
        self.store().pruned.insert(field.to_owned());
    }

    /// Sets whether server-side apply accepts fields of this name.
    pub fn declare(&self, field: &str, is_declared: bool) {
        if is_declared {
            self.store().undeclared.remove(field);
        } else {
            self.store().undeclared.insert(field.to_owned());
        }
    }

    /// Sets the token that every existing service account is issued.
    pub fn set_token(&self, token: &str, expires: &str) {
        self.control().token = json!({"token": token, "expirationTimestamp": expires});
    }

    /// Caps the `limit` of paged lists.
    pub fn set_page_size(&self, size: usize) {
        self.control().page_size = size;
    }

    /// How many objects of a resource there are.
    pub fn count(&self, resource: &str) -> usize {
        self.store().count(resource)
    }

    /// Adds a resource, like a CRD that is created.
    pub fn add_resource(&self, resource: Resource) {
        self.store().add(resource);
    }

    /// Stops serving a resource, like a CRD that vanishes. Its watches end without reporting any deletion.
    pub fn remove_resource(&self, resource: &Resource) {
        let is_it = |other: &Resource| (other.api_version, other.plural) == (resource.api_version, resource.plural);
        self.store().collections.retain(|_, collection| !is_it(&collection.resource));
    }

    /// Forgets what happened: who goes on from before gets 410.
    pub fn compact(&self) {
        self.store().compact();
    }

    /// Counts versions from the beginning again, as after a restore from a backup: who goes on from before hears nothing.
    pub fn reset_versions(&self) {
        self.store().reset_versions();
    }

    /// From now on, requests whose path and query hold `part` go wrong, those that match an earlier call so.
    pub fn fail(&self, part: &str, fault: Fault) {
        self.fail_times(part, fault, usize::MAX);
    }

    /// Like [`ApiServer::fail`], for a number of requests.
    pub fn fail_times(&self, part: &str, fault: Fault, times: usize) {
        self.control().faults.push((part.to_owned(), fault, times));
    }

    /// Nothing goes wrong any more.
    pub fn mend(&self) {
        self.control().faults.clear();
    }

    /// Breaks the connections of all running watches.
    pub fn cut_watches(&self) {
        self.inner.cut.send_modify(|cuts| *cuts += 1);
    }

    /// Sends a bookmark on all running watches.
    pub fn bookmark(&self) {
        self.inner.bookmarks.send_modify(|bookmarks| *bookmarks += 1);
    }

    /// How many watches run, as far as the server knows.
    pub fn running_watches(&self) -> usize {
        // Each has one receiver for as long as its connection is there.
        self.inner.cut.receiver_count()
    }

    /// Whether it streams lists; without, it refuses `sendInitialEvents` like a real one.
    pub fn set_streaming(&self, streaming: bool) {
        self.control().streaming = streaming;
    }

    /// What `/readyz` answers; none for a server that has only `/healthz`.
    pub fn set_readyz(&self, answer: Option<(u16, &str)>) {
        self.control().readyz = answer.map(|(code, text)| (code, text.to_owned()));
    }

    /// How many requests there were whose method, path and query hold `part`.
    pub fn requests(&self, part: &str) -> u64 {
        // The timeout of a watch is random, so the comparison ends there.
        let matches = |line: &str| line.split("&timeoutSeconds=").next().is_some_and(|line| line.contains(part));
        self.control().log.iter().filter(|one| matches(&one.line)).count() as u64
    }

    /// Method, path and query of the requests that changed something or tried, in their order.
    pub fn writes(&self) -> Vec<String> {
        self.control().log.iter().filter(|one| one.method != Method::GET).map(|one| one.line.clone()).collect()
    }

    /// The attempted writes whose path contains `part`, except dry runs.
    pub fn writes_to(&self, part: &str) -> Vec<LoggedRequest> {
        let is_write = |one: &LoggedRequest| one.method != Method::GET && !one.line.contains("dryRun=All");
        self.control().log.iter().filter(|one| is_write(one) && one.path.contains(part)).cloned().collect()
    }

    /// Every request so far.
    pub fn log(&self) -> Vec<LoggedRequest> {
        self.control().log.clone()
    }

    /// Returns the requests so far, and forgets them.
    pub fn take_log(&self) -> Vec<LoggedRequest> {
        std::mem::take(&mut self.control().log)
    }

    /// Signals each request, and each change of an object.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.inner.activity.subscribe()
    }

    /// Waits until a condition holds. The limit is two hours, so use it only with paused time.
    pub async fn until(&self, what: &str, condition: impl Fn(&Self) -> bool) {
        let mut changes = self.changes();
        let wait = async {
            while !condition(self) {
                changes.changed().await.expect("the server exists");
            }
        };
        let outcome = tokio::time::timeout(Duration::from_hours(2), wait).await;
        assert!(outcome.is_ok(), "never happened: {what}; requests: {:#?}", self.log());
    }

    fn store(&self) -> MutexGuard<'_, Store> {
        self.inner.store()
    }

    fn control(&self) -> MutexGuard<'_, Control> {
        self.inner.control()
    }
}

impl Inner {
    fn store(&self) -> MutexGuard<'_, Store> {
        self.store.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn control(&self) -> MutexGuard<'_, Control> {
        self.control.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
