//! The released methods with a [`RecordKey`]. The program uses `RecordId`.

use std::{fmt, sync::Arc};

use super::{ExtensionKind, Kind, ObjectKey, TargetRef, TrafficPolicy, split_name};
use crate::{
    NamespacedName, RecordId, RecordKey, RecordKind, Scope, WorkloadRef,
    traffic::{Drain, Policy},
};

impl RecordKey {
    /// The object key of the record itself.
    pub fn object_key(&self) -> ObjectKey {
        let kind = if self.kind == RecordKind::Service { Kind::ServiceRecord } else { Kind::IngressRecord };
        ObjectKey { scope: Scope::Host, kind, namespace: self.name.namespace.clone(), name: self.name.name.clone() }
    }

    /// The name of the DNSEndpoint of this record, in the record's namespace.
    pub fn endpoint_name(&self) -> String {
        RecordId::object(self.kind, self.name.clone()).endpoint_name().unwrap_or_default()
    }

    /// Returns the key of the record's `status.pools`.
    pub fn pools_key(&self) -> ObjectKey {
        let is_service = self.kind == RecordKind::Service;
        let kind = if is_service { ExtensionKind::ServicePools } else { ExtensionKind::IngressPools };
        kind.host_key(&self.name.namespace, &self.name.name)
    }

    /// Whether the record is discovered, and so has no object in the host.
    pub fn is_discovered(&self) -> bool {
        split_name(&self.name.name).is_some()
    }

    /// Returns the workload and the host of a discovered record.
    pub fn discovered(&self) -> Option<(WorkloadRef, Option<&str>)> {
        let (name, kind, host) = split_name(&self.name.name)?;
        Some((WorkloadRef { kind, name: NamespacedName::new(&self.name.namespace, name) }, host))
    }
}

impl fmt::Display for RecordKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        RecordId::from(self).fmt(f)
    }
}

impl WorkloadRef {
    /// Returns the key of the record that has one host of the workload or, without a host, its global, region and
    /// availability-zone names.
    pub fn record(&self, host: Option<&str>) -> RecordKey {
        (&RecordId::of_workload(self, host)).into()
    }
}

impl TargetRef {
    /// Refers to a record from within its namespace.
    pub fn to(record: &RecordKey) -> Self {
        Self { kind: record.kind, name: record.name.name.clone() }
    }

    /// Returns the kind, the name and the host as they are written in a TrafficPolicy.
    pub fn parts(&self) -> (&'static str, &str, Option<&str>) {
        let (name, host) = split_name(&self.name).map_or((&*self.name, None), |(name, _, host)| (name, host));
        (self.record(&Arc::default()).kind_name(), name, host)
    }
}

impl TrafficPolicy {
    /// Returns the records that its targets select, given its namespace.
    pub fn records<'a>(&'a self, namespace: &'a Arc<str>) -> impl Iterator<Item = RecordKey> + 'a {
        let records = self.target_refs.iter().flat_map(|target| Policy::selected_by(&target.record(namespace)));
        records.map(|record| (&record).into())
    }
}

impl Drain {
    /// Whether the drain applies to a record.
    pub fn covers(&self, record: &RecordKey) -> bool {
        self.applies_to(&record.into())
    }
}
