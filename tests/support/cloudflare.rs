//! A fake of the part of Cloudflare's API that external-dns uses, with one zone. Like a zone without an Enterprise
//! plan, it rejects TTLs below 60 s, except 1 for "automatic". It also rejects a CNAME at a name with addresses or
//! another CNAME, and any record content that a test specifies.

#![allow(clippy::missing_panics_doc, reason = "tests fail by panicking")]

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{SocketAddr, TcpListener},
    sync::{Arc, Mutex},
};

use axum::{
    Router,
    http::{Method, StatusCode, Uri, header},
};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

/// A running API, which ends when it is dropped.
#[derive(Debug)]
pub struct Cloudflare {
    address: SocketAddr,
    zone: Arc<Mutex<Zone>>,
    _runtime: Runtime,
}

#[derive(Debug, Clone, Default)]
struct Zone {
    records: BTreeMap<String, Value>,
    last_id: u64,
    refused: Vec<String>,
    quota: Option<usize>,
    /// The names that have lost their last record.
    emptied: BTreeSet<String>,
    interrupted: BTreeSet<String>,
}

impl Cloudflare {
    /// Listens on loopback.
    pub fn start(apex: &'static str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        listener.set_nonblocking(true).expect("a socket");
        let (address, zone) = (listener.local_addr().expect("an address"), Arc::<Mutex<Zone>>::default());
        let shared = zone.clone();
        let router = Router::new().fallback(move |method: Method, uri: Uri, body: String| async move {
            let body = serde_json::from_str(&body).unwrap_or_default();
            let (status, body) = match shared.lock().expect("a zone").call(apex, &method, &uri, &body) {
                Ok(result) => (StatusCode::OK, json!({"success": true, "errors": [], "result": result})),
                Err(why) => {
                    (StatusCode::BAD_REQUEST, json!({"success": false, "errors": [{"code": 9021, "message": why}]}))
                }
            };
            (status, [(header::CONTENT_TYPE, "application/json")], body.to_string())
        });
        let runtime = Runtime::new().expect("a runtime");
        runtime.spawn(async { axum::serve(tokio::net::TcpListener::from_std(listener)?, router).await });
        Self { address, zone, _runtime: runtime }
    }

    /// The environment variables that point external-dns at this server.
    pub fn variables(&self) -> [(&str, String); 2] {
        [("CLOUDFLARE_BASE_URL", format!("http://{}/", self.address)), ("CF_API_TOKEN", "token".to_owned())]
    }

    /// Refuses records with this content from now on, as Cloudflare refuses a private address for a proxied name.
    pub fn refuse(&self, content: &str) {
        self.zone.lock().expect("a zone").refused.push(content.to_owned());
    }

    /// Sets the record quota to the current number of records, so that further records are rejected.
    pub fn fill_quota(&self) {
        let mut zone = self.zone.lock().expect("a zone");
        zone.quota = Some(zone.records.len());
    }

    /// The names that had an outage: a DELETE request removed their last record, or one batch emptied them and a later
    /// request recreated them.
    pub fn interrupted(&self) -> BTreeSet<String> {
        self.zone.lock().expect("a zone").interrupted.clone()
    }

    /// The names that have records.
    pub fn names(&self) -> BTreeSet<String> {
        self.zone.lock().expect("a zone").names()
    }

    /// The records at a name, as `TTL content`.
    pub fn records(&self, name: &str) -> Vec<String> {
        let zone = self.zone.lock().expect("a zone");
        let records = zone.records.values().filter(|one| one["name"] == name);
        records.map(|one| format!("{} {}", one["ttl"], one["content"].as_str().unwrap_or_default())).collect()
    }
}

impl Zone {
    fn names(&self) -> BTreeSet<String> {
        self.records.values().filter_map(|one| one["name"].as_str()).map(str::to_owned).collect()
    }

    fn call(&mut self, apex: &str, method: &Method, uri: &Uri, body: &Value) -> Result<Value, &'static str> {
        let before = self.names();
        let result = self.route(apex, method, uri, body);
        let after = self.names();
        self.interrupted.extend(self.emptied.intersection(&after).cloned());
        self.emptied.extend(before.difference(&after).cloned());
        result
    }

    fn route(&mut self, apex: &str, method: &Method, uri: &Uri, body: &Value) -> Result<Value, &'static str> {
        let is_later_page =
            uri.query().unwrap_or_default().split('&').any(|one| one.starts_with("page=") && one != "page=1");
        match (method.as_str(), &uri.path().split('/').skip(2).collect::<Vec<_>>()[..]) {
            ("GET", _) if is_later_page => Ok(json!([])),
            ("GET", []) => Ok(json!([{"id": "zone", "name": apex}])),
            ("GET", [_, "dns_records"]) => Ok(self.records.values().cloned().collect()),
            ("POST", [_, "dns_records"]) => self.put(None, body),
            ("PUT", [_, "dns_records", id]) => self.put(Some(id), body),
            ("DELETE", [_, "dns_records", id]) => {
                let record = self.records.remove(*id).ok_or("no such record")?;
                if self.records.values().all(|one| one["name"] != record["name"]) {
                    self.interrupted.extend(record["name"].as_str().map(str::to_owned));
                }
                Ok(record)
            }
            ("POST", [_, "dns_records", "batch"]) => {
                let (mut next, list) = (self.clone(), |key: &str| body[key].as_array().into_iter().flatten());
                next.records.retain(|id, _| list("deletes").all(|one| one["id"] != **id));
                for record in list("puts").chain(list("posts")) {
                    next.put(record["id"].as_str(), record)?;
                }
                *self = next;
                Ok(json!({}))
            }
            _ => Err("no such route"),
        }
    }

    fn put(&mut self, id: Option<&str>, record: &Value) -> Result<Value, &'static str> {
        if record["ttl"].as_u64().is_some_and(|ttl| (2..60).contains(&ttl)) {
            return Err("the TTL must be 1, or at least 60");
        }
        if self.refused.iter().any(|content| record["content"] == **content) {
            return Err("the content is not allowed");
        }
        let conflicts = |other: &Value| {
            let types = [other, record].map(|one| one["type"].as_str().unwrap_or_default());
            other["name"] == record["name"]
                && matches!(types, ["CNAME", "A" | "AAAA" | "CNAME"] | ["A" | "AAAA", "CNAME"])
        };
        if id.is_none() && self.records.values().any(conflicts) {
            return Err("an A, AAAA or CNAME record with that host already exists");
        }
        if id.is_none() && self.quota.is_some_and(|quota| self.records.len() >= quota) {
            return Err("record quota exceeded");
        }
        self.last_id += 1;
        let (id, mut record) = (id.map_or_else(|| self.last_id.to_string(), str::to_owned), record.clone());
        record["id"] = json!(id);
        self.records.insert(id, record.clone());
        Ok(record)
    }
}
