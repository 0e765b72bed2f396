//! The `probes` settings: the allowed targets of health checks, and the exchange of their results with other mcdns
//! servers ("peers"). A "vantage point" is a named location that servers probe from.

use std::{net::SocketAddr, ops::RangeInclusive, path::PathBuf};

use http::Uri;
use ipnet::IpNet;

use super::{
    layers::{DEFAULT_CHECK_VARIABLE, Layers, Setting},
    parse::ParseError,
    schema,
    server::refuse_without,
    transfer,
};

/// Longest name of a vantage point.
const MAX_NAME: usize = 63;

/// `probes`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeSettings {
    /// `defaultCheck`: whether the load balancers of members are checked without a policy.
    pub default_check: Setting<bool>,
    /// `allowedNetworks`: the only networks that are probed; empty means all.
    pub allowed_networks: Setting<Vec<IpNet>>,
    /// `allowedPorts`: the only ports that are probed; empty means all.
    pub allowed_ports: Setting<Vec<RangeInclusive<u16>>>,
    /// `vantagePoint`: the location of this server. Each location has one vote on a target's health. Always set if
    /// there are peers or a listener.
    pub vantage_point: Setting<Option<String>>,
    /// `peers`: servers whose results are read.
    pub peers: Setting<Vec<Uri>>,
    /// `listen`: where peers read this server's results.
    pub listen: Setting<Option<SocketAddr>>,
    /// `tokenFile`: the tokens that peers share. It is set if there are peers or a listener.
    pub token_file: Setting<Option<PathBuf>>,
    /// `certificate`: the listener's certificate chain, in PEM format. It is set if there is a listener.
    pub certificate: Setting<Option<PathBuf>>,
    /// `key`: the private key of the certificate, in PEM format. It is set if there is a listener.
    pub key: Setting<Option<PathBuf>>,
    /// `ca`: the certificate authorities of the peers, in PEM format; by default the system's roots.
    pub ca: Setting<Option<PathBuf>>,
}

/// Reads everything under `probes`.
pub(super) fn read(layers: &mut Layers<'_>, section: &schema::Probes) -> ProbeSettings {
    let errors = layers.findings.len();
    let default_check = layers.find_or_variable(&section.default_check, DEFAULT_CHECK_VARIABLE);
    let settings = ProbeSettings {
        default_check: layers.finish(&section.default_check, default_check, true, ToString::to_string),
        allowed_networks: layers.values(&section.allowed_networks, Vec::new(), None),
        allowed_ports: layers.values(&section.allowed_ports, Vec::new(), None),
        vantage_point: layers.optional(&section.vantage_point, None),
        peers: layers.values(&section.peers, Vec::new(), None),
        listen: layers.optional(&section.listen, None),
        token_file: layers.optional(&section.token_file, None),
        certificate: layers.optional(&section.certificate, None),
        key: layers.optional(&section.key, None),
        ca: layers.optional(&section.ca, None),
    };
    // Skip the check after a parse error, or the invalid value would also be reported as missing.
    if layers.findings.len() == errors {
        settings.check(layers, section);
    }
    settings
}

impl ProbeSettings {
    /// Refuses incomplete combinations.
    fn check(&self, layers: &mut Layers<'_>, section: &schema::Probes) {
        let (listens, peers) = (self.listen.is_set(), &self.peers.value);
        if listens || !peers.is_empty() {
            let (key, origin) = if listens { ("listen", &self.listen.origin) } else { ("peers", &self.peers.origin) };
            let message = format!("is missing, but {key} is set");
            if !self.vantage_point.is_set() {
                let help =
                    "set probes.vantagePoint to the name of the place that this server probes from, such as ohio";
                layers.refuse_from(&section.vantage_point, origin, &message, help);
            }
            if !self.token_file.is_set() {
                let help = "set probes.tokenFile to a file with the shared token; `openssl rand -hex 32` makes one";
                layers.refuse_from(&section.token_file, origin, &message, help);
            }
        }
        for (field, file) in [(&section.certificate, &self.certificate), (&section.key, &self.key)] {
            if !listens {
                refuse_without(layers, field, file, &section.listen);
            } else if !file.is_set() {
                let help = "peers connect with TLS; set probes.certificate and probes.key to PEM files";
                layers.refuse_from(field, &self.listen.origin, "is missing, but listen is set", help);
            }
        }
        if let Some((_, peer)) = peers.iter().enumerate().find(|(index, peer)| peers[..*index].contains(peer)) {
            let message = format!("{} is listed twice", show_peer(peer));
            layers.refuse_from(&section.peers, &self.peers.origin, &message, "name each peer once");
        }
    }
}

/// Whether a text may be the name of a vantage point.
pub fn is_vantage_point(text: &str) -> bool {
    (1..=MAX_NAME).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
}

pub(super) fn vantage_point(text: &str) -> Result<String, ParseError> {
    if is_vantage_point(text) {
        return Ok(text.to_owned());
    }
    let help = format!("write 1 to {MAX_NAME} ASCII letters, digits, `-`, `_` or `.`, such as ohio");
    Err(ParseError::new(format!("`{text}` is not a valid name"), help))
}

/// `https://HOST[:PORT]`.
pub(super) fn peer(text: &str) -> Result<Uri, ParseError> {
    if text.contains('@') {
        return Err(ParseError::new("contains credentials", "put the token into probes.tokenFile"));
    }
    let is_valid = |uri: &Uri| {
        let (Some(host), Some(authority)) = (uri.host(), uri.authority()) else { return false };
        uri.scheme_str() == Some("https")
            && !host.is_empty()
            && (authority == host || uri.port_u16().is_some_and(|port| port != 0))
            && uri.path_and_query().is_none_or(|path| path == "/")
    };
    text.parse().ok().filter(is_valid).ok_or_else(|| {
        let help = "write https://HOST:PORT, with the port of the peer's probes.listen and without a path";
        ParseError::new(format!("`{text}` is not the URL of a peer"), help)
    })
}

pub(super) fn show_peer(peer: &Uri) -> String {
    peer.to_string().trim_end_matches('/').to_owned()
}

/// An address or a prefix.
pub(super) fn network(text: &str) -> Result<IpNet, ParseError> {
    let network = transfer::network(text)?;
    Ok(IpNet::new_assert(network.address, network.prefix))
}

/// `PORT` or `FIRST-LAST`.
pub(super) fn ports(text: &str) -> Result<RangeInclusive<u16>, ParseError> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.trim().parse(), last.trim().parse()) {
        (Ok(first), Ok(last)) if 0 < first && first <= last => Ok(first..=last),
        _ => {
            let help = "write a port from 1 to 65535, or a range such as 8000-8999";
            Err(ParseError::new(format!("`{text}` is neither a port nor a range of ports"), help))
        }
    }
}

pub(super) fn show_ports(ports: &RangeInclusive<u16>) -> String {
    let (first, last) = (ports.start(), ports.end());
    if first == last { first.to_string() } else { format!("{first}-{last}") }
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use crate::{
        Flags,
        tests::{refused, resolve_with_files},
    };

    #[rstest]
    #[case("allowedPorts: [0]", "a port from 1 to 65535")]
    #[case("allowedPorts: [90-80]", "a range such as")]
    #[case("allowedPorts: [65536]", "probes.allowedPorts[0]")]
    #[case("allowedNetworks: [10.0.0.1/8]", "write 10.0.0.0/8")]
    #[case("vantagePoint: 'new york'", "is not a valid name")]
    #[case("peers: ['http://tokyo.example:8443']", "write https://HOST:PORT")]
    #[case("peers: ['tokyo.example:8443']", "write https://HOST:PORT")]
    #[case("peers: ['https://tokyo.example:99999']", "write https://HOST:PORT")]
    #[case("peers: ['https://tokyo.example/probes']", "without a path")]
    #[case("peers: ['https://me:hush@tokyo.example']", "probes.tokenFile")]
    #[case("peers: ['https://tokyo.example'], tokenFile: t", "set probes.vantagePoint")]
    #[case("peers: ['https://tokyo.example'], vantagePoint: ohio", "set probes.tokenFile")]
    #[case("peers: ['https://a.example', 'https://a.example/'], vantagePoint: ohio, tokenFile: t", "listed twice")]
    #[case("listen: '[::1]:8443', vantagePoint: ohio, tokenFile: t, key: k", "probes.certificate: is missing")]
    #[case("key: k", "has no effect without probes.listen")]
    fn invalid_values_and_combinations_are_refused(#[case] section: &str, #[case] expected: &str) {
        let error = refused(&format!("version: 1\nprobes: {{{section}}}\n"));
        assert!(error.contains(expected) && !error.contains("hush"), "{error}");
    }

    #[test]
    fn the_limits_reach_the_engine_and_need_a_restart() {
        let resolve = |text, environment| resolve_with_files(&[], text, environment, &Flags::default()).expect("valid");
        let text = "version: 1\nprobes: {allowedNetworks: [127.0.0.0/8], allowedPorts: [80, 8000-8999]}\n";
        let mut settings = resolve(text, &[("MCDNS_ALLOW_LOOPBACK_TARGETS", "true")]);
        let options = settings.traffic_options();
        let allows = |target: &str| options.limits.refusal(target.parse().expect("an address")).is_none();
        assert!(allows("127.0.0.1:80") && allows("127.0.0.1:8999"));
        assert!(!allows("127.0.0.1:81") && !allows("192.0.2.1:80") && !options.awaits_publishers);
        let fixed = settings.keep_fixed(&resolve("version: 1", &[]));
        let paths: Vec<_> = fixed.into_iter().map(|fixed| fixed.path).collect();
        assert_eq!(paths, ["allowLoopbackTargets", "probes.allowedNetworks", "probes.allowedPorts"]);
    }
}
