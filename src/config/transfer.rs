//! `serve.zones[].transfer` and `serve.transfer`: who may transfer a zone, and who is notified of changes.
//!
//! `allow` grants access by address and `keys` by TSIG key; if both are set, both must match. `rules` is a list of such
//! pairs, of which one must match. A zone inherits unset keys from `serve.transfer`. By default, that allows only
//! connections from and to loopback, so a forgotten setting does not expose a zone.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use mcdns_dns::OwnerName;
use mcdns_model::check::nearest;
use mcdns_serve::{AccessList, AccessRule, Network, Secondary, TransferLimits, ZonePolicy};

use super::{
    field::{Entries, Field, List},
    layers::{Layers, join},
    parse::{self, ParseError},
    schema,
};

/// The default port of a secondary.
const DNS_PORT: u16 = 53;

/// `transfer` of one zone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TransferSettings {
    /// Who may transfer the zone; `None` inherits `serve.transfer`.
    pub access: Option<AccessList>,
    /// Who is notified of changes; `None` inherits `serve.transfer`.
    pub notify: Option<Vec<Secondary>>,
    /// The default source addresses of NOTIFY messages; `None` inherits `serve.transfer`.
    pub sources: Option<Vec<IpAddr>>,
}

/// The settings that grant transfer access; `None` if unset.
struct Access {
    allow: Option<Vec<Network>>,
    keys: Option<Vec<OwnerName>>,
    rules: Option<Vec<AccessRule>>,
}

/// Reads the policy of `serve.transfer`, for zones without their own.
pub(super) fn read_default(
    layers: &mut Layers<'_>,
    section: &schema::Transfer,
    known: &BTreeSet<OwnerName>,
) -> ZonePolicy {
    let reference = |text: &str| key_reference(text, known);
    let errors = layers.findings.len();
    let rules = read_rules(layers, &section.rules, known);
    let keys = layers.parse_list(&section.keys, reference);
    let keys = layers.list_variable_or(&section.keys, keys, reference);
    let keys = layers.finish(&section.keys, keys, Vec::new(), |keys| join(keys, ToString::to_string));
    let by_address = rules.is_none() && !keys.is_set();
    let allow = layers.values(&section.allow, if by_address { Network::LOOPBACK.to_vec() } else { Vec::new() }, None);
    let notify = read_notify(layers, &section.notify, known);
    let notify = layers.list_variable_or(&section.notify, notify, secondary);
    let notify = layers.finish(&section.notify, notify, Vec::new(), |all| join(all, show_secondary)).value;
    let access =
        Access { allow: allow.is_set().then_some(allow.value), keys: keys.is_set().then_some(keys.value), rules };
    let access = if layers.findings.len() == errors {
        access.list().map(|list| list.unwrap_or_else(AccessList::loopback))
    } else {
        Ok(AccessList::default())
    };
    let transfer = access.map_err(|(key, ParseError { message, help })| match key {
        AccessKey::Allow => layers.refuse_from(&section.allow, &allow.origin, &message, &help),
        AccessKey::Keys => layers.refuse_from(&section.keys, &keys.origin, &message, &help),
        AccessKey::Rules => layers.refuse_from(&section.rules, &allow.origin, &message, &help),
    });
    ZonePolicy { transfer: transfer.unwrap_or_default(), notify }
}

/// Reads `serve.transfer.notifySource`: at most one address of each family.
pub(super) fn read_sources(layers: &mut Layers<'_>, section: &schema::Transfer) -> Vec<IpAddr> {
    let sources = layers.values(&section.notify_source, Vec::new(), None);
    if let Err(ParseError { message, help }) = one_of_each_family(&sources.value) {
        layers.refuse_from(&section.notify_source, &sources.origin, &message, &help);
    }
    sources.value
}

/// Reads the limits of `serve.transfer`, which hold for all zones together.
pub(super) fn read_limits(layers: &mut Layers<'_>, section: &schema::Transfer) -> TransferLimits {
    let defaults = TransferLimits::default();
    let clamp = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
    TransferLimits {
        concurrent: layers.value(&section.concurrent, defaults.concurrent).value,
        differences: layers.value(&section.history.changes, defaults.differences).value,
        octets: clamp(layers.value(&section.history.zone_size, defaults.octets as u64).value),
        total_octets: clamp(layers.value(&section.history.memory, defaults.total_octets as u64).value),
    }
}

/// Gives each secondary without a source address the address of its family in `sources`.
pub(super) fn with_sources(notify: &[Secondary], sources: &[IpAddr]) -> Vec<Secondary> {
    let with_source = |secondary: &Secondary| {
        let of_family = |source: &&IpAddr| source.is_ipv4() == secondary.address.is_ipv4();
        let source = secondary.source.or_else(|| sources.iter().find(of_family).copied());
        Secondary { source, ..secondary.clone() }
    };
    notify.iter().map(with_source).collect()
}

/// Reads `transfer` of one zone.
pub(super) fn read(
    layers: &mut Layers<'_>,
    section: &schema::ZoneTransfer,
    known: &BTreeSet<OwnerName>,
) -> TransferSettings {
    let errors = layers.findings.len();
    let rules = read_rules(layers, &section.rules, known);
    let allow = layers.parse_list(&section.allow, network);
    let allow = allow.inspect(|all| layers.row(&section.allow, join(all, show_network)));
    let keys = layers.parse_list(&section.keys, |text| key_reference(text, known));
    let keys = keys.inspect(|all| layers.row(&section.keys, join(all, ToString::to_string)));
    let notify = read_notify(layers, &section.notify, known);
    let notify = notify.inspect(|all| layers.row(&section.notify, join(all, show_secondary)));
    let sources = layers.parse_list(&section.notify_source, source).inspect(|all| {
        layers.row(&section.notify_source, join(all, ToString::to_string));
        layers.check(&section.notify_source, one_of_each_family(all));
    });
    // Invalid items were dropped, so checking the lists would report follow-up errors.
    if layers.findings.len() > errors {
        return TransferSettings::default();
    }
    let access = Access { allow, keys, rules }.list().unwrap_or_else(|(key, error)| match key {
        AccessKey::Allow => layers.check(&section.allow, Err(error)),
        AccessKey::Keys => layers.check(&section.keys, Err(error)),
        AccessKey::Rules => layers.check(&section.rules, Err(error)),
    });
    TransferSettings { access, notify, sources }
}

enum AccessKey {
    Allow,
    Keys,
    Rules,
}

impl Access {
    /// The access list; `None` if nothing is set. The error names the key that is wrong.
    fn list(self) -> Result<Option<AccessList>, (AccessKey, ParseError)> {
        let rules = match (self.rules, self.allow, self.keys) {
            (Some(rules), None, None) => rules,
            (Some(_), ..) => {
                let help = "write {allow: […], keys: […]} into the list of rules";
                return Err((AccessKey::Rules, ParseError::new("cannot be combined with allow or keys", help)));
            }
            (None, None, None) => return Ok(None),
            (None, _, Some(keys)) if keys.is_empty() => {
                return Err((AccessKey::Keys, ParseError::new("is empty", "name a key, or remove it")));
            }
            (None, Some(allow), Some(_)) if allow.is_empty() => {
                let help = "remove it to accept the keys from any address, or name addresses";
                return Err((AccessKey::Allow, ParseError::new("is empty, but both allow and keys must match", help)));
            }
            // `allow: []` means nobody.
            (None, Some(allow), None) if allow.is_empty() => Vec::new(),
            (None, allow, keys) => {
                vec![AccessRule { networks: allow.unwrap_or_default(), keys: keys.unwrap_or_default() }]
            }
        };
        Ok(Some(AccessList::new(rules)))
    }
}

fn read_rules(
    layers: &mut Layers<'_>,
    field: &Field<List<schema::Rule>>,
    known: &BTreeSet<OwnerName>,
) -> Option<Vec<AccessRule>> {
    let mut rules = layers.has(field).then(Vec::new)?;
    for rule in field.iter() {
        let errors = layers.findings.len();
        let networks = layers.parse_list(&rule.allow, network).unwrap_or_default();
        let keys = layers.parse_list(&rule.keys, |text| key_reference(text, known)).unwrap_or_default();
        if layers.findings.len() == errors
            && (layers.is_mapping(rule) || !layers.has(rule))
            && networks.is_empty()
            && keys.is_empty()
        {
            layers.refuse(rule, "would let everyone in", "name addresses in allow, or keys, or both");
        }
        rules.push(AccessRule { networks, keys });
    }
    layers.row(field, join(&rules, show_rule));
    Some(rules)
}

fn read_notify(
    layers: &mut Layers<'_>,
    field: &Field<Entries<schema::Notify>>,
    known: &BTreeSet<OwnerName>,
) -> Option<Vec<Secondary>> {
    layers.has(field).then(|| field.items().iter().filter_map(|entry| read_secondary(layers, entry, known)).collect())
}

/// A server to notify: an address alone, or a mapping with a key.
fn read_secondary(
    layers: &mut Layers<'_>,
    entry: &Field<schema::Notify>,
    known: &BTreeSet<OwnerName>,
) -> Option<Secondary> {
    if !layers.is_mapping(entry) {
        return layers.parse_with(entry, secondary);
    }
    if !layers.has(&entry.address) {
        layers.refuse(entry, "has no address", "write {address: 192.0.2.53, key: transfer-key}");
        return None;
    }
    let key = layers.parse_with(&entry.key, |text| key_reference(text, known));
    let source = layers.parse(&entry.source);
    let address = layers.parse(&entry.address)?.address;
    if let Some(source) = source.filter(|source| source.is_ipv4() != address.is_ipv4()) {
        let message = format!("`{source}` and {address} are of different families");
        layers.refuse(&entry.source, &message, "use an address of the same family");
    }
    Some(Secondary { address, key, source })
}

/// `192.0.2.53`, `192.0.2.53:5300`, `2001:db8::53`, `[2001:db8::53]:5300`.
pub(super) fn secondary(text: &str) -> Result<Secondary, ParseError> {
    let parsed = text.parse::<IpAddr>().map(|address| SocketAddr::new(address, DNS_PORT));
    let address = parsed.or_else(|_| text.parse::<SocketAddr>()).map_err(|_| {
        let help = "write 192.0.2.53, or with a port other than 53: 192.0.2.53:5300, [2001:db8::53]:5300";
        ParseError::new(format!("`{text}` is not the address of a server"), help)
    })?;
    if address.ip().is_unspecified() || address.ip().is_multicast() || address.port() == 0 {
        return Err(ParseError::new(
            format!("`{text}` is not an address that messages can be sent to"),
            "name one server",
        ));
    }
    Ok(Secondary { address, key: None, source: None })
}

/// An address to send from.
pub(super) fn source(text: &str) -> Result<IpAddr, ParseError> {
    let address = parse::address(text)?;
    if address.is_unspecified() || address.is_multicast() {
        let message = format!("`{text}` is not an address that messages can be sent from");
        return Err(ParseError::new(message, "write an address of this machine, or remove it to use any"));
    }
    Ok(address)
}

fn one_of_each_family(sources: &[IpAddr]) -> Result<(), ParseError> {
    let many = |is_of_family: fn(&IpAddr) -> bool| sources.iter().filter(|source| is_of_family(source)).count() > 1;
    if many(IpAddr::is_ipv4) || many(IpAddr::is_ipv6) {
        let help = "keep one for IPv4 and one for IPv6; a single secondary can have another: {address: …, source: …}";
        return Err(ParseError::new("has two addresses of one family", help));
    }
    Ok(())
}

/// `192.0.2.1`, `192.0.2.0/24`, `2001:db8::/32`.
pub(super) fn network(text: &str) -> Result<Network, ParseError> {
    const HELP: &str = "write an address or a prefix: 192.0.2.1, 192.0.2.0/24, 2001:db8::/32";
    let error = || ParseError::new(format!("`{text}` is neither an address nor a prefix"), HELP);
    if text == "any" {
        let help = "write 0.0.0.0/0 and ::/0 if you really mean everyone";
        return Err(ParseError::new("`any` is neither an address nor a prefix", help));
    }
    let (address, prefix) = text.split_once('/').map_or((text, None), |(address, prefix)| (address, Some(prefix)));
    let address: IpAddr = address.parse().map_err(|_| error())?;
    let bits = if address.is_ipv4() { 32 } else { 128 };
    let prefix = match prefix {
        None => bits,
        Some(prefix) => {
            let long = || ParseError::new(format!("`{text}` must have a prefix length from 0 to {bits}"), HELP);
            prefix.parse::<u8>().ok().filter(|prefix| *prefix <= bits).ok_or_else(long)?
        }
    };
    let network = Network { address, prefix };
    let start = first_address(network);
    if start != address {
        let message = format!("`{text}` has bits set after its prefix");
        return Err(ParseError::new(message, format!("write {start}/{prefix}, or {address} for the single address")));
    }
    Ok(network)
}

fn first_address(network: Network) -> IpAddr {
    let prefix = u32::from(network.prefix);
    match network.address {
        IpAddr::V4(address) => {
            let mask = u32::MAX.checked_shl(32 - prefix).unwrap_or(0);
            Ipv4Addr::from_bits(address.to_bits() & mask).into()
        }
        IpAddr::V6(address) => {
            let mask = u128::MAX.checked_shl(128 - prefix).unwrap_or(0);
            Ipv6Addr::from_bits(address.to_bits() & mask).into()
        }
    }
}

pub(super) fn key_reference(text: &str, known: &BTreeSet<OwnerName>) -> Result<OwnerName, ParseError> {
    let name = OwnerName::parse(text).ok().filter(|name| known.contains(name));
    name.ok_or_else(|| {
        let names: Vec<String> = known.iter().map(ToString::to_string).collect();
        let help = match nearest(text, names.iter().map(String::as_str)) {
            Some(nearest) => format!("did you mean {nearest}?"),
            None if names.is_empty() => "name the key under serve.keys".to_owned(),
            None => format!("known keys are {}", names.join(", ")),
        };
        ParseError::new(format!("there is no key `{text}`"), help)
    })
}

pub(super) fn show_network(network: &Network) -> String {
    let bits = if network.address.is_ipv4() { 32 } else { 128 };
    if network.prefix == bits { network.address.to_string() } else { format!("{}/{}", network.address, network.prefix) }
}

pub(super) fn show_secondary(secondary: &Secondary) -> String {
    let address = secondary.address;
    let key = secondary.key.as_ref().map_or_else(String::new, |key| format!(" ({key})"));
    let source = secondary.source.map_or_else(String::new, |source| format!(" from {source}"));
    format!("{address}{key}{source}")
}

fn show_rule(rule: &AccessRule) -> String {
    let networks = join(&rule.networks, show_network);
    let keys = join(&rule.keys, ToString::to_string);
    match (networks.is_empty(), keys.is_empty()) {
        (false, false) => format!("({networks}) with ({keys})"),
        (false, true) => format!("({networks})"),
        _ => format!("with ({keys})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_read_and_print() {
        for (text, shown) in [
            ("192.0.2.1", "192.0.2.1"),
            ("192.0.2.0/24", "192.0.2.0/24"),
            ("192.0.2.1/32", "192.0.2.1"),
            ("0.0.0.0/0", "0.0.0.0/0"),
            ("2001:db8::/32", "2001:db8::/32"),
            ("::/0", "::/0"),
            ("::1", "::1"),
        ] {
            assert_eq!(network(text).as_ref().map(show_network), Ok(shown.to_owned()), "{text}");
        }
        for (text, help) in [
            ("any", "0.0.0.0/0 and ::/0"),
            ("192.0.2.1/24", "write 192.0.2.0/24, or 192.0.2.1 for"),
            ("2001:db8::1/64", "write 2001:db8::/64, or"),
            ("192.0.2.0/33", "192.0.2.0/24"),
            ("192.0.2.0/", "192.0.2.0/24"),
            ("localhost", "192.0.2.0/24"),
        ] {
            let error = network(text).expect_err(text);
            assert!(error.help.contains(help), "{text}: {error:?}");
        }
    }

    #[test]
    fn secondaries_default_to_port_53() {
        for (text, shown) in [
            ("192.0.2.53", "192.0.2.53:53"),
            ("192.0.2.53:5300", "192.0.2.53:5300"),
            ("2001:db8::53", "[2001:db8::53]:53"),
            ("[2001:db8::53]:5300", "[2001:db8::53]:5300"),
        ] {
            assert_eq!(secondary(text).as_ref().map(show_secondary), Ok(shown.to_owned()), "{text}");
        }
        for text in ["ns2.example.com", "192.0.2.53:0", "0.0.0.0", "224.0.0.251:5353", ""] {
            assert!(secondary(text).is_err(), "{text}");
        }
    }
}
