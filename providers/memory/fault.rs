//! Faults that a test can inject into calls of the in-memory publisher.

use std::time::Duration;

use mcdns_publish::PublishError;

/// The way in which one call fails.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// Nothing is done, and the caller gets this error.
    Fails(PublishError),
    /// The call takes effect, but its response is lost, as after a crash.
    Crash,
    /// The first half of a batch is applied, and the other changes get no outcome.
    Half,
    /// Nothing is done, but everything is reported as done.
    Lie,
}

impl Fault {
    /// A throttling error with a retry delay of one second.
    pub fn throttled() -> Self {
        let after = Some(Duration::from_secs(1));
        Self::Fails(PublishError::Throttled { after, words: "Rate exceeded".to_owned() })
    }

    /// A connection error.
    pub fn unavailable() -> Self {
        Self::Fails(PublishError::Unavailable { words: "connection refused".to_owned() })
    }

    /// True if the call does its work, or some of it.
    pub(crate) fn takes_effect(&self) -> bool {
        matches!(self, Self::Crash | Self::Half)
    }

    /// The error for the caller.
    pub(crate) fn error(&self) -> PublishError {
        match self {
            Self::Fails(error) => error.clone(),
            Self::Crash | Self::Half | Self::Lie => {
                PublishError::Unavailable { words: "the connection was lost before the answer".to_owned() }
            }
        }
    }
}
