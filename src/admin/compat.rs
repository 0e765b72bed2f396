//! The released items that have successors.

#![allow(deprecated, reason = "this module implements the released interface")]

use std::sync::Arc;

use mcdns_answer::clients::ClientMap;
use mcdns_dns::OwnerName;
use mcdns_engine::{Engine, Explanation};
use mcdns_model::{
    check::Finding,
    compat::{Diagnostic, convert},
};
use mcdns_plan::Plan;
use mcdns_publish::PublishError;

use crate::{
    explain::{Explained, Question, with_answers},
    plan::{PlanAnswer, PlanFormat, render},
};

/// Like [`with_answers`].
pub fn explained<'d>(
    question: Question<'_>,
    engine: &Engine,
    clients: &Arc<ClientMap>,
    knows_zones: bool,
    explanation: Explanation,
    findings: impl IntoIterator<Item = &'d Diagnostic>,
) -> Explained {
    let findings: Vec<mcdns_model::check::Diagnostic> = convert(findings);
    with_answers(question, engine, clients, knows_zones, explanation, &findings)
}

/// Like [`render`]. The reason of each finding is its code.
pub fn rendered(
    plans: &[Plan],
    failed: Vec<(String, OwnerName, PublishError)>,
    findings: Vec<Finding>,
    output: PlanFormat,
) -> PlanAnswer {
    render(plans, &[], failed, findings.into_iter().map(Into::into).collect(), output)
}
