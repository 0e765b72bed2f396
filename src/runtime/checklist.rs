//! The checklist of one server. `mcdns status`, the console, the metric and the Domain all take their verdict from it.
//!
//! Every finding belongs to exactly one check, so no warning or error can exist beside the verdict ok.

mod publishers;

use mcdns_engine::{Engine, NameState};
use mcdns_model::{
    ObjectRef, ResourceKind, Timestamp,
    check::{
        Diagnostic, FindingCode, Reason, Severity,
        checklist::{Check, Verdict},
    },
    health::{Health, Standing},
};

use crate::{RuntimeHandle, SourceId, State, plural, readiness::ServerReadiness};

/// The checks that findings belong to, in the order of the checklist.
#[derive(Clone, Copy)]
enum Topic {
    Permissions,
    Server,
    Members,
    Domains,
    NameServers,
    Signing,
    Links,
    Publishing,
    Holds,
    Names,
}

impl RuntimeHandle {
    /// Computes the checklist, with a check for each publisher.
    #[doc(hidden)]
    pub fn checklist(&self, state: &State) -> Vec<Check> {
        let mut checks = state.checklist(crate::now());
        let index = Topic::Publishing as usize;
        match self.publishing() {
            Some(publishing) => {
                let start = index + usize::from(checks[index].verdict != Verdict::Ok);
                checks.splice(start..=index, publishers::checks(publishing, state));
            }
            None if self.has_publishers() => checks[index].add(
                Verdict::Error,
                "the publishers have not started, because the sources have not been read",
                "solve the problems above, or run `mcdns status --wait`",
            ),
            None => "no publisher".clone_into(&mut checks[index].summary),
        }
        checks
    }
}

impl State {
    /// Computes the checklist without the reports of publishers. The engine's findings are as of the last review.
    #[doc(hidden)]
    pub fn checklist(&self, now: Timestamp) -> Vec<Check> {
        let snapshot = self.catalog.store().load();
        let links = match self.sites().roster.peers().len() {
            0 => "not linked".to_owned(),
            count => format!("linked to {}", plural(count, "site")),
        };
        let mut checks = vec![
            Check::new("permissions", ""),
            self.server_check(now),
            members(self.engine()),
            domains(snapshot.zones().len()),
            Check::new("name servers", ""),
            Check::new("signing", format!("{} signed online", plural(snapshot.signers().len(), "zone"))),
            Check::new("links", links),
            Check::new("publishing", ""),
            Check::new("holds", ""),
            names(self.engine()),
        ];
        for hold in self.holds() {
            let help = format!("undo the change, or run `mcdns release {}`", hold.checksum);
            checks[Topic::Holds as usize].add(Verdict::Error, hold.message, help);
        }
        let has_holds = checks[Topic::Holds as usize].verdict == Verdict::Error;
        for (source, status) in &self.sources.by_id {
            for finding in status.findings.iter().filter(|finding| finding.severity != Severity::Info) {
                let is_listed = match finding.reason {
                    Reason::DeletionHeld | Reason::KeysHeld => has_holds,
                    Reason::Code(
                        FindingCode::PublisherFailing | FindingCode::NotPublished | FindingCode::PublishHeld,
                    ) => *source == SourceId::PUBLISHERS,
                    _ => false,
                };
                if !is_listed {
                    checks[topic(finding, *source) as usize].add_finding(finding);
                }
            }
        }
        let members = &mut checks[Topic::Members as usize];
        if members.verdict == Verdict::Ok {
            self.check_unread_members(members);
        }
        checks
    }

    /// Adds the problems that have no finding here: a member has not answered since the start, or its objects come from
    /// the report of a server that can no longer read them.
    fn check_unread_members(&self, check: &mut Check) {
        for (name, cluster) in self.engine().facts().cluster_states().filter(|(_, cluster)| !cluster.cordoned) {
            if cluster.health != Health::Ready {
                check.add(Verdict::Warning, format!("cluster {name} is not ready"), "run `mcdns clusters -o wide`");
            } else if self.is_outdated(name, cluster.site.as_ref()) {
                let (reader, help) = match &cluster.site {
                    Some(site) => {
                        (format!("site {site}"), "run `mcdns status --context CONTEXT` with the context of that site")
                    }
                    None => ("mcdns".to_owned(), "run `mcdns clusters -o wide`"),
                };
                check.add(
                    Verdict::Warning,
                    format!("{reader} cannot read all of cluster {name}, so answers may be out of date"),
                    help,
                );
            }
        }
    }

    fn server_check(&self, now: Timestamp) -> Check {
        let status = self.status(now);
        let readiness = ServerReadiness::of(&status, &self.catalog.store().load(), self.unready_reason());
        let mut check = Check::new("server", if readiness.is_ready { "ready" } else { "" });
        let errors = (!readiness.is_ready).then_some(readiness.summary).into_iter().chain(readiness.problems);
        let stale = status.stale.into_iter().map(|line| (Verdict::Warning, line));
        for (verdict, line) in errors.map(|line| (Verdict::Error, line)).chain(stale) {
            check.add(verdict, line, "run `mcdns findings`, and read the server's log");
        }
        check
    }
}

fn topic(finding: &Diagnostic, source: SourceId) -> Topic {
    use FindingCode as Code;
    let kind = finding.key().map(|key| key.kind);
    match (finding.reason, finding.code) {
        (Reason::ResourceForbidden, _) => Topic::Permissions,
        (Reason::CoordinatorMissing | Reason::CopySuperseded | Reason::CopiesDiffer | Reason::CopyFallback, _) => {
            Topic::Links
        }
        (reason, _) if reason.as_str().starts_with("site") => Topic::Links,
        (_, Code::Held) => Topic::Holds,
        (_, Code::PublisherFailing | Code::NotPublished) => Topic::Publishing,
        _ if source == SourceId::PUBLISHERS => Topic::Publishing,
        (_, Code::NameServer | Code::ZoneNs | Code::ZoneGlue) => Topic::NameServers,
        (_, Code::ZoneTarget) if kind == Some(ResourceKind::Domain) => Topic::NameServers,
        (_, Code::ZoneSigned | Code::ZoneStore | Code::UnsignedCopy) => Topic::Signing,
        _ if matches!(kind, Some(ResourceKind::Cluster | ResourceKind::Member)) => Topic::Members,
        (_, Code::ClusterUnready | Code::ClusterUnobserved | Code::MemberWithoutCluster | Code::LocalityMissing) => {
            Topic::Members
        }
        _ if kind == Some(ResourceKind::Domain) => Topic::Domains,
        _ if source == SourceId::ENGINE || finding.subject.as_ref().and_then(ObjectRef::name).is_some() => Topic::Names,
        _ => Topic::Server,
    }
}

fn members(engine: &Engine) -> Check {
    let (clusters, inspector) = (|| engine.facts().cluster_states(), engine.inspect());
    let ready = clusters().filter(|(_, cluster)| cluster.health == Health::Ready).count();
    let mut check = Check::new("members", format!("{ready} of {} ready", clusters().count()));
    for (name, _) in clusters().filter(|(_, cluster)| cluster.standing == Standing::Withdrawn) {
        let help = format!("repair it, or run `mcdns cordon {name}` if it will stay down");
        check.add(Verdict::Error, format!("cluster {name} is down"), help);
    }
    if inspector.lacks_members() {
        check.add(
            Verdict::Warning,
            "no member is joined",
            "run `mcdns join NAME`, or set hostMember.name in the chart",
        );
    }
    check
}

fn domains(zones: usize) -> Check {
    let mut check = Check::new("Domains", plural(zones, "zone"));
    if zones == 0 {
        let help = "create a Domain in the system namespace, or set domain.name and domain.zone in the chart";
        check.add(Verdict::Warning, "there is no zone, so every query is refused", help);
    }
    check
}

fn names(engine: &Engine) -> Check {
    let mut check = Check::new("names", "");
    for view in engine.served() {
        let place = view.view().map(|view| format!(" (view {})", view.name)).unwrap_or_default();
        for (state, (count, first)) in engine.inspect().unhealthy_names(&view) {
            if let Some((severity, what)) = describe_name_state(state) {
                let message = format!("{} {what}{place}", plural(count, "name"));
                let first = first.to_string();
                let quote = if first.starts_with('*') { "'" } else { "" };
                check.add(severity.into(), message, format!("run `mcdns explain {quote}{first}{quote}`"));
            }
        }
    }
    check
}

/// How serious a state of names is, and the words that follow their number; `None` for healthy names.
pub fn describe_name_state(state: NameState) -> Option<(Severity, &'static str)> {
    Some(match state {
        NameState::NoAddresses => (Severity::Error, "without an address"),
        NameState::NoReadyEndpoints => (Severity::Error, "without a ready endpoint"),
        NameState::FailedOpen => (Severity::Error, "failed open: no IPv4 or no IPv6 address passes its health check"),
        NameState::AllUnready => (Severity::Error, "served only from unready clusters"),
        NameState::FailedOver => (Severity::Warning, "failed over to a less preferred tier"),
        NameState::Degraded => (Severity::Warning, "with a pool or an address down"),
        _ => return None,
    })
}
