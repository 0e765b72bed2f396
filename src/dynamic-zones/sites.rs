//! Tells the tasks that store dynamic records and DNSSEC keys what the runtime knows about the other server sites.
//!
//! A zone's records and its keys are each one *document*, with a task of its own. A *view* here is not a split-horizon
//! view, but the information that one such task gets.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use mcdns_model::{
    collections::SortedMap,
    site::{
        SiteName,
        records::{KeyHistory, KeyState},
    },
};
use mcdns_runtime::{Commit, Gap, State, Subscriber};
use mcdns_sites::{
    Roster,
    records::{Ledger, OwnLink},
};
use tokio::sync::watch;

use crate::store::Document;

/// How this site relates to others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Membership {
    #[default]
    Alone,
    /// The Sites have not been read.
    Unknown,
    /// The site has `site.join`, and is not linked.
    Joining,
    /// The site is not linked, but a provider has the lease record with which linked sites take turns to publish. The
    /// site was probably rebuilt, so it must not create keys. Dynamic records are not affected.
    Excluded,
    Coordinator,
    /// The site is linked, and is not the coordinator. The field names the coordinator, if there is one.
    Follower(Option<SiteName>),
}

/// The state of the linked sites that one document's task needs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SiteView {
    pub(crate) membership: Membership,
    /// This replica is the leader of a linked site.
    pub(crate) leads: bool,
    /// Since the start, the Sites and the tokens for the other servers have been read.
    pub(crate) has_read_links: bool,
    /// For keys: the key state of each other server. A server without a report is assumed to have keys.
    pub(crate) servers: SortedMap<SiteName, Option<KeyState>>,
    /// For keys: the keys that each other server has replaced.
    pub(crate) histories: SortedMap<SiteName, Arc<KeyHistory>>,
    /// For records: the identity of this site's link, which changes when it is linked anew.
    pub(crate) link: Option<OwnLink>,
    /// For records: the ledger of each other server, that is, its records with a version for each addition and
    /// deletion. An empty ledger stands for servers without a report, so that no deletion is dropped before they have
    /// seen it.
    pub(crate) ledgers: Vec<Arc<Ledger>>,
}

/// The subscriber that keeps the views up to date.
#[derive(Default)]
pub(crate) struct SiteViews {
    views: Vec<(Document, OwnerName, watch::Sender<SiteView>)>,
    last: Option<([Membership; 2], bool, bool)>,
}

impl Membership {
    fn of(roster: &Roster) -> Self {
        match (roster.is_linked(), roster.is_known()) {
            (true, _) if roster.is_coordinator() => Self::Coordinator,
            (true, _) => Self::Follower(roster.coordinator().cloned()),
            _ if roster.awaits_link() => Self::Joining,
            (false, true) => Self::Alone,
            (false, false) => Self::Unknown,
        }
    }

    /// For keys, a site counts as alone only once it has looked for a publishing lease and found none.
    fn for_keys(state: &State) -> Self {
        match Self::of(&state.sites().roster) {
            Self::Alone if state.has_gap(&Gap::Lease { is_found: true }) => Self::Excluded,
            Self::Alone if state.has_gap(&Gap::Lease { is_found: false }) => Self::Unknown,
            other => other,
        }
    }

    pub(crate) fn is_linked(&self) -> bool {
        matches!(self, Self::Coordinator | Self::Follower(_))
    }

    /// Fails with the reason unless this site is the coordinator or stands alone. `does` names the restricted operation
    /// in the message, such as "creates keys".
    pub(crate) fn coordinates(&self, does: &str) -> Result<(), String> {
        Err(match self {
            Self::Alone | Self::Coordinator => return Ok(()),
            Self::Unknown => "the Site objects have not been read yet".to_owned(),
            Self::Joining => "this site has site.join, and is not linked yet".to_owned(),
            Self::Excluded => "linked sites have a publishing lease, but this site is not linked".to_owned(),
            Self::Follower(Some(site)) => format!("only the coordinator, site {site}, {does}"),
            Self::Follower(None) => format!("only the coordinator {does}, and there is none"),
        })
    }
}

impl SiteViews {
    pub(crate) fn add(&mut self, document: Document, apex: &OwnerName) -> watch::Receiver<SiteView> {
        let (sender, receiver) = watch::channel(SiteView { membership: Membership::Unknown, ..SiteView::default() });
        self.views.push((document, apex.clone(), sender));
        receiver
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.views.is_empty()
    }
}

impl Subscriber for SiteViews {
    fn commit(&mut self, commit: &Commit, state: &State) {
        let roster = &state.sites().roster;
        let records = &state.sites().records;
        let leads = roster.is_server() && state.role().leads && !state.is_paused();
        let membership = Membership::of(roster);
        let has_read_links = state.has_read_links();
        let for_keys = Membership::for_keys(state);
        if self.last.replace(([membership.clone(), for_keys.clone()], leads, has_read_links)) == self.last
            && !commit.sites
        {
            return;
        }
        for (document, apex, sender) in &self.views {
            let membership = if *document == Document::Keys { &for_keys } else { &membership };
            let mut view = SiteView { membership: membership.clone(), leads, has_read_links, ..SiteView::default() };
            match document {
                _ if !roster.is_server() => {}
                Document::Records => {
                    view.link = OwnLink::of(roster);
                    view.ledgers = records.peer_ledgers(apex);
                    if roster.servers().any(|(_, peer)| peer.header().is_none()) {
                        view.ledgers.push(Arc::<Ledger>::default());
                    }
                }
                Document::Keys => {
                    for (site, peer) in roster.servers() {
                        let assumed = peer.header().is_none().then_some(KeyState::Held);
                        view.histories.extend(records.peer_key_history(site, apex).map(|one| (Arc::clone(site), one)));
                        view.servers.insert(Arc::clone(site), records.peer_key_state(site, apex).or(assumed));
                    }
                }
            }
            sender.send_if_modified(|known| std::mem::replace(known, view) != *known);
        }
    }
}
