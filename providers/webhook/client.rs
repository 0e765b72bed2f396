//! The HTTP client for the provider: one connection per call, with limits on time and size.
//!
//! A provider is nearby and calls are few, so a persistent connection would save little, and would have to be
//! re-established when the provider restarts.

use std::{net::IpAddr, time::Duration};

use http_body_util::{BodyExt, Full, Limited};
use hyper::{Method, Request, StatusCode, Uri, body::Bytes, header};
use hyper_util::{
    client::proxy::matcher::{Intercept, Matcher},
    rt::TokioIo,
};
use mcdns_model::{
    check::{causes, said},
    proxy,
};
use mcdns_publish::{PublishError, SettingError};
use tokio::net::TcpStream;

use crate::wire::MEDIA_TYPE;

/// The maximum number of octets that are read from an error response.
const MAX_ERROR_BODY: usize = 4096;

/// The upper limit for `Retry-After`.
const MAX_RETRY_AFTER: Duration = Duration::from_hours(1);

/// The provider's address, and the limits of a call.
#[derive(Debug, Clone)]
pub(crate) struct Client {
    /// `host:port`.
    authority: String,
    /// Prefix for the paths of the protocol, without a final slash.
    prefix: String,
    /// The HTTP proxy to use, or the reason why the configured proxy is unusable.
    proxy: Result<Option<Intercept>, String>,
    /// Time limit of one call, from connecting to the last octet.
    pub(crate) timeout: Duration,
    /// Largest body of a response, in octets.
    pub(crate) max_body: usize,
}

/// An HTTP response from the provider.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: StatusCode,
    pub(crate) content_type: String,
    pub(crate) retry_after: Option<Duration>,
    pub(crate) body: Vec<u8>,
}

impl Client {
    /// Creates a client for the provider at this URL.
    pub(crate) fn new(url: &str, timeout: Duration, max_body: usize) -> Result<Self, SettingError> {
        const HELP: &str = "write http://HOST:PORT, such as http://127.0.0.1:8888";
        let uri: Uri = url
            .parse()
            .map_err(|error| SettingError::new("url", format!("is not a valid URL: {error}")).with_help(HELP))?;
        match uri.scheme_str() {
            Some("http") => {}
            Some("https") => {
                return Err(SettingError::new(
                    "url",
                    "the webhook protocol has no TLS; run the peer beside this program",
                )
                .with_help(HELP));
            }
            _ => return Err(SettingError::new("url", "is not an http URL").with_help(HELP)),
        }
        let authority = uri.authority().ok_or_else(|| SettingError::new("url", "names no host").with_help(HELP))?;
        if authority.as_str().contains('@') {
            return Err(SettingError::new("url", "the webhook protocol has no passwords").with_help(HELP));
        }
        if uri.query().is_some() {
            return Err(SettingError::new("url", "has a query").with_help(HELP));
        }
        let port = authority.port_u16().unwrap_or(80);
        let proxy = proxy_for(&uri, |name| std::env::var(name).ok());
        let authority = format!("{}:{port}", authority.host());
        let prefix = uri.path().trim_end_matches('/').to_owned();
        Ok(Self { authority, prefix, proxy, timeout, max_body })
    }

    pub(crate) async fn get(&self, path: &str) -> Result<Response, PublishError> {
        self.call(Method::GET, path, None).await
    }

    pub(crate) async fn post(&self, path: &str, body: Vec<u8>) -> Result<Response, PublishError> {
        self.call(Method::POST, path, Some(body)).await
    }

    async fn call(&self, method: Method, path: &str, body: Option<Vec<u8>>) -> Result<Response, PublishError> {
        let request_line = format!("{method} http://{}{}{path}", self.authority, self.prefix);
        match tokio::time::timeout(self.timeout, self.exchange(method, path, body)).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(TransportError::Unavailable(message))) => {
                Err(PublishError::Unavailable { words: format!("{request_line}: {message}") })
            }
            Ok(Err(TransportError::Garbage(message))) => {
                Err(PublishError::Garbage { words: format!("{request_line}: {message}") })
            }
            Err(_) => {
                let seconds = self.timeout.as_secs_f64();
                Err(PublishError::Unavailable { words: format!("{request_line}: no answer within {seconds} s") })
            }
        }
    }

    async fn exchange(&self, method: Method, path: &str, body: Option<Vec<u8>>) -> Result<Response, TransportError> {
        let proxy = self.proxy.clone().map_err(TransportError::Unavailable)?;
        // A proxy gets the absolute URL (RFC 9112 section 3.2.2).
        let (server, base, via) = match proxy.as_ref().map(Intercept::uri) {
            Some(uri) => {
                let server = format!("{}:{}", uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(80));
                (server.clone(), self.base_url(), format!("proxy {server}: "))
            }
            None => (self.authority.clone(), self.prefix.clone(), String::new()),
        };
        let stream =
            TcpStream::connect(server).await.map_err(|error| TransportError::Unavailable(format!("{via}{error}")))?;
        // The whole request is written at once.
        let _ = stream.set_nodelay(true);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{base}{path}"))
            .header(header::HOST, &self.authority)
            .header(header::USER_AGENT, concat!("mcdns/", env!("CARGO_PKG_VERSION")))
            .header(header::CONNECTION, "close")
            .header(header::ACCEPT, MEDIA_TYPE);
        if let Some(credentials) = proxy.as_ref().and_then(Intercept::basic_auth) {
            request = request.header(header::PROXY_AUTHORIZATION, credentials);
        }
        if body.is_some() {
            request = request.header(header::CONTENT_TYPE, MEDIA_TYPE);
        }
        let request = request.body(Full::new(Bytes::from(body.unwrap_or_default())));
        let request = request.map_err(|error| TransportError::Garbage(error.to_string()))?;
        let round_trip = async {
            let response = sender.send_request(request).await?;
            let status = response.status();
            let text = |name| response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
            let content_type = text(header::CONTENT_TYPE).to_owned();
            let retry_after = text(header::RETRY_AFTER).trim().parse().ok();
            let retry_after = retry_after.map(|seconds| Duration::from_secs(seconds).min(MAX_RETRY_AFTER));
            let limit = if status.is_success() { self.max_body } else { MAX_ERROR_BODY };
            let body = match Limited::new(response.into_body(), limit).collect().await {
                Ok(body) => body.to_bytes().to_vec(),
                // The rest of an error text is not needed.
                Err(_) if !status.is_success() => Vec::new(),
                Err(error) if error.is::<http_body_util::LengthLimitError>() => {
                    return Err(TransportError::Garbage(format!("the answer has more than {limit} octets")));
                }
                Err(error) => return Err(TransportError::Unavailable(error.to_string())),
            };
            Ok(Response { status, content_type, retry_after, body })
        };
        // The connection ends with this call, also after a timeout.
        let mut connection = std::pin::pin!(connection);
        let mut round_trip = std::pin::pin!(round_trip);
        tokio::select! {
            response = &mut round_trip => response,
            ended = &mut connection => match ended {
                // The response may already have arrived.
                Ok(()) => round_trip.await,
                Err(error) => Err(error.into()),
            },
        }
    }

    /// The provider's base URL.
    pub(crate) fn base_url(&self) -> String {
        format!("http://{}{}", self.authority, self.prefix)
    }
}

/// The proxy for a provider. As in external-dns, a sidecar on loopback has none.
fn proxy_for(peer: &Uri, variable: impl Fn(&str) -> Option<String>) -> Result<Option<Intercept>, String> {
    let host = peer.host().unwrap_or_default();
    let is_local = host.eq_ignore_ascii_case("localhost")
        || host
            .trim_matches(['[', ']'])
            .parse()
            .is_ok_and(|address: IpAddr| address.is_loopback() || address.is_unspecified());
    let Some(proxy) = proxy::select("http", host, peer.port_u16(), variable).filter(|_| !is_local) else {
        return Ok(None);
    };
    match Matcher::builder().http(&proxy.url).build_lossy().intercept(peer) {
        Some(intercept) if intercept.uri().scheme_str() == Some("http") => Ok(Some(intercept)),
        _ => Err(format!("{} is not an http:// URL; correct it, or add {host} to NO_PROXY", proxy.variable)),
    }
}

/// Why a call produced no usable response.
enum TransportError {
    Unavailable(String),
    Garbage(String),
}

impl From<hyper::Error> for TransportError {
    fn from(error: hyper::Error) -> Self {
        let message = causes(&error);
        if error.is_parse() { Self::Garbage(message) } else { Self::Unavailable(message) }
    }
}

impl Response {
    /// Describes the response by its status and its body, if any.
    pub(crate) fn message(&self) -> String {
        let text = String::from_utf8_lossy(&self.body);
        let status = self.status;
        match said(&text) {
            text if text.is_empty() => format!("the peer answered {status}"),
            text => format!("the peer answered {status}: {text}"),
        }
    }

    /// Classifies an unsuccessful response. `operation` describes the request for the message.
    pub(crate) fn to_error(&self, operation: &str) -> PublishError {
        let message = format!("{operation}: {}", self.message());
        match self.status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::PROXY_AUTHENTICATION_REQUIRED => {
                PublishError::Denied { words: message }
            }
            StatusCode::TOO_MANY_REQUESTS => PublishError::Throttled { after: self.retry_after, words: message },
            status if status.is_server_error() && self.retry_after.is_some() => {
                PublishError::Throttled { after: self.retry_after, words: message }
            }
            status if status.is_server_error() => PublishError::Unavailable { words: message },
            _ => PublishError::Garbage { words: message },
        }
    }
}

#[cfg(test)]
mod tests {
    use rstest::rstest;
    use tokio::{
        io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
        net::TcpListener,
    };

    use super::*;

    fn choose(peer: &str, proxy: &str) -> Result<Option<Intercept>, String> {
        proxy_for(&peer.parse().expect("a URL"), |name| match name {
            "HTTP_PROXY" => Some(proxy.to_owned()),
            "NO_PROXY" => Some(".svc,".to_owned()),
            _ => None,
        })
    }

    #[rstest]
    #[case("http://provider.example:8888", true)]
    #[case("http://provider.dns.svc:8888", false)]
    #[case("http://127.0.0.1:8888", false)]
    #[case("http://[::1]:8888", false)]
    #[case("http://localhost:8888", false)]
    fn a_proxy_is_used_except_for_sidecars_and_no_proxy(#[case] peer: &str, #[case] is_proxied: bool) {
        assert_eq!(choose(peer, "proxy.example:3128").expect("a valid proxy").is_some(), is_proxied);
    }

    #[test]
    fn an_unusable_proxy_is_an_error_without_its_password() {
        let error = choose("http://provider.example", "socks5://me:secret@proxy.example").expect_err("unusable");
        assert_eq!(error, "HTTP_PROXY is not an http:// URL; correct it, or add provider.example to NO_PROXY");
    }

    #[tokio::test]
    async fn a_proxy_receives_the_absolute_url_and_its_credentials() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let proxy = choose("http://provider.example", &format!("http://me:secret@{address}"));
        let direct = Client::new(&format!("http://{address}/v1"), Duration::from_mins(1), 100).expect("a client");
        let server = tokio::spawn(async move {
            let mut stream = BufReader::new(listener.accept().await.expect("a connection").0);
            let mut head = String::new();
            while stream.read_line(&mut head).await.expect("a line") > 2 {}
            stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]").await.expect("sent");
            head
        });
        assert_eq!(Client { proxy, ..direct }.get("/records").await.expect("an answer").body, b"[]");
        let head = server.await.expect("a request");
        assert!(head.starts_with(&format!("GET http://{address}/v1/records HTTP/1.1")), "{head}");
        assert!(head.contains("proxy-authorization: Basic bWU6c2VjcmV0"), "{head}");
    }
}
