//! Turns diagnostics into Kubernetes Events.

use mcdns_core::{
    check::{Diagnostic, FindingCode, Severity},
    model::{ExtensionKind, Kind, ObjectKey, ObjectRef, Scope},
};

use crate::{Notice, Regarding, host};

impl Notice {
    /// Returns the Event for a diagnostic. Problems of the host cluster as a whole are reported on `lease`.
    ///
    /// Returns `None` if the subject is not in the host cluster, or if a condition already reports the problem.
    pub fn of(diagnostic: &Diagnostic, lease: &Regarding) -> Option<Self> {
        let summary = diagnostic.summary();
        let (regarding, about, note) = match &diagnostic.subject {
            Some(ObjectRef::Object(key)) => (regarding(key, diagnostic.code)?, topic(diagnostic), summary),
            Some(ObjectRef::HostResource(resource)) => (lease.clone(), &**resource, format!("{resource}: {summary}")),
            // A held bulk deletion may have left no object to attach the Event to.
            None if diagnostic.code == FindingCode::Held && diagnostic.object.is_none() => {
                (lease.clone(), topic(diagnostic), summary)
            }
            _ => return None,
        };
        let is_warning = diagnostic.severity != Severity::Info;
        Some(Self { regarding, reason: diagnostic.reason(), about: about.to_owned().into(), note, is_warning })
    }
}

fn regarding(key: &ObjectKey, code: FindingCode) -> Option<Regarding> {
    let (name, group) = key.plain_name();
    let is_invalid = matches!(code, FindingCode::WrongObject | FindingCode::UnknownVersion);
    let extension = key.extension_kind();
    let resource = match key.kind {
        // A discovered record has no object.
        Kind::ServiceRecord | Kind::IngressRecord if key.kind_name() != key.kind.as_str() => return None,
        _ if extension == Some(ExtensionKind::TrafficPolicy) => host::POLICIES,
        // A paused or blocked drain has the Event of its phase.
        _ if extension == Some(ExtensionKind::Drain) && code != FindingCode::NoTargets => host::DRAINS,
        Kind::Domain => host::DOMAINS,
        // Conditions, which have their own Events, cover unready clusters and all other problems of records.
        Kind::Cluster if code != FindingCode::ClusterUnready => host::CLUSTERS,
        Kind::ServiceRecord if is_invalid => host::SERVICE_RECORDS,
        Kind::IngressRecord if is_invalid => host::INGRESS_RECORDS,
        Kind::ForeignRrsets if group.is_none() => host::ENDPOINTS,
        Kind::ForeignRrsets if group == Some(host::EXTERNAL_DNS_ENDPOINTS.group) => host::EXTERNAL_DNS_ENDPOINTS,
        Kind::ServiceStatus => host::FEDERATED_STATUSES,
        Kind::ServicePlacement => host::FEDERATED_SERVICES,
        Kind::IngressPlacement => host::FEDERATED_INGRESSES,
        _ => return None,
    };
    (key.scope == Scope::Host && !key.namespace.is_empty()).then(|| Regarding {
        api_version: format!("{}/{}", resource.group, resource.version),
        kind: key.kind_name().to_owned(),
        namespace: key.namespace.to_string(),
        name: name.to_owned(),
        uid: None,
    })
}

/// Distinguishes diagnostics with the same code and subject: by field, or by the kind that cannot be read.
fn topic(diagnostic: &Diagnostic) -> &str {
    match (&diagnostic.field, diagnostic.code) {
        (Some(field), _) => field,
        (None, FindingCode::Unreadable) => diagnostic.message.split_whitespace().next().unwrap_or_default(),
        (None, _) => "",
    }
}

#[cfg(test)]
mod tests {
    use mcdns_core::{
        check::Finding,
        discovery::{WorkloadKind, WorkloadRef},
        model::NamespacedName,
    };

    use super::*;

    #[test]
    fn events_are_about_objects_of_the_host() {
        let about = |key: &ObjectKey, code| {
            let notice = Notice::of(&Finding::new(code, "").with_subject(key), &Regarding::lease("fed", "mcdns"))?;
            Some(format!("{} {} {}", notice.regarding.kind, notice.regarding.name, notice.reason))
        };
        let cluster = ObjectKey::host(Kind::Cluster, "fed", "c1");
        let record = ObjectKey::host(Kind::ServiceRecord, "shop", "web");
        let discovered = WorkloadRef { kind: WorkloadKind::Ingress, name: NamespacedName::new("shop", "web") };
        let endpoint = |group| ObjectKey::foreign("shop", "mx", group);
        let policy = ExtensionKind::TrafficPolicy.host_key("shop", "web");
        let drain = ExtensionKind::Drain.host_key("fed", "c1");
        for (key, code, expected) in [
            (&policy, FindingCode::UnknownCluster, Some("TrafficPolicy web UnknownCluster")),
            (&drain, FindingCode::WrongObject, Some("Drain c1 WrongObject")),
            (&drain, FindingCode::NoTargets, None),
            (&record, FindingCode::TargetLeftOut, None),
            (&cluster, FindingCode::Held, Some("KubeFedCluster c1 Held")),
            (&cluster, FindingCode::ClusterUnready, None),
            (&record, FindingCode::WrongObject, Some("ServiceDNSRecord web WrongObject")),
            (&record, FindingCode::LocalityMissing, None),
            (&discovered.record(Some("a.example")).object_key(), FindingCode::WrongObject, None),
            (&endpoint("externaldns.k8s.io"), FindingCode::NameTaken, Some("DNSEndpoint mx NameTaken")),
            (&endpoint("webhook"), FindingCode::NameTaken, None),
            (&ObjectKey::member(&"c1".into(), Kind::Service, "shop", "web"), FindingCode::WrongObject, None),
            (&ObjectKey::member(&"c1".into(), Kind::Node, "", "n1"), FindingCode::WrongObject, None),
        ] {
            assert_eq!(about(key, code).as_deref(), expected, "{key}");
        }
    }

    #[test]
    fn problems_of_the_whole_host_are_reported_on_the_lease() {
        let lease = Regarding::lease("fed", "mcdns");
        let finding = Finding::new(FindingCode::Unreadable, "forbidden").help("grant access");
        assert_eq!(Notice::of(&finding.clone().into(), &lease), None);
        let notice =
            Notice::of(&finding.with_subject(ObjectRef::HostResource("Secret".into())), &lease).expect("Event");
        assert_eq!((&notice.regarding, &*notice.about), (&lease, "Secret"));
        assert_eq!(notice.note, "Secret: forbidden; grant access");
        let held = Notice::of(&Finding::new(FindingCode::Held, "").into(), &lease).expect("Event");
        assert_eq!(held.regarding, lease);
    }
}
