//! Converts a parsed TrafficPolicy back to its `spec`. The status keeps that in `lastValid`, as the fallback after an
//! invalid edit.

use mcdns_config::parse::show_duration;
use mcdns_crds::{
    LabelSelector, LabelSelectorRequirement,
    policy::{ClientMatchSpec, ClientRuleSpec, FailoverSpec, HealthCheckSpec, PinSpec, PolicySpec, ReadinessSpec},
    traffic::{self as api, format_time},
};
use mcdns_model::{
    LabelOperator, LabelRequirement, RecordId,
    collections::CollectBTree as _,
    traffic::{
        Affinity, CheckPolicy, ClientRule, ExternalTarget, Failback, FailoverPolicy, Policy, Protocol, ReadinessPolicy,
        Tier, Weights, WhenNone,
    },
};
use serde_json::{Value, json};

/// Returns a `spec` that is parsed as this policy.
pub(super) fn policy_spec(policy: &Policy) -> Value {
    let Policy {
        targets,
        ttl,
        readiness,
        health_check,
        max_stale,
        failover,
        proximity,
        weights,
        affinity,
        max_addresses,
        external_targets,
        client_rules,
        last_valid: _,
    } = policy;
    let target = |one: &RecordId| api::TargetRef { kind: one.kind_name().to_owned(), name: one.name.name.to_string() };
    let max_stale = max_stale.map(show_duration);
    json!(PolicySpec {
        affinity: (*affinity == Affinity::ClientSubnet).then(|| "ClientSubnet".to_owned()),
        client_rules: client_rules.iter().map(client_rule).collect(),
        external_targets: external_targets.iter().map(external_target).collect(),
        failover: (*failover != FailoverPolicy::default()).then(|| failover_spec(failover)),
        health_check: health_check.as_deref().map(|one| HealthCheckSpec { max_stale, ..check(one) }),
        max_addresses: max_addresses.map(|most| most.get().into()),
        proximity: proximity.then_some(api::Proximity {}),
        readiness: (*readiness != ReadinessPolicy::default()).then(|| readiness_spec(*readiness)),
        target_refs: targets.iter().map(target).collect(),
        ttl: ttl.map(Into::into),
        weights: weights.as_ref().map(|weights| match weights {
            Weights::ReadyEndpoints =>
                api::Weights { from: Some("ReadyEndpoints".to_owned()), ..api::Weights::default() },
            Weights::Static(weights) => api::Weights {
                clusters: weights.iter().map(|(name, weight)| (name.to_string(), i64::from(*weight))).collect_btree(),
                from: None,
            },
        }),
    })
}

fn client_rule(rule: &ClientRule) -> ClientRuleSpec {
    let clients = ClientMatchSpec {
        continents: rule.clients.continents.iter().map(|continent| continent.code().to_owned()).collect(),
        countries: rule.clients.countries.iter().map(|country| country.code().to_owned()).collect(),
        networks: rule.clients.networks.iter().map(ToString::to_string).collect(),
    };
    let when_down = rule.is_strict().then(|| "Stay".to_owned());
    ClientRuleSpec { clients, name: rule.name.to_string(), to: tier(&rule.to), when_down }
}

fn failover_spec(failover: &FailoverPolicy) -> FailoverSpec {
    let FailoverPolicy { tiers, min_healthy_percent, failback_delay, failback, resume, pin } = failover;
    let resume: Vec<&str> = resume.iter().map(AsRef::as_ref).collect();
    FailoverSpec {
        failback: (*failback == Failback::Manual).then(|| "Manual".to_owned()),
        failback_delay: Some(show_duration(*failback_delay)),
        min_healthy_percent: Some((*min_healthy_percent).into()),
        pin: pin.as_ref().map(|pin| PinSpec { cluster: pin.cluster.to_string(), time: format_time(pin.time.0) }),
        resume: (!resume.is_empty()).then(|| resume.join(",")),
        tiers: tiers.iter().map(tier).collect(),
    }
}

fn readiness_spec(ReadinessPolicy { min_endpoints, when_none }: ReadinessPolicy) -> ReadinessSpec {
    let when_none = when_none.map(|choice| match choice {
        WhenNone::Keep => "Keep".to_owned(),
        WhenNone::Deny => "Deny".to_owned(),
    });
    ReadinessSpec { min_endpoints: min_endpoints.map(|count| count.get().into()), when_none }
}

fn check(check: &CheckPolicy) -> HealthCheckSpec {
    let is_http = matches!(check.protocol, Protocol::Http | Protocol::Https);
    let statuses = check.expected_statuses.iter().map(|(first, last)| format!("{first}-{last}"));
    HealthCheckSpec {
        ca: check.ca.as_deref().map(Into::into),
        expected_statuses: is_http.then(|| statuses.collect()),
        failure_threshold: Some(check.failure_threshold.into()),
        host: check.host.clone(),
        insecure_skip_verify: check.insecure_skip_verify.then_some(true),
        interval: Some(show_duration(check.interval)),
        max_stale: None,
        path: is_http.then(|| check.path.clone()),
        port: Some(check.port.into()),
        protocol: Some(check.protocol.to_string()),
        retry_interval: check.retry_interval.map(show_duration),
        service: (!check.service.is_empty()).then(|| check.service.clone()),
        success_threshold: Some(check.success_threshold.into()),
        timeout: Some(show_duration(check.timeout)),
        tls: check.tls.then_some(true),
    }
}

fn tier(Tier { clusters, regions, cluster_selector }: &Tier) -> api::Tier {
    let requirement = |LabelRequirement { key, operator, values }: &LabelRequirement| {
        let operator = match operator {
            LabelOperator::In => "In",
            LabelOperator::NotIn => "NotIn",
            LabelOperator::Exists => "Exists",
            LabelOperator::DoesNotExist => "DoesNotExist",
        };
        LabelSelectorRequirement { key: key.clone(), operator: operator.to_owned(), values: values.clone() }
    };
    api::Tier {
        cluster_selector: cluster_selector.as_ref().map(|selector| LabelSelector {
            match_expressions: selector.requirements.iter().map(requirement).collect(),
            ..LabelSelector::default()
        }),
        clusters: clusters.iter().map(ToString::to_string).collect(),
        regions: regions.iter().map(ToString::to_string).collect(),
    }
}

fn external_target(target: &ExternalTarget) -> api::ExternalTarget {
    api::ExternalTarget {
        addresses: target.addresses.iter().map(ToString::to_string).collect(),
        availability_zone: target.availability_zone.as_deref().map(Into::into),
        name: target.name.to_string(),
        region: target.region.as_deref().map(Into::into),
        weight: target.weight.map(Into::into),
    }
}
