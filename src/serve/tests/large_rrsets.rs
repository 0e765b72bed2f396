//! RRsets at the size limit.

use mcdns_dns::Rrset;
use mcdns_serve::Transport;
use rstest::rstest;

use crate::{
    fixtures::large_rrsets::{LIMIT, addresses, text, zone_with},
    support::{query, respond},
};

#[rstest]
#[case::one_record(text(LIMIT))]
#[case::many_records(addresses(LIMIT / 16))]
fn the_largest_rrset_is_truncated_over_udp(#[case] rrset: Rrset) {
    let (zone, record_type) = (zone_with(&["big"], &rrset).expect("a zone"), rrset.record_type.to_string());
    let truncated = respond(&zone, &query("big.example.com", &record_type), Transport::Udp).expect("an answer");
    assert_eq!((truncated[2] & 2, &truncated[6..8]), (2, &[0, 0][..]), "TC and no record over UDP");
}

#[rstest]
#[case(text(LIMIT + 1))]
#[case(addresses(LIMIT / 16 + 1))]
fn a_larger_rrset_is_refused_with_the_limit(#[case] rrset: Rrset) {
    let error = zone_with(&["big"], &rrset).expect_err("too large");
    assert!(error.to_string().contains(&format!("at most {LIMIT} fit")), "{error}");
}
