//! Converts between DNS names and SkyDNS keys in etcd. A key is a prefix followed by the labels from right to left,
//! joined by `/`. A name with several targets (record values) has one key for each, with an additional label.
//!
//! ```text
//!   www.example.org  ──►  /skydns/org/example/www                     the name itself: a CNAME, a PTR
//!                         /skydns/org/example/www/=0123abcd1a2b3c4d5e6f7081
//!                                                                     one target of it (mcdns)
//!                         /skydns/org/example/www/1a2b3c4d            one target (external-dns: a random label)
//!                         /skydns/org/example/www/9007d795            one target (Federation v1: FNV-1a of the target)
//! ```
//!
//! A label is written as CoreDNS writes it: printable octets unchanged, some with a backslash, others as `\DDD`. A
//! label with a slash has no key of its own.

use mcdns_dns::{NameError, OwnerName, RecordType};
use thiserror::Error;

use crate::service::Service;

/// Labels that act as wildcards in a question (SkyDNS).
const WILDCARDS: [&[u8]; 2] = [b"*", b"any"];
/// Most labels that a name can have (RFC 1035 section 2.3.4).
const MAX_LABELS: usize = 127;

/// FNV-1a (draft-eastlake-fnv section 5): offset basis and prime, for 32 and 64 bits.
const FNV_32: (u32, u32) = (0x811c_9dc5, 0x0100_0193);
const FNV_64: (u64, u64) = (0xcbf2_9ce4_8422_2325, 0x0000_0100_0000_01b3);

/// The common prefix of all SkyDNS keys, such as `/skydns`; normalised, without a trailing slash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prefix(Box<[u8]>);

/// The key does not map to a DNS name.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KeyError {
    /// The key does not start with the configured prefix.
    #[error("the key does not start with the prefix")]
    OutsidePrefix,
    /// The segments of the key are not valid DNS labels.
    #[error("the key does not form a valid name")]
    NoName(#[source] NameError),
}

/// One target of a name, with the fields that determine its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Target<'a> {
    /// Type of the record.
    pub record_type: RecordType,
    /// Address, name or text, in normal form.
    pub target: &'a str,
    /// The cluster of the target; empty if that does not matter.
    pub cluster: &'a str,
    /// Identifies the mcdns installation that writes the key, so that two installations use different keys.
    pub manager: &'a str,
}

/// The key path at which a query name is looked up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Path {
    /// The whole name as a key.
    pub(crate) octets: Vec<u8>,
    /// If the name has a wildcard label, the length of the part of `octets` before the first wildcard.
    pub(crate) cut: Option<usize>,
}

impl Default for Prefix {
    /// `/skydns`, the default of CoreDNS and external-dns.
    fn default() -> Self {
        Self::new("/skydns")
    }
}

impl Prefix {
    /// Leading, trailing and repeated slashes are ignored. The prefix may be empty: keys then start with the top-level
    /// domain.
    pub fn new(text: &str) -> Self {
        let parts = text.split('/').filter(|part| !part.is_empty() && *part != ".");
        Self(parts.flat_map(|part| [b"/", part.as_bytes()].concat()).collect())
    }

    /// The prefix without a trailing slash.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The prefix with a trailing slash, with which all keys start.
    pub fn range(&self) -> Vec<u8> {
        [&*self.0, b"/"].concat()
    }

    /// The key of a name; `None` if a label has a slash.
    pub fn key(&self, name: &OwnerName) -> Option<Vec<u8>> {
        self.path(name.as_wire()).map(|path| path.octets)
    }

    /// Returns the key range (first key and exclusive end) of a name's targets that were written by the mcdns
    /// installation with the ID `manager`.
    pub fn targets(&self, name: &OwnerName, manager: &str) -> Option<(Vec<u8>, Vec<u8>)> {
        let mut from = self.key(name)?;
        from.push(b'/');
        from.extend_from_slice(manager_label(manager).as_bytes());
        // `g` sorts after every hexadecimal digit.
        let end = [&*from, b"g"].concat();
        Some((from, end))
    }

    /// Converts a key to a name, including the label for the target. A trailing slash is ignored.
    pub fn name(&self, key: &[u8]) -> Result<OwnerName, KeyError> {
        let rest = key.strip_prefix(&*self.0).filter(|rest| rest.first() == Some(&b'/'));
        let rest = rest.ok_or(KeyError::OutsidePrefix)?;
        let rest = rest.strip_suffix(b"/").filter(|rest| !rest.is_empty()).unwrap_or(rest);
        let text =
            std::str::from_utf8(rest.get(1..).unwrap_or_default()).map_err(|_| KeyError::NoName(NameError::BadWire))?;
        let parts: Vec<&str> = text.rsplit('/').collect();
        OwnerName::parse(&parts.join(".")).map_err(KeyError::NoName)
    }

    /// Returns the owner name of a key's record, by removing the additional label that identifies the target. Each
    /// writer marks that label differently: mcdns starts it with `=`, external-dns sets `targetstrip`, and Federation
    /// v1 uses a hash of the target.
    pub fn owner(&self, key: &[u8], service: &Service) -> Result<OwnerName, KeyError> {
        let name = self.name(key)?;
        if is_target_label(name.labels().next().unwrap_or_default()) {
            return Ok(strip(&name, 1));
        }
        let hash = federation_label(&service.host);
        let hashed = !service.host.is_empty() && name.labels().next() == Some(hash.as_bytes());
        let labels = if service.targetstrip == 0 && hashed { 1 } else { service.targetstrip };
        Ok(strip(&name, labels))
    }

    /// Where a name in wire format is looked up; `None` if a label has a slash.
    pub(crate) fn path(&self, wire: &[u8]) -> Option<Path> {
        let mut labels = [&[][..]; MAX_LABELS];
        let mut count = 0;
        let mut rest = wire;
        while let Some((&length, tail)) = rest.split_first().filter(|(length, _)| **length > 0) {
            let (label, next) = tail.split_at_checked(usize::from(length))?;
            *labels.get_mut(count)? = label;
            count += 1;
            rest = next;
        }
        let mut octets = Vec::with_capacity(self.0.len() + wire.len() + 1);
        octets.extend_from_slice(&self.0);
        let mut cut = None;
        for label in labels[..count].iter().rev() {
            if cut.is_none() && is_wildcard(label) {
                cut = Some(octets.len());
            }
            octets.push(b'/');
            push_label(&mut octets, label)?;
        }
        Some(Path { octets, cut })
    }
}

impl Path {
    /// Whether `key` is at or below this path. A wildcard in the path matches any one label.
    pub(crate) fn matches(&self, key: &[u8]) -> bool {
        let mut parts = key.split(|octet| *octet == b'/');
        let queried = self.octets.split(|octet| *octet == b'/');
        queried.into_iter().all(|queried| parts.next().is_some_and(|part| is_wildcard(queried) || part == queried))
    }
}

impl Target<'_> {
    /// Returns the additional label that gives this target its own key: `=`, which no host name contains, a 32-bit hash
    /// of the manager, and a 64-bit hash of the other fields, in hexadecimal. With 1,000 targets for one name, the
    /// chance of a collision is about 1 in 10^13.
    pub fn label(&self) -> String {
        let (mut hash, prime) = FNV_64;
        let record_type = self.record_type.0.to_be_bytes();
        // No part contains a zero octet, so the hash input is unambiguous.
        for part in [&record_type[..], self.target.as_bytes(), &[0], self.cluster.as_bytes()] {
            for octet in part {
                hash = (hash ^ u64::from(*octet)).wrapping_mul(prime);
            }
        }
        format!("{}{hash:016x}", manager_label(self.manager))
    }
}

/// True for labels that [`Target::label`] may have made.
pub fn is_target_label(label: &[u8]) -> bool {
    label.starts_with(b"=")
}

fn manager_label(manager: &str) -> String {
    format!("={:08x}", fnv_32(manager))
}

/// The label that Federation v1 puts in front of a name for one of its targets: FNV-1a of the target, 32 bits, without
/// leading zeros.
pub(crate) fn federation_label(target: &str) -> String {
    format!("{:x}", fnv_32(target))
}

fn fnv_32(text: &str) -> u32 {
    let (basis, prime) = FNV_32;
    text.bytes().fold(basis, |hash, octet| (hash ^ u32::from(octet)).wrapping_mul(prime))
}

/// The name without this many labels on the left, as in CoreDNS: unchanged if nothing would remain.
pub(crate) fn strip(name: &OwnerName, labels: i64) -> OwnerName {
    let Ok(labels) = usize::try_from(labels) else { return name.clone() };
    if labels == 0 || labels >= name.label_count() {
        return name.clone();
    }
    let skip: usize = name.labels().take(labels).map(|label| label.len() + 1).sum();
    OwnerName::from_wire(&name.as_wire()[skip..]).unwrap_or_else(|_| name.clone())
}

fn is_wildcard(label: &[u8]) -> bool {
    WILDCARDS.contains(&label)
}

/// Writes a label as it appears in a key, which is how the DNS library of CoreDNS prints it. `None` if it has a slash.
fn push_label(out: &mut Vec<u8>, label: &[u8]) -> Option<()> {
    for &octet in label {
        match octet {
            b'/' => return None,
            b'.' | b' ' | b'\'' | b'@' | b';' | b'(' | b')' | b'"' | b'\\' => out.extend_from_slice(&[b'\\', octet]),
            0x21..=0x7e => out.push(octet),
            _ => {
                let digits = [octet / 100, octet / 10 % 10, octet % 10].map(|digit| b'0' + digit);
                out.push(b'\\');
                out.extend_from_slice(&digits);
            }
        }
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> OwnerName {
        text.parse().expect("a name")
    }

    fn key(prefix: &str, text: &str) -> String {
        String::from_utf8(Prefix::new(prefix).key(&name(text)).expect("a key")).expect("text")
    }

    #[test]
    fn a_name_becomes_a_path_and_a_path_a_name() {
        for prefix in ["skydns", "/skydns", "/skydns/", "//skydns//"] {
            assert_eq!(key(prefix, "service.staging.skydns.local."), "/skydns/local/skydns/staging/service");
        }
        assert_eq!(key("mydns", "service.staging.skydns.local."), "/mydns/local/skydns/staging/service");
        assert_eq!(key("a/b", "example.org"), "/a/b/org/example");
        assert_eq!(key("", "example.org"), "/org/example");
        let skydns = Prefix::default();
        for text in ["/skydns/local/cluster/staging/service", "/skydns/local/cluster/staging/service/"] {
            assert_eq!(skydns.name(text.as_bytes()), Ok(name("service.staging.cluster.local.")), "{text}");
        }
        assert_eq!(Prefix::new("a/b").name(b"/a/b/org/example"), Ok(name("example.org")));
    }

    #[test]
    fn octets_that_are_special_in_names_are_escaped_as_coredns_does() {
        assert_eq!(key("skydns", r"a\.b\032c\007.org"), r"/skydns/org/a\.b\ c\007");
        assert_eq!(key("skydns", "_sip._tcp.org"), "/skydns/org/_tcp/_sip");
        assert_eq!(Prefix::default().key(&name(r"a\047b.org")), None, "a slash");
    }

    #[test]
    fn keys_that_form_no_name_are_rejected() {
        let skydns = Prefix::default();
        assert_eq!(skydns.name(b"/skydnsx/org"), Err(KeyError::OutsidePrefix));
        assert_eq!(skydns.name(b"/other/org"), Err(KeyError::OutsidePrefix));
        for key in ["/skydns//org", "/skydns/org//a", "/skydns/org/\u{fffd}\u{0}"] {
            let _ = skydns.name(key.as_bytes());
        }
        assert!(matches!(skydns.name(b"/skydns/org//a"), Err(KeyError::NoName(_))));
        assert!(matches!(skydns.name(&[b"/skydns/", &[b'a'; 64][..]].concat()), Err(KeyError::NoName(_))));
        assert!(matches!(skydns.name(b"/skydns/\xff"), Err(KeyError::NoName(_))));
    }

    #[test]
    fn target_keys_are_stable_and_unique() {
        let prefix = Prefix::default();
        let of = |record_type, target, cluster| {
            let target = Target { record_type, target, cluster, manager: "prod" };
            format!("/skydns/org/example/www/{}", target.label())
        };
        let one = of(RecordType::A, "192.0.2.1", "east");
        assert_eq!(one, of(RecordType::A, "192.0.2.1", "east"));
        let others = [
            of(RecordType::AAAA, "192.0.2.1", "east"),
            of(RecordType::A, "192.0.2.2", "east"),
            of(RecordType::A, "192.0.2.1", "west"),
            of(RecordType::A, "192.0.2.1", ""),
        ];
        assert!(!others.contains(&one), "{one}");
        for targetstrip in [0, 1] {
            let service = Service { host: "192.0.2.1".to_owned(), targetstrip, ..Service::default() };
            assert_eq!(prefix.owner(one.as_bytes(), &service), Ok(name("www.example.org")));
        }
        let (from, end) = prefix.targets(&name("www.example.org"), "prod").expect("a range");
        assert!((from.as_slice()..end.as_slice()).contains(&one.as_bytes()), "{one}");
        for other in ["/skydns/org/example/www", "/skydns/org/example/www/a", "/skydns/org/example/www/0"] {
            assert!(!(from.as_slice()..end.as_slice()).contains(&other.as_bytes()), "{other}");
        }
        assert_ne!(prefix.targets(&name("www.example.org"), "other"), Some((from, end)));
    }

    #[test]
    fn federation_v1_keys_are_recognised_by_their_hash() {
        for (target, hash) in [
            ("10.10.10.10", "9007d795"),
            ("169.20.20.20", "5d277eb"),
            ("8.8.4.4", "9f682d9"),
            ("8.8.8.8", "28144429"),
            ("2001:4860:4860::8888", "ed478cf0"),
            ("198.51.100.1", "32965df3"),
            ("198.51.200.1", "c8f419e2"),
            ("nginx.test.ufp.svc.example.com", "ec34f287"),
        ] {
            assert_eq!(federation_label(target), hash, "{target}");
        }
        let value = br#"{"host":"10.10.10.10","ttl":180,"group":"www11.example.com."}"#;
        let service = Service::decode(value).expect("a service");
        let prefix = Prefix::default();
        let owner = |key: &str| prefix.owner(key.as_bytes(), &service);
        assert_eq!(owner("/skydns/com/example/www11/9007d795"), Ok(name("www11.example.com")));
        assert_eq!(owner("/skydns/com/example/www11"), Ok(name("www11.example.com")));
        assert_eq!(owner("/skydns/com/example/www11/9007d796"), Ok(name("9007d796.www11.example.com")));
    }

    #[test]
    fn strip_never_removes_all_labels() {
        assert_eq!(strip(&name("a.b.c"), 1), name("b.c"));
        assert_eq!(strip(&name("a.b.c"), 2), name("c"));
        for labels in [0, 3, 4, i64::MAX, -1] {
            assert_eq!(strip(&name("a.b.c"), labels), name("a.b.c"), "{labels}");
        }
    }

    #[test]
    fn a_wildcard_cuts_the_path_and_matches_one_label() {
        let path = Prefix::default().path(name("prod.*.skydns.test").as_wire()).expect("a path");
        assert_eq!(path.cut.map(|cut| &path.octets[..cut]), Some(&b"/skydns/test/skydns"[..]));
        assert!(path.matches(b"/skydns/test/skydns/region1/prod"));
        assert!(path.matches(b"/skydns/test/skydns/region1/prod/x/y"));
        assert!(!path.matches(b"/skydns/test/skydns/region1"));
        assert!(!path.matches(b"/skydns/test/skydns/region1/dev"));
        let any = Prefix::default().path(name("any.test").as_wire()).expect("a path");
        assert!(any.matches(b"/skydns/test/whatever"));
        assert_eq!(Prefix::default().path(name("a.test").as_wire()).expect("a path").cut, None);
    }
}
