//! RRsets at the size limit, as `dig` receives them.

use std::{net::Ipv4Addr, sync::Arc};

use mcdns_dns::Rrset;
use mcdns_serve::{Algorithm, CookieSecrets, Key, KeyRing, Listener, Policy, PolicyStore, Server, SnapshotStore};
use mcdns_zone::Entry;
use rstest::rstest;
use support::process::{run, tool};

use crate::{
    fixtures::{
        large_rrsets::{LIMIT, addresses, text, zone_with},
        transfers::{open_policy, publish},
    },
    support::name,
};

const KEY: &str = "hmac-sha256:transfer-key:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";

fn dig(server: &Server, question: &str) -> String {
    let port = server.addresses()[0].port().to_string();
    run(tool("dig").args(["-r", "@127.0.0.1", "-p", &port, "+tcp", "+time=60"]).args(question.split(' '))).stdout
}

#[rstest]
#[case::one_record(text(LIMIT))]
#[case::many_records(addresses(LIMIT / 16))]
fn the_largest_rrset_is_served_and_transferred_completely(#[case] rrset: Rrset) {
    let (record_type, count) = (rrset.record_type.to_string(), rrset.data().len());
    // The other records make the zone longer than the difference, so that IXFR is incremental.
    let store = Arc::new(SnapshotStore::new(zone_with(&["a", "b", "c", "d", "e"], &text(LIMIT)).expect("a zone")));
    publish(&store, [(name("big.example.com"), Some(Entry::fixed(vec![rrset])))].into());

    let key = Key::new(name("transfer-key"), Algorithm::HmacSha256, &b"0123456789abcdef0123456789abcdef"[..]);
    let cookies = Some(CookieSecrets { current: [7; 16], other: None });
    let policy = PolicyStore::new(Policy { keys: KeyRing::new([key]), cookies, ..open_policy() });
    let server = Server::bind(&[Listener::plain((Ipv4Addr::LOCALHOST, 0).into())], 1, &store, &policy).expect("a port");

    let records = |output: &str| output.lines().filter(|line| line.starts_with("big.example.com.")).count();
    for options in ["+cookie", "+nocookie", "+noedns"] {
        let output = dig(&server, &format!("big.example.com {record_type} {options}"));
        assert_eq!(records(&output), count, "{options}: {output:.600}");
    }
    let signed = dig(&server, &format!("big.example.com {record_type} -y {KEY}"));
    assert!(records(&signed) == 0 && signed.contains(" tc "), "no room for a signature: {signed:.600}");

    for (transfer, soas) in [("AXFR", 2), ("IXFR=1", 4)] {
        for signature in [String::new(), format!(" -y {KEY}")] {
            let output = dig(&server, &format!("example.com {transfer}{signature}"));
            let comments: Vec<_> = output.lines().filter(|line| line.starts_with(';')).collect();
            assert_eq!((records(&output), output.matches("\tSOA\t").count()), (count, soas), "{comments:#?}");
            assert!(
                output.contains("XFR size") && !output.contains("verify") && !output.contains("WARNING"),
                "{comments:#?}"
            );
        }
    }
}
