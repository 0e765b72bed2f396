//! The errors of requests to etcd, classified so that the client knows whether to try another server of the etcd
//! cluster (a *member*) or to authenticate again.

use std::path::PathBuf;

use mcdns_model::check::causes;
use thiserror::Error;

/// gRPC status codes (`google.rpc.Code`).
const CANCELLED: i32 = 1;
const UNKNOWN: i32 = 2;
const INVALID_ARGUMENT: i32 = 3;
const DEADLINE_EXCEEDED: i32 = 4;
const PERMISSION_DENIED: i32 = 7;
const FAILED_PRECONDITION: i32 = 9;
const INTERNAL: i32 = 13;
const UNAVAILABLE: i32 = 14;
const UNAUTHENTICATED: i32 = 16;

/// Why a request failed. The text contains no secrets.
#[derive(Debug, Clone, Error)]
pub enum Error {
    /// A password or certificate file is unusable.
    #[error("{} cannot be read: {reason}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// A gRPC status, from etcd or from the transport.
    #[error("etcd says {name}: {message}")]
    Status {
        /// The status code.
        code: i32,
        /// The name of the code.
        name: String,
        /// The status message.
        message: String,
    },
    /// The connection cannot be used.
    #[error("{0}")]
    Connection(String),
    /// No answer arrived in time.
    #[error("etcd does not answer")]
    Timeout,
    /// etcd cancelled a watch, for example because the token had expired.
    #[error("etcd has ended the watch: {0}")]
    WatchCancelled(String),
}

impl Error {
    /// Whether the member is at fault, so that another one may succeed.
    pub(crate) fn is_unavailable(&self) -> bool {
        match self {
            Self::Status { code, .. } => {
                matches!(*code, CANCELLED | UNKNOWN | DEADLINE_EXCEEDED | INTERNAL | UNAVAILABLE)
            }
            Self::Connection(_) | Self::Timeout => true,
            Self::File { .. } | Self::WatchCancelled(_) => false,
        }
    }

    /// Whether the member is waiting for an election.
    pub(crate) fn is_leaderless(&self) -> bool {
        matches!(self, Self::Status { code: UNAVAILABLE, message, .. } if message.contains("leader"))
    }

    /// Whether etcd rejected the credentials or the token.
    pub fn is_unauthenticated(&self) -> bool {
        match self {
            Self::Status { code: UNAUTHENTICATED, .. } => true,
            // A missing user, a wrong password and a JWT that predates a change of roles get these codes. etcd 3.4
            // reports such a JWT as `UNKNOWN`.
            Self::Status { code: INVALID_ARGUMENT | FAILED_PRECONDITION | UNKNOWN, message, .. } => {
                ["user name", "authentication", "auth store", "auth token", "auth: "]
                    .iter()
                    .any(|part| message.contains(part))
            }
            _ => false,
        }
    }

    /// Whether the user lacks a permission.
    pub fn is_forbidden(&self) -> bool {
        matches!(self, Self::Status { code: PERMISSION_DENIED, .. })
    }

    pub(crate) fn is_denied(&self) -> bool {
        self.is_unauthenticated() || self.is_forbidden()
    }
}

impl From<etcd_client::Error> for Error {
    fn from(error: etcd_client::Error) -> Self {
        match error {
            etcd_client::Error::GRpcStatus(status) => Self::Status {
                code: status.code().into(),
                name: format!("{:?}", status.code()),
                message: status.message().to_owned(),
            },
            // The client's own error omits the causes of a transport error.
            etcd_client::Error::TransportError(error) => Self::Connection(causes(&error)),
            error => Self::Connection(causes(&error)),
        }
    }
}
