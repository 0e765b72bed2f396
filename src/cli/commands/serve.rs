//! `mcdns serve`: serves master files only.

use std::path::PathBuf;

use anyhow::{Result, bail};
use mcdns_daemon::{Builder, initial_findings};
use mcdns_model::check::with_help;
use mcdns_runtime::{ChangeLog, DnsServer, State};
use mcdns_sources::inputs::ZoneSource;

use super::{Outcome, PROGRAM, single_thread_runtime};
use crate::{output::Output, settings::Settings};

/// Serves until a signal ends it.
pub(super) fn serve(paths: &[PathBuf], settings: &Settings, output: Output) -> Result<Outcome> {
    if let Some(apex) = settings.updates.keys().next() {
        bail!(with_help(
            format!("{apex} has update in serve.zones, but `mcdns serve` answers from master files as they are"),
            "use `mcdns run`, with the file in serve.zones[].file"
        ));
    }
    let mut builder = Builder::new(settings, PROGRAM)?;
    let progress = output.progress("reading master files");
    let (files, first) = ZoneSource::launch(paths, settings, builder.components.setup.state.as_ref())?;
    progress.finish_and_clear();
    for zone in settings.zones.iter().filter(|zone| zone.shapes_records()) {
        output.say(&format!(
            "serve.zones of {}: file, nameServers and soa apply to `mcdns run` only; here the master file decides",
            zone.apex
        ));
    }
    let zones: Vec<String> = files.apexes().map(ToString::to_string).collect();
    if zones.is_empty() {
        output.findings(&files.diagnostics().into_iter().collect::<Vec<_>>());
        bail!("no file contains a zone that can be served");
    }
    builder.admin.has_federation = false;
    builder.components.setup.engine.views = settings.views().to_vec();
    builder.components.add_source((files, first));
    builder.components.subscribers.push(Box::new(ChangeLog::new(move |findings| output.findings(findings))));
    single_thread_runtime()?.block_on(async {
        let (runtime, admin) = Box::pin(builder.start(settings)).await?;
        let announce = |state: &State, server: &DnsServer| {
            output.findings(&initial_findings(state, settings));
            for listener in server.describe_listeners(settings) {
                output.say(&format!("answering for {} on {listener}", zones.join(", ")));
            }
            if let Some(admin) = admin {
                output.say(&format!("admin http://{admin}/readyz"));
            }
        };
        Box::pin(runtime.run(announce)).await;
        Ok(Outcome::Fine)
    })
}
