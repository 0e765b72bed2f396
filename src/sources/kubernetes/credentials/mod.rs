//! The ways in which mcdns authenticates to a member. Each knows when its token must be replaced.

pub(super) mod authority;
mod context;
pub(super) mod eks;
mod stored_token;
mod token_file;

use std::time::{Duration, SystemTime};

pub(super) use self::{
    context::{ContextRef, Login},
    stored_token::{StoredToken, has_expired},
    token_file::FileToken,
};

/// The kind of credential that a member's client uses, with the state needed to refresh it.
#[derive(Default)]
pub(super) enum Credential {
    /// The client of the host or of Karmada, which refreshes the Pod's token itself.
    #[default]
    Borrowed,
    /// A token or a certificate in the member's Secret.
    Secret(StoredToken),
    /// Tokens that are signed with the AWS identity of the Pod.
    Iam(eks::Tokens),
    /// A token in a file that the settings name.
    File(FileToken),
    /// Whatever a context of the user's own kubeconfig has.
    Context(Login),
}

impl Credential {
    /// Returns the time until the credential must be refreshed.
    pub(super) fn until_due(&self) -> Duration {
        match self {
            Self::Borrowed | Self::File(_) => Duration::MAX,
            Self::Secret(token) => token.until_overdue(),
            Self::Iam(tokens) => tokens.until_due(SystemTime::now()),
            Self::Context(login) => login.until_due(),
        }
    }

    /// Waits until another program has replaced the credential.
    pub(super) async fn changed(&self) {
        match self {
            Self::File(token) => token.changed().await,
            _ => std::future::pending().await,
        }
    }

    /// Notes that the member has rejected the credential, so that the next refresh replaces it if possible.
    pub(super) fn reject(&mut self) {
        match self {
            Self::Borrowed | Self::Secret(_) | Self::File(_) => {}
            Self::Iam(tokens) => tokens.refuse(SystemTime::now()),
            Self::Context(login) => login.reject(),
        }
    }

    /// Changes to a token in a Secret, unless the credential is one already.
    pub(super) fn use_secret(&mut self) -> &mut StoredToken {
        if let Self::Secret(token) = self {
            return token;
        }
        *self = Self::Secret(StoredToken::new());
        self.use_secret()
    }

    /// Changes to IAM tokens, unless the credential has them already.
    pub(super) fn use_iam(&mut self) -> &mut eks::Tokens {
        if let Self::Iam(tokens) = self {
            return tokens;
        }
        *self = Self::Iam(eks::Tokens::default());
        self.use_iam()
    }
}
