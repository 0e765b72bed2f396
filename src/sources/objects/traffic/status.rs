//! Parses the statuses of TrafficPolicy, Drain and record objects. The leader writes health check results and drain
//! progress there, and every replica reads them.

use mcdns_crds::{policy, traffic as api};
use mcdns_model::{
    LoadBalancerItem, NamespacedName, Resource, Timestamp,
    check::shorten,
    collections::CollectBTree as _,
    traffic::{
        AddressVerdict, DrainPhase, DrainStatus, HealthView, PolicyStatus, ReadyEndpoints, RecordHealth, ReportedPool,
        TierState,
        failback::{Pin, PinEffect, PinStatus},
    },
};
use serde::{Deserialize, de::DeserializeOwned};

use super::{number, one_of, policy::record_id};
use crate::objects::{
    auxiliary::ParsedAuxiliary,
    field::{FieldError, Node},
};

/// Parses the status of a TrafficPolicy.
pub(in crate::objects) fn policy(body: Node<'_>) -> ParsedAuxiliary {
    #[derive(Deserialize)]
    struct Object {
        metadata: Metadata,
        status: Option<policy::PolicyStatus>,
    }
    #[derive(Deserialize)]
    struct Metadata {
        namespace: Option<String>,
    }
    let Object { metadata, status } = body.read("")?;
    let (namespace, status) = (metadata.namespace.unwrap_or_default(), status.unwrap_or_default());
    let parse = |field, records: &[policy::RecordStatus]| -> Result<Vec<_>, _> {
        records.iter().map(|record| record_health(field, &namespace, record)).collect()
    };
    let pins = status.pins.iter().map(|pin| pin_status(&namespace, pin)).collect::<Result<_, _>>()?;
    let mut parsed = PolicyStatus { records: parse("status.records", &status.records)?, views: [].into(), pins };
    for view in status.views {
        parsed.views.insert(view.name.into(), parse("status.views", &view.records)?);
    }
    Ok((!parsed.is_empty()).then(|| Resource::PolicyStatus(parsed.into())))
}

/// Parses the status of a Drain.
pub(in crate::objects) fn drain(body: Node<'_>) -> ParsedAuxiliary {
    Ok(schedule(&read_status(body)?)?.map(|status| Resource::DrainStatus(status.into())))
}

/// Parses `status.pools` of a ServiceDNSRecord or an IngressDNSRecord: its addresses and ready endpoints by cluster.
pub(in crate::objects) fn pools(body: Node<'_>) -> ParsedAuxiliary {
    let status: api::PoolsStatus = read_status(body)?;
    let pools: Vec<_> = status.pools.into_iter().map(reported_pool).collect();
    Ok((!pools.is_empty()).then_some(Resource::Pools(pools)))
}

fn read_status<Status: DeserializeOwned + Default>(body: Node<'_>) -> Result<Status, FieldError> {
    #[derive(Deserialize)]
    struct WithStatus<Status> {
        status: Option<Status>,
    }
    Ok(body.read::<WithStatus<Status>>("")?.status.unwrap_or_default())
}

fn record_health(field: &str, namespace: &str, status: &policy::RecordStatus) -> Result<RecordHealth, FieldError> {
    let record = &status.health;
    let mut view = HealthView::default();
    for api::AddressHealth { address, verdict } in &record.addresses {
        let invalid = |_| FieldError::invalid(field, format!("`{}` is not an IP address", shorten(address)));
        let verdict = match verdict.as_str() {
            "Passing" => AddressVerdict::Passing,
            "Failing" => AddressVerdict::Failing,
            "Pending" => AddressVerdict::Pending,
            // A newer release may write other values. Those must not remove the address from answers.
            _ => AddressVerdict::Unknown,
        };
        view.addresses.insert(address.parse().map_err(invalid)?, verdict);
    }
    view.tiers = tier_state(field, record.active_tiers, &record.failed_tiers, &record.recovering_tiers)?;
    if let Some(ipv6) = &status.ipv6 {
        view.ipv6 = Some(tier_state(field, ipv6.active_tiers, &ipv6.failed_tiers, &ipv6.recovering_tiers)?.into());
    }
    view.active_pools = record.active_pools.iter().map(|pool| pool.as_str().into()).collect_btree();
    for rule in &status.client_rules {
        view.rules.insert(rule.name.as_str().into(), rule_health(field, rule)?);
    }
    let name = NamespacedName::new(namespace, &record.name);
    Ok(RecordHealth { record: record_id(field, &record.kind, &name, record.host.as_deref())?, view })
}

fn rule_health(field: &str, status: &policy::ClientRuleStatus) -> Result<HealthView, FieldError> {
    let tiers =
        |one: &policy::TierStatus| tier_state(field, one.active_tiers, &one.failed_tiers, &one.recovering_tiers);
    Ok(HealthView {
        tiers: tiers(&status.tiers)?,
        ipv6: status.ipv6.as_ref().map(tiers).transpose()?.map(Box::new),
        active_pools: status.active_pools.iter().map(|pool| pool.as_str().into()).collect_btree(),
        ..HealthView::default()
    })
}

fn pin_status(namespace: &str, status: &policy::PinStatus) -> Result<PinStatus, FieldError> {
    let field = "status.pins";
    let effect = one_of(field, &status.state, &PinEffect::ALL.map(|effect| (effect.as_str(), effect)))?;
    let names = |pools: &[String]| pools.iter().map(|pool| pool.as_str().into()).collect_btree();
    let pin = Pin {
        created: time(field, &status.creation_time)?,
        id: status.id.as_str().into(),
        is_ended: effect == PinEffect::Ended,
        by_person: status.by_person,
        since: time(field, &status.failover_time)?,
        pools: names(&status.pools),
        tier: number(field, status.tier, 0..=usize::from(u16::MAX))?,
    };
    let workload = record_id(field, &status.kind, &NamespacedName::new(namespace, &status.name), None)?;
    Ok(PinStatus { workload, pin, effect, next_pools: names(&status.next_pools) })
}

fn tier_state(
    field: &str,
    active: Option<api::TierRange>,
    failed: &[i64],
    recovering: &[api::RecoveringTier],
) -> Result<TierState, FieldError> {
    let tier = |index: i64| number(field, index, 0..=usize::from(u16::MAX));
    let recovering = recovering.iter().map(|one| Ok((tier(one.tier)?, time(field, &one.until)?)));
    Ok(TierState {
        failed: failed.iter().copied().map(tier).collect::<Result<_, _>>()?,
        recovering: recovering.collect::<Result<_, FieldError>>()?,
        active: active.map(|range| Ok::<_, FieldError>((tier(range.first)?, tier(range.last)?))).transpose()?,
    })
}

fn schedule(status: &api::DrainStatus) -> Result<Option<DrainStatus>, FieldError> {
    let Some(phase) = &status.phase else { return Ok(None) };
    let optional = |field: &str, text: Option<&str>| text.map(|text| time(field, text)).transpose();
    let required = |field: &str, text: Option<&str>| optional(field, text)?.ok_or_else(|| FieldError::missing(field));
    Ok(Some(DrainStatus {
        observed_generation: status.observed_generation.unwrap_or_default(),
        cluster: status.cluster.as_deref().ok_or_else(|| FieldError::missing("status.cluster"))?.into(),
        phase: one_of("status.phase", phase, &DrainPhase::ALL.map(|phase| (phase.as_str(), phase)))?,
        percent: number("status.percent", status.percent.unwrap_or_default(), 0..=100)?,
        start: required("status.startTime", status.start_time.as_deref())?,
        move_start: required("status.moveStartTime", status.move_start_time.as_deref())?,
        move_end: required("status.moveEndTime", status.move_end_time.as_deref())?,
        ttl_expiry: optional("status.ttlExpiryTime", status.ttl_expiry_time.as_deref())?,
        answer_expiry: optional("status.answerExpiryTime", status.answer_expiry_time.as_deref())?,
        blocked: status.blocked_names.clone(),
    }))
}

fn reported_pool(pool: api::RecordPool) -> ReportedPool {
    let some = |text: String| (!text.is_empty()).then(|| text.into());
    let count = |count: i64| u32::try_from(count.max(0)).unwrap_or(u32::MAX);
    let items = pool.load_balancer.ingress.into_iter();
    ReportedPool {
        cluster: pool.cluster.into(),
        items: items.map(|item| LoadBalancerItem { ip: some(item.ip), hostname: some(item.hostname) }).collect(),
        ready_endpoints: ReadyEndpoints {
            total: pool.ready_endpoints.map(count),
            by_host: pool.ready_endpoints_by_host.into_iter().map(|(host, ready)| (host, count(ready))).collect_btree(),
        },
    }
}

pub(super) fn time(field: &str, text: &str) -> Result<Timestamp, FieldError> {
    let invalid = || FieldError::invalid(field, format!("`{}` is not an RFC 3339 time", shorten(text)));
    api::parse_time(text).map(Timestamp).ok_or_else(invalid)
}

#[cfg(test)]
mod tests {
    use mcdns_model::{Object, ObjectKey, ResourceKind, stored::StoredObject};
    use serde_json::json;

    use super::*;

    #[test]
    fn the_tiers_for_ipv6_and_for_client_rules_are_read_and_stored() {
        let written = json!({"kind": "ServiceDNSRecord", "name": "web", "failedTiers": [1],
            "clientRules": [{"name": "europe", "activePools": ["paris"], "failedTiers": [0]}],
            "ipv6": {"recoveringTiers": [{"tier": 0, "until": "1970-01-01T00:00:01.007Z"}]}});
        let record = record_health("", "shop", &serde_json::from_value(written).unwrap()).unwrap();
        let ipv6 = TierState { recovering: [(0, Timestamp(1007))].into(), ..TierState::default() };
        assert_eq!((&record.view.tiers.failed, record.view.ipv6.as_deref()), (&[1].into(), Some(&ipv6)));
        assert_eq!(record.view.rules["europe"].tiers.failed, [0].into());
        let views = [("internal".into(), vec![record.clone()]), ("public".into(), Vec::new())].into();
        let object =
            Object::new(Resource::PolicyStatus(PolicyStatus { records: vec![record], views, pins: Vec::new() }.into()));
        let stored: StoredObject = serde_json::from_value(json!(StoredObject::from(&object))).unwrap();
        assert_eq!(*stored.open(&ObjectKey::host(ResourceKind::PolicyStatus, "shop", "web")), object);
    }
}
