//! Nothing is dropped silently: every name and target in the input is served or named in a finding.

use builders::{base_objects, dns_endpoint, domain_for, ingress, ingress_record};
use mcdns_dns::{OwnerName, Rrset, display_rdata};
use proptest::{collection::vec, prelude::*, sample::select};

use crate::federation::{Federation, with_static};

const NAMES: &[&str] = &[
    "example.com",
    "www.example.com",
    "WWW.example.com.",
    "*.example.com",
    "ns1.example.com",
    "static.example.com",
    "alias.example.com",
    "a.sub.example.com",
    "b\u{fc}cher.example.com",
    "a..example.com",
    "www.example.net",
];

/// A type, a target as written and the target as served.
const DATA: &[(&str, &str, &str)] = &[
    ("A", "10.9.0.1", "10.9.0.1"),
    ("A", "10.9.0.2", "10.9.0.2"),
    ("A", "lb.test", "lb.test."),
    ("AAAA", "2001:db8::9", "2001:db8::9"),
    ("CNAME", "a.test", "a.test."),
    ("CNAME", "b.test", "b.test."),
    ("MX", "10 mail.test", "10 mail.test."),
    ("TXT", "text", "\"text\""),
    ("NS", "ns.test", "ns.test."),
    ("BOGUS", "x", "x"),
];

const ROUTING: &[&str] =
    &["", "", "", " | a aws/weight=0", " | b aws/weight=5", " | c aws/failover=SECONDARY", " | alias=true"];

fn is_served(federation: &Federation, name: &str, target: &str) -> bool {
    let Ok(name) = name.parse::<OwnerName>() else { return false };
    let wanted = federation.engine.default_view().wanted_name(&"example.com".parse().expect("a name"), &name);
    let has_target = |rrset: &Rrset| rrset.data().iter().any(|data| display_rdata(rrset.record_type, data) == target);
    !name.to_string().ends_with(".sub.example.com") && wanted.is_some_and(|wanted| wanted.rrsets.iter().any(has_target))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

    #[test]
    fn every_entry_and_host_is_served_or_reported(
        objects in vec((select(&["test", "other"][..]), vec((select(NAMES), select(DATA), 60..62, select(ROUTING)), 1..4)), 0..5),
        hosts in vec(vec(select(NAMES), 1..3), 0..3),
        is_restricted: bool,
    ) {
        let records = ["static.example.com A 10.8.0.1", "alias.example.com CNAME c.test.", "sub.example.com NS ns.test."];
        let mut federation = Federation::with(with_static("example.com", &records));
        federation.load(base_objects("c1 us/us1: -"));
        federation.load(is_restricted.then(|| domain_for("test")).into_iter().collect());
        for (number, (namespace, entries)) in objects.iter().enumerate() {
            let line = |(name, (kind, target, _), ttl, routing): &_| format!("{name} {kind} {ttl} {target}{routing}");
            federation.load(vec![dns_endpoint(namespace, &format!("e{number}"), &entries.iter().map(line).collect::<Vec<_>>())]);
        }
        for (number, hosts) in hosts.iter().enumerate() {
            let (name, mut balancer) = (format!("i{number}"), ingress("c1", &[&format!("10.7.0.{number}")]));
            balancer.key.name = name.as_str().into();
            federation.load(vec![ingress_record(&name, hosts), balancer]);
        }

        let (findings, report) = (federation.engine.inspect().diagnose(), federation.report());
        let about = |object: String| findings.iter().filter(move |finding| finding.object.as_ref() == Some(&object));
        for (number, (namespace, entries)) in objects.iter().enumerate() {
            for (index, (name, (.., target), ..)) in entries.iter().enumerate() {
                let field = Some(format!("spec.endpoints[{index}]"));
                let is_reported = about(format!("DNSEndpoint {namespace}/e{number}")).any(|finding| finding.field == field);
                prop_assert!(is_reported || is_served(&federation, name, target), "e{number}[{index}]\n{report}");
            }
        }
        for (number, hosts) in hosts.iter().enumerate() {
            for host in hosts {
                let name = host.parse::<OwnerName>().map_or_else(|_| (*host).to_owned(), |name| name.to_string());
                let is_reported = about(format!("IngressDNSRecord test/i{number}")).any(|finding| finding.message.contains(&name));
                prop_assert!(is_reported || is_served(&federation, host, &format!("10.7.0.{number}")), "{host}\n{report}");
            }
        }
    }
}
