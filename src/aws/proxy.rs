//! The HTTP client of all AWS calls, which chooses a proxy for each server.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Mutex, PoisonError},
};

use aws_smithy_http_client::{
    Connector,
    proxy::ProxyConfig,
    tls::{Provider, rustls_provider::CryptoMode},
};
use aws_smithy_runtime_api::client::{
    http::{HttpConnector, HttpConnectorFuture, HttpConnectorSettings, SharedHttpClient, SharedHttpConnector},
    orchestrator::HttpRequest,
    result::ConnectorError,
};
use http::Uri;
use mcdns_model::proxy::{Proxy, select};

/// Returns a client that honours `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`.
pub fn http_client() -> SharedHttpClient {
    let by_timeouts = Mutex::new(BTreeMap::new());
    aws_smithy_runtime_api::client::http::http_client_fn(move |settings, _| {
        let mut known = by_timeouts.lock().unwrap_or_else(PoisonError::into_inner);
        let new = || SharedHttpConnector::new(Router { settings: settings.clone(), by_proxy: Mutex::default() });
        known.entry((settings.connect_timeout(), settings.read_timeout())).or_insert_with(new).clone()
    })
}

/// Keeps one connection pool for each proxy, and one for direct connections.
struct Router {
    settings: HttpConnectorSettings,
    by_proxy: Mutex<BTreeMap<Option<&'static str>, SharedHttpConnector>>,
}

impl std::fmt::Debug for Router {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Router").finish_non_exhaustive()
    }
}

impl HttpConnector for Router {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let proxy = proxy_for(request.uri(), |name| std::env::var(name).ok());
        let config = match proxy.as_ref().map(|proxy| ProxyConfig::all(&proxy.url).map_err(|_| proxy.variable)) {
            None => ProxyConfig::disabled(),
            Some(Ok(config)) => config,
            Some(Err(variable)) => {
                let why = format!("{variable} is not a valid proxy URL; write http://HOST:PORT or https://HOST:PORT");
                return HttpConnectorFuture::ready(Err(ConnectorError::user(why.into())));
            }
        };
        let new = || {
            let builder = Connector::builder().connector_settings(self.settings.clone()).proxy_config(config);
            SharedHttpConnector::new(builder.tls_provider(Provider::Rustls(CryptoMode::Ring)).build())
        };
        let mut known = self.by_proxy.lock().unwrap_or_else(PoisonError::into_inner);
        known.entry(proxy.map(|proxy| proxy.variable)).or_insert_with(new).call(request)
    }
}

fn proxy_for(url: &str, variable: impl Fn(&str) -> Option<String>) -> Option<Proxy> {
    let uri: Uri = url.parse().ok()?;
    let host = uri.host()?;
    // Instance metadata and the Pod Identity agent serve credentials on the node, where no proxy can reach them.
    let is_on_node = match host.trim_matches(['[', ']']).parse() {
        Ok(IpAddr::V4(address)) => address.is_link_local(),
        Ok(IpAddr::V6(address)) => address.segments()[..2] == [0xfd00, 0xec2],
        Err(_) => false,
    };
    select(uri.scheme_str()?, host, uri.port_u16(), variable).filter(|_| !is_on_node)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_server_has_its_own_proxy_and_node_credentials_have_none() {
        let variable = |name: &str| match name {
            "HTTPS_PROXY" | "HTTP_PROXY" => Some("proxy.example:3128".to_owned()),
            "NO_PROXY" => Some("sts.eu-west-1.amazonaws.com,".to_owned()),
            _ => None,
        };
        let chosen = |url| proxy_for(url, variable).map(|proxy| proxy.variable);
        assert_eq!(chosen("https://route53.amazonaws.com/2013-04-01/hostedzone"), Some("HTTPS_PROXY"));
        for direct in ["https://sts.eu-west-1.amazonaws.com/", "http://169.254.170.23/v1", "http://[fd00:ec2::23]/v1"] {
            assert_eq!(chosen(direct), None, "{direct}");
        }
    }
}
