//! Classifies the errors of AWS.

use std::{error::Error, iter};

use aws_config::imds::client::error::ImdsError;
use aws_credential_types::provider::error::CredentialsError;
use aws_sdk_route53::error::{ConnectorError, ErrorMetadata, ProvideErrorMetadata, SdkError};
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;
use mcdns_dns::OwnerName;
use mcdns_model::check::{causes, said};
use mcdns_publish::PublishError;

/// A failed call, by what to do about it, with the words of AWS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// Too many calls of the account. Nothing was done.
    Throttled(String),
    /// Another change of the same zone is not complete. Nothing was done.
    Busy(String),
    /// The change batch is refused; one text for each thing that is wrong. Nothing was done.
    Refused(Vec<String>),
    /// There is no such zone (any more). Nothing was done.
    NoZone(String),
    /// Credentials are missing, expired or wrong. Nothing was done.
    Denied(String),
    /// The credentials are good, but do not allow this. Nothing was done.
    Forbidden(String),
    /// No answer, or an internal error of the service. Perhaps done.
    Unavailable(String),
    /// An answer that is not valid. Perhaps done.
    Garbage(String),
    /// The lease of linked sites is lost or cannot be checked. Nothing was done.
    Lease(PublishError),
}

/// Error codes that need a person.
const DENIED: [&str; 11] = [
    "ExpiredToken",
    "ExpiredTokenException",
    "IncompleteSignature",
    "InvalidClientTokenId",
    "InvalidSignatureException",
    "MissingAuthenticationToken",
    "NotAuthorizedException",
    "OptInRequired",
    "RequestExpired",
    "SignatureDoesNotMatch",
    "UnrecognizedClientException",
];

/// Error codes for a call that no policy allows.
const FORBIDDEN: [&str; 2] = ["AccessDenied", "AccessDeniedException"];

/// Error codes for too many calls.
const THROTTLED: [&str; 6] = [
    "Throttling",
    "ThrottlingException",
    "ThrottledException",
    "RequestThrottled",
    "TooManyRequestsException",
    "RequestLimitExceeded",
];

impl Trouble {
    /// What an error of the SDK means.
    pub(crate) fn of<E: ProvideErrorMetadata + Error + 'static>(error: &SdkError<E, HttpResponse>) -> Self {
        let words = without_passwords(&causes(error));
        if let Some(credentials) = chain(error).filter_map(|cause| cause.downcast_ref::<CredentialsError>()).last() {
            return if is_transient(credentials) { Self::Unavailable(words) } else { Self::Denied(words) };
        }
        match error {
            SdkError::ServiceError(context) => {
                let status = context.raw().status().as_u16();
                Self::of_answer(status, context.err().code(), context.err().message(), &words)
            }
            SdkError::ResponseError(_) => Self::Garbage(words),
            SdkError::ConstructionFailure(_) => Self::Refused(vec![words]),
            _ => Self::Unavailable(words),
        }
    }

    /// Classifies an answer by its status, code and message.
    fn of_answer(status: u16, code: Option<&str>, message: Option<&str>, all: &str) -> Self {
        let words = match (code, message) {
            (Some(code), Some(message)) => said(&format!("{code}: {message}")),
            (Some(code), None) => code.to_owned(),
            (None, _) => all.to_owned(),
        };
        match code {
            Some(code) if THROTTLED.contains(&code) => Self::Throttled(words),
            Some("PriorRequestNotComplete") => Self::Busy(words),
            Some(code) if DENIED.contains(&code) => Self::Denied(words),
            Some(code) if FORBIDDEN.contains(&code) => Self::Forbidden(words),
            Some("NoSuchHostedZone") => Self::NoZone(words),
            Some("InvalidChangeBatch" | "InvalidInput" | "NoSuchHealthCheck") => {
                Self::Refused(vec![message.unwrap_or(all).to_owned()])
            }
            _ if status == 429 => Self::Throttled(words),
            _ if status >= 500 => Self::Unavailable(words),
            // A page of a proxy, or an answer to some other request.
            None => Self::Garbage(format!("HTTP {status}: {words}")),
            Some(_) if status == 401 || status == 403 => Self::Denied(words),
            Some(_) if (400..500).contains(&status) => Self::Refused(vec![words]),
            Some(_) => Self::Garbage(words),
        }
    }

    /// The error for the loop.
    pub(crate) fn for_loop(self, apex: &OwnerName) -> PublishError {
        match self {
            Self::Throttled(words) | Self::Busy(words) => PublishError::Throttled { after: None, words },
            Self::Refused(words) => PublishError::Refused { group: None, words: words.join("; ") },
            Self::NoZone(words) => PublishError::NoZone { apex: apex.clone(), words },
            Self::Denied(words) | Self::Forbidden(words) => PublishError::Denied { words },
            Self::Unavailable(words) => PublishError::Unavailable { words },
            Self::Garbage(words) => PublishError::Garbage { words },
            Self::Lease(error) => error,
        }
    }
}

/// An error and its causes.
fn chain<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    iter::successors(Some(error), |&error| error.source())
}

/// True if the source of the credentials, such as STS, is unreachable, failing or throttling.
fn is_transient(error: &CredentialsError) -> bool {
    const OUTAGE: [&str; 4] = ["InternalError", "InternalFailure", "ServiceUnavailable", "RequestTimeout"];
    if !matches!(error, CredentialsError::ProviderError(_)) {
        // `Unhandled` stands for an agent that gives no answer, or an unreadable one.
        return matches!(error, CredentialsError::ProviderTimedOut(_) | CredentialsError::Unhandled(_));
    }
    if let Some(status) = chain(error).find_map(node_status) {
        return matches!(status, 408 | 429 | 500..);
    }
    if let Some(code) = chain(error).find_map(|cause| cause.downcast_ref::<ErrorMetadata>()?.code()) {
        return OUTAGE.contains(&code) || THROTTLED.contains(&code);
    }
    chain(error).any(|cause| {
        // The SDK exposes these only as text: an error page without a code, a timeout, an unreachable OIDC provider.
        let text = cause.to_string();
        ["unhandled error", "request has timed out", "IdpCommunicationError"]
            .iter()
            .any(|start| text.starts_with(start))
            || cause.downcast_ref::<ConnectorError>().is_some_and(|error| !error.is_user())
    })
}

/// The HTTP status from instance metadata or the Pod Identity agent. The SDK exposes the latter only as text.
fn node_status(error: &(dyn Error + 'static)) -> Option<u16> {
    if let Some(ImdsError::ErrorResponse(answer)) = error.downcast_ref() {
        return Some(answer.response().status().as_u16());
    }
    let text = error.to_string();
    text.strip_prefix("Non-success status from HTTP credential provider: StatusCode(")?.strip_suffix(')')?.parse().ok()
}

/// Removes the user name and password from every URL in a text.
fn without_passwords(text: &str) -> String {
    let words = text.split(' ').map(|word| match (word.find("://"), word.rfind('@')) {
        (Some(scheme), Some(at)) if scheme < at => format!("{}{}", &word[..scheme + 3], &word[at + 1..]),
        _ => word.to_owned(),
    });
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    #[rstest]
    #[case(400, "Throttling", "Rate exceeded", "throttled")]
    #[case(400, "ThrottlingException", "Rate exceeded", "throttled")]
    #[case(400, "PriorRequestNotComplete", "The request was rejected", "throttled")]
    #[case(403, "AccessDenied", "User: x is not authorized", "denied")]
    #[case(403, "ExpiredToken", "The security token included in the request is expired", "denied")]
    #[case(403, "InvalidClientTokenId", "The security token included in the request is invalid.", "denied")]
    #[case(404, "NoSuchHostedZone", "No hosted zone found with ID: Z1", "no-zone")]
    #[case(400, "InvalidChangeBatch", "[Tried to create …]", "refused")]
    #[case(400, "InvalidInput", "Invalid XML", "refused")]
    #[case(500, "InternalFailure", "", "unavailable")]
    #[case(503, "ServiceUnavailable", "", "unavailable")]
    fn answers_are_told_apart_by_code(#[case] status: u16, #[case] code: &str, #[case] text: &str, #[case] kind: &str) {
        let apex = OwnerName::parse("example.com").expect("a name");
        let error = Trouble::of_answer(status, Some(code), Some(text), "all").for_loop(&apex);
        assert_eq!(error.kind(), kind);
        assert!(error.to_string().contains(text), "{error}");
    }

    #[test]
    fn passwords_are_removed_from_urls() {
        let text = without_passwords("`http://me:s@cret@host/a` is invalid; ask admin@example.com");
        assert_eq!(text, "`http://host/a` is invalid; ask admin@example.com");
    }

    #[test]
    fn an_answer_without_a_code_is_garbage() {
        assert_eq!(Trouble::of_answer(404, None, None, "<html>"), Trouble::Garbage("HTTP 404: <html>".to_owned()));
        assert_eq!(Trouble::of_answer(502, None, None, "<html>"), Trouble::Unavailable("<html>".to_owned()));
    }
}
