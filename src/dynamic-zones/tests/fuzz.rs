//! Fuzzes the whole way of an update: listener, signature, handler, rules, storage and engine.

use std::panic::AssertUnwindSafe;

use bolero::{TypeGenerator, produce};
use fuzzing::check;
use mcdns_dns::{RecordType, parse_rdata_text};

use crate::server::{Server, apex, message, name, rcode, record, update};

const NAMES: [&str; 8] = ["a", "b.a", "_acme-challenge", "_acme-challenge.www", "www", "@", "*.wild", "x.child"];
const DATA: [(&str, &str); 12] = [
    ("TXT", "x"),
    ("TXT", "\"\" y"),
    ("A", "192.0.2.1"),
    ("CNAME", "www"),
    ("PTR", "WWW"),
    ("MX", "1 www"),
    ("SRV", "1 2 3 www"),
    ("CAA", "0 issue ca"),
    ("HTTPS", "1 . alpn=h2 port=1"),
    ("NAPTR", "1 2 u a b ."),
    ("TYPE65280", "\\# 2 0102"),
    ("NS", "ns"),
];

#[derive(Debug, TypeGenerator)]
struct Request {
    key: u8,
    prerequisite: Option<Choice>,
    operations: (Choice, Option<Choice>),
    /// Position and value of an octet that is replaced.
    damage: Option<(u16, u8)>,
}

#[derive(Debug, TypeGenerator)]
struct Choice {
    name: u8,
    data: u8,
    form: u8,
    /// For one form, any type with any data.
    raw: (u8, Vec<u8>),
}

impl Choice {
    fn encode(&self, ttl: u32) -> Vec<u8> {
        let owner = name(NAMES[usize::from(self.name) % NAMES.len()]);
        let (record_type, data) = DATA[usize::from(self.data) % DATA.len()];
        let record_type = record_type.parse().expect("a type");
        let data = parse_rdata_text(record_type, data, &apex()).expect("data");
        match self.form % 8 {
            0 => record(&owner, RecordType(self.raw.0.into()), 1, ttl, &self.raw.1),
            1 => record(&owner, RecordType::ANY, 255, 0, &[]),
            2 => record(&owner, record_type, 255, 0, &[]),
            3 => record(&owner, record_type, 254, 0, if ttl == 0 { &[] } else { &data }),
            _ => record(&owner, record_type, 1, ttl, &data),
        }
    }
}

#[test]
fn an_update_changes_only_what_its_key_may_and_nothing_if_it_fails() {
    let server = AssertUnwindSafe(Server::start());
    check!(1_500, produce::<Request>(), |request| {
        let prerequisites: Vec<_> = request.prerequisite.iter().map(|one| one.encode(0)).collect();
        let operations = [&request.operations.0].into_iter().chain(&request.operations.1).map(|one| one.encode(60));
        let mut octets = message(&apex(), &prerequisites, &operations.collect::<Vec<_>>());
        if let Some((position, value)) = request.damage {
            // The identifier and the flags stay, so that it remains an update.
            let position = 4 + usize::from(position) % (octets.len() - 4);
            octets[position] = value;
        }
        let key = [Some("all"), Some("all"), Some("acme"), None][usize::from(request.key) % 4];
        key.inspect(|key| drop(server.sign(key, &mut octets)));
        let (before, serial) = (server.stored(), server.serial());
        let code = rcode(&server.over_tcp(&octets));
        let after = server.stored();

        assert_ne!(code, "SERVFAIL");
        assert!(code != "NOERROR" || key.is_some());
        assert!(code == "NOERROR" || (&after, server.serial()) == (&before, serial), "{code}");
        assert_eq!(
            [("www", RecordType::A), ("*.wild", RecordType::A)].map(|(at, kind)| server.served(at, kind)),
            [2, 1]
        );
        if key == Some("acme") {
            let is_granted = |line: &str| line.starts_with("_acme-challenge") && line.contains(" TXT ");
            let others =
                |all: &str| all.split(", ").filter(|line| line.contains(' ') && !is_granted(line)).collect::<String>();
            assert_eq!(others(&before), others(&after));
        }
        // What was stored can be read again, and a long run starts afresh before it reaches the size limit.
        assert_eq!(server.send("all", update("", "")), "NOERROR");
        if after.len() > 2000 {
            std::fs::write(server.file(), "; no records\n").expect("emptied");
            assert_eq!(server.send("all", update("", "")), "NOERROR");
        }
    });
}
