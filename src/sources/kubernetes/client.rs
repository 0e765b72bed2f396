//! The client of the host cluster, as configured by the operator of mcdns.

use std::{
    io,
    path::{Path, PathBuf},
};

use kube::{Client, Config};
use mcdns_kube_client::Error as BuildError;
use mcdns_model::check::{HasHelp, Help};
use thiserror::Error;

use super::{
    kubeconfig::{is_missing, paths, paths_in_environment},
    reloading_client,
};

/// Why there is no client for the host. Retrying helps only after the file or the settings have changed.
#[derive(Debug, Error)]
pub enum ClientError {
    /// A kubeconfig that cannot be read, or has nothing usable.
    #[error("the kubeconfig {} cannot be used", path.display())]
    Kubeconfig {
        /// The path of the kubeconfig.
        path: PathBuf,
        /// The cause.
        source: Box<kube::config::KubeconfigError>,
    },
    /// The default kubeconfig does not have the context.
    #[error("the kubeconfig has no context `{context}` that can be used")]
    Context {
        /// The name of the context.
        context: String,
        /// The cause.
        source: Box<kube::config::KubeconfigError>,
    },
    /// No kubeconfig was named, and the default ones cannot be used.
    #[error("no kubeconfig was named, and $KUBECONFIG (or else ~/.kube/config) cannot be used")]
    Default {
        /// The cause.
        source: Box<kube::config::KubeconfigError>,
    },
    /// The process runs in a pod, but its service account cannot be used.
    #[error("the service account of this pod cannot be used")]
    InCluster {
        /// The cause.
        source: Box<kube::config::InClusterError>,
    },
    /// The credential plug-in, such as `aws`, cannot be started.
    #[error("`{program}`, which the kubeconfig names for credentials, cannot be started")]
    NoProgram {
        /// The plug-in's command.
        program: String,
        /// The cause.
        source: io::Error,
    },
    /// The credential plug-in failed.
    #[error("`{program}`, which the kubeconfig names for credentials, gave none: {told}")]
    Program {
        /// The plug-in's command.
        program: String,
        /// Its exit status, or what is wrong with its output.
        told: String,
    },
    /// The certificates or the address cannot be used.
    #[error("no client can be made for {server}")]
    Unusable {
        /// Address of the server.
        server: String,
        /// The cause.
        source: Box<kube::Error>,
    },
}

impl HasHelp for ClientError {
    fn helps(&self) -> Vec<Help> {
        let help = match self {
            Self::Kubeconfig { .. } | Self::Default { .. } => {
                "name a federation directory (mcdns run DIR), or the host cluster (--kubeconfig FILE)"
            }
            Self::Context { .. } => "`kubectl config get-contexts` lists those that there are",
            Self::NoProgram { .. } => "install it, or put its folder on the PATH",
            Self::Program { .. } => "run it by hand; often its login has expired",
            Self::InCluster { .. } | Self::Unusable { .. } => return Vec::new(),
        };
        vec![help.into()]
    }
}

/// Creates the client of the host from `context` in `kubeconfig`, which is trusted and may use exec plug-ins and files.
/// The fallbacks are `$KUBECONFIG`, then the Pod's service account, then `~/.kube/config`.
///
/// Nothing is requested yet: an unreachable host is not an error. New credentials in a kubeconfig apply from the next
/// request.
///
/// # Errors
///
/// [`ClientError`] if the configuration is missing or wrong.
pub async fn host_client(kubeconfig: Option<&Path>, context: Option<&str>) -> Result<Client, ClientError> {
    if kubeconfig.is_none() && context.is_none() && uses_service_account() {
        let config = Config::incluster().map_err(|source| ClientError::InCluster { source: Box::new(source) })?;
        return watching_client(config);
    }
    reloading_client::client(paths(kubeconfig), context, |source| match (kubeconfig, context) {
        (Some(path), _) => ClientError::Kubeconfig { path: path.to_owned(), source },
        (None, Some(context)) => ClientError::Context { context: context.to_owned(), source },
        (None, None) => ClientError::Default { source },
    })
}

/// Whether this process runs in a Pod, and `$KUBECONFIG` names no file that exists. A file that exists but cannot be
/// used is an error, because the service account may belong to another cluster.
fn uses_service_account() -> bool {
    let listed = paths_in_environment();
    let is_in_pod = std::env::var_os("KUBERNETES_SERVICE_HOST").is_some();
    if !is_in_pod || !listed.iter().all(|path| is_missing(path)) {
        return false;
    }
    if !listed.is_empty() {
        tracing::warn!(files = ?listed, "no file in KUBECONFIG exists; using the ServiceAccount of this Pod");
    }
    true
}

/// Creates a client without automatic retries, because watches and status writers retry and report failures themselves.
pub(super) fn watching_client(mut config: Config) -> Result<Client, ClientError> {
    config.default_retry = false;
    config.connect_timeout = Some(super::member_client::CONNECT_TIMEOUT);
    client_of(config)
}

/// Creates the client of a cluster, and runs its credential plug-in, if any. `HTTPS_PROXY` and `NO_PROXY` apply unless
/// `config` has a proxy.
///
/// # Errors
///
/// [`ClientError`] if the plug-in fails or the configuration is invalid.
pub fn client_of(config: Config) -> Result<Client, ClientError> {
    let server = config.cluster_url.to_string();
    mcdns_kube_client::client(config).map_err(|error| match error {
        BuildError::PluginNotStarted { program, kind, reason } => {
            ClientError::NoProgram { program, source: io::Error::new(kind, reason) }
        }
        BuildError::PluginFailed { program, reason } => ClientError::Program { program, told: reason },
        BuildError::Invalid(why) => {
            ClientError::Unusable { server, source: Box::new(kube::Error::Service(why.into())) }
        }
    })
}
