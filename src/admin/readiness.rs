//! What `/readyz` says. It never waits for the engine.

use axum::http::StatusCode;
use mcdns_model::check::OneLine;
use mcdns_runtime::{faults, plural};
use mcdns_serve::Condition;

use crate::{Admin, release};

pub(crate) struct Readiness {
    pub(crate) is_ready: bool,
    pub(crate) zones: usize,
    pub(crate) generation: u64,
    pub(crate) summary: String,
    /// One line for each problem of the state directory, and each fault.
    pub(crate) problems: Vec<String>,
}

pub(crate) fn of(admin: &Admin) -> Readiness {
    let (status, snapshot) = (admin.runtime.status(), admin.runtime.store().load());
    // The first zones are served before the step that computes them has ended and left its status.
    let zones = if status.condition == Condition::NotReady { 0 } else { snapshot.zones().count() };
    let generation = snapshot.generation().0;
    // Such a replica must not replace one that signs.
    let keyless = snapshot.signers().iter().find(|(_, signer)| signer.apex_rrsets().is_empty()).map(|(apex, _)| apex);
    let starting = admin.runtime.unready_reason();
    let summary = match (zones, status.knows_zones) {
        _ if let Some(apex) = keyless => format!("not ready: the DNSSEC keys of {apex} have not been read"),
        _ if status.waits_for_addresses => {
            format!("not ready: {}", starting.unwrap_or("no resolver has answered for any load balancer yet"))
        }
        (0, false) => "not ready: no zones to serve".to_owned(),
        _ if let Some(reason) = starting => format!("not ready: {reason}"),
        (0, true) => "ready: there is no Domain yet, so every query is refused".to_owned(),
        _ => format!("ready: {} at generation {generation}", plural(zones, "zone")),
    };
    let state = status.state.iter().flat_map(|state| state.status().problems);
    let mut problems: Vec<_> = state.map(|one| format!("state: {}: {}", one.path.display(), one.reason)).collect();
    problems.extend(
        faults::all().different.iter().map(|fault| {
            format!("fault: {fault}; data may be stale until a restart; see the log and please report it")
        }),
    );
    let is_ready =
        (zones > 0 || status.knows_zones) && !status.waits_for_addresses && keyless.is_none() && starting.is_none();
    Readiness { is_ready, zones, generation, summary, problems }
}

/// The status and the body of `/readyz`.
pub(crate) fn report(admin: &Admin) -> (StatusCode, String) {
    // This is no part of `Readiness`, which `mcdns status` reports as an error.
    if admin.runtime.is_shutting_down() {
        return (StatusCode::SERVICE_UNAVAILABLE, "not ready: shutting down\n".to_owned());
    }
    let (Readiness { is_ready, summary, problems, .. }, status) = (of(admin), admin.runtime.status());
    let mut lines = vec![summary];
    lines.extend(status.stale.iter().map(|stale| format!("stale: {stale}")));
    // A hold never makes a replica unready: all replicas have it, and they are answering correctly.
    let holds = release::summaries(admin, &status);
    lines.extend(holds.iter().map(|hold| format!("held: {}; mcdns release {}", OneLine(&hold.message), hold.checksum)));
    lines.extend(problems);
    (if is_ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }, lines.join("\n") + "\n")
}
