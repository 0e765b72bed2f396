//! Previews of failures and actions.

use axum::http::StatusCode;
use mcdns_dns::Ttl;
use mcdns_engine::{Engine, HostRegion, Scenario, Simulation, Simulator};
use mcdns_model::units::TimeSpan;
use mcdns_runtime::now;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{
    Admin, cordon,
    drain::{DrainRequest, DrainSource},
    error::{ApiError, Result},
    sites::Topology,
    text::items,
};

/// What is simulated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Action {
    #[default]
    Fail,
    Drain,
    Undrain,
    Cordon,
    Uncordon,
}

#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct SimulateQuery {
    /// What happens; `fail` by default.
    #[param(inline)]
    pub(crate) action: Action,
    /// The cluster or external target. With `fail`, several can be separated by commas.
    pub(crate) cluster: String,
    /// With `fail`: regions, separated by commas.
    pub(crate) region: String,
    /// With `region`: the region of the host cluster, which the server knows only if that is a member.
    #[serde(rename = "hostRegion")]
    pub(crate) host_region: Option<String>,
    /// With `drain` and `undrain`: only these namespaces, separated by commas.
    pub(crate) namespaces: String,
    /// With `drain` and `undrain`: only these records, separated by commas.
    pub(crate) records: String,
    /// With `drain`: the pool that takes the traffic.
    pub(crate) to: Option<String>,
    /// With `drain`: its duration.
    #[param(value_type = Option<String>)]
    pub(crate) over: Option<TimeSpan>,
    /// With `drain`: its TTL in seconds.
    #[param(value_type = Option<u32>)]
    pub(crate) ttl: Option<Ttl>,
}

impl SimulateQuery {
    fn scenario(self, engine: &Engine) -> Result<Scenario> {
        let Self { action, cluster, region, host_region, namespaces, records, to, over, ttl } = self;
        let is_drain = action == Action::Drain;
        let has_scope = matches!(action, Action::Drain | Action::Undrain);
        for (parameter, is_set, applies) in [
            ("region", !region.is_empty(), action == Action::Fail),
            ("hostRegion", host_region.is_some(), action == Action::Fail),
            ("namespaces", !namespaces.is_empty(), has_scope),
            ("records", !records.is_empty(), has_scope),
            ("to", to.is_some(), is_drain),
            ("over", over.is_some(), is_drain),
            ("ttl", ttl.is_some(), is_drain),
        ] {
            if is_set && !applies {
                return Err(ApiError::invalid(parameter, "does not apply to this action").help("leave it out"));
            }
        }
        if cluster.is_empty() && region.is_empty() {
            return Err(ApiError::invalid("cluster", "is missing").help("name a cluster, or a region to fail"));
        }
        let list = |text: &str| if text.is_empty() { Vec::new() } else { items(text).map(str::to_owned).collect() };
        let drain = DrainRequest {
            namespaces,
            records,
            to: to.map(Into::into),
            over,
            ttl,
            dry_run: true,
            ..DrainRequest::default()
        };
        Ok(match action {
            Action::Fail => Scenario::Fail { clusters: list(&cluster), regions: list(&region) },
            Action::Drain => {
                let plan = drain.plan(&cluster, engine, &DrainSource::Admin)?;
                Scenario::Drain(plan.name, plan.spec)
            }
            Action::Undrain => {
                let names: Vec<_> =
                    drain.matching_drains(&cluster, engine).into_iter().map(|drain| drain.name).collect();
                if names.is_empty() {
                    return Err(ApiError::invalid("cluster", "has no such drain"));
                }
                Scenario::Undrain(cluster.into(), names)
            }
            Action::Cordon | Action::Uncordon => {
                cordon::require_cluster(engine, &cluster)?;
                Scenario::Cordon(cluster.into(), action == Action::Cordon)
            }
        })
    }
}

/// Runs one simulation at a time, on a thread of its own.
pub(crate) async fn simulate(admin: &Admin, query: SimulateQuery) -> Result<Simulation> {
    admin.require_federation("federation to simulate")?;
    let host_region = match query.host_region.clone() {
        Some(region) => HostRegion::Known(region),
        None if admin.host.is_some() => HostRegion::Unknown,
        None => HostRegion::NoHost,
    };
    let slot = admin.simulations.clone().acquire_owned().await;
    let prepared = admin.view(|state| {
        let scenario = query.scenario(state.engine())?;
        Ok::<_, ApiError>((copy(state.engine(), &scenario), Topology::of(state.sites())))
    });
    let (simulator, topology) = prepared.await??;
    let destinations = admin.destinations.clone();
    let views = admin.publisher_views.clone();
    let simulation = run_in(slot, move || topology.simulate(*simulator, host_region, &destinations, &views)).await?;
    simulation.map_err(|unknown| ApiError::of(StatusCode::UNPROCESSABLE_ENTITY, &unknown).about(unknown.kind()))
}

/// Copies the engine for a scenario that begins now.
pub(crate) fn copy(engine: &Engine, scenario: &Scenario) -> Box<Simulator> {
    Box::new(Simulator::new(engine, scenario).at(now()))
}

/// Returns the effect of an action on the answers, without the estimates for publishers.
pub(crate) async fn effect(admin: &Admin, simulator: Box<Simulator>) -> Result<Simulation> {
    let slot = admin.simulations.clone().acquire_owned().await;
    let simulation = run_in(slot, move || simulator.simulate()).await?;
    simulation.map_err(|_| ApiError::internal())
}

/// Runs `work` on a thread of its own. The slot stays taken until it ends, even if the client has gone.
async fn run_in<T: Send + 'static>(slot: impl Send + 'static, work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    let task = tokio::task::spawn_blocking(move || {
        let _slot = slot;
        work()
    });
    task.await.map_err(|_| ApiError::internal())
}
