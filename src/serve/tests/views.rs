//! Tests the per-cluster views of the Multi-Cluster Services zone `clusterset.local`.
//!
//! Each cluster imports a Service under its own address. The source address of a query identifies the client's cluster,
//! and so selects the version of the zone (the *view*) that answers.

use std::{net::SocketAddr, sync::Arc};

use mcdns_engine::{Engine, Setup};
use mcdns_model::{
    ObjectKey, Observation, Resource, ResourceKind,
    discovery::{ClusterSetOptions, DiscoveryOptions, ImportedPort, McsFact, SourceKind},
};
use mcdns_serve::{Client, Policy, Responder, Transport};
use mcdns_zone::{
    Patch, Snapshot,
    clients::{ClientNetwork, ClientOptions},
};

use crate::support::{lines, name, query, reply, show, with_edns, zone};

const WEB: &str = "web.shop.svc.clusterset.local";
/// The cluster with index N has the clients in 10.N.0.0/16, and the address 192.0.2.N.
const CLUSTERS: [&str; 3] = ["ohio", "paris", "tokyo"];
/// A client subnet option for 10.1.0.0/24, and the same after an NSID option, which forces the responder's slow path.
const SUBNET: [u8; 11] = [0, 8, 0, 7, 0, 1, 24, 0, 10, 1, 0];
const NSID_AND_SUBNET: [u8; 15] = [0, 3, 0, 0, 0, 8, 0, 7, 0, 1, 24, 0, 10, 1, 0];

/// Builds a snapshot in which only the clusters in `read` have listed their `ServiceImport` objects completely. Clients
/// outside all clusters get the view of `ohio`.
fn served(read: &[&str]) -> Snapshot {
    let cluster_set = Some(ClusterSetOptions { zone: name("clusterset.local"), cluster: "ohio".into() });
    let options = DiscoveryOptions { sources: [SourceKind::ClusterSet].into(), cluster_set, ..Default::default() };
    let mut engine = Engine::new(Setup { discovery: options, ..Setup::default() });
    let mut networks = Vec::new();
    for (index, cluster) in (0..).zip(CLUSTERS) {
        let key = ObjectKey::host(ResourceKind::Cluster, &engine.facts().options().system_namespace, cluster);
        engine.step(&[Observation::new(key, Resource::Cluster(Box::default()))], None);
        let ports = vec![ImportedPort { name: "http".into(), protocol: "TCP".into(), number: 80 }];
        let import = McsFact::ClusterSetIp { addresses: vec![[192, 0, 2, index].into()], ports };
        let key = ObjectKey::member(&cluster.into(), ResourceKind::ServiceImport, "shop", "web");
        engine.step(&[Observation::new(key, Resource::Mcs(import.into()))], None);
        if read.contains(&cluster) {
            engine.step(&[Observation::imports_listed(&cluster.into())], None);
        }
        let cidr = format!("10.{index}.0.0/16").parse().expect("a network");
        networks.push(ClientNetwork { cidr, cluster: Some(cluster.into()), region: None, availability_zone: None });
    }
    let clients = engine.facts().client_map(&ClientOptions { networks, ..ClientOptions::default() }, None);
    let zones = [zone("example.com", &format!("www CNAME {WEB}."))].into();
    let patch = Patch { zones, ..Default::default() };
    let view = engine.default_view();
    let snapshot = view.snapshot().apply(&patch).expect("a good patch").with_clients(Arc::new(clients));
    view.unread_cluster_set().into_iter().fold(snapshot, |snapshot, unread| snapshot.with_other(unread))
}

fn from(address: &str) -> Client {
    Client { address: SocketAddr::new(address.parse().expect("an address"), 5353), transport: Transport::Udp }
}

fn answer(snapshot: &Snapshot, source: &str, request: &[u8]) -> Vec<u8> {
    let mut responder = Responder::default();
    reply(responder.respond(snapshot, &Policy::default(), request, &from(source))).expect("an answer").octets.to_vec()
}

fn resolve(snapshot: &Snapshot, source: &str, qname: &str, record_type: &str) -> String {
    show(&answer(snapshot, source, &query(qname, record_type)))
}

fn address(last: u8) -> String {
    format!("NOERROR aa\nanswer {WEB}. 5 A 192.0.2.{last}")
}

#[test]
fn a_client_gets_the_view_of_its_cluster_in_every_section() {
    let snapshot = served(&["ohio", "paris"]);
    for (source, last) in [("10.0.0.1", 0), ("203.0.113.1", 0), ("10.1.0.1", 1), ("::ffff:10.1.0.1", 1)] {
        assert_eq!(resolve(&snapshot, source, WEB, "A"), address(last), "{source}");
        let expected = format!(
            "NOERROR aa
            answer {WEB}. 5 SRV 0 100 80 {WEB}.
            additional {WEB}. 5 A 192.0.2.{last}"
        );
        assert_eq!(resolve(&snapshot, source, WEB, "SRV"), lines(&expected));
        assert!(resolve(&snapshot, source, "www.example.com", "A").ends_with(&format!("A 192.0.2.{last}")));
        let denial = "NXDOMAIN aa
            authority clusterset.local. 5 SOA ns1.clusterset.local. hostmaster.clusterset.local. 1 3600 600 604800 5";
        assert_eq!(resolve(&snapshot, source, "db.shop.svc.clusterset.local", "A"), lines(denial));
    }
}

#[test]
fn a_client_subnet_selects_no_view_and_has_scope_0() {
    let snapshot = served(&["ohio", "paris"]);
    for options in [&SUBNET[..], &NSID_AND_SUBNET] {
        let request = with_edns(query(WEB, "A"), 1232, 0, 0, options);
        for (source, last) in [("10.0.0.1", 0), ("10.1.7.1", 1)] {
            let octets = answer(&snapshot, source, &request);
            assert_eq!(show(&octets), address(last));
            assert!(octets.ends_with(&SUBNET), "{octets:?}");
        }
    }
}

#[test]
fn a_view_that_has_not_been_read_fails_and_leaves_the_others() {
    let snapshot = served(&["ohio", "paris"]);
    assert_eq!(resolve(&snapshot, "10.2.0.1", WEB, "A"), "SERVFAIL");
    assert!(resolve(&snapshot, "10.2.0.1", "dns-version.clusterset.local", "TXT").starts_with("NOERROR"));
    let snapshot = served(&["paris"]);
    assert_eq!(resolve(&snapshot, "10.1.0.1", WEB, "A"), address(1));
    for source in ["10.0.0.1", "10.2.0.1", "203.0.113.1"] {
        assert!(resolve(&snapshot, source, WEB, "A").starts_with("SERVFAIL"), "{source}");
    }
}

#[test]
fn an_answer_from_a_view_allocates_nothing() {
    let (snapshot, mut responder, policy) = (served(&["ohio", "paris"]), Responder::default(), Policy::default());
    let requests = [query(WEB, "A"), query(WEB, "SRV"), query("db.shop.svc.clusterset.local", "A")];
    let clients = ["10.0.0.1", "10.1.0.1", "10.2.0.1"].map(from);
    let counted = allocation_counter::measure(|| {
        for (request, client) in requests.iter().flat_map(|request| clients.iter().map(move |one| (request, one))) {
            assert!(reply(responder.respond(&snapshot, &policy, request, client)).is_some());
        }
    });
    assert_eq!(counted.count_total, 0, "{counted:?}");
}
