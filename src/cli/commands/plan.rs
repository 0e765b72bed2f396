//! `mcdns plan`: what publishers would change, and why.

use std::sync::Arc;

use anyhow::{Result, bail};
use http::Method;
use mcdns_admin::plan::{PlanAnswer, PlanFormat, render_plans};
use mcdns_daemon::publishers::{destinations, guard_options, publisher_views};
use mcdns_model::{
    Timestamp,
    check::{Severity, with_help},
    collections::SortedSet,
};
use mcdns_publish::{EngineSource, PublishedZone, RatedLimitation, WithEngine, delegation::written_zones};
use tokio::sync::watch;

use super::{Outcome, admin_port::LONG_TIMEOUT, load, server_choice::ServerChoice, single_thread_runtime};
use crate::{
    args::{self, PlanOutput},
    output::{Notation, Output},
    settings::Settings,
};

/// Prints the plans, or tells the server to apply one.
pub(super) fn plan(arguments: &args::Plan, settings: &Settings, output: Output) -> Result<Outcome> {
    let answer = match &arguments.directory {
        Some(path) => from_directory(load::load(path, settings, output)?, arguments, settings)?,
        None => from_server(arguments, settings, output)?,
    };
    // The server confirms an applied plan in text, whatever the format.
    let is_yaml = arguments.output == PlanOutput::Yaml && !arguments.apply;
    let text = if is_yaml { Notation::Yaml.translate(&answer.text)? } else { answer.text };
    output.print(&text)?;
    if arguments.directory.is_none() && !arguments.apply && !settings.publish.value.to.is_empty() {
        output.say("this plan uses the running server's settings; to review others: mcdns plan DIR --settings FILE");
    }
    for failed in &answer.failed {
        output.say(failed);
    }
    Ok(if answer.findings { Outcome::Findings } else { Outcome::Fine })
}

/// Plans from a directory against what is published now.
fn from_directory(loaded: load::Federation, arguments: &args::Plan, settings: &Settings) -> Result<PlanAnswer> {
    let (destinations, _) = destinations(settings);
    let Some(manager) = &settings.publish.value.manager else {
        bail!(with_help("nothing is published", "set publish.manager and publish.to in the settings"));
    };
    let names: Vec<&str> = destinations.iter().map(|one| one.publisher.name()).collect();
    if let Some(to) = arguments.to.as_deref().filter(|to| !names.contains(to)) {
        bail!(with_help(format!("there is no publisher {to}"), format!("the publishers are {}", names.join(", "))));
    }
    let engine = loaded.engine;
    let views = publisher_views(settings);
    let with_engine: WithEngine = Arc::new(move |ask| ask(&engine));
    let mut plans = Vec::new();
    let mut failed = Vec::new();
    let mut findings = loaded.diagnostics;
    findings.retain(|finding| finding.severity != Severity::Info);
    let mut limitations = SortedSet::new();
    single_thread_runtime()?.block_on(async {
        for one in destinations.iter().filter(|one| arguments.to.as_deref().is_none_or(|to| to == one.publisher.name()))
        {
            let source = EngineSource::new(with_engine.clone(), one.empty_levels)
                .in_view(views.of(one.publisher.name()))
                .omitting(views.omitted(one.publisher.name()).clone());
            for apex in &written_zones(one) {
                let (_, leadership) = watch::channel(false);
                let publisher = one.publisher.clone();
                let manager = manager.clone();
                let guard = guard_options(settings);
                let leadership = Arc::new(leadership);
                let zone = PublishedZone::new(publisher, manager, apex.clone(), one.options, guard, leadership)
                    .beside(one.neighbours())
                    .delegating(one);
                let zone = if settings.is_dry_run(one.publisher.name()) { zone.dry_run() } else { zone };
                match zone.preview(&source, Timestamp(0)).await {
                    Ok(plan) => plans.push(plan),
                    Err(error) => failed.push((one.publisher.name().to_owned(), apex.clone(), error)),
                }
                findings.extend(zone.notices());
                limitations.extend(zone.limitations().all_rated());
            }
        }
    });
    findings.extend(limitations.iter().map(RatedLimitation::diagnostic));
    let format = match arguments.output {
        PlanOutput::Text => PlanFormat::Text,
        PlanOutput::Json | PlanOutput::Yaml => PlanFormat::Json,
        PlanOutput::Markdown => PlanFormat::Markdown,
    };
    let publishers: Vec<_> = destinations.into_iter().map(|one| one.publisher).collect();
    Ok(render_plans(&plans, &publishers, &views, failed, &findings, format))
}

fn from_server(arguments: &args::Plan, settings: &Settings, output: Output) -> Result<PlanAnswer> {
    let to = ("to", arguments.to.clone());
    let choice = ServerChoice { admin: arguments.admin.as_deref(), host: &arguments.host, settings, output };
    if arguments.apply {
        let query = [to, ("checksum", arguments.checksum.clone()), ("force", Some(arguments.force.to_string()))];
        return choice.local_only()?.request(Method::POST, "plan", &query, LONG_TIMEOUT);
    }
    let form = match arguments.output {
        PlanOutput::Text => "text",
        PlanOutput::Json | PlanOutput::Yaml => "json",
        PlanOutput::Markdown => "markdown",
    };
    choice.local_first()?.request(Method::GET, "plan", &[to, ("output", Some(form.to_owned()))], LONG_TIMEOUT)
}
