//! Decides when a site acquires, renews and gives up a publishing lease. It does no I/O and reads no clock.
//!
//! The lease is a record at the provider that names the one linked site that may publish a zone, the *holder*.
//! Conditional writes ensure that only one site publishes at a time. The timeouts only decide when a site tries.
//!
//! A new leader of the holder's site takes the lease at once. Another site takes it when it has expired, or when that
//! site has outranked the holder for some time. A site outranks the holder if it is in contact with more servers, or if
//! only the holder fails to publish. A site that lacks a report or a link waits longer, so that a site with complete
//! data comes first. If the record is missing, its last holder creates it at once; the coordinator creates the first
//! one.
//!
//! Linked sites send each other *reports* of their clusters and configuration, with increasing sequence numbers. The
//! lease also records the version of each report that has been published, so that a new holder can detect that its own
//! copy is older. The *coordinator* is the one server site that is designated to publish where a provider has no
//! conditional writes. An *agent* is a site that only reports its clusters. Each link of a site has an *epoch*, a
//! number that is higher for later links.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName,
    collections::{CollectBTree as _, SortedMap, StableSort as _},
    site::SiteName,
};

use super::{
    Arbiter, Gap, Knowledge, LeaseRecord, LeaseStatus, LinkedSite, OtherAgents, ReportVersion, SiteView, Swap,
};
use crate::{PublishError, Retry};

const RENEW_PERIOD: Duration = Duration::from_secs(10);
/// The time between the reads of a site that does not hold the lease, and before a failed call is repeated.
const POLL_PERIOD: Duration = Duration::from_secs(5);
/// The time between the reads of an idle installation that has no link and has found no lease.
const UNLINKED_POLL_PERIOD: Duration = Duration::from_mins(10);
/// The polling period of a coordinator that cannot publish until an operator acts. It is long because each poll lists
/// all records.
const BLOCKED_POLL_PERIOD: Duration = Duration::from_mins(1);
/// A lease that has not changed for this long may be taken.
const EXPIRY: Duration = Duration::from_secs(30);
/// How long a site must outrank an unreachable holder. Sites notice a partition up to one heartbeat apart.
const OUTRANK_SILENT: Duration = Duration::from_secs(20);
/// How long a site must outrank a reachable holder, which may still be reconnecting after a partition.
const OUTRANK_REACHABLE: Duration = Duration::from_mins(1);
/// How long an unlinked server stays in the lease's list of eligible sites. Without the delay, a holder whose Site
/// objects are being deleted one by one would lock the other sites out.
const UNLINK_DELAY: Duration = Duration::from_secs(10);
/// How long a site waits for its first health check results before it takes the lease without them.
const PROBES_LIMIT: Duration = Duration::from_secs(15);
/// The time within which a leader's published changes appear in its site report.
const REPORT_DELAY: Duration = Duration::from_secs(5);
/// After this long in contact with a site, its earlier changes are assumed to have arrived. A site whose reports took
/// longer would count as out of contact.
const DELIVERY_LIMIT: Duration = Duration::from_secs(45);
/// How long a former holder remembers that it could not publish, so that two failing sites seldom trade the lease.
const FAILURE_MEMORY: Duration = Duration::from_mins(10);
/// The lease lists the report versions of at most this many agents. It prefers the newest reports, which the next
/// holder is most likely to lack.
const MAX_AGENTS: usize = 16;

/// A period in which no other site has written, as far as is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Term {
    number: u64,
    /// False if the site publishes without a lease, because it is not linked or the provider stores none.
    pub(super) is_leased: bool,
}

/// One process's state of one publishing lease. All times come from [`Election::advance`].
#[derive(Debug, Default)]
pub(super) struct Election {
    /// How the provider decides the holder; `None` if it stores no lease.
    store: Option<Arbiter>,
    writer: u32,
    pub(super) view: Arc<SiteView>,
    pub(super) term: Option<Term>,
    terms: u64,
    /// The value as last read or written.
    pub(super) stored: Option<Vec<u8>>,
    /// The parsed form of `stored`; `None` if that is missing or corrupt.
    record: Option<LeaseRecord>,
    /// Whether `stored` is up to date. False before the first read, and after a write that was not confirmed.
    pub(super) is_certain: bool,
    /// The value of the unconfirmed write.
    attempt: Option<String>,
    /// The last valid record, with the newest epoch and reports of all earlier ones.
    known: LeaseRecord,
    /// The provider has a lease, or had one less than [`EXPIRY`] ago.
    is_leased: bool,
    /// The highest counter read or sent.
    counter: u64,
    error: Option<PublishError>,
    /// Names that this site has desired or changed. It may delete them even if its site reports are outdated.
    pub(super) own_names: SortedMap<OwnerName, Knowledge>,
    /// Some changes in `own_names` may come from a site report that was outdated when it arrived.
    pub(super) has_older_edit: bool,
    /// The agents that the lease does not list individually, and of which a previous holder may have published a newer
    /// report. The values are the sequence number from which a report is known to be new enough, and the time at which
    /// the lease was read.
    unconfirmed: SortedMap<SiteName, (u64, Duration)>,
    now: Duration,
    last_read: Duration,
    next_call: Duration,
    /// The start of the expiry timer: the first tick after `stored` changed. Starting at the tick that began the read
    /// would let a slow read shorten the timeout.
    unchanged_since: Option<Duration>,
    acquired: Duration,
    renewed: Duration,
    last_batch: Duration,
    failed: Option<Duration>,
    outranks_since: Option<Duration>,
    probes_since: Option<Duration>,
    in_contact_since: SortedMap<SiteName, Duration>,
    /// The servers that were unlinked while this process ran, with epoch and time.
    unlinked: SortedMap<SiteName, (u64, Duration)>,
}

impl Election {
    pub(super) fn new(store: Option<Arbiter>, writer: u32) -> Self {
        Self { store, writer, ..Self::default() }
    }

    fn arbiter(&self) -> Arbiter {
        self.store.unwrap_or(Arbiter::Coordinator)
    }

    /// Whether the provider fails to store a coordinator's lease. Failed addresses must still be withdrawn, so the
    /// coordinator publishes without a lease. It assumes that any silent site has published more than it has reported.
    fn is_unstored(&self) -> bool {
        self.store == Some(Arbiter::Coordinator) && self.error.is_some() && self.record.is_none()
    }

    /// Whether this site is eligible to publish at this provider.
    fn is_candidate(&self) -> bool {
        self.view.is_active && (self.arbiter() == Arbiter::Destination || self.view.is_coordinator)
    }

    pub(super) fn set_view(&mut self, view: Arc<SiteView>) {
        let before = std::mem::replace(&mut self.view, view);
        let gone = before.servers().filter(|(name, _)| !self.view.sites.contains_key(*name));
        self.unlinked.extend(gone.map(|(name, site)| (name.clone(), (site.epoch, self.now))));
        self.unlinked.retain(|name, _| self.view.is_linked() && !self.view.sites.contains_key(name));
        if before.is_linked() != self.view.is_linked() {
            (self.next_call, self.is_certain, self.error) = (Duration::ZERO, false, None);
            self.unchanged_since = None;
        }
        if (before.coordinator_term, before.linked_epoch()) != (self.view.coordinator_term, self.view.linked_epoch())
            && self.arbiter() == Arbiter::Coordinator
        {
            self.next_call = Duration::ZERO;
        }
        let has_older_edit = self.missing_edits().any(|(name, _)| {
            self.has_older_edit
                || before.sites.get(name).is_some_and(|site| site.config != self.view.sites[name].config)
        });
        self.has_older_edit = has_older_edit;
        self.confirm_agents();
        self.update_term();
    }

    /// Records the time, and whether this replica leads its site. Returns true if a call to the provider is due.
    pub(super) fn advance(&mut self, now: Duration, leads: bool) -> bool {
        self.now = now;
        self.probes_since = self.view.awaits_probes.then(|| self.probes_since.unwrap_or(now));
        let heard = self.view.servers().filter(|(_, site)| site.is_heard);
        self.in_contact_since =
            heard.map(|(name, _)| (name.clone(), self.in_contact_since.get(name).copied().unwrap_or(now))).collect();
        if !leads || self.arbiter() == Arbiter::Destination && self.has_passed(self.renewed, EXPIRY) {
            self.term.take_if(|term| term.is_leased);
        }
        if !leads || !self.is_candidate() || self.store.is_none() {
            (self.next_call, self.is_certain, self.error) = (Duration::ZERO, false, None);
            (self.record, self.outranks_since) = (None, None);
            self.own_names.clear();
            self.update_term();
            return false;
        }
        if self.term.is_none() {
            self.failed.take_if(|failed| now >= *failed + FAILURE_MEMORY);
        } else if self.behind().next().is_none() && self.repeated().next().is_none() {
            self.own_names.clear();
        }
        self.confirm_agents();
        if self.is_certain {
            self.unchanged_since.get_or_insert(now);
        }
        let is_due = now >= self.next_call;
        if is_due && self.arbiter() == Arbiter::Coordinator {
            let is_blocked = self.is_excluded() || self.error.as_ref().is_some_and(|one| one.retry() == Retry::Slowly);
            self.next_call = now + if is_blocked { BLOCKED_POLL_PERIOD } else { POLL_PERIOD };
            return self.is_unstored() || self.term.is_none_or(|term| term.is_leased && self.needs_update());
        }
        if is_due {
            let expiry = self.unchanged_since.map(|since| since + EXPIRY).filter(|expiry| now < *expiry);
            self.next_call = match self.term {
                Some(term) if !term.is_leased => now + UNLINKED_POLL_PERIOD,
                _ => expiry.unwrap_or(Duration::MAX).min(now + POLL_PERIOD),
            };
        }
        is_due
    }

    /// Whether a coordinator's lease, which is not renewed periodically, needs an update: the links or the coordinator
    /// have changed, or published changes have since appeared in a site report.
    fn needs_update(&self) -> bool {
        let (Some(old), new) = (&self.record, self.draft(false)) else { return true };
        (&old.sites, old.linked_epoch, old.coordinator_term) != (&new.sites, new.linked_epoch, new.coordinator_term)
            || old.reports.iter().any(|(site, version)| version.2 && new.reports.get(site) != Some(version))
    }

    /// The holder named in the lease, if that site has replaced this one as coordinator and no report has said so yet.
    fn successor(&self) -> Option<&SiteName> {
        let (record, view) = (self.record.as_ref().filter(|_| self.arbiter() == Arbiter::Coordinator)?, &self.view);
        let is_later = (record.coordinator_term?, &record.holder) > (view.coordinator_term, &view.name);
        (!view.is_linked() || is_later && record.holder != view.name).then_some(&record.holder)
    }

    /// Whether the lease must be read before a request. An unlinked site may write only if no lease exists. Route 53
    /// cannot make a write conditional on that, so such a site reads the lease, at most once per tick.
    pub(super) fn must_read(&self) -> bool {
        !self.is_certain || self.arbiter() == Arbiter::Coordinator || !self.holds_lease() && self.last_read < self.now
    }

    /// Records a lease value that was read. A change by any other writer ends the term.
    pub(super) fn record_read(&mut self, value: Option<Vec<u8>>) {
        let is_own_write = self.attempt.take().is_some_and(|attempt| value.as_deref() == Some(attempt.as_bytes()));
        self.record = value.as_deref().and_then(LeaseRecord::parse);
        if value != self.stored {
            self.unchanged_since = None;
            if !is_own_write && self.term.take().is_some() {
                self.next_call = Duration::ZERO;
            }
            if let Some(record) = self.record.clone() {
                self.merge_record(record, is_own_write);
            }
        }
        self.is_leased = value.is_some() || self.is_leased && !self.is_expired();
        (self.stored, self.is_certain, self.last_read) = (value, true, self.now);
        self.update_term();
    }

    fn merge_record(&mut self, record: LeaseRecord, is_own_write: bool) {
        self.counter = self.counter.max(record.counter);
        if record.holder != self.known.holder {
            self.outranks_since = None;
        }
        let own = self.view.own().map(LinkedSite::version);
        if record.holder != self.view.name && record.reports.get(&self.view.name).copied() >= own {
            // The holder has published this site's changes.
            self.own_names.clear();
        }
        if !is_own_write && record.counter >= self.known.counter {
            self.mark_agents_unconfirmed(&record);
        }
        let earlier = std::mem::replace(&mut self.known, record);
        self.known.merge(earlier);
    }

    fn mark_agents_unconfirmed(&mut self, record: &LeaseRecord) {
        let unlisted = self.view.agents().filter(|(name, _)| !record.reports.contains_key(*name));
        let unlisted = unlisted.map(|(name, site)| (name.clone(), site.version())).collect();
        self.unconfirmed = match record.other_agents.filter(|others| Some(*others) != OtherAgents::of(&unlisted)) {
            Some(others) => unlisted.into_keys().map(|name| (name, (others.sequence, self.now))).collect(),
            None => SortedMap::new(),
        };
        self.confirm_agents();
    }

    /// Removes from `unconfirmed` the agents whose report is new enough, or that have stayed in contact long enough.
    fn confirm_agents(&mut self) {
        self.unconfirmed.retain(|name, (sequence, since)| {
            let is_confirmed = |site: &LinkedSite| site.is_heard && self.now >= *since + EXPIRY + POLL_PERIOD;
            self.view.sites.get(name).is_some_and(|site| site.sequence < *sequence && !is_confirmed(site))
        });
    }

    /// Records that the write that [`Election::propose`] began has succeeded.
    pub(super) fn confirm(&mut self) {
        self.record_read(self.attempt.clone().map(String::into_bytes));
        self.renewed = self.now;
    }

    /// Like [`Election::confirm`], for a write that takes or renews the lease.
    pub(super) fn confirm_acquired(&mut self) {
        self.confirm();
        self.next_call = self.now + RENEW_PERIOD;
        if self.term.is_none() {
            self.acquired = self.now;
            self.begin_term(true);
            self.update_term();
        }
    }

    /// Records the error of the last lease call, if any. An unlinked site ignores it, because publishing the zone
    /// reports the same outage.
    pub(super) fn record_error(&mut self, error: Option<PublishError>) {
        // Keep the first error of each kind. Messages may differ in every call, and each new message would cause a
        // write of the Domain's status.
        if error.as_ref().map(PublishError::kind) != self.error.as_ref().map(PublishError::kind) {
            self.error = error.filter(|_| self.view.is_linked());
        }
        self.update_term();
    }

    pub(super) fn record_publishing(&mut self, has_failed: bool) {
        self.failed = has_failed.then_some(self.now);
    }

    pub(super) fn holds_lease(&self) -> bool {
        self.term.is_some_and(|term| term.is_leased)
    }

    pub(super) fn held_for(&self) -> Option<Duration> {
        self.holds_lease().then(|| self.now.saturating_sub(self.acquired))
    }

    /// Whether this site should write the lease now, given the value that was just read.
    pub(super) fn should_acquire(&mut self) -> bool {
        let view = self.view.clone();
        if !view.is_linked() || !self.is_candidate() || self.is_excluded() {
            return false;
        }
        let has_probe_results = self.probes_since.is_none_or(|since| self.has_passed(since, PROBES_LIMIT));
        if self.arbiter() == Arbiter::Coordinator {
            return has_probe_results || self.record.as_ref().is_none_or(|record| record.holder == view.name);
        }
        let Some(record) = &self.record else {
            let is_first = self.known.sites.is_empty();
            if self.stored.is_none() && (self.known.holder == view.name || is_first && view.is_coordinator) {
                return true;
            }
            // Until the coordinator reports, it may not know of the link, and may publish without a lease.
            let coordinator = view.coordinator.as_ref().and_then(|name| view.sites.get(name));
            let is_agreed = !is_first || view.is_coordinator || coordinator.is_some_and(|site| site.sequence > 0);
            return is_agreed && has_probe_results && self.is_expired();
        };
        // Sites that have all links and reports take precedence.
        if (self.lacks_link() || view.lacks_report) && !self.holds_lease() {
            return has_probe_results
                && self.unchanged_since.is_some_and(|since| self.has_passed(since, EXPIRY + RENEW_PERIOD));
        }
        // Within a site, leader election has already chosen the writer.
        if record.holder == view.name {
            return true;
        }
        let epoch = record.sites.get(&record.holder).copied().unwrap_or_default();
        let holder = view.sites.get(&record.holder).filter(|holder| holder.epoch <= epoch);
        let unlinked = self.unlinked.get(&record.holder);
        let is_unlinked = unlinked.is_some_and(|(last, at)| epoch <= *last && self.has_passed(*at, UNLINK_DELAY));
        let (own_rank, holder_rank) = ((self.failed.is_none(), self.hears()), (!record.failing, record.hears));
        let outranks = own_rank > holder_rank || own_rank == holder_rank && holder.is_none();
        self.outranks_since = outranks.then(|| self.outranks_since.unwrap_or(self.now));
        let wait = if holder.is_some_and(|holder| holder.is_heard) { OUTRANK_REACHABLE } else { OUTRANK_SILENT };
        let has_outranked = self.outranks_since.is_some_and(|since| self.has_passed(since, wait));
        has_probe_results && (self.is_expired() || is_unlinked || has_outranked)
    }

    /// Begins a write of the lease. `is_batch` says that records change with it.
    pub(super) fn propose(&mut self, is_batch: bool, retired: Option<BTreeSet<String>>) -> Swap {
        // Increment the counter for every attempt, because a write that seems to fail may still reach the provider.
        self.counter = self.counter.wrapping_add(1);
        if is_batch {
            self.last_batch = self.now;
        }
        let draft = self.draft(is_batch);
        let after = LeaseRecord { retired: retired.unwrap_or(draft.retired), ..draft }.encode();
        (self.attempt, self.is_certain) = (Some(after.clone()), false);
        Swap { before: self.stored.clone(), after }
    }

    /// For a provider without conditional writes, begins the lease update that is sent before a batch. Returns `None`
    /// if no update is needed.
    pub(super) fn announce(&mut self) -> Option<Swap> {
        self.last_batch = self.now;
        (self.holds_lease() && self.record != Some(self.draft(true))).then(|| self.propose(true, None))
    }

    fn draft(&self, is_batch: bool) -> LeaseRecord {
        let leaving = self.unlinked.iter().filter(|(_, (_, at))| !self.has_passed(*at, UNLINK_DELAY));
        let mut sites: BTreeMap<_, _> = leaving.map(|(name, (epoch, _))| (name.clone(), *epoch)).collect_btree();
        sites.extend(self.view.servers().map(|(name, site)| (name.clone(), site.epoch)));
        let (known_epoch, lacks_link) = (self.view.known_epoch(), self.lacks_link());
        let is_unknown = |epoch: u64| lacks_link && epoch > known_epoch;
        sites.extend(self.known.sites.clone().into_iter().filter(|(_, epoch)| is_unknown(*epoch)));
        let (mut reports, other_agents) = self.reports();
        let stored = self.record.iter().flat_map(|record| record.reports.clone());
        reports.extend(stored.filter(|(_, version)| is_unknown(version.0)));
        let configs = sites.keys().filter_map(|name| {
            let is_current = |site: &&LinkedSite| *name == self.view.name || reports.get(name) == Some(&site.version());
            let current = self.view.sites.get(name).filter(is_current).map(|site| &site.config);
            Some((name.clone(), *current.or(self.known.configs.get(name))?))
        });
        let configs = configs.collect();
        let mut restored: BTreeSet<_> = reports.keys().filter(|name| self.is_restored(name)).cloned().collect_btree();
        if is_batch {
            reports.entry(self.view.name.clone()).or_default().2 = true;
            // The version in `reports` would not show the next holder that it may lack these addresses.
            let outdated = self.view.sites.iter().filter(|(_, site)| site.uses_skipped_version);
            restored.extend(outdated.map(|(name, _)| name.clone()));
        }
        let term = (self.arbiter() == Arbiter::Coordinator).then_some(self.view.coordinator_term);
        LeaseRecord {
            holder: self.view.name.clone(),
            counter: self.counter,
            writer: self.writer,
            coordinator_term: term.max(self.record.as_ref().and_then(|record| record.coordinator_term)),
            hears: self.hears(),
            failing: self.failed.is_some() || lacks_link || self.view.lacks_report,
            newest_epoch: sites.values().copied().fold(self.known.newest_epoch, u64::max),
            sites,
            restored,
            reports,
            configs,
            other_agents,
            linked_epoch: if lacks_link { self.known.linked_epoch } else { self.view.linked_epoch() },
            retired: self.known.retired.clone(),
        }
    }

    fn reports(&self) -> (SortedMap<SiteName, ReportVersion>, Option<OtherAgents>) {
        let version = |(name, site): (&SiteName, &LinkedSite)| {
            let (since, delay) = if *name == self.view.name {
                (Some(&self.last_batch), REPORT_DELAY)
            } else {
                (self.in_contact_since.get(name), DELIVERY_LIMIT)
            };
            let is_delivered = since.is_some_and(|since| self.has_passed(self.acquired.max(*since), delay));
            let published = self.published(name);
            let published = if is_delivered && self.holds_lease() { published.reported() } else { published };
            (name.clone(), published.max(site.version()))
        };
        let mut agents: Vec<_> =
            self.view.agents().filter(|(name, _)| !self.unconfirmed.contains_key(*name)).map(version).collect();
        agents.stable_sort_by_key(|(_, version)| Reverse(version.1));
        let mut others = OtherAgents::of(&agents.drain(MAX_AGENTS.min(agents.len())..).collect());
        if let Some(unconfirmed) = self.unconfirmed.values().map(|(sequence, _)| *sequence).max() {
            others = Some(OtherAgents {
                sequence: unconfirmed.max(others.map_or(0, |others| others.sequence)),
                digest: None,
            });
        }
        (self.view.servers().map(version).chain(agents).collect(), others)
    }

    fn published(&self, site: &str) -> ReportVersion {
        self.known.reports.get(site).copied().unwrap_or_default()
    }

    /// The sites whose published data may be newer than this holder's copy of their report.
    pub(super) fn behind(&self) -> impl Iterator<Item = (&SiteName, &LinkedSite)> {
        self.view.sites.iter().filter(|(name, _)| **name != self.view.name).filter(|(name, site)| {
            let is_older = site.version() < self.published(name) || self.unconfirmed.contains_key(*name);
            self.holds_lease() && is_older || self.is_unstored() && !site.is_heard
        })
    }

    /// Whether a site's report may contain addresses from a backup that are older than the published ones. A plain
    /// restart does not count.
    fn is_restored(&self, name: &SiteName) -> bool {
        let (published, is_marked) = (self.published(name), self.known.restored.contains(name));
        let Some(site) = self.view.sites.get(name) else { return is_marked };
        if site.repeated.is_empty() {
            return is_marked && *name != self.view.name && site.version() < published.reported();
        }
        // A new leader of this site may publish before it has written its first report, so its report version can be
        // below the published one.
        let is_before_report =
            *name == self.view.name && self.known.writer != self.writer && site.version() < published;
        let is_unlisted = self.known.other_agents.is_some() && !self.known.reports.contains_key(name);
        let newest = published.1.saturating_add(published.2.into());
        let is_skipped = |sequence| published.1 > 0 && site.has_skipped(sequence);
        self.is_unstored()
            || is_marked
            || is_before_report
            || is_unlisted
            || is_skipped(published.1)
            || is_skipped(newest)
    }

    /// The clusters whose addresses may come from a backup.
    fn repeated(&self) -> impl Iterator<Item = &ClusterName> {
        let restored = self.view.sites.iter().filter(|(name, _)| self.is_restored(name));
        restored.flat_map(|(_, site)| site.clusters.iter().filter(|cluster| site.repeated.contains(*cluster)))
    }

    fn gap(&self) -> Option<Gap> {
        if self.record.is_some() && self.lacks_link() {
            Some(Gap::Link)
        } else if self.view.lacks_report {
            self.term.map(|_| Gap::Report)
        } else if self.is_unstored() {
            self.behind().any(|(_, site)| site.is_server).then_some(Gap::Configuration(i64::MAX))
        } else {
            self.missing_edits().map(|(_, gap)| gap).max().filter(|_| self.holds_lease())
        }
    }

    /// The other servers whose published configuration differs from that in the older report that this site has.
    fn missing_edits(&self) -> impl Iterator<Item = (&SiteName, Gap)> {
        self.view.servers().filter_map(|(name, site)| {
            let is_older = *name != self.view.name && site.version() < self.published(name);
            let &(objects, newest_policy, records) = self.known.configs.get(name).filter(|_| is_older)?;
            let gap = (objects != site.config.0).then_some(Gap::Configuration(newest_policy));
            Some((name, gap.or((records != site.config.2).then_some(Gap::Records))?))
        })
    }

    fn lacks_link(&self) -> bool {
        self.view.is_linked() && self.known.linked_epoch > self.view.known_epoch()
    }

    /// The number of servers in contact, including this one. A server whose published report has not arrived does not
    /// count, because this replica's watches may be stuck.
    fn hears(&self) -> usize {
        let others = self.view.servers().filter(|(name, site)| **name != self.view.name && site.is_heard);
        1 + others.filter(|(name, site)| site.version() >= self.published(name).reported()).count()
    }

    fn is_excluded(&self) -> bool {
        match self.view.own() {
            _ if self.successor().is_some() => true,
            Some(own) => self.record.as_ref().is_some_and(|record| !record.admits(&self.view.name, own.epoch)),
            None => self.is_leased && self.is_certain,
        }
    }

    fn is_expired(&self) -> bool {
        self.unchanged_since.is_some_and(|since| self.has_passed(since, EXPIRY))
    }

    fn has_passed(&self, since: Duration, time: Duration) -> bool {
        self.now >= since + time
    }

    /// Ends a term that the current state of the sites no longer allows, and begins one that needs no lease.
    fn update_term(&mut self) {
        let (is_candidate, is_linked) = (self.is_candidate(), self.view.is_linked());
        let needs_no_lease = self.store.is_none() || self.is_unstored() || !is_linked && !self.is_leased;
        self.term.take_if(|term| !is_candidate || if term.is_leased { !is_linked } else { !needs_no_lease });
        if self.term.is_none() && is_candidate && needs_no_lease {
            self.begin_term(false);
        }
    }

    fn begin_term(&mut self, is_leased: bool) {
        self.terms += 1;
        self.term = Some(Term { number: self.terms, is_leased });
    }

    pub(super) fn status(&self) -> LeaseStatus {
        let holder = match self.arbiter() {
            Arbiter::Destination => self.record.as_ref().map(|record| &record.holder),
            Arbiter::Coordinator => self.successor().or(self.view.coordinator.as_ref()),
        };
        LeaseStatus {
            arbiter: self.arbiter(),
            holder: holder.cloned(),
            is_held: self.term.is_some(),
            behind: self.behind().map(|(name, _)| name.clone()).collect_btree(),
            gap: self.gap(),
            is_unstored: self.is_unstored(),
            repeated: if self.holds_lease() || self.is_unstored() {
                self.repeated().cloned().collect_btree()
            } else {
                BTreeSet::new()
            },
            is_excluded: self.is_excluded(),
            error: self.error.clone(),
        }
    }
}
