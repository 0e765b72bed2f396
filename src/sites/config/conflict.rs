//! Words the findings about a configuration object whose copies differ between linked sites.
//!
//! Users may create the same object at several sites, and the newest copy wins. Each copy that differs from it is a
//! *conflict*. If the winning copy is deleted and a different one takes effect, that is a *fallback*.

use std::fmt;

use mcdns_model::{
    ObjectKey, Timestamp,
    check::{Finding, Reason, Severity},
    command, help,
    site::SiteName,
};

/// How long the finding about a fallback is shown. The deletion may be intended, so the finding must end without a
/// command.
const FALLBACK_SECONDS: i64 = 3600;

/// A copy that differs from the newest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    /// The site of the copy.
    pub site: SiteName,
    /// The site of the newest copy. For a Drain, that copy may have been deleted since it won.
    pub winner: SiteName,
    pub(super) cause: Cause,
    /// The object is a TrafficPolicy, and only one of the two copies has `failback: Manual`.
    pub(super) differs_in_failback: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Older,
    Invalid,
    /// The copy is older, but applies at its site because of `site.copies: own`.
    Preferred,
    /// The object is a Drain, and the copy that superseded this one has been deleted.
    DrainEnded,
}

impl Conflict {
    /// Whether the copy has no effect, even at its own site.
    pub fn is_superseded(&self) -> bool {
        self.cause != Cause::Preferred
    }

    /// The reason of the condition `Superseded`.
    pub fn reason(&self) -> &'static str {
        match self.cause {
            Cause::Older | Cause::Preferred => "NewerCopy",
            Cause::Invalid => "ValidCopy",
            Cause::DrainEnded => "WinnerGone",
        }
    }

    /// Says how to end the conflict.
    pub fn remedy(&self) -> String {
        let Self { site, winner, cause, differs_in_failback } = self;
        match cause {
            Cause::Older | Cause::DrainEnded => format!(
                "at site {site}, edit or recreate this copy to put it in force, or delete it; applying it unchanged \
                 has no effect"
            ),
            Cause::Invalid => format!("at site {site}, correct or delete this copy"),
            Cause::Preferred if *differs_in_failback => format!(
                "give sites {site} and {winner} the same policy; if it has a pin, choose `failback: Manual`, because \
                 the pin ends when no site has that"
            ),
            Cause::Preferred => format!("apply the change at site {site} too, or revert it at site {winner}"),
        }
    }

    pub(super) fn finding(&self, key: &ObjectKey) -> Finding {
        let reason = if self.is_superseded() { Reason::CopySuperseded } else { Reason::CopiesDiffer };
        Finding::new(reason, self.to_string()).with_subject(key).with_severity(Severity::Warning).help(self.remedy())
    }
}

impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { site, winner, cause, .. } = self;
        match cause {
            Cause::Older => write!(f, "the copy at site {winner} is in force; the one at site {site} is superseded"),
            Cause::Invalid => write!(f, "the copy at site {winner} is in force; the one at site {site} is invalid"),
            Cause::Preferred => {
                write!(f, "site {site} uses its own copy; the one at site {winner} differs and is newer")
            }
            Cause::DrainEnded => {
                write!(f, "no copy is in force: the one at site {site} has lost to one at site {winner}, which is gone")
            }
        }
    }
}

/// A deletion of the winning copy that has put a different copy in force.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Fallback {
    /// The site of the deleted copy.
    pub(super) from: SiteName,
    /// The site of the copy that applies instead.
    pub(super) to: SiteName,
    /// When the finding ends.
    pub(super) until: Timestamp,
}

impl Fallback {
    pub(super) fn new(from: SiteName, to: SiteName, now: Timestamp) -> Self {
        Self { from, to, until: now.plus_seconds(FALLBACK_SECONDS) }
    }

    pub(super) fn finding(&self, key: &ObjectKey) -> Finding {
        let Self { from, to, .. } = self;
        let message = format!("the copy at site {from} is gone, so the different one at site {to} is in force");
        Finding::new(Reason::CopyFallback, message).with_subject(key).with_severity(Severity::Warning).help(help!(
            "if that is not intended, apply your own copy, or delete the one at site {to}; if that site is gone for \
             good, run {}",
            command!("mcdns unlink {} --no-copy", to)
        ))
    }
}
