//! Chooses among the credentials of a kubeconfig's user, in the order of client-go.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use http::HeaderValue;
use kube::config::AuthInfo;
use secrecy::ExposeSecret;

use crate::{
    credential::{Credential, bearer, read_token},
    error::Error,
    exec::Invocation,
    identity::Identity,
    plugin::Plugin,
};

/// How long the content of a token file is used.
const FILE_PERIOD: Duration = Duration::from_mins(1);

/// Where the credential of a client comes from.
pub(crate) enum Source {
    /// The configuration itself.
    Fixed,
    /// The authentication layer of `kube`, for a password or an `auth-provider` other than OIDC.
    Library,
    TokenFile(PathBuf),
    Plugin(Arc<Plugin>),
}

impl Source {
    /// Returns the source for a user, and its first credential.
    pub(crate) fn open(user: &AuthInfo) -> Result<(Self, Credential), Error> {
        let identity = Identity::of_user(user).map_err(Error::Invalid)?;
        let token = user.token.as_ref().map(ExposeSecret::expose_secret);
        let authorization = token.map(bearer).transpose().map_err(Error::Invalid)?;
        let mut credential = Credential { authorization, identity, expires: None };
        let source = Self::choose(user, &mut credential).map_err(Error::Invalid)?;
        let credential = source.renew(&credential, None)?;
        Ok((source, credential))
    }

    /// Chooses the source, and adds an OIDC token to `credential`.
    fn choose(user: &AuthInfo, credential: &mut Credential) -> Result<Self, String> {
        if user.username.is_some() && user.password.is_some() {
            return Ok(Self::Library);
        }
        if let Some(path) = &user.token_file {
            return Ok(Self::TokenFile(path.into()));
        }
        if credential.authorization.is_some() {
            return Ok(Self::Fixed);
        }
        match (&user.auth_provider, &user.exec) {
            // The token is never renewed, because that can invalidate the refresh token in the user's file.
            (Some(provider), _) if provider.name == "oidc" => {
                let token = provider.config.get("id-token");
                let token = token.ok_or("the OIDC user has no id-token; run `kubectl version` with this context")?;
                credential.authorization = Some(bearer(token)?);
                Ok(Self::Fixed)
            }
            (Some(_), _) => Ok(Self::Library),
            (None, Some(exec)) if credential.identity.is_none() => {
                Ok(Self::Plugin(Plugin::shared(Invocation::new(exec)?)))
            }
            (None, _) => Ok(Self::Fixed),
        }
    }

    pub(crate) fn is_renewable(&self) -> bool {
        matches!(self, Self::TokenFile(_) | Self::Plugin(_))
    }

    /// Returns the successor of `current`, which may be equivalent. This can block.
    pub(crate) fn renew(&self, current: &Credential, refused: Option<&Credential>) -> Result<Credential, Error> {
        match self {
            Self::Fixed | Self::Library => Ok(current.clone()),
            Self::TokenFile(path) => Ok(Credential {
                authorization: Some(read_or_keep(path, current)?),
                identity: current.identity.clone(),
                expires: Some(SystemTime::now() + FILE_PERIOD),
            }),
            Self::Plugin(plugin) => plugin.credential(refused),
        }
    }
}

/// Returns the token in a file, or the current one while the file cannot be read.
fn read_or_keep(path: &Path, current: &Credential) -> Result<HeaderValue, Error> {
    let read = read_token(path).and_then(|token| bearer(&token));
    read.or_else(|why| current.authorization.clone().ok_or(Error::Invalid(why)))
}
