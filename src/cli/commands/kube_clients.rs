//! Kubernetes clients for the commands, built from the operator's own kubeconfig.
//!
//! The kubeconfig is trusted here, credential plug-ins included, because it is the operator's own, as with kubectl.
//! Credentials in Secrets of the host are read elsewhere and get no such trust.

use std::path::Path;

use anyhow::{Context, Result, bail};
use kube::{Client, Config, config::Kubeconfig};
use mcdns_model::check::with_help;
use mcdns_sources::kubernetes::{
    command_client,
    kubeconfig::{config, read},
};

use crate::{args::Host, settings::Settings};

/// Reads the given kubeconfig, or else the one that kubectl would use. If there is none, `extra_help` is appended to
/// the error's help text.
pub(super) fn kubeconfig(named: Option<&Path>, extra_help: &str) -> Result<Kubeconfig> {
    match named {
        Some(path) => read(named).with_context(|| format!("the kubeconfig {} cannot be read", path.display())),
        None => read(None).with_context(|| {
            with_help(
                "no kubeconfig can be read",
                format!("name one with --kubeconfig FILE, or set KUBECONFIG as for kubectl{extra_help}"),
            )
        }),
    }
}

/// The context that was named, else the current one.
pub(super) fn context<'k>(kubeconfig: &'k Kubeconfig, named: Option<&'k str>, flag: &str) -> Result<&'k str> {
    let current = || kubeconfig.current_context.as_deref().filter(|context| !context.is_empty());
    let Some(context) = named.or_else(current) else {
        bail!(with_help(
            "the kubeconfig has no current context",
            format!("name one with {flag}: {}", contexts(kubeconfig))
        ));
    };
    if !kubeconfig.contexts.iter().any(|one| one.name == context) {
        bail!(with_help(
            format!("the kubeconfig has no context `{context}`"),
            format!("name one with {flag}: {}", contexts(kubeconfig))
        ));
    }
    Ok(context)
}

/// A client for a context.
pub(super) fn client(kubeconfig: &Kubeconfig, context: &str) -> Result<Client> {
    let config = config(kubeconfig, Some(context));
    let config = config.with_context(|| format!("context `{context}` of the kubeconfig cannot be used"))?;
    command_client(config).with_context(|| format!("cannot create a client for context `{context}`"))
}

/// Creates a client for the host cluster from the first of these: the flags, the settings, kubectl's default
/// kubeconfig, the Pod's ServiceAccount. See [`kubeconfig`] for `extra_help`.
#[expect(clippy::unused_async, reason = "a client can only be created inside a runtime")]
pub(super) async fn host(host: &Host, settings: &Settings, extra_help: &str) -> Result<Client> {
    let in_pod = || std::env::var_os("KUBERNETES_SERVICE_HOST").is_some();
    let file = host.kubeconfig.as_deref().or(settings.kubernetes.kubeconfig.value.as_deref());
    let named = host.context.as_deref().or(settings.kubernetes.context.value.as_deref());
    match kubeconfig(file, extra_help) {
        Ok(found) => client(&found, context(&found, named, "--context")?),
        Err(error) if file.is_some() || named.is_some() || !in_pod() => Err(error),
        Err(_) => {
            let config = Config::incluster().context("the ServiceAccount of this Pod cannot be used")?;
            command_client(config).context("cannot create a client for the cluster of this Pod")
        }
    }
}

/// The context that [`host`] uses, if there is a kubeconfig.
fn host_context(host: &Host, settings: &Settings) -> Option<kube::config::NamedContext> {
    let found = read(host.kubeconfig.as_deref().or(settings.kubernetes.kubeconfig.value.as_deref())).ok()?;
    let name = host.context.clone().or(settings.kubernetes.context.value.clone()).or(found.current_context)?;
    found.contexts.into_iter().find(|one| one.name == name)
}

pub(super) fn context_name(host: &Host, settings: &Settings) -> Option<String> {
    Some(host_context(host, settings)?.name)
}

pub(super) fn context_namespace(host: &Host, settings: &Settings) -> Option<String> {
    host_context(host, settings)?.context?.namespace
}

/// The namespace of the federation's own objects.
pub(super) fn namespace(flag: Option<&str>, settings: &Settings) -> String {
    flag.map_or_else(|| settings.system_namespace.value.clone(), str::to_owned)
}

fn contexts(kubeconfig: &Kubeconfig) -> String {
    let names: Vec<&str> = kubeconfig.contexts.iter().map(|one| one.name.as_str()).collect();
    if names.is_empty() { "the kubeconfig has none".to_owned() } else { format!("there are {}", names.join(", ")) }
}
