//! Validates the spec of a TrafficPolicy.
//!
//! A *pool* is a cluster or an external target: the unit that failover tiers and weights refer to.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::{NonZeroU16, NonZeroU32},
    sync::Arc,
    time::Duration,
};

use mcdns_config::parse;
use mcdns_crds::{
    policy::{FailoverSpec, PinSpec, PolicySpec, ReadinessSpec},
    traffic as api,
};
use mcdns_model::{
    ClusterName, NamespacedName, RecordId, RecordKind, Resource, WorkloadKind, WorkloadRef,
    check::{Reason, shorten},
    collections::SortedMap,
    command, help, level_label,
    traffic::{
        Affinity, ExternalTarget, Failback, FailoverPolicy, Policy, ReadinessPolicy, Tier, Weights, WhenNone,
        failback::{PinId, PinRequest},
    },
};

use super::{
    check::health_check, check_length, check_unique, client_rules::client_rules, duration, each, number, one_of,
    read_spec, status::time,
};
use crate::objects::{
    field::{FieldError, Node, push_segment},
    kubefed,
    names::check_name,
    parser::{Input, Parsed},
    ttl::MAX_TTL,
};

const AFFINITIES: [(&str, Affinity); 2] = [("None", Affinity::None), ("ClientSubnet", Affinity::ClientSubnet)];
const FAILBACKS: [(&str, Failback); 2] = [("Automatic", Failback::Automatic), ("Manual", Failback::Manual)];
const WHEN_NONE: [(&str, WhenNone); 2] = [("Keep", WhenNone::Keep), ("Deny", WhenNone::Deny)];
const MAX_ENDPOINTS: u32 = 1_000_000;
const MAX_WEIGHT: u32 = 1_000_000;
/// The limit of `maxStale` and `failbackDelay`.
const MAX_DELAY: Duration = Duration::from_hours(365 * 24);

/// Parses a TrafficPolicy.
pub(in crate::objects) fn policy(input: &mut Input<'_>) -> Parsed {
    let spec: PolicySpec = read_spec(input)?;
    let targets = targets(input.namespace, &spec.target_refs)?;
    let check = spec.health_check.as_ref();
    let max_stale = check.and_then(|check| check.max_stale.as_deref());
    let external_targets = each("spec.externalTargets", &spec.external_targets, external_target)?;
    check_unique("spec.externalTargets", external_targets.iter().map(|target| &target.name))?;
    let max_addresses = spec.max_addresses.map(|most| number("spec.maxAddresses", most, 1..=u16::MAX)).transpose()?;
    let affinity = spec.affinity.map(|text| one_of("spec.affinity", &text, &AFFINITIES)).transpose()?;
    let ttl = spec.ttl.map(|ttl| number("spec.ttl", ttl, 1..=MAX_TTL)).transpose()?;
    let readiness = readiness(&spec.readiness.unwrap_or_default())?;
    let policy = Policy {
        targets,
        ttl,
        readiness,
        health_check: check.map(|check| health_check(check, input.warnings)).transpose()?.map(Arc::new),
        max_stale: duration("spec.healthCheck.maxStale", max_stale, Duration::ZERO..=MAX_DELAY)?,
        failover: failover(&spec.failover.unwrap_or_default())?,
        proximity: spec.proximity.is_some(),
        weights: spec.weights.map(|spec| weights(&spec, &external_targets)).transpose()?,
        affinity: affinity.unwrap_or_default(),
        max_addresses: max_addresses.and_then(NonZeroU16::new),
        external_targets,
        client_rules: client_rules(&spec.client_rules)?,
        last_valid: None,
    };
    if policy.failover.failback == Failback::Manual && !policy.client_rules.is_empty() {
        return Err(excluded_by_manual_failback("spec.clientRules"));
    }
    input.warnings.extend(without_effect(&policy));
    Ok(Some(Resource::TrafficPolicy(policy.into())))
}

fn targets(namespace: &str, spec: &[api::TargetRef]) -> Result<Vec<RecordId>, FieldError> {
    let field = "spec.targetRefs";
    if spec.is_empty() {
        let help = "name a workload or a record object, for example `targetRefs: [{kind: Service, name: web}]`";
        return Err(FieldError::new(Reason::MissingField, field, "is missing or empty").help(help));
    }
    let targets = each(field, spec, |field, target| {
        let name = NamespacedName::new(namespace, &target.name);
        let parsed = record_id(&format!("{field}.kind"), &target.kind, &name, None)?;
        check_name(&format!("{field}.name"), &target.name, "the name of a record").map(|()| parsed)
    })?;
    check_unique(field, &targets)?;
    Ok(targets)
}

/// Converts a reference to a ServiceDNSRecord, an IngressDNSRecord or a workload. `host` narrows a workload to one of
/// its host names. `field` is the path to report if `kind` is unknown.
pub(super) fn record_id(
    field: &str,
    kind: &str,
    name: &NamespacedName,
    host: Option<&str>,
) -> Result<RecordId, FieldError> {
    let objects = [RecordKind::Service, RecordKind::Ingress].map(|kind| RecordId::object(kind, name.clone()));
    let workloads: Vec<_> = WorkloadKind::ALL
        .iter()
        .map(|&kind| RecordId::of_workload(&WorkloadRef { kind, name: name.clone() }, host))
        .collect();
    let kinds: Vec<_> = objects.iter().chain(&workloads).map(|record| (record.kind_name(), record)).collect();
    one_of(field, kind, &kinds).cloned()
}

fn readiness(spec: &ReadinessSpec) -> Result<ReadinessPolicy, FieldError> {
    let count = spec.min_endpoints.map(|count| number("spec.readiness.minEndpoints", count, 1..=MAX_ENDPOINTS));
    let when_none = spec.when_none.as_deref().map(|text| one_of("spec.readiness.whenNone", text, &WHEN_NONE));
    Ok(ReadinessPolicy {
        min_endpoints: count.transpose()?.and_then(NonZeroU32::new),
        when_none: when_none.transpose()?,
    })
}

fn failover(spec: &FailoverSpec) -> Result<FailoverPolicy, FieldError> {
    let percent = spec.min_healthy_percent.unwrap_or(0);
    let delay = duration("spec.failover.failbackDelay", spec.failback_delay.as_deref(), Duration::ZERO..=MAX_DELAY)?;
    let failback = spec.failback.as_deref().map(|text| one_of("spec.failover.failback", text, &FAILBACKS));
    let failover = FailoverPolicy {
        tiers: each("spec.failover.tiers", &spec.tiers, tier)?,
        min_healthy_percent: number("spec.failover.minHealthyPercent", percent, 0..=100)?,
        failback_delay: delay.unwrap_or_default(),
        failback: failback.transpose()?.unwrap_or_default(),
        resume: resume(spec.resume.as_deref().unwrap_or_default())?,
        pin: spec.pin.as_ref().map(pin).transpose()?,
    };
    if failover.failback == Failback::Manual {
        if !failover.failback_delay.is_zero() {
            return Err(excluded_by_manual_failback("spec.failover.failbackDelay"));
        }
        if failover.min_healthy_percent > 0 {
            return Err(excluded_by_manual_failback("spec.failover.minHealthyPercent"));
        }
    }
    Ok(failover)
}

fn excluded_by_manual_failback(field: &str) -> FieldError {
    FieldError::invalid(field, "cannot be combined with `failback: Manual`").help("remove one of the two")
}

fn pin(spec: &PinSpec) -> Result<PinRequest, FieldError> {
    let cluster = pool_name("spec.failover.pin.cluster", &spec.cluster)?;
    let time = time("spec.failover.pin.time", &spec.time);
    let time = time.map_err(|error| error.help("write the current time, in the form 2027-01-01T10:02:11Z"))?;
    Ok(PinRequest { time, cluster })
}

/// Parses the IDs of pins, which are separated by commas.
fn resume(text: &str) -> Result<BTreeSet<PinId>, FieldError> {
    let ids = text.split(',').map(str::trim).filter(|id| !id.is_empty());
    ids.map(|id| {
        if id.len() == 6 && id.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f')) {
            return Ok(id.into());
        }
        let error = FieldError::invalid("spec.failover.resume", format!("`{}` is not the ID of a pin", shorten(id)));
        Err(error.help(help!("copy the six characters of the ID from {}, such as f3a9c7", command!("mcdns findings"))))
    })
    .collect()
}

/// Parses a set of pools: a tier, or the destination of a client rule.
pub(super) fn tier(field: &str, spec: &api::Tier) -> Result<Tier, FieldError> {
    if *spec == api::Tier::default() {
        return Err(FieldError::invalid(field, "selects no pool").help("add clusters, regions or a clusterSelector"));
    }
    let selector = spec.cluster_selector.as_ref().map(|selector| {
        let (field, text) = (format!("{field}.clusterSelector"), serde_json::json!(selector).to_string());
        kubefed::selector(&field, Node(&text).read(&field)?)
    });
    Ok(Tier {
        clusters: each(&format!("{field}.clusters"), &spec.clusters, |field, name| pool_name(field, name))?,
        regions: each(&format!("{field}.regions"), &spec.regions, |field, region| label(field, region))?,
        cluster_selector: selector.transpose()?,
    })
}

fn weights(spec: &api::Weights, external: &[ExternalTarget]) -> Result<Weights, FieldError> {
    let field = "spec.weights.clusters";
    let from = spec.from.as_deref().unwrap_or("Static");
    if one_of("spec.weights.from", from, &[("Static", false), ("ReadyEndpoints", true)])? {
        if spec.clusters.is_empty() {
            return Ok(Weights::ReadyEndpoints);
        }
        let error = FieldError::invalid(field, "cannot be combined with `from: ReadyEndpoints`");
        return Err(error.help("remove it, or write `from: Static`"));
    }
    check_length(field, spec.clusters.len())?;
    let mut weights = BTreeMap::new();
    for (name, weight) in &spec.clusters {
        let mut field = field.to_owned();
        push_segment(&mut field, &shorten(name));
        let name = if name == Weights::OTHERS { name.as_str().into() } else { pool_name(&field, name)? };
        weights.insert(name, number(&field, *weight, 0..=MAX_WEIGHT)?);
    }
    let unlisted = external.iter().filter(|target| !weights.contains_key(&target.name));
    if weights.values().copied().chain(unlisted.filter_map(|target| target.weight)).all(|weight| weight == 0) {
        let help = "give at least one pool a weight above 0, or remove spec.weights";
        return Err(FieldError::invalid(field, "all weights are 0").help(help));
    }
    Ok(Weights::Static(weights))
}

fn external_target(field: &str, spec: &api::ExternalTarget) -> Result<ExternalTarget, FieldError> {
    let field = |name: &str| format!("{field}.{name}");
    let name = pool_name(&field("name"), &spec.name)?;
    if spec.addresses.is_empty() {
        return Err(FieldError::new(Reason::MissingField, field("addresses"), "is missing or empty")
            .help("add an IPv4 or IPv6 address"));
    }
    let addresses = each(&field("addresses"), &spec.addresses, |field, text| {
        let address = parse::address(&shorten(text));
        Ok(address.map_err(|error| FieldError::invalid(field, error.message).help(error.help))?.to_canonical())
    })?;
    check_unique(&field("addresses"), &addresses)?;
    if spec.availability_zone.is_some() && spec.region.is_none() {
        return Err(FieldError::missing(field("region")).help("add the region of the availability zone"));
    }
    let label = |name: &str, text: Option<&str>| text.map(|text| label(&field(name), text)).transpose();
    Ok(ExternalTarget {
        name,
        addresses,
        region: label("region", spec.region.as_deref())?,
        availability_zone: label("availabilityZone", spec.availability_zone.as_deref())?,
        weight: spec.weight.map(|weight| number(&field("weight"), weight, 0..=MAX_WEIGHT)).transpose()?,
    })
}

/// Validates the name of a cluster or an external target.
pub(super) fn pool_name(field: &str, name: &str) -> Result<ClusterName, FieldError> {
    if name.is_empty() {
        return Err(FieldError::new(Reason::MissingField, field, "is missing or empty")
            .help("add the name of a cluster or external target"));
    }
    check_name(field, name, "the name of a cluster or external target").map(|()| name.into())
}

/// Validates a region or an availability zone.
fn label(field: &str, text: &str) -> Result<Arc<str>, FieldError> {
    level_label(text).map(|_| text.into()).ok_or_else(|| {
        FieldError::invalid(field, format!("`{}` is not a DNS label", shorten(text)))
            .help("write at most 63 letters, digits and inner hyphens, such as us-east-2")
    })
}

/// Returns warnings about valid fields that change nothing.
fn without_effect(policy: &Policy) -> Vec<FieldError> {
    let mut warnings = Vec::new();
    let mut first_tiers = SortedMap::new();
    for (index, tier) in policy.failover.tiers.iter().enumerate() {
        for cluster in &tier.clusters {
            let first = *first_tiers.entry(cluster).or_insert(index);
            if first != index {
                let message = format!("{cluster} is already in spec.failover.tiers[{first}], which takes precedence");
                let warning = FieldError::new(
                    Reason::IneffectiveField,
                    format!("spec.failover.tiers[{index}].clusters"),
                    message,
                );
                warnings.push(warning.help("keep it in one tier"));
            }
        }
    }
    warnings.extend(manual_failback_warning(policy));
    let weighted = policy.external_targets.iter().position(|target| target.weight.is_some());
    if let Some(index) = weighted.filter(|_| policy.weights.is_none()) {
        let warning =
            FieldError::new(Reason::IneffectiveField, format!("spec.externalTargets[{index}].weight"), "has no effect");
        warnings.push(warning.help("add spec.weights, or remove it"));
    }
    warnings
}

/// Warns if a manual failback has no effect, or may pin a workload that has not failed.
fn manual_failback_warning(policy: &Policy) -> Option<FieldError> {
    let field = "spec.failover.failback";
    if policy.failover.failback != Failback::Manual {
        None
    } else if policy.failover.tiers.is_empty() {
        Some(FieldError::new(Reason::IneffectiveField, field, "has no effect").help("add spec.failover.tiers"))
    } else if policy.health_check.is_none() {
        let message = "without a health check, an outage of the primary's API server pins the standby";
        Some(FieldError::new(Reason::ManualWithoutCheck, field, message).help("add spec.healthCheck"))
    } else {
        None
    }
}
