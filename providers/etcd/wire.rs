//! Converts the record sets of a name (a `Group`) to etcd keys and values, and back. Each value is a JSON object that
//! SkyDNS calls a *service*. For the zone `example.org`, keys begin with `/skydns/org/example`; `=…` is a hashed label:
//!
//! ```text
//!   www  A 192.0.2.1 (cluster east)   …/www/=…        {"host":"192.0.2.1","port":-1,"ttl":60,"targetstrip":1,
//!                                                      "group":"www.example.org","owner":"prod","cluster":"east"}
//!   www  CNAME x.example.net          …/www           {"host":"x.example.net","port":-1,…}
//!   www  TXT "v=1"                    …/www/=…        {"host":"www.example.org","text":"v=1",…}
//!   s    SRV 10 5 443 h.example.net   …/s/=…          {"host":"h.example.net","port":443,"priority":10,"weight":5,…}
//!   m    MX 10 h.example.net          …/m/=…          {"host":"h.example.net","port":-1,"priority":10,"mail":true,…}
//!   apex A 192.0.2.1                  …/dns/apex/=…
//!   apex NS ns1.ns.dns.example.org    …/dns/ns/ns1/=…
//! ```
//!
//! CoreDNS derives the record type from the fields of a service. To make each service answer only its own type:
//! * port -1 keeps addresses and aliases out of SRV;
//! * a TXT service has its own name as `host`, which CoreDNS omits from address answers as a CNAME loop;
//! * priority 0 is written as 65536, because CoreDNS replaces 0 by its default of 10, and truncates to 16 bits;
//! * if the apex has no address, an alias to itself prevents address queries from being answered with the whole zone.

use std::{
    collections::BTreeSet,
    fmt::Write as _,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use mcdns_dns::{OwnerName, RecordType, rdata_target};
use mcdns_model::collections::{CollectBTree as _, SortedMap, SortedSet, StableSort as _};
use mcdns_plan::{Content, Group, ManagerId, Ownership, RecordSet, Unpublishable, WantedName};
use mcdns_skydns::{Prefix, Service, Target, is_target_label, text_rdata};

/// The stored priority that CoreDNS serves as 0.
const PRIORITY_ZERO: i64 = 1 << 16;
/// The port that keeps a service out of SRV answers.
const NO_PORT: i64 = -1;
/// The prefix of the properties that list the clusters behind each address.
const CLUSTER: &str = "cluster/";
/// The prefix of the properties that list the addresses of each name server.
const ADDRESS: &str = "address/";
/// Labels that CoreDNS treats as wildcards in a question.
const WILDCARDS: [&[u8]; 2] = [b"any", b"*"];

/// Encodes and decodes keys and values. `manager` is the ID of this mcdns installation, which is written as `owner`.
#[derive(Debug, Clone)]
pub(crate) struct Codec {
    pub(crate) prefix: Prefix,
    pub(crate) manager: ManagerId,
    /// Name servers of every zone, by the label in front of `ns.dns.<zone>`.
    pub(crate) name_servers: SortedMap<String, BTreeSet<IpAddr>>,
}

/// A key with its value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pair {
    pub(crate) key: Vec<u8>,
    pub(crate) value: String,
}

/// Where a CNAME is stored; see [`crate::cname_placement`]. At least one field is true.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Placement {
    /// At the name's own key, where CoreDNS looks for the type CNAME.
    pub(crate) at: bool,
    /// In a child key of the name's key, where CoreDNS looks first for all other types.
    pub(crate) below: bool,
}

impl Placement {
    /// The placement if neither the name's parent nor any descendant has records.
    pub(crate) const AT_KEY: Self = Self { at: true, below: false };
}

/// One key as it was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DecodedKey {
    pub(crate) owner: OwnerName,
    pub(crate) ownership: Ownership,
    /// `None` for a service that represents no record.
    pub(crate) record: Option<Record>,
}

/// One record.
#[expect(clippy::struct_field_names, reason = "`type` is taken by the language")]
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) record_type: RecordType,
    pub(crate) ttl: u32,
    pub(crate) data: Box<[u8]>,
    /// A name and value for the properties of the record's set: the cluster of an address, or the address of a name
    /// server.
    pub(crate) property: Option<(String, String)>,
}

/// A key that cannot be read as a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct InvalidKey {
    /// The DNS names that the key may belong to.
    pub(crate) owners: Vec<OwnerName>,
    pub(crate) message: String,
}

/// The names at which the addresses and the name servers of the apex are stored.
pub(crate) fn apex_names(apex: &OwnerName) -> Option<(OwnerName, OwnerName)> {
    let dns = apex.child(b"dns").ok()?;
    Some((dns.child(b"apex").ok()?, dns.child(b"ns").ok()?))
}

impl Codec {
    /// Converts a desired name into the record sets that CoreDNS can serve.
    pub(crate) fn translate(&self, wanted: &WantedName) -> Result<Group, Unpublishable> {
        let (owner, apex) = (&wanted.owner, &wanted.apex);
        self.check_name(owner, apex)?;
        check_types(wanted)?;
        let mut sets = Vec::new();
        for rrset in &wanted.rrsets {
            let record_type = rrset.record_type;
            // A TTL of 0 counts as unset, and CoreDNS would use 300.
            let ttl = rrset.ttl.max(1);
            let mut set = RecordSet::data(record_type, ttl, rrset.data().iter().cloned());
            match record_type {
                RecordType::A | RecordType::AAAA => {
                    for data in rrset.data() {
                        let Some(address) = address(data) else { continue };
                        if matches!(address, IpAddr::V6(address) if address.to_ipv4_mapped().is_some()) {
                            return Err(Unpublishable::new(format!("CoreDNS treats {address} as an IPv4 address")));
                        }
                        let sources = wanted.targets.iter().filter(|target| target.addresses.contains(&address));
                        let clusters: BTreeSet<&str> = sources.map(|target| target.cluster.as_ref()).collect_btree();
                        if !clusters.is_empty() {
                            let clusters: Vec<&str> = clusters.into_iter().collect();
                            set.properties.insert(format!("{CLUSTER}{address}"), clusters.join(","));
                        }
                    }
                }
                RecordType::TXT => {
                    let texts =
                        rrset.data().iter().map(|data| text_as_answered(data)).collect::<Result<Vec<_>, _>>()?;
                    set = RecordSet::data(record_type, ttl, texts);
                }
                RecordType::NS => set = self.name_server_set(apex, ttl)?,
                RecordType::SRV => set = RecordSet::data(record_type, ttl, weights_as_stored(rrset.data())),
                _ => {}
            }
            if matches!(record_type, RecordType::CNAME | RecordType::PTR | RecordType::MX | RecordType::SRV) {
                for data in rrset.data() {
                    check_host(record_type, data)?;
                }
            }
            sets.push(set);
        }
        Ok(Group::new(owner.clone(), sets))
    }

    fn check_name(&self, owner: &OwnerName, apex: &OwnerName) -> Result<(), Unpublishable> {
        let refuse = |message: &str| Err(Unpublishable::new(message));
        if owner.labels().any(|label| WILDCARDS.contains(&label)) {
            return refuse("CoreDNS treats the labels `*` and `any` of a question as wildcards");
        }
        if owner.labels().any(is_target_label) || self.prefix.key(owner).is_none() {
            return refuse("a label has a slash, or begins with `=`, which keys cannot contain");
        }
        let Some((addresses, servers)) = apex_names(apex) else {
            return refuse("the zone is too long for keys");
        };
        if owner.is_at_or_below(&addresses) || owner.is_at_or_below(&servers) {
            return refuse("CoreDNS reserves this name for the apex");
        }
        // CoreDNS counts the extra label of each target's key towards the length of the name.
        if owner.child(&[b'='; 25]).is_err() {
            return refuse("the name is too long for keys: it must leave 26 octets free");
        }
        Ok(())
    }

    fn name_server_set(&self, apex: &OwnerName, ttl: u32) -> Result<RecordSet, Unpublishable> {
        let too_long = |_| Unpublishable::new("the zone is too long for keys");
        let mut set = RecordSet::data(RecordType::NS, ttl, []);
        let Some((_, servers)) = apex_names(apex) else {
            return Err(Unpublishable::new("the zone is too long for keys"));
        };
        let mut data = BTreeSet::new();
        for (label, addresses) in &self.name_servers {
            data.insert(servers.child(label.as_bytes()).map_err(too_long)?.as_wire().into());
            // Sort them as strings, which is the order in which they are read back.
            let addresses: BTreeSet<String> = addresses.iter().map(ToString::to_string).collect_btree();
            let addresses: Vec<String> = addresses.into_iter().collect();
            set.properties.insert(format!("{ADDRESS}{label}"), addresses.join(","));
        }
        set.content = Content::Data(data);
        Ok(set)
    }

    /// All keys of a group from [`Codec::translate`] or from a read of our own keys, sorted.
    pub(crate) fn pairs(&self, apex: &OwnerName, group: &Group, placement: Placement) -> Vec<Pair> {
        let owner = group.owner();
        let mut pairs = Vec::new();
        let apex_names = (owner == apex).then(|| apex_names(apex)).flatten();
        let address_owner = apex_names.as_ref().map_or(owner, |(addresses, _)| addresses);
        let text = owner.to_string();
        let service = |ttl| Service {
            ttl,
            group: text.clone(),
            owner: self.manager.as_str().to_owned(),
            port: NO_PORT,
            ..Service::default()
        };
        for set in group.sets() {
            let Content::Data(data) = &set.content else { continue };
            let (record_type, base) = (set.record_type, service(set.ttl.unwrap_or_default()));
            for data in data {
                match record_type {
                    RecordType::A | RecordType::AAAA => {
                        let Some(address) = address(data) else { continue };
                        let host = address.to_string();
                        let clusters = set.properties.get(&format!("{CLUSTER}{address}")).map_or("", |list| list);
                        for cluster in clusters.split(',') {
                            let service = Service {
                                host: host.clone(),
                                cluster: cluster.to_owned(),
                                targetstrip: 1,
                                ..base.clone()
                            };
                            pairs.extend(self.pair(address_owner, record_type, &host, &service));
                        }
                    }
                    RecordType::CNAME => {
                        let host = target(record_type, data);
                        if placement.at {
                            let service = Service { host: host.clone(), ..base.clone() };
                            pairs.extend(self.own_pair(owner, &service));
                        }
                        if placement.below {
                            let service = Service { host: host.clone(), targetstrip: 1, ..base.clone() };
                            pairs.extend(self.pair(owner, record_type, &host, &service));
                        }
                    }
                    RecordType::PTR => {
                        let service = Service { host: target(record_type, data), ..base.clone() };
                        pairs.extend(self.own_pair(owner, &service));
                    }
                    RecordType::TXT => {
                        let written = written_text(&strings(data));
                        let host = text.clone();
                        let service = Service { host, text: written.clone(), targetstrip: 1, ..base.clone() };
                        pairs.extend(self.pair(owner, record_type, &written, &service));
                    }
                    RecordType::MX => {
                        let host = target(record_type, data);
                        let priority = priority(number(data, 0));
                        let label = format!("{priority} {host}");
                        // Leave `targetstrip` unset, or CoreDNS would remove labels from the mail host.
                        let service = Service { host, priority, mail: true, ..base.clone() };
                        pairs.extend(self.pair(owner, record_type, &label, &service));
                    }
                    RecordType::SRV => {
                        let host = target(record_type, data);
                        let (priority, weight) = (priority(number(data, 0)), i64::from(number(data, 2)));
                        let port = i64::from(number(data, 4));
                        let label = format!("{priority} {weight} {port} {host}");
                        let service = Service { host, port, priority, weight, ..base.clone() };
                        pairs.extend(self.pair(owner, record_type, &label, &service));
                    }
                    RecordType::NS => pairs.extend(self.name_server_pairs(set, data, &base)),
                    _ => {}
                }
            }
        }
        if let Some((addresses, _)) = &apex_names
            && !group.is_empty()
            && !group.sets().iter().any(|set| matches!(set.record_type, RecordType::A | RecordType::AAAA))
        {
            let service = Service { host: text.clone(), targetstrip: 1, ..service(0) };
            pairs.extend(self.pair(addresses, RecordType::CNAME, &text, &service));
        }
        pairs.stable_sort();
        pairs.dedup_by(|a, b| a.key == b.key);
        pairs
    }

    fn name_server_pairs(&self, set: &RecordSet, data: &[u8], base: &Service) -> Vec<Pair> {
        let Some(name) = rdata_target(RecordType::NS, data) else { return Vec::new() };
        let label = name.labels().next().map_or_default(String::from_utf8_lossy).into_owned();
        let addresses = set.properties.get(&format!("{ADDRESS}{label}")).map_or("", |list| list);
        let pair = |host: &str| {
            let service = Service { host: host.to_owned(), targetstrip: 1, ..base.clone() };
            self.pair(&name, RecordType::NS, host, &service)
        };
        addresses.split(',').filter(|host| !host.is_empty()).filter_map(pair).collect()
    }

    fn pair(&self, owner: &OwnerName, record_type: RecordType, target: &str, service: &Service) -> Option<Pair> {
        let target = Target { record_type, target, cluster: &service.cluster, manager: self.manager.as_str() };
        let mut key = self.prefix.key(owner)?;
        key.push(b'/');
        key.extend_from_slice(target.label().as_bytes());
        Some(Pair { key, value: service.encode() })
    }

    fn own_pair(&self, owner: &OwnerName, service: &Service) -> Option<Pair> {
        Some(Pair { key: self.prefix.key(owner)?, value: service.encode() })
    }

    /// Reads a key and its value.
    pub(crate) fn read(&self, apex: &OwnerName, key: &[u8], value: &[u8]) -> Result<DecodedKey, InvalidKey> {
        let shown = String::from_utf8_lossy(key);
        let name = self.prefix.name(key);
        let service = match Service::decode(value) {
            Ok(service) => service,
            Err(error) => {
                let message = format!("the value of key {shown} is not valid: {error}");
                let label = name.iter().filter(|name| name.labels().next().is_some_and(is_target_label));
                let parents = label.filter_map(OwnerName::parent).collect::<Vec<_>>();
                return Err(InvalidKey { owners: name.iter().cloned().chain(parents).collect(), message });
            }
        };
        let name = name.map_err(|error| InvalidKey {
            owners: Vec::new(),
            message: format!("key {shown} is not a valid name: {error}"),
        })?;
        let ownership = match service.owner.as_str() {
            "" => Ownership::Unowned,
            owner if owner == self.manager.as_str() => Ownership::Ours,
            owner => Ownership::Foreign(owner.to_owned()),
        };
        if let Some((addresses, servers)) = apex_names(apex) {
            if name.is_below(&servers) {
                let record = name_server(&name, &service);
                return Ok(DecodedKey { owner: apex.clone(), ownership, record });
            }
            if name.is_at_or_below(&addresses) {
                let record = record(&service, apex, ownership == Ownership::Ours);
                let record = record.filter(|one| matches!(one.record_type, RecordType::A | RecordType::AAAA));
                return Ok(DecodedKey { owner: apex.clone(), ownership, record });
            }
        }
        // The owner is the key's name without its first `targetstrip` labels. If that lies outside the zone, use the
        // key's full name.
        let owner = self.prefix.owner(key, &service).ok().filter(|owner| owner.is_at_or_below(apex)).unwrap_or(name);
        let record = record(&service, &owner, ownership == Ownership::Ours);
        Ok(DecodedKey { owner, ownership, record })
    }
}

/// The record that a service represents, by the rules of CoreDNS.
fn record(service: &Service, owner: &OwnerName, is_owned: bool) -> Option<Record> {
    let ttl = service.ttl;
    let of = |record_type, data: Vec<u8>| Some(Record { record_type, ttl, data: data.into(), property: None });
    let address = match service.host.parse() {
        Ok(IpAddr::V6(address)) => Some(address.to_ipv4_mapped().map_or(IpAddr::V6(address), IpAddr::V4)),
        Ok(address) => Some(address),
        Err(_) => None,
    };
    if let Some(address) = address {
        let (record_type, data) = match address {
            IpAddr::V4(address) => (RecordType::A, address.octets().to_vec()),
            IpAddr::V6(address) => (RecordType::AAAA, address.octets().to_vec()),
        };
        let cluster = &service.cluster;
        let property = (!cluster.is_empty()).then(|| (format!("{CLUSTER}{address}"), cluster.clone()));
        return Some(Record { property, ..of(record_type, data)? });
    }
    if !service.text.is_empty() {
        return of(RecordType::TXT, text_rdata(&service.text));
    }
    let host = OwnerName::parse(&service.host).ok()?;
    let numbers = |numbers: &[i64]| {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "CoreDNS cuts them off too")]
        let octets = numbers.iter().flat_map(|number| (*number as u16).to_be_bytes());
        octets.chain(host.as_wire().iter().copied()).collect::<Vec<u8>>()
    };
    let priority = if service.priority == 0 { 10 } else { service.priority };
    if service.mail {
        of(RecordType::MX, numbers(&[priority]))
    } else if service.port > 0 || is_owned && service.port != NO_PORT {
        of(RecordType::SRV, numbers(&[priority, service.weight, service.port]))
    } else if is_reverse(owner) {
        of(RecordType::PTR, host.as_wire().to_vec())
    } else {
        of(RecordType::CNAME, host.as_wire().to_vec())
    }
}

fn name_server(name: &OwnerName, service: &Service) -> Option<Record> {
    let address: IpAddr = service.host.parse().ok()?;
    let mut target = name.clone();
    for _ in 0..service.targetstrip.clamp(0, 127) {
        target = target.parent().filter(|parent| !parent.is_root()).unwrap_or(target);
    }
    let label = target.labels().next().map_or_default(String::from_utf8_lossy).into_owned();
    let property = Some((format!("{ADDRESS}{label}"), address.to_string()));
    Some(Record { record_type: RecordType::NS, ttl: service.ttl, data: target.as_wire().into(), property })
}

fn check_types(wanted: &WantedName) -> Result<(), Unpublishable> {
    let refuse = |message: &str| Err(Unpublishable::new(message));
    let has = |record_type| wanted.rrset(record_type).is_some();
    let hosts = has(RecordType::MX) || has(RecordType::SRV);
    let addresses = !wanted.is_apex() && (has(RecordType::A) || has(RecordType::AAAA));
    if hosts && (addresses || has(RecordType::CNAME) || has(RecordType::TXT)) {
        return refuse(
            "CoreDNS would take the hosts of MX and SRV for aliases of the name, beside its addresses and texts; give \
             them a name of their own",
        );
    }
    if has(RecordType::NS) && !wanted.is_apex() {
        return refuse("CoreDNS does not support delegations in etcd");
    }
    if has(RecordType::CNAME) && (wanted.is_apex() || is_reverse(&wanted.owner)) {
        return refuse("CoreDNS does not answer a CNAME at the apex or in a reverse zone as one");
    }
    if has(RecordType::PTR) && !is_reverse(&wanted.owner) {
        return refuse("CoreDNS answers a PTR outside in-addr.arpa and ip6.arpa as a CNAME");
    }
    if wanted.rrset(RecordType::PTR).is_some_and(|rrset| rrset.data().len() > 1) {
        return refuse("a name can have only one PTR");
    }
    Ok(())
}

fn check_host(record_type: RecordType, data: &[u8]) -> Result<(), Unpublishable> {
    let Some(host) = rdata_target(record_type, data) else {
        return Err(Unpublishable::new(format!("a {record_type} has no host")));
    };
    if host.is_root() || host.to_string().parse::<IpAddr>().is_ok() {
        return Err(Unpublishable::new(format!("CoreDNS does not accept the host `{host}` of a {record_type}")));
    }
    Ok(())
}

/// The TXT data that CoreDNS answers with: the same octets, split into strings as CoreDNS splits them.
fn text_as_answered(data: &[u8]) -> Result<Box<[u8]>, Unpublishable> {
    let octets = strings(data);
    if octets.is_empty() {
        return Err(Unpublishable::new("a key cannot hold an empty TXT"));
    }
    let answered = text_rdata(&written_text(&octets));
    if strings(&answered) != octets {
        return Err(Unpublishable::new("CoreDNS would cut a TXT in the middle of an escaped octet"));
    }
    Ok(answered.into())
}

/// CoreDNS treats weight 0 as 100, so it is stored as 1 if another record of the same priority has a weight.
fn weights_as_stored(data: &[Box<[u8]>]) -> Vec<Box<[u8]>> {
    let weighted: SortedSet<u16> = data.iter().filter(|data| number(data, 2) > 0).map(|data| number(data, 0)).collect();
    let stored = data.iter().map(|data| {
        let mut data = data.clone();
        if number(&data, 2) == 0 && weighted.contains(&number(&data, 0)) {
            data[2..4].copy_from_slice(&1_u16.to_be_bytes());
        }
        data
    });
    stored.collect()
}

/// The octets of all strings of a TXT record.
fn strings(data: &[u8]) -> Vec<u8> {
    let mut octets = Vec::with_capacity(data.len());
    let mut rest = data;
    while let Some((&length, tail)) = rest.split_first() {
        let length = usize::from(length).min(tail.len());
        octets.extend_from_slice(&tail[..length]);
        rest = &tail[length..];
    }
    octets
}

/// A text in the form that CoreDNS reads: with escapes for backslashes and for octets that are not UTF-8.
fn written_text(octets: &[u8]) -> String {
    let mut text = String::with_capacity(octets.len());
    for chunk in octets.utf8_chunks() {
        text.push_str(&chunk.valid().replace('\\', "\\\\"));
        for octet in chunk.invalid() {
            // Writing to a string does not fail.
            let _ = write!(text, "\\{octet:03}");
        }
    }
    text
}

pub(crate) fn is_reverse(owner: &OwnerName) -> bool {
    let mut labels: Vec<&[u8]> = owner.labels().collect();
    let top = labels.pop();
    top == Some(b"arpa") && labels.pop().is_some_and(|label| label == b"in-addr" || label == b"ip6")
}

fn address(data: &[u8]) -> Option<IpAddr> {
    match data.len() {
        4 => <[u8; 4]>::try_from(data).ok().map(|octets| Ipv4Addr::from(octets).into()),
        16 => <[u8; 16]>::try_from(data).ok().map(|octets| Ipv6Addr::from(octets).into()),
        _ => None,
    }
}

fn target(record_type: RecordType, data: &[u8]) -> String {
    rdata_target(record_type, data).map_or_default(|name| name.to_string())
}

fn number(data: &[u8], at: usize) -> u16 {
    data.get(at..at + 2).and_then(|octets| octets.try_into().ok()).map_or(0, u16::from_be_bytes)
}

fn priority(number: u16) -> i64 {
    if number == 0 { PRIORITY_ZERO } else { number.into() }
}

#[cfg(test)]
mod tests;
