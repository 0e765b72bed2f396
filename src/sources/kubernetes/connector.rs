//! Keeps the client of a member up to date with its inventory entry and Secret.
//!
//! An *inventory entry* is the object that registers a member cluster: a KubeFedCluster, a Karmada or Flomesh Cluster,
//! or an Argo CD cluster Secret.
//!
//! ```text
//!   inventory entry ──┐
//!   Secret ───────────┼──► changed? ──► new client ──► watches and probes
//!   credential ───────┘
//! ```

use std::{
    sync::{Arc, PoisonError},
    time::Duration,
};

use k8s_openapi::api::core::v1::Secret;
use kube::Client;
use mcdns_backoff::Backoff;
use mcdns_config::TokenFile;
use mcdns_crds::token::Validity;
use mcdns_model::{ClusterName, Inventory, discovery::InventoryOptions};
use serde::Deserialize as _;
use serde_json::{Value, json};
use tokio::sync::{Notify, watch};

use super::{
    Clients, Connect, MemberClient,
    aggregator::{Message, Sender},
    credentials::{ContextRef, Credential, FileToken, Login, has_expired},
    error::ApiError,
    member_client::{self, Authentication, BuiltClient, CONNECT_TIMEOUT, ClientConfig},
    member_spec::{ConnectionSettings, Route},
    report::WatchStats,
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

/// What the connectors of all members share.
pub(super) struct ConnectorContext {
    /// `None` if all members are kubeconfig contexts.
    pub(super) host: Option<Client>,
    /// The Karmada API server, which may be the host.
    pub(super) karmada: Option<Client>,
    /// The system namespace.
    pub(super) namespace: String,
    pub(super) inventories: InventoryOptions,
    pub(super) token_files: Vec<TokenFile>,
    /// Shows whether changes of Secrets are being watched.
    pub(super) secrets: Arc<WatchStats>,
    pub(super) connect: Option<Connect>,
    /// Receives each new client.
    pub(super) clients: Clients,
}

/// Keeps the client of a member up to date with its inventory entry and Secret.
pub(super) struct Connector {
    name: ClusterName,
    common: Arc<ConnectorContext>,
    session: Arc<watch::Sender<Session>>,
    sender: Sender,
    /// Digest of the current client's settings and credentials.
    digest: Option<u64>,
    /// The settings that the client was made from.
    settings: Option<ConnectionSettings>,
    /// Namespace, name and content of the Secret as last read.
    secret: Option<(String, Value)>,
    credential: Credential,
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
    /// The member must be probed once, now.
    pub(super) probe_now: Notify,
}

impl Connector {
    pub(super) fn new(
        name: &ClusterName,
        common: &Arc<ConnectorContext>,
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
            credential: Credential::default(),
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
            let pause = pause.min(self.credential.until_due().max(BACKOFF.first));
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
                () = signals.refused.notified() => self.credential.reject(),
                () = self.credential.changed() => {}
                () = tokio::time::sleep(jittered(pause)) => {}
            }
        }
    }

    /// Replaces the client if anything about it has changed.
    async fn refresh(&mut self, settings: &ConnectionSettings) -> Result<(), ConnectError> {
        if let Some(context) = &settings.context {
            return self.log_in(context).await;
        }
        let borrowed = match settings.route {
            Route::Host => self.common.host.as_ref().map(BuiltClient::of_host),
            Route::KarmadaProxy => {
                self.common.karmada.as_ref().map(|one| BuiltClient::through_karmada(one, &self.name))
            }
            Route::Direct | Route::None => None,
        };
        if let Some(access) = borrowed {
            self.settings = None;
            self.credential = Credential::Borrowed;
            return if self.digest == Some(access.digest) { Ok(()) } else { self.switch_to(access, None).await };
        }
        if settings.secret_ref.name.is_empty() {
            let advice = settings.advice();
            return Err(ConnectError::Misconfigured(format!("spec.secretRef.name is missing; {}", advice.as_str())));
        }
        let name = &format!("{}/{}", self.namespace(settings), settings.secret_ref.name);
        let read = self.read(settings).await.map(|secret| self.secret = Some((name.clone(), secret)));
        // If the Secret cannot be read, its last known content is used.
        if let Some((_, secret)) = self.secret.clone().filter(|(known, _)| known == name) {
            self.connect(settings, secret).await?;
        }
        read
    }

    /// Creates a client from a kubeconfig context, unless the current one still works.
    async fn log_in(&mut self, context: &ContextRef) -> Result<(), ConnectError> {
        if self.digest.is_some() && !self.credential.until_due().is_zero() {
            return Ok(());
        }
        let (login, client) = Login::perform(context).await.map_err(ConnectError::Misconfigured)?;
        self.credential = Credential::Context(login);
        self.switch_to(client, None).await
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
        let server =
            server.as_ref().ok_or_else(|| ConnectError::Misconfigured("there is no host cluster".to_owned()))?;
        let path = format!("/api/v1/namespaces/{}/secrets/{}", escape(namespace), escape(name));
        let text = request::get_body(server, &path, ResponseFormat::Objects, SECRET_TIMEOUT, MAX_SECRET).await;
        // A member with a token file needs no Secret. One whose Secret was deleted keeps the credential that it had.
        let has_credential = self.secret.is_some() && !matches!(self.credential, Credential::File(_));
        if matches!(text, Err(ApiError::NotFound))
            && !has_credential
            && member_client::has_token_file(settings, &self.common.token_files)
        {
            let known = self.secret.as_ref().map(|(_, secret)| secret.clone());
            return Ok(known.unwrap_or_else(|| json!({"apiVersion": "v1", "kind": "Secret", "metadata": {}})));
        }
        let text = text.map_err(|failure| match failure {
            ApiError::NotFound => ConnectError::Misconfigured(format!(
                "Secret {namespace}/{name} does not exist; create it, or {}",
                settings.advice().as_str()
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

    /// Creates a client with the credential that the Secret asks for, unless nothing has changed.
    async fn connect(&mut self, settings: &ConnectionSettings, secret: Value) -> Result<(), ConnectError> {
        let mut config = self.configure(settings, &secret)?;
        match config.authentication.clone() {
            Authentication::Stored => return self.connect_with_secret(settings, config, secret).await,
            Authentication::Iam(request) => {
                config.set_token(self.credential.use_iam().get(&request).await.map_err(ConnectError::Misconfigured)?);
            }
            Authentication::File(path) => {
                let file = FileToken::read(&path);
                let token = file.token().map(|token| config.set_token(token));
                config.token_file_help = Some(file.rejection_help().into());
                // An unreadable file is watched too.
                self.credential = Credential::File(file);
                token.map_err(ConnectError::Misconfigured)?;
            }
        }
        self.apply(settings, config, None).await
    }

    async fn connect_with_secret(
        &mut self,
        settings: &ConnectionSettings,
        config: ClientConfig,
        secret: Value,
    ) -> Result<(), ConnectError> {
        // mcdns renews only the tokens of KubeFedClusters. Karmada and Argo CD manage their own.
        if settings.inventory.is_some() {
            self.credential.use_secret();
            return self.apply(settings, config, None).await;
        }
        let validity = Validity::of_secret(&secret);
        // With other settings, the current client may point at a different cluster.
        let is_same_member = self.settings.as_ref() == Some(settings);
        let client = if is_same_member { self.session.borrow().client.clone() } else { None };
        let secret = self.credential.use_secret().with_valid_token(&self.name, client, secret).await;
        // An expired token must not replace the current client, whose token may still be valid.
        if !is_same_member || !has_expired(&secret) {
            let config = self.configure(settings, &secret)?;
            self.apply(settings, config, Some(settings.secret_ref.name.clone())).await?;
        }
        let mut clients = self.common.clients.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(member) = clients.get_mut(&self.name) {
            member.validity = validity;
        }
        Ok(())
    }

    fn configure(&self, settings: &ConnectionSettings, secret: &Value) -> Result<ClientConfig, ConnectError> {
        let secret = Secret::deserialize(secret).map_err(|_| not_a_secret())?;
        let ConnectorContext { inventories, token_files, .. } = &*self.common;
        let config = member_client::configure(settings, &secret, self.namespace(settings), inventories, token_files);
        config.map_err(ConnectError::Misconfigured)
    }

    /// Builds a client unless `config` is that of the current one. `secret` is the Secret whose token mcdns renews.
    async fn apply(
        &mut self,
        settings: &ConnectionSettings,
        config: ClientConfig,
        secret: Option<String>,
    ) -> Result<(), ConnectError> {
        self.settings = Some(settings.clone());
        if self.digest == Some(config.digest) {
            return Ok(());
        }
        self.switch_to(member_client::build(config).map_err(ConnectError::Misconfigured)?, secret).await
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
        let member =
            MemberClient { client: access.client.clone(), secret, validity: None, authority: access.authority };
        clients.insert(Arc::clone(&self.name), member);
        drop(clients);
        if self.digest.replace(access.digest).is_some() {
            tracing::info!(cluster = &*self.name, "the client of a member was recreated");
        }
        self.session.send_modify(|session| {
            let BuiltClient { client, server, token_file_help, .. } = access;
            *session = Session { client: Some(client), server, epoch: session.epoch + 1, token_file_help };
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
