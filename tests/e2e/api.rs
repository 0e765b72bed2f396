//! An API server, as an administrator with a token sees it.

use std::{sync::LazyLock, time::Duration};

use http::{Method, Request};
use kube::{Client, Config, config::AuthInfo};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::wait_for;

/// What carries the clients and proxies of all scenarios.
pub static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().expect("a runtime")
});

/// How long an API server may take for one request.
///
/// The read time-out of a connection would not do: it runs while the connection is idle as well, and so ends now and
/// then a request that has just been sent on one.
const PATIENCE: Duration = Duration::from_mins(1);

/// A kind of objects, and where they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Kind {
    /// As in `apis/apps/v1`.
    pub group: &'static str,
    /// As in paths.
    pub plural: &'static str,
    /// True if its objects are in namespaces.
    pub namespaced: bool,
}

const DNS: &str = "apis/multiclusterdns.kubefed.io/v1alpha1";
const TRAFFIC: &str = "apis/mcdns.io/v1alpha1";
const CORE: &str = "api/v1";

const fn kind(group: &'static str, plural: &'static str) -> Kind {
    Kind { group, plural, namespaced: true }
}

/// Kinds that scenarios have to do with.
#[allow(missing_docs, reason = "each is named as its kind")]
pub mod kinds {
    use super::{CORE, DNS, Kind, TRAFFIC, kind};

    pub const DOMAIN: Kind = kind(DNS, "domains");
    pub const SERVICE_RECORD: Kind = kind(DNS, "servicednsrecords");
    pub const INGRESS_RECORD: Kind = kind(DNS, "ingressdnsrecords");
    pub const DNS_ENDPOINT: Kind = kind(DNS, "dnsendpoints");
    pub const TRAFFIC_POLICY: Kind = kind(TRAFFIC, "trafficpolicies");
    pub const DRAIN: Kind = kind(TRAFFIC, "drains");
    pub const SITE: Kind = kind(TRAFFIC, "sites");
    pub const SITE_REPORT: Kind = kind(TRAFFIC, "sitereports");
    pub const CLUSTER: Kind = kind("apis/core.kubefed.io/v1beta1", "kubefedclusters");
    pub const FEDERATED_SERVICE: Kind = kind("apis/types.kubefed.io/v1beta1", "federatedservices");
    pub const FEDERATED_INGRESS: Kind = kind("apis/types.kubefed.io/v1beta1", "federatedingresses");
    pub const SERVICE: Kind = kind(CORE, "services");
    pub const ENDPOINTS: Kind = kind(CORE, "endpoints");
    pub const ENDPOINT_SLICE: Kind = kind("apis/discovery.k8s.io/v1", "endpointslices");
    pub const INGRESS: Kind = kind("apis/networking.k8s.io/v1", "ingresses");
    pub const NODE: Kind = Kind { group: CORE, plural: "nodes", namespaced: false };
    pub const NAMESPACE: Kind = Kind { group: CORE, plural: "namespaces", namespaced: false };
    pub const CONFIG_MAP: Kind = kind(CORE, "configmaps");
    pub const SECRET: Kind = kind(CORE, "secrets");
    pub const SERVICE_ACCOUNT: Kind = kind(CORE, "serviceaccounts");
    pub const DNS_ENDPOINT_OF_EXTERNAL_DNS: Kind = kind("apis/externaldns.k8s.io/v1alpha1", "dnsendpoints");
    pub const EVENT: Kind = kind(CORE, "events");
    pub const LEASE: Kind = kind("apis/coordination.k8s.io/v1", "leases");
    pub const CLUSTER_ROLE: Kind =
        Kind { group: "apis/rbac.authorization.k8s.io/v1", plural: "clusterroles", namespaced: false };
    pub const CLUSTER_ROLE_BINDING: Kind =
        Kind { group: "apis/rbac.authorization.k8s.io/v1", plural: "clusterrolebindings", namespaced: false };
    pub const DEFINITION: Kind =
        Kind { group: "apis/apiextensions.k8s.io/v1", plural: "customresourcedefinitions", namespaced: false };
}

/// What an API server said that was no success.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refused {
    /// HTTP status; 0 where there was none.
    pub code: u16,
    /// What it said.
    pub message: String,
}

impl std::fmt::Display for Refused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.code, self.message)
    }
}

/// A client of one API server.
#[derive(Clone)]
pub struct Api {
    client: Client,
}

impl Api {
    /// A client of the server at `url` that trusts `authority` (DER) alone.
    pub fn new(url: &str, authority: Vec<u8>, token: &str) -> Self {
        let mut config = Config::new(url.parse().expect("a URL"));
        config.root_cert = Some(vec![authority]);
        config.connect_timeout = Some(Duration::from_secs(5));
        config.read_timeout = None;
        config.default_retry = false;
        config.auth_info = AuthInfo { token: Some(token.to_owned().into()), ..AuthInfo::default() };
        let _runtime = RUNTIME.enter();
        Self { client: Client::try_from(config).expect("a client") }
    }

    /// Any request; the answer is JSON.
    pub fn try_request(&self, method: &Method, path: &str, body: Option<&Value>) -> Result<Value, Refused> {
        // Kubernetes tells kinds of patches apart by their type alone.
        let content = match *method {
            Method::PATCH if path.contains("fieldManager=") => "application/apply-patch+yaml",
            Method::PATCH => "application/merge-patch+json",
            _ => "application/json",
        };
        let request = Request::builder().method(method).uri(path).header("content-type", content);
        let request = request.body(body.map_or_default(Value::to_string).into_bytes()).expect("a request");
        match within(self.client.request::<Value>(request))? {
            Ok(value) => Ok(value),
            Err(kube::Error::Api(status)) => Err(Refused { code: status.code, message: status.message.clone() }),
            Err(error) => Err(Refused { code: 0, message: format!("{error:?}") }),
        }
    }

    /// Any request that must succeed.
    #[track_caller]
    pub fn request(&self, method: &Method, path: &str, body: Option<&Value>) -> Value {
        match self.try_request(method, path, body) {
            Ok(value) => value,
            Err(refused) => panic!("{method} {path}: {refused}\n{}", body.map_or_default(pretty)),
        }
    }

    /// True if it says that it is ready.
    pub fn is_ready(&self) -> Result<(), Refused> {
        let text = self.page("/readyz")?;
        if text == "ok" { Ok(()) } else { Err(Refused { code: 0, message: text }) }
    }

    /// Its metrics, in the text format of Prometheus.
    pub fn metrics(&self) -> Result<String, Refused> {
        self.page("/metrics")
    }

    fn page(&self, path: &str) -> Result<String, Refused> {
        let request = Request::builder().uri(path).body(Vec::new()).expect("a request");
        let told = within(self.client.request_text(request))?;
        told.map_err(|error| Refused { code: 0, message: format!("{error:?}") })
    }

    /// Creates an object or makes it as given, as one manager with force. It is asked for again while there is no answer,
    /// as on a machine whose disk is busy: twice comes to the same.
    #[track_caller]
    pub fn apply(&self, kind: Kind, object: &Value) -> Value {
        let name = object["metadata"]["name"].as_str().expect("a name");
        let path = path(kind, object["metadata"]["namespace"].as_str(), Some(name));
        let path = format!("{path}?fieldManager=e2e&force=true");
        let answer =
            wait_for(&format!("{path} is answered"), || match self.try_request(&Method::PATCH, &path, Some(object)) {
                Err(silence @ Refused { code: 0, .. }) => Err(silence),
                answer => Ok(answer),
            });
        answer.unwrap_or_else(|refused| panic!("{path}: {refused}\n{}", pretty(object)))
    }

    /// Creates an object.
    pub fn try_create(&self, kind: Kind, object: &Value) -> Result<Value, Refused> {
        let path = path(kind, object["metadata"]["namespace"].as_str(), None);
        self.try_request(&Method::POST, &path, Some(object))
    }

    /// Creates an object, which may have a `generateName`.
    #[track_caller]
    pub fn create(&self, kind: Kind, object: &Value) -> Value {
        self.try_create(kind, object).unwrap_or_else(|refused| panic!("{}: {refused}\n{}", kind.plural, pretty(object)))
    }

    /// Puts an object in the place of the one of its name, whatever that was.
    #[track_caller]
    pub fn replace(&self, kind: Kind, object: &Value) -> Value {
        let name = object["metadata"]["name"].as_str().expect("a name");
        let path = path(kind, object["metadata"]["namespace"].as_str(), Some(name));
        self.request(&Method::PUT, &path, Some(object))
    }

    /// Merges into an object; into a part of it such as `status` where one is named.
    #[track_caller]
    pub fn patch(&self, kind: Kind, name: &str, part: &str, patch: &Value) -> Value {
        let (namespace, name) = split(name);
        let path = path(kind, namespace, Some(name));
        let part = if part.is_empty() { String::new() } else { format!("/{part}") };
        self.request(&Method::PATCH, &format!("{path}{part}"), Some(patch))
    }

    /// Removes an object that must be there.
    #[track_caller]
    pub fn delete(&self, kind: Kind, name: &str) {
        let (namespace, name) = split(name);
        self.request(&Method::DELETE, &path(kind, namespace, Some(name)), None);
    }

    /// An object by `name` or `namespace/name`.
    pub fn read(&self, kind: Kind, name: &str) -> Result<Value, Refused> {
        let (namespace, name) = split(name);
        self.try_request(&Method::GET, &path(kind, namespace, Some(name)), None)
    }

    /// Every object of a kind, in all namespaces.
    pub fn list(&self, kind: Kind) -> Result<Vec<Value>, Refused> {
        let list = self.try_request(&Method::GET, &path(kind, None, None), None)?;
        Ok(list["items"].as_array().cloned().unwrap_or_default())
    }

    /// Removes every object of a kind; a kind that is not there has none.
    pub fn clear(&self, kind: Kind) -> Result<(), Refused> {
        let objects = match self.list(kind) {
            Err(Refused { code: 404, .. }) => return Ok(()),
            objects => objects?,
        };
        let mut paths: Vec<String> =
            objects.iter().map(|object| path(kind, object["metadata"]["namespace"].as_str(), None)).collect();
        paths.sort_unstable();
        paths.dedup();
        for path in paths {
            self.try_request(&Method::DELETE, &path, Some(&json!({"gracePeriodSeconds": 0})))?;
        }
        Ok(())
    }

    /// A token of a `ServiceAccount`, `namespace/name`.
    #[track_caller]
    pub fn token(&self, account: &str, seconds: u32) -> String {
        let (namespace, name) = split(account);
        let path = format!("{}/token", path(kinds::SERVICE_ACCOUNT, namespace, Some(name)));
        let asked = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
            "spec": {"expirationSeconds": seconds}});
        let told = self.request(&Method::POST, &path, Some(&asked));
        told["status"]["token"].as_str().expect("a token").to_owned()
    }

    /// Has deleted namespaces go, as the controller of namespaces does, which no scenario runs.
    pub fn finish_namespaces(&self) -> Result<(), Refused> {
        let namespaces = self.list(kinds::NAMESPACE)?.into_iter();
        for mut namespace in namespaces.filter(|one| one["metadata"]["deletionTimestamp"].is_string()) {
            let name = namespace["metadata"]["name"].as_str().unwrap_or_default().to_owned();
            namespace["spec"]["finalizers"] = json!([]);
            self.try_request(&Method::PUT, &format!("/api/v1/namespaces/{name}/finalize"), Some(&namespace))?;
        }
        Ok(())
    }

    /// Makes a namespace if there is none of this name.
    #[track_caller]
    pub fn namespace(&self, name: &str) {
        self.apply(kinds::NAMESPACE, &json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}));
    }
}

/// What a request comes to, if that is known within [`PATIENCE`].
fn within<T>(request: impl Future<Output = T>) -> Result<T, Refused> {
    let told = RUNTIME.block_on(async { tokio::time::timeout(PATIENCE, request).await });
    told.map_err(|_| Refused { code: 0, message: format!("no answer within {} s", PATIENCE.as_secs()) })
}

/// An object as a person reads it.
pub fn pretty(value: &Value) -> String {
    serde_json::to_string_pretty(value).unwrap_or_default()
}

fn path(kind: Kind, namespace: Option<&str>, name: Option<&str>) -> String {
    let namespace = namespace.filter(|_| kind.namespaced).map(|namespace| format!("/namespaces/{namespace}"));
    let name = name.map(|name| format!("/{name}"));
    format!("/{}{}/{}{}", kind.group, namespace.unwrap_or_default(), kind.plural, name.unwrap_or_default())
}

/// `namespace/name` or a name alone.
fn split(name: &str) -> (Option<&str>, &str) {
    name.split_once('/').map_or((None, name), |(namespace, name)| (Some(namespace), name))
}
