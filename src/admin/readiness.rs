//! The response of `/readyz`. Computing it never waits for the engine.

use axum::http::StatusCode;
use mcdns_model::check::OneLine;
use mcdns_runtime::ServerReadiness;

use crate::{Admin, release};

pub(crate) fn of(admin: &Admin) -> ServerReadiness {
    ServerReadiness::of(&admin.runtime.status(), &admin.runtime.store().load(), admin.runtime.unready_reason())
}

/// The status and the body of `/readyz`.
pub(crate) fn report(admin: &Admin) -> (StatusCode, String) {
    // Shutdown is kept out of `ServerReadiness`, because `mcdns status` would report it as an error.
    if admin.runtime.is_shutting_down() {
        return (StatusCode::SERVICE_UNAVAILABLE, "not ready: shutting down\n".to_owned());
    }
    let ServerReadiness { is_ready, summary, problems, .. } = of(admin);
    let status = admin.runtime.status();
    let mut lines = vec![summary];
    lines.extend(status.stale.iter().map(|stale| format!("stale: {stale}")));
    // A hold never makes a replica unready: all replicas have it, and they are answering correctly.
    let holds = release::summaries(admin, &status.holds);
    lines.extend(holds.iter().map(|hold| format!("held: {}; mcdns release {}", OneLine(&hold.message), hold.checksum)));
    lines.extend(problems.into_iter().map(|one| one.message));
    (if is_ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }, lines.join("\n") + "\n")
}
