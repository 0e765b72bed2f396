//! DNS over HTTPS (RFC 8484): HTTP/1.1 and HTTP/2 by ALPN, one message in each request.
//!
//! ```text
//!   GET PATH?dns=BASE64URL   ─┐
//!   HEAD the same            ─┼─► message ──► answer: 200, application/dns-message, Cache-Control: max-age
//!   POST PATH, body          ─┘               (a DNS error also has status 200, section 4.2.1)
//! ```
//!
//! Zone transfers are refused: they consist of many messages, and a response holds only one. A malformed message or one
//! that is not a query gets 400; 404, 405, 413, 414 and 415 have their usual meanings. 431 means that the header is too
//! long.
//!
//! Limits: 100 concurrent requests per connection, 32 KB of header, one message of body. The listener's idle time
//! limits how long a connection may be silent, how long a body may take, and how long a client with too many unread
//! answers may leave them. Bodies and answers count against the memory budget until they are read (see
//! [`memory`](super::memory)).

use std::{
    cell::Cell,
    pin::pin,
    rc::Rc,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use data_encoding::BASE64URL_NOPAD;
use http_body_util::{BodyExt as _, Full};
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode,
    body::{Buf, Bytes, Incoming},
    header::{ALLOW, CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE, HeaderValue, USER_AGENT},
    http::request::Parts,
    rt::Executor,
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    server::graceful::GracefulConnection,
};
use tokio::{
    task::spawn_local,
    time::{Instant, sleep_until, timeout},
};
use tokio_rustls::server::TlsStream;

use super::{
    dispatcher::{Dispatcher, Outcome},
    memory::{ConnectionBudget, OverBudget, Reservation},
    records::freshness,
    slots::{CloseReason, Slot},
    tls_records::{BufferedTcp, ResponseSplitter},
};
use crate::{
    client::{Client, TransferPath},
    udp::Handler,
};

/// ALPN of HTTP/2 (RFC 9113 section 3.2).
pub(crate) const HTTP_2: &[u8] = b"h2";
/// ALPN of HTTP/1.1 (RFC 7301 section 6).
pub(crate) const HTTP_1: &[u8] = b"http/1.1";
/// The media type of messages (RFC 8484 section 6).
const MEDIA_TYPE: &str = "application/dns-message";
/// Longest message.
const MAX_MESSAGE: usize = 65_535;
/// Octets of the body of a wrong request that are read and discarded: clients that are cut off in the middle of a body
/// never see the error.
const MAX_DISCARDED: usize = 256 * 1024;
/// Longest query string; longer messages have to use POST.
const MAX_QUERY_STRING: usize = 16 * 1024;
/// Largest request header, in octets; also how much is read at a time over HTTP/1.1.
const MAX_HEADER: usize = 32 * 1024;
/// hyper's header limit for HTTP/2, beyond which it resets the stream. It exceeds `MAX_HEADER`, so that a moderately
/// oversized header gets status 431 instead.
const HEADER_LIST: u32 = 64 * 1024;
/// Concurrent requests on one connection (RFC 9113 section 6.5.2: "no smaller than 100").
const STREAMS: u32 = 100;
/// Octets that may come in on one stream before they are read (RFC 9113 section 6.9.2), and on a connection.
const STREAM_WINDOW: u32 = 65_535;
const CONNECTION_WINDOW: u32 = 4 * 65_535;
/// Octets of answers that a stream buffers for a client that does not read.
const SEND_BUFFER: usize = 64 * 1024;

/// Serves one connection until its client closes it or is silent for too long, or until it is evicted.
pub(crate) async fn serve<H: Handler>(
    stream: TlsStream<BufferedTcp>,
    client: Client,
    path: &Arc<str>,
    dispatcher: &Rc<Dispatcher<H>>,
    budget: &Rc<ConnectionBudget>,
    slot: &Slot,
) {
    let is_http2 = stream.get_ref().1.alpn_protocol() == Some(HTTP_2);
    let (idle, last_activity) = (dispatcher.options.idle, Rc::new(Cell::new(Instant::now())));
    let split_responses = Rc::new(Cell::new(false));
    let service = service_fn(|request: Request<Incoming>| {
        if !split_responses.get() && needs_split_responses(request.headers()) {
            split_responses.set(true);
        }
        let (dispatcher, path, last_activity) = (Rc::clone(dispatcher), Arc::clone(path), Rc::clone(&last_activity));
        let reserved = budget.reservation();
        async move {
            last_activity.set(Instant::now());
            let response = respond(request, &client, &path, &dispatcher, reserved).await;
            last_activity.set(Instant::now());
            response
        }
    });
    let supervisor = ConnectionSupervisor {
        slot,
        idle,
        end: Instant::now() + dispatcher.options.lifetime,
        last_activity: &last_activity,
    };
    let supervised = async {
        // Errors concern the client only.
        if is_http2 {
            let connection = http2::Builder::new(LocalExecutor)
                .timer(TokioTimer::new())
                .max_concurrent_streams(STREAMS)
                .initial_stream_window_size(STREAM_WINDOW)
                .initial_connection_window_size(CONNECTION_WINDOW)
                .max_header_list_size(HEADER_LIST)
                .max_send_buf_size(SEND_BUFFER)
                .serve_connection(TokioIo::new(ResponseSplitter::new(stream, Rc::clone(&split_responses))), service);
            let _ = supervisor.supervise(connection).await;
        } else {
            let connection = http1::Builder::new()
                .timer(TokioTimer::new())
                .header_read_timeout(idle)
                .max_header_size(MAX_HEADER)
                .max_buf_size(MAX_HEADER)
                .half_close(true)
                .serve_connection(TokioIo::new(stream), service);
            let _ = supervisor.supervise(connection).await;
        }
    };
    tokio::select! {
        () = supervised => {}
        // Dropping the connection frees its memory.
        () = budget.wait_exceeded() => {}
    }
}

/// Runs hyper's tasks on the thread of their connection.
#[derive(Clone, Copy)]
struct LocalExecutor;

impl<F: Future<Output: 'static> + 'static> Executor<F> for LocalExecutor {
    fn execute(&self, future: F) {
        spawn_local(future);
    }
}

/// Closes a connection on eviction, shutdown, idle timeout or the end of its lifetime.
struct ConnectionSupervisor<'a> {
    slot: &'a Slot,
    idle: Duration,
    end: Instant,
    last_activity: &'a Cell<Instant>,
}

impl ConnectionSupervisor<'_> {
    /// Drives the connection. To close it, signals the client (GOAWAY, `Connection: close`) and allows one more idle
    /// timeout for it to finish.
    async fn supervise<C: GracefulConnection>(self, connection: C) -> Result<(), C::Error> {
        let mut connection = pin!(connection);
        let mut timer = pin!(sleep_until(self.deadline()));
        let mut is_closing = false;
        let mut seen = self.last_activity.get();
        std::future::poll_fn(|context: &mut Context<'_>| {
            loop {
                if !is_closing && let Poll::Ready(reason) = self.slot.poll_close_request(context) {
                    is_closing = true;
                    connection.as_mut().graceful_shutdown();
                    // Even after a graceful shutdown, hyper waits for a connection's first request, so set a deadline.
                    let grace = if reason == CloseReason::Shutdown { self.idle } else { Duration::ZERO };
                    timer.as_mut().reset(Instant::now() + grace);
                }
                if let Poll::Ready(result) = connection.as_mut().poll(context) {
                    return Poll::Ready(result);
                }
                if seen != self.last_activity.get() {
                    seen = self.last_activity.get();
                    self.slot.touch(false);
                }
                if timer.as_mut().poll(context).is_pending() {
                    return Poll::Pending;
                }
                if is_closing {
                    return Poll::Ready(Ok(()));
                }
                let now = Instant::now();
                if now >= self.deadline() {
                    is_closing = true;
                    connection.as_mut().graceful_shutdown();
                    timer.as_mut().reset(now + self.idle);
                } else {
                    timer.as_mut().reset(self.deadline());
                }
            }
        })
        .await
    }

    fn deadline(&self) -> Instant {
        (self.last_activity.get() + self.idle).min(self.end)
    }
}

/// Where the DNS message of a request is, according to its headers.
enum MessageSource {
    Message(Vec<u8>),
    /// The message is in the body.
    Body,
}

/// Why no DNS message could be read from a request.
enum RequestError {
    Status(StatusCode),
    OverBudget(OverBudget),
}

/// A response body, which counts against the memory budget until it has been sent.
struct ResponseBody {
    octets: Vec<u8>,
    at: usize,
    _reservation: Reservation,
}

async fn respond<H: Handler>(
    request: Request<Incoming>,
    client: &Client,
    path: &str,
    dispatcher: &Dispatcher<H>,
    mut reserved: Reservation,
) -> Result<Response<Full<ResponseBody>>, OverBudget> {
    let (head, mut body) = request.into_parts();
    let (source, is_head) = (locate_message(&head, path), head.method == Method::HEAD);
    // Free the headers before waiting for the body.
    drop(head);
    let limit = dispatcher.options.idle;
    let message = match timeout(limit, message(source, &mut body, &mut reserved)).await {
        Ok(Ok(message)) => message,
        Ok(Err(RequestError::Status(status))) => {
            let _ = timeout(limit, discard_body(&mut body)).await;
            return Ok(empty(status));
        }
        Ok(Err(RequestError::OverBudget(error))) => return Err(error),
        Err(_) => return Ok(empty(StatusCode::REQUEST_TIMEOUT)),
    };
    reserved.wait_writable(limit).await?;
    let mut answer = Vec::new();
    match dispatcher.answer_fully(client, &message, TransferPath::HTTPS, &mut answer).await {
        Outcome::Answered => {
            reserved.resize_output(answer.len())?;
            Ok(dns_response(answer, reserved, is_head))
        }
        // Transfers are refused, and a message that is not a query gets no DNS answer.
        Outcome::Silence | Outcome::Transfer(_) => Ok(empty(StatusCode::BAD_REQUEST)),
        Outcome::Panicked | Outcome::Update(_) => Ok(empty(StatusCode::INTERNAL_SERVER_ERROR)),
    }
}

/// Validates the headers, and locates the DNS message or returns an error status.
fn locate_message(head: &Parts, path: &str) -> Result<MessageSource, StatusCode> {
    let fields = head.headers.iter().map(|(name, value)| name.as_str().len() + value.len());
    if fields.sum::<usize>() > MAX_HEADER {
        return Err(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE);
    }
    if head.uri.path() != path {
        return Err(StatusCode::NOT_FOUND);
    }
    match head.method {
        Method::GET | Method::HEAD => from_query(head.uri.query()).map(MessageSource::Message),
        Method::POST if is_message(&head.headers) => Ok(MessageSource::Body),
        Method::POST => Err(StatusCode::UNSUPPORTED_MEDIA_TYPE),
        _ => Err(StatusCode::METHOD_NOT_ALLOWED),
    }
}

/// Reads the DNS message of a request, and reserves memory for it.
async fn message(
    source: Result<MessageSource, StatusCode>,
    body: &mut Incoming,
    reserved: &mut Reservation,
) -> Result<Vec<u8>, RequestError> {
    match source.map_err(RequestError::Status)? {
        MessageSource::Message(message) => {
            reserved.resize_input(message.len()).map_err(RequestError::OverBudget)?;
            Ok(message)
        }
        MessageSource::Body => from_body(body, reserved).await,
    }
}

/// Builds the HTTP response from a length-prefixed DNS answer.
fn dns_response(framed: Vec<u8>, reserved: Reservation, is_head: bool) -> Response<Full<ResponseBody>> {
    let answer = framed.get(2..).unwrap_or_default();
    let control = freshness(answer).map_or_else(
        || HeaderValue::from_static("no-store"),
        |seconds| HeaderValue::try_from(format!("max-age={seconds}")).unwrap_or(HeaderValue::from_static("no-store")),
    );
    let length = HeaderValue::from(answer.len());
    let body = if is_head {
        Full::default()
    } else {
        Full::new(ResponseBody { octets: framed, at: 2, _reservation: reserved })
    };
    let mut response = Response::new(body);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    headers.insert(CACHE_CONTROL, control);
    headers.insert(CONTENT_LENGTH, length);
    response
}

impl Buf for ResponseBody {
    fn remaining(&self) -> usize {
        self.octets.len() - self.at
    }

    fn chunk(&self) -> &[u8] {
        &self.octets[self.at..]
    }

    fn advance(&mut self, count: usize) {
        self.at = (self.at + count).min(self.octets.len());
    }
}

fn empty(status: StatusCode) -> Response<Full<ResponseBody>> {
    let mut response = Response::new(Full::default());
    *response.status_mut() = status;
    if status == StatusCode::METHOD_NOT_ALLOWED {
        response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD, POST"));
    }
    response
}

/// The message in `dns=…` of a query string, base64url without padding (RFC 8484 sections 4.1 and 6).
fn from_query(query: Option<&str>) -> Result<Vec<u8>, StatusCode> {
    let query = query.unwrap_or_default();
    if query.len() > MAX_QUERY_STRING {
        return Err(StatusCode::URI_TOO_LONG);
    }
    let value = query.split('&').find_map(|pair| pair.strip_prefix("dns=")).ok_or(StatusCode::BAD_REQUEST)?;
    BASE64URL_NOPAD.decode(value.as_bytes()).map_err(|_| StatusCode::BAD_REQUEST)
}

/// Reads the message from the body.
async fn from_body(body: &mut Incoming, reserved: &mut Reservation) -> Result<Vec<u8>, RequestError> {
    let mut message = Vec::new();
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame.map_err(|_| RequestError::Status(StatusCode::BAD_REQUEST))?.into_data() else { continue };
        if message.len() + data.len() > MAX_MESSAGE {
            return Err(RequestError::Status(StatusCode::PAYLOAD_TOO_LARGE));
        }
        message.extend_from_slice(&data);
        reserved.resize_input(message.capacity()).map_err(RequestError::OverBudget)?;
    }
    Ok(message)
}

/// Reads and discards a body, up to [`MAX_DISCARDED`] octets.
async fn discard_body(body: &mut Incoming) {
    let mut left = MAX_DISCARDED;
    while let Some(Ok(frame)) = body.frame().await {
        left = left.saturating_sub(frame.data_ref().map_or(0, Bytes::len));
        if left == 0 {
            break;
        }
    }
}

/// True for clients that read only the first answer of a TLS record.
fn needs_split_responses(headers: &HeaderMap) -> bool {
    headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"dnsperf/"))
}

/// True if the content type is that of a message; parameters are ignored (RFC 8484 section 6 defines none).
fn is_message(headers: &HeaderMap) -> bool {
    let Some(Ok(kind)) = headers.get(CONTENT_TYPE).map(HeaderValue::to_str) else { return false };
    kind.split(';').next().is_some_and(|kind| kind.trim().eq_ignore_ascii_case(MEDIA_TYPE))
}
