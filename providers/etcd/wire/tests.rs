//! Tests the format of keys and values, and that records survive a round trip.

use battery::{random_zone, wish};
use mcdns_model::steering::Target as SteeringTarget;
use mcdns_plan::{CurrentName, RecordSet};

use super::*;

fn apex() -> OwnerName {
    name("example.org")
}

fn name(text: &str) -> OwnerName {
    text.parse().expect("a name")
}

fn codec() -> Codec {
    let addresses = ["192.0.2.53", "2001:db8::53"].map(|text| text.parse().expect("an address"));
    Codec {
        prefix: Prefix::default(),
        manager: "prod".parse().expect("a manager"),
        name_servers: [("ns1".to_owned(), addresses.into())].into(),
    }
}

/// Returns `KEY VALUE` lines, with each hashed target label shortened to `=`.
fn written(apex: &OwnerName, lines: &[&str]) -> Vec<String> {
    let mut wanted = wish(apex, lines[0]).expect("a valid record");
    for line in &lines[1..] {
        wanted.rrsets.extend(wish(apex, line).expect("a valid record").rrsets);
    }
    let group = codec().translate(&wanted).expect("a group");
    let show = |pair: Pair| {
        let key = String::from_utf8(pair.key).expect("text");
        let key = key.split_once('=').map_or(key.clone(), |(front, label)| {
            assert_eq!(label.len(), 24, "{key}");
            format!("{front}=")
        });
        format!("{key} {}", pair.value)
    };
    codec().pairs(apex, &group, Placement::AT_KEY).into_iter().map(show).collect()
}

#[test]
fn keys_and_values_have_the_documented_format() {
    let (forward, reverse) = (apex(), name("in-addr.arpa"));
    let owned = r#""group":"www.example.org","owner":"prod""#;
    for (apex, lines, expected) in [
        (
            &forward,
            &["www 60 A 192.0.2.1"][..],
            &[format!(
                r#"/skydns/org/example/www/= {{"host":"192.0.2.1","port":-1,"ttl":60,"targetstrip":1,{owned}}}"#
            )][..],
        ),
        (
            &forward,
            &["www 60 CNAME x.example.net."],
            &[format!(r#"/skydns/org/example/www {{"host":"x.example.net","port":-1,"ttl":60,{owned}}}"#)],
        ),
        (
            &forward,
            &[r#"www 60 TXT "v=1""#],
            &[format!(
                r#"/skydns/org/example/www/= {{"host":"www.example.org","port":-1,"text":"v=1","ttl":60,"targetstrip":1,{owned}}}"#
            )],
        ),
        (
            &forward,
            &["www 60 SRV 10 5 443 h.example.org."],
            &[format!(
                r#"/skydns/org/example/www/= {{"host":"h.example.org","port":443,"priority":10,"weight":5,"ttl":60,{owned}}}"#
            )],
        ),
        (
            &forward,
            &["www 60 MX 0 h.example.org."],
            &[format!(
                r#"/skydns/org/example/www/= {{"host":"h.example.org","port":-1,"priority":65536,"mail":true,"ttl":60,{owned}}}"#
            )],
        ),
        (
            &reverse,
            &["1.2.0.192 60 PTR h.example.org."],
            &[r#"/skydns/arpa/in-addr/192/0/2/1 {"host":"h.example.org","port":-1,"ttl":60,"group":"1.2.0.192.in-addr.arpa","owner":"prod"}"#.to_owned()],
        ),
        (
            &forward,
            &["@ 60 NS ns.elsewhere.example."],
            &[
                r#"/skydns/org/example/dns/apex/= {"host":"example.org","port":-1,"targetstrip":1,"group":"example.org","owner":"prod"}"#.to_owned(),
                r#"/skydns/org/example/dns/ns/ns1/= {"host":"192.0.2.53","port":-1,"ttl":60,"targetstrip":1,"group":"example.org","owner":"prod"}"#.to_owned(),
                r#"/skydns/org/example/dns/ns/ns1/= {"host":"2001:db8::53","port":-1,"ttl":60,"targetstrip":1,"group":"example.org","owner":"prod"}"#.to_owned(),
            ],
        ),
    ] {
        let mut found = written(apex, lines);
        found.sort();
        assert_eq!(found, expected, "{lines:?}");
    }
}

#[test]
fn an_address_in_two_clusters_has_a_key_for_each() {
    let mut wanted = wish(&apex(), "www 60 A 192.0.2.1 / 192.0.2.2").expect("a valid record");
    let address: IpAddr = "192.0.2.1".parse().expect("an address");
    for cluster in ["east", "west"] {
        let (target, addresses) = (SteeringTarget::Address(address), [address].into());
        wanted.targets.push(mcdns_model::steering::ClusterTarget { cluster: cluster.into(), target, addresses });
    }
    let group = codec().translate(&wanted).expect("a group");
    let pairs = codec().pairs(&apex(), &group, Placement::AT_KEY);
    let of = |message: &str| pairs.iter().filter(|pair| pair.value.contains(message)).count();
    assert_eq!((pairs.len(), of(r#""cluster":"east""#), of(r#""cluster":"west""#), of("192.0.2.1\"")), (3, 1, 1, 2));
    assert_eq!(decode(&apex(), &pairs), group);
}

/// Decodes the keys of one name.
fn decode(apex: &OwnerName, pairs: &[Pair]) -> Group {
    let stored = pairs.iter().map(|pair| crate::client::StoredKey {
        key: pair.key.clone(),
        value: pair.value.clone().into_bytes(),
        revision: 1,
        lease: 0,
    });
    let codec = codec();
    let mut reader = crate::read::Reader::new(&codec, apex, &[], crate::lease::LeaseIds::NONE);
    reader.add_keys(stored.collect());
    let (zone, _) = reader.finish();
    let current_names: Vec<CurrentName> = zone.names.into_values().collect();
    let [current_name] = &current_names[..] else { panic!("{} names", current_names.len()) };
    assert_eq!((&current_name.ownership, &current_name.legacy), (&Ownership::Ours, &None), "{current_name:?}");
    current_name.group.clone()
}

#[test]
fn random_records_survive_a_round_trip() {
    let mut count = 0;
    for seed in (0..40).map(|round| support::random::seed().wrapping_add(round)) {
        for wanted in random_zone(&apex(), seed, 60, |_| true).0.into_values() {
            let Ok(group) = codec().translate(&wanted) else { continue };
            assert_eq!(decode(&apex(), &codec().pairs(&apex(), &group, Placement::AT_KEY)), group);
            count += 1;
        }
    }
    assert!(count > 500, "{count}");
}

#[test]
fn txt_records_with_arbitrary_octets_survive_a_round_trip() {
    let set = |octets: &[u8]| {
        let strings = octets.chunks(200).flat_map(|chunk| {
            let length = u8::try_from(chunk.len()).expect("a short chunk");
            [&[length], chunk].concat()
        });
        let mut wanted = wish(&apex(), "t 60 TXT x").expect("a valid record");
        let data: Box<[u8]> = strings.collect();
        wanted.rrsets = vec![mcdns_dns::Rrset::new(RecordType::TXT, 60, vec![data])];
        codec().translate(&wanted)
    };
    for octets in [&b"plain"[..], b"a\\b\"c;", &[0xff, 0, 0x80], &[b'x'; 255], &[b'y'; 600]] {
        let group = set(octets).expect("a group");
        let [RecordSet { content: Content::Data(data), .. }] = group.sets() else { panic!("{group:?}") };
        assert_eq!(strings(data.first().expect("a text")), octets);
        assert_eq!(decode(&apex(), &codec().pairs(&apex(), &group, Placement::AT_KEY)), group);
    }
    assert!(set(b"").is_err());
    // The last octet of the first string would be half an escape.
    assert!(set(&[&[b'x'; 254][..], b"\\y"].concat()).is_err());
}

#[test]
fn records_that_coredns_cannot_serve_are_refused() {
    let (forward, reverse) = (apex(), name("in-addr.arpa"));
    for (apex, lines) in [
        (&forward, &["*.a 60 A 192.0.2.1"][..]),
        (&forward, &["any.a 60 A 192.0.2.1"]),
        (&forward, &["=a 60 A 192.0.2.1"]),
        (&forward, &["a\\047b 60 A 192.0.2.1"]),
        (&forward, &["x.apex.dns 60 A 192.0.2.1"]),
        (&forward, &["ns.dns 60 A 192.0.2.1"]),
        (&forward, &["sub 60 NS ns.sub.example.org."]),
        (&forward, &["a 60 A 192.0.2.1", "a 60 MX 10 b.example.org."]),
        (&forward, &["a 60 TXT x", "a 60 SRV 0 0 1 b.example.org."]),
        (&forward, &["a 60 AAAA ::ffff:192.0.2.1"]),
        (&forward, &["a 60 MX 0 ."]),
        (&forward, &["a 60 CNAME 192.0.2.1."]),
        (&forward, &["a 60 PTR b.example.org."]),
        (&reverse, &["1 60 CNAME b.example.org."]),
        (&reverse, &["1 60 PTR a.example.org. / b.example.org."]),
    ] {
        let mut wanted = wish(apex, lines[0]).expect("a valid record");
        for line in &lines[1..] {
            wanted.rrsets.extend(wish(apex, line).expect("a valid record").rrsets);
        }
        assert!(codec().translate(&wanted).is_err(), "{lines:?}");
    }
    let both = written(&forward, &["@ 60 A 192.0.2.1", "@ 60 MX 10 b.example.org."]);
    assert_eq!(both.len(), 2, "A and MX can coexist at the apex: {both:?}");
}
