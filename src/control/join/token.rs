//! Obtains a `ServiceAccount` token from a member cluster for `mcdns join`, and revokes earlier tokens.

use std::time::Duration;

use kube::{Client, api::PostParams};
use mcdns_crds::{resources::SERVICE_ACCOUNTS, token::NEVER_EXPIRES};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, sleep_until};

use super::{
    ControlError, JoinRequest, Place, Planned, Token,
    apply::api,
    objects::{self, is_created_by_join, is_of_another_host, namespaced},
};
use crate::{
    objects::{Data, Object, view},
    unjoin::delete,
};

/// Requested token lifetime: a year. Servers may give less (EKS a day); mcdns renews it in time.
const LIFETIME_SECONDS: i64 = 365 * 24 * 3600;
/// How long an API server may still accept a revoked token: it caches authentications for 10 s.
const AUTHENTICATION_CACHE: Duration = Duration::from_secs(15);
/// Pause between two reads of an object that a controller is about to change.
const PAUSE: Duration = Duration::from_millis(250);

/// The status of a `TokenRequest`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct IssuedToken {
    token: String,
    expiration_timestamp: String,
}

/// A revocation that the member's API servers may not enforce yet.
pub(super) struct Revocation(Instant);

impl Revocation {
    /// Waits until no earlier token is accepted.
    pub(super) async fn until_enforced(self) {
        sleep_until(self.0 + AUTHENTICATION_CACHE).await;
    }
}

/// Revokes every token of the `ServiceAccount` by deleting it: a token is bound to the account's UID.
///
/// The `RoleBinding` that allows `TokenRequest` is deleted first, and must not be created again before
/// [`Revocation::until_enforced`]. Until then, an old token could obtain a token of the new account of the same name.
pub(super) async fn revoke(
    member: &Client,
    request: &JoinRequest,
    timeout: Duration,
) -> Result<Revocation, ControlError> {
    let objects = objects::member_objects(request);
    for kind in ["RoleBinding", "ServiceAccount"] {
        for object in objects.iter().filter(|object| object.kind() == kind) {
            delete(&api(member, object), Place::Member, kind, object.name()).await?;
            let reason = "it was deleted but still exists; remove its finalizers and run the command again";
            wait_for(member, object, timeout, reason, |found| found.is_none().then_some(())).await?;
        }
    }
    delete_secret(member, request).await?;
    Ok(Revocation(Instant::now()))
}

/// Deletes the `ServiceAccount` and its Role, if an earlier join from this host created them. That revokes its tokens.
pub(super) async fn delete_account(member: &Client, request: &JoinRequest, host: &str) -> Result<(), ControlError> {
    for object in objects::member_objects(request).iter().rev().filter(|object| object.namespace().is_some()) {
        let objects = api(member, object);
        let found = objects.get_opt(object.name()).await;
        let found = found.map_err(ControlError::api(format!("read {object}"), Place::Member))?;
        if found.is_some_and(|found| is_created_by_join(&found) && !is_of_another_host(&found, host)) {
            delete(&objects, Place::Member, object.kind(), object.name()).await?;
        }
    }
    Ok(())
}

/// Deletes the Secret with the non-expiring token, if join created one. That revokes the token.
pub(super) async fn delete_secret(member: &Client, request: &JoinRequest) -> Result<(), ControlError> {
    let secret = objects::token_secret(request);
    let secrets = api(member, &secret);
    let found = match secrets.get_opt(secret.name()).await {
        // Assume that there is no such Secret: joining with one would have needed permission to read it.
        Err(kube::Error::Api(status)) if status.code == 403 => None,
        other => other.map_err(ControlError::api(format!("read {secret}"), Place::Member))?,
    };
    if found.is_some_and(|found| is_created_by_join(&found)) {
        delete(&secrets, Place::Member, "Secret", secret.name()).await?;
    }
    Ok(())
}

/// Waits until the member's token controller has written a token into the Secret.
pub(crate) async fn of_secret(member: &Client, secret: &Planned, timeout: Duration) -> Result<Token, ControlError> {
    let token = |found: Option<&Value>| view::<Data>(found?).decode("token").filter(|token| !token.is_empty());
    let reason = "the member wrote no token into it; check that kube-controller-manager runs its token controller, or \
                  join with --non-expiring-token=false";
    let secret = wait_for(member, secret, timeout, reason, token).await?;
    Ok(Token { secret, expires: NEVER_EXPIRES.to_owned() })
}

/// Requests an expiring token.
pub(super) async fn request(client: &Client, request: &JoinRequest) -> Result<Token, ControlError> {
    request_token(client, &request.namespace, &request.service_account()).await
}

/// Requests an expiring token of any `ServiceAccount`.
pub(crate) async fn request_token(client: &Client, namespace: &str, account: &str) -> Result<Token, ControlError> {
    let accounts = namespaced(client, SERVICE_ACCOUNTS, namespace);
    let wanted = json!({
        "apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "metadata": {},
        "spec": {"expirationSeconds": LIFETIME_SECONDS},
    });
    let response: Value =
        accounts.create_subresource("token", account, &PostParams::default(), &wanted).await.map_err(
            ControlError::api(format!("request a token of ServiceAccount {namespace}/{account}"), Place::Member),
        )?;
    match view::<Object<Value, IssuedToken>>(&response).status {
        IssuedToken { token: secret, expiration_timestamp: expires } if !secret.is_empty() && !expires.is_empty() => {
            Ok(Token { secret, expires })
        }
        _ => Err(ControlError::Shape {
            what: format!("the TokenRequest of ServiceAccount {namespace}/{account}"),
            reason: "it has no token or no expiry time".to_owned(),
        }),
    }
}

/// Reads an object until `check` has a result; `reason` is the error if that takes longer than `timeout`.
async fn wait_for<T>(
    member: &Client,
    object: &Planned,
    timeout: Duration,
    reason: &str,
    check: impl Fn(Option<&Value>) -> Option<T>,
) -> Result<T, ControlError> {
    let deadline = Instant::now() + timeout;
    loop {
        let found = api(member, object).get_opt(object.name()).await;
        let found = found.map_err(ControlError::api(format!("read {object}"), Place::Member))?;
        if let Some(result) = check(found.as_ref().map(|found| &found.data)) {
            return Ok(result);
        }
        if Instant::now() >= deadline {
            return Err(ControlError::Shape { what: format!("{object} in the member"), reason: reason.to_owned() });
        }
        sleep(PAUSE).await;
    }
}
