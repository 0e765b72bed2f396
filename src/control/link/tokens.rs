//! Issues the ServiceAccount tokens with which a linked site writes its report to the API servers of other sites.

use std::time::Duration;

use kube::{
    ResourceExt,
    api::{DynamicObject, ObjectMeta, PostParams, TypeMeta},
};
use mcdns_crds::{
    resources::TOKEN_REVIEWS,
    site::inbox,
    token::{EXPIRES_ANNOTATION, NEVER_EXPIRES},
};
use serde_json::{Value, json};

use super::{
    Host, LinkError,
    objects::{ACCOUNT, Objects},
    refuse,
};
use crate::{
    join::{ControlError, Planned, Token, objects::cluster_wide, request_token, token_of_secret},
    objects::{Data, Object, ReviewStatus, view},
};

/// How long a token controller may take to fill a Secret.
const CONTROLLER_TIMEOUT: Duration = Duration::from_mins(1);

/// The token with which the site `holder` authenticates to the site `server`. Both fields are a host cluster and a site
/// name.
pub(super) struct SiteToken<'a> {
    pub(super) holder: (&'a Host, &'a str),
    pub(super) server: (&'a Host, &'a str),
}

impl SiteToken<'_> {
    /// Whether the server has issued a non-expiring token. This is read from the server, because the holder could edit
    /// its own Secret to obtain such a token.
    pub(super) async fn is_non_expiring(&self) -> Result<bool, LinkError> {
        self.server.0.has(&Objects { system: &self.server.0.namespace, name: self.holder.1 }.token_source()).await
    }

    /// Stores a new token, unless the stored token is valid and matches `non_expiring`. Returns the expiry time.
    pub(super) async fn ensure(&self, non_expiring: bool) -> Result<String, LinkError> {
        let ((host, name), (server, _)) = (self.holder, self.server);
        let (objects, stored) = (Objects { system: &host.namespace, name }, self.stored().await?);
        let mut expires = stored.as_ref().and_then(expiry).unwrap_or_default().to_owned();
        if (expires == NEVER_EXPIRES) != non_expiring || !accepts(server, &objects.account(), stored.as_ref()).await? {
            let token = if non_expiring {
                non_expiring_token(server, &objects.token_source()).await?
            } else {
                request_token(&server.client, &inbox(name), ACCOUNT).await.map_err(|error| server.in_context(error))?
            };
            host.apply(&self.secret(&token)).await?;
            expires = token.expires;
        }
        if !non_expiring {
            server.delete(&objects.token_source()).await?;
        }
        Ok(expires)
    }

    async fn stored(&self) -> Result<Option<DynamicObject>, LinkError> {
        self.holder.0.get(&self.secret(&Token::placeholder())).await
    }

    fn secret(&self, token: &Token) -> Planned {
        Objects { system: &self.holder.0.namespace, name: self.server.1 }.secret(self.holder.1, token)
    }
}

fn expiry(secret: &DynamicObject) -> Option<&str> {
    secret.annotations().get(EXPIRES_ANNOTATION).map(String::as_str)
}

async fn non_expiring_token(server: &Host, source: &Planned) -> Result<Token, LinkError> {
    // Recreate the Secret, because an existing one may have the token of a deleted ServiceAccount.
    server.check_available(source).await?;
    server.delete(source).await?;
    server.apply(source).await?;
    match token_of_secret(&server.client, source, CONTROLLER_TIMEOUT).await {
        Err(ControlError::Shape { .. }) => refuse(
            format!("context {} wrote no token into {source}", server.context),
            "check that kube-controller-manager runs its token controller, or link with --non-expiring-token=false",
        ),
        other => other.map_err(|error| server.in_context(error)),
    }
}

/// Whether a server accepts the token in a Secret as that of a ServiceAccount.
async fn accepts(server: &Host, account: &Planned, secret: Option<&DynamicObject>) -> Result<bool, LinkError> {
    let token = secret.and_then(|secret| view::<Data>(&secret.data).decode("token"));
    let Some(token) = token.filter(|token| !token.is_empty()) else { return Ok(false) };
    let types = TypeMeta { api_version: TOKEN_REVIEWS.api_version.into(), kind: TOKEN_REVIEWS.kind.into() };
    let review =
        DynamicObject { types: Some(types), metadata: ObjectMeta::default(), data: json!({"spec": {"token": token}}) };
    let reviews = cluster_wide(&server.client, TOKEN_REVIEWS);
    let review = reviews.create(&PostParams::default(), &review).await.map_err(server.failed("review a token"))?;
    // Also compare the UID: API servers cache authentications, so the token of a deleted account can still pass.
    let uid = server.get(account).await?.and_then(|found| found.metadata.uid);
    let status = view::<Object<Value, ReviewStatus>>(&review.data).status;
    Ok(status.authenticated && status.user.uid == uid)
}
