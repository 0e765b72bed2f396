//! An in-memory copy of the SkyDNS keys in etcd, from which queries are answered. The JSON value of a key describes a
//! DNS record, and SkyDNS calls it a *service*.
//!
//! Values are parsed on insertion, so queries find addresses and names in wire format. [`Keys`] is persistent: a clone
//! shares its data with the original, and a change copies only a few nodes.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
};

use mcdns_dns::{NameError, OwnerName};
use thiserror::Error;

use crate::{
    key::{KeyError, Prefix, strip},
    service::{Service, ValueError},
    summary::{Kinds, Summary},
    tree::{Summarize, Tree},
};

/// The SRV priority or MX preference of a service that sets none.
const DEFAULT_PRIORITY: u16 = 10;

/// etcd's revision counter, over all keys.
pub type Revision = i64;
/// etcd's lease ID; 0 means none.
pub type Lease = i64;

/// All keys with their values, and the expiry times of their leases.
#[derive(Debug, Clone, Default)]
pub struct Keys {
    prefix: Prefix,
    tree: Tree<Arc<[u8]>, Arc<StoredKey>>,
    /// When each lease ends in Unix time (seconds), if known.
    leases: Tree<Lease, LeaseExpiry>,
}

/// When a lease ends, in Unix time (seconds).
#[derive(Debug, Clone, Copy)]
struct LeaseExpiry(u64);

/// An error in a key or its value. The key is still stored, because an unreadable value differs from a missing key.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Fault {
    /// The key does not form a valid DNS name.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The value is not a valid service.
    #[error(transparent)]
    Value(#[from] ValueError),
    /// The host is neither an address nor a name.
    #[error("the host `{host}` is neither an address nor a name")]
    Host {
        /// The host as written.
        host: String,
        /// Why it is not a valid name.
        source: NameError,
    },
    /// A query for the key's name looks at another key.
    #[error("no query finds the key, because its name is looked up at `{0}`")]
    Misspelt(String),
    /// The key has the label `*`.
    #[error("`*` in a key matches only itself; SkyDNS has no wildcard records")]
    Wildcard,
    /// The host is an address with a port.
    #[error("the host `{0}` has a port, so it is answered as a CNAME; move the port to the field `port`")]
    HostWithPort(SocketAddr),
}

/// A stored key with its value.
#[derive(Debug)]
pub(crate) struct StoredKey {
    pub(crate) key: Arc<[u8]>,
    pub(crate) revision: Revision,
    pub(crate) lease: Lease,
    /// `None` if the value is not a valid service.
    pub(crate) entry: Option<ParsedService>,
    /// The value as written, to recognise unchanged values.
    pub(crate) value: Box<[u8]>,
}

/// A service, parsed for answering queries.
#[derive(Debug)]
pub(crate) struct ParsedService {
    pub(crate) host: Host,
    pub(crate) port: i64,
    pub(crate) priority: u16,
    pub(crate) weight: i64,
    pub(crate) text: Box<str>,
    pub(crate) mail: bool,
    pub(crate) ttl: u32,
    pub(crate) strip: i64,
    pub(crate) group: Box<str>,
    /// `name` is the key as a DNS name, and `target` is that name without its first `strip` labels. Both are `None` if
    /// the key does not form a valid name.
    pub(crate) name: Option<OwnerName>,
    pub(crate) target: Option<OwnerName>,
    /// Number of slashes in the key.
    pub(crate) depth: usize,
}

/// The parsed `host`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Host {
    Empty,
    V4(Ipv4Addr),
    V6(Ipv6Addr),
    Name(OwnerName),
    /// Neither an address nor a valid name.
    Invalid,
}

/// How CoreDNS classifies a service, by its host and text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HostType {
    A,
    Aaaa,
    Cname,
    Txt,
}

impl Keys {
    /// An empty store.
    pub fn new(prefix: Prefix) -> Self {
        Self { prefix, ..Self::default() }
    }

    /// The prefix of all keys.
    pub fn prefix(&self) -> &Prefix {
        &self.prefix
    }

    /// How many keys there are.
    pub fn len(&self) -> usize {
        self.tree.len()
    }

    /// True if there are no keys.
    pub fn is_empty(&self) -> bool {
        self.tree.is_empty()
    }

    /// Stores a key and returns its error, if any. A revision older than the stored revision is ignored.
    pub fn put(&mut self, key: &[u8], value: &[u8], revision: Revision, lease: Lease) -> Option<Fault> {
        let known = self.tree.get(key).map(|stored| (stored.revision, Arc::clone(&stored.key)));
        if known.as_ref().is_some_and(|(known, _)| *known > revision) {
            return None;
        }
        let (entry, fault) = match Service::decode(value) {
            Ok(service) => {
                let (entry, fault) = ParsedService::new(&self.prefix, key, service);
                (Some(entry), fault)
            }
            Err(error) => (None, Some(error.into())),
        };
        let key: Arc<[u8]> = known.map_or_else(|| key.into(), |(_, key)| key);
        let stored = StoredKey { key: Arc::clone(&key), revision, lease, entry, value: value.into() };
        self.tree.insert(key, Arc::new(stored));
        fault
    }

    /// Removes a key that was deleted at this revision. True if it was there.
    pub fn delete(&mut self, key: &[u8], revision: Revision) -> bool {
        let is_newer = self.tree.get(key).is_some_and(|stored| stored.revision <= revision);
        is_newer && self.tree.remove(key).is_some()
    }

    /// Sets when a lease ends, in Unix time (seconds); `None` if it is gone or cannot be read.
    pub fn set_lease(&mut self, lease: Lease, end: Option<u64>) {
        match end {
            Some(end) => self.leases.insert(lease, LeaseExpiry(end)),
            None => self.leases.remove(&lease),
        };
    }

    /// When a lease ends, in Unix time (seconds), if known.
    pub fn lease_end(&self, lease: Lease) -> Option<u64> {
        self.leases.get(&lease).map(|end| end.0)
    }

    /// The value of a key, with its revision and lease.
    pub fn get(&self, key: &[u8]) -> Option<(&[u8], Revision, Lease)> {
        self.tree.get(key).map(|stored| (&*stored.value, stored.revision, stored.lease))
    }

    /// Calls `visit` for all keys in order, with value, revision and lease.
    pub fn visit<'a>(&'a self, visit: &mut impl FnMut(&'a [u8], &'a [u8], Revision, Lease)) {
        self.tree.visit(&mut |key, stored| visit(key, &stored.value, stored.revision, stored.lease));
    }

    pub(crate) fn tree(&self) -> &Tree<Arc<[u8]>, Arc<StoredKey>> {
        &self.tree
    }
}

impl StoredKey {
    /// The kinds of data in the value.
    pub(crate) fn kinds(&self) -> Kinds {
        Kinds::of(self.entry.as_ref())
    }
}

impl Summarize for Arc<StoredKey> {
    type Sum = Summary;

    fn sum(&self) -> Summary {
        Summary::of(self.entry.as_ref())
    }

    fn join(one: Summary, other: Summary) -> Summary {
        one.join(other)
    }
}

impl Summarize for LeaseExpiry {
    type Sum = ();

    fn sum(&self) {}

    fn join((): (), (): ()) {}
}

impl ParsedService {
    fn new(prefix: &Prefix, key: &[u8], service: Service) -> (Self, Option<Fault>) {
        let depth = key.split(|octet| *octet == b'/').count() - 1;
        let (key_error, name) = match prefix.name(key) {
            Ok(name) => (mistake_in_key(prefix, key, &name, &service), Some(name)),
            Err(error) => (Some(error.into()), None),
        };
        let target = name.as_ref().map(|name| strip(name, service.targetstrip));
        let (host, host_error) = Host::parse(service.host);
        // Truncated to 16 bits, as in CoreDNS.
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "CoreDNS cuts them off too")]
        let priority = if service.priority == 0 { DEFAULT_PRIORITY } else { service.priority as u16 };
        let entry = Self {
            host,
            port: service.port,
            priority,
            weight: service.weight,
            text: service.text.into(),
            mail: service.mail,
            ttl: service.ttl,
            strip: service.targetstrip,
            group: service.group.into(),
            name,
            target,
            depth,
        };
        (entry, key_error.or(host_error))
    }

    pub(crate) fn host_type(&self) -> HostType {
        match &self.host {
            Host::V4(_) => HostType::A,
            Host::V6(_) => HostType::Aaaa,
            _ if self.text.is_empty() => HostType::Cname,
            _ => HostType::Txt,
        }
    }
}

/// Finds out why a query for the name of a valid key would not get its record.
fn mistake_in_key(prefix: &Prefix, key: &[u8], name: &OwnerName, service: &Service) -> Option<Fault> {
    if name.labels().any(|label| label == b"*") {
        return Some(Fault::Wildcard);
    }
    // A query finds all keys below its path, so the label of a target may have any spelling.
    let path = prefix.key(&prefix.owner(key, service).ok()?)?;
    (!key.starts_with(&path)).then(|| Fault::Misspelt(String::from_utf8_lossy(&path).into_owned()))
}

impl Host {
    fn parse(host: String) -> (Self, Option<Fault>) {
        if host.is_empty() {
            return (Self::Empty, None);
        }
        match host.parse() {
            Ok(IpAddr::V4(address)) => (Self::V4(address), None),
            // An IPv4-mapped address is an IPv4 address (RFC 4291 section 2.5.5.2), as in CoreDNS.
            Ok(IpAddr::V6(address)) => (address.to_ipv4_mapped().map_or(Self::V6(address), Self::V4), None),
            Err(_) => match OwnerName::parse(&host) {
                Ok(name) => (Self::Name(name), host.parse().ok().map(Fault::HostWithPort)),
                Err(source) => (Self::Invalid, Some(Fault::Host { host, source })),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host_type(host: &str, text: &str) -> HostType {
        let service = Service { host: host.to_owned(), text: text.to_owned(), ..Service::default() };
        ParsedService::new(&Prefix::default(), b"/skydns/test", service).0.host_type()
    }

    #[test]
    fn host_and_text_determine_the_record_type() {
        for (host, text, wanted) in [
            ("127.0.0.1", "", HostType::A),
            ("127.0.0.252", "a", HostType::A),
            ("::ffff:1.2.3.4", "", HostType::A),
            ("2000::3", "", HostType::Aaaa),
            ("2000::3", "a", HostType::Aaaa),
            ("example.org", "", HostType::Cname),
            ("", "", HostType::Cname),
            ("010.0.0.1", "", HostType::Cname),
            ("10.0.0.1 ", "", HostType::Cname),
            ("2000..3", "", HostType::Cname),
            ("127.0.0.257", "", HostType::Cname),
            ("example.org", "a", HostType::Txt),
            ("", "a", HostType::Txt),
        ] {
            assert_eq!(host_type(host, text), wanted, "{host:?} {text:?}");
        }
    }

    #[test]
    fn older_revisions_are_ignored() {
        let mut keys = Keys::new(Prefix::default());
        assert_eq!(keys.put(b"/skydns/test/a", b"{}", 5, 0), None);
        assert_eq!(keys.put(b"/skydns/test/a", b"not-json", 4, 0), None);
        assert_eq!(keys.get(b"/skydns/test/a"), Some((&b"{}"[..], 5, 0)));
        assert!(!keys.delete(b"/skydns/test/a", 4));
        assert!(keys.delete(b"/skydns/test/a", 6));
        assert!(!keys.delete(b"/skydns/test/a", 7));
        assert!(keys.is_empty());
    }

    #[test]
    fn a_key_that_is_not_answered_as_it_was_meant_is_reported() {
        let fault = |key: &str, value: &str| Keys::default().put(key.as_bytes(), value.as_bytes(), 1, 0);
        let address = r#"{"host":"192.0.2.1"}"#;
        let misspelt = |path: &str| Some(Fault::Misspelt(path.to_owned()));
        assert_eq!(fault("/skydns/test/Printer", address), misspelt("/skydns/test/printer"));
        assert_eq!(fault("/skydns/test/db.eu", address), misspelt("/skydns/test/eu/db"));
        assert_eq!(fault("/skydns/test/dev/*", address), Some(Fault::Wildcard));
        assert!(matches!(fault("/skydns/test/api", r#"{"host":"192.0.2.4:8080"}"#), Some(Fault::HostWithPort(_))));
        assert_eq!(fault("/skydns/test/web/X1", r#"{"host":"192.0.2.1","targetstrip":1}"#), None);
        assert_eq!(fault("/skydns/test/web/", r#"{"host":"2001:db8::80"}"#), None);
    }

    #[test]
    fn invalid_keys_are_reported_and_stored() {
        let mut keys = Keys::new(Prefix::default());
        assert!(matches!(keys.put(b"/skydns/test/a", b"not-json", 1, 0), Some(Fault::Value(_))));
        assert!(matches!(keys.put(b"/skydns/test/b", br#"{"host":"2000..3"}"#, 2, 0), Some(Fault::Host { .. })));
        assert!(matches!(keys.put(b"/skydns/test//c", br#"{"host":"192.0.2.1"}"#, 3, 0), Some(Fault::Key(_))));
        assert_eq!(keys.put(b"/skydns/test/d", br#"{"host":"192.0.2.1"}"#, 4, 0), None);
        assert_eq!(keys.len(), 4);
    }
}
