//! Summarises the pools of a federation: the state and traffic share of each cluster, and the share of each external
//! target.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_engine::ClusterState;
use mcdns_model::{
    Timestamp,
    collections::CollectBTree as _,
    member::{CheckState, ClusterPhase, Health},
};
use mcdns_runtime::{State, now};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Admin, cordon,
    drain::DrainSummary,
    error::Result,
    index::{Index, PoolTotal},
    views::ViewSummary,
};

/// One cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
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
    /// Its check. Absent without the annotation `mcdns.io/check`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<MemberCheck>,
    /// Whether it is cordoned, in the host or at this replica.
    pub cordoned: bool,
    /// Whether `cordoned` comes from a request to this replica, which overrides the annotation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cordon_overridden: bool,
    /// The reason that was given for its cordon.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cordon_reason: Option<String>,
    /// The other members that appear to be the same cluster, and are not cordoned.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub same_as: BTreeSet<String>,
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
    /// The workloads that have it as a pool.
    pub workloads: ClusterWorkloads,
    /// Its drains.
    pub drains: Vec<DrainSummary>,
    /// The view of its share and its records. Absent without views.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<String>,
}

/// The workloads of one cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterWorkloads {
    /// All of them.
    pub total: usize,
    /// Those that fail there, and that no healthy pool serves.
    pub down: usize,
    /// Those that fail there, and that are still served.
    pub reduced: usize,
    /// Those with a location or a client rule whose clients can get no other cluster.
    pub irreplaceable: usize,
}

/// The check that decides whether an unready member stays in the answers, as this server sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberCheck {
    /// The annotation, as written.
    pub url: String,
    /// `passing`, `failing`, `pending`, `unknown` or `invalid`.
    pub state: String,
    /// Why it does not pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Whether the member is unready, and keeps its targets because the check passes.
    pub keeps_targets: bool,
}

impl ClusterStatus {
    /// The documented statuses have no cases for the check of a member.
    pub fn of(phase: ClusterPhase) -> Self {
        match phase {
            ClusterPhase::Ready => Self::Ready,
            ClusterPhase::InGrace { .. } | ClusterPhase::KeptByCheck { .. } => Self::InGrace,
            ClusterPhase::GraceOver | ClusterPhase::CheckFailed | ClusterPhase::Returning { .. } => Self::Down,
            ClusterPhase::Cordoned => Self::Cordoned,
        }
    }
}

impl MemberCheck {
    fn of(cluster: &ClusterState) -> Option<Self> {
        let check = cluster.check.as_ref()?;
        Some(Self {
            url: check.url.to_string(),
            state: check.state.as_str().to_owned(),
            reason: (!check.reason.is_empty()).then(|| check.reason.clone()),
            keeps_targets: matches!(cluster.phase, ClusterPhase::KeptByCheck { .. }),
        })
    }

    /// Parses `state`. A state of a later release is unknown.
    pub fn parsed_state(&self) -> CheckState {
        CheckState::ALL.into_iter().find(|state| state.as_str() == self.state).unwrap_or(CheckState::Unknown)
    }
}

/// The state of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub enum ClusterStatus {
    /// It is taken out of all answers.
    Cordoned,
    /// It is unready, and its grace period is over or its check fails.
    Down,
    /// It is unready, and keeps its targets during the grace period or because its check passes.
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

    /// The words for the health of a cluster in this state that is not Ready. A cordon does not hide it.
    pub fn unready_label(self) -> &'static str {
        if self == Self::Down { self.label() } else { Self::InGrace.label() }
    }
}

/// The clusters and external targets, with their shares in one view.
#[derive(Debug)]
pub(crate) struct Pools {
    /// Sorted by name.
    pub(crate) clusters: Vec<ClusterSummary>,
    /// The percentage of the traffic of each external target.
    pub(crate) external_targets: BTreeMap<String, f64>,
    /// All drains, including those that name no known cluster.
    pub(crate) drains: Vec<DrainSummary>,
    /// The view whose shares are counted. `None` without views.
    pub(crate) view: Option<String>,
    /// All views, in the order of the settings.
    pub(crate) views: Vec<ViewSummary>,
}

impl Pools {
    /// Reads the pools. Unlike the overview, this does not list the problems, which is slow during a large outage.
    pub(crate) async fn read(admin: &Admin, view: Option<&str>) -> Result<Self> {
        let index = admin.index().await?;
        Self::from_index(admin, &index, view).await
    }

    /// Like [`Self::read`], for a caller that has already locked the index.
    pub(crate) async fn from_index(admin: &Admin, index: &Index, view: Option<&str>) -> Result<Self> {
        let (mut clusters, drains) = admin.view(read_clusters).await?;
        let shown = index.in_view(view)?;
        let view = shown.name().map(str::to_owned);
        let mut totals = shown.totals.pools.clone();
        // Like a cluster, an external target is also listed where it has no share.
        for name in index.views.iter().flat_map(|one| one.totals.pools.keys()) {
            totals.entry(name.clone()).or_default();
        }
        #[expect(clippy::cast_precision_loss, reason = "the sums are far below 2^53")]
        let percent = {
            let all = totals.values().map(|total| total.parts).sum::<u64>().max(1);
            move |total: &PoolTotal| total.parts as f64 * 100.0 / all as f64
        };
        let unhealthy = admin.monitor().health.unhealthy_workloads();
        let workloads = shown.workloads_by_pool(&unhealthy);
        for cluster in &mut clusters {
            let total = totals.remove(&*cluster.name).unwrap_or_default();
            cluster.share = percent(&total);
            cluster.records = total.records;
            cluster.records_down = total.down;
            cluster.workloads = workloads.get(&*cluster.name).copied().unwrap_or_default();
            cluster.view.clone_from(&view);
            cluster.drains = drains.iter().filter(|drain| *drain.cluster == cluster.name).cloned().collect();
            cluster.unready_since =
                admin.monitor().health.clusters.get(&*cluster.name).and_then(|one| one.unready_since);
            if cluster.status == ClusterStatus::Ready {
                cluster.status = status_of_ready(cluster);
            }
        }
        let external_targets = totals.iter().map(|(name, total)| (name.to_string(), percent(total))).collect_btree();
        let views = index.views.iter().filter_map(|one| one.view.as_ref());
        let views = views.map(|view| ViewSummary::new(view, admin)).collect();
        Ok(Self { clusters, external_targets, drains, view, views })
    }
}

/// The state of a ready cluster, which depends on its drains and its records.
fn status_of_ready(cluster: &ClusterSummary) -> ClusterStatus {
    if cluster.drains.iter().any(|drain| !drain.is_drained()) {
        ClusterStatus::Draining
    } else if cluster.drains.iter().any(DrainSummary::is_whole) {
        ClusterStatus::Drained
    } else if cluster.records_down > 0 {
        ClusterStatus::Degraded
    } else {
        ClusterStatus::Ready
    }
}

fn read_clusters(state: &State) -> (Vec<ClusterSummary>, Vec<DrainSummary>) {
    let summary = |name: &str, cluster: &ClusterState| ClusterSummary {
        name: name.to_owned(),
        status: ClusterStatus::of(cluster.phase),
        health: match cluster.health {
            Health::Ready => "Ready",
            Health::NotReady => "NotReady",
            Health::Unknown => "Unknown",
        }
        .to_owned(),
        reason: cluster.conditions.reason().map(ToString::to_string),
        unready_since: None,
        check: MemberCheck::of(cluster),
        cordoned: cluster.cordoned,
        cordon_overridden: state.engine().facts().asked_cordons().contains_key(name),
        cordon_reason: cordon::reason(name, cluster, state.sites()),
        same_as: cordon::uncordoned_twins(state.engine(), name),
        region: cluster.locality.region.as_deref().map(str::to_owned),
        availability_zones: cluster.locality.availability_zones.iter().map(ToString::to_string).collect(),
        share: 0.0,
        records: 0,
        records_down: 0,
        workloads: ClusterWorkloads::default(),
        drains: Vec::new(),
        view: None,
    };
    let clusters = state.engine().facts().cluster_states().map(|(name, cluster)| summary(name, cluster)).collect();
    (clusters, DrainSummary::all(state.engine(), Some(now())))
}
