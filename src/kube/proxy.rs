//! The proxy through which an API server is reached.

use std::net::IpAddr;

use http::Uri;
use kube::Config;
use mcdns_crds::has_valid_port;
use mcdns_model::proxy::{Proxy, select};

/// Sets the proxy that the environment names for the server, unless the settings have one of their own.
pub fn add_from_environment(config: &mut Config) -> Result<(), String> {
    if let Some(own) = &config.proxy_url {
        // Validates the URL here, because the error of the `kube` client would quote it, including any password.
        parse("proxy-url", &own.to_string())?;
    } else if let Some(proxy) = proxy_for(&config.cluster_url, |name| std::env::var(name).ok()) {
        config.proxy_url = Some(parse(proxy.variable, &proxy.url)?);
    }
    Ok(())
}

/// The proxy of the environment for a server. As in kubectl, a server on loopback has none.
fn proxy_for(server: &Uri, variable: impl Fn(&str) -> Option<String>) -> Option<Proxy> {
    let host = server.host()?;
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    if host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.to_canonical().is_loopback()) {
        return None;
    }
    select(server.scheme_str()?, host, server.port_u16(), variable)
}

/// Parses the URL of a proxy. The error names its `origin`, but not the URL, which may contain a password.
pub fn parse(origin: &str, url: &str) -> Result<Uri, String> {
    let uri = url.parse::<Uri>().ok().filter(|uri| uri.authority().is_some_and(|one| has_valid_port(one.as_str())));
    let uri = uri.ok_or_else(|| format!("{origin} is not a URL such as http://proxy.example:3128"))?;
    if !matches!(uri.scheme_str(), Some("http" | "https" | "socks5")) {
        return Err(format!("{origin} must begin with http://, https:// or socks5://"));
    }
    Ok(uri)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_and_the_servers_in_no_proxy_are_reached_directly() {
        let variable = |name: &str| match name {
            "HTTPS_PROXY" | "HTTP_PROXY" => Some("proxy.example:3128".to_owned()),
            "NO_PROXY" => Some("proxy.example, a.example:6443,".to_owned()),
            _ => None,
        };
        for (server, is_direct) in [
            ("https://127.0.0.1:6443", true),
            ("https://127.8.9.10", true),
            ("https://[::1]:6443", true),
            ("https://[::ffff:127.0.0.1]", true),
            ("http://localhost:8001", true),
            ("https://a.example:6443", true),
            ("https://a.example", false),
            ("https://localhost.example", false),
            ("https://192.0.2.1", false),
        ] {
            assert_eq!(proxy_for(&Uri::from_static(server), variable).is_none(), is_direct, "{server}");
        }
    }

    #[test]
    fn an_invalid_proxy_is_reported_without_its_password() {
        for url in ["ftp://user:hunter2@proxy.example", "http://user:hunter2@proxy.example:99999"] {
            let mut config = Config::new(Uri::from_static("https://a.example"));
            config.proxy_url = Some(Uri::from_static(url));
            let error = add_from_environment(&mut config).unwrap_err();
            assert!(error.starts_with("proxy-url ") && !error.contains("hunter2"), "{error}");
        }
    }
}
