//! Classifies failed requests to an API server, and formats their messages.
//!
//! An error never changes cached objects. It decides only when to retry and what to report.

use std::time::Duration;

use mcdns_model::{
    Inventory,
    check::{causes, said},
};

/// The API server that a request went to. The advice in an error message depends on it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Server {
    #[default]
    Host,
    /// A Karmada API server that is not the host.
    Karmada,
    /// A member cluster, with the system that registers it, such as Argo CD; `None` for KubeFed.
    Member(Option<Inventory>),
    /// A context of the user's kubeconfig.
    Context,
    /// The host of another site.
    Site,
}

/// A failed request to an API server. All variants are retryable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ApiError {
    /// 401: the credentials are not accepted.
    Unauthorized(String),
    /// 403: the credentials are accepted, but lack permissions.
    Forbidden(String),
    /// 404: this kind or object is not served.
    NotFound,
    /// 410: the requested version is too old; everything must be listed again.
    Gone,
    /// 400 or 422: the server rejects the request as invalid.
    Refused(String),
    /// 429, or 503 with a time to wait.
    Busy(Option<Duration>),
    /// Any other HTTP status.
    Status(u16, String),
    /// The certificate is not accepted.
    Certificate(String),
    /// No connection could be made.
    Unreachable(String),
    /// The request did not finish in time.
    Timeout,
    /// A watch got no response even after it should have ended, although other requests do.
    WatchTimeout,
    /// The connection broke.
    Disconnected(String),
    /// The response cannot be parsed.
    Malformed(String),
    /// The response exceeds the size limit.
    TooLarge,
}

impl ApiError {
    /// Returns the machine-readable reason. These strings are a public interface, and must not change.
    pub(super) fn reason(&self) -> &'static str {
        match self {
            Self::Unauthorized(_) => "Unauthorized",
            Self::Forbidden(_) => "Forbidden",
            Self::NotFound => "NotFound",
            Self::Gone => "Gone",
            Self::Refused(_) => "Refused",
            Self::Busy(_) => "Busy",
            Self::Status(..) => "Status",
            Self::Certificate(_) => "CertificateRejected",
            Self::Unreachable(_) => "NotReachable",
            Self::Timeout | Self::WatchTimeout => "Timeout",
            Self::Disconnected(_) => "Cut",
            Self::Malformed(_) => "Garbage",
            Self::TooLarge => "TooLarge",
        }
    }

    /// Like [`ApiError::message_for`], for the host.
    pub(crate) fn message(&self) -> String {
        self.message_for(Server::Host)
    }

    /// Like [`ApiError::message_for`], with other advice for a client that has a token file.
    pub(super) fn message_with(&self, server: Server, token_file_help: Option<&str>) -> String {
        match (self, token_file_help) {
            (Self::Unauthorized(detail), Some(help)) => format!("the token is not accepted ({detail}); {help}"),
            (Self::Forbidden(detail), Some(_)) if server == Server::Member(None) => {
                format!("not allowed ({detail}); join the cluster again, with this user as --token-user")
            }
            _ => self.message_for(server),
        }
    }

    /// Returns the human-readable message, with advice where possible.
    pub(super) fn message_for(&self, server: Server) -> String {
        match self {
            Self::Unauthorized(detail) => {
                let advice = match server {
                    Server::Host => "renew the credentials of the kubeconfig or the Pod",
                    Server::Karmada => "renew the credentials in sources.karmada.kubeconfig",
                    Server::Member(Some(Inventory::ArgoCd)) => "check the cluster's Secret in Argo CD",
                    Server::Member(Some(Inventory::Karmada)) => "check the Cluster and its Secret in Karmada",
                    Server::Member(_) => {
                        "join the cluster again to renew it, and not through a gateway such as Rancher or Teleport"
                    }
                    Server::Context => {
                        "run `kubectl version` with this context to renew an OIDC token, or log in again"
                    }
                    Server::Site => "run `mcdns link CONTEXT...` again to renew it",
                };
                format!("the token is not accepted ({detail}); {advice}")
            }
            Self::Forbidden(detail) if server == Server::Member(None) => format!(
                "not allowed ({detail}); join the cluster again to grant get, list and watch on it, or upgrade the \
                 chart if this is its hostMember"
            ),
            Self::Forbidden(detail)
                if server == Server::Member(Some(Inventory::Karmada)) && is_proxy_refusal(detail) =>
            {
                format!(
                    "not allowed ({detail}); grant the rights for the cluster proxy in \
                     docs/reference/sources/karmada.md"
                )
            }
            Self::Forbidden(detail) if server == Server::Context => {
                format!("not allowed ({detail}); choose only namespaces that you may read, with --namespace")
            }
            Self::Forbidden(detail) if server == Server::Site => {
                format!("not allowed ({detail}); run `mcdns link CONTEXT...` again")
            }
            Self::Forbidden(detail) => {
                let user = match server {
                    Server::Karmada => "the user of sources.karmada.kubeconfig",
                    _ => "the service account",
                };
                let rule = rule(detail).map_or_default(|rule| format!(": {rule}"));
                format!("not allowed ({detail}); give {user} get, list and watch on it{rule}")
            }
            Self::NotFound => "the server does not have this kind".to_owned(),
            Self::Gone => "the resource version is too old, so everything is listed again".to_owned(),
            Self::Refused(detail) => format!("the server rejects the request: {detail}"),
            Self::Busy(_) => "the server asks to come back later".to_owned(),
            Self::Status(code, detail) => format!("the server answers {code}: {detail}"),
            Self::Certificate(detail) => format!("the server's certificate is not accepted: {detail}"),
            Self::Unreachable(detail) => format!("no connection: {detail}"),
            Self::Timeout => "no answer in time".to_owned(),
            Self::WatchTimeout => {
                "watches get no answer in time, so the kind is listed every 30 s; a proxy before the API \
                 server probably buffers them, so turn its buffering off"
                    .to_owned()
            }
            Self::Disconnected(detail) => format!("the connection broke off: {detail}"),
            Self::Malformed(detail) => format!("the answer is not understood: {detail}"),
            Self::TooLarge => "the answer is too large to read".to_owned(),
        }
    }

    /// Converts an error of the client.
    pub(super) fn from_kube(error: &kube::Error) -> Self {
        match error {
            kube::Error::Api(status) => Self::from_status(
                status.code,
                &status.message,
                status.details.as_ref().map_or(0, |details| details.retry_after_seconds),
            ),
            kube::Error::SerdeError(error) => Self::Malformed(error.to_string()),
            kube::Error::FromUtf8(_) => Self::Malformed("it is not UTF-8".to_owned()),
            kube::Error::Auth(_) => Self::Unreachable(causes(error)),
            error => {
                let chain = causes(error);
                if chain.contains("certificate") {
                    Self::Certificate(certificate(&chain))
                } else {
                    Self::Unreachable(chain)
                }
            }
        }
    }

    /// Converts an error response. API Priority and Fairness gives its delay only in the header, and a proxy sends no
    /// `Status` object.
    pub(super) fn from_response(code: u16, retry_after_seconds: Option<u32>, body: &[u8]) -> Self {
        let Ok(status) = serde_json::from_slice::<kube::core::Status>(body) else {
            return Self::from_status(code, String::from_utf8_lossy(body).trim(), retry_after_seconds.unwrap_or(0));
        };
        let in_body = status.details.map_or(0, |details| details.retry_after_seconds);
        Self::from_status(code, &status.message, retry_after_seconds.unwrap_or(in_body))
    }

    /// Converts a `Status` object.
    pub(super) fn from_status(code: u16, message: &str, retry_after_seconds: u32) -> Self {
        // Of the checks behind /readyz, only the failing ones are of interest.
        let failing: Vec<&str> = message.lines().filter(|line| line.starts_with("[-]")).collect();
        let detail = if failing.is_empty() { said(message) } else { said(&failing.join(", ")) };
        match code {
            401 => Self::Unauthorized(detail),
            403 => Self::Forbidden(detail),
            404 => Self::NotFound,
            410 => Self::Gone,
            400 | 422 => Self::Refused(detail),
            429 => Self::Busy((retry_after_seconds > 0).then(|| Duration::from_secs(u64::from(retry_after_seconds)))),
            503 if retry_after_seconds > 0 => Self::Busy(Some(Duration::from_secs(u64::from(retry_after_seconds)))),
            _ => Self::Status(code, detail),
        }
    }

    /// Whether the error probably needs an operator, so that an early retry will not help.
    pub(super) fn is_definite(&self) -> bool {
        matches!(
            self,
            Self::Unauthorized(_) | Self::Forbidden(_) | Self::NotFound | Self::Certificate(_) | Self::Unreachable(_)
        )
    }
}

/// Whether a 403 denies the use of a proxy such as Karmada's, rather than access to the requested resource.
pub(super) fn is_proxy_refusal(detail: &str) -> bool {
    detail.contains("cannot impersonate") || detail.contains("clusters/proxy")
}

/// The RBAC rule that is missing, taken from the server's message; `None` if it does not name one.
fn rule(detail: &str) -> Option<String> {
    let between = |start: &str| {
        let (inner, _) = detail.split_once(start)?.1.split_once('"')?;
        // Accepts only the characters of RBAC names, so that the server cannot inject text into the rule.
        inner.bytes().all(|octet| octet.is_ascii_alphanumeric() || b"-./".contains(&octet)).then_some(inner)
    };
    let (resource, group) = (between("resource \"")?, between("API group \"")?);
    Some(format!("{{apiGroups: [\"{group}\"], resources: [\"{resource}\"], verbs: [get, list, watch]}}"))
}

/// Summarises a certificate error. The TLS library's message contains the current time, which would cause a status
/// write after every probe.
fn certificate(chain: &str) -> String {
    let known = [
        ("expired", "it has expired"),
        ("not valid yet", "it is not valid yet"),
        ("UnknownIssuer", "it is not from the authority in the CA bundle"),
        ("BadSignature", "it is not from the authority in the CA bundle"),
        ("not valid for name", "it is for another name"),
        ("NotValidForName", "it is for another name"),
    ];
    let found = known.iter().find(|(text, _)| chain.contains(text)).map(|(_, meaning)| (*meaning).to_owned());
    found.unwrap_or_else(|| chain.rsplit(": ").next().unwrap_or(chain).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_codes_are_classified() {
        assert_eq!(ApiError::from_status(401, "Unauthorized", 0).reason(), "Unauthorized");
        assert_eq!(ApiError::from_status(429, "", 3), ApiError::Busy(Some(Duration::from_secs(3))));
        assert_eq!(ApiError::from_status(500, "etcd\nfailed", 0), ApiError::Status(500, "etcd failed".to_owned()));
        assert!(ApiError::from_status(403, "", 0).is_definite());
        assert!(!ApiError::from_status(503, "", 0).is_definite());
    }

    #[test]
    fn only_a_joined_member_is_advised_to_join_again() {
        for code in [401, 403] {
            let failure = ApiError::from_status(code, r#"cannot list resource "services" in API group """#, 0);
            let joined = failure.message_for(Server::Member(None));
            assert!(joined.contains("join the cluster again") && !joined.contains("apiGroups"), "{joined}");
            for server in [Server::Host, Server::Karmada, Server::Member(Some(Inventory::ArgoCd))] {
                assert!(!failure.message_for(server).contains("join"), "{code} {server:?}");
            }
        }
    }

    #[test]
    fn a_cluster_proxy_refusal_does_not_suggest_read_permissions() {
        for detail in [
            r#"User "karmada-impersonator" cannot impersonate resource "groups" in API group """#,
            r#"User "mcdns" cannot get resource "clusters/proxy" in API group "cluster.karmada.io""#,
        ] {
            let message = ApiError::from_status(403, detail, 0).message_for(Server::Member(Some(Inventory::Karmada)));
            assert!(message.contains("rights for the cluster proxy") && !message.contains("watch"), "{message}");
        }
    }

    #[test]
    fn a_missing_permission_names_the_rule() {
        let detail = "endpointslices.discovery.k8s.io is forbidden: User \"x\" cannot list resource \"endpointslices\" \
                    in API group \"discovery.k8s.io\" at the cluster scope";
        let message = ApiError::from_status(403, detail, 0).message();
        let rule = "{apiGroups: [\"discovery.k8s.io\"], resources: [\"endpointslices\"], verbs: [get, list, watch]}";
        assert!(message.ends_with(rule), "{message}");
        assert!(ApiError::from_status(403, "go away", 0).message().ends_with("watch on it"));
    }
}
