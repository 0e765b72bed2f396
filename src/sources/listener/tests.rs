//! Tests of the listener's browser checks, connection limit and timeouts.

use std::sync::Arc;

use axum::routing::{get, post};
use http::{HeaderMap, HeaderName};
use rstest::rstest;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::Barrier,
};

use super::*;

/// Starts a server. `/slow` waits at the barrier twice: on entry, and before it responds.
async fn start() -> (SocketAddr, Arc<Barrier>) {
    let barrier = Arc::new(Barrier::new(2));
    let shared = barrier.clone();
    let slow = || async move {
        shared.wait().await;
        shared.wait().await;
    };
    let router = Router::new()
        .route("/", get(|| async {}).post(|_: String| async {}))
        .route("/slow", post(slow))
        .route("/events/{size}", get(events))
        .route("/large", get(|| async { vec![0_u8; LARGE] }));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(serve(listener, router));
    (address, barrier)
}

/// One event of `size` octets a second.
async fn events(axum::extract::Path(size): axum::extract::Path<usize>) -> Response {
    let events = stream::repeat(()).then(move |()| async move {
        sleep(Duration::from_secs(1)).await;
        io::Result::Ok(vec![b'\n'; size])
    });
    ([(header::CONTENT_TYPE, "text/event-stream")], Body::from_stream(events)).into_response()
}

/// More than the buffers of a socket hold.
const LARGE: usize = 64 << 20;
const UNFINISHED_BODY: &str = "POST / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n";

async fn send(address: SocketAddr, text: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(text.as_bytes()).await.unwrap();
    stream
}

async fn status(stream: &mut TcpStream) -> u16 {
    let mut start = [0; 12];
    stream.read_exact(&mut start).await.unwrap();
    str::from_utf8(&start[9..]).unwrap().parse().unwrap()
}

/// The octets that arrive before the server closes the connection.
async fn rest(stream: &mut TcpStream) -> usize {
    let mut rest = Vec::new();
    let _ = stream.read_to_end(&mut rest).await;
    rest.len()
}

#[rstest]
#[case::external_dns(
    "POST",
    "Host: localhost:8889\r\nContent-Type: application/external.dns.webhook+json;version=1",
    200
)]
#[case::curl("POST", "Host: 127.0.0.1:8080", 200)]
#[case::ipv6("GET", "Host: [::1]:8080", 200)]
#[case::pod_address_through_a_sidecar("GET", "Host: 10.0.3.7:8080", 200)]
#[case::service_through_a_sidecar("GET", "Host: mcdns-admin.system.svc.cluster.local.:8080", 200)]
#[case::machine_name("GET", "Host: NS1:8080", 200)]
#[case::read_with_a_type("GET", "Content-Type: text/plain", 200)]
#[case::origin("POST", "Origin: https://page.example\r\nContent-Type: application/json", 403)]
#[case::opaque_origin("GET", "Origin: null", 403)]
#[case::preflight("OPTIONS", "Origin: https://page.example", 403)]
#[case::rebinding("GET", "Host: page.example:8080", 403)]
#[case::disguised_name("GET", "Host: localhost.page.example", 403)]
#[case::disguised_address("POST", "Host: 127.0.0.1.page.example", 403)]
#[case::text("POST", "Content-Type: Text/Plain; x=application/json", 415)]
#[case::form("POST", "Content-Type: application/x-www-form-urlencoded", 415)]
#[case::upload("POST", "Content-Type: multipart/form-data; boundary=x", 415)]
#[tokio::test]
async fn cross_site_browser_requests_are_refused(#[case] method: &str, #[case] headers: &str, #[case] expected: u16) {
    let (address, _) = start().await;
    assert_eq!(status(&mut send(address, &format!("{method} / HTTP/1.1\r\n{headers}\r\n\r\n")).await).await, expected);
}

#[test]
fn any_host_name_may_be_used_for_an_address_other_than_loopback() {
    let headers = HeaderMap::from_iter([(HeaderName::from_static("host"), "ns1.example.com".parse().unwrap())]);
    assert_eq!(browser::check(&http::Method::GET, &headers, false), Ok(()));
}

#[rstest]
#[case::idle("")]
#[case::slow_header("GET / HT")]
#[case::slow_body(UNFINISHED_BODY)]
#[tokio::test]
async fn waiting_connections_are_evicted_before_probes_and_active_requests(#[case] text: &str) {
    let (address, barrier) = start().await;
    let mut working = send(address, "POST /slow HTTP/1.1\r\n\r\n").await;
    barrier.wait().await;
    let mut flood = Vec::new();
    for _ in 0..3 * MAX_CONNECTIONS {
        flood.push(send(address, text).await);
    }
    assert_eq!(status(&mut send(address, "GET / HTTP/1.1\r\n\r\n").await).await, 200);
    barrier.wait().await;
    assert_eq!(status(&mut working).await, 200);
    let mut flood: Vec<_> = flood.into_iter().map(|stream| stream.into_std().unwrap()).collect();
    // A client may see the close late. The clock is paused, so that no timeout closes a connection.
    tokio::time::pause();
    let began = std::time::Instant::now();
    while flood.len() >= MAX_CONNECTIONS {
        assert!(began.elapsed() < TRANSFER_LIMIT, "{} connections stay open", flood.len());
        flood.retain_mut(|stream| {
            std::io::copy(stream, &mut std::io::sink()).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
        });
        tokio::task::yield_now().await;
    }
}

#[test]
fn the_peer_with_most_connections_loses_one() {
    let (kubelet, flood, now) = (IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 2]), Instant::now());
    assert_eq!(eviction_candidate(&[(kubelet, Some(now)), (flood, None), (flood, None)]), 1);
    assert_eq!(eviction_candidate(&[(flood, None), (flood, Some(now + LINGER)), (flood, Some(now))]), 2);
}

#[rstest]
#[case::idle_after_a_request("GET / HTTP/1.1\r\n\r\n", 200)]
#[case::slow_header("GET / HTTP/1.1\r\n\r\nGET / HT", 200)]
#[case::slow_body(UNFINISHED_BODY, 100)]
#[case::stalled_event_stream("GET /events/8000000 HTTP/1.1\r\n\r\n", 200)]
#[case::slow_reader("GET /large HTTP/1.1\r\n\r\n", 200)]
#[tokio::test]
async fn stalled_clients_time_out(#[case] text: &str, #[case] first: u16) {
    let (address, _) = start().await;
    let mut stream = send(address, text).await;
    assert_eq!(status(&mut stream).await, first);
    tokio::time::pause();
    sleep(2 * TRANSFER_LIMIT).await;
    tokio::time::resume();
    assert!(timeout(TRANSFER_LIMIT / 2, rest(&mut stream)).await.expect("it is closed") < LARGE);
}

#[tokio::test]
async fn a_slow_handler_is_not_cut_off() {
    let (address, barrier) = start().await;
    let mut stream = send(address, "POST /slow HTTP/1.1\r\n\r\n").await;
    barrier.wait().await;
    tokio::time::pause();
    sleep(2 * TRANSFER_LIMIT).await;
    tokio::time::resume();
    barrier.wait().await;
    assert_eq!(status(&mut stream).await, 200);
}

#[tokio::test]
async fn an_event_stream_outlasts_the_time_limit_and_a_flood() {
    let (address, _) = start().await;
    let mut stream = send(address, "GET /events/1 HTTP/1.1\r\n\r\n").await;
    assert_eq!(status(&mut stream).await, 200);
    let mut flood = Vec::new();
    for _ in 0..3 * MAX_CONNECTIONS {
        flood.push(send(address, "").await);
    }
    tokio::time::pause();
    sleep(2 * TRANSFER_LIMIT).await;
    tokio::time::resume();
    assert!(timeout(Duration::from_millis(100), rest(&mut stream)).await.is_err(), "it is still open");
}

#[rstest]
#[case::own_page("POST", "host: 127.0.0.1:8080, origin: http://127.0.0.1:8080, sec-fetch-site: same-origin", true)]
#[case::own_page_by_name("POST", "host: localhost:8080, origin: http://localhost:8080", true)]
#[case::link("GET", "host: localhost, sec-fetch-site: cross-site, sec-fetch-dest: document", true)]
#[case::program("POST", "host: ns1:8080", true)]
#[case::other_port("POST", "host: 127.0.0.1:8080, origin: http://127.0.0.1:3000", false)]
#[case::opaque("POST", "host: localhost, origin: null", false)]
#[case::image("GET", "host: localhost, sec-fetch-site: cross-site, sec-fetch-dest: image", false)]
#[case::frame("GET", "host: localhost, sec-fetch-site: same-site, sec-fetch-dest: iframe", false)]
#[case::form("POST", "host: localhost, sec-fetch-site: cross-site, sec-fetch-dest: document", false)]
#[case::rebinding("GET", "host: page.example", false)]
#[case::rebinding_by_a_neighbour("POST", "host: laptop:8080, origin: http://laptop:8080", false)]
fn a_site_accepts_only_its_own_origin(#[case] method: &str, #[case] headers: &'static str, #[case] is_accepted: bool) {
    let headers = headers.split(", ").map(|line| line.split_once(": ").unwrap());
    let headers = headers.map(|(name, value)| (HeaderName::from_static(name), value.parse().unwrap())).collect();
    assert_eq!(browser::check_same_origin(&method.parse().unwrap(), &headers, true).is_ok(), is_accepted);
}
