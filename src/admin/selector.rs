//! The one syntax in which commands, the API and the console name a workload: `[KIND/][NAMESPACE/]NAME`, or one of its
//! DNS names.

use std::fmt;

use axum::http::StatusCode;
use mcdns_dns::OwnerName;
use mcdns_engine::Engine;
use mcdns_model::{RecordId, WorkloadKind, WorkloadRef};

use crate::{
    error::{ApiError, Result},
    objects::{parse_kind, parse_workload},
};

/// Selects workloads. It is displayed as an entry of a Drain's `spec.records`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selector {
    /// `None` for any kind.
    pub kind: Option<WorkloadKind>,
    /// `None` for any namespace.
    pub namespace: Option<String>,
    /// The name of the workloads, or a DNS name. It is not validated.
    pub name: String,
}

impl Selector {
    /// Parses the text alone. The first of two parts is a kind if it can be one.
    pub fn parse(text: &str) -> Self {
        let name = text.strip_suffix('.').filter(|name| !name.is_empty()).unwrap_or(text);
        let parts: Vec<&str> = name.split('/').collect();
        // A reverse name can have a slash too (RFC 2317).
        let is_reverse_name = name.to_ascii_lowercase().ends_with(".in-addr.arpa");
        let (kind, namespace, name) = match parts[..] {
            [first, name] if let Some(kind) = parse_kind(first) => (Some(kind), None, name),
            [namespace, name] if !is_reverse_name => (None, Some(namespace), name),
            [first, namespace, name] if let Some(kind) = parse_kind(first) => (Some(kind), Some(namespace), name),
            _ => (None, None, name),
        };
        Self { kind, namespace: namespace.map(str::to_owned), name: name.to_owned() }
    }

    /// Like [`Selector::parse`], but a namespace that is called like a kind takes precedence if it has the workload.
    pub(crate) fn parse_in(text: &str, engine: &Engine) -> Self {
        let parsed = Self::parse(text);
        if let (Some(_), None, Some((first, _))) = (parsed.kind, &parsed.namespace, text.split_once('/')) {
            let in_namespace = Self { kind: None, namespace: Some(first.to_owned()), name: parsed.name.clone() };
            if in_namespace.records(engine).next().is_some() {
                return in_namespace;
            }
        }
        parsed
    }

    /// Returns the record that has the DNS name, if this is one.
    pub(crate) fn owner(&self, engine: &Engine) -> Option<RecordId> {
        if self.kind.is_some() || self.namespace.is_some() {
            return None;
        }
        let name = OwnerName::parse(&self.name).ok().filter(|name| name.label_count() > 0)?;
        engine.served().find_map(|view| view.owner_of(&name))
    }

    /// Replaces a DNS name by its workload, unless a workload is called like that name.
    pub(crate) fn resolve(self, engine: &Engine) -> Self {
        match self.owner(engine) {
            Some(owner) if self.records(engine).next().is_none() => Self {
                kind: Some(owner.workload_kind()),
                namespace: Some(owner.name.namespace.to_string()),
                name: owner.name.name.to_string(),
            },
            _ => self,
        }
    }

    pub(crate) fn is_dns_name(&self, name: &str) -> bool {
        self.kind.is_none() && self.namespace.is_none() && self.name == name
    }

    pub(crate) fn matches(&self, record: &RecordId) -> bool {
        *record.name.name == *self.name
            && self.namespace.as_deref().is_none_or(|namespace| *record.name.namespace == *namespace)
            && self.kind.is_none_or(|kind| kind == record.workload_kind())
    }

    /// Whether both select some workload, and exactly the same ones.
    pub(crate) fn selects_same_as(&self, other: &Self, engine: &Engine) -> bool {
        self.name == other.name
            && self.records(engine).next().is_some()
            && self.records(engine).eq(other.records(engine))
    }

    fn records<'a>(&'a self, engine: &'a Engine) -> impl Iterator<Item = &'a RecordId> {
        engine.inspect().record_ids().filter(|record| self.matches(record))
    }

    /// Returns the one object that is meant. Without a kind, it is the workload that has names, or else a Service.
    pub fn object(&self, engine: &Engine) -> Result<WorkloadRef> {
        let mut kinds = Vec::from_iter(self.kind);
        if kinds.is_empty() {
            kinds.extend(self.records(engine).map(RecordId::workload_kind));
        }
        let kind = kinds.first().copied().unwrap_or(WorkloadKind::Service);
        if let Some(other) = kinds.iter().find(|other| **other != kind) {
            let error = ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, format!("{self} has several kinds"));
            return Err(error.help(format!("write {}/{self} or {}/{self}", kind.as_str(), other.as_str())));
        }
        parse_workload(kind.as_str(), self.namespace.as_deref().unwrap_or_default(), &self.name)
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for part in [self.kind.map(WorkloadKind::as_str), self.namespace.as_deref()].into_iter().flatten() {
            write!(f, "{part}/")?;
        }
        f.write_str(&self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_is_parsed_and_displayed_as_an_entry_of_a_drain() {
        for (text, namespace, entry) in [
            ("web", None, "web"),
            ("shop/web", Some("shop"), "shop/web"),
            ("svc/web", None, "Service/web"),
            ("ServiceDNSRecord/shop/web", Some("shop"), "Service/shop/web"),
            ("ingress/ingress/www.example.com", Some("ingress"), "Ingress/ingress/www.example.com"),
            ("www.example.com.", None, "www.example.com"),
            ("0/25.2.0.192.in-addr.arpa", None, "0/25.2.0.192.in-addr.arpa"),
            ("pod/shop/web", None, "pod/shop/web"),
            ("", None, ""),
        ] {
            let selector = Selector::parse(text);
            assert_eq!((selector.namespace.as_deref(), &*selector.to_string()), (namespace, entry), "{text}");
        }
    }
}
