//! Zone transfers to dig and kdig.

use std::net::{Ipv4Addr, SocketAddr};

use mcdns_serve::{AccessList, AccessRule, Algorithm, Key, KeyRing, Listener, Policy, PolicyStore, Server, ZonePolicy};
use support::process::{run, tool};

use crate::{
    fixtures::transfers::{APEX, large, open_policy, publish_text},
    support::name,
};

#[test]
fn dig_and_kdig_accept_axfr_and_ixfr_with_and_without_tsig() {
    let store = large(3_000);
    let key = Key::new(name("transfer-key"), Algorithm::HmacSha256, *b"0123456789abcdef0123456789abcdef");
    let rules = vec![AccessRule { networks: Vec::new(), keys: vec![name("transfer-key")] }];
    let signed = ZonePolicy { transfer: AccessList::new(rules), notify: Vec::new() };
    let by_key = Policy { other_zones: signed, keys: KeyRing::new([key]), ..Policy::default() };
    let listener = [Listener::plain(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))];
    let policies = PolicyStore::new(open_policy());
    let server = Server::bind(&listener, 1, &store, &policies).expect("a free port");
    let port = server.addresses()[0].port().to_string();
    publish_text(&store, "new A 192.0.2.9", &[]);
    let resolve =
        |program: &str, arguments: &[&str]| run(tool(program).args(["@127.0.0.1", "-p", &port]).args(arguments)).stdout;
    let count = |program: &str, arguments: &[&str]| {
        let text = resolve(program, arguments);
        assert!(!text.contains("failed") && !text.contains("WARNING"), "{program} {arguments:?}: {text}");
        text.lines().filter(|line| !line.is_empty() && !line.starts_with(';')).count()
    };
    let secret = "hmac-sha256:transfer-key:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";
    let zone_records = 3_000 + 2 + 1 + 2;
    assert_eq!(count("dig", &[APEX, "AXFR"]), zone_records);
    assert_eq!(count("kdig", &[APEX, "AXFR"]), zone_records);
    assert_eq!(count("dig", &[APEX, "IXFR=2"]), 5);
    assert_eq!(count("kdig", &["+tcp", APEX, "IXFR=2"]), 5);
    assert_eq!(count("dig", &["+notcp", APEX, "IXFR=2"]), 5);
    policies.store(by_key);
    // Each of the many messages is signed over the one before; dig and kdig verify them all.
    assert!(count("dig", &["-y", secret, APEX, "AXFR"]) > zone_records + 2, "and a TSIG record for each message");
    assert!(count("kdig", &["-y", secret, APEX, "AXFR"]) >= zone_records);
    assert!(count("dig", &["-y", secret, APEX, "IXFR=2"]) >= 5);
    assert!(resolve("dig", &[APEX, "AXFR"]).contains("Transfer failed"));
}
