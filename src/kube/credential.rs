//! What a client presents to an API server.

use std::{fs::File, path::Path, time::SystemTime};

use http::HeaderValue;
use mcdns_model::bounded::{self, SECRET_LIMIT};

use crate::identity::Identity;

/// A bearer token, a client certificate, both or neither.
#[derive(Clone, Default)]
pub(crate) struct Credential {
    pub(crate) authorization: Option<HeaderValue>,
    pub(crate) identity: Option<Identity>,
    /// When its source must be asked again.
    pub(crate) expires: Option<SystemTime>,
}

impl Credential {
    pub(crate) fn has_expired(&self, now: SystemTime) -> bool {
        self.expires.is_some_and(|expires| expires <= now)
    }

    /// Whether a server sees no difference between the two.
    pub(crate) fn is_equivalent(&self, other: &Self) -> bool {
        self.authorization == other.authorization && self.identity == other.identity
    }
}

/// Returns the `Authorization` header for a token.
pub(crate) fn bearer(token: &str) -> Result<HeaderValue, String> {
    let header = HeaderValue::try_from(format!("Bearer {token}"));
    let mut header = header.map_err(|_| "the token contains a line break or a control character; remove it")?;
    header.set_sensitive(true);
    Ok(header)
}

/// Reads a file that contains one token. The error names the file.
pub fn read_token(path: &Path) -> Result<String, String> {
    let unusable = |why: &str| format!("the token file {} {why}", path.display());
    let text = File::open(path).and_then(|file| bounded::text(file, SECRET_LIMIT));
    let text = text.map_err(|error| unusable(&format!("cannot be read: {error}")))?;
    let token = text.trim();
    if token.is_empty() {
        return Err(unusable("is empty"));
    }
    if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(unusable("must contain one token and nothing else"));
    }
    Ok(token.to_owned())
}
