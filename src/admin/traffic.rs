//! The lists of policies and probes.

use std::net::IpAddr;

use mcdns_engine::{Engine, RecordCondition};
use mcdns_model::{
    NamespacedName,
    traffic::{AddressVerdict, Probe, ProbeResult, Protocol, Vote},
    units::TimeSpan,
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::paging::{Limit, Page};

/// One TrafficPolicy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PolicySummary {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// `Kind namespace/name` of the records that it governs.
    pub records: Vec<String>,
    /// Accepted, Conflict, Degraded and Healthy, in this replica's view.
    pub conditions: Vec<ConditionSummary>,
}

/// A condition as in Kubernetes, without times.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConditionSummary {
    /// Its type.
    #[serde(rename = "type")]
    pub condition_type: String,
    /// Whether it is true.
    pub status: bool,
    /// One word for programs.
    pub reason: String,
    /// A sentence for people.
    pub message: String,
}

/// One health check of one address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProbeSummary {
    /// Address and port.
    pub target: String,
    /// `TCP`, `HTTP`, `HTTPS` or `GRPC`.
    pub protocol: String,
    /// The host name that is sent.
    pub host: Option<String>,
    /// The path of an HTTP request.
    pub path: Option<String>,
    /// Such as `2s`.
    pub interval: String,
    /// The time between probes while the verdict is in doubt, if it is shorter.
    #[serde(rename = "retryInterval", skip_serializing_if = "Option::is_none")]
    pub retry_interval: Option<String>,
    /// After thresholds and the quorum; `Pending` before the first result.
    pub verdict: AddressVerdict,
    /// Why it does not pass.
    pub reason: String,
    // A vantage point is this server or a peer, and its vote is its own result for the address.
    /// The votes of the vantage points.
    pub votes: Vec<Vote>,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PoliciesQuery {
    /// Only policies in this namespace.
    namespace: Option<String>,
    /// Items to skip.
    offset: usize,
    /// Most items.
    #[param(value_type = usize, minimum = 1, maximum = 1000, default = 100)]
    limit: Limit,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ProbesQuery {
    /// Only probes with this verdict.
    #[param(inline)]
    verdict: Option<AddressVerdict>,
    /// Only probes of this address.
    #[param(value_type = Option<String>)]
    address: Option<IpAddr>,
    /// Items to skip.
    offset: usize,
    /// Most items.
    #[param(value_type = usize, minimum = 1, maximum = 1000, default = 100)]
    limit: Limit,
}

pub(crate) fn policies(engine: &Engine, query: &PoliciesQuery) -> Page<PolicySummary> {
    let matches = |name: &&NamespacedName| query.namespace.as_deref().is_none_or(|wanted| *name.namespace == *wanted);
    let condition = |RecordCondition { condition_type, status, reason, message }| ConditionSummary {
        condition_type: condition_type.to_owned(),
        status,
        reason: reason.to_owned(),
        message,
    };
    Page::of(engine.traffic().policy_names().filter(matches), query.offset, query.limit, |name| PolicySummary {
        namespace: name.namespace.to_string(),
        name: name.name.to_string(),
        records: engine.inspect().records_governed_by(name).iter().map(ToString::to_string).collect(),
        conditions: engine
            .inspect()
            .report_policy(name)
            .into_iter()
            .flat_map(|report| report.conditions)
            .map(condition)
            .collect(),
    })
}

pub(crate) fn probes(engine: &Engine, query: &ProbesQuery) -> Page<ProbeSummary> {
    let pending = ProbeResult::new(AddressVerdict::Pending);
    let all = engine.traffic().probe_results().map(|(probe, result)| (probe, result.unwrap_or(&pending)));
    let matches = |(probe, result): &(&Probe, &ProbeResult)| {
        query.verdict.is_none_or(|verdict| verdict == result.verdict)
            && query.address.is_none_or(|address| address == probe.address)
    };
    Page::of(all.filter(matches), query.offset, query.limit, |(probe, result)| ProbeSummary {
        target: probe.socket_address().to_string(),
        protocol: probe.check.protocol.to_string(),
        host: probe.check.host.clone(),
        path: matches!(probe.check.protocol, Protocol::Http | Protocol::Https).then(|| probe.check.path.clone()),
        interval: TimeSpan(probe.check.interval).to_string(),
        retry_interval: probe.check.retry_interval.map(|retry| TimeSpan(retry).to_string()),
        verdict: result.verdict,
        reason: result.reason.clone(),
        votes: result.votes.clone(),
    })
}
