//! `mcdns drain` and `mcdns undrain`.

use std::{
    net::SocketAddr,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, anyhow};
use kube::Client;
use mcdns_admin::drain::{DrainChange, DrainRequest, DrainResponse, DrainSource, DrainSummary, UndrainResponse};
use mcdns_control::drain as objects;
use mcdns_core::{check::OneLine, records::Simulation, units::TimeSpan};
use serde::{Serialize, de::DeserializeOwned};
use tokio::runtime::Runtime;

use super::{Outcome, admin_port, kube_clients, live, simulate, small_runtime};
use crate::{
    args::{self, Drain, DrainTarget},
    output::Output,
    settings::Settings,
};

const HELP: &str =
    "is `mcdns run` running there? Name its admin port with --admin ADDR:PORT, or a host cluster with --context";
/// A dry run computes every record twice.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Where drains are kept.
enum Store {
    Server(SocketAddr),
    Host { runtime: Runtime, client: Client, namespace: String },
}

/// Starts or changes a drain.
pub(super) fn drain(arguments: &Drain, settings: &Settings, output: Output) -> Result<Outcome> {
    let target = &arguments.target;
    let request = DrainRequest {
        to: arguments.to.as_deref().map(Into::into),
        over: arguments.over.map(TimeSpan),
        ttl: arguments.ttl,
        dry_run: arguments.dry_run,
        ..scope(target)
    };
    let store = Store::open(target, settings)?;
    let mut response: DrainResponse = match &store {
        Store::Server(admin) if request.dry_run => {
            return preview(&ask(*admin, "POST", &path(target, &request))?, target, output);
        }
        Store::Server(admin) => ask(*admin, "POST", &path(target, &request))?,
        Store::Host { runtime, client, namespace } => {
            let mut engine = live::load(&target.host, settings, output)?.engine;
            for cluster in arguments.to.iter().chain([&target.cluster]) {
                live::assume_cluster(&mut engine, cluster, settings, output);
            }
            let plan = request.plan(&target.cluster, &engine, &DrainSource::Host).map_err(anyhow::Error::msg)?;
            if request.dry_run {
                return preview(&engine.simulator().drain(&plan.name, &plan.spec), target, output);
            }
            let stored = runtime.block_on(objects::apply(client, namespace, &plan.name, &plan.spec))?;
            let drain = DrainSummary::stored(&stored).map_err(anyhow::Error::msg)?;
            DrainResponse { change: plan.change, persistent: true, drain }
        }
    };
    output.say(&match response.change {
        DrainChange::Created => format!("created {}", response.drain),
        DrainChange::Updated => format!("updated {}", response.drain),
        DrainChange::Unchanged => format!("{} exists already", response.drain),
    });
    if !response.persistent {
        output
            .say("warning: the server has no state directory, so a restart ends the drain; start it with --state-dir");
    }
    let outcome = if arguments.wait {
        wait(&store, &mut response.drain, arguments.timeout, output)
    } else {
        output.say(&progress(&response.drain));
        Outcome::Fine
    };
    print_json(&response, target, output)?;
    Ok(outcome)
}

/// Removes drains.
pub(super) fn undrain(target: &DrainTarget, settings: &Settings, output: Output) -> Result<Outcome> {
    let (request, store) = (scope(target), Store::open(target, settings)?);
    let response: UndrainResponse = match &store {
        Store::Server(admin) => ask(*admin, "DELETE", &path(target, &request))?,
        Store::Host { runtime, client, namespace } => {
            let mut all = Vec::new();
            for stored in runtime.block_on(objects::list(client, namespace))? {
                match DrainSummary::stored(&stored) {
                    Ok(drain) => all.push(drain),
                    Err(why) => output.say(&format!("warning: {why}\n  help: correct or delete it with kubectl")),
                }
            }
            let response = request.select(&target.cluster, all, &DrainSource::Host);
            for drain in &response.removed {
                runtime.block_on(objects::delete(client, namespace, &drain.name))?;
            }
            response
        }
    };
    response.removed.iter().for_each(|drain| output.say(&format!("removed {drain}")));
    response.refused.iter().for_each(|drain| output.say(&format!("{drain} stays: {}", drain.source.advice())));
    if response.removed.is_empty() && response.refused.is_empty() {
        let scope = if response.remaining.is_empty() { "" } else { " with this scope" };
        output.say(&format!("{} has no drain{scope}", OneLine(&target.cluster)));
    }
    response.remaining.iter().for_each(|drain| output.say(&format!("{drain} stays: it has another scope")));
    print_json(&response, target, output)?;
    Ok(if response.refused.is_empty() { Outcome::Fine } else { Outcome::Findings })
}

fn preview(simulation: &Simulation, target: &DrainTarget, output: Output) -> Result<Outcome> {
    simulate::print(simulation, "dry run of draining", target.output, output)?;
    Ok(Outcome::Fine)
}

/// Follows a drain until it is complete, removed or late. An outage of the server or the host does not end the wait.
fn wait(store: &Store, drain: &mut DrainSummary, timeout: Option<Duration>, output: Output) -> Outcome {
    let (bar, started) = (output.progress_bar(), Instant::now());
    let (mut line, mut shown) = (progress(drain), String::new());
    let failure = loop {
        if line != shown {
            bar.set_position(drain.percent.into());
            bar.set_message(line.clone());
            if bar.is_hidden() {
                output.say(&line);
            }
            shown.clone_from(&line);
        }
        if drain.is_drained() {
            break None;
        }
        if timeout.is_some_and(|timeout| started.elapsed() >= timeout) {
            break Some(format!(
                "timed out waiting for {drain}, which continues\n  help: repeat the command to wait again, or end it with `mcdns undrain`"
            ));
        }
        thread::sleep(POLL_INTERVAL);
        line = match store.get(&drain.name) {
            Ok(Some(current)) => {
                *drain = current;
                progress(drain)
            }
            Ok(None) => break Some(format!("{drain} was removed before it was complete")),
            Err(error) if error.downcast_ref::<objects::DrainError>().is_some_and(|error| !error.is_transient()) => {
                break Some(error.to_string());
            }
            Err(error) => format!("cannot read the progress, retrying: {}", OneLine(&error.root_cause().to_string())),
        };
    };
    bar.abandon();
    failure.map_or(Outcome::Fine, |failure| {
        output.error(&anyhow!(failure));
        Outcome::Findings
    })
}

fn progress(drain: &DrainSummary) -> String {
    format!("{}: {}", OneLine(&drain.phase), OneLine(&drain.message))
}

fn print_json(response: &impl Serialize, target: &DrainTarget, output: Output) -> Result<()> {
    if target.output == args::Output::Json {
        output.print(&(serde_json::to_string_pretty(response)? + "\n"))?;
    }
    Ok(())
}

impl Store {
    /// Without flags, chooses the host unless the settings name a directory or nothing points to a cluster.
    fn open(target: &DrainTarget, settings: &Settings) -> Result<Self> {
        if let Some(admin) = &target.admin {
            return Ok(Self::Server(admin_port::address(admin)?));
        }
        let has_host = kube_clients::has_default_host();
        let uses_host = settings.kubernetes.enabled.value.unwrap_or(has_host && settings.directory.value.is_none());
        if !uses_host && !live::is_meant(&target.host) {
            return Ok(Self::Server(settings.admin.value));
        }
        let runtime = small_runtime()?;
        let client = runtime.block_on(kube_clients::host(&target.host, "; or name a server with --admin ADDR:PORT"))?;
        let namespace = kube_clients::namespace(target.host.kubefed_namespace.as_deref(), settings);
        Ok(Self::Host { runtime, client, namespace })
    }

    fn get(&self, name: &str) -> Result<Option<DrainSummary>> {
        match self {
            Self::Server(admin) => {
                Ok(ask::<Vec<DrainSummary>>(*admin, "GET", "/drains")?.into_iter().find(|drain| *drain.name == *name))
            }
            Self::Host { runtime, client, namespace } => {
                let stored = runtime.block_on(objects::get(client, namespace, name))?;
                stored.as_ref().map(DrainSummary::stored).transpose().map_err(anyhow::Error::msg)
            }
        }
    }
}

fn scope(target: &DrainTarget) -> DrainRequest {
    DrainRequest { namespaces: target.namespace.join(","), records: target.record.join(","), ..DrainRequest::default() }
}

fn path(target: &DrainTarget, request: &DrainRequest) -> String {
    let escape = |text: &str| text.bytes().map(admin_port::escape).collect::<String>();
    let parameters = [
        ("namespaces", Some(request.namespaces.clone())),
        ("records", Some(request.records.clone())),
        ("to", request.to.as_deref().map(str::to_owned)),
        ("over", request.over.map(|over| over.to_string())),
        ("ttl", request.ttl.map(|ttl| ttl.to_string())),
        ("dryRun", Some(request.dry_run.to_string())),
    ];
    let query: Vec<_> =
        parameters.iter().filter_map(|(key, value)| Some(format!("{key}={}", escape(value.as_ref()?)))).collect();
    format!("/drain/{}?{}", escape(&target.cluster), query.join("&"))
}

fn ask<T: DeserializeOwned>(admin: SocketAddr, method: &str, path: &str) -> Result<T> {
    let body = admin_port::ask_patiently(admin, method, path, HELP, REQUEST_TIMEOUT)?;
    serde_json::from_str(&body).context("unexpected response from the admin port; check that the mcdns versions match")
}
