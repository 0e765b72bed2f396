//! Keeps the client of a member up to date with its inventory entry and Secret.
//!
//! ```text
//!   KubeFedCluster ──┐
//!   Secret ──────────┴──► changed? ──► new client ──► watches and probes
//!     └─ a fifth of the token's life is over ──► TokenRequest ──► a token that only this replica has
//! ```
//!
//! The holder of the lease replaces the tokens in Secrets before that. Where it cannot, because the host is down for
//! instance, every replica goes on with a token of its own: otherwise members would be lost one after the other, although
//! they are well. The token in the Secret counts again as soon as it is another one that has not run out.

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
    ask::{self, Form},
    eks,
    fault::{Fault, Server},
    member::Common,
    member_client::{self, Access, CONNECT_TIME},
    member_spec::{Reach, Route},
    resource::escape,
    watch::{Link, jittered},
};

/// Time limit for reading a Secret.
const SECRET_TIME: Duration = Duration::from_secs(10);
/// Largest answer with a Secret, in octets: Kubernetes allows 1 MiB, which base64 enlarges.
const MAX_SECRET: u64 = 4 << 20;
/// How often a Secret is reread if its changes are watched.
const SECRET_PERIOD: Duration = Duration::from_mins(10);
/// How often a Secret is reread if it cannot be watched.
const SECRET_POLL: Duration = Duration::from_secs(30);
/// Delays while a Secret is unreadable or invalid, before jitter.
const BACKOFF: Backoff = Backoff { first: Duration::from_secs(5), max: SECRET_POLL };
/// Time limit for requesting a token.
const TOKEN_TIME: Duration = Duration::from_secs(5);
/// Largest answer with a token, in octets.
const MAX_TOKEN: u64 = 256 << 10;
/// Pause between two requests for a token.
const TOKEN_PAUSE: Duration = Duration::from_mins(5);
/// How long after a start the replacement of tokens is left to the holder of the lease.
const HOLDERS_TURN: Duration = Duration::from_secs(20);

/// Keeps the client of a member up to date with its inventory entry and Secret.
pub(super) struct Keeper {
    name: ClusterName,
    common: Arc<Common>,
    link: Arc<watch::Sender<Link>>,
    sender: Sender,
    /// Of what the client was made from.
    digest: Option<u64>,
    /// The settings that the client was made from.
    reach: Option<Reach>,
    /// Namespace, name and content of the Secret as last read.
    secret: Option<(String, Value)>,
    /// A token that only this replica has, and the one in the Secret that it replaces.
    own_token: Option<(Value, IssuedToken)>,
    /// When a token of its own may be needed; `None` where the Secret has none that can be replaced.
    overdue: Option<jiff::Timestamp>,
    /// When one may be requested.
    request_at: Instant,
    iam: eks::Tokens,
    /// The server that was asked for its identity and has answered.
    identified: Option<u64>,
}

/// Wakes the keeper of a member.
#[derive(Default)]
pub(super) struct Signals {
    /// Its Secret has changed.
    pub(super) secret_changed: Notify,
    /// It has refused the credentials.
    pub(super) refused: Notify,
    /// Its health must be probed now.
    pub(super) renew_health: Notify,
}

impl Keeper {
    pub(super) fn new(
        name: &ClusterName,
        common: &Arc<Common>,
        link: &Arc<watch::Sender<Link>>,
        sender: &Sender,
    ) -> Self {
        Self {
            name: Arc::clone(name),
            common: Arc::clone(common),
            link: Arc::clone(link),
            sender: sender.clone(),
            digest: None,
            reach: None,
            secret: None,
            own_token: None,
            overdue: None,
            request_at: Instant::now() + HOLDERS_TURN,
            iam: eks::Tokens::default(),
            identified: None,
        }
    }

    /// Runs until the member is dropped.
    pub(super) async fn run(mut self, mut reaches: watch::Receiver<Reach>, signals: Arc<Signals>) {
        let mut after_failure = BACKOFF.first;
        loop {
            let reach = reaches.borrow_and_update().clone();
            let found = self.look(&reach).await;
            let Link { client, server, .. } = self.link.borrow().clone();
            let is_identified = match client {
                Some(client) => self.identify(&client, server).await,
                None => true,
            };
            let is_watched = reach.inventory != Some(Inventory::Karmada) && self.common.secrets.is_synced();
            let pause = match &found {
                Ok(()) if is_watched && is_identified => SECRET_PERIOD,
                Ok(()) => SECRET_POLL,
                Err(_) => after_failure,
            };
            after_failure = if found.is_ok() { BACKOFF.first } else { BACKOFF.after(after_failure) };
            let pause = pause.min(self.until_overdue()).min(self.iam.until_due(SystemTime::now()).max(BACKOFF.first));
            let misconfigured = match found {
                Ok(()) => Some(None),
                Err(Trouble::Wrong(why)) => Some(Some(why)),
                Err(Trouble::Unread(fault)) => {
                    let (cluster, reason) = (&*self.name, fault.reason());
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
                changed = reaches.changed() => if changed.is_err() { return },
                () = signals.secret_changed.notified() => {}
                () = signals.refused.notified() => self.iam.refuse(SystemTime::now()),
                () = tokio::time::sleep(jittered(pause)) => {}
            }
        }
    }

    /// Replaces the client if anything about it has changed.
    async fn look(&mut self, reach: &Reach) -> Result<(), Trouble> {
        let borrowed = match reach.route {
            Route::Host => Some(Access::of_host(&self.common.host)),
            Route::KarmadaProxy => Some(Access::through_karmada(&self.common.karmada, &self.name)),
            Route::Direct | Route::None => None,
        };
        if let Some(access) = borrowed {
            (self.reach, self.overdue, self.iam) = (None, None, eks::Tokens::default());
            return if self.digest == Some(access.digest) { Ok(()) } else { self.switch_to(access, None).await };
        }
        if reach.secret_ref.name.is_empty() {
            let is_joined = reach.inventory.is_none() && !reach.is_site;
            let advice = if is_joined { "join it again with `mcdns join NAME`" } else { reach.advice() };
            return Err(Trouble::Wrong(format!("spec.secretRef.name is missing; {advice}")));
        }
        let name = &format!("{}/{}", self.namespace(reach), reach.secret_ref.name);
        let read = self.read(reach).await.map(|secret| self.secret = Some((name.clone(), secret)));
        // One that cannot be read now, for whatever reason, is used as it was.
        if let Some((_, secret)) = self.secret.clone().filter(|(known, _)| known == name) {
            // The tokens of other inventories are theirs to renew.
            if reach.inventory.is_some() {
                return self.connect(reach, secret).await.and(read);
            }
            let validity = Validity::of_secret(&secret);
            let secret = self.with_valid_token(reach, secret).await;
            // A token that the member refuses for certain is no reason to give up its client, which may have a better one.
            if self.reach.as_ref() != Some(reach) || !has_run_out(&secret) {
                self.connect(reach, secret).await?;
            }
            let mut clients = self.common.clients.write().unwrap_or_else(PoisonError::into_inner);
            if let Some(member) = clients.get_mut(&self.name) {
                member.validity = validity;
            }
        }
        read
    }

    /// The namespace of the Secret.
    fn namespace<'a>(&'a self, reach: &'a Reach) -> &'a str {
        reach.secret_ref.namespace.as_ref().unwrap_or(&self.common.namespace)
    }

    /// Reads the Secret.
    async fn read(&self, reach: &Reach) -> Result<Value, Trouble> {
        let (namespace, name) = (self.namespace(reach), &reach.secret_ref.name);
        let server = if reach.inventory == Some(Inventory::Karmada) { &self.common.karmada } else { &self.common.host };
        let path = format!("/api/v1/namespaces/{}/secrets/{}", escape(namespace), escape(name));
        let text = ask::whole(server, &path, Form::Objects, SECRET_TIME, MAX_SECRET).await;
        let text = text.map_err(|fault| match fault {
            Fault::NotFound => {
                Trouble::Wrong(format!("Secret {namespace}/{name} does not exist; create it, or {}", reach.advice()))
            }
            Fault::Forbidden(_) => {
                let help = "let the service account of mcdns get Secrets in that namespace";
                Trouble::Wrong(format!("mcdns is not allowed to read Secret {namespace}/{name}; {help}"))
            }
            fault => Trouble::Unread(fault),
        })?;
        // The parser's error message could quote a secret.
        let secret: Result<Value, _> = serde_json::from_slice(&text);
        secret.ok().filter(|secret| secret["kind"] == "Secret").ok_or_else(not_a_secret)
    }

    /// Makes a client, unless the current one was made from the same.
    async fn connect(&mut self, reach: &Reach, secret: Value) -> Result<(), Trouble> {
        let secret: Secret = serde_json::from_value(secret).map_err(|_| not_a_secret())?;
        let plan = member_client::plan(reach, &secret, self.namespace(reach), &self.common.inventories);
        let mut plan = plan.map_err(Trouble::Wrong)?;
        match plan.eks.clone() {
            Some(request) => plan.set_token(self.iam.get(&request).await.map_err(Trouble::Wrong)?),
            None => self.iam = eks::Tokens::default(),
        }
        self.reach = Some(reach.clone());
        if self.digest == Some(plan.digest) {
            return Ok(());
        }
        let renewed = (reach.inventory.is_none() && plan.eks.is_none()).then(|| reach.secret_ref.name.clone());
        self.switch_to(member_client::make(plan).map_err(Trouble::Wrong)?, renewed).await
    }

    /// Hands a new client to the watches and probes. `secret` is the Secret whose token mcdns renews.
    async fn switch_to(&mut self, mut access: Access, secret: Option<String>) -> Result<(), Trouble> {
        if let Some(connect) = &self.common.connect {
            access.client = connect(&self.name).ok_or_else(|| Trouble::Wrong("nobody knows it".to_owned()))?;
        }
        // A duplicate is recognised before anything is read from it.
        self.identify(&access.client, access.server).await;
        let mut clients = self.common.clients.write().unwrap_or_else(PoisonError::into_inner);
        clients.insert(Arc::clone(&self.name), MemberClient { client: access.client.clone(), secret, validity: None });
        drop(clients);
        if self.digest.replace(access.digest).is_some() {
            tracing::info!(cluster = &*self.name, "the client of a member was recreated");
        }
        self.link.send_modify(|link| {
            *link = Link { client: Some(access.client), server: access.server, epoch: link.epoch + 1 }
        });
        Ok(())
    }

    /// Reports the UID of `kube-system`, by which clusters of Argo CD are recognised. False if it must be asked again.
    async fn identify(&mut self, client: &Client, server: u64) -> bool {
        if self.common.inventories.argocd_namespace.is_none() || self.identified == Some(server) {
            return true;
        }
        match super::health::identity(client, CONNECT_TIME).await {
            Ok(Some(uid)) => {
                self.sender.message(Message::Identified(self.sender.id(), uid)).await;
            }
            Ok(None) => {}
            Err(_) => return false,
        }
        self.identified = Some(server);
        true
    }

    /// The Secret, with a token of this replica in place of one that nobody has replaced in time.
    async fn with_valid_token(&mut self, reach: &Reach, mut secret: Value) -> Value {
        let written = secret["data"]["token"].clone();
        let is_another = |replaced: &Value| *replaced != written && !has_run_out(&secret);
        self.own_token.take_if(|(replaced, _)| is_another(replaced));
        if let Some((_, own)) = &self.own_token {
            own.put_into(&mut secret);
        }
        // Only the cluster that it is for may be asked.
        let client = self.link.borrow().client.clone().filter(|_| self.reach.as_ref() == Some(reach));
        if let Ok(Some(token)) = MemberToken::of_secret(&secret)
            && until(token.overdue()).is_zero()
            && self.request_at <= Instant::now()
            && let Some(client) = client
        {
            // Twenty attempts in the time that is left, or fewer.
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
                Err(error) => tracing::warn!(cluster, error, "a member issued no new token; the old one is used on"),
            }
        }
        self.overdue = MemberToken::of_secret(&secret).ok().flatten().map(|token| token.overdue());
        secret
    }

    /// How long until a token of its own may be needed.
    fn until_overdue(&self) -> Duration {
        let pause = self.request_at.saturating_duration_since(Instant::now()).max(BACKOFF.first);
        self.overdue.map_or(Duration::MAX, until).max(pause)
    }
}

/// Requests a new token from the member.
async fn request(client: &Client, token: &MemberToken) -> Result<IssuedToken, String> {
    let (namespace, name) = (escape(&token.account_namespace), escape(&token.account_name));
    let path = format!("/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token");
    let answer = ask::create(client, &path, &token.request(), TOKEN_TIME, MAX_TOKEN).await;
    let answer = answer.map_err(|fault| match fault {
        Fault::Forbidden(_) | Fault::NotFound => {
            format!("service account {namespace}/{name} is missing or may not create its token; join the cluster again")
        }
        fault => fault.message_for(Server::Member(None)),
    })?;
    // The parser's error message could quote the token.
    let answer = serde_json::from_slice(&answer).map_err(|_| "the answer is not JSON".to_owned())?;
    token.next(&answer).map_err(str::to_owned)
}

/// Time from now until then; zero if that is past.
fn until(then: jiff::Timestamp) -> Duration {
    then.duration_since(jiff::Timestamp::now()).try_into().unwrap_or_default()
}

/// Whether it is certain that the member refuses the token of a Secret.
fn has_run_out(secret: &Value) -> bool {
    let token = MemberToken::of_secret(secret).ok().flatten();
    token.is_some_and(|token| token.has_run_out(jiff::Timestamp::now()))
}

fn not_a_secret() -> Trouble {
    Trouble::Unread(Fault::Garbage("the answer is not a Secret".to_owned()))
}

/// Why there is no new client.
enum Trouble {
    /// Somebody has to correct the settings.
    Wrong(String),
    /// The host could not be read.
    Unread(Fault),
}
