//! The routes for DNSSEC keys. Their comments are the summaries in the OpenAPI document.

use std::sync::Arc;

use axum::{Json, extract::State, http::StatusCode};
use mcdns_control::delegate::Permission;
use mcdns_dns::OwnerName;
use mcdns_dynamic_zones::{DnssecStatus, RolloverError, SignedZone};
use mcdns_model::{check::OneLine, command, help};

use super::Segment;
use crate::{
    Admin,
    access::Caller,
    error::{ApiError, NoParams, Params, Result},
    release::action_error,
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
    let (zone, permission) = find(&admin, &apex)?;
    let action = async move {
        zone.require_coordinator().map_err(|error| action_error(&error))?;
        zone.start_rollover().await.map_err(|error| match error {
            RolloverError::InProgress => ApiError::new(StatusCode::CONFLICT, error).help(&zone.status().summary),
            RolloverError::ReadOnly => ApiError::new(StatusCode::CONFLICT, error).help("ask a replica that writes"),
            RolloverError::Store(_) => ApiError::new(StatusCode::BAD_GATEWAY, error),
        })?;
        Ok(zone.status())
    };
    admin.act(&caller, permission, Box::pin(action)).await.map(Json)
}

/// Replaces the lost keys of a zone with a new one.
#[utoipa::path(post, path = "/dnssec/{zone}/new-key",
    params(("zone" = String, Path, description = "The apex.")),
    responses((status = OK, description = "The new key is stored.", body = DnssecStatus)))]
pub(super) async fn new_key(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Segment(apex): Segment,
    _: Params<NoParams>,
) -> Result<Json<DnssecStatus>> {
    let (zone, permission) = find(&admin, &apex)?;
    let action = async move { zone.new_key().await.map(|()| zone.status()).map_err(|error| action_error(&error)) };
    admin.act(&caller, permission, Box::pin(action)).await.map(Json)
}

// A server refuses keys in the zone's Secret or file that conflict with the keys that it knows. This route accepts
// them.
/// Makes the stored keys those of the zone, although they conflict with the known ones.
#[utoipa::path(post, path = "/dnssec/{zone}/adopt",
    params(("zone" = String, Path, description = "The apex.")),
    responses((status = OK, description = "The keys are in use.", body = DnssecStatus)))]
pub(super) async fn adopt(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Segment(apex): Segment,
    _: Params<NoParams>,
) -> Result<Json<DnssecStatus>> {
    let (zone, permission) = find(&admin, &apex)?;
    let action = async move { zone.adopt().await.map(|()| zone.status()).map_err(|error| action_error(&error)) };
    admin.act(&caller, permission, Box::pin(action)).await.map(Json)
}

/// Returns a zone, and the permission to change its keys.
fn find(admin: &Admin, apex: &str) -> Result<(Arc<SignedZone>, Permission)> {
    let name = OwnerName::parse(apex).map_err(|error| ApiError::invalid("zone", error))?;
    let zone = admin.authority.signed.get(&name).cloned().ok_or_else(|| {
        let error = ApiError::new(StatusCode::NOT_FOUND, format!("{} is not signed online", OneLine(apex)));
        error.about("zone").help(help!("{} lists the zones that are", command!("mcdns dnssec status")))
    })?;
    let permission = Permission::Rollover(zone.secret_name().to_owned());
    Ok((zone, permission))
}
