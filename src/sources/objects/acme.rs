//! Recognises the objects and paths of HTTP-01 challenges (RFC 8555 section 8.3).
//!
//! The Pod that answers a challenge says nothing about the application, so it does not count as a backend when mcdns
//! checks an Ingress or a route for ready endpoints.

use super::parser::Input;

/// Whether cert-manager has created the object for a challenge.
pub(super) fn is_solver(input: &Input<'_>) -> bool {
    input.label("acme.cert-manager.io/http01-solver") == Some("true")
}

/// Whether a rule for this path or prefix gets only the requests of challenges.
pub(super) fn is_challenge_path(path: &str) -> bool {
    path.strip_prefix("/.well-known/acme-challenge").is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}
