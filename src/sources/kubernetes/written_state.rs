//! mcdns writes statuses, annotations and DNSEndpoints in the host, and must know whether they are up to date. This
//! module reads the current state of those fields from a watched object, as a [`Standing`]: their digest and last field
//! manager.

use mcdns_crds::{Standing, StandingKey, StandingKind};
use mcdns_dns::Serial;
use mcdns_model::{ObjectKey, RESTORE_LABEL, RecordId, zone_serial::PublishedSerial};
use serde_json::Value;

/// Kinds that own the DNSEndpoints made by mcdns.
const OWNERS: [&str; 2] = ["ServiceDNSRecord", "IngressDNSRecord"];

/// Whether an object is a DNSEndpoint whose name mcdns would never generate.
pub(super) fn is_foreign(kind: StandingKind, name: &str) -> bool {
    matches!(kind, StandingKind::Endpoint | StandingKind::ExternalDnsEndpoint)
        && !name.starts_with("service-")
        && !name.starts_with("ingress-")
        && !RecordId::is_system_endpoint(name)
}

/// Returns the key by which the controller that writes statuses identifies an object.
pub(super) fn key_of(kind: StandingKind, key: &ObjectKey) -> StandingKey {
    StandingKey { kind, namespace: key.namespace.to_string(), name: key.name.to_string() }
}

/// Returns the state of an object's written fields, and whether the object is a generated DNSEndpoint rather than a
/// user's. `None` if the text is not a JSON object.
pub(super) fn read(text: &str, kind: StandingKind) -> Option<(Standing, bool)> {
    let object: Value = serde_json::from_str(text).ok().filter(Value::is_object)?;
    let mut standing = Standing::of(kind, &object);
    if let Some(published) = &mut standing.kept.published {
        *published = after_restore(published, &object["metadata"]).unwrap_or_else(|| published.clone());
    }
    // mcdns sets no owner reference on the DNSEndpoint that it generates for another site's record, so owner references
    // prove nothing for such a name.
    let may_be_owned = object["metadata"]["name"].as_str().and_then(RecordId::of_system_endpoint).is_none();
    let is_generated = may_be_owned && standing.owners.iter().any(|owner| OWNERS.contains(&owner.kind.as_str()))
        || kind.is_endpoint() && standing.is_ours_without_owner();
    Some((standing, is_generated))
}

/// If a Domain was restored from a backup, returns its `mcdns.io/published` annotation with the zone serial raised to
/// the Unix time of the restore. `None` if no change is needed.
///
/// Secondaries may have any serial that was published after the backup. Serials start at the Unix time and grow by at
/// most one per second, so none of those is higher.
fn after_restore(published: &str, metadata: &Value) -> Option<String> {
    metadata["labels"].get(RESTORE_LABEL)?;
    let created: jiff::Timestamp = metadata["creationTimestamp"].as_str()?.parse().ok()?;
    let serial = Serial(u32::try_from(created.as_second().rem_euclid(1 << 32)).ok()?);
    let published =
        serde_json::from_str::<PublishedSerial>(published).ok().filter(|published| published.serial < serial)?;
    serde_json::to_string(&PublishedSerial { serial, ..published }).ok()
}

#[cfg(test)]
mod tests {
    use mcdns_crds::standing::digest;
    use mcdns_model::zone_serial::ZoneDigest;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_last_manager_of_the_written_fields_is_reported() {
        let text = json!({
            "metadata": {"uid": "u", "resourceVersion": "9", "managedFields": [
                {"manager": "kubectl", "time": "2026-01-03T00:00:00Z", "fieldsV1": {"f:spec": {}}},
                {"manager": "old", "time": "2026-01-01T00:00:00Z", "fieldsV1": {"f:status": {}}},
                {"manager": "mcdns", "time": "2026-01-02T00:00:00Z", "fieldsV1": {"f:status": {}}},
            ]},
            "status": {"dns": []},
        });
        let (standing, is_generated) = read(&text.to_string(), StandingKind::ServiceRecordStatus).expect("an object");
        assert_eq!(standing.manager.as_deref(), Some("mcdns"));
        assert_eq!((standing.uid.as_str(), standing.resource_version.as_str()), ("u", "9"));
        assert_eq!((standing.digest, is_generated), (digest(&json!({"dns": []})), false));
    }

    #[test]
    fn the_digest_covers_only_mcdns_annotations() {
        let text = json!({"metadata": {"annotations": {"a": "b"}}}).to_string();
        let (standing, _) = read(&text, StandingKind::DomainAnnotations).expect("an object");
        assert_eq!(standing.digest, digest(&Value::Null));
        let text = json!({"metadata": {"annotations": {"a": "b", "mcdns.io/serial": "5"}}}).to_string();
        let (standing, _) = read(&text, StandingKind::DomainAnnotations).expect("an object");
        assert_eq!(standing.digest, digest(&json!({"mcdns.io/serial": "5"})));
    }

    #[test]
    fn the_serial_of_a_restored_domain_is_at_least_the_time_of_the_restore() {
        for (label, written, expected) in [(RESTORE_LABEL, 5, 60), (RESTORE_LABEL, 61, 61), ("other", 5, 5)] {
            let annotation = json!({"serial": written, "digest": "a", "strongDigest": "b"}).to_string();
            let metadata = json!({"creationTimestamp": "1970-01-01T00:01:00Z", "labels": {label: "nightly"},
                "annotations": {"mcdns.io/published": annotation}});
            let text = json!({"metadata": metadata}).to_string();
            let published = read(&text, StandingKind::DomainAnnotations).and_then(|(one, _)| one.kept.published);
            let published: PublishedSerial = serde_json::from_str(&published.expect("an annotation")).expect("valid");
            assert_eq!(published, PublishedSerial::new(Serial(expected), ZoneDigest { weak: 10, strong: 11 }));
        }
    }

    #[test]
    fn generated_dns_endpoints_are_recognised_by_owner_or_manager() {
        let owner = json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "ServiceDNSRecord",
            "name": "web", "uid": "u1"});
        let text = json!({"metadata": {"ownerReferences": [owner]}, "spec": {}}).to_string();
        assert!(read(&text, StandingKind::Endpoint).expect("an object").1);
        for (manager, is_generated) in [("mcdns", true), ("kubectl", false)] {
            let fields = json!([{"manager": manager, "time": "2026-01-01T00:00:00Z", "fieldsV1": {"f:spec": {}}}]);
            let text = json!({"metadata": {"managedFields": fields}, "spec": {}}).to_string();
            assert_eq!(read(&text, StandingKind::Endpoint).expect("an object").1, is_generated, "{manager}");
        }
        assert!(is_foreign(StandingKind::Endpoint, "mail") && !is_foreign(StandingKind::Endpoint, "service-web"));
    }
}
