//! Handles the HTTP requests of the fake Kubernetes API server.

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    sync::Arc,
    time::Duration,
};

use axum::{
    Router,
    body::{Body, Bytes, to_bytes},
    extract::{Request, State},
    http::{Method, StatusCode, header, request::Parts},
    response::Response,
};
use futures::StreamExt as _;
use serde_json::{Value, json};
use tokio::sync::watch;

use super::{
    Fault, Inner, LoggedRequest, discovery,
    patch::PatchOptions,
    store::{Change, Collection, Name, Resource, WriteError},
};

/// Larger than any object or list of objects that a test writes.
const MAX_BODY: usize = 16 << 20;

pub(super) fn router(inner: Arc<Inner>) -> Router {
    Router::new().fallback(handle).with_state(inner)
}

/// The collection or object that a request addresses.
struct Target {
    /// Path of the collection without a namespace.
    path: String,
    namespace: String,
    name: Option<String>,
    subresource: String,
}

type Query = BTreeMap<String, String>;

async fn handle(State(inner): State<Arc<Inner>>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let Ok(body) = to_bytes(body, MAX_BODY).await else { return status(413, "too large", None) };
    let body: Value = serde_json::from_slice(&body).unwrap_or_default();
    let line = format!("{} {}", parts.method, unescape(&parts.uri.to_string()));
    let fault = inner.control().take_fault(&line);
    let response = match &fault {
        Some(Fault::Hang) => plain(504, ""),
        Some(Fault::Status(code)) => status(*code, "a fault on demand", None),
        Some(Fault::Response(code, body)) => json_response(*code, body),
        Some(Fault::Busy(seconds)) => status(429, "too many requests", Some(*seconds)),
        Some(Fault::RetryAfter(seconds)) => {
            let mut response = status(429, "too many requests", None);
            response.headers_mut().insert(header::RETRY_AFTER, (*seconds).into());
            response
        }
        Some(Fault::Garbage) => plain(200, "<html>this is not the server you are looking for</html>\n"),
        Some(Fault::Event(code)) => {
            let object =
                json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "message": "a fault"});
            stream(futures::stream::iter([Ok(event("ERROR", &object))]))
        }
        None | Some(Fault::Cut | Fault::Half | Fault::HangAfter | Fault::DeleteAfter) => route(&inner, &parts, &body),
    };
    let (path, status) = (parts.uri.path().to_owned(), response.status().as_u16());
    inner.control().log.push(LoggedRequest { method: parts.method, path, body, status, line });
    inner.activity.send_replace(());
    match fault {
        Some(Fault::Hang | Fault::HangAfter) => std::future::pending().await,
        Some(fault @ (Fault::Cut | Fault::Half)) => truncate(response, fault == Fault::Cut).await,
        Some(Fault::DeleteAfter) => {
            tokio::time::sleep(Duration::from_millis(100)).await;
            super::ApiServer { inner }.delete_at(parts.uri.path());
            tokio::time::sleep(Duration::from_secs(1)).await;
            response
        }
        _ => response,
    }
}

fn route(inner: &Arc<Inner>, parts: &Parts, body: &Value) -> Response {
    let not_found = || plain(404, "404 page not found");
    let path = parts.uri.path().trim_end_matches('/');
    let Some(target) = target(inner, path) else {
        return match path {
            "/readyz" => inner.control().readyz.as_ref().map_or_else(not_found, |(code, text)| plain(*code, text)),
            "/healthz" => plain(200, "ok"),
            _ => discovery::document(&inner.store(), path).map_or_else(not_found, |found| json_response(200, &found)),
        };
    };
    let query = query(parts.uri.query().unwrap_or_default());
    let header =
        |name: header::HeaderName| parts.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let metadata_only = header(header::ACCEPT).contains("as=PartialObjectMetadata");
    if parts.method == Method::GET {
        read(inner, &target, &query, metadata_only)
    } else {
        write(inner, &parts.method, &target, &query, header(header::CONTENT_TYPE), body.clone(), metadata_only)
    }
}

/// The collection and the name of the object at `path`.
pub(super) fn locate(inner: &Inner, path: &str) -> (String, Name) {
    let target = target(inner, path).expect("the path of a resource that the server has");
    (target.path, (target.namespace, target.name.expect("the path of an object")))
}

/// Sends the first half of a response, then resets the connection or ends the body.
async fn truncate(response: Response, reset: bool) -> Response {
    let (parts, body) = response.into_parts();
    let complete = to_bytes(body, MAX_BODY).await.unwrap_or_default();
    let first = complete.slice(..complete.len() / 2);
    let broken = reset.then(|| Err(io::Error::new(io::ErrorKind::ConnectionReset, "the connection is cut")));
    let mut response = Response::new(Body::from_stream(futures::stream::iter([Ok(first)].into_iter().chain(broken))));
    *response.status_mut() = parts.status;
    response
}

fn target(inner: &Inner, path: &str) -> Option<Target> {
    let mut parts: Vec<&str> = path.trim_start_matches('/').split('/').collect();
    let head = if parts.first() == Some(&"api") { 2 } else { 3 };
    if parts.len() <= head {
        return None;
    }
    let rest = parts.split_off(head);
    let (namespace, rest) = match rest.as_slice() {
        ["namespaces", namespace, rest @ ..] if !rest.is_empty() => ((*namespace).to_owned(), rest),
        rest => (String::new(), rest),
    };
    let [plural, rest @ ..] = rest else { return None };
    let path = format!("/{}/{plural}", parts.join("/"));
    inner.store().collections.contains_key(&path).then(|| Target {
        path,
        namespace,
        name: rest.first().map(|name| (*name).to_owned()),
        subresource: rest.get(1).copied().unwrap_or_default().to_owned(),
    })
}

fn read(inner: &Arc<Inner>, target: &Target, query: &Query, metadata_only: bool) -> Response {
    let store = inner.store();
    let Some(collection) = store.collections.get(&target.path) else { return plain(404, "404 page not found") };
    if let Some(name) = &target.name {
        let found = collection.objects.get(&(target.namespace.clone(), name.clone()));
        return found.map_or_else(|| missing(collection, name), |stored| json_response(200, stored));
    }
    let selection = Selection::new(target, query, metadata_only);
    if query.get("watch").is_some_and(|watch| watch == "true" || watch == "1") {
        let version = store.version;
        return watch(inner, collection, selection, query, version);
    }
    let after: Option<(u64, Name)> =
        match query.get("continue").filter(|token| !token.is_empty()).map(|token| parse_token(token)) {
            None => None,
            Some(Some((version, name))) if version > collection.compacted => Some((version, name)),
            Some(_) => return status(410, "the token is too old", None),
        };
    let limit = query.get("limit").and_then(|limit| limit.parse::<usize>().ok()).filter(|limit| *limit > 0);
    let limit = limit.map_or(usize::MAX, |limit| limit.min(inner.control().page_size));
    let version = after.as_ref().map_or(store.version, |(version, _)| *version);
    let objects = collection.objects.iter();
    let mut selected = objects
        .filter(|(name, _)| after.as_ref().is_none_or(|(_, after)| *name > after))
        .filter(|(_, stored)| selection.matches(stored));
    let page: Vec<(&Name, &Arc<Value>)> = selected.by_ref().take(limit).collect();
    let last = page.last().map(|(name, _)| (*name).clone());
    let mut metadata = json!({"resourceVersion": version.to_string()});
    if let (Some((namespace, name)), true) = (last, selected.next().is_some()) {
        metadata["continue"] = json!(format!("{version}:{namespace}:{name}"));
    }
    let items: Vec<Value> = page.into_iter().map(|(_, stored)| selection.project(stored)).collect();
    let (kind, api_version) = (collection.resource.kind, collection.resource.api_version);
    json_response(
        200,
        &json!({"kind": format!("{kind}List"), "apiVersion": api_version, "metadata": metadata, "items": items}),
    )
}

fn parse_token(token: &str) -> Option<(u64, Name)> {
    let mut parts = token.splitn(3, ':');
    let version = parts.next()?.parse().ok()?;
    Some((version, (parts.next()?.to_owned(), parts.next()?.to_owned())))
}

/// An open watch.
struct Watch {
    inner: Arc<Inner>,
    path: String,
    selection: Selection,
    /// The last resource version that this watch has processed.
    version: u64,
    waiting: VecDeque<Bytes>,
    changed: watch::Receiver<u64>,
    cut: watch::Receiver<u64>,
    bookmarks: watch::Receiver<u64>,
    ends: tokio::time::Instant,
}

fn watch(inner: &Arc<Inner>, collection: &Collection, selection: Selection, query: &Query, now: u64) -> Response {
    let initial = query.get("sendInitialEvents").is_some_and(|initial| initial == "true");
    if initial && !inner.control().streaming {
        return status(422, "sendInitialEvents: Forbidden: the feature WatchList is off", None);
    }
    let wanted = query.get("resourceVersion").and_then(|version| version.parse::<u64>().ok()).unwrap_or(0);
    let mut waiting = VecDeque::new();
    let mut version = wanted;
    if initial || wanted == 0 {
        version = now;
        let selected = collection.objects.values().filter(|stored| selection.matches(stored));
        waiting.extend(selected.map(|stored| event("ADDED", &selection.project(stored))));
        if initial {
            waiting.push_back(bookmark(collection, now, true));
        }
    } else if wanted < collection.compacted {
        let gone = json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 410, "reason": "Expired",
            "message": format!("too old resource version: {wanted}")});
        return stream(futures::stream::iter([Ok(event("ERROR", &gone))]));
    }
    let seconds = query.get("timeoutSeconds").and_then(|seconds| seconds.parse().ok()).unwrap_or(300);
    let running = Watch {
        inner: Arc::clone(inner),
        path: collection.resource.path(),
        selection,
        version,
        waiting,
        changed: collection.changed.subscribe(),
        cut: inner.cut.subscribe(),
        bookmarks: inner.bookmarks.subscribe(),
        ends: tokio::time::Instant::now() + Duration::from_secs(seconds),
    };
    stream(futures::stream::unfold(Some(running), next_chunk))
}

/// Waits for the next chunk of a watch's response.
async fn next_chunk(running: Option<Watch>) -> Option<(io::Result<Bytes>, Option<Watch>)> {
    let mut running = running?;
    loop {
        // Pending events are sent in one chunk, as a real server would buffer them.
        if !running.waiting.is_empty() {
            let chunk: Vec<u8> = running.waiting.drain(..).flatten().collect();
            return Some((Ok(chunk.into()), Some(running)));
        }
        running.changed.borrow_and_update();
        if running.catch_up() {
            continue;
        }
        tokio::select! {
            changed = running.changed.changed() => changed.ok()?,
            _ = running.cut.changed() => {
                let error = io::Error::new(io::ErrorKind::ConnectionReset, "the connection is cut");
                return Some((Err(error), None));
            }
            _ = running.bookmarks.changed() => {
                let mark = running.inner.store().collections.get(&running.path)
                    .map(|collection| bookmark(collection, running.version, false));
                running.waiting.extend(mark);
            }
            () = tokio::time::sleep_until(running.ends) => return None,
        }
    }
}

impl Watch {
    /// Queues the events after `version`. Returns whether any event is pending.
    fn catch_up(&mut self) -> bool {
        let store = self.inner.store();
        let Some(collection) = store.collections.get(&self.path) else { return false };
        for change in collection.history.range(self.version + 1..).map(|(_, change)| change) {
            self.version = change.version;
            self.waiting.extend(self.selection.event(change));
        }
        !self.waiting.is_empty()
    }
}

/// The selectors of a request, and whether it wants only metadata.
struct Selection {
    namespace: String,
    labels: Vec<String>,
    fields: Vec<String>,
    metadata_only: bool,
}

impl Selection {
    fn new(target: &Target, query: &Query, metadata_only: bool) -> Self {
        let field = |name: &str| query.get(name).cloned().unwrap_or_default();
        Self {
            namespace: target.namespace.clone(),
            labels: split_selector(&field("labelSelector")),
            fields: split_selector(&field("fieldSelector")),
            metadata_only,
        }
    }

    fn matches(&self, object: &Value) -> bool {
        let namespace = object["metadata"]["namespace"].as_str().unwrap_or_default();
        (self.namespace.is_empty() || namespace == self.namespace)
            && self.labels.iter().all(|one| satisfies(one, |key| object["metadata"]["labels"][key].as_str()))
            && self.fields.iter().all(|one| {
                satisfies(one, |key| key.split('.').try_fold(object, |at, part| at.get(part)).and_then(Value::as_str))
            })
    }

    fn project(&self, object: &Value) -> Value {
        if !self.metadata_only {
            return object.clone();
        }
        json!({"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": object["metadata"]})
    }

    /// The watch event for a change. An object that stops matching is reported as deleted.
    fn event(&self, change: &Change) -> Option<Bytes> {
        let before = change.before.as_ref().filter(|stored| self.matches(stored));
        let after = change.after.as_ref().filter(|stored| self.matches(stored));
        match (before, after) {
            (None, Some(after)) => Some(event("ADDED", &self.project(after))),
            (Some(_), Some(after)) => Some(event("MODIFIED", &self.project(after))),
            (Some(before), None) => {
                let mut last = self.project(before);
                last["metadata"]["resourceVersion"] = json!(change.version.to_string());
                Some(event("DELETED", &last))
            }
            (None, None) => None,
        }
    }
}

/// Splits a selector into its requirements. Commas in parentheses separate values instead.
fn split_selector(selector: &str) -> Vec<String> {
    let (mut parts, mut depth) = (vec![String::new()], 0);
    for each in selector.chars() {
        match each {
            ',' if depth == 0 => parts.push(String::new()),
            _ => {
                depth += i32::from(each == '(') - i32::from(each == ')');
                parts.last_mut().expect("there is always one").push(each);
            }
        }
    }
    parts.retain(|part| !part.is_empty());
    parts
}

fn satisfies<'a>(requirement: &str, value: impl Fn(&str) -> Option<&'a str>) -> bool {
    let listed = |values: &str, found: Option<&str>| {
        let mut values = values.trim_matches(['(', ')']).split(',');
        values.any(|one| Some(one.trim()) == found)
    };
    if let Some((key, values)) = requirement.split_once(" in ") {
        listed(values, value(key))
    } else if let Some((key, values)) = requirement.split_once(" notin ") {
        !listed(values, value(key))
    } else if let Some((key, wanted)) = requirement.split_once("!=") {
        value(key) != Some(wanted)
    } else if let Some((key, wanted)) = requirement.split_once('=') {
        value(key) == Some(wanted.trim_start_matches('='))
    } else if let Some(key) = requirement.strip_prefix('!') {
        value(key).is_none()
    } else {
        value(requirement).is_some()
    }
}

fn write(
    inner: &Inner,
    method: &Method,
    target: &Target,
    query: &Query,
    content_type: &str,
    body: Value,
    metadata_only: bool,
) -> Response {
    let name = target.name.clone().map(|name| (target.namespace.clone(), name));
    let is_status = target.subresource == "status";
    let mut store = inner.store();
    let result = match (method.as_str(), name) {
        ("DELETE", Some(name)) => store.remove(&target.path, &name, &body["preconditions"]),
        _ if !body.is_object() => Err(WriteError::Invalid("the body is not a JSON object")),
        ("POST", None) => store.create(&target.path, &target.namespace, body),
        ("POST", Some(name)) if target.subresource == "token" => {
            let token = json!({"kind": "TokenRequest", "status": inner.control().token});
            store.get(&target.path, &name).and(Some(token)).ok_or(WriteError::NotFound)
        }
        ("PUT", Some(name)) => store.replace(&target.path, &name, body, is_status),
        ("PATCH", Some(name)) => {
            let manager = query.get("fieldManager").map_or("", String::as_str);
            let (is_apply, is_dry_run) = (content_type == "application/apply-patch+yaml", query.contains_key("dryRun"));
            if !is_apply && content_type != "application/merge-patch+json" {
                return status(415, "unsupported media type", None);
            }
            if is_apply && manager.is_empty() {
                return status(400, "PatchOptions.meta.k8s.io is invalid: fieldManager: Required value", None);
            }
            store.patch(&target.path, &name, body, PatchOptions { manager, is_status, is_apply, is_dry_run })
        }
        _ => return status(405, "method not allowed", None),
    };
    match result.map(|object| Selection::new(target, query, metadata_only).project(&object)) {
        Ok(object) => json_response(if *method == Method::POST { 201 } else { 200 }, &object),
        Err(WriteError::NotFound) => match (store.collections.get(&target.path), &target.name) {
            (Some(collection), Some(name)) => missing(collection, name),
            _ => plain(404, "404 page not found"),
        },
        Err(WriteError::Exists) => status(409, "already exists", None),
        Err(WriteError::Conflict) => status(409, "the object has been modified", None),
        Err(WriteError::Invalid(why)) => status(422, why, None),
        Err(WriteError::Undeclared(field)) => status(
            500,
            &format!("failed to create typed patch object (x): {field}: field not declared in schema"),
            None,
        ),
    }
}

fn event(kind: &str, object: &Value) -> Bytes {
    format!("{{\"type\":\"{kind}\",\"object\":{object}}}\n").into()
}

fn bookmark(collection: &Collection, version: u64, ends: bool) -> Bytes {
    let mut metadata = json!({"resourceVersion": version.to_string()});
    if ends {
        metadata["annotations"] = json!({"k8s.io/initial-events-end": "true"});
    }
    let (kind, api_version) = (collection.resource.kind, collection.resource.api_version);
    event("BOOKMARK", &json!({"kind": kind, "apiVersion": api_version, "metadata": metadata}))
}

fn stream(chunks: impl futures::Stream<Item = io::Result<Bytes>> + Send + 'static) -> Response {
    let mut response = Response::new(Body::from_stream(chunks.boxed()));
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/json"));
    response
}

fn status(code: u16, message: &str, retry_after: Option<u32>) -> Response {
    let reason = match code {
        401 => "Unauthorized",
        403 => "Forbidden",
        404 => "NotFound",
        409 if message.starts_with("already") => "AlreadyExists",
        409 => "Conflict",
        410 => "Expired",
        422 => "Invalid",
        429 => "TooManyRequests",
        _ => "InternalError",
    };
    let mut body = json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
        "message": message, "reason": reason, "code": code});
    if let Some(seconds) = retry_after {
        body["details"] = json!({"retryAfterSeconds": seconds});
    }
    json_response(code, &body)
}

/// The 404 response for a missing object. Its `details` distinguish it from that for an unknown kind.
fn missing(collection: &Collection, name: &str) -> Response {
    let Resource { api_version, plural, .. } = collection.resource;
    let group = api_version.split_once('/').map_or("", |(group, _)| group);
    let message = match group {
        "" => format!("{plural} \"{name}\" not found"),
        group => format!("{plural}.{group} \"{name}\" not found"),
    };
    let mut details = json!({"name": name, "kind": plural});
    if !group.is_empty() {
        details["group"] = json!(group);
    }
    let body = json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
        "message": message, "reason": "NotFound", "details": details, "code": 404});
    json_response(404, &body)
}

fn json_response(code: u16, body: &Value) -> Response {
    let mut response = plain(code, &body.to_string());
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/json"));
    response
}

fn plain(code: u16, text: &str) -> Response {
    let mut response = Response::new(Body::from(text.to_owned()));
    *response.status_mut() = StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response
}

fn query(text: &str) -> Query {
    let pairs = text.split('&').filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")))
        .map(|(name, value)| (unescape(name), unescape(value)))
        .collect()
}

/// Decodes percent-encoding (RFC 3986 section 2.1). As in HTML forms, `+` is a space.
fn unescape(text: &str) -> String {
    let mut octets = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let [first, tail @ ..] = rest {
        let code = tail.get(..2).and_then(|hex| u8::from_str_radix(std::str::from_utf8(hex).ok()?, 16).ok());
        match (first, code) {
            (b'%', Some(octet)) => {
                octets.push(octet);
                rest = &tail[2..];
            }
            (b'+', _) => {
                octets.push(b' ');
                rest = tail;
            }
            _ => {
                octets.push(*first);
                rest = tail;
            }
        }
    }
    String::from_utf8_lossy(&octets).into_owned()
}
