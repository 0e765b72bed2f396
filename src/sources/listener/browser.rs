//! Recognises requests that a web page could make a browser send to a port that only its machine can reach.

use std::net::IpAddr;

use http::{HeaderMap, Method, StatusCode, header, uri::Authority};

/// What a page may send to another origin without asking first (CORS-safelisted).
const SIMPLE_TYPES: [&str; 3] = ["text/plain", "application/x-www-form-urlencoded", "multipart/form-data"];
/// Endings that nobody can register in the public DNS. Local proxies forward such names to loopback.
const LOCAL_ENDINGS: [&str; 4] = [".localhost", ".internal", ".svc", ".cluster.local"];

/// Why a request is refused. `is_loopback` says whether it arrived at a loopback address.
pub(super) fn check(method: &Method, headers: &HeaderMap, is_loopback: bool) -> Result<(), (StatusCode, &'static str)> {
    let values =
        |name| headers.get_all(name).iter().map(|value| String::from_utf8_lossy(value.as_bytes()).to_ascii_lowercase());
    // No page is served here, so every origin is foreign.
    if headers.contains_key(header::ORIGIN) {
        return Err((StatusCode::FORBIDDEN, "requests from a page in a browser are refused; send no Origin header"));
    }
    // A page whose own name resolves to loopback (DNS rebinding) reads without an Origin header.
    if is_loopback && !values(header::HOST).all(|host| is_local(&host)) {
        let why = "the Host header names another machine; use localhost or an IP address in the URL";
        return Err((StatusCode::FORBIDDEN, why));
    }
    let is_simple = |value: String| SIMPLE_TYPES.iter().any(|simple| value.trim_start().starts_with(simple));
    if !method.is_safe() && values(header::CONTENT_TYPE).any(is_simple) {
        let why =
            "the content type is that of a web form; send `Content-Type: application/json`, or none without a body";
        return Err((StatusCode::UNSUPPORTED_MEDIA_TYPE, why));
    }
    Ok(())
}

/// True for a host, with or without a port, that a stranger cannot make resolve to loopback.
fn is_local(host: &str) -> bool {
    let Ok(authority) = host.parse::<Authority>() else { return host.is_empty() };
    let name = authority.host();
    let is_address = name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let relative = name.strip_suffix('.').unwrap_or(name);
    is_address
        || !name.contains('.')
        || relative == "localhost"
        || LOCAL_ENDINGS.iter().any(|end| relative.ends_with(end))
}
