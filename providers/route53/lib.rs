//! Amazon Route 53.
//!
//! ```text
//!   WantedName ──translate──► Group ──┐
//!                                     ├─ loop ──► Batch ──batch──► requests ──client──► Route 53
//!   hosted zone ──reading──► Standing ┘                   ◄─verdict── what was refused, and who is to blame
//! ```
//!
//! * `wire`: record sets between our form and that of the API, pure.
//! * `alias`, `translate`, `routing`: ALIAS records for host names of AWS, and routing policies.
//! * `policy`, `nested`, `checks`: traffic policies as nested record sets, their helper names and their health checks.
//! * `batch`, `verdict`, `forbidden`: what goes into a request, and what follows when it is refused or not allowed.
//! * `access`, `proxy`, `client`, `limiter`, `quotas`, `trouble`: accounts, calls, their rate, and errors.
//! * `zones`, `reading`: the hosted zone to use, and its content.
//! * `lease`: the record that lets one of several linked sites write.
//! * `verify`: waits until a change is in force.
//!
//! Invariants:
//! * A name and its ownership records are in one request, with DELETE of what was read and CREATE of what is wanted, so
//!   that Route 53 compares. Nothing is overwritten unseen.
//! * A refused request has changed nothing. Names that AWS complains about are taken out and the rest is sent again; if
//!   it names none, the request is halved until one name is left. So is a request that is not allowed, since a policy can
//!   depend on names, unless nothing of ours may be written any more.
//! * All calls of an account are counted by one limiter, and changes of one hosted zone are made one after the other.
//!
//! Hosted zones and Route 53's own traffic policies are never created.

mod access;
mod alias;
mod batch;
mod checks;
mod client;
#[doc(hidden)]
pub mod direct;
mod forbidden;
mod lease;
mod limiter;
mod nested;
mod policy;
mod quotas;
mod reading;
mod routing;
mod settings;
mod translate;
mod trouble;
mod verdict;
mod verify;
mod wire;
mod zones;

pub use settings::{HELP as SETTINGS_HELP, help as settings_help, may_share_zone, overlap};

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError, atomic::AtomicBool},
    time::Duration,
};

use aws_sdk_route53::types::{ChangeAction, ResourceRecordSet};
use futures::future::BoxFuture;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{Change, CurrentZone, Group, ManagerId, Ownership, RecordSet, SkipReason, WantedName};
use mcdns_publish::{
    ApplyReport, Batch, Budget, Capabilities, Leadership, Outcome, PublishError, Publisher, ReadName, RoutedName,
    SettingError, Translation, Unpublishable, ZoneStore,
    lease::LeaseStore,
    limits::ZoneLimits,
    ownership::{TxtRegistry, ownable_types},
};
use tracing::warn;

use self::{
    batch::{Known, Limits, Part, Spelled, changes},
    checks::{Checks, Descriptions},
    client::{Account, Start},
    forbidden::Forbidden,
    limiter::Urgency,
    quotas::Kind,
    reading::Reading,
    settings::{Settings, ZoneType},
    translate::Translator,
    trouble::Trouble,
    verdict::{About, complaints},
    zones::HostedZone,
};

/// Groups per call of `apply`: so many that at most a twentieth of its requests are not full, if the budget allows
/// batches of that size.
const MAX_GROUPS: usize = 10_000;
/// A list of zones that lacks the wanted one is requested again if it is older than this.
const ZONES_ANEW: Duration = Duration::from_secs(30);
/// Number of times that a name may differ from its reading before the change counts as refused.
const MAX_OUTDATED: u32 = 3;
/// Number of refusals in a row because a zone is full, before all new names that are left count as refused too.
const MAX_FULL: usize = 32;

/// The publisher.
struct Route53 {
    name: String,
    manager: ManagerId,
    capabilities: Capabilities,
    settings: Settings,
    limits: Limits,
    registry: TxtRegistry,
    account: Arc<Account>,
    seen: Mutex<BTreeMap<OwnerName, Seen>>,
    /// Managed health checks by apex. Lock it after `seen`.
    checks: Mutex<BTreeMap<OwnerName, Checks>>,
    /// Held while checks are listed, created or deleted, so that a listing undoes no newer knowledge.
    checking: tokio::sync::Mutex<()>,
    /// Ids of the hosted zones chosen for apexes that match both a public and a private one.
    settled: Mutex<BTreeMap<OwnerName, String>>,
    /// The lease of each zone as it was last read; a DELETE must repeat even a damaged one exactly.
    leases: Mutex<BTreeMap<OwnerName, Vec<ResourceRecordSet>>>,
    /// True once the missing permission to follow changes has been logged.
    told: AtomicBool,
}

/// Data of a zone that is kept in addition to the state of the loop.
#[derive(Debug, Default)]
struct Seen {
    zone: Option<HostedZone>,
    /// The size of the hosted zone at the last listing, adjusted by our changes since.
    record_sets: Option<usize>,
    negative_ttl: Option<u32>,
    /// A delegation in the hosted zone that covers the whole zone.
    delegation: Option<OwnerName>,
    /// See [`Publisher::hiding_zones`].
    hiding: Vec<OwnerName>,
    spelled: Spelled,
    others: BTreeMap<OwnerName, Vec<(RecordSet, Ownership)>>,
    /// Number of times in a row that a name differed from its reading.
    outdated: BTreeMap<OwnerName, u32>,
    /// Sets of ours as they are stored, from at most two names.
    samples: Vec<ResourceRecordSet>,
    /// Names that were not allowed by themselves, when others were.
    forbidden: BTreeSet<OwnerName>,
}

/// Makes a publisher from the section `route53` of its settings. It connects later.
pub fn open(
    name: &str,
    zones: &[OwnerName],
    manager: &ManagerId,
    section: &serde_json::Value,
) -> Result<Arc<dyn Publisher>, Vec<SettingError>> {
    // The zones are listed from the account.
    let _ = zones;
    let settings = Settings::read(section)?;
    let registry = settings.registry(manager).map_err(|fault| vec![fault])?;
    let types = ownable_types().filter(|one| *one != RecordType::DNAME);
    let plain = Capabilities::plain(types);
    let capabilities = Capabilities { alias: true, identifiers: true, max_groups: MAX_GROUPS, ..plain };
    let limits = Limits { records: settings.batch_records, characters: settings.batch_characters };
    let account = Account::of(&settings);
    let name = name.to_owned();
    Ok(Arc::new(Route53 {
        name,
        manager: manager.clone(),
        capabilities,
        settings,
        limits,
        registry,
        account,
        seen: Mutex::default(),
        checks: Mutex::default(),
        checking: tokio::sync::Mutex::default(),
        settled: Mutex::default(),
        leases: Mutex::default(),
        told: AtomicBool::default(),
    }))
}

/// Like [`open`], with the errors as text.
pub fn publisher(
    name: &str,
    zones: &[OwnerName],
    manager: &ManagerId,
    section: &serde_json::Value,
) -> Result<Arc<dyn Publisher>, Vec<String>> {
    open(name, zones, manager, section).map_err(SettingError::texts)
}

impl Publisher for Route53 {
    fn name(&self) -> &str {
        &self.name
    }

    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn translate(&self, wanted: &WantedName) -> Result<Group, Unpublishable> {
        Ok(self.translate_routed(&wanted.clone().into())?.group)
    }

    fn translate_routed(&self, name: &RoutedName) -> Result<Translation, Unpublishable> {
        let apex = &name.wanted.apex;
        if let Some(SkipReason::Unpublishable(why)) =
            self.seen().get(apex).and_then(|seen| seen.delegation.as_ref()).map(SkipReason::occluded)
        {
            return Err(Unpublishable(why));
        }
        self.with_translator(apex, |translator| translator.translate(name))
    }

    fn limitations(&self, name: &RoutedName) -> Vec<String> {
        self.with_translator(&name.wanted.apex, |translator| translator.native(name).limitations.into_iter().collect())
    }

    fn without_dangling_sets(&self, group: Group) -> Group {
        nested::without_dangling_aliases(group)
    }

    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> {
        Box::pin(async move {
            let nowhere = OwnerName::root();
            let age = self.settings.zones_cache;
            let trouble = |trouble: Trouble| trouble.for_loop(&nowhere);
            let all = self.account.zones(&self.settings.zone_ids, age).await.map_err(trouble)?;
            let eligible = zones::eligible(&self.settings, &all);
            let tags = self.tags(&eligible, None, age).await.map_err(trouble)?;
            let tagged = eligible.iter().filter(|zone| zones::tagged(&self.settings, &tags, zone));
            let names: BTreeSet<OwnerName> = tagged.map(|zone| zone.name.clone()).collect();
            Ok(names.into_iter().collect())
        })
    }

    fn store<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<ZoneStore, PublishError>> {
        Box::pin(async move {
            let HostedZone { id, private, .. } = self.zone(apex, Duration::MAX).await?;
            Ok(ZoneStore { id, private })
        })
    }

    fn servers<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<Option<Vec<OwnerName>>, PublishError>> {
        Box::pin(async move {
            let zone = self.zone(apex, Duration::MAX).await?;
            self.account.servers(&zone.id).await.map(Some).map_err(|trouble| trouble.for_loop(apex))
        })
    }

    fn read<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> {
        Box::pin(async move {
            let zone = self.zone(apex, self.settings.zones_cache).await?;
            let all = self.account.zones(&self.settings.zone_ids, Duration::MAX).await;
            let hiding = zones::hiding(&zone, &all.map_err(|trouble| trouble.for_loop(apex))?);
            let sets = match self.account.sets(&zone.id).await {
                Ok(sets) => sets,
                Err(trouble) => return Err(self.failed(trouble, apex).await),
            };
            let reading = self.understand(apex, &zone.id, &sets).await;
            let Reading { current, spelled, others } = reading.map_err(|trouble| trouble.for_loop(apex))?;
            let samples = reading::samples(&current, &sets);
            let mut seen = self.seen();
            let seen = seen.entry(apex.clone()).or_default();
            let forbidden = std::mem::take(&mut seen.forbidden);
            let delegation = reading::delegation_above(&zone.name, apex, &sets);
            *seen = Seen {
                zone: Some(zone),
                record_sets: Some(sets.len()),
                negative_ttl: reading::negative_ttl(&sets),
                delegation,
                hiding,
                spelled,
                others,
                outdated: BTreeMap::new(),
                samples,
                forbidden,
            };
            Ok(current)
        })
    }

    fn read_name<'a>(
        &'a self,
        apex: &'a OwnerName,
        owner: &'a OwnerName,
    ) -> BoxFuture<'a, Result<ReadName, PublishError>> {
        Box::pin(async move {
            let zone = self.zone(apex, Duration::MAX).await?;
            let read =
                reading::name(&self.account, &zone.id, &self.registry, apex, owner, &self.descriptions(apex)).await;
            let mut reading = match read {
                Ok(Some(reading)) => reading,
                Ok(None) => return Ok(ReadName::Costly),
                Err(trouble) => return Err(self.failed(trouble, apex).await),
            };
            if reading.current.unreadable.contains_key(owner) {
                // The result for a single name cannot express that.
                return Ok(ReadName::Costly);
            }
            let mut seen = self.seen();
            let seen = seen.entry(apex.clone()).or_default();
            seen.spelled.retain(|(name, _), _| name != owner);
            seen.spelled.extend(reading.spelled);
            match reading.others.remove(owner) {
                Some(others) => seen.others.insert(owner.clone(), others),
                None => seen.others.remove(owner),
            };
            Ok(ReadName::Standing(reading.current.names.remove(owner).map(Box::new)))
        })
    }

    fn apply<'a>(&'a self, batch: &'a Batch) -> BoxFuture<'a, Result<ApplyReport, PublishError>> {
        Box::pin(self.apply_all(batch))
    }

    fn verify<'a>(&'a self, apex: &'a OwnerName, receipt: &'a str) -> BoxFuture<'a, Result<(), PublishError>> {
        Box::pin(self.wait_in_sync(apex, receipt))
    }

    fn maintain<'a>(
        &'a self,
        apex: &'a OwnerName,
        current: &'a CurrentZone,
        leadership: &'a dyn Leadership,
    ) -> BoxFuture<'a, bool> {
        Box::pin(self.maintain_checks(apex, current, leadership))
    }

    fn limits(&self, apex: &OwnerName) -> ZoneLimits {
        let (read, wanted) =
            (self.seen().get(apex).and_then(|seen| Some(seen.zone.as_ref()?.private)), self.settings.zone_type);
        let (record_sets, negative_ttl) =
            self.seen().get(apex).map(|seen| (seen.record_sets, seen.negative_ttl)).unwrap_or_default();
        ZoneLimits {
            min_ttl: 0,
            negative_ttl,
            record_sets: record_sets.map(|count| (count, self.settings.quotas.record_sets())),
            is_private: read.or((wanted != ZoneType::Any).then_some(wanted == ZoneType::Private)),
        }
    }

    fn hiding_zones(&self, apex: &OwnerName) -> Vec<OwnerName> {
        self.seen().get(apex).map(|seen| seen.hiding.clone()).unwrap_or_default()
    }

    fn budget(&self) -> Option<&Budget> {
        Some(&self.account.budget)
    }

    fn cost(&self, apex: &OwnerName, change: &Change) -> u32 {
        // A change that cannot be expressed is refused without a request.
        batch::cost(&self.registry, apex, change).ok().and_then(|cost| cost.try_into().ok()).unwrap_or(1)
    }

    fn setup_time(&self, apex: &OwnerName, changes: &[&Change]) -> Duration {
        self.time_to_create(self.count_missing(apex, changes.iter().copied()))
    }

    fn missing_checks(&self, apex: &OwnerName, changes: &[Change]) -> usize {
        self.count_missing(apex, changes.iter())
    }

    fn check_creation_time(&self, checks: usize) -> Duration {
        self.account.limiter.time_from_full(Kind::CreateCheck, checks)
    }

    fn monitors(&self, set: &RecordSet) -> bool {
        policy::is_monitored(set)
    }

    fn registry(&self) -> Option<&TxtRegistry> {
        Some(&self.registry)
    }

    fn lease_store(&self) -> Option<&dyn LeaseStore> {
        Some(self)
    }
}

impl Route53 {
    fn with_translator<T>(&self, apex: &OwnerName, translate: impl FnOnce(Translator<'_>) -> T) -> T {
        let (seen, checks) = (self.seen(), self.checks());
        let (zone, checks) = (seen.get(apex).and_then(|seen| seen.zone.as_ref()), checks.get(apex));
        let (limits, partition) = (self.limits, self.account.partition());
        translate(Translator { settings: &self.settings, registry: &self.registry, limits, partition, zone, checks })
    }

    /// The hosted zone for an apex, from a list that is not older than `age`; if the list lacks it, it is requested
    /// again.
    async fn zone(&self, apex: &OwnerName, age: Duration) -> Result<HostedZone, PublishError> {
        let mut missing = None;
        for age in [age, ZONES_ANEW.min(age)] {
            let trouble = |trouble: Trouble| trouble.for_loop(apex);
            let all = self.account.zones(&self.settings.zone_ids, age).await.map_err(trouble)?;
            let eligible = zones::eligible(&self.settings, &all);
            let tags = self.tags(&eligible, Some(apex), age).await.map_err(trouble)?;
            match zones::choose(&self.settings, &eligible, &tags, apex) {
                Ok(zone) => match zones::of_other_kind(&self.settings, &eligible, &tags, apex, &zone) {
                    Some(other) => return self.settle(apex, zone, other).await,
                    None => return Ok(zone),
                },
                Err(error) => missing = Some(error),
            }
        }
        let words = String::new();
        Err(missing.unwrap_or(PublishError::NoZone { apex: apex.clone(), words }))
    }

    /// The hosted zone with the longer name, unless only the other one has records of ours.
    async fn settle(
        &self,
        apex: &OwnerName,
        longer: HostedZone,
        other: HostedZone,
    ) -> Result<HostedZone, PublishError> {
        let known = self.settled.lock().unwrap_or_else(PoisonError::into_inner).get(apex).cloned();
        if let Some(known) = known {
            return Ok(if known == other.id { other } else { longer });
        }
        let stays = self.has_ours(apex, &other).await? && !self.has_ours(apex, &longer).await?;
        let zone = if stays { other } else { longer };
        if stays {
            warn!(
                publisher = self.name,
                zone = %apex,
                hosted_zone = zone.id,
                "both a public and a private hosted zone match; keeping the one that has our records; set zoneType"
            );
        }
        self.settled.lock().unwrap_or_else(PoisonError::into_inner).insert(apex.clone(), zone.id.clone());
        Ok(zone)
    }

    /// True if the first page of records at or below the apex has some of ours, with their ownership records.
    async fn has_ours(&self, apex: &OwnerName, zone: &HostedZone) -> Result<bool, PublishError> {
        match self.account.page(&zone.id, Some(&Start::name(apex)), None).await {
            Ok(page) => {
                let reading = reading::understand(&self.registry, apex, &page.sets, &Descriptions::default());
                Ok(reading.current.ours().next().is_some())
            }
            // Without permission to read it, we have not written there either.
            Err(Trouble::Forbidden(_)) => Ok(false),
            Err(trouble) => Err(trouble.for_loop(apex)),
        }
    }

    /// Tags of the zones to choose from; none if the settings have no tags.
    async fn tags(
        &self,
        zones: &[&HostedZone],
        apex: Option<&OwnerName>,
        age: Duration,
    ) -> Result<zones::Tags, Trouble> {
        if self.settings.zone_tags.is_empty() {
            return Ok(zones::Tags::new());
        }
        self.account.tags(&zones::to_tag(zones, apex), age).await
    }

    /// The error for the loop. If the zone is gone, the list of zones is forgotten.
    async fn failed(&self, trouble: Trouble, apex: &OwnerName) -> PublishError {
        if let Trouble::NoZone(_) = trouble {
            self.account.forget_zones().await;
        }
        trouble.for_loop(apex)
    }

    async fn apply_all(&self, batch: &Batch) -> Result<ApplyReport, PublishError> {
        if !batch.leadership.holds() {
            return Err(PublishError::NotLeader);
        }
        let zone = self.zone(&batch.apex, Duration::MAX).await?;
        let (unchecked, mut report) = (self.create_checks(batch).await, ApplyReport::default());
        let (mut parts, limits) = (Vec::new(), self.limits_of(batch));
        for change in &batch.changes {
            if unchecked.contains_key(change.owner()) {
                continue;
            }
            match self.part(batch, change, limits) {
                Ok(part) => parts.push(part),
                Err(words) => {
                    report.outcomes.insert(change.owner().clone(), Outcome::Refused(words));
                }
            }
        }
        let suspects = self.seen().get(&batch.apex).map(|seen| seen.forbidden.clone()).unwrap_or_default();
        let mut forbidden = Forbidden::new(suspects);
        let mut open = forbidden.requests(parts, limits);
        let (mut full, mut was_refused) = (0, false);
        while let Some(parts) = open.pop_front() {
            if !batch.leadership.holds() {
                open.push_front(parts);
                leave(&mut report, open, &PublishError::NotLeader);
                break;
            }
            let result = self.send(batch, &zone.id, changes(&parts)).await;
            let is_bisecting = std::mem::replace(&mut was_refused, matches!(result, Err(Trouble::Refused(_))));
            match result {
                // The refusal may have used up the tokens. Handed back without any result, the batch would only repeat it.
                Err(Trouble::Throttled(_)) if is_bisecting && report.outcomes.is_empty() => {
                    let tokens = batch::tokens(&changes(&parts)) + 2;
                    tokio::time::sleep(self.account.budget.limit().refill_time(tokens.into())).await;
                    open.push_front(parts);
                }
                Ok(receipt) => {
                    // Changes of one hosted zone are made one after the other: the last tells of all.
                    report.receipt = Some(receipt);
                    forbidden.allowed(&parts);
                    full = 0;
                    self.done(&batch.apex, parts, &mut report);
                }
                Err(Trouble::Refused(texts)) if full >= MAX_FULL && speaks_of_limit(&texts) => {
                    open.push_front(parts);
                    refuse_new(&mut report, &mut open, &texts.join("; "));
                    full = 0;
                }
                Err(Trouble::Refused(texts)) => {
                    full = if speaks_of_limit(&texts) { full + 1 } else { 0 };
                    for rest in self.judge(&batch.apex, parts, &texts, &mut report).into_iter().rev() {
                        open.push_front(rest);
                    }
                }
                Err(Trouble::Forbidden(words)) => {
                    let may_write =
                        if forbidden.is_unsure() { Some(self.may_write(&zone, &batch.apex).await) } else { None };
                    forbidden.take(parts, &words, may_write, &mut open);
                }
                Err(trouble) => {
                    let error = self.failed(trouble, &batch.apex).await;
                    if report.outcomes.is_empty() && forbidden.is_empty() {
                        self.release_checks(batch, None);
                        return Err(error);
                    }
                    if error.leaves_doubt() {
                        let unknown = |part: &Part| (part.owner.clone(), Outcome::Unknown(error.to_string()));
                        report.outcomes.extend(parts.iter().map(unknown));
                    } else {
                        open.push_front(parts);
                    }
                    leave(&mut report, open, &error);
                    break;
                }
            }
        }
        self.release_checks(batch, report.receipt.as_ref());
        let (outcomes, suspects) = forbidden.end();
        report.outcomes.extend(outcomes);
        // The loop acts on one error, and a wait for checks must not hide that of a request.
        let left = report.outcomes.values().find(|outcome| matches!(outcome, Outcome::Left(_))).cloned();
        report.outcomes.extend(unchecked.into_iter().map(|(owner, outcome)| (owner, left.clone().unwrap_or(outcome))));
        match suspects {
            Some(suspects) => self.seen().entry(batch.apex.clone()).or_default().forbidden = suspects,
            None => self.account.connect_anew().await,
        }
        Ok(report)
    }

    /// True if a set of ours may be written: it is replaced by itself. Route 53 checks the permission first, and changes
    /// nothing if the set is a different one by now.
    async fn may_write(&self, zone: &HostedZone, apex: &OwnerName) -> bool {
        let samples = self.seen().get(apex).map(|seen| seen.samples.clone()).unwrap_or_default();
        for sample in samples {
            let changes = batch::replacement(&sample);
            if matches!(self.account.change(Urgency::Change, &zone.id, changes).await, Ok(_) | Err(Trouble::Refused(_)))
            {
                return true;
            }
        }
        false
    }

    fn part(&self, batch: &Batch, change: &Change, limits: Limits) -> Result<Part, String> {
        let (apex, seen) = (&batch.apex, self.seen());
        let (seen, checks, nothing) = (seen.get(apex), self.checks(), (Spelled::new(), BTreeMap::new()));
        let known = Known {
            spelled: seen.map_or(&nothing.0, |seen| &seen.spelled),
            others: seen.and_then(|seen| seen.others.get(change.owner())).map_or(&[], Vec::as_slice),
            checks: checks.get(apex).map_or(&nothing.1, Checks::ids),
            is_leased: lease::is_leased(batch),
        };
        Part::new(&self.registry, apex, change, &known, limits)
    }

    fn done(&self, apex: &OwnerName, parts: Vec<Part>, report: &mut ApplyReport) {
        let mut seen = self.seen();
        let seen = seen.entry(apex.clone()).or_default();
        let created = parts.iter().flat_map(|part| &part.changes).rfind(|change| change.action == ChangeAction::Create);
        if let Some(set) = created.and_then(|change| change.resource_record_set.clone()) {
            seen.samples = vec![set];
        }
        for part in parts {
            if !seen.spelled.is_empty() {
                seen.spelled.retain(|(name, _), _| !part.places.contains(name));
            }
            seen.outdated.remove(&part.owner);
            seen.record_sets = seen.record_sets.map(|count| count.saturating_add_signed(part.growth()));
            report.outcomes.insert(part.owner, Outcome::Done(part.after.map(Box::new)));
        }
    }

    /// The requests to send instead of a refused one. Names that caused the refusal go into the report.
    fn judge(
        &self,
        apex: &OwnerName,
        mut parts: Vec<Part>,
        texts: &[String],
        report: &mut ApplyReport,
    ) -> Vec<Vec<Part>> {
        let all = texts.join("; ");
        let mut blamed: BTreeMap<usize, (bool, String)> = BTreeMap::new();
        for complaint in complaints(texts) {
            let Some(at) = culprit(&parts, &complaint.about) else { continue };
            let (outdated, words) = blamed.entry(at).or_insert((true, String::new()));
            *outdated &= complaint.outdated;
            words.push_str(if words.is_empty() { "" } else { "; " });
            words.push_str(&complaint.words);
        }
        if blamed.is_empty() && parts.len() == 1 {
            blamed.insert(0, (false, all));
        }
        if blamed.is_empty() {
            let rest = parts.split_off(parts.len() / 2);
            return vec![parts, rest];
        }
        let mut rest = Vec::new();
        for (at, part) in parts.into_iter().enumerate() {
            match blamed.remove(&at) {
                Some((outdated, words)) => {
                    let outcome = self.outcome(apex, &part.owner, outdated, words);
                    report.outcomes.insert(part.owner, outcome);
                }
                None => rest.push(part),
            }
        }
        if rest.is_empty() { Vec::new() } else { vec![rest] }
    }

    /// A name that differs from its reading is read again, unless that has not helped before.
    fn outcome(&self, apex: &OwnerName, owner: &OwnerName, outdated: bool, words: String) -> Outcome {
        if !outdated {
            return Outcome::Refused(words);
        }
        let mut seen = self.seen();
        let times = seen.entry(apex.clone()).or_default().outdated.entry(owner.clone()).or_default();
        *times += 1;
        if *times > MAX_OUTDATED { Outcome::Refused(words) } else { Outcome::Unknown(words) }
    }

    fn seen(&self) -> MutexGuard<'_, BTreeMap<OwnerName, Seen>> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// True if a refusal says that the zone has as many record sets as it may have.
fn speaks_of_limit(texts: &[String]) -> bool {
    texts.iter().any(|text| text.contains("MAX_RRSETS_BY_ZONE"))
}

/// Takes out what would add records to the zone, as refused. The rest may make room.
fn refuse_new(report: &mut ApplyReport, open: &mut VecDeque<Vec<Part>>, words: &str) {
    for parts in open.iter_mut() {
        let new = parts.extract_if(.., |part| part.growth() > 0);
        report.outcomes.extend(new.map(|part| (part.owner, Outcome::Refused(words.to_owned()))));
    }
    open.retain(|parts| !parts.is_empty());
}

/// Reports the changes that were not attempted.
fn leave(report: &mut ApplyReport, open: VecDeque<Vec<Part>>, error: &PublishError) {
    let left = |part: Part| (part.owner, Outcome::Left(error.clone()));
    report.outcomes.extend(open.into_iter().flatten().map(left));
}

/// The part that a complaint is about.
fn culprit(parts: &[Part], about: &About) -> Option<usize> {
    match about {
        About::Name(name) => parts.iter().position(|part| part.places.contains(name)),
        About::Value(value) => {
            let has = |part: &Part| {
                let sets = part.changes.iter().filter_map(|change| change.resource_record_set.as_ref());
                sets.flat_map(ResourceRecordSet::resource_records).any(|record| record.value == *value)
            };
            let mut with = parts.iter().enumerate().filter(|(_, part)| has(part)).map(|(at, _)| at);
            // If several parts have the value, it identifies none.
            with.next().filter(|_| with.next().is_none())
        }
        About::Nothing => None,
    }
}
