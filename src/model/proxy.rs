//! Chooses the proxy for a server from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`.

use std::{fmt, net::IpAddr};

/// The proxy that the environment names for a server.
#[derive(Clone, PartialEq, Eq)]
pub struct Proxy {
    /// The variable that names it, for error messages.
    pub variable: &'static str,
    /// Its URL, with a scheme but not validated. It may contain a password.
    pub url: String,
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proxy").field("variable", &self.variable).finish_non_exhaustive()
    }
}

/// Returns the proxy for a server, or `None` for a direct connection. `variable` reads the environment.
///
/// The upper-case variable takes precedence unless it is empty. `NO_PROXY` lists domains (each includes its
/// subdomains), IP addresses, CIDR ranges or `*`; a domain or address may have a port. Loopback is not a special case.
pub fn select(scheme: &str, host: &str, port: Option<u16>, variable: impl Fn(&str) -> Option<String>) -> Option<Proxy> {
    let first = |names: [&'static str; 2]| {
        let value = |name| Some((name, variable(name)?.trim().to_owned()));
        names.into_iter().filter_map(value).find(|(_, value)| !value.is_empty())
    };
    let (names, default_port) = match scheme {
        "https" => (["HTTPS_PROXY", "https_proxy"], 443),
        "http" => (["HTTP_PROXY", "http_proxy"], 80),
        _ => return None,
    };
    let (variable, url) = first(names)?;
    let exceptions = first(["NO_PROXY", "no_proxy"]).unwrap_or_default().1.to_ascii_lowercase();
    let host = host.to_ascii_lowercase();
    let port = port.unwrap_or(default_port);
    let mut entries = exceptions.split(|one: char| one == ',' || one.is_whitespace());
    if entries.any(|entry| matches(entry, bare(&host), port)) {
        return None;
    }
    let (scheme, rest) = url.split_once("://").unwrap_or(("http", &url));
    // The SOCKS client always lets the proxy resolve names, which is all that `socks5h` adds.
    let scheme = scheme.to_ascii_lowercase().replace("socks5h", "socks5");
    Some(Proxy { variable, url: format!("{scheme}://{rest}") })
}

/// Whether one entry of `NO_PROXY` covers a server.
fn matches(entry: &str, host: &str, port: u16) -> bool {
    let address = host.parse::<IpAddr>().ok();
    if let Some((network, prefix)) = entry.split_once('/') {
        let (Ok(network), Ok(prefix), Some(address)) = (bare(network).parse(), prefix.parse(), address) else {
            return false;
        };
        return is_in(address, network, prefix);
    }
    let pattern = match entry.rsplit_once(':') {
        // An IPv6 address has a port only after brackets.
        Some((pattern, only)) if pattern.ends_with(']') || !pattern.contains(':') => {
            if only.parse() != Ok(port) {
                return false;
            }
            pattern
        }
        _ => entry,
    };
    if pattern == "*" {
        return true;
    }
    if address.is_some() {
        return bare(pattern).parse().ok() == address;
    }
    let domain = bare(pattern).trim_start_matches(['*', '.']);
    !domain.is_empty() && host.strip_suffix(domain).is_some_and(|labels| labels.is_empty() || labels.ends_with('.'))
}

fn is_in(address: IpAddr, network: IpAddr, prefix: u32) -> bool {
    match (address, network) {
        (IpAddr::V4(address), IpAddr::V4(network)) => (address.to_bits() ^ network.to_bits()).leading_zeros() >= prefix,
        (IpAddr::V6(address), IpAddr::V6(network)) => (address.to_bits() ^ network.to_bits()).leading_zeros() >= prefix,
        _ => false,
    }
}

/// Removes the brackets of an IPv6 address and the final dot of a name.
fn bare(host: &str) -> &str {
    host.trim_matches(['[', ']']).trim_end_matches('.')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(scheme: &str, host: &str, port: Option<u16>, variables: &[(&str, &str)]) -> Option<String> {
        let variable = |name: &str| variables.iter().find(|one| one.0 == name).map(|one| one.1.to_owned());
        select(scheme, host, port, variable).map(|proxy| proxy.url)
    }

    #[test]
    fn no_proxy_is_matched_against_the_server() {
        for (no_proxy, host, port, is_direct) in [
            ("", "a.example", None, false),
            ("", "127.0.0.1", None, false),
            (",", "a.example", None, false),
            (".", "a.example.", None, false),
            ("proxy.example", "a.example", None, false),
            ("a.example,", "a.example", None, true),
            (" b.example , A.Example.", "a.EXAMPLE", None, true),
            ("b.example a.example", "a.example.", None, true),
            ("example", "a.example", None, true),
            (".a.example", "a.example", None, true),
            ("*.example", "b.a.example", None, true),
            ("ample", "a.example", None, false),
            ("a.example:6443", "a.example", Some(6443), true),
            ("a.example:6443", "a.example", None, false),
            ("a.example:443", "a.example", None, true),
            ("*", "192.0.2.1", None, true),
            ("2.1", "192.0.2.1", None, false),
            ("192.0.2.1:6443", "192.0.2.1", Some(6443), true),
            ("192.0.2.0/25", "192.0.2.127", None, true),
            ("192.0.2.0/25", "192.0.2.128", None, false),
            ("192.0.2.1/33,x/8,::/0", "192.0.2.1", None, false),
            ("0.0.0.0/0", "a.example", None, false),
            ("2001:db8:0::1", "[2001:db8::1]", None, true),
            ("[2001:db8::1]", "[2001:db8::1]", None, true),
            ("[2001:db8::1]:6443", "[2001:db8::1]", Some(6443), true),
            ("2001:db8::/32", "[2001:db8::1]", None, true),
        ] {
            let found = url("https", host, port, &[("HTTPS_PROXY", "proxy.example:3128"), ("no_proxy", no_proxy)]);
            assert_eq!(found.is_none(), is_direct, "{no_proxy:?} {host} {port:?}");
        }
    }

    #[test]
    fn the_first_variable_of_the_scheme_that_is_not_empty_names_the_proxy() {
        for (scheme, variables, expected) in [
            ("https", &[("HTTPS_PROXY", "a:1"), ("https_proxy", "b:1")][..], Some("http://a:1")),
            ("https", &[("HTTPS_PROXY", ""), ("https_proxy", "HTTPS://u:P@b:1\n")], Some("https://u:P@b:1")),
            ("https", &[("HTTP_PROXY", "a:1")], None),
            ("http", &[("HTTPS_PROXY", "a:1")], None),
            ("http", &[("http_proxy", "socks5h://a:1")], Some("socks5://a:1")),
        ] {
            assert_eq!(url(scheme, "a.example", None, variables).as_deref(), expected, "{variables:?}");
        }
    }
}
