//! The routes for DNSSEC keys. Their comments are the summaries in the OpenAPI document.

use std::sync::Arc;

use axum::{Json, extract::State, http::StatusCode};
use mcdns_authority::{DnssecStatus, RolloverError};
use mcdns_control::delegate::Permission;
use mcdns_dns::OwnerName;
use mcdns_model::check::OneLine;

use super::Segment;
use crate::{
    Admin,
    access::Caller,
    error::{ApiError, NoParams, Params, Result},
};

/// The zones that are signed online, with their public keys and rollovers.
#[utoipa::path(get, path = "/dnssec", operation_id = "dnssec",
    responses((status = OK, description = "Sorted by zone.", body = Vec<DnssecStatus>)))]
pub(super) async fn zones(State(admin): State<Arc<Admin>>, _: Params<NoParams>) -> Json<Vec<DnssecStatus>> {
    Json(admin.authority.signed.values().map(|zone| zone.status()).collect())
}

/// Starts to replace the key of a zone.
#[utoipa::path(post, path = "/dnssec/{zone}/rollover",
    params(("zone" = String, Path, description = "The apex.")),
    responses((status = OK, description = "The new key is stored.", body = DnssecStatus)))]
pub(super) async fn rollover(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Segment(apex): Segment,
    _: Params<NoParams>,
) -> Result<Json<DnssecStatus>> {
    let name = OwnerName::parse(&apex).map_err(|error| ApiError::invalid("zone", error))?;
    let zone = admin.authority.signed.get(&name).cloned().ok_or_else(|| {
        let error = ApiError::new(StatusCode::NOT_FOUND, format!("{} is not signed online", OneLine(&apex)));
        error.about("zone").help("`mcdns dnssec status` lists the zones that are")
    })?;
    let permission = Permission::Rollover(zone.secret_name().to_owned());
    let action = async move {
        zone.start_rollover().await.map_err(|error| match error {
            RolloverError::InProgress => ApiError::new(StatusCode::CONFLICT, error).help(&zone.status().summary),
            RolloverError::ReadOnly => ApiError::new(StatusCode::CONFLICT, error).help("ask a replica that writes"),
            RolloverError::Store(_) => ApiError::new(StatusCode::BAD_GATEWAY, error),
        })?;
        Ok(zone.status())
    };
    admin.act(&caller, permission, action).await.map(Json)
}
