//! Each linked site sends copies of its configuration objects, such as Domains, to the other sites in its *report*.
//! This module recreates an object in a host cluster from such a copy.

use std::time::Duration;

use kube::core::{DynamicObject, ObjectMeta, TypeMeta};
use mcdns_crds::resources;
use mcdns_model::{
    EndpointEntry, EndpointFamily, ObjectKey, Resource, ResourceKind,
    check::causes,
    site::config::{Content, STAMP_ANNOTATION, SiteCopy},
    view::VIEW_ANNOTATION,
};
use serde_json::{Value, json};

use crate::{
    host::{ApiError, ApiPath, Host},
    objects::Object,
    traffic,
};

/// Timeout of one request.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the manifest of a copy. The manifest keeps the copy's version annotation (its `stamp`), so that linked sites
/// do not mistake the new object for a newer edit.
pub fn manifest(copy: &SiteCopy) -> Result<Value, String> {
    build(copy, ObjectMeta::default())
}

/// Builds the manifest on the metadata of an existing object, or on empty metadata.
fn build(copy: &SiteCopy, mut metadata: ObjectMeta) -> Result<Value, String> {
    let key = &copy.content.key;
    let Some((api_path, data)) = api_path_of(key).zip(body(&copy.content)) else {
        return Err(format!(
            "reports have only the placement of a {}; apply its manifest there first",
            key.kind.as_str()
        ));
    };
    metadata.namespace = Some(key.namespace.to_string());
    metadata.name = Some(key.name.to_string());
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.insert(STAMP_ANNOTATION.to_owned(), copy.stamp.annotation());
    annotations.remove(VIEW_ANNOTATION);
    if let Some(views) = &copy.content.object.views {
        annotations.insert(VIEW_ANNOTATION.to_owned(), views.iter().cloned().collect::<Vec<_>>().join(","));
    }
    let types = TypeMeta { api_version: api_path.resource.api_version.into(), kind: api_path.resource.kind.into() };
    Ok(json!(DynamicObject { types: Some(types), metadata, data }))
}

/// Creates the object, or replaces the spec of an existing copy. Its namespace must exist.
pub async fn store(client: kube::Client, copy: &SiteCopy) -> Result<(), String> {
    let host = Host::new(client);
    let key = &copy.content.key;
    let object = manifest(copy)?;
    let api_path = api_path_of(key).ok_or("sites do not share its kind")?;
    let result = match host.read::<Object>(api_path, TIMEOUT).await {
        Ok(existing) => host.replace(api_path, &build(copy, existing.metadata)?, TIMEOUT).await,
        Err(ApiError::NotFound) => host.create(api_path, &object, TIMEOUT).await,
        Err(error) => Err(error),
    };
    result.map(drop).map_err(|error| match error {
        ApiError::NotFound => format!("the namespace {} is missing; create it", key.namespace),
        other => causes(&other),
    })
}

/// Returns the API path of an object that sites share.
pub(crate) fn api_path_of(key: &ObjectKey) -> Option<ApiPath<'_>> {
    let resource = match key.kind {
        ResourceKind::Domain => resources::DOMAINS,
        ResourceKind::TrafficPolicy => resources::POLICIES,
        ResourceKind::Drain => resources::DRAINS,
        ResourceKind::ServiceRecord => resources::SERVICE_RECORDS,
        ResourceKind::IngressRecord => resources::INGRESS_RECORDS,
        ResourceKind::ServicePlacement => resources::FEDERATED_SERVICES,
        ResourceKind::IngressPlacement => resources::FEDERATED_INGRESSES,
        ResourceKind::DnsEndpoint(EndpointFamily::KubeFed) => resources::ENDPOINTS,
        ResourceKind::DnsEndpoint(EndpointFamily::ExternalDns) => resources::EXTERNAL_DNS_ENDPOINTS,
        _ => return None,
    };
    Some(ApiPath::object(resource, &key.namespace, &key.name))
}

/// Returns all fields except `apiVersion`, `kind` and `metadata`.
fn body(Content { object, rules, .. }: &Content) -> Option<Value> {
    let spec = match &object.resource {
        Resource::Domain(domain) => {
            return Some(without_defaults(json!({
                "domain": domain.domain,
                "nameServer": domain.name_server,
                "allowedNamespaces": domain.allowed_namespaces,
                "namespaceRules": rules.as_ref().map(|rules| &rules.namespace_rules),
                "reserveServiceNames": rules.as_ref().map(|rules| rules.reserve_service_names),
            })));
        }
        Resource::ServiceRecord(record) => without_defaults(json!({
            "domainRef": record.domain_ref,
            "recordTTL": record.ttl,
            "dnsPrefix": record.dns_prefix,
            "externalName": record.external_name,
            "allowServiceWithoutEndpoints": record.allow_without_endpoints,
        })),
        Resource::IngressRecord(record) => without_defaults(json!({"hosts": record.hosts, "recordTTL": record.ttl})),
        Resource::DnsEndpoint(entries) => json!({"endpoints": entries.iter().map(endpoint).collect::<Vec<_>>()}),
        other => traffic::spec_of(other)?,
    };
    Some(json!({"spec": spec}))
}

fn endpoint(EndpointEntry { rrset, routing }: &EndpointEntry) -> Value {
    let properties = routing.properties.iter().map(|(name, value)| json!({"name": name, "value": value}));
    without_defaults(json!({
        "dnsName": rrset.owner,
        "recordType": rrset.record_type,
        "recordTTL": rrset.ttl,
        "targets": rrset.targets,
        "setIdentifier": routing.set_identifier,
        "providerSpecific": (!routing.properties.is_empty()).then(|| properties.collect::<Vec<_>>()),
    }))
}

/// Removes fields that are null, zero, false or an empty string. Empty lists stay, because an empty `allowedNamespaces`
/// differs from an absent one.
fn without_defaults(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, value| ![Value::Null, json!(""), json!(0), json!(false)].contains(value));
    }
    object
}
