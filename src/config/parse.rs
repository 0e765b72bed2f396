//! Parsers for the text of settings. Each error says what to write instead.

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use ipnet::IpNet;
use mcdns_dns::{OwnerName, to_ascii};
use mcdns_model::{
    check::nearest,
    units::{ByteSize, TimeSpan},
};

/// Longest duration that a setting may have: more than a hundred years is a typing error.
const MAX_DURATION: Duration = Duration::from_hours(100 * 365 * 24);

/// A parse error: why a value is invalid, and how to correct it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParseError {
    /// What is wrong.
    pub message: String,
    /// How to correct it.
    pub help: String,
}

impl ParseError {
    pub(crate) fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: help.into() }
    }
}

/// `ADDR:PORT`; IPv6 in brackets.
pub fn socket_address(text: &str) -> Result<SocketAddr, ParseError> {
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    let message = format!("`{text}` is not an IP address with a port");
    let help = if text.parse::<std::net::Ipv6Addr>().is_ok() {
        format!("write [{text}]:PORT")
    } else if text.parse::<IpAddr>().is_ok() {
        format!("write {text}:PORT")
    } else if let Some(port) = text.strip_prefix(':').or(Some(text)).filter(|port| port.parse::<u16>().is_ok()) {
        format!(
            "write 0.0.0.0:{port} for every IPv4 address, [::]:{port} for every address, 127.0.0.1:{port} for this machine only"
        )
    } else if let Some((_, port)) = text.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()) {
        format!("write an IP address in front of the port, such as 127.0.0.1:{port}; host names are not resolved here")
    } else {
        "write an IP address and a port from 0 to 65535: 127.0.0.1:5300 or [::1]:5300".to_owned()
    };
    Err(ParseError::new(message, help))
}

/// An IP address without a port.
pub fn address(text: &str) -> Result<IpAddr, ParseError> {
    text.parse().map_err(|_| {
        let help = if text.parse::<SocketAddr>().is_ok() {
            "write it without the port"
        } else {
            "write an IPv4 or IPv6 address, such as 192.0.2.1 or 2001:db8::1"
        };
        ParseError::new(format!("`{text}` is not an IP address"), help)
    })
}

/// An address or a prefix, such as `192.0.2.0/24`.
pub fn network(text: &str) -> Result<IpNet, ParseError> {
    crate::probes::network(text)
}

/// `60s`, `5m`, `1h30m`, `500ms`; 0 without a unit.
pub fn duration(text: &str) -> Result<Duration, ParseError> {
    const HELP: &str = "write whole numbers with units: 500ms, 60s, 5m, 1h30m, 7d";
    let has_unit = text == "0" || text.ends_with(char::is_alphabetic);
    match text.parse() {
        Ok(TimeSpan(time)) if has_unit && time <= MAX_DURATION => Ok(time),
        _ if text.contains('.') && text.replace('.', "").parse::<TimeSpan>().is_ok() => {
            Err(ParseError::new(format!("`{text}` is not a valid duration, because it has a fraction"), HELP))
        }
        _ => Err(ParseError::new(format!("`{text}` is not a valid duration"), HELP)),
    }
}

/// A [`duration`] of at most `longest`.
pub(crate) fn duration_up_to(text: &str, longest: Duration) -> Result<Duration, ParseError> {
    let too_long =
        || ParseError::new(format!("`{text}` is too long"), format!("write {} or less", show_duration(longest)));
    Some(duration(text)?).filter(|time| *time <= longest).ok_or_else(too_long)
}

/// The shortest text that [`duration`] reads as this duration.
pub fn show_duration(time: Duration) -> String {
    TimeSpan(time).to_string()
}

/// Whole seconds, as a number or with units; a DNS timer (RFC 2181 section 8: up to 2147483647).
pub fn seconds(text: &str) -> Result<u32, ParseError> {
    const MAX: u32 = 0x7fff_ffff;
    let error = || {
        let help = format!("write 0 to {MAX} seconds, as 3600 or with a unit: 1h");
        ParseError::new(format!("`{text}` is not a valid number of seconds"), help)
    };
    let value = if let Ok(value) = text.parse::<u32>() {
        value
    } else {
        let time = duration(text).ok().filter(|time| time.subsec_millis() == 0).ok_or_else(error)?;
        u32::try_from(time.as_secs()).map_err(|_| error())?
    };
    if value <= MAX { Ok(value) } else { Err(error()) }
}

/// A number of octets: `16777216`, `16MiB`, `16Mi`.
pub fn size(text: &str) -> Result<u64, ParseError> {
    let help = "write octets, or a number with KiB, MiB, GiB or a Kubernetes suffix: 16MiB, 16Mi";
    text.parse::<ByteSize>().map(|size| size.0).map_err(|error| ParseError::new(error.to_string(), help))
}

/// The shortest text that [`size`] reads as this number.
pub(crate) fn show_size(octets: u64) -> String {
    ByteSize(octets).to_string()
}

/// A whole number from 0.
pub fn count(text: &str) -> Result<usize, ParseError> {
    text.parse().map_err(|_| ParseError::new(format!("`{text}` is not a whole number"), "write a number such as 10000"))
}

/// A whole number from 1.
pub fn positive(text: &str) -> Result<usize, ParseError> {
    count(text)
        .ok()
        .filter(|count| *count > 0)
        .ok_or_else(|| ParseError::new(format!("`{text}` is not a whole number above 0"), "write a number such as 100"))
}

/// A whole number from 1 to 100.
pub(crate) fn percent(text: &str) -> Result<u32, ParseError> {
    let percent = text.parse().ok().filter(|percent| (1..=100).contains(percent));
    percent.ok_or_else(|| {
        ParseError::new(format!("`{text}` is not a valid percentage"), "write 1 to 100, without a % sign")
    })
}

/// Narrows a number to 32 bits.
pub fn small(number: usize) -> Result<u32, ParseError> {
    u32::try_from(number).map_err(|_| ParseError::new(format!("{number} is too large"), "write a number such as 100"))
}

/// `true` or `false`, or one of their YAML 1.1 synonyms.
pub fn switch(text: &str) -> Result<bool, ParseError> {
    mcdns_model::units::parse_switch(text)
        .ok_or_else(|| ParseError::new(format!("`{text}` is neither true nor false"), "write true or false"))
}

/// The items of a comma-separated list. Text without any item is returned as it is, for its parser to refuse.
pub(crate) fn items(text: &str) -> Vec<&str> {
    let mut items = Vec::new();
    let mut start = 0;
    let has_password = text.contains('@');
    for (comma, _) in text.match_indices(',') {
        // A password in a URL may contain commas. If the text has credentials, a comma separates items only when
        // another URL follows it.
        if !has_password
            || ["http://", "https://"].iter().any(|scheme| text[comma + 1..].trim_start().starts_with(scheme))
        {
            items.push(text[start..comma].trim());
            start = comma + 1;
        }
    }
    items.push(text[start..].trim());
    items.retain(|item| !item.is_empty());
    if items.is_empty() { vec![text] } else { items }
}

/// Any non-empty text.
pub fn not_empty(text: &str) -> Result<String, ParseError> {
    if text.is_empty() {
        Err(ParseError::new("is empty", "write a value, or remove the key"))
    } else {
        Ok(text.to_owned())
    }
}

/// The apex of a zone. Unicode becomes punycode. Characters that no host name has must be escaped, as in `\044`.
pub fn apex(text: &str) -> Result<OwnerName, ParseError> {
    let text = text.trim();
    strict_apex(text).map_err(|problem| {
        // Strip a scheme, port, quotes and brackets, to suggest the intended name.
        let bare = text.split_once("://").map_or(text, |(_, rest)| rest);
        let bare = bare.split([':', '/']).next().unwrap_or_default();
        let bare = bare.trim_matches(|character: char| !character.is_alphanumeric() && character != '_');
        let help = if text.split('/').next().is_some_and(|address| address.parse::<IpAddr>().is_ok()) {
            "write the name of the reverse zone, such as 2.0.192.in-addr.arpa".to_owned()
        } else if bare.contains([',', ';', ' ', '\t', '\n']) {
            "list each zone separately".to_owned()
        } else if bare.contains('.') && !text.contains('@') && strict_apex(bare).is_ok() {
            format!("did you mean `{bare}`?")
        } else {
            "write a name such as example.com".to_owned()
        };
        ParseError::new(format!("`{text}` {problem}"), help)
    })
}

fn strict_apex(text: &str) -> Result<OwnerName, String> {
    let ascii = to_ascii(text);
    let name = OwnerName::parse(&ascii).map_err(|error| format!("is not a valid name: {error}"))?;
    if name.is_wildcard() {
        return Err("is a wildcard, which cannot be an apex".to_owned());
    }
    if text.parse::<IpAddr>().is_ok() {
        return Err("is an IP address, not a zone name".to_owned());
    }
    // RFC 2317 puts a slash into the names of classless reverse zones.
    let is_reverse = name.labels().last() == Some(b"arpa");
    let is_usual = |character: char| {
        character.is_ascii_alphanumeric() || "-_.\\".contains(character) || character == '/' && is_reverse
    };
    // Symbols such as typographic quotes have a valid punycode form, but are almost certainly a mistake.
    let is_symbol = |character: char| matches!(character, '«' | '»' | '\u{2010}'..='\u{205e}');
    let mut unusual = text
        .chars()
        .filter(|character| is_symbol(*character))
        .chain(ascii.chars().filter(|character| !is_usual(*character)));
    unusual.next().map_or(Ok(name), |character| Err(format!("is not a valid zone name: it contains {character:?}")))
}

/// A host name, such as that of a name server.
pub fn host_name(text: &str) -> Result<OwnerName, ParseError> {
    OwnerName::parse_host(text, false).map_err(|error| {
        ParseError::new(format!("`{text}` is not a valid host name: {error}"), "write a name such as ns1.example.com")
    })
}

/// A mailbox in SOA RNAME format (RFC 1035 section 3.3.13).
pub(crate) fn mailbox(text: &str) -> Result<OwnerName, ParseError> {
    if let Some((local, domain)) = text.split_once('@') {
        let help = format!("write it as a name: {}.{domain}", local.replace('.', "\\."));
        return Err(ParseError::new(format!("`{text}` is a mail address"), help));
    }
    OwnerName::parse(text).map_err(|error| {
        ParseError::new(format!("`{text}` is not a valid name: {error}"), "write a name such as hostmaster.example.com")
    })
}

/// A keyword from a fixed list.
pub fn word<T: Copy>(text: &str, words: &[(&str, T)]) -> Result<T, ParseError> {
    words.iter().find(|(word, _)| *word == text).map(|(_, value)| *value).ok_or_else(|| {
        let known: Vec<_> = words.iter().map(|(word, _)| *word).collect();
        let help = match nearest(text, known.iter().copied()) {
            Some(nearest) => format!("did you mean {nearest}? Known values are {}", known.join(", ")),
            None => format!("write one of {}", known.join(", ")),
        };
        ParseError::new(format!("`{text}` is not a known value"), help)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_read_and_print() {
        for (text, milliseconds) in
            [("60s", 60_000), ("5m", 300_000), ("1h30m", 5_400_000), ("500ms", 500), ("7d", 604_800_000), ("0", 0)]
        {
            let time = duration(text).expect("a duration");
            assert_eq!(time, Duration::from_millis(milliseconds), "{text}");
            assert_eq!(duration(&show_duration(time)), Ok(time), "{text}");
        }
        for text in ["", "60", "s", "1x", "-5s", "1.5h", "5 m", "99999999999999999999s", "40000d", "ä"] {
            assert!(duration(text).is_err(), "{text}");
        }
        assert_eq!(show_duration(Duration::from_secs(90)), "1m30s");
    }

    #[test]
    fn sizes_read_and_print() {
        for (text, octets) in [("0", 0), ("1000", 1000), ("16MiB", 16 << 20), ("1 GiB", 1 << 30)] {
            assert_eq!(size(text), Ok(octets), "{text}");
            assert_eq!(size(&show_size(octets)), Ok(octets), "{text}");
        }
        for text in ["", "MiB", "16MB", "-1", "99999999999GiB"] {
            assert!(size(text).is_err(), "{text}");
        }
    }

    #[test]
    fn timers_end_at_2147483647() {
        assert_eq!(seconds("2147483647"), Ok(0x7fff_ffff));
        assert_eq!(seconds("1h"), Ok(3600));
        for text in ["2147483648", "-1", "1500ms", "x", ""] {
            assert!(seconds(text).is_err(), "{text}");
        }
    }

    #[test]
    fn incomplete_addresses_get_specific_help() {
        for (text, help) in [
            ("127.0.0.1", "write 127.0.0.1:PORT"),
            ("::1", "write [::1]:PORT"),
            (":53", "write 0.0.0.0:53 for"),
            ("53", "write 0.0.0.0:53 for"),
            ("localhost:53", "such as 127.0.0.1:53; host names are not resolved"),
            ("127.0.0.1:99999", "a port from 0 to 65535"),
            ("", "a port from 0 to 65535"),
        ] {
            let error = socket_address(text).expect_err("refused");
            assert!(error.help.contains(help), "{text}: {}", error.help);
        }
    }
}
