//! The proxy through which an API server is reached.

use http::Uri;
use kube::Config;
use mcdns_api::has_valid_port;

/// Sets the proxy that the environment names for the server, unless the settings have one of their own.
pub fn add_from_environment(config: &mut Config) -> Result<(), String> {
    let url = &config.cluster_url;
    let (scheme, host) = (url.scheme_str().unwrap_or_default(), url.host().unwrap_or_default());
    if let Some(own) = &config.proxy_url {
        // Validates the URL here, because the error of the `kube` client would quote it, including any password.
        parse("proxy-url", &own.to_string())?;
    } else if let Some(proxy) =
        mcdns_model::proxy::select(scheme, host, url.port_u16(), |name| std::env::var(name).ok())
    {
        config.proxy_url = Some(parse(proxy.variable, &proxy.url)?);
    }
    Ok(())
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
    fn an_invalid_proxy_is_reported_without_its_password() {
        for url in ["ftp://user:hunter2@proxy.example", "http://user:hunter2@proxy.example:99999"] {
            let mut config = Config::new(Uri::from_static("https://a.example"));
            config.proxy_url = Some(Uri::from_static(url));
            let error = add_from_environment(&mut config).unwrap_err();
            assert!(error.starts_with("proxy-url ") && !error.contains("hunter2"), "{error}");
        }
    }
}
