//! The errors of this crate.

use std::io;

use mcdns_model::check::causes;

/// Why a client has no credential or no transport. Messages never quote a credential.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The credential plug-in cannot be started.
    #[error("`{program}` cannot be started: {reason}")]
    PluginNotStarted {
        /// The plug-in's command.
        program: String,
        /// The kind of the system's error.
        kind: io::ErrorKind,
        /// The system's error, and the kubeconfig's `installHint`.
        reason: String,
    },
    /// The credential plug-in ran, but gave no credential.
    #[error("`{program}` gave no credentials: {reason}")]
    PluginFailed {
        /// The plug-in's command.
        program: String,
        /// Its exit status, or what is wrong with its output.
        reason: String,
    },
    /// A setting or a file cannot be used.
    #[error("{0}")]
    Invalid(String),
}

impl From<kube::Error> for Error {
    fn from(error: kube::Error) -> Self {
        Self::Invalid(causes(&error))
    }
}
