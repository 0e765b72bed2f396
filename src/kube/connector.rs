//! Opens connections to an API server: TCP, a proxy and TLS.

use http::Uri;
use hyper::rt::{Read, Write};
use hyper_rustls::{FixedServerNameResolver, HttpsConnector, HttpsConnectorBuilder};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::{
    legacy::connect::{
        Connected, Connection, HttpConnector,
        proxy::{SocksV5, Tunnel},
    },
    proxy::matcher::{Intercept, Matcher},
};
use kube::Config;
use rustls::ClientConfig;
use tower::{BoxError, Service, ServiceExt as _, util::BoxCloneSyncService};

use crate::{
    error::Error,
    identity::Identity,
    tls::{self, DisabledChecks},
};

/// An open connection.
pub(crate) trait Socket: Read + Write + Connection + Send + Unpin {}

impl<T: Read + Write + Connection + Send + Unpin> Socket for T {}

impl Connection for Box<dyn Socket> {
    fn connected(&self) -> Connected {
        self.as_ref().connected()
    }
}

/// Opens a connection to the host of a URI.
pub(crate) type Connector = BoxCloneSyncService<Uri, Box<dyn Socket>, BoxError>;

/// The HTTP versions that the TLS handshake offers.
#[derive(Clone, Copy)]
pub(crate) enum Offer {
    Http1,
    Http1AndHttp2,
}

/// The path to one server.
pub(crate) struct Route<'a> {
    config: &'a Config,
    /// Connects directly or through the proxy, without the server's TLS.
    tunnel: Connector,
    tls: ClientConfig,
}

impl<'a> Route<'a> {
    pub(crate) fn new(
        config: &'a Config,
        disabled_checks: DisabledChecks,
        identity: Option<&Identity>,
    ) -> Result<Self, Error> {
        let tls = tls::client_config(config, disabled_checks, identity)?;
        let tunnel = tunnel(config, disabled_checks, identity)?;
        Ok(Self { config, tunnel, tls })
    }

    /// Returns a connector with TLS and the configured timeouts.
    pub(crate) fn connector(&self, offer: Offer) -> Result<Connector, Error> {
        let https = with_tls(self.tunnel.clone(), self.tls.clone(), self.config, offer)?;
        let mut connector = TimeoutConnector::new(https);
        connector.set_connect_timeout(self.config.connect_timeout);
        connector.set_read_timeout(self.config.read_timeout);
        connector.set_write_timeout(self.config.write_timeout);
        connector.set_reset_reader_on_write(self.config.reset_reader_on_write);
        Ok(boxed(connector))
    }
}

fn tunnel(config: &Config, disabled_checks: DisabledChecks, identity: Option<&Identity>) -> Result<Connector, Error> {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(config.connect_timeout);
    // HTTP/2 writes small frames, which must not wait for each other's acknowledgement.
    tcp.set_nodelay(true);
    let tcp = boxed(tcp);
    let Some(proxy) = &config.proxy_url else { return Ok(tcp) };
    // The matcher decodes the credentials in the URL.
    let parsed = Matcher::builder().all(proxy.to_string()).build_lossy().intercept(&config.cluster_url);
    if proxy.scheme_str() == Some("socks5") {
        let mut socks = SocksV5::new(proxy.clone(), tcp);
        if let Some((user, password)) = parsed.as_ref().and_then(Intercept::raw_auth) {
            socks = socks.with_auth(user.to_owned(), password.to_owned());
        }
        return Ok(boxed(socks));
    }
    let proxy_tls = tls::client_config(config, disabled_checks.for_proxy(), identity)?;
    let mut tunnel = Tunnel::new(proxy.clone(), with_tls(tcp, proxy_tls, config, Offer::Http1)?);
    if let Some(header) = parsed.as_ref().and_then(Intercept::basic_auth) {
        tunnel = tunnel.with_auth(header.clone());
    }
    Ok(boxed(tunnel))
}

fn with_tls(
    connector: Connector,
    tls: ClientConfig,
    config: &Config,
    offer: Offer,
) -> Result<HttpsConnector<Connector>, Error> {
    let mut https = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http();
    if let Some(name) = &config.tls_server_name {
        let invalid = |_| Error::Invalid("the TLS server name is neither a host name nor an address".to_owned());
        let name = name.clone().try_into().map_err(invalid)?;
        https = https.with_server_name_resolver(FixedServerNameResolver::new(name));
    }
    Ok(match offer {
        Offer::Http1 => https.enable_http1().wrap_connector(connector),
        Offer::Http1AndHttp2 => https.enable_http1().enable_http2().wrap_connector(connector),
    })
}

fn boxed<T>(connector: T) -> Connector
where
    T: Service<Uri> + Clone + Send + Sync + 'static,
    T::Response: Socket + 'static,
    T::Future: Send + 'static,
    T::Error: Into<BoxError>,
{
    let box_socket = |socket| -> Box<dyn Socket> { Box::new(socket) };
    Connector::new(connector.map_response(box_socket).map_err(Into::<BoxError>::into))
}
