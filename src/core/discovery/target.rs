//! The identity of discovered records.
//!
//! [`RecordKind`] is released and exhaustive, so the name of a [`RecordKey`] holds the rest: `web@Service` has the
//! three-level names of a Service, and `web@HTTPRoute/www.example.com` has one host of a route. No Kubernetes name
//! contains `@`. Only this module knows that form.

use std::{fmt, sync::Arc};

use crate::model::{NamespacedName, RecordKey, RecordKind};

/// The kind of object that users know a discovered workload by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum WorkloadKind {
    /// A Service, or its counterpart in another system.
    Service,
    /// An Ingress.
    Ingress,
    /// An HTTPRoute.
    HttpRoute,
    /// A GRPCRoute.
    GrpcRoute,
    /// A TLSRoute.
    TlsRoute,
}

/// A discovered workload. Objects of equal kind, namespace and name are one workload in all clusters and sources.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WorkloadRef {
    /// Its kind.
    pub kind: WorkloadKind,
    /// Its namespace and name.
    pub name: NamespacedName,
}

impl WorkloadKind {
    /// All kinds.
    pub const ALL: [Self; 5] = [Self::Service, Self::Ingress, Self::HttpRoute, Self::GrpcRoute, Self::TlsRoute];

    /// The Kubernetes kind.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Service => "Service",
            Self::Ingress => "Ingress",
            Self::HttpRoute => "HTTPRoute",
            Self::GrpcRoute => "GRPCRoute",
            Self::TlsRoute => "TLSRoute",
        }
    }

    /// Parses a Kubernetes kind.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str() == text)
    }
}

impl WorkloadRef {
    /// Returns the key of the record that has one host of the workload or, without a host, its three-level names.
    pub fn record(&self, host: Option<&str>) -> RecordKey {
        let (name, workload) = (&self.name.name, self.kind.as_str());
        let (kind, name) = match host {
            Some(host) => (RecordKind::Ingress, format!("{name}@{workload}/{host}")),
            None => (RecordKind::Service, format!("{name}@{workload}")),
        };
        RecordKey { kind, name: NamespacedName { namespace: Arc::clone(&self.name.namespace), name: name.into() } }
    }
}

impl fmt::Display for WorkloadRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind.as_str(), self.name)
    }
}

impl RecordKey {
    /// Whether the record is discovered, and so has no object in the host.
    pub fn is_discovered(&self) -> bool {
        split_record_name(&self.name.name).is_some()
    }

    /// Returns the workload and the host of a discovered record.
    pub fn discovered(&self) -> Option<(WorkloadRef, Option<&str>)> {
        let (name, kind, host) = split_record_name(&self.name.name)?;
        let name = NamespacedName { namespace: Arc::clone(&self.name.namespace), name: name.into() };
        Some((WorkloadRef { kind, name }, host))
    }
}

/// Splits the name of a discovered record into the workload's name, its kind and the host.
pub(crate) fn split_record_name(text: &str) -> Option<(&str, WorkloadKind, Option<&str>)> {
    let (name, rest) = text.split_once('@')?;
    let (kind, host) = rest.split_once('/').map_or((rest, None), |(kind, host)| (kind, Some(host)));
    Some((name, WorkloadKind::parse(kind)?, host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_names_its_workload_and_host() {
        let workload = WorkloadRef { kind: WorkloadKind::HttpRoute, name: NamespacedName::new("shop", "web") };
        for (host, text) in [(None, "HTTPRoute shop/web"), (Some("a.example"), "HTTPRoute shop/web (a.example)")] {
            let key = workload.record(host);
            assert_eq!(key.discovered(), Some((workload.clone(), host)));
            assert_eq!(key.to_string(), text);
        }
        assert!(!RecordKey { kind: RecordKind::Service, name: workload.name }.is_discovered());
    }
}
