//! The DNSEndpoints of discovered workloads.
//!
//! One DNSEndpoint holds all names of a workload. It is in the system namespace, because the host may not have the
//! workload's own, and is called `mcdns.KIND.NAMESPACE.NAME`. That name alone marks it as output.

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use crate::{
    discovery::{WorkloadKind, WorkloadRef},
    model::{Fact, ForeignRrset, Kind, Model, NamespacedName, ObjectKey, RecordKey, RecordKind},
};

/// The longest name of an object. Only shortened names have this length, so they cannot collide with others.
const MAX_NAME: usize = 253;
/// The hexadecimal digits at the end of a shortened name.
const HASH_DIGITS: usize = 32;
/// The family of [`ObjectKey::as_stand_in`].
const STAND_IN: &str = "written";

impl WorkloadRef {
    /// Returns the name of its DNSEndpoint in the system namespace.
    pub fn endpoint_name(&self) -> String {
        let NamespacedName { namespace, name } = &self.name;
        let mut text = format!("mcdns.{}.{namespace}.{name}", self.kind.as_str().to_ascii_lowercase());
        if text.len() >= MAX_NAME {
            let hash = HEXLOWER.encode(&Sha256::digest(&text)[..HASH_DIGITS / 2]);
            text.truncate(text.floor_char_boundary(MAX_NAME - HASH_DIGITS));
            text.push_str(&hash);
        }
        text
    }

    /// Parses a [`WorkloadRef::endpoint_name`]. A shortened name gives only the beginning of the workload's name.
    pub fn of_endpoint(endpoint: &str) -> Option<Self> {
        let text = if endpoint.len() == MAX_NAME { endpoint.get(..MAX_NAME - HASH_DIGITS)? } else { endpoint };
        let (kind, rest) = text.strip_prefix("mcdns.")?.split_once('.')?;
        let kind = WorkloadKind::ALL.into_iter().find(|other| other.as_str().eq_ignore_ascii_case(kind))?;
        let (namespace, name) = rest.split_once('.')?;
        Some(Self { kind, name: NamespacedName::new(namespace, name) })
    }
}

impl ObjectKey {
    /// For the DNSEndpoint of a discovered workload, returns a key under which it does count as input. Commands that
    /// cannot read members show it in place of the workload.
    pub fn as_stand_in(&self) -> Option<Self> {
        let name = self.plain_name().0;
        let is_output = self.kind == Kind::ForeignRrsets && self.extension_kind().is_none();
        (is_output && WorkloadRef::of_endpoint(name).is_some()).then(|| Self::foreign(&self.namespace, name, STAND_IN))
    }
}

/// Whether the DNSEndpoint that the model stores under this name is the output of a discovered workload.
pub(in crate::model) fn is_discovered_output(name: &str) -> bool {
    let (name, family) = name.split_once('@').unwrap_or((name, ""));
    family != STAND_IN && WorkloadRef::of_endpoint(name).is_some()
}

impl Model {
    /// Returns all records of the workload of a discovered record. Any other record stands for itself.
    pub(crate) fn records_of(&self, record: &RecordKey) -> Vec<RecordKey> {
        let Some((workload, _)) = record.discovered() else { return vec![record.clone()] };
        let levels = Some(workload.record(None)).filter(|key| self.discovered.contains_key(key));
        self.discovered_from(workload.record(Some(""))).cloned().chain(levels).collect()
    }

    /// Returns the discovered records whose names are in the DNSEndpoint with this name.
    pub(crate) fn records_in_endpoint(&self, endpoint: &str) -> Vec<RecordKey> {
        let Some(workload) = WorkloadRef::of_endpoint(endpoint) else { return Vec::new() };
        if endpoint.len() < MAX_NAME {
            return self.records_of(&workload.record(None));
        }
        let similar = [RecordKind::Ingress, RecordKind::Service]
            .into_iter()
            .flat_map(|kind| self.discovered_from(RecordKey { kind, name: workload.name.clone() }));
        let is_in = |key: &&RecordKey| key.discovered().is_some_and(|(one, _)| one.endpoint_name() == endpoint);
        similar.filter(is_in).cloned().collect()
    }

    /// Returns the discovered records whose keys begin with `prefix`.
    fn discovered_from(&self, prefix: RecordKey) -> impl Iterator<Item = &RecordKey> {
        self.discovered.range(prefix.clone()..).map(|(key, _)| key).take_while(move |RecordKey { kind, name }| {
            *kind == prefix.kind && name.namespace == prefix.name.namespace && name.name.starts_with(&*prefix.name.name)
        })
    }

    /// Returns the workloads that are known only by [`ObjectKey::as_stand_in`], each with its entries.
    pub(crate) fn stand_ins(&self) -> impl Iterator<Item = (WorkloadRef, &[ForeignRrset])> {
        self.foreign.iter().filter_map(|(key, object)| match (key.name.split_once('@')?, &object.fact) {
            ((name, STAND_IN), Fact::ForeignRrsets(entries)) => Some((WorkloadRef::of_endpoint(name)?, &entries[..])),
            _ => None,
        })
    }

    /// Returns the objects read for discovery that contain a text, such as a host name. This visits all of them.
    pub(crate) fn objects_mentioning(&self, text: &str) -> Vec<ObjectKey> {
        let quoted = [format!("\"{text}\""), format!("\"{text}.\"")];
        let mentions = |fact: &Fact| {
            let Fact::ForeignRrsets(entries) = fact else { return false };
            entries.iter().flat_map(|entry| &entry.targets).any(|json| quoted.iter().any(|one| json.contains(one)))
        };
        let mut keys = Vec::new();
        for ((kind, scope), objects) in self.extensions.iter().filter(|((kind, _), _)| kind.is_discovered()) {
            let found = objects.iter().filter(|(_, (object, _))| mentions(&object.fact));
            keys.extend(found.map(|(name, _)| kind.key(scope.clone(), &name.namespace, &name.name)));
        }
        keys
    }
}
