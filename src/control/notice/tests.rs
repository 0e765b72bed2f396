//! Tests which problems get an Event, with which reason and on which object.

use mcdns_model::{NamespacedName, RecordId, WorkloadKind, WorkloadRef, check::Reason};
use mcdns_runtime::Topic;

use super::*;

const HOST: SourceId = SourceId("kubernetes");

/// The Event of a listed problem. Objects named `remote` come from a linked site.
fn event_of(source: SourceId, diagnostic: Finding) -> Option<Notice> {
    let problem = Problem { check: Topic::Names, ..Problem::new(source, diagnostic) };
    let lease = Regarding::lease("fed", "mcdns");
    let context = EventContext { host_source: HOST, lease: &lease, is_remote: &|key| &*key.name == "remote" };
    Notice::from_problem(&problem, &context)
}

fn about_policy(reason: Reason, name: &str) -> Finding {
    let policy = ObjectKey::host(ResourceKind::TrafficPolicy, "shop", name);
    Finding::new(reason, "message").with_severity(Severity::Warning).with_subject(policy)
}

#[test]
fn the_table_of_reasons_decides_the_event_of_a_problem() {
    let other = SourceId("other");
    for (reason, source, name, expected) in [
        (Reason::InvalidField, HOST, "web", Some("web WrongObject")),
        (Reason::InvalidField, other, "web", None),
        (Reason::InvalidField, HOST, "remote", None),
        (Reason::NoStandby, other, "web", Some("web NoStandby")),
        (Reason::NoStandby, SourceId::ENGINE, "remote", None),
        (Reason::CopySuperseded, SourceId::ENGINE, "web", Some("web DuplicateObject")),
        (Reason::CopyFallback, SourceId::ENGINE, "web", Some("web CopyFallback")),
        (Reason::CopyFallback, SourceId::ENGINE, "remote", Some("mcdns CopyFallback")),
        (Reason::AddressPending, SourceId::ENGINE, "web", None),
    ] {
        let notice = event_of(source, about_policy(reason, name));
        let event = notice.map(|notice| format!("{} {}", notice.regarding.name, notice.reason));
        assert_eq!(event.as_deref(), expected, "{reason:?} of {name} from {source:?}");
    }
    let in_file = about_policy(Reason::NoStandby, "web").at(&"policy.yaml".into(), 1, 0);
    assert_eq!(event_of(SourceId::ENGINE, in_file), None);
}

#[test]
fn a_named_event_is_a_warning_for_each_dns_name() {
    let diagnostic = about_policy(Reason::NoStandby, "web").with_dns_name("web.example.com").help("help");
    let notice = event_of(SourceId::ENGINE, diagnostic).expect("an Event");
    assert_eq!(notice.regarding.kind, "TrafficPolicy");
    assert_eq!(notice.about, "web.example.com");
    assert_eq!(notice.note, "message; help");
    assert!(notice.is_warning);
}

#[test]
fn an_event_that_may_be_on_the_lease_names_its_subject() {
    let notice = event_of(SourceId::ENGINE, about_policy(Reason::CopyFallback, "remote")).expect("an Event");
    assert_eq!(notice.note, "TrafficPolicy shop/remote: message");
}

#[test]
fn a_problem_that_a_transition_reports_gets_no_second_event() {
    for (reason, kind) in [
        (Reason::ClusterNotReady, ResourceKind::Cluster),
        (Reason::TrafficControl, ResourceKind::Cluster),
        (Reason::DrainBlocked, ResourceKind::Drain),
    ] {
        let diagnostic = Finding::new(reason, "").with_subject(ObjectKey::host(kind, "fed", "c1"));
        assert_eq!(event_of(SourceId::ENGINE, diagnostic), None, "{reason:?}");
    }
}

#[test]
fn a_failed_write_is_a_warning_with_its_released_reason() {
    for (reason, expected) in [
        (Reason::WriteForbidden, "PermissionMissing"),
        (Reason::KindMissing, "KindMissing"),
        (Reason::FieldUndeclared, "FieldUndeclared"),
        (Reason::WriteRefused, "WriteRefused"),
        (Reason::ForeignWriter, "ForeignWriter"),
        (Reason::TokenRenewalFailed, "TokenRenewalFailed"),
        (Reason::OrphanKept, "OrphanKept"),
        (Reason::EndpointNameTaken, "NameTaken"),
    ] {
        let notice = Notice::attached_to(Regarding::lease("fed", "mcdns"), &Finding::new(reason, ""));
        assert_eq!(notice.reason, expected);
        assert!(notice.is_warning, "{reason:?}");
    }
}

#[test]
fn events_are_about_objects_of_the_host() {
    let about = |subject: ObjectRef, code| {
        let notice =
            Notice::from_diagnostic(&Finding::new(code, "").with_subject(subject), &Regarding::lease("fed", "mcdns"))?;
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
        (&record, FindingCode::TargetLeftOut, Some("ServiceDNSRecord web TargetLeftOut")),
        (&cluster, FindingCode::Held, Some("KubeFedCluster c1 Held")),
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
        let diagnostic = Finding::new(reason, "").with_severity(severity).with_subject(record);
        let problem = Problem { check: Topic::Names, parent, ..Problem::new(SourceId::ENGINE, diagnostic) };
        assert_eq!(needs_event(&problem).then(|| event_reason(&problem)).as_deref(), expected, "{problem:?}");
    }
}

#[test]
fn problems_of_the_whole_host_are_reported_on_the_lease() {
    let lease = Regarding::lease("fed", "mcdns");
    let finding = Finding::new(FindingCode::Unreadable, "forbidden").help("grant access");
    assert_eq!(Notice::from_diagnostic(&finding, &lease), None);
    let notice = Notice::from_diagnostic(&finding.with_subject(ObjectRef::HostResource("Secret".into())), &lease)
        .expect("Event");
    assert_eq!((&notice.regarding, &*notice.about), (&lease, "Secret"));
    assert_eq!(notice.note, "Secret: forbidden; grant access");
    let held = Notice::from_diagnostic(&Finding::new(FindingCode::Held, ""), &lease).expect("Event");
    assert_eq!(held.regarding, lease);
}
