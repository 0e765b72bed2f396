//! The start-up that `run` and `serve` share.

use std::{
    net::{SocketAddr, TcpListener},
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Result, bail};
use mcdns_admin::{Access, Admin, authority_metrics::collect_authority};
use mcdns_control::sites::Servers;
use mcdns_dynamic_zones::Authority;
use mcdns_model::{
    check::{Finding, with_help},
    collections::StableSort as _,
};
use mcdns_runtime::{
    Components, Inbox, Runtime, RuntimeHandle, Setup, Sockets, SourceId, State, open_state, run_agent,
};

use crate::{
    settings::{Origin, Settings},
    telemetry,
};

/// How long the previous process may keep the admin port open after it has handed its sockets to this one.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(10);
const BIND_RETRY_DELAY: Duration = Duration::from_millis(50);

/// Collects the parts of a server.
pub(super) struct Builder {
    pub(super) runtime: RuntimeHandle,
    pub(super) components: Components,
    pub(super) admin: Admin,
    /// The host cluster, if there is one.
    pub(super) host: Option<kube::Client>,
    /// The other server sites.
    pub(super) servers: Servers,
    /// `None` at an agent.
    sockets: Option<Sockets>,
    inbox: Inbox,
}

impl Builder {
    /// Takes over the sockets of the previous process, if there is one, and opens the state directory.
    pub(super) fn new(settings: &Settings) -> Result<Self> {
        let sockets = Some(Sockets::new(settings)?);
        Ok(Self { sockets, ..Self::without_sockets(settings)? })
    }

    /// Opens only the state directory.
    pub(super) fn without_sockets(settings: &Settings) -> Result<Self> {
        let access = Access::new(&settings.admin_access).map_err(anyhow::Error::msg)?;
        let mut setup = Setup { history: settings.history.value, state: open_state(settings)?, ..Setup::default() };
        let (runtime, inbox) = RuntimeHandle::new();
        let mut admin = Admin::new(runtime.clone())?;
        if let Some(state) = &mut setup.state {
            admin.restore_timeline(state);
        }
        let components = Components { setup, ..Components::default() };
        admin.access = access;
        admin.selection = mcdns_admin::objects::Selection::new(settings);
        admin.until_unready = settings.kubernetes.until_unready();
        admin.probe_timeout = settings.kubernetes.probe_timeout();
        admin.metrics.add(|families| {
            let labels = [("version", env!("CARGO_PKG_VERSION")), ("commit", env!("SOURCE_COMMIT"))];
            families.gauge("mcdns_build_info", "Always 1; the labels identify the build").value(&labels, 1);
        });
        let servers = tokio::sync::watch::Sender::default().subscribe();
        Ok(Self { runtime, components, admin, host: None, servers, sockets: None, inbox })
    }

    /// Runs without any listener until `stop` completes.
    pub(super) async fn run_agent(self, stop: impl Future<Output = ()>) {
        run_agent(self.components, self.inbox, stop).await;
    }

    /// Starts the server. Also returns the address of the admin port, if it is open.
    pub(super) async fn start(mut self, settings: &Settings) -> Result<(Runtime, Option<SocketAddr>)> {
        let (authority, tasks) =
            Authority::add_to(settings, self.host.as_ref(), &self.servers, &self.runtime, &mut self.components)?;
        self.admin.authority = Arc::new(authority);
        let authority = self.admin.authority.clone();
        let store = self.runtime.store().clone();
        self.admin.metrics.add(move |families| collect_authority(&authority, &store.load(), families));
        let sockets = self.sockets.map_or_else(|| Sockets::new(settings), Ok)?;
        let mut runtime = Runtime::launch(settings, sockets, self.components, self.inbox, telemetry::set_level)?;
        for task in tasks {
            tokio::spawn(task);
        }
        let Some(listener) = bind_admin(settings, runtime.server().took_over()).await? else {
            return Ok((runtime, None));
        };
        let address = listener.local_addr()?;
        runtime.add_subscriber(self.admin.serve(listener, runtime.server().server())?);
        Ok((runtime, Some(address)))
    }
}

/// Returns the findings for the start-up summary, without the warnings about the settings, which were printed earlier.
pub(super) fn initial_findings(state: &State, settings: &Settings) -> Vec<Finding> {
    // The runtime has just computed the engine's findings at start-up, so they are reused.
    let of_sources =
        state.source_diagnostics().filter_map(|one| state.engine().inspect().with_known_target(one.clone()));
    let all = of_sources.chain(state.diagnostics_of(SourceId::ENGINE).iter().cloned());
    let mut findings: Vec<Finding> = all.collect();
    findings.stable_sort();
    findings.retain(|finding| !settings.warnings.contains(finding));
    findings.dedup();
    findings
}

/// Opens the admin port. If the default address is in use, returns `None`; for a configured address that is an error.
async fn bind_admin(settings: &Settings, took_over: bool) -> Result<Option<TcpListener>> {
    let address = mcdns_config::bindable_address(settings.admin.value);
    let deadline = Instant::now() + HANDOVER_TIMEOUT;
    loop {
        match TcpListener::bind(address) {
            Ok(listener) => return Ok(Some(listener)),
            Err(_) if took_over && Instant::now() < deadline => tokio::time::sleep(BIND_RETRY_DELAY).await,
            Err(error) if settings.admin.origin == Origin::Default => {
                tracing::warn!(%address, %error, "admin port disabled: address in use; choose another with --admin");
                return Ok(None);
            }
            Err(error) => bail!(with_help(
                format!("the admin port {address} cannot be opened: {error}"),
                "choose another with --admin ADDR:PORT"
            )),
        }
    }
}
