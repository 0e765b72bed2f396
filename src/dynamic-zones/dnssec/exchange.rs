//! Exchanges a zone's DNSSEC keys between linked sites, which must all sign with the same keys.
//!
//! Each site has its own namespace in the host of every other server, and writes its *offer* to a Secret there: its
//! keys, and the *marker* that lists which keys are current and which are retired. This module writes this site's
//! offer, and reads those of the other sites from this site's host.
//!
//! Every replica also reads back what its site has written to the other servers, because those copies survive a restore
//! of this site's host.

use std::{
    future::pending,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::future::{join, join_all};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::{Api, Client};
use mcdns_control::{
    named::NamedObject,
    sites::{Server, Servers},
};
use mcdns_crds::site::inbox;
use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Finding, Reason},
    collections::SortedMap,
    command, help,
    site::SiteName,
};
use mcdns_runtime::changed;
use tokio::{
    sync::{Notify, watch},
    time::sleep,
};

use super::peers::{Offer, Peers};
use crate::{
    lock,
    sites::SiteView,
    store::{Document, RETRY, StoreError, back_off, object_name, request},
};

/// The Secret in a site's namespace at another server. It has an entry for each zone.
const SECRET: &str = "mcdns-keys";
/// How often the Secret at another server is read, because a watch does not notice that the server was replaced.
const CHECK_PERIOD: Duration = Duration::from_secs(20);

/// The exchange of one zone's keys with the other server sites.
#[derive(Debug)]
pub(super) struct Exchange {
    apex: OwnerName,
    /// The zone's entry in the Secret. A new format must use a new key.
    data_key: String,
    outgoing: watch::Sender<Option<Offer>>,
    received: Mutex<SortedMap<SiteName, Offer>>,
    sent: Mutex<SortedMap<SiteName, Option<Offer>>>,
    problems: Mutex<SortedMap<(SiteName, Direction), String>>,
    /// Notified when an offer or a problem has changed.
    pub(super) news: Notify,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Direction {
    Incoming,
    Outgoing,
}

impl Exchange {
    pub(super) fn new(apex: &OwnerName) -> Self {
        let (outgoing, received, sent, problems, news) = Default::default();
        Self {
            apex: apex.clone(),
            data_key: object_name("v1", Document::Keys, apex),
            outgoing,
            received,
            sent,
            problems,
            news,
        }
    }

    /// Sets the keys and the marker to write to the other servers. With `None`, nothing is written.
    pub(super) fn offer(&self, offer: Option<Offer>) {
        self.outgoing.send_if_modified(|known| std::mem::replace(known, offer) != *known);
    }

    pub(super) fn peers(&self, view: SiteView) -> Peers {
        let mut offers = lock(&self.received).clone();
        offers.retain(|site, _| view.servers.contains_key(site));
        Peers { view, offers, sent: lock(&self.sent).clone() }
    }

    pub(super) fn findings(&self) -> Vec<Finding> {
        let help = help!(
            "run {} again, which grants the rights, and use the same release at all sites",
            command!("mcdns link CONTEXT...")
        );
        let problems = lock(&self.problems);
        problems.values().map(|message| Finding::new(Reason::KeysUnshared, message.clone()).help(&help)).collect()
    }

    /// Runs until the runtime stops. A server that does not answer delays no other.
    pub(super) async fn run(&self, host: Client, servers: Servers, views: watch::Receiver<SiteView>) {
        tokio::select! {
            () = self.receive_all(&host, views.clone()) => {}
            () = self.send_all(servers, views) => {}
        }
    }

    async fn receive_all(&self, host: &Client, mut views: watch::Receiver<SiteView>) {
        loop {
            let sites: Vec<_> = views.borrow_and_update().servers.keys().cloned().collect();
            lock(&self.received).retain(|site, _| sites.contains(site));
            self.forget_problems(Direction::Incoming);
            let receivers = join_all(sites.iter().map(|site| self.receive(site, host)));
            let relinked = async { views.wait_for(|view| !view.servers.keys().eq(&sites)).await.is_ok() };
            tokio::select! {
                _ = join(receivers, pending::<()>()) => {}
                is_running = relinked => if !is_running { return },
            }
        }
    }

    /// Writes the offer to all other servers. At startup, their API clients exist before their tokens are read. A
    /// server whose request fails therefore counts as asked only after the Site objects and their tokens have been
    /// read.
    async fn send_all(&self, mut servers: Servers, mut views: watch::Receiver<SiteView>) {
        loop {
            let has_tokens = views.borrow().has_read_links;
            let targets = servers.borrow_and_update().clone();
            lock(&self.sent).retain(|site, _| targets.contains_key(site));
            self.forget_problems(Direction::Outgoing);
            let senders = join_all(targets.iter().map(|(site, server)| self.send(site, server, has_tokens)));
            let gets_tokens = async { views.wait_for(|view| view.has_read_links).await.is_ok() };
            tokio::select! {
                _ = join(senders, pending::<()>()) => {}
                () = changed(&mut servers) => {}
                is_running = gets_tokens, if !has_tokens => if !is_running { return },
            }
        }
    }

    fn forget_problems(&self, direction: Direction) {
        let mut problems = lock(&self.problems);
        if !problems.is_empty() {
            self.news.notify_one();
        }
        problems.retain(|(_, of), _| *of != direction);
    }

    fn offer_in(&self, secret: Option<&Secret>) -> Result<Option<Offer>, StoreError> {
        let entry = secret.and_then(|secret| secret.data.as_ref()?.get(&self.data_key));
        entry.map(|entry| Offer::parse(&String::from_utf8_lossy(&entry.0), &self.apex)).transpose()
    }

    async fn receive(&self, site: &SiteName, host: &Client) {
        let secret = secret_in(host, &inbox(site));
        loop {
            let read = request(secret.read()).await;
            let result = read.as_ref().map_err(Clone::clone).and_then(|(found, _)| self.accept(site, found.as_ref()));
            self.note(site, Direction::Incoming, result.err());
            wait_for_change(&secret, read.map(|(_, version)| version)).await;
        }
    }

    fn accept(&self, site: &SiteName, secret: Option<&Secret>) -> Result<(), StoreError> {
        let offer = self.offer_in(secret)?;
        let mut received = lock(&self.received);
        if received.remove(site) != offer {
            self.news.notify_one();
        }
        received.extend(offer.map(|offer| (Arc::clone(site), offer)));
        Ok(())
    }

    async fn send(&self, site: &SiteName, server: &Server, has_token: bool) {
        let secret = secret_in(&server.client, &server.namespace);
        let mut outgoing = self.outgoing.subscribe();
        loop {
            let offer = outgoing.borrow_and_update().clone();
            let result = self.write(site, &secret, offer).await;
            if has_token && !lock(&self.sent).contains_key(site) {
                self.note_sent(site, None);
            }
            self.note(site, Direction::Outgoing, result.clone().err());
            tokio::select! {
                () = wait_for_change(&secret, result) => {}
                () = changed(&mut outgoing) => {}
                () = sleep(CHECK_PERIOD) => {}
            }
        }
    }

    /// Reads the zone's entry in the Secret, and replaces it if the offer is newer. Returns the resource version to
    /// watch from.
    async fn write(
        &self,
        site: &SiteName,
        secret: &NamedObject<Secret>,
        offer: Option<Offer>,
    ) -> Result<String, StoreError> {
        let (found, version) = request(secret.read()).await?;
        // An invalid entry is replaced.
        let sent = self.offer_in(found.as_ref()).unwrap_or_default();
        self.note_sent(site, sent.clone());
        if let Some(offer) = offer.filter(|offer| sent.is_none_or(|sent| *offer != sent && offer.supersedes(&sent))) {
            let mut object = found.unwrap_or_default();
            object.data.get_or_insert_default().insert(self.data_key.clone(), ByteString(offer.to_text().into_bytes()));
            request(secret.write(object)).await?;
        }
        Ok(version)
    }

    fn note_sent(&self, site: &SiteName, offer: Option<Offer>) {
        if lock(&self.sent).insert(Arc::clone(site), offer.clone()) != Some(offer) {
            self.news.notify_one();
        }
    }

    /// Records or clears the problem with one site. Only a refused request or a damaged entry counts, because an
    /// unreachable server has a finding of its own.
    fn note(&self, site: &SiteName, direction: Direction, error: Option<StoreError>) {
        let key = (Arc::clone(site), direction);
        let apex = &self.apex;
        let error = error.filter(|error| matches!(error, StoreError::Refused(_) | StoreError::Damaged(_)));
        let message = error.map(|error| match direction {
            Direction::Incoming => {
                format!("Secret {}/{SECRET}: the keys of {apex} cannot be read: {error}", inbox(site))
            }
            Direction::Outgoing => {
                format!("Secret {SECRET} at site {site}: the keys of {apex} cannot be written: {error}")
            }
        });
        let mut problems = lock(&self.problems);
        if problems.remove(&key) != message {
            self.news.notify_one();
        }
        problems.extend(message.map(|message| (key, message)));
    }
}

fn secret_in(client: &Client, namespace: &str) -> NamedObject<Secret> {
    NamedObject { api: Api::namespaced(client.clone(), namespace), name: SECRET.to_owned() }
}

/// Waits until the Secret may differ from the resource version `version`, or until a failed request is worth repeating.
async fn wait_for_change(secret: &NamedObject<Secret>, version: Result<String, StoreError>) {
    match version {
        Ok(version) if Box::pin(secret.changed(&version)).await => back_off().await,
        Err(StoreError::Conflict) => back_off().await,
        _ => sleep(RETRY).await,
    }
}
