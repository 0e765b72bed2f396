//! Refuses the parts of a request that would widen an action if they were ignored.
//!
//! For example, a drain whose `namespaces` is misspelt, empty or sent in the body would apply to all namespaces.

use axum::{
    extract::Request,
    http::{StatusCode, header},
    middleware::Next,
    response::Response,
};

use crate::error::{ApiError, Result};

/// Checks a request to `/api/v1`, whose handlers refuse unknown parameters themselves.
pub(crate) async fn check(request: Request, next: Next) -> Result<Response> {
    refuse_body(&request)?;
    if !request.method().is_safe() {
        refuse_empty(&request)?;
    }
    Ok(next.run(request).await)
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
    let mut pairs = form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes());
    match pairs.find(|(name, value)| value.is_empty() && name != "reason") {
        Some((name, _)) => {
            Err(ApiError::invalid(&name, "is empty").help("give it a value, or leave it out for the default"))
        }
        None => Ok(()),
    }
}
