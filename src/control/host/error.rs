//! Classifies API server errors by whether they can be retried or need an operator.

use std::time::Duration;

use http::{HeaderMap, StatusCode, header};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Status, StatusDetails};
use mcdns_model::{
    check::{HasHelp, Reason, said as sanitize},
    collections::StableSort as _,
};

/// Longest wait accepted from `Retry-After`; longer ones are cut to this.
const MAX_RETRY_AFTER: Duration = Duration::from_mins(5);

/// How the message begins if an applied object does not fit its schema.
const NOT_APPLICABLE: &str = "failed to create typed patch object";

/// Why a request failed. Retry `Conflict` at once, after reading the object again; `Throttled`, `Unreachable`,
/// `TimedOut`, `Server` and `Garbage` after a pause. `Forbidden`, `Unauthorized`, `KindMissing`, `Undeclared` and
/// `Invalid` need an operator and are retried occasionally. `NotFound` and `NotHolder` are results.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// 401: the credentials are refused.
    #[error(
        "the API server refuses the credentials (401): {message}; renew the token (for OIDC, run `kubectl version`)"
    )]
    Unauthorized {
        /// The server's message.
        message: String,
    },
    /// 403 of the authorizer: a permission is missing.
    #[error("a permission is missing; add to the role: {rule}")]
    Forbidden {
        /// The missing RBAC rule, as written in a role.
        rule: String,
        /// The namespace in which it is missing; empty if it is missing for the whole cluster.
        namespace: String,
    },
    /// 403 because the namespace is being deleted.
    #[error("the namespace is being deleted")]
    Terminating,
    /// 404 for the resource itself: the CRD is not installed, or lacks this subresource.
    #[error("{resource} is not served by the API server; install its CRD")]
    KindMissing {
        /// Resource and group, with the subresource.
        resource: String,
    },
    /// 500 of a server-side apply: the CRD lacks fields of the object, which is then refused as a whole.
    #[error("its CRD does not declare {}; install the CRDs of mcdns", fields.join(" and "))]
    Undeclared {
        /// Field paths without list indices, such as `.status.conditions`. The server names only one field per mapping.
        fields: Vec<String>,
    },
    /// 404: there is no such object.
    #[error("there is no such object")]
    NotFound,
    /// 409: the object has changed since it was read, or exists already.
    #[error("the object has changed in the meantime: {message}")]
    Conflict {
        /// The server's message.
        message: String,
    },
    /// 400, 413, 415 or 422, a 403 of admission (a quota, a policy), or an invalid name: the server does not accept the
    /// object as it is.
    #[error("the API server does not accept the object: {message}")]
    Invalid {
        /// The server's message.
        message: String,
    },
    /// 429.
    #[error("the API server is throttling requests (429)")]
    Throttled {
        /// `Retry-After`.
        after: Option<Duration>,
    },
    /// 5xx and any other unexpected status.
    #[error("the API server failed ({code}): {message}")]
    Server {
        /// HTTP status.
        code: u16,
        /// The server's message.
        message: String,
        /// `Retry-After`.
        after: Option<Duration>,
    },
    /// No connection, or it broke.
    #[error("the API server cannot be reached")]
    Unreachable(#[source] Box<kube::Error>),
    /// No answer in time; the request may still have been carried out.
    #[error("no answer within {limit:?}")]
    TimedOut {
        /// The time limit.
        limit: Duration,
    },
    /// A malformed response.
    #[error("unexpected answer: {message}")]
    Garbage {
        /// What is wrong with it.
        message: String,
    },
    /// The request was not sent, because this replica does not hold the lease (any more).
    #[error("this replica does not hold the lease")]
    NotHolder,
}

impl HasHelp for ApiError {}

impl ApiError {
    /// The value for metric labels.
    pub fn label(&self) -> &'static str {
        match self {
            Self::Unauthorized { .. } => "unauthorized",
            Self::Forbidden { .. } => "forbidden",
            Self::Terminating => "terminating",
            Self::KindMissing { .. } => "kind_missing",
            Self::Undeclared { .. } => "undeclared",
            Self::NotFound => "not_found",
            Self::Conflict { .. } => "conflict",
            Self::Invalid { .. } => "invalid",
            Self::Throttled { .. } => "throttled",
            Self::Server { .. } => "server_error",
            Self::Unreachable(_) => "unreachable",
            Self::TimedOut { .. } => "timed_out",
            Self::Garbage { .. } => "garbage",
            Self::NotHolder => "not_holder",
        }
    }

    /// Whether the error affects the entire server, so that other requests should wait too.
    pub(crate) fn is_server_wide(&self) -> bool {
        match self {
            Self::Unreachable(_) | Self::TimedOut { .. } | Self::Throttled { .. } | Self::Unauthorized { .. } => true,
            Self::Server { code, .. } => *code == 503,
            _ => false,
        }
    }

    /// If the error blocks all objects of the kind until an operator acts, returns the affected namespace. An empty
    /// string means all namespaces.
    pub(crate) fn blocked_namespace(&self) -> Option<&str> {
        match self {
            Self::Forbidden { namespace, .. } => Some(namespace),
            Self::KindMissing { .. } | Self::Undeclared { .. } => Some(""),
            _ => None,
        }
    }

    /// The delay from `Retry-After`.
    pub(crate) fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Throttled { after } | Self::Server { after, .. } => *after,
            _ => None,
        }
    }

    /// The reason of the diagnostic for a failed write; `None` if no operator has to act on this error.
    pub(crate) fn reason(&self) -> Option<Reason> {
        match self {
            Self::Forbidden { .. } => Some(Reason::WriteForbidden),
            Self::KindMissing { .. } => Some(Reason::KindMissing),
            Self::Undeclared { .. } => Some(Reason::FieldUndeclared),
            Self::Invalid { .. } => Some(Reason::WriteRefused),
            _ => None,
        }
    }
}

/// The resource of a failed request, for error messages.
pub(super) struct RequestTarget<'a> {
    pub(super) group: &'a str,
    pub(super) resource: String,
    pub(super) named: bool,
}

pub(super) fn classify(code: StatusCode, headers: &HeaderMap, body: &[u8], target: &RequestTarget<'_>) -> ApiError {
    let Status { message: text, details, .. } = serde_json::from_slice(body).unwrap_or_default();
    let StatusDetails { name, kind, retry_after_seconds, causes, .. } = details.unwrap_or_default();
    let message = || sanitize(&text.clone().unwrap_or_else(|| String::from_utf8_lossy(body).into_owned()));
    let text = text.as_deref().unwrap_or_default();
    let seconds = headers.get(header::RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    let seconds = seconds.or(retry_after_seconds.and_then(|seconds| u64::try_from(seconds).ok()));
    let is_terminating = causes.iter().flatten().any(|cause| cause.reason.as_deref() == Some("NamespaceTerminating"));
    let after = seconds.map(|seconds| Duration::from_secs(seconds).min(MAX_RETRY_AFTER));
    match code.as_u16() {
        401 => ApiError::Unauthorized { message: message() },
        403 if is_terminating => ApiError::Terminating,
        // Admission also returns 403, for an exhausted quota or a policy. That is not an RBAC problem.
        403 => missing_rule(text, target).unwrap_or_else(|| ApiError::Invalid { message: message() }),
        // A missing object is named in the details; a missing kind, or a proxy's 404, is not.
        404 if target.named && name.is_some() => ApiError::NotFound,
        // For an object to create in a missing namespace, the details name the namespace.
        404 if kind.as_deref() == Some("namespaces") => ApiError::NotFound,
        404 => {
            let group = if target.group.is_empty() { "" } else { "." };
            ApiError::KindMissing { resource: format!("{}{group}{}", target.resource, target.group) }
        }
        409 => ApiError::Conflict { message: message() },
        400 | 413 | 415 | 422 => ApiError::Invalid { message: message() },
        429 => ApiError::Throttled { after },
        // The server reports schema violations of an applied object as 500.
        500 if text.starts_with(NOT_APPLICABLE) => {
            let fields = undeclared(text);
            if fields.is_empty() { ApiError::Invalid { message: message() } } else { ApiError::Undeclared { fields } }
        }
        code => ApiError::Server { code, message: message(), after },
    }
}

/// The fields of an applied object that its schema lacks, from one message for each:
/// `.spec.endpoints[0].setIdentifier: field not declared in schema`.
fn undeclared(message: &str) -> Vec<String> {
    let errors = message.lines().filter_map(|line| line.strip_suffix(": field not declared in schema"));
    let paths = errors.filter_map(|error| error.rsplit(' ').next());
    let mut fields: Vec<String> = paths.map(without_positions).collect();
    fields.stable_sort();
    fields.dedup();
    fields
}

/// Removes list indices and item keys, which are in brackets, from a field path.
fn without_positions(path: &str) -> String {
    let parts = path.split('[').enumerate();
    parts
        .map(|(index, part)| if index == 0 { part } else { part.split_once(']').map_or("", |(_, rest)| rest) })
        .collect()
}

/// The missing rule, parsed from the authorizer's message; `None` if the message is from something else. It is more
/// precise than the request: applying an object that does not exist also needs `create`.
fn missing_rule(message: &str, target: &RequestTarget<'_>) -> Option<ApiError> {
    let verb = between(message, " cannot ", " resource \"")?;
    let resource = between(message, " resource \"", "\"").unwrap_or(&target.resource);
    let group = between(message, "API group \"", "\"").unwrap_or(target.group);
    let namespace = between(message, "in the namespace \"", "\"").unwrap_or_default().to_owned();
    let scope = if namespace.is_empty() { String::new() } else { format!(" (namespace {namespace})") };
    let rule = format!("{{apiGroups: [\"{group}\"], resources: [\"{resource}\"], verbs: [\"{verb}\"]}}{scope}");
    Some(ApiError::Forbidden { rule, namespace })
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(start)?;
    let (inner, _) = rest.split_once(end)?;
    // The result is quoted in error messages, so accept only text that can be an RBAC verb, resource or name.
    (inner.len() <= 128 && !inner.contains(' ')).then_some(inner)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn classified(code: u16, body: &Value) -> ApiError {
        let target =
            RequestTarget { group: "multiclusterdns.kubefed.io", resource: "dnsendpoints".to_owned(), named: true };
        let mut headers = HeaderMap::new();
        headers.insert(header::RETRY_AFTER, http::HeaderValue::from_static("7"));
        classify(StatusCode::from_u16(code).expect("a code"), &headers, body.to_string().as_bytes(), &target)
    }

    #[test]
    fn the_missing_rule_is_parsed_from_the_message() {
        let message = "dnsendpoints.multiclusterdns.kubefed.io \"service-web\" is forbidden: User \"x\" cannot create \
                       resource \"dnsendpoints\" in API group \"multiclusterdns.kubefed.io\" in the namespace \"shop\"";
        let error = classified(403, &json!({"message": message, "reason": "Forbidden"}));
        assert_eq!(
            error.to_string(),
            "a permission is missing; add to the role: {apiGroups: [\"multiclusterdns.kubefed.io\"], resources: \
             [\"dnsendpoints\"], verbs: [\"create\"]} (namespace shop)"
        );
        assert_eq!(error.blocked_namespace(), Some("shop"));
    }

    #[test]
    fn an_admission_denial_is_not_a_missing_permission() {
        for message in [
            "dnsendpoints.multiclusterdns.kubefed.io \"service-web\" is forbidden: exceeded quota: few, requested: \
             count/dnsendpoints.multiclusterdns.kubefed.io=1, used: 9, limited: 9",
            "admission webhook \"policy.example\" denied the request: not here",
            "dnsendpoints \"service-web\" is forbidden: cannot set blockOwnerDeletion if an ownerReference refers to a \
             resource you can't set finalizers on",
        ] {
            let error = classified(403, &json!({"message": message, "reason": "Forbidden"}));
            assert_eq!(error.blocked_namespace(), None);
            assert!(matches!(&error, ApiError::Invalid { message: actual } if actual == message), "{error}");
        }
    }

    #[test]
    fn a_missing_kind_is_not_a_missing_object() {
        let object = json!({"reason": "NotFound", "details": {"name": "service-web", "kind": "dnsendpoints"}});
        assert!(matches!(classified(404, &object), ApiError::NotFound));
        let kind = json!({"reason": "NotFound", "details": {}});
        let ApiError::KindMissing { resource } = classified(404, &kind) else { panic!("a missing kind") };
        assert_eq!(resource, "dnsendpoints.multiclusterdns.kubefed.io");
    }

    #[test]
    fn a_schema_violation_is_not_a_server_error() {
        let refused = |errors: &str| {
            let object = "(shop/web; multiclusterdns.kubefed.io/v1alpha1, Kind=DNSEndpoint)";
            classified(500, &json!({"message": format!("failed to create typed patch object {object}: {errors}")}))
        };
        let fields = |error: ApiError| match error {
            ApiError::Undeclared { fields } => fields,
            other => panic!("{other}"),
        };
        assert_eq!(fields(refused(".status.conditions: field not declared in schema")), [".status.conditions"]);
        let errors = "errors:\n  .spec.endpoints[0].b: field not declared in schema\n  \
                      .spec.endpoints[1].b: field not declared in schema\n  \
                      .spec.more[name=\"x\"].a: field not declared in schema";
        assert_eq!(fields(refused(errors)), [".spec.endpoints.b", ".spec.more.a"]);
        let wrong = refused(".spec.endpoints: expected list, got &{x}");
        assert!(matches!(wrong, ApiError::Invalid { .. }), "{wrong}");
    }

    #[test]
    fn a_terminating_namespace_is_not_a_missing_permission() {
        let terminating = json!({"reason": "Forbidden", "details": {"causes": [{"reason": "NamespaceTerminating"}]}});
        assert!(matches!(classified(403, &terminating), ApiError::Terminating));
    }

    #[test]
    fn retry_after_and_server_wide_errors_are_recognized() {
        assert_eq!(classified(429, &Value::Null).retry_after(), Some(Duration::from_secs(7)));
        assert!(classified(503, &Value::Null).is_server_wide());
        assert!(!classified(500, &Value::Null).is_server_wide());
    }
}
