//! Tests that a query visits few keys, even if its name has very many keys below it. Each visited key is one step.

use mcdns_dns::{OwnerName, RecordType, Serial};
use mcdns_skydns::{Keys, LeaseLimits, Prefix, SkyDnsZone};
use mcdns_zone::{Elsewhere, OtherQuestion, OtherZone as _, Part, QueryName, Records, Verdict};

const KEY_COUNT: usize = 100_000;
/// A type that no key has (RFC 8659).
const CAA: RecordType = RecordType(257);
/// Octets of a message over UDP without EDNS (RFC 1035 section 4.2.1), without header.
const UDP_PAYLOAD: usize = 500;

struct NoOtherZones;

impl Elsewhere for NoOtherZones {
    fn look_up(&mut self, _: &[u8], _: RecordType, _: Part, _: &mut Records) -> bool {
        false
    }
}

/// [`KEY_COUNT`] keys below the apex, each with `extra_fields` after its address.
fn many_keys(extra_fields: &str) -> Keys {
    let mut keys = Keys::new(Prefix::default());
    for index in 0..KEY_COUNT {
        let address = format!("10.{}.{}.{}", index >> 16, index >> 8 & 255, index & 255);
        let value = format!(r#"{{"host":"{address}"{extra_fields}}}"#);
        assert_eq!(keys.put(format!("/skydns/org/example/n{index}").as_bytes(), value.as_bytes(), 1, 0), None);
    }
    keys
}

/// Runs a query, and returns its outcome, the number of answer records, and the number of steps.
fn query(keys: &Keys, qname: &str, record_type: RecordType) -> (Verdict, usize, usize) {
    let apex: OwnerName = "example.org".parse().expect("a name");
    let zone = SkyDnsZone::new(&apex, keys.clone(), Serial(1), LeaseLimits::default()).expect("a zone");
    let mut name = QueryName::new();
    name.read(qname.parse::<OwnerName>().expect("a name").as_wire()).expect("a name");
    let mut records = Records::default();
    records.start(UDP_PAYLOAD);
    let question = OtherQuestion { name: &name, record_type, part: Part::Answer, now: 0 };
    let verdict = zone.answer(&question, &mut NoOtherZones, &mut records);
    (verdict, records.iter(Part::Answer).count(), records.steps())
}

#[test]
fn nodata_answers_take_few_steps() {
    for extra_fields in ["", r#","group":"g""#] {
        let mut keys = many_keys(extra_fields);
        for record_type in [RecordType::MX, RecordType::TXT, RecordType::AAAA, CAA] {
            let (verdict, _, steps) = query(&keys, "example.org", record_type);
            assert_eq!(verdict, Verdict::NoData, "{record_type}");
            assert!(steps <= 200, "{record_type}: {steps} steps");
        }
        // A single matching key is found cheaply, and adds no steps after its deletion.
        let mail = format!(r#"{{"host":"192.0.2.1","mail":true{extra_fields}}}"#);
        keys.put(b"/skydns/org/example/n70000/x", mail.as_bytes(), 2, 0);
        let (verdict, count, steps) = query(&keys, "example.org", RecordType::MX);
        assert_eq!((verdict, count), (Verdict::Positive, 1));
        assert!(steps <= 300, "{steps} steps");
        keys.delete(b"/skydns/org/example/n70000/x", 3);
        let (verdict, _, again) = query(&keys, "example.org", RecordType::MX);
        assert_eq!(verdict, Verdict::NoData);
        assert!(again < steps, "{again} steps");
    }
}

#[test]
fn lookup_stops_when_the_answer_is_full() {
    let keys = many_keys("");
    for record_type in [RecordType::A, RecordType::SRV] {
        let (verdict, count, steps) = query(&keys, "example.org", record_type);
        assert_eq!(verdict, Verdict::Positive, "{record_type}");
        assert!((66..=200).contains(&count) && steps <= 400, "{record_type}: {count} records, {steps} steps");
    }
}
