//! A replicated zone with an internal and a public view.

use mcdns_dns::RecordType;
use mcdns_engine::{Input, NameServer, Options, Setup, ZoneOptions};
use mcdns_model::{view::View, zone_serial::PublishedSerial};
use mcdns_serve::{AccessList, Answer, Client, Policy, Responder, Transport};

use super::*;

const NOW: Timestamp = Timestamp(1_800_000_000_000);
const SERVFAIL: u8 = 2;
const NXDOMAIN: u8 = 3;

struct Replica {
    engine: Engine,
    catalog: Catalog,
}

fn name(text: &str) -> OwnerName {
    text.parse().unwrap()
}

/// The internal and the public address of the name server in one version of the zone.
fn addresses(version: u8) -> [[u8; 4]; 2] {
    [[10, 9, 8, version], [192, 0, 2, version]]
}

fn options(version: u8) -> Options {
    let server = NameServer { name: name("ns.example.com"), addresses: addresses(version).map(Into::into).into() };
    let zone = ZoneOptions { name_servers: vec![server], ..ZoneOptions::new(name("example.com")) };
    Options { zones: vec![zone], ..Options::default() }
}

impl Replica {
    fn new(internal_clients: &str) -> Self {
        let list = |range: &str| Some(vec![range.parse().unwrap()]);
        let views = [
            View { name: "internal".into(), clients: list(internal_clients), addresses: list("private") },
            View { name: "public".into(), clients: None, addresses: list("public") },
        ];
        let mut this = Self {
            engine: Engine::new(Setup { options: options(1), views: views.into(), ..Setup::default() }),
            catalog: Catalog::new(Arc::default(), true),
        };
        this.commit(|engine| engine.step(&[builders::domain("d", "example.com")], Some(NOW)));
        this
    }

    fn commit(&mut self, change: impl FnOnce(&mut Engine) -> Update) {
        assert!(!self.catalog.lags(&self.engine));
        let mut update = change(&mut self.engine);
        self.catalog.commit_update(&mut self.engine, &mut update, false, NOW).unwrap();
    }

    fn propose(&mut self, seconds: i64) -> PublishedSerial {
        self.catalog.take_due_annotations(&self.engine, Timestamp(NOW.0 + 1000 * seconds))[0].1
    }

    fn see(&mut self, published: PublishedSerial) {
        self.catalog.see_annotations(&mut self.engine, vec![("d".to_owned(), Some(published))], NOW).unwrap();
    }

    /// The first message of the responses to 127.0.0.1 and to 127.0.0.2.
    fn ask(&self, owner: &str, record_type: RecordType) -> [Vec<u8>; 2] {
        let header = [0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        let request = [&header[..], name(owner).as_wire(), &record_type.0.to_be_bytes(), &[0, 1]].concat();
        let (store, mut policy) = (self.catalog.store(), Policy::default());
        policy.other_zones.transfer = AccessList::loopback();
        let mut responder = Responder::default().with_transfers(Arc::clone(store.transfers()));
        [1, 2].map(|last| {
            let client = Client { address: ([127, 0, 0, last], 5353).into(), transport: Transport::Tcp };
            let mut message = Vec::new();
            match responder.respond(&store.load(), &policy, &request, &client) {
                Answer::Message(reply) => message.extend(reply.octets),
                Answer::Transfer(mut transfer) => _ = transfer.next_message(&mut message),
                Answer::Silence => {}
            }
            message
        })
    }

    fn rcodes(&self, owner: &str, record_type: RecordType) -> [u8; 2] {
        self.ask(owner, record_type).map(|message| message[3] & 15)
    }

    /// Asserts that each client gets its own address of this version, and no other.
    #[track_caller]
    fn assert_version(&self, record_type: RecordType, version: u8) {
        for (message, expected) in self.ask("example.com", record_type).iter().zip(addresses(version)) {
            let found = (1..=2).flat_map(addresses).filter(|address| message.windows(4).any(|part| part == address));
            assert_eq!(found.collect::<Vec<_>>(), [expected]);
        }
    }
}

#[test]
fn each_view_transfers_its_part_of_the_published_generation() {
    let mut replica = Replica::new("127.0.0.1");
    assert_eq!(replica.rcodes("example.com", RecordType::AXFR), [SERVFAIL; 2]);
    let first = replica.propose(0);
    replica.commit(|engine| engine.step(Input::Options(options(2)), Some(NOW)));
    replica.see(first);
    replica.assert_version(RecordType::NS, 2);
    replica.assert_version(RecordType::AXFR, 1);
    let second = replica.propose(1);
    replica.see(second);
    replica.assert_version(RecordType::AXFR, 2);
    let (store, apex) = (replica.catalog.store(), name("example.com"));
    assert_eq!(store.transfers().between(&apex, first.serial, second.serial), None);
    for view in ["internal", "public"] {
        assert_eq!(store.load().in_view(view).unwrap().zone(&apex).unwrap().soa().serial, second.serial);
    }
}

#[test]
fn only_replicas_with_equal_views_share_a_generation() {
    let published = Replica::new("127.0.0.1").propose(0);
    let [mut equal, mut other] = ["127.0.0.1", "127.0.0.2"].map(Replica::new);
    equal.see(published);
    equal.assert_version(RecordType::AXFR, 1);
    other.see(published);
    assert_eq!(other.rcodes("example.com", RecordType::AXFR), [SERVFAIL; 2]);
    assert!(other.propose(0).serial > published.serial);
}

#[test]
fn guards_and_rotation_apply_in_every_view() {
    let mut replica = Replica::new("127.0.0.1");
    replica.catalog.set_clients(ClientMap::default(), false);
    assert!(!replica.catalog.store().load().in_view("internal").unwrap().rotates_addresses());
    assert_eq!(replica.rcodes("unknown.example.com", RecordType::A), [SERVFAIL; 2]);
    replica.catalog.set_complete(&mut replica.engine);
    assert_eq!(replica.rcodes("unknown.example.com", RecordType::A), [NXDOMAIN; 2]);
}
