//! Collects the parts of a server, and starts it.

use std::{
    net::{SocketAddr, TcpListener},
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Result, bail};
use mcdns_admin::{Access, Admin, authority_metrics::collect_authority};
use mcdns_config::{Origin, Settings};
use mcdns_control::sites::Servers;
use mcdns_dynamic_zones::Authority;
use mcdns_model::{
    check::{Finding, with_help},
    collections::StableSort as _,
};
use mcdns_publish::{Destination, Leadership};
use mcdns_runtime::{
    ChangeLog, Components, Inbox, ProblemLog, Publishers, Runtime, RuntimeHandle, Setup, Sockets, SourceId, State,
    check_leases, log_findings, open_state, run_agent,
};

use crate::{
    host,
    publisher_keys::PublisherKeys,
    publishers::{destinations_with, guard_options, publisher_views},
    sources::{deletion_guard, engine_options},
};

/// How long the previous process may keep the admin port open after it has handed its sockets to this one.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(10);
const BIND_RETRY_DELAY: Duration = Duration::from_millis(50);

/// What only the program itself knows or can do.
#[derive(Debug, Clone, Copy)]
pub struct Program {
    /// The commit that it was built from.
    pub commit: &'static str,
    /// Changes the log level after a reload.
    pub set_log_level: fn(&str) -> Result<(), String>,
}

/// Collects the parts of a server.
pub struct Builder {
    /// The handle of the runtime, which answers once the server has started.
    pub runtime: RuntimeHandle,
    /// The sources, the subscribers and the engine's setup.
    pub components: Components,
    /// The admin port.
    pub admin: Admin,
    /// The host cluster, if there is one.
    pub(crate) host: Option<kube::Client>,
    /// The other server sites.
    pub(crate) servers: Servers,
    /// `None` at an agent.
    sockets: Option<Sockets>,
    inbox: Inbox,
    program: Program,
}

impl Builder {
    /// Takes over the sockets of the previous process, if there is one, and opens the state directory.
    pub fn new(settings: &Settings, program: Program) -> Result<Self> {
        let sockets = Some(Sockets::new(settings)?);
        Ok(Self { sockets, ..Self::without_sockets(settings, program)? })
    }

    /// Collects the parts of an agent, which reads its clusters and reports them to the linked sites that serve DNS.
    pub async fn agent(settings: &Settings, program: Program) -> Result<Self> {
        let mut builder = Self::without_sockets(settings, program)?;
        let setup = &mut builder.components.setup;
        setup.engine = settings.engine_setup(engine_options(settings).0);
        setup.has_federation = true;
        setup.deletion_guard = deletion_guard(settings);
        let recovered = setup.state.iter().flat_map(|(_, recovered)| recovered.objects.iter().cloned()).collect();
        host::add(&mut builder, settings, recovered).await?;
        builder.components.subscribers.push(Box::new(ChangeLog::new(log_findings)));
        Ok(builder)
    }

    /// Opens only the state directory.
    fn without_sockets(settings: &Settings, program: Program) -> Result<Self> {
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
        admin.metrics.add(move |families| {
            let labels = [("version", env!("CARGO_PKG_VERSION")), ("commit", program.commit)];
            families.gauge("mcdns_build_info", "Always 1; the labels identify the build").value(&labels, 1);
        });
        let servers = tokio::sync::watch::Sender::default().subscribe();
        Ok(Self { runtime, components, admin, host: None, servers, sockets: None, inbox, program })
    }

    /// Adds the publishers, and returns their destinations.
    pub fn add_publishers(&mut self, settings: &Settings, leadership: Option<Arc<dyn Leadership>>) -> Vec<Destination> {
        let keys = PublisherKeys::new(settings);
        // The findings are empty, because the settings have been validated.
        let (destinations, _) = destinations_with(settings, &keys);
        self.components.sources.push(Box::new(keys));
        self.admin.destinations.clone_from(&destinations);
        self.admin.publisher_views = publisher_views(settings);
        if let Some(manager) = settings.publish.value.manager.clone() {
            let setup = &mut self.components.setup;
            // If the site was linked before, another site may be publishing, so look for its lease at the providers. A
            // site without a name cannot have been linked.
            if self.host.is_some() && !setup.site.name.is_empty() && !setup.site.join {
                tokio::spawn(check_leases(self.runtime.clone(), destinations.clone(), manager.clone(), setup));
            }
            let dry_runs = settings.publish.value.to.iter().filter(|one| one.is_dry_run);
            let publishers = Publishers::new(self.runtime.clone(), destinations.clone(), manager, leadership)
                .with_guard(guard_options(settings))
                .with_dry_runs(dry_runs.map(|one| one.name.clone()).collect());
            self.components.subscribers.push(Box::new(publishers.with_views(publisher_views(settings))));
        }
        destinations
    }

    /// Logs changed answers and problems. `logs_initial` adds the problems that exist at the start.
    pub fn add_logs(&mut self, logs_initial: bool) {
        self.components.subscribers.push(Box::new(ChangeLog::new(|_| {})));
        self.components.subscribers.push(Box::new(ProblemLog::new(self.runtime.clone(), logs_initial)));
    }

    /// Runs without any listener until `stop` completes.
    pub async fn run_agent(self, stop: impl Future<Output = ()>) {
        run_agent(self.components, self.inbox, stop).await;
    }

    /// Starts the server. Also returns the address of the admin port, if it is open.
    pub async fn start(mut self, settings: &Settings) -> Result<(Runtime, Option<SocketAddr>)> {
        let (authority, tasks) =
            Authority::add_to(settings, self.host.as_ref(), &self.servers, &self.runtime, &mut self.components)?;
        self.admin.authority = Arc::new(authority);
        let authority = self.admin.authority.clone();
        let store = self.runtime.store().clone();
        self.admin.metrics.add(move |families| collect_authority(&authority, &store.load(), families));
        let sockets = self.sockets.map_or_else(|| Sockets::new(settings), Ok)?;
        let mut runtime = Runtime::launch(settings, sockets, self.components, self.inbox, self.program.set_log_level)?;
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
pub fn initial_findings(state: &State, settings: &Settings) -> Vec<Finding> {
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
