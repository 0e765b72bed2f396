//! `serve.listen`: the addresses that queries are answered on, and the transports of each.
//!
//! An entry is an address or a mapping. `udp` and `tcp` require each other (RFC 7766 section 5). `dot` and `doq` may
//! share an entry, because they use the TCP and the UDP port of the same number (RFC 9250 section 4.1.1). Certificate
//! and key files are read here, so that a wrong path is reported with its line and not when the socket opens.

use std::{fs, net::SocketAddr, path::PathBuf, time::Duration};

use mcdns_serve::{CertificateFiles, Listener, ListenerOptions, Service};

use super::{
    field::{Entries, Field, Values},
    formats::{Format, Protocol},
    layers::{Layers, Setting, join, list_flag},
    parse::{self, ParseError},
    schema,
};

/// Smallest UDP payload that a server may be set to (RFC 6891 section 6.2.5), and the largest that is not certain to be
/// fragmented.
const PAYLOADS: std::ops::RangeInclusive<u16> = 512..=4096;
/// The longest idle timeout that the EDNS keepalive option can express: 16 bits of 100 ms (RFC 7828 section 3.1).
const MAX_IDLE: Duration = Duration::from_millis(6_553_500);
/// The default path for DNS over HTTPS, from the example in RFC 8484 section 4.1.1.
const DOH_PATH: &str = "/dns-query";

/// A value of `transports`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Transport {
    Udp,
    Tcp,
    Dot,
    Doh,
    Doq,
}

pub(super) const TRANSPORTS: [(&str, Transport); 5] = [
    ("udp", Transport::Udp),
    ("tcp", Transport::Tcp),
    ("dot", Transport::Dot),
    ("doh", Transport::Doh),
    ("doq", Transport::Doq),
];

/// Reads all listeners. `flags` are the addresses of `--listen`, each of which serves UDP and TCP.
pub(super) fn read(
    layers: &mut Layers<'_>,
    field: &Field<Entries<schema::Listen>>,
    flags: &[SocketAddr],
) -> Setting<Vec<Listener>> {
    let errors = layers.findings.len();
    let flags: Vec<_> = flags.iter().map(|address| vec![Listener::plain(*address)]).collect();
    let in_file = layers.has(field).then(|| field.items().iter().filter_map(|item| read_entry(layers, item)).collect());
    let found = list_flag("--listen", &flags).or(layers.list_variable_or(field, in_file, plain_entry));
    let default = vec![vec![Listener::plain(SocketAddr::from(([127, 0, 0, 1], 5300)))]];
    let listen = layers.finish(field, found, default, |all| join(all, |entry| show(entry))).map(|all| all.concat());
    if listen.value.is_empty() && layers.findings.len() == errors {
        let help = "name an address, or remove the setting";
        layers.refuse_from(field, &listen.origin, "is empty, so nothing would be answered", help);
    }
    for (index, listener) in listen.value.iter().enumerate() {
        let address = listener.address;
        let taken = |other: &Listener| {
            let (needed, used) = (ports(&listener.service), ports(&other.service));
            other.address == address && (needed.0 && used.0 || needed.1 && used.1)
        };
        // Port 0 selects a free port, so it may be repeated.
        if address.port() != 0 && listen.value[..index].iter().any(taken) {
            layers.refuse_from(field, &listen.origin, &format!("{address} is listed twice"), "name each address once");
        }
    }
    listen
}

/// Whether a service takes the UDP and the TCP port of its address.
fn ports(service: &Service) -> (bool, bool) {
    match service {
        Service::Plain => (true, true),
        Service::Tls(_) | Service::Https { .. } => (false, true),
        Service::Quic(_) => (true, false),
    }
}

fn plain_entry(text: &str) -> Result<Vec<Listener>, ParseError> {
    Ok(vec![Listener::plain(parse::socket_address(text)?)])
}

fn read_entry(layers: &mut Layers<'_>, entry: &Field<schema::Listen>) -> Option<Vec<Listener>> {
    if layers.text(entry).is_some() {
        return layers.parse_with(entry, plain_entry);
    }
    if !layers.has(&entry.address) {
        layers.refuse(entry, "has no address", "write {address: 127.0.0.1:5300, transports: [udp, tcp]}");
        return None;
    }
    // Everything is read before the first return, so that all errors are reported.
    let address = layers.parse(&entry.address);
    let transports = read_transports(layers, &entry.transports);
    let options = read_options(layers, entry);
    let transports = transports?;
    let encrypted = transports.iter().any(|transport| *transport >= Transport::Dot);
    let files = read_pem(layers, &entry.certificate, encrypted).zip(read_pem(layers, &entry.key, encrypted));
    let resource = layers.parse(&entry.path).unwrap_or_else(|| DOH_PATH.to_owned());
    if layers.has(&entry.path) && !transports.contains(&Transport::Doh) {
        layers.refuse(&entry.path, "applies to doh only", "remove it, or write transports: [doh]");
    }
    let (address, options) = (address?, options?);
    let listener = |service| Listener { address, service, options: options.clone() };
    if !encrypted {
        return Some(vec![listener(Service::Plain)]);
    }
    let certificate = files.map(|(certificate, key)| CertificateFiles { certificate, key })?;
    let service = |transport: &Transport| match transport {
        Transport::Doh => Service::Https { certificate: certificate.clone(), path: resource.clone() },
        Transport::Doq => Service::Quic(certificate.clone()),
        _ => Service::Tls(certificate.clone()),
    };
    Some(transports.iter().map(service).map(listener).collect())
}

/// Reads, sorts and deduplicates the transports of an entry, and checks that they can share an address.
fn read_transports(layers: &mut Layers<'_>, field: &Field<Values<Protocol>>) -> Option<Vec<Transport>> {
    if !layers.has(field) {
        return Some(vec![Transport::Udp, Transport::Tcp]);
    }
    let parse = |item| Protocol::parse(layers.text(item)?).map_err(|error| layers.refuse_at(field, item, error)).ok();
    let mut transports: Vec<_> = field.items().iter().filter_map(parse).collect();
    if transports.len() < field.items().len() {
        return None;
    }
    transports.sort_unstable();
    transports.dedup();
    let error = match &transports[..] {
        [Transport::Udp, Transport::Tcp]
        | [Transport::Dot | Transport::Doh | Transport::Doq]
        | [Transport::Dot | Transport::Doh, Transport::Doq] => return Some(transports),
        [] => ParseError::new("is empty", "write [udp, tcp], [dot], [doh] or [doq], or leave it out"),
        [Transport::Udp | Transport::Tcp] => ParseError::new(
            "must name both udp and tcp: a DNS server has both (RFC 7766 section 5)",
            "write [udp, tcp], or leave it out",
        ),
        [Transport::Dot, Transport::Doh, ..] => ParseError::new(
            "dot and doh would share one TCP port",
            "give each an entry of its own: port 853 for dot, port 443 for doh",
        ),
        _ => ParseError::new(
            "encrypted and unencrypted transports would share a port",
            "give each an entry of its own: one with [udp, tcp], one with [dot, doq]",
        ),
    };
    layers.check(field, Err(error))
}

/// Reads a listener's `certificate` or `key`, which encrypted transports require and others forbid.
fn read_pem<F: Format>(layers: &mut Layers<'_>, field: &Field<F>, encrypted: bool) -> Option<F::Value> {
    match (encrypted, layers.has(field)) {
        (true, false) => layers.refuse(field, "is missing", "write certificate: CHAIN.pem and key: KEY.pem"),
        (false, true) => {
            layers.refuse(field, "applies to dot, doh and doq only", "remove it, or name one of these in transports");
        }
        _ => return layers.parse(field),
    }
    None
}

/// Checks that a path is a readable PEM file with a block of the expected kind. The TLS library validates the content.
pub(super) fn pem_file(text: &str, mark: &str, description: &str) -> Result<PathBuf, ParseError> {
    let path = PathBuf::from(parse::not_empty(text)?);
    let help = format!("name a PEM file with a {description} that this user can read");
    let octets = fs::File::open(&path).and_then(mcdns_model::bounded::pem).map_err(|error| {
        ParseError::new(format!("the {description} file {text} cannot be read: {error}"), help.clone())
    })?;
    if !String::from_utf8_lossy(&octets).contains(mark) {
        return Err(ParseError::new(format!("there is no {description} in {text}"), help));
    }
    Ok(path)
}

fn read_options(layers: &mut Layers<'_>, entry: &schema::Listen) -> Option<ListenerOptions> {
    let errors = layers.findings.len();
    let default = ListenerOptions::default();
    let connections = layers.parse(&entry.connections).unwrap_or(default.connections);
    let per_client = layers.parse(&entry.connections_per_client);
    let idle = layers.parse(&entry.idle_timeout).unwrap_or(default.idle);
    let options = ListenerOptions {
        udp_payload: layers.parse(&entry.payload).unwrap_or(default.udp_payload),
        transfers: layers.parse(&entry.transfers).unwrap_or(default.transfers),
        rate_limit: layers.parse(&entry.rate_limit).unwrap_or(default.rate_limit),
        connections,
        connections_per_client: per_client.unwrap_or(default.connections_per_client.min(connections)),
        idle,
        lifetime: layers.parse(&entry.lifetime).unwrap_or(default.lifetime.max(idle)),
    };
    if options.lifetime < idle {
        let help = format!("write {} or more", parse::show_duration(idle));
        layers.refuse(&entry.lifetime, "is shorter than idleTimeout", &help);
    }
    if options.connections_per_client > connections {
        let help = format!("write 1 to {connections}");
        layers.refuse(&entry.connections_per_client, "is more than connections allows", &help);
    }
    (layers.findings.len() == errors).then_some(options)
}

pub(super) fn payload(text: &str) -> Result<u16, ParseError> {
    text.parse().ok().filter(|octets| PAYLOADS.contains(octets)).ok_or_else(|| {
        let help = format!("write {} to {} octets; 1232 fits every path", PAYLOADS.start(), PAYLOADS.end());
        ParseError::new(format!("`{text}` is not a valid size of a UDP answer"), help)
    })
}

pub(super) fn idle_time(text: &str) -> Result<Duration, ParseError> {
    let time = parse::duration(text)?;
    if time < Duration::from_millis(100) || time > MAX_IDLE {
        let message = format!("`{text}` cannot be sent to clients as an idle timeout (RFC 7828 section 3.1)");
        return Err(ParseError::new(message, "write 100ms to 1h49m13s"));
    }
    Ok(time)
}

pub(super) fn http_path(text: &str) -> Result<String, ParseError> {
    if let Some(path) = text.strip_suffix("{?dns}") {
        return Err(ParseError::new(format!("`{text}` is a URI template"), format!("write its path alone: {path}")));
    }
    let plain = |letter: char| letter.is_ascii_graphic() && !matches!(letter, '?' | '#' | '{' | '}');
    if text.starts_with('/') && text.chars().all(plain) {
        return Ok(text.to_owned());
    }
    Err(ParseError::new(format!("`{text}` is not the path of a URI"), format!("write one such as {DOH_PATH}")))
}

/// Formats an entry for `mcdns settings`, with non-default transports and options in parentheses.
fn show(entry: &[Listener]) -> String {
    let Some(first) = entry.first() else { return String::new() };
    let mut parts = Vec::new();
    let transports: Vec<_> = entry
        .iter()
        .filter_map(|listener| match &listener.service {
            Service::Plain => None,
            Service::Tls(_) => Some("dot".to_owned()),
            Service::Https { path, .. } => Some(format!("doh {path}")),
            Service::Quic(_) => Some("doq".to_owned()),
        })
        .collect();
    if !transports.is_empty() {
        parts.push(transports.join(", "));
    }
    if let Service::Tls(files) | Service::Quic(files) | Service::Https { certificate: files, .. } = &first.service {
        parts.push(format!("certificate {}", files.certificate.display()));
        parts.push(format!("key {}", files.key.display()));
    }
    let (options, default) = (&first.options, ListenerOptions::default());
    let mut differs = |is: bool, text: String| {
        if is {
            parts.push(text);
        }
    };
    differs(options.udp_payload != default.udp_payload, format!("payload {}", options.udp_payload));
    differs(!options.transfers, "no transfers".to_owned());
    differs(!options.rate_limit, "no rate limit".to_owned());
    differs(options.connections != default.connections, format!("connections {}", options.connections));
    let per_client = options.connections_per_client;
    differs(per_client != default.connections_per_client.min(options.connections), format!("{per_client} per client"));
    differs(options.idle != default.idle, format!("idle {}", parse::show_duration(options.idle)));
    differs(options.lifetime != default.lifetime, format!("lifetime {}", parse::show_duration(options.lifetime)));
    if parts.is_empty() { first.address.to_string() } else { format!("{} ({})", first.address, parts.join("; ")) }
}
