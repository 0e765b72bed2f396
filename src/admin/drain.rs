//! Drains as commands and the admin port see them, and the routes that change them at this server.

use std::{collections::BTreeSet, fmt, sync::Arc};

use axum::{
    Json,
    extract::{Path, Query, State},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use mcdns_control::drain::StoredDrain;
use mcdns_core::{
    check::OneLine,
    dns::Ttl,
    model::{ClusterName, Timestamp},
    records::{Engine, Simulation},
    traffic::{Drain, DrainPhase, DrainStatus},
    units::TimeSpan,
};
use mcdns_runtime::{Input, now};
use mcdns_sources::objects::validate_drain;
use serde::{Deserialize, Serialize};

use crate::{
    Admin,
    routes::{acknowledge, available},
};

/// The phase of a drain without a status.
pub const NOT_STARTED: &str = "NotStarted";

/// A drain and its progress; an item of `/drains`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DrainSummary {
    /// The name of the Drain.
    pub name: Arc<str>,
    /// The cluster or external target that loses its traffic.
    pub cluster: ClusterName,
    /// The pool that takes its place.
    pub to: Option<ClusterName>,
    /// The namespaces that it is limited to.
    pub namespaces: BTreeSet<Arc<str>>,
    /// The records that it is limited to.
    pub records: BTreeSet<Arc<str>>,
    /// How long the share takes to move, such as `10m`.
    pub over: String,
    /// Where it is defined.
    pub source: DrainSource,
    /// `status.phase`, or [`NOT_STARTED`].
    pub phase: String,
    /// The share that has moved.
    pub percent: u8,
    /// What it waits for, or why it cannot go on.
    pub message: String,
    /// Names that keep the cluster.
    pub blocked: Vec<String>,
}

/// Where a drain is defined.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "kind")]
pub enum DrainSource {
    /// In the host cluster.
    Host,
    /// In a federation directory.
    File {
        /// `FILE:LINE`.
        origin: String,
    },
    /// At one server, by a request to its admin port.
    Admin,
}

/// The parameters of `/drain/CLUSTER`. A cluster has one drain for each combination of namespaces and records.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct DrainRequest {
    /// Comma-separated namespaces.
    pub namespaces: String,
    /// Comma-separated records.
    pub records: String,
    /// `None` keeps the destination of an existing drain.
    pub to: Option<ClusterName>,
    /// `None` keeps the duration of an existing drain.
    pub over: Option<TimeSpan>,
    /// In seconds; `None` keeps the TTL of an existing drain.
    pub ttl: Option<Ttl>,
    /// Only compute what would move.
    pub dry_run: bool,
}

/// A request that has been checked.
#[derive(Debug, Clone)]
pub struct DrainPlan {
    /// The name of the Drain.
    pub name: Arc<str>,
    /// Its spec.
    pub spec: Drain,
    /// How that differs from what exists.
    pub change: DrainChange,
}

/// What a request does to the drain of its scope.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum DrainChange {
    /// There was none.
    Created,
    /// Its destination, duration or TTL changes.
    Updated,
    /// It exists as requested.
    Unchanged,
}

/// The response to `POST /drain/CLUSTER`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DrainResponse {
    /// What the request has done.
    pub change: DrainChange,
    /// Whether the drain survives a restart.
    pub persistent: bool,
    /// The drain.
    pub drain: DrainSummary,
}

/// The response to `DELETE /drain/CLUSTER`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct UndrainResponse {
    /// The drains that were removed.
    pub removed: Vec<DrainSummary>,
    /// Those that match the request, but are defined elsewhere.
    pub refused: Vec<DrainSummary>,
    /// The other drains of the cluster.
    pub remaining: Vec<DrainSummary>,
}

impl DrainSummary {
    /// Describes a drain, given its status and the message of its conditions.
    fn new(name: &str, spec: &Drain, source: DrainSource, status: Option<&DrainStatus>, message: String) -> Self {
        Self {
            name: name.into(),
            cluster: spec.cluster.clone(),
            to: spec.to.clone(),
            namespaces: spec.namespaces.iter().cloned().collect(),
            records: spec.records.iter().cloned().collect(),
            over: TimeSpan(spec.over).to_string(),
            source,
            phase: status.map_or(NOT_STARTED, |status| status.phase.as_str()).to_owned(),
            percent: status.map_or(0, |status| status.percent),
            message,
            blocked: status.map(|status| status.blocked.clone()).unwrap_or_default(),
        }
    }

    /// Returns one drain of an engine. A Drain in the host is shown as the leader has written it, whatever `now` is.
    pub fn of(engine: &Engine, name: &str, now: Option<Timestamp>) -> Option<Self> {
        let written = engine.drain_report(name, None)?;
        let source = match written.object.as_ref().map(|object| &object.origin) {
            None => DrainSource::Admin,
            Some(None) => DrainSource::Host,
            Some(Some(origin)) => DrainSource::File { origin: format!("{}:{}", origin.file, origin.line) },
        };
        let report = if source == DrainSource::Host { written } else { engine.drain_report(name, now)? };
        let condition = report.conditions.iter().find(|condition| !condition.status).or(report.conditions.last());
        let message = condition.map(|condition| condition.message.clone()).unwrap_or_default();
        Some(Self::new(name, &report.spec, source, report.status.as_ref(), message))
    }

    /// Describes a Drain as the host has it, or why its spec is invalid. A status for an earlier spec does not count.
    pub fn stored(stored: &StoredDrain) -> Result<Self, String> {
        let spec = stored
            .spec
            .as_ref()
            .map_err(|why| format!("Drain {} is invalid: {}", OneLine(&stored.name), OneLine(why)))?;
        let condition =
            stored.condition("Drained").filter(|_| stored.is_current).or_else(|| stored.condition("Accepted"));
        let message = condition.map_or("waiting for the leader of mcdns to start the drain", |one| &one.message);
        let status = stored.status.as_ref().filter(|_| stored.is_current);
        Ok(Self::new(&stored.name, spec, DrainSource::Host, status, message.to_owned()))
    }

    /// Returns all drains of an engine.
    pub fn all(engine: &Engine, now: Option<Timestamp>) -> Vec<Self> {
        engine.drain_names().filter_map(|name| Self::of(engine, name, now)).collect()
    }

    /// Whether the cluster can be stopped.
    pub fn is_drained(&self) -> bool {
        self.phase == DrainPhase::Drained.as_str()
    }
}

/// `drain ohio-1-5f0c11aa (ohio-1 to tokyo-1, namespaces shop, over 10m)`.
impl fmt::Display for DrainSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "drain {} ({}", OneLine(&self.name), OneLine(&self.cluster))?;
        if let Some(to) = &self.to {
            write!(f, " to {}", OneLine(to))?;
        }
        for (label, entries) in [("namespaces", &self.namespaces), ("records", &self.records)] {
            if !entries.is_empty() {
                write!(f, ", {label} {}", OneLine(&entries.iter().cloned().collect::<Vec<_>>().join(" ")))?;
            }
        }
        write!(f, ", over {})", self.over)
    }
}

impl DrainRequest {
    /// Checks the request against an engine, and finds the drain that it creates or changes. `writable` is the source
    /// that the caller can change.
    pub fn plan(&self, cluster: &str, engine: &Engine, writable: &DrainSource) -> Result<DrainPlan, String> {
        let all = DrainSummary::all(engine, None);
        let existing = all.iter().find(|drain| *drain.cluster == *cluster && self.has_scope_of(drain));
        let before = existing.and_then(|drain| engine.drain_report(&drain.name, None)).map(|report| report.spec);
        let mut spec = before.as_deref().cloned().unwrap_or_else(|| Drain {
            namespaces: entries(&self.namespaces).into_iter().collect(),
            records: entries(&self.records).into_iter().collect(),
            ..Drain::new(cluster.into())
        });
        spec.to = self.to.clone().or(spec.to);
        spec.over = self.over.map_or(spec.over, |over| over.0);
        spec.ttl = self.ttl.unwrap_or(spec.ttl);
        validate(&spec, engine)?;
        let Some(existing) = existing else {
            let is_whole = spec.namespaces.is_empty() && spec.records.is_empty();
            let name = if is_whole && !all.iter().any(|drain| *drain.name == *cluster) {
                cluster.to_owned()
            } else {
                let scope = format!("{} {}", spec.namespaces.join(","), spec.records.join(","));
                format!("{cluster}-{:08x}", crc32fast::hash(scope.as_bytes()))
            };
            return Ok(DrainPlan { name: name.into(), spec, change: DrainChange::Created });
        };
        let change = if before.as_deref() == Some(&spec) { DrainChange::Unchanged } else { DrainChange::Updated };
        if change == DrainChange::Updated && existing.source != *writable && !self.dry_run {
            return Err(format!("{existing} cannot be changed here\n  help: {}", existing.source.advice()));
        }
        Ok(DrainPlan { name: existing.name.clone(), spec, change })
    }

    /// Sorts the drains of a cluster for `undrain`. A request without a scope selects all of them.
    pub fn select(&self, cluster: &str, all: Vec<DrainSummary>, writable: &DrainSource) -> UndrainResponse {
        let mut response = UndrainResponse::default();
        let selects_all = self.namespaces.is_empty() && self.records.is_empty();
        for drain in all.into_iter().filter(|drain| *drain.cluster == *cluster) {
            match (selects_all || self.has_scope_of(&drain), drain.source == *writable) {
                (true, true) => response.removed.push(drain),
                (true, false) => response.refused.push(drain),
                (false, _) => response.remaining.push(drain),
            }
        }
        response
    }

    fn has_scope_of(&self, drain: &DrainSummary) -> bool {
        entries(&self.namespaces) == drain.namespaces && entries(&self.records) == drain.records
    }
}

impl DrainSource {
    /// Says how to change or remove a drain from this source.
    pub fn advice(&self) -> String {
        match self {
            Self::Host => "it is a Drain in the host cluster; run the command without --admin".to_owned(),
            Self::File { origin } => format!("it is defined in {}; edit or delete it there", OneLine(origin)),
            Self::Admin => "it was requested at one server; name that server with --admin".to_owned(),
        }
    }
}

/// An empty entry stays, and is refused later: dropping it could widen the drain to all records.
fn entries(list: &str) -> BTreeSet<Arc<str>> {
    list.split(',').filter(|_| !list.is_empty()).map(Arc::from).collect()
}

fn validate(spec: &Drain, engine: &Engine) -> Result<(), String> {
    // The rules for a Drain that is written by hand apply to a request too.
    let written = serde_json::json!({
        "cluster": spec.cluster, "to": spec.to, "namespaces": spec.namespaces, "records": spec.records,
        "over": TimeSpan(spec.over).to_string(), "ttl": spec.ttl,
    });
    let (message, help) = match validate_drain(&serde_json::from_value(written).map_err(|error| error.to_string())?) {
        Err(finding) => (format!("{}: {}", finding.field.unwrap_or_default(), finding.message), finding.help),
        Ok(_) => match engine.drain_problems(spec).into_iter().next() {
            Some((_, finding)) => (finding.message, finding.help),
            None => return Ok(()),
        },
    };
    Err(format!(
        "{}{}",
        OneLine(&message),
        help.map(|help| format!("\n  help: {}", OneLine(&help))).unwrap_or_default()
    ))
}

pub(crate) async fn list(State(admin): State<Arc<Admin>>) -> Response {
    available(admin.runtime.view(|state| Json(DrainSummary::all(state.engine(), Some(now())))).await)
}

pub(crate) async fn drain(
    State(admin): State<Arc<Admin>>,
    Path(cluster): Path<String>,
    Query(request): Query<DrainRequest>,
) -> Response {
    if !admin.has_federation {
        return (StatusCode::NOT_FOUND, "only master files are served; there is no cluster to drain\n").into_response();
    }
    let checked = admin.runtime.view(move |state| {
        let engine = state.engine();
        let plan = request.plan(&cluster, engine, &DrainSource::Admin)?;
        let existing = DrainSummary::of(engine, &plan.name, Some(now()));
        Ok::<_, String>((plan, existing, request.dry_run.then(|| engine.simulator())))
    });
    let (DrainPlan { name, spec, change }, existing, simulator) = match checked.await {
        Some(Ok(checked)) => checked,
        Some(Err(why)) => return (StatusCode::UNPROCESSABLE_ENTITY, why + "\n").into_response(),
        None => return available(None::<()>),
    };
    if let Some(simulator) = simulator {
        // This computes every record twice, which must delay neither the engine nor the health probes.
        let simulation = tokio::task::spawn_blocking(move || simulator.drain(&name, &spec));
        return available(simulation.await.ok().map(Json::<Simulation>));
    }
    if let Some(drain) = existing.filter(|drain| drain.source != DrainSource::Admin) {
        return Json(DrainResponse { change, persistent: true, drain }).into_response();
    }
    let reply = admin.runtime.command(Input::Drain(name.clone(), Some(spec)), move |commit, state| {
        DrainSummary::of(state.engine(), &name, Some(now())).filter(|_| !commit.failed)
    });
    let Some(drain) = reply.await.flatten() else { return available(None::<()>) };
    tracing::warn!(%drain, "drain requested at the admin port");
    let (text, persistent) = (format!("{drain} has started\n"), admin.runtime.status().state.is_some());
    stored(&admin, text, DrainResponse { change, persistent, drain }).await
}

pub(crate) async fn undrain(
    State(admin): State<Arc<Admin>>,
    Path(cluster): Path<String>,
    Query(request): Query<DrainRequest>,
) -> Response {
    let all = admin.runtime.view(|state| DrainSummary::all(state.engine(), Some(now())));
    let Some(all) = all.await else { return available(None::<()>) };
    let response = request.select(&cluster, all, &DrainSource::Admin);
    if request.dry_run {
        return Json(response).into_response();
    }
    for drain in &response.removed {
        if admin.runtime.command(Input::Drain(drain.name.clone(), None), |commit, _| commit.failed).await != Some(false)
        {
            return available(None::<()>);
        }
        tracing::warn!(%drain, "drain removed at the admin port");
    }
    stored(&admin, format!("the drains of {} at this server are removed\n", OneLine(&cluster)), response).await
}

/// Answers with `response` once the change is stored, or with `text` and the reason why it is not.
async fn stored(admin: &Admin, text: String, response: impl Serialize) -> Response {
    let reply = acknowledge(admin, Some((StatusCode::OK, text))).await;
    if reply.status() == StatusCode::OK { Json(response).into_response() } else { reply }
}
