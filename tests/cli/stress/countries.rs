//! mcdns and gdnsd give the same answers by country, with a database of the whole Internet.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by a panic")]

use std::{
    collections::BTreeMap,
    fs,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use hickory_proto::op::Message;
use support::{countries, free_address, random::Rng};

use crate::program::{Program, Scratch, replace, site::start_server, text, tool};

const NAME: &str = "web.shop.galactic.svc.example.com";
const SUBNETS: usize = 100_000;

const POLICY: &str = "\
apiVersion: mcdns.io/v1alpha1
kind: TrafficPolicy
metadata: {name: web, namespace: shop}
spec:
  targetRefs: [{kind: ServiceDNSRecord, name: web}]
  externalTargets:
    - {name: a, addresses: [203.0.113.1]}
    - {name: b, addresses: [203.0.113.2]}
    - {name: c, addresses: [203.0.113.3]}
    - {name: d, addresses: [203.0.113.4]}
  failover: {tiers: [{clusters: [d]}]}
  clientRules:
    - {name: a, match: {continents: [AS, OC], countries: [DE]}, to: {clusters: [a]}}
    - {name: b, match: {continents: [SA], countries: [FR, IN, US]}, to: {clusters: [b]}, whenDown: Stay}
    - {name: c, match: {continents: [EU], networks: [8.0.0.0/7, '2400::/16']}, to: {clusters: [c]}}
";

const PLUGIN: &str = "
maps => { clients => {
  geoip2_db => \"DATABASE\"
  datacenters => [d, a, b, c]
  nets => { 8.0.0.0/7 => [c], \"2400::/16\" => [c] }
  map => {
    AS => { default => [a], IN => [b] }
    EU => { default => [c], DE => [a], FR => [b] }
    NA => { US => [b] }
    OC => [a]
    SA => [b]
  }
} }
resources => { web => {
  map => clients
  dcmap => { a => 203.0.113.1, b => 203.0.113.2, c => 203.0.113.3, d => 203.0.113.4 }
} }
";

/// Returns the address that a server gives to the /24 or /56 of a client.
fn ask(socket: &UdpSocket, server: SocketAddr, client: IpAddr) -> IpAddr {
    let (family, octets) = match client {
        IpAddr::V4(address) => (1, address.octets()[..3].to_vec()),
        IpAddr::V6(address) => (2, address.octets()[..7].to_vec()),
    };
    let length = u8::try_from(octets.len()).unwrap();
    let mut query = vec![0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 1];
    for label in NAME.split('.') {
        query.push(u8::try_from(label.len()).unwrap());
        query.extend(label.bytes());
    }
    query.extend([0, 0, 1, 0, 1]);
    query.extend([0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 8 + length, 0, 8, 0, 4 + length, 0, family, 8 * length, 0]);
    query.extend(octets);
    socket.send_to(&query, server).unwrap();
    let mut reply = [0; 512];
    let size = socket.recv(&mut reply).expect("an answer");
    let answers = Message::from_vec(&reply[..size]).expect("a message").answers;
    let [only] = &answers[..] else { panic!("{server} answers {client} with {answers:?}") };
    only.data.ip_addr().expect("an address")
}

/// Returns a random address in a network, or else any IPv4 address.
fn random_client(random: &mut Rng, network: IpAddr, length: u8) -> IpAddr {
    let bits = (0..8).fold(0_u128, |bits, _| bits << 16 | u128::try_from(random.below(1 << 16)).unwrap());
    let low = u32::try_from(bits >> 96).unwrap();
    match network {
        _ if random.below(4) == 0 => Ipv4Addr::from(low).into(),
        IpAddr::V4(first) => Ipv4Addr::from(first.to_bits() | low.checked_shr(length.into()).unwrap_or(0)).into(),
        IpAddr::V6(first) => Ipv6Addr::from(first.to_bits() | bits.checked_shr(length.into()).unwrap_or(0)).into(),
    }
}

#[test]
fn mcdns_and_gdnsd_agree_on_every_subnet() {
    let scratch = Scratch::new();
    let database = scratch.path("countries.mmdb");
    let networks = countries::real_networks();
    assert!(networks.len() > 300_000);
    countries::write_database(&database, &networks);

    let directory = scratch.copy_of("deploy/demo/two-regions");
    let settings = scratch.path("settings.yaml");
    fs::write(directory.join("host/policy.yaml"), POLICY).unwrap();
    replace(&settings, &format!("version: 1\nclients: {{geoipDatabase: {}}}\n", text(&database)));
    let mcdns = Program::run_with(&[text(&directory), "--settings", text(&settings)]);

    countries::provide_gdnsd();
    let home = scratch.path("gdnsd");
    let gdnsd = free_address();
    fs::create_dir_all(home.join("zones")).unwrap();
    let zone =
        format!("@ SOA ns1 hostmaster 1 3600 600 604800 30\n@ NS ns1\nns1 A 127.0.0.1\n{NAME}. DYNA geoip!web\n");
    fs::write(home.join("zones/example.com"), zone).unwrap();
    let options = format!("listen => \"{gdnsd}\", run_dir => \"{0}/run\", state_dir => \"{0}/state\"", text(&home));
    let plugin = PLUGIN.replace("DATABASE", text(&database));
    fs::write(home.join("config"), format!("options => {{ {options} }}\nplugins => {{ geoip => {{ {plugin} }} }}\n"))
        .unwrap();
    let _gdnsd = start_server(tool("gdnsd").args(["-c", text(&home), "start"]), &scratch.path("gdnsd.log"), gdnsd);

    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    let mut random = Rng::from_env();
    let mut counts = BTreeMap::<_, usize>::new();
    for _ in 0..SUBNETS {
        let (network, _) = *random.choose(&networks);
        let client = random_client(&mut random, network.addr(), network.prefix_len());
        // gdnsd locates 6to4 clients by the IPv4 address in theirs.
        if matches!(client, IpAddr::V6(address) if address.segments()[0] == 0x2002) {
            continue;
        }
        let answer = ask(&socket, mcdns.server, client);
        assert_eq!(answer, ask(&socket, gdnsd, client), "{client}");
        *counts.entry((client.is_ipv6(), answer)).or_default() += 1;
    }
    assert!(counts.len() == 8 && counts.values().all(|count| *count > 100), "{counts:?}");
}
