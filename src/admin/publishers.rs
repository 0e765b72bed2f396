//! The state of the publishers, from their reports. Nothing here reads a provider.

use std::collections::BTreeMap;

use mcdns_dns::OwnerName;
use mcdns_publish::{PublishedCondition, Publishing, ZoneReport};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Admin;

/// Most names in [`PublisherSummary::problems`].
const MAX_PROBLEMS: usize = 20;

/// One zone at one publisher.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PublisherSummary {
    /// The name of the publisher.
    pub publisher: String,
    /// The apex of the zone.
    pub zone: String,
    /// Whether this replica writes it. Only then are the other fields known.
    pub leading: bool,
    /// `Published`, `Pending`, `Held`, `PublisherFailing`, `NamesLeftOut` or `NotComparedYet`.
    pub state: String,
    /// What that means; may be empty.
    pub message: String,
    /// Names that mcdns has published there.
    pub published: usize,
    /// Names that wait to be compared.
    pub pending: usize,
    /// Changes that are held.
    pub held: usize,
    /// Up to 20 names that were skipped or refused, each with the reason.
    pub problems: BTreeMap<String, String>,
    /// The last error, until a call succeeds again.
    pub last_error: Option<String>,
}

/// One name at one publisher.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Publication {
    /// The name of the publisher.
    pub publisher: String,
    /// `Published`, `Pending`, `NotComparedYet`, or the reason of a false `Published` condition.
    pub state: String,
    /// What that means; may be empty.
    pub message: String,
}

pub(crate) fn reports(admin: &Admin) -> Vec<ZoneReport> {
    admin.runtime.publishing().map(Publishing::reports).unwrap_or_default()
}

pub(crate) fn list(admin: &Admin) -> Vec<PublisherSummary> {
    let summary = |report: ZoneReport| {
        let skipped = report.skipped.iter().map(|one| (one.owner.to_string(), one.why.to_string()));
        let refused = report.quarantined.iter().map(|one| (one.owner.to_string(), one.words.clone()));
        let Publication { publisher, state, message } = publication(&report, report.zone_condition());
        PublisherSummary {
            publisher,
            zone: report.zone.to_string(),
            leading: report.leading,
            state,
            message,
            published: report.published,
            pending: report.pending,
            held: report.held.iter().map(|held| held.changes.len()).sum(),
            problems: refused.chain(skipped).take(MAX_PROBLEMS).collect(),
            last_error: report.last_error,
        }
    };
    reports(admin).into_iter().map(summary).collect()
}

pub(crate) fn of_name(admin: &Admin, apex: &OwnerName, name: &OwnerName) -> Vec<Publication> {
    let at = |report: &ZoneReport| {
        let mut condition = report.condition([name]);
        // That nothing is known against the name says little while the zone cannot be read or written.
        if condition.status == "True" && (report.last_error.is_some() || !report.leading || report.comparisons == 0) {
            condition = report.zone_condition();
        }
        publication(report, condition)
    };
    reports(admin).iter().filter(|report| report.zone == *apex).map(at).collect()
}

fn publication(report: &ZoneReport, condition: PublishedCondition) -> Publication {
    let (state, message) = match condition.status {
        "True" if report.pending > 0 => ("Pending", "changes in the zone are being written".to_owned()),
        "Unknown" if !report.leading => (condition.reason, "only the leader publishes".to_owned()),
        _ => (condition.reason, condition.message),
    };
    Publication { publisher: report.publisher.clone(), state: state.to_owned(), message }
}
