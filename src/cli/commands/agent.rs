//! `mcdns run` at an agent, which reads its clusters and reports them to the linked sites that serve DNS.

use anyhow::Result;
use mcdns_runtime::{ChangeLog, log_findings};
use tokio::signal::unix::{SignalKind, signal};

use super::{Outcome, daemon::Builder, engine_options, host, run::deletion_guard};
use crate::{output::Output, settings::Settings};

/// Runs until a signal ends it.
pub(super) fn run(settings: &Settings, output: Output) -> Result<Outcome> {
    // More threads would only cost memory.
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?.block_on(async {
        let mut builder = Builder::without_sockets(settings)?;
        let setup = &mut builder.components.setup;
        setup.engine = settings.engine_setup(engine_options(settings).0);
        setup.has_federation = true;
        setup.deletion_guard = deletion_guard(settings);
        let recovered = setup.state.iter().flat_map(|(_, recovered)| recovered.objects.iter().cloned()).collect();
        host::add(&mut builder, settings, recovered).await?;
        builder.components.subscribers.push(Box::new(ChangeLog::new(log_findings)));
        output.say(&format!("reporting as the agent {}", settings.site_options().name));
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        // An agent has nothing to reload.
        let _hangup = signal(SignalKind::hangup())?;
        let stop = async {
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
            }
        };
        Box::pin(builder.run_agent(stop)).await;
        Ok(Outcome::Fine)
    })
}
