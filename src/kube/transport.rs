//! The connection pool of a client: TCP, a proxy, TLS and HTTP.

use std::pin::Pin;

use http::{Request, Response, Uri};
use hyper::{
    body::Incoming,
    rt::{Read, Write},
};
use hyper_rustls::{FixedServerNameResolver, HttpsConnector, HttpsConnectorBuilder};
use hyper_timeout::TimeoutConnector;
use hyper_util::{
    client::{
        legacy::{
            Client as HttpClient,
            connect::{
                Connection, HttpConnector,
                proxy::{SocksV5, Tunnel},
            },
        },
        proxy::matcher::{Intercept, Matcher},
    },
    rt::{TokioExecutor, TokioTimer},
};
use kube::{
    Config,
    client::{Body, ConfigExt as _},
};
use rustls::ClientConfig;
use tower::{BoxError, Service, ServiceBuilder, util::BoxCloneService};

use crate::{
    error::Error,
    identity::Identity,
    tls::{self, DisabledChecks},
};

/// The size limit of a connection's read buffer, and so of a response's headers. With hyper's default, each watch would
/// keep about 500 kB allocated after its initial list.
pub(crate) const MAX_BUFFER: usize = 32 << 10;

/// Sends requests whose URI is a path to one server.
pub(crate) type Transport = BoxCloneService<Request<Body>, Response<Incoming>, BoxError>;
pub(crate) type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response<Incoming>, BoxError>> + Send>>;

pub(crate) fn new(
    config: &Config,
    disabled_checks: DisabledChecks,
    identity: Option<&Identity>,
) -> Result<Transport, Error> {
    if !matches!(config.cluster_url.scheme_str(), Some("http" | "https")) {
        return Err(Error::Invalid("the server's address must begin with https://".to_owned()));
    }
    let tls = tls::client_config(config, disabled_checks, identity)?;
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(config.connect_timeout);
    let Some(proxy) = &config.proxy_url else { return pool(tcp, tls, config) };
    // The matcher decodes the credentials in the URL.
    let parsed = Matcher::builder().all(proxy.to_string()).build().intercept(&config.cluster_url);
    if proxy.scheme_str() == Some("socks5") {
        let mut socks = SocksV5::new(proxy.clone(), tcp);
        if let Some((user, password)) = parsed.as_ref().and_then(Intercept::raw_auth) {
            socks = socks.with_auth(user.to_owned(), password.to_owned());
        }
        return pool(socks, tls, config);
    }
    let proxy_tls = tls::client_config(config, disabled_checks.for_proxy(), identity)?;
    let mut tunnel = Tunnel::new(proxy.clone(), with_tls(tcp, proxy_tls, config)?);
    if let Some(header) = parsed.as_ref().and_then(Intercept::basic_auth) {
        tunnel = tunnel.with_auth(header.clone());
    }
    pool(tunnel, tls, config)
}

fn with_tls<T>(connector: T, tls: ClientConfig, config: &Config) -> Result<HttpsConnector<T>, Error> {
    let mut https = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http();
    if let Some(name) = &config.tls_server_name {
        let invalid = |_| Error::Invalid("the TLS server name is neither a host name nor an address".to_owned());
        let name = name.clone().try_into().map_err(invalid)?;
        https = https.with_server_name_resolver(FixedServerNameResolver::new(name));
    }
    Ok(https.enable_http1().wrap_connector(connector))
}

/// Makes a transport that speaks TLS over the connections of `connector`.
fn pool<T>(connector: T, tls: ClientConfig, config: &Config) -> Result<Transport, Error>
where
    T: Service<Uri> + Clone + Send + Sync + 'static,
    T::Response: Connection + Read + Write + Send + Unpin + 'static,
    T::Future: Send + 'static,
    T::Error: Into<BoxError>,
{
    let mut connector = TimeoutConnector::new(with_tls(connector, tls, config)?);
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_read_timeout(config.read_timeout);
    connector.set_write_timeout(config.write_timeout);
    connector.set_reset_reader_on_write(config.reset_reader_on_write);
    // Without a timer, the pool keeps expired connections open.
    let http: HttpClient<_, Body> = HttpClient::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .http1_max_buf_size(MAX_BUFFER)
        .build(connector);
    let layers = ServiceBuilder::new().layer(config.base_uri_layer()).layer(config.extra_headers_layer()?);
    Ok(Transport::new(layers.map_err(BoxError::from).service(http)))
}
