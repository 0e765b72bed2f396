//! The client of a running server's API, reached directly or through the Kubernetes API server.

use std::{fs::File, pin::Pin, sync::Arc, time::Duration};

use anyhow::{Context, Result, anyhow, ensure};
use http::{HeaderValue, Method, Request, StatusCode, Uri, header};
use http_body_util::BodyExt as _;
use hyper_util::rt::TokioIo;
use mcdns_admin::{ApiError, COMMAND_FLAGS_HEADER, ClusterSummary, Page, STATED_USER_HEADER};
use mcdns_control::replicas::{self, Replica};
use mcdns_model::{
    bounded,
    check::{CommandFlags, ErrorWithHelp, OneLine, with_help},
};
use mcdns_sources::listener::{Stream, Tokens};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, ServerName, pem::PemObject as _},
};
use serde::de::DeserializeOwned;
use tokio::{net::TcpStream, runtime::Runtime, time::timeout};
use tokio_rustls::TlsConnector;

use super::{kube_clients, live, single_thread_runtime};
use crate::{args::Host, output::Output, settings::Settings};

/// Timeout for opening a direct connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for requests that the server answers from memory.
pub(super) const SHORT_TIMEOUT: Duration = Duration::from_secs(15);
/// Timeout for simulations, and for requests that make the server call a provider.
pub(super) const LONG_TIMEOUT: Duration = Duration::from_mins(5);
/// The largest page that the API allows.
pub(super) const PAGE_SIZE: usize = 1000;

/// The parameters of a request; those without a value are left out.
pub(super) type Query<'a> = &'a [(&'a str, Option<String>)];

/// The admin port of one server.
pub(super) struct AdminPort {
    /// Shared by the ports that use one Kubernetes client.
    runtime: Arc<Runtime>,
    route: Route,
    token: Option<HeaderValue>,
    /// What the server should add to the commands in its advice.
    flags: Option<CommandFlags>,
}

enum Route {
    Direct { url: Uri, tls: Option<TlsConnector> },
    Forwarded(Box<Replica>),
}

impl AdminPort {
    /// Uses the address given with `--admin`, or else the admin address in the settings.
    pub(super) fn at(admin: Option<&str>, settings: &Settings) -> Result<Self> {
        let url = parse_url(&admin.map_or_else(|| settings.admin.value.to_string(), str::to_owned))?;
        let tls = (url.scheme_str() == Some("https")).then(|| connector(settings)).transpose()?;
        Self::new(Route::Direct { url, tls }, single_thread_runtime()?.into(), settings)
    }

    /// Uses a replica in the host cluster, through a port forward.
    pub(super) fn in_cluster(host: &Host, settings: &Settings) -> Result<Self> {
        let runtime = single_thread_runtime()?;
        let client =
            runtime.block_on(kube_clients::host(host, settings, "; or name a server with --admin ADDR:PORT"))?;
        let namespace = kube_clients::namespace(host.kubefed_namespace.as_deref(), settings);
        let replica =
            runtime.block_on(reachable_replica(&client, &namespace, &settings.kubernetes.lease_name.value))?;
        Self::new(Route::Forwarded(replica.into()), runtime.into(), settings)
    }

    /// Returns the ports of all running replicas in the host cluster, whether or not they answer.
    pub(super) fn of_all_replicas(host: &Host, settings: &Settings) -> Result<Vec<Self>> {
        let runtime = Arc::new(single_thread_runtime()?);
        let client = runtime.block_on(kube_clients::host(host, settings, ""))?;
        let namespace = kube_clients::namespace(host.kubefed_namespace.as_deref(), settings);
        let replicas =
            match runtime.block_on(replicas::find(&client, &namespace, &settings.kubernetes.lease_name.value)) {
                Err(replicas::ReplicaError::NotFound) => Vec::new(),
                found => found?,
            };
        let port = |replica: Replica| Self::new(Route::Forwarded(replica.into()), Arc::clone(&runtime), settings);
        replicas.into_iter().map(port).collect()
    }

    /// Uses a replica if the arguments name a host cluster, and otherwise behaves like [`AdminPort::at`].
    pub(super) fn open(admin: Option<&str>, host: &Host, settings: &Settings) -> Result<Self> {
        if admin.is_none() && live::is_requested(host) {
            Self::in_cluster(host, settings)
        } else {
            Self::at(admin, settings)
        }
    }

    /// Whether to query a replica in the host cluster. Settings with a kubeconfig may belong to a local server, so that
    /// server is tried first.
    pub(super) fn prefers_cluster(host: &Host, settings: &Settings) -> bool {
        live::is_preferred(host, settings)
            || live::is_configured(settings) && Self::at(None, settings).and_then(|local| local.check()).is_err()
    }

    /// Queries a replica, for a command that can also compute its result from the host's objects. If no replica is
    /// reachable or supports the request, it prints a note and returns `None`.
    pub(super) fn query_replica<T>(
        host: &Host,
        settings: &Settings,
        output: Output,
        ask: impl FnOnce(&Self) -> Result<T>,
    ) -> Result<Option<T>> {
        let why = match Self::in_cluster(host, settings) {
            Ok(port) => match ask(&port) {
                Err(error) if error.is::<ApiUnavailable>() => error,
                result => return result.map(Some),
            },
            // The command itself reports a kubeconfig that cannot be used.
            Err(error) if !is_unavailable(&error) => return Ok(None),
            Err(error) => error,
        };

        output.say(&format!("note: computing from the objects of the host, because no replica can be asked: {why}"));
        Ok(None)
    }

    fn new(route: Route, runtime: Arc<Runtime>, settings: &Settings) -> Result<Self> {
        let read = |path: &std::path::PathBuf| {
            Tokens::read_named(path).map_err(|why| anyhow!("admin.clientTokenFile {} {why}", path.display()))
        };
        let tokens = settings.admin_access.client_token_file.value.as_ref().map(read).transpose()?;
        Ok(Self { runtime, route, token: tokens.and_then(|tokens| tokens.first().cloned()), flags: None })
    }

    /// The URL of the console, or the name of the Pod.
    pub(super) fn describe(&self) -> String {
        self.route.to_string()
    }

    pub(super) fn with_flags(self, flags: CommandFlags) -> Self {
        Self { flags: Some(flags), ..self }
    }

    /// The value of `--admin` that leads here; `None` for a Pod.
    pub(super) fn address(&self) -> Option<String> {
        let Route::Direct { url, tls } = &self.route else { return None };
        let scheme = if tls.is_some() { "https://" } else { "" };
        Some(format!("{scheme}{}", url.authority()?))
    }

    pub(super) fn is_in_cluster(&self) -> bool {
        matches!(self.route, Route::Forwarded(_))
    }

    /// Fails unless mcdns answers.
    pub(super) fn check(&self) -> Result<()> {
        self.metrics().map(drop)
    }

    /// Returns the metrics. They need no token, and their prefix distinguishes any release of mcdns from another
    /// program.
    pub(super) fn metrics(&self) -> Result<String> {
        let (status, body) = self.runtime.block_on(self.route.exchange(Request::get("/metrics"), SHORT_TIMEOUT))?;
        let metrics = String::from_utf8_lossy(&body);
        if status.is_success() && metrics.lines().any(|line| line.starts_with("mcdns_")) {
            return Ok(metrics.into_owned());
        }
        let help = "name the admin port of mcdns with --admin ADDR:PORT, or a host cluster with --context";
        let text = with_help(format!("unexpected response ({status}) from {}, which is not mcdns", self.route), help);
        Err(ApiUnavailable(text).into())
    }

    /// Returns the clusters as this server sees them. The timeout is short, because callers ask every replica in turn.
    pub(super) fn clusters(&self) -> Result<Vec<ClusterSummary>> {
        self.request(Method::GET, "clusters", &[], CONNECT_TIMEOUT)
    }

    /// Reads all pages of a list below `/api/v1/`.
    pub(super) fn request_all<T: DeserializeOwned>(&self, route: &str, query: Query<'_>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        let mut next = Some(0_usize);
        while let Some(offset) = next {
            let paging = [("offset", Some(offset.to_string())), ("limit", Some(PAGE_SIZE.to_string()))];
            let page: Page<T> = self.request(Method::GET, route, &[query, &paging].concat(), SHORT_TIMEOUT)?;
            items.extend(page.items);
            next = page.next_offset.filter(|next| *next > offset);
        }
        Ok(items)
    }

    /// Sends a request to a route below `/api/v1/`.
    pub(super) fn request<T: DeserializeOwned>(
        &self,
        method: Method,
        route: &str,
        query: Query<'_>,
        limit: Duration,
    ) -> Result<T> {
        let query: Vec<_> = query.iter().filter_map(|(key, value)| Some((key, value.as_ref()?))).collect();
        let user = match &self.route {
            Route::Forwarded(replica) if !method.is_safe() => self.runtime.block_on(replica.user_name()),
            _ => None,
        };
        let mut request =
            Request::builder().method(method).uri(format!("/api/v1/{route}?{}", serde_urlencoded::to_string(query)?));
        if let Some(token) = &self.token {
            request = request.header(header::AUTHORIZATION, token);
        }
        if let Some(flags) = &self.flags {
            request = request.header(COMMAND_FLAGS_HEADER, serde_urlencoded::to_string(flags)?);
        }
        if let Some(user) = user {
            request = request.header(STATED_USER_HEADER, escape(&user));
        }
        let (status, body) = self.runtime.block_on(self.route.exchange(request, limit))?;
        let mismatch = || {
            ApiUnavailable(with_help(
                format!("unexpected response ({status}) from {}", self.route),
                "check that it is the admin port of mcdns, in this version",
            ))
        };
        if status.is_success() {
            return Ok(serde_json::from_slice(&body).map_err(|_| mismatch())?);
        }
        let mut error: ApiError = serde_json::from_slice(&body).map_err(|_| mismatch())?;
        // If the server has rejected the arguments, its message needs no prefix.
        if status != StatusCode::UNPROCESSABLE_ENTITY {
            error.error = format!("the admin port answers {}: {error}", status.as_u16());
        }
        if status != StatusCode::UNAUTHORIZED {
            return Err(error.into());
        }
        let mut help = error.help.unwrap_or_default();
        help.push_clause("commands send the token in admin.clientTokenFile (MCDNS_ADMIN_CLIENT_TOKEN_FILE)");
        Err(ApiUnavailable(with_help(error.error, help)).into())
    }
}

/// Whether an error means that no server can be asked, rather than that the request is wrong.
pub(super) fn is_unavailable(error: &anyhow::Error) -> bool {
    error.is::<replicas::ReplicaError>() || error.is::<ApiUnavailable>()
}

/// The admin API cannot be used at all: it is unreachable, incompatible, or rejects the token.
#[derive(Debug)]
struct ApiUnavailable(ErrorWithHelp);

impl std::fmt::Display for ApiUnavailable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for ApiUnavailable {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&self.0)
    }
}

impl Route {
    async fn connect(&self) -> Result<Pin<Box<dyn Stream>>> {
        let (url, tls) = match self {
            Self::Forwarded(replica) => return Ok(Box::pin(super::pod_proxy::connect(replica).await?)),
            Self::Direct { url, tls } => (url, tls),
        };
        let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
        let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect((host, url.port_u16().unwrap_or(443)))).await??;
        Ok(match tls {
            Some(tls) => Box::pin(tls.connect(ServerName::try_from(host.to_owned())?, stream).await?),
            None => Box::pin(stream),
        })
    }

    async fn exchange(&self, request: http::request::Builder, limit: Duration) -> Result<(StatusCode, Vec<u8>)> {
        let (host, help) = match self {
            Self::Direct { url, .. } => (
                url.authority().map_or("", http::uri::Authority::as_str),
                "is `mcdns run` running there? Name its admin port with --admin ADDR:PORT, or a host cluster with --context",
            ),
            Self::Forwarded(_) => ("localhost", "look at the state and the log of the Pod"),
        };
        let exchange = async {
            let (mut sender, connection) =
                hyper::client::conn::http1::handshake(TokioIo::new(self.connect().await?)).await?;
            tokio::spawn(connection);
            let response = sender.send_request(request.header(header::HOST, host).body(String::new())?).await?;
            anyhow::Ok((response.status(), response.collect().await?.to_bytes().into()))
        };
        timeout(limit, exchange).await.unwrap_or_else(|elapsed| Err(elapsed.into())).map_err(|error| {
            if error.is::<replicas::ReplicaError>() {
                return error;
            }
            let place = if matches!(self, Self::Direct { .. }) { host.to_owned() } else { format!("of {self}") };
            ApiUnavailable(with_help(format!("cannot connect to the admin port {place}: {}", error.root_cause()), help))
                .into()
        })
    }
}

impl std::fmt::Display for Route {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Direct { url, .. } => url.fmt(f),
            Self::Forwarded(replica) => write!(f, "Pod {}", OneLine(&replica.name)),
        }
    }
}

/// Returns the first replica whose admin port answers, or the error of the first one.
pub(super) async fn reachable_replica(client: &kube::Client, namespace: &str, lease: &str) -> Result<Replica> {
    let mut first_error = None;
    for replica in replicas::find(client, namespace, lease).await? {
        match Route::Forwarded(replica.clone().into()).exchange(Request::get("/healthz"), SHORT_TIMEOUT).await {
            Ok(_) => return Ok(replica),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    Err(first_error.unwrap_or_else(|| replicas::ReplicaError::NotFound.into()))
}

/// Asks a replica why it is not ready. Returns `None` if it is ready, or does not answer.
pub(super) async fn unready_reason(replica: Replica) -> Option<String> {
    let (_, body) = Route::Forwarded(replica.into()).exchange(Request::get("/readyz"), CONNECT_TIMEOUT).await.ok()?;
    Some(String::from_utf8_lossy(&body).lines().next()?.strip_prefix("not ready: ")?.to_owned())
}

/// Parses `ADDR:PORT`, `http://HOST:PORT` or `https://HOST[:PORT]`.
fn parse_url(text: &str) -> Result<Uri> {
    let whole = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
    let is_valid = |url: &Uri| {
        let has_port = url.port_u16().is_some()
            || url.scheme_str() == Some("https") && url.authority().map(AsRef::as_ref) == url.host();
        matches!(url.scheme_str(), Some("http" | "https"))
            && has_port
            && !text.contains('@')
            && url.path_and_query().is_none_or(|path| path == "/")
    };
    whole.parse().ok().filter(is_valid).with_context(|| {
        with_help(
            format!("`{}` is not an admin address", OneLine(text)),
            "write ADDR:PORT, http://HOST:PORT or https://HOST:PORT",
        )
    })
}

#[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
fn connector(settings: &Settings) -> Result<TlsConnector> {
    let mut roots = RootCertStore::empty();
    if let Some(path) = &settings.admin_access.client_ca.value {
        let pem = File::open(path).and_then(bounded::pem);
        let pem = pem.with_context(|| format!("admin.clientCa {} cannot be read", path.display()))?;
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&pem).flatten());
    } else {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    }
    ensure!(
        !roots.is_empty(),
        with_help("there is no certificate to trust", "name a PEM file with admin.clientCa (MCDNS_ADMIN_CLIENT_CA)")
    );
    let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    Ok(Arc::new(builder.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth())
        .into())
}

/// Escapes a segment of a path, or a value in a query.
pub(super) fn escape(text: &str) -> String {
    const RESERVED: &percent_encoding::AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_admin_port_is_written_as_an_address_or_as_a_url() {
        for url in ["127.0.0.1:8080", "http://127.0.0.1:8080", "http://127.0.0.1:8080/"] {
            assert_eq!(parse_url(url).expect(url), "http://127.0.0.1:8080/");
        }
        assert_eq!(parse_url("https://dns.example").expect("a URL").host(), Some("dns.example"));
        for url in
            ["ftp://127.0.0.1:8080", "http://127.0.0.1:8080/cordon", "127.0.0.1", "https://a:99999", "me@a:1", ""]
        {
            assert!(parse_url(url).is_err(), "{url}");
        }
    }
}
