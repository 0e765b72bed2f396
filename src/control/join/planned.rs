//! The manifests that `mcdns join` and `mcdns link` apply.

use std::{collections::BTreeMap, fmt};

use mcdns_crds::{
    Metadata,
    resources::{CLUSTER_ROLE_BINDINGS, CLUSTER_ROLES, ROLE_BINDINGS, ROLES, Resource},
};
use serde::Serialize;
use serde_json::{Value, json};

/// The label with the tool that manages an object, and its value.
pub(super) const MANAGED_BY: (&str, &str) = ("app.kubernetes.io/managed-by", "mcdns");

/// An object to create. Its kind decides which of the fields it has.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Planned {
    #[serde(flatten, serialize_with = "type_fields")]
    pub(crate) resource: Resource,
    pub(crate) metadata: Metadata,
    #[serde(skip_serializing_if = "Value::is_null")]
    pub(crate) spec: Value,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) rules: Vec<Rule>,
    #[serde(skip_serializing_if = "Value::is_null")]
    role_ref: Value,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) subjects: Vec<Value>,
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub(crate) secret_type: Option<&'static str>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) data: BTreeMap<&'static str, String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) string_data: BTreeMap<&'static str, String>,
}

/// A rule of a Role or a `ClusterRole`.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Rule {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) api_groups: Vec<&'static str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) resources: Vec<&'static str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) resource_names: Vec<String>,
    #[serde(rename = "nonResourceURLs", skip_serializing_if = "Vec::is_empty")]
    pub(crate) paths: Vec<&'static str>,
    pub(crate) verbs: Vec<&'static str>,
}

impl Planned {
    /// An object that has only its name and the label of mcdns.
    pub(crate) fn new(resource: Resource, namespace: Option<&str>, name: &str) -> Self {
        let labels = [(MANAGED_BY.0.to_owned(), MANAGED_BY.1.to_owned())].into();
        Self {
            resource,
            metadata: Metadata { labels, ..Metadata::named(namespace.unwrap_or_default(), name) },
            spec: Value::Null,
            rules: Vec::new(),
            role_ref: Value::Null,
            subjects: Vec::new(),
            secret_type: None,
            data: BTreeMap::new(),
            string_data: BTreeMap::new(),
        }
    }

    /// A role, and its binding to a ServiceAccount. Without a namespace, both are cluster-wide.
    pub(crate) fn grant(namespace: Option<&str>, name: &str, account: (&str, &str), rules: Vec<Rule>) -> [Self; 2] {
        let (role, binding) =
            if namespace.is_some() { (ROLES, ROLE_BINDINGS) } else { (CLUSTER_ROLES, CLUSTER_ROLE_BINDINGS) };
        let (account_namespace, account_name) = account;
        let role_ref = json!({"apiGroup": role.group, "kind": role.kind, "name": name});
        let subjects = vec![json!({"kind": "ServiceAccount", "namespace": account_namespace, "name": account_name})];
        [
            Self { rules, ..Self::new(role, namespace, name) },
            Self { role_ref, subjects, ..Self::new(binding, namespace, name) },
        ]
    }

    pub(crate) fn with_annotation(mut self, key: &str, value: impl Into<String>) -> Self {
        self.metadata.annotations.insert(key.to_owned(), value.into());
        self
    }

    pub(crate) fn with_spec(self, spec: impl Serialize) -> Self {
        Self { spec: json!(spec), ..self }
    }

    /// Makes it a Secret into which the token controller writes a token of this ServiceAccount.
    pub(crate) fn for_token_of(mut self, account: &str) -> Self {
        self.secret_type = Some("kubernetes.io/service-account-token");
        self.with_annotation("kubernetes.io/service-account.name", account)
    }

    /// The manifest.
    pub fn value(&self) -> Value {
        json!(self)
    }

    /// Its kind.
    pub fn kind(&self) -> &str {
        self.resource.kind
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.metadata.name
    }

    /// Its namespace, where the kind has one.
    pub fn namespace(&self) -> Option<&str> {
        Some(self.metadata.namespace.as_str()).filter(|namespace| !namespace.is_empty())
    }
}

/// `Kind namespace/name` or `Kind name`.
impl fmt::Display for Planned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.namespace() {
            Some(namespace) => write!(f, "{} {namespace}/{}", self.kind(), self.name()),
            None => write!(f, "{} {}", self.kind(), self.name()),
        }
    }
}

impl Rule {
    pub(crate) fn new(groups: &[&'static str], resources: &[&'static str], verbs: &[&'static str]) -> Self {
        Self { api_groups: groups.into(), resources: resources.into(), verbs: verbs.into(), ..Self::default() }
    }

    /// A rule for one kind.
    pub(crate) fn on(resource: Resource, verbs: &[&'static str]) -> Self {
        Self::new(&[resource.group], &[resource.plural], verbs)
    }

    /// The rule that lets a ServiceAccount request its own next token.
    pub(crate) fn own_token(account: &str) -> Self {
        Self::new(&[""], &["serviceaccounts/token"], &["create"]).only(account)
    }

    /// Limits it to the object with this name.
    pub(crate) fn only(self, name: &str) -> Self {
        Self { resource_names: vec![name.to_owned()], ..self }
    }
}

fn type_fields<S: serde::Serializer>(resource: &Resource, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map([("apiVersion", resource.api_version), ("kind", resource.kind)])
}
