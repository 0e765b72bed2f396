//! Reads the services of one namespace and group in the Nacos service registry.
//!
//! | File | Job |
//! |---|---|
//! | `client.rs` | the gRPC protocol, and why the SDK is not used |
//! | `login.rs` | access tokens |
//! | `service.rs` | parsing and validating instances |
//! | `grace.rs` | keeping instances while they register again |
//! | `follow.rs` | listing, subscribing and reconnecting |

mod client;
mod follow;
mod grace;
mod login;
mod service;

use std::time::Duration;

pub(crate) use follow::{Follower, Report};

/// The time limit of connecting, of a login and of a request.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Why a server cannot be read. No message contains a credential.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("{0}")]
    Io(#[from] std::io::Error),
    #[error("the gRPC connection failed: {0}")]
    Grpc(#[from] h2::Error),
    #[error("the server closed the connection")]
    Closed,
    #[error("no response within {} s", TIMEOUT.as_secs())]
    Timeout(#[from] tokio::time::error::Elapsed),
    #[error("the response is not valid for Nacos")]
    Invalid,
    #[error("the request was refused with code {code}: {message}")]
    Refused { code: i64, message: String },
    #[error("the login failed: {0}")]
    Login(String),
}

impl Error {
    fn help(&self) -> &'static str {
        match self {
            Self::Login(_) | Self::Refused { code: 401 | 403, .. } => {
                "check username and passwordFile in sources.nacos, and that the user may read the namespace"
            }
            _ => "check that Nacos 2.0 or later runs there, and that its gRPC port, the port plus 1000, is reachable",
        }
    }
}
