//! Why an API server could not be read, in messages that distinguish the cases.
//!
//! Every fault leaves the known state unchanged; it only decides when to retry and what to report.

use std::time::Duration;

use mcdns_model::{
    Inventory,
    check::{causes, said},
};

/// The API server that a request went to, which decides the advice.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Server {
    #[default]
    Host,
    /// A Karmada API server that is not the host.
    Karmada,
    /// A member of this inventory; `None` stands for KubeFed.
    Member(Option<Inventory>),
    /// The host of another site.
    Site,
}

/// Why something could not be read from an API server. All of them are worth retrying.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fault {
    /// 401: the credentials are not accepted.
    Unauthorized(String),
    /// 403: the credentials are accepted, but lack permissions.
    Forbidden(String),
    /// 404: this kind or object is not served.
    NotFound,
    /// 410: the requested version is too old; everything must be listed again.
    Gone,
    /// 400 or 422: the server rejects the form of the request.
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
    /// The connection broke.
    Cut(String),
    /// The answer is not what was asked for.
    Garbage(String),
    /// The answer exceeds the size limit.
    TooLarge,
}

impl Fault {
    /// One word for programs.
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
            Self::Timeout => "Timeout",
            Self::Cut(_) => "Cut",
            Self::Garbage(_) => "Garbage",
            Self::TooLarge => "TooLarge",
        }
    }

    /// Like [`Fault::message_for`], for the host.
    pub(crate) fn message(&self) -> String {
        self.message_for(Server::Host)
    }

    /// A message for people, with the next step if there is one.
    pub(super) fn message_for(&self, server: Server) -> String {
        match self {
            Self::Unauthorized(said) => {
                let advice = match server {
                    Server::Host => "renew the credentials of the kubeconfig or the Pod",
                    Server::Karmada => "renew the credentials in sources.karmada.kubeconfig",
                    Server::Member(Some(Inventory::ArgoCd)) => "check the cluster's Secret in Argo CD",
                    Server::Member(Some(Inventory::Karmada)) => "check the Cluster and its Secret in Karmada",
                    Server::Member(_) => "join the cluster again with `mcdns join NAME` to renew it",
                    Server::Site => "run `mcdns link CONTEXT...` again to renew it",
                };
                format!("the token is not accepted ({said}); {advice}")
            }
            Self::Forbidden(said) if server == Server::Member(None) => format!(
                "not allowed ({said}); run `mcdns join NAME` again to grant get, list and watch on it, or upgrade the \
                 chart if this is its hostMember"
            ),
            Self::Forbidden(said) if server == Server::Member(Some(Inventory::Karmada)) && is_proxy_refusal(said) => {
                format!(
                    "not allowed ({said}); grant the rights for the cluster proxy in docs/reference/sources/karmada.md"
                )
            }
            Self::Forbidden(said) if server == Server::Site => {
                format!("not allowed ({said}); run `mcdns link CONTEXT...` again")
            }
            Self::Forbidden(said) => {
                let user = match server {
                    Server::Karmada => "the user of sources.karmada.kubeconfig",
                    _ => "the service account",
                };
                let rule = rule(said).map(|rule| format!(": {rule}")).unwrap_or_default();
                format!("not allowed ({said}); give {user} get, list and watch on it{rule}")
            }
            Self::NotFound => "the server does not have this kind".to_owned(),
            Self::Gone => "the resource version is too old, so everything is listed again".to_owned(),
            Self::Refused(said) => format!("the server rejects the request: {said}"),
            Self::Busy(_) => "the server asks to come back later".to_owned(),
            Self::Status(code, said) => format!("the server answers {code}: {said}"),
            Self::Certificate(said) => format!("the server's certificate is not accepted: {said}"),
            Self::Unreachable(said) => format!("no connection: {said}"),
            Self::Timeout => "no answer in time".to_owned(),
            Self::Cut(said) => format!("the connection broke off: {said}"),
            Self::Garbage(said) => format!("the answer is not understood: {said}"),
            Self::TooLarge => "the answer is too large to read".to_owned(),
        }
    }

    /// Converts an error of the client.
    pub(super) fn of(error: &kube::Error) -> Self {
        match error {
            kube::Error::Api(status) => Self::of_status(
                status.code,
                &status.message,
                status.details.as_ref().map_or(0, |details| details.retry_after_seconds),
            ),
            kube::Error::SerdeError(error) => Self::Garbage(error.to_string()),
            kube::Error::FromUtf8(_) => Self::Garbage("it is not UTF-8".to_owned()),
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

    /// Converts a `Status` object.
    pub(super) fn of_status(code: u16, message: &str, retry_after_seconds: u32) -> Self {
        // Of the checks behind /readyz, only the failing ones are of interest.
        let failing: Vec<&str> = message.lines().filter(|line| line.starts_with("[-]")).collect();
        let said = if failing.is_empty() { said(message) } else { said(&failing.join(", ")) };
        match code {
            401 => Self::Unauthorized(said),
            403 => Self::Forbidden(said),
            404 => Self::NotFound,
            410 => Self::Gone,
            400 | 422 => Self::Refused(said),
            429 => Self::Busy((retry_after_seconds > 0).then(|| Duration::from_secs(u64::from(retry_after_seconds)))),
            503 if retry_after_seconds > 0 => Self::Busy(Some(Duration::from_secs(u64::from(retry_after_seconds)))),
            _ => Self::Status(code, said),
        }
    }

    /// True if retrying soon will hardly help, because somebody has to act first.
    pub(super) fn is_definite(&self) -> bool {
        matches!(
            self,
            Self::Unauthorized(_) | Self::Forbidden(_) | Self::NotFound | Self::Certificate(_) | Self::Unreachable(_)
        )
    }
}

/// Whether a 403 is about the use of a proxy such as Karmada's, so that no right to the requested resource would help.
pub(super) fn is_proxy_refusal(said: &str) -> bool {
    said.contains("cannot impersonate") || said.contains("clusters/proxy")
}

/// The RBAC rule that is missing, taken from the server's message; `None` if it does not name one.
fn rule(said: &str) -> Option<String> {
    let between = |start: &str| {
        let (inner, _) = said.split_once(start)?.1.split_once('"')?;
        // Anything else is not a word of RBAC, and would put foreign text into our messages.
        inner.bytes().all(|octet| octet.is_ascii_alphanumeric() || b"-./".contains(&octet)).then_some(inner)
    };
    let (resource, group) = (between("resource \"")?, between("API group \"")?);
    Some(format!("{{apiGroups: [\"{group}\"], resources: [\"{resource}\"], verbs: [get, list, watch]}}"))
}

/// The error of a certificate, without the times in the library's message: a condition that changed with every probe
/// would be written with every probe.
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
    fn a_status_becomes_what_it_means() {
        assert_eq!(Fault::of_status(401, "Unauthorized", 0).reason(), "Unauthorized");
        assert_eq!(Fault::of_status(429, "", 3), Fault::Busy(Some(Duration::from_secs(3))));
        assert_eq!(Fault::of_status(500, "etcd\nfailed", 0), Fault::Status(500, "etcd failed".to_owned()));
        assert!(Fault::of_status(403, "", 0).is_definite());
        assert!(!Fault::of_status(503, "", 0).is_definite());
    }

    #[test]
    fn only_a_joined_member_is_advised_to_join_again() {
        for code in [401, 403] {
            let fault = Fault::of_status(code, r#"cannot list resource "services" in API group """#, 0);
            let joined = fault.message_for(Server::Member(None));
            assert!(joined.contains("`mcdns join NAME`") && !joined.contains("apiGroups"), "{joined}");
            for server in [Server::Host, Server::Karmada, Server::Member(Some(Inventory::ArgoCd))] {
                assert!(!fault.message_for(server).contains("join"), "{code} {server:?}");
            }
        }
    }

    #[test]
    fn a_refusal_of_the_cluster_proxy_asks_for_no_read_permission() {
        for said in [
            r#"User "karmada-impersonator" cannot impersonate resource "groups" in API group """#,
            r#"User "mcdns" cannot get resource "clusters/proxy" in API group "cluster.karmada.io""#,
        ] {
            let message = Fault::of_status(403, said, 0).message_for(Server::Member(Some(Inventory::Karmada)));
            assert!(message.contains("rights for the cluster proxy") && !message.contains("watch"), "{message}");
        }
    }

    #[test]
    fn a_missing_permission_names_the_rule() {
        let said = "endpointslices.discovery.k8s.io is forbidden: User \"x\" cannot list resource \"endpointslices\" in API \
                    group \"discovery.k8s.io\" at the cluster scope";
        let message = Fault::of_status(403, said, 0).message();
        let rule = "{apiGroups: [\"discovery.k8s.io\"], resources: [\"endpointslices\"], verbs: [get, list, watch]}";
        assert!(message.ends_with(rule), "{message}");
        assert!(Fault::of_status(403, "go away", 0).message().ends_with("watch on it"));
    }
}
