//! A federation directory, computed once.

use std::{collections::BTreeMap, path::Path};

use anyhow::{Context, Result};
use mcdns_engine::Engine;
use mcdns_model::{
    Observation,
    check::{Diagnostic, Finding},
};
use mcdns_sites::Sites;
use mcdns_sources::{
    directory::Directory,
    hosts::HostsFile,
    inputs::{directory_options, hosts_file},
    internal::unused_hosts_file,
    resolver::Resolver,
};

use super::{core_options, small_runtime};
use crate::{output::Output, settings::Settings};

/// The result.
pub(super) struct Loaded {
    /// The objects and what was computed from them.
    pub(super) engine: Engine,
    /// The linked sites; a directory has none.
    pub(super) sites: Sites,
    /// What is wrong, sorted.
    pub(super) findings: Vec<Finding>,
    /// The findings with their subjects.
    pub(super) diagnostics: Vec<Diagnostic>,
    /// Objects of kinds that nothing here reads.
    pub(super) ignored: BTreeMap<String, u64>,
}

impl Loaded {
    /// Sorts the diagnostics and removes duplicates.
    pub(super) fn new(engine: Engine, mut diagnostics: Vec<Diagnostic>, ignored: BTreeMap<String, u64>) -> Self {
        diagnostics.sort();
        diagnostics.dedup();
        let findings = diagnostics.iter().map(|diagnostic| diagnostic.finding.clone()).collect();
        Self { engine, sites: Sites::default(), findings, diagnostics, ignored }
    }
}

/// Reads and computes a directory. Time does not count: every grace period is over.
pub(super) fn load(path: &Path, settings: &Settings, output: Output) -> Result<Loaded> {
    let progress = output.progress("reading the federation directory");
    let mut directory = Directory::new(path, directory_options(settings)).with_discovery(&settings.discovery_options());
    let batch = directory.load().context("the federation directory cannot be opened")?;
    let mut diagnostics = batch.findings;
    let (options, mut findings) = core_options(settings);
    let mut engine = Engine::new(options)
        .with_views(settings.views())
        .with_traffic_options(settings.traffic_options())
        .with_signed_zones(settings.signing.keys().cloned())
        .with_discovery(settings.discovery_options());
    let mut observations = batch.observations;
    progress.set_message("computing names");
    if let Some(hosts) = hosts_file(settings, Some(path)) {
        let batch = HostsFile::new(&hosts)
            .load()
            .with_context(|| format!("the hosts file {} cannot be read", hosts.display()))?;
        observations.extend(batch.observations);
        findings.extend(batch.findings);
        engine.load(&observations, None);
    } else {
        findings.extend(unused_hosts_file(path));
        engine.load(&observations, None);
        progress.set_message("resolving host names");
        let resolved = resolve_once(&engine)?;
        engine.load(&resolved, None);
    }
    progress.finish_and_clear();
    say_unread_updates(settings, output);
    diagnostics.extend(findings.into_iter().chain(engine.diagnose()));
    Ok(Loaded::new(engine, diagnostics, batch.ignored))
}

/// Says that dynamic records are missing from what a command computes itself.
pub(super) fn say_unread_updates(settings: &Settings, output: Output) {
    for apex in settings.updates.keys() {
        output.say(&format!("the dynamic records of {apex} are not included; only a running server has them"));
    }
}

/// What the host names among the targets resolve to, asked once with the system's resolvers.
pub(super) fn resolve_once(engine: &Engine) -> Result<Vec<Observation>> {
    let wanted: std::collections::BTreeSet<String> = engine.host_names().map(ToString::to_string).collect();
    if wanted.is_empty() {
        return Ok(Vec::new());
    }
    let Ok(resolver) = Resolver::system() else {
        // Without resolvers nothing resolves, and each record says so.
        return Ok(Vec::new());
    };
    Ok(small_runtime()?.block_on(resolver.resolve(&wanted)))
}
