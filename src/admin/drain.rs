//! Drains as commands and the admin port see them, and the actions that change them.
//!
//! A drain's *source* is where it is defined: in the host, in a file, or at one server. Each linked site may have its
//! own copy of a Drain, so a removal is also stored as *orders*, which ask the sites to delete their copies.

use std::{collections::BTreeSet, fmt, sync::Arc};

use axum::http::StatusCode;
use mcdns_control::drain::StoredDrain;
use mcdns_dns::Ttl;
use mcdns_engine::Engine;
use mcdns_model::{
    ClusterName, Timestamp,
    check::OneLine,
    collections::CollectBTree as _,
    site::operations::Order,
    traffic::{Drain, DrainPhase, DrainStatus},
    units::TimeSpan,
};
use mcdns_runtime::{Input, now, plural};
use mcdns_sites::Sites;
use mcdns_sources::validate_drain;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Admin,
    error::{self, ApiError},
    scope::{Scope, at_host},
    selector::Selector,
    text::items,
};

/// The phase of a drain without a status.
pub(crate) const NOT_STARTED: &str = "NotStarted";

/// A drain and its progress; an item of `/drains`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct DrainSummary {
    /// The name of the Drain.
    #[schema(value_type = String)]
    pub name: Arc<str>,
    /// The cluster or external target that loses its traffic.
    #[schema(value_type = String)]
    pub cluster: ClusterName,
    /// The pool that takes its place.
    #[schema(value_type = Option<String>)]
    pub to: Option<ClusterName>,
    /// Whether that pool gets only the traffic that has moved. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replace: bool,
    /// The namespaces that it is limited to.
    #[schema(value_type = Vec<String>)]
    pub namespaces: BTreeSet<Arc<str>>,
    /// The records that it is limited to.
    #[schema(value_type = Vec<String>)]
    pub records: BTreeSet<Arc<str>>,
    /// How long the share takes to move, such as `10m`.
    pub over: String,
    /// Where it is defined.
    pub source: DrainSource,
    /// `status.phase`, or `NotStarted`.
    pub phase: String,
    /// The share that has moved.
    pub percent: u8,
    /// What it waits for, or why it cannot go on.
    pub message: String,
    // These names still answer with the drained cluster, and so block the drain.
    /// Names that keep the cluster.
    pub blocked: Vec<String>,
}

/// Where a drain is defined.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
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

/// The parameters of a drain. A cluster has one drain for each combination of namespaces and records.
#[derive(Debug, Clone, Default)]
pub struct DrainRequest {
    /// Comma-separated namespaces.
    pub namespaces: String,
    /// Comma-separated records.
    pub records: String,
    /// For `undrain`: comma-separated names, to which it is limited.
    pub names: String,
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

// "Scope" means the request's namespaces and records.
/// What a request does to the drain of its scope.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub enum DrainChange {
    /// There was none.
    Created,
    /// Its destination, duration or TTL changes.
    Updated,
    /// It exists as requested.
    Unchanged,
}

/// The response to `POST /clusters/CLUSTER/drain`.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct DrainResponse {
    /// What the request has done.
    pub change: DrainChange,
    /// Whether the drain survives a restart.
    pub persistent: bool,
    /// The drain.
    pub drain: DrainSummary,
}

/// The response to `DELETE /clusters/CLUSTER/drain`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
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
            replace: spec.replace,
            namespaces: spec.namespaces.iter().cloned().collect_btree(),
            records: spec.records.iter().cloned().collect_btree(),
            over: TimeSpan(spec.over).to_string(),
            source,
            phase: status.map_or(NOT_STARTED, |status| status.phase.as_str()).to_owned(),
            percent: status.map_or(0, |status| status.percent),
            message,
            blocked: status.map_or_default(|status| status.blocked.clone()),
        }
    }

    /// Returns one drain of an engine. For a Drain in the host cluster, this shows the status that the leader has
    /// written, and ignores `now`.
    pub fn of(engine: &Engine, name: &str, now: Option<Timestamp>) -> Option<Self> {
        let written = engine.inspect().report_drain(name, None)?;
        let source = match written.object.as_ref().map(|object| &object.origin) {
            None => DrainSource::Admin,
            Some(None) => DrainSource::Host,
            Some(Some(origin)) => DrainSource::File { origin: format!("{}:{}", origin.file, origin.line) },
        };
        let report = if source == DrainSource::Host { written } else { engine.inspect().report_drain(name, now)? };
        let condition = report.conditions.iter().find(|condition| !condition.status).or(report.conditions.last());
        let message = condition.map_or_default(|condition| condition.message.clone());
        Some(Self::new(name, &report.spec, source, report.status.as_ref(), message))
    }

    /// Describes a Drain that was read from the host cluster, or returns why its spec is invalid. A status that belongs
    /// to an earlier spec is ignored.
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
        engine.traffic().drain_names().filter_map(|name| Self::of(engine, name, now)).collect()
    }

    /// Whether the cluster can be stopped.
    pub fn is_drained(&self) -> bool {
        self.phase == DrainPhase::Drained.as_str()
    }

    /// Whether it cannot finish without a change.
    pub(crate) fn is_stuck(&self) -> bool {
        [NOT_STARTED, DrainPhase::Paused.as_str(), DrainPhase::Blocked.as_str()].contains(&&*self.phase)
    }

    /// Returns the new cluster, if the drain is a replacement.
    pub fn successor(&self) -> Option<&ClusterName> {
        if self.replace { self.to.as_ref() } else { None }
    }

    /// Returns what keeps the cluster, if the drain is blocked. Its percentage is that of the other names.
    pub(crate) fn staying(&self) -> Option<String> {
        let count = self.blocked.len();
        let at_least = if count >= DrainStatus::MAX_BLOCKED { "at least " } else { "" };
        (self.phase == DrainPhase::Blocked.as_str()).then(|| format!("all but {at_least}{}", plural(count, "name")))
    }

    /// Whether it covers all records.
    pub(crate) fn is_whole(&self) -> bool {
        self.namespaces.is_empty() && self.records.is_empty()
    }
}

/// `drain ohio-1-5f0c11aa (ohio-1 to tokyo-1, namespaces shop, over 10m)`.
impl fmt::Display for DrainSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "drain {} ({}", OneLine(&self.name), OneLine(&self.cluster))?;
        if let Some(to) = &self.to {
            write!(f, " {} {}", if self.replace { "replaced by" } else { "to" }, OneLine(to))?;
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
    pub fn plan(&self, cluster: &str, engine: &Engine, writable: &DrainSource) -> error::Result<DrainPlan> {
        let all = DrainSummary::all(engine, None);
        let request = self.resolved(cluster, engine);
        let existing = all.iter().find(|drain| *drain.cluster == *cluster && request.has_scope_of(drain));
        let before =
            existing.and_then(|drain| engine.inspect().report_drain(&drain.name, None)).map(|report| report.spec);
        let mut spec = before.as_deref().cloned().unwrap_or_else(|| Drain {
            namespaces: entries(&self.namespaces).into_iter().collect(),
            records: entries(&request.records).into_iter().collect(),
            ..Drain::new(cluster.into())
        });
        if let Some(to) = self.to.clone().filter(|to| spec.to.as_ref() != Some(to)) {
            // A cordoned destination would otherwise get a full share when its cordon ends.
            spec.replace = engine.facts().cluster_state(&to).is_some_and(|state| state.cordoned);
            spec.to = Some(to);
        }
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
            let error = ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, format!("{existing} cannot be changed here"));
            return Err(error.help(existing.source.advice()));
        }
        Ok(DrainPlan { name: existing.name.clone(), spec, change })
    }

    /// Returns the request with its `records` as a Drain has them. If a drain of the cluster has an entry for the same
    /// workloads, its spelling is used, so that the request finds that drain.
    #[must_use]
    pub fn resolved(&self, cluster: &str, engine: &Engine) -> Self {
        let drains = DrainSummary::all(engine, None).into_iter().filter(|drain| *drain.cluster == *cluster);
        let known: Vec<_> = drains.flat_map(|drain| drain.records).collect();
        let resolve = |written: &str| {
            let entry = written.trim();
            // A list of only spaces must not become the empty list, which selects all records.
            if entry.is_empty() {
                return written.to_owned();
            }
            if known.iter().any(|other| **other == *entry) {
                return entry.to_owned();
            }
            let selector = Selector::parse_in(entry, engine).resolve(engine);
            let is_same = |other: &&Arc<str>| selector.selects_same_as(&Selector::parse_in(other, engine), engine);
            known.iter().find(is_same).map_or_else(|| selector.to_string(), ToString::to_string)
        };
        let records: Vec<_> = self.records.split(',').map(resolve).collect();
        Self { records: records.join(","), ..self.clone() }
    }

    /// Divides the drains of a cluster into those that `undrain` removes, refuses and leaves. A request without
    /// namespaces and records selects all of them.
    pub fn select(&self, cluster: &str, all: Vec<DrainSummary>, writable: &DrainSource) -> UndrainResponse {
        let mut response = UndrainResponse::default();
        let selects_all = self.namespaces.is_empty() && self.records.is_empty();
        let names = entries(&self.names);
        for drain in all.into_iter().filter(|drain| *drain.cluster == *cluster) {
            let is_named = names.is_empty() || names.contains(&drain.name);
            match (is_named && (selects_all || self.has_scope_of(&drain)), drain.source == *writable) {
                (true, true) => response.removed.push(drain),
                (true, false) => response.refused.push(drain),
                (false, _) => response.remaining.push(drain),
            }
        }
        response
    }

    /// Returns the drains of an engine that `undrain` selects, wherever they are defined.
    pub(crate) fn matching_drains(&self, cluster: &str, engine: &Engine) -> Vec<DrainSummary> {
        let all = DrainSummary::all(engine, None);
        let selected = self.resolved(cluster, engine).select(cluster, all, &DrainSource::Admin);
        [selected.removed, selected.refused].concat()
    }

    /// Selects among the `stored` drains of the host and those of linked sites. Also returns the orders that remove them.
    pub fn select_at_sites(
        &self,
        cluster: &str,
        mut stored: Vec<DrainSummary>,
        sites: &Sites,
        engine: &Engine,
    ) -> (UndrainResponse, Vec<Order>) {
        let mut all: Vec<_> =
            engine.traffic().shared_drains().filter_map(|drain| DrainSummary::of(engine, drain.name, None)).collect();
        stored.retain(|own| all.iter().all(|shared| shared.name != own.name));
        all.append(&mut stored);
        let response = self.select(cluster, all, &DrainSource::Host);
        let orders =
            response.removed.iter().flat_map(|drain| sites.operations.removal_orders(&drain.name, now())).collect();
        (response, orders)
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

/// Splits a comma-separated list, and trims its entries. An empty entry, as in `","`, is kept so that validation
/// refuses it: dropping it could widen the drain to all records.
fn entries(list: &str) -> BTreeSet<Arc<str>> {
    if list.is_empty() {
        return BTreeSet::new();
    }
    items(list).map(Arc::from).collect_btree()
}

fn validate(spec: &Drain, engine: &Engine) -> error::Result<()> {
    // The rules for a Drain that is written by hand apply to a request too.
    let written = serde_json::json!({
        "cluster": spec.cluster, "to": spec.to, "namespaces": spec.namespaces, "records": spec.records,
        "over": TimeSpan(spec.over).to_string(), "ttl": spec.ttl,
    });
    let written = serde_json::from_value(written).map_err(|_| ApiError::internal())?;
    let (message, finding) = match validate_drain(&written) {
        Err(error) => (format!("{}: {}", error.field.as_deref().unwrap_or_default(), error.message), *error),
        Ok(_) => match engine.inspect().diagnose_drain(spec).into_iter().next() {
            Some((_, diagnostic)) => (diagnostic.message.clone(), diagnostic),
            None => return Ok(()),
        },
    };
    let parameter = finding.field.as_deref().and_then(|field| field.split(['.', '[']).find(|part| *part != "spec"));

    let error = ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, OneLine(&message));
    Err(ApiError { parameter: parameter.map(str::to_owned), help: finding.help, ..error })
}

pub(crate) async fn list(admin: &Admin) -> error::Result<Vec<DrainSummary>> {
    admin.view(|state| DrainSummary::all(state.engine(), Some(now()))).await
}

/// Starts or changes a drain.
pub(crate) async fn start(
    admin: Arc<Admin>,
    cluster: String,
    request: DrainRequest,
    scope: Option<Scope>,
) -> error::Result<DrainResponse> {
    admin.require_federation("cluster to drain")?;
    let host = admin.host_for(scope)?;
    let writable = if host.is_some() { DrainSource::Host } else { DrainSource::Admin };
    let checked = admin.view_for_action(move |state| {
        let plan = request.plan(&cluster, state.engine(), &writable)?;
        let existing = DrainSummary::of(state.engine(), &plan.name, Some(now()));
        let stale = state.sites().operations.stale_copy(&plan.name).cloned();
        Ok::<_, ApiError>((plan, existing.filter(|drain| drain.source != writable), stale))
    });
    let (DrainPlan { name, spec, change }, defined_elsewhere, stale) = checked.await??;
    let has_state = admin.runtime.status().state.is_some();
    if let Some(drain) = defined_elsewhere {
        return Ok(DrainResponse { change, persistent: has_state || drain.source != DrainSource::Admin, drain });
    }
    if let Some(host) = host {
        if let Some(uid) = stale {
            at_host(host.orders().delete_drain(&name, &uid)).await?;
        }
        let stored = DrainSummary::stored(&at_host(host.drain(&name, &spec)).await?);
        let drain = stored.map_err(|why| ApiError::new(StatusCode::BAD_GATEWAY, why))?;
        return Ok(DrainResponse { change, persistent: true, drain });
    }
    let reply = admin.runtime.execute(Input::Drain(name.clone(), Some(spec)), move |commit, state| {
        if commit.failed { None } else { DrainSummary::of(state.engine(), &name, Some(now())) }
    });
    let drain = reply.await.flatten().ok_or_else(ApiError::unavailable)?;
    tracing::warn!(%drain, "drain requested at the admin port");
    admin.persist(&format!("{drain} has started")).await?;
    Ok(DrainResponse { change, persistent: has_state, drain })
}

/// Removes the selected drains at this replica and, depending on the scope, in the host.
pub(crate) async fn remove(
    admin: Arc<Admin>,
    cluster: String,
    request: DrainRequest,
    scope: Option<Scope>,
) -> error::Result<UndrainResponse> {
    let name = cluster.clone();
    let request = admin.view_for_action(move |state| request.resolved(&name, state.engine())).await?;
    let mut all = admin.view_for_action(|state| DrainSummary::all(state.engine(), Some(now()))).await?;
    let mut in_host = UndrainResponse::default();
    if let Some(host) = admin.host_for(scope)? {
        all.retain(|drain| drain.source != DrainSource::Host);
        let stored = at_host(host.drains()).await?;
        let stored: Vec<_> = stored.iter().flat_map(DrainSummary::stored).collect();
        let request = request.clone();
        let cluster = cluster.clone();
        let selected = admin.view_for_action(move |state| {
            (
                request.select_at_sites(&cluster, stored, state.sites(), state.engine()),
                state.sites().roster.name().clone(),
            )
        });
        let ((selected, orders), site) = selected.await?;
        at_host(host.check_orders(&orders)).await?;
        at_host(host.orders().submit(&site, &orders)).await?;
        in_host = selected;
        for drain in &in_host.removed {
            at_host(host.undrain(&drain.name)).await?;
        }
    }
    let mut response = request.select(&cluster, all, &DrainSource::Admin);
    for drain in &response.removed {
        let failed = admin.runtime.execute(Input::Drain(drain.name.clone(), None), |commit, _| commit.failed);
        if failed.await != Some(false) {
            return Err(ApiError::unavailable());
        }
        tracing::warn!(%drain, "drain removed at the admin port");
    }
    admin.persist(&format!("the drains of {} at this server are removed", OneLine(&cluster))).await?;
    response.removed.extend(in_host.removed);
    response.remaining.extend(in_host.remaining);
    Ok(response)
}
