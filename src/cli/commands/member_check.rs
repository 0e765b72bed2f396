//! The check of a member in the commands: its state in tables, and the attempt that `mcdns join --check` makes.

use std::net::IpAddr;

use anyhow::{Error, Result, ensure};
use mcdns_model::{ObjectKey, Resource, command, help, member::CheckState, steering::Target, traffic::CheckUrl};
use mcdns_sources::{hosts::HostsFile, inputs::hosts_file, resolver::Resolver};

use super::single_thread_runtime;
use crate::{
    output::{Output, Paint},
    settings::Settings,
};

pub(super) fn paint_state(state: CheckState, output: Output) -> String {
    let paint = match state {
        CheckState::Passing => Paint::Good,
        CheckState::Failing | CheckState::Invalid => Paint::Bad,
        CheckState::Pending | CheckState::Unknown => Paint::Odd,
    };
    output.paint(paint, state.as_str())
}

/// Tries the URL once. A failure is only a warning, because the servers may reach a URL that this machine cannot.
pub(super) fn warn_unless_passing(url: &str, settings: &Settings, output: Output) {
    if let Err(error) = attempt(url, settings) {
        output.advise(
            &format!(
                "{}: the check {url} is set, but does not pass from this machine: {error:#}",
                output.paint(Paint::Odd, "warning")
            ),
            help!(
                "it needs a status from 200 to 299; {} shows whether it passes at the servers",
                command!("mcdns status")
            ),
        );
    }
}

fn attempt(url: &str, settings: &Settings) -> Result<()> {
    let url = CheckUrl::parse(url).map_err(Error::msg)?;
    single_thread_runtime()?.block_on(async {
        let addresses = match &url.target {
            Target::Address(address) => vec![*address],
            Target::HostName(name) => resolve(name, settings).await?,
        };
        mcdns_probe::attempt_once(&url.check, &addresses, settings.traffic_options().limits).await.map_err(Error::msg)
    })
}

/// Resolves a host name as a server with these settings does.
async fn resolve(name: &str, settings: &Settings) -> Result<Vec<IpAddr>> {
    let observations = match hosts_file(settings, None) {
        Some(path) => HostsFile::new(&path).load()?.observations,
        None => Resolver::system()?.resolve(&[name.to_owned()].into()).await,
    };
    let key = ObjectKey::host_addresses(name);
    let object = observations.iter().find(|one| one.key == key).and_then(|one| one.object.as_deref());
    let addresses = match object.map(|object| &object.resource) {
        Some(Resource::HostAddresses(fact)) => fact.addresses.clone(),
        _ => Vec::new(),
    };
    ensure!(!addresses.is_empty(), "{name} has no address");
    Ok(addresses)
}
