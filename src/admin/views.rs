//! Selects the split-horizon view that a request or a command shows.
//!
//! When views are configured, every client is answered from one of them, so the engine's unfiltered answers must not be
//! shown.

use std::net::IpAddr;

use axum::http::StatusCode;
use mcdns_dns::OwnerName;
use mcdns_engine::{Engine, ServedView, Update};
use mcdns_model::{
    check::{OneLine, suggestion},
    view::{AddressRange, View},
};
use mcdns_zone::Snapshot;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Admin,
    error::{ApiError, Result},
};

/// One entry of `serve.views`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ViewSummary {
    /// Its name.
    pub name: String,
    /// The source addresses that select it; null for all.
    pub clients: Option<Vec<String>>,
    // The address ranges that the view is limited to, for the addresses that mcdns derives from workloads.
    /// The generated addresses that it has; null for all.
    pub addresses: Option<Vec<String>>,
    /// The publishers that write it.
    pub publishers: Vec<String>,
}

impl ViewSummary {
    pub(crate) fn new(view: &View, admin: &Admin) -> Self {
        let texts = |ranges: &[AddressRange]| ranges.iter().map(ToString::to_string).collect();
        let publishers = admin.destinations.iter().map(|one| one.publisher.name());
        let own = publishers.filter(|name| admin.publisher_views.of(name) == Some(&view.name));
        Self {
            name: view.name.to_string(),
            clients: view.clients.as_deref().map(texts),
            addresses: view.addresses.as_deref().map(texts),
            publishers: own.map(str::to_owned).collect(),
        }
    }
}

/// Returns the view with this name. Without a name, returns the client's view, or else the last view.
pub fn select_view<'e>(engine: &'e Engine, name: Option<&str>, client: Option<IpAddr>) -> Result<ServedView<'e>> {
    let known = engine.views().iter().map(|view| &*view.name);
    let name = match (name, client) {
        (None, Some(client)) if !engine.views().is_empty() => {
            Some(&*engine.view_of(client).ok_or_else(|| refused(client))?.name)
        }
        _ => name.or(known.clone().next_back()),
    };
    engine.in_view(name).ok_or_else(|| unknown(name.unwrap_or_default(), known.collect()))
}

fn refused(client: IpAddr) -> ApiError {
    let text = format!("the client {client} matches no view, so its queries are answered with REFUSED");
    let help = "add its network to the clients of an entry of serve.views";
    ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, text).about("client").help(help)
}

pub(crate) fn unknown(name: &str, known: Vec<&str>) -> ApiError {
    let help =
        if known.is_empty() { "the settings have no serve.views".to_owned() } else { suggestion(name, known, "views") };
    let text = format!("there is no view `{}`", OneLine(name));
    ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, text).about("view").help(&help)
}

pub(crate) fn name_of(served: &ServedView<'_>) -> Option<String> {
    served.view().map(|view| view.name.to_string())
}

/// Returns a view of the served snapshot, or the snapshot itself if it lacks that view, as before the engine's first
/// result is served.
pub(crate) fn served<'s>(snapshot: &'s Snapshot, view: Option<&str>) -> &'s Snapshot {
    view.and_then(|view| snapshot.in_view(view)).unwrap_or(snapshot)
}

/// Returns the names that have changed for some client, each once.
pub(crate) fn changed_names(update: &Update) -> Vec<&OwnerName> {
    if update.views.is_empty() {
        return update.changes.iter().map(|change| &change.owner).collect();
    }
    let mut names: Vec<_> = update.views.iter().flat_map(changed_names).collect();
    names.sort_unstable();
    names.dedup();
    names
}
