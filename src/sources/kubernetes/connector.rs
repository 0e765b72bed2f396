//! Keeps the client of a member up to date with its inventory entry and Secret.
//!
//! An *inventory entry* is the object that registers a member cluster: a KubeFedCluster, a Karmada or Flomesh Cluster,
//! or an Argo CD cluster Secret.
//!
//! ```text
//!   KubeFedCluster ──┐
//!   Secret ──────────┴──► changed? ──► new client ──► watches and probes
//!     └─ a fifth of the token's life is over ──► TokenRequest ──► a token that only this replica has
//! ```
//!
//! The leader normally renews the token in a Secret before a fifth of its lifetime has passed; after that, the renewal
//! is *overdue*. This happens, for example, while the host is down. Each replica then requests its own token, so that
//! healthy members are not lost as their tokens expire. A replica returns to the Secret as soon as that holds a new,
//! unexpired token.

use std::{
    sync::{Arc, PoisonError},
    time::{Duration, Instant, SystemTime},
};

use k8s_openapi::api::core::v1::Secret;
use kube::Client;
use mcdns_api::{
    MemberToken,
    token::{IssuedToken, Validity},
};
use mcdns_backoff::Backoff;
use mcdns_model::{ClusterName, Inventory};
use serde_json::Value;
use tokio::sync::{Notify, watch};

use super::{
    MemberClient,
    aggregator::{Message, Sender},
    eks,
    error::{ApiError, Server},
    member::MemberContext,
    member_client::{self, BuiltClient, CONNECT_TIMEOUT},
    member_spec::{ConnectionSettings, Route},
    request::{self, ResponseFormat},
    resource::escape,
    watch::{Session, jittered},
};

/// Time limit for reading a Secret.
const SECRET_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a Secret response, in octets: Kubernetes allows 1 MiB, which base64 enlarges.
const MAX_SECRET: u64 = 4 << 20;
/// How often a Secret is reread if its changes are watched.
const SECRET_PERIOD: Duration = Duration::from_mins(10);
/// How often a Secret is reread if it cannot be watched.
const SECRET_POLL: Duration = Duration::from_secs(30);
/// Delays while a Secret is unreadable or invalid, before jitter.
const BACKOFF: Backoff = Backoff { first: Duration::from_secs(5), max: SECRET_POLL };
/// Time limit for requesting a token.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a `TokenRequest` response, in octets.
const MAX_TOKEN: u64 = 256 << 10;
/// Pause between two requests for a token.
const TOKEN_PAUSE: Duration = Duration::from_mins(5);
/// How long after start-up token renewal is left to the leader.
const LEADER_GRACE: Duration = Duration::from_secs(20);

/// Keeps the client of a member up to date with its inventory entry and Secret.
pub(super) struct Connector {
    name: ClusterName,
    common: Arc<MemberContext>,
    session: Arc<watch::Sender<Session>>,
    sender: Sender,
    /// Digest of the current client's settings and credentials.
    digest: Option<u64>,
    /// The settings that the client was made from.
    settings: Option<ConnectionSettings>,
    /// Namespace, name and content of the Secret as last read.
    secret: Option<(String, Value)>,
    /// The Secret's overdue token, and this replica's replacement for it.
    own_token: Option<(Value, IssuedToken)>,
    /// When the token's renewal becomes overdue; `None` if it is not renewable.
    overdue: Option<jiff::Timestamp>,
    /// The earliest time for the next `TokenRequest`.
    request_at: Instant,
    iam: eks::Tokens,
    /// Digest of the API server whose `kube-system` UID has already been looked up.
    identified: Option<u64>,
}

/// Notifications for the connector and the prober of a member.
#[derive(Default)]
pub(super) struct Signals {
    /// The member's Secret has changed.
    pub(super) secret_changed: Notify,
    /// The member has refused the credentials.
    pub(super) refused: Notify,
    /// The member's health must be probed now.
    pub(super) renew_health: Notify,
}

impl Connector {
    pub(super) fn new(
        name: &ClusterName,
        common: &Arc<MemberContext>,
        session: &Arc<watch::Sender<Session>>,
        sender: &Sender,
    ) -> Self {
        Self {
            name: Arc::clone(name),
            common: Arc::clone(common),
            session: Arc::clone(session),
            sender: sender.clone(),
            digest: None,
            settings: None,
            secret: None,
            own_token: None,
            overdue: None,
            request_at: Instant::now() + LEADER_GRACE,
            iam: eks::Tokens::default(),
            identified: None,
        }
    }

    /// Runs until the member is dropped.
    pub(super) async fn run(mut self, mut updates: watch::Receiver<ConnectionSettings>, signals: Arc<Signals>) {
        let mut after_failure = BACKOFF.first;
        loop {
            let settings = updates.borrow_and_update().clone();
            let result = self.refresh(&settings).await;
            let Session { client, server, .. } = self.session.borrow().clone();
            let is_identified = match client {
                Some(client) => self.identify(&client, server).await,
                None => true,
            };
            let is_watched = settings.inventory != Some(Inventory::Karmada) && self.common.secrets.is_synced();
            let pause = match &result {
                Ok(()) if is_watched && is_identified => SECRET_PERIOD,
                Ok(()) => SECRET_POLL,
                Err(_) => after_failure,
            };
            after_failure = if result.is_ok() { BACKOFF.first } else { BACKOFF.after(after_failure) };
            let pause = pause.min(self.until_overdue()).min(self.iam.until_due(SystemTime::now()).max(BACKOFF.first));
            let misconfigured = match result {
                Ok(()) => Some(None),
                Err(ConnectError::Misconfigured(why)) => Some(Some(why)),
                Err(ConnectError::SecretUnreadable(failure)) => {
                    let (cluster, reason) = (&*self.name, failure.reason());
                    tracing::debug!(
                        cluster,
                        reason,
                        "the Secret of a member cannot be read; what is known of it stays"
                    );
                    None
                }
            };
            if let Some(misconfigured) = misconfigured
                && !self.sender.message(Message::SettingsChecked(self.sender.id(), misconfigured)).await
            {
                return;
            }
            tokio::select! {
                changed = updates.changed() => if changed.is_err() { return },
                () = signals.secret_changed.notified() => {}
                () = signals.refused.notified() => self.iam.refuse(SystemTime::now()),
                () = tokio::time::sleep(jittered(pause)) => {}
            }
        }
    }

    /// Replaces the client if anything about it has changed.
    async fn refresh(&mut self, settings: &ConnectionSettings) -> Result<(), ConnectError> {
        let borrowed = match settings.route {
            Route::Host => Some(BuiltClient::of_host(&self.common.host)),
            Route::KarmadaProxy => Some(BuiltClient::through_karmada(&self.common.karmada, &self.name)),
            Route::Direct | Route::None => None,
        };
        if let Some(access) = borrowed {
            (self.settings, self.overdue, self.iam) = (None, None, eks::Tokens::default());
            return if self.digest == Some(access.digest) { Ok(()) } else { self.switch_to(access, None).await };
        }
        if settings.secret_ref.name.is_empty() {
            let is_joined = settings.inventory.is_none() && !settings.is_site;
            let advice = if is_joined { "join it again with `mcdns join NAME`" } else { settings.advice() };
            return Err(ConnectError::Misconfigured(format!("spec.secretRef.name is missing; {advice}")));
        }
        let name = &format!("{}/{}", self.namespace(settings), settings.secret_ref.name);
        let read = self.read(settings).await.map(|secret| self.secret = Some((name.clone(), secret)));
        // If the Secret cannot be read, its last known content is used.
        if let Some((_, secret)) = self.secret.clone().filter(|(known, _)| known == name) {
            // mcdns renews only the tokens of KubeFedClusters. Karmada and Argo CD manage their own.
            if settings.inventory.is_some() {
                return self.connect(settings, secret).await.and(read);
            }
            let validity = Validity::of_secret(&secret);
            let secret = self.with_valid_token(settings, secret).await;
            // An expired token must not replace the current client, whose token may still be valid.
            if self.settings.as_ref() != Some(settings) || !has_expired(&secret) {
                self.connect(settings, secret).await?;
            }
            let mut clients = self.common.clients.write().unwrap_or_else(PoisonError::into_inner);
            if let Some(member) = clients.get_mut(&self.name) {
                member.validity = validity;
            }
        }
        read
    }

    /// The namespace of the Secret.
    fn namespace<'a>(&'a self, settings: &'a ConnectionSettings) -> &'a str {
        settings.secret_ref.namespace.as_ref().unwrap_or(&self.common.namespace)
    }

    /// Reads the Secret.
    async fn read(&self, settings: &ConnectionSettings) -> Result<Value, ConnectError> {
        let (namespace, name) = (self.namespace(settings), &settings.secret_ref.name);
        let server =
            if settings.inventory == Some(Inventory::Karmada) { &self.common.karmada } else { &self.common.host };
        let path = format!("/api/v1/namespaces/{}/secrets/{}", escape(namespace), escape(name));
        let text = request::get_body(server, &path, ResponseFormat::Objects, SECRET_TIMEOUT, MAX_SECRET).await;
        let text = text.map_err(|failure| match failure {
            ApiError::NotFound => ConnectError::Misconfigured(format!(
                "Secret {namespace}/{name} does not exist; create it, or {}",
                settings.advice()
            )),
            ApiError::Forbidden(_) => {
                let help = "let the service account of mcdns get Secrets in that namespace";
                ConnectError::Misconfigured(format!("mcdns is not allowed to read Secret {namespace}/{name}; {help}"))
            }
            failure => ConnectError::SecretUnreadable(failure),
        })?;
        // The parser's error is discarded, because its message could quote the Secret.
        let secret: Result<Value, _> = serde_json::from_slice(&text);
        secret.ok().filter(|secret| secret["kind"] == "Secret").ok_or_else(not_a_secret)
    }

    /// Creates a client, unless the settings and credentials are unchanged.
    async fn connect(&mut self, settings: &ConnectionSettings, secret: Value) -> Result<(), ConnectError> {
        let secret: Secret = serde_json::from_value(secret).map_err(|_| not_a_secret())?;
        let config = member_client::configure(settings, &secret, self.namespace(settings), &self.common.inventories);
        let mut config = config.map_err(ConnectError::Misconfigured)?;
        match config.eks.clone() {
            Some(request) => config.set_token(self.iam.get(&request).await.map_err(ConnectError::Misconfigured)?),
            None => self.iam = eks::Tokens::default(),
        }
        self.settings = Some(settings.clone());
        if self.digest == Some(config.digest) {
            return Ok(());
        }
        let renewed = (settings.inventory.is_none() && config.eks.is_none()).then(|| settings.secret_ref.name.clone());
        self.switch_to(member_client::build(config).map_err(ConnectError::Misconfigured)?, renewed).await
    }

    /// Hands a new client to the watches and probes. `secret` is the Secret whose token mcdns renews.
    async fn switch_to(&mut self, mut access: BuiltClient, secret: Option<String>) -> Result<(), ConnectError> {
        if let Some(connect) = &self.common.connect {
            access.client = connect(&self.name)
                .ok_or_else(|| ConnectError::Misconfigured("no client is provided for this member".to_owned()))?;
        }
        // Identifies the cluster before the watches get the client, so that a cluster that is registered twice is
        // recognised before it is read.
        self.identify(&access.client, access.server).await;
        let mut clients = self.common.clients.write().unwrap_or_else(PoisonError::into_inner);
        clients.insert(Arc::clone(&self.name), MemberClient { client: access.client.clone(), secret, validity: None });
        drop(clients);
        if self.digest.replace(access.digest).is_some() {
            tracing::info!(cluster = &*self.name, "the client of a member was recreated");
        }
        self.session.send_modify(|session| {
            *session = Session { client: Some(access.client), server: access.server, epoch: session.epoch + 1 }
        });
        Ok(())
    }

    /// Reports the `kube-system` UID, which identifies Argo CD clusters. Returns false if the lookup must be retried.
    async fn identify(&mut self, client: &Client, server: u64) -> bool {
        if self.common.inventories.argocd_namespace.is_none() || self.identified == Some(server) {
            return true;
        }
        match super::health::identity(client, CONNECT_TIMEOUT).await {
            Ok(Some(uid)) => {
                self.sender.message(Message::Identified(self.sender.id(), uid)).await;
            }
            Ok(None) => {}
            Err(_) => return false,
        }
        self.identified = Some(server);
        true
    }

    /// Returns the Secret, with this replica's own token substituted if the stored token's renewal is overdue.
    async fn with_valid_token(&mut self, settings: &ConnectionSettings, mut secret: Value) -> Value {
        let written = secret["data"]["token"].clone();
        let is_renewed = |replaced: &Value| *replaced != written && !has_expired(&secret);
        self.own_token.take_if(|(replaced, _)| is_renewed(replaced));
        if let Some((_, own)) = &self.own_token {
            own.put_into(&mut secret);
        }
        // The current client may request a token only if the settings are unchanged. Otherwise it may point at a
        // different cluster.
        let client = self.session.borrow().client.clone().filter(|_| self.settings.as_ref() == Some(settings));
        if let Ok(Some(token)) = MemberToken::of_secret(&secret)
            && until(token.overdue()).is_zero()
            && self.request_at <= Instant::now()
            && let Some(client) = client
        {
            // The next attempt waits for at least a twentieth of the token's remaining lifetime.
            self.request_at = Instant::now() + TOKEN_PAUSE.max(until(token.expires) / 20);
            let cluster = &*self.name;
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
    fn until_overdue(&self) -> Duration {
        let pause = self.request_at.saturating_duration_since(Instant::now()).max(BACKOFF.first);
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
        failure => failure.message_for(Server::Member(None)),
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
fn has_expired(secret: &Value) -> bool {
    let token = MemberToken::of_secret(secret).ok().flatten();
    token.is_some_and(|token| token.has_run_out(jiff::Timestamp::now()))
}

fn not_a_secret() -> ConnectError {
    ConnectError::SecretUnreadable(ApiError::Malformed("the answer is not a Secret".to_owned()))
}

/// Why a client could not be created.
enum ConnectError {
    /// The settings or the Secret need correction.
    Misconfigured(String),
    /// The request for the Secret failed.
    SecretUnreadable(ApiError),
}
