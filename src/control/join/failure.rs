//! Formats errors of the Kubernetes client as short messages with help.

use std::{error::Error, fmt};

use mcdns_model::check::{HasHelp, Help, causes};

/// An error of a client. [`kube::Error`] prints whole Status objects, which are hard to read.
#[derive(Debug)]
pub struct Failure(pub kube::Error);

impl From<kube::Error> for Failure {
    fn from(error: kube::Error) -> Self {
        Self(error)
    }
}

impl Error for Failure {}

/// The message of the API server, else the error with its causes, without repetitions.
impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let kube::Error::Api(status) = &self.0 {
            return match (&status.message[..], &status.reason[..]) {
                ("", "") => write!(f, "code {}", status.code),
                ("", reason) => f.write_str(reason),
                (message, _) => f.write_str(message),
            };
        }
        f.write_str(&causes(&self.0))
    }
}

impl Failure {
    /// Whether the API server is unreachable or unavailable, rather than refusing the request.
    pub fn is_silence(&self) -> bool {
        match &self.0 {
            kube::Error::Api(status) => status.code >= 500,
            kube::Error::Service(_) | kube::Error::HyperError(_) | kube::Error::Auth(_) => true,
            _ => false,
        }
    }
}

impl HasHelp for Failure {
    fn helps(&self) -> Vec<Help> {
        let help = match &self.0 {
            kube::Error::Api(status) => match status.code {
                401 => {
                    "the credentials of the context are not accepted; run `kubectl version` with it to renew an OIDC \
                     token, or log in again (aws sso login, for instance)"
                }
                // A terminating namespace also causes a 403, which is not about permissions.
                403 if status.message.contains("being terminated") => "try again when the namespace is gone",
                403 => "your user lacks this permission; docs/reference/permissions.md lists what each command needs",
                _ => return Vec::new(),
            },
            kube::Error::Service(_) | kube::Error::HyperError(_) => {
                "check that this machine can reach the server of the context: kubectl --context … get --raw /readyz"
            }
            kube::Error::Auth(_) => {
                "the credentials plug-in of the context has failed; try kubectl with the same context"
            }
            _ => return Vec::new(),
        };
        vec![help.into()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_api_error_shows_only_its_message() {
        let status = serde_json::json!({"status": "Failure", "code": 403, "reason": "Forbidden", "message": "secrets is forbidden"});
        let status = serde_json::from_value(status).expect("a Status");
        assert_eq!(Failure(kube::Error::Api(status)).to_string(), "secrets is forbidden");
    }

    #[test]
    fn a_cause_is_not_repeated() {
        let inner = std::io::Error::other("connection refused");
        let error = kube::Error::ReadEvents(inner);
        assert_eq!(Failure(error).to_string(), "Error reading events stream: connection refused");
    }
}
