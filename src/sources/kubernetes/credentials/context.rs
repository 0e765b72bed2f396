//! The credentials of a context in the user's own kubeconfig. That file is trusted, so it may run exec plug-ins.

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use kube::Config;
use mcdns_model::check::{HasHelp as _, Help, causes};

use crate::kubernetes::{client::watching_client, kubeconfig, member_client::BuiltClient};

/// The minimum time between two reads of the kubeconfig after a rejection.
const LOGIN_PAUSE: Duration = Duration::from_mins(1);

/// Names a context.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(in crate::kubernetes) struct ContextRef {
    /// `None` for the files that kubectl uses.
    pub(in crate::kubernetes) kubeconfig: Option<PathBuf>,
    pub(in crate::kubernetes) name: String,
}

/// A successful login. The client runs the plug-in again by itself when a credential expires or is refused.
pub(in crate::kubernetes) struct Login {
    at: Instant,
    is_rejected: bool,
}

impl Login {
    /// Reads the kubeconfig, runs its plug-in if it has one, and returns the client.
    pub(in crate::kubernetes) async fn perform(context: &ContextRef) -> Result<(Self, BuiltClient), String> {
        let context = context.clone();
        // A plug-in may wait for the user.
        let client =
            tokio::task::spawn_blocking(move || connect(&context)).await.map_err(|error| error.to_string())??;
        Ok((Self { at: Instant::now(), is_rejected: false }, client))
    }

    pub(super) fn reject(&mut self) {
        self.is_rejected = true;
    }

    /// Returns the time until the kubeconfig is read again, in which the user may have renewed the credentials.
    pub(super) fn until_due(&self) -> Duration {
        if self.is_rejected { LOGIN_PAUSE.saturating_sub(self.at.elapsed()) } else { Duration::MAX }
    }
}

fn connect(context: &ContextRef) -> Result<BuiltClient, String> {
    let config = read_config(context).map_err(|error| format!("the kubeconfig cannot be used: {}", causes(&error)))?;
    let server = config.cluster_url.to_string();
    let client = watching_client(config).map_err(|error| {
        let mut text = Help::from(causes(&error));
        error.helps().into_iter().for_each(|help| text.push_clause(help));
        text.as_str().to_owned()
    })?;
    Ok(BuiltClient::of_context(client, &server))
}

fn read_config(context: &ContextRef) -> Result<Config, kube::config::KubeconfigError> {
    kubeconfig::config(&kubeconfig::read(context.kubeconfig.as_deref())?, Some(&context.name))
}
