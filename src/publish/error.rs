//! The errors of publishers, and how each is retried.

use std::time::Duration;

use mcdns_dns::OwnerName;
use thiserror::Error;

/// A call to the provider failed. No error ends the publishing loop. `words` is the provider's error message, without
/// secrets.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PublishError {
    /// The provider's rate limit was exceeded. The call is retried after the given time, or with a backoff.
    #[error("throttled: {words}")]
    Throttled {
        /// The delay that the provider requested.
        after: Option<Duration>,
        /// The provider's error message.
        words: String,
    },
    /// The provider is unreachable, failing or too slow, and changes may have been applied. After a backoff, the zone
    /// is read again and the changes are retried.
    #[error("unavailable: {words}")]
    Unavailable {
        /// The provider's error message.
        words: String,
    },
    /// Credentials are missing, expired or insufficient. Retries are slow, because an operator must act.
    #[error("denied: {words}")]
    Denied {
        /// The provider's error message.
        words: String,
    },
    /// No zone or several zones match at the provider. Retries are slow, because an operator must act.
    #[error("no zone {apex}: {words}")]
    NoZone {
        /// The zone.
        apex: OwnerName,
        /// The provider's error message.
        words: String,
    },
    /// The provider refused the entire batch and changed nothing. The loop retries without the name in `group`, or
    /// bisects the batch to find the offending change.
    #[error("refused: {words}")]
    Refused {
        /// The offending name, if the provider reports it.
        group: Option<OwnerName>,
        /// The provider's error message.
        words: String,
    },
    /// Another client changed the records concurrently, and the batch had no effect. The names are read again and
    /// retried immediately.
    #[error("changed by somebody else: {words}")]
    Conflict {
        /// The provider's error message.
        words: String,
    },
    /// The response is invalid, and changes may have been applied. The call is retried with a backoff.
    #[error("unexpected answer: {words}")]
    Garbage {
        /// An excerpt of the response.
        words: String,
    },
    /// This replica lost the leadership before or during a write. If it leads again, it reads the zone and retries.
    #[error("this program no longer holds the lock")]
    NotLeader,
}

/// How to retry after an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retry {
    /// Read again and retry immediately, a limited number of times.
    Now,
    /// Back off, for at least this time.
    After(Duration),
    /// Back off from a long initial delay, because an operator must act.
    Slowly,
    /// Retry with a different batch.
    Differently,
    /// Retry when this replica is the leader again.
    WhenLeading,
}

impl PublishError {
    /// How to retry after this error.
    pub fn retry(&self) -> Retry {
        match self {
            Self::Throttled { after, .. } => Retry::After(after.unwrap_or_default()),
            Self::Unavailable { .. } | Self::Garbage { .. } => Retry::After(Duration::ZERO),
            Self::Denied { .. } | Self::NoZone { .. } => Retry::Slowly,
            Self::Refused { .. } => Retry::Differently,
            Self::Conflict { .. } => Retry::Now,
            Self::NotLeader => Retry::WhenLeading,
        }
    }

    /// True if some of the changes may still have been made.
    pub fn leaves_doubt(&self) -> bool {
        matches!(self, Self::Unavailable { .. } | Self::Garbage { .. } | Self::NotLeader)
    }

    /// True if the provider or the zone could not be used at all. It may then have been restored or replaced, so
    /// nothing that was read before can be trusted. Throttling, a conflict and a refused change are no outage.
    pub fn is_outage(&self) -> bool {
        matches!(self, Self::Unavailable { .. } | Self::Garbage { .. } | Self::Denied { .. } | Self::NoZone { .. })
    }

    /// The kind of error, as a metric label.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Throttled { .. } => "throttled",
            Self::Unavailable { .. } => "unavailable",
            Self::Denied { .. } => "denied",
            Self::NoZone { .. } => "no-zone",
            Self::Refused { .. } => "refused",
            Self::Conflict { .. } => "conflict",
            Self::Garbage { .. } => "garbage",
            Self::NotLeader => "not-leader",
        }
    }
}
