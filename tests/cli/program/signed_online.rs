//! Zones that are signed online, and a query for every kind of answer.
//!
//! ```text
//!   mcdns run    example.com         signed online: the demo federation and static records
//!                child.example.com   signed online
//!                plain.example.com   unsigned
//!                example.org         unsigned, outside the trust anchor
//!   mcdns serve  far.example.com     a signed master file, with a DS in the parent
//!                open.example.com    unsigned
//! ```

use std::{fmt::Write as _, net::SocketAddr};

use super::{
    Program,
    dnssec::{
        OfflineSigner,
        Security::{self, Insecure, Secure},
        Unbound,
    },
    site::{ADMIN_GRANT, APEX, Site, master_file},
};

const STATIC: &str = r#"
@ MX 10 Mail
@ TXT "apex"
mail A 192.0.2.25
mail AAAA 2001:db8::25
UPPER 172800 TXT "Mixed Case" "two strings"
UPPER 300 MX 20 MAIL.Example.COM.
UPPER 300 MX 10 b.example.org.
pointer PTR My\032Printer.Example.COM.
_sip._tcp SRV 1 2 5060 Mail
secure HTTPS 1 Mail.Example.COM. alpn=h2
secure CAA 0 issue "ca.example"
secure NAPTR 10 20 "S" "SIP+D2T" "" _SIP._tcp.Example.COM.
secure RP Admin.Example.COM. Upper.Example.COM.
secure KX 1 Mail.Example.COM.
secure AFSDB 1 Mail.Example.COM.
secure TYPE65400 \# 2 4142
*.wild TXT "wild"
*.wild MX 10 mail
*.walias CNAME Mail
leaf.empty.ent A 192.0.2.2
old DNAME New
old TXT "beside the DNAME"
www.new A 192.0.2.3
alias CNAME MAIL
dangling CNAME missing
to-dname CNAME www.old
to-child CNAME www.child
to-plain CNAME www.plain
to-plain-missing CNAME missing.plain
to-org CNAME www.example.org.
to-far CNAME www.far
to-open CNAME www.open
far NS ns1.far
ns1.far A 127.0.0.1
open NS ns1.open
ns1.open A 127.0.0.1
"#;
const OTHER: &str = "www A 192.0.2.4\nback CNAME mail.example.com.\nlost CNAME missing.example.com.\n";

const STEERING: &str = "\
apiVersion: mcdns.io/v1alpha1
kind: TrafficPolicy
metadata: {name: web, namespace: shop}
spec:
  targetRefs: [{kind: ServiceDNSRecord, name: web}]
  proximity: {}
---
apiVersion: externaldns.k8s.io/v1alpha1
kind: DNSEndpoint
metadata: {name: app, namespace: shop}
spec:
  endpoints:
    - {dnsName: app.example.com, recordType: CNAME, targets: [mail.example.com], setIdentifier: blue,
       providerSpecific: [{name: aws/weight, value: '1'}]}
    - {dnsName: app.example.com, recordType: CNAME, targets: [www.example.com], setIdentifier: green,
       providerSpecific: [{name: aws/weight, value: '1'}]}
    - {dnsName: split.example.com, recordType: A, targets: [192.0.2.101], setIdentifier: blue,
       providerSpecific: [{name: aws/weight, value: '1'}]}
    - {dnsName: split.example.com, recordType: A, targets: [192.0.2.102, 192.0.2.103], setIdentifier: green,
       providerSpecific: [{name: aws/weight, value: '1'}]}
    - {dnsName: '*.split.example.com', recordType: A, targets: [192.0.2.104], setIdentifier: blue,
       providerSpecific: [{name: aws/weight, value: '1'}]}
    - {dnsName: '*.split.example.com', recordType: A, targets: [192.0.2.105], setIdentifier: green,
       providerSpecific: [{name: aws/weight, value: '1'}]}
";

/// A query, its validation result, and the types of the RRsets in its answer.
pub(crate) type Case = (&'static str, Security, &'static str);

pub(crate) const CASES: &[Case] = &[
    ("example.com SOA", Secure, "SOA"),
    ("example.com NS", Secure, "NS"),
    ("example.com DNSKEY", Secure, "DNSKEY"),
    ("example.com CDS", Secure, "CDS"),
    ("example.com CDNSKEY", Secure, "CDNSKEY"),
    ("example.com MX", Secure, "MX"),
    ("example.com LOC", Secure, ""),
    // Generated and steered names.
    ("checkout.shop.galactic.svc.example.com A", Secure, "A"),
    ("checkout.shop.galactic.svc.ap-northeast-1a.ap-northeast-1.example.com A", Secure, "CNAME CNAME A"),
    ("checkout.shop.galactic.svc.ap-northeast-1.example.com AAAA", Secure, "CNAME"),
    ("web.shop.galactic.svc.example.com A", Secure, "A"),
    ("web.shop.galactic.svc.example.com AAAA", Secure, ""),
    ("app.example.com A", Secure, "CNAME A"),
    ("split.example.com A", Secure, "A"),
    ("any.split.example.com A", Secure, "A"),
    ("any.shop.example.com A", Secure, "A"),
    // Types and letter case.
    ("MaIl.ExAmPlE.cOm AAAA", Secure, "AAAA"),
    ("upper.example.com TXT", Secure, "TXT"),
    ("upper.example.com MX", Secure, "MX"),
    ("pointer.example.com PTR", Secure, "PTR"),
    ("_sip._tcp.example.com SRV", Secure, "SRV"),
    ("secure.example.com HTTPS", Secure, "HTTPS"),
    ("secure.example.com CAA", Secure, "CAA"),
    ("secure.example.com NAPTR", Secure, "NAPTR"),
    ("secure.example.com RP", Secure, "RP"),
    ("secure.example.com KX", Secure, "KX"),
    ("secure.example.com AFSDB", Secure, "AFSDB"),
    ("secure.example.com TYPE65400", Secure, "TYPE65400"),
    ("www.new.example.com ANY", Secure, "A"),
    ("big.example.com TXT", Secure, "TXT"),
    ("many.example.com MX", Secure, "MX"),
    // Wildcards and aliases.
    ("a.b.wild.example.com TXT", Secure, "TXT"),
    ("a.b.wild.example.com A", Secure, ""),
    ("*.wild.example.com MX", Secure, "MX"),
    ("a.*.wild.example.com TXT", Secure, ""),
    ("a.walias.example.com A", Secure, "CNAME A"),
    ("alias.example.com A", Secure, "CNAME A"),
    ("alias.example.com CNAME", Secure, "CNAME"),
    ("dangling.example.com A", Secure, "CNAME"),
    ("old.example.com DNAME", Secure, "DNAME"),
    ("www.old.example.com A", Secure, "DNAME CNAME A"),
    ("missing.old.example.com A", Secure, "DNAME CNAME"),
    ("to-dname.example.com A", Secure, "CNAME DNAME CNAME A"),
    // Denials.
    ("mail.example.com TXT", Secure, ""),
    ("mail.example.com DS", Secure, ""),
    ("mail.example.com NSEC", Secure, "NSEC"),
    ("empty.ent.example.com A", Secure, ""),
    ("svc.example.com A", Secure, ""),
    ("missing.example.com A", Secure, ""),
    ("a.b.missing.example.com TXT", Secure, ""),
    ("*.missing.example.com A", Secure, ""),
    (r"\000.mail.example.com A", Secure, ""),
    (r"\255\.\@.example.com A", Secure, ""),
    // Other zones of the same server.
    ("child.example.com DS", Secure, "DS"),
    ("www.child.example.com A", Secure, "A"),
    ("missing.child.example.com A", Secure, ""),
    ("to-child.example.com A", Secure, "CNAME A"),
    ("back.child.example.com A", Secure, "CNAME A"),
    ("plain.example.com DS", Secure, ""),
    ("www.plain.example.com A", Insecure, "A"),
    ("to-plain.example.com A", Insecure, "CNAME A"),
    ("to-plain-missing.example.com A", Insecure, "CNAME"),
    ("back.plain.example.com A", Insecure, "CNAME A"),
    ("lost.plain.example.com A", Insecure, "CNAME"),
    ("to-org.example.com A", Insecure, "CNAME A"),
    ("back.example.org A", Insecure, "CNAME A"),
    ("far.example.com DS", Secure, "DS"),
    ("open.example.com DS", Secure, ""),
];

/// Queries that end at the other server.
pub(crate) const DELEGATED: &[Case] = &[
    ("www.far.example.com A", Secure, "A"),
    ("to-far.example.com A", Secure, "CNAME A"),
    ("www.open.example.com A", Insecure, "A"),
    ("to-open.example.com A", Insecure, "CNAME A"),
];

pub(crate) struct Fixture {
    pub(crate) program: Program,
    other: Program,
    pub(crate) anchor: String,
    pub(crate) site: Site,
    _far: OfflineSigner,
}

impl Fixture {
    pub(crate) fn start(algorithm: &str) -> Self {
        let dnssec = format!("dnssec: {{enabled: true, algorithm: {algorithm}, parentServers: ['127.0.0.1:9']}}");
        let site = Site::new(&[
            &format!("{{apex: {APEX}, file: DIR/static, {dnssec}, {ADMIN_GRANT}}}"),
            &format!("{{apex: child.{APEX}, file: DIR/child, {dnssec}}}"),
            "{apex: plain.example.com, file: DIR/plain}",
            "{apex: example.org, file: DIR/org}",
        ]);
        let far = OfflineSigner::new("far.example.com");
        far.sign(&master_file("far.example.com", 1, OTHER), &[]);
        let mut records = format!("{STATIC}{}\n", far.ds);
        for number in 0..200 {
            writeln!(records, "big TXT text-number-{number}").expect("a string");
        }
        // These fit into a datagram only if the names in their RDATA are compressed.
        for number in 0..40 {
            writeln!(records, "many MX {number} mx{number}.Mail").expect("a string");
        }
        site.write("static", &master_file(APEX, 1, &records));
        site.write("federation/host/steering.yaml", STEERING);
        for name in ["child", "plain", "open"] {
            site.write(name, &master_file(&format!("{name}.{APEX}"), 1, OTHER));
        }
        site.write("org", &master_file("example.org", 1, OTHER));
        let (program, other) = (site.start(), Program::serve(&[&far.file, &site.path("open")]));
        Self { anchor: program.ds(APEX), program, other, site, _far: far }
    }

    pub(crate) fn stubs(&self) -> Vec<(&str, SocketAddr)> {
        let own =
            [APEX, "child.example.com", "plain.example.com", "example.org"].map(|apex| (apex, self.program.server));
        [&own[..], &["far.example.com", "open.example.com"].map(|apex| (apex, self.other.server))].concat()
    }

    pub(crate) fn unbound(&self) -> Unbound {
        Unbound::start(&self.anchor, &self.stubs())
    }
}
