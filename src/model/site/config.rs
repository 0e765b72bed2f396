//! What linked servers tell each other about configuration objects, such as Domains and TrafficPolicies.
//!
//! Each site may have its own *copy* of an object, and the copies may differ. A *stamp* gives the spec of a copy a
//! version, so that all sites agree on which copy is the newest. A *statement* is a keyed value that a site writes to
//! its report for the other sites.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::{OwnerName, Serial};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::SiteName;
pub use crate::resource::{Content, Departure, Sharing, Stamp, Winner};
use crate::{
    DomainRules, EndpointFamily, NamespacedName, Object, ObjectKey, RecordId, Resource, ResourceKind, Scope, Timestamp,
    WorkloadRef,
    collections::SortedMap,
    stored::StoredObject,
    traffic::{HealthView, RecordHealth},
    zone_serial::HexDigest,
};

/// The annotation that holds a [`Stamp`].
pub const STAMP_ANNOTATION: &str = "mcdns.io/version";
/// The label on the DNSEndpoints that mcdns writes for another site's record objects, so that it does not read them
/// back.
pub const REMOTE_RECORD_LABEL: &str = "mcdns.io/remote-record";

/// What a statement is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Key {
    /// A configuration object.
    Object(ObjectKey),
    /// The holds that operators have released.
    Releases,
    /// The zone serial of a Domain that exists only at other sites. Only the site's own replicas use it.
    Serial(Arc<str>),
    /// The leader's health verdicts for a TrafficPolicy that exists only at other sites. Only the site's own replicas
    /// use them.
    Verdicts(NamespacedName),
}

/// What a server states about configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Statement {
    /// For [`Key::Object`].
    Object(Arc<ObjectStatement>),
    /// For [`Key::Releases`]: their checksums.
    Releases(BTreeSet<String>),
    /// For [`Key::Serial`]: the serial, the weak digest of its content in hexadecimal, and the strong digest. The
    /// report stores the strong digest outside the statements, so that older releases ignore it.
    Serial(Serial, String, #[serde(skip)] Option<HexDigest>),
    /// For [`Key::Verdicts`].
    Verdicts(Arc<Verdicts>),
}

/// The status of a TrafficPolicy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Verdicts {
    /// The health of each record, sorted.
    pub records: Vec<(RecordId, HealthView)>,
    /// The health of each record within each view. The report stores this outside the statements, so that older
    /// releases ignore it.
    #[serde(skip)]
    pub views: SortedMap<Arc<str>, Vec<RecordHealth>>,
}

/// What a server states about one object.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ObjectStatement {
    /// The copy in its host.
    pub copy: Option<SiteCopy>,
    /// The tombstones of a Drain: for each site, the stamp of its last copy that was superseded. A tombstone stays
    /// until that site has a newer copy, even if the site is unlinked.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub defeats: SortedMap<SiteName, Stamp>,
}

/// The copy of an object at one site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteCopy {
    /// Its spec, with the creation time of the oldest copy.
    pub content: Content,
    /// Its version.
    pub stamp: Stamp,
}

impl ObjectKey {
    /// Whether linked servers exchange this object.
    pub fn is_shared(&self, system_namespace: &str) -> bool {
        use ResourceKind as Kind;
        self.scope == Scope::Host
            && match self.kind {
                Kind::Domain | Kind::Drain => *self.namespace == *system_namespace,
                Kind::TrafficPolicy
                | Kind::ServiceRecord
                | Kind::IngressRecord
                | Kind::ServicePlacement
                | Kind::IngressPlacement => true,
                Kind::DnsEndpoint(EndpointFamily::KubeFed | EndpointFamily::ExternalDns) => {
                    WorkloadRef::of_endpoint(&self.name).is_none()
                }
                _ => false,
            }
    }
}

impl Object {
    /// Returns what linked sites must agree on: its contents and its views, without other metadata.
    #[must_use]
    pub fn spec(&self) -> Self {
        Self { views: self.views.clone(), ..Self::new(self.resource.clone()) }
    }

    /// Returns the other site that the object's spec comes from, if any.
    pub fn site(&self) -> Option<&SiteName> {
        self.sharing.as_ref()?.site.as_ref()
    }

    /// Whether it exists only at other sites, so that nothing can be written to it.
    pub fn is_remote(&self) -> bool {
        self.sharing.as_ref().is_some_and(|sharing| sharing.site.is_some() && sharing.displaced.is_none())
    }

    /// Returns [`Sharing::stamp`].
    pub fn stamp(&self) -> Option<&Stamp> {
        self.sharing.as_ref()?.stamp.as_ref()
    }

    /// Returns a copy of the object with this stamp.
    #[must_use]
    pub fn with_stamp(&self, stamp: Stamp) -> Self {
        let sharing = Sharing { stamp: Some(stamp), ..self.sharing.as_deref().cloned().unwrap_or_default() };
        Self { sharing: Some(sharing.into()), ..self.clone() }
    }
}

impl Stamp {
    /// Returns the lowest version that is higher than both the stamp's own version and that of the copy that superseded
    /// it.
    pub fn next_version(&self) -> i64 {
        self.lost_to.iter().map(|winner| winner.version).fold(self.version, i64::max).saturating_add(1)
    }

    /// Returns the value of [`STAMP_ANNOTATION`].
    pub fn annotation(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}

impl Content {
    /// Returns the content without the fields that concern only one host: annotations, and the notes about a refused
    /// edit.
    #[must_use]
    pub fn normalized(&self) -> Self {
        let mut object = Object { sharing: None, ..Object::clone(&self.object) };
        if let Resource::Domain(domain) = &mut object.resource {
            domain.refused = None;
            domain.release = None;
        }
        let rules = self.rules.as_deref().map(|rules| DomainRules {
            invalid: if rules.is_previous { None } else { rules.invalid.clone() },
            is_previous: false,
            ..rules.clone()
        });
        let rules = rules.filter(|rules| *rules != DomainRules::default()).map(Arc::new);
        Self { key: self.key.clone(), object: object.into(), rules }
    }

    /// Returns the hash of a normalized spec. It follows the stored format, so all releases compute the same.
    ///
    /// The hash excludes `failover.pin` and `failover.resume`. Making or ending a pin must not count as an edit, which
    /// could put a superseded copy in force.
    pub fn hash(&self) -> Arc<str> {
        let mut spec = self.object.spec();
        if let Resource::TrafficPolicy(policy) = &mut spec.resource {
            let failover = &mut Arc::make_mut(policy).failover;
            failover.pin = None;
            failover.resume.clear();
        }
        let spec = StoredObject::from(&spec);
        let digest = Sha256::digest(serde_json::to_vec(&(spec, &self.rules)).unwrap_or_default());
        data_encoding::HEXLOWER.encode(&digest[..8]).into()
    }

    /// Returns false if the engine would refuse this normalized spec regardless of which other objects exist.
    pub fn is_valid(&self) -> bool {
        let is_ttl = |ttl: i64| (0..=i32::MAX.into()).contains(&ttl);
        match &self.object.resource {
            Resource::Domain(domain) => {
                OwnerName::parse_host(&domain.domain, false).is_ok()
                    && self.rules.as_ref().is_none_or(|rules| rules.invalid.is_none())
            }
            Resource::ServiceRecord(record) => !record.domain_ref.is_empty() && is_ttl(record.ttl),
            Resource::IngressRecord(record) => is_ttl(record.ttl),
            Resource::TrafficPolicy(_) | Resource::Drain(..) | Resource::Placement(_) | Resource::DnsEndpoint(_) => {
                true
            }
            _ => false,
        }
    }

    /// Returns the content with another creation time.
    #[must_use]
    pub fn created_at(mut self, created: Option<Timestamp>) -> Self {
        if self.object.created != created {
            Arc::make_mut(&mut self.object).created = created;
        }
        self
    }
}
