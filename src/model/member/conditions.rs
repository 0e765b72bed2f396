//! The conditions Ready and Offline of a member.

use std::sync::Arc;

use crate::{ClusterFact, Condition, ConditionStatus, Timestamp};

/// The conditions of a member that are in effect.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Conditions {
    /// Condition `Ready`.
    pub ready: Option<Condition>,
    /// Condition `Offline`.
    pub offline: Option<Condition>,
}

/// Whether a member is Ready. Unknown has the same effect as `NotReady`, but is shown differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    /// Condition Ready is True, whatever Offline says.
    Ready,
    /// Condition Ready is False.
    NotReady,
    /// Condition Ready is Unknown or absent, or there is no status.
    Unknown,
}

impl Conditions {
    /// The conditions of a member whose failure is simulated.
    pub fn lost() -> Self {
        Self { ready: Some(Condition { status: ConditionStatus::False, since: None, reason: None }), offline: None }
    }

    /// Returns the reason of Ready, or of Offline if there is no Ready condition.
    pub fn reason(&self) -> Option<&Arc<str>> {
        self.ready.as_ref().or(self.offline.as_ref())?.reason.as_ref()
    }

    pub(super) fn health(&self) -> Health {
        match self.ready.as_ref().map(|ready| ready.status) {
            Some(ConditionStatus::True) => Health::Ready,
            Some(ConditionStatus::False) => Health::NotReady,
            Some(ConditionStatus::Unknown) | None => Health::Unknown,
        }
    }

    /// Returns when Ready last changed. Without a Ready condition, a true Offline condition supplies the time.
    pub(super) fn since(&self) -> Option<Timestamp> {
        let offline = self.offline.as_ref().filter(|offline| offline.status == ConditionStatus::True);
        self.ready.as_ref().or(offline)?.since
    }
}

impl ClusterFact {
    /// Returns the conditions as they are written in the entry.
    pub fn written_conditions(&self) -> Conditions {
        Conditions { ready: self.ready.clone(), offline: self.offline.clone() }
    }

    /// Returns the entry as if these conditions were written in it, and nothing had been probed. Stored and reported
    /// entries have this form.
    #[must_use]
    pub fn with_conditions(&self, Conditions { ready, offline }: Conditions) -> Self {
        Self { ready, offline, probed: None, ..self.clone() }
    }
}

impl Health {
    /// Returns the text for messages: `Ready`, `not Ready` or `not known to be Ready`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "Ready",
            Self::NotReady => "not Ready",
            Self::Unknown => "not known to be Ready",
        }
    }
}
