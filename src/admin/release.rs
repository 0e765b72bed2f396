//! Confirms deletions of SkyDNS keys that are being held back.

use std::{sync::Arc, time::Duration};

use axum::{
    extract::{Path, State},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use mcdns_runtime::plural;
use mcdns_sources::skydns::Released;

use super::Admin;

/// How long to wait while keys are being listed, before asking the client to try again; less than `mcdns release`
/// waits.
const PATIENCE: Duration = Duration::from_secs(4);

pub(super) async fn release(State(admin): State<Arc<Admin>>, Path(word): Path<String>) -> Response {
    let Some(releases) = &admin.releases else {
        return (StatusCode::NOT_FOUND, "no SkyDNS keys are watched, so none are held\n").into_response();
    };
    match tokio::time::timeout(PATIENCE, releases.release(&word)).await {
        Ok(Released::Keys(keys)) => {
            format!("released {}: this replica no longer answers from what was deleted in etcd\n", plural(keys, "key"))
                .into_response()
        }
        Ok(Released::AnotherWord(_)) => {
            let text = format!("{word} does not match what is held; the finding `held` shows the right word\n");
            (StatusCode::CONFLICT, text).into_response()
        }
        Ok(Released::Nothing) => (StatusCode::NOT_FOUND, "no SkyDNS keys are held\n").into_response(),
        Err(_) => {
            let text = "the keys are being listed; nothing was released, try again\n";
            (StatusCode::SERVICE_UNAVAILABLE, text).into_response()
        }
    }
}
