//! `mcdns run` at an agent, which reads its clusters and reports them to the linked sites that serve DNS.

use anyhow::Result;
use mcdns_daemon::Builder;
use tokio::signal::unix::{SignalKind, signal};

use super::{Outcome, PROGRAM};
use crate::{output::Output, settings::Settings};

/// Runs until a signal ends it.
pub(super) fn run(settings: &Settings, output: Output) -> Result<Outcome> {
    // More threads would only cost memory.
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?.block_on(async {
        let builder = Box::pin(Builder::agent(settings, PROGRAM)).await?;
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
