//! Builds the overview of a federation for the API and the console: its outages, its problems, and the state and
//! traffic share of each cluster.
//!
//! Problems are grouped into *checks*, the lines of the checklist that `mcdns status` prints. Each check has a
//! *verdict*: ok, warning or error.

use std::collections::BTreeMap;

use mcdns_engine::{ClusterState, NameState};
use mcdns_model::{
    Timestamp,
    check::checklist::{Check, ScopeVerdicts, Verdict},
    health::{Health, Participation},
};
use mcdns_runtime::{
    State,
    internal::{Audience, Extent, Topic},
    now, plural,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Admin, attention, drain::DrainSummary, error::Result, impact, index::PoolTotal, readiness, sites::SiteSummary,
    views::ViewSummary,
};
pub use crate::{
    attention::Attention,
    impact::{Impact, WorkloadCounts},
};

/// The most outages that are listed, unless all are asked for.
const MAX_IMPACTS: usize = 4;

/// What is down, and where traffic goes, as one replica sees it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Overview {
    /// That of the worst check.
    #[serde(default)]
    pub verdict: Verdict,
    // The owner is who has to fix a problem: the operators of the installation, or the teams of the namespaces.
    /// The verdicts by owner, whichever scope is asked for. Older servers omit them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdicts: Option<ScopeVerdicts>,
    /// The outages, the largest first. At most four are listed, unless all are asked for.
    #[serde(default)]
    pub impact: Vec<Impact>,
    /// The number of further outages.
    #[serde(default)]
    pub more_impact: usize,
    /// The workloads of all views by state, or those of the namespace that is asked for. Older servers omit them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workloads: Option<WorkloadCounts>,
    /// The checklist of this replica. `mcdns status` adds the checks of the host cluster.
    #[serde(default)]
    pub checks: Vec<Check>,
    /// Whether `/readyz` succeeds.
    pub ready: bool,
    /// Whether the replica is the elected leader.
    pub leader: bool,
    /// The generation that is served.
    pub generation: u64,
    /// The number of zones.
    pub zones: usize,
    // Region and availability zone names are not counted.
    /// The number of names that records hold, without levels.
    pub names: usize,
    /// How many of these are healthy.
    pub healthy_names: usize,
    /// What needs attention, the most severe first.
    pub attention: Vec<Attention>,
    /// Sorted by name.
    pub clusters: Vec<ClusterSummary>,
    /// The percentage of the traffic of each external target.
    pub external_targets: BTreeMap<String, f64>,
    /// The linked sites. Absent without a link.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<SiteSummary>,
    /// The view whose names and shares are counted; `attention` covers all. Absent without views.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<String>,
    /// All views, in the order of the settings.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub views: Vec<ViewSummary>,
}

/// One cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ClusterSummary {
    /// Its name.
    pub name: String,
    // The states are tried in the order of the variants of `ClusterStatus`.
    /// The first state that applies.
    pub status: ClusterStatus,
    /// `Ready`, `NotReady` or `Unknown`.
    pub health: String,
    /// The reason in its condition.
    pub reason: Option<String>,
    /// Since when it has not been ready, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub unready_since: Option<Timestamp>,
    /// Whether it is cordoned, in the host or at this replica.
    pub cordoned: bool,
    /// Its region.
    pub region: Option<String>,
    /// Its availability zones.
    pub availability_zones: Vec<String>,
    /// Its percentage of the answers at global names and hosts, if every record gets equal traffic.
    pub share: f64,
    /// The records that have it as a pool.
    pub records: usize,
    /// Those for which it, its endpoints or one of its addresses is down.
    pub records_down: usize,
    /// Its drains.
    pub drains: Vec<DrainSummary>,
    /// The view of its share and its records. Absent without views.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<String>,
}

/// The state of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub enum ClusterStatus {
    /// It is taken out of all answers.
    Cordoned,
    /// It is unready, and its grace period is over.
    Down,
    /// It is unready, and keeps its targets during the grace period.
    InGrace,
    /// A drain is not complete.
    Draining,
    /// A drain of all its records is complete.
    Drained,
    /// It is ready, but down for some records.
    Degraded,
    /// Nothing is down there.
    Ready,
}

impl ClusterStatus {
    /// The words for people.
    pub fn label(self) -> &'static str {
        match self {
            Self::Cordoned => "Cordoned",
            Self::Down => "Down",
            Self::InGrace => "Not ready",
            Self::Draining => "Draining",
            Self::Drained => "Drained",
            Self::Degraded => "Degraded",
            Self::Ready => "Ready",
        }
    }
}

pub(crate) async fn overview(admin: &Admin, view: Option<&str>) -> Result<Overview> {
    overview_for(admin, view, &Audience::All, Extent::Brief).await
}

pub(crate) async fn overview_for(
    admin: &Admin,
    view: Option<&str>,
    audience: &Audience,
    extent: Extent,
) -> Result<Overview> {
    let index = admin.index().await?;
    let ((mut clusters, drains, leader), sites) =
        admin.view(|state| (read_clusters(state), SiteSummary::all(state.sites()))).await?;
    let shown = index.in_view(view)?;
    let (mut pools, view) = (shown.totals.pools.clone(), shown.name().map(str::to_owned));
    // Like a cluster, an external target is also listed where it has no share.
    for name in index.views.iter().flat_map(|one| one.totals.pools.keys()) {
        pools.entry(name.clone()).or_default();
    }
    #[expect(clippy::cast_precision_loss, reason = "the sums are far below 2^53")]
    let percent = {
        let all = pools.values().map(|total| total.parts).sum::<u64>().max(1);
        move |total: &PoolTotal| total.parts as f64 * 100.0 / all as f64
    };
    for cluster in &mut clusters {
        let total = pools.remove(&*cluster.name).unwrap_or_default();
        (cluster.share, cluster.records, cluster.records_down) = (percent(&total), total.records, total.down);
        cluster.view.clone_from(&view);
        cluster.drains = drains.iter().filter(|drain| *drain.cluster == cluster.name).cloned().collect();
        cluster.status = match cluster.status {
            ClusterStatus::Ready if cluster.drains.iter().any(|drain| !drain.is_drained()) => ClusterStatus::Draining,
            ClusterStatus::Ready if cluster.drains.iter().any(DrainSummary::is_whole) => ClusterStatus::Drained,
            ClusterStatus::Ready if total.down > 0 => ClusterStatus::Degraded,
            status => status,
        };
    }
    let readiness = readiness::of(admin);
    let problems = admin.problems(false).await?;
    let (mut impact, workloads) = {
        let health = &admin.monitor().health;
        for cluster in &mut clusters {
            cluster.unready_since = health.clusters.get(&*cluster.name).and_then(|one| one.unready_since);
        }
        (impact::all(health, &problems, audience, now()), WorkloadCounts::of(health, audience.namespace()))
    };
    let more_impact = impact.len().saturating_sub(extent.limit(MAX_IMPACTS));
    impact.truncate(extent.limit(MAX_IMPACTS));
    let mut attention = attention::of_problems(&problems, audience, extent);
    attention.extend(attention::of_operations(
        &clusters.iter().map(|one| (&*one.name, one.cordoned)).collect(),
        &drains,
        extent,
    ));
    let views = index.views.iter().filter_map(|one| one.view.as_ref());
    let mut checks = problems.checklist(audience, extent);
    // The count shows that a namespace is misspelt, or is not that of any workload.
    if let Audience::Namespaces(Some(namespace)) = audience
        && let Some(names) = checks.iter_mut().find(|check| check.name == Topic::Names.name())
    {
        names.summary = format!("{} in namespace {namespace}", plural(shown.count_names_in(namespace), "name"));
    }
    Ok(Overview {
        verdict: Verdict::of(&checks),
        verdicts: Some(problems.verdicts()),
        impact,
        more_impact,
        workloads: Some(workloads),
        checks,
        ready: readiness.is_ready && !admin.runtime.is_shutting_down(),
        leader,
        generation: readiness.generation,
        zones: readiness.zones,
        names: shown.totals.states.values().sum(),
        healthy_names: shown.totals.states.get(&NameState::Healthy).copied().unwrap_or_default(),
        attention,
        clusters,
        external_targets: pools.iter().map(|(name, total)| (name.to_string(), percent(total))).collect(),
        sites,
        view,
        views: views.map(|view| ViewSummary::new(view, admin)).collect(),
    })
}

fn read_clusters(state: &State) -> (Vec<ClusterSummary>, Vec<DrainSummary>, bool) {
    let summary = |name: &str, cluster: &ClusterState| {
        let condition = cluster.fact().ready.as_ref().or(cluster.fact().offline.as_ref());
        ClusterSummary {
            name: name.to_owned(),
            status: match cluster.participation {
                Participation::Cordoned => ClusterStatus::Cordoned,
                Participation::Withdrawn => ClusterStatus::Down,
                Participation::InGrace { .. } => ClusterStatus::InGrace,
                Participation::Counted => ClusterStatus::Ready,
            },
            health: match cluster.health {
                Health::Ready => "Ready",
                Health::NotReady => "NotReady",
                Health::Unknown => "Unknown",
            }
            .to_owned(),
            reason: condition.and_then(|condition| condition.reason.as_deref()).map(str::to_owned),
            unready_since: None,
            cordoned: cluster.cordoned,
            region: cluster.locality.region.as_deref().map(str::to_owned),
            availability_zones: cluster.locality.availability_zones.iter().map(ToString::to_string).collect(),
            share: 0.0,
            records: 0,
            records_down: 0,
            drains: Vec::new(),
            view: None,
        }
    };
    let clusters = state.engine().facts().cluster_states().map(|(name, cluster)| summary(name, cluster)).collect();
    (clusters, DrainSummary::all(state.engine(), Some(now())), state.role().leads)
}
