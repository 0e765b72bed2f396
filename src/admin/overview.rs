//! The clusters, and the overview of a federation.

use std::collections::BTreeMap;

use mcdns_engine::{ClusterState, NameState};
use mcdns_model::{
    check::{
        Severity,
        checklist::{Check, Verdict},
    },
    health::{Health, Standing},
};
use mcdns_runtime::{
    State,
    internal::{ServerReadiness, describe_name_state},
    now, plural,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Admin,
    console::link,
    drain::DrainSummary,
    error::Result,
    index::{Index, PoolTotal, ViewIndex},
    publishers, readiness, release,
    sites::SiteSummary,
    views::ViewSummary,
};

/// Most items of one kind that need attention; the rest are counted.
const MAX_OF_A_KIND: usize = 5;

/// What is down, and where traffic goes, as one replica sees it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Overview {
    /// That of the worst check.
    #[serde(default)]
    pub verdict: Verdict,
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

/// Something that an operator should look at.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Attention {
    /// How serious it is.
    pub severity: Severity,
    /// What has happened.
    pub message: String,
    /// The path of the console's page with the details.
    pub link: String,
}

/// One cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ClusterSummary {
    /// Its name.
    pub name: String,
    /// The first state that applies.
    pub status: ClusterStatus,
    /// `Ready`, `NotReady` or `Unknown`.
    pub health: String,
    /// The reason in its condition.
    pub reason: Option<String>,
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
    let index = admin.index().await?;
    let ((mut clusters, drains, leader), sites, copies) =
        admin.view(|state| (read_clusters(state), SiteSummary::all(state.sites()), of_copies(state))).await?;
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
    let mut attention = of_server(admin, &readiness);
    attention.extend(of_sites(&sites).into_iter().chain(copies));
    attention.extend(index.views.iter().flat_map(of_names));
    attention.extend(of_clusters(&clusters, &drains).into_iter().chain(of_findings(&index)));
    attention.sort_by_key(|one| one.severity);
    let views = index.views.iter().filter_map(|one| one.view.as_ref());
    let runtime = admin.runtime.clone();
    let checks = admin.view(move |state| runtime.checklist(state)).await?;
    Ok(Overview {
        verdict: Verdict::of(&checks),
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
            status: match cluster.standing {
                Standing::Cordoned => ClusterStatus::Cordoned,
                Standing::Withdrawn => ClusterStatus::Down,
                Standing::InGrace { .. } => ClusterStatus::InGrace,
                Standing::Counted => ClusterStatus::Ready,
            },
            health: match cluster.health {
                Health::Ready => "Ready",
                Health::NotReady => "NotReady",
                Health::Unknown => "Unknown",
            }
            .to_owned(),
            reason: condition.and_then(|condition| condition.reason.as_deref()).map(str::to_owned),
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

fn attention(severity: Severity, message: String, link: &str) -> Attention {
    Attention { severity, message, link: link.to_owned() }
}

/// Keeps the first few items, and adds one that counts the rest.
fn shortened(items: impl Iterator<Item = Attention>, what: &str, link: &str) -> Vec<Attention> {
    let mut items: Vec<_> = items.collect();
    items.sort_by_key(|one| one.severity);
    if items.len() > MAX_OF_A_KIND + 1 {
        let rest = items.split_off(MAX_OF_A_KIND);
        items.push(attention(rest[0].severity, format!("{} more {what}", rest.len()), link));
    }
    items
}

fn of_server(admin: &Admin, readiness: &ServerReadiness) -> Vec<Attention> {
    let (status, findings) = (admin.runtime.status(), "/ui/findings");
    let errors = (!readiness.is_ready).then_some(&readiness.summary).into_iter().chain(&readiness.problems);
    let errors = errors.map(|line| attention(Severity::Error, line.clone(), findings));
    let holds = release::summaries(admin, &status).into_iter();
    let holds = holds.map(|hold| attention(Severity::Error, format!("held: {}", hold.message), findings));
    let stale = status.stale.iter().map(|line| attention(Severity::Warning, format!("stale: {line}"), findings));
    let failing = publishers::list(admin).into_iter().filter_map(|one| {
        let message = format!("publisher {} cannot update {}: {}", one.publisher, one.zone, one.last_error?);
        Some(attention(Severity::Error, message, "/ui/publishers"))
    });
    let mut all: Vec<_> = errors.chain(shortened(holds, "holds", findings)).collect();
    all.extend(shortened(failing, "zones cannot be published", "/ui/publishers"));
    let dry_runs = publishers::list(admin).into_iter().filter(|one| one.state == "DryRun").map(|one| {
        let message = format!("{} at {}: {}; see `mcdns plan`", one.zone, one.publisher, one.message);
        attention(Severity::Info, message, "/ui/publishers")
    });
    all.extend(shortened(dry_runs, "zones are in a dry run", "/ui/publishers"));
    all.extend(shortened(stale, "sources are stale", findings));
    all
}

fn of_sites(sites: &[SiteSummary]) -> Vec<Attention> {
    let problems = sites.iter().filter_map(SiteSummary::problem);
    let problems = problems.map(|(_, message)| attention(Severity::Warning, message, "/#sites"));
    shortened(problems, "sites have no current report", "/#sites")
}

fn of_copies(state: &State) -> Vec<Attention> {
    let findings = state.sites().config.findings().into_iter().filter_map(|finding| {
        let key = finding.key()?;
        let message = format!("{} {}: {}", key.kind.as_str(), key.namespaced_name(), finding.summary());
        Some(attention(finding.severity, message, "/ui/findings"))
    });
    shortened(findings, "copies of objects need attention", "/ui/findings")
}

fn of_names(index: &ViewIndex) -> impl Iterator<Item = Attention> {
    index.totals.states.iter().filter(|(_, count)| **count > 0).filter_map(|(state, count)| {
        let (severity, what) = describe_name_state(*state)?;
        let link = link("/ui/names", &[("state", &format!("{state:?}")), ("view", index.name().unwrap_or_default())]);
        let view = index.name().map(|name| format!(" (view {name})")).unwrap_or_default();
        Some(attention(severity, format!("{} {what}{view}", plural(*count, "name")), &link))
    })
}

fn of_clusters(clusters: &[ClusterSummary], drains: &[DrainSummary]) -> Vec<Attention> {
    let page = |cluster: &str| link("/ui/cluster", &[("name", cluster)]);
    let troubled = clusters.iter().filter_map(|cluster| {
        let reason = cluster.reason.as_ref().map(|reason| format!(" ({reason})")).unwrap_or_default();
        let (severity, what) = match cluster.status {
            ClusterStatus::Down => (Severity::Error, format!("is down{reason}")),
            ClusterStatus::InGrace => (Severity::Warning, format!("is not ready{reason}, and still in answers")),
            ClusterStatus::Cordoned => (Severity::Info, "is cordoned".to_owned()),
            _ => return None,
        };
        Some(attention(severity, format!("cluster {} {what}", cluster.name), &page(&cluster.name)))
    });
    let drains = drains.iter().map(|drain| {
        let severity = if drain.is_stuck() { Severity::Warning } else { Severity::Info };
        let is_cluster = clusters.iter().any(|cluster| cluster.name == *drain.cluster);
        let link = if is_cluster { page(&drain.cluster) } else { link("/ui/names", &[("cluster", &drain.cluster)]) };
        let result = if drain.is_drained() { format!("; {}", drain.message) } else { String::new() };
        attention(severity, format!("{drain}: {}, {} % moved{result}", drain.phase, drain.percent), &link)
    });
    [shortened(troubled, "clusters are not ready or cordoned", "/#traffic"), shortened(drains, "drains", "/#traffic")]
        .concat()
}

fn of_findings(index: &Index) -> impl Iterator<Item = Attention> {
    [(Severity::Error, "error"), (Severity::Warning, "warning")].into_iter().filter_map(|(severity, word)| {
        let count = Some(index.count_findings(severity)).filter(|count| *count > 0)?;
        let link = link("/ui/findings", &[("severity", word)]);
        Some(attention(severity, format!("{} among the findings", plural(count, word)), &link))
    })
}
