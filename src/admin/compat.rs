//! The released items that have successors.

#![allow(deprecated, reason = "this module implements the released interface")]

use std::sync::Arc;

use mcdns_answer::clients::ClientMap;
use mcdns_dns::OwnerName;
use mcdns_engine::{Engine, Explanation, TrafficExplanation};
use mcdns_model::{
    check::Finding,
    compat::{Diagnostic, convert},
};
use mcdns_plan::Plan;
use mcdns_publish::PublishError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    explain::{Answered, ExplainedName, Question, with_answers},
    plan::{PlanAnswer, PlanFormat, render},
};

/// An explanation together with the answers it explains.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Explained {
    /// What a client gets, by type asked for.
    pub answers: Vec<Answered>,
    /// Why.
    #[serde(flatten)]
    pub explanation: Explanation,
    /// The steps of traffic management, if a policy or a drain applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<TrafficExplanation>,
}

/// Adds the answers to the explanation, and those of the `findings` that may be the cause.
pub fn explained<'d>(
    question: Question<'_>,
    engine: &Engine,
    clients: &Arc<ClientMap>,
    knows_zones: bool,
    explanation: Explanation,
    findings: impl IntoIterator<Item = &'d Diagnostic>,
) -> Explained {
    let findings: Vec<mcdns_model::check::Diagnostic> = convert(findings);
    let ExplainedName { answers, explanation, traffic, .. } =
        with_answers(question, &engine.default_view(), clients, knows_zones, explanation, &findings);
    Explained { answers, explanation, traffic }
}

/// Like [`render`]. The reason of each finding is its code.
pub fn rendered(
    plans: &[Plan],
    failed: Vec<(String, OwnerName, PublishError)>,
    findings: Vec<Finding>,
    output: PlanFormat,
) -> PlanAnswer {
    let findings = findings.into_iter().filter(|finding| finding.severity != mcdns_model::check::Severity::Info);
    render(
        plans,
        &[],
        &mcdns_publish::PublisherViews::default(),
        failed,
        &findings.map(Into::into).collect::<Vec<_>>(),
        output,
    )
}
