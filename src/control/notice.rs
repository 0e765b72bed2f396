//! Builds the Kubernetes Events of the host. There are three kinds:
//!
//! * A problem in the runtime's list of current problems gets the Event that its `Reason` specifies (`EventRule`).
//! * A failed write is a diagnostic too, but is not in the list. The task that made the write sends its Event.
//! * A transition, such as a failover or a new phase of a Drain, is no problem that lasts. The code that observes it
//!   sends its Event.
//!
//! Transitions cannot come from the list, because it holds states and is up to two seconds old. It would miss a short
//! failover, and a failback is no problem at all.
//!
//! The row of a failed write, such as a refused status or token renewal, says `Unlisted`. Only the replica that tried
//! knows of the failure, and the released writer and token renewal must report it without a runtime. It changes no
//! verdict, and `findings.accept` does not apply to it. If it blocks a whole kind of object, the list also has a
//! `source-stale` warning.

use mcdns_crds::resources;
use mcdns_model::{
    EndpointFamily, ObjectKey, ObjectRef, ResourceKind, Scope,
    check::{EventRule, Finding, FindingCode, Severity},
};
use mcdns_runtime::{Problem, SourceId};

use crate::{Notice, Regarding};

/// What the Events of listed problems depend on, apart from the problem.
pub(crate) struct EventContext<'a> {
    /// The source that watches the host.
    pub(crate) host_source: SourceId,
    /// The leader Lease.
    pub(crate) lease: &'a Regarding,
    /// Whether an object comes from a linked site instead of the host.
    pub(crate) is_remote: &'a dyn Fn(&ObjectKey) -> bool,
}

impl Notice {
    /// Returns the Event for a problem in the runtime's list, if it gets one in the host.
    pub(crate) fn from_problem(problem: &Problem, context: &EventContext<'_>) -> Option<Self> {
        // A finding with a `place` (a file position) concerns no object in the host.
        if problem.place.is_some() || !needs_event(problem) {
            return None;
        }
        let is_remote = problem.key().is_some_and(context.is_remote);
        let is_about_host = [SourceId::ENGINE, SourceId::PUBLISHERS, context.host_source].contains(&problem.source);
        match problem.reason.event() {
            EventRule::AtEverySite(_) => Self::at_every_site(problem, is_remote, context.lease),
            EventRule::ByCode | EventRule::UnlessRecord if !is_about_host => None,
            _ if is_remote => None,
            _ => Self::from_diagnostic(problem, context.lease),
        }
    }

    /// Returns the Event for a diagnostic. Problems that concern no single object are attached to the leader `lease`.
    ///
    /// Returns `None` if the subject is not in the host cluster, or if a condition already reports the problem.
    pub(crate) fn from_diagnostic(diagnostic: &Finding, lease: &Regarding) -> Option<Self> {
        if diagnostic.reason.event() == EventRule::Never {
            return None;
        }
        let on_lease = |resource: &str, note| Self {
            about: resource.to_owned().into(),
            note,
            ..Self::attached_to(lease.clone(), diagnostic)
        };
        match &diagnostic.subject {
            Some(ObjectRef::Object(key)) => Some(Self::attached_to(regarding(key)?, diagnostic)),
            Some(ObjectRef::HostResource(resource)) => {
                Some(on_lease(resource, format!("{resource}: {}", diagnostic.summary())))
            }
            Some(subject @ ObjectRef::KarmadaResource(resource)) => {
                Some(on_lease(resource, format!("{subject}: {}", diagnostic.summary())))
            }
            // A held bulk deletion may have left no object to attach the Event to.
            None if diagnostic.code == FindingCode::Held && diagnostic.object.is_none() => {
                Some(Self::attached_to(lease.clone(), diagnostic))
            }
            _ => None,
        }
    }

    /// Returns the Event for a diagnostic, on an object that the caller has chosen.
    pub(crate) fn attached_to(regarding: Regarding, diagnostic: &Finding) -> Self {
        Self {
            regarding,
            reason: event_reason(diagnostic),
            about: detail(diagnostic).to_owned().into(),
            note: diagnostic.summary(),
            is_warning: diagnostic.severity != Severity::Info,
        }
    }

    /// Returns the Event for a transition: something that has just happened to an object.
    pub(crate) fn transition(regarding: Regarding, reason: &str, note: String, is_warning: bool) -> Self {
        Self { regarding, reason: reason.to_owned(), about: "".into(), note, is_warning }
    }

    /// Returns the Event for [`EventRule::AtEverySite`]. If the subject exists only at a linked site, the Event is
    /// attached to the leader Lease. Its message therefore names the subject.
    fn at_every_site(diagnostic: &Finding, is_remote: bool, lease: &Regarding) -> Option<Self> {
        let key = diagnostic.key()?;
        let subject = regarding(key)?;
        let kind = key.kind.as_str();
        Some(Self {
            regarding: if is_remote { lease.clone() } else { subject },
            reason: event_reason(diagnostic),
            about: kind.into(),
            note: format!("{kind} {}: {}", key.namespaced_name(), diagnostic.summary()),
            is_warning: true,
        })
    }
}

pub(crate) fn is_of_record(problem: &Problem) -> bool {
    problem.subject.as_ref().and_then(ObjectRef::record).is_some()
}

/// Whether a listed problem gets an Event, in the host or in a member.
pub(crate) fn needs_event(problem: &Problem) -> bool {
    match (problem.reason.event(), problem.severity) {
        (EventRule::Never | EventRule::Unlisted(_), _) => false,
        // A record gets no Event for a problem with the severity `Info`, or with the rule `UnlessRecord`.
        (EventRule::UnlessRecord, _) | (_, Severity::Info) => !is_of_record(problem),
        // Skip a record's warning if another problem (its parent) causes it, so that a cluster outage gives one Event.
        (_, Severity::Warning) => !is_of_record(problem) || problem.parent.is_none(),
        (_, Severity::Error) => true,
    }
}

/// Returns the `reason` of an Event: the word that the diagnostic's `EventRule` names, or else the finding's code.
pub(crate) fn event_reason(diagnostic: &Finding) -> String {
    match diagnostic.reason.event() {
        EventRule::Named(reason) | EventRule::AtEverySite(reason) | EventRule::Unlisted(reason) => reason.to_owned(),
        EventRule::ByCode | EventRule::UnlessRecord | EventRule::Never => diagnostic.condition_reason(),
    }
}

fn regarding(key: &ObjectKey) -> Option<Regarding> {
    let resource = match key.kind {
        ResourceKind::TrafficPolicy => resources::POLICIES,
        ResourceKind::Drain => resources::DRAINS,
        ResourceKind::Domain => resources::DOMAINS,
        ResourceKind::Cluster => resources::CLUSTERS,
        ResourceKind::ServiceRecord => resources::SERVICE_RECORDS,
        ResourceKind::IngressRecord => resources::INGRESS_RECORDS,
        ResourceKind::DnsEndpoint(EndpointFamily::KubeFed) => resources::ENDPOINTS,
        ResourceKind::DnsEndpoint(EndpointFamily::ExternalDns) => resources::EXTERNAL_DNS_ENDPOINTS,
        ResourceKind::ServiceStatus => resources::FEDERATED_STATUSES,
        ResourceKind::ServicePlacement => resources::FEDERATED_SERVICES,
        ResourceKind::IngressPlacement => resources::FEDERATED_INGRESSES,
        _ => return None,
    };
    (key.scope == Scope::Host && !key.namespace.is_empty()).then(|| Regarding {
        api_version: format!("{}/{}", resource.group, resource.version),
        kind: key.kind.as_str().to_owned(),
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        uid: None,
    })
}

/// Distinguishes the Events with the same reason and object: by field, by the kind of objects concerned, or by DNS name.
fn detail(diagnostic: &Finding) -> &str {
    match (&diagnostic.field, &diagnostic.watched, &diagnostic.dns_name) {
        (Some(field), ..) => field,
        (_, Some(kind), _) => kind,
        (.., Some(name)) if matches!(diagnostic.reason.event(), EventRule::Named(_)) => name,
        _ if diagnostic.code == FindingCode::Unreadable => diagnostic.reason.as_str(),
        _ => "",
    }
}

#[cfg(test)]
mod tests;
