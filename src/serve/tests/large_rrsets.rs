//! RRsets at the size limit, as `dig` receives them.

use std::{net::Ipv4Addr, process::Command, sync::Arc};

use mcdns_core::{
    answer::{Entry, Patch, PatchError, Snapshot},
    dns::{RecordType, Rrset},
};
use mcdns_serve::{
    Algorithm, CookieSecrets, Key, KeyRing, Listener, Policy, PolicyStore, Server, SnapshotStore, Transport,
};
use rstest::rstest;

use crate::{
    support::{name, query, respond, zone},
    transfers::{open_policy, publish},
};

/// The octets that an RRset of `big.example.com` may take.
const LIMIT: usize = 65_491;
const KEY: &str = "hmac-sha256:transfer-key:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";

/// One TXT record that takes `octets` in a message.
fn text(octets: usize) -> Rrset {
    let letters = vec![b'x'; octets - 12];
    let strings = letters.chunks(256).flat_map(|chunk| {
        [u8::try_from(chunk.len() - 1).expect("a short string")].into_iter().chain(chunk[1..].iter().copied())
    });
    Rrset::new(RecordType::TXT, 60, vec![strings.collect()])
}

fn addresses(count: usize) -> Rrset {
    let addresses = (0x0a00_0000_u32..).take(count).map(|address| address.to_be_bytes().into());
    Rrset::new(RecordType::A, 60, addresses.collect())
}

fn zone_with(labels: &[&str], rrset: &Rrset) -> Result<Snapshot, PatchError> {
    let (apex, mut patch) = zone("example.com", "@ NS ns1\nns1 A 192.0.2.53");
    for label in labels {
        patch.names.insert(name(&format!("{label}.example.com")), Some(Entry::fixed(vec![rrset.clone()])));
    }
    Snapshot::default().apply(&Patch { zones: [(apex, patch)].into(), ..Patch::default() })
}

fn dig(server: &Server, question: &str) -> String {
    let port = server.addresses()[0].port().to_string();
    let mut command = Command::new("dig");
    command.args(["-r", "@127.0.0.1", "-p", &port, "+tcp", "+time=60"]).args(question.split(' '));
    String::from_utf8(command.output().expect("dig (Debian package bind9-dnsutils)").stdout).expect("text")
}

#[rstest]
#[case::one_record(text(LIMIT))]
#[case::many_records(addresses(LIMIT / 16))]
fn the_largest_rrset_is_served_and_transferred_whole(#[case] rrset: Rrset) {
    let (record_type, count) = (rrset.record_type.to_string(), rrset.data().len());
    // The other records make the zone longer than the difference, so that IXFR is incremental.
    let store = Arc::new(SnapshotStore::new(zone_with(&["a", "b", "c", "d", "e"], &text(LIMIT)).expect("a zone")));
    publish(&store, [(name("big.example.com"), Some(Entry::fixed(vec![rrset])))].into());
    let truncated = respond(&store.load(), &query("big.example.com", &record_type), Transport::Udp).expect("an answer");
    assert_eq!((truncated[2] & 2, &truncated[6..8]), (2, &[0, 0][..]), "TC and no record over UDP");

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

#[rstest]
#[case(text(LIMIT + 1))]
#[case(addresses(LIMIT / 16 + 1))]
fn a_larger_rrset_is_refused_with_the_limit(#[case] rrset: Rrset) {
    let error = zone_with(&["big"], &rrset).expect_err("too large");
    assert!(error.to_string().contains(&format!("at most {LIMIT} fit")), "{error}");
}
