//! Metrics of dynamic updates and DNSSEC. Their zones come from the settings and from signed master files.

use mcdns_dynamic_zones::{Authority, DynamicZone, Phase};
use mcdns_serve::rcode_name;
use mcdns_zone::{Snapshot, Zone};

use super::families::Families;

/// Appends the metrics of all zones that accept updates or are signed.
pub fn collect_authority(authority: &Authority, snapshot: &Snapshot, families: &mut Families) {
    let readable = |families: &mut Families, zone: &str, document: &str, is_readable: bool| {
        let help = "Whether the stored dynamic records or keys of a zone can be read";
        families
            .gauge("mcdns_zone_store_up", help)
            .value(&[("zone", zone), ("document", document)], u64::from(is_readable));
    };
    for (apex, dynamic) in &authority.dynamic {
        let zone = &*apex.to_string();
        let mut updates = families.counter("mcdns_dynamic_updates_total", "Correctly signed updates, by response code");
        // Prometheus sees no increase when a series first appears, so NOERROR, SERVFAIL and REFUSED start at 0.
        let mut counts = dynamic.counts();
        counts.extend([0, 2, 5].map(|rcode| (rcode, counts.get(&rcode).copied().unwrap_or(0))));
        for (rcode, total) in counts {
            updates.value(&[("zone", zone), ("rcode", &rcode_name(rcode))], total);
        }
        let bytes = dynamic.bytes() as u64;
        let limit = DynamicZone::MAX_BYTES as u64;
        families.gauge("mcdns_dynamic_records_bytes", "Size of the dynamic records").value(&[("zone", zone)], bytes);
        families
            .gauge("mcdns_dynamic_records_limit_bytes", "Size limit of the dynamic records")
            .value(&[("zone", zone)], limit);
        readable(families, zone, "records", dynamic.is_readable());
    }
    for signed in authority.signed.values() {
        let status = signed.status();
        let zone = [("zone", &*status.zone)];
        families.gauge("mcdns_dnssec_keys", "Keys that sign the zone").value(&zone, status.keys.len() as u64);
        families.counter("mcdns_dnssec_signatures_total", "Signatures made").value(&zone, signed.signatures());
        let mut phases = families.gauge("mcdns_dnssec_rollover_phase", "1 for the phase of a rollover in progress");
        for phase in [Phase::Publishing, Phase::AwaitingDs, Phase::Retiring] {
            let is_current = status.rollover.as_ref().is_some_and(|rollover| rollover.phase == phase);
            phases.value(&[zone[0], ("phase", &format!("{phase:?}"))], u64::from(is_current));
        }
        readable(families, &status.zone, "keys", signed.is_readable());
    }
    let zones =
        snapshot.has_signed_zones().then(|| snapshot.zones()).into_iter().flatten().filter_map(Zone::authoritative);
    let help = "When the first signature of a signed master file expires";
    let mut expiries = families.gauge("mcdns_dnssec_signature_expiry_timestamp_seconds", help);
    for zone in zones.filter(|zone| zone.signer().is_none()) {
        if let Some(expiry) = zone.signature_expiry() {
            expiries.value(&[("zone", &zone.apex().to_string())], u64::from(expiry));
        }
    }
}
