//! Tests how BIND, Knot and `PowerDNS` handle updates, in cases that the conformance suite does not cover.

use std::{
    net::{Ipv6Addr, SocketAddr, TcpListener},
    sync::Arc,
};

use battery::{TestSite, Wishes, stored_form, wish};
use mcdns_dns::OwnerName;
use mcdns_plan::{Change, CurrentZone, Desired, PlanOptions, plan};
use mcdns_publish::{Applied, Leadership, PublishError, Publisher, apply_changes, lease::record_name};
use rstest::rstest;
use support::{
    primary::{FORBIDDEN, Kind, Options, Primary, SECRET},
    proxy::{CallFault, Proxy},
};
use tokio::sync::watch;

use super::{APEX, keys, manager, name, open};

/// A publisher that plans against its last read of the zone, so that a test can edit the zone between read and write.
pub(super) struct Writer {
    publisher: Arc<dyn Publisher>,
    apex: OwnerName,
    current: CurrentZone,
}

impl Writer {
    pub(super) async fn new(server: SocketAddr, apex: &str) -> Self {
        let (publisher, apex) = (open(server, &manager()), name(apex));
        Self { current: publisher.read(&apex).await.unwrap(), publisher, apex }
    }

    fn plan(&self, lines: &[&str]) -> Vec<Change> {
        let desired = Wishes::of(&self.apex, lines).unwrap().0.into_iter().map(|(owner, wanted)| {
            (owner, Desired::Group { group: stored_form(&*self.publisher, &wanted).unwrap(), reason: String::new() })
        });
        plan("primary", &self.apex, &self.current, &desired.collect(), PlanOptions::default()).changes
    }

    /// Applies one plan, and checks the reported results against a new read.
    pub(super) async fn apply(&mut self, lines: &[&str]) -> Applied {
        let leadership: Arc<dyn Leadership> = Arc::new(watch::channel(true).1);
        let applied = apply_changes(&*self.publisher, &self.apex, &manager(), &leadership, self.plan(lines)).await;
        self.current = self.publisher.read(&self.apex).await.unwrap();
        for (owner, result) in &applied.done {
            let [result, read] = [result.as_ref(), self.current.names.get(owner)]
                .map(|one| one.map(|one| (&one.group, &one.ownership, &one.beside, &one.marks)));
            assert_eq!(result, read);
        }
        applied
    }

    async fn publish(&mut self, lines: &[&str]) {
        let applied = self.apply(lines).await;
        assert!(applied.unknown.is_empty() && self.plan(lines).is_empty(), "{lines:?}: {applied:?}");
    }
}

#[rstest]
#[tokio::test]
async fn a_signed_zone_accepts_every_kind_of_change(#[values(Kind::Bind, Kind::Knot, Kind::PowerDns)] kind: Kind) {
    let foreign = "mixed TXT theirs\nodd TYPE65280 \\# 1 ff\nodd RP a.example.com. b.example.com.";
    let primary = Primary::start_with(kind, &[(APEX, foreign)], Options { signed: true, ..Options::default() });
    let mut writer = Writer::new(primary.address, APEX).await;
    assert_eq!(writer.publisher.limits(&writer.apex).negative_ttl, Some(30));
    let long = format!("www 60 TXT {}", vec!["x".repeat(255); 90].join(" "));
    for lines in [
        &["www 60 A 192.0.2.1", "mixed 60 A 192.0.2.1", "@ 60 A 192.0.2.1"][..],
        &["www 30 A 192.0.2.1"],
        &["www 60 CNAME a.example.com.", "* 60 CNAME a.example.net."],
        &["www 90 CNAME a.example.com.", "* 60 A 192.0.2.1"],
        &["www 90 CNAME b.example.com."],
        &["www 60 AAAA 2001:db8::1", "www 60 CAA 0 issue ca.example", "www 60 HTTPS 1 . alpn=h2", "p 0 PTR A.example."],
        &[&long],
        &[&long.replace('x', "y")],
        &[],
        &["www 60 CNAME a.example.com."],
    ] {
        writer.publish(lines).await;
    }
    let too_long = wish(&writer.apex, &format!("{long} / {}", vec!["y".repeat(255); 9].join(" "))).unwrap();
    assert!(stored_form(&*writer.publisher, &too_long).is_err());
}

#[rstest]
#[tokio::test]
async fn a_concurrent_change_stays_and_blocks_no_other_name(
    #[values(Kind::Bind, Kind::Knot, Kind::PowerDns)] kind: Kind,
) {
    let primary =
        Primary::start_with(kind, &[(APEX, "")], Options { signed: kind == Kind::Knot, ..Options::default() });
    let mut writer = Writer::new(primary.address, APEX).await;
    let first = ["grown", "taken", "text", "rare", "gone"].map(|label| format!("{label} 60 A 192.0.2.1"));
    writer.publish(&first.each_ref().map(String::as_str)).await;
    primary.update(
        APEX,
        "add grown.example.com 60 A 203.0.113.1\n\
         add gone.example.com 60 A 203.0.113.1\n\
         delete _owner-a.taken.example.com TXT\n\
         add _owner-a.taken.example.com 60 TXT heritage=external-dns,external-dns/owner=other\n\
         add text.example.com 60 TXT theirs\n\
         add rare.example.com 60 HINFO pc linux\n\
         add new.example.com 60 HINFO pc linux\n\
         add alias.example.com 60 CNAME example.net.\n\
         add six.example.com 60 AAAA 2001:db8::1\n\
         add _owner-a.marked.example.com 60 CNAME example.net.",
    );
    let others = || {
        let is_other = |line: &String| !["free.", "RRSIG", "_owner-cname.rare."].iter().any(|word| line.contains(word));
        primary.records(APEX).into_iter().filter(is_other).collect::<Vec<_>>()
    };
    let signatures = || primary.data(APEX, "rare.example.com", "RRSIG").len();
    let before = (others(), signatures());
    let addresses = ["grown", "taken", "alias", "six", "marked", "free"].map(|label| format!("{label} 60 A 192.0.2.2"));
    let aliases = ["text", "rare", "new"].map(|label| format!("{label} 60 CNAME example.org."));
    let applied = writer.apply(&addresses.iter().chain(&aliases).map(String::as_str).collect::<Vec<_>>()).await;
    assert_eq!(applied.done.keys().collect::<Vec<_>>(), [&name("free.example.com")], "{applied:?}");
    assert_eq!((others(), signatures()), before);
}

#[rstest]
#[tokio::test]
async fn no_interruption_empties_a_name_that_becomes_a_cname(
    #[values(Kind::Bind, Kind::Knot, Kind::PowerDns)] kind: Kind,
) {
    let primary = Primary::start(kind, &[(APEX, "")]);
    let proxy = Proxy::dns(primary.address);
    let leadership: Arc<dyn Leadership> = Arc::new(watch::channel(true).1);
    for call in 0..5 {
        Writer::new(primary.address, APEX).await.publish(&["rare 60 A 192.0.2.1", "www 60 A 192.0.2.1"]).await;
        proxy.cancel_faults();
        let writer = Writer::new(proxy.address, APEX).await;
        primary.update(APEX, "add rare.example.com 60 HINFO pc linux");
        proxy.fail(call, CallFault::Cut(0));
        let aliases = ["rare 60 CNAME example.org.", "www 60 CNAME example.org."];
        let _ = apply_changes(&*writer.publisher, &writer.apex, &manager(), &leadership, writer.plan(&aliases)).await;
        assert_eq!(primary.data(APEX, "rare.example.com", "A"), ["192.0.2.1"], "call {call}");

        primary.update(APEX, "delete rare.example.com HINFO");
        Writer::new(primary.address, APEX).await.publish(&aliases).await;
        let records = primary.records(APEX);
        let count = |part| records.iter().filter(|line| line.contains(part)).count();
        assert_eq!((count("CNAME example.org."), count("_owner")), (2, 2), "call {call}: {records:?}");
    }
}

#[rstest]
#[tokio::test]
async fn a_delegation_changes_and_keeps_a_foreign_ds(#[values(Kind::Bind, Kind::Knot, Kind::PowerDns)] kind: Kind) {
    let primary = Primary::start(kind, &[(APEX, "")]);
    let mut writer = Writer::new(primary.address, APEX).await;
    writer.publish(&["sub 60 NS a.sub", "a.sub 60 A 192.0.2.1"]).await;
    primary.update(APEX, &format!("add sub.example.com 60 DS 1 13 2 {}", "AB".repeat(32)));
    assert_eq!(writer.apply(&["a.sub 60 A 192.0.2.1"]).await.unknown.len(), 1);
    assert_eq!(writer.apply(&["a.sub 60 A 192.0.2.1"]).await.refused.len(), 1);
    writer.publish(&["sub 60 NS b.sub", "b.sub 60 AAAA 2001:db8::1"]).await;
    assert_eq!(primary.data(APEX, "sub.example.com", "DS").len(), 1);
    let below = writer.publisher.read(&name("x.sub.example.com")).await;
    assert!(matches!(below, Err(PublishError::NoZone { .. })), "{below:?}");
}

#[rstest]
#[tokio::test]
async fn subdomains_share_a_zone_and_do_not_mistake_a_wildcard_for_their_lease(
    #[values(Kind::Bind, Kind::Knot, Kind::PowerDns)] kind: Kind,
) {
    let lease = record_name(&manager(), &name("d.example.com")).unwrap();
    let lines = format!("*.a TXT theirs\n*.b CNAME example.net.\n*.c CNAME loop.c\n{lease}. CNAME example.net.");
    let primary = Primary::start(kind, &[(APEX, &lines)]);
    for (label, servers) in [("a", &[][..]), ("b", &["one"]), ("c", &["one"]), ("d", &["one"])] {
        let apex = name(&format!("{label}.{APEX}"));
        let mut site = TestSite::new(open(primary.address, &manager()), manager(), apex.clone(), "one", servers);
        site.run(1).await;
        let step = site.publish(&Wishes::of(&apex, &["www 60 A 192.0.2.1"]).unwrap()).await;
        assert_eq!(step.done, usize::from(label != "d"), "{label}: {step:?}, {:?}", site.lease);
    }
    assert_eq!(primary.records(APEX).iter().filter(|line| line.starts_with("www.")).count(), 3);
}

#[tokio::test]
async fn refused_and_ignored_names_block_no_other() {
    let shared = "_owner-a.www TXT heritage=external-dns,external-dns/owner=prod\n_owner-a.www TXT theirs";
    let primary = Primary::start(Kind::Bind, &[(APEX, &format!("old DNAME example.net.\nwww A 192.0.2.9\n{shared}"))]);
    let mut writer = Writer::new(primary.address, APEX).await;
    let (forbidden, ds) = (format!("{FORBIDDEN} 60 A 192.0.2.1"), format!("uncut 60 DS 1 13 2 {}", "AB".repeat(32)));
    let applied = writer.apply(&[&forbidden, &ds, "a.old 60 A 192.0.2.1", "www 60 A 192.0.2.1"]).await;
    assert!(applied.refused[&name("forbidden.example.com")].contains("REFUSED"), "{applied:?}");

    assert_eq!(applied.done.keys().collect::<Vec<_>>(), [&name("www.example.com")], "{applied:?}");
    assert_eq!(primary.data(APEX, "_owner-a.www.example.com", "TXT").len(), 2);
}

#[tokio::test]
async fn a_child_zone_is_found_over_ipv6() {
    // Some containers have no IPv6, and then use IPv4.
    let address = SocketAddr::from((Ipv6Addr::LOCALHOST, support::free_address().port()));
    let options = Options { address: TcpListener::bind(address).is_ok().then_some(address), ..Options::default() };
    let primary = Primary::start_with(Kind::Knot, &[(APEX, ""), ("sub.example.com", "")], options);
    let mut writer = Writer::new(primary.address, "sub.example.com").await;
    writer.publish(&["www 60 A 192.0.2.1"]).await;
    assert_eq!(writer.publisher.servers(&writer.apex).await, Ok(Some(vec![name("ns.sub.example.com")])));
    assert_ne!(writer.publisher.store(&writer.apex).await, writer.publisher.store(&name(APEX)).await);
}

#[rstest]
#[tokio::test]
async fn a_zone_holds_one_view_until_its_claim_is_deleted(
    #[values(Kind::Bind, Kind::Knot, Kind::PowerDns)] kind: Kind,
) {
    let server = Primary::start(kind, &[(APEX, "* TXT wild")]);
    let writer = async |view: &str| {
        let (view, keys) = (mcdns_rfc2136::View { name: view, others: Vec::new() }, keys("hmac-sha256", SECRET));
        let publisher =
            mcdns_rfc2136::publisher("primary", &[], &manager(), &server.section(), keys, Some(&view)).unwrap();
        Writer { current: publisher.read(&name(APEX)).await.unwrap(), publisher, apex: name(APEX) }
    };
    let leadership: Arc<dyn Leadership> = Arc::new(watch::channel(true).1);
    let writes = async |writer: &Writer, line: &str| {
        let before = server.records(APEX);
        let _ = apply_changes(&*writer.publisher, &writer.apex, &manager(), &leadership, writer.plan(&[line])).await;
        server.records(APEX) != before
    };
    let (public, other_site, internal) = (writer("public").await, writer("public").await, writer("internal").await);
    assert!(writes(&public, "a 60 A 192.0.2.1").await && writes(&other_site, "b 60 A 192.0.2.2").await);
    assert!(!writes(&internal, "c 60 A 10.0.0.1").await);
    let claim = "_mcdns-lease-6754af96-view.example.com";
    assert!(internal.publisher.read(&name(APEX)).await.unwrap_err().to_string().contains(claim));
    let without_view = open(server.address, &manager()).read(&name(APEX)).await;
    assert!(without_view.unwrap_err().to_string().contains("this publisher has none"));

    server.update(APEX, &format!("update delete {claim} TXT"));
    assert!(writes(&internal, "c 60 A 10.0.0.1").await);
    assert!(!writes(&public, "d 60 A 192.0.2.3").await);
}
