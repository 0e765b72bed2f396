//! The types through which this crate reads Kubernetes objects.
//!
//! They declare only the fields that mcdns uses. Parsers for the complete types of `k8s-openapi` would take much longer
//! to compile.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use kube::core::{DynamicObject, ListMeta, ObjectMeta};
use mcdns_crds::{Condition, federation::SecretReference};
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};

/// An object of any kind. It keeps its other fields, so it can be written back.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(bound(deserialize = "Spec: DeserializeOwned + Default, Status: DeserializeOwned + Default"))]
#[serde(bound(serialize = "Spec: Serialize, Status: Serialize + Default + PartialEq"))]
pub(crate) struct Object<Spec = Value, Status = Value> {
    #[serde(default)]
    pub(crate) metadata: ObjectMeta,
    #[serde(default, deserialize_with = "null_as_default")]
    pub(crate) spec: Spec,
    #[serde(default, deserialize_with = "null_as_default", skip_serializing_if = "is_default")]
    pub(crate) status: Status,
    #[serde(flatten)]
    other: Map<String, Value>,
}

/// One page of objects.
#[derive(Debug, Deserialize)]
#[serde(bound = "T: DeserializeOwned")]
pub(crate) struct List<T> {
    #[serde(default)]
    pub(crate) metadata: ListMeta,
    #[serde(deserialize_with = "null_as_default")]
    pub(crate) items: Vec<T>,
}

/// A status that has conditions.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Conditions {
    pub(crate) conditions: Vec<Condition>,
}

/// The `data` of a Secret or a ConfigMap.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Data {
    pub(crate) data: BTreeMap<String, String>,
}

/// The `spec` of a KubeFedCluster.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Connection {
    pub(crate) api_endpoint: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ca_bundle: Option<String>,
    #[serde(rename = "disabledTLSValidations", skip_serializing_if = "Option::is_none")]
    pub(crate) disabled_tls_validations: Option<Vec<String>>,
    #[serde(rename = "proxyURL", skip_serializing_if = "Option::is_none")]
    pub(crate) proxy_url: Option<String>,
    pub(crate) secret_ref: SecretReference,
}

/// The status of a TokenReview, or of a review of access.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ReviewStatus {
    pub(crate) allowed: bool,
    pub(crate) authenticated: bool,
    pub(crate) user: User,
}

/// The user that a token stands for.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct User {
    pub(crate) username: Option<String>,
    pub(crate) uid: Option<String>,
    pub(crate) groups: Option<Vec<String>>,
    pub(crate) extra: Option<BTreeMap<String, Vec<String>>>,
}

impl<Spec, Status> Object<Spec, Status> {
    pub(crate) fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    pub(crate) fn namespace(&self) -> &str {
        self.metadata.namespace.as_deref().unwrap_or_default()
    }

    pub(crate) fn uid(&self) -> &str {
        self.metadata.uid.as_deref().unwrap_or_default()
    }

    pub(crate) fn resource_version(&self) -> &str {
        self.metadata.resource_version.as_deref().unwrap_or_default()
    }

    pub(crate) fn annotation(&self, key: &str) -> Option<&str> {
        self.metadata.annotations.as_ref()?.get(key).map(String::as_str)
    }

    pub(crate) fn is_being_deleted(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }
}

impl Data {
    /// Returns a value of a Secret.
    pub(crate) fn decode(&self, key: &str) -> Option<String> {
        String::from_utf8(BASE64.decode(self.data.get(key)?.as_bytes()).ok()?).ok()
    }
}

impl Connection {
    pub(crate) fn of(cluster: &DynamicObject) -> Self {
        view::<Object<Self>>(&cluster.data).spec
    }
}

/// Reads JSON as a `T`. The API server has checked the types of its fields, so one that does not fit counts as empty.
pub(crate) fn view<T: DeserializeOwned + Default>(value: &Value) -> T {
    T::deserialize(value).unwrap_or_default()
}

fn null_as_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(deserializer: D) -> Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
