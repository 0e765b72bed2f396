//! The calls to Route 53, and the account that they are made for.
//!
//! ```text
//!   Route53 (publisher) ─┐                     ┌─ Limiter: token buckets, leases and changes first
//!   Route53 (publisher) ─┴─► Account (shared) ─┼─ one change at a time for each hosted zone
//!                                              ├─ hosted zones and their tags, kept for a while
//!                                              └─ SDK client, made at the first call, without retries of its own
//! ```
//!
//! Publishers with the same endpoint and the same way to credentials share one account, however many there are in the
//! process: AWS counts requests by account. The SDK never retries by itself, because retries must be counted.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    sync::{
        Arc, LazyLock, Mutex, MutexGuard, PoisonError, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use aws_sdk_route53::{
    Client,
    error::{ProvideErrorMetadata, SdkError},
    operation::change_resource_record_sets::ChangeResourceRecordSetsError,
    types::{
        Change, ChangeBatch, ChangeStatus, DelegationSet, HostedZone as RawZone, ResourceRecordSet, RrType,
        TagResourceType,
    },
};
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;
use mcdns_aws::{Partition, http_client};
use mcdns_backoff::Backoff;
use mcdns_dns::OwnerName;
use mcdns_publish::Budget;
use tokio::time::{Instant, sleep};
use tracing::debug;

use crate::{
    access::{Access, connect},
    batch::tokens,
    limiter::{Limiter, Urgency},
    quotas::Kind,
    settings::Settings,
    trouble::Trouble,
    wire::{name_text, parse_name},
    zones::{HostedZone, Tags},
};

/// Number of attempts for a call that is throttled or meets a busy zone.
const ATTEMPTS: u32 = 6;
/// Number of attempts for a reading that gets no answer.
pub(crate) const READ_ATTEMPTS: u32 = 3;
/// Delays between attempts, before jitter. Only [`ATTEMPTS`] limits them.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(400), max: Duration::MAX };
/// Hosted zones on a page (API reference, `ListHostedZones`, "`MaxItems`").
const ZONES_ON_A_PAGE: i32 = 100;
/// Record sets on a page (API reference, `ListResourceRecordSets`, "`MaxItems`").
const SETS_ON_A_PAGE: i32 = 300;
/// Resources per request for tags (API reference, `ListTagsForResources`).
pub(crate) const TAGGED_AT_ONCE: usize = 10;
/// Number of pages after which a list counts as endless: 30 million record sets.
pub(crate) const MOST_PAGES: usize = 100_000;

/// Accounts in use.
static ACCOUNTS: LazyLock<Mutex<BTreeMap<Access, Weak<Account>>>> = LazyLock::new(Mutex::default);

/// An account of AWS, as far as Route 53 goes.
pub(crate) struct Account {
    access: Access,
    /// None until the next call, which reads credentials from where they are now.
    client: tokio::sync::Mutex<Option<Client>>,
    /// The partition of the last client.
    partition: Mutex<Partition>,
    pub limiter: Limiter,
    /// The bucket of changes, which the loop waits for.
    pub budget: Budget,
    listed: tokio::sync::Mutex<Listed>,
    writing: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<()>>>>,
}

/// The known hosted zones.
#[derive(Debug, Default)]
struct Listed {
    /// All zones of the account.
    all: Option<(Instant, Arc<[HostedZone]>)>,
    /// Zones that were requested by id.
    by_id: BTreeMap<String, (Instant, Option<HostedZone>)>,
    tags: BTreeMap<String, (Instant, BTreeMap<String, String>)>,
    /// Name servers by zone: they stay as long as it does.
    servers: BTreeMap<String, Vec<OwnerName>>,
}

/// Where a reading begins or continues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Start {
    name: String,
    record_type: Option<RrType>,
    identifier: Option<String>,
}

/// One page of record sets.
pub(crate) struct Page {
    /// The sets, in the order of the service.
    pub sets: Vec<ResourceRecordSet>,
    /// Where the next begins, if there is one.
    pub next: Option<Start>,
}

impl Start {
    /// Starts at the first set at or after this name.
    pub(crate) fn name(name: &OwnerName) -> Self {
        Self { name: name_text(name), record_type: None, identifier: None }
    }
}

impl Account {
    /// The account of these settings, shared with other publishers that use it.
    pub(crate) fn of(settings: &Settings) -> Arc<Self> {
        let access = Access::of(settings);
        let mut accounts = lock(&ACCOUNTS);
        accounts.retain(|_, account| account.strong_count() > 0);
        if let Some(known) = accounts.get(&access).and_then(Weak::upgrade) {
            known.limiter.lower(settings);
            known.budget.lower(settings.quotas.changes());
            return known;
        }
        let account = Arc::new(Self {
            access: access.clone(),
            client: tokio::sync::Mutex::default(),
            partition: Mutex::new(settings.region.as_deref().map_or(Partition::STANDARD, Partition::of)),
            limiter: Limiter::new(settings),
            budget: Budget::new(settings.quotas.changes()),
            listed: tokio::sync::Mutex::default(),
            writing: Mutex::default(),
        });
        accounts.insert(access, Arc::downgrade(&account));
        account
    }

    /// All hosted zones of the account, or those with these `ids` if any are given, from a list not older than `age`.
    pub(crate) async fn zones(&self, ids: &BTreeSet<String>, age: Duration) -> Result<Arc<[HostedZone]>, Trouble> {
        let mut listed = self.listed.lock().await;
        let fresh = |time: Instant| time.elapsed() <= age;
        if !ids.is_empty() {
            for id in ids {
                if !listed.by_id.get(id).is_some_and(|(time, _)| fresh(*time)) {
                    let zone = self.zone(id).await?;
                    listed.by_id.insert(id.clone(), (Instant::now(), zone));
                }
            }
            return Ok(ids.iter().filter_map(|id| listed.by_id.get(id)?.1.clone()).collect());
        }
        if let Some((_, zones)) = listed.all.as_ref().filter(|(time, _)| fresh(*time)) {
            return Ok(zones.clone());
        }
        let mut found = Vec::new();
        let mut marker = None;
        for _ in 0..MOST_PAGES {
            let page = self.list_zones(marker).await?;
            whole(page.max_items)?;
            found.extend(page.hosted_zones.iter().filter_map(hosted_zone));
            marker = page.next_marker.filter(|_| page.is_truncated);
            if marker.is_none() {
                break;
            }
        }
        let zones: Arc<[HostedZone]> = found.into();
        listed.all = Some((Instant::now(), zones.clone()));
        Ok(zones)
    }

    /// Tags of these zones, not older than `age`.
    pub(crate) async fn tags(&self, ids: &BTreeSet<String>, age: Duration) -> Result<Tags, Trouble> {
        let mut listed = self.listed.lock().await;
        let known = |listed: &Listed, id: &String| listed.tags.get(id).is_some_and(|(time, _)| time.elapsed() <= age);
        let missing: Vec<String> = ids.iter().filter(|id| !known(&listed, id)).cloned().collect();
        for ids in missing.chunks(TAGGED_AT_ONCE) {
            let answer = self.call(Urgency::Background, READ_ATTEMPTS, |client| {
                let request = client.list_tags_for_resources().resource_type(TagResourceType::Hostedzone);
                request.set_resource_ids(Some(ids.to_vec())).send()
            });
            let sets = answer.await?.resource_tag_sets;
            if sets.len() != ids.len() {
                return Err(Trouble::Garbage(format!("tags of {} zones instead of {}", sets.len(), ids.len())));
            }
            for set in sets {
                let tags = set.tags.iter().flatten();
                let tags = tags.filter_map(|tag| Some((tag.key.clone()?, tag.value.clone().unwrap_or_default())));
                listed.tags.insert(set.resource_id.clone().unwrap_or_default(), (Instant::now(), tags.collect()));
            }
        }
        let of = |id: &String| Some((id.clone(), listed.tags.get(id)?.1.clone()));
        Ok(ids.iter().filter_map(of).collect())
    }

    /// The name servers that AWS gave a zone.
    pub(crate) async fn servers(&self, id: &str) -> Result<Vec<OwnerName>, Trouble> {
        let mut listed = self.listed.lock().await;
        if let Some(known) = listed.servers.get(id) {
            return Ok(known.clone());
        }
        let answer = self.call(Urgency::Background, READ_ATTEMPTS, |client| client.get_hosted_zone().id(id).send());
        let set = answer.await?.delegation_set;
        let told = set.iter().flat_map(DelegationSet::name_servers);
        let servers: Result<Vec<OwnerName>, _> = told.map(|server| parse_name(server)).collect();
        let servers = servers.map_err(|why| Trouble::Garbage(format!("a name server of zone {id}: {why}")))?;
        listed.servers.insert(id.to_owned(), servers.clone());
        Ok(servers)
    }

    /// Forgets the list of zones.
    pub(crate) async fn forget_zones(&self) {
        *self.listed.lock().await = Listed::default();
    }

    /// Reads the credentials again for the next call: the SDK reads a file with keys only once, and they may have been
    /// rotated.
    pub(crate) async fn connect_anew(&self) {
        *self.client.lock().await = None;
    }

    /// One page of at most `most` record sets, starting at `from` or at the first one.
    pub(crate) async fn page(&self, zone: &str, from: Option<&Start>, most: Option<i32>) -> Result<Page, Trouble> {
        self.page_as(Urgency::Background, zone, from, most).await
    }

    /// Like [`Account::page`], for a reading that changes may wait for.
    pub(crate) async fn page_as(
        &self,
        urgency: Urgency,
        zone: &str,
        from: Option<&Start>,
        most: Option<i32>,
    ) -> Result<Page, Trouble> {
        let answer = self.call(urgency, READ_ATTEMPTS, |client| {
            let request = client.list_resource_record_sets().hosted_zone_id(zone);
            let request = request.max_items(most.unwrap_or(SETS_ON_A_PAGE).min(SETS_ON_A_PAGE));
            let request = request.set_start_record_name(from.map(|from| from.name.clone()));
            let request = request.set_start_record_type(from.and_then(|from| from.record_type.clone()));
            request.set_start_record_identifier(from.and_then(|from| from.identifier.clone())).send()
        });
        let answer = answer.await?;
        whole(answer.max_items)?;
        let (record_type, identifier) = (answer.next_record_type, answer.next_record_identifier);
        let next = answer.next_record_name.filter(|_| answer.is_truncated);
        if answer.is_truncated && next.is_none() {
            return Err(Trouble::Garbage(
                "a list of record sets is truncated and does not say where it continues".to_owned(),
            ));
        }
        let next = next.map(|name| Start { name, record_type, identifier });
        Ok(Page { sets: answer.resource_record_sets, next })
    }

    /// Every record set of a zone.
    pub(crate) async fn sets(&self, zone: &str) -> Result<Vec<ResourceRecordSet>, Trouble> {
        let mut sets = Vec::new();
        let mut from = None;
        for _ in 0..MOST_PAGES {
            let page = self.page(zone, from.as_ref(), None).await?;
            sets.extend(page.sets);
            if page.next.is_none() {
                return Ok(sets);
            }
            if page.next == from {
                return Err(Trouble::Garbage("a list of record sets continues where it began".to_owned()));
            }
            from = page.next;
        }
        Err(Trouble::Garbage("a list of record sets does not end".to_owned()))
    }

    /// Waits for the earlier changes of a zone. Later ones wait until the result is dropped.
    pub(crate) async fn write_turn(&self, zone: &str) -> tokio::sync::OwnedMutexGuard<()> {
        let turn = lock(&self.writing).entry(zone.to_owned()).or_default().clone();
        turn.lock_owned().await
    }

    /// Makes all changes or none, and returns the id of the change. Changes of one zone are made one after the other.
    pub(crate) async fn change(&self, urgency: Urgency, zone: &str, changes: Vec<Change>) -> Result<String, Trouble> {
        let (tokens, was_throttled) = (tokens(&changes), AtomicBool::new(false));
        let batch = ChangeBatch::builder().set_changes(Some(changes)).build();
        let batch = batch.map_err(|error| Trouble::Refused(vec![error.to_string()]))?;
        let _turn = self.write_turn(zone).await;
        let refused = |error: &SdkError<ChangeResourceRecordSetsError, HttpResponse>| match error.as_service_error() {
            // Old answers contain a list, newer ones a text in brackets.
            Some(ChangeResourceRecordSetsError::InvalidChangeBatch(refusal)) if !refusal.messages().is_empty() => {
                Trouble::Refused(refusal.messages().to_vec())
            }
            _ => Trouble::of(error),
        };
        let refused = |error: &SdkError<ChangeResourceRecordSetsError, HttpResponse>| {
            let trouble = refused(error);
            // If a lease is throttled twice, the batches of all zones stop, and leave the refill to its next attempt.
            if urgency == Urgency::Lease
                && matches!(trouble, Trouble::Throttled(_))
                && was_throttled.swap(true, Ordering::Relaxed)
            {
                self.budget.spend(u32::MAX);
            }
            trouble
        };
        let request = |client: Client| {
            client.change_resource_record_sets().hosted_zone_id(zone).change_batch(batch.clone()).send()
        };
        // Without an answer, the change may have been made, so it is not simply repeated.
        let answer = self.call_as(urgency, 1, request, refused).await;
        if matches!(answer, Ok(_) | Err(Trouble::Refused(_) | Trouble::Garbage(_) | Trouble::Unavailable(_))) {
            self.budget.spend(tokens);
        }
        match answer?.change_info {
            Some(info) => Ok(info.id.trim_start_matches("/change/").to_owned()),
            None => Err(Trouble::Garbage("the change was made, but has no id".to_owned())),
        }
    }

    /// True if a change is in force everywhere.
    pub(crate) async fn in_sync(&self, urgency: Urgency, change: &str) -> Result<bool, Trouble> {
        let answer = self.call(urgency, READ_ATTEMPTS, |client| client.get_change().id(change).send());
        Ok(answer.await?.change_info.is_some_and(|info| info.status == ChangeStatus::Insync))
    }

    async fn list_zones(
        &self,
        marker: Option<String>,
    ) -> Result<aws_sdk_route53::operation::list_hosted_zones::ListHostedZonesOutput, Trouble> {
        let request =
            |client: Client| client.list_hosted_zones().max_items(ZONES_ON_A_PAGE).set_marker(marker.clone()).send();
        self.call(Urgency::Background, READ_ATTEMPTS, request).await
    }

    /// The zone with this id; none if there is none.
    async fn zone(&self, id: &str) -> Result<Option<HostedZone>, Trouble> {
        match self.call(Urgency::Background, READ_ATTEMPTS, |client| client.get_hosted_zone().id(id).send()).await {
            Ok(answer) => match answer.hosted_zone.as_ref().and_then(hosted_zone) {
                Some(zone) => Ok(Some(zone)),
                None => Err(Trouble::Garbage("the answer does not contain the requested zone".to_owned())),
            },
            Err(Trouble::NoZone(_)) => Ok(None),
            Err(trouble) => Err(trouble),
        }
    }

    pub(crate) async fn call<T, E, F>(
        &self,
        urgency: Urgency,
        silent: u32,
        request: impl Fn(Client) -> F,
    ) -> Result<T, Trouble>
    where
        E: ProvideErrorMetadata + std::error::Error + 'static,
        F: Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    {
        self.call_as(urgency, silent, request, Trouble::of).await
    }

    async fn connected(&self) -> Client {
        let mut client = self.client.lock().await;
        if let Some(client) = &*client {
            return client.clone();
        }
        let new = connect(&self.access, &http_client()).await;
        if let Some(region) = new.config().region() {
            *lock(&self.partition) = Partition::of(region.as_ref());
        }
        client.insert(new).clone()
    }

    /// The partition of the account. A region from the environment counts after the first call.
    pub(crate) fn partition(&self) -> Partition {
        *lock(&self.partition)
    }

    /// Makes a call, with retries while the service is throttling or busy, and up to `silent` attempts if there is no
    /// answer. A throttled [`Urgency::Change`] is not retried.
    async fn call_as<T, E, F>(
        &self,
        urgency: Urgency,
        silent: u32,
        request: impl Fn(Client) -> F,
        meaning: impl Fn(&SdkError<E, HttpResponse>) -> Trouble,
    ) -> Result<T, Trouble>
    where
        F: Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    {
        let mut attempt = 1;
        loop {
            let client = self.connected().await;
            self.limiter.request(urgency).await;
            let trouble = match request(client).await {
                Ok(answer) => return Ok(answer),
                Err(error) => meaning(&error),
            };
            let wait = jittered(BACKOFF.delay(attempt - 1));
            if matches!(trouble, Trouble::Throttled(_)) {
                // The limit applies to the whole account, not only to this call.
                self.limiter.pause(Kind::Requests, wait);
            }
            let most = match trouble {
                Trouble::Throttled(_) if urgency == Urgency::Change => 1,
                Trouble::Throttled(_) | Trouble::Busy(_) => ATTEMPTS,
                Trouble::Unavailable(_) => silent,
                Trouble::Denied(_) => {
                    self.connect_anew().await;
                    return Err(trouble);
                }
                _ => return Err(trouble),
            };
            if attempt >= most {
                return Err(trouble);
            }
            debug!(attempt, ?wait, ?trouble, "retrying a call");
            sleep(wait).await;
            attempt += 1;
        }
    }
}

fn hosted_zone(raw: &RawZone) -> Option<HostedZone> {
    let name = parse_name(&raw.name).ok()?;
    let id = raw.id.trim_start_matches("/hostedzone/").to_owned();
    Some(HostedZone { id, name, private: raw.config.as_ref().is_some_and(|config| config.private_zone) })
}

/// Refuses a truncated list. The SDK accepts a truncated document as if it were complete; the element `MaxItems` comes
/// last in a list and is always present.
pub(crate) fn whole(max_items: i32) -> Result<(), Trouble> {
    if max_items > 0 { Ok(()) } else { Err(Trouble::Garbage("the list is incomplete".to_owned())) }
}

/// Between three quarters and all of it, so that programs that were throttled together do not come back together.
fn jittered(wait: Duration) -> Duration {
    use std::hash::{BuildHasher, Hasher, RandomState};
    let chance = RandomState::new().build_hasher().finish() % 256;
    wait.mul_f64(1.0 - f64::from(u32::try_from(chance).unwrap_or_default()) / 1024.0)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
