//! The columns of the table of reasons, and their values.
//!
//! Each finding has a *reason*, its precise cause. The table in `reason.rs` has a row for each reason, whose columns
//! say how such a problem is reported. The *list of problems* is the current findings of all components of a server.

use std::sync::Arc;

/// How a problem is reported. Each column is optional in the table, which calls the method of the same name.
#[derive(Default)]
pub(super) struct Columns {
    /// The check of `mcdns status` that shows the problem. By default, the object that the problem is about determines
    /// the check.
    pub(super) topic: Option<Topic>,
    /// Set if the problem is an outage that can explain other problems.
    pub(super) rank: Option<OutageRank>,
    /// The Kubernetes Event of the problem.
    pub(super) event: EventRule,
}

impl Columns {
    pub(super) fn topic(self, topic: Topic) -> Self {
        Self { topic: Some(topic), ..self }
    }

    pub(super) fn rank(self, rank: OutageRank) -> Self {
        Self { rank: Some(rank), ..self }
    }

    pub(super) fn event(self, event: EventRule) -> Self {
        Self { event, ..self }
    }
}

/// The lines of the checklist of `mcdns status`, in order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the names are those of the checks")]
pub enum Topic {
    Permissions,
    Server,
    Members,
    Domains,
    NameServers,
    Signing,
    Links,
    Publishing,
    Publisher(Arc<str>),
    Holds,
    Names,
}

impl Topic {
    /// The name of the check.
    pub fn name(&self) -> String {
        match self {
            Self::Permissions => "permissions",
            Self::Server => "server",
            Self::Members => "members",
            Self::Domains => "Domains",
            Self::NameServers => "name servers",
            Self::Signing => "signing",
            Self::Links => "links",
            Self::Publishing => "publishing",
            Self::Publisher(name) => return format!("publisher {name}"),
            Self::Holds => "holds",
            Self::Names => "names",
        }
        .to_owned()
    }
}

/// The precedence of an outage as a root cause. Of the outages of one site or cluster, the lowest explains the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum OutageRank {
    /// The site or cluster is unavailable, which also explains the problems of workloads there.
    Lost(u8),
    /// The site or cluster cannot be fully read, which explains no problem of a workload.
    Impaired(u8),
}

/// Whether a problem gets a Kubernetes Event, and with which `reason`. The Event is attached to the problem's subject.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum EventRule {
    /// The Event's reason is the code in CamelCase. Only the problems that the engine, the publishers and the watches
    /// of the host report get one.
    #[default]
    ByCode,
    /// Like `ByCode`, except that a record gets no Event from the list of problems.
    UnlessRecord,
    /// The Event has this reason, whichever component reports the problem.
    Named(&'static str),
    /// Like `Named`. If the subject exists only at other linked sites, this site attaches the Event to its leader
    /// Lease.
    AtEverySite(&'static str),
    /// The list of problems produces no Event.
    Never,
    /// The problem is the outcome of one write, and is not in the list of problems. The task that made the write sends
    /// an Event with this reason.
    Unlisted(&'static str),
}
