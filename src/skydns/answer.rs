//! Builds the DNS answer to a query from SkyDNS services. A service is the JSON value of one etcd key.

use std::{collections::HashSet, hash::Hash, net::IpAddr};

use mcdns_dns::{OwnerName, RecordType, Ttl};
use mcdns_zone::{Elsewhere, OtherQuestion, OtherZone as _, Part, Records, Verdict};

use crate::{
    key::strip,
    lookup::{LookupScope, Service, Services, aliases, exists, services},
    store::{Host, HostType, Keys, ParsedService},
    zone::SkyDnsZone,
};

/// Maximum number of CNAMEs that may precede another in a chain.
const MAX_CHAIN: usize = 10;
/// Up to this many items are searched linearly; beyond that, a hash set is faster.
const MAX_LINEAR_SEARCH: usize = 16;
/// Longest character string in octets (RFC 1035 section 3.3).
const LONGEST_STRING: usize = 255;
/// Port value of a service without a port.
const NO_PORT: i64 = -1;
/// Shortest RDATA of an SRV record in octets: three numbers and the root (RFC 2782).
const MIN_SRV_RDATA: usize = 7;
/// Weight of a service that does not set one.
const DEFAULT_WEIGHT: i64 = 100;

/// A lookup has found no keys. The name may still have some for another type.
struct NoKeys;

type LookupResult = Result<(), NoKeys>;

/// Builds the answer to one query.
struct AnswerBuilder<'a, 'r> {
    zone: &'a SkyDnsZone,
    keys: &'a Keys,
    now: u64,
    elsewhere: &'r mut dyn Elsewhere,
    records: &'r mut Records,
    /// Whether an invalid etcd value was found for the name. If the answer has no records, it is then SERVFAIL.
    unreadable: bool,
}

/// A CNAME record to follow.
#[derive(Clone, Copy)]
struct Alias<'n, 'a> {
    name: &'n [u8],
    ttl: Ttl,
    target: &'a OwnerName,
    part: Part,
    /// The type to look up at the target.
    record_type: RecordType,
}

/// Answers a question; see [`OtherZone::answer`](mcdns_zone::OtherZone::answer).
pub(crate) fn answer(
    zone: &SkyDnsZone,
    keys: &Keys,
    question: &OtherQuestion<'_>,
    elsewhere: &mut dyn Elsewhere,
    records: &mut Records,
) -> Verdict {
    let OtherQuestion { name, record_type, part, now } = *question;
    let name = name.as_wire();
    let start = records.mark(part);
    let mut builder = AnswerBuilder { zone, keys, now, elsewhere, records, unreadable: false };
    let found = match record_type {
        RecordType::A | RecordType::AAAA => builder.addresses(name, record_type, part, &mut Vec::new()),
        RecordType::TXT => builder.txt_records(name, part, &mut Vec::new()),
        RecordType::CNAME => builder.alias(name, part),
        RecordType::PTR => builder.ptr_records(name, part),
        RecordType::SRV => builder.srv_records(name, part),
        RecordType::MX => builder.mx_records(name, part),
        RecordType::SOA => {
            builder.soa(part);
            Ok(())
        }
        RecordType::NS if name == zone.names().apex.as_wire() => builder.name_servers(part),
        // SkyDNS cannot store any other type.
        _ => Err(NoKeys),
    };
    if found.is_err() {
        // NXDOMAIN denies all types (RFC 8020 section 2).
        return if builder.has_name(name) { Verdict::NoData } else { Verdict::NxDomain };
    }
    let unreadable = builder.unreadable;
    if records.mark(part) != start {
        Verdict::Positive
    } else if unreadable {
        Verdict::Failure
    } else {
        // The number of keys that one query may visit is limited. Even if that limit ended the search early, answer
        // NODATA: after SERVFAIL, the client would retry at the same cost.
        Verdict::NoData
    }
}

impl<'a> AnswerBuilder<'a, '_> {
    fn services(&mut self, name: &[u8], record_type: RecordType, scope: LookupScope) -> Result<Services<'a>, NoKeys> {
        let services = services(self.keys, name, record_type, scope, self.records).ok_or(NoKeys)?;
        self.unreadable |= services.unreadable;
        Ok(services)
    }

    fn ttl(&self, service: &Service<'_>) -> Ttl {
        service.ttl(self.keys, self.zone.limits(), self.now)
    }

    /// Whether a name exists, for any type. The apex always does, because it has the SOA record.
    fn has_name(&self, name: &[u8]) -> bool {
        name == self.zone.names().apex.as_wire() || exists(self.keys, name)
    }

    /// Adds A or AAAA records, and the CNAMEs that lead to them. `chain` has the CNAME targets followed so far.
    fn addresses(
        &mut self,
        name: &[u8],
        record_type: RecordType,
        part: Part,
        chain: &mut Vec<&'a OwnerName>,
    ) -> LookupResult {
        let names = self.zone.names();
        let apex_match = if name == names.apex.as_wire() {
            self.services(names.apex_dns.as_wire(), record_type, LookupScope::Below).ok()
        } else {
            None
        };
        let mut services = match apex_match {
            Some(services) => services,
            None => self.services(name, record_type, LookupScope::Below)?,
        };
        let mut seen = Seen::default();
        while let Some(service) = services.next(self.records) {
            match (&service.entry.host, record_type) {
                (Host::V4(address), RecordType::A) if seen.is_new(IpAddr::V4(*address)) => {
                    let ttl = self.ttl(&service);
                    self.records.push(part, name, record_type, ttl, |out| out.extend_from_slice(&address.octets()));
                }
                (Host::V6(address), RecordType::AAAA) if seen.is_new(IpAddr::V6(*address)) => {
                    let ttl = self.ttl(&service);
                    self.records.push(part, name, record_type, ttl, |out| out.extend_from_slice(&address.octets()));
                }
                (Host::Name(target), _) if service.entry.host_type() == HostType::Cname => {
                    let ttl = self.ttl(&service);
                    let alias = Alias { name, ttl, target, part, record_type };
                    self.chase(alias, chain, |builder, chain| {
                        builder.addresses(target.as_wire(), record_type, part, chain)
                    });
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn txt_records(&mut self, name: &[u8], part: Part, chain: &mut Vec<&'a OwnerName>) -> LookupResult {
        let mut seen = Seen::default();
        let mut services = self.services(name, RecordType::TXT, LookupScope::Below)?;
        while let Some(service) = services.next(self.records) {
            let entry = service.entry;
            match (entry.host_type(), &entry.host) {
                (HostType::Cname, Host::Name(target)) => {
                    let ttl = self.ttl(&service);
                    let alias = Alias { name, ttl, target, part, record_type: RecordType::TXT };
                    self.chase(alias, chain, |builder, chain| builder.txt_records(target.as_wire(), part, chain));
                }
                (HostType::Txt, _) if seen.is_new(&*entry.text) => {
                    let ttl = self.ttl(&service);
                    self.records.push(part, name, RecordType::TXT, ttl, |out| push_text(out, entry.text.as_bytes()));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Adds a CNAME and the records of its target. Adds nothing if a target in the zone has no records.
    fn chase(
        &mut self,
        alias: Alias<'_, 'a>,
        chain: &mut Vec<&'a OwnerName>,
        next: impl FnOnce(&mut Self, &mut Vec<&'a OwnerName>) -> LookupResult,
    ) {
        let Alias { name, ttl, target, part, record_type } = alias;
        // The answer for a name includes the keys below it, so a CNAME to a subdomain would loop.
        if is_at_or_below(target, name) || chain.len() > MAX_CHAIN || chain.contains(&target) {
            return;
        }
        let start = self.records.mark(part);
        self.records.push(part, name, RecordType::CNAME, ttl, |out| out.extend_from_slice(target.as_wire()));
        let after_cname = self.records.mark(part);
        if target.is_at_or_below(&self.zone.names().apex) {
            chain.push(target);
            // Treat a target that does not exist like a target without records.
            let _ = next(self, chain);
            chain.pop();
            if self.records.mark(part) == after_cname {
                self.records.back_to(start);
            }
        } else if !self.elsewhere.look_up(target.as_wire(), record_type, part, self.records) {
            self.records.back_to(start);
        }
    }

    /// Adds the CNAME of the name's own key or, without such a key, that of a key below it.
    fn alias(&mut self, name: &[u8], part: Part) -> LookupResult {
        let service = match self.services(name, RecordType::CNAME, LookupScope::Exact) {
            Ok(mut services) => services.next(self.records),
            Err(NoKeys) => Some(self.alias_below(name).ok_or(NoKeys)?),
        };
        if let Some(service) = service
            && let Host::Name(target) = &service.entry.host
        {
            let ttl = self.ttl(&service);
            self.records.push(part, name, RecordType::CNAME, ttl, |out| out.extend_from_slice(target.as_wire()));
        }
        Ok(())
    }

    /// Finds an alias that `targetstrip` assigns to the name, as external-dns writes it. Any other alias below the name
    /// belongs to a subdomain.
    fn alias_below(&mut self, name: &[u8]) -> Option<Service<'a>> {
        let mut services = aliases(self.keys, name, self.records)?;
        while let Some(service) = services.next(self.records) {
            let ParsedService { host, target: owner, .. } = service.entry;
            let is_own = owner.as_ref().is_some_and(|owner| owner.as_wire() == name);
            if is_own && matches!(host, Host::Name(target) if !is_at_or_below(target, name)) {
                return Some(service);
            }
        }
        None
    }

    fn ptr_records(&mut self, name: &[u8], part: Part) -> LookupResult {
        let mut seen = Seen::default();
        let mut services = self.services(name, RecordType::PTR, LookupScope::Exact)?;
        while let Some(service) = services.next(self.records) {
            if let Host::Name(target) = &service.entry.host
                && seen.is_new(target)
            {
                let ttl = self.ttl(&service);
                self.records.push(part, name, RecordType::PTR, ttl, |out| out.extend_from_slice(target.as_wire()));
            }
        }
        Ok(())
    }

    fn srv_records(&mut self, name: &[u8], part: Part) -> LookupResult {
        let services = self.srv_services(name)?;
        let weights = Weights::of(&services);
        let (mut targets, mut addresses, mut looked_up) = (Seen::default(), Seen::default(), Seen::default());
        for service in &services {
            if !self.records.has_room() {
                break;
            }
            let entry = service.entry;
            // Truncated to 16 bits, as in CoreDNS.
            #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "CoreDNS cuts them off too")]
            let port = entry.port as u16;
            if entry.port == NO_PORT {
                continue;
            }
            let weight = weights.weight(entry.priority, entry.weight);
            let ttl = self.ttl(service);
            let numbers = [entry.priority, weight, port];
            let data = |out: &mut Vec<u8>, target: &OwnerName| {
                for number in numbers {
                    out.extend_from_slice(&number.to_be_bytes());
                }
                out.extend_from_slice(target.as_wire());
            };
            match (entry.host_type(), &entry.host, &entry.target) {
                (HostType::Cname, Host::Name(host), _) => {
                    let target = strip(host, entry.strip);
                    self.records.push(part, name, RecordType::SRV, ttl, |out| data(out, &target));
                    if looked_up.is_new(target.clone()) {
                        self.addresses_of(&target);
                    }
                }
                (HostType::A | HostType::Aaaa, host, Some(target)) => {
                    if targets.is_new((target, port)) {
                        self.records.push(part, name, RecordType::SRV, ttl, |out| data(out, target));
                    }
                    self.add(target, host, ttl, &mut addresses);
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Collects the services for an SRV answer, whose weights depend on each other. Stops when the answer would be
    /// full.
    fn srv_services(&mut self, name: &[u8]) -> Result<Vec<Service<'a>>, NoKeys> {
        let mut services = self.services(name, RecordType::SRV, LookupScope::Below)?;
        let most = self.records.most(MIN_SRV_RDATA);
        let (mut list, mut targets, mut count) = (Vec::new(), Seen::default(), 0);
        while count <= most
            && let Some(service) = services.next(self.records)
        {
            list.push(service);
            let ParsedService { port, host, target, .. } = service.entry;
            let has_record = match (service.entry.host_type(), host, target) {
                (HostType::Cname, Host::Name(_), _) => true,
                (HostType::A | HostType::Aaaa, _, Some(target)) => targets.is_new((target, *port)),
                _ => false,
            };
            count += usize::from(has_record && *port != NO_PORT);
        }
        Ok(list)
    }

    fn mx_records(&mut self, name: &[u8], part: Part) -> LookupResult {
        let (mut targets, mut addresses, mut looked_up) = (Seen::default(), Seen::default(), Seen::default());
        let mut services = self.services(name, RecordType::MX, LookupScope::Below)?;
        while let Some(service) = services.next(self.records) {
            let entry = service.entry;
            let ttl = self.ttl(&service);
            let data = |out: &mut Vec<u8>, target: &OwnerName| {
                out.extend_from_slice(&entry.priority.to_be_bytes());
                out.extend_from_slice(target.as_wire());
            };
            match (entry.host_type(), &entry.host, &entry.target, &entry.name) {
                (HostType::Cname, Host::Name(host), ..) => {
                    let target = strip(host, entry.strip);
                    self.records.push(part, name, RecordType::MX, ttl, |out| data(out, &target));
                    if looked_up.is_new(target.clone()) {
                        self.addresses_of(&target);
                    }
                }
                (HostType::A | HostType::Aaaa, host, Some(target), Some(key)) => {
                    if targets.is_new((target, entry.priority)) {
                        self.records.push(part, name, RecordType::MX, ttl, |out| data(out, target));
                    }
                    // CoreDNS does not strip labels here.
                    self.add(key, host, ttl, &mut addresses);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn name_servers(&mut self, part: Part) -> LookupResult {
        let names = self.zone.names();
        let (mut servers, mut addresses) = (Seen::default(), Seen::default());
        let mut services = self.services(names.ns_dns.as_wire(), RecordType::NS, LookupScope::Below)?;
        while let Some(service) = services.next(self.records) {
            let entry = service.entry;
            match (entry.host_type(), &entry.target) {
                // A name server must be an address. If no service has an address, the answer is SERVFAIL.
                (HostType::Cname, _) => self.unreadable = true,
                (HostType::A | HostType::Aaaa, Some(target)) => {
                    let ttl = self.ttl(&service);
                    if servers.is_new(target) {
                        let data = |out: &mut Vec<u8>| out.extend_from_slice(target.as_wire());
                        self.records.push(part, names.apex.as_wire(), RecordType::NS, ttl, data);
                    }
                    self.add(target, &entry.host, ttl, &mut addresses);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn soa(&mut self, part: Part) {
        let soa = self.zone.soa();
        let data = soa.data();
        let apex = self.zone.names().apex.as_wire();
        self.records.push(part, apex, RecordType::SOA, soa.ttl, |out| out.extend_from_slice(&data));
    }

    /// Adds addresses of a target to the additional section: from the zone, where CoreDNS looks only for IPv4, or from
    /// other zones.
    fn addresses_of(&mut self, target: &OwnerName) {
        if !target.is_at_or_below(&self.zone.names().apex) {
            for record_type in [RecordType::A, RecordType::AAAA] {
                // The other zone adds its records directly to the additional section.
                self.elsewhere.look_up(target.as_wire(), record_type, Part::Additional, self.records);
            }
            return;
        }
        let unreadable = self.unreadable;
        // The target need not exist.
        let _ = self.addresses(target.as_wire(), RecordType::A, Part::Additional, &mut Vec::new());
        self.unreadable = unreadable;
    }

    /// Adds an address to the additional section.
    fn add<'e>(&mut self, owner: &'e OwnerName, host: &Host, ttl: Ttl, seen: &mut Seen<(&'e OwnerName, IpAddr)>) {
        let (address, record_type) = match host {
            Host::V4(address) => (IpAddr::V4(*address), RecordType::A),
            Host::V6(address) => (IpAddr::V6(*address), RecordType::AAAA),
            _ => return,
        };
        if seen.is_new((owner, address)) {
            self.records.push(Part::Additional, owner.as_wire(), record_type, ttl, |out| match address {
                IpAddr::V4(address) => out.extend_from_slice(&address.octets()),
                IpAddr::V6(address) => out.extend_from_slice(&address.octets()),
            });
        }
    }
}

/// Sums of weights by priority.
struct Weights(Vec<(u16, i64)>);

impl Weights {
    fn of(services: &[Service<'_>]) -> Self {
        let mut sums: Vec<(u16, i64)> = Vec::new();
        for Service { entry, .. } in services {
            let weight = if entry.weight == 0 { DEFAULT_WEIGHT } else { entry.weight };
            match sums.iter_mut().find(|(priority, _)| *priority == entry.priority) {
                Some((_, sum)) => *sum = sum.saturating_add(weight),
                None => sums.push((entry.priority, weight)),
            }
        }
        Self(sums)
    }

    /// Returns a weight as a percentage of its priority's total, at least 1, rounded as in CoreDNS.
    #[expect(
        clippy::cast_precision_loss,
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "CoreDNS computes it this way"
    )]
    fn weight(&self, priority: u16, weight: i64) -> u16 {
        let sum = self.0.iter().find(|(other, _)| *other == priority).map_or(1, |(_, sum)| *sum);
        let own = if weight == 0 { DEFAULT_WEIGHT } else { weight };
        let share = 100.0 / sum as f64 * own as f64;
        (share.floor() as u16).max(1)
    }
}

/// A set for removing duplicate records. The first few items are kept in a vector, which avoids hashing.
struct Seen<T> {
    few: Vec<T>,
    many: HashSet<T>,
}

impl<T: Eq + Hash> Seen<T> {
    fn is_new(&mut self, value: T) -> bool {
        if self.few.contains(&value) {
            return false;
        }
        if self.few.len() < MAX_LINEAR_SEARCH {
            self.few.push(value);
            return true;
        }
        self.many.insert(value)
    }
}

impl<T> Default for Seen<T> {
    fn default() -> Self {
        Self { few: Vec::new(), many: HashSet::new() }
    }
}

fn is_at_or_below(name: &OwnerName, ancestor: &[u8]) -> bool {
    let mut rest = name.as_wire();
    loop {
        if rest == ancestor {
            return true;
        }
        match rest.first() {
            Some(&length) if length > 0 => rest = rest.get(1 + usize::from(length)..).unwrap_or_default(),
            _ => return false,
        }
    }
}

/// RDATA of the TXT record that CoreDNS makes of a text: cut into strings, with backslashes treated as escapes.
pub fn text_rdata(text: &str) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len() + 2);
    push_text(&mut out, text.as_bytes());
    out
}

/// Character strings of a TXT record as CoreDNS makes them: pieces of 255 octets, followed by an empty one if the last
/// is full; in each, a backslash quotes what follows it (RFC 1035 section 5.1).
fn push_text(out: &mut Vec<u8>, text: &[u8]) {
    let last: &[&[u8]] = if !text.is_empty() && text.len().is_multiple_of(LONGEST_STRING) { &[&[]] } else { &[] };
    for piece in text.chunks(LONGEST_STRING).chain(last.iter().copied()) {
        let at = out.len();
        out.push(0);
        let mut rest = piece;
        while let Some((&octet, tail)) = rest.split_first() {
            rest = tail;
            if octet != b'\\' {
                out.push(octet);
                continue;
            }
            let Some((&first, tail)) = rest.split_first() else { break };
            rest = tail;
            match decimal(first, tail) {
                Some(octet) => {
                    out.push(octet);
                    rest = tail.get(2..).unwrap_or_default();
                }
                None => out.push(first),
            }
        }
        out[at] = u8::try_from(out.len() - at - 1).unwrap_or(u8::MAX);
    }
}

/// Decodes the digits of a `\DDD` escape. Values above 255 wrap around, as in the DNS library of CoreDNS.
fn decimal(first: u8, tail: &[u8]) -> Option<u8> {
    let [second, third, ..] = *tail else { return None };
    let digits = [first, second, third];
    digits
        .iter()
        .all(u8::is_ascii_digit)
        .then(|| digits.iter().fold(0_u8, |sum, digit| sum.wrapping_mul(10).wrapping_add(digit - b'0')))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strings(text: &str) -> Vec<Vec<u8>> {
        let mut out = Vec::new();
        push_text(&mut out, text.as_bytes());
        let mut rest = out.as_slice();
        let mut strings = Vec::new();
        while let Some((&length, tail)) = rest.split_first() {
            let (string, next) = tail.split_at(usize::from(length));
            strings.push(string.to_vec());
            rest = next;
        }
        strings
    }

    #[test]
    fn a_text_is_cut_into_strings() {
        for (length, wanted) in [
            (1, &[1][..]),
            (254, &[254]),
            (255, &[255, 0]),
            (256, &[255, 1]),
            (510, &[255, 255, 0]),
            (511, &[255, 255, 1]),
        ] {
            let lengths: Vec<usize> = strings(&"0".repeat(length)).iter().map(Vec::len).collect();
            assert_eq!(lengths, wanted, "{length}");
        }
    }

    #[test]
    fn backslash_escapes_are_decoded() {
        assert_eq!(strings(r#""a\"b\\c\065\"#), [b"\"a\"b\\cA".to_vec()]);
        assert_eq!(strings(r"\6\65x"), [b"665x".to_vec()]);
    }
}
