//! The scope of an action: whether it is written to the host cluster or applies only to this replica.

use std::{error::Error, time::Duration};

use axum::http::StatusCode;
use mcdns_control::delegate::Delegate;
use mcdns_model::check::{HasHelp, causes};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Admin,
    error::{ApiError, Result},
};

const HOST_LIMIT: Duration = Duration::from_secs(20);

/// Where a cordon or a drain is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    /// In the host cluster, for all replicas. This is the default where the replica can write there.
    Host,
    /// At this replica only.
    Replica,
}

impl Admin {
    /// Returns the host if the action is to be written there.
    pub(crate) fn host_for(&self, scope: Option<Scope>) -> Result<Option<&Delegate>> {
        match (scope, self.host.as_ref().filter(|host| host.may_write)) {
            (Some(Scope::Host), None) => {
                Err(ApiError::invalid("scope", "this server writes to no host cluster").help("use scope=replica"))
            }
            (Some(Scope::Replica), _) => Ok(None),
            (_, host) => Ok(host),
        }
    }

    /// Waits until a change at this replica is stored. `done` describes it.
    pub(crate) async fn persist(&self, done: &str) -> Result<()> {
        self.runtime.persist().await.map_err(|why| {
            let text = format!("{done}\nthis is in effect, but it is not stored and a restart would undo it: {why}");
            ApiError::new(StatusCode::INSUFFICIENT_STORAGE, text)
        })
    }
}

/// Awaits a request to the host cluster. An error or a timeout becomes a 502 response.
pub(crate) async fn at_host<T, E: Error + HasHelp>(
    request: impl Future<Output = std::result::Result<T, E>>,
) -> Result<T> {
    let failure = match tokio::time::timeout(HOST_LIMIT, request).await {
        Ok(Ok(result)) => return Ok(result),
        Ok(Err(error)) => {
            let mut failure = ApiError::of(StatusCode::BAD_GATEWAY, &error);
            failure.error.extend(error.source().map(|cause| format!(": {}", causes(cause))));
            failure
        }
        Err(_) => {
            ApiError::new(StatusCode::BAD_GATEWAY, format!("the host cluster has not answered within {HOST_LIMIT:?}"))
        }
    };
    Err(failure.help("scope=replica changes this replica without the host"))
}
