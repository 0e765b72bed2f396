//! The NSEC record of a compact denial of existence (RFC 9824).

use mcdns_dns::RecordType;
use mcdns_zone::{AuthoritativeZone, QueryName, Snapshot};

use crate::wire::MAX_NAME;

/// Marks a name that does not exist (RFC 9824 section 2).
pub(super) const NXNAME: RecordType = RecordType(128);
const MAX_LABEL: usize = 63;
/// The types that may exist at any name whose records are computed per query (SkyDNS) or differ by the client's
/// cluster.
const COMPUTED: [RecordType; 6] =
    [RecordType::A, RecordType::AAAA, RecordType::PTR, RecordType::MX, RecordType::TXT, RecordType::SRV];

/// The types to list for a name that exists and lacks `query_type`.
///
/// Resolvers may deny every type that is not listed (RFC 8198). Answers can vary by client and by query, so the list
/// also includes every type that another query might get.
pub(super) fn types_at(
    snapshot: &Snapshot,
    zone: &AuthoritativeZone,
    name: &QueryName,
    apex: usize,
    query_type: RecordType,
) -> Vec<RecordType> {
    let mut types: Vec<_> = zone.rrsets_for(name, apex).map(|rrset| rrset.record_type()).collect();
    if apex == 0 {
        types.push(RecordType::SOA);
    } else if types.contains(&RecordType::NS) {
        return vec![RecordType::NS];
    }
    if snapshot.other_zone(zone.apex()).is_some() || zone.has_views() {
        types.extend(COMPUTED);
    } else if snapshot.steering().lookup(zone, name, apex, RecordType::A).is_some() {
        types.extend([RecordType::A, RecordType::AAAA]);
    }
    types.retain(|&record_type| record_type != query_type && record_type != RecordType::CNAME);
    types
}

/// The RDATA of an NSEC record at `name` that covers no other name of the zone.
pub(super) fn nsec_data(name: &QueryName, apex: usize, mut types: Vec<RecordType>) -> Vec<u8> {
    let is_delegation = apex > 0 && types.contains(&RecordType::NS);
    let mut data = if is_delegation || name.as_wire().len() + 2 > MAX_NAME {
        next_after_subtree(name, apex)
    } else {
        [&[1, 0], name.as_wire()].concat()
    };
    types.extend([RecordType::RRSIG, RecordType::NSEC]);
    types.sort_unstable();
    // RFC 4034 section 4.1.2.
    for window in types.chunk_by(|a, b| a.0 >> 8 == b.0 >> 8) {
        let mut bits = [0_u8; 32];
        let (mut number, mut last) = (0, 0);
        for [high, low] in window.iter().map(|record_type| record_type.0.to_be_bytes()) {
            (number, last) = (high, low / 8);
            bits[usize::from(last)] |= 0x80 >> (low % 8);
        }
        data.extend([number, last + 1]);
        data.extend(&bits[..=usize::from(last)]);
    }
    data
}

/// The first name after `name` and everything below it, or else the apex (RFC 4471 section 3.1.2).
fn next_after_subtree(name: &QueryName, apex: usize) -> Vec<u8> {
    for index in 0..apex {
        let (own, parent) = (name.suffix(index), name.suffix(index + 1));
        let mut label = own[1..own.len() - parent.len()].to_vec();
        if label.len() < MAX_LABEL && own.len() < MAX_NAME {
            label.push(0);
        } else {
            while label.pop_if(|last| *last == u8::MAX).is_some() {}
            let Some(last) = label.last_mut() else { continue };
            // Skip upper-case letters, which sort as lower case.
            *last = if *last == b'A' - 1 { b'Z' + 1 } else { *last + 1 };
        }
        return [&[u8::try_from(label.len()).unwrap_or_default()], &label[..], parent].concat();
    }
    name.suffix(apex).to_vec()
}

#[cfg(test)]
mod tests {
    use mcdns_dns::{OwnerName, display_rdata};
    use proptest::{collection::vec, prelude::*};

    use super::*;

    fn query_name(name: &OwnerName) -> QueryName {
        let mut read = QueryName::new();
        read.read(name.as_wire()).expect("a name");
        read
    }

    #[test]
    fn nsec_records_match_the_rfc_examples() {
        let shown = |name: &str, types: &[RecordType]| {
            let name = query_name(&name.parse().expect("a name"));
            display_rdata(RecordType::NSEC, &nsec_data(&name, 1, types.to_vec()))
        };
        assert_eq!(shown("a.example.com", &[NXNAME]), "\\000.a.example.com. RRSIG NSEC NXNAME");
        assert_eq!(shown("sub.example.com", &[RecordType::NS]), "sub\\000.example.com. NS RRSIG NSEC");
        assert_eq!(shown("a.example.com", &[RecordType(257), RecordType::A]), "\\000.a.example.com. A RRSIG NSEC CAA");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

        #[test]
        fn the_next_name_is_valid_and_follows_the_name(
            labels in vec(vec(prop_oneof![Just(b'@'), Just(0xff), Just(b'z')], 59..=63), 1..5),
        ) {
            let apex: OwnerName = "example".parse().expect("a name");
            let name = labels.iter().fold(apex.clone(), |name, label| name.child(label).unwrap_or(name));
            let next = next_after_subtree(&query_name(&name), name.label_count() - 1);
            let parsed = OwnerName::from_wire(&next).expect("a valid name");
            prop_assert_eq!(parsed.as_wire(), &next[..]);
            prop_assert!(parsed == apex || parsed > name && !parsed.is_below(&name) && parsed.is_below(&apex));
        }
    }
}
