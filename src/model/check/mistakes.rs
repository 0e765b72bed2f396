//! Recognises names and targets that are valid in DNS but almost certainly not what their author meant.

use std::net::IpAddr;

use mcdns_dns::{OwnerName, RecordType};

use super::{Finding, Reason, Severity, shorten};

/// What is wrong with a value, and its likely correction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mistake {
    /// What is wrong.
    pub message: String,
    /// How to fix it.
    pub help: Option<String>,
}

impl Mistake {
    /// A mistake with its fix.
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: Some(help.into()) }
    }

    /// Returns it as a finding.
    pub fn finding(self, reason: impl Into<Reason>, severity: Severity) -> Finding {
        Finding { severity, help: self.help.map(Into::into), ..Finding::new(reason, self.message) }
    }
}

impl From<String> for Mistake {
    fn from(message: String) -> Self {
        Self { message, help: None }
    }
}

/// Removes what people paste along with a host name or an address: space, quotes, a URL scheme, a port or a path.
pub(crate) fn bare_host(text: &str) -> &str {
    let text = text.trim().trim_matches(['"', '\'']);
    let text = text.split_once("://").map_or(text, |(_, rest)| rest.split('/').next().unwrap_or(rest));
    let host = match text.rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() && text.parse::<IpAddr>().is_err() => host,
        _ => text,
    };
    host.trim_end_matches('/').trim_matches(['[', ']'])
}

/// Says how to correct text that was meant to be one host name; `None` if no correction is evident.
pub fn host_correction(text: &str) -> Option<String> {
    let bare = bare_host(text);
    if bare != text && OwnerName::parse_host(bare, true).is_ok() {
        return Some(format!("did you mean `{}`?", shorten(bare)));
    }
    text.contains([',', ';']).then(|| "write each name as a list item of its own".to_owned())
}

/// Checks a domain name that need not be a host name.
pub(crate) fn in_name(text: &str) -> Option<Mistake> {
    if let Some(mistake) = octal_wildcard(text) {
        return Some(mistake);
    }
    let shown = shorten(text);
    let plain = text.strip_prefix("*.").unwrap_or(text);
    if plain.contains('*') {
        let message = format!("the `*` in `{shown}` matches only itself");
        return Some(Mistake::new(message, "a wildcard is a first label that consists of `*` alone"));
    }
    // `/` occurs in classless reverse zones (RFC 2317).
    let is_usual = |letter: char| letter.is_ascii_alphanumeric() || "-_./".contains(letter);
    let unusual = plain.chars().find(|letter| !is_usual(*letter))?;
    // An escape shows that the character is intended.
    if text.contains('\\') {
        return None;
    }
    let help = host_correction(text).unwrap_or_else(|| "remove it, or escape it with a backslash".to_owned());
    Some(Mistake::new(format!("`{shown}` has the character `{unusual}`, which host names cannot have"), help))
}

/// Recognises a wildcard that was copied from the API of Route 53, which writes `*` in octal.
pub fn octal_wildcard(text: &str) -> Option<Mistake> {
    let rest = text.strip_prefix(r"\052").filter(|rest| rest.is_empty() || rest.starts_with('.'))?;
    let message = r"`\052` is the label `4`, because escapes in DNS are decimal";
    Some(Mistake::new(message, format!("for a wildcard, write `*{}`", shorten(rest))))
}

/// Recognises a name that repeats the apex of its zone, as in `www.example.com.example.com`.
pub fn repeated_zone(name: &OwnerName, apex: &OwnerName) -> Option<Mistake> {
    // An apex with a single label can repeat by chance, as in `test.test`.
    if apex.label_count() <= 1 {
        return None;
    }
    let before = name.strip_suffix(apex)?;
    let intended = OwnerName::root().prepend_wire(before).ok().filter(|intended| intended.is_at_or_below(apex))?;
    Some(Mistake::new(format!("the zone {apex} appears twice in {name}"), format!("did you mean {intended}?")))
}

/// Says which record type or notation fits a target that its own type rejects.
pub(crate) fn target_correction(target: &str) -> Option<String> {
    let type_of = |address: IpAddr| if address.is_ipv4() { RecordType::A } else { RecordType::AAAA };
    let bare = bare_host(target).trim_end_matches('.');
    let bare = bare.split_once('/').map_or(bare, |(address, _)| address);
    match bare.parse() {
        Ok(address) if bare == target => Some(format!("use recordType {}", type_of(address))),
        Ok(address) => Some(format!("did you mean `{bare}`, with recordType {}?", type_of(address))),
        Err(_) if target.contains([',', ';']) => Some("write each target as a list item of its own".to_owned()),
        Err(_) => {
            let is_host = OwnerName::parse_host(bare, false).is_ok_and(|host| !ends_in_number(&host));
            is_host.then(|| "use recordType CNAME for a host name".to_owned())
        }
    }
}

/// True for a name such as `192.0.2.1`: no top-level domain is a number (RFC 3696 section 2).
pub(crate) fn ends_in_number(name: &OwnerName) -> bool {
    name.labels().last().is_some_and(|label| label.iter().all(u8::is_ascii_digit))
}

/// An RRset that no DNS message can carry.
pub fn too_large(name: &OwnerName, record_type: RecordType, records: usize) -> Mistake {
    let message = format!("{name} {record_type} is omitted: its {records} records do not fit into a DNS message");
    Mistake::new(message, "spread them over several names; a message has at most 65,535 octets")
}
