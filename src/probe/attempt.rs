//! Makes one attempt of a health check against one address.

use std::{
    collections::HashMap,
    fmt::Display,
    net::{IpAddr, SocketAddr},
    pin::pin,
    sync::{Arc, LazyLock, Mutex, Weak},
};

use futures::{FutureExt as _, future::join_all};
use http::{
    HeaderValue, Request, Uri, header,
    uri::{Authority, PathAndQuery},
};
use mcdns_model::traffic::{CheckPolicy, HTTPS, Probe, ProbeLimits, Protocol};
use rustix::process::{Resource, getrlimit};
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
    task::spawn_blocking,
    time::Instant,
};

use crate::{
    connection::{self, Failure, Outcome, Pass},
    connections::Connections,
    grpc,
    http_status::{self, Head},
    lock, time_limit,
    tls::{self, Trust},
};

const USER_AGENT: &str = concat!("mcdns/", env!("CARGO_PKG_VERSION"));

/// What all probes share.
pub(crate) struct Client {
    pub(crate) limits: ProbeLimits,
    user_agent: HeaderValue,
    /// TLS configurations by what they trust and their ALPN protocol, for as long as a probe uses them.
    configs: Mutex<HashMap<(Trust, &'static str), Weak<ClientConfig>>>,
    /// Limits the connections, so that hanging targets leave file descriptors for DNS and the state directory. It is
    /// created lazily, because the server raises the limit on open files.
    pub(crate) connections: LazyLock<Connections>,
    /// Where to connect instead of a probed address.
    pub(crate) redirects: HashMap<SocketAddr, SocketAddr>,
}

/// A probe whose address and port the settings allow, with everything that is the same for each attempt.
pub(crate) struct Target {
    probe: Probe,
    authority: Authority,
    tls: Option<(Arc<ClientConfig>, ServerName<'static>)>,
}

/// The response to the first request of a probe, if it is as expected.
enum Reply {
    Final,
    /// A request without TLS was redirected to this HTTPS location on the same host.
    HttpsRedirect(Uri),
}

impl Client {
    pub(crate) fn new(limits: ProbeLimits, vantage_point: Option<&str>) -> Self {
        let named = vantage_point.and_then(|name| format!("{USER_AGENT} ({name})").try_into().ok());
        let connections = || {
            let files = getrlimit(Resource::Nofile).current.and_then(|files| usize::try_from(files).ok());
            Connections::new(files.unwrap_or(usize::MAX) / 2)
        };
        Self {
            limits,
            user_agent: named.unwrap_or(HeaderValue::from_static(USER_AGENT)),
            configs: Mutex::default(),
            connections: LazyLock::new(connections),
            redirects: HashMap::new(),
        }
    }

    /// Checks the limits and the check itself. An error is always [`Failure::Local`].
    pub(crate) async fn prepare(&self, probe: &Probe) -> Result<Target, Failure> {
        const HOST: Failure = Failure::Local("healthCheck.host is not a valid host");
        let check = &probe.check;
        let address = probe.socket_address();
        if let Some(refusal) = self.limits.refusal(address) {
            return Err(Failure::Local(refusal));
        }
        let authority: Authority = check.host.clone().unwrap_or_else(|| address.to_string()).parse().or(Err(HOST))?;
        let alpn = match check.protocol {
            Protocol::Https => "http/1.1",
            Protocol::Grpc if check.tls => "h2",
            _ => return Ok(Target { probe: probe.clone(), authority, tls: None }),
        };
        let trust = match &check.ca {
            _ if check.insecure_skip_verify => Trust::Anything,
            Some(pem) => Trust::Pem(pem.clone()),
            None => Trust::System,
        };
        let name = tls::server_name(authority.host()).ok_or(HOST)?;
        Ok(Target { probe: probe.clone(), authority, tls: Some((self.config(trust, alpn).await?, name)) })
    }

    async fn config(&self, trust: Trust, alpn: &'static str) -> Result<Arc<ClientConfig>, Failure> {
        let key = (trust, alpn);
        if key.0 == Trust::System && !tls::has_read_system_roots() {
            // Reading them takes long enough to delay other probes.
            let _ = spawn_blocking(tls::system_roots).await;
        }
        let mut configs = lock(&self.configs);
        if let Some(config) = configs.get(&key).and_then(Weak::upgrade) {
            return Ok(config);
        }
        let config = tls::client_config(&key.0, alpn).ok_or(Failure::Local(match key.0 {
            Trust::System => "this system has no CA certificates; set SSL_CERT_FILE to a file that has some",
            _ => "the CA of the check contains no valid certificate",
        }))?;
        configs.retain(|_, config| config.strong_count() > 0);
        configs.insert(key, Arc::downgrade(&config));
        Ok(config)
    }

    /// Probes once, on one new connection at a time. In a server, the caller holds a permit of `connections`.
    pub(crate) async fn probe(&self, target: &Target) -> Outcome {
        let check = &target.probe.check;
        let started = Instant::now();
        let reply = time_limit::within(check.timeout, pin!(self.connect_and_ask(target))).await;
        let Reply::HttpsRedirect(location) = reply.unwrap_or(Err(Failure::TIMEOUT))? else { return Ok(Pass::Plain) };
        let time_left = check.timeout.saturating_sub(started.elapsed());
        let mut following = Box::pin(self.follow(target, &location));
        // Only a status fails the second request, because this server may be unable to reach the HTTPS port. A status
        // below 400 always passes, because `expectedStatuses` may list only that of the redirect.
        match time_limit::within(time_left, following.as_mut()).await.flatten() {
            Some(status) if status < 400 || is_expected(check, status) => Ok(Pass::Plain),
            Some(status) => Err(Failure::HttpStatus(status)),
            None => Ok(Pass::HttpsRedirect),
        }
    }

    /// Opens a connection for the default check, and closes it at once.
    pub(crate) async fn knock(&self, address: SocketAddr) -> Outcome {
        self.connect_if_allowed(address).await.map(|_| Pass::Plain)
    }

    /// Sends a request that starts no work. A proxy without a backend can send a redirect or a server error, so those prove
    /// nothing.
    pub(crate) async fn ask_for_life(&self, address: SocketAddr) -> Outcome {
        let mut stream = self.connect_if_allowed(address).await?;
        let request = self.request("OPTIONS", &address, &"*");
        let head = if address.port() == HTTPS {
            let config = self.config(Trust::Anything, "http/1.1").await?;
            let mut stream = tls::connect(&config, &address.ip().into(), stream, tls::UNKNOWN_ISSUER).await?;
            let head = http_status::fetch(&mut stream, request.as_bytes()).await?;
            let _ = stream.shutdown().now_or_never();
            head
        } else {
            http_status::fetch(&mut stream, request.as_bytes()).await?
        };
        if matches!(head.status, 300..400 | 500..) { Err(Failure::HttpStatus(head.status)) } else { Ok(Pass::Plain) }
    }

    async fn connect_if_allowed(&self, address: SocketAddr) -> Result<TcpStream, Failure> {
        match self.limits.refusal(address) {
            Some(refusal) => Err(Failure::Local(refusal)),
            None => self.connect(address).await,
        }
    }

    async fn connect(&self, address: SocketAddr) -> Result<TcpStream, Failure> {
        connection::connect(*self.redirects.get(&address).unwrap_or(&address)).await
    }

    async fn connect_and_ask(&self, target: &Target) -> Result<Reply, Failure> {
        let stream = self.connect(target.probe.socket_address()).await?;
        match &target.tls {
            None => self.ask(stream, target).await,
            // Boxed, because the state of TLS is several times that of a plain probe.
            Some((config, name)) => {
                let has_ca = target.probe.check.ca.is_some();
                let unknown_issuer = if has_ca { tls::UNKNOWN_ISSUER } else { tls::UNKNOWN_TO_SYSTEM };
                Box::pin(async { self.ask(tls::connect(config, name, stream, unknown_issuer).await?, target).await })
                    .await
            }
        }
    }

    async fn ask(&self, mut stream: impl AsyncRead + AsyncWrite + Unpin, target: &Target) -> Result<Reply, Failure> {
        let check = &target.probe.check;
        match check.protocol {
            Protocol::Tcp => Ok(Reply::Final),
            Protocol::Grpc => {
                let request = Request::builder().header(header::USER_AGENT, &self.user_agent);
                let scheme = if check.tls { "https" } else { "http" };
                let uri = Uri::builder().scheme(scheme).authority(target.authority.clone());
                Box::pin(grpc::check(stream, request, uri, &check.service)).await?;
                Ok(Reply::Final)
            }
            Protocol::Http | Protocol::Https => {
                let path: PathAndQuery =
                    check.path.parse().or(Err(Failure::Local("healthCheck.path is not a valid path")))?;
                let request = self.request("GET", &target.authority, &path);
                let Head { status, https_location } = http_status::fetch(&mut stream, request.as_bytes()).await?;
                if target.tls.is_some() {
                    // Servers log a missing close_notify as an error.
                    let _ = stream.shutdown().now_or_never();
                }
                if !is_expected(check, status) {
                    return Err(Failure::HttpStatus(status));
                }
                match https_location {
                    Some(location) if target.tls.is_none() && is_same_host(&location, &target.authority) => {
                        Ok(Reply::HttpsRedirect(location))
                    }
                    _ => Ok(Reply::Final),
                }
            }
        }
    }

    /// Requests the location of a redirect from the probed address, and returns the status; `None` without a response.
    /// The certificate is not verified, because an HTTP check has no settings for it.
    async fn follow(&self, target: &Target, location: &Uri) -> Option<u16> {
        let address = SocketAddr::new(target.probe.address, location.port_u16().unwrap_or(HTTPS));
        if self.limits.refusal(address).is_some() {
            return None;
        }
        let name = tls::server_name(target.authority.host())?;
        let stream = self.connect(address).await.ok()?;
        let config = self.config(Trust::Anything, "http/1.1").await.ok()?;
        let mut stream = tls::connect(&config, &name, stream, tls::UNKNOWN_ISSUER).await.ok()?;
        let request = self.request("GET", location.authority()?, location.path_and_query()?);
        let head = http_status::fetch(&mut stream, request.as_bytes()).await.ok()?;
        let _ = stream.shutdown().now_or_never();
        Some(head.status)
    }

    fn request(&self, method: &str, host: &impl Display, path: &impl Display) -> String {
        let agent = self.user_agent.to_str().unwrap_or(USER_AGENT);
        format!("{method} {path} HTTP/1.1\r\nuser-agent: {agent}\r\nhost: {host}\r\nconnection: close\r\n\r\n")
    }
}

/// Makes one attempt at each address. Unless one of them passes, the error says why each did not.
pub async fn attempt_once(check: &Arc<CheckPolicy>, addresses: &[IpAddr], limits: ProbeLimits) -> Result<(), String> {
    let client = &Client::new(limits, None);
    let attempts = addresses.iter().map(|&address| async move {
        let target = client.prepare(&Probe { address, check: check.clone() }).await?;
        client.probe(&target).await
    });
    let mut failures = Vec::new();
    for (address, outcome) in addresses.iter().zip(join_all(attempts).await) {
        match outcome {
            Ok(_) => return Ok(()),
            Err(failure) => failures.push(format!("{address}: {failure}")),
        }
    }
    Err(failures.join("; "))
}

fn is_expected(check: &CheckPolicy, status: u16) -> bool {
    check.expected_statuses.iter().any(|(first, last)| (*first..=*last).contains(&status))
}

/// Ignores ports, case and a final dot.
fn is_same_host(location: &Uri, other: &Authority) -> bool {
    let other = other.host().trim_end_matches('.');
    location.host().is_some_and(|host| host.trim_end_matches('.').eq_ignore_ascii_case(other))
}
