//! `mcdns settings`: prints the effective settings, either local or as installed in a host cluster.

use anyhow::{Result, ensure};
use kube::ResourceExt as _;
use mcdns_model::check::{OneLine, with_help};

use super::{Outcome, kube_clients, single_thread_runtime};
use crate::{args, output::Output, settings::Settings};

/// Prints the local settings, or the installed ones if a flag selects a host cluster.
pub(super) fn print(arguments: &args::Settings, settings: &Settings, output: Output) -> Result<Outcome> {
    let host = &arguments.host;
    let server = &arguments.server;
    if host.context.is_none() && host.kubeconfig.is_none() && host.kubefed_namespace.is_none() {
        output.print(&settings.describe())?;
        return Ok(Outcome::Fine);
    }
    ensure!(
        server.state_dir.is_none() && server.listening.listen.is_empty() && server.listening.admin.is_none(),
        with_help("--listen, --admin and --state-dir do not apply to installed settings", "leave them out")
    );
    let namespace = kube_clients::namespace(host.kubefed_namespace.as_deref(), settings);
    let maps = single_thread_runtime()?.block_on(async {
        let client = kube_clients::host(host, settings, "").await?;
        anyhow::Ok(mcdns_control::join::settings_maps(&client, &namespace).await?)
    })?;
    let mut tables = Vec::new();
    for map in &maps {
        let Some(text) = &mcdns_control::join::settings_text(map) else { continue };
        let name = format!("ConfigMap {}/{}", map.namespace().unwrap_or_default(), map.name_any());
        tables.push(Settings::installed(text, &name, [])?.describe());
    }
    ensure!(
        !tables.is_empty(),
        with_help(
            "no ConfigMap that you can list has settings of mcdns",
            "choose the host cluster with --context, and its system namespace with --kubefed-namespace"
        )
    );
    for line in tables.join("\n").lines() {
        output.print(&format!("{}\n", OneLine(line)))?;
    }
    output.say("note: the Pods' variables and flags are not included, and the defaults are those of this program");
    Ok(Outcome::Fine)
}
