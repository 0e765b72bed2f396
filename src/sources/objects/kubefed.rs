//! Parsers for the KubeFed kinds, and for DNSEndpoint, which external-dns shares.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
};

use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, DomainFact, EndpointEntry, ForeignRrset, IngressRecordFact, LabelOperator,
    LabelRequirement, LabelSelector, PlacementFact, RecordId, Resource, Routing, ServiceRecordFact, Unreadable,
    check::{Reason, shorten},
    collections::CollectBTree as _,
    site::config::REMOTE_RECORD_LABEL,
};

use super::{
    domain_rules,
    field::FieldError,
    names::check_namespace,
    parser::{Input, Parsed, load_balancer, optional_text, time},
    unknown::is_typo,
    wire,
};

/// Parses a Domain.
pub(super) fn domain(input: &mut Input<'_>) -> Parsed {
    let domain: wire::Domain = input.body.read("")?;
    for (index, namespace) in domain.allowed_namespaces.iter().flatten().enumerate() {
        input.warnings.extend(check_namespace(&format!("allowedNamespaces[{index}]"), namespace).err());
    }
    input.warnings.extend(domain_rules::pruned(input.body));
    Ok(Some(Resource::Domain(Box::new(DomainFact {
        domain: domain.domain.ok_or_else(|| {
            FieldError::missing("domain")
                .help("add the zone's name, for example `domain: example.com` (there is no spec)")
        })?,
        refused: None,
        name_server: domain.name_server.filter(|name| !name.is_empty()),
        allowed_namespaces: domain
            .allowed_namespaces
            .map(|namespaces| namespaces.into_iter().map(Into::into).collect()),
        release: release(input.meta),
    }))))
}

/// Parses a KubeFedCluster.
pub(super) fn cluster(input: &mut Input<'_>) -> Parsed {
    let cluster: wire::Cluster<'_> = input.body.read("")?;
    let status = cluster.status.unwrap_or_default();
    let conditions = status.conditions.unwrap_or_default();
    for (index, condition) in conditions.iter().enumerate() {
        let status = condition.status.as_ref().map_or("", wire::Text::as_str);
        for (field, text, known) in
            [("type", condition.kind.as_str(), ["Ready", "Offline"]), ("status", status, ["True", "False"])]
        {
            if let Some(intended) = known.into_iter().find(|known| is_typo(text, known)) {
                let error = FieldError::new(
                    Reason::IneffectiveField,
                    format!("status.conditions[{index}].{field}"),
                    format!("`{text}` has no effect"),
                );
                input.warnings.push(error.help(format!("did you mean `{intended}`?")));
            }
        }
    }
    let mut condition = |kind: &str| {
        let (index, found) = conditions.iter().enumerate().find(|(_, condition)| condition.kind.as_str() == kind)?;
        let since = found.last_transition_time.as_ref();
        Some(Condition {
            status: match found.status.as_ref().map(wire::Text::as_str) {
                Some("True") => ConditionStatus::True,
                Some("False") => ConditionStatus::False,
                _ => ConditionStatus::Unknown,
            },
            since: time(since, &format!("status.conditions[{index}].lastTransitionTime"), input.warnings),
            reason: found.reason.as_ref().and_then(optional_text),
        })
    };
    let unreadable = Unreadable::BY_KIND.iter().filter_map(|&(kind, condition)| {
        let is_true = |one: &&wire::Condition<'_>| {
            one.kind.as_str() == condition && one.status.as_ref().is_some_and(|status| status.as_str() == "True")
        };
        let text = |text: &Option<wire::Text<'_>>| text.as_ref().and_then(optional_text).unwrap_or_default();
        let found = conditions.iter().find(is_true)?;
        Some((kind, Unreadable { reason: text(&found.reason), message: text(&found.message) }))
    });
    let unreadable = unreadable.collect();
    Ok(Some(Resource::Cluster(Box::new(ClusterFact {
        ready: condition("Ready"),
        offline: condition("Offline"),
        region: status.region.as_ref().and_then(optional_text),
        availability_zones: status.zones.unwrap_or_default().iter().map(|zone| zone.as_str().into()).collect(),
        unreadable,
        ..cluster_metadata(input)
    }))))
}

/// Returns a cluster with the fields that come from labels and annotations.
pub(super) fn cluster_metadata(input: &Input<'_>) -> ClusterFact {
    // Any value except `false` cordons the cluster, so the value can state a reason.
    let cordon = input.meta.annotations.as_ref().and_then(|annotations| annotations.cordon.as_deref());
    ClusterFact {
        cordoned: cordon.is_some_and(|value| value != "false"),
        cordon_reason: cordon.filter(|value| !matches!(*value, "" | "true" | "false")).map(Into::into),
        labels: input.meta.labels.as_ref().map_or_default(to_map),
        release: release(input.meta),
        check: input.meta.annotations.as_ref().and_then(|one| one.check.as_deref()).map(|url| url.trim().into()),
        is_host: input.meta.annotations.as_ref().is_some_and(|one| one.in_cluster.as_deref() == Some("true")),
        ..ClusterFact::default()
    }
}

/// Parses a ServiceDNSRecord.
pub(super) fn service_record(input: &mut Input<'_>) -> Parsed {
    let record: wire::WithSpec<wire::ServiceRecordSpec<'_>> = input.body.read_fast("")?;
    // The CRD requires `spec.domainRef`, but `spec` itself is optional. A record without `spec` is valid and refers to
    // no Domain.
    let Some(spec) = record.spec else {
        return Ok(Some(Resource::ServiceRecord(Box::default())));
    };
    let domain_ref = spec.domain_ref.ok_or_else(|| {
        FieldError::missing("spec.domainRef").help("add the name of a Domain, for example `domainRef: galactic`")
    })?;
    Ok(Some(Resource::ServiceRecord(Box::new(ServiceRecordFact {
        domain_ref: domain_ref.as_str().into(),
        ttl: spec.record_ttl.unwrap_or(0),
        dns_prefix: spec.dns_prefix.unwrap_or_default(),
        external_name: spec.external_name.unwrap_or_default(),
        allow_without_endpoints: spec.allow_service_without_endpoints.unwrap_or(false),
    }))))
}

/// Parses an IngressDNSRecord.
pub(super) fn ingress_record(input: &mut Input<'_>) -> Parsed {
    let record: wire::WithSpec<wire::IngressRecordSpec> = input.body.read("")?;
    let spec = record.spec.unwrap_or_default();
    Ok(Some(Resource::IngressRecord(IngressRecordFact {
        hosts: spec.hosts.unwrap_or_default(),
        ttl: spec.record_ttl.unwrap_or(0),
    })))
}

/// Parses the placement of a federated object.
pub(super) fn placement(input: &mut Input<'_>) -> Parsed {
    let object: wire::WithSpec<wire::FederatedSpec<'_>> = input.body.read("")?;
    let placement = object.spec.unwrap_or_default().placement.unwrap_or_default();
    let named = |names: Vec<wire::ClusterReference<'_>>| names.iter().map(|item| item.name.as_str().into()).collect();
    let listed = |names: Vec<wire::Text<'_>>| names.iter().map(|name| name.as_str().into()).collect();
    let clusters: Option<Vec<Arc<str>>> = placement.clusters.map(named).or_else(|| placement.cluster_names.map(listed));
    let selector = placement.cluster_selector.map(|one| selector("spec.placement.clusterSelector", one)).transpose()?;
    Ok(Some(Resource::Placement(PlacementFact { clusters, selector })))
}

/// Parses a FederatedServiceStatus.
pub(super) fn service_status(input: &mut Input<'_>) -> Parsed {
    let object: wire::ServiceStatuses<'_> = input.body.read("")?;
    let clusters = object.cluster_status.unwrap_or_default();
    Ok(Some(Resource::ServiceStatus(
        clusters.into_iter().map(|entry| (entry.cluster_name.as_str().into(), load_balancer(entry.status))).collect(),
    )))
}

/// Parses a DNSEndpoint. Skips those that mcdns has itself generated for the record objects of a linked site.
pub(super) fn dns_endpoint(input: &mut Input<'_>) -> Parsed {
    if input.label(REMOTE_RECORD_LABEL).is_some() && RecordId::of_system_endpoint(input.name).is_some() {
        return Ok(None);
    }
    let object: wire::WithSpec<wire::EndpointSpec> = input.body.read_fast("")?;
    let endpoints = object.spec.unwrap_or_default().endpoints.unwrap_or_default();
    let entries = endpoints.into_iter().enumerate().filter_map(|(index, item)| {
        let item = item?;
        let mut routing = Routing { set_identifier: item.set_identifier.unwrap_or_default(), ..Routing::default() };
        for (position, property) in item.provider_specific.unwrap_or_default().into_iter().enumerate() {
            // If a property is repeated, use the first value, as external-dns does.
            match routing.properties.entry(property.name.unwrap_or_default()) {
                Entry::Vacant(entry) => _ = entry.insert(property.value.unwrap_or_default()),
                Entry::Occupied(entry) => {
                    let field = format!("spec.endpoints[{index}].providerSpecific[{position}]");
                    let message = format!("`{}` is set twice; the first value is used", shorten(entry.key()));
                    input.warnings.push(FieldError::invalid(field, message).help("keep one of them"));
                }
            }
        }
        let rrset = ForeignRrset {
            owner: item.dns_name.unwrap_or_default(),
            record_type: item.record_type.unwrap_or_default(),
            targets: item.targets.unwrap_or_default(),
            ttl: item.record_ttl.unwrap_or(0),
        };
        Some(EndpointEntry { rrset, routing })
    });
    Ok(Some(Resource::DnsEndpoint(entries.collect())))
}

/// Converts the label selector at `path`.
pub(super) fn selector(path: &str, selector: wire::Selector<'_>) -> Result<LabelSelector, FieldError> {
    let mut requirements: Vec<LabelRequirement> = to_map(&selector.match_labels.unwrap_or_default())
        .into_iter()
        .map(|(key, value)| LabelRequirement { key, operator: LabelOperator::In, values: vec![value] })
        .collect();
    for (index, requirement) in selector.match_expressions.unwrap_or_default().into_iter().enumerate() {
        let field = |name: &str| format!("{path}.matchExpressions[{index}].{name}");
        let operator = match requirement.operator.as_str() {
            "In" => LabelOperator::In,
            "NotIn" => LabelOperator::NotIn,
            "Exists" => LabelOperator::Exists,
            "DoesNotExist" => LabelOperator::DoesNotExist,
            other => {
                let message = format!("\"{}\" is not a valid operator", shorten(other));
                return Err(
                    FieldError::invalid(field("operator"), message).help("write In, NotIn, Exists or DoesNotExist")
                );
            }
        };
        let values = requirement.values.unwrap_or_default();
        let wants_values = matches!(operator, LabelOperator::In | LabelOperator::NotIn);
        if wants_values && values.is_empty() {
            let message = format!("{} needs at least one value", requirement.operator.as_str());
            return Err(FieldError::invalid(field("values"), message).help("add the values, or use Exists"));
        }
        if !wants_values && !values.is_empty() {
            let message = format!("{} takes no values", requirement.operator.as_str());
            return Err(FieldError::invalid(field("values"), message).help("leave `values` out, or use In or NotIn"));
        }
        requirements.push(LabelRequirement { key: requirement.key, operator, values });
    }
    Ok(LabelSelector { requirements })
}

fn to_map(labels: &wire::Labels<'_>) -> BTreeMap<String, String> {
    labels.0.iter().map(|(key, value)| (key.as_str().to_owned(), value.as_str().to_owned())).collect_btree()
}

fn release(meta: &wire::Meta<'_>) -> Option<String> {
    meta.annotations.as_ref()?.release.clone()
}
