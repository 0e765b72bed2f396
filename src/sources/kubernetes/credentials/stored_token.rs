//! Keeps a member readable while nobody renews the token in its Secret, by requesting a token for this replica alone.
//!
//! The leader normally renews the token in a Secret before a fifth of its lifetime has passed; after that, the renewal
//! is *overdue*. This happens, for example, while the host is down. Each replica then requests its own token, so that
//! healthy members are not lost as their tokens expire. A replica returns to the Secret as soon as that holds a new,
//! unexpired token.

use std::time::{Duration, Instant};

use kube::Client;
use mcdns_crds::{MemberToken, token::IssuedToken};
use serde_json::Value;

use crate::kubernetes::{error::ApiError, request, resource::escape};

/// Time limit for requesting a token.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a `TokenRequest` response, in octets.
const MAX_TOKEN: u64 = 256 << 10;
/// Pause between two requests for a token.
const TOKEN_PAUSE: Duration = Duration::from_mins(5);
/// How long after start-up token renewal is left to the leader.
const LEADER_GRACE: Duration = Duration::from_secs(20);

/// The renewal state of the token in a Secret.
pub(in crate::kubernetes) struct StoredToken {
    /// The Secret's overdue token, and this replica's replacement for it.
    own_token: Option<(Value, IssuedToken)>,
    /// When the token's renewal becomes overdue; `None` if it is not renewable.
    overdue: Option<jiff::Timestamp>,
    /// The earliest time for the next `TokenRequest`.
    request_at: Instant,
}

impl StoredToken {
    pub(super) fn new() -> Self {
        Self { own_token: None, overdue: None, request_at: Instant::now() + LEADER_GRACE }
    }

    /// Returns the Secret, with this replica's own token substituted if the stored token's renewal is overdue. `client`
    /// is the current client of the member, if it may request a token.
    pub(in crate::kubernetes) async fn with_valid_token(
        &mut self,
        cluster: &str,
        client: Option<Client>,
        mut secret: Value,
    ) -> Value {
        let written = secret["data"]["token"].clone();
        let is_renewed = |replaced: &Value| *replaced != written && !has_expired(&secret);
        self.own_token.take_if(|(replaced, _)| is_renewed(replaced));
        if let Some((_, own)) = &self.own_token {
            own.put_into(&mut secret);
        }
        if let Ok(Some(token)) = MemberToken::of_secret(&secret)
            && until(token.overdue()).is_zero()
            && self.request_at <= Instant::now()
            && let Some(client) = client
        {
            // The next attempt waits for at least a twentieth of the token's remaining lifetime.
            self.request_at = Instant::now() + TOKEN_PAUSE.max(until(token.expires) / 20);
            match request(&client, &token).await {
                Ok(next) => {
                    tracing::info!(
                        cluster,
                        "nobody has replaced the token for a member; this replica uses one of its own"
                    );
                    next.put_into(&mut secret);
                    self.own_token = Some((written, next));
                }
                Err(error) => {
                    tracing::warn!(cluster, error, "a member issued no new token; the old token stays in use");
                }
            }
        }
        self.overdue = MemberToken::of_secret(&secret).ok().flatten().map(|token| token.overdue());
        secret
    }

    /// Returns the time until this replica may need to request its own token.
    pub(super) fn until_overdue(&self) -> Duration {
        let pause = self.request_at.saturating_duration_since(Instant::now());
        self.overdue.map_or(Duration::MAX, until).max(pause)
    }
}

/// Requests a new token from the member.
async fn request(client: &Client, token: &MemberToken) -> Result<IssuedToken, String> {
    let (namespace, name) = (escape(&token.account_namespace), escape(&token.account_name));
    let path = format!("/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token");
    let response = request::create(client, &path, &token.request(), TOKEN_TIMEOUT, MAX_TOKEN).await;
    let response = response.map_err(|failure| match failure {
        ApiError::Forbidden(_) | ApiError::NotFound => {
            format!("service account {namespace}/{name} is missing or may not create its token; join the cluster again")
        }
        ApiError::Unauthorized(detail) => format!("the token is not accepted ({detail}); join the cluster again"),
        failure => failure.message(),
    })?;
    // The parser's error is discarded, because its message could quote the token.
    let response = serde_json::from_slice(&response).map_err(|_| "the answer is not JSON".to_owned())?;
    token.next(&response).map_err(str::to_owned)
}

/// Time from now until then; zero if that is past.
fn until(then: jiff::Timestamp) -> Duration {
    then.duration_since(jiff::Timestamp::now()).try_into().unwrap_or_default()
}

/// Whether the token in a Secret has certainly expired.
pub(in crate::kubernetes) fn has_expired(secret: &Value) -> bool {
    let token = MemberToken::of_secret(secret).ok().flatten();
    token.is_some_and(|token| token.has_run_out(jiff::Timestamp::now()))
}
