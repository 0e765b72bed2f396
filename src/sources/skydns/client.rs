//! Checks the options, and configures the etcd client.

use std::time::Duration;

use mcdns_etcd_client::Cluster;
use mcdns_model::redact;

use super::{OpenError, Options, Password, Tls};

/// Time limit for connecting, and for answering a request; the same as in CoreDNS and external-dns.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Rejects options that can never work.
pub(super) fn check(options: &Options) -> Result<(), OpenError> {
    let mut secure = None;
    for endpoint in &options.endpoints {
        let invalid = || OpenError::Endpoint(redact::urls(endpoint));
        let uri: http::Uri = endpoint.parse().map_err(|_| invalid())?;
        let is_secure = match uri.scheme_str() {
            Some("http") => false,
            Some("https") => true,
            _ => return Err(invalid()),
        };
        if uri.host().is_none_or(str::is_empty) || uri.path_and_query().is_some_and(|path| path != "/") {
            return Err(invalid());
        }
        if secure.is_some_and(|secure| secure != is_secure) {
            return Err(OpenError::Mixed);
        }
        secure = Some(is_secure);
    }
    match secure {
        None => Err(OpenError::NoEndpoint),
        Some(false) if options.tls != Tls::default() => Err(OpenError::TlsWithoutHttps),
        Some(_) => Ok(()),
    }
}

/// A client that has not connected yet.
pub(super) fn cluster(options: Options) -> Cluster {
    let password = |password| match password {
        Password::Text(text) => mcdns_etcd_client::Password::Text(text),
        Password::File(path) => mcdns_etcd_client::Password::File(path),
    };
    Cluster::new(mcdns_etcd_client::Options {
        endpoints: options.endpoints,
        user: options.user.map(|user| (user.name, password(user.password))),
        ca: options.tls.ca,
        identity: options.tls.identity,
        server_name: None,
        timeout: TIMEOUT,
        probe_key: options.prefix.range(),
    })
}
