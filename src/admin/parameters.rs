//! Refuses the parts of a request that would widen an action if they were ignored.
//!
//! For example, a drain whose `namespaces` is misspelt, empty or sent in the body would apply to all namespaces.

use axum::{
    extract::Request,
    http::{Method, StatusCode, header},
    middleware::Next,
    response::Response,
};

use crate::error::{ApiError, Result};

/// Checks a request to `/api/v1`, whose handlers refuse unknown parameters themselves.
pub(crate) async fn check(request: Request, next: Next) -> Result<Response> {
    refuse_body(&request)?;
    if !request.method().is_safe() && !is_from_earlier_command(&request) {
        refuse_empty(&request)?;
    }
    Ok(next.run(request).await)
}

/// Checks a request to a route outside `/api/v1`, such as `/drain/CLUSTER`.
pub(crate) async fn check_unversioned(request: Request, next: Next) -> Response {
    match refuse_unversioned(&request) {
        Ok(()) => next.run(request).await,
        Err(error) => error.into_text(),
    }
}

fn refuse_unversioned(request: &Request) -> Result<()> {
    if request.method().is_safe() {
        return Ok(());
    }
    let route = request.uri().path().split('/').nth(1).unwrap_or_default();
    let known: &[&str] = match route {
        "drain" if request.method() == Method::DELETE => &["namespaces", "records", "dryRun"],
        "drain" => &["namespaces", "records", "to", "over", "ttl", "dryRun"],
        "plan" => &["checksum", "to", "force", "output"],
        "cordon" => &["reason"],
        _ => &[],
    };
    let mut unknown = pairs(request).filter(|(name, _)| !known.contains(&&**name));
    if let Some((name, _)) = unknown.find(|(name, value)| name != "scope" || value != "replica") {
        return Err(ApiError::invalid(&name, "does not apply to this route").help("correct it or leave it out"));
    }
    // Only these routes have parameters that narrow the action.
    if matches!(route, "drain" | "plan") {
        refuse_body(request)?;
    }
    refuse_empty(request)
}

/// Refuses a request with a body. If a client sent the namespaces of a drain there, ignoring them would drain all
/// records.
fn refuse_body(request: &Request) -> Result<()> {
    let headers = request.headers();
    if headers.contains_key(header::TRANSFER_ENCODING)
        || headers.get(header::CONTENT_LENGTH).is_some_and(|one| one != "0")
    {
        return Err(
            ApiError::new(StatusCode::BAD_REQUEST, "the route takes no body").help("put the parameters in the query")
        );
    }
    Ok(())
}

/// Refuses a parameter with an empty value, which usually comes from an unset variable in a script: `namespaces=` would
/// drain all namespaces. `reason` may be empty, because it does not affect what an action applies to.
fn refuse_empty(request: &Request) -> Result<()> {
    match pairs(request).find(|(name, value)| value.is_empty() && name != "reason") {
        Some((name, _)) => {
            Err(ApiError::invalid(&name, "is empty").help("give it a value, or leave it out for the default"))
        }
        None => Ok(()),
    }
}

/// Recognises earlier versions of `mcdns drain` and `mcdns undrain`, which send `namespaces` and `records` even if they
/// are empty. They always use this order, and send no User-Agent.
fn is_from_earlier_command(request: &Request) -> bool {
    let parts: Vec<&str> = request.uri().query().unwrap_or_default().split('&').collect();
    let [first, second, .., "scope=replica"] = parts[..] else { return false };
    first.starts_with("namespaces=")
        && second.starts_with("records=")
        && !request.headers().contains_key(header::USER_AGENT)
}

fn pairs(request: &Request) -> form_urlencoded::Parse<'_> {
    form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes())
}
