//! The one list of a server's problems. `mcdns status`, `mcdns findings`, the console, Events, the log, the Domain's
//! verdict and the metrics all derive from it.
//!
//! `mcdns status` prints a checklist with one line, a *check*, for each topic. A *verdict* summarises problems as ok,
//! warning or error. A problem that another problem explains is a *consequence* of that root cause.

mod causes;
mod checklist;
mod collect;
mod publishers;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Deref,
    sync::Arc,
};

use mcdns_model::{
    ResourceKind,
    check::{Diagnostic, FindingCode, Reason, checklist::ScopeVerdicts},
};

pub use self::checklist::Audience;
use crate::SourceId;

/// A finding, with its source, its check and its cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The finding with its effective severity. The severity is lowered if the settings accept the warning, and a root
    /// cause is as severe as its worst consequence.
    pub diagnostic: Diagnostic,
    /// The component that has reported it.
    pub source: SourceId,
    /// The line of the checklist under which the problem is shown.
    pub check: Topic,
    /// The index of the problem's root cause in the list; `None` if it is a root cause itself.
    pub parent: Option<usize>,
}

/// The lines of the checklist, in order.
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

/// Identifies a problem across changes of its text or severity.
pub(crate) type Identity = (Topic, Reason, [Option<String>; 4]);

/// All problems of a server at one time.
#[derive(Debug, Default)]
pub struct ProblemList {
    problems: Vec<Problem>,
    /// The summary text of each check, such as `2 of 3 ready`.
    summaries: BTreeMap<Topic, String>,
}

impl Problem {
    fn new(source: SourceId, diagnostic: Diagnostic) -> Self {
        Self { check: Topic::of(&diagnostic, source), diagnostic, source, parent: None }
    }

    /// The application namespace whose owners must fix the problem; `None` for a problem of the installation.
    pub fn namespace(&self) -> Option<&str> {
        use ResourceKind::{Domain, DomainRules, Drain, DrainStatus};
        let is_of_workload = matches!(self.check, Topic::Names | Topic::Publishing | Topic::Publisher(_))
            && self.code != FindingCode::Unreadable
            && !self.key().is_some_and(|key| matches!(key.kind, Domain | DomainRules | Drain | DrainStatus));
        let (namespace, _) = self.subject.as_ref()?.name()?;
        (is_of_workload && !namespace.is_empty()).then_some(namespace)
    }

    /// Whether the problem is an outage of a cluster or workload, rather than a mistake in an object.
    pub fn is_about_health(&self) -> bool {
        use FindingCode::{AllDown, ClusterUnready, NoTargets, TargetLeftOut};
        matches!(self.code, AllDown | ClusterUnready | NoTargets | TargetLeftOut)
    }

    /// Describes the problem on one line. The file and field are left out for an outage, because they contain no
    /// mistake.
    pub fn line(&self) -> String {
        let object = self.object.as_ref().filter(|_| self.is_about_health());
        object.map_or_else(|| self.headline(), |object| format!("{object}: {}", self.message))
    }

    /// What to do about it.
    pub fn remedy(&self) -> &str {
        self.help.as_deref().unwrap_or("run `mcdns findings`")
    }

    pub(crate) fn identity(&self) -> Identity {
        let file = self.place.as_ref().map(|place| place.file.to_string());
        let subject = self.object.clone().or_else(|| file.is_none().then(|| self.message.clone()));
        let name = self.dns_name.as_deref().map(str::to_owned);
        (self.check.clone(), self.reason, [file, subject, self.field.clone(), name])
    }
}

impl Deref for Problem {
    type Target = Diagnostic;

    fn deref(&self) -> &Diagnostic {
        &self.diagnostic
    }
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

    fn of(finding: &Diagnostic, source: SourceId) -> Self {
        use {FindingCode as Code, ResourceKind as Kind};
        let kind = finding.key().map(|key| key.kind);
        let is_cluster = matches!(
            kind,
            Some(Kind::Cluster | Kind::Member | Kind::ArgoCluster | Kind::KarmadaCluster | Kind::FlomeshCluster)
        );
        match (finding.reason, finding.code) {
            (Reason::ResourceForbidden, _) => Self::Permissions,
            (
                Reason::CoordinatorMissing
                | Reason::CopySuperseded
                | Reason::CopiesDiffer
                | Reason::CopyFallback
                | Reason::SiteNotLinked
                | Reason::SiteSettingsDiffer
                | Reason::SitesOutdated
                | Reason::SiteDeleted
                | Reason::SiteUnreachable
                | Reason::SiteInvalid
                | Reason::SiteSilent
                | Reason::SiteTokenRejected
                | Reason::SiteReportRefused
                | Reason::SiteReportLarge
                | Reason::SiteReportMissing
                | Reason::SitesUnsettled
                | Reason::SiteTiersDiffer,
                _,
            ) => Self::Links,
            (_, Code::Held) => Self::Holds,
            (_, Code::PublisherFailing | Code::NotPublished) => Self::Publishing,
            _ if source == SourceId::PUBLISHERS => Self::Publishing,
            (
                _,
                Code::ZoneSigned | Code::ZoneStore | Code::UnsignedCopy | Code::DelegationChain | Code::DelegationDs,
            ) => Self::Signing,
            (
                _,
                Code::NameServer
                | Code::ZoneNs
                | Code::ZoneGlue
                | Code::DelegationParent
                | Code::DelegationMissing
                | Code::DelegationNs
                | Code::DelegationGlue
                | Code::DelegationLame
                | Code::DelegationTcp
                | Code::DelegationSerial,
            ) => Self::NameServers,
            (_, Code::ZoneTarget) if kind == Some(Kind::Domain) => Self::NameServers,
            (Reason::NoMembers, _) | (_, Code::ClusterUnready | Code::ClusterUnobserved | Code::LocalityMissing) => {
                Self::Members
            }
            (reason, _) if is_cluster || reason == Reason::SourceStale && finding.cause.is_some() => Self::Members,
            (reason, _) if reason == Reason::NoZones || kind == Some(Kind::Domain) => Self::Domains,
            _ if source == SourceId::ENGINE || finding.subject.as_ref().is_some_and(|one| one.name().is_some()) => {
                Self::Names
            }
            _ => Self::Server,
        }
    }
}

impl ProblemList {
    /// All problems, including consequences and information.
    pub fn iter(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter()
    }

    /// The verdicts for the installation and for the application namespaces.
    pub fn verdicts(&self) -> ScopeVerdicts {
        let mut verdicts = ScopeVerdicts::default();
        for problem in self.iter() {
            let verdict =
                if problem.namespace().is_some() { &mut verdicts.namespaces } else { &mut verdicts.installation };
            *verdict = (*verdict).max(problem.severity.into());
        }
        verdicts
    }

    /// Returns the problems that are new or have changed since `before`, and those that have ended.
    pub(crate) fn changes_since(&self, before: &Self) -> (Vec<Problem>, Vec<Problem>) {
        if self.problems == before.problems {
            return Default::default();
        }
        let known: BTreeSet<_> = before.iter().map(|one| &one.diagnostic).collect();
        let lasting: BTreeSet<_> = self.iter().map(Problem::identity).collect();
        (
            self.iter().filter(|one| !known.contains(&one.diagnostic)).cloned().collect(),
            before.iter().filter(|one| !lasting.contains(&one.identity())).cloned().collect(),
        )
    }
}
