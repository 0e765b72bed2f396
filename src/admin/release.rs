//! Lists and releases holds of every kind: objects, SkyDNS keys and changes at publishers.

use std::{sync::Arc, time::Duration};

use axum::{
    Json,
    extract::{Path, State},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use mcdns_core::{check::OneLine, plan::HeldChanges, records::HoldSummary};
use mcdns_publish::{PublishError, Reviewed, ZoneReport};
use mcdns_runtime::{Input, Status, plural};
use mcdns_sources::skydns::Released;
use serde::Serialize;

use crate::{
    Admin,
    routes::{acknowledge, available},
};

/// How long to wait while keys are being listed, before asking the client to try again.
const PATIENCE: Duration = Duration::from_secs(4);

/// An item of `/holds`.
#[derive(Serialize)]
struct Listed {
    #[serde(flatten)]
    summary: HoldSummary,
    /// The held objects or DNS names.
    objects: Vec<String>,
}

/// All holds. This does not wait for the engine.
pub(super) fn summaries(admin: &Admin, status: &Status) -> Vec<HoldSummary> {
    status.holds.iter().cloned().chain(of_publishers(admin).into_iter().map(|listed| listed.summary)).collect()
}

fn of_publishers(admin: &Admin) -> Vec<Listed> {
    let listed = |report: &ZoneReport, held: &HeldChanges| {
        let changes = plural(held.changes.len(), "change");
        let message = format!("{changes} to {} at {}: {}", report.zone, report.publisher, held.why);
        let mut objects: Vec<String> = held.changes.iter().map(|change| change.owner().to_string()).collect();
        objects.dedup();
        Listed { summary: HoldSummary::new("publisher", &held.checksum, message), objects }
    };
    let reports = admin.runtime.publishing().map(mcdns_publish::Publishing::reports).unwrap_or_default();
    reports.iter().flat_map(|report| report.held.iter().map(move |held| listed(report, held))).collect()
}

pub(super) async fn list(State(admin): State<Arc<Admin>>) -> Response {
    let holds = admin.runtime.view(|state| {
        let objects = state.engine().held_objects();
        let listed = |summary: HoldSummary| {
            let objects = objects.get(&*summary.checksum).into_iter().flatten().map(ToString::to_string).collect();
            Listed { summary, objects }
        };
        state.holds().into_iter().map(listed).collect::<Vec<_>>()
    });
    available(holds.await.map(|holds| Json(holds.into_iter().chain(of_publishers(&admin)).collect::<Vec<_>>())))
}

pub(super) async fn release(State(admin): State<Arc<Admin>>, Path(checksum): Path<String>) -> Response {
    let holds = summaries(&admin, &admin.runtime.status());
    match holds.iter().find(|hold| hold.checksum == checksum).map(|hold| &*hold.kind) {
        Some("objects") => release_objects(&admin, checksum).await,
        Some("publisher") => release_changes(&admin, &checksum).await,
        Some(_) => release_keys(State(admin), Path(checksum)).await,
        None if holds.is_empty() => {
            (StatusCode::NOT_FOUND, "no objects, no published records and no SkyDNS keys are held\n").into_response()
        }
        None => no_match(&checksum).into_response(),
    }
}

fn no_match(checksum: &str) -> (StatusCode, String) {
    let text = format!("{} does not match what is held; `mcdns release` lists the checksums\n", OneLine(checksum));
    (StatusCode::CONFLICT, text)
}

async fn release_objects(admin: &Admin, checksum: String) -> Response {
    let reply = admin.runtime.command(Input::Release(checksum.clone()), move |commit, _| {
        if commit.failed {
            return (StatusCode::INTERNAL_SERVER_ERROR, "internal error; see the log\n".to_owned());
        }
        let Some(update) = commit.updates.first() else { return no_match(&checksum) };
        let (objects, names) = (update.accepted.len(), update.changes.len());
        tracing::warn!(checksum, objects, names, "hold released at the admin port");
        (StatusCode::OK, format!("released {}: {} changed\n", plural(objects, "object"), plural(names, "name")))
    });
    acknowledge(admin, reply.await).await
}

async fn release_changes(admin: &Admin, checksum: &str) -> Response {
    let Some(publishing) = admin.runtime.publishing() else { return no_match(checksum).into_response() };
    let reply = match publishing.apply(None, checksum, true).await {
        Reviewed::Applied(step) => {
            let done = plural(step.done, "change");
            match step.error {
                None => (StatusCode::OK, format!("released: {done} applied\n")),
                Some(error) => (StatusCode::BAD_GATEWAY, format!("released: {done} applied; then: {error}\n")),
            }
        }
        Reviewed::Outdated => no_match(checksum),
        Reviewed::Failed(PublishError::NotLeader) => {
            (StatusCode::CONFLICT, "this replica is not the leader; send the request to the leader\n".to_owned())
        }
        Reviewed::Failed(error) => (StatusCode::BAD_GATEWAY, format!("nothing was changed: {error}\n")),
    };
    reply.into_response()
}

pub(super) async fn release_keys(State(admin): State<Arc<Admin>>, Path(word): Path<String>) -> Response {
    let Some(releases) = &admin.releases else {
        return (StatusCode::NOT_FOUND, "no SkyDNS keys are watched, so none are held\n").into_response();
    };
    match tokio::time::timeout(PATIENCE, releases.release(&word)).await {
        Ok(Released::Keys(keys)) => {
            format!("released {}: this replica no longer answers from what was deleted in etcd\n", plural(keys, "key"))
                .into_response()
        }
        Ok(Released::AnotherWord(_)) => no_match(&word).into_response(),
        Ok(Released::Nothing) => (StatusCode::NOT_FOUND, "no SkyDNS keys are held\n").into_response(),
        Err(_) => {
            let text = "the keys are being listed; nothing was released, try again\n";
            (StatusCode::SERVICE_UNAVAILABLE, text).into_response()
        }
    }
}
