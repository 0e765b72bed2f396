//! Protects local HTTP ports against cross-site requests and DNS rebinding from a browser.

use std::net::IpAddr;

use http::{HeaderMap, Method, StatusCode, header, uri::Authority};

/// The CORS-safelisted content types, which a page may send to another origin without a preflight.
const SIMPLE_TYPES: [&str; 3] = ["text/plain", "application/x-www-form-urlencoded", "multipart/form-data"];
/// Suffixes that cannot be registered in the public DNS. Local proxies forward such names to loopback.
const LOCAL_SUFFIXES: [&str; 3] = [".internal", ".svc", ".cluster.local"];

/// Why a request is refused.
pub type Refusal = (StatusCode, &'static str);

/// Checks a request to a port that serves no page, so that every origin is foreign. `is_loopback` says whether it
/// arrived at a loopback address, without TLS.
pub fn check(method: &Method, headers: &HeaderMap, is_loopback: bool) -> Result<(), Refusal> {
    if headers.contains_key(header::ORIGIN) {
        return Err((StatusCode::FORBIDDEN, "requests from a page in a browser are refused; send no Origin header"));
    }
    check_host_and_type(method, headers, is_loopback)
}

/// Like [`check`], but accepts requests from the port's own pages, and links to them.
pub fn check_same_origin(method: &Method, headers: &HeaderMap, is_loopback: bool) -> Result<(), Refusal> {
    let value = |name| headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).to_ascii_lowercase());
    let host = value("host").unwrap_or_default();
    let origin = value("origin");
    let is_own =
        |origin: &String| ["http://", "https://"].iter().any(|scheme| origin.strip_prefix(scheme) == Some(&host));
    let is_link = method.is_safe() && value("sec-fetch-dest").is_some_and(|target| target == "document");
    let is_foreign = value("sec-fetch-site").is_some_and(|site| site != "same-origin" && site != "none");
    if !origin.iter().all(is_own) || is_foreign && !is_link {
        return Err((StatusCode::FORBIDDEN, "cross-origin requests are refused; send no Origin header"));
    }
    // On loopback, a page must use localhost or an IP address. An attacker on the local network could serve a page
    // under any other name, and then rebind that name to loopback.
    if is_loopback && origin.is_some() && !host.parse().is_ok_and(|host| needs_no_lookup(&host)) {
        return Err((StatusCode::FORBIDDEN, "open the console at localhost or at an IP address, or use TLS"));
    }
    check_host_and_type(method, headers, is_loopback)
}

fn check_host_and_type(method: &Method, headers: &HeaderMap, is_loopback: bool) -> Result<(), Refusal> {
    let values =
        |name| headers.get_all(name).iter().map(|value| String::from_utf8_lossy(value.as_bytes()).to_ascii_lowercase());
    // After DNS rebinding, a page's GET requests are same-origin and have no Origin header, so the Host header is
    // checked.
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

/// Whether a remote attacker cannot make this host, which may include a port, resolve to loopback.
fn is_local(host: &str) -> bool {
    let Ok(authority) = host.parse::<Authority>() else { return host.is_empty() };
    let name = authority.host();
    let relative = name.strip_suffix('.').unwrap_or(name);
    needs_no_lookup(&authority) || !name.contains('.') || LOCAL_SUFFIXES.iter().any(|end| relative.ends_with(end))
}

/// True for a host that a browser does not look up.
fn needs_no_lookup(authority: &Authority) -> bool {
    let name = authority.host().trim_end_matches('.');
    name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() || name == "localhost" || name.ends_with(".localhost")
}
