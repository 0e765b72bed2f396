//! The JSON that external-dns sends and reads: endpoints and changes.
//!
//! Any field may be missing or `null`. The keys of a change request are case-insensitive, because before external-dns
//! 0.17 they were `Create`, `UpdateOld`, `UpdateNew` and `Delete`.

use std::collections::BTreeMap;

use mcdns_model::{
    ForeignRrset, Routing,
    collections::{CollectBTree as _, SortedMap},
};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

/// The media type of the protocol, exactly as external-dns compares it.
pub(super) const MEDIA_TYPE: &str = "application/external.dns.webhook+json;version=1";

/// One RRset.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Endpoint {
    #[serde(deserialize_with = "nullable", skip_serializing_if = "String::is_empty")]
    pub(super) dns_name: String,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "Vec::is_empty")]
    pub(super) targets: Vec<String>,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "String::is_empty")]
    pub(super) record_type: String,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "String::is_empty")]
    pub(super) set_identifier: String,
    #[serde(rename = "recordTTL", deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    pub(super) record_ttl: i64,
    /// Labels are passed through `/adjustendpoints` but not stored, because external-dns keeps them in its TXT
    /// registry.
    #[serde(deserialize_with = "nullable", skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) labels: BTreeMap<String, String>,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "Vec::is_empty")]
    provider_specific: Vec<Property>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Property {
    #[serde(deserialize_with = "nullable")]
    name: String,
    #[serde(deserialize_with = "nullable")]
    value: String,
}

impl Endpoint {
    /// Converts a stored RRset. The result is also valid in `spec.endpoints` of a DNSEndpoint.
    pub(super) fn new(rrset: ForeignRrset, routing: Routing) -> Self {
        Self {
            dns_name: rrset.owner,
            targets: rrset.targets,
            record_type: rrset.record_type,
            set_identifier: routing.set_identifier,
            record_ttl: rrset.ttl,
            labels: BTreeMap::new(),
            provider_specific: routing.properties.into_iter().map(|(name, value)| Property { name, value }).collect(),
        }
    }

    /// Replaces the labels.
    pub(super) fn with_labels(self, labels: BTreeMap<String, String>) -> Self {
        Self { labels, ..self }
    }

    /// Returns the set identifier and the provider-specific properties. If a property is repeated, the first value is
    /// used, as in external-dns.
    ///
    /// external-dns 0.21 does not send `aws/` properties to a webhook. Users therefore write `webhook/aws-weight`,
    /// which is mapped to `aws/weight` here.
    pub(super) fn routing(&self) -> Routing {
        let name = |name: &str| name.strip_prefix("webhook/aws-").map_or(name.to_owned(), |rest| format!("aws/{rest}"));
        let properties = self.provider_specific.iter().rev().map(|one| (name(&one.name), one.value.clone()));
        Routing { set_identifier: self.set_identifier.clone(), properties: properties.collect_btree() }
    }
}

/// Body of `POST /records`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Changes {
    pub(super) create: Vec<Endpoint>,
    pub(super) update_old: Vec<Endpoint>,
    pub(super) update_new: Vec<Endpoint>,
    pub(super) delete: Vec<Endpoint>,
}

/// Parses a list of endpoints. Each element is parsed separately, so an invalid element does not affect the others.
pub(super) fn endpoints(body: &[u8]) -> Result<impl Iterator<Item = Result<Endpoint, String>>, String> {
    let elements: Option<Vec<&RawValue>> = serde_json::from_slice(body).map_err(|error| error.to_string())?;
    let elements = elements.unwrap_or_default().into_iter().filter(|element| element.get() != "null");
    Ok(elements.map(|element| serde_json::from_str(element.get()).map_err(|error| error.to_string())))
}

impl Changes {
    /// Reads a body.
    pub(super) fn read(body: &[u8]) -> Result<Self, String> {
        let members: SortedMap<String, &RawValue> = serde_json::from_slice(body).map_err(|error| error.to_string())?;
        let mut changes = Self::default();
        for (name, value) in members {
            let list = match name.to_ascii_lowercase().as_str() {
                "create" => &mut changes.create,
                "updateold" => &mut changes.update_old,
                "updatenew" => &mut changes.update_new,
                "delete" => &mut changes.delete,
                // Ignore fields that later external-dns versions may add.
                _ => continue,
            };
            let elements: Option<Vec<Option<Endpoint>>> =
                serde_json::from_str(value.get()).map_err(|error| format!("{name}: {error}"))?;
            list.extend(elements.unwrap_or_default().into_iter().flatten());
        }
        Ok(changes)
    }
}

fn nullable<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(deserializer: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands over a reference")]
fn is_unset(number: &i64) -> bool {
    *number <= 0
}
