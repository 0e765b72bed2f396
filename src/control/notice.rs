//! Turns diagnostics into Kubernetes Events.

use mcdns_model::{
    EndpointFamily, ObjectKey, ObjectRef, ResourceKind, Scope,
    check::{Diagnostic, FindingCode, Reason, Severity},
};
use mcdns_runtime::internal::Problem;

use crate::{Notice, Regarding, host};

impl Notice {
    /// Returns the Event for a diagnostic. Problems that concern no single object are attached to the leader `lease`.
    ///
    /// Returns `None` if the subject is not in the host cluster, or if a condition already reports the problem.
    pub fn from_diagnostic(diagnostic: &Diagnostic, lease: &Regarding) -> Option<Self> {
        let summary = diagnostic.summary();
        let (regarding, about, note) = match &diagnostic.subject {
            Some(ObjectRef::Object(key)) => (regarding(key, diagnostic.code)?, topic(diagnostic), summary),
            Some(ObjectRef::HostResource(resource)) => (lease.clone(), &**resource, format!("{resource}: {summary}")),
            Some(subject @ ObjectRef::KarmadaResource(resource)) => {
                (lease.clone(), &**resource, format!("{subject}: {summary}"))
            }
            // A held bulk deletion may have left no object to attach the Event to.
            None if diagnostic.code == FindingCode::Held && diagnostic.object.is_none() => {
                (lease.clone(), topic(diagnostic), summary)
            }
            _ => return None,
        };
        let is_warning = diagnostic.severity != Severity::Info;
        Some(Self { regarding, reason: event_reason(diagnostic), about: about.to_owned().into(), note, is_warning })
    }
}

pub(crate) fn is_of_record(problem: &Problem) -> bool {
    problem.subject.as_ref().and_then(ObjectRef::record).is_some()
}

/// Whether a problem gets an Event.
pub(crate) fn needs_event(problem: &Problem) -> bool {
    match (problem.reason, problem.severity) {
        // Every new load balancer and every new leader goes through these states.
        (Reason::AddressPending | Reason::ZoneNotCompared | Reason::PublishBacklog, _) => false,
        // For a record, information needs no Event, and the writer already sends one with the condition `Superseded`.
        (Reason::CopySuperseded, _) | (_, Severity::Info) => !is_of_record(problem),
        // Skip a record's warning if another problem (its parent) causes it, so that a cluster outage gives one Event.
        (_, Severity::Warning) => !is_of_record(problem) || problem.parent.is_none(),
        (_, Severity::Error) => true,
    }
}

/// Returns the `reason` of an Event: the finding's code, or a more specific word where the code is too general.
pub(crate) fn event_reason(diagnostic: &Diagnostic) -> String {
    match diagnostic.reason {
        Reason::FailedOver => "FailedOver".to_owned(),
        Reason::NoStandby => "NoStandby".to_owned(),
        Reason::PoolDown => "PoolDown".to_owned(),
        Reason::ScaledToZero => "ScaledToZero".to_owned(),
        _ => diagnostic.finding.reason(),
    }
}

fn regarding(key: &ObjectKey, code: FindingCode) -> Option<Regarding> {
    let resource = match key.kind {
        ResourceKind::TrafficPolicy => host::POLICIES,
        // The writer already sends an Event when a drain becomes paused or blocked.
        ResourceKind::Drain if code != FindingCode::NoTargets => host::DRAINS,
        ResourceKind::Domain => host::DOMAINS,
        // The writer already sends an Event when a cluster's Ready condition changes.
        ResourceKind::Cluster if code != FindingCode::ClusterUnready => host::CLUSTERS,
        ResourceKind::ServiceRecord => host::SERVICE_RECORDS,
        ResourceKind::IngressRecord => host::INGRESS_RECORDS,
        ResourceKind::DnsEndpoint(EndpointFamily::KubeFed) => host::ENDPOINTS,
        ResourceKind::DnsEndpoint(EndpointFamily::ExternalDns) => host::EXTERNAL_DNS_ENDPOINTS,
        ResourceKind::ServiceStatus => host::FEDERATED_STATUSES,
        ResourceKind::ServicePlacement => host::FEDERATED_SERVICES,
        ResourceKind::IngressPlacement => host::FEDERATED_INGRESSES,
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

/// Distinguishes diagnostics with the same code and subject: by field, or by the kind that cannot be read.
fn topic(diagnostic: &Diagnostic) -> &str {
    match (&diagnostic.field, &diagnostic.watched) {
        (Some(field), _) => field,
        (None, Some(kind)) => kind,
        (None, None) if diagnostic.code == FindingCode::Unreadable => diagnostic.reason.as_str(),
        (None, None) => "",
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::{NamespacedName, RecordId, WorkloadKind, WorkloadRef};
    use mcdns_runtime::{SourceId, internal::Topic};

    use super::*;

    #[test]
    fn events_are_about_objects_of_the_host() {
        let about = |subject: ObjectRef, code| {
            let notice = Notice::from_diagnostic(
                &Diagnostic::new(code, "").with_subject(subject),
                &Regarding::lease("fed", "mcdns"),
            )?;
            Some(format!("{} {} {}", notice.regarding.kind, notice.regarding.name, notice.reason))
        };
        let cluster = ObjectKey::host(ResourceKind::Cluster, "fed", "c1");
        let record = ObjectKey::host(ResourceKind::ServiceRecord, "shop", "web");
        let discovered = WorkloadRef { kind: WorkloadKind::Ingress, name: NamespacedName::new("shop", "web") };
        let endpoint = |family| ObjectKey::host(ResourceKind::DnsEndpoint(family), "shop", "mx");
        let policy = ObjectKey::host(ResourceKind::TrafficPolicy, "shop", "web");
        let drain = ObjectKey::host(ResourceKind::Drain, "fed", "c1");
        for (key, code, expected) in [
            (&policy, FindingCode::UnknownCluster, Some("TrafficPolicy web UnknownCluster")),
            (&drain, FindingCode::WrongObject, Some("Drain c1 WrongObject")),
            (&drain, FindingCode::NoTargets, None),
            (&record, FindingCode::TargetLeftOut, Some("ServiceDNSRecord web TargetLeftOut")),
            (&cluster, FindingCode::Held, Some("KubeFedCluster c1 Held")),
            (&cluster, FindingCode::ClusterUnready, None),
            (&record, FindingCode::WrongObject, Some("ServiceDNSRecord web WrongObject")),
            (&record, FindingCode::NotPublished, Some("ServiceDNSRecord web NotPublished")),
            (&endpoint(EndpointFamily::ExternalDns), FindingCode::NameTaken, Some("DNSEndpoint mx NameTaken")),
            (&endpoint(EndpointFamily::Webhook), FindingCode::NameTaken, None),
            (&ObjectKey::member(&"c1".into(), ResourceKind::Service, "shop", "web"), FindingCode::WrongObject, None),
            (&ObjectKey::member(&"c1".into(), ResourceKind::Node, "", "n1"), FindingCode::WrongObject, None),
        ] {
            assert_eq!(about(key.into(), code).as_deref(), expected, "{key}");
        }
        let host = RecordId::of_workload(&discovered, Some("a.example"));
        assert_eq!(about((&host).into(), FindingCode::WrongObject), None);
    }

    #[test]
    fn a_record_gets_an_event_only_if_its_team_has_to_act() {
        for (reason, severity, parent, expected) in [
            (Reason::AddressPending, Severity::Warning, None, None),
            (Reason::NoStandby, Severity::Warning, None, Some("NoStandby")),
            (Reason::NoStandby, Severity::Warning, Some(0), None),
            (Reason::NoStandby, Severity::Info, None, None),
            (Reason::AllClustersUnready, Severity::Error, Some(0), Some("AllDown")),
            (Reason::NameOwnedElsewhere, Severity::Warning, None, Some("NotPublished")),
        ] {
            let record = ObjectKey::host(ResourceKind::ServiceRecord, "shop", "web");
            let diagnostic = Diagnostic::new(reason, "").with_severity(severity).with_subject(record);
            let problem = Problem { diagnostic, source: SourceId::ENGINE, check: Topic::Names, parent };
            assert_eq!(needs_event(&problem).then(|| event_reason(&problem)).as_deref(), expected, "{problem:?}");
        }
    }

    #[test]
    fn problems_of_the_whole_host_are_reported_on_the_lease() {
        let lease = Regarding::lease("fed", "mcdns");
        let finding = Diagnostic::new(FindingCode::Unreadable, "forbidden").help("grant access");
        assert_eq!(Notice::from_diagnostic(&finding, &lease), None);
        let notice = Notice::from_diagnostic(&finding.with_subject(ObjectRef::HostResource("Secret".into())), &lease)
            .expect("Event");
        assert_eq!((&notice.regarding, &*notice.about), (&lease, "Secret"));
        assert_eq!(notice.note, "Secret: forbidden; grant access");
        let held = Notice::from_diagnostic(&Diagnostic::new(FindingCode::Held, ""), &lease).expect("Event");
        assert_eq!(held.regarding, lease);
    }
}
