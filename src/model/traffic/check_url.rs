//! The URL whose health stands for that of a whole member.

use std::{net::IpAddr, sync::Arc};

use http::Uri;
use mcdns_dns::OwnerName;

use crate::{
    steering::Target,
    traffic::{CheckPolicy, Protocol},
};

/// The annotation of a KubeFedCluster that has its [`CheckUrl`].
pub const CHECK_ANNOTATION: &str = "mcdns.io/check";

/// An agent supplies URLs too, and every probe sends the path.
const MAX_BYTES: usize = 1024;

/// A parsed [`CHECK_ANNOTATION`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckUrl {
    /// The address or the host name in the URL.
    pub target: Target,
    /// The request to each of its addresses.
    pub check: Arc<CheckPolicy>,
}

impl CheckUrl {
    /// Parses an HTTP or HTTPS URL.
    ///
    /// # Errors
    ///
    /// Says what is wrong, without repeating the text, which may have a password.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if text.len() > MAX_BYTES {
            return Err(format!("the URL is longer than {MAX_BYTES} bytes"));
        }
        let (protocol, default_port) = match text.split_once("://") {
            Some((scheme, _)) if scheme.eq_ignore_ascii_case("http") => (Protocol::Http, 80),
            Some((scheme, _)) if scheme.eq_ignore_ascii_case("https") => (Protocol::Https, 443),
            _ => return Err("the URL does not start with http:// or https://".to_owned()),
        };
        let uri: Uri = text.parse().map_err(|error| format!("the URL cannot be parsed: {error}"))?;
        let authority = uri.authority().ok_or("the URL has no host")?;
        if authority.as_str().contains('@') {
            return Err("the URL must not have a user name or a password".to_owned());
        }
        let port = match authority.port_u16() {
            None if authority.as_str() == authority.host() => default_port,
            None | Some(0) => return Err("the port of the URL is not between 1 and 65535".to_owned()),
            Some(port) => port,
        };
        let query = uri.query().map_or_default(|query| format!("?{query}"));
        let path = format!("{}{query}", uri.path());
        let mut check = CheckPolicy { path, expected_statuses: vec![(200, 299)], ..CheckPolicy::new(protocol, port) };
        let target = if let Ok(address) = authority.host().trim_matches(['[', ']']).parse::<IpAddr>() {
            Target::Address(address.to_canonical())
        } else {
            let name = OwnerName::parse_host(authority.host(), false);
            let name = name.map_err(|error| format!("the host of the URL is invalid: {error}"))?.to_string();
            check.host = Some(name.clone());
            Target::HostName(name.into())
        };
        Ok(Self { target, check: check.into() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_its_target_and_request_or_says_what_is_wrong() {
        for (text, expected) in [
            (" HTTPS://LB.example.net./healthz?a=1\n", "HTTPS lb.example.net 443 /healthz?a=1"),
            ("http://192.0.2.1", "HTTP 192.0.2.1 80 /"),
            ("http://[2001:db8::1]:8080?a", "HTTP 2001:db8::1 8080 /?a"),
            ("lb.example.net/healthz", "does not start with"),
            ("tcp://lb.example.net", "does not start with"),
            ("http://", "cannot be parsed"),
            ("http://lb/a b", "cannot be parsed"),
            ("http://user:secret@lb/", "must not have a user name"),
            (&"a".repeat(MAX_BYTES + 1), "longer than"),
            ("http://lb:70000/", "the port"),
            ("http://*.example.net/", "the host"),
        ] {
            let shown = CheckUrl::parse(text)
                .map(|CheckUrl { target, check }| format!("{} {target} {} {}", check.protocol, check.port, check.path));
            let shown = shown.unwrap_or_else(|error| error);
            assert!(shown.contains(expected), "{text}: {shown}");
        }
    }
}
